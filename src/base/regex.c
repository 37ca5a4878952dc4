// SPDX-License-Identifier: Apache-2.0
//
// A pattern becomes a small program, which runs with backtracking. The search remembers each pair
// of an instruction and an offset that has failed, and does not try it again.
#include "base/regex.h"

#include "base/mem.h"
#include "base/utf8.h"

enum { TEXT_MAX = 1024, OPS_MAX = 2048, ASCII = 128, UNBOUNDED = -1 };

enum op_type { OP_CHAR, OP_SET, OP_FORK, OP_JUMP, OP_SAVE, OP_BEGIN, OP_END, OP_MATCH };

struct set {
    uint64_t ascii[ASCII / 64];
    bool others;
};

// Jumps are relative, so a part of a program can be moved and copied.
struct regex_op {
    enum op_type type;
    int32_t x, y; // CHAR: the character. FORK: the first and second way. JUMP: the way. SAVE: index
    struct set set;
};

// Takes the character at the beginning of the text. An invalid byte counts as one.
static unsigned take_char(struct slice *text)
{
    unsigned c;
    size_t n = utf8_decode(*text, &c);
    *text = slice_skip(*text, n ? n : 1);
    return n ? c : 0xfffd;
}

static bool is_letter(unsigned c)
{
    return (c | 0x20) >= 'a' && (c | 0x20) <= 'z';
}

// ---- sets of characters

static void add_range(struct set *s, unsigned first, unsigned last)
{
    for (unsigned c = first; c <= last; c++) {
        s->ascii[c / 64] |= (uint64_t)1 << c % 64;
    }
}

static bool has(const struct set *s, unsigned c)
{
    return c < ASCII ? s->ascii[c / 64] >> c % 64 & 1 : s->others;
}

static struct set opposite(struct set s)
{
    return (struct set){{~s.ascii[0], ~s.ascii[1]}, !s.others};
}

// False: no class has this letter behind its backslash.
static bool add_named(struct set *to, unsigned letter)
{
    unsigned lower = letter | 0x20;
    const char *ranges = lower == 'd'   ? "09"
                         : lower == 's' ? "\t\r  "
                         : lower == 'w' ? "09AZaz__"
                                        : NULL;
    struct set s = {0};
    for (const char *r = ranges; r && *r; r += 2) {
        add_range(&s, (unsigned)r[0], (unsigned)r[1]);
    }
    s = letter == lower ? s : opposite(s);
    *to = (struct set){{to->ascii[0] | s.ascii[0], to->ascii[1] | s.ascii[1]},
                       to->others || s.others};
    return ranges != NULL;
}

// ---- reading

struct reader {
    struct slice rest;
    struct regex_op *ops;
    int32_t n;
    int32_t groups_n;
    bool any_case, failed;
};

static bool take(struct reader *r, const char *text)
{
    bool is_next = slice_has_prefix(r->rest, slice_str(text));
    r->rest = slice_skip(r->rest, is_next ? strlen(text) : 0);
    return is_next;
}

static bool is_next(const struct reader *r, const char *one_of)
{
    return r->rest.n && r->rest.p[0] && strchr(one_of, r->rest.p[0]);
}

static void insert(struct reader *r, int32_t at, struct regex_op op)
{
    r->failed |= r->n == OPS_MAX;
    if (!r->failed) {
        memmove(&r->ops[at + 1], &r->ops[at], (size_t)(r->n++ - at) * sizeof(op));
        r->ops[at] = op;
    }
}

static void emit(struct reader *r, enum op_type type, int32_t x, int32_t y)
{
    insert(r, r->n, (struct regex_op){.type = type, .x = x, .y = y});
}

// Reads one character, perhaps with a backslash. False: it was a class, and is added to the set.
static bool read_char(struct reader *r, struct set *s, unsigned *c)
{
    bool is_escaped = take(r, "\\");
    r->failed |= !r->rest.n;
    *c = r->rest.n ? take_char(&r->rest) : 0;
    if (is_escaped && (is_letter(*c) || (*c >= '0' && *c <= '9'))) {
        r->failed |= !add_named(s, *c);
        return false;
    }
    return true;
}

