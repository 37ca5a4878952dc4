// SPDX-License-Identifier: Apache-2.0
//
// The rules of the controller, one by one, on a topic "t". Writes take effect at once, unless a
// test lets them fail.
#include "broker/cluster/controller/state.h"
#include "kctl_rules.h"

// ---- elections

static void test_a_new_partition_is_led_by_its_first_live_replica(void **state)
{
    (void)state;
    expect(1, 0, "123");
    brokers(3, "1");
    rig.topic.partitions_n = 2;
    rig.topic.version++;
    feed_topic();
    assert_int_equal(rig.partitions[1].leader, 2);
    assert_int_equal(rig.isr[1].n, 2);
}

static void test_who_dies_is_not_in_sync_any_more(void **state)
{
    (void)state;
    brokers(3, "3");
    expect(1, 1, "12");
    brokers(3, "13");
    expect(2, 2, "2");
    brokers(3, "123");
    expect(-1, 3, "2"); // it alone has all records
    brokers(3, "2");
    expect(-1, 3, "2");
    brokers(3, "1");
    expect(2, 4, "2");
}

static void test_an_unclean_election_only_if_allowed(void **state)
{
    (void)state;
    brokers(3, "23");
    brokers(3, "1");
    expect(-1, 2, "1");
    rig.unclean = true;
    feed_topic();
    expect(2, 3, "2");
}

static void test_a_broker_that_was_down_unnoticed_loses_its_place(void **state)
{
    (void)state;
    struct kctl_registration all[] = {{.id = 2, .epoch = 20}, {.id = 1, .epoch = 99, .lost = 99}};
    step((struct kctl_event){.type = KCTL_BROKERS, .brokers = all, .brokers_n = 2});
    expect(2, 1, "2");
    all[0].epoch = all[0].lost = 100;
    step((struct kctl_event){.type = KCTL_BROKERS, .brokers = all, .brokers_n = 2});
    expect(2, 2, "2"); // nobody else can lead, but in a new epoch
}

static void test_after_a_crash_of_all_only_the_leader_is_in_sync(void **state)
{
    (void)state;
    struct kctl_registration all[] = {{.id = 1, .epoch = 98, .lost = 98},
                                      {.id = 2, .epoch = 99, .lost = 99},
                                      {.id = 3, .epoch = 100, .lost = 100}};
    step((struct kctl_event){.type = KCTL_BROKERS, .brokers = all, .brokers_n = 3});
    expect(1, 1, "1");
    step((struct kctl_event){.type = KCTL_BROKERS, .brokers = all + 1, .brokers_n = 2});
    expect(-1, 2, "1"); // the others have not shown that they have its records
}

// ---- flawed replicas

static void test_a_flawed_replica_gives_way_unless_it_is_the_last(void **state)
{
    (void)state;
    struct kcluster_target request = {.topic = SLICE_LIT("t")};
    reporting_brokers("", "");
    report_flaw(1, KFLAW_FULL, -1);
    expect(2, 1, "23");
    step((struct kctl_event){.type = KCTL_ELECT, .targets = &request, .targets_n = 1});
    expect(2, 1, "23");
    report_flaw(3, KFLAW_DAMAGED, -1);
    expect(2, 2, "2");
    report_flaw(2, KFLAW_FULL, -1);
    expect(2, 2, "2");
}

static void test_a_full_replica_is_preferred_to_one_that_has_crashed(void **state)
{
    (void)state;
    reporting_brokers("", "");
    report_flaw(3, KFLAW_FULL, -1);
    expect(1, 1, "12");
    rig.isr[0] = (struct ids){3, {1, 2, 3}};
    rig.partitions[0].version++;
    rig.silent = rig.conflict = true; // the write that removes it again fails
    feed_topic();
    reporting_brokers("", "12");
    feed_topic();
    expect(3, 2, "3");
}

// Broker 3 is the last in the ISR, and returns with an empty disk.
static void wipe_the_last(const char *dead)
{
    reporting_brokers("12", "");
    reporting_brokers("123", "");
    reporting_brokers(dead, "3");
    report_flaw(3, KFLAW_INCOMPLETE, rig.partitions[0].leader < 0 ? 0 : -1);
    report_flaw(3, KFLAW_INCOMPLETE, 0);
    assert_int_equal(rig.partitions[0].leader, -1);
}

