// SPDX-License-Identifier: Apache-2.0
//
// The requests to S3, and what each kind of response means.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "test/support/bucket_rig.h"

#define HELLO_ETAG  "\"5d41402abc4b2a76b9719d911017c592\""
#define TAGGED      "ETag: " HELLO_ETAG "\n"
#define ERROR(code) "<?xml version=\"1.0\"?>\n<Error><Code>" code "</Code></Error>"
#define PAGE(text)  "<ListBucketResult xmlns=\"x\">" text "</ListBucketResult>"
#define LAST        "<IsTruncated>false</IsTruncated>"
#define MORE(token) \
    "<IsTruncated>true</IsTruncated><NextContinuationToken>" token "</NextContinuationToken>"
#define OBJECT(key, size) "<Contents><Key>" key "</Key><Size>" size "</Size></Contents>"

static enum err put_hello(struct bucket_rig *r, const char *name)
{
    return kbucket_put(&r->call, name, SLICE_LIT("hello"));
}

static enum err get(struct bucket_rig *r, size_t max)
{
    struct buf to = {0};
    buf_fmt(&to, "<");
    enum err e = kbucket_get(&r->call, "a", max, &to);
    assert_true(slice_eq_str(buf_slice(&to), e ? "<" : "<hello"));
    buf_fini(&to);
    return e;
}

// Without time for a second attempt, each call has one request.
static void forbid_retries(struct bucket_rig *r)
{
    r->set.call_timeout_ms = 1;
    bucket_rig_open(r);
}

// The example "GET Object" of Amazon's description of the signature, with its published keys.
static void the_signature_is_that_of_amazons_example(void **state)
{
    struct bucket_rig *r = *state;
    r->set.endpoint = "https://s3.amazonaws.com";
    r->set.bucket = "examplebucket";
    r->set.region = "us-east-1";
    r->set.has_path_style = false;
    r->set.key_id = "AKIAIOSFODNN7EXAMPLE";
    r->set.secret_key = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY";
    r->f->env.wall.ms = 1369353600000 - 5000;
    bucket_rig_open(r);
    fake_env_pass_ms(r->f, 5000);
    uint8_t bytes[10];
    bucket_rig_reply(r, 206, "content-range: bytes 0-9/443\n", "0123456789");
    assert_int_equal(kbucket_get_range(&r->call, "test.txt", 0, bytes, 10), ERR_OK);
    assert_true(bucket_rig_sent(
        r, 0,
        "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request, "
        "SignedHeaders=host;range;x-amz-content-sha256;x-amz-date, "
        "Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41\n"));
}

static void the_url_follows_from_the_settings(void **state)
{
    static const struct {
        const char *endpoint, *region, *bucket;
        bool has_path_style;
        const char *url;
    } cases[] = {
        {"", "eu-west-1", "logs", false, " https://logs.s3.eu-west-1.amazonaws.com/"},
        {"", "cn-north-1", "logs", true, " https://s3.cn-north-1.amazonaws.com.cn/logs/"},
        {"", "eu-west-1", "a.b", false, " https://s3.eu-west-1.amazonaws.com/a.b/"},
        {"", "eusc-de-east-1", "logs", true, " https://s3.eusc-de-east-1.amazonaws.eu/logs/"},
        {"https://h:443", "x", "logs", false, " https://logs.h/"},
        {"http://h:443", "x", "logs", true, " http://h:443/logs/"},
        {"http://127.0.0.1:80", "x", "logs", true, " http://127.0.0.1/logs/"},
        {"http://h:1", "x", "a.b", false, " http://a.b.h:1/"},
        {"http://h/s3", "x", "Old_Name", false, " http://h/s3/Old_Name/"},
        {"http://127.0.0.1:1", "x", "logs", false, " http://127.0.0.1:1/logs/"},
        {"http://[::1]:1", "x", "logs", false, " http://[::1]:1/logs/"},
    };
    struct bucket_rig *r = *state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        r->set.endpoint = cases[i].endpoint;
        r->set.region = cases[i].region;
        r->set.bucket = cases[i].bucket;
        r->set.has_path_style = cases[i].has_path_style;
        bucket_rig_open(r);
        bucket_rig_reply(r, 204, "", "");
        assert_int_equal(kbucket_delete(&r->call, "a/b =+\xc3\xa4~"), ERR_OK);
        assert_true(bucket_rig_sent(
            r, 0, arena_fmt(&r->mem, "%sa/b%%20%%3D%%2B%%C3%%A4~\n", cases[i].url)));
    }
}

