// SPDX-License-Identifier: Apache-2.0
//
// The share coordinator beside a model that keeps one cell for each offset. Writes fail with and
// without reaching the log, the log is pruned, and partitions are loaded again at any moment. A
// loaded state must be one that the model has had since its last confirmed change.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>

#include "base/mem.h"
#include "base/rng.h"
#include "broker/coordination/share_state/coord.h"
#include "broker/coordination/share_state/wire.h"
#include "broker/limits.h"

enum { KEYS = 6, PARTS = 2, OFFSETS = 48, STEPS = 1500, BATCHES = 4, PRUNE_MS = 1000 };

struct model {
    int64_t start;
    int32_t exists, state_epoch, leader_epoch, complete;
    int16_t cells[OFFSETS]; // count * 8 + state + 1; 0: none
};

struct key {
    struct share_state_key key;
    struct slice name;
    int32_t part, fence;
    struct model versions[STEPS + 1];
    int last, confirmed;
};

struct call {
    struct kcoord_request request; // first
    struct kshare_state_request q;
    struct share_state_batch batches[BATCHES];
    struct key *key;
    int version;
    int16_t expected;
};

struct log {
    struct buf batches[3 * STEPS];
    int first, committed, n;
    int64_t end;
    uint64_t write; // in flight; 0: none
    struct buf sent;
};

struct world {
    struct rng rng;
    struct arena mem;
    struct kshare_coord *c;
    struct mono now;
    struct key keys[KEYS];
    struct log logs[PARTS];
    int calls, prunes;
    bool has_topic;
    struct kshare_state_result result; // the last one for a call without a key
};

static bool has_topic(const void *world, const struct kmsg_uuid *id)
{
    (void)id;
    return ((const struct world *)world)->has_topic;
}

static int32_t below(struct world *w, int32_t n)
{
    return (int32_t)rng_below(&w->rng, (uint64_t)n);
}

static void paint(struct model *m, const struct share_state_batch *b, int32_t n)
{
    for (; n; n--, b++) {
        int16_t cell = (int16_t)(b->delivery_count * 8 + b->delivery_state + 1);
        for (int64_t at = b->first_offset; at <= b->last_offset; at++) {
            m->cells[at] = cell > m->cells[at] ? cell : m->cells[at];
        }
    }
    for (int64_t at = 0; at < m->start; at++) {
        m->cells[at] = 0;
    }
}

static bool is_like(const struct model *m, const struct kshare_state *s)
{
    struct model of = {s->start_offset, 1, s->state_epoch, s->leader_epoch, s->complete_count, {0}};
    paint(&of, s->batches, s->batches_n);
    return memcmp(m, &of, sizeof(of)) == 0;
}

static void on_response(struct world *w, struct call *call, const struct kshare_state_result *r)
{
    struct key *k = call->key;
    if (!k) {
        w->result = *r;
    } else if (r->error != KERR_NOT_COORDINATOR && r->error != KERR_COORDINATOR_NOT_AVAILABLE) {
        assert_int_equal(r->error, call->expected);
    }
    if (k && !r->error) {
        k->confirmed = call->version > k->confirmed ? call->version : k->confirmed;
        assert_true(call->q.verb != KSHARE_STATE_READ ||
                    is_like(&k->versions[call->version], &r->state));
    }
    w->calls--;
    mem_free(call);
}

static void prune(struct world *w, struct log *log, int64_t before)
{
    for (struct kbatch b; log->first < log->n; log->first++, w->prunes++) {
        assert_int_equal(kbatch_peek(buf_slice(&log->batches[log->first]), &b), ERR_OK);
        if (kbatch_last_offset(&b) >= before) {
            break;
        }
        assert_true(log->first < log->committed);
    }
}

