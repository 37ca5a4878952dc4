// SPDX-License-Identifier: Apache-2.0
//
// The state of a partition's backup as bytes, and the names of its pieces.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/crc32c.h"
#include "broker/replication/backup/state.h"
#include "test/support/disk_kit.h"

static void seal(struct buf *b)
{
    buf_put_i32(b, (int32_t)crc32c(0, buf_slice(b)));
}

// Buckets outlive releases, so these bytes must stay readable.
static void load(struct buf *b)
{
    dkit_read_file("fuzz/corpus/kbackup/pieces", b);
}

static void the_first_format_is_read_and_written(void **state)
{
    (void)state;
    struct buf bytes = {0}, again = {0};
    struct kbackup_state s;
    load(&bytes);
    seal(&bytes);
    assert_int_equal(kbackup_state_decode(buf_slice(&bytes), &s), ERR_OK);
    assert_true(s.leader_epoch == 7 && s.writes == 3 && s.start == 5 && s.end == 300);
    assert_true(plog_epochs_at(&s.epochs, 119) == 0 && plog_epochs_at(&s.epochs, 120) == 7);
    assert_int_equal(s.pieces.n, 2);
    const struct kbackup_piece *p = s.pieces.v;
    assert_true(p[0].start == 100 && p[0].size == 4000 && p[0].is_sparse);
    assert_true(p[1].start == 200 && p[1].nonce == 12 && p[1].crc == 2 && !p[1].is_sparse);
    kbackup_state_encode(&s, &again);
    assert_true(slice_eq(buf_slice(&again), buf_slice(&bytes)));
    kbackup_state_fini(&s);
    buf_fini(&again);
    buf_fini(&bytes);
}

static void each_flipped_bit_and_each_cut_is_noticed(void **state)
{
    (void)state;
    struct buf bytes = {0};
    struct kbackup_state s;
    load(&bytes);
    seal(&bytes);
    for (size_t i = 0; i < 8 * bytes.n; i++) {
        bytes.p[i / 8] ^= (uint8_t)(1 << i % 8);
        assert_int_equal(kbackup_state_decode(buf_slice(&bytes), &s), ERR_CORRUPT);
        bytes.p[i / 8] ^= (uint8_t)(1 << i % 8);
        assert_int_equal(kbackup_state_decode(slice_of(bytes.p, i / 8), &s), ERR_CORRUPT);
    }
    buf_fini(&bytes);
}

static void a_later_version_is_not_taken_for_damage(void **state)
{
    (void)state;
    struct buf bytes = {0};
    struct kbackup_state s;
    load(&bytes);
    bytes.p[7]++;
    seal(&bytes);
    assert_int_equal(kbackup_state_decode(buf_slice(&bytes), &s), ERR_UNSUPPORTED);
    buf_fini(&bytes);
}

static void only_the_exact_name_is_that_of_a_piece(void **state)
{
    (void)state;
    struct kbackup_piece p = {.start = 5, .epoch = 7, .nonce = UINT64_MAX}, back;
    char name[KBACKUP_NAME_MAX];
    kbackup_piece_fmt(&p, name);
    assert_string_equal(name, "00000000000000000005-0000000007-18446744073709551615.log");
    assert_true(kbackup_piece_parse(name, &back));
    assert_true(back.start == 5 && back.epoch == 7 && back.nonce == UINT64_MAX);
    assert_false(kbackup_piece_parse(name + 1, &back));
    assert_false(kbackup_piece_parse(KBACKUP_STATE, &back));
    assert_false(kbackup_piece_parse("", &back));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_format_is_read_and_written),
        cmocka_unit_test(each_flipped_bit_and_each_cut_is_noticed),
        cmocka_unit_test(a_later_version_is_not_taken_for_damage),
        cmocka_unit_test(only_the_exact_name_is_that_of_a_piece),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
