// SPDX-License-Identifier: Apache-2.0
//
// A reversal has cut a tiered log inside a segment, and the newest restore point is from before.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/metadata/links.h"
#include "broker/server/parts.h"
#include "broker/storage/log/folder.h"
#include "test/support/kloopback.h"
#include "test/support/plog_kit.h"

enum { SEGMENTS = 3, SEGMENT_RECORDS = 4, CUT = 6 };

static struct krig *r;
static struct kloopback loopback;

static const struct kreplica *replica(void)
{
    return kreplica_get(&r->b->replicas, SLICE_LIT("t"), 0);
}

static void tell_topics(void)
{
    static const struct kcluster_setting settings[] = {
        {SLICE_LIT("segment.ms"), SLICE_LIT("1000")},
        {SLICE_LIT("local.retention.ms"), SLICE_LIT("1000")},
        {SLICE_LIT("remote.storage.enable"), SLICE_LIT("true")}};
    loopback = (struct kloopback){.rig = r};
    krig_topic(r, KTIER_TOPIC, 1);
    kloopback_pass_ms(&loopback, 40000);
    krig_topic_with(
        r, &(struct kcluster_topic){
               .name = SLICE_LIT("t"), .partitions_n = 1, .settings = settings, .settings_n = 3});
    kloopback_pass_ms(&loopback, 40000);
}

static int setup(void **state)
{
    (void)state;
    r = krig_new("remote.log.storage.system.enable=true\nrsm.config.storage.root=/store\n"
                 "remote.log.backup.max.lag.ms=4000\nremote.log.manager.task.interval.ms=1000\n"
                 "log.retention.check.interval.ms=1000\n");
    assert_int_equal(r->f->ops.make_dir(&r->f->env, "/store"), ERR_OK);
    assert_int_equal(r->f->ops.sync_dir(&r->f->env, "/"), ERR_OK);
    tell_topics();
    uint32_t client = krig_connect(r);
    for (int i = 0; i < SEGMENTS; i++) {
        for (int k = 0; k < SEGMENT_RECORDS; k++) {
            assert_int_equal(krig_produce(r, client, "t", "value")->error_code, KERR_NONE);
        }
        kloopback_pass_ms(&loopback, 10000);
    }
    kloopback_pass_ms(&loopback, 60000); // all is synced
    assert_true(replica()->log.state.local_start > CUT);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    krig_crash(r, false); // nothing carries the requests of a last round
    krig_free(&r);
    return 0;
}

static void return_to_the_cut(void)
{
    struct buf cuts = {0};
    krig_crash(r, true);
    r->before_start = true;
    kmirror_fmt_cut(&cuts, (struct kmirror_cut){CUT, r->leader_epoch});
    struct kcluster_setting keys[] = {
        {SLICE_LIT("state"), SLICE_LIT("ended 1")},
        {SLICE_LIT("id"), SLICE_LIT("74000000000000000000000000000000")},
        {SLICE_LIT("cuts"), buf_slice(&cuts)}};
    krig_tell_entity(r, "mirrors/t", keys, 3);
    buf_fini(&cuts);
    tell_topics();
    assert_int_equal(replica()->core.role, KPART_LEADER);
    assert_int_equal(replica()->core.log.start, 0);
    assert_int_equal(replica()->core.log.end, CUT);
    assert_int_equal(krig_produce(r, krig_connect(r), "t", "next")->base_offset, CUT);
}

static void test_a_lost_log_is_refilled_up_to_the_cut(void **state)
{
    (void)state;
    assert_int_equal(plog_folder_remove(r->dirs[0], "/kafka/t-0"), ERR_OK);
    assert_int_equal(r->f->ops.sync_dir(&r->f->env, "/kafka"), ERR_OK);
    return_to_the_cut();
    assert_true(fake_env_logged(r->f, "has taken the offsets 0 to 5 from the bucket"));
}

static void test_a_leader_that_has_missed_the_cut_keeps_the_records_below(void **state)
{
    (void)state;
    return_to_the_cut();
}

static void on_replayed(struct klookup *x)
{
    assert_int_equal(x->transfer.err, ERR_OK);
    *(int64_t *)x->owner = x->ends_early ? x->end : INT64_MAX;
}

// Returns the earlier end of a replay up to that offset, or INT64_MAX.
static int64_t replay_to(int64_t from, int64_t end)
{
    const struct kfeed_log *log = &replica()->tier->log;
    const struct ktier_segment *s = &log->list.v[log->list.n - 1];
    int64_t result = -1;
    assert_int_equal(s->start, from);
    struct klookup *x = klookup_replay(&r->b->remote, &log->of, s, SLICE_NULL, from, end);
    x->done = on_replayed;
    x->owner = &result;
    kloopback_pass_ms(&loopback, 1000);
    return result;
}

// After an unclean election, the other cluster may have ended at any offset of this history.
static void test_a_cut_inside_a_batch_moves_to_its_start(void **state)
{
    (void)state;
    enum { FIRST = SEGMENTS * SEGMENT_RECORDS };
    struct buf batch = {0};
    uint32_t client = krig_connect(r);
    assert_int_equal(krig_produce(r, client, "t", "value")->base_offset, FIRST);
    pkit_make(&batch, &(struct pkit_batch){
                          .tag = "three", .n = 3, .ms = r->f->env.wall.ms, .producer = -1});
    krig_send_batch(r, client, "t", buf_slice(&batch));
    buf_fini(&batch);
    kloopback_pass_ms(&loopback, 60000);
    assert_int_equal(replay_to(FIRST, FIRST + 1), INT64_MAX);
    assert_int_equal(replay_to(FIRST, FIRST + 2), FIRST + 1);
    assert_int_equal(replay_to(FIRST, FIRST + 3), FIRST + 1);
    assert_int_equal(replay_to(FIRST, FIRST + 4), INT64_MAX);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_lost_log_is_refilled_up_to_the_cut),
        TEST(test_a_leader_that_has_missed_the_cut_keeps_the_records_below),
        TEST(test_a_cut_inside_a_batch_moves_to_its_start),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
