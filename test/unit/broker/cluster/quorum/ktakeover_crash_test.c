// SPDX-License-Identifier: Apache-2.0
//
// A takeover in which one node meets a fault at one file call: a kill, a power failure, an I/O
// error or a full disk. Then the next attempt has a power failure at a random call, and the third
// must succeed.
//
// A sample of the calls is tried, each with one fault. REEVE_SEEDS=n tries each call with each
// fault, and repeats that once for every 1,000.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "test/support/ktakeover_rig.h"

#define RETIRED KTRIG_QUORUM "/kraft-7-91"

enum { SAMPLE = 3 };

enum fault { KILL, POWER, POWER_OF_ALL, IO_ERROR, NO_SPACE, FAULTS };

struct trial {
    const char *roles;
    int32_t victim;
    enum fault fault;
    uint64_t call, seed;
    struct ktrig r;
};

static void expect(struct trial *t, bool holds, const char *what)
{
    if (!holds) {
        ktrig_print_logs(&t->r);
        fail_msg("%s: roles %s, node %d, fault %d at call %d, seed %d", what, t->roles, t->victim,
                 t->fault, (int)t->call, (int)t->seed);
    }
}

#define EXPECT(t, x) expect(t, x, #x)

// Either Kafka cannot start, or it finds what it has left.
static void check_files(struct trial *t, struct ktrig_node *n, bool is_done)
{
    bool has_log = ktrig_has_files(n, KTRIG_FOLDER);
    bool has_quorum =
        ktrig_has_files(n, KTRIG_QUORUM) || ktrig_has_files(n, KTRIG_QUORUM "/version-2");
    int guards = n->is_broker ? ktrig_is_guarded(n, "/a") + ktrig_is_guarded(n, "/b") : 0;
    EXPECT(t, ktrig_is_guarded(n, "/m") || (has_log && !guards && !has_quorum));
    EXPECT(t, !has_quorum || guards == 2 * n->is_broker);
    EXPECT(t, has_log || ktrig_has_files(n, RETIRED));
    EXPECT(t, !(is_done && has_log));
    EXPECT(t, !*t->r.history || !n->is_controller || ktrig_is_guarded(n, "/m"));
}

static void kill_node(struct trial *t, struct ktrig_node *n, bool loses_power)
{
    bool is_done = n->q && kquorum_is_found(n->q);
    ktrig_kill(n, loses_power);
    check_files(t, n, is_done);
}

static void cut_all(struct trial *t)
{
    for (int32_t id = 1; id <= t->r.n; id++) {
        kill_node(t, &t->r.nodes[id], true);
    }
}

// Returns whether the node has reached that file call.
static bool attempt(struct trial *t, enum fault fault, uint64_t call)
{
    struct ktrig_node *n = &t->r.nodes[t->victim];
    uint64_t at = n->f->calls + call;
    if (fault < IO_ERROR) {
        crashdisk_crash_after(n->f->disk, call);
    } else {
        fake_env_fail(n->f, call, fault == IO_ERROR ? ERR_IO : ERR_NOSPACE);
    }
    ktrig_start_all(&t->r);
    while (n->q && !ktrig_is_settled(&t->r) && !(fault >= IO_ERROR && n->f->calls >= at)) {
        EXPECT(t, n->f->env.now.ns < INT64_C(200000000000));
        ktrig_step(&t->r);
    }
    for (int i = 0; n->q && fault >= IO_ERROR && i < 30; i++) {
        ktrig_step(&t->r);
    }
    bool is_reached = n->f->calls >= at;
    if (fault == POWER_OF_ALL) {
        cut_all(t);
    } else {
        kill_node(t, n, fault == POWER);
    }
    return is_reached;
}

static void expect_takeover(struct trial *t)
{
    ktrig_start_all(&t->r);
    EXPECT(t, ktrig_settle(&t->r));
    for (struct ktrig_node *n = t->r.nodes + 1; n <= t->r.nodes + t->r.n; n++) {
        EXPECT(t, n->q && n->q->nodes.origin.offset == KTRIG_OFFSET + 1);
    }
}

// The last controller has the newest log.
static bool run_trial(struct trial *t)
{
    ktrig_init(&t->r, t->roles, t->seed * 1000 + t->call);
    ktrig_plant_log(&t->r, &t->r.nodes[strcspn(t->roles, "b")], KTRIG_OFFSET + 1);
    bool is_reached = attempt(t, t->fault, t->call);
    // A complete attempt loses what the first one has not synced.
    uint64_t random = rng_next(&t->r.nodes[1].f->rng);
    attempt(t, POWER, random % 2 ? 1000 : 1 + random / 2 % 200);
    expect_takeover(t);
    cut_all(t);
    if (t->call % 8 == 0) {
        expect_takeover(t);
    }
    ktrig_fini(&t->r);
    return is_reached;
}

static void try_each_call(const char *roles, int32_t victim)
{
    const char *many = getenv("REEVE_SEEDS");
    uint64_t seeds = many ? FAULTS * (1 + strtoull(many, NULL, 10) / 1000) : 1;
    struct trial t = {.roles = roles, .victim = victim};
    for (; t.seed < seeds; t.seed++) {
        bool is_reached = true;
        for (t.call = 1; is_reached; t.call += many || !roles[1] ? 1 : SAMPLE) {
            t.fault = (enum fault)((t.seed + t.call) % FAULTS);
            is_reached = run_trial(&t);
        }
        assert_true(t.call > 40);
    }
    print_message("%d file calls\n", (int)t.call);
}

static void a_single_node(void **state)
{
    (void)state;
    try_each_call("x", 1);
}

static void the_controller_that_imports(void **state)
{
    (void)state;
    try_each_call("ccxb", 3);
}

static void a_controller_that_joins(void **state)
{
    (void)state;
    try_each_call("xxx", 1);
}

static void a_broker(void **state)
{
    (void)state;
    try_each_call("cccb", 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_single_node),
        cmocka_unit_test(the_controller_that_imports),
        cmocka_unit_test(a_controller_that_joins),
        cmocka_unit_test(a_broker),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
