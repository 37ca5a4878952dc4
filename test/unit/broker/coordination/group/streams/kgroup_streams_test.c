// SPDX-License-Identifier: Apache-2.0
//
// Streams groups: requests, responses and records, step by step.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/coordination/group/coord.h"
#include "broker/limits.h"
#include "test/support/kgroup_rig.h"
#include "test/support/ktopology_text.h"

#define G        SLICE_LIT("g")
#define request  streams_group_heartbeat_request
#define response streams_group_heartbeat_response

static struct kgroup_rig rig;
static struct arena mem;
static size_t log_seen;

static int setup(void **state)
{
    (void)state;
    kgroup_rig_open(&rig, NULL);
    rig.config.streams.assignment_ms = 0;
    kgroup_rig_topic(&rig, "in", 1, 2);
    kgroup_rig_topic(&rig, "log", 2, 2);
    log_seen = 0;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    kgroup_rig_close(&rig);
    arena_fini(&mem);
    return 0;
}

// A member's process is the first letter of its id. `owned` may be NULL.
static struct request *request_of(const char *id, int32_t epoch, const char *owned)
{
    struct request *q = arena_alloc(&mem, sizeof(*q));
    *q = (struct request){G, slice_str(id), epoch, .rebalance_timeout_ms = -1};
    if (owned || !epoch) {
        kassignment_report(kassignment_of_text(owned ? owned : "", &mem), q);
    }
    if (!epoch) {
        q->rebalance_timeout_ms = 20000;
        q->process_id = slice_of(id, 1);
        q->topology = ktopology_of_text("in +log", &mem);
    }
    return q;
}

static const struct response *ask(const struct request *q)
{
    return kgroup_rig_ask(&rig, KAPI_streams_group_heartbeat, 1, q, NULL)->answer;
}

// The error, or the epoch with the tasks in brackets and each status after an exclamation mark.
static const char *text_of(const struct response *a)
{
    const char *text =
        a->error_code ? kerr_name(a->error_code) : arena_fmt(&mem, "%d", a->member_epoch);
    struct streams_assignment tasks = kassignment_of_response(a);
    assert_non_null(a->status);
    assert_int_equal(!a->active_tasks + !a->standby_tasks + !a->warmup_tasks,
                     a->active_tasks ? 0 : 3);
    text =
        a->active_tasks ? arena_fmt(&mem, "%s [%s]", text, kassignment_text(&tasks, &mem)) : text;
    for (int32_t i = 0; i < a->status_n; i++) {
        text = arena_fmt(&mem, "%s !%d", text, a->status[i].status_code);
    }
    return text;
}

#define EXPECT(q, text)              assert_string_equal(text_of(ask(q)), text)
#define BEAT(id, epoch, owned, text) EXPECT(request_of(id, epoch, owned), text)

static struct buf *log_of(void)
{
    return &rig.logs[ktext_partition(G, KGROUP_RIG_PARTS)];
}

// The numbers of the keys since the last call. A tombstone has a minus.
static const char *new_keys(void)
{
    const char *text = "";
    struct slice rest = slice_skip(buf_slice(log_of()), log_seen);
    for (struct kbatch b; kbatch_next(&rest, &b) == ERR_OK;) {
        for (struct kin in = kin_of(b.records); kin_left(&in);) {
            struct krecord record;
            krecord_next(&in, &record);
            text = arena_fmt(&mem, "%s%s%s%d", text, *text ? " " : "", record.value.p ? "" : "-",
                             record.key.p[1]);
        }
    }
    log_seen = log_of()->n;
    return text;
}

static const char *state(void)
{
    const struct kgroup *g = kgroup_find(rig.c, G);
    return g ? arena_fmt(&mem, "%s %s", kgroup_ops(g)->name, kgroup_ops(g)->state_name(g)) : "none";
}

static int16_t commit(const char *id, int32_t epoch, const char *topic, int32_t partition,
                      int16_t version)
{
    struct offset_commit_request_partition p = {.partition_index = partition,
                                                .committed_offset = 7};
    struct offset_commit_request_topic t = {slice_str(topic), {{0}}, &p, 1};
    struct offset_commit_request q = {G, epoch, slice_str(id), SLICE_NULL, -1, &t, 1};
    const struct offset_commit_response *a =
        kgroup_rig_ask(&rig, KAPI_offset_commit, version, &q, NULL)->answer;
    return a->topics[0].partitions[0].error_code;
}

