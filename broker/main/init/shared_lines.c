// SPDX-License-Identifier: Apache-2.0
#include "broker/main/init/shared_lines.h"

#include "base/mem.h"
#include "base/properties.h"

struct shared_line {
    struct slice key;
    struct slice value, raw;                       // in the first file; null: it lacks the key
    bool is_changed;                               // in some file, from what init writes
    bool differs;                                  // between the files
    struct slice in_file, raw_in_file, in_written; // while a file is added
};

enum scope {
    CLUSTER,
    IDENTITY, // init decides it for each node
    NODE,
    MACHINE, // nodes on machines of their own can share a value
    FILES    // all nodes can share a value, but need not
};

static enum scope scope_of(struct slice key)
{
    static const struct {
        const char *key;
        enum scope scope;
    } rows[] = {{"node.id", IDENTITY},
                {"broker.id", IDENTITY},
                {"process.roles", IDENTITY},
                {"listeners", NODE},
                {"advertised.listeners", NODE},
                {"broker.rack", NODE},
                {"cordoned.log.dirs", NODE},
                {"log.dirs", MACHINE},
                {"log.dir", MACHINE},
                {"metadata.log.dir", MACHINE},
                {"metrics.listener", MACHINE},
                {"console.listener", MACHINE},
                {"ssl.keystore.location", FILES},
                {"ssl.truststore.location", FILES}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        if (slice_eq_str(key, rows[i].key)) {
            return rows[i].scope;
        }
    }
    return CLUSTER;
}

// ---- reading

static struct shared_line *find(const struct shared_lines *s, struct slice key)
{
    for (size_t i = 0; i < s->n; i++) {
        if (slice_eq(s->v[i].key, key)) {
            return &s->v[i];
        }
    }
    return NULL;
}

// An empty text must not become null, which stands for a missing key.
static struct slice copy(struct arena *mem, struct slice text)
{
    return text.n ? arena_copy(mem, text) : SLICE_LIT("");
}

static bool is_same(struct slice a, struct slice b)
{
    return !a.p == !b.p && slice_eq(a, b);
}

static bool read_lines(struct shared_lines *s, struct slice text, bool is_written)
{
    struct properties p;
    enum err e = ERR_OK;
    properties_init(&p, text);
    while (properties_next(&p, &e)) {
        struct shared_line *l = find(s, buf_slice(&p.key));
        if (!l) {
            mem_grow((void **)&s->v, &s->cap, s->n + 1, sizeof(*s->v));
            l = &s->v[s->n++];
            *l = (struct shared_line){.key = copy(&s->mem, buf_slice(&p.key))};
        }
        if (is_written) {
            l->in_written = copy(&s->mem, buf_slice(&p.value));
        } else {
            l->in_file = copy(&s->mem, buf_slice(&p.value));
            l->raw_in_file = copy(&s->mem, p.raw);
        }
    }
    properties_fini(&p);
    return e == ERR_OK;
}

bool shared_lines_add(struct shared_lines *s, struct slice file, struct slice written)
{
    bool is_valid = read_lines(s, file, false) && read_lines(s, written, true);
    for (size_t i = 0; i < s->n; i++) {
        struct shared_line *l = &s->v[i];
        if (!s->files_n) {
            l->value = l->in_file;
            l->raw = l->raw_in_file;
        }
        l->differs |= !is_same(l->in_file, l->value);
        l->is_changed |= !is_same(l->in_file, l->in_written);
        l->in_file = l->raw_in_file = l->in_written = SLICE_NULL;
    }
    s->files_n++;
    return is_valid;
}

void shared_lines_fini(struct shared_lines *s)
{
    mem_free(s->v);
    arena_fini(&s->mem);
}

struct slice shared_lines_value(struct slice file, const char *key, struct arena *mem)
{
    struct properties p;
    struct slice value = SLICE_NULL;
    enum err e = ERR_OK;
    properties_init(&p, file);
    while (properties_next(&p, &e)) {
        if (slice_eq_str(buf_slice(&p.key), key)) {
            value = copy(mem, buf_slice(&p.value));
        }
    }
    properties_fini(&p);
    return value;
}

// ---- writing

static bool has_fate(const struct shared_line *l, bool has_machine, enum shared_fate fate)
{
    enum scope scope = scope_of(l->key);
    if (!l->is_changed || scope == IDENTITY) {
        return false;
    }
    if (l->differs) {
        return fate == (scope == CLUSTER ? SHARED_CONFLICT : SHARED_LEFT);
    }
    bool is_left =
        scope == NODE || (scope == MACHINE && !has_machine && !slice_eq_str(l->value, "off"));
    return fate == (is_left ? SHARED_LEFT : SHARED_TAKEN);
}

void shared_lines_fmt_keys(const struct shared_lines *s, bool has_machine, enum shared_fate fate,
                           struct buf *keys)
{
    for (size_t i = 0; i < s->n; i++) {
        if (has_fate(&s->v[i], has_machine, fate)) {
            buf_fmt(keys, "%s%.*s", keys->n ? ", " : "", SLICE_ARG(s->v[i].key));
        }
    }
}

// The last line of a file may lack its end, and a backslash there would continue into the next key.
static void put_line(struct buf *text, struct slice raw)
{
    buf_put_slice(text, raw);
    if (raw.p[raw.n - 1] != '\n') {
        buf_put_u8(text, '\n');
    }
    struct slice content = slice_trim(raw);
    if (content.n && content.p[content.n - 1] == '\\') {
        buf_put_u8(text, '\n');
    }
}

void shared_lines_apply(const struct shared_lines *s, bool has_machine, struct slice written,
                        struct buf *text)
{
    struct properties p;
    enum err e = ERR_OK;
    const uint8_t *kept = written.p;
    properties_init(&p, written);
    while (properties_next(&p, &e)) {
        const struct shared_line *l = find(s, buf_slice(&p.key));
        if (l && has_fate(l, has_machine, SHARED_TAKEN)) {
            buf_put(text, kept, (size_t)(p.raw.p - kept));
            kept = p.raw.p + p.raw.n;
        }
    }
    properties_fini(&p);
    buf_put(text, kept, (size_t)(written.p + written.n - kept));
    const char *heading = "\n# From the files of the other nodes.\n";
    for (size_t i = 0; i < s->n; i++) {
        if (has_fate(&s->v[i], has_machine, SHARED_TAKEN) && s->v[i].raw.n) {
            buf_fmt(text, "%s", heading);
            heading = "";
            put_line(text, s->v[i].raw);
        }
    }
}
