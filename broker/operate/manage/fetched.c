// SPDX-License-Identifier: Apache-2.0
//
// Kafka: CompletedFetch.
#include "broker/operate/manage/fetched.h"

#include <stdlib.h>

#include "broker/limits.h"
#include "broker/storage/batch/codec.h"
#include "broker/storage/batch/old_format.h"

struct kfetched_abort {
    int64_t producer_id, first_offset;
    bool has_ended;
};

static int by_producer_and_offset(const void *left, const void *right)
{
    const struct kfetched_abort *a = left, *b = right;
    if (a->producer_id != b->producer_id) {
        return a->producer_id < b->producer_id ? -1 : 1;
    }
    return (a->first_offset > b->first_offset) - (a->first_offset < b->first_offset);
}

void kfetched_init(struct kfetched *f, const struct fetch_response_partition *p, int64_t next,
                   int64_t end, bool is_committed)
{
    *f = (struct kfetched){.next = next,
                           .end = end,
                           .stable = p->last_stable_offset,
                           .high_watermark = p->high_watermark,
                           .is_committed = is_committed,
                           .plain_max = KLIMIT_BATCH_PLAIN_BYTES,
                           .batches = p->records,
                           .record.partition = p->partition_index};
    if (is_committed && p->aborted_transactions_n > 0) {
        f->aborts_n = (size_t)p->aborted_transactions_n;
        f->aborts = mem_zalloc(f->aborts_n * sizeof(*f->aborts));
        for (size_t i = 0; i < f->aborts_n; i++) {
            f->aborts[i].producer_id = p->aborted_transactions[i].producer_id;
            f->aborts[i].first_offset = p->aborted_transactions[i].first_offset;
        }
        qsort(f->aborts, f->aborts_n, sizeof(*f->aborts), by_producer_and_offset);
    }
}

void kfetched_fini(struct kfetched *f)
{
    buf_fini(&f->upgraded);
    buf_fini(&f->plain);
    mem_free(f->aborts);
    f->aborts = NULL;
}

// The last aborted transaction that the batch's producer has begun up to this batch, or NULL.
static struct kfetched_abort *abort_before(const struct kfetched *f, const struct kbatch *b)
{
    struct kfetched_abort key = {b->producer_id, kbatch_last_offset(b), false};
    size_t low = 0, high = f->aborts_n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (by_producer_and_offset(&f->aborts[middle], &key) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low > 0 && f->aborts[low - 1].producer_id == b->producer_id ? &f->aborts[low - 1] : NULL;
}

static bool is_hidden(struct kfetched *f, const struct kbatch *b)
{
    struct kfetched_abort *abort = abort_before(f, b);
    bool is_control = b->attributes & KBATCH_CONTROL;
    if (abort && is_control) {
        abort->has_ended = true;
    }
    bool is_in_txn = b->attributes & KBATCH_TRANSACTIONAL;
    f->record.is_aborted = is_in_txn && abort && !abort->has_ended;
    return is_control || (f->record.is_aborted && !f->marks_outcomes);
}

static bool lacks_outcome(struct kfetched *f, const struct kbatch *b)
{
    bool is_unknown =
        f->marks_outcomes && !f->is_committed && (b->attributes & KBATCH_TRANSACTIONAL);
    f->record.is_pending = is_unknown && kbatch_last_offset(b) >= f->stable;
    f->needs_aborts = is_unknown && !f->record.is_pending;
    f->is_held = f->record.is_pending && f->awaits_outcomes;
    return f->needs_aborts || f->is_held;
}

static enum err unpack(struct kfetched *f, size_t *budget)
{
    enum err e = ERR_OK;
    buf_clear(&f->upgraded);
    buf_clear(&f->plain);
    if (f->batch.magic < KBATCH_MAGIC) {
        e = plog_upgrade(&f->batch, &f->upgraded);
        e = e ? e : kbatch_peek(buf_slice(&f->upgraded), &f->batch);
    }
    struct slice records = f->batch.records;
    if (!e && kbatch_codec(&f->batch) != KBATCH_PLAIN) {
        e = plog_unpack_within(f->unpacker, kbatch_codec(&f->batch), records, f->plain_max,
                               &f->plain);
        records = buf_slice(&f->plain);
    }
    // A batch that fails may have cost any amount of work.
    size_t used = e ? SIZE_MAX : f->upgraded.n + f->plain.n;
    *budget -= used < *budget ? used : *budget;
    f->records = kin_of(records);
    f->records_left = f->batch.count;
    return e == ERR_OK || e == ERR_LIMIT ? e : ERR_MALFORMED;
}

// False: there is none that can be read now.
static bool open_batch(struct kfetched *f, size_t *budget)
{
    struct kbatch *b = &f->batch;
    enum err e = kbatch_next(&f->batches, b);
    if (e == ERR_CUT) { // a response may end with the beginning of a batch
        return false;
    }
    if (e || b->base_offset < 0 || b->last_delta < 0 || b->count < 0 ||
        b->base_offset >= INT64_MAX - b->last_delta) {
        f->error = ERR_MALFORMED;
    } else if (!kbatch_crc_is_valid(b)) {
        f->error = ERR_CORRUPT;
    } else if (is_hidden(f, b) || kbatch_is_empty(b) || kbatch_last_offset(b) < f->next) {
        f->records_left = 0;
    } else if (lacks_outcome(f, b) ||
               (*budget == 0 && (kbatch_codec(b) != KBATCH_PLAIN || b->magic < KBATCH_MAGIC))) {
        f->batches.n = 0;
        return false;
    } else {
        f->error = unpack(f, budget);
    }
    return !f->error;
}

static void advance(struct kfetched *f, int64_t to)
{
    to = to < f->end ? to : f->end;
    f->next = to > f->next ? to : f->next;
}

// False: it is not passed on.
static bool read_record(struct kfetched *f)
{
    const struct kbatch *b = &f->batch;
    struct krecord r;
    f->opened =
        f->records_left == b->count ? slice_of(f->records.p, kin_left(&f->records)) : SLICE_NULL;
    krecord_next(&f->records, &r);
    f->records_left--;
    if (f->records.err || r.offset_delta < 0 || r.offset_delta > b->last_delta) {
        f->error = ERR_MALFORMED;
        return false;
    }
    struct kmanage_record *to = &f->record;
    to->offset = krecord_offset(b, &r);
    to->is_append_time = b->attributes & KBATCH_APPEND_TIME;
    to->timestamp = to->is_append_time ? b->max_timestamp : krecord_time(b, &r);
    to->key = r.key;
    to->value = r.value;
    to->headers = r.headers;
    to->headers_n = r.headers_n;
    advance(f, to->offset);
    return to->offset == f->next && to->offset < f->end;
}

bool kfetched_is_blocked(const struct kfetched *f)
{
    return f->is_committed && f->next >= f->stable && f->next < f->high_watermark;
}

int64_t kfetched_skip_batch(struct kfetched *f)
{
    f->records_left = 0;
    return kbatch_last_offset(&f->batch);
}

bool kfetched_peek(struct kfetched *f, size_t *budget)
{
    while (!f->error && f->next < f->end) {
        if (f->records_left > 0) {
            if (read_record(f)) {
                return true;
            }
        } else if (f->is_in_batch) { // compaction may have removed its last records
            advance(f, kbatch_last_offset(&f->batch) + 1);
            f->is_in_batch = false;
        } else if (!(f->is_in_batch = open_batch(f, budget))) {
            break;
        }
    }
    return false;
}