static void step(struct world *w, struct kcoord_event ev)
{
    struct kcoord_out out;
    ev.now = w->now;
    kshare_coord_step(w->c, &ev, &out);
    kshare_coord_check(w->c);
    for (struct kaction *a = out.actions; a < out.actions + out.n; a++) {
        if (a->type == KACTION_RESPOND) {
            on_response(w, (void *)(uintptr_t)a->respond.request, a->respond.msg);
        } else if (a->type == KACTION_PRUNE) {
            prune(w, &w->logs[a->prune.partition], a->prune.before);
        } else if (a->type == KACTION_WRITE) {
            struct log *log = &w->logs[a->write.partition];
            assert_int_equal(log->write, 0);
            log->write = a->write.id;
            log->sent = a->write.batch;
            a->write.batch = (struct buf){0};
        }
    }
}

static void end_write(struct world *w, struct log *log, int16_t error, bool is_logged)
{
    struct kcoord_event ev = {
        .type = KCOORD_WRITTEN, .write = log->write, .error = error, .offset = log->end};
    struct kbatch b;
    if (!log->write) {
        return;
    }
    if (is_logged) {
        assert_int_equal(kbatch_peek(buf_slice(&log->sent), &b), ERR_OK);
        kbatch_assign_offset(log->sent.p, log->end, 0);
        log->end += b.count;
        log->batches[log->n++] = log->sent;
    } else {
        buf_fini(&log->sent);
    }
    log->committed = error ? log->committed : log->n;
    log->write = 0;
    step(w, ev);
}

static void load(struct world *w, int32_t part)
{
    struct log *log = &w->logs[part];
    step(w, (struct kcoord_event){.type = KCOORD_LOAD, .partition = part, .partitions = PARTS});
    for (int i = log->first; i < log->n; i++) {
        step(w, (struct kcoord_event){.type = KCOORD_RECORDS,
                                      .partition = part,
                                      .batches = buf_slice(&log->batches[i])});
    }
    log->committed = log->n;
    step(w, (struct kcoord_event){.type = KCOORD_LOADED, .partition = part});
}

// Another broker takes over, with any part of what is not committed.
static void fail_over(struct world *w, int32_t part)
{
    struct log *log = &w->logs[part];
    step(w, (struct kcoord_event){.type = KCOORD_UNLOAD, .partition = part});
    end_write(w, log, KERR_NOT_LEADER_OR_FOLLOWER, below(w, 2));
    while (log->n > log->committed && below(w, 2)) {
        buf_fini(&log->batches[--log->n]);
    }
    load(w, part);
    for (struct key *k = w->keys; k < w->keys + KEYS; k++) {
        const struct kshare_entry *e = kshare_entry_find(w->c, k->name);
        struct kshare_state s = e ? kshare_entry_state(e) : (struct kshare_state){0};
        if (k->part == part) {
            while (e ? !is_like(&k->versions[k->last], &s) : k->versions[k->last].exists) {
                assert_true(k->last-- > k->confirmed);
            }
            k->confirmed = k->last;
            k->fence = e ? e->fence : 0;
            assert_true(k->fence >= s.leader_epoch);
        }
    }
}

// Returns the error for the request, or else applies it to *m.
static int16_t apply(struct key *k, struct model *m, const struct kshare_state_request *q)
{
    const struct kshare_state *s = &q->state;
    if (q->verb == KSHARE_STATE_DELETE) {
        if (m->exists && s->state_epoch && s->state_epoch < m->state_epoch) {
            return KERR_FENCED_STATE_EPOCH;
        }
        *m = (struct model){0};
        k->fence = 0;
    } else if (q->verb == KSHARE_STATE_INITIALIZE) {
        if (m->exists && s->state_epoch <= m->state_epoch) {
            return s->state_epoch < m->state_epoch ? KERR_FENCED_STATE_EPOCH : KERR_NONE;
        }
        *m = (struct model){s->start_offset, 1, s->state_epoch, -1, -(s->start_offset < 0), {0}};
    } else if (!m->exists || s->leader_epoch < k->fence) {
        return m->exists ? KERR_FENCED_LEADER_EPOCH : KERR_INVALID_REQUEST;
    } else if (q->verb == KSHARE_STATE_READ) {
        k->fence = m->leader_epoch = s->leader_epoch;
    } else if (s->state_epoch != m->state_epoch) {
        return KERR_FENCED_STATE_EPOCH;
    } else {
        if (s->start_offset > m->start ||
            (s->start_offset == m->start && s->complete_count > m->complete)) {
            m->start = s->start_offset;
            m->complete = s->complete_count;
        }
        k->fence = m->leader_epoch = s->leader_epoch;
        paint(m, s->batches, s->batches_n);
    }
    return KERR_NONE;
}

