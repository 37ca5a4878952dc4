// SPDX-License-Identifier: Apache-2.0
//
// The memory of a tree: what counts, which writes a full tree refuses, and the bound of a walk.
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "test/support/tree_kit.h"
#include "tree/size.h"
#include "tree/walk.h"

enum { EPHEMERAL = 1 };

static int setup(void **state)
{
    struct kit *k = malloc(sizeof(*k));
    kit_init(k);
    k->cfg.memory = 16 << 20;
    kit_ready(k);
    kit_create(k, "/a", "12345", 0);
    *state = k;
    return 0;
}

static int teardown(void **state)
{
    struct kit *k = *state;
    assert_int_equal(tree_digest_mismatches(k->t), 0);
    assert_int_equal(pending_bytes(k->p), 0);
    tree_check(k->t);
    kit_fini(k);
    free(k);
    return 0;
}

static void leave_room(struct kit *k, int64_t bytes)
{
    pending_set_tree_limit(k->p, tree_bytes(k->t) + bytes);
}

static enum zkerr set_perms(struct kit *k, int32_t perms)
{
    struct acl acl = {perms, {SLICE_LIT("world"), SLICE_LIT("anyone")}};
    kit_reset_body(k);
    kit_set_acl_body(k, "/a", &(struct acl_vec){&acl, 1}, -1);
    return kit_do(k, 1, OP_SET_ACL);
}

static void a_tree_above_its_limit_refuses_only_growth(void **state)
{
    struct kit *k = *state;
    pending_set_tree_limit(k->p, 1);
    assert_int_equal(kit_create(k, "/b", "", 0), ZK_SYSTEMERROR);
    assert_int_equal(kit_create(k, "/b", "", EPHEMERAL), ZK_SYSTEMERROR);
    assert_int_equal(kit_set_data(k, "/a", "123456", -1), ZK_SYSTEMERROR);
    assert_int_equal(set_perms(k, PERM_ADMIN), ZK_SYSTEMERROR);
    assert_int_equal(pending_refusals(k->p), 4);
    assert_int_equal(kit_create(k, "/a", "", 0), ZK_NODEEXISTS);
    assert_int_equal(kit_set_data(k, "/a", "54321", 0), ZK_OK);
    assert_int_equal(kit_set_data(k, "/a", "1", 1), ZK_OK);
    assert_int_equal(set_perms(k, PERM_READ), ZK_OK); // the list of /zookeeper/config
    assert_int_equal(kit_remove(k, "/a", -1), ZK_OK);
    kit_open_session(k, 2);
    assert_true(session_get(tree_sessions(k->t), 2, NULL));
    assert_int_equal(kit_close_session(k, 2), ZK_OK);
}

static void a_list_stops_counting_with_its_last_node(void **state)
{
    struct kit *k = *state;
    leave_room(k, 0);
    assert_int_equal(kit_remove(k, "/a", -1), ZK_OK);
    assert_int_equal(kit_create(k, "/b", "12345", 0), ZK_OK);
    int64_t before = tree_bytes(k->t);
    assert_int_equal(kit_remove(k, "/b", -1), ZK_OK);
    assert_true(before - tree_bytes(k->t) > 300);
}

static enum zkerr propose_create(struct kit *k, const char *path)
{
    kit_reset_body(k);
    kit_create_body(k, path, "data", EPHEMERAL);
    return kit_prep(k, 1, OP_CREATE);
}

static void writes_in_flight_count_exactly(void **state)
{
    struct kit *k = *state;
    int64_t before = tree_bytes(k->t);
    kit_create(k, "/a/0", "data", EPHEMERAL);
    int64_t each = tree_bytes(k->t) - before;
    leave_room(k, 2 * each - 1);
    assert_int_equal(propose_create(k, "/a/1"), ZK_OK);
    assert_int_equal(propose_create(k, "/a/2"), ZK_SYSTEMERROR);
    leave_room(k, 2 * each);
    assert_int_equal(propose_create(k, "/a/2"), ZK_OK);
    kit_apply(k);
    assert_int_equal(propose_create(k, "/a/3"), ZK_SYSTEMERROR);
    kit_reset_body(k);
    kit_delete_body(k, "/a/0", -1);
    assert_int_equal(kit_prep(k, 1, OP_DELETE), ZK_OK);
    assert_int_equal(propose_create(k, "/a/3"), ZK_OK);
    kit_apply_all(k);
    kit_close_session(k, 1);
    assert_int_equal(tree_bytes(k->t), before);
}

static int take_all_locks(struct kit *k)
{
    enum { SEQUENTIAL = 2 };
    int n = 0;
    while (n < 1000 && kit_create(k, "/a/lock-", "host", EPHEMERAL | SEQUENTIAL) == ZK_OK) {
        n++;
    }
    return n;
}

