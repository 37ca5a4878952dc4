// SPDX-License-Identifier: Apache-2.0
//
// A member of a consumer group. It joins, commits rising offsets for a partition of its own, and
// reads them back. It must find the last acknowledged offset, or one whose result it was not told.
// After a rebalance it commits once with its former generation, and the coordinator must refuse.
#include <inttypes.h>

#include "broker/base/text.h"
#include "sim/broker/pair.h"

enum { SESSION_MS = 6000, REBALANCE_MS = 3000, MEMBER_ID_MAX = 128, OFFSETS_MAX = 1 << 16 };
#define GROUP SLICE_LIT("group")

struct member {
    struct user user;
    enum { JOINING, SYNCING, STABLE } state;
    uint8_t id[MEMBER_ID_MAX];
    size_t id_n;
    int32_t generation;
    int32_t former;             // the generation of its last commit; 0: none
    bool is_zombie;             // the commit of this round has that generation
    unsigned rounds;            // heartbeats and commits take turns
    int64_t sent, committed;    // offsets; 0: none
    bool answered[OFFSETS_MAX]; // its request cannot be executed later
};

void user_fetch_offset(struct user *u, struct slice group, int32_t partition)
{
    struct offset_fetch_request_topic t = {.name = slice_str(topic_names[STEADY]),
                                           .partition_indexes = &partition,
                                           .partition_indexes_n = 1};
    struct offset_fetch_request q = {
        .group_id = group, .topics = &t, .topics_n = 1, .require_stable = true};
    int32_t coordinator = user_coordinator(u, OF_GROUP, group);
    const struct topic *offsets = truth_topic(&u->cluster->truth, "__consumer_offsets");
    if (coordinator >= 0 && u->cluster->stage != STAGE_DRILL &&
        !truth_leads(&offsets->partitions[ktext_partition(group, offsets->partitions_n)],
                     coordinator)) {
        u->coordinators[OF_GROUP] = -1; // as in Kafka, a deposed one would answer with old offsets
        return;
    }
    user_ask(u, coordinator, KAPI_offset_fetch, 7, &q);
}

bool user_take_offset(struct user *u, const void *answer, int64_t *offset)
{
    const struct offset_fetch_response *a = answer;
    if (user_failed(u, a->error_code) || user_failed(u, a->topics->partitions->error_code)) {
        return false;
    }
    *offset = a->topics->partitions->committed_offset;
    report_line(&u->w->report, "%s: broker %d has offset %" PRId64, u->name, u->broker, *offset);
    return true;
}

static void commit(struct member *m, int32_t coordinator)
{
    struct user *u = &m->user;
    if (u->cluster->pair) { // a mirror that lags must not get this offset
        const struct topic *steady = truth_topic(&u->cluster->truth, topic_names[STEADY]);
        int64_t end = steady ? steady->partitions[u->number].end : 0;
        m->sent = end > m->sent ? end - 1 : m->sent;
        mirrors_on_position(u->cluster, u->number, m->sent + 1);
    }
    struct offset_commit_request_partition p = {.partition_index = u->number,
                                                .committed_offset = ++m->sent};
    struct offset_commit_request_topic t = {
        .name = slice_str(topic_names[STEADY]), .partitions = &p, .partitions_n = 1};
    m->is_zombie = m->former && m->former < m->generation;
    struct offset_commit_request q = {.group_id = GROUP,
                                      .generation_id_or_member_epoch =
                                          m->is_zombie ? m->former : m->generation,
                                      .member_id = slice_of(m->id, m->id_n),
                                      .topics = &t,
                                      .topics_n = 1};
    m->former = m->generation;
    m->answered[m->sent % OFFSETS_MAX] = false;
    if (u->w->opt.plant == PLANT_LOST_OFFSET && world_chance(u->w, 1, 20)) {
        p.committed_offset = m->committed;
    }
    user_ask(u, coordinator, KAPI_offset_commit, 8, &q);
}

