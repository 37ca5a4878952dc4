// SPDX-License-Identifier: Apache-2.0
//
// A datum is the key or the value of a record. This file has the ways to decode one, and the
// result.
#pragma once

#include "base/arena.h"
#include "base/json.h"

enum kdecode_as {
    KDECODE_RAW,
    KDECODE_AUTO, // Kafka's internal topics, and what names a schema if a registry is set
    KDECODE_REGISTRY,
    KDECODE_INT16, // Numbers are big-endian, as Kafka's serializers write them.
    KDECODE_INT32,
    KDECODE_INT64,
    KDECODE_UINT32,
    KDECODE_UINT64,
    KDECODE_FLOAT,
    KDECODE_DOUBLE,
    KDECODE_UUID,
    KDECODE_WAYS
};

#define KDECODE_NAMES \
    "raw, auto, registry, int16, int32, int64, uint32, uint64, float, double or uuid"

bool kdecode_as_read(struct slice name, enum kdecode_as *as); // false: it is none of KDECODE_NAMES

// With neither `json` nor `error`, there was nothing to decode.
struct kdecoded {
    struct slice json;  // one line; null: none
    const char *error;  // an untrusted sentence, or NULL
    const char *format; // "avro", "protobuf", "json", "kafka", "int64" and so on; NULL: unknown
    const char *schema; // its id or GUID, or NULL
};

// Writes the member `key` in the form of broker/operate/manage/decode.h, unless there was nothing
// to decode. `text_max` bounds the bytes of "text". 0: it writes "json" instead.
void kdecoded_json(struct json *j, const char *key, const struct kdecoded *d, size_t text_max);

// Decodes with one of the ways from KDECODE_INT16 on.
struct kdecoded kdecode_scalar(enum kdecode_as as, struct slice bytes, struct arena *mem);
// Writes the fewest digits that give the same number again. NaN and the infinities are strings.
void kdecode_put_real(struct json *j, double v, bool is_float);
void kdecode_put_base64(struct json *j, struct slice bytes);

enum { KDECODE_UUID_TEXT = 37 };
const char *kdecode_fmt_uuid(const uint8_t id[16], char text[KDECODE_UUID_TEXT]);
