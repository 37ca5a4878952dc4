// SPDX-License-Identifier: Apache-2.0
//
// The metrics of clients through a whole broker: the rules of the two requests, what the page shows
// of a push, and the limits.
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/rng.h"
#include "base/slice_text.h"
#include "broker/server/parts.h"
#include "broker/storage/batch/codec.h"
#include "test/support/kbroker_rig.h"

#define S SLICE_LIT
enum { INTERVAL_MS = 1000 };

// ---- OTLP

static void put_bytes(struct buf *b, int number, struct slice bytes)
{
    buf_put_u8(b, (uint8_t)(number << 3 | 2));
    size_t n = bytes.n;
    for (; n > 0x7f; n >>= 7) {
        buf_put_u8(b, (uint8_t)(n | 0x80));
    }
    buf_put_u8(b, (uint8_t)n);
    buf_put_slice(b, bytes);
}

// Makes the content of the buffer the field of a message.
static void wrap(struct buf *b, int number)
{
    struct buf inner = *b;
    *b = (struct buf){0};
    put_bytes(b, number, buf_slice(&inner));
    buf_fini(&inner);
}

enum kind { GAUGE, DELTA, TOTAL, HISTOGRAM };

// `attributes` is like "key=value,key=value".
static void add_point(struct buf *to, const char *name, enum kind kind, const char *attributes,
                      double value)
{
    struct buf b = {0};
    for (struct slice rest = slice_str(attributes); rest.n;) {
        struct slice text = slice_cut(&rest, ','), key = slice_cut(&text, '=');
        struct buf pair = {0};
        put_bytes(&pair, 1, text);
        wrap(&pair, 2);
        put_bytes(&pair, 1, key);
        put_bytes(&b, 7, buf_slice(&pair));
        buf_fini(&pair);
    }
    uint64_t bits;
    memcpy(&bits, &value, sizeof(bits));
    buf_put_u8(&b, 4 << 3 | 1);
    for (int i = 0; i < 8; i++) {
        buf_put_u8(&b, (uint8_t)(bits >> 8 * i));
    }
    wrap(&b, 1);
    if (kind == DELTA || kind == TOTAL) {
        buf_put(&b, (uint8_t[]){2 << 3, kind == DELTA ? 1 : 2, 3 << 3, 1}, 4);
    }
    wrap(&b, kind == GAUGE ? 5 : kind == HISTOGRAM ? 9 : 7);
    put_bytes(&b, 1, slice_str(name));
    wrap(&b, 2);
    wrap(&b, 2);
    put_bytes(to, 1, buf_slice(&b));
    buf_fini(&b);
}

// ---- a broker and its clients

struct rig {
    struct krig *r;
    struct ktelemetry *t;
    uint32_t conn;
    struct buf points, page;
};

static void subscribe(struct rig *x, const char *path, const char *metrics, const char *match,
                      const char *interval_ms)
{
    struct kcluster_setting v[] = {{S("metrics"), slice_str(metrics)},
                                   {S("match"), slice_str(match)},
                                   {S("interval.ms"), slice_str(interval_ms)}};
    krig_tell_entity(x->r, path, v, 3);
}

static int set_up(void **state)
{
    static struct rig x;
    x = (struct rig){.r = krig_new("telemetry.max.bytes=3000000\n")};
    x.t = &x.r->b->telemetry;
    x.t->has_reader = true;
    x.conn = krig_connect(x.r);
    subscribe(&x, "client-metrics/all", "*", "", "1000");
    *state = &x;
    return 0;
}

static int tear_down(void **state)
{
    struct rig *x = *state;
    krig_free(&x->r);
    buf_fini(&x->points);
    buf_fini(&x->page);
    return 0;
}

static const struct get_telemetry_subscriptions_response *ask(struct rig *x, struct kmsg_uuid id)
{
    krig_ask(x->r, x->conn, KAPI_get_telemetry_subscriptions, 0, 1,
             &(struct get_telemetry_subscriptions_request){id});
    return krig_answer(x->r, x->conn, KAPI_get_telemetry_subscriptions, 0, 1);
}

static struct push_telemetry_request new_client(struct rig *x)
{
    const struct get_telemetry_subscriptions_response *a = ask(x, (struct kmsg_uuid){0});
    assert_int_equal(a->error_code, 0);
    return (struct push_telemetry_request){.client_instance_id = a->client_instance_id,
                                           .subscription_id = a->subscription_id};
}

