// SPDX-License-Identifier: Apache-2.0
//
// How a fetch gets its bytes: tasks of type KSTORE_READ. Each partition is read in two steps.
//
//   1. kreads_search(), in a job of the log, finds the segment that has the offset.
//   2. read_partition() finds the batches in that segment. It leaves a large range in its file, to
//      be sent from there, and copies a small range into the task.
//
// Step 2 is one job for all partitions of the task, which does not have their logs. It is short if
// they are in the page cache. Conversions to old formats need much memory, so they run on the read
// lane, one at a time. If a search has to continue in the next segment, it returns to step 1.
//
// A partition whose batches are in the cache (tail.h) needs no search. If that is true of all, the
// task needs no job at all. One with bytes from a bucket needs step 1 only for aborted
// transactions.
//
// The kernel sends a range from its file without a look at the bytes. So step 2 first verifies a
// consumer's range, as long as that stays within a rate. A consumer that has got a bad checksum
// reads the same place again, and such reads may overdraw the rate.
//
// Consumers do not get the batches without records that compaction leaves. kafka-go panics at two
// in a row, and librdkafka takes a response that has only such batches for one whose first record
// did not fit. So a range that has any is copied without them. The exception is the last batch
// below the limit, without which a consumer would never reach the end of the log.
#include <stdatomic.h>

#include "base/hash.h"
#include "base/mem.h"
#include "broker/storage/batch/old_format.h"
#include "broker/storage/log/holes.h"
#include "broker/storage/log/tiered.h"
#include "broker/storage/store/store.h"
#include "broker/wire/batch.h"

enum {
    READ_MIN = 64 * 1024,   // of a task's buffer
    READ_WEIGHT = 8 * 1024, // of one partition
    FILE_MIN = 16 * 1024    // fewer bytes are copied, which costs less than one more system call
};

enum { CHECK_BYTES_PER_MS = 8 * 1024, CHECK_BURST = 64 * 1024 * 1024 };

static size_t smaller(size_t a, size_t b)
{
    return a < b ? a : b;
}

static bool is_pending(const struct kwork *w)
{
    return !w->read.found && !w->error;
}

// ---- step 1

void kreads_add_aborted(void *work, int64_t producer_id, int64_t first_offset)
{
    struct kwork *w = work;
    mem_grow((void **)&w->read.aborted, &w->read.aborted_cap, w->read.aborted_n + 1,
             sizeof(*w->read.aborted));
    w->read.aborted[w->read.aborted_n++] = (struct kaborted){producer_id, first_offset};
}

static int16_t begin_search(const struct kstore_task *t, struct kwork *w)
{
    struct plog *log = w->log->plog;
    struct plog_seek *s = &w->read.seek;
    int64_t from = w->read.next > w->read.offset ? w->read.next : w->read.offset;
    int64_t limit = w->read.limit;
    w->read.aborted_n = 0;
    w->read.is_at_hole = !plog_limit_to_hole(log, from, &limit);
    w->read.hole_at = limit < w->read.limit ? limit : 0;
    if (w->read.is_at_hole || (s->damaged && !plog_seek_is_stale(log, s))) {
        return KERR_KAFKA_STORAGE_ERROR;
    }
    int16_t error = plog_seek_begin(log, from, limit, s);
    if (error || !t->committed) {
        return error;
    }
    return plog_seek_aborted(log, s, smaller(w->read.max, t->room), kreads_add_aborted, w);
}

void kreads_search(struct kwork *w)
{
    if (w->read.source) {
        w->error = plog_each_aborted_since(w->log->plog, w->read.source->aborts_from, w->read.limit,
                                           kreads_add_aborted, w);
        return;
    }
    w->error = begin_search(w->task, w);
    w->read.cold = !w->error && plog_seek_is_cold(&w->read.seek, w->read.max);
}

// ---- step 2

// Returns the offset after the last batch, or -1 if there is none.
static int64_t end_of(struct slice batches)
{
    int64_t end = -1;
    for (struct kbatch b; batches.n && kbatch_next(&batches, &b) == ERR_OK;) {
        end = kbatch_last_offset(&b) + 1;
    }
    return end;
}

