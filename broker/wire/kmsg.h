// SPDX-License-Identifier: Apache-2.0
//
// Kafka's messages as C structs, and the one codec for all of them and all of their versions.
//
// The tables in messages/ describe the fields (columns: messages.def). They become the structs
// below and the rows that the codec walks. A struct holds the fields of all versions; what a
// version does not have keeps its default when decoded and is left out when encoded.
//
// Decoded strings, bytes and records point into the input; arrays live in the arena. Null and empty
// differ: a null string has p == NULL, and a null array or struct has the pointer NULL.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"
#include "base/slice.h"
#include "broker/wire/kin.h"

struct kmsg_uuid {
    uint8_t bytes[16]; // all zero: none
};

#define KMSG_C_BOOL    bool
#define KMSG_C_I8      int8_t
#define KMSG_C_I16     int16_t
#define KMSG_C_I32     int32_t
#define KMSG_C_I64     int64_t
#define KMSG_C_F64     double
#define KMSG_C_UUID    struct kmsg_uuid
#define KMSG_C_STR     struct slice
#define KMSG_C_BYTES   struct slice
#define KMSG_C_RECORDS struct slice

#define STRUCT(name)                 struct name {
#define FIELD(kind, name, from, ...) KMSG_C_##kind name;
#define MANY(kind, name, from, ...) \
    KMSG_C_##kind *name;            \
    int32_t name##_n;
#define ONE(type, name, from, ...)   struct type name;
#define MAYBE(type, name, from, ...) struct type *name;
#define LIST(type, name, from, ...) \
    struct type *name;              \
    int32_t name##_n;
#define END(name) \
    }             \
    ;
#include "broker/wire/messages.def"

enum kmsg_kind {
    KMSG_BOOL,
    KMSG_I8,
    KMSG_I16,
    KMSG_I32,
    KMSG_I64,
    KMSG_F64,
    KMSG_UUID,
    KMSG_STR,
    KMSG_BYTES,
    KMSG_RECORDS,
    KMSG_STRUCT
};

struct kmsg_struct;

// One field of a struct. The last row of each table has no name.
struct kmsg_field {
    const char *name;
    uint32_t at; // offset in the struct; of an array the int32 count stands behind the pointer
    enum kmsg_kind kind;
    bool many;                      // an array
    bool maybe;                     // a pointer to a struct, or NULL
    int8_t from, to;                // versions that have it
    int8_t null_from;               // first version in which it may be null; -1: never
    int8_t tag;                     // number of a tagged field; -1: it is an ordinary one
    int64_t def;                    // default of a number
    const struct kmsg_struct *type; // of KMSG_STRUCT
};

struct kmsg_struct {
    const char *name;
    const struct kmsg_field *(*fields)(void);
    size_t size;
};

#define STRUCT(name) extern const struct kmsg_struct kmsg_##name;
#define FIELD(...)
#define MANY(...)
#define ONE(...)
#define MAYBE(...)
#define LIST(...)
#define END(name)
#include "broker/wire/messages.def"

// Which message in which version, and whether that version is a flexible one.
struct kmsg_form {
    const struct kmsg_struct *type;
    int16_t version;
    bool flexible;
};

// An array field, as LIST and MANY lay it out. The next field may follow `n` without padding.
struct kmsg_array {
    void *v;
    int32_t n;
};

const struct kmsg_field *kmsg_field(const struct kmsg_struct *type, const char *name); // or NULL
size_t kmsg_element_size(const struct kmsg_field *f);

static inline bool kmsg_in_version(const struct kmsg_field *f, int16_t version)
{
    return version >= f->from && version <= f->to;
}

static inline struct kmsg_array *kmsg_array(const void *msg, const struct kmsg_field *f)
{
    return (struct kmsg_array *)((uintptr_t)msg + f->at);
}

// Sets every field to its default.
void kmsg_init(const struct kmsg_struct *type, void *msg);
// An array of n structs in the arena, each like after kmsg_init().
void *kmsg_make(struct arena *a, const struct kmsg_struct *type, int32_t n);

// Decodes one message from the start of `in`; what is behind it stays unread. Arrays take at most
// `memory_max` bytes of the arena. The error is in in->err: ERR_CUT, ERR_MALFORMED, ERR_LIMIT.
void kmsg_decode(struct kin *in, struct kmsg_form form, size_t memory_max, struct arena *a,
                 void *msg);

// What the decoder may still take. broker/limits.h explains the last three.
struct kmsg_allowance {
    size_t memory, items, text_bytes, key_bytes;
};

enum kmsg_excess {
    KMSG_NO_EXCESS,
    KMSG_STRING_EXCESS,
    KMSG_MEMORY_EXCESS,
    KMSG_ITEMS_EXCESS,
    KMSG_TEXT_EXCESS,
    KMSG_KEYS_EXCESS
};

// The same for an untrusted message. Reduces *left, and returns the cause of an ERR_LIMIT.
enum kmsg_excess kmsg_decode_within(struct kin *in, struct kmsg_form form,
                                    struct kmsg_allowance *left, struct arena *a, void *msg);

// Returns false, and leaves b as it was, if a string is longer than the protocol allows.
must_check bool kmsg_try_encode(struct buf *b, struct kmsg_form form, const void *msg);
// The name of the first field with such a string, or NULL.
const char *kmsg_find_long(struct kmsg_form form, const void *msg);
// For a message whose strings are known to fit, for example because they were decoded.
void kmsg_encode(struct buf *b, struct kmsg_form form, const void *msg);
// The start of a text for people that may quote long input. It fits any field, and ends between two
// characters.
struct slice kmsg_shorten(struct slice text);
// The same for a message with parts that are not in memory: slices or arrays with n > 0 and a null
// pointer. Each leaves a gap behind its length, and the next element of `gaps` gets its place in b.
// False: a string is too long, or b has grown beyond `max` bytes. Then b is incomplete.
bool kmsg_encode_with_gaps(struct buf *b, struct kmsg_form form, const void *msg, size_t max,
                           size_t *gaps);
// Encodes the elements of an array field of msg, which fill such a gap. It fails in the same way.
bool kmsg_encode_elements(struct buf *b, struct kmsg_form form, const void *msg, size_t max,
                          const struct kmsg_field *f);
// Text for logs and tests: name{field=value ...} with the fields that the version has.
void kmsg_fmt(struct buf *b, struct kmsg_form form, const void *msg);
