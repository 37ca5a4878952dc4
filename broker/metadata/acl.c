// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/acl.h"

#include <stdio.h>

#include "base/buf.h"
#include "base/ip.h"
#include "base/slice_text.h"
#include "broker/base/names.h"

static const char *const resources[KACL_RESOURCES] = {
    [KACL_TOPIC] = "Topic",           [KACL_GROUP] = "Group",
    [KACL_CLUSTER] = "Cluster",       [KACL_TRANSACTIONAL_ID] = "TransactionalId",
    [KACL_TOKEN] = "DelegationToken", [KACL_USER] = "User",
};

static const char *const operations[KACL_OPERATIONS] = {
    [KACL_ALL] = "All",
    [KACL_READ] = "Read",
    [KACL_WRITE] = "Write",
    [KACL_CREATE] = "Create",
    [KACL_DELETE] = "Delete",
    [KACL_ALTER] = "Alter",
    [KACL_DESCRIBE] = "Describe",
    [KACL_CLUSTER_ACTION] = "ClusterAction",
    [KACL_DESCRIBE_CONFIGS] = "DescribeConfigs",
    [KACL_ALTER_CONFIGS] = "AlterConfigs",
    [KACL_IDEMPOTENT_WRITE] = "IdempotentWrite",
    [KACL_CREATE_TOKENS] = "CreateTokens",
    [KACL_DESCRIBE_TOKENS] = "DescribeTokens",
    [KACL_TWO_PHASE_COMMIT] = "TwoPhaseCommit",
};

const char *kacl_resource_name(int8_t type)
{
    return type > 0 && type < KACL_RESOURCES ? resources[type] : NULL;
}

const char *kacl_operation_name(int8_t operation)
{
    return operations[operation];
}

// ---- the decision

// Permission for some operations includes permission to describe. A denial implies nothing.
static bool implies(int8_t operation, int8_t wanted)
{
    if (wanted == KACL_DESCRIBE) {
        return operation == KACL_READ || operation == KACL_WRITE || operation == KACL_DELETE ||
               operation == KACL_ALTER;
    }
    return wanted == KACL_DESCRIBE_CONFIGS && operation == KACL_ALTER_CONFIGS;
}

static bool read_range(struct slice text, struct ip_net *to)
{
    return text.n && memchr(text.p, '/', text.n) && ip_parse_net(text, to);
}

bool kacl_is_range(struct slice host)
{
    struct ip_net net;
    return read_range(host, &net);
}

// Kafka: CidrUtils. Only the creation of such an ACL depends on metadata.version.
static bool is_in_range(struct slice range, struct slice host)
{
    struct ip_net net, ip;
    return read_range(range, &net) && ip_parse(host, &ip) && ip_net_holds(&net, &ip);
}

// Also in brackets. An IPv4 address in the form of IPv6 is the IPv4 address.
static bool read_address(struct slice text, struct ip_net *to)
{
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
    if (text.n > 2 && text.p[0] == '[' && text.p[text.n - 1] == ']') {
        text = slice_of(text.p + 1, text.n - 2);
    }
    size_t colons = text.n;
    while (colons && text.p[colons - 1] != ':') {
        colons--;
    }
    struct ip_net dotted;
    char in_groups[64];
    if (colons && ip_parse(slice_skip(text, colons), &dotted)) {
        snprintf(in_groups, sizeof(in_groups), "%.*s%x:%x", SLICE_ARG(slice_head(text, colons)),
                 be32_get(dotted.ip) >> 16, be32_get(dotted.ip) & 0xffff);
        text = slice_str(in_groups);
    }
    if (!ip_parse(text, to)) {
        return false;
    }
    if (to->len == 16 && memcmp(to->ip, mapped, sizeof(mapped)) == 0) {
        memmove(to->ip, to->ip + sizeof(mapped), 4);
        to->len = 4;
        to->bits = 32;
    }
    return true;
}

static bool is_same_address(struct slice a, struct slice b)
{
    struct ip_net x, y;
    return slice_eq(a, b) || (read_address(a, &x) && read_address(b, &y) && ip_net_holds(&x, &y));
}

struct slice kacl_group_of(struct slice principal)
{
    static const struct slice type = SLICE_LIT("Group:");
    return slice_has_prefix(principal, type) ? slice_skip(principal, type.n) : SLICE_NULL;
}

