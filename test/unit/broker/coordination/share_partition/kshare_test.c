// SPDX-License-Identifier: Apache-2.0
//
// The share partition: its rules by example, and random histories beside a model that keeps one
// entry for each offset and shares no code with the list of runs.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/rng.h"
#include "broker/coordination/share_partition/kshare.h"
#include "broker/limits.h"
#include "broker/wire/api.h"

enum { OFFSETS = 300, MEMBERS = 3, SEEDS = 150, STEPS = 300, BATCH_BYTES = 100 };

static struct arena mem;
static struct kshare_tally tally;
static const struct kshare_conf usual = {
    .lock_ms = 1000, .locks_max = 2000, .deliveries_max = 5, .may_renew = true};

static int tear_down(void **state)
{
    (void)state;
    arena_fini(&mem);
    return 0;
}

// ---- examples

static struct kshare *open_at(int64_t start)
{
    static struct kshare s;
    kshare_init(&s, usual, &tally, &(struct kshare_state){.start_offset = start}, false);
    return &s;
}

static void write_state(struct kshare *s)
{
    kshare_begin_write(s, &mem);
    kshare_end_write(s, true);
}

// The log has batches of `size` records. Returns the ranges as "first-last:count ...".
static const char *acquire(struct kshare *s, int32_t size, int32_t max, bool is_exact)
{
    struct kshare_batch batches[50];
    for (uint32_t i = 0; i < 50; i++) {
        batches[i] = (struct kshare_batch){(int64_t)i * size, (int64_t)(i + 1) * size, i, 1, false};
    }
    struct kshare_acquisition q = {1, {0}, batches, 50, max, max, is_exact, 1000, true};
    struct kshare_acquired got = kshare_acquire(s, &q, &mem);
    const char *text = "";
    for (int32_t i = 0; i < got.ranges_n; i++) {
        text = arena_fmt(&mem, "%s%s%lld-%lld:%d", text, i ? " " : "",
                         (long long)got.ranges[i].first_offset,
                         (long long)got.ranges[i].last_offset, got.ranges[i].delivery_count);
    }
    kshare_check(s);
    return text;
}

static int16_t acknowledge(struct kshare *s, int64_t first, int64_t last, int8_t type)
{
    struct share_acknowledgement b = {first, last, &type, 1};
    return kshare_acknowledge(s, &(struct kshare_acks){1, {0}, &b, 1}).error;
}

static void test_limits_are_rounded_up_to_batches_unless_exact(void **state)
{
    (void)state;
    struct kshare *s = open_at(3);
    s->conf.locks_max = 100;
    assert_string_equal(acquire(s, 10, 12, false), "3-19:1");
    assert_string_equal(acquire(s, 10, 12, true), "20-31:1");
    assert_string_equal(acquire(s, 10, 500, true), "32-102:1");
    assert_string_equal(acquire(s, 10, 500, false), "");
    assert_int_equal(acknowledge(s, 3, 3, KSHARE_ACCEPT), 0);
    assert_string_equal(acquire(s, 10, 500, false), "103-109:1");
    kshare_fini(s);
}

static void test_portions_shrink_towards_the_delivery_limit(void **state)
{
    (void)state;
    static const char *const deliveries[] = {"0-39:1", "0-39:2", "0-39:3", "0-19:4", "0-0:5"};
    struct kshare *s = open_at(0);
    for (size_t i = 0; i < 5; i++) {
        assert_string_equal(acquire(s, 10, 40, false), deliveries[i]);
        kshare_release(s, 1);
        write_state(s);
    }
    assert_int_equal(s->start, 1);
    assert_string_equal(acquire(s, 10, 40, false), "1-1:5");
    kshare_fini(s);
}

static void test_a_huge_batch_has_bounded_ranges(void **state)
{
    (void)state;
    static int8_t types[KLIMIT_SHARE_IN_FLIGHT];
    struct kshare *s = open_at(0);
    assert_string_equal(acquire(s, 5000000, 1, false), "0-19999:1");
    assert_string_equal(acquire(s, 5000000, 1, false), "");
    for (size_t i = 0; i < sizeof(types); i++) {
        types[i] = i % 2 ? KSHARE_ACCEPT : KSHARE_RELEASE;
    }
    struct share_acknowledgement b = {0, sizeof(types) - 1, types, sizeof(types)};
    assert_int_equal(kshare_acknowledge(s, &(struct kshare_acks){1, {0}, &b, 1}).error, 0);
    assert_int_equal(kshare_begin_write(s, &mem).batches_n, KLIMIT_SHARE_IN_FLIGHT);
    kshare_fini(s);
    assert_int_equal(tally.runs, 0);
}

