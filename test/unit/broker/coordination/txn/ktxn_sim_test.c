// SPDX-License-Identifier: Apache-2.0
//
// Producers with transactions over three coordinators, which crash and take over from each other at
// any write, while answers are lost, markers are late and old producers go on. Each seed is one
// history. Half of the producers use version 2, the level of the feature changes, and in half of
// the histories the ids begin near the end of their epochs.
//
// What must hold:
//   - The records of a transaction are committed in all partitions or in none.
//   - They are committed if its producer was told so, and only if it asked for it.
//   - A producer whose successor has its id writes nothing any more.
//   - In the end no transaction is open, whoever has died.
//
// The partitions are a model of what the server does with them: before the first record of a
// transaction it asks the coordinator whether the producer may write, and a marker that comes
// meanwhile voids the answer.
//
// The same histories with a planted bug must violate one of these rules. REEVE_SEED=n runs one
// seed, REEVE_SEEDS=n the first n.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/rng.h"
#include "test/support/ktxn_rig.h"

enum {
    SEEDS = 300,
    STEPS = 3000,
    IDS = 3,
    PRODUCERS = 24, // in a history, one after the other, and some beside their successors
    TXNS = 64,      // of a producer at most
    PLACES = 4,     // partitions with records
    RECORDS = 4000,
    LATE = 60, // how late markers of former coordinators are
    TIMEOUT_MS = 60000
};

enum plant {
    PLANT_NONE,
    PLANT_OLD_COORDINATOR, // partitions take markers of a coordinator that was replaced
    PLANT_EARLY_ANSWER,    // a write counts before the other replicas have it
    PLANT_LOST_MARKER,     // a partition is left without its marker
    PLANT_NO_QUESTION,     // partitions do not ask the coordinator
    PLANT_LAX_MARKER,      // a marker of version 2 ends a transaction of its own epoch
    PLANT_COUNT
};

static const char *const ids[IDS] = {"a", "b", "orders"};

enum result { OPEN, COMMITTED, ABORTED };

struct record {
    int producer, txn;
    int64_t producer_id;
    enum result result;
};

// What a partition knows of a producer id.
struct seen {
    int64_t id;
    int16_t epoch;
    int32_t coordinator_epoch;
    bool open;
    uint32_t ends; // markers so far
};

struct place {
    struct record records[RECORDS];
    size_t n;
    struct seen seen[PRODUCERS];
    size_t seen_n;
};

enum step { START, IDLE, ADDING, WRITING, ENDING, DEAD };

struct producer {
    int id; // of ids[]
    enum step step;
    int64_t producer_id;
    int16_t epoch;
    bool has_version_2;
    bool replaced; // a later one has its id
    int txn;
    unsigned places; // of the transaction, and where it still has to write
    unsigned to_write;
    bool commit;
    struct ktxn_ask *ask;
    uint32_t ends; // WRITING: when the partition asked
    // A record that is still under way when the producer has given it up. It aborts the transaction
    // and gets a new epoch.
    struct {
        bool is;
        int place, txn;
        int64_t producer_id;
        int16_t epoch;
    } late;
    bool wanted[TXNS], told[TXNS];
};

struct world {
    struct ktxn_rig r;
    struct rng rng;
    enum plant plant;
    struct place places[PLACES];
    struct producer producers[PRODUCERS];
    int producers_n;
    struct ktxn_rig_mark copies[PLACES]; // of markers of version 2, which may arrive again
    const char *wrong;                   // the rule that was violated; NULL: none
};

static uint32_t below(struct world *w, uint32_t n)
{
    return (uint32_t)rng_below(&w->rng, n);
}

static void blame(struct world *w, const char *what)
{
    w->wrong = w->wrong ? w->wrong : what;
}

// ---- partitions

static struct seen *see(struct place *at, int64_t id)
{
    for (size_t i = 0; i < at->seen_n; i++) {
        if (at->seen[i].id == id) {
            return &at->seen[i];
        }
    }
    struct seen *s = &at->seen[at->seen_n++];
    assert_true(at->seen_n <= PRODUCERS);
    *s = (struct seen){.id = id, .epoch = -1, .coordinator_epoch = -1};
    return s;
}

