// SPDX-License-Identifier: Apache-2.0
//
// A broker of Apache Kafka, played by the test: as the controller, as a leader, and under our
// controller.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "broker/storage/log/plog.h"
#include "test/support/kbroker_rig.h"

enum {
    SELF = 7,
    KAFKA = 9,
    KAFKA_PORT = 9999,
    EPOCH = 100,
    KAFKA_EPOCH = 50,
    CONTROLLER_EPOCH = 5
};

static struct {
    struct krig *r;
    uint32_t controller, client;
    int32_t version; // of the partition's state
} w;

static int setup(void **state)
{
    (void)state;
    w.r = krig_new("");
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_BROKERS);
    struct kcluster_broker *all = arena_zalloc(&n->mem, 2 * sizeof(*all));
    struct kcluster_endpoint *at = arena_zalloc(&n->mem, sizeof(*at));
    kbroker_endpoints(w.r->b, &n->mem, &all[0]);
    all[0].epoch = EPOCH;
    all[0].is_reeve = true;
    *at = (struct kcluster_endpoint){SLICE_LIT("PLAINTEXT"), SLICE_LIT("kafka"), KAFKA_PORT,
                                     SLICE_LIT("PLAINTEXT")};
    all[1] = (struct kcluster_broker){
        .id = KAFKA, .epoch = KAFKA_EPOCH, .endpoints = at, .endpoints_n = 1};
    n->brokers = all;
    n->brokers_n = 2;
    krig_tell(w.r, n);
    krig_topic(w.r, "t", 1);
    w.controller = krig_connect(w.r);
    w.client = krig_connect(w.r);
    w.version = 0;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    krig_free(&w.r);
    return 0;
}

// ---- the controller

static struct leader_and_isr_request decision(int32_t leader, int32_t epoch)
{
    static int32_t both[] = {SELF, KAFKA};
    static struct leader_and_isr_request_partition p;
    static struct leader_and_isr_request_topic t;
    p = (struct leader_and_isr_request_partition){.controller_epoch = CONTROLLER_EPOCH,
                                                  .leader = leader,
                                                  .leader_epoch = epoch,
                                                  .isr = leader == SELF ? both : both + 1,
                                                  .isr_n = 1,
                                                  .partition_epoch = ++w.version,
                                                  .replicas = both,
                                                  .replicas_n = 2};
    t = (struct leader_and_isr_request_topic){.topic_name = SLICE_LIT("t"),
                                              .topic_id = {{'t'}},
                                              .partition_states = &p,
                                              .partition_states_n = 1};
    return (struct leader_and_isr_request){.controller_id = KAFKA,
                                           .controller_epoch = CONTROLLER_EPOCH,
                                           .broker_epoch = EPOCH,
                                           .topic_states = &t,
                                           .topic_states_n = 1};
}

static int16_t send_decision(const struct leader_and_isr_request *q)
{
    krig_ask(w.r, w.controller, KAPI_leader_and_isr, 7, 1, q);
    const struct leader_and_isr_response *a =
        krig_answer(w.r, w.controller, KAPI_leader_and_isr, 7, 1);
    assert_int_equal(a->topics_n, 1);
    assert_int_equal(a->topics[0].partition_errors_n, 1);
    assert_int_equal(a->topics[0].partition_errors[0].error_code, a->error_code);
    return a->error_code;
}

static void decide(int32_t leader, int32_t epoch)
{
    struct leader_and_isr_request q = decision(leader, epoch);
    assert_int_equal(send_decision(&q), 0);
}

static int16_t stop(int32_t epoch, bool deletes)
{
    struct stop_replica_request_partition p = {.leader_epoch = epoch, .delete_partition = deletes};
    struct stop_replica_request_topic_state t = {
        .topic_name = SLICE_LIT("t"), .partition_states = &p, .partition_states_n = 1};
    struct stop_replica_request q = {.controller_id = KAFKA,
                                     .controller_epoch = CONTROLLER_EPOCH,
                                     .broker_epoch = EPOCH,
                                     .topic_states = &t,
                                     .topic_states_n = 1};
    krig_ask(w.r, w.controller, KAPI_stop_replica, 4, 2, &q);
    const struct stop_replica_response *a = krig_answer(w.r, w.controller, KAPI_stop_replica, 4, 2);
    assert_int_equal(a->error_code, 0);
    assert_int_equal(a->partition_errors_n, 1);
    return a->partition_errors[0].error_code;
}

