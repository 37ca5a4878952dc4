// SPDX-License-Identifier: Apache-2.0
//
// Which ACLs a link makes and deletes. Each row is a story of two sites, in which each plan is also
// given up after each of its changes.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/slice_text.h"
#include "broker/metadata/entities.h"
#include "broker/replication/link_rules/rights_plan.h"

struct site {
    struct krights acls;
    struct krights_keys keys;
    struct klink_conf conf;
    struct krights_places mirrors;
    struct krights_names groups, transactions, followers;
    bool has_switched, keeps_closed, has_goals;
};

struct story {
    struct arena mem;
    struct site sites[2], *source, *target;
    size_t patience;          // changes after which a plan is given up once
    bool was_given_up;        // some plan had more
    struct krights trail[64]; // the target's ACLs before and during a plan
    size_t trail_n;
    struct buf gaps;
};

// ---- ACLs as words: T:orders:ann, G:app~:!eve. The ~ makes a prefix, and the ! a denial.

static struct kright read_acl(struct slice word, struct arena *mem)
{
    uint8_t type = slice_cut(&word, ':').p[0];
    struct slice name = slice_cut(&word, ':');
    bool is_prefix = name.p[name.n - 1] == '~', denies = word.p[0] == '!';
    return (struct kright){
        .target = {type == 'T'   ? KACL_TOPIC
                   : type == 'G' ? KACL_GROUP
                                 : KACL_TRANSACTIONAL_ID,
                   is_prefix ? KACL_PREFIXED : KACL_LITERAL, slice_head(name, name.n - is_prefix)},
        .acl = {slice_str(arena_fmt(mem, "User:%.*s", SLICE_ARG(slice_skip(word, denies)))),
                SLICE_LIT("*"), KACL_ALL, denies ? KACL_DENY : KACL_ALLOW}};
}

static void fmt_acl(struct buf *b, const struct kright *r)
{
    buf_fmt(b, "%s%c:%.*s%s:%s%.*s", b->n ? " " : "", "??TG?X"[r->target.type],
            SLICE_ARG(r->target.name), r -> target.pattern == KACL_PREFIXED ? "~" : "",
            r->acl.permission == KACL_DENY ? "!" : "", SLICE_ARG(slice_skip(r->acl.principal, 5)));
}

static struct krights changed(struct krights all, struct kright r, bool adds, struct arena *mem)
{
    struct krights to = {0};
    const struct kright *same = krights_find(all, r.target, &r.acl);
    for (size_t i = 0; i < all.n; i++) {
        if (&all.v[i] != same) {
            krights_add(&to, all.v[i], mem);
        }
    }
    if (adds) {
        krights_add(&to, r, mem);
    }
    krights_sort(&to);
    return to;
}

static void put_key(struct site *at, struct kcluster_setting key, struct arena *mem)
{
    for (size_t i = 0; i < at->keys.n; i++) {
        if (slice_eq(at->keys.v[i].key, key.key)) {
            at->keys.v[i] = at->keys.v[--at->keys.n];
        }
    }
    if (key.value.p) {
        krights_put(&at->keys, key, mem);
    }
}

// ---- facts

struct facts {
    struct krights_book book;
    struct klink_selection selection;
    struct krights_survey survey;
    struct kentities here;
    struct krights_facts all;
};

static void read_book(const struct site *at, struct arena *mem, struct krights_book *to)
{
    krights_read((struct kconfig){at->keys.v, (int32_t)at->keys.n}, mem, to);
}

