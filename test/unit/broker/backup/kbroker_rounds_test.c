// SPDX-License-Identifier: Apache-2.0
//
// Rounds and expiry of one whole broker, whose store is a folder.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/crc32c.h"
#include "broker/metadata/saved.h"
#include "broker/server/parts.h"
#include "test/support/kbroker_rig.h"

enum { PORT = 9092, STEP_MS = 250, RETENTION_S = 60 };

static struct krig *r;
static uint32_t client, other_end[FAKE_CONNS];
static struct kpoint_listing all;
static struct arena mem;

// The broker is its own client.
static bool carry(void)
{
    uint32_t out = krig_dialed(r, PORT);
    if (out) {
        other_end[out] = krig_connect(r);
        other_end[other_end[out]] = out;
    }
    bool is_busy = out != 0;
    for (uint32_t from = 1; from < FAKE_CONNS; from++) {
        struct fake_conn *c = &r->f->net.conns[from];
        uint32_t to = other_end[from];
        if (to && (c->closing || krig_is_closed(r, to))) {
            other_end[from] = other_end[to] = 0;
            krig_vanish(r, from);
            krig_vanish(r, to);
        } else if (to && c->read < c->sent.n && !r->f->net.conns[to].paused) {
            krig_bytes(r, to, slice_skip(buf_slice(&c->sent), c->read));
            c->read = c->sent.n;
            is_busy = true;
        }
    }
    krig_pass_ms(r, 0);
    return is_busy;
}

static struct kbucket_call *bucket(void)
{
    static struct kbucket_call call;
    kbucket_call_init(&call, r->b->remote.bucket);
    return &call;
}

static void step(void)
{
    krig_pass_ms(r, STEP_MS);
    for (int idle = 0; idle < 4;) {
        idle = carry() ? 0 : idle + 1;
    }
}

static void pass_s(int seconds)
{
    for (int ms = 0; ms < 1000 * seconds; ms += STEP_MS) {
        step();
    }
    assert_int_equal(kpoint_list(bucket(), "", KPOINT_FOLDER, &all), ERR_OK);
}

static struct backup_point *point_at(size_t i)
{
    struct backup_point *p;
    assert_int_equal(kpoint_get(bucket(), "", &all.points[i], &mem, &p), ERR_OK);
    for (int32_t k = 0; k < p->packs_n; k++) {
        assert_non_null(kpoint_pack(all.packs, all.packs_n, p->packs[k].round, p->packs[k].nonce));
    }
    return p;
}

static const struct backup_partition *partition_at(size_t i)
{
    return kpoint_partition(point_at(i), &(struct kmsg_uuid){"t"}, 0);
}

static bool bucket_has(const char *value)
{
    struct buf bytes = {0};
    for (size_t i = 0; i < all.packs_n; i++) {
        const char *name = kpoint_pack_fmt(&mem, "", all.packs[i].round, all.packs[i].nonce);
        assert_int_equal(kbucket_get(bucket(), name, 1 << 20, &bytes), ERR_OK);
    }
    bool has = false;
    for (size_t i = 0; i < bytes.n; i++) {
        has |= slice_has_prefix(slice_skip(buf_slice(&bytes), i), slice_str(value));
    }
    buf_fini(&bytes);
    return has;
}

static void tell_topic(const char *is_enabled)
{
    struct kcluster_setting x = {SLICE_LIT("remote.log.backup.enable"), slice_str(is_enabled)};
    static int32_t version;
    krig_topic_with(r, &(struct kcluster_topic){.name = SLICE_LIT("t"),
                                                .partitions_n = 1,
                                                .settings = &x,
                                                .settings_n = 1,
                                                .settings_version = ++version});
}

static void produce_for_s(int seconds)
{
    for (int i = 0; i < seconds; i += 5) {
        assert_int_equal(krig_produce(r, client, "t", "value")->error_code, KERR_NONE);
        pass_s(5);
    }
}

static int setup(void **state)
{
    (void)state;
    memset(other_end, 0, sizeof(other_end));
    r = krig_new("remote.log.storage.system.enable=true\nrsm.config.storage.root=/store\n"
                 "remote.log.backup.max.lag.ms=4000\nremote.log.backup.retention.ms=60000\n");
    assert_int_equal(r->f->ops.make_dir(&r->f->env, "/store"), ERR_OK);
    krig_topic(r, KTIER_TOPIC, 1);
    pass_s(40);
    tell_topic("true");
    client = krig_connect(r);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    kpoint_listing_fini(&all);
    arena_fini(&mem);
    krig_crash(r, false); // nothing carries the requests of a last round
    krig_free(&r);
    return 0;
}