static void expect_offset(int64_t offset)
{
    const struct produce_response_partition *a = krig_produce(w.r, w.client, "t", "value");
    assert_int_equal(a->error_code, 0);
    assert_int_equal(a->base_offset, offset);
}

static void expect_not_leader(void)
{
    assert_int_equal(krig_produce(w.r, w.client, "t", "value")->error_code,
                     KERR_NOT_LEADER_OR_FOLLOWER);
}

// ---- tests of the broker that obeys

static void test_it_leads_as_it_is_told(void **state)
{
    (void)state;
    expect_offset(0);
    struct leader_and_isr_request old = decision(KAFKA, 10);
    assert_int_equal(send_decision(&old), 0);
    expect_not_leader();
    decide(SELF, 11);
    expect_offset(1);
    old = decision(KAFKA, 10);
    old.topic_states[0].partition_states[0].partition_epoch = 1;
    assert_int_equal(send_decision(&old), 0); // it comes late, and says nothing new
    expect_offset(2);
}

static void test_only_a_stop_removes_the_log(void **state)
{
    (void)state;
    expect_offset(0);
    struct leader_and_isr_request q = decision(KAFKA, 10);
    q.topic_states[0].partition_states[0].replicas++; // without this broker
    q.topic_states[0].partition_states[0].replicas_n--;
    assert_int_equal(send_decision(&q), 0);
    expect_not_leader();
    decide(SELF, 11);
    expect_offset(1);
}

static void test_the_newer_decision_counts(void **state)
{
    (void)state;
    decide(KAFKA, 10);
    krig_topic(w.r, "t", 1); // the znodes as they were before
    expect_not_leader();
}

static void test_a_replica_stops(void **state)
{
    (void)state;
    decide(SELF, 10);
    expect_offset(0);
    assert_int_equal(stop(9, true), KERR_FENCED_LEADER_EPOCH);
    expect_offset(1);
    assert_int_equal(stop(10, false), 0);
    expect_not_leader();
    decide(SELF, 11);
    expect_offset(2); // the log has stayed
    assert_int_equal(stop(11, true), 0);
    expect_not_leader();
    decide(SELF, 12);
    expect_offset(0);
    assert_int_equal(stop(-2, true), 0); // the topic is deleted
    decide(SELF, 13);
    expect_not_leader();
}

static void test_who_may_control(void **state)
{
    (void)state;
    struct leader_and_isr_request q = decision(KAFKA, 10);
    q.controller_id = SELF;
    assert_int_equal(send_decision(&q), KERR_CLUSTER_AUTHORIZATION_FAILED);
    q.controller_id = KAFKA + 1;
    assert_int_equal(send_decision(&q), KERR_CLUSTER_AUTHORIZATION_FAILED);
    q.controller_id = KAFKA;
    q.broker_epoch = EPOCH - 1;
    assert_int_equal(send_decision(&q), KERR_STALE_BROKER_EPOCH);
    struct update_metadata_request m = {
        .controller_id = KAFKA, .controller_epoch = CONTROLLER_EPOCH + 1, .broker_epoch = EPOCH};
    krig_ask(w.r, w.controller, KAPI_update_metadata, 8, 3, &m);
    const struct update_metadata_response *a =
        krig_answer(w.r, w.controller, KAPI_update_metadata, 8, 3);
    assert_int_equal(a->error_code, 0);
    q.broker_epoch = EPOCH;
    assert_int_equal(send_decision(&q), KERR_STALE_CONTROLLER_EPOCH);
    expect_offset(0);
}

// ---- a leader of Apache Kafka

static size_t heard; // bytes of its requests

// The next request of the follower.
static const void *request(uint32_t conn, int16_t key, int32_t *correlation)
{
    struct slice all = slice_skip(buf_slice(&w.r->f->net.conns[conn].sent), heard);
    assert_true(all.n > 4);
    size_t n = be32_get(all.p);
    struct kin in = kin_of(slice_head(slice_skip(all, 4), n));
    struct kapi_header h;
    kapi_get_header(&in, &h);
    assert_int_equal(h.key, key);
    *correlation = h.correlation;
    heard += 4 + n;
    struct kmsg_form form = kapi_request_form(kapi_find(key), h.version);
    void *msg = arena_zalloc(&w.r->mem, form.type->size);
    kmsg_decode(&in, form, 1 << 20, &w.r->mem, msg);
    assert_int_equal(in.err, ERR_OK);
    return msg;
}

