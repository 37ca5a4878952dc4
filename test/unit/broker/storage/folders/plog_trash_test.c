// SPDX-License-Identifier: Apache-2.0
//
// broker/storage/folders/trash: a power cut at any step loses nothing, and sweeps erase only what
// they may.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/storage/folders/trash.h"
#include "test/support/plog_kit.h"

enum { PERIOD_MS = 1000 };
static const struct plog_trash_key key = {.topic_id = {{1, 2, 3}}};

static void fill(struct pkit *k, uint64_t seed)
{
    pkit_init(k, seed);
    pkit_must_open(k);
    for (int i = 0; i < 30; i++) {
        pkit_put(k, "x", 1);
    }
    plog_set_high_watermark(k->log, 30);
    assert_int_equal(plog_delete_records(k->log, 5), KERR_NONE);
    assert_int_equal(plog_flush(k->log), ERR_OK);
    assert_int_equal(plog_dir_checkpoint(k->dir), ERR_OK);
}

static enum err put(struct pkit *k, struct plog_trash *t)
{
    struct kremoval r = {.reason = KREMOVAL_TOPIC_DELETED, .topic_id = {1, 2, 3}};
    return plog_trash_put_log((struct plog_disposal){t, 0, k->now, PERIOD_MS}, &k->log, &r);
}

static void test_a_power_cut_at_each_step(void **state)
{
    (void)state;
    bool is_done = false;
    for (uint64_t calls = 1; !is_done; calls++) {
        struct pkit k;
        struct plog_trash t;
        fill(&k, calls);
        plog_trash_init(&t, &k.dir, 1);
        crashdisk_crash_after(k.f->disk, calls);
        is_done = !put(&k, &t) && !plog_dir_checkpoint(k.dir) &&
                  !plog_trash_restore(&t, plog_trash_get(&t, key), SLICE_LIT("t"));
        plog_trash_fini(&t);
        pkit_reboot(&k, true);

        assert_int_equal(plog_dir_open(&k.f->env, PKIT_DIR, &k.dir), ERR_OK);
        plog_trash_init(&t, &k.dir, 1);
        if (plog_trash_get(&t, key)) {
            assert_int_equal(plog_trash_restore(&t, t.v, SLICE_LIT("t")), ERR_OK);
        }
        struct plog_id id = {.topic = SLICE_LIT("t"), .topic_id = {1, 2, 3}};
        assert_int_equal(plog_open(k.dir, &id, &k.conf, PLOG_OPEN_EXISTING, k.now, &k.log), ERR_OK);
        assert_int_equal(plog_state(k.log).start, 5);
        assert_int_equal(plog_state(k.log).high_watermark, 30);
        plog_trash_fini(&t);
        pkit_fini(&k);
    }
}

static void test_sweeps(void **state)
{
    (void)state;
    static const struct {
        int64_t age_ms;
        bool is_short, is_full, is_held, is_wanted, is_starting, stays;
    } rows[] = {
        {PERIOD_MS - 1, .stays = true},
        {PERIOD_MS, .stays = false},
        {PERIOD_MS, .is_starting = true, .stays = true},
        {PERIOD_MS, .is_full = true, .is_held = true, .stays = true},
        {PERIOD_MS, .is_full = true, .is_wanted = true, .stays = true},
        {0, .is_short = true},
        {0, .is_full = true, .is_starting = true},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct pkit k;
        struct plog_trash t;
        fill(&k, i);
        plog_trash_init(&t, &k.dir, 1);
        assert_int_equal(put(&k, &t), ERR_OK);
        uint64_t used = crashdisk_used(k.f->disk);
        crashdisk_set_capacity(k.f->disk, rows[i].is_short ? used + 1 : 2 * used);
        t.v->held_until_ms = rows[i].is_held ? INT64_MAX : 0;
        _Atomic bool is_full = rows[i].is_full;
        plog_trash_sweep(&t, &(struct plog_sweep){.now = {k.now.ms + rows[i].age_ms},
                                                  .knows_topics = !rows[i].is_starting,
                                                  .wanted = &key,
                                                  .wanted_n = rows[i].is_wanted,
                                                  .dirs_full = &is_full});
        assert_int_equal(t.n, rows[i].stays);
        assert_int_equal(crashdisk_used(k.f->disk) == used, rows[i].stays);
        plog_trash_fini(&t);
        pkit_fini(&k);
    }
}

// The flag of a full directory is still set when the erasure has made room.
static void test_a_full_disk_gives_up_no_more_than_it_needs(void **state)
{
    (void)state;
    struct pkit k;
    struct plog_trash t;
    fill(&k, 1);
    plog_trash_init(&t, &k.dir, 1);
    assert_int_equal(put(&k, &t), ERR_OK);
    k.now.ms++;
    struct plog_id id = {.topic = SLICE_LIT("newer"), .topic_id = {4}};
    struct kremoval r = {.reason = KREMOVAL_TOPIC_DELETED, .topic_id = {4}};
    assert_int_equal(plog_open(k.dir, &id, &k.conf, PLOG_OPEN_OR_CREATE, k.now, &k.log), ERR_OK);
    assert_int_equal(
        plog_trash_put_log((struct plog_disposal){&t, 0, k.now, PERIOD_MS}, &k.log, &r), ERR_OK);
    crashdisk_set_capacity(k.f->disk, crashdisk_used(k.f->disk) + 100);
    _Atomic bool is_full = true;
    struct plog_sweep sweep = {.now = k.now, .knows_topics = true, .dirs_full = &is_full};
    assert_false(plog_trash_sweep(&t, &sweep));
    assert_int_equal(t.n, 1);
    assert_string_equal(t.v->topic, "newer");
    plog_trash_fini(&t);
    pkit_fini(&k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_power_cut_at_each_step), cmocka_unit_test(test_sweeps),
        cmocka_unit_test(test_a_full_disk_gives_up_no_more_than_it_needs)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
