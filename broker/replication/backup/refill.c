// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/backup/refill.h"

#include "base/log_rate.h"
#include "broker/replication/backup/rebuild.h"
#include "broker/replication/replica/lifecycle.h"

enum { RETRY_MS = 2000 };

struct refill {
    struct kbackup_target target;
    struct kbackup_rebuild rebuild;
    struct kreplica_watch watch; // until the replica's role ends
    struct kreplica *replica;    // NULL after that
};

static void on_replica(void *owner, bool has_stopped)
{
    struct refill *x = owner;
    if (has_stopped) {
        LIST_REMOVE(&x->watch, link);
        x->replica = NULL;
        kbackup_rebuild_discard(&x->rebuild);
    }
}

static bool is_running(const struct kreplica *p)
{
    const struct kreplica_watch *w = LIST_FIRST(&p->watches);
    while (w && w->on_event != on_replica) {
        w = LIST_NEXT(w, link);
    }
    return w;
}

static void take_result(struct kreplica *p, const struct kbackup_rebuild *r)
{
    struct slice topic = p->topic->image->name;
    if (r->error) {
        log_some(&p->rm->env->log, LOG_WARN, LOG_MANY, 0,
                 "%.*s-%d has lost its log, and cannot take it from the bucket yet. %.*s",
                 SLICE_ARG(topic), p->index, SLICE_ARG(r->text));
        p->condition.next_refill = mono_add_ms(p->rm->env->now, RETRY_MS);
        return;
    }
    if (r->end) {
        log_warn(
            &p->rm->env->log,
            "%.*s-%d has lost its log, and has taken the offsets %lld to %lld from the bucket; "
            "later records are lost%s%.*s",
            SLICE_ARG(topic), p->index, (long long)r->start, (long long)r->end - 1,
            r->text.n ? ". " : "", SLICE_ARG(r->text.n ? r->text : SLICE_LIT("")));
    }
    kcondition_on_refilled(p);
    kreplica_update(p);
}

static void take_listing(struct kreplica *p, const struct kbackup_rebuild *r)
{
    log_some(&p->rm->env->log, LOG_WARN, LOG_MANY, 0,
             "%.*s-%d lacks segments in " KTIER_TOPIC ", and %s those of the bucket again%s%.*s",
             SLICE_ARG(p->topic->image->name), p->index, r->error ? "cannot list" : "has listed",
             r->text.n ? ". " : "", SLICE_ARG(r->text.n ? r->text : SLICE_LIT("")));
    p->tier->checked_round = 0;
    p->tier->listed_round = r->error ? 0 : p->tier->log.wanted_round;
    if (r->error) {
        p->condition.next_refill = mono_add_ms(p->rm->env->now, RETRY_MS);
    }
}

static void on_rebuilt(struct kbackup_rebuild *r)
{
    struct refill *x = r->owner;
    struct kbackups *all = x->target.backups;
    all->refills--;
    all->slots_used--;
    if (x->replica) {
        LIST_REMOVE(&x->watch, link);
        (r->only_lists ? take_listing : take_result)(x->replica, r);
    }
    kbackups_visit_soon(all);
    arena_fini(&x->target.mem);
    mem_free(x);
}

static bool is_due(const struct kbackups *all, const struct kreplica *p)
{
    const struct kcondition *c = &p->condition;
    return p->state == KREPLICA_OPEN && c->refill == KREFILL_DUE && c->trust == KTRUST_WHOLE &&
           c->next_refill.ns <= all->env->now.ns && (!p->tier || p->tier->log.is_loaded) &&
           !is_running(p);
}

// A leader looks for a hole after each load of its list, and again after the listing. A hole that
// stays is reported without a reader, because it also keeps empty followers from catching up.
static bool needs_listing(const struct kbackups *all, struct kreplica *p)
{
    struct kreplica_tier *t = p->tier;
    if (!t || p->state != KREPLICA_OPEN || p->core.role != KPART_LEADER || !t->log.is_loaded ||
        t->checked_round == t->log.wanted_round || !p->topic->conf.remote ||
        p->condition.next_refill.ns > all->env->now.ns || is_running(p)) {
        return false;
    }
    bool has_listed = t->listed_round == t->log.wanted_round;
    if (has_listed && !kfeed_has_caught_up(&t->log)) {
        return false; // the record of a deletion may still explain the hole
    }
    t->checked_round = t->log.wanted_round;
    struct ktier_replica r = kreplica_tier_state(p);
    r.start = ktier_expire(&r, &(struct ktier_policy){.retention_bytes = -1, .retention_ms = -1});
    int64_t hole = ktier_is_current(&r) ? ktier_find_hole(&r) : -1;
    if (hole >= 0 && has_listed) {
        kremote_on_hole(p->rm->remote, &t->log.of, hole);
    }
    return hole >= 0 && !has_listed;
}

// Like restores, refills take at most half of the slots.
void kbackup_refill_tick(struct kbackups *all, struct kreplica *p)
{
    bool refills = is_due(all, p);
    if (all->refills >= kbackups_slots(all) / 2 || (!refills && !needs_listing(all, p))) {
        return;
    }
    struct refill *x = mem_alloc(sizeof(*x));
    *x = (struct refill){.target = {.backups = all,
                                    .conf = kreplicas_log_conf(p->rm, &p->topic->conf),
                                    .accepts_holes = true},
                         .rebuild = {.target = &x->target,
                                     .index = p->index,
                                     .replica = p,
                                     .only_lists = !refills,
                                     .done = on_rebuilt,
                                     .owner = x},
                         .watch = {.on_event = on_replica, .owner = x},
                         .replica = p};
    x->target.of.topic = arena_copy(&x->target.mem, p->topic->image->name);
    memcpy(x->target.of.topic_id, p->topic->image->id, KTIER_ID);
    LIST_INSERT_HEAD(&p->watches, &x->watch, link);
    all->refills++;
    all->slots_used++;
    kbackup_rebuild_begin(&x->rebuild);
}

void kbackup_refill_find(const struct kreplica *p, struct kfindings *to)
{
    if (p->state == KREPLICA_OPEN && krefill_is_due(p->condition.refill)) {
        bool is_lost = p->condition.refill == KREFILL_DUE;
        kfindings_add(to, "waits_for_bucket", KFINDING_FAILING,
                      "%.*s-%d %s, and is not served until broker %d has taken %s from the bucket",
                      SLICE_ARG(p->topic->image->name), p->index,
                      is_lost ? "has lost its log" : "may lack committed records", p->rm->self,
                      is_lost ? "it" : "them");
    }
}