// Removes the batches without records that end below the limit, and returns the bytes that are
// left. *end is the offset after the last batch, whether that is left or not. A count of
// zero may be damage, which the reader must meet.
static size_t drop_empty(uint8_t *batches, size_t n, int64_t limit, int64_t *end)
{
    struct slice in = slice_of(batches, n);
    size_t left = 0;
    for (struct kbatch b; in.n && kbatch_next(&in, &b) == ERR_OK;) {
        *end = kbatch_last_offset(&b) + 1;
        if (kbatch_is_empty(&b) && *end < limit && kbatch_crc_is_valid(&b)) {
            continue;
        }
        if (b.bytes.p != batches + left) {
            memmove(batches + left, b.bytes.p, b.bytes.n);
        }
        left += b.bytes.n;
    }
    return left;
}

static int64_t count_messages(struct slice all, int8_t format_max)
{
    int64_t n = 0;
    for (struct kbatch b; all.n && kbatch_next(&all, &b) == ERR_OK && b.magic <= format_max;) {
        n++;
    }
    return n;
}

// Replaces the batches that were just copied by messages of an old format. Decompressed bytes count
// against the task's room, too, which bounds the work for one request.
static int16_t convert(struct kstore_task *t, struct kwork *w, size_t max)
{
    struct slice batches = slice_of(t->data.p + w->read.at, w->read.n);
    struct buf messages = {0};
    size_t unpacked;
    enum err e = plog_to_old(batches, t->format, w->read.offset, max, &messages, &unpacked);
    t->room -= smaller(unpacked, t->room);
    int64_t added =
        count_messages(buf_slice(&messages), t->format) - count_messages(batches, t->format);
    w->read.converted = added > 0 ? added : 0;
    int64_t end = end_of(batches);
    w->read.next = e || messages.n ? -1 : end; // or the consumer fetches these markers for ever
    w->read.has_more |= end_of(buf_slice(&messages)) < end;
    t->data.n = w->read.at;
    w->read.n = messages.n;
    buf_put_slice(&t->data, buf_slice(&messages));
    buf_fini(&messages);
    t->has_records |= e && unpacked; // no further batch is decompressed without room
    return e ? KERR_CORRUPT_MESSAGE : KERR_NONE;
}

static bool lacks_memory(const struct kstore_task *t, bool exceeds)
{
    return t->all_excess && (exceeds || t->converts) && *t->all_excess >= t->all_excess_max;
}

// Takes the batches that were just copied to the end of the task's data.
static void take_copied(struct kstore_task *t, struct kwork *w, size_t at, size_t max)
{
    w->read.at = at;
    w->read.n = t->data.n - at;
    if (w->read.n && t->converts) {
        w->error = convert(t, w, max);
    }
    if (t->all_excess && t->data.n > at + max) {
        t->excess += t->data.n - at - max;
        *t->all_excess += t->data.n - at - max;
    }
}

// Step 1 reports the damage, unless the log was truncated meanwhile.
static void note_damage(struct kwork *w)
{
    w->error = KERR_NONE;
    w->read.seek.damaged = true;
    w->read.next = w->read.seek.offset;
}

static bool is_worth_a_check(const struct kstore_task *t, const struct kwork *w,
                             const struct plog_range *r)
{
    struct kread_checks *c = t->checks;
    if (t->keeps_empty) { // a follower checks what it gets
        return false;
    }
    if (c->credit <= 0 || !c->takes_any) {
        const int64_t place[] = {w->read.seek.offset, w->read.seek.base, (int64_t)r->at};
        uint64_t hash = hash_bytes(0, slice_of(place, sizeof(place)));
        _Atomic uint32_t *recent = &c->recent[hash % KREADS_RECENT];
        uint32_t tag = (uint32_t)(hash >> 32);
        if (atomic_exchange(recent, tag) != tag || c->credit <= -CHECK_BURST) {
            return false;
        }
    }
    c->credit -= (int64_t)r->n;
    return true;
}