// False: the producer was replaced.
static bool write_record(struct world *w, const struct producer *p, int place, int txn,
                         int16_t epoch)
{
    struct place *at = &w->places[place];
    struct seen *s = see(at, p->producer_id);
    if (epoch < s->epoch) {
        return false;
    }
    if (p->replaced || epoch != p->epoch) {
        blame(w, "a producer that was replaced has written");
    }
    s->epoch = epoch;
    s->open = true;
    assert_true(at->n < RECORDS);
    at->records[at->n++] = (struct record){(int)(p - w->producers), txn, p->producer_id, OPEN};
    return true;
}

static void write_marker(struct world *w, const struct ktxn_rig_mark *m, int place)
{
    struct place *at = &w->places[place];
    struct seen *s = see(at, m->producer_id);
    bool old = m->coordinator_epoch < s->coordinator_epoch && w->plant != PLANT_OLD_COORDINATOR;
    bool is_next = m->version == 2 && m->producer_epoch == s->epoch && s->open;
    if (m->producer_epoch < s->epoch || old || (is_next && w->plant != PLANT_LAX_MARKER)) {
        return;
    }
    if (m->version == 2) {
        w->copies[place] = *m;
    }
    s->epoch = m->producer_epoch;
    s->coordinator_epoch = m->coordinator_epoch;
    s->open = false;
    s->ends++;
    for (size_t i = 0; i < at->n; i++) {
        struct record *x = &at->records[i];
        if (x->result == OPEN && x->producer_id == m->producer_id) {
            x->result = m->commit ? COMMITTED : ABORTED;
        }
    }
}

// ---- producers

static void ask(struct world *w, struct producer *p, int16_t key, int16_t version, const void *q)
{
    p->ask = ktxn_rig_ask(&w->r, ids[p->id], key, version, q);
}

static void ask_for_id(struct world *w, struct producer *p)
{
    struct init_producer_id_request q = {.transactional_id = slice_str(ids[p->id]),
                                         .transaction_timeout_ms = TIMEOUT_MS,
                                         .producer_id = -1,
                                         .producer_epoch = -1};
    ask(w, p, KAPI_init_producer_id, 4, &q);
}

// Of the places in a set of bits, all in the topic "t". Only a producer that adds them itself asks
// in version 3.
static void ask_to_add(struct world *w, struct producer *p, unsigned places, bool verify)
{
    int32_t of[PLACES];
    struct add_partitions_to_txn_request_topic t = {SLICE_LIT("t"), of, 0};
    for (int32_t i = 0; i < PLACES; i++) {
        if (places & 1u << i) {
            of[t.partitions_n++] = i;
        }
    }
    struct add_partitions_to_txn_request_transaction x = {
        slice_str(ids[p->id]), p->producer_id, p->epoch, verify, &t, 1};
    struct add_partitions_to_txn_request q = {&x, 1, x.transactional_id, p->producer_id, p->epoch,
                                              &t, 1};
    ask(w, p, KAPI_add_partitions_to_txn, verify || p->has_version_2 ? 4 : 3, &q);
}

static void ask_to_end(struct world *w, struct producer *p)
{
    struct end_txn_request q = {slice_str(ids[p->id]), p->producer_id, p->epoch, p->commit};
    p->wanted[p->txn] |= p->commit;
    ask(w, p, KAPI_end_txn, p->has_version_2 ? 5 : 3, &q);
}

static int first_of(unsigned places)
{
    int i = 0;
    while (!(places & 1u << i)) {
        i++;
    }
    return i;
}

static void write_next(struct world *w, struct producer *p, int place, bool last)
{
    if (below(w, 20) == 0 && !p->late.is) {
        p->late.is = true;
        p->late.place = place;
        p->late.txn = p->txn;
        p->late.epoch = p->epoch;
        p->late.producer_id = p->producer_id;
        p->commit = false;
        p->step = ENDING;
        return;
    }
    p->to_write &= last ? ~(1u << place) : ~0u;
    p->step = !write_record(w, p, place, p->txn, p->epoch) ? DEAD : p->to_write ? WRITING : ENDING;
}