// Sends the points that were added.
static int16_t push(struct rig *x, struct push_telemetry_request q)
{
    q.metrics = x->points.n ? buf_slice(&x->points) : S("");
    krig_ask(x->r, x->conn, KAPI_push_telemetry, 0, 2, &q);
    buf_clear(&x->points);
    const struct push_telemetry_response *a = krig_answer(x->r, x->conn, KAPI_push_telemetry, 0, 2);
    return a->error_code;
}

static int16_t push_later(struct rig *x, struct push_telemetry_request q)
{
    krig_pass_ms(x->r, INTERVAL_MS);
    return push(x, q);
}

static const char *page(struct rig *x)
{
    buf_clear(&x->page);
    assert_true(kseries_write(&x->t->series, &(struct prom){.b = &x->page}, SIZE_MAX / 2));
    buf_put_u8(&x->page, 0);
    return (const char *)x->page.p;
}

static void assert_shows(struct rig *x, const char *text)
{
    if (!strstr(page(x), text)) {
        fail_msg("no %s in\n%s", text, page(x));
    }
}

static void pack(struct rig *x, enum kbatch_codec codec)
{
    struct buf plain = x->points;
    x->points = (struct buf){0};
    plog_pack(codec, buf_slice(&plain), &x->points);
    buf_fini(&plain);
}

// ---- the rules

static void test_matching_subscriptions_are_combined(void **state)
{
    struct rig *x = *state;
    krig_ask(x->r, x->conn, KAPI_api_versions, 3, 1,
             &(struct api_versions_request){.client_software_name = S("shop"),
                                            .client_software_version = S("1.2")});
    krig_answer(x->r, x->conn, KAPI_api_versions, 3, 1);
    subscribe(x, "client-metrics/all", "b, a", "", "3600000");
    assert_int_equal(ask(x, (struct kmsg_uuid){0})->push_interval_ms, 3600000);
    subscribe(x, "client-metrics/shop", "c,a",
              "client_software_name=sh.p, client_software_version=1\\..", "500");
    subscribe(x, "client-metrics/part", "*", "client_software_name=sho", "100");
    subscribe(x, "client-metrics/broken", "*", "client_id=(?=x)", "100");
    const struct get_telemetry_subscriptions_response *a = ask(x, (struct kmsg_uuid){0});
    assert_int_equal(a->push_interval_ms, 500);
    assert_int_equal(a->requested_metrics_n, 3);
    assert_true(slice_eq(a->requested_metrics[2], S("c")));
    assert_memory_equal(a->accepted_compression_types, "\4\3\1\2", 4);
    assert_int_equal(a->telemetry_max_bytes, 3000000);
    subscribe(x, "client-metrics/part", "*", "", "100");
    a = ask(x, a->client_instance_id);
    assert_int_equal(a->requested_metrics_n, 1);
    assert_true(slice_eq(a->requested_metrics[0], S("*")));
}

static void test_requests_come_once_in_an_interval(void **state)
{
    struct rig *x = *state;
    struct push_telemetry_request q = new_client(x);
    assert_int_equal(ask(x, q.client_instance_id)->error_code, KERR_THROTTLING_QUOTA_EXCEEDED);
    assert_int_equal(push(x, q), 0);
    krig_pass_ms(x->r, INTERVAL_MS / 2);
    assert_int_equal(push(x, q), KERR_THROTTLING_QUOTA_EXCEEDED);
    krig_pass_ms(x->r, INTERVAL_MS / 2 - 1);
    assert_int_equal(push(x, q), 0);
    q.terminating = true;
    assert_int_equal(push(x, q), 0);
    q.terminating = false;
    assert_int_equal(push_later(x, q), KERR_INVALID_REQUEST);
    assert_int_equal(push_later(x, q), KERR_INVALID_REQUEST);
    assert_int_equal(push(x, (struct push_telemetry_request){0}), KERR_INVALID_REQUEST);
}

static void test_a_client_learns_of_a_change_at_once(void **state)
{
    struct rig *x = *state;
    struct push_telemetry_request q = new_client(x);
    add_point(&x->points, "a", GAUGE, "", 1);
    assert_int_equal(push(x, q), 0);
    krig_tell_entity(x->r, "client-metrics/all", NULL, 0);
    assert_int_equal(push(x, q), KERR_UNKNOWN_SUBSCRIPTION_ID);
    assert_string_equal(page(x), "");
    const struct get_telemetry_subscriptions_response *a = ask(x, q.client_instance_id);
    assert_int_equal(a->push_interval_ms, 300000);
    assert_int_equal(a->requested_metrics_n, 0);
    q.subscription_id = a->subscription_id;
    add_point(&x->points, "a", GAUGE, "", 1);
    assert_int_equal(push(x, q), 0);
    assert_string_equal(page(x), "");
}

