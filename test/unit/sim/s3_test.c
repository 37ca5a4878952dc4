// SPDX-License-Identifier: Apache-2.0
//
// The simulator's bucket responds as S3 does, or the simulation would prove nothing.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "sim/s3.h"

#define ROOT       S3_ENDPOINT "/" S3_BUCKET
#define MD5_OF_ABC "kAFQmDzST7DWlj99KOF/cg=="
#define TAG_OF_ABC "\"900150983cd24fb0d6963f7d28e17f72\""

static char head[512], body[2048]; // of the last response

static int ask(struct s3 *s, const char *method, const char *url, const char *headers,
               const char *content)
{
    struct s3_response a = {0};
    s3_serve(s, &(struct s3_request){method, url, slice_str(headers), slice_str(content), false},
             &a);
    snprintf(head, sizeof(head), "%.*s", SLICE_ARG(a.head));
    snprintf(body, sizeof(body), "%.*s", SLICE_ARG(a.body));
    buf_fini(&a.head);
    buf_fini(&a.body);
    return a.status;
}

static void an_object_is_written_read_and_deleted(void **state)
{
    (void)state;
    struct s3 s = {0};
    assert_int_equal(ask(&s, "PUT", ROOT "/a%2Bb", "content-md5: " MD5_OF_ABC "\n", "abd"), 400);
    assert_int_equal(ask(&s, "GET", ROOT "/a%2Bb", "", ""), 404);
    assert_non_null(strstr(body, "<Code>NoSuchKey</Code>"));
    assert_int_equal(ask(&s, "PUT", ROOT "/a%2Bb", "content-md5: " MD5_OF_ABC "\n", "abc"), 200);
    assert_non_null(strstr(head, TAG_OF_ABC));
    assert_non_null(s3_get(&s, "a+b"));
    assert_int_equal(ask(&s, "GET", ROOT "/a%2Bb", "range: bytes=1-7\n", ""), 206);
    assert_string_equal(body, "bc");
    assert_non_null(strstr(head, "bytes 1-2/3"));
    assert_int_equal(ask(&s, "GET", ROOT "/a%2Bb", "range: bytes=3-3\n", ""), 416);
    assert_int_equal(ask(&s, "GET", ROOT "2/a%2Bb", "", ""), 404);
    assert_non_null(strstr(body, "<Code>NoSuchBucket</Code>"));
    assert_int_equal(ask(&s, "DELETE", ROOT "/a%2Bb", "", ""), 204);
    assert_int_equal(ask(&s, "DELETE", ROOT "/a%2Bb", "", ""), 204);
    assert_int_equal(s.n, 0);
    s3_fini(&s);
}

static void conditions_hold_unless_they_are_ignored(void **state)
{
    (void)state;
    struct s3 s = {0};
    assert_int_equal(ask(&s, "PUT", ROOT "/a", "if-match: " TAG_OF_ABC "\n", "abc"), 404);
    assert_int_equal(ask(&s, "PUT", ROOT "/a", "if-none-match: *\n", "abc"), 200);
    assert_int_equal(ask(&s, "PUT", ROOT "/a", "if-none-match: *\n", "def"), 412);
    assert_int_equal(ask(&s, "PUT", ROOT "/a", "if-match: " TAG_OF_ABC "\n", "def"), 200);
    assert_int_equal(ask(&s, "PUT", ROOT "/a", "if-match: " TAG_OF_ABC "\n", "ghi"), 412);
    s.ignores_conditions = true;
    assert_int_equal(ask(&s, "PUT", ROOT "/a", "if-none-match: *\n", "ghi"), 200);
    assert_true(slice_eq_str(buf_slice(&s3_get(&s, "a")->bytes), "ghi"));
    s3_fini(&s);
}

static void pages_list_each_object_once_while_objects_are_deleted(void **state)
{
    (void)state;
    struct s3 s = {.page_max = 3};
    char name[16], url[256] = ROOT "?list-type=2&prefix=p%2F";
    for (int i = 0; i < 10; i++) {
        snprintf(name, sizeof(name), "p/%d", i);
        s3_put(&s, name, SLICE_LIT("x"));
    }
    s3_put(&s, "q", SLICE_LIT("x"));
    int pages = 0, last = -1;
    bool is_sorted = true;
    for (bool has_more = true; has_more; pages++) {
        assert_int_equal(ask(&s, "GET", url, "", ""), 200);
        for (const char *at = body; (at = strstr(at, "<Key>")); at++) {
            snprintf(name, sizeof(name), "%.3s", at + strlen("<Key>"));
            assert_non_null(s3_get(&s, name));
            s3_del(&s, name);
            is_sorted &= name[2] > last;
            last = (uint8_t)name[2];
        }
        const char *token = strstr(body, "<NextContinuationToken>");
        has_more = token;
        token = token ? token + strlen("<NextContinuationToken>") : "";
        snprintf(url, sizeof(url), ROOT "?continuation-token=%.*s&list-type=2&prefix=p%%2F",
                 (int)strcspn(token, "<"), token);
    }
    assert_int_equal(pages, 4);
    assert_false(is_sorted);
    assert_int_equal(s.n, 1);
    s3_fini(&s);
}

static void an_upload_in_parts_is_no_object_until_its_end(void **state)
{
#define UPLOAD     ROOT "/a?uploadId=1%2B%2F%3D"
#define PARTS      "<Part><PartNumber>1</PartNumber><ETag>" TAG_OF_ABC "</ETag></Part>"
#define ALL(parts) "<CompleteMultipartUpload>" parts "</CompleteMultipartUpload>"
    (void)state;
    struct s3 s = {0};
    assert_int_equal(ask(&s, "POST", ROOT "/a?uploads=", "", ""), 200);
    assert_non_null(strstr(body, "<UploadId>1+/=<"));
    assert_int_equal(ask(&s, "PUT", UPLOAD "&partNumber=1", "content-md5: " MD5_OF_ABC "\n", "abd"),
                     400);
    assert_int_equal(ask(&s, "PUT", UPLOAD "&partNumber=1", "", "abc"), 200);
    assert_int_equal(ask(&s, "POST", UPLOAD, "", ALL(PARTS PARTS)), 200);
    assert_non_null(strstr(body, "<Code>InvalidPart</Code>"));
    assert_null(s3_get(&s, "a"));
    assert_int_equal(ask(&s, "GET", ROOT "?prefix=a&uploads=", "", ""), 200);
    assert_non_null(strstr(body, "<Key>a</Key>"));
    assert_int_equal(ask(&s, "POST", UPLOAD, "", ALL(PARTS)), 200);
    assert_true(slice_eq_str(buf_slice(&s3_get(&s, "a")->bytes), "abc"));
    assert_int_equal(ask(&s, "DELETE", UPLOAD, "", ""), 404);
    s3_fini(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_object_is_written_read_and_deleted),
        cmocka_unit_test(an_upload_in_parts_is_no_object_until_its_end),
        cmocka_unit_test(conditions_hold_unless_they_are_ignored),
        cmocka_unit_test(pages_list_each_object_once_while_objects_are_deleted)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
