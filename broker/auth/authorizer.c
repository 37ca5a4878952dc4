// SPDX-License-Identifier: Apache-2.0
#include "broker/auth/authorizer.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/slice_text.h"
#include "broker/auth/auth.h"
#include "broker/metadata/rules.h"

enum { FEW_ACLS = 8 }; // Up to so many ACLs of a resource cost less to read than to cache.

void kauthorizer_fini(struct kauthorizer *a)
{
    mem_free(a->filter);
    buf_fini(&a->path);
}

// ---- prefixes

// The hash of a name grows by one byte at a time, so one pass gives those of all its prefixes.
static uint64_t extend_hash(uint64_t hash, uint8_t byte)
{
    return (hash ^ byte) * 0x9e3779b97f4a7c15U + 1;
}

static uint32_t *filter_at(const struct kauthorizer *a, uint64_t hash)
{
    return &a->filter[(hash >> 48) % KAUTHORIZER_FILTER];
}

static void on_entity(struct kauth *auth, const struct kentity *e, bool is_added)
{
    struct kauthorizer *a = &auth->authorizer;
    struct kacl_target target;
    a->changes += e != NULL;
    if (!e || !kacl_read_path(e->image->name, &target)) {
        return;
    }
    if (target.pattern != KACL_PREFIXED) {
        if (slice_eq_str(target.name, "*")) {
            a->wildcards[target.type] = is_added ? e : NULL;
        }
        return;
    }
    uint64_t hash = auth->env->seed;
    for (size_t i = 0; i < target.name.n; i++) {
        hash = extend_hash(hash, target.name.p[i]);
    }
    a->filter = a->filter ? a->filter : mem_zalloc(KAUTHORIZER_FILTER * sizeof(*a->filter));
    *filter_at(a, hash) += is_added ? 1 : (uint32_t)-1;
    a->prefix_max = target.name.n > a->prefix_max ? target.name.n : a->prefix_max;
}

void kauthorizer_on_metadata(struct kauth *auth, const struct kmetadata_delta *d)
{
    on_entity(auth, d->removed_entity, false);
    on_entity(auth, d->entity, true);
}

void kauthorizer_on_other_groups(struct kauth *auth)
{
    auth->authorizer.changes++;
}

// ---- the decision

bool kauthorizer_is_on(const struct kauth *auth)
{
    return *auth->set->authorizer;
}

bool kauthorizer_is_standard(const struct kauth *auth)
{
    return slice_has_prefix(slice_str(auth->set->authorizer), SLICE_LIT("org.apache."));
}

bool kauthorizer_is_super(const struct kauth *auth, const char *user)
{
    for (struct slice rest = slice_str(auth->set->super_users); rest.n;) {
        struct slice one = slice_trim(slice_cut(&rest, ';'));
        if (slice_has_prefix(one, SLICE_LIT("User:")) && slice_eq_str(slice_skip(one, 5), user)) {
            return true;
        }
    }
    return false;
}

bool kauthorizer_allows_all(const struct kauth *auth, struct kprincipal who)
{
    return !kauthorizer_is_on(auth) || kauthorizer_is_super(auth, who.user);
}

// The user and the address of a connection never change. So its verdicts last until `changes`
// grows.
static const struct kacl_case *verdict_of(struct kauthorizer *a, uint64_t conn,
                                          const struct kentity *e, const struct kacl_case *c)
{
    uint64_t place = e->name.hash + conn * KACL_OPERATIONS + (uint64_t)c->operation;
    struct kverdict *v = &a->verdicts[place % KAUTHORIZER_VERDICTS];
    if (v->resource != e || v->conn != conn || v->changes != a->changes ||
        v->result.operation != c->operation) {
        *v = (struct kverdict){e, conn, a->changes, *c};
        v->result.allowed = v->result.denied = false;
        kacl_apply(&v->result, e->acls, e->acls_n);
    }
    return &v->result;
}

static const struct kentity *find(struct kauth *auth, struct kacl_target target)
{
    struct buf *path = &auth->authorizer.path;
    buf_clear(path);
    kacl_put_path(path, &target);
    return kentities_get(&auth->meta->entities, buf_slice(path));
}

