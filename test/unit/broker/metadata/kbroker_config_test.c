// SPDX-License-Identifier: Apache-2.0
//
// Settings at run time: what may be changed, what takes effect, and what DescribeConfigs tells.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/metadata/broker_config.h"
#include "broker/server/parts.h"
#include "test/support/kbroker_rig.h"

enum { SET = KCONFIG_SET, TOPIC = KCONFIG_OF_TOPIC, BROKER = KCONFIG_OF_BROKER };

struct world {
    struct krig *r;
    uint32_t conn;
    struct buf log;
};

static void keep_line(void *log, enum log_level level, const char *line)
{
    (void)level;
    buf_fmt(log, "%s\n", line);
}

static void begin(struct world *w, const char *properties)
{
    *w = (struct world){.r = krig_new(properties)};
    w->r->b->env->log = (struct logger){.write = keep_line, .ctx = &w->log, .level = LOG_WARN};
    krig_topic(w->r, "t", 1);
    w->conn = krig_connect(w->r);
    while (w->r->asks_n) {
        krig_drop_ask(w->r);
    }
}

static void end(struct world *w)
{
    krig_free(&w->r);
    buf_fini(&w->log);
}

static bool has_logged(struct world *w, const char *text)
{
    return strstr(arena_fmt(&w->r->mem, "%.*s", SLICE_ARG(w->log)), text) != NULL;
}

// The cluster has these settings for a broker: KEY=VALUE, separated by blanks.
static void store(struct world *w, const char *broker, const char *pairs)
{
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_ENTITY);
    struct kcluster_topic *t = arena_zalloc(&n->mem, sizeof(*t));
    struct kcluster_setting *all = arena_zalloc(&n->mem, 16 * sizeof(*all));
    *t = (struct kcluster_topic){.name = slice_str(arena_fmt(&n->mem, "brokers/%s", broker)),
                                 .settings = all,
                                 .settings_version = 1};
    for (struct slice rest = arena_copy(&n->mem, slice_str(pairs)); rest.n;) {
        struct slice value = ksetting_next_word(&rest, ' '), key = ksetting_next_word(&value, '=');
        all[t->settings_n++] = (struct kcluster_setting){key, value};
    }
    n->topic = t;
    krig_tell(w->r, n);
    krig_turn(w->r);
}

// Only validates one change. value NULL: the key is deleted.
static int16_t try(struct world *w, int8_t type, const char *name, const char *key,
                   const char *value)
{
    struct incremental_alter_configs_request_config c = {
        slice_str(key), value ? SET : KCONFIG_DELETE, slice_str(value)};
    struct incremental_alter_configs_request_resource of = {
        .resource_type = type, .resource_name = slice_str(name), .configs = &c, .configs_n = 1};
    struct incremental_alter_configs_request q = {
        .resources = &of, .resources_n = 1, .validate_only = true};
    krig_ask(w->r, w->conn, KAPI_incremental_alter_configs, 1, 1, &q);
    const struct incremental_alter_configs_response *a =
        krig_answer(w->r, w->conn, KAPI_incremental_alter_configs, 1, 1);
    return a->responses->error_code;
}

// "VALUE SOURCE TYPE" and " NAME=VALUE/SOURCE" for each synonym; "" if the key is not described.
static const char *described(struct world *w, int8_t type, const char *name, const char *key)
{
    struct slice keys[] = {slice_str(key), slice_str(key)};
    struct describe_configs_request_resource of = {.resource_type = type,
                                                   .resource_name = slice_str(name),
                                                   .configuration_keys = keys,
                                                   .configuration_keys_n = 2};
    struct describe_configs_request q = {
        .resources = &of, .resources_n = 1, .include_synonyms = true};
    krig_ask(w->r, w->conn, KAPI_describe_configs, 4, 1, &q);
    const struct describe_configs_response *a =
        krig_answer(w->r, w->conn, KAPI_describe_configs, 4, 1);
    const struct describe_configs_response_config *c = a->results->configs;
    assert_in_range(a->results->configs_n, 0, 1);
    if (!a->results->configs_n) {
        return "";
    }
    struct slice none = c->is_sensitive ? SLICE_LIT("(sensitive)") : SLICE_LIT("(null)");
    struct slice value = c->value.p ? c->value : none;
    char *text =
        arena_fmt(&w->r->mem, "%.*s %d %d", SLICE_ARG(value), c->config_source, c->config_type);
    for (int32_t i = 0; i < c->synonyms_n; i++) {
        text = arena_fmt(&w->r->mem, "%s %.*s=%.*s/%d", text, SLICE_ARG(c->synonyms[i].name),
                         SLICE_ARG(c->synonyms[i].value), c->synonyms[i].source);
    }
    return text;
}