static void submit(struct world *w, struct call *call)
{
    call->request.msg = &call->q;
    w->calls++;
    step(w, (struct kcoord_event){.type = KCOORD_REQUEST, .request = &call->request});
}

static int32_t near(struct world *w, int32_t n)
{
    return below(w, 5) ? n : n ? n - 1 + 2 * below(w, 2) : 1;
}

static void send_any(struct world *w)
{
    struct key *k = &w->keys[below(w, 1 + below(w, KEYS))]; // the last ones are rarely used
    struct model m = k->versions[k->last];
    struct call *call = mem_zalloc(sizeof(*call));
    int32_t dice = below(w, m.exists ? 40 : 4), start = (int32_t)m.start + 1 - below(w, 4);
    call->q = (struct kshare_state_request){
        .verb = dice < 1   ? KSHARE_STATE_DELETE
                : dice < 3 ? KSHARE_STATE_INITIALIZE
                : dice < 8 ? KSHARE_STATE_READ
                           : KSHARE_STATE_WRITE,
        .key = k->key,
        .state = {near(w, m.state_epoch), near(w, k->fence), start < 0 ? -1 : start % OFFSETS,
                  below(w, 9), .batches = call->batches, .batches_n = below(w, BATCHES + 1)}};
    for (int i = 0; i < BATCHES; i++) {
        int32_t first = below(w, OFFSETS - 8);
        call->batches[i] = (struct share_state_batch){
            first, first - 1 + below(w, 9), (int8_t)(2 * below(w, 3)), (int16_t)below(w, 3)};
    }
    call->key = k;
    call->expected = apply(k, &m, &call->q);
    k->versions[call->version = ++k->last] = m;
    submit(w, call);
}

static struct world *world_new(uint64_t seed, size_t bytes_max)
{
    struct world *w = mem_zalloc(sizeof(*w));
    w->rng.state = seed;
    w->has_topic = true;
    w->c = kshare_coord_new(&(struct kshare_coord_settings){.updates_max = below(w, 12),
                                                            .prune_ms = PRUNE_MS,
                                                            .cold_ms = PRUNE_MS,
                                                            .bytes_max = bytes_max,
                                                            .has_topic = has_topic,
                                                            .topics = w});
    for (int32_t i = 0; i < KEYS; i++) {
        struct key *k = &w->keys[i];
        k->key = (struct share_state_key){SLICE_LIT("g:h"), {{1}}, i};
        k->name = kshare_state_key_fmt(&w->mem, &k->key);
        k->part = kcoord_partition(KCOORD_HASH_KAFKA, k->name, PARTS);
    }
    for (int32_t i = 0; i < PARTS; i++) {
        load(w, i);
    }
    return w;
}

static void settle(struct world *w, int64_t ms)
{
    w->now = mono_add_ms(w->now, ms);
    for (int i = 0; i < 2 * PARTS; i++) {
        step(w, (struct kcoord_event){.type = KCOORD_TICK});
        for (int k = 0; k < PARTS; k++) {
            end_write(w, &w->logs[k], 0, true);
        }
    }
}

