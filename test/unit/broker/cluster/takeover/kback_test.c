// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster/takeover/back.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/auth/sealed.h"
#include "broker/cluster/kraft/snapshot.h"
#include "broker/cluster/takeover/guard.h"
#include "broker/cluster/znodes/layout.h"
#include "broker/storage/files/owner.h"
#include "broker/wire/kid.h"
#include "test/support/fake_env.h"
#include "test/support/tree_kit.h"

#define CLUSTER  "SurWGDQZREKoD2cnhL6DJQ"
#define TOPIC_ID "JEXY6aqzQY-32P5TStzaFg"
#define STATE    "/brokers/topics/t/partitions/0/state"
#define SNAPSHOT "/m/" PLOG_KRAFT_FOLDER "/00000000000001005000-0000001007.checkpoint"
#define OLD_LOG  "/m/" PLOG_KRAFT_FOLDER "/00000000000000000000.log"
#define CLEAN    "/.kafka_cleanshutdown"

// Node 1 of three combined nodes, which has a replica of the only partition.
struct rig {
    struct fake_env *f;
    struct ksettings set;
    struct kit kit;
    struct kroll_node nodes[3];
    struct kroll roll;
    struct kexport x;
    struct kback b;
    struct arena mem;
    char id[KROLL_ID_TEXT + 1];
};

static void put(struct rig *r, const char *path, const char *data)
{
    for (size_t n = 1; n <= strlen(path); n++) {
        const char *part = arena_fmt(&r->mem, "%.*s", (int)n, path);
        if ((!path[n] || path[n] == '/') && !kit_has(&r->kit, part)) {
            assert_int_equal(kit_create(&r->kit, part, "", 0), ZK_OK);
        }
    }
    assert_int_equal(kit_set_data(&r->kit, path, data, -1), ZK_OK);
}

static void configure(struct rig *r, const char *entity, const char *pairs)
{
    put(r, arena_fmt(&r->mem, "/config/%s", entity),
        arena_fmt(&r->mem, "{\"config\":{%s}}", pairs));
}

static void plant(struct rig *r, const char *path, const char *content)
{
    fake_env_plant(r->f, path, slice_str(content));
}

enum role { COMBINED, CRASHED, CONTROLLER, BROKER, ROLES }; // a crashed node is a combined one

static void begin_as(struct rig *r, uint64_t seed, enum role role)
{
    char settings[512];
    snprintf(
        settings, sizeof(settings),
        "node.id=1\ncontroller.listener.names=CONTROLLER\nlog.dirs=/a,/b\nmetadata.log.dir=/m\n"
        "password.encoder.secret=key\ncontroller.quorum.voters=%d@localhost:2\n%s\n",
        role == BROKER ? 2 : 1,
        role == BROKER ? "process.roles=broker"
        : role == CONTROLLER
            ? "process.roles=controller\nlisteners=CONTROLLER://:2"
            : "process.roles=broker,controller\nlisteners=PLAINTEXT://:1,CONTROLLER://:2");
    struct buf text = {0};
    *r = (struct rig){.f = fake_env_new(seed), .roll = {r->nodes, 3}};
    r->b = (struct kback){.env = &r->f->env, .set = &r->set};
    ksettings_init(&r->set);
    assert_int_equal(ksettings_parse(&r->set, "f", slice_str(settings), &text), ERR_OK);
    assert_int_equal(ksettings_finish(&r->set, &text, &text), ERR_OK);
    buf_fini(&text);
    for (int32_t i = 0; i < 3; i++) {
        r->nodes[i] = (struct kroll_node){.id = i + 1,
                                          .is_broker = true,
                                          .is_controller = true,
                                          .is_clean = true,
                                          .has_fixed_voters = true,
                                          .min_insync = 2,
                                          .is_voter = true};
    }
    kit_init(&r->kit);
    kit_ready(&r->kit);
    put(r, "/cluster/id", "{\"id\":\"" CLUSTER "\"}");
    put(r, "/cluster/kraft", "epoch=7\noffset=900\nfeature.metadata.version=33\n");
    put(r, "/admin/reeve_features",
        "{\"epoch\":5000,\"levels\":{\"eligible.leader.replicas.version\":1}}");
    put(r, "/admin/reeve_generations/1", "4");
    put(r, "/brokers/topics/t", "{\"partitions\":{\"0\":[1,2,3]},\"topic_id\":\"" TOPIC_ID "\"}");
    put(r, STATE, "{\"leader\":2,\"leader_epoch\":9,\"isr\":[1,2,3]}");
    plant(r, "/m/" PLOG_QUORUM_FOLDER "/nodes", "");
    plant(r, OLD_LOG, "old");
    plant(r, "/a/meta.properties", "version=0\nbroker.id=1\ncluster.id=" CLUSTER "\n");
    plant(r, "/a/reeve-generation-4", "");
    plant(r, "/b/reeve-generation-4", "");
    put(r, "/cluster/stamps/1", "7");
    plant(r, "/b/reeve-stamp-0-7", "");
    plant(r, "/a" CLEAN, "");
    plant(r, "/b" CLEAN, "");
    plant(r, "/b/t-0/00000000000000000000.log", "");
    if (role == CRASHED) {
        crashdisk_lose(r->f->disk, "/b" CLEAN);
    }
}

