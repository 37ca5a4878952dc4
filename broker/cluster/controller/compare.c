// SPDX-License-Identifier: Apache-2.0
//
// The brokers' reports on their replicas, and the election by a comparison of logs. That election
// is held when every live member of the ISR may have lost records, or when a replica that was
// absent claims to have more. The partition first gets an epoch without a leader, in which no log
// changes, and its replicas report where their logs end. test/model has a model of these rules.
#include "base/mem.h"
#include "broker/cluster/controller/state.h"

// ---- reports

static struct kctl_report *find(const struct kctl_partition *p, int32_t id)
{
    for (int32_t i = 0; i < p->reports_n; i++) {
        if (p->reports[i].broker == id) {
            return &p->reports[i];
        }
    }
    return NULL;
}

// Renewed reports stay.
void kctl_drop_reports(struct kctl *c, struct kctl_broker *b)
{
    for (struct kctl_topic *t = TAILQ_FIRST(&c->all); t && b->has_reports;
         t = TAILQ_NEXT(t, link)) {
        for (int32_t i = 0; i < t->partitions_n; i++) {
            struct kctl_partition *p = &t->partitions[i];
            struct kctl_report *r = find(p, b->id);
            if (r && r->is_renewed) {
                r->is_renewed = false;
            } else if (r) {
                *r = p->reports[--p->reports_n];
                kctl_mark_partition(c, t, i);
            }
        }
    }
}

static bool is_same(const struct kcluster_condition *a, const struct kcluster_condition *b)
{
    bool is = a->flaw == b->flaw && a->leader_epoch == b->leader_epoch &&
              a->log_epoch == b->log_epoch && a->end == b->end &&
              a->high_watermark == b->high_watermark && a->tail_n == b->tail_n &&
              a->is_blank == b->is_blank && a->is_synced == b->is_synced &&
              a->claims == b->claims && a->claim == b->claim;
    for (int32_t i = 0; is && i < a->tail_n; i++) {
        is = a->tail[i].epoch == b->tail[i].epoch && a->tail[i].end == b->tail[i].end;
    }
    return is;
}

// Returns whether the report is new or has changed. Of two in one event, the first counts.
static bool renew(struct kctl_topic *t, int32_t id, const struct kcluster_condition *condition)
{
    struct kctl_partition *p = &t->partitions[condition->partition];
    struct kctl_report *r = find(p, id);
    if (r && (r->is_renewed || is_same(&r->condition, condition))) {
        r->is_renewed = true;
        return false;
    }
    if (!r) {
        p->reports = mem_realloc(p->reports, ((size_t)p->reports_n + 1) * sizeof(*p->reports));
        r = &p->reports[p->reports_n++];
    }
    *r = (struct kctl_report){.broker = id, .is_renewed = true, .condition = *condition};
    r->condition.topic = t->name.name;
    return true;
}

// After a crash, a broker repeats thousands of reports with each further log that it opens. Only
// the partitions with news are examined again.
void kctl_on_conditions(struct kctl *c, const struct kctl_event *ev)
{
    struct kctl_broker *b = kctl_find_broker(c, ev->conditions.broker);
    if (!b || b->epoch != ev->conditions.epoch) {
        return;
    }
    for (int32_t i = 0; i < ev->conditions.replicas_n; i++) {
        const struct kcluster_condition *condition = &ev->conditions.replicas[i];
        struct kctl_topic *t = kctl_find_topic(c, condition->topic);
        if (!t || condition->partition < 0 || condition->partition >= t->partitions_n) {
            continue;
        }
        if (renew(t, b->id, condition) || b->waits != ev->conditions.waits) {
            kctl_mark_partition(c, t, condition->partition);
        }
        b->has_reports = true;
    }
    kctl_drop_reports(c, b);
    b->has_reports = ev->conditions.replicas_n > 0;
    b->waits = ev->conditions.waits;
}

bool kctl_reports_incomplete(const struct kctl_partition *p, int32_t id)
{
    const struct kctl_report *r = find(p, id);
    return r && r->condition.flaw == KFLAW_INCOMPLETE;
}

// The report of a forced leader is ignored until that leader has seen the new epoch.
enum kflaw kctl_flaw(const struct kctl_partition *p, int32_t id)
{
    const struct kctl_report *r = find(p, id);
    if (!r) {
        return KFLAW_NONE;
    }
    bool is_overruled = r->condition.flaw == KFLAW_INCOMPLETE && p->state.forced &&
                        p->state.leader == id && r->condition.leader_epoch < p->state.epoch;
    return is_overruled ? KFLAW_NONE : r->condition.flaw;
}

// ---- the comparison

static bool is_online(const struct kctl *c, const struct kctl_partition *p, int32_t id)
{
    return kctl_find_broker(c, id) && !klist_has(p->offline, id);
}

// Whether a report of the replica is worth waiting for.
static bool will_report(const struct kctl *c, const struct kctl_partition *p, int32_t id)
{
    const struct kctl_broker *b = kctl_find_broker(c, id);
    return is_online(c, p, id) && b->reports && !b->is_suspect && !b->is_deaf;
}

