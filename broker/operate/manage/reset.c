// SPDX-License-Identifier: Apache-2.0
//
// The stages are: describe the group and the topics, ask the leaders for the bounds of the logs,
// and store the offsets. The coordinator itself refuses that if a member has joined meanwhile.
#include "broker/operate/manage/reset.h"

#include <stdlib.h>

#include "broker/operate/manage/topics.h"

enum { CHANGES_MAX = 100000 }; // a broker takes no larger request

struct kmanage_reset_work {
    struct kmanage_groups group;
    struct kmanage_topics topics;
    struct kmanage_position **positions; // of the changes
    struct kmanage_lookup *starts, *ends, *times;
    struct kcall *commit;
};

static void refuse_running(struct kmanage_reset *op)
{
    kmanage_check(&op->task, KERR_NON_EMPTY_GROUP, SLICE_NULL, "group", op->group);
}

// ---- storing

// Takes the result for one partition. One that the response leaves out keeps its failure.
static void take(struct kmanage_reset *op, struct slice topic, int32_t partition, int16_t code,
                 struct slice message)
{
    struct kmanage_position key = kmanage_position_of(topic, partition);
    struct kmanage_reset_change *c =
        bsearch(&key, op->changes, (size_t)op->changes_n, sizeof(*c), kmanage_position_compare);
    if (code == KERR_UNKNOWN_MEMBER_ID || code == KERR_REBALANCE_IN_PROGRESS ||
        code == KERR_ILLEGAL_GENERATION || code == KERR_STALE_MEMBER_EPOCH) {
        refuse_running(op);
    } else if (code == KERR_GROUP_AUTHORIZATION_FAILED || code == KERR_INVALID_GROUP_ID) {
        kmanage_check(&op->task, code, message, "group", op->group);
    } else if (c && c->new_offset >= 0) {
        c->at.failure = (struct kfailure){0};
        kmanage_position_check(&op->task, &c->at, code, message);
    }
}

static void take_share(struct kmanage_reset *op, const struct alter_share_group_offsets_response *r)
{
    if (!kmanage_check(&op->task, r->error_code, r->error_message, "group", op->group)) {
        return;
    }
    for (int32_t i = 0; i < r->responses_n; i++) {
        for (int32_t k = 0; k < r->responses[i].partitions_n; k++) {
            const struct alter_share_group_offsets_response_partition *p =
                &r->responses[i].partitions[k];
            take(op, r->responses[i].topic_name, p->partition_index, p->error_code,
                 p->error_message);
        }
    }
}

static void on_stored(struct ktask *t)
{
    struct kmanage_reset *op = (struct kmanage_reset *)t;
    const void *response = ktask_response(t, op->work->commit);
    if (!response) {
        return;
    }
    for (int32_t i = 0; i < op->changes_n; i++) {
        if (op->changes[i].new_offset >= 0) {
            op->changes[i].at.failure = (struct kfailure){
                KERR_UNKNOWN_SERVER_ERROR, "the coordinator has not confirmed an offset"};
        }
    }
    if (op->type == KMANAGE_GROUP_SHARE) {
        take_share(op, response);
        return;
    }
    const struct offset_commit_response *r = response;
    for (int32_t i = 0; i < r->topics_n; i++) {
        for (int32_t k = 0; k < r->topics[i].partitions_n; k++) {
            const struct offset_commit_response_partition *p = &r->topics[i].partitions[k];
            take(op, r->topics[i].name, p->partition_index, p->error_code, SLICE_NULL);
        }
    }
}

static const void *commit_of(struct kmanage_reset *op, struct kmanage_reset_change **v, int32_t n)
{
    struct ktask *t = &op->task;
    struct offset_commit_request *q = KTASK_NEW(t, offset_commit_request);
    struct offset_commit_request_partition *p = KTASK_ARRAY(t, offset_commit_request_partition, n);
    q->group_id = op->group;
    q->topics = KTASK_ARRAY(t, offset_commit_request_topic, n);
    for (int32_t i = 0; i < n; i++) {
        if (i == 0 || !slice_eq(v[i]->at.topic, v[i - 1]->at.topic)) {
            q->topics[q->topics_n].name = v[i]->at.topic;
            q->topics[q->topics_n++].partitions = &p[i];
        }
        q->topics[q->topics_n - 1].partitions_n++;
        p[i].partition_index = v[i]->at.partition;
        p[i].committed_offset = v[i]->new_offset;
        // The metadata describes its offset, as the stream time of Kafka Streams does.
        bool stays = v[i]->new_offset == v[i]->at.offset;
        p[i].committed_metadata = stays ? v[i]->at.metadata : SLICE_LIT("");
    }
    return q;
}