static void a_write_has_its_checksum_and_the_options(void **state)
{
    struct bucket_rig *r = *state;
    r->set.storage_class = "STANDARD_IA";
    r->set.token = "t0ken";
    r->set.checks_certificates = false;
    r->set.attempt_timeout_ms = 700;
    r->set.call_timeout_ms = 500;
    bucket_rig_open(r);
    bucket_rig_reply(r, 200, TAGGED, "");
    assert_int_equal(put_hello(r, "a"), ERR_OK);
    assert_string_equal(r->call.etag, HELLO_ETAG);
    assert_int_equal(r->call.bytes_written, 5);
    assert_true(
        bucket_rig_sent(r, 0, "timeout 500\ntrusts all\ncontent-md5: XUFAKrxLKna5cZ2REBfF"));
    assert_true(bucket_rig_sent(r, 0, "token: t0ken\nx-amz-storage-class: STANDARD_IA\n"));
    assert_true(bucket_rig_sent(r, 0, "\n\nhello"));

    bucket_rig_reply(r, 200, "", "<html>Welcome</html>");
    assert_int_equal(put_hello(r, "a"), ERR_IO);
}

static void a_write_can_have_a_condition(void **state)
{
    struct bucket_rig *r = *state;
    forbid_retries(r);
    bucket_rig_reply(r, 200, TAGGED, "");
    bucket_rig_reply(r, 412, "", ERROR("PreconditionFailed"));
    bucket_rig_reply(r, 412, "", ERROR("PreconditionFailed"));
    bucket_rig_reply(r, 404, "", ERROR("NoSuchKey"));
    bucket_rig_reply(r, 409, "", ERROR("ConditionalRequestConflict"));
    assert_int_equal(kbucket_put_if(&r->call, "a", SLICE_LIT("hello"), ""), ERR_OK);
    assert_true(bucket_rig_sent(r, 0, "if-none-match: *\n"));
    assert_int_equal(kbucket_put_if(&r->call, "a", SLICE_NULL, r->call.etag), ERR_EXISTS);
    assert_true(bucket_rig_sent(r, 1, "if-match: " HELLO_ETAG "\n"));
    assert_int_equal(kbucket_put_if(&r->call, "a", SLICE_NULL, "x"), ERR_EXISTS);
    assert_int_equal(kbucket_put_if(&r->call, "a", SLICE_NULL, "x"), ERR_IO);
}

static void a_condition_takes_the_form_that_the_store_knows(void **state)
{
    struct bucket_rig *r = *state;
    bucket_rig_reply(r, 412, "", ERROR("PreconditionFailed"));
    bucket_rig_reply(r, 200, TAGGED, "");
    assert_int_equal(kbucket_put_if(&r->call, "a", SLICE_NULL, "\"tag\""), ERR_OK);
    assert_true(bucket_rig_sent(r, 0, "if-match: tag\n"));

    bucket_rig_reply(r, 501, "", ERROR("NotImplemented"));
    bucket_rig_reply(r, 200, TAGGED, "");
    assert_int_equal(kbucket_put_if(&r->call, "a", SLICE_NULL, ""), ERR_OK);
    assert_false(bucket_rig_sent(r, 0, "match"));

    bucket_rig_reply(r, 400, "", ERROR("NotImplemented"));
    bucket_rig_reply(r, 200, TAGGED, "");
    assert_int_equal(kbucket_put_if(&r->call, "a", SLICE_NULL, ""), ERR_OK);
    assert_false(bucket_rig_sent(r, 0, "match"));
}

