// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/file_scan.h"

#include <stdlib.h>

#include "base/mem.h"

enum {
    BATCH_MAX = 128 << 20,
    OLD_GUESS_MAX = 64 << 10, // an old format has no header that would rule out random bytes
    MARKERS_MAX = 1 << 21
};

// ---- batches

static bool is_plausible(const struct kfile_scan *s, const struct kbatch *b)
{
    if (b->bytes.n > BATCH_MAX || (int64_t)b->bytes.n > s->size - s->position ||
        b->base_offset < 0) {
        return false;
    }
    if (b->magic < KBATCH_MAGIC) {
        return !s->is_in_gap || b->bytes.n <= OLD_GUESS_MAX;
    }
    return b->last_delta >= 0 && b->count >= 0 && b->count - 1 <= b->last_delta &&
           b->producer_id >= -1 && b->base_sequence >= -1 && kbatch_codec(b) <= KBATCH_ZSTD &&
           b->attributes >= 0 && b->attributes < 2 * KBATCH_DELETE_HORIZON;
}

// Data with many zeros often look like an old header, and a checksum at each such position would
// take hours. So the lengths of the key and the value must add up first.
static bool is_intact(const struct kbatch *b)
{
    enum { KEY_AT_0 = 18, KEY_AT_1 = 26 };
    if (b->magic < KBATCH_MAGIC) {
        struct kin in = kin_of(slice_skip(b->bytes, b->magic ? KEY_AT_1 : KEY_AT_0));
        for (int i = 0; i < 2; i++) {
            int32_t n = kin_i32(&in);
            (void)kin_take(&in, n > 0 ? (size_t)n : 0);
        }
        if (in.err || kin_left(&in)) {
            return false;
        }
    }
    return kbatch_crc_is_valid(b);
}

// Whether the damaged batch at the start of `in` still has its true length. It is then skipped as a
// whole, because a value in it may hold a batch of its own.
static bool is_continued(struct slice in, const struct kbatch *b)
{
    struct kbatch next;
    return b->magic == KBATCH_MAGIC && !kbatch_peek(slice_skip(in, b->bytes.n), &next) &&
           next.base_offset > b->base_offset &&
           next.base_offset - b->base_offset - 1 == b->last_delta;
}

static void advance(struct kfile_scan *s, size_t n, bool is_lost)
{
    s->used += n;
    s->position += (int64_t)n;
    s->gaps += is_lost && !s->is_in_gap;
    s->lost_bytes += is_lost ? (int64_t)n : 0;
    s->is_in_gap = is_lost;
}

enum kfile_step kfile_scan_next(struct kfile_scan *s, struct kbatch *b)
{
    while (s->position < s->size) {
        if (s->used == s->window.n) {
            return KFILE_NEEDS_BYTES;
        }
        struct slice in = slice_skip(buf_slice(&s->window), s->used);
        enum err e = kbatch_peek(in, b);
        bool may_be_one = !e && is_plausible(s, b);
        bool is_cut = e == ERR_CUT || (may_be_one && b->bytes.n + KBATCH_HEADER > in.n);
        if (is_cut && kfile_scan_wanted(s) < s->size) {
            return KFILE_NEEDS_BYTES;
        }
        if (may_be_one && is_intact(b)) {
            advance(s, b->bytes.n, false);
            return KFILE_BATCH;
        }
        advance(s, may_be_one && is_continued(in, b) ? b->bytes.n : 1, true);
    }
    return KFILE_END;
}

int64_t kfile_scan_wanted(const struct kfile_scan *s)
{
    return s->position + (int64_t)(s->window.n - s->used);
}

void kfile_scan_put(struct kfile_scan *s, struct slice piece)
{
    if (s->used) {
        memmove(s->window.p, s->window.p + s->used, s->window.n - s->used);
        s->window.n -= s->used;
        s->used = 0;
    }
    if (piece.n) {
        size_t left = (size_t)(s->size - kfile_scan_wanted(s)); // the file may have grown
        buf_put_slice(&s->window, slice_head(piece, piece.n < left ? piece.n : left));
    } else {
        s->size = kfile_scan_wanted(s);
    }
}

void kfile_scan_fini(struct kfile_scan *s)
{
    buf_fini(&s->window);
}

// ---- transactions

struct kfile_marker {
    int64_t producer_id, position, gaps;
    bool commits;
};

void kfile_markers_add(struct kfile_markers *m, const struct kfile_scan *s, const struct kbatch *b)
{
    enum { KEY_BYTES = 4, TYPE_AT = 2, TYPE_COMMIT = 1 };
    if (!(b->attributes & KBATCH_CONTROL) || !b->count || m->n == MARKERS_MAX) {
        return;
    }
    struct kin in = kin_of(b->records);
    struct krecord r;
    krecord_next(&in, &r);
    if (!in.err && r.key.n >= KEY_BYTES && be16_get(r.key.p + TYPE_AT) <= TYPE_COMMIT) {
        mem_grow((void **)&m->v, &m->cap, m->n + 1, sizeof(*m->v));
        m->v[m->n++] =
            (struct kfile_marker){b->producer_id, m->bytes + s->position, m->gaps + s->gaps,
                                  be16_get(r.key.p + TYPE_AT) == TYPE_COMMIT};
        m->is_sorted = false;
    }
}

void kfile_markers_end_file(struct kfile_markers *m, const struct kfile_scan *s)
{
    m->bytes += s->position;
    m->gaps += s->gaps;
}

static int compare_markers(const void *x, const void *y)
{
    const struct kfile_marker *a = x, *b = y;
    if (a->producer_id != b->producer_id) {
        return a->producer_id < b->producer_id ? -1 : 1;
    }
    return (a->position > b->position) - (a->position < b->position);
}

enum kfile_outcome kfile_markers_judge(struct kfile_markers *m, const struct kfile_scan *s,
                                       const struct kbatch *b)
{
    if (!(b->attributes & KBATCH_TRANSACTIONAL)) {
        return KFILE_COMMITTED;
    }
    if (!m->is_sorted && m->n) {
        qsort(m->v, m->n, sizeof(*m->v), compare_markers);
        m->is_sorted = true;
    }
    struct kfile_marker key = {.producer_id = b->producer_id, .position = s->position};
    size_t low = 0, high = m->n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare_markers(&m->v[middle], &key) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    if (low == m->n || m->v[low].producer_id != b->producer_id || m->v[low].gaps != s->gaps) {
        return KFILE_UNKNOWN;
    }
    return m->v[low].commits ? KFILE_COMMITTED : KFILE_ABORTED;
}

void kfile_markers_fini(struct kfile_markers *m)
{
    mem_free(m->v);
}
