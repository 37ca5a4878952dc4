// SPDX-License-Identifier: Apache-2.0
//
// Share fetches on one broker, in situations that answer_cases/share_fetch.py cannot make: slow
// writes, crashes, new epochs and leaders, deleted topics, missing ACLs, and unfit topics for dead
// letters.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/coordination/share_fetch/fetch.h"
#include "broker/server/parts.h"
#include "broker/wire/batch.h"
#include "test/support/kbroker_rig.h"
#include "test/support/plog_kit.h"

#define STATE_TOPIC "__share_group_state"

enum { PARTITIONS = 3, VERSION = 2, WAIT_MS = 500, LOCK_MS = 30000, NO_ACK = -1 };

static const struct kmsg_uuid topic_id = {"t"};
static struct krig *r;
static uint32_t admin;
static const char *group; // of the next request

struct member {
    const char *id;
    uint32_t conn;
    int32_t epoch, partitions, max_records, min_bytes, wait_ms;
};

static void tell_cluster(void)
{
    krig_feature(r, KFEATURE_SHARE, 2);
    krig_topic(r, STATE_TOPIC, 1);
    krig_topic(r, "t", PARTITIONS);
    admin = krig_connect(r);
}

static void initialize(int32_t partition, int32_t epoch, int64_t start)
{
    struct initialize_share_group_state_request_partition p = {partition, epoch, start};
    struct initialize_share_group_state_request_topic t = {topic_id, &p, 1};
    struct initialize_share_group_state_request q = {slice_str(group), &t, 1};
    krig_ask(r, admin, KAPI_initialize_share_group_state, 0, 1, &q);
    const struct initialize_share_group_state_response *a =
        krig_answer(r, admin, KAPI_initialize_share_group_state, 0, 1);
    assert_int_equal(a->results->partitions->error_code, 0);
}

static void begin(const char *properties, int64_t start)
{
    r = krig_new(properties);
    group = "g";
    tell_cluster();
    for (int32_t i = 0; i < PARTITIONS; i++) {
        initialize(i, 1, start);
    }
}

static int tear_down(void **state)
{
    (void)state;
    krig_free(&r);
    return 0;
}

static void produce(int32_t partition, int records, size_t size)
{
    static const uint8_t value[20000];
    struct buf batch = {0};
    struct kbatch_builder m;
    kbatch_begin(&m, &batch, 0, r->f->env.wall.ms);
    for (int i = 0; i < records; i++) {
        kbatch_put(&m, SLICE_LIT("k"), slice_of(value, size), r->f->env.wall.ms);
    }
    kbatch_end(&m);
    struct produce_request_partition p = {partition, buf_slice(&batch)};
    struct produce_request_topic t = {
        .name = SLICE_LIT("t"), .partition_data = &p, .partition_data_n = 1};
    struct produce_request q = {
        .acks = -1, .timeout_ms = 1000, .topic_data = &t, .topic_data_n = 1};
    krig_ask(r, admin, KAPI_produce, 9, 1, &q);
    const struct produce_response *a = krig_answer(r, admin, KAPI_produce, 9, 1);
    assert_int_equal(a->responses->partition_responses->error_code, 0);
    buf_fini(&batch);
}

static struct member join(const char *id)
{
    return (struct member){.id = id,
                           .conn = krig_connect(r),
                           .partitions = 1,
                           .max_records = 1,
                           .min_bytes = 1,
                           .wait_ms = WAIT_MS};
}

// Acknowledges a range of partition 0, unless the type is NO_ACK. The round does not end.
static void send_fetch(struct member *m, int64_t first, int64_t last, int8_t type)
{
    struct share_acknowledgement range = {first, last, &type, 1};
    struct share_fetch_request_partition p[PARTITIONS] = {
        {0, &range, type != NO_ACK}, {.partition_index = 1}, {.partition_index = 2}};
    struct share_fetch_request_topic t = {topic_id, p, m->epoch ? 1 : m->partitions};
    struct share_fetch_request q = {.group_id = slice_str(group),
                                    .member_id = slice_str(m->id),
                                    .share_session_epoch = m->epoch,
                                    .max_wait_ms = m->wait_ms,
                                    .min_bytes = m->min_bytes,
                                    .max_bytes = 1 << 20,
                                    .max_records = m->max_records,
                                    .batch_size = m->max_records,
                                    .topics = &t,
                                    .topics_n = !m->epoch || type != NO_ACK};
    struct buf b = {0};
    krig_put_request(&b, KAPI_share_fetch, VERSION, 1, &q);
    krig_bytes(r, m->conn, buf_slice(&b));
    buf_fini(&b);
    m->epoch++;
}