static struct set read_class(struct reader *r)
{
    struct set s = {0};
    bool is_opposite = take(r, "^");
    do {
        unsigned first, last;
        r->failed |= is_next(r, "[") || take(r, "&&");
        if (!read_char(r, &s, &first)) {
            continue;
        }
        last = first;
        if (!slice_has_prefix(r->rest, SLICE_LIT("-]")) && take(r, "-")) {
            r->failed |= is_next(r, "[");
            r->failed |= !read_char(r, &s, &last);
        }
        r->failed |= first > last || last >= ASCII;
        if (!r->failed) {
            add_range(&s, first, last);
        }
    } while (!r->failed && !take(r, "]"));
    for (unsigned c = 'a'; r->any_case && c <= 'z'; c++) {
        if (has(&s, c) || has(&s, c ^ 0x20)) {
            add_range(&s, c, c);
            add_range(&s, c ^ 0x20, c ^ 0x20);
        }
    }
    return is_opposite ? opposite(s) : s;
}

// These three return whether what they have read can match an empty text.
static bool read_choices(struct reader *r);

static bool read_group(struct reader *r)
{
    bool can_be_empty;
    if (take(r, "?:")) {
        can_be_empty = read_choices(r);
    } else {
        int32_t group = r->groups_n++;
        r->failed |= group >= REGEX_GROUPS;
        emit(r, OP_SAVE, 2 * group, 0);
        can_be_empty = read_choices(r);
        emit(r, OP_SAVE, 2 * group + 1, 0);
    }
    r->failed |= !take(r, ")");
    return can_be_empty;
}

static bool read_atom(struct reader *r)
{
    struct regex_op op = {.type = OP_SET};
    unsigned c;
    r->failed |= is_next(r, "*+?{");
    if (take(r, "(")) {
        return read_group(r);
    }
    if (take(r, "^")) {
        op.type = OP_BEGIN;
    } else if (take(r, "$")) {
        op.type = OP_END;
    } else if (take(r, "[")) {
        op.set = read_class(r);
    } else if (take(r, ".")) {
        add_range(&op.set, '\n', '\n');
        add_range(&op.set, '\r', '\r');
        op.set = opposite(op.set);
    } else if (read_char(r, &op.set, &c)) {
        op = (struct regex_op){.type = OP_CHAR, .x = (int32_t)c};
    }
    insert(r, r->n, op);
    return op.type == OP_BEGIN || op.type == OP_END;
}

static int32_t read_count(struct reader *r)
{
    static const char digits[] = "0123456789";
    int32_t n = 0;
    r->failed |= !is_next(r, digits);
    while (!r->failed && is_next(r, digits)) {
        n = n * 10 + (int32_t)take_char(&r->rest) - '0';
        r->failed |= n > OPS_MAX;
    }
    return n;
}

// False: there is none.
static bool read_quantifier(struct reader *r, int32_t *least, int32_t *most)
{
    *least = is_next(r, "+");
    *most = is_next(r, "?") ? 1 : UNBOUNDED;
    if (!take(r, "{")) {
        return take(r, "*") || take(r, "+") || take(r, "?");
    }
    *least = read_count(r);
    *most = !take(r, ",") ? *least : is_next(r, "}") ? UNBOUNDED : read_count(r);
    r->failed |= !take(r, "}") || (*most != UNBOUNDED && *most < *least);
    return true;
}

// Replaces the instructions from `begin` on by their repetitions.
static void repeat(struct reader *r, int32_t begin, int32_t least, int32_t most, bool is_reluctant)
{
    int32_t n = r->n - begin, copies = most == UNBOUNDED ? least + 1 : most;
    struct regex_op *part = mem_alloc((size_t)(n + 1) * sizeof(*part));
    memcpy(part, &r->ops[begin], (size_t)n * sizeof(*part));
    r->n = begin;
    for (int32_t i = 0; i < copies && !r->failed; i++) {
        int32_t over = (copies - i) * (n + 1) + (most == UNBOUNDED);
        if (i >= least) {
            emit(r, OP_FORK, is_reluctant ? over : 1, is_reluctant ? 1 : over);
        }
        for (int32_t k = 0; k < n; k++) {
            insert(r, r->n, part[k]);
        }
    }
    if (most == UNBOUNDED) {
        emit(r, OP_JUMP, -n - 1, 0);
    }
    mem_free(part);
}

static bool read_choices(struct reader *r)
{
    int32_t begin = r->n;
    bool can_be_empty = true;
    while (!r->failed && r->rest.n && !is_next(r, "|)")) {
        int32_t atom = r->n, least, most;
        bool is_optional = read_atom(r);
        if (read_quantifier(r, &least, &most)) {
            r->failed |= is_optional && most != 1; // Java has rules of its own for (a*)*
            is_optional |= least == 0;
            repeat(r, atom, least, most, take(r, "?"));
        }
        can_be_empty &= is_optional;
    }
    if (!r->failed && take(r, "|")) {
        int32_t second = r->n;
        can_be_empty |= read_choices(r);
        insert(r, second, (struct regex_op){.type = OP_JUMP, .x = r->n - second + 1});
        insert(r, begin, (struct regex_op){.type = OP_FORK, .x = 1, .y = second - begin + 2});
    }
    return can_be_empty;
}