// Returns the end of a replica's log, or NULL if the replica has not reported it in this epoch.
static const struct kcluster_condition *log_of(const struct kctl *c, const struct kctl_partition *p,
                                               int32_t id)
{
    const struct kctl_report *r = is_online(c, p, id) ? find(p, id) : NULL;
    return r && p->state.leader < 0 && r->condition.leader_epoch == p->state.epoch &&
                   r->condition.end >= 0
               ? &r->condition
               : NULL;
}

bool kctl_reports_empty(const struct kctl *c, const struct kctl_partition *p, int32_t id)
{
    const struct kcluster_condition *log = log_of(c, p, id);
    return log && log->end == 0;
}

// An empty log reports its epoch only as its tail.
static int32_t epoch_of(const struct kcluster_condition *log)
{
    return log->log_epoch < 0 && log->tail_n ? log->tail[0].epoch : log->log_epoch;
}

// A log has no epoch if its records are in formats 0 and 1, or if it is empty and a crash or an
// earlier release has dropped the epoch. Such a log may end in records of a deposed leader, so only
// its committed records count against a log with an epoch.
static bool is_better(const struct kcluster_condition *a, const struct kcluster_condition *b)
{
    if (epoch_of(a) != epoch_of(b)) {
        return epoch_of(a) < 0   ? a->high_watermark > b->end
               : epoch_of(b) < 0 ? b->high_watermark <= a->end
                                 : epoch_of(a) > epoch_of(b);
    }
    return a->end == b->end ? a->flaw < b->flaw : a->end > b->end;
}

// A later epoch alone does not beat a log that may be complete, because the other log may end in
// records of a deposed leader that were never committed.
static bool surpasses(const struct kcluster_condition *a, const struct kcluster_condition *in_sync)
{
    return is_better(a, in_sync) &&
           (epoch_of(a) == epoch_of(in_sync) || a->high_watermark > in_sync->end);
}

static bool may_be_complete(const struct kctl_partition *p, int32_t id)
{
    return (klist_has(p->state.isr, id) || klist_has(p->state.elr, id)) &&
           kctl_flaw(p, id) != KFLAW_INCOMPLETE;
}

bool kctl_reports_synced(const struct kctl *c, const struct kctl_partition *p, int32_t id)
{
    const struct kcluster_condition *log = log_of(c, p, id);
    return log && log->is_synced && log->flaw < KFLAW_DAMAGED && may_be_complete(p, id) &&
           kctl_find_broker(c, id)->was_synced;
}

// Both logs have had all committed records. So one that reaches as far as a damaged one has no
// fewer of them, even if the damaged one has begun a later epoch.
static bool is_more_complete(const struct kcluster_condition *a, const struct kcluster_condition *b)
{
    bool is_a_damaged = a->flaw == KFLAW_DAMAGED, is_b_damaged = b->flaw == KFLAW_DAMAGED;
    if (is_a_damaged != is_b_damaged && (is_a_damaged ? b->end >= a->end : a->end >= b->end)) {
        return is_b_damaged;
    }
    return is_better(a, b);
}

// Whether `a` has all records of `b`, and more. Logs with a record of the same epoch at the same
// offset are equal up to there. If `b` has no record left to show that, `a` must be committed as
// far as `b` reaches.
static bool continues(const struct kcluster_condition *a, const struct kcluster_condition *b)
{
    bool has_last = b->end == 0 || (b->log_epoch < 0 && a->high_watermark >= b->end);
    for (int32_t i = 0; i < a->tail_n && b->tail_n; i++) {
        has_last |= a->tail[i].epoch == b->tail[0].epoch && a->tail[i].end >= b->end;
    }
    return has_last && a->end > b->end && a->flaw != KFLAW_DAMAGED;
}

// An epoch without records says nothing about the records, so it does not count here.
static bool has_later_records(const struct kcluster_condition *a,
                              const struct kcluster_condition *b)
{
    struct kcluster_condition x = *a, y = *b;
    x.log_epoch = a->tail_n ? a->tail[0].epoch : a->log_epoch;
    y.log_epoch = b->tail_n ? b->tail[0].epoch : b->log_epoch;
    return is_better(&x, &y);
}

// Returns the best of the logs that may be complete, or of the others; -1: there is none.
static int32_t best_among(const struct kctl *c, const struct kctl_partition *p,
                          const struct klist *of, bool complete)
{
    int32_t id = -1;
    for (int32_t i = 0; i < klist_n(of); i++) {
        const struct kcluster_condition *log = log_of(c, p, of->id[i]);
        if (log && may_be_complete(p, of->id[i]) == complete &&
            (id < 0 || (complete ? is_more_complete : is_better)(log, log_of(c, p, id)))) {
            id = of->id[i];
        }
    }
    return id;
}

