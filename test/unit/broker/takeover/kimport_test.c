// SPDX-License-Identifier: Apache-2.0
//
// The znodes that an image becomes, and a node that takes over Kafka's directories on a disk that
// crashes at each file call.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "broker/kraft/snapshot.h"
#include "broker/log/owner.h"
#include "broker/quorum/parts.h"
#include "broker/takeover/origin.h"
#include "disk/names.h"
#include "disk/snapfile.h"
#include "test/support/fake_env.h"
#include "tree/tree.h"

#define CLUSTER   "SurWGDQZREKoD2cnhL6DJQ"
#define META      "version=1\nnode.id=1\ncluster.id=" CLUSTER "\n"
#define KRAFT_LOG "/m/" PLOG_KRAFT_FOLDER "/00000000000000000090-0000000007.checkpoint"
#define RETIRED   "/m/reeve-quorum/kraft-7-90/00000000000000000090-0000000007.checkpoint"
#define QUORUM    "/m/reeve-quorum"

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
    return kimport_make(&f->env, &image, CLUSTER, &made);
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
    expect(KZK_FEATURES, "'epoch':91,'levels':{'group.version':0,'transaction.version':2,");
    struct arena mem = {0};
    struct ktakeover_origin o;
    assert_true(ktakeover_origin_decode(znode(KTAKEOVER_ORIGIN).data, &mem, &o));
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
    assert_int_equal(import(), ERR_OK);
    expect("/config/users/a%2Fb", "{'SCRAM-SHA-512':'salt=cw==,stored_key=dA==,server_key=dQ==,"
                                  "iterations=4096','producer_byte_rate':'10000000000000000'}");
    expect("/config/users/a%2Fb/clients/<default>", "{'request_percentage':'0.1'}");
    expect("/config/ips/%3A%3A1", ":'3'}");
    expect("/config/brokers/<default>", "{'k':'v'}");
    expect("/config/groups/%2E%2E", "{'k':'w'}");
    expect("/config/topics/t", "{'k':'x'}");
    expect("/kafka-acl/Group/g", "'Allow','operation':'Read','host':'*'},{'principal':'User:a',");
    expect("/kafka-acl-extended/prefixed/Group/g",
           "[{'principal':'User:a','permissionType':'Deny'");
}

static void what_has_no_znode_is_an_obstacle(void **state)
{
    (void)state;
    allow(S("a/b"), KACL_LITERAL, KACL_DENY, 1);
    allow(S(".."), KACL_LITERAL, KACL_DENY, 2);
    APPLY(CONFIG, config, KRAFT_OF_TOPIC, S("t"), S("k"), S("a\0b"));
    assert_int_equal(import(), ERR_UNSUPPORTED);
    assert_true(fake_env_logged(f, "/kafka-acl/Group/a/b cannot be stored"));
    assert_true(fake_env_logged(f, "/kafka-acl/Group/.. cannot be stored"));
    assert_true(fake_env_logged(f, "/config/topics/t cannot be stored"));
}

// ---- a node

enum part { IMPORTS, JOINS, IS_BROKER };

static void plant_kafka(uint64_t seed)
{
    struct buf bytes = {0}, why = {0};
    fake_env_free(&f);
    f = fake_env_new(seed);
    assert_int_equal(kraft_snapshot_encode(&bytes, &image, &why), ERR_OK);
    fake_env_plant(f, KRAFT_LOG, buf_slice(&bytes));
    fake_env_plant(f, "/m/meta.properties", S(META));
    fake_env_plant(f, "/a/meta.properties", S(META));
    fake_env_plant(f, "/a/t-0/00000000000000000000.log", S(""));
    fake_env_plant(f, "/b/meta.properties", S("version=0\nbroker.id=1\ncluster.id=" CLUSTER));
    buf_fini(&bytes);
}

static void configure(struct ksettings *s, enum part part, const char *more)
{
    static const char *const own[] = {
        [IMPORTS] = "process.roles=broker,controller\nlisteners=PLAINTEXT://:1,CONTROLLER://:2\n"
                    "controller.quorum.voters=1@localhost:2\n",
        [JOINS] = "process.roles=broker,controller\nlisteners=PLAINTEXT://:1,CONTROLLER://:2\n"
                  "controller.quorum.voters=1@localhost:2,2@localhost:3\n",
        [IS_BROKER] = "process.roles=broker\ncontroller.quorum.voters=2@localhost:3\n"};
    struct buf text = {0}, why = {0};
    buf_fmt(&text,
            "%snode.id=1\ncontroller.listener.names=CONTROLLER\nlog.dirs=/a,/b\n"
            "metadata.log.dir=/m\n%s",
            own[part], more);
    ksettings_init(s);
    assert_int_equal(ksettings_parse(s, "f", buf_slice(&text), &why), ERR_OK);
    assert_int_equal(ksettings_finish(s, &why, &why), ERR_OK);
    buf_fini(&text);
    buf_fini(&why);
}