static const void *share_commit_of(struct kmanage_reset *op, struct kmanage_reset_change **v,
                                   int32_t n)
{
    struct ktask *t = &op->task;
    struct alter_share_group_offsets_request *q = KTASK_NEW(t, alter_share_group_offsets_request);
    struct alter_share_group_offsets_request_partition *p =
        KTASK_ARRAY(t, alter_share_group_offsets_request_partition, n);
    q->group_id = op->group;
    q->topics = KTASK_ARRAY(t, alter_share_group_offsets_request_topic, n);
    for (int32_t i = 0; i < n; i++) {
        if (i == 0 || !slice_eq(v[i]->at.topic, v[i - 1]->at.topic)) {
            q->topics[q->topics_n].topic_name = v[i]->at.topic;
            q->topics[q->topics_n++].partitions = &p[i];
        }
        q->topics[q->topics_n - 1].partitions_n++;
        p[i].partition_index = v[i]->at.partition;
        p[i].start_offset = v[i]->new_offset;
    }
    return q;
}

static void store(struct kmanage_reset *op)
{
    struct ktask *t = &op->task;
    struct kmanage_reset_change **v =
        KMANAGE_ARRAY(t, struct kmanage_reset_change *, op->changes_n);
    int32_t n = 0;
    for (int32_t i = 0; i < op->changes_n; i++) {
        if (op->changes[i].new_offset >= 0) {
            v[n++] = &op->changes[i];
        }
    }
    if (n == 0) {
        return;
    }
    struct kto to = kto_coordinator(KTO_GROUP, op->group);
    op->work->commit =
        op->type == KMANAGE_GROUP_SHARE
            ? ktask_send(t, to, KAPI_alter_share_group_offsets, share_commit_of(op, v, n))
            : ktask_send(t, to, KAPI_offset_commit, commit_of(op, v, n));
    ktask_then(t, on_stored);
}

// ---- planning

// Returns the offset that the user has asked for. It may be outside the log.
static int64_t wanted(struct kmanage_reset *op, int32_t i)
{
    struct kmanage_reset_change *c = &op->changes[i];
    int64_t offset = 0;
    switch (op->to) {
    case KMANAGE_TO_EARLIEST:
        return c->at.start_offset;
    case KMANAGE_TO_LATEST:
        return c->at.end_offset;
    case KMANAGE_TO_OFFSET:
        return op->value;
    case KMANAGE_TO_TIME:
        offset = kmanage_lookup_get(op->work->times, i);
        return offset < 0 ? c->at.end_offset : offset;
    case KMANAGE_TO_SHIFT:
        if (c->at.offset < 0) {
            kmanage_position_check(&op->task, &c->at, KERR_INVALID_REQUEST,
                                   SLICE_LIT("the group has no offset there to start from"));
        }
        return __builtin_add_overflow(c->at.offset, op->value, &offset) ? INT64_MAX : offset;
    case KMANAGE_TO_LISTED:
        break;
    }
    return c->new_offset;
}

static void on_bounds(struct ktask *t)
{
    struct kmanage_reset *op = (struct kmanage_reset *)t;
    for (int32_t i = 0; i < op->changes_n; i++) {
        struct kmanage_reset_change *c = &op->changes[i];
        int64_t start = c->at.start_offset = kmanage_lookup_get(op->work->starts, i);
        int64_t end = c->at.end_offset = kmanage_lookup_get(op->work->ends, i);
        if (start < 0 || end < 0) {
            kmanage_position_check(t, &c->at, KERR_OFFSET_NOT_AVAILABLE, SLICE_NULL);
        }
        int64_t offset = wanted(op, i);
        int64_t nearest = offset < start ? start : offset > end ? end : offset;
        c->new_offset = c->at.failure.code ? -1 : nearest;
        c->is_clamped = !c->at.failure.code && nearest != offset;
    }
    if (op->execute) {
        store(op);
    }
}

