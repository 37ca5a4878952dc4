// SPDX-License-Identifier: Apache-2.0
#include "test/support/zgenerate.h"

#include <stdio.h>

#include "base/must.h"
#include "limits.h"
#include "tree/prep_internal.h"
#include "wire/ops.h"

#define COUNT(v)   (sizeof(v) / sizeof(*(v)))
#define PICK(g, v) ((v)[rng_below(&(g)->rng, COUNT(v))])

enum {
    DATA_MAX = 1000000, // what jute.maxbuffer has room for
    ITEMS_MAX = 100000,
    IDENTITIES = 400, // fit into LIMIT_AUTH_BYTES
    // Of one call. The end of a session cannot be split, and docs/reference/reeved/limits.md says
    // what it costs.
    EPHEMERALS = 30000,
    // The tree.
    WIDE = 500000,
    BIG = 16,
    DEEP = 3000,
    LONG_NAME = 10000,
    LONG_CHILDREN = 2000,
    GUARDED = 100,
    DISTINCT_ACLS = 60,
    GROVES = 30000,
    QUOTAS = 2000
};

enum acl_kind { ACL_OPEN, ACL_IP, ACL_IP6, ACL_DIGEST, ACL_SASL, ACL_X509, ACL_AUTH, ACL_KINDS };
static const char *const acl_names[ACL_KINDS] = {"open", "ip",   "ip6", "digest",
                                                 "sasl", "x509", "auth"};

// The paths of the i-th node that a series names. * is i modulo `nodes`, # is unique in the seed,
// ~ is a long name, ^ is a chain of i modulo `nodes` levels, and $ is one of `nodes` levels.
static const struct target {
    const char *pattern;
    size_t nodes;
    enum { TO_READ = 1, TO_CHANGE = 2, TO_CREATE = 4, OFTEN = 8 } uses;
} targets[] = {
    {"/", 1, TO_READ},
    {"/wide", 1, TO_READ | TO_CHANGE | OFTEN},
    {"/wide/*", WIDE, TO_READ | TO_CHANGE | OFTEN},
    {"/wide/#", 1, TO_CREATE | OFTEN},
    {"/big", 1, TO_READ},
    {"/big/*", BIG, TO_READ | TO_CHANGE | OFTEN},
    {"/deep", 1, TO_READ | TO_CHANGE},
    {"/deep^", DEEP, TO_READ | TO_CHANGE},
    {"/deep$", DEEP, TO_READ | TO_CHANGE},
    {"/deep$/#", DEEP, TO_CREATE},
    {"/none$", DATA_MAX / 2, TO_READ | TO_CHANGE | TO_CREATE},
    {"/long", 1, TO_READ | TO_CHANGE},
    {"/long/~", 1, TO_READ | TO_CHANGE},
    {"/long/~/*", LONG_CHILDREN, TO_READ | TO_CHANGE},
    {"/long/#~", 1, TO_CREATE},
    {"/acl", 1, TO_READ | TO_CHANGE},
    {"/acl/ip", 1, TO_READ | TO_CHANGE | OFTEN},
    {"/acl/ip/*", GUARDED, TO_READ | TO_CHANGE},
    {"/acl/ip/#", 1, TO_CREATE},
    {"/acl/digest", 1, TO_READ | TO_CHANGE | OFTEN},
    {"/acl/digest/#", 1, TO_CREATE},
    {"/acl/many", 1, TO_READ | TO_CHANGE},
    {"/acl/many/*", DISTINCT_ACLS, TO_READ | TO_CHANGE},
    {"/grove/*", GROVES, TO_READ | TO_CHANGE},
    {"/quota/*", QUOTAS, TO_READ | TO_CHANGE},
    {"/quota/*/#", QUOTAS, TO_CREATE},
    {"/zookeeper/quota/quota/*/zookeeper_limits", QUOTAS, TO_READ | TO_CHANGE},
    {"/zookeeper/quota/wide/zookeeper_stats", 1, TO_CHANGE | TO_CREATE},
    {"/new", 1, TO_READ | TO_CHANGE},
    {"/new/#", 1, TO_READ | TO_CREATE},
    {"/keeper/feature_flags", 1, TO_READ},
    {"no path/", 1, 0},
};

