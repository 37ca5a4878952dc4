// SPDX-License-Identifier: Apache-2.0
//
// The decoding of records, as far as it needs no child process.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/operate/manage/decode.h"
#include "broker/outbound/client/job.h"
#include "broker/outbound/decode/registry.h"
#include "broker/wire/batch.h"
#include "test/support/kclient_rig.h"

static struct kclient_rig *r;
static const char *urls[] = {"http://a", "http://b"};
static const struct kregistry_settings two = {.urls = urls, .urls_n = 2};

static int set_up(void **state)
{
    *state = r = kclient_rig_new("1");
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    kclient_rig_free(&r);
    return 0;
}

static void begin(struct kmanage_decode *op, enum kdecode_as as, const struct kmanage_record *x)
{
    *op = (struct kmanage_decode){.key_as = KDECODE_AUTO, .value_as = as, .records = x, .n = 1};
    ktask_init(&op->task, r->client, NULL);
    kmanage_decode_begin(op);
}

static void finish(struct kmanage_decode *op)
{
    for (struct env_job *job; (job = fake_env_run(r->f, ENV_LANE_BACKGROUND));) {
        assert_true(kjob_on_done(r->client, job));
    }
    kclient_rig_run(r, &op->task.is_done, 1);
    assert_true(op->task.is_done);
}

// The key and the value, each as JSON or a message.
static const char *shown(enum kdecode_as as, struct kmanage_record x)
{
    static char text[1024];
    struct kmanage_decode op;
    begin(&op, as, &x);
    finish(&op);
    struct slice value = op.results[1].error ? slice_str(op.results[1].error) : op.results[1].json;
    snprintf(text, sizeof(text), "%.*s%.*s", SLICE_ARG(op.results[0].json), SLICE_ARG(value));
    ktask_fini(&op.task);
    return text;
}

#define VALUE(as, bytes) shown(KDECODE_##as, (struct kmanage_record){.value = SLICE_LIT(bytes)})

static void numbers_are_exact(void **state)
{
    (void)state;
    assert_string_equal(VALUE(INT16, "\xff\xfe"), "-2");
    assert_string_equal(VALUE(INT32, "\0\0\1\0"), "256");
    assert_string_equal(VALUE(UINT32, "\xff\xff\xff\xff"), "4294967295");
    assert_string_equal(VALUE(INT64, "\x80\0\0\0\0\0\0\1"), "-9223372036854775807");
    assert_string_equal(VALUE(UINT64, "\x80\0\0\0\0\0\0\1"), "9223372036854775809");
    assert_string_equal(VALUE(FLOAT, "\x3d\xcc\xcc\xcd"), "0.1");
    assert_string_equal(VALUE(FLOAT, "\xff\x80\0\0"), "\"-Infinity\"");
    assert_string_equal(VALUE(DOUBLE, "\x3f\xd3\x33\x33\x33\x33\x33\x34"), "0.30000000000000004");
    assert_string_equal(VALUE(INT64, "\0\0\0\1"), "int64 needs 8 bytes, not 4");
    const char *uuid = "\"30313233-3435-3637-3839-616263646566\"";
    assert_string_equal(VALUE(UUID, "0123456789abcdef"), uuid);
    assert_string_equal(VALUE(UUID, "30313233-3435-3637-3839-616263646566"), uuid);
    assert_string_equal(shown(KDECODE_INT64, (struct kmanage_record){0}), "");
}

static void an_offset_has_the_fields_of_its_version(void **state)
{
    (void)state;
    struct kmanage_record x = {.topic = SLICE_LIT("__consumer_offsets"),
                               .key = SLICE_LIT("\0\1\0\1g\0\1t\0\0\0\2"),
                               .value = SLICE_LIT("\0\2\0\0\0\0\0\0\0\7\0\0\0\0\0\0\0\0\0\5")};
    assert_string_equal(
        shown(KDECODE_AUTO, x),
        "{\"type\":\"offset_commit\",\"group\":\"g\",\"topic\":\"t\",\"partition\":2}"
        "{\"version\":2,\"offset\":7,\"metadata\":\"\",\"commit_timestamp\":5}");
    x.value.n--;
    assert_non_null(strstr(shown(KDECODE_AUTO, x), "the bytes are no offset_commit_value"));
    x.key = SLICE_LIT("\0\x09");
    assert_non_null(strstr(shown(KDECODE_AUTO, x), "does not know the type"));
}

