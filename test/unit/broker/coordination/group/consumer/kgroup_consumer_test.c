// SPDX-License-Identifier: Apache-2.0
//
// Consumer groups: writes, time, patterns, limits and the feature. answer_cases/consumers.py
// compares the responses with Kafka's.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/coordination/group/coord.h"
#include "broker/limits.h"
#include "broker/wire/batch.h"
#include "sim/assignee.h"
#include "test/support/kgroup_rig.h"

#define G SLICE_LIT("g")

static const struct slice topic_t = {(const uint8_t *)"t", 1};

static int setup(void **state)
{
    struct kgroup_rig *r = *state = mem_alloc(sizeof(*r));
    kgroup_rig_open(r, NULL);
    r->config.consumer.assignment_ms = 0;
    kgroup_rig_topic(r, "t", 1, 4);
    return 0;
}

static int teardown(void **state)
{
    kgroup_rig_close(*state);
    mem_free(*state);
    return 0;
}

static int32_t partition_of_g(void)
{
    return ktext_partition(G, KGROUP_RIG_PARTS);
}

static struct consumer_group_heartbeat_request beat_of(const char *id, int32_t epoch)
{
    static struct consumer_group_heartbeat_request_topic_partition none;
    return (struct consumer_group_heartbeat_request){
        .group_id = G,
        .member_id = slice_str(id),
        .member_epoch = epoch,
        .rebalance_timeout_ms = epoch ? -1 : 20000,
        .subscribed_topic_names = epoch ? NULL : (struct slice *)(uintptr_t)&topic_t,
        .subscribed_topic_names_n = !epoch,
        .topic_partitions = epoch ? NULL : &none};
}

static struct kask *send(struct kgroup_rig *r, struct consumer_group_heartbeat_request q)
{
    return kgroup_rig_ask(r, KAPI_consumer_group_heartbeat, 1, &q, NULL);
}

static const struct consumer_group_heartbeat_response *answer(const struct kask *a)
{
    assert_non_null(a->answer);
    return a->answer;
}

static const struct consumer_group_heartbeat_response *beat(struct kgroup_rig *r, const char *id,
                                                            int32_t epoch)
{
    return answer(send(r, beat_of(id, epoch)));
}

static const struct consumer_group_heartbeat_response *join_by_pattern(struct kgroup_rig *r,
                                                                       const char *id,
                                                                       const char *pattern)
{
    struct consumer_group_heartbeat_request q = beat_of(id, 0);
    q.subscribed_topic_names_n = 0;
    q.subscribed_topic_regex = slice_str(pattern);
    return answer(send(r, q));
}

static int32_t assigned(const struct consumer_group_heartbeat_response *a)
{
    assert_int_equal(a->error_code, KERR_NONE);
    assert_non_null(a->assignment);
    int32_t n = 0;
    for (int32_t i = 0; i < a->assignment->topic_partitions_n; i++) {
        n += a->assignment->topic_partitions[i].partitions_n;
    }
    return n;
}

static void assert_unchanged(const struct consumer_group_heartbeat_response *a)
{
    assert_int_equal(a->error_code, KERR_NONE);
    assert_null(a->assignment);
}

static struct kask *ask_describe(struct kgroup_rig *r)
{
    struct consumer_group_describe_request q = {&G, 1, false};
    return kgroup_rig_ask(r, KAPI_consumer_group_describe, 1, &q, NULL);
}

static const struct consumer_group_describe_response_group *describe(struct kgroup_rig *r)
{
    return ((const struct consumer_group_describe_response *)ask_describe(r)->answer)->groups;
}

static struct slice classic_state(struct kgroup_rig *r)
{
    struct describe_groups_request q = {&G, 1, false};
    const struct describe_groups_response *a =
        kgroup_rig_ask(r, KAPI_describe_groups, 5, &q, NULL)->answer;
    return a->groups->group_state;
}

static int16_t commit(struct kgroup_rig *r, int16_t version, const char *id, int32_t epoch)
{
    struct offset_commit_request_partition p = {.committed_offset = 7};
    struct offset_commit_request_topic t = {topic_t, {{1}}, &p, 1};
    struct offset_commit_request q = {G, epoch, slice_str(id), SLICE_NULL, -1, &t, 1};
    const struct offset_commit_response *a =
        kgroup_rig_ask(r, KAPI_offset_commit, version, &q, NULL)->answer;
    return a->topics->partitions->error_code;
}

static int64_t fetch(struct kgroup_rig *r, int16_t version, uint8_t topic_id)
{
    struct offset_fetch_request_topic t = {topic_t, {{topic_id}}, &(int32_t){0}, 1};
    struct offset_fetch_request_group g = {G, SLICE_NULL, -1, &t, 1};
    struct offset_fetch_request q = {.groups = &g, .groups_n = 1};
    const struct offset_fetch_response *a =
        kgroup_rig_ask(r, KAPI_offset_fetch, version, &q, NULL)->answer;
    return a->groups->topics->partitions->committed_offset;
}

