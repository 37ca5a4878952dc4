// SPDX-License-Identifier: Apache-2.0
#include "broker/auth/claims.h"

#include <jansson.h>
#include <stdlib.h>

#include "base/buf.h"
#include "base/slice_text.h"
#include "broker/base/names.h"
#include "broker/limits.h"

static const json_t *step_into(const json_t *j, const struct kclaim_path *step)
{
    return step->name ? json_object_get(j, step->name) : json_array_get(j, (size_t)step->index);
}

const json_t *kclaims_find(const json_t *claims, const struct kclaim_path *path)
{
    return path ? kclaims_find(step_into(claims, path), path->next) : claims;
}

static struct slice string_of(const json_t *j)
{
    return slice_str(json_string_value(j));
}

struct slice kclaims_text(const json_t *claim, struct arena *mem)
{
    if (json_is_integer(claim)) {
        return slice_str(arena_fmt(mem, "%lld", (long long)json_integer_value(claim)));
    }
    return json_is_boolean(claim) ? slice_str(json_is_true(claim) ? "true" : "false")
                                  : string_of(claim);
}

bool kclaims_is_name(struct slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] < ' ' || text.p[i] == 0x7f) {
            return false;
        }
    }
    return text.n > 0;
}

static size_t offset_of(struct slice text, struct slice part) // text.n: it is not there
{
    size_t at = 0;
    while (at < text.n && !slice_has_prefix(slice_skip(text, at), part)) {
        at++;
    }
    return at;
}

// ---- groups

struct collection {
    struct slice *names;
    size_t n, bytes;
    struct arena *mem;
    const char *refusal;
};

static void add_group(struct collection *c, struct slice name)
{
    if (!name.p) {
        c->refusal = "the token's claim of groups is neither a text nor a list of texts";
    } else if (!(name = slice_trim(name)).n) {
        return;
    } else if (!kclaims_is_name(name)) {
        c->refusal = "a group in the token has control characters";
    } else if (c->n == KLIMIT_TOKEN_GROUPS) {
        c->refusal = "the token has too many groups (" KLIMIT_NAME(TOKEN_GROUPS) ")";
    } else if ((c->bytes += name.n + 1) > KLIMIT_TOKEN_GROUPS_BYTES) {
        c->refusal = "the token's groups are too long (" KLIMIT_NAME(TOKEN_GROUPS_BYTES) ")";
    } else {
        c->names[c->n++] = name;
    }
}

static void add_groups(struct collection *c, const json_t *claim, struct slice delimiter)
{
    if (json_is_array(claim)) {
        for (size_t i = 0; i < json_array_size(claim); i++) {
            add_groups(c, json_array_get(claim, i), SLICE_NULL);
        }
    } else if (json_is_string(claim) && delimiter.n) {
        for (struct slice rest = string_of(claim); rest.n;) {
            size_t n = offset_of(rest, delimiter);
            add_group(c, slice_head(rest, n));
            rest = slice_skip(rest, n < rest.n ? n + delimiter.n : n);
        }
    } else if (claim && !json_is_null(claim)) {
        add_group(c, kclaims_text(claim, c->mem));
    }
}

// What a * finds is a list, so its texts are not split.
static void collect(struct collection *c, const json_t *j, const struct kclaim_path *path,
                    struct slice delimiter)
{
    if (!path) {
        add_groups(c, j, delimiter);
    } else if (path->name || path->index != KCLAIM_EACH) {
        collect(c, step_into(j, path), path->next, delimiter);
    } else {
        json_t *all = (json_t *)j;
        for (void *at = json_object_iter(all); at; at = json_object_iter_next(all, at)) {
            collect(c, json_object_iter_value(at), path->next, SLICE_NULL);
        }
        for (size_t i = 0; i < json_array_size(all); i++) {
            collect(c, json_array_get(all, i), path->next, SLICE_NULL);
        }
    }
}