static void begin(struct rig *r, uint64_t seed)
{
    begin_as(r, seed, COMBINED);
}

static void end(struct rig *r)
{
    kexport_fini(&r->x);
    arena_fini(&r->b.mem);
    arena_fini(&r->mem);
    kit_fini(&r->kit);
    ksettings_fini(&r->set);
    fake_env_free(&r->f);
}

static enum err run_export(struct rig *r, int16_t level)
{
    if (r->x.tree) {
        kexport_fini(&r->x);
    }
    r->x = (struct kexport){.tree = r->kit.t, .roll = &r->roll, .set = &r->set, .level = level};
    return kexport_run(&r->x);
}

static bool has(struct rig *r, const struct buf *lines, const char *text)
{
    return strstr(arena_fmt(&r->mem, "%.*s", SLICE_ARG(buf_slice(lines))), text);
}

static void expect_refusal(struct rig *r, int16_t level, const char *text)
{
    enum err e = run_export(r, level);
    assert_int_equal(e ? e : kback_stage(&r->b, &r->x, r->id), ERR_INVALID);
    assert_true(has(r, &r->x.why, text));
}

// `expected` has the ISR and the ELR as digits.
static void expect_replicas(struct rig *r, const char *state, const char *expected)
{
    put(r, STATE, arena_fmt(&r->mem, "{\"leader\":2,\"leader_epoch\":9,%s}", state));
    assert_int_equal(run_export(r, 0), ERR_OK);
    const struct partition_record *p =
        &kraft_image_topic(&r->x.image, SLICE_LIT("t"))->partitions[0]->r;
    const char *found = "";
    for (int32_t i = 0; i < p->isr_n + p->elr_n; i++) {
        found = arena_fmt(&r->mem, "%s%s%d", found, i == p->isr_n ? "+" : "",
                          i < p->isr_n ? p->isr[i] : p->elr[i - p->isr_n]);
    }
    assert_string_equal(found, expected);
    assert_int_equal(p->leader, -1);
    assert_int_equal(p->leader_epoch, 9);
    assert_int_equal(p->last_known_elr_n, 1);
    assert_int_equal(p->last_known_elr[0], p->isr[0]);
}

