// SPDX-License-Identifier: Apache-2.0
//
// DescribeShareGroupOffsets, for one group at a time (net/split.h). It has three sources:
// - The group's coordinator lists the share partitions, unless the request does.
// - The share coordinators have their start offsets, and count the records done beyond those.
// - The leaders of the partitions have the end offsets, from which the lag follows.
#include <stdlib.h>

#include "broker/api/handlers.h"
#include "broker/coord_runtime/coordinators.h"
#include "broker/coord_runtime/share_task.h"
#include "broker/peer/pool.h"
#include "broker/replica/manager.h"

enum { LIST_OFFSETS_VERSION = 1 };

struct job {
    struct kshare_task task; // first
    struct krequest *r;
    struct describe_share_group_offsets_response *out;
    struct place *places; // one for each item of the task
    int32_t waits;
};

// Where the result of an item goes.
struct place {
    struct describe_share_group_offsets_response_partition *to;
    struct slice topic;
    int64_t done; // the offset at which the lag is 0
    int32_t leader;
};

// A ListOffsets request.
struct question {
    struct kpeers_call call; // first
    struct place **places;
    int32_t n;
};

static void end_wait(struct job *j)
{
    if (--j->waits == 0) {
        krequest_respond(j->r, j->out);
    }
}

// ---- end offsets

static void set_lag(const struct place *p, int64_t end)
{
    p->to->lag = end > p->done ? end - p->done : 0;
}

// The lag stays unknown if the leader cannot be asked.
static void on_end_offsets(struct kpeers_call *call, const void *response)
{
    const struct question *q = (struct question *)call;
    const struct list_offsets_response *a = response;
    for (int32_t i = 0; a && i < a->topics_n && i < q->n; i++) {
        const struct list_offsets_response_topic *t = &a->topics[i];
        const struct place *p = q->places[i];
        if (t->partitions_n && slice_eq(t->name, p->topic) && !t->partitions->error_code &&
            t->partitions->partition_index == p->to->partition_index) {
            set_lag(p, t->partitions->offset);
        }
    }
    end_wait(call->owner);
}

// It asks as a replica, so that this broker needs no ACLs on the topics.
static void ask_leader(struct job *j, struct place **places, int32_t n)
{
    struct khandlers *h = j->r->handlers;
    struct arena mem = {0};
    struct list_offsets_request msg = {.replica_id = h->meta->self.id, .topics_n = n};
    msg.topics = kmsg_make(&mem, &kmsg_list_offsets_request_topic, n);
    struct list_offsets_request_partition *p =
        kmsg_make(&mem, &kmsg_list_offsets_request_partition, n);
    for (int32_t i = 0; i < n; i++) {
        p[i].partition_index = places[i]->to->partition_index;
        p[i].timestamp = PLOG_LATEST;
        msg.topics[i] = (struct list_offsets_request_topic){places[i]->topic, &p[i], 1};
    }
    struct question *q = arena_alloc(&j->r->mem, sizeof(*q));
    *q = (struct question){
        {.use = KPEERS_END_OFFSETS, .done = on_end_offsets, .owner = j}, places, n};
    j->waits++;
    kpeers_request(h->coordinators->peers, places[0]->leader, KAPI_list_offsets,
                   LIST_OFFSETS_VERSION, &msg, &q->call);
    arena_fini(&mem);
}

static int compare_leaders(const void *a, const void *b)
{
    const struct place *x = *(struct place *const *)a, *y = *(struct place *const *)b;
    return x->leader != y->leader ? (x->leader > y->leader) - (x->leader < y->leader)
                                  : (x > y) - (x < y);
}

static void ask_leaders(struct job *j, struct place **places, int32_t n)
{
    qsort((void *)places, (size_t)n, sizeof(struct place *), compare_leaders);
    for (int32_t first = 0, i = 1; i <= n; i++) {
        if (i == n || places[i]->leader != places[first]->leader ||
            i - first == KPEERS_PARTITIONS_MAX) {
            ask_leader(j, places + first, i - first);
            first = i;
        }
    }
}

