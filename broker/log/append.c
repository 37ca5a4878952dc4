// SPDX-License-Identifier: Apache-2.0
//
// Appends. A leader checks and changes what a producer has sent; a follower takes the leader's
// bytes as they are. Both end in write_batches(), after which the batches are part of the log.
#include "broker/log/log.h"
#include "broker/log/txnindex.h"
#include "broker/log/validate.h"

enum {
    UNSYNCED_MAX = 8,
    GATHER_MAX = 8 * 1024, // larger batches are not copied
    GATHERED_MAX = 256
};

// ---- the next segment

enum err plog_add_segment(struct plog *log, int64_t base)
{
    struct plog_segment s = {.base = base, .first_ms = -1, .latest = {-1, -1}};
    s.latest_known = true;
    enum err e = plog_segment_open(&s, log->env, log->path, true);
    if (e) {
        return e;
    }
    mem_grow((void **)&log->segments, &log->segments_cap, log->segments_n + 1,
             sizeof(*log->segments));
    log->old_bytes += log->segments_n ? plog_active(log)->size : 0;
    log->segments[log->segments_n++] = s;
    log->names_changed = true;
    return ERR_OK;
}

// Bounds how many ended segments wait for a sync with an open file.
static enum err sync_oldest(struct plog *log)
{
    struct plog_segment *oldest = NULL;
    size_t n = 0;
    for (size_t i = log->segments_n; i-- > 0 && n < UNSYNCED_MAX;) {
        if (log->segments[i].written) {
            oldest = &log->segments[i];
            n++;
        }
    }
    if (n < UNSYNCED_MAX) {
        return ERR_OK;
    }
    enum err e = log->env->ops->file_sync(log->env, oldest->written->fd);
    // No later sync comes to a segment below the recovery point, whose indexes were built anew.
    bool below = plog_segment_end(log, (size_t)(oldest - log->segments)) <= log->recovery_point;
    for (int kind = PLOG_KIND_INDEX; below && kind < PLOG_KINDS && !e; kind++) {
        char name[PLOG_NAME_MAX];
        plog_name_fmt(name, oldest->base, (enum plog_kind)kind, PLOG_STAGE_LIVE);
        e = plog_small_sync(log->env, log->path, name);
    }
    plog_file_drop(&oldest->written);
    return e;
}

enum err plog_roll(struct plog *log)
{
    struct plog_segment *old = plog_active(log);
    must(old->base < log->end);
    enum err e = sync_oldest(log);
    e = e ? e : plog_prepare_roll(log);
    // If a power cut took only the first file, the log would look as if retention had removed it.
    if (!e && log->segments_n == 1 && log->recovery_point <= old->base) {
        e = log->env->ops->sync_dir(log->env, log->path);
    }
    e = e ? e : plog_txnindex_write(log, old->base);
    e = e ? e : plog_write_snapshot(log);
    e = e ? e : plog_segment_write_indexes(old, log->env, log->path);
    e = e ? e : plog_add_segment(log, log->end);
    if (!e) {
        // Kept open until it is synced, or a failed write of the kernel might go unnoticed.
        old = &log->segments[log->segments_n - 2];
        old->written = plog_file_ref(old->file);
        plog_segment_retire(old);
    }
    return e;
}

// Kafka: LogSegment.shouldRoll.
static bool must_roll(const struct plog *log, size_t n, int64_t last_offset, int64_t latest_ms)
{
    const struct plog_segment *s = plog_active(log);
    if (s->size == 0) {
        return false;
    }
    return s->size + n > (uint64_t)log->conf.segment_bytes || last_offset - s->base > INT32_MAX ||
           (s->first_ms >= 0 && latest_ms - s->first_ms > log->conf.segment_ms);
}

// ---- writing

// One batch that is in the file: everything that follows from the log learns of it.
static void note(struct plog *log, const struct kbatch *b, uint64_t at)
{
    plog_segment_note(plog_active(log), b, at, log->conf.index_interval_bytes);
    if (b->leader_epoch > plog_epochs_latest(&log->epochs)) {
        plog_epochs_assign(&log->epochs, b->leader_epoch, b->base_offset);
    }
    log->end = kbatch_last_offset(b) + 1;
    if (b->attributes & KBATCH_CONTROL) {
        plog_txn_end(log, b, false);
    } else {
        plog_producers_note(&log->producers, b);
    }
}

