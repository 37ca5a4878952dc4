// SPDX-License-Identifier: Apache-2.0
//
// Short requests that concern many nodes or long ACLs: their counted work stays small, or they are
// refused at LIMIT_REQUEST_WORK.
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/rng.h"
#include "limits.h"
#include "test/support/tree_kit.h"
#include "tree/cost.h"
#include "tree/walk.h"
#include "wire/jute.h"

enum { CHILDREN = 10000, IDENTITIES = 400, ENTRIES = 4000, RESULT_MAX = 32 * 1024 * 1024 };

static struct kit kit, *const k = &kit;
static struct arena texts;
static struct buf out;

static int setup(void **state)
{
    (void)state;
    kit_init(k);
    k->cfg.result_bytes_max = RESULT_MAX;
    kit_ready(k);
    return kit_create(k, "/t", NULL, 0);
}

static int teardown(void **state)
{
    (void)state;
    kit_apply_all(k);
    assert_int_equal(tree_digest_mismatches(k->t), 0);
    assert_int_equal(pending_count(k->p), 0);
    tree_check(k->t);
    kit_fini(k);
    arena_fini(&texts);
    buf_fini(&out);
    return 0;
}

static void add_create(const char *path, int32_t flags)
{
    kit_multi_part(k, OP_CREATE);
    kit_create_body(k, path, NULL, flags);
}

static void remove_body(const char *path)
{
    struct remove_recursive_request r = {slice_str(path), INT32_MAX};
    jute_put_record(&k->body, &record_remove_recursive_request, &r);
}

static void add_remove(const char *path)
{
    kit_multi_part(k, OP_REMOVE_RECURSIVE);
    remove_body(path);
}

// Returns the error of the operation that failed.
static enum zkerr run_multi(void)
{
    kit_multi_end(k);
    assert_int_equal(kit_do(k, 1, OP_MULTI), ZK_OK);
    for (int32_t i = 0; i < k->out.result.parts_n; i++) {
        if (k->out.result.parts[i].err) {
            return k->out.result.parts[i].err;
        }
    }
    return ZK_OK;
}

static void fill(void)
{
    for (int i = 0; i < CHILDREN; i++) {
        add_create(arena_fmt(&texts, "/t/%d", i), 0);
    }
    assert_int_equal(run_multi(), ZK_OK);
}

static void add_read(int32_t op, const char *path)
{
    kit_multi_part(k, op);
    jute_put_record(&k->body, &record_path_watch_request,
                    &(struct path_watch_request){slice_str(path), false});
}

// Returns the number of operations at the end that were refused.
static size_t run_multi_read(void)
{
    enum { HEADER = 9, ERROR = HEADER + 4 };
    kit_multi_end(k);
    buf_clear(&out);
    assert_int_equal(read_multi(k->t, &k->who, buf_slice(&k->body), &out), ZK_OK);
    kit_reset_body(k);
    size_t refused = 0;
    for (size_t end = out.n - HEADER; end >= ERROR; end -= ERROR, refused++) {
        if ((int32_t)be32_get(out.p + end - ERROR) != OP_ERROR) {
            break;
        }
        assert_int_equal((int32_t)be32_get(out.p + end - 4), ZK_SYSTEMERROR);
    }
    return refused;
}

static void take_many_identities(void)
{
    struct zk_id *ids = arena_alloc(&texts, IDENTITIES * sizeof(*ids));
    ids[0] = k->ids[0];
    for (int i = 1; i < IDENTITIES; i++) {
        ids[i] = (struct zk_id){SLICE_LIT("digest"), slice_str(arena_fmt(&texts, "me%d:x", i))};
    }
    k->who = (struct auth){ids, IDENTITIES};
}

// Only the last entry admits the client.
static void create_with_acl(const char *path, int32_t entries)
{
    struct acl_vec list = {arena_alloc(&texts, (size_t)entries * sizeof(struct acl)), entries};
    for (int i = 0; i < entries; i++) {
        const char *id = i % 2 ? arena_fmt(&texts, "10.%d.%d.0/24", i / 256, i % 256)
                               : arena_fmt(&texts, "%s%d:x", path, i);
        list.v[i] = (struct acl){PERM_ALL, {slice_str(i % 2 ? "ip" : "digest"), slice_str(id)}};
    }
    list.v[entries - 1].id = k->ids[0];
    kit_create_acl_body(k, path, &list, 0);
    assert_int_equal(kit_do(k, 1, OP_CREATE), ZK_OK);
}

