// SPDX-License-Identifier: Apache-2.0
//
//   BORROWS -> WAITS -> READS or LOOKS_UP -> WRITES -> WAITS, until the bucket has no more
#include "broker/replication/backup/extend.h"

#include "base/crc32c.h"
#include "base/log_rate.h"
#include "broker/config/remote.h"
#include "broker/metadata/leaders.h"
#include "broker/replication/backup/extend_plan.h"
#include "broker/replication/backup/shelf.h"
#include "broker/replication/replica/lifecycle.h"
#include "broker/storage/log/remove.h"
#include "broker/storage/log/tiered.h"
#include "broker/storage/producers/producers.h"

enum {
    ANSWER_MS = 3000,         // without any answer of the store, the replicas lead as they are
    SLOW_BYTES_PER_MS = 1000, // a read gets more time for its size
    FRESH_MS = 1000,          // the points may be listed so long before an extension
    POLL_MS = 20,             // for the lists of segments, and for a slot
    NEAR_BYTES = 4 << 20      // extents that begin in the same part of a pack share a request
};

struct kextension {
    struct kstore_task task; // first
    struct kwork work;
    TAILQ_ENTRY(kextension) link; // while it has a replica
    struct kbackups *all;
    struct kreplica *replica; // NULL: it is freed when its task ends
    struct kreplica_watch watch;
    enum { BORROWS, WAITS, READS, LOOKS_UP, WRITES } state;
    struct mono since;
    struct kshelf_loan loan; // of the newest point
    int64_t first_end, searched_end;
    bool lacks_records; // the bucket has shown that

    // Of the current step.
    struct kextend_step step;
    struct kextend_read *read;
    struct klookup *lookup;
    struct plog_epochs epochs; // of the segment
    struct buf producers;      // a snapshot at the offset `at`, or empty if none is known
    int64_t at;
    struct kremoval removal;
    int32_t last_epoch; // of the log's last record
    bool is_compacted, is_alone;
};

// A range of a pack. It has a slot until the last extension has appended its part.
struct kextend_read {
    struct ktransfer transfer; // first
    LIST_ENTRY(kextend_read) link;
    int64_t round, nonce, at, end;
    uint8_t *bytes;
    int32_t users; // the transfer, and the extensions that write
};

// ---- in transfers and jobs

static enum err read_range(struct ktransfer *t)
{
    struct kextend_read *r = (struct kextend_read *)t;
    const char *prefix = ((struct kbackups *)t->owner)->remote->conf->prefix;
    struct arena mem = {0};
    r->bytes = mem_alloc((size_t)(r->end - r->at));
    enum err e = kbucket_get_range(&t->call, kpoint_pack_fmt(&mem, prefix, r->round, r->nonce),
                                   (uint64_t)r->at, r->bytes, (size_t)(r->end - r->at));
    arena_fini(&mem);
    return e;
}

static enum err remove_at(const struct kextension *x, enum kremoval_reason reason, int64_t offset,
                          int64_t bound)
{
    struct kremoval r = x->removal;
    r.reason = reason;
    r.offset = offset;
    r.bound = bound;
    return plog_remove(x->work.log->plog, &r);
}

// A truncation at the end drops an epoch without records, to which the batches would count.
static enum err cut_tail(const struct kextension *x)
{
    struct plog_state s = plog_state(x->work.log->plog);
    bool diverges = x->step.cut < s.end || s.leader_epoch != x->last_epoch;
    return diverges ? remove_at(x, KREMOVAL_DIVERGED, x->step.cut, 0) : ERR_OK;
}

static enum err go_on_behind_segment(const struct kextension *x)
{
    struct kremoval r = x->removal;
    r.reason = KREMOVAL_REFILLED;
    r.offset = x->step.start;
    r.bound = x->step.from;
    r.epoch = plog_epochs_at(&x->epochs, r.bound - 1);
    enum err e = cut_tail(x);
    return e ? e
             : plog_continue_at(x->work.log->plog, &r, r.bound, &x->epochs,
                                buf_slice(&x->producers));
}

