// SPDX-License-Identifier: Apache-2.0
//
// Reading and writing a format. `kafka-storage format` of each release wrote its folder in
// test/golden/kafka/format, for node 1, with -t CLUSTER, -I VOTERS, -S BOB and a user alice.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/cluster/format/arguments.h"
#include "broker/cluster/format/prepare.h"
#include "broker/cluster/format/snapshot.h"
#include "broker/storage/log/plog.h"
#include "broker/wire/kid.h"
#include "test/support/disk_kit.h"

#define CLUSTER "SurWGDQZREKoD2cnhL6DJQ"
#define VOTERS                                                                                   \
    "1@localhost:9093:JEXY6aqzQY-32P5TStzaFg,2@[0:0:0:0:0:0:0:1]:9094:MvDxzVmcRsaTz33bUuRU6A,3@" \
    "c3:9095:"                                                                                   \
    "07R5amHmR32VDA6jHkGbTA"
#define BOB      "SCRAM-SHA-512=[name=\"bob\",iterations=8192,salt=\"N3E=\",password=pw]"
#define SNAPSHOT PLOG_KRAFT_FOLDER "/" PLOG_KRAFT_FIRST_SNAPSHOT
#define SEGMENT  "00000000000000000000.log"
#define META     "version=1\nnode.id=1\ncluster.id=" CLUSTER "\n"

struct rig {
    struct fake_env *f;
    struct ksettings set;
    struct arena mem;
    struct buf text;
    struct kformat got;
    struct kformat_user bob;
};

static void begin(struct rig *r, uint64_t seed)
{
    static const char settings[] =
        "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=CONTROLLER\n"
        "listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093\nlog.dirs=/a,/b\n"
        "metadata.log.dir=/m\ncontroller.quorum.bootstrap.servers=localhost:9093\n";
    *r = (struct rig){.f = fake_env_new(seed)};
    ksettings_init(&r->set);
    assert_int_equal(ksettings_parse(&r->set, "f", slice_str(settings), &r->text), ERR_OK);
    assert_int_equal(ksettings_finish(&r->set, &r->text, &r->text), ERR_OK);
    assert_true(kformat_user_parse(SLICE_LIT(BOB), SLICE_NULL, &r->mem, &r->bob, &r->text));
}

static void end(struct rig *r)
{
    ksettings_fini(&r->set);
    arena_fini(&r->mem);
    buf_fini(&r->text);
    fake_env_free(&r->f);
}

static enum err read_dirs(struct rig *r)
{
    return kformat_read(&r->f->env, &r->set, &r->mem, &r->got);
}

static void plant(struct rig *r, const char *path, const char *content)
{
    fake_env_plant(r->f, path, slice_str(content));
}

static void plant_golden(struct rig *r, const char *release, const char *name)
{
    buf_clear(&r->text);
    dkit_read_file(arena_fmt(&r->mem, "test/golden/kafka/format/%s/%s", release, name), &r->text);
    assert_true(r->text.n > 0);
    fake_env_plant(r->f, arena_fmt(&r->mem, "/m/%s", name), buf_slice(&r->text));
}

// Bob is the last user.
static void expect_golden(struct rig *r, size_t users_n)
{
    const struct kformat *f = &r->got;
    char id[KID_TEXT + 1];
    kid_fmt(f->directory_id, id);
    assert_string_equal(id, "JEXY6aqzQY-32P5TStzaFg");
    assert_string_equal(f->cluster_id, CLUSTER);
    assert_int_equal(f->voters_n, 3);
    for (size_t i = 0; i < 3; i++) {
        const struct kcontroller *v = &f->voters[i];
        assert_in_range(v->id, 1, 3);
        assert_string_equal(v->host,
                            ((const char *[]){"localhost", "0:0:0:0:0:0:0:1", "c3"})[v->id - 1]);
        assert_int_equal(v->port, 9092 + v->id);
    }
    assert_int_equal(f->users_n, users_n);
    assert_string_equal(f->users[users_n - 1].name, "bob");
    assert_string_equal(f->users[users_n - 1].mechanism, "SCRAM-SHA-512");
    assert_string_equal(f->users[users_n - 1].credential, r->bob.credential);
    assert_false(f->only_joins || f->is_used);
}

static void test_kafkas_formats(void **state)
{
    (void)state;
    for (int is_old = 0; is_old < 2; is_old++) {
        const char *release = is_old ? "3.9.1" : "4.4.0";
        struct rig r;
        begin(&r, 1);
        plant_golden(&r, release, PLOG_OWNER_FILE);
        if (is_old) { // so far the files of --no-initial-controllers
            plant_golden(&r, release, KRAFT_BOOTSTRAP_FILE);
            assert_int_equal(read_dirs(&r), ERR_OK);
            assert_true(r.got.only_joins);
        }
        plant_golden(&r, release, SNAPSHOT);
        assert_int_equal(read_dirs(&r), ERR_OK);
        expect_golden(&r, 2);
        end(&r);
    }
}