static void test_acceptance_in_order_writes_only_a_start_offset(void **state)
{
    (void)state;
    struct kshare *s = open_at(0);
    acquire(s, 10, 100, false);
    assert_int_equal(acknowledge(s, 50, 99, KSHARE_ACCEPT), 0);
    assert_int_equal(acknowledge(s, 0, 49, KSHARE_ACCEPT), 0);
    struct kshare_state written = kshare_begin_write(s, &mem);
    assert_int_equal(written.start_offset, 100);
    assert_int_equal(written.batches_n, 0);
    kshare_fini(s);
}

static void test_a_chosen_start_is_written_before_a_delivery(void **state)
{
    (void)state;
    struct kshare s;
    kshare_init(&s, usual, &tally, &(struct kshare_state){.start_offset = 7}, true);
    assert_string_equal(acquire(&s, 10, 1, true), "");
    write_state(&s);
    assert_string_equal(acquire(&s, 10, 1, true), "7-7:1");
    kshare_fini(&s);
}

static void test_any_stored_state_loads(void **state)
{
    (void)state;
    static const int64_t offsets[] = {INT64_MIN, -1, 0, 5, 9, 20, INT64_MAX - 1, INT64_MAX};
    struct rng rng = {1};
    for (int round = 0; round < 2000; round++) {
        struct share_state_batch batches[4];
        for (size_t i = 0; i < 4; i++) {
            batches[i] = (struct share_state_batch){
                offsets[rng_below(&rng, 8)], offsets[rng_below(&rng, 8)],
                (int8_t)((int)rng_below(&rng, 7) - 1), (int16_t)((int)rng_below(&rng, 3) * 32767)};
        }
        struct kshare_state stored = {
            .start_offset = offsets[2 + rng_below(&rng, 6)], .batches = batches, .batches_n = 4};
        struct kshare s;
        kshare_init(&s, usual, &tally, &stored, false);
        acquire(&s, 10, 100, false);
        acknowledge(&s, offsets[2 + rng_below(&rng, 6)], INT64_MAX, KSHARE_ACCEPT);
        kshare_release(&s, 1);
        write_state(&s);
        kshare_check(&s);
        kshare_fini(&s);
        arena_reset(&mem);
    }
}

static void test_malformed_acknowledgements(void **state)
{
    (void)state;
    int8_t types[] = {KSHARE_ACCEPT, KSHARE_GAP, KSHARE_RENEW, 5, -1};
    const struct share_acknowledgement bad[][2] = {
        {{3, 2, types, 1}, {5, 5, types, 1}},     {{0, 4, types, 1}, {3, 5, types, 1}},
        {{0, 4, types, 0}, {5, 5, types, 1}},     {{0, 4, types, 2}, {5, 5, types, 1}},
        {{0, 0, types + 3, 1}, {5, 5, types, 1}}, {{0, 0, types + 4, 1}, {5, 5, types, 1}},
        {{-2, 0, types, 1}, {5, 5, types, 1}},    {{0, 0, types, 1}, {1, INT64_MAX, types, 2}}};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        assert_false(kshare_acks_are_valid(&(struct kshare_acks){1, {0}, bad[i], 2}, true));
    }
    struct kshare_acks renews = {1, {0}, &(struct share_acknowledgement){0, 2, types, 3}, 1};
    assert_true(kshare_acks_are_valid(&renews, true));
    assert_false(kshare_acks_are_valid(&renews, false));
}

// ---- the model

struct record {
    int state, count, span;
    uint64_t member;
    int64_t deadline_ms;
    bool is_dirty, is_writing;
};

