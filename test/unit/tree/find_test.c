// SPDX-License-Identifier: Apache-2.0
//
// tree_find_all() must give what tree_find() gives, whichever paths stand together.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/rng.h"
#include "test/support/tree_kit.h"

static const char *const existing[] = {"/a",   "/ab",   "/b",     "/a/a",
                                       "/a/b", "/ab/a", "/a/b/a", "/a/b/b"};
static const char *const others[] = {NULL,   "",     "/",    "//",    "//a",   "a",
                                     "a/b",  "/a/",  "/a//", "/a//b", "/a/b/", "/a/c",
                                     "/c/a", "/c/b", "/aba", "/c"};
enum {
    EXISTING = sizeof(existing) / sizeof(existing[0]),
    OTHERS = sizeof(others) / sizeof(others[0])
};

static struct slice any_path(struct rng *rng)
{
    size_t i = rng_below(rng, EXISTING + OTHERS);
    const char *path = i < EXISTING ? existing[i] : others[i - EXISTING];
    return path ? slice_str(path) : SLICE_NULL;
}

static void paths_together_are_found_as_each_alone(void **state)
{
    (void)state;
    struct kit k;
    kit_init(&k);
    kit_ready(&k);
    for (size_t i = 0; i < EXISTING; i++) {
        assert_int_equal(kit_create(&k, existing[i], "data", 0), ZK_OK);
    }
    struct rng rng = {1};
    for (size_t round = 0; round < 2000; round++) {
        struct slice paths[TREE_FIND_MAX];
        uint32_t nodes[TREE_FIND_MAX];
        size_t n = round % (TREE_FIND_MAX + 1);
        for (size_t i = 0; i < n; i++) {
            paths[i] = any_path(&rng);
        }
        tree_find_all(k.t, paths, n, nodes);
        for (size_t i = 0; i < n; i++) {
            assert_int_equal(nodes[i], tree_find(k.t, paths[i]));
        }
    }
    kit_fini(&k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(paths_together_are_found_as_each_alone)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
