// SPDX-License-Identifier: Apache-2.0
//
// The order of input, timers and turns in an env with several threads. A job that the system holds
// up is rightly overtaken, so the tests of timers count many trials.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/must.h"
#include "os/env_uv.h"

enum { TRIALS = 40, STALL_US = 3000, ALARM_S = 120 };

static struct world {
    struct env *env;
    uint32_t conns[2];
    int peers[2];
    struct env_job job;
    void (*begin_trial)(void), (*on_job)(void);
    int trials, messages, timeouts, jobs, overtaken;
    bool is_closed;
} w;

static void step(void *ctx, const struct env_event *ev)
{
    (void)ctx;
    w.messages += ev->type == ENV_DATA && ev->conn == w.conns[0];
    w.is_closed |= ev->type == ENV_CLOSED;
    if (ev->type == ENV_TIMER) {
        w.overtaken += ++w.timeouts > w.messages;
    } else if (ev->type == ENV_JOB_DONE) {
        w.jobs--;
        if (w.on_job) {
            w.on_job();
        }
    }
}

static bool is_between_trials(void)
{
    return w.messages == w.trials && w.timeouts == w.trials && !w.jobs;
}

static void next_trial(void *ctx)
{
    (void)ctx;
    if (is_between_trials() && w.trials < TRIALS) {
        w.trials++;
        w.begin_trial();
    }
}

static bool stopped(void *ctx)
{
    (void)ctx;
    return w.is_closed || (is_between_trials() && w.trials == TRIALS);
}

static int set_up(void **state)
{
    (void)state;
    w = (struct world){0};
    alarm(ALARM_S);
    must(env_uv_new(LOG_WARN, &w.env) == ERR_OK);
    must(env_uv_use_threads(w.env, 2) == ERR_OK);
    for (int i = 0, fds[2]; i < 2; i++) {
        must(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0);
        w.conns[i] = env_uv_adopt(w.env, fds[0]);
        w.peers[i] = fds[1];
    }
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    env_uv_free(&w.env);
    return close(w.peers[0]) | close(w.peers[1]);
}

static void run_trials(void (*begin_trial)(void))
{
    w.begin_trial = begin_trial;
    env_uv_run(w.env, &(struct env_uv_user){&w, step, next_trial, stopped});
    assert_in_range(w.overtaken, 0, TRIALS * 3 / 4);
}

static void send_byte(void)
{
    struct buf b = {0};
    buf_put_u8(&b, 1);
    w.env->ops->send(w.env, w.conns[0], &b);
    buf_fini(&b);
}

static void take_time(struct env_job *job)
{
    (void)job;
    usleep(400);
}

static void spawn(enum env_work kind)
{
    w.job = (struct env_job){.run = take_time};
    w.jobs++;
    w.env->ops->spawn(w.env, kind, &w.job);
}

// ---- timers

// A message arrives in time, and its timeout passes during the same round.
static void stall(void)
{
    must(write(w.peers[0], "m", 1) == 1);
    w.env->ops->timer(w.env, w.env->ops->clock(w.env));
    usleep(STALL_US);
}

static void send_and_stall(void)
{
    spawn(ENV_WORK_SHORT);
    send_byte();
    stall();
}

static void input_precedes_a_timer_while_its_connection_sends(void **state)
{
    (void)state;
    run_trials(send_and_stall);
}

static void end_poll_and_stall(void)
{
    must(write(w.peers[1], "m", 1) == 1);
    usleep(STALL_US);
    stall();
}

static void spawn_beside_poller(void)
{
    spawn(ENV_WORK_WAIT);
}

static void input_precedes_a_timer_if_the_poll_has_ended_before_it(void **state)
{
    (void)state;
    w.on_job = end_poll_and_stall;
    run_trials(spawn_beside_poller);
}

// ---- turns

static void respond(void *ctx)
{
    (void)ctx;
    if (w.messages && !w.is_closed) {
        w.messages = 0;
        send_byte();
    }
}

// The request fills its memory, so the turn would wait for more.
static void a_request_before_a_half_close_gets_its_turn(void **state)
{
    (void)state;
    uint8_t byte;
    w.env->ops->offer(w.env, w.conns[0], &byte, 1);
    assert_int_equal(write(w.peers[0], "m", 1), 1);
    assert_int_equal(shutdown(w.peers[0], SHUT_WR), 0);
    env_uv_run(w.env, &(struct env_uv_user){&w, step, respond, stopped});
    assert_int_equal(read(w.peers[0], &byte, 1), 1);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(input_precedes_a_timer_while_its_connection_sends),
        TEST(input_precedes_a_timer_if_the_poll_has_ended_before_it),
        TEST(a_request_before_a_half_close_gets_its_turn),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