// A binary search, because a user may have hundreds of groups, and a request many resources.
bool kacl_has_group(struct slice groups, struct slice name)
{
    while (groups.n && !slice_eq_str(name, "*")) {
        size_t at = groups.n / 2;
        while (at && groups.p[at - 1] != '\n') {
            at--;
        }
        struct slice rest = slice_skip(groups, at);
        int order = kname_compare(name, slice_cut(&rest, '\n'));
        if (!order) {
            return true;
        }
        groups = order < 0 ? slice_head(groups, at) : rest;
    }
    return groups.n > 0;
}

static bool names_client(struct slice principal, const struct kacl_case *c)
{
    static const struct slice type = SLICE_LIT("User:");
    if (slice_has_prefix(principal, type)) {
        struct slice user = slice_skip(principal, type.n);
        return slice_eq_str(user, "*") || slice_eq(user, c->user);
    }
    struct slice group = kacl_group_of(principal);
    return group.n && kacl_has_group(c->groups, group);
}

static bool is_for(const struct kacl *a, const struct kacl_case *c)
{
    return names_client(a->principal, c) &&
           (!c->host.p || slice_eq_str(a->host, "*") || is_same_address(a->host, c->host) ||
            (c->has_ranges && is_in_range(a->host, c->host)));
}

void kacl_apply(struct kacl_case *c, const struct kacl *rules, int32_t n)
{
    c->any |= n > 0;
    for (int32_t i = 0; i < n; i++) {
        const struct kacl *a = &rules[i];
        bool same = a->operation == KACL_ALL || a->operation == c->operation;
        if (!is_for(a, c)) {
            continue;
        }
        c->denied |= a->permission == KACL_DENY && same;
        c->allowed |= a->permission == KACL_ALLOW && (same || implies(a->operation, c->operation));
    }
}

bool kacl_decide(const struct kacl_case *c, bool everyone)
{
    return c->any ? c->allowed && !c->denied : everyone;
}

// ---- text

bool kacl_read(struct slice principal, struct slice text, struct kacl *to)
{
    struct slice permission = slice_cut(&text, ' '), operation = slice_cut(&text, ' ');
    *to = (struct kacl){.principal = principal, .host = text};
    to->permission = slice_eq_str(permission, "Allow")  ? KACL_ALLOW
                     : slice_eq_str(permission, "Deny") ? KACL_DENY
                                                        : 0;
    for (int i = KACL_ALL; i < KACL_OPERATIONS; i++) {
        if (slice_eq_str(operation, operations[i])) {
            to->operation = (int8_t)i;
        }
    }
    return to->permission && to->operation && principal.n && text.n;
}

struct slice kacl_fmt(const struct kacl *a, struct arena *mem)
{
    return slice_str(arena_fmt(mem, "%s %s %.*s", a->permission == KACL_ALLOW ? "Allow" : "Deny",
                               operations[a->operation], SLICE_ARG(a->host)));
}

// ---- paths

static const struct slice literal = SLICE_LIT("acls/literal/"),
                          prefixed = SLICE_LIT("acls/prefixed/");

void kacl_put_path(struct buf *b, const struct kacl_target *t)
{
    buf_put_slice(b, t->pattern == KACL_PREFIXED ? prefixed : literal);
    buf_put_slice(b, slice_str(kacl_resource_name(t->type)));
    buf_put_u8(b, '/');
    buf_put_slice(b, t->name);
}

bool kacl_read_path(struct slice path, struct kacl_target *t)
{
    bool is_prefixed = slice_has_prefix(path, prefixed);
    if (!is_prefixed && !slice_has_prefix(path, literal)) {
        return false;
    }
    struct slice rest = slice_skip(path, is_prefixed ? prefixed.n : literal.n);
    bool has_name = memchr(rest.p, '/', rest.n);
    struct slice type = slice_cut(&rest, '/');
    *t = (struct kacl_target){0, is_prefixed ? KACL_PREFIXED : KACL_LITERAL, rest};
    for (int i = KACL_TOPIC; i < KACL_RESOURCES; i++) {
        if (slice_eq_str(type, kacl_resource_name((int8_t)i))) {
            t->type = (int8_t)i;
        }
    }
    return has_name && t->type;
}
