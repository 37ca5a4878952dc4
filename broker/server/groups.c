// SPDX-License-Identifier: Apache-2.0
#include "broker/server/groups.h"

#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/server/partitions.h"
#include "broker/server/server.h"
#include "broker/wire/batch.h"

static void step(struct kbroker *b, struct kcoord_event ev);

// ---- requests

struct kgroup_asked {
    struct kcoord_request is; // first: what the coordinator gives back
    struct krequest *request;
};

static void cancel(struct krequest *r)
{
    step(r->b, (struct kcoord_event){.type = KCOORD_GONE, .request = r->operation});
}

static void serve(struct kbroker *b, struct krequest *r, const int16_t *refused)
{
    struct kgroup_asked *q = arena_zalloc(&r->mem, sizeof(*q));
    q->request = r;
    q->is = (struct kcoord_request){
        .key = r->head.key,
        .version = r->head.version,
        .client_id = r->head.client,
        .client_host = arena_copy(&r->mem, slice_str(r->conn->ip)),
        .msg = r->msg,
        .refused = refused,
    };
    r->operation = q;
    r->cancel = cancel;
    step(b, (struct kcoord_event){.type = KCOORD_REQUEST, .request = &q->is});
}

// Marks the partitions that do not exist. NULL: all do.
struct refusals {
    int16_t *errors;
    size_t n;
    bool any;
};

static void refuse_unknown(struct kbroker *b, struct refusals *f, struct slice topic, int32_t index)
{
    const struct ktopic *t = ktopics_get(&b->topics, topic);
    bool there = t && index >= 0 && index < t->is->partitions_n;
    f->errors[f->n++] = there ? KERR_NONE : KERR_UNKNOWN_TOPIC_OR_PARTITION;
    f->any |= !there;
}

static const int16_t *refusals_of(struct kbroker *b, struct krequest *r,
                                  const struct offset_commit_request *q)
{
    size_t all = 0;
    for (int32_t i = 0; i < q->topics_n; i++) {
        all += (size_t)q->topics[i].partitions_n;
    }
    struct refusals f = {.errors = arena_alloc(&r->mem, (all + 1) * sizeof(int16_t))};
    for (int32_t i = 0; i < q->topics_n; i++) {
        for (int32_t k = 0; k < q->topics[i].partitions_n; k++) {
            refuse_unknown(b, &f, q->topics[i].name, q->topics[i].partitions[k].partition_index);
        }
    }
    return f.any ? f.errors : NULL;
}

void kserve_offset_commit(struct kbroker *b, struct krequest *r)
{
    serve(b, r, refusals_of(b, r, r->msg));
}

void kserve_offset_delete(struct kbroker *b, struct krequest *r)
{
    const struct offset_delete_request *q = r->msg;
    size_t all = 0;
    for (int32_t i = 0; i < q->topics_n; i++) {
        all += (size_t)q->topics[i].partitions_n;
    }
    struct refusals f = {.errors = arena_alloc(&r->mem, (all + 1) * sizeof(int16_t))};
    for (int32_t i = 0; i < q->topics_n; i++) {
        for (int32_t k = 0; k < q->topics[i].partitions_n; k++) {
            refuse_unknown(b, &f, q->topics[i].name, q->topics[i].partitions[k].partition_index);
        }
    }
    serve(b, r, f.any ? f.errors : NULL);
}

// ---- TxnOffsetCommit: an OffsetCommit in a transaction

enum { VERSION_OFFSET_COMMIT = 9, VERSION_LOAD_ERROR = 2, VERSION_ABORTABLE = 4 };

struct txn_commit {
    struct kquestion question; // first: may the producer write to the group's partition?
    struct kquestion_part part;
    struct krequest *request;
    const struct offset_commit_request *commit; // the same request without a transaction
    const int16_t *refused;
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
static void answer_txn_commit(struct kbroker *b, struct krequest *r,
                              const struct offset_commit_response *from, const int16_t *refused,
                              int16_t error)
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
    krequest_answer(b, r, a);
}

