// SPDX-License-Identifier: Apache-2.0
//
// server.properties with process.roles: the controllers, their listeners, and what is refused.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/config/jaas.h"
#include "broker/config/mode.h"
#include "broker/config/roles.h"

#define NODE       "node.id=1\ncontroller.listener.names=CONTROLLER\n"
#define BOOTSTRAP  "controller.quorum.bootstrap.servers=a:9093\n"
#define BROKER     "process.roles=broker\n" NODE BOOTSTRAP
#define CONTROLLER "process.roles=controller\n" NODE BOOTSTRAP "listeners=CONTROLLER://:9093\n"
#define COMBINED                                       \
    "process.roles=broker,controller\n" NODE BOOTSTRAP \
    "listeners=CONTROLLER://:9093,PLAINTEXT://:9092\n"
#define SECURE "listener.security.protocol.map=CONTROLLER:SASL_SSL,PLAINTEXT:PLAINTEXT\n"
#define PLAIN  "org.apache.kafka.common.security.plain.PlainLoginModule required "

struct reading {
    struct ksettings s;
    struct buf warnings, why;
};

static enum err read_with(struct reading *r, const char *text, const char *jaas)
{
    *r = (struct reading){0};
    ksettings_init(&r->s);
    ksettings_set_jaas(&r->s, "j", slice_str(jaas));
    enum err e = ksettings_parse(&r->s, "f", slice_str(text), &r->why);
    e = e ? e : ksettings_finish(&r->s, &r->warnings, &r->why);
    buf_put_u8(&r->warnings, 0);
    buf_put_u8(&r->why, 0);
    return e;
}

static void read_quietly(struct reading *r, const char *text, const char *jaas)
{
    enum err e = read_with(r, text, jaas);
    assert_string_equal((char *)r->why.p, "");
    assert_string_equal((char *)r->warnings.p, "");
    assert_int_equal(e, ERR_OK);
}

static void reading_fini(struct reading *r)
{
    ksettings_fini(&r->s);
    buf_fini(&r->warnings);
    buf_fini(&r->why);
}

static void the_keys_and_the_flag_decide_the_mode(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        enum kmode with_file, without_file, with_flag;
    } cases[] = {{"", KMODE_NONE, KMODE_EMBEDDED, KMODE_EMBEDDED},
                 {"zookeeper.connect=z\n", KMODE_ZOOKEEPER, KMODE_ZOOKEEPER, KMODE_EMBEDDED},
                 {BROKER, KMODE_QUORUM, KMODE_QUORUM, KMODE_NONE},
                 {CONTROLLER, KMODE_QUORUM, KMODE_QUORUM, KMODE_NONE},
                 {COMBINED "zookeeper.connect=z\n", KMODE_MOVING, KMODE_MOVING, KMODE_NONE}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct reading r;
        assert_int_equal(read_with(&r, cases[i].text, ""), ERR_OK);
        assert_int_equal(kmode_of(&r.s, false, true), cases[i].with_file);
        assert_int_equal(kmode_of(&r.s, false, false), cases[i].without_file);
        assert_int_equal(kmode_of(&r.s, true, true), cases[i].with_flag);
        assert_int_equal(kmode_of(&r.s, true, false), cases[i].with_flag);
        reading_fini(&r);
    }
}

static void a_combined_node_has_two_sets_of_listeners(void **state)
{
    (void)state;
    struct reading r;
    read_quietly(&r,
                 "process.roles=controller, broker\nnode.id=1\n" BOOTSTRAP
                 "controller.listener.names=second,CONTROLLER\n"
                 "listeners=CONTROLLER://:9093,PLAINTEXT://:9092,SECOND://h:9094\n"
                 "advertised.listeners=PLAINTEXT://b:1,CONTROLLER://c:2\n"
                 "controller.quorum.voters=1@c:2, 7@[::1]:3,8@CONTROLLER://d:4\n"
                 "log.dirs=/a,/b\nmax.connections=5\nmetrics.listener=http://:1\n",
                 "");
    const struct ksettings *s = &r.s, *q = s->quorum;
    assert_true(s->is_broker && s->is_controller);
    assert_int_equal(s->listeners_n, 1);
    assert_string_equal(s->listeners[s->inter].advertised_host, "b");
    assert_int_equal(q->listeners_n, 2);
    assert_string_equal(q->listeners[0].host, "h");
    assert_string_equal(q->listeners[0].advertised_host, "c"); // as a voter
    assert_string_equal(q->listeners[1].protocol, "PLAINTEXT");
    assert_int_equal(q->listeners[1].advertised_port, 2);
    assert_int_equal(q->connections_max, 5);
    assert_null(q->metrics.name);
    assert_true(ksettings_is_given(q, "broker.id"));
    assert_int_equal(s->voters_n, 3);
    assert_int_equal(s->voters[1].id, 7);
    assert_string_equal(s->voters[1].host, "::1");
    assert_string_equal(s->voters[2].host, "d");
    assert_int_equal(s->bootstrap_n, 1);
    assert_int_equal(s->bootstrap[0].id, -1);
    assert_int_equal(s->bootstrap[0].port, 9093);
    assert_string_equal(q->quorum_dir, "/a/reeve-quorum");
    assert_int_equal(s->topic.timestamp_after_max_ms, 3600000);
    assert_int_equal(s->session_ms, 9000);
    assert_int_equal(s->connect_ms, 60000);
    reading_fini(&r);
}

