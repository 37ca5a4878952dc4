// SPDX-License-Identifier: Apache-2.0
//
// A walk returns the tree of the time when it began, whatever changes meanwhile. Loading: which
// nodes are accepted or refused, and what is computed from them.
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/rng.h"
#include "test/support/tree_kit.h"
#include "tree/walk.h"

static void random_change(struct kit *k, struct rng *r)
{
    char path[64];
    int n = snprintf(path, sizeof(path), "/%c", (char)('a' + rng_below(r, 6)));
    for (uint64_t depth = rng_below(r, 4); depth > 0; depth--) {
        n += snprintf(path + n, sizeof(path) - (size_t)n, "/%c", (char)('a' + rng_below(r, 6)));
    }
    switch (rng_below(r, 8)) {
    case 0:
    case 1:
    case 2:
    case 3:
        kit_create(k, path, rng_chance(r, 1, 5) ? NULL : "some data", (int32_t)rng_below(r, 2));
        break;
    case 4:
        kit_set_data(k, path, "more data than before", -1);
        break;
    case 5: {
        struct acl x = {(int32_t)rng_below(r, 32) | PERM_ALL,
                        {SLICE_LIT("ip"), SLICE_LIT("127.0.0.1")}};
        struct acl_vec v = {&x, 1};
        kit_set_acl_body(k, path, &v, -1);
        kit_do(k, 1, OP_SET_ACL);
        break;
    }
    case 6:
        kit_remove(k, path, -1);
        break;
    default:
        if (rng_chance(r, 1, 10)) {
            kit_close_session(k, 1);
            kit_open_session(k, 1);
        }
        break;
    }
}

// With a quota on /a the server changes the stats node itself.
static void add_quota(struct kit *k)
{
    assert_int_equal(kit_create(k, "/zookeeper/quota/a", NULL, 0), ZK_OK);
    assert_int_equal(kit_create(k, "/zookeeper/quota/a/zookeeper_limits", "count=5,bytes=-1", 0),
                     ZK_OK);
    assert_int_equal(kit_create(k, "/zookeeper/quota/a/zookeeper_stats", "", 0), ZK_OK);
}

static void walk_once(struct kit *k, struct rng *r)
{
    struct walk_info info;
    struct buf all = {0}, piece = {0};
    char *before = kit_picture(k->t);
    tree_walk_begin(k->t, &info);
    assert_int_equal(info.zxid, tree_zxid(k->t));
    assert_true(info.digest == tree_digest(k->t));
    assert_int_equal(info.nodes + 1, tree_node_count(k->t));
    bool done = false;
    while (!done) {
        assert_true(tree_walk_active(k->t));
        for (uint64_t n = rng_below(r, 8); n > 0; n--) {
            random_change(k, r);
        }
        done = tree_walk_slice(k->t, 1 + rng_below(r, 30));
        if (done || rng_chance(r, 1, 3)) {
            tree_walk_take(k->t, &piece);
            buf_put_slice(&all, buf_slice(&piece));
            buf_clear(&piece);
        }
        tree_check(k->t);
    }
    assert_false(tree_walk_active(k->t));
    assert_int_equal(tree_walk_waiting(k->t), 0);
    struct tree *copy = kit_reload(k, buf_slice(&all), info.zxid);
    char *after = kit_picture(copy);
    assert_string_equal(before, after);
    assert_true(tree_digest(copy) == info.digest);
    assert_int_equal(tree_zxid(copy), info.zxid);
    tree_check(copy);
    tree_free(&copy);
    free(before);
    free(after);
    buf_fini(&all);
    buf_fini(&piece);
}

static void a_walk_is_the_tree_at_its_begin(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct rng r = {seed};
        struct kit k;
        kit_init(&k);
        kit_ready(&k);
        add_quota(&k);
        for (int round = 0; round < 10; round++) {
            for (int i = 0; i < 60; i++) {
                random_change(&k, &r);
            }
            walk_once(&k, &r);
            if (rng_chance(&r, 1, 3)) {
                struct walk_info info;
                tree_walk_begin(k.t, &info);
                tree_walk_slice(k.t, rng_below(&r, 40));
                random_change(&k, &r);
                tree_walk_cancel(k.t);
                assert_false(tree_walk_active(k.t));
                tree_check(k.t);
            }
        }
        assert_int_equal(tree_digest_mismatches(k.t), 0);
        kit_fini(&k);
    }
}

