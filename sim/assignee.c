// SPDX-License-Identifier: Apache-2.0
#include "sim/assignee.h"

#include <stdio.h>

#include "base/must.h"

static uint64_t bit_of(int topic, int32_t partition)
{
    must(partition >= 0);
    must(partition < ASSIGNEE_PARTITIONS_MAX);
    return (uint64_t)1 << (topic * ASSIGNEE_PARTITIONS_MAX + partition);
}

uint64_t assignee_partitions(const struct assignee *a, unsigned topics)
{
    uint64_t all = 0;
    for (int t = 0; t < a->topics_n; t++) {
        for (int32_t p = 0; topics & 1U << t && p < a->topics[t].partitions; p++) {
            all |= bit_of(t, p);
        }
    }
    return all;
}

static int32_t *indexes_of(struct arena *mem, uint64_t set, int topic, int32_t *n)
{
    int32_t *indexes = arena_alloc(mem, ASSIGNEE_PARTITIONS_MAX * sizeof(*indexes));
    *n = 0;
    for (int32_t p = 0; p < ASSIGNEE_PARTITIONS_MAX; p++) {
        if (set & bit_of(topic, p)) {
            indexes[(*n)++] = p;
        }
    }
    return indexes;
}

static struct slice instance_of(const struct assignee *a)
{
    return a->instance ? slice_str(a->instance) : SLICE_NULL;
}

void assignee_start(struct assignee *a, enum assignee_protocol protocol, const char *id)
{
    a->protocol = protocol;
    snprintf(a->id, sizeof(a->id), "%s", protocol == ASSIGNEE_CONSUMER ? id : "");
    a->state = ASSIGNEE_JOINS;
    a->epoch = 0;
    a->owned = a->assigned = 0;
}

void assignee_rejoin(struct assignee *a)
{
    a->sends_all = true;
    a->state = a->protocol == ASSIGNEE_CONSUMER ? a->state : ASSIGNEE_JOINS;
}

void assignee_on_lost(struct assignee *a)
{
    a->sends_all = true;
    a->state = a->state == ASSIGNEE_SYNCS ? ASSIGNEE_JOINS : a->state;
}

void assignee_revoke(struct assignee *a)
{
    a->sends_owned = a->sends_owned || a->owned & ~a->assigned;
    a->owned &= a->assigned;
}

uint64_t assignee_owned(struct assignee *a, int64_t now_ms)
{
    if (a->owned && now_ms >= a->lease_ms) {
        a->owned = 0;
        assignee_rejoin(a);
    }
    return a->owned;
}

// ---- the consumer protocol

static void subscribe(const struct assignee *a, struct arena *mem,
                      struct consumer_group_heartbeat_request *q)
{
    const char *pattern = "";
    q->subscribed_topic_names = arena_alloc(mem, ASSIGNEE_TOPICS_MAX * sizeof(struct slice));
    for (int t = 0; t < a->topics_n; t++) {
        if (a->subscribed & 1U << t && a->by_pattern) {
            pattern = arena_fmt(mem, "%s%s%s", pattern, *pattern ? "|" : "", a->topics[t].name);
        } else if (a->subscribed & 1U << t) {
            q->subscribed_topic_names[q->subscribed_topic_names_n++] = slice_str(a->topics[t].name);
        }
    }
    q->subscribed_topic_regex = slice_str(pattern);
    q->rebalance_timeout_ms = a->timeout_ms;
}

static struct consumer_group_heartbeat_request *heartbeat_of(const struct assignee *a,
                                                             struct arena *mem, int32_t epoch)
{
    struct consumer_group_heartbeat_request *q =
        kmsg_make(mem, &kmsg_consumer_group_heartbeat_request, 1);
    q->group_id = slice_str(a->group);
    q->member_id = arena_copy(mem, slice_str(a->id));
    q->instance_id = instance_of(a);
    q->member_epoch = epoch;
    return q;
}