static enum err open_dir(struct env *env, const struct ksettings *s)
{
    return env->ops->make_dir(env, s->quorum_dir);
}

static void deliver(struct kquorum *q, struct env_event ev)
{
    ev.now = f->env.now;
    ev.wall = f->env.wall;
    kquorum_step(q, &ev);
    kquorum_turn(q);
}

// No other node can be dialed.
static void advance(struct kquorum *q)
{
    for (enum env_lane lane = 0; lane < ENV_LANES; lane++) {
        for (struct env_job *job; (job = fake_env_run(f, lane));) {
            deliver(q, (struct env_event){.type = ENV_JOB_DONE, .job = job});
        }
    }
    fake_env_pass_ms(f, 50);
    deliver(q, (struct env_event){.type = ENV_TIMER});
}

static void hear_of_importer(struct kquorum *q)
{
    struct arena mem = {0};
    struct hello_status s = {.node_id = 2,
                             .standing = KSTANDING_MEMBER,
                             .leader_id = 2,
                             .voters = (int32_t[]){2},
                             .voters_n = 1,
                             .voters_version = 8LL << 32,
                             .kraft_offset = 90,
                             .kraft_epoch = 7};
    assert_null(khello_take(q, &s, &mem));
}

static bool run_quorum(struct kquorum *q, enum part part)
{
    for (int i = 0; i < 100 && !kquorum_is_found(q) && !kquorum_has_failed(q); i++) {
        advance(q);
        if (part != IMPORTS) {
            hear_of_importer(q);
        }
    }
    bool is_done = kquorum_is_found(q) && !kquorum_has_failed(q);
    if (is_done && part == IMPORTS) {
        assert_non_null(ktree_data(q, "/brokers/topics/t/partitions/0/state").p);
    }
    if (is_done && part == JOINS) {
        assert_true(q->member.view.is_blank);
    }
    deliver(q, (struct env_event){.type = ENV_STOP});
    for (int i = 0; i < 100 && !kquorum_has_stopped(q); i++) {
        advance(q);
    }
    assert_true(kquorum_has_stopped(q));
    return is_done;
}

// As main.c. Returns whether the node has come so far that its broker would start.
static bool run_node_with(enum part part, const char *settings, void (*meanwhile)(void))
{
    struct ksettings set;
    struct arena mem = {0};
    struct kformat format;
    struct ktakeover takeover = {0};
    struct kquorum *q = NULL;
    configure(&set, part, settings);
    struct kquorum_options o = {&set, &format, "localhost", NULL, open_dir};
    enum err e = kformat_read(&f->env, &set, &mem, &format);
    if (!e && ktakeover_is_due(&format)) {
        o.takeover = &takeover;
        e = ktakeover_init(&takeover, &f->env, &set, &format);
    }
    if (meanwhile) {
        meanwhile();
    }
    bool is_done = !e && !kquorum_new(&f->env, &o, &q) && run_quorum(q, part);
    if (q) {
        kquorum_free(&q);
    }
    memset(f->net.listeners, 0, sizeof(f->net.listeners)); // the process ends
    ktakeover_fini(&takeover);
    ksettings_fini(&set);
    arena_fini(&mem);
    return is_done;
}

static bool run_node(enum part part)
{
    return run_node_with(part, "", NULL);
}

static bool is_guarded(const char *dir)
{
    struct plog_identity id;
    assert_int_equal(plog_identity_load(&f->env, dir, &id), ERR_OK);
    assert_int_equal(id.owner.broker_id, 1);
    assert_string_equal(id.owner.cluster_id, CLUSTER);
    return id.is_guarded;
}

static void count(void *n, const char *name, uint64_t size)
{
    (void)name, (void)size;
    ++*(int *)n;
}

// Either Kafka cannot start, or it finds what it has left.
static void check_after_crash(bool was_done)
{
    int files = 0;
    crashdisk_each(f->disk, QUORUM, count, &files);
    crashdisk_each(f->disk, QUORUM "/version-2", count, &files);
    if (!is_guarded("/m")) {
        assert_false(is_guarded("/a") || is_guarded("/b") || files || was_done);
        assert_non_null(fake_env_peek(f, KRAFT_LOG).p);
    }
    assert_false(files && !(is_guarded("/a") && is_guarded("/b")));
    assert_false(was_done && fake_env_peek(f, KRAFT_LOG).p);
    assert_true(fake_env_peek(f, KRAFT_LOG).p || fake_env_peek(f, RETIRED).p);
}

// Returns whether the node has reached that file call.
static bool crash_at(uint64_t call, enum part part, bool loses_power)
{
    crashdisk_crash_after(f->disk, loses_power ? call : 0);
    uint64_t before = f->calls;
    if (!loses_power) {
        fake_env_fail(f, call, ERR_IO);
    }
    bool is_done = run_node(part), is_reached = f->calls - before >= call;
    f->fail_at = 0;
    crashdisk_crash_after(f->disk, 0);
    fake_env_reboot(f, loses_power);
    check_after_crash(is_done);
    return is_reached;
}