static void go_on(struct world *w, struct producer *p)
{
    switch (p->step) {
    case START:
        ask_for_id(w, p);
        break;
    case IDLE:
        if (++p->txn == TXNS) {
            p->step = DEAD;
            break;
        }
        p->places = p->to_write = 1 + below(w, (1 << PLACES) - 1);
        p->commit = below(w, 3) > 0;
        p->step = p->has_version_2 ? WRITING : ADDING;
        break;
    case ADDING:
        ask_to_add(w, p, p->places, false);
        break;
    case WRITING: {
        int place = first_of(p->to_write);
        struct seen *s = see(&w->places[place], p->producer_id);
        if ((s->open && s->epoch == p->epoch) || w->plant == PLANT_NO_QUESTION) {
            write_next(w, p, place, below(w, 2));
        } else {
            p->ends = s->ends;
            ask_to_add(w, p, 1u << place, !p->has_version_2);
        }
        break;
    }
    case ENDING:
        ask_to_end(w, p);
        break;
    case DEAD:
        break;
    }
}

static bool is_later(const struct producer *a, const struct producer *b)
{
    return a->producer_id > b->producer_id ||
           (a->producer_id == b->producer_id && a->epoch > b->epoch);
}

static void on_id(struct world *w, struct producer *p, const struct init_producer_id_response *a)
{
    p->producer_id = a->producer_id;
    p->epoch = a->producer_epoch;
    p->step = IDLE;
    p->replaced = false;
    for (struct producer *o = w->producers; o < w->producers + w->producers_n; o++) {
        if (o->id == p->id && o->producer_id >= 0) {
            o->replaced |= is_later(p, o);
            p->replaced |= is_later(o, p); // whose answer came first
        }
    }
}

static void on_added(struct world *w, struct producer *p)
{
    int place = first_of(p->to_write);
    if (p->step == ADDING) {
        p->step = WRITING;
    } else if (see(&w->places[place], p->producer_id)->ends == p->ends) {
        write_next(w, p, place, true);
    }
}

static bool may_retry(int16_t error)
{
    return error == KERR_COORDINATOR_LOAD_IN_PROGRESS || error == KERR_COORDINATOR_NOT_AVAILABLE ||
           error == KERR_NOT_COORDINATOR || error == KERR_CONCURRENT_TRANSACTIONS;
}

static int16_t error_of(const struct ktxn_ask *ask)
{
    const void *a = ask->answer;
    return !a ? KERR_NOT_COORDINATOR // the broker has crashed
           : ask->key == KAPI_init_producer_id
               ? ((const struct init_producer_id_response *)a)->error_code
           : ask->key == KAPI_end_txn ? ((const struct end_txn_response *)a)->error_code
           : ask->version < 4
               ? ((const struct add_partitions_to_txn_response *)a)
                     ->results_by_topic_v3_and_below->results_by_partition->partition_error_code
               : ((const struct add_partitions_to_txn_response *)a)
                     ->results_by_transaction[0]
                     .topic_results[0]
                     .results_by_partition[0]
                     .partition_error_code;
}

static void on_answer(struct world *w, struct producer *p)
{
    const void *a = p->ask->answer;
    int16_t error = error_of(p->ask);
    if (below(w, 10) == 0) { // the answer is lost
        error = KERR_NOT_COORDINATOR;
    }
    if (error && !may_retry(error)) {
        p->step = DEAD;
    } else if (!error && p->step == START) {
        on_id(w, p, a);
    } else if (!error && p->step == ENDING) {
        p->told[p->txn] = p->commit;
        p->step = !p->has_version_2 && p->late.is && p->late.txn == p->txn ? START : IDLE;
        if (p->has_version_2) {
            p->producer_id = ((const struct end_txn_response *)a)->producer_id;
            p->epoch = ((const struct end_txn_response *)a)->producer_epoch;
        }
        if (p->epoch == INT16_MAX) {
            blame(w, "a producer has the last epoch");
        }
    } else if (!error) {
        on_added(w, p);
    }
    ktxn_rig_drop(&w->r, &p->ask);
}

static void run_producer(struct world *w, struct producer *p)
{
    if (p->ask && !p->ask->request) {
        on_answer(w, p);
    } else if (!p->ask) {
        go_on(w, p);
    }
}

