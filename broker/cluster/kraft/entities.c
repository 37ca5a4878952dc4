// SPDX-License-Identifier: Apache-2.0
//
// An update has the whole state of its subject, and one entity can be made of several entries: a
// user has quotas and credentials, and a resource has many ACLs. So the changes are first gathered
// by the paths of their entities, which are then filled from the image.
#include "broker/cluster/kraft/entities.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/base64.h"
#include "broker/cluster/kraft/entry.h"
#include "broker/metadata/acl.h"
#include "broker/metadata/entities.h"
#include "broker/metadata/group_config.h"
#include "broker/metadata/subscription.h"
#include "broker/metadata/token.h"

// ---- values as text

const char *kraft_scram_mechanism(int8_t mechanism)
{
    return mechanism == 1 ? "SCRAM-SHA-256" : "SCRAM-SHA-512";
}

char *kraft_scram_fmt(const struct scram_record *r, struct arena *a)
{
    return arena_fmt(a, "salt=%s,stored_key=%s,server_key=%s,iterations=%" PRId32,
                     base64_text(r->salt, a), base64_text(r->stored_key, a),
                     base64_text(r->server_key, a), r->iterations);
}

// The shortest text that is read back as the same number. Whole numbers have no exponent.
static const char *fmt_number(double v, struct arena *a)
{
    if (v > -0x1p63 && v < 0x1p63 && v == (double)(int64_t)v) {
        return arena_fmt(a, "%" PRId64, (int64_t)v);
    }
    for (int digits = 15;; digits++) {
        const char *text = arena_fmt(a, "%.*g", digits, v);
        if (digits == 17 || strtod(text, NULL) == v) {
            return text;
        }
    }
}

// ---- entities

struct entity {
    struct kname path;
    const struct kraft_entry *cause; // the first of its entries that has changed
    struct buf settings;             // of struct kcluster_setting
    struct entity *next;
};

struct entities {
    const struct kraft_image *m;
    struct arena mem;
    struct knames table;
    struct entity *first, **last; // in the order of the changes
};

static struct slice path_in(const char *folder, struct slice name, struct arena *a)
{
    return slice_str(arena_fmt(a, "%s/%.*s", folder, SLICE_ARG(kentity_encode(name, a))));
}

static struct slice path_of_resource(const struct kraft_resource *r, struct arena *a)
{
    switch (r->type) {
    case KRAFT_OF_BROKER:
        return path_in("brokers", r->name.n ? r->name : SLICE_NULL, a);
    case KRAFT_OF_GROUP:
        return kgroup_config_path(r->name, a);
    case KRAFT_OF_CLIENT_METRICS:
        return ksubscription_path(r->name, a);
    default:
        return SLICE_NULL;
    }
}

static struct slice path_of_quota(const struct kraft_quota *q, struct arena *a)
{
    const struct slice *name = &q->entity[0].name;
    if (slice_eq_str(q->entity[0].type, "user")) {
        return kentity_path(name, q->entity_n == 2 ? &q->entity[1].name : NULL, a);
    }
    return slice_eq_str(q->entity[0].type, "ip") ? path_in("ips", *name, a)
                                                 : kentity_path(NULL, name, a);
}

static struct slice path_of_acl(const struct acl_record *r, struct arena *a)
{
    struct buf b = {0};
    kacl_put_path(&b, &(struct kacl_target){r->resource_type, r->pattern_type, r->resource_name});
    struct slice path = arena_copy(a, buf_slice(&b));
    buf_fini(&b);
    return path;
}

// Null: the entry is no part of an entity.
static struct slice path_of(const struct kraft_entry *e, struct arena *a)
{
    switch (e->kind) {
    case KRAFT_RESOURCES:
        return path_of_resource((const struct kraft_resource *)e, a);
    case KRAFT_QUOTAS:
        return path_of_quota((const struct kraft_quota *)e, a);
    case KRAFT_ACLS:
        return path_of_acl(&((const struct kraft_acl *)e)->r, a);
    case KRAFT_SCRAMS:
        return kentity_path(&((const struct kraft_scram *)e)->r.name, NULL, a);
    case KRAFT_TOKENS:
        return ktoken_path(((const struct kraft_token *)e)->r.token_id, a);
    default:
        return SLICE_NULL;
    }
}

static void add_setting(struct entity *e, struct slice key, struct slice value)
{
    buf_put(&e->settings, &(struct kcluster_setting){key, value}, sizeof(struct kcluster_setting));
}

