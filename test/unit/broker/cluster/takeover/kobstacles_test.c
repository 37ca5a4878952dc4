// SPDX-License-Identifier: Apache-2.0
//
// The obstacles to a takeover, in images that are built by hand. The node is broker 1 of two.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/cluster/takeover/obstacles.h"
#include "broker/config/remote.h"
#include "broker/metadata/acl.h"

enum { BOTH = KWAY_BESIDE | KWAY_STOPPED };

struct rig {
    struct kraft_image m;
    struct ksettings set;
    struct logger log;
    struct buf text;
    size_t lines;
};

static void on_line(void *ctx, enum log_level level, const char *line)
{
    struct rig *r = ctx;
    buf_fmt(&r->text, "%s %s\n", log_level_name(level), line);
    r->lines++;
}

static void apply(struct rig *r, const struct kraft_record *record)
{
    assert_int_equal(kraft_image_apply(&r->m, record, 1, &r->text), ERR_OK);
}

static void set_level(struct rig *r, const char *name, int16_t level)
{
    struct kraft_record record = kraft_record_of(KRAFT_FEATURE_RECORD);
    record.feature = (struct feature_record){.name = slice_str(name), .level = level};
    apply(r, &record);
}

static void store(struct rig *r, int8_t type, const char *name, const char *key, const char *value)
{
    struct kraft_record record = kraft_record_of(KRAFT_CONFIG_RECORD);
    record.config.resource_type = type;
    record.config.resource_name = slice_str(name);
    record.config.name = slice_str(key);
    record.config.value = value ? slice_str(value) : SLICE_NULL;
    apply(r, &record);
}

static void add_broker(struct rig *r, int32_t id, const char *host, int16_t protocol, bool fenced)
{
    struct kraft_endpoint at = {.name = SLICE_LIT("A"),
                                .host = slice_str(host),
                                .port = (int16_t)(uint16_t)39092,
                                .security_protocol = protocol};
    struct kraft_record record = kraft_record_of(KRAFT_REGISTER_BROKER_RECORD);
    record.broker.broker_id = id;
    record.broker.endpoints = &at;
    record.broker.endpoints_n = 1;
    record.broker.fenced = fenced;
    apply(r, &record);
}

static int begin(void **state)
{
    static struct rig r;
    r = (struct rig){.log = {on_line, &r, LOG_INFO, NULL}};
    ksettings_init(&r.set);
    r.set.broker_id = 1;
    r.set.is_broker = true;
    kraft_image_init(&r.m, 1);
    set_level(&r, KRAFT_LEVEL_FEATURE, KRAFT_LEVEL_MAX);
    add_broker(&r, 1, "one", 0, true);
    add_broker(&r, 2, "two", 0, false);
    *state = &r;
    return 0;
}

static int end(void **state)
{
    struct rig *r = *state;
    kraft_image_fini(&r->m);
    ksettings_fini(&r->set);
    buf_fini(&r->text);
    return 0;
}

// `says` is a part of the output. NULL: there is no output.
static void expect(struct rig *r, unsigned blocked, const char *says)
{
    buf_clear(&r->text);
    r->lines = 0;
    kobstacles_warn(&r->log, &r->m, &r->set);
    assert_int_equal(kobstacles_find(&r->log, &r->m, &r->set, BOTH), blocked);
    buf_put_u8(&r->text, 0);
    const char *text = (const char *)r->text.p;
    if (says ? !strstr(text, says) : r->lines > 0) {
        fail_msg("not \"%s\", but: %s", says ? says : "", text);
    }
    assert_int_equal(strstr(text, "ERROR obstacle: ") != NULL, blocked != 0);
    assert_null(strstr(text, "SECRET"));
    for (unsigned way = KWAY_BESIDE; way <= KWAY_STOPPED; way++) {
        assert_int_equal(kobstacles_find(NULL, &r->m, &r->set, way), blocked & way);
    }
}

static void unclean_elections_in_the_file_of_a_broker(void **state)
{
    struct rig *r = *state;
    r->set.topic.unclean_election = r->set.is_controller = true;
    expect(r, 0, NULL);
    r->set.is_controller = false;
    expect(r, 0, "can allow such elections after a takeover");
}

static void features(void **state)
{
    struct rig *r = *state;
    for (enum kfeature f = 0; f < KFEATURES; f++) {
        set_level(r, kfeature_name(f), kfeatures_supported.levels[f]);
    }
    expect(r, 0, NULL);
    set_level(r, "future.version", 1);
    expect(r, BOTH, "features.sh --bootstrap-server two:39092 disable --feature future.version\n");
    add_broker(r, 2, "::1", 3, false);
    expect(r, BOTH, "server '[::1]:39092' --command-config client.properties disable");
    set_level(r, "future.version", 0);
    set_level(r, "group.version", 2);
    expect(r, BOTH, " downgrade --feature group.version=1\n");
    set_level(r, "it's; new", 1);
    expect(r, BOTH, " disable --feature 'it'\\''s; new'\n");
}