static void ask_leaders(struct kmanage_reset *op)
{
    struct ktask *t = &op->task;
    struct kmanage_reset_work *w = op->work;
    w->positions = KMANAGE_ARRAY(t, struct kmanage_position *, op->changes_n);
    for (int32_t i = 0; i < op->changes_n; i++) {
        w->positions[i] = &op->changes[i].at;
    }
    w->starts = kmanage_lookup_send(t, w->positions, op->changes_n, KMANAGE_EARLIEST);
    w->ends = kmanage_lookup_send(t, w->positions, op->changes_n, KMANAGE_LATEST);
    if (op->to == KMANAGE_TO_TIME) {
        w->times = kmanage_lookup_send(t, w->positions, op->changes_n, op->value);
    }
    ktask_then(t, on_bounds);
}

// Returns how many partitions the targets name. 0: the task has failed.
static int32_t count_targets(struct kmanage_reset *op)
{
    struct ktask *t = &op->task;
    int64_t n = 0;
    for (const struct kmanage_reset_target *x = op->targets; x < op->targets + op->targets_n; x++) {
        const struct kmanage_topic *topic = kmanage_topic_find(&op->work->topics, x->topic);
        if (!topic) {
            kmanage_check(t, KERR_UNKNOWN_TOPIC_OR_PARTITION, SLICE_NULL, "topic", x->topic);
            return 0;
        }
        struct kmanage_position p = kmanage_position_of(x->topic, x->partition);
        p.failure = topic->failure;
        if (x->partition < 0 ? topic->partitions_n == 0
                             : !kmanage_partition_find(topic, x->partition)) {
            kmanage_position_check(t, &p, KERR_UNKNOWN_TOPIC_OR_PARTITION, SLICE_NULL);
        }
        if (!kmanage_pass(t, &p.failure)) {
            return 0;
        }
        n += x->partition < 0 ? topic->partitions_n : 1;
    }
    if (n > CHANGES_MAX) {
        ktask_fail(t, KERR_INVALID_REQUEST, "reset at most %d partitions at once", CHANGES_MAX);
        return 0;
    }
    return (int32_t)n;
}

static void add(struct kmanage_reset *op, const struct kmanage_group *g,
                const struct kmanage_reset_target *x, int32_t partition)
{
    struct kmanage_position at = kmanage_position_of(x->topic, partition);
    const struct kmanage_position *present =
        g->positions_n == 0 ? NULL
                            : bsearch(&at, g->positions, (size_t)g->positions_n, sizeof(at),
                                      kmanage_position_compare);
    op->changes[op->changes_n++] =
        (struct kmanage_reset_change){.at = present ? *present : at, .new_offset = x->offset};
}

static bool select_targets(struct kmanage_reset *op, const struct kmanage_group *g)
{
    int32_t n = kmanage_pass(&op->task, &op->work->topics.task.failure) ? count_targets(op) : 0;
    if (n == 0) {
        return false;
    }
    op->changes = KMANAGE_ARRAY(&op->task, struct kmanage_reset_change, n);
    for (const struct kmanage_reset_target *x = op->targets; x < op->targets + op->targets_n; x++) {
        const struct kmanage_topic *topic = kmanage_topic_find(&op->work->topics, x->topic);
        for (int32_t i = 0; i < (x->partition < 0 ? topic->partitions_n : 1); i++) {
            add(op, g, x, x->partition < 0 ? topic->partitions[i].index : x->partition);
        }
    }
    qsort(op->changes, (size_t)n, sizeof(*op->changes), kmanage_position_compare);
    for (int32_t i = 1; i < n; i++) {
        const struct kmanage_position *p = &op->changes[i].at;
        if (kmanage_position_compare(&op->changes[i - 1].at, p) == 0) {
            ktask_fail(&op->task, KERR_INVALID_REQUEST, "partition %.*s-%d is named twice",
                       SLICE_ARG(p->topic), p->partition);
            return false;
        }
    }
    return true;
}

static bool select_present(struct kmanage_reset *op, const struct kmanage_group *g)
{
    op->changes = KMANAGE_ARRAY(&op->task, struct kmanage_reset_change, g->positions_n);
    for (int32_t i = 0; i < g->positions_n; i++) {
        // A share group has its partitions before it has read from them.
        if (g->positions[i].offset >= 0 || g->positions[i].failure.code ||
            g->type == KMANAGE_GROUP_SHARE) {
            op->changes[op->changes_n++].at = g->positions[i];
        }
    }
    if (op->changes_n == 0) {
        ktask_fail(&op->task, KERR_INVALID_REQUEST, "the group has no offsets; name a topic");
    }
    return op->changes_n > 0;
}

