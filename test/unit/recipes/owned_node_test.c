// SPDX-License-Identifier: Apache-2.0
//
// Owned nodes. Persistent nodes, which survive the end of a session, show that a node is found
// again after a lost connection at each message. The tests of the locks do the same for ephemeral
// nodes.
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "recipes/owned_node.h"
#include "test/support/client_rig.h"

struct thing {
    struct kit_object o;
    struct owned_node own;
    int created, deleted;
    enum reeve_error e;
};

static void on_session(struct kit_object *o, const struct reeve_session *s)
{
    struct thing *t = (struct thing *)o;
    if (s->state == REEVE_STATE_LOST && (t->own.flags & REEVE_EPHEMERAL)) {
        owned_node_lost(&t->own);
    }
    owned_node_retry(&t->own);
}

static void on_close(struct kit_object *o)
{
    (void)owned_node_delete(&((struct thing *)o)->own, NULL, NULL);
}

static void fini(struct kit_object *o)
{
    owned_node_fini(&((struct thing *)o)->own);
}

static const struct kit_class thing_class = {sizeof(struct thing), on_session, on_close, fini,
                                             NULL};

static void on_created(struct kit_object *o, void *arg, enum reeve_error e)
{
    (void)arg;
    struct thing *t = (struct thing *)o;
    t->created++;
    t->e = e;
}

static void on_deleted(struct kit_object *o, void *arg, enum reeve_error e)
{
    (void)arg;
    struct thing *t = (struct thing *)o;
    t->deleted++;
    t->e = e;
}

static struct thing *make(struct reeve *zk)
{
    struct kit_object *o;
    assert_int_equal(kit_new(zk, &thing_class, &o), REEVE_OK);
    owned_node_init(&((struct thing *)o)->own, o);
    assert_int_equal(kit_open(o), REEVE_OK);
    return (struct thing *)o;
}

static size_t count(struct reeve *zk)
{
    struct reeve_result r;
    size_t n = reeve_children(zk, "/q", NULL, &r) ? 0 : r.children_n;
    reeve_result_fini(&r);
    return n;
}

// Creates and deletes a node while the connection is cut at each message, alone or with the
// session.
static void a_node_is_created_once(void **state)
{
    (void)state;
    for (int expire = 0; expire < 2; expire++) {
        bool cut = true;
        for (size_t n = 0; cut; n++) {
            struct crig *c = crig_new();
            struct reeve *zk = crig_client(c, NULL);
            struct reeve *other = crig_client(c, NULL);
            crig_run(c);
            struct thing *t = make(zk);
            crig_cut_after(c, zk, n % 2 ? CRIG_TO_CLIENT : CRIG_TO_SERVER, n / 2);
            assert_int_equal(owned_node_create(&t->own, "/q", owned_node_name_curator(zk, "item-"),
                                               REEVE_SEQUENTIAL, "x", 1, on_created, NULL),
                             REEVE_OK);
            crig_run(c);
            cut = crig_was_cut(c, zk);
            if (expire) {
                crig_expire(c, zk);
            }
            crig_advance(c, 5000);
            assert_int_equal(t->created, 1);
            if (t->e == REEVE_OK) {
                assert_int_equal(t->own.state, OWNED_NODE_THERE);
                assert_true(t->own.czxid > 0);
                assert_int_equal(count(other), 1);
                struct reeve_result r;
                assert_int_equal(reeve_exists(other, t->own.path, NULL, &r), REEVE_OK);
                assert_int_equal(r.stat.czxid, t->own.czxid);
                reeve_result_fini(&r);
            } else {
                assert_int_equal(t->e, REEVE_SESSION_EXPIRED);
                assert_true(expire);
                assert_int_equal(count(other), 0);
            }
            if (owned_node_delete(&t->own, on_deleted, NULL)) {
                crig_advance(c, 5000);
                assert_int_equal(t->deleted, 1);
                assert_int_equal(t->e, REEVE_OK);
            }
            assert_int_equal(count(other), 0);
            kit_close(&t->o);
            crig_close(c, &zk);
            crig_close(c, &other);
            crig_free(&c);
        }
    }
}

