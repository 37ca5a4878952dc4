// SPDX-License-Identifier: Apache-2.0
//
// The broker's core with its logs in a simulated world: producers, a consumer and a group that
// commits, while the process or the machine dies at any file call. In half of the seeds the logs
// also move between directories. Each seed is one history.
//
// What must hold: an offset never has another record; a record or commit that was acknowledged
// stays; each idempotent producer has its records in the log once and in order, although it sends
// again what has no answer. If nothing is synced for producers, a power cut may take whole files
// from the beginning of a log, and its end, but leaves no gap.
//
// REEVE_SEED=n runs one seed, REEVE_SEEDS=n the first n.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/rng.h"
#include "broker/wire/batch.h"
#include "test/support/kbroker_rig.h"

enum {
    SEEDS = 150,
    CRASHES = 5,
    STEPS = 400, // of a life at most
    PARTITIONS = 2,
    PRODUCERS = 4,
    IDS = PRODUCERS * (CRASHES + 1),
    WINDOW = 5, // batches without an answer: Kafka's limit for idempotent producers
    RECORDS = PRODUCERS * STEPS * (CRASHES + 1)
};

struct client {
    uint32_t conn;
    int32_t first, next; // correlation ids of the oldest answer that is missing, and of the next
};

// Its records have the values id * RECORDS + sequence.
struct producer {
    struct client c;
    int32_t id;
    int32_t sent, acknowledged; // sequences; sent: since the last start
    int32_t tried;              // sent in any life
};

struct world {
    struct krig *r;
    struct rng rng;
    bool synced; // before the answer
    struct producer producers[PRODUCERS];
    struct client consumer, committer, mover;
    int32_t fetched;                    // partition of the consumer's fetch
    int64_t commits, committed;         // offsets 1, 2, 3 ...: sent, acknowledged
    int64_t starts[PARTITIONS];         // of the logs
    int64_t known[PARTITIONS][RECORDS]; // value + 1 of each offset that a client has heard of
};

static uint32_t below(struct world *w, uint32_t n)
{
    return (uint32_t)rng_below(&w->rng, n);
}

static int32_t partition_of(int32_t producer_id)
{
    return producer_id % PRODUCERS % PARTITIONS;
}

static void learn(struct world *w, int32_t partition, int64_t offset, int64_t value)
{
    assert_in_range(offset, 0, RECORDS - 1);
    int64_t *at = &w->known[partition][offset];
    assert_true(*at == 0 || *at == value + 1);
    *at = value + 1;
}

static void send_request(struct world *w, struct client *c, int16_t key, int16_t version,
                         const void *msg)
{
    struct buf b = {0};
    krig_put_request(&b, key, version, c->next++, msg);
    krig_bytes(w->r, c->conn, buf_slice(&b));
    buf_fini(&b);
}

// ---- producers

static void produce(struct world *w, struct producer *p)
{
    struct buf batch = {0};
    struct kbatch_builder m;
    char text[24];
    snprintf(text, sizeof(text), "%d", p->id * RECORDS + p->sent);
    kbatch_begin(&m, &batch, 0, w->r->f->env.wall.ms);
    kbatch_put(&m, SLICE_NULL, slice_str(text), w->r->f->env.wall.ms);
    kbatch_set_producer(&m, p->id, 0, p->sent++);
    p->tried = p->sent > p->tried ? p->sent : p->tried;
    kbatch_end(&m);
    struct produce_request_partition to = {.index = partition_of(p->id),
                                           .records = buf_slice(&batch)};
    struct produce_request_topic t = {
        .name = SLICE_LIT("t"), .partition_data = &to, .partition_data_n = 1};
    struct produce_request q = {.acks = -1, .topic_data = &t, .topic_data_n = 1};
    send_request(w, &p->c, KAPI_produce, 7, &q);
    buf_fini(&batch);
}

