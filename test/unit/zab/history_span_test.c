// SPDX-License-Identifier: Apache-2.0
//
// The history in memory covers the last seconds of writes, within its share of the memory.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "test/support/disk_kit.h"
#include "zab/history.h"

// The kit's transactions are a millisecond apart.
static size_t kept_of_8000(int64_t span_ms, size_t bytes_max)
{
    struct history h;
    history_init(&h, HISTORY_KEEP_MIN, bytes_max);
    h.span_ms = span_ms;
    for (int64_t zxid = 1; zxid <= 8000; zxid++) {
        struct buf b = {0};
        dkit_entry(&b, zxid);
        struct blob *txn = blob_new(buf_slice(&b));
        history_append(&h, zxid, txn);
        blob_unref(&txn);
        buf_fini(&b);
    }
    history_check(&h);
    assert_true(h.bytes <= bytes_max);
    size_t n = h.n;
    history_fini(&h);
    return n;
}

static void the_span_adds_to_the_count(void **state)
{
    (void)state;
    assert_int_equal(kept_of_8000(HISTORY_SPAN_MS, HISTORY_BYTES_MAX), HISTORY_SPAN_MS);
    assert_int_equal(kept_of_8000(100, HISTORY_BYTES_MAX), HISTORY_KEEP_MIN);
    assert_int_equal(kept_of_8000(0, HISTORY_BYTES_MAX), HISTORY_KEEP_MIN);
}

static void the_share_limits_the_span(void **state)
{
    (void)state;
    assert_in_range(kept_of_8000(HISTORY_SPAN_MS, 1 << 20), 1000, 2000);
}

static void append_for(struct history *h, uint64_t *now_ms, int ms, int per_ms)
{
    for (int i = 0; i < ms * per_ms; i++) {
        uint8_t header[32] = {0};
        *now_ms += i % per_ms == 0;
        be64_put(header + 20, *now_ms);
        struct blob *txn = blob_new(slice_of(header, sizeof(header)));
        history_append(h, h->n ? history_max(h) + 1 : 1, txn);
        blob_unref(&txn);
    }
}

static void a_burst_is_kept_and_a_flood_is_not(void **state)
{
    (void)state;
    struct history h;
    uint64_t now_ms = 0;
    history_init(&h, HISTORY_KEEP_MIN, HISTORY_BYTES_MAX);
    h.span_ms = HISTORY_SPAN_MS;
    append_for(&h, &now_ms, 300, 100);
    assert_int_equal(h.n, 30000);
    append_for(&h, &now_ms, 300, 100);
    assert_int_equal(h.n, HISTORY_KEEP_MIN);
    append_for(&h, &now_ms, 2 * HISTORY_SPAN_MS, 1);
    assert_int_equal(h.n, HISTORY_SPAN_MS);
    history_fini(&h);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_span_adds_to_the_count),
        cmocka_unit_test(the_share_limits_the_span),
        cmocka_unit_test(a_burst_is_kept_and_a_flood_is_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