static int16_t delete_group(void)
{
    const struct delete_groups_response *a =
        kgroup_rig_ask(&rig, KAPI_delete_groups, 2, &(struct delete_groups_request){&G, 1}, NULL)
            ->answer;
    return a->results[0].error_code;
}

static int16_t join_classic(void)
{
    struct join_group_request_protocol protocol = {SLICE_LIT("stream"), SLICE_LIT("")};
    struct join_group_request q = {.group_id = G,
                                   .session_timeout_ms = 10000,
                                   .rebalance_timeout_ms = 10000,
                                   .member_id = SLICE_LIT(""),
                                   .protocol_type = SLICE_LIT("consumer"),
                                   .protocols = &protocol,
                                   .protocols_n = 1};
    struct kask *a = kgroup_rig_ask(&rig, KAPI_join_group, 3, &q, NULL);
    kgroup_rig_pass(&rig, 4000);
    return ((const struct join_group_response *)a->answer)->error_code;
}

// ---- members

static void test_the_life_of_a_group_in_records(void **unused)
{
    (void)unused;
    rig.config.initial_delay_ms = 3000;
    const struct response *a = ask(request_of("a", 0, NULL));
    assert_string_equal(text_of(a), "1 [] !5");
    assert_int_equal(a->heartbeat_interval_ms, 3000);
    assert_string_equal(new_keys(), "-2 19 23 17 22");
    assert_string_equal(state(), "streams Assigning");
    kgroup_rig_pass(&rig, 3000);
    BEAT("a", 1, NULL, "2 [0_0 0_1]");
    assert_string_equal(new_keys(), "21 20 22");
    BEAT("a", 2, "0_0 0_1", "2");
    assert_string_equal(state(), "streams Stable");
    assert_int_equal(delete_group(), KERR_NON_EMPTY_GROUP);
    BEAT("a", -1, NULL, "-1");
    assert_string_equal(new_keys(), "-22 -21 -19 17 20");
    assert_int_equal(delete_group(), KERR_NONE);
    assert_string_equal(new_keys(), "-20 -23 -17");
    assert_int_equal(rig.c->offsets_bytes + rig.c->members_bytes + rig.c->groups.n, 0);
}

static void test_a_task_moves_after_it_is_given_up(void **unused)
{
    (void)unused;
    rig.config.standbys = 1;
    BEAT("a", 0, NULL, "2 [0_0 0_1]");
    BEAT("b", 0, NULL, "3 [s0_0]");
    BEAT("a", 2, NULL, "2 [0_0 s0_1]");
    BEAT("a", 2, NULL, "2");
    BEAT("a", 2, "0_0 0_1", "2 [0_0 s0_1]"); // it has missed the response
    BEAT("b", 3, "s0_0", "3");
    assert_string_equal(state(), "streams Reconciling");
    BEAT("a", 2, "0_0 s0_1", "3");
    BEAT("b", 3, NULL, "3 [0_1 s0_0]");
    BEAT("b", 3, "s0_0", "3 [0_1 s0_0]"); // and so has this one
    BEAT("b", -1, NULL, "-1");
    BEAT("a", 3, NULL, "4 [0_0 0_1]"); // the standby stays open
    BEAT("a", 3, "0_0 s0_1", "FENCED_MEMBER_EPOCH");
    BEAT("a", 5, NULL, "FENCED_MEMBER_EPOCH");
}

static void test_the_threads_of_a_process_do_not_share_a_task(void **unused)
{
    (void)unused;
    rig.config.standbys = 1;
    BEAT("a", 0, NULL, "2 [0_0 0_1]");
    BEAT("b1", 0, NULL, "3 [s0_0]");
    BEAT("b2", 0, NULL, "4 []"); // its target has the standby of b1
    BEAT("b1", 3, "s0_0", "3 []");
    BEAT("b2", 4, "", "4");
    BEAT("b1", 3, "", "4");
    BEAT("b2", 4, "", "4 [s0_0]");
}

static void test_a_member_that_keeps_tasks_or_is_silent_is_removed(void **unused)
{
    (void)unused;
    BEAT("a", 0, NULL, "2 [0_0 0_1]");
    BEAT("b", 0, NULL, "3 []");
    BEAT("a", 2, NULL, "2 [0_0]");
    kgroup_rig_pass(&rig, 20000);
    BEAT("a", 2, NULL, "UNKNOWN_MEMBER_ID");
    BEAT("b", 3, NULL, "4 [0_0 0_1]");
    kgroup_rig_pass(&rig, 45000);
    assert_string_equal(state(), "streams Empty");
}

