// SPDX-License-Identifier: Apache-2.0
//
// Reading the folder of a metadata log. In these logs the record at offset N > 0 sets the next
// producer id to N, so the image shows how far it has been read.
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/cluster/kraft/dir.h"
#include "broker/cluster/kraft/snapshot.h"
#include "test/support/disk_kit.h"

#define FOLDER "/m/" KRAFT_LOG_FOLDER
#define FIRST  "00000000000000000000-0000000000.checkpoint"

struct rig {
    struct fake_env *f;
    struct arena mem;
    struct buf bytes, why;
    struct kraft_image m;
    struct kraft_dir dir;
};

static int set_up(void **state)
{
    struct rig *r = *state = mem_zalloc(sizeof(*r));
    r->f = fake_env_new(1);
    kraft_image_init(&r->m, 1);
    return 0;
}

static int tear_down(void **state)
{
    struct rig *r = *state;
    kraft_image_fini(&r->m);
    fake_env_free(&r->f);
    arena_fini(&r->mem);
    buf_fini(&r->bytes);
    buf_fini(&r->why);
    mem_free(r);
    return 0;
}

static struct kraft_record record_at(int64_t offset)
{
    struct kraft_record level = {.type = KRAFT_FEATURE_RECORD,
                                 .feature = {SLICE_LIT(KRAFT_LEVEL_FEATURE), KRAFT_LEVEL_3_9}};
    struct kraft_record ids = {.type = KRAFT_PRODUCER_IDS_RECORD, .producer_ids = {1, 1, offset}};
    return offset ? ids : level;
}

static void plant(struct rig *r, const char *name, struct slice content)
{
    fake_env_plant(r->f, arena_fmt(&r->mem, FOLDER "/%s", name), content);
}

static void plant_bytes(struct rig *r, int64_t base)
{
    plant(r, arena_fmt(&r->mem, "%020" PRId64 ".log", base), buf_slice(&r->bytes));
}

static void plant_segment(struct rig *r, int64_t base, int64_t end, int32_t epoch)
{
    buf_clear(&r->bytes);
    for (int64_t offset = base; offset < end; offset++) {
        struct kraft_record record = record_at(offset);
        kraft_batch_encode(&r->bytes, offset, epoch, 0, &record, 1);
    }
    plant_bytes(r, base);
}

static void plant_snapshot(struct rig *r, int64_t end, int32_t epoch, const char *suffix)
{
    struct kraft_image m;
    char name[KRAFT_SNAPSHOT_NAME_MAX];
    kraft_image_init(&m, 1);
    for (int64_t offset = 0; offset < end; offset++) {
        struct kraft_record record = record_at(offset);
        assert_int_equal(kraft_image_apply(&m, &record, offset, &r->why), ERR_OK);
    }
    buf_clear(&r->bytes);
    assert_int_equal(kraft_snapshot_encode(&r->bytes, &m, &r->why), ERR_OK);
    kraft_snapshot_name((struct kraft_position){end, epoch}, name);
    plant(r, arena_fmt(&r->mem, "%s%s", name, suffix), buf_slice(&r->bytes));
    kraft_image_fini(&m);
}

static enum err load(struct rig *r)
{
    kraft_image_fini(&r->m);
    kraft_image_init(&r->m, 1);
    buf_clear(&r->why);
    enum err e = kraft_dir_load(&r->f->env, FOLDER, &r->m, &r->why, &r->dir);
    assert_int_equal(fake_env_open_fds(r->f), 0);
    assert_int_equal(e != ERR_OK, r->why.n > 0);
    buf_put_u8(&r->why, 0);
    return e;
}

