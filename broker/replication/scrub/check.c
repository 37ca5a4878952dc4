// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/scrub/check.h"

#include "base/log_rate.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/leaders.h"
#include "broker/replication/replica/manager.h"
#include "broker/replication/replica/read.h"
#include "broker/replication/scrub/scrubber.h"

enum {
    RECENT_MS = 60 * 60 * 1000, // see KSCRUB_READ
    RETRY_MIN_MS = 1000,        // of a repair; the pause grows with the age of the damage
    RETRY_MAX_MS = 10 * 60 * 1000
};

// ---- in jobs

static void begin(struct kstore *s, struct kstore_task *t)
{
    (void)s;
    struct kscrub_check *c = t->owner;
    struct plog *log = t->work->log->plog;
    if (log->failed) {
        return;
    }
    int64_t offset = c->subject == KSCRUB_DAMAGE ? plog_next_damage(log, c->offset) : c->offset;
    struct wall verified = log->segments[plog_segment_of(log, offset)].verified;
    if (c->subject == KSCRUB_READ && t->now.ms - verified.ms < RECENT_MS) {
        return;
    }
    c->has_segment = offset >= 0 && plog_scrub_begin(log, offset, &c->scrub);
}

static struct kscrub_check *check_of(struct env_job *job)
{
    return (struct kscrub_check *)((char *)job - offsetof(struct kscrub_check, job));
}

// A read that has failed, or a consumer, has seen the page cache and not the disk.
static void verify(struct env_job *job)
{
    struct kscrub_check *c = check_of(job);
    c->has_more = plog_scrub_verify(&c->scrub, KSCRUB_PART_BYTES, c->compares);
}

static void copy(struct env_job *job)
{
    struct kscrub_check *c = check_of(job);
    const struct read_replica_response *r = &c->ask.response;
    c->has_taken = c->step == KSCRUB_OFFERS &&
                   plog_scrub_offer(&c->scrub, r->batches, r->until, r->last_epoch);
    if (c->step == KSCRUB_GIVES_UP) {
        plog_scrub_give_up(&c->scrub, c->answers.resumes_at);
    }
    plog_scrub_copy(&c->scrub, KSCRUB_PART_BYTES);
}

static bool has_failed_here(const struct plog_scrub *s)
{
    return s->err && s->err != ERR_NOTFOUND && s->err != ERR_BUSY && s->err != ERR_NOFILES;
}

// A replica that cannot be repaired in place gives way to the others, and fetches its log again.
static void end(struct kstore *s, struct kstore_task *t)
{
    (void)s;
    struct kscrub_check *c = t->owner;
    struct plog *log = t->work->log->plog;
    bool is_stuck = c->scrub.left.n > 0;
    bool needs_refetch = is_stuck && !c->scrub.err && c->needs_refetch;
    const struct plog_holes *holes = needs_refetch ? &c->scrub.left : &c->scrub.holes;
    if (holes->n && (needs_refetch || has_failed_here(&c->scrub))) {
        plog_note_damage(log, holes->v[0].from, holes->v[holes->n - 1].to);
    }
    c->is_repaired = plog_scrub_end(log, &c->scrub, t->now);
    c->is_whole = !c->scrub.err && (c->is_repaired ? !is_stuck : !c->scrub.sieve.flaw);
}

static void report(struct kstore *s, struct kstore_task *t)
{
    (void)s;
    plog_scrub_report(t->work->log->plog, &((struct kscrub_check *)t->owner)->scrub, t->now);
}

// ---- steps

static void on_work(struct kstore_task *t, struct kwork *w)
{
    (void)t;
    kreplica_on_work(w, 0);
}

static void put_task(struct kscrub_check *c, void (*run)(struct kstore *s, struct kstore_task *t),
                     bool writes, void (*done)(struct kstore_task *t))
{
    c->work = (struct kwork){.log = &c->replica->log};
    c->task = (struct kstore_task){.op = KSTORE_RUN,
                                   .work = &c->work,
                                   .work_n = 1,
                                   .owner = c,
                                   .run = run,
                                   .is_short = !writes,
                                   .excludes_syncs = writes,
                                   .on_work = on_work,
                                   .done = done};
    kstore_put(c->all->store, &c->task);
}

static void spawn(struct kscrub_check *c, void (*run)(struct env_job *job),
                  void (*done)(struct kstore *s, struct kstore_job *j))
{
    c->job = (struct kstore_job){.job.run = run, .done = done};
    kstore_spawn(c->all->store, ENV_WORK_READ, &c->job);
}

