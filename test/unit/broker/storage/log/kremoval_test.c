// SPDX-License-Identifier: Apache-2.0
//
// The judge of removals, as a table, and what carries out its verdicts.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/limits.h"
#include "broker/storage/log/log.h"
#include "broker/storage/log/remove.h"
#include "test/support/plog_kit.h"

#define DELETE    KREMOVAL_DELETE
#define SET_ASIDE KREMOVAL_SET_ASIDE
#define REFUSE    KREMOVAL_REFUSE

enum sample {
    PLAIN,
    UNCLEAN,
    TIERED,
    UNTIERED,
    UNUSED, // the same, and no restore point needs it
    EMPTY,
    KEEPS_ALL,
    CRASHED,
    TORN,
    CLOSED,
    ASIDE,
    COMPACTED,
    IN_TXN,
    UNSYNCED,
    HOLED
};

// The offsets 10 to 29 are there, those below 20 are committed, and the last one is of epoch 3.
static struct kremoval_facts facts_of(enum sample kind)
{
    bool is_remote = kind == TIERED || kind == UNTIERED || kind == UNUSED;
    return (struct kremoval_facts){.topic_id = {1},
                                   .synced_end = kind == UNSYNCED ? 15 : 25,
                                   .open_txn = kind == IN_TXN ? 15 : -1,
                                   .bytes = 100,
                                   .copied_bytes = kind == HOLED ? 99 : 100,
                                   .is_compacted = kind >= COMPACTED,
                                   .is_damaged = kind == HOLED,
                                   .led_epoch = 2,
                                   .last_epoch = 3,
                                   .start = kind == EMPTY ? 30 : 10,
                                   .local_start = kind == EMPTY ? 30
                                                  : is_remote   ? 15
                                                                : 10,
                                   .high_watermark = kind == EMPTY ? 30 : 20,
                                   .end = 30,
                                   .kept_bytes = kind == TIERED ? 99 : 100,
                                   .retention_ms = kind == KEEPS_ALL ? -1 : 1000,
                                   .retention_bytes = kind == KEEPS_ALL ? -1 : 100,
                                   .is_tiered = kind == TIERED,
                                   .is_untiered = kind == UNTIERED || kind == UNUSED,
                                   .allows_unclean = kind == UNCLEAN,
                                   .is_open = kind != CLOSED,
                                   .is_aside = kind == ASIDE,
                                   .is_in_use = kind != CLOSED && kind != UNUSED,
                                   .saved_start = 40,
                                   .unsynced_from = kind == CRASHED ? 25 : -1,
                                   .is_torn = kind == TORN};
}

