// SPDX-License-Identifier: Apache-2.0
//
// Writes the changed entries to __share_group_state, and responds when the records are committed.
#include "base/mem.h"
#include "broker/coordination/share_state/coord.h"

enum {
    // A batch ends behind the record that fills so many bytes. With the largest record it is still
    // below the default of max.message.bytes.
    BATCH_BYTES = 256 << 10,
    RETRY_MS = 1000 // after a failed write, unless a request comes
};

void kshare_coord_change(struct kshare_coord *c, struct kshare_entry *e)
{
    if (!e->is_changed) {
        e->is_changed = true;
        TAILQ_INSERT_TAIL(&e->part->changed, e, changed_link);
    }
    if (!e->part->write) {
        kframe_set_timer(&c->frame, &e->part->flush, 0);
    }
}

static void encode_value(struct buf *b, const struct kmsg_struct *type, const void *msg)
{
    buf_clear(b);
    kout_i16(b, 0);
    kmsg_encode(b, (struct kmsg_form){type, 0, true}, msg);
}

static void encode_snapshot(struct kshare_coord *c, struct kshare_entry *e, struct buf *value)
{
    e->snapshot_epoch = e->snapshot_epoch == INT32_MAX ? 0 : e->snapshot_epoch + 1;
    e->created_ms = e->updates || !STAILQ_EMPTY(&e->waiters) ? c->frame.wall.ms : e->created_ms;
    e->updates = 0;
    encode_value(value, &kmsg_share_snapshot_value,
                 &(struct share_snapshot_value){.snapshot_epoch = e->snapshot_epoch,
                                                .state_epoch = e->state_epoch,
                                                .leader_epoch = e->leader_epoch,
                                                .start_offset = e->start_offset,
                                                .create_timestamp = e->created_ms,
                                                .write_timestamp = c->frame.wall.ms,
                                                .state_batches = e->batches.v,
                                                .state_batches_n = e->batches.n,
                                                .delivery_complete_count = e->complete_count});
}

static void encode_update(struct kshare_entry *e, struct buf *value)
{
    e->updates++;
    encode_value(value, &kmsg_share_update_value,
                 &(struct share_update_value){.snapshot_epoch = e->snapshot_epoch,
                                              .leader_epoch = e->leader_epoch,
                                              .start_offset = e->start_offset,
                                              .state_batches = e->changes.v,
                                              .state_batches_n = e->changes.n,
                                              .delivery_complete_count = e->complete_count});
}

// Adds the entry's next record to the batch. `key` and `value` are scratch space.
static void send(struct kshare_coord *c, struct kshare_entry *e, struct kbatch_builder *batch,
                 struct buf *key, struct buf *value)
{
    e->sent_snapshot = !e->exists || e->needs_snapshot || e->updates >= c->set.updates_max;
    kframe_encode(key, &kmsg_share_state_key,
                  e->sent_snapshot ? KSHARE_RECORD_SNAPSHOT : KSHARE_RECORD_UPDATE, &e->key);
    if (!e->sent_snapshot) {
        encode_update(e, value);
    } else if (e->exists) {
        encode_snapshot(c, e, value);
    }
    kbatch_put(batch, buf_slice(key), e->exists ? buf_slice(value) : SLICE_NULL, c->frame.wall.ms);
    kshare_entry_keep(c, &e->changes, (struct kshare_batches){0});
    e->is_changed = e->needs_snapshot = false;
    e->is_sent = true;
    STAILQ_CONCAT(&e->sent_waiters, &e->waiters);
    TAILQ_REMOVE(&e->part->changed, e, changed_link);
    TAILQ_INSERT_TAIL(&e->part->sent, e, sent_link);
}

void kshare_coord_flush(struct kshare_coord *c, struct kshare_part *part)
{
    ktimers_clear(&c->frame.timers, &part->flush);
    if (part->write || TAILQ_EMPTY(&part->changed)) {
        return;
    }
    struct kshare_write *w = part->write = mem_zalloc(sizeof(*w));
    struct kbatch_builder batch;
    struct buf key = {0}, value = {0};
    kbatch_begin(&batch, kframe_begin_write(&c->frame, &w->base, part->index), 0, c->frame.wall.ms);
    while (!TAILQ_EMPTY(&part->changed) && batch.b->n < BATCH_BYTES) {
        send(c, TAILQ_FIRST(&part->changed), &batch, &key, &value);
    }
    kbatch_end(&batch);
    w->part = part;
    w->records = batch.count;
    buf_fini(&key);
    buf_fini(&value);
}

// Kafka: CoordinatorOperationExceptionHelper
static int16_t error_of(int16_t error)
{
    switch (error) {
    case KERR_NONE:
        return error;
    case KERR_NOT_LEADER_OR_FOLLOWER:
    case KERR_KAFKA_STORAGE_ERROR:
        return KERR_NOT_COORDINATOR;
    case KERR_MESSAGE_TOO_LARGE:
    case KERR_RECORD_LIST_TOO_LARGE:
        return KERR_UNKNOWN_SERVER_ERROR;
    default:
        return KERR_COORDINATOR_NOT_AVAILABLE;
    }
}

static void end_record(struct kshare_coord *c, struct kshare_entry *e,
                       const struct kcoord_event *ev)
{
    e->is_sent = false;
    TAILQ_REMOVE(&e->part->sent, e, sent_link);
    kshare_waiters_end(c, &e->sent_waiters, error_of(ev->error));
    if (ev->error) {
        e->needs_snapshot = true;
        kshare_coord_change(c, e);
    } else if (!e->exists && !e->is_changed) {
        kshare_entry_drop(c, e);
    } else if (e->sent_snapshot) {
        kshare_entry_on_snapshot(c, e, ev->offset);
    }
}

static bool is_awaited(const struct kshare_part *part)
{
    const struct kshare_entry *e = TAILQ_FIRST(&part->changed);
    while (e && STAILQ_EMPTY(&e->waiters)) {
        e = TAILQ_NEXT(e, changed_link);
    }
    return e != NULL;
}

static void end_write(struct kshare_coord *c, struct kshare_part *part,
                      const struct kcoord_event *ev)
{
    while (!TAILQ_EMPTY(&part->sent)) {
        end_record(c, TAILQ_FIRST(&part->sent), ev);
    }
    if (ev->error && ev->error != part->write_error) {
        kframe_log(&c->frame, LOG_WARN, "a write to partition %d of %s failed: %s", part->index,
                   c->frame.topic, kerr_name(ev->error));
    }
    part->write_error = ev->error;
    if (ev->error) {
        c->stats.failed_writes++;
    } else {
        c->stats.records += (uint64_t)part->write->records;
        part->end = ev->offset + part->write->records;
    }
    part->write = NULL;
    if (!ev->error || is_awaited(part)) {
        kshare_coord_flush(c, part);
    } else {
        kframe_set_timer(&c->frame, &part->flush, RETRY_MS);
    }
}

void kshare_coord_on_written(struct kshare_coord *c, const struct kcoord_event *ev)
{
    struct kshare_write *w = kframe_take_write(&c->frame, ev->write);
    if (w->part) {
        end_write(c, w->part, ev);
    }
    mem_free(w);
}
