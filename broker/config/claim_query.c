// SPDX-License-Identifier: Apache-2.0
//
// A reader by recursive descent with a sticky error. After an error it takes nothing more.
#include "broker/config/claim_query.h"

#include "base/json.h"
#include "base/slice_text.h"

enum { TEXT_MAX = 4096 }; // bounds the depth of the recursion, here and in auth/claims.c

struct reader {
    struct slice rest;
    struct arena *mem;
    bool failed;
};

static bool is_next(const struct reader *r, const char *one_of)
{
    return !r->failed && r->rest.n && r->rest.p[0] && strchr(one_of, r->rest.p[0]);
}

static struct slice take_bytes(struct reader *r, size_t n)
{
    struct slice head = slice_head(r->rest, n);
    r->rest = slice_skip(r->rest, n);
    return head;
}

static bool take(struct reader *r, const char *text)
{
    bool is_there = !r->failed && slice_has_prefix(r->rest, slice_str(text));
    take_bytes(r, is_there ? strlen(text) : 0);
    return is_there;
}

static void expect(struct reader *r, const char *text)
{
    r->failed = !take(r, text);
}

// Takes the characters that are in the set, or those that are not.
static struct slice take_span(struct reader *r, const char *set, bool is_in)
{
    struct slice begin = r->rest;
    while (!r->failed && r->rest.n && r->rest.p[0] >= ' ' && is_next(r, set) == is_in) {
        take_bytes(r, 1);
    }
    return slice_head(begin, begin.n - r->rest.n);
}

static bool take_token(struct reader *r, const char *text)
{
    take_span(r, " ", true);
    return take(r, text);
}

// Escapes are refused.
static struct slice read_quoted(struct reader *r)
{
    bool is_single = take_bytes(r, 1).p[0] == '\'';
    struct slice text = take_span(r, is_single ? "'\\" : "\"\\", false);
    expect(r, is_single ? "'" : "\"");
    return text;
}

// ---- paths

static void read_bracket(struct reader *r, struct kclaim_path *step)
{
    if (is_next(r, "'\"")) {
        struct slice name = read_quoted(r);
        step->name = arena_fmt(r->mem, "%.*s", SLICE_ARG(name));
    } else if (!take(r, "*")) {
        r->failed |= !slice_number(take_span(r, "0123456789", true), INT32_MAX, &step->index);
    }
    expect(r, "]");
}

static const struct kclaim_path *read_steps(struct reader *r)
{
    struct kclaim_path *step = arena_alloc(r->mem, sizeof(*step));
    *step = (struct kclaim_path){.index = KCLAIM_EACH};
    if (take(r, "[")) {
        read_bracket(r, step);
    } else if (!take(r, "*")) {
        struct slice name = take_span(r, " .[]()*<>=!~&|'\"@$,?\\", false);
        step->name = arena_fmt(r->mem, "%.*s", SLICE_ARG(name));
        r->failed |= !name.n;
    }
    step->next = take(r, ".") || is_next(r, "[") ? read_steps(r) : NULL;
    return step;
}

// Reads what follows $ or @.
static const struct kclaim_path *read_below_root(struct reader *r)
{
    r->failed |= !take(r, ".") && !is_next(r, "[");
    return read_steps(r);
}

static bool has_ended(struct reader *r, struct slice text, size_t *at)
{
    take_span(r, " ", true);
    *at = text.n > TEXT_MAX ? TEXT_MAX : text.n - r->rest.n;
    return !r->failed && !r->rest.n;
}

const struct kclaim_path *kclaim_path_read(struct slice text, struct arena *mem, size_t *at)
{
    struct reader r = {text, mem, text.n > TEXT_MAX};
    const struct kclaim_path *p = take_token(&r, "$") ? read_below_root(&r) : read_steps(&r);
    return has_ended(&r, text, at) ? p : NULL;
}

const struct kclaim_path *kclaim_path_of(struct slice name, struct arena *mem)
{
    struct kclaim_path *p = arena_alloc(mem, sizeof(*p));
    *p = (struct kclaim_path){.name = arena_fmt(mem, "%.*s", SLICE_ARG(name))};
    return p;
}

bool kclaim_path_has_each(const struct kclaim_path *p)
{
    return p && ((!p->name && p->index == KCLAIM_EACH) || kclaim_path_has_each(p->next));
}

// ---- values

static void read_number(struct reader *r, struct json *to)
{
    enum { DIGITS_MAX = 15 }; // A double holds them exactly.
    struct slice begin = r->rest;
    take(r, "-");
    struct slice whole = take_span(r, "0123456789", true);
    r->failed |= !whole.n || whole.n > DIGITS_MAX || (whole.n > 1 && whole.p[0] == '0');
    if (take(r, ".")) {
        size_t digits = take_span(r, "0123456789", true).n;
        r->failed |= !digits || whole.n + digits > DIGITS_MAX;
    }
    json_raw(to, NULL, slice_head(begin, begin.n - r->rest.n));
}

