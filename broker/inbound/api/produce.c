// SPDX-License-Identifier: Apache-2.0
//
// Produce: checks the batches and gives them to an append operation (replica/append.h), which waits
// for the ISR if acks=all. finish() sends the response.
//
// The batches of a connection reach the log in their order. A request whose transaction must be
// verified holds back the next request until then. produce_refusals.h deals with the batches behind
// a refused batch.
#include "broker/coordination/runtime/verify.h"
#include "broker/inbound/api/describe_traffic.h"
#include "broker/inbound/api/handlers.h"
#include "broker/inbound/api/redirect.h"
#include "broker/inbound/net/conn.h"
#include "broker/metadata/links.h"
#include "broker/replication/replica/append.h"
#include "broker/replication/replica/manager.h"
#include "broker/wire/batch.h"

enum {
    VERSION_FORMAT_2 = 3, // older versions may have older record formats
    VERSION_ZSTD = 7,
    VERSION_ABORTABLE = 11, // clients know TRANSACTION_ABORTABLE
    VERSION_ADDS = 12,      // the leader adds the partition to the transaction (KIP-890)
    VERSION_TOPIC_IDS = 13,
    LENGTH_AT = 8, // the position of a batch's length field
    MAGIC_AT = 16,
    ATTRIBUTES_AT = 22 // the low byte of a batch's attributes
};

// One batch of a request.
struct part {
    struct produce_response_partition *to;
    struct ksequence sequence;
};

struct produce {
    struct kappend append; // first
    struct produce_response *response;
    struct part *parts; // one for each part of `append`
    bool failed;
    struct mono written; // from then on it waits for the ISR; 0: it has written nothing
    bool has_first;      // a batch begins a producer's sequence
    int16_t error;       // for all parts; 0: none
    const struct kverification *verification; // of the transaction; NULL: none was needed
};

// The checks that do not need the log. The log validates the batch itself.
static int16_t check(const struct krequest *r, struct slice records)
{
    const struct produce_request *q = r->msg;
    if (q->acks < -1 || q->acks > 1) {
        return KERR_INVALID_REQUIRED_ACKS;
    }
    if (records.n > MAGIC_AT && records.p[MAGIC_AT] < KBATCH_MAGIC) { // the log converts them
        return r->head.version < VERSION_FORMAT_2 ? KERR_NONE : KERR_INVALID_RECORD;
    }
    if (records.n < KBATCH_HEADER ||
        (int64_t)records.n < (int64_t)(int32_t)be32_get(records.p + LENGTH_AT) + LENGTH_AT + 4) {
        return KERR_INVALID_RECORD; // no whole batch
    }
    uint8_t attributes = records.p[ATTRIBUTES_AT];
    if ((attributes & KBATCH_CODEC_MASK) == KBATCH_ZSTD && r->head.version < VERSION_ZSTD) {
        return KERR_UNSUPPORTED_COMPRESSION_TYPE;
    }
    if ((attributes & KBATCH_TRANSACTIONAL) && !q->transactional_id.p) {
        return KERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    }
    return KERR_NONE;
}

// Kafka: Partition.appendRecordsToLeader
static bool lacks_replicas(const struct produce_request *q, const struct kreplica *p)
{
    return q->acks == -1 && !kpart_has_enough(&p->core);
}

// ---- topic ids

// Whether the producer has learned our versions before a topic without an id appeared.
static bool has_stale_versions(const struct khandlers *h, const struct produce_request *q)
{
    for (int32_t i = 0; i < q->topic_data_n; i++) {
        if (ktopic_id_is_null(&q->topic_data[i].topic_id)) {
            return !khandlers_have_topic_ids(h);
        }
    }
    return false;
}

// Names are looked up in the turn that has authorized the request. A topic that appears while the
// request waits has not been authorized, and so keeps its empty name.
static void find_names(struct khandlers *h, struct krequest *r)
{
    struct produce_request *q = r->msg;
    for (struct produce_request_topic *t = q->topic_data; t < q->topic_data + q->topic_data_n;
         t++) {
        const struct ktopic *known = ktopics_get_id(&h->meta->topics, &t->topic_id);
        t->name = known ? arena_copy(&r->mem, known->image->name) : SLICE_LIT("");
    }
}