// Deletes the node while it is being created. The client finds out whether there is one.
static void a_node_can_be_deleted_at_each_point(void **state)
{
    (void)state;
    for (int cut = 0; cut < 2; cut++) {
        for (int steps = 0; steps < 16; steps++) {
            struct crig *c = crig_new();
            struct reeve *zk = crig_client(c, NULL);
            struct reeve *other = crig_client(c, NULL);
            crig_run(c);
            struct thing *t = make(zk);
            assert_int_equal(owned_node_create(&t->own, "/q", owned_node_name_kazoo(zk, "x"),
                                               REEVE_EPHEMERAL, "x", 1, on_created, NULL),
                             REEVE_OK);
            for (int i = 0; i < steps; i++) {
                (void)crig_step(c);
            }
            if (cut) {
                crig_cut(c, zk);
            }
            bool had = t->created;
            assert_true(owned_node_delete(&t->own, on_deleted, NULL));
            crig_advance(c, 5000);
            assert_int_equal(t->created, 1);
            assert_int_equal(t->deleted, 1);
            assert_int_equal(t->e, REEVE_OK);
            assert_true(had || t->own.state == OWNED_NODE_NONE);
            assert_int_equal(count(other), 0);
            assert_false(owned_node_delete(&t->own, on_deleted, NULL));
            kit_close(&t->o);
            crig_close(c, &zk);
            crig_close(c, &other);
            crig_free(&c);
        }
    }
}

// Creates a node whose first request was lost, and may still be executed.
static struct thing *create_in_doubt(struct crig *c, struct reeve *zk, unsigned flags)
{
    struct thing *t = make(zk);
    crig_cut_after(c, zk, CRIG_TO_SERVER, 0);
    assert_int_equal(owned_node_create(&t->own, "/q", owned_node_name_curator(zk, "item-"), flags,
                                       "x", 1, on_created, NULL),
                     REEVE_OK);
    crig_advance(c, 3000);
    assert_true(crig_was_cut(c, zk));
    assert_int_equal(t->created, 1);
    assert_int_equal(t->e, REEVE_OK);
    return t;
}

static void create_late(struct reeve *zk, const struct owned_node *s)
{
    char *path = kit_join(zk, s->parent, s->name);
    assert_int_equal(reeve_create(zk, path, "x", 1, s->flags, NULL), REEVE_OK);
    kit_free(zk, path);
}

static void a_node_that_is_created_late_goes_as_well(void **state)
{
    (void)state;
    bool cut = true;
    for (size_t n = 0; cut; n++) {
        struct crig *c = crig_new();
        struct reeve *zk = crig_client(c, NULL);
        assert_int_equal(reeve_create(zk, "/q", NULL, 0, 0, NULL), REEVE_OK);
        struct thing *t = create_in_doubt(c, zk, REEVE_EPHEMERAL | REEVE_SEQUENTIAL);
        struct reeve_result r;
        assert_int_equal(reeve_children(zk, "/q", NULL, &r), REEVE_OK);
        assert_null(owned_node_twin(&t->own, &r));
        reeve_result_fini(&r);
        create_late(zk, &t->own);
        create_late(zk, &t->own);
        assert_int_equal(reeve_children(zk, "/q", NULL, &r), REEVE_OK);
        const char *twin = owned_node_twin(&t->own, &r);
        assert_non_null(twin);
        assert_string_not_equal(twin, kit_name(t->own.path));
        reeve_result_fini(&r);
        char *path = kit_str(zk, t->own.path);
        crig_cut_after(c, zk, n % 2 ? CRIG_TO_CLIENT : CRIG_TO_SERVER, n / 2);
        assert_true(owned_node_delete(&t->own, on_deleted, NULL));
        crig_advance(c, 5000);
        cut = crig_was_cut(c, zk);
        assert_int_equal(t->deleted, 1);
        assert_int_equal(t->e, REEVE_OK);
        assert_int_equal(count(zk), 0);
        assert_string_equal(t->own.path, path); // whoever watched it can take that back
        kit_free(zk, path);
        kit_close(&t->o);
        crig_close(c, &zk);
        crig_free(&c);
    }
}

