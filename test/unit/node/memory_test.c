// SPDX-License-Identifier: Apache-2.0
//
// The shares of the memory: on a whole server whose peers the test plays, and the limit of the tree
// in a process that is short of memory.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "serve/budget.h"
#include "test/support/node_rig.h"
#include "test/support/serve_rig.h"
#include "tree/size.h"
#include "wire/jute.h"

#define MB ((int64_t)1 << 20)

enum { DATA = 128 * 1024 };

// So little that the buffers have their least shares, whatever the tree takes.
static void has_32_mb(struct env *e, struct env_sysinfo *info)
{
    (void)e;
    *info = (struct env_sysinfo){.max_fds = 1 << 20, .mem_limit = 32 * MB};
}

static struct nrig *small_server(const char *lines)
{
    struct fake_env *f = fake_env_new(7);
    f->ops.sysinfo = has_32_mb;
    return nrig_new_on(f, 1, 3, 1, lines);
}

static int64_t nth(int i)
{
    return zxid_of_epoch(1) + i;
}

static const uint8_t data[DATA];

static void create(struct nrig *r, int i)
{
    struct buf b = {0};
    char path[16];
    snprintf(path, sizeof(path), "/%d", i);
    rig_put_create(&b, i, OP_CREATE, path, slice_of(data, DATA), 0);
    nrig_ask(r, OP_CREATE, slice_skip(buf_slice(&b), 12));
    buf_fini(&b);
}

static void commit(struct nrig *r, uint32_t follower, int from, int to)
{
    for (int i = from; i <= to; i++) {
        create(r, i);
        nrig_send(r, follower, QPACKET_ACK, nth(i), SLICE_NULL);
    }
}

// ---- a leader -----------------------------------------------------------------------------------

static void learners_that_do_not_read_have_one_share(void **state)
{
    (void)state;
    struct nrig *r = small_server(NULL);
    uint32_t two = nrig_lead(r, 2);
    uint32_t three = nrig_learner(r, 3, false, 0), four = nrig_learner(r, 4, true, 0);
    nrig_slow(r, three, true);
    commit(r, two, 1, 10);
    nrig_slow(r, four, true);
    commit(r, two, 11, 20);
    assert_true(nrig_open(r, three));
    commit(r, two, 21, 24);
    assert_false(nrig_open(r, three));
    assert_true(nrig_open(r, four));
    assert_true(nrig_open(r, two));
    assert_int_equal(r->n->quorum_port.backlog_cuts, 1);
    nrig_free(&r);
}

static void a_leader_waits_for_its_quorum_instead_of_dropping_it(void **state)
{
    (void)state;
    struct nrig *r = small_server(NULL);
    uint32_t two = nrig_lead(r, 2);
    nrig_slow(r, two, true);
    for (int i = 1; i <= 40; i++) {
        create(r, i);
    }
    assert_int_equal(leader_in_flight(r->n->role.leader), MB / DATA);
    nrig_slow(r, two, false);
    for (int i = 1; i <= 40; i++) {
        nrig_send(r, two, QPACKET_ACK, nth(i), SLICE_NULL);
    }
    assert_int_equal(tree_zxid(r->n->storage.tree), nth(40));
    nrig_free(&r);
}

static void report(struct nrig *r, uint32_t conn, int64_t share, int64_t limit)
{
    nrig_send_record(r, conn, QPACKET_MEMORY, 0, &record_memory_limits,
                     &(struct memory_limits){share, limit, MB}, SLICE_NULL);
}

static void the_smallest_member_limits_the_tree(void **state)
{
    (void)state;
    struct nrig *r = small_server(NULL);
    uint32_t two = nrig_lead(r, 2), three = nrig_learner(r, 3, false, 0);
    report(r, nrig_learner(r, 9, true, 0), 1, 1); // no member
    report(r, two, -1, -1);
    assert_int_equal(node_tree_limit(r->n), 16 * MB);
    report(r, three, 4 * MB, MB);
    commit(r, two, 1, 7);
    nrig_pass(r, 100);
    assert_true(fake_env_logged(r->f, "nearly full"));
    assert_int_equal(pending_refusals(r->n->proposer.pending), 0);
    commit(r, two, 8, 8);
    assert_int_equal(tree_find(r->n->storage.tree, SLICE_LIT("/8")), 0);
    nrig_hang_up(r, three);
    nrig_pass(r, 100);
    assert_int_equal(node_tree_limit(r->n), 4 * MB);
    nrig_learner(r, 3, false, nth(8)); // as another program, which reports nothing
    assert_int_equal(node_tree_limit(r->n), 16 * MB);
    nrig_free(&r);
}