static void test_a_cut_or_changed_snapshot_is_refused(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 1);
    plant(&r, "/m/meta.properties", META);
    plant_golden(&r, "4.4.0", SNAPSHOT);
    for (size_t n = 0; n < r.text.n; n++) {
        fake_env_plant(r.f, "/m/" SNAPSHOT, slice_head(buf_slice(&r.text), n));
        assert_int_equal(read_dirs(&r), ERR_CORRUPT);
    }
    r.text.p[500] ^= 1;
    fake_env_plant(r.f, "/m/" SNAPSHOT, buf_slice(&r.text));
    assert_int_equal(read_dirs(&r), ERR_CORRUPT);
    assert_true(fake_env_logged(r.f, "/m/" SNAPSHOT " cannot be read"));
    end(&r);
}

static void test_verdicts(void **state)
{
    (void)state;
    static const struct {
        const char *path, *content, *refusal; // beside META in /m and /a
        bool is_used, is_of_kafka;
    } cases[] = {
        {"/m/" PLOG_KRAFT_FOLDER "/" SEGMENT, "", NULL, false, false},
        {"/m/" PLOG_KRAFT_FOLDER "/quorum-state", "{}", NULL, false, false},
        {"/a/lost+found/x", "", NULL, false, false},
        {"/a/reeve-generation-4", "", NULL, true, false},
        {"/b/t-0/" SEGMENT, "x", NULL, true, false},
        {"/b/meta.properties", "version=0\nbroker.id=1\n", NULL, true, false},
        {"/b/meta.properties", META "version=" PLOG_GUARD, NULL, true, false},
        {"/m/" PLOG_KRAFT_FOLDER "/" SEGMENT, "x", NULL, false, true},
        {"/b/" PLOG_KRAFT_FOLDER "/" SEGMENT, "x", NULL, false, true},
        {"/m/" PLOG_KRAFT_FOLDER "/00000000000000000090.log", "", NULL, false, true},
        {"/m/" PLOG_KRAFT_FOLDER "/00000000000000000090-0000000001.checkpoint", "", NULL, 0, true},
        {"/a/t-0/" SEGMENT, "", NULL, true, true},
        {"/b/meta.properties", META "node.id=2", "/b belongs to node 2", false, false},
        {"/b/meta.properties", META "cluster.id=x", "/b belongs to cluster x, but /m", 0, 0},
        {"/b/meta.properties", META "version=2", "neither 0 nor 1", false, false},
        {"/b/meta.properties", "version=1\nnode.id=1", "no cluster.id", false, false},
        {"/b/meta.properties", "version=1\nbroker.id=1", "no valid node.id", false, false},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct rig r;
        begin(&r, 1);
        plant(&r, "/m/meta.properties", META);
        plant(&r, "/a/meta.properties", META);
        plant(&r, cases[i].path, cases[i].content);
        enum err e = read_dirs(&r);
        assert_int_equal(e != ERR_OK, cases[i].refusal != NULL);
        assert_true(e ? fake_env_logged(r.f, cases[i].refusal) : r.got.is_used == cases[i].is_used);
        assert_true(e || r.got.is_of_kafka == cases[i].is_of_kafka);
        end(&r);
    }
}

static void count_partition(void *n, struct slice topic, int32_t partition)
{
    (void)topic, (void)partition;
    ++*(int *)n;
}

static void test_a_broker_uses_a_formatted_directory(void **state)
{
    (void)state;
    struct rig r;
    struct plog_dir *d;
    begin(&r, 1);
    plant(&r, "/a/meta.properties", META);
    plant(&r, "/a/" SNAPSHOT, "x");
    plant(&r, "/a/" PLOG_QUORUM_FOLDER "/myid", "1");
    assert_int_equal(plog_dir_open(&r.f->env, "/a", &d), ERR_OK);
    int partitions = 0;
    plog_dir_each(d, count_partition, &partitions);
    assert_int_equal(partitions, 0);
    assert_int_equal(plog_dir_claim(d, &(struct plog_owner){1, CLUSTER}), ERR_OK);
    assert_int_equal(plog_dir_close(&d, false, -1), ERR_OK);
    assert_int_equal(r.f->log.n, 0);
    fake_env_reboot(r.f, true);
    plant(&r, "/a/t-0/" SEGMENT, "");
    assert_int_equal(read_dirs(&r), ERR_OK);
    assert_true(r.got.is_used);
    assert_true(slice_eq_str(fake_env_peek(r.f, "/a/meta.properties"), META));

    plant(&r, "/b/meta.properties", META);
    plant(&r, "/b/t-0/" SEGMENT, "");
    assert_int_equal(plog_owner_load(&r.f->env, "/b", &(struct plog_owner){0}), ERR_UNSUPPORTED);
    assert_true(fake_env_logged(r.f, "/b holds partitions of a Kafka cluster in KRaft mode"));
    end(&r);
}