// The search continues if the range has only batches that the reader does not get.
static void copy_range(struct kstore_task *t, struct kwork *w, const struct plog_range *r,
                       size_t max)
{
    if (lacks_memory(t, r->n > max)) {
        w->read.n = 0; // memory is short, so a later fetch gets these records
        return;
    }
    size_t at = t->data.n, n;
    buf_grow(&t->data, r->n > READ_MIN ? r->n : READ_MIN);
    const struct plog_seek *s = &w->read.seek;
    enum err e = plog_range_read(r, t->data.p + at, &n);
    if (t->verifies || s->indexed || is_worth_a_check(t, w, r)) {
        n = plog_sound_bytes(slice_of(t->data.p + at, n), s->end);
    }
    if (e || n == 0) {
        note_damage(w);
        return;
    }
    int64_t end = -1;
    w->read.has_more |= n < r->n;
    n = t->keeps_empty ? n : drop_empty(t->data.p + at, n, w->read.limit, &end);
    t->data.n = at + n;
    w->read.next = n ? -1 : end;
    take_copied(t, w, at, max);
}

static void read_source(struct kstore_task *t, struct kwork *w, size_t max)
{
    struct kread_source *s = w->read.source;
    bool first_whole = !t->has_records && !lacks_memory(t, true);
    struct ktier_wish wish = {.limit = w->read.limit, .keeps_empty = t->keeps_empty};
    s->is_damaged =
        !lacks_memory(t, false) && !ktier_span_check(&s->span, &wish, &s->cursor, max, first_whole);
    size_t at = t->data.n, n = (size_t)(s->cursor.at - s->span.at);
    if (s->is_damaged) {
        w->error = KERR_UNKNOWN_SERVER_ERROR;
    } else if (t->in_place) {
        w->read.n = n;
    } else if (n) {
        ktier_span_copy(&s->span, s->span.at, buf_reserve(&t->data, n), n);
        if (t->take_range) {
            struct plog_range none = {.fd = -1, .n = n};
            w->error = t->take_range(t, w, &none) ? KERR_KAFKA_STORAGE_ERROR : KERR_NONE;
        } else {
            take_copied(t, w, at, max);
        }
    }
    w->read.next = -1;
}

// Leaves the range in its file, unless batches have to be taken out of it.
static void send_range(struct kstore_task *t, struct kwork *w, struct plog_range *r, size_t max)
{
    if (plog_range_warm(r)) {
        w->error = KERR_KAFKA_STORAGE_ERROR;
    } else if (!t->keeps_empty && !plog_range_trim(r, &w->read.seek)) {
        copy_range(t, w, r, max);
    } else {
        w->read.n = r->n;
        w->read.range = *r;
        *r = (struct plog_range){.fd = -1};
    }
}

static void read_file(struct kstore_task *t, struct kwork *w, size_t max)
{
    struct plog_range r;
    w->error = plog_seek_end(&w->read.seek, max, !t->has_records, &r, &w->read.next);
    w->read.has_more = w->read.seek.has_more;
    // After a gap of compaction the reader must meet the hole, or it takes that for the end.
    if (w->read.hole_at && !w->error && !r.n && !w->read.has_more && w->read.next < 0) {
        w->read.next = w->read.hole_at;
    }
    size_t found = r.n;
    // A response with aborted transactions needs the last offset, which only the batches have.
    bool is_sent = t->in_place && !r.empty && r.n >= FILE_MIN && !w->read.aborted_n;
    if (r.n && (is_sent || t->take_range) && is_worth_a_check(t, w, &r) &&
        plog_range_check(&r, w->read.seek.end)) {
        w->error = KERR_KAFKA_STORAGE_ERROR;
    } else if (t->take_range && r.n) {
        w->error = t->take_range(t, w, &r) ? KERR_KAFKA_STORAGE_ERROR : KERR_NONE;
    } else if (is_sent) {
        w->read.has_more |= r.n < found;
        send_range(t, w, &r, max);
    } else if (r.n) {
        copy_range(t, w, &r, max);
    }
    if (w->error == KERR_KAFKA_STORAGE_ERROR) {
        note_damage(w);
    }
    plog_range_free(&r);
}