static enum err read_zeros(void *ctx, uint64_t at, uint8_t *p, size_t n)
{
    (void)ctx, (void)at;
    memset(p, 0, n);
    return ERR_OK;
}

static void the_store_has_more_time_for_a_large_object(void **state)
{
    struct bucket_rig *r = *state;
    struct kbucket_body body = {.size = 1000000, .read = read_zeros};
    bucket_rig_reply(r, 200, TAGGED, "");
    assert_int_equal(kbucket_put_body(&r->call, "a", &body), ERR_OK);
    assert_true(bucket_rig_sent(r, 0, "stall 30100\n"));
}

static void cancel(struct bucket_rig *r)
{
    r->call.is_cancelled = true;
}

static void a_read_has_three_attempts(void **state)
{
    struct bucket_rig *r = *state;
    struct mono began = r->f->env.now;
    bucket_rig_reply(r, 500, "", ERROR("InternalError"));
    bucket_rig_reply(r, 200, TAGGED, "hel");
    r->replies[1].is_cut = true;
    bucket_rig_reply(r, 200, TAGGED, "hello");
    assert_int_equal(get(r, 5), ERR_OK);
    assert_in_range(mono_diff_ms(r->f->env.now, began), 125, 250);

    for (int i = 0; i < 4; i++) {
        bucket_rig_reply(r, 502, "", "");
    }
    assert_int_equal(get(r, 5), ERR_IO);
    assert_int_equal(r->call.requests, 6);
    r->on_request = cancel;
    assert_int_equal(get(r, 5), ERR_IO);
    assert_int_equal(r->call.requests, 7);
}

static void a_write_is_repeated_only_if_the_store_has_refused_it(void **state)
{
    struct bucket_rig *r = *state;
    bucket_rig_reply(r, 500, "", ERROR("InternalError"));
    bucket_rig_reply(r, 400, "", ERROR("RequestTimeout"));
    bucket_rig_reply(r, 200, TAGGED, "");
    assert_int_equal(put_hello(r, "a"), ERR_OK);
    assert_true(bucket_rig_sent(r, 0, "\n\nhello"));

    bucket_rig_reply(r, 504, "", "<html>Gateway Timeout</html>");
    bucket_rig_reply(r, 0, "", "");
    bucket_rig_reply(r, 0, "", "");
    assert_int_equal(put_hello(r, "a"), ERR_IO);
    assert_int_equal(put_hello(r, "a"), ERR_IO);
    assert_int_equal(kbucket_delete(&r->call, "a"), ERR_IO);
}

static void the_etag_is_compared_on_request(void **state)
{
    struct bucket_rig *r = *state;
    r->set.checks_checksums = true;
    bucket_rig_open(r);
    bucket_rig_reply(r, 200, TAGGED, "hello");
    bucket_rig_reply(r, 200, TAGGED, "jello");
    bucket_rig_reply(r, 200, TAGGED, "");
    bucket_rig_reply(r, 200, TAGGED "x-amz-server-side-encryption: aws:kms\n", "");
    bucket_rig_reply(r, 200, "etag: \"00000000000000000000000000000000-2\"\n", "hello");
    assert_int_equal(get(r, 5), ERR_OK);
    assert_int_equal(get(r, 5), ERR_CORRUPT);
    assert_int_equal(kbucket_put(&r->call, "a", SLICE_LIT("jello")), ERR_CORRUPT);
    assert_int_equal(kbucket_put(&r->call, "a", SLICE_LIT("jello")), ERR_OK);
    assert_int_equal(get(r, 5), ERR_OK);
}

