// SPDX-License-Identifier: Apache-2.0
//
// A Metadata request that waits for the creation of a topic.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "test/support/kbroker_rig.h"

static void its_client_may_leave_while_a_broker_is_a_suspect(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    uint32_t conn = krig_connect(r);
    struct metadata_request_topic topic = {.name = SLICE_LIT("new")};
    krig_ask(r, conn, KAPI_metadata, 9, 1,
             &(struct metadata_request){
                 .topics = &topic, .topics_n = 1, .allow_auto_topic_creation = true});
    assert_false(krig_has_answer(r, conn));
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_BROKERS);
    struct kcluster_broker *two = arena_zalloc(&n->mem, 2 * sizeof(*two));
    kbroker_endpoints(r->b, &n->mem, two);
    two[1] = two[0];
    two[1].id++;
    two[1].health.verdict = KEVIDENCE_GONE;
    n->brokers = two;
    n->brokers_n = 2;
    krig_tell(r, n);
    krig_disconnect(r, conn);
    krig_pass_ms(r, 10000);
    krig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(its_client_may_leave_while_a_broker_is_a_suspect),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
