// SPDX-License-Identifier: Apache-2.0
//
// Extreme requests (zgenerate.h) of every kind against whole servers (crowd.h) with an extreme
// tree, pipelined from many connections that read fast, slowly or not at all. A server must not
// abort, take too much memory or pause its loop too long, and it must go on serving a well-behaved
// client.
//
// Each seed is one history: on a standalone server if it is even, otherwise on a leader and a
// follower. REEVE_SEED is the first seed. REEVE_SECONDS makes the search go on for so long at the
// full size, and REEVE_SEEDS for so many seeds. REEVE_TRACE prints each step, and REEVE_SERIES
// sends only the series of that number.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/mman.h>
#include <time.h>

#include <cmocka.h>

#include "limits.h"
#include "test/support/crowd.h"
#include "test/support/serve_rig.h"
#include "test/support/zgenerate.h"
#include "wire/ops.h"

#define COUNT(v) (sizeof(v) / sizeof(*(v)))

enum {
    MB = 1024 * 1024,
    SEEDS = 2,
    SHORT_SHRINK = 200,
    SERIES_BYTES = 16 * MB, // from all clients together
    SERIES_REQUESTS = 20000,
    SERIES_MS = 300, // then the clients give up
    RESIDENTS = 3,   // the first clients keep their sessions, with all that these own
    RESIDENT_TIMEOUT_MS = 3600000,
    VISITOR_TIMEOUT_MS = 4000,
    // A well-behaved write waits for one turn of each other client, and for a few more: its own,
    // the log's, and those of the other server.
    WAIT_TURNS = 10,
    // What a server may use. A quarter is the budget of its connections, whose buffers grow by
    // doubling. So a step may take half, and what its requests store.
    MEMORY = 1024 * MB,
    SHORT_MEMORY = 64 * MB,
    STORED_PER_BYTE = 16, // what a server may store for one byte of a request
    STAGES_MAX = 512,
    ATTEMPTS = 3
};

#define SETTINGS                                                                      \
    "java.security.auth.login.config=" CROWD_JAAS_PATH "\n"                           \
    "keeperOperations=true\nextendedTypesEnabled=true\nreconfigEnabled=true\n"        \
    "syncLimit=50\nmaxSessionTimeout=3600000\nznode.container.checkIntervalMs=1000\n" \
    "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider\n"    \
    "authProvider.2=org.apache.zookeeper.server.auth.X509AuthenticationProvider\n"

// A seed has one series of each, and more of those that hold other operations.
static const struct subject {
    int32_t op;
    const char *word;
} subjects[] = {
#define OP(name, code, kind, record, lop) {code, NULL},
#include "wire/ops.def"
#undef OP
#define WORD(name, code, bytes, when) {0, #name},
#include "serve/commands.def"
#undef WORD
};
static const struct subject multis[] = {{OP_MULTI, NULL}, {OP_MULTI, NULL}, {OP_MULTI_READ, NULL}};
enum { SERIES = COUNT(subjects) + 8 * COUNT(multis) };

// CPU time is noisy. So a seed with a slow step is run again, and the step is a fault only if its
// stage (a part of the tree, or a series) has a slow step in every attempt.
struct verdicts {
    int attempt;
    int slow[STAGES_MAX]; // in so many attempts in a row, from the first on
    int last_suspect;     // the last stage that was slow in all attempts so far; -1: none
    int faults;
};

struct world {
    struct crowd *c;
    struct zgenerate g;
    struct verdicts *v;
    uint64_t seed;
    int stage;
    size_t clients;    // of the present series
    struct buf series; // the present one, in words
};

// ---- steps

// Begins the words of a step. The caller adds to them.
static struct buf *describe(struct world *w)
{
    buf_clear(&search_what);
    buf_fmt(&search_what, "seed %llu, %.*s: ", (unsigned long long)w->seed,
            SLICE_ARG(buf_slice(&w->series)));
    return &search_what;
}

static void judge(struct world *w, int64_t grown, int64_t memory_max)
{
    const struct crowd *c = w->c;
    struct verdicts *v = w->v;
    int64_t pause_ms = c->pause_ns / 1000000, wait_ms = c->wait_ns / 1000000;
    bool is_slow = search_is_too_long(pause_ms) ||
                   search_is_too_long(wait_ms / (int64_t)(WAIT_TURNS + w->clients)) || c->wrong;
    must(w->stage < STAGES_MAX);
    bool is_suspect = is_slow && v->slow[w->stage] >= v->attempt;
    bool is_fault = (is_suspect && v->attempt == ATTEMPTS - 1) || grown > memory_max;
    if (is_suspect || is_fault || search_number("REEVE_TRACE", 0)) {
        fprintf(stderr,
                "%s: %.*s: a pause of %lld ms, %lld MB; a well-behaved client waited %lld ms%s%s\n",
                is_fault     ? "FAULT"
                : is_suspect ? "to be confirmed"
                             : "good",
                SLICE_ARG(buf_slice(&search_what)), (long long)pause_ms, (long long)grown / MB,
                (long long)wait_ms, c->wrong ? " and " : "", c->wrong ? c->wrong : "");
    }
    if (is_suspect) {
        v->slow[w->stage] = v->attempt + 1;
        v->last_suspect = w->stage;
    }
    v->faults += is_fault;
}