static void gather(struct story *s, struct facts *f)
{
    struct site *at = s->target;
    *f = (struct facts){0};
    read_book(at, &s->mem, &f->book);
    klink_select(&at->conf, &s->mem, &f->selection);
    f->survey = (struct krights_survey){&at->conf,
                                        &f->selection,
                                        &f->book,
                                        s->source->acls,
                                        at->mirrors,
                                        .has_goals = at->has_goals,
                                        .has_switched = at->has_switched,
                                        .groups = {s->source->groups, at->groups},
                                        .transactions = {s->source->transactions, at->transactions},
                                        .followers = at->followers};
    for (size_t i = 0; i < at->mirrors.n; i++) {
        f->survey.has_ended |= at->mirrors.v[i].mode == KRIGHTS_PLACE_FROZEN;
    }
    knames_init(&f->here.table, 1);
    struct kacl *acls = arena_alloc(&s->mem, (at->acls.n + 1) * sizeof(*acls));
    struct kentity *e = NULL;
    for (size_t i = 0; i < at->acls.n; i++) {
        if (!i || krights_compare_targets(&at->acls.v[i - 1].target, &at->acls.v[i].target)) {
            struct buf path = {0};
            kacl_put_path(&path, &at->acls.v[i].target);
            e = arena_alloc(&s->mem, sizeof(*e));
            *e = (struct kentity){.name.name = arena_copy(&s->mem, buf_slice(&path)),
                                  .acls = acls + i};
            knames_put(&f->here.table, &e->name);
            buf_fini(&path);
        }
        acls[i] = at->acls.v[i].acl;
        e->acls_n++;
    }
    struct krights_names doubtful = {0};
    f->all = (struct krights_facts){&f->survey, krights_scope(&f->survey, &s->mem, &doubtful),
                                    &f->here, at->keeps_closed, true};
}

// ---- plans

static void note_gaps(struct story *s, const struct krights_plan *p)
{
    static const char *const names[KRIGHTS_GAPS] = {"room", "foreign", "stays", "deleted"};
    buf_clear(&s->gaps);
    for (enum krights_gap gap = 0; gap < KRIGHTS_GAPS; gap++) {
        for (size_t i = 0; i < p->gaps[gap].n; i++) {
            buf_fmt(&s->gaps, "%s%s", s->gaps.n ? " " : "", names[gap]);
            fmt_acl(&s->gaps, &p->gaps[gap].v[i]);
        }
    }
}

// Returns how many changes the plan has.
static size_t carry_out(struct story *s, size_t patience)
{
    struct facts f;
    struct krights_plan p;
    size_t n = 0;
    gather(s, &f);
    krights_plan(&f.all, &s->mem, &p);
    knames_fini(&f.here.table);
    note_gaps(s, &p);
    for (size_t i = 0; i < p.before.n && n++ < patience; i++) {
        put_key(s->target, p.before.v[i], &s->mem);
    }
    for (enum krights_step step = 0; step < KRIGHTS_STEPS; step++) {
        for (size_t i = 0; i < p.steps[step].n && n++ < patience; i++) {
            s->target->acls =
                changed(s->target->acls, p.steps[step].v[i], step < KRIGHTS_REVOKE, &s->mem);
            assert_true(s->trail_n < sizeof(s->trail) / sizeof(*s->trail));
            s->trail[s->trail_n++] = s->target->acls;
        }
    }
    for (size_t i = 0; i < p.after.n && n++ < patience; i++) {
        put_key(s->target, p.after.v[i], &s->mem);
    }
    return n;
}

static bool allows(struct krights all, const struct kright *probe)
{
    struct kacl_case c = {.user = slice_skip(probe->acl.principal, 5), .operation = KACL_READ};
    struct kacl_target t = {probe->target.type, KACL_LITERAL, probe->target.name};
    for (size_t i = 0; i < all.n; i++) {
        kacl_apply(&c, &all.v[i].acl, krights_covers(all.v[i].target, t));
    }
    return kacl_decide(&c, false);
}

// What is allowed or refused before and after the plan is so at each moment.
static void check_trail(const struct story *s)
{
    struct krights first = s->trail[0], last = s->trail[s->trail_n - 1];
    for (size_t i = 0; i < s->trail_n; i++) {
        for (size_t k = 0; k < first.n + last.n; k++) {
            const struct kright *probe = k < first.n ? &first.v[k] : &last.v[k - first.n];
            if (allows(first, probe) == allows(last, probe)) {
                assert_int_equal(allows(s->trail[i], probe), allows(last, probe));
            }
        }
    }
}

static void follow(struct story *s)
{
    s->trail[0] = s->target->acls;
    s->trail_n = 1;
    s->was_given_up |= carry_out(s, s->patience) > s->patience;
    for (int rounds = 0; carry_out(s, SIZE_MAX); rounds++) {
        assert_true(rounds < 3);
    }
    check_trail(s);
}

