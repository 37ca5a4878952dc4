// SPDX-License-Identifier: Apache-2.0
//
// The controller's rules for brokers that return from crashes early, late or never.
#include "kctl_rules.h"

// A log with `first` records of epoch 0, and then records of `epoch` up to `end`.
static struct kcluster_condition log_with(int64_t first, int32_t epoch, int64_t end)
{
    return (struct kcluster_condition){.log_epoch = epoch,
                                       .end = end,
                                       .tail = {{epoch, end}, {0, first}},
                                       .tail_n = epoch ? 2 : 1};
}

static struct kcluster_condition log_to(int64_t end)
{
    return log_with(end, 0, end);
}

static void claim(int32_t id, int64_t at, int64_t end)
{
    struct kcluster_condition c = log_to(end);
    c.claims = true;
    c.claim = at;
    report_log(id, c, false);
}

static void need_two(void)
{
    rig.has_elr = true;
    rig.min_insync = 2;
    feed_topic();
}

static void test_a_silent_registration_pushes_nobody_out(void **state)
{
    (void)state;
    rig.silent_ids = "3";
    reporting_brokers("", "12");
    expect(1, 0, "123");
    reporting_brokers("3", "12");
    report_log(1, log_to(5), false);
    report_log(2, log_to(7), false);
    expect(2, 2, "2");
    assert_int_equal(rig.partitions[0].lossy_epoch, 2);
}

static void report_synced(int32_t id, int64_t end, enum kflaw flaw)
{
    struct kcluster_condition c = log_to(end);
    c.is_synced = true;
    c.flaw = flaw;
    report_log(id, c, false);
}

static void elect_after_crash(bool was_synced, enum kflaw flaw, int32_t lossy_epoch)
{
    rig.was_synced = was_synced;
    reporting_brokers("3", "12");
    report_synced(1, 5, flaw);
    report_synced(2, 7, flaw);
    expect(2, 2, "2");
    assert_int_equal(rig.partitions[0].lossy_epoch, lossy_epoch);
}

static void test_a_synced_log_has_lost_nothing(void **state)
{
    (void)state;
    elect_after_crash(true, KFLAW_NONE, 0);
}

static void test_a_synced_log_needs_the_word_of_its_broker(void **state)
{
    (void)state;
    elect_after_crash(false, KFLAW_NONE, 2);
}

static void test_a_synced_log_that_is_damaged_may_have_lost_records(void **state)
{
    (void)state;
    elect_after_crash(true, KFLAW_DAMAGED, 2);
}

// Broker 1 was the whole ISR, and broker 2 has a longer log.
static void compare_with_outsider(int64_t high_watermark)
{
    rig.was_synced = true;
    reporting_brokers("23", "");
    reporting_brokers("3", "12");
    report_synced(1, 5, KFLAW_NONE);
    struct kcluster_condition c = log_to(7);
    c.is_synced = true;
    c.high_watermark = high_watermark;
    report_log(2, c, false);
}

static void test_a_synced_log_beats_uncommitted_records(void **state)
{
    (void)state;
    compare_with_outsider(5);
    expect(1, 3, "1");
    assert_int_equal(rig.partitions[0].lossy_epoch, 0);
}

static void test_a_synced_log_gives_way_to_committed_records(void **state)
{
    (void)state;
    compare_with_outsider(6);
    expect(2, 3, "2");
    assert_int_equal(rig.partitions[0].lossy_epoch, 3);
}

static void test_a_synced_log_says_so_while_the_others_are_offline(void **state)
{
    (void)state;
    struct kcluster_target replica = {.topic = SLICE_LIT("t")};
    rig.was_synced = true;
    reporting_brokers("", "");
    for (int32_t id = 2; id <= 3; id++) {
        step((struct kctl_event){.type = KCTL_OFFLINE,
                                 .offline = {id, rig.epochs[id], &replica, 1}});
    }
    reporting_brokers("", "1");
    report_synced(1, 5, KFLAW_NONE);
    assert_int_equal(rig.partitions[0].leader, 1);
    assert_int_equal(rig.partitions[0].lossy_epoch, 0);
}

// The one that is back may have an old copy of its disk, which would call itself synced.
static void test_one_crashed_member_waits_for_a_second_without_the_elr(void **state)
{
    (void)state;
    rig.min_insync = 2;
    rig.was_synced = true;
    feed_topic();
    reporting_brokers("23", "1");
    report_synced(1, 5, KFLAW_NONE);
    assert_int_equal(rig.partitions[0].leader, -1);
    reporting_brokers("3", "12");
    report_synced(1, 5, KFLAW_NONE);
    struct kcluster_condition longer = log_to(7);
    longer.high_watermark = 7;
    report_log(2, longer, false);
    assert_int_equal(rig.partitions[0].leader, 2);
}

static void test_a_broker_leads_when_it_has_answered(void **state)
{
    (void)state;
    rig.silent_ids = "3";
    reporting_brokers("", "12");
    rig.silent_ids = NULL;
    reporting_brokers("", "12");
    expect(3, 1, "3");
    assert_int_equal(rig.partitions[0].lossy_epoch, 0);
}