static void on_described(struct ktask *t)
{
    struct kmanage_reset *op = (struct kmanage_reset *)t;
    if (!kmanage_pass(t, &op->work->group.task.failure)) {
        return;
    }
    const struct kmanage_group *g = &op->work->group.groups[0];
    op->exists = g->failure.code != KERR_GROUP_ID_NOT_FOUND;
    if ((op->exists || op->targets_n == 0) && !kmanage_pass(t, &g->failure)) {
        return;
    }
    op->type = op->exists ? g->type : op->is_share ? KMANAGE_GROUP_SHARE : KMANAGE_GROUP_CLASSIC;
    op->is_running = op->exists && g->members_n != 0;
    op->has_state = g->topology && kmanage_topology_has_state(g->topology);
    if (op->is_share && op->type != KMANAGE_GROUP_SHARE) {
        ktask_fail(t, KERR_INVALID_REQUEST, "the group exists, and is no share group");
    } else if (op->is_running && op->execute) {
        refuse_running(op);
    } else if (op->targets_n > 0 ? select_targets(op, g) : select_present(op, g)) {
        ask_leaders(op);
    }
}

static void describe_topics(struct kmanage_reset *op)
{
    struct slice *names = KMANAGE_ARRAY(&op->task, struct slice, op->targets_n);
    for (int32_t i = 0; i < op->targets_n; i++) {
        names[i] = op->targets[i].topic;
    }
    struct kmanage_topics *topics = &op->work->topics;
    topics->names = names;
    topics->names_n = kmanage_sort_unique(names, op->targets_n, sizeof(*names));
    ktask_init_child(&topics->task, &op->task);
    kmanage_topics_begin(topics);
}

void kmanage_reset_begin(struct kmanage_reset *op)
{
    struct ktask *t = &op->task;
    // ListOffsets gives negative times other meanings.
    if (op->group.n == 0 || (op->to == KMANAGE_TO_TIME && op->value < 0) ||
        (op->to == KMANAGE_TO_LISTED && op->targets_n == 0)) {
        ktask_fail(t, KERR_INVALID_REQUEST, "%s",
                   op->group.n == 0            ? "the name of the group is empty"
                   : op->to == KMANAGE_TO_TIME ? "the time is before 1970"
                                               : "no offsets are listed");
        return;
    }
    op->work = KMANAGE_ARRAY(t, struct kmanage_reset_work, 1);
    op->work->group = (struct kmanage_groups){
        .names = &op->group, .names_n = 1, .details = KMANAGE_GROUP_OFFSETS};
    ktask_init_child(&op->work->group.task, t);
    kmanage_groups_begin(&op->work->group);
    if (op->targets_n > 0) {
        describe_topics(op);
    }
    ktask_then(t, on_described);
}

void kmanage_reset_json(struct json *j, const struct kmanage_reset *op)
{
    json_begin_object(j, NULL);
    json_text(j, "group", op->group);
    json_text_or_null(j, "type", slice_str(kmanage_group_type_name(op->type)));
    json_bool(j, "exists", op->exists);
    json_bool(j, "running", op->is_running);
    json_bool(j, "executed", op->execute);
    json_bool(j, "has_state", op->has_state);
    json_begin_array(j, "partitions");
    for (int32_t i = 0; i < op->changes_n; i++) {
        const struct kmanage_reset_change *c = &op->changes[i];
        json_begin_object(j, NULL);
        json_text(j, "topic", c->at.topic);
        json_int(j, "partition", c->at.partition);
        json_int_or_null(j, "offset", c->at.offset);
        json_int_or_null(j, "new_offset", c->new_offset);
        json_int_or_null(j, "start_offset", c->at.start_offset);
        json_int_or_null(j, "end_offset", c->at.end_offset);
        json_bool(j, "clamped", c->is_clamped);
        kmanage_failure_json(j, "error", &c->at.failure);
        json_object_end(j);
    }
    json_array_end(j);
    json_object_end(j);
}