static void read_partition(struct kstore_task *t, struct kwork *w)
{
    size_t max = smaller(w->read.max, t->room);
    if (w->read.tail.entry) {
        struct ktail_span fitting = w->read.tail;
        ktail_shorten(&fitting, max, !t->has_records);
        w->read.n = fitting.n;
        w->read.has_more = fitting.n < w->read.tail.n;
    } else if (w->read.source) {
        read_source(t, w, max);
    } else {
        read_file(t, w, max);
    }
    w->read.found = w->read.tail.entry || w->read.next < 0;
    if (w->read.found) {
        t->has_records |= w->read.n > 0;
        t->room -= smaller(w->read.n, t->room);
    }
}

static void read_pending(struct kstore_task *t)
{
    for (int32_t i = 0; i < t->work_n; i++) {
        if (is_pending(&t->work[i])) {
            read_partition(t, &t->work[i]);
        }
    }
}

static void run_task(struct env_job *job)
{
    read_pending(kstore_task_of_job((struct kstore_job *)job));
}

static void run_lane(struct env_job *job)
{
    struct kreads *r = (struct kreads *)job;
    struct kstore_task *t;
    for (size_t i = 0; i < r->closing.n; i++) {
        plog_range_free(&r->closing.v[i]);
    }
    r->closing.n = 0;
    TAILQ_FOREACH (t, &r->running, link) {
        read_pending(t);
    }
}

// ---- the cache

// Compaction may change the segments before the active one.
static bool find_cached(const struct kstore *s, struct kstore_task *t, struct kwork *w)
{
    struct kqueue *q = w->log->queue;
    bool is_current = !q->state.failed && w->read.offset >= q->state.start &&
                      w->read.offset >= q->state.active_base;
    w->read.tail = ktail_find(&s->tails, &q->tail, w->read.offset, is_current ? w->read.limit : -1,
                              &t->cache.oldest);
    return w->read.tail.entry;
}

// env copies what a socket does not take of the cache, but a range of a file needs no memory. So
// consumers go to the files well before slow ones can make memory short.
bool kstore_may_use_cache(const struct kstore *s, const struct kstore_task *t)
{
    const struct kbudget *budget = &s->loop->budget;
    return t->in_place &&
           (!t->all_excess || budget->responses <= kbudget_responses_max(budget) / 4);
}

bool kstore_read_cached(const struct kstore *s, struct kstore_task *t)
{
    bool may = kstore_may_use_cache(s, t);
    t->op = KSTORE_READ;
    t->cache = (struct kread_cache){.is_searched = true};
    for (struct kwork *w = t->work; may && w < t->work + t->work_n; w++) {
        if (is_pending(w) && !w->read.source) {
            (*(find_cached(s, t, w) ? &t->cache.hits : &t->cache.misses))++;
        }
    }
    if (t->cache.hits == t->work_n) {
        read_pending(t);
    }
    return t->cache.hits == t->work_n;
}

// ---- on the loop

bool kstore_read(struct kstore *s, struct kstore_task *t)
{
    must(!t->pin);
    if (!t->cache.is_searched) {
        kstore_read_cached(s, t);
    }
    t->cache.is_searched = false;
    ktail_pin(t->pin = t->cache.oldest);
    s->tails.hits += t->cache.hits;
    s->tails.misses += t->cache.misses;
    if (t->cache.hits == t->work_n) {
        return false;
    }
    kstore_put(s, t);
    return true;
}

static void on_read(struct kstore *s, struct kstore_task *t)
{
    for (struct kwork *w = t->work; w < t->work + t->work_n; w++) {
        if (is_pending(w)) {
            t->left++;
            kqueue_put(s, w);
        }
    }
    if (t->left) {
        return;
    }
    for (struct kwork *w = t->work; w < t->work + t->work_n; w++) {
        w->log->queue->users--;
        if (w->read.source) {
            w->read.source->on_read(w->read.source);
        }
        if (w->read.source && !t->in_place) {
            kreads_release(&w->read.source);
        }
    }
    kstore_end_task(s, t);
}