static void pause_before(struct kscrub_check *c, void (*next)(void *check))
{
    if (c->pause_ms) {
        ktimer_init(&c->timer, next, c);
        kloop_after(c->all->loop, &c->timer, c->pause_ms);
    } else {
        next(c);
    }
}

// Returns the partition's state, or NULL if the check has to end.
static const struct kcluster_partition *state_of(const struct kscrub_check *c)
{
    const struct kreplica *p = c->replica;
    bool goes_on = p->topic && p->index < p->topic->image->partitions_n &&
                   !kloop_is_stopping(c->all->loop) && !kstore_wants_log(&p->log);
    return goes_on ? kleaders_latest(p->topic, p->index) : NULL;
}

static bool may_answer(const struct kscrub_check *c, int32_t broker)
{
    const struct kcluster_broker *b = kbrokers_find(c->all->meta, broker);
    return b && !b->health.verdict;
}

static void finish(struct kscrub_check *c)
{
    struct kstore_log *log = &c->replica->log;
    buf_fini(&c->ask.batches);
    c->done(c);
    kstore_release(log);
}

// ---- comparing

static void compare(void *check);

static void compare_with_next(struct kscrub_check *c)
{
    c->turn++;
    c->compared_to = c->scrub.compared.from;
    c->digest = 0;
    compare(c);
}

static void note_comparison(struct kscrub_check *c)
{
    struct ksuspicion *s = &c->replica->suspicion;
    struct plog_hole range = c->scrub.compared;
    if (c->digest != c->scrub.digest) {
        c->differs = true;
        s->differing = range;
        s->differs_from = c->ask.broker;
        struct buf text = {0};
        if (kscrub_fmt_difference(c->replica, &text)) {
            log_some(&c->all->env->log, LOG_ERROR, LOG_MANY, 0, "%.*s",
                     SLICE_ARG(buf_slice(&text)));
        }
        buf_fini(&text);
    } else if (s->differs_from == c->ask.broker && s->differing.from < range.to &&
               range.from < s->differing.to) {
        s->differing = (struct plog_hole){0};
    }
}

// A replica that lacks some of the offsets, or repairs them, is compared in the next pass.
static void on_digest(struct kscrub_ask *a)
{
    struct kscrub_check *c = a->owner;
    const struct read_replica_response *r = &a->response;
    if (!a->is_answered || r->is_compacted || r->is_damaged || r->until <= c->compared_to) {
        compare_with_next(c);
        return;
    }
    c->compared_to = r->until;
    c->digest += (uint64_t)r->digest;
    if (r->until < c->scrub.compared.to) {
        pause_before(c, compare);
    } else {
        note_comparison(c);
        compare_with_next(c);
    }
}

static void compare(void *check)
{
    struct kscrub_check *c = check;
    const struct kcluster_partition *state = state_of(c);
    for (; state && state->leader == c->all->self && c->turn < state->isr_n; c->turn++) {
        int32_t broker = state->isr[c->turn];
        if (broker != c->ask.broker) { // the ISR may have changed during a comparison
            c->compared_to = c->scrub.compared.from;
            c->digest = 0;
        }
        if (broker != c->all->self && may_answer(c, broker)) {
            c->ask.done = on_digest;
            kscrub_ask_begin(&c->ask, c->replica, broker,
                             (struct read_replica_request){.from = c->compared_to,
                                                           .to = c->scrub.compared.to,
                                                           .use = PLOG_EXCERPT_DIGEST});
            return;
        }
    }
    finish(c);
}

// ---- the outcome

bool kscrub_fmt_damage(const struct kreplica *p, struct buf *to)
{
    const struct ksuspicion *s = &p->suspicion;
    bool is_stuck = s->stuck.from < s->stuck.to && s->stuck.to > p->log.state.local_start;
    if (!p->topic || !(is_stuck || p->log.state.has_holes)) {
        return false;
    }
    struct slice topic = p->topic->image->name;
    if (!is_stuck) {
        buf_fmt(to, "%.*s-%d is damaged on broker %d, which asks the other replicas for a repair",
                SLICE_ARG(topic), p->index, p->rm->self);
        return true;
    }
    buf_fmt(to, "%.*s-%d is damaged on broker %d at offsets %lld to %lld, ", SLICE_ARG(topic),
            p->index, p->rm->self, (long long)s->stuck.from, (long long)s->stuck.to - 1);
    if (s->stuck_error) {
        buf_fmt(to, "and the repair has failed (%s); check the disk", err_text(s->stuck_error));
    } else {
        buf_fmt(to,
                "and %s. %s. %s, run `reeve kafka topic verify %.*s "
                "--partition %d --give-up%s`",
                s->is_lost ? "no replica has them intact" : "no replica that answers has them",
                p->listener ? "A coordinator cannot load this partition, so its groups or "
                              "transactions wait from the next change of its leader on"
                            : "Readers get an error there",
                s->is_lost ? "To go on without them"
                           : "Start the other replicas. If they are lost for good",
                SLICE_ARG(topic), p->index, s->is_lost ? "" : " --force");
    }
    return true;
}