static void test_points_cover_the_retention_and_then_go_with_their_packs(void **state)
{
    (void)state;
    produce_for_s(3 * RETENTION_S);
    int64_t age_ms = r->f->env.wall.ms - all.points[0].time_ms;
    assert_in_range(age_ms, 1000 * RETENTION_S, 1500 * RETENTION_S);
    for (size_t i = 0; i < all.points_n; i++) {
        assert_int_equal(partition_at(i)->gap, KPOINT_WHOLE);
    }
    pass_s(5 * RETENTION_S);
    assert_int_equal(all.points_n, 1);
    assert_int_equal(all.packs_n, point_at(0)->packs_n);
    assert_int_equal(partition_at(0)->saved.end, 3 * RETENTION_S / 5);
    int64_t round = all.points[0].round;
    pass_s(2 * RETENTION_S);
    assert_int_equal(all.points[all.points_n - 1].round, round);
}

static void test_a_clock_that_jumps_ahead_or_back_costs_little_of_the_history(void **state)
{
    (void)state;
    produce_for_s(2 * RETENTION_S);
    for (int64_t years = 1; years >= -1; years -= 2) {
        int64_t round = all.points[all.points_n - 1].round;
        r->f->env.wall.ms += years * 365 * 86400000;
        produce_for_s(RETENTION_S / 3);
        assert_true(all.points[0].round <= round - RETENTION_S / 2 / 5);
        produce_for_s(4 * RETENTION_S);
        assert_true(all.points[0].round > round);
        assert_true(llabs(r->f->env.wall.ms - point_at(0)->time_ms) < 1500 * RETENTION_S);
    }
}

// Each record has a segment, and is too large to be copied into the memory of a pack.
static void test_extents_of_many_segments_are_merged_into_one(void **state)
{
    (void)state;
    static char value[70000];
    static const struct kcluster_setting settings[] = {
        {SLICE_LIT("remote.log.backup.enable"), SLICE_LIT("true")},
        {SLICE_LIT("segment.ms"), SLICE_LIT("1000")}};
    krig_topic_with(
        r, &(struct kcluster_topic){
               .name = SLICE_LIT("s"), .partitions_n = 1, .settings = settings, .settings_n = 2});
    memset(value, 'x', sizeof(value) - 1);
    for (int i = 0; i < 5; i++) {
        assert_int_equal(krig_produce(r, client, "s", value)->error_code, KERR_NONE);
        pass_s(3);
    }
    const struct backup_chain *c =
        &kpoint_partition(point_at(all.points_n - 1), &(struct kmsg_uuid){"s"}, 0)->saved;
    const struct backup_extent *e = c->extents;
    assert_int_equal(c->extents_n, 2);
    assert_int_equal(e->end, 4);
    uint8_t *bytes = arena_alloc(&mem, (size_t)e->size);
    assert_int_equal(kbucket_get_range(bucket(), kpoint_pack_fmt(&mem, "", e->round, e->nonce),
                                       (uint64_t)e->at, bytes, (size_t)e->size),
                     ERR_OK);
    assert_int_equal(crc32c(0, slice_of(bytes, (size_t)e->size)), (uint32_t)e->crc);
}

static void test_objects_that_something_else_has_deleted_are_written_again(void **state)
{
    (void)state;
    produce_for_s(10);
    for (size_t i = 0; i < all.packs_n; i++) {
        const char *name = kpoint_pack_fmt(&mem, "", all.packs[i].round, all.packs[i].nonce);
        assert_int_equal(kbucket_delete(bucket(), name), ERR_OK);
    }
    for (size_t i = 0; i < all.points_n; i++) {
        assert_int_equal(kbucket_delete(bucket(), kpoint_name_fmt(&mem, "", &all.points[i])), 0);
    }
    pass_s(RETENTION_S / 2);
    assert_true(all.points_n > 0);
    assert_int_equal(partition_at(all.points_n - 1)->saved.end, 2);
}

// Only a point that can be read says which packs are needed.
static void test_damaged_points_cost_no_pack(void **state)
{
    (void)state;
    produce_for_s(20);
    size_t packs_n = all.packs_n;
    for (size_t i = 0; i < all.points_n; i++) {
        const char *name = kpoint_name_fmt(&mem, "", &all.points[i]);
        assert_int_equal(kbucket_put(bucket(), name, SLICE_LIT("damaged")), ERR_OK);
    }
    pass_s(RETENTION_S / 2);
    assert_true(all.packs_n >= packs_n);
    assert_int_equal(partition_at(all.points_n - 1)->saved.end, 4);
}

static void test_a_topic_that_opts_out_leaves_after_the_retention(void **state)
{
    (void)state;
    produce_for_s(10);
    tell_topic("false");
    pass_s(RETENTION_S - 5);
    assert_null(partition_at(all.points_n - 1));
    assert_true(all.packs_n > 0);
    assert_int_equal(kholds_start(&r->b->remote, (uint8_t[16]){"t"}, 0, false), 0);
    pass_s(RETENTION_S / 2);
    assert_int_equal(all.packs_n, 0);
    assert_int_equal(kholds_start(&r->b->remote, (uint8_t[16]){"t"}, 0, false), INT64_MAX);
}

