// SPDX-License-Identifier: Apache-2.0
//
// Uploads in parts, their pace, and the removal of unfinished ones.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/outbound/bucket/backend.h"
#include "test/support/bucket_rig.h"

#define ERROR(code) "<Error><Code>" code "</Code></Error>"
#define BEGUN       "<Result><UploadId>u/1</UploadId></Result>"
#define DONE                                                                 \
    " \n<CompleteMultipartUploadResult xmlns=\"x\"><ETag>&quot;e-2&quot;</E" \
    "Tag></CompleteMultipartUploadResult>"
#define ABORT     "DELETE http://store:9000/logs/p/a?uploadId=u%2F1\n"
#define MD5_HELLO "content-md5: XUFAKrxLKna5cZ2REBfFkg==\n"
#define MD5_ABC   "content-md5: kAFQmDzST7DWlj99KOF/cg==\n"

static struct slice content = SLICE_LIT("helloabc"); // two parts
static size_t bytes_read;

static enum err read_content(void *ctx, uint64_t at, uint8_t *p, size_t n)
{
    bytes_read += n;
    return kbucket_read_slice(ctx, at, p, n);
}

static enum err put_summed(struct bucket_rig *r, struct slice summed)
{
    struct kbucket_body body = {.read = read_content, .ctx = &content};
    struct kbucket_sum sum;
    kbucket_sum_init(&sum, &r->call, summed.n);
    kbucket_sum_add(&sum, slice_head(summed, 2));
    kbucket_sum_add(&sum, slice_skip(summed, 2));
    kbucket_sum_end(&sum, &body);
    enum err e = kbucket_put_body(&r->call, "p/a", &body);
    kbucket_sum_fini(&sum);
    assert_int_equal(r->requests_n, r->replies_n);
    return e;
}

static void accept_parts(struct bucket_rig *r, int n)
{
    bucket_rig_reply(r, 200, "", BEGUN);
    for (int i = 0; i < n; i++) {
        bucket_rig_reply(r, 200, i ? "etag: \"<2\"\n" : "etag: \"1\"\n", "");
    }
}

static void each_part_has_its_checksum_and_its_timeout(void **state)
{
    struct bucket_rig *r = *state;
    r->set.storage_class = "STANDARD_IA";
    r->set.call_timeout_ms = 700;
    bucket_rig_open(r);
    accept_parts(r, 2);
    bucket_rig_reply(r, 200, "", DONE);
    assert_int_equal(put_summed(r, content), ERR_OK);
    assert_int_equal(bytes_read, content.n);
    assert_int_equal(r->call.bytes_written, content.n);
    assert_string_equal(r->call.etag, "\"e-2\"");
    assert_true(bucket_rig_sent(r, 3, "POST http://store:9000/logs/p/a?uploads=\n"));
    assert_true(bucket_rig_sent(r, 3, "x-amz-storage-class: STANDARD_IA\n"));
    assert_true(bucket_rig_sent(r, 2, "a?partNumber=1&uploadId=u%2F1\n"));
    assert_true(bucket_rig_sent(r, 2, "timeout 700\n" MD5_HELLO));
    assert_false(bucket_rig_sent(r, 2, "storage-class"));
    assert_true(bucket_rig_sent(r, 1, "timeout 700\n" MD5_ABC));
    assert_true(bucket_rig_sent(r, 1, "\n\nabc"));
    assert_true(
        bucket_rig_sent(r, 0,
                        "<Part><PartNumber>1</PartNumber><ETag>\"1\"</ETag></Part>"
                        "<Part><PartNumber>2</PartNumber><ETag>\"&#60;2\"</ETag></Part></"));
}

static void a_body_with_one_checksum_is_compared_with_it_first(void **state)
{
    struct bucket_rig *r = *state;
    accept_parts(r, 2);
    bucket_rig_reply(r, 200, "", DONE);
    assert_int_equal(kbucket_put(&r->call, "p/a", content), ERR_OK);
    assert_true(bucket_rig_sent(r, 1, MD5_ABC));

    struct kbucket_body body = {.size = content.n, .read = read_content, .ctx = &content};
    kbucket_md5(SLICE_LIT("helloabd"), body.md5);
    assert_int_equal(kbucket_put_body(&r->call, "p/a", &body), ERR_CORRUPT);
}

static void one_part_or_a_condition_makes_one_request(void **state)
{
    struct bucket_rig *r = *state;
    bucket_rig_reply(r, 200, "etag: 1\n", "");
    assert_int_equal(put_summed(r, slice_head(content, 5)), ERR_OK);
    assert_true(bucket_rig_sent(r, 0, MD5_HELLO));
    bucket_rig_reply(r, 200, "etag: 1\n", "");
    assert_int_equal(kbucket_put_if(&r->call, "p/a", content, ""), ERR_OK);
}

static void only_the_part_that_fails_is_sent_again(void **state)
{
    struct bucket_rig *r = *state;
    accept_parts(r, 1);
    for (int i = 0; i < 4; i++) {
        bucket_rig_reply(r, i % 2 ? 502 : 0, "", "");
    }
    bucket_rig_reply(r, 200, "etag: 2\n", "");
    bucket_rig_reply(r, 200, "", DONE);
    assert_int_equal(put_summed(r, content), ERR_OK);
    assert_int_equal(bytes_read, 5 + 5 * 3);
}