bool kscrub_fmt_difference(const struct kreplica *p, struct buf *to)
{
    const struct ksuspicion *s = &p->suspicion;
    if (!p->topic || p->index >= p->topic->image->partitions_n ||
        s->differing.from >= s->differing.to || s->differing.to <= p->log.state.local_start) {
        return false;
    }
    const struct kcluster_partition *state = kleaders_latest(p->topic, p->index);
    if (!kcluster_ids_have(state->replicas, state->replicas_n, s->differs_from)) {
        return false;
    }
    buf_fmt(to,
            "%.*s-%d has different records on brokers %d and %d between offsets %lld and %lld. "
            "Find the wrong replica, and move it to another broker",
            SLICE_ARG(p->topic->image->name), p->index, p->rm->self, s->differs_from,
            (long long)s->differing.from, (long long)s->differing.to - 1);
    return true;
}

static void note_whole(struct kscrub_check *c)
{
    struct kreplica *p = c->replica;
    struct ksuspicion *s = &p->suspicion;
    const struct plog_scrub *scrub = &c->scrub;
    if (s->stuck.from < scrub->sieve.end && scrub->sieve.base < s->stuck.to) {
        s->stuck = (struct plog_hole){0};
        s->is_lost = false;
        kscrubber_retry(c->all, p, 0); // other segments may be damaged, too
    }
    kcondition_on_whole(p, scrub->sieve.base, scrub->sieve.end);
}

static void note_repair(struct kscrub_check *c)
{
    const struct kreplica *p = c->replica;
    c->all->repairs++;
    kevent_report_some(
        c->all->loop, 0,
        (struct kevent){.kind = KEVENT_replica_repaired,
                        .object_type = SLICE_LIT("topic"),
                        .object = p->topic->image->name},
        "%.*s-%d is %srepaired in segment %lld (%s); other replicas gave %lld offsets",
        SLICE_ARG(p->topic->image->name), p->index, c->is_whole ? "" : "partly ",
        (long long)c->scrub.sieve.base, c->scrub.sieve.flaw, (long long)c->scrub.fetched);
}

static void note_stuck(struct kscrub_check *c, struct plog_hole hole)
{
    struct ksuspicion *s = &c->replica->suspicion;
    const struct kscrub_answers *a = &c->stuck_answers;
    bool was_stuck = s->stuck.from < s->stuck.to && s->stuck.to > c->replica->log.state.local_start;
    if (was_stuck && s->stuck.to <= c->scrub.sieve.base) {
        return; // the first hole counts
    }
    bool is_lost = !c->scrub.err && !a->has_silent && !a->has_unsupported && !a->leader_differs;
    bool is_news = !was_stuck || s->stuck.from != hole.from || s->is_lost != is_lost;
    s->stuck_since = was_stuck ? s->stuck_since : c->all->env->now;
    s->stuck = hole;
    s->is_lost = is_lost;
    s->stuck_error = c->scrub.err;
    s->verdict = c->scrub.err || a->leader_is_unsupported || a->leader_differs
                     ? KSUSPICION_REFETCHES
                 : a->leader_lacks ? KSUSPICION_FOLLOWS
                                   : KSUSPICION_WAITS;
    struct buf text = {0};
    if (is_news && kscrub_fmt_damage(c->replica, &text)) {
        log_some(&c->all->env->log, LOG_ERROR, LOG_MANY, 0, "%.*s", SLICE_ARG(buf_slice(&text)));
    }
    buf_fini(&text);
}

