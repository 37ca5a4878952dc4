// SPDX-License-Identifier: Apache-2.0
//
// Fetches of many records, which are sent from their files: to slow readers, while connections
// break, while topics are deleted and files are cut, and with records that are not in the page
// cache.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/rng.h"
#include "broker/limits.h"
#include "broker/wire/batch.h"
#include "test/support/kbroker_rig.h"

enum { SIZE = 20000, RECORDS = 6, ALL = 1 << 20, SEEDS = 60, STEPS = 250, CONSUMERS = 4 };

static char value[SIZE + 1];

// Every record begins with its topic and its offset.
static void fill(struct krig *r, uint32_t conn, const char *topic, int from, int n)
{
    for (int i = from; i < from + n; i++) {
        memset(value, 'x', SIZE);
        char head[40];
        snprintf(head, sizeof(head), "%s %d ", topic, i);
        memcpy(value, head, strlen(head));
        assert_int_equal(krig_produce(r, conn, topic, value)->error_code, 0);
    }
}

static void ask(struct krig *r, uint32_t conn, const char *topic, int64_t offset, int32_t max)
{
    struct fetch_request_partition p = {.current_leader_epoch = -1,
                                        .fetch_offset = offset,
                                        .log_start_offset = -1,
                                        .partition_max_bytes = max};
    struct fetch_request_topic t = {.topic = slice_str(topic), .partitions = &p, .partitions_n = 1};
    struct fetch_request q = {.replica_id = -1,
                              .max_wait_ms = 100,
                              .min_bytes = 1,
                              .max_bytes = max > ALL ? INT32_MAX : ALL,
                              .session_epoch = -1,
                              .topics = &t,
                              .topics_n = 1,
                              .rack_id = SLICE_LIT("")};
    struct buf b = {0};
    krig_put_request(&b, KAPI_fetch, 11, 5, &q);
    krig_bytes(r, conn, buf_slice(&b));
    buf_fini(&b);
}

// Checks the records of an answer and returns their number. A batch may be cut at the end.
static int check(struct krig *r, uint32_t conn, const char *topic, int64_t offset, int16_t *error)
{
    const struct fetch_response *a = krig_answer(r, conn, KAPI_fetch, 11, 5);
    struct slice rest = a->responses[0].partitions[0].records;
    *error = a->responses[0].partitions[0].error_code;
    struct kbatch b;
    int n = 0;
    while (rest.n && kbatch_next(&rest, &b) == ERR_OK) {
        struct kin in = kin_of(b.records);
        struct krecord record;
        char head[40];
        assert_true(kbatch_crc_is_valid(&b));
        assert_int_equal(b.base_offset, offset + n);
        krecord_next(&in, &record);
        snprintf(head, sizeof(head), "%s %d ", topic, (int)b.base_offset);
        assert_int_equal(record.value.n, SIZE);
        assert_memory_equal(record.value.p, head, strlen(head));
        n++;
    }
    return n;
}

static struct fake_conn *net(struct krig *r, uint32_t conn)
{
    return &r->f->net.conns[conn];
}

static void drained(struct krig *r, uint32_t conn)
{
    struct env_event ev = {.type = ENV_DRAINED, .now = r->f->env.now, .conn = conn};
    kbroker_step(r->b, &ev);
}

static void delete_topic(struct krig *r, const char *topic)
{
    struct kcluster_topic t = {.name = slice_str(topic), .partitions_n = 1, .deleting = true};
    krig_topic_with(r, &t);
    while (r->asks_n) { // that it is forgotten, and others
        krig_drop_ask(r);
    }
}

static struct krig *begin(uint32_t *conn)
{
    struct krig *r = krig_new("log.segment.bytes=100000\n");
    krig_topic(r, "t", 1);
    *conn = krig_connect(r);
    fill(r, *conn, "t", 0, RECORDS);
    return r;
}

static void test_reads_from_files(void **state)
{
    (void)state;
    uint32_t conn;
    int16_t error;
    struct krig *r = begin(&conn);
    for (uint32_t cold = 0; cold < 3; cold++) {
        r->f->cold_one_in = cold;
        int at = 0;
        while (at < RECORDS) { // two segments
            ask(r, conn, "t", at, ALL);
            krig_turn(r);
            int n = check(r, conn, "t", at, &error);
            assert_true(n > 0);
            at += n;
        }
        ask(r, conn, "t", 1, SIZE * 2 + 500); // a part of a batch is left out or cut
        krig_turn(r);
        assert_int_equal(check(r, conn, "t", 1, &error), 2);
    }
    krig_free(&r);
}

static void test_a_bulk_fetch_has_a_higher_limit(void **state)
{
    (void)state;
    enum { MANY = KLIMIT_BULK_FETCH_BYTES / SIZE, FEWER = KLIMIT_FETCH_BYTES / SIZE };
    int16_t error;
    struct krig *r = krig_new("");
    uint32_t conn = krig_connect(r);
    krig_topic(r, "t", 1);
    fill(r, conn, "t", 0, MANY + 1);
    ask(r, conn, "t", 0, KLIMIT_FETCH_BYTES);
    krig_turn(r);
    assert_in_range(check(r, conn, "t", 0, &error), FEWER - 5, FEWER);
    ask(r, conn, "t", 0, INT32_MAX);
    krig_turn(r);
    assert_in_range(check(r, conn, "t", 0, &error), MANY - 5, MANY);
    krig_free(&r);
}

