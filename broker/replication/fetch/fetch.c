// SPDX-License-Identifier: Apache-2.0
//
// How a fetch gets its bytes. The steps, from the bottom of this file to its top:
//
//   kfetch_begin   finds the session, which has a slot for each partition, and queues the fetch
//   examine        finds the slots with readable records (fetch_slot.c)
//   begin_read     begins one read (read.h). The store finds the records in its cache or in the
//                  files (store/read.c)
//   on_read        responds (fetch_response.c) if there are min_bytes or a backlog. Otherwise it
//                  calls begin_wait
//   end_wait       queues the fetch for its last read, after enough appends or after max_wait_ms
#include "broker/replication/fetch/fetch.h"
#include "broker/replication/replica/manager.h"
#include "broker/replication/replica/read.h"

enum {
    // One fetch reads at most so many partitions of a session. The next one begins with the others.
    READS_MAX = 1024,
    SHORT_READ_BYTES = 256 * 1024, // the limit of a read while other reads hold much memory
    HOLD_OPENING_MS = 50,          // while logs wait to be opened, epochs begin all the time
    HOLD_MIN_MS = 2                // see on_epoch()
};

// ---- waiting

static void set_state(struct kfetch *f, enum kfetch_state to)
{
    bool follows = f->session->replica_id >= 0;
    if (f->state == KFETCH_DUE) {
        TAILQ_REMOVE(&f->rm->fetches->due, f, link);
    } else if (f->state == KFETCH_WAITING && follows) {
        TAILQ_REMOVE(&f->rm->fetches->followers, f, link);
    }
    f->state = to;
    if (to == KFETCH_DUE) {
        TAILQ_INSERT_TAIL(&f->rm->fetches->due, f, link);
    } else if (to == KFETCH_WAITING && follows) {
        TAILQ_INSERT_TAIL(&f->rm->fetches->followers, f, link);
    }
}

static void wake(struct kfetch *f)
{
    if (f->state == KFETCH_WAITING) {
        struct mono now = f->rm->env->now, end = now.ns < f->deadline.ns ? now : f->deadline;
        f->waited_ns += end.ns > f->wait_began.ns ? end.ns - f->wait_began.ns : 0;
        kloop_cancel(f->rm->loop, &f->timer);
        set_state(f, KFETCH_DUE);
    }
}

static void end_wait(struct kfetch *f)
{
    f->must_respond = true;
    wake(f);
}

static void on_timer(void *owner)
{
    end_wait(owner);
}

static void begin_wait(struct kfetch *f)
{
    ktimer_init(&f->timer, on_timer, f);
    kloop_at(f->rm->loop, &f->timer, f->deadline);
    f->has_waited = true;
    f->wait_began = f->rm->env->now;
    set_state(f, KFETCH_WAITING);
    if (f->available >= f->min_bytes) {
        end_wait(f);
    } else if (f->is_woken) {
        wake(f);
    }
}

static void wait_at_most(struct kfetch *f, int64_t ms)
{
    struct mono at = mono_add_ms(f->rm->env->now, ms);
    f->deadline = at.ns < f->deadline.ns ? at : f->deadline;
}

void kfetch_cancel(struct kfetch *f)
{
    f->is_cancelled = true;
    end_wait(f);
}

// Only the bytes are counted here. The records are read when there are enough of them.
static void on_change(struct kreplica *p)
{
    struct kslot *x;
    TAILQ_FOREACH (x, &p->slots, replica_link) {
        struct kfetch *f = x->session->fetch;
        int64_t added = kslot_take_new_bytes(x);
        kslot_set_dirty(x, true);
        if (!f || f->state == KFETCH_DUE) {
            continue;
        }
        f->available += added;
        if ((f->state == KFETCH_WAITING && f->available >= f->min_bytes) ||
            kslot_is_urgent(p->rm, x)) {
            end_wait(f);
        }
    }
}