static void test_kafka_gets_the_replicas_that_are_whole(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 1);
    expect_replicas(&r, "\"isr\":[1,2,3]", "123");
    expect_replicas(&r, "\"isr\":[2],\"reeve_elr\":[3,1]", "2+3");
    put(&r, "/cluster/kraft/2", "77");
    expect_replicas(&r, "\"isr\":[1,2,3]", "13");
    expect_replicas(&r, "\"isr\":[2],\"reeve_elr\":[3]", "3");
    r.nodes[0].is_clean = r.nodes[2].is_clean = false;
    expect_replicas(&r, "\"isr\":[1,2,3]", "2");
    assert_true(has(&r, &r.x.notes, "have crashed"));
    r.roll.n = 1;
    expect_replicas(&r, "\"isr\":[1,2,3]", "1");
    put(&r, STATE, "{\"leader\":2,\"leader_epoch\":9,\"isr\":[2]}");
    expect_refusal(&r, 0, "no in-sync replica of partition t-0");
    end(&r);
}

static const char *setting(struct rig *r, int8_t type, const char *name, const char *key)
{
    const struct kraft_resource *of = kraft_image_resource(&r->x.image, type, slice_str(name));
    return arena_fmt(&r->mem, "%.*s", SLICE_ARG(kraft_resource_get(of, slice_str(key))));
}

static void test_settings_fit_the_release(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 1);
    struct slice sealed = ksealed_make("key", SLICE_LIT("pw"), SLICE_LIT("salt"), &r.mem);
    configure(&r, "brokers/1", arena_fmt(&r.mem, "\"a.password\":\"%.*s\"", SLICE_ARG(sealed)));
    configure(&r, "topics/t",
              "\"remote.log.backup.enable\":\"true\","
              "\"segment.bytes\":\"99\",\"message.format.version\":\"2.8\",\"odd\":\"1\"");
    configure(&r, "groups/a%2Fb", "\"share.auto.offset.reset\":\"earliest\"");
    configure(&r, "client-metrics/%2E", "\"metrics\":\"*\"");
    put(&r, "/brokers/topics/gone", "{\"partitions\":{\"0\":[1]}}");
    put(&r, "/admin/delete_topics/gone", "");
    assert_int_equal(run_export(&r, 0), ERR_OK);
    assert_null(kraft_image_topic(&r.x.image, SLICE_LIT("gone")));
    assert_string_equal(setting(&r, KRAFT_OF_BROKER, "1", "a.password"), "pw");
    assert_string_equal(setting(&r, KRAFT_OF_BROKER, "", "min.insync.replicas"), "2");
    assert_string_equal(setting(&r, KRAFT_OF_GROUP, "a/b", "share.auto.offset.reset"), "earliest");
    assert_string_equal(setting(&r, KRAFT_OF_CLIENT_METRICS, ".", "metrics"), "*");
    assert_string_equal(setting(&r, KRAFT_OF_TOPIC, "t", "segment.bytes"), "1048576");
    assert_int_equal(kraft_image_resource(&r.x.image, KRAFT_OF_TOPIC, SLICE_LIT("t"))->settings_n,
                     1);

    expect_refusal(&r, KRAFT_LEVEL_3_9, "eligible.leader.replicas.version=1 is too high");
    put(&r, "/admin/reeve_features", "{\"epoch\":5000,\"levels\":{}}");
    assert_int_equal(run_export(&r, KRAFT_LEVEL_3_9), ERR_OK);
    assert_string_equal(setting(&r, KRAFT_OF_TOPIC, "t", "segment.bytes"), "99");
    assert_string_equal(setting(&r, KRAFT_OF_TOPIC, "t", "message.format.version"), "2.8");
    assert_int_equal(r.x.image.tables[KRAFT_RESOURCES].n, 3);
    r.set.encoder_secret = r.set.encoder_old_secret;
    expect_refusal(&r, 0, "a.password cannot be decrypted");
    end(&r);
}