// The tree, parents first.
static const struct part {
    struct {
        const char *pattern;
        size_t nodes;
    } at;
    size_t data_bytes;
    enum acl_kind acl; // ACL_KINDS: each node has another list
    const char *text;  // its data
} parts[] = {
    {.at = {"/new", 1}},
    {.at = {"/wide", 1}},
    {.at = {"/wide/*", WIDE}},
    {.at = {"/big", 1}},
    {.at = {"/big/*", BIG}, .data_bytes = DATA_MAX},
    {.at = {"/deep", 1}},
    {.at = {"/deep^", DEEP}},
    {.at = {"/long", 1}},
    {.at = {"/long/~", 1}},
    {.at = {"/long/~/*", LONG_CHILDREN}},
    {.at = {"/acl", 1}},
    {.at = {"/acl/ip", 1}, .acl = ACL_IP},
    {.at = {"/acl/ip/*", GUARDED}},
    {.at = {"/acl/digest", 1}, .acl = ACL_DIGEST},
    {.at = {"/acl/many", 1}},
    {.at = {"/acl/many/*", DISTINCT_ACLS}, .acl = ACL_KINDS},
    {.at = {"/grove", 1}},
    {.at = {"/grove/*", GROVES}},
    {.at = {"/grove/0/*", GROVES}},
    {.at = {"/quota", 1}},
    {.at = {"/quota/*", QUOTAS}},
    {.at = {"/zookeeper/quota/quota", 1}},
    {.at = {"/zookeeper/quota/quota/*", QUOTAS}},
    {.at = {"/zookeeper/quota/quota/*/zookeeper_limits", QUOTAS}, .text = "count=5,bytes=100"},
    {.at = {"/zookeeper/quota/quota/*/zookeeper_stats", QUOTAS}, .text = "count=0,bytes=0"},
    {.at = {"/zookeeper/quota/wide", 1}},
    {.at = {"/zookeeper/quota/wide/zookeeper_limits", 1}, .text = "count=5,bytes=100"},
};

void zgenerate_fini(struct zgenerate *g)
{
    arena_fini(&g->mem);
}

size_t zgenerate_count(struct zgenerate *g, size_t max)
{
    if (max <= 1 || rng_chance(&g->rng, 1, 2)) {
        return max ? max : 1;
    }
    size_t top = max >> rng_below(&g->rng, (uint64_t)(64 - __builtin_clzll(max)));
    return top - (size_t)rng_below(&g->rng, (top + 1) / 2);
}

static size_t scaled(const struct zgenerate *g, size_t n)
{
    return n <= BIG ? n : (n + g->shrink - 1) / g->shrink;
}

// ---- values

static void put_many(struct buf *b, char c, size_t n)
{
    if (n) {
        memset(buf_reserve(b, n), c, n);
    }
}

// Fills in the length field at `at`, which covers all that follows.
static void end_length(size_t at, struct buf *b)
{
    be32_put(b->p + at, (uint32_t)(b->n - at - 4));
}

static void put_path(struct zgenerate *g, const struct target *t, size_t i, struct buf *b)
{
    size_t at = b->n, nodes = scaled(g, t->nodes);
    must(nodes > 0);
    buf_put_i32(b, 0);
    for (const char *p = t->pattern; *p; p++) {
        if (*p == '*') {
            buf_fmt(b, "%zx", i % nodes);
        } else if (*p == '#') {
            buf_fmt(b, "n%x-%zx", g->series, i);
        } else if (*p == '~') {
            put_many(b, 'l', LONG_NAME);
        } else if (*p == '^' || *p == '$') {
            for (size_t levels = *p == '$' ? nodes : i % nodes + 1; levels; levels--) {
                buf_put(b, "/d", 2);
            }
        } else {
            buf_put_u8(b, (uint8_t)*p);
        }
    }
    end_length(at, b);
}

static void put_next_path(struct zgenerate *g, struct buf *b)
{
    put_path(g, &targets[g->shape.target], g->shape.is_repeated ? 0 : g->named++, b);
}

static void put_data(struct buf *b, size_t n)
{
    buf_put_i32(b, (int32_t)n);
    put_many(b, '7', n);
}

