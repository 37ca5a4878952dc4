// SPDX-License-Identifier: Apache-2.0
//
// The small parts of the broker: names, timers, settings, znodes.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/rng.h"
#include "broker/base/names.h"
#include "broker/base/timers.h"
#include "broker/cluster/znodes.h"
#include "broker/server/settings.h"

static void test_names(void **state)
{
    (void)state;
    enum { N = 500 };
    static struct {
        struct kname name;
        char text[12];
        bool in;
    } all[N];
    struct knames t;
    struct rng rng = {1};
    size_t in = 0;
    knames_init(&t, 42);
    for (int i = 0; i < N; i++) {
        snprintf(all[i].text, sizeof(all[i].text), "%d", i);
        all[i].name.name = slice_str(all[i].text);
    }
    for (int round = 0; round < 20000; round++) {
        size_t i = (size_t)rng_below(&rng, N);
        assert_ptr_equal(knames_get(&t, all[i].name.name), all[i].in ? &all[i].name : NULL);
        if (all[i].in) {
            knames_del(&t, &all[i].name);
        } else {
            knames_put(&t, &all[i].name);
        }
        all[i].in = !all[i].in;
        in += all[i].in ? 1 : (size_t)-1;
        assert_int_equal(t.n, in);
    }
    size_t at = 0, seen = 0;
    while (knames_next(&t, &at)) {
        seen++;
    }
    assert_int_equal(seen, in);
    knames_fini(&t);
}

static void test_timers(void **state)
{
    (void)state;
    enum { N = 200 };
    static struct ktimer all[N];
    struct ktimers t = {0};
    struct rng rng = {7};
    for (int round = 0; round < 5000; round++) {
        struct ktimer *x = &all[rng_below(&rng, N)];
        if (rng_chance(&rng, 1, 3)) {
            ktimers_clear(&t, x);
        } else {
            ktimers_set(&t, x, (struct mono){(int64_t)rng_below(&rng, 1000)});
        }
    }
    size_t set = 0, due = 0;
    for (int i = 0; i < N; i++) {
        set += all[i].place != 0;
    }
    int64_t last = 0;
    struct mono next;
    while (ktimers_next(&t, &next)) {
        assert_null(ktimers_due(&t, (struct mono){next.ns - 1}));
        struct ktimer *x = ktimers_due(&t, next);
        assert_non_null(x);
        assert_int_equal(x->place, 0);
        assert_true(x->at.ns >= last);
        last = x->at.ns;
        due++;
    }
    assert_int_equal(due, set);
    ktimers_fini(&t);
}

// ---- settings

static enum err read(struct ksettings *s, const char *text, struct buf *warnings, struct buf *why)
{
    buf_clear(warnings);
    buf_clear(why);
    ksettings_init(s);
    enum err e = ksettings_parse(s, "f", slice_str(text), why);
    e = e ? e : ksettings_finish(s, warnings, why);
    buf_put_u8(warnings, 0);
    buf_put_u8(why, 0);
    return e;
}

static void test_settings(void **state)
{
    (void)state;
    struct ksettings s;
    struct buf warnings = {0}, why = {0};
    assert_int_equal(read(&s,
                          "broker.id=3\nlog.retention.hours=2\nlog.retention.minutes=5\n"
                          "log.dirs=/a, /b\nnum.io.threads=8\nlog.retenton.ms=1\n"
                          "listeners=PLAINTEXT://:9092,OUT://[::1]:9094\n"
                          "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OUT:PLAINTEXT\n"
                          "advertised.listeners=OUT://kafka.example:19094\n",
                          &warnings, &why),
                     ERR_OK);
    assert_int_equal(s.broker_id, 3);
    assert_int_equal(s.topic.retention_ms, 300000); // the finer unit counts
    assert_int_equal(s.dirs_n, 2);
    assert_string_equal(s.dirs[1], "/b");
    assert_string_equal((char *)warnings.p,
                        "f:6: log.retenton.ms has no effect: Kafka has no such key\n");
    assert_int_equal(s.listeners_n, 2);
    assert_string_equal(s.listeners[0].advertised_host, "");
    assert_string_equal(s.listeners[1].host, "::1");
    assert_string_equal(s.listeners[1].advertised_host, "kafka.example");
    assert_int_equal(s.listeners[1].advertised_port, 19094);
    ksettings_fini(&s);
    buf_fini(&warnings);
    buf_fini(&why);
}

