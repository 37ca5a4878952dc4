// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/remote/copy.h"

#include <stdio.h>

#include "base/mem.h"
#include "broker/config/remote.h"
#include "broker/replication/remote/objects.h"
#include "broker/replication/remote/remote.h"
#include "broker/storage/scrub/indexes.h"

// ---- life

static struct kremote_change *new_change(const struct kremote_change *options, size_t n)
{
    struct kremote_change *c = mem_alloc(sizeof(*c));
    *c = *options;
    c->segments = arena_alloc(&c->mem, n * sizeof(*c->segments));
    c->segments_n = n;
    return c;
}

static void free_change(struct kremote_change *c)
{
    kfeed_write_cancel(&c->write);
    kremote_close(c->remote, &c->closed);
    buf_fini(&c->epochs);
    arena_fini(&c->mem);
    mem_free(c);
}

void kremote_change_cancel(struct kremote_change **cp)
{
    struct kremote_change *c = *cp;
    *cp = NULL;
    if (c && c->is_transferring) {
        c->done = NULL;
        ktransfer_cancel(&c->transfer);
    } else if (c) {
        free_change(c);
    }
}

static void finish(struct kremote_change *c, const char *why)
{
    c->why = c->why ? c->why : why;
    if (c->done) {
        c->done(c);
    }
    free_change(c);
}

// ---- records

static bool has_failed(struct kremote_change *c)
{
    if (c->write.error) {
        snprintf(c->transfer.call.why, sizeof(c->transfer.call.why),
                 KTIER_TOPIC " takes no record: %s", kerr_name(c->write.error));
        finish(c, c->transfer.call.why);
        return true;
    }
    return false;
}

static void on_ended(struct kfeed_write *w)
{
    if (!has_failed(w->owner)) {
        finish(w->owner, NULL);
    }
}

// Records the state for those of the first n segments that are in the list, and have an earlier
// state there. Kafka's brokers stop reading the topic at any other record.
static void record(struct kremote_change *c, size_t n, int8_t state,
                   void (*done)(struct kfeed_write *w))
{
    struct ktier_record *v = arena_alloc(&c->mem, n * sizeof(*v));
    size_t used = 0;
    for (const struct ktier_record *x = c->segments; x < c->segments + n; x++) {
        const struct ktier_segment *s = ktier_list_get(&c->log->list, x->id, x->start);
        if (state == KTIER_COPYING ? !s : s && s->state < state) {
            v[used] = *x;
            v[used].type = state == KTIER_COPYING ? KTIER_SEGMENT : KTIER_UPDATE;
            v[used].state = state;
            v[used].leader_epoch = c->leader_epoch;
            v[used++].log_start = c->log_start;
        }
    }
    c->write = (struct kfeed_write){.done = done, .owner = c};
    if (used) {
        kfeed_write_begin(c->remote, &c->write, v, used);
    } else {
        done(&c->write);
    }
}

static void transfer(struct kremote_change *c, enum ktransfer_kind kind,
                     enum err (*run)(struct ktransfer *t), void (*done)(struct ktransfer *t))
{
    c->is_transferring = true;
    c->transfer = (struct ktransfer){.kind = kind, .run = run, .done = done};
    ktransfer_begin(&c->remote->transfers, &c->transfer);
}

// The list has the records of all leaders in one order. So a deposed leader learns of its successor
// at the latest when it reads its own record back.
static bool may_transfer(struct kremote_change *c, int8_t state)
{
    bool is_current = c->log->is_loaded && c->log->list.leader_epoch <= c->leader_epoch;
    for (size_t i = 0; i < c->segments_n && is_current; i++) {
        const struct ktier_segment *s =
            ktier_list_get(&c->log->list, c->segments[i].id, c->segments[i].start);
        is_current = s && s->state == state;
    }
    if (!is_current) {
        finish(c, "another leader has changed the list of segments");
    } else if (!kowner_permits(c->remote)) {
        finish(c, "it is not certain that the prefix belongs to this cluster");
    } else {
        return true;
    }
    return false;
}

// ---- copies

// No scrubber repairs an index in the bucket.
static void derive_aborts(const struct plog_closed *c, struct buf *aborts)
{
    const struct plog_file *f = c->files[PLOG_KIND_LOG];
    char dir[PLOG_PATH_MAX];
    snprintf(dir, sizeof(dir), "%.*s", (int)(strrchr(f->path, '/') - f->path), f->path);
    plog_indexes_derive_aborts(f->env, dir, c->base, c->size, aborts);
}

static enum err upload(struct ktransfer *t)
{
    static const enum plog_kind kinds[KTIER_INDEX_KINDS] = {[KTIER_OFFSETS] = PLOG_KIND_INDEX,
                                                            [KTIER_TIMES] = PLOG_KIND_TIMEINDEX,
                                                            [KTIER_PRODUCERS] = PLOG_KIND_SNAPSHOT,
                                                            [KTIER_ABORTS] = PLOG_KIND_TXNINDEX};
    struct kremote_change *c = (struct kremote_change *)t;
    const struct kremote_settings *set = c->remote->conf;
    struct kobjects_source from = {.segment = *c->segments,
                                   .log = c->closed.files[PLOG_KIND_LOG],
                                   .chunk_bytes = (uint32_t)set->chunk_bytes,
                                   .compresses = set->compresses,
                                   .guesses = set->guesses,
                                   .keeps_damage = c->closed.is_damaged};
    struct buf indexes[KTIER_INDEX_KINDS] = {0};
    enum err e = ERR_OK;
    for (int i = 0; i < KTIER_INDEX_KINDS && !e; i++) {
        e = i == KTIER_EPOCHS ? ERR_OK : plog_closed_load(&c->closed, kinds[i], &indexes[i]);
        if (!e && i == KTIER_ABORTS && indexes[i].n) {
            derive_aborts(&c->closed, &indexes[i]);
        }
        from.indexes[i] = buf_slice(i == KTIER_EPOCHS ? &c->epochs : &indexes[i]);
    }
    const char *name = ktier_segment_name(&c->mem, set->prefix, c->segments);
    if (e) {
        snprintf(t->call.why, sizeof(t->call.why), "an index for %s cannot be read: %s", name,
                 err_text(e));
    } else {
        e = kobjects_put(&t->call, name, &from);
    }
    c->segments->indexes_crc = e ? -1 : from.indexes_crc;
    c->is_damaged = from.is_damaged;
    for (int i = 0; i < KTIER_INDEX_KINDS; i++) {
        buf_fini(&indexes[i]);
    }
    plog_closed_fini(&c->closed);
    return e;
}