static int compare_names(const void *a, const void *b)
{
    return kname_compare(*(const struct slice *)a, *(const struct slice *)b);
}

const char *kclaims_groups(const json_t *claims, const struct kclaim_path *path,
                           const char *delimiter, struct arena *mem, struct slice *groups)
{
    struct collection c = {arena_alloc(mem, KLIMIT_TOKEN_GROUPS * sizeof(*c.names)), .mem = mem};
    struct buf all = {0};
    if (path->name && json_object_get(json_object_get(claims, "_claim_names"), path->name)) {
        return "the token only points to its groups (_claim_names), as for a user with too many";
    }
    collect(&c, claims, path, slice_str(delimiter));
    qsort(c.names, c.n, sizeof(*c.names), compare_names);
    for (size_t i = 0; i < c.n; i++) {
        buf_fmt(&all, "%.*s\n", SLICE_ARG(c.names[i]));
    }
    *groups = c.n ? arena_copy(mem, buf_slice(&all)) : SLICE_NULL;
    buf_fini(&all);
    return c.refusal;
}

// ---- tests

// BROKEN fails the whole test, also under a negation. JsonPath does that if a list is none. Here it
// is also the result where JsonPath's own depends on how Java writes a value.
enum truth { NO, YES, BROKEN };

static enum truth negation(enum truth t)
{
    return t == BROKEN ? BROKEN : t == YES ? NO : YES;
}

static bool is_container(const json_t *j)
{
    return json_is_array(j) || json_is_object(j);
}

static enum truth equals_text(const json_t *number, const json_t *text)
{
    struct arena mem = {0};
    bool is_same = json_is_integer(number) && slice_eq(kclaims_text(number, &mem), string_of(text));
    arena_fini(&mem);
    return is_same ? YES
           : strtod(json_string_value(text), NULL) == json_number_value(number) &&
                   strpbrk(json_string_value(text), "0123456789")
               ? BROKEN
               : NO;
}

static enum truth equals(const json_t *a, const json_t *b)
{
    if (json_is_number(a) && json_is_string(b)) {
        return equals_text(a, b);
    }
    if (json_is_string(a) && json_is_number(b)) {
        return equals_text(b, a);
    }
    if (json_is_number(a) && json_is_number(b) && json_typeof(a) != json_typeof(b)) {
        return json_number_value(a) == json_number_value(b);
    }
    return is_container(a) && is_container(b) ? BROKEN : (enum truth)json_equal(a, b);
}

// JsonPath takes an item that looks like JSON or like a path for that.
static bool is_plain_list(const json_t *list)
{
    bool is_plain = json_is_array(list);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *item = json_array_get(list, i);
        struct slice text = slice_trim(string_of(item));
        bool is_json = text.n && (slice_has_prefix(text, SLICE_LIT("["))
                                      ? slice_ends_with(text, "]")
                                      : text.p[0] == '{' && slice_ends_with(text, "}"));
        bool is_path =
            text.n && strchr("@$", text.p[0]) && (text.n == 1 || strchr(".[", text.p[1]));
        is_plain &= !is_container(item) && !is_json && !is_path;
    }
    return is_plain;
}

static enum truth is_in(const json_t *item, const json_t *list)
{
    enum truth t = is_plain_list(list) || json_is_object(list) ? NO : BROKEN;
    for (size_t i = 0; i < json_array_size(list) && t == NO; i++) {
        t = equals(item, json_array_get(list, i));
    }
    return t;
}

// Whether an item of `some` is in `list`, or with `wanted` NO, whether one is not.
static enum truth has_item(const json_t *some, const json_t *list, enum truth wanted)
{
    enum { PAIRS_MAX = 1 << 20 }; // The loop waits for this.
    if (!is_plain_list(some) || !is_plain_list(list) ||
        json_array_size(some) * json_array_size(list) > PAIRS_MAX) {
        return BROKEN;
    }
    for (size_t i = 0; i < json_array_size(some); i++) {
        enum truth t = is_in(json_array_get(some, i), list);
        if (t != negation(wanted)) {
            return t == BROKEN ? BROKEN : YES;
        }
    }
    return NO;
}