// While a request waits, its topic may be deleted, and another one may get that name.
static void forget_deleted(struct khandlers *h, struct krequest *r)
{
    struct produce_request *q = r->msg;
    for (struct produce_request_topic *t = q->topic_data; t < q->topic_data + q->topic_data_n;
         t++) {
        t->name.n = ktopics_get_id(&h->meta->topics, &t->topic_id) ? t->name.n : 0;
    }
}

// ---- transactions

// Whether the batch belongs to a transaction that is not verified for this replica.
static bool is_unverified(const struct kreplica *p, struct slice records, struct kbatch *batch)
{
    return !kbatch_peek(records, batch) && batch->magic == KBATCH_MAGIC &&
           (batch->attributes & KBATCH_TRANSACTIONAL) && batch->producer_id >= 0 &&
           !ktxn_guards_allow(&p->txn_guards, batch->producer_id, batch->producer_epoch);
}

static void begin(struct khandlers *h, struct krequest *r, const struct kverification *verification,
                  int16_t error);

static void on_verified(struct kverification *q)
{
    struct krequest *r = q->owner;
    r->times.remote_ns = r->handlers->env->now.ns - r->times.begun.ns;
    if (r->head.version >= VERSION_TOPIC_IDS) {
        forget_deleted(r->handlers, r);
    }
    begin(r->handlers, r, q, KERR_NONE);
}

// A request belongs to one transaction.
static bool has_two_producers(const struct produce_request *q)
{
    struct ksequence first = {.producer_id = -1};
    for (int32_t i = 0; q->transactional_id.p && i < q->topic_data_n; i++) {
        const struct produce_request_topic *t = &q->topic_data[i];
        for (int32_t k = 0; k < t->partition_data_n; k++) {
            struct ksequence s = ksequence_of(t->name, k, t->partition_data[k].records);
            first = first.transactional ? first : s;
            if (s.transactional && (s.producer_id != first.producer_id || s.epoch != first.epoch)) {
                return true;
            }
        }
    }
    return false;
}

// Collects the partitions that the coordinator must verify or add. NULL: there are none.
static struct kverification *verification_of(struct khandlers *h, struct krequest *r)
{
    const struct produce_request *q = r->msg;
    struct kverification *x = NULL;
    for (int32_t i = 0; q->transactional_id.p && i < q->topic_data_n; i++) {
        const struct produce_request_topic *t = &q->topic_data[i];
        for (int32_t k = 0; k < t->partition_data_n; k++) {
            int16_t error;
            struct kbatch batch;
            const struct kreplica *p =
                kreplica_find(h->replicas, t->name, t->partition_data[k].index, -1, &error);
            if (!p || p->listener || !is_unverified(p, t->partition_data[k].records, &batch) ||
                check(r, t->partition_data[k].records) || kmirror_writer(h->meta, p->topic).p) {
                continue;
            }
            if (!x) {
                size_t n = (size_t)KLIST_TOTAL(q->topic_data, partition_data);
                x = arena_zalloc(&r->mem, sizeof(*x));
                *x = (struct kverification){.transactional_id = q->transactional_id,
                                            .producer_id = batch.producer_id,
                                            .epoch = batch.producer_epoch,
                                            .adds = r->head.version >= VERSION_ADDS,
                                            .parts = arena_zalloc(&r->mem, n * sizeof(*x->parts)),
                                            .done = on_verified,
                                            .owner = r};
            }
            x->parts[x->parts_n++] = (struct kverification_part){
                .topic = t->name, .partition = t->partition_data[k].index};
        }
    }
    return x;
}

// Returns the error of a batch whose producer may not write to the replica, or KERR_NONE.
static int16_t check_writer(const struct krequest *r, struct produce *p, const struct kreplica *at,
                            struct slice records)
{
    struct kbatch batch;
    if (p->error || !is_unverified(at, records, &batch)) {
        return p->error;
    }
    const struct kverification_part *part =
        p->verification ? kverification_find(p->verification, at->topic->image->name, at->index)
                        : NULL;
    int16_t error = part ? part->error : KERR_NONE;
    return error == KERR_TRANSACTION_ABORTABLE && r->head.version < VERSION_ABORTABLE
               ? KERR_INVALID_TXN_STATE
           : error ? error
                   : KERR_NOT_ENOUGH_REPLICAS; // a marker arrived meanwhile; the producer retries
}