static void report_tree(struct nrig *r, uint32_t conn, int64_t limit, int64_t tree)
{
    uint8_t rest[9] = {0};
    be64_put(rest, (uint64_t)tree);
    nrig_send_record(r, conn, QPACKET_MEMORY, 0, &record_memory_limits,
                     &(struct memory_limits){limit, limit, MB}, slice_of(rest, sizeof(rest)));
}

static void an_observer_limits_the_tree_only_if_it_cannot_leave(void **state)
{
    (void)state;
    struct nrig *r = small_server(NULL);
    uint32_t two = nrig_lead(r, 2), four = nrig_learner(r, 4, true, 0);
    report_tree(r, two, 8 * MB, 0);
    report_tree(r, four, MB, 0);
    assert_int_equal(node_tree_limit(r->n), 8 * MB);
    report(r, four, MB, MB);
    assert_int_equal(node_tree_limit(r->n), MB);
    nrig_free(&r);
}

static void a_snapshot_that_changes_overtake_is_written_again(void **state)
{
    (void)state;
    struct nrig *r = small_server("syncLimit=100\nsuspicionTimeout=0\n");
    uint32_t two = nrig_lead(r, 2), three = nrig_learner(r, 3, false, 0);
    commit(r, two, 1, 96);
    r->hold_jobs = true;
    disk_snapshot_soon(r->n->storage.disk);
    for (int i = 1; i <= 96; i++) {
        struct buf b = {0};
        struct delete_request d = {slice_str(arena_fmt(&r->arena, "/%d", i)), -1};
        jute_put_record(&b, &record_delete_request, &d);
        nrig_ask(r, OP_DELETE, buf_slice(&b));
        nrig_send(r, two, QPACKET_ACK, nth(96 + i), SLICE_NULL);
        nrig_send(r, three, QPACKET_ACK, nth(96 + i), SLICE_NULL);
        buf_fini(&b);
    }
    r->hold_jobs = false;
    nrig_go(r);
    nrig_pass(r, 1500);
    struct disk_stats stats;
    disk_get_stats(r->n->storage.disk, &stats);
    assert_true(fake_env_logged(r->f, "is given up"));
    assert_int_equal(stats.snap_count, 1);
    assert_int_equal(stats.last_snap_zxid, nth(192));
    nrig_free(&r);
}

// ---- a follower ---------------------------------------------------------------------------------

enum { UNCOMMITTED = 40 }; // so that a leader may cut it

static void replicate(struct nrig *r, uint32_t leader, int i)
{
    struct buf b = {0};
    struct txn t = {.hdr = {.zxid = nth(i), .type = OP_CREATE}, .body.type = OP_CREATE};
    t.body.create = (struct create_txn){.path = slice_str(arena_fmt(&r->arena, "/%d", i)),
                                        .data = slice_of(data, DATA),
                                        .parent_cversion = i};
    txn_encode(&b, &t);
    nrig_send(r, leader, QPACKET_PROPOSAL, nth(i), buf_slice(&b));
    if (!r->f->net.conns[leader].paused && i != UNCOMMITTED) {
        nrig_send(r, leader, QPACKET_COMMIT, nth(i), SLICE_NULL);
    }
    buf_fini(&b);
}