static void a_slice_keeps_to_its_size(void **state)
{
    struct kit k;
    struct walk_info info;
    (void)state;
    kit_init(&k);
    kit_ready(&k);
    for (int i = 0; i < 100; i++) {
        kit_create(&k, "/n", "0123456789", 2);
    }
    tree_walk_begin(k.t, &info);
    size_t start = tree_walk_waiting(k.t);
    assert_false(tree_walk_slice(k.t, 10));
    size_t ten = tree_walk_waiting(k.t) - start;
    assert_true(ten > 0);
    assert_true(ten < 10 * 120);
    assert_false(tree_walk_slice(k.t, 10));
    assert_true(tree_walk_waiting(k.t) - start < 20 * 120);
    kit_fini(&k); // during a walk
}

static struct data_node plain(void)
{
    return (struct data_node){.data = SLICE_LIT("x"), .acl = -1};
}

static struct tree *loading_root(struct kit *k)
{
    struct data_node d = plain();
    tree_load_begin(k->t);
    assert_int_equal(tree_load_node(k->t, SLICE_LIT(""), &d), ERR_OK);
    assert_int_equal(tree_load_node(k->t, SLICE_LIT("/a"), &d), ERR_OK);
    return k->t;
}

static void a_load_refuses_what_is_no_tree(void **state)
{
    static const char *const bad[] = {NULL, "", "/a/", "a", "/", "//", "/b/c", "/a//b"};
    struct kit k;
    struct data_node d = plain();
    (void)state;
    kit_init(&k);
    kit_ready(&k);
    tree_load_begin(k.t);
    assert_int_equal(tree_load_end(k.t, 5), ERR_CORRUPT); // no node was loaded
    tree_load_begin(k.t);
    assert_int_equal(tree_load_node(k.t, SLICE_LIT("/a"), &d), ERR_CORRUPT);
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        struct tree *t = loading_root(&k);
        assert_int_equal(tree_load_node(t, slice_str(bad[i]), &d), ERR_CORRUPT);
    }
    d.ephemeral_owner = (int64_t)0xff00010000000000; // an unknown feature
    assert_int_equal(tree_load_node(loading_root(&k), SLICE_LIT("/f"), &d), ERR_UNSUPPORTED);
    assert_int_equal(tree_load_acl(k.t, 0, &(struct acl_vec){NULL, 0}), ERR_UNSUPPORTED);
    kit_fini(&k);
}

static void a_load_notices_a_node_that_comes_twice(void **state)
{
    struct kit k;
    struct data_node d = plain();
    (void)state;
    kit_init(&k);
    kit_ready(&k);
    for (int between = 0; between < 40; between += 13) {
        struct tree *t = loading_root(&k);
        enum err e = ERR_OK;
        for (int i = 0; i < between; i++) {
            e = tree_load_node(t, slice_str(arena_fmt(&k.arena, "/a/%d", i)), &d);
            assert_int_equal(e, ERR_OK);
        }
        e = tree_load_node(t, SLICE_LIT("/a"), &d);
        for (int i = 0; i < 40 && !e; i++) {
            e = tree_load_node(t, slice_str(arena_fmt(&k.arena, "/b%d", i)), &d);
        }
        assert_int_equal(e, ERR_CORRUPT);
        t = loading_root(&k);
        assert_int_equal(tree_load_node(t, SLICE_LIT("/b"), &d), ERR_OK);
        // The duplicate is noticed later.
        assert_int_equal(tree_load_node(t, SLICE_LIT("/b"), &d), ERR_OK);
        assert_int_equal(tree_load_end(t, 5), ERR_CORRUPT);
    }
    kit_fini(&k);
}

