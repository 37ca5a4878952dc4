// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/scrub/indexes.h"

#include "broker/storage/log/txnindex.h"

enum { ABORT_ENTRY = 34, ABORT_LAST_AT = 18 };

// ERR_NOTFOUND: the file is missing. ERR_CORRUPT: it cannot be read.
static enum err load(struct env *env, const char *dir, int64_t base, enum plog_kind kind,
                     struct buf *to)
{
    char name[PLOG_NAME_MAX];
    plog_name_fmt(name, base, kind, PLOG_STAGE_LIVE);
    enum err e = plog_small_load(env, dir, name, to);
    if (e) {
        buf_clear(to);
    }
    return e == ERR_IO || e == ERR_LIMIT ? ERR_CORRUPT : e;
}

enum err plog_indexes_init(struct plog_indexes *x, struct env *env, const char *dir, int64_t base)
{
    *x = (struct plog_indexes){.base = base, .latest_ms = -1, .next = base, .open.seed = env->seed};
    struct buf snapshot = {0};
    struct buf *files[PLOG_KINDS] = {NULL, &x->offsets, &x->times, &x->aborts, &snapshot};
    enum err failure = ERR_OK;
    for (int kind = PLOG_KIND_INDEX; kind < PLOG_KINDS && !failure; kind++) {
        enum err e = load(env, dir, base, (enum plog_kind)kind, files[kind]);
        x->is_wrong |= e == ERR_CORRUPT && kind != PLOG_KIND_SNAPSHOT;
        x->is_wrong |= e == ERR_NOTFOUND && kind < PLOG_KIND_TXNINDEX;
        failure = e == ERR_CORRUPT || e == ERR_NOTFOUND ? ERR_OK : e;
    }
    x->has_bad_snapshot = snapshot.n && plog_producers_decode(&x->open, buf_slice(&snapshot));
    x->is_exact = (base == 0 || snapshot.n) && !x->has_bad_snapshot;
    buf_fini(&snapshot);
    return failure;
}

void plog_indexes_fini(struct plog_indexes *x)
{
    buf_fini(&x->offsets);
    buf_fini(&x->times);
    buf_fini(&x->aborts);
    buf_fini(&x->found);
    plog_producers_fini(&x->open);
}

static int64_t marker_of(struct slice entries)
{
    return entries.n < ABORT_ENTRY ? INT64_MAX : (int64_t)be64_get(entries.p + ABORT_LAST_AT);
}

// Without a snapshot or after a compaction, a marker still tells the producer of its entry, and
// upper bounds for the offsets there. `first` is that of the batches so far, or -1.
static void correct_abort(struct plog_indexes *x, const struct kbatch *marker, int64_t first)
{
    struct slice rest = slice_skip(buf_slice(&x->aborts), x->aborts_at);
    for (; marker_of(rest) < marker->base_offset; rest = slice_skip(rest, ABORT_ENTRY)) {
        x->aborts_at += ABORT_ENTRY;
    }
    if (marker_of(rest) != marker->base_offset) {
        return;
    }
    struct plog_aborted a = plog_txnindex_entry(rest.p);
    struct buf right = {0};
    a.producer_id = marker->producer_id;
    a.first = first >= 0 && (a.first < 0 || a.first > first) ? first : a.first;
    a.stable = a.stable < 0 || a.stable > a.last + 1 ? 0 : a.stable; // a search then goes on
    plog_txnindex_encode(&right, &a);
    x->has_wrong_abort |= memcmp(rest.p, right.p, ABORT_ENTRY) != 0;
    memcpy(x->aborts.p + x->aborts_at, right.p, ABORT_ENTRY);
    buf_fini(&right);
}

static void note_transaction(struct plog_indexes *x, const struct kbatch *b)
{
    if (!(b->attributes & KBATCH_CONTROL)) {
        if (b->attributes & KBATCH_TRANSACTIONAL) {
            plog_producers_note(&x->open, b);
        }
        return;
    }
    struct plog_marker m = plog_marker_of(b);
    int64_t first = m.is_marker ? plog_producers_end_txn(&x->open, b, &m) : -1;
    if (m.forgets) {
        plog_producers_clear(&x->open);
    }
    if (m.aborted && !x->is_exact) {
        correct_abort(x, b, first);
    }
    if (m.aborted && first >= 0) {
        int64_t oldest = plog_producers_open_txn(&x->open);
        plog_txnindex_encode(&x->found,
                             &(struct plog_aborted){b->producer_id, first, b->base_offset,
                                                    oldest >= 0 ? oldest : b->base_offset + 1});
    }
}