// In a virtual machine, a page that the host has to provide first costs several times as much as
// an ordinary page fault. Pages that were used and freed a moment ago need no host.
static void warm_up_memory(size_t bytes)
{
    void *p = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE,
                   -1, 0);
    must(p != MAP_FAILED);
    munmap(p, bytes);
}

// The clients send their scripts for up to `ms`, after idle_ms without requests.
static void run_step(struct world *w, int64_t idle_ms, int64_t ms)
{
    struct crowd *c = w->c;
    int64_t before[2], grown = 0, memory_max = c->cfg.memory / 2;
    for (int i = 0; i < CROWD_CLIENTS; i++) {
        memory_max += STORED_PER_BYTE * (int64_t)c->clients[i].script.n;
    }
    for (int i = 0; i < c->cfg.servers; i++) {
        struct search_heap *h = &c->servers[i].heap;
        before[i] = h->peak = h->now;
        h->fatal = h->now + memory_max + MEMORY / 2;
    }
    if (w->v->attempt && w->v->slow[w->stage] >= w->v->attempt) {
        warm_up_memory((size_t)c->cfg.memory);
    }
    search_begin();
    c->pause_ns = c->wait_ns = 0;
    c->wrong = NULL;
    crowd_pass(c, idle_ms);
    crowd_play(c, ms);
    for (int i = 0; i < c->cfg.servers; i++) {
        int64_t n = c->servers[i].heap.peak - before[i];
        grown = n > grown ? n : grown;
        if (w->g.shrink > 1) { // it visits every watch
            node_check(c->servers[i].rig->n);
        }
    }
    judge(w, grown, memory_max);
}

// ---- clients

static struct crowd_end *connect_client(struct world *w, size_t i, bool wants_session)
{
    struct crowd_end *e = &w->c->clients[i];
    if (!e->server) {
        crowd_connect(w->c, e, (int)((i + w->g.series) % (size_t)w->c->cfg.servers));
        if (wants_session) {
            rig_put_connect(&e->script, i < RESIDENTS ? RESIDENT_TIMEOUT_MS : VISITOR_TIMEOUT_MS, 0,
                            SLICE_NULL, true);
        }
    }
    return e;
}

static void build_tree(struct world *w)
{
    const struct tree *t = w->c->servers[0].rig->n->storage.tree;
    struct crowd_end *e = connect_client(w, 0, true);
    buf_fmt(&w->series, "the tree");
    for (size_t part = 0, n; (n = zgenerate_tree(&w->g, part, &e->script, describe(w))); part++) {
        size_t before = tree_node_count(t);
        run_step(w, 0, INT64_MAX);
        assert_int_equal(tree_node_count(t) - before, n);
        w->stage++;
    }
}

// Connects the clients from `first` to `end`. None, one or all of them get an extreme session.
static void prepare(struct world *w, size_t first, size_t end, size_t owners)
{
    struct zgenerate *g = &w->g;
    struct buf *words = describe(w), unused = {0};
    struct rng same = g->rng;
    buf_fmt(words, "the clients connect, and %zu of them get extreme sessions", owners);
    for (size_t i = first; i < end; i++) {
        g->rng = same;
        zgenerate_prelude(g, i < first + owners ? SERIES_BYTES / 4 / g->shrink / owners : 0,
                          &connect_client(w, i, true)->script, i == first ? words : &unused);
    }
    buf_fini(&unused);
    run_step(w, 0, 2 * SERIES_MS);
}

static void send_series(struct world *w, const struct subject *s, size_t first, size_t end)
{
    static const size_t speeds[] = {0, LIMIT_READ_CHUNK, CROWD_READS_FAST};
    struct zgenerate *g = &w->g;
    size_t reads = speeds[rng_below(&g->rng, COUNT(speeds))];
    size_t n = s->word ? 1 : zgenerate_count(g, SERIES_REQUESTS / g->shrink);
    buf_fmt(describe(w), "clients %zu to %zu send up to %zu each and read %zu bytes a round", first,
            end - 1, n, reads);
    for (size_t i = first; i < end; i++) {
        struct crowd_end *e = connect_client(w, i, !s->word);
        e->reads = reads;
        if (s->word) {
            buf_fmt(&e->script, "%s%8s", s->word, ""); // the longest command has an argument
        } else {
            g->cursor = (int64_t)be64_get(e->tail);
            zgenerate_requests(g, n, SERIES_BYTES / g->shrink / (end - first), &e->script);
        }
    }
    run_step(w, 0, SERIES_MS);
}