// A check that was interrupted begins again if it has found or was looking for damage.
static void note_damaged(struct kscrub_check *c)
{
    const struct plog_scrub *scrub = &c->scrub;
    struct ksuspicion *s = &c->replica->suspicion;
    int64_t ms = RETRY_MIN_MS;
    if (has_failed_here(scrub)) {
        note_stuck(c, (struct plog_hole){scrub->sieve.base, scrub->sieve.end});
    } else if (!scrub->err) {
        note_stuck(c, c->stuck);
    } else if (scrub->sieve.flaw && !scrub->holes.n) { // the log does not remember it
        ksuspect(c->replica, scrub->sieve.base);
        s->not_before = mono_add_ms(c->all->env->now, ms);
    }
    if (s->stuck.from < s->stuck.to) {
        ms += mono_diff_ms(c->all->env->now, s->stuck_since) / 4;
    }
    kscrubber_retry(c->all, c->replica, ms < RETRY_MAX_MS ? ms : RETRY_MAX_MS);
}

static void on_ended(struct kstore_task *t)
{
    struct kscrub_check *c = t->owner;
    const struct plog_scrub *s = &c->scrub;
    c->all->bytes += (int64_t)s->sieve.at;
    if (c->replica->topic && c->is_repaired) {
        note_repair(c);
    }
    if (c->replica->topic) {
        (c->is_whole ? note_whole : note_damaged)(c);
    }
    if (c->compares && c->is_whole && !c->is_repaired && s->compared.to) {
        c->turn = -1;
        compare_with_next(c);
    } else {
        finish(c);
    }
}

static void put_end(struct kscrub_check *c)
{
    if (!c->scrub.err && !state_of(c)) {
        c->scrub.err = ERR_BUSY;
    }
    put_task(c, end, c->scrub.repairs, on_ended);
}

// ---- repairing

static void on_copied(struct kstore *s, struct kstore_job *j);
static void ask_next(struct kscrub_check *c);

static void begin_copy(struct kscrub_check *c, enum kscrub_step step)
{
    c->step = step;
    spawn(c, copy, on_copied);
}

static uint64_t bit_of_turn(const struct kscrub_check *c, const struct kcluster_partition *state)
{
    return state && c->turn % state->replicas_n < 64 ? 1ULL << c->turn % state->replicas_n : 0;
}

// A crash may have taken the epochs of a hole, so that no batches seem to fit there. An epoch that
// the log has not reached means that it diverges, which the follower finds by itself.
static bool shows_lost_epoch(const struct kscrub_check *c, const struct read_replica_response *r)
{
    const struct plog_epochs *epochs = &c->scrub.sieve.epochs;
    return r->batches.n && r->last_epoch > plog_epochs_at(epochs, r->until - 1) &&
           r->last_epoch <= plog_epochs_latest(epochs);
}

static void note_refusal(struct kscrub_check *c)
{
    const struct kcluster_partition *state = state_of(c);
    const struct kscrub_ask *ask = &c->ask;
    struct kscrub_answers *a = &c->answers;
    bool is_leader = state && state->leader == ask->broker;
    int64_t at = ask->response.resumes_at;
    a->has_unsupported |= ask->call.unsupported;
    a->has_silent |= !ask->is_answered && !ask->call.unsupported;
    c->silent |= ask->is_answered || ask->call.unsupported ? 0 : bit_of_turn(c, state);
    a->leader_is_unsupported |= is_leader && ask->call.unsupported;
    a->leader_differs |= is_leader && ask->is_answered && shows_lost_epoch(c, &ask->response);
    a->leader_lacks |= is_leader && ask->is_answered;
    if (ask->is_answered && at > c->scrub.wanted.from && at < a->resumes_at) {
        a->resumes_at = at;
    }
    c->turn++;
    ask_next(c);
}

static void on_batches(struct kscrub_ask *a)
{
    if (a->is_answered) {
        begin_copy(a->owner, KSCRUB_OFFERS);
    } else {
        note_refusal(a->owner);
    }
}

// The store has checked the batches. A damaged object counts as a copy that lacks them.
static void on_bucket(struct kstore_task *t)
{
    struct kscrub_check *c = t->owner;
    struct read_replica_response *r = &c->ask.response;
    buf_fini(&c->ask.batches);
    c->ask.batches = t->data;
    *r = (struct read_replica_response){.batches = buf_slice(&t->data)};
    struct slice rest = r->batches;
    for (struct kbatch b; rest.n && kbatch_next(&rest, &b) == ERR_OK;) {
        r->until = kbatch_last_offset(&b) + 1;
        r->last_epoch = b.leader_epoch;
    }
    if (c->work.error) {
        c->answers.has_silent |= c->work.error != KERR_UNKNOWN_SERVER_ERROR;
        ask_next(c);
    } else {
        begin_copy(c, KSCRUB_OFFERS);
    }
}

