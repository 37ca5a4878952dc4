// SPDX-License-Identifier: Apache-2.0
//
// Whoever has written through an object reads it there at once, wherever the connection was lost
// meanwhile. One function for each recipe with something to write and something to read.
#include <stdio.h>
#include <string.h>

#include "reeve/counter.h"
#include "reeve/discovery.h"
#include "reeve/election.h"
#include "reeve/group.h"
#include "reeve/partition.h"
#include "reeve/queue.h"
#include "test/support/client_seen.h"

enum { CUTS = 24 };

// ---- one write and one read ---------------------------------------------------------------------

static void expect_shared(struct reeve_value *v, const char *want, int32_t version)
{
    struct reeve_result r;
    assert_int_equal(reeve_value_get(v, &r), REEVE_OK);
    assert_string_equal(r.data, want);
    assert_int_equal(r.stat.version, version);
    reeve_result_fini(&r);
}

static void value(struct crig *w, struct reeve *zk, size_t cut, enum crig_way way)
{
    struct reeve_value *v;
    assert_int_equal(reeve_value_new(&v, zk, "/v", NULL), REEVE_OK);
    crig_cut_after(w, zk, way, cut);
    assert_int_equal(reeve_value_set(v, "one", 3, REEVE_ANY_VERSION), REEVE_OK);
    expect_shared(v, "one", 1);
    assert_int_equal(reeve_value_set(v, "two", 3, 1), REEVE_OK);
    expect_shared(v, "two", 2);
    reeve_value_free(&v);
}

static void counter(struct crig *w, struct reeve *zk, size_t cut, enum crig_way way)
{
    struct reeve_counter *c;
    int64_t now;
    assert_int_equal(reeve_counter_new(&c, zk, "/c", NULL), REEVE_OK);
    crig_cut_after(w, zk, way, cut);
    for (int i = 1; i <= 2; i++) {
        assert_int_equal(reeve_counter_add(c, 5, NULL), REEVE_OK);
        assert_int_equal(reeve_counter_get(c, &now), REEVE_OK);
        assert_int_equal(now, 5 * i);
    }
    reeve_counter_free(&c);
}

static void no_members(void *ctx, enum reeve_error e, const struct reeve_contenders *list)
{
    (void)ctx;
    (void)e;
    (void)list;
}

static void expect_member(struct reeve_group *g, const char *data)
{
    struct reeve_contenders *list;
    assert_int_equal(reeve_group_members(g, &list), REEVE_OK);
    assert_int_equal(list->n, data != NULL);
    assert_string_equal(data ? list->list[0].data : "", data ? data : "");
    reeve_contenders_free(&list);
}

static void group(struct crig *w, struct reeve *zk, size_t cut, enum crig_way way)
{
    struct reeve_group *g;
    struct reeve_group_options o = {
        .id = "m", .data = "one", .data_len = 3, .on_members = no_members};
    assert_int_equal(reeve_group_new(&g, zk, "/g", &o), REEVE_OK);
    crig_cut_after(w, zk, way, cut);
    assert_int_equal(reeve_group_join(g, -1), REEVE_OK);
    expect_member(g, "one");
    assert_int_equal(reeve_group_set_data(g, "two", 3), REEVE_OK);
    expect_member(g, "two");
    assert_int_equal(reeve_group_leave(g), REEVE_OK);
    expect_member(g, NULL);
    reeve_group_free(&g);
}

static void expect_port(struct reeve_discovery *d, int32_t port)
{
    struct reeve_instances all;
    assert_int_equal(reeve_discovery_find(d, "svc", &all), REEVE_OK);
    assert_int_equal(all.n, port != 0);
    assert_int_equal(port ? all.list[0]->port : 0, port);
    reeve_instances_fini(&all);
}

static void discovery(struct crig *w, struct reeve *zk, size_t cut, enum crig_way way)
{
    struct reeve_discovery *d;
    struct reeve_instance i = {.name = "svc", .id = "i", .port = 80};
    assert_int_equal(reeve_discovery_new(&d, zk, "/d", NULL), REEVE_OK);
    crig_cut_after(w, zk, way, cut);
    assert_int_equal(reeve_discovery_register(d, &i, NULL), REEVE_OK);
    expect_port(d, 80);
    i.port = 81;
    assert_int_equal(reeve_discovery_update(d, &i), REEVE_OK);
    expect_port(d, 81);
    assert_int_equal(reeve_discovery_unregister(d, "svc", "i"), REEVE_OK);
    expect_port(d, 0);
    reeve_discovery_free(&d);
}

