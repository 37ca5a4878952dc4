// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/link_rules/rights.h"

#include <stdlib.h>

#include "base/slice_text.h"
#include "broker/metadata/entities.h"

enum { KEY_EXTRA = 10 }; // bytes that the znode has for each key

// An earlier release knows only the last prefix, and leaves the other keys alone.
static const char *const prefixes[KRIGHT_KINDS] = {[KRIGHT_RULE] = KLINK_RIGHT "r ",
                                                   [KRIGHT_PLACE] = KLINK_RIGHT "p ",
                                                   [KRIGHT_SPARED] = KLINK_RIGHT "s ",
                                                   [KRIGHT_LENT] = KLINK_RIGHT "l ",
                                                   [KRIGHT_TWIN] = KLINK_MADE_ACL};

// ---- lists

void *krights_grow(void *v, size_t n, size_t *cap, size_t size, struct arena *mem)
{
    if (n < *cap) {
        return v;
    }
    *cap = 2 * n + 4;
    void *more = arena_alloc(mem, *cap * size);
    return n ? memcpy(more, v, n * size) : more;
}

void krights_add(struct krights *to, struct kright r, struct arena *mem)
{
    to->v = krights_grow(to->v, to->n, &to->cap, sizeof(r), mem);
    to->v[to->n++] = r;
}

static int compare_names(const struct kacl_target *a, const struct kacl_target *b)
{
    return a->type != b->type ? a->type - b->type : kname_compare(a->name, b->name);
}

int krights_compare_targets(const struct kacl_target *a, const struct kacl_target *b)
{
    int order = compare_names(a, b);
    return order ? order : b->pattern - a->pattern;
}

int krights_compare_acls(const struct kacl *a, const struct kacl *b)
{
    int order = a->permission != b->permission ? a->permission - b->permission
                                               : a->operation - b->operation;
    order = order ? order : kname_compare(a->principal, b->principal);
    return order ? order : kname_compare(a->host, b->host);
}

static int compare(const void *x, const void *y)
{
    const struct kright *a = x, *b = y;
    int order = krights_compare_targets(&a->target, &b->target);
    order = order ? order : krights_compare_acls(&a->acl, &b->acl);
    return order ? order : (a->added > b->added) - (a->added < b->added);
}

void krights_sort(struct krights *all)
{
    size_t n = 0;
    if (all->n) {
        qsort(all->v, all->n, sizeof(*all->v), compare);
    }
    for (size_t i = 0; i < all->n; i++) {
        if (!n || compare(&all->v[n - 1], &all->v[i])) {
            all->v[n++] = all->v[i];
        }
    }
    all->n = n;
}

// The number of entries that are before the key.
static size_t rank(struct krights all, struct kacl_target t, const struct kacl *acl)
{
    size_t low = 0, high = all.n;
    while (low < high) {
        size_t mid = low + (high - low) / 2;
        int order = krights_compare_targets(&all.v[mid].target, &t);
        if ((order || !acl ? order : krights_compare_acls(&all.v[mid].acl, acl)) < 0) {
            low = mid + 1;
        } else {
            high = mid;
        }
    }
    return low;
}

struct kright *krights_find(struct krights all, struct kacl_target t, const struct kacl *acl)
{
    size_t at = rank(all, t, acl);
    bool is = at < all.n && !krights_compare_targets(&all.v[at].target, &t) &&
              (!acl || !krights_compare_acls(&all.v[at].acl, acl));
    return is ? &all.v[at] : NULL;
}

bool krights_is_wildcard(struct kacl_target t)
{
    return t.pattern == KACL_LITERAL && slice_eq_str(t.name, "*");
}

bool krights_covers(struct kacl_target wide, struct kacl_target t)
{
    return wide.type == t.type &&
           (wide.pattern == KACL_PREFIXED
                ? slice_has_prefix(t.name, wide.name)
                : krights_is_wildcard(wide) || !krights_compare_targets(&wide, &t));
}

