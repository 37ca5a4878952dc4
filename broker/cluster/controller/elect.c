// SPDX-License-Identifier: Apache-2.0
//
// Chooses the leader and the ISR of a partition. Kafka: PartitionLeaderElectionAlgorithms, and the
// part of ReplicaStateMachine that shrinks the ISR.
#include "broker/cluster/controller/state.h"
#include "broker/wire/api.h"

void kctl_record_crash(struct kctl_partition *p, int64_t epoch)
{
    if (epoch && (!p->cause.crash_epoch || epoch < p->cause.crash_epoch)) {
        p->cause.crash_epoch = epoch;
    }
}

bool kctl_has_crashed(const struct kctl_partition *p, const struct kctl_broker *b)
{
    return b && p->cause.crash_epoch && b->lost >= p->cause.crash_epoch;
}

// The reasons against a replica. Each one outweighs all the previous ones together.
enum {
    PENALTY_FULL = 1,
    PENALTY_SUSPECT = 2,
    PENALTY_DAMAGED = 4,
    PENALTY_STOPPING = 8,
    PENALTY_CRASHED = 16,
    PENALTY_REMOVED = 32, // a reassignment removes the replica
    PENALTY_INCOMPLETE = 64,
    PENALTY_DOWN = 128
};

// Whether several other members of the ISR, which are most of them, miss the broker.
static bool is_deserted(const struct kctl_partition *p, const struct kctl_broker *b)
{
    int32_t n = 0;
    for (int32_t i = 0; b && i < klist_n(b->missed_by); i++) {
        n += klist_has(p->state.isr, b->missed_by->id[i]);
    }
    return n > 1 && n * 2 > klist_n(p->state.isr) - 1;
}

// A follower needs to reach only its leader. But it does not replace a deserted leader if it would
// be deserted, too.
static bool is_suspect(const struct kctl *c, const struct kctl_partition *p,
                       const struct kctl_broker *b)
{
    return b->is_suspect ||
           (is_deserted(p, b) && is_deserted(p, kctl_find_broker(c, p->state.leader)));
}

static bool is_deaf(const struct kctl *c, int32_t id)
{
    const struct kctl_broker *b = kctl_find_broker(c, id);
    return b && b->is_deaf;
}

bool kctl_has_deaf_member(const struct kctl *c, const struct kctl_partition *p)
{
    bool has = false;
    for (int32_t i = 0; i < klist_n(p->state.isr); i++) {
        has |= is_deaf(c, p->state.isr->id[i]);
    }
    return has;
}

static int penalty(const struct kctl *c, const struct kctl_partition *p, const struct klist *set,
                   int32_t id)
{
    static const int of_flaw[] = {[KFLAW_FULL] = PENALTY_FULL,
                                  [KFLAW_DAMAGED] = PENALTY_DAMAGED,
                                  [KFLAW_INCOMPLETE] = PENALTY_INCOMPLETE};
    const struct kctl_broker *b = kctl_find_broker(c, id);
    if (!b || klist_has(p->offline, id)) {
        return PENALTY_DOWN;
    }
    return of_flaw[kctl_flaw(p, id)] | (b->stopping ? PENALTY_STOPPING : 0) |
           (is_suspect(c, p, b) ? PENALTY_SUSPECT : 0) |
           (kctl_has_crashed(p, b) ? PENALTY_CRASHED : 0) |
           (klist_has(set, id) ? 0 : PENALTY_REMOVED);
}

// Returns the members of `of` with the lowest penalty, provided that it is below the limit.
static struct klist *least_penalized(const struct kctl *c, const struct kctl_partition *p,
                                     const struct klist *set, const struct klist *of, int limit)
{
    struct klist *l = klist_with(of, NULL);
    int32_t n = 0;
    int least = limit - 1;
    for (int32_t i = 0; i < klist_n(of); i++) {
        int d = penalty(c, p, set, of->id[i]);
        if (d < least) {
            least = d;
            n = 0;
        }
        if (d == least) {
            l->id[n++] = of->id[i];
        }
    }
    if (n == 0) {
        klist_free(&l);
    } else {
        l->n = n;
    }
    return l;
}

