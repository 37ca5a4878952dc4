// SPDX-License-Identifier: Apache-2.0
//
// What the image refuses, and what a broker is told. test/golden/kafka_metadata_test.c compares the
// rules with Kafka's.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/cluster/kraft/replay.h"
#include "broker/cluster/kraft/snapshot.h"
#include "test/support/kraft_kit.h"

#define S(text)           SLICE_LIT(text)
#define RECORD(NAME, ...) ((struct kraft_record){.type = KRAFT_##NAME##_RECORD, __VA_ARGS__})
#define LEVEL(n)          RECORD(FEATURE, .feature = {S(KRAFT_LEVEL_FEATURE), n})
#define TOPIC(name, id)   RECORD(TOPIC, .topic = {S(name), {{id}}})
#define MARK(NAME)        kraft_record_of(KRAFT_##NAME##_RECORD)
#define BATCH(r, ...)                                     \
    replay(r, (const struct kraft_record[]){__VA_ARGS__}, \
           sizeof((const struct kraft_record[]){__VA_ARGS__}) / sizeof(struct kraft_record))

struct rig {
    struct kraft_image m;
    struct kraft_mirror mirror;
    struct buf why, bytes;
};

static void begin(struct rig *r)
{
    *r = (struct rig){0};
    kraft_image_init(&r->m, 1);
    kraft_mirror_init(&r->mirror);
}

static void end(struct rig *r)
{
    kraft_image_fini(&r->m);
    kraft_mirror_fini(&r->mirror);
    buf_fini(&r->why);
    buf_fini(&r->bytes);
}

static enum err replay_bytes(struct rig *r)
{
    struct slice in = buf_slice(&r->bytes);
    return kraft_replay(&r->m, &in, INT64_MAX, &r->why);
}

static enum err replay(struct rig *r, const struct kraft_record *records, size_t n)
{
    buf_clear(&r->bytes);
    kraft_batch_encode(&r->bytes, r->m.end.offset, 1, 0, records, n);
    return replay_bytes(r);
}

static struct kraft_record partition(uint8_t topic, int32_t id)
{
    static int32_t ids[] = {1, 2, 3};
    return RECORD(PARTITION, .version = 2,
                  .partition = {id,
                                {{topic}},
                                .replicas = ids,
                                .replicas_n = 3,
                                .isr = ids,
                                .isr_n = 1,
                                .leader = 1,
                                .leader_epoch = 4,
                                .partition_epoch = 5,
                                .elr = ids + 1,
                                .elr_n = 1,
                                .last_known_elr = ids + 2,
                                .last_known_elr_n = 1});
}

static void assert_why(struct rig *r, const char *part)
{
    buf_put_u8(&r->why, 0);
    if (!strstr((char *)r->why.p, part)) {
        fail_msg("\"%s\" lacks \"%s\"", r->why.p, part);
    }
    buf_clear(&r->why);
}