static void test_what_kafka_cannot_take_is_refused(void **state)
{
    (void)state;
    static const struct {
        const char *znode, *file, *data, *refusal;
    } cases[] = {
        {"/config/topics/t", NULL, "{", "the settings of topics/t are malformed"},
        {"/kafka-acl/Topic/t", NULL, "{\"acls\":[{}]}", "the ACLs of Topic t are malformed"},
        {"/config/brokers/2", NULL, "{\"config\":{\"min.insync.replicas\":\"1\"}}", "of its own"},
        {"/brokers/topics/__consumer_offsets", NULL, "{\"partitions\":{\"0\":[1]}}", "former hash"},
        {"/latest_producer_id_block", NULL, "{}", "producer ids"},
        {"/admin/reeve_generations", NULL, "restored", "since the metadata were restored"},
        {"/admin/reeve_generations/1", NULL, "5", "/a is new, or an old copy"},
        {"/cluster/stamps/1", NULL, "6", "older than the logs in /b"},
        {NULL, "/b/t-0/reeve-incomplete", "", "t-0 on broker 1 may lack records"},
        {NULL, "/b/t-0/partition.metadata", "topic_id: " CLUSTER, "t-0 on broker 1 is missing"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct rig r;
        begin(&r, 1);
        r.nodes[2].has_former_hash = true;
        if (cases[i].znode) {
            put(&r, cases[i].znode, cases[i].data);
        } else {
            plant(&r, cases[i].file, cases[i].data);
        }
        uint64_t used = crashdisk_used(r.f->disk);
        expect_refusal(&r, 0, cases[i].refusal);
        assert_int_equal(crashdisk_used(r.f->disk), used);
        end(&r);
    }
}

// All that the way back makes of a cluster with other data at and below this path.
static const char *outcome(const char *path, struct arena *mem)
{
    static const char *const below[] = {"/1", "/t", "/Topic/t", ""};
    struct rig r;
    begin(&r, 1);
    for (size_t i = 0; i < sizeof(below) / sizeof(*below); i++) {
        put(&r, arena_fmt(mem, "%s%s", path, below[i]),
            "{\"partitions\":[{\"topic\":\"t\",\"partition\":0}],\"endpoints\":[\"A://h:1\"]}");
    }
    enum err e = run_export(&r, 0);
    e = e ? e : kback_stage(&r.b, &r.x, r.id);
    const char *all =
        e ? "refused" : arena_fmt(mem, "%s %s %zu", r.id, r.x.cluster_id, r.x.notes.n);
    end(&r);
    return all;
}

static void test_the_way_back_reads_what_the_table_says(void **state)
{
    (void)state;
    struct arena mem = {0};
    const char *usual = outcome("/other", &mem);
    for (const struct kznode_kind *z = kznode_kinds; z->path; z++) {
        if ((strcmp(outcome(z->path, &mem), usual) != 0) != z->is_exported) {
            fail_msg("the way back and the table disagree about %s", z->path);
        }
    }
    arena_fini(&mem);
}

static void put_acl(struct rig *r, const char *permission, const char *operation, const char *host)
{
    char json[200];
    snprintf(json, sizeof(json),
             "{\"version\":1,\"acls\":[{\"principal\":\"User:a\",\"permissionType\":\"%s\","
             "\"operation\":\"%s\",\"host\":\"%s\"}]}",
             permission, operation, host);
    put(r, "/kafka-acl/Topic/t", json);
}

static void test_an_acl_with_an_encoded_name_gets_its_name_back(void **state)
{
    (void)state;
    struct rig r;
    size_t at = 0;
    begin(&r, 1);
    put(&r, "/kafka-acl/Group/reeve-hex:612f62",
        "{\"acls\":[{\"principal\":\"User:a\",\"permissionType\":\"Deny\","
        "\"operation\":\"Read\",\"host\":\"*\"}]}");
    assert_int_equal(run_export(&r, 0), ERR_OK);
    const struct kraft_acl *acl = kraft_image_next(&r.x.image, KRAFT_ACLS, &at);
    assert_true(slice_eq_str(acl->r.resource_name, "a/b"));
    end(&r);
}

static void test_acls_of_similar_names_get_different_ids(void **state)
{
    (void)state;
    static const char acl[] = "{\"acls\":[{\"principal\":\"User:a\",\"permissionType\":\"Deny\","
                              "\"operation\":\"Read\",\"host\":\"*\"}]}";
    struct rig r;
    begin(&r, 1);
    put(&r, "/kafka-acl/Group/a/config/g", acl);
    put(&r, "/kafka-acl/Group/b/config/g", acl);
    assert_int_equal(run_export(&r, 0), ERR_OK);
    assert_int_equal(r.x.image.tables[KRAFT_ACLS].n, 2);
    end(&r);
}

static void test_no_denial_is_lost_on_an_older_kafka(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 1);
    put(&r, "/admin/reeve_features", "{\"epoch\":5000,\"levels\":{}}");
    put_acl(&r, "Deny", "Read", "10.0.0.0/8");
    expect_refusal(&r, KEXPORT_LEVEL_4_1, "\"Deny Read 10.0.0.0/8\" for User:a needs Kafka 4.4");
    assert_int_equal(run_export(&r, KEXPORT_LEVEL_4_4), ERR_OK);
    put_acl(&r, "Allow", "TwoPhaseCommit", "*");
    expect_refusal(&r, KRAFT_LEVEL_3_9, "needs Kafka 4.1");
    put_acl(&r, "Allow", "Read", "10.0.0.0/8");
    assert_int_equal(run_export(&r, KRAFT_LEVEL_3_9), ERR_OK);
    buf_put_u8(&r.x.notes, 0);
    assert_non_null(strstr((const char *)r.x.notes.p, "10.0.0.0/8 matches no client"));
    end(&r);
}