// Also checks that whole batches with these offsets come along.
static const char *text_of(const struct share_fetch_response_partition *p)
{
    const char *text = p->error_code ? kerr_name(p->error_code) : "";
    if (p->acknowledge_error_code) {
        text = arena_fmt(&r->mem, "%s ack %s", text, kerr_name(p->acknowledge_error_code));
    }
    struct slice rest = p->records;
    struct kbatch b = {.base_offset = -1};
    for (int32_t i = 0; i < p->acquired_records_n; i++) {
        const struct share_fetch_response_acquired_record *got = &p->acquired_records[i];
        while (kbatch_last_offset(&b) < got->last_offset) {
            assert_int_equal(kbatch_next(&rest, &b), ERR_OK);
            assert_true(kbatch_crc_is_valid(&b));
        }
        text = arena_fmt(&r->mem, "%s[%d] %d-%d:%d", text, p->partition_index,
                         (int)got->first_offset, (int)got->last_offset, got->delivery_count);
    }
    assert_int_equal(rest.n, 0);
    return text;
}

static const struct share_fetch_response *last_response;

// Returns the errors, and the ranges as "[partition] first-last:count".
static const char *receive(const struct member *m)
{
    krig_turn(r);
    if (!krig_has_answer(r, m->conn)) {
        krig_pass_ms(r, m->wait_ms);
    }
    const struct share_fetch_response *a = last_response =
        krig_answer(r, m->conn, KAPI_share_fetch, VERSION, 1);
    const char *text = a->error_code ? kerr_name(a->error_code) : "";
    for (int32_t i = 0; a->responses_n && i < a->responses->partitions_n; i++) {
        text = arena_fmt(&r->mem, "%s%s", text, text_of(&a->responses->partitions[i]));
    }
    return text;
}

static const char *exchange(struct member *m, int64_t first, int64_t last, int8_t type)
{
    send_fetch(m, first, last, type);
    return receive(m);
}

static const char *fetch(struct member *m)
{
    return exchange(m, 0, 0, NO_ACK);
}

static int64_t end_of(const char *topic)
{
    return kreplica_get(&r->b->replicas, slice_str(topic), 0)->core.log.end;
}

// Gives all partitions of a topic to broker 7, which is this one, or to another.
static void tell_leader(const char *topic, int32_t n, int32_t leader, int32_t epoch)
{
    struct kcluster_update *u = kcluster_update_new(KCLUSTER_TOPIC);
    struct kcluster_topic *t = arena_zalloc(&u->mem, sizeof(*t));
    struct kcluster_partition *p = arena_zalloc(&u->mem, (size_t)n * sizeof(*p));
    int32_t *ids = arena_alloc(&u->mem, 2 * sizeof(*ids));
    ids[0] = leader;
    ids[1] = r->id;
    for (int32_t i = 0; i < n; i++) {
        p[i] = (struct kcluster_partition){.leader = leader,
                                           .leader_epoch = r->leader_epoch + epoch,
                                           .version = epoch,
                                           .replicas = ids,
                                           .replicas_n = leader == r->id ? 1 : 2,
                                           .isr = ids,
                                           .isr_n = 1};
    }
    *t = (struct kcluster_topic){.name = slice_str(topic), .partitions = p, .partitions_n = n};
    memcpy(t->id, topic, t->name.n < 16 ? t->name.n : 16);
    u->topic = t;
    krig_tell(r, u);
    krig_turn(r);
}

// ---- durability

static void test_acknowledgements_wait_for_one_common_write(void **state)
{
    (void)state;
    begin("", 0);
    struct member m[] = {join("a"), join("b"), join("c")};
    for (int i = 0; i < 3; i++) {
        produce(0, 1, 1);
        fetch(&m[i]);
        m[i].max_records = 0;
    }
    int64_t before = end_of(STATE_TOPIC);
    for (int i = 0; i < 3; i++) {
        send_fetch(&m[i], i, i, KSHARE_ACCEPT);
    }
    krig_end_round(r);
    assert_false(krig_has_answer(r, m[0].conn));
    for (int i = 0; i < 3; i++) {
        assert_string_equal(receive(&m[i]), "");
    }
    assert_int_equal(end_of(STATE_TOPIC), before + 1);
}

static void test_a_crash_keeps_confirmed_states_and_the_chosen_start(void **state)
{
    (void)state;
    begin("", -1);
    produce(0, 2, 1);
    struct member a = join("a");
    a.partitions = 2;
    assert_string_equal(fetch(&a), "");
    produce(0, 3, 1);
    assert_string_equal(fetch(&a), "[0] 2-4:1");
    assert_string_equal(exchange(&a, 3, 3, KSHARE_ACCEPT), "");
    assert_string_equal(exchange(&a, 4, 4, KSHARE_RELEASE), "[0] 4-4:2");
    produce(1, 1, 1);
    krig_crash(r, false);
    tell_cluster();
    a = join("a");
    a.partitions = 2;
    a.max_records = 10;
    assert_string_equal(fetch(&a), "[0] 2-2:1[0] 4-4:2[1] 0-0:1");
}

