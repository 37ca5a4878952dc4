// SPDX-License-Identifier: Apache-2.0
//
// ClickHouse Keeper's writes, as the ordinary changes that they become: alone, in a multi, and on
// top of changes that are not applied yet.
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "test/support/tree_kit.h"
#include "wire/jute.h"

static int setup(void **state)
{
    struct kit *k = malloc(sizeof(*k));
    kit_init(k);
    kit_ready(k);
    kit_create(k, "/t", "data", 0);
    *state = k;
    return 0;
}

// prep must have predicted what apply did.
static int teardown(void **state)
{
    struct kit *k = *state;
    kit_apply_all(k);
    assert_int_equal(tree_digest_mismatches(k->t), 0);
    assert_int_equal(pending_count(k->p), 0);
    tree_check(k->t);
    kit_fini(k);
    free(k);
    return 0;
}

static void remove_body(struct kit *k, const char *path, int32_t limit)
{
    struct remove_recursive_request r = {slice_str(path), limit};
    jute_put_record(&k->body, &record_remove_recursive_request, &r);
}

static enum zkerr remove_all(struct kit *k, const char *path, int32_t limit)
{
    kit_reset_body(k);
    remove_body(k, path, limit);
    return kit_do(k, 1, OP_REMOVE_RECURSIVE);
}

static void a_subtree_goes_as_a_whole(void **state)
{
    struct kit *k = *state;
    kit_create(k, "/t/a", NULL, 0);
    kit_create(k, "/t/a/b", NULL, 0);
    kit_create(k, "/t/c", NULL, 1);
    kit_create(k, "/tt", NULL, 0);
    assert_int_equal(remove_all(k, "/t", 3), ZK_NOTEMPTY);
    assert_int_equal(remove_all(k, "/none", 3), ZK_NONODE);
    assert_int_equal(remove_all(k, "/zookeeper", 100), ZK_BADARGUMENTS);
    assert_int_equal(remove_all(k, "/", 100), ZK_BADARGUMENTS);
    assert_true(kit_has(k, "/t/a/b"));
    assert_int_equal(remove_all(k, "/t", 4), ZK_OK);
    assert_int_equal(k->out.result.parts_n, 5); // a check, which has the number, and four deletes
    assert_false(kit_has(k, "/t"));
    assert_true(kit_has(k, "/tt"));
}

static void nodes_that_are_not_applied_yet_go_too(void **state)
{
    struct kit *k = *state;
    kit_create(k, "/t/old", NULL, 0);
    kit_delete_body(k, "/t/old", -1);
    kit_prep(k, 1, OP_DELETE);
    kit_create_body(k, "/t/new", NULL, 0);
    kit_prep(k, 1, OP_CREATE);
    kit_set_data_body(k, "/t/new", "1", -1);
    kit_prep(k, 1, OP_SET_DATA);
    kit_create_body(k, "/t/new/er", NULL, 0);
    kit_prep(k, 1, OP_CREATE);
    kit_reset_body(k);
    remove_body(k, "/t", 2);
    assert_int_equal(kit_prep(k, 1, OP_REMOVE_RECURSIVE), ZK_NOTEMPTY);
    kit_reset_body(k);
    remove_body(k, "/t", 3);
    assert_int_equal(kit_prep(k, 1, OP_REMOVE_RECURSIVE), ZK_OK);
    kit_apply_all(k);
    assert_false(kit_has(k, "/t"));
}

static void what_may_not_be_deleted_keeps_everything(void **state)
{
    struct kit *k = *state;
    struct acl no_delete[] = {{PERM_READ | PERM_CREATE, {SLICE_LIT("world"), SLICE_LIT("anyone")}}};
    struct acl_vec list = {no_delete, 1};
    kit_create_acl_body(k, "/t/kept", &list, 0);
    kit_do(k, 1, OP_CREATE);
    kit_create(k, "/t/kept/child", NULL, 0);
    char *before = kit_picture(k->t);
    assert_int_equal(remove_all(k, "/t", 100), ZK_NOAUTH);
    char *after = kit_picture(k->t);
    assert_string_equal(before, after);
    free(before);
    free(after);
}