static void each_refusal_has_its_error_and_advice(void **state)
{
    static const struct {
        int status;
        enum err err;
        const char *head, *body, *why;
    } cases[] = {
        {404, ERR_NOTFOUND, "", ERROR("NoSuchKey"), "cannot read s3://logs/a: there is no such o"},
        {404, ERR_DENIED, "", ERROR("NoSuchBucket"),
         "no such bucket; create it (404 NoSuchBucket)"},
        {404, ERR_DENIED, "", "<html>Not Found</html>", "check storage.s3.endpoint.url"},
        {301, ERR_DENIED, "X-Amz-Bucket-Region: us-west-2\n", "", "in the region us-west-2"},
        {307, ERR_DENIED, "", ERROR("TemporaryRedirect"), "another region"},
        {400, ERR_DENIED, "", ERROR("AuthorizationHeaderMalformed") "<Region>r</Region>",
         "gion r;"},
        {400, ERR_DENIED, "", ERROR("ExpiredToken"), "have expired"},
        {400, ERR_IO, "", ERROR("RequestTimeout"), "(400 RequestTimeout)"},
        {400, ERR_CORRUPT, "", ERROR("BadDigest"), "checksum"},
        {400, ERR_DENIED, "", ERROR("New") "<Message>a\n&lt;b.</Message>", ": a?<b (400 New)"},
        {403, ERR_DENIED, "", ERROR("RequestTimeTooSkewed"), "clock"},
        {403, ERR_DENIED, "", ERROR("SignatureDoesNotMatch"), "secret key is wrong"},
        {403, ERR_DENIED, "", ERROR("InvalidAccessKeyId"), "access key"},
        {403, ERR_DENIED, "", ERROR("InvalidObjectState"), "archived"},
        {403, ERR_DENIED, "", ERROR("AccessDenied"), "s3:ListBucket"},
        {403, ERR_DENIED, "",
         ERROR("AccessDenied") "<Message>U is not authorized to perform: kms:Decrypt</Message>",
         "kms:Decrypt (403 AccessDenied)"},
        {413, ERR_DENIED, "", "<html>Too Large</html>", "raise that limit (413)"},
        {403, ERR_NOSPACE, "", ERROR("QuotaExceeded"), "full"},
        {507, ERR_NOSPACE, "", ERROR("XMinioStorageFull"), "full"},
        {416, ERR_IO, "", "", "(416)"},
        {429, ERR_IO, "", "", "(429)"},
        {500, ERR_IO, "", ERROR("NoSuchKey"), "(500 NoSuchKey)"},
        {503, ERR_IO, "", ERROR("SlowDown"), "(503 SlowDown)"},
        {0, ERR_IO, "", "", "the connection broke"},
    };
    struct bucket_rig *r = *state;
    forbid_retries(r);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        bucket_rig_reply(r, cases[i].status, cases[i].head, cases[i].body);
        if (get(r, 5) != cases[i].err || !strstr(r->call.why, cases[i].why)) {
            fail_msg("case %zu: %s", i, r->call.why);
        }
    }
    bucket_rig_reply(r, 404, "", ERROR("NoSuchKey"));
    bucket_rig_reply(r, 404, "", ERROR("NoSuchBucket"));
    assert_int_equal(kbucket_delete(&r->call, "a"), ERR_OK);
    assert_int_equal(kbucket_delete(&r->call, "a"), ERR_DENIED);
}

static void an_object_comes_whole_or_not_at_all(void **state)
{
    struct bucket_rig *r = *state;
    bucket_rig_reply(r, 200, TAGGED, "hello");
    assert_int_equal(get(r, 4), ERR_CORRUPT);
    forbid_retries(r);
    bucket_rig_reply(r, 200, TAGGED, "hel");
    r->replies[0].is_cut = true;
    assert_int_equal(get(r, 5), ERR_IO);
    r->call.is_cancelled = true;
    assert_int_equal(get(r, 5), ERR_IO);
    assert_int_equal(r->call.requests, 1);
}