// Writes whole batches behind the log's end. After an error the log is as before.
static int16_t write_batches(struct plog *log, struct slice batches, int64_t last_offset,
                             int64_t latest_ms)
{
    enum err e = plog_txnindex_write(log, plog_active(log)->base);
    if (!e && must_roll(log, batches.n, last_offset, latest_ms)) {
        e = plog_roll(log);
    }
    struct plog_segment *s = plog_active(log);
    if (!e) {
        e = log->env->ops->file_write(log->env, s->file->fd, s->size, batches.p, batches.n);
        if (e == ERR_NOSPACE &&
            log->env->ops->file_truncate(log->env, s->file->fd, s->size) == ERR_OK) {
            return KERR_KAFKA_STORAGE_ERROR; // it may fit later
        }
    } else if (e == ERR_NOSPACE) {
        return KERR_KAFKA_STORAGE_ERROR;
    }
    uint64_t at = s->size;
    struct kbatch b;
    while (!e && batches.n) {
        e = kbatch_next(&batches, &b);
        must(!e);
        note(log, &b, at);
        at += b.bytes.n;
    }
    if (!e) {
        e = plog_txnindex_write(log, s->base);
        e = e == ERR_NOSPACE ? ERR_OK : e;
    }
    if (e) {
        plog_fail(log, e, "an append");
        return KERR_KAFKA_STORAGE_ERROR;
    }
    return KERR_NONE;
}

// ---- a leader, whose small batches share a write

static int64_t next_offset(const struct plog *log)
{
    return log->gathered.n ? log->gathered.end : log->end;
}

void plog_append_end(struct plog *log)
{
    struct plog_gathered *g = &log->gathered;
    if (g->n == 0) {
        return;
    }
    int16_t error = write_batches(log, buf_slice(&g->bytes), g->end - 1, g->latest_ms);
    for (size_t i = 0; i < g->n; i++) {
        g->v[i].result->error = error;
    }
    g->n = 0;
    buf_clear(&g->bytes);
}

static void gather(struct plog *log, const struct kbatch *b, struct plog_appended *r)
{
    struct plog_gathered *g = &log->gathered;
    g->latest_ms = g->n && g->latest_ms > b->max_timestamp ? g->latest_ms : b->max_timestamp;
    g->end = r->last_offset + 1;
    buf_put_slice(&g->bytes, b->bytes);
    mem_grow((void **)&g->v, &g->cap, g->n + 1, sizeof(*g->v));
    g->v[g->n++] = (struct plog_gathered_batch){b->producer_id, r};
}

// A producer's next batch is checked against those before.
static bool has_gathered(const struct plog *log, int64_t producer_id)
{
    for (size_t i = 0; i < log->gathered.n && producer_id >= 0; i++) {
        if (log->gathered.v[i].producer_id == producer_id) {
            return true;
        }
    }
    return false;
}

// Writes a batch that was checked, or gathers it.
static void append(struct plog *log, const struct kbatch *b, int32_t leader_epoch,
                   struct plog_appended *r)
{
    size_t n = b->bytes.n;
    if (n > GATHER_MAX || log->gathered.n == GATHERED_MAX ||
        must_roll(log, log->gathered.bytes.n + n, next_offset(log) + b->last_delta,
                  b->max_timestamp)) {
        plog_append_end(log);
    }
    r->base_offset = next_offset(log);
    r->last_offset = r->base_offset + b->last_delta;
    r->append_time_ms = log->conf.log_append_time ? b->max_timestamp : -1;
    kbatch_place((uint8_t *)(uintptr_t)b->bytes.p, r->base_offset, leader_epoch);
    if (n > GATHER_MAX) {
        r->error = write_batches(log, b->bytes, r->last_offset, b->max_timestamp);
    } else {
        gather(log, b, r);
    }
}

// Returns whether the batch is its producer's next one. Otherwise *r has the outcome.
static bool is_next(struct plog *log, const struct kbatch *b, bool continues,
                    struct plog_appended *r)
{
    if (b->producer_id < 0) {
        return true;
    }
    if (has_gathered(log, b->producer_id)) {
        plog_append_end(log);
    }
    const struct plog_sent *sent = NULL;
    r->error = continues && !plog_producers_find(&log->producers, b->producer_id)
                   ? KERR_OUT_OF_ORDER_SEQUENCE_NUMBER
                   : plog_producers_check(&log->producers, b, &sent);
    if (sent) {
        r->duplicate = true;
        r->last_offset = sent->last_offset;
        r->base_offset = sent->last_offset - sent->offset_delta;
        r->append_time_ms = sent->timestamp_ms;
    }
    return !r->error && !sent;
}