static void test_locks_stay_while_the_coordinator_is_away(void **state)
{
    (void)state;
    begin("", 0);
    produce(0, 2, 1);
    struct member a = join("a"), b = join("b");
    assert_string_equal(fetch(&a), "[0] 0-1:1");
    tell_leader(STATE_TOPIC, 1, 8, 1);
    send_fetch(&a, 0, 0, KSHARE_ACCEPT);
    for (int i = 0; i < 2 * KSHARE_STATE_RETRIES_MS / 500 && !krig_has_answer(r, a.conn); i++) {
        krig_pass_ms(r, 500);
    }
    assert_string_equal(receive(&a), " ack COORDINATOR_NOT_AVAILABLE");
    assert_string_equal(fetch(&b), "");
    tell_leader(STATE_TOPIC, 1, r->id, 2);
    send_fetch(&a, 1, 1, KSHARE_RELEASE);
    krig_pass_ms(r, 1000);
    krig_pass_ms(r, 1000);
    assert_string_equal(receive(&a), "[0] 1-1:2");
}

// Kafka acquires at once, and a member that gives up the request then waits for those locks.
static void test_a_fetch_locks_nothing_while_its_acknowledgement_waits(void **state)
{
    (void)state;
    begin("", 0);
    produce(0, 1, 1);
    struct member old = join("a"), anew = join("a");
    assert_string_equal(fetch(&old), "[0] 0-0:1");
    produce(0, 1, 1);
    tell_leader(STATE_TOPIC, 1, 8, 1);
    send_fetch(&old, 0, 0, KSHARE_ACCEPT);
    krig_pass_ms(r, 5000);
    assert_string_equal(fetch(&anew), "");
    tell_leader(STATE_TOPIC, 1, r->id, 2);
    krig_pass_ms(r, 1000);
    assert_string_equal(fetch(&anew), "[0] 1-1:1");
}

static void test_a_failed_acknowledgement_can_be_retried(void **state)
{
    (void)state;
    begin("", 0);
    produce(0, 3, 1);
    struct member a = join("a");
    assert_string_equal(fetch(&a), "[0] 0-2:1");
    tell_leader(STATE_TOPIC, 1, 8, 1);
    for (int attempt = 0; attempt < 2; attempt++) {
        send_fetch(&a, 1, 1, KSHARE_ACCEPT);
        for (int i = 0; i < 2 * KSHARE_STATE_RETRIES_MS / 500 && !krig_has_answer(r, a.conn); i++) {
            krig_pass_ms(r, 500);
        }
        assert_string_equal(receive(&a), " ack COORDINATOR_NOT_AVAILABLE");
    }
    tell_leader(STATE_TOPIC, 1, r->id, 2);
    krig_pass_ms(r, 1000);
    krig_pass_ms(r, 1000);
    a.max_records = 0;
    assert_string_equal(exchange(&a, 1, 1, KSHARE_REJECT), " ack INVALID_RECORD_STATE");
    assert_string_equal(exchange(&a, 1, 1, KSHARE_ACCEPT), "");
}

static void delete_state(int32_t partition)
{
    struct delete_share_group_state_request_partition p = {.partition = partition};
    struct delete_share_group_state_request_topic t = {topic_id, &p, 1};
    struct delete_share_group_state_request q = {slice_str(group), &t, 1};
    krig_ask(r, admin, KAPI_delete_share_group_state, 0, 1, &q);
    const struct delete_share_group_state_response *a =
        krig_answer(r, admin, KAPI_delete_share_group_state, 0, 1);
    assert_int_equal(a->results->partitions->error_code, 0);
}

// Java's consumer would throw the error of the write that finds the state gone.
static void test_a_deleted_state_is_loaded_again_without_an_error(void **state)
{
    (void)state;
    begin("", 0);
    produce(0, 2, 1);
    struct member a = join("a"), b = join("b");
    assert_string_equal(fetch(&a), "[0] 0-1:1");
    assert_string_equal(fetch(&b), "");
    delete_state(0);
    krig_pass_ms(r, LOCK_MS); // the expiry of the locks is written
    assert_true(fake_env_logged(r->f, "cannot write the state of share group g"));
    initialize(0, 2, 1);
    assert_string_equal(fetch(&b), "[0] 1-1:1");
}

// The log loses all records, and has grown beyond its old end when the next member comes.
static void test_new_records_at_lost_offsets_are_delivered(void **state)
{
    (void)state;
    begin("", 0);
    produce(0, 6, 1);
    struct member a = join("a");
    assert_string_equal(fetch(&a), "[0] 0-5:1");
    assert_string_equal(exchange(&a, 0, 1, KSHARE_ACCEPT), "");
    assert_string_equal(exchange(&a, 4, 5, KSHARE_ACCEPT), "");
    krig_crash(r, false);
    fake_env_plant(r->f, PKIT_LOG "/00000000000000000000.log", SLICE_LIT(""));
    tell_cluster();
    assert_int_equal(end_of("t"), 0);
    produce(0, 8, 1);
    a = join("a");
    assert_string_equal(fetch(&a), "[0] 0-7:1");
}

static void test_records_of_a_later_epoch_of_the_same_leader_stay_done(void **state)
{
    (void)state;
    begin("", 0);
    struct member a = join("a");
    assert_string_equal(fetch(&a), "");
    tell_leader("t", PARTITIONS, r->id, 1);
    produce(0, 2, 1);
    assert_string_equal(fetch(&a), "[0] 0-1:1");
    assert_string_equal(exchange(&a, 0, 0, KSHARE_ACCEPT), "");
    tell_leader("t", PARTITIONS, r->id, 3);
    assert_string_equal(fetch(&a), "[0] 1-1:1");
}

