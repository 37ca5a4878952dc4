// SPDX-License-Identifier: Apache-2.0
//
// Share groups beside a model of the share coordinators. In the random walk, writes and errands
// fail, the coordinator changes at any moment, and cancelled requests arrive late.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>

#include "base/rng.h"
#include "broker/coordination/group/share/share.h"
#include "test/support/kgroup_rig.h"

enum { TOPICS = 2, PARTITIONS = 6, MEMBERS = 3, ITEMS = 2 * TOPICS * PARTITIONS, ALTERED = 100 };

static const char *const topic_names[TOPICS] = {"a", "b"};
static const char *const member_ids[MEMBERS] = {"m0", "m1", "m2"};

struct state {
    bool exists;
    bool is_in_use; // it was assigned, and no operator has touched it since
    int32_t epoch;
    int64_t start;
};

struct member {
    struct kask *ask;
    int32_t epoch;
    bool has[TOPICS][PARTITIONS];
};

struct world {
    struct kgroup_rig r; // first
    struct rng rng;
    int32_t partitions[TOPICS];
    struct state states[TOPICS][PARTITIONS];
    struct member members[MEMBERS];
    struct kask *order; // of the operator
    int64_t altered;
    uint64_t errand; // 0: none
    struct kshare_state_list list;
    struct kshare_state_item items[ITEMS], late[ITEMS];
    enum kshare_state_verb late_verb;
    int32_t done, late_n;
};

static int32_t below(struct world *w, int32_t n)
{
    return (int32_t)rng_below(&w->rng, (uint64_t)n);
}

// ---- the share coordinators

static void on_share_state(struct kgroup_rig *r, const struct kaction *a)
{
    struct world *w = (struct world *)r;
    assert_int_equal(w->errand, a->share.list ? 0 : a->share.id);
    w->errand = a->share.list ? a->share.id : 0;
    if (a->share.list) {
        assert_in_range(a->share.list->n, 1, ITEMS);
        w->list = (struct kshare_state_list){a->share.list->verb, w->items, a->share.list->n};
        memcpy(w->items, a->share.list->items, (size_t)w->list.n * sizeof(*w->items));
        w->done = 0;
    } else {
        w->late_verb = w->list.verb;
        w->late_n = w->list.n - w->done;
        memcpy(w->late, w->items + w->done, (size_t)w->late_n * sizeof(*w->late));
    }
}

static void execute(struct world *w, enum kshare_state_verb verb, struct kshare_state_item *item)
{
    struct state *s = &w->states[item->key.topic_id.bytes[0] - 1][item->key.partition];
    struct kshare_state *q = &item->is.state;
    if (s->exists && s->epoch > q->state_epoch) {
        item->is.error = KERR_FENCED_STATE_EPOCH;
        q->state_epoch = s->epoch;
    } else if (verb == KSHARE_STATE_DELETE) {
        assert_false(s->is_in_use);
        *s = (struct state){0};
    } else if (!s->exists || s->epoch < q->state_epoch) {
        assert_false(s->is_in_use && q->start_offset < ALTERED);
        *s = (struct state){true, false, q->state_epoch, q->start_offset};
    }
}

// Continues the errand by one partition. One that fails may still take effect.
static void work(struct world *w, bool fails)
{
    if (w->errand && w->done < w->list.n) {
        struct kshare_state_item *item = &w->items[w->done++];
        if (!fails || below(w, 2)) {
            execute(w, w->list.verb, item);
        }
        item->is.error = fails ? KERR_COORDINATOR_NOT_AVAILABLE : item->is.error;
    } else if (w->errand) {
        struct kcoord_event ev = {KCOORD_SHARE_STATE, .errand = w->errand, .list = &w->list};
        w->errand = 0;
        kgroup_rig_step(&w->r, ev);
    }
}

static void work_all(struct world *w)
{
    while (w->errand) {
        work(w, false);
    }
}

// ---- clients

static void send_heartbeat(struct world *w, int i, bool leaves)
{
    struct slice topics[TOPICS] = {slice_str(topic_names[0]), slice_str(topic_names[1])};
    struct member *m = &w->members[i];
    struct share_group_heartbeat_request q = {.group_id = SLICE_LIT("g"),
                                              .member_id = slice_str(member_ids[i]),
                                              .member_epoch = leaves ? -1 : m->epoch,
                                              .subscribed_topic_names = topics,
                                              .subscribed_topic_names_n = i ? 1 : TOPICS};
    m->ask = m->ask ? m->ask : kgroup_rig_ask(&w->r, KAPI_share_group_heartbeat, 1, &q, NULL);
}