static void on_uploaded(struct ktransfer *t)
{
    struct kremote_change *c = (struct kremote_change *)t;
    c->is_transferring = false;
    if (t->err || !c->done) {
        finish(c, t->call.why);
    } else {
        record(c, 1, KTIER_COPIED, on_ended);
    }
}

static void on_copy_recorded(struct kfeed_write *w)
{
    struct kremote_change *c = w->owner;
    if (!has_failed(c) && may_transfer(c, KTIER_COPYING)) {
        transfer(c, KTRANSFER_COPY, upload, on_uploaded);
    }
}

static void begin_copy(struct ktask *t)
{
    struct kremote_change *c = t->owner;
    ktask_fini(t);
    record(c, 1, KTIER_COPYING, on_copy_recorded);
}

static void fmt_epochs(const struct plog_epochs *all, int64_t end, struct buf *to)
{
    struct plog_epochs before = *all;
    while (before.n && before.v[before.n - 1].start >= end) {
        before.n--;
    }
    plog_epochs_fmt_unsealed(&before, to);
}

// So that `done` never runs inside the call that begins the operation.
static void defer(struct kremote_change *c, void (*begin)(struct ktask *t))
{
    ktask_init(&c->write.task, c->remote->client, NULL);
    c->write.task.done = begin;
    c->write.task.owner = c;
}

struct kremote_change *kremote_copy(const struct kremote_change *options,
                                    struct plog_closed *closed, const struct plog_epochs *epochs,
                                    uint8_t last_id[KTIER_ID])
{
    struct kremote_change *c = new_change(options, 1);
    struct ktier_record *x = c->segments;
    c->closed = *closed;
    *closed = (struct plog_closed){0};
    closed = &c->closed;
    size_t epochs_bytes = closed->epochs.n * sizeof(*closed->epochs.v);
    *x = (struct ktier_record){
        .type = KTIER_SEGMENT,
        .of = c->log->of,
        .broker = c->remote->meta->self.id,
        .event_ms = c->remote->env->wall.ms,
        .start = closed->base,
        .last = closed->end - 1,
        .max_ms = closed->max_ms,
        .size = (int32_t)closed->size,
        .epochs = memcpy(arena_alloc(&c->mem, epochs_bytes), closed->epochs.v, epochs_bytes),
        .epochs_n = (int32_t)closed->epochs.n,
        .has_no_aborts = !closed->files[PLOG_KIND_TXNINDEX],
        .leader_epoch = c->leader_epoch,
        .log_start = -1,
        .indexes_crc = -1};
    x->of.topic = arena_copy(&c->mem, x->of.topic);
    const struct ktier_segment *s = ktier_list_get(&c->log->list, last_id, x->start);
    if (!s || s->state != KTIER_COPYING || s->end != closed->end || s->size != x->size ||
        s->leader_epoch != c->leader_epoch) {
        kremote_make_id(c->remote, last_id);
    }
    memcpy(x->id, last_id, KTIER_ID);
    fmt_epochs(epochs, closed->end, &c->epochs);
    defer(c, begin_copy);
    return c;
}

// ---- deletions

static enum err delete_objects(struct ktransfer *t)
{
    struct kremote_change *c = (struct kremote_change *)t;
    for (; c->deleted_n < c->segments_n; c->deleted_n++) {
        const struct ktier_record *x = &c->segments[c->deleted_n];
        enum err e =
            kobjects_delete(&t->call, ktier_segment_name(&c->mem, c->remote->conf->prefix, x));
        if (e) {
            return e;
        }
    }
    return ERR_OK;
}

static void on_deleted(struct ktransfer *t)
{
    struct kremote_change *c = (struct kremote_change *)t;
    c->is_transferring = false;
    c->why = t->err ? t->call.why : NULL;
    if (c->done) {
        record(c, c->deleted_n, KTIER_DELETED, on_ended);
    } else {
        finish(c, NULL);
    }
}

static void on_deletion_recorded(struct kfeed_write *w)
{
    struct kremote_change *c = w->owner;
    if (!has_failed(c) && may_transfer(c, KTIER_DELETING)) {
        transfer(c, KTRANSFER_DELETE, delete_objects, on_deleted);
    }
}

static void begin_deletion(struct ktask *t)
{
    struct kremote_change *c = t->owner;
    ktask_fini(t);
    record(c, c->segments_n, KTIER_DELETING, on_deletion_recorded);
}

struct kremote_change *kremote_delete(const struct kremote_change *options,
                                      const struct ktier_segment *const *segments, size_t n)
{
    struct kremote_change *c = new_change(options, n);
    for (size_t i = 0; i < n; i++) {
        c->segments[i] = kremote_record_of(&c->log->of, segments[i], &c->mem);
    }
    defer(c, begin_deletion);
    return c;
}