static void test_sources(void **state)
{
    (void)state;
    static const struct {
        int8_t type;
        const char *name, *key, *told;
    } cases[] = {
        {BROKER, "7", "log.retention.hours",
         "72 4 3 log.retention.hours=72/4 log.retention.hours=168/5"},
        {BROKER, "7", "log.retention.minutes", "(null) 5 3"},
        {BROKER, "7", "log.retention.ms", "259200000 5 5"},
        {BROKER, "7", "log.roll.ms", "5 3 5 log.roll.ms=5/3 log.roll.hours=168/5"},
        {BROKER, "7", "num.io.threads",
         "2 2 3 num.io.threads=2/2 num.io.threads=3/3 num.io.threads=4/4 num.io.threads=8/5"},
        {BROKER, "7", "leader.replication.throttled.rate",
         "100 2 5 leader.replication.throttled.rate=100/2 "
         "leader.replication.throttled.rate=9223372036854775807/5"},
        {BROKER, "7", "follower.replication.throttled.rate", ""},
        {BROKER, "7", "plugin.token", "(sensitive) 4 0 plugin.token=/4"},
        {BROKER, "7", "listener.name.x.ssl.key.password",
         "(sensitive) 4 9 listener.name.x.ssl.key.password=/4"},
        {BROKER, "7", "delete.topic.enable",
         "false 4 1 delete.topic.enable=FALSE/4 delete.topic.enable=true/5"},
        {BROKER, "", "my.password", "(sensitive) 3 0 my.password=/3"},
        {BROKER, "", "num.io.threads", "3 3 3 num.io.threads=3/3"},
        {BROKER, "", "min.insync.replicas", ""},
        {TOPIC, "t", "min.insync.replicas",
         "1 4 3 min.insync.replicas=1/4 min.insync.replicas=1/5"},
        {TOPIC, "t", "segment.ms", "5 3 5 log.roll.ms=5/3 log.roll.hours=168/5"},
    };
    struct world w;
    begin(&w, "log.retention.hours=72\nmin.insync.replicas=1\ndelete.topic.enable=FALSE\n");
    // The rig would not start with these, since they get warnings.
    ksettings_set(&w.r->set, SLICE_LIT("num.io.threads"), SLICE_LIT("4"));
    ksettings_set(&w.r->set, SLICE_LIT("plugin.token"), SLICE_LIT("secret"));
    ksettings_set(&w.r->set, SLICE_LIT("listener.name.x.ssl.key.password"), SLICE_LIT("secret"));
    store(&w, "<default>", "num.io.threads=3 log.roll.ms=5 my.password=secret");
    store(&w, "7", "num.io.threads=2 leader.replication.throttled.rate=100");
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        assert_string_equal(described(&w, cases[i].type, cases[i].name, cases[i].key),
                            cases[i].told);
    }
    assert_true(has_logged(&w, "brokers/7: the stored key num.io.threads has no effect"));
    assert_false(has_logged(&w, "secret"));
    end(&w);
}

static void test_stored_values_take_effect(void **state)
{
    (void)state;
    struct world w;
    begin(&w, "max.connections=50\n");
    store(&w, "<default>",
          "max.connections.per.ip=0 max.connections.per.ip.overrides=127.0.0.1:9 "
          "max.connections=40 producer.id.expiration.ms=5 "
          "transaction.partition.verification.enable=false");
    store(&w, "7", "max.connections=30 listener.name.plaintext.max.connections=20");
    const struct ksettings *l = w.r->b->set;
    assert_int_equal(l->connections_max, 30);
    assert_int_equal(l->listeners[0].connections_max, 20);
    assert_int_equal(l->connections_per_ip_max, 0);
    assert_int_equal(w.r->b->set->producer_expiration_ms, 5);
    assert_false(w.r->b->set->txn_verification);
    assert_false(has_logged(&w, "no effect"));
    store(&w, "7", "");
    store(&w, "<default>", "");
    assert_int_equal(w.r->b->set->connections_max, 50);
    end(&w);
}

// Earlier releases and other programs have stored them.
static void test_wrong_stored_values(void **state)
{
    (void)state;
    struct world w;
    begin(&w, "");
    store(&w, "7",
          "log.retention.ms=0 message.max.bytes=5 log.cleanup.policy=shrink num.partitions=9 "
          "log.cleaner.io.max.bytes.per.second=fast");
    assert_int_equal(w.r->b->set->topic.retention_ms, 604800000);
    assert_int_equal(w.r->b->set->topic.cleanup, KCLEANUP_DELETE);
    assert_int_equal(w.r->b->set->topic.max_message_bytes, 5);
    assert_string_equal(described(&w, BROKER, "7", "num.partitions"), "1 5 3 num.partitions=1/5");
    assert_true(has_logged(&w, "log.retention.ms has no effect: would delete all records"));
    // They prevent no other change, and can be written back and deleted.
    assert_int_equal(try(&w, BROKER, "7", "message.max.bytes", "6"), KERR_NONE);
    assert_int_equal(try(&w, BROKER, "7", "log.cleaner.io.max.bytes.per.second", "fast"),
                     KERR_NONE);
    assert_int_equal(try(&w, BROKER, "7", "num.partitions", NULL), KERR_NONE);
    end(&w);
}

