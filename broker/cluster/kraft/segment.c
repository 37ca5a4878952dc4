// SPDX-License-Identifier: Apache-2.0
//
// Kafka drops all that follows the first bad batch, and gets it again from the other voters. We
// cannot, so only the end of an interrupted write is dropped. It has one of these forms:
// - The file ends inside the batch, after kill -9.
// - Zeros begin inside the batch and fill the file: it was preallocated, or its size has reached
//   the disk before its last sectors.
#include "broker/cluster/kraft/segment.h"

#include <inttypes.h>

enum { PIECE_BYTES = 1024 * 1024, SECTOR_BYTES = 512 };

struct file {
    struct env *env;
    int fd;
    uint64_t size;
    uint64_t at; // of the first byte in `bytes`
    struct buf bytes;
};

// Reads on until f->bytes has n bytes, or all up to the end of the file.
static enum err fill(struct file *f, size_t n)
{
    uint64_t next = f->at + f->bytes.n;
    size_t more = n > f->bytes.n ? n - f->bytes.n : 0, got = 0;
    more = more < f->size - next ? more : (size_t)(f->size - next);
    if (!more) {
        return ERR_OK;
    }
    enum err e =
        f->env->ops->file_read(f->env, f->fd, next, buf_reserve(&f->bytes, more), more, &got);
    return e || got == more ? e : ERR_CUT;
}

// *end: the position behind the last byte that is not zero, or f->at.
static enum err find_zeros(const struct file *f, uint64_t *end)
{
    struct file piece = {f->env, f->fd, f->size, f->size, {0}};
    enum err e = ERR_OK;
    while (!e && !piece.bytes.n && piece.at > f->at) {
        size_t n = piece.at - f->at < PIECE_BYTES ? (size_t)(piece.at - f->at) : PIECE_BYTES;
        piece.at -= n;
        e = fill(&piece, n);
        while (!e && piece.bytes.n && !piece.bytes.p[piece.bytes.n - 1]) {
            piece.bytes.n--;
        }
    }
    *end = piece.at + piece.bytes.n;
    buf_fini(&piece.bytes);
    return e;
}

static bool is_sound(const struct kbatch *b)
{
    return b->magic == KBATCH_MAGIC && kbatch_crc_is_valid(b);
}

// Whether `rest` has a sound batch after all, so that only the length of its first one is wrong.
static bool hides_batch(struct slice rest, int64_t offset)
{
    struct kbatch b = {.magic = KBATCH_MAGIC, .bytes = rest};
    if (rest.n >= KBATCH_HEADER) {
        b.crc = be32_get(rest.p + KBATCH_SUMMED_AT - 4);
        if (is_sound(&b)) {
            return true;
        }
    }
    for (size_t i = 1; i + KBATCH_HEADER <= rest.n; i++) {
        struct slice in = slice_skip(rest, i);
        if (be64_get(in.p) - (uint64_t)offset <= i && !kbatch_next(&in, &b) && is_sound(&b)) {
            return true;
        }
    }
    return false;
}

// f->bytes begins with a batch that is not sound, and `zeros` is the result of find_zeros().
static bool is_torn(const struct file *f, uint64_t zeros, int64_t offset)
{
    uint64_t end = f->at + KBATCH_HEADER;
    if (f->bytes.n >= KBATCH_LENGTH_AT) {
        uint64_t said = f->at + KBATCH_LENGTH_AT + be32_get(f->bytes.p + KBATCH_LENGTH_AT - 4);
        end = said > end ? said : end;
    }
    uint64_t last_sector = (end - 1) / SECTOR_BYTES * SECTOR_BYTES;
    bool is_cut = end > f->size || (zeros < end && (f->size > end || zeros <= last_sector));
    return is_cut && !hides_batch(buf_slice(&f->bytes), offset);
}

static enum err judge_rest(struct file *f, struct kraft_segment *s, struct buf *why)
{
    uint64_t zeros;
    enum err e = find_zeros(f, &zeros);
    bool is_short = zeros - f->at <= KRAFT_BATCH_BYTES_MAX;
    if (!e && is_short) {
        e = fill(f, (size_t)(zeros - f->at) + PIECE_BYTES);
    }
    if (!e && zeros > f->at && !(is_short && is_torn(f, zeros, s->end.offset))) {
        buf_fmt(why, "The batch at offset %" PRId64 " and position %" PRIu64 " is damaged",
                s->end.offset, f->at);
        return ERR_CORRUPT;
    }
    s->torn_bytes = zeros - f->at;
    return e;
}

// The checksum covers neither the offset nor the epoch.
static enum err take_batch(struct kraft_segment *s, const struct kbatch *b, struct buf *why)
{
    if (b->base_offset != s->end.offset || b->leader_epoch < s->end.epoch || b->last_delta < 0 ||
        b->last_delta >= INT64_MAX - b->base_offset) {
        buf_fmt(why, "The batch at offset %" PRId64 " has a wrong offset or epoch", s->end.offset);
        return ERR_CORRUPT;
    }
    s->end = (struct kraft_position){kbatch_last_offset(b) + 1, b->leader_epoch};
    return s->take ? s->take(s->ctx, b, why) : ERR_OK;
}

static enum err read_batches(struct file *f, struct kraft_segment *s, struct buf *why)
{
    enum err e = ERR_OK, next = ERR_CUT;
    while (!e && next == ERR_CUT && f->at + f->bytes.n < f->size &&
           f->bytes.n <= KRAFT_BATCH_BYTES_MAX) {
        e = fill(f, f->bytes.n + PIECE_BYTES);
        struct slice in = buf_slice(&f->bytes);
        struct kbatch b;
        size_t taken = 0;
        while (!e && !(next = kbatch_next(&in, &b)) && is_sound(&b)) {
            e = take_batch(s, &b, why);
            taken += b.bytes.n;
        }
        buf_consume(&f->bytes, taken);
        f->at += taken;
    }
    return e || f->at == f->size ? e : judge_rest(f, s, why);
}

enum err kraft_segment_read(struct env *env, struct kraft_segment *s, struct buf *why)
{
    struct file f = {.env = env};
    s->torn_bytes = 0;
    enum err e = env->ops->file_open(env, s->path, ENV_OPEN_READ, &f.fd);
    if (e) {
        return e;
    }
    e = env->ops->file_size(env, f.fd, &f.size);
    e = e ? e : read_batches(&f, s, why);
    env->ops->file_close(env, f.fd);
    buf_fini(&f.bytes);
    return e;
}