static void a_long_acl_is_decided_once_in_a_request(void **state)
{
    (void)state;
    create_with_acl("/a", ENTRIES);
    take_many_identities();
    uint64_t before = tree_work(k->t);
    assert_int_equal(read_data(k->t, &k->who, SLICE_LIT("/a"), &out), ZK_OK);
    uint64_t once = tree_work(k->t) - before;
    assert_in_range(once, IDENTITIES, 20 * IDENTITIES);
    for (int i = 0; i < 5000; i++) {
        add_read(OP_GET_DATA, "/a");
    }
    assert_int_equal(run_multi_read(), 0);
    for (int i = 0; i < 2500; i++) {
        kit_multi_part(k, OP_CHECK);
        kit_check_body(k, "/a", -1);
        kit_multi_part(k, OP_SET_DATA);
        kit_set_data_body(k, "/a", "x", -1);
    }
    assert_int_equal(run_multi(), ZK_OK);
    assert_in_range(tree_work(k->t) - before, once, 25 * once);
}

static void too_many_different_acls_are_refused(void **state)
{
    (void)state;
    enum { NODES = 1500 };
    for (int i = 0; i < NODES; i++) {
        create_with_acl(arena_fmt(&texts, "/t/%d", i), 10);
    }
    struct list_details_request q = {.path = SLICE_LIT("/t"), .filter = LIST_PERSISTENT};
    assert_int_equal(read_list(k->t, &k->who, &q, false, &out), ZK_OK);
    take_many_identities();
    size_t size = out.n;
    assert_int_equal(read_list(k->t, &k->who, &q, false, &out), ZK_SYSTEMERROR);
    assert_non_null(strstr(k->last_line, "filteredList is refused"));
    assert_int_equal(read_descendants(k->t, &k->who, q.path, NODES, &out), ZK_SYSTEMERROR);
    assert_int_equal(out.n, size);
    for (int i = 0; i < NODES; i++) {
        add_read(OP_GET_DATA, arena_fmt(&texts, "/t/%d", i));
    }
    assert_in_range(run_multi_read(), 1, NODES / 2);
    for (int i = 0; i < NODES; i++) {
        kit_multi_part(k, OP_SET_DATA);
        kit_set_data_body(k, arena_fmt(&texts, "/t/%d", i), "x", -1);
    }
    assert_int_equal(run_multi(), ZK_SYSTEMERROR);
    assert_int_equal(kit_stat(k, "/t/0").version, 0);
}

static void a_multi_read_of_many_long_lists_is_cut_short(void **state)
{
    (void)state;
    fill();
    for (int i = 0; i < 1000; i++) {
        add_read(OP_GET_CHILDREN, "/t");
    }
    uint64_t before = tree_work(k->t);
    assert_in_range(1000 - run_multi_read(), 100, 125);
    assert_in_range(tree_work(k->t) - before, 1, LIMIT_REQUEST_WORK);
}

static void a_large_subtree_is_counted_and_refused_without_a_visit(void **state)
{
    (void)state;
    fill();
    uint64_t before = tree_work(k->t);
    assert_int_equal(read_all_children_number(k->t, &k->who, SLICE_LIT("/t"), &out), ZK_OK);
    assert_int_equal(be32_get(out.p), CHILDREN);
    struct remove_recursive_request r = {SLICE_LIT("/t"), CHILDREN};
    jute_put_record(&k->body, &record_remove_recursive_request, &r);
    assert_true(prep_is_costly(k->t, OP_REMOVE_RECURSIVE, buf_slice(&k->body)));
    assert_int_equal(kit_do(k, 1, OP_REMOVE_RECURSIVE), ZK_NOTEMPTY);
    assert_in_range(tree_work(k->t) - before, 0, 100);
    add_remove("/t/1");
    add_create("/u", 0);
    assert_false(prep_is_costly(k->t, OP_MULTI, buf_slice(&k->body)));
    add_remove("/t");
    assert_true(prep_is_costly(k->t, OP_MULTI, buf_slice(&k->body)));
    assert_int_equal(run_multi(), ZK_OK);
}

