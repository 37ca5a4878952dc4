// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/acls.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/ip.h"
#include "broker/base/names.h"

enum { FILTERS_MAX = 5000 }; // of a request; Kafka's controller takes 10,000 changes at a time

// ---- names

#define OP(name) (1U << KACL_##name)
#define CONFIGS  (OP(DESCRIBE_CONFIGS) | OP(ALTER_CONFIGS))

static const struct {
    const char *name;
    unsigned operations;
} types[KACL_RESOURCES] = {
    [KACL_TOPIC] = {"topic", OP(READ) | OP(WRITE) | OP(CREATE) | OP(DELETE) | OP(ALTER) |
                                 OP(DESCRIBE) | CONFIGS},
    [KACL_GROUP] = {"group", OP(READ) | OP(DELETE) | OP(DESCRIBE) | CONFIGS},
    [KACL_CLUSTER] = {"cluster", OP(CREATE) | OP(ALTER) | OP(DESCRIBE) | OP(CLUSTER_ACTION) |
                                     CONFIGS | OP(IDEMPOTENT_WRITE)},
    [KACL_TRANSACTIONAL_ID] = {"transactional-id", OP(WRITE) | OP(DESCRIBE) | OP(TWO_PHASE_COMMIT)},
    [KACL_TOKEN] = {"delegation-token", OP(DESCRIBE)},
    [KACL_USER] = {"user-principal", OP(CREATE_TOKENS) | OP(DESCRIBE_TOKENS)},
};

unsigned kmanage_acl_operations(int8_t type)
{
    return types[type].operations | OP(ALL);
}

const char *kmanage_acl_type_name(int8_t type)
{
    return type >= KACL_TOPIC && type < KACL_RESOURCES ? types[type].name : "unknown";
}

const char *kmanage_acl_pattern_name(int8_t pattern)
{
    return pattern == KACL_LITERAL ? "literal" : pattern == KACL_PREFIXED ? "prefixed" : "unknown";
}

const char *kmanage_acl_operation_name(int8_t operation)
{
    return operation >= KACL_ALL && operation < KACL_OPERATIONS ? kacl_operation_name(operation)
                                                                : "Unknown";
}

const char *kmanage_acl_permission_name(int8_t permission)
{
    return permission == KACL_ALLOW ? "Allow" : permission == KACL_DENY ? "Deny" : "Unknown";
}

// The subject of a certificate may have a colon, too.
struct slice kmanage_acl_principal(struct arena *mem, const char *text)
{
    size_t n = 0;
    while (isalpha((unsigned char)text[n])) {
        n++;
    }
    return slice_str(n && text[n] == ':' ? text : arena_fmt(mem, "User:%s", text));
}

// An IPv6 address may end like one of IPv4: 64:ff9b::10.0.0.1.
static bool read_ipv6(struct arena *mem, const char *text, struct ip_net *a)
{
    const char *colon = strrchr(text, ':');
    if (colon && ip_parse(slice_str(colon + 1), a)) {
        text = arena_fmt(mem, "%.*s:%x:%x", (int)(colon - text), text, (unsigned)be16_get(a->ip),
                         (unsigned)be16_get(a->ip + 2));
    }
    return colon && !strchr(text, '%') && ip_parse(slice_str(text), a);
}

static const char *ipv4_text(struct arena *mem, const uint8_t *ip)
{
    return arena_fmt(mem, "%d.%d.%d.%d", ip[0], ip[1], ip[2], ip[3]);
}

struct slice kmanage_acl_host(struct arena *mem, const char *text)
{
    struct ip_net a;
    if (!read_ipv6(mem, text, &a)) {
        return slice_str(text);
    }
    // Brokers know a client at ::ffff:10.0.0.1 as 10.0.0.1.
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
    if (memcmp(a.ip, mapped, sizeof(mapped)) == 0) {
        return slice_str(ipv4_text(mem, a.ip + sizeof(mapped)));
    }
    text = "";
    for (size_t i = 0; i < sizeof(a.ip); i += 2) {
        text = arena_fmt(mem, "%s%s%x", text, i ? ":" : "", (unsigned)be16_get(a.ip + i));
    }
    return slice_str(text);
}