static void on_stop(struct kreplica *p)
{
    for (struct kslot *x; (x = TAILQ_FIRST(&p->slots));) {
        kslot_attach(x, NULL);
        kslot_set_dirty(x, true);
        x->found.error = KERR_NOT_LEADER_OR_FOLLOWER; // for a read that is in flight
        if (x->session->fetch) {
            end_wait(x->session->fetch);
        }
    }
}

// A follower cannot add a partition to its session while its fetch waits here, and producers wait
// for that follower. It learns of the epoch at about the same time as this broker. So the fetches
// of followers return at once now, and wait longer as the epoch gets older.
static void on_epoch(struct kreplicas *rm)
{
    rm->fetches->led_since = rm->env->now;
    for (struct kfetch *f; (f = TAILQ_FIRST(&rm->fetches->followers));) {
        end_wait(f);
    }
}

void kfetches_init(struct kfetches *all, struct kreplicas *rm)
{
    rm->fetches = all;
    rm->hooks.on_change = on_change;
    rm->hooks.on_stop = on_stop;
    rm->hooks.on_epoch = on_epoch;
    ksessions_init(rm);
    TAILQ_INIT(&all->due);
    TAILQ_INIT(&all->followers);
}

// ---- the bucket

static void on_bucket(struct kremote_wait *w)
{
    struct kfetch *f = ((struct kslot *)((char *)w - offsetof(struct kslot, wait)))->session->fetch;
    if (f) {
        f->is_woken = true;
        wake(f);
    }
}

static enum kremote_poll poll_bucket(struct kfetch *f, struct kslot *x, struct kremote_read *q)
{
    int32_t max = x->request.partition_max_bytes;
    *q = (struct kremote_read){.offset = x->request.fetch_offset,
                               .max = max > 0 ? (size_t)max : 0,
                               .committed = f->session->committed,
                               .skips_markers = f->version < KFETCH_VERSION_FORMAT_2,
                               .keeps_empty = f->session->replica_id >= 0};
    x->wait.wake = on_bucket;
    return kreplica_read_poll(x->replica, q, &x->wait);
}

// Returns whether the slot waits. A failure is reported at the end of the wait, because clients
// would repeat the fetch without a pause.
static bool awaits_bucket(struct kfetch *f, struct kslot *x)
{
    struct kremote_read q;
    enum kremote_poll result = poll_bucket(f, x, &q);
    if (result == KREMOTE_READY || result == KREMOTE_LOCAL) {
        return false;
    }
    x->bucket_error = result == KREMOTE_FAILED ? q.error : x->bucket_error;
    x->found.error = x->bucket_error;
    x->found.has_records = false;
    return true;
}

// ---- reading

// Whether the budget has room for the records that would stay in memory until they are sent.
static bool has_memory(const struct kfetch *f)
{
    const struct kstore_task *t = &f->task;
    bool copies_files = f->copies_files && !f->is_cancelled;
    size_t bytes = t->data.n;
    for (int32_t i = 0; i < t->work_n; i++) {
        const struct kwork *w = &t->work[i];
        bool is_in_memory = w->read.tail.entry || w->read.source;
        bytes += is_in_memory || (copies_files && w->read.range.file) ? w->read.n : 0;
    }
    return f->session->replica_id >= 0 || bytes <= KBUDGET_SMALL ||
           !kbudget_responses_are_short(&f->rm->loop->budget);
}

// A read that has left records behind has met a limit of size or the end of a segment. Waiting adds
// nothing to it, and would slow down a reader that has a backlog.
static void on_read(struct kstore_task *t)
{
    struct kfetch *f = t->owner;
    bool may_send = has_memory(f);
    bool has_more = false;
    int64_t bytes = 0;
    f->rm->loop->budget.excess -= t->excess;
    f->rm->loop->budget.reads -= f->reserved;
    for (int32_t i = 0; i < t->work_n; i++) {
        struct kwork *w = &t->work[i];
        w->read.n = may_send ? w->read.n : 0;
        bytes += (int64_t)w->read.n;
        has_more |= w->read.has_more;
        w->read.tail.n = w->read.tail.entry ? w->read.n : 0;
        f->must_respond |= w->error != KERR_NONE;
    }
    if (f->must_respond || bytes >= f->min_bytes || (bytes && has_more)) {
        kfetch_respond(f);
        return;
    }
    kfetch_forget_records(f);
    f->available += bytes;
    begin_wait(f);
}

