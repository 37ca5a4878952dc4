// SPDX-License-Identifier: Apache-2.0
//
// The log with direct writes: who writes a batch, writes that end early, errors and power cuts.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "disk/logfile.h"
#include "test/support/disk_kit.h"

#define LOG DKIT_V2 "/log.1"

static struct {
    int submitted;
    bool refuses;
    enum err next; // the next write ends with this after its first block
} direct;

static void run_write(struct env_job *job)
{
    struct env_write *w = (struct env_write *)job;
    const struct env_ops *ops = job->env->ops;
    w->err = ops->file_write(job->env, w->fd, w->at, w->p, direct.next ? ENV_BLOCK : w->n);
    if (!w->err) {
        w->err = direct.next ? direct.next : ops->file_sync(job->env, w->fd);
    }
    direct.next = ERR_OK;
}

static bool write_direct(struct env *e, struct env_write *w)
{
    if (!direct.refuses) {
        direct.submitted++;
        w->job.run = run_write;
        e->ops->job(e, ENV_LANE_LOG, &w->job);
    }
    return !direct.refuses;
}

static void begin(struct dkit *k)
{
    memset(&direct, 0, sizeof(direct));
    k->f->ops.write_direct = write_direct;
    k->cfg.prealloc_bytes = 64 * 1024;
    assert_int_equal(dkit_open(k), ERR_OK);
    dkit_append_n(k, 5);
}

static int setup(void **state)
{
    int failed = dkit_setup(state);
    begin(*state);
    return failed;
}

static void append_bytes(struct dkit *k, size_t bytes)
{
    while (disk_backlog(k->disk) < bytes) {
        assert_true(dkit_append(k));
    }
}

// The file has exactly the records that are logged, and then zeros.
static void expect_file(struct dkit *k)
{
    struct buf want = {0}, entry = {0};
    logfile_put_header(&want);
    for (int64_t zxid = 1; zxid <= k->logged; zxid++) {
        buf_clear(&entry);
        dkit_entry(&entry, zxid);
        logfile_put_record(&want, buf_slice(&entry));
    }
    struct slice file = fake_env_peek(k->f, LOG);
    assert_true(file.n >= want.n);
    size_t zeros = file.n - want.n;
    memset(buf_reserve(&want, zeros), 0, zeros);
    assert_int_equal(memcmp(file.p, want.p, file.n), 0);
    buf_fini(&want);
    buf_fini(&entry);
}

static void the_core_submits_what_fits_into_the_zeros(void **state)
{
    struct dkit *k = *state;
    dkit_append_n(k, 600);
    assert_int_equal(direct.submitted, 604); // all but the batch that has made the file
    assert_int_equal(k->logged, 605);
    expect_file(k);
    dkit_close(k);
    assert_int_equal(fake_env_open_fds(k->f), 0);
}

static void the_lane_and_the_core_continue_each_other(void **state)
{
    struct dkit *k = *state;
    // The large ones make the log append without zeros.
    static const size_t sizes[] = {1, 200000, 1, 5000, 3000000, 1, 2000000, 1, 200000, 1, 1};
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        direct.refuses = i == 3;
        append_bytes(k, sizes[i]);
        dkit_settle(k);
        assert_int_equal(k->logged, k->appended);
    }
    expect_file(k);
    int before = direct.submitted;
    dkit_append_n(k, 40);
    assert_true(direct.submitted > before);
    expect_file(k);
}

static void a_write_that_ends_early_is_repeated(void **state)
{
    struct dkit *k = *state;
    append_bytes(k, 10000);
    direct.next = ERR_CUT;
    disk_flush(k->disk);
    assert_true(dkit_job(k, ENV_LANE_LOG));
    assert_int_equal(k->logged, 5);
    assert_false(disk_idle(k->disk));
    dkit_settle(k);
    assert_int_equal(k->logged, k->appended);
    dkit_append_n(k, 3);
    expect_file(k);
}

static void expect_full_and_go_on(struct dkit *k)
{
    int64_t logged = k->logged;
    dkit_settle(k);
    assert_int_equal(k->full, 1);
    assert_int_equal(k->logged, logged);
    expect_file(k);
    fake_env_pass_ms(k->f, 500);
    dkit_settle(k);
    assert_int_equal(k->space, 1);
    dkit_append_n(k, 30);
    assert_int_equal(k->logged, logged + 30);
    expect_file(k);
}

static void a_write_without_space_is_taken_back(void **state)
{
    struct dkit *k = *state;
    append_bytes(k, 10000);
    direct.next = ERR_CUT;
    disk_flush(k->disk);
    assert_true(dkit_job(k, ENV_LANE_LOG));
    fake_env_fail(k->f, 1, ERR_NOSPACE);
    expect_full_and_go_on(k);
}

static void a_sync_without_space_is_taken_back(void **state)
{
    struct dkit *k = *state;
    append_bytes(k, 10000);
    direct.refuses = true;
    fake_env_fail(k->f, 2, ERR_NOSPACE);
    expect_full_and_go_on(k);
}

static void a_failed_write_breaks_the_log(void **state)
{
    struct dkit *k = *state;
    direct.next = ERR_IO;
    dkit_append_n(k, 1);
    assert_int_equal(k->broken, 1);
    assert_int_equal(k->logged, 5);
}

static void without_syncs_the_page_cache_is_used(void **state)
{
    struct dkit *k = *state;
    dkit_close(k);
    fake_env_reboot(k->f, false);
    k->cfg.force_sync = false;
    begin(k);
    assert_int_equal(k->logged, 10);
    assert_int_equal(direct.submitted, 0);
}

static void a_torn_write_keeps_the_records_of_its_first_block(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 100; seed++) {
        struct dkit k;
        dkit_init(&k, seed);
        begin(&k);
        dkit_append_n(&k, (int)(seed % 20));
        int64_t logged = k.logged;
        append_bytes(&k, seed * 100);
        int64_t appended = k.appended;
        crashdisk_crash_after(k.f->disk, 1 + seed % 2); // within the write, or before its sync
        dkit_close(&k);
        assert_int_equal(k.logged, logged);
        fake_env_reboot(k.f, true);
        assert_int_equal(dkit_open(&k), ERR_OK);
        assert_in_range(k.logged, logged, appended);
        expect_file(&k);
        dkit_fini(&k);
    }
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, dkit_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(the_core_submits_what_fits_into_the_zeros),
        T(the_lane_and_the_core_continue_each_other),
        T(a_write_that_ends_early_is_repeated),
        T(a_write_without_space_is_taken_back),
        T(a_sync_without_space_is_taken_back),
        T(a_failed_write_breaks_the_log),
        T(without_syncs_the_page_cache_is_used),
        cmocka_unit_test(a_torn_write_keeps_the_records_of_its_first_block),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
