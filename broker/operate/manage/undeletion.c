// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/undeletion.h"

#include <stdlib.h>

#include "broker/base/update.h"
#include "broker/limits.h"

// A folder of the partition that is being planned.
struct copy {
    int32_t broker;
    const struct trash_replica *log;
    bool is_in_sync; // it was in the ISR, and has lost nothing that it knows of
    bool has_seen;   // its broker has closed the log for the deletion
};

const struct trash_note *kundeletion_note_of(const struct kundeletion *u,
                                             const struct kundeletion_answer *a)
{
    return a->has->note && a->has->note->created == u->note->created ? a->has->note : NULL;
}

static int compare_partitions(const void *x, const void *y)
{
    const struct trash_replica *a = x, *b = y;
    return (a->partition > b->partition) - (a->partition < b->partition);
}

// A broker lists its replicas in ascending order.
static int32_t find_copies(const struct kundeletion *u, int32_t index,
                           const struct trash_assignment *old, struct copy *to)
{
    struct trash_replica key = {.partition = index};
    int32_t n = 0;
    for (const struct kundeletion_answer *a = u->answers; a < u->answers + u->answers_n; a++) {
        const struct trash_replica *log =
            a->has->replicas_n > 0 ? bsearch(&key, a->has->replicas, (size_t)a->has->replicas_n,
                                             sizeof(key), compare_partitions)
                                   : NULL;
        if (log) {
            bool is_listed = kcluster_ids_have(old->isr, old->isr_n, a->broker);
            to[n++] = (struct copy){a->broker, log, is_listed && !log->is_incomplete,
                                    kundeletion_note_of(u, a) != NULL};
        }
    }
    return n;
}

static const struct copy *copy_of(const struct copy *all, int32_t n, int32_t broker)
{
    while (n && all[n - 1].broker != broker) {
        n--;
    }
    return n ? &all[n - 1] : NULL;
}

// A log whose records have all expired has no epoch, but it has come as far as its end.
static bool is_better(const struct copy *a, const struct copy *b)
{
    if (a->is_in_sync != b->is_in_sync) {
        return a->is_in_sync;
    }
    int32_t x = a->log->last_epoch, y = b->log->last_epoch;
    return x != y && x >= 0 && y >= 0 ? x > y : a->log->end > b->log->end;
}

// Among equal logs the former preferred leader stays.
static const struct copy *choose_leader(const struct copy *all, int32_t n,
                                        const struct trash_assignment *old)
{
    const struct copy *best = old->replicas_n ? copy_of(all, n, old->replicas[0]) : NULL;
    for (int32_t i = 0; i < n; i++) {
        if (!best || is_better(&all[i], best)) {
            best = &all[i];
        }
    }
    return best;
}

// A broker that has missed the deletion may have crashed, and lost its last records. So it suffices
// only together with all others that may have them.
static bool has_all_records(const struct copy *all, int32_t n, const struct trash_assignment *old,
                            const struct copy *best)
{
    for (int32_t i = 0; i < n; i++) {
        if (all[i].is_in_sync && all[i].has_seen) {
            return true;
        }
    }
    const int32_t *needed = old->isr_n ? old->isr : old->replicas;
    int32_t needed_n = old->isr_n ? old->isr_n : old->replicas_n;
    bool has = needed_n > 0 && best && (old->isr_n ? best->is_in_sync : !best->log->is_incomplete);
    for (int32_t i = 0; i < needed_n; i++) {
        has &= copy_of(all, n, needed[i]) != NULL;
    }
    return has;
}

static void add_replica(const struct kundeletion *u, struct adopt_folders_request_partition *p,
                        int32_t broker)
{
    if (kcluster_ids_have(u->members, u->members_n, broker) &&
        !kcluster_ids_have(p->replicas, p->replicas_n, broker)) {
        p->replicas[p->replicas_n++] = broker;
    }
}

static void doubt(struct kundeletion *u, int32_t index, const struct copy *best)
{
    u->unsure_n++;
    if (u->obstacle || u->is_forced) {
        return;
    }
    u->obstacle = arena_fmt(
        u->mem,
        best ? "the copies of partition %d that are left may lack records; start all brokers, or "
               "add --force, which takes the best one"
             : "no broker that answers has partition %d any more; start all brokers, or add "
               "--force, which makes it empty",
        index);
}