static void reply(uint32_t conn, int16_t key, int16_t version, int32_t correlation, const void *msg)
{
    struct buf b = {0};
    buf_put_i32(&b, 0);
    kapi_put_response_header(&b, kapi_find(key), version, correlation);
    kmsg_encode(&b, kapi_response_form(kapi_find(key), version), msg);
    be32_put(b.p, (uint32_t)(b.n - 4));
    krig_bytes(w.r, conn, buf_slice(&b));
    buf_fini(&b);
    krig_turn(w.r);
}

static int64_t asked_offset(uint32_t conn, int32_t *correlation)
{
    const struct fetch_request *q = request(conn, KAPI_fetch, correlation);
    assert_int_equal(q->replica_id, SELF);
    assert_int_equal(q->topics_n, 1);
    return q->topics[0].partitions[0].fetch_offset;
}

static void refuse_offset(uint32_t conn, int32_t correlation)
{
    struct fetch_response_partition p = {.error_code = KERR_OFFSET_OUT_OF_RANGE,
                                         .high_watermark = -1,
                                         .last_stable_offset = -1,
                                         .log_start_offset = -1,
                                         .preferred_read_replica = -1,
                                         .diverging_epoch = {-1, -1},
                                         .current_leader = {-1, -1},
                                         .snapshot_id = {-1, -1}};
    struct fetch_response_topic t = {.topic = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    struct fetch_response a = {.responses = &t, .responses_n = 1};
    reply(conn, KAPI_fetch, 12, correlation, &a);
}

static void tell_offset(uint32_t conn, int64_t what, int64_t offset)
{
    int32_t correlation;
    const struct list_offsets_request *q = request(conn, KAPI_list_offsets, &correlation);
    assert_int_equal(q->replica_id, SELF);
    assert_int_equal(q->topics[0].partitions[0].timestamp, what);
    struct list_offsets_response_partition p = {.offset = offset, .timestamp = -1};
    struct list_offsets_response_topic t = {
        .name = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    struct list_offsets_response a = {.topics = &t, .topics_n = 1};
    reply(conn, KAPI_list_offsets, 5, correlation, &a);
}

static void test_it_finds_the_log_of_its_leader(void **state)
{
    (void)state;
    int32_t correlation;
    heard = 0;
    expect_offset(0);
    expect_offset(1);
    decide(KAFKA, 10);
    uint32_t conn = krig_dialed(w.r, KAFKA_PORT);
    assert_int_not_equal(conn, 0);
    krig_turn(w.r);
    assert_int_equal(asked_offset(conn, &correlation), 2);
    refuse_offset(conn, correlation);
    tell_offset(conn, PLOG_LATEST, 50);
    tell_offset(conn, PLOG_EARLIEST, 40); // what the follower has was deleted there
    assert_int_equal(asked_offset(conn, &correlation), 40);
    refuse_offset(conn, correlation);
    tell_offset(conn, PLOG_LATEST, 39); // records were lost there
    assert_int_equal(asked_offset(conn, &correlation), 39);
}

// ---- what the controller is asked

static void tell_state(int32_t leader, int32_t epoch, bool doubted)
{
    static const int32_t both[] = {SELF, KAFKA};
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_TOPIC);
    struct kcluster_topic *t = arena_zalloc(&n->mem, sizeof(*t));
    struct kcluster_partition *p = arena_zalloc(&n->mem, sizeof(*p));
    *p = (struct kcluster_partition){.leader = leader,
                                     .leader_epoch = epoch,
                                     .version = ++w.version,
                                     .doubted = doubted,
                                     .replicas = both,
                                     .replicas_n = 2,
                                     .isr = both,
                                     .isr_n = 2};
    *t = (struct kcluster_topic){
        .name = SLICE_LIT("t"), .id = {'t'}, .partitions = p, .partitions_n = 1};
    n->topic = t;
    krig_tell(w.r, n);
    krig_turn(w.r);
}

static void kafka_controls(void)
{
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_CONTROLLER);
    n->number = KAFKA;
    krig_tell(w.r, n);
    tell_state(SELF, 9, false);
    decide(SELF, 10);
    heard = 0;
    while (w.r->asks_n) { // for producer ids
        krig_drop_ask(w.r);
    }
}

