// SPDX-License-Identifier: Apache-2.0
//
// The objects of a topic that leaves the metadata of Kafka's controllers. They are deleted if the
// broker has seen the deletion. Otherwise they stay, and the status names them.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/replication/remote/remote.h"
#include "broker/server/parts.h"
#include "test/support/kloopback.h"

#define ID      "dAAAAAAAAAAAAAAAAAAAAA" // of the topic t
#define FOLDER  "t-" ID "/"
#define SEGMENT FOLDER "0/00000000000000000000-" ID ".log"
#define BACKUPS ".reeve/partitions/" ID "/"
#define BACKUP  BACKUPS "0/state"

enum { MINUTE_MS = 60000, DAY_MS = 24 * 60 * MINUTE_MS };

static struct krig *r;
static struct kloopback loopback;

static void pass_a_minute(void)
{
    kloopback_pass_ms(&loopback, MINUTE_MS);
}

static struct kbucket_call *bucket(void)
{
    static struct kbucket_call call;
    kbucket_call_init(&call, r->b->remote.bucket);
    return &call;
}

static void put_object(const char *name)
{
    assert_int_equal(kbucket_put(bucket(), name, SLICE_LIT("records")), ERR_OK);
}

static bool has_object(const char *name)
{
    uint8_t first;
    return kbucket_get_range(bucket(), name, 0, &first, 1) == ERR_OK;
}

static bool status_names(const char *folder)
{
    struct kfindings all = {0};
    bool does = false;
    kremote_find(&r->b->remote, &all);
    for (int32_t i = 0; i < all.n; i++) {
        does |= !strcmp(all.v[i].kind, "unused_objects") && strstr(all.v[i].text, folder);
    }
    arena_fini(&all.mem);
    return does;
}

static void tell_topic(void)
{
    static const struct kcluster_setting tiered = {SLICE_LIT("remote.storage.enable"),
                                                   SLICE_LIT("true")};
    struct kcluster_topic t = {
        .name = SLICE_LIT("t"), .partitions_n = 1, .settings = &tiered, .settings_n = 1};
    krig_topic_with(r, &t);
}

static void tell_snapshot_without_topic(void)
{
    static const struct kcluster_topic t = {.name = SLICE_LIT("t")};
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_TOPIC_DELETED);
    n->topic = &t;
    n->is_after_gap = true;
    krig_tell(r, n);
}

#define STORE    "remote.log.storage.system.enable=true\nrsm.config.storage.root=/store\n"
#define SETTINGS STORE "remote.log.backup.max.lag.ms=-1\n"

static void begin(struct krig *rig)
{
    r = rig;
    loopback = (struct kloopback){.rig = r};
    assert_int_equal(r->f->ops.make_dir(&r->f->env, "/store"), ERR_OK);
    krig_topic(r, KTIER_TOPIC, 1);
    tell_topic();
    pass_a_minute();
    put_object(SEGMENT);
}

static int setup(void **state)
{
    (void)state;
    begin(krig_new_under_kafka(SETTINGS));
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    krig_free(&r);
    return 0;
}

static void test_a_deletion_in_the_log_removes_the_objects(void **state)
{
    (void)state;
    krig_topic_gone(r, "t");
    pass_a_minute();
    assert_false(has_object(SEGMENT));
    assert_false(status_names(""));
}

static int setup_with_backup(void **state)
{
    (void)state;
    begin(krig_new_under_kafka(STORE));
    return 0;
}

static void test_what_a_restore_point_holds_is_not_named(void **state)
{
    (void)state;
    krig_topic_gone(r, "t");
    for (int i = 0; i < 4; i++) {
        pass_a_minute();
        assert_true(has_object(SEGMENT));
        assert_false(status_names(""));
    }
    krig_crash(r, false); // nothing carries the requests of a last round
}

static void test_after_a_snapshot_they_are_named_until_the_operator_deletes_them(void **state)
{
    (void)state;
    put_object(BACKUP);
    tell_snapshot_without_topic();
    pass_a_minute();
    assert_true(has_object(BACKUP));
    assert_true(status_names(BACKUPS));

    assert_int_equal(kbucket_delete(bucket(), BACKUP), ERR_OK);
    pass_a_minute();
    assert_true(has_object(SEGMENT));
    assert_true(status_names(FOLDER));

    put_object(".reeve/backup/points/" ID); // the restore points belong to no topic
    put_object(FOLDER "README");            // `tier verify` does not list it
    assert_int_equal(kbucket_delete(bucket(), SEGMENT), ERR_OK);
    pass_a_minute();
    assert_false(status_names(""));
}