static void test_unknown_records_are_named_and_nothing_of_their_batch_applies(void **state)
{
    (void)state;
    const struct {
        struct slice value;
        int16_t attributes;
        enum err e;
        const char *why;
    } cases[] = {
        {S("\1\36\0\0"), 0, ERR_UNSUPPORTED, "metadata record has the type 30"},
        {S("\1\106\0\0"), 0, ERR_UNSUPPORTED, "metadata record has the type 70"},
        {S("\1\3\3\0"), 0, ERR_UNSUPPORTED,
         "PartitionRecord has version 3, but Kafka 4.4 ends at 2"},
        {S("\2\24\0\0"), 0, ERR_UNSUPPORTED, "frame version 2"},
        {S("\1\14\0\21metadata.version\0\42\0"), 0, ERR_UNSUPPORTED, "34, but the highest"},
        {S("\1\24\0\0\0"), 0, ERR_CORRUPT, "NoOpRecord is malformed (in the batch at offset 0)"},
        {SLICE_NULL, 0, ERR_CORRUPT, "has no type"},
        {S("\1\24\0\0"), KBATCH_GZIP, ERR_UNSUPPORTED, "compressed"},
        {S("\0\0\0"), KBATCH_CONTROL, ERR_UNSUPPORTED, "control record has the type 7"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct rig r;
        struct kbatch_builder b;
        begin(&r);
        kbatch_begin(&b, &r.bytes, cases[i].attributes, 0);
        kbatch_put(&b, S("\0\0\0\7"), S("\1\14\0\2f\0\1\0"), 0);
        kbatch_put(&b, SLICE_NULL, cases[i].value, 0);
        kbatch_end(&b);
        kbatch_assign_offset(r.bytes.p, 0, 1);
        assert_int_equal(replay_bytes(&r), cases[i].e);
        assert_why(&r, cases[i].why);
        assert_int_equal(kraft_image_feature(&r.m, S("f")), 0);
        end(&r);
    }
}

static void test_contradictions_are_refused(void **state)
{
    (void)state;
    const struct {
        struct kraft_record record;
        const char *why;
    } cases[] = {
        {TOPIC("t", 2), "is in use"},
        {TOPIC("u", 1), "is in use"},
        {TOPIC("../u", 2), "does not allow"},
        {partition(2, 0), "unknown topic id AgAAAAAAAAAAAAAAAAAAAA"},
        {partition(1, 2), "t-1 is missing"},
        {partition(1, INT32_MAX), "impossible number"},
        {RECORD(PARTITION, .partition = {.partition_id = 0, .topic_id = {{1}}}), "has no replicas"},
        {RECORD(PARTITION_CHANGE, .partition_change = {.partition_id = 1, .topic_id = {{1}}}),
         "does not exist"},
        {RECORD(FENCE_BROKER, .fence = {1, 5}), "not registered with the epoch 5"},
        {RECORD(CONFIG, .config = {64, S(""), S("k"), S("v")}), "resource type 64"},
        {RECORD(ACL, .acl = {.resource_type = 2, .pattern_type = 3, .operation = 16}),
         "operation 16"},
        {RECORD(VERSION, .kraft_version = {0, 2}), "kraft.version 2"},
        {MARK(END), "none is open"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct rig r;
        begin(&r);
        assert_int_equal(BATCH(&r, TOPIC("t", 1), partition(1, 0)), ERR_OK);
        assert_int_not_equal(BATCH(&r, cases[i].record), ERR_OK);
        assert_why(&r, cases[i].why);
        end(&r);
    }
}

static void test_a_transaction_shows_only_at_its_end(void **state)
{
    (void)state;
    struct rig r;
    begin(&r);
    assert_int_equal(BATCH(&r, LEVEL(33), MARK(BEGIN), TOPIC("t", 1), partition(1, 1)), ERR_OK);
    assert_null(kraft_image_topic(&r.m, S("t")));
    assert_int_equal(r.m.applied, 0);
    assert_int_equal(r.m.end.offset, 4);
    assert_int_equal(BATCH(&r, partition(1, 0), MARK(END)), ERR_OK);
    assert_int_equal(kraft_image_topic(&r.m, S("t"))->partitions_n, 2);
    assert_int_equal(r.m.applied, 5);
    assert_int_equal(BATCH(&r, MARK(BEGIN), MARK(BEGIN)), ERR_CORRUPT);
    end(&r);
}

static void test_a_broker_is_told_what_has_changed(void **state)
{
    (void)state;
    struct rig r;
    begin(&r);
    struct kraft_endpoint at = {S("OUTER"), S("h"), (int16_t)50000, 3};
    struct kraft_feature_range reeve = {S(KFEATURE_OF_REEVE), 0, 1};
    struct quota_record_entity who[] = {{S("client-id"), SLICE_NULL}, {S("user"), S("a/b")}};
    assert_int_equal(
        BATCH(&r, LEVEL(33), RECORD(FEATURE, .feature = {S("group.version"), 1}),
              RECORD(REGISTER_BROKER,
                     .broker = {2, .broker_epoch = 7, .endpoints = &at, .endpoints_n = 1,
                                .features = &reeve, .features_n = 1}),
              RECORD(REGISTER_BROKER, .broker = {1, .broker_epoch = 8, .fenced = true}),
              TOPIC("t", 1), partition(1, 0), TOPIC("u", 2), partition(2, 0),
              RECORD(CONFIG, .config = {KRAFT_OF_BROKER, S(""), S("k"), S("v")}),
              RECORD(QUOTA, .quota = {who, 2, S("rate"), 1e15, false}),
              RECORD(QUOTA, .quota = {who + 1, 1, S("share"), 0.1, false}),
              RECORD(SCRAM, .scram = {S("a/b"), 2, S("s"), S("t"), S("u"), 4096}),
              RECORD(ACL, .acl = {{{1}}, 2, S("t"), 4, S("User:a"), S("*"), 3, 2})),
        ERR_OK);
    kraft_mirror_follow(&r.mirror, &r.m);
    r.mirror.updates_n = 0;
    assert_int_equal(BATCH(&r, MARK(NO_OP), RECORD(REMOVE_TOPIC, .remove_topic = {{{2}}}),
                           RECORD(CONFIG, .config = {KRAFT_OF_TOPIC, S("t"), S("k"), S("")})),
                     ERR_OK);
    kraft_mirror_follow(&r.mirror, &r.m);
    kraft_mirror_follow(&r.mirror, &r.m);
    assert_int_equal(r.mirror.updates_n, 2);
    kraft_mirror_fmt(&r.mirror, &r.why);
    assert_why(
        &r, "(brokers) [live=2 epoch=7 dirs=0 reeve SASL_SSL://h:50000] [fenced=1 epoch=8 dirs=0]\n"
            "(features) group.version=1 33 0\n"
            "acls/prefixed/Topic/t User:a=Deny Read *\n"
            "brokers/<default> k=v\n"
            "t k= [leader=1 epochs=4,5 replicas=1,2,3 isr=1 elr=2 last=3 dir=0]\n"
            "users/a%2Fb SCRAM-SHA-512=salt=cw==,stored_key=dA==,server_key=dQ==,"
            "iterations=4096 share=0.1\n"
            "users/a%2Fb/clients/<default> rate=1000000000000000\n");
    end(&r);
}

static void test_a_snapshot_loses_no_credentials_and_no_batches(void **state)
{
    (void)state;
    struct rig r;
    begin(&r);
    struct kraft_record user = RECORD(SCRAM, .scram = {S("a"), 1, S("s"), S("t"), S("u"), 4096});
    assert_int_equal(BATCH(&r, LEVEL(10), user), ERR_OK);
    assert_int_equal(kraft_snapshot_encode(&r.bytes, &r.m, &r.why), ERR_UNSUPPORTED);
    assert_why(&r, "SCRAM credentials, which need metadata.version 3.5-IV2");
    assert_int_equal(BATCH(&r, LEVEL(11)), ERR_OK);
    buf_clear(&r.bytes);
    assert_int_equal(kraft_snapshot_encode(&r.bytes, &r.m, &r.why), ERR_OK);
    struct slice in = buf_slice(&r.bytes);
    for (struct kbatch b; !kbatch_next(&in, &b);) {
        struct buf without = {0};
        struct kraft_image m;
        buf_put(&without, r.bytes.p, (size_t)(b.bytes.p - r.bytes.p));
        buf_put_slice(&without, in);
        kraft_image_init(&m, 1);
        assert_int_equal(kraft_snapshot_decode(&m, r.m.end, buf_slice(&without), &r.why),
                         ERR_CORRUPT);
        kraft_image_fini(&m);
        buf_fini(&without);
    }
    end(&r);
}

static void test_levels_have_names(void **state)
{
    (void)state;
    assert_int_equal(kraft_level_find(S("3.9.1")), KRAFT_LEVEL_3_9);
    assert_int_equal(kraft_level_find(S("4.0")), 25);
    assert_int_equal(kraft_level_find(S("4.0-IV1")), KRAFT_LEVEL_ELR);
    assert_int_equal(kraft_level_find(S("4.40")), 0);
    assert_string_equal(kraft_level_name(KRAFT_LEVEL_MAX), "4.4-IV2");
    assert_null(kraft_level_name(KRAFT_LEVEL_MIN - 1));
}

static void test_only_changed_partitions_are_published(void **state)
{
    (void)state;
    struct rig r;
    begin(&r);
    assert_int_equal(
        BATCH(&r, LEVEL(33), TOPIC("t", 1), partition(1, 0), partition(1, 1), partition(1, 2)),
        ERR_OK);
    kraft_mirror_follow(&r.mirror, &r.m);
    struct kraft_record change = partition(1, 1);
    for (int32_t epoch = 6; epoch <= 100; epoch++) {
        change.partition.partition_epoch = epoch;
        assert_int_equal(BATCH(&r, change), ERR_OK);
    }
    kraft_mirror_follow(&r.mirror, &r.m);
    assert_int_equal(r.mirror.partitions_n, 3 + 1);
    struct kraft_image copy;
    kraft_kit_round_trip(&r.m, &r.mirror, &copy);
    kraft_image_fini(&copy);
    end(&r);
}

static void test_only_some_elections_are_doubted(void **state)
{
    (void)state;
    static const struct {
        int32_t leader;
        int8_t recovery_state;
        int32_t doubted_epoch;
    } steps[] = {{2, -1, 4}, {-1, -1, 4}, {2, -1, 7}, {1, -1, 7}, {3, 1, 9}, {2, -1, 10}};
    struct rig r;
    begin(&r);
    assert_int_equal(BATCH(&r, LEVEL(33), TOPIC("t", 1), partition(1, 0)), ERR_OK);
    for (size_t i = 0; i < sizeof(steps) / sizeof(*steps); i++) {
        struct kraft_record change = MARK(PARTITION_CHANGE);
        change.partition_change.partition_id = 0;
        change.partition_change.topic_id = (struct kmsg_uuid){{1}};
        change.partition_change.leader = steps[i].leader;
        change.partition_change.leader_recovery_state = steps[i].recovery_state;
        assert_int_equal(BATCH(&r, change), ERR_OK);
        size_t at = 0;
        const struct kraft_topic *t = kraft_image_next(&r.m, KRAFT_TOPICS, &at);
        assert_int_equal(t->partitions[0]->doubted_epoch, steps[i].doubted_epoch);
    }
    end(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_changed_partitions_are_published),
        cmocka_unit_test(test_unknown_records_are_named_and_nothing_of_their_batch_applies),
        cmocka_unit_test(test_only_some_elections_are_doubted),
        cmocka_unit_test(test_contradictions_are_refused),
        cmocka_unit_test(test_a_transaction_shows_only_at_its_end),
        cmocka_unit_test(test_a_broker_is_told_what_has_changed),
        cmocka_unit_test(test_a_snapshot_loses_no_credentials_and_no_batches),
        cmocka_unit_test(test_levels_have_names)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