// As a follower of Kafka 3.9, by topic id.
static void follow(int64_t offset)
{
    struct fetch_request_partition p = {.current_leader_epoch = 10,
                                        .fetch_offset = offset,
                                        .last_fetched_epoch = -1,
                                        .partition_max_bytes = 1 << 20};
    struct fetch_request_topic t = {.topic_id = {{'t'}}, .partitions = &p, .partitions_n = 1};
    struct fetch_request q = {.replica_id = -1,
                              .max_bytes = 1 << 20,
                              .topics = &t,
                              .topics_n = 1,
                              .rack_id = SLICE_LIT(""),
                              .replica_state = {KAFKA, KAFKA_EPOCH}};
    krig_ask(w.r, w.controller, KAPI_fetch, 17, 9, &q);
    const struct fetch_response *a = krig_answer(w.r, w.controller, KAPI_fetch, 17, 9);
    assert_int_equal(a->error_code, 0);
    assert_int_equal(a->responses[0].partitions[0].error_code, 0);
}

static const struct alter_partition_request *asked_isr(uint32_t conn, int32_t *correlation)
{
    const struct alter_partition_request *q = request(conn, KAPI_alter_partition, correlation);
    assert_int_equal(q->broker_id, SELF);
    assert_int_equal(q->broker_epoch, EPOCH);
    assert_int_equal(q->topics_n, 1);
    assert_int_equal(q->topics[0].partitions[0].partition_epoch, w.version);
    assert_int_equal(q->topics[0].partitions[0].leader_epoch, 10);
    assert_int_equal(q->topics[0].partitions[0].new_isr_n, 2);
    return q;
}