static struct env_ops counted_ops;
static int lists;

static enum err count_list(struct env *e, const char *dir,
                           void (*each)(void *ctx, const char *name, uint64_t size), void *ctx)
{
    lists++;
    return counted_ops.list(e, dir, each, ctx);
}

static void test_many_emptied_folders_are_not_listed_one_by_one(void **state)
{
    (void)state;
    enum { FOLDERS = 60 };
    struct arena a = {0};
    const char *names[FOLDERS];
    for (int i = 0; i < FOLDERS; i++) {
        names[i] = arena_fmt(&a, ".reeve/partitions/e%02dAAAAAAAAAAAAAAAAAAA/0/state", i);
        put_object(names[i]);
    }
    tell_snapshot_without_topic();
    pass_a_minute();
    assert_true(status_names("/e00"));
    for (int i = 0; i < FOLDERS; i++) {
        assert_int_equal(kbucket_delete(bucket(), names[i]), ERR_OK);
    }
    counted_ops = r->f->ops;
    r->f->ops.list = count_list;
    pass_a_minute();
    assert_true(status_names(FOLDER));
    assert_in_range(lists, 1, FOLDERS - 1);
    arena_fini(&a);
}

static void test_after_a_start_without_the_topic_they_are_named_until_it_returns(void **state)
{
    (void)state;
    krig_crash(r, false);
    loopback = (struct kloopback){.rig = r};
    krig_topic(r, KTIER_TOPIC, 1);
    kloopback_pass_ms(&loopback, 2LL * MINUTE_MS); // it watches for a running original
    pass_a_minute();
    assert_true(has_object(SEGMENT));
    assert_true(status_names(FOLDER));
    tell_topic();
    assert_false(status_names(""));
}

static enum err fail_list(struct env *e, const char *dir,
                          void (*each)(void *ctx, const char *name, uint64_t size), void *ctx)
{
    (void)e;
    (void)dir;
    (void)each;
    (void)ctx;
    return ERR_IO;
}

static void test_a_failed_list_is_repeated(void **state)
{
    (void)state;
    tell_snapshot_without_topic();
    struct env_ops sound = r->f->ops;
    r->f->ops.list = fail_list;
    pass_a_minute();
    assert_false(status_names(""));
    r->f->ops = sound;
    pass_a_minute();
    assert_true(status_names(FOLDER));
}

static void test_an_upload_after_the_deletion_is_named_within_a_day(void **state)
{
    test_a_deletion_in_the_log_removes_the_objects(state);
    put_object(SEGMENT);
    pass_a_minute();
    assert_false(status_names("")); // an idle cluster does not list its bucket
    krig_pass_ms(r, DAY_MS);
    assert_true(status_names(FOLDER));
}

static void answer_probes(int16_t error)
{
    pass_a_minute();
    while (r->asks_n) {
        if (r->asks[0]->type == KCLUSTER_PROBE) {
            krig_answer_ask(r, error, 0);
        } else {
            krig_drop_ask(r);
        }
    }
    pass_a_minute();
}

// Under our controllers. The broker may have been frozen while the topic was undeleted.
static void test_only_a_confirmed_member_deletes_objects_after_the_period(void **state)
{
    (void)state;
    static const struct kcluster_setting tiered = {SLICE_LIT("remote.storage.enable"),
                                                   SLICE_LIT("true")};
    begin(krig_new(SETTINGS "log.segment.delete.delay.ms=1000\n"));
    krig_topic_with(r, &(struct kcluster_topic){.name = SLICE_LIT("t"),
                                                .deleting = true,
                                                .partitions_n = 1,
                                                .settings = &tiered,
                                                .settings_n = 1});
    krig_topic_gone(r, "t");
    answer_probes(KERR_REQUEST_TIMED_OUT);
    assert_true(has_object(SEGMENT));
    answer_probes(KERR_NONE);
    assert_false(has_object(SEGMENT));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_what_a_restore_point_holds_is_not_named,
                                        setup_with_backup, teardown),
        TEST(test_a_deletion_in_the_log_removes_the_objects),
        TEST(test_after_a_snapshot_they_are_named_until_the_operator_deletes_them),
        TEST(test_many_emptied_folders_are_not_listed_one_by_one),
        TEST(test_after_a_start_without_the_topic_they_are_named_until_it_returns),
        TEST(test_a_failed_list_is_repeated),
        TEST(test_an_upload_after_the_deletion_is_named_within_a_day),
        cmocka_unit_test_teardown(test_only_a_confirmed_member_deletes_objects_after_the_period,
                                  teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
