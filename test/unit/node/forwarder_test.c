// SPDX-License-Identifier: Apache-2.0
//
// The forwarder by itself: what it is given, and which items of work it puts. Server 1 follows
// server 3; the observers 8 and 9 have come to it.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/forwarder.h"
#include "test/support/fake_env.h"
#include "wire/jute.h"
#include "wire/ops.h"

enum { TICK_MS = 1000, SESSION = 77 };

struct kit {
    struct fake_env *f;
    struct config cfg;
    struct work_queue work;
    struct forwarder f1;
};

static int setup(void **state)
{
    static struct kit kit;
    struct kit *k = *state = &kit;
    *k = (struct kit){.f = fake_env_new(3)};
    k->cfg = (struct config){.tick_ms = TICK_MS, .frame_max = 1000};
    forwarder_init(&k->f1, &k->f->env, &k->cfg, &k->work, 1);
    forwarder_begin(&k->f1, 3, true);
    return 0;
}

static int teardown(void **state)
{
    struct kit *k = *state;
    forwarder_end(&k->f1);
    forwarder_fini(&k->f1);
    work_fini(&k->work);
    fake_env_free(&k->f);
    return 0;
}

static const struct work *expect(struct kit *k, enum work_type type)
{
    const struct work *w = work_take(&k->work);
    assert_non_null(w);
    assert_int_equal(w->type, type);
    return w;
}

static void ask(struct kit *k, int64_t sid, int32_t op, uint64_t tag)
{
    forwarder_request(
        &k->f1, &(struct work){.sid = sid, .session = SESSION, .op = op, .tag = tag, .cxid = 5});
}

static void renew(struct kit *k, int64_t sid, uint64_t tag)
{
    forwarder_renew(&k->f1, &(struct work){.sid = sid, .session = SESSION, .tag = tag});
    assert_int_equal(expect(k, WORK_SEND)->sid, 3);
}

static void syncs_are_answered_in_order(void **state)
{
    struct kit *k = *state;
    uint64_t tag;
    ask(k, 1, OP_SYNC, 4);
    ask(k, 8, OP_SYNC, 0);
    ask(k, 9, OP_SYNC, 0);
    ask(k, 1, OP_SYNC, 6);
    for (int i = 0; i < 4; i++) {
        assert_int_equal(expect(k, WORK_FORWARD)->op, OP_SYNC);
    }
    forwarder_forget(&k->f1, 9);
    assert_true(forwarder_synced(&k->f1, &tag));
    assert_int_equal(tag, 4);
    assert_false(forwarder_synced(&k->f1, &tag));
    assert_int_equal(expect(k, WORK_SEND)->sid, 8);
    assert_false(forwarder_synced(&k->f1, &tag)); // that observer has gone
    assert_true(forwarder_synced(&k->f1, &tag));
    assert_int_equal(tag, 6);
    assert_false(forwarder_synced(&k->f1, &tag)); // nobody has asked
    assert_null(work_take(&k->work));
}

static void who_renewed_last_speaks_for_a_session(void **state)
{
    struct kit *k = *state;
    ask(k, 8, OP_SET_DATA, 0);
    assert_int_equal(expect(k, WORK_FORWARD)->op, OP_SET_DATA);
    renew(k, 8, 0);
    renew(k, 1, 0);
    ask(k, 8, OP_SET_DATA, 0); // was under way
    assert_int_equal(expect(k, WORK_FORWARD)->op, OP_DELETE);
    assert_null(work_take(&k->work));
    fake_env_pass_ms(k->f, 3 * TICK_MS);
    ask(k, 8, OP_SET_DATA, 0); // cannot have been
    assert_int_equal(expect(k, WORK_CUT)->sid, 8);
    assert_int_equal(expect(k, WORK_FORWARD)->op, OP_DELETE);
    renew(k, 9, 0);
    ask(k, 1, OP_SET_DATA, 0);
    assert_int_equal(expect(k, WORK_REFUSE)->err, ZK_SESSIONMOVED);
    assert_int_equal(expect(k, WORK_FORWARD)->op, OP_DELETE);
}

static void an_answer_finds_who_asked(void **state)
{
    struct kit *k = *state;
    struct buf b = {0};
    struct revalidate_answer a = {.session_id = SESSION, .valid = true};
    struct serve_renewal r;
    jute_put_record(&b, &record_revalidate_answer, &a);
    struct zab_packet packet = {.type = QPACKET_REVALIDATE, .zxid = -1, .data = buf_slice(&b)};
    assert_false(forwarder_renewed(&k->f1, &packet, &r));
    renew(k, 8, 0);
    renew(k, 1, 12);
    assert_false(forwarder_renewed(&k->f1, &packet, &r));
    assert_int_equal(expect(k, WORK_SEND)->sid, 8);
    assert_true(forwarder_renewed(&k->f1, &packet, &r));
    assert_int_equal(r.tag, 12);
    assert_true(r.is_alive);
    assert_int_equal(r.zxid, 0);
    buf_fini(&b);
}

int main(void)
{
#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        CASE(syncs_are_answered_in_order),
        CASE(who_renewed_last_speaks_for_a_session),
        CASE(an_answer_finds_who_asked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
