// SPDX-License-Identifier: Apache-2.0
//
// An operator of a second share group, and its members. Each cycle may delete the group or its
// offsets, resets the offset of one partition, and lets a new member fetch. That member then leaves
// the group, but keeps its session and its locks during the next cycle.
//
// The first record of a new member must be the one at the new offset, in its first delivery. That
// holds although the former member accepts its records late, and although a deletion or
// initialization of the former cycle reaches the share coordinator late. The network rarely delays
// those for so long, so the steward sends them itself.
//
// A request without a response may be executed at any later time. So the steward then goes on with
// a group of another name. After an error it keeps the group, and whatever is half done.
#include <inttypes.h>
#include <stdio.h>

#include "broker/coordination/share_partition/kshare.h"
#include "broker/replication/replica/replica.h"
#include "sim/broker/user.h"

enum { VERSION = 2, OFFSETS = 16, RECORDS = 4, WAIT_MS = 500 };

// In the order of a cycle.
enum chore { DELETE, RESET, JOIN, CHANGE_LATE, ACCEPT_LATE, FETCH, LEAVE };

struct steward {
    struct user user;
    enum chore chore;
    int32_t groups, cycles;
    char group[24];
    struct kmsg_uuid topic_id;
    int64_t offset;      // of the last reset
    int32_t coordinator; // the partition of __share_group_state that gets the next late change
    bool asked_deposed;  // the broker may learn of its successor while its response is in flight
    struct ward {
        int32_t epoch; // in the group; 0: there is no such member
        int32_t broker;
        int64_t first, last; // its records
    } member, former;
};

static const struct partition *partition_of(const struct steward *s)
{
    return &truth_topic(&s->user.cluster->truth, topic_names[STEADY])->partitions[0];
}

// Two ids take turns, so a new member also finds a session of its id.
static struct slice member_id(int32_t cycle)
{
    return slice_str(cycle % 2 ? "odd" : "even");
}

// A coordinator that does not know of its successor refuses requests by its old state, as in Kafka.
// It still has the members that have left since, and lacks the groups and members that are new.
static bool is_deposed(struct user *u)
{
    const struct topic *t = truth_topic(&u->cluster->truth, "__consumer_offsets");
    bool is = false;
    for (int32_t i = 0; t && i < t->partitions_n; i++) {
        const struct kreplica *r = t->partitions[i].replicas[u->broker].open;
        is |= r && r->core.role == KPART_LEADER && !truth_leads(&t->partitions[i], u->broker);
    }
    return is;
}

// ---- requests

static void give_order(struct steward *s, int32_t broker)
{
    struct user *u = &s->user;
    struct slice group = slice_str(s->group), topic = slice_str(topic_names[STEADY]);
    if (s->chore == RESET) {
        int64_t end = partition_of(s)->end;
        s->offset = (int64_t)world_below(u->w, (uint64_t)(end < OFFSETS ? end : OFFSETS) / 2 + 1);
        struct alter_share_group_offsets_request_partition p = {0, s->offset};
        struct alter_share_group_offsets_request_topic t = {topic, &p, 1};
        user_ask(u, broker, KAPI_alter_share_group_offsets, 0,
                 &(struct alter_share_group_offsets_request){group, &t, 1});
    } else if (s->chore != DELETE) {
        user_ask(u, broker, KAPI_share_group_heartbeat, 1,
                 &(struct share_group_heartbeat_request){group, member_id(s->cycles),
                                                         s->chore == JOIN ? 0 : -1, SLICE_NULL,
                                                         &topic, 1});
    } else if (world_chance(u->w, 1, 3)) {
        struct delete_share_group_offsets_request_topic t = {topic};
        user_ask(u, broker, KAPI_delete_share_group_offsets, 0,
                 &(struct delete_share_group_offsets_request){group, &t, 1});
    } else {
        user_ask(u, broker, KAPI_delete_groups, 2, &(struct delete_groups_request){&group, 1});
    }
}

// Each share coordinator gets one, and no response matters.
static void change_late(struct steward *s)
{
    struct user *u = &s->user;
    const struct topic *states = truth_topic(&u->cluster->truth, "__share_group_state");
    int32_t broker = states->partitions[s->coordinator].leader;
    s->coordinator = (s->coordinator + 1) % states->partitions_n;
    s->chore = s->coordinator ? CHANGE_LATE : ACCEPT_LATE;
    if (world_chance(u->w, 1, 2)) {
        struct delete_share_group_state_request_partition p = {0, s->former.epoch};
        struct delete_share_group_state_request_topic t = {s->topic_id, &p, 1};
        user_ask(u, broker, KAPI_delete_share_group_state, 0,
                 &(struct delete_share_group_state_request){slice_str(s->group), &t, 1});
    } else {
        struct initialize_share_group_state_request_partition p = {0, s->former.epoch, OFFSETS};
        struct initialize_share_group_state_request_topic t = {s->topic_id, &p, 1};
        user_ask(u, broker, KAPI_initialize_share_group_state, 0,
                 &(struct initialize_share_group_state_request){slice_str(s->group), &t, 1});
    }
}

static void accept_late(struct steward *s)
{
    int8_t type = KSHARE_ACCEPT;
    struct share_acknowledgement range = {s->former.first, s->former.last, &type, 1};
    struct share_fetch_request_partition p = {0, &range, 1};
    struct share_fetch_request_topic t = {s->topic_id, &p, 1};
    s->chore = FETCH;
    if (world_chance(s->user.w, 1, 3)) {
        user_ask(&s->user, s->former.broker, KAPI_share_acknowledge, VERSION,
                 &(struct share_acknowledge_request){slice_str(s->group), member_id(s->cycles + 1),
                                                     1, false, &t, 1});
    }
}