static const void *ask_consumer(struct assignee *a, struct arena *mem)
{
    bool joins = a->state == ASSIGNEE_JOINS;
    a->sends_all |= a->is_unanswered; // like real clients after any failure
    a->is_unanswered = true;
    struct consumer_group_heartbeat_request *q = heartbeat_of(a, mem, joins ? 0 : a->epoch);
    if (joins || a->sends_all) {
        subscribe(a, mem, q);
    }
    if (joins || a->sends_all || a->sends_owned) {
        q->topic_partitions = arena_alloc(mem, ASSIGNEE_TOPICS_MAX * sizeof(*q->topic_partitions));
        for (int t = 0; t < a->topics_n; t++) {
            struct consumer_group_heartbeat_request_topic_partition *to =
                &q->topic_partitions[q->topic_partitions_n];
            to->topic_id = a->topics[t].id;
            to->partitions = indexes_of(mem, a->owned, t, &to->partitions_n);
            q->topic_partitions_n += to->partitions_n > 0;
        }
    }
    a->sends_all = a->sends_owned = false;
    return q;
}

static int16_t take_consumer(struct assignee *a, const struct consumer_group_heartbeat_response *r)
{
    int16_t e = r->error_code;
    a->is_unanswered = false;
    if (e == KERR_UNKNOWN_MEMBER_ID || e == KERR_FENCED_MEMBER_EPOCH ||
        e == KERR_GROUP_ID_NOT_FOUND) {
        a->state = ASSIGNEE_JOINS;
        a->owned = a->assigned = 0;
        return KERR_NONE;
    }
    if (e) {
        assignee_on_lost(a);
        return e == KERR_UNRELEASED_INSTANCE_ID ? KERR_NONE : e;
    }
    a->state = ASSIGNEE_STAYS;
    a->epoch = r->member_epoch;
    if (r->assignment) {
        a->assigned = 0;
        for (int32_t i = 0; i < r->assignment->topic_partitions_n; i++) {
            const struct consumer_group_heartbeat_response_topic_partition *from =
                &r->assignment->topic_partitions[i];
            for (int t = 0; t < a->topics_n; t++) {
                bool is_it = memcmp(&from->topic_id, &a->topics[t].id, sizeof(from->topic_id)) == 0;
                for (int32_t k = 0; is_it && k < from->partitions_n; k++) {
                    a->assigned |= bit_of(t, from->partitions[k]);
                }
            }
        }
        a->owned |= a->assigned;
        a->sends_owned = true;
    }
    a->lease_ms = a->owned == a->assigned ? a->sent_ms + a->timeout_ms : a->lease_ms;
    return KERR_NONE;
}

// ---- the classic protocol

static void put_name(struct buf *b, const char *name)
{
    kout_i16(b, (int16_t)strlen(name));
    buf_put_slice(b, slice_str(name));
}

static void put_partitions(const struct assignee *a, struct arena *mem, struct buf *b, uint64_t set)
{
    buf_put_i32(b, a->topics_n);
    for (int t = 0; t < a->topics_n; t++) {
        int32_t n;
        const int32_t *indexes = indexes_of(mem, set, t, &n);
        put_name(b, a->topics[t].name);
        buf_put_i32(b, n);
        for (int32_t i = 0; i < n; i++) {
            buf_put_i32(b, indexes[i]);
        }
    }
}

static int take_topic(const struct assignee *a, struct kin *in)
{
    struct slice name = kin_str(in);
    int t = 0;
    while (!slice_eq_str(name, a->topics[t].name)) {
        must(++t < a->topics_n);
    }
    return t;
}

static uint64_t take_partitions(const struct assignee *a, struct kin *in)
{
    uint64_t set = 0;
    for (int32_t topics = kin_i32(in); topics > 0; topics--) {
        int t = take_topic(a, in);
        for (int32_t n = kin_i32(in); n > 0; n--) {
            set |= bit_of(t, kin_i32(in));
        }
    }
    return set;
}