static void test_a_topic_is_deleted_while_it_is_sent(void **state)
{
    (void)state;
    uint32_t conn;
    int16_t error;
    struct krig *r = begin(&conn);
    size_t files = fake_env_open_fds(r->f);
    net(r, conn)->slow = true;
    ask(r, conn, "t", 0, ALL);
    krig_turn(r);
    assert_true(net(r, conn)->unsent > 4 * SIZE);
    assert_true(fake_net_drain(&r->f->env, conn, SIZE));
    delete_topic(r, "t");
    assert_true(fake_net_drain(&r->f->env, conn, ALL));
    drained(r, conn);
    krig_turn(r);
    assert_int_equal(check(r, conn, "t", 0, &error), 4);
    assert_in_range(fake_env_open_fds(r->f), 0, files - 1);
    krig_free(&r);
}

static void test_a_topic_is_replaced_while_its_log_is_opened(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    struct kcluster_topic t = {.name = SLICE_LIT("t"), .partitions_n = 1};
    krig_tell_topic(r, &t);
    t.created++;
    t.id[15]++;
    krig_topic_with(r, &t);
    uint32_t conn = krig_connect(r);
    int16_t error;
    fill(r, conn, "t", 0, 1);
    ask(r, conn, "t", 0, ALL);
    krig_turn(r);
    assert_int_equal(check(r, conn, "t", 0, &error), 1);
    krig_free(&r);
}

static void test_a_file_is_cut_while_it_is_sent(void **state)
{
    (void)state;
    uint32_t conn;
    struct krig *r = begin(&conn);
    size_t files = fake_env_open_fds(r->f);
    net(r, conn)->slow = true;
    ask(r, conn, "t", 0, ALL);
    krig_turn(r);
    int fd;
    const char *path = "/kafka/t-0/00000000000000000000.log";
    assert_int_equal(crashdisk_open(r->f->disk, path, ENV_OPEN_WRITE, &fd), ERR_OK);
    assert_int_equal(crashdisk_truncate(r->f->disk, fd, SIZE), ERR_OK);
    crashdisk_close(r->f->disk, fd);
    assert_false(fake_net_drain(&r->f->env, conn, ALL));
    krig_disconnect(r, conn);
    assert_int_equal(fake_env_open_fds(r->f), files);
    krig_free(&r);
}

// ---- sessions