static void test_a_full_disk_confirms_nothing_and_loses_nothing(void **state)
{
    (void)state;
    begin("", 0);
    produce(0, 2, 1);
    struct member a = join("a");
    assert_string_equal(fetch(&a), "[0] 0-1:1");
    crashdisk_set_capacity(r->f->disk, crashdisk_used(r->f->disk));
    send_fetch(&a, 1, 1, KSHARE_ACCEPT);
    for (int i = 0; i < 2 * KSHARE_STATE_RETRIES_MS / 500 && !krig_has_answer(r, a.conn); i++) {
        krig_pass_ms(r, 500);
    }
    assert_string_equal(receive(&a), " ack COORDINATOR_NOT_AVAILABLE");
    crashdisk_set_capacity(r->f->disk, UINT64_MAX);
    for (int i = 0; i < 2 * LOCK_MS / 1000; i++) {
        krig_pass_ms(r, 1000);
    }
    krig_crash(r, false);
    tell_cluster();
    a = join("a");
    a.max_records = 10;
    assert_string_equal(fetch(&a), "[0] 0-0:2");
}

static void test_a_reset_is_noticed_by_a_write_or_a_new_member(void **state)
{
    (void)state;
    begin("", 0);
    produce(0, 2, 1);
    struct member a = join("a"), b = join("b");
    assert_string_equal(fetch(&a), "[0] 0-1:1");
    initialize(0, 2, 1);
    assert_string_equal(exchange(&a, 0, 1, KSHARE_ACCEPT), " ack NOT_LEADER_OR_FOLLOWER[0] 1-1:1");
    assert_string_equal(exchange(&a, 1, 1, KSHARE_ACCEPT), "");
    initialize(0, 3, 0);
    assert_string_equal(fetch(&b), "[0] 0-1:1");
    initialize(0, 4, 1); // while b has locks
    a = join("a");
    assert_string_equal(fetch(&a), "[0] 1-1:1");
}

static void test_slow_members_do_not_make_each_other_read_the_state_again(void **state)
{
    (void)state;
    begin("", 0);
    struct member m[] = {join("a"), join("b")};
    int64_t before = end_of(STATE_TOPIC);
    for (int i = 0; i < 6; i++) {
        assert_string_equal(fetch(&m[i % 2]), "");
        krig_pass_ms(r, 1000);
    }
    assert_int_equal(end_of(STATE_TOPIC), before + 2);
}

// ---- the cluster

static void test_locks_and_waits_outlast_a_move_to_another_directory(void **state)
{
    (void)state;
    begin("log.dirs=/a,/b", 0);
    produce(0, 1, 20000);
    produce(0, 1, 20000);
    struct member a = join("a"), b = join("b");
    assert_string_equal(fetch(&a), "[0] 0-0:1");
    const struct kstore_log *log = &kreplica_get(&r->b->replicas, SLICE_LIT("t"), 0)->log;
    for (int i = 1; i <= 2; i++) {
        bool is_in_a = log->dir == 0;
        struct alter_replica_log_dirs_request_dir_topic t = {SLICE_LIT("t"), &(int32_t){0}, 1};
        struct alter_replica_log_dirs_request_dir to = {slice_str(is_in_a ? "/b" : "/a"), &t, 1};
        send_fetch(&b, 0, 0, NO_ACK);
        krig_ask(r, admin, KAPI_alter_replica_log_dirs, 2, 1,
                 &(struct alter_replica_log_dirs_request){&to, 1});
        krig_answer(r, admin, KAPI_alter_replica_log_dirs, 2, 1);
        krig_pass_ms(r, 100);
        assert_int_equal(log->dir, is_in_a);
        if (i == 2) {
            produce(0, 1, 20000);
        }
        assert_string_equal(receive(&b), arena_fmt(&r->mem, "[0] %d-%d:1", i, i));
    }
    assert_string_equal(exchange(&a, 0, 0, KSHARE_RELEASE), "[0] 0-0:2");
}

static void test_locks_outlast_only_the_next_epoch_of_the_same_leader(void **state)
{
    (void)state;
    begin("", 0);
    produce(0, 1, 1);
    struct member a = join("a"), b = join("b");
    assert_string_equal(fetch(&a), "[0] 0-0:1");
    tell_leader("t", PARTITIONS, r->id, 1);
    assert_string_equal(fetch(&b), "");
    tell_leader("t", PARTITIONS, r->id, 3);
    assert_string_equal(fetch(&b), "[0] 0-0:1");

    send_fetch(&a, 0, 0, NO_ACK);
    krig_turn(r);
    tell_leader("t", PARTITIONS, 8, 4);
    assert_true(krig_has_answer(r, a.conn));
    assert_string_equal(receive(&a), "NOT_LEADER_OR_FOLLOWER");
    assert_int_equal(last_response->responses->partitions->current_leader.leader_id, 8);
    assert_string_equal(exchange(&b, 0, 0, KSHARE_ACCEPT),
                        "NOT_LEADER_OR_FOLLOWER ack NOT_LEADER_OR_FOLLOWER");
    assert_int_equal(r->b->shares.partitions.n, 0);
}

