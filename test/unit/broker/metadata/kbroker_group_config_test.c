// SPDX-License-Identifier: Apache-2.0
//
// The settings that are in force for a group, and who may see and change them.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/config/duration.h"
#include "broker/metadata/group_config.h"
#include "broker/server/parts.h"
#include "test/support/kbroker_rig.h"

#define AUTHORIZER "authorizer.class.name=kafka.security.authorizer.AclAuthorizer\n"

static struct kgroup_config config_of(const struct krig *r, const char *group)
{
    return kgroup_config_of(&r->b->meta, slice_str(group));
}

static void test_the_broker_gives_the_defaults(void **state)
{
    (void)state;
    struct krig *r = krig_new("group.consumer.heartbeat.interval.ms=100\n"
                              "group.consumer.migration.policy=UPGRADE\n"
                              "group.consumer.assignors=range\n"
                              "group.coordinator.rebalance.protocols=classic\n"
                              "group.share.max.size=9\n");
    struct kgroup_config c = config_of(r, "g");
    assert_int_equal(c.consumer.heartbeat_ms, 100);
    assert_int_equal(c.migration, KGROUP_MIGRATION_UPGRADE);
    assert_int_equal(c.assignors, 1 << KGROUP_RANGE);
    assert_int_equal(c.default_assignor, KGROUP_RANGE);
    assert_false(c.has_consumer_protocol);
    assert_int_equal(c.share.members_max, 9);
    assert_int_equal(c.reset, KGROUP_RESET_LATEST);
    assert_true(c.may_renew);
    krig_tell_setting(r, KBROKER_CONFIG_OF_ALL, "group.share.assignment.interval.ms", "7");
    assert_int_equal(config_of(r, "g").share.assignment_ms, 7);
    krig_free(&r);
}

static void test_own_values(void **state)
{
    (void)state;
    static const struct kcluster_setting own[] = {
        {SLICE_LIT("share.record.lock.duration.ms"), SLICE_LIT("999999")},
        {SLICE_LIT("share.delivery.count.limit"), SLICE_LIT("x")},
        {SLICE_LIT("of.a.later.release"), SLICE_LIT("1")},
        {SLICE_LIT("share.auto.offset.reset"), SLICE_LIT("by_duration:PT1M")},
        {SLICE_LIT("share.isolation.level"), SLICE_LIT("read_committed")},
        {SLICE_LIT("errors.deadletterqueue.topic.name"), SLICE_LIT(" dlq.a ")}};
    struct krig *r = krig_new("");
    krig_tell_entity(r, "groups/a%2Fb", own, sizeof(own) / sizeof(*own));
    struct kgroup_config c = config_of(r, "a/b");
    assert_int_equal(c.lock_ms, 60000); // the broker's bound
    assert_int_equal(c.deliveries_max, 5);
    assert_int_equal(c.reset, KGROUP_RESET_BY_DURATION);
    assert_int_equal(c.reset_ms, 60000);
    assert_true(c.reads_committed);
    assert_string_equal(c.dead_letter_topic, "dlq.a");
    assert_int_equal(config_of(r, "a").lock_ms, 30000);
    krig_tell_entity(r, "groups/a%2Fb", NULL, 0);
    assert_int_equal(config_of(r, "a/b").lock_ms, 30000);
    krig_free(&r);
}

static void test_durations(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        int64_t ms; // -1: it is refused
    } rows[] = {{"P2DT3H4M5.678S", 183845678},
                {"pt0.0019s", 1},
                {"PT1H-1M", 3540000},
                {"-PT-1,5S", 1500},
                {"PT1.S", 1000},
                {"", -1},
                {"P1DT", -1},
                {"PT-1S", -1},
                {"P999999999999999999D", -1},
                {"PT99999999999999999999S", -1}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        int64_t ms = -1;
        assert_int_equal(kduration_read(slice_str(rows[i].text), &ms), rows[i].ms >= 0);
        assert_int_equal(ms, rows[i].ms);
    }
}

static int16_t describe(struct krig *r, uint32_t conn, const char *group)
{
    struct describe_configs_request_resource of = {KCONFIG_OF_GROUP, slice_str(group), NULL, 0};
    krig_ask(r, conn, KAPI_describe_configs, 4, 1,
             &(struct describe_configs_request){.resources = &of, .resources_n = 1});
    const struct describe_configs_response *a = krig_answer(r, conn, KAPI_describe_configs, 4, 1);
    return a->results[0].error_code;
}

static int16_t alter(struct krig *r, uint32_t conn, const char *group)
{
    struct alter_configs_request_resource of = {KCONFIG_OF_GROUP, slice_str(group), NULL, 0};
    krig_ask(r, conn, KAPI_alter_configs, 2, 1, &(struct alter_configs_request){&of, 1, true});
    const struct alter_configs_response *a = krig_answer(r, conn, KAPI_alter_configs, 2, 1);
    return a->responses[0].error_code;
}

static void test_the_acls_are_those_of_the_group(void **state)
{
    (void)state;
    struct krig *r = krig_new(AUTHORIZER);
    krig_tell_setting(r, "acls/literal/Cluster/kafka-cluster", "User:ANONYMOUS", "Allow All *");
    krig_tell_setting(r, "acls/literal/Group/seen", "User:ANONYMOUS", "Allow DescribeConfigs *");
    krig_tell_setting(r, "acls/literal/Group/own", "User:ANONYMOUS", "Allow AlterConfigs *");
    uint32_t c = krig_connect(r);
    assert_int_equal(describe(r, c, "other"), KERR_GROUP_AUTHORIZATION_FAILED);
    assert_int_equal(describe(r, c, "seen"), KERR_NONE);
    assert_int_equal(alter(r, c, "seen"), KERR_GROUP_AUTHORIZATION_FAILED);
    assert_int_equal(alter(r, c, "own"), KERR_NONE);
    krig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_broker_gives_the_defaults),
        cmocka_unit_test(test_own_values),
        cmocka_unit_test(test_durations),
        cmocka_unit_test(test_the_acls_are_those_of_the_group),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