static void a_success_without_a_result_is_a_failure(void **state)
{
    struct bucket_rig *r = *state;
    accept_parts(r, 2);
    bucket_rig_reply(r, 200, "", "  " ERROR("InternalError"));
    bucket_rig_reply(r, 200, "", "  ");
    bucket_rig_reply(r, 200, "", DONE);
    assert_int_equal(put_summed(r, content), ERR_OK);

    r->set.attempts = 1;
    bucket_rig_open(r);
    accept_parts(r, 2);
    bucket_rig_reply(r, 200, "", ERROR("InternalError"));
    bucket_rig_reply(r, 204, "", "");
    assert_int_equal(put_summed(r, content), ERR_IO);
    assert_non_null(strstr(r->call.why, "(200 InternalError)"));
    assert_true(bucket_rig_sent(r, 0, ABORT));
}

static void after_a_denied_abort_no_parts_go_for_an_hour(void **state)
{
    struct bucket_rig *r = *state;
    accept_parts(r, 1);
    bucket_rig_reply(r, 507, "", "");
    bucket_rig_reply(r, 403, "", ERROR("AccessDenied"));
    assert_int_equal(put_summed(r, content), ERR_NOSPACE);
    assert_non_null(strstr(r->call.why, "part 2: the store is full"));
    assert_true(fake_env_logged(r->f, "grant s3:AbortMultipartUpload"));
    bucket_rig_reply(r, 200, "etag: 1\n", "");
    assert_int_equal(put_summed(r, content), ERR_OK);

    fake_env_pass_ms(r->f, 3600000);
    accept_parts(r, 1);
    bucket_rig_reply(r, 404, "", ERROR("NoSuchUpload"));
    bucket_rig_reply(r, 404, "", ERROR("NoSuchUpload"));
    assert_int_equal(put_summed(r, content), ERR_IO);
}

static void cancel(struct bucket_rig *r)
{
    r->call.is_cancelled = true;
}

static void a_cancelled_upload_is_aborted_quickly(void **state)
{
    struct bucket_rig *r = *state;
    accept_parts(r, 0);
    bucket_rig_reply(r, 0, "", "");
    r->on_request = cancel;
    assert_int_equal(put_summed(r, content), ERR_IO);
    assert_true(bucket_rig_sent(r, 0, ABORT "stall 30000\ntimeout 1000\n"));
}

static void a_store_that_refuses_parts_gets_the_whole(void **state)
{
    struct bucket_rig *r = *state;
    bucket_rig_reply(r, 501, "", ERROR("NotImplemented"));
    bucket_rig_reply(r, 200, "etag: 1\n", "");
    assert_int_equal(put_summed(r, content), ERR_OK);
    assert_true(bucket_rig_sent(r, 0, "\n\nhelloabc"));
    assert_true(fake_env_logged(r->f, "refuses a multipart upload"));

    // The disk gives other bytes than the caller has checked.
    bucket_rig_reply(r, 403, "", ERROR("AccessDenied"));
    assert_int_equal(put_summed(r, SLICE_LIT("helloabd")), ERR_CORRUPT);
}

static void only_segments_get_the_storage_class(void **state)
{
    struct bucket_rig *r = *state;
    r->set.storage_class = "STANDARD_IA";
    bucket_rig_open(r);
    bucket_rig_reply(r, 200, "etag: 1\n", "");
    accept_parts(r, 2);
    bucket_rig_reply(r, 200, "", DONE);
    assert_int_equal(kbucket_put(&r->call, "p/.reeve/owner", SLICE_NULL), ERR_OK);
    assert_int_equal(kbucket_put(&r->call, "p/.reeve/large", content), ERR_OK);
    assert_false(bucket_rig_sent(r, 4, "storage-class"));
    assert_false(bucket_rig_sent(r, 3, "storage-class"));
}

// ---- the pace

static int64_t ms_of_upload(struct bucket_rig *r)
{
    struct mono began = r->f->env.now;
    accept_parts(r, 2);
    bucket_rig_reply(r, 200, "", DONE);
    assert_int_equal(put_summed(r, content), ERR_OK);
    return mono_diff_ms(r->f->env.now, began);
}

static void records_keep_the_rate_and_other_objects_do_not_wait(void **state)
{
    struct bucket_rig *r = *state;
    assert_int_equal(ms_of_upload(r), 0);
    kbucket_set_rate(r->bucket, 2);
    assert_in_range(ms_of_upload(r), 3000, 3010);
    assert_in_range(ms_of_upload(r), 3990, 4010);

    struct mono began = r->f->env.now;
    bucket_rig_reply(r, 200, "etag: 1\n", "");
    assert_int_equal(kbucket_put(&r->call, "p/a", SLICE_LIT("hello")), ERR_OK);
    assert_int_equal(r->f->env.now.ns, began.ns);

    fake_env_pass_ms(r->f, 60000); // a rest saves up only one second
    assert_in_range(ms_of_upload(r), 3000, 3010);
}

