// SPDX-License-Identifier: Apache-2.0
//
// A transactional producer. Each transaction writes to some partitions, may store its own number as
// a group's offset, and is committed, aborted or abandoned. During the storm a rival with the same
// transactional id sometimes fences the first of these producers.
//
// In this version of the protocol a late request can end the next transaction of the same epoch. So
// after a request without an answer the producer takes a new epoch for its next transaction.
#include <inttypes.h>

#include "sim/broker/user.h"

enum { TIMEOUT_MS = 20000, RIVAL = 2 };
enum step { INIT, BEGIN, ADD_PARTITIONS, PRODUCE, ADD_OFFSETS, COMMIT_OFFSET, END, FETCH_OFFSET };

struct transactor {
    struct user user;
    enum step step;
    struct outgoing batch; // sent 0: none is under way
    int32_t sequences[STEADY_PARTITIONS];
    size_t txn;
    int32_t partitions[STEADY_PARTITIONS], partitions_n, written;
    bool with_offset, commits;
    int64_t offset; // of the last transaction with one that it knows to be committed
};

static struct slice id_of(const struct user *u)
{
    return u->number == 1 ? SLICE_LIT("b") : SLICE_LIT("a"); // also the name of its group
}

static void begin_transaction(struct transactor *t)
{
    struct world *w = t->user.w;
    int32_t first = (int32_t)world_below(w, STEADY_PARTITIONS);
    t->txn = truth_new_txn(&t->user.cluster->truth);
    t->partitions_n = 1 + (int32_t)world_below(w, STEADY_PARTITIONS);
    for (int32_t i = 0; i < t->partitions_n; i++) {
        t->partitions[i] = (first + i) % STEADY_PARTITIONS;
    }
    t->written = 0;
    t->batch.sent = 0;
    t->with_offset = world_chance(w, 1, 2);
    t->commits = world_chance(w, 3, 4);
    t->step = ADD_PARTITIONS;
    report_line(&w->report, "%s: transaction %zu of producer %" PRId64 "/%d, to be %s",
                t->user.name, t->txn, t->batch.producer_id, t->batch.producer_epoch,
                t->commits ? "committed" : "aborted");
}

// ---- requests --------------------------------------------------------------------------------

static void produce(struct transactor *t)
{
    struct outgoing *o = &t->batch;
    o->partition = t->partitions[t->written];
    o->sequence = t->sequences[o->partition];
    o->sent = o->sent ? o->sent : truth_new_sent(&t->user.cluster->truth, t->txn, 0);
    user_produce(&t->user, user_leader(&t->user, STEADY, o->partition), o);
}

static void commit_offset(struct transactor *t)
{
    struct user *u = &t->user;
    struct txn_offset_commit_request_partition p = {.partition_index = u->number,
                                                    .committed_offset = (int64_t)t->txn};
    struct txn_offset_commit_request_topic topic = {slice_str(topic_names[STEADY]), &p, 1};
    struct txn_offset_commit_request q = {.transactional_id = id_of(u),
                                          .group_id = id_of(u),
                                          .producer_id = t->batch.producer_id,
                                          .producer_epoch = t->batch.producer_epoch,
                                          .generation_id = -1,
                                          .member_id = SLICE_LIT(""),
                                          .topics = &topic,
                                          .topics_n = 1};
    user_ask(u, user_coordinator(u, OF_GROUP, id_of(u)), KAPI_txn_offset_commit, 3, &q);
}

static void ask_coordinator(struct transactor *t)
{
    struct user *u = &t->user;
    struct slice id = id_of(u);
    int32_t to = user_coordinator(u, OF_TRANSACTIONS, id);
    int64_t producer = t->batch.producer_id;
    int16_t epoch = t->batch.producer_epoch;
    if (t->step == INIT) {
        user_ask(u, to, KAPI_init_producer_id, 4,
                 &(struct init_producer_id_request){id, TIMEOUT_MS, -1, -1});
    } else if (t->step == ADD_PARTITIONS) {
        struct add_partitions_to_txn_request_topic topic = {slice_str(topic_names[STEADY]),
                                                            t->partitions, t->partitions_n};
        struct add_partitions_to_txn_request q = {NULL, 0, id, producer, epoch, &topic, 1};
        user_ask(u, to, KAPI_add_partitions_to_txn, 3, &q);
    } else if (t->step == ADD_OFFSETS) {
        user_ask(u, to, KAPI_add_offsets_to_txn, 3,
                 &(struct add_offsets_to_txn_request){id, producer, epoch, id});
    } else {
        u->cluster->truth.txns[t->txn].commit_asked = t->commits;
        user_ask(u, to, KAPI_end_txn, 3,
                 &(struct end_txn_request){id, producer, epoch, t->commits});
    }
}