// Only the first request names the partition, at the end of what begin() has written.
static const struct fetch_response *fetch_in(struct krig *r, uint32_t conn, int32_t id,
                                             int32_t epoch)
{
    struct fetch_request_partition p = {
        .current_leader_epoch = -1, .fetch_offset = RECORDS, .partition_max_bytes = ALL};
    struct fetch_request_topic t = {.topic = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    struct fetch_request q = {.replica_id = -1,
                              .max_bytes = ALL,
                              .session_id = id,
                              .session_epoch = epoch,
                              .topics = &t,
                              .topics_n = epoch == 0,
                              .rack_id = SLICE_LIT("")};
    krig_ask(r, conn, KAPI_fetch, 11, 5, &q);
    return krig_answer(r, conn, KAPI_fetch, 11, 5);
}

static void test_sessions_share_connections_and_outlive_them(void **state)
{
    (void)state;
    uint32_t conn;
    struct krig *r = begin(&conn);
    uint32_t pool[] = {krig_connect(r), krig_connect(r)};
    int32_t one = fetch_in(r, pool[0], 0, 0)->session_id;
    int32_t two = fetch_in(r, pool[0], 0, 0)->session_id;
    assert_int_equal(fetch_in(r, pool[1], two, 1)->session_id, two);
    assert_int_equal(fetch_in(r, pool[1], one, 1)->session_id, one);
    assert_int_equal(fetch_in(r, pool[0], one, 2)->responses_n, 0);
    krig_disconnect(r, pool[0]);
    fill(r, conn, "t", RECORDS, 1);
    assert_true(fetch_in(r, pool[1], one, 3)->responses->partitions->records.n > SIZE);
    krig_pass_ms(r, 121000);
    assert_int_equal(fetch_in(r, conn, two, 2)->error_code, KERR_FETCH_SESSION_ID_NOT_FOUND);
    assert_int_equal(fetch_in(r, conn, one, 4)->session_id, one);
    krig_free(&r);
}

static uint32_t log_in(struct krig *r, struct slice credentials)
{
    uint32_t conn = krig_connect(r);
    krig_ask(r, conn, KAPI_sasl_handshake, 1, 1,
             &(struct sasl_handshake_request){SLICE_LIT("PLAIN")});
    krig_answer(r, conn, KAPI_sasl_handshake, 1, 1);
    krig_ask(r, conn, KAPI_sasl_authenticate, 1, 2,
             &(struct sasl_authenticate_request){credentials});
    krig_answer(r, conn, KAPI_sasl_authenticate, 1, 2);
    return conn;
}

static void test_another_user_neither_continues_nor_ends_a_session(void **state)
{
    (void)state;
    struct krig *r = krig_new_listening(
        "SASL_PLAINTEXT://127.0.0.1:9092,PLAINTEXT://127.0.0.1:9093",
        "sasl.enabled.mechanisms=PLAIN\n"
        "listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security."
        "plain.PlainLoginModule required user_ann=\"a\" user_bob=\"b\";\n");
    struct slice ann = SLICE_LIT("\0ann\0a");
    int32_t id = fetch_in(r, log_in(r, ann), 0, 0)->session_id;
    uint32_t bob = log_in(r, SLICE_LIT("\0bob\0b"));
    assert_int_equal(fetch_in(r, bob, id, 1)->error_code, KERR_FETCH_SESSION_ID_NOT_FOUND);
    fetch_in(r, bob, id, -1);
    assert_int_equal(fetch_in(r, log_in(r, ann), id, 1)->error_code, KERR_NONE);
    krig_free(&r);
}

// ---- a random walk

struct consumer {
    uint32_t conn;
    const char *topic; // of its request; NULL: none is open
    int64_t offset;
};

struct walk {
    struct krig *r;
    struct rng rng;
    struct consumer consumers[CONSUMERS];
    uint32_t producer;
    bool open[2]; // topics
    int ends[2];  // of their logs
};

static const char *const topics[] = {"one", "two"};

static void act_on_topics(struct walk *w, uint32_t i)
{
    if (!w->open[i]) {
        krig_topic(w->r, topics[i], 1);
        w->open[i] = true;
    } else if (rng_chance(&w->rng, 1, 8)) {
        if (rng_chance(&w->rng, 1, 2)) {
            delete_topic(w->r, topics[i]);
            w->ends[i] = 0;
        }
        krig_topic_gone(w->r, topics[i]); // if it was not deleted, its log is closed
        w->open[i] = false;
    } else {
        fill(w->r, w->producer, topics[i], w->ends[i]++, 1);
    }
}

static void read_on(struct walk *w, struct consumer *c)
{
    if (net(w->r, c->conn)->unsent) {
        assert_true(fake_net_drain(&w->r->f->env, c->conn, rng_below(&w->rng, 3 * SIZE)));
        if (net(w->r, c->conn)->unsent == 0) {
            drained(w->r, c->conn);
        }
    } else if (krig_has_answer(w->r, c->conn)) {
        int16_t error;
        check(w->r, c->conn, c->topic, c->offset, &error);
        c->topic = NULL;
    }
}

static void act(struct walk *w)
{
    struct consumer *c = &w->consumers[rng_below(&w->rng, CONSUMERS)];
    uint32_t i = (uint32_t)rng_below(&w->rng, 2);
    switch (rng_below(&w->rng, 12)) {
    case 0:
        act_on_topics(w, i);
        break;
    case 1:
        krig_vanish(w->r, c->conn);
        *c = (struct consumer){.conn = krig_connect(w->r)};
        net(w->r, c->conn)->slow = rng_chance(&w->rng, 1, 2);
        break;
    case 2:
    case 3:
        if (!c->topic) {
            c->topic = topics[i];
            c->offset = (int64_t)rng_below(&w->rng, (uint64_t)(w->ends[i] + 2));
            ask(w->r, c->conn, c->topic, c->offset, (int32_t)rng_below(&w->rng, 5 * SIZE));
        }
        break;
    case 4:
        krig_pass(w->r, (int64_t)rng_below(&w->rng, 200));
        break;
    case 5:
    case 6:
        krig_end_round(w->r);
        break;
    case 7:
    case 8:
    case 9:
        krig_run_random_job(w->r, &w->rng);
        break;
    default:
        read_on(w, c);
    }
}

static void test_walks(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct walk w = {.rng = {seed}};
        // A new topic of the rig has the id of the deleted one, which would be an undelete.
        w.r = krig_new("log.segment.bytes=70000\nlog.segment.delete.delay.ms=0\n");
        w.r->f->rng.state = seed;
        w.r->f->cold_one_in = (uint32_t)(seed % 4);
        w.producer = krig_connect(w.r);
        for (int i = 0; i < CONSUMERS; i++) {
            w.consumers[i].conn = krig_connect(w.r);
        }
        for (int i = 0; i < STEPS; i++) {
            act(&w);
        }
        krig_free(&w.r);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_sessions_share_connections_and_outlive_them),
        cmocka_unit_test(test_another_user_neither_continues_nor_ends_a_session),
        cmocka_unit_test(test_reads_from_files),
        cmocka_unit_test(test_a_bulk_fetch_has_a_higher_limit),
        cmocka_unit_test(test_a_topic_is_deleted_while_it_is_sent),
        cmocka_unit_test(test_a_topic_is_replaced_while_its_log_is_opened),
        cmocka_unit_test(test_a_file_is_cut_while_it_is_sent),
        cmocka_unit_test(test_walks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