// The records were committed. With others in the ISR, the high watermark waits for them as usual.
static enum err append_extent(const struct kextension *x, struct wall now)
{
    const struct kextend_step *s = &x->step;
    struct plog *log = x->work.log->plog;
    struct slice bytes =
        slice_of(x->read->bytes + (s->extent.at - x->read->at), (size_t)s->extent.size);
    if (crc32c(0, bytes) != (uint32_t)s->extent.crc) {
        return ERR_CORRUPT;
    }
    struct kbatch b;
    for (struct slice in = bytes; !kbatch_next(&in, &b) && kbatch_last_offset(&b) < s->from;) {
        bytes = in;
    }
    enum err e = cut_tail(x);
    if (!e && s->start > s->cut) {
        e = remove_at(x, KREMOVAL_BACKUP_START, s->start, s->start);
    }
    struct plog_appended out = {0};
    if (!e) {
        plog_append_copied(log, bytes, (struct plog_origin){s->start, !x->is_compacted}, now, &out);
    }
    if (e || out.error) {
        return e ? e : out.error == KERR_CORRUPT_MESSAGE ? ERR_CORRUPT : ERR_IO;
    }
    struct plog_state state = plog_state(log);
    int64_t committed = x->is_alone ? state.end : s->start;
    if (committed > state.high_watermark) {
        plog_set_high_watermark(log, committed);
    }
    return s->start > state.start ? remove_at(x, KREMOVAL_BACKUP_START, s->start, s->start)
                                  : ERR_OK;
}

static void write_step(struct kstore *store, struct kstore_task *t)
{
    (void)store;
    const struct kextension *x = (struct kextension *)t;
    enum err e = x->read ? append_extent(x, t->now) : go_on_behind_segment(x);
    t->work->error = e == ERR_CORRUPT ? KERR_CORRUPT_MESSAGE
                     : e              ? KERR_KAFKA_STORAGE_ERROR
                                      : KERR_NONE;
}

// ---- the end of an extension

static void forget_segment(struct kextension *x)
{
    plog_epochs_fini(&x->epochs);
    buf_fini(&x->producers);
}

static void detach(struct kextension *x)
{
    struct kreplica *p = x->replica;
    if (x->lacks_records && p->topic && p->index < p->topic->image->partitions_n) {
        kloss_report(p, PLOG_LOSS_EXTENDED, p->log.state.end, -1);
    }
    TAILQ_REMOVE(&x->all->extender.all, x, link);
    LIST_REMOVE(&x->watch, link);
    klookup_cancel(&x->lookup);
    kshelf_return(&x->loan);
    x->replica = NULL;
    if (x->state != WRITES) {
        forget_segment(x);
        mem_free(x);
    }
}

static void on_replica(void *extension, bool has_stopped)
{
    if (has_stopped) {
        detach(extension);
    }
}

// `why` is NULL if the bucket has no more.
static void let_lead(struct kextension *x, const char *why)
{
    struct kreplica *p = x->replica;
    struct slice topic = p->topic->image->name;
    if (why) {
        log_some(&p->rm->env->log, LOG_WARN, LOG_MANY, 0,
                 "%.*s-%d may lack committed records, and leads from offset %lld without those in "
                 "the bucket; `reeve kafka tier restore --at` can restore them under another name. "
                 "%s",
                 SLICE_ARG(topic), p->index, (long long)p->log.state.end, why);
    } else if (x->lacks_records) {
        log_some(&p->rm->env->log, LOG_WARN, LOG_MANY, 0,
                 "%.*s-%d lacked committed records, and has taken them from the bucket; its log "
                 "ends at offset %lld instead of %lld",
                 SLICE_ARG(topic), p->index, (long long)p->log.state.end, (long long)x->first_end);
    }
    detach(x);
    kcondition_on_refilled(p);
    kreplica_update(p);
}

// ---- steps