static void test_settings_without_effect(void **state)
{
    (void)state;
    struct ksettings s;
    struct buf warnings = {0}, why = {0};
    assert_int_equal(read(&s,
                          "node.id=5\nssl.keystore.location=/k\nmetrics.num.samples=2\n"
                          "metric.reporters=\nmax.connections.per.ip=2147483647\n"
                          "confluent.a=1\nconfluent.b=2\nmax.connections.per.ip=9\n"
                          "LOG.DIRS=/x\nlog_retention_ms=5\nbroker.rack=Z\xfcrich\n",
                          &warnings, &why),
                     ERR_OK);
    assert_int_equal(s.broker_id, 5);
    assert_string_equal(s.rack, "Z\xc3\xbcrich");
    assert_string_equal(
        (char *)warnings.p,
        "f:6: confluent.a has no effect: it belongs to Confluent's additions to Kafka\n"
        "f:8: max.connections.per.ip has no effect: connections are only counted together, by "
        "max.connections\n"
        "f:9: LOG.DIRS has no effect: Kafka has no such key; it is written log.dirs\n"
        "f:10: log_retention_ms has no effect: Kafka has no such key; it is written "
        "log.retention.ms\n");
    buf_clear(&why);
    ksettings_fmt_changed(&s, &why);
    buf_put_u8(&why, 0);
    assert_string_equal((char *)why.p,
                        "broker.id=5\nbroker.rack=Z\xc3\xbcrich\nssl.keystore.location=/k\n");
    ksettings_fini(&s);
    buf_fini(&warnings);
    buf_fini(&why);
}

static void test_wrong_settings(void **state)
{
    (void)state;
    static const struct {
        const char *text, *why;
    } cases[] = {
        {"num.partitions=0\n",
         "f:1: num.partitions=0: must be a whole number from 1 to 2147483647"},
        {"\nauto.create.topics.enable=yes\n",
         "f:2: auto.create.topics.enable=yes: must be true or false"},
        {"log.cleanup.policy=delete,shrink\n",
         "f:1: log.cleanup.policy=delete,shrink: must be delete, compact, or compact,delete"},
        {"process.roles=broker,controller\n",
         "f:1: process.roles=broker,controller asks for KRaft mode; this broker coordinates "
         "through "
         "zookeeper.connect; take the line out to start without it"},
        {"listeners=A://:9093\nlistener.security.protocol.map=A:TLS\n",
         "listener.security.protocol.map: A has TLS; there are PLAINTEXT, SSL, SASL_PLAINTEXT and "
         "SASL_SSL"},
        {"authorizer.class.name=org.example.Own\n",
         "authorizer.class.name=org.example.Own: a Java class cannot be loaded; there is "
         "kafka.security.authorizer.AclAuthorizer"},
        {"listener.name.a.principal.builder.class=Own \n",
         "f:1: listener.name.a.principal.builder.class=Own asks for a Java class that decides who "
         "a client is; take the line out to start without it"},
        {"listener.name.a.plain.sasl.server.callback.handler.class=Ldap\n",
         "f:1: listener.name.a.plain.sasl.server.callback.handler.class=Ldap asks for a Java class "
         "that decides who gets in; take the line out to start without it"},
        {"listeners=SSL://:1,PLAINTEXT://:2\nssl.principal.mapping.rules=DEFAULT, RULE:(a//\n",
         "ssl.principal.mapping.rules has a rule that cannot be read, from here on: RULE:(a//"},
        {"listeners=SSL://:9093\n",
         "listeners: none has the protocol PLAINTEXT, with which brokers connect to each other; "
         "set inter.broker.listener.name=SSL"},
        {"listeners=SSL://:9093\nsecurity.inter.broker.protocol=SSL\n",
         "listeners: SSL needs a certificate: set ssl.keystore.location to a PEM or PKCS12 file "
         "with the private key and its certificate, or ssl.keystore.key and "
         "ssl.keystore.certificate.chain"},
        {"listeners=PLAINTEXT:9092\n", "listeners: PLAINTEXT:9092: must be NAME://host:port"},
        {"advertised.listeners=PLAINTEXT://0.0.0.0:9092\n",
         "advertised.listeners: nobody can connect to 0.0.0.0; name this machine"},
    };
    struct buf warnings = {0}, why = {0};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct ksettings s;
        assert_true(read(&s, cases[i].text, &warnings, &why) != ERR_OK);
        assert_string_equal((char *)why.p, cases[i].why);
        ksettings_fini(&s);
    }
    buf_fini(&warnings);
    buf_fini(&why);
}

static void test_topic_settings(void **state)
{
    (void)state;
    struct ksettings s;
    struct buf warnings = {0}, why = {0}, text = {0};
    assert_int_equal(read(&s, "", &warnings, &why), ERR_OK);
    const struct ksetting *k = ktopic_setting_find(SLICE_LIT("cleanup.policy"));
    assert_true(ktopic_conf_set(&s.topic, k, SLICE_LIT("delete,compact"), &why));
    ktopic_conf_fmt(&s.topic, k, &text);
    assert_true(slice_eq_str(buf_slice(&text), "compact,delete"));
    buf_clear(&text);
    ktopic_conf_fmt(&s.topic, ktopic_setting_find(SLICE_LIT("message.timestamp.type")), &text);
    assert_true(slice_eq_str(buf_slice(&text), "CreateTime"));
    assert_null(ktopic_setting_find(SLICE_LIT("cleanup")));
    assert_false(ktopic_conf_set(&s.topic, ktopic_setting_find(SLICE_LIT("retention.ms")),
                                 SLICE_LIT("1d"), &why));
    ksettings_fini(&s);
    buf_fini(&warnings);
    buf_fini(&why);
    buf_fini(&text);
}