static void test_a_deleted_topic_and_a_lowered_level_end_a_wait(void **state)
{
    (void)state;
    begin("", 0);
    struct member a = join("a"), b = join("b");
    send_fetch(&a, 0, 0, NO_ACK);
    krig_turn(r);
    krig_feature(r, KFEATURE_SHARE, 0);
    assert_string_equal(receive(&a), "UNSUPPORTED_VERSION");
    assert_int_equal(r->b->shares.bytes, 0);
    krig_feature(r, KFEATURE_SHARE, 1);
    send_fetch(&b, 0, 0, NO_ACK);
    krig_turn(r);
    krig_topic_gone(r, "t");
    assert_string_equal(receive(&b), "UNKNOWN_TOPIC_ID");
}

// ---- who gets what

static void test_waiting_members_and_partitions_take_turns(void **state)
{
    (void)state;
    begin("", 0);
    struct member m[] = {join("a"), join("b"), join("c"), join("d")};
    for (int i = 0; i < 4; i++) {
        send_fetch(&m[i], 0, 0, NO_ACK);
        krig_turn(r);
    }
    for (int i = 0; i < 8; i++) {
        produce(0, 1, 1);
        assert_string_equal(receive(&m[i % 4]), arena_fmt(&r->mem, "[0] %d-%d:1", i, i));
        send_fetch(&m[i % 4], i, i, KSHARE_ACCEPT);
        krig_turn(r);
    }
    krig_pass_ms(r, WAIT_MS);
    struct member all = join("all");
    all.partitions = PARTITIONS;
    for (int i = 0; i < 4; i++) {
        produce(1 + i % 2, 1, 1);
    }
    assert_string_equal(fetch(&all), "[1] 0-0:1");
    assert_string_equal(fetch(&all), "[2] 0-0:1");
    assert_string_equal(fetch(&all), "[1] 1-1:1");
}

static void test_one_read_serves_many_fetches_from_the_file(void **state)
{
    (void)state;
    begin("log.segment.bytes=100000", 0);
    for (int i = 0; i < 6; i++) {
        produce(0, 1, 20000);
    }
    struct member a = join("a");
    assert_string_equal(fetch(&a), "[0] 0-0:1");
    send_fetch(&a, 0, 0, NO_ACK);
    krig_end_round(r); // no job runs
    assert_true(krig_has_answer(r, a.conn));
    assert_string_equal(receive(&a), "[0] 1-1:1");
    a.max_records = 10;
    assert_string_equal(fetch(&a), "[0] 2-3:1");
    assert_string_equal(fetch(&a), "[0] 4-5:1");
    krig_pass_ms(r, LOCK_MS);
    assert_int_equal(r->b->shares.listings_n, 0);
    assert_string_equal(fetch(&a), "[0] 0-3:2");
}

static void test_a_long_wait_for_min_bytes_ends_with_the_records_that_exist(void **state)
{
    (void)state;
    begin("", 0);
    produce(0, 1, 1);
    struct member a = join("a");
    a.max_records = 10;
    a.min_bytes = 10000;
    a.wait_ms = 10000; // a listing does not live so long
    assert_string_equal(fetch(&a), "[0] 0-0:1");
}

static void test_min_bytes_above_the_size_of_a_response_are_not_awaited(void **state)
{
    (void)state;
    begin("", 0);
    for (int i = 0; i < 60; i++) {
        produce(0, 1, 20000);
    }
    struct member a = join("a");
    a.max_records = 100;
    a.min_bytes = 2 << 20;
    send_fetch(&a, 0, 0, NO_ACK);
    krig_turn(r);
    assert_true(krig_has_answer(r, a.conn));
}

static void test_a_fetch_without_min_bytes_waits_only_for_the_state(void **state)
{
    (void)state;
    begin("", 0);
    produce(0, 1, 1);
    struct member a = join("a");
    a.min_bytes = 0;
    assert_string_equal(fetch(&a), "[0] 0-0:1");
    send_fetch(&a, 0, 0, NO_ACK);
    krig_turn(r);
    assert_true(krig_has_answer(r, a.conn));
}

static void test_memory_for_ranges_runs_short_within_a_fetch(void **state)
{
    (void)state;
    begin("", 0);
    struct member a = join("a"), b = join("b");
    a.partitions = b.partitions = b.max_records = 2;
    produce(1, 1, 1);
    assert_string_equal(fetch(&a), "[1] 0-0:1");
    produce(0, 1, 1);
    produce(1, 1, 1);
    size_t *runs = &r->b->shares.tally.runs;
    size_t bytes = kbudget_share(r->b->loop.budget.memory_limit, KLIMIT_SHARE_RANGES_BYTES);
    size_t of_others = bytes / sizeof(struct kshare_run) - *runs;
    *runs += of_others;
    assert_string_equal(fetch(&b), "[0] 0-0:1");
    *runs -= of_others;
    assert_string_equal(fetch(&b), "[1] 1-1:1");
}