static int16_t take_heartbeat(struct world *w, struct member *m)
{
    const struct share_group_heartbeat_response *a = m->ask->answer;
    int16_t error = a->error_code;
    if (error != KERR_COORDINATOR_NOT_AVAILABLE && error != KERR_NOT_COORDINATOR) {
        m->epoch = a->member_epoch > 0 ? a->member_epoch : 0;
        memset(m->has, 0, sizeof(m->has));
    }
    for (int32_t i = 0; a->assignment && i < a->assignment->topic_partitions_n; i++) {
        const struct share_group_heartbeat_response_topic_partition *t =
            &a->assignment->topic_partitions[i];
        for (int32_t k = 0; k < t->partitions_n; k++) {
            struct state *s = &w->states[t->topic_id.bytes[0] - 1][t->partitions[k]];
            assert_true(s->exists);
            s->is_in_use = m->has[t->topic_id.bytes[0] - 1][t->partitions[k]] = true;
        }
    }
    kgroup_rig_drop(&w->r, &m->ask);
    return error;
}

static int16_t beat(struct world *w, int i, bool leaves)
{
    send_heartbeat(w, i, leaves);
    return take_heartbeat(w, &w->members[i]);
}

// Each order is about partition 0 of topic a, or about more.
static void send_order(struct world *w, int16_t key)
{
    struct slice group = SLICE_LIT("g"), topic = slice_str(topic_names[0]);
    struct alter_share_group_offsets_request_partition p = {0, ++w->altered + ALTERED};
    struct alter_share_group_offsets_request alter = {
        group, &(struct alter_share_group_offsets_request_topic){topic, &p, 1}, 1};
    struct delete_share_group_offsets_request offsets = {
        group, &(struct delete_share_group_offsets_request_topic){topic}, 1};
    struct delete_groups_request groups = {&group, 1};
    const void *q = key == KAPI_delete_groups               ? (void *)&groups
                    : key == KAPI_alter_share_group_offsets ? (void *)&alter
                                                            : &offsets;
    w->order = kgroup_rig_ask(&w->r, key, 0, q, NULL);
    // An order that the group refuses gets its response at once.
    for (int i = 0; i < TOPICS * PARTITIONS && !w->order->answer; i++) {
        w->states[i / PARTITIONS][i % PARTITIONS].is_in_use = false;
    }
}

static int16_t take_order(struct world *w)
{
    const struct alter_share_group_offsets_response *alter = w->order->answer;
    const struct delete_share_group_offsets_response *offsets = w->order->answer;
    const struct delete_groups_response *groups = w->order->answer;
    int16_t error;
    if (w->order->key == KAPI_alter_share_group_offsets) {
        error = alter->error_code ? alter->error_code : alter->responses->partitions->error_code;
        assert_true(error || w->states[0][0].start == w->altered + ALTERED);
    } else if (w->order->key == KAPI_delete_share_group_offsets) {
        error = offsets->error_code ? offsets->error_code : offsets->responses->error_code;
        assert_true(error || !w->states[0][w->partitions[0] - 1].is_in_use);
    } else {
        error = groups->results->error_code;
        assert_true(error || !w->states[1][0].is_in_use);
    }
    kgroup_rig_drop(&w->r, &w->order);
    return error;
}

static int16_t order(struct world *w, int16_t key)
{
    send_order(w, key);
    work_all(w);
    return take_order(w);
}

static void take_answers(struct world *w)
{
    for (struct member *m = w->members; m < w->members + MEMBERS; m++) {
        if (m->ask && m->ask->answer) {
            take_heartbeat(w, m);
        }
    }
    if (w->order && w->order->answer) {
        take_order(w);
    }
}

// ---- the world

static void grow(struct world *w, int topic)
{
    w->partitions[topic] += w->partitions[topic] < PARTITIONS;
    kgroup_rig_topic(&w->r, topic_names[topic], (uint8_t)(topic + 1), w->partitions[topic]);
}