static void test_no_denial_for_a_group_is_lost(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 1);
    put(&r, "/kafka-acl/Topic/t",
        "{\"acls\":[{\"principal\":\"Group:g\",\"permissionType\":\"Deny\","
        "\"operation\":\"Read\",\"host\":\"*\"}]}");
    assert_int_equal(run_export(&r, 0), ERR_OK);
    buf_put_u8(&r.x.notes, 0);
    assert_non_null(strstr((const char *)r.x.notes.p, "Group:g matches no client of Kafka"));
    ksettings_set(&r.set, SLICE_LIT("sasl.oauthbearer.groups.claim.name"), SLICE_LIT("groups"));
    expect_refusal(&r, 0, "Kafka would ignore the ACL \"Deny Read *\" for Group:g");
    end(&r);
}

static void test_folders_that_kafka_cannot_take_are_refused(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 1);
    plant(&r, "/a/backup/file", "");
    plant(&r, "/a/t-0.0123456789abcdef0123456789abcdef-future/file", "");
    assert_int_equal(run_export(&r, 0), ERR_OK);
    assert_int_equal(kback_open(&r.b, KBACK_OPEN), ERR_INVALID);
    assert_true(fake_env_logged(r.f, "/a/backup is not the folder of a partition"));
    assert_true(fake_env_logged(r.f, "unfinished move"));
    end(&r);
}

// What the command does on one node, if the others agree.
static enum err go_back(struct rig *r)
{
    enum kback_phase phase;
    const char *id;
    enum err e = kback_phase(&r->b, &phase);
    if (e || phase == KBACK_DONE) {
        return e;
    }
    e = kback_open(&r->b, phase);
    if (!e && phase == KBACK_OPEN) {
        e = kback_stage(&r->b, &r->x, r->id);
        e = e ? e : kback_commit(&r->b, r->id);
    }
    return e ? e : kback_finish(&r->b, &id);
}

static bool file_has(struct rig *r, const char *path, const char *text)
{
    return strstr(arena_fmt(&r->mem, "%.*s", SLICE_ARG(fake_env_peek(r->f, path))), text);
}

// Kafka would take another directory with a guard for a failed one.
static bool kafka_can_start(struct rig *r)
{
    return file_has(r, "/m/meta.properties", "version=1\n");
}

