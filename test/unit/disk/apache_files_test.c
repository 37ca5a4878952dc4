// SPDX-License-Identifier: Apache-2.0
//
// The files that Apache's server wrote are kept for some time: over purges, restarts, snapshots
// from a leader and crashes. Reeve's own files are not.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "disk/apache_files.h"
#include "disk/snapfile.h"
#include "test/support/disk_kit.h"

enum { DAY_MS = 24 * 3600 * 1000 };

static const char *log_at; // folder of the logs
static const char *const old[] = {"snapshot.0", "snapshot.5", "snapshot.a"};
static const char *const old_logs[] = {"log.1", "log.6", "log.b"};

static bool exists(struct dkit *k, const char *dir, const char *sub, const char *name)
{
    char path[128];
    snprintf(path, sizeof(path), "%s/version-2/%s%s", dir, sub, name);
    return !slice_is_null(fake_env_peek(k->f, path));
}

static void snapshots(struct dkit *k, int n)
{
    for (int i = 0; i < n; i++) {
        dkit_append_n(k, 5);
        disk_snapshot_soon(k->disk);
        dkit_settle(k);
    }
}

static void reopen(struct dkit *k, bool power)
{
    dkit_close(k);
    fake_env_reboot(k->f, power);
    if (dkit_open(k)) {
        fail_msg("%.*s", (int)k->f->log.n, (const char *)k->f->log.p);
    }
}

// Writes snapshot.0, .5, .a and log.1, .6, .b up to zxid 12, and closes the disk.
static void build(struct dkit *k, bool two_folders)
{
    dkit_init(k, 3);
    log_at = two_folders ? "/logs" : DKIT_DIR;
    k->cfg.data_log_dir = log_at;
    k->cfg.member = true;
    k->cfg.snap_retain = 0;
    assert_int_equal(dkit_open(k), ERR_OK);
    snapshots(k, 2);
    dkit_append_n(k, 2);
    dkit_close(k);
    fake_env_reboot(k->f, true);
    k->cfg.snap_retain = 3;
}

static void build_apaches(struct dkit *k, bool two_folders)
{
    build(k, two_folders);
    crashdisk_lose(k->f->disk, DKIT_V2 "/.reeve");
    crashdisk_lose(k->f->disk, "/logs/version-2/.reeve");
}

static void expect_old(struct dkit *k, const char *sub, bool there)
{
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(exists(k, DKIT_DIR, sub, old[i]), there);
        assert_int_equal(exists(k, log_at, sub, old_logs[i]), there);
    }
}

// ---- purges ------------------------------------------------------------------------------------

static void apaches_files_stay_for_thirty_days(void **state)
{
    (void)state;
    for (int two = 0; two < 2; two++) {
        struct dkit k;
        build_apaches(&k, two);
        assert_int_equal(dkit_open(&k), ERR_OK); // the date is 2023-11-14
        assert_true(dkit_exists(&k, "apache.c.keep-until-2023-12-14"));
        assert_true(fake_env_logged(k.f, "6 snapshots and logs that Apache's server wrote"));
        snapshots(&k, 6);
        expect_old(&k, "", true);
        assert_false(dkit_exists(&k, "snapshot.11")); // Reeve's own files are purged
        assert_false(exists(&k, log_at, "", "log.d"));
        assert_true(dkit_exists(&k, "snapshot.2a"));
        fake_env_pass_ms(k.f, 20ll * DAY_MS);
        reopen(&k, true);
        snapshots(&k, 2);
        expect_old(&k, "", true);
        // The time does not start again.
        assert_true(dkit_exists(&k, "apache.c.keep-until-2023-12-14"));
        fake_env_pass_ms(k.f, 11ll * DAY_MS);
        snapshots(&k, 1);
        expect_old(&k, "", false);
        assert_false(dkit_exists(&k, "apache.c.keep-until-2023-12-14"));
        reopen(&k, true);
        assert_false(dkit_exists(&k, "apache.c.keep-until-2024-01-14"));
        dkit_fini(&k);
    }
}

static void the_operator_lets_them_go(void **state)
{
    (void)state;
    struct dkit k;
    build_apaches(&k, false);
    assert_int_equal(dkit_open(&k), ERR_OK);
    snapshots(&k, 3);
    expect_old(&k, "", true);
    crashdisk_lose(k.f->disk, DKIT_V2 "/apache");
    snapshots(&k, 1);
    expect_old(&k, "", false);
    dkit_fini(&k);
}