static void test_a_join_with_a_leftover_epoch_is_told_to_begin_again(void **unused)
{
    (void)unused;
    BEAT("a", 0, NULL, "2 [0_0 0_1]");
    struct request *q = request_of("a", 0, NULL);
    q->member_epoch = 2;
    EXPECT(q, "FENCED_MEMBER_EPOCH");
    q->member_epoch = -1;
    EXPECT(q, "FENCED_MEMBER_EPOCH");
    BEAT("a", 0, NULL, "2 [0_0 0_1]");
}

static struct request *static_of(const char *id, int32_t epoch)
{
    struct request *q = request_of(id, epoch, NULL);
    q->instance_id = SLICE_LIT("i");
    return q;
}

static void test_a_static_member_returns_without_a_new_epoch(void **unused)
{
    (void)unused;
    EXPECT(static_of("a1", 0), "2 [0_0 0_1]");
    EXPECT(static_of("a2", 0), "UNRELEASED_INSTANCE_ID");
    EXPECT(static_of("a1", -2), "-2");
    kgroup_rig_reload(&rig);
    struct request *q = static_of("a2", 0);
    q->rebalance_timeout_ms = 30000;
    EXPECT(q, "2 [0_0 0_1]");
    EXPECT(static_of("a1", 2), "FENCED_INSTANCE_ID");
    EXPECT(static_of("a2", -2), "-2");
    EXPECT(static_of("b", 0), "3 [0_0 0_1]"); // another process may need other standbys
}

static void test_an_older_epoch_commits_what_the_member_has_held_since(void **unused)
{
    (void)unused;
    BEAT("a", 0, NULL, "2 [0_0 0_1]");
    BEAT("b", 0, NULL, "3 []");
    BEAT("a", 2, "0_0", "3 [0_0]");
    BEAT("b", -1, NULL, "-1");
    BEAT("a", 3, NULL, "4 [0_0 0_1]");
    kgroup_rig_reload(&rig);
    assert_int_equal(commit("a", 4, "other", 0, 9), KERR_NONE);
    assert_int_equal(commit("a", 2, "in", 0, 9), KERR_NONE);
    assert_int_equal(commit("a", 3, "in", 1, 9), KERR_STALE_MEMBER_EPOCH);
    assert_int_equal(commit("a", 3, "log", 0, 9), KERR_STALE_MEMBER_EPOCH);
    assert_int_equal(commit("a", 5, "in", 0, 9), KERR_STALE_MEMBER_EPOCH);
    assert_int_equal(commit("a", 4, "in", 0, 8), KERR_UNSUPPORTED_VERSION);
    assert_int_equal(commit("", -1, "in", 0, 9), KERR_UNKNOWN_MEMBER_ID);
    rig.in_txn = true;
    assert_int_equal(commit("a", 2, "in", 0, 8), KERR_NONE);
    assert_int_equal(commit("a", 3, "in", 1, 8), KERR_ILLEGAL_GENERATION);
}

// ---- topologies and statuses

static void test_a_group_follows_its_topics(void **unused)
{
    (void)unused;
    kgroup_rig_topic(&rig, "in", 1, 0);
    kgroup_rig_topic(&rig, "log", 2, 0);
    BEAT("a", 0, NULL, "2 [] !1");
    assert_string_equal(state(), "streams NotReady");
    kgroup_rig_topic(&rig, "in", 3, 2);
    BEAT("a", 2, NULL, "3 !3");
    assert_int_equal(kgroup_missing_topics(rig.c, G, &mem).topics[0].replication_factor, -1);
    kgroup_rig_topic(&rig, "log", 4, 2);
    BEAT("a", 3, NULL, "4 [0_0 0_1]");
    kgroup_rig_topic(&rig, "in", 3, 3);
    BEAT("a", 4, NULL, "4 [] !2");
    kgroup_rig_topic(&rig, "in", 5, 1);
    kgroup_rig_topic(&rig, "log", 6, 1);
    BEAT("a", 4, "0_0 0_1", "4 []"); // it still owns a task that has ceased to exist
    BEAT("a", 4, "", "6 [0_0]");
    BEAT("a", 6, "0_1", "INVALID_REQUEST");
    BEAT("a", 6, "1_0", "INVALID_REQUEST");
}

