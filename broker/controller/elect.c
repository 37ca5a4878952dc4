// SPDX-License-Identifier: Apache-2.0
//
// Who leads a partition, and who is in sync. Kafka: PartitionLeaderElectionAlgorithms, and the part
// of ReplicaStateMachine that removes replicas from the in-sync ones.
#include "base/mem.h"
#include "broker/controller/state.h"
#include "broker/wire/api.h"

void kctl_note_fall(struct kctl_partition *p, int64_t epoch)
{
    if (epoch && (!p->cause.fell || epoch < p->cause.fell)) {
        p->cause.fell = epoch;
    }
}

static bool has_fallen(const struct kctl_partition *p, const struct kctl_broker *b)
{
    return b && p->cause.fell && b->lost >= p->cause.fell;
}

// What speaks against a replica. Each reason weighs more than all before it together.
enum {
    DOUBT_FULL = 1,
    DOUBT_DAMAGED = 2,
    DOUBT_LEAVING = 4,
    DOUBT_FALLEN = 8,
    DOUBT_OUTGOING = 16, // it is no replica any more
    DOUBT_INCOMPLETE = 32,
    DOUBT_DOWN = 64
};

static int doubts(const struct kctl *c, const struct kctl_partition *p, const struct klist *set,
                  int32_t id)
{
    static const int of_flaw[] = {[KFLAW_FULL] = DOUBT_FULL,
                                  [KFLAW_DAMAGED] = DOUBT_DAMAGED,
                                  [KFLAW_INCOMPLETE] = DOUBT_INCOMPLETE};
    const struct kctl_broker *b = kctl_find_broker(c, id);
    if (!b || klist_has(p->offline, id)) {
        return DOUBT_DOWN;
    }
    return of_flaw[kctl_flaw(p, id)] | (b->leaving ? DOUBT_LEAVING : 0) |
           (has_fallen(p, b) ? DOUBT_FALLEN : 0) | (klist_has(set, id) ? 0 : DOUBT_OUTGOING);
}

