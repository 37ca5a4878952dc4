// SPDX-License-Identifier: Apache-2.0
//
// The members of a streams group do anything at any time, while topics and settings change,
// responses are lost, writes fail, the coordinator moves and its log is compacted. Checked are:
//
// - No task is active in two members, and no process has a task twice, as the members see it.
// - The commit of an active task is accepted, even if its member has missed a response.
// - A load finds the state that the coordinator had, whatever compaction has taken.
// - When the faults end, each task gets its owner and its standbys. When all members have gone,
//   compaction leaves nothing of the group.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "broker/base/names.h"
#include "broker/base/text.h"
#include "test/support/kgroup_faults.h"
#include "test/support/ktopology_text.h"

#define TOPOLOGY "a >r +log; <r"
#define GROUP    SLICE_LIT("g")

enum { SEEDS = 40, STEPS = 1500, CLIENTS = 7, PROCESSES = 3, STATICS = 2, TIMEOUT_MS = 6000 };
enum { WIDTH = 16 }; // a task is the bit WIDTH * subtopology + partition

struct tasks {
    uint32_t active, standby;
};

struct client {
    char id[16], instance[16], process[16];
    int32_t epoch;
    struct tasks owned, assigned;
    bool must_report;
    bool is_down;
    struct kask *ask;       // whose response it awaits
    int64_t alive_until_ms; // the coordinator cannot remove it earlier
    int64_t revoke_by_ms;
};

struct walk {
    struct kgroup_rig rig;
    struct rng rng;
    int32_t partition; // of the group
    struct client of[CLIENTS];
    int32_t partitions[3]; // of a, r and log
    int member_ids;
};

static bool chance(struct walk *w, uint64_t one_in)
{
    return rng_below(&w->rng, one_in) == 0;
}

static int64_t now_ms(const struct walk *w)
{
    return w->rig.now.ns / 1000000;
}

static void end_writes(struct walk *w)
{
    while (w->rig.writes_n) {
        kgroup_rig_written(&w->rig, KERR_NONE);
    }
}

// ---- tasks

static uint32_t bits_of(const struct streams_task_ids *list, int32_t n)
{
    uint32_t bits = 0;
    for (int32_t i = 0; i < n; i++) {
        for (int32_t k = 0; k < list[i].partitions_n; k++) {
            bits |= 1U << (WIDTH * (list[i].subtopology_id.p[0] - '0') + list[i].partitions[k]);
        }
    }
    return bits;
}

static struct streams_assignment assignment_of(struct tasks t, struct arena *mem)
{
    const char *text = "";
    for (int i = 0; i < 4 * WIDTH; i++) {
        int bit = i % (2 * WIDTH);
        if ((i == bit ? t.active : t.standby) >> bit & 1) {
            text =
                arena_fmt(mem, "%s%s%d_%d ", text, i == bit ? "" : "s", bit / WIDTH, bit % WIDTH);
        }
    }
    return kassignment_of_text(text, mem);
}

// A member that may have been removed is a zombie, which its commits and transactions fence.
static struct tasks running(const struct walk *w, const struct client *c)
{
    bool is_late = c->revoke_by_ms && now_ms(w) >= c->revoke_by_ms;
    return now_ms(w) < c->alive_until_ms && !is_late ? c->owned : (struct tasks){0};
}

static uint32_t check_owners(struct walk *w)
{
    uint32_t active = 0, open[PROCESSES] = {0};
    for (int i = 0; i < CLIENTS; i++) {
        struct tasks t = running(w, &w->of[i]);
        assert_int_equal(active & t.active, 0);
        assert_int_equal(t.active & t.standby, 0);
        assert_int_equal(open[i % PROCESSES] & (t.active | t.standby), 0);
        active |= t.active;
        open[i % PROCESSES] |= t.active | t.standby;
    }
    kgroup_check_owners(w->rig.c);
    return active;
}

// ---- members

static struct kask *beat(struct walk *w, struct client *c, int32_t epoch)
{
    struct arena mem = {0};
    struct streams_group_heartbeat_request q = {GROUP, slice_str(c->id), epoch,
                                                .rebalance_timeout_ms = -1};
    struct streams_endpoint endpoint = {slice_str(c->process), 80};
    q.instance_id = *c->instance ? slice_str(c->instance) : SLICE_NULL;
    if (!epoch) {
        q.rebalance_timeout_ms = 2 * TIMEOUT_MS;
        q.process_id = slice_str(c->process);
        q.topology = ktopology_of_text(TOPOLOGY, &mem);
        q.user_endpoint = &endpoint;
    }
    if (!epoch || c->must_report) {
        kassignment_report(assignment_of(c->owned, &mem), &q);
    }
    c->must_report = false;
    struct kask *a = kgroup_rig_ask(&w->rig, KAPI_streams_group_heartbeat, 1, &q, NULL);
    arena_fini(&mem);
    return a;
}

static void lose_response(struct client *c)
{
    c->ask = NULL;
    c->must_report = true;
}

