// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/scrub/scrubber.h"

#include "broker/replication/replica/manager.h"

enum {
    REST_MS = 1000,  // before a replica is verified again, after a suspicion that was wrong
    REST_FACTOR = 10 // or so many times as long as that check took
};

bool kscrubber_may_check(const struct kreplica *p)
{
    return p->topic && kstore_is_open(&p->log) && !kstore_wants_log(&p->log) &&
           !p->log.state.failed;
}

void kscrubber_retry(struct kscrubber *all, struct kreplica *p, int64_t ms)
{
    p->suspicion.has_damage = all->replicas->has_suspicions = true;
    p->suspicion.retry_at = mono_add_ms(all->env->now, ms);
}

// ---- a replica's own log

static void on_checked(struct kscrub_check *c);

static void begin_check(struct kscrubber *all, struct kreplica *p, enum kscrub_subject subject,
                        int64_t offset)
{
    all->checks = true;
    all->check_began = all->env->now;
    all->check = (struct kscrub_check){
        .all = all, .replica = p, .offset = offset, .subject = subject, .done = on_checked};
    kscrub_check_begin(&all->check);
}

// Damage that no segment shows, as at the end of the log, is left to the follower.
static void end_walk(struct kscrubber *all, struct kreplica *p)
{
    struct ksuspicion *s = &p->suspicion;
    if (!all->has_failed) {
        s->stuck = (struct plog_hole){0};
        s->is_lost = false;
        s->verdict = kreplica_is_damaged(p) ? KSUSPICION_REFETCHES : KSUSPICION_WAITS;
    }
}

static void on_checked(struct kscrub_check *c)
{
    struct kscrubber *all = c->all;
    struct kreplica *p = c->replica;
    all->checks = false;
    all->replicas->has_suspicions = true;
    if (c->subject == KSCRUB_OFFSET) {
        int64_t ms = REST_FACTOR * mono_diff_ms(all->env->now, all->check_began);
        if (!c->is_repaired) {
            p->suspicion.not_before =
                mono_add_ms(all->env->now, c->is_whole ? REST_MS + ms : REST_MS);
        }
        if (kreplica_is_damaged(p) && (c->is_whole || !c->has_segment)) {
            kscrubber_retry(all, p, 0);
        }
    } else if (!c->has_segment) {
        end_walk(all, p);
    } else if (kscrubber_may_check(p) && !kloop_is_stopping(all->loop)) {
        all->has_failed |= !c->is_whole;
        begin_check(all, p, KSCRUB_DAMAGE, c->scrub.sieve.end);
    } else {
        kscrubber_retry(all, p, REST_MS);
    }
}

// Returns whether the time has come. Otherwise the timer fires then.
static bool has_come(struct kscrubber *all, struct mono at)
{
    if (at.ns > all->env->now.ns && (!all->timer.place || at.ns < all->timer.at.ns)) {
        kloop_at(all->loop, &all->timer, at);
    }
    return at.ns <= all->env->now.ns;
}

static void check_own(struct kscrubber *all, struct kreplica *p)
{
    struct ksuspicion *s = &p->suspicion;
    if (!kscrubber_may_check(p)) {
        if (!kreplica_is_closed(p)) {
            has_come(all, mono_add_ms(all->env->now, REST_MS));
        }
    } else if (s->is_due && has_come(all, s->not_before)) {
        s->is_due = false;
        begin_check(all, p, KSCRUB_OFFSET, s->at);
    } else if (s->has_damage && has_come(all, s->retry_at)) {
        s->has_damage = all->has_failed = false;
        begin_check(all, p, KSCRUB_DAMAGE, 0);
    }
}

// ---- a leader's log

// A leader that cannot verify these offsets is trusted, as in Kafka.
static void on_leader_checked(struct kscrub_ask *a)
{
    struct kscrubber *all = a->owner;
    struct kreplica *p = kreplica_get(all->replicas, a->request.topic, a->request.partition);
    const struct read_replica_response *r = &a->response;
    all->asks = false;
    all->replicas->has_suspicions = true;
    buf_fini(&a->batches);
    if (!p || p->core.epoch != all->asked_epoch) {
        return;
    }
    struct ksuspicion *s = &p->suspicion;
    if (a->call.unsupported) {
        s->trusted_below = INT64_MAX;
    } else if (a->is_answered && !r->is_damaged) {
        s->trusted_below = r->until > a->request.from ? r->until : s->doubted_below;
    }
}

static void check_leader(struct kscrubber *all, struct kreplica *p)
{
    struct ksuspicion *s = &p->suspicion;
    s->doubts_leader = false;
    if (p->core.role != KPART_FOLLOWER || p->core.leader < 0) {
        return;
    }
    bool goes_on = !s->has_refused && s->trusted_below > p->core.log.end;
    all->asks = true;
    all->asked_epoch = p->core.epoch;
    all->ask = (struct kscrub_ask){.done = on_leader_checked, .owner = all};
    kscrub_ask_begin(
        &all->ask, p, p->core.leader,
        (struct read_replica_request){.from = goes_on ? s->trusted_below : p->core.log.end,
                                      .to = INT64_MAX,
                                      .use = PLOG_EXCERPT_CHECK,
                                      .suspects = s->has_refused});
}

// ---- all replicas

void kscrubber_run(struct kscrubber *all)
{
    kpatrol_run(all);
    if (!all->replicas->has_suspicions || kloop_is_stopping(all->loop)) {
        return;
    }
    all->replicas->has_suspicions = false;
    struct kreplica *p;
    TAILQ_FOREACH (p, &all->replicas->all, link) {
        if (!all->checks && (p->suspicion.is_due || p->suspicion.has_damage)) {
            check_own(all, p);
        }
        if (!all->asks && p->suspicion.doubts_leader) {
            check_leader(all, p);
        }
    }
}

static void on_timer(void *owner)
{
    ((struct kscrubber *)owner)->replicas->has_suspicions = true;
}

void kscrubber_fini(struct kscrubber *all)
{
    buf_fini(&all->spare);
}

void kscrubber_init(struct kscrubber *all)
{
    all->self = all->replicas->self;
    ktimer_init(&all->timer, on_timer, all);
    kpatrol_init(all);
}

void kscrubber_on_brokers(struct kscrubber *all)
{
    struct kreplica *p;
    TAILQ_FOREACH (p, &all->replicas->all, link) {
        if (p->suspicion.has_damage) {
            p->suspicion.stuck_since = all->env->now;
            kscrubber_retry(all, p, 0);
        }
    }
}

void kscrubber_find(const struct kscrubber *all, struct kfindings *to)
{
    struct buf text = {0};
    const struct kreplica *p;
    TAILQ_FOREACH (p, &all->replicas->all, link) {
        if (!kreplica_is_closed(p) && kscrub_fmt_damage(p, &text)) {
            kfindings_add(to, "damaged_records",
                          p->suspicion.is_lost ? KFINDING_FAILING : KFINDING_DEGRADED, "%.*s",
                          SLICE_ARG(buf_slice(&text)));
        } else if (!kreplica_is_closed(p) && kscrub_fmt_difference(p, &text)) {
            kfindings_add(to, "replicas_differ", KFINDING_DEGRADED, "%.*s",
                          SLICE_ARG(buf_slice(&text)));
        }
        buf_clear(&text);
    }
    buf_fini(&text);
}