// The log is idle when it is compacted, so no append tells the replica its new size.
static void test_an_erased_value_leaves_the_bucket_and_then_all_rests(void **state)
{
    (void)state;
    static const struct kcluster_setting settings[] = {
        {SLICE_LIT("cleanup.policy"), SLICE_LIT("compact")},
        {SLICE_LIT("min.compaction.lag.ms"), SLICE_LIT("20000")},
        {SLICE_LIT("min.cleanable.dirty.ratio"), SLICE_LIT("0.01")},
        {SLICE_LIT("segment.ms"), SLICE_LIT("1000")}};
    krig_topic_with(
        r, &(struct kcluster_topic){
               .name = SLICE_LIT("c"), .partitions_n = 1, .settings = settings, .settings_n = 4});
    static const char *const values[] = {"personal", "erased", "active"};
    for (int i = 0; i < 3; i++) {
        assert_int_equal(krig_produce_keyed(r, client, "c", "k", values[i])->error_code, KERR_NONE);
        pass_s(4);
    }
    assert_true(bucket_has("personal"));
    pass_s(40 + 2 * RETENTION_S + RETENTION_S / 4);
    assert_false(bucket_has("personal"));
    assert_true(bucket_has("active"));
    int64_t round = all.points[all.points_n - 1].round;
    pass_s(3 * RETENTION_S);
    assert_int_equal(all.points[all.points_n - 1].round, round);
}

static void test_a_topic_that_vanishes_without_evidence_stays(void **state)
{
    (void)state;
    produce_for_s(10);
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_TOPIC_DELETED);
    n->topic = &(struct kcluster_topic){.name = SLICE_LIT("t")};
    n->is_after_gap = true;
    krig_tell(r, n);
    pass_s(3 * RETENTION_S);
    assert_int_equal(partition_at(0)->gap, KPOINT_GONE);
    assert_int_equal(partition_at(0)->saved.end, 2);
    int64_t time_ms;
    const struct saved_cluster *c =
        ksaved_decode(point_at(0)->cluster, KSAVED_CLUSTER, &mem, &time_ms);
    assert_int_equal(c->topics_n, 1);
    assert_true(c->topics[0].is_gone);
}

static void test_a_broker_that_stops_saves_its_last_record_and_takes_no_other(void **state)
{
    (void)state;
    produce_for_s(5);
    assert_int_equal(krig_produce(r, client, "t", "last")->error_code, KERR_NONE);
    krig_step(r, (struct env_event){.type = ENV_STOP});
    assert_int_equal(krig_produce(r, client, "t", "late")->error_code, KERR_NOT_LEADER_OR_FOLLOWER);
    pass_s(1);
    assert_true(kloop_is_stopping(&r->b->loop));
    assert_int_equal(partition_at(all.points_n - 1)->saved.end, 2);
}

// Broker 8 writes the next point, in which the partition has that leader epoch.
static void put_point_of_other(int32_t leader_epoch)
{
    struct buf bytes = {0};
    struct backup_point *p = point_at(all.points_n - 1);
    p->round++;
    p->broker = 8;
    kpoint_partition(p, &(struct kmsg_uuid){"t"}, 0)->log.leader_epoch = leader_epoch;
    struct kpoint_name name = kpoint_name_of(p);
    assert_int_equal(kpoint_encode(p, &bytes), ERR_OK);
    assert_int_equal(kbucket_put(bucket(), kpoint_name_fmt(&mem, "", &name), buf_slice(&bytes)),
                     ERR_OK);
    buf_fini(&bytes);
}

// Broker 0 did not know of this one, and its log of the partition began later.
static void test_the_holds_follow_the_lowest_start_in_the_oldest_round(void **state)
{
    (void)state;
    struct buf bytes = {0};
    produce_for_s(10);
    struct backup_point *p = point_at(all.points_n - 1);
    p->time_ms--;
    p->broker = 0;
    struct backup_log *log = &kpoint_partition(p, &(struct kmsg_uuid){"t"}, 0)->log;
    log->start = log->floor = 1;
    struct kpoint_name name = kpoint_name_of(p);
    assert_int_equal(kpoint_encode(p, &bytes), ERR_OK);
    assert_int_equal(kbucket_put(bucket(), kpoint_name_fmt(&mem, "", &name), buf_slice(&bytes)),
                     ERR_OK);
    buf_fini(&bytes);
    pass_s(2 * RETENTION_S);
    assert_int_equal(all.points_n, 2);
    assert_int_equal(partition_at(0)->log.start, 1);
    assert_int_equal(kholds_start(&r->b->remote, (uint8_t[16]){"t"}, 0, false), 0);
}