static void test_sessions_that_end_one_by_one_leave_the_isr_whole(void **state)
{
    (void)state;
    rig.silent_ids = "123";
    reporting_brokers("1", "");
    reporting_brokers("12", "");
    reporting_brokers("123", "");
    expect(-1, 1, "123");
}

static void test_the_last_member_waits_for_a_log_that_continues_its_own(void **state)
{
    (void)state;
    reporting_brokers("23", "");
    reporting_brokers("23", "1");
    report_log(1, log_to(5), true);
    expect(-1, 2, "1");
    reporting_brokers("", "123");
    report_log(2, log_to(20), true); // of a deposed leader
    report_log(3, log_with(6, 1, 9), true);
    expect(3, 3, "3");
}

static void test_a_log_that_diverges_does_not_continue(void **state)
{
    (void)state;
    reporting_brokers("23", "");
    reporting_brokers("2", "13");
    report_log(1, log_to(5), false);
    expect(-1, 2, "1"); // broker 3 runs, so its report is awaited
    report_log(3, log_with(4, 1, 9), false);
    expect(1, 3, "1");
}

// The last member has lost its records from offset 5 on, and retention had deleted the others.
static void compare_with_emptied_log(int64_t high_watermark)
{
    struct kcluster_condition emptied = {.log_epoch = -1, .end = 5, .high_watermark = 5};
    struct kcluster_condition longer = log_to(9);
    longer.high_watermark = high_watermark;
    reporting_brokers("23", "");
    reporting_brokers("2", "13");
    report_log(1, emptied, false);
    report_log(3, longer, false);
}

static void test_an_emptied_log_is_continued_by_one_that_is_committed_as_far(void **state)
{
    (void)state;
    compare_with_emptied_log(5);
    expect(3, 3, "3");
}

static void test_an_emptied_log_beats_one_that_may_have_diverged_earlier(void **state)
{
    (void)state;
    compare_with_emptied_log(4);
    expect(1, 3, "1");
}

// All records below offset 5 were deleted, and the log has kept its epoch.
static struct kcluster_condition emptied_in(int32_t epoch)
{
    return (struct kcluster_condition){
        .log_epoch = -1, .end = 5, .high_watermark = 5, .tail = {{epoch, 5}}, .tail_n = 1};
}

static void test_an_emptied_log_is_continued_by_one_with_its_epoch(void **state)
{
    (void)state;
    reporting_brokers("23", "");
    reporting_brokers("2", "13");
    report_log(1, emptied_in(0), false);
    report_log(3, log_to(9), false);
    expect(3, 3, "3");
}

static void test_an_emptied_log_beats_a_longer_one_of_a_deposed_leader(void **state)
{
    (void)state;
    reporting_brokers("", "");
    reporting_brokers("", "123");
    report_log(1, log_to(9), false);
    report_log(2, emptied_in(1), false);
    report_log(3, log_to(2), false);
    expect(2, 2, "2");
}

static void test_fewer_crashed_members_than_the_minimum_wait(void **state)
{
    (void)state;
    need_two();
    reporting_brokers("23", "1");
    report_log(1, log_to(5), false);
    expect(-1, 1, "123");
    reporting_brokers("3", "12");
    report_log(2, log_to(7), true);
    expect(2, 2, "2");
}

static void test_enough_crashed_eligible_replicas_do_without_the_isr(void **state)
{
    (void)state;
    need_two();
    reporting_brokers("12", "");
    reporting_brokers("3", "12");
    report_log(1, log_to(5), true);
    report_log(2, log_to(7), true);
    expect(-1, 2, "3");
    report_log(1, log_to(5), false);
    expect(2, 3, "2");
}

static void lead_with_five_records_and_get_a_claim(void)
{
    reporting_brokers("23", "1");
    report_log(1, log_to(5), false);
    reporting_brokers("3", "12");
    expect(1, 2, "1");
    claim(2, 5, -1);
    expect(-1, 3, "1");
}

static void test_a_claim_wins(void **state)
{
    (void)state;
    lead_with_five_records_and_get_a_claim();
    report_log(1, log_to(5), false);
    expect(-1, 3, "1");
    claim(2, 5, 9);
    expect(2, 4, "2");
    assert_int_equal(rig.partitions[0].lossy_epoch, 4);
}

static void test_a_claim_loses_to_a_newer_record(void **state)
{
    (void)state;
    lead_with_five_records_and_get_a_claim();
    claim(2, 5, 9);
    report_log(1, log_with(5, 2, 6), false);
    expect(1, 4, "1");
    assert_int_equal(rig.partitions[0].lossy_epoch, 2);
}

static void test_a_claim_ends_with_its_broker(void **state)
{
    (void)state;
    lead_with_five_records_and_get_a_claim();
    reporting_brokers("23", "1");
    expect(1, 4, "1");
}