static void test_a_forgotten_client_goes_on(void **state)
{
    struct rig *x = *state;
    struct push_telemetry_request q = new_client(x);
    add_point(&x->points, "a", GAUGE, "", 1);
    assert_int_equal(push(x, q), 0);
    krig_pass_ms(x->r, 59000);
    assert_shows(x, "client_a{");
    krig_pass_ms(x->r, 1000);
    assert_string_equal(page(x), "");
    assert_int_equal(x->t->instances.n, 0);
    add_point(&x->points, "a", GAUGE, "", 1);
    assert_int_equal(push(x, q), 0);
    assert_shows(x, "client_a{");
}

static void test_codecs_and_sizes(void **state)
{
    struct rig *x = *state;
    struct push_telemetry_request q = new_client(x);
    for (q.compression_type = 0; q.compression_type <= KBATCH_ZSTD; q.compression_type++) {
        add_point(&x->points, "a", DELTA, "", 1);
        pack(x, (enum kbatch_codec)q.compression_type);
        assert_int_equal(push_later(x, q), 0);
        memset(buf_reserve(&x->points, KLIMIT_TELEMETRY_PLAIN_BYTES + 2), 8,
               KLIMIT_TELEMETRY_PLAIN_BYTES + 2);
        pack(x, (enum kbatch_codec)q.compression_type);
        assert_int_equal(push_later(x, q), KERR_TELEMETRY_TOO_LARGE);
        add_point(&x->points, "a", DELTA, "", 100);
        buf_put_u8(&x->points, 10); // a field without its length
        assert_int_equal(push_later(x, q), KERR_INVALID_RECORD);
    }
    assert_shows(x, "} 5.0\n");
    assert_int_equal(push_later(x, q), KERR_UNSUPPORTED_COMPRESSION_TYPE);
    assert_int_equal(ask(x, q.client_instance_id)->error_code, 0);
}

static void test_an_instance_belongs_to_its_user(void **state)
{
    struct rig *x = *state;
    struct push_telemetry_request q = new_client(x), last = q;
    last.terminating = true;
    assert_int_equal(
        ktelemetry_push(x->t, &(struct kclient_facts){.user = S("eve")}, &last, &x->r->mem),
        KERR_THROTTLING_QUOTA_EXCEEDED);
    assert_int_equal(push(x, q), 0);
}

static void test_old_releases_of_librdkafka_are_unharmed(void **state)
{
    struct rig *x = *state;
    krig_ask(x->r, x->conn, KAPI_api_versions, 3, 1,
             &(struct api_versions_request){.client_software_name = S("confluent-kafka-python"),
                                            .client_software_version = S("2.5.0-rdkafka-2.5.0")});
    krig_answer(x->r, x->conn, KAPI_api_versions, 3, 1);
    struct push_telemetry_request without_metrics = new_client(x);
    krig_ask(x->r, x->conn, KAPI_push_telemetry, 0, 2, &without_metrics);
    const struct push_telemetry_response *a = krig_answer(x->r, x->conn, KAPI_push_telemetry, 0, 2);
    assert_int_equal(a->error_code, 0);
    assert_int_equal(ask(x, (struct kmsg_uuid){0})->requested_metrics_n, 1);
    subscribe(x, "client-metrics/all", "org.apache.kafka.producer.", "", "1000");
    assert_int_equal(ask(x, (struct kmsg_uuid){0})->requested_metrics_n, 0);
}

static void test_librdkafka_gets_no_id_before_the_first_subscription(void **state)
{
    static const struct kmsg_uuid none;
    struct rig *x = *state;
    krig_tell_entity(x->r, "client-metrics/all", NULL, 0);
    assert_memory_not_equal(&ask(x, none)->client_instance_id, &none, sizeof(none));
    x->conn = krig_connect(x->r);
    krig_ask(x->r, x->conn, KAPI_api_versions, 3, 1,
             &(struct api_versions_request){.client_software_name = S("librdkafka"),
                                            .client_software_version = S("2.8.0")});
    krig_answer(x->r, x->conn, KAPI_api_versions, 3, 1);
    const struct get_telemetry_subscriptions_response *a = ask(x, none);
    assert_int_equal(a->error_code, 0);
    assert_int_equal(a->push_interval_ms, 300000);
    assert_memory_equal(&a->client_instance_id, &none, sizeof(none));
    subscribe(x, "client-metrics/all", "*", "", "1000");
    assert_memory_not_equal(&ask(x, none)->client_instance_id, &none, sizeof(none));
}

