// SPDX-License-Identifier: Apache-2.0
#include "broker/coordination/share_fetch/listing.h"

#include <stdlib.h>

#include "base/mem.h"
#include "broker/coordination/share_fetch/partition.h"
#include "broker/replication/replica/read.h"
#include "broker/storage/segment/walk.h"

enum {
    // A listing ends at the first of these. The last is a multiple of the records in flight.
    BYTES_MAX = 4 << 20,
    BATCHES_MAX = 2048,
    WINDOWS_MAX = 4,
    FILE_MIN = 16 * 1024,   // fewer bytes are copied
    LARGE_BATCH = 2 * 1024, // after such a batch, only the next header is read
    LIFE_MS = 2000,
    LISTINGS_MAX = 256
};

// ---- in a job

static int compare_aborted(const void *left, const void *right)
{
    const struct kaborted *a = left, *b = right;
    if (a->producer_id != b->producer_id) {
        return a->producer_id < b->producer_id ? -1 : 1;
    }
    return (a->first_offset > b->first_offset) - (a->first_offset < b->first_offset);
}

// Follows the aborted transactions through the batches, which must come in order. `ended` has a
// flag for each transaction. Kafka: SharePartition.fetchAbortedTransactionRecordBatches
static bool is_aborted(const struct kwork *w, bool *ended, const struct kbatch *b)
{
    struct kaborted key = {b->producer_id, b->base_offset};
    size_t low = 0, high = b->attributes & KBATCH_TRANSACTIONAL ? w->read.aborted_n : 0;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (compare_aborted(&w->read.aborted[middle], &key) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    if (!low || w->read.aborted[low - 1].producer_id != b->producer_id) {
        return false;
    }
    ended[low - 1] |= (b->attributes & KBATCH_CONTROL) != 0;
    return !ended[low - 1];
}

// False: the header is damaged. The next read begins there, and the log deals with the damage.
static bool add(struct klisting *l, const struct kbatch *b, bool *ended)
{
    struct kwork *w = &l->work;
    bool is_old = b->magic < KBATCH_MAGIC; // a compressed message has only its last offset
    int64_t first = is_old ? l->end : b->base_offset, last = kbatch_last_offset(b);
    if (last < l->end || last >= w->read.limit || first > last ||
        (l->batches_n && first < l->end)) {
        return false;
    }
    mem_grow((void **)&l->batches, &l->batches_cap, (size_t)l->batches_n + 1, sizeof(*l->batches));
    l->batches[l->batches_n++] = (struct kshare_batch){
        .first = first,
        .end = last + 1,
        .at = (uint32_t)w->read.n,
        .n = (uint32_t)b->bytes.n,
        .is_void = !is_old && (is_aborted(w, ended, b) || b->attributes & KBATCH_CONTROL ||
                               kbatch_is_empty(b))};
    l->from = first < l->from ? first : l->from;
    l->end = last + 1;
    w->read.n += b->bytes.n;
    return true;
}

static bool has_room(const struct klisting *l)
{
    return l->batches_n < BATCHES_MAX && l->end - l->work.read.offset < l->records_max;
}

static enum err list_file(struct klisting *l, const struct plog_range *r, bool *ended)
{
    struct plog_walk walk;
    plog_walk_init(&walk, r->file, r->at, r->at + r->n, true);
    size_t chunk = walk.chunk;
    struct kbatch b;
    enum err e = ERR_OK;
    while (has_room(l) && !(e = plog_walk_peek(&walk, false, &b)) && add(l, &b, ended)) {
        walk.chunk = b.bytes.n >= LARGE_BATCH ? KBATCH_HEADER : chunk;
        plog_walk_skip(&walk, &b);
    }
    plog_walk_fini(&walk);
    return e == ERR_NOTFOUND || plog_walk_is_damage(e) ? ERR_OK : e;
}

// Batches from a bucket are in memory already. What the listing does not reach is given back.
static void list_data(struct klisting *l, bool *ended)
{
    struct buf all = l->task.data;
    struct slice in = buf_slice(&all);
    struct kbatch b;
    for (bool more = true; more && has_room(l) && kbatch_next(&in, &b) == ERR_OK;) {
        more = add(l, &b, ended);
    }
    l->task.data = (struct buf){0};
    buf_put(&l->task.data, all.p, l->work.read.n);
    buf_fini(&all);
}

static enum err list(struct klisting *l, const struct plog_range *r)
{
    struct kwork *w = &l->work;
    bool *ended = mem_zalloc(w->read.aborted_n + 1);
    if (w->read.aborted_n) {
        qsort(w->read.aborted, w->read.aborted_n, sizeof(*w->read.aborted), compare_aborted);
    }
    enum err e = ERR_OK;
    if (r->file) {
        e = list_file(l, r, ended);
    } else {
        list_data(l, ended);
    }
    mem_free(ended);
    return e;
}

static enum err take_range(struct kstore_task *t, struct kwork *w, struct plog_range *r)
{
    enum err e = list((struct klisting *)t, r);
    r->n = w->read.n;
    if (e || !r->n || !r->file) {
        return e;
    }
    if (r->n >= FILE_MIN) {
        w->read.range = *r;
        *r = (struct plog_range){.fd = -1};
        return plog_range_warm(&w->read.range);
    }
    size_t got;
    e = plog_range_read(r, buf_reserve(&t->data, r->n), &got);
    return e ? e : got < r->n ? ERR_CUT : ERR_OK;
}

// ---- on the loop

static void free_listing(struct klisting *l)
{
    kreads_close(&l->rt->replicas->store->reads, &l->work.read.range);
    buf_fini(&l->task.data);
    mem_free(l->batches);
    mem_free(l);
}

static void forget(void *owner)
{
    struct klisting *l = owner;
    l->partition->listing = NULL;
    kloop_cancel(l->rt->loop, &l->timer);
    TAILQ_REMOVE(&l->rt->listings, l, link);
    l->rt->listings_n--;
    free_listing(l);
}

static void on_read(struct kstore_task *t)
{
    struct klisting *l = (struct klisting *)t;
    struct kshare_partition *p = l->partition;
    int16_t error = l->work.error;
    mem_free(l->work.read.aborted);
    if (p) {
        p->reading = NULL;
        kshare_partition_set_due(p);
    }
    // After these two errors the log has a new start, or a new local start.
    if (p && error && error != KERR_OFFSET_OUT_OF_RANGE &&
        error != KERR_OFFSET_MOVED_TO_TIERED_STORAGE) {
        kshare_partition_wake_all(p, error);
    }
    if (!p || error) {
        free_listing(l);
        return;
    }
    if (p->listing) {
        forget(p->listing);
    }
    p->listing = l;
    TAILQ_INSERT_TAIL(&l->rt->listings, l, link);
    l->rt->listings_n++;
    ktimer_init(&l->timer, forget, l);
    kloop_after(l->rt->loop, &l->timer, LIFE_MS);
}

void klisting_begin(struct kshare_partition *p, int64_t offset)
{
    must(!p->reading);
    struct klisting *l = p->reading = mem_alloc(sizeof(*l));
    *l = (struct klisting){.task = {.work = &l->work,
                                    .done = on_read,
                                    .take_range = take_range,
                                    .room = BYTES_MAX,
                                    .committed = p->config.reads_committed},
                           .rt = p->rt,
                           .partition = p,
                           .began = p->rt->env->now,
                           .records_max = WINDOWS_MAX * p->config.locks_max,
                           .from = offset,
                           .end = offset};
    kreplica_read_add(&l->task, p->replica, offset, kshare_partition_limit(p), BYTES_MAX);
    kreplica_read_one(&l->task);
}

void klisting_drop(struct kshare_partition *p)
{
    if (p->listing) {
        forget(p->listing);
    }
    if (p->reading) {
        p->reading->partition = NULL;
        p->reading = NULL;
    }
}

void klistings_trim(struct kshares *rt)
{
    for (struct klisting *l = TAILQ_FIRST(&rt->listings), *next; rt->listings_n > LISTINGS_MAX;
         l = next) {
        next = TAILQ_NEXT(l, link);
        forget(l);
    }
}

const struct kshare_batch *klisting_find(const struct klisting *l, int64_t offset)
{
    if (!l || offset < l->from || offset >= l->end || !l->batches_n) {
        return NULL;
    }
    int32_t low = 0, high = l->batches_n - 1;
    while (low < high) {
        int32_t middle = (low + high) / 2;
        if (l->batches[middle].end <= offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return &l->batches[low];
}

struct slice klisting_records(const struct klisting *l, uint32_t at, uint32_t n,
                              struct plog_range *file)
{
    const struct plog_range *all = &l->work.read.range;
    if (!all->file) {
        return slice_of(l->task.data.p + at, n);
    }
    *file = (struct plog_range){
        .file = plog_file_ref(all->file), .fd = all->fd, .at = all->at + at, .n = n};
    return (struct slice){NULL, n};
}