static void test_a_response_has_no_more_records_than_a_request_can_acknowledge(void **state)
{
    (void)state;
    begin("", 0);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        produce(i, KSHARE_FETCH_RECORDS / 2, 0);
    }
    struct member a = join("a");
    a.partitions = PARTITIONS;
    a.max_records = INT32_MAX;
    assert_string_equal(fetch(&a), "[0] 0-19999:1[1] 0-19999:1");
    assert_string_equal(fetch(&a), "[2] 0-19999:1");
}

// A compressed message has only its last offset, so the gap before it counts as its records.
static void test_a_log_in_the_old_formats_is_delivered(void **state)
{
    (void)state;
    r = krig_new("");
    struct buf b = {0};
    pkit_messages(&b, 0, KBATCH_PLAIN, 0, 2);
    pkit_messages(&b, 1, KBATCH_LZ4, 2, 10);
    pkit_messages(&b, 1, KBATCH_LZ4, 20, 10);
    fake_env_plant(r->f, PKIT_LOG "/00000000000000000000.log", buf_slice(&b));
    buf_fini(&b);
    group = "g";
    tell_cluster();
    initialize(0, 1, 1);
    produce(0, 1, 1);
    struct member a = join("a");
    assert_string_equal(fetch(&a), "[0] 1-1:1");
    assert_string_equal(exchange(&a, 1, 1, KSHARE_ACCEPT), "[0] 2-11:1");
    assert_string_equal(fetch(&a), "[0] 12-29:1");
    assert_string_equal(fetch(&a), "[0] 30-30:1");
    krig_pass_ms(r, 5000); // the next listing begins inside a message
    assert_string_equal(exchange(&a, 25, 26, KSHARE_RELEASE), "[0] 25-26:2");
    assert_string_equal(exchange(&a, 21, 21, KSHARE_RELEASE), "[0] 21-21:2");
}

static void test_compaction_removes_released_and_new_records(void **state)
{
    (void)state;
    begin("log.cleanup.policy=compact\nlog.segment.bytes=30000", 0);
    produce(0, 2, 10000);
    struct member a = join("a");
    assert_string_equal(fetch(&a), "[0] 0-1:1");
    krig_disconnect(r, a.conn);
    for (int i = 0; i < 3; i++) {
        produce(0, 2, 10000);
    }
    for (int i = 0; i < 10; i++) {
        krig_pass_ms(r, 15000);
    }
    a = join("a");
    assert_string_equal(fetch(&a), "[0] 4-5:1"); // the member reports 4 as a gap
    assert_string_equal(exchange(&a, 4, 5, KSHARE_ACCEPT), "[0] 6-7:1");
    assert_int_equal(r->b->shares.tally.skipped, 4);
}

static void test_more_locks_wake_a_waiting_member(void **state)
{
    (void)state;
    begin("group.share.partition.max.record.locks=100", 0);
    produce(0, 100, 1);
    produce(0, 1, 1);
    struct member a = join("a");
    assert_string_equal(fetch(&a), "[0] 0-99:1");
    assert_string_equal(fetch(&a), "");
    krig_tell_setting(r, "groups/g", "share.partition.max.record.locks", "200");
    assert_string_equal(fetch(&a), "[0] 100-100:1");
}

static void test_a_second_connection_takes_over_a_session(void **state)
{
    (void)state;
    begin("", 0);
    produce(0, 1, 1);
    struct member old = join("a"), anew = join("a"), b = join("b");
    assert_string_equal(fetch(&old), "[0] 0-0:1");
    send_fetch(&old, 0, 0, NO_ACK);
    krig_turn(r);
    assert_string_equal(fetch(&anew), "");
    assert_string_equal(receive(&old), "INVALID_SHARE_SESSION_EPOCH");
    krig_disconnect(r, old.conn);
    assert_string_equal(fetch(&b), "");
    send_fetch(&anew, 0, 0, NO_ACK);
    krig_turn(r);
    krig_disconnect(r, anew.conn);
    assert_string_equal(fetch(&b), "[0] 0-0:2");
}

static void test_the_fetch_quota_counts_the_records(void **state)
{
    (void)state;
    begin("", 0);
    krig_tell_setting(r, "clients/<default>", "consumer_byte_rate", "100");
    produce(0, 1, 20000);
    struct member a = join("a");
    assert_string_equal(fetch(&a), "[0] 0-0:1");
    assert_true(last_response->throttle_time_ms > 0);
}

static void test_the_right_to_read_a_topic_is_checked_for_each_request(void **state)
{
    (void)state;
    begin("authorizer.class.name=kafka.security.authorizer.AclAuthorizer\n"
          "allow.everyone.if.no.acl.found=true",
          0);
    produce(0, 1, 1);
    produce(0, 1, 1);
    struct member a = join("a");
    assert_string_equal(fetch(&a), "[0] 0-0:1");
    krig_tell_setting(r, "acls/literal/Topic/t", "User:ANONYMOUS", "Allow Write *");
    assert_string_equal(exchange(&a, 0, 0, KSHARE_ACCEPT),
                        "TOPIC_AUTHORIZATION_FAILED ack TOPIC_AUTHORIZATION_FAILED");
    assert_string_equal(fetch(&a), "TOPIC_AUTHORIZATION_FAILED");
    krig_tell_setting(r, "acls/literal/Topic/t", "User:ANONYMOUS", "Allow Read *");
    assert_string_equal(exchange(&a, 0, 0, KSHARE_ACCEPT), "[0] 1-1:1");
}