// ---- the page

static void test_deltas_add_up_and_absent_series_go(void **state)
{
    struct rig *x = *state;
    subscribe(x, "client-metrics/all", "org.apache.kafka.", "", "1000");
    struct push_telemetry_request q = new_client(x);
    static const double deltas[] = {2, -1, NAN, 3};
    for (size_t i = 0; i < 4; i++) {
        add_point(&x->points, "org.apache.kafka.sent.total", DELTA, i % 2 ? "b=2,a=1" : "a=1,b=2",
                  deltas[i]);
        add_point(&x->points, "org.apache.kafka.all", TOTAL, "c=3", 7);
        add_point(&x->points, "org.apache.kafka.lag", GAUGE, i ? "topic=new" : "topic=old", 0.5);
        add_point(&x->points, "org.apache.kafka.times", HISTOGRAM, "", 1);
        add_point(&x->points, "unwanted", GAUGE, "", 1);
        assert_int_equal(push_later(x, q), 0);
    }
    assert_shows(x, "# TYPE org_apache_kafka_sent_total counter\n");
    assert_shows(x, ",a=\"1\",b=\"2\",} 5.0\n");
    assert_shows(x, ",c=\"3\",} 7.0\n");
    assert_shows(x, ",topic=\"new\",} 0.5\n");
    assert_shows(x, "user=\"ANONYMOUS\",} 1.0\n");
    assert_int_equal(x->t->series.n, 4);
    assert_memory_equal(x->t->series.dropped, ((uint64_t[]){0, 2, 4, 4}), sizeof(uint64_t[KDROPS]));
    add_point(&x->points, "org.apache.kafka.all", GAUGE, "", 1);
    assert_int_equal(push(x, new_client(x)), 0);
    assert_shows(x, "# TYPE org_apache_kafka_all untyped\n");
}

static void test_a_client_forges_nothing(void **state)
{
    struct rig *x = *state;
    char name[KLIMIT_TELEMETRY_TEXT_BYTES + 2] = {0};
    memset(name, 'n', sizeof(name) - 1);
    add_point(&x->points, "reeve.broker.ready", GAUGE, "client.id=x,__name__=up,1=2,job=j", 0);
    add_point(&x->points, "a 1\nup", GAUGE, "k=\"} 1\nup{\\", 1);
    add_point(&x->points, "twice", GAUGE, "a.b=1,c=2,a-b=3", 1);
    add_point(&x->points, "bytes", GAUGE, "k=\xff", 1);
    add_point(&x->points, "many", GAUGE, "a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p,q", 1);
    add_point(&x->points, "", GAUGE, "", 1);
    add_point(&x->points, name, GAUGE, "", 1);
    assert_int_equal(push(x, new_client(x)), 0);
    assert_shows(x, "\nclient_reeve_broker_ready{client_id=");
    assert_shows(x, ",exported_1=\"2\",exported___name__=\"up\",exported_client_id=\"x\","
                    "exported_job=\"j\",} 0.0\n");
    assert_shows(x, "\nclient_a_1_up{");
    assert_shows(x, ",k=\"\\\"} 1\\nup{\\\\\",} 1.0\n");
    assert_int_equal(x->t->series.dropped[KDROP_INVALID], 5);
}

// Each line of the page is unique, and has all that was there from its beginning to its end.
static void test_a_page_in_parts_has_nothing_twice(void **state)
{
    struct rig *x = *state;
    struct rng rng = {1};
    struct push_telemetry_request clients[] = {new_client(x), new_client(x), new_client(x)};
    for (int round = 0; round < 50; round++) {
        buf_clear(&x->page);
        buf_put_u8(&x->page, '\n');
        do {
            add_point(&x->points, "steady", GAUGE, "", 1);
            for (uint64_t n = rng_below(&rng, 5); n > 0; n--) {
                add_point(&x->points, (char[]){(char)('a' + rng_below(&rng, 4)), 0}, GAUGE,
                          rng_chance(&rng, 1, 2) ? "k=1" : "", 1);
            }
            assert_int_equal(push_later(x, clients[rng_below(&rng, 3)]), 0);
        } while (!kseries_write(&x->t->series, &(struct prom){.b = &x->page}, 1));
        buf_put_u8(&x->page, 0);
        const char *text = (const char *)x->page.p;
        assert_non_null(strstr(text, "\nclient_steady{"));
        for (const char *end; (end = strchr(text + 1, '\n')); text = end) {
            assert_null(strstr(end, arena_fmt(&x->r->mem, "%.*s\n", (int)(end - text), text)));
        }
    }
}

