// SPDX-License-Identifier: Apache-2.0
//
// What Prometheus reads from a broker.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/rng.h"
#include "broker/inbound/api/totals.h"
#include "broker/limits.h"
#include "broker/replication/replica/append.h"
#include "broker/server/parts.h"
#include "broker/wire/batch.h"
#include "test/support/kbroker_rig.h"

enum { PORT = 7071 };
#define LISTENER "metrics.listener=http://127.0.0.1:7071\n"

// Returns what is answered at once.
static struct buf *ask(struct krig *r, uint32_t conn, const char *path)
{
    struct buf request = {0};
    struct buf *sent = &r->f->net.conns[conn].sent;
    buf_clear(sent);
    buf_fmt(&request, "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n", path);
    krig_bytes(r, conn, buf_slice(&request));
    krig_turn(r);
    buf_fini(&request);
    return sent;
}

static void finish_page(struct krig *r)
{
    while (r->b->metrics.monitor.readers_n) {
        krig_pass_ms(r, 1);
    }
}

// Returns the whole answer, valid until the next one.
static const char *get(struct krig *r, uint32_t conn, const char *path)
{
    struct buf *sent = ask(r, conn, path);
    if (strcmp(path, "/metrics") == 0) {
        finish_page(r);
    }
    buf_put_u8(sent, 0);
    return (const char *)sent->p;
}

static void assert_has(const char *text, const char *line)
{
    if (!strstr(text, line)) {
        fail_msg("there is no \"%s\" in:\n%s", line, text);
    }
}

static void test_metrics(void **state)
{
    (void)state;
    struct krig *r = krig_new(LISTENER);
    uint32_t client = krig_connect(r), prometheus = krig_connect_to(r, PORT);
    krig_topic(r, "orders", 2);
    assert_int_equal(krig_produce(r, client, "orders", "one")->error_code, 0);
    assert_int_equal(krig_produce(r, client, "orders", "two")->error_code, 0);
    const char *text = get(r, prometheus, "/metrics");
    assert_has(text, "HTTP/1.1 200 OK\r\n");
    assert_has(text, "\nkafka_server_brokertopicmetrics_messagesin_total 2.0\n");
    assert_has(text, "\nkafka_server_brokertopicmetrics_messagesin_total{topic=\"orders\",} 2.0\n");
    assert_has(text, "\nkafka_server_replicamanager_leadercount 2.0\n");
    assert_has(text, "\nkafka_log_log_logendoffset{topic=\"orders\",partition=\"0\",} 2.0\n");
    assert_has(text, "\nkafka_network_requestmetrics_requests_total{request=\"Produce\",} 2.0\n");
    krig_topic_gone(r, "orders");
    text = get(r, prometheus, "/metrics");
    assert_has(text, "\nkafka_server_brokertopicmetrics_messagesin_total 2.0\n");
    assert_null(strstr(text, "orders"));
    assert_has(get(r, prometheus, "/readyz"), "\r\n\r\nok\n");
    assert_has(get(r, prometheus, "/"), "HTTP/1.1 404 ");
    krig_free(&r);
}

static void tell_number(struct krig *r, enum kcluster_update_type type, int64_t number)
{
    struct kcluster_update *n = kcluster_update_new(type);
    n->number = number;
    krig_tell(r, n);
}

static void tell_partitions(struct krig *r, const struct kcluster_partition *all, int32_t n)
{
    struct kcluster_update *news = kcluster_update_new(KCLUSTER_TOPIC);
    struct kcluster_topic *t = arena_zalloc(&news->mem, sizeof(*t));
    *t = (struct kcluster_topic){.name = SLICE_LIT("t"), .partitions = all, .partitions_n = n};
    news->topic = t;
    krig_tell(r, news);
}

static size_t count_lines(struct slice text, const char *start)
{
    size_t n = 0;
    for (size_t i = 1; i < text.n; i++) {
        n += text.p[i - 1] == '\n' && slice_has_prefix(slice_skip(text, i), slice_str(start));
    }
    return n;
}