static void a_range_has_exactly_its_bytes(void **state)
{
    static const struct {
        uint64_t at;
        int status;
        enum err err;
        const char *head, *body;
    } cases[] = {
        {2, 206, ERR_OK, "Content-Range: bytes 2-4/9\n", "abc"},
        {2, 200, ERR_OK, "Content-Range: bytes 2-4/*\n", "abc"},
        {0, 200, ERR_OK, "", "abcdefghi"},
        {2, 200, ERR_DENIED, "", "..abcdefg"},
        {0, 200, ERR_CORRUPT, "", "ab"},
        {2, 206, ERR_CORRUPT, "Content-Range: bytes 2-3/4\n", "ab"},
        {2, 416, ERR_CORRUPT, "", ERROR("InvalidRange")},
        {2, 206, ERR_IO, "Content-Range: bytes 2-4/9\n", "ab"},
        {2, 206, ERR_IO, "Content-Range: bytes 1-3/9\n", ".ab"},
        {2, 206, ERR_IO, "", "abc"},
    };
    struct bucket_rig *r = *state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        uint8_t bytes[3] = {0};
        bucket_rig_reply(r, cases[i].status, cases[i].head, cases[i].body);
        enum err e = kbucket_get_range(&r->call, "a", cases[i].at, bytes, 3);
        if (e != cases[i].err || (!e && memcmp(bytes, "abc", 3) != 0)) {
            fail_msg("case %zu: %s", i, r->call.why);
        }
    }
    assert_true(bucket_rig_sent(r, 0, "range: bytes=2-4\n"));
}

static bool note(void *seen, const char *name, uint64_t size)
{
    buf_fmt(seen, "%s=%d,", name, (int)size);
    return size != 0;
}

static void expect_list(struct bucket_rig *r, enum err e, const char *names)
{
    struct buf seen = {0};
    assert_int_equal(kbucket_list(&r->call, "p/", note, &seen), e);
    assert_true(slice_eq_str(buf_slice(&seen), names));
    assert_int_equal(r->requests_n, r->replies_n);
    buf_fini(&seen);
}

static void a_list_has_pages(void **state)
{
    struct bucket_rig *r = *state;
    bucket_rig_reply(r, 200, "", PAGE(OBJECT("p/a+&amp;&#x25;20", "1") MORE("t/=")));
    bucket_rig_reply(r, 200, "", PAGE(MORE("u")));
    bucket_rig_reply(r, 200, "",
                     PAGE(OBJECT("p/b+%2B", "2") LAST "<EncodingType>url</EncodingType>"));
    expect_list(r, ERR_OK, "p/a+&%20=1,p/b +=2,");
    assert_true(bucket_rig_sent(r, 2, "/logs?encoding-type=url&list-type=2&prefix=p%2F\n"));
    assert_true(bucket_rig_sent(r, 1, "/logs?continuation-token=t%2F%3D&encoding-type=url&"));

    bucket_rig_reply(r, 200, "", PAGE(OBJECT("p/a", "0") OBJECT("p/b", "1") MORE("t")));
    expect_list(r, ERR_OK, "p/a=0,");
}

static void a_wrong_page_is_no_short_list(void **state)
{
    static const char *const pages[] = {
        "",
        "<ListBucketResult>" LAST OBJECT("p/a", "1"),
        PAGE(OBJECT("p/a", "1")),
        PAGE("<IsTruncated>true</IsTruncated>"),
        PAGE(LAST OBJECT("p/a", "1") OBJECT("other", "1")),
        PAGE(LAST OBJECT("p/a", "-1")),
        PAGE(LAST OBJECT("p/a%00b", "1") "<EncodingType>url</EncodingType>"),
        PAGE(LAST "<Contents><Key>p/a</Key><Size>1</Size>"),
    };
    struct bucket_rig *r = *state;
    for (size_t i = 0; i < sizeof(pages) / sizeof(pages[0]); i++) {
        bucket_rig_reply(r, 200, "", pages[i]);
        expect_list(r, ERR_CORRUPT, "");
    }
    bucket_rig_reply(r, 200, "", PAGE(MORE("t")));
    bucket_rig_reply(r, 200, "", PAGE(MORE("t")));
    expect_list(r, ERR_CORRUPT, "");
}