static void on_task_job(struct kstore *s, struct kstore_job *j)
{
    on_read(s, kstore_task_of_job(j));
}

bool kreads_needs_search(const struct kwork *w)
{
    const struct kread_source *s = w->read.source;
    return is_pending(w) && !w->read.tail.entry && (!s || s->aborts_from >= 0);
}

static void earn_checks(const struct kstore *s, struct kread_checks *c)
{
    int64_t ms = mono_diff_ms(s->env->now, c->earned_at), lack = CHECK_BURST - c->credit;
    if (ms > 0 || !c->earned_at.ns) {
        bool fills = !c->earned_at.ns || ms > lack / CHECK_BYTES_PER_MS;
        c->credit += fills ? lack : ms * CHECK_BYTES_PER_MS;
        c->earned_at = s->env->now;
        c->takes_any = s->set->scrub_interval_ms > 0;
    }
}

void kreads_on_found(struct kstore *s, struct kstore_task *t)
{
    t->checks = &s->reads.checks;
    earn_checks(s, t->checks);
    if (t->converts) {
        TAILQ_INSERT_TAIL(&s->reads.next, t, link);
        return;
    }
    bool is_cold = false;
    size_t weight = 0;
    for (int32_t i = 0; i < t->work_n; i++) {
        is_cold |= is_pending(&t->work[i]) && t->work[i].read.cold;
        weight += t->work[i].read.tail.entry ? 0 : READ_WEIGHT;
        weight += t->work[i].read.source ? t->work[i].read.source->span.n : 0;
    }
    t->job = (struct kstore_job){.job = {.run = run_task, .weight = weight}, .done = on_task_job};
    kstore_spawn(s, is_cold ? ENV_WORK_READ : env_work_of(t->job.job.weight), &t->job);
}

static void on_lane_job(struct kstore *s, struct kstore_job *j)
{
    (void)j;
    for (struct kstore_task *t; (t = TAILQ_FIRST(&s->reads.running));) {
        TAILQ_REMOVE(&s->reads.running, t, link);
        on_read(s, t);
    }
    s->reads.runs = false;
}

void kreads_init(struct kreads *r)
{
    *r = (struct kreads){.job = {.job.run = run_lane, .done = on_lane_job}};
    TAILQ_INIT(&r->next);
    TAILQ_INIT(&r->running);
}

void kreads_fini(struct kreads *r)
{
    mem_free(r->closing.v);
    mem_free(r->to_close.v);
}

bool kreads_is_idle(const struct kreads *r)
{
    return !r->runs && TAILQ_EMPTY(&r->next) && r->to_close.n == 0;
}

void kreads_close(struct kreads *r, struct plog_range *range)
{
    struct kranges *to = &r->to_close;
    if (!plog_range_try_free(range)) {
        mem_grow((void **)&to->v, &to->cap, to->n + 1, sizeof(*to->v));
        to->v[to->n++] = *range;
        *range = (struct plog_range){.fd = -1};
    }
}

void kreads_release(struct kread_source **sources)
{
    for (struct kread_source *s; (s = *sources);) {
        *sources = s->next;
        s->release(s);
    }
}

void krecords_fini(struct kstore *s, struct krecords *records)
{
    for (int32_t i = 0; i < records->ranges_n; i++) {
        kreads_close(&s->reads, &records->ranges[i]);
    }
    kreads_release(&records->sources);
    buf_fini(&records->data);
    ktail_unpin(&records->pin);
}

void kreads_turn(struct kstore *s)
{
    struct kreads *r = &s->reads;
    if (r->runs || kreads_is_idle(r)) {
        return;
    }
    struct kranges empty = r->closing;
    r->closing = r->to_close;
    r->to_close = empty;
    TAILQ_CONCAT(&r->running, &r->next, link);
    r->runs = true;
    kstore_put_on_lane(s, ENV_LANE_READ, &r->job);
}
