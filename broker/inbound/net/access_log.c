// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/net/access_log.h"

#include "base/hash.h"
#include "base/log_rate.h"
#include "broker/inbound/net/authorize.h"
#include "broker/inbound/net/net.h"

enum {
    NAME_LOGGED_MAX = 300, // so that a long name does not push the address out of the line
    DENIALS_MAX = 10,      // of one request
    // If more accesses than these are current, some are logged again before their minute is over.
    SEEN_SETS = 4096,
    SEEN_WAYS = 8
};

struct kaccess_seen {
    uint64_t access; // a hash
    struct mono until;
};

void kaccess_log_fini(struct kaccess_log *log)
{
    mem_free(log->seen);
}

static uint64_t hash_of(const struct krequest *r, uint64_t seed, struct slice name)
{
    struct kprincipal who = krequest_principal(r);
    return hash_bytes(hash_bytes(hash_bytes(seed, slice_str(who.user)), slice_str(who.host)), name);
}

static struct kevent event_of(const struct krequest *r, enum kevent_kind kind, int8_t type,
                              struct slice name, int8_t operation, struct arena *mem)
{
    static const char *const types[KACL_RESOURCES] = {
        [KACL_TOPIC] = "topic",     [KACL_GROUP] = "group",
        [KACL_CLUSTER] = "cluster", [KACL_TRANSACTIONAL_ID] = "transactional_id",
        [KACL_TOKEN] = "token",     [KACL_USER] = "user"};
    struct kprincipal who = krequest_principal(r);
    name.n = name.n < NAME_LOGGED_MAX ? name.n : NAME_LOGGED_MAX;
    const char *text = arena_fmt(
        mem, "User:%.*s is %s %s, which needs %s on %s %.*s (from %s)", NAME_LOGGED_MAX, who.user,
        kind == KEVENT_access_denied ? "denied" : "allowed", r->api->name,
        kacl_operation_name(operation), kacl_resource_name(type), SLICE_ARG(name), who.host);
    return (struct kevent){.kind = kind,
                           .principal = slice_str(arena_fmt(mem, "User:%s", who.user)),
                           .address = slice_str(who.host),
                           .object_type = slice_str(types[type]),
                           .object = name,
                           .new_value = slice_str(kacl_operation_name(operation)),
                           .text = slice_str(text)};
}

static enum klevel level_of(const struct knet *net)
{
    return klog_levels_get(net->loggers.levels, KLOGGER_AUTHORIZER);
}

void kaccess_log_denied(struct krequest *r, int8_t type, struct slice name, int8_t operation)
{
    if (r->denials == DENIALS_MAX || level_of(r->net) < KLEVEL_INFO) {
        return;
    }
    r->denials++;
    struct kevent e = event_of(r, KEVENT_access_denied, type, name, operation, &r->mem);
    kevent_report_some(r->net->loop, hash_of(r, (uint64_t)r->head.key << 8 | (uint8_t)type, name),
                       e, "%.*s", SLICE_ARG(e.text));
}

// ---- allowed operations

bool kaccess_log_is_on(const struct knet *net)
{
    return *net->set->audit_topics || net->loggers.levels->own[KLOGGER_AUTHORIZER] >= KLEVEL_DEBUG;
}

static bool is_listed(struct slice patterns, struct slice topic)
{
    while (patterns.n) {
        struct slice p = ksetting_next_word(&patterns, ',');
        if (p.n && p.p[p.n - 1] == '*' ? slice_has_prefix(topic, slice_head(p, p.n - 1))
                                       : slice_eq(topic, p)) {
            return true;
        }
    }
    return false;
}

static bool is_news(struct knet *net, uint64_t access)
{
    struct kaccess_log *log = &net->loggers.access;
    if (!log->seen) {
        log->seen = mem_zalloc((size_t)SEEN_SETS * SEEN_WAYS * sizeof(*log->seen));
    }
    struct kaccess_seen *set = &log->seen[access % SEEN_SETS * SEEN_WAYS], *oldest = set;
    for (struct kaccess_seen *x = set; x < set + SEEN_WAYS; x++) {
        if (x->access == access && x->until.ns > net->env->now.ns) {
            return false;
        }
        oldest = x->until.ns < oldest->until.ns ? x : oldest;
    }
    *oldest = (struct kaccess_seen){access, mono_add_ms(net->env->now, LOG_RATE_MS)};
    return true;
}

// A name that is no topic's gives no access, and a client could invent any number of them.
static bool is_audited(struct krequest *r, int8_t type, struct slice name, int8_t operation)
{
    return type == KACL_TOPIC && (operation == KACL_READ || operation == KACL_WRITE) &&
           is_listed(slice_str(r->net->set->audit_topics), name) &&
           ktopics_get(r->net->topics, name) &&
           is_news(r->net, hash_of(r, r->net->env->seed + (uint8_t)operation, name));
}

void kaccess_log_allowed(struct krequest *r, int8_t type, struct slice name, int8_t operation)
{
    enum { ALLOWED_MAX = 100 }; // lines of one request, but for the audited topics
    bool logs_all = level_of(r->net) >= KLEVEL_DEBUG && r->allowed < ALLOWED_MAX;
    if (is_audited(r, type, name, operation) || logs_all) {
        struct arena mem = {0};
        struct kevent e = event_of(r, KEVENT_access_allowed, type, name, operation, &mem);
        r->allowed++;
        kevent_log(&r->net->env->log, &e);
        arena_fini(&mem);
    }
}
