// SPDX-License-Identifier: Apache-2.0
//
// Filters, and a reader at leaders that serve a small log by Kafka's rules for transactions.
#define _GNU_SOURCE // strcasestr
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/rng.h"
#include "broker/operate/manage/read.h"
#include "broker/storage/batch/codec.h"
#include "test/support/kclient_rig.h"

// ---- filters

static bool finds(struct kfilter f, const char *text, struct slice value)
{
    struct buf headers = {0}, encoded = {0};
    kmanage_header_put(&headers, (struct kmanage_header){SLICE_LIT("none"), SLICE_NULL});
    kmanage_header_put(&headers, (struct kmanage_header){SLICE_LIT("Trace"), SLICE_LIT("a=1")});
    struct kmanage_record r = {
        .key = SLICE_LIT("anna"), .value = value, .headers = buf_slice(&headers), .headers_n = 2};
    krecord_encode(
        &encoded,
        &(struct krecord){.key = r.key, .value = value, .headers = r.headers, .headers_n = 2});
    assert_true(kfilter_set_text(&f, slice_str(text)));
    bool is_found = kfilter_matches(&f, &r);
    assert_true(!is_found || kfilter_may_match(&f, buf_slice(&encoded)));
    buf_fini(&headers);
    buf_fini(&encoded);
    return is_found;
}

static void a_filter_looks_where_it_is_told(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        enum kfilter_place place;
        bool is_whole;
    } rows[] = {{"anna", KFILTER_KEY, true},          {"nn", KFILTER_KEY, false},
                {"\xffx", KFILTER_VALUE, false},      {"Trace", KFILTER_HEADERS, true},
                {"a=1", KFILTER_HEADERS, true},       {"Trace=a=1", KFILTER_HEADERS, true},
                {"race=a=1", KFILTER_HEADERS, false}, {"Trace=", KFILTER_HEADERS, false},
                {"=", KFILTER_HEADERS, false}};
    const struct slice value = SLICE_LIT("\0\xffx");
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        for (enum kfilter_place p = KFILTER_ALL; p <= KFILTER_HEADERS; p++) {
            bool is_there = p == KFILTER_ALL || p == rows[i].place;
            assert_int_equal(finds((struct kfilter){.place = p}, rows[i].text, value), is_there);
            assert_int_equal(
                finds((struct kfilter){.place = p, .is_exact = true}, rows[i].text, value),
                is_there && rows[i].is_whole);
        }
    }
    assert_false(finds((struct kfilter){0}, "null", SLICE_NULL));
}

static void the_case_is_ignored_at_each_place_of_a_long_value(void **state)
{
    (void)state;
    const struct kfilter folded = {.ignores_case = true};
    const struct slice word = SLICE_LIT("AZ MÜLLER ŁÓDŹ ЁЖЯ ΟΔΌΣ");
    static uint8_t value[17000];
    for (size_t at = 16300; at < 16400; at++) {
        memset(value, 0xc3, sizeof(value));
        memcpy(value + at, word.p, word.n);
        assert_true(finds(folded, "az müller łódź ёжя οδός", slice_of(value, sizeof(value))));
    }
    assert_false(finds((struct kfilter){0}, "müller", word));
    assert_true(finds(folded, "\x9cller", word));
    assert_false(finds(folded, "`", SLICE_LIT("@")));
    assert_false(finds(folded, "{", SLICE_LIT("[")));
    assert_false(finds(folded, "\xe1", SLICE_LIT("\xc1")));
}

static void a_filter_agrees_with_the_c_library(void **state)
{
    (void)state;
    struct rng rng = {1};
    for (int i = 0; i < 3000; i++) {
        size_t n = 1 + rng_below(&rng, 120), at = rng_below(&rng, n);
        char value[128] = {0}, text[128] = {0};
        for (size_t k = 0; k < n; k++) {
            value[k] = "xxX=y"[rng_below(&rng, 5)];
        }
        memcpy(text, value + at, 1 + rng_below(&rng, n - at));
        text[rng_below(&rng, strlen(text))] = 'x';
        struct kfilter f = {.place = KFILTER_VALUE, .ignores_case = i % 2};
        assert_int_equal(finds(f, text, slice_str(value)),
                         (i % 2 ? strcasestr(value, text) : strstr(value, text)) != NULL);
    }
}

