// SPDX-License-Identifier: Apache-2.0
//
// A broker finds its problems although nobody asks, and reports each beginning and end once.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/inbound/api/findings.h"
#include "broker/server/parts.h"
#include "test/support/kbroker_rig.h"

struct counts {
    const char *kind; // NULL: any
    int began, ended;
};

static void count(void *counts, const struct kevent *e)
{
    struct counts *n = counts;
    if (!n->kind || slice_eq_str(e->object, n->kind)) {
        n->began += e->kind == KEVENT_finding_began;
        n->ended += e->kind == KEVENT_finding_ended;
    }
}

static void pass_s(struct krig *r, int seconds)
{
    for (int i = 0; i < seconds; i++) {
        krig_pass_ms(r, 1000);
    }
}

static int gauge(const struct krig *r, const char *kind)
{
    struct buf page = {0}, series = {0};
    ktracker_put_metrics(&r->b->handlers.finder->tracker, &(struct prom){.b = &page});
    buf_put_u8(&page, 0);
    buf_fmt(&series, "{kind=\"%s\",} %c", kind, 0);
    const char *at = strstr((const char *)page.p, (const char *)series.p);
    assert_non_null(at);
    int level = at[series.n - 1] - '0';
    buf_fini(&page);
    buf_fini(&series);
    return level;
}

static void test_a_full_disk_begins_and_ends(void **state)
{
    (void)state;
    struct counts n = {0};
    struct krig *r = krig_new("");
    r->b->loop.events = (struct kevent_sink){count, &n};
    krig_topic(r, "t", 1);
    pass_s(r, 1000);
    assert_int_equal(n.began, 0);
    n.kind = "disk_full";
    crashdisk_set_capacity(r->f->disk, crashdisk_used(r->f->disk));
    assert_int_equal(krig_produce(r, krig_connect(r), "t", "v")->error_code,
                     KERR_KAFKA_STORAGE_ERROR);
    pass_s(r, 120);
    assert_int_equal(n.began, 1);
    assert_int_equal(gauge(r, "disk_full"), 2);
    assert_int_equal(gauge(r, "disk_nearly_full"), 2);
    crashdisk_set_capacity(r->f->disk, UINT64_MAX);
    pass_s(r, 30);
    assert_int_equal(gauge(r, "disk_full"), 0);
    assert_int_equal(n.began, 1);
    assert_int_equal(n.ended, 1);
    krig_free(&r);
}

// ---- a finding that the test controls

struct planted {
    const char *kind; // NULL: there is none
    enum kfinding_severity severity;
};

static void find_planted(void *planted, struct kfindings *to)
{
    const struct planted *p = planted;
    if (p->kind) {
        kfindings_add(to, p->kind, p->severity, "planted");
    }
}

static struct krig *rig_with(struct planted *p, struct counts *n)
{
    struct krig *r = krig_new("");
    r->b->loop.events = (struct kevent_sink){count, n};
    r->b->handlers.finder->find_above = find_planted;
    r->b->handlers.finder->owner = p;
    return r;
}

static void test_a_finding_counts_after_its_delay(void **state)
{
    (void)state;
    struct counts n = {0};
    struct planted p = {0};
    struct krig *r = rig_with(&p, &n);
    const struct ktracker *t = &r->b->handlers.finder->tracker;
    for (int i = 0; i < 10; i++) {
        p.kind = i % 2 ? NULL : "broker_cut_off";
        pass_s(r, 40);
        assert_false(ktracker_shows(t, "broker_cut_off"));
    }
    assert_int_equal(n.began + n.ended, 0);
    p.kind = "broker_cut_off";
    pass_s(r, 80);
    assert_int_equal(n.began, 1);
    assert_true(ktracker_shows(t, "broker_cut_off"));
    p.severity = KFINDING_FAILING;
    pass_s(r, 80);
    assert_int_equal(n.began, 2);
    assert_int_equal(gauge(r, "broker_cut_off"), 3);
    krig_free(&r);
}

static void test_a_finding_that_flaps_writes_few_lines(void **state)
{
    (void)state;
    struct counts n = {0};
    struct planted p = {0};
    struct krig *r = rig_with(&p, &n);
    for (int i = 0; i < 100; i++) {
        p.kind = i % 2 ? NULL : "mirror_stopped";
        pass_s(r, 30);
        assert_int_equal(gauge(r, "mirror_stopped"), p.kind != NULL);
    }
    assert_in_range(n.began, 1, 5);
    pass_s(r, 1000);
    assert_int_equal(n.ended, n.began);
    krig_free(&r);
}

static void test_the_bounds_hide_no_kind_and_no_severity(void **state)
{
    (void)state;
    struct kfindings all = {0};
    for (size_t i = 0; i < kfinding_kinds_n; i++) {
        for (int k = 0; k <= 20; k++) {
            kfindings_add(&all, kfinding_kinds[i].name, k < 20 ? KFINDING_NOTICE : KFINDING_FAILING,
                          "%d", k);
        }
    }
    size_t failing = 0;
    for (int32_t i = 0; i < all.n; i++) {
        failing += all.v[i].severity == KFINDING_FAILING;
    }
    assert_int_equal(failing, kfinding_kinds_n);
    arena_fini(&all.mem);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_full_disk_begins_and_ends),
        cmocka_unit_test(test_a_finding_counts_after_its_delay),
        cmocka_unit_test(test_a_finding_that_flaps_writes_few_lines),
        cmocka_unit_test(test_the_bounds_hide_no_kind_and_no_severity),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