static void plan_partition(struct kundeletion *u, int32_t index, struct copy *all)
{
    static const struct trash_assignment unknown;
    const struct trash_assignment *old = u->note ? &u->note->partitions[index] : &unknown;
    int32_t n = find_copies(u, index, old, all);
    const struct copy *best = choose_leader(all, n, old);
    u->ends[u->request.partitions_n] = best ? best->log->end : 0;
    struct adopt_folders_request_partition *p = &u->request.partitions[u->request.partitions_n++];
    *p = (struct adopt_folders_request_partition){
        .index = index,
        .last_epoch = -1,
        .replicas = arena_alloc(u->mem, (size_t)(old->replicas_n + n + 1) * sizeof(int32_t))};
    if (best) {
        add_replica(u, p, best->broker);
        u->has_open_txn |= best->log->has_open_txn;
    }
    for (int32_t i = 0; i < old->replicas_n; i++) {
        add_replica(u, p, old->replicas[i]);
    }
    for (int32_t i = 0; i < n; i++) {
        p->last_epoch =
            all[i].log->last_epoch > p->last_epoch ? all[i].log->last_epoch : p->last_epoch;
        u->request.is_compacted |= all[i].log->is_compacted;
        if (!u->note) {
            add_replica(u, p, all[i].broker);
        }
    }
    if (!p->replicas_n) {
        add_replica(u, p, u->answers[index % u->answers_n].broker);
    }
    if (!has_all_records(all, n, old, best)) {
        doubt(u, index, best);
    }
}

// Returns the number of partitions.
static int32_t find_note(struct kundeletion *u)
{
    int32_t last = -1;
    for (const struct kundeletion_answer *a = u->answers; a < u->answers + u->answers_n; a++) {
        const struct trash_note *note = a->has->note;
        if (note && (!u->note || note->created > u->note->created)) {
            u->note = note;
        }
        for (int32_t i = 0; i < a->has->replicas_n; i++) {
            int32_t index = a->has->replicas[i].partition;
            last = index > last && index < KLIMIT_TOPIC_PARTITIONS ? index : last;
        }
    }
    return u->note ? u->note->partitions_n : last + 1;
}

// Returns NULL, or the obstacle.
static const char *check_topic(const struct kundeletion *u, int32_t partitions_n)
{
    if (partitions_n <= 0) {
        return "it has just been erased";
    }
    if (u->note && u->note->is_tiered && u->is_renamed) {
        return "it is tiered, and its objects are found only under its own name; delete the topic "
               "that has that name";
    }
    if (u->is_forced || u->present_n) {
        return NULL;
    }
    if (!u->note) {
        return "only brokers that have missed its deletion still have folders, so its settings, "
               "its offsets and its objects in a bucket are gone; start all brokers, or add "
               "--force, which serves those folders";
    }
    if (u->note->is_tiered && u->has_strangers) {
        return "it is tiered, and a broker that keeps no deleted topics may have deleted its "
               "objects; add --force, and then run `reeve kafka tier verify`";
    }
    if (u->note->is_mirror) {
        return "it was a mirror, which its link can copy again; add --force to bring it back. It "
               "is "
               "then an ordinary topic, unless the link still lists it";
    }
    return NULL;
}

void kundeletion_plan(struct kundeletion *u)
{
    int32_t n = find_note(u);
    u->obstacle = check_topic(u, n);
    if (u->obstacle) {
        return;
    }
    if (u->note) {
        u->request.has_settings = true;
        u->request.settings = u->note->settings;
        u->request.settings_n = u->note->settings_n;
    }
    u->request.partitions = kmsg_make(u->mem, &kmsg_adopt_folders_request_partition, n);
    u->ends = arena_alloc(u->mem, (size_t)n * sizeof(*u->ends));
    struct copy *copies = arena_alloc(u->mem, (size_t)u->answers_n * sizeof(*copies));
    for (int32_t i = u->present_n; i < n; i++) {
        plan_partition(u, i, copies);
    }
}
