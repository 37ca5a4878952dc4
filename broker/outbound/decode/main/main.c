// SPDX-License-Identifier: Apache-2.0
//
// reeve-decode: turns payloads into JSON for its parent, from which it also gets the schemas
// (broker/outbound/decode/frames.h). Each result is sent at once, so the parent knows which payload
// has ended the program.
#include <ctype.h>
#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/base/names.h"
#include "broker/outbound/decode/datum.h"
#include "broker/outbound/decode/frames.h"
#include "broker/outbound/decode/main/confine.h"
#include "broker/outbound/decode/main/formats.h"

enum {
    SOURCES_MAX = 500, // of one schema
    INDEXES_MAX = 100,
    // The memory of a compiled schema is estimated from its text.
    COST_BYTES = 8 << 10,
    COST_FACTOR = 40
};

static const struct schema_type {
    const char *name;
    enum kdecode_frame frame;
    const struct format *format;
} types[] = {{"AVRO", KDECODE_FRAME_AVRO, &format_avro},
             {"PROTOBUF", KDECODE_FRAME_PROTOBUF, &format_protobuf},
             {"JSON", KDECODE_FRAME_JSON, &format_json}};

struct schema {
    struct kname id;
    const struct schema_type *type;
    void *compiled;
    struct buf why; // there is none
    uint64_t batch; // in which that was found; the next one tries again
};

struct cache {
    struct knames schemas;
    struct arena mem;
    size_t cost, cost_max;
    uint64_t batch;
};

// A schema and all that it refers to.
struct sources {
    struct arena mem;
    json_t *seen;
    const struct schema_type *type;
    struct source v[SOURCES_MAX];
    size_t n, bytes;
};

bool format_fail(struct buf *out, const char *fmt, ...)
{
    char text[KDECODE_ERROR_MAX];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    buf_clear(out);
    buf_put_slice(out, slice_str(text));
    return false;
}

void format_put(struct buf *out, const char *p, size_t n)
{
    buf_put(out, p, n);
}

// ---- the parent

static void tell(enum kdecode_frame kind, struct slice body)
{
    uint8_t head[KDECODE_FRAME_HEAD] = {(uint8_t)kind};
    be32_put(head + 1, (uint32_t)body.n);
    fwrite(head, 1, sizeof(head), stdout);
    fwrite(body.p, 1, body.n, stdout);
    if (fflush(stdout)) {
        _Exit(0);
    }
}

static int hear(struct buf *body)
{
    uint8_t head[KDECODE_FRAME_HEAD];
    if (fread(head, sizeof(head), 1, stdin) != 1) {
        _Exit(0);
    }
    size_t n = be32_get(head + 1);
    buf_clear(body);
    if (n && fread(buf_reserve(body, n), n, 1, stdin) != 1) {
        _Exit(0);
    }
    return head[0];
}

// ---- schemas

static const char *text_of(const json_t *object, const char *key, const char *otherwise)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text ? text : otherwise;
}

static const char *path_of(const json_t *reference, struct arena *mem)
{
    struct buf subject = {0};
    for (const char *c = text_of(reference, "subject", ""); *c; c++) {
        bool is_plain = isalnum((uint8_t)*c) || strchr("-_", *c) || (*c == '.' && subject.n);
        buf_fmt(&subject, is_plain ? "%c" : "%%%02X", (uint8_t)*c);
    }
    const char *path =
        arena_fmt(mem, "subjects/%.*s/versions/%lld?deleted=true", SLICE_ARG(buf_slice(&subject)),
                  json_integer_value(json_object_get(reference, "version")));
    buf_fini(&subject);
    return path;
}

static const struct schema_type *type_of(const json_t *response)
{
    for (size_t i = 0; i < sizeof(types) / sizeof(*types); i++) {
        if (strcmp(text_of(response, "schemaType", "AVRO"), types[i].name) == 0) {
            return &types[i];
        }
    }
    return NULL;
}

static bool gather(struct sources *s, const char *path, const char *name, struct buf *why)
{
    const char *key = arena_fmt(&s->mem, "%s %s", path, name);
    if (json_object_get(s->seen, key)) {
        return true;
    }
    if (json_object_size(s->seen) == SOURCES_MAX) {
        return format_fail(why, "the schema has %d references or more", SOURCES_MAX);
    }
    tell(KDECODE_FRAME_GET, slice_str(path));
    if (hear(why) != KDECODE_FRAME_JSON) {
        return false;
    }
    json_t *response = json_loadb((const char *)why->p, why->n, 0, NULL);
    s->type = s->type ? s->type : type_of(response);
    const char *text = text_of(response, "schema", NULL);
    if (json_object_set_new(s->seen, key, response) || !text || !s->type) {
        return format_fail(why, "the registry's response to %s has no schema of a known type",
                           path);
    }
    const json_t *references = json_object_get(response, "references");
    for (size_t i = 0; i < json_array_size(references) && s->type->format != &format_json; i++) {
        const json_t *r = json_array_get(references, i);
        if (!gather(s, path_of(r, &s->mem), text_of(r, "name", ""), why)) {
            return false;
        }
    }
    s->v[s->n++] = (struct source){name, text};
    s->bytes += strlen(text);
    return true;
}