static void produce_and_stop(bool is_cut_off)
{
    r->b->loop.health.is_cut_off = r->b->heartbeats.has_probe_failed = is_cut_off;
    assert_int_equal(krig_produce(r, client, "t", "last")->error_code, KERR_NONE);
    krig_step(r, (struct env_event){.type = ENV_STOP});
    pass_s(1);
    assert_true(kloop_is_stopping(&r->b->loop));
}

static void test_a_deposed_leader_that_stops_writes_no_point(void **state)
{
    (void)state;
    produce_for_s(5);
    put_point_of_other(r->leader_epoch + 1);
    produce_and_stop(true);
    assert_int_equal(all.points[all.points_n - 1].broker, 8);
}

static void test_a_leader_that_is_only_cut_off_saves_its_last_record(void **state)
{
    (void)state;
    produce_for_s(5);
    put_point_of_other(r->leader_epoch);
    produce_and_stop(true);
    assert_int_equal(partition_at(all.points_n - 1)->saved.end, 2);
}

static enum err refuse_listing(struct env *e, const char *dir,
                               void (*each)(void *ctx, const char *name, uint64_t size), void *ctx)
{
    (void)e, (void)dir, (void)each, (void)ctx;
    return ERR_IO;
}

// A broker that is cut off looks for newer points in each round.
static void test_a_listing_that_fails_costs_nothing_of_the_last_point(void **state)
{
    (void)state;
    produce_for_s(10);
    int64_t round = partition_at(all.points_n - 1)->saved.extents[0].round;
    struct env_ops sound = r->f->ops;
    r->b->loop.health.is_cut_off = r->b->heartbeats.has_probe_failed = true;
    r->f->ops.list = refuse_listing;
    for (int ms = 0; !*r->b->remote.backup_trouble; ms += STEP_MS) {
        assert_true(ms < 10000);
        step();
    }
    r->f->ops = sound;
    r->b->loop.health.is_cut_off = r->b->heartbeats.has_probe_failed = false;
    produce_for_s(5);
    assert_int_equal(partition_at(all.points_n - 1)->saved.end, 3);
    assert_int_equal(partition_at(all.points_n - 1)->saved.extents[0].round, round);
}

// As after a restore of Kafka's controllers.
static void test_a_whole_cluster_goes_on_with_an_earlier_epoch(void **state)
{
    (void)state;
    produce_for_s(5);
    put_point_of_other(r->leader_epoch + 1);
    r->b->rounds.newest.is_loaded = false;
    produce_and_stop(false);
    assert_int_equal(partition_at(all.points_n - 1)->saved.end, 2);
}

static void ask_step(enum kround_step step)
{
    struct backup_want want = {.topic_id = {"t"}, .leader_epoch = r->leader_epoch, .to = 1};
    struct backup_round_request q = {
        .step = (int8_t)step, .leader = r->id, .limit_ms = 2000, .wants = &want, .wants_n = 1};
    krig_ask(r, client, KAPI_backup_round, 0, 1, &q);
}

static void test_a_broker_that_stops_ends_a_copy_without_a_timer(void **state)
{
    (void)state;
    ask_step(KROUND_JOIN);
    ask_step(KROUND_CUT);
    ask_step(KROUND_COPY);
    assert_non_null(r->b->participant.call);
    krig_step(r, (struct env_event){.type = ENV_STOP});
    krig_step(r, (struct env_event){.type = ENV_STOP});
    krig_disconnect(r, client);
    assert_null(r->b->participant.call);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_points_cover_the_retention_and_then_go_with_their_packs),
        TEST(test_a_clock_that_jumps_ahead_or_back_costs_little_of_the_history),
        TEST(test_extents_of_many_segments_are_merged_into_one),
        TEST(test_objects_that_something_else_has_deleted_are_written_again),
        TEST(test_damaged_points_cost_no_pack),
        TEST(test_a_topic_that_opts_out_leaves_after_the_retention),
        TEST(test_an_erased_value_leaves_the_bucket_and_then_all_rests),
        TEST(test_a_topic_that_vanishes_without_evidence_stays),
        TEST(test_a_broker_that_stops_saves_its_last_record_and_takes_no_other),
        TEST(test_the_holds_follow_the_lowest_start_in_the_oldest_round),
        TEST(test_a_deposed_leader_that_stops_writes_no_point),
        TEST(test_a_leader_that_is_only_cut_off_saves_its_last_record),
        TEST(test_a_listing_that_fails_costs_nothing_of_the_last_point),
        TEST(test_a_whole_cluster_goes_on_with_an_earlier_epoch),
        TEST(test_a_broker_that_stops_ends_a_copy_without_a_timer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