#define CASE(why, kind, verdict, ...) \
    {{.reason = KREMOVAL_##why, .leader_epoch = 5, __VA_ARGS__}, kind, verdict}

static const struct {
    struct kremoval r;
    enum sample kind;
    enum kremoval_verdict verdict;
} cases[] = {
    CASE(NO_REASON, PLAIN, REFUSE, .offset = 10),
    CASE(DELETE_RECORDS, PLAIN, DELETE, .offset = 20),
    CASE(DELETE_RECORDS, PLAIN, REFUSE, .offset = 21),
    CASE(DELETE_RECORDS, PLAIN, REFUSE, .offset = -1),
    CASE(DELETE_RECORDS, EMPTY, REFUSE, .offset = 31),
    CASE(PRUNED, PLAIN, DELETE, .offset = 20),
    CASE(PRUNED, PLAIN, REFUSE, .offset = 21),
    CASE(RETENTION_MS, PLAIN, DELETE, .offset = 20, .now_ms = 1001),
    CASE(RETENTION_MS, PLAIN, REFUSE, .offset = 20, .now_ms = 1000),
    CASE(RETENTION_MS, PLAIN, REFUSE, .offset = 21, .now_ms = 1001),
    CASE(RETENTION_MS, KEEPS_ALL, REFUSE, .offset = 20, .now_ms = 1001),
    CASE(RETENTION_MS, KEEPS_ALL, DELETE, .offset = 10), // nothing goes
    CASE(RETENTION_BYTES, PLAIN, DELETE, .offset = 20),
    CASE(RETENTION_BYTES, TIERED, REFUSE, .offset = 20),
    CASE(RETENTION_BYTES, KEEPS_ALL, REFUSE, .offset = 20),
    CASE(LEADER_START, PLAIN, DELETE, .offset = 20, .bound = 25),
    CASE(LEADER_START, PLAIN, REFUSE, .offset = 25, .bound = 25),
    CASE(LEADER_START, PLAIN, DELETE, .offset = 31, .bound = 31),
    CASE(LEADER_START, PLAIN, REFUSE, .offset = 20, .bound = 19),
    CASE(SOURCE_START, PLAIN, DELETE, .offset = 20, .bound = 20),
    CASE(SOURCE_START, PLAIN, REFUSE, .offset = 20, .bound = 19),
    CASE(BACKUP_START, PLAIN, DELETE, .offset = 40, .bound = 40),
    CASE(BACKUP_START, PLAIN, REFUSE, .offset = 40, .bound = 39),
    CASE(REMOTE_RETENTION, TIERED, DELETE, .offset = 15),
    CASE(REMOTE_RETENTION, TIERED, REFUSE, .offset = 16),
    CASE(REMOTE_RETENTION, TIERED, DELETE, .offset = 16, .bound = 16),
    CASE(UNTIERED, UNTIERED, DELETE, .offset = 15),
    CASE(UNTIERED, UNTIERED, REFUSE, .offset = 16),
    CASE(UNTIERED, TIERED, REFUSE, .offset = 15),
    CASE(OFFLOADED, TIERED, DELETE, .offset = 20, .bound = 20),
    CASE(OFFLOADED, TIERED, REFUSE, .offset = 20, .bound = 19),
    CASE(OFFLOADED, TIERED, REFUSE, .offset = 21, .bound = 30),
    CASE(OFFLOADED, PLAIN, REFUSE, .offset = 20, .bound = 20),
    CASE(DIVERGED, PLAIN, DELETE, .offset = 20),
    CASE(DIVERGED, PLAIN, DELETE, .offset = 20, .lossy = 3),
    CASE(DIVERGED, PLAIN, SET_ASIDE, .offset = 20, .lossy = 4),
    CASE(DIVERGED, PLAIN, SET_ASIDE, .offset = 19),
    CASE(DIVERGED, UNCLEAN, SET_ASIDE, .offset = 19),
    CASE(DIVERGED, PLAIN, REFUSE, .offset = 19, .is_full = true),
    CASE(DIVERGED, PLAIN, DELETE, .offset = 20, .is_full = true),
    CASE(DIVERGED, UNCLEAN, DELETE, .offset = 19, .is_full = true),
    CASE(DIVERGED, PLAIN, DELETE, .offset = 30, .lossy = 4),
    CASE(DIVERGED, EMPTY, DELETE, .offset = 0, .lossy = 4),
    CASE(REVERSED, PLAIN, SET_ASIDE, .offset = 25),
    CASE(MIRROR_ENDED, PLAIN, SET_ASIDE, .offset = 25),
    CASE(BAD_PIECE, PLAIN, DELETE, .offset = 20),
    CASE(BAD_PIECE, PLAIN, SET_ASIDE, .offset = 19),
    CASE(REALIGNED, EMPTY, DELETE, .offset = 28),
    CASE(REALIGNED, PLAIN, REFUSE, .offset = 28),
    CASE(REBASED, PLAIN, DELETE, .bound = 30),
    CASE(REBASED, PLAIN, REFUSE, .bound = 29),
    CASE(REFILLED, PLAIN, DELETE, .bound = 30, .epoch = 3),
    CASE(REFILLED, PLAIN, REFUSE, .bound = 30, .epoch = 2),
    CASE(REFILLED, PLAIN, REFUSE, .bound = 29, .epoch = 3),
    CASE(DAMAGED_END, TORN, DELETE, .offset = 20),
    CASE(DAMAGED_END, CRASHED, SET_ASIDE, .offset = 25),
    CASE(DAMAGED_END, CRASHED, DELETE, .offset = 25, .is_full = true),
    CASE(DAMAGED_END, CRASHED, SET_ASIDE, .offset = 24, .is_full = true),
    CASE(DAMAGED_END, PLAIN, SET_ASIDE, .offset = 25, .is_full = true),
    CASE(REFETCHING, HOLED, SET_ASIDE, .offset = 25),
    CASE(REFETCHED, PLAIN, DELETE, .bound = 30, .epoch = 3, .lossy = 3),
    CASE(REFETCHED, PLAIN, REFUSE, .bound = 30, .epoch = 3, .lossy = 4),
    CASE(REFETCHED, UNCLEAN, DELETE, .bound = 30, .epoch = 3, .lossy = 4),
    CASE(REFETCHED, PLAIN, REFUSE, .bound = 31),
    CASE(REFETCHED, HOLED, REFUSE, .bound = 30),
    CASE(COMPACTED, COMPACTED, DELETE, .offset = 10, .bound = 15, .read_to = 20),
    CASE(COMPACTED, COMPACTED, REFUSE, .offset = 10, .bound = 15, .read_to = 21),
    CASE(COMPACTED, COMPACTED, REFUSE, .offset = 10, .bound = 21, .read_to = 20),
    CASE(COMPACTED, PLAIN, REFUSE, .offset = 10, .bound = 15, .read_to = 15),
    CASE(COMPACTED, HOLED, REFUSE, .offset = 10, .bound = 15, .read_to = 15),
    CASE(COMPACTED, IN_TXN, DELETE, .offset = 10, .bound = 15, .read_to = 15),
    CASE(COMPACTED, IN_TXN, REFUSE, .offset = 10, .bound = 15, .read_to = 16),
    CASE(COMPACTED, UNSYNCED, REFUSE, .offset = 10, .bound = 15, .read_to = 16),
    CASE(TXN_FORGOTTEN, IN_TXN, DELETE, .offset = 10, .bound = 25),
    CASE(TXN_FORGOTTEN, IN_TXN, REFUSE, .offset = 10, .bound = 15),
    CASE(TXN_FORGOTTEN, IN_TXN, REFUSE, .offset = 10, .bound = 26),
    CASE(TXN_FORGOTTEN, COMPACTED, REFUSE, .offset = 10, .bound = 25),
    CASE(DIRECTORY_LEFT, PLAIN, DELETE, .topic_id = {1}),
    CASE(DIRECTORY_LEFT, PLAIN, REFUSE, .topic_id = {0}),
    CASE(DIRECTORY_LEFT, HOLED, REFUSE, .topic_id = {1}),
    CASE(MOVE_ENDED, PLAIN, DELETE, .offset = 0),
    CASE(MOVE_ENDED, HOLED, SET_ASIDE, .offset = 0),
    CASE(AFTER_GAP, CRASHED, SET_ASIDE, .offset = 40),
    CASE(BELOW_START, CRASHED, DELETE, .offset = 40, .bound = 40),
    CASE(BELOW_START, CRASHED, SET_ASIDE, .offset = 40, .bound = 41),
    CASE(BELOW_START, PLAIN, SET_ASIDE, .offset = 40, .bound = 40),
    CASE(REPAIRED, PLAIN, DELETE, .offset = 30, .bound = 1000000),
    CASE(REPAIRED, PLAIN, REFUSE, .offset = 29, .bound = 1000000),
    CASE(REPAIRED, PLAIN, REFUSE, .offset = 30, .bound = 1),
    CASE(UNCLEAN_COPY, PLAIN, REFUSE, .now_ms = 1000),
    CASE(UNCLEAN_COPY, PLAIN, DELETE, .now_ms = 1001),
    CASE(UNCLEAN_COPY, KEEPS_ALL, REFUSE, .now_ms = KLIMIT_UNCLEAN_COPY_MS),
    CASE(UNCLEAN_COPY, KEEPS_ALL, DELETE, .now_ms = KLIMIT_UNCLEAN_COPY_MS + 1),
    CASE(UNCLEAN_COPY, KEEPS_ALL, DELETE, .is_full = true),
    CASE(TOPIC_DELETED, CLOSED, DELETE, .topic_id = {1}),
    CASE(TOPIC_DELETED, CLOSED, REFUSE, .topic_id = {0}),
    CASE(TRASH_EXPIRED, CLOSED, DELETE, .topic_id = {1}, .now_ms = 5, .bound = 5),
    CASE(TRASH_EXPIRED, CLOSED, REFUSE, .topic_id = {1}, .now_ms = 4, .bound = 5),
    CASE(TRASH_FULL, CLOSED, DELETE, .topic_id = {1}, .is_full = true),
    CASE(TRASH_FULL, CLOSED, REFUSE, .topic_id = {1}),
    CASE(TRASH_PURGED, CLOSED, DELETE, .topic_id = {1}),
    CASE(TRASH_PURGED, CLOSED, REFUSE, .topic_id = {0}),
    CASE(TRASH_REPLACED, CLOSED, DELETE, .topic_id = {1}),
    CASE(TRASH_REPLACED, CLOSED, REFUSE, .topic_id = {0}),
    CASE(ASIDE_REMOVED, ASIDE, DELETE, .offset = 0),
    CASE(ASIDE_REMOVED, CLOSED, REFUSE, .offset = 0),
    CASE(REASSIGNED, PLAIN, DELETE, .topic_id = {0}),
    CASE(REASSIGNED, PLAIN, DELETE, .lossy = 3),
    CASE(REASSIGNED, PLAIN, SET_ASIDE, .lossy = 4, .epoch = 3),
    CASE(REASSIGNED, PLAIN, DELETE, .lossy = 4, .epoch = 4),
    CASE(REASSIGNED, EMPTY, DELETE, .lossy = 4),
    CASE(RESTORE_CANCELLED, PLAIN, DELETE, .topic_id = {1}),
    CASE(SEGMENT_EXPIRED, UNUSED, DELETE, .bound = 30),
    CASE(SEGMENT_EXPIRED, UNUSED, REFUSE, .bound = 29),
    CASE(SEGMENT_EXPIRED, PLAIN, REFUSE, .bound = 30),
    CASE(SEGMENT_UNTIERED, UNUSED, DELETE, .offset = 15, .bound = 15),
    CASE(SEGMENT_UNTIERED, UNUSED, REFUSE, .offset = 15, .bound = 14),
    CASE(SEGMENT_UNTIERED, UNTIERED, REFUSE, .offset = 15, .bound = 15),
    CASE(SEGMENT_UNTIERED, CLOSED, REFUSE, .offset = 15, .bound = 15),
    CASE(SEGMENT_UNFINISHED, PLAIN, DELETE, .bound = 30),
    CASE(SEGMENT_UNFINISHED, PLAIN, REFUSE, .bound = 29),
    CASE(SEGMENT_RESUMED, PLAIN, DELETE, .epoch = 5),
    CASE(SEGMENT_RESUMED, PLAIN, REFUSE, .epoch = 6),
    CASE(POINT_EXPIRED, CLOSED, DELETE, .offset = 7, .bound = 7),
    CASE(POINT_EXPIRED, CLOSED, REFUSE, .offset = 8, .bound = 7),
    CASE(POINT_EXPIRED, PLAIN, REFUSE, .offset = 6, .bound = 7),
    CASE(OBJECTS_DELETED, CLOSED, DELETE, .topic_id = {1}, .now_ms = 5, .bound = 5),
    CASE(OBJECTS_DELETED, CLOSED, REFUSE, .topic_id = {1}, .now_ms = 4, .bound = 5),
    CASE(OBJECTS_DELETED, PLAIN, REFUSE, .topic_id = {1}),
};

static void test_each_reason_needs_its_proof(void **state)
{
    (void)state;
    bool has_case[KREMOVAL_REASONS] = {0};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct kremoval_facts f = facts_of(cases[i].kind);
        if (kremoval_judge(&cases[i].r, &f) != cases[i].verdict) {
            fail_msg("case %zu, of %s", i, kremoval_name(cases[i].r.reason));
        }
        has_case[cases[i].r.reason] = true;
    }
    for (int reason = 0; reason < KREMOVAL_REASONS; reason++) {
        assert_true(has_case[reason]);
    }
}

static void test_no_proof_counts_for_another_topic_or_an_earlier_epoch(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct kremoval_facts f = facts_of(cases[i].kind);
        struct kremoval other = cases[i].r;
        other.topic_id[0] = 2;
        assert_int_equal(kremoval_judge(&other, &f), REFUSE);
        f.led_epoch = cases[i].r.leader_epoch + 1;
        assert_int_equal(kremoval_judge(&cases[i].r, &f), REFUSE);
    }
}

