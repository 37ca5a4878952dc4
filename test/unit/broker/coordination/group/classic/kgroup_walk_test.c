// SPDX-License-Identifier: Apache-2.0
//
// Members that do anything at any time: they join, commit, crash, come back and leave, while writes
// are slow or fail and the coordinator moves. Beside kgroup_check() after each step:
//
//   - a generation has one leader, which alone learns of the others
//   - an assignment is of the generation in which it is handed out
//   - an offset that was answered as committed is never lost
//   - everybody is answered, and members that behave become one generation again
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/rng.h"
#include "test/support/kgroup_rig.h"

enum { CLIENTS = 15, GROUPS = 4, STATICS = 5, STEPS = 3000, SEEDS = 12, NAME = 64, LEADERS = 4096 };

struct client {
    int group;
    char id[NAME], instance[NAME];
    int32_t generation;
    bool in;            // it has its assignment
    int64_t committing; // the offset
    struct kask *ask;   // that it waits for
    const char *topics; // it subscribes to
};

struct walk {
    struct kgroup_rig rig;
    struct rng rng;
    uint64_t unrest; // of 100 acts so many are a crash, another subscription, or a farewell
    struct client of[CLIENTS];
    char names[GROUPS][NAME];
    int64_t offsets;                     // that were committed: each is greater than the last
    int64_t committed[GROUPS];           // the last that was answered
    char leaders[GROUPS][LEADERS][NAME]; // by generation
};

static bool chance(struct walk *w, uint64_t percent)
{
    return rng_chance(&w->rng, percent, 100);
}

static struct slice or_null(const char *s)
{
    return *s ? slice_str(s) : SLICE_NULL;
}

// ---- what clients ask

static void join(struct walk *w, struct client *c)
{
    struct join_group_request_protocol p[] = {{SLICE_LIT("range"), slice_str(c->topics)},
                                              {SLICE_LIT("sticky"), SLICE_LIT("s")}};
    struct join_group_request q = {.group_id = slice_str(w->names[c->group]),
                                   .session_timeout_ms = 10000,
                                   .rebalance_timeout_ms = 20000,
                                   .member_id = slice_str(c->id),
                                   .group_instance_id = or_null(c->instance),
                                   .protocol_type = SLICE_LIT("consumer"),
                                   .protocols = p,
                                   .protocols_n = 2};
    c->in = false;
    int16_t version = *c->instance ? 9 : *c->id ? 5 : (int16_t)(rng_below(&w->rng, 10));
    c->ask = kgroup_rig_ask(&w->rig, KAPI_join_group, version, &q, NULL);
}

// A leader gives each member the number of the generation.
static void sync(struct walk *w, struct client *c, const struct join_group_response *a)
{
    char text[16];
    snprintf(text, sizeof(text), "%d", c->generation);
    struct sync_group_request_assignment to[CLIENTS];
    struct sync_group_request q = {.group_id = slice_str(w->names[c->group]),
                                   .generation_id = c->generation,
                                   .member_id = slice_str(c->id),
                                   .group_instance_id = or_null(c->instance),
                                   .assignments = to};
    for (int32_t i = 0; a && !a->skip_assignment && i < a->members_n; i++) {
        assert_true(i < CLIENTS);
        to[q.assignments_n++] =
            (struct sync_group_request_assignment){a->members[i].member_id, slice_str(text)};
    }
    c->ask = kgroup_rig_ask(&w->rig, KAPI_sync_group, 3, &q, NULL);
}

static void beat(struct walk *w, struct client *c)
{
    struct heartbeat_request q = {slice_str(w->names[c->group]), c->generation, slice_str(c->id),
                                  or_null(c->instance)};
    c->ask = kgroup_rig_ask(&w->rig, KAPI_heartbeat, 3, &q, NULL);
}

