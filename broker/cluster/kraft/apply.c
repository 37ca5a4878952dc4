// SPDX-License-Identifier: Apache-2.0
//
// Applies one record to an image; topics.c has those of topics. Each function checks before it
// changes anything. Kafka: the `replay` methods of the classes *Delta.
#include <inttypes.h>

#include "broker/cluster/kraft/entry.h"

struct step {
    struct kraft_image *m;
    int64_t offset;
    struct arena mem;
    struct buf *why;
};

// Stores a record in the entry with this key. The record may point into that entry.
static void put(struct step *s, enum kraft_kind kind, struct slice key,
                const struct kmsg_struct *type, const void *record)
{
    struct kraft_entry *e = kraft_entry_put(s->m, kind, key, s->offset);
    void *r = memcpy(e + 1, record, type->size), *former = e->mem;
    e->mem = kraft_own(type, r, 0);
    mem_free(former);
}
_Static_assert(offsetof(struct kraft_broker, r) == sizeof(struct kraft_entry), "put() needs that");

static void del(struct step *s, enum kraft_kind kind, struct slice key)
{
    kraft_entry_del(s->m, kind, key, s->offset);
}

static enum err refuse(struct step *s, enum err e, const char *what, int32_t number)
{
    buf_fmt(s->why, "A record has the %s %" PRId32, what, number);
    return e;
}

// ---- nodes and features

static enum err put_node(struct step *s, enum kraft_kind kind, int32_t id,
                         const struct kmsg_struct *type, const void *record)
{
    if (id < 0) {
        return refuse(s, ERR_CORRUPT, "node id", id);
    }
    put(s, kind, kraft_id_key(&s->mem, id), type, record);
    return ERR_OK;
}

static enum err put_broker(struct step *s, const struct register_broker_record *r)
{
    return put_node(s, KRAFT_BROKERS, r->broker_id, &kmsg_register_broker_record, r);
}

static enum err change_broker(struct step *s, const struct broker_change_record *c)
{
    const struct kraft_broker *b = kraft_image_broker(s->m, c->broker_id);
    if (!b || b->r.broker_epoch != c->broker_epoch) {
        buf_fmt(s->why, "Broker %" PRId32 " is changed, but not registered with the epoch %" PRId64,
                c->broker_id, c->broker_epoch);
        return ERR_CORRUPT;
    }
    if (c->fenced < -1 || c->fenced > 1) {
        return refuse(s, ERR_UNSUPPORTED, "unknown change of fencing", c->fenced);
    }
    if (c->in_controlled_shutdown < 0 || c->in_controlled_shutdown > 1) {
        return refuse(s, ERR_UNSUPPORTED, "unknown change of shutdown", c->in_controlled_shutdown);
    }
    struct register_broker_record r = b->r;
    r.fenced = c->fenced ? c->fenced == 1 : r.fenced;
    r.in_controlled_shutdown |= c->in_controlled_shutdown == 1;
    if (c->log_dirs_n) {
        r.log_dirs = c->log_dirs;
        r.log_dirs_n = c->log_dirs_n;
    }
    if (c->cordoned_log_dirs) {
        r.cordoned_log_dirs = c->cordoned_log_dirs;
        r.cordoned_log_dirs_n = c->cordoned_log_dirs_n;
    }
    return put_broker(s, &r);
}

static enum err fence_broker(struct step *s, const struct broker_epoch_record *r, int8_t fenced)
{
    return change_broker(s, &(struct broker_change_record){.broker_id = r->broker_id,
                                                           .broker_epoch = r->broker_epoch,
                                                           .fenced = fenced});
}

// A log may begin with a metadata.version that is too low, and raise it later.
static enum err put_feature(struct step *s, const struct feature_record *r)
{
    bool is_level = slice_eq_str(r->name, KRAFT_LEVEL_FEATURE);
    if (r->level < (is_level ? 1 : 0)) {
        return refuse(s, ERR_CORRUPT, "feature level", r->level);
    }
    if (is_level && r->level > KRAFT_LEVEL_MAX) {
        return kraft_level_check(r->level, s->why);
    }
    if (slice_eq_str(r->name, KRAFT_VERSION_FEATURE)) { // only the control record counts
        return ERR_OK;
    }
    if (r->level) {
        put(s, KRAFT_FEATURES, r->name, &kmsg_feature_record, r);
    } else {
        del(s, KRAFT_FEATURES, r->name);
    }
    s->m->level = is_level ? r->level : s->m->level;
    s->m->features_written = s->offset;
    return ERR_OK;
}

static enum err put_kraft_version(struct step *s, int16_t version)
{
    if (version < 0 || version > KKRAFT_VERSION_MAX) {
        return refuse(s, ERR_UNSUPPORTED, "unknown kraft.version", version);
    }
    if (version != s->m->kraft_version) {
        s->m->kraft_version = version;
        s->m->features_written = s->offset;
    }
    return ERR_OK;
}

static void put_voters(struct kraft_image *m, struct voters_record r)
{
    void *former = m->voters_mem;
    m->voters_mem = kraft_own(&kmsg_voters_record, &r, 0);
    m->voters = r;
    mem_free(former);
}