static void report_blank_logs(void)
{
    reporting_brokers("", "123");
    for (int32_t id = 1; id <= 3; id++) {
        struct kcluster_condition c = {.flaw = KFLAW_INCOMPLETE, .log_epoch = -1, .is_blank = true};
        report_log(id, c, false);
    }
    expect(-1, 1, "123");
}

static void test_blank_logs_wait_for_the_operator(void **state)
{
    (void)state;
    report_blank_logs();
    struct kcluster_target request = {.topic = SLICE_LIT("t")};
    step((struct kctl_event){.type = KCTL_UNCLEAN, .targets = &request, .targets_n = 1});
    expect(1, 2, "1");
}

static void test_blank_logs_wait_for_one_real_disk(void **state)
{
    (void)state;
    report_blank_logs();
    report_flaw(3, KFLAW_INCOMPLETE, 9);
    expect(3, 2, "3");
}

static const struct kcluster_condition blank = {
    .flaw = KFLAW_INCOMPLETE, .log_epoch = -1, .is_blank = true};

// Broker 1 was the whole ISR, and has started without its disk.
static void report_blank_isr(int32_t min_insync, struct kcluster_condition third)
{
    rig.min_insync = min_insync;
    feed_topic();
    reporting_brokers("23", "");
    reporting_brokers("", "123");
    report_log(1, blank, false);
    report_log(2, log_to(5), false);
    report_log(3, third, false);
}

static void test_a_blank_isr_is_replaced_by_a_whole_log(void **state)
{
    (void)state;
    report_blank_isr(2, log_to(7));
    expect(3, 3, "3");
}

static void test_a_blank_isr_waits_if_it_may_have_had_the_only_copy(void **state)
{
    (void)state;
    report_blank_isr(1, log_to(7));
    expect(-1, 2, "1");
    struct kcluster_target request = {.topic = SLICE_LIT("t")};
    step((struct kctl_event){.type = KCTL_UNCLEAN, .targets = &request, .targets_n = 1});
    expect(3, 3, "3");
}

static void test_a_blank_isr_waits_while_disks_are_mounted_one_by_one(void **state)
{
    (void)state;
    report_blank_isr(2, blank);
    expect(-1, 2, "1");
    struct kcluster_condition mounted = log_to(9);
    mounted.flaw = KFLAW_INCOMPLETE;
    report_log(1, mounted, false);
    expect(1, 3, "1");
}

static void test_a_reassignment_ends_while_a_replica_that_stays_is_down(void **state)
{
    (void)state;
    reporting_brokers("2", "");
    rig.replicas[0] = (struct ids){3, {3, 2, 1}};
    rig.removing[0] = (struct ids){1, {1}};
    feed_topic();
    assert_int_equal(rig.replicas[0].n, 3); // the ISR would shrink
    rig.adding[0] = (struct ids){1, {3}};
    feed_topic();
    assert_int_equal(rig.replicas[0].n, 2);
    assert_int_equal(rig.partitions[0].leader, 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE(test_a_silent_registration_pushes_nobody_out),
        RULE(test_a_synced_log_has_lost_nothing),
        RULE(test_a_synced_log_needs_the_word_of_its_broker),
        RULE(test_a_synced_log_that_is_damaged_may_have_lost_records),
        RULE(test_a_synced_log_beats_uncommitted_records),
        RULE(test_a_synced_log_gives_way_to_committed_records),
        RULE(test_one_crashed_member_waits_for_a_second_without_the_elr),
        RULE(test_a_synced_log_says_so_while_the_others_are_offline),
        RULE(test_a_broker_leads_when_it_has_answered),
        RULE(test_sessions_that_end_one_by_one_leave_the_isr_whole),
        RULE(test_the_last_member_waits_for_a_log_that_continues_its_own),
        RULE(test_a_log_that_diverges_does_not_continue),
        RULE(test_an_emptied_log_is_continued_by_one_that_is_committed_as_far),
        RULE(test_an_emptied_log_beats_one_that_may_have_diverged_earlier),
        RULE(test_an_emptied_log_is_continued_by_one_with_its_epoch),
        RULE(test_an_emptied_log_beats_a_longer_one_of_a_deposed_leader),
        RULE(test_fewer_crashed_members_than_the_minimum_wait),
        RULE(test_enough_crashed_eligible_replicas_do_without_the_isr),
        RULE(test_a_claim_wins),
        RULE(test_a_claim_loses_to_a_newer_record),
        RULE(test_a_claim_ends_with_its_broker),
        RULE(test_blank_logs_wait_for_the_operator),
        RULE(test_blank_logs_wait_for_one_real_disk),
        RULE(test_a_blank_isr_is_replaced_by_a_whole_log),
        RULE(test_a_blank_isr_waits_if_it_may_have_had_the_only_copy),
        RULE(test_a_blank_isr_waits_while_disks_are_mounted_one_by_one),
        RULE(test_a_reassignment_ends_while_a_replica_that_stays_is_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