static void test_a_follower_comes_in_sync(void **state)
{
    (void)state;
    int32_t correlation;
    kafka_controls();
    expect_offset(0);
    follow(1);
    uint32_t conn = krig_dialed(w.r, KAFKA_PORT);
    assert_int_not_equal(conn, 0);
    krig_turn(w.r);
    const struct alter_partition_request *q = asked_isr(conn, &correlation);
    struct alter_partition_response_partition p = {.leader_id = SELF,
                                                   .leader_epoch = 10,
                                                   .isr = q->topics[0].partitions[0].new_isr,
                                                   .isr_n = 2,
                                                   .partition_epoch = ++w.version};
    struct alter_partition_response_topic t = {
        .topic_name = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    struct alter_partition_response a = {.topics = &t, .topics_n = 1};
    reply(conn, KAPI_alter_partition, 0, correlation, &a);
    assert_int_equal(w.r->asks_n, 0); // nothing is written into the znodes
    follow(1);
    assert_int_equal(krig_dialed(w.r, KAFKA_PORT), 0); // and nothing more is asked
}

static void test_the_znodes_are_the_other_way(void **state)
{
    (void)state;
    int32_t correlation;
    kafka_controls();
    expect_offset(0);
    follow(1);
    uint32_t conn = krig_dialed(w.r, KAFKA_PORT);
    krig_turn(w.r);
    asked_isr(conn, &correlation);
    assert_int_equal(w.r->asks_n, 0);
    krig_disconnect(w.r, conn);
    assert_int_equal(w.r->asks_n, 1);
    assert_int_equal(w.r->asks[0]->type, KCLUSTER_ALTER_ISR);
    assert_int_equal(w.r->asks[0]->topic.partitions->isr_n, 2);
}

static void test_it_stops_when_the_controller_has_answered(void **state)
{
    (void)state;
    int32_t correlation;
    kafka_controls();
    struct env_event ev = {.type = ENV_STOP, .now = w.r->f->env.now, .wall = w.r->f->env.wall};
    kbroker_step(w.r->b, &ev);
    krig_turn(w.r);
    uint32_t conn = krig_dialed(w.r, KAFKA_PORT);
    krig_turn(w.r);
    const struct controlled_shutdown_request *q =
        request(conn, KAPI_controlled_shutdown, &correlation);
    assert_int_equal(q->broker_id, SELF);
    assert_int_equal(q->broker_epoch, EPOCH);
    tell_state(KAFKA, 11, false); // the znodes are faster than the controller's requests
    assert_false(krig_is_closed(w.r, w.client));
    struct controlled_shutdown_response a = {0};
    reply(conn, KAPI_controlled_shutdown, 3, correlation, &a);
    assert_true(krig_is_closed(w.r, w.client));
}

static void test_a_refused_follower_is_proposed_again(void **state)
{
    (void)state;
    int32_t correlation;
    kafka_controls();
    follow(0);
    uint32_t conn = krig_dialed(w.r, KAFKA_PORT);
    krig_turn(w.r);
    asked_isr(conn, &correlation);
    struct alter_partition_response_partition p = {.error_code = KERR_OPERATION_NOT_ATTEMPTED};
    struct alter_partition_response_topic t = {
        .topic_name = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    reply(conn, KAPI_alter_partition, 0, correlation,
          &(struct alter_partition_response){.topics = &t, .topics_n = 1});
    assert_int_equal(w.r->asks_n, 0);
    follow(0);
    asked_isr(conn, &correlation);
}

static void test_after_a_crash_it_waits_for_the_controller(void **state)
{
    (void)state;
    expect_offset(0);
    tell_state(SELF, 10, true);
    expect_not_leader();
    w.version--; // the controller repeats that state
    decide(SELF, 10);
    expect_offset(1);
}

static void test_a_stop_ends_within_its_epoch(void **state)
{
    (void)state;
    decide(SELF, 10);
    assert_int_equal(stop(10, false), 0);
    w.version--;
    decide(SELF, 10);
    expect_offset(0);
    assert_int_equal(stop(10, false), 0);
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_CONTROLLER);
    n->number = SELF;
    krig_tell(w.r, n);
    krig_turn(w.r);
    expect_offset(1);
}

// ---- this broker controls

// A topic "u" is gone, and another one has its name. Returns the connection to Kafka.
static uint32_t give_orders(void)
{
    static const int32_t replicas[] = {KAFKA, KAFKA + 1};
    const struct kctl_item items[] = {
        {KCTL_UPDATE_METADATA, SLICE_LIT("u"), {1}, .state.leader = KCTL_LEADER_DELETED},
        {KCTL_LEADER_AND_ISR,
         SLICE_LIT("u"),
         {2},
         .state = {.leader = KAFKA, .replicas = replicas, .replicas_n = 2}},
        {KCTL_DELETE_REPLICA, SLICE_LIT("t"), {'t'}, .state = {.leader = SELF, .leader_epoch = 4}},
    };
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_TO_BROKER);
    n->party = (struct kcluster_party){.id = KAFKA, .controller_epoch = CONTROLLER_EPOCH};
    n->items_n = 3;
    n->items = kctl_items_copy(&n->mem, items, n->items_n);
    heard = 0;
    krig_tell(w.r, n);
    krig_turn(w.r);
    uint32_t conn = krig_dialed(w.r, KAFKA_PORT);
    krig_turn(w.r);
    return conn;
}

static const struct update_metadata_request *take_metadata(uint32_t conn)
{
    int32_t correlation;
    const struct update_metadata_request *q = request(conn, KAPI_update_metadata, &correlation);
    assert_int_equal(q->live_brokers_n, 2);
    reply(conn, KAPI_update_metadata, 7, correlation, &(struct update_metadata_response){0});
    return q;
}

static const struct kcluster_change *last_ask(enum kcluster_change_type type)
{
    assert_true(w.r->asks_n > 0);
    assert_int_equal(w.r->asks[w.r->asks_n - 1]->type, type);
    return w.r->asks[w.r->asks_n - 1];
}