static void assert_ends(struct rig *r, int64_t offset, int32_t epoch)
{
    if (load(r)) {
        fail_msg("%s", r->why.p);
    }
    struct kraft_dir seen;
    assert_int_equal(kraft_dir_inspect(&r->f->env, FOLDER, &r->why, &seen), ERR_OK);
    assert_int_equal(seen.end.offset, offset);
    assert_int_equal(seen.end.epoch, epoch);
    assert_int_equal(kraft_position_compare(seen.end, r->m.end), 0);
    assert_int_equal(r->m.next_producer_id, offset ? offset - 1 : 0);
}

static void assert_refused(struct rig *r, const char *part)
{
    assert_int_equal(load(r), ERR_CORRUPT);
    if (!strstr((char *)r->why.p, part)) {
        fail_msg("\"%s\" lacks \"%s\"", r->why.p, part);
    }
}

static void test_the_newest_snapshot_and_the_log_behind_it_count(void **state)
{
    struct rig *r = *state;
    plant_snapshot(r, 3, 1, "");
    plant_snapshot(r, 6, 1, "");
    plant_snapshot(r, 50, 3, ".part");
    plant_snapshot(r, 51, 3, ".deleted");
    plant(r, "00000000000000000090.log.deleted", SLICE_LIT("x"));
    plant(r, "00000000000000000091.snapshot", SLICE_LIT("x"));
    assert_ends(r, 6, 1);
    plant_segment(r, 4, 8, 1);
    plant_segment(r, 8, 12, 2);
    plant_segment(r, 12, 12, 2);
    assert_ends(r, 12, 2);
    assert_int_equal(r->dir.snapshot.offset, 6);
    for (uint64_t call = 1; call < 15; call++) {
        fake_env_fail(r->f, call, ERR_IO);
        assert_int_equal(load(r), ERR_IO);
    }
}

static void test_a_log_that_a_fetched_snapshot_replaces_is_ignored(void **state)
{
    struct rig *r = *state;
    plant_segment(r, 0, 9, 1);
    plant_snapshot(r, 7, 2, "");
    assert_ends(r, 7, 2);
    plant_snapshot(r, 20, 2, "");
    assert_ends(r, 20, 2);
    plant_segment(r, 20, 22, 2);
    assert_ends(r, 22, 2);
}

static void test_gaps_are_refused(void **state)
{
    struct rig *r = *state;
    plant_segment(r, 4, 6, 2);
    assert_refused(r, "reach offset 0, but the next segment begins at 4");
    plant_snapshot(r, 3, 1, "");
    assert_refused(r, "reach offset 3, but the next segment begins at 4");
    plant_snapshot(r, 5, 1, "");
    assert_refused(r, "another epoch than the snapshot");
    plant_snapshot(r, 5, 2, "");
    assert_ends(r, 6, 2);
    plant_segment(r, 7, 7, 2);
    assert_refused(r, "reach offset 6, but the next segment begins at 7");
    plant_segment(r, 7, 9, 2);
    assert_refused(r, "reach offset 6, but the next segment begins at 7");
    plant_segment(r, 6, 7, 1);
    assert_refused(r, "The epoch falls from 2 to 1");
    plant_snapshot(r, 8, 2, "");
    assert_ends(r, 9, 2);
    r->bytes.n--;
    plant(r, "00000000000000000008-0000000002.checkpoint", buf_slice(&r->bytes));
    assert_refused(r, "02.checkpoint cannot be read: The snapshot ends before its footer");
}

static void test_the_log_replaces_a_damaged_snapshot_only_if_it_is_complete(void **state)
{
    struct rig *r = *state;
    plant_snapshot(r, 3, 1, "");
    plant(r, "00000000000000000005-0000000001.checkpoint", SLICE_LIT(""));
    plant(r, "00000000000000000007-0000000001.checkpoint", SLICE_LIT("x"));
    assert_refused(r, "07-0000000001.checkpoint cannot be read");
    plant_segment(r, 2, 6, 1);
    assert_refused(r, "07-0000000001.checkpoint cannot be read");
    plant_segment(r, 2, 9, 2);
    assert_refused(r, "07-0000000001.checkpoint cannot be read");
    plant_segment(r, 2, 9, 1);
    assert_ends(r, 9, 1);
    assert_true(fake_env_logged(r->f, "The log from offset 3 on has the same metadata"));
    plant(r, "00000000000000000003-0000000001.checkpoint", SLICE_LIT("x"));
    assert_refused(r, "07-0000000001.checkpoint cannot be read");
    plant_segment(r, 0, 2, 1);
    assert_ends(r, 9, 1);
}