// ---- carrying out

#define COPY PKIT_LOG "/00000000000000000000.log.unclean.aside"

static bool count(void *n, const struct plog_loss *loss)
{
    assert_int_equal(loss->cause, PLOG_LOSS_TRUNCATED);
    assert_int_equal(loss->from, 2);
    assert_int_equal(loss->to, 4);
    ++*(int *)n;
    return false;
}

static int count_losses(struct pkit *k)
{
    int n = 0;
    assert_int_equal(plog_losses_visit(k->dir, count, &n), ERR_OK);
    return n;
}

static void begin(struct pkit *k, bool allows_unclean)
{
    pkit_init(k, 1);
    k->conf.allows_unclean = allows_unclean;
    k->conf.retention_ms = -1;
    pkit_must_open(k);
    pkit_put(k, "a", 2);
    pkit_put(k, "b", 2);
    plog_set_high_watermark(k->log, 4);
}

static enum err diverge(struct pkit *k)
{
    struct kremoval r = plog_removal(k->log, KREMOVAL_DIVERGED, 2);
    return plog_remove(k->log, &r);
}

// A wrong length in a batch that stays leads a walk into the records that go.
static void test_earlier_damage_does_not_shorten_a_copy(void **state)
{
    (void)state;
    const char *path = PKIT_LOG "/00000000000000000000.log";
    struct pkit k;
    struct kbatch first;
    struct buf rest = {0};
    begin(&k, true);
    struct slice file = fake_env_peek(k.f, path);
    assert_int_equal(kbatch_next(&file, &first), ERR_OK);
    buf_put_slice(&rest, file);
    crashdisk_poke(k.f->disk, path, KBATCH_LENGTH_AT - 1, first.bytes.p[KBATCH_LENGTH_AT - 1] + 8,
                   1);
    assert_int_equal(diverge(&k), ERR_OK);
    struct slice copy = fake_env_peek(k.f, COPY);
    assert_true(copy.n >= rest.n);
    assert_true(slice_eq(slice_skip(copy, copy.n - rest.n), buf_slice(&rest)));
    buf_fini(&rest);
    pkit_fini(&k);
}

