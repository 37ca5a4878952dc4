// SPDX-License-Identifier: Apache-2.0
#include "broker/auth/authorizer.h"

#include "base/hash.h"
#include "base/mem.h"
#include "broker/auth/auth.h"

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

// ---- the decision

bool kauthorizer_is_on(const struct kauth *auth)
{
    return *auth->set->authorizer;
}

bool kauthorizer_is_super(const struct kauth *auth, const char *user)
{
    for (struct slice rest = slice_str(auth->set->super_users); rest.n;) {
        struct slice one = slice_trim(kauth_next_field(&rest, ';'));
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

// The user and the address of a connection never change, so its verdicts last as long as the ACLs.
static const struct kacl_case *verdict_of(struct kauthorizer *a, uint64_t conn,
                                          const struct kentity *e, const struct kacl_case *c)
{
    uint64_t place = e->name.hash + conn * KACL_OPERATIONS + (uint64_t)c->operation;
    struct kverdict *v = &a->verdicts[place % KAUTHORIZER_VERDICTS];
    if (v->resource != e || v->conn != conn || v->changes != a->changes ||
        v->result.operation != c->operation) {
        *v = (struct kverdict){
            e, conn, a->changes, {.user = c->user, .host = c->host, .operation = c->operation}};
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

bool kauthorize(struct kauth *auth, struct kprincipal who, enum kacl_resource type,
                struct slice name, enum kacl_operation operation)
{
    const struct kauthorizer *a = &auth->authorizer;
    if (kauthorizer_allows_all(auth, who)) {
        return true;
    }
    struct kacl_case c = {
        .user = slice_str(who.user), .host = slice_str(who.host), .operation = (int8_t)operation};
    if (auth->source.ctx) {
        must(type == KACL_CLUSTER);
        auth->source.apply_cluster_acls(auth->source.ctx, &c);
        return kacl_decide(&c, auth->set->everyone);
    }
    apply_acls(auth, who, find(auth, (struct kacl_target){(int8_t)type, KACL_LITERAL, name}), &c);
    apply_acls(auth, who, a->wildcards[type], &c);
    uint64_t hash = auth->env->seed;
    for (size_t n = 1; n <= name.n && n <= a->prefix_max && !c.denied; n++) {
        hash = extend_hash(hash, name.p[n - 1]);
        if (*filter_at(a, hash)) {
            struct kacl_target prefix = {(int8_t)type, KACL_PREFIXED, slice_head(name, n)};
            apply_acls(auth, who, find(auth, prefix), &c);
        }
    }
    return kacl_decide(&c, auth->set->everyone);
}

bool kauthorize_any_write(struct kauth *auth, struct kprincipal who)
{
    size_t i = 0;
    for (struct kname *x; (x = knames_next(&auth->meta->entities.table, &i));) {
        struct kacl_target target;
        if (((const struct kentity *)x)->acls_n && kacl_read_path(x->name, &target) &&
            target.type == KACL_TOPIC &&
            kauthorize(auth, who, KACL_TOPIC, target.name, KACL_WRITE)) {
            return true;
        }
    }
    return kauthorize(auth, who, KACL_TOPIC, SLICE_LIT("*"), KACL_WRITE);
}
