// SPDX-License-Identifier: Apache-2.0
//
// The small parts of the broker: names, timers, znodes.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/rng.h"
#include "broker/base/names.h"
#include "broker/base/timers.h"
#include "broker/cluster/znodes/znodes.h"

static void test_names(void **state)
{
    (void)state;
    enum { N = 500 };
    static struct {
        struct kname name;
        char text[12];
        bool in;
    } all[N];
    struct knames t;
    struct rng rng = {1};
    size_t in = 0;
    knames_init(&t, 42);
    for (int i = 0; i < N; i++) {
        snprintf(all[i].text, sizeof(all[i].text), "%d", i);
        all[i].name.name = slice_str(all[i].text);
    }
    for (int round = 0; round < 20000; round++) {
        size_t i = (size_t)rng_below(&rng, N);
        assert_ptr_equal(knames_get(&t, all[i].name.name), all[i].in ? &all[i].name : NULL);
        if (all[i].in) {
            knames_del(&t, &all[i].name);
        } else {
            knames_put(&t, &all[i].name);
        }
        all[i].in = !all[i].in;
        in += all[i].in ? 1 : (size_t)-1;
        assert_int_equal(t.n, in);
    }
    size_t at = 0, seen = 0;
    while (knames_next(&t, &at)) {
        seen++;
    }
    assert_int_equal(seen, in);
    knames_fini(&t);
}

static void test_timers(void **state)
{
    (void)state;
    enum { N = 200 };
    static struct ktimer all[N];
    struct ktimers t = {0};
    struct rng rng = {7};
    for (int round = 0; round < 5000; round++) {
        struct ktimer *x = &all[rng_below(&rng, N)];
        if (rng_chance(&rng, 1, 3)) {
            ktimers_clear(&t, x);
        } else {
            ktimers_set(&t, x, (struct mono){(int64_t)rng_below(&rng, 1000)});
        }
    }
    size_t set = 0, due = 0;
    for (int i = 0; i < N; i++) {
        set += all[i].place != 0;
    }
    int64_t last = 0;
    struct mono next;
    while (ktimers_next(&t, &next)) {
        assert_null(ktimers_due(&t, (struct mono){next.ns - 1}));
        struct ktimer *x = ktimers_due(&t, next);
        assert_non_null(x);
        assert_int_equal(x->place, 0);
        assert_true(x->at.ns >= last);
        last = x->at.ns;
        due++;
    }
    assert_int_equal(due, set);
    ktimers_fini(&t);
}

// ---- znodes, as Kafka 3.6.2 writes them

static void test_topic_znodes(void **state)
{
    (void)state;
    struct arena a = {0};
    struct kcluster_topic t = {0};
    struct kcluster_partition p = {0};
    assert_true(kznode_get_topic(
        SLICE_LIT("{\"removing_replicas\":{},\"partitions\":{\"1\":[3,1],\"0\":[2]},"
                  "\"topic_id\":\"RY-tpM8URR-fWfZisefzsA\",\"adding_replicas\":{},\"version\":3}"),
        &a, &t));
    assert_int_equal(t.partitions_n, 2);
    assert_int_equal(t.partitions[0].replicas[0], 2);
    assert_int_equal(t.partitions[1].replicas[1], 1);
    assert_int_equal(t.id[0], 0x45);
    struct buf b = {0};
    kznode_put_topic(&b, &t);
    assert_true(slice_eq_str(buf_slice(&b), "{\"partitions\":{\"0\":[2],\"1\":[3,1]},\"topic_id\":"
                                            "\"RY-tpM8URR-fWfZisefzsA\",\"adding_replicas\":{},"
                                            "\"removing_replicas\":{},\"version\":3}"));
    // A partition number beyond their count, and other text.
    assert_false(kznode_get_topic(SLICE_LIT("{\"partitions\":{\"7\":[1]}}"), &a, &t));
    assert_false(kznode_get_topic(SLICE_LIT("x"), &a, &t));
    assert_true(kznode_get_state(SLICE_LIT("{\"controller_epoch\":1,\"leader\":2,\"version\":1,"
                                           "\"leader_epoch\":5,\"isr\":[2,3,1]}"),
                                 &a, &p));
    assert_int_equal(p.leader, 2);
    assert_int_equal(p.leader_epoch, 5);
    assert_int_equal(p.isr_n, 3);
    buf_fini(&b);
    arena_fini(&a);
}

static void test_other_znodes(void **state)
{
    (void)state;
    struct arena a = {0};
    struct buf b = {0};
    struct kcluster_broker broker = {0}, again = {0};
    assert_true(kznode_get_broker(
        SLICE_LIT("{\"listener_security_protocol_map\":{\"PLAINTEXT\":\"PLAINTEXT\"},\"endpoints\":"
                  "[\"PLAINTEXT://h:9092\",\"IN://[::1]:9\"],\"jmx_port\":-1,\"host\":\"h\","
                  "\"port\":9092,\"version\":4,\"rack\":\"r \\\"1\\\"\"}"),
        &a, &broker));
    assert_int_equal(broker.endpoints_n, 2);
    assert_true(slice_eq_str(broker.rack, "r \"1\""));
    kznode_put_broker(&b, &broker, 5);
    assert_true(kznode_get_broker(buf_slice(&b), &a, &again));
    assert_true(slice_eq_str(again.endpoints[1].host, "::1"));
    assert_int_equal(again.endpoints[1].port, 9);
    assert_true(slice_eq(again.rack, broker.rack));
    assert_int_equal(kznode_get_producer_ids(SLICE_LIT("")), 0);
    assert_int_equal(kznode_get_producer_ids(SLICE_LIT("{\"version\":1,\"broker\":1,"
                                                       "\"block_start\":\"5000\",\"block_end\":"
                                                       "\"5999\"}")),
                     6000);
    assert_int_equal(kznode_get_producer_ids(SLICE_LIT("[]")), -1);
    b.n = 0;
    kznode_put_config_change(&b, "topics/", SLICE_LIT("t1"));
    assert_true(slice_eq_str(buf_slice(&b), "{\"version\":2,\"entity_path\":\"topics/t1\"}"));
    struct buf changes = {0};
    kznode_put_isr_change(&changes, SLICE_LIT("t1"), 0);
    kznode_put_isr_change(&changes, SLICE_LIT("t2"), 3);
    b.n = 0;
    kznode_put_isr_changes(&b, buf_slice(&changes));
    assert_true(slice_eq_str(buf_slice(&b),
                             "{\"version\":1,\"partitions\":[{\"topic\":\"t1\",\"partition\":0},"
                             "{\"topic\":\"t2\",\"partition\":3}]}"));
    buf_fini(&changes);
    buf_fini(&b);
    arena_fini(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_names),
        cmocka_unit_test(test_timers),
        cmocka_unit_test(test_topic_znodes),
        cmocka_unit_test(test_other_znodes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
