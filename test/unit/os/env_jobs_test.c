// SPDX-License-Identifier: Apache-2.0
//
// The timer, the jobs and the messages of struct env on Linux.
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/resource.h>

#include <cmocka.h>

#include "os/env_uv.h"
#include "os/os.h"

struct world {
    struct env *env;
    bool in_step, stop;
    struct mono timer_want;
    unsigned timers;
    uint32_t job_next[ENV_LANES];
    unsigned jobs_done;
};

static struct world w;

struct order_job {
    struct env_job job;
    enum env_lane lane;
    uint32_t number;
    pthread_t ran_on;
    int nice;
};

enum { JOBS = 500 };
static struct order_job jobs[ENV_LANES][JOBS];

static void run_order(struct env_job *job)
{
    struct order_job *j = (struct order_job *)job;
    j->ran_on = pthread_self();
    j->nice = getpriority(PRIO_PROCESS, 0);
}

static struct env_job messages[JOBS];
static size_t messages_got;

static void on_message(const struct env_event *ev)
{
    assert_ptr_equal(ev->job, &messages[messages_got]);
    assert_ptr_equal(ev->job->env, w.env);
    w.stop = ++messages_got == JOBS;
}

static void on_job_done(const struct env_event *ev)
{
    if (ev->job->owner == messages) {
        on_message(ev);
        return;
    }
    const struct order_job *j = (const struct order_job *)ev->job;
    assert_ptr_equal(ev->job->owner, &w);
    assert_ptr_equal(ev->job->env, w.env);
    assert_int_equal(j->number, w.job_next[j->lane]++);
    assert_false(pthread_equal(j->ran_on, pthread_self()));
    assert_true(pthread_equal(j->ran_on, jobs[j->lane][0].ran_on));
    if (++w.jobs_done == ENV_LANES * JOBS) {
        w.stop = true;
    }
}

static void step(void *ctx, const struct env_event *ev)
{
    assert_ptr_equal(ctx, &w);
    assert_false(w.in_step); // never called from inside a call
    w.in_step = true;
    if (ev->type == ENV_TIMER) {
        assert_true(ev->now.ns >= w.timer_want.ns);
        w.timers++;
        w.stop = true;
    } else {
        assert_int_equal(ev->type, ENV_JOB_DONE);
        on_job_done(ev);
    }
    w.in_step = false;
}

static void turn(void *ctx)
{
    assert_ptr_equal(ctx, &w);
}

static bool stopped(void *ctx)
{
    (void)ctx;
    return w.stop;
}

static int setup(void **state)
{
    (void)state;
    w = (struct world){0};
    return env_uv_new(LOG_WARN, &w.env);
}

static int teardown(void **state)
{
    (void)state;
    env_uv_free(&w.env);
    return 0;
}

static void test_timer(void **state)
{
    (void)state;
    struct mono now = w.env->now;
    w.env->ops->timer(w.env, mono_add_ms(now, 3));
    w.env->ops->timer(w.env, mono_add_ms(now, 60000));
    w.env->ops->timer(w.env, mono_add_ms(now, 20)); // only the last call counts
    w.timer_want = mono_add_ms(now, 20);
    env_uv_run(w.env, &(struct env_uv_user){&w, step, turn, stopped});
    assert_int_equal(w.timers, 1);
    assert_in_range(mono_diff_ms(w.env->now, now), 20, 5000);
}

// Clients see this time, in LogAppendTime for example, and compare it with their own.
static void test_the_wall_clock_does_not_lag(void **state)
{
    (void)state;
    for (int i = 0; i < 100000; i++) {
        struct timespec before;
        clock_gettime(CLOCK_REALTIME, &before);
        env_uv_refresh_clock(env_uv_of(w.env));
        assert_true(w.env->wall.ms >= before.tv_sec * 1000LL + before.tv_nsec / 1000000);
    }
}

static void test_jobs_in_order(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < JOBS; i++) {
        for (int lane = 0; lane < ENV_LANES; lane++) {
            jobs[lane][i] = (struct order_job){
                .job = {.run = run_order, .owner = &w}, .lane = (enum env_lane)lane, .number = i};
            w.env->ops->job(w.env, (enum env_lane)lane, &jobs[lane][i].job);
        }
    }
    env_uv_run(w.env, &(struct env_uv_user){&w, step, turn, stopped});
    assert_int_equal(w.jobs_done, ENV_LANES * JOBS);
    assert_false(pthread_equal(jobs[0][0].ran_on, jobs[1][0].ran_on));
}

static void test_lanes_have_normal_priority(void **state)
{
    test_jobs_in_order(state);
    for (int lane = 0; lane < ENV_LANES; lane++) {
        assert_int_equal(jobs[lane][0].nice, getpriority(PRIO_PROCESS, 0));
    }
}

static void test_lowered_background(void **state)
{
    env_uv_lower_background(w.env);
    test_jobs_in_order(state);
    assert_true(jobs[ENV_LANE_BACKGROUND][0].nice >= 15);
    assert_int_equal(jobs[ENV_LANE_LOG][0].nice, getpriority(PRIO_PROCESS, 0));
}

static void *post_messages(void *arg)
{
    for (size_t i = 0; i < JOBS; i++) {
        messages[i].owner = messages; // without `run`: it is only delivered as an event
        w.env->ops->post(w.env, &messages[i]);
    }
    return arg;
}

static void test_messages_of_another_thread(void **state)
{
    (void)state;
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, post_messages, NULL), 0);
    env_uv_run(w.env, &(struct env_uv_user){&w, step, turn, stopped});
    pthread_join(thread, NULL);
    assert_int_equal(messages_got, JOBS);
}

int main(void)
{
#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        CASE(test_timer),
        CASE(test_the_wall_clock_does_not_lag),
        CASE(test_jobs_in_order),
        CASE(test_lanes_have_normal_priority),
        CASE(test_lowered_background),
        CASE(test_messages_of_another_thread),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