static void the_cluster(void **state)
{
    struct rig *r = *state;
    set_level(r, KRAFT_LEVEL_FEATURE, KRAFT_LEVEL_3_9 - 1);
    expect(r, KWAY_BESIDE, " upgrade --metadata 3.9\n");
    set_level(r, KRAFT_LEVEL_FEATURE, KRAFT_LEVEL_3_9);
    r->m.zk_migration = KRAFT_ZK_POST_MIGRATION;
    expect(r, 0, NULL);
    r->m.zk_migration = KRAFT_ZK_MIGRATION;
    expect(r, BOTH, "a migration from ZooKeeper is under way");
    r->m.zk_migration = KRAFT_ZK_NONE;
    struct kraft_record token = kraft_record_of(KRAFT_TOKEN_RECORD);
    token.token.owner = SLICE_LIT("User:alice");
    token.token.token_id = SLICE_LIT("x1");
    apply(r, &token);
    expect(r, 0, "will refuse the delegation token x1 of User:alice");
    r->set.token_key = arena_fmt(&r->set.mem, "SECRET");
    expect(r, 0, NULL);
}

static void settings(void **state)
{
    static const struct {
        long type;
        const char *name, *key, *value;
        unsigned blocked;
        const char *says;
    } cases[] = {
        {KRAFT_OF_TOPIC, "t", "retention.ms", "5", 0, NULL},
        {KRAFT_OF_TOPIC, "t", "cleanup.policy", "", 0, NULL},
        {KRAFT_OF_TOPIC, "t", "remote.storage.enable", " TRUE", BOTH, "DELETES"},
        {KRAFT_OF_TOPIC, "t", "remote.storage.enable", "false", 0, NULL},
        {KRAFT_OF_TOPIC, "t", "remote.log.delete.on.disable", "true", 0, NULL},
        {KRAFT_OF_TOPIC, "t", "local.retention.ms", "5", 0, NULL},
        {KRAFT_OF_TOPIC, "t", "retention.ms", "-7", BOTH, "--topic t --delete-config retention.ms"},
        {KRAFT_OF_TOPIC, "t", "preallocate", "true", 0, "WARN topic t: preallocate"},
        {KRAFT_OF_TOPIC, "t", "preallocate", "false", 0, NULL},
        {KRAFT_OF_TOPIC, "t", "new.key", "1", 0, "no such key"},
        {KRAFT_OF_BROKER, "", "log.retention.ms", "5", 0, NULL},
        {KRAFT_OF_BROKER, "", "num.io.threads", "many", 0, NULL},
        {KRAFT_OF_BROKER, "", "max.connections", "many", BOTH, "--broker-defaults --delete-config"},
        {KRAFT_OF_BROKER, "", "metric.reporters", "a.B", 0, "Java classes cannot be loaded"},
        {KRAFT_OF_BROKER, "", "plugin.password", "SECRET", 0, "no such key"},
        {KRAFT_OF_BROKER, "1", "listener.name.a.ssl.key.password", "SECRET", 0, NULL},
        {KRAFT_OF_BROKER, "1", "listener.name.a.max.connections", "9", 0, NULL},
        {KRAFT_OF_BROKER, "1", "listener.name.a.plain.sasl.jaas.config", "SECRET", BOTH,
         "only from"},
        {KRAFT_OF_BROKER, "1", "listener.name.a.principal.builder.class", "a.B", BOTH,
         "Java class"},
        {KRAFT_OF_BROKER, "1", "listener.name.a.ssl.client.auth", "required", BOTH, "--broker 1 "},
        {KRAFT_OF_BROKER, "2", "listeners", "A://:1", KWAY_STOPPED, "--broker 2 "},
        {KRAFT_OF_BROKER, "3", "listeners", "A://:1", 0, NULL},
        {KRAFT_OF_GROUP, "g", "share.auto.offset.reset", "earliest", 0, NULL},
        {KRAFT_OF_GROUP, "g", "streams.num.standby.replicas", "1", 0, NULL},
        {KRAFT_OF_GROUP, "g", "future.key", "1", 0, "WARN group g: future"},
        {KRAFT_OF_CLIENT_METRICS, "all", "interval.ms", "9", 0, "WARN the subscription all"},
    };
    struct rig *r = *state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        store(r, (int8_t)cases[i].type, cases[i].name, cases[i].key, cases[i].value);
        expect(r, cases[i].blocked, cases[i].says);
        store(r, (int8_t)cases[i].type, cases[i].name, cases[i].key, NULL);
    }
}