static void test_a_request_that_is_refused_leaves_nothing(void **unused)
{
    (void)unused;
    static const char *const topologies[] = {"in +log:2", "in <r", "in; +log"};
    struct request *q;
    for (size_t i = 0; i < sizeof(topologies) / sizeof(*topologies); i++) {
        (q = request_of("a", 0, NULL))->topology = ktopology_of_text(topologies[i], &mem);
        EXPECT(q, "STREAMS_INVALID_TOPOLOGY");
    }
    (q = request_of("a", 0, NULL))->topology = ktopology_of_text("in =", &mem);
    q->topology->subtopologies->copartition_groups->source_topics_n = 2;
    EXPECT(q, "STREAMS_INVALID_TOPOLOGY");
    q->topology->subtopologies_n = KLIMIT_SUBTOPOLOGIES + 1;
    q->topology->subtopologies =
        kmsg_make(&mem, &kmsg_streams_subtopology, KLIMIT_SUBTOPOLOGIES + 1);
    EXPECT(q, "STREAMS_INVALID_TOPOLOGY");
    q->topology = NULL;
    EXPECT(q, "INVALID_REQUEST");
    (q = request_of("a", 0, NULL))->client_tags = kmsg_make(&mem, &kmsg_streams_key_value, 2);
    q->client_tags_n = 2;
    EXPECT(q, "INVALID_REQUEST");
    BEAT("a", 0, "0_0", "INVALID_REQUEST");
    BEAT("a", -2, NULL, "INVALID_REQUEST");
    BEAT("a", 1, NULL, "GROUP_ID_NOT_FOUND");
    rig.batch_max = 300;
    (q = request_of("a", 0, NULL))->topology =
        ktopology_of_text("a-source-with-a-name-that-is-too-long", &mem);
    EXPECT(q, "STREAMS_INVALID_TOPOLOGY");
    rig.features.levels[KFEATURE_STREAMS] = 0;
    BEAT("a", 0, NULL, "UNSUPPORTED_VERSION");
    assert_string_equal(new_keys(), "");
    assert_string_equal(state(), "none");
}

static void test_the_first_topology_stays(void **unused)
{
    (void)unused;
    struct request *q = request_of("a", 0, NULL);
    q->topology->epoch = 1;
    EXPECT(q, "2 [0_0 0_1]");
    q->topology->epoch = 2;
    EXPECT(q, "INVALID_REQUEST");
    BEAT("b", 0, NULL, "3 [] !0");
    rig.config.streams.members_max = 2;
    BEAT("c", 0, NULL, "GROUP_MAX_SIZE_REACHED");
}

// The handler authorizes the topics of the request. A lower epoch spares them the comparison with
// the group's topology, and applications have the epoch 0.
static void test_a_negative_topology_epoch_is_no_way_into_a_group(void **unused)
{
    (void)unused;
    BEAT("a", 0, NULL, "2 [0_0 0_1]");
    struct request *q = request_of("b", 0, NULL);
    q->topology = &(struct streams_topology){.epoch = -1};
    EXPECT(q, "STREAMS_INVALID_TOPOLOGY");
    assert_string_equal(state(), "streams Stable");
}

static void test_a_shutdown_lasts_until_the_group_is_empty(void **unused)
{
    (void)unused;
    BEAT("a", 0, NULL, "2 [0_0 0_1]");
    BEAT("b", 0, NULL, "3 []");
    struct request *q = request_of("c", -1, NULL);
    q->shutdown_application = true;
    EXPECT(q, "UNKNOWN_MEMBER_ID");
    BEAT("b", 3, NULL, "3");
    q->member_id = SLICE_LIT("a");
    EXPECT(q, "-1");
    BEAT("b", 3, NULL, "4 [0_0 0_1] !4");
    BEAT("b", -1, NULL, "-1");
    BEAT("a", 0, NULL, "6 [0_0 0_1]");
}

static void test_settings_raise_the_epoch(void **unused)
{
    (void)unused;
    BEAT("a", 0, NULL, "2 [0_0 0_1]");
    rig.config.standbys = 1;
    rig.config.streams.assignment_ms = 1000;
    BEAT("a", 2, NULL, "2 !5");
    kgroup_rig_pass(&rig, 1000);
    strcpy(rig.config.rack_tags, "zone");
    BEAT("a", 2, NULL, "4 !6");
}

