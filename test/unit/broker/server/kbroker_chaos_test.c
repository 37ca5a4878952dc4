// SPDX-License-Identifier: Apache-2.0
//
// The broker's core under random clients: they produce, fetch, wait and vanish while topics are
// deleted and made again, and jobs of the disk end at any time. Each seed is one history; in every
// other one the topics are compacted.
//
// What must hold: answers come in the order of requests; a record that was acknowledged is found at
// its offset as long as its topic lives; a fetch brings nothing that was not produced.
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

enum { SEEDS = 100, STEPS = 1500, CLIENTS = 6, TOPICS = 3, RECORDS = STEPS, ASKED = 8 };

struct asked {
    int16_t key;
    int topic, life; // of the topic, when it was asked
    uint32_t value;
};

struct client {
    uint32_t conn;       // 0: not connected
    int32_t first, next; // correlation ids of the oldest answer that is missing, and of the next
    struct asked asked[ASKED];
};

struct world {
    struct krig *r;
    struct rng rng;
    struct client clients[CLIENTS];
    uint32_t values; // so far
    struct {
        int life;                 // how often it was made
        bool there;               // the cluster has it
        bool deleting;            // and removes it
        uint32_t stored[RECORDS]; // value of each offset that was acknowledged; 0: not known
    } topics[TOPICS];
};

static uint32_t below(struct world *w, uint32_t n)
{
    return (uint32_t)rng_below(&w->rng, n);
}

static const char *name_of(int topic)
{
    static const char *const names[TOPICS] = {"a", "b", "c"};
    return names[topic];
}

// ---- requests

static void send_request(struct world *w, struct client *c, struct asked what, int16_t version,
                         const void *msg)
{
    struct buf b = {0};
    krig_put_request(&b, what.key, version, c->next, msg);
    c->asked[c->next++ % ASKED] = what;
    size_t cut = below(w, (uint32_t)b.n); // in two pieces
    if (cut) {
        krig_bytes(w->r, c->conn, slice_of(b.p, cut));
    }
    krig_bytes(w->r, c->conn, slice_of(b.p + cut, b.n - cut));
    buf_fini(&b);
}

static void produce(struct world *w, struct client *c, int topic)
{
    struct buf batch = {0};
    struct kbatch_builder m;
    char text[16], key[16];
    struct asked what = {KAPI_produce, topic, w->topics[topic].life, ++w->values};
    snprintf(text, sizeof(text), "%u", what.value);
    kbatch_begin(&m, &batch, 0, 1000);
    snprintf(key, sizeof(key), "%u", what.value % 5);
    kbatch_put(&m, slice_str(key), slice_str(text), 1000);
    kbatch_end(&m);
    struct produce_request_partition p = {.records = buf_slice(&batch)};
    struct produce_request_topic t = {
        .name = slice_str(name_of(topic)), .partition_data = &p, .partition_data_n = 1};
    struct produce_request q = {.acks = -1, .topic_data = &t, .topic_data_n = 1};
    send_request(w, c, what, 7, &q);
    buf_fini(&batch);
}

static void fetch(struct world *w, struct client *c, int topic)
{
    struct fetch_request_partition p = {.current_leader_epoch = -1,
                                        .fetch_offset = below(w, 30),
                                        .log_start_offset = -1,
                                        .partition_max_bytes = 1000};
    struct fetch_request_topic t = {
        .topic = slice_str(name_of(topic)), .partitions = &p, .partitions_n = 1};
    struct fetch_request q = {.replica_id = -1,
                              .max_wait_ms = (int32_t)below(w, 300),
                              .min_bytes = (int32_t)below(w, 200),
                              .max_bytes = 1000,
                              .session_epoch = -1,
                              .topics = &t,
                              .topics_n = 1,
                              .rack_id = SLICE_LIT("")};
    send_request(w, c, (struct asked){KAPI_fetch, topic, w->topics[topic].life, 0}, 11, &q);
}

// ---- answers

static void remember(struct world *w, const struct asked *q, int64_t offset, uint32_t value)
{
    assert_in_range(offset, 0, RECORDS - 1);
    uint32_t *at = &w->topics[q->topic].stored[offset];
    assert_true(*at == 0 || *at == value);
    *at = value;
}

static void check_records(struct world *w, const struct asked *q, struct slice records)
{
    struct kbatch batch;
    while (records.n && kbatch_next(&records, &batch) == ERR_OK) {
        struct kin in = kin_of(batch.records);
        struct krecord record;
        char text[16];
        if (batch.count == 0) {
            continue; // compacted away
        }
        krecord_next(&in, &record);
        snprintf(text, sizeof(text), "%.*s", SLICE_ARG(record.value));
        uint32_t value = (uint32_t)strtoul(text, NULL, 10);
        assert_in_range(value, 1, w->values);
        remember(w, q, batch.base_offset, value);
    }
}