static void allow_time(struct kbackups *all, int64_t bytes)
{
    struct mono at = mono_add_ms(all->env->now, ANSWER_MS + bytes / SLOW_BYTES_PER_MS);
    all->extender.give_up = at.ns > all->extender.give_up.ns ? at : all->extender.give_up;
    all->extender.has_news = true;
}

static void release(struct kextend_read *r)
{
    if (r && --r->users == 0) {
        struct kbackups *all = r->transfer.owner;
        all->refills--;
        all->slots_used--;
        LIST_REMOVE(r, link);
        mem_free(r->bytes);
        mem_free(r);
    }
}

static void on_written(struct kstore_task *t)
{
    struct kextension *x = (struct kextension *)t;
    plog_epochs_fini(&kreplica_of(&x->work)->epochs); // they are copied anew
    kreplica_on_work(&x->work, 0);
    allow_time(x->all, 0);
    release(x->read);
    forget_segment(x);
    x->searched_end = x->read ? x->step.extent.end : 0;
    x->read = NULL;
    x->state = WAITS;
    if (!x->replica) {
        mem_free(x);
    } else if (x->work.error) {
        let_lead(x, x->work.error == KERR_CORRUPT_MESSAGE ? "An object is damaged"
                                                          : "The log cannot be written");
    }
}

static void begin_write(struct kextension *x)
{
    struct kreplica *p = x->replica;
    x->state = WRITES;
    x->removal = kreplica_removal(p, KREMOVAL_NO_REASON, 0);
    x->removal.lossy = p->core.epoch; // so that a tail is set aside
    x->last_epoch = plog_epochs_at(&p->epochs, p->log.state.end - 1);
    x->is_compacted = p->topic->conf.cleanup & KCLEANUP_COMPACT;
    x->is_alone = kleaders_latest(p->topic, p->index)->isr_n == 1;
    x->work = (struct kwork){.log = &p->log};
    x->task = (struct kstore_task){.op = KSTORE_RUN,
                                   .work = &x->work,
                                   .work_n = 1,
                                   .run = write_step,
                                   .done = on_written,
                                   .excludes_syncs = true};
    kstore_put(p->rm->store, &x->task);
}

static void on_read(struct ktransfer *t)
{
    struct kextend_read *r = (struct kextend_read *)t;
    struct kbackups *all = t->owner;
    for (struct kextension *x = TAILQ_FIRST(&all->extender.all), *next; x; x = next) {
        next = TAILQ_NEXT(x, link);
        if (x->read == r && t->call.is_cancelled) {
            x->read = NULL;
            x->state = WAITS;
        } else if (x->read == r && t->err) {
            let_lead(x, t->call.why);
        } else if (x->read == r) {
            r->users++;
            begin_write(x);
        }
    }
    if (t->err != ERR_IO) {
        allow_time(all, 0);
    }
    all->extender.has_news = true;
    release(r);
}

// A read begins when the round ends, so only a new one can grow. Returns false without a slot.
static bool join_read(struct kextension *x)
{
    struct kbackups *all = x->all;
    const struct backup_extent *e = &x->step.extent;
    struct kextend_read *r = LIST_FIRST(&all->extender.reads);
    while (r && (r->transfer.run || r->round != e->round || r->nonce != e->nonce ||
                 r->at / NEAR_BYTES != e->at / NEAR_BYTES)) {
        r = LIST_NEXT(r, link);
    }
    if (!r && (all->refills < kbackups_slots(all) / 2 || LIST_EMPTY(&all->extender.reads))) {
        r = mem_alloc(sizeof(*r));
        *r = (struct kextend_read){.round = e->round, .nonce = e->nonce, .at = e->at, .users = 1};
        LIST_INSERT_HEAD(&all->extender.reads, r, link);
        all->refills++;
        all->slots_used++;
    }
    if (r) {
        r->at = e->at < r->at ? e->at : r->at;
        r->end = (int64_t)e->at + e->size > r->end ? (int64_t)e->at + e->size : r->end;
    }
    x->read = r;
    return r != NULL;
}

