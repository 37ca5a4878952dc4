// SPDX-License-Identifier: Apache-2.0
//
// Avro, with Apache's libavro. That library knows neither references nor logical types, and refuses
// names that Java allows. So it gets one record that holds all sources, in which types and fields
// are numbered, and the values that it reads are printed along the JSON of that record.
#include <avro.h>
#include <jansson.h>

#include "base/must.h"
#include "broker/outbound/decode/datum.h"
#include "broker/outbound/decode/main/formats.h"
#include "broker/outbound/decode/main/logical.h"

enum { DEPTH_MAX = 60 }; // struct json has a bit for each level

struct schema {
    json_t *all;
    json_t *types; // by their numbered names; "label" has the full name of each
    json_t *names; // the numbered names by the full ones
    json_t *root;  // a part of `all`, in its last field
    size_t root_index;
    avro_schema_t compiled;
    avro_value_iface_t *class;
};

static const char *text_of(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text ? text : "";
}

// libavro puts some messages in front of the last one, which may be about another user's record.
static void forget_error(void)
{
    avro_set_error("%s", "");
}

// ---- schemas

static const char *full_name(struct arena *mem, const char *space, const char *name)
{
    return !*space || strchr(name, '.') ? name + (*name == '.')
                                        : arena_fmt(mem, "%s.%s", space, name);
}

static void relabel(json_t *object, const char *label, size_t number)
{
    json_object_set_new(object, "label", json_string(label));
    json_object_set_new(object, "name", json_sprintf("_%zu", number));
}

// Returns the namespace of the types inside it.
static const char *define(struct schema *s, struct arena *mem, json_t *type, const char *space)
{
    const char *own = json_string_value(json_object_get(type, "namespace"));
    char *name = arena_fmt(mem, "%s", full_name(mem, own ? own : space, text_of(type, "name")));
    relabel(type, name, json_object_size(s->types));
    json_object_del(type, "namespace");
    json_object_set(s->names, name, json_object_get(type, "name"));
    json_object_set(s->types, text_of(type, "name"), type);
    *(strchr(name, '.') ? strrchr(name, '.') : name) = '\0';
    return name;
}

static void number_names(struct schema *s, struct arena *mem, json_t *type, const char *space)
{
    size_t i;
    json_t *part;
    const char *kind = text_of(type, "type"), *name = json_string_value(type);
    if (name) {
        part = json_object_get(s->names, full_name(mem, space, name));
        part = part ? part : json_object_get(s->names, name);
        if (part) {
            json_string_set(type, json_string_value(part));
        }
    } else if (json_is_array(type)) {
        json_array_foreach(type, i, part)
        {
            number_names(s, mem, part, space);
        }
    } else if (strcmp(kind, "record") == 0 || strcmp(kind, "error") == 0) {
        json_string_set(json_object_get(type, "type"), "record");
        space = define(s, mem, type, space);
        json_array_foreach(json_object_get(type, "fields"), i, part)
        {
            relabel(part, text_of(part, "name"), i);
            number_names(s, mem, json_object_get(part, "type"), space);
        }
    } else if (strcmp(kind, "enum") == 0 || strcmp(kind, "fixed") == 0) {
        define(s, mem, type, space);
    } else if (json_is_object(type)) {
        const char *key = strcmp(kind, "array") == 0 ? "items"
                          : strcmp(kind, "map") == 0 ? "values"
                                                     : "type";
        number_names(s, mem, json_object_get(type, key), space);
    }
}

static bool join(struct schema *s, const struct source *v, size_t n, struct buf *out)
{
    json_t *fields = json_array();
    s->all = json_pack("{s:s, s:s, s:o}", "type", "record", "name", "_all", "fields", fields);
    for (size_t i = 0; i < n; i++) {
        json_error_t error;
        s->root = json_loads(v[i].text, JSON_DECODE_ANY | JSON_ALLOW_NUL, &error);
        if (!s->root) {
            return format_fail(out, "%s", error.text);
        }
        s->root_index = i;
        json_t *field =
            i + 1 == n ? json_pack("{s:o}", "type", s->root)
                       : json_pack("{s:{s:s, s:o}}", "type", "type", "array", "items", s->root);
        relabel(field, "", i);
        json_array_append_new(fields, field);
        struct arena mem = {0};
        number_names(s, &mem, s->root, "");
        arena_fini(&mem);
    }
    return true;
}