static void commit_in_txn(struct kbroker *b, struct txn_commit *t)
{
    struct krequest *r = t->request;
    const struct txn_offset_commit_request *q = r->msg;
    struct kgroup_asked *a = arena_zalloc(&r->mem, sizeof(*a));
    a->request = r;
    a->is = (struct kcoord_request){.key = KAPI_offset_commit,
                                    .version = VERSION_OFFSET_COMMIT,
                                    .client_id = r->head.client,
                                    .msg = t->commit,
                                    .refused = t->refused,
                                    .in_txn = true,
                                    .producer_id = q->producer_id,
                                    .producer_epoch = q->producer_epoch};
    step(b, (struct kcoord_event){.type = KCOORD_REQUEST, .request = &a->is});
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

static void on_question(struct kbroker *b, struct kquestion *q)
{
    struct txn_commit *t = (struct txn_commit *)q;
    if (t->part.error) {
        answer_txn_commit(b, t->request, NULL, t->refused,
                          error_of_question(t->request, t->part.error));
    } else {
        commit_in_txn(b, t);
    }
}

void kserve_txn_offset_commit(struct kbroker *b, struct krequest *r)
{
    const struct txn_offset_commit_request *q = r->msg;
    struct txn_commit *t = arena_zalloc(&r->mem, sizeof(*t));
    t->commit = as_offset_commit(r);
    t->refused = refusals_of(b, r, t->commit);
    t->request = r;
    int32_t partition = 0;
    const struct kcluster_broker *leader =
        kbroker_coordinator(b, &kgroups_state, q->group_id, &partition);
    int16_t error;
    const struct kpartition *p =
        leader ? kpartition_find(b, SLICE_LIT(KGROUPS_TOPIC), partition, -1, &error) : NULL;
    if (!p) {
        answer_txn_commit(b, r, NULL, t->refused,
                          leader ? KERR_NOT_COORDINATOR : KERR_COORDINATOR_NOT_AVAILABLE);
    } else if (kwriters_may(&p->writers, q->producer_id, q->producer_epoch)) {
        commit_in_txn(b, t);
    } else {
        t->part =
            (struct kquestion_part){.topic = SLICE_LIT(KGROUPS_TOPIC), .partition = partition};
        t->question = (struct kquestion){.transactional_id = q->transactional_id,
                                         .producer_id = q->producer_id,
                                         .epoch = q->producer_epoch,
                                         .parts = &t->part,
                                         .parts_n = 1,
                                         .done = on_question};
        kquestion_ask(b, &t->question);
    }
}

#define SERVE(name)                                           \
    void kserve_##name(struct kbroker *b, struct krequest *r) \
    {                                                         \
        serve(b, r, NULL);                                    \
    }
SERVE(offset_fetch)
SERVE(join_group)
SERVE(heartbeat)
SERVE(leave_group)
SERVE(sync_group)
SERVE(describe_groups)
SERVE(list_groups)
SERVE(delete_groups)

// ---- its partitions

static void on_load(struct kbroker *b, const struct kpartition *p)
{
    step(b, (struct kcoord_event){.type = KCOORD_LOAD,
                                  .partition = p->index,
                                  .partitions = p->topic->is->partitions_n,
                                  .former_hash = kstate_has_former_hash(b, p->topic)});
}

static void on_records(struct kbroker *b, int32_t partition, struct slice batches)
{
    step(b,
         (struct kcoord_event){.type = KCOORD_RECORDS, .partition = partition, .batches = batches});
}

static void on_loaded(struct kbroker *b, int32_t partition, int16_t error)
{
    step(b, (struct kcoord_event){.type = KCOORD_LOADED, .partition = partition, .error = error});
}

static void on_unload(struct kbroker *b, int32_t partition)
{
    step(b, (struct kcoord_event){.type = KCOORD_UNLOAD, .partition = partition});
}

static void on_written(struct kbroker *b, uint64_t id, int16_t error)
{
    step(b, (struct kcoord_event){.type = KCOORD_WRITTEN, .write = id, .error = error});
}

const struct kstate_user kgroups_state = {.topic = KGROUPS_TOPIC,
                                          .on_load = on_load,
                                          .on_records = on_records,
                                          .on_loaded = on_loaded,
                                          .on_unload = on_unload,
                                          .on_written = on_written};

void kgroups_on_topic_gone(struct kbroker *b, struct slice topic)
{
    step(b, (struct kcoord_event){.type = KCOORD_TOPIC_GONE, .topic = topic});
}

void kgroups_on_txn_end(struct kbroker *b, int32_t partition, int64_t producer_id, bool commit)
{
    step(b, (struct kcoord_event){.type = KCOORD_TXN_ENDED,
                                  .partition = partition,
                                  .producer_id = producer_id,
                                  .commit = commit});
}

// ---- the coordinator

enum { WARNINGS_MAX = 20 }; // in a minute; clients repeat what has failed

static void act(struct kbroker *b, struct kaction *a)
{
    switch (a->type) {
    case KACTION_ANSWER: {
        struct krequest *r = ((const struct kgroup_asked *)a->answer.request)->request;
        if (r->head.key == KAPI_txn_offset_commit) {
            answer_txn_commit(b, r, a->answer.msg, NULL, KERR_NONE);
        } else {
            krequest_answer(b, r, a->answer.msg);
        }
        break;
    }
    case KACTION_WRITE:
        kstate_write(b, &kgroups_state, a->write.partition, a->write.id, &a->write.batch);
        break;
    case KACTION_SAY:
        if (a->say.level == LOG_WARN) {
            log_some(&b->env->log, LOG_WARN, WARNINGS_MAX, 0, "%s", a->say.text);
        } else {
            log_fmt(&b->env->log, a->say.level, "%s", a->say.text);
        }
        break;
    case KACTION_MARK:
        must(false);
    }
}

static void step(struct kbroker *b, struct kcoord_event ev)
{
    struct kgroups *g = &b->groups;
    struct kcoord_out out;
    ev.now = b->env->now;
    ev.wall = b->env->wall;
    kgroup_step(g->coord, &ev, &out);
    for (size_t i = 0; i < out.n; i++) {
        act(b, &out.actions[i]);
    }
    if (out.other_hash) {
        kstate_on_other_hash(b, &kgroups_state);
    }
}

void kgroups_run(struct kbroker *b)
{
    struct kgroups *g = &b->groups;
    struct mono at;
    if (kgroup_next(g->coord, &at)) {
        kloop_at(&b->loop, &g->tick, at);
    } else {
        kloop_cancel(&b->loop, &g->tick);
    }
}

void kgroups_on_timer(struct kbroker *b)
{
    step(b, (struct kcoord_event){.type = KCOORD_TICK});
}

void kgroups_init(struct kbroker *b)
{
    const struct ksettings *set = b->set;
    struct kgroup_settings s = kgroup_settings_default();
    s.seed = b->env->seed;
    s.session_min_ms = (int32_t)set->group_session_min_ms;
    s.session_max_ms = (int32_t)set->group_session_max_ms;
    s.initial_delay_ms = (int32_t)set->group_initial_delay_ms;
    s.members_max = (int32_t)set->group_members_max;
    s.metadata_max = (int32_t)set->offset_metadata_max;
    s.retention_ms = set->offsets_retention_minutes * 60000;
    s.retention_check_ms = set->offsets_check_ms;
    b->groups.coord = kgroup_new(&s);
    b->groups.tick.kind = KTIMER_GROUPS;
}

void kgroups_fini(struct kbroker *b)
{
    kgroup_free(&b->groups.coord);
}