static void a_full_tree_has_a_reserve_for_locks(void **state)
{
    static char data[600 * 1000];
    struct kit *k = *state;
    memset(data, 'x', sizeof(data) - 1);
    assert_int_equal(kit_create(k, "/large", data, 0), ZK_OK);
    int64_t full = tree_bytes(k->t);
    pending_set_tree_limit(k->p, full / 2);
    assert_int_equal(take_all_locks(k), 2);
    pending_set_tree_limit(k->p, full);
    data[3000] = '\0';
    assert_int_equal(kit_create(k, "/b", data, EPHEMERAL), ZK_SYSTEMERROR);
    data[33] = '\0';
    assert_int_equal(kit_create(k, "/b", data, 0), ZK_SYSTEMERROR);
    assert_true(take_all_locks(k) > 20);
    assert_true(tree_bytes(k->t) <= full + full / 64);
}

static int fill_with_empty_nodes(struct kit *k, int64_t session)
{
    enum { SEQUENTIAL = 2 };
    kit_open_session(k, session);
    for (int n = 0;; n++) {
        kit_reset_body(k);
        kit_create_body(k, "/a/", "", SEQUENTIAL);
        if (kit_do(k, session, OP_CREATE)) {
            return n;
        }
    }
}

static void a_full_tree_takes_the_parents_of_locks_and_a_longer_epoch(void **state)
{
    enum { LIMIT = 2 << 20 };
    struct kit *k = *state;
    kit_create(k, "/controller_epoch", "9", 0);
    pending_set_tree_limit(k->p, LIMIT);
    fill_with_empty_nodes(k, 2);
    assert_int_equal(kit_create(k, "/semaphore", "", 0), ZK_OK);
    assert_int_equal(kit_set_data(k, "/semaphore", "3", -1), ZK_OK);
    kit_multi_begin(k);
    kit_multi_part(k, OP_CREATE);
    kit_create_body(k, "/controller", "{version:1,brokerid:1,timestamp:1700000000000}", EPHEMERAL);
    kit_multi_part(k, OP_SET_DATA);
    kit_set_data_body(k, "/controller_epoch", "10", 0);
    kit_multi_end(k);
    kit_do(k, 1, OP_MULTI);
    assert_true(kit_has(k, "/controller"));
    for (int64_t session = 3; fill_with_empty_nodes(k, session);) {
        session++;
    }
    assert_true(take_all_locks(k) > 40);
    assert_true(tree_bytes(k->t) <= LIMIT + LIMIT / 64);
}

static const struct apply_result *move_node(struct kit *k, const char *to)
{
    kit_multi_begin(k);
    kit_multi_part(k, OP_CREATE);
    kit_create_body(k, to, "12345", 0);
    kit_multi_part(k, OP_DELETE);
    kit_delete_body(k, "/a", -1);
    kit_multi_end(k);
    assert_int_equal(kit_do(k, 1, OP_MULTI), ZK_OK);
    assert_int_equal(k->out.result.parts_n, 2);
    return k->out.result.parts;
}

static void a_multi_counts_as_a_whole(void **state)
{
    struct kit *k = *state;
    leave_room(k, 0);
    const struct apply_result *parts = move_node(k, "/bb");
    assert_int_equal(parts[0].err, ZK_SYSTEMERROR);
    assert_int_equal(parts[1].err, ZK_RUNTIMEINCONSISTENCY);
    assert_int_equal(move_node(k, "/b")->err, ZK_OK);
    assert_true(kit_has(k, "/b"));
}

static void a_walk_does_not_keep_a_deleted_tree(void **state)
{
    enum { NODES = 20, DATA = 512 * 1024 };
    static char data[DATA];
    struct kit *k = *state;
    struct walk_info info;
    memset(data, 'x', DATA - 1);
    for (char path[] = "/A"; path[1] < 'A' + NODES; path[1]++) {
        assert_int_equal(kit_create(k, path, data, EPHEMERAL), ZK_OK);
    }
    tree_walk_begin(k->t, &info);
    kit_close_session(k, 1);
    assert_true(tree_walk_overflowed(k->t));
    assert_int_equal(tree_walk_waiting(k->t), 0);
    tree_walk_cancel(k->t);
    tree_walk_begin(k->t, &info);
    assert_true(tree_walk_slice(k->t, 100));
    tree_walk_cancel(k->t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_tree_above_its_limit_refuses_only_growth, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(writes_in_flight_count_exactly, setup, teardown),
        cmocka_unit_test_setup_teardown(a_list_stops_counting_with_its_last_node, setup, teardown),
        cmocka_unit_test_setup_teardown(a_full_tree_has_a_reserve_for_locks, setup, teardown),
        cmocka_unit_test_setup_teardown(a_full_tree_takes_the_parents_of_locks_and_a_longer_epoch,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_multi_counts_as_a_whole, setup, teardown),
        cmocka_unit_test_setup_teardown(a_walk_does_not_keep_a_deleted_tree, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