static void free_schema(void *schema)
{
    struct schema *s = schema;
    if (s->class) {
        avro_value_iface_decref(s->class);
    }
    if (s->compiled) {
        avro_schema_decref(s->compiled);
    }
    json_decref(s->all);
    json_decref(s->types);
    json_decref(s->names);
    mem_free(s);
}

// libavro refuses \u0000, which is in the defaults of decimals. It has no use for such texts.
static void hide_zeros(char *text)
{
    while ((text = strstr(text, "\\u0000"))) {
        text[5] = '1';
    }
}

static void *compile(const struct source *v, size_t n, struct buf *out)
{
    struct schema *s = mem_alloc(sizeof(*s));
    *s = (struct schema){.types = json_object(), .names = json_object()};
    char *text = join(s, v, n, out) ? json_dumps(s->all, JSON_COMPACT) : NULL;
    if (text) {
        avro_schema_t compiled;
        hide_zeros(text);
        forget_error();
        s->compiled = avro_schema_from_json_length(text, strlen(text), &compiled) ? NULL : compiled;
        s->class = s->compiled ? avro_generic_class_from_schema(s->compiled) : NULL;
        free(text);
        if (s->class) {
            return s;
        }
        format_fail(out, "%s", avro_strerror());
    }
    free_schema(s);
    return NULL;
}

// ---- values

struct printer {
    const struct schema *s;
    struct json j;
    int depth;
    const char *fault;
};

static void put_value(struct printer *p, const json_t *type, const avro_value_t *v);

static const char *kind_of(const json_t *type)
{
    return json_is_string(type) ? json_string_value(type) : text_of(type, "type");
}

static const json_t *resolve(const struct printer *p, const json_t *type)
{
    const json_t *named = json_object_get(p->s->types, kind_of(type));
    return named ? named : type;
}

static void put_parts(struct printer *p, const json_t *type, const avro_value_t *v,
                      avro_type_t kind)
{
    size_t n = 0;
    avro_value_get_size(v, &n);
    const json_t *inner = json_object_get(type, kind == AVRO_RECORD ? "fields"
                                                : kind == AVRO_MAP  ? "values"
                                                                    : "items");
    p->fault = ++p->depth > DEPTH_MAX ? "the value is nested too deeply" : p->fault;
    (kind == AVRO_ARRAY ? json_begin_array : json_begin_object)(&p->j, NULL);
    for (size_t i = 0; i < n && !p->fault; i++) {
        avro_value_t part;
        const char *key = NULL;
        must(avro_value_get_by_index(v, i, &part, kind == AVRO_MAP ? &key : NULL) == 0);
        const json_t *field = kind == AVRO_RECORD ? json_array_get(inner, i) : NULL;
        if (kind != AVRO_ARRAY) {
            json_key(&p->j, slice_str(field ? text_of(field, "label") : key));
        }
        put_value(p, field ? json_object_get(field, "type") : inner, &part);
    }
    (kind == AVRO_ARRAY ? json_array_end : json_object_end)(&p->j);
    p->depth--;
}

// The branch is named as in Avro's JSON encoding, unless the union only makes a type optional.
static void put_union(struct printer *p, const json_t *type, const avro_value_t *v)
{
    int index = 0;
    avro_value_t branch;
    avro_value_get_discriminant(v, &index);
    must(avro_value_get_current_branch(v, &branch) == 0);
    size_t choices = 0;
    for (size_t i = 0; i < json_array_size(type) && choices < 2; i++) {
        choices += strcmp(kind_of(json_array_get(type, i)), "null") != 0;
    }
    type = resolve(p, json_array_get(type, (size_t)index));
    if (choices < 2 || avro_value_get_type(&branch) == AVRO_NULL) {
        put_value(p, type, &branch);
        return;
    }
    bool is_named = json_object_get(p->s->types, text_of(type, "name")) == type;
    p->depth++;
    json_begin_object(&p->j, NULL);
    json_key(&p->j, slice_str(is_named ? text_of(type, "label") : kind_of(type)));
    put_value(p, type, &branch);
    json_object_end(&p->j);
    p->depth--;
}

