// SPDX-License-Identifier: Apache-2.0
//
// Walks the rows of a message's tables to read, write and print it. Flexible versions write lengths
// as varints of n + 1 and end each struct with its tagged fields; the others write them as int16 or
// int32, with -1 for null.
//
// For Produce and Fetch the compiler does the walking: compiled.def calls the same functions for
// each row, and they shrink to what that row needs. `nested` is the function for a row's struct.
#include "broker/wire/kmsg.h"

#include <inttypes.h>

#include "base/must.h"
#include "broker/limits.h"

#define FOLDED static inline __attribute__((always_inline))

// ---- the tables

enum { LAST = INT8_MAX };

#define ROW(kind_, name_, from_, to_, ...) \
    {.name = #name_,                       \
     .at = offsetof(self, name_),          \
     .kind = KMSG_##kind_,                 \
     .from = (from_),                      \
     .to = (to_),                          \
     .null_from = -1,                      \
     .tag = -1,                            \
     __VA_ARGS__}
#define NULL_FROM(version) .null_from = (version)
#define TAG(number)        .tag = (number)
#define DEFAULT(number)    .def = (number)

#define STRUCT(name_)                                  \
    static const struct kmsg_field *rows_##name_(void) \
    {                                                  \
        typedef struct name_ self;                     \
        static const struct kmsg_field rows[] = {
#define FIELD(...)        ROW(__VA_ARGS__),
#define MANY(...)         ROW(__VA_ARGS__, .many = true),
#define ONE(type_, ...)   ROW(STRUCT, __VA_ARGS__, .type = &kmsg_##type_),
#define MAYBE(type_, ...) ROW(STRUCT, __VA_ARGS__, .type = &kmsg_##type_, .maybe = true),
#define LIST(type_, ...)  ROW(STRUCT, __VA_ARGS__, .type = &kmsg_##type_, .many = true),
#define END(name_)   \
    {                \
        .name = NULL \
    }                \
    }                \
    ;                \
    return rows;     \
    }                \
    const struct kmsg_struct kmsg_##name_ = {#name_, rows_##name_, sizeof(struct name_)};
#pragma GCC diagnostic ignored "-Woverride-init" // of the two defaults in ROW
#include "broker/wire/messages.def"

const struct kmsg_field *kmsg_field(const struct kmsg_struct *type, const char *name)
{
    const struct kmsg_field *f = type->fields();
    while (f->name && strcmp(f->name, name) != 0) {
        f++;
    }
    return f->name ? f : NULL;
}

FOLDED size_t element_size(const struct kmsg_field *f)
{
    static const uint8_t sizes[] = {[KMSG_BOOL] = sizeof(bool),
                                    [KMSG_I8] = 1,
                                    [KMSG_I16] = 2,
                                    [KMSG_I32] = 4,
                                    [KMSG_I64] = 8,
                                    [KMSG_F64] = sizeof(double),
                                    [KMSG_UUID] = sizeof(struct kmsg_uuid),
                                    [KMSG_STR] = sizeof(struct slice),
                                    [KMSG_BYTES] = sizeof(struct slice),
                                    [KMSG_RECORDS] = sizeof(struct slice)};
    return f->kind == KMSG_STRUCT ? f->type->size : sizes[f->kind];
}

size_t kmsg_element_size(const struct kmsg_field *f)
{
    return element_size(f);
}

FOLDED bool may_be_null(const struct kmsg_field *f, int16_t version)
{
    return f->null_from >= 0 && version >= f->null_from;
}