// ---- writing

static void new_id(uint8_t id[16])
{
    static uint8_t n;
    memset(id, 7, 16);
    id[0] = n++;
}

static enum err prepare(struct rig *r, const char *cluster_id, bool ignores_formatted)
{
    struct kformat_order o = {.format = {.cluster_id = cluster_id, .users = &r->bob, .users_n = 1},
                              .ignores_formatted = ignores_formatted,
                              .new_id = new_id};
    assert_true(kformat_voters_parse(SLICE_LIT(VOTERS), 1, &r->mem, &o.format, &r->text));
    return kformat_prepare(&r->f->env, &r->set, &o, &r->mem, &r->text);
}

// After a power cut at any file call, the node has all of its format or none of it.
static void test_a_format_cut_short(void **state)
{
    (void)state;
    bool is_done = false;
    for (uint64_t step = 4; !is_done; step++) {
        struct rig r;
        begin(&r, step);
        crashdisk_crash_after(r.f->disk, step / 4);
        is_done = prepare(&r, CLUSTER, false) == ERR_OK;
        crashdisk_crash_after(r.f->disk, 0);
        fake_env_reboot(r.f, true);
        assert_int_equal(read_dirs(&r), ERR_OK);
        if (is_done || r.got.cluster_id || r.got.voters_n) {
            expect_golden(&r, 1);
        }
        assert_int_equal(prepare(&r, CLUSTER, true), ERR_OK);
        assert_int_equal(read_dirs(&r), ERR_OK);
        expect_golden(&r, 1);
        assert_non_null(fake_env_peek(r.f, "/b/meta.properties").p);
        end(&r);
    }
}

static void test_a_format_spares_data(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 1);
    plant(&r, "/m/" PLOG_QUORUM_FOLDER "/version-2/snapshot.0", "1");
    assert_int_equal(prepare(&r, CLUSTER, false), ERR_EXISTS);
    assert_int_equal(prepare(&r, NULL, true), ERR_INVALID);
    plant(&r, "/a/meta.properties", "version=0\nbroker.id=1\ncluster.id=old\n");
    assert_int_equal(prepare(&r, CLUSTER, true), ERR_INVALID);
    assert_null(fake_env_peek(r.f, "/b/meta.properties").p);
    assert_int_equal(prepare(&r, NULL, true), ERR_OK);
    assert_true(slice_has_prefix(fake_env_peek(r.f, "/b/meta.properties"),
                                 SLICE_LIT("version=1\ncluster.id=old\nnode.id=1\n")));
    assert_null(fake_env_peek(r.f, "/m/meta.properties").p);
    end(&r);
}

static void test_wrong_arguments(void **state)
{
    (void)state;
    static const char *const voters[] = {"",          "a:1",        "1@a",     "1@:1",
                                         "1@a:0",     "1@a:1:x",    "1@::1:2", "1@[::1",
                                         "1@a:65536", "1@a:1,1@b:1"};
    static const char *const users[] = {"PLAIN=[name=a,password=secret]",
                                        "SCRAM-SHA-256=name=a,password=secret",
                                        "SCRAM-SHA-256=[password=secret]",
                                        "SCRAM-SHA-256=[name=a]",
                                        "SCRAM-SHA-256=[name=a,password=x,secret]",
                                        "SCRAM-SHA-256=[name=a,saltedpassword=YCE=]",
                                        "SCRAM-SHA-256=[name=a,password=secret,salt=!]",
                                        "SCRAM-SHA-256=[name=a,password=secret,iterations=4095]",
                                        "SCRAM-SHA-256=[name=a,password=secret,iterations=16385]"};
    struct rig r;
    begin(&r, 1);
    for (size_t i = 0; i < sizeof(voters) / sizeof(*voters); i++) {
        assert_false(kformat_voters_parse(slice_str(voters[i]), 1, &r.mem, &r.got, &r.text));
    }
    for (size_t i = 0; i < sizeof(users) / sizeof(*users); i++) {
        assert_false(
            kformat_user_parse(slice_str(users[i]), SLICE_LIT("s"), &r.mem, &r.bob, &r.text));
    }
    assert_false(kformat_cluster_id_check("a\nversion=0", &r.text));
    buf_put_u8(&r.text, 0);
    assert_null(strstr((char *)r.text.p, "secret"));
    end(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_kafkas_formats),
        cmocka_unit_test(test_a_cut_or_changed_snapshot_is_refused),
        cmocka_unit_test(test_verdicts),
        cmocka_unit_test(test_a_broker_uses_a_formatted_directory),
        cmocka_unit_test(test_a_format_cut_short),
        cmocka_unit_test(test_a_format_spares_data),
        cmocka_unit_test(test_wrong_arguments),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