static void fetch(struct steward *s)
{
    struct share_fetch_request_partition p = {0};
    struct share_fetch_request_topic t = {s->topic_id, &p, 1};
    s->member.broker = user_leader(&s->user, STEADY, 0);
    user_ask(&s->user, s->member.broker, KAPI_share_fetch, VERSION,
             &(struct share_fetch_request){.group_id = slice_str(s->group),
                                           .member_id = member_id(s->cycles),
                                           .max_wait_ms = WAIT_MS,
                                           .min_bytes = 1,
                                           .max_bytes = 1 << 20,
                                           .max_records = RECORDS,
                                           .share_acquire_mode = 1,
                                           .topics = &t,
                                           .topics_n = 1});
}

static void begin_round(struct user *u)
{
    struct steward *s = (struct steward *)u;
    if (u->cluster->feature_plan == FEATURES_OFF) {
        user_succeed(u);
        return;
    }
    if (u->in_doubt || !s->groups) {
        u->in_doubt = false;
        u->coordinators[OF_GROUP] = -1;
        snprintf(s->group, sizeof(s->group), "stewarded %d", s->groups++);
        s->member = s->former = (struct ward){0};
        s->chore = RESET;
    }
    if (s->chore == CHANGE_LATE) {
        change_late(s);
    } else if (s->chore == ACCEPT_LATE) {
        accept_late(s);
    } else if (s->chore == FETCH) {
        fetch(s);
    } else if (truth_topic(&u->cluster->truth, topic_names[STEADY])) {
        give_order(s, user_coordinator(u, OF_GROUP, slice_str(s->group)));
        s->asked_deposed = is_deposed(u);
    }
}

// ---- responses

// Returns the first error of a response of the group's coordinator, and takes its results.
static int16_t take_order(struct steward *s, int16_t key, const void *answer)
{
    const struct alter_share_group_offsets_response *altered = answer;
    const struct delete_share_group_offsets_response *deleted = answer;
    const struct share_group_heartbeat_response *beat = answer;
    switch (key) {
    case KAPI_alter_share_group_offsets:
        if (altered->error_code) {
            return altered->error_code;
        }
        s->topic_id = altered->responses->topic_id;
        return altered->responses->partitions->error_code;
    case KAPI_delete_share_group_offsets:
        return deleted->error_code ? deleted->error_code : deleted->responses->error_code;
    case KAPI_delete_groups:
        return ((const struct delete_groups_response *)answer)->results->error_code;
    default:
        s->member.epoch = s->chore == JOIN ? beat->member_epoch : s->member.epoch;
        return beat->error_code;
    }
}

static void take_records(struct steward *s, const struct share_fetch_response_acquired_record *got)
{
    const struct partition *p = partition_of(s);
    int64_t expected = s->offset;
    while (expected < p->end && !p->entries[expected].sent) {
        expected++; // a marker
    }
    if (got->first_offset != expected || got->delivery_count != 1) {
        report_fail(&s->user.w->report,
                    "a new member of %s begins with delivery %d of %" PRId64
                    " after a reset to %" PRId64,
                    s->group, got->delivery_count, got->first_offset, s->offset);
    }
    s->member.first = got->first_offset;
    s->member.last = got->last_offset;
    s->chore = LEAVE;
    user_succeed(&s->user);
}

static bool has_failed(struct user *u, int16_t error)
{
    if (error == KERR_UNSUPPORTED_VERSION && u->cluster->feature_plan != FEATURES_STAY) {
        user_succeed(u);
        return true;
    }
    return error == KERR_INVALID_SHARE_SESSION_EPOCH || user_failed(u, error);
}

static void take_fetch(struct steward *s, const struct share_fetch_response *a)
{
    if (!has_failed(&s->user, a->error_code)) {
        const struct share_fetch_response_partition *p = a->responses->partitions;
        if (!has_failed(&s->user, p->error_code) && p->acquired_records_n) {
            take_records(s, p->acquired_records);
        }
    }
}

static void end_chore(struct steward *s)
{
    if (s->chore == LEAVE) {
        s->former = s->member;
        s->cycles++;
        s->chore = world_chance(s->user.w, 3, 4) ? DELETE : RESET;
    } else {
        s->chore = s->chore == JOIN && !s->former.epoch ? FETCH : s->chore + 1;
    }
}

static void on_answer(struct user *u, int16_t key, const void *answer)
{
    struct steward *s = (struct steward *)u;
    if (key == KAPI_share_fetch) {
        take_fetch(s, answer);
    } else if (s->chore < CHANGE_LATE || s->chore == LEAVE) {
        int16_t error = take_order(s, key, answer);
        bool was_done = // by an earlier attempt, or by the end of the member's session
            (s->chore == DELETE || s->chore == LEAVE) &&
            (error == KERR_GROUP_ID_NOT_FOUND || error == KERR_UNKNOWN_MEMBER_ID ||
             error == KERR_UNKNOWN_TOPIC_OR_PARTITION);
        if ((was_done || error == KERR_NON_EMPTY_GROUP) && (s->asked_deposed || is_deposed(u)) &&
            excuse(u->w, EXCUSE_DEPOSED)) {
            user_retries(u, KERR_NOT_COORDINATOR);
        } else if (was_done || !has_failed(u, error)) {
            end_chore(s);
        }
    }
}

const struct role steward_role = {"steward", sizeof(struct steward), 200, false, begin_round,
                                  on_answer};