#define COMPILED(verb, type)                                      \
    ((type) == &kmsg_produce_request    ? verb##_produce_request  \
     : (type) == &kmsg_produce_response ? verb##_produce_response \
     : (type) == &kmsg_fetch_request    ? verb##_fetch_request    \
     : (type) == &kmsg_fetch_response   ? verb##_fetch_response   \
                                        : verb##_struct)

// ---- defaults

typedef void init_fn(const struct kmsg_struct *type, void *msg);

FOLDED void init_value(const struct kmsg_field *f, void *at, init_fn *nested)
{
    if (f->many) {
        *(struct kmsg_array *)at = (struct kmsg_array){NULL, 0};
        return;
    }
    switch (f->kind) {
    case KMSG_BOOL:
        *(bool *)at = f->def != 0;
        break;
    case KMSG_I8:
        *(int8_t *)at = (int8_t)f->def;
        break;
    case KMSG_I16:
        *(int16_t *)at = (int16_t)f->def;
        break;
    case KMSG_I32:
        *(int32_t *)at = (int32_t)f->def;
        break;
    case KMSG_I64:
        *(int64_t *)at = f->def;
        break;
    case KMSG_F64:
        *(double *)at = (double)f->def;
        break;
    case KMSG_UUID:
        *(struct kmsg_uuid *)at = (struct kmsg_uuid){{0}};
        break;
    case KMSG_STR:
    case KMSG_BYTES:
    case KMSG_RECORDS:
        *(struct slice *)at = f->null_from >= 0 ? SLICE_NULL : SLICE_LIT("");
        break;
    case KMSG_STRUCT:
        if (f->maybe) {
            *(void **)at = NULL;
        } else {
            nested(f->type, at);
        }
        break;
    }
}

static void init_struct(const struct kmsg_struct *type, void *msg)
{
    for (const struct kmsg_field *f = type->fields(); f->name; f++) {
        init_value(f, (char *)msg + f->at, init_struct);
    }
}

#define STRUCT(name_)                                                   \
    static void init_##name_(const struct kmsg_struct *type, void *msg) \
    {                                                                   \
        typedef struct name_ self;                                      \
        (void)type;
#define STEP(f, type_) init_value(f, (char *)msg + (f)->at, init_##type_);
#define END(name_)     }
#include "broker/wire/compiled.def"

void kmsg_init(const struct kmsg_struct *type, void *msg)
{
    bool is_hot = type == &kmsg_produce_response_partition;
    (is_hot ? init_produce_response_partition : COMPILED(init, type))(type, msg);
}

void *kmsg_make(struct arena *a, const struct kmsg_struct *type, int32_t n)
{
    uint8_t *v = arena_alloc(a, type->size * (size_t)n);
    if (n > 0) {
        kmsg_init(type, v);
    }
    for (int32_t i = 1; i < n; i++) {
        memcpy(v + type->size * (size_t)i, v, type->size);
    }
    return v;
}

FOLDED int64_t number_at(const struct kmsg_field *f, const void *at)
{
    switch (f->kind) {
    case KMSG_BOOL:
        return *(const bool *)at;
    case KMSG_I8:
        return *(const int8_t *)at;
    case KMSG_I16:
        return *(const int16_t *)at;
    case KMSG_I32:
        return *(const int32_t *)at;
    default:
        must(f->kind == KMSG_I64);
        return *(const int64_t *)at;
    }
}

typedef bool is_default_fn(const struct kmsg_struct *type, const void *msg);

// A tagged field with its default value is left out.
FOLDED bool is_default(const struct kmsg_field *f, const void *at, is_default_fn *nested)
{
    if (f->many) {
        const struct kmsg_array *m = at;
        return m->n == 0 && (f->null_from < 0 || !m->v);
    }
    if (f->maybe) {
        return !*(void *const *)at;
    }
    switch (f->kind) {
    case KMSG_UUID:
        return memcmp(at, &(struct kmsg_uuid){{0}}, sizeof(struct kmsg_uuid)) == 0;
    case KMSG_STR:
    case KMSG_BYTES:
    case KMSG_RECORDS: {
        const struct slice *s = at;
        return s->n == 0 && (f->null_from < 0 || !s->p);
    }
    case KMSG_STRUCT:
        return nested(f->type, at);
    default:
        return number_at(f, at) == f->def;
    }
}

static bool is_default_struct(const struct kmsg_struct *type, const void *msg)
{
    for (const struct kmsg_field *f = type->fields(); f->name; f++) {
        if (!is_default(f, (const char *)msg + f->at, is_default_struct)) {
            return false;
        }
    }
    return true;
}

#define STRUCT(name_)                                                                      \
    __attribute__((unused)) static bool is_default_##name_(const struct kmsg_struct *type, \
                                                           const void *msg)                \
    {                                                                                      \
        typedef struct name_ self;                                                         \
        (void)type;                                                                        \
        bool all = true;
#define STEP(f, type_) all &= is_default(f, (const char *)msg + (f)->at, is_default_##type_);
#define END(name_) \
    return all;    \
    }
#include "broker/wire/compiled.def"

// ---- reading

struct reader {
    struct kin *in;
    int16_t version;
    bool flexible;
    struct kmsg_allowance *left;
    struct arena *a;
    size_t key_bytes; // of the strings so far in the present struct and those around it
    enum kmsg_excess excess;
};

// Takes n from a part of the allowance. False: there is not enough, and the message has failed.
static bool spend(struct reader *r, size_t *left, size_t n, enum kmsg_excess excess)
{
    if (n <= *left) {
        *left -= n;
        return true;
    }
    r->excess = r->in->err ? r->excess : excess;
    kin_fail(r->in, ERR_LIMIT);
    return false;
}

typedef void read_fn(struct reader *r, const struct kmsg_struct *type, void *to);
static read_fn read_struct;

// Returns -1 for null.
FOLDED int64_t read_length(struct reader *r, bool is_short)
{
    if (r->flexible) {
        return (int64_t)kin_varuint(r->in, UINT32_MAX) - 1;
    }
    return is_short ? kin_i16(r->in) : kin_i32(r->in);
}

FOLDED void read_bytes(struct reader *r, const struct kmsg_field *f, struct slice *to)
{
    *to = kin_bytes_of(r->in, read_length(r, f->kind == KMSG_STR));
    if (!to->p && !may_be_null(f, r->version)) {
        kin_fail(r->in, ERR_MALFORMED);
    }
    if (f->kind == KMSG_STR) {
        spend(r, &(size_t){KLIMIT_STRING_BYTES}, to->n, KMSG_STRING_EXCESS);
        r->key_bytes += f->many ? 0 : to->n;
    }
    if (f->kind != KMSG_RECORDS) {
        spend(r, &r->left->text_bytes, to->n, KMSG_TEXT_EXCESS);
    }
}

FOLDED void read_one(struct reader *r, const struct kmsg_field *f, void *to, read_fn *nested)
{
    switch (f->kind) {
    case KMSG_BOOL:
        *(bool *)to = kin_i8(r->in) != 0;
        break;
    case KMSG_I8:
        *(int8_t *)to = kin_i8(r->in);
        break;
    case KMSG_I16:
        *(int16_t *)to = kin_i16(r->in);
        break;
    case KMSG_I32:
        *(int32_t *)to = kin_i32(r->in);
        break;
    case KMSG_I64:
        *(int64_t *)to = kin_i64(r->in);
        break;
    case KMSG_F64: {
        int64_t bits = kin_i64(r->in);
        memcpy(to, &bits, sizeof(bits));
        break;
    }
    case KMSG_UUID: {
        const uint8_t *p = kin_take(r->in, sizeof(struct kmsg_uuid));
        if (p) {
            memcpy(to, p, sizeof(struct kmsg_uuid));
        }
        break;
    }
    case KMSG_STR:
    case KMSG_BYTES:
    case KMSG_RECORDS:
        read_bytes(r, f, to);
        break;
    case KMSG_STRUCT:
        nested(r, f->type, to);
        break;
    }
}

FOLDED void read_many(struct reader *r, const struct kmsg_field *f, struct kmsg_array *to,
                      read_fn *nested)
{
    int64_t n = read_length(r, false);
    size_t size = element_size(f);
    if (n < 0) {
        if (!r->in->err && (n < -1 || !may_be_null(f, r->version))) {
            kin_fail(r->in, ERR_MALFORMED);
        }
        return;
    }
    if ((uint64_t)n > kin_left(r->in)) { // every element takes a byte at least
        kin_fail(r->in, ERR_CUT);
        return;
    }
    if (!spend(r, &r->left->items, (size_t)n, KMSG_ITEMS_EXCESS) ||
        !spend(r, &r->left->key_bytes, (size_t)n * r->key_bytes, KMSG_KEYS_EXCESS) ||
        !spend(r, &r->left->memory, (size_t)n * size, KMSG_MEMORY_EXCESS)) {
        return;
    }
    to->v = arena_zalloc(r->a, (size_t)n * size);
    for (int64_t i = 0; i < n && !r->in->err; i++) {
        read_one(r, f, (char *)to->v + (size_t)i * size, nested);
        to->n++;
    }
}

// A byte says whether the struct is there. Null is -1, and 0 in a tagged field.
FOLDED void read_maybe(struct reader *r, const struct kmsg_field *f, void **to)
{
    int8_t mark = kin_i8(r->in);
    if (mark >= (f->tag >= 0) && !r->in->err &&
        spend(r, &r->left->memory, f->type->size, KMSG_MEMORY_EXCESS)) {
        *to = arena_alloc(r->a, f->type->size);
        read_struct(r, f->type, *to);
    }
}

FOLDED void read_field(struct reader *r, const struct kmsg_field *f, void *msg, read_fn *nested)
{
    void *to = (char *)msg + f->at;
    if (f->many) {
        read_many(r, f, to, nested);
    } else if (f->maybe) {
        read_maybe(r, f, to);
    } else {
        read_one(r, f, to, nested);
    }
}

static const struct kmsg_field *find_tag(const struct kmsg_struct *type, int16_t version,
                                         uint64_t tag)
{
    for (const struct kmsg_field *f = type->fields(); f->name; f++) {
        if (f->tag >= 0 && (uint64_t)f->tag == tag && kmsg_in_version(f, version)) {
            return f;
        }
    }
    return NULL;
}

// Unknown tags are skipped. A known one must fill its size exactly.
static void read_tags(struct reader *r, const struct kmsg_struct *type, void *msg)
{
    uint64_t n = kin_varuint(r->in, UINT32_MAX);
    int64_t last = -1;
    // Each tag takes two bytes at least, so a larger number is a malformed message.
    spend(r, &r->left->items, n <= kin_left(r->in) ? n : 0, KMSG_ITEMS_EXCESS);
    for (uint64_t i = 0; i < n && !r->in->err; i++) {
        uint64_t tag = kin_varuint(r->in, UINT32_MAX);
        uint64_t size = kin_varuint(r->in, UINT32_MAX);
        const uint8_t *p = kin_take(r->in, size);
        const struct kmsg_field *f = find_tag(type, r->version, tag);
        if (!p || (int64_t)tag <= last) {
            kin_fail(r->in, ERR_MALFORMED);
            return;
        }
        last = (int64_t)tag;
        if (!f) {
            continue;
        }
        struct kin value = kin_of(slice_of(p, size)), *outer = r->in;
        r->in = &value;
        read_field(r, f, msg, read_struct);
        r->in = outer;
        if (value.err || kin_left(&value)) {
            kin_fail(r->in, value.err ? value.err : ERR_MALFORMED);
        }
    }
}

FOLDED void read_row(struct reader *r, const struct kmsg_field *f, void *to, read_fn *nested)
{
    if (f->tag < 0 && kmsg_in_version(f, r->version) && !r->in->err) {
        read_field(r, f, to, nested);
    }
}

FOLDED void read_end(struct reader *r, const struct kmsg_struct *type, void *to, size_t key_bytes)
{
    if (r->flexible && kin_left(r->in) && *r->in->p == 0) {
        r->in->p++;
    } else if (r->flexible) {
        read_tags(r, type, to);
    }
    r->key_bytes = key_bytes;
}

static void read_struct(struct reader *r, const struct kmsg_struct *type, void *to)
{
    size_t key_bytes = r->key_bytes;
    init_struct(type, to);
    for (const struct kmsg_field *f = type->fields(); f->name; f++) {
        read_row(r, f, to, read_struct);
    }
    read_end(r, type, to, key_bytes);
}

#define STRUCT(name_)                                                                    \
    static void read_##name_(struct reader *r, const struct kmsg_struct *type, void *to) \
    {                                                                                    \
        typedef struct name_ self;                                                       \
        size_t key_bytes = r->key_bytes;                                                 \
        init_##name_(type, to);
#define STEP(f, type_) read_row(r, f, to, read_##type_);
#define END(name_)                    \
    read_end(r, type, to, key_bytes); \
    }
#include "broker/wire/compiled.def"

enum kmsg_excess kmsg_decode_within(struct kin *in, struct kmsg_form form,
                                    struct kmsg_allowance *left, struct arena *a, void *msg)
{
    struct reader r = {
        .in = in, .version = form.version, .flexible = form.flexible, .left = left, .a = a};
    COMPILED(read, form.type)(&r, form.type, msg);
    return r.excess;
}

void kmsg_decode(struct kin *in, struct kmsg_form form, size_t memory_max, struct arena *a,
                 void *msg)
{
    struct kmsg_allowance left = {memory_max, SIZE_MAX, SIZE_MAX, SIZE_MAX};
    kmsg_decode_within(in, form, &left, a, msg);
}

// ---- writing

struct writer {
    struct buf *b;
    int16_t version;
    bool flexible;
    size_t max; // of b; arrays end early beyond it
    size_t **gaps;
    const char **too_long; // gets the name of the first field whose string does not fit
};

typedef void write_fn(const struct writer *w, const struct kmsg_struct *type, const void *msg);
static write_fn write_struct;

static void write_length(const struct writer *w, int64_t n, bool is_short)
{
    if (w->flexible) {
        kout_varuint(w->b, (uint64_t)(n + 1));
    } else if (is_short) {
        kout_i16(w->b, (int16_t)n);
    } else {
        must(n <= INT32_MAX);
        buf_put_i32(w->b, (int32_t)n);
    }
}

struct slice kmsg_shorten(struct slice s)
{
    size_t n = KLIMIT_STRING_BYTES / 4; // so it still fits when another text quotes it
    if (s.n <= n) {
        return s;
    }
    for (int i = 0; i < 3 && (s.p[n] & 0xc0) == 0x80; i++) {
        n--;
    }
    return slice_head(s, n);
}

FOLDED void write_one(const struct writer *w, const struct kmsg_field *f, const void *from,
                      write_fn *nested)
{
    switch (f->kind) {
    case KMSG_BOOL:
    case KMSG_I8:
        buf_put_u8(w->b, (uint8_t)number_at(f, from));
        break;
    case KMSG_I16:
        kout_i16(w->b, (int16_t)number_at(f, from));
        break;
    case KMSG_I32:
        buf_put_i32(w->b, (int32_t)number_at(f, from));
        break;
    case KMSG_I64:
        buf_put_i64(w->b, number_at(f, from));
        break;
    case KMSG_F64: {
        int64_t bits;
        memcpy(&bits, from, sizeof(bits));
        buf_put_i64(w->b, bits);
        break;
    }
    case KMSG_UUID:
        buf_put(w->b, from, sizeof(struct kmsg_uuid));
        break;
    case KMSG_STR:
    case KMSG_BYTES:
    case KMSG_RECORDS: {
        struct slice s = *(const struct slice *)from;
        bool null = !s.p && s.n == 0 && may_be_null(f, w->version);
        if (f->kind == KMSG_STR && __builtin_expect(s.n > KLIMIT_STRING_BYTES, 0)) {
            *w->too_long = *w->too_long ? *w->too_long : f->name;
            break;
        }
        write_length(w, null ? -1 : (int64_t)s.n, f->kind == KMSG_STR);
        if (s.n && !s.p) {
            *(*w->gaps)++ = w->b->n;
        } else {
            buf_put_slice(w->b, s);
        }
        break;
    }
    case KMSG_STRUCT:
        nested(w, f->type, from);
        break;
    }
}

FOLDED void write_elements(const struct writer *w, const struct kmsg_field *f,
                           const struct kmsg_array *m, write_fn *nested)
{
    size_t size = element_size(f);
    for (int32_t i = 0; i < m->n && w->b->n <= w->max; i++) {
        write_one(w, f, (const char *)m->v + (size_t)i * size, nested);
    }
}

FOLDED void write_field(const struct writer *w, const struct kmsg_field *f, const void *msg,
                        write_fn *nested)
{
    const void *from = (const char *)msg + f->at;
    if (f->maybe) {
        from = *(const void *const *)from;
        buf_put_u8(w->b, from ? 1 : f->tag < 0 ? 0xff : 0); // in a tagged field it is a varint
    }
    if (!f->many) {
        if (from) {
            write_one(w, f, from, nested);
        }
        return;
    }
    const struct kmsg_array *m = from;
    bool null = !m->v && m->n == 0 && may_be_null(f, w->version);
    write_length(w, null ? -1 : m->n, false);
    if (m->n && !m->v) {
        *(*w->gaps)++ = w->b->n;
    } else {
        write_elements(w, f, m, nested);
    }
}

// A null struct is written too, because Kafka reads a missing one as an empty struct.
FOLDED bool is_set_tag(const struct writer *w, const struct kmsg_field *f, const void *msg,
                       is_default_fn *nested)
{
    return f->tag >= 0 && kmsg_in_version(f, w->version) &&
           (f->maybe || !is_default(f, (const char *)msg + f->at, nested));
}

static void write_tags(const struct writer *w, const struct kmsg_struct *type, const void *msg)
{
    const struct kmsg_field *set[16];
    size_t n = 0;
    for (const struct kmsg_field *f = type->fields(); f->name; f++) {
        if (is_set_tag(w, f, msg, is_default_struct)) {
            must(n < sizeof(set) / sizeof(set[0]));
            must(n == 0 || set[n - 1]->tag < f->tag); // the tables list them in order
            set[n++] = f;
        }
    }
    kout_varuint(w->b, n);
    struct buf value = {0};
    for (size_t i = 0; i < n; i++) {
        buf_clear(&value);
        write_field(&(struct writer){&value, w->version, true, SIZE_MAX, NULL, w->too_long}, set[i],
                    msg, write_struct);
        kout_varuint(w->b, (uint64_t)set[i]->tag);
        kout_varuint(w->b, value.n);
        buf_put_slice(w->b, buf_slice(&value));
    }
    buf_fini(&value);
}

FOLDED void write_row(const struct writer *w, const struct kmsg_field *f, const void *msg,
                      write_fn *nested)
{
    if (f->tag < 0 && kmsg_in_version(f, w->version)) {
        write_field(w, f, msg, nested);
    }
}

FOLDED void write_end(const struct writer *w, const struct kmsg_struct *type, const void *msg,
                      bool has_tags)
{
    if (w->flexible && has_tags) {
        write_tags(w, type, msg);
    } else if (w->flexible) {
        buf_put_u8(w->b, 0);
    }
}

static void write_struct(const struct writer *w, const struct kmsg_struct *type, const void *msg)
{
    bool has_tags = false;
    for (const struct kmsg_field *f = type->fields(); f->name; f++) {
        write_row(w, f, msg, write_struct);
        has_tags |= f->tag >= 0;
    }
    write_end(w, type, msg, has_tags);
}

#define STRUCT(name_)                                                                 \
    static void write_##name_(const struct writer *w, const struct kmsg_struct *type, \
                              const void *msg)                                        \
    {                                                                                 \
        typedef struct name_ self;                                                    \
        bool has_tags = false;
#define STEP(f, type_)                   \
    write_row(w, f, msg, write_##type_); \
    has_tags |= is_set_tag(w, f, msg, is_default_##type_);
#define END(name_)                     \
    write_end(w, type, msg, has_tags); \
    }
#include "broker/wire/compiled.def"

// Returns the name of the first field whose string does not fit, or NULL.
static const char *write_message(struct buf *b, struct kmsg_form form, const void *msg, size_t max,
                                 size_t *gaps)
{
    const char *too_long = NULL;
    struct writer w = {b, form.version, form.flexible, max, &gaps, &too_long};
    COMPILED(write, form.type)(&w, form.type, msg);
    return too_long;
}

bool kmsg_try_encode(struct buf *b, struct kmsg_form form, const void *msg)
{
    size_t at = b->n;
    bool fits = !write_message(b, form, msg, SIZE_MAX, NULL);
    b->n = fits ? b->n : at;
    return fits;
}

const char *kmsg_find_long(struct kmsg_form form, const void *msg)
{
    struct buf b = {0};
    const char *too_long = write_message(&b, form, msg, SIZE_MAX, NULL);
    buf_fini(&b);
    return too_long;
}

void kmsg_encode(struct buf *b, struct kmsg_form form, const void *msg)
{
    const char *too_long = write_message(b, form, msg, SIZE_MAX, NULL);
    must(!too_long);
}

bool kmsg_encode_with_gaps(struct buf *b, struct kmsg_form form, const void *msg, size_t max,
                           size_t *gaps)
{
    return !write_message(b, form, msg, max, gaps) && b->n <= max;
}

bool kmsg_encode_elements(struct buf *b, struct kmsg_form form, const void *msg, size_t max,
                          const struct kmsg_field *f)
{
    const char *too_long = NULL;
    write_elements(&(struct writer){b, form.version, form.flexible, max, NULL, &too_long}, f,
                   kmsg_array(msg, f), write_struct);
    return !too_long && b->n <= max;
}

// ---- printing

enum { SHOWN_MAX = 40 }; // bytes of one string

static void fmt_struct(struct buf *b, const struct kmsg_struct *type, int16_t version,
                       const void *msg);

static void fmt_bytes(struct buf *b, const struct kmsg_field *f, struct slice s)
{
    if (!s.p) {
        buf_fmt(b, "null");
        return;
    }
    if (f->kind != KMSG_STR) {
        buf_fmt(b, "<%zu bytes>", s.n);
        return;
    }
    buf_fmt(b, "\"");
    for (size_t i = 0; i < s.n && i < SHOWN_MAX; i++) {
        bool plain = s.p[i] >= ' ' && s.p[i] < 0x7f && s.p[i] != '"' && s.p[i] != '\\';
        buf_fmt(b, plain ? "%c" : "\\x%02x", s.p[i]);
    }
    buf_fmt(b, s.n > SHOWN_MAX ? "...\"" : "\"");
}

static void fmt_one(struct buf *b, const struct kmsg_field *f, int16_t version, const void *at)
{
    switch (f->kind) {
    case KMSG_UUID:
        for (size_t i = 0; i < sizeof(struct kmsg_uuid); i++) {
            buf_fmt(b, "%02x", ((const struct kmsg_uuid *)at)->bytes[i]);
        }
        break;
    case KMSG_STR:
    case KMSG_BYTES:
    case KMSG_RECORDS:
        fmt_bytes(b, f, *(const struct slice *)at);
        break;
    case KMSG_STRUCT:
        fmt_struct(b, f->type, version, at);
        break;
    case KMSG_F64:
        buf_fmt(b, "%g", *(const double *)at);
        break;
    default:
        buf_fmt(b, "%" PRId64, number_at(f, at));
    }
}

static void fmt_struct(struct buf *b, const struct kmsg_struct *type, int16_t version,
                       const void *msg)
{
    const char *gap = "";
    buf_fmt(b, "{");
    for (const struct kmsg_field *f = type->fields(); f->name; f++) {
        const void *at = (const char *)msg + f->at;
        if (!kmsg_in_version(f, version) || (f->tag >= 0 && is_default(f, at, is_default_struct))) {
            continue;
        }
        buf_fmt(b, "%s%s=", gap, f->name);
        gap = " ";
        at = f->maybe ? *(const void *const *)at : at;
        if (!at) {
            buf_fmt(b, "null");
            continue;
        }
        if (!f->many) {
            fmt_one(b, f, version, at);
            continue;
        }
        const struct kmsg_array *m = at;
        buf_fmt(b, m->v || m->n ? "[" : "null");
        for (int32_t i = 0; i < m->n; i++) {
            buf_fmt(b, i ? " " : "");
            fmt_one(b, f, version, (const char *)m->v + (size_t)i * kmsg_element_size(f));
        }
        buf_fmt(b, m->v || m->n ? "]" : "");
    }
    buf_fmt(b, "}");
}

void kmsg_fmt(struct buf *b, struct kmsg_form form, const void *msg)
{
    buf_fmt(b, "%s", form.type->name);
    fmt_struct(b, form.type, form.version, msg);
}
