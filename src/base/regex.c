// SPDX-License-Identifier: Apache-2.0
//
// A pattern becomes a small program, which runs with backtracking. The search remembers each pair
// of an instruction and an offset that has failed, and does not try it again.
#include "base/regex.h"

#include "base/mem.h"
#include "base/utf8.h"

enum { ASCII = 128, BYTES = 256, UNBOUNDED = -1 };
enum { JAVA_TEXT_MAX = 1024, JAVA_OPS_MAX = 2048, POSIX_OPS_MAX = 1 << 17, DEPTH_MAX = 1024 };

enum op_type { OP_CHAR, OP_SET, OP_FORK, OP_JUMP, OP_SAVE, OP_ANCHOR, OP_MATCH };

// Java's sets have either all characters beyond ASCII or none, so the last bit stands for them.
struct set {
    uint64_t bits[BYTES / 64];
};

// Jumps are relative, so a part of a program can be moved and copied.
struct regex_op {
    enum op_type type;
    int32_t x; // CHAR, ANCHOR: the character. FORK, JUMP: the distance. SAVE: index of the offset
    int32_t y; // FORK: the distance to the alternative that is tried second
    bool is_optional; // SAVE: it ends the first optional repetition of a POSIX group
    struct set set;
};

// Takes the character at the beginning of the text. An invalid byte counts as one.
static unsigned take_char(struct slice *text, bool is_byte)
{
    unsigned c = text->p[0];
    size_t n = is_byte ? 1 : utf8_decode(*text, &c);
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
        s->bits[c / 64] |= (uint64_t)1 << c % 64;
    }
}

static bool has(const struct set *s, unsigned c)
{
    c = c < BYTES ? c : BYTES - 1;
    return s->bits[c / 64] >> c % 64 & 1;
}

static struct set opposite(struct set s)
{
    return (struct set){{~s.bits[0], ~s.bits[1], ~s.bits[2], ~s.bits[3]}};
}

// `ranges` lists the first and the last character of each range.
static void add_ranges(struct set *to, const char *ranges, bool is_opposite)
{
    struct set s = {0};
    for (; *ranges; ranges += 2) {
        add_range(&s, (unsigned)ranges[0], (unsigned)ranges[1]);
    }
    for (size_t i = 0; i < BYTES / 64; i++) {
        to->bits[i] |= is_opposite ? ~s.bits[i] : s.bits[i];
    }
}

// Adds \d or the like. False: the letter names no class.
static bool add_escaped(struct set *to, unsigned letter)
{
    unsigned lower = letter | 0x20;
    const char *ranges = lower == 'd'   ? "09"
                         : lower == 's' ? "\t\r  "
                         : lower == 'w' ? "09AZaz__"
                                        : "";
    add_ranges(to, ranges, letter != lower);
    return *ranges;
}

// ---- reading

struct reader {
    struct slice rest;
    struct regex_op *ops;
    size_t ops_cap;
    int32_t n, ops_max;
    int32_t groups_n, depth;
    bool any_case, is_posix, failed;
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
    r->failed |= r->n == r->ops_max;
    if (!r->failed) {
        mem_grow((void **)&r->ops, &r->ops_cap, (size_t)r->n + 1, sizeof(op));
        memmove(&r->ops[at + 1], &r->ops[at], (size_t)(r->n++ - at) * sizeof(op));
        r->ops[at] = op;
    }
}

static void emit(struct reader *r, enum op_type type, int32_t x, int32_t y)
{
    insert(r, r->n, (struct regex_op){.type = type, .x = x, .y = y});
}

static unsigned read_literal(struct reader *r)
{
    r->failed |= !r->rest.n;
    return r->rest.n ? take_char(&r->rest, r->is_posix) : 0;
}

// Reads one character, perhaps with a backslash. False: it was a class, and is added to the set.
static bool read_char(struct reader *r, struct set *s, unsigned *c)
{
    bool is_escaped = take(r, "\\");
    *c = read_literal(r);
    if (is_escaped && (is_letter(*c) || (*c >= '0' && *c <= '9'))) {
        r->failed |= !add_escaped(s, *c);
        return false;
    }
    return true;
}

// The same as read_char() for a member of a POSIX class.
static bool read_posix_member(struct reader *r, struct set *s, unsigned *c)
{
    static const struct {
        const char *name, *ranges;
    } classes[] = {{"[:alnum:]", "09AZaz"},   {"[:alpha:]", "AZaz"},
                   {"[:blank:]", "\t\t  "},   {"[:cntrl:]", "\1\37\177\177"},
                   {"[:digit:]", "09"},       {"[:graph:]", "!~"},
                   {"[:lower:]", "az"},       {"[:print:]", " ~"},
                   {"[:punct:]", "!/:@[`{~"}, {"[:space:]", "\t\r  "},
                   {"[:upper:]", "AZ"},       {"[:xdigit:]", "09AFaf"}};
    for (size_t i = 0; i < sizeof(classes) / sizeof(*classes); i++) {
        if (take(r, classes[i].name)) {
            add_ranges(s, classes[i].ranges, false);
            return false;
        }
    }
    r->failed |= take(r, "[:");
    const char *end = take(r, "[.") ? ".]" : take(r, "[=") ? "=]" : "";
    *c = read_literal(r);
    r->failed |= !take(r, end);
    add_range(s, *c, *c);
    return *end != '=';
}