// Steps from the wildcard over the target itself to its prefixes. Shorter prefixes are skipped as
// far as the preceding entry shows that the list has none.
static bool next_cover(struct krights all, struct kacl_target t, struct kacl_target *at)
{
    if (!at->type || krights_is_wildcard(*at)) {
        *at = at->type ? t : (struct kacl_target){t.type, KACL_LITERAL, SLICE_LIT("*")};
        return true;
    }
    size_t before = rank(all, *at, NULL), n = 0;
    const struct kacl_target *last = before ? &all.v[before - 1].target : NULL;
    size_t most = at->name.n - (at->pattern == KACL_PREFIXED);
    while (last && last->type == t.type && n < most && n < last->name.n &&
           last->name.p[n] == t.name.p[n]) {
        n++;
    }
    *at = (struct kacl_target){t.type, KACL_PREFIXED, slice_head(t.name, n)};
    return n > 0;
}

size_t krights_covering(struct krights all, struct kacl_target t, struct kright **found)
{
    size_t n = 0;
    must(!krights_is_wildcard(t));
    for (struct kacl_target at = {0}; next_cover(all, t, &at);) {
        for (size_t i = rank(all, at, NULL);
             i < all.n && !krights_compare_targets(&all.v[i].target, &at); i++) {
            found[n++] = &all.v[i];
        }
    }
    return n;
}

bool krights_have_cover(struct krights all, struct kacl_target t, const struct kacl *acl)
{
    bool has = false;
    must(!krights_is_wildcard(t));
    for (struct kacl_target at = {0}; !has && next_cover(all, t, &at);) {
        has = krights_find(all, at, acl);
    }
    return has;
}

// ---- the keys of the link

bool krights_own_key(struct slice key)
{
    return slice_has_prefix(key, SLICE_LIT(KLINK_RIGHT)) ||
           slice_has_prefix(key, SLICE_LIT(KLINK_MADE_ACL));
}

struct kcluster_setting krights_fmt(enum kright_kind kind, const struct kright *r,
                                    struct arena *mem)
{
    struct slice name = kentity_encode(r->target.name, mem);
    const char *key, *value;
    if (kind == KRIGHT_PLACE) {
        key = arena_fmt(mem, "%s%d %d %.*s", prefixes[kind], r->target.type, r->target.pattern,
                        SLICE_ARG(name));
        value = arena_fmt(mem, "%lld %lld %lld %d", (long long)r->begun, (long long)r->made,
                          (long long)r->cleaned, r->is_lent);
    } else {
        // A rule that returns is another one, because a place may still have a copy of the first.
        const char *added = kind == KRIGHT_RULE ? arena_fmt(mem, " %lld", (long long)r->added) : "";
        key = arena_fmt(mem, "%s%d %d %d %d %.*s %.*s %.*s%s", prefixes[kind], r->target.type,
                        r->target.pattern, r->acl.operation, r->acl.permission, SLICE_ARG(name),
                        SLICE_ARG(kentity_encode(r->acl.principal, mem)),
                        SLICE_ARG(kentity_encode(r->acl.host, mem)), added);
        value = arena_fmt(mem, "%lld", kind == KRIGHT_RULE ? (long long)r->gone : r->is_revoked);
    }
    return (struct kcluster_setting){slice_str(key), slice_str(value)};
}

static int64_t next_number(struct slice *text, int64_t max)
{
    return slice_number_or(slice_cut(text, ' '), max, 0);
}

static struct slice next_name(struct slice *text, struct arena *mem)
{
    return kentity_decode(slice_cut(text, ' '), mem);
}