static void test_the_copy_of_an_unclean_election_goes_and_its_loss_stays(void **state)
{
    (void)state;
    for (int is_full = 0; is_full < 2; is_full++) {
        struct pkit k;
        begin(&k, true);
        assert_int_equal(diverge(&k), ERR_OK);
        assert_true(fake_env_logged(k.f, "t-0 sets aside offsets 2 to 3 (diverged)"));
        pkit_reboot(&k, true);
        pkit_must_open(&k);
        assert_int_equal(plog_apply_retention(k.log, k.f->env.wall), ERR_OK);
        assert_non_null(fake_env_peek(k.f, COPY).p);
        struct wall later = {k.f->env.wall.ms + KLIMIT_UNCLEAN_COPY_MS + 1};
        assert_int_equal(is_full ? plog_make_room(k.log, k.f->env.wall)
                                 : plog_apply_retention(k.log, later),
                         ERR_OK);
        assert_null(fake_env_peek(k.f, COPY).p);
        assert_int_equal(count_losses(&k), 1);
        pkit_fini(&k);
    }
}

static void test_a_full_disk_stops_only_a_follower_without_unclean_elections(void **state)
{
    (void)state;
    for (int allows_unclean = 0; allows_unclean < 2; allows_unclean++) {
        struct pkit k;
        begin(&k, allows_unclean);
        crashdisk_set_capacity(k.f->disk, crashdisk_used(k.f->disk));
        assert_int_equal(diverge(&k), allows_unclean ? ERR_OK : ERR_NOSPACE);
        assert_int_equal(plog_state(k.log).end, allows_unclean ? 2 : 4);
        crashdisk_set_capacity(k.f->disk, UINT64_MAX);
        assert_int_equal(plog_dir_checkpoint(k.dir), ERR_OK);
        pkit_reboot(&k, true);
        pkit_must_open(&k);
        assert_int_equal(count_losses(&k), 1);
        pkit_fini(&k);
    }
}

