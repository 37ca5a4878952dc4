// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/replica/tier_duty.h"

#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/metadata/leaders.h"
#include "broker/replication/replica/manager.h"
#include "broker/storage/log/remove.h"

enum { RETRY_BYTES_PER_MS = 20000 };

static int64_t least(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

// The start that all in-sync replicas have reached.
static int64_t common_start(const struct kreplica *p)
{
    int64_t start = p->log.state.start;
    for (const struct kpart_replica *r = p->core.replicas;
         r < p->core.replicas + p->core.replicas_n; r++) {
        if (r->id != p->rm->self && (r->in_sync || r->proposed)) {
            start = r->end < 0 ? 0 : least(start, r->start);
        }
    }
    return start;
}

void ktier_duty_set_trouble(struct ktier_duty *d, const char *why)
{
    mem_free(d->trouble);
    d->trouble = why ? mem_strdup(why) : NULL;
}

void ktier_duty_end(struct kreplica_tier *t, struct ktier_duty *d, const char *why)
{
    struct kreplicas *rm = t->replica->rm;
    d->change = NULL;
    d->failures = why ? d->failures + (d->failures < 8) : 0;
    d->not_before = mono_add_ms(
        rm->env->now, why ? least(KTIER_RETRY_MS << (d->failures - 1), KTIER_RETRY_MS_MAX) : 0);
    ktier_duty_set_trouble(d,
                           d->failures > 1 ? why : NULL); // one failure is usual after an election
    if (d->trouble && !kloop_is_stopping(rm->loop)) {
        log_some(&rm->env->log, LOG_WARN, LOG_ONE, 0, "%.*s-%d cannot %s the bucket: %s",
                 SLICE_ARG(t->log.of.topic), t->log.of.index,
                 d == &t->copy ? "copy a segment to" : "delete segments in", why);
    }
    kreplica_tier_set_due(t);
}

bool ktier_duty_may_begin(struct kreplica_tier *t, const struct ktier_duty *d)
{
    struct kreplicas *rm = t->replica->rm;
    if (d->change) {
        return false;
    }
    if (d->not_before.ns > rm->env->now.ns) {
        kreplica_tier_wake_at(t, d->not_before);
        return false;
    }
    if (!kowner_permits(rm->remote)) {
        kreplica_tier_set_queued(t, KTIER_FOR_OWNER, true);
        return false;
    }
    return true;
}

static void on_copied(struct kremote_change *c)
{
    struct kreplica_tier *t = c->owner;
    t->replica->rm->tiers.copies--;
    t->damaged_base = c->is_damaged ? c->segments->start : -1;
    ktier_duty_end(t, &t->copy, c->why);
    if (t->copy.failures > 1) { // each attempt reads the whole segment
        t->copy.not_before =
            mono_add_ms(t->copy.not_before, c->segments->size / RETRY_BYTES_PER_MS);
    }
}

static void on_deleted(struct kremote_change *c)
{
    struct kreplica_tier *t = c->owner;
    ktier_duty_end(t, &t->deletion, c->why);
}

static struct kremote_change options_of(struct kreplica_tier *t,
                                        void (*done)(struct kremote_change *c))
{
    struct ktier_replica r = kreplica_tier_state(t->replica);
    return (struct kremote_change){.remote = t->replica->rm->remote,
                                   .log = &t->log,
                                   .leader_epoch = t->replica->core.epoch,
                                   .log_start = ktier_start_to_record(&r, common_start(t->replica)),
                                   .done = done,
                                   .owner = t};
}

// A point has the topics of its cut, and may reach the store much later. An earlier leader may have
// made that cut. So only a round that begins after the topic has left shows that no point has it.
static bool may_be_in_new_point(struct kreplica_tier *t)
{
    const struct kreplica *p = t->replica;
    if (kreplica_has_backup(p)) {
        return true;
    }
    t->unsaved_at = t->unsaved_at.ns ? t->unsaved_at : p->rm->env->now;
    return p->rm->remote->holds.as_of.ns <= t->unsaved_at.ns;
}

// The holds change without an event, so a segment goes in the first periodic pass after its hold.
// They only follow the start of the log. But if tiering is off, new points need no segment at all.
static int64_t held_from(struct kreplica_tier *t)
{
    const struct kreplica *p = t->replica;
    const struct kremote *remote = p->rm->remote;
    struct mono as_of = remote->holds.as_of;
    if (p->topic->conf.remote || !t->untiered_at.ns || p->backup.is_behind) {
        t->untiered_at = p->topic->conf.remote ? (struct mono){0} : p->rm->env->now;
        t->untiered_saved = (struct mono){0};
    } else if (!t->untiered_saved.ns) {
        t->untiered_saved = as_of.ns > t->untiered_at.ns ? as_of : t->untiered_saved;
    } else if (mono_diff_ms(as_of, t->untiered_saved) >
               2 * remote->set->remote_backup_retention_ms) {
        return INT64_MAX;
    }
    return kholds_start(remote, p->topic->image->id, p->index, may_be_in_new_point(t));
}

// Keeps the segments that the judge lets go, and returns their number.
static size_t admit(const struct kreplica *p, const struct ktier_replica *r,
                    const struct ktier_waste *w, const struct ktier_segment **found, size_t n)
{
    const struct kfeed_log *log = &p->tier->log;
    int32_t known = kleaders_latest(p->topic, p->index)->leader_epoch,
            listed = r->list->leader_epoch;
    size_t admitted = 0;
    for (size_t i = 0; i < n; i++) {
        const struct ktier_segment *s = found[i];
        struct kremoval x = kreplica_removal(p, KREMOVAL_SEGMENT_EXPIRED, r->local_start);
        struct kremoval_facts f = {.led_epoch = known > listed ? known : listed,
                                   .start = s->start,
                                   .end = s->end,
                                   .is_in_use = s->end > w->held_from,
                                   .is_untiered =
                                       !p->topic->conf.remote && p->topic->conf.remote_delete};
        memcpy(f.topic_id, log->of.topic_id, KTIER_ID);
        x.bound = w->deleted_end;
        x.epoch = s->leader_epoch;
        bool is_needed = s->end > w->deleted_end || f.is_in_use;
        if (is_needed && w->is_all && !f.is_in_use) {
            x.reason = KREMOVAL_SEGMENT_UNTIERED;
        } else if (is_needed && s->state == KTIER_DELETING) {
            x.reason = KREMOVAL_SEGMENT_RESUMED;
        } else if (is_needed) {
            x.reason = KREMOVAL_SEGMENT_UNFINISHED;
            x.bound = ktier_replaced_end(r, w, s);
        }
        if (kremoval_admit_objects(&p->rm->env->log, log->of.topic, p->index, &x, &f)) {
            found[admitted++] = s;
        }
    }
    return admitted;
}

void ktier_duty_begin_deletion(struct kreplica_tier *t, int64_t saved_start)
{
    const struct kreplica *p = t->replica;
    struct ktier_replica r = kreplica_tier_state(p);
    struct kremote_change options = options_of(t, on_deleted);
    const struct ktier_segment *found[KREMOTE_DELETIONS_MAX];
    bool is_off = !p->topic->conf.remote && p->topic->conf.remote_delete;
    int64_t start = least(common_start(p), saved_start);
    struct ktier_waste waste = {.deleted_end = start,
                                .held_from = held_from(t),
                                .is_all = is_off && start >= r.local_start,
                                .kept = t->copy.change ? t->copy_id : NULL};
    if (start < r.start && r.list->n) {
        // Nothing else tells that the followers have the start.
        kreplica_tier_wake_at(t, mono_add_ms(p->rm->env->now, 2 * KTIER_RETRY_MS));
    }
    size_t n = ktier_find_waste(&r, &waste, found, KREMOTE_DELETIONS_MAX);
    if (n && !p->rm->loop->health.is_cut_off && ktier_duty_may_begin(t, &t->deletion)) {
        n = admit(p, &r, &waste, found, n);
        t->deletes_all = waste.is_all;
        t->deletion.change = n ? kremote_delete(&options, found, n) : NULL;
    } else if (!n) {
        ktier_duty_set_trouble(&t->deletion, NULL);
    }
}

void ktier_duty_begin_copy(struct kreplica_tier *t, struct plog_closed *closed)
{
    struct ktiers *all = &t->replica->rm->tiers;
    struct kremote_change options = options_of(t, on_copied);
    all->copies++;
    kaccount_owe(&all->rate, options.remote->env->now, (double)closed->size);
    t->copy.change = kremote_copy(&options, closed, &t->replica->epochs, t->copy_id);
}
