// SPDX-License-Identifier: Apache-2.0
//
// The members of a group that divides the partitions of the steady topic. They restart now and
// then, each time with any of the protocols, so the group changes its type while it runs. No
// partition may have two owners at any time, and after the faults each must get one.
#include <stdio.h>

#include "broker/base/text.h"
#include "sim/assignee.h"
#include "sim/broker/user.h"

#define GROUP "owners"

struct owner {
    struct user user;
    struct assignee member;
    struct assignee_topic topic;
    int starts;
    bool awaits_answer;
    bool is_leaving; // its request is no heartbeat
};

static int64_t now_ms(const struct user *u)
{
    return u->w->now_ns / SIM_MS;
}

static void start(struct owner *o, bool may_be_consumer)
{
    struct world *w = o->user.w;
    bool is_classic = !may_be_consumer || world_chance(w, 1, 2);
    char id[32];
    snprintf(id, sizeof(id), "%d-%d", o->user.number, o->starts++);
    o->member.by_pattern = world_chance(w, 1, 3);
    assignee_start(&o->member,
                   !is_classic             ? ASSIGNEE_CONSUMER
                   : world_chance(w, 1, 2) ? ASSIGNEE_EAGER
                                           : ASSIGNEE_COOPERATIVE,
                   id);
}

// A request that is executed after its successors can release a partition that the member has got
// meanwhile. The protocols do not prevent that, so a member that had no answer never continues.
static void begin_round(struct user *u)
{
    struct owner *o = (struct owner *)u;
    if (!o->starts) {
        o->topic = (struct assignee_topic){topic_names[STEADY], .partitions = STEADY_PARTITIONS};
        o->member = (struct assignee){.group = GROUP,
                                      .topics = &o->topic,
                                      .topics_n = 1,
                                      .timeout_ms = OWNER_SESSION_MS,
                                      .subscribed = 1};
    }
    if (!o->starts || o->is_leaving || u->in_doubt) {
        start(o, true);
    }
    if (o->awaits_answer) { // its request has found no connection
        assignee_on_lost(&o->member);
    }
    o->is_leaving = o->awaits_answer = u->in_doubt = false;
    int32_t coordinator = user_coordinator(u, OF_GROUP, SLICE_LIT(GROUP));
    if (coordinator < 0) {
        return;
    }
    if (world_chance(u->w, 2, 3)) {
        assignee_revoke(&o->member);
    }
    o->is_leaving = u->cluster->stage == STAGE_STORM && world_chance(u->w, 1, 25);
    struct assignee_request q = o->is_leaving ? assignee_leave(&o->member, &u->mem)
                                              : assignee_ask(&o->member, &u->mem, now_ms(u));
    if (u->w->opt.plant == PLANT_EARLY_RELEASE && q.key == KAPI_consumer_group_heartbeat) {
        ((struct consumer_group_heartbeat_request *)(uintptr_t)q.msg)->topic_partitions_n = 0;
    }
    o->awaits_answer = true;
    user_ask(u, coordinator, q.key, q.version, q.msg);
}

static void check_owners(struct user *u)
{
    uint64_t all = 0;
    for (size_t i = 0; i < u->cluster->users_n; i++) {
        struct user *other = u->cluster->users[i];
        uint64_t owned = other->role == &owner_role
                             ? assignee_owned(&((struct owner *)other)->member, now_ms(u))
                             : 0;
        if (all & owned) {
            report_fail(&u->w->report, "%s and another member of its group own partition %d",
                        other->name, __builtin_ctzll(all & owned));
        }
        all |= owned;
    }
    if (all == (1U << STEADY_PARTITIONS) - 1) {
        user_succeed(u);
    }
}

static void learn_topic_id(struct owner *o, const struct consumer_group_heartbeat_response *a)
{
    if (a->assignment && a->assignment->topic_partitions_n) {
        o->topic.id = a->assignment->topic_partitions->topic_id;
    }
}

// As in Kafka, a deposed coordinator goes on answering heartbeats, while its successor lets the
// sessions expire. Such an answer renews no lease here.
static void on_answer(struct user *u, int16_t key, const void *answer)
{
    struct owner *o = (struct owner *)u;
    const struct topic *offsets = truth_topic(&u->cluster->truth, "__consumer_offsets");
    int32_t partition = ktext_partition(SLICE_LIT(GROUP), offsets->partitions_n);
    o->awaits_answer = false;
    if (o->is_leaving || !truth_leads(&offsets->partitions[partition], u->broker)) {
        u->coordinators[OF_GROUP] = -1;
        assignee_on_lost(&o->member);
        return;
    }
    if (key == KAPI_consumer_group_heartbeat) {
        learn_topic_id(o, answer);
    }
    int16_t error = assignee_take(&o->member, key, answer);
    if (error == KERR_UNSUPPORTED_VERSION && u->cluster->feature_plan != FEATURES_STAY) {
        start(o, false);
    } else if (!user_failed(u, error)) {
        report_line(&u->w->report, "%s: %s: epoch %d, partitions %#x", u->name,
                    kapi_find(key)->name, o->member.epoch, (unsigned)o->member.owned);
        check_owners(u);
    }
}

const struct role owner_role = {"owner", sizeof(struct owner), 200, false, begin_round, on_answer};
