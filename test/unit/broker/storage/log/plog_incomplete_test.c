// SPDX-License-Identifier: Apache-2.0
//
// A log that ends below its checkpointed high watermark has lost committed records. Other threads
// write checkpoints while it is being opened, and those must not hide the loss.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/storage/files/checkpoint.h"
#include "broker/storage/log/dir.h"
#include "broker/storage/log/incomplete.h"
#include "broker/storage/log/log.h"
#include "broker/storage/log/salvage.h"
#include "test/support/plog_kit.h"

enum { SYNCED = 3, COMMITTED = 5 };

static void crash_and_open(struct pkit *k)
{
    assert_int_equal(plog_dir_checkpoint(k->dir), ERR_OK);
    pkit_reboot(k, true);
    pkit_must_open(k);
}

// The seed decides whether a power cut takes the unsynced records.
static void lose_committed_records(struct pkit *k, bool may_lose_unsynced)
{
    for (uint64_t seed = 1; seed < 100; seed++) {
        pkit_init(k, seed);
        k->conf.may_lose_unsynced = may_lose_unsynced;
        pkit_must_open(k);
        pkit_put(k, "synced", SYNCED);
        assert_int_equal(plog_flush(k->log), ERR_OK);
        pkit_put(k, "unsynced", COMMITTED - SYNCED);
        plog_set_high_watermark(k->log, COMMITTED);
        crash_and_open(k);
        if (plog_state(k->log).end == SYNCED) {
            return;
        }
        pkit_fini(k);
    }
    fail();
}

static void test_an_early_checkpoint_hides_no_loss(void **state)
{
    (void)state;
    struct pkit k;
    lose_committed_records(&k, false);
    crash_and_open(&k);
    assert_int_equal(plog_dir_checkpoint(k.dir), ERR_OK);
    assert_true(plog_is_incomplete(k.log, true));
    pkit_fini(&k);
}

static void test_the_checkpoint_falls_after_the_verdict(void **state)
{
    (void)state;
    for (int is_relied_on = 0; is_relied_on < 2; is_relied_on++) {
        struct pkit k;
        lose_committed_records(&k, false);
        assert_int_equal(plog_is_incomplete(k.log, is_relied_on), is_relied_on);
        crash_and_open(&k);
        assert_int_equal(plog_checkpointed(k.log, PLOG_HIGH_WATERMARK), SYNCED);
        assert_int_equal(plog_is_incomplete(k.log, true), is_relied_on);
        pkit_fini(&k);
    }
}

static void test_a_power_cut_is_left_to_the_controller(void **state)
{
    (void)state;
    struct pkit k;
    lose_committed_records(&k, true);
    crash_and_open(&k);
    assert_false(plog_is_incomplete(k.log, true));
    pkit_fini(&k);
}

// The first start lowers the recovery point, so further ones see what a power cut would leave.
static void test_lost_files_are_no_power_cut(void **state)
{
    (void)state;
    for (int starts = 1; starts <= 2; starts++) {
        struct pkit k;
        pkit_init(&k, 1);
        k.conf.may_lose_unsynced = true;
        pkit_must_open(&k);
        pkit_put(&k, "synced", COMMITTED);
        assert_int_equal(plog_flush(k.log), ERR_OK);
        plog_set_high_watermark(k.log, COMMITTED);
        struct env *env = k.log->env;
        assert_int_equal(plog_small_remove(env, k.log->path, "00000000000000000000.log"), ERR_OK);
        assert_int_equal(env->ops->sync_dir(env, k.log->path), ERR_OK);
        for (int i = 0; i < starts; i++) {
            crash_and_open(&k);
        }
        assert_true(plog_is_incomplete(k.log, true));
        pkit_fini(&k);
    }
}

// Every offset is tried: inside a batch, between two, and at the start of a segment.
static void test_a_deliberate_cut_is_no_loss(void **state)
{
    (void)state;
    enum { BATCH = 3, END = 40 * BATCH };
    for (int64_t offset = 0; offset < END; offset++) {
        struct pkit k;
        pkit_init(&k, (uint64_t)offset + 1);
        pkit_must_open(&k);
        while (plog_state(k.log).end < END) {
            pkit_put(&k, "committed", BATCH);
        }
        plog_set_high_watermark(k.log, END);
        assert_int_equal(plog_flush(k.log), ERR_OK);
        assert_int_equal(plog_dir_checkpoint(k.dir), ERR_OK);
        assert_int_equal(plog_salvage_from(k.log, offset, false), ERR_OK);
        pkit_reboot(&k, true);
        pkit_must_open(&k);
        assert_int_equal(plog_state(k.log).end, offset - offset % BATCH);
        assert_false(plog_is_incomplete(k.log, true));
        pkit_fini(&k);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_early_checkpoint_hides_no_loss),
        cmocka_unit_test(test_a_power_cut_is_left_to_the_controller),
        cmocka_unit_test(test_lost_files_are_no_power_cut),
        cmocka_unit_test(test_a_deliberate_cut_is_no_loss),
        cmocka_unit_test(test_the_checkpoint_falls_after_the_verdict)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