static int64_t records_kept(const struct world *w)
{
    int64_t n = 0;
    for (const struct log *log = w->logs; log < w->logs + PARTS; log++) {
        struct kbatch b;
        for (int i = log->first; i < log->n && !kbatch_peek(buf_slice(&log->batches[i]), &b); i++) {
            n += b.count;
        }
    }
    return n;
}

static void world_free(struct world *w)
{
    assert_int_equal(w->calls, 0);
    kshare_coord_free(&w->c);
    for (struct log *log = w->logs; log < w->logs + PARTS; log++) {
        while (log->n) {
            buf_fini(&log->batches[--log->n]);
        }
    }
    arena_fini(&w->mem);
    mem_free(w);
}

static void walk(uint64_t seed)
{
    struct world *w = world_new(seed, SIZE_MAX);
    for (int i = 0; i < STEPS; i++) {
        int32_t dice = below(w, 100), part = below(w, PARTS);
        if (dice < 50) {
            send_any(w);
        } else if (dice < 70) {
            w->now = mono_add_ms(w->now, below(w, PRUNE_MS / 2));
            step(w, (struct kcoord_event){.type = KCOORD_TICK});
        } else if (dice < 92) {
            end_write(w, &w->logs[part], 0, true);
        } else if (dice < 97) {
            end_write(w, &w->logs[part], KERR_REQUEST_TIMED_OUT, below(w, 2));
        } else {
            fail_over(w, part);
        }
    }
    for (int i = 0; i < 6; i++) {
        settle(w, PRUNE_MS);
    }
    uint64_t written = kshare_coord_stats(w->c).records;
    settle(w, PRUNE_MS);
    assert_int_equal(kshare_coord_stats(w->c).records, written); // an idle log does not grow
    assert_true(records_kept(w) <= 3 * KEYS);
    fail_over(w, 0);
    fail_over(w, 1);
    world_free(w);
}

static void test_beside_the_model(void **state)
{
    (void)state;
    const char *seeds = getenv("REEVE_SEEDS");
    for (uint64_t seed = 0; seed < (seeds ? strtoull(seeds, NULL, 10) : 20); seed++) {
        walk(seed);
    }
}

// ---- single cases

static void send(struct world *w, enum kshare_state_verb verb, int32_t key, struct kshare_state s)
{
    struct call *call = mem_zalloc(sizeof(*call));
    call->q = (struct kshare_state_request){verb, w->keys[0].key, s};
    call->q.key.partition = key;
    submit(w, call);
}

static int16_t ask(struct world *w, enum kshare_state_verb verb, int32_t key, struct kshare_state s)
{
    send(w, verb, key, s);
    settle(w, 0);
    return w->result.error;
}

static void test_writes_share_a_record(void **state)
{
    (void)state;
    struct world *w = world_new(1, SIZE_MAX);
    assert_int_equal(ask(w, KSHARE_STATE_INITIALIZE, 0, (struct kshare_state){0}), 0);
    for (int64_t i = 100; i > 0; i--) {
        struct share_state_batch b = {i, i == 100 ? INT64_MAX : i, 2, 1};
        send(w, KSHARE_STATE_WRITE, 0, (struct kshare_state){.batches = &b, .batches_n = 1});
    }
    assert_int_equal(w->calls, 100);
    settle(w, 0);
    assert_int_equal(records_kept(w), 2);
    assert_int_equal(kshare_entry_find(w->c, w->keys[0].name)->batches.n, 1);
    world_free(w);
}

// Asks a coordinator that has been replaced without knowing it, and so cannot commit.
static int16_t ask_replaced(struct world *w, enum kshare_state_verb verb, struct kshare_state s)
{
    send(w, verb, 0, s);
    step(w, (struct kcoord_event){.type = KCOORD_TICK});
    end_write(w, &w->logs[w->keys[0].part], KERR_REQUEST_TIMED_OUT, false);
    return w->result.error;
}

