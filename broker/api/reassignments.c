// SPDX-License-Identifier: Apache-2.0
//
// ElectLeaders, AlterPartitionReassignments, ListPartitionReassignments and UpdateFeatures. What
// has to be done is a wish that the controller finds in the coordination service. Kafka's
// controller overlooks a wish that is added to others, so clients are sent to it instead.
#include "broker/admin/change.h"
#include "broker/admin/pending.h"
#include "broker/api/handlers.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/metadata.h"

static const struct ktopic *find(const struct khandlers *h, struct slice topic, int32_t partition)
{
    const struct ktopic *t = ktopics_get(&h->meta->topics, topic);
    return t && partition >= 0 && partition < t->image->partitions_n ? t : NULL;
}

// ---- wishes

// A request whose wishes are on their way.
struct wished {
    void *answer;
    enum kcluster_change_type type;
    struct kcluster_target *open; // that the news do not show yet
    int32_t open_n;
};

// Whether the replicas of a partition are those of the wish, or will be.
static bool is_heading(const struct kcluster_partition *is, const struct kcluster_target *w)
{
    return is->replicas_n - is->removing_n == w->replicas_n &&
           memcmp(is->replicas, w->replicas, (size_t)w->replicas_n * sizeof(*w->replicas)) == 0;
}

static bool is_granted(const struct khandlers *h, enum kcluster_change_type type,
                       const struct kcluster_target *w)
{
    const struct ktopic *t = find(h, w->topic, w->partition);
    if (!t || t->image->deleting) {
        return true;
    }
    const struct kcluster_partition *is = &t->image->partitions[w->partition];
    if (type == KCLUSTER_REASSIGN) {
        return is_heading(is, w);
    }
    return type == KCLUSTER_UNCLEAN ? is->leader >= 0
                                    : is->replicas_n && is->leader == is->replicas[0];
}

static bool is_shown(const struct kpending *a)
{
    struct khandlers *h = krequest_of(a->owner)->handlers;
    struct wished *x = a->context;
    while (x->open_n && is_granted(h, x->type, &x->open[x->open_n - 1])) {
        x->open_n--;
    }
    return x->open_n == 0;
}

// Answers when the controller has acted on the wishes; at once if there are none.
static void submit(struct khandlers *h, struct krequest *r, struct kcluster_change *ask,
                   void *answer, void (*finish)(struct kpending *a), int32_t timeout_ms)
{
    if (!ask->targets_n) {
        kcluster_change_free(&ask);
        krequest_respond(r, answer);
        return;
    }
    struct wished *x = arena_alloc(&r->mem, sizeof(*x));
    *x = (struct wished){.answer = answer, .type = ask->type, .open_n = ask->targets_n};
    x->open = arena_alloc(&r->mem, (size_t)x->open_n * sizeof(*x->open));
    for (int32_t i = 0; i < x->open_n; i++) {
        const struct kcluster_target *w = &ask->targets[i];
        x->open[i] = *w;
        x->open[i].topic = arena_copy(&r->mem, w->topic);
        x->open[i].replicas = kcluster_ids_copy(&r->mem, w->replicas, w->replicas_n);
    }
    struct kpending *a = kpending_of(r, 1, finish);
    a->context = x;
    a->is_shown = is_shown;
    if (kbrokers_have_kafka_controller(h->meta)) {
        kcluster_change_free(&ask);
        kpending_refuse(a, &a->items[0], KERR_NOT_CONTROLLER, "the controller is broker %d",
                        h->meta->controller);
    } else {
        kpending_send(&a->items[0], ask);
    }
    kpending_serve(a, timeout_ms);
}

// ---- ElectLeaders

enum { ELECT_PREFERRED, ELECT_UNCLEAN };

static bool has_live_replica(const struct khandlers *h, const struct kcluster_partition *is)
{
    for (int32_t i = 0; i < is->replicas_n; i++) {
        if (kbrokers_find(h->meta, is->replicas[i])) {
            return true;
        }
    }
    return false;
}

