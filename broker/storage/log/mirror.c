// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/log/mirror.h"

#include "broker/storage/batch/old_format.h"
#include "broker/storage/log/filler.h"
#include "broker/storage/log/log.h"
#include "broker/storage/log/validate.h"

// ---- appends

static void make_own(uint8_t *bytes, const struct kbatch *b, int32_t leader_epoch)
{
    kbatch_assign_offset(bytes, b->base_offset, leader_epoch);
    if (b->producer_id >= 0 && !(b->attributes & (KBATCH_TRANSACTIONAL | KBATCH_CONTROL))) {
        kbatch_drop_producer(bytes, b->bytes.n);
    }
}

// A follower takes the first batch of an epoch for its beginning. If that were behind a gap, a
// former leader would keep what it has in the gap, or truncate its log to an offset inside it.
static int16_t begin_without_gap(struct plog *log, struct slice batches, int32_t leader_epoch,
                                 struct wall now)
{
    struct kbatch first;
    if (kbatch_peek(batches, &first) || first.base_offset <= log->end ||
        plog_epochs_at(&log->epochs, log->end - 1) == leader_epoch) {
        return KERR_NONE;
    }
    return plog_append_filler(log, log->end, leader_epoch, now);
}

// Only the first message may begin below the log's end, if it is compressed.
static int16_t convert(const struct kbatch *b, int64_t from, int32_t leader_epoch, struct buf *to)
{
    size_t at = to->n;
    enum err e = plog_convert(b, from, to);
    if (!e) {
        kbatch_assign_offset(to->p + at, (int64_t)be64_get(to->p + at), leader_epoch);
    }
    return e == ERR_LIMIT ? KERR_MESSAGE_TOO_LARGE : e ? KERR_INVALID_RECORD : KERR_NONE;
}

void plog_append_mirrored(struct plog *log, struct plog_validator *v, uint8_t *batches, size_t n,
                          int32_t leader_epoch, struct wall now, struct plog_appended *r)
{
    int16_t error = KERR_NONE;
    size_t good = 0;
    struct kbatch b;
    struct buf remade = {0}; // all batches, once there has been a message
    for (struct slice in = slice_of(batches, n); in.n; good += b.bytes.n) {
        error = kbatch_next(&in, &b) ? KERR_CORRUPT_MESSAGE : plog_validate_foreign(v, &b);
        if (!error && b.magic == KBATCH_MAGIC) {
            make_own(batches + good, &b, leader_epoch);
            if (remade.n) {
                buf_put_slice(&remade, b.bytes);
            }
        } else if (!error) {
            buf_put_slice(&remade, slice_of(batches, remade.n ? 0 : good));
            error = convert(&b, good ? INT64_MIN : log->end, leader_epoch, &remade);
        }
        if (error) {
            break;
        }
    }
    struct slice own = remade.n ? buf_slice(&remade) : slice_of(batches, good);
    *r = PLOG_NOT_APPENDED;
    r->error = begin_without_gap(log, own, leader_epoch, now);
    if (!r->error) {
        plog_append_as_follower(log, own, now, r);
    }
    buf_fini(&remade);
    r->error = r->error ? r->error : error;
}

// ---- the end of a mirror

static int16_t is_stamped(struct plog *log, int64_t offset, int64_t stamp_ms, bool *is)
{
    struct plog_seek seek;
    struct plog_range range = {.fd = -1};
    uint8_t header[KBATCH_HEADER];
    size_t got = 0;
    int64_t next;
    struct kbatch b;
    int16_t error = plog_seek_begin(log, offset, offset + 1, &seek);
    error = error ? error : plog_seek_end(&seek, 1, true, &range, &next);
    if (!error && range.n &&
        log->env->ops->file_read(log->env, range.fd, range.at, header, sizeof(header), &got)) {
        error = KERR_KAFKA_STORAGE_ERROR;
    }
    plog_range_free(&range);
    *is = !error && kbatch_peek(slice_of(header, got), &b) == ERR_OK && b.base_offset == offset &&
          (b.attributes & KBATCH_CONTROL) && b.max_timestamp == stamp_ms &&
          (b.base_timestamp == 0 || (b.attributes & KBATCH_DELETE_HORIZON)); // compaction's
    return error;
}

static int16_t forget_producers(struct plog *log, int32_t leader_epoch, struct wall stamp)
{
    struct buf b = {0};
    struct plog_appended out;
    plog_put_forgetting(&b, log->end, leader_epoch, stamp.ms);
    plog_append_as_follower(log, buf_slice(&b), stamp, &out);
    buf_fini(&b);
    return out.error;
}

void plog_end_mirror(struct plog *log, int64_t stamp_ms, int32_t leader_epoch,
                     struct plog_appended *r)
{
    struct wall stamp = {stamp_ms};
    int16_t error = KERR_NONE;
    int64_t first = log->end, end = log->end;
    for (bool is = true; is && first > plog_local_start(log); first -= is) {
        error = is_stamped(log, first - 1, stamp_ms, &is);
    }
    error = error ? error : plog_abort_open(log, leader_epoch, stamp, &(int32_t){0});
    // Both clusters may have given out the same producer id. Only those of transactions are copied,
    // and each of them has had a marker by now.
    if (!error && log->producers.has_marker) {
        error = forget_producers(log, leader_epoch, stamp);
    }
    *r = (struct plog_appended){.error = error,
                                .base_offset = first,
                                .last_offset = log->end - 1,
                                .duplicate = log->end == end};
}

// ---- its history

enum err plog_written_at(struct plog *log, struct wall *at)
{
    struct plog_segment *s = plog_active(log);
    struct plog_file *f = NULL;
    s -= s > log->segments && !s->size;
    enum err e = plog_segment_file(s, log->env, log->path, &f);
    e = e ? e : log->env->ops->file_time(log->env, f->fd, at);
    plog_file_drop(&f);
    return e;
}