static void test_a_large_page_is_written_in_parts(void **state)
{
    (void)state;
    enum { TOPICS = 5000, PARTITIONS = 70000, HERE = 10, PART_MAX = 400 * 1000 };
    static const int32_t ids[] = {7, 8};
    static struct kcluster_partition all[PARTITIONS];
    struct krig *r = krig_new(LISTENER);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        const int32_t *id = &ids[i % (PARTITIONS / HERE) != 0];
        all[i] = (struct kcluster_partition){
            .leader = *id, .replicas = id, .replicas_n = 1, .isr = id, .isr_n = 1};
    }
    tell_partitions(r, all, PARTITIONS);
    for (int32_t i = 0; i < TOPICS; i++) {
        krig_tell_topic(r,
                        &(struct kcluster_topic){.name = slice_str(arena_fmt(&r->mem, "a%d", i))});
    }
    krig_turn(r);
    const struct kmetrics *m = &r->b->metrics;
    uint32_t first = krig_connect_to(r, PORT), second = krig_connect_to(r, PORT);
    assert_int_equal(ask(r, first, "/metrics")->n, 0);
    assert_has(get(r, second, "/livez"), "ok\n");
    assert_int_equal(ask(r, second, "/metrics")->n, 0);
    krig_disconnect(r, first);
    while (!m->monitor.page->bytes) { // the replicas are being counted
        krig_pass_ms(r, 1);
    }
    krig_topic_gone(r, arena_fmt(&r->mem, "%.*s", SLICE_ARG(m->cursor.topic)));
    for (uint64_t n = 0; m->monitor.page; krig_pass_ms(r, 1)) {
        assert_in_range(m->monitor.page->bytes - n, 0, PART_MAX);
        n = m->monitor.page->bytes;
    }
    finish_page(r);
    struct slice text = buf_slice(&r->f->net.conns[second].sent);
    assert_int_equal(
        count_lines(text, "kafka_server_brokertopicmetrics_messagesin_total{topic=\"a"),
        TOPICS - 1);
    assert_int_equal(count_lines(text, "kafka_log_log_"), 4 * HERE);
    assert_int_equal(count_lines(text, "kafka_server_replicamanager_leadercount 10.0"), 1);
    assert_int_equal(count_lines(text, "# TYPE kafka_log_log_"), 4);
    assert_int_equal(ask(r, second, "/metrics")->n, 0); // the broker stops within a page
    krig_free(&r);
}

static void test_the_work_for_a_part_is_bounded(void **state)
{
    (void)state;
    enum { REPLICAS = 20000, TOPICS = 5000, LOOKS_MAX = 4096, SENT_MAX = 2 * 1024 * 1024 };
    static const int32_t other = 8;
    static struct kcluster_partition all[REPLICAS];
    struct krig *r = krig_new(LISTENER);
    const struct kmetrics_cursor *at = &r->b->metrics.cursor;
    uint32_t prometheus = krig_connect_to(r, PORT);
    for (int32_t i = 0; i < REPLICAS; i++) {
        all[i] = (struct kcluster_partition){
            .leader = other, .replicas = &other, .replicas_n = 1, .isr = &other, .isr_n = 1};
    }
    tell_partitions(r, all, REPLICAS);
    for (int32_t i = 0; i < REPLICAS; i++) { // the rig has too few files to open them
        assert_non_null(kreplica_require(&r->b->replicas, SLICE_LIT("t"), i));
    }
    for (int32_t i = 0; i < TOPICS; i++) {
        struct slice name = slice_str(arena_fmt(&r->mem, "u%0*d", KTOPIC_NAME_MAX - 1, i));
        krig_tell_topic(r, &(struct kcluster_topic){.name = name});
    }
    const struct buf *sent = ask(r, prometheus, "/metrics");
    size_t pauses = 0;
    while (r->b->metrics.monitor.readers_n) {
        struct kmetrics_cursor was = *at;
        size_t n = sent->n;
        krig_pass_ms(r, 1);
        assert_in_range(sent->n - n, 0, SENT_MAX);
        if (slice_eq_str(buf_slice(&at->topic), "t")) {
            bool goes_on = was.section == at->section && was.family == at->family;
            assert_in_range(at->partition - (goes_on ? was.partition : 0), 0, LOOKS_MAX);
            pauses++;
        }
    }
    assert_true(pauses >= 10 * (REPLICAS / LOOKS_MAX));
    assert_true(sent->n > 2 * SENT_MAX);
    krig_free(&r);
}

static void test_series_of_partitions_can_be_turned_off(void **state)
{
    (void)state;
    struct krig *r = krig_new(LISTENER);
    uint32_t prometheus = krig_connect_to(r, PORT);
    krig_topic(r, "t", 2);
    assert_has(get(r, prometheus, "/metrics"), "partition=\"");
    krig_tell_setting(r, "brokers/<default>", "metrics.per.partition.enable", "false");
    const char *text = get(r, prometheus, "/metrics");
    assert_null(strstr(text, "partition=\""));
    assert_has(text, "_leadercount 2.0\n");
    krig_free(&r);
}