static void a_controller_has_its_own_tls_and_login(void **state)
{
    (void)state;
    struct reading r;
    read_quietly(&r,
                 CONTROLLER SECURE "metadata.log.dir=/m\nsasl.mechanism.controller.protocol=PLAIN\n"
                                   "listener.name.controller.sasl.enabled.mechanisms=PLAIN\n"
                                   "listener.name.controller.ssl.keystore.location=/k\n",
                 "KafkaServer {" PLAIN "username=x password=y;};\n"
                 "controller.KafkaServer {" PLAIN "username=node password=p user_node=p;};");
    const struct ksettings *q = r.s.quorum;
    assert_false(r.s.is_broker);
    assert_int_equal(r.s.listeners_n, 0);
    assert_string_equal(q->listeners[0].tls.key_store, "/k");
    assert_true(slice_eq_str(q->listeners[0].sasl.own.name, "node"));
    assert_true(slice_eq_str(ksasl_password(&q->listeners[0].sasl, SLICE_LIT("node")), "p"));
    assert_string_equal(r.s.quorum_dir, "/m/reeve-quorum");
    reading_fini(&r);
}

static void a_broker_needs_only_a_login_at_controllers(void **state)
{
    (void)state;
    struct reading r;
    read_quietly(&r,
                 BROKER SECURE "sasl.mechanism.controller.protocol=PLAIN\n"
                               "listener.name.controller.plain.sasl.jaas.config=" PLAIN
                               "username=node password=p;\n",
                 "");
    const struct ksettings *q = r.s.quorum;
    assert_false(r.s.is_controller);
    assert_int_equal(q->listeners_n, 1);
    assert_true(q->listeners[0].tls.is_on);
    assert_int_equal(q->listeners[0].sasl.own_mechanism, KSASL_PLAIN);
    assert_true(slice_eq_str(q->listeners[0].sasl.own.password, "p"));
    reading_fini(&r);
}

static void the_keys_of_controllers_need_roles(void **state)
{
    (void)state;
    struct reading r;
    assert_int_equal(read_with(&r, "controller.quorum.voters=x\nmetadata.log.dir=/m\n", ""),
                     ERR_OK);
    assert_string_equal((char *)r.warnings.p,
                        "f:1: controller.quorum.voters has no effect: it needs process.roles\n"
                        "f:2: metadata.log.dir has no effect: it needs process.roles\n");
    assert_true(r.s.is_broker && !r.s.is_controller);
    assert_null(r.s.quorum);
    assert_int_equal(r.s.topic.timestamp_after_max_ms, INT64_MAX);
    assert_int_equal(r.s.session_ms, 18000);
    reading_fini(&r);
}

static const struct {
    const char *text, *why; // why: a part of the message
} refused[] = {
    {"process.roles=zookeeper\n", "must be broker, controller, or broker,controller"},
    {"process.roles=broker\n", "process.roles needs node.id"},
    {"process.roles=broker\n" NODE, "needs controller.quorum.bootstrap.servers or"},
    {"process.roles=broker\nnode.id=1\n" BOOTSTRAP, "needs controller.listener.names"},
    {BROKER "controller.quorum.voters=1@a:1\n", "must not name node 1, which lacks"},
    {"process.roles=broker\n" NODE "controller.quorum.voters=2@a:0\n",
     "a controller whose port is not 0"},
    {BROKER "controller.quorum.bootstrap.servers=a:0\n", "a controller whose port is not 0"},
    {COMBINED "controller.quorum.voters=2@a:1\n", "must name node 1, which has"},
    {COMBINED "controller.quorum.voters=a:1\n", "must be id@host:port"},
    {COMBINED "controller.quorum.voters=1@a\n", "must be id@host:port"},
    {COMBINED "controller.quorum.voters=-1@a:1\n", "must be id@host:port"},
    {COMBINED "controller.quorum.bootstrap.servers=1@a:1\n", "must be host:port"},
    {COMBINED "listeners=PLAINTEXT://:9092\n", "listeners has no CONTROLLER"},
    {COMBINED "listeners=CONTROLLER://:1\n", "names none but those of controller"},
    {COMBINED "listeners=CONTROLLER://:1,PLAINTEXT://:1\n", "have the same port"},
    {COMBINED "listeners=CONTROLLER://:1,SSL://:2\n", "map does not name CONTROLLER"},
    {COMBINED "listener.security.protocol.map=PLAINTEXT:PLAINTEXT\n", "does not name CONTROLLER"},
    {BROKER "listener.security.protocol.map=PLAINTEXT:PLAINTEXT\n", "does not name CONTROLLER"},
    {BROKER "listeners=CONTROLLER://:1,PLAINTEXT://:2\n", "so it needs the role controller"},
    {CONTROLLER "listeners=CONTROLLER://:1,PLAINTEXT://:2\n", "so it needs the role broker"},
    {CONTROLLER SECURE, "CONTROLLER needs a certificate"},
    {BROKER SECURE "sasl.mechanism.controller.protocol=PLAIN\n", "needs a username and a password"},
    {BROKER SECURE "sasl.mechanism.controller.protocol=X\n", "does not have this mechanism"},
};

static void contradictions_are_refused(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(refused) / sizeof(*refused); i++) {
        struct reading r;
        assert_int_not_equal(read_with(&r, refused[i].text, ""), ERR_OK);
        if (!strstr((char *)r.why.p, refused[i].why)) {
            fail_msg("%s: %s", refused[i].why, (char *)r.why.p);
        }
        reading_fini(&r);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_keys_and_the_flag_decide_the_mode),
        cmocka_unit_test(a_combined_node_has_two_sets_of_listeners),
        cmocka_unit_test(a_controller_has_its_own_tls_and_login),
        cmocka_unit_test(a_broker_needs_only_a_login_at_controllers),
        cmocka_unit_test(the_keys_of_controllers_need_roles),
        cmocka_unit_test(contradictions_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
