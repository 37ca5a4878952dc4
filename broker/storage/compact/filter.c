// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/compact/filter.h"

#include <stdlib.h>

#include "base/mem.h"
#include "broker/storage/batch/codec.h"
#include "broker/storage/batch/old_format.h"

// ---- transactions and producers

static int by_producer(const void *a, const void *b)
{
    const struct plog_aborted *x = a, *y = b;
    if (x->producer_id != y->producer_id) {
        return x->producer_id < y->producer_id ? -1 : 1;
    }
    return (x->last > y->last) - (x->last < y->last);
}

static int by_id(const void *a, const void *b)
{
    const struct plog_filter_producer *x = a, *y = b;
    return (x->id > y->id) - (x->id < y->id);
}

void plog_filter_init(struct plog_filter *f)
{
    if (f->aborted.n) {
        qsort(f->aborted.v, f->aborted.n, sizeof(*f->aborted.v), by_producer);
    }
    if (f->producers_n) {
        qsort(f->producers, f->producers_n, sizeof(*f->producers), by_id);
    }
}

void plog_filter_fini(struct plog_filter *f)
{
    plog_keymap_fini(&f->keys);
    mem_free(f->aborted.v);
    mem_free(f->producers);
    mem_free(f->kept);
    buf_fini(&f->keep);
    buf_fini(&f->upgraded);
    buf_fini(&f->plain);
    buf_fini(&f->records);
    buf_fini(&f->packed);
}