static void put_integer(struct json *j, const json_t *type, int64_t v)
{
    if (!logical_put_time(j, text_of(type, "logicalType"), v)) {
        json_int(j, NULL, v);
    }
}

static void put_bytes(struct json *j, const json_t *type, const void *p, size_t n)
{
    struct slice bytes = slice_of(n ? p : "", n);
    const json_t *scale = json_object_get(type, "scale");
    if ((scale && !json_is_integer(scale)) ||
        !logical_put_bytes(j, text_of(type, "logicalType"), json_integer_value(scale), bytes)) {
        kdecode_put_base64(j, bytes);
    }
}

static void put_value(struct printer *p, const json_t *type, const avro_value_t *v)
{
    union {
        int64_t i64;
        int32_t i32;
        float f32;
        double f64;
        const char *text;
        const void *bytes;
    } x = {0};
    size_t n = 0;
    struct json *j = &p->j;
    avro_type_t kind = avro_value_get_type(v);
    type = resolve(p, type);
    switch (kind) {
    case AVRO_NULL:
        json_put_null(j, NULL);
        break;
    case AVRO_BOOLEAN:
        avro_value_get_boolean(v, &x.i32);
        json_bool(j, NULL, x.i32);
        break;
    case AVRO_INT32:
        avro_value_get_int(v, &x.i32);
        put_integer(j, type, x.i32);
        break;
    case AVRO_INT64:
        avro_value_get_long(v, &x.i64);
        put_integer(j, type, x.i64);
        break;
    case AVRO_FLOAT:
        avro_value_get_float(v, &x.f32);
        kdecode_put_real(j, x.f32, true);
        break;
    case AVRO_DOUBLE:
        avro_value_get_double(v, &x.f64);
        kdecode_put_real(j, x.f64, false);
        break;
    case AVRO_STRING:
        avro_value_get_string(v, &x.text, &n); // n includes a zero byte
        p->fault = n ? p->fault : "a string has a negative length";
        json_text(j, NULL, slice_of(x.text, n ? n - 1 : 0));
        break;
    case AVRO_BYTES:
        avro_value_get_bytes(v, &x.bytes, &n);
        put_bytes(j, type, x.bytes, n);
        break;
    case AVRO_FIXED:
        avro_value_get_fixed(v, &x.bytes, &n);
        put_bytes(j, type, x.bytes, n);
        break;
    case AVRO_ENUM:
        avro_value_get_enum(v, &x.i32);
        x.text = json_string_value(json_array_get(json_object_get(type, "symbols"), (size_t)x.i32));
        p->fault = x.text ? p->fault : "an enum has no such symbol";
        json_text(j, NULL, slice_str(x.text));
        break;
    case AVRO_UNION:
        put_union(p, type, v);
        break;
    default:
        put_parts(p, type, v, kind);
    }
}

static bool decode(void *schema, const struct payload *in, struct buf *out)
{
    struct schema *s = schema;
    struct printer p = {.s = s, .j = {.b = out, .compact = true}};
    if (strcmp(kind_of(s->root), "bytes") == 0) { // Confluent's serializers write no length then.
        kdecode_put_base64(&p.j, slice_of(in->p, in->n));
        return true;
    }
    avro_value_t all, root;
    avro_reader_t reader = avro_reader_memory((const char *)in->p, (int64_t)in->n);
    must(reader);
    must(avro_generic_value_new(s->class, &all) == 0);
    must(avro_value_get_by_index(&all, s->root_index, &root, NULL) == 0);
    forget_error();
    if (avro_value_read(reader, &root)) {
        p.fault = avro_strerror();
    } else if (avro_skip(reader, 1) == 0) {
        p.fault = "bytes remain behind the value";
    } else {
        put_value(&p, s->root, &root);
    }
    avro_value_decref(&all);
    avro_reader_free(reader);
    return !p.fault || format_fail(out, "%s", p.fault);
}

const struct format format_avro = {compile, decode, free_schema};