static void run_reads(struct kbackups *all)
{
    struct kextend_read *r;
    LIST_FOREACH (r, &all->extender.reads, link) {
        if (!r->transfer.run) {
            r->transfer = (struct ktransfer){
                .kind = KTRANSFER_OTHER, .run = read_range, .done = on_read, .owner = all};
            allow_time(all, r->end - r->at);
            ktransfer_begin(&all->remote->transfers, &r->transfer);
        } else if (all->env->now.ns >= all->extender.give_up.ns) {
            ktransfer_cancel(&r->transfer);
        }
    }
}

static struct kextend_log log_of(const struct kextension *x)
{
    const struct kreplica *p = x->replica;
    return (struct kextend_log){.epochs = &p->epochs,
                                .leader_epoch = p->core.epoch,
                                .start = p->log.state.start,
                                .local_start = p->log.state.local_start,
                                .end = p->log.state.end,
                                .searched_end = x->searched_end,
                                .cuts = kreplica_cuts(p)};
}

static const struct backup_partition *saved_of(const struct kextension *x)
{
    const struct backup_point *point = x->loan.choice->point;
    const struct kreplica *p = x->replica;
    return point ? kpoint_partition(point, (const struct kmsg_uuid *)p->topic->image->id, p->index)
                 : NULL;
}

static void await(struct kextension *x, struct klookup *lookup,
                  void (*done)(struct klookup *lookup))
{
    x->state = LOOKS_UP;
    x->lookup = lookup;
    lookup->done = done;
    lookup->owner = x;
    allow_time(x->all, 0);
}

// NULL: the step has ended.
static struct kextension *take_lookup(struct klookup *lookup)
{
    struct kextension *x = lookup->owner;
    x->lookup = NULL;
    if (lookup->transfer.call.is_cancelled) {
        forget_segment(x);
        x->state = WAITS;
        return NULL;
    }
    if (lookup->transfer.err || !x->replica->tier->log.is_loaded) {
        let_lead(x, lookup->transfer.err ? lookup->transfer.call.why
                                         : "The list of its tiered segments is not loaded");
        return NULL;
    }
    buf_fini(&x->producers);
    x->producers = lookup->producers;
    lookup->producers = (struct buf){0};
    return x;
}

static void on_producers(struct klookup *lookup);

// The transactions in a part that the bucket has lost may have ended there.
static void find_producers(struct kextension *x)
{
    const struct kfeed_log *log = &x->replica->tier->log;
    struct klookup *next = klookup_producers(x->all->remote, &log->of, &log->list, &x->epochs,
                                             buf_slice(&x->producers), &x->at, x->step.from);
    if (next) {
        await(x, next, on_producers);
        return;
    }
    if (x->at < x->step.from) {
        buf_clear(&x->producers);
        plog_producers_encode(&(struct plog_producers){0}, &x->producers);
    }
    allow_time(x->all, 0);
    begin_write(x);
}

static void on_producers(struct klookup *lookup)
{
    struct kextension *x = take_lookup(lookup);
    if (x && lookup->ends_early) {
        let_lead(x, "A link is cutting the log inside a batch");
    } else if (x) {
        find_producers(x);
    }
}

static void on_looked_up(struct klookup *base)
{
    struct kextension *x = take_lookup(base);
    if (!x) {
        return;
    }
    struct kextend_log log = log_of(x);
    x->epochs = base->epochs;
    base->epochs = (struct plog_epochs){0};
    if (!kextend_plan_base(&log, saved_of(x), &x->replica->tier->log.list, &x->epochs, x->at,
                           &x->step)) {
        let_lead(x, "The tiered segments lack records of the log");
        return;
    }
    if (x->at <= base->segment.last) { // its snapshot is of records that do not count
        buf_clear(&x->producers);
        x->at = x->step.start;
    }
    find_producers(x);
}