// Reserves memory for a consumer's read, and shortens the read if memory is scarce. All records
// count, because only the read shows which of them can be sent from their files.
static void reserve(struct kfetch *f)
{
    struct kstore_task *t = &f->task;
    size_t bytes = 0;
    for (int32_t i = 0; i < t->work_n && bytes < t->room; i++) {
        bytes += t->work[i].read.max;
    }
    bytes = bytes < t->room ? bytes : t->room;
    size_t max = kbudget_responses_max(&f->rm->loop->budget);
    bool is_short = f->rm->loop->budget.reads > max / 2;
    f->reserved = is_short && bytes > SHORT_READ_BYTES ? SHORT_READ_BYTES : bytes;
    f->rm->loop->budget.reads += f->reserved;
    t->all_excess = &f->rm->loop->budget.excess;
    t->all_excess_max = max / 4;
    t->room = f->reserved < bytes ? f->reserved : t->room;
}

// Reads the first n slots that have records. on_read() follows.
static void begin_read(struct kfetch *f, int32_t n)
{
    struct kstore_task *t = &f->task;
    *t = (struct kstore_task){.converts = f->version < KFETCH_VERSION_FORMAT_2,
                              .format = (int8_t)(f->version >= KFETCH_VERSION_FORMAT_1),
                              .work = arena_alloc(f->mem, (size_t)n * sizeof(*t->work)),
                              .owner = f,
                              .done = on_read,
                              .room = f->room,
                              .committed = f->session->committed,
                              .keeps_empty = f->session->replica_id >= 0,
                              .in_place = f->version >= KFETCH_VERSION_FORMAT_2};
    for (struct kslot *x = TAILQ_FIRST(&f->session->dirty); x && t->work_n < n;
         x = TAILQ_NEXT(x, dirty_link)) {
        int32_t max = x->request.partition_max_bytes;
        if (x->found.has_records) {
            x->found.read = kreplica_read_add(t, x->replica, x->request.fetch_offset, x->limit,
                                              max > 0 ? (size_t)max : 0);
        }
        if (x->found.has_records && x->found.is_remote) {
            struct kremote_read q;
            kreplica_read_take(&q, poll_bucket(f, x, &q), x->found.read);
        }
    }
    if (f->session->replica_id < 0) {
        reserve(f);
    }
    if (!kreplica_read_begin(f->rm, t)) {
        on_read(t);
    }
}

// ---- examining

static void throttle(struct kfetch *f, struct kslot *x)
{
    struct kthrottle *rate = &f->rm->throttles.sent;
    int64_t ms = kthrottle_wait_ms(rate, f->rm->env->now);
    if (ms) {
        x->found.has_records = false;
        wait_at_most(f, ms);
    } else {
        f->room = kthrottle_room(rate, f->room);
    }
}

// A request without a cached session can name a partition many times. The slots of one request are
// attached one after the other.
static bool is_repeated(const struct kslot *x)
{
    const struct kslot *before = x->replica ? TAILQ_PREV(x, kslots, replica_link) : NULL;
    return before && before->session == x->session;
}

// A consumer of one partition waits for its log, as with Kafka. It may take an empty response for
// the end of the records.
static bool is_alone(const struct kslot *x)
{
    const struct ksession *s = x->session;
    return s->replica_id < 0 && TAILQ_EMPTY(&s->clean) && TAILQ_FIRST(&s->dirty) == x &&
           !TAILQ_NEXT(x, dirty_link);
}

