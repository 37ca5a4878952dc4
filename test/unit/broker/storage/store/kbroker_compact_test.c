// SPDX-License-Identifier: Apache-2.0
//
// When the broker compacts logs, and that it stops for one that is to be closed.
#define _GNU_SOURCE // memmem
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "broker/server/parts.h"
#include "broker/storage/log/log.h"
#include "test/support/kbroker_rig.h"

#define COMPACTED "log.segment.bytes=200\nlog.cleanup.policy=compact\n"

enum { SYNCED_MS = 30000, BACKOFF_MS = 15000 };

static const char first_file[] = "/kafka/t-0/00000000000000000000.log";

static bool first_file_has(struct krig *r, const char *text)
{
    struct slice s = fake_env_peek(r->f, first_file);
    return s.n && memmem(s.p, s.n, text, strlen(text));
}

static struct krig *begin(const char *properties)
{
    struct krig *r = krig_new(properties);
    uint32_t c = krig_connect(r);
    krig_topic(r, "t", 1);
    krig_produce_keyed(r, c, "t", "key", "old");
    krig_produce_keyed(r, c, "t", "other", "only");
    for (int i = 0; i < 6; i++) {
        krig_produce_keyed(r, c, "t", "key", "new");
    }
    assert_true(first_file_has(r, "old"));
    return r;
}

static void test_compacts(void **state)
{
    (void)state;
    struct krig *r = begin(COMPACTED);
    krig_pass_ms(r, SYNCED_MS);
    krig_pass_ms(r, BACKOFF_MS);
    assert_false(first_file_has(r, "old"));
    assert_true(first_file_has(r, "only"));
    krig_free(&r);
}

static void test_settings(void **state)
{
    (void)state;
    static const char *const off[] = {COMPACTED "log.cleaner.enable=false\n",
                                      COMPACTED "log.cleaner.min.cleanable.ratio=1\n",
                                      COMPACTED "log.cleaner.backoff.ms=1000000\n"};
    for (size_t i = 0; i < sizeof(off) / sizeof(off[0]); i++) {
        struct krig *r = begin(off[i]);
        krig_pass_ms(r, SYNCED_MS);
        krig_pass_ms(r, BACKOFF_MS);
        assert_true(first_file_has(r, "old"));
        krig_free(&r);
    }
}

static void set_for_all(struct krig *r, uint32_t c, const char *key, const char *value)
{
    struct incremental_alter_configs_request_config config = {.name = slice_str(key),
                                                              .value = slice_str(value)};
    struct incremental_alter_configs_request_resource all = {
        .resource_type = 4, .resource_name = SLICE_LIT(""), .configs = &config, .configs_n = 1};
    struct incremental_alter_configs_request q = {.resources = &all, .resources_n = 1};
    krig_ask(r, c, KAPI_incremental_alter_configs, 1, 1, &q);
}

static int16_t result(struct krig *r, uint32_t c)
{
    const struct incremental_alter_configs_response *a =
        krig_answer(r, c, KAPI_incremental_alter_configs, 1, 1);
    return a->responses->error_code;
}

static void test_settings_at_run_time(void **state)
{
    (void)state;
    struct krig *r = begin(COMPACTED "log.cleaner.backoff.ms=1000000\n");
    uint32_t c = krig_connect(r);
    while (r->asks_n) {
        krig_drop_ask(r);
    }
    set_for_all(r, c, "listener.name.ssl.ssl.keystore.location", "/new");
    assert_int_equal(result(r, c), KERR_INVALID_REQUEST);
    set_for_all(r, c, "log.cleaner.backoff.ms", "soon");
    assert_int_equal(result(r, c), KERR_INVALID_REQUEST);
    set_for_all(r, c, "log.cleaner.backoff.ms", "500");
    assert_int_equal(r->asks_n, 1);
    struct kcluster_topic stored = r->asks[0]->topic;
    struct kcluster_setting setting = {SLICE_LIT("log.cleaner.backoff.ms"), SLICE_LIT("500")};
    assert_true(slice_eq(stored.settings->value, setting.value));
    stored = (struct kcluster_topic){.name = SLICE_LIT("brokers/<default>"),
                                     .settings = &setting,
                                     .settings_n = 1,
                                     .settings_version = 1};
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_ENTITY);
    n->topic = &stored;
    krig_answer_ask(r, 0, 1);
    krig_tell(r, n);
    krig_turn(r);
    assert_int_equal(result(r, c), 0);
    krig_pass_ms(r, 500);
    assert_false(first_file_has(r, "old"));
    krig_free(&r);
}

