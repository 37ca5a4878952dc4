// SPDX-License-Identifier: Apache-2.0
//
// What recipes are made of: paths, sequence numbers, objects, messages, timers and parents.
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "recipes/kit.h"
#include "test/support/client_rig.h"
#include "tree/node.h"

struct thing {
    struct kit_object o;
    struct kit_timer timer;
    int done, closed, fired, sessions;
    enum reeve_error e;
};

static int finished;

static void on_session(struct kit_object *o, const struct reeve_session *s)
{
    (void)s;
    ((struct thing *)o)->sessions++;
}

static void on_close(struct kit_object *o)
{
    struct thing *t = (struct thing *)o;
    t->closed++;
    kit_cancel(&t->timer);
}

static void fini(struct kit_object *o)
{
    (void)o;
    finished++;
}

static const struct kit_class thing_class = {sizeof(struct thing), on_session, on_close, fini,
                                             NULL};

static void on_done(struct kit_object *o, void *arg, enum reeve_error e)
{
    struct thing *t = (struct thing *)o;
    assert_ptr_equal(arg, &thing_class);
    t->done++;
    t->e = e;
}

static struct thing *make(struct reeve *zk)
{
    struct kit_object *o;
    assert_int_equal(kit_new(zk, &thing_class, &o), REEVE_OK);
    assert_int_equal(kit_open(o), REEVE_OK);
    finished = 0;
    return (struct thing *)o;
}

// ---- without a server ---------------------------------------------------------------------------

static void paths_and_names(void **state)
{
    (void)state;
    assert_true(kit_path_ok("/"));
    assert_true(kit_path_ok("/a/b.c/..d"));
    const char *bad[] = {"", "a", "/a/", "//", "/a//b", "/.", "/a/../b", "/a/.."};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        assert_false(kit_path_ok(bad[i]));
    }
    assert_false(kit_path_ok(NULL));
    assert_true(kit_name_ok("a.b"));
    assert_false(kit_name_ok(""));
    assert_false(kit_name_ok("a/b"));
    assert_false(kit_name_ok(".."));
    assert_string_equal(kit_name("/a/b"), "b");
    assert_string_equal(kit_name("b"), "b");
}

static void numbers_of_sequences(void **state)
{
    (void)state;
    int32_t n;
    assert_true(kit_seq("_c_0-lock-0000000012", "lock-", &n));
    assert_int_equal(n, 12);
    assert_true(kit_seq("lock-lock-2147483647", "lock-", &n));
    assert_int_equal(n, INT32_MAX);
    assert_true(kit_seq("x__lock__-2147483648", "__lock__", &n));
    assert_int_equal(n, INT32_MIN);
    assert_true(kit_seq("x__lock__-000000001", "__lock__", &n));
    assert_int_equal(n, -1);
    const char *bad[] = {"lock-",           "lock-12",          "lock-00000000123",
                         "lock-000000001x", "lock-2147483648",  "other-0000000001",
                         "lock-+000000001", "lock--00000000001"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        assert_false(kit_seq(bad[i], "lock-", &n));
    }
    assert_true(kit_seq_cmp(1, 2) < 0);
    assert_true(kit_seq_cmp(2, 1) > 0);
    assert_int_equal(kit_seq_cmp(7, 7), 0);
    assert_true(kit_seq_cmp(INT32_MAX, INT32_MIN) < 0); // the next number behind the last
    assert_true(kit_seq_cmp(INT32_MIN, INT32_MIN + 1) < 0);
    assert_true(kit_seq_cmp(-1, 0) < 0);
}

static void sorting_by_number(void **state)
{
    (void)state;
    const char *names[] = {"b-w-0000000003", "zzz",           "a-r-0000000005", "c-w--2147483648",
                           "d-w-2147483647", "e-r-2147483646"};
    const char *markers[] = {"-r-", "-w-"};
    struct kit_entry out[6];
    assert_int_equal(kit_sort(names + 3, 3, markers, 2, out), 3);
    assert_string_equal(out[0].name, names[5]);
    assert_string_equal(out[1].name, names[4]);
    assert_string_equal(out[2].name, names[3]);
    assert_int_equal(kit_sort(names, 3, markers, 2, out), 2);
    assert_string_equal(out[0].name, names[0]);
    assert_int_equal(out[0].marker, 1);
    assert_int_equal(out[1].marker, 0);
}

// ---- objects ------------------------------------------------------------------------------------

static void on_message(struct kit_object *o, void *arg)
{
    (void)o;
    ++*(int *)arg;
}

static void on_timer(struct kit_object *o, void *arg)
{
    assert_ptr_equal(arg, &thing_class);
    ((struct thing *)o)->fired++;
}

// On the loop's thread, as recipes do it.
static void start(struct kit_object *o, void *arg)
{
    struct thing *t = (struct thing *)o;
    void *mine = (void *)(uintptr_t)&thing_class;
    assert_int_equal(kit_start(o, &t->timer, *(int64_t *)arg, on_timer, mine), REEVE_OK);
}

