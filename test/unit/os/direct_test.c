// SPDX-License-Identifier: Apache-2.0
//
// Direct writes of struct env on Linux: what readers see, and their order among the jobs of the log
// lane. The tests are skipped where the kernel or the file system of /tmp has none.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "os/env_uv.h"

enum { ROUNDS = 50 };

static _Alignas(ENV_BLOCK) uint8_t block[ENV_BLOCK];

static struct {
    struct env *env;
    char path[32];
    int cached_fd;
    struct env_write write;
    struct env_job reader;
    uint8_t seen; // by the reader
    struct env_job *ended[2];
    size_t ended_n, awaited;
} w;

static void step(void *ctx, const struct env_event *ev)
{
    (void)ctx;
    assert_int_equal(ev->type, ENV_JOB_DONE);
    assert_true(w.ended_n < w.awaited);
    w.ended[w.ended_n++] = ev->job;
}

static void turn(void *ctx)
{
    (void)ctx;
}

static bool stopped(void *ctx)
{
    (void)ctx;
    return w.ended_n == w.awaited;
}

static void await(size_t events)
{
    w.ended_n = 0;
    w.awaited = events;
    env_uv_run(w.env, &(struct env_uv_user){NULL, step, turn, stopped});
}

static void read_last_byte(struct env_job *job)
{
    (void)job;
    must(pread(w.cached_fd, &w.seen, 1, ENV_BLOCK - 1) == 1);
}

static int setup(void **state)
{
    (void)state;
    memset(&w, 0, sizeof(w));
    snprintf(w.path, sizeof(w.path), "/tmp/reeve-direct-XXXXXX");
    w.cached_fd = mkstemp(w.path);
    memset(block, 0, sizeof(block));
    assert_int_equal(write(w.cached_fd, block, sizeof(block)), sizeof(block));
    w.write = (struct env_write){.fd = -1, .p = block, .n = sizeof(block)};
    w.reader.run = read_last_byte;
    return env_uv_new(LOG_ERROR, &w.env);
}

static int teardown(void **state)
{
    (void)state;
    if (w.env) {
        env_uv_free(&w.env);
    }
    close(w.write.fd);
    close(w.cached_fd);
    return unlink(w.path);
}

static enum err open_direct(unsigned flags)
{
    return w.env->ops->file_open(w.env, w.path, flags | ENV_OPEN_DIRECT, &w.write.fd);
}

static void need_direct(unsigned flags)
{
    env_uv_allow_direct(w.env);
    enum err e = open_direct(flags);
    if (e == ERR_UNSUPPORTED) {
        print_message("this kernel or file system has no direct writes with io_uring\n");
        skip();
    }
    assert_int_equal(e, ERR_OK);
}

static void without_a_ring_no_file_is_direct(void **state)
{
    (void)state;
    assert_int_equal(open_direct(ENV_OPEN_WRITE), ERR_UNSUPPORTED);
}

static void blocking_writes_need_no_ring(void **state)
{
    (void)state;
    enum err e = open_direct(ENV_OPEN_WRITE | ENV_OPEN_BLOCKING);
    close(w.write.fd);
    need_direct(ENV_OPEN_WRITE);
    assert_int_equal(e, ERR_OK);
}

// Each round leaves the block in the page cache for the next one.
static void a_later_job_waits_and_reads_the_new_bytes(void **state)
{
    (void)state;
    need_direct(ENV_OPEN_WRITE);
    for (int round = 1; round <= ROUNDS; round++) {
        memset(block, round, sizeof(block));
        assert_true(w.env->ops->write_direct(w.env, &w.write));
        w.env->ops->job(w.env, ENV_LANE_LOG, &w.reader);
        await(2);
        assert_ptr_equal(w.ended[0], &w.write.job);
        assert_int_equal(w.write.err, ERR_OK);
        assert_int_equal(w.seen, round);
    }
}

static void a_write_does_not_overtake_a_job(void **state)
{
    (void)state;
    need_direct(ENV_OPEN_WRITE);
    w.env->ops->job(w.env, ENV_LANE_LOG, &w.reader);
    assert_false(w.env->ops->write_direct(w.env, &w.write));
    await(1);
    assert_true(w.env->ops->write_direct(w.env, &w.write));
    await(1);
}

static void an_error_is_reported(void **state)
{
    (void)state;
    need_direct(ENV_OPEN_READ);
    assert_true(w.env->ops->write_direct(w.env, &w.write));
    await(1);
    assert_int_equal(w.write.err, ERR_IO);
}

static void the_end_waits_for_a_write_and_its_followers(void **state)
{
    (void)state;
    need_direct(ENV_OPEN_WRITE);
    memset(block, 7, sizeof(block));
    assert_true(w.env->ops->write_direct(w.env, &w.write));
    w.env->ops->job(w.env, ENV_LANE_LOG, &w.reader);
    env_uv_free(&w.env);
    assert_int_equal(w.seen, 7);
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(without_a_ring_no_file_is_direct),
        T(blocking_writes_need_no_ring),
        T(a_later_job_waits_and_reads_the_new_bytes),
        T(a_write_does_not_overtake_a_job),
        T(an_error_is_reported),
        T(the_end_waits_for_a_write_and_its_followers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
