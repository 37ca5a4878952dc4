// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/remote/remote.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/hash.h"
#include "base/log_rate.h"
#include "broker/config/remote.h"
#include "broker/outbound/changes/admin.h"
#include "broker/outbound/client/client.h"
#include "broker/replication/remote/objects.h"
#include "broker/storage/log/tiered.h"
#include "broker/storage/store/store.h"

enum {
    CALL_MS = 15000,
    CREATION_MS = 500,    // between two attempts
    CHUNK_MAX = 256 << 20 // of a compressed segment
};

// ---- life

static void create_topic(void *owner)
{
    struct kremote *r = owner;
    if (!ktopics_get(&r->meta->topics, SLICE_LIT(KTIER_TOPIC)) && !kloop_is_stopping(r->loop)) {
        kauto_create_topic(r->admin, SLICE_LIT(KTIER_TOPIC));
        kloop_after(r->loop, &r->creation, CREATION_MS);
    }
}

void kremote_init(struct kremote *r)
{
    if (!r->set->remote) {
        return;
    }
    r->conf = r->set->remote;
    r->bucket = kbucket_new(r->env, r->set);
    ktransfers_init(&r->transfers, r->loop, r->set, r->bucket);
    kfeed_init(r);
    kowner_init(r);
    kreaper_init(r);
    kleftovers_init(r);
    kcache_init(&r->cache, r);
    ktroubles_init(r);
    ktimer_init(&r->creation, create_topic, r);
}

void kremote_fini(struct kremote *r)
{
    if (!r->bucket) {
        return;
    }
    kloop_cancel(r->loop, &r->creation);
    ktroubles_fini(r);
    kholds_fini(&r->holds);
    kplaces_fini(&r->places);
    kcache_fini(&r->cache);
    kabandoned_fini(r);
    kleftovers_fini(r);
    kreaper_fini(r);
    kowner_fini(r);
    kfeed_fini(r);
    if (r->client) {
        kclient_free(&r->client);
    }
    kbucket_free(&r->bucket);
}

void kremote_on_metadata(struct kremote *r, const struct kmetadata_delta *d)
{
    if (!r->bucket) {
        return;
    }
    if (!r->client && !kloop_is_stopping(r->loop)) {
        r->client = kclient_new_own(r->peers, KREMOTE_LIST_CLIENT, CALL_MS);
    }
    if (r->client && !r->creation.place) {
        create_topic(r);
    }
    kfeed_on_metadata(r);
    kreaper_on_metadata(r, d);
    kleftovers_on_metadata(r, d);
}

bool kremote_on_job(struct kremote *r, struct env_job *job)
{
    return r->bucket && ktransfers_on_job(&r->transfers, job);
}

void kremote_run(struct kremote *r)
{
    if (r->client) {
        kfeed_run(r);
        kreaper_run(r);
        kowner_run(r);
        kleftovers_run(r);
        kabandoned_run(r);
        ktransfers_run(&r->transfers);
        kcache_run(&r->cache);
    }
}

void kremote_stop(struct kremote *r)
{
    if (r->bucket) {
        ktransfers_cancel(&r->transfers);
        kfeed_stop(r);
    }
    if (r->client) {
        kclient_close(r->client);
    }
}

bool kremote_is_closed(const struct kremote *r)
{
    return !r->client || kclient_is_closed(r->client);
}

bool kremote_is_idle(const struct kremote *r)
{
    return !r->bucket || ktransfers_are_idle(&r->transfers);
}

// ---- segments

void kremote_make_id(struct kremote *r, uint8_t id[KTIER_ID])
{
    for (int i = 0; i < KTIER_ID; i += 8) {
        uint64_t from[] = {++r->ids_made, (uint64_t)r->env->wall.ms, (uint64_t)r->meta->self.id};
        uint64_t bits = hash_bytes(r->env->salt, slice_of(from, sizeof(from)));
        memcpy(id + i, &bits, sizeof(bits));
    }
}

void kremote_close(struct kremote *r, struct plog_closed *c)
{
    for (int kind = 0; kind < PLOG_KINDS; kind++) {
        kreads_close(&r->store->reads, &(struct plog_range){.file = c->files[kind], .fd = -1});
        c->files[kind] = NULL;
    }
    plog_closed_fini(c);
}

struct ktier_record kremote_record_of(const struct ktier_partition *of,
                                      const struct ktier_segment *s, struct arena *mem)
{
    struct ktier_record record = ktier_segment_record(s, mem);
    record.of = *of;
    record.of.topic = arena_copy(mem, of->topic);
    return record;
}