static void waits_for_the_rate_use_up_no_timeout(void **state)
{
    struct bucket_rig *r = *state;
    r->set.call_timeout_ms = 500;
    bucket_rig_open(r);
    kbucket_set_rate(r->bucket, 1);
    accept_parts(r, 1);
    bucket_rig_reply(r, 500, "", ERROR("InternalError"));
    bucket_rig_reply(r, 200, "etag: 2\n", "");
    bucket_rig_reply(r, 200, "", DONE);
    assert_int_equal(put_summed(r, content), ERR_OK);
}

static struct kpace pace;
static _Atomic bool is_cancelled;
static int64_t next_rate; // 0: the pause cancels

static bool interrupt(struct env *env, int32_t ms)
{
    fake_env_pass_ms((struct fake_env *)env, ms);
    pace.rate = next_rate ? next_rate : 1;
    is_cancelled = !next_rate;
    return true;
}

static void a_wait_follows_a_new_rate_and_a_cancellation(void **state)
{
    struct fake_env *f = ((struct bucket_rig *)*state)->f;
    struct mono began = f->env.now;
    f->ops.delay = interrupt;
    kpace_init(&pace);
    pace.rate = 1;
    next_rate = 100000;
    assert_true(kpace_wait(&pace, &f->env, 100000, &is_cancelled));
    assert_in_range(mono_diff_ms(f->env.now, began), 1000, 1010);
    next_rate = 0;
    assert_false(kpace_wait(&pace, &f->env, 100000, &is_cancelled));
    assert_in_range(mono_diff_ms(f->env.now, began), 1250, 1260);
    kpace_fini(&pace);
}

// ---- unfinished uploads

#define UPLOAD(key, id, day)                                                       \
    "<Upload><Key>" key "</Key><UploadId>" id "</UploadId><Initiated>2030-01-" day \
    "T00:00:00.000Z</Initiated></Upload>"
#define DATE "Date: Thu, 03 Jan 2030 00:00:00 GMT\n"

static bool is_own(const char *prefix, const char *name)
{
    return name[strlen(prefix)] != '_';
}

static void only_own_old_uploads_below_the_prefix_are_aborted(void **state)
{
    enum { DAY_MS = 86400000 };
    struct bucket_rig *r = *state;
    bucket_rig_reply(r, 200, DATE,
                     "<IsTruncated>true</IsTruncated><NextKeyMarker>p/b</NextKeyMarker>"
                     "<NextUploadIdMarker>4</NextUploadIdMarker>" UPLOAD("q/a", "1", "01")
                         UPLOAD("p/_a", "2", "01") UPLOAD("p/a", "", "01") UPLOAD("p/a", "3", "xx")
                             UPLOAD("p/b", "4", "02"));
    bucket_rig_reply(r, 200, DATE, UPLOAD("p/c&amp;", "5", "01") UPLOAD("p/a", "u/1", "01"));
    bucket_rig_reply(r, 404, "", ERROR("NoSuchUpload"));
    bucket_rig_reply(r, 204, "", "");
    assert_int_equal(kbucket_abort_uploads(&r->call, "p/", DAY_MS, is_own), ERR_OK);
    assert_true(bucket_rig_sent(r, 3, "/logs?prefix=p%2F&uploads=\n"));
    assert_true(bucket_rig_sent(r, 2, "?key-marker=p%2Fb&prefix=p%2F&upload-id-marker=4&uploads="));
    assert_true(bucket_rig_sent(r, 1, "/logs/p/c%26?uploadId=5\n"));
    assert_true(bucket_rig_sent(r, 0, ABORT));

    bucket_rig_reply(r, 200, DATE, UPLOAD("p/a", "1", "01") UPLOAD("p/b", "2", "01"));
    bucket_rig_reply(r, 403, "", ERROR("AccessDenied"));
    assert_int_equal(kbucket_abort_uploads(&r->call, "p/", DAY_MS, is_own), ERR_DENIED);
}

static int set_up(void **state)
{
    struct bucket_rig *r = *state = mem_alloc(sizeof(*r));
    bucket_rig_init(r, 1);
    r->set.part_bytes = 5;
    bucket_rig_open(r);
    bytes_read = 0;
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
        cmocka_unit_test_setup_teardown(each_part_has_its_checksum_and_its_timeout, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_body_with_one_checksum_is_compared_with_it_first, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(one_part_or_a_condition_makes_one_request, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(only_the_part_that_fails_is_sent_again, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_success_without_a_result_is_a_failure, set_up, tear_down),
        cmocka_unit_test_setup_teardown(after_a_denied_abort_no_parts_go_for_an_hour, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_cancelled_upload_is_aborted_quickly, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_store_that_refuses_parts_gets_the_whole, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(only_segments_get_the_storage_class, set_up, tear_down),
        cmocka_unit_test_setup_teardown(records_keep_the_rate_and_other_objects_do_not_wait, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(waits_for_the_rate_use_up_no_timeout, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_wait_follows_a_new_rate_and_a_cancellation, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(only_own_old_uploads_below_the_prefix_are_aborted, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