static void test_slow_readers_keep_few_pages(void **state)
{
    (void)state;
    enum { READERS = 5, PAGES_MAX = 3 };
    struct krig *r = krig_new(LISTENER);
    uint32_t conns[READERS];
    for (size_t i = 0; i < READERS; i++) {
        conns[i] = krig_connect_to(r, PORT);
        r->f->net.conns[conns[i]].slow = true;
        ask(r, conns[i], "/metrics");
    }
    for (size_t i = 0; i < READERS; i++) {
        assert_int_equal(krig_is_closed(r, conns[i]), i < READERS - PAGES_MAX);
    }
    krig_drain(r, conns[READERS - 1]);
    assert_int_equal(count_lines(buf_slice(&r->f->net.conns[conns[READERS - 1]].sent),
                                 "reeve_broker_connections "),
                     1);
    krig_free(&r);
}

static void test_a_page_does_not_wait_for_a_disk_that_hangs(void **state)
{
    (void)state;
    struct krig *r = krig_new(LISTENER);
    uint32_t prometheus = krig_connect_to(r, PORT);
    krig_bytes(r, prometheus, SLICE_LIT("GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n"));
    krig_pass(r, 250);
    krig_run_short_jobs(r);
    assert_true(r->b->metrics.monitor.has_job);
    assert_int_equal(
        count_lines(buf_slice(&r->f->net.conns[prometheus].sent), "reeve_broker_ready 1.0"), 1);
    krig_free(&r);
}

static void test_what_alarms_are_set_on(void **state)
{
    (void)state;
    static const int32_t replicas[] = {7, 8};
    static const struct kcluster_partition partitions[] = {
        {.leader = 7, .replicas = replicas, .replicas_n = 2, .isr = replicas, .isr_n = 1},
        {.leader = -1, .replicas = replicas + 1, .replicas_n = 1, .isr = replicas + 1, .isr_n = 1}};
    struct krig *r = krig_new("metrics.listener=http://127.0.0.1:7071\nmin.insync.replicas=2\n");
    uint32_t client = krig_connect(r), prometheus = krig_connect_to(r, PORT);
    tell_number(r, KCLUSTER_CONTROLLER, 7);
    tell_partitions(r, partitions, 2);
    assert_int_equal(krig_produce(r, client, "none", "v")->error_code,
                     KERR_UNKNOWN_TOPIC_OR_PARTITION);
    tell_number(r, KCLUSTER_SESSION, KCLUSTER_DISCONNECTED);
    tell_number(r, KCLUSTER_SESSION, KCLUSTER_EXPIRED);
    const char *text = get(r, prometheus, "/metrics");
    assert_has(text, "\nkafka_controller_kafkacontroller_offlinepartitionscount 1.0\n");
    assert_has(text, "\nreeve_broker_leaderless_partitions 1.0\n");
    assert_has(text, "\nkafka_server_replicamanager_underminisrpartitioncount 1.0\n");
    assert_has(text, "\nkafka_network_requestmetrics_errors_total{request=\"Produce\","
                     "error=\"UNKNOWN_TOPIC_OR_PARTITION\",} 1.0\n");
    assert_has(text, "\nkafka_server_brokertopicmetrics_failedproducerequests_total 0.0\n");
    assert_has(text, "\nkafka_server_brokertopicmetrics_failedfetchrequests_total 0.0\n");
    assert_has(text, "_uncleanleaderelections_total 0.0\n");
    assert_has(text, "_preferredreplicaimbalancecount 1.0\n");
    assert_has(text, "_underminisr{topic=\"t\",partition=\"0\",} 1.0\n");
    assert_has(text, "_underreplicated{topic=\"t\",partition=\"0\",} 1.0\n");
    assert_has(text, "_atminisr{topic=\"t\",partition=\"0\",} 0.0\n");
    assert_has(text, "_replicascount{topic=\"t\",partition=\"0\",} 2.0\n");
    assert_has(text, "\nkafka_server_kafkaserver_brokerstate 3.0\n");
    assert_has(text, "\nreeve_broker_coordination_connected 0.0\n");
    assert_has(text, "\nkafka_server_sessionexpirelistener_zookeeperdisconnects_total 1.0\n");
    assert_has(text, "\nkafka_server_sessionexpirelistener_zookeeperexpires_total 1.0\n");
    tell_number(r, KCLUSTER_SESSION, KCLUSTER_CONNECTED);
    assert_has(get(r, prometheus, "/metrics"), "\nreeve_broker_coordination_connected 1.0\n");
    assert_int_equal(krig_produce(r, client, "t", "v")->error_code, KERR_NOT_ENOUGH_REPLICAS);
    assert_has(get(r, prometheus, "/metrics"), "_failedproducerequests_total{topic=\"t\",} 1.0\n");
    krig_free(&r);
}