static void open_world(struct world *w, uint64_t seed)
{
    *w = (struct world){.rng.state = seed};
    kgroup_rig_open(&w->r, NULL);
    w->r.features.levels[KFEATURE_SHARE] = 1;
    w->r.on_share_state = on_share_state;
    grow(w, 0);
    grow(w, 1);
}

// Afterwards each partition has a member.
static void settle(struct world *w)
{
    for (int round = 0; round < 6; round++) {
        work_all(w);
        take_answers(w);
        kgroup_rig_pass(&w->r, 1000);
        for (int i = 0; i < MEMBERS; i++) {
            beat(w, i, false);
        }
    }
    for (int t = 0; t < TOPICS; t++) {
        for (int32_t p = 0; p < w->partitions[t]; p++) {
            assert_true(w->members[0].has[t][p] || w->members[1].has[t][p] ||
                        w->members[2].has[t][p]);
        }
    }
}

static void leave_all(struct world *w)
{
    work_all(w);
    for (int i = 0; i < MEMBERS; i++) {
        assert_int_equal(beat(w, i, true), 0);
    }
}

static void take_step(struct world *w, bool members_leave)
{
    static const int16_t orders[] = {KAPI_alter_share_group_offsets,
                                     KAPI_delete_share_group_offsets, KAPI_delete_groups};
    int32_t dice = below(w, 200);
    if (dice < 40) {
        send_heartbeat(w, below(w, MEMBERS), members_leave && below(w, 10));
    } else if (dice < 110) {
        work(w, dice < 43);
    } else if (dice < 165 && w->r.writes_n) {
        kgroup_rig_written(&w->r, dice < 112 ? KERR_REQUEST_TIMED_OUT : KERR_NONE);
    } else if (dice >= 165 && dice < 175 && !w->order) {
        send_order(w, orders[below(w, 3)]);
    } else if (dice >= 175 && dice < 190) {
        kgroup_rig_pass(&w->r, below(w, 4000));
    } else if (dice >= 190 && dice < 195 && w->late_n) {
        execute(w, w->late_verb, &w->late[--w->late_n]);
    } else if (dice >= 195 && dice < 199) {
        kgroup_rig_reload(&w->r);
        while (w->r.writes_n) {
            kgroup_rig_written(&w->r, KERR_NOT_LEADER_OR_FOLLOWER);
        }
    } else if (dice == 199) {
        grow(w, below(w, TOPICS));
    }
    take_answers(w);
}

static void test_walk(void **state)
{
    (void)state;
    const char *seeds = getenv("REEVE_SEEDS");
    for (uint64_t seed = 0; seed < (seeds ? strtoull(seeds, NULL, 10) : 30); seed++) {
        struct world w;
        open_world(&w, seed);
        w.r.hold_writes = true;
        for (int i = 0; i < 1500; i++) {
            take_step(&w, i / 150 % 2);
        }
        w.r.hold_writes = false;
        kgroup_rig_step(&w.r, (struct kcoord_event){.type = KCOORD_TICK});
        settle(&w);
        leave_all(&w);
        assert_int_equal(order(&w, KAPI_delete_groups), 0);
        assert_memory_equal(w.states, (struct state[TOPICS][PARTITIONS]){0}, sizeof(w.states));
        kgroup_rig_reload(&w.r);
        assert_int_equal(order(&w, KAPI_delete_groups), KERR_GROUP_ID_NOT_FOUND);
        kgroup_rig_close(&w.r);
    }
}

// ---- single cases

static void test_where_partitions_begin(void **state)
{
    (void)state;
    struct world w;
    open_world(&w, 1);
    grow(&w, 0);
    beat(&w, 1, false);
    work(&w, false);
    work(&w, true);
    work(&w, false);
    settle(&w);
    assert_int_equal(w.states[0][1].start, -1); // Kafka's retry would begin at offset 0
    grow(&w, 0);
    settle(&w);
    assert_int_equal(w.states[0][0].start, -1);
    assert_int_equal(w.states[0][2].start, 0);
    kgroup_rig_close(&w.r);
}

