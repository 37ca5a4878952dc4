// SPDX-License-Identifier: Apache-2.0
//
// Deletions and reassignments while a member is down.
#include "kctl_rules.h"

// A letter for each of the brokers from 1 on: `c` cleans up, `o` does not, and `-` is no member.
static void members(const char *kinds)
{
    struct kcluster_broker all[IDS];
    int32_t n = 0;
    for (int32_t i = 0; kinds[i]; i++) {
        all[n] = (struct kcluster_broker){.id = i + 1, .cleans_up = kinds[i] == 'c'};
        n += kinds[i] != '-';
    }
    step((struct kctl_event){.type = KCTL_MEMBERS, .members = {all, n}});
}

static void test_for_whom_a_deletion_waits(void **state)
{
    static const struct {
        const char *members;
        bool has_id, ends;
    } cases[] = {{"ccc", true, true},  {"ooc", true, true},   {"cc-", true, true},
                 {"cco", true, false}, {"ccc", false, false}, {"cc-", false, false},
                 {"", true, false}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        setup(state);
        brokers(3, "3");
        rig.topic.id[0] = cases[i].has_id;
        rig.topic.deleting = true;
        feed_topic();
        members(cases[i].members);
        assert_int_equal(rig.removed, cases[i].ends);
        teardown(state);
    }
}

static void test_a_suspect_gets_a_removal(void **state)
{
    (void)state;
    members("ccc");
    rig.topic.id[0] = 1;
    rig.topic.deleting = rig.silent = true;
    feed_topic();
    step((struct kctl_event){.type = KCTL_SENT, .sent = {1, 10, true}});
    step((struct kctl_event){.type = KCTL_SENT, .sent = {2, 20, true}});
    assert_int_equal(rig.removed, 0);
    struct kctl_registration all[] = {{.id = 1, .epoch = 10},
                                      {.id = 2, .epoch = 20},
                                      {.id = 3, .epoch = 30, .health.verdict = KEVIDENCE_SILENT}};
    struct kctl_out out = {0};
    kctl_step(rig.c, &(struct kctl_event){.type = KCTL_BROKERS, .brokers = all, .brokers_n = 3},
              &out);
    const struct kctl_write *w = &out.actions[0].write;
    assert_int_equal(out.actions[0].type, KCTL_WRITE);
    assert_int_equal(w->type, KCTL_REMOVE);
    assert_true(w->skips_brokers);
    assert_int_equal(w->removals_n, 1);
    assert_int_equal(w->removals->broker, 3);
    assert_int_equal(w->removals->version, -1);
    assert_int_equal(w->removals->partitions_n, 1);
    kctl_out_fini(&out);
}

static void test_with_a_bucket_all_replicas_get_a_removal(void **state)
{
    (void)state;
    struct kcluster_topic list = {.name = SLICE_LIT("__remote_log_metadata")};
    step((struct kctl_event){.type = KCTL_TOPIC, .topic = &list});
    members("ccc");
    rig.topic.id[0] = 1;
    rig.topic.deleting = rig.silent = true;
    feed_topic();
    step((struct kctl_event){.type = KCTL_SENT, .sent = {1, 10, true}});
    step((struct kctl_event){.type = KCTL_SENT, .sent = {2, 20, true}});
    struct kctl_out out = {0};
    kctl_step(rig.c, &(struct kctl_event){.type = KCTL_SENT, .sent = {3, 30, true}}, &out);
    const struct kctl_write *w = &out.actions[0].write;
    assert_int_equal(w->type, KCTL_REMOVE);
    assert_false(w->skips_brokers);
    assert_int_equal(w->removals_n, 3);
    kctl_out_fini(&out);
}

static void test_a_reassignment_adds_only_members(void **state)
{
    (void)state;
    struct kcluster_target to = {
        .topic = SLICE_LIT("t"), .replicas = (int32_t[]){1, 2, 4}, .replicas_n = 3};
    struct kctl_event request = {.type = KCTL_REASSIGN, .targets = &to, .targets_n = 1};
    members("ccc");
    step(request);
    assert_int_equal(rig.adding[0].n, 0);
    members("cccc");
    step(request);
    assert_int_equal(rig.adding[0].n, 1);
    assert_int_equal(rig.isr[0].n, 3);
}

static void move_to(int32_t first, int32_t second)
{
    struct kcluster_target to = {
        .topic = SLICE_LIT("t"), .replicas = (int32_t[]){first, second}, .replicas_n = 2};
    step((struct kctl_event){.type = KCTL_REASSIGN, .targets = &to, .targets_n = 1});
}

static void set_isr(struct ids isr)
{
    const struct kcluster_partition *p = rig.partitions;
    assert_int_equal(propose(p->leader, p->leader_epoch, p->version, isr), KERR_NONE);
}

// From 1 and 2 to 3, which is in sync, and 4, which is down.
static void begin_stuck_move(void)
{
    rig.has_elr = true;
    rig.min_insync = 2;
    reporting_brokers("", "");
    members("ccccc");
    move_to(1, 2);
    move_to(3, 4);
    set_isr((struct ids){3, {1, 2, 3}});
}

static bool is_replica(int32_t id)
{
    return kcluster_ids_have(rig.replicas[0].id, rig.replicas[0].n, id);
}

static void test_a_cancellation_ends_at_once_if_the_old_replicas_are_in_sync(void **state)
{
    (void)state;
    begin_stuck_move();
    move_to(1, 2);
    assert_int_equal(rig.replicas[0].n, 2);
    assert_false(is_replica(3));
}

static void test_a_cancellation_keeps_a_needed_replica_until_the_old_ones_are_in_sync(void **state)
{
    (void)state;
    begin_stuck_move();
    reporting_brokers("2", "");
    move_to(1, 2);
    assert_true(is_replica(3));
    reporting_brokers("12", "");
    assert_int_equal(rig.partitions[0].leader, 3);
    reporting_brokers("", "");
    set_isr((struct ids){2, {3, 2}});
    assert_true(is_replica(3));
    set_isr((struct ids){3, {3, 2, 1}});
    assert_int_equal(rig.replicas[0].n, 2);
    assert_int_equal(rig.adding[0].n + rig.removing[0].n, 0);
    assert_int_equal(rig.partitions[0].leader, 1);
}

static void test_another_target_keeps_the_only_eligible_replica(void **state)
{
    for (int32_t first = 1; first <= 5; first += 4) {
        setup(state);
        begin_stuck_move();
        reporting_brokers("2", "");
        reporting_brokers("23", "");
        reporting_brokers("123", "");
        move_to(first, 2);
        reporting_brokers("1", "");
        assert_true(is_replica(3));
        assert_int_equal(rig.partitions[0].leader, 3);
        teardown(state);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_for_whom_a_deletion_waits),
        RULE(test_a_suspect_gets_a_removal),
        RULE(test_with_a_bucket_all_replicas_get_a_removal),
        RULE(test_a_reassignment_adds_only_members),
        RULE(test_a_cancellation_ends_at_once_if_the_old_replicas_are_in_sync),
        RULE(test_a_cancellation_keeps_a_needed_replica_until_the_old_ones_are_in_sync),
        cmocka_unit_test(test_another_target_keeps_the_only_eligible_replica),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