static void queue(struct crig *w, struct reeve *zk, size_t cut, enum crig_way way)
{
    struct reeve_queue *q;
    struct reeve_queue_item *item;
    struct reeve_result r;
    uint32_t n;
    assert_int_equal(reeve_queue_new(&q, zk, "/q", NULL), REEVE_OK);
    crig_cut_after(w, zk, way, cut);
    assert_int_equal(reeve_queue_put(q, "one", 3, REEVE_QUEUE_PRIORITY), REEVE_OK);
    assert_int_equal(reeve_queue_length(q, &n), REEVE_OK);
    assert_int_equal(n, 1);
    assert_int_equal(reeve_queue_peek(q, &r), REEVE_OK);
    assert_string_equal(r.data, "one");
    reeve_result_fini(&r);
    assert_int_equal(reeve_queue_take(q, -1, &item), REEVE_OK);
    assert_int_equal(reeve_queue_finish(&item), REEVE_OK);
    assert_int_equal(reeve_queue_length(q, &n), REEVE_OK);
    assert_int_equal(n, 0);
    reeve_queue_free(&q);
}

static void election(struct crig *w, struct reeve *zk, size_t cut, enum crig_way way)
{
    struct reeve_election *e;
    struct reeve_contenders *list;
    int64_t first, second;
    assert_int_equal(reeve_election_new(&e, zk, "/e", NULL), REEVE_OK);
    crig_cut_after(w, zk, way, cut);
    assert_int_equal(reeve_election_join(e), REEVE_OK);
    assert_int_equal(reeve_election_wait(e, -1, &first), REEVE_OK);
    assert_int_equal(reeve_election_token(e), first);
    assert_int_equal(reeve_election_participants(e, &list), REEVE_OK);
    assert_int_equal(list->n, 1);
    reeve_contenders_free(&list);
    assert_int_equal(reeve_election_resign(e), REEVE_OK);
    assert_int_equal(reeve_election_token(e), 0);
    assert_int_equal(reeve_election_wait(e, -1, &second), REEVE_OK);
    assert_true(second > first);
    assert_int_equal(reeve_election_token(e), second);
    assert_int_equal(reeve_election_leave(e), REEVE_OK);
    assert_int_equal(reeve_election_token(e), 0);
    assert_int_equal(reeve_election_participants(e, &list), REEVE_OK);
    assert_int_equal(list->n, 0);
    reeve_contenders_free(&list);
    reeve_election_free(&e);
}

static void on_partitions(void *ctx, const struct reeve_partition_event *ev)
{
    *(bool *)ctx |= ev->what == REEVE_PARTITIONS_ASSIGNED;
}

static void offsets(struct crig *w, struct reeve *zk, size_t cut, enum crig_way way)
{
    struct reeve_partitions *m;
    struct reeve_topic topic = {.name = "t", .partitions = 1};
    bool assigned = false;
    int64_t offset;
    assert_int_equal(reeve_partition_join(&m, zk, "g", &topic, 1, on_partitions, &assigned, NULL),
                     REEVE_OK);
    assert_true(crig_until(w, &assigned, 10000));
    crig_cut_after(w, zk, way, cut);
    for (int64_t i = 1; i <= 2; i++) {
        assert_int_equal(reeve_partition_commit(m, "t", 0, i), REEVE_OK);
        assert_int_equal(reeve_partition_fetch(m, "t", 0, &offset), REEVE_OK);
        assert_int_equal(offset, i);
    }
    reeve_partition_leave(&m);
}

// ---- all of them, with the connection cut at each message ---------------------------------------

typedef void write_and_read(struct crig *w, struct reeve *zk, size_t cut, enum crig_way way);

static void try_all(write_and_read *fn)
{
    for (size_t run = 0; run < 2 * CUTS; run++) {
        struct crig *w = crig_new();
        struct reeve *zk = crig_client(w, NULL);
        fn(w, zk, run / 2, run & 1 ? CRIG_TO_CLIENT : CRIG_TO_SERVER);
        crig_free(&w);
    }
}

#define TEST(name)                                      \
    static void name##_is_read_as_written(void **state) \
    {                                                   \
        (void)state;                                    \
        try_all(name);                                  \
    }
TEST(value)
TEST(counter)
TEST(group)
TEST(discovery)
TEST(queue)
TEST(election)
TEST(offsets)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(value_is_read_as_written),
        cmocka_unit_test(counter_is_read_as_written),
        cmocka_unit_test(group_is_read_as_written),
        cmocka_unit_test(discovery_is_read_as_written),
        cmocka_unit_test(queue_is_read_as_written),
        cmocka_unit_test(election_is_read_as_written),
        cmocka_unit_test(offsets_is_read_as_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