static void changes_without_effect_succeed(void **state)
{
    struct kit *k = *state;
    kit_create(k, "/t/a", NULL, 0);
    kit_create_body(k, "/t", "other", 0);
    assert_int_equal(kit_do(k, 1, OP_CREATE_IF_NOT_EXISTS), ZK_OK);
    assert_string_equal(kit_data(k, "/t"), "data");
    kit_create_body(k, "/u", "new", 0);
    assert_int_equal(kit_do(k, 1, OP_CREATE_IF_NOT_EXISTS), ZK_OK);
    assert_string_equal(kit_data(k, "/u"), "new");
    kit_create_body(k, "/none/x", "", 0);
    assert_int_equal(kit_do(k, 1, OP_CREATE_IF_NOT_EXISTS), ZK_NONODE);
    static const struct {
        const char *path;
        int32_t version;
    } kept[] = {{"/t", -1}, {"/t/a", 7}, {"/none", -1}};
    for (size_t i = 0; i < sizeof(kept) / sizeof(kept[0]); i++) {
        kit_delete_body(k, kept[i].path, kept[i].version);
        assert_int_equal(kit_do(k, 1, OP_TRY_REMOVE), ZK_OK);
    }
    assert_true(kit_has(k, "/t/a"));
    kit_delete_body(k, "/t/a", 0);
    assert_int_equal(kit_do(k, 1, OP_TRY_REMOVE), ZK_OK);
    assert_false(kit_has(k, "/t/a"));
}

static enum zkerr check_stat(struct kit *k, struct check_stat_request r)
{
    kit_reset_body(k);
    r.path = SLICE_LIT("/t");
    jute_put_record(&k->body, &record_check_stat_request, &r);
    return kit_do(k, 1, OP_CHECK_STAT);
}

static void checks(void **state)
{
    struct kit *k = *state;
    kit_create(k, "/t/a", NULL, 0);
    kit_check_body(k, "/none", -1);
    assert_int_equal(kit_do(k, 1, OP_CHECK_NOT_EXISTS), ZK_OK);
    kit_check_body(k, "/t", -1);
    assert_int_equal(kit_do(k, 1, OP_CHECK_NOT_EXISTS), ZK_NODEEXISTS);
    kit_check_body(k, "/t", 3); // it exists, but not in this version
    assert_int_equal(kit_do(k, 1, OP_CHECK_NOT_EXISTS), ZK_OK);

    struct node_stat s = kit_stat(k, "/t");
    struct check_stat_request same = {
        SLICE_NULL, 0,          s.czxid,    s.mzxid,           s.ctime,       s.mtime,
        s.version,  s.cversion, s.aversion, s.ephemeral_owner, s.data_length, s.num_children,
        s.pzxid};
    assert_int_equal(check_stat(k, same), ZK_OK);
    same.num_children = -1;
    assert_int_equal(check_stat(k, same), ZK_OK);
    same.num_children = 2;
    assert_int_equal(check_stat(k, same), ZK_BADVERSION);
}

static void they_are_all_or_nothing_in_a_multi(void **state)
{
    struct kit *k = *state;
    kit_create(k, "/t/a", NULL, 0);
    char *before = kit_picture(k->t);
    for (int32_t good = 0; good < 2; good++) { // the first time the last check fails
        kit_multi_begin(k);
        kit_multi_part(k, OP_REMOVE_RECURSIVE);
        remove_body(k, "/t", 10);
        kit_multi_part(k, OP_CREATE_IF_NOT_EXISTS);
        kit_create_body(k, "/t", "again", 0);
        kit_multi_part(k, OP_CHECK);
        kit_check_body(k, "/t", 1 - good);
        kit_multi_end(k);
        assert_int_equal(kit_do(k, 1, OP_MULTI), ZK_OK);
        if (!good) { // each operation has one result
            assert_int_equal(k->out.result.parts_n, 3);
            assert_int_equal(k->out.result.parts[2].err, ZK_BADVERSION);
            char *after = kit_picture(k->t);
            assert_string_equal(before, after);
            free(after);
        }
    }
    assert_int_equal(k->out.result.parts_n, 5);
    assert_string_equal(kit_data(k, "/t"), "again");
    assert_false(kit_has(k, "/t/a"));
    free(before);
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(a_subtree_goes_as_a_whole),
        T(nodes_that_are_not_applied_yet_go_too),
        T(what_may_not_be_deleted_keeps_everything),
        T(changes_without_effect_succeed),
        T(checks),
        T(they_are_all_or_nothing_in_a_multi),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