static struct slice keep(struct arena *mem, struct buf *b)
{
    struct slice bytes = arena_copy(mem, buf_slice(b));
    buf_fini(b);
    return bytes;
}

static const void *ask_join(struct assignee *a, struct arena *mem)
{
    a->claimed = a->owned = a->protocol == ASSIGNEE_EAGER ? 0 : a->owned;
    struct buf b = {0};
    kout_i16(&b, 1);
    buf_put_i32(&b, __builtin_popcount(a->subscribed));
    for (int t = 0; t < a->topics_n; t++) {
        if (a->subscribed & 1U << t) {
            put_name(&b, a->topics[t].name);
        }
    }
    buf_put_i32(&b, -1);
    put_partitions(a, mem, &b, a->claimed);
    struct join_group_request_protocol *p = arena_alloc(mem, sizeof(*p));
    *p = (struct join_group_request_protocol){SLICE_LIT("in-turn"), keep(mem, &b)};
    struct join_group_request *q = arena_alloc(mem, sizeof(*q));
    *q = (struct join_group_request){.group_id = slice_str(a->group),
                                     .session_timeout_ms = a->timeout_ms,
                                     .rebalance_timeout_ms = a->timeout_ms,
                                     .member_id = slice_str(a->id),
                                     .group_instance_id = instance_of(a),
                                     .protocol_type = SLICE_LIT("consumer"),
                                     .protocols = p,
                                     .protocols_n = 1};
    return q;
}

static const void *ask_sync(const struct assignee *a, struct arena *mem)
{
    struct sync_group_request *q = kmsg_make(mem, &kmsg_sync_group_request, 1);
    q->group_id = slice_str(a->group);
    q->generation_id = a->epoch;
    q->member_id = slice_str(a->id);
    q->group_instance_id = instance_of(a);
    q->assignments = kmsg_make(mem, &kmsg_sync_group_request_assignment, a->plan_n);
    for (; q->assignments_n < a->plan_n; q->assignments_n++) {
        const struct assignee_plan *p = &a->plan[q->assignments_n];
        struct buf b = {0};
        kout_i16(&b, 1);
        put_partitions(a, mem, &b, p->partitions);
        buf_put_i32(&b, -1);
        q->assignments[q->assignments_n] =
            (struct sync_group_request_assignment){slice_str(p->id), keep(mem, &b)};
    }
    return q;
}

// Deals the partitions to their subscribers. One that another member claims waits a round.
static void plan(struct assignee *a, const struct join_group_response *r)
{
    enum { MEMBERS_MAX = sizeof(a->plan) / sizeof(*a->plan) };
    uint64_t wants[MEMBERS_MAX], claims[MEMBERS_MAX];
    must(r->members_n <= MEMBERS_MAX);
    a->plan_n = r->members_n;
    for (int32_t i = 0; i < a->plan_n; i++) {
        struct kin in = kin_of(slice_skip(r->members[i].metadata, 2));
        unsigned topics = 0;
        for (int32_t n = kin_i32(&in); n > 0; n--) {
            topics |= 1U << take_topic(a, &in);
        }
        kin_i32(&in);
        wants[i] = assignee_partitions(a, topics);
        claims[i] = take_partitions(a, &in);
        a->plan[i] = (struct assignee_plan){0};
        snprintf(a->plan[i].id, ASSIGNEE_ID_MAX, "%.*s", SLICE_ARG(r->members[i].member_id));
    }
    for (int32_t p = 0; p < 64; p++) {
        uint64_t bit = (uint64_t)1 << p;
        int32_t to = -1, claimers = 0;
        for (int32_t k = 0; k < a->plan_n; k++) {
            int32_t i = (p + k) % a->plan_n;
            to = to < 0 && wants[i] & bit ? i : to;
            claimers += (claims[i] & bit) != 0;
        }
        if (to >= 0 && claimers == ((claims[to] & bit) != 0)) {
            a->plan[to].partitions |= bit;
        }
    }
}