static void test_an_empty_last_replica_waits_for_all_others(void **state)
{
    (void)state;
    wipe_the_last("12");
    reporting_brokers("2", "3");
    report_end(1, 0, 70);
    expect(-1, 2, "3");
    reporting_brokers("", "3");
    report_end(2, 1, 50);
    expect(2, 3, "2"); // the later epoch counts, not the longer log
    assert_false(rig.partitions[0].forced);
}

static void test_a_longer_log_in_an_old_format_loses(void **state)
{
    (void)state;
    wipe_the_last("");
    report_end(1, -1, 70);
    report_end(2, 1, 50);
    expect(2, 3, "2");
}

static void test_a_log_without_epochs_wins_by_committed_records(void **state)
{
    (void)state;
    wipe_the_last("");
    report_log(1, (struct kcluster_condition){.log_epoch = -1, .end = 70, .high_watermark = 70},
               true);
    report_end(2, 1, 50);
    expect(1, 3, "1");
}

static void test_an_unclean_election_takes_the_best_live_log(void **state)
{
    (void)state;
    struct kcluster_target request = {.topic = SLICE_LIT("t")};
    wipe_the_last("1");
    report_end(2, 0, 50);
    expect(-1, 2, "3");
    step((struct kctl_event){.type = KCTL_UNCLEAN, .targets = &request, .targets_n = 1});
    expect(2, 3, "2");
}

// The ISR returns from a crash. The reports arrive before broker 1 has answered the roll call.
static void test_an_unclean_election_passes_over_an_emptied_replica(void **state)
{
    static const struct {
        struct ids isr;
        const char *dead, *silent;
        int64_t ends[3]; // -1: not reported
        enum kflaw flaw_of_2;
        int32_t leader;
    } cases[] = {
        {{1, {1}}, "", "", {0, 50, 50}, KFLAW_NONE, 2},
        {{1, {1}}, "", "", {0, 0, 50}, KFLAW_NONE, 3},
        {{1, {1}}, "", "", {0, 0, 0}, KFLAW_NONE, 1},
        {{1, {1}}, "", "", {0, 50, 60}, KFLAW_INCOMPLETE, 3},
        {{1, {1}}, "2", "3", {0, -1, -1}, KFLAW_NONE, -1}, // until it answers, or its session ends
        {{1, {1}}, "23", "", {0, -1, -1}, KFLAW_NONE, 1},  // it waits for no absent broker
        {{1, {1}}, "2", "", {0, -1, 50}, KFLAW_NONE, 3},
        {{1, {1}}, "", "", {0, -1, -1}, KFLAW_NONE, -1}, // but for the reports of those that run
        {{1, {1}}, "", "", {10, -1, 50}, KFLAW_NONE, -1},
        {{2, {1, 3}}, "", "", {0, 0, 50}, KFLAW_NONE, 3},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        setup(state);
        rig.unclean = true;
        feed_topic();
        assert_int_equal(propose(1, 0, 0, cases[i].isr), KERR_NONE);
        reporting_brokers("123", "");
        rig.silent_ids = "123";
        reporting_brokers(cases[i].dead, "123");
        for (int32_t id = 1; id <= 3; id++) {
            report_flaw(id, id == 2 ? cases[i].flaw_of_2 : KFLAW_NONE, cases[i].ends[id - 1]);
        }
        rig.silent_ids = cases[i].silent;
        reporting_brokers(cases[i].dead, "123");
        assert_int_equal(rig.partitions[0].leader, cases[i].leader);
        reporting_brokers("23", "123");
        assert_int_equal(rig.partitions[0].leader, 1);
        teardown(state);
    }
}

static void test_an_incomplete_replica_is_forced_if_it_has_the_most(void **state)
{
    (void)state;
    wipe_the_last("");
    report_log(3, (struct kcluster_condition){.flaw = KFLAW_INCOMPLETE, .end = 60}, false);
    report_end(1, 0, 40);
    report_end(2, 0, 50);
    expect(3, 3, "3"); // and stays so while its report still exists
    assert_true(rig.partitions[0].forced);
    report_flaw(3, KFLAW_INCOMPLETE, -1); // of the present epoch: it has not withdrawn the report
    expect(-1, 4, "3");
}