int64_t plog_append_later(struct plog *log, struct plog_validator *v, uint8_t *batch, size_t n,
                          int32_t leader_epoch, bool continues, struct wall now,
                          struct plog_appended *r)
{
    *r = (struct plog_appended){.base_offset = -1, .last_offset = -1, .append_time_ms = -1};
    struct kbatch b;
    struct buf remade = {0};
    r->error = log->failed ? KERR_KAFKA_STORAGE_ERROR
                           : plog_validate(v, &log->conf, batch, n, now, &b, &remade, r);
    if (!r->error && is_next(log, &b, continues, r)) {
        append(log, &b, leader_epoch, r);
    }
    buf_fini(&remade);
    return next_offset(log);
}

void plog_append(struct plog *log, uint8_t *batch, size_t n, int32_t leader_epoch, struct wall now,
                 struct plog_appended *r)
{
    struct plog_validator *v = plog_validator_new();
    plog_append_later(log, v, batch, n, leader_epoch, false, now, r);
    plog_append_end(log);
    plog_validator_free(&v);
}

// Kafka: ProducerAppendInfo.checkCoordinatorEpoch, EndTransactionMarker.
void plog_end_txn(struct plog *log, const struct plog_txn *t, int32_t leader_epoch, struct wall now,
                  struct plog_appended *r)
{
    *r = (struct plog_appended){.base_offset = -1, .last_offset = -1, .append_time_ms = -1};
    const struct plog_producer *p = plog_producers_find(&log->producers, t->producer_id);
    if (log->failed) {
        r->error = KERR_KAFKA_STORAGE_ERROR;
    } else if (p && t->producer_epoch < p->epoch) {
        r->error = KERR_INVALID_PRODUCER_EPOCH;
    } else if (p && t->coordinator_epoch < p->coordinator_epoch) {
        r->error = KERR_TRANSACTION_COORDINATOR_FENCED;
    }
    if (r->error) {
        return;
    }
    uint8_t key[4] = {0}, value[6] = {0}; // both begin with a version
    be16_put(key + 2, t->commit);
    be32_put(value + 2, (uint32_t)t->coordinator_epoch);
    struct buf b = {0};
    struct kbatch_maker m;
    kbatch_begin(&m, &b, KBATCH_CONTROL | KBATCH_TRANSACTIONAL, now.ms);
    kbatch_set_producer(&m, t->producer_id, t->producer_epoch, -1);
    kbatch_put(&m, slice_of(key, sizeof(key)), slice_of(value, sizeof(value)), now.ms);
    kbatch_end(&m);
    kbatch_place(b.p, log->end, leader_epoch);
    r->base_offset = r->last_offset = log->end;
    r->error = write_batches(log, buf_slice(&b), log->end, now.ms);
    buf_fini(&b);
}

// ---- a follower

// An empty log begins where its leader's does, which DeleteRecords may have put inside a batch.
// Kafka: Partition.appendRecordsToFollowerOrFutureReplica
static enum err begin_with(struct plog *log, struct slice batches)
{
    struct kbatch b;
    bool inside = log->start == log->end && kbatch_next(&batches, &b) == ERR_OK &&
                  b.base_offset >= 0 && b.base_offset < log->end &&
                  kbatch_last_offset(&b) >= log->end;
    return inside ? plog_reset(log, b.base_offset) : ERR_OK;
}

void plog_append_as_follower(struct plog *log, struct slice batches, struct wall now,
                             struct plog_appended *r)
{
    (void)now;
    *r = (struct plog_appended){.base_offset = -1, .last_offset = -1, .append_time_ms = -1};
    if (log->failed || begin_with(log, batches)) {
        r->error = KERR_KAFKA_STORAGE_ERROR;
        return;
    }
    struct slice in = batches;
    int64_t next = log->end, latest_ms = -1;
    struct kbatch b;
    enum err e = ERR_OK;
    while (in.n && !(e = kbatch_next(&in, &b))) {
        if (b.base_offset < next || b.base_offset > PLOG_OFFSET_MAX || b.last_delta < 0 ||
            !kbatch_sum_is_right(&b)) {
            e = ERR_MALFORMED;
            break;
        }
        r->base_offset = r->base_offset < 0 ? b.base_offset : r->base_offset;
        r->last_offset = kbatch_last_offset(&b);
        next = r->last_offset + 1;
        latest_ms = b.max_timestamp > latest_ms ? b.max_timestamp : latest_ms;
    }
    if (e && e != ERR_CUT) {
        r->error = KERR_CORRUPT_MESSAGE;
        return;
    }
    batches.n -= in.n;
    if (batches.n) {
        r->error = write_batches(log, batches, r->last_offset, latest_ms);
    }
}