static void compile(struct cache *c, struct schema *x)
{
    struct sources s = {.seen = json_object()};
    struct slice id = x->id.name;
    const char *path = arena_fmt(&s.mem, "schemas/%s/%.*s",
                                 id.n + 1 == KDECODE_UUID_TEXT ? "guids" : "ids", SLICE_ARG(id));
    struct buf why = {0};
    if (gather(&s, path, path, &why)) {
        buf_clear(&why);
        x->type = s.type;
        x->compiled = s.type->format->compile(s.v, s.n, &why);
        format_fail(&why, "schema %.*s cannot be read: %.*s", SLICE_ARG(id),
                    SLICE_ARG(buf_slice(&why)));
    }
    if (x->compiled) {
        c->cost += s.bytes * COST_FACTOR;
    } else {
        format_fail(&x->why, "%.*s", SLICE_ARG(buf_slice(&why)));
        x->batch = c->batch;
    }
    buf_fini(&why);
    json_decref(s.seen);
    arena_fini(&s.mem);
}

static void forget_all(struct cache *c)
{
    size_t i = 0;
    for (struct schema *x; (x = (struct schema *)knames_next(&c->schemas, &i));) {
        if (x->compiled) {
            x->type->format->free(x->compiled);
        }
        buf_fini(&x->why);
    }
    knames_fini(&c->schemas);
    knames_init(&c->schemas, 0);
    arena_fini(&c->mem);
    c->cost = 0;
}

static const struct schema *schema_of(struct cache *c, struct slice id)
{
    struct schema *x = (struct schema *)knames_get(&c->schemas, id);
    if (!x) {
        if (c->cost > c->cost_max) {
            forget_all(c);
        }
        x = arena_zalloc(&c->mem, sizeof(*x));
        x->id.name = arena_copy(&c->mem, id);
        knames_put(&c->schemas, &x->id);
        c->cost += COST_BYTES;
    }
    if (!x->compiled && x->batch != c->batch) {
        compile(c, x);
    }
    return x;
}

// ---- payloads

static bool read_indexes(struct kin *in, int32_t v[INDEXES_MAX], size_t *n)
{
    *n = kin_left(in) ? (size_t)kin_varint(in) : 0;
    bool is_good = *n <= INDEXES_MAX;
    for (size_t i = 0; is_good && i < *n; i++) {
        v[i] = kin_varint(in);
        is_good = v[i] >= 0;
    }
    return is_good && !in->err;
}

static bool decode(const struct schema *x, struct slice header, struct slice bytes, struct buf *out)
{
    int32_t indexes[INDEXES_MAX];
    size_t n = 0;
    struct kin in = kin_of(bytes), of_header = kin_of(header);
    if (x->type->format == &format_protobuf &&
        !read_indexes(header.p ? &of_header : &in, indexes, &n)) {
        return format_fail(out, "the indexes of the message are malformed");
    }
    return x->type->format->decode(x->compiled, &(struct payload){in.p, kin_left(&in), indexes, n},
                                   out);
}

static void serve_one(struct cache *c, struct kin *batch)
{
    struct slice id = kin_bytes(batch), header = kin_bytes(batch), bytes = kin_bytes(batch);
    must(!batch->err);
    confine_cpu(KDECODE_CPU_S);
    const struct schema *x = schema_of(c, id);
    enum kdecode_frame kind = KDECODE_FRAME_ERROR;
    struct buf out = {0};
    if (!x->compiled) {
        buf_put_slice(&out, buf_slice(&x->why));
    } else if (!decode(x, header, bytes, &out)) {
        format_fail(&out, "the bytes do not fit schema %.*s: %.*s", SLICE_ARG(id),
                    SLICE_ARG(buf_slice(&out)));
    } else if (out.n > KDECODE_JSON_MAX) {
        format_fail(&out, "the JSON has more than %d MiB", KDECODE_JSON_MAX >> 20);
    } else {
        kind = x->type->frame;
    }
    tell(kind, buf_slice(&out));
    buf_fini(&out);
}

int main(int argc, char **argv)
{
    size_t memory = argc == 2 ? strtoul(argv[1], NULL, 10) << 20 : 0;
    if (!memory) {
        fprintf(stderr, "reeve-decode is started by `reeve kafka consume` and by the console\n");
        return 2;
    }
    json_object_seed(0); // it opens a file
    confine(memory);
    struct cache c = {.cost_max = memory / 4};
    knames_init(&c.schemas, 0);
    for (struct buf batch = {0}; hear(&batch) == KDECODE_FRAME_BATCH;) {
        c.batch++;
        for (struct kin in = kin_of(buf_slice(&batch)); kin_left(&in);) {
            serve_one(&c, &in);
        }
    }
    return 1;
}