static void put_text(struct buf *b, const char *text)
{
    jute_put_bytes(b, slice_str(text));
}

// Only the last entry admits the clients, so that a check has to look at all. `variant` makes
// lists differ.
static void put_acl(struct buf *b, enum acl_kind kind, size_t entries, size_t variant)
{
    entries = kind == ACL_OPEN ? 1 : kind == ACL_AUTH ? 1 + entries % 5 : entries;
    buf_put_i32(b, (int32_t)entries);
    for (size_t i = 1; i < entries; i++) {
        char id[64] = "";
        if (kind == ACL_IP) {
            snprintf(id, sizeof(id), "11.%zu.%zu.%zu/32", variant % 256, i / 256, i % 256);
        } else if (kind == ACL_IP6) {
            snprintf(id, sizeof(id), "fd00:1:2:3:4:5:%zx:%zx/128", variant % 65536, i);
        } else { // as long as the clients' identities, and with the same beginning
            snprintf(id, sizeof(id), "user%03zu:%021zx=%06zx", i % 1000, variant, i);
        }
        buf_put_i32(b, kind == ACL_AUTH ? (int32_t)i : PERM_ALL);
        put_text(b, acl_names[kind == ACL_IP6 ? ACL_IP : kind]);
        put_text(b, id);
    }
    buf_put_i32(b, PERM_ALL);
    put_text(b, kind == ACL_OPEN ? "world" : "ip");
    put_text(b, kind == ACL_OPEN ? "anyone" : "10.0.0.0/8");
}

// ---- requests

static bool is(const struct record_field *f, const char *name)
{
    return strcmp(f->name, name) == 0;
}

static void put_string(struct zgenerate *g, const struct record_field *f, struct buf *b)
{
    const struct zshape *s = &g->shape;
    if (is(f, "path")) {
        put_next_path(g, b);
    } else if (is(f, "data") || is(f, "token")) {
        put_data(b, s->data_bytes);
    } else if (is(f, "scheme")) {
        put_text(b, s->bits & 6 ? "digest" : acl_names[s->acl]);
    } else if (is(f, "auth")) {
        put_text(b, arena_fmt(&g->mem, "user%03zu:%*s", s->is_repeated ? 0 : g->named++,
                              (int)s->data_bytes, "p"));
    } else {
        must(is(f, "joining") || is(f, "leaving") || is(f, "new_members"));
        struct buf list = {0};
        bool is_given = s->bits >> f->name[0] % 8 & 1;
        for (size_t i = 0; is_given && i < s->items && list.n < DATA_MAX / 3; i++) {
            buf_fmt(&list, is(f, "leaving") ? "%zu," : "server.%zu=h3:1:2:observer,", i + 3);
        }
        jute_put_bytes(b, is_given ? buf_slice(&list) : SLICE_NULL);
        buf_fini(&list);
    }
}

static int64_t number_for(struct zgenerate *g, const struct record_field *f)
{
    const struct zshape *s = &g->shape;
    if (is(f, "flags")) {
        bool is_ephemeral = s->flags == CREATE_EPHEMERAL || s->flags == CREATE_EPHEMERAL_SEQUENTIAL;
        return is_ephemeral && g->ephemerals++ >= EPHEMERALS ? s->flags - 1 : s->flags;
    }
    if (is(f, "mode") || is(f, "type") || is(f, "filter")) {
        return s->number % (is(f, "mode") ? 2 : 3) + is(f, "type");
    }
    if (is(f, "limit") || is(f, "ttl_ms")) {
        return s->bits & 24 ? INT32_MAX : s->number;
    }
    if (is(f, "relative_zxid")) {
        return s->bits & 24 ? INT64_MAX : 0; // with 0 every watch fires at once
    }
    return is(f, "cursor") ? g->cursor : -1; // any version
}

// A request has several vectors. One of them gets the paths.
static void put_paths(struct zgenerate *g, bool is_chosen, struct buf *b)
{
    size_t at = b->n, n = 0;
    buf_put_i32(b, 0);
    for (; is_chosen && n < g->shape.items && b->n - at < DATA_MAX; n++) {
        put_next_path(g, b);
    }
    be32_put(b->p + at, (uint32_t)n);
}