static void test_changes_of_brokers(void **state)
{
    (void)state;
    static const struct {
        const char *key, *value;
        bool is_taken;
    } cases[] = {
        {"max.connections.per.ip", "2", true},
        {"max.connections.per.ip", "0", false},
        {"max.connections.per.ip.overrides", "[::1]:3,a.example:0", true},
        {"max.connections.per.ip.overrides", "a", false},
        {"listener.name.plaintext.max.connections", "5", true},
        {"listener.name.plaintext.max.connections", "few", false},
        {"listener.name.plaintext.log.retention.ms", "5", false},
        {"listener.name.plaintext.ssl.key.password", "secret", false},
        {"num.io.threads", "4", true},
        {"num.io.threads", "many", false},
        {"log.cleaner.io.max.bytes.per.second", "1000", false}, // a limit that would not hold
        {"socket.send.buffer.bytes", "1", false},
        {"log.retention.hours", "1", false},
        {"log.retention.ms", "0", false},
        {"log.cleaner.min.compaction.lag.ms", "100", true},
        {"log.cleaner.min.compaction.lag.ms", "101", false},
        {"log.preallocate", "true", true},
        {"create.topic.policy.class.name", "Own", false},
        {"my.plugin.key", "1", true},
    };
    struct world w;
    begin(&w, "log.cleaner.max.compaction.lag.ms=100\n");
    for (size_t i = 0; i < 2 * sizeof(cases) / sizeof(*cases); i++) {
        int16_t error = try(&w, BROKER, i % 2 ? "7" : "", cases[i / 2].key, cases[i / 2].value);
        if (error != (cases[i / 2].is_taken ? KERR_NONE : KERR_INVALID_REQUEST)) {
            fail_msg("%s=%s: error %d", cases[i / 2].key, cases[i / 2].value, error);
        }
    }
    store(&w, "7", "max.connections.per.ip=0 max.connections.per.ip.overrides=127.0.0.1:9");
    assert_int_equal(try(&w, BROKER, "7", "max.connections.per.ip.overrides", NULL),
                     KERR_INVALID_REQUEST);
    end(&w);
}

static void test_changes_of_topics(void **state)
{
    (void)state;
    struct world w;
    begin(&w, "log.cleaner.max.compaction.lag.ms=100\n");
    assert_int_equal(try(&w, TOPIC, "t", "min.compaction.lag.ms", "100"), KERR_NONE);
    assert_int_equal(try(&w, TOPIC, "t", "min.compaction.lag.ms", "101"), KERR_INVALID_CONFIG);
    assert_int_equal(try(&w, TOPIC, "t", "message.format.version", "0.10.2-IV0"), KERR_NONE);
    assert_int_equal(try(&w, TOPIC, "t", "message.format.version", "7"), KERR_INVALID_CONFIG);

    struct kcluster_setting stored[] = {{SLICE_LIT("min.compaction.lag.ms"), SLICE_LIT("500")}};
    krig_topic_with(
        w.r, &(struct kcluster_topic){
                 .name = SLICE_LIT("old"), .partitions_n = 1, .settings = stored, .settings_n = 1});
    assert_int_equal(try(&w, TOPIC, "old", "retention.ms", "5"), KERR_NONE);
    assert_int_equal(try(&w, TOPIC, "old", "min.compaction.lag.ms", "400"), KERR_INVALID_CONFIG);
    end(&w);
}

// The sanitizer finds a value that overflows a time or a size.
static void test_greatest_values(void **state)
{
    (void)state;
    struct buf text = {0};
    buf_fmt(&text, "remote.log.storage.system.enable=true\nrsm.config.storage.root=/store\n");
    for (const struct ksetting *k = ksettings_rows; k < ksettings_rows + ksettings_n; k++) {
        if (k->type == KSETTING_LONG && *k->key &&
            !(k->flags & (KSETTING_IGNORED | KSETTING_OAUTH))) {
            buf_fmt(&text, "%s=%lld\n", k->key, (long long)k->hi);
        }
    }
    buf_put_u8(&text, 0);
    struct world w;
    begin(&w, (char *)text.p);
    assert_int_equal(krig_produce(w.r, w.conn, "t", "a")->error_code, KERR_NONE);
    krig_pass_ms(w.r, 3600000);
    assert_int_equal(krig_produce(w.r, w.conn, "t", "b")->base_offset, 1);
    end(&w);
    buf_fini(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_sources),
        cmocka_unit_test(test_stored_values_take_effect),
        cmocka_unit_test(test_wrong_stored_values),
        cmocka_unit_test(test_changes_of_brokers),
        cmocka_unit_test(test_changes_of_topics),
        cmocka_unit_test(test_greatest_values),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