static void add_client(struct entities *es, struct entity *e, const struct quota_record_entity *who,
                       int32_t who_n)
{
    const struct kraft_quota *q = kraft_image_quota(es->m, who, who_n);
    for (int32_t i = 0; q && i < q->values_n; i++) {
        add_setting(e, q->values[i].key, slice_str(fmt_number(q->values[i].value, &es->mem)));
    }
    bool is_user = who_n == 1 && slice_eq_str(who->type, "user") && who->name.p;
    for (int8_t mechanism = 1; is_user && mechanism <= 2; mechanism++) {
        const struct kraft_scram *s = kraft_image_scram(es->m, who->name, mechanism);
        if (s) {
            add_setting(e, slice_str(kraft_scram_mechanism(mechanism)),
                        slice_str(kraft_scram_fmt(&s->r, &es->mem)));
        }
    }
}

static void add_token(struct entities *es, struct entity *e, const struct kraft_token *t)
{
    struct kcluster_setting all[KTOKEN_SETTINGS];
    if (t) {
        ktoken_write(&t->r, &es->mem, all);
        buf_put(&e->settings, all, sizeof(all));
    }
}

// The cause may be a removed entry that has a successor, so it only says what to look up.
static void add_settings(struct entities *es, struct entity *e)
{
    if (e->cause->kind == KRAFT_RESOURCES) {
        const struct kraft_resource *r =
            kraft_entry_get(es->m, KRAFT_RESOURCES, e->cause->key.name);
        for (int32_t i = 0; r && i < r->settings_n; i++) {
            add_setting(e, r->settings[i].key, r->settings[i].value);
        }
    } else if (e->cause->kind == KRAFT_QUOTAS) {
        const struct kraft_quota *q = (const struct kraft_quota *)e->cause;
        add_client(es, e, q->entity, q->entity_n);
    } else if (e->cause->kind == KRAFT_SCRAMS) {
        struct slice user = ((const struct kraft_scram *)e->cause)->r.name;
        add_client(es, e, &(struct quota_record_entity){SLICE_LIT("user"), user}, 1);
    } else if (e->cause->kind == KRAFT_TOKENS) {
        add_token(es, e, kraft_entry_get(es->m, KRAFT_TOKENS, e->cause->key.name));
    }
}

static void add_acls(struct entities *es)
{
    struct arena scratch = {0};
    size_t i = 0;
    for (const struct kraft_acl *acl; (acl = kraft_image_next(es->m, KRAFT_ACLS, &i));) {
        const struct acl_record *r = &acl->r;
        struct entity *e = (struct entity *)knames_get(&es->table, path_of_acl(r, &scratch));
        if (e) {
            struct kacl rule = {r->principal, r->host, r->operation, r->permission_type};
            add_setting(e, r->principal, kacl_fmt(&rule, &es->mem));
        }
        arena_reset(&scratch);
    }
    arena_fini(&scratch);
}

static int compare_settings(const void *x, const void *y)
{
    const struct kcluster_setting *a = x, *b = y;
    int order = kname_compare(a->key, b->key);
    return order ? order : kname_compare(a->value, b->value);
}

struct kcluster_topic *kraft_describe(struct kcluster_update *u, struct slice name,
                                      const struct kcluster_setting *settings, size_t n)
{
    struct kcluster_topic *t = arena_zalloc(&u->mem, sizeof(*t));
    struct kcluster_setting *all = arena_alloc(&u->mem, n * sizeof(*all));
    for (size_t i = 0; i < n; i++) {
        all[i].key = arena_copy(&u->mem, settings[i].key);
        all[i].value = arena_copy(&u->mem, settings[i].value);
    }
    if (n > 1) {
        qsort(all, n, sizeof(*all), compare_settings);
    }
    t->name = arena_copy(&u->mem, name);
    t->settings = all;
    t->settings_n = (int32_t)n;
    u->topic = t;
    return t;
}

void kraft_entities_post(const struct kraft_publisher *p, const struct kraft_image *m)
{
    struct entities es = {.m = m, .last = &es.first};
    knames_init(&es.table, m->topic_ids.seed);
    bool has_acls = false;
    for (size_t i = 0; i < m->changes_n; i++) {
        struct slice path = path_of(m->changes[i], &es.mem);
        if (path.p && !knames_get(&es.table, path)) {
            struct entity *e = arena_alloc(&es.mem, sizeof(*e));
            *e = (struct entity){.path.name = path, .cause = m->changes[i]};
            knames_put(&es.table, &e->path);
            *es.last = e;
            es.last = &e->next;
            add_settings(&es, e);
            has_acls |= e->cause->kind == KRAFT_ACLS;
        }
    }
    if (has_acls) {
        add_acls(&es);
    }
    for (struct entity *e = es.first; e; e = e->next) {
        struct kcluster_update *u = kcluster_update_new(KCLUSTER_ENTITY);
        size_t n = e->settings.n / sizeof(struct kcluster_setting);
        kraft_describe(u, e->path.name, (void *)e->settings.p, n)->settings_version =
            n ? p->version : 0;
        buf_fini(&e->settings);
        p->post(p->ctx, u);
    }
    knames_fini(&es.table);
    arena_fini(&es.mem);
}
