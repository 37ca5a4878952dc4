// SPDX-License-Identifier: Apache-2.0
//
// Two brokers with their logs, connected with each other: one leads a partition, the other one
// follows. The test is the cluster, which decides who.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "broker/base/findings.h"
#include "broker/server/parts.h"
#include "broker/wire/batch.h"
#include "test/support/kbroker_rig.h"

enum { MEMBERS = 2, PORT = 9092, LAG_MS = 10000 };

static struct {
    struct krig *r[MEMBERS + 1]; // by id, from 1
    // What connects follower i with the other broker: its own connection, and that of the leader.
    uint32_t out[MEMBERS + 1], in[MEMBERS + 1];
    size_t asked[MEMBERS + 1], answered[MEMBERS + 1]; // bytes that were delivered
    bool cut;
    int32_t starts; // of broker 2, as the leader knows
    bool moved;     // broker 2 is no replica any more
    uint32_t client[MEMBERS + 1];
    struct kcluster_partition is; // as the cluster has it
    int32_t isr[MEMBERS];
} w;

static void tell_brokers(int32_t id)
{
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_BROKERS);
    struct kcluster_broker *all = arena_zalloc(&n->mem, MEMBERS * sizeof(*all));
    for (int32_t i = 1; i <= MEMBERS; i++) {
        kbroker_endpoints(w.r[i]->b, &n->mem, &all[i - 1]);
        all[i - 1].is_reeve = true;
        all[i - 1].epoch = i == 2 && id == 1 ? w.starts : 0; // broker 2 hears of no later one
    }
    n->brokers = all;
    n->brokers_n = MEMBERS;
    n->number = w.starts;
    krig_tell(w.r[id], n);
}

static void tell_topic_created(int32_t id, uint8_t created)
{
    static const int32_t replicas[] = {1, 2};
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_TOPIC);
    struct kcluster_topic *t = arena_zalloc(&n->mem, sizeof(*t));
    struct kcluster_partition *p = arena_zalloc(&n->mem, sizeof(*p));
    *p = w.is;
    p->replicas = replicas;
    p->replicas_n = MEMBERS - w.moved;
    p->isr = (const int32_t *)(const void *)arena_copy(&n->mem, slice_of(w.isr, sizeof(w.isr))).p;
    *t = (struct kcluster_topic){.name = SLICE_LIT("t"),
                                 .id = {1, created},
                                 .created = created,
                                 .partitions = p,
                                 .partitions_n = 1};
    n->topic = t;
    krig_tell(w.r[id], n);
}

static void tell_topic(int32_t id)
{
    tell_topic_created(id, 0);
}

static void decide(int32_t leader, int32_t isr_n, int32_t first)
{
    w.is.leader = leader;
    w.is.leader_epoch++;
    w.is.version++;
    w.is.isr_n = isr_n;
    w.isr[0] = first;
    w.isr[1] = MEMBERS + 1 - first;
    for (int32_t i = 1; i <= MEMBERS; i++) {
        tell_topic(i);
    }
}

// ---- the network

static bool carry(struct krig *from, uint32_t conn, size_t *done, struct krig *to, uint32_t at)
{
    struct slice new = slice_skip(buf_slice(&from->f->net.conns[conn].sent), *done);
    if (!new.n || w.cut || to->f->net.conns[at].paused) {
        return false;
    }
    *done += new.n;
    krig_bytes(to, at, new);
    return true;
}

static bool connect(int32_t id)
{
    struct krig *leader = w.r[MEMBERS + 1 - id];
    uint32_t conn = w.cut ? 0 : krig_dialed(w.r[id], (uint16_t)(PORT + leader->id));
    if (conn) {
        w.out[id] = conn;
        w.in[id] = krig_connect(leader);
        w.asked[id] = w.answered[id] = 0;
    }
    return conn != 0;
}

static void run(void)
{
    for (bool busy = true; busy;) {
        busy = false;
        for (int32_t id = 1; id <= MEMBERS; id++) {
            struct krig *leader = w.r[MEMBERS + 1 - id];
            krig_turn(w.r[id]);
            busy |= connect(id);
            if (w.out[id]) {
                busy |= carry(w.r[id], w.out[id], &w.asked[id], leader, w.in[id]);
                krig_turn(leader);
                busy |= carry(leader, w.in[id], &w.answered[id], w.r[id], w.out[id]);
            }
        }
    }
}

static void pass_ms(int64_t ms)
{
    for (; ms > 0; ms -= 100) {
        for (int32_t id = 1; id <= MEMBERS; id++) {
            krig_pass_ms(w.r[id], 100);
        }
        run();
    }
}