static bool read_member(struct reader *r, struct set *s, unsigned *c)
{
    if (r->is_posix) {
        return read_posix_member(r, s, c);
    }
    r->failed |= is_next(r, "[");
    return read_char(r, s, c);
}

static bool take_range_dash(struct reader *r)
{
    return !slice_has_prefix(r->rest, SLICE_LIT("-]")) && take(r, "-");
}

static struct set read_class(struct reader *r)
{
    struct set s = {0};
    bool is_opposite = take(r, "^");
    do {
        unsigned first, last;
        r->failed |= !r->is_posix && take(r, "&&");
        if (read_member(r, &s, &first)) {
            last = first;
            r->failed |= take_range_dash(r) && !read_member(r, &s, &last);
            r->failed |= first > last || (!r->is_posix && last >= ASCII);
            if (!r->failed) {
                add_range(&s, first, last);
            }
        }
        r->failed |= r->is_posix && take_range_dash(r);
    } while (!r->failed && !take(r, "]"));
    for (unsigned c = 'a'; r->any_case && c <= 'z'; c++) {
        if (has(&s, c) || has(&s, c ^ 0x20)) {
            add_range(&s, c, c);
            add_range(&s, c ^ 0x20, c ^ 0x20);
        }
    }
    return is_opposite ? opposite(s) : s;
}

// This function, read_group(), read_atom() and read_sequence() return whether the part that they
// have read can match an empty text.
static bool read_choices(struct reader *r);

static bool read_group(struct reader *r)
{
    bool can_be_empty;
    r->failed |= ++r->depth > DEPTH_MAX;
    if (!r->is_posix && take(r, "?:")) {
        can_be_empty = read_choices(r);
    } else {
        int32_t group = r->groups_n++;
        r->failed |= !r->is_posix && group >= REGEX_GROUPS;
        emit(r, OP_SAVE, 2 * group, 0);
        can_be_empty = read_choices(r);
        emit(r, OP_SAVE, 2 * group + 1, 0);
    }
    r->depth--;
    r->failed |= !take(r, ")");
    return can_be_empty;
}

static bool take_anchor_backslash(struct reader *r)
{
    return r->rest.n > 1 && r->rest.p[1] && strchr("<>`'", r->rest.p[1]) && take(r, "\\");
}

static bool read_atom(struct reader *r)
{
    struct regex_op op = {.type = OP_SET};
    unsigned c;
    r->failed |= is_next(r, "*+?{");
    if (take(r, "(")) {
        return read_group(r);
    }
    if (is_next(r, "^$") || (r->is_posix && take_anchor_backslash(r))) {
        op = (struct regex_op){.type = OP_ANCHOR, .x = (int32_t)read_literal(r)};
    } else if (take(r, "[")) {
        op.set = read_class(r);
    } else if (take(r, ".")) {
        add_ranges(&op.set, r->is_posix ? "" : "\n\n\r\r", true);
    } else if (read_char(r, &op.set, &c)) {
        op = (struct regex_op){.type = OP_CHAR, .x = (int32_t)c};
    }
    insert(r, r->n, op);
    r->failed |= r->is_posix && op.type == OP_ANCHOR && is_next(r, "*+?{");
    return op.type == OP_ANCHOR;
}

static int32_t read_count(struct reader *r)
{
    static const char digits[] = "0123456789";
    int32_t n = 0;
    r->failed |= !is_next(r, digits);
    while (!r->failed && is_next(r, digits)) {
        n = n * 10 + (int32_t)read_literal(r) - '0';
        r->failed |= n > r->ops_max;
    }
    return n;
}

// False: no quantifier follows.
static bool read_quantifier(struct reader *r, int32_t *least, int32_t *most)
{
    *least = is_next(r, "+");
    *most = is_next(r, "?") ? 1 : UNBOUNDED;
    if (!take(r, "{")) {
        return take(r, "*") || take(r, "+") || take(r, "?");
    }
    *least = r->is_posix && is_next(r, ",") ? 0 : read_count(r);
    *most = !take(r, ",") ? *least : is_next(r, "}") ? UNBOUNDED : read_count(r);
    r->failed |= !take(r, "}") || (*most != UNBOUNDED && *most < *least);
    return true;
}