static void a_snapshot_without_logs_is_kept_too(void **state)
{
    (void)state;
    struct dkit k;
    build_apaches(&k, false);
    crashdisk_lose(k.f->disk, DKIT_V2 "/log.");
    assert_int_equal(dkit_open(&k), ERR_OK);
    snapshots(&k, 4);
    assert_true(dkit_exists(&k, "snapshot.5"));
    dkit_fini(&k);
}

// Version 0.1.0 left only a lock file.
static void what_an_earlier_version_wrote_is_purged(void **state)
{
    (void)state;
    struct dkit k;
    build_apaches(&k, false);
    fake_env_plant(k.f, DKIT_V2 "/.lock", SLICE_LIT(""));
    assert_int_equal(dkit_open(&k), ERR_OK);
    reopen(&k, false); // nothing was written, and the files still do not count as Apache's
    snapshots(&k, 4);
    expect_old(&k, "", false);
    assert_false(fake_env_logged(k.f, "Apache's server wrote"));
    dkit_fini(&k);
}

static void its_own_are_not_kept(void **state)
{
    (void)state;
    struct dkit k;
    build(&k, false);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(dkit_open(&k), ERR_OK);
        assert_false(k.f->log.n && fake_env_logged(k.f, "Apache's server wrote"));
        snapshots(&k, 2);
        dkit_close(&k);
        fake_env_reboot(k.f, true);
    }
    assert_int_equal(dkit_open(&k), ERR_OK);
    expect_old(&k, "", false);
    dkit_fini(&k);
}

// After a time under Apache's server, the new files of that server are kept as well.
static void a_second_takeover_begins_anew(void **state)
{
    (void)state;
    struct dkit k;
    build_apaches(&k, false);
    assert_int_equal(dkit_open(&k), ERR_OK);
    dkit_append_n(&k, 2);
    reopen(&k, true);
    assert_true(dkit_exists(&k, "apache.c.keep-until-2023-12-14"));
    dkit_append_n(&k, 2);
    assert_true(dkit_exists(&k, ".reeve.f"));
    dkit_close(&k);
    fake_env_reboot(k.f, true);
    crashdisk_lose(k.f->disk, DKIT_V2 "/.reeve"); // as if Apache's server had written log.f
    fake_env_plant(k.f, DKIT_V2 "/.reeve.d", SLICE_LIT(""));
    fake_env_pass_ms(k.f, 3ll * DAY_MS);
    assert_int_equal(dkit_open(&k), ERR_OK);
    assert_true(dkit_exists(&k, "apache.10.keep-until-2023-12-17"));
    assert_false(dkit_exists(&k, "apache.c.keep-until-2023-12-14"));
    dkit_fini(&k);
}

// ---- a snapshot from a leader ------------------------------------------------------------------

static void take(struct dkit *k, int64_t zxid)
{
    struct buf file = {0};
    size_t used;
    struct tree *t = dkit_tree(&k->f->env.log);
    dkit_snapshot(t, &file);
    tree_free(&t);
    disk_snap_receive_begin(k->disk, zxid);
    struct slice body =
        slice_of(file.p + SNAPFILE_HEADER_LEN, file.n - SNAPFILE_HEADER_LEN - SNAPFILE_SEAL_LEN);
    if (disk_snap_receive_put(k->disk, body, &used) != DISK_SNAP_RECEIVE_BAD) {
        disk_snap_receive_commit(k->disk, k->tree);
    }
    dkit_settle(k);
    buf_fini(&file);
}

static void snapshots_from_a_leader_leave_them(void **state)
{
    (void)state;
    static const char in[] = APACHE_FILES_DIR "/";
    for (int two = 0; two < 2; two++) {
        struct dkit k;
        build_apaches(&k, two);
        assert_int_equal(dkit_open(&k), ERR_OK);
        take(&k, 100);
        expect_old(&k, in, true);
        assert_true(fake_env_logged(k.f, "what was there before is in /data/version-2/apache.rep"));
        assert_false(dkit_exists(&k, "apache.c.keep-until-2023-12-14"));
        take(&k, 200);
        take(&k, 300);
        assert_true(dkit_exists(&k, "replaced/snapshot.c8"));
        assert_false(dkit_exists(&k, "replaced/snapshot.64"));
        reopen(&k, true);
        assert_int_equal(tree_zxid(k.tree), 300);
        assert_false(
            fake_env_logged(k.f, "apache.12c")); // this snapshot has no log and is Reeve's own
        fake_env_pass_ms(k.f, 30ll * DAY_MS);
        snapshots(&k, 1);
        expect_old(&k, in, true);
        fake_env_pass_ms(k.f, DAY_MS);
        snapshots(&k, 1);
        expect_old(&k, in, false);
        assert_false(dkit_exists(&k, APACHE_FILES_DIR "/apache.c.keep-until-2023-12-14"));
        dkit_fini(&k);
    }
}