static void rejoin(struct client *c)
{
    lose_response(c);
    c->epoch = 0;
    c->owned = c->assigned = (struct tasks){0};
    c->revoke_by_ms = 0;
}

static void restart(struct walk *w, struct client *c)
{
    snprintf(c->id, sizeof(c->id), "m%d", w->member_ids++);
    rejoin(c);
}

static void take(struct client *c, const struct streams_group_heartbeat_response *a,
                 int64_t asked_ms)
{
    switch (a->error_code) {
    case KERR_NONE:
        break;
    case KERR_UNKNOWN_MEMBER_ID:
    case KERR_FENCED_MEMBER_EPOCH:
    case KERR_UNRELEASED_INSTANCE_ID:
    case KERR_GROUP_ID_NOT_FOUND: // it has expired
        rejoin(c);
        return;
    case KERR_NOT_COORDINATOR:
    case KERR_COORDINATOR_NOT_AVAILABLE:
        c->must_report = true;
        return;
    default:
        fail_msg("a member gets %s", kerr_name(a->error_code));
    }
    c->epoch = a->member_epoch;
    c->alive_until_ms = asked_ms + TIMEOUT_MS;
    if (a->active_tasks) {
        c->assigned = (struct tasks){bits_of(a->active_tasks, a->active_tasks_n),
                                     bits_of(a->standby_tasks, a->standby_tasks_n)};
    }
    // It opens new tasks at once, and closes the others later.
    uint32_t fresh = c->assigned.active & ~c->owned.active;
    uint32_t fresh_standby = c->assigned.standby & ~c->owned.standby & ~c->owned.active;
    c->owned = (struct tasks){c->owned.active | fresh, (c->owned.standby | fresh_standby) & ~fresh};
    c->must_report = c->must_report || fresh || fresh_standby;
    if (memcmp(&c->owned, &c->assigned, sizeof(c->owned)) != 0 && !c->revoke_by_ms) {
        c->revoke_by_ms = asked_ms + TIMEOUT_MS;
    }
}

static void revoke_tasks(struct client *c)
{
    c->must_report = c->must_report || c->revoke_by_ms;
    c->owned = c->assigned;
    c->revoke_by_ms = 0;
}

static void go_on(struct walk *w, struct client *c)
{
    if (c->ask && c->ask->answer) {
        struct kask *a = c->ask;
        c->ask = NULL;
        take(c, a->answer, a->at.ns / 1000000);
        kgroup_rig_drop(&w->rig, &a);
    } else if (!c->ask && !c->is_down) {
        c->ask = beat(w, c, c->epoch);
    }
}

static void commit(struct walk *w, struct client *c)
{
    uint32_t active = running(w, c).active;
    if (!active) {
        return;
    }
    int bit = __builtin_ctz(active);
    struct offset_commit_request_partition p = {.partition_index = bit % WIDTH};
    struct offset_commit_request_topic t = {slice_str(bit < WIDTH ? "a" : "r"), {{0}}, &p, 1};
    struct offset_commit_request q = {GROUP, c->epoch, slice_str(c->id), SLICE_NULL, -1, &t, 1};
    assert_null(kgroup_rig_ask(&w->rig, KAPI_offset_commit, 9, &q, NULL)->answer); // it writes
}

// ---- topics and the log

static void set_topic(struct walk *w, int i, int32_t partitions)
{
    static const char *const names[] = {"a", "r", "log"};
    w->partitions[i] = partitions;
    kgroup_rig_topic(&w->rig, names[i], (uint8_t)(i + 1), partitions);
}

static void mend_topics(struct walk *w, int32_t partitions)
{
    for (int i = 0; i < 3; i++) {
        set_topic(w, i, partitions);
    }
}

static int compare_members(const void *a, const void *b)
{
    const struct streams_group_describe_response_member *x = a, *y = b;
    return kname_compare(x->member_id, y->member_id);
}

static const struct streams_group_describe_response_group *describe(struct walk *w,
                                                                    struct buf *text)
{
    struct streams_group_describe_request q = {&GROUP, 1, false, false};
    struct kask *a = kgroup_rig_ask(&w->rig, KAPI_streams_group_describe, 1, &q, NULL);
    end_writes(w);
    const struct streams_group_describe_response_group *g =
        ((const struct streams_group_describe_response *)a->answer)->groups;
    if (g->members_n) {
        qsort(g->members, (size_t)g->members_n, sizeof(*g->members), compare_members);
    }
    if (text && !g->error_code) {
        kmsg_fmt(text, kapi_response_form(kapi_find(a->key), 1), a->answer);
    }
    return g;
}

static void compact_and_move(struct walk *w)
{
    struct buf before = {0}, after = {0};
    describe(w, &before);
    kgroup_rig_unload(&w->rig, w->partition);
    kgroup_rig_compact(&w->rig, w->partition, chance(w, 4) ? NULL : &w->rng);
    kgroup_rig_load(&w->rig, w->partition);
    describe(w, &after);
    if (!slice_eq(buf_slice(&before), buf_slice(&after))) {
        fail_msg("%.*s\nwas loaded as\n%.*s", SLICE_ARG(buf_slice(&before)),
                 SLICE_ARG(buf_slice(&after)));
    }
    buf_fini(&before);
    buf_fini(&after);
}