// The sessions of visitors expire. A resident that is not done gives up its connection.
static void leave(struct world *w)
{
    for (size_t i = 0; i < CROWD_CLIENTS; i++) {
        struct crowd_end *e = &w->c->clients[i];
        bool is_paused = e->server && e->server->rig->f->net.conns[e->conn].paused;
        if (i >= RESIDENTS || e->script.n || e->unsent || is_paused) {
            crowd_hang_up(e);
        }
        e->reads = CROWD_READS_FAST;
    }
    buf_fmt(describe(w), "the clients leave");
    run_step(w, VISITOR_TIMEOUT_MS + 2 * NRIG_TICK_MS, INT64_MAX);
}

static void run_series(struct world *w, const struct subject *s, size_t series)
{
    struct zgenerate *g = &w->g;
    g->rng.state = w->seed * STAGES_MAX + series; // so that it does not depend on those before it
    size_t first = s->word || rng_chance(&g->rng, 3, 4) ? RESIDENTS : rng_below(&g->rng, RESIDENTS);
    first = s->op == OP_CLOSE_SESSION ? RESIDENTS : first; // a resident's ephemerals add up
    size_t n = rng_chance(&g->rng, 1, 2) ? 1 : zgenerate_count(g, CROWD_CLIENTS - RESIDENTS - 1);
    size_t owners = rng_chance(&g->rng, 1, 2) ? 0 : rng_chance(&g->rng, 1, 2) ? 1 : n;
    w->clients = n;
    buf_clear(&w->series);
    buf_fmt(&w->series, "series %zu, %s", series, s->word ? s->word : "");
    if (s->word) { // it needs new connections, and reports on another one
        g->shape = (struct zshape){0};
        prepare(w, first, first + 1, 1);
        first++;
    } else {
        zgenerate_series(g, s->op, &w->series);
        prepare(w, first, first + n, owners);
    }
    send_series(w, s, first, first + n);
    leave(w);
    w->stage++;
}

// ---- the search

// Runs the stages of a seed up to last_stage.
static void run_seed(uint64_t seed, bool is_full, struct verdicts *v, int last_stage)
{
    struct world w = {
        .g = {.rng = {seed}, .shrink = is_full ? 1 : SHORT_SHRINK}, .v = v, .seed = seed};
    size_t order[SERIES] = {0};
    for (size_t i = 0; i < COUNT(order); i++) {
        size_t k = rng_below(&w.g.rng, i + 1);
        order[i] = order[k];
        order[k] = i;
    }
    w.c = crowd_new(
        &(struct crowd_config){.servers = 1 + (int)(seed % 2),
                               .lines = seed & 2 ? SETTINGS "enforceQuota=true\n" : SETTINGS,
                               .memory = is_full ? MEMORY : SHORT_MEMORY,
                               .has_cpu_clock = is_full,
                               .answers_early = seed & 4});
    build_tree(&w);
    for (size_t i = 0; i < COUNT(order) && w.stage <= last_stage; i++) {
        if (search_number("REEVE_SERIES", i) == i) {
            size_t k = order[i];
            run_series(&w, k < COUNT(subjects) ? &subjects[k] : &multis[k % COUNT(multis)], i);
        }
    }
    crowd_free(&w.c);
    zgenerate_fini(&w.g);
    buf_fini(&w.series);
    buf_fini(&search_what);
}

static void test_extreme_requests(void **state)
{
    (void)state;
    uint64_t first = search_number("REEVE_SEED", 1), seconds = search_number("REEVE_SECONDS", 0);
    uint64_t count = search_number("REEVE_SEEDS", 0), limit = first + (count ? count : SEEDS);
    bool is_full = seconds || count;
    time_t end = time(NULL) + (time_t)seconds;
    int faults = 0;
    for (uint64_t seed = first; seconds ? time(NULL) < end : seed < limit; seed++) {
        struct verdicts v = {.last_suspect = STAGES_MAX};
        fprintf(stderr, "seed %llu\n", (unsigned long long)seed);
        for (; v.attempt < ATTEMPTS && v.last_suspect >= 0; v.attempt++) {
            int last_stage = v.last_suspect;
            v.last_suspect = -1;
            run_seed(seed, is_full, &v, last_stage);
        }
        faults += v.faults;
    }
    assert_int_equal(faults, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_extreme_requests),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