// ---- start offsets

// Returns whether another broker has to be asked for the lag.
static bool take_summary(struct khandlers *h, const struct kshare_state_item *item, struct place *p)
{
    const struct kshare_state *s = &item->is.state;
    const struct ktopic *t = ktopics_get_id(&h->meta->topics, &item->key.topic_id);
    int32_t index = item->key.partition;
    p->to->start_offset = s->start_offset;
    p->to->leader_epoch = s->leader_epoch;
    if (!t || index >= t->image->partitions_n || s->start_offset < 0 || s->complete_count < 0 ||
        __builtin_add_overflow(s->start_offset, s->complete_count, &p->done)) {
        return false;
    }
    int16_t error;
    const struct kreplica *own = kreplica_find(h->replicas, p->topic, index, -1, &error);
    if (own) {
        set_lag(p, own->core.log.end);
    }
    p->leader = t->image->partitions[index].leader;
    return p->leader >= 0 && p->leader != h->meta->self.id;
}

// Kafka shows no offset if a share coordinator is unavailable. An error lets the client retry.
static void on_summaries(struct kshare_task *task)
{
    struct job *j = (struct job *)task;
    struct describe_share_group_offsets_response_group *group = j->out->groups;
    struct place **remote = arena_alloc(&j->r->mem, (size_t)task->list.n * sizeof(struct place *));
    int32_t n = 0;
    for (int32_t i = 0; i < task->list.n; i++) {
        const struct kshare_state_item *item = &task->list.items[i];
        if (item->is.error == KERR_COORDINATOR_NOT_AVAILABLE) {
            group->error_code = item->is.error;
            group->topics_n = 0;
        } else if (!item->is.error && take_summary(j->r->handlers, item, &j->places[i])) {
            remote[n++] = &j->places[i];
        }
    }
    ask_leaders(j, remote, group->error_code ? 0 : n);
    end_wait(j);
}

// The response lists the partitions, and has ids for the topics that exist and may be described.
static void ask_coordinators(struct job *j)
{
    const struct describe_share_group_offsets_response_group *group = j->out->groups;
    size_t most = (size_t)KLIST_TOTAL(group->topics, partitions);
    struct kshare_state_list *list = &j->task.list;
    list->verb = KSHARE_STATE_SUMMARY;
    list->items = arena_alloc(&j->r->mem, most * sizeof(*list->items));
    j->places = arena_alloc(&j->r->mem, most * sizeof(*j->places));
    for (int32_t i = 0; i < group->topics_n; i++) {
        const struct describe_share_group_offsets_response_topic *t = &group->topics[i];
        for (int32_t k = 0; k < t->partitions_n && !ktopic_id_is_null(&t->topic_id); k++) {
            j->places[list->n] = (struct place){.to = &t->partitions[k], .topic = t->topic_name};
            list->items[list->n++] = (struct kshare_state_item){
                .key = {group->group_id, t->topic_id, t->partitions[k].partition_index}};
        }
    }
    if (list->n && group->group_id.n) {
        j->task.done = on_summaries;
        kshare_task_begin(j->r->handlers->coordinators, &j->task);
    } else {
        end_wait(j);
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
        bool may = krequest_may(j->r, KACL_TOPIC, from->topic_name, KACL_DESCRIBE);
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
            }
        }
    }
}

void kserve_describe_share_group_offsets(struct khandlers *h, struct krequest *r)
{
    const struct describe_share_group_offsets_request *q = r->msg;
    struct job *j = arena_alloc(&r->mem, sizeof(*j));
    *j = (struct job){.r = r, .waits = 1};
    j->out = krequest_make(r, &kmsg_describe_share_group_offsets_response, 1);
    if (!q->groups_n) {
        end_wait(j);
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
