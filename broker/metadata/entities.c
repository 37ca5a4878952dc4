// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/entities.h"

#include "base/hex.h"
#include "base/mem.h"
#include "broker/metadata/acl.h"
#include "broker/metadata/group_config.h"
#include "broker/metadata/links.h"
#include "broker/metadata/metadata.h"
#include "broker/metadata/subscription.h"

#define DEFAULTS "<default>" // instead of a name

static const struct slice of_acls = SLICE_LIT("acls/");

void kentity_free(struct kentity **e)
{
    if (*e) {
        kcluster_update_free(&(*e)->update);
        mem_free(*e);
        *e = NULL;
    }
}

void kentities_fini(struct kentities *es)
{
    size_t i = 0;
    for (struct kname *x; (x = knames_next(&es->table, &i));) {
        kentity_free(&(struct kentity *){(struct kentity *)x});
    }
    knames_fini(&es->table);
}

// Earlier releases wrote the ~ in the name of a user or client as it is, and Kafka writes %7E.
// Returns the entity with the earlier spelling of this path; NULL: there is none.
static const struct kentity *with_tildes(const struct kentities *es, struct slice path)
{
    static const struct slice encoded = SLICE_LIT("%7E");
    if (slice_has_prefix(path, of_acls) || !path.n || !memchr(path.p, '%', path.n)) {
        return NULL;
    }
    struct buf other = {0};
    while (path.n) {
        bool is_tilde = slice_has_prefix(path, encoded);
        buf_put_u8(&other, is_tilde ? '~' : path.p[0]);
        path = slice_skip(path, is_tilde ? encoded.n : 1);
    }
    const struct kentity *e = (struct kentity *)knames_get(&es->table, buf_slice(&other));
    buf_fini(&other);
    return e;
}

const struct kentity *kentities_get(const struct kentities *es, struct slice path)
{
    const struct kentity *e = with_tildes(es, path);
    return e ? e : (struct kentity *)knames_get(&es->table, path);
}

// An ACL that cannot be parsed must not allow anything, so it denies its principal everything.
static void read_acls(struct kmetadata *meta, struct kentity *e)
{
    struct kacl *all =
        arena_alloc(&e->update->mem, (size_t)(e->image->settings_n + 1) * sizeof(*all));
    for (int32_t i = 0; i < e->image->settings_n; i++) {
        const struct kcluster_setting *s = &e->image->settings[i];
        if (!kacl_read(s->key, s->value, &all[i])) {
            log_warn(&meta->env->log,
                     "%.*s has a malformed rule, which denies everything: %.*s %.*s",
                     SLICE_ARG(e->image->name), SLICE_ARG(s->key), SLICE_ARG(s->value));
            all[i] = (struct kacl){s->key, SLICE_LIT("*"), KACL_ALL, KACL_DENY};
        }
    }
    e->acls = all;
    e->acls_n = e->image->settings_n;
}

void kentities_apply(struct kmetadata *meta, struct kcluster_update *n, struct kmetadata_delta *d)
{
    struct knames *table = &meta->entities.table;
    bool of_group = slice_has_prefix(n->topic->name, SLICE_LIT(KGROUP_CONFIG_FOLDER));
    bool of_subscription = slice_has_prefix(n->topic->name, SLICE_LIT(KSUBSCRIPTION_FOLDER));
    meta->entities.subscriptions_version += of_subscription;
    d->removed_entity = (struct kentity *)knames_get(table, n->topic->name);
    if (d->removed_entity) {
        meta->entities.groups_n -= of_group;
        meta->entities.subscriptions_n -= of_subscription;
        meta->entities.links_n -= klinks_own_path(n->topic->name);
        knames_del(table, &d->removed_entity->name);
    }
    if (!n->topic->settings_version) { // the entity has been deleted
        return;
    }
    d->spent = NULL;
    d->entity = mem_alloc(sizeof(*d->entity));
    *d->entity = (struct kentity){.name.name = n->topic->name, .update = n, .image = n->topic};
    knames_put(table, &d->entity->name);
    meta->entities.groups_n += of_group;
    meta->entities.subscriptions_n += of_subscription;
    meta->entities.links_n += klinks_own_path(n->topic->name);
    if (slice_has_prefix(n->topic->name, of_acls)) {
        read_acls(meta, d->entity);
    }
}

const struct kentity **kentities_sorted(const struct kentities *es, struct arena *a)
{
    struct kname **names = knames_sorted(&es->table, a);
    const struct kentity **all = arena_zalloc(a, (es->table.n + 1) * sizeof(*all));
    for (size_t i = 0; i < es->table.n; i++) {
        all[i] = (struct kentity *)names[i];
    }
    return all;
}

struct slice kentity_value(const struct kentity *e, const char *key)
{
    for (int32_t i = 0; e && i < e->image->settings_n; i++) {
        if (slice_eq_str(e->image->settings[i].key, key)) {
            return e->image->settings[i].value;
        }
    }
    return SLICE_NULL;
}

// ---- names in paths, as in a URL. Kafka: Sanitizer

struct slice kentity_encode(struct slice name, struct arena *a)
{
    if (!name.p) {
        return SLICE_LIT(DEFAULTS);
    }
    static const uint8_t hex[] = "0123456789ABCDEF";
    uint8_t *to = arena_alloc(a, 3 * name.n + 1);
    size_t n = 0;
    for (size_t i = 0; i < name.n; i++) {
        uint8_t c = name.p[i];
        if (kname_char_is_plain(c)) {
            to[n++] = c;
        } else {
            to[n++] = '%';
            to[n++] = hex[c >> 4];
            to[n++] = hex[c & 15];
        }
    }
    to[n] = 0;
    return slice_of(to, n);
}

struct slice kentity_decode(struct slice part, struct arena *a)
{
    if (slice_eq_str(part, DEFAULTS)) {
        return SLICE_NULL;
    }
    uint8_t *to = arena_alloc(a, part.n + 1);
    return slice_of(to, hex_unescape(to, part, false));
}

struct slice kentity_path_in(const char *folder, struct slice name, struct arena *a)
{
    struct slice part = kentity_encode(name.p ? name : SLICE_LIT(""), a);
    if (slice_eq_str(part, ".") || slice_eq_str(part, "..")) { // no part of a path
        part = slice_head(SLICE_LIT("%2E%2E"), 3 * part.n);
    }
    return slice_str(arena_fmt(a, "%s%.*s", folder, SLICE_ARG(part)));
}

struct slice kentity_path(const struct slice *user, const struct slice *client, struct arena *a)
{
    struct slice u = kentity_encode(user ? *user : SLICE_NULL, a);
    struct slice c = kentity_encode(client ? *client : SLICE_NULL, a);
    return slice_str(!client ? arena_fmt(a, "users/%.*s", SLICE_ARG(u))
                     : !user ? arena_fmt(a, "clients/%.*s", SLICE_ARG(c))
                             : arena_fmt(a, "users/%.*s/clients/%.*s", SLICE_ARG(u), SLICE_ARG(c)));
}