static void step(struct kextension *x)
{
    struct kreplica_tier *t = x->replica->tier;
    struct kextend_log log = log_of(x);
    if (kextend_plan_extent(&log, saved_of(x), &x->step)) {
        x->lacks_records = true;
        x->state = join_read(x) ? READS : WAITS;
        return;
    }
    if (t && !t->log.is_loaded) {
        if (mono_diff_ms(x->all->env->now, x->since) >= ANSWER_MS) {
            let_lead(x, "The list of its tiered segments is not loaded");
        }
        return;
    }
    const struct ktier_segment *base =
        t ? kextend_choose_base(&log, saved_of(x), &t->log.list, &x->at) : NULL;
    if (!base) {
        let_lead(x, NULL);
        return;
    }
    x->lacks_records = true;
    await(x, klookup_state(x->all->remote, &t->log.of, base), on_looked_up);
}

// ---- rounds

static bool needs_extension(const struct kreplica *p)
{
    if (p->state != KREPLICA_OPEN || p->condition.refill != KREFILL_EXTENDS ||
        kreplica_is_incomplete(p)) {
        return false;
    }
    const struct kreplica_watch *w = LIST_FIRST(&p->watches);
    while (w && w->on_event != on_replica) {
        w = LIST_NEXT(w, link);
    }
    return !w;
}

static void on_borrowed(struct kshelf_loan *l)
{
    struct kextension *x = l->owner;
    if (l->err && !kloop_is_stopping(x->all->loop)) {
        let_lead(x, l->why);
    } else if (!l->err) {
        x->state = WAITS;
        allow_time(x->all, 0);
    }
}

static void add_extension(struct kbackups *all, struct kreplica *p)
{
    struct kextension *x = mem_alloc(sizeof(*x));
    *x = (struct kextension){
        .all = all,
        .replica = p,
        .watch = {.on_event = on_replica, .owner = x},
        .since = all->env->now,
        .first_end = p->log.state.end,
        .loan = {.since = mono_add_ms(all->env->now, -FRESH_MS), .done = on_borrowed, .owner = x}};
    LIST_INSERT_HEAD(&p->watches, &x->watch, link);
    TAILQ_INSERT_TAIL(&all->extender.all, x, link);
    all->extender.has_news = true;
    if (!kshelf_borrow(all, &x->loan)) {
        on_borrowed(&x->loan);
    }
}

static void advance(struct kextension *x)
{
    const struct kbackups *all = x->all;
    bool is_late = x->state == BORROWS ? mono_diff_ms(all->env->now, x->since) >= ANSWER_MS
                                       : all->env->now.ns >= all->extender.give_up.ns;
    if (x->state == WRITES) {
        return;
    }
    if (all->remote->owner.state == KOWNER_ANOTHERS) {
        let_lead(x, "The prefix belongs to another cluster");
    } else if (is_late) {
        let_lead(x, "The store, or the list of tiered segments, has not answered in time");
    } else if (x->state == WAITS) {
        step(x);
    }
}

void kextender_run(struct kbackups *all)
{
    struct kextender *e = &all->extender;
    if (kloop_is_stopping(all->loop)) {
        return;
    }
    if (all->replicas->conditions.extensions_are_due) {
        struct kreplica *p;
        all->replicas->conditions.extensions_are_due = false;
        TAILQ_FOREACH (p, &all->replicas->all, link) {
            if (needs_extension(p)) {
                add_extension(all, p);
            }
        }
    }
    if (!e->has_news) {
        return;
    }
    for (struct kextension *x = TAILQ_FIRST(&e->all), *next; x; x = next) {
        next = TAILQ_NEXT(x, link);
        advance(x);
    }
    run_reads(all);
    e->has_news = false;
    if (!TAILQ_EMPTY(&e->all)) {
        kloop_after(all->loop, &e->timer, POLL_MS);
    }
}

static void on_timer(void *extender)
{
    ((struct kextender *)extender)->has_news = true;
}

void kextender_init(struct kbackups *all)
{
    struct kextender *e = &all->extender;
    *e = (struct kextender){0};
    TAILQ_INIT(&e->all);
    ktimer_init(&e->timer, on_timer, e);
}

void kextender_fini(struct kbackups *all)
{
    struct kextender *e = &all->extender;
    must(TAILQ_EMPTY(&e->all));
    kloop_cancel(all->loop, &e->timer);
}