bool kmanage_acl_is_host(struct arena *mem, const char *text)
{
    struct ip_net a;
    struct slice address = slice_of(text, strcspn(text, "/%"));
    if (!ip_parse(address, &a)) {
        return strcmp(text, "*") == 0 || read_ipv6(mem, text, &a);
    }
    // With a leading zero, the text would differ from that of every client.
    return a.len != 4 || slice_eq_str(address, ipv4_text(mem, a.ip));
}

// ---- lists

int kmanage_acl_compare(const void *left, const void *right)
{
    const struct kmanage_acl *x = left, *y = right;
    int c = x->target.type - y->target.type;
    c = c ? c : kname_compare(x->target.name, y->target.name);
    c = c ? c : x->target.pattern - y->target.pattern;
    c = c ? c : kname_compare(x->acl.principal, y->acl.principal);
    c = c ? c : x->acl.permission - y->acl.permission;
    c = c ? c : x->acl.operation - y->acl.operation;
    return c ? c : kname_compare(x->acl.host, y->acl.host);
}

size_t kmanage_acls_sort(struct kmanage_acl *v, size_t n)
{
    size_t kept = 0;
    if (n) {
        qsort(v, n, sizeof(*v), kmanage_acl_compare);
    }
    for (size_t i = 0; i < n; i++) {
        if (kept == 0 || kmanage_acl_compare(&v[kept - 1], &v[i]) != 0) {
            v[kept++] = v[i];
        }
    }
    return kept;
}

void kmanage_acls_json(struct json *j, const struct kmanage_acl *v, size_t n)
{
    json_begin_object(j, NULL);
    json_begin_array(j, "acls");
    for (size_t i = 0; i < n; i++) {
        const struct kmanage_acl *b = &v[i];
        json_begin_object(j, NULL);
        json_text(j, "resource_type", slice_str(kmanage_acl_type_name(b->target.type)));
        json_text(j, "resource_name", b->target.name);
        json_text(j, "pattern_type", slice_str(kmanage_acl_pattern_name(b->target.pattern)));
        json_text(j, "principal", b->acl.principal);
        json_text(j, "host", b->acl.host);
        json_text(j, "operation", slice_str(kmanage_acl_operation_name(b->acl.operation)));
        json_text(j, "permission", slice_str(kmanage_acl_permission_name(b->acl.permission)));
        json_object_end(j);
    }
    json_array_end(j);
    json_object_end(j);
}

static bool check_listing(struct ktask *t, const struct describe_acls_response *r)
{
    if (r->error_code == KERR_CLUSTER_AUTHORIZATION_FAILED) { // The usual advice is to list them.
        ktask_fail(t, r->error_code,
                   "this user is not allowed to list ACLs, which needs Describe on the cluster");
    }
    const char *kind = r->error_code == KERR_SECURITY_DISABLED ? "the cluster" : "listing ACLs";
    return kmanage_check(t, r->error_code, r->error_message, kind, SLICE_NULL);
}

static void add_resource(struct kmanage_acls *op, const struct describe_acls_response_resource *x)
{
    for (int32_t i = 0; i < x->acls_n; i++) {
        op->v[op->n++] =
            (struct kmanage_acl){.target = {x->resource_type, x->pattern_type, x->resource_name},
                                 .acl = {x->acls[i].principal, x->acls[i].host,
                                         x->acls[i].operation, x->acls[i].permission_type}};
    }
}

static void on_listed(struct ktask *t)
{
    struct kmanage_acls *op = (struct kmanage_acls *)t;
    size_t n = 0;
    for (size_t f = 0; f < op->filters_n; f++) {
        const struct describe_acls_response *r = ktask_response(t, op->calls[f]);
        if (!r || !check_listing(t, r)) {
            return;
        }
        for (int32_t i = 0; i < r->resources_n; i++) {
            n += (size_t)r->resources[i].acls_n;
        }
    }
    op->v = KMANAGE_ARRAY(t, struct kmanage_acl, n);
    for (size_t f = 0; f < op->filters_n; f++) {
        const struct describe_acls_response *r = op->calls[f]->response;
        for (int32_t i = 0; i < r->resources_n; i++) {
            add_resource(op, &r->resources[i]);
        }
    }
    op->n = kmanage_acls_sort(op->v, op->n);
}