static void read_scalar(struct reader *r, struct json *to)
{
    if (take_token(r, "true")) {
        json_bool(to, NULL, true);
    } else if (take(r, "false")) {
        json_bool(to, NULL, false);
    } else if (take(r, "null")) {
        json_put_null(to, NULL);
    } else if (is_next(r, "'\"")) {
        json_text(to, NULL, read_quoted(r));
    } else {
        read_number(r, to);
    }
}

static struct kclaim_value read_value(struct reader *r, bool is_list)
{
    if (take_token(r, "@")) {
        struct kclaim_value v = {.path = read_below_root(r)};
        r->failed |= kclaim_path_has_each(v.path) || (r->rest.n && !is_next(r, " )<>=!"));
        return v;
    }
    struct buf text = {0};
    struct json j = {.b = &text, .compact = true};
    if (is_list) {
        expect(r, "[");
        json_begin_array(&j, NULL);
        do {
            read_scalar(r, &j);
        } while (take_token(r, ","));
        json_array_end(&j);
        expect(r, "]");
    } else {
        read_scalar(r, &j);
    }
    struct kclaim_value v = {.json = arena_copy(r->mem, buf_slice(&text))};
    buf_fini(&text);
    return v;
}

static void read_pattern(struct reader *r, struct regex *to)
{
    r->failed |= !take_token(r, "/");
    struct slice text = r->rest;
    for (take_span(r, "/\\", false); take(r, "\\"); take_span(r, "/\\", false)) {
        take_bytes(r, r->rest.n > 0);
    }
    text.n -= r->rest.n;
    expect(r, "/");
    const char *whole = arena_fmt(r->mem, "%s%.*s", take(r, "i") ? "(?i)" : "", SLICE_ARG(text));
    r->failed = r->failed || !regex_read(slice_str(whole), REGEX_JAVA, r->mem, to);
}

// ---- tests

static struct kclaim_test *make(struct reader *r, enum kclaim_operator kind,
                                const struct kclaim_test *first)
{
    struct kclaim_test *t = arena_alloc(r->mem, sizeof(*t));
    *t = (struct kclaim_test){.kind = kind, .first = first};
    return t;
}

static const struct kclaim_test *read_comparison(struct reader *r)
{
    static const char *const names[KCLAIM_EXISTS] = {[KCLAIM_EQUAL] = "==",
                                                     [KCLAIM_UNEQUAL] = "!=",
                                                     [KCLAIM_AT_MOST] = "<=",
                                                     [KCLAIM_AT_LEAST] = ">=",
                                                     [KCLAIM_LESS] = "<",
                                                     [KCLAIM_MORE] = ">",
                                                     [KCLAIM_CONTAINS] = "contains ",
                                                     [KCLAIM_IN] = "in ",
                                                     [KCLAIM_NOT_IN] = "nin ",
                                                     [KCLAIM_SUBSET_OF] = "subsetof ",
                                                     [KCLAIM_ANY_OF] = "anyof ",
                                                     [KCLAIM_NONE_OF] = "noneof ",
                                                     [KCLAIM_MATCHES] = "=~"};
    struct kclaim_test *t = make(r, 0, NULL);
    t->left = read_value(r, false);
    while (t->kind < KCLAIM_EXISTS && !take_token(r, names[t->kind])) {
        t->kind++;
    }
    if (t->kind == KCLAIM_EXISTS) {
        r->failed |= !t->left.path;
        for (const struct kclaim_path *p = t->left.path; p; p = p->next) {
            r->failed |= !p->name; // For JsonPath, every index of a list exists.
        }
    } else if (t->kind == KCLAIM_MATCHES) {
        read_pattern(r, &t->pattern);
    } else {
        t->right = read_value(r, t->kind >= KCLAIM_IN);
    }
    return t;
}

static const struct kclaim_test *read_chain(struct reader *r, enum kclaim_operator kind);

static const struct kclaim_test *read_operand(struct reader *r)
{
    bool is_negated = take_token(r, "!");
    const struct kclaim_test *t;
    if (take_token(r, "(")) {
        t = read_chain(r, KCLAIM_OR);
        r->failed |= !take_token(r, ")");
    } else {
        t = read_comparison(r);
        r->failed |= is_negated && t->kind != KCLAIM_EXISTS; // JsonPath would ignore the !
    }
    return is_negated ? make(r, KCLAIM_NOT, t) : t;
}

static const struct kclaim_test *read_chain(struct reader *r, enum kclaim_operator kind)
{
    const struct kclaim_test *first =
        kind == KCLAIM_OR ? read_chain(r, KCLAIM_AND) : read_operand(r);
    if (!take_token(r, kind == KCLAIM_OR ? "||" : "&&")) {
        return first;
    }
    struct kclaim_test *t = make(r, kind, first);
    t->second = read_chain(r, kind);
    return t;
}

const struct kclaim_test *kclaim_test_read(struct slice text, struct arena *mem, size_t *at)
{
    struct reader r = {text, mem, text.n > TEXT_MAX};
    const struct kclaim_test *t = read_chain(&r, KCLAIM_OR);
    return has_ended(&r, text, at) ? t : NULL;
}
