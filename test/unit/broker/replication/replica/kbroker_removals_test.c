// SPDX-License-Identifier: Apache-2.0
//
// Which folders a broker deletes when it learns of a deletion or a move that it has missed.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/server/parts.h"
#include "test/support/kbroker_rig.h"

enum { OLD = 1, NEW = 2, DELETED = -1, MOVED = 5 };

static void tell_topic(struct krig *r, uint8_t which, bool deleting)
{
    krig_topic_with(r, &(struct kcluster_topic){.name = SLICE_LIT("t"),
                                                .id = {'t', which},
                                                .created = which,
                                                .deleting = deleting,
                                                .partitions_n = 1});
}

static void remove_replica(struct krig *r, uint8_t which, int32_t version)
{
    static const int32_t first;
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_REMOVALS);
    struct kcluster_removal *x = arena_alloc(&n->mem, sizeof(*x));
    *x = (struct kcluster_removal){r->id, SLICE_LIT("t"), {'t', which}, version, SLICE_NULL, &first,
                                   1};
    n->removals = x;
    n->removals_n = 1;
    krig_tell(r, n);
    krig_turn(r);
    assert_int_equal(r->asks[r->asks_n - 1]->type, KCLUSTER_REMOVED);
    assert_int_equal(r->asks[r->asks_n - 1]->topic.id[1], which);
}

static void count_folder(void *n, const char *name, uint64_t size)
{
    (void)size;
    *(int *)n += strncmp(name, "t-0", 3) == 0;
}

static int folders(struct krig *r)
{
    int n = 0;
    assert_int_equal(r->f->env.ops->list_dirs(&r->f->env, "/kafka", count_folder, &n), ERR_OK);
    return n;
}

// The broker has a folder of the topic OLD, which its metadata lack.
static struct krig *setup(void)
{
    struct krig *r = krig_new("log.segment.delete.delay.ms=0\n");
    tell_topic(r, OLD, false);
    assert_int_equal(krig_produce(r, krig_connect(r), "t", "old")->error_code, KERR_NONE);
    krig_topic_gone(r, "t");
    return r;
}

static void test_only_the_id_of_the_topic_counts(void **state)
{
    (void)state;
    struct krig *r = setup();
    remove_replica(r, NEW, DELETED);
    tell_topic(r, NEW, true);
    assert_int_equal(folders(r), 1);
    remove_replica(r, OLD, MOVED);
    assert_int_equal(folders(r), 0);
    krig_free(&r);
}

static void test_the_next_topic_comes_before_the_removal(void **state)
{
    (void)state;
    struct krig *r = setup();
    uint32_t conn = krig_connect(r);
    tell_topic(r, NEW, false);
    assert_int_equal(krig_produce(r, conn, "t", "new")->base_offset, 0);
    remove_replica(r, OLD, MOVED);
    assert_int_equal(folders(r), 2);
    remove_replica(r, OLD, DELETED);
    assert_int_equal(folders(r), 1);
    assert_int_equal(krig_produce(r, conn, "t", "new")->base_offset, 1);
    krig_free(&r);
}

// Returns the response before any job has run.
static const struct metadata_response *list_topics(struct krig *r)
{
    uint32_t conn = krig_connect(r);
    struct buf request = {0};
    krig_put_request(&request, KAPI_metadata, 9, 1, &(struct metadata_request){0});
    krig_bytes(r, conn, buf_slice(&request));
    krig_end_round(r);
    buf_fini(&request);
    return krig_answer(r, conn, KAPI_metadata, 9, 1);
}

static void test_no_topic_seems_offline_while_it_comes_or_goes(void **state)
{
    (void)state;
    struct krig *r = krig_new("log.segment.delete.delay.ms=0\n");
    struct kcluster_topic t = {.name = SLICE_LIT("t"), .partitions_n = 1};
    krig_tell_topic(r, &t);
    assert_int_equal(list_topics(r)->topics[0].partitions[0].leader_id, r->id);
    assert_int_equal(kreplica_get(&r->b->replicas, t.name, 0)->state, KREPLICA_OPENING);
    t.deleting = true;
    krig_topic_with(r, &t);
    assert_int_equal(list_topics(r)->topics_n, 0);
    krig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_the_id_of_the_topic_counts),
        cmocka_unit_test(test_the_next_topic_comes_before_the_removal),
        cmocka_unit_test(test_no_topic_seems_offline_while_it_comes_or_goes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