static void elect(const struct khandlers *h, struct kcluster_change *ask, int8_t type,
                  struct slice topic, int32_t partition,
                  struct elect_leaders_response_replica_election_result_partition_result *to)
{
    const struct ktopic *t = find(h, topic, partition);
    const struct kcluster_partition *is = t ? &t->image->partitions[partition] : NULL;
    int32_t preferred = is && is->replicas_n ? is->replicas[0] : -1;
    to->partition_id = partition;
    if (type != ELECT_PREFERRED && type != ELECT_UNCLEAN) {
        to->error_code = KERR_INVALID_REQUEST;
        to->error_message = SLICE_LIT("an election is preferred (0) or unclean (1)");
    } else if (!t) {
        to->error_code = KERR_UNKNOWN_TOPIC_OR_PARTITION;
        to->error_message = SLICE_LIT("there is no such partition");
    } else if (is->leader >= 0 && (type == ELECT_UNCLEAN || is->leader == preferred)) {
        to->error_code = KERR_ELECTION_NOT_NEEDED;
        to->error_message = SLICE_LIT("the partition has its leader");
    } else if (type == ELECT_UNCLEAN && !has_live_replica(h, is)) {
        to->error_code = KERR_ELIGIBLE_LEADERS_NOT_AVAILABLE;
        to->error_message = SLICE_LIT("none of its replicas runs");
    } else if (type == ELECT_PREFERRED &&
               (!kcluster_ids_have(is->isr, is->isr_n, preferred) || is->leader < 0)) {
        to->error_code = KERR_PREFERRED_LEADER_NOT_AVAILABLE;
        to->error_message = SLICE_LIT("its first replica is not in sync");
    } else {
        kcluster_change_add_target(ask, topic, partition);
    }
}

// An election without a list is about all partitions. The answer has those that needed it.
static void elect_all(const struct khandlers *h, struct krequest *r, struct kcluster_change *ask,
                      struct elect_leaders_response *a)
{
    const struct elect_leaders_request *q = r->msg;
    a->replica_election_results = krequest_make(
        r, &kmsg_elect_leaders_response_replica_election_result, (int32_t)h->meta->topics.table.n);
    size_t at = 0;
    for (struct kname *x; (x = knames_next(&h->meta->topics.table, &at));) {
        const struct kcluster_topic *t = ((struct ktopic *)x)->image;
        struct elect_leaders_response_replica_election_result *to =
            &a->replica_election_results[a->replica_election_results_n];
        to->topic = arena_copy(&r->mem, t->name);
        to->partition_result =
            krequest_make(r, &kmsg_elect_leaders_response_replica_election_result_partition_result,
                          t->partitions_n);
        for (int32_t i = 0; i < t->partitions_n; i++) {
            struct elect_leaders_response_replica_election_result_partition_result one = {0};
            elect(h, ask, q->election_type, t->name, i, &one);
            if (one.error_code != KERR_ELECTION_NOT_NEEDED) {
                to->partition_result[to->partition_result_n++] = one;
            }
        }
        a->replica_election_results_n += to->partition_result_n > 0;
    }
}

static void finish_elect(struct kpending *a)
{
    struct elect_leaders_response *to = ((struct wished *)a->context)->answer;
    to->error_code = a->items[0].error;
    krequest_respond(a->owner, to);
}