static void commit(struct walk *w, struct client *c)
{
    struct offset_commit_request_partition p = {0, ++w->offsets, -1, -1, SLICE_NULL};
    struct offset_commit_request_topic t = {
        .name = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    struct offset_commit_request q = {.group_id = slice_str(w->names[c->group]),
                                      .generation_id_or_member_epoch = c->generation,
                                      .member_id = slice_str(c->id),
                                      .group_instance_id = or_null(c->instance),
                                      .retention_time_ms = -1,
                                      .topics = &t,
                                      .topics_n = 1};
    c->committing = w->offsets;
    c->ask = kgroup_rig_ask(&w->rig, KAPI_offset_commit, 7, &q, NULL);
}

static void leave(struct walk *w, struct client *c)
{
    struct leave_group_request_member m = {slice_str(c->id), or_null(c->instance), SLICE_NULL};
    struct leave_group_request q = {
        .group_id = slice_str(w->names[c->group]), .members = &m, .members_n = 1};
    c->ask = kgroup_rig_ask(&w->rig, KAPI_leave_group, 3, &q, NULL);
    c->in = false;
}

// ---- what they are told

static void check_leader(struct walk *w, struct client *c, const struct join_group_response *a)
{
    bool leads = slice_eq(a->leader, a->member_id);
    assert_int_equal(leads, a->members_n > 0);
    assert_in_range(a->generation_id, 1, LEADERS - 1);
    char *known = w->leaders[c->group][a->generation_id];
    // A static member leads on under its next id.
    if (!*known || !strncmp(known, "static", 6)) {
        snprintf(known, NAME, "%.*s", SLICE_ARG(a->leader));
    }
    assert_true(slice_eq_str(a->leader, known));
}

static void on_error(struct client *c, int16_t error)
{
    c->in = c->in && error != KERR_REBALANCE_IN_PROGRESS && error != KERR_ILLEGAL_GENERATION;
    if (error == KERR_UNKNOWN_MEMBER_ID || error == KERR_FENCED_INSTANCE_ID) {
        c->id[0] = 0;
        c->in = false;
    }
}

static void on_join(struct walk *w, struct client *c, const struct join_group_response *a)
{
    if (a->error_code != KERR_UNKNOWN_MEMBER_ID && a->member_id.n) {
        snprintf(c->id, sizeof(c->id), "%.*s", SLICE_ARG(a->member_id));
    }
    on_error(c, a->error_code);
    if (!a->error_code) {
        c->generation = a->generation_id;
        check_leader(w, c, a);
        sync(w, c, a);
    }
}

static void on_sync(struct client *c, const struct sync_group_response *a)
{
    on_error(c, a->error_code);
    c->in = !a->error_code;
    if (a->assignment.n) {
        char text[16];
        snprintf(text, sizeof(text), "%d", c->generation);
        assert_true(slice_eq_str(a->assignment, text));
    }
}

static void on_commit(struct walk *w, struct client *c, const struct offset_commit_response *a)
{
    int16_t error = a->topics[0].partitions[0].error_code;
    on_error(c, error);
    if (!error && c->committing > w->committed[c->group]) {
        w->committed[c->group] = c->committing;
    }
}

static void hear(struct walk *w, struct client *c)
{
    struct kask *a = c->ask;
    if (!a || !a->answer) {
        return;
    }
    c->ask = NULL;
    switch (a->key) {
    case KAPI_join_group:
        on_join(w, c, a->answer);
        break;
    case KAPI_sync_group:
        on_sync(c, a->answer);
        break;
    case KAPI_heartbeat:
        on_error(c, ((const struct heartbeat_response *)a->answer)->error_code);
        break;
    case KAPI_offset_commit:
        on_commit(w, c, a->answer);
        break;
    default:
        c->id[0] = 0; // it has left
    }
    kgroup_rig_drop(&w->rig, &a);
}

static void hear_all(struct walk *w)
{
    for (int i = 0; i < CLIENTS; i++) {
        hear(w, &w->of[i]);
    }
}

// ---- chaos

static void check_offsets(struct walk *w, int group)
{
    struct offset_fetch_request q = {.group_id = slice_str(w->names[group])};
    struct kask *a = kgroup_rig_ask(&w->rig, KAPI_offset_fetch, 7, &q, NULL);
    const struct offset_fetch_response *f = a->answer;
    int64_t got = f->topics_n ? f->topics[0].partitions[0].committed_offset : 0;
    assert_int_equal(f->error_code, 0);
    assert_in_range(got, w->committed[group], w->offsets);
    kgroup_rig_drop(&w->rig, &a);
}

// The next generations may have the numbers of those that were never stored.
static void move(struct walk *w)
{
    kgroup_rig_reload(&w->rig);
    hear_all(w);
    memset(w->leaders, 0, sizeof(w->leaders));
}

static void crash(struct walk *w, struct client *c)
{
    if (c->ask && chance(w, 50)) {
        kgroup_rig_gone(&w->rig, c->ask);
    }
    c->ask = NULL; // nobody reads the answer
    c->in = false;
    if (chance(w, 50)) {
        c->id[0] = 0;
    }
}

static void act(struct walk *w, struct client *c)
{
    bool restless = chance(w, w->unrest);
    uint64_t what = rng_below(&w->rng, 100);
    if (restless && what < 60) {
        crash(w, c);
    } else if (c->ask) {
        return;
    } else if (!c->in || (restless && what < 80)) {
        c->topics = chance(w, 20) ? "a" : "t";
        join(w, c);
    } else if (restless) {
        leave(w, c);
    } else if (what < 50) {
        commit(w, c);
    } else {
        beat(w, c);
    }
}

static void step(struct walk *w)
{
    uint64_t what = rng_below(&w->rng, 1000);
    if (what < 650) {
        act(w, &w->of[rng_below(&w->rng, CLIENTS)]);
    } else if (what < 900 && w->rig.writes_n) {
        kgroup_rig_written(&w->rig, chance(w, 4) ? KERR_NOT_ENOUGH_REPLICAS : 0);
    } else if (what < 990) {
        kgroup_rig_pass(&w->rig, (int64_t)rng_below(&w->rng, 1000));
    } else if (what < 993) {
        move(w);
    } else {
        check_offsets(w, (int)rng_below(&w->rng, GROUPS));
    }
    hear_all(w);
}

// ---- calm

static void behave(struct walk *w)
{
    for (int i = 0; i < CLIENTS; i++) {
        struct client *c = &w->of[i];
        if (!c->ask && c->in) {
            beat(w, c);
        } else if (!c->ask) {
            join(w, c);
        }
    }
    kgroup_rig_pass(&w->rig, 1000);
    hear_all(w);
}

static void check_calm(struct walk *w)
{
    for (int i = 0; i < CLIENTS; i++) {
        struct client *c = &w->of[i];
        assert_true(c->in);
        assert_int_equal(c->generation, w->of[c->group].generation);
    }
    for (int g = 0; g < GROUPS; g++) {
        check_offsets(w, g);
    }
    assert_int_equal(w->rig.asks_open, 0);
}

static void walk(struct walk *w, uint64_t seed)
{
    memset(w, 0, sizeof(*w));
    w->rng.state = seed;
    w->unrest = 1 + seed % 4 * 4;
    struct kgroup_settings s = kgroup_settings_default();
    s.seed = rng_next(&w->rng);
    kgroup_rig_open(&w->rig, &s);
    w->rig.hold_writes = true;
    for (int g = 0; g < GROUPS; g++) {
        snprintf(w->names[g], NAME, "group-%d", g);
    }
    for (int i = 0; i < CLIENTS; i++) {
        w->of[i].group = i % GROUPS;
        w->of[i].topics = "t";
        if (i >= CLIENTS - STATICS) {
            snprintf(w->of[i].instance, NAME, "static-%d", i);
        }
    }
    for (int i = 0; i < STEPS; i++) {
        step(w);
    }
    w->rig.hold_writes = false;
    for (int i = 0; i < 600; i++) {
        behave(w);
    }
    check_calm(w);
    move(w);
    for (int g = 0; g < GROUPS; g++) {
        check_offsets(w, g);
    }
    kgroup_rig_close(&w->rig);
}

static void test_members_do_anything_at_any_time(void **state)
{
    (void)state;
    static struct walk w;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        print_message("seed %d\n", (int)seed);
        walk(&w, seed);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_members_do_anything_at_any_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