static void take_acknowledgement(struct world *w, struct producer *p)
{
    const struct produce_response *a = krig_answer(w->r, p->c.conn, KAPI_produce, 7, p->c.first++);
    const struct produce_response_partition *of = &a->responses[0].partition_responses[0];
    assert_int_equal(of->error_code, 0);
    learn(w, partition_of(p->id), of->base_offset, p->id * RECORDS + p->acknowledged++);
}

// ---- the consumer

static void fetch(struct world *w, int32_t partition, int64_t offset, int32_t wait_ms)
{
    struct fetch_request_partition p = {.partition = partition,
                                        .current_leader_epoch = -1,
                                        .fetch_offset = offset,
                                        .log_start_offset = -1,
                                        .partition_max_bytes = 100000};
    struct fetch_request_topic t = {.topic = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    struct fetch_request q = {.replica_id = -1,
                              .max_wait_ms = wait_ms,
                              .min_bytes = 1,
                              .max_bytes = 100000,
                              .session_epoch = -1,
                              .topics = &t,
                              .topics_n = 1,
                              .rack_id = SLICE_LIT("")};
    w->fetched = partition;
    send_request(w, &w->consumer, KAPI_fetch, 11, &q);
}

// Returns the offset behind the last record. next: the sequence behind the last one of each
// producer id up to there; NULL: do not check the order.
static int64_t take_records(struct world *w, int64_t offset, int32_t *next)
{
    const struct fetch_response *a =
        krig_answer(w->r, w->consumer.conn, KAPI_fetch, 11, w->consumer.first++);
    const struct fetch_response_partition *of = &a->responses[0].partitions[0];
    struct slice rest = of->records;
    if (of->error_code) {
        assert_int_equal(of->error_code, KERR_OFFSET_OUT_OF_RANGE);
        return offset;
    }
    struct kbatch batch;
    while (rest.n && kbatch_next(&rest, &batch) == ERR_OK) {
        struct kin in = kin_of(batch.records);
        struct krecord record;
        char text[24];
        krecord_next(&in, &record);
        snprintf(text, sizeof(text), "%.*s", SLICE_ARG(record.value));
        int64_t value = strtoll(text, NULL, 10);
        learn(w, w->fetched, batch.base_offset, value);
        if (next && batch.base_offset >= offset) {
            assert_int_equal(batch.base_offset, offset);
            assert_in_range(value / RECORDS, 0, IDS - 1);
            int32_t *at = &next[value / RECORDS];
            // The first records of a producer may have gone with the beginning of the log.
            assert_true(value % RECORDS == *at || (*at == 0 && w->starts[w->fetched] > 0));
            *at = (int32_t)(value % RECORDS) + 1;
            offset++;
        }
    }
    return offset;
}

// ---- the group

static void commit(struct world *w)
{
    struct offset_commit_request_partition p = {.committed_offset = ++w->commits,
                                                .committed_leader_epoch = -1,
                                                .committed_metadata = SLICE_LIT("")};
    struct offset_commit_request_topic t = {
        .name = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    struct offset_commit_request q = {.group_id = SLICE_LIT("g"),
                                      .generation_id_or_member_epoch = -1,
                                      .member_id = SLICE_LIT(""),
                                      .topics = &t,
                                      .topics_n = 1};
    send_request(w, &w->committer, KAPI_offset_commit, 7, &q);
}

static void take_commit(struct world *w)
{
    const struct offset_commit_response *a =
        krig_answer(w->r, w->committer.conn, KAPI_offset_commit, 7, w->committer.first++);
    assert_int_equal(a->topics[0].partitions[0].error_code, 0);
    w->committed++;
}

static void check_commits(struct world *w, bool lossy)
{
    int32_t zero = 0;
    struct offset_fetch_request_topic t = {
        .name = SLICE_LIT("t"), .partition_indexes = &zero, .partition_indexes_n = 1};
    struct offset_fetch_request q = {.group_id = SLICE_LIT("g"), .topics = &t, .topics_n = 1};
    int32_t id = w->committer.next++;
    w->committer.first++;
    krig_ask(w->r, w->committer.conn, KAPI_offset_fetch, 5, id, &q);
    const struct offset_fetch_response *a =
        krig_answer(w->r, w->committer.conn, KAPI_offset_fetch, 5, id);
    assert_int_equal(a->error_code, 0);
    int64_t is = a->topics[0].partitions[0].committed_offset;
    is = is < 0 ? 0 : is;
    assert_in_range(is, lossy ? 0 : w->committed, w->commits);
    w->commits = w->committed = is;
}

// ---- the world

static void move_a_log(struct world *w)
{
    int32_t partition = (int32_t)below(w, PARTITIONS + 1);
    struct alter_replica_log_dirs_request_dir_topic t = {
        .name = slice_str(partition < PARTITIONS ? "t" : "__consumer_offsets"),
        .partitions = &(int32_t){partition % PARTITIONS},
        .partitions_n = 1};
    struct alter_replica_log_dirs_request_dir d = {
        .path = slice_str(w->r->set.dirs[below(w, 3)]), .topics = &t, .topics_n = 1};
    send_request(w, &w->mover, KAPI_alter_replica_log_dirs, 2,
                 &(struct alter_replica_log_dirs_request){.dirs = &d, .dirs_n = 1});
}

static void connect_all(struct world *w)
{
    for (int i = 0; i < PRODUCERS; i++) {
        w->producers[i].c = (struct client){.conn = krig_connect(w->r)};
    }
    w->consumer = (struct client){.conn = krig_connect(w->r)};
    w->mover = (struct client){.conn = krig_connect(w->r)};
    w->committer = (struct client){.conn = krig_connect(w->r)};
}

static void read_answers(struct world *w)
{
    for (int i = 0; i < PRODUCERS; i++) {
        while (krig_has_answer(w->r, w->producers[i].c.conn)) {
            take_acknowledgement(w, &w->producers[i]);
        }
    }
    while (krig_has_answer(w->r, w->consumer.conn)) {
        take_records(w, 0, NULL);
    }
    while (krig_has_answer(w->r, w->committer.conn)) {
        take_commit(w);
    }
}

static void act(struct world *w)
{
    struct producer *p = &w->producers[below(w, PRODUCERS)];
    uint32_t what = below(w, 20);
    if (w->r->dirs_n > 1 && below(w, 30) == 0) {
        move_a_log(w);
    } else if (what < 8 && p->sent - p->acknowledged < WINDOW) {
        produce(w, p);
    } else if (what < 10 && w->consumer.first == w->consumer.next) {
        fetch(w, (int32_t)below(w, PARTITIONS), below(w, 50), (int32_t)below(w, 500));
    } else if (what < 11 && w->committer.next - w->committer.first < WINDOW) {
        commit(w);
    } else if (what < 12) {
        krig_pass(w->r, below(w, 10000));
    } else if (what < 17) {
        krig_run_random_job(w->r, &w->rng);
    } else {
        krig_end_round(w->r);
    }
}

static int64_t find_start(struct world *w, int32_t partition)
{
    struct list_offsets_request_partition p = {
        .partition_index = partition, .current_leader_epoch = -1, .timestamp = PLOG_EARLIEST};
    struct list_offsets_request_topic t = {
        .name = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    struct list_offsets_request q = {.replica_id = -1, .topics = &t, .topics_n = 1};
    int32_t id = w->consumer.next++;
    w->consumer.first++;
    krig_ask(w->r, w->consumer.conn, KAPI_list_offsets, 5, id, &q);
    const struct list_offsets_response *a =
        krig_answer(w->r, w->consumer.conn, KAPI_list_offsets, 5, id);
    assert_int_equal(a->topics[0].partitions[0].error_code, 0);
    return a->topics[0].partitions[0].offset;
}

// Reads both logs from the beginning. lossy: the end of what was known may be missing.
static void check_logs(struct world *w, bool lossy)
{
    for (int32_t i = 0; i < PARTITIONS; i++) {
        int32_t next[IDS] = {0};
        int64_t start = find_start(w, i), end = start, before;
        assert_true(lossy || start == w->starts[i]);
        w->starts[i] = start;
        do {
            before = end;
            fetch(w, i, end, 0);
            krig_turn(w->r);
            end = take_records(w, end, next);
        } while (end > before);
        for (int64_t k = 0; k < RECORDS; k++) {
            if (k < start || k >= end) {
                assert_true(lossy || w->known[i][k] == 0);
                w->known[i][k] = 0;
            }
        }
        for (int k = 0; k < PRODUCERS && !lossy; k++) {
            const struct producer *p = &w->producers[k];
            if (partition_of(p->id) == i) {
                assert_in_range(next[p->id], p->acknowledged, p->tried);
            }
        }
    }
}

static void open_topics(struct world *w)
{
    krig_topic(w->r, "__consumer_offsets", 1);
    krig_topic(w->r, "t", PARTITIONS);
}

// Returns whether the power was cut.
static bool crash_and_start(struct world *w)
{
    bool power = below(w, 2);
    krig_crash(w->r, power);
    return power;
}

static void crash(struct world *w)
{
    bool lossy = crash_and_start(w);
    while (below(w, 3) == 0) { // once more, while it recovers
        crashdisk_crash_after(w->r->f->disk, 1 + below(w, 100));
        open_topics(w);
        lossy |= crash_and_start(w);
    }
    lossy &= !w->synced;
    open_topics(w);
    connect_all(w);
    check_logs(w, lossy);
    check_commits(w, lossy);
    for (int i = 0; i < PRODUCERS; i++) {
        struct producer *p = &w->producers[i];
        if (lossy) { // what follows its lost records would be refused
            *p = (struct producer){.c = p->c, .id = p->id + PRODUCERS};
        }
        p->sent = p->acknowledged;
    }
}

static void run_seed(uint64_t seed)
{
    static struct world w;
    w = (struct world){.rng = {seed}, .synced = seed % 2};
    char settings[200];
    snprintf(settings, sizeof(settings), "log.segment.bytes=700\n%s%s",
             w.synced ? "log.flush.interval.messages=1\n" : "",
             seed % 4 < 2 ? "log.dirs=/a,/b,/c\n" : "");
    w.r = krig_new(settings);
    w.r->f->rng.state = seed;
    w.r->f->cold_one_in = (uint32_t)(seed % 3);
    for (int i = 0; i < PRODUCERS; i++) {
        w.producers[i].id = i;
    }
    open_topics(&w);
    connect_all(&w);
    for (int life = 0; life < CRASHES; life++) {
        crashdisk_crash_after(w.r->f->disk, 1 + below(&w, 800));
        for (int i = 0; i < STEPS && !crashdisk_is_down(w.r->f->disk); i++) {
            act(&w);
            if (!crashdisk_is_down(w.r->f->disk)) { // else the answers have died with the broker
                read_answers(&w);
            }
        }
        crash(&w);
    }
    krig_free(&w.r);
}

static uint64_t seed_now;

static int say_seed(void **state)
{
    (void)state;
    print_message("the last seed was %llu\n", (unsigned long long)seed_now);
    return 0;
}

static void test_crashes(void **state)
{
    (void)state;
    const char *one = getenv("REEVE_SEED"), *many = getenv("REEVE_SEEDS");
    uint64_t first = one ? strtoull(one, NULL, 10) : 1;
    uint64_t last = one ? first : many ? strtoull(many, NULL, 10) : SEEDS;
    for (uint64_t seed = first; seed <= last; seed++) {
        seed_now = seed;
        run_seed(seed);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test_teardown(test_crashes, say_seed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