// Returns the numbers of the keys in the log from `from` on, with a '-' before a tombstone's.
static const char *keys_since(const struct kgroup_rig *r, size_t from)
{
    static char text[256];
    size_t n = 0;
    struct slice log = slice_skip(buf_slice(&r->logs[partition_of_g()]), from);
    text[0] = '\0';
    for (struct kbatch b; kbatch_next(&log, &b) == ERR_OK;) {
        for (struct kin in = kin_of(b.records); kin_left(&in);) {
            struct krecord x;
            krecord_next(&in, &x);
            n += (size_t)snprintf(text + n, sizeof(text) - n, "%s%s%d", n ? " " : "",
                                  x.value.p ? "" : "-", be16_get(x.key.p));
        }
    }
    return text;
}

static size_t log_bytes(const struct kgroup_rig *r)
{
    return r->logs[partition_of_g()].n;
}

// ---- writes

static void test_a_response_waits_for_what_it_shows(void **state)
{
    struct kgroup_rig *r = *state;
    r->hold_writes = true;
    struct kask *a = send(r, beat_of("a", 0)), *shown = ask_describe(r);
    struct kask *b = send(r, beat_of("b", 0)), *c = send(r, beat_of("c", 0));
    assert_int_equal(r->writes_n, 1);
    assert_int_equal(r->asks_open, 4);
    kgroup_rig_written(r, KERR_NONE);
    assert_int_equal(assigned(answer(a)), 4);
    assert_non_null(shown->answer);
    assert_null(b->answer);
    kgroup_rig_written(r, KERR_NONE); // one batch for both
    assert_int_equal(answer(b)->member_epoch, 3);
    assert_int_equal(answer(c)->member_epoch, 4);
    assert_int_equal(r->writes_n, 0);
}