static void test_orders_become_requests(void **state)
{
    (void)state;
    int32_t correlation;
    uint32_t conn = give_orders();
    const struct update_metadata_request *m = take_metadata(conn);
    assert_int_equal(m->topic_states_n, 1);
    assert_int_equal(m->topic_states[0].topic_id.bytes[0], 1);

    const struct leader_and_isr_request *q = request(conn, KAPI_leader_and_isr, &correlation);
    assert_int_equal(q->topic_states_n, 1);
    assert_true(q->topic_states[0].partition_states[0].is_new);
    struct leader_and_isr_response_topic_partition_error e = {0, KERR_KAFKA_STORAGE_ERROR};
    struct leader_and_isr_response_topic t = {{{2}}, &e, 1};
    reply(conn, KAPI_leader_and_isr, 5, correlation,
          &(struct leader_and_isr_response){.topics = &t, .topics_n = 1});

    m = take_metadata(conn);
    assert_int_equal(m->topic_states_n, 2);
    assert_int_equal(m->topic_states[0].partition_states[0].offline_replicas_n, 1);

    const struct stop_replica_request *s = request(conn, KAPI_stop_replica, &correlation);
    assert_true(s->topic_states[0].partition_states[0].delete_partition);
    assert_int_equal(s->topic_states[0].partition_states[0].leader_epoch, 4);
    reply(conn, KAPI_stop_replica, 3, correlation, &(struct stop_replica_response){0});

    const struct kcluster_change *result = last_ask(KCLUSTER_BROKER_RESPONSE);
    assert_int_equal(result->error, 0);
    assert_int_equal(result->targets_n, 1);
    assert_true(slice_eq_str(result->targets[0].topic, "u"));
}

static void test_nobody_waits_for_a_broker_that_is_gone(void **state)
{
    (void)state;
    uint32_t conn = give_orders();
    take_metadata(conn);
    krig_tell(w.r, kcluster_update_new(KCLUSTER_BROKERS));
    krig_turn(w.r);
    assert_true(krig_is_closed(w.r, conn));
    krig_disconnect(w.r, conn);
    assert_int_equal(last_ask(KCLUSTER_BROKER_RESPONSE)->error, KERR_BROKER_NOT_AVAILABLE);
}

static void test_replicas_are_spread_over_racks(void **state)
{
    (void)state;
    enum { BROKERS = 6, RACKS = 3, PARTITIONS = 30 };
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_BROKERS);
    struct kcluster_broker *all = arena_zalloc(&n->mem, BROKERS * sizeof(*all));
    for (int32_t i = 0; i < BROKERS; i++) {
        all[i] = (struct kcluster_broker){.id = i, .rack = slice_of(&"abc"[i / 2], 1)};
    }
    n->brokers = all;
    n->brokers_n = BROKERS;
    krig_tell(w.r, n);
    struct create_topics_request_topic t = {
        .name = SLICE_LIT("u"), .num_partitions = PARTITIONS, .replication_factor = RACKS};
    krig_ask(w.r, w.client, KAPI_create_topics, 4, 1,
             &(struct create_topics_request){.topics = &t, .topics_n = 1});
    const struct kcluster_partition *p = last_ask(KCLUSTER_CREATE)->topic.partitions;
    int leads[BROKERS] = {0}, holds[BROKERS] = {0};
    for (int i = 0; i < PARTITIONS; i++) {
        int racks = 0;
        for (int k = 0; k < RACKS; k++) {
            racks |= 1 << (p[i].replicas[k] / 2);
            holds[p[i].replicas[k]]++;
        }
        leads[p[i].replicas[0]]++;
        assert_int_equal(racks, (1 << RACKS) - 1);
    }
    for (int i = 0; i < BROKERS; i++) {
        assert_int_equal(leads[i], PARTITIONS / BROKERS);
        assert_int_equal(holds[i], PARTITIONS * RACKS / BROKERS);
    }
}

#define WITH_RIG(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_RIG(test_it_leads_as_it_is_told),
        WITH_RIG(test_the_newer_decision_counts),
        WITH_RIG(test_only_a_stop_removes_the_log),
        WITH_RIG(test_a_replica_stops),
        WITH_RIG(test_who_may_control),
        WITH_RIG(test_it_finds_the_log_of_its_leader),
        WITH_RIG(test_a_follower_comes_in_sync),
        WITH_RIG(test_the_znodes_are_the_other_way),
        WITH_RIG(test_it_stops_when_the_controller_has_answered),
        WITH_RIG(test_a_refused_follower_is_proposed_again),
        WITH_RIG(test_after_a_crash_it_waits_for_the_controller),
        WITH_RIG(test_a_stop_ends_within_its_epoch),
        WITH_RIG(test_orders_become_requests),
        WITH_RIG(test_nobody_waits_for_a_broker_that_is_gone),
        WITH_RIG(test_replicas_are_spread_over_racks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