static void test_after_a_crash_of_all_the_longest_log_leads(void **state)
{
    (void)state;
    reporting_brokers("123", "");
    reporting_brokers("23", "1");
    report_end(1, 0, 10);
    reporting_brokers("3", "12");
    report_end(2, 0, 20);
    reporting_brokers("", "123");
    expect(-1, 1, "123");
    report_end(3, 0, 30);
    expect(3, 2, "3");
}

static void test_a_crashed_replica_waits_for_a_while_only(void **state)
{
    (void)state;
    reporting_brokers("123", "");
    reporting_brokers("23", "1");
    report_end(1, 0, 10);
    expect(-1, 1, "123");
    report_log(1, (struct kcluster_condition){.end = 10}, false);
    expect(1, 2, "1");
}

static void test_an_outsider_must_prove_that_it_has_more(void **state)
{
    (void)state;
    reporting_brokers("12", "");
    reporting_brokers("", "3");
    report_end(3, 0, 10);
    report_end(1, 1, 12); // records of a deposed leader, for all that is known
    report_end(2, 0, 10);
    expect(3, 3, "3");
    reporting_brokers("3", "");
    reporting_brokers("", "3");
    report_end(3, 0, 10);
    report_end(2, 0, 10);
    report_log(1, (struct kcluster_condition){.log_epoch = 1, .end = 12, .high_watermark = 11},
               true);
    expect(1, 5, "1");
}

// ---- preferred leaders, and others

static void test_the_preferred_leader_returns(void **state)
{
    (void)state;
    struct kcluster_target request = {.topic = SLICE_LIT("t")};
    struct kctl_event ev = {
        .type = KCTL_PREFER, .targets = &request, .targets_n = 1, .has_znode = true};
    brokers(3, "1");
    expect(2, 1, "23");
    brokers(3, "");
    step(ev);
    expect(2, 1, "23"); // not in sync yet
    rig.isr[0] = (struct ids){3, {2, 3, 1}};
    rig.partitions[0].version++;
    feed_topic();
    step((struct kctl_event){.type = KCTL_BALANCE});
    expect(1, 2, "231");
}

static void test_a_conflict_waits_for_the_stored_state(void **state)
{
    (void)state;
    int writes = rig.writes;
    rig.conflict = true;
    brokers(3, "1");
    brokers(3, "1");
    expect(1, 0, "123");
    assert_int_equal(rig.writes, writes);
    feed_topic();
    expect(2, 1, "23");
}

static void test_a_new_controller_sees_who_has_crashed(void **state)
{
    (void)state;
    struct kctl_registration all[] = {{.id = 1, .epoch = 60, .lost = 60},
                                      {.id = 2, .epoch = 70, .lost = 55},
                                      {.id = 3, .epoch = 80, .lost = 30}}; // 3 has a new session
    kctl_free(&rig.c);
    rig.c = kctl_new(1);
    rig.partitions[0].written = 50;
    step((struct kctl_event){.type = KCTL_BROKERS, .brokers = all, .brokers_n = 3});
    feed_topic();
    step((struct kctl_event){.type = KCTL_LOADED});
    expect(3, 1, "3");
}

static void test_an_unclean_election_on_request(void **state)
{
    (void)state;
    struct kcluster_target request = {.topic = SLICE_LIT("t")};
    brokers(3, "23");
    brokers(3, "1");
    step((struct kctl_event){.type = KCTL_UNCLEAN, .targets = &request, .targets_n = 1});
    expect(2, 3, "2");
    brokers(3, "12");
    expect(-1, 4, "2"); // the request has counted once
}

static void set_offline(int32_t broker, bool to)
{
    struct kcluster_target replica = {.topic = SLICE_LIT("t")};
    step((struct kctl_event){.type = KCTL_OFFLINE,
                             .offline = {broker, 10 * (int64_t)broker, &replica, to, true}});
}