// ---- the walk

static void disturb(struct walk *w, struct client *c)
{
    uint64_t what = rng_below(&w->rng, 100);
    int32_t widest = w->partitions[0] > w->partitions[1] ? w->partitions[0] : w->partitions[1];
    if (what < 25) {
        lose_response(c);
    } else if (what < 45) {
        beat(w, c, *c->instance && chance(w, 2) ? -2 : -1);
        restart(w, c);
        c->is_down = chance(w, 2);
    } else if (what < 50) {
        restart(w, c);
    } else if (what < 57) {
        c->is_down = !c->is_down;
    } else if (what < 60) {
        set_topic(w, (int)rng_below(&w->rng, 3), chance(w, 2) ? 0 : widest + (widest < WIDTH));
    } else if (what < 72) {
        mend_topics(w, widest ? widest : WIDTH);
    } else if (what < 86) {
        kgroup_rig_fail_write(&w->rig, w->partition, &w->rng);
    } else if (what < 92) {
        compact_and_move(w);
    } else if (what < 98) {
        w->rig.config.standbys = (int64_t)rng_below(&w->rng, 3);
    } else {
        kgroup_rig_pass(&w->rig, (int64_t)rng_below(&w->rng, 2 * (uint64_t)TIMEOUT_MS));
    }
}

static void step(struct walk *w, uint64_t calm)
{
    struct client *c = &w->of[rng_below(&w->rng, CLIENTS)];
    if (chance(w, calm)) {
        disturb(w, c);
    } else if (chance(w, 10)) {
        commit(w, c);
    } else if (w->rig.writes_n && chance(w, 2)) {
        kgroup_rig_written(&w->rig, KERR_NONE);
    } else {
        if (!c->ask && chance(w, 2)) {
            revoke_tasks(c);
        }
        go_on(w, c);
    }
    kgroup_rig_pass(&w->rig, (int64_t)rng_below(&w->rng, 30));
    check_owners(w);
}

static void settle(struct walk *w)
{
    mend_topics(w, WIDTH);
    for (int round = 0; round < 80; round++) {
        for (struct client *c = w->of; c < w->of + CLIENTS; c++) {
            c->is_down = false;
            revoke_tasks(c);
            go_on(w, c);
            end_writes(w);
            go_on(w, c);
            check_owners(w);
        }
        kgroup_rig_pass(&w->rig, 250);
    }
    int standbys = 0;
    for (struct client *c = w->of; c < w->of + CLIENTS; c++) {
        standbys += __builtin_popcount(c->owned.standby);
    }
    assert_int_equal(check_owners(w), UINT32_MAX);
    assert_int_equal(standbys, WIDTH * w->rig.config.standbys);
    assert_true(slice_eq_str(describe(w, NULL)->group_state, "Stable"));
}

static void walk(struct walk *w, uint64_t seed)
{
    *w = (struct walk){.rng.state = seed, .partition = ktext_partition(GROUP, KGROUP_RIG_PARTS)};
    struct kgroup_settings set = kgroup_settings_default();
    set.seed = seed;
    set.retention_ms = set.retention_check_ms = 60000;
    kgroup_rig_open(&w->rig, &set);
    w->rig.hold_writes = true;
    w->rig.config.streams.session_ms = TIMEOUT_MS;
    w->rig.config.streams.assignment_ms = seed % 2 ? 0 : 1000;
    w->rig.config.initial_delay_ms = seed % 3 ? 0 : 500;
    for (int i = 0; i < CLIENTS; i++) {
        struct client *c = &w->of[i];
        snprintf(c->process, sizeof(c->process), "p%d", i % PROCESSES);
        if (i < STATICS) {
            snprintf(c->instance, sizeof(c->instance), "static-%d", i);
        }
        restart(w, c);
    }
    mend_topics(w, 1 + (int32_t)(seed % 7));
    for (int i = 0; i < STEPS; i++) {
        step(w, 4 << seed % 4);
    }
    settle(w);
    w->rig.hold_writes = false;
    kgroup_rig_reload(&w->rig); // a commit that has failed may be only in the log
    kgroup_rig_pass(&w->rig, 4 * set.retention_ms);
    assert_int_equal(kgroup_rig_compact(&w->rig, w->partition, NULL), 0);
    assert_int_equal(w->rig.asks_open, 0);
    kgroup_rig_close(&w->rig);
}

static void test_members_do_anything(void **state)
{
    (void)state;
    static struct walk w;
    const char *first = getenv("SEED"), *seeds = getenv("SEEDS");
    uint64_t seed = first ? strtoull(first, NULL, 10) : 1;
    for (uint64_t n = seeds ? strtoull(seeds, NULL, 10) : SEEDS; n > 0; n--, seed++) {
        print_message("seed %d\n", (int)seed);
        walk(&w, seed);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_members_do_anything)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