// ---- a reader

// Each letter is a batch of partition 0 with one record: plain, committed, aborted, open, or the
// marker of the transaction before it. Partition 1 is empty.
static const char *letters;
static struct kclient_rig *rig;
static struct buf got;
static int fetches;
static int16_t failing_key = -1; // Partition 1 then has records, and fails in these requests.

static int64_t end_of(int32_t partition, bool is_committed)
{
    return partition && failing_key < 0 ? 0 : (int64_t)strcspn(letters, is_committed ? "o" : "");
}

static void serve(const struct fetch_request *q, struct fetch_response_partition *p,
                  struct arena *mem)
{
    struct buf batches = {0}, plain = {0}, packed = {0};
    int32_t index = p->partition_index = q->topics->partitions->partition;
    p->high_watermark = end_of(index, false);
    p->last_stable_offset = end_of(index, true);
    p->aborted_transactions =
        kmsg_make(mem, &kmsg_fetch_response_aborted, (int32_t)strlen(letters));
    p->aborted_transactions_n = 0;
    for (int64_t i = q->topics->partitions->fetch_offset; i < end_of(index, q->isolation_level);
         i++) {
        int kind =
            letters[i] == 'p' ? 0 : KBATCH_TRANSACTIONAL | (letters[i] == '.' ? KBATCH_CONTROL : 0);
        plain.n = packed.n = 0;
        krecord_encode(&plain, &(struct krecord){.value = slice_of(letters + i, 1)});
        plog_pack(KBATCH_LZ4, buf_slice(&plain), &packed);
        kbatch_encode(&batches,
                      &(struct kbatch){
                          .base_offset = i, .attributes = (int16_t)(kind | KBATCH_LZ4), .count = 1},
                      buf_slice(&packed));
        if (letters[i] == 'a' && q->isolation_level) {
            p->aborted_transactions[p->aborted_transactions_n++].first_offset = i;
        }
    }
    p->records = arena_copy(mem, buf_slice(&batches));
    buf_fini(&batches);
    buf_fini(&plain);
    buf_fini(&packed);
}

static int16_t error_of(int16_t key, int32_t partition)
{
    return partition && key == failing_key ? KERR_LEADER_NOT_AVAILABLE : KERR_NONE;
}

static void edit(int16_t key, const void *request, void *response, struct arena *mem)
{
    if (key == KAPI_list_offsets) {
        const struct list_offsets_request *q = request;
        struct list_offsets_response_partition *p =
            ((struct list_offsets_response *)response)->topics->partitions;
        p->error_code = error_of(key, p->partition_index);
        p->offset = q->topics->partitions->timestamp == -1
                        ? end_of(p->partition_index, q->isolation_level)
                        : 0;
    } else if (key == KAPI_fetch) {
        struct fetch_response *a = response;
        fetches++;
        a->responses = kmsg_make(mem, &kmsg_fetch_response_topic, a->responses_n = 1);
        a->responses->topic = SLICE_LIT("t");
        a->responses->partitions =
            kmsg_make(mem, &kmsg_fetch_response_partition, a->responses->partitions_n = 1);
        serve(request, a->responses->partitions, mem);
        a->responses->partitions->error_code =
            error_of(key, a->responses->partitions->partition_index);
    }
}

// It ends some rounds before their last record.
static bool on_record(void *owner, const struct kmanage_record *r)
{
    (void)owner;
    assert_int_equal(r->is_aborted, r->value.p[0] == 'a');
    buf_fmt(&got, "%c%s", r->value.p[0], r->is_pending ? "?" : "");
    return r->offset % 2;
}

static void run(struct kreader *r, void (*operation)(struct kreader *r, struct ktask *t))
{
    struct ktask t;
    ktask_init(&t, rig->client, NULL);
    operation(r, &t);
    kclient_rig_run(rig, &t.is_done, failing_key < 0 ? 1000 : 2 * t.timeout_ms);
    assert_int_equal(t.failure.code, 0);
    ktask_fini(&t);
}

