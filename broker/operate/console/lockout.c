// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/console/lockout.h"

#include "base/slice_text.h"
#include "broker/config/roles.h"

enum { BROKERS_MAX = 256 }; // principals that are checked, which bounds the time

static void warn(struct klockout *l, const char *text)
{
    for (size_t i = 0; i < l->n; i++) {
        if (strcmp(l->warnings[i], text) == 0) {
            return;
        }
    }
    if (l->n < KLOCKOUT_WARNINGS_MAX) {
        l->warnings[l->n++] = text;
    }
}

static bool logs_in_with_scram(const struct klistener *l)
{
    return l->sasl.is_on && (l->sasl.own_mechanism == KSASL_SCRAM_SHA_256 ||
                             l->sasl.own_mechanism == KSASL_SCRAM_SHA_512);
}

// It has the login of this broker at other brokers.
static const struct klistener *to_brokers(const struct klockout *l)
{
    return &l->auth->set->listeners[l->auth->set->inter];
}

// NULL: it is unknown.
static const char *own_user(const struct klockout *l, const struct klistener *at)
{
    if (logs_in_with_scram(at) || (at->sasl.is_on && at->sasl.own_mechanism == KSASL_PLAIN)) {
        return arena_fmt(l->mem, "%.*s", SLICE_ARG(at->sasl.own.name));
    }
    return at->sasl.is_on || (at->tls.is_on && at->tls.asks_certificates) ? NULL : "ANONYMOUS";
}

// ---- ACLs

// The ACLs that count for one resource.
struct rules {
    struct kacl *before, *after;
    int32_t before_n, after_n;
};

static bool covers(const struct kacl_target *t, const struct kacl_target *resource)
{
    if (t->type != resource->type) {
        return false;
    }
    return t->pattern == KACL_PREFIXED
               ? slice_has_prefix(resource->name, t->name)
               : slice_eq_str(t->name, "*") ||
                     (resource->pattern == KACL_LITERAL && slice_eq(t->name, resource->name));
}

static bool is_removed(const struct klockout_acls *c, const struct kmanage_acl *a)
{
    for (size_t i = 0; i < c->removed_n; i++) {
        if (kmanage_acl_compare(&c->removed[i], a) == 0) {
            return true;
        }
    }
    return false;
}

static void collect(struct rules *r, const struct klockout_acls *c, const struct kacl_target *of)
{
    r->before_n = r->after_n = 0;
    for (size_t i = 0; i < c->present_n; i++) {
        if (covers(&c->present[i].target, of)) {
            r->before[r->before_n++] = r->after[r->after_n] = c->present[i].acl;
            r->after_n += !is_removed(c, &c->present[i]);
        }
    }
    for (size_t i = 0; i < c->added_n; i++) {
        if (covers(&c->added[i].target, of)) {
            r->after[r->after_n++] = c->added[i].acl;
        }
    }
}

static bool loses(const struct klockout *l, const struct rules *r, const char *user,
                  struct slice groups, struct slice host, int8_t operation)
{
    struct kacl_case before = {.user = slice_str(user),
                               .groups = groups,
                               .host = host,
                               .operation = operation,
                               .has_ranges = kauthorizer_is_standard(l->auth)};
    struct kacl_case after = before;
    kacl_apply(&before, r->before, r->before_n);
    kacl_apply(&after, r->after, r->after_n);
    return !kauthorizer_is_super(l->auth, user) && kacl_decide(&before, l->auth->set->everyone) &&
           !kacl_decide(&after, l->auth->set->everyone);
}

static void check_broker(struct klockout *l, const struct rules *r, const char *user,
                         struct slice host, const char *who)
{
    if (loses(l, r, user, SLICE_NULL, host, KACL_CLUSTER_ACTION)) {
        warn(l, arena_fmt(l->mem,
                          "%s would lose ClusterAction on the cluster, which stops replication.",
                          who));
    }
}

static void check_possible_broker(struct klockout *l, const struct rules *r, struct slice principal,
                                  struct slice host, const char *own)
{
    const struct slice type = SLICE_LIT("User:");
    const char *user = slice_has_prefix(principal, type)
                           ? arena_fmt(l->mem, "%.*s", SLICE_ARG(slice_skip(principal, type.n)))
                           : "*";
    if (strcmp(user, "*") != 0 && !(own && strcmp(user, own) == 0)) {
        check_broker(l, r, user, host, arena_fmt(l->mem, "A broker that logs in as %.200s", user));
    }
}

// The right of such a broker may come from its user, whom only the issuer knows.
static void check_group(struct klockout *l, const struct rules *r, struct slice group)
{
    struct slice groups = slice_str(arena_fmt(l->mem, "%.*s\n", SLICE_ARG(group)));
    struct kacl_case before = {.operation = KACL_CLUSTER_ACTION, .groups = groups}, after = before;
    kacl_apply(&before, r->before, r->before_n);
    kacl_apply(&after, r->after, r->after_n);
    if (!before.denied && (after.denied || (before.allowed && !after.allowed))) {
        warn(l, arena_fmt(l->mem,
                          "A broker whose token has the group %.200s could lose ClusterAction on "
                          "the cluster, which stops replication.",
                          arena_fmt(l->mem, "%.*s", SLICE_ARG(group))));
    }
}