static void test_a_full_disk(void **state)
{
    (void)state;
    struct krig *r = krig_new(LISTENER);
    uint32_t client = krig_connect(r), prometheus = krig_connect_to(r, PORT);
    krig_topic(r, "t", 1);
    crashdisk_set_capacity(r->f->disk, crashdisk_used(r->f->disk));
    assert_int_equal(krig_produce(r, client, "t", "v")->error_code, KERR_KAFKA_STORAGE_ERROR);
    assert_has(get(r, prometheus, "/metrics"), "\nreeve_broker_full_log_directories 1.0\n");
    assert_has(get(r, prometheus, "/readyz"), "HTTP/1.1 500 ");
    assert_has(get(r, prometheus, "/readyz"), "\r\n\r\nthe disk is full\n");
    assert_has(get(r, prometheus, "/livez"), "HTTP/1.1 200 ");
    assert_has(get(r, prometheus, "/metrics"), "\nreeve_broker_disk_free_bytes{dir=\"");
    crashdisk_set_capacity(r->f->disk, UINT64_MAX);
    krig_pass_ms(r, 1000);
    assert_has(get(r, prometheus, "/readyz"), "HTTP/1.1 200 ");
    krig_free(&r);
}

#define LATENCY "\nreeve_broker_request_duration_seconds"

// ---- latency

