// SPDX-License-Identifier: Apache-2.0
//
// The broker's calls of a bucket, in jobs of env.aside() on a simulated host with a faulty store.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/config/remote.h"
#include "broker/outbound/bucket/bucket.h"
#include "sim/host.h"
#include "sim/store.h"
#include "sim/world.h"

enum { OBJECTS = 5, TIMEOUT_MS = 3000 };

// Writes some objects, reads a part of each, and lists them.
struct transfer {
    struct env_job job; // first
    struct kbucket_call call;
    const char *prefix;
    enum err err;
    int listed;
    bool is_right, is_done;
};

struct rig {
    struct world *w;
    struct host *host;
    struct kbucket *bucket;
};

static bool count(void *ctx, const char *name, uint64_t size)
{
    (void)name;
    (void)size;
    ((struct transfer *)ctx)->listed++;
    return true;
}

static void run(struct env_job *job)
{
    struct transfer *t = (struct transfer *)job;
    t->is_right = true;
    for (int i = 0; i < OBJECTS && !t->err; i++) {
        char name[32];
        uint8_t part[3] = {0};
        snprintf(name, sizeof(name), "%s %d", t->prefix, i);
        t->err = kbucket_put(&t->call, name, SLICE_LIT("abcdef"));
        t->err = t->err ? t->err : kbucket_get_range(&t->call, name, 2, part, sizeof(part));
        t->is_right &= memcmp(part, "cde", sizeof(part)) == 0;
    }
    t->err = t->err ? t->err : kbucket_list(&t->call, t->prefix, count, t);
}

static enum err start(struct host *h)
{
    h->process = h;
    return ERR_OK;
}

static void step(struct host *h, const struct env_event *ev)
{
    (void)h;
    assert_int_equal(ev->type, ENV_JOB_DONE);
    ((struct transfer *)ev->job)->is_done = true;
}

static void turn(struct host *h)
{
    (void)h;
}

static void stay_empty(struct world *w)
{
    (void)w;
}

static int set_up(void **state)
{
    static const struct program program = {.start = start, .step = step, .turn = turn};
    static const struct scenario scenario = {.begin = stay_empty, .end = stay_empty};
    static struct rig r;
    struct options o;
    options_init(&o, 1);
    o.scenario = &scenario;
    r.w = world_new(&o);
    r.host = world_add_host(r.w, &program);
    r.host->store = store_new(r.w);
    r.host->store->s3.page_max = 2;
    assert_true(world_run(r.w));

    struct ksettings set;
    struct buf text = {0}, why = {0};
    buf_fmt(&text, "zookeeper.connect=h0\n" STORE_SETTINGS);
    buf_fmt(&text, "rsm.config.storage.s3.api.call.attempt.timeout=%d\n", TIMEOUT_MS);
    ksettings_init(&set);
    assert_int_equal(ksettings_parse(&set, "server.properties", buf_slice(&text), &why), ERR_OK);
    assert_int_equal(ksettings_finish(&set, &why, &why), ERR_OK);
    r.bucket = kbucket_new(&r.host->env, &set);
    ksettings_fini(&set);
    buf_fini(&text);
    buf_fini(&why);
    *state = &r;
    return 0;
}

static int tear_down(void **state)
{
    struct rig *r = *state;
    kbucket_free(&r->bucket);
    struct store *store = r->host->store;
    world_free(&r->w);
    store_free(&store);
    return 0;
}

static void begin(struct rig *r, struct transfer *t, const char *prefix)
{
    *t = (struct transfer){.job.run = run, .prefix = prefix};
    kbucket_call_init(&t->call, r->bucket);
    r->host->env.ops->aside(&r->host->env, &t->job);
}

static enum err meet(struct rig *r, enum trouble trouble, const char *prefix)
{
    struct transfer t;
    store_trouble(r->host->store, trouble, 600 * SIM_S);
    begin(r, &t, prefix);
    assert_true(world_run(r->w));
    assert_true(t.is_done);
    return t.err;
}

static void jobs_run_side_by_side(void **state)
{
    struct rig *r = *state;
    struct transfer t[2];
    begin(r, &t[0], "a");
    begin(r, &t[1], "b");
    while (!t[0].is_done && !t[1].is_done) {
        assert_true(world_step(r->w));
    }
    assert_true(r->host->store->s3.n > OBJECTS);
    assert_true(world_run(r->w));
    for (int i = 0; i < 2; i++) {
        assert_int_equal(t[i].err, ERR_OK);
        assert_true(t[i].is_right);
        assert_int_equal(t[i].listed, OBJECTS);
    }
}

static void a_refused_write_has_no_effect(void **state)
{
    struct rig *r = *state;
    assert_int_equal(meet(r, TROUBLE_DOWN, "a"), ERR_IO);
    assert_int_equal(meet(r, TROUBLE_HANGING, "a"), ERR_IO);
    assert_true(r->w->now_ns >= TIMEOUT_MS * SIM_MS);
    assert_int_equal(meet(r, TROUBLE_BUSY, "a"), ERR_IO);
    assert_int_equal(meet(r, TROUBLE_DENYING, "a"), ERR_DENIED);
    assert_int_equal(meet(r, TROUBLE_FULL, "a"), ERR_NOSPACE);
    assert_int_not_equal(meet(r, TROUBLE_FLIPPING, "a"), ERR_OK);
    assert_int_equal(r->host->store->s3.n, 0);
}

static void a_failed_job_may_have_written(void **state)
{
    struct rig *r = *state;
    struct s3 *s3 = &r->host->store->s3;
    assert_int_equal(meet(r, TROUBLE_MUTE, "a"), ERR_IO);
    assert_non_null(s3_get(s3, "a 0"));
    assert_int_equal(meet(r, TROUBLE_CUTTING, "b"), ERR_IO);
    assert_non_null(s3_get(s3, "b 0"));
    assert_int_equal(meet(r, TROUBLE_CRASHING, "c"), ERR_IO);
    assert_int_equal(r->host->boots, 2);
    assert_int_equal(meet(r, TROUBLE_LATE, "d"), ERR_IO);
    assert_int_equal(s3->n, 3);
    r->w->now_ns += 60 * SIM_S;
    store_catch_up(r->host->store);
    assert_non_null(s3_get(s3, "d 0"));
}

static void a_hanging_request_can_be_cancelled(void **state)
{
    struct rig *r = *state;
    struct transfer t;
    store_trouble(r->host->store, TROUBLE_HANGING, 600 * SIM_S);
    begin(r, &t, "a");
    assert_true(world_step(r->w));
    t.call.is_cancelled = true;
    assert_true(world_run(r->w));
    assert_int_equal(t.err, ERR_IO);
    assert_true(r->w->now_ns < SIM_S);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(jobs_run_side_by_side), TEST(a_refused_write_has_no_effect),
        TEST(a_failed_job_may_have_written), TEST(a_hanging_request_can_be_cancelled)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
