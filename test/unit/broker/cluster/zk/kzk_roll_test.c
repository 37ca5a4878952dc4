// SPDX-License-Identifier: Apache-2.0
//
// How long a starting broker waits for the holder of its id to answer the roll call.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "broker/cluster/zk/source_internal.h"
#include "test/support/client_rig.h"

static void a_pause_of_the_service_is_no_silence_of_the_holder(void **state)
{
    (void)state;
    struct crig *w = crig_new();
    struct arena a = {0};
    char root[] = "";
    struct kzk k = {.zk = crig_client(w, NULL), .root = root};
    const char *paths[] = {"/brokers", "/brokers/ids", "/admin", KZ_REPORTS,
                           kzk_answer_path(&k, &a, 7)};
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
        assert_int_equal(reeve_create(k.zk, paths[i], "0", 1, 0, NULL), REEVE_OK);
    }
    struct reeve_cache_options o = {0};
    assert_int_equal(reeve_cache_new(&k.caches[KZK_ADMIN], k.zk, "/admin", &o), REEVE_OK);
    crig_run(w);
    assert_int_equal(kzk_call(&k, 7, &a), KZK_UNKNOWN);
    crig_advance(w, 4000); // the service holds the read before the next look
    for (int i = 0; i < 5; i++) {
        assert_int_equal(kzk_call(&k, 7, &a), KZK_UNKNOWN);
        crig_advance(w, KZK_RETRY_MS);
    }
    assert_int_equal(kzk_call(&k, 7, &a), KZK_DEAD);
    arena_fini(&a);
    crig_free(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_pause_of_the_service_is_no_silence_of_the_holder),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