// Examines the dirty slots. An error or a redirect ends the wait, because the client must act.
static void examine(struct kfetch *f)
{
    struct kslot *x;
    int32_t n = 0;
    bool is_all_remote = f->session->replica_id < 0 && TAILQ_EMPTY(&f->session->clean) &&
                         !TAILQ_EMPTY(&f->session->dirty);
    f->is_woken = false;
    TAILQ_FOREACH (x, &f->session->dirty, dirty_link) {
        kslot_examine(f->rm, x);
        if (is_repeated(x)) {
            x->found.has_records = false;
            f->must_respond = true;
        }
        if (x->found.has_records && x->found.is_remote && awaits_bucket(f, x)) {
            continue;
        }
        is_all_remote = false;
        if (x->found.has_records && kslot_is_throttled(x)) {
            throttle(f, x);
        }
        if (x->found.has_records && kstore_is_held(&x->replica->log) && !is_alone(x)) {
            x->found.has_records = false; // the other partitions must not wait for it
            wait_at_most(f, KREPLICA_HELD_MS);
        }
        n += x->found.has_records;
        f->must_respond |= x->found.has_records && x->found.is_remote; // more are there at once
        f->must_respond |= x->found.error || x->found.preferred >= 0 ||
                           x->found.diverging.epoch >= 0 || kslot_is_urgent(f->rm, x);
    }
    if (is_all_remote && !f->has_waited && !f->is_cancelled) { // as in Kafka
        f->deadline = mono_add_ms(f->rm->env->now, f->rm->set->remote_fetch_wait_ms);
        f->min_bytes = INT64_MAX;
        f->must_respond = false;
    }
    if (n > READS_MAX && f->session->cache) {
        n = READS_MAX;
        f->must_respond = true;
    }
    if (f->session->replica_id >= 0) {
        int64_t least_ms = kopener_has_backlog(f->rm->store) ? HOLD_OPENING_MS : HOLD_MIN_MS;
        wait_at_most(f, least_ms + mono_diff_ms(f->rm->env->now, f->rm->fetches->led_since) / 4);
    }
    f->available = 0;
    set_state(f, KFETCH_READING);
    if (n && !f->is_cancelled) {
        begin_read(f, n);
    } else if (f->must_respond) {
        kfetch_respond(f);
    } else {
        begin_wait(f);
    }
}

void kfetches_run(struct kreplicas *rm)
{
    for (struct kfetch *f; (f = TAILQ_FIRST(&rm->fetches->due));) {
        examine(f);
    }
}

bool kfetches_are_due(const struct kreplicas *rm)
{
    return !TAILQ_EMPTY(&rm->fetches->due);
}

// ---- beginning

static int64_t limit_of(const struct fetch_request *q)
{
    for (int32_t i = 0; i < q->topics_n; i++) {
        for (int32_t k = 0; k < q->topics[i].partitions_n; k++) {
            if (q->topics[i].partitions[k].partition_max_bytes > KLIMIT_FETCH_BYTES) {
                return KLIMIT_BULK_FETCH_BYTES;
            }
        }
    }
    return KLIMIT_FETCH_BYTES;
}

int16_t kfetch_begin(struct kreplicas *rm, struct kfetch *f)
{
    const struct fetch_request *q = f->request;
    int16_t error;
    must(f->done);
    f->rm = rm;
    struct ksession *s = f->session = ksession_begin(f, &error);
    if (!s) {
        return error;
    }
    int64_t room = q->max_bytes < rm->set->fetch_max ? q->max_bytes : rm->set->fetch_max;
    room = room < f->quota_bytes ? room : f->quota_bytes;
    int64_t limit = limit_of(q);
    bool is_empty = TAILQ_EMPTY(&s->dirty) && TAILQ_EMPTY(&s->clean);
    f->state = KFETCH_DUE;
    f->deadline = mono_add_ms(rm->env->now, q->max_wait_ms);
    f->must_respond = q->max_wait_ms <= 0 || q->min_bytes <= 0 || is_empty;
    f->room = room > limit ? (size_t)limit : room > 0 ? (size_t)room : 0;
    f->min_bytes = f->room && q->min_bytes > (int64_t)f->room ? (int64_t)f->room : q->min_bytes;
    TAILQ_INSERT_TAIL(&rm->fetches->due, f, link);
    return KERR_NONE;
}