bool regex_read(struct slice text, struct arena *a, struct regex *p)
{
    struct reader r = {.rest = text,
                       .ops = mem_alloc(OPS_MAX * sizeof(*r.ops)),
                       .groups_n = 1,
                       .failed = text.n > TEXT_MAX};
    r.any_case = take(&r, "(?i)");
    emit(&r, OP_SAVE, 0, 0);
    read_choices(&r);
    emit(&r, OP_SAVE, 1, 0);
    emit(&r, OP_MATCH, 0, 0);
    size_t size = (size_t)r.n * sizeof(*r.ops);
    *p = (struct regex){memcpy(arena_alloc(a, size + 1), r.ops, size), (size_t)r.n,
                        (size_t)r.groups_n, r.any_case};
    mem_free(r.ops);
    return !r.failed && !r.rest.n;
}

// ---- searching

// A way that is still to be tried, or an offset of a group that is to be restored before that.
struct way {
    int32_t op;    // -1: none
    int32_t saved; // index of the offset
    size_t at;
};

struct search {
    const struct regex *p;
    struct slice text;
    bool is_whole;
    struct regex_match *m;
    uint8_t *tried; // a bit for each instruction and offset
    struct way *ways;
    size_t ways_n, ways_cap;
};

static void push(struct search *s, struct way w)
{
    mem_grow((void **)&s->ways, &s->ways_cap, s->ways_n + 1, sizeof(*s->ways));
    s->ways[s->ways_n++] = w;
}

static bool consume(const struct search *s, const struct regex_op *op, size_t *at)
{
    struct slice rest = slice_skip(s->text, *at);
    if (!rest.n) {
        return false;
    }
    unsigned c = take_char(&rest), wanted = (unsigned)op->x;
    *at = s->text.n - rest.n;
    if (op->type == OP_SET) {
        return has(&op->set, c);
    }
    return c == wanted || (s->p->any_case && is_letter(c) && (c ^ 0x20) == wanted);
}

// Follows one way until it matches or fails.
static bool follow(struct search *s, int32_t i, size_t at)
{
    for (bool goes_on = true; goes_on;) {
        const struct regex_op *op = &s->p->ops[i];
        size_t bit = at * s->p->ops_n + (size_t)i;
        if (s->tried[bit / 8] >> bit % 8 & 1) {
            return false;
        }
        s->tried[bit / 8] |= (uint8_t)(1 << bit % 8);
        switch (op->type) {
        case OP_CHAR:
        case OP_SET:
            goes_on = consume(s, op, &at);
            break;
        case OP_FORK:
            push(s, (struct way){.op = i + op->y, .at = at});
            break;
        case OP_JUMP:
            break;
        case OP_SAVE:
            push(s, (struct way){.op = -1, .saved = op->x, .at = s->m->at[op->x]});
            s->m->at[op->x] = at;
            break;
        case OP_BEGIN:
        case OP_END:
            goes_on = at == (op->type == OP_BEGIN ? 0 : s->text.n);
            break;
        case OP_MATCH:
            return !s->is_whole || at == s->text.n;
        }
        i += op->type == OP_FORK || op->type == OP_JUMP ? op->x : 1;
    }
    return false;
}

static bool search(struct search s, size_t from)
{
    bool found = false;
    *s.m = (struct regex_match){0};
    s.tried = mem_zalloc((s.text.n + 1) * s.p->ops_n / 8 + 1);
    for (size_t at = from; !found && at <= (s.is_whole ? 0 : s.text.n); at++) {
        bool is_inside_char = at > 0 && at < s.text.n && (s.text.p[at] & 0xc0) == 0x80;
        found = !is_inside_char && follow(&s, 0, at);
        while (!found && s.ways_n) {
            struct way w = s.ways[--s.ways_n];
            if (w.op < 0) {
                s.m->at[w.saved] = w.at;
            } else {
                found = follow(&s, w.op, w.at);
            }
        }
    }
    mem_free(s.tried);
    mem_free(s.ways);
    return found;
}

bool regex_matches(const struct regex *p, struct slice text)
{
    struct regex_match m;
    return search((struct search){.p = p, .text = text, .is_whole = true, .m = &m}, 0);
}

bool regex_find(const struct regex *p, struct slice text, size_t from, struct regex_match *m)
{
    return search((struct search){.p = p, .text = text, .m = m}, from);
}
