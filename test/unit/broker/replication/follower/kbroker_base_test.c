// SPDX-License-Identifier: Apache-2.0
//
// The order in which a follower tries the segments in the bucket, to go on behind one of them. The
// test fills its list of segments, and sends it to the bucket in the place of its leader.
#include "broker/replication/remote/lookup.h"
#include "broker/replication/remote/remote.h"
#include "test/unit/broker/replication/replica/kbroker_pair.h"

#define TIERED                                                                \
    "remote.log.storage.system.enable=true\nrsm.config.storage.root=/store\n" \
    "follower.fetch.last.tiered.offset.enable=true\n"

enum { LOCAL_START = 10 }; // of the leader

// The segments begin at 0, 10 and 20.
static struct kreplica *follower_with_segments(void)
{
    struct kreplica *p = kreplica_get(&w.r[2]->b->replicas, SLICE_LIT("t"), 0);
    w.cut = true;
    assert_int_equal(w.r[2]->f->ops.make_dir(p->rm->env, "/store"), ERR_OK);
    kreplica_tier_require(p);
    for (uint8_t start = 0; start < 30; start += 10) {
        struct ktier_record record = {.id = {1, start},
                                      .start = start,
                                      .last = start + 9,
                                      .size = 100,
                                      .epochs = &(struct plog_epoch){.start = start},
                                      .epochs_n = 1,
                                      .log_start = -1,
                                      .indexes_crc = -1};
        ktier_list_apply(&p->tier->log.list, &record);
        record.type = KTIER_UPDATE;
        record.state = KTIER_COPIED;
        ktier_list_apply(&p->tier->log.list, &record);
    }
    p->tier->log.is_loaded = true;
    return p;
}

// Returns the start of the segment that the follower tries next, and makes that attempt fail.
static int64_t try_next(struct kreplica *p)
{
    kfetcher_look_up(p, LOCAL_START);
    assert_non_null(p->tier->base);
    int64_t start = p->tier->base->segment.start;
    const char *manifest = arena_fmt(&w.r[2]->mem, "%s" KTIER_MANIFEST, p->tier->base->name);
    struct kbucket_call call;
    kbucket_call_init(&call, p->rm->remote->bucket);
    assert_int_equal(kbucket_put(&call, manifest, SLICE_LIT("damaged")), ERR_OK);
    pass_ms(2000);
    return start;
}

static void test_an_empty_follower_begins_with_the_latest_segment(void **state)
{
    (void)state;
    struct kreplica *p = follower_with_segments();
    assert_int_equal(try_next(p), 20);
    assert_int_equal(try_next(p), 10);
    assert_int_equal(try_next(p), 0);
}

static void test_a_search_keeps_its_order_when_the_log_becomes_empty(void **state)
{
    (void)state;
    put_all(1, "ab");
    struct kreplica *p = follower_with_segments();
    assert_int_equal(try_next(p), 0);
    kfetcher_on_diverged(p, 0); // as after a segment of a lost history
    run();
    assert_int_equal(p->core.log.end, 0);
    assert_int_equal(try_next(p), 10);
    assert_int_equal(try_next(p), 20);
}

#define TEST(name) cmocka_unit_test_prestate_setup_teardown(name, setup, teardown, TIERED)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_an_empty_follower_begins_with_the_latest_segment),
        TEST(test_a_search_keeps_its_order_when_the_log_becomes_empty),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