// ---- settings and quotas

// An array that is sorted by a key, with which each element begins.
struct sorted {
    void *v;
    int32_t *n;
    size_t size;
};

static struct slice *key_at(const struct sorted *list, int32_t i)
{
    return (void *)((char *)list->v + (size_t)i * list->size);
}

// Removes the element with this key. Unless `value` is null, returns a new one in its place, whose
// key is followed by a copy of `value`.
static void *replace(struct sorted *list, struct slice key, struct slice value)
{
    struct buf block = {0};
    if (value.p) {
        block = (struct buf){mem_alloc(key.n + value.n + 1), 0, key.n + value.n + 1};
        buf_put_slice(&block, key);
        buf_put_slice(&block, value);
    }
    int32_t i = *list->n;
    while (i > 0 && kname_compare(*key_at(list, i - 1), key) >= 0) {
        i--;
    }
    if (i < *list->n && kname_compare(*key_at(list, i), key) == 0) {
        mem_free((void *)(uintptr_t)key_at(list, i)->p);
        memmove(key_at(list, i), key_at(list, i + 1), (size_t)(--*list->n - i) * list->size);
    }
    if (!value.p) {
        return NULL;
    }
    list->v = mem_realloc(list->v, (size_t)(*list->n + 1) * list->size);
    memmove(key_at(list, i + 1), key_at(list, i), (size_t)((*list->n)++ - i) * list->size);
    *key_at(list, i) = slice_of(block.p, key.n);
    return key_at(list, i);
}

static enum err put_setting(struct step *s, const struct config_record *r)
{
    int8_t type = r->resource_type;
    if (type != KRAFT_OF_TOPIC && type != KRAFT_OF_BROKER && type != KRAFT_OF_CLIENT_METRICS &&
        type != KRAFT_OF_GROUP) {
        return refuse(s, ERR_UNSUPPORTED, "unknown resource type", type);
    }
    struct slice key = kraft_resource_key(&s->mem, type, r->resource_name);
    struct kraft_resource *to = kraft_entry_put(s->m, KRAFT_RESOURCES, key, s->offset);
    to->type = type;
    to->name = slice_skip(to->entry.key.name, 1);
    struct sorted list = {to->settings, &to->settings_n, sizeof(*to->settings)};
    struct kcluster_setting *setting = replace(&list, r->name, r->value);
    to->settings = list.v;
    if (setting) {
        setting->value = slice_of(setting->key.p + setting->key.n, r->value.n);
    } else if (!to->settings_n) {
        del(s, KRAFT_RESOURCES, key);
    }
    return ERR_OK;
}

// False: Kafka has no such entity.
static bool sort_entity(const struct quota_record *r, struct quota_record_entity entity[2])
{
    if (r->entity_n == 1) {
        entity[0] = r->entity[0];
        return slice_eq_str(entity[0].type, "user") || slice_eq_str(entity[0].type, "client-id") ||
               slice_eq_str(entity[0].type, "ip");
    }
    if (r->entity_n != 2) {
        return false;
    }
    int user = slice_eq_str(r->entity[1].type, "user");
    entity[0] = r->entity[user];
    entity[1] = r->entity[!user];
    return slice_eq_str(entity[0].type, "user") && slice_eq_str(entity[1].type, "client-id");
}

static enum err put_quota(struct step *s, const struct quota_record *r)
{
    struct quota_record_entity entity[2];
    if (!sort_entity(r, entity)) {
        buf_fmt(s->why, "A quota is for an unknown kind of entity");
        return ERR_UNSUPPORTED;
    }
    struct slice key = kraft_quota_key(&s->mem, entity, r->entity_n);
    struct kraft_quota *to = kraft_entry_put(s->m, KRAFT_QUOTAS, key, s->offset);
    if (!to->entity_n) {
        struct quota_record copy = {.entity = entity, .entity_n = r->entity_n};
        to->entry.mem = kraft_own(&kmsg_quota_record, &copy, 0);
        to->entity_n = r->entity_n;
        memcpy(to->entity, copy.entity, (size_t)r->entity_n * sizeof(*entity));
    }
    struct sorted list = {to->values, &to->values_n, sizeof(*to->values)};
    struct kraft_quota_value *v = replace(&list, r->key, r->remove ? SLICE_NULL : SLICE_LIT(""));
    to->values = list.v;
    if (v) {
        v->value = r->value;
    } else if (!to->values_n) {
        del(s, KRAFT_QUOTAS, key);
    }
    return ERR_OK;
}

// ---- security

static enum err put_scram(struct step *s, const struct scram_record *r)
{
    if (r->mechanism != 1 && r->mechanism != 2) {
        return refuse(s, ERR_UNSUPPORTED, "unknown SCRAM mechanism", r->mechanism);
    }
    put(s, KRAFT_SCRAMS, kraft_scram_key(&s->mem, r->name, r->mechanism), &kmsg_scram_record, r);
    return ERR_OK;
}