struct world {
    struct ack {
        uint64_t member; // 0: it is confirmed
        int8_t type;
        bool has_failed;
    } acks[OFFSETS];
    struct rng rng;
    struct kshare core;
    struct kshare_conf conf;
    int64_t now_ms, log_start;
    struct kshare_batch batches[OFFSETS];
    int32_t batches_n;
    int batch_of[OFFSETS]; // -1: the offset has no record
    struct record records[OFFSETS + 1];
    int start;
    // The coordinator, and the writes that it has got. Any of them may arrive again.
    struct record stored[OFFSETS + 1];
    int stored_start;
    struct kshare_state writes[STEPS];
    int writes_n;
    bool is_writing;
    uint64_t confirms_at[OFFSETS]; // the change that confirms an acceptance; 0: none
    bool is_confirmed[OFFSETS];
};

static int below(struct world *w, int n)
{
    return (int)rng_below(&w->rng, (uint64_t)n);
}

static bool is_done(const struct record *r)
{
    return r->state == KSHARE_ACKNOWLEDGED || r->state == KSHARE_ARCHIVED;
}

static void set(struct world *w, int offset, int state)
{
    struct record *r = &w->records[offset];
    *r = (struct record){.state = state, .count = r->count, .span = r->span, .is_dirty = true};
    while (is_done(&w->records[w->start])) {
        w->start++;
    }
}

static void give_back(struct world *w, int offset, bool rejects)
{
    bool is_over = rejects || w->records[offset].count >= w->conf.deliveries_max;
    set(w, offset,
        !is_over                   ? KSHARE_AVAILABLE
        : w->conf.has_dead_letters ? KSHARE_ARCHIVING
                                   : KSHARE_ARCHIVED);
}

static void compare(struct world *w)
{
    kshare_check(&w->core);
    assert_int_equal(w->core.start, w->start);
    const struct kshare_run *run = TAILQ_FIRST(&w->core.runs);
    for (int i = w->start; i < OFFSETS; i++) {
        const struct record *r = &w->records[i];
        run = run->end == i ? TAILQ_NEXT(run, link) : run;
        assert_true(run->state == r->state && run->count == r->count && run->member == r->member &&
                    run->deadline.ns == r->deadline_ms * 1000000);
    }
}

static void make_log(struct world *w)
{
    int most = 1 + below(w, 25), holes = below(w, 3);
    memset(w->batch_of, -1, sizeof(w->batch_of));
    for (int offset = 0; offset < OFFSETS;) {
        int end = offset + 1 + below(w, most), kind = holes ? below(w, 10) : 9;
        end = end < OFFSETS ? end : OFFSETS;
        for (int i = offset; kind > 1 && i < end; i++) {
            w->batch_of[i] = w->batches_n;
        }
        if (kind > 0 || end == OFFSETS) {
            uint32_t at = (uint32_t)w->batches_n * BATCH_BYTES;
            w->batches[w->batches_n++] =
                (struct kshare_batch){offset, end, at, BATCH_BYTES, kind <= 1};
        }
        offset = end;
    }
}

static int portion_of(const struct world *w, const struct record *r)
{
    int limit = w->conf.deliveries_max, threshold = limit > 4 ? (limit + 1) / 2 : 2;
    int n = r->count >= limit - 1
                ? 1
                : r->span >> (r->count < threshold ? 0 : r->count - threshold + 1);
    return r->count < threshold ? 0 : n ? n : 1;
}

// What an acquisition has taken so far.
struct taken {
    int offsets[OFFSETS], n, portion;
};

static bool may_take(const struct world *w, const struct kshare_acquisition *q, struct taken *t,
                     int offset)
{
    const struct record *r = &w->records[offset];
    int batch = w->batch_of[offset], portion = portion_of(w, r);
    bool same_batch = t->n && w->batch_of[t->offsets[t->n - 1]] == batch;
    size_t bytes = (size_t)(t->n ? batch - w->batch_of[t->offsets[0]] + 1 : 1) * BATCH_BYTES;
    bool is_beyond =
        t->n >= q->max_records || (!r->count && offset - w->start >= w->conf.locks_max);
    if ((bytes > q->room && !same_batch && (t->n || !q->may_exceed)) ||
        (is_beyond && (q->is_exact || !same_batch)) || (t->n && !portion != !t->portion)) {
        return false;
    }
    t->portion = t->n && t->portion < portion ? t->portion : portion;
    return !portion || t->n < t->portion;
}