static void reverse(struct story *s)
{
    struct site *old = s->target;
    struct krights_book other;
    struct krights_plan p;
    struct facts f;
    s->target = s->source;
    s->source = old;
    s->target->has_switched = true;
    s->target->conf.prefix = old->conf.source_prefix;
    s->target->conf.source_prefix = old->conf.prefix;
    s->target->mirrors = (struct krights_places){0};
    for (size_t i = 0; i < old->mirrors.n; i++) {
        struct kacl_target t = krights_here(&old->conf, old->mirrors.v[i].target, &s->mem);
        krights_add_place(&s->target->mirrors, (struct krights_place){.target = t}, &s->mem);
    }
    read_book(old, &s->mem, &other);
    gather(s, &f);
    krights_take_over(&f.all, &other, &s->mem, &p);
    knames_fini(&f.here.table);
    note_gaps(s, &p);
    for (size_t i = 0; i < p.before.n; i++) {
        put_key(s->target, p.before.v[i], &s->mem);
    }
}

// ---- stories

static void set_mirror(struct story *s, struct slice name, struct slice verb)
{
    struct krights_places *all = &s->target->mirrors;
    for (size_t i = 0; i < all->n; i++) {
        if (slice_eq(all->v[i].target.name, name)) {
            all->v[i] = all->v[--all->n];
        }
    }
    bool ends = slice_eq_str(verb, "end");
    s->target->has_switched |= ends;
    if (!slice_eq_str(verb, "drop")) {
        krights_add_place(
            all,
            (struct krights_place){{KACL_TOPIC, KACL_LITERAL, name},
                                   ends ? KRIGHTS_PLACE_FROZEN : KRIGHTS_PLACE_FOLLOWS},
            &s->mem);
    }
}

// A verb in capitals is about the target, and otherwise about the source.
static void act(struct story *s, struct slice verb, struct slice word)
{
    struct site *at = verb.p[0] < 'a' ? s->target : s->source;
    struct krights_names *names = strchr("gG", verb.p[0])          ? &at->groups
                                  : slice_eq_str(verb, "FOLLOWER") ? &at->followers
                                  : strchr("xX", verb.p[0])        ? &at->transactions
                                                                   : NULL;
    if (names) {
        krights_add_name(names, word, &s->mem);
        krights_sort_names(names);
    } else if (strchr("aArRT", verb.p[0])) {
        struct kright r = read_acl(word, &s->mem);
        at->acls = changed(at->acls, r, !strchr("rR", verb.p[0]), &s->mem);
        if (slice_eq_str(verb, "TWIN")) {
            put_key(at, krights_fmt(KRIGHT_TWIN, &r, &s->mem), &s->mem);
        }
    } else if (slice_eq_str(verb, "SELECT")) {
        at->conf.groups = word;
    } else if (slice_eq_str(verb, "EXCLUDE")) {
        at->conf.excluded_groups = word;
    } else if (slice_eq_str(verb, "PREFIX")) {
        at->conf.prefix = word;
    } else {
        set_mirror(s, word, verb);
    }
}

static void expect(const char *story, struct buf *found, struct slice wanted)
{
    if (kname_compare(buf_slice(found), wanted)) {
        fail_msg("%s\n  has \"%.*s\", not \"%.*s\"", story, SLICE_ARG(buf_slice(found)),
                 SLICE_ARG(wanted));
    }
}

// Returns whether a plan was given up. `=` follows the source, and lists the target's ACLs. `?`
// lists the gaps of the last plan.
static bool tell(const char *story, size_t patience)
{
    struct story s = {.patience = patience};
    s.source = &s.sites[0];
    s.target = &s.sites[1];
    s.source->conf = s.target->conf = (struct klink_conf){
        .groups = SLICE_LIT(".*"), .prefix = SLICE_LIT(""), .source_prefix = SLICE_LIT("")};
    for (struct slice rest = slice_str(story); rest.n;) {
        struct slice words = slice_trim(slice_cut(&rest, ';')), verb = slice_cut(&words, ' ');
        struct buf found = {0};
        if (slice_eq_str(verb, "=")) {
            follow(&s);
            for (size_t i = 0; i < s.target->acls.n; i++) {
                fmt_acl(&found, &s.target->acls.v[i]);
            }
            expect(story, &found, words);
        } else if (slice_eq_str(verb, "?")) {
            expect(story, &s.gaps, words);
        } else if (slice_eq_str(verb, "keys")) {
            assert_int_equal(s.target->keys.n, slice_number_or(words, INT32_MAX, -1));
        } else if (slice_eq_str(verb, "reverse")) {
            reverse(&s);
        } else if (slice_eq_str(verb, "PENDING")) {
            s.target->has_goals = true;
        } else if (slice_eq_str(verb, "OPEN")) {
            s.target->keeps_closed = true;
        } else {
            while (words.n) {
                act(&s, verb, slice_cut(&words, ' '));
            }
        }
        buf_fini(&found);
    }
    buf_fini(&s.gaps);
    arena_fini(&s.mem);
    return s.was_given_up;
}