static void put_record(struct zgenerate *g, const struct record_type *t, struct buf *b)
{
    const struct zshape *s = &g->shape;
    for (int i = 0; i < t->fields_n; i++) {
        const struct record_field *f = &t->fields[i];
        switch (f->kind) {
        case FIELD_b:
            jute_put_bool(b, s->bits >> (8 + i) & 1);
            break;
        case FIELD_u:
            buf_put_u8(b, (uint8_t)number_for(g, f));
            break;
        case FIELD_i:
            buf_put_i32(b, (int32_t)number_for(g, f));
            break;
        case FIELD_l:
            buf_put_i64(b, number_for(g, f));
            break;
        case FIELD_s:
            put_string(g, f, b);
            break;
        case FIELD_sv:
            put_paths(g, i == 1 + s->number % (t->fields_n - 1), b);
            break;
        case FIELD_av:
            put_acl(b, (enum acl_kind)s->acl, s->acl_entries, s->bits & 1 ? g->named : 0);
            break;
        case FIELD_iv:
            must(false); // no request has a vector of identities
        }
    }
}

// OP_ERROR ends the multi.
static void put_multi_header(int32_t op, struct buf *b)
{
    jute_put_record(b, &record_multi_header, &(struct multi_header){op, op == OP_ERROR, -1});
}

static void put_multi(struct zgenerate *g, struct buf *b)
{
    size_t begin = b->n;
    for (size_t i = 0; i < g->shape.items; i++) {
        size_t at = b->n, named = g->named;
        int32_t op = g->shape.inner[i % 2];
        put_multi_header(op, b);
        put_record(g, op_find(op)->request, b);
        if (i && b->n - begin > DATA_MAX) {
            g->dropped += b->n - at;
            b->n = at;
            g->named = named;
            break;
        }
        if (i % 2 == 0 && op != g->shape.inner[1]) {
            g->named = named; // the second operation undoes or follows the first
        }
    }
    put_multi_header(OP_ERROR, b);
}

static size_t begin_frame(struct zgenerate *g, int32_t op, struct buf *b)
{
    size_t at = b->n;
    buf_put_i32(b, 0);
    jute_put_record(b, &record_request_header, &(struct request_header){++g->xid, op});
    return at;
}

static void put_request(struct zgenerate *g, struct buf *b)
{
    int32_t op = g->shape.op;
    const struct record_type *t = op_find(op)->request;
    size_t at = begin_frame(g, op, b);
    if (op == OP_MULTI || op == OP_MULTI_READ) {
        put_multi(g, b);
    } else if (t->fields_n) {
        put_record(g, t, b);
    } else {
        must(op == OP_NOTIFICATION || op == OP_PING || op == OP_WHO_AM_I || op == OP_CLOSE_SESSION);
    }
    end_length(at, b);
    if (g->shape.is_damaged && b->n - at > 12 && rng_chance(&g->rng, 1, 4)) {
        b->p[at + 12 + rng_below(&g->rng, b->n - at - 12)] = (uint8_t)rng_next(&g->rng);
    }
    arena_reset(&g->mem);
}

void zgenerate_requests(struct zgenerate *g, size_t n, size_t bytes_max, struct buf *out)
{
    g->ephemerals = g->dropped = 0;
    for (size_t begin = out->n; n && out->n - begin < bytes_max && g->dropped < bytes_max; n--) {
        put_request(g, out);
    }
}

// ---- the tree

size_t zgenerate_tree(struct zgenerate *g, size_t part, struct buf *out, struct buf *words)
{
    if (part >= COUNT(parts)) {
        return 0;
    }
    const struct part *p = &parts[part];
    size_t nodes = scaled(g, p->at.nodes);
    size_t multi_bytes = p->text ? 1 : LIMIT_READ_CHUNK; // a new quota is expensive
    for (size_t i = 0; i < nodes;) {
        size_t at = begin_frame(g, OP_MULTI, out), first = out->n;
        for (; i < nodes && out->n - first < multi_bytes; i++) {
            put_multi_header(OP_CREATE, out);
            put_path(g, &(struct target){p->at.pattern, p->at.nodes, 0}, i, out);
            if (p->text) {
                put_text(out, p->text);
            } else {
                put_data(out, scaled(g, p->data_bytes));
            }
            put_acl(out, p->acl == ACL_KINDS ? (enum acl_kind)(ACL_IP + i % ACL_X509) : p->acl,
                    scaled(g, LIMIT_ACL_ENTRIES), i);
            buf_put_i32(out, 0);
        }
        put_multi_header(OP_ERROR, out);
        end_length(at, out);
    }
    buf_fmt(words, "creating %s", p->at.pattern);
    return nodes;
}

