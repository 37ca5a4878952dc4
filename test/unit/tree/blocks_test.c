// SPDX-License-Identifier: Apache-2.0
//
// The memory of names and data: blocks keep their bytes, and the gaps between them are closed.
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/poison.h"
#include "base/rng.h"
#include "test/support/tree_kit.h"
#include "tree/node.h"

enum { KB = 1024, MB = 1024 * KB };

struct item {
    size_t n;
    uint8_t *block;
};

static void assert_filled(const struct item *x, size_t n, uint32_t h)
{
    assert_true(x->block[0] == (uint8_t)h && memcmp(x->block, x->block + 1, n - 1) == 0);
}

static void assert_usable(const struct item *x, size_t n)
{
#ifdef HAS_POISON
    assert_int_equal(unpoisoned_len(x->block - 1, 1), 0);
    assert_int_equal(unpoisoned_len(x->block, n + 1), n);
#else
    assert_int_equal(unpoisoned_len(x->block, n), n);
#endif
}

static size_t any_size(struct rng *rng)
{
    return rng_below(rng, 50) ? 1 + rng_below(rng, (uint64_t)2 << rng_below(rng, 19))
                              : 256 * KB - 80 + rng_below(rng, 100); // where blocks become large
}

static void blocks_of_any_size_keep_their_bytes(void **state)
{
    (void)state;
    enum { ITEMS = 500 };
    struct slab slab;
    struct blocks s = {0};
    struct blocks_owners owners = {&slab, offsetof(struct item, block)};
    struct rng rng = {1};
    uint32_t handles[ITEMS] = {0};
    slab_init(&slab, sizeof(struct item));
    for (int i = 0; i < 20000; i++) {
        uint32_t *h = &handles[rng_below(&rng, ITEMS)];
        *h = *h ? *h : slab_alloc(&slab);
        struct item *x = slab_at(&slab, *h);
        size_t n = any_size(&rng), keep = n < x->n ? n : x->n;
        if (x->block) {
            assert_filled(x, x->n, *h);
            assert_usable(x, x->n);
            x->block = blocks_resize(&s, x->block, n, keep);
            assert_filled(x, keep, *h);
        } else {
            x->block = blocks_alloc(&s, *h, n);
        }
        x->n = n;
        memset(x->block, (uint8_t)*h, n);
        if (rng_below(&rng, 3) == 0) {
            blocks_free(&s, x->block);
            assert_usable(x, 0);
            x->block = NULL;
            slab_free(&slab, *h);
            *h = 0;
        }
        if (i % 100 == 0) {
            blocks_compact(&s, owners, 0);
            blocks_check(&s, owners);
        }
    }
    blocks_fini(&s, owners);
    slab_fini(&slab);
}

static const char *path_of(int size, int i)
{
    static char path[32];
    snprintf(path, sizeof(path), "/%d-%d", size, i);
    return path;
}

// Creates 16 MB of nodes, and deletes 14 of every 15.
static void leave_gaps(struct kit *k, int size)
{
    static char data[MB];
    data[size] = '\0';
    for (int i = 0; i < 16 * MB / size; i++) {
        memset(data, 'a' + i % 26, (size_t)size);
        assert_int_equal(kit_create(k, path_of(size, i), data, 0), ZK_OK);
    }
    for (int i = 0; i < 16 * MB / size; i++) {
        assert_true(i % 15 == 0 || kit_remove(k, path_of(size, i), -1) == ZK_OK);
    }
}

static void transactions_alone_close_the_gaps(void **state)
{
    (void)state;
    struct kit k;
    kit_init(&k);
    kit_ready(&k);
    leave_gaps(&k, 8 * KB);
    leave_gaps(&k, 150 * KB);
    assert_in_range(k.t->blocks.bytes, 16 * MB, 22 * MB);
    leave_gaps(&k, 400 * KB);
    assert_in_range(k.t->blocks.bytes, 2 * MB, 7 * MB);
    tree_check(k.t);
    kit_fini(&k);
}