// Replaces the instructions from `begin` on by their repetitions. Java decides before each optional
// repetition whether to continue. glibc decides their number first, which can change the groups.
static void repeat(struct reader *r, int32_t begin, int32_t least, int32_t most, bool is_group)
{
    int32_t n = r->n - begin, copies = most == UNBOUNDED ? least + 1 : most;
    bool is_reluctant = !r->is_posix && take(r, "?");
    r->failed |= (int64_t)copies * n > r->ops_max;
    if (r->failed || (r->is_posix && !n)) {
        return;
    }
    struct regex_op *part = mem_alloc((size_t)(n + 1) * sizeof(*part));
    memcpy(part, &r->ops[begin], (size_t)n * sizeof(*part));
    r->n = begin;
    for (int32_t i = 0; i < copies && !r->failed; i++) {
        int32_t forks = !r->is_posix ? i >= least : i == least ? copies - least : 0;
        for (int32_t k = 0; k < forks; k++) {
            int32_t over = (copies - i - k) * (n + 1) + (most == UNBOUNDED);
            emit(r, OP_FORK, is_reluctant ? over : 1, is_reluctant ? 1 : over);
        }
        for (int32_t k = 0; k < n; k++) {
            struct regex_op op = part[k];
            op.is_optional = (op.is_optional && i == 0) || (is_group && i == least && k == n - 1);
            insert(r, r->n, op);
        }
    }
    if (most == UNBOUNDED) {
        emit(r, OP_FORK, is_reluctant ? 1 : -n, is_reluctant ? -n : 1);
    }
    mem_free(part);
}

static bool read_sequence(struct reader *r)
{
    bool can_be_empty = true;
    while (!r->failed && r->rest.n && !is_next(r, r->is_posix && !r->depth ? "|" : "|)")) {
        int32_t atom = r->n, least, most;
        bool is_group = is_next(r, "("), is_optional = read_atom(r);
        while (r->is_posix && !r->failed && read_quantifier(r, &least, &most)) {
            repeat(r, atom, least, most, is_group);
            is_group = false;
        }
        if (read_quantifier(r, &least, &most)) {
            r->failed |= is_optional && most != 1; // Java has rules of its own for (a*)*
            is_optional |= least == 0;
            repeat(r, atom, least, most, false);
        }
        can_be_empty &= is_optional;
    }
    return can_be_empty;
}

static bool read_choices(struct reader *r)
{
    int32_t begin = r->n;
    bool can_be_empty = read_sequence(r);
    while (!r->failed && take(r, "|")) {
        int32_t second = r->n, over = second - begin + 2;
        bool swap = r->is_posix && second == begin; // glibc reads (|a) as (a|)
        can_be_empty |= read_sequence(r);
        insert(r, second, (struct regex_op){.type = OP_JUMP, .x = r->n - second + 1});
        insert(r, begin,
               (struct regex_op){.type = OP_FORK, .x = swap ? over : 1, .y = swap ? 1 : over});
    }
    return can_be_empty;
}

bool regex_read(struct slice text, enum regex_syntax syntax, struct arena *a, struct regex *p)
{
    bool is_posix = syntax == REGEX_POSIX;
    struct reader r = {.rest = text,
                       .ops_max = is_posix ? POSIX_OPS_MAX : JAVA_OPS_MAX,
                       .groups_n = 1,
                       .is_posix = is_posix};
    emit(&r, OP_SAVE, 0, 0);
    r.failed = !is_posix && text.n > JAVA_TEXT_MAX;
    r.any_case = !is_posix && take(&r, "(?i)");
    read_choices(&r);
    emit(&r, OP_SAVE, 1, 0);
    emit(&r, OP_MATCH, 0, 0);
    size_t size = (size_t)r.n * sizeof(*r.ops);
    *p = (struct regex){memcpy(arena_alloc(a, size), r.ops, size), (size_t)r.n, (size_t)r.groups_n,
                        r.any_case, is_posix};
    mem_free(r.ops);
    return !r.failed && !r.rest.n;
}

// ---- searching

// A FORK or a SAVE on the path that the search is following, and the offset in the text there.
struct step {
    int32_t op;
    size_t at;
    bool after_anchor; // POSIX: the path has passed an anchor since its last character
};

struct search {
    const struct regex *p;
    struct slice text;
    size_t from;
    bool is_whole, found, found_after_anchor;
    struct regex_match *m;
    uint8_t *tried; // a bit for each possible step
    struct step *path;
    size_t path_n, path_cap;
};

static bool consume(const struct search *s, const struct regex_op *op, size_t *at)
{
    struct slice rest = slice_skip(s->text, *at);
    if (!rest.n) {
        return false;
    }
    unsigned c = take_char(&rest, s->p->is_posix), wanted = (unsigned)op->x;
    *at = s->text.n - rest.n;
    if (op->type == OP_SET) {
        return has(&op->set, c);
    }
    return c == wanted || (s->p->any_case && is_letter(c) && (c ^ 0x20) == wanted);
}

