// SPDX-License-Identifier: Apache-2.0
//
// What a cluster has recorded about its prefix, and the mark in the bucket.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/replication/remote/claim.h"
#include "broker/replication/remote/marks.h"

enum { STORE = 1000, OTHER_STORE = 2000, BROKER = 7, PROCESS = 77 };

static struct kmarks m;
static int64_t offset;

static int setup(void **state)
{
    (void)state;
    kmarks_init(&m);
    offset = 0;
    return 0;
}

// Returns its rank.
static int64_t add(enum kmarks_kind kind, int64_t first, int64_t second)
{
    char text[KMARKS_TEXT_MAX];
    struct ktier_record record = kmarks_record(kind, first, second, text);
    record.broker = BROKER;
    assert_true(ktier_record_is_possible(&record));
    kmarks_apply(&m, &record, offset);
    return offset++;
}

static void test_only_an_order_replaces_the_first_claim(void **state)
{
    (void)state;
    add(KMARKS_CLAIM, STORE, 0);
    add(KMARKS_CLAIM, OTHER_STORE, 0);
    assert_int_equal(m.store, STORE);
    int64_t rank = add(KMARKS_TOKEN, INT64_MAX, INT64_MAX);
    add(KMARKS_SEEN, INT64_MAX, STORE);
    add(KMARKS_TAKE, STORE, 0); // a retry
    assert_int_equal(m.seen.rank, rank);
    add(KMARKS_TAKE, OTHER_STORE, 0);
    add(KMARKS_SEEN, INT64_MAX, STORE);
    assert_int_equal(m.store, OTHER_STORE);
    assert_int_equal(m.seen.rank, -1);
}

static void test_the_seen_token_only_advances_and_outlasts_the_ring(void **state)
{
    (void)state;
    add(KMARKS_CLAIM, STORE, 0);
    add(KMARKS_TOKEN, 1, PROCESS);
    int64_t rank = add(KMARKS_TOKEN, 2, PROCESS);
    add(KMARKS_SEEN, 2, STORE);
    add(KMARKS_SEEN, 1, STORE);
    add(KMARKS_SEEN, 3, STORE);
    assert_int_equal(m.seen.token, 2);
    assert_true(kmarks_have_process(&m, BROKER, PROCESS, -1));
    assert_false(kmarks_have_process(&m, BROKER, PROCESS, rank));
    assert_false(kmarks_have_process(&m, BROKER, PROCESS + 1, -1));
    add(KMARKS_CLEAN, 4, 0);
    assert_true(kmarks_are_clean(&m));
    for (int i = 0; i < KMARKS_KEPT; i++) {
        add(i ? KMARKS_CLEAN : KMARKS_TOKEN, 5 + i, 0);
        assert_false(kmarks_are_clean(&m));
    }
    assert_int_equal(kmarks_get(&m, 1).rank, -1);
    assert_int_equal(kmarks_get(&m, 2).rank, rank);
    assert_int_equal(kmarks_newest(&m).token, 4 + KMARKS_KEPT);
}

static void test_a_drill_ends_with_a_takeover(void **state)
{
    (void)state;
    add(KMARKS_READER, 0, 0);
    assert_true(m.is_reader);
    add(KMARKS_TAKE, STORE, 0);
    assert_false(m.is_reader);
}

static void test_each_changed_byte_of_a_mark_is_noticed(void **state)
{
    (void)state;
    struct buf text = {0};
    struct kprefix_mark mark = {STORE, INT64_MAX, 3, 4, 5}, read;
    kprefix_mark_encode(&text, &mark);
    for (size_t i = 0; i < text.n; i++) {
        text.p[i] ^= 1;
        assert_false(kprefix_mark_decode(buf_slice(&text), &read));
        text.p[i] ^= 1;
    }
    buf_fmt(&text, "later=1\n");
    assert_true(kprefix_mark_decode(buf_slice(&text), &read));
    assert_memory_equal(&read, &mark, sizeof(mark));
    buf_fini(&text);
}

#define TEST(name) cmocka_unit_test_setup(name, setup)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_only_an_order_replaces_the_first_claim),
        TEST(test_the_seen_token_only_advances_and_outlasts_the_ring),
        TEST(test_a_drill_ends_with_a_takeover),
        TEST(test_each_changed_byte_of_a_mark_is_noticed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