static void test_a_session_cannot_use_up_the_memory(void **state)
{
    (void)state;
    enum { N = 50000 };
    begin("", 0);
    r->b->loop.budget.memory_limit = (size_t)KLIMIT_LEAST_MEMORY_MB << 20;
    struct member a = join("a");
    struct share_fetch_request_topic t = {topic_id,
                                          arena_zalloc(&r->mem, N * sizeof(*t.partitions)), N};
    for (int32_t i = 0; i < N; i++) {
        t.partitions[i].partition_index = i;
    }
    krig_ask(
        r, a.conn, KAPI_share_fetch, VERSION, 1,
        &(struct share_fetch_request){
            .group_id = SLICE_LIT("g"), .member_id = SLICE_LIT("a"), .topics = &t, .topics_n = 1});
    assert_string_equal(receive(&a), "SHARE_SESSION_LIMIT_REACHED");
    assert_int_equal(r->b->shares.bytes, 0);
}

static void test_a_member_gets_the_session_that_ends_while_it_waits(void **state)
{
    (void)state;
    begin("group.share.max.share.sessions=1\ngroup.share.max.size=1\n", 0);
    produce(0, 1, 1);
    struct member a = join("a"), b = join("b"), c = join("c");
    assert_string_equal(fetch(&a), "[0] 0-0:1");
    send_fetch(&b, 0, 0, NO_ACK);
    krig_pass_ms(r, 1);
    send_fetch(&c, 0, 0, NO_ACK);
    krig_pass_ms(r, 1);
    krig_disconnect(r, a.conn);
    krig_pass_ms(r, WAIT_MS - 2);
    assert_string_equal(receive(&b), ""); // it does not wait again, for the partition's state
    krig_pass_ms(r, 1);
    assert_string_equal(receive(&c), "SHARE_SESSION_LIMIT_REACHED");
    assert_string_equal(fetch(&b), "[0] 0-0:2");
}

static void test_a_wait_for_room_opens_no_session_after_the_level_was_lowered(void **state)
{
    (void)state;
    begin("group.share.max.share.sessions=1\ngroup.share.max.size=1\n", 0);
    produce(0, 1, 1);
    struct member a = join("a"), b = join("b");
    assert_string_equal(fetch(&a), "[0] 0-0:1");
    send_fetch(&b, 0, 0, NO_ACK);
    krig_pass_ms(r, 1);
    krig_feature(r, KFEATURE_SHARE, 0);
    krig_pass_ms(r, WAIT_MS);
    assert_string_equal(receive(&b), "SHARE_SESSION_LIMIT_REACHED");
    assert_int_equal(r->b->shares.bytes, 0);
}

// ---- dead letters

static void make_fit(const char *topic)
{
    static const struct kcluster_setting fit = {SLICE_LIT("errors.deadletterqueue.group.enable"),
                                                SLICE_LIT("true")};
    struct kcluster_topic t = {
        .name = slice_str(topic), .partitions_n = 1, .settings = &fit, .settings_n = 1};
    krig_topic_with(r, &t);
}

static void test_a_record_is_archived_only_with_its_letter(void **state)
{
    (void)state;
    begin("group.share.partition.max.record.locks=100", 0);
    krig_tell_setting(r, "groups/g", "errors.deadletterqueue.topic.name", "dlq.t");
    produce(0, 3000, 1);
    produce(0, 1, 1);
    struct member a = join("a");
    assert_string_equal(fetch(&a), "[0] 0-2999:1");
    assert_string_equal(exchange(&a, 0, 2999, KSHARE_REJECT), "");
    krig_topic(r, "dlq.t", 1);
    krig_crash(r, false);
    tell_cluster();
    krig_tell_setting(r, "groups/g", "errors.deadletterqueue.topic.name", "dlq.t");
    krig_topic(r, "dlq.t", 1);
    a = join("a");
    assert_string_equal(fetch(&a), "");
    assert_int_equal(end_of("dlq.t"), 0);

    make_fit("dlq.t");
    krig_pass_ms(r, 5000);
    assert_int_equal(end_of("dlq.t"), 3000);
    assert_string_equal(fetch(&a), "[0] 3000-3000:1");
}