// An ACL that is not understood must not be dropped, since it may deny something.
static enum err put_acl(struct step *s, const struct acl_record *r)
{
    if (r->resource_type < 2 || r->resource_type > 7) {
        return refuse(s, ERR_UNSUPPORTED, "unknown ACL resource type", r->resource_type);
    }
    if (r->pattern_type != 3 && r->pattern_type != 4) {
        return refuse(s, ERR_UNSUPPORTED, "unknown ACL pattern type", r->pattern_type);
    }
    if (r->operation < 2 || r->operation > 15) {
        return refuse(s, ERR_UNSUPPORTED, "unknown ACL operation", r->operation);
    }
    if (r->permission_type != 2 && r->permission_type != 3) {
        return refuse(s, ERR_UNSUPPORTED, "unknown ACL permission type", r->permission_type);
    }
    if (kraft_entry_get(s->m, KRAFT_ACLS, kraft_uuid_key(&r->id))) {
        buf_fmt(s->why, "Two ACLs have the same id");
        return ERR_CORRUPT;
    }
    put(s, KRAFT_ACLS, kraft_uuid_key(&r->id), &kmsg_acl_record, r);
    return ERR_OK;
}

// ---- all records

// Applies a record that cannot be refused. To remove what does not exist is no error.
static void apply_plain(struct step *s, const struct kraft_record *r)
{
    switch (r->type) {
    case KRAFT_UNREGISTER_BROKER_RECORD:
        del(s, KRAFT_BROKERS, kraft_id_key(&s->mem, r->unregister_broker.broker_id));
        break;
    case KRAFT_UNREGISTER_CONTROLLER_RECORD:
        del(s, KRAFT_CONTROLLERS, kraft_id_key(&s->mem, r->unregister_controller.controller_id));
        break;
    case KRAFT_REMOVE_ACL_RECORD:
        del(s, KRAFT_ACLS, kraft_uuid_key(&r->remove_acl.id));
        break;
    case KRAFT_REMOVE_SCRAM_RECORD:
        del(s, KRAFT_SCRAMS,
            kraft_scram_key(&s->mem, r->remove_scram.name, r->remove_scram.mechanism));
        break;
    case KRAFT_TOKEN_RECORD:
        put(s, KRAFT_TOKENS, r->token.token_id, &kmsg_token_record, &r->token);
        break;
    case KRAFT_REMOVE_TOKEN_RECORD:
        del(s, KRAFT_TOKENS, r->remove_token.token_id);
        break;
    case KRAFT_PRODUCER_IDS_RECORD:
        if (r->producer_ids.next_producer_id > s->m->next_producer_id) {
            s->m->next_producer_id = r->producer_ids.next_producer_id;
        }
        break;
    case KRAFT_ZK_MIGRATION_RECORD:
        s->m->zk_migration = r->zk_migration.state;
        break;
    case KRAFT_LEADER_CHANGE_RECORD:
        s->m->leader_id = r->leader_change.leader_id;
        break;
    case KRAFT_VOTERS_RECORD:
        put_voters(s->m, r->voters);
        break;
    default: // it has no state
        break;
    }
}

static enum err apply(struct step *s, const struct kraft_record *r)
{
    switch (r->type) {
    case KRAFT_TOPIC_RECORD:
    case KRAFT_REMOVE_TOPIC_RECORD:
    case KRAFT_PARTITION_RECORD:
    case KRAFT_PARTITION_CHANGE_RECORD:
    case KRAFT_CLEAR_ELR_RECORD:
        return kraft_topics_apply(s->m, r, s->offset, &s->mem, s->why);
    case KRAFT_REGISTER_BROKER_RECORD:
        return put_broker(s, &r->broker);
    case KRAFT_BROKER_CHANGE_RECORD:
        return change_broker(s, &r->broker_change);
    case KRAFT_FENCE_BROKER_RECORD:
        return fence_broker(s, &r->fence, 1);
    case KRAFT_UNFENCE_BROKER_RECORD:
        return fence_broker(s, &r->unfence, -1);
    case KRAFT_REGISTER_CONTROLLER_RECORD:
        return put_node(s, KRAFT_CONTROLLERS, r->controller.controller_id,
                        &kmsg_register_controller_record, &r->controller);
    case KRAFT_FEATURE_RECORD:
        return put_feature(s, &r->feature);
    case KRAFT_VERSION_RECORD:
        return put_kraft_version(s, r->kraft_version.kraft_version);
    case KRAFT_CONFIG_RECORD:
        return put_setting(s, &r->config);
    case KRAFT_QUOTA_RECORD:
        return put_quota(s, &r->quota);
    case KRAFT_SCRAM_RECORD:
        return put_scram(s, &r->scram);
    case KRAFT_ACL_RECORD:
        return put_acl(s, &r->acl);
    default:
        apply_plain(s, r);
        return ERR_OK;
    }
}

enum err kraft_image_apply(struct kraft_image *m, const struct kraft_record *r, int64_t offset,
                           struct buf *why)
{
    struct step s = {.m = m, .offset = offset, .why = why};
    enum err e = apply(&s, r);
    arena_fini(&s.mem);
    return e;
}