// The next node in the same session has the same name. In another session it has a new one.
static void a_node_in_doubt_keeps_its_name(void **state)
{
    (void)state;
    struct crig *c = crig_new();
    struct reeve *zk = crig_client(c, NULL);
    assert_int_equal(reeve_create(zk, "/q", NULL, 0, 0, NULL), REEVE_OK);
    struct thing *t = create_in_doubt(c, zk, REEVE_EPHEMERAL | REEVE_SEQUENTIAL);
    char *name = kit_str(zk, t->own.name);
    for (int round = 0; round < 2; round++) {
        if (round) {
            crig_expire(c, zk);
            crig_advance(c, 15000);
        } else {
            assert_true(owned_node_delete(&t->own, on_deleted, NULL));
            crig_run(c);
            create_late(zk, &t->own);
        }
        assert_int_equal(t->own.state, OWNED_NODE_NONE);
        assert_int_equal(owned_node_create(&t->own, "/q", owned_node_name_curator(zk, "item-"),
                                           REEVE_EPHEMERAL | REEVE_SEQUENTIAL, "x", 1, on_created,
                                           NULL),
                         REEVE_OK);
        crig_run(c);
        assert_int_equal(t->e, REEVE_OK);
        assert_int_equal(strcmp(t->own.name, name) == 0, round == 0);
        assert_int_equal(count(zk), round == 0 ? 2 : 1);
    }
    kit_free(zk, name);
    kit_close(&t->o);
    crig_close(c, &zk);
    crig_free(&c);
}

// There can be only one node with a fixed name. A late one counts as ours if we created it.
static void a_late_node_with_a_fixed_name_is_ours(void **state)
{
    (void)state;
    for (int ours = 0; ours < 2; ours++) {
        struct crig *c = crig_new();
        struct reeve *zk = crig_client(c, NULL);
        struct reeve *other = crig_client(c, NULL);
        assert_int_equal(reeve_create(zk, "/q", NULL, 0, 0, NULL), REEVE_OK);
        struct thing *t = create_in_doubt(c, zk, REEVE_EPHEMERAL);
        assert_true(owned_node_delete(&t->own, on_deleted, NULL));
        crig_run(c);
        create_late(ours ? zk : other, &t->own);
        assert_int_equal(owned_node_create(&t->own, "/q", kit_str(zk, t->own.name), REEVE_EPHEMERAL,
                                           "x", 1, on_created, NULL),
                         REEVE_OK);
        crig_run(c);
        assert_int_equal(t->created, 2);
        assert_int_equal(t->e, ours ? REEVE_OK : REEVE_NODE_EXISTS);
        kit_close(&t->o);
        crig_run(c);
        assert_int_equal(count(other), !ours);
        crig_close(c, &zk);
        crig_close(c, &other);
        crig_free(&c);
    }
}

// The answer to a deletion is lost, and another client takes the name before we ask again.
static void a_deletion_spares_the_next_owner(void **state)
{
    (void)state;
    for (int verify = 0; verify < 2; verify++) {
        struct crig *c = crig_new();
        struct reeve *zk = crig_client(c, NULL), *other = crig_client(c, NULL);
        struct thing *t = make(zk);
        t->own.verify = verify;
        assert_int_equal(owned_node_create(&t->own, "/q", kit_str(zk, "a"), REEVE_EPHEMERAL, "x", 1,
                                           on_created, NULL),
                         REEVE_OK);
        crig_run(c);
        assert_int_equal(t->created, 1);
        crig_cut_after(c, zk, CRIG_TO_CLIENT, verify ? 2 : 0); // sync and get come before it
        crig_refuse(c, zk, true);
        assert_true(owned_node_delete(&t->own, on_deleted, NULL));
        crig_run(c);
        assert_true(crig_was_cut(c, zk));
        assert_int_equal(reeve_create(other, "/q/a", "x", 1, REEVE_EPHEMERAL, NULL), REEVE_OK);
        crig_refuse(c, zk, false);
        crig_advance(c, 3000);
        assert_int_equal(t->deleted, 1);
        assert_int_equal(t->e, REEVE_OK);
        assert_int_equal(count(other), 1);
        kit_close(&t->o);
        crig_close(c, &zk);
        crig_close(c, &other);
        crig_free(&c);
    }
}

// Two users of one client want the same name. Only the data tells whose node it is.
static void a_neighbour_of_the_session_is_not_ours(void **state)
{
    (void)state;
    struct crig *c = crig_new();
    struct reeve *zk = crig_client(c, NULL);
    assert_int_equal(reeve_create(zk, "/q", NULL, 0, 0, NULL), REEVE_OK);
    struct thing *t = make(zk);
    crig_cut_after(c, zk, CRIG_TO_SERVER, 0);
    assert_int_equal(owned_node_create(&t->own, "/q", kit_str(zk, "a"), REEVE_EPHEMERAL, "mine", 4,
                                       on_created, NULL),
                     REEVE_OK);
    assert_int_equal(reeve_create_async(zk, "/q/a", "his", 3, REEVE_EPHEMERAL, NULL, NULL),
                     REEVE_OK);
    crig_advance(c, 3000);
    struct reeve_result r;
    if (reeve_get(zk, "/q/a", NULL, &r) == REEVE_OK && r.data_len == 3) {
        assert_int_equal(t->e, REEVE_NODE_EXISTS);
    } else {
        assert_int_equal(t->e, REEVE_OK);
    }
    assert_int_equal(t->created, 1);
    reeve_result_fini(&r);
    kit_close(&t->o);
    crig_close(c, &zk);
    crig_free(&c);
}