static int32_t first_of(const struct klist *order, const struct klist *in)
{
    for (int32_t i = 0; order && i < order->n; i++) {
        if (klist_has(in, order->id[i])) {
            return order->id[i];
        }
    }
    return in->id[0];
}

// Commits may have counted on a replica of the ISR or the ELR. Any other one may still have the
// last copy of records, unless a healthy member of the ISR stays.
bool kctl_can_withdraw(const struct kctl *c, const struct kctl_topic *t,
                       const struct kctl_partition *p, const struct klist *staying)
{
    bool has_any = false, is_relied_on = false;
    for (int32_t i = 0; i < klist_n(p->adding); i++) {
        int32_t id = p->adding->id[i];
        if (!klist_has(staying, id)) {
            has_any = true;
            is_relied_on |= klist_has(p->state.isr, id) || klist_has(p->state.elr, id);
        }
    }
    int32_t healthy = 0;
    for (int32_t i = 0; i < klist_n(p->state.isr); i++) {
        healthy += penalty(c, p, staying, p->state.isr->id[i]) <= PENALTY_FULL;
    }
    bool are_enough = !is_relied_on || healthy >= t->min_insync || healthy == klist_n(staying);
    return !has_any || !c->all_report || p->state.epoch < 0 ||
           (healthy && are_enough && p->trust != KCTL_STALE);
}

// Unless the replication factor falls, the added replicas make up for the removed ones, so the
// others may be down. Kafka: PartitionReassignmentReplicas.maybeCompleteReassignment
bool kctl_can_finish(const struct kctl *c, const struct kctl_topic *t,
                     const struct kctl_partition *p)
{
    bool can = p->adding || p->removing;
    bool needs_all = !c->all_report || klist_n(p->adding) < klist_n(p->removing);
    for (int32_t i = 0; can && i < klist_n(p->replicas); i++) {
        int32_t id = p->replicas->id[i];
        if (klist_has(p->removing, id)) {
            continue;
        }
        can = klist_has(p->state.isr, id) ? !penalty(c, p, p->replicas, id) && !is_deaf(c, id)
                                          : !needs_all && !klist_has(p->adding, id);
    }
    struct klist *staying = can ? klist_without(p->replicas, p->removing) : NULL;
    can = can && kctl_can_withdraw(c, t, p, staying);
    klist_free(&staying);
    return can;
}

static struct klist *only(int32_t id)
{
    return klist_new(&id, id >= 0);
}

// Unclean elections wait for no comparison of logs. But no log has less than an empty one, so any
// healthy replica replaces it, and one of the ISR comes first.
static int32_t replace_empty(const struct kctl *c, const struct kctl_partition *p,
                             const struct klist *all, int32_t empty)
{
    int32_t best = empty;
    for (int32_t i = 0; i < klist_n(all); i++) {
        int32_t id = all->id[i];
        bool can_serve = !(penalty(c, p, all, id) & ~PENALTY_CRASHED) && !is_deaf(c, id);
        if (can_serve && !kctl_reports_empty(c, p, id) &&
            (best == empty || klist_has(p->state.isr, id) > klist_has(p->state.isr, best))) {
            best = id;
        }
    }
    return best;
}