static enum truth is_less(const json_t *a, const json_t *b, bool or_equal)
{
    int order;
    if (json_is_number(a) && json_is_number(b)) {
        double x = json_number_value(a), y = json_number_value(b);
        order = (x > y) - (x < y);
    } else if (json_is_string(a) && json_is_string(b)) {
        order = kname_compare(string_of(a), string_of(b));
    } else {
        return NO;
    }
    return order < 0 || (or_equal && !order);
}

static enum truth contains(const json_t *whole, const json_t *part)
{
    if (json_is_string(whole) && json_is_string(part)) {
        return strstr(json_string_value(whole), json_string_value(part)) != NULL;
    }
    return json_is_array(whole) ? is_in(part, whole) : NO;
}

// JsonPath takes null for an empty text.
static enum truth matches(const json_t *j, const struct regex *pattern)
{
    if (json_is_array(j)) {
        enum truth t = NO;
        for (size_t i = 0; i < json_array_size(j) && t == NO; i++) {
            const json_t *item = json_array_get(j, i);
            t = json_is_string(item) ? matches(item, pattern) : BROKEN;
        }
        return t;
    }
    struct arena mem = {0};
    struct slice text = kclaims_text(j, &mem);
    bool is_match = regex_matches(pattern, text.p ? text : SLICE_LIT(""));
    arena_fini(&mem);
    return json_is_real(j) || json_is_object(j) ? BROKEN : is_match;
}

static enum truth compare(const struct kclaim_test *t, const json_t *a, const json_t *b)
{
    switch (t->kind) {
    case KCLAIM_EQUAL:
        return equals(a, b);
    case KCLAIM_UNEQUAL:
        return negation(equals(a, b));
    case KCLAIM_AT_MOST:
        return is_less(a, b, true);
    case KCLAIM_AT_LEAST:
        return is_less(b, a, true);
    case KCLAIM_LESS:
        return is_less(a, b, false);
    case KCLAIM_MORE:
        return is_less(b, a, false);
    case KCLAIM_CONTAINS:
        return contains(a, b);
    case KCLAIM_IN:
        return is_in(a, b);
    case KCLAIM_NOT_IN:
        return negation(is_in(a, b));
    case KCLAIM_SUBSET_OF:
        return negation(has_item(a, b, NO));
    case KCLAIM_ANY_OF:
        return has_item(a, b, YES);
    case KCLAIM_NONE_OF:
        return negation(has_item(a, b, YES));
    default:
        return matches(a, &t->pattern);
    }
}

// A missing claim counts as null. The caller owns a reference to the result.
static json_t *value_of(const json_t *claims, const struct kclaim_value *v)
{
    json_t *j = v->path     ? json_incref((json_t *)kclaims_find(claims, v->path))
                : v->json.n ? json_loadb((const char *)v->json.p, v->json.n, JSON_DECODE_ANY, NULL)
                            : NULL;
    return j ? j : json_null();
}

static enum truth judge(const json_t *claims, const struct kclaim_test *t)
{
    if (t->kind == KCLAIM_EXISTS) {
        return kclaims_find(claims, t->left.path) != NULL;
    }
    if (t->kind == KCLAIM_NOT) {
        return negation(judge(claims, t->first));
    }
    if (t->kind == KCLAIM_AND || t->kind == KCLAIM_OR) {
        enum truth first = judge(claims, t->first);
        return first == (t->kind == KCLAIM_AND ? YES : NO) ? judge(claims, t->second) : first;
    }
    json_t *left = value_of(claims, &t->left), *right = value_of(claims, &t->right);
    enum truth result = compare(t, left, right);
    json_decref(left);
    json_decref(right);
    return result;
}

bool kclaims_pass(const json_t *claims, const struct kclaim_test *test)
{
    return judge(claims, test) == YES;
}