// The caller deletes the node in a transaction. A late one is still looked for.
static void a_late_node_goes_after_a_transaction(void **state)
{
    (void)state;
    for (int late = 0; late < 2; late++) {
        struct crig *c = crig_new();
        struct reeve *zk = crig_client(c, NULL);
        assert_int_equal(reeve_create(zk, "/q", NULL, 0, 0, NULL), REEVE_OK);
        struct thing *t = create_in_doubt(c, zk, REEVE_EPHEMERAL);
        assert_int_equal(reeve_delete(zk, t->own.path, -1, NULL), REEVE_OK);
        if (late) {
            create_late(zk, &t->own);
        }
        assert_true(owned_node_was_deleted(&t->own, on_deleted, NULL));
        crig_run(c);
        assert_int_equal(t->deleted, 1);
        assert_int_equal(count(zk), 0);
        assert_false(owned_node_was_deleted(&t->own, on_deleted, NULL));
        kit_close(&t->o);
        crig_close(c, &zk);
        crig_free(&c);
    }
}

// A node that exists already is ours by the caller's word, in exactly this version.
static void an_adopted_node_is_deleted(void **state)
{
    (void)state;
    struct crig *c = crig_new();
    struct reeve *zk = crig_client(c, NULL);
    struct reeve_result r;
    assert_int_equal(reeve_create(zk, "/q", NULL, 0, 0, NULL), REEVE_OK);
    assert_int_equal(reeve_create(zk, "/q/a", "x", 1, 0, NULL), REEVE_OK);
    assert_int_equal(reeve_exists(zk, "/q/a", NULL, &r), REEVE_OK);
    struct thing *t = make(zk);
    t->own.exact = true;
    assert_int_equal(owned_node_adopt(&t->own, "/q", kit_str(zk, "a"), 0, &r.stat), REEVE_OK);
    reeve_result_fini(&r);
    assert_int_equal(reeve_set(zk, "/q/a", "y", 1, -1, NULL), REEVE_OK); // another version now
    assert_true(owned_node_delete(&t->own, on_deleted, NULL));
    crig_run(c);
    assert_int_equal(t->deleted, 1);
    assert_int_equal(t->e, REEVE_OK);
    assert_int_equal(count(zk), 0);
    kit_close(&t->o);
    crig_close(c, &zk);
    crig_free(&c);
}

static void each_name_is_new(void **state)
{
    (void)state;
    struct crig *c = crig_new();
    struct reeve *zk = crig_client(c, NULL);
    char *a = owned_node_name_curator(zk, "lock-");
    char *b = owned_node_name_curator(zk, "lock-");
    assert_int_equal(strlen(a), 3 + 36 + 1 + 5);
    assert_string_not_equal(a, b);
    for (size_t i = 0; i < 36; i++) {
        bool dash = i == 8 || i == 13 || i == 18 || i == 23;
        assert_true(dash ? a[3 + i] == '-' : strchr("0123456789abcdef", a[3 + i]) != NULL);
    }
    assert_string_equal(a + 39, "-lock-");
    kit_free(zk, a);
    kit_free(zk, b);
    crig_close(c, &zk);
    crig_free(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_is_created_once),
        cmocka_unit_test(a_node_can_be_deleted_at_each_point),
        cmocka_unit_test(a_node_that_is_created_late_goes_as_well),
        cmocka_unit_test(a_node_in_doubt_keeps_its_name),
        cmocka_unit_test(a_late_node_with_a_fixed_name_is_ours),
        cmocka_unit_test(a_deletion_spares_the_next_owner),
        cmocka_unit_test(a_neighbour_of_the_session_is_not_ours),
        cmocka_unit_test(a_late_node_goes_after_a_transaction),
        cmocka_unit_test(an_adopted_node_is_deleted),
        cmocka_unit_test(each_name_is_new),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