// The keys may be those of another cluster. In a filter, a missing part would match everything.
static bool read_right(enum kright_kind kind, struct kcluster_setting x, struct arena *mem,
                       struct kright *r)
{
    const int64_t stamp_max = INT64_MAX / 2;
    *r = (struct kright){0};
    x.key = slice_skip(x.key, strlen(prefixes[kind]));
    r->target.type = (int8_t)next_number(&x.key, KACL_TRANSACTIONAL_ID);
    r->target.pattern = (int8_t)next_number(&x.key, KACL_PREFIXED);
    if (kind != KRIGHT_PLACE) {
        r->acl.operation = (int8_t)next_number(&x.key, KACL_OPERATIONS - 1);
        r->acl.permission = (int8_t)next_number(&x.key, KACL_ALLOW);
    }
    r->target.name = next_name(&x.key, mem);
    bool is_target = r->target.type >= KACL_TOPIC && r->target.type != KACL_CLUSTER &&
                     r->target.pattern >= KACL_LITERAL && r->target.name.n;
    if (kind == KRIGHT_PLACE) {
        r->begun = next_number(&x.value, stamp_max);
        r->made = next_number(&x.value, r->begun);
        r->cleaned = next_number(&x.value, stamp_max);
        r->is_lent = next_number(&x.value, 1);
        return is_target && !krights_is_wildcard(r->target);
    }
    r->acl.principal = next_name(&x.key, mem);
    r->acl.host = next_name(&x.key, mem);
    r->added = next_number(&x.key, stamp_max);
    r->gone = kind == KRIGHT_RULE ? next_number(&x.value, stamp_max) : 0;
    r->is_revoked = kind == KRIGHT_SPARED && next_number(&x.value, 1);
    return is_target && r->acl.operation >= KACL_ALL && r->acl.permission >= KACL_DENY &&
           r->acl.principal.n && r->acl.host.n && (kind == KRIGHT_RULE) == (r->added > 0) &&
           (kind != KRIGHT_SPARED || !krights_is_wildcard(r->target));
}

static void note_stamp(struct krights_book *b, int64_t stamp)
{
    b->serial = stamp > b->serial ? stamp : b->serial;
}

void krights_read(struct kconfig keys, struct arena *mem, struct krights_book *to)
{
    *to = (struct krights_book){.serial = 1};
    for (int32_t i = 0; i < keys.own_n; i++) {
        struct kcluster_setting x = keys.own[i];
        to->bytes += krights_own_key(x.key) ? krights_size(x) : 0;
        if (slice_eq_str(x.key, KRIGHTS_SERIAL)) {
            note_stamp(to, next_number(&x.value, INT64_MAX / 2));
        }
        for (enum kright_kind kind = 0; kind < KRIGHT_KINDS; kind++) {
            struct kright r;
            if (slice_has_prefix(x.key, slice_str(prefixes[kind])) &&
                read_right(kind, x, mem, &r)) {
                krights_add(&to->of[kind], r, mem);
                note_stamp(to, r.added > r.gone ? r.added : r.gone);
                note_stamp(to, r.begun > r.cleaned ? r.begun : r.cleaned);
            }
        }
    }
    for (enum kright_kind kind = 0; kind < KRIGHT_KINDS; kind++) {
        krights_sort(&to->of[kind]);
    }
}

size_t krights_size(struct kcluster_setting key)
{
    return key.key.n + key.value.n + KEY_EXTRA;
}

void krights_put(struct krights_keys *to, struct kcluster_setting key, struct arena *mem)
{
    to->v = krights_grow(to->v, to->n, &to->cap, sizeof(key), mem);
    to->v[to->n++] = key;
}

void krights_forget(struct krights_keys *to, enum kright_kind kind, const struct kright *r,
                    struct arena *mem)
{
    krights_put(to, (struct kcluster_setting){krights_fmt(kind, r, mem).key, SLICE_NULL}, mem);
}

bool krights_may_have(const struct kright *place, const struct kright *rule)
{
    return rule->added && rule->added <= place->begun &&
           (!rule->gone || rule->gone > place->cleaned);
}

bool krights_has_had(const struct kright *place, const struct kright *rule)
{
    return krights_may_have(place, rule) && rule->added <= place->made;
}

// ---- this cluster's ACLs

struct kacl_target krights_here(const struct klink_conf *conf, struct kacl_target t,
                                struct arena *mem)
{
    t.name = t.type == KACL_TOPIC ? klink_own_name(conf, t.name, mem) : t.name;
    return t;
}

const struct kentity *krights_entity(const struct kentities *all, struct kacl_target here)
{
    struct buf path = {0};
    kacl_put_path(&path, &here);
    const struct kentity *e = kentities_get(all, buf_slice(&path));
    buf_fini(&path);
    return e;
}

bool krights_entity_has(const struct kentity *e, const struct kacl *acl)
{
    for (int32_t i = 0; e && i < e->acls_n; i++) {
        if (!krights_compare_acls(&e->acls[i], acl)) {
            return true;
        }
    }
    return false;
}