enum err kremote_get_indexes(struct kbucket_call *c, const char *name,
                             const struct ktier_record *segment, struct arena *mem,
                             struct ktier_manifest *m, struct buf *bytes,
                             struct slice parts[KTIER_INDEX_KINDS])
{
    enum err e = kobjects_get_manifest(c, name, mem, m);
    if (e) {
        return e;
    }
    const char *flaw = m->segment.size != segment->size ? "has another size than " KTIER_TOPIC
                       : m->chunk_ends && m->chunk_bytes > CHUNK_MAX && segment->size > CHUNK_MAX
                           ? "has compressed chunks of more than 256 MiB"
                           : NULL;
    if (flaw) {
        snprintf(c->why, sizeof(c->why), "%s" KTIER_MANIFEST " in %s %s", name,
                 kbucket_name(c->bucket), flaw);
        return ERR_CORRUPT;
    }
    return kobjects_get_indexes(c, name, m, segment->indexes_crc, bytes, parts);
}

// ---- failures

static bool is_loss(enum err e)
{
    return e == ERR_NOTFOUND || e == ERR_CORRUPT;
}

int16_t kremote_error_of(enum err e)
{
    return is_loss(e) ? KERR_UNKNOWN_SERVER_ERROR : KERR_KAFKA_STORAGE_ERROR;
}

static void log_loss(struct kremote *r, const char *why)
{
    log_some(&r->env->log, LOG_ERROR, LOG_MANY, hash_bytes(0, slice_str(why)),
             "records cannot be read from the bucket: %s", why);
}

void kremote_on_loss(struct kremote *r, const struct ktier_partition *of, int64_t offset,
                     const char *fmt, ...)
{
    char why[KFINDING_TEXT_MAX];
    va_list args;
    va_start(args, fmt);
    vsnprintf(why, sizeof(why), fmt, args);
    va_end(args);
    ktrouble_note(r, KTROUBLE_LOSS, kfeed_get(r, of), offset, why);
    log_loss(r, why);
}

void kremote_on_hole(struct kremote *r, const struct ktier_partition *of, int64_t offset)
{
    kremote_on_loss(r, of, offset, "%.*s-%d: no segment in " KTIER_TOPIC " has offset %lld",
                    SLICE_ARG(of->topic), of->index, (long long)offset);
}

// A deletion is recorded before it begins, but this replica may lag or still load its list. So only
// a list that has caught up after an object was missed shows that the object is lost.
static bool may_be_deleted(struct kremote *r, const struct ktier_record *segment, enum err e)
{
    struct kfeed_log *l = kfeed_get(r, &segment->of);
    const struct ktier_segment *s =
        l ? ktier_list_get(&l->list, segment->id, segment->start) : NULL;
    if (!s || s->state != KTIER_COPIED) {
        return true;
    }
    if (e == ERR_NOTFOUND && ktier_list_note_miss(&l->list, s)) {
        kfeed_catch_up(r, l);
    }
    return e == ERR_NOTFOUND && !kfeed_has_caught_up(l);
}

void kremote_on_read(struct kremote *r, struct ktransfer *t, const struct ktier_record *segment,
                     bool is_for_follower)
{
    if (!t->err || is_loss(t->err)) { // the store has answered
        ktrouble_end(r, KTROUBLE_OUTAGE);
    }
    if (!t->err) {
        return;
    }
    struct kfeed_log *log = kfeed_get(r, &segment->of);
    if (may_be_deleted(r, segment, t->err)) {
        t->err = ERR_IO;
    } else if (is_loss(t->err) && is_for_follower) {
        ktrouble_note(r, KTROUBLE_STALL, log, segment->last, t->call.why);
        log_loss(r, t->call.why);
    } else if (is_loss(t->err)) {
        kremote_on_loss(r, &segment->of, segment->start, "%s", t->call.why);
    } else if (!t->call.is_cancelled) {
        ktrouble_note(r, KTROUBLE_OUTAGE, log, segment->start, t->call.why);
        log_some(&r->env->log, LOG_WARN, LOG_ONE, 0, "a read from the bucket has failed: %s",
                 t->call.why);
    }
}

void kremote_find(const struct kremote *r, struct kfindings *to)
{
    if (!r->bucket) {
        return;
    }
    kowner_find(r, to);
    kfeed_find(r, to);
    kleftovers_find(r, to);
    ktroubles_find(r, to);
}