// Every live member of the ISR has crashed or is damaged, and may have lost records. Only the new
// leader stays in the ISR. The others must catch up first, or the next election would assume that
// they are complete.
static int32_t choose_after_crash(const struct kctl *c, const struct kctl_topic *t,
                                  const struct kctl_partition *p, const struct klist *all,
                                  const struct klist *crashed)
{
    bool compares = kctl_can_compare(c, p, all);
    if (compares && !kctl_awaits_reports(c, p, all)) {
        return kctl_best_log(c, p, all);
    }
    // A topic with unclean elections waits only for the replicas that run, which report at once.
    if (compares && !p->unclean && (!t->unclean || kctl_awaits_running(c, p, all))) {
        return -1;
    }
    int32_t best = compares && t->unclean ? kctl_best_log(c, p, all) : -1;
    if (best >= 0) {
        return best;
    }
    bool stays = !p->prefer && klist_has(crashed, p->state.leader);
    int32_t id = stays ? p->state.leader : first_of(all, crashed);
    return t->unclean && kctl_reports_empty(c, p, id) ? replace_empty(c, p, all, id) : id;
}

// Every member of the ISR is down or incomplete. If all replicas have reported, the best log has
// every record that still exists. An unclean election loses the records that only absent replicas
// have. Misplaced disks are worth waiting for.
static int32_t choose_outside_isr(const struct kctl *c, const struct kctl_topic *t,
                                  const struct kctl_partition *p, const struct klist *all)
{
    bool unclean = t->unclean || p->unclean;
    if (kctl_all_have_reported(c, p, all, unclean)) {
        return !unclean && kctl_lacks_disks(c, t, p, all) ? -1 : kctl_best_log(c, p, all);
    }
    struct klist *any = unclean ? least_penalized(c, p, all, all, PENALTY_DOWN) : NULL;
    int32_t id = any ? any->id[0] : -1;
    klist_free(&any);
    return id;
}

// Returns the best of the eligible replicas that can serve, or -1. One that is deaf, stopping or a
// suspect would only take the place of the ISR, and would prevent an unclean election.
static int32_t choose_eligible(const struct kctl *c, const struct kctl_partition *p,
                               const struct klist *set, const struct klist *eligible)
{
    int32_t best = -1;
    int limit = PENALTY_SUSPECT;
    for (int32_t i = 0; eligible && i < klist_n(set); i++) {
        int32_t id = set->id[i];
        if (klist_has(eligible, id) && !is_deaf(c, id) && penalty(c, p, set, id) < limit) {
            limit = penalty(c, p, set, id);
            best = id;
        }
    }
    return best;
}

// min.insync.replicas protects from fewer crashes than its value. So that many crashed replicas
// that had all records need not wait for ever for a further one.
static bool has_enough_crashed(const struct kctl *c, const struct kctl_topic *t,
                               const struct kctl_partition *p)
{
    return c->all_report && t->min_insync > 1 && kctl_count_crashed(c, p) >= t->min_insync;
}

// A partition without a leader keeps its ISR, so an absent member counts as an eligible replica.
static bool lacks_member(const struct kctl *c, const struct kctl_topic *t,
                         const struct kctl_partition *p)
{
    bool lacks = false;
    for (int32_t i = 0; i < klist_n(p->state.isr); i++) {
        lacks |= !kctl_find_broker(c, p->state.isr->id[i]);
    }
    return lacks && (c->has_elr || c->all_report) && t->min_insync > 1;
}

// No live member of the ISR is known to have all records. `crashed` has those that may, or is NULL.
// An eligible replica has them, so it is worth waiting for.
static int32_t choose_without_isr(const struct kctl *c, const struct kctl_topic *t,
                                  const struct kctl_partition *p, const struct klist *set,
                                  const struct klist *crashed)
{
    struct klist *eligible = kctl_eligible(c, p, set), *all = klist_with(set, p->state.isr);
    int32_t id = choose_eligible(c, p, set, eligible);
    bool waits = eligible || lacks_member(c, t, p);
    if (id < 0 && has_enough_crashed(c, t, p) && !kctl_awaits_reports(c, p, all)) {
        id = kctl_best_log(c, p, all);
    } else if (id < 0 && (!waits || t->unclean || p->unclean)) {
        id = crashed ? choose_after_crash(c, t, p, all, crashed) : choose_outside_isr(c, t, p, all);
    }
    klist_free(&eligible);
    klist_free(&all);
    return id;
}