static void test_too_many_tasks_are_explained(void **unused)
{
    (void)unused;
    kgroup_rig_topic(&rig, "in", 1, 200000);
    kgroup_rig_topic(&rig, "log", 2, 200000);
    const struct response *a = ask(request_of("a", 0, NULL));
    assert_string_equal(text_of(a), "1 [] !5");
    assert_non_null(strstr(arena_fmt(&mem, "%.*s", SLICE_ARG(a->status->status_detail)),
                           "GROUP_MEMBERS_BYTES"));
}

static void test_client_tags_are_limited(void **unused)
{
    (void)unused;
    struct request *q = request_of("a", 0, NULL);
    q->client_tags = kmsg_make(&mem, &kmsg_streams_key_value, KLIMIT_CLIENT_TAGS + 1);
    for (; q->client_tags_n <= KLIMIT_CLIENT_TAGS; q->client_tags_n++) {
        q->client_tags[q->client_tags_n].key = slice_str(arena_fmt(&mem, "%d", q->client_tags_n));
    }
    EXPECT(q, "INVALID_REQUEST");
    q->client_tags_n--;
    EXPECT(q, "2 [0_0 0_1]");
}

static void test_reported_offsets_leave_room_for_members_and_tasks(void **unused)
{
    (void)unused;
    enum { OFFSETS = 100, ID_BYTES = 10000 };
    struct streams_task_offset *offsets = kmsg_make(&mem, &kmsg_streams_task_offset, OFFSETS);
    for (int i = 0; i < OFFSETS; i++) {
        offsets[i].subtopology_id = slice_of(arena_zalloc(&mem, ID_BYTES), ID_BYTES);
    }
    for (int i = 0; i < KLIMIT_GROUP_MEMBERS_BYTES / OFFSETS / ID_BYTES; i++) {
        struct request *q = request_of(arena_fmt(&mem, "m%d", i), 0, NULL);
        q->task_offsets = offsets;
        q->task_offsets_n = OFFSETS;
        assert_int_equal(ask(q)->error_code, KERR_NONE);
    }
    kgroup_rig_topic(&rig, "in", 1, 30000);
    kgroup_rig_topic(&rig, "log", 2, 30000);
    assert_int_equal(ask(request_of("a", 0, NULL))->status_n, 0);
}

// ---- endpoints

static void test_members_learn_of_each_change_of_endpoints(void **unused)
{
    (void)unused;
    kgroup_rig_topic(&rig, "narrow", 3, 1);
    struct request *q = request_of("a", 0, NULL), *b = request_of("b", 0, NULL);
    q->topology = b->topology = ktopology_of_text("in narrow", &mem);
    q->user_endpoint = &(struct streams_endpoint){SLICE_LIT("host"), 80};
    const struct response *a = ask(q);
    assert_int_equal(a->partitions_by_user_endpoint_n, 1);
    assert_int_equal(a->partitions_by_user_endpoint->active_partitions[0].partitions_n, 2);
    assert_int_equal(a->partitions_by_user_endpoint->active_partitions[1].partitions_n, 1);
    int32_t epoch = ask(b)->endpoint_information_epoch;
    (b = request_of("b", 3, NULL))->endpoint_information_epoch = epoch;
    assert_null(ask(b)->partitions_by_user_endpoint);
    kgroup_rig_reload(&rig); // the next coordinator counts to the same epoch
    assert_int_equal(ask(b)->partitions_by_user_endpoint_n, 1);
    assert_null(ask(b)->partitions_by_user_endpoint);
    BEAT("a", -1, NULL, "-1");
    a = ask(b);
    assert_non_null(a->partitions_by_user_endpoint);
    assert_int_equal(a->partitions_by_user_endpoint_n, 0);
}