static void begin_round(struct user *u)
{
    struct member *m = (struct member *)u;
    struct slice id = slice_of(m->id, m->id_n);
    if (cluster_only_reads(u->cluster) ||
        (m->state == STABLE && u->key != KAPI_offset_fetch && world_chance(u->w, 1, 2))) {
        user_fetch_offset(u, GROUP, u->number);
        return;
    }
    int32_t coordinator = user_coordinator(u, OF_GROUP, GROUP);
    if (m->state == JOINING) {
        struct join_group_request_protocol p = {SLICE_LIT("fixed"), SLICE_LIT("")};
        struct join_group_request q = {.group_id = GROUP,
                                       .session_timeout_ms = SESSION_MS,
                                       .rebalance_timeout_ms = REBALANCE_MS,
                                       .member_id = id,
                                       .protocol_type = SLICE_LIT("simulated"),
                                       .protocols = &p,
                                       .protocols_n = 1};
        user_ask(u, coordinator, KAPI_join_group, 6, &q);
    } else if (m->state == SYNCING) {
        struct sync_group_request_assignment own = {id, SLICE_LIT("own")};
        struct sync_group_request q = {.group_id = GROUP,
                                       .generation_id = m->generation,
                                       .member_id = id,
                                       .assignments = &own,
                                       .assignments_n = 1};
        user_ask(u, coordinator, KAPI_sync_group, 4, &q);
    } else if (m->rounds++ % 2) {
        struct heartbeat_request q = {
            .group_id = GROUP, .generation_id = m->generation, .member_id = id};
        user_ask(u, coordinator, KAPI_heartbeat, 4, &q);
    } else {
        commit(m, coordinator);
    }
}

static bool failed(struct member *m, int16_t error)
{
    if (error == KERR_UNKNOWN_MEMBER_ID || error == KERR_ILLEGAL_GENERATION ||
        error == KERR_REBALANCE_IN_PROGRESS || error == KERR_MEMBER_ID_REQUIRED) {
        (void)user_retries(&m->user, error);
        m->id_n = error == KERR_UNKNOWN_MEMBER_ID ? 0 : m->id_n;
        m->state = JOINING;
        return true;
    }
    return user_failed(&m->user, error);
}

static void on_joined(struct member *m, const struct join_group_response *a)
{
    if (!a->error_code || a->error_code == KERR_MEMBER_ID_REQUIRED) {
        must(a->member_id.n <= sizeof(m->id));
        memcpy(m->id, a->member_id.p, a->member_id.n);
        m->id_n = a->member_id.n;
    }
    m->generation = a->generation_id;
    m->state = failed(m, a->error_code) ? JOINING : SYNCING;
}

static void on_offset(struct member *m, int64_t offset)
{
    struct user *u = &m->user;
    bool late = offset > 0 && !m->answered[offset % OFFSETS_MAX];
    bool is_inherited = u->cluster->pair && !m->committed; // from the link, or a former member
    if ((offset > m->sent && !is_inherited) || (m->committed && offset < m->committed && !late)) {
        report_fail(&u->w->report, "%s has committed offset %" PRId64 " and finds %" PRId64,
                    u->name, m->committed, offset);
    }
    if (cluster_only_reads(u->cluster)) {
        user_succeed(u);
    }
}

static void on_committed(struct member *m, int16_t error)
{
    struct user *u = &m->user;
    m->answered[m->sent % OFFSETS_MAX] = true;
    if ((m->is_zombie && error == KERR_ILLEGAL_GENERATION) || failed(m, error)) {
        return;
    }
    if (m->is_zombie && !user_is_affected(u)) {
        report_fail(&u->w->report, "a fenced generation has committed an offset of %s", u->name);
    }
    m->committed = m->sent;
    struct ledger_offset o = {GROUP, slice_str(topic_names[STEADY]), u->number, m->sent};
    ledger_on_offset(&u->cluster->ledger, o, 0, u->began_ns);
    user_succeed(u);
}

static void on_answer(struct user *u, int16_t key, const void *answer)
{
    struct member *m = (struct member *)u;
    int64_t offset;
    if (key == KAPI_join_group) {
        on_joined(m, answer);
    } else if (key == KAPI_sync_group) {
        m->state =
            failed(m, ((const struct sync_group_response *)answer)->error_code) ? JOINING : STABLE;
    } else if (key == KAPI_heartbeat) {
        (void)failed(m, ((const struct heartbeat_response *)answer)->error_code);
    } else if (key == KAPI_offset_commit) {
        const struct offset_commit_response *a = answer;
        on_committed(m, a->topics->partitions->error_code);
    } else if (user_take_offset(u, answer, &offset) && !user_is_affected(u)) {
        on_offset(m, offset);
    }
}

const struct role member_role = {"member", sizeof(struct member), 150,
                                 true,     begin_round,           on_answer};
