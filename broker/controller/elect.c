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

// Whether a replica counts. A level is used if no replica passes the one before: without doubts; is
// about to leave, but has all records; fell and came back; both; is no replica any more.
enum { LEVELS = 5 };

static bool counts(const struct kctl *c, const struct kctl_partition *p, const struct klist *set,
                   int32_t id, int level)
{
    const struct kctl_broker *b = kctl_find_broker(c, id);
    return b && !klist_has(p->offline, id) && (level > 1 || !has_fallen(p, b)) &&
           (level == 1 || level > 2 || !b->leaving) && (level > 3 || klist_has(set, id));
}

static struct klist *those_that_count(const struct kctl *c, const struct kctl_partition *p,
                                      const struct klist *set, const struct klist *of, int levels)
{
    struct klist *l = klist_new(of ? of->id : NULL, klist_n(of));
    int32_t n = 0;
    for (int level = 0; l && n == 0 && level < levels; level++) {
        for (int32_t i = 0; i < of->n; i++) {
            if (counts(c, p, set, of->id[i], level)) {
                l->id[n++] = of->id[i];
            }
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
              (klist_has(p->is.isr, id) && counts(c, p, p->replicas, id, 0));
    }
    return can;
}

// The state as it should be. False: there is nobody who could begin a new partition.
static bool choose(const struct kctl *c, const struct kctl_topic *t, const struct kctl_partition *p,
                   struct kctl_state *to)
{
    bool is_new = p->is.epoch < 0;
    bool ends = p->heirs || kctl_can_finish(c, p);
    struct klist *set = klist_without(p->replicas, ends ? p->removing : NULL);
    struct klist *isr = those_that_count(c, p, set, is_new ? set : p->is.isr, LEVELS);
    if (!isr && !is_new && (t->unclean || p->unclean)) { // what only the others had is lost
        isr = those_that_count(c, p, set, set, LEVELS - 1);
        if (isr) {
            isr->n = 1;
        }
    }
    *to = (struct kctl_state){.leader = -1, .epoch = p->is.epoch + 1, .isr = isr};
    if (!isr) { // whoever was in sync can lead later
        to->isr = klist_new(p->is.isr ? p->is.isr->id : NULL, klist_n(p->is.isr));
    } else if (p->prefer && set && klist_has(isr, set->id[0])) {
        to->leader = set->id[0];
    } else {
        to->leader = klist_has(isr, p->is.leader) ? p->is.leader : first_of(set, isr);
    }
    if (isr && has_fallen(p, kctl_find_broker(c, to->leader))) {
        // All may have lost records. The others must show that they have what the leader has, or
        // the next election would take them for intact.
        isr->id[0] = to->leader;
        isr->n = 1;
    }
    klist_free(&set);
    return isr || !is_new;
}

static bool is_due(const struct kctl *c, const struct kctl_partition *p,
                   const struct kctl_state *next)
{
    return p->is.epoch < 0 || p->cause.replicas || p->cause.heirs || p->cause.stale_leader ||
           next->leader != p->is.leader || !klist_match(next->isr, p->is.isr) ||
           has_fallen(p, kctl_find_broker(c, next->leader));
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
    if (is_due(c, p, &next)) {
        p->writing = true;
        p->next = next;
        p->written_cause = p->cause;
        p->cause = (struct kctl_cause){0};
        write_state(c, t, i, out);
        return;
    }
    klist_free(&next.isr);
    p->cause.fell = 0;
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