// ---- crashes and full disks --------------------------------------------------------------------

// Expects every file of Apache's server in one of the two places.
static void expect_nothing_lost(struct dkit *k)
{
    for (size_t i = 0; i < 3; i++) {
        assert_true(exists(k, DKIT_DIR, "", old[i]) ||
                    exists(k, DKIT_DIR, APACHE_FILES_DIR "/", old[i]));
        assert_true(exists(k, log_at, "", old_logs[i]) ||
                    exists(k, log_at, APACHE_FILES_DIR "/", old_logs[i]));
    }
}

static void a_crash_at_every_call(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        bool over = false;
        for (uint64_t call = 1; !over; call++) {
            struct dkit k;
            build_apaches(&k, i % 2);
            crashdisk_crash_after(k.f->disk, call);
            if (dkit_open(&k) == ERR_OK) {
                take(&k, 100);
                over = !crashdisk_is_down(k.f->disk);
            }
            dkit_close(&k);
            fake_env_reboot(k.f, i / 2);
            assert_int_equal(dkit_open(&k), ERR_OK);
            snapshots(&k, 5);
            expect_nothing_lost(&k);
            take(&k, 200);
            take(&k, 300);
            expect_nothing_lost(&k);
            dkit_fini(&k);
        }
    }
}

static void without_space_it_says_what_could_go(void **state)
{
    (void)state;
    struct dkit k;
    build_apaches(&k, false);
    assert_int_equal(dkit_open(&k), ERR_OK);
    snapshots(&k, 3);
    assert_false(fake_env_logged(k.f, "little space"));
    crashdisk_set_capacity(k.f->disk, crashdisk_used(k.f->disk) + 100);
    disk_snapshot_soon(k.disk);
    dkit_settle(&k);
    assert_true(fake_env_logged(k.f, "little space"));
    assert_true(fake_env_logged(k.f, "rm -r /data/version-2/apache*"));
    expect_old(&k, "", true);
    crashdisk_lose(k.f->disk, DKIT_V2 "/apache"); // without space, no snapshot starts a purge
    fake_env_pass_ms(k.f, 10000);
    dkit_settle(&k);
    assert_false(dkit_exists(&k, "snapshot.0"));
    dkit_fini(&k);
}

// ---- the calendar ------------------------------------------------------------------------------

static void dates(void **state)
{
    (void)state;
    static const struct {
        int64_t day;
        const char *until; // 30 days later
    } rows[] = {{0, "1970-01-31"},          {1, "1970-02-01"},         {28, "1970-02-28"},
                {10956 - 30, "1999-12-31"}, {11015, "2000-03-29"},     {11016 - 30, "2000-02-29"},
                {19782, "2024-03-30"},      {47541 - 30, "2100-03-01"}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct dkit k;
        char name[64];
        build_apaches(&k, false);
        k.f->env.wall.ms = rows[i].day * DAY_MS + 1;
        assert_int_equal(dkit_open(&k), ERR_OK);
        snprintf(name, sizeof(name), "apache.c.keep-until-%s", rows[i].until);
        if (!dkit_exists(&k, name)) {
            fail_msg("no %s", name);
        }
        dkit_fini(&k);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(apaches_files_stay_for_thirty_days),
        cmocka_unit_test(the_operator_lets_them_go),
        cmocka_unit_test(a_snapshot_without_logs_is_kept_too),
        cmocka_unit_test(what_an_earlier_version_wrote_is_purged),
        cmocka_unit_test(its_own_are_not_kept),
        cmocka_unit_test(a_second_takeover_begins_anew),
        cmocka_unit_test(snapshots_from_a_leader_leave_them),
        cmocka_unit_test(a_crash_at_every_call),
        cmocka_unit_test(without_space_it_says_what_could_go),
        cmocka_unit_test(dates),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