// The cluster does what a leader has proposed.
static void accept_proposal(int32_t leader, int32_t isr_n)
{
    struct krig *r = w.r[leader];
    while (r->asks_n && r->asks[0]->type != KCLUSTER_ALTER_ISR) {
        krig_drop_ask(r);
    }
    assert_int_equal(r->asks_n, 1);
    const struct kcluster_partition *p = r->asks[0]->topic.partitions;
    assert_int_equal(p->version, w.is.version);
    assert_int_equal(p->leader_epoch, w.is.leader_epoch);
    assert_int_equal(p->isr_n, isr_n);
    w.is.version++;
    w.is.isr_n = isr_n;
    memcpy(w.isr, p->isr, (size_t)isr_n * sizeof(*p->isr));
    krig_answer_ask(r, 0, 0);
    for (int32_t i = 1; i <= MEMBERS; i++) {
        tell_topic(i);
    }
    run();
}

// ---- clients

// padding: bytes for a partition that does not exist.
static void put_produce(struct buf *frame, int16_t acks, const char *value, struct slice padding)
{
    struct buf batch = {0};
    struct kbatch_builder m;
    kbatch_begin(&m, &batch, 0, 1);
    kbatch_put(&m, SLICE_NULL, slice_str(value), 1);
    kbatch_end(&m);
    struct produce_request_partition p[] = {{.index = 0, .records = buf_slice(&batch)},
                                            {.index = 1, .records = padding}};
    struct produce_request_topic t = {
        .name = SLICE_LIT("t"), .partition_data = p, .partition_data_n = padding.n ? 2 : 1};
    struct produce_request q = {
        .acks = acks, .timeout_ms = 60000, .topic_data = &t, .topic_data_n = 1};
    krig_put_request(frame, KAPI_produce, 8, 5, &q);
    buf_fini(&batch);
}

static void send(int32_t id, int16_t acks, const char *value)
{
    struct buf frame = {0};
    put_produce(&frame, acks, value, SLICE_NULL);
    krig_bytes(w.r[id], w.client[id], buf_slice(&frame));
    krig_turn(w.r[id]);
    buf_fini(&frame);
}

static int16_t answer(int32_t id)
{
    const struct produce_response *a = krig_answer(w.r[id], w.client[id], KAPI_produce, 8, 5);
    return a->responses[0].partition_responses[0].error_code;
}