static void test_waiting_on_purpose_is_no_latency(void **state)
{
    (void)state;
    struct krig *r = krig_new(LISTENER);
    uint32_t client = krig_connect(r), prometheus = krig_connect_to(r, PORT);
    krig_topic(r, "t", 1);
    struct fetch_request_partition p = {.current_leader_epoch = -1, .partition_max_bytes = 1000};
    struct fetch_request_topic t = {.topic = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    struct fetch_request q = {.replica_id = -1,
                              .max_wait_ms = 5000,
                              .min_bytes = 1,
                              .max_bytes = 1000,
                              .topics = &t,
                              .topics_n = 1};
    krig_ask(r, client, KAPI_fetch, 4, 1, &q);
    krig_ask(r, client, KAPI_api_versions, 0, 2, &(struct api_versions_request){0});
    krig_pass_ms(r, 5000);
    krig_answer(r, client, KAPI_fetch, 4, 1);
    krig_answer(r, client, KAPI_api_versions, 0, 2);
    const char *text = get(r, prometheus, "/metrics");
    assert_has(text, "totaltimems{request=\"Fetch\",quantile=\"0.50\",} 5000.0\n");
    assert_has(text, LATENCY "_bucket{request=\"Fetch\",le=\"0.0001\",} 1.0\n");
    assert_has(text, LATENCY "_bucket{request=\"ApiVersions\",le=\"0.0001\",} 1.0\n");
    krig_free(&r);
}

static void test_a_rebalance_is_no_latency(void **state)
{
    (void)state;
    struct krig *r = krig_new(LISTENER "group.initial.rebalance.delay.ms=3000\n");
    uint32_t client = krig_connect(r), prometheus = krig_connect_to(r, PORT);
    krig_topic(r, "__consumer_offsets", 1);
    struct join_group_request_protocol p = {SLICE_LIT("range"), SLICE_LIT("")};
    struct join_group_request q = {.group_id = SLICE_LIT("g"),
                                   .session_timeout_ms = 10000,
                                   .rebalance_timeout_ms = 60000,
                                   .member_id = SLICE_LIT(""),
                                   .protocol_type = SLICE_LIT("consumer"),
                                   .protocols = &p,
                                   .protocols_n = 1};
    krig_ask(r, client, KAPI_join_group, 3, 1, &q);
    krig_ask(r, client, KAPI_api_versions, 0, 2, &(struct api_versions_request){0});
    krig_pass_ms(r, 3000);
    const char *text = get(r, prometheus, "/metrics");
    assert_has(text, "totaltimems{request=\"JoinGroup\",quantile=\"0.50\",} 3000.0\n");
    assert_null(strstr(text, LATENCY "_count{request=\"JoinGroup\""));
    assert_has(text, LATENCY "_bucket{request=\"ApiVersions\",le=\"0.0001\",} 1.0\n");
    krig_free(&r);
}

static void test_a_slow_disk_is_latency(void **state)
{
    (void)state;
    struct krig *r = krig_new(""); // the totals need no listener
    uint32_t client = krig_connect(r);
    krig_topic(r, "t", 1);
    krig_send_record(r, client, "t", "v");
    krig_end_round(r);
    krig_pass(r, 200);
    krig_turn(r);
    assert_int_equal(krig_produced(r, client)->error_code, 0);
    struct ktotals all = ktotals_of(&r->b->handlers);
    assert_int_equal(all.counts[KTOTAL_RECORDS_IN], 1);
    assert_int_equal(all.produce.n, 1);
    assert_int_equal(all.produce.sum_us, 200000);
    assert_int_equal(klatency_quantile_us(&all.produce, 500), 175000); // the middle of its bucket
    assert_int_equal(klatency_quantile_us(&all.fetch, 500), 0);
    krig_free(&r);
}

// ---- Kafka's meanings

// Of partitions 0 and 1 of "t". An epoch above 0 continues the session, and names no partition.
static const struct fetch_response *fetch(struct krig *r, uint32_t conn, int16_t version,
                                          int64_t offset, struct fetch_request q)
{
    struct fetch_request_partition p[2] = {
        {.current_leader_epoch = -1, .fetch_offset = offset, .partition_max_bytes = 1000},
        {.partition = 1, .current_leader_epoch = -1, .partition_max_bytes = 1000}};
    struct fetch_request_topic t = {.topic = SLICE_LIT("t"), .partitions = p, .partitions_n = 2};
    q.replica_id = -1;
    q.min_bytes = 1;
    q.max_bytes = 1000;
    q.topics = &t;
    q.topics_n = q.session_epoch <= 0;
    krig_ask(r, conn, KAPI_fetch, version, 1, &q);
    krig_pass_ms(r, q.max_wait_ms);
    return krig_answer(r, conn, KAPI_fetch, version, 1);
}

static void test_quantiles_cover_the_last_minutes(void **state)
{
    (void)state;
    struct krig *r = krig_new(LISTENER);
    uint32_t client = krig_connect(r);
    krig_topic(r, "t", 2);
    for (int i = 0; i < 300; i++) {
        fetch(r, client, 4, 0, (struct fetch_request){0});
    }
    for (int ms = 0; ms < 2 * KRECENT_PERIOD_MS; ms += 2000) {
        fetch(r, client, 4, 0, (struct fetch_request){.max_wait_ms = 2000});
    }
    const char *text = get(r, krig_connect_to(r, PORT), "/metrics");
    assert_has(text, "_totaltimems{request=\"Fetch\",quantile=\"0.50\",} 2000.0\n");
    assert_has(text, "_totaltimems{request=\"FetchConsumer\",quantile=\"0.50\",} 2000.0\n");
    assert_has(text, "_remotetimems{request=\"FetchConsumer\",quantile=\"0.50\",} 2000.0\n");
    assert_has(text, "_localtimems{request=\"FetchConsumer\",quantile=\"0.999\",} 0.0\n");
    assert_has(text, "_totaltimems{request=\"FetchFollower\",quantile=\"0.999\",} 0.0\n");
    assert_has(text, "_requests_total{request=\"FetchConsumer\",} 420.0\n");
    krig_pass_ms(r, 2 * (int64_t)KRECENT_PERIOD_MS);
    assert_has(get(r, krig_connect_to(r, PORT), "/metrics"),
               "_totaltimems{request=\"Fetch\",quantile=\"0.999\",} 0.0\n");
    krig_free(&r);
}

static void test_requests_are_counted_for_each_partition(void **state)
{
    (void)state;
    struct krig *r = krig_new(LISTENER "message.max.bytes=80\n");
    uint32_t client = krig_connect(r), prometheus = krig_connect_to(r, PORT);
    krig_topic(r, "t", 2);
    int32_t id = fetch(r, client, 7, 0, (struct fetch_request){0})->session_id;
    for (int32_t epoch = 1; epoch <= 3; epoch++) {
        struct fetch_request q = {.session_id = id, .session_epoch = epoch};
        assert_int_equal(fetch(r, client, 7, 0, q)->error_code, 0);
    }
    assert_has(get(r, prometheus, "/metrics"), "_totalfetchrequests_total{topic=\"t\",} 8.0\n");

    assert_int_equal(krig_produce(r, client, "t", "v")->error_code, 0);
    assert_int_equal(krig_produce(r, client, "t", "more than the topic allows")->error_code,
                     KERR_MESSAGE_TOO_LARGE);
    assert_int_equal(
        fetch(r, client, 4, 9, (struct fetch_request){0})->responses->partitions->error_code,
        KERR_OFFSET_OUT_OF_RANGE);
    fetch(r, client, 3, 0, (struct fetch_request){0}); // of an old format
    const char *text = get(r, prometheus, "/metrics");
    assert_has(text, "_totalfetchrequests_total 12.0\n");
    assert_has(text, "_totalproducerequests_total{topic=\"t\",} 2.0\n");
    assert_has(text, "_failedproducerequests_total 0.0\n");
    assert_has(text, "_failedfetchrequests_total 0.0\n");
    assert_has(text, "_fetchmessageconversions_total 1.0\n");
    assert_has(text, "_producemessageconversions_total 0.0\n");
    krig_free(&r);
}

static void ignore(struct kappend *a)
{
    (void)a;
}

static void test_a_transaction_that_hangs(void **state)
{
    (void)state;
    struct krig *r = krig_new(LISTENER "transaction.max.timeout.ms=1000\n");
    krig_topic(r, "t", 1);
    struct buf batch = {0};
    struct kbatch_builder m;
    kbatch_begin(&m, &batch, KBATCH_TRANSACTIONAL, r->f->env.wall.ms);
    kbatch_put(&m, SLICE_NULL, SLICE_LIT("v"), r->f->env.wall.ms);
    kbatch_set_producer(&m, 5, 0, 0);
    kbatch_end(&m);
    struct kappend a;
    kappend_init(&r->b->replicas, &a, &r->mem, 1);
    a.done = ignore;
    a.skips_isr = true;
    kappend_add_batch(&a, kreplica_get(&r->b->replicas, SLICE_LIT("t"), 0), buf_slice(&batch),
                      false);
    assert_true(kappend_begin(&a));
    krig_turn(r);
    assert_int_equal(a.parts->error, 0);
    krig_pass_ms(r, 300000);
    const char *text = get(r, krig_connect_to(r, PORT), "/metrics");
    assert_has(text, "_produceridcount 1.0\n");
    assert_has(text, "_laststableoffsetlag{topic=\"t\",partition=\"0\",} 1.0\n");
    assert_has(text, "_partitionswithlatetransactionscount 0.0\n");
    krig_pass_ms(r, 2000);
    assert_has(get(r, krig_connect_to(r, PORT), "/metrics"),
               "_partitionswithlatetransactionscount 1.0\n");
    buf_fini(&batch);
    krig_free(&r);
}

static void test_throttled_clients(void **state)
{
    (void)state;
    static const char series[] = "\nkafka_server_quota_throttle_time{resource=\"Produce\","
                                 "user=\"ANONYMOUS\",clientId=\"test\",} ";
    struct krig *r = krig_new(LISTENER);
    uint32_t client = krig_connect(r), prometheus = krig_connect_to(r, PORT);
    krig_topic(r, "t", 1);
    krig_tell_setting(r, "users/<default>/clients/<default>", "producer_byte_rate", "10");
    krig_send_record(r, client, "t", "more than ten seconds allow");
    krig_turn(r);
    const struct produce_response *a = krig_answer(r, client, KAPI_produce, 8, 77);
    assert_true(a->throttle_time_ms > 0);
    assert_has(get(r, prometheus, "/metrics"),
               arena_fmt(&r->mem, "%s%d.0\n", series, a->throttle_time_ms));
    krig_pass_ms(r, 60000);
    assert_has(get(r, krig_connect_to(r, PORT), "/metrics"), arena_fmt(&r->mem, "%s0.0\n", series));
    krig_free(&r);
}

static void test_an_unclean_election_shows_as_a_rate_for_some_minutes(void **state)
{
    (void)state;
    static const char none[] = "_uncleanleaderelectionspersec 0.0\n";
    static _Atomic int64_t elections = 1;
    struct krig *r = krig_new(LISTENER);
    uint32_t prometheus = krig_connect_to(r, PORT);
    assert_has(get(r, prometheus, "/metrics"), none);
    r->b->admin.cluster.unclean_elections = &elections;
    for (int half_minutes = 1; half_minutes <= 20; half_minutes++) {
        krig_pass_ms(r, 30000);
        const char *text = get(r, prometheus, "/metrics");
        assert_has(text, "_uncleanleaderelections_total 1.0\n");
        assert_int_equal(strstr(text, none) != NULL, half_minutes == 20);
    }
    krig_free(&r);
}

// ---- readiness

static void tell_brokers(struct krig *r, int32_t first, enum kevidence verdict)
{
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_BROKERS);
    struct kcluster_broker *all = arena_zalloc(&n->mem, 2 * sizeof(*all));
    for (int32_t i = 0; i < 2; i++) {
        kbroker_endpoints(r->b, &n->mem, &all[i]);
        all[i].id = first + i;
    }
    all->health.verdict = verdict;
    n->brokers = all;
    n->brokers_n = 2;
    krig_tell(r, n);
}