static void many_small_removals_cost_no_more_than_their_number(void **state)
{
    (void)state;
    fill();
    uint64_t before = tree_work(k->t);
    for (int i = 0; i < CHILDREN / 2; i++) {
        add_create(arena_fmt(&texts, "/t/%d/new", i), 0);
        add_remove(arena_fmt(&texts, "/t/%d", i));
    }
    assert_int_equal(run_multi(), ZK_OK);
    assert_int_equal(kit_stat(k, "/t").num_children, CHILDREN / 2);
    assert_in_range(tree_work(k->t) - before, CHILDREN, 100 * CHILDREN);
}

// Each removal meets the children that the first one has deleted.
static void repeated_removals_of_one_subtree_are_refused(void **state)
{
    (void)state;
    fill();
    for (int i = 0; i < 100; i++) {
        add_remove("/t");
        add_create("/t", 0);
        add_create("/t/new", 0);
    }
    assert_int_equal(run_multi(), ZK_SYSTEMERROR);
    assert_int_equal(kit_stat(k, "/t").num_children, CHILDREN);
}

static void removals_find_every_node_that_is_not_applied_yet(void **state)
{
    (void)state;
    struct rng r = {1};
    int removed = 0;
    for (int step = 0; step < 20000; step++) {
        char path[] = "/t/a/a/a";
        for (size_t i = 3; i < sizeof(path); i += 2) {
            path[i] = (char)('a' + rng_below(&r, 2));
        }
        path[4 + 2 * rng_below(&r, 3)] = 0;
        if (rng_below(&r, 8) == 0) {
            remove_body(path);
            enum zkerr e = kit_prep(k, 1, OP_REMOVE_RECURSIVE);
            assert_true(e == ZK_OK || e == ZK_NONODE);
            removed += !e;
        } else {
            add_create(path, 0);
            if (rng_below(&r, 4) == 0) {
                add_create("/t", 0); // fails, so the first one is undone
            }
            kit_multi_end(k);
            kit_prep(k, 1, OP_MULTI);
        }
        while (k->pipe_n == KIT_PIPE_MAX || (k->pipe_n && rng_below(&r, 100) < 49)) {
            kit_apply(k);
        }
    }
    assert_in_range(removed, 500, 2500);
}

static void repeated_counts_for_a_quota_are_refused(void **state)
{
    (void)state;
    const char *stats = "/zookeeper/quota/t/zookeeper_stats";
    fill();
    assert_int_equal(kit_create(k, "/zookeeper/quota/t", NULL, 0), ZK_OK);
    for (int i = 0; i < 1000; i++) {
        add_create(stats, 0);
        kit_multi_part(k, OP_DELETE);
        kit_delete_body(k, stats, -1);
    }
    assert_true(prep_is_costly(k->t, OP_MULTI, buf_slice(&k->body)));
    assert_int_equal(run_multi(), ZK_SYSTEMERROR);
    kit_create_body(k, stats, NULL, 0);
    assert_true(prep_is_costly(k->t, OP_CREATE, buf_slice(&k->body)));
    assert_int_equal(kit_do(k, 1, OP_CREATE), ZK_OK);
    assert_string_equal(kit_data(k, stats), "count=10001,bytes=0");
}

static void the_deepest_quota_of_a_long_path_counts(void **state)
{
    (void)state;
    const char *path = "/t", *quoted = NULL;
    assert_int_equal(kit_create(k, "/zookeeper/quota/t", NULL, 0), ZK_OK);
    for (int depth = 0; depth < 100; depth++) {
        const char *top = arena_fmt(&texts, "/zookeeper/quota%s", path);
        if (depth % 10 == 0) {
            quoted = arena_fmt(&texts, "%s/zookeeper_stats", top);
            kit_create(k, arena_fmt(&texts, "%s/zookeeper_limits", top), "count=100", 0);
            kit_create(k, quoted, NULL, 0);
        }
        path = arena_fmt(&texts, "%s/ab", path);
        kit_create(k, arena_fmt(&texts, "%s/ab", top), NULL, 0);
        assert_int_equal(kit_create(k, path, NULL, 0), ZK_OK);
        assert_string_equal(kit_data(k, quoted),
                            arena_fmt(&texts, "count=%d,bytes=0", depth % 10 + 2));
    }
}