// Of several entries for an endpoint, some releases of Kafka Streams keep one (KAFKA-20782).
static void test_the_threads_of_an_endpoint_have_one_entry(void **unused)
{
    (void)unused;
    kgroup_rig_topic(&rig, "in", 1, 3);
    kgroup_rig_topic(&rig, "log", 2, 3);
    static const char *const ids[] = {"a1", "b", "a2"};
    const struct response *a = NULL;
    for (int i = 0; i < 6; i++) { // they join again, and so give up their tasks
        struct request *q = request_of(ids[i % 3], 0, NULL);
        q->user_endpoint = &(struct streams_endpoint){SLICE_LIT("host"), (int16_t)*ids[i % 3]};
        a = ask(q);
    }
    const struct streams_group_heartbeat_response_endpoint *x = a->partitions_by_user_endpoint;
    assert_int_equal(a->partitions_by_user_endpoint_n, 2);
    assert_int_equal(x[0].user_endpoint.port, 'a');
    assert_int_equal(x[0].active_partitions_n, 1);
    assert_int_equal(x[0].active_partitions->partitions_n, 2);
    assert_int_equal(x[1].active_partitions->partitions_n, 1);
}

static void test_the_names_of_topics_count_for_the_size_of_the_endpoints(void **unused)
{
    (void)unused;
    enum {
        NAMES = 3000,
        NAME_BYTES = 249,
        MEMBERS = KLIMIT_ENDPOINT_BYTES / NAMES / NAME_BYTES + 1
    };
    const char *name = arena_fmt(&mem, "%0*d", NAME_BYTES, 0);
    kgroup_rig_topic(&rig, name, 3, MEMBERS);
    struct streams_topology *t = ktopology_of_text("in", &mem);
    struct streams_subtopology *s = t->subtopologies;
    s->source_topics = arena_alloc(&mem, NAMES * sizeof(struct slice));
    for (s->source_topics_n = 0; s->source_topics_n < NAMES; s->source_topics_n++) {
        s->source_topics[s->source_topics_n] = slice_str(name);
    }
    for (int i = 0; i < 2 * MEMBERS; i++) {
        struct request *q = request_of(arena_fmt(&mem, "m%d", i % MEMBERS), 0, NULL);
        q->topology = t;
        q->user_endpoint = &(struct streams_endpoint){SLICE_LIT("host"), (int16_t)(i % MEMBERS)};
        int32_t n = ask(q)->partitions_by_user_endpoint_n;
        assert_true(i > 0 || n == 1);
        assert_true(i < 2 * MEMBERS - 1 || n == 0);
    }
}

// ---- other types, and the end

static void test_an_empty_group_changes_its_type(void **unused)
{
    (void)unused;
    assert_int_equal(commit("", -1, "in", 0, 9), KERR_NONE);
    BEAT("a", 0, NULL, "2 [0_0 0_1]");
    assert_int_equal(join_classic(), KERR_INCONSISTENT_GROUP_PROTOCOL);
    BEAT("a", -1, NULL, "-1");
    new_keys();
    assert_int_equal(join_classic(), KERR_NONE);
    assert_string_equal(new_keys(), "-20 -23 -17 2");
    BEAT("a", 0, NULL, "GROUP_ID_NOT_FOUND");
    kgroup_rig_pass(&rig, 20000);
    BEAT("a", 2, NULL, "UNKNOWN_MEMBER_ID");
    BEAT("a", 0, NULL, "2 [0_0 0_1]");
    assert_int_equal(kgroup_committed(rig.c, G, SLICE_LIT("in"), 0), 7);
}

static void leave_without_the_feature(void)
{
    BEAT("a", 0, NULL, "2 [0_0 0_1]");
    assert_int_equal(commit("a", 2, "in", 0, 9), KERR_NONE);
    rig.features.levels[KFEATURE_STREAMS] = 0;
    kgroup_rig_step(&rig, (struct kcoord_event){.type = KCOORD_FEATURES});
    assert_string_equal(state(), "streams Stable");
    kgroup_rig_pass(&rig, 45000);
    assert_string_equal(state(), "streams Empty");
}

static void test_without_the_feature_a_group_with_old_offsets_becomes_classic(void **unused)
{
    (void)unused;
    leave_without_the_feature();
    kgroup_rig_pass(&rig, rig.set.retention_ms / 2 + rig.set.retention_check_ms);
    assert_string_equal(state(), "classic Empty");
}

static void test_without_the_feature_a_consumer_can_take_the_id(void **unused)
{
    (void)unused;
    leave_without_the_feature();
    struct consumer_group_heartbeat_request_topic_partition none;
    struct consumer_group_heartbeat_request q = {.group_id = G,
                                                 .member_id = SLICE_LIT("m"),
                                                 .rebalance_timeout_ms = 20000,
                                                 .subscribed_topic_names = &SLICE_LIT("in"),
                                                 .subscribed_topic_names_n = 1,
                                                 .topic_partitions = &none};
    kgroup_rig_ask(&rig, KAPI_consumer_group_heartbeat, 1, &q, NULL);
    assert_string_equal(state(), "consumer Stable");
}