static void test_a_replica_that_is_being_added_is_not_missing(void **state)
{
    (void)state;
    static const int32_t both[] = {7, 8};
    struct kcluster_partition p = {.leader = 7,
                                   .replicas = both,
                                   .replicas_n = 2,
                                   .isr = both,
                                   .isr_n = 1,
                                   .adding = both + 1,
                                   .adding_n = 1};
    struct krig *r = krig_new(LISTENER);
    uint32_t prometheus = krig_connect_to(r, PORT);
    tell_brokers(r, 7, KEVIDENCE_NONE);
    tell_partitions(r, &p, 1);
    krig_turn(r);
    assert_has(get(r, prometheus, "/metrics"), "_leadercount 1.0\n");
    assert_has(get(r, prometheus, "/metrics"), "_underreplicatedpartitions 0.0\n");
    struct kcluster_partition later = p;
    later.version++;
    later.adding_n = 0;
    tell_partitions(r, &later, 1);
    krig_turn(r);
    assert_has(get(r, prometheus, "/metrics"), "_underreplicatedpartitions 1.0\n");
    krig_free(&r);
}

static void test_a_start_waits_for_the_coordinators(void **state)
{
    (void)state;
    struct rng rng = {0};
    struct krig *r = krig_new(LISTENER);
    tell_brokers(r, 7, KEVIDENCE_NONE);
    krig_tell_topic(
        r, &(struct kcluster_topic){.name = SLICE_LIT("__consumer_offsets"), .partitions_n = 2});
    bool has_waited = false;
    for (int jobs = 0; jobs < 100 && kmetrics_why_not_ready(r->b); jobs++) {
        has_waited |= strstr(kmetrics_why_not_ready(r->b), "loading groups") != NULL;
        krig_end_round(r);
        krig_run_random_job(r, &rng);
    }
    assert_true(has_waited);
    assert_null(kmetrics_why_not_ready(r->b));
    krig_free(&r);
}