static void begin_round(struct user *u)
{
    struct transactor *t = (struct transactor *)u;
    bool storm = u->cluster->stage == STAGE_STORM;
    if (u->cluster->stage >= STAGE_DRAIN) { // an open transaction is left to time out
        t->step = FETCH_OFFSET;
    } else if (u->number == RIVAL && (!storm || (t->step == INIT && !world_chance(u->w, 1, 40)))) {
        user_succeed(u);
        return;
    } else if ((t->step == BEGIN && u->in_doubt) || (storm && world_chance(u->w, 1, 100))) {
        t->step = INIT;
    } else if (t->step == BEGIN) {
        begin_transaction(t);
    }
    if (t->step == PRODUCE) {
        produce(t);
    } else if (t->step == COMMIT_OFFSET) {
        commit_offset(t);
    } else if (t->step == FETCH_OFFSET) {
        user_fetch_offset(u, id_of(u), u->number);
    } else {
        ask_coordinator(t);
    }
}

// ---- answers ---------------------------------------------------------------------------------

static int16_t error_of(const struct user *u, int16_t key, const void *answer)
{
    switch (key) {
    case KAPI_init_producer_id:
        return ((const struct init_producer_id_response *)answer)->error_code;
    case KAPI_add_partitions_to_txn: {
        const struct add_partitions_to_txn_response *a = answer;
        return a->results_by_topic_v3_and_below->results_by_partition->partition_error_code;
    }
    case KAPI_produce:
        return produce_error(u, answer);
    case KAPI_add_offsets_to_txn:
        return ((const struct add_offsets_to_txn_response *)answer)->error_code;
    case KAPI_txn_offset_commit:
        return ((const struct txn_offset_commit_response *)answer)->topics->partitions->error_code;
    default:
        return ((const struct end_txn_response *)answer)->error_code;
    }
}

// A rival or a timeout fences a producer. A coordinator that was deposed and does not know it yet
// answers from an old state.
static bool ends_producer(int16_t error)
{
    return error == KERR_PRODUCER_FENCED || error == KERR_INVALID_PRODUCER_EPOCH ||
           error == KERR_INVALID_TXN_STATE || error == KERR_INVALID_PRODUCER_ID_MAPPING;
}

static void on_offset(struct transactor *t, const void *answer)
{
    struct user *u = &t->user;
    int64_t offset;
    if (!user_take_offset(u, answer, &offset)) {
        return;
    }
    if (offset > 0) {
        truth_on_fate(&u->cluster->truth, (size_t)offset, FATE_COMMITTED, "its group");
    }
    if (t->offset && offset < t->offset) {
        report_fail(&u->w->report, "%s has committed offset %" PRId64 " and finds %" PRId64,
                    u->name, t->offset, offset);
    }
    t->step = BEGIN;
    user_succeed(u);
}

static void on_done(struct transactor *t, const void *answer)
{
    struct user *u = &t->user;
    if (t->step == INIT) {
        const struct init_producer_id_response *a = answer;
        t->batch = (struct outgoing){.topic = STEADY,
                                     .acks = -1,
                                     .producer_id = a->producer_id,
                                     .producer_epoch = a->producer_epoch,
                                     .transactional_id = id_of(u)};
        memset(t->sequences, 0, sizeof(t->sequences));
        u->in_doubt = false;
        t->step = BEGIN;
    } else if (t->step == PRODUCE) {
        truth_on_acknowledged(&u->cluster->truth, t->batch.sent,
                              produce_result(answer)->base_offset);
        t->sequences[t->batch.partition] += outgoing_records(t->batch.sent);
        t->batch.sent = 0;
        t->step = ++t->written < t->partitions_n ? PRODUCE : t->with_offset ? ADD_OFFSETS : END;
    } else if (t->step == END) {
        truth_on_fate(&u->cluster->truth, t->txn, t->commits ? FATE_COMMITTED : FATE_ABORTED,
                      "the answer");
        t->offset = t->commits && t->with_offset ? (int64_t)t->txn : t->offset;
        t->step = world_chance(u->w, 1, 2) ? FETCH_OFFSET : BEGIN;
        user_succeed(u);
    } else {
        t->step++;
    }
}

static void on_answer(struct user *u, int16_t key, const void *answer)
{
    struct transactor *t = (struct transactor *)u;
    if (key == KAPI_offset_fetch) {
        on_offset(t, answer);
    } else if (ends_producer(error_of(u, key, answer))) {
        (void)user_retries(u, error_of(u, key, answer));
        t->step = INIT;
    } else if (!user_failed(u, error_of(u, key, answer))) {
        on_done(t, answer);
    }
}

const struct role transactor_role = {"transactor", sizeof(struct transactor), 50, true, begin_round,
                                     on_answer};