// A synced log has all committed records. Any longer one is elected only if it proves otherwise,
// as it can if that log is an old copy.
int32_t kctl_best_log(const struct kctl *c, const struct kctl_partition *p, const struct klist *of)
{
    int32_t id = best_among(c, p, of, true);
    id = id >= 0 ? id : best_among(c, p, of, false);
    const struct kcluster_condition *base = log_of(c, p, id), *best = NULL;
    bool is_synced = kctl_reports_synced(c, p, id);
    for (int32_t i = 0; base && i < klist_n(of); i++) {
        const struct kcluster_condition *log = log_of(c, p, of->id[i]);
        bool has_more = log && (continues(log, base) ||
                                (!may_be_complete(p, of->id[i]) && surpasses(log, base)));
        has_more = has_more && (!is_synced || log->high_watermark > base->end);
        if (has_more && (!best || has_later_records(log, best))) {
            best = log;
            id = of->id[i];
        }
    }
    return id;
}

static int32_t count_blank(const struct kctl *c, const struct kctl_partition *p,
                           const struct klist *of)
{
    int32_t n = 0;
    for (int32_t i = 0; i < klist_n(of); i++) {
        const struct kcluster_condition *log = log_of(c, p, of->id[i]);
        n += log && log->is_blank;
    }
    return n;
}

// If fewer logs are missing than min.insync.replicas, another one has each committed record.
bool kctl_lacks_disks(const struct kctl *c, const struct kctl_topic *t,
                      const struct kctl_partition *p, const struct klist *of)
{
    int32_t n = count_blank(c, p, of);
    return count_blank(c, p, p->state.isr) == klist_n(p->state.isr) &&
           (n >= t->min_insync || n == klist_n(of));
}

bool kctl_can_compare(const struct kctl *c, const struct kctl_partition *p, const struct klist *of)
{
    int32_t n = 0;
    bool may_be_synced = false;
    for (int32_t i = 0; i < klist_n(of); i++) {
        const struct kctl_broker *b = kctl_find_broker(c, of->id[i]);
        bool in_sync = klist_has(p->state.isr, of->id[i]);
        if (in_sync && b && !b->reports) {
            return false;
        }
        n += in_sync || (b ? is_online(c, p, b->id) && b->reports : c->all_report);
        may_be_synced |= in_sync && b && b->was_synced && kctl_has_crashed(p, b);
    }
    return n > 1 || (may_be_synced && klist_n(of) > 1);
}

bool kctl_all_have_reported(const struct kctl *c, const struct kctl_partition *p,
                            const struct klist *of, bool only_running)
{
    for (int32_t i = 0; i < klist_n(of); i++) {
        if (!log_of(c, p, of->id[i]) && (!only_running || is_online(c, p, of->id[i]))) {
            return false;
        }
    }
    return true;
}

bool kctl_awaits_running(const struct kctl *c, const struct kctl_partition *p,
                         const struct klist *of)
{
    for (int32_t i = 0; i < klist_n(of); i++) {
        if (!log_of(c, p, of->id[i]) && will_report(c, p, of->id[i])) {
            return true;
        }
    }
    return false;
}

// A replica outside of the ISR is awaited, too: it may have left it after the last sync of the
// others.
bool kctl_awaits_reports(const struct kctl *c, const struct kctl_partition *p,
                         const struct klist *of)
{
    if (kctl_awaits_running(c, p, of)) {
        return true;
    }
    bool is_patient = true, lacks_one = false;
    for (int32_t i = 0; i < klist_n(of); i++) {
        int32_t id = of->id[i];
        if (log_of(c, p, id)) {
            is_patient &= kctl_find_broker(c, id)->waits || !may_be_complete(p, id);
        } else if (c->all_report || klist_has(p->state.isr, id)) {
            lacks_one |= !klist_has(p->offline, id);
        }
    }
    return !kctl_all_have_reported(c, p, p->state.isr, true) ||
           !kctl_all_have_reported(c, p, p->state.elr, true) || (lacks_one && is_patient);
}

// ---- claims

// A claim is made under a leader, and is repeated in the epoch without a leader that follows.
static bool has_claim(const struct kctl *c, const struct kctl_partition *p, int32_t id)
{
    const struct kctl_report *r = find(p, id);
    return r && r->condition.claims && will_report(c, p, id) &&
           r->condition.leader_epoch >= p->state.epoch - (p->state.leader < 0);
}

// A claim fails if the leader has taken further records before it has stepped down.
bool kctl_hear_claims(const struct kctl *c, const struct kctl_partition *p, const struct klist *of,
                      const struct klist *isr, int32_t *leader)
{
    bool is_pending = false, has_any = false;
    int64_t end = -1;
    for (int32_t i = 0; p->reports_n && i < klist_n(isr); i++) {
        const struct kcluster_condition *log = log_of(c, p, isr->id[i]);
        if (!will_report(c, p, isr->id[i])) {
            return false;
        }
        is_pending |= !log;
        end = log && log->end > end ? log->end : end;
    }
    int32_t best = -1;
    for (int32_t i = 0; i < klist_n(of); i++) {
        if (!has_claim(c, p, of->id[i])) {
            continue;
        }
        const struct kcluster_condition *log = log_of(c, p, of->id[i]);
        has_any = true;
        is_pending |= !log;
        if (log && end <= log->claim && (best < 0 || has_later_records(log, log_of(c, p, best)))) {
            best = of->id[i];
        }
    }
    *leader = is_pending ? -1 : best;
    return has_any && (is_pending || best >= 0);
}