static void test_a_start_waits_for_the_own_controller(void **state)
{
    (void)state;
    struct krig *r = krig_new(LISTENER);
    r->set.is_controller = true;
    krig_crash(r, false); // a broker copies its settings when it starts
    r->quorum.leader = -1;
    tell_brokers(r, 7, KEVIDENCE_NONE);
    assert_has(kmetrics_why_not_ready(r->b), "controller has not caught up");
    r->quorum.leader = 8;
    assert_null(kmetrics_why_not_ready(r->b));
    r->quorum.leader = -1;
    assert_null(kmetrics_why_not_ready(r->b));
    krig_free(&r);
}

static void test_readiness(void **state)
{
    (void)state;
    static const int32_t both[] = {8, 7};
    static const struct kcluster_partition
        behind = {.leader = 8, .replicas = both, .replicas_n = 2, .isr = both, .isr_n = 1},
        in_sync =
            {.leader = 8, .version = 1, .replicas = both, .replicas_n = 2, .isr = both, .isr_n = 2},
        dropped = {
            .leader = 8, .version = 2, .replicas = both, .replicas_n = 2, .isr = both, .isr_n = 1};
    struct krig *r = krig_new(LISTENER);
    uint32_t probe = krig_connect_to(r, PORT);
    tell_brokers(r, 7, KEVIDENCE_NONE);
    tell_partitions(r, &behind, 1);
    assert_has(kmetrics_why_not_ready(r->b), "opening its logs");
    krig_turn(r);
    assert_has(get(r, probe, "/readyz"), "have not caught up");
    assert_has(get(r, probe, "/metrics"), "\nreeve_broker_ready 0.0\n");
    tell_partitions(r, &in_sync, 1);
    krig_pass_ms(r, 1000); // the start ends without a probe

    tell_partitions(r, &dropped, 1);
    tell_number(r, KCLUSTER_CONTROLLER, -1);
    tell_number(r, KCLUSTER_SESSION, KCLUSTER_DISCONNECTED);
    assert_has(get(r, probe, "/readyz"), "HTTP/1.1 200 ");
    tell_brokers(r, 7, KEVIDENCE_SILENT);
    assert_has(get(r, probe, "/readyz"), "count this one as failed");
    tell_brokers(r, 8, KEVIDENCE_NONE);
    assert_has(get(r, probe, "/readyz"), "lost its registration");
    tell_brokers(r, 7, KEVIDENCE_NONE);
    assert_has(get(r, probe, "/readyz"), "HTTP/1.1 200 ");
    krig_step(r, (struct env_event){.type = ENV_STOP});
    assert_has(kmetrics_why_not_ready(r->b), "stopping");
    krig_free(&r);
}

// ---- lag

static void commit(struct krig *r, uint32_t conn, struct slice group, const char *topic,
                   int64_t offset)
{
    struct offset_commit_request_partition p = {.committed_offset = offset};
    struct offset_commit_request_topic t = {
        .name = slice_str(topic), .partitions = &p, .partitions_n = 1};
    struct offset_commit_request q = {.group_id = group,
                                      .generation_id_or_member_epoch = -1,
                                      .member_id = SLICE_LIT(""),
                                      .topics = &t,
                                      .topics_n = 1};
    krig_ask(r, conn, KAPI_offset_commit, 5, 1, &q);
    const struct offset_commit_response *a = krig_answer(r, conn, KAPI_offset_commit, 5, 1);
    assert_int_equal(a->topics->partitions->error_code, 0);
}

static const char *measure(struct krig *r, uint32_t prometheus)
{
    for (int i = 0; i < 10; i++) { // two rounds
        krig_pass_ms(r, 100);
    }
    return get(r, prometheus, "/metrics");
}