static void nothing_is_guessed_without_a_registry(void **state)
{
    (void)state;
    assert_string_equal(VALUE(AUTO, "\0\0\0\0\1x"), "");
    assert_non_null(strstr(VALUE(REGISTRY, "\0\0\0\0\1x"), "schema.registry.url is not set"));
    assert_false(kmanage_decode_may_apply(r->client, KDECODE_RAW, KDECODE_AUTO, SLICE_LIT("t")));
    r->set.registry = &two;
    assert_true(kmanage_decode_may_apply(r->client, KDECODE_RAW, KDECODE_AUTO, SLICE_LIT("t")));
    assert_string_equal(VALUE(AUTO, "\0\0\0\0\0\0\0\7"), "");
    assert_non_null(strstr(VALUE(AUTO, "\0\0\0\0\1x"), "install the package reeve-decode"));
}

static bool may_decode_behind_plain(enum kdecode_as as, struct krecord last)
{
    struct buf b = {0};
    krecord_encode(&b, &(struct krecord){.key = SLICE_LIT("k")});
    krecord_encode(&b, &last);
    bool may = kmanage_decode_may_apply_to_batch(KDECODE_RAW, as, SLICE_LIT("t"), buf_slice(&b));
    buf_fini(&b);
    return may;
}

static void a_search_may_pass_over_a_batch_of_plain_records(void **state)
{
    (void)state;
    const struct slice number = SLICE_LIT("\0\0\0\0\0\0\0\7"), framed = SLICE_LIT("\0\0\0\0\1x");
    assert_false(may_decode_behind_plain(KDECODE_AUTO, (struct krecord){.value = number}));
    assert_false(may_decode_behind_plain(KDECODE_AUTO, (struct krecord){.key = framed}));
    assert_true(may_decode_behind_plain(KDECODE_AUTO, (struct krecord){.value = framed}));
    assert_true(may_decode_behind_plain(KDECODE_INT64, (struct krecord){.value = number}));
}

static void operations_can_end_while_they_run_or_wait(void **state)
{
    (void)state;
    struct kmanage_decode ops[3];
    char *bytes = mem_strdup("ab");
    begin(&ops[0], KDECODE_INT16, &(struct kmanage_record){.value = slice_str(bytes)});
    begin(&ops[1], KDECODE_INT16, &(struct kmanage_record){.value = slice_str(bytes)});
    begin(&ops[2], KDECODE_INT16, &(struct kmanage_record){.value = SLICE_LIT("\0\3")});
    ktask_fini(&ops[0].task);
    ktask_fini(&ops[1].task);
    mem_free(bytes);
    assert_false(kclient_is_closed(r->client));
    finish(&ops[2]);
    assert_true(slice_eq_str(ops[2].results[1].json, "3"));
    ktask_fini(&ops[2].task);
}

// Returns how many requests it takes to get the first n schemas.
static size_t get_all(struct kregistry *g, int n, bool is_good)
{
    r->f->web.requests = 0;
    for (int i = 0; i < n; i++) {
        char path[32];
        snprintf(path, sizeof(path), "schemas/ids/%d", i);
        assert_int_equal(kregistry_get(g, slice_str(path), &SLICE_NULL), is_good);
    }
    return r->f->web.requests;
}

static void the_registry_is_asked_sparingly(void **state)
{
    (void)state;
    static const char body[100000];
    struct kregistry g;
    kregistry_init(&g, &r->f->env, &two);
    assert_int_equal(get_all(&g, 1000, false), 2);
    fake_env_pass_ms(r->f, 4000);
    r->f->web.status = 404;
    assert_int_equal(get_all(&g, 1000, false), 100);
    fake_env_pass_ms(r->f, 4000);
    r->f->web.status = 200;
    r->f->web.body = slice_of(body, sizeof(body));
    assert_int_equal(get_all(&g, 10, true), 10);
    assert_int_equal(get_all(&g, 10, true), 0);
    assert_int_equal(get_all(&g, 200, true), 190);
    assert_in_range(g.responses.n, 1, 50);
    kregistry_fini(&g);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(numbers_are_exact),
        TEST(an_offset_has_the_fields_of_its_version),
        TEST(nothing_is_guessed_without_a_registry),
        TEST(a_search_may_pass_over_a_batch_of_plain_records),
        TEST(operations_can_end_while_they_run_or_wait),
        TEST(the_registry_is_asked_sparingly),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
