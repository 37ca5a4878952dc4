// SPDX-License-Identifier: Apache-2.0
//
// Whether a source whose probe is late counts as busy.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/cluster/zk/source_internal.h"
#include "test/support/client_rig.h"

// The client runs only inside the rig's calls, and its thread is that of the test.
static void test_responses_and_computation_are_progress(void **state)
{
    (void)state;
    struct crig *w = crig_new();
    struct kzk k = {.zk = crig_client(w, NULL)};
    for (int i = 0; i < 2; i++) {
        crig_advance(w, 10);
        assert_int_equal(reeve_exists(k.zk, "/", NULL, NULL), REEVE_OK);
        assert_true(kzk_is_busy(&k));
        assert_false(kzk_is_busy(&k)); // it is behind, and shows no CPU time
    }
    kzk_progress_begin(&k);
    assert_true(kzk_is_busy(&k));
    crig_run(w);
    assert_false(kzk_is_busy(&k)); // it only waits for the service
    crig_free(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_responses_and_computation_are_progress),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
