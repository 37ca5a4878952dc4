// SPDX-License-Identifier: Apache-2.0
//
// The batches of a snapshot are numbered from offset 0, whatever the offset of the snapshot is.
#include "broker/cluster/kraft/snapshot.h"

#include <inttypes.h>
#include <stdio.h>

void kraft_snapshot_name(struct kraft_position id, char name[KRAFT_SNAPSHOT_NAME_MAX])
{
    snprintf(name, KRAFT_SNAPSHOT_NAME_MAX, "%020" PRId64 "-%010" PRId32 ".checkpoint", id.offset,
             id.epoch);
}

// ---- reading

static enum err take_into_image(void *ctx, const struct kraft_record *r, struct buf *why)
{
    struct kraft_image *m = ctx;
    if (r->type == KRAFT_HEADER_RECORD) {
        m->timestamp_ms = r->header.last_timestamp;
    }
    return kraft_image_apply(m, r, m->applied, why);
}

void kraft_loader_init(struct kraft_loader *l, struct kraft_image *m, struct kraft_position id)
{
    must(id.offset >= 0);
    *l = (struct kraft_loader){.take = take_into_image, .ctx = m, .image = m};
    m->end = id;
    m->applied = id.offset - 1;
}

void kraft_loader_fini(struct kraft_loader *l)
{
    buf_fini(&l->rest);
}

static enum err refuse(struct buf *why, const char *fault)
{
    buf_fmt(why, "The snapshot %s", fault);
    return ERR_CORRUPT;
}

static enum err take_record(struct kraft_loader *l, const struct kraft_record *r, struct buf *why)
{
    if (l->has_ended) {
        return refuse(why, "goes on behind its footer");
    }
    if ((r->type == KRAFT_HEADER_RECORD) == l->has_begun) {
        return refuse(why, l->has_begun ? "has two headers" : "has no header");
    }
    if (r->type == KRAFT_BEGIN_RECORD) {
        return refuse(why, "has a transaction");
    }
    l->has_begun = true;
    l->has_ended = r->type == KRAFT_FOOTER_RECORD;
    return l->take(l->ctx, r, why);
}

static enum err take_batch(struct kraft_loader *l, const struct kbatch *b, struct arena *a,
                           struct buf *why)
{
    struct kraft_record *records;
    enum err e = kraft_batch_decode(b, a, why, &records);
    if (!e && b->base_offset != l->records_n) {
        return refuse(why, "lacks a batch, or has one twice");
    }
    for (int32_t i = 0; i < b->count && !e; i++) {
        e = take_record(l, &records[i], why);
        l->records_n++;
    }
    arena_reset(a);
    return e;
}

enum err kraft_loader_put(struct kraft_loader *l, struct slice piece, struct buf *why)
{
    bool continues = l->rest.n > 0;
    if (continues) {
        buf_put_slice(&l->rest, piece);
    }
    struct slice in = continues ? buf_slice(&l->rest) : piece;
    struct arena a = {0};
    struct kbatch b;
    enum err e = ERR_OK, next = ERR_OK;
    while (!e && !(next = kbatch_next(&in, &b))) {
        e = take_batch(l, &b, &a, why);
    }
    arena_fini(&a);
    if (!e && (next != ERR_CUT || in.n > KRAFT_BATCH_BYTES_MAX)) {
        e = refuse(why, "has bytes that are no batch");
    }
    if (!continues) {
        buf_put_slice(&l->rest, e ? SLICE_NULL : in);
    } else if (in.n < l->rest.n) {
        buf_consume(&l->rest, l->rest.n - in.n);
    }
    return e;
}

enum err kraft_loader_finish(struct kraft_loader *l, struct buf *why)
{
    if (!l->has_ended || l->rest.n) {
        return refuse(why, l->has_ended ? "goes on behind its footer" : "ends before its footer");
    }
    return l->image ? kraft_image_check_whole(l->image, why) : ERR_OK;
}

enum err kraft_snapshot_decode(struct kraft_image *m, struct kraft_position id, struct slice bytes,
                               struct buf *why)
{
    struct kraft_loader l;
    kraft_loader_init(&l, m, id);
    enum err e = kraft_loader_put(&l, bytes, why);
    e = e ? e : kraft_loader_finish(&l, why);
    kraft_loader_fini(&l);
    return e;
}

// ---- writing

// A string has 32 KiB at most, so such a batch stays below the 8 MiB that Kafka reads.
enum { BATCH_RECORDS = 64 };

struct writer {
    struct buf *out;
    const struct kraft_image *m;
    int16_t level;
    int64_t offset;
    struct kraft_record batch[BATCH_RECORDS];
    size_t n;
    struct buf *why;
    enum err error;
};

static void flush(struct writer *w)
{
    if (w->n) {
        kraft_batch_encode(w->out, w->offset, w->m->end.epoch, w->m->timestamp_ms, w->batch, w->n);
        w->offset += (int64_t)w->n;
        w->n = 0;
    }
}