static void ask_bucket(struct kscrub_check *c)
{
    c->answers.has_asked_bucket = true;
    c->task = (struct kstore_task){.work = &c->work,
                                   .owner = c,
                                   .done = on_bucket,
                                   .room = KSCRUB_PART_BYTES,
                                   .keeps_empty = true};
    kreplica_read_add(&c->task, c->replica, c->scrub.wanted.from, c->scrub.wanted.to,
                      KSCRUB_PART_BYTES);
    kreplica_read_copy(&c->task);
}

static void skip(struct kscrub_check *c)
{
    if (!c->scrub.left.n) {
        c->stuck = (struct plog_hole){c->scrub.wanted.from, c->answers.resumes_at};
        c->stuck_answers = c->answers;
        c->needs_refetch = false;
    }
    c->needs_refetch |= c->answers.has_unsupported || c->answers.leader_differs;
    plog_scrub_skip(&c->scrub, c->answers.resumes_at);
    begin_copy(c, KSCRUB_COPIES);
}

// A replica that has helped is asked first for the next offsets.
static void ask_next(struct kscrub_check *c)
{
    const struct kcluster_partition *state = state_of(c);
    struct kscrub_answers *a = &c->answers;
    for (; state && a->asked < state->replicas_n; c->turn++) {
        int32_t broker = state->replicas[c->turn % state->replicas_n];
        a->asked++;
        if (broker != c->all->self && may_answer(c, broker) &&
            !(c->silent & bit_of_turn(c, state))) {
            c->ask.done = on_batches;
            kscrub_ask_begin(&c->ask, c->replica, broker,
                             (struct read_replica_request){.from = c->scrub.wanted.from,
                                                           .to = c->scrub.wanted.to,
                                                           .use = PLOG_EXCERPT_BATCHES});
            return;
        }
        a->has_silent |= broker != c->all->self;
    }
    if (!state) {
        put_end(c);
    } else if (!a->has_asked_bucket && kreplica_may_have_copy(c->replica, c->scrub.wanted.from)) {
        ask_bucket(c);
    } else if (c->gives_up && !a->leader_differs &&
               (c->forces || (!a->has_silent && !a->has_unsupported))) {
        begin_copy(c, KSCRUB_GIVES_UP);
    } else {
        skip(c);
    }
}

static void on_copied(struct kstore *s, struct kstore_job *j)
{
    (void)s;
    struct kscrub_check *c = check_of(&j->job);
    const struct plog_scrub *scrub = &c->scrub;
    if (scrub->err || scrub->is_done || !state_of(c)) {
        put_end(c);
    } else if (c->step == KSCRUB_OFFERS && !c->has_taken && c->answers.has_asked_bucket) {
        ask_next(c);
    } else if (c->step == KSCRUB_OFFERS && !c->has_taken) {
        note_refusal(c);
    } else if (scrub->wanted.from < scrub->wanted.to) {
        c->answers = (struct kscrub_answers){.resumes_at = scrub->wanted.to};
        ask_next(c);
    } else {
        begin_copy(c, KSCRUB_COPIES);
    }
}

// ---- verifying

static void on_reported(struct kstore_task *t)
{
    struct kscrub_check *c = t->owner;
    if (c->scrub.repairs) {
        begin_copy(c, KSCRUB_COPIES);
    } else {
        put_end(c);
    }
}

static void verify_part(void *check);

static void on_verified(struct kstore *s, struct kstore_job *j)
{
    (void)s;
    struct kscrub_check *c = check_of(&j->job);
    if (!state_of(c)) {
        put_end(c);
    } else if (!c->has_more) {
        put_task(c, report, c->scrub.sieve.flaw || c->scrub.indexes.has_bad_snapshot, on_reported);
    } else if (c->scrub.sieve.flaw) {
        verify_part(c);
    } else {
        pause_before(c, verify_part);
    }
}

static void verify_part(void *check)
{
    spawn(check, verify, on_verified);
}

static void on_begun(struct kstore_task *t)
{
    struct kscrub_check *c = t->owner;
    if (c->has_segment) {
        verify_part(c);
    } else {
        finish(c);
    }
}

void kscrub_check_begin(struct kscrub_check *c)
{
    c->ask.owner = c;
    kstore_retain(&c->replica->log);
    put_task(c, begin, false, on_begun);
}