static void test_a_replaced_coordinator_denies_no_initialization(void **state)
{
    (void)state;
    struct world *w = world_new(1, SIZE_MAX);
    struct kshare_state first = {.state_epoch = 1}, second = {.state_epoch = 2};
    assert_int_equal(ask_replaced(w, KSHARE_STATE_READ, first), KERR_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(ask_replaced(w, KSHARE_STATE_WRITE, first), KERR_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(ask(w, KSHARE_STATE_READ, 0, first), KERR_INVALID_REQUEST);
    assert_int_equal(kshare_coord_stats(w->c).bytes, 0);

    assert_int_equal(ask(w, KSHARE_STATE_INITIALIZE, 0, first), 0);
    assert_int_equal(ask_replaced(w, KSHARE_STATE_WRITE, second), KERR_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(ask(w, KSHARE_STATE_WRITE, 0, second), KERR_FENCED_STATE_EPOCH);
    world_free(w);
}

// The log has epoch 0 from offset 0, epoch 3 from `start`, and ends at `end`.
static struct kshare_state read_as(struct world *w, int32_t epoch, int64_t start, int64_t end)
{
    struct share_log_epoch log[] = {{0, 0}, {3, start}, {INT32_MAX, end}};
    struct kshare_state s = {.leader_epoch = epoch, .log_epochs = log, .log_epochs_n = 3};
    assert_int_equal(ask(w, KSHARE_STATE_READ, 0, s), 0);
    step(w, (struct kcoord_event){.type = KCOORD_UNLOAD, .partition = w->keys[0].part});
    load(w, w->keys[0].part);
    return kshare_entry_state(kshare_entry_find(w->c, w->keys[0].name));
}

static void test_a_new_leader_cuts_the_state_where_its_log_differs(void **state)
{
    (void)state;
    struct world *w = world_new(1, SIZE_MAX);
    struct share_state_batch b[] = {{12, 19, KSHARE_ACKNOWLEDGED, 1}, {20, 29, KSHARE_ARCHIVED, 1}};
    struct kshare_state written = {1, 2, 10, 18, .batches = b, .batches_n = 2};
    assert_int_equal(ask(w, KSHARE_STATE_INITIALIZE, 0, (struct kshare_state){.state_epoch = 1}),
                     0);
    assert_int_equal(ask(w, KSHARE_STATE_WRITE, 0, written), 0);
    struct kshare_state s = read_as(w, 3, 15, 100);
    assert_int_equal(s.start_offset, 10);
    assert_int_equal(s.complete_count, 3);
    assert_int_equal(s.batches_n, 1);
    assert_int_equal(s.batches->last_offset, 14);
    assert_int_equal(ask(w, KSHARE_STATE_WRITE, 0, written), KERR_FENCED_LEADER_EPOCH);

    assert_int_equal(
        ask(w, KSHARE_STATE_WRITE, 0, (struct kshare_state){1, 3, .start_offset = 200}), 0);
    assert_int_equal(read_as(w, 3, 15, 100).start_offset, 200); // a late copy of the first READ
    assert_int_equal(read_as(w, 4, 15, 150).start_offset, 150);

    // The offset of a reset belongs to no epoch, so only the end of the log limits it.
    assert_int_equal(
        ask(w, KSHARE_STATE_INITIALIZE, 0, (struct kshare_state){2, .start_offset = 90}), 0);
    assert_int_equal(read_as(w, 4, 15, 150).start_offset, 90);
    assert_int_equal(
        ask(w, KSHARE_STATE_INITIALIZE, 0, (struct kshare_state){3, .start_offset = 190}), 0);
    assert_int_equal(read_as(w, 4, 15, 150).start_offset, 150);
    world_free(w);
}

static void test_deleted_topics(void **state)
{
    (void)state;
    struct world *w = world_new(1, SIZE_MAX);
    assert_int_equal(ask(w, KSHARE_STATE_INITIALIZE, 0, (struct kshare_state){0}), 0);
    step(w, (struct kcoord_event){.type = KCOORD_TOPIC_GONE, .topic_id = {{2}}});
    assert_int_equal(kshare_coord_stats(w->c).states, 1);
    step(w, (struct kcoord_event){.type = KCOORD_TOPIC_GONE, .topic_id = {{1}}});
    assert_int_equal(kshare_coord_stats(w->c).states, 0);

    assert_int_equal(ask(w, KSHARE_STATE_INITIALIZE, 1, (struct kshare_state){0}), 0);
    w->has_topic = false;
    settle(w, PRUNE_MS);
    assert_int_equal(kshare_coord_stats(w->c).states, 1);
    for (int i = 0; i < 3; i++) {
        settle(w, PRUNE_MS);
    }
    assert_int_equal(kshare_coord_stats(w->c).bytes, 0);
    assert_int_equal(records_kept(w), 0);
    world_free(w);
}

static void test_limits(void **state)
{
    (void)state;
    enum { N = KLIMIT_SHARE_STATE_BATCHES };
    struct world *w = world_new(1, N * sizeof(struct share_state_batch));
    struct share_state_batch *b = arena_alloc(&w->mem, (N + 1) * sizeof(*b));
    for (int64_t i = 0; i <= N; i++) {
        b[i] = (struct share_state_batch){2 * (N - i), 2 * (N - i), 2, 1};
    }
    struct kshare_state none = {0}, many = {.batches = b + 1, .batches_n = N};
    struct kshare_state one = {.batches = b, .batches_n = 1};
    assert_int_equal(ask(w, KSHARE_STATE_INITIALIZE, 0, none), 0);
    assert_int_equal(ask(w, KSHARE_STATE_INITIALIZE, 1, none), 0);
    assert_int_equal(ask(w, KSHARE_STATE_WRITE, 0, many), 0);
    assert_int_equal(ask(w, KSHARE_STATE_WRITE, 0, one), KERR_MESSAGE_TOO_LARGE);
    assert_int_equal(ask(w, KSHARE_STATE_WRITE, 1, one), KERR_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(ask(w, KSHARE_STATE_INITIALIZE, 2, none), KERR_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(ask(w, KSHARE_STATE_WRITE, 0, (struct kshare_state){.start_offset = 2 * N}),
                     0);
    assert_int_equal(ask(w, KSHARE_STATE_INITIALIZE, 2, none), 0);
    world_free(w);
}

static void test_keys(void **state)
{
    (void)state;
    static const char good[] = "a:b:-_8AAAAAAAAAAAAAAAAAAQ:-2147483648";
    static const char *const bad[] = {"",
                                      "::",
                                      "g:1",
                                      " :AAAAAAAAAAAAAAAAAAAAAQ:1",
                                      "g:AAAA:1",
                                      "g:+AAAAAAAAAAAAAAAAAAAAQ:1",
                                      "g:AAAAAAAAAAAAAAAAAAAAAQ:",
                                      "g:AAAAAAAAAAAAAAAAAAAAAQ:1x",
                                      "g:AAAAAAAAAAAAAAAAAAAAAQ:2147483648"};
    struct arena mem = {0};
    struct share_state_key key;
    assert_true(kshare_state_key_parse(slice_str(good), &key));
    assert_true(slice_eq_str(key.group_id, "a:b"));
    assert_int_equal(key.topic_id.bytes[0], 0xfb);
    assert_true(slice_eq_str(kshare_state_key_fmt(&mem, &key), good));
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++) {
        assert_false(kshare_state_key_parse(slice_str(bad[i]), &key));
    }
    arena_fini(&mem);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_beside_the_model),
        cmocka_unit_test(test_writes_share_a_record),
        cmocka_unit_test(test_a_replaced_coordinator_denies_no_initialization),
        cmocka_unit_test(test_a_new_leader_cuts_the_state_where_its_log_differs),
        cmocka_unit_test(test_deleted_topics),
        cmocka_unit_test(test_limits),
        cmocka_unit_test(test_keys)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