static void a_crash_at_any_file_call_is_survived(void **state)
{
    (void)state;
    const char *many = getenv("REEVE_SEEDS");
    uint64_t seeds = many ? strtoull(many, NULL, 10) : 2;
    for (enum part part = IMPORTS; part <= IS_BROKER; part++) {
        for (uint64_t seed = 0; seed < seeds; seed++) {
            uint64_t call = 1;
            for (bool is_reached = true; is_reached; call++) {
                plant_kafka(seed * 1000 + call);
                is_reached = crash_at(call, part, seed % 2);
                // With seed 0, the second run is complete, and then loses what was not synced.
                crash_at(seed ? 1 + rng_next(&f->rng) % 200 : 1000, part, true);
                if (!run_node(part)) {
                    fail_msg("part %d, seed %d, call %d:\n%.*s", part, (int)seed, (int)call,
                             SLICE_ARG(buf_slice(&f->log)));
                }
                fake_env_reboot(f, true);
                check_after_crash(true);
            }
            assert_true(call > 40);
        }
    }
}

static void a_controller_that_loses_its_data_does_not_import_again(void **state)
{
    (void)state;
    plant_kafka(1);
    assert_true(run_node(IMPORTS));
    fake_env_reboot(f, true);
    crashdisk_lose(f->disk, QUORUM);
    assert_false(run_node(IMPORTS));
    assert_true(fake_env_logged(f, "no cluster is founded"));
}

static void a_node_that_was_taken_for_lost_drops_its_own_import(void **state)
{
    (void)state;
    plant_kafka(1);
    fake_env_plant(f, "/m/meta.properties", S(META "version=" PLOG_GUARD));
    fake_env_plant(f, QUORUM "/version-2/snapshot.800000000", S("x"));
    assert_true(run_node(JOINS));
}

static void metadata_of_both_kinds_are_refused(void **state)
{
    (void)state;
    plant_kafka(1);
    fake_env_plant(f, QUORUM "/version-2/snapshot.800000000", S("x"));
    assert_false(run_node(IMPORTS));
    assert_true(fake_env_logged(f, "but Kafka has used the directories, too"));
    assert_false(is_guarded("/m"));
}

static void let_kafka_write(void)
{
    fake_env_plant(f, "/m/__cluster_metadata-0/00000000000000000095-0000000007.checkpoint", S("x"));
}

static void a_log_that_has_grown_since_it_was_read_is_not_imported(void **state)
{
    (void)state;
    plant_kafka(1);
    assert_false(run_node_with(IMPORTS, "", let_kafka_write));
    assert_true(fake_env_logged(f, "Kafka has written to"));
    assert_non_null(fake_env_peek(f, KRAFT_LOG).p);
}

static void a_controller_that_is_named_as_lost_does_not_import(void **state)
{
    (void)state;
    plant_kafka(1);
    assert_false(run_node_with(IMPORTS, "takeover.lost.nodes=3,1\n", NULL));
    assert_true(fake_env_logged(f, "takeover.lost.nodes names this controller"));
    assert_false(is_guarded("/m"));
}

static void a_controller_without_its_log_says_so(void **state)
{
    (void)state;
    plant_kafka(1);
    crashdisk_lose(f->disk, "/m/__cluster_metadata-0");
    assert_false(run_node(IMPORTS));
    assert_true(fake_env_logged(f, "/m has no metadata log"));
    assert_false(is_guarded("/a"));
}

static void a_broker_refuses_metadata_that_end_before_its_registration(void **state)
{
    (void)state;
    plant_kafka(1);
    crashdisk_lose(f->disk, "/m/__cluster_metadata-0");
    fake_env_plant(f, "/b/.kafka_cleanshutdown", S("{\"version\":0,\"brokerEpoch\":91}"));
    assert_false(run_node(IS_BROKER));
    assert_true(fake_env_logged(f, "taken over older metadata"));
    assert_false(is_guarded("/m"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(partitions_keep_their_epochs_and_their_safe_replicas),
        TEST(counters_go_on_above_kafkas),
        TEST(the_records_of_an_entity_share_its_znode),
        TEST(what_has_no_znode_is_an_obstacle),
        TEST(a_crash_at_any_file_call_is_survived),
        TEST(a_controller_that_loses_its_data_does_not_import_again),
        TEST(a_node_that_was_taken_for_lost_drops_its_own_import),
        TEST(metadata_of_both_kinds_are_refused),
        TEST(a_log_that_has_grown_since_it_was_read_is_not_imported),
        TEST(a_controller_that_is_named_as_lost_does_not_import),
        TEST(a_controller_without_its_log_says_so),
        TEST(a_broker_refuses_metadata_that_end_before_its_registration),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