// ---- limits

static void test_series_are_bounded(void **state)
{
    struct rig *x = *state;
    enum { POINTS = KLIMIT_TELEMETRY_POINTS + 5 };
    struct kseries *s = &x->t->series;
    s->bytes_max = KLIMIT_TELEMETRY_CLIENT_BYTES * 3 / 2;
    for (size_t client = 1; client <= 3; client++) {
        for (int i = 0; i < POINTS; i++) {
            add_point(&x->points, "a", GAUGE, arena_fmt(&x->r->mem, "k=%0100d", i), 1);
        }
        assert_int_equal(push(x, new_client(x)), 0);
        assert_int_equal(s->n + s->dropped[KDROP_LIMIT], client * (POINTS + 1));
        size_t most = client == 1 ? KLIMIT_TELEMETRY_CLIENT_BYTES : s->bytes_max / 4 * 3;
        assert_in_range(s->bytes, most - 1000, most + (client > 1 ? 1000 : 0));
    }
    assert_true(strlen(page(x)) < s->bytes_max);
}

// Pushes a point as a new instance.
static void push_from(struct rig *x, const char *user, const char *address, const char *name)
{
    struct arena mem = {0};
    struct kclient_facts who = {.user = slice_str(user), .address = slice_str(address)};
    struct get_telemetry_subscriptions_response a = {0};
    ktelemetry_subscribe(x->t, &who, &(struct get_telemetry_subscriptions_request){0}, &mem, &a);
    add_point(&x->points, name, GAUGE, "", 1);
    struct push_telemetry_request q = {.client_instance_id = a.client_instance_id,
                                       .subscription_id = a.subscription_id,
                                       .metrics = buf_slice(&x->points)};
    assert_int_equal(ktelemetry_push(x->t, &who, &q, &mem), 0);
    buf_clear(&x->points);
    arena_fini(&mem);
}

static void check_a_flood_leaves_room(struct rig *x, int instances)
{
    push_from(x, "ann", "192.0.2.1", "before");
    for (int i = 0; i < instances; i++) {
        push_from(x, "eve", "192.0.2.1", "flood");
    }
    assert_true(x->t->series.dropped[KDROP_LIMIT] > 0);
    push_from(x, "ann", "192.0.2.1", "other.user");
    push_from(x, "eve", "192.0.2.2", "other.address");
    assert_shows(x, "client_before{");
    assert_shows(x, "client_other_user{");
    assert_shows(x, "client_other_address{");
    krig_pass_ms(x->r, 60000);
    assert_int_equal(x->t->series.shares.n, 0);
}

static void test_one_client_cannot_take_all_bytes(void **state)
{
    struct rig *x = *state;
    x->t->series.bytes_max = 100000;
    check_a_flood_leaves_room(x, 1000);
}

static void test_one_client_cannot_take_all_instances(void **state)
{
    check_a_flood_leaves_room(*state, KLIMIT_TELEMETRY_INSTANCES + 10);
}

static void test_idle_clients_make_room_first(void **state)
{
    struct rig *x = *state;
    add_point(&x->points, "a", GAUGE, "", 1);
    assert_int_equal(push(x, new_client(x)), 0);
    for (int i = 0; i < KLIMIT_TELEMETRY_INSTANCES + 10; i++) {
        new_client(x);
    }
    assert_int_equal(x->t->instances.n, KLIMIT_TELEMETRY_INSTANCES);
    assert_shows(x, "client_a{");
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_matching_subscriptions_are_combined),
        TEST(test_requests_come_once_in_an_interval),
        TEST(test_a_client_learns_of_a_change_at_once),
        TEST(test_a_forgotten_client_goes_on),
        TEST(test_codecs_and_sizes),
        TEST(test_an_instance_belongs_to_its_user),
        TEST(test_old_releases_of_librdkafka_are_unharmed),
        TEST(test_librdkafka_gets_no_id_before_the_first_subscription),
        TEST(test_deltas_add_up_and_absent_series_go),
        TEST(test_a_client_forges_nothing),
        TEST(test_a_page_in_parts_has_nothing_twice),
        TEST(test_series_are_bounded),
        TEST(test_one_client_cannot_take_all_bytes),
        TEST(test_one_client_cannot_take_all_instances),
        TEST(test_idle_clients_make_room_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
