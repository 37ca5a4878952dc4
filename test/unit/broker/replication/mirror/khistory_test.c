// SPDX-License-Identifier: Apache-2.0
//
// Which responses of a source continue a mirror.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "broker/replication/mirror/history.h"
#include "broker/storage/log/filler.h"
#include "test/support/plog_kit.h"

enum { BASE = 100, RECORDS = 3, END = BASE + RECORDS, PRODUCER = 7 };

// With fewer records than RECORDS it is what compaction leaves of such a batch. The tag "later" has
// another time.
static void put(struct buf *to, int64_t offset, const char *tag, int records, int64_t producer)
{
    struct buf made = {0};
    struct kbatch b;
    int64_t ms = strcmp(tag, "later") == 0 ? RECORDS : 0;
    pkit_make(&made,
              &(struct pkit_batch){.tag = tag, .n = records, .ms = ms, .producer = producer});
    assert_int_equal(kbatch_peek(buf_slice(&made), &b), ERR_OK);
    b.base_offset = offset;
    b.last_delta = RECORDS - 1;
    kbatch_encode(to, &b, b.records);
    buf_fini(&made);
}

// A mirror that has one batch, and has been interrupted.
static struct khistory interrupted(void)
{
    struct khistory h = {.next = BASE};
    struct buf b = {0};
    struct slice fresh;
    put(&b, BASE, "a", RECORDS, PRODUCER);
    assert_int_equal(khistory_take(&h, buf_slice(&b), &fresh), KHISTORY_CONTINUES);
    assert_int_equal(fresh.n, b.n);
    assert_int_equal(khistory_fetch_offset(&h), END);
    buf_fini(&b);
    h.is_verified = false;
    assert_int_equal(khistory_fetch_offset(&h), END - 1);
    return h;
}

// The response has this batch, and then one that follows the mirror's.
static enum khistory_verdict resume(int64_t offset, const char *tag, int records, int64_t producer)
{
    struct khistory h = interrupted();
    struct buf b = {0};
    struct slice fresh;
    put(&b, offset, tag, records, producer);
    size_t first = b.n;
    put(&b, END, "b", RECORDS, PRODUCER);
    enum khistory_verdict verdict = khistory_take(&h, buf_slice(&b), &fresh);
    assert_int_equal(fresh.n, verdict ? 0 : b.n - first);
    assert_int_equal(h.next, verdict ? END : END + RECORDS);
    buf_fini(&b);
    return verdict;
}

static void test_only_the_same_last_batch_lets_it_go_on(void **state)
{
    (void)state;
    assert_int_equal(resume(BASE, "a", RECORDS, PRODUCER), KHISTORY_CONTINUES);
    assert_int_equal(resume(BASE, "x", RECORDS, PRODUCER), KHISTORY_DIVERGES);
    assert_int_equal(resume(BASE + 1, "a", RECORDS, PRODUCER), KHISTORY_DIVERGES);
}

static void test_a_batch_with_the_offset_of_a_filler_is_skipped(void **state)
{
    (void)state;
    struct khistory h = {.next = BASE + 1, .filled = BASE + 1};
    struct buf b = {0};
    struct slice fresh;
    put(&b, BASE, "a", RECORDS, PRODUCER);
    size_t first = b.n;
    put(&b, END, "b", RECORDS, PRODUCER);
    assert_int_equal(khistory_take(&h, buf_slice(&b), &fresh), KHISTORY_CONTINUES);
    assert_ptr_equal(fresh.p, b.p + first);
    assert_int_equal(h.next, END + RECORDS);
    buf_fini(&b);
}

static void test_a_source_that_was_a_mirror_may_have_a_filler_for_the_last_batch(void **state)
{
    (void)state;
    for (int forgets = 0; forgets < 2; forgets++) {
        struct khistory h = interrupted();
        struct buf b = {0};
        struct slice fresh;
        plog_put_filler(&b, END - 1, forgets);
        size_t first = b.n;
        put(&b, END, "b", RECORDS, PRODUCER);
        assert_int_equal(khistory_take(&h, buf_slice(&b), &fresh), KHISTORY_CONTINUES);
        assert_ptr_equal(fresh.p, b.p + first);
        assert_int_equal(h.next, END + RECORDS);
        buf_fini(&b);
    }
}

static void test_another_replica_may_have_a_batch_for_a_copied_filler(void **state)
{
    (void)state;
    for (int extra = 0; extra < 2; extra++) {
        struct khistory h = {.next = BASE};
        struct buf b = {0};
        struct slice fresh;
        plog_put_filler(&b, END - 1, false);
        assert_int_equal(khistory_take(&h, buf_slice(&b), &fresh), KHISTORY_CONTINUES);
        h.is_verified = false;
        buf_clear(&b);
        put(&b, BASE + extra, "a", RECORDS, PRODUCER);
        assert_int_equal(khistory_take(&h, buf_slice(&b), &fresh),
                         extra ? KHISTORY_DIVERGES : KHISTORY_CONTINUES);
        assert_int_equal(h.next, END);
        buf_fini(&b);
    }
}