static void test_an_order_keeps_members_out(void **state)
{
    (void)state;
    struct world w;
    open_world(&w, 1);
    settle(&w);
    assert_int_equal(order(&w, KAPI_alter_share_group_offsets), KERR_NON_EMPTY_GROUP);
    leave_all(&w);
    send_order(&w, KAPI_delete_share_group_offsets);
    assert_int_equal(beat(&w, 0, false), KERR_COORDINATOR_LOAD_IN_PROGRESS);
    work_all(&w);
    assert_int_equal(take_order(&w), 0);
    assert_false(w.states[0][0].exists);
    assert_true(w.states[1][0].exists);
    assert_int_equal(order(&w, KAPI_delete_share_group_offsets), KERR_UNKNOWN_TOPIC_OR_PARTITION);
    kgroup_rig_close(&w.r);
}

static void test_classic_requests_are_refused(void **state)
{
    (void)state;
    struct world w;
    open_world(&w, 1);
    settle(&w);
    w.r.hold_writes = false;
    struct slice id = SLICE_LIT("g");
    struct join_group_request join = {.group_id = id, .session_timeout_ms = 10000};
    const struct join_group_response *joined =
        kgroup_rig_ask(&w.r, KAPI_join_group, 0, &join, NULL)->answer;
    assert_int_equal(joined->error_code, KERR_INCONSISTENT_GROUP_PROTOCOL);
    struct heartbeat_request heartbeat = {.group_id = id};
    const struct heartbeat_response *heard =
        kgroup_rig_ask(&w.r, KAPI_heartbeat, 0, &heartbeat, NULL)->answer;
    assert_int_equal(heard->error_code, KERR_UNKNOWN_MEMBER_ID);
    struct leave_group_request leave = {.group_id = id};
    const struct leave_group_response *left =
        kgroup_rig_ask(&w.r, KAPI_leave_group, 3, &leave, NULL)->answer;
    assert_int_equal(left->error_code, KERR_UNKNOWN_MEMBER_ID);
    kgroup_rig_close(&w.r);
}

static void test_state_that_a_former_group_has_left(void **state)
{
    (void)state;
    struct world w;
    open_world(&w, 1);
    w.states[0][0] = w.states[1][0] = (struct state){true, false, 500, 7};
    w.states[1][0].epoch = 900;
    assert_int_equal(order(&w, KAPI_alter_share_group_offsets), KERR_COORDINATOR_LOAD_IN_PROGRESS);
    assert_int_equal(order(&w, KAPI_alter_share_group_offsets), 0);
    settle(&w);
    assert_int_equal(w.states[1][0].start, -1);
    kgroup_rig_close(&w.r);
}

static void test_a_group_that_is_made_anew_has_higher_epochs(void **state)
{
    (void)state;
    struct world w;
    open_world(&w, 1);
    for (int32_t i = 0, last = 0; i < 4; i++) {
        assert_int_equal(order(&w, KAPI_alter_share_group_offsets), 0);
        assert_true(w.states[0][0].epoch > last);
        settle(&w);
        leave_all(&w);
        assert_int_equal(order(&w, KAPI_delete_groups), 0);
        last = w.items[0].is.state.state_epoch;
        if (i) {
            kgroup_rig_reload(&w.r);
        }
        if (i == 2) { // as if compaction had left no record of the group for the load
            memset(w.r.c->deleted_epochs, 0, sizeof(w.r.c->deleted_epochs));
        }
    }
    kgroup_rig_close(&w.r);
}

static void test_lost_state_is_repaired(void **state)
{
    (void)state;
    struct world w;
    open_world(&w, 1);
    settle(&w);
    w.states[0][0].start = 7;
    w.states[1][0] = (struct state){0};
    kgroup_rig_pass(&w.r, w.r.set.share_repair_ms);
    beat(&w, 1, false);
    work_all(&w);
    assert_non_null(strstr(w.r.said, "had lost the state of 1 "));
    assert_true(w.states[1][0].exists);
    assert_int_equal(w.states[0][0].start, 7);
    kgroup_rig_close(&w.r);
}

// It must not forget a topic that it only does not know yet, or the state would be reset.
static void test_a_new_coordinator_that_lacks_a_topic(void **state)
{
    (void)state;
    struct world w;
    open_world(&w, 1);
    settle(&w);
    kgroup_rig_topic(&w.r, "b", 2, 0);
    kgroup_rig_reload(&w.r);
    grow(&w, 0);
    beat(&w, 1, false);
    work_all(&w);
    kgroup_rig_topic(&w.r, "b", 2, 1);
    settle(&w);
    kgroup_rig_close(&w.r);
}