static void a_follower_reads_no_faster_than_its_disk_writes(void **state)
{
    (void)state;
    struct nrig *r = small_server(NULL);
    uint32_t leader = nrig_follow(r, 3);
    r->hold_jobs = true;
    for (int i = 1; i <= 2 * MB / DATA; i++) {
        assert_false(r->f->net.conns[leader].paused);
        replicate(r, leader, i);
    }
    assert_true(r->f->net.conns[leader].paused);
    r->hold_jobs = false;
    nrig_go(r);
    assert_false(r->f->net.conns[leader].paused);
    assert_true(r->n->role.serving);
    nrig_free(&r);
}

// A follower with a tree of 5 MB is told by its next leader to cut its log.
static struct nrig *truncated(int64_t zxid)
{
    struct nrig *r = small_server(NULL);
    uint32_t leader = nrig_follow(r, 3);
    for (int i = 1; i <= 40; i++) {
        replicate(r, leader, i);
    }
    nrig_hang_up(r, leader);
    nrig_pass(r, NRIG_TICK_MS);
    nrig_elect(r, 3);
    leader = nrig_dialed(r, NRIG_QUORUM + 3);
    nrig_send_record(r, leader, QPACKET_LEADERINFO, zxid_of_epoch(2), &record_leader_info,
                     &(struct leader_info){QPACKET_PROTOCOL}, SLICE_NULL);
    r->hold_jobs = true;
    nrig_send(r, leader, QPACKET_TRUNC, zxid, SLICE_NULL);
    assert_true(tree_bytes(r->n->storage.tree) < MB);
    r->hold_jobs = false;
    nrig_go(r);
    return r;
}

static void a_large_tree_makes_room_for_its_replacement(void **state)
{
    (void)state;
    struct nrig *r = truncated(nth(39));
    assert_int_equal(tree_bytes(r->n->storage.tree) / DATA, 39);
    nrig_free(&r);
}

static void it_is_read_again_if_the_replacement_fails(void **state)
{
    (void)state;
    struct nrig *r = truncated(nth(41));
    nrig_pass(r, 2000);
    assert_int_equal(r->n->role.run, RUN_LOOKING);
    assert_int_equal(tree_zxid(r->n->storage.tree), nth(40));
    assert_int_equal(tree_bytes(r->n->storage.tree) / DATA, 40);
    nrig_free(&r);
}

static void a_voter_takes_no_tree_that_would_end_it(void **state)
{
    (void)state;
    struct nrig *r = small_server(NULL);
    nrig_elect(r, 3);
    uint32_t leader = nrig_dialed(r, NRIG_QUORUM + 3);
    report_tree(r, leader, 99 * MB, 20 * MB);
    assert_true(nrig_open(r, leader));
    report_tree(r, leader, 99 * MB, 30 * MB);
    assert_false(nrig_open(r, leader));
    nrig_pass(r, 1500);
    assert_int_equal(r->n->role.run, RUN_SETTLING);
    nrig_pass(r, 1000);
    assert_int_equal(r->n->role.run, RUN_LOOKING);
    nrig_free(&r);
}

static void an_observer_stays_if_the_voters_have_the_same_limit(void **state)
{
    (void)state;
    struct memory m;
    memory_init(&m, &(struct memory_settings){.total = 1024 * MB, .tree_max = 32 * MB});
    struct memory_peer *leader = memory_add_peer(&m, 1);
    leader->is_master = true;
    assert_int_equal(memory_capacity(&m, true), 33 * MB);
    memory_on_outgrown(&m, false, m.retry_at);
    assert_int_equal(memory_capacity(&m, true), 30 * MB);
    leader->heard.tree_limit = 32 * MB;
    assert_true(memory_capacity(&m, true) > 768 * MB);
    memory_fini(&m);
}

// ---- the process --------------------------------------------------------------------------------

// Returns the limit, in MB like the arguments.
static int64_t probe(struct memory *m, int64_t tree, int64_t left)
{
    assert_true(memory_wants_probe(m, tree * MB, m->next_probe));
    memory_on_probe(m, tree * MB, left * MB, m->next_probe);
    return m->tree_limit / MB;
}

