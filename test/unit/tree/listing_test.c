// SPDX-License-Identifier: Apache-2.0
//
// Pages of children, while the tree changes between them.
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/rng.h"
#include "limits.h"
#include "test/support/tree_kit.h"
#include "tree/listing.h"
#include "wire/jute.h"

enum { NAMES = 200, NAME_LEN = 16 * 1024 }; // 16 names fill a page

struct reader {
    uint32_t id;
    int64_t cursor;
    int seen[NAMES];
    struct node_stat stat;
};

static const char *path_of(size_t i)
{
    static char path[NAME_LEN];
    memset(path, 'x', sizeof(path) - 1);
    path[snprintf(path, sizeof(path), "/p/%zu", i)] = 'x';
    return path;
}

static void fill(struct kit *k)
{
    kit_init(k);
    kit_ready(k);
    assert_int_equal(kit_create(k, "/p", "", 0), ZK_OK);
    for (size_t i = 0; i < NAMES; i++) {
        assert_int_equal(kit_create(k, path_of(i), "", 0), ZK_OK);
    }
}

// Reads the first or the next page, and returns its size. 0: the listing is unknown.
static size_t read_page(struct kit *k, struct reader *r)
{
    struct buf out = {0};
    if (!r->cursor) {
        listing_first(k->t, r->id, tree_find(k->t, SLICE_LIT("/p")), &out);
    } else if (!listing_next(k->t, r->id, r->cursor, false, &out)) {
        return 0;
    }
    struct jute_in in = jute_in(buf_slice(&out), out.n);
    for (int32_t n = jute_get_int(&in); n > 0; n--) {
        const char *name = (const char *)jute_get_bytes(&in).p;
        must(name);
        r->seen[strtoul(name, NULL, 10)]++;
    }
    jute_get_record(&in, &record_node_stat, &r->stat, NULL);
    r->cursor = jute_get_long(&in);
    assert_false(in.err || jute_left(&in));
    size_t size = out.n;
    buf_fini(&out);
    return size;
}

static void flip(struct kit *k, size_t i)
{
    const char *path = path_of(i);
    assert_int_equal(kit_has(k, path) ? kit_remove(k, path, -1) : kit_create(k, path, "", 0),
                     ZK_OK);
}

static void pages_are_the_children_at_the_first_one(void **state)
{
    (void)state;
    enum { READERS = 3 };
    struct kit k;
    struct rng rng = {1};
    struct reader readers[READERS] = {0};
    int want[READERS][NAMES];
    fill(&k);
    for (int lists = 0; lists < 30;) {
        uint32_t id = (uint32_t)rng_below(&rng, READERS);
        struct reader *r = &readers[id];
        for (size_t i = 0; i < NAMES && !r->cursor; i++) {
            want[id][i] = kit_has(&k, path_of(i));
        }
        assert_in_range(read_page(&k, r), 1, LISTING_PAGE_BYTES + NAME_LEN + 100);
        if (!r->cursor) {
            assert_memory_equal(r->seen, want[id], sizeof(r->seen));
            *r = (struct reader){.id = id};
            lists++;
        }
        for (uint64_t n = rng_below(&rng, 20); n > 0; n--) {
            flip(&k, rng_below(&rng, NAMES));
        }
    }
    kit_fini(&k);
}

static void a_listing_outlives_its_node(void **state)
{
    (void)state;
    struct kit k;
    struct reader r = {0};
    fill(&k);
    read_page(&k, &r);
    for (size_t i = 0; i < NAMES; i++) {
        flip(&k, i);
    }
    assert_int_equal(kit_remove(&k, "/p", -1), ZK_OK);
    assert_int_equal(kit_create(&k, "/p", "", 0), ZK_OK); // with the same handle
    flip(&k, 0);
    flip(&k, 0);
    while (r.cursor) {
        assert_true(read_page(&k, &r));
    }
    for (size_t i = 0; i < NAMES; i++) {
        assert_int_equal(r.seen[i], 1);
    }
    assert_int_equal(r.stat.num_children, NAMES);
    kit_fini(&k);
}

static void a_listing_belongs_to_its_reader(void **state)
{
    (void)state;
    struct kit k;
    struct reader r;
    fill(&k);
    for (int i = 0; i < LISTINGS_OF_READER_MAX; i++) {
        r = (struct reader){.id = 1};
        read_page(&k, &r);
        assert_true(r.cursor);
    }
    struct reader one_more = {.id = 1}, other = {.id = 2, .cursor = r.cursor};
    assert_true(read_page(&k, &one_more) > (size_t)NAMES * NAME_LEN);
    assert_false(one_more.cursor);
    assert_false(read_page(&k, &other));
    listings_drop(k.t, 2);
    assert_true(read_page(&k, &r));
    listings_drop(k.t, 1);
    assert_false(read_page(&k, &r));
    kit_fini(&k);
}

static void kept_names_have_a_limit(void **state)
{
    (void)state;
    enum { FIT = LIMIT_LIST_BYTES / (NAMES * NAME_LEN - LISTING_PAGE_BYTES), READERS = FIT + 4 };
    struct kit k;
    struct reader readers[READERS] = {0};
    fill(&k);
    for (uint32_t i = 0; i < READERS; i++) {
        readers[i].id = i;
        read_page(&k, &readers[i]);
    }
    for (size_t i = 0; i < NAMES; i++) {
        flip(&k, i);
    }
    int left = 0;
    for (size_t i = 0; i < READERS; i++) {
        left += read_page(&k, &readers[i]) > 0;
    }
    assert_int_equal(left, FIT);
    kit_fini(&k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pages_are_the_children_at_the_first_one),
        cmocka_unit_test(a_listing_outlives_its_node),
        cmocka_unit_test(a_listing_belongs_to_its_reader),
        cmocka_unit_test(kept_names_have_a_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
