// SPDX-License-Identifier: Apache-2.0
//
// Consumer groups and their offsets: the requests go to the group coordinator (broker/group).
#include "broker/api/groups.h"
#include "broker/coord_runtime/coordinators.h"
#include "broker/coord_runtime/verify.h"
#include "broker/metadata/metadata.h"
#include "broker/replica/manager.h"

static void cancel(struct krequest *r)
{
    struct khandlers *h = r->handlers;
    kcoordinator_step(&h->coordinators->groups,
                      (struct kcoord_event){.type = KCOORD_GONE, .request = r->operation});
}

void kgroup_request_serve(struct khandlers *h, struct krequest *r, const int16_t *refused)
{
    struct kcoordinator_call *call = kcoordinator_call_of(r);
    call->request.refused = refused;
    r->operation = &call->request;
    r->cancel = cancel;
    kcoordinator_serve(&h->coordinators->groups, call);
}

// The errors for the partitions of a request, in its order.
struct refusals {
    struct buf errors;
    bool any;
};

static void check_partition(struct khandlers *h, struct refusals *f, struct slice topic,
                            int32_t index)
{
    const struct ktopic *t = ktopics_get(&h->meta->topics, topic);
    bool exists = t && index >= 0 && index < t->image->partitions_n;
    buf_put(&f->errors, &(int16_t){exists ? KERR_NONE : KERR_UNKNOWN_TOPIC_OR_PARTITION},
            sizeof(int16_t));
    f->any |= !exists;
}

// NULL: all partitions exist.
static const int16_t *keep_errors(struct krequest *r, struct refusals *f)
{
    void *all = f->any ? memcpy(arena_alloc(&r->mem, f->errors.n), f->errors.p, f->errors.n) : NULL;
    buf_fini(&f->errors);
    return all;
}

const int16_t *koffset_commit_refusals(struct krequest *r, const struct offset_commit_request *q)
{
    struct refusals f = {0};
    for (int32_t i = 0; i < q->topics_n; i++) {
        for (int32_t k = 0; k < q->topics[i].partitions_n; k++) {
            check_partition(r->handlers, &f, q->topics[i].name,
                            q->topics[i].partitions[k].partition_index);
        }
    }
    return keep_errors(r, &f);
}

void kserve_offset_delete(struct khandlers *h, struct krequest *r)
{
    const struct offset_delete_request *q = r->msg;
    struct refusals f = {0};
    for (int32_t i = 0; i < q->topics_n; i++) {
        for (int32_t k = 0; k < q->topics[i].partitions_n; k++) {
            check_partition(h, &f, q->topics[i].name, q->topics[i].partitions[k].partition_index);
        }
    }
    kgroup_request_serve(h, r, keep_errors(r, &f));
}

void kserve_offset_commit(struct khandlers *h, struct krequest *r)
{
    kgroup_request_serve(h, r, koffset_commit_refusals(r, r->msg));
}

// ---- TxnOffsetCommit: an OffsetCommit in a transaction

enum { VERSION_OFFSET_COMMIT = 9, VERSION_LOAD_ERROR = 2, VERSION_ABORTABLE = 4 };

struct txn_commit {
    struct kverification question; // first: may the producer write to the group's partition?
    struct kverification_part part;
    struct krequest *request;
    struct kcoordinator_call *call; // of an OffsetCommit
};

static const struct offset_commit_request *as_offset_commit(struct krequest *r)
{
    const struct txn_offset_commit_request *q = r->msg;
    struct offset_commit_request *to = krequest_make(r, &kmsg_offset_commit_request, 1);
    to->group_id = q->group_id;
    to->generation_id_or_member_epoch = q->generation_id;
    to->member_id = q->member_id;
    to->group_instance_id = q->group_instance_id;
    to->topics = krequest_make(r, &kmsg_offset_commit_request_topic, q->topics_n);
    to->topics_n = q->topics_n;
    for (int32_t i = 0; i < q->topics_n; i++) {
        int32_t n = q->topics[i].partitions_n;
        struct offset_commit_request_partition *p =
            krequest_make(r, &kmsg_offset_commit_request_partition, n);
        to->topics[i] = (struct offset_commit_request_topic){q->topics[i].name, p, n};
        for (int32_t k = 0; k < n; k++) {
            const struct txn_offset_commit_request_partition *from = &q->topics[i].partitions[k];
            p[k].partition_index = from->partition_index;
            p[k].committed_offset = from->committed_offset;
            p[k].committed_leader_epoch = from->committed_leader_epoch;
            p[k].committed_metadata = from->committed_metadata;
        }
    }
    return to;
}