static struct buf snapshot(struct tree *t, int *slices)
{
    struct walk_info info;
    struct buf bytes = {0};
    tree_walk_begin(t, &info);
    while (!tree_walk_slice(t, 100)) {
        if (slices) {
            *slices += tree_compact(t);
        }
    }
    tree_walk_take(t, &bytes);
    return bytes;
}

static void a_compaction_has_slices_and_changes_no_snapshot(void **state)
{
    (void)state;
    struct kit k;
    int slices = 0;
    kit_init(&k);
    kit_ready(&k);
    leave_gaps(&k, 8 * KB);
    struct buf before = snapshot(k.t, NULL), during = snapshot(k.t, &slices);
    assert_in_range(slices, 1, 10);
    assert_in_range(k.t->blocks.bytes, MB, 4 * MB);
    assert_true(slice_eq(buf_slice(&before), buf_slice(&during)));
    tree_check(k.t);
    buf_fini(&before);
    buf_fini(&during);
    kit_fini(&k);
}

// Each of them is a parent with a child, which is ephemeral in every other one.
static void put_families(struct tree *t, int round, int n)
{
    for (int i = 0; i < n; i++) {
        char child[40];
        struct node_init in = {.acl = ACL_ID_OPEN};
        uint32_t h = node_create(t, t->root, slice_str(path_of(round, i)), &in);
        snprintf(child, sizeof(child), "%s/c", path_of(round, i));
        in.owner = i % 2;
        node_create(t, h, slice_str(child), &in);
    }
}

static void the_slab_shrinks_while_nodes_come_and_go(void **state)
{
    (void)state;
    enum { FAMILIES = 40000 };
    struct kit k;
    struct walk_info info;
    kit_init(&k);
    kit_ready(&k);
    put_families(k.t, 0, FAMILIES);
    for (int i = 0; i < FAMILIES; i++) {
        if (i % 15) {
            node_remove(k.t, tree_find(k.t, slice_str(path_of(0, i * 7919 % FAMILIES))));
        }
    }
    tree_walk_begin(k.t, &info);
    assert_true(tree_compact(k.t));
    assert_true(k.t->nodes.next > 2 * FAMILIES);
    tree_walk_cancel(k.t);
    for (int round = 1; tree_compact(k.t); round++) {
        put_families(k.t, round, 20);
        node_remove(k.t, tree_find(k.t, slice_str(path_of(round, 3))));
        tree_check(k.t);
    }
    assert_int_equal(k.t->nodes.chunks_n, k.t->nodes.live / SLAB_CHUNK_ITEMS + 1);
    put_families(k.t, -1, FAMILIES);
    tree_check(k.t);
    kit_fini(&k);
}

static uint32_t put_parent(struct tree *t, const char *path, int children)
{
    struct node_init in = {.acl = ACL_ID_OPEN};
    uint32_t h = node_create(t, t->root, slice_str(path), &in);
    for (int i = 0; i < children; i++) {
        char child[40];
        snprintf(child, sizeof(child), "%s/%d", path, i);
        node_create(t, h, slice_str(child), &in);
    }
    return h;
}

static void a_wide_parent_moves_only_for_much_memory(void **state)
{
    (void)state;
    struct kit k;
    kit_init(&k);
    kit_ready(&k);
    uint32_t old[] = {put_parent(k.t, "/a", 110000), put_parent(k.t, "/b", 110000)};
    uint32_t wide = put_parent(k.t, "/wide", 33000);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(tree_find(k.t, SLICE_LIT("/wide")), wide);
        node_remove(k.t, old[i]);
        while (tree_compact(k.t)) {
        }
    }
    assert_int_equal(k.t->nodes.next, k.t->nodes.live + 1);
    tree_check(k.t);
    kit_fini(&k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(blocks_of_any_size_keep_their_bytes),
        cmocka_unit_test(transactions_alone_close_the_gaps),
        cmocka_unit_test(a_compaction_has_slices_and_changes_no_snapshot),
        cmocka_unit_test(the_slab_shrinks_while_nodes_come_and_go),
        cmocka_unit_test(a_wide_parent_moves_only_for_much_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