static void plant_leader_change(struct rig *r, int64_t offset, int32_t epoch)
{
    struct kraft_record change = kraft_record_of(KRAFT_LEADER_CHANGE_RECORD);
    buf_clear(&r->bytes);
    kraft_batch_encode(&r->bytes, offset, epoch, 0, &change, 1);
    plant_bytes(r, offset);
}

// The true epoch is 5, and the one before it is 3.
static void test_the_epoch_of_a_last_leader_change_needs_the_other_files(void **state)
{
    struct rig *r = *state;
    static const struct {
        int32_t epoch, in_quorum_state;
        bool is_noted, is_taken;
    } cases[] = {{5, 0, false, true}, {5, 9, false, true},  {5, 4, true, true},
                 {5, 9, true, true},  {7, 5, false, false}, {7, 9, true, false},
                 {4, 5, true, false}, {7, 0, true, false},  {3, 0, false, false}};
    plant_segment(r, 0, 2, 3);
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        plant_leader_change(r, 2, cases[i].epoch);
        plant(r, "leader-epoch-checkpoint",
              slice_str(cases[i].is_noted ? "0\n2\n3 0\n5 2\n" : "0\n2\n2 0\n3 1\n"));
        plant(r, "quorum-state",
              slice_str(arena_fmt(&r->mem, "{\"leaderId\":1,\"leaderEpoch\":%d,\"votedId\":1}",
                                  cases[i].in_quorum_state)));
        assert_int_equal(load(r), cases[i].is_taken ? ERR_OK : ERR_CORRUPT);
    }
}

static void test_an_aborted_or_open_transaction_has_no_effect(void **state)
{
    struct rig *r = *state;
    struct kraft_record records[] = {kraft_record_of(KRAFT_BEGIN_RECORD), record_at(77),
                                     kraft_record_of(KRAFT_ABORT_RECORD),
                                     kraft_record_of(KRAFT_BEGIN_RECORD), record_at(88)};
    plant_segment(r, 0, 2, 1);
    for (int32_t i = 0; i < 5; i++) {
        kraft_batch_encode(&r->bytes, 2 + i, 1, 0, &records[i], 1);
        plant_bytes(r, 0);
        assert_int_equal(load(r), ERR_OK);
        assert_int_equal(r->m.end.offset, 3 + i);
        assert_int_equal(r->m.next_producer_id, 1);
    }
}

static void test_an_interrupted_write_is_dropped(void **state)
{
    struct rig *r = *state;
    plant_segment(r, 0, 2, 1);
    size_t sound = r->bytes.n;
    plant_segment(r, 0, 3, 1);
    size_t whole = r->bytes.n;
    for (size_t n = sound; n + 2 < whole; n++) { // the last two bytes are zeros
        plant_segment(r, 0, 3, 1);
        r->bytes.n = n;
        plant_bytes(r, 0);
        assert_ends(r, 2, 1);
        memset(buf_reserve(&r->bytes, 4096), 0, 4096);
        plant_bytes(r, 0);
        assert_ends(r, 2, 1);
        assert_true(r->dir.torn_bytes <= n - sound);
    }
    assert_true(r->dir.torn_bytes > KBATCH_HEADER);
}

