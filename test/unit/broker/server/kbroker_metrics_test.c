// SPDX-License-Identifier: Apache-2.0
//
// What Prometheus reads from a broker.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "test/support/kbroker_rig.h"

enum { PORT = 7071 };

// Returns the whole answer, valid until the next one.
static const char *get(struct krig *r, uint32_t conn, const char *path)
{
    struct buf request = {0};
    struct buf *sent = &r->f->net.conns[conn].sent;
    buf_clear(sent);
    buf_fmt(&request, "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n", path);
    krig_bytes(r, conn, buf_slice(&request));
    krig_turn(r);
    buf_fini(&request);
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
    struct krig *r = krig_new("metrics.listener=http://127.0.0.1:7071\n");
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
    assert_has(text, "\nkafka_server_replicamanager_underminisrpartitioncount 1.0\n");
    assert_has(text, "\nkafka_network_requestmetrics_errors_total{request=\"Produce\","
                     "error=\"UNKNOWN_TOPIC_OR_PARTITION\",} 1.0\n");
    assert_has(text, "\nkafka_server_brokertopicmetrics_failedproducerequests_total 1.0\n");
    assert_has(text, "\nkafka_server_brokertopicmetrics_failedfetchrequests_total 0.0\n");
    assert_has(text, "\nreeve_broker_coordination_connected 0.0\n");
    assert_has(text, "\nkafka_server_sessionexpirelistener_zookeeperdisconnects_total 1.0\n");
    assert_has(text, "\nkafka_server_sessionexpirelistener_zookeeperexpires_total 1.0\n");
    tell_number(r, KCLUSTER_SESSION, KCLUSTER_CONNECTED);
    assert_has(get(r, prometheus, "/metrics"), "\nreeve_broker_coordination_connected 1.0\n");
    krig_free(&r);
}

static void test_a_full_disk(void **state)
{
    (void)state;
    struct krig *r = krig_new("metrics.listener=http://127.0.0.1:7071\n");
    uint32_t client = krig_connect(r), prometheus = krig_connect_to(r, PORT);
    krig_topic(r, "t", 1);
    crashdisk_set_capacity(r->f->disk, crashdisk_used(r->f->disk));
    assert_int_equal(krig_produce(r, client, "t", "v")->error_code, KERR_KAFKA_STORAGE_ERROR);
    assert_has(get(r, prometheus, "/metrics"), "\nreeve_broker_full_log_directories 1.0\n");
    assert_has(get(r, prometheus, "/readyz"), "HTTP/1.1 500 ");
    assert_has(get(r, prometheus, "/readyz"), "\r\n\r\nthe disk is full\n");
    assert_has(get(r, prometheus, "/livez"), "HTTP/1.1 200 ");
    crashdisk_set_capacity(r->f->disk, UINT64_MAX);
    krig_pass_ms(r, 1000);
    assert_has(get(r, prometheus, "/readyz"), "HTTP/1.1 200 ");
    krig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_metrics),
                                       cmocka_unit_test(test_a_full_disk),
                                       cmocka_unit_test(test_what_alarms_are_set_on)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