// ---- series

static int find_target(const char *pattern)
{
    int i = 0;
    while (strcmp(targets[i].pattern, pattern) != 0) {
        must(++i < (int)COUNT(targets));
    }
    return i;
}

// Mostly a target that suits the operation. Nobody may change the root, or all else would fail.
static int pick_target(struct zgenerate *g, int32_t op)
{
    const struct op_info *info = op_find(op);
    bool creates =
        info->request == &record_create_request || info->request == &record_create_ttl_request;
    unsigned use = creates ? TO_CREATE : info->kind == OP_KIND_READ ? TO_READ : TO_CHANGE;
    if (!creates && rng_chance(&g->rng, 1, 5)) {
        return find_target("/wide");
    }
    for (;;) {
        int i = (int)rng_below(&g->rng, COUNT(targets));
        bool suits = targets[i].uses & use || (i > 0 && rng_chance(&g->rng, 1, 16));
        if (suits && (targets[i].uses & OFTEN || rng_chance(&g->rng, 1, 4))) {
            return i;
        }
    }
}

// An operation that a multi or a multiRead could hold.
static int32_t pick_inner(struct zgenerate *g, int32_t outer)
{
    static const int32_t all[] = {
#define OP(name, code, kind, record, lop) code,
#include "wire/ops.def"
#undef OP
    };
    for (;;) {
        const struct op_info *op = op_find(PICK(g, all));
        bool fits = outer == OP_MULTI_READ ? op->code == OP_GET_DATA || op->code == OP_GET_CHILDREN
                                           : op->kind == OP_KIND_WRITE || op->code == OP_CHECK;
        if (op->request->fields_n && (fits || rng_chance(&g->rng, 1, 1000))) {
            return op->code;
        }
    }
}

void zgenerate_series(struct zgenerate *g, int32_t op, struct buf *words)
{
    struct zshape *s = &g->shape;
    bool is_multi = op == OP_MULTI || op == OP_MULTI_READ;
    *s = (struct zshape){.op = op, .bits = rng_next(&g->rng)};
    g->sessions = 0;
    s->inner[0] = pick_inner(g, op);
    s->inner[1] = rng_chance(&g->rng, 1, 3) ? pick_inner(g, op) : s->inner[0];
    s->target = pick_target(g, is_multi ? s->inner[0] : op);
    s->items = zgenerate_count(g, scaled(g, ITEMS_MAX));
    s->data_bytes = rng_chance(&g->rng, 1, 3)
                        ? zgenerate_count(g, scaled(g, is_multi ? DATA_MAX / 2 : DATA_MAX))
                        : 1;
    s->acl = rng_chance(&g->rng, 1, 2) ? (int)rng_below(&g->rng, ACL_KINDS) : ACL_OPEN;
    s->acl_entries = zgenerate_count(g, scaled(g, LIMIT_ACL_ENTRIES));
    s->flags = (int32_t)rng_below(&g->rng, 4);
    s->flags = op == OP_CREATE_TTL         ? CREATE_TTL + s->flags % 2
               : op == OP_CREATE_CONTAINER ? CREATE_CONTAINER
                                           : s->flags;
    s->number = (int32_t)rng_below(&g->rng, zgenerate_count(g, WIDE));
    s->is_repeated = rng_chance(&g->rng, 1, 4);
    s->is_damaged = rng_chance(&g->rng, 1, 16);
    buf_fmt(words, "%s", op_find(op)->name);
    if (is_multi) {
        buf_fmt(words, " of %s, %s", op_find(s->inner[0])->name, op_find(s->inner[1])->name);
    }
    buf_fmt(words, " at %s%s (%zu items, %zu bytes of data, ACL %s of %zu, flags %d, number %d%s)",
            targets[s->target].pattern, s->is_repeated ? " repeated" : "", s->items, s->data_bytes,
            acl_names[s->acl], s->acl_entries, s->flags, s->number,
            s->is_damaged ? ", damaged" : "");
}