// error: of all partitions that are not refused, unless there is an answer from the coordinator.
static void answer_txn_commit(struct krequest *r, const struct offset_commit_response *from,
                              const int16_t *refused, int16_t error)
{
    const struct txn_offset_commit_request *q = r->msg;
    struct txn_offset_commit_response *a = krequest_make(r, &kmsg_txn_offset_commit_response, 1);
    a->topics = krequest_make(r, &kmsg_txn_offset_commit_response_topic, q->topics_n);
    a->topics_n = q->topics_n;
    for (int32_t i = 0; i < q->topics_n; i++) {
        int32_t n = q->topics[i].partitions_n;
        struct txn_offset_commit_response_partition *p =
            krequest_make(r, &kmsg_txn_offset_commit_response_partition, n);
        a->topics[i] = (struct txn_offset_commit_response_topic){q->topics[i].name, p, n};
        for (int32_t k = 0; k < n; k++) {
            int16_t no = refused ? *refused++ : KERR_NONE;
            int16_t e = from ? from->topics[i].partitions[k].error_code : no ? no : error;
            bool old = r->head.version < VERSION_LOAD_ERROR; // clients that do not know the error
            p[k].partition_index = q->topics[i].partitions[k].partition_index;
            p[k].error_code =
                e == KERR_COORDINATOR_LOAD_IN_PROGRESS && old ? KERR_COORDINATOR_NOT_AVAILABLE : e;
        }
    }
    krequest_respond(r, a);
}

static void on_committed(struct kcoordinator_call *call, const void *response)
{
    struct krequest *r = call->owner;
    answer_txn_commit(r, response, NULL, KERR_NONE);
}

static int16_t error_of_question(const struct krequest *r, int16_t error)
{
    switch (error) {
    case KERR_NOT_ENOUGH_REPLICAS:
        return KERR_COORDINATOR_NOT_AVAILABLE;
    case KERR_NOT_LEADER_OR_FOLLOWER:
        return KERR_NOT_COORDINATOR;
    case KERR_TRANSACTION_ABORTABLE:
        return r->head.version < VERSION_ABORTABLE ? KERR_INVALID_TXN_STATE : error;
    default:
        return error;
    }
}

static void on_question(struct kverification *q)
{
    struct txn_commit *t = (struct txn_commit *)q;
    struct khandlers *h = t->request->handlers;
    if (t->part.error) {
        answer_txn_commit(t->request, NULL, t->call->request.refused,
                          error_of_question(t->request, t->part.error));
    } else {
        kcoordinator_serve(&h->coordinators->groups, t->call);
    }
}

void kserve_txn_offset_commit(struct khandlers *h, struct krequest *r)
{
    const struct txn_offset_commit_request *q = r->msg;
    struct txn_commit *t = arena_zalloc(&r->mem, sizeof(*t));
    const struct offset_commit_request *commit = as_offset_commit(r);
    t->call = kcoordinator_call_of(r);
    t->call->request = (struct kcoord_request){.key = KAPI_offset_commit,
                                               .version = VERSION_OFFSET_COMMIT,
                                               .client_id = r->head.client,
                                               .msg = commit,
                                               .refused = koffset_commit_refusals(r, commit),
                                               .in_txn = true,
                                               .producer_id = q->producer_id,
                                               .producer_epoch = q->producer_epoch};
    t->call->done = on_committed;
    t->request = r;
    int32_t partition = 0;
    const struct kcluster_broker *leader =
        kcoordinator_find(&h->coordinators->groups, q->group_id, &partition);
    int16_t error;
    const struct kreplica *p =
        leader ? kreplica_find(h->replicas, SLICE_LIT(KGROUPS_TOPIC), partition, -1, &error) : NULL;
    if (!p) {
        answer_txn_commit(r, NULL, t->call->request.refused,
                          leader ? KERR_NOT_COORDINATOR : KERR_COORDINATOR_NOT_AVAILABLE);
    } else if (ktxn_guards_allow(&p->txn_guards, q->producer_id, q->producer_epoch)) {
        kcoordinator_serve(&h->coordinators->groups, t->call);
    } else {
        t->part =
            (struct kverification_part){.topic = SLICE_LIT(KGROUPS_TOPIC), .partition = partition};
        t->question = (struct kverification){.transactional_id = q->transactional_id,
                                             .producer_id = q->producer_id,
                                             .epoch = q->producer_epoch,
                                             .parts = &t->part,
                                             .parts_n = 1,
                                             .done = on_question};
        if (!kverification_begin(h->coordinators, &t->question)) {
            on_question(&t->question);
        }
    }
}

void kfilter_list_groups(struct krequest *r, void *response)
{
    struct list_groups_response *a = response;
    bool sees_all = krequest_may_cluster(r, KACL_DESCRIBE);
    int32_t kept = 0;
    for (int32_t i = 0; i < a->groups_n; i++) {
        if (sees_all || krequest_may(r, KACL_GROUP, a->groups[i].group_id, KACL_DESCRIBE)) {
            a->groups[kept++] = a->groups[i];
        }
    }
    a->groups_n = kept;
}

void kfilter_describe_groups(struct krequest *r, void *response)
{
    struct describe_groups_response *a = response;
    for (int32_t i = 0; i < a->groups_n; i++) {
        struct describe_groups_response_group *g = &a->groups[i];
        if (g->authorized_operations > 0) {
            g->authorized_operations =
                krequest_operations(r, KACL_GROUP, g->group_id, g->authorized_operations);
        }
    }
}

#define SERVE(name)                                             \
    void kserve_##name(struct khandlers *h, struct krequest *r) \
    {                                                           \
        kgroup_request_serve(h, r, NULL);                       \
    }
SERVE(join_group)
SERVE(heartbeat)
SERVE(leave_group)
SERVE(sync_group)
SERVE(describe_groups)
SERVE(list_groups)
SERVE(delete_groups)
