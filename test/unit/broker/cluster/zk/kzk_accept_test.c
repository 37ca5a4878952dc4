// SPDX-License-Identifier: Apache-2.0
//
// What the acceptance of old metadata does with the block of producer ids.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "broker/cluster/zk/source_internal.h"
#include "broker/cluster/znodes/znodes.h"
#include "test/support/client_rig.h"

// -1: brokers give out no ids.
static int64_t next_id_after(const char *block)
{
    struct crig *w = crig_new();
    struct env env = {0};
    char root[] = "";
    struct kzk k = {.env = &env, .zk = crig_client(w, NULL), .root = root};
    const char *paths[] = {KZ_CLUSTER, KZ_ADMIN, KZ_GENERATIONS};
    for (size_t i = 0; i < sizeof(paths) / sizeof(*paths); i++) {
        assert_int_equal(reeve_create(k.zk, paths[i], NULL, 0, 0, NULL), REEVE_OK);
    }
    assert_int_equal(reeve_create(k.zk, KZ_PRODUCER_IDS, block, strlen(block), 0, NULL), REEVE_OK);
    assert_int_equal(kzk_accept_old(&k, 0), ERR_OK);
    struct reeve_result r;
    assert_int_equal(reeve_get(k.zk, KZ_PRODUCER_IDS, NULL, &r), REEVE_OK);
    int64_t next = kznode_get_producer_ids(slice_of(r.data, r.data_len));
    reeve_result_fini(&r);
    crig_free(&w);
    return next;
}

static void no_producer_id_is_given_out_again(void **state)
{
    (void)state;
    assert_int_equal(next_id_after(""), 10000001000);
    assert_int_equal(next_id_after("{\"block_end\":\"90000000999\"}"), 100000002000);
    assert_int_equal(next_id_after("{\"block_end\":\"90000000999\""), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(no_producer_id_is_given_out_again)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