// The brokers may have any address, so also that of the ACL that changes.
static void check_brokers(struct klockout *l, const struct rules *r, const struct kacl *changed,
                          const struct klistener *at)
{
    const char *own = own_user(l, at);
    const char *who = own ? arena_fmt(l->mem, "The brokers, which log in as %.200s,", own)
                          : "Brokers that are no super users and have no ACL of their own";
    struct slice range = changed->host, address = slice_cut(&range, '/');
    const struct slice hosts[] = {address, SLICE_NULL, SLICE_LIT("*")};
    for (size_t i = 0; i < sizeof(hosts) / sizeof(*hosts); i++) {
        check_broker(l, r, own ? own : "*", hosts[i], who);
        check_possible_broker(l, r, changed->principal, hosts[i], own);
        if (own && at == to_brokers(l) && loses(l, r, own, SLICE_NULL, hosts[i], KACL_ALTER)) {
            warn(l,
                 arena_fmt(l->mem, "%s would lose Alter on the cluster, which this console needs.",
                           who));
        }
    }
    if (at->sasl.is_on && at->sasl.own_mechanism == KSASL_OAUTHBEARER &&
        kacl_group_of(changed->principal).n) {
        check_group(l, r, kacl_group_of(changed->principal));
    }
    int left = slice_eq_str(changed->principal, "User:*") ? BROKERS_MAX : 0;
    for (const struct kacl *a = r->before; left && a < r->before + r->before_n; a++) {
        if (a->operation == KACL_CLUSTER_ACTION || a->operation == KACL_ALL) {
            check_possible_broker(l, r, a->principal,
                                  slice_eq_str(address, "*") ? SLICE_NULL : address, own);
            left--;
        }
    }
}

static const struct kmanage_acl *changed_at(const struct klockout_acls *c, size_t i)
{
    return i < c->added_n ? &c->added[i] : &c->removed[i - c->added_n];
}

void klockout_check_acls(struct klockout *l, const struct klockout_acls *change)
{
    const struct kacl_target cluster = {KACL_CLUSTER, KACL_LITERAL, KACL_CLUSTER_NAME};
    size_t size = (change->present_n + change->added_n) * sizeof(struct kacl);
    size_t n = change->added_n + change->removed_n;
    struct rules r = {.before = arena_alloc(l->mem, size), .after = arena_alloc(l->mem, size)};
    collect(&r, change, &cluster);
    if (loses(l, &r, l->author.user, l->author.groups, slice_str(l->author.host), KACL_ALTER) ||
        loses(l, &r, l->author.user, l->author.groups, slice_str(l->author.host), KACL_DESCRIBE)) {
        warn(l, "You would lose the right to manage ACLs, so you could not undo this.");
    }
    for (size_t i = 0; i < n; i++) {
        if (covers(&changed_at(change, i)->target, &cluster)) {
            check_brokers(l, &r, &changed_at(change, i)->acl, to_brokers(l));
            check_brokers(l, &r, &changed_at(change, i)->acl,
                          kroles_controller_login(l->auth->set));
        }
    }
    for (size_t i = 0; i < n && l->auth->set->everyone; i++) {
        collect(&r, change, &changed_at(change, i)->target);
        if (!r.before_n && r.after_n) {
            warn(l, "This is the first ACL of the resource. It would close the resource to all "
                    "users that no ACL allows (allow.everyone.if.no.acl.found).");
        } else if (r.before_n && !r.after_n) {
            warn(l, "The resource would have no ACL left, which opens it to everybody "
                    "(allow.everyone.if.no.acl.found).");
        }
    }
}

// ---- users

void klockout_check_user(struct klockout *l, const char *user, bool is_deleted)
{
    const struct klistener *a = to_brokers(l), *b = kroles_controller_login(l->auth->set);
    if (strcmp(user, l->author.user) == 0) {
        warn(l, is_deleted
                    ? "This is your own user. You could not log in with its password again."
                    : "This is your own user. A session that began with its old password ends.");
    }
    if (!logs_in_with_scram(a) && !logs_in_with_scram(b)) {
        return;
    }
    if (slice_eq_str(a->sasl.own.name, user) || slice_eq_str(b->sasl.own.name, user)) {
        warn(l, "The brokers log in to each other as this user. Their next connections would fail, "
                "which stops replication.");
    } else if (kauthorize(l->auth, (struct kprincipal){.user = user}, KACL_CLUSTER,
                          KACL_CLUSTER_NAME, KACL_CLUSTER_ACTION)) {
        warn(l, "This user has the rights of a broker. A broker that logs in with it would be "
                "locked out.");
    }
}