static void deletions_in_a_row_count_for_their_own_quotas(void **state)
{
    (void)state;
    const char *paths[] = {"/t/a",
                           "/t/b",
                           "/u",
                           "/u/a",
                           "/u/b",
                           "/zookeeper/quota/t",
                           "/zookeeper/quota/t/zookeeper_limits",
                           "/zookeeper/quota/t/zookeeper_stats",
                           "/zookeeper/quota/u",
                           "/zookeeper/quota/u/zookeeper_limits",
                           "/zookeeper/quota/u/zookeeper_stats"};
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
        assert_int_equal(kit_create(k, paths[i], "12345", 0), ZK_OK);
    }
    const size_t deleted[] = {0, 1, 3, 4};
    for (size_t i = 0; i < 4; i++) {
        kit_multi_part(k, OP_DELETE);
        kit_delete_body(k, paths[deleted[i]], -1);
    }
    kit_multi_part(k, OP_SET_DATA);
    kit_set_data_body(k, paths[10], "count=7,bytes=7", -1);
    assert_int_equal(run_multi(), ZK_OK);
    assert_string_equal(kit_data(k, paths[7]), "count=1,bytes=0");
    assert_string_equal(kit_data(k, paths[10]), "count=7,bytes=7");
}

static void many_operations_on_a_very_deep_node_are_refused(void **state)
{
    (void)state;
    const char *path = "/t";
    for (int depth = 0; depth < 1000; depth++) {
        path = arena_fmt(&texts, "%s/a", path);
        assert_int_equal(kit_create(k, path, NULL, 0), ZK_OK);
    }
    for (int i = 0; i < 500; i++) {
        kit_multi_part(k, OP_CHECK);
        kit_check_body(k, path, -1);
    }
    assert_int_equal(run_multi(), ZK_SYSTEMERROR);
    int ephemerals = 0;
    while (ephemerals < 1000 &&
           !kit_create(k, arena_fmt(&texts, "%s/%d", path, ephemerals), NULL, 1)) {
        ephemerals++;
    }
    assert_in_range(ephemerals, 700, 800);
}

static void the_work_of_applying_deep_paths_is_counted_in_advance(void **state)
{
    (void)state;
    const char *path = "/t";
    for (int depth = 0; depth < 1000; depth++) {
        path = arena_fmt(&texts, "%s/a", path);
        assert_int_equal(kit_create(k, path, NULL, 0), ZK_OK);
    }
    for (int i = 0; i < 100; i++) {
        kit_multi_part(k, OP_SET_DATA);
        jute_put_bytes(&k->body, slice_str(path));
        jute_put_bytes(&k->body, SLICE_LIT("x"));
        buf_put_i32(&k->body, -1);
    }
    uint64_t before = tree_work(k->t);
    assert_int_equal(run_multi(), ZK_OK);
    // Once in advance, and once when it is applied.
    assert_true(tree_work(k->t) - before >=
                2 * 100 * cost_deep_levels(slice_str(path)) * WORK_DEEP_LEVEL);
    for (int i = 0; i < 300; i++) { // only the first of them walks the tree while it is prepared
        kit_multi_part(k, OP_SET_DATA);
        jute_put_bytes(&k->body, slice_str(path));
        jute_put_bytes(&k->body, SLICE_LIT("x"));
        buf_put_i32(&k->body, -1);
    }
    assert_int_equal(run_multi(), ZK_SYSTEMERROR);
}