static void test_a_list_that_fits_no_record(void **state)
{
    (void)state;
    struct world w;
    open_world(&w, 1);
    w.r.batch_max = 2000;
    kgroup_rig_topic(&w.r, "a", 1, 1000);
    assert_int_equal(order(&w, KAPI_alter_share_group_offsets), KERR_POLICY_VIOLATION);
    assert_int_equal(beat(&w, 1, false), 0);
    assert_non_null(strstr(w.r.said, "cannot use topic a"));
    assert_int_equal(w.errand, 0);
    kgroup_rig_close(&w.r);
}

// ---- many pools

enum { BITS = 8, POOLS = (1 << BITS) - 1 };

struct crowd {
    struct kgroup_rig r; // first
    uint64_t errand;
    struct kshare_state_list list;
    struct kshare_state_item items[POOLS];
};

static void keep_errand(struct kgroup_rig *r, const struct kaction *a)
{
    struct crowd *c = (struct crowd *)r;
    assert_in_range(a->share.list->n, 1, POOLS);
    c->errand = a->share.id;
    c->list = (struct kshare_state_list){a->share.list->verb, c->items, a->share.list->n};
    memcpy(c->items, a->share.list->items, (size_t)c->list.n * sizeof(*c->items));
}

// The first members subscribe to one bit of the topic's number, and the others to all topics.
static void join_crowd(struct crowd *c, int member)
{
    struct arena a = {0};
    struct slice topics[POOLS];
    struct share_group_heartbeat_request q = {.group_id = SLICE_LIT("g"),
                                              .member_id = slice_str(arena_fmt(&a, "%d", member)),
                                              .subscribed_topic_names = topics};
    for (int t = 1; t <= POOLS; t++) {
        if (member >= BITS || t >> member & 1) {
            topics[q.subscribed_topic_names_n++] = slice_str(arena_fmt(&a, "%d", t));
        }
    }
    struct kask *ask = kgroup_rig_ask(&c->r, KAPI_share_group_heartbeat, 1, &q, NULL);
    for (uint64_t errand; (errand = c->errand);) {
        c->errand = 0;
        kgroup_rig_step(
            &c->r, (struct kcoord_event){KCOORD_SHARE_STATE, .errand = errand, .list = &c->list});
    }
    kgroup_rig_drop(&c->r, &ask);
    arena_fini(&a);
}

// No two topics have the same subscribers, so each member gets each of its topics.
static void test_a_partition_counts_for_each_of_its_members(void **state)
{
    (void)state;
    enum { CROWD = 700 };
    struct crowd c = {0};
    kgroup_rig_open(&c.r, NULL);
    c.r.features.levels[KFEATURE_SHARE] = 1;
    c.r.on_share_state = keep_errand;
    c.r.config.share.members_max = CROWD + 2;
    c.r.config.share.assignment_ms = 1000;
    for (int t = 1; t <= POOLS; t++) {
        char name[16];
        snprintf(name, sizeof(name), "%d", t);
        kgroup_rig_topic(&c.r, name, (uint8_t)t, 1);
    }
    for (int i = 0; i < CROWD; i++) {
        join_crowd(&c, i);
    }
    kgroup_rig_pass(&c.r, 1000);
    join_crowd(&c, CROWD);
    assert_non_null(strstr(c.r.said, "too large (limit GROUP_MEMBERS_BYTES"));
    c.r.said[0] = 0;
    join_crowd(&c, CROWD + 1); // within the interval, nothing is computed again
    assert_null(strstr(c.r.said, "too large"));
    kgroup_rig_close(&c.r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_walk),
        cmocka_unit_test(test_where_partitions_begin),
        cmocka_unit_test(test_an_order_keeps_members_out),
        cmocka_unit_test(test_classic_requests_are_refused),
        cmocka_unit_test(test_state_that_a_former_group_has_left),
        cmocka_unit_test(test_a_group_that_is_made_anew_has_higher_epochs),
        cmocka_unit_test(test_lost_state_is_repaired),
        cmocka_unit_test(test_a_new_coordinator_that_lacks_a_topic),
        cmocka_unit_test(test_a_list_that_fits_no_record),
        cmocka_unit_test(test_a_partition_counts_for_each_of_its_members)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
