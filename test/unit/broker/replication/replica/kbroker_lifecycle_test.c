// SPDX-License-Identifier: Apache-2.0
//
// Metadata updates that arrive while a task for the log of a replica is in flight.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/server/parts.h"
#include "test/support/kbroker_rig.h"

enum { SELF = 7, NO_LEADER = -1 };

// Does not end the round, so the task that the update begins has not run afterwards.
static void update_topic(struct krig *r, int32_t leader, int32_t epoch, const char *max_bytes)
{
    static const int32_t ids[] = {SELF};
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_TOPIC);
    struct kcluster_topic *t = arena_zalloc(&n->mem, sizeof(*t));
    struct kcluster_partition *p = arena_zalloc(&n->mem, sizeof(*p));
    struct kcluster_setting *s = arena_zalloc(&n->mem, sizeof(*s));
    *s = (struct kcluster_setting){SLICE_LIT("max.message.bytes"), slice_str(max_bytes)};
    *p = (struct kcluster_partition){.leader = leader,
                                     .leader_epoch = epoch,
                                     .version = epoch,
                                     .replicas = ids,
                                     .replicas_n = 1,
                                     .isr = ids,
                                     .isr_n = 1};
    *t = (struct kcluster_topic){.name = SLICE_LIT("t"),
                                 .id = {1},
                                 .partitions = p,
                                 .partitions_n = 1,
                                 .settings = s,
                                 .settings_n = 1};
    n->topic = t;
    krig_tell(r, n);
}

static int16_t produce(struct krig *r)
{
    krig_turn(r);
    return krig_produce(r, krig_connect(r), "t", "value")->error_code;
}

static void test_settings_change_while_the_log_is_opened(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    update_topic(r, SELF, 0, "1000");
    update_topic(r, SELF, 0, "10");
    assert_int_equal(produce(r), KERR_MESSAGE_TOO_LARGE);
    krig_free(&r);
}

static void test_settings_change_while_the_role_changes(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    update_topic(r, NO_LEADER, 0, "10");
    krig_turn(r);
    update_topic(r, SELF, 1, "10");
    update_topic(r, SELF, 1, "1000");
    assert_int_equal(produce(r), KERR_NONE);
    krig_free(&r);
}

// Sends a record and ends the round, so that the append is queued but has not run.
static void queue_append(struct krig *r, uint32_t conn)
{
    struct buf batch = {0};
    struct kbatch_builder builder;
    kbatch_begin(&builder, &batch, 0, r->f->env.wall.ms);
    kbatch_put(&builder, SLICE_LIT("key"), SLICE_LIT("value"), r->f->env.wall.ms);
    kbatch_end(&builder);
    struct produce_request_partition p = {.records = buf_slice(&batch)};
    struct produce_request_topic t = {
        .name = SLICE_LIT("t"), .partition_data = &p, .partition_data_n = 1};
    struct produce_request q = {.acks = 1, .timeout_ms = 1000, .topic_data = &t, .topic_data_n = 1};
    struct buf request = {0};
    krig_put_request(&request, KAPI_produce, 8, 1, &q);
    krig_bytes(r, conn, buf_slice(&request));
    krig_end_round(r);
    buf_fini(&request);
    buf_fini(&batch);
}

// A follower that began with the earlier log end would not know of the record, and never cut it.
static void test_a_new_role_waits_for_the_appends_of_the_old_one(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    uint32_t conn = krig_connect(r);
    update_topic(r, SELF, 0, "1000");
    krig_turn(r);
    const struct kreplica *p = ktopics_get(&r->b->meta.topics, SLICE_LIT("t"))->replicas[0];
    update_topic(r, SELF, 0, "2000");
    krig_end_round(r);
    queue_append(r, conn);
    update_topic(r, NO_LEADER, 1, "2000");
    assert_true(krig_run_work(r, ENV_WORK_SHORT)); // applies the settings
    assert_int_equal(p->log.state.end, 0);
    assert_int_equal(p->state, KREPLICA_OPENING);
    krig_turn(r);
    assert_int_equal(p->log.state.end, 1);
    assert_int_equal(p->state, KREPLICA_OPEN);
    krig_free(&r);
}

// ---- updates of single partitions

static struct kcluster_partition alone_on(const int32_t *id, int32_t epoch)
{
    return (struct kcluster_partition){.leader = *id,
                                       .leader_epoch = epoch,
                                       .version = epoch,
                                       .replicas = id,
                                       .replicas_n = 1,
                                       .isr = id,
                                       .isr_n = 1};
}

static void update(struct krig *r, const int32_t *indexes, const struct kcluster_partition *all,
                   int32_t n)
{
    static const struct kcluster_setting throttle = {
        SLICE_LIT("leader.replication.throttled.replicas"), SLICE_LIT("0:7,2:7")};
    struct kcluster_update *u = kcluster_update_new(indexes ? KCLUSTER_PARTITIONS : KCLUSTER_TOPIC);
    struct kcluster_topic *t = arena_alloc(&u->mem, sizeof(*t));
    *t = (struct kcluster_topic){.name = SLICE_LIT("t"),
                                 .partitions = all,
                                 .partitions_n = n,
                                 .settings = &throttle,
                                 .settings_n = !indexes};
    u->topic = t;
    u->indexes = indexes;
    krig_tell(r, u);
}

static void test_a_change_touches_only_its_partition(void **state)
{
    (void)state;
    static const int32_t self = SELF, other = 8, first = 0;
    struct krig *r = krig_new("");
    const struct kmetadata *meta = &r->b->meta;
    struct kcluster_partition all[] = {alone_on(&other, 0), alone_on(&self, 0),
                                       alone_on(&other, 0)};
    update(r, NULL, all, 3);
    krig_turn(r);
    const struct ktopic *t = ktopics_get(&meta->topics, SLICE_LIT("t"));
    assert_null(t->replicas[0]);

    all[0] = alone_on(&self, 1);
    update(r, &first, all, 1);
    assert_int_equal(r->b->store.tasks, 1);
    assert_false(kleaders_are_ready(meta, t, 3));
    assert_int_equal(produce(r), KERR_NONE);
    assert_true(kleaders_are_ready(meta, t, 3));
    assert_true(t->replicas[0]->throttles_leader);
    assert_ptr_equal(TAILQ_FIRST(&r->b->replicas.all), t->replicas[0]);
    assert_null(t->replicas[2]);
    assert_int_equal(meta->topics.replicas_here, 2);
    assert_int_equal(kleaders_get(&meta->leaders, other).lasting, 1);

    all[0].version++;
    update(r, &first, all, 1);
    assert_int_equal(r->b->store.tasks, 0);
    assert_int_equal(t->replicas[0]->core.version, 2);

    krig_topic_gone(r, "t");
    assert_int_equal(meta->leaders.n, 0);
    assert_true(TAILQ_EMPTY(&r->b->replicas.all));
    krig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_change_touches_only_its_partition),
        cmocka_unit_test(test_settings_change_while_the_log_is_opened),
        cmocka_unit_test(test_settings_change_while_the_role_changes),
        cmocka_unit_test(test_a_new_role_waits_for_the_appends_of_the_old_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