static void start_in_loop(struct crig *c, struct thing *t, int64_t ms)
{
    assert_int_equal(kit_send(&t->o, start, &ms), REEVE_OK);
    crig_run(c);
}

static void messages_and_timers(void **state)
{
    (void)state;
    struct crig *c = crig_new();
    struct reeve *zk = crig_client(c, NULL);
    struct thing *t = make(zk);
    int got = 0;
    assert_int_equal(kit_send(&t->o, on_message, &got), REEVE_OK);
    assert_int_equal(got, 0); // never from inside
    crig_run(c);
    assert_int_equal(got, 1);
    start_in_loop(c, t, 100);
    start_in_loop(c, t, 500);
    crig_advance(c, 400);
    assert_int_equal(t->fired, 0);
    crig_advance(c, 200);
    assert_int_equal(t->fired, 1);
    start_in_loop(c, t, INT64_MAX);
    assert_int_equal(kit_send(&t->o, on_message, &got), REEVE_OK);
    kit_close(&t->o);
    kit_close(&t->o);
    crig_run(c);
    assert_int_equal(finished, 1); // the timer was taken back
    assert_int_equal(got, 2);
    crig_close(c, &zk);
    crig_free(&c);
}

static void an_object_goes_with_its_client(void **state)
{
    (void)state;
    for (int with_memory = 0; with_memory < 2; with_memory++) {
        struct crig *c = crig_new();
        struct reeve *zk = crig_client(c, NULL);
        struct thing *t = make(zk);
        int got = 0;
        assert_int_equal(kit_send(&t->o, on_message, &got), REEVE_OK);
        start_in_loop(c, t, 50);
        assert_int_equal(kit_send(&t->o, on_message, &got), REEVE_OK);
        crig_fail_alloc(c, with_memory ? 0 : 1, 1);
        if (!with_memory) {
            kit_close(&t->o); // finds none, so the end of the client does it
        }
        crig_fail_alloc(c, 0, 0);
        crig_close(c, &zk);
        assert_int_equal(got, 2);
        assert_int_equal(finished, 1);
        crig_free(&c);
    }
}

// ---- parents ------------------------------------------------------------------------------------

static void parents_are_made(void **state)
{
    (void)state;
    bool cut = true;
    for (size_t n = 0; cut; n++) {
        struct crig *c = crig_new();
        struct reeve *zk = crig_client(c, NULL);
        crig_run(c);
        struct thing *t = make(zk);
        void *arg = (void *)(uintptr_t)&thing_class;
        crig_cut_after(c, zk, n % 2 ? CRIG_TO_CLIENT : CRIG_TO_SERVER, n / 2);
        assert_int_equal(kit_ensure(&t->o, "/a/b/c", REEVE_CONTAINER, on_done, arg), REEVE_OK);
        crig_advance(c, 3000);
        assert_int_equal(t->done, 1);
        assert_int_equal(t->e, REEVE_OK);
        cut = crig_was_cut(c, zk);
        assert_int_equal(kit_ensure(&t->o, "/a/b", REEVE_CONTAINER, on_done, arg), REEVE_OK);
        assert_int_equal(kit_ensure(&t->o, "/a/p", REEVE_PERSISTENT, on_done, arg), REEVE_OK);
        assert_int_equal(kit_ensure(&t->o, "/", REEVE_CONTAINER, on_done, arg), REEVE_OK);
        crig_run(c);
        assert_int_equal(t->done, 4);
        assert_int_equal(t->e, REEVE_OK);
        assert_int_equal(crig_kind(c, "/a"), NODE_CONTAINER);
        assert_int_equal(crig_kind(c, "/a/b/c"), NODE_CONTAINER);
        assert_int_equal(crig_kind(c, "/a/p"), NODE_PLAIN);
        kit_close(&t->o);
        crig_close(c, &zk);
        crig_free(&c);
    }
}

static void parents_below_an_ephemeral_node_are_refused(void **state)
{
    (void)state;
    struct crig *c = crig_new();
    struct reeve *zk = crig_client(c, NULL);
    struct thing *t = make(zk);
    assert_int_equal(reeve_create(zk, "/e", NULL, 0, REEVE_EPHEMERAL, NULL), REEVE_OK);
    void *arg = (void *)(uintptr_t)&thing_class;
    assert_int_equal(kit_ensure(&t->o, "/e/x", REEVE_CONTAINER, on_done, arg), REEVE_OK);
    crig_run(c);
    assert_int_equal(t->e, REEVE_NO_CHILDREN_FOR_EPHEMERALS);
    kit_close(&t->o);
    crig_close(c, &zk);
    crig_free(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(paths_and_names),
        cmocka_unit_test(numbers_of_sequences),
        cmocka_unit_test(sorting_by_number),
        cmocka_unit_test(messages_and_timers),
        cmocka_unit_test(an_object_goes_with_its_client),
        cmocka_unit_test(parents_are_made),
        cmocka_unit_test(parents_below_an_ephemeral_node_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