static void the_paths_of_ephemerals_have_limits(void **state)
{
    (void)state;
    enum { NAME = 512 * 1024 };
    const char *parent = arena_fmt(&texts, "/%0*d", NAME, 0);
    assert_int_equal(kit_create(k, parent, NULL, 0), ZK_OK);
    for (int i = 0; i < LIMIT_LIST_BYTES / NAME; i++) {
        assert_int_equal(kit_create(k, arena_fmt(&texts, "%s/%d", parent, i), NULL, 1), ZK_OK);
    }
    const char *another = arena_fmt(&texts, "%s/another", parent);
    assert_int_equal(kit_create(k, another, NULL, 1), ZK_SYSTEMERROR);
    assert_int_equal(kit_create(k, "/t/short", NULL, 1), ZK_OK);
    assert_int_equal(kit_remove(k, arena_fmt(&texts, "%s/0", parent), -1), ZK_OK);
    assert_int_equal(kit_create(k, another, NULL, 1), ZK_OK);
    assert_int_equal(read_ephemerals(k->t, 1, SLICE_LIT("/"), &out), ZK_SYSTEMERROR);
    assert_int_equal(out.n, 0);
    assert_int_equal(read_ephemerals(k->t, 1, SLICE_LIT("/t"), &out), ZK_OK);
}

static void the_ephemerals_of_a_closing_session_need_no_records(void **state)
{
    (void)state;
    kit_open_session(k, 2);
    for (int i = 0; i < 100; i++) {
        kit_create_body(k, arena_fmt(&texts, "/t/%d", i), NULL, 1);
        assert_int_equal(kit_do(k, 2, OP_CREATE), ZK_OK);
    }
    kit_set_data_body(k, "/t/1", "x", -1);
    assert_int_equal(kit_prep(k, 1, OP_SET_DATA), ZK_OK);
    assert_int_equal(kit_prep(k, 2, OP_CLOSE_SESSION), ZK_OK);
    assert_int_equal(kit_prep(k, 2, OP_CLOSE_SESSION), ZK_OK);
    assert_int_equal(pending_count(k->p), 3); // the session, /t and /t/1
    kit_delete_body(k, "/t/2", -1);
    assert_int_equal(kit_prep(k, 1, OP_DELETE), ZK_NONODE);
    kit_create_body(k, "/t/3", NULL, 0);
    assert_int_equal(kit_prep(k, 1, OP_CREATE), ZK_OK);
    remove_body("/t");
    assert_int_equal(kit_do(k, 1, OP_REMOVE_RECURSIVE), ZK_OK);
    assert_int_equal(k->out.result.parts_n, 3); // a check, /t/3 and /t
}

static void a_slice_of_a_snapshot_ends_after_few_large_nodes(void **state)
{
    (void)state;
    enum { DATA = 512 * 1024 };
    const char *data = arena_fmt(&texts, "%0*d", DATA, 0);
    for (int i = 0; i < 10; i++) {
        assert_int_equal(kit_create(k, arena_fmt(&texts, "/t/%d", i), data, 0), ZK_OK);
    }
    struct walk_info info;
    tree_walk_begin(k->t, &info);
    assert_false(tree_walk_slice(k->t, LIMIT_SNAP_SLICE_NODES));
    assert_in_range(tree_walk_waiting(k->t), LIMIT_SNAP_BACKLOG, LIMIT_SNAP_BACKLOG + 2 * DATA);
    tree_walk_cancel(k->t);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_long_acl_is_decided_once_in_a_request),
        TEST(too_many_different_acls_are_refused),
        TEST(a_multi_read_of_many_long_lists_is_cut_short),
        TEST(a_large_subtree_is_counted_and_refused_without_a_visit),
        TEST(many_small_removals_cost_no_more_than_their_number),
        TEST(repeated_removals_of_one_subtree_are_refused),
        TEST(removals_find_every_node_that_is_not_applied_yet),
        TEST(repeated_counts_for_a_quota_are_refused),
        TEST(the_deepest_quota_of_a_long_path_counts),
        TEST(deletions_in_a_row_count_for_their_own_quotas),
        TEST(many_operations_on_a_very_deep_node_are_refused),
        TEST(the_work_of_applying_deep_paths_is_counted_in_advance),
        TEST(the_paths_of_ephemerals_have_limits),
        TEST(the_ephemerals_of_a_closing_session_need_no_records),
        TEST(a_slice_of_a_snapshot_ends_after_few_large_nodes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
