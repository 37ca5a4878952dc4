// SPDX-License-Identifier: Apache-2.0
//
// broker/operate/manage/adoption: which log leads, and what needs the operator's decision.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/operate/manage/adoption.h"

static struct arena mem;
static struct kadoption_folder folders[8];
static struct kmanage_partition partition;
static struct kmanage_topic topic;
static struct kmanage_topics present;
static struct kadoption a;

// The topic t has the id 1 and one empty partition without a leader, once `present` counts it.
static int reset(void **state)
{
    (void)state;
    static const int32_t replicas[] = {9};
    arena_fini(&mem);
    partition = (struct kmanage_partition){.leader = -1, .replicas = replicas, .replicas_n = 1};
    topic = (struct kmanage_topic){.name = SLICE_LIT("t"),
                                   .id = {{1}},
                                   .partitions = &partition,
                                   .partitions_n = 1,
                                   .counts[KMANAGE_OFFLINE] = 1};
    present = (struct kmanage_topics){.topics = &topic};
    a = (struct kadoption){.mem = &mem, .present = &present, .folders = folders};
    return 0;
}

static void add(uint8_t id, int32_t index, int32_t broker, int32_t epoch, int64_t end)
{
    folders[a.folders_n++] = (struct kadoption_folder){.is = {.topic = SLICE_LIT("t"),
                                                              .topic_id = {{id}},
                                                              .partition = index,
                                                              .last_epoch = epoch,
                                                              .end = end,
                                                              .is_marked = true},
                                                       .broker = broker};
}

static const struct adopt_folders_request *plan(void)
{
    a.topics_n = 0;
    kadoption_plan(&a);
    return &a.topics[0].request;
}

static void expect_obstacle(const char *part)
{
    assert_int_equal(plan()->partitions_n, 0);
    assert_non_null(strstr(a.topics[0].obstacle, part));
    assert_false(a.topics[0].replaces);
    assert_int_equal(folders[0].action, KADOPTION_NONE);
}

static void the_latest_records_lead(void **state)
{
    (void)state;
    add(1, 0, 1, 3, 90); // a deposed leader
    add(1, 0, 2, 4, 50);
    add(1, 0, 3, 4, 60);
    add(1, 1, 1, -1, 70); // all its records have expired
    add(1, 1, 2, 0, 10);
    assert_int_equal(plan()->partitions[0].replicas[0], 3);
    assert_int_equal(plan()->partitions[0].replicas_n, 3);
    assert_int_equal(plan()->partitions[1].replicas[0], 1);
}

static void what_may_be_elsewhere_needs_force(void **state)
{
    (void)state;
    add(1, 2, 1, 0, 5);
    expect_obstacle("no broker has a folder of partition 0");
    a.lacks_brokers = true;
    expect_obstacle("does not answer");
    a.is_forced = true;
    assert_int_equal(plan()->partitions_n, 3);
    assert_int_equal(plan()->partitions[1].index, 1);
    add(1, INT32_MAX, 1, 0, 5);
    expect_obstacle("no partition can have");
}

static void only_an_empty_topic_is_replaced(void **state)
{
    (void)state;
    present.topics_n = 1;
    add(2, 0, 1, 0, 5);
    plan();
    assert_true(a.topics[0].replaces);
    topic.counts[KMANAGE_OFFLINE] = 0;
    expect_obstacle("is being served");
    a.is_forced = true;
    for (topic.bytes = -1; topic.bytes <= 1; topic.bytes += 2) {
        expect_obstacle("may have records");
    }
    topic.bytes = 0;
    a.lacks_brokers = true;
    expect_obstacle("may have records");
}

static void a_replica_that_may_have_records_stays(void **state)
{
    (void)state;
    present.topics_n = 1;
    add(1, 0, 1, 0, 5);
    assert_int_equal(plan()->partitions[0].replicas_n, 1);
    partition.bytes = 70;
    assert_int_equal(plan()->partitions[0].replicas_n, 2);
    partition.bytes = 0;
    partition.leader = 9;
    assert_int_equal(plan()->partitions[0].replicas_n, 2);
}

static void topics_of_one_name_are_not_mixed(void **state)
{
    (void)state;
    add(1, 0, 1, 0, 5);
    add(2, 0, 2, 0, 9);
    expect_obstacle("by its id");
    folders[1].is.is_marked = false;
    assert_int_equal(plan()->partitions[0].replicas_n, 1);
    assert_int_equal(folders[1].action, KADOPTION_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(the_latest_records_lead, reset),
        cmocka_unit_test_setup(what_may_be_elsewhere_needs_force, reset),
        cmocka_unit_test_setup(only_an_empty_topic_is_replaced, reset),
        cmocka_unit_test_setup(a_replica_that_may_have_records_stays, reset),
        cmocka_unit_test_setup(topics_of_one_name_are_not_mixed, reset),
    };
    return cmocka_run_group_tests(tests, NULL, reset);
}