static void test_a_failed_write_takes_its_successors_back(void **state)
{
    struct kgroup_rig *r = *state;
    beat(r, "a", 0);
    r->hold_writes = true;
    struct kask *b = send(r, beat_of("b", 0)), *c = send(r, beat_of("c", 0));
    kgroup_rig_written(r, KERR_NOT_ENOUGH_REPLICAS);
    assert_int_equal(answer(b)->error_code, KERR_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(answer(c)->error_code, KERR_NOT_COORDINATOR);
    assert_int_equal(kgroup_stats(r->c).reloads, 1);
    assert_int_equal(r->writes_n, 0);
    // What was loaded may not be committed, so the first response waits for a write.
    struct kask *a = send(r, beat_of("a", 2));
    assert_null(a->answer);
    kgroup_rig_written(r, KERR_NONE);
    assert_int_equal(answer(a)->member_epoch, 2);
    assert_int_equal(describe(r)->members_n, 1);
}

static void test_nothing_changes_without_enough_replicas(void **state)
{
    struct kgroup_rig *r = *state;
    beat(r, "a", 0);
    beat(r, "b", 0);
    size_t bytes = log_bytes(r), most = r->batch_max;
    r->batch_max = 0;
    for (int i = 0; i < 10; i++) {
        assert_int_equal(beat(r, "b", 3)->error_code, KERR_COORDINATOR_NOT_AVAILABLE);
        kgroup_rig_pass(r, 10000);
    }
    assert_int_equal(log_bytes(r), bytes);
    r->batch_max = most;
    kgroup_rig_pass(r, 1000); // a has been silent
    assert_int_equal(assigned(beat(r, "b", 3)), 4);
    assert_int_equal(r->reloads, 0);
}

static void test_records_have_the_order_that_kafka_needs(void **state)
{
    struct kgroup_rig *r = *state;
    join_by_pattern(r, "a", "t");
    kgroup_rig_pass(r, 100);
    beat(r, "a", 1);
    beat(r, "a", -1);
    assert_string_equal(keys_since(r, 0), "-2 5 8 16 3 7 6 8 -8 -7 -5 -16 3 6");
    size_t bytes = log_bytes(r);
    kgroup_rig_ask(r, KAPI_delete_groups, 3, &(struct delete_groups_request){&G, 1}, NULL);
    assert_string_equal(keys_since(r, bytes), "-6 -4 -3");
    assert_int_equal(r->c->groups.n + r->c->members_bytes + r->c->offsets_bytes, 0);
}

static void test_a_member_record_says_that_it_is_not_classic(void **state)
{
    struct kgroup_rig *r = *state;
    beat(r, "a", 0);
    struct slice log = buf_slice(&r->logs[partition_of_g()]);
    struct kbatch b;
    assert_int_equal(kbatch_next(&log, &b), ERR_OK);
    struct kin in = kin_of(b.records);
    struct krecord x;
    krecord_next(&in, &x);
    krecord_next(&in, &x);
    assert_int_equal(be16_get(x.key.p), 5);
    assert_memory_equal(x.value.p + x.value.n - 4, "\1\0\1\0", 4); // tag 0 is null
}

// ---- lost responses

// The member says that it owns these partitions of t.
static const struct consumer_group_heartbeat_response *report(struct kgroup_rig *r, const char *id,
                                                              int32_t epoch, int32_t *indexes,
                                                              int32_t n)
{
    struct consumer_group_heartbeat_request q = beat_of(id, epoch);
    q.topic_partitions =
        &(struct consumer_group_heartbeat_request_topic_partition){{{1}}, indexes, n};
    q.topic_partitions_n = 1;
    return answer(send(r, q));
}

// After a timeout, librdkafka goes on with the fields that it would have sent anyway.
static void test_an_assignment_is_repeated_until_it_is_confirmed(void **state)
{
    struct kgroup_rig *r = *state;
    r->config.default_assignor = KGROUP_RANGE;
    beat(r, "a", 0);
    assert_null(report(r, "a", 2, (int32_t[]){0, 1, 2, 3}, 4)->assignment);
    assert_null(beat(r, "a", 2)->assignment);
    beat(r, "b", 0);
    assert_null(beat(r, "b", 3)->assignment);
    for (int lost = 0; lost < 3; lost++) {
        assert_int_equal(assigned(beat(r, "a", 2)), 2);
    }
    assert_null(report(r, "a", 2, (int32_t[]){0, 1}, 2)->assignment);
    for (int lost = 0; lost < 3; lost++) {
        assert_int_equal(assigned(beat(r, "b", 3)), 2);
    }
    kgroup_rig_reload(r);
    assert_int_equal(assigned(beat(r, "b", 3)), 2);
    assert_null(report(r, "b", 3, (int32_t[]){2, 3}, 2)->assignment);
    assert_null(beat(r, "b", 3)->assignment);
}

// A member that uses a new epoch has got the response that had it, and so the assignment.
static void test_a_new_epoch_confirms_the_assignment_that_came_with_it(void **state)
{
    struct kgroup_rig *r = *state;
    assert_int_equal(assigned(beat(r, "a", 0)), 4);
    assert_unchanged(beat(r, "a", 2));
    beat(r, "b", 0);
    assert_int_equal(assigned(beat(r, "a", 2)), 2);
    assert_int_equal(assigned(beat(r, "a", 2)), 2); // it keeps its epoch until it has given up two
}

// ---- time

// Nobody consumes the partitions meanwhile. With the usual interval that would take 5 s.
static void test_released_partitions_have_a_new_owner_within_500_ms(void **state)
{
    struct kgroup_rig *r = *state;
    r->config.default_assignor = KGROUP_RANGE;
    beat(r, "a", 0);
    int32_t pause_ms = beat(r, "b", 0)->heartbeat_interval_ms;
    assert_int_equal(assigned(beat(r, "a", 2)), 2);
    report(r, "a", 2, (int32_t[]){0, 1}, 2);
    assert_in_range(pause_ms, 1, 500);
    kgroup_rig_pass(r, pause_ms);
    const struct consumer_group_heartbeat_response *a = beat(r, "b", 3);
    assert_int_equal(assigned(a), 2);
    assert_int_equal(a->heartbeat_interval_ms, 5000);
}

static void test_a_member_that_keeps_partitions_is_removed(void **state)
{
    struct kgroup_rig *r = *state;
    beat(r, "a", 0);
    assert_true(beat(r, "b", 0)->heartbeat_interval_ms < 5000);
    assert_int_equal(assigned(beat(r, "a", 2)), 2);
    kgroup_rig_reload(r);
    kgroup_rig_pass(r, 19000);
    assert_int_equal(beat(r, "a", 2)->error_code, KERR_NONE);
    assert_int_equal(assigned(beat(r, "b", 3)), 0);
    kgroup_rig_pass(r, 1000);
    assert_int_equal(beat(r, "a", 2)->error_code, KERR_UNKNOWN_MEMBER_ID);
    const struct consumer_group_heartbeat_response *b = beat(r, "b", 3);
    assert_int_equal(assigned(b), 4);
    assert_int_equal(b->heartbeat_interval_ms, 5000);
}

static void test_members_that_expire_together_cost_one_epoch(void **state)
{
    struct kgroup_rig *r = *state;
    beat(r, "a", 0);
    beat(r, "b", 0);
    beat(r, "c", 0);
    assert_int_equal(kgroup_stats(r->c).consumer.reconciling, 1);
    kgroup_rig_pass(r, 45000);
    assert_int_equal(kgroup_stats(r->c).consumer.empty, 1);
    assert_int_equal(describe(r)->group_epoch, 5);
}

static void test_targets_keep_their_interval(void **state)
{
    struct kgroup_rig *r = *state;
    r->config.consumer.assignment_ms = 1000;
    assert_int_equal(beat(r, "a", 0)->member_epoch, 2);
    assert_int_equal(beat(r, "b", 0)->member_epoch, 2);
    assert_true(slice_eq_str(describe(r)->group_state, "Assigning"));
    kgroup_rig_pass(r, 1000);
    assert_int_equal(beat(r, "b", 2)->member_epoch, 3);
}

static void test_offsets_expire_after_the_last_member(void **state)
{
    struct kgroup_rig *r = *state;
    r->config.consumer.session_ms = 2 * r->set.retention_ms;
    beat(r, "a", 0);
    assert_int_equal(commit(r, 9, "a", 2), KERR_NONE);
    kgroup_rig_pass(r, r->set.retention_ms * 3 / 2);
    beat(r, "a", -1);
    kgroup_rig_reload(r);
    kgroup_rig_pass(r, r->set.retention_ms / 2);
    assert_int_equal(fetch(r, 9, 0), 7);
    kgroup_rig_pass(r, r->set.retention_ms);
    assert_int_equal(fetch(r, 9, 0), -1);
    assert_int_equal(r->c->groups.n, 0);
}

static void test_offsets_outlast_members_that_expire_at_a_search(void **state)
{
    struct kgroup_rig *r = *state;
    r->config.consumer.session_ms = 2 * r->set.retention_ms;
    beat(r, "a", 0);
    assert_int_equal(commit(r, 9, "a", 2), KERR_NONE);
    kgroup_rig_pass(r, r->config.consumer.session_ms - 1);
    r->c->expiry_next = partition_of_g();
    r->now = mono_add_ms(r->now, 2);
    ktimers_set(&r->c->frame.timers, &r->c->expiry, r->now);
    kgroup_rig_step(r, (struct kcoord_event){.type = KCOORD_TICK});
    assert_int_equal(describe(r)->members_n, 0);
    assert_int_equal(fetch(r, 9, 0), 7);
}

static void test_offsets_of_a_subscribed_topic_without_an_id_stay(void **state)
{
    struct kgroup_rig *r = *state;
    r->config.consumer.session_ms = 2 * r->set.retention_ms;
    kgroup_rig_topic(r, "t", 0, 4);
    assert_int_equal(commit(r, 9, "", -1), KERR_NONE);
    assert_int_equal(assigned(beat(r, "a", 0)), 0);
    kgroup_rig_pass(r, r->set.retention_ms * 3 / 2);
    assert_int_equal(fetch(r, 9, 0), 7);
    kgroup_rig_topic(r, "t", 1, 4);
    assert_int_equal(assigned(beat(r, "a", 2)), 4);
    assert_int_equal(fetch(r, 10, 1), 7);
}

// ---- offsets

static void test_a_transaction_commits_in_a_member_epoch(void **state)
{
    struct kgroup_rig *r = *state;
    beat(r, "a", 0);
    r->in_txn = true;
    assert_int_equal(commit(r, 10, "a", 3), KERR_STALE_MEMBER_EPOCH);
    assert_int_equal(commit(r, 9, "a", 1), KERR_ILLEGAL_GENERATION);
    assert_int_equal(commit(r, 9, "x", 2), KERR_UNKNOWN_MEMBER_ID);
    assert_int_equal(commit(r, 9, "", -1), KERR_NONE);
    assert_int_equal(commit(r, 9, "a", 2), KERR_NONE);
    assert_int_equal(fetch(r, 9, 0), -1);
    kgroup_rig_step(
        r, (struct kcoord_event){KCOORD_TXN_ENDED, .partition = partition_of_g(), .commit = true});
    assert_int_equal(fetch(r, 9, 0), 7);
}

static int16_t version_of_value(const struct kgroup_rig *r, size_t from)
{
    struct slice log = slice_skip(buf_slice(&r->logs[partition_of_g()]), from);
    struct kbatch b;
    assert_int_equal(kbatch_next(&log, &b), ERR_OK);
    struct kin in = kin_of(b.records);
    struct krecord x;
    krecord_next(&in, &x);
    return (int16_t)be16_get(x.value.p);
}

static void test_an_offset_is_not_of_a_later_topic(void **state)
{
    struct kgroup_rig *r = *state;
    r->features.levels[KFEATURE_GROUP] = 0;
    commit(r, 10, "", -1);
    assert_int_equal(version_of_value(r, 0), 3);
    r->features.levels[KFEATURE_GROUP] = 1;
    size_t bytes = log_bytes(r);
    commit(r, 10, "", -1);
    assert_int_equal(version_of_value(r, bytes), 4);
    kgroup_rig_reload(r);
    assert_int_equal(fetch(r, 10, 1), 7);
    assert_int_equal(fetch(r, 10, 2), -1);
}

// ---- patterns

static void add_topics(struct kgroup_rig *r, const char *prefix, int n)
{
    for (int i = 0; i < n; i++) {
        char name[32];
        snprintf(name, sizeof(name), "%s-%d", prefix, i);
        struct kcoord_event ev = {KCOORD_TOPIC, .topic = slice_str(name), .partitions = 1};
        memcpy(ev.topic_id.bytes, name, strlen(name));
        kgroup_rig_step(r, ev);
    }
}

static void test_a_pattern_finds_what_its_user_may_describe(void **state)
{
    struct kgroup_rig *r = *state;
    add_topics(r, "x", 2);
    add_topics(r, "xsecret", 3);
    r->hidden = "xsecret";
    assert_int_equal(assigned(join_by_pattern(r, "a", "x.*")), 0);
    kgroup_rig_pass(r, 100);
    assert_int_equal(assigned(beat(r, "a", 1)), 2);
    r->hidden = NULL;
    add_topics(r, "xnew", 1);
    assert_unchanged(beat(r, "a", 2));
    kgroup_rig_pass(r, 100);
    assert_int_equal(assigned(beat(r, "a", 2)), 3);
    for (int64_t ms = 0; ms < r->set.pattern_refresh_ms; ms += 5000) {
        assert_unchanged(beat(r, "a", 3));
        kgroup_rig_pass(r, 5000);
    }
    beat(r, "a", 3);
    kgroup_rig_pass(r, 100);
    assert_int_equal(assigned(beat(r, "a", 3)), 6);
}

static void test_searches_take_turns(void **state)
{
    struct kgroup_rig *r = *state;
    add_topics(r, "many", 100000);
    join_by_pattern(r, "a", ".*99999");
    join_by_pattern(r, "b", "t");
    int turns = 0;
    while (!TAILQ_EMPTY(&r->c->searches)) {
        kgroup_rig_pass(r, 2);
        turns++;
    }
    assert_in_range(turns, 20, 200);
    assert_int_equal(assigned(beat(r, "a", 1)), 1);
    assert_int_equal(assigned(beat(r, "b", 1)), 4);
    add_topics(r, "99999", 1); // only the new topic is tried
    beat(r, "a", 3);
    kgroup_rig_pass(r, 2);
    assert_true(TAILQ_EMPTY(&r->c->searches));

    join_by_pattern(r, "c", ".*");
    kgroup_rig_pass(r, 1000);
    assert_non_null(strstr(r->said, "max.message.bytes"));
    assert_int_equal(beat(r, "c", 3)->error_code, KERR_INVALID_REGULAR_EXPRESSION);
    assert_int_equal(r->reloads, 0);
}

// These patterns are short and compile to almost nothing, but reading one takes a whole turn.
static void test_reading_a_pattern_counts_for_the_turn(void **state)
{
    struct kgroup_rig *r = *state;
    const char *ids[] = {"a", "b", "c"};
    for (int i = 0; i < 3; i++) {
        struct buf text = {0};
        for (int k = 0; k < 20; k++) {
            buf_fmt(&text, "((a{1000}){16}){0}");
        }
        buf_fmt(&text, "%d%c", i, 0);
        assert_int_equal(join_by_pattern(r, ids[i], (const char *)text.p)->error_code, KERR_NONE);
        buf_fini(&text);
    }
    int turns = 0;
    for (; !TAILQ_EMPTY(&r->c->searches); turns++) {
        kgroup_rig_pass(r, 2);
    }
    assert_int_equal(turns, 3);
}

// ---- sizes

static void test_a_join_costs_what_it_changes(void **state)
{
    enum { MEMBERS = 1000 };
    struct kgroup_rig *r = *state;
    kgroup_rig_topic(r, "t", 1, 10 * MEMBERS);
    r->config.consumer.assignment_ms = 1000;
    char id[16];
    for (int round = 0; round < 3; round++) { // each join says that the member owns nothing
        for (int i = 0; i < MEMBERS; i++) {
            snprintf(id, sizeof(id), "%d", i);
            struct kask *a = send(r, beat_of(id, 0));
            assert_true(round < 2 || assigned(answer(a)) == 10);
            kgroup_rig_drop(r, &a);
        }
        kgroup_rig_pass(r, 1000);
    }
    assert_true(slice_eq_str(describe(r)->group_state, "Stable"));
    size_t bytes = log_bytes(r);
    assert_unchanged(beat(r, "7", describe(r)->group_epoch));
    assert_int_equal(log_bytes(r), bytes);
    beat(r, "new", 0);
    assert_string_equal(keys_since(r, bytes), "5 3 7 7 7 7 7 7 7 7 7 7 6 8");
}

static void test_large_changes_take_several_batches(void **state)
{
    struct kgroup_rig *r = *state;
    r->batch_max = 1000;
    r->config.consumer.assignment_ms = 1000;
    char id[16];
    for (int i = 0; i < 100; i++) {
        snprintf(id, sizeof(id), "%d", i);
        beat(r, id, 0);
    }
    kgroup_rig_pass(r, 1000);
    r->hold_writes = true;
    struct kask *a = send(r, beat_of("last", 0));
    int batches = 0;
    for (; r->writes_n; batches++) {
        assert_null(a->answer);
        assert_true(r->writes[0].batch.n <= r->batch_max);
        kgroup_rig_written(r, KERR_NONE);
    }
    assert_true(batches > 1);
    assert_int_equal(answer(a)->error_code, KERR_NONE);
}

static void test_what_exceeds_a_limit_is_not_written(void **state)
{
    struct kgroup_rig *r = *state;
    struct consumer_group_heartbeat_request q = beat_of("a", 0);
    q.subscribed_topic_names_n = KLIMIT_MEMBER_TOPICS + 1;
    q.subscribed_topic_names = mem_zalloc((size_t)q.subscribed_topic_names_n * sizeof(topic_t));
    assert_int_equal(answer(send(r, q))->error_code, KERR_INVALID_REQUEST);
    r->batch_max = 10000;
    q.subscribed_topic_names_n = 10000;
    assert_int_equal(answer(send(r, q))->error_code, KERR_INVALID_REQUEST);
    mem_free(q.subscribed_topic_names);
    assert_int_equal(log_bytes(r) + r->c->groups.n, 0);

    kgroup_rig_topic(r, "t", 1, 2000); // they do not fit into one member's record
    assert_int_equal(assigned(beat(r, "a", 0)), 0);
    assert_non_null(strstr(r->said, "max.message.bytes"));
    assert_int_equal(assigned(beat(r, "b", 0)), 1000);
    kgroup_rig_topic(r, "t", 1, 1000000);
    assert_unchanged(beat(r, "b", 3));
    assert_non_null(strstr(r->said, "GROUP_MEMBERS_BYTES"));
    assert_true(slice_eq_str(describe(r)->group_state, "Assigning"));

    r->c->members_bytes += KLIMIT_MEMBERS_BYTES;
    struct kcoord_request join = {KAPI_consumer_group_heartbeat, 1, .msg = &q};
    struct kcoord_out out;
    q = beat_of("c", 0);
    kgroup_step(r->c, &(struct kcoord_event){KCOORD_REQUEST, r->now, .request = &join}, &out);
    r->c->members_bytes -= KLIMIT_MEMBERS_BYTES;
    const struct consumer_group_heartbeat_response *a = out.actions[out.n - 1].respond.msg;
    assert_int_equal(a->error_code, KERR_COORDINATOR_NOT_AVAILABLE);
}

// ---- both protocols

static void run_classic(struct kgroup_rig *r, struct assignee *m, int requests)
{
    static const struct assignee_topic t = {"t", {{1}}, 4};
    if (!m->group) {
        *m = (struct assignee){"g", m->instance, &t, 1, 30000, 1, .protocol = ASSIGNEE_COOPERATIVE};
    }
    for (int i = 0; i < requests; i++) {
        struct arena mem = {0};
        struct assignee_request q = assignee_ask(m, &mem, r->now.ns / 1000000);
        struct kask *a = kgroup_rig_ask(r, q.key, q.version, q.msg, NULL);
        arena_fini(&mem);
        kgroup_rig_pass(r, 3000);
        assert_int_equal(assignee_take(m, q.key, a->answer), KERR_NONE);
    }
}

static void test_a_member_of_an_unknown_group_cannot_commit(void **state)
{
    assert_int_equal(commit(*state, 8, "a", 1), KERR_ILLEGAL_GENERATION);
    assert_int_equal(commit(*state, 9, "a", 1), KERR_GROUP_ID_NOT_FOUND);
}

static void test_a_classic_member_needs_no_subscription_to_get_an_id(void **state)
{
    struct kgroup_rig *r = *state;
    beat(r, "new", 0);
    struct join_group_request_protocol empty = {SLICE_LIT("range"), SLICE_LIT("")};
    struct join_group_request q = {.group_id = SLICE_LIT("g"),
                                   .session_timeout_ms = 30000,
                                   .rebalance_timeout_ms = 30000,
                                   .member_id = SLICE_LIT(""),
                                   .protocol_type = SLICE_LIT("consumer"),
                                   .protocols = &empty,
                                   .protocols_n = 1};
    const struct join_group_response *a = kgroup_rig_ask(r, KAPI_join_group, 9, &q, NULL)->answer;
    assert_int_equal(a->error_code, KERR_MEMBER_ID_REQUIRED);
    q.member_id = a->member_id;
    a = kgroup_rig_ask(r, KAPI_join_group, 9, &q, NULL)->answer;
    assert_int_equal(a->error_code, KERR_INCONSISTENT_GROUP_PROTOCOL);
}

static void test_a_downgraded_group_rebalances_after_a_load(void **state)
{
    struct kgroup_rig *r = *state;
    struct assignee old = {0};
    run_classic(r, &old, 3);
    size_t bytes = log_bytes(r);
    beat(r, "new", 0);
    assert_string_equal(keys_since(r, bytes), "-2 5 3 7 6 8 5 3 7 7 6 8");
    run_classic(r, &old, 5);
    assert_int_equal(__builtin_popcountll(old.owned), 2);
    bytes = log_bytes(r);
    beat(r, "new", -1);
    assert_string_equal(keys_since(r, bytes), "-8 -7 -5 -8 -7 -6 -5 -4 -3 2");
    kgroup_rig_reload(r);
    assert_true(slice_eq_str(classic_state(r), "PreparingRebalance"));
    run_classic(r, &old, 3);
    assert_int_equal(old.owned, 15);
}

static void test_the_policy_and_the_feature_decide(void **state)
{
    struct kgroup_rig *r = *state;
    struct assignee old = {0};
    run_classic(r, &old, 3);
    r->config.migration = KGROUP_MIGRATION_DOWNGRADE;
    assert_int_equal(beat(r, "new", 0)->error_code, KERR_GROUP_ID_NOT_FOUND);
    r->config.migration = KGROUP_MIGRATION_UPGRADE;
    beat(r, "new", 0);
    run_classic(r, &old, 5);
    beat(r, "new", -1);
    run_classic(r, &old, 3);
    assert_int_equal(old.owned, 15);
    assert_int_equal(describe(r)->members_n, 1);

    r->features.levels[KFEATURE_GROUP] = 0;
    assert_int_equal(beat(r, "new", 0)->error_code, KERR_UNSUPPORTED_VERSION);
    assert_int_equal(describe(r)->error_code, KERR_UNSUPPORTED_VERSION);
    kgroup_rig_step(r, (struct kcoord_event){.type = KCOORD_FEATURES});
    run_classic(r, &old, 3);
    assert_true(slice_eq_str(classic_state(r), "Stable"));
    assert_int_equal(old.owned, 15);
}

static void test_static_members_change_the_protocol_and_all_is_assigned(void **state)
{
    struct kgroup_rig *r = *state;
    struct assignee old = {.instance = "one"}, successor = {.instance = "one"};
    run_classic(r, &old, 3);
    kgroup_rig_topic(r, "t", 1, 6); // the leader has not noticed
    struct consumer_group_heartbeat_request q = beat_of("new", 0);
    q.instance_id = SLICE_LIT("one");
    assert_int_equal(assigned(answer(send(r, q))), 6);
    run_classic(r, &successor, 4);
    assert_true(slice_eq_str(classic_state(r), "Stable"));
    assert_int_equal(successor.plan_n, 1); // it knows that it leads
}

// The clients know the topic, but the coordinator does not, or it has no id yet.
static void test_an_upgrade_waits_for_the_topics_of_the_members(void **state)
{
    struct kgroup_rig *r = *state;
    struct assignee old = {0};
    kgroup_rig_topic(r, "t", 0, 4);
    run_classic(r, &old, 3);
    assert_int_equal(beat(r, "new", 0)->error_code, KERR_COORDINATOR_NOT_AVAILABLE);
    assert_true(slice_eq_str(classic_state(r), "Stable"));
    kgroup_rig_topic(r, "t", 1, 4);
    assert_int_equal(assigned(beat(r, "new", 0)), 0);
    assert_int_equal(old.owned, 15);
}

static void test_an_upgrade_does_not_wait_for_an_old_claim(void **state)
{
    struct kgroup_rig *r = *state;
    struct assignee old = {0};
    run_classic(r, &old, 3);
    kgroup_rig_topic(r, "t", 1, 0);
    old.subscribed = 0;
    assignee_rejoin(&old);
    run_classic(r, &old, 2); // it has claimed the deleted topic, and has got nothing
    assert_int_equal(beat(r, "new", 0)->error_code, KERR_COORDINATOR_NOT_AVAILABLE);
    assert_true(slice_eq_str(classic_state(r), "PreparingRebalance"));
    run_classic(r, &old, 4);
    assert_int_equal(beat(r, "new", 0)->error_code, KERR_NONE);
}

// The group has moved to a coordinator whose metadata is older.
static void test_a_classic_member_keeps_an_unknown_topic_until_it_gives_it_up(void **state)
{
    struct kgroup_rig *r = *state;
    struct assignee old = {0};
    run_classic(r, &old, 3);
    beat(r, "new", 0);
    kgroup_rig_topic(r, "t", 0, 4);
    run_classic(r, &old, 2);
    kgroup_rig_topic(r, "t", 1, 4);
    assert_int_equal(old.owned, 15);
    assert_int_equal(assigned(beat(r, "new", 0)), 0);
    run_classic(r, &old, 8);
    assert_int_equal(__builtin_popcountll(old.owned), 2);
    assert_int_equal(assigned(beat(r, "new", 0)), 2);
}

static void test_only_a_classic_record_is_left_without_the_feature(void **state)
{
    struct kgroup_rig *r = *state;
    for (int way = 0; way < 3; way++) {
        r->features.levels[KFEATURE_GROUP] = 1;
        assert_int_equal(commit(r, 10, "a", beat(r, "a", 0)->member_epoch), KERR_NONE);
        if (way) {
            beat(r, "a", -1);
        }
        size_t bytes = log_bytes(r);
        r->features.levels[KFEATURE_GROUP] = 0;
        if (way < 2) {
            kgroup_rig_step(r, (struct kcoord_event){.type = KCOORD_FEATURES});
        }
        const int64_t waits_ms[] = {r->config.consumer.session_ms, 0, r->set.retention_check_ms};
        kgroup_rig_pass(r, waits_ms[way]);
        assert_string_equal(keys_since(r, bytes), way ? "-6 -4 -3 2" : "-8 -7 -5 -6 -4 -3 2");
        kgroup_rig_reload(r);
        assert_true(slice_eq_str(classic_state(r), "Empty"));
        assert_int_equal(fetch(r, 9, 0), 7);
    }
}

// ---- earlier releases

// Compaction keeps the last record of each key, and later removes the tombstones too.
static void compact(struct kgroup_rig *r)
{
    struct krecord all[64];
    size_t n = 0;
    struct buf *log = &r->logs[partition_of_g()], next = {0};
    struct slice rest = buf_slice(log);
    for (struct kbatch b; kbatch_next(&rest, &b) == ERR_OK;) {
        for (struct kin in = kin_of(b.records); kin_left(&in); n++) {
            assert_true(n < sizeof(all) / sizeof(*all));
            krecord_next(&in, &all[n]);
            for (size_t i = 0; i < n; i++) {
                all[i].value = slice_eq(all[i].key, all[n].key) ? SLICE_NULL : all[i].value;
            }
        }
    }
    for (size_t i = 0; i < n; i++) {
        if (all[i].value.p) {
            struct kbatch_builder m;
            kbatch_begin(&m, &next, 0, 0);
            kbatch_put(&m, all[i].key, all[i].value, 0);
            kbatch_end(&m);
        }
    }
    buf_fini(log);
    *log = next;
}

// A coordinator of an earlier release skips the records of a consumer group. It writes the record
// of a classic group without members, or its tombstone. Then this release returns.
static void go_back(struct kgroup_rig *r, bool deletes)
{
    struct buf key = {0}, value = {0};
    kframe_encode(&key, &kmsg_group_metadata_key, 2, &(struct group_metadata_key){G});
    kframe_encode(&value, &kmsg_group_metadata_value, 3,
                  &(struct group_metadata_value){SLICE_LIT("consumer"), .generation = 2});
    struct kbatch_builder m;
    kbatch_begin(&m, &r->logs[partition_of_g()], 0, 0);
    kbatch_put(&m, buf_slice(&key), deletes ? SLICE_NULL : buf_slice(&value), 0);
    kbatch_end(&m);
    buf_fini(&key);
    buf_fini(&value);
    kgroup_rig_reload(r);
}

static void test_replaced_members_do_not_return_after_an_upgrade(void **state)
{
    struct kgroup_rig *r = *state;
    beat(r, "former", 0);
    go_back(r, false);
    assert_true(slice_eq_str(classic_state(r), "Empty"));
    size_t bytes = log_bytes(r);
    assert_int_equal(assigned(beat(r, "new", 0)), 4);
    assert_string_equal(keys_since(r, bytes), "-2 -8 -7 -6 -5 -4 -3 5 3 7 6 8");
    compact(r);
    kgroup_rig_reload(r);
    assert_int_equal(describe(r)->members_n, 1);
    kgroup_check_owners(r->c);
}

static void test_replaced_members_end_with_their_group(void **state)
{
    enum { BY_REQUEST, BY_EXPIRY, BY_EARLIER_RELEASE, THE_SAME_WITHOUT_REPLICAS, WAYS };
    struct kgroup_rig *r = *state;
    size_t most = r->batch_max;
    for (int way = 0; way < WAYS; way++) {
        beat(r, "former", 0);
        r->batch_max = way == THE_SAME_WITHOUT_REPLICAS ? 0 : most;
        go_back(r, way >= BY_EARLIER_RELEASE);
        r->batch_max = most;
        assert_int_equal(describe(r)->error_code, KERR_GROUP_ID_NOT_FOUND);
        if (way == BY_REQUEST) {
            kgroup_rig_ask(r, KAPI_delete_groups, 2, &(struct delete_groups_request){&G, 1}, NULL);
        } else if (way != BY_EARLIER_RELEASE) {
            kgroup_rig_pass(r, 2 * r->set.retention_check_ms);
        }
        compact(r);
        assert_int_equal(log_bytes(r), 0);
        assert_int_equal(r->c->groups.n + r->c->offsets_bytes, 0);
    }
}

// Kafka's loader fails on a consumer group's tombstone while the group is classic.
static void test_a_later_classic_record_replaces_a_consumer_group(void **state)
{
    struct kgroup_rig *r = *state;
    struct assignee old = {0};
    beat(r, "former", 0);
    size_t bytes = log_bytes(r);
    go_back(r, false);
    run_classic(r, &old, 3);
    assert_string_equal(keys_since(r, bytes), "2 2");
    compact(r);
    kgroup_rig_reload(r);
    assert_true(slice_eq_str(classic_state(r), "Stable"));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_a_response_waits_for_what_it_shows),
        TEST(test_a_failed_write_takes_its_successors_back),
        TEST(test_nothing_changes_without_enough_replicas),
        TEST(test_records_have_the_order_that_kafka_needs),
        TEST(test_a_member_record_says_that_it_is_not_classic),
        TEST(test_an_assignment_is_repeated_until_it_is_confirmed),
        TEST(test_a_new_epoch_confirms_the_assignment_that_came_with_it),
        TEST(test_released_partitions_have_a_new_owner_within_500_ms),
        TEST(test_a_member_that_keeps_partitions_is_removed),
        TEST(test_members_that_expire_together_cost_one_epoch),
        TEST(test_targets_keep_their_interval),
        TEST(test_offsets_expire_after_the_last_member),
        TEST(test_offsets_outlast_members_that_expire_at_a_search),
        TEST(test_offsets_of_a_subscribed_topic_without_an_id_stay),
        TEST(test_a_transaction_commits_in_a_member_epoch),
        TEST(test_an_offset_is_not_of_a_later_topic),
        TEST(test_a_pattern_finds_what_its_user_may_describe),
        TEST(test_searches_take_turns),
        TEST(test_reading_a_pattern_counts_for_the_turn),
        TEST(test_a_join_costs_what_it_changes),
        TEST(test_large_changes_take_several_batches),
        TEST(test_what_exceeds_a_limit_is_not_written),
        TEST(test_a_member_of_an_unknown_group_cannot_commit),
        TEST(test_a_classic_member_needs_no_subscription_to_get_an_id),
        TEST(test_a_downgraded_group_rebalances_after_a_load),
        TEST(test_the_policy_and_the_feature_decide),
        TEST(test_static_members_change_the_protocol_and_all_is_assigned),
        TEST(test_an_upgrade_waits_for_the_topics_of_the_members),
        TEST(test_an_upgrade_does_not_wait_for_an_old_claim),
        TEST(test_a_classic_member_keeps_an_unknown_topic_until_it_gives_it_up),
        TEST(test_only_a_classic_record_is_left_without_the_feature),
        TEST(test_replaced_members_do_not_return_after_an_upgrade),
        TEST(test_replaced_members_end_with_their_group),
        TEST(test_a_later_classic_record_replaces_a_consumer_group),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