// Kafka's followers give an entry the last offset of several batches.
void plog_indexes_note(struct plog_indexes *x, const struct kbatch *b, uint64_t at)
{
    int64_t last = kbatch_last_offset(b);
    x->latest_ms = b->max_timestamp > x->latest_ms ? b->max_timestamp : x->latest_ms;
    for (; x->offsets_at + PLOG_INDEX_ENTRY <= x->offsets.n; x->offsets_at += PLOG_INDEX_ENTRY) {
        const uint8_t *entry = x->offsets.p + x->offsets_at;
        if (be32_get(entry + 4) > at) {
            break;
        }
        x->is_wrong |= be32_get(entry + 4) < at || x->base + be32_get(entry) < b->base_offset;
    }
    for (; x->times_at + PLOG_TIMEINDEX_ENTRY <= x->times.n; x->times_at += PLOG_TIMEINDEX_ENTRY) {
        const uint8_t *entry = x->times.p + x->times_at;
        if (x->base + be32_get(entry + 8) > last) {
            break;
        }
        x->is_wrong |= (int64_t)be64_get(entry) != x->latest_ms;
    }
    x->is_exact &= b->base_offset == x->next && !kbatch_is_empty(b);
    x->next = last + 1;
    note_transaction(x, b);
}

bool plog_indexes_are_right(const struct plog_indexes *x)
{
    if (x->is_wrong || x->has_wrong_abort || x->offsets_at < x->offsets.n ||
        x->times_at < x->times.n || x->aborts.n % ABORT_ENTRY ||
        !plog_index_is_sound(buf_slice(&x->offsets), INT32_MAX) ||
        !plog_timeindex_is_sound(buf_slice(&x->times))) {
        return false;
    }
    int64_t indexed_ms =
        x->times.n ? (int64_t)be64_get(x->times.p + x->times.n - PLOG_TIMEINDEX_ENTRY) : -1;
    return indexed_ms == x->latest_ms &&
           (!x->is_exact || (x->aborts.n == x->found.n &&
                             (!x->found.n || !memcmp(x->aborts.p, x->found.p, x->found.n))));
}

// Unless the batches tell everything, the entries of the file stay.
void plog_indexes_put_aborts(const struct plog_indexes *x, struct buf *to)
{
    struct slice old = x->is_exact ? SLICE_NULL : buf_slice(&x->aborts);
    struct slice found = buf_slice(&x->found);
    while (old.n >= ABORT_ENTRY || found.n) {
        bool takes_old = old.n >= ABORT_ENTRY && marker_of(old) <= marker_of(found);
        buf_put(to, takes_old ? old.p : found.p, ABORT_ENTRY);
        if (found.n && marker_of(found) <= marker_of(old)) {
            found = slice_skip(found, ABORT_ENTRY);
        }
        if (takes_old) {
            old = slice_skip(old, ABORT_ENTRY);
        }
    }
}

void plog_indexes_derive_aborts(struct env *env, const char *dir, int64_t base, uint64_t size,
                                struct buf *aborts)
{
    char path[PLOG_PATH_MAX];
    struct plog_indexes x;
    struct plog_file *file = NULL;
    struct plog_walk w;
    struct kbatch b;
    plog_name_path(path, dir, base, PLOG_KIND_LOG, PLOG_STAGE_LIVE);
    enum err e = plog_indexes_init(&x, env, dir, base);
    e = e ? e : plog_file_open(env, path, ENV_OPEN_READ, &file);
    plog_walk_init(&w, file, 0, size, false);
    while (!e && !(e = plog_walk_peek(&w, true, &b)) && kbatch_crc_is_valid(&b)) {
        plog_indexes_note(&x, &b, w.at);
        plog_walk_skip(&w, &b);
    }
    if (file && e == ERR_NOTFOUND && (x.is_exact || x.aborts.n == aborts->n)) {
        buf_clear(aborts);
        buf_put_slice(aborts, buf_slice(x.is_exact ? &x.found : &x.aborts));
    }
    plog_walk_fini(&w);
    plog_file_drop(&file);
    plog_indexes_fini(&x);
}