static void test_a_replica_on_a_failed_disk_does_not_count(void **state)
{
    (void)state;
    rig.sent[1] = KCTL_UPDATE_METADATA;
    step((struct kctl_event){.type = KCTL_RESEND, .sent.broker = 1});
    assert_int_equal(rig.sent[1], KCTL_LEADER_AND_ISR);
    set_offline(1, true);
    expect(2, 1, "23");
    set_offline(3, true);
    set_offline(2, true);
    expect(-1, 3, "2");
    set_offline(2, false);
    expect(2, 4, "2");
    set_offline(2, true);
    brokers(3, "2");
    brokers(3, ""); // with a repaired disk
    expect(2, 6, "2");
}

// ---- requests of brokers

static void test_a_controlled_shutdown(void **state)
{
    (void)state;
    step((struct kctl_event){.type = KCTL_SHUTDOWN,
                             .shutdown = {.request = 7, .broker = 1, .epoch = 10}});
    expect(2, 1, "23");
    assert_int_equal(rig.request, 7);
    assert_int_equal(rig.items_n, 0);
    assert_int_equal(rig.sent[1], KCTL_STOP_REPLICA);
    brokers(3, "3");
    step((struct kctl_event){.type = KCTL_SHUTDOWN,
                             .shutdown = {.request = 8, .broker = 2, .epoch = 20}});
    expect(2, 2, "2"); // the last one in sync stays
    assert_int_equal(rig.request, 8);
    assert_int_equal(rig.items_n, 1);
    step((struct kctl_event){.type = KCTL_SHUTDOWN,
                             .shutdown = {.request = 9, .broker = 2, .epoch = 19}});
    assert_int_equal(rig.error, KERR_STALE_BROKER_EPOCH);
}

static void test_a_leader_changes_the_isr(void **state)
{
    (void)state;
    struct ids two = {2, {1, 2}}, all = {3, {1, 2, 3}};
    assert_int_equal(propose(1, 0, 0, two), KERR_NONE);
    expect(1, 0, "12");                                 // the epoch is the same
    assert_int_equal(propose(1, 0, 0, two), KERR_NONE); // the response was lost
    assert_int_equal(propose(2, 0, 1, all), KERR_FENCED_LEADER_EPOCH);
    assert_int_equal(propose(1, 1, 1, all), KERR_NOT_CONTROLLER);
    assert_int_equal(propose(1, 0, 1, (struct ids){2, {1, 4}}), KERR_INELIGIBLE_REPLICA);
    assert_int_equal(propose(1, 0, 1, (struct ids){1, {2}}), KERR_INVALID_REQUEST);
    expect(1, 0, "12");
    assert_int_equal(propose(1, 0, 0, all), KERR_INVALID_UPDATE_VERSION);
    expect(1, 1, "12"); // it learns the version with a new epoch
}

// ---- replicas

static void test_a_reassignment(void **state)
{
    (void)state;
    int32_t target[] = {4, 2};
    struct kcluster_target request = {.topic = SLICE_LIT("t"), .replicas = target, .replicas_n = 2};
    struct kctl_event ev = {
        .type = KCTL_REASSIGN, .targets = &request, .targets_n = 1, .has_znode = true};
    brokers(4, "");
    step(ev);
    assert_int_equal(rig.replicas[0].n, 4);
    assert_int_equal(rig.adding[0].id[0], 4);
    assert_int_equal(rig.removing[0].n, 2);
    expect(1, 1, "123"); // the new epoch makes the replicas known
    assert_int_equal(rig.sent[4], KCTL_LEADER_AND_ISR);
    assert_int_equal(rig.reassigned, 0);
    assert_int_equal(propose(1, 1, 1, (struct ids){4, {1, 2, 3, 4}}), KERR_NONE);
    expect(4, 2, "24");
    assert_int_equal(rig.replicas[0].n, 2);
    assert_int_equal(rig.replicas[0].id[0], 4);
    assert_int_equal(rig.adding[0].n + rig.removing[0].n, 0);
    assert_int_equal(rig.sent[1], KCTL_DELETE_REPLICA);
    assert_int_equal(rig.sent[3], KCTL_DELETE_REPLICA);
    assert_int_equal(rig.reassigned, 1);
}