void kserve_elect_leaders(struct khandlers *h, struct krequest *r)
{
    const struct elect_leaders_request *q = r->msg;
    struct elect_leaders_response *a = krequest_make(r, &kmsg_elect_leaders_response, 1);
    struct kcluster_change *ask = kchange_message(
        h->admin, q->election_type == ELECT_UNCLEAN ? KCLUSTER_UNCLEAN : KCLUSTER_PREFER,
        SLICE_LIT(""));
    int32_t n = q->topic_partitions ? q->topic_partitions_n : 0;
    a->replica_election_results_n = n;
    a->replica_election_results =
        krequest_make(r, &kmsg_elect_leaders_response_replica_election_result, n);
    for (int32_t i = 0; i < n; i++) {
        const struct elect_leaders_request_topic_partition *from = &q->topic_partitions[i];
        struct elect_leaders_response_replica_election_result *to = &a->replica_election_results[i];
        to->topic = from->topic;
        to->partition_result_n = from->partitions_n;
        to->partition_result =
            krequest_make(r, &kmsg_elect_leaders_response_replica_election_result_partition_result,
                          from->partitions_n);
        for (int32_t k = 0; k < from->partitions_n; k++) {
            elect(h, ask, q->election_type, from->topic, from->partitions[k],
                  &to->partition_result[k]);
        }
    }
    if (!q->topic_partitions) {
        elect_all(h, r, ask, a);
    }
    submit(h, r, ask, a, finish_elect, q->timeout_ms);
}

// ---- reassignment

static bool is_running(const struct kcluster_partition *is)
{
    return is->adding_n || is->removing_n;
}

// The replicas from before the reassignment that runs.
static void cancel(struct kcluster_change *ask, struct slice topic, int32_t partition,
                   const struct kcluster_partition *is)
{
    struct kcluster_target *w = kcluster_change_add_target(ask, topic, partition);
    int32_t *ids = arena_alloc(&ask->mem, (size_t)is->replicas_n * sizeof(*ids));
    for (int32_t i = 0; i < is->replicas_n; i++) {
        if (!kcluster_ids_have(is->adding, is->adding_n, is->replicas[i])) {
            ids[w->replicas_n++] = is->replicas[i];
        }
    }
    w->replicas = ids;
}

static void reassign(const struct khandlers *h, struct kcluster_change *ask, struct slice topic,
                     const struct alter_partition_reassignments_request_topic_partition *q,
                     struct alter_partition_reassignments_response_response_partition *to)
{
    const struct ktopic *t = find(h, topic, q->partition_index);
    const struct kcluster_partition *is = t ? &t->image->partitions[q->partition_index] : NULL;
    to->partition_index = q->partition_index;
    if (!q->replicas && (!is || !is_running(is))) {
        to->error_code = KERR_NO_REASSIGNMENT_IN_PROGRESS;
        to->error_message = SLICE_LIT("there is nothing to cancel");
    } else if (!is) {
        to->error_code = KERR_UNKNOWN_TOPIC_OR_PARTITION;
        to->error_message = SLICE_LIT("there is no such partition");
    } else if (!q->replicas) {
        cancel(ask, topic, q->partition_index, is);
    } else if (!kplacement_is_valid(h->admin, q->replicas, q->replicas_n)) {
        to->error_code = KERR_INVALID_REPLICA_ASSIGNMENT;
        to->error_message = SLICE_LIT("replicas are different brokers that run");
    } else if (is_running(is) || is->replicas_n != q->replicas_n ||
               memcmp(is->replicas, q->replicas, (size_t)q->replicas_n * sizeof(*q->replicas))) {
        struct kcluster_target *w = kcluster_change_add_target(ask, topic, q->partition_index);
        w->replicas = kcluster_ids_copy(&ask->mem, q->replicas, q->replicas_n);
        w->replicas_n = q->replicas_n;
    }
}

static void finish_reassign(struct kpending *a)
{
    struct alter_partition_reassignments_response *to = ((struct wished *)a->context)->answer;
    to->error_code = a->items[0].error;
    to->error_message = a->items[0].text;
    krequest_respond(a->owner, to);
}