// Returns a healthy eligible replica if the best member of the ISR is a suspect, or else -1. From
// any other leader it would catch up and join the ISR.
static int32_t replace_suspect(const struct kctl *c, const struct kctl_partition *p,
                               const struct klist *set, int32_t best)
{
    struct klist *eligible =
        kctl_find_broker(c, best)->is_suspect ? kctl_eligible(c, p, set) : NULL;
    int32_t id = choose_eligible(c, p, set, eligible);
    klist_free(&eligible);
    return id;
}

// A damaged replica leads only if no replica is listed that may have what it lacks.
static bool is_trusted(const struct kctl *c, const struct kctl_partition *p, int32_t id)
{
    return !kctl_has_crashed(p, kctl_find_broker(c, id)) &&
           !(kctl_flaw(p, id) == KFLAW_DAMAGED && c->has_elr && p->state.elr);
}

// Returns NULL if no replica can lead yet.
static struct klist *choose_isr(const struct kctl *c, const struct kctl_topic *t,
                                const struct kctl_partition *p, const struct klist *set)
{
    bool is_new = p->state.epoch < 0;
    struct klist *isr = least_penalized(c, p, set, is_new ? set : p->state.isr, PENALTY_INCOMPLETE);
    if (is_new) {
        return isr;
    }
    bool is_whole = isr && is_trusted(c, p, isr->id[0]);
    int32_t id =
        is_whole ? replace_suspect(c, p, set, isr->id[0]) : choose_without_isr(c, t, p, set, isr);
    if (is_whole && id < 0 && !kctl_hear_claims(c, p, set, isr, &id)) {
        return isr;
    }
    klist_free(&isr);
    return only(id);
}

// A deaf broker may stay in an ISR, but would not learn of a new epoch.
static void drop_deaf(const struct kctl *c, struct klist *isr)
{
    int32_t n = 0;
    for (int32_t i = 0; i < isr->n; i++) {
        if (!is_deaf(c, isr->id[i])) {
            isr->id[n++] = isr->id[i];
        }
    }
    isr->n = n ? n : isr->n;
}

// Adds the deaf or the other members of the old ISR that are no worse than the new leader, except
// for a suspicion, until the new ISR has `size` members.
static void refill(const struct kctl *c, const struct kctl_partition *p, const struct klist *set,
                   bool deaf, int32_t size, struct kctl_state *to)
{
    int most = penalty(c, p, set, to->leader) & ~PENALTY_SUSPECT;
    for (int32_t i = 0; i < klist_n(p->state.isr) && to->isr->n < size; i++) {
        int32_t id = p->state.isr->id[i];
        int d = penalty(c, p, set, id) & ~PENALTY_SUSPECT;
        if (d <= most && d < PENALTY_CRASHED && is_deaf(c, id) == deaf) {
            struct klist *one = only(id), *more = klist_with(to->isr, one);
            klist_free(&one);
            klist_free(&to->isr);
            to->isr = more;
        }
    }
}

// Below min.insync.replicas nothing is committed, with or without a suspect. In the ISR it can
// still take over if the new leader fails, too. A leader that ignores verdicts would add a suspect
// again each time that it is removed.
static void keep_suspects(const struct kctl *c, const struct kctl_topic *t,
                          const struct kctl_partition *p, const struct klist *set,
                          struct kctl_state *to)
{
    bool keeps_all = kctl_find_broker(c, to->leader)->ignores_verdicts;
    refill(c, p, set, false, keeps_all ? INT32_MAX : t->min_insync, to);
    refill(c, p, set, true, t->min_insync, to);
}

// A preferred leader that would give way at once would be elected again and again.
static bool can_take_over(const struct kctl *c, const struct kctl_partition *p, int32_t id)
{
    const struct kctl_broker *b = kctl_find_broker(c, id);
    return !b->is_suspect && !b->is_deaf && !b->is_slow && !is_deserted(p, b);
}

