// SPDX-License-Identifier: Apache-2.0
//
// How the offline tools write bytes, times, sizes and types as text.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/base64.h"
#include "offline/log_text.h"
#include "offline/offline_text.h"
#include "wire/ops.h"

static void expect_text(struct buf *b, const char *want)
{
    buf_put_u8(b, 0);
    assert_string_equal((char *)b->p, want);
    buf_clear(b);
}

static void bytes_become_text(void **state)
{
    (void)state;
    struct buf b = {0};
    offline_escaped(&b, SLICE_LIT("a\n\t\\\x01\xff\xc3\xbc\xc2\x9b"));
    expect_text(&b, "a\\n\\t\\\\\\x01\\xff\xc3\xbc\\xc2\\x9b");
    offline_json(&b, SLICE_LIT("q\"\\\n\xc3\xbc"));
    expect_text(&b, "\"q\\\"\\\\\\u000a\xc3\xbc\"");
    offline_json(&b, SLICE_LIT("\xed\xa0\x80"));
    expect_text(&b, "\"\\\\xed\\\\xa0\\\\x80\"");
    offline_json_data(&b, SLICE_NULL);
    expect_text(&b, "\"data\":null,\"encoding\":\"null\"");
    offline_json_data(&b, SLICE_LIT("\xff\xfe"));
    expect_text(&b, "\"data\":\"//4=\",\"encoding\":\"base64\"");
    uint8_t many[10000];
    memset(many, 0, sizeof(many));
    base64_put(&b, slice_of(many, sizeof(many)));
    assert_int_equal(b.n, (sizeof(many) + 2) / 3 * 4);
    buf_clear(&b);
    offline_time(&b, -1);
    expect_text(&b, "1969-12-31T23:59:59.999Z");
    offline_time(&b, INT64_MAX);
    expect_text(&b, "292278994-08-17T07:12:55.807Z");
    offline_size(&b, 1023);
    expect_text(&b, "1023");
    offline_size(&b, 1536);
    expect_text(&b, "1.5K");
    log_text_op(&b, OP_SET_ACL);
    expect_text(&b, "setACL");
    log_text_op(&b, 77);
    expect_text(&b, "type 77");
    buf_fini(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bytes_become_text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
