// SPDX-License-Identifier: Apache-2.0
//
// `kbench transact`: transactional producers. A transaction adds one partition, writes one batch
// to it, and commits. Each step needs the response to the one before, so a producer is a thread
// that waits. The requests are those of Kafka's clients before 4.0, and of librdkafka.
#include <pthread.h>
#include <unistd.h>

#include "commands.h"
#include "fatal.h"
#include "link.h"
#include "report.h"
#include "request.h"

enum { VERSION = 1, KEY_TYPE_TRANSACTION = 1, RETRY_US = 1000, RESPONSE_MEMORY_MAX = 1 << 20 };

struct transactor {
    const struct options *o;
    pthread_t thread;
    struct link leader, coordinator;
    struct buf id, request, records, stamped;
    struct arena arena;
    int partition;
    struct kbatch batch; // has the producer's id, epoch and next sequence
    int64_t end_ns;
    struct histogram durations_ns;
};

static void ask(struct transactor *t, struct link *link, enum kapi_key key, const void *request,
                void *response)
{
    const struct kapi *api = kapi_find((int16_t)key);
    buf_clear(&t->request);
    request_encode(&t->request, key, VERSION, request);
    link_send(link, buf_slice(&t->request));
    struct kin in = kin_of(link_await(link));
    kin_take(&in, 4 + 4); // length, correlation id
    arena_reset(&t->arena);
    kmsg_decode(&in, kapi_response_form(api, VERSION), RESPONSE_MEMORY_MAX, &t->arena, response);
    if (in.err) {
        fatal("a response to %s is malformed", api->name);
    }
}

// Pauses and returns true if the coordinator is not ready yet. Other errors end the program.
static bool must_retry(const struct transactor *t, int16_t error, const char *request)
{
    bool passes = error == KERR_CONCURRENT_TRANSACTIONS || error == KERR_NOT_COORDINATOR ||
                  error == KERR_COORDINATOR_NOT_AVAILABLE ||
                  error == KERR_COORDINATOR_LOAD_IN_PROGRESS;
    if (passes && report_now_ns() < t->end_ns + (int64_t)LINK_PATIENCE_MS * 1000000) {
        usleep(RETRY_US);
        return true;
    }
    fatal_if_refused(error, request);
    return false;
}

static void find_coordinator(struct transactor *t)
{
    struct find_coordinator_request request = {.key = buf_slice(&t->id),
                                               .key_type = KEY_TYPE_TRANSACTION};
    struct find_coordinator_response response;
    do {
        ask(t, &t->leader, KAPI_find_coordinator, &request, &response);
    } while (must_retry(t, response.error_code, "FindCoordinator"));
    link_dial(&t->coordinator, response.port, t->o->tls);
}

static void init_producer_id(struct transactor *t)
{
    struct init_producer_id_request request = {.transactional_id = buf_slice(&t->id),
                                               .transaction_timeout_ms = LINK_PATIENCE_MS};
    struct init_producer_id_response response;
    do {
        ask(t, &t->coordinator, KAPI_init_producer_id, &request, &response);
    } while (must_retry(t, response.error_code, "InitProducerId"));
    t->batch.producer_id = response.producer_id;
    t->batch.producer_epoch = response.producer_epoch;
    t->batch.base_sequence = 0;
}

static void add_partition(struct transactor *t)
{
    struct add_partitions_to_txn_request_topic topic = {
        .name = slice_str(t->o->topic), .partitions = &t->partition, .partitions_n = 1};
    struct add_partitions_to_txn_request request = {
        .v3_and_below_transactional_id = buf_slice(&t->id),
        .v3_and_below_producer_id = t->batch.producer_id,
        .v3_and_below_producer_epoch = t->batch.producer_epoch,
        .v3_and_below_topics = &topic,
        .v3_and_below_topics_n = 1};
    struct add_partitions_to_txn_response response;
    const struct add_partitions_to_txn_response_topic *result;
    do {
        ask(t, &t->coordinator, KAPI_add_partitions_to_txn, &request, &response);
        result = response.results_by_topic_v3_and_below;
        if (response.results_by_topic_v3_and_below_n != 1 || result->results_by_partition_n != 1) {
            fatal("a response to AddPartitionsToTxn lacks the partition");
        }
    } while (
        must_retry(t, result->results_by_partition->partition_error_code, "AddPartitionsToTxn"));
}

static void produce(struct transactor *t)
{
    buf_clear(&t->stamped);
    buf_clear(&t->request);
    kbatch_encode(&t->stamped, &t->batch, t->batch.records);
    request_encode_produce(&t->request, t->o, buf_slice(&t->id), t->partition,
                           buf_slice(&t->stamped));
    link_send(&t->leader, buf_slice(&t->request));
    request_decode_produced(link_await(&t->leader));
    t->batch.base_sequence += t->batch.count;
}

static void commit(struct transactor *t)
{
    struct end_txn_request request = {.transactional_id = buf_slice(&t->id),
                                      .producer_id = t->batch.producer_id,
                                      .producer_epoch = t->batch.producer_epoch,
                                      .committed = true};
    struct end_txn_response response;
    do {
        ask(t, &t->coordinator, KAPI_end_txn, &request, &response);
    } while (must_retry(t, response.error_code, "EndTxn"));
}

static void transact(struct transactor *t)
{
    add_partition(t);
    produce(t);
    commit(t);
}

static void *work(void *transactor)
{
    struct transactor *t = transactor;
    int64_t began_ns = report_now_ns();
    do {
        transact(t);
        int64_t now_ns = report_now_ns();
        histogram_add(&t->durations_ns, now_ns - began_ns);
        began_ns = now_ns;
    } while (began_ns < t->end_ns);
    return NULL;
}

// The first transaction is not measured, because it may have to wait for new partitions.
static void init(struct transactor *t, const struct options *o, int index)
{
    t->o = o;
    t->partition = index % o->partitions;
    t->end_ns = report_now_ns();
    buf_fmt(&t->id, "kbench-%d", index);
    request_encode_batch(&t->records, o);
    must(kbatch_peek(buf_slice(&t->records), &t->batch) == ERR_OK);
    t->batch.attributes |= KBATCH_TRANSACTIONAL;
    link_dial(&t->leader, options_leader_port(o, t->partition), o->tls);
    find_coordinator(t);
    init_producer_id(t);
    transact(t);
}

void transact_run(const struct options *o)
{
    static struct report report;
    struct transactor *all = mem_zalloc((size_t)o->connections * sizeof(*all));
    for (int i = 0; i < o->connections; i++) {
        init(&all[i], o, i);
    }
    report_begin(&report, o);
    for (int i = 0; i < o->connections; i++) {
        all[i].end_ns = report.begin_ns + (int64_t)o->milliseconds * 1000000;
        if (pthread_create(&all[i].thread, NULL, work, &all[i])) {
            fatal("a thread cannot be started");
        }
    }
    for (int i = 0; i < o->connections; i++) {
        pthread_join(all[i].thread, NULL);
        histogram_merge(&report.response_ns, &all[i].durations_ns);
    }
    report.requests = report.response_ns.all.n;
    report.produced_bytes = report.requests * (int64_t)all[0].records.n;
    report_end(&report, o);
    mem_free(all);
}