static void check_answer(struct world *w, struct client *c)
{
    const struct asked *q = &c->asked[c->first % ASKED];
    bool same_life = q->life == w->topics[q->topic].life;
    if (q->key == KAPI_produce) {
        const struct produce_response *a = krig_answer(w->r, c->conn, KAPI_produce, 7, c->first);
        const struct produce_response_partition *p = &a->responses[0].partition_responses[0];
        assert_true(p->error_code == 0 || p->error_code == KERR_UNKNOWN_TOPIC_OR_PARTITION ||
                    p->error_code == KERR_NOT_LEADER_OR_FOLLOWER);
        if (!p->error_code && same_life) {
            remember(w, q, p->base_offset, q->value);
        }
    } else {
        const struct fetch_response *a = krig_answer(w->r, c->conn, KAPI_fetch, 11, c->first);
        if (same_life) {
            check_records(w, q, a->responses[0].partitions[0].records);
        }
    }
    c->first++;
}

// ---- the world

static void change_topic(struct world *w, int topic)
{
    struct kcluster_topic t = {.name = slice_str(name_of(topic)), .partitions_n = 1};
    if (!w->topics[topic].there) {
        w->topics[topic].there = true;
        w->topics[topic].life++;
        memset(w->topics[topic].stored, 0, sizeof(w->topics[topic].stored));
        krig_tell_topic(w->r, &t);
    } else if (!w->topics[topic].deleting && below(w, 4) == 0) {
        w->topics[topic].deleting = t.deleting = true;
        krig_tell_topic(w->r, &t);
    }
}

// The cluster forgets a topic when the broker says that its logs are gone.
static void serve_asks(struct world *w)
{
    while (w->r->asks_n) {
        struct kcluster_change *a = w->r->asks[0];
        for (int i = 0; i < TOPICS; i++) {
            if (a->type == KCLUSTER_LOGS_DELETED && slice_eq_str(a->topic.name, name_of(i)) &&
                w->topics[i].deleting) {
                w->topics[i].there = w->topics[i].deleting = false;
                krig_tell_gone(w->r, name_of(i));
            }
        }
        krig_drop_ask(w->r);
    }
}

static void use_client(struct world *w, struct client *c)
{
    if (!c->conn) {
        *c = (struct client){.conn = krig_connect(w->r)};
    } else if (below(w, 40) == 0) {
        krig_vanish(w->r, c->conn);
        c->conn = 0;
    } else if (c->next - c->first < ASKED) {
        int topic = (int)below(w, TOPICS);
        if (below(w, 2)) {
            produce(w, c, topic);
        } else {
            fetch(w, c, topic);
        }
    }
}

static void read_answers(struct world *w)
{
    for (int i = 0; i < CLIENTS; i++) {
        struct client *c = &w->clients[i];
        while (c->conn && krig_has_answer(w->r, c->conn)) {
            check_answer(w, c);
        }
    }
}

static void run_seed(uint64_t seed)
{
    static struct world w;
    const char *kept = "log.segment.bytes=500\n";
    const char *compacted = "log.segment.bytes=500\nlog.cleanup.policy=compact\n"
                            "log.cleaner.backoff.ms=100\nlog.flush.interval.messages=1\n"
                            "log.cleaner.min.cleanable.ratio=0.1\n";
    w = (struct world){.r = krig_new(seed % 2 ? kept : compacted), .rng = {seed}};
    for (int i = 0; i < STEPS; i++) {
        switch (below(&w, 10)) {
        case 0:
            change_topic(&w, (int)below(&w, TOPICS));
            break;
        case 1:
            krig_pass(w.r, below(&w, 100));
            break;
        case 2:
        case 3:
        case 4:
            krig_run_random_job(w.r, &w.rng);
            break;
        default:
            use_client(&w, &w.clients[below(&w, CLIENTS)]);
            break;
        }
        if (below(&w, 2)) {
            krig_end_round(w.r);
        }
        serve_asks(&w);
        read_answers(&w);
    }
    // In the end everybody has every answer.
    krig_turn(w.r);
    serve_asks(&w);
    for (int i = 0; i < ASKED; i++) { // fetches of one client wait one after the other
        krig_pass_ms(w.r, 1000);
        read_answers(&w);
    }
    for (int i = 0; i < CLIENTS; i++) {
        assert_true(!w.clients[i].conn || w.clients[i].first == w.clients[i].next);
    }
    krig_free(&w.r);
}

static void test_chaos(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        run_seed(seed);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_chaos)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