// The values that a consumer reads from the start of the log on, one character each.
static void expect_from(int32_t id, int64_t start, const char *values)
{
    struct fetch_request_partition p = {
        .current_leader_epoch = -1, .fetch_offset = start, .partition_max_bytes = 1 << 20};
    struct fetch_request_topic t = {.topic = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    struct fetch_request q = {.replica_id = -1,
                              .max_bytes = 1 << 20,
                              .session_epoch = -1,
                              .topics = &t,
                              .topics_n = 1,
                              .rack_id = SLICE_LIT(""),
                              .replica_state = {-1, -1}};
    uint32_t conn = krig_connect(w.r[id]); // a request that waits would hold back this one
    krig_ask(w.r[id], conn, KAPI_fetch, 11, 6, &q);
    const struct fetch_response *a = krig_answer(w.r[id], conn, KAPI_fetch, 11, 6);
    assert_int_equal(a->responses[0].partitions[0].error_code, 0);
    assert_int_equal(a->responses[0].partitions[0].log_start_offset, start);
    struct slice rest = a->responses[0].partitions[0].records;
    struct kbatch b;
    char got[64] = "";
    size_t n = 0;
    while (rest.n && kbatch_next(&rest, &b) == ERR_OK) {
        got[n++] = (char)b.records.p[b.records.n - 2]; // behind the value: no headers
    }
    assert_string_equal(got, values);
    krig_disconnect(w.r[id], conn);
}

static void expect(int32_t id, const char *values)
{
    expect_from(id, 0, values);
}

// ---- tests

// *state: the brokers' properties, if they are not the usual ones.
static int setup(void **state)
{
    const char *properties = *state ? *state : "replica.lag.time.max.ms=10000\n";
    memset(&w, 0, sizeof(w));
    w.is.leader_epoch = -1;
    w.is.version = -1;
    for (int32_t id = 1; id <= MEMBERS; id++) {
        w.r[id] = krig_new_member(id, properties);
        w.client[id] = krig_connect(w.r[id]);
    }
    for (int32_t id = 1; id <= MEMBERS; id++) {
        tell_brokers(id);
    }
    decide(1, 2, 1);
    run();
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    for (int32_t id = 1; id <= MEMBERS; id++) {
        krig_free(&w.r[id]);
    }
    return 0;
}

static void test_a_follower_has_what_is_acknowledged(void **state)
{
    (void)state;
    w.cut = true;
    send(1, -1, "a");
    run();
    assert_false(krig_has_answer(w.r[1], w.client[1]));
    expect(1, ""); // not committed
    w.cut = false;
    run();
    assert_int_equal(answer(1), 0);
    expect(1, "a");
    send(2, 1, "b");
    assert_int_equal(answer(2), KERR_NOT_LEADER_OR_FOLLOWER);
}

static void test_a_follower_syncs_before_it_acknowledges(void **state)
{
    (void)state;
    for (int i = 0; i < 20; i++) {
        send(1, -1, "a");
        run();
        assert_int_equal(answer(1), 0);
    }
    krig_crash(w.r[2], true);
    tell_brokers(2);
    decide(2, 1, 2);
    krig_turn(w.r[2]);
    expect(2, "aaaaaaaaaaaaaaaaaaaa");
}

static void test_every_replica_describes_producers(void **state)
{
    (void)state;
    int32_t twice[] = {0, 0};
    struct describe_producers_request_topic t = {SLICE_LIT("t"), twice, 2};
    for (int32_t id = 1; id <= 2; id++) {
        krig_ask(w.r[id], w.client[id], KAPI_describe_producers, 0, 7,
                 &(struct describe_producers_request){.topics = &t, .topics_n = 1});
        const struct describe_producers_response *a =
            krig_answer(w.r[id], w.client[id], KAPI_describe_producers, 0, 7);
        assert_int_equal(a->topics[0].partitions[0].error_code, KERR_NONE);
        assert_int_equal(a->topics[0].partitions[1].error_code, KERR_INVALID_REQUEST);
    }
}

static int32_t count_producers(int32_t id)
{
    struct describe_producers_request_topic t = {SLICE_LIT("t"), (int32_t[]){0}, 1};
    krig_ask(w.r[id], w.client[id], KAPI_describe_producers, 0, 7,
             &(struct describe_producers_request){.topics = &t, .topics_n = 1});
    const struct describe_producers_response *a =
        krig_answer(w.r[id], w.client[id], KAPI_describe_producers, 0, 7);
    return a->topics->partitions->active_producers_n;
}

static void test_producers_expire_between_the_checks_of_retention(void **state)
{
    (void)state;
    struct buf batch = {0};
    struct kbatch_builder m;
    kbatch_begin(&m, &batch, 0, 1);
    kbatch_put(&m, SLICE_NULL, SLICE_LIT("a"), 1);
    kbatch_set_producer(&m, 7, 0, 0);
    kbatch_end(&m);
    krig_send_batch(w.r[1], w.client[1], "t", buf_slice(&batch));
    buf_fini(&batch);
    pass_ms(4000);
    assert_int_equal(krig_produced(w.r[1], w.client[1])->error_code, 0);
    assert_int_equal(count_producers(1) + count_producers(2), 2);
    pass_ms(2000);
    assert_int_equal(count_producers(1) + count_producers(2), 0);
}

// Returns the latest offset, or the negated error.
static int64_t list_latest(int32_t id, int32_t replica_id, int32_t epoch)
{
    struct list_offsets_request_partition p = {.current_leader_epoch = epoch, .timestamp = -1};
    struct list_offsets_request_topic t = {
        .name = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    struct list_offsets_request q = {.replica_id = replica_id, .topics = &t, .topics_n = 1};
    krig_ask(w.r[id], w.client[id], KAPI_list_offsets, 5, 7, &q);
    const struct list_offsets_response *a =
        krig_answer(w.r[id], w.client[id], KAPI_list_offsets, 5, 7);
    return a->topics->partitions->error_code ? -a->topics->partitions->error_code
                                             : a->topics->partitions->offset;
}

static void test_a_follower_checks_the_epoch_first_and_answers_tools(void **state)
{
    (void)state;
    decide(1, 2, 1);
    pass_ms(1000);
    send(1, 1, "a");
    assert_int_equal(answer(1), 0);
    assert_int_equal(list_latest(1, -1, -1), 0);
    assert_int_equal(list_latest(1, KREPLICA_DEBUGGING, -1), 1);
    run();
    assert_int_equal(list_latest(2, KREPLICA_DEBUGGING, -1), 1);
    assert_int_equal(list_latest(2, -1, 0), -KERR_FENCED_LEADER_EPOCH);
    assert_int_equal(list_latest(2, -1, 1), -KERR_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(list_latest(2, -1, 2), -KERR_UNKNOWN_LEADER_EPOCH);
}

static void test_a_follower_takes_over(void **state)
{
    (void)state;
    send(1, -1, "a");
    run();
    assert_int_equal(answer(1), 0);
    w.cut = true;
    send(1, 1, "b"); // only the old leader has it
    assert_int_equal(answer(1), 0);
    run();
    decide(2, 1, 2);
    run();
    send(2, -1, "c");
    run();
    assert_int_equal(answer(2), 0);
    expect(2, "ac");
    w.cut = false;
    pass_ms(1000); // the old leader removes its record, and follows
    accept_proposal(2, 2);
    decide(1, 2, 1);
    pass_ms(1000);
    expect(1, "ac");
}

// Its messages have no epochs, and are of a former leader that had not committed them.
static void expect_an_old_format_to_diverge(bool in_a_later_epoch)
{
    w.cut = true;
    send(1, 1, "a");
    assert_int_equal(answer(1), 0);
    decide(2, 2, 2);
    krig_turn(w.r[2]);
    send(2, 1, "b");
    assert_int_equal(answer(2), 0);
    int32_t first_epoch = w.is.leader_epoch;
    if (in_a_later_epoch) {
        decide(2, 2, 2);
        krig_turn(w.r[2]);
    }
    struct fetch_request_partition p = {.current_leader_epoch = w.is.leader_epoch,
                                        .fetch_offset = 1,
                                        .last_fetched_epoch = -1,
                                        .partition_max_bytes = 1 << 20};
    struct fetch_request_topic t = {.topic = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    struct fetch_request q = {.replica_id = 1,
                              .max_bytes = 1 << 20,
                              .session_epoch = -1,
                              .topics = &t,
                              .topics_n = 1,
                              .rack_id = SLICE_LIT(""),
                              .replica_state = {-1, -1}};
    krig_ask(w.r[2], w.client[2], KAPI_fetch, 12, 6, &q);
    const struct fetch_response *a = krig_answer(w.r[2], w.client[2], KAPI_fetch, 12, 6);
    assert_int_equal(a->responses[0].partitions[0].diverging_epoch.epoch, first_epoch);
    assert_int_equal(a->responses[0].partitions[0].diverging_epoch.end_offset, 0);
    expect(2, ""); // not committed
}

static void test_an_in_sync_follower_with_a_tail_in_an_old_format_diverges(void **state)
{
    (void)state;
    expect_an_old_format_to_diverge(false);
}

static void test_an_old_format_diverges_after_a_second_epoch_too(void **state)
{
    (void)state;
    expect_an_old_format_to_diverge(true);
}

static void test_the_in_sync_replicas_shrink_and_grow(void **state)
{
    (void)state;
    send(1, -1, "a");
    run();
    assert_int_equal(answer(1), 0);
    w.cut = true;
    send(1, -1, "b");
    pass_ms(2 * LAG_MS);
    assert_false(krig_has_answer(w.r[1], w.client[1]));
    accept_proposal(1, 1);
    assert_int_equal(answer(1), 0);
    w.cut = false;
    pass_ms(1000);
    accept_proposal(1, 2);
    expect(1, "ab");
}

static void test_what_is_deleted_does_not_return(void **state)
{
    (void)state;
    struct delete_records_request_partition p = {.offset = 1};
    struct delete_records_request_topic t = {
        .name = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    struct delete_records_request q = {.topics = &t, .topics_n = 1, .timeout_ms = 1000};
    for (const char *value = "a"; value; value = *value == 'a' ? "b" : NULL) {
        send(1, -1, value);
        run();
        assert_int_equal(answer(1), 0);
    }
    krig_ask(w.r[1], w.client[1], KAPI_delete_records, 1, 7, &q);
    assert_false(krig_has_answer(w.r[1], w.client[1])); // the follower still has the record
    run();
    const struct delete_records_response *a =
        krig_answer(w.r[1], w.client[1], KAPI_delete_records, 1, 7);
    assert_int_equal(a->topics->partitions->error_code, 0);
    assert_int_equal(a->topics->partitions->low_watermark, 1);
    w.cut = true;
    p.offset = 2;
    krig_ask(w.r[1], w.client[1], KAPI_delete_records, 1, 8, &q);
    pass_ms(1000);
    a = krig_answer(w.r[1], w.client[1], KAPI_delete_records, 1, 8);
    assert_int_equal(a->topics->partitions->error_code, KERR_REQUEST_TIMED_OUT);
    decide(2, 1, 2);
    run();
    expect_from(2, 1, "b");
}

static int64_t high_watermark(int32_t id)
{
    return ktopics_get(&w.r[id]->b->meta.topics, SLICE_LIT("t"))->replicas[0]->core.high_watermark;
}

// The follower's truncation leaves nothing to fetch, so no records bring the high watermark.
static void test_a_follower_that_has_truncated_learns_the_high_watermark(void **state)
{
    (void)state;
    send(1, 1, "a");
    assert_int_equal(answer(1), 0);
    assert_true(carry(w.r[1], w.in[2], &w.answered[2], w.r[2], w.out[2]));
    w.cut = true;
    run();
    send(1, 1, "b");
    assert_int_equal(answer(1), 0);
    decide(2, 1, 2);
    assert_int_equal(high_watermark(1), 0);
    w.cut = false;
    pass_ms(2000);
    assert_int_equal(high_watermark(2), 1);
    assert_int_equal(high_watermark(1), 1);
}

// Both topics have the same leader and epoch.
static void test_a_follower_of_a_deleted_topic_acknowledges_nothing_of_the_next(void **state)
{
    (void)state;
    tell_topic_created(1, 1);
    pass_ms(1000);
    send(1, -1, "a");
    pass_ms(1000);
    assert_false(krig_has_answer(w.r[1], w.client[1]));
    tell_topic_created(2, 1);
    pass_ms(1000);
    assert_int_equal(answer(1), 0);
}

// The end of a reassignment changes the replicas without a new epoch.
static void test_a_proposal_ends_when_its_replica_has_gone(void **state)
{
    (void)state;
    decide(1, 1, 1);
    pass_ms(1000);
    while (w.r[1]->asks_n && w.r[1]->asks[0]->type != KCLUSTER_ALTER_ISR) {
        krig_drop_ask(w.r[1]);
    }
    w.moved = true;
    tell_topic(1);
    tell_topic(2);
    krig_answer_ask(w.r[1], KERR_INVALID_REQUEST, 0);
    pass_ms(1000);
    accept_proposal(1, 1);
    send(1, -1, "a");
    run();
    assert_int_equal(answer(1), 0);
}

static void test_producers_that_fill_the_memory_do_not_block_followers(void **state)
{
    (void)state;
    enum { PADDING = 90 << 20, PRODUCERS = 3, BEGINNING = 256 << 10 };
    struct krig *leader = w.r[1];
    struct buf frame = {0};
    uint8_t *padding = mem_zalloc(PADDING);
    put_produce(&frame, -1, "a", slice_of(padding, PADDING));
    mem_free(padding);
    w.cut = true;
    for (int i = 0; i < PRODUCERS; i++) {
        krig_bytes(leader, w.client[1], buf_slice(&frame));
        krig_turn(leader);
    }
    uint32_t late = krig_connect(leader);
    krig_bytes(leader, late, slice_head(buf_slice(&frame), BEGINNING));
    assert_true(leader->f->net.conns[w.client[1]].paused);
    assert_true(leader->f->net.conns[late].paused);
    w.cut = false;
    run();
    for (int i = 0; i < PRODUCERS; i++) {
        assert_int_equal(answer(1), 0);
    }
    assert_false(leader->f->net.conns[w.client[1]].paused);
    assert_false(leader->f->net.conns[late].paused);
    buf_fini(&frame);
}

// Until then a stop must not leave the mark of a clean one.
static void test_a_crash_counts_until_the_controller_has_acted(void **state)
{
    (void)state;
    w.is.before_crash = true;
    tell_topic(2);
    assert_false(kbroker_has_joined(w.r[2]->b));
    w.is.before_crash = false;
    decide(1, 1, 1);
    assert_true(kbroker_has_joined(w.r[2]->b));
}

// ---- flawed replicas

#define FOLDER   "/kafka/t-0/"
#define SEGMENTS "log.segment.bytes=100\n" // one batch in each

static void put_all(int32_t leader, const char *values)
{
    for (; *values; values++) {
        send(leader, -1, (char[]){*values, '\0'});
        run();
        assert_int_equal(answer(leader), 0);
    }
    pass_ms(1000); // the follower learns the high watermark
}

// The latest ask of this type. All are dropped at the next accept_proposal().
static const struct kcluster_change *last_ask(int32_t id, enum kcluster_change_type type)
{
    const struct kcluster_change *last = NULL;
    for (size_t i = 0; i < w.r[id]->asks_n; i++) {
        last = w.r[id]->asks[i]->type == type ? w.r[id]->asks[i] : last;
    }
    return last;
}

static enum kflaw reported_flaw(int32_t id)
{
    pass_ms(200);
    const struct kcluster_change *a = last_ask(id, KCLUSTER_CONDITIONS);
    return a && a->conditions_n ? a->conditions[0].flaw : KFLAW_NONE;
}

static bool has_file(int32_t id, const char *path)
{
    return crashdisk_peek(w.r[id]->f->disk, path).p != NULL;
}

// Both connections between the brokers end with it.
static void restart(int32_t id)
{
    int32_t other = MEMBERS + 1 - id;
    if (w.out[other]) {
        krig_disconnect(w.r[other], w.out[other]);
    }
    if (w.out[id]) {
        krig_disconnect(w.r[other], w.in[id]);
    }
    w.out[1] = w.out[2] = 0;
    krig_crash(w.r[id], false);
    w.client[id] = krig_connect(w.r[id]);
    w.is.before_start = true;
    tell_brokers(id);
}

static void test_a_full_follower_rests_until_there_is_space(void **state)
{
    (void)state;
    struct crashdisk *disk = w.r[2]->f->disk;
    put_all(1, "a");
    crashdisk_set_capacity(disk, crashdisk_used(disk));
    pass_ms(600);
    assert_int_equal(reported_flaw(2), KFLAW_FULL);
    assert_int_equal(w.r[2]->b->store.space.full_n, 1);
    decide(1, 1, 1);
    pass_ms(2000);
    assert_null(last_ask(1, KCLUSTER_ALTER_ISR)); // although it has all records
    put_all(1, "b");
    crashdisk_set_capacity(disk, UINT64_MAX);
    pass_ms(2000);
    accept_proposal(1, 2);
    assert_int_equal(reported_flaw(2), KFLAW_NONE);
    assert_int_equal(w.r[1]->b->replicas.isr.shrinks, 1);
    assert_int_equal(w.r[1]->b->replicas.isr.expansions, 1);
}

// The last record reaches broker 2, whose disk is full before it hears of the commit.
static void fill_follower(void)
{
    struct crashdisk *disk = w.r[2]->f->disk;
    put_all(1, "ab");
    send(1, 1, "c");
    assert_int_equal(answer(1), 0);
    assert_true(carry(w.r[1], w.in[2], &w.answered[2], w.r[2], w.out[2]));
    w.cut = true;
    run();
    crashdisk_set_capacity(disk, crashdisk_used(disk));
    pass_ms(1000);
    decide(1, 1, 1);
    run();
    assert_int_equal(high_watermark(2), 2);
    w.cut = false;
    pass_ms(3000);
    assert_true(has_file(2, FOLDER "00000000000000000000.log"));
}

static void test_retention_frees_a_full_follower(void **state)
{
    (void)state;
    fill_follower();
    krig_tell_setting(w.r[2], "brokers/2", "log.retention.ms", "1");
    pass_ms(2000);
    assert_false(has_file(2, FOLDER "00000000000000000000.log"));
    assert_null(last_ask(1, KCLUSTER_ALTER_ISR));
}

static void test_deleted_records_free_a_full_follower(void **state)
{
    (void)state;
    struct delete_records_request_partition p = {.offset = 4};
    struct delete_records_request_topic t = {
        .name = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    fill_follower();
    put_all(1, "de");
    krig_ask(w.r[1], krig_connect(w.r[1]), KAPI_delete_records, 1, 7,
             &(struct delete_records_request){.topics = &t, .topics_n = 1});
    pass_ms(3000);
    assert_false(has_file(2, FOLDER "00000000000000000000.log"));
    crashdisk_set_capacity(w.r[2]->f->disk, UINT64_MAX);
    pass_ms(3000);
    accept_proposal(1, 2);
    decide(2, 1, 2);
    run();
    expect_from(2, 4, "e");
}

static void test_a_full_former_leader_does_not_take_its_tail_for_committed(void **state)
{
    (void)state;
    struct crashdisk *disk = w.r[1]->f->disk;
    put_all(1, "a");
    w.cut = true;
    send(1, 1, "b");
    assert_int_equal(answer(1), 0);
    crashdisk_set_capacity(disk, crashdisk_used(disk));
    pass_ms(1000);
    decide(2, 1, 2);
    run();
    put_all(2, "xy");
    w.cut = false;
    pass_ms(3000);
    assert_int_equal(high_watermark(1), 1);
    krig_tell_setting(w.r[1], "brokers/1", "log.retention.ms", "1");
    pass_ms(2000);
    assert_false(has_file(1, FOLDER "00000000000000000000.log"));
}

static void test_an_empty_replica_leads_only_when_it_is_forced(void **state)
{
    (void)state;
    put_all(1, "ab");
    decide(1, 1, 1);
    crashdisk_lose(w.r[1]->f->disk, "/kafka/");
    for (int i = 0; i < 2; i++) { // the second start finds a folder
        restart(1);
        decide(1, 1, 1);
        pass_ms(1000);
        assert_int_equal(reported_flaw(1), KFLAW_INCOMPLETE);
        send(1, 1, "c");
        assert_int_equal(answer(1), KERR_NOT_LEADER_OR_FOLLOWER);
    }
    decide(-1, 1, 1);
    assert_int_equal(reported_flaw(2), KFLAW_NONE);
    assert_int_equal(last_ask(2, KCLUSTER_CONDITIONS)->conditions[0].end, 2);
    assert_int_equal(last_ask(1, KCLUSTER_CONDITIONS)->conditions[0].end, 0);

    w.is.forced = true;
    decide(1, 1, 1);
    pass_ms(1000);
    put_all(1, "c");
    expect(1, "c");
    assert_true(has_file(2, FOLDER "00000000000000000000.log.committed.aside"));
    assert_false(has_file(1, FOLDER "reeve-incomplete"));
}

static void test_the_only_replica_returns_empty(void **state)
{
    (void)state;
    put_all(1, "a");
    w.moved = true;
    crashdisk_lose(w.r[1]->f->disk, "/kafka/");
    restart(1);
    decide(1, 1, 1);
    run();
    put_all(1, "b");
    expect(1, "b");
    assert_true(fake_env_logged(w.r[1]->f, "may have lost records"));
}

static void cut_second_segment(int32_t id)
{
    const char *path = FOLDER "00000000000000000001.log";
    kstore_sync(&w.r[id]->b->store);
    run();
    struct slice bytes = crashdisk_peek(w.r[id]->f->disk, path);
    crashdisk_place(w.r[id]->f->disk, path, slice_head(bytes, bytes.n - 1));
    restart(id);
}

static void test_a_damaged_replica_is_repaired_from_its_leader(void **state)
{
    (void)state;
    const char *old = FOLDER "00000000000000000002.log.damaged-1";
    put_all(1, "abcd");
    cut_second_segment(2);
    tell_topic(2);
    assert_int_equal(reported_flaw(2), KFLAW_DAMAGED);
    w.cut = true;
    decide(1, 1, 1);
    pass_ms(1000);
    assert_false(has_file(2, old)); // the leader has not shown that it has the records
    w.cut = false;
    pass_ms(1000);
    assert_true(has_file(2, old));
    accept_proposal(1, 2);
    assert_false(has_file(2, old));
    assert_int_equal(reported_flaw(2), KFLAW_NONE);
    decide(2, 1, 2);
    run();
    assert_true(slice_eq(crashdisk_peek(w.r[1]->f->disk, FOLDER "00000000000000000001.log"),
                         crashdisk_peek(w.r[2]->f->disk, FOLDER "00000000000000000001.log")));
}

static void test_a_repair_keeps_what_the_leader_lacks(void **state)
{
    (void)state;
    put_all(1, "abcd");
    cut_second_segment(1);
    cut_second_segment(2);
    decide(1, 1, 1);
    pass_ms(2000);
    accept_proposal(1, 2);
    assert_true(has_file(2, FOLDER "00000000000000000001.log.damaged-1"));
    assert_int_equal(reported_flaw(2), KFLAW_NONE); // or it would leave the ISR again and again
}

static void test_a_follower_that_has_restarted_is_not_added(void **state)
{
    (void)state;
    decide(1, 1, 1);
    pass_ms(1000);
    assert_int_equal(last_ask(1, KCLUSTER_ALTER_ISR)->brokers_version, 0);
    w.starts++;
    tell_brokers(1);
    while (w.r[1]->asks_n) {
        krig_answer_ask(w.r[1], KERR_INVALID_REQUEST, 0);
    }
    pass_ms(1000);
    accept_proposal(1, 1); // the proposal is withdrawn
    pass_ms(1000);
    assert_null(last_ask(1, KCLUSTER_ALTER_ISR)); // these fetches are of the former registration
}

// ---- findings

// Returns the number of findings, and the first one.
static int32_t ask_findings(int32_t id, bool wants,
                            const struct describe_log_dirs_response_finding **first)
{
    krig_ask(w.r[id], w.client[id], KAPI_describe_log_dirs, 4, 9,
             &(struct describe_log_dirs_request){.include_findings = wants});
    const struct describe_log_dirs_response *a =
        krig_answer(w.r[id], w.client[id], KAPI_describe_log_dirs, 4, 9);
    *first = a->findings;
    return a->findings_n;
}

static void expect_no_finding(int32_t id)
{
    const struct describe_log_dirs_response_finding *f;
    assert_int_equal(ask_findings(id, true, &f), 0);
}

static void expect_finding(int32_t id, enum kfinding_severity severity, const char *words)
{
    const struct describe_log_dirs_response_finding *f;
    assert_int_equal(ask_findings(id, false, &f), 0);
    assert_int_equal(ask_findings(id, true, &f), 1);
    assert_int_equal(f->severity, severity);
    assert_non_null(strstr(arena_fmt(&w.r[id]->mem, "%.*s", SLICE_ARG(f->text)), words));
}

static void test_a_partition_without_a_leader_names_what_it_waits_for(void **state)
{
    (void)state;
    put_all(1, "a");
    decide(-1, 1, 1);
    expect_no_finding(1); // the controller is about to elect it

    struct kcluster_update *n = kcluster_update_new(KCLUSTER_BROKERS);
    struct kcluster_broker *self = arena_zalloc(&n->mem, sizeof(*self));
    kbroker_endpoints(w.r[2]->b, &n->mem, self);
    n->brokers = self;
    n->brokers_n = 1;
    krig_tell(w.r[2], n);
    expect_finding(2, KFINDING_NOTICE, "1 partition waits for broker 1, which may have");
    expect_finding(2, KFINDING_NOTICE, "reeve kafka topic elect --unclean");

    crashdisk_lose(w.r[1]->f->disk, "/kafka/");
    restart(1);
    tell_topic(1);
    run();
    expect_finding(1, KFINDING_NOTICE, "waits for broker 1 to get the right disks back");
}

// ---- records that the leader lacks

// Broker 1 returns without its records, leads, and takes others before broker 2 reaches it.
static void lead_with_other_records(const char *values)
{
    w.cut = true;
    crashdisk_lose(w.r[1]->f->disk, "/kafka/");
    restart(1);
    decide(-1, 1, 1);
    run();
    w.is.forced = true;
    w.is.lossy_epoch = w.is.leader_epoch + 1;
    decide(1, 1, 1);
    run();
    put_all(1, values);
    w.cut = false;
    pass_ms(2000);
}

static void test_committed_records_are_reported_until_their_file_is_removed(void **state)
{
    (void)state;
    const char *file = FOLDER "00000000000000000000.log.committed.aside";
    put_all(1, "ab");
    lead_with_other_records("x");
    expect_finding(2, KFINDING_DEGRADED, file);
    restart(2);
    tell_topic(2);
    expect_finding(2, KFINDING_DEGRADED, file);
    crashdisk_lose(w.r[2]->f->disk, file);
    expect_no_finding(2);
}

static void test_a_reassignment_deletes_nothing_that_was_set_aside(void **state)
{
    (void)state;
    put_all(1, "ab");
    lead_with_other_records("x");
    w.moved = true;
    decide(1, 1, 1);
    run();
    assert_false(has_file(2, FOLDER "00000000000000000000.log"));
    for (int i = 0; i < 2; i++) {
        expect_finding(2, KFINDING_DEGRADED, "-stray/00000000000000000000.log.committed.aside");
        restart(2);
    }
}

static void test_an_old_high_watermark_lets_no_acknowledged_record_be_deleted(void **state)
{
    (void)state;
    const char *file = FOLDER "00000000000000000000.log.aside";
    put_all(1, "ab");
    struct slice before = arena_copy(
        &w.r[1]->mem, crashdisk_peek(w.r[2]->f->disk, FOLDER "00000000000000000000.log"));
    restart(2);
    lead_with_other_records("x");
    assert_true(slice_eq(crashdisk_peek(w.r[2]->f->disk, file), before));
    expect_finding(2, KFINDING_NOTICE, file);
}

static void test_a_failover_sets_nothing_aside_even_after_a_lossy_election(void **state)
{
    w.is.lossy_epoch = w.is.leader_epoch + 1;
    decide(1, 2, 1);
    pass_ms(1000);
    test_a_follower_takes_over(state);
    expect_no_finding(1);
    expect_no_finding(2);
}

static void test_a_repair_keeps_what_a_lossy_leader_has_replaced(void **state)
{
    (void)state;
    put_all(1, "abcd");
    cut_second_segment(2);
    lead_with_other_records("vwxyz");
    accept_proposal(1, 2);
    assert_true(has_file(2, FOLDER "00000000000000000003.log.damaged-1"));
}

#define WITH_SEGMENTS(name) \
    cmocka_unit_test_prestate_setup_teardown(name, setup, teardown, SEGMENTS)
#define WITH_RETENTION(name)                  \
    cmocka_unit_test_prestate_setup_teardown( \
        name, setup, teardown, "log.retention.check.interval.ms=500\nlog.retention.ms=-1\n")
#define WITH_TWO(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_TWO(test_a_follower_has_what_is_acknowledged),
        cmocka_unit_test_prestate_setup_teardown(test_a_follower_syncs_before_it_acknowledges,
                                                 setup, teardown,
                                                 "log.flush.interval.messages=1\n"),
        WITH_TWO(test_every_replica_describes_producers),
        WITH_TWO(test_a_follower_checks_the_epoch_first_and_answers_tools),
        cmocka_unit_test_prestate_setup_teardown(
            test_producers_expire_between_the_checks_of_retention, setup, teardown,
            "producer.id.expiration.ms=5000\nproducer.id.expiration.check.interval.ms=500\n"),
        WITH_TWO(test_a_follower_takes_over),
        WITH_TWO(test_an_in_sync_follower_with_a_tail_in_an_old_format_diverges),
        WITH_TWO(test_an_old_format_diverges_after_a_second_epoch_too),
        WITH_TWO(test_the_in_sync_replicas_shrink_and_grow),
        WITH_TWO(test_what_is_deleted_does_not_return),
        WITH_TWO(test_a_follower_that_has_truncated_learns_the_high_watermark),
        WITH_TWO(test_a_follower_of_a_deleted_topic_acknowledges_nothing_of_the_next),
        WITH_TWO(test_a_proposal_ends_when_its_replica_has_gone),
        WITH_TWO(test_a_crash_counts_until_the_controller_has_acted),
        WITH_TWO(test_a_full_follower_rests_until_there_is_space),
        WITH_RETENTION(test_retention_frees_a_full_follower),
        WITH_RETENTION(test_deleted_records_free_a_full_follower),
        WITH_RETENTION(test_a_full_former_leader_does_not_take_its_tail_for_committed),
        WITH_TWO(test_an_empty_replica_leads_only_when_it_is_forced),
        WITH_TWO(test_the_only_replica_returns_empty),
        WITH_TWO(test_a_follower_that_has_restarted_is_not_added),
        WITH_SEGMENTS(test_a_damaged_replica_is_repaired_from_its_leader),
        WITH_SEGMENTS(test_a_repair_keeps_what_the_leader_lacks),
        WITH_TWO(test_a_partition_without_a_leader_names_what_it_waits_for),
        WITH_TWO(test_committed_records_are_reported_until_their_file_is_removed),
        WITH_TWO(test_a_reassignment_deletes_nothing_that_was_set_aside),
        WITH_TWO(test_an_old_high_watermark_lets_no_acknowledged_record_be_deleted),
        WITH_TWO(test_a_failover_sets_nothing_aside_even_after_a_lossy_election),
        WITH_SEGMENTS(test_a_repair_keeps_what_a_lossy_leader_has_replaced),
        WITH_TWO(test_producers_that_fill_the_memory_do_not_block_followers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
