// SPDX-License-Identifier: Apache-2.0
//
// The queue of work: its order, and what items point to.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/work.h"
#include "wire/ops.h"

static void what_follows_an_item_comes_after_those_that_wait(void **state)
{
    (void)state;
    struct work_queue q = {0};
    const struct work *w;
    int64_t seen = 0;
    work_put(&q, (struct work){.type = WORK_TOUCH, .session = 1});
    work_add(&q, WORK_TOUCH)->session = 2;
    work_put(&q, (struct work){.type = WORK_TOUCH, .session = 3});
    work_add(&q, WORK_TOUCH)->session = 4;
    while ((w = work_take(&q)) != NULL) {
        seen = seen * 10 + w->session;
        if (w->session < 5) {
            work_put(&q, (struct work){.type = WORK_TOUCH, .session = w->session + 4});
        }
    }
    assert_int_equal(seen, 12345678);
    assert_null(work_take(&q));
    work_fini(&q);
}

static void a_transaction_is_held_until_the_queue_is_empty(void **state)
{
    (void)state;
    struct work_queue q = {0};
    struct blob *txn = blob_new(SLICE_LIT("txn"));
    work_hold(&q, blob_ref(txn));
    work_put(&q, (struct work){.type = WORK_SERVE});
    assert_non_null(work_take(&q));
    assert_int_equal(txn->refs, 2);
    assert_null(work_take(&q));
    assert_int_equal(txn->refs, 1);
    work_hold(&q, blob_ref(txn)); // with a packet that turned out to be malformed
    work_fini(&q);
    assert_int_equal(txn->refs, 1);
    blob_unref(&txn);
}

static void packets_of_learners_become_requests(void **state)
{
    (void)state;
    struct work_queue q = {0};
    struct buf b = {0};
    struct qpacket_reader reader;
    struct qpacket k;
    size_t used;
    struct learner_request req = {7, 5, OP_SYNC};
    struct id_vec none = {NULL, -1};
    qpacket_put_request(&b, &req, SLICE_LIT("/path"), &none);
    qpacket_reader_init(&reader, 100);
    assert_int_equal(qpacket_next(&reader, buf_slice(&b), &q.arena, &k, &used), ERR_OK);
    work_put_ask(
        &q, 2,
        &(struct zab_packet){.type = QPACKET_REQUEST, .data = k.data, .authinfo = &k.authinfo});
    buf_clear(&b);
    qpacket_put_touch(&b, 8, 4000);
    work_put_ask(&q, 3, &(struct zab_packet){.type = QPACKET_REVALIDATE, .data = buf_slice(&b)});
    work_put_ask(&q, 3, &(struct zab_packet){.type = QPACKET_REVALIDATE, .data = SLICE_LIT("?")});

    const struct work *w = work_take(&q);
    assert_int_equal(w->type, WORK_REQUEST);
    assert_int_equal(w->sid, 2);
    assert_int_equal(w->session, 7);
    assert_int_equal(w->op, OP_SYNC);
    assert_null(w->auth);
    w = work_take(&q);
    assert_int_equal(w->type, WORK_RENEW);
    assert_int_equal(w->sid, 3);
    assert_int_equal(w->timeout_ms, 4000);
    assert_null(work_take(&q)); // the last packet says nothing
    buf_fini(&b);
    work_fini(&q);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_follows_an_item_comes_after_those_that_wait),
        cmocka_unit_test(a_transaction_is_held_until_the_queue_is_empty),
        cmocka_unit_test(packets_of_learners_become_requests),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