static void test_a_changed_byte_never_changes_the_end(void **state)
{
    struct rig *r = *state;
    plant_segment(r, 0, 3, 1);
    for (size_t i = 0; i < r->bytes.n; i++) {
        for (int bit = 1; bit < 256; bit <<= 7) {
            r->bytes.p[i] ^= (uint8_t)bit;
            plant_bytes(r, 0);
            enum err e = load(r);
            if (e ? e != ERR_CORRUPT : r->m.end.offset != 3 || r->m.end.epoch != 1) {
                fail_msg("byte %zu: %s", i, r->why.p);
            }
            r->bytes.p[i] ^= (uint8_t)bit;
        }
    }
}

static void test_a_segment_is_read_in_pieces(void **state)
{
    struct rig *r = *state;
    plant_segment(r, 0, 13000, 1);
    assert_true(r->bytes.n > 1024 * 1024);
    assert_ends(r, 13000, 1);
}

static void plant_golden(struct rig *r, const char *release, const char *name)
{
    buf_clear(&r->bytes);
    dkit_read_file(arena_fmt(&r->mem, "test/golden/kafka/format/%s/%s", release, name), &r->bytes);
    fake_env_plant(r->f, arena_fmt(&r->mem, "/m/%s", name), buf_slice(&r->bytes));
}

static void test_a_format_counts_until_the_log_has_a_level(void **state)
{
    struct rig *r = *state;
    plant_golden(r, "3.9.1", KRAFT_LOG_FOLDER "/" FIRST);
    plant_golden(r, "3.9.1", KRAFT_BOOTSTRAP_FILE);
    assert_ends(r, 0, 0);
    assert_int_equal(r->m.level, KRAFT_LEVEL_3_9);
    assert_non_null(kraft_image_scram(&r->m, SLICE_LIT("bob"), 2));
    plant_golden(r, "4.4.0", KRAFT_LOG_FOLDER "/" FIRST);
    assert_ends(r, 0, 0);
    assert_int_equal(r->m.level, KRAFT_LEVEL_MAX);
    plant_segment(r, 0, 2, 1);
    assert_ends(r, 2, 1);
    assert_null(kraft_image_scram(&r->m, SLICE_LIT("bob"), 2));
    assert_int_equal(r->m.kraft_version, 1);
    assert_int_equal(r->m.voters.voters_n, 3);
    assert_true(slice_eq_str(r->m.voters.voters[0].endpoints[0].name, "CONTROLLER"));
}

static void test_quorum_state_is_read(void **state)
{
    struct rig *r = *state;
    plant(r, "quorum-state",
          SLICE_LIT("{\"clusterId\":\"\",\"leaderId\":3,\"leaderEpoch\":9,\"votedId\":-1,"
                    "\"currentVoters\":[{\"voterId\":1},{\"voterId\":3}],\"data_version\":0}"));
    assert_ends(r, 0, 0);
    assert_int_equal(r->dir.quorum.epoch, 9);
    assert_int_equal(r->dir.quorum.leader_id, 3);
    assert_int_equal(r->dir.quorum.voters_n, 2);
    assert_int_equal(r->dir.quorum.voters[1], 3);
    plant(r, "quorum-state", SLICE_LIT("{\"leaderId\":3"));
    assert_ends(r, 0, 0);
    assert_int_equal(r->dir.quorum.leader_id, -1);
    assert_int_equal(r->dir.quorum.voters_n, 0);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_the_newest_snapshot_and_the_log_behind_it_count),
        TEST(test_a_log_that_a_fetched_snapshot_replaces_is_ignored),
        TEST(test_gaps_are_refused),
        TEST(test_an_interrupted_write_is_dropped),
        TEST(test_a_changed_byte_never_changes_the_end),
        TEST(test_the_log_replaces_a_damaged_snapshot_only_if_it_is_complete),
        TEST(test_the_epoch_of_a_last_leader_change_needs_the_other_files),
        TEST(test_an_aborted_or_open_transaction_has_no_effect),
        TEST(test_a_segment_is_read_in_pieces),
        TEST(test_a_format_counts_until_the_log_has_a_level),
        TEST(test_quorum_state_is_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