static void add(struct khandlers *h, struct krequest *r, struct produce *p,
                const struct produce_request_topic *of, const struct produce_request_partition *q,
                struct produce_response_partition *to)
{
    struct slice topic = of->name;
    bool has_id = r->head.version >= VERSION_TOPIC_IDS;
    to->index = q->index;
    to->base_offset = -1;
    struct kreplica *at = kreplica_find(h->replicas, topic, q->index, -1, &to->error_code);
    if (has_id && !topic.n) {
        to->error_code = KERR_UNKNOWN_TOPIC_ID;
    } else if (at && h->replicas->refuses_records) {
        to->error_code = KERR_NOT_LEADER_OR_FOLLOWER;
        at = NULL;
    } else if (at && ktopic_name_is_internal(topic)) {
        to->error_code = KERR_INVALID_TOPIC; // only the broker itself writes there
        at = NULL;
    } else if (at && kmirror_writer(h->meta, at->topic).p) {
        to->error_code = KERR_POLICY_VIOLATION;
        to->error_message =
            slice_str(arena_fmt(&r->mem,
                                "%.*s is a mirror of the link %.*s, and takes records after `reeve "
                                "kafka link promote` or `failover`",
                                SLICE_ARG(topic), SLICE_ARG(kmirror_writer(h->meta, at->topic))));
    }
    struct slice records = q->records;
    if (at && !to->error_code) {
        to->error_code = check(r, records);
    }
    if (at && !to->error_code) {
        to->error_code = check_writer(r, p, at, records);
        if (to->error_code == KERR_INVALID_TXN_STATE) {
            to->error_message = SLICE_LIT("the partition is not in the producer's transaction");
        } else if (to->error_code == KERR_NOT_ENOUGH_REPLICAS) {
            to->error_message = SLICE_LIT("the coordinator cannot verify the transaction now");
        }
    }
    if (at && !to->error_code && lacks_replicas(r->msg, at)) {
        to->error_code = KERR_NOT_ENOUGH_REPLICAS;
        kreplica_count(at, KTRAFFIC_PRODUCES, 1);
        kreplica_count(at, KTRAFFIC_FAILED_PRODUCES, 1);
    }
    struct slice key = has_id ? slice_of(&of->topic_id, sizeof(of->topic_id)) : topic;
    struct ksequence sequence = ksequence_of(key, q->index, q->records);
    bool continues = krefusals_on_batch(&h->refusals, &sequence, h->env->now);
    // In version 2 each transaction begins at sequence 0, so a missing first batch is always seen.
    continues |= sequence.transactional && sequence.first > 0 && r->head.version >= VERSION_ADDS;
    if (to->error_code) {
        to->error_code = krefusals_on_result(&h->refusals, &sequence, to->error_code, h->env->now);
        p->failed = true;
        return;
    }
    p->has_first |= sequence.producer_id >= 0 && sequence.first == 0;
    p->parts[p->append.parts_n] = (struct part){.to = to, .sequence = sequence};
    kappend_add_batch(&p->append, at, records, continues);
}

// Lets the next request of the connection begin.
static void release_next(struct kappend *a)
{
    struct krequest *r = a->owner;
    if (r->holds_next && r->conn) {
        kconn_on_waited(r->conn);
    }
    r->holds_next = false;
}

static void on_written(struct kappend *a)
{
    ((struct produce *)a)->written = a->rm->env->now;
    release_next(a);
}

static void finish(struct kappend *a)
{
    const struct produce *p = (struct produce *)a;
    struct krequest *r = a->owner;
    struct khandlers *h = r->handlers;
    const struct produce_request *q = r->msg;
    r->times.remote_ns += p->written.ns ? h->env->now.ns - p->written.ns : 0;
    if (q->acks == 0) {
        krequest_end_silently(r, p->failed);
        return;
    }
    if (p->failed) {
        kredirect_producer(h, r, p->response);
    }
    krequest_respond(r, p->response);
}

// Reports the invalid records of a batch, so that the producer can resend the others.
static void put_record_errors(struct krequest *r, struct plog_appended *out,
                              struct produce_response_partition *to)
{
    KLIST_MAKE(r, to->record_errors, produce_response_record_error, out->blamed_n);
    for (int32_t i = 0; i < out->blamed_n; i++) {
        to->record_errors[i].batch_index = out->blamed[i].index;
        to->record_errors[i].batch_index_error_message = slice_str(out->blamed[i].why);
    }
    mem_free(out->blamed);
}