static void acquire_in_model(struct world *w, const struct kshare_acquisition *q, struct taken *t)
{
    for (int i = w->start; i < q->batches[q->batches_n - 1].end; i++) {
        struct record *r = &w->records[i];
        if (r->state != KSHARE_AVAILABLE || r->is_dirty || r->is_writing) {
            continue;
        }
        if (w->batch_of[i] < 0) {
            set(w, i, KSHARE_ARCHIVED);
        } else if (may_take(w, q, t, i)) {
            assert_false(w->is_confirmed[i]);
            t->offsets[t->n++] = i;
        } else {
            break;
        }
    }
    for (int i = 0; i < t->n; i++) {
        struct record *r = &w->records[t->offsets[i]];
        *r = (struct record){KSHARE_ACQUIRED,
                             r->count + 1,
                             r->count ? r->span : t->n,
                             q->member,
                             w->now_ms + w->conf.lock_ms,
                             false,
                             false};
    }
}

static void step_acquire(struct world *w)
{
    struct kshare_acquisition q = {.member = 1 + (uint64_t)below(w, MEMBERS),
                                   .now = {w->now_ms * 1000000},
                                   .batches = w->batches,
                                   .batches_n =
                                       below(w, 4) ? w->batches_n : 1 + below(w, w->batches_n),
                                   .max_records = 1 + below(w, 30),
                                   .range_records = below(w, 30),
                                   .is_exact = below(w, 2),
                                   .room = (size_t)below(w, 12 * BATCH_BYTES),
                                   .may_exceed = below(w, 4)};
    struct kshare_supply supply = kshare_supply(&w->core, q.batches[q.batches_n - 1].end);
    int64_t skipped = tally.skipped;
    struct taken t = {0};
    acquire_in_model(w, &q, &t);
    struct kshare_acquired got = kshare_acquire(&w->core, &q, &mem);
    assert_int_equal(got.records, t.n);
    assert_true(supply.n ? !q.may_exceed || t.n || tally.skipped > skipped
                         : !t.n || tally.skipped > skipped);
    for (int i = 0, n = 0; i < got.ranges_n; i++) {
        for (int64_t k = got.ranges[i].first_offset; k <= got.ranges[i].last_offset; k++) {
            assert_int_equal(k, t.offsets[n++]);
            assert_int_equal(got.ranges[i].delivery_count, w->records[k].count);
        }
    }
    if (t.n) {
        assert_int_equal(got.at, w->batch_of[t.offsets[0]] * BATCH_BYTES);
        assert_int_equal(got.at + got.n, (w->batch_of[t.offsets[t.n - 1]] + 1) * BATCH_BYTES);
    }
}

// Mostly ranges that the member has, and now and then one that is a little too long.
static int32_t draw_ranges(struct world *w, uint64_t member, struct share_acknowledgement *to)
{
    int32_t n = 0;
    for (int i = w->start > 2 ? w->start - 2 : 0; i < OFFSETS - 1 && n < 8; i++) {
        if (w->records[i].member == member ? !below(w, 5) : below(w, 3000)) {
            continue;
        }
        int first = i;
        while (i < OFFSETS - 1 &&
               (w->records[i + 1].member == member ? below(w, 10) : !below(w, 40))) {
            i++;
        }
        int32_t types_n = below(w, 2) ? 1 : i - first + 1;
        int8_t *types = arena_alloc(&mem, (size_t)types_n);
        for (int32_t k = 0; k < types_n; k++) {
            types[k] = (int8_t)(below(w, 2) ? KSHARE_RELEASE : below(w, 2) ? 1 : below(w, 5));
        }
        to[n++] = (struct share_acknowledgement){first, i, types, types_n};
    }
    return n;
}

static int8_t type_of(const struct share_acknowledgement *b, int64_t offset)
{
    return b->acknowledge_types[b->acknowledge_types_n > 1 ? offset - b->first_offset : 0];
}

static void acknowledge_in_model(struct world *w, uint64_t member, int offset, int8_t type,
                                 uint64_t change)
{
    w->confirms_at[offset] = type == KSHARE_ACCEPT ? change : w->confirms_at[offset];
    if (offset < w->start || offset < w->log_start || w->records[offset].member != member) {
        return;
    }
    w->acks[offset] = type == KSHARE_RENEW ? w->acks[offset] : (struct ack){member, type, false};
    if (type == KSHARE_RENEW) {
        w->records[offset].deadline_ms = w->now_ms + w->conf.lock_ms;
    } else if (type == KSHARE_RELEASE || type == KSHARE_REJECT) {
        give_back(w, offset, type == KSHARE_REJECT);
    } else {
        set(w, offset, type == KSHARE_ACCEPT ? KSHARE_ACKNOWLEDGED : KSHARE_ARCHIVED);
    }
}