static void a_load_takes_any_order_with_parents_first(void **state)
{
    struct kit k;
    struct data_node d = plain();
    struct rng r = {5};
    (void)state;
    kit_init(&k);
    kit_ready(&k);
    struct tree *t = loading_root(&k);
    assert_int_equal(tree_load_node(t, SLICE_LIT("/a/b"), &d), ERR_OK);
    assert_int_equal(tree_load_node(t, SLICE_LIT("/a/b/c"), &d), ERR_OK);
    assert_int_equal(tree_load_node(t, SLICE_LIT("/a/d"), &d), ERR_OK);
    for (int i = 0; i < 3000; i++) {
        uint64_t up = rng_below(&r, (uint64_t)i + 1);
        const char *path = i == 0 ? "/n0" : arena_fmt(&k.arena, "/n%d", i);
        assert_int_equal(tree_load_node(t, slice_str(path), &d), ERR_OK);
        if (i > 0) {
            path = arena_fmt(&k.arena, "/n%d/c%d", (int)up, i);
            assert_int_equal(tree_load_node(t, slice_str(path), &d), ERR_OK);
        }
    }
    assert_int_equal(tree_load_end(t, 77), ERR_OK);
    assert_int_equal(tree_zxid(t), 77);
    assert_int_equal(tree_node_count(t), 6 + 3000 + 2999);
    tree_check(t);
    kit_fini(&k);
}

static void a_load_brings_back_what_follows_from_the_nodes(void **state)
{
    struct kit k;
    struct data_node d = plain();
    struct arena a = {0};
    (void)state;
    kit_init(&k);
    kit_ready(&k);
    tree_load_begin(k.t);
    tree_load_session(k.t, 11, 4000);
    assert_int_equal(tree_load_node(k.t, SLICE_LIT(""), &d), ERR_OK);
    assert_int_equal(tree_load_node(k.t, SLICE_LIT("/zookeeper"), &d), ERR_OK);
    assert_int_equal(tree_load_node(k.t, SLICE_LIT("/zookeeper/quota"), &d), ERR_OK);
    assert_int_equal(tree_load_node(k.t, SLICE_LIT("/zookeeper/quota/q"), &d), ERR_OK);
    assert_int_equal(tree_load_node(k.t, SLICE_LIT("/zookeeper/quota/q/zookeeper_limits"), &d),
                     ERR_OK);
    assert_int_equal(tree_load_node(k.t, SLICE_LIT("/zookeeper/quota/q/zookeeper_stats"), &d),
                     ERR_OK);
    assert_int_equal(tree_load_node(k.t, SLICE_LIT("/q"), &d), ERR_OK);
    assert_int_equal(tree_load_node(k.t, SLICE_LIT("/q/z"), &d), ERR_OK);
    d.ephemeral_owner = 11;
    assert_int_equal(tree_load_node(k.t, SLICE_LIT("/q/ours"), &d), ERR_OK);
    d.ephemeral_owner = 12;
    assert_int_equal(tree_load_node(k.t, SLICE_LIT("/q/orphan"), &d), ERR_OK);
    d.ephemeral_owner = (int64_t)0xff000000000003e8;
    d.mtime = 1000;
    assert_int_equal(tree_load_node(k.t, SLICE_LIT("/ttl"), &d), ERR_OK);
    d.ephemeral_owner = INT64_MIN;
    d.cversion = 1;
    assert_int_equal(tree_load_node(k.t, SLICE_LIT("/cont"), &d), ERR_OK);
    assert_int_equal(tree_load_end(k.t, 9), ERR_OK);
    assert_true(kit_has(&k, "/zookeeper/config")); // created, because versions before 3.5 have none
    assert_string_equal(kit_data(&k, "/zookeeper/quota/q/zookeeper_stats"), "count=4,bytes=4");
    assert_int_equal(tree_ephemeral_count(k.t), 2);
    // The session of this node does not exist. A leader removes such nodes by closing the session.
    k.zxid = 9;
    assert_int_equal(kit_close_session(&k, 12), ZK_OK);
    assert_false(kit_has(&k, "/q/orphan"));
    assert_true(kit_has(&k, "/q/ours"));
    assert_int_equal(kit_stat(&k, "/q").pzxid, 10);
    assert_string_equal(kit_data(&k, "/zookeeper/quota/q/zookeeper_stats"), "count=3,bytes=3");
    uint32_t cursor = 0;
    assert_int_equal(tree_reapable(k.t, &cursor, 2000, 0, 10, &a).n, 1); // only the container
    struct slice_vec due = tree_reapable(k.t, &cursor, 2001, 0, 10, &a);
    assert_int_equal(due.n, 2);
    assert_true(slice_eq_str(due.v[0], "/ttl"));
    assert_int_equal(cursor, 0);
    assert_int_equal(tree_reapable(k.t, &cursor, 2001, 0, 1, &a).n, 1);
    due = tree_reapable(k.t, &cursor, 2001, 0, 10, &a); // goes on behind the TTL node
    assert_int_equal(due.n, 1);
    assert_false(slice_eq_str(due.v[0], "/ttl"));
    assert_int_equal(cursor, 0);
    tree_check(k.t);
    arena_fini(&a);
    kit_fini(&k);
}