// A leader with a slow disk gives way to a member that is otherwise as good. The new leader decides
// whether the ISR can do without the slow one.
static int32_t replace_slow(const struct kctl *c, const struct kctl_partition *p,
                            const struct klist *set, const struct klist *isr, int32_t leader)
{
    bool gives_way = kctl_find_broker(c, leader)->is_slow && !kctl_has_deaf_member(c, p);
    for (int32_t i = 0; gives_way && i < klist_n(set); i++) {
        if (klist_has(isr, set->id[i]) && can_take_over(c, p, set->id[i])) {
            return set->id[i];
        }
    }
    return leader;
}

// A damaged replica that goes on leading has the end of its log. Followers need to know of a loss,
// and so do the coordinators of transactions. A single replica is elected without a report.
static bool is_lossy(const struct kctl *c, const struct kctl_topic *t,
                     const struct kctl_partition *p, int32_t leader)
{
    bool is_single = klist_n(p->replicas) <= 1;
    if (leader < 0 || (is_single && !slice_eq_str(t->name.name, "__transaction_state"))) {
        return false;
    }
    const struct kctl_broker *b = kctl_find_broker(c, leader);
    enum kflaw flaw = kctl_flaw(p, leader);
    bool goes_on = leader == p->state.leader && flaw == KFLAW_DAMAGED && !kctl_has_crashed(p, b);
    bool was_synced = is_single
                          ? b->was_synced && flaw < KFLAW_DAMAGED && klist_has(p->state.isr, leader)
                          : kctl_reports_synced(c, p, leader);
    return !goes_on && !was_synced && !kctl_is_intact(c, p, leader);
}

// Computes the desired state. Returns false for a new partition that has no usable replica.
static bool choose(const struct kctl *c, const struct kctl_topic *t, const struct kctl_partition *p,
                   bool begins_epoch, struct kctl_state *to)
{
    bool ends = p->remaining || kctl_can_finish(c, t, p);
    struct klist *set = klist_without(p->replicas, ends ? p->removing : NULL);
    struct klist *isr = choose_isr(c, t, p, set);
    if (isr && begins_epoch) {
        drop_deaf(c, isr);
    }
    *to = (struct kctl_state){.leader = -1, .epoch = p->state.epoch + 1, .isr = isr};
    if (!isr) { // the ISR is kept, so that its members can lead later
        to->isr = klist_with(p->state.isr, NULL);
    } else if (p->prefer && set && klist_has(isr, set->id[0]) && can_take_over(c, p, set->id[0])) {
        to->leader = set->id[0];
    } else {
        to->leader = klist_has(isr, p->state.leader) ? p->state.leader : first_of(set, isr);
    }
    if (isr) {
        to->leader = replace_slow(c, p, set, isr, to->leader);
        keep_suspects(c, t, p, set, to);
    }
    to->forced = kctl_reports_incomplete(p, to->leader);
    to->lossy_epoch = is_lossy(c, t, p, to->leader) ? to->epoch : p->state.lossy_epoch;
    kctl_choose_elr(c, t, p, set, to);
    klist_free(&set);
    return to->leader >= 0 || p->state.epoch >= 0;
}

static bool is_due(const struct kctl *c, const struct kctl_partition *p,
                   const struct kctl_state *next)
{
    return p->state.epoch < 0 || p->cause.replicas || p->cause.finishes || p->cause.stale_leader ||
           next->leader != p->state.leader || !klist_match(next->isr, p->state.isr) ||
           !klist_match(next->elr, p->state.elr) ||
           kctl_has_crashed(p, kctl_find_broker(c, next->leader)) ||
           kctl_flaw(p, next->leader) == KFLAW_INCOMPLETE;
}

// A registration outlives its process by a session timeout, and by more if the controllers restart.
// A dead leader would push the replicas out of the ISR that return before it.
static bool awaits_life(const struct kctl *c, const struct kctl_partition *p, int32_t leader)
{
    return p->state.epoch >= 0 && leader >= 0 && kctl_find_broker(c, leader)->is_silent;
}