// The partition asks whether it still belongs to the transaction. If the producer has written there
// since, the number of the batch is wrong.
static void deliver_late_record(struct world *w, struct producer *p)
{
    if (!p->late.is || p->step == ENDING || see(&w->places[p->late.place], p->producer_id)->open) {
        return;
    }
    p->late.is = false;
    if (p->late.producer_id != p->producer_id) {
        return;
    }
    int16_t epoch = p->epoch;
    struct ktxn_ask *before = p->ask;
    p->epoch = p->late.epoch;
    ask_to_add(w, p, 1u << p->late.place, true);
    p->epoch = epoch;
    int16_t error = error_of(p->ask);
    ktxn_rig_drop(&w->r, &p->ask);
    p->ask = before;
    if (!error || w->plant == PLANT_NO_QUESTION) {
        write_record(w, p, p->late.place, p->late.txn, p->late.epoch);
    }
}

static void add_producer(struct world *w)
{
    if (w->producers_n < PRODUCERS) {
        struct producer *p = &w->producers[w->producers_n++];
        *p = (struct producer){.id = (int)below(w, IDS), .producer_id = -1, .epoch = -1, .txn = -1};
        p->has_version_2 = below(w, 2);
    }
}

// ---- the world

static void end_write(struct world *w, bool may_fail)
{
    if (!w->r.writes_n) {
        return;
    }
    size_t i = below(w, (uint32_t)w->r.writes_n);
    for (size_t k = 0; k < i; k++) { // those before it in the same log come first
        if (w->r.writes[k].partition == w->r.writes[i].partition) {
            i = k;
        }
    }
    int16_t error = !may_fail || below(w, 20) ? KERR_NONE
                    : below(w, 2)             ? KERR_REQUEST_TIMED_OUT
                                              : KERR_NOT_ENOUGH_REPLICAS;
    if (w->plant == PLANT_EARLY_ANSWER && may_fail && below(w, 4) == 0) {
        w->r.writes[i].appended = true; // but it is in no log
    }
    ktxn_rig_written(&w->r, i, error);
}

static void deliver_marker(struct world *w)
{
    if (!w->r.marks_n) {
        return;
    }
    size_t i = below(w, (uint32_t)w->r.marks_n);
    struct ktxn_rig_mark *m = &w->r.marks[i];
    const struct transaction_log_value_topic *t = &m->topics[0];
    uint64_t all = (1ull << t->partition_ids_n) - 1;
    bool stale = w->r.leaders[m->partition] != m->broker ||
                 w->r.epochs[m->partition] != m->coordinator_epoch;
    if (stale && below(w, LATE)) {
        return; // it may come when the producer is in its next transaction
    }
    if (m->left != all) {
        int next = first_of((unsigned)~m->left);
        m->left |= 1ull << next;
        if (w->plant != PLANT_LOST_MARKER || below(w, 20)) {
            write_marker(w, m, t->partition_ids[next]);
        }
    } else {
        int broker = m->broker;
        uint64_t id = m->id;
        ktxn_rig_drop_mark(&w->r, i);
        if (!stale) { // else the server has forgotten it
            ktxn_rig_step(&w->r, broker, (struct kcoord_event){KCOORD_MARKED, .mark = id});
        }
    }
}

static void repeat_marker(struct world *w)
{
    int place = (int)below(w, PLACES);
    if (w->copies[place].version) {
        write_marker(w, &w->copies[place], place);
    }
}

static void change_leader(struct world *w)
{
    w->r.level = (int16_t)below(w, 3);
    int32_t partition = (int32_t)below(w, KTXN_RIG_PARTS);
    int broker = (int)below(w, KTXN_RIG_BROKERS);
    if (broker == w->r.leaders[partition]) {
        ktxn_rig_crash(&w->r, broker, below(w, 3));
    } else {
        ktxn_rig_lead(&w->r, partition, broker, below(w, 3));
    }
}

static void run_step(struct world *w)
{
    uint32_t what = below(w, 1000);
    if (what < 600) {
        run_producer(w, &w->producers[below(w, (uint32_t)w->producers_n)]);
    } else if (what < 620) {
        deliver_late_record(w, &w->producers[below(w, (uint32_t)w->producers_n)]);
    } else if (what < 780) {
        end_write(w, true);
    } else if (what < 800) {
        repeat_marker(w);
    } else if (what < 960) {
        deliver_marker(w);
    } else if (what < 970) {
        change_leader(w);
    } else if (what < 985) {
        add_producer(w);
    } else {
        ktxn_rig_pass(&w->r, below(w, what == 999 ? 2 * TIMEOUT_MS : 1000));
    }
}

