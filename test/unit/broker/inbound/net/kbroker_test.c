// SPDX-License-Identifier: Apache-2.0
//
// Connections of the broker: frames, the order of answers, what is no request.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "test/support/kbroker_rig.h"

static void test_api_versions(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    uint32_t c = krig_connect(r);
    struct api_versions_request q = {.client_software_name = SLICE_LIT("test"),
                                     .client_software_version = SLICE_LIT("1.0")};
    krig_ask(r, c, KAPI_api_versions, 3, 5, &q);
    const struct api_versions_response *a = krig_answer(r, c, KAPI_api_versions, 3, 5);
    assert_int_equal(a->error_code, 0);
    bool metadata = false;
    for (int32_t i = 0; i < a->api_keys_n; i++) {
        metadata |= a->api_keys[i].api_key == KAPI_metadata && a->api_keys[i].min_version == 0;
    }
    assert_true(metadata);
    q.client_software_name = SLICE_LIT("<script>");
    krig_ask(r, c, KAPI_api_versions, 3, 6, &q);
    a = krig_answer(r, c, KAPI_api_versions, 3, 6);
    assert_int_equal(a->error_code, KERR_INVALID_REQUEST);
    krig_free(&r);
}

// The answer of Kafka 4.4.0 to a version that it does not know: the layout of version 0, with the
// one range that helps.
static void test_api_versions_of_the_future(void **state)
{
    (void)state;
    static const uint8_t want[] = {0, 0, 0, 16, 0, 0,    0, 9, 0, 0x23,
                                   0, 0, 0, 1,  0, 0x12, 0, 0, 0, 5};
    struct krig *r = krig_new("");
    uint32_t c = krig_connect(r);
    static const uint8_t frame[] = {0, 0, 0, 13, 0, 18, 0, 99, 0, 0, 0, 9, 0, 1, 'x', 0, 0};
    krig_bytes(r, c, slice_of(frame, sizeof(frame)));
    krig_turn(r);
    assert_int_equal(r->f->net.conns[c].sent.n, sizeof(want));
    assert_memory_equal(r->f->net.conns[c].sent.p, want, sizeof(want));
    assert_false(krig_is_closed(r, c));
    krig_free(&r);
}

static void test_requests_in_pieces(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    uint32_t c = krig_connect(r);
    struct metadata_request q = {0};
    struct buf b = {0};
    for (int32_t i = 0; i < 3; i++) {
        krig_put_request(&b, KAPI_metadata, 1, i, &q);
    }
    for (size_t i = 0; i < b.n; i++) {
        krig_bytes(r, c, slice_of(b.p + i, 1));
    }
    krig_turn(r);
    for (int32_t i = 0; i < 3; i++) {
        const struct metadata_response *a = krig_answer(r, c, KAPI_metadata, 1, i);
        assert_int_equal(a->controller_id, 7);
        assert_int_equal(a->brokers_n, 1);
        assert_int_equal(a->brokers[0].port, 9092);
        assert_true(slice_eq_str(a->brokers[0].host, "127.0.0.1"));
        assert_int_equal(a->topics_n, 0);
    }
    buf_fini(&b);
    krig_free(&r);
}

static void test_what_is_no_request(void **state)
{
    (void)state;
    static const struct {
        const char *bytes;
        size_t n;
        const char *said;
    } cases[] = {
        {"GET / HTTP/1.1\r\nHost: x\r\n\r\n", 27, "speaks HTTP"},
        {"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", 11, "speaks TLS"},
        {"\xff\xff\xff\xff", 4, "a request of -1 bytes"},
        {"\x7f\xff\xff\xff", 4, "socket.request.max.bytes is 104857600"},
        {"\0\0\0\0", 4, "something else than Kafka's requests"},
        {"\0\0\0\2\0\1", 6, "something else than Kafka's requests"},
        {"\0\0\0\xa\x7f\x7f\0\0\0\0\0\1\xff\xff", 14, "key 32639"},
        {"\0\0\0\xb\0\3\0\x63\0\0\0\1\xff\xff\0", 15, "version 99 of metadata"},
        // An array that claims more elements than the request has bytes.
        {"\0\0\0\xe\0\3\0\1\0\0\0\1\xff\xff\x7f\xff\xff\xff", 18, "metadata, version 1, is malf"},
    };
    struct krig *r = krig_new("");
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        uint32_t c = krig_connect(r);
        buf_clear(&r->f->log);
        krig_bytes(r, c, slice_of(cases[i].bytes, cases[i].n));
        krig_turn(r);
        assert_true(krig_is_closed(r, c));
        assert_true(fake_env_logged(r->f, cases[i].said));
        assert_false(krig_has_answer(r, c));
        krig_disconnect(r, c);
    }
    krig_free(&r);
}

static void test_a_frame_that_never_ends(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    uint32_t c = krig_connect(r);
    krig_bytes(r, c, slice_of("\6\0\0\0\0", 5)); // 96 MiB are announced, one byte comes
    krig_turn(r);
    assert_false(krig_is_closed(r, c));
    krig_disconnect(r, c);
    krig_free(&r);
}

static void test_idle_connections_end(void **state)
{
    (void)state;
    struct krig *r = krig_new("connections.max.idle.ms=30000\n");
    uint32_t idle = krig_connect(r), busy = krig_connect(r);
    struct metadata_request q = {0};
    for (int i = 0; i < 4; i++) {
        krig_pass_ms(r, 10000);
        krig_ask(r, busy, KAPI_metadata, 1, i, &q);
    }
    assert_true(krig_is_closed(r, idle));
    assert_false(krig_is_closed(r, busy));
    krig_free(&r);
}

static void test_metadata_of_topics(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    uint32_t c = krig_connect(r);
    krig_topic(r, "b", 2);
    krig_topic(r, "a", 1);
    struct metadata_request q = {0};
    krig_ask(r, c, KAPI_metadata, 8, 1, &q);
    const struct metadata_response *a = krig_answer(r, c, KAPI_metadata, 8, 1);
    assert_int_equal(a->topics_n, 2);
    assert_true(slice_eq_str(a->topics[0].name, "a"));
    assert_int_equal(a->topics[1].partitions_n, 2);
    assert_int_equal(a->topics[1].partitions[1].partition_index, 1);
    assert_int_equal(a->topics[1].partitions[1].leader_id, 7);
    assert_int_equal(a->topics[1].partitions[1].isr_nodes[0], 7);
    struct metadata_request_topic bad[] = {{.name = SLICE_LIT("b")}, {.name = SLICE_LIT("a/b")}};
    q = (struct metadata_request){.topics = bad, .topics_n = 2};
    krig_ask(r, c, KAPI_metadata, 8, 2, &q);
    a = krig_answer(r, c, KAPI_metadata, 8, 2);
    assert_int_equal(a->topics_n, 2);
    assert_int_equal(a->topics[0].error_code, 0);
    assert_int_equal(a->topics[1].error_code, KERR_INVALID_TOPIC);
    krig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_api_versions),
        cmocka_unit_test(test_api_versions_of_the_future),
        cmocka_unit_test(test_requests_in_pieces),
        cmocka_unit_test(test_what_is_no_request),
        cmocka_unit_test(test_a_frame_that_never_ends),
        cmocka_unit_test(test_idle_connections_end),
        cmocka_unit_test(test_metadata_of_topics),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
