// SPDX-License-Identifier: Apache-2.0
//
// The formats of reeve-decode. This header is also C++.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct buf;

struct source {
    const char *name; // under which other schemas import it
    const char *text;
};

struct payload {
    const uint8_t *p;
    size_t n;
    const int32_t *indexes; // Protobuf's path to the type of the message
    size_t indexes_n;
};

// Each source comes after those that it refers to, and the last one is the schema itself. After a
// failure, `out` has a part of a sentence, and otherwise one line of JSON.
struct format {
    void *(*compile)(const struct source *v, size_t n, struct buf *out); // NULL: it has failed
    bool (*decode)(void *schema, const struct payload *in, struct buf *out);
    void (*free)(void *schema);
};

extern const struct format format_avro, format_protobuf, format_json;

// Replaces the content of `out`, and returns false.
bool format_fail(struct buf *out, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void format_put(struct buf *out, const char *p, size_t n);