// Prepares `writes` changes and loads a snapshot that includes the first `early` of them,
// although its zxid and digest are those before them.
static void load_fuzzy(struct kit *k, int writes, int early)
{
    kit_init(k);
    kit_ready(k);
    int64_t zxid = k->zxid;
    uint64_t digest = tree_digest(k->t);
    for (int i = 0; i < writes; i++) {
        kit_set_data_body(k, i + 1 == early ? "/zookeeper" : "/", "x", -1);
        assert_int_equal(kit_prep(k, 1, OP_SET_DATA), ZK_OK);
    }
    for (int i = 0; i < early; i++) {
        struct txn txn;
        assert_int_equal(txn_decode(buf_slice(&k->pipe[i]), SIZE_MAX, &k->arena, &txn), ERR_OK);
        apply_txn(k->t, &txn, &k->arena, &k->out);
    }
    assert_int_equal(tree_load_end(k->t, zxid), ERR_OK);
    tree_load_digest(k->t, digest);
}

static void a_fuzzy_snapshot_is_no_mismatch(void **state)
{
    (void)state;
    for (int early = 0; early <= 5; early++) {
        struct kit k;
        load_fuzzy(&k, 5, early);
        kit_apply_all(&k);
        tree_caught_up(k.t);
        assert_int_equal(tree_digest_mismatches(k.t), 0);
        assert_int_equal(k.warnings, 0);
        kit_fini(&k);
    }
}

static void a_difference_that_outlasts_the_catch_up_is_a_mismatch(void **state)
{
    (void)state;
    for (int applied = 0; applied < 4; applied++) {
        struct kit k;
        load_fuzzy(&k, 5, 5);
        for (int i = 0; i < applied; i++) {
            kit_apply(&k);
        }
        tree_caught_up(k.t);
        assert_int_equal(tree_digest_mismatches(k.t), 1);
        kit_apply(&k);
        assert_int_equal(tree_digest_mismatches(k.t), 2);
        kit_fini(&k);
    }
}

static void a_difference_after_a_match_is_a_mismatch_at_once(void **state)
{
    struct kit k;
    (void)state;
    load_fuzzy(&k, 3, 2);
    k.pipe[2].p[k.pipe[2].n - 1] ^= 1; // the digest ends the entry
    kit_apply_all(&k);
    assert_int_equal(tree_digest_mismatches(k.t), 1);
    kit_fini(&k);
}