// A record that the level does not have is left out.
static void put(struct writer *w, struct kraft_record r)
{
    r.version = kraft_level_version(w->level, r.type);
    const char *field = r.version >= 0 && !w->error ? kraft_record_find_long(&r) : NULL;
    if (field) {
        bool is_setting = r.type == KRAFT_CONFIG_RECORD;
        buf_fmt(w->why, "The cluster has a %s of more than the %d bytes that Kafka reads%s%.*s",
                field, INT16_MAX, is_setting ? ", in the setting " : "",
                SLICE_ARG(is_setting ? kmsg_shorten(r.config.name) : SLICE_LIT("")));
        w->error = ERR_LIMIT;
    }
    if (r.version >= 0 && !w->error) {
        w->batch[w->n++] = r;
    }
    if (w->n == BATCH_RECORDS) {
        flush(w);
    }
}

#define PUT(w, NAME, ...) put(w, (struct kraft_record){.type = KRAFT_##NAME##_RECORD, __VA_ARGS__})

static void put_topic(struct writer *w, const struct kraft_topic *t)
{
    PUT(w, TOPIC, .topic = {t->name, t->id});
    for (int32_t i = 0; i < t->partitions_n; i++) {
        PUT(w, PARTITION, .partition = t->partitions[i]->r);
    }
}

static void put_resource(struct writer *w, const struct kraft_resource *r)
{
    for (int32_t i = 0; i < r->settings_n; i++) {
        PUT(w, CONFIG, .config = {r->type, r->name, r->settings[i].key, r->settings[i].value});
    }
}

static void put_quota(struct writer *w, const struct kraft_quota *q)
{
    struct quota_record_entity *entity = (void *)(uintptr_t)q->entity;
    for (int32_t i = 0; i < q->values_n; i++) {
        PUT(w, QUOTA, .quota = {entity, q->entity_n, q->values[i].key, q->values[i].value, false});
    }
}

static void put_entry(struct writer *w, enum kraft_kind kind, const void *entry)
{
    const struct kraft_feature *feature = entry;
    switch (kind) {
    case KRAFT_FEATURES:
        if (!slice_eq_str(feature->r.name, KRAFT_LEVEL_FEATURE)) {
            PUT(w, FEATURE, .feature = feature->r);
        }
        break;
    case KRAFT_BROKERS:
        PUT(w, REGISTER_BROKER, .broker = ((const struct kraft_broker *)entry)->r);
        break;
    case KRAFT_CONTROLLERS:
        PUT(w, REGISTER_CONTROLLER, .controller = ((const struct kraft_controller *)entry)->r);
        break;
    case KRAFT_TOPICS:
        put_topic(w, entry);
        break;
    case KRAFT_RESOURCES:
        put_resource(w, entry);
        break;
    case KRAFT_QUOTAS:
        put_quota(w, entry);
        break;
    case KRAFT_ACLS:
        PUT(w, ACL, .acl = ((const struct kraft_acl *)entry)->r);
        break;
    case KRAFT_SCRAMS:
        PUT(w, SCRAM, .scram = ((const struct kraft_scram *)entry)->r);
        break;
    default:
        PUT(w, TOKEN, .token = ((const struct kraft_token *)entry)->r);
    }
}

// Kafka needs metadata.version first.
static void put_metadata(struct writer *w)
{
    const struct kraft_image *m = w->m;
    if (m->level) {
        PUT(w, FEATURE, .feature = {SLICE_LIT(KRAFT_LEVEL_FEATURE), m->level});
    }
    for (enum kraft_kind kind = 0; kind < KRAFT_KINDS; kind++) {
        struct arena a = {0};
        const void **all = kraft_image_sorted(m, kind, &a);
        for (size_t i = 0; i < m->tables[kind].n; i++) {
            put_entry(w, kind, all[i]);
        }
        arena_fini(&a);
    }
    if (m->next_producer_id) {
        PUT(w, PRODUCER_IDS, .producer_ids = {-1, -1, m->next_producer_id});
    }
    if (m->zk_migration) {
        PUT(w, ZK_MIGRATION, .zk_migration = {m->zk_migration});
    }
}

static enum err check_room(const struct writer *w, enum kraft_kind kind, int16_t level,
                           const char *what, struct buf *why)
{
    if (w->level >= level || !w->m->tables[kind].n) {
        return ERR_OK;
    }
    buf_fmt(why, "The cluster has %s, which need metadata.version %s or later", what,
            kraft_level_name(level));
    return ERR_UNSUPPORTED;
}

enum err kraft_snapshot_encode(struct buf *b, const struct kraft_image *m, struct buf *why)
{
    struct writer w = {
        .out = b, .m = m, .level = m->level ? m->level : KRAFT_LEVEL_MAX, .why = why};
    enum err e = kraft_level_check(w.level, why);
    e = e ? e : kraft_image_check_whole(m, why);
    e = e ? e : check_room(&w, KRAFT_SCRAMS, KRAFT_LEVEL_SCRAM, "SCRAM credentials", why);
    e = e ? e : check_room(&w, KRAFT_TOKENS, KRAFT_LEVEL_TOKENS, "delegation tokens", why);
    if (e) {
        return e;
    }
    PUT(&w, HEADER, .header = {0, m->timestamp_ms});
    flush(&w);
    if (m->kraft_version) {
        PUT(&w, VERSION, .kraft_version = {0, m->kraft_version});
    }
    if (m->voters.voters_n) {
        PUT(&w, VOTERS, .voters = m->voters);
    }
    flush(&w);
    put_metadata(&w);
    flush(&w);
    PUT(&w, FOOTER, .footer = {0});
    flush(&w);
    return w.error;
}