static void test_the_letters_of_many_groups_take_turns(void **state)
{
    (void)state;
    enum { N = 70 };
    begin("", 0);
    produce(0, 1, 1);
    for (int i = 0; i < N; i++) {
        static char name[16];
        snprintf(name, sizeof(name), "g%d", i);
        group = name;
        krig_tell_setting(r, arena_fmt(&r->mem, "groups/%s", group),
                          "errors.deadletterqueue.topic.name", "dlq.t");
        initialize(0, 1, 0);
        struct member a = {.id = "a",
                           .conn = admin,
                           .partitions = 1,
                           .max_records = 1,
                           .min_bytes = 1,
                           .wait_ms = WAIT_MS};
        assert_string_equal(fetch(&a), "[0] 0-0:1");
        a.max_records = 0;
        assert_string_equal(exchange(&a, 0, 0, KSHARE_REJECT), "");
    }
    make_fit("dlq.t");
    krig_pass_ms(r, WAIT_MS); // all retry at once
    assert_in_range(end_of("dlq.t"), 1, N - 1);
    krig_pass_ms(r, WAIT_MS);
    assert_int_equal(end_of("dlq.t"), N);
}

static void test_batches_of_letters_fit_into_small_segments(void **state)
{
    (void)state;
    begin("log.segment.bytes=4096", 0);
    krig_tell_setting(r, "groups/g", "errors.deadletterqueue.topic.name", "dlq.t");
    make_fit("dlq.t");
    produce(0, 100, 1);
    struct member a = join("a");
    fetch(&a);
    assert_string_equal(exchange(&a, 0, 49, KSHARE_REJECT), "");
    assert_int_equal(end_of("dlq.t"), 50);
    assert_int_equal(r->b->shares.failed_letters, 0);

    // As if the topic's leader had another default.
    ktopics_get(&r->b->meta.topics, SLICE_LIT("dlq.t"))->conf.segment_bytes = 1 << 20;
    assert_string_equal(exchange(&a, 50, 99, KSHARE_REJECT), "");
    for (int i = 0; i < 10; i++) {
        krig_pass_ms(r, 1000);
    }
    assert_int_equal(end_of("dlq.t"), 100);
    assert_true(r->b->shares.failed_letters > 0);
}

static void test_removing_the_topic_name_frees_the_group(void **state)
{
    (void)state;
    begin("group.share.partition.max.record.locks=100", 0);
    krig_tell_setting(r, "groups/g", "errors.deadletterqueue.topic.name", "t");
    produce(0, 100, 1);
    produce(0, 1, 1);
    struct member a = join("a");
    fetch(&a);
    assert_string_equal(exchange(&a, 0, 99, KSHARE_REJECT), "");
    assert_true(r->b->shares.failed_letters > 0);
    krig_tell_entity(r, "groups/g", NULL, 0);
    krig_pass_ms(r, 5000);
    assert_string_equal(fetch(&a), "[0] 100-100:1");
    assert_int_equal(end_of("t"), 101);
}

#define TEST(name) cmocka_unit_test_teardown(name, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_acknowledgements_wait_for_one_common_write),
        TEST(test_a_crash_keeps_confirmed_states_and_the_chosen_start),
        TEST(test_locks_stay_while_the_coordinator_is_away),
        TEST(test_a_fetch_locks_nothing_while_its_acknowledgement_waits),
        TEST(test_a_failed_acknowledgement_can_be_retried),
        TEST(test_a_deleted_state_is_loaded_again_without_an_error),
        TEST(test_new_records_at_lost_offsets_are_delivered),
        TEST(test_records_of_a_later_epoch_of_the_same_leader_stay_done),
        TEST(test_a_full_disk_confirms_nothing_and_loses_nothing),
        TEST(test_a_reset_is_noticed_by_a_write_or_a_new_member),
        TEST(test_slow_members_do_not_make_each_other_read_the_state_again),
        TEST(test_locks_and_waits_outlast_a_move_to_another_directory),
        TEST(test_locks_outlast_only_the_next_epoch_of_the_same_leader),
        TEST(test_a_deleted_topic_and_a_lowered_level_end_a_wait),
        TEST(test_waiting_members_and_partitions_take_turns),
        TEST(test_one_read_serves_many_fetches_from_the_file),
        TEST(test_a_long_wait_for_min_bytes_ends_with_the_records_that_exist),
        TEST(test_min_bytes_above_the_size_of_a_response_are_not_awaited),
        TEST(test_a_fetch_without_min_bytes_waits_only_for_the_state),
        TEST(test_memory_for_ranges_runs_short_within_a_fetch),
        TEST(test_a_response_has_no_more_records_than_a_request_can_acknowledge),
        TEST(test_a_log_in_the_old_formats_is_delivered),
        TEST(test_compaction_removes_released_and_new_records),
        TEST(test_more_locks_wake_a_waiting_member),
        TEST(test_a_second_connection_takes_over_a_session),
        TEST(test_the_fetch_quota_counts_the_records),
        TEST(test_the_right_to_read_a_topic_is_checked_for_each_request),
        TEST(test_a_session_cannot_use_up_the_memory),
        TEST(test_a_member_gets_the_session_that_ends_while_it_waits),
        TEST(test_a_wait_for_room_opens_no_session_after_the_level_was_lowered),
        TEST(test_a_record_is_archived_only_with_its_letter),
        TEST(test_the_letters_of_many_groups_take_turns),
        TEST(test_batches_of_letters_fit_into_small_segments),
        TEST(test_removing_the_topic_name_frees_the_group),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