// Applies the ACLs of one resource to the case. e is NULL if the resource has none.
static void apply_acls(struct kauth *auth, struct kprincipal who, const struct kentity *e,
                       struct kacl_case *c)
{
    if (e && e->acls_n > FEW_ACLS && who.conn) {
        const struct kacl_case *result = verdict_of(&auth->authorizer, who.conn, e, c);
        c->any = true;
        c->allowed |= result->allowed;
        c->denied |= result->denied;
    } else if (e) {
        kacl_apply(c, e->acls, e->acls_n);
    }
}

static void apply_prefixes(struct kauth *auth, struct kprincipal who, enum kacl_resource type,
                           struct slice name, struct kacl_case *c)
{
    const struct kauthorizer *a = &auth->authorizer;
    uint64_t hash = auth->env->seed;
    for (size_t n = 1; n <= name.n && n <= a->prefix_max && !c->denied; n++) {
        hash = extend_hash(hash, name.p[n - 1]);
        if (*filter_at(a, hash)) {
            struct kacl_target prefix = {(int8_t)type, KACL_PREFIXED, slice_head(name, n)};
            apply_acls(auth, who, find(auth, prefix), c);
        }
    }
}

static struct kacl_case case_of(const struct kauth *auth, struct kprincipal who,
                                enum kacl_operation operation)
{
    return (struct kacl_case){.user = slice_str(who.user),
                              .host = slice_str(who.host),
                              .operation = (int8_t)operation,
                              .has_ranges = kauthorizer_is_standard(auth),
                              .groups = who.groups};
}

bool kauthorize(struct kauth *auth, struct kprincipal who, enum kacl_resource type,
                struct slice name, enum kacl_operation operation)
{
    const struct kauthorizer *a = &auth->authorizer;
    if (kauthorizer_allows_all(auth, who)) {
        return true;
    }
    struct kacl_case c = case_of(auth, who, operation);
    if (auth->source.ctx) {
        auth->source.apply_acls(auth->source.ctx, type, name, &c);
        return kacl_decide(&c, auth->set->everyone);
    }
    apply_acls(auth, who, find(auth, (struct kacl_target){(int8_t)type, KACL_LITERAL, name}), &c);
    apply_acls(auth, who, a->wildcards[type], &c);
    apply_prefixes(auth, who, type, name, &c);
    return kacl_decide(&c, auth->set->everyone);
}

bool kauthorizer_denies_a_group(const struct kauth *auth, struct kprincipal who)
{
    if (!who.groups.n || kauthorizer_allows_all(auth, who)) {
        return false;
    }
    size_t at = 0;
    for (const struct kname *x; (x = knames_next(&auth->meta->entities.table, &at));) {
        const struct kentity *e = (const struct kentity *)x;
        for (int32_t i = 0; i < e->acls_n; i++) {
            struct slice group = kacl_group_of(e->acls[i].principal);
            if (e->acls[i].permission == KACL_DENY && group.n &&
                kacl_has_group(who.groups, group)) {
                return true;
            }
        }
    }
    return false;
}

// Kafka: Authorizer.authorizeByResourceType(). With allow.everyone.if.no.acl.found, the result
// depends on the ACLs of the name that it tries first.
bool kauthorize_any_write(struct kauth *auth, struct kprincipal who)
{
    struct slice tried =
        slice_str(krules_of(auth->meta)->has_standard_authorizer ? "hardcode" : "*");
    if (kauthorize(auth, who, KACL_TOPIC, tried, KACL_WRITE)) {
        return true;
    }
    struct kacl_case of_all = case_of(auth, who, KACL_WRITE);
    apply_acls(auth, who, auth->authorizer.wildcards[KACL_TOPIC], &of_all);
    if (of_all.denied || of_all.allowed) {
        return !of_all.denied;
    }
    size_t i = 0;
    for (struct kname *x; (x = knames_next(&auth->meta->entities.table, &i));) {
        struct kacl_case c = of_all;
        struct kacl_target target;
        if (kacl_read_path(x->name, &target) && target.type == KACL_TOPIC) {
            apply_acls(auth, who, (const struct kentity *)x, &c);
        }
        if (c.allowed) {
            apply_prefixes(auth, who, KACL_TOPIC, target.name, &c);
        }
        if (c.allowed && !c.denied) {
            return true;
        }
    }
    return false;
}