// Whether one transaction of the series may change tens of thousands of nodes. Its notifications
// are not divided (docs/reference/reeved/limits.md), so only a few sessions get watches that fire
// repeatedly.
static bool changes_many_nodes(const struct zshape *s)
{
    bool removes = s->inner[0] == OP_REMOVE_RECURSIVE || s->inner[1] == OP_REMOVE_RECURSIVE;
    return s->op == OP_REMOVE_RECURSIVE || s->op == OP_CLOSE_SESSION ||
           (s->op == OP_MULTI && (removes || s->items > ITEMS_MAX / 10));
}

// Gives a session many identities, watches or ephemeral nodes.
static void put_session(struct zgenerate *g, size_t bytes_max, struct buf *out, struct buf *words)
{
    int target = rng_chance(&g->rng, 1, 2) ? g->shape.target : pick_target(g, OP_SET_WATCHES2);
    enum { DIGESTS = 6, NOT_FIRED = 24, FEW_SESSIONS = 6, ONE_SHOT_KINDS = 3 };
    bool may_persist = g->sessions++ < FEW_SESSIONS || !changes_many_nodes(&g->shape);
    size_t items = scaled(g, ITEMS_MAX);
    if (rng_chance(&g->rng, 1, 2)) {
        g->shape = (struct zshape){.op = OP_AUTH, .bits = DIGESTS, .data_bytes = 1};
        g->named = 0;
        zgenerate_requests(g, zgenerate_count(g, scaled(g, IDENTITIES)), SIZE_MAX, out);
        buf_fmt(words, ", %zu identities", g->named);
    }
    if (rng_chance(&g->rng, 1, 2)) {
        g->shape = (struct zshape){.op = OP_SET_WATCHES2,
                                   .target = target,
                                   .items = items,
                                   .number = (int32_t)rng_below(&g->rng, 5),
                                   .bits = NOT_FIRED};
        g->shape.number = may_persist ? g->shape.number : g->shape.number % ONE_SHOT_KINDS;
        g->named = 0;
        zgenerate_requests(g, zgenerate_count(g, 8), bytes_max, out);
        buf_fmt(words, ", %zu watches of kind %d at %s", g->named, g->shape.number,
                targets[g->shape.target].pattern);
    }
    if (rng_chance(&g->rng, 1, 4) && may_persist) {
        g->shape = (struct zshape){.op = OP_ADD_WATCH, .number = 1};
        put_request(g, out);
        buf_fmt(words, ", a recursive watch at /");
    }
    if (rng_chance(&g->rng, 1, 3)) {
        g->shape = (struct zshape){.op = OP_MULTI,
                                   .inner = {OP_CREATE, OP_CREATE},
                                   .target = pick_target(g, OP_CREATE),
                                   .items = items / 10,
                                   .flags = CREATE_EPHEMERAL};
        g->named = 0;
        g->series++;
        zgenerate_requests(g, zgenerate_count(g, 3), bytes_max, out);
        buf_fmt(words, ", %zu ephemerals at %s", g->named, targets[g->shape.target].pattern);
    }
}

void zgenerate_prelude(struct zgenerate *g, size_t session_bytes, struct buf *out,
                       struct buf *words)
{
    struct zshape series = g->shape;
    if (session_bytes) {
        put_session(g, session_bytes, out, words);
    }
    g->shape = series;
    g->named = 0;
    if (series.op == OP_NEXT_PAGE) {
        g->shape = (struct zshape){.op = OP_FIRST_PAGE, .target = find_target("/wide")};
        zgenerate_requests(g, series.items % 20 + 1, SIZE_MAX, out);
    } else if (series.op == OP_CHECK_WATCHES || series.op == OP_REMOVE_WATCHES) {
        g->shape.op = OP_SET_WATCHES2;
        put_request(g, out);
    }
    g->shape = series;
    g->named = 0;
    g->series++;
}
