// SPDX-License-Identifier: Apache-2.0
//
// What brokers report of their replicas, and the election by a comparison of logs. It is held when
// every in-sync replica that runs may have lost records. The partition first gets an epoch without
// a leader, in which no log changes, and its replicas report where their logs end.
#include "base/mem.h"
#include "broker/controller/state.h"

// ---- reports

static const struct kctl_report *find(const struct kctl_partition *p, int32_t id)
{
    for (int32_t i = 0; i < p->reports_n; i++) {
        if (p->reports[i].broker == id) {
            return &p->reports[i];
        }
    }
    return NULL;
}

void kctl_drop_reports(struct kctl *c, struct kctl_broker *b)
{
    for (struct kctl_topic *t = TAILQ_FIRST(&c->all); t && b->has_reports;
         t = TAILQ_NEXT(t, link)) {
        for (int32_t i = 0; i < t->partitions_n; i++) {
            struct kctl_partition *p = &t->partitions[i];
            const struct kctl_report *r = find(p, b->id);
            if (r) {
                p->reports[r - p->reports] = p->reports[--p->reports_n];
                kctl_mark(c, t);
            }
        }
    }
    b->has_reports = false;
}

void kctl_on_conditions(struct kctl *c, const struct kctl_event *ev)
{
    struct kctl_broker *b = kctl_find_broker(c, ev->conditions.broker);
    if (!b || b->epoch != ev->conditions.epoch) {
        return;
    }
    kctl_drop_reports(c, b);
    b->waits = ev->conditions.waits;
    for (int32_t i = 0; i < ev->conditions.replicas_n; i++) {
        const struct kcluster_condition *is = &ev->conditions.replicas[i];
        struct kctl_topic *t = kctl_find_topic(c, is->topic);
        if (!t || is->partition < 0 || is->partition >= t->partitions_n ||
            find(&t->partitions[is->partition], b->id)) {
            continue;
        }
        struct kctl_partition *p = &t->partitions[is->partition];
        p->reports = mem_realloc(p->reports, ((size_t)p->reports_n + 1) * sizeof(*p->reports));
        p->reports[p->reports_n] = (struct kctl_report){.broker = b->id, .is = *is};
        p->reports[p->reports_n++].is.topic = t->name.name;
        b->has_reports = true;
        kctl_mark(c, t);
    }
}

bool kctl_says_incomplete(const struct kctl_partition *p, int32_t id)
{
    const struct kctl_report *r = find(p, id);
    return r && r->is.flaw == KFLAW_INCOMPLETE;
}

// A leader that was forced withdraws its report when it hears of that.
enum kflaw kctl_flaw(const struct kctl_partition *p, int32_t id)
{
    const struct kctl_report *r = find(p, id);
    if (!r) {
        return KFLAW_NONE;
    }
    bool is_overruled = r->is.flaw == KFLAW_INCOMPLETE && p->is.forced && p->is.leader == id &&
                        r->is.leader_epoch < p->is.epoch;
    return is_overruled ? KFLAW_NONE : r->is.flaw;
}

// ---- the comparison

static bool runs(const struct kctl *c, const struct kctl_partition *p, int32_t id)
{
    return kctl_find_broker(c, id) && !klist_has(p->offline, id);
}

// Where the log of a replica ends. NULL: it has not said so in the present epoch.
static const struct kcluster_condition *log_of(const struct kctl *c, const struct kctl_partition *p,
                                               int32_t id)
{
    const struct kctl_report *r = runs(c, p, id) ? find(p, id) : NULL;
    return r && p->is.leader < 0 && r->is.leader_epoch == p->is.epoch && r->is.end >= 0 ? &r->is
                                                                                        : NULL;
}

// A log has no epoch if all its records were deleted, or are in formats 0 and 1. Its end may then
// be that of a deposed leader, so against a log with an epoch only what is committed counts.
static bool is_better(const struct kcluster_condition *a, const struct kcluster_condition *b)
{
    if (a->log_epoch != b->log_epoch) {
        return a->log_epoch < 0   ? a->high_watermark > b->end
               : b->log_epoch < 0 ? b->high_watermark <= a->end
                                  : a->log_epoch > b->log_epoch;
    }
    return a->end == b->end ? a->flaw < b->flaw : a->end > b->end;
}

// A later epoch alone proves nothing against an in-sync replica that may be whole: the other log
// may end in records of a deposed leader that were never committed.
static bool surpasses(const struct kcluster_condition *a, const struct kcluster_condition *in_sync)
{
    return a->log_epoch == in_sync->log_epoch || a->high_watermark > in_sync->end;
}

static bool may_be_whole(const struct kctl_partition *p, int32_t id)
{
    return klist_has(p->is.isr, id) && kctl_flaw(p, id) != KFLAW_INCOMPLETE;
}

int32_t kctl_best_log(const struct kctl *c, const struct kctl_partition *p, const struct klist *of)
{
    const struct kcluster_condition *best = NULL, *in_sync = NULL;
    int32_t id = -1;
    for (int round = 0; round < 2; round++) { // first those that may be whole, then the others
        for (int32_t i = 0; i < klist_n(of); i++) {
            const struct kcluster_condition *log = log_of(c, p, of->id[i]);
            if (log && may_be_whole(p, of->id[i]) == (round == 0) &&
                (!best || is_better(log, best)) && (!in_sync || surpasses(log, in_sync))) {
                best = log;
                id = of->id[i];
            }
        }
        in_sync = best;
    }
    return id;
}

bool kctl_can_compare(const struct kctl *c, const struct kctl_partition *p, const struct klist *of)
{
    int32_t n = 0;
    for (int32_t i = 0; i < klist_n(of); i++) {
        const struct kctl_broker *b = kctl_find_broker(c, of->id[i]);
        bool in_sync = klist_has(p->is.isr, of->id[i]);
        if (in_sync && b && !b->reports) {
            return false;
        }
        n += in_sync || (runs(c, p, of->id[i]) && b->reports);
    }
    return n > 1;
}

bool kctl_all_have_reported(const struct kctl *c, const struct kctl_partition *p,
                            const struct klist *of, bool only_running)
{
    for (int32_t i = 0; i < klist_n(of); i++) {
        if (!log_of(c, p, of->id[i]) && (!only_running || runs(c, p, of->id[i]))) {
            return false;
        }
    }
    return true;
}

bool kctl_awaits_reports(const struct kctl *c, const struct kctl_partition *p,
                         const struct klist *of)
{
    bool is_patient = true, lacks_one = false;
    for (int32_t i = 0; i < klist_n(of); i++) {
        int32_t id = of->id[i];
        const struct kctl_broker *b = kctl_find_broker(c, id);
        if (log_of(c, p, id)) {
            is_patient &= b->waits || !may_be_whole(p, id);
        } else if (klist_has(p->is.isr, id)) {
            lacks_one |= !klist_has(p->offline, id);
        } else {
            lacks_one |= runs(c, p, id) && b->reports;
        }
    }
    return !kctl_all_have_reported(c, p, p->is.isr, true) || (lacks_one && is_patient);
}