static void a_throttled_write_waits_a_second_unless_it_has_a_condition(void **state)
{
    struct bucket_rig *r = *state;
    struct mono began = r->f->env.now;
    bucket_rig_reply(r, 429, "", "");
    bucket_rig_reply(r, 200, TAGGED, "");
    bucket_rig_reply(r, 429, "", ERROR("TooManyRequests"));
    assert_int_equal(put_hello(r, "a"), ERR_OK);
    assert_int_equal(kbucket_put_if(&r->call, "a", SLICE_NULL, ""), ERR_IO);
    assert_in_range(mono_diff_ms(r->f->env.now, began), 1000, 1050);
}

static void slow_down_is_throttling_too(void **state)
{
    struct bucket_rig *r = *state;
    struct mono began = r->f->env.now;
    bucket_rig_reply(r, 503, "", ERROR("SlowDown"));
    bucket_rig_reply(r, 200, TAGGED, "");
    assert_int_equal(put_hello(r, "a"), ERR_OK);
    assert_in_range(mono_diff_ms(r->f->env.now, began), 1000, 1050);
}

// The clock begins at 22:13:20 of that day.
static void a_wrong_clock_is_corrected(void **state)
{
    static const char later[] = "Date: Tue, 14 Nov 2023 22:33:20 GMT\n";
    struct bucket_rig *r = *state;
    bucket_rig_reply(r, 403, later, ERROR("RequestTimeTooSkewed"));
    bucket_rig_reply(r, 200, TAGGED, "");
    assert_int_equal(put_hello(r, "a"), ERR_OK);
    assert_true(bucket_rig_sent(r, 0, "x-amz-date: 20231114T223320Z\n"));
    assert_true(fake_env_logged(r->f, "this clock is 1200 s behind that of s3://logs"));

    bucket_rig_reply(r, 403, later, ERROR("AccessDenied"));
    assert_int_equal(put_hello(r, "a"), ERR_DENIED);
    assert_true(bucket_rig_sent(r, 0, "x-amz-date: 20231114T223320Z\n"));

    r->call.wall.ms += 1200000; // the operator sets the clock
    bucket_rig_reply(r, 403, later, ERROR("SignatureDoesNotMatch"));
    bucket_rig_reply(r, 200, TAGGED, "");
    assert_int_equal(put_hello(r, "a"), ERR_OK);
    assert_true(bucket_rig_sent(r, 0, "x-amz-date: 20231114T223320Z\n"));
}

static void the_settings_of_the_sdk_reach_the_request(void **state)
{
    struct bucket_rig *r = *state;
    r->set.aws.http.host = "proxy";
    r->set.aws.app_id = "mine";
    r->set.attempts = 1;
    bucket_rig_open(r);
    bucket_rig_reply(r, 503, "", ERROR("SlowDown"));
    assert_int_equal(get(r, 5), ERR_IO);
    assert_true(bucket_rig_sent(r, 0, "proxy http://proxy:80\n"));
    assert_true(bucket_rig_sent(r, 0, "user-agent: reeve app/mine\n"));
}

static int set_up(void **state)
{
    *state = mem_alloc(sizeof(struct bucket_rig));
    bucket_rig_init(*state, 1);
    return 0;
}

static int tear_down(void **state)
{
    bucket_rig_fini(*state);
    mem_free(*state);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_signature_is_that_of_amazons_example, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(the_url_follows_from_the_settings, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_write_has_its_checksum_and_the_options, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_write_can_have_a_condition, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_condition_takes_the_form_that_the_store_knows, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(the_store_has_more_time_for_a_large_object, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_read_has_three_attempts, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_write_is_repeated_only_if_the_store_has_refused_it,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_etag_is_compared_on_request, set_up, tear_down),
        cmocka_unit_test_setup_teardown(each_refusal_has_its_error_and_advice, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_object_comes_whole_or_not_at_all, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_range_has_exactly_its_bytes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_list_has_pages, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_wrong_page_is_no_short_list, set_up, tear_down),
        cmocka_unit_test_setup_teardown(slow_down_is_throttling_too, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_throttled_write_waits_a_second_unless_it_has_a_condition,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_wrong_clock_is_corrected, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_settings_of_the_sdk_reach_the_request, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