// The topic goes while its log is compacted: before the first part of the work, or after it.
static void test_deleted_meanwhile(void **state)
{
    (void)state;
    for (int after = 0; after < 2; after++) {
        struct krig *r = begin(COMPACTED);
        krig_pass(r, BACKOFF_MS);
        do {
            krig_run_short_jobs(r);
        } while (krig_run_work(r, ENV_WORK_WAIT));
        assert_int_equal(r->f->jobs_n[ENV_LANE_BACKGROUND], 1);
        if (after) {
            assert_true(krig_run_job(r, ENV_LANE_BACKGROUND));
        }
        struct kcluster_topic gone = {.name = SLICE_LIT("t"), .partitions_n = 1, .deleting = true};
        krig_topic_with(r, &gone);
        assert_null(fake_env_peek(r->f, first_file).p);
        assert_int_equal(r->asks[r->asks_n - 1]->type, KCLUSTER_LOGS_DELETED);
        krig_free(&r);
    }
}

// The limit comes before the compaction, or after the job that has chosen its segments.
static void test_records_above_a_limit_replace_nothing(void **state)
{
    (void)state;
    for (int is_late = 0; is_late < 2; is_late++) {
        struct krig *r = begin(COMPACTED);
        struct kstore_log *log = &kreplica_get(&r->b->replicas, SLICE_LIT("t"), 0)->log;
        struct env_job *job = NULL;
        krig_pass(r, BACKOFF_MS);
        while (is_late && !r->b->store.cleaner.compaction) {
            if (job) {
                krig_step(r, (struct env_event){.type = ENV_JOB_DONE, .job = job});
            }
            kbroker_turn(r->b);
            assert_non_null(job = krig_run_any(r));
        }
        kstore_limit_compaction(log, 2);
        if (job) {
            krig_step(r, (struct env_event){.type = ENV_JOB_DONE, .job = job});
        }
        krig_pass_ms(r, SYNCED_MS);
        krig_pass_ms(r, BACKOFF_MS);
        assert_true(first_file_has(r, "old"));
        kstore_limit_compaction(log, INT64_MAX);
        krig_pass_ms(r, BACKOFF_MS);
        assert_false(first_file_has(r, "old"));
        krig_free(&r);
    }
}

// A coordinator that loads its partition would take an empty result for the end of the log.
static void test_a_read_from_a_gap_meets_the_hole_after_it(void **state)
{
    (void)state;
    struct krig *r = begin(COMPACTED);
    krig_pass_ms(r, SYNCED_MS);
    krig_pass_ms(r, BACKOFF_MS);
    assert_false(first_file_has(r, "old"));
    plog_note_hole(kreplica_get(&r->b->replicas, SLICE_LIT("t"), 0)->log.plog, 3, 4);
    struct fetch_request_partition p = {.fetch_offset = 2, .partition_max_bytes = 1000};
    struct fetch_request_topic t = {.topic = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    struct fetch_request q = {.replica_id = -1, .max_bytes = 1000, .topics = &t, .topics_n = 1};
    uint32_t c = krig_connect(r);
    krig_ask(r, c, KAPI_fetch, 6, 1, &q);
    krig_turn(r);
    const struct fetch_response *a = krig_answer(r, c, KAPI_fetch, 6, 1);
    assert_int_equal(a->responses->partitions->error_code, KERR_KAFKA_STORAGE_ERROR);
    krig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_compacts),
        cmocka_unit_test(test_settings),
        cmocka_unit_test(test_settings_at_run_time),
        cmocka_unit_test(test_deleted_meanwhile),
        cmocka_unit_test(test_records_above_a_limit_replace_nothing),
        cmocka_unit_test(test_a_read_from_a_gap_meets_the_hole_after_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