// Apache writes the lists before the nodes, so nodes can name lists that the snapshot lacks.
static void new_lists_get_no_ids_that_a_fuzzy_snapshot_names(void **state)
{
    static const char *const paths[] = {"/a", "/b", "/c"};
    struct kit k;
    struct data_node d = plain();
    (void)state;
    kit_init(&k);
    kit_ready(&k);
    tree_load_begin(k.t);
    d.acl = ACL_ID_OPEN;
    assert_int_equal(tree_load_node(k.t, SLICE_LIT(""), &d), ERR_OK);
    for (int32_t i = 0; i < 3; i++) {
        d.acl = 1 + i;
        assert_int_equal(tree_load_node(k.t, slice_str(paths[i]), &d), ERR_OK);
    }
    assert_int_equal(tree_load_end(k.t, 9), ERR_OK);
    for (int32_t i = 0; i < 2; i++) {
        struct acl x = {1 + i, {SLICE_LIT("world"), SLICE_LIT("anyone")}};
        struct txn t = {.hdr = {1, 1, 10 + i, 1, OP_CREATE}, .body = {.type = OP_CREATE}};
        t.body.create = (struct create_txn){.path = slice_str(paths[i]), .acl = {&x, 1}};
        apply_txn(k.t, &t, &k.arena, &k.out);
    }
    tree_replay_end(k.t);
    for (int32_t i = 0; i < 3; i++) {
        int32_t id = tree_node_acl(k.t, tree_find(k.t, slice_str(paths[i])));
        const struct stored_acl *acl = acl_table_stored(tree_acls(k.t), id);
        assert_int_equal(acl ? acl->anyone : -1, i < 2 ? 1 + i : -1);
    }
    kit_fini(&k);
}

static void fuzzy_acl_ids_are_repaired_by_the_log(void **state)
{
    struct kit k;
    struct data_node d = plain();
    struct acl x = {PERM_ALL, {SLICE_LIT("world"), SLICE_LIT("anyone")}};
    struct acl_vec v = {&x, 1};
    struct buf out = {0};
    (void)state;
    kit_init(&k);
    kit_ready(&k);
    tree_load_begin(k.t);
    tree_load_session(k.t, 1, 4000);
    assert_int_equal(tree_load_acl(k.t, 7, &v), ERR_OK);
    assert_int_equal(tree_load_node(k.t, SLICE_LIT(""), &d), ERR_OK);
    d.acl = 8; // this list was created after the snapshot's ACL lists were written
    assert_int_equal(tree_load_node(k.t, SLICE_LIT("/n"), &d), ERR_OK);
    assert_int_equal(tree_load_end(k.t, 9), ERR_OK);
    k.zxid = 9;
    assert_int_equal(read_data(k.t, &k.who, SLICE_LIT("/n"), &out), ZK_NOAUTH);
    struct txn t = {.hdr = {1, 1, ++k.zxid, 1, OP_SET_ACL}, .body = {.type = OP_SET_ACL}};
    t.body.set_acl = (struct set_acl_txn){SLICE_LIT("/n"), v, 1};
    apply_txn(k.t, &t, &k.arena, &k.out);
    tree_replay_end(k.t);
    assert_int_equal(read_data(k.t, &k.who, SLICE_LIT("/n"), &out), ZK_OK);
    assert_int_equal(acl_table_count(tree_acls(k.t)), 1);
    kit_create(&k, "/m", "", 0);
    assert_int_equal(tree_node_acl(k.t, tree_find(k.t, SLICE_LIT("/m"))), 7);
    buf_fini(&out);
    kit_fini(&k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_walk_is_the_tree_at_its_begin),
        cmocka_unit_test(a_slice_keeps_to_its_size),
        cmocka_unit_test(a_load_refuses_what_is_no_tree),
        cmocka_unit_test(a_load_notices_a_node_that_comes_twice),
        cmocka_unit_test(a_load_takes_any_order_with_parents_first),
        cmocka_unit_test(a_load_brings_back_what_follows_from_the_nodes),
        cmocka_unit_test(a_fuzzy_snapshot_is_no_mismatch),
        cmocka_unit_test(a_difference_that_outlasts_the_catch_up_is_a_mismatch),
        cmocka_unit_test(a_difference_after_a_match_is_a_mismatch_at_once),
        cmocka_unit_test(new_lists_get_no_ids_that_a_fuzzy_snapshot_names),
        cmocka_unit_test(fuzzy_acl_ids_are_repaired_by_the_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