static void expect_ready_for_kafka(struct rig *r, enum role role)
{
    struct buf snapshot = {0};
    assert_int_equal(kraft_snapshot_encode(&snapshot, &r->x.image, &snapshot), ERR_OK);
    assert_int_equal(slice_eq(fake_env_peek(r->f, SNAPSHOT), buf_slice(&snapshot)), role != BROKER);
    buf_fini(&snapshot);
    assert_true(file_has(r, "/a/meta.properties", "version=1\n"));
    assert_true(file_has(r, "/b/meta.properties", "version=1\n"));
    assert_true(file_has(r, "/b/meta.properties", "directory.id="));
    assert_null(fake_env_peek(r->f, OLD_LOG).p);
    if (role == CONTROLLER) {
        return;
    }
    assert_null(fake_env_peek(r->f, "/b/reeve-generation-4").p);
    assert_null(fake_env_peek(r->f, "/b/reeve-stamp-0-7").p);
    assert_int_equal(kraft_image_broker(&r->x.image, 1)->r.broker_epoch, 1004999);
    assert_int_equal(file_has(r, "/a" CLEAN, ":1004999}"), role != CRASHED);
    assert_int_equal(file_has(r, "/b" CLEAN, ":1004999}"), role != CRASHED);
    char id[KID_TEXT + 1];
    kid_fmt(kraft_image_topic(&r->x.image, SLICE_LIT("t"))->id.bytes, id);
    assert_true(file_has(r, "/b/t-0/partition.metadata", id));
}

enum fault { KILL, POWER, IO_ERROR, NO_SPACE, FAULTS };

// Afterwards either program is kept out, or finds all that it needs. Returns whether the command
// has reached that file call.
static bool go_back_with(struct rig *r, enum role role, enum fault fault, uint64_t call)
{
    uint64_t at = r->f->calls + call;
    if (fault <= POWER) {
        crashdisk_crash_after(r->f->disk, call);
    } else {
        fake_env_fail(r->f, call, fault == IO_ERROR ? ERR_IO : ERR_NOSPACE);
    }
    bool is_done = go_back(r) == ERR_OK, is_reached = r->f->calls >= at;
    assert_true(is_done || (is_reached && r->f->log.n));
    fake_env_reboot(r->f, fault == POWER);
    if (is_done || kafka_can_start(r)) {
        assert_true(kafka_can_start(r));
        expect_ready_for_kafka(r, role);
    } else if (!kback_check_start(&r->f->env, &r->set)) {
        assert_non_null(fake_env_peek(r->f, "/b/reeve-generation-4").p);
        assert_null(fake_env_peek(r->f, SNAPSHOT).p);
    }
    return is_reached;
}

// The topic has no id. The second attempt has a power failure at a random call, or after its end.
static void test_a_fault_at_every_file_call(void **state)
{
    (void)state;
    for (int kind = 0; kind < ROLES * FAULTS; kind++) {
        enum role role = (enum role)(kind / FAULTS);
        bool is_reached = true;
        for (uint64_t call = 1; is_reached; call++) {
            struct rig r;
            begin_as(&r, call * 100 + (uint64_t)kind, role);
            put(&r, "/brokers/topics/t", "{\"partitions\":{\"0\":[1,2,3]}}");
            assert_int_equal(run_export(&r, 0), ERR_OK);
            is_reached = go_back_with(&r, role, (enum fault)(kind % FAULTS), call);
            go_back_with(&r, role, POWER, 1 + rng_next(&r.f->rng) % 150);
            assert_false(go_back_with(&r, role, POWER, 1000));
            assert_null(fake_env_peek(r.f, "/m/" PLOG_QUORUM_FOLDER "/nodes").p);
            end(&r);
        }
    }
}