static void test_a_deletion_waits_for_every_replica(void **state)
{
    (void)state;
    brokers(3, "3");
    rig.topic.deleting = true;
    feed_topic();
    assert_int_equal(rig.sent[1], KCTL_DELETE_REPLICA);
    assert_int_equal(rig.removed, 0);
    rig.silent = true;
    brokers(3, "");
    assert_int_equal(rig.sent[3], KCTL_DELETE_REPLICA);
    assert_int_equal(rig.removed, 0);
    for (int32_t id = 1; id <= 3; id++) {
        step((struct kctl_event){.type = KCTL_SENT, .sent = {id, 10 * id, true}});
    }
    assert_int_equal(rig.removed, 1);
}

// Both stored states lack a leader, but only the second one is named.
static void test_only_the_changed_partitions_are_examined(void **state)
{
    (void)state;
    rig.topic.partitions_n = 2;
    feed_topic();
    for (int i = 0; i < 2; i++) {
        rig.partitions[i].leader = -1;
        rig.partitions[i].isr_n = rig.isr[i].n;
        rig.partitions[i].version++;
    }
    struct kindexes second = {.v = (int32_t[]){1}, .n = 1};
    struct kctl_event ev = {.type = KCTL_TOPIC, .topic = &rig.topic, .changed = &second};
    step(ev);
    assert_int_equal(rig.partitions[0].leader, -1);
    assert_int_equal(rig.partitions[1].leader, 1);
    rig.topic.version++; // any assignment may have changed
    step(ev);
    assert_int_equal(rig.partitions[0].leader, 1);
}

static void test_a_broker_that_reads_the_znodes_is_sent_only_deletions(void **state)
{
    (void)state;
    struct kctl_registration one = {.id = 1, .epoch = 11, .reads_znodes = true};
    rig.sent[1] = KCTL_STOP_REPLICA;
    step((struct kctl_event){.type = KCTL_BROKERS, .brokers = &one, .brokers_n = 1});
    assert_int_equal(rig.sent[1], KCTL_STOP_REPLICA);
    rig.topic.deleting = true;
    feed_topic();
    assert_int_equal(rig.sent[1], KCTL_DELETE_REPLICA);
}

// The planted cause leads to a write as soon as the partition is examined.
static void test_a_broker_concerns_only_its_partitions(void **state)
{
    (void)state;
    kctl_find_topic(rig.c, rig.topic.name)->partitions[0].cause.stale_leader = true;
    brokers(4, "");
    brokers(4, "4");
    expect(1, 0, "123");
    brokers(4, "3");
    expect(1, 1, "12");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE(test_a_new_partition_is_led_by_its_first_live_replica),
        RULE(test_who_dies_is_not_in_sync_any_more),
        RULE(test_an_unclean_election_only_if_allowed),
        RULE(test_a_broker_that_was_down_unnoticed_loses_its_place),
        RULE(test_after_a_crash_of_all_only_the_leader_is_in_sync),
        RULE(test_a_flawed_replica_gives_way_unless_it_is_the_last),
        RULE(test_a_full_replica_is_preferred_to_one_that_has_crashed),
        RULE(test_an_empty_last_replica_waits_for_all_others),
        RULE(test_a_longer_log_in_an_old_format_loses),
        RULE(test_a_log_without_epochs_wins_by_committed_records),
        RULE(test_an_unclean_election_takes_the_best_live_log),
        cmocka_unit_test(test_an_unclean_election_passes_over_an_emptied_replica),
        RULE(test_an_incomplete_replica_is_forced_if_it_has_the_most),
        RULE(test_after_a_crash_of_all_the_longest_log_leads),
        RULE(test_a_crashed_replica_waits_for_a_while_only),
        RULE(test_an_outsider_must_prove_that_it_has_more),
        RULE(test_the_preferred_leader_returns),
        RULE(test_a_conflict_waits_for_the_stored_state),
        RULE(test_a_new_controller_sees_who_has_crashed),
        RULE(test_an_unclean_election_on_request),
        RULE(test_a_replica_on_a_failed_disk_does_not_count),
        RULE(test_a_controlled_shutdown),
        RULE(test_a_leader_changes_the_isr),
        RULE(test_a_reassignment),
        RULE(test_a_deletion_waits_for_every_replica),
        RULE(test_a_broker_concerns_only_its_partitions),
        RULE(test_only_the_changed_partitions_are_examined),
        RULE(test_a_broker_that_reads_the_znodes_is_sent_only_deletions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
