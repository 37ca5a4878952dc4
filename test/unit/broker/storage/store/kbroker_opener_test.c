// SPDX-License-Identifier: Apache-2.0
//
// What it costs to open many logs, and where new ones are placed.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/server/parts.h"
#include "test/support/kbroker_rig.h"

enum { LOGS = 30 };

static struct env_ops plain;
static size_t listings, widest, makings;

static enum err count_listing(struct env *e, const char *dir,
                              void (*each)(void *ctx, const char *name, uint64_t size), void *ctx)
{
    listings++;
    return plain.list(e, dir, each, ctx);
}

static void note_width(struct env *e, size_t n, void (*each)(void *ctx, size_t i), void *ctx)
{
    widest = n > widest ? n : widest;
    plain.fan_out(e, n, each, ctx);
}

static enum err count_making(struct env *e, const char *parent, struct slice names)
{
    makings++;
    return strcmp(parent, "/bad") == 0 ? ERR_IO : plain.make_dirs(e, parent, names);
}

static void new_folders_share_a_sync_and_its_failure(void **state)
{
    (void)state;
    struct krig *r = krig_new("log.dirs=/good,/bad");
    plain = r->f->ops;
    r->f->ops.make_dirs = count_making;
    krig_topic(r, "t", LOGS);
    assert_int_equal(makings, 2);
    assert_int_equal(r->b->store.logs_n, LOGS / 2);
    assert_true(r->b->store.opener.dirs_used[1] == 0);
    krig_free(&r);
}

static void logs_are_recovered_together_and_listed_once(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    krig_topic(r, "t", LOGS);
    krig_crash(r, false);
    plain = r->f->ops;
    r->f->ops.list = count_listing;
    r->f->ops.fan_out = note_width;
    krig_topic(r, "t", LOGS);
    assert_int_equal(r->b->store.logs_n, LOGS);
    assert_int_equal(listings, LOGS);
    assert_int_equal(widest, LOGS);
    krig_free(&r);
}

static void the_new_logs_of_a_group_alternate_between_the_directories(void **state)
{
    (void)state;
    struct krig *r = krig_new("log.dirs=/a,/b,/c");
    krig_topic(r, "t", LOGS);
    for (int32_t i = 0; i < LOGS; i++) {
        size_t dir = kreplica_get(&r->b->replicas, SLICE_LIT("t"), i)->log.dir;
        assert_int_equal(dir, i % 3);
    }
    krig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(new_folders_share_a_sync_and_its_failure),
        cmocka_unit_test(logs_are_recovered_together_and_listed_once),
        cmocka_unit_test(the_new_logs_of_a_group_alternate_between_the_directories),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