static void test_offsets_expire_only_without_members(void **unused)
{
    (void)unused;
    rig.config.streams.session_ms = 2 * rig.set.retention_ms;
    BEAT("a", 0, NULL, "2 [0_0 0_1]");
    assert_int_equal(commit("a", 2, "in", 0, 9), KERR_NONE);
    assert_int_equal(commit("a", 2, "other", 0, 9), KERR_NONE);
    kgroup_rig_pass(&rig, rig.set.retention_ms + rig.set.retention_check_ms);
    assert_int_equal(kgroup_committed(rig.c, G, SLICE_LIT("other"), 0), -1);
    BEAT("a", -1, NULL, "-1");
    kgroup_rig_pass(&rig, rig.set.retention_ms - 1);
    assert_int_equal(kgroup_committed(rig.c, G, SLICE_LIT("in"), 0), 7);
    new_keys();
    kgroup_rig_pass(&rig, 2 * rig.set.retention_check_ms);
    assert_string_equal(new_keys(), "-1 -20 -23 -17");
}

// An earlier release skips the records of a streams group. Kafka's loader refuses their tombstones
// while the id belongs to another group, and fails without them for a later one.
static void test_records_that_an_earlier_release_has_left_end_with_the_id(void **unused)
{
    (void)unused;
    static const struct {
        struct slice key, value;
        const char *tombstones;
    } next[] = {
        {SLICE_LIT("\0\2\0\1g"), SLICE_LIT("\0\0\0\1c\0\0\0\1\377\377\377\377\0\0\0\0"), "-2"},
        {SLICE_LIT("\0\3\0\1g"), SLICE_LIT("\0\0\0\0\0\2\0"), "-6 -4 -3"}};
    for (size_t i = 0; i < sizeof(next) / sizeof(*next); i++) {
        BEAT("a", 0, NULL, "2 [0_0 0_1]");
        struct kbatch_builder m;
        kbatch_begin(&m, log_of(), 0, 0);
        kbatch_put(&m, next[i].key, next[i].value, 0);
        kbatch_end(&m);
        kgroup_rig_reload(&rig);
        new_keys();
        assert_int_equal(delete_group(), KERR_NONE);
        kgroup_rig_reload(&rig);
        assert_string_equal(new_keys(),
                            arena_fmt(&mem, "%s -22 -21 -20 -19 -23 -17", next[i].tombstones));
        assert_string_equal(state(), "none");
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_the_life_of_a_group_in_records),
        TEST(test_a_task_moves_after_it_is_given_up),
        TEST(test_the_threads_of_a_process_do_not_share_a_task),
        TEST(test_a_member_that_keeps_tasks_or_is_silent_is_removed),
        TEST(test_a_join_with_a_leftover_epoch_is_told_to_begin_again),
        TEST(test_a_static_member_returns_without_a_new_epoch),
        TEST(test_an_older_epoch_commits_what_the_member_has_held_since),
        TEST(test_a_group_follows_its_topics),
        TEST(test_a_request_that_is_refused_leaves_nothing),
        TEST(test_the_first_topology_stays),
        TEST(test_a_negative_topology_epoch_is_no_way_into_a_group),
        TEST(test_a_shutdown_lasts_until_the_group_is_empty),
        TEST(test_settings_raise_the_epoch),
        TEST(test_too_many_tasks_are_explained),
        TEST(test_client_tags_are_limited),
        TEST(test_reported_offsets_leave_room_for_members_and_tasks),
        TEST(test_members_learn_of_each_change_of_endpoints),
        TEST(test_the_threads_of_an_endpoint_have_one_entry),
        TEST(test_the_names_of_topics_count_for_the_size_of_the_endpoints),
        TEST(test_an_empty_group_changes_its_type),
        TEST(test_without_the_feature_a_group_with_old_offsets_becomes_classic),
        TEST(test_without_the_feature_a_consumer_can_take_the_id),
        TEST(test_offsets_expire_only_without_members),
        TEST(test_records_that_an_earlier_release_has_left_end_with_the_id),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
