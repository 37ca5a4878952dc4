// SPDX-License-Identifier: Apache-2.0
//
// Tasks that read. The log lane finds where each partition's records begin. If all of them are in
// the page cache, it also ends the task, which costs no second hand-over. Else the task goes to the
// lane for reads, and nothing that is appended waits for the disk. There it may turn out that a
// search has to go on in the next segment. Then the task begins again on the log lane.
#include "base/mem.h"
#include "broker/log/old_format.h"
#include "broker/store/store.h"
#include "broker/wire/batch.h"

enum {
    READ_MIN = 64 * 1024, // of a task's buffer
    FILE_MIN = 16 * 1024  // fewer bytes are copied, which costs less than one more system call
};

// ---- on a lane

static bool is_pending(const struct kwork *w)
{
    return !w->read.found && !w->error;
}

static bool has_pending(const struct ktask *t)
{
    for (int32_t i = 0; i < t->work_n; i++) {
        if (is_pending(&t->work[i])) {
            return true;
        }
    }
    return false;
}

// The offset behind these batches if they have no records, as compaction leaves them; else -1.
static int64_t end_of_empty(struct slice in)
{
    int64_t end = -1;
    struct kbatch b;
    while (in.n && kbatch_peek(in, &b) == ERR_OK && b.bytes.n <= in.n) {
        if (!kbatch_is_empty(&b)) {
            return -1;
        }
        end = kbatch_last_offset(&b) + 1;
        in = slice_skip(in, b.bytes.n);
    }
    return end;
}

// Copies the batches of a range into the task's data.
static enum err copy(struct ktask *t, struct kwork *w, const struct plog_range *r, int64_t *next)
{
    size_t at = t->data.n, n;
    buf_grow(&t->data, r->n > READ_MIN ? r->n : READ_MIN);
    enum err e = plog_range_read(r, t->data.p + at, &n);
    if (!e && n) {
        t->data.n = at + n;
        w->read.at = at;
        w->read.n = n;
        *next = end_of_empty(slice_of(t->data.p + at, n));
    }
    return e;
}

// Replaces the batches that were just copied by what an old consumer can read. What is decompressed
// takes room in the task, too, which bounds the work for one request.
static int16_t convert(struct ktask *t, struct kwork *w, size_t max, int64_t *next)
{
    struct slice batches = slice_of(t->data.p + w->read.at, w->read.n);
    struct buf messages = {0};
    size_t unpacked;
    enum err e = plog_to_old(batches, t->format, w->read.offset, max, &messages, &unpacked);
    t->room -= unpacked < t->room ? unpacked : t->room;
    *next = -1;
    struct kbatch b;
    while (!e && !messages.n && kbatch_next(&batches, &b) == ERR_OK) {
        *next = kbatch_last_offset(&b) + 1; // it would fetch the same markers for ever
    }
    t->data.n = w->read.at;
    w->read.n = messages.n;
    buf_put_slice(&t->data, buf_slice(&messages));
    buf_fini(&messages);
    t->has_records |= e && unpacked; // no further batch is decompressed without room
    return e ? KERR_CORRUPT_MESSAGE : KERR_NONE;
}

// Whether a copy must wait for a later fetch, because it may exceed its room and others have done
// so.
static bool lacks_memory(const struct ktask *t, const struct plog_range *r, size_t max)
{
    return t->all_excess && (r->n > max || t->converts) &&
           *t->all_excess >= KLIMIT_RESPONSES_BYTES / 4;
}

static void count_excess(struct ktask *t, size_t copied, size_t max)
{
    if (t->all_excess && copied > max) {
        t->excess += copied - max;
        *t->all_excess += copied - max;
    }
}

// Ends the search of one partition, and takes what was found. Goes on behind batches without
// records: librdkafka takes an answer that has nothing else for one whose first record did not fit.
static void take(struct ktask *t, struct kwork *w)
{
    struct plog_range r;
    int64_t next;
    size_t max = w->read.max < t->room ? w->read.max : t->room;
    size_t before = t->data.n;
    w->error = plog_seek_end(&w->read.seek, max, !t->has_records, &r, &next);
    // With what was aborted goes where the records end, which only the batches tell.
    if (t->from_files && !r.empty && r.n >= FILE_MIN && !w->read.aborted_n) {
        if (plog_range_warm(&r)) {
            w->error = KERR_KAFKA_STORAGE_ERROR;
        } else {
            w->read.n = r.n;
            w->read.range = r;
            r = (struct plog_range){.fd = -1};
        }
    } else if (r.n && lacks_memory(t, &r, max)) {
        w->read.n = 0;
    } else if (r.n && copy(t, w, &r, &next)) {
        w->error = KERR_KAFKA_STORAGE_ERROR;
    } else if (r.n && w->read.n && t->converts) {
        w->error = convert(t, w, max, &next);
    }
    count_excess(t, t->data.n - before, max);
    plog_range_free(&r);
    w->read.next = next;
    w->read.found = next < 0;
    if (w->read.found) {
        t->has_records |= w->read.n > 0;
        t->room -= w->read.n < t->room ? w->read.n : t->room;
    }
}