void kctl_write_state(struct kctl *c, struct kctl_topic *t, int32_t i, struct kctl_out *out)
{
    struct kctl_partition *p = &t->partitions[i];
    struct kctl_write *w = kctl_write(c, t, p->writing ? KCTL_STATE : KCTL_CHECK, out);
    w->partition = i;
    w->version = p->version;
    w->state = kctl_view(p, &p->next);
    w->is_unclean = p->writing && (t->unclean || p->unclean) && p->state.epoch >= 0 &&
                    p->next.leader >= 0 && !klist_has(p->state.isr, p->next.leader) &&
                    !klist_has(p->state.elr, p->next.leader);
}

void kctl_reconcile_partition(struct kctl *c, struct kctl_topic *t, int32_t i, struct kctl_out *out)
{
    struct kctl_partition *p = &t->partitions[i];
    struct kctl_state next;
    p->awaits_life = false;
    if (p->writing || p->checking || p->trust == KCTL_STALE || !choose(c, t, p, false, &next)) {
        return;
    }
    p->cause.finishes = !p->remaining && next.leader >= 0 && kctl_can_finish(c, t, p);
    // A crash is remembered until an election has taken it into account.
    int64_t crash_epoch = next.leader < 0 ? p->cause.crash_epoch : 0;
    if (is_due(c, p, &next)) {
        kctl_state_fini(&next);
        choose(c, t, p, true, &next);
        p->awaits_life = awaits_life(c, p, next.leader);
        if (p->awaits_life) {
            kctl_state_fini(&next);
            return;
        }
        p->next = next;
        p->writing = true;
        p->written_cause = p->cause;
        p->cause = (struct kctl_cause){.crash_epoch = crash_epoch};
        kctl_write_state(c, t, i, out);
        return;
    }
    kctl_state_fini(&next);
    p->cause.crash_epoch = crash_epoch;
    p->unclean = false;
    kctl_set_prefer(c, p, false); // the preferred replica leads already, or cannot lead
    if (p->trust == KCTL_READ) {
        p->checking = true;
        kctl_write_state(c, t, i, out);
    }
}

static void fail(struct kctl_partition *p, int32_t version)
{
    if (p->version == version) { // otherwise a TOPIC event has already brought a newer state
        p->trust = KCTL_STALE;
        p->announced_epoch = -1; // the brokers get LeaderAndIsr again when the state is verified
    }
    if (p->writing) {
        p->cause.replicas |= p->written_cause.replicas;
        p->cause.stale_leader |= p->written_cause.stale_leader;
        kctl_record_crash(p, p->written_cause.crash_epoch);
    }
}

void kctl_on_state_written(struct kctl *c, const struct kctl_write *w, enum kctl_outcome outcome,
                           struct kctl_out *out)
{
    struct kctl_partition *p = &w->owner->partitions[w->partition];
    uint64_t alter_request = p->alter_request;
    if (outcome != KCTL_DONE) {
        fail(p, w->version);
    } else {
        p->trust = KCTL_VERIFIED;
        if (p->writing && p->version == w->version) { // otherwise the TOPIC event came first
            kctl_state_fini(&p->state);
            p->state = p->next;
            p->next.isr = p->next.elr = NULL;
            p->version++;
        }
        if (p->written_cause.finishes && (p->adding || p->removing)) {
            klist_free(&p->remaining);
            p->remaining = klist_without(p->replicas, p->removing);
        }
        kctl_changed(c, w->owner, p);
    }
    kctl_state_fini(&p->next);
    p->written_cause = (struct kctl_cause){0};
    p->writing = p->checking = false;
    p->alter_request = 0;
    if (alter_request) {
        kctl_respond(out, alter_request, outcome == KCTL_DONE ? KERR_NONE : KERR_REQUEST_TIMED_OUT,
                     w->owner, w->partition);
    }
}