static struct krig *with_three_records(uint32_t *client, uint32_t *prometheus)
{
    struct krig *r = krig_new(LISTENER "metrics.group.lag.interval.ms=100\n");
    *client = krig_connect(r);
    *prometheus = krig_connect_to(r, PORT);
    krig_topic(r, "__consumer_offsets", 2);
    krig_topic(r, "t", 1);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(krig_produce(r, *client, "t", "v")->error_code, 0);
    }
    return r;
}

static void test_lag(void **state)
{
    (void)state;
    static const int32_t self[] = {7};
    static const struct kcluster_partition leaderless = {
        .leader = -1, .leader_epoch = 9, .version = 9, .replicas = self, .replicas_n = 1};
    char long_id[KLIMIT_LAG_GROUP_ID_BYTES + 1];
    memset(long_id, 'x', sizeof(long_id));
    uint32_t client, prometheus;
    struct krig *r = with_three_records(&client, &prometheus);
    krig_topic(r, "u", 1);
    commit(r, client, SLICE_LIT("a\"\n"), "t", 1);
    commit(r, client, SLICE_LIT("a\"\n"), "u", 0);
    commit(r, client, SLICE_LIT("ahead"), "t", INT64_MAX);
    commit(r, client, SLICE_LIT("none"), "t", -1);
    commit(r, client, slice_of(long_id, sizeof(long_id)), "t", 1);
    const char *text = measure(r, prometheus);
    assert_has(text, "\nreeve_broker_group_lag{group=\"a\\\"\\n\",topic=\"t\",} 2.0\n");
    assert_has(text, "\nreeve_broker_group_lag{group=\"a\\\"\\n\",topic=\"u\",} 0.0\n");
    assert_has(text, "\nreeve_broker_group_lag{group=\"ahead\",topic=\"t\",} 0.0\n");
    assert_null(strstr(text, "group=\"none\""));
    assert_has(text, "\nreeve_broker_group_lags_omitted 1.0\n");

    struct kcluster_update *news = kcluster_update_new(KCLUSTER_TOPIC);
    struct kcluster_topic *t = arena_alloc(&news->mem, sizeof(*t));
    *t = (struct kcluster_topic){
        .name = SLICE_LIT("t"), .id = {'t'}, .partitions = &leaderless, .partitions_n = 1};
    news->topic = t;
    krig_tell(r, news);
    text = measure(r, prometheus);
    assert_null(strstr(text, "\",topic=\"t\",} "));
    assert_has(text, "\",topic=\"u\",} 0.0\n");
    assert_has(text, "\nreeve_broker_group_lags_omitted 3.0\n");
    krig_free(&r);
}

static void test_the_largest_lags_are_shown(void **state)
{
    (void)state;
    uint32_t client, prometheus;
    struct krig *r = with_three_records(&client, &prometheus);
    for (int i = 0; i < KLIMIT_LAG_SERIES + 5; i++) {
        commit(r, client, slice_str(arena_fmt(&r->mem, "g%d", i)), "t", i < 5 ? 3 : 1);
    }
    const char *text = measure(r, prometheus);
    assert_has(text, "\nreeve_broker_group_lags_omitted 5.0\n");
    assert_null(strstr(text, "\",topic=\"t\",} 0.0\n"));
    krig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_metrics),
        cmocka_unit_test(test_a_large_page_is_written_in_parts),
        cmocka_unit_test(test_the_work_for_a_part_is_bounded),
        cmocka_unit_test(test_series_of_partitions_can_be_turned_off),
        cmocka_unit_test(test_slow_readers_keep_few_pages),
        cmocka_unit_test(test_a_page_does_not_wait_for_a_disk_that_hangs),
        cmocka_unit_test(test_a_full_disk),
        cmocka_unit_test(test_quantiles_cover_the_last_minutes),
        cmocka_unit_test(test_requests_are_counted_for_each_partition),
        cmocka_unit_test(test_a_transaction_that_hangs),
        cmocka_unit_test(test_throttled_clients),
        cmocka_unit_test(test_an_unclean_election_shows_as_a_rate_for_some_minutes),
        cmocka_unit_test(test_waiting_on_purpose_is_no_latency),
        cmocka_unit_test(test_a_rebalance_is_no_latency),
        cmocka_unit_test(test_a_slow_disk_is_latency),
        cmocka_unit_test(test_a_replica_that_is_being_added_is_not_missing),
        cmocka_unit_test(test_a_start_waits_for_the_coordinators),
        cmocka_unit_test(test_a_start_waits_for_the_own_controller),
        cmocka_unit_test(test_readiness),
        cmocka_unit_test(test_lag),
        cmocka_unit_test(test_the_largest_lags_are_shown),

        cmocka_unit_test(test_what_alarms_are_set_on)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
