// SPDX-License-Identifier: Apache-2.0
//
// Members of both protocols do anything at any time in one group, while topics change, responses
// are lost, writes fail, the coordinator moves and its log is compacted. Checked are:
//
// - No partition has two owners, as the members see it and as the coordinator sees it.
// - An owner's commit is accepted, even if it has missed a response.
// - A load finds the state that the coordinator had, whatever compaction has taken.
// - When the faults end, each subscribed partition gets an owner, and the group gets the type of
//   its members. When all have gone, compaction leaves nothing of the group.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/rng.h"
#include "broker/base/names.h"
#include "broker/base/text.h"
#include "sim/assignee.h"
#include "test/support/kgroup_faults.h"

enum { SEEDS = 40, STEPS = 1500, CLIENTS = 6, STATICS = 2, TOPICS = 3, TIMEOUT_MS = 6000 };

struct client {
    struct assignee member;
    char instance[24];
    struct kask *ask; // whose response it awaits
    bool is_down;
    bool may_be_refused; // by the migration policy, when it asked
};

struct walk {
    struct kgroup_rig rig;
    struct rng rng;
    char group[32];
    int32_t partition; // of the group
    struct assignee_topic topics[TOPICS];
    struct client of[CLIENTS];
    unsigned protocols; // a bit for each that members may start with
    uint8_t topic_ids;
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

static struct kask *ask(struct walk *w, struct assignee_request q)
{
    return kgroup_rig_ask(&w->rig, q.key, q.version, q.msg, NULL);
}

static void end_writes(struct walk *w)
{
    while (w->rig.writes_n) {
        kgroup_rig_written(&w->rig, KERR_NONE);
    }
}

// ---- members

static uint64_t check_owners(struct walk *w)
{
    uint64_t all = 0;
    for (struct client *c = w->of; c < w->of + CLIENTS; c++) {
        uint64_t owned = assignee_owned(&c->member, now_ms(w));
        assert_int_equal(all & owned, 0);
        all |= owned;
    }
    kgroup_check_owners(w->rig.c);
    return all;
}

static void lose_response(struct walk *w, struct client *c)
{
    if (c->ask && !c->ask->answer && chance(w, 2)) {
        kgroup_rig_gone(&w->rig, c->ask);
    }
    if (c->ask) {
        assignee_on_lost(&c->member);
    }
    c->ask = NULL;
}

static void restart(struct walk *w, struct client *c)
{
    enum assignee_protocol protocol;
    do {
        protocol = (enum assignee_protocol)rng_below(&w->rng, 3);
    } while (!(w->protocols & 1U << protocol));
    char id[16];
    snprintf(id, sizeof(id), "m%d", w->member_ids++);
    lose_response(w, c);
    assignee_start(&c->member, protocol, id);
}

static void leave(struct walk *w, struct client *c)
{
    struct arena mem = {0};
    lose_response(w, c);
    ask(w, assignee_leave(&c->member, &mem));
    arena_fini(&mem);
    restart(w, c);
}

static void go_on(struct walk *w, struct client *c)
{
    if (c->ask && c->ask->answer) {
        int16_t e = assignee_take(&c->member, c->ask->key, c->ask->answer);
        if (e && e != KERR_NOT_COORDINATOR && e != KERR_COORDINATOR_NOT_AVAILABLE &&
            e != KERR_REQUEST_TIMED_OUT &&
            !(e == KERR_INCONSISTENT_GROUP_PROTOCOL && c->may_be_refused)) {
            fail_msg("a member gets %s", kerr_name(e));
        }
        kgroup_rig_drop(&w->rig, &c->ask);
    } else if (!c->ask && !c->is_down) {
        struct arena mem = {0};
        c->may_be_refused = w->rig.config.migration == KGROUP_MIGRATION_NONE;
        c->ask = ask(w, assignee_ask(&c->member, &mem, now_ms(w)));
        arena_fini(&mem);
    }
}

static void commit(struct walk *w, struct client *c)
{
    uint64_t owned = assignee_owned(&c->member, now_ms(w));
    if (!owned || c->member.protocol != ASSIGNEE_CONSUMER) {
        return;
    }
    int bit = __builtin_ctzll(owned);
    struct offset_commit_request_partition p = {.partition_index = bit % ASSIGNEE_PARTITIONS_MAX};
    struct offset_commit_request_topic t = {
        .name = slice_str(w->topics[bit / ASSIGNEE_PARTITIONS_MAX].name),
        .partitions = &p,
        .partitions_n = 1};
    struct offset_commit_request q = {.group_id = slice_str(w->group),
                                      .generation_id_or_member_epoch = c->member.epoch,
                                      .member_id = slice_str(c->member.id),
                                      .topics = &t,
                                      .topics_n = 1};
    assert_null(ask(w, (struct assignee_request){KAPI_offset_commit, 9, &q})->answer); // it writes
}

// ---- topics

static void change_topic(struct walk *w, int t)
{
    struct assignee_topic *topic = &w->topics[t];
    uint64_t gone = 0;
    if (topic->partitions && chance(w, 2)) {
        gone = assignee_partitions(&w->of->member, 1U << t);
        topic->partitions = 0;
    } else if (topic->partitions < ASSIGNEE_PARTITIONS_MAX - 4) {
        topic->id.bytes[0] = topic->partitions ? topic->id.bytes[0] : ++w->topic_ids;
        topic->partitions += 1 + (int32_t)rng_below(&w->rng, 4);
    }
    kgroup_rig_topic(&w->rig, topic->name, topic->id.bytes[0], topic->partitions);
    for (struct client *c = w->of; c < w->of + CLIENTS; c++) {
        lose_response(w, c);
        c->member.owned &= ~gone;
        c->member.assigned &= ~gone;
        assignee_rejoin(&c->member);
    }
    topic->id.bytes[0] = topic->partitions ? topic->id.bytes[0] : 0;
}

// ---- the log

static int compare_members(const void *a, const void *b)
{
    const struct consumer_group_describe_response_member *x = a, *y = b;
    return kname_compare(x->member_id, y->member_id);
}

static const struct consumer_group_describe_response_group *describe(struct walk *w,
                                                                     struct buf *text)
{
    struct slice id = slice_str(w->group);
    struct consumer_group_describe_request q = {&id, 1, false};
    struct kask *a = ask(w, (struct assignee_request){KAPI_consumer_group_describe, 1, &q});
    end_writes(w);
    const struct consumer_group_describe_response_group *g =
        ((const struct consumer_group_describe_response *)a->answer)->groups;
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
    if (what < 25) {
        lose_response(w, c);
    } else if (what < 45) {
        leave(w, c);
        c->is_down = chance(w, 2);
    } else if (what < 50) {
        restart(w, c);
    } else if (what < 60) {
        c->member.subscribed = (unsigned)rng_below(&w->rng, 1U << TOPICS);
        c->member.by_pattern = chance(w, 3);
        lose_response(w, c);
        assignee_rejoin(&c->member);
    } else if (what < 67) {
        c->is_down = !c->is_down;
    } else if (what < 74) {
        change_topic(w, (int)rng_below(&w->rng, TOPICS));
    } else if (what < 88) {
        kgroup_rig_fail_write(&w->rig, w->partition, &w->rng);
    } else if (what < 92) {
        compact_and_move(w);
    } else if (what < 96) {
        w->protocols = 1 + (unsigned)rng_below(&w->rng, 7);
    } else if (what < 98) {
        w->rig.config.migration =
            chance(w, 2) ? KGROUP_MIGRATION_BOTH : (enum kgroup_migration)rng_below(&w->rng, 4);
    } else {
        kgroup_rig_pass(&w->rig, (int64_t)rng_below(&w->rng, 2 * (uint64_t)TIMEOUT_MS));
    }
}

static void step(struct walk *w, uint64_t calm)
{
    struct client *c = &w->of[rng_below(&w->rng, CLIENTS)];
    if (calm && chance(w, calm)) {
        disturb(w, c);
    } else if (chance(w, 10)) {
        commit(w, c);
    } else if (w->rig.writes_n && chance(w, 2)) {
        kgroup_rig_written(&w->rig, KERR_NONE);
    } else {
        if (!c->ask && chance(w, 2)) {
            assignee_revoke(&c->member);
        }
        go_on(w, c);
    }
    kgroup_rig_pass(&w->rig, (int64_t)rng_below(&w->rng, 30));
    check_owners(w);
}

static void settle(struct walk *w)
{
    w->rig.config.migration = KGROUP_MIGRATION_BOTH;
    for (int round = 0; round < 120; round++) {
        for (struct client *c = w->of; c < w->of + CLIENTS; c++) {
            c->is_down = false;
            assignee_revoke(&c->member);
            go_on(w, c);
            end_writes(w);
            go_on(w, c);
            check_owners(w);
        }
        kgroup_rig_pass(&w->rig, 250);
    }
    uint64_t wanted = 0;
    bool has_consumer = false;
    for (struct client *c = w->of; c < w->of + CLIENTS; c++) {
        wanted |= assignee_partitions(&c->member, c->member.subscribed);
        has_consumer = has_consumer || c->member.protocol == ASSIGNEE_CONSUMER;
    }
    assert_int_equal(check_owners(w), wanted);
    const struct consumer_group_describe_response_group *g = describe(w, NULL);
    assert_true(!has_consumer || !g->error_code);
    if (!g->error_code) {
        assert_true(slice_eq_str(g->group_state, "Stable"));
        assert_int_equal(g->members_n, CLIENTS);
    }
}

static void walk(struct walk *w, uint64_t seed)
{
    static const char *const names[TOPICS] = {"a", "b", "c"};
    *w = (struct walk){.rng.state = seed, .protocols = seed % 3 ? 7 : 1};
    struct kgroup_settings set = kgroup_settings_default();
    set.seed = seed;
    set.initial_delay_ms = 100;
    set.retention_ms = set.retention_check_ms = 60000;
    kgroup_rig_open(&w->rig, &set);
    w->rig.hold_writes = true;
    w->rig.config.consumer.session_ms = TIMEOUT_MS;
    w->rig.config.consumer.assignment_ms = seed % 2 ? 0 : 1000;
    w->rig.config.default_assignor = seed % 5 ? KGROUP_UNIFORM : KGROUP_RANGE;
    snprintf(w->group, sizeof(w->group), "group-%d", (int)seed);
    w->partition = ktext_partition(slice_str(w->group), KGROUP_RIG_PARTS);
    for (int i = 0; i < CLIENTS; i++) {
        struct client *c = &w->of[i];
        snprintf(c->instance, sizeof(c->instance), "static-%d", i);
        c->member = (struct assignee){.group = w->group,
                                      .instance = i < STATICS ? c->instance : NULL,
                                      .topics = w->topics,
                                      .topics_n = TOPICS,
                                      .timeout_ms = TIMEOUT_MS,
                                      .subscribed = 3};
        restart(w, c);
    }
    for (int t = 0; t < TOPICS; t++) {
        w->topics[t].name = names[t];
        change_topic(w, t);
    }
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

static void test_members_of_both_protocols_do_anything(void **state)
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
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_members_of_both_protocols_do_anything),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