// ---- znodes, as Kafka 3.6.2 writes them

static void test_topic_znodes(void **state)
{
    (void)state;
    struct arena a = {0};
    struct kcluster_topic t = {0};
    struct kcluster_partition p = {0};
    assert_true(kznode_get_topic(
        SLICE_LIT("{\"removing_replicas\":{},\"partitions\":{\"1\":[3,1],\"0\":[2]},"
                  "\"topic_id\":\"RY-tpM8URR-fWfZisefzsA\",\"adding_replicas\":{},\"version\":3}"),
        &a, &t));
    assert_int_equal(t.partitions_n, 2);
    assert_int_equal(t.partitions[0].replicas[0], 2);
    assert_int_equal(t.partitions[1].replicas[1], 1);
    assert_int_equal(t.id[0], 0x45);
    struct buf b = {0};
    kznode_put_topic(&b, &t);
    assert_true(slice_eq_str(buf_slice(&b), "{\"partitions\":{\"0\":[2],\"1\":[3,1]},\"topic_id\":"
                                            "\"RY-tpM8URR-fWfZisefzsA\",\"adding_replicas\":{},"
                                            "\"removing_replicas\":{},\"version\":3}"));
    // A partition number beyond their count, and other text.
    assert_false(kznode_get_topic(SLICE_LIT("{\"partitions\":{\"7\":[1]}}"), &a, &t));
    assert_false(kznode_get_topic(SLICE_LIT("x"), &a, &t));
    assert_true(kznode_get_state(SLICE_LIT("{\"controller_epoch\":1,\"leader\":2,\"version\":1,"
                                           "\"leader_epoch\":5,\"isr\":[2,3,1]}"),
                                 &a, &p));
    assert_int_equal(p.leader, 2);
    assert_int_equal(p.leader_epoch, 5);
    assert_int_equal(p.isr_n, 3);
    buf_fini(&b);
    arena_fini(&a);
}

static void test_other_znodes(void **state)
{
    (void)state;
    struct arena a = {0};
    struct buf b = {0};
    struct kcluster_broker broker = {0}, again = {0};
    assert_true(kznode_get_broker(
        SLICE_LIT("{\"listener_security_protocol_map\":{\"PLAINTEXT\":\"PLAINTEXT\"},\"endpoints\":"
                  "[\"PLAINTEXT://h:9092\",\"IN://[::1]:9\"],\"jmx_port\":-1,\"host\":\"h\","
                  "\"port\":9092,\"version\":4,\"rack\":\"r \\\"1\\\"\"}"),
        &a, &broker));
    assert_int_equal(broker.endpoints_n, 2);
    assert_true(slice_eq_str(broker.rack, "r \"1\""));
    kznode_put_broker(&b, &broker, 5);
    assert_true(kznode_get_broker(buf_slice(&b), &a, &again));
    assert_true(slice_eq_str(again.endpoints[1].host, "::1"));
    assert_int_equal(again.endpoints[1].port, 9);
    assert_true(slice_eq(again.rack, broker.rack));
    assert_int_equal(kznode_get_producer_ids(SLICE_LIT("")), 0);
    assert_int_equal(kznode_get_producer_ids(SLICE_LIT("{\"version\":1,\"broker\":1,"
                                                       "\"block_start\":\"5000\",\"block_end\":"
                                                       "\"5999\"}")),
                     6000);
    assert_int_equal(kznode_get_producer_ids(SLICE_LIT("[]")), -1);
    b.n = 0;
    kznode_put_config_change(&b, "topics/", SLICE_LIT("t1"));
    assert_true(slice_eq_str(buf_slice(&b), "{\"version\":2,\"entity_path\":\"topics/t1\"}"));
    struct buf changes = {0};
    kznode_put_isr_change(&changes, SLICE_LIT("t1"), 0);
    kznode_put_isr_change(&changes, SLICE_LIT("t2"), 3);
    b.n = 0;
    kznode_put_isr_changes(&b, buf_slice(&changes));
    assert_true(slice_eq_str(buf_slice(&b),
                             "{\"version\":1,\"partitions\":[{\"topic\":\"t1\",\"partition\":0},"
                             "{\"topic\":\"t2\",\"partition\":3}]}"));
    buf_fini(&changes);
    buf_fini(&b);
    arena_fini(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_names),
        cmocka_unit_test(test_timers),
        cmocka_unit_test(test_settings),
        cmocka_unit_test(test_wrong_settings),
        cmocka_unit_test(test_settings_without_effect),
        cmocka_unit_test(test_topic_settings),
        cmocka_unit_test(test_topic_znodes),
        cmocka_unit_test(test_other_znodes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