void kserve_alter_partition_reassignments(struct khandlers *h, struct krequest *r)
{
    const struct alter_partition_reassignments_request *q = r->msg;
    struct alter_partition_reassignments_response *a =
        krequest_make(r, &kmsg_alter_partition_reassignments_response, 1);
    struct kcluster_change *ask = kchange_message(h->admin, KCLUSTER_REASSIGN, SLICE_LIT(""));
    a->responses_n = q->topics_n;
    a->responses =
        krequest_make(r, &kmsg_alter_partition_reassignments_response_response, q->topics_n);
    for (int32_t i = 0; i < q->topics_n; i++) {
        const struct alter_partition_reassignments_request_topic *from = &q->topics[i];
        struct alter_partition_reassignments_response_response *to = &a->responses[i];
        to->name = from->name;
        to->partitions_n = from->partitions_n;
        to->partitions = krequest_make(
            r, &kmsg_alter_partition_reassignments_response_response_partition, from->partitions_n);
        for (int32_t k = 0; k < from->partitions_n; k++) {
            reassign(h, ask, from->name, &from->partitions[k], &to->partitions[k]);
        }
    }
    submit(h, r, ask, a, finish_reassign, q->timeout_ms);
}

// Adds those of the partitions that are being reassigned. indexes NULL: of all partitions.
static void list_topic(struct krequest *r, const struct kcluster_topic *t, const int32_t *indexes,
                       int32_t n, struct list_partition_reassignments_response *a)
{
    struct list_partition_reassignments_response_topic *to = &a->topics[a->topics_n];
    for (int32_t i = 0; i < n; i++) {
        int32_t index = indexes ? indexes[i] : i;
        const struct kcluster_partition *is =
            index >= 0 && index < t->partitions_n ? &t->partitions[index] : NULL;
        if (!is || !is_running(is)) {
            continue;
        }
        if (!to->partitions) {
            to->name = t->name;
            to->partitions = arena_alloc(&r->mem, (size_t)(n - i) * sizeof(*to->partitions));
            a->topics_n++;
        }
        to->partitions[to->partitions_n++] =
            (struct list_partition_reassignments_response_topic_partition){
                .partition_index = index,
                .replicas = (int32_t *)(uintptr_t)is->replicas,
                .replicas_n = is->replicas_n,
                .adding_replicas = (int32_t *)(uintptr_t)is->adding,
                .adding_replicas_n = is->adding_n,
                .removing_replicas = (int32_t *)(uintptr_t)is->removing,
                .removing_replicas_n = is->removing_n};
    }
}

void kserve_list_partition_reassignments(struct khandlers *h, struct krequest *r)
{
    const struct list_partition_reassignments_request *q = r->msg;
    struct list_partition_reassignments_response *a =
        krequest_make(r, &kmsg_list_partition_reassignments_response, 1);
    struct ktopic **all = q->topics ? NULL : ktopics_sorted(&h->meta->topics, &r->mem);
    int32_t n = all ? (int32_t)h->meta->topics.table.n : q->topics_n;
    a->topics = krequest_make(r, &kmsg_list_partition_reassignments_response_topic, n + 1);
    for (int32_t i = 0; i < n; i++) {
        const struct ktopic *t = all ? all[i] : ktopics_get(&h->meta->topics, q->topics[i].name);
        if (all) {
            list_topic(r, t->image, NULL, t->image->partitions_n, a);
        } else if (t) {
            list_topic(r, t->image, q->topics[i].partition_indexes,
                       q->topics[i].partition_indexes_n, a);
        }
    }
    krequest_respond(r, a);
}

// ---- features: a cluster in ZooKeeper mode has none

void kserve_update_features(struct khandlers *h, struct krequest *r)
{
    (void)h;
    const struct update_features_request *q = r->msg;
    struct update_features_response *a = krequest_make(r, &kmsg_update_features_response, 1);
    a->results_n = q->feature_updates_n;
    a->results = krequest_make(r, &kmsg_update_features_response_result, q->feature_updates_n);
    for (int32_t i = 0; i < q->feature_updates_n; i++) {
        a->results[i].feature = q->feature_updates[i].feature;
        a->results[i].error_code = KERR_INVALID_REQUEST;
        a->results[i].error_message = SLICE_LIT("no broker of this cluster has this feature");
    }
    krequest_respond(r, a);
}