static void test_a_lost_tail_is_remembered_over_restarts(void **state)
{
    (void)state;
    struct pkit k;
    begin(&k, false);
    assert_int_equal(pkit_close(&k, true), ERR_OK);
    pkit_reboot(&k, false);
    fake_env_plant(k.f, PKIT_LOG "/00000000000000000000.log", SLICE_LIT(""));
    pkit_must_open(&k);
    plog_set_high_watermark(k.log, 0);
    pkit_reopen(&k, true);
    assert_int_equal(plog_lost_tail(k.log).end, 4);
    plog_forget_lost_tail(k.log);
    pkit_reboot(&k, true);
    pkit_must_open(&k);
    assert_int_equal(plog_lost_tail(k.log).end, 0);
    pkit_fini(&k);
}

static void test_the_records_after_a_gap_belong_to_the_lost_tail(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    while (plog_state(k.log).segments < 2) {
        pkit_put(&k, "a", 2);
    }
    int64_t end = plog_state(k.log).end;
    pkit_reboot(&k, false);
    fake_env_plant(k.f, PKIT_LOG "/00000000000000000000.log", SLICE_LIT(""));
    pkit_must_open(&k);
    assert_int_equal(plog_state(k.log).end, 0);
    assert_int_equal(plog_lost_tail(k.log).end, end);
    pkit_fini(&k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_reason_needs_its_proof),
        cmocka_unit_test(test_no_proof_counts_for_another_topic_or_an_earlier_epoch),
        cmocka_unit_test(test_earlier_damage_does_not_shorten_a_copy),
        cmocka_unit_test(test_the_copy_of_an_unclean_election_goes_and_its_loss_stays),
        cmocka_unit_test(test_a_full_disk_stops_only_a_follower_without_unclean_elections),
        cmocka_unit_test(test_a_lost_tail_is_remembered_over_restarts),
        cmocka_unit_test(test_the_records_after_a_gap_belong_to_the_lost_tail),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