// Those of a list with the least doubts, if these are below the limit.
static struct klist *least_doubted(const struct kctl *c, const struct kctl_partition *p,
                                   const struct klist *set, const struct klist *of, int limit)
{
    struct klist *l = klist_with(of, NULL);
    int32_t n = 0;
    int least = limit - 1;
    for (int32_t i = 0; i < klist_n(of); i++) {
        int d = doubts(c, p, set, of->id[i]);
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
    for (int32_t i = 0; i < klist_n(order); i++) {
        if (klist_has(in, order->id[i])) {
            return order->id[i];
        }
    }
    return in->id[0];
}

bool kctl_can_finish(const struct kctl *c, const struct kctl_partition *p)
{
    bool can = p->adding || p->removing;
    for (int32_t i = 0; can && i < klist_n(p->replicas); i++) {
        int32_t id = p->replicas->id[i];
        can = klist_has(p->removing, id) ||
              (klist_has(p->is.isr, id) && !doubts(c, p, p->replicas, id));
    }
    return can;
}

static struct klist *only(int32_t id)
{
    return klist_new(&id, id >= 0);
}

// Every in-sync replica that runs has crashed, and may have lost records. The others must show that
// they have what the leader has, or the next election would take them for intact.
static int32_t choose_after_crash(const struct kctl *c, const struct kctl_topic *t,
                                  const struct kctl_partition *p, const struct klist *all,
                                  const struct klist *fallen)
{
    bool compares = !t->unclean && kctl_can_compare(c, p, all);
    if (compares && !kctl_awaits_reports(c, p, all)) {
        return kctl_best_log(c, p, all);
    }
    if (compares && !p->unclean) {
        return -1;
    }
    bool stays = !p->prefer && klist_has(fallen, p->is.leader);
    return stays ? p->is.leader : first_of(all, fallen);
}

// Every in-sync replica is down or incomplete. If all replicas have reported, none is down, and no
// record that still exists is lost. An unclean election loses what only the absent ones have.
static int32_t choose_outside_isr(const struct kctl *c, const struct kctl_topic *t,
                                  const struct kctl_partition *p, const struct klist *all)
{
    bool unclean = t->unclean || p->unclean;
    if (kctl_all_have_reported(c, p, all, unclean)) {
        return kctl_best_log(c, p, all);
    }
    struct klist *any = unclean ? least_doubted(c, p, all, all, DOUBT_DOWN) : NULL;
    int32_t id = any ? any->id[0] : -1;
    klist_free(&any);
    return id;
}

// NULL: the partition has no leader for now.
static struct klist *choose_isr(const struct kctl *c, const struct kctl_topic *t,
                                const struct kctl_partition *p, const struct klist *set)
{
    bool is_new = p->is.epoch < 0;
    struct klist *isr = least_doubted(c, p, set, is_new ? set : p->is.isr, DOUBT_INCOMPLETE);
    if (is_new || (isr && !has_fallen(p, kctl_find_broker(c, isr->id[0])))) {
        return isr;
    }
    struct klist *all = klist_with(set, p->is.isr);
    int32_t id = isr ? choose_after_crash(c, t, p, all, isr) : choose_outside_isr(c, t, p, all);
    klist_free(&all);
    klist_free(&isr);
    return only(id);
}

// The state as it should be. False: there is nobody who could begin a new partition.
static bool choose(const struct kctl *c, const struct kctl_topic *t, const struct kctl_partition *p,
                   struct kctl_state *to)
{
    bool ends = p->heirs || kctl_can_finish(c, p);
    struct klist *set = klist_without(p->replicas, ends ? p->removing : NULL);
    struct klist *isr = choose_isr(c, t, p, set);
    *to = (struct kctl_state){.leader = -1, .epoch = p->is.epoch + 1, .isr = isr};
    if (!isr) { // whoever was in sync can lead later
        to->isr = klist_with(p->is.isr, NULL);
    } else if (p->prefer && set && klist_has(isr, set->id[0])) {
        to->leader = set->id[0];
    } else {
        to->leader = klist_has(isr, p->is.leader) ? p->is.leader : first_of(set, isr);
    }
    to->forced = kctl_says_incomplete(p, to->leader);
    klist_free(&set);
    return isr || p->is.epoch >= 0;
}

static bool is_due(const struct kctl *c, const struct kctl_partition *p,
                   const struct kctl_state *next)
{
    return p->is.epoch < 0 || p->cause.replicas || p->cause.heirs || p->cause.stale_leader ||
           next->leader != p->is.leader || !klist_match(next->isr, p->is.isr) ||
           has_fallen(p, kctl_find_broker(c, next->leader)) ||
           kctl_flaw(p, next->leader) == KFLAW_INCOMPLETE;
}

static void write_state(struct kctl *c, struct kctl_topic *t, int32_t i, struct kctl_out *out)
{
    struct kctl_partition *p = &t->partitions[i];
    struct kctl_write *w = kctl_write(c, t, p->writing ? KCTL_STATE : KCTL_CHECK, out);
    w->partition = i;
    w->version = p->version;
    w->state = kctl_view(p, &p->next);
}

void kctl_look_at_partition(struct kctl *c, struct kctl_topic *t, int32_t i, struct kctl_out *out)
{
    struct kctl_partition *p = &t->partitions[i];
    struct kctl_state next;
    if (p->writing || p->checking || p->trust == KCTL_LOST || !choose(c, t, p, &next)) {
        return;
    }
    p->cause.heirs = !p->heirs && next.leader >= 0 && kctl_can_finish(c, p);
    // A crash counts until a leader is elected with it in mind.
    int64_t fell = next.leader < 0 ? p->cause.fell : 0;
    if (is_due(c, p, &next)) {
        p->writing = true;
        p->next = next;
        p->written_cause = p->cause;
        p->cause = (struct kctl_cause){.fell = fell};
        write_state(c, t, i, out);
        return;
    }
    klist_free(&next.isr);
    p->cause.fell = fell;
    p->unclean = false;
    kctl_set_prefer(c, p, false); // it is done, or cannot be
    if (p->trust == KCTL_READ) {
        p->checking = true;
        write_state(c, t, i, out);
    }
}

static void fail(struct kctl_partition *p, int32_t version)
{
    if (p->version == version) { // else it was told meanwhile what is there
        p->trust = KCTL_LOST;
        p->ruled_epoch = -1; // brokers that were not told of it yet will be when it is sure again
    }
    if (p->writing) {
        p->cause.replicas |= p->written_cause.replicas;
        p->cause.stale_leader |= p->written_cause.stale_leader;
        kctl_note_fall(p, p->written_cause.fell);
    }
}

void kctl_on_state_written(struct kctl *c, const struct kctl_write *w, enum kctl_outcome outcome,
                           struct kctl_out *out)
{
    struct kctl_partition *p = &w->owner->partitions[w->partition];
    uint64_t altered = p->altered;
    if (outcome != KCTL_DONE) {
        fail(p, w->version);
    } else {
        p->trust = KCTL_SURE;
        if (p->writing && p->version == w->version) { // else the news of it was faster
            klist_free(&p->is.isr);
            p->is = p->next;
            p->next.isr = NULL;
            p->version++;
        }
        if (p->written_cause.heirs && (p->adding || p->removing)) {
            klist_free(&p->heirs);
            p->heirs = klist_without(p->replicas, p->removing);
        }
        kctl_changed(c, w->owner, p);
    }
    klist_free(&p->next.isr);
    p->written_cause = (struct kctl_cause){0};
    p->writing = p->checking = false;
    p->altered = 0;
    if (altered) {
        kctl_answer(out, altered, outcome == KCTL_DONE ? KERR_NONE : KERR_REQUEST_TIMED_OUT,
                    w->owner, w->partition);
    }
}