static bool is_in_word(const struct search *s, size_t at)
{
    struct set word = {0};
    add_escaped(&word, 'w');
    return at >= s->from && at < s->text.n && has(&word, s->text.p[at]);
}

static bool is_at_anchor(const struct search *s, int32_t anchor, size_t at)
{
    switch (anchor) {
    case '^':
        return at == 0;
    case '`':
        return at == s->from;
    case '<':
        return !is_in_word(s, at - 1) && is_in_word(s, at);
    case '>':
        return is_in_word(s, at - 1) && !is_in_word(s, at);
    default:
        return at == s->text.n;
    }
}

// Computes the groups from the path. As in glibc, an optional repetition that matches an empty text
// does not overwrite the groups of an earlier repetition.
static void record_match(struct search *s)
{
    struct groups {
        struct regex_match m;
        unsigned begun; // a bit for each group
    } now = {0}, earlier = {0};
    for (const struct step *step = s->path; step < s->path + s->path_n; step++) {
        const struct regex_op *op = &s->p->ops[step->op];
        if (op->type != OP_SAVE || op->x >= 2 * REGEX_GROUPS) {
            continue;
        }
        unsigned bit = 1U << op->x / 2;
        bool is_end = op->x % 2;
        now.m.at[op->x] = step->at;
        now.begun |= bit;
        if (is_end && now.m.at[op->x - 1] < step->at) {
            earlier = now;
        } else if (op->is_optional && earlier.begun & bit) {
            now = earlier;
        }
    }
    *s->m = now.m;
    s->found = true;
}

// Of two matches of equal length glibc prefers one that does not end with an anchor.
static bool is_best(const struct search *s, size_t end, bool after_anchor)
{
    if (s->is_whole || !s->found) {
        return !s->is_whole || end == s->text.n;
    }
    return end > s->m->at[1] || (end == s->m->at[1] && s->found_after_anchor && !after_anchor);
}

// Runs the program from instruction i until it matches or fails.
static void follow(struct search *s, int32_t i, size_t at, bool after_anchor)
{
    for (bool is_alive = true; is_alive;) {
        const struct regex_op *op = &s->p->ops[i];
        size_t bit = (at * s->p->ops_n + (size_t)i) * 2 + after_anchor;
        if (s->tried[bit / 8] >> bit % 8 & 1) {
            return;
        }
        s->tried[bit / 8] |= (uint8_t)(1 << bit % 8);
        switch (op->type) {
        case OP_CHAR:
        case OP_SET:
            is_alive = consume(s, op, &at);
            after_anchor = false;
            break;
        case OP_FORK:
        case OP_SAVE:
            mem_grow((void **)&s->path, &s->path_cap, s->path_n + 1, sizeof(*s->path));
            s->path[s->path_n++] = (struct step){i, at, after_anchor};
            break;
        case OP_JUMP:
            break;
        case OP_ANCHOR:
            is_alive = is_at_anchor(s, op->x, at);
            after_anchor = s->p->is_posix;
            break;
        case OP_MATCH:
            if (is_best(s, at, after_anchor)) {
                record_match(s);
                s->found_after_anchor = after_anchor;
            }
            return;
        }
        i += op->type == OP_FORK || op->type == OP_JUMP ? op->x : 1;
    }
}

// Java takes the first path that matches. POSIX takes the first of those with the longest match.
static bool search(struct search s)
{
    s.tried = mem_zalloc((s.text.n + 1) * s.p->ops_n / 4 + 1);
    for (size_t at = s.from; !s.found && at <= (s.is_whole ? 0 : s.text.n); at++) {
        bool is_inside_char = at > 0 && at < s.text.n && (s.text.p[at] & 0xc0) == 0x80;
        if (s.p->is_posix || !is_inside_char) {
            follow(&s, 0, at, false);
        }
        while (s.path_n && (!s.found || s.p->is_posix)) {
            struct step step = s.path[--s.path_n];
            if (s.p->ops[step.op].type == OP_FORK) {
                follow(&s, step.op + s.p->ops[step.op].y, step.at, step.after_anchor);
            }
        }
    }
    mem_free(s.tried);
    mem_free(s.path);
    return s.found;
}

bool regex_matches(const struct regex *p, struct slice text)
{
    struct regex_match m;
    return search((struct search){.p = p, .text = text, .is_whole = true, .m = &m});
}

bool regex_find(const struct regex *p, struct slice text, size_t from, struct regex_match *m)
{
    return search((struct search){.p = p, .text = text, .from = from, .m = m});
}

struct slice regex_group(const struct regex_match *m, struct slice text, size_t group)
{
    return slice_skip(slice_head(text, m->at[2 * group + 1]), m->at[2 * group]);
}