static void step_acknowledge(struct world *w)
{
    struct share_acknowledgement ranges[8], *b;
    struct kshare_acks q = {1 + (uint64_t)below(w, MEMBERS), {w->now_ms * 1000000}, ranges, 0};
    q.batches_n = draw_ranges(w, q.member, ranges);
    bool is_right = true;
    for (b = ranges; b < ranges + q.batches_n; b++) {
        for (int64_t i = b->first_offset; i <= b->last_offset; i++) {
            const struct ack *a = &w->acks[i];
            is_right &= i < w->start || i < w->log_start || w->records[i].member == q.member ||
                        (a->has_failed && a->member == q.member && a->type == type_of(b, i));
        }
    }
    assert_true(kshare_acks_are_valid(&q, true));
    struct kshare_verdict verdict = kshare_acknowledge(&w->core, &q);
    assert_int_equal(!verdict.error, is_right);
    for (b = ranges; is_right && b < ranges + q.batches_n; b++) {
        for (int i = (int)b->first_offset; i <= b->last_offset; i++) {
            acknowledge_in_model(w, q.member, i, type_of(b, i), verdict.change);
        }
    }
}

static void step_end_locks(struct world *w)
{
    uint64_t member = below(w, 3) ? UINT64_MAX : 1 + (uint64_t)below(w, MEMBERS);
    w->now_ms += below(w, 700);
    for (int i = w->start; i < OFFSETS; i++) {
        const struct record *r = &w->records[i];
        if (r->member && (r->member == member || r->deadline_ms <= w->now_ms)) {
            give_back(w, i, false);
        }
    }
    kshare_release(&w->core, member);
    kshare_expire(&w->core, (struct mono){w->now_ms * 1000000});
}

static void store(struct world *w, const struct kshare_state *write)
{
    w->stored_start =
        write->start_offset > w->stored_start ? (int)write->start_offset : w->stored_start;
    for (int32_t i = 0; i < write->batches_n; i++) {
        const struct share_state_batch *b = &write->batches[i];
        for (struct record *r = &w->stored[b->first_offset]; r <= &w->stored[b->last_offset]; r++) {
            if (b->delivery_count * 8 + b->delivery_state > r->count * 8 + r->state) {
                *r = (struct record){.state = b->delivery_state, .count = b->delivery_count};
            }
        }
    }
}

static void step_write(struct world *w)
{
    bool begins = !w->is_writing, is_written = below(w, 5);
    if (begins && kshare_is_durable(&w->core)) {
        return;
    }
    int complete = 0;
    for (struct record *r = &w->records[w->start]; r < &w->records[OFFSETS]; r++) {
        bool was_dirty = r->is_dirty;
        r->is_dirty = !begins && (r->is_dirty || (r->is_writing && !is_written));
        r->is_writing = begins && was_dirty;
        complete += is_done(r);
    }
    w->is_writing = begins;
    if (begins) {
        w->writes[w->writes_n] = kshare_begin_write(&w->core, &mem);
        assert_int_equal(w->writes[w->writes_n++].complete_count, complete);
        return;
    }
    store(w, &w->writes[is_written ? w->writes_n - 1 : below(w, w->writes_n)]);
    kshare_end_write(&w->core, is_written);
    for (int i = 0; i < OFFSETS; i++) {
        w->acks[i].has_failed |= w->acks[i].member && !is_written;
        w->acks[i].member = w->acks[i].has_failed || w->records[i].is_dirty ? w->acks[i].member : 0;
        w->is_confirmed[i] |= w->confirms_at[i] && w->confirms_at[i] <= w->core.durable;
    }
}

static void step_letters(struct world *w)
{
    struct kshare_letters ranges[3];
    int32_t n = kshare_list_letters(&w->core, ranges, 3);
    for (int32_t i = 0; i < n; i++) {
        ranges[i].end -= below(w, 3) ? 0 : below(w, (int)(ranges[i].end - ranges[i].first));
        for (int k = (int)ranges[i].first; k < ranges[i].end; k++) {
            assert_int_equal(w->records[k].state, KSHARE_ARCHIVING);
            assert_true(w->stored[k].state || w->stored[k].count > w->records[k].count);
            set(w, k, KSHARE_ARCHIVED);
        }
    }
    kshare_on_letters(&w->core, ranges, n);
}