static struct arena memory;

static struct kreader *opened(struct kreader *r)
{
    r->mem = &memory;
    r->topic = SLICE_LIT("t");
    r->on_record = on_record;
    r->shares_loop = true;
    run(r, kreader_open);
    return r;
}

static void expect(struct kreader *r, const char *records)
{
    buf_clear(&got);
    for (int i = 0; i < 20 && !kreader_is_at_end(r); i++) {
        run(r, kreader_poll);
    }
    buf_put_u8(&got, 0);
    assert_string_equal((char *)got.p, records);
    assert_int_equal(kreader_is_at_end(r), !r->follows);
}

static void outcomes_are_marked(void **state)
{
    (void)state;
    letters = "pa.c.aa.pop";
    expect(opened(&(struct kreader){0}), "pacaapo?p");
    expect(opened(&(struct kreader){.is_committed = true}), "pcp");
    expect(opened(&(struct kreader){.awaits_outcomes = true}), "pacaap");
    expect(opened(&(struct kreader){.from = {.kind = KREAD_LAST, .number = 4}}), "apo?p");
    expect(opened(&(struct kreader){.has_until_offset = true, .until_offset = 5}), "pac");
}

static void a_follower_may_await_outcomes(void **state)
{
    (void)state;
    struct kreader hasty = {.follows = true}, patient = {.follows = true, .awaits_outcomes = true};
    letters = "pop";
    expect(opened(&hasty), "po?p");
    expect(opened(&patient), "p");
    letters = "pap.c.o";
    expect(&hasty, "co?");
    expect(&patient, "apc");
    letters = "pap.c.c.a.";
    expect(&hasty, "a");
    expect(&patient, "ca");
}

static void the_newest_records_are_found_with_one_fetch(void **state)
{
    (void)state;
    static char many[301];
    letters = memset(many, 'p', sizeof(many) - 1);
    fetches = 0;
    struct kreader r = {.from = {.kind = KREAD_LAST, .number = 1000}, .yields = true};
    assert_int_equal(kreader_left(opened(&r)), 300);
    assert_int_equal(fetches, 1);
}

static void a_partition_without_a_leader_is_given_up(void **state)
{
    (void)state;
    letters = "pc.p";
    for (int i = 0; i < 2; i++) {
        failing_key = i ? KAPI_fetch : KAPI_list_offsets;
        struct kreader r = {.gives_up = true};
        expect(opened(&r), "pcp");
        assert_null(r.v[0].given_up);
        assert_non_null(r.v[1].given_up);
    }
    failing_key = -1;
}

// The first round is cancelled while its job runs, and the second while its job waits.
static void a_search_is_cancelled_during_its_job(void **state)
{
    (void)state;
    struct kfilter *f = mem_zalloc(sizeof(*f));
    assert_true(kfilter_set_text(f, SLICE_LIT("c")));
    letters = "ppc.pc.p";
    struct kreader r = {.filter = f};
    opened(&r);
    rig->holds_jobs = true;
    run(&r, kreader_poll);
    run(&r, kreader_poll);
    assert_int_equal(kreader_left(&r), strlen(letters));
    struct kfilter copy = *f;
    r.filter = &copy;
    mem_free(f);
    rig->holds_jobs = false;
    expect(&r, "cc");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_filter_looks_where_it_is_told),
        cmocka_unit_test(the_case_is_ignored_at_each_place_of_a_long_value),
        cmocka_unit_test(a_filter_agrees_with_the_c_library),
        cmocka_unit_test(outcomes_are_marked),
        cmocka_unit_test(a_follower_may_await_outcomes),
        cmocka_unit_test(the_newest_records_are_found_with_one_fetch),
        cmocka_unit_test(a_partition_without_a_leader_is_given_up),
        cmocka_unit_test(a_search_is_cancelled_during_its_job),
    };
    rig = kclient_rig_new("1");
    rig->edit = edit;
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    kclient_rig_free(&rig);
    arena_fini(&memory);
    buf_fini(&got);
    return failed;
}