static void a_tree_stops_when_it_takes_from_the_reserve(void **state)
{
    (void)state;
    struct memory m;
    memory_init(&m, &(struct memory_settings){.total = 1024 * MB});
    assert_false(memory_wants_probe(&m, MB, m.next_probe));
    assert_int_equal(probe(&m, 200, 190), 768);
    assert_int_equal(probe(&m, 300, 190), 768); // it grows into memory that was freed
    assert_int_equal(probe(&m, 310, 180), 310);
    assert_int_equal(probe(&m, 200, 180), 310); // deletions make room
    assert_int_equal(probe(&m, 210, 170), 210); // but new nodes do not fit there
    assert_int_equal(probe(&m, 190, 50), 210);
    assert_int_equal(probe(&m, 200, 40), 192);
    assert_int_equal(probe(&m, 200, 150), 200);
    assert_int_equal(probe(&m, 200, 300), 768);
    memory_fini(&m);
}

static void growth_that_is_ahead_of_a_compaction_does_not_stop_the_tree(void **state)
{
    (void)state;
    struct memory m;
    memory_init(&m, &(struct memory_settings){.total = 1024 * MB});
    assert_int_equal(probe(&m, 500, 190), 768);
    m.is_compacting = true;
    assert_int_equal(probe(&m, 510, 180), 768);
    assert_int_equal(probe(&m, 600, 90), 600); // half of the reserve is gone
    memory_fini(&m);
}

static void the_shares_never_add_up_to_more_than_the_memory(void **state)
{
    (void)state;
    for (int64_t total = 256 * MB; total <= 65536 * MB; total *= 2) {
        for (int64_t eighths = 0; eighths <= 8; eighths++) {
            struct memory m;
            memory_init(&m, &(struct memory_settings){.total = total});
            assert_true(m.tree_share >= (total > 256 * MB ? total / 4 * 3 : 176 * MB));
            int64_t tree = m.tree_share / 8 * eighths;
            for (int64_t watches = 0; watches <= (int64_t)m.watches_max; watches += total / 64) {
                memory_divide(&m, tree, watches);
                size_t snapshot = m.base / 16 > 16 * MB ? m.base / 16 : 16 * MB; // two buffers
                size_t buffers = budget_max(m.base) + snapshot + m.learners_max + m.log_max +
                                 2 * m.queue_max + m.history_max;
                assert_true(tree + m.tree_share / 64 + watches + (int64_t)buffers <
                            total - 16 * MB);
            }
        }
    }
}

static void a_set_limit_and_a_broker_ignore_the_process(void **state)
{
    (void)state;
    struct memory m;
    memory_init(&m, &(struct memory_settings){.total = 1024 * MB, .tree_max = 900 * MB});
    assert_int_equal(m.tree_limit, 900 * MB);
    assert_false(memory_wants_probe(&m, 800 * MB, m.next_probe));
    memory_init(&m, &(struct memory_settings){.total = 1024 * MB, .embedded = true});
    assert_false(memory_wants_probe(&m, 800 * MB, m.next_probe));
    assert_int_equal(m.learners_max, 32 * MB);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(learners_that_do_not_read_have_one_share),
        cmocka_unit_test(a_leader_waits_for_its_quorum_instead_of_dropping_it),
        cmocka_unit_test(the_smallest_member_limits_the_tree),
        cmocka_unit_test(a_snapshot_that_changes_overtake_is_written_again),
        cmocka_unit_test(a_follower_reads_no_faster_than_its_disk_writes),
        cmocka_unit_test(a_large_tree_makes_room_for_its_replacement),
        cmocka_unit_test(it_is_read_again_if_the_replacement_fails),
        cmocka_unit_test(an_observer_limits_the_tree_only_if_it_cannot_leave),
        cmocka_unit_test(a_voter_takes_no_tree_that_would_end_it),
        cmocka_unit_test(an_observer_stays_if_the_voters_have_the_same_limit),
        cmocka_unit_test(a_tree_stops_when_it_takes_from_the_reserve),
        cmocka_unit_test(growth_that_is_ahead_of_a_compaction_does_not_stop_the_tree),
        cmocka_unit_test(the_shares_never_add_up_to_more_than_the_memory),
        cmocka_unit_test(a_set_limit_and_a_broker_ignore_the_process),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
