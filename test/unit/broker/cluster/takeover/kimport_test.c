// SPDX-License-Identifier: Apache-2.0
//
// The znodes that an image becomes.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/cluster/takeover/import.h"
#include "broker/cluster/takeover/origin.h"
#include "broker/metadata/acl.h"
#include "disk/snapfile.h"
#include "test/support/fake_env.h"

#define CLUSTER "SurWGDQZREKoD2cnhL6DJQ"

#define S(text)        SLICE_LIT(text)
#define IDS(name, ...) .name = (int32_t[]){__VA_ARGS__}, .name##_n = COUNT(__VA_ARGS__)
#define COUNT(...)     (int32_t)(sizeof((int32_t[]){__VA_ARGS__}) / sizeof(int32_t))
#define APPLY(NAME, member, ...) \
    apply(&(struct kraft_record){.type = KRAFT_##NAME##_RECORD, .member = {__VA_ARGS__}})
#define PARTITION(i, ...) \
    APPLY(PARTITION, partition, .partition_id = (i), .topic_id = {{9}}, __VA_ARGS__)

static struct fake_env *f;
static struct kraft_image image;
static struct kimport made;

static void apply(struct kraft_record *r)
{
    struct buf why = {0};
    r->version = kraft_record_of(r->type).version;
    if (kraft_image_apply(&image, r, 1, &why)) {
        fail_msg("%.*s", SLICE_ARG(buf_slice(&why)));
    }
}

static int set_up(void **state)
{
    (void)state;
    f = fake_env_new(1);
    kraft_image_init(&image, 1);
    image.end = (struct kraft_position){90, 7};
    APPLY(FEATURE, feature, S("metadata.version"), KRAFT_LEVEL_MAX);
    APPLY(TOPIC, topic, S("t"), {{9}});
    PARTITION(0, IDS(replicas, 1), IDS(isr, 1), .leader = 1, .leader_epoch = 41);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    buf_fini(&made.snapshot);
    kraft_image_fini(&image);
    fake_env_free(&f);
    return 0;
}

// ---- the znodes

static enum err import(void)
{
    buf_fini(&made.snapshot);
    return kimport_make(&f->env, &image, &(struct kimport_cluster){.id = CLUSTER}, &made);
}

static struct data_node znode(const char *path)
{
    struct snapfile_parser p;
    struct snapfile_value v;
    struct slice rest = buf_slice(&made.snapshot);
    snapfile_init(&p, rest.n);
    snapfile_feed(&p, rest);
    enum snapfile_item item;
    do {
        item = snapfile_next(&p, &v);
        assert_true(item != SNAPFILE_MORE && item != SNAPFILE_BAD);
    } while (item != SNAPFILE_NODE || !slice_eq_str(v.path, path));
    snapfile_fini(&p);
    return v.node;
}

// The expected text has single quotes for double ones. Its end may be missing.
static void expect(const char *path, const char *part)
{
    char data[512], wanted[512];
    snprintf(data, sizeof(data), "%.*s$", SLICE_ARG(znode(path).data));
    snprintf(wanted, sizeof(wanted), "%s", part);
    for (char *c = wanted; (c = strchr(c, '\''));) {
        *c = '"';
    }
    if (!strstr(data, wanted)) {
        fail_msg("%s has %s", path, data);
    }
}

static void register_broker(int32_t id)
{
    struct kraft_endpoint at = {S("A"), S("h"), (int16_t)40000, 3};
    APPLY(REGISTER_BROKER, broker, .broker_id = id, .broker_epoch = 70 + id, .endpoints = &at,
          .endpoints_n = 1, .fenced = true);
}

static void partitions_keep_their_epochs_and_their_safe_replicas(void **state)
{
    (void)state;
    register_broker(2);
    register_broker(3);
    PARTITION(1, IDS(replicas, 3, 1), IDS(isr, 1), IDS(adding, 3), IDS(removing, 1), .leader = 1);
    PARTITION(2, IDS(replicas, 1, 2, 3), IDS(isr, 1), IDS(elr, 2), .leader = 1);
    PARTITION(3, IDS(replicas, 1, 2, 3), IDS(elr, 1, 2), IDS(last_known_elr, 2), .leader = -1);
    PARTITION(4, IDS(replicas, 1, 2, 3), IDS(last_known_elr, 3), .leader = -1);
    assert_int_equal(import(), ERR_OK);
    expect("/brokers/topics/t", "'CQAAAAAAAAAAAAAAAAAAAA','adding_replicas':{'1':[3]},"
                                "'removing_replicas':{'1':[1]}");
    expect("/brokers/topics/t/partitions/0/state", "1,'version':1,'leader_epoch':41,'isr':[1]}");
    expect("/brokers/topics/t/partitions/2/state",
           "[1],'reeve_elr_zxid':34359738368,'reeve_elr':[2]");
    expect("/brokers/topics/t/partitions/3/state",
           "[2],'reeve_elr_zxid':34359738368,'reeve_elr':[1]");
    expect("/brokers/topics/t/partitions/4/state", "-1,'version':1,'leader_epoch':0,'isr':[3]}");
    expect("/cluster/kraft/2", "72$");
    assert_int_equal(znode("/cluster/kraft/3").data.n, 0);
    expect("/cluster/brokers/2", "{'A':'SASL_SSL'},'endpoints':['A://h:40000']");
    assert_true(znode("/config/topics/t").czxid != znode("/brokers/topics/t").czxid);
}

static void counters_go_on_above_kafkas(void **state)
{
    (void)state;
    APPLY(FEATURE, feature, S("transaction.version"), 2);
    APPLY(PRODUCER_IDS, producer_ids, .next_producer_id = 5000);
    assert_int_equal(import(), ERR_OK);
    assert_int_equal(kznode_get_producer_ids(znode("/latest_producer_id_block").data), 5000);
    expect(KZ_FEATURES, "'epoch':91,'levels':{'group.version':0,'transaction.version':2,");
    struct arena mem = {0};
    struct ktakeover_origin o;
    assert_true(ktakeover_origin_decode(znode(KZ_KRAFT).data, &mem, &o));
    assert_int_equal(kraft_position_compare(o.end, image.end), 0);
    assert_int_equal(o.levels_n, 2);
    assert_int_equal(o.levels[0].level, KRAFT_LEVEL_MAX);
    arena_fini(&mem);
}

static void allow(struct slice name, int8_t pattern, int8_t permission, uint8_t id)
{
    APPLY(ACL, acl, {{id}}, KACL_GROUP, name, pattern, S("User:a"), S("*"), KACL_READ, permission);
}

static void the_records_of_an_entity_share_its_znode(void **state)
{
    (void)state;
    struct quota_record_entity who[] = {{S("user"), S("a/b")}, {S("client-id"), SLICE_NULL}};
    struct quota_record_entity ip = {S("ip"), S("::1")};
    APPLY(QUOTA, quota, who, 2, S("request_percentage"), 0.1, false);
    APPLY(QUOTA, quota, who, 1, S("producer_byte_rate"), 1e16, false);
    APPLY(QUOTA, quota, &ip, 1, S("connection_creation_rate"), 3, false);
    APPLY(SCRAM, scram, S("a/b"), 2, S("s"), S("t"), S("u"), 4096);
    APPLY(CONFIG, config, KRAFT_OF_BROKER, S(""), S("k"), S("v"));
    APPLY(CONFIG, config, KRAFT_OF_GROUP, S(".."), S("k"), S("w"));
    APPLY(CONFIG, config, KRAFT_OF_TOPIC, S("t"), S("k"), S("x"));
    allow(S("g"), KACL_LITERAL, KACL_DENY, 1);
    allow(S("g"), KACL_LITERAL, KACL_ALLOW, 2);
    allow(S("g"), KACL_PREFIXED, KACL_DENY, 3);
    allow(S("a/b"), KACL_PREFIXED, KACL_DENY, 4);
    APPLY(TOKEN, token, .owner = S("User:a b"), .requester = S("User:a b"), .token_id = S("x"),
          .renewers = (struct slice[]){S("User:,"), S("User:c")}, .renewers_n = 2,
          .issue_timestamp = 1, .expiration_timestamp = 2, .max_timestamp = 3);
    assert_int_equal(import(), ERR_OK);
    expect("/delegation_token/tokens/x",
           "{'expiryTimestamp':2,'issueTimestamp':1,'maxTimestamp':3,'owner':'User%3Aa%20b',"
           "'renewers':['User%3A%2C','User%3Ac'],'tokenId':'x','tokenRequester':'User%3Aa%20b',"
           "'version':1}");
    expect("/config/users/a%2Fb", "{'SCRAM-SHA-512':'salt=cw==,stored_key=dA==,server_key=dQ==,"
                                  "iterations=4096','producer_byte_rate':'10000000000000000'}");
    expect("/config/users/a%2Fb/clients/<default>", "{'request_percentage':'0.1'}");
    expect("/config/ips/%3A%3A1", ":'3'}");
    expect("/config/brokers/<default>", "{'k':'v'}");
    expect("/config/groups/%2E%2E", "{'k':'w'}");
    expect("/config/topics/t", "{'k':'x'}");
    expect("/kafka-acl/Group/g", "'Allow','operation':'Read','host':'*'},{'principal':'User:a',");
    expect("/kafka-acl-extended/prefixed/Group/reeve-hex:612f62", "'Deny'");
    expect("/kafka-acl-extended/prefixed/Group/g",
           "[{'principal':'User:a','permissionType':'Deny'");
}

static void what_has_no_znode_is_an_obstacle(void **state)
{
    (void)state;
    allow(S("a\0b"), KACL_LITERAL, KACL_DENY, 1);
    APPLY(CONFIG, config, KRAFT_OF_TOPIC, S("t"), S("k"), S("a\0b"));
    assert_int_equal(import(), ERR_UNSUPPORTED);
    assert_true(fake_env_logged(f, "the name in an ACL has a zero byte"));
    assert_true(fake_env_logged(f, "/config/topics/t cannot be stored"));
}

static bool has_kind(const struct kznode_kind *z)
{
    struct snapfile_parser p;
    struct snapfile_value v;
    snapfile_init(&p, made.snapshot.n);
    snapfile_feed(&p, buf_slice(&made.snapshot));
    bool has = false;
    for (enum snapfile_item item; !has && (item = snapfile_next(&p, &v)) != SNAPFILE_MORE;) {
        assert_true(item != SNAPFILE_BAD);
        has = item == SNAPFILE_NODE && kznode_kind_of(v.path) == z;
    }
    snapfile_fini(&p);
    return has;
}

static void a_takeover_makes_what_the_table_says(void **state)
{
    the_records_of_an_entity_share_its_znode(state);
    struct quota_record_entity client = {S("client-id"), S("c")};
    APPLY(QUOTA, quota, &client, 1, S("request_percentage"), 1, false);
    APPLY(CONFIG, config, KRAFT_OF_CLIENT_METRICS, S("m"), S("k"), S("v"));
    register_broker(1);
    assert_int_equal(import(), ERR_OK);
    for (const struct kznode_kind *z = kznode_kinds; z->path; z++) {
        if (has_kind(z) != z->is_imported) {
            fail_msg("the takeover and the table disagree about %s", z->path);
        }
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(partitions_keep_their_epochs_and_their_safe_replicas),
        TEST(counters_go_on_above_kafkas),
        TEST(the_records_of_an_entity_share_its_znode),
        TEST(what_has_no_znode_is_an_obstacle),
        TEST(a_takeover_makes_what_the_table_says),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