static void test_a_snapshot_that_does_not_fit_takes_no_space(void **state)
{
    (void)state;
    struct rig r;
    begin_as(&r, 1, CONTROLLER);
    assert_int_equal(run_export(&r, 0), ERR_OK);
    uint64_t used = crashdisk_used(r.f->disk);
    r.f->next_write = ERR_NOSPACE;
    assert_int_equal(go_back(&r), ERR_NOSPACE);
    assert_int_equal(crashdisk_used(r.f->disk), used);
    end(&r);
}

static void test_a_disk_without_room_is_found_before_the_commit(void **state)
{
    (void)state;
    for (enum role role = 0; role < ROLES; role++) {
        struct rig r;
        begin_as(&r, 1, role);
        uint64_t used = crashdisk_used(r.f->disk);
        crashdisk_set_capacity(r.f->disk, used + 10000);
        expect_refusal(&r, 0, "2 MB of free space in /m");
        assert_int_equal(crashdisk_used(r.f->disk), used);
        end(&r);
    }
}

static void test_kafka_must_read_the_batches_that_were_in_flight(void **state)
{
    (void)state;
    for (int high_watermark = 4; high_watermark <= 5; high_watermark++) {
        struct rig r;
        begin(&r, 1);
        plant(&r, "/b/replication-offset-checkpoint",
              arena_fmt(&r.mem, "0\n2\ngone 0 0\nt 0 %d\n", high_watermark));
        plant(&r, "/b/t-0/00000000000000000005.snapshot", "with a producer");
        assert_int_equal(run_export(&r, 0), ERR_OK);
        assert_int_equal(go_back(&r), ERR_OK);
        bool is_kept = fake_env_peek(r.f, "/b/t-0/00000000000000000005.snapshot").n > 0;
        assert_int_equal(is_kept, high_watermark == 5);
        assert_int_equal(fake_env_peek(r.f, "/b/t-0/00000000000000000000.snapshot").n > 0,
                         !is_kept);
        end(&r);
    }
}

static void test_a_report_is_read_as_it_was_written(void **state)
{
    (void)state;
    struct kroll_node back, node = {.id = 7,
                                    .is_clean = true,
                                    .keeps_topics = true,
                                    .port = 65535,
                                    .host = SLICE_LIT("h"),
                                    .state = KROLL_REFUSES,
                                    .round = INT64_MAX,
                                    .text = SLICE_LIT("a\nb\n")};
    struct buf first = {0}, second = {0};
    struct arena mem = {0};
    kroll_encode(&first, &node);
    assert_true(kroll_decode(buf_slice(&first), &mem, &back));
    kroll_encode(&second, &back);
    assert_true(slice_eq(buf_slice(&first), buf_slice(&second)));
    assert_false(kroll_decode(slice_head(buf_slice(&first), 20), &mem, &back));
    buf_fini(&first);
    buf_fini(&second);
    arena_fini(&mem);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_kafka_gets_the_replicas_that_are_whole),
        cmocka_unit_test(test_settings_fit_the_release),
        cmocka_unit_test(test_what_kafka_cannot_take_is_refused),
        cmocka_unit_test(test_the_way_back_reads_what_the_table_says),
        cmocka_unit_test(test_acls_of_similar_names_get_different_ids),
        cmocka_unit_test(test_an_acl_with_an_encoded_name_gets_its_name_back),
        cmocka_unit_test(test_no_denial_is_lost_on_an_older_kafka),
        cmocka_unit_test(test_no_denial_for_a_group_is_lost),
        cmocka_unit_test(test_folders_that_kafka_cannot_take_are_refused),
        cmocka_unit_test(test_a_fault_at_every_file_call),
        cmocka_unit_test(test_a_snapshot_that_does_not_fit_takes_no_space),
        cmocka_unit_test(test_a_disk_without_room_is_found_before_the_commit),
        cmocka_unit_test(test_kafka_must_read_the_batches_that_were_in_flight),
        cmocka_unit_test(test_a_report_is_read_as_it_was_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
