// SPDX-License-Identifier: Apache-2.0
//
// A client reads long lists in pages from the real server core. Its program sees no difference.
#include "test/support/client_seen.h"

enum { NAMES = 12, NAME_LEN = 64 * 1024, PAGES = 3 };

static const char *path_of(size_t i)
{
    static char path[NAME_LEN + 4];
    memset(path, 'x', sizeof(path) - 1);
    path[snprintf(path, sizeof(path), "/p/%zu", i)] = 'x';
    return path;
}

static struct crig *world(bool has_pages, size_t names)
{
    struct serve_config cfg;
    rig_defaults(&cfg);
    cfg.keeper_operations = has_pages;
    struct crig *w = crig_new_with(&cfg);
    struct reeve *zk = crig_client(w, NULL);
    assert_int_equal(reeve_create(zk, "/p", NULL, 0, 0, NULL), REEVE_OK);
    for (size_t i = 0; i < names; i++) {
        assert_int_equal(reeve_create(zk, path_of(i), NULL, 0, 0, NULL), REEVE_OK);
    }
    crig_close(w, &zk);
    return w;
}

static struct reeve *client(struct crig *w, uint32_t answer_max)
{
    struct reeve *zk = crig_client(w, &(struct reeve_options){.answer_max = answer_max});
    engine_use_pages(client_engine(zk));
    crig_run(w);
    return zk;
}

// The callbacks so far. A list is shown as a bit for each child.
struct story {
    char text[128];
};

static void tell(struct story *s, const char *word)
{
    size_t n = strlen(s->text);
    snprintf(s->text + n, sizeof(s->text) - n, "%s ", word);
}

static void tell_result(void *ctx, const struct reeve_result *r)
{
    char word[16];
    unsigned bits = 0;
    for (size_t i = 0; i < r->children_n; i++) {
        assert_int_equal(strlen(r->children[i]), NAME_LEN);
        bits ^= 1U << strtoul(r->children[i], NULL, 10);
    }
    assert_int_equal(r->children_n, r->stat.num_children);
    snprintf(word, sizeof(word), "%x", bits);
    tell(ctx, bits ? word : reeve_error_name(r->error));
}

static void tell_event(void *ctx, const struct reeve_event *ev)
{
    tell(ctx, ev->type == REEVE_EVENT_CHILDREN ? "event" : "end");
}

static void list(struct reeve *zk, struct story *s, reeve_watch_fn *watch)
{
    struct reeve_request q = {.op = REEVE_OP_CHILDREN, .path = "/p", .watch = {watch, s}};
    assert_int_equal(reeve_submit(zk, &q, tell_result, s), REEVE_OK);
}

static void results_and_events_keep_their_order(void **state)
{
    (void)state;
    for (size_t has_pages = 0; has_pages < 2; has_pages++) {
        struct crig *w = world(has_pages, NAMES);
        struct reeve *zk = client(w, 0);
        struct story s = {""};
        size_t before = crig_messages(w, zk, CRIG_TO_SERVER);
        list(zk, &s, tell_event);
        assert_int_equal(reeve_delete_async(zk, path_of(0), -1, tell_result, &s), REEVE_OK);
        list(zk, &s, NULL);
        crig_run(w);
        assert_int_equal(crig_messages(w, zk, CRIG_TO_SERVER) - before,
                         2 + 2 * (has_pages ? PAGES : 1));
        list(zk, &s, NULL);
        crig_close(w, &zk);
        assert_string_equal(s.text, "fff event OK ffe ffe ");
        crig_free(&w);
    }
}

static void a_cut_at_any_message_is_survived(void **state)
{
    (void)state;
    struct crig *w = world(true, NAMES);
    for (size_t n = 0; n < 4 * (size_t)PAGES; n++) {
        struct reeve *zk = client(w, 0);
        struct story s = {""};
        crig_cut_after(w, zk, n % 2 ? CRIG_TO_CLIENT : CRIG_TO_SERVER, 1 + n / 2);
        list(zk, &s, NULL);
        list(zk, &s, NULL);
        crig_advance(w, 3000);
        assert_true(crig_was_cut(w, zk));
        assert_string_equal(s.text, "fff fff ");
        crig_close(w, &zk);
    }
    crig_free(&w);
}

static void any_allocation_may_fail(void **state)
{
    (void)state;
    struct crig *w = world(true, NAMES);
    bool failed = true;
    for (size_t n = 1; failed; n++) {
        struct reeve *zk = client(w, 0);
        struct story s[2] = {{""}, {""}};
        list(zk, &s[0], NULL);
        list(zk, &s[1], NULL);
        crig_fail_alloc(w, n, 1);
        crig_advance(w, 3000);
        failed = crig_alloc_failed(w);
        crig_fail_alloc(w, 0, 0);
        for (size_t i = 0; i < 2; i++) {
            assert_true(strcmp(s[i].text, "fff ") == 0 ||
                        (failed && strstr(s[i].text, reeve_error_name(REEVE_NO_MEMORY))));
        }
        crig_close(w, &zk);
    }
    crig_free(&w);
}

static void answer_max_limits_the_whole_list(void **state)
{
    (void)state;
    struct crig *w = world(true, 40);
    struct reeve *zk = client(w, 32 * NAME_LEN);
    assert_int_equal(reeve_children(zk, "/p", NULL, NULL), REEVE_TOO_BIG);
    assert_int_equal(reeve_children(zk, "/", NULL, NULL), REEVE_OK);
    assert_int_equal(reeve_children(zk, "/none", NULL, NULL), REEVE_NO_NODE);
    crig_free(&w);
}

static void a_node_of_a_user_promises_nothing(void **state)
{
    (void)state;
    struct crig *w = world(false, 0);
    struct reeve *zk = client(w, 0);
    assert_int_equal(reeve_create(zk, "/keeper", NULL, 0, 0, NULL), REEVE_OK);
    assert_int_equal(reeve_create(zk, "/keeper/pages", "1", 1, 0, NULL), REEVE_OK);
    assert_int_equal(reeve_children(zk, "/p", NULL, NULL), REEVE_OK);
    crig_free(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(results_and_events_keep_their_order),
        cmocka_unit_test(a_cut_at_any_message_is_survived),
        cmocka_unit_test(any_allocation_may_fail),
        cmocka_unit_test(answer_max_limits_the_whole_list),
        cmocka_unit_test(a_node_of_a_user_promises_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