// Whether a result with this error code includes the log start offset.
static bool has_log_start(int16_t error)
{
    return error != KERR_CORRUPT_MESSAGE && error != KERR_MESSAGE_TOO_LARGE &&
           error != KERR_RECORD_LIST_TOO_LARGE && error != KERR_KAFKA_STORAGE_ERROR;
}

static void on_part(struct kappend *a, int32_t index)
{
    struct produce *p = (struct produce *)a;
    struct krequest *r = a->owner;
    struct khandlers *h = r->handlers;
    struct kwork *w = a->parts[index].work;
    struct produce_response_partition *to = p->parts[index].to;
    p->failed |= a->parts[index].error != KERR_NONE;
    to->error_code = krefusals_on_result(&h->refusals, &p->parts[index].sequence,
                                         a->parts[index].error, h->env->now);
    to->log_start_offset = has_log_start(w->error) ? w->state.start : -1;
    if (w->error == KERR_INVALID_TIMESTAMP) { // The errors of the records have the details.
        to->error_message =
            SLICE_LIT("One or more records have been rejected due to invalid timestamp");
    } else if (w->append.out.why) {
        to->error_message = slice_str(w->append.out.why);
    } else if (w->error == KERR_CORRUPT_MESSAGE) {
        to->error_message = SLICE_LIT("the batch was damaged on its way");
    }
    if (w->append.out.blamed) {
        put_record_errors(r, &w->append.out, to);
    }
    if (!w->error) {
        to->base_offset = w->append.out.base_offset;
        to->log_append_time_ms = w->append.out.append_time_ms;
    }
}

static void begin(struct khandlers *h, struct krequest *r, const struct kverification *verification,
                  int16_t error)
{
    const struct produce_request *q = r->msg;
    struct produce *p = arena_zalloc(&r->mem, sizeof(*p));
    size_t all = (size_t)KLIST_TOTAL(q->topic_data, partition_data);
    p->verification = verification;
    p->error = error;
    kappend_init(h->replicas, &p->append, &r->mem, all);
    p->append.skips_isr = q->acks != -1;
    p->append.timeout_ms = q->timeout_ms > 0 ? q->timeout_ms : 0;
    p->append.on_written = on_written;
    p->append.on_part = on_part;
    p->append.done = finish;
    p->append.owner = r;
    p->parts = arena_alloc(&r->mem, (all + 1) * sizeof(*p->parts));
    p->response = krequest_make(r, &kmsg_produce_response, 1);
    KLIST_MAKE(r, p->response->responses, produce_response_topic, q->topic_data_n);
    for (int32_t i = 0; i < q->topic_data_n; i++) {
        const struct produce_request_topic *from = &q->topic_data[i];
        struct produce_response_topic *to = &p->response->responses[i];
        to->name = from->name;
        to->topic_id = from->topic_id;
        KLIST_MAKE(r, to->partition_responses, produce_response_partition, from->partition_data_n);
        for (int32_t k = 0; k < from->partition_data_n; k++) {
            add(h, r, p, from, &from->partition_data[k], &to->partition_responses[k]);
        }
    }
    ktop_on_produce(r, p->response);
    // A log accepts any sequence from a producer that it does not know. So the next request waits
    // for a first batch to be written, or the log might store the second batch without it.
    if (p->has_first) {
        r->holds_next = true;
    } else {
        release_next(&p->append);
    }
    if (!kappend_begin(&p->append)) {
        finish(&p->append);
    }
}

void kserve_produce(struct khandlers *h, struct krequest *r)
{
    r->times.begun = h->env->now;
    if (r->head.version >= VERSION_TOPIC_IDS) {
        if (has_stale_versions(h, r->msg)) {
            krequest_end_silently(r, true); // on its next connection it sends names
            return;
        }
        find_names(h, r);
    }
    if (has_two_producers(r->msg)) {
        begin(h, r, NULL, KERR_INVALID_PRODUCER_ID_MAPPING);
        return;
    }
    struct kverification *verification = verification_of(h, r);
    if (verification && kverification_begin(h->coordinators, verification)) {
        r->holds_next = true;
    } else {
        begin(h, r, verification, KERR_NONE);
    }
}