static int16_t take_classic_error(struct assignee *a, int16_t e)
{
    bool is_unknown = e == KERR_UNKNOWN_MEMBER_ID || e == KERR_FENCED_INSTANCE_ID;
    bool is_out = is_unknown || e == KERR_ILLEGAL_GENERATION;
    assignee_on_lost(a);
    if (!is_out && e != KERR_REBALANCE_IN_PROGRESS && e != KERR_MEMBER_ID_REQUIRED) {
        return e;
    }
    a->state = ASSIGNEE_JOINS;
    a->owned = is_out ? 0 : a->owned;
    a->id[0] = is_unknown ? '\0' : a->id[0];
    return KERR_NONE;
}

static int16_t take_join(struct assignee *a, const struct join_group_response *r)
{
    if (!r->error_code || r->error_code == KERR_MEMBER_ID_REQUIRED) {
        snprintf(a->id, sizeof(a->id), "%.*s", SLICE_ARG(r->member_id));
    }
    if (r->error_code) {
        return take_classic_error(a, r->error_code);
    }
    a->epoch = r->generation_id;
    a->state = ASSIGNEE_SYNCS;
    plan(a, r);
    return KERR_NONE;
}

static int16_t take_sync(struct assignee *a, const struct sync_group_response *r)
{
    if (r->error_code) {
        return take_classic_error(a, r->error_code);
    }
    struct kin in = kin_of(r->assignment);
    kin_i16(&in);
    a->owned = a->assigned = take_partitions(a, &in);
    a->lease_ms = a->sent_ms + a->timeout_ms;
    a->state = a->claimed & ~a->assigned || a->sends_all ? ASSIGNEE_JOINS : ASSIGNEE_STAYS;
    return KERR_NONE;
}

// ---- both

struct assignee_request assignee_ask(struct assignee *a, struct arena *mem, int64_t now_ms)
{
    assignee_owned(a, now_ms);
    a->sent_ms = now_ms;
    if (a->protocol == ASSIGNEE_CONSUMER) {
        return (struct assignee_request){KAPI_consumer_group_heartbeat, 1, ask_consumer(a, mem)};
    }
    if (a->state == ASSIGNEE_JOINS) {
        a->sends_all = false;
        return (struct assignee_request){KAPI_join_group, 6, ask_join(a, mem)};
    }
    if (a->state == ASSIGNEE_SYNCS) {
        return (struct assignee_request){KAPI_sync_group, 4, ask_sync(a, mem)};
    }
    struct heartbeat_request *q = arena_alloc(mem, sizeof(*q));
    *q =
        (struct heartbeat_request){slice_str(a->group), a->epoch, slice_str(a->id), instance_of(a)};
    return (struct assignee_request){KAPI_heartbeat, 4, q};
}

struct assignee_request assignee_leave(struct assignee *a, struct arena *mem)
{
    a->owned = 0;
    if (a->protocol == ASSIGNEE_CONSUMER) {
        return (struct assignee_request){KAPI_consumer_group_heartbeat, 1,
                                         heartbeat_of(a, mem, a->instance ? -2 : -1)};
    }
    struct leave_group_request *q = kmsg_make(mem, &kmsg_leave_group_request, 1);
    q->group_id = slice_str(a->group);
    q->member_id = arena_copy(mem, slice_str(a->id));
    return (struct assignee_request){KAPI_leave_group, 2, q};
}

int16_t assignee_take(struct assignee *a, int16_t key, const void *response)
{
    if (key == KAPI_consumer_group_heartbeat) {
        return take_consumer(a, response);
    }
    if (key != KAPI_heartbeat) {
        return key == KAPI_join_group ? take_join(a, response) : take_sync(a, response);
    }
    int16_t error = ((const struct heartbeat_response *)response)->error_code;
    a->lease_ms = error ? a->lease_ms : a->sent_ms + a->timeout_ms;
    return error ? take_classic_error(a, error) : KERR_NONE;
}