void kmanage_acls_begin(struct kmanage_acls *op)
{
    struct ktask *t = &op->task;
    op->calls = KMANAGE_ARRAY(t, struct kcall *, op->filters_n);
    for (size_t f = 0; f < op->filters_n; f++) {
        struct describe_acls_request *q = KTASK_NEW(t, describe_acls_request);
        *q = (struct describe_acls_request){.resource_type_filter = op->filters[f].type,
                                            .resource_name_filter = op->filters[f].name,
                                            .pattern_type_filter = op->filters[f].pattern,
                                            .operation = KACL_ANY,
                                            .permission_type = KACL_ANY};
        op->calls[f] = ktask_send(t, kto_any(), KAPI_describe_acls, q);
    }
    ktask_then(t, on_listed);
}

// ---- changes

static void put_outcome(struct kmanage_acl_change *op, int16_t code, struct slice message)
{
    const char *kind = code == KERR_SECURITY_DISABLED ? "the cluster" : "a change of ACLs";
    op->v[op->done++].failure = kmanage_failure(&op->task, code, message, kind, SLICE_NULL);
}

static void on_created(struct ktask *t)
{
    struct kmanage_acl_change *op = (struct kmanage_acl_change *)t;
    const struct create_acls_response *r = ktask_response(t, op->call);
    for (int32_t i = 0; r && op->done < op->n; i++) {
        if (i < r->results_n) {
            put_outcome(op, r->results[i].error_code, r->results[i].error_message);
        } else {
            put_outcome(op, KERR_UNKNOWN_SERVER_ERROR, SLICE_NULL);
        }
    }
}

void kmanage_create_acls_begin(struct kmanage_acl_change *op)
{
    struct ktask *t = &op->task;
    if (!op->n) {
        return;
    }
    struct create_acls_request *q = KTASK_NEW(t, create_acls_request);
    q->creations = KTASK_ARRAY(t, create_acls_request_creation, (int32_t)op->n);
    for (const struct kmanage_acl *b = op->v; b < op->v + op->n; b++) {
        q->creations[q->creations_n++] = (struct create_acls_request_creation){
            b->target.type, b->target.name,   b->target.pattern, b->acl.principal,
            b->acl.host,    b->acl.operation, b->acl.permission};
    }
    op->call = ktask_send(t, kto_any(), KAPI_create_acls, q);
    ktask_then(t, on_created);
}

static void on_deleted(struct ktask *t)
{
    struct kmanage_acl_change *op = (struct kmanage_acl_change *)t;
    const struct delete_acls_request *q = op->call->request;
    const struct delete_acls_response *r = ktask_response(t, op->call);
    if (!r) {
        return;
    }
    for (int32_t i = 0; i < q->filters_n; i++) {
        const struct delete_acls_response_filter_result *x =
            i < r->filter_results_n ? &r->filter_results[i] : NULL;
        if (!x) {
            put_outcome(op, KERR_UNKNOWN_SERVER_ERROR, SLICE_NULL);
        } else if (!x->error_code && x->matching_acls_n > 0) {
            put_outcome(op, x->matching_acls->error_code, x->matching_acls->error_message);
        } else {
            put_outcome(op, x->error_code, x->error_message);
        }
    }
    kmanage_delete_acls_begin(op);
}

void kmanage_delete_acls_begin(struct kmanage_acl_change *op)
{
    struct ktask *t = &op->task;
    size_t left = op->n - op->done;
    if (!left) {
        return;
    }
    struct delete_acls_request *q = KTASK_NEW(t, delete_acls_request);
    q->filters_n = (int32_t)(left < FILTERS_MAX ? left : FILTERS_MAX);
    q->filters = KTASK_ARRAY(t, delete_acls_request_filter, q->filters_n);
    for (int32_t i = 0; i < q->filters_n; i++) {
        const struct kmanage_acl *b = &op->v[op->done + (size_t)i];
        q->filters[i] = (struct delete_acls_request_filter){
            b->target.type, b->target.name,   b->target.pattern, b->acl.principal,
            b->acl.host,    b->acl.operation, b->acl.permission};
    }
    op->call = ktask_send(t, kto_any(), KAPI_delete_acls, q);
    ktask_then(t, on_deleted);
}