static void trim(struct world *w)
{
    for (int i = w->start; i < w->log_start; i++) {
        if (w->records[i].state <= KSHARE_ACQUIRED) {
            set(w, i, KSHARE_ARCHIVED);
        }
    }
    kshare_on_log_start(&w->core, w->log_start);
}

// Begins again from what is stored. Nothing may be complete there that was not complete before.
static void load(struct world *w)
{
    struct share_state_batch batches[OFFSETS];
    int32_t n = 0;
    for (int i = w->stored_start; i < OFFSETS; i++) {
        const struct record *r = &w->stored[i];
        if (i > w->stored_start && r[-1].state == r->state && r[-1].count == r->count && n &&
            batches[n - 1].last_offset == i - 1) {
            batches[n - 1].last_offset = i;
        } else if (r->state || r->count) {
            batches[n++] = (struct share_state_batch){i, i, (int8_t)r->state, (int16_t)r->count};
        }
    }
    memcpy(w->records, w->stored, sizeof(w->records));
    for (int32_t i = 0; i < n; i++) {
        for (int64_t k = batches[i].first_offset; k <= batches[i].last_offset; k++) {
            w->records[k].span = (int)(batches[i].last_offset - batches[i].first_offset + 1);
        }
    }
    for (w->start = w->stored_start; is_done(&w->records[w->start]);) {
        w->start++;
    }
    memset(w->confirms_at, 0, sizeof(w->confirms_at));
    w->is_writing = false;
    struct kshare_state stored = {
        .start_offset = w->stored_start, .batches = batches, .batches_n = n};
    kshare_init(&w->core, w->conf, &tally, &stored, false);
    trim(w);
}

static void step(struct world *w)
{
    int kind = below(w, 100);
    if (kind < 25) {
        step_acquire(w);
    } else if (kind < 52) {
        step_acknowledge(w);
    } else if (kind < 60) {
        step_end_locks(w);
    } else if (kind < 90) {
        step_write(w);
    } else if (kind < 95) {
        step_letters(w);
    } else if (kind < 96 && w->start < OFFSETS - 20) {
        int64_t offset = w->start + below(w, 20);
        w->log_start = offset > w->log_start ? offset : w->log_start;
        trim(w);
    } else if (kind < 98 && w->writes_n) {
        store(w, &w->writes[below(w, w->writes_n)]);
    } else {
        kshare_fini(&w->core);
        load(w);
    }
}

static void test_random_histories(void **state)
{
    (void)state;
    const char *more = getenv("REEVE_SEEDS");
    uint64_t seeds = more ? strtoull(more, NULL, 10) : SEEDS;
    tally = (struct kshare_tally){0};
    for (uint64_t seed = 0; seed < seeds; seed++) {
        struct world *w = test_calloc(1, sizeof(*w));
        w->rng.state = seed;
        w->conf = (struct kshare_conf){1000, 5 + below(w, 80), 2 + below(w, 6), true, below(w, 2)};
        make_log(w);
        load(w);
        for (int i = 0; i < STEPS; i++) {
            step(w);
            compare(w);
        }
        kshare_fini(&w->core);
        test_free(w);
        arena_reset(&mem);
    }
    assert_int_equal(tally.runs, 0);
    assert_true(tally.accepted && tally.rejected && tally.expired && tally.exhausted);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_limits_are_rounded_up_to_batches_unless_exact),
        cmocka_unit_test(test_portions_shrink_towards_the_delivery_limit),
        cmocka_unit_test(test_a_huge_batch_has_bounded_ranges),
        cmocka_unit_test(test_acceptance_in_order_writes_only_a_start_offset),
        cmocka_unit_test(test_a_chosen_start_is_written_before_a_delivery),
        cmocka_unit_test(test_any_stored_state_loads),
        cmocka_unit_test(test_malformed_acknowledgements),
        cmocka_unit_test(test_random_histories),
    };
    return cmocka_run_group_tests(tests, NULL, tear_down);
}