#define TELL(...)                                                           \
    static const char *const stories[] = {__VA_ARGS__};                     \
    (void)state;                                                            \
    for (size_t i = 0; i < sizeof(stories) / sizeof(*stories); i++) {       \
        for (size_t patience = 0; tell(stories[i], patience); patience++) { \
        }                                                                   \
    }

static void test_topics(void **state)
{
    TELL(("mirror a ab b; add T:*:u T:a~:v T:b:w T:own:x T:o~:y; = T:a:u T:a:v T:ab:u T:ab:v "
          "T:b:u T:b:w"),
         "PREFIX e.; mirror a; add T:a~:u T:e.~:v T:e.a:w; = T:e.a:u",
         ("mirror a b; add T:*:u T:*:v; = T:a:u T:a:v T:b:u T:b:v; keys 4; remove T:*:u T:*:v; =; "
          "keys 0"),
         "mirror a; add T:*:u T:a:u; = T:a:u; remove T:*:u; = T:a:u; remove T:a:u; =",
         "mirror a; add T:*:u; = T:a:u; mirror b; = T:a:u T:b:u; drop a; = T:b:u",
         "mirror a; add T:a:* T:*:!u; = T:a:!u T:a:*; remove T:a:* T:*:!u; =",
         "mirror a; add T:*:u; = T:a:u; remove T:*:u; =; add T:*:u; = T:a:u",
         "OPEN; mirror a; add T:a:u; = T:a:u; remove T:a:u; = T:a:!reeve-link-nobody",
         "OPEN; mirror a; add T:a:u; = T:a:u; drop a; =",
         "mirror a; add T:a:u; = T:a:u; add T:*:u; remove T:a:u; = T:a:u; remove T:*:u; =; keys 0")
}

static void test_what_an_administrator_does_here_stays(void **state)
{
    TELL("mirror a b; ADD T:a:u; add T:*:u; = T:a:u T:b:u; remove T:*:u; = T:a:u; keys 0",
         "mirror a; ADD T:a:u; add T:a:u; = T:a:u; drop a; = T:a:u",
         ("mirror a b; add T:*:u; = T:a:u T:b:u; REMOVE T:a:u; = T:b:u; ? deleted T:a:u;"
          "add T:a:u T:*:v; = T:a:v T:b:u T:b:v"),
         "mirror a; add T:*:u T:*:v; = T:a:u T:a:v; REMOVE T:a:u; drop a; =; mirror a; = T:a:v",
         "group p1; add G:p~:u G:p~:v; = G:p~:u G:p~:v; REMOVE G:p~:u; GROUP p2; = G:p1:v")
}

static void test_groups(void **state)
{
    TELL("group a b; GROUP own; add G:*:u; = G:a:u G:b:u",
         "group a b; GROUP a b; FOLLOWER b; add G:*:u; = G:b:u; ? foreign G:a:u",
         "GROUP own; add G:own:u G:new:u; = G:new:u; GROUP new; = G:new:u",
         "SELECT a|b.*; group a c; add G:*:u G:c:v; = G:a:u G:b~:u",
         "group p1; add G:p~:u; = G:p~:u; GROUP p1; = G:p~:u; FOLLOWER p1; GROUP p2; = G:p1:u",
         "group p1 p2; EXCLUDE p2; add G:p~:u G:q~:u; = G:p1:u G:q~:u",
         "group p1; EXCLUDE .*x; add G:p~:u; = G:p1:u",
         "group p1; SELECT p(1|.*|2)x|p1; add G:p~:u; = G:p1:u",
         "add G:p~:* G:p1:!u G:*:!v; = G:p~:!v G:p~:* G:p1:!u G:p1:!v G:p1:*",
         "group a/b; add G:*:u; =; ? foreign G:a/b:u")
}