static void take_all(struct ktask *t)
{
    for (int32_t i = 0; i < t->work_n; i++) {
        if (is_pending(&t->work[i])) {
            take(t, &t->work[i]);
        }
    }
}

static void add_aborted(void *ctx, int64_t producer_id, int64_t first_offset)
{
    struct kwork *w = ctx;
    mem_grow((void **)&w->read.aborted, &w->read.aborted_cap, w->read.aborted_n + 1,
             sizeof(*w->read.aborted));
    w->read.aborted[w->read.aborted_n++] = (struct kaborted){producer_id, first_offset};
}

static int16_t begin_search(const struct ktask *t, struct kwork *w)
{
    struct plog *log = w->log->plog;
    struct plog_seek *s = &w->read.seek;
    if (!log) {
        return KERR_KAFKA_STORAGE_ERROR;
    }
    int16_t error = s->damaged ? plog_seek_pass_damage(log, s, &w->read.next) : KERR_NONE;
    int64_t from = w->read.next > w->read.offset ? w->read.next : w->read.offset;
    error = error ? error : plog_seek_begin(log, from, w->read.limit, s);
    w->read.aborted_n = 0;
    size_t max = w->read.max < t->room ? w->read.max : t->room;
    return error || !t->committed ? error : plog_seek_aborted(log, s, max, add_aborted, w);
}

void kreads_begin(struct ktask *t)
{
    while (!t->cold && has_pending(t)) {
        for (int32_t i = 0; i < t->work_n; i++) {
            struct kwork *w = &t->work[i];
            if (!is_pending(w)) {
                continue;
            }
            w->error = begin_search(t, w);
            t->cold |= !w->error && (t->converts || plog_seek_is_cold(&w->read.seek, w->read.max));
        }
        if (!t->cold) {
            take_all(t);
        }
    }
}

static void run(struct env_job *job)
{
    struct kreads *r = job->owner;
    struct ktask *t;
    for (size_t i = 0; i < r->closing_n; i++) {
        plog_range_free(&r->closing[i]);
    }
    r->closing_n = 0;
    TAILQ_FOREACH (t, &r->running, link) {
        take_all(t);
    }
}

// ---- on the core thread

void kreads_init(struct kreads *r, struct env *env)
{
    *r = (struct kreads){.env = env, .job = {.run = run, .owner = r}};
    TAILQ_INIT(&r->next);
    TAILQ_INIT(&r->running);
}

void kreads_fini(struct kreads *r)
{
    must(kreads_is_idle(r));
    mem_free(r->closing);
    mem_free(r->to_close);
}

bool kreads_is_idle(const struct kreads *r)
{
    return !r->runs && TAILQ_EMPTY(&r->next) && r->to_close_n == 0;
}

void kreads_put(struct kreads *r, struct ktask *t)
{
    TAILQ_INSERT_TAIL(&r->next, t, link);
}

void kreads_close(struct kreads *r, struct plog_range *range)
{
    if (!plog_range_try_free(range)) {
        mem_grow((void **)&r->to_close, &r->to_close_cap, r->to_close_n + 1, sizeof(*r->to_close));
        r->to_close[r->to_close_n++] = *range;
        *range = (struct plog_range){.fd = -1};
    }
}

void kreads_turn(struct kreads *r)
{
    if (r->runs || kreads_is_idle(r)) {
        return;
    }
    struct plog_range *v = r->closing;
    size_t cap = r->closing_cap;
    r->closing = r->to_close;
    r->closing_n = r->to_close_n;
    r->closing_cap = r->to_close_cap;
    r->to_close = v;
    r->to_close_n = 0;
    r->to_close_cap = cap;
    TAILQ_CONCAT(&r->running, &r->next, link);
    r->runs = true;
    r->env->ops->job(r->env, ENV_LANE_READ, &r->job);
}

struct ktask *kreads_take_done(struct kreads *r, bool *again)
{
    struct ktask *t = TAILQ_FIRST(&r->running);
    r->runs = t != NULL;
    if (t) {
        TAILQ_REMOVE(&r->running, t, link);
        t->cold = false;
        *again = has_pending(t);
    }
    return t;
}

static bool reads(const struct ktasks *tasks, const struct kstore_log *l)
{
    const struct ktask *t;
    TAILQ_FOREACH (t, tasks, link) {
        for (int32_t i = 0; t->op == KTASK_READ && i < t->work_n; i++) {
            if (t->work[i].log == l) {
                return true;
            }
        }
    }
    return false;
}

bool kreads_are_in_the_way(const struct kstore *s, const struct ktask *t)
{
    const struct kstore_log *l = t->work->log;
    return (t->op == KTASK_CLOSE || t->op == KTASK_DELETE) &&
           (reads(&s->next, l) || reads(&s->reads.next, l) || reads(&s->reads.running, l));
}