// The first aborted transaction of this producer that ends at `offset` or later. One producer's
// transactions follow one another.
static const struct plog_aborted *next_aborted(const struct plog_filter *f, int64_t producer_id,
                                               int64_t offset)
{
    size_t low = 0, high = f->aborted.n;
    struct plog_aborted want = {.producer_id = producer_id, .last = offset};
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (by_producer(&f->aborted.v[middle], &want) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    if (low == f->aborted.n || f->aborted.v[low].producer_id != producer_id) {
        return NULL;
    }
    return &f->aborted.v[low];
}

const struct plog_aborted *plog_filter_aborted_at(const struct plog_filter *f, int64_t producer_id,
                                                  int64_t offset)
{
    const struct plog_aborted *a = next_aborted(f, producer_id, offset);
    return a && a->last == offset ? a : NULL;
}

static bool is_aborted(const struct plog_filter *f, const struct kbatch *b)
{
    if (!(b->attributes & KBATCH_TRANSACTIONAL)) {
        return false;
    }
    const struct plog_aborted *a = next_aborted(f, b->producer_id, b->base_offset);
    return a && a->first <= b->base_offset;
}

static void note_kept(struct plog_filter *f, const struct kbatch *b)
{
    if (!(b->attributes & KBATCH_TRANSACTIONAL)) {
        return;
    }
    for (size_t i = 0; i < f->kept_n; i++) {
        if (f->kept[i] == b->producer_id) {
            return;
        }
    }
    mem_grow((void **)&f->kept, &f->kept_cap, f->kept_n + 1, sizeof(*f->kept));
    f->kept[f->kept_n++] = b->producer_id;
}

// Returns whether a batch of the producer's transaction was retained, and clears that state.
static bool take_kept(struct plog_filter *f, int64_t producer_id)
{
    for (size_t i = 0; i < f->kept_n; i++) {
        if (f->kept[i] == producer_id) {
            f->kept[i] = f->kept[--f->kept_n];
            return true;
        }
    }
    return false;
}

// ---- records

// A batch of any format, with its records unpacked.
struct opened {
    struct kbatch header; // of format 2; `bytes` are those in the file
    struct slice records;
};

// Earlier releases stored what a producer had compressed without looking at it.
static bool has_sound_records(const struct opened *o)
{
    struct kin in = kin_of(o->records);
    int32_t last = 0;
    for (int32_t i = 0; i < o->header.count; i++) {
        struct krecord r;
        krecord_next(&in, &r);
        if (in.err || r.offset_delta < last || r.offset_delta > o->header.last_delta) {
            return false;
        }
        last = r.offset_delta;
    }
    return o->header.count >= 0 && !kin_left(&in);
}

// Returns false for an unreadable batch, which is kept. `from` is the end of the previous batch.
static bool open_batch(struct plog_filter *f, const struct kbatch *b, int64_t from,
                       struct opened *o)
{
    enum { AT_OLD_ATTRIBUTES = 17 };
    if (b->magic == KBATCH_MAGIC) {
        o->header = *b;
        return plog_records_of(b, &f->plain, &o->records) == ERR_OK && has_sound_records(o);
    }
    buf_clear(&f->upgraded);
    if (plog_upgrade(b, &f->upgraded) || kbatch_peek(buf_slice(&f->upgraded), &o->header) ||
        o->header.base_offset < from) {
        return false;
    }
    o->records = o->header.records;
    o->header.attributes |= b->bytes.p[AT_OLD_ATTRIBUTES] & KBATCH_CODEC_MASK;
    o->header.bytes = b->bytes;
    return true;
}

enum { GROUP_MAX = 16 };

// Some records whose keys were digested together: see plog_keymap_digest().
struct group {
    struct krecord records[GROUP_MAX];
    struct plog_key_digest keys[GROUP_MAX];
    size_t n;
};

// Returns false at the end of the records, which must have been validated.
static bool next_group(const struct plog_filter *f, struct kin *in, struct group *g)
{
    for (g->n = 0; g->n < GROUP_MAX && kin_left(in); g->n++) {
        krecord_next(in, &g->records[g->n]);
        plog_keymap_digest(&f->keys, g->records[g->n].key, &g->keys[g->n]);
    }
    return g->n > 0;
}

void plog_filter_note_keys(struct plog_filter *f, const struct kbatch *b, int64_t from)
{
    struct opened o;
    if ((b->attributes & KBATCH_CONTROL) || is_aborted(f, b) || !open_batch(f, b, from, &o)) {
        return;
    }
    struct group g;
    for (struct kin in = kin_of(o.records); next_group(f, &in, &g);) {
        for (size_t i = 0; i < g.n; i++) {
            if (g.records[i].key.p) {
                plog_keymap_put(&f->keys, &g.keys[i], krecord_offset(&o.header, &g.records[i]));
            }
        }
    }
}

// With KBATCH_DELETE_HORIZON, the base timestamp is the time at which the batch's tombstones may be
// removed, and the records' timestamps count from there.
static bool horizon_has_passed(const struct plog_filter *f, const struct kbatch *b)
{
    return (b->attributes & KBATCH_DELETE_HORIZON) && b->base_timestamp <= f->now_ms;
}

static bool stays(const struct plog_filter *f, const struct kbatch *b, const struct krecord *r,
                  const struct plog_key_digest *key)
{
    int64_t offset = krecord_offset(b, r);
    if (offset >= f->keys_end) {
        return true;
    }
    if (!r->key.p || plog_keymap_get(&f->keys, key) > offset) {
        return false;
    }
    return r->value.p || !horizon_has_passed(f, b);
}

// Writes the records that stay, with timestamps that count from h->base_timestamp.
static void encode(struct plog_filter *f, const struct kbatch *b, struct slice plain,
                   struct kbatch *h, struct buf *out)
{
    struct kin in = kin_of(plain);
    buf_clear(&f->records);
    int64_t latest = -1;
    for (int32_t i = 0; i < b->count; i++) {
        struct krecord r;
        krecord_next(&in, &r);
        if (f->keep.p[i]) {
            int64_t ms = krecord_time(b, &r);
            latest = ms > latest ? ms : latest;
            r.timestamp_delta = (int64_t)((uint64_t)ms - (uint64_t)h->base_timestamp);
            krecord_encode(&f->records, &r);
        }
    }
    if (!(h->attributes & KBATCH_APPEND_TIME)) {
        h->max_timestamp = latest;
    }
    buf_clear(&f->packed);
    plog_pack(kbatch_codec(h), buf_slice(&f->records), &f->packed);
    kbatch_encode(out, h, buf_slice(&f->packed));
}

// Appends the retained records of a batch. Returns false if there are none.
static bool put_records(struct plog_filter *f, const struct opened *o, struct buf *out)
{
    const struct kbatch *b = &o->header;
    struct kbatch h = *b;
    h.count = 0;
    bool tombstones = false;
    buf_clear(&f->keep);
    struct group g;
    for (struct kin in = kin_of(o->records); next_group(f, &in, &g);) {
        for (size_t i = 0; i < g.n; i++) {
            const struct krecord *r = &g.records[i];
            bool keep = stays(f, b, r, &g.keys[i]);
            buf_put_u8(&f->keep, keep);
            h.count += keep;
            tombstones |= keep && !r->value.p && krecord_offset(b, r) < f->keys_end;
        }
    }
    bool dated = tombstones && !(b->attributes & KBATCH_DELETE_HORIZON);
    if (dated) {
        h.attributes |= KBATCH_DELETE_HORIZON;
        h.base_timestamp = f->horizon_ms;
    }
    if (h.count == 0) {
        return false;
    }
    if (h.count == b->count && !dated) {
        buf_put_slice(out, b->bytes);
    } else {
        encode(f, b, o->records, &h, out);
    }
    return true;
}

// ---- batches

// Whether the batch is needed to know its producer: a batch of records shows the sequence, and a
// marker shows the epoch of a producer that has written nothing since.
static bool is_last_of_producer(const struct plog_filter *f, const struct kbatch *b)
{
    struct plog_filter_producer want = {.id = b->producer_id};
    const struct plog_filter_producer *p =
        f->producers_n ? bsearch(&want, f->producers, f->producers_n, sizeof(want), by_id) : NULL;
    if (b->attributes & KBATCH_CONTROL) {
        return p && p->last_offset < 0 && p->epoch == b->producer_epoch;
    }
    return p && p->last_offset == kbatch_last_offset(b);
}

static void put_empty(const struct kbatch *b, bool with_producer, struct buf *out)
{
    struct kbatch h = *b;
    h.count = 0;
    h.attributes &= (int16_t)~(KBATCH_CODEC_MASK | KBATCH_DELETE_HORIZON);
    h.base_timestamp = -1;
    if (!with_producer) {
        h.attributes &= (int16_t)~(KBATCH_TRANSACTIONAL | KBATCH_CONTROL);
        h.producer_id = -1;
        h.producer_epoch = -1;
        h.base_sequence = -1;
    }
    kbatch_encode(out, &h, SLICE_LIT(""));
}

// Appends a transaction marker. Returns false if the marker is no longer needed.
static bool put_marker(struct plog_filter *f, const struct kbatch *b, struct buf *out)
{
    if (b->count == 0 && !is_last_of_producer(f, b)) {
        return false; // Kafka has emptied it
    }
    bool is_marker = b->count == 1 && plog_marker_of(b).is_marker;
    if (!is_marker || take_kept(f, b->producer_id)) {
        buf_put_slice(out, b->bytes);
        return true;
    }
    if (horizon_has_passed(f, b) && !is_last_of_producer(f, b)) {
        return false;
    }
    if (b->attributes & KBATCH_DELETE_HORIZON) {
        buf_put_slice(out, b->bytes);
        return true;
    }
    struct kbatch h = *b;
    h.attributes |= KBATCH_DELETE_HORIZON;
    h.base_timestamp = f->horizon_ms;
    buf_clear(&f->keep);
    memset(buf_reserve(&f->keep, (size_t)b->count), 1, (size_t)b->count);
    encode(f, b, b->records, &h, out);
    return true;
}

void plog_filter_batch(struct plog_filter *f, const struct kbatch *b, int64_t from, bool is_last,
                       struct buf *out)
{
    bool leaves_trace = is_last || b->leader_epoch > f->epoch;
    f->epoch = b->leader_epoch > f->epoch ? b->leader_epoch : f->epoch;
    if (f->only_aborted && ((b->attributes & KBATCH_CONTROL) || !is_aborted(f, b))) {
        buf_put_slice(out, b->bytes);
        return;
    }
    if (b->attributes & KBATCH_CONTROL) {
        if (!put_marker(f, b, out) && leaves_trace) {
            put_empty(b, false, out);
        }
        return;
    }
    struct opened o = {.header = *b};
    bool aborted = is_aborted(f, b);
    if (!aborted && !open_batch(f, b, from, &o)) {
        buf_put_slice(out, b->bytes);
        note_kept(f, b);
    } else if (!aborted && put_records(f, &o, out)) {
        note_kept(f, b);
    } else if (is_last_of_producer(f, b)) {
        put_empty(b, true, out);
        note_kept(f, b);
    } else if (leaves_trace) {
        put_empty(&o.header, false, out);
    }
}
