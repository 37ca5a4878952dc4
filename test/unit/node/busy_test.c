// SPDX-License-Identifier: Apache-2.0
//
// A leader whose step takes long: what its follower hears, and what its log says.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "test/support/node_rig.h"
#include "test/support/serve_rig.h"
#include "wire/ops.h"

enum { SUSPICION_MS = 500, READING_MS = 10, NODES = 10000 };

static const struct env_ops *fake;
static struct mono now, sent_at;
static uint32_t follower;
static int64_t silence_ms;

static struct mono running_clock(struct env *env)
{
    (void)env;
    now = mono_add_ms(now, READING_MS);
    int64_t ms = mono_diff_ms(now, sent_at);
    silence_ms = ms > silence_ms ? ms : silence_ms;
    return now;
}

static size_t timed_send(struct env *env, uint32_t conn, struct buf *b)
{
    sent_at = conn == follower ? now : sent_at;
    return fake->send(env, conn, b);
}

static void acknowledge(struct nrig *r)
{
    for (struct qpacket k; nrig_next(r, follower, &k);) {
        if (k.type == QPACKET_PROPOSAL) {
            nrig_send(r, follower, QPACKET_ACK, k.zxid, SLICE_NULL);
        }
    }
}

static void the_end_of_a_large_session_is_no_silence(void **state)
{
    (void)state;
    struct nrig *r = nrig_new(1, 3, 0, "suspicionTimeout=500\nsyncLimit=50\n");
    struct buf b = {0};
    follower = nrig_lead(r, 2);
    lease_on_join(&r->n->lease, 2, SUSPICION_MS);
    lease_open(&r->n->lease, 2);
    uint32_t client = nrig_client(r, 4000);
    for (int i = 1; i <= NODES; i++) {
        rig_put_create(&b, i, OP_CREATE, "/e", SLICE_LIT(""), 3);
        if (i % 100 == 0) {
            nrig_put(r, client, buf_slice(&b));
            buf_clear(&b);
            acknowledge(r);
        }
    }
    assert_int_equal(tree_ephemeral_count(node_tree(r->n)), NODES);

    fake = r->f->env.ops;
    struct env_ops ops = *fake;
    ops.clock = running_clock;
    ops.send = timed_send;
    r->f->env.ops = &ops;
    now = sent_at = r->f->env.now;
    rig_put_head(&b, 1, OP_CLOSE_SESSION);
    nrig_put(r, client, buf_slice(&b));
    acknowledge(r);
    r->f->env.ops = fake;
    assert_int_equal(tree_ephemeral_count(node_tree(r->n)), 0);
    assert_true(mono_diff_ms(now, r->f->env.now) > 2 * SUSPICION_MS);
    assert_in_range(silence_ms, 0, SUSPICION_MS / 2);

    fake_env_pass_ms(r->f, mono_diff_ms(now, r->f->env.now));
    nrig_go(r);
    assert_true(fake_env_logged(r->f, "this server was busy"));
    assert_false(fake_env_logged(r->f, "did not run"));
    buf_fini(&b);
    nrig_free(&r);
}

// The follower answers each ping, and its leases after this delay, but logs nothing.
static int64_t ms_until_dropped(int64_t delay_ms)
{
    struct nrig *r = nrig_new(1, 3, 0, "suspicionTimeout=500\ntickTime=200\nsyncLimit=5\n");
    follower = nrig_lead(r, 2);
    lease_on_join(&r->n->lease, 2, SUSPICION_MS);
    lease_open(&r->n->lease, 2);
    (void)nrig_client(r, 4000);
    int64_t ms = 0;
    for (; !fake_env_logged(r->f, "no ACK") && ms < 5000; ms += 50) {
        struct lease_reply reply = {.echo_ns = mono_add_ms(r->f->env.now, -delay_ms).ns};
        (void)lease_on_reply(&r->n->lease, 2, &reply, r->f->env.now);
        nrig_send(r, follower, QPACKET_PING, 0, SLICE_LIT(""));
        nrig_pass(r, 50);
    }
    nrig_free(&r);
    return ms;
}

static void an_overloaded_follower_has_more_time_for_an_ack(void **state)
{
    (void)state;
    assert_in_range(ms_until_dropped(0), 1000, 1100);
    assert_in_range(ms_until_dropped(SUSPICION_MS / 2), 3000, 3100);
}

// Lets a write of the log take two seconds.
static bool blames_the_disk(bool server_runs)
{
    struct nrig *r = nrig_new(1, 3, 0, "syncLimit=50\n");
    (void)nrig_lead(r, 2);
    r->hold_jobs = true;
    (void)nrig_client(r, 4000);
    if (server_runs) {
        nrig_pass(r, 2000);
    } else {
        fake_env_pass_ms(r->f, 2000);
    }
    r->hold_jobs = false;
    nrig_go(r);
    assert_int_equal(fake_env_logged(r->f, "did not run"), !server_runs);
    bool blames = fake_env_logged(r->f, "faster disk");
    nrig_free(&r);
    return blames;
}

static void the_disk_is_blamed_only_for_its_own_time(void **state)
{
    (void)state;
    assert_true(blames_the_disk(true));
    assert_false(blames_the_disk(false));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_end_of_a_large_session_is_no_silence),
        cmocka_unit_test(an_overloaded_follower_has_more_time_for_an_ack),
        cmocka_unit_test(the_disk_is_blamed_only_for_its_own_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
