// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/controller/leaderless.h"

#include "broker/metadata/brokers.h"
#include "broker/metadata/leaders.h"
#include "broker/replication/replica/manager.h"

enum { IDS_MAX = 16 }; // that a sentence names

enum reason { FOR_BROKERS, FOR_DISKS, FOR_ANY_REPLICA, REASONS };

static const struct {
    const char *kind, *rest;
} texts[REASONS] = {
    [FOR_BROKERS] = {"waits_for_brokers",
                     ", which may have records that the others lack (to go on without those "
                     "records: reeve kafka topic elect --unclean)"},
    [FOR_DISKS] = {"waits_for_disks",
                   " to get the right disks back (check log.dirs and the mounts; to go on with "
                   "what is left: reeve kafka topic elect --unclean)"},
    [FOR_ANY_REPLICA] = {"no_replica_runs", ", because no replica runs (if the disks are lost, "
                                            "start an empty broker with such an id)"},
};

// The partitions that wait for the same reason.
struct wait {
    int32_t partitions;
    int32_t ids[IDS_MAX + 1]; // the lowest ones, in order
    int32_t ids_n;
};

static void await(struct wait *w, int32_t id)
{
    if (kcluster_ids_have(w->ids, w->ids_n, id)) {
        return;
    }
    for (int32_t i = 0; i < w->ids_n; i++) {
        int32_t other = w->ids[i];
        w->ids[i] = id < other ? id : other;
        id = id < other ? other : id;
    }
    if (w->ids_n <= IDS_MAX) {
        w->ids[w->ids_n++] = id;
    }
}

static bool is_absent(const struct kreplicas *rm, int32_t id)
{
    const struct kcluster_broker *b = kbrokers_find(rm->meta, id);
    return !b || b->health.verdict || b->health.is_deaf;
}

static bool is_candidate(const struct kcluster_partition *state, int32_t id)
{
    return kcluster_relies_on(state, id) ||
           kcluster_ids_have(state->last_elr, state->last_elr_n, id);
}

// Whether the controller would elect this broker's replica if it had its records.
static bool lacks_disk(const struct kreplica *p, const struct kcluster_partition *state)
{
    return p && is_candidate(state, p->rm->self) &&
           (p->state == KREPLICA_OFFLINE || kreplica_is_incomplete(p) || p->condition.is_offline);
}

// A partition waits for its absent candidates. If all of them run and yet none is elected, any
// other replica may have the longest log. If all run and are whole, an election is under way.
static void examine(const struct kreplicas *rm, const struct kreplica *p,
                    const struct kcluster_partition *state, struct wait waits[REASONS])
{
    int32_t absent = 0, absent_candidates = 0;
    for (int32_t i = 0; i < state->replicas_n; i++) {
        if (is_absent(rm, state->replicas[i])) {
            absent++;
            absent_candidates += is_candidate(state, state->replicas[i]);
        }
    }
    if (!absent && !lacks_disk(p, state)) {
        return;
    }
    struct wait *w = &waits[!absent                      ? FOR_DISKS
                            : absent < state->replicas_n ? FOR_BROKERS
                                                         : FOR_ANY_REPLICA];
    w->partitions++;
    for (int32_t i = 0; i < state->replicas_n; i++) {
        int32_t id = state->replicas[i];
        if (absent ? is_absent(rm, id) && (!absent_candidates || is_candidate(state, id))
                   : is_candidate(state, id)) {
            await(w, id);
        }
    }
}

// The client counts the offline partitions itself, so this only explains its verdict.
static void tell(const struct wait *w, enum reason reason, struct kfindings *to)
{
    const char *ids = "";
    for (int32_t i = 0; i < w->ids_n && i < IDS_MAX; i++) {
        ids = arena_fmt(&to->mem, "%s%s%d", ids, i ? ", " : "", w->ids[i]);
    }
    kfindings_add(to, texts[reason].kind, KFINDING_NOTICE, "%d %s for broker%s %s%s%s",
                  w->partitions, w->partitions > 1 ? "partitions wait" : "partition waits",
                  w->ids_n > 1 ? "s" : "", ids, w->ids_n > IDS_MAX ? " and more" : "",
                  texts[reason].rest);
}

void kleaderless_find(const struct kreplicas *rm, struct kfindings *to)
{
    struct wait waits[REASONS] = {0};
    size_t at = 0;
    for (const struct ktopic *t; (t = ktopics_next(&rm->meta->topics, &at));) {
        bool has_any = t->leaderless_n && !t->image->deleting;
        for (int32_t i = 0; has_any && i < t->image->partitions_n; i++) {
            const struct kcluster_partition *state = kleaders_latest(t, i);
            if (state->leader < 0) {
                examine(rm, t->replicas[i], state, waits);
            }
        }
    }
    for (enum reason reason = 0; reason < REASONS; reason++) {
        if (waits[reason].partitions) {
            tell(&waits[reason], reason, to);
        }
    }
}
