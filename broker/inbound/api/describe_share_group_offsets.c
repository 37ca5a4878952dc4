// SPDX-License-Identifier: Apache-2.0
//
// DescribeShareGroupOffsets, for one group at a time (net/split.h). It has three sources:
// - The group's coordinator lists the share partitions, unless the request does.
// - The share coordinators have their start offsets, and count the records done beyond those.
// - The leaders of the partitions have the end offsets, from which the lag follows.
#include "broker/coordination/runtime/coordinators.h"
#include "broker/coordination/runtime/lag.h"
#include "broker/inbound/api/groups.h"

// The items of `task`, the parts of `ends` and `places` have the same indexes.
struct job {
    struct krequest *r;
    struct describe_share_group_offsets_response *out;
    bool tells_origins; // in place of the leader epochs
    struct kshare_task task;
    struct kend_offsets ends;
    struct describe_share_group_offsets_response_partition **places; // in the response
};

// ---- offsets

static void on_ends(struct kend_offsets *op)
{
    struct job *j = op->owner;
    for (int32_t i = 0; i < op->parts_n; i++) {
        const struct kshare_state_result *is = &j->task.list.items[i].is;
        struct describe_share_group_offsets_response_partition *to = j->places[i];
        to->start_offset = is->error ? -1 : is->state.start_offset;
        if (!j->tells_origins) {
            to->leader_epoch = is->error ? 0 : is->state.leader_epoch;
        }
        to->lag = klag_of_share(is, op->parts[i].end);
    }
    krequest_respond(j->r, j->out);
}

// Kafka shows no offset if a share coordinator is unavailable. An error lets the client retry.
static void on_summaries(struct kshare_task *task)
{
    struct job *j = task->owner;
    for (int32_t i = 0; i < task->list.n; i++) {
        if (task->list.items[i].is.error == KERR_COORDINATOR_NOT_AVAILABLE) {
            j->out->groups->error_code = KERR_COORDINATOR_NOT_AVAILABLE;
            j->out->groups->topics_n = j->ends.parts_n = 0;
        }
    }
    if (!kend_offsets_begin(j->r->handlers->coordinators, &j->ends, &j->r->mem)) {
        on_ends(&j->ends);
    }
}

// The response lists the partitions, and has ids for the topics that exist and may be described.
static void ask_coordinators(struct job *j)
{
    const struct describe_share_group_offsets_response_group *group = j->out->groups;
    size_t most = (size_t)KLIST_TOTAL(group->topics, partitions);
    struct kshare_state_list *list = &j->task.list;
    list->verb = KSHARE_STATE_SUMMARY;
    list->items = arena_alloc(&j->r->mem, most * sizeof(*list->items));
    j->ends.parts = arena_alloc(&j->r->mem, most * sizeof(*j->ends.parts));
    j->places = arena_alloc(&j->r->mem, most * sizeof(void *));
    for (int32_t i = 0; i < group->topics_n; i++) {
        const struct describe_share_group_offsets_response_topic *t = &group->topics[i];
        for (int32_t k = 0; k < t->partitions_n && !ktopic_id_is_null(&t->topic_id); k++) {
            j->places[list->n] = &t->partitions[k];
            j->ends.parts[j->ends.parts_n++] = (struct kend_offset){
                .topic = t->topic_name, .partition = t->partitions[k].partition_index};
            list->items[list->n++] = (struct kshare_state_item){
                .key = {group->group_id, t->topic_id, t->partitions[k].partition_index}};
        }
    }
    if (list->n && group->group_id.n) {
        kshare_task_begin(j->r->handlers->coordinators, &j->task);
    } else {
        krequest_respond(j->r, j->out);
    }
}

// ---- partitions

static void make_topic(struct krequest *r, struct slice name, int32_t partitions_n, int16_t error,
                       struct describe_share_group_offsets_response_topic *to)
{
    const struct ktopic *t = error ? NULL : ktopics_get(&r->handlers->meta->topics, name);
    to->topic_name = arena_copy(&r->mem, name);
    if (t) {
        memcpy(&to->topic_id, t->image->id, sizeof(to->topic_id));
    }
    KLIST_MAKE(r, to->partitions, describe_share_group_offsets_response_partition, partitions_n);
    for (int32_t i = 0; i < partitions_n; i++) {
        to->partitions[i].start_offset = -1;
        to->partitions[i].error_code = error;
    }
}

static void list_requested(struct job *j,
                           const struct describe_share_group_offsets_request_group *q)
{
    struct describe_share_group_offsets_response_group *group = j->out->groups;
    KLIST_MAKE(j->r, group->topics, describe_share_group_offsets_response_topic, q->topics_n);
    for (int32_t i = 0; i < q->topics_n; i++) {
        const struct describe_share_group_offsets_request_topic *from = &q->topics[i];
        bool may = krequest_authorize(j->r, KACL_TOPIC, from->topic_name, KACL_DESCRIBE);
        make_topic(j->r, from->topic_name, from->partitions_n,
                   may ? KERR_NONE : KERR_TOPIC_AUTHORIZATION_FAILED, &group->topics[i]);
        for (int32_t k = 0; k < from->partitions_n; k++) {
            group->topics[i].partitions[k].partition_index = from->partitions[k];
        }
    }
}

static void list_all(struct job *j)
{
    struct krequest *r = j->r;
    const struct describe_share_group_offsets_response *a =
        kcoordinator_begin(&r->handlers->coordinators->groups, kcoordinator_call_of(r));
    must(a); // it writes nothing
    struct describe_share_group_offsets_response_group *group = j->out->groups;
    j->tells_origins = krequest_is_of_link(r);
    group->error_code = a->groups->error_code;
    group->topics =
        krequest_make(r, &kmsg_describe_share_group_offsets_response_topic, a->groups->topics_n);
    for (int32_t i = 0; i < a->groups->topics_n; i++) {
        const struct describe_share_group_offsets_response_topic *from = &a->groups->topics[i];
        if (krequest_may(r, KACL_TOPIC, from->topic_name, KACL_DESCRIBE)) {
            struct describe_share_group_offsets_response_topic *to =
                &group->topics[group->topics_n++];
            make_topic(r, from->topic_name, from->partitions_n, KERR_NONE, to);
            for (int32_t k = 0; k < from->partitions_n; k++) {
                to->partitions[k].partition_index = from->partitions[k].partition_index;
                to->partitions[k].leader_epoch =
                    j->tells_origins ? from->partitions[k].leader_epoch : 0;
            }
        }
    }
}

void kserve_describe_share_group_offsets(struct khandlers *h, struct krequest *r)
{
    const struct describe_share_group_offsets_request *q = r->msg;
    struct job *j = arena_alloc(&r->mem, sizeof(*j));
    *j = (struct job){
        .r = r, .task = {.done = on_summaries, .owner = j}, .ends = {.done = on_ends, .owner = j}};
    j->out = krequest_make(r, &kmsg_describe_share_group_offsets_response, 1);
    if (!q->groups_n) {
        krequest_respond(j->r, j->out);
        return;
    }
    must(q->groups_n == 1);
    KLIST_MAKE(r, j->out->groups, describe_share_group_offsets_response_group, 1);
    struct describe_share_group_offsets_response_group *group = j->out->groups;
    group->group_id = q->groups->group_id;
    if (!h->meta->features.levels[KFEATURE_SHARE]) {
        group->error_code = KERR_UNSUPPORTED_VERSION;
    } else if (q->groups->topics) {
        list_requested(j, q->groups);
    } else {
        list_all(j);
    }
    ask_coordinators(j);
}