static void settle(struct world *w)
{
    for (int i = 0; i < 20; i++) {
        while (w->r.writes_n || w->r.marks_n) {
            end_write(w, false);
            deliver_marker(w);
        }
        ktxn_rig_pass(&w->r, TIMEOUT_MS);
    }
}

static void check_records(struct world *w)
{
    static enum result results[PRODUCERS][TXNS];
    memset(results, 0, sizeof(results));
    for (int i = 0; i < PLACES; i++) {
        for (size_t k = 0; k < w->places[i].n; k++) {
            const struct record *x = &w->places[i].records[k];
            const struct producer *p = &w->producers[x->producer];
            enum result *all = &results[x->producer][x->txn];
            if (x->result == OPEN) {
                blame(w, "a transaction is open for ever");
            } else if (*all != OPEN && *all != x->result) {
                blame(w, "a transaction is committed in one partition and not in another");
            } else if (x->result == COMMITTED && !p->wanted[x->txn]) {
                blame(w, "a transaction is committed that nobody wanted");
            } else if (x->result == ABORTED && p->told[x->txn]) {
                blame(w, "a transaction is aborted whose producer was told of its commit");
            }
            *all = x->result;
        }
    }
}

// Returns the rule that was violated, or NULL. *committed: records, to see that something happens.
static const char *run_seed(struct world *w, uint64_t seed, enum plant plant, size_t *committed)
{
    memset(w, 0, sizeof(*w));
    w->rng.state = seed;
    w->plant = plant;
    ktxn_rig_open(&w->r);
    w->r.hold_writes = true;
    for (int i = 0; i < IDS; i++) {
        if (seed % 2) {
            ktxn_rig_put(&w->r, ids[i],
                         &(struct transaction_log_value){
                             .producer_id = w->r.next_id++,
                             .producer_epoch = (int16_t)(INT16_MAX - 1 - below(w, 8)),
                             .transaction_last_update_timestamp_ms = w->r.wall.ms});
        }
        add_producer(w);
    }
    for (int i = 0; i < STEPS && !w->wrong; i++) {
        run_step(w);
    }
    settle(w);
    check_records(w);
    for (int i = 0; i < PLACES; i++) {
        for (size_t k = 0; k < w->places[i].n; k++) {
            *committed += w->places[i].records[k].result == COMMITTED;
        }
    }
    ktxn_rig_close(&w->r);
    return w->wrong;
}

static void test_histories(void **state)
{
    (void)state;
    const char *one = getenv("REEVE_SEED"), *many = getenv("REEVE_SEEDS");
    uint64_t first = one ? strtoull(one, NULL, 10) : 1;
    uint64_t last = one ? first : many ? strtoull(many, NULL, 10) : SEEDS;
    struct world *w = test_malloc(sizeof(*w));
    size_t committed = 0;
    for (uint64_t seed = first; seed <= last; seed++) {
        const char *wrong = run_seed(w, seed, PLANT_NONE, &committed);
        if (wrong) {
            fail_msg("REEVE_SEED=%llu: %s", (unsigned long long)seed, wrong);
        }
    }
    print_message("%zu records committed\n", committed);
    assert_true(committed > last - first);
    test_free(w);
}

static void test_planted_bugs_are_found(void **state)
{
    (void)state;
    struct world *w = test_malloc(sizeof(*w));
    for (enum plant p = PLANT_NONE + 1; p < PLANT_COUNT; p++) {
        size_t committed = 0;
        uint64_t seed = 1;
        while (seed <= SEEDS && !run_seed(w, seed, p, &committed)) {
            seed++;
        }
        print_message("bug %d: seed %llu: %s\n", (int)p, (unsigned long long)seed,
                      w->wrong ? w->wrong : "not found");
        assert_true(seed <= SEEDS);
    }
    test_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_histories),
                                       cmocka_unit_test(test_planted_bugs_are_found)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