static void only_a_broker_needs_a_store(void **state)
{
    static const struct kremote_settings remote = {.kind = KREMOTE_FOLDER};
    struct rig *r = *state;
    store(r, KRAFT_OF_TOPIC, "t", "remote.storage.enable", "true");
    expect(r, BOTH, "has no store");
    r->set.is_broker = false;
    expect(r, 0, NULL);
    r->set.is_broker = true;
    r->set.remote = &remote;
    expect(r, 0, NULL);
}

static void a_range_of_hosts_that_kafka_ignores(void **state)
{
    struct rig *r = *state;
    struct kraft_record record = kraft_record_of(KRAFT_ACL_RECORD);
    record.acl = (struct acl_record){{{1}},        KACL_TOPIC,          SLICE_LIT("t"),
                                     KACL_LITERAL, SLICE_LIT("User:a"), SLICE_LIT("10.0.0.0/8"),
                                     KACL_READ,    KACL_ALLOW};
    apply(r, &record);
    expect(r, 0, NULL);
    set_level(r, KRAFT_LEVEL_FEATURE, KRAFT_LEVEL_3_9);
    expect(r, 0, "WARN the ACL for User:a on Topic t will apply to the hosts 10.0.0.0/8");
}

static void an_acl_for_a_group_that_kafka_ignores(void **state)
{
    struct rig *r = *state;
    struct kraft_record record = kraft_record_of(KRAFT_ACL_RECORD);
    record.acl = (struct acl_record){
        {{1}},          KACL_TOPIC, SLICE_LIT("t"), KACL_LITERAL, SLICE_LIT("Group:a"),
        SLICE_LIT("*"), KACL_READ,  KACL_ALLOW};
    apply(r, &record);
    expect(r, 0, NULL);
    ksettings_set(&r->set, SLICE_LIT("sasl.oauthbearer.groups.claim.name"), SLICE_LIT("groups"));
    expect(r, 0, "WARN the ACL for Group:a on Topic t will apply to the tokens with this group");
}

static void groups_that_a_key_has_turned_on(void **state)
{
    enum { LEVEL_4_0 = 25, LEVEL_4_2 = 29 };
    struct rig *r = *state;
    r->set.has_consumer_protocol = true;
    set_level(r, KRAFT_LEVEL_FEATURE, KRAFT_LEVEL_3_9);
    expect(r, 0, NULL);
    ksettings_set(&r->set, SLICE_LIT("group.coordinator.rebalance.protocols"),
                  SLICE_LIT("classic,consumer"));
    expect(r, BOTH, "the consumer protocol in Kafka 3.9");
    set_level(r, KRAFT_LEVEL_FEATURE, LEVEL_4_0);
    expect(r, 0, NULL);

    struct kraft_record record = kraft_record_of(KRAFT_TOPIC_RECORD);
    record.topic.name = SLICE_LIT("__share_group_state");
    record.topic.topic_id.bytes[0] = 1;
    apply(r, &record);
    expect(r, BOTH, "topics.sh --bootstrap-server two:39092 --delete --topic __share_group_state");
    set_level(r, KRAFT_LEVEL_FEATURE, LEVEL_4_2);
    expect(r, 0, NULL);
    ksettings_set(&r->set, SLICE_LIT("group.share.enable"), SLICE_LIT("True"));
    expect(r, BOTH, " upgrade --feature share.version=1\n");
    set_level(r, "share.version", 1);
    expect(r, 0, NULL);
    set_level(r, "share.version", 0);
    set_level(r, KRAFT_LEVEL_FEATURE, LEVEL_4_2 + 1);
    expect(r, 0, NULL);
}

static void many_warnings_hide_no_obstacle(void **state)
{
    struct rig *r = *state;
    for (int i = 0; i < 100; i++) {
        char name[16];
        snprintf(name, sizeof(name), "t%d", i);
        store(r, KRAFT_OF_TOPIC, name, "preallocate", "true");
    }
    store(r, KRAFT_OF_TOPIC, "z", "remote.storage.enable", "true");
    expect(r, BOTH, "WARN 80 more settings will have no effect\nERROR obstacle: topic z");
    assert_int_equal(r->lines, 22);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(features, begin, end),
        cmocka_unit_test_setup_teardown(unclean_elections_in_the_file_of_a_broker, begin, end),
        cmocka_unit_test_setup_teardown(the_cluster, begin, end),
        cmocka_unit_test_setup_teardown(settings, begin, end),
        cmocka_unit_test_setup_teardown(only_a_broker_needs_a_store, begin, end),
        cmocka_unit_test_setup_teardown(a_range_of_hosts_that_kafka_ignores, begin, end),
        cmocka_unit_test_setup_teardown(an_acl_for_a_group_that_kafka_ignores, begin, end),
        cmocka_unit_test_setup_teardown(groups_that_a_key_has_turned_on, begin, end),
        cmocka_unit_test_setup_teardown(many_warnings_hide_no_obstacle, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