static void test_compaction_may_have_changed_the_last_batch(void **state)
{
    (void)state;
    assert_int_equal(resume(BASE, "a", 1, PRODUCER), KHISTORY_CONTINUES);
    assert_int_equal(resume(BASE, "a", 1, PRODUCER + 1), KHISTORY_DIVERGES);
    assert_int_equal(resume(BASE, "a", 1, -1), KHISTORY_CONTINUES);
    assert_int_equal(resume(BASE, "later", 1, -1), KHISTORY_DIVERGES);
}

static void test_either_side_may_lack_the_producer(void **state)
{
    (void)state;
    assert_int_equal(resume(BASE, "a", RECORDS, -1), KHISTORY_CONTINUES);
    assert_int_equal(resume(BASE, "x", RECORDS, -1), KHISTORY_DIVERGES);
    assert_int_equal(resume(BASE, "a", RECORDS, PRODUCER + 1), KHISTORY_DIVERGES);

    struct buf ours = {0}, theirs = {0};
    struct kbatch stored;
    struct khistory h = {.next = END};
    struct slice fresh;
    put(&ours, BASE, "a", RECORDS, PRODUCER);
    put(&theirs, BASE, "a", RECORDS, PRODUCER);
    kbatch_drop_producer(ours.p, ours.n);
    assert_int_equal(kbatch_peek(buf_slice(&ours), &stored), ERR_OK);
    khistory_set_last(&h, &stored);
    assert_int_equal(khistory_take(&h, buf_slice(&theirs), &fresh), KHISTORY_CONTINUES);
    assert_true(h.is_verified);
    buf_fini(&ours);
    buf_fini(&theirs);
}

static void test_a_gap_is_refused_only_where_it_is_guarded(void **state)
{
    (void)state;
    struct buf b = {0};
    struct slice fresh;
    put(&b, END + 10, "b", RECORDS, PRODUCER);
    struct khistory h = interrupted();
    h.guarded_end = END + 1;
    assert_int_equal(khistory_take(&h, buf_slice(&b), &fresh), KHISTORY_THINNED);
    h.guarded_end = END;
    assert_int_equal(khistory_take(&h, buf_slice(&b), &fresh), KHISTORY_CONTINUES);
    assert_int_equal(h.next, END + 10 + RECORDS);
    buf_fini(&b);
}

static void test_a_response_may_end_anywhere(void **state)
{
    (void)state;
    struct buf b = {0};
    struct slice fresh;
    put(&b, BASE, "a", RECORDS, PRODUCER);
    size_t first = b.n;
    put(&b, END, "b", RECORDS, PRODUCER);
    for (size_t n = 0; n <= b.n; n++) {
        struct khistory h = interrupted();
        assert_int_equal(khistory_take(&h, slice_of(b.p, n), &fresh), KHISTORY_CONTINUES);
        assert_int_equal(h.is_verified, n >= first);
        assert_int_equal(fresh.n, n == b.n ? n - first : 0);
    }
    buf_fini(&b);
}

static void test_offsets_must_ascend_within_bounds(void **state)
{
    (void)state;
    const int64_t wrong[] = {INT64_MIN, -1, END, END + RECORDS - 1, INT64_MAX};
    for (size_t i = 0; i < sizeof(wrong) / sizeof(*wrong); i++) {
        struct khistory h = interrupted();
        struct buf b = {0};
        struct slice fresh;
        put(&b, END, "b", RECORDS, PRODUCER);
        put(&b, wrong[i], "c", RECORDS, PRODUCER);
        assert_int_equal(khistory_take(&h, buf_slice(&b), &fresh), KHISTORY_DAMAGED);
        assert_int_equal(h.next, END);
        buf_fini(&b);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_the_same_last_batch_lets_it_go_on),
        cmocka_unit_test(test_a_batch_with_the_offset_of_a_filler_is_skipped),
        cmocka_unit_test(test_a_source_that_was_a_mirror_may_have_a_filler_for_the_last_batch),
        cmocka_unit_test(test_another_replica_may_have_a_batch_for_a_copied_filler),
        cmocka_unit_test(test_compaction_may_have_changed_the_last_batch),
        cmocka_unit_test(test_either_side_may_lack_the_producer),
        cmocka_unit_test(test_a_gap_is_refused_only_where_it_is_guarded),
        cmocka_unit_test(test_a_response_may_end_anywhere),
        cmocka_unit_test(test_offsets_must_ascend_within_bounds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