static void test_transactional_ids(void **state)
{
    TELL("XID own; add X:own:u X:o~:u X:app-~:u X:one:u; = X:app-~:u X:one:u",
         "group app; xid app-1 till own; XID own; add X:*:u; = X:app-~:u X:till:u",
         "group app; GROUP app; add X:*:u; =", "xid p1; add X:p~:u; = X:p~:u; XID p2; = X:p1:u",
         "mirror a; add X:p~:u; = X:p~:u; end a; XID p2; = X:p~:u; mirror a; = X:p~:u")
}

static void test_mirrors_that_end_and_follow_again(void **state)
{
    TELL("mirror a b; add T:*:u G:g:u; = T:a:u T:b:u G:g:u; end a; remove T:*:u G:g:u;"
         "add T:*:v G:h:v; = T:a:u T:b:v G:g:u G:h:v; mirror a; = T:a:v T:b:v G:h:v",
         "mirror a b; add T:*:u; = T:a:u T:b:u; end a; remove T:*:u; = T:a:u; add T:*:u;"
         "= T:a:u T:b:u; mirror a; = T:a:u T:b:u; remove T:*:u; =")
}

static void test_what_an_earlier_release_has_copied(void **state)
{
    TELL("mirror a b; group g; add T:*:* T:*:!u T:a:v G:*:v; TWIN T:*:* T:*:!u T:a:v G:*:v T:b:w;"
         "= T:a:!u T:a:* T:a:v T:b:!u T:b:* G:g:v; remove T:*:* T:*:!u T:a:v G:*:v; =; keys 0",
         "mirror b; end a; add T:*:u G:*:u; TWIN T:*:u G:*:u T:a:v; = T:a:u T:a:v T:b:u G:*:u",
         "end a; add T:*:!u; TWIN T:*:* T:*:!u; = T:*:!u T:*:* T:a:!u")
}

static void test_reversals(void **state)
{
    TELL("mirror a; add T:a:u T:a:v T:a:w X:p~:u T:own:u; = T:a:u T:a:v T:a:w X:p~:u; end a;"
         "REMOVE T:a:u; reverse; ?; XID p1; = T:a:v T:a:w T:own:u X:p~:u; remove T:a:v X:p~:u;"
         "add T:a:x; = T:a:w T:a:x T:own:u; end a; REMOVE T:a:x; reverse; = T:a:w",
         "PREFIX e.; mirror a; add T:a:u T:*:v; = T:e.a:u T:e.a:v; end a; REMOVE T:e.a:u; reverse;"
         "= T:*:v; ?",
         "mirror a b; add T:*:u; = T:a:u T:b:u; end a b; REMOVE T:a:u; reverse; ? stays T:a:u;"
         "= T:*:u; remove T:b:u; = T:*:u; ? stays T:a:u stays T:b:u; end a b; reverse; ?; =",
         "mirror a; add T:*:u; = T:a:u; end a; remove T:*:u; reverse; =; end a; reverse; =",
         "mirror a; add T:*:u; = T:a:u; end a; remove T:*:u; reverse; drop a; PENDING; =;"
         "mirror a; =",
         "mirror a; add T:*:u T:*:v; = T:a:u T:a:v; end a; REMOVE T:a:u T:a:v; reverse;"
         "? stays T:a:u stays T:a:v; = T:*:u T:*:v; ? stays T:a:u stays T:a:v",
         "mirror a; add T:a:u; = T:a:u; end a; reverse; drop a; = T:a:u",
         "end a; add T:a:u; TWIN T:a:u; REMOVE T:a:u; reverse; =")
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_topics),
        cmocka_unit_test(test_what_an_administrator_does_here_stays),
        cmocka_unit_test(test_groups),
        cmocka_unit_test(test_transactional_ids),
        cmocka_unit_test(test_mirrors_that_end_and_follow_again),
        cmocka_unit_test(test_what_an_earlier_release_has_copied),
        cmocka_unit_test(test_reversals),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
