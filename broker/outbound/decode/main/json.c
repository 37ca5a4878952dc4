// SPDX-License-Identifier: Apache-2.0
//
// A payload with a JSON Schema is JSON already. It only loses its white space, so numbers of any
// size stay exact. It is not validated against the schema.
#include <jansson.h>

#include "base/buf.h"
#include "broker/outbound/decode/main/formats.h"

static void *compile(const struct source *v, size_t n, struct buf *out)
{
    (void)v, (void)n, (void)out;
    return mem_alloc(0);
}

static bool decode(void *schema, const struct payload *in, struct buf *out)
{
    (void)schema;
    json_error_t error;
    json_t *v = json_loadb((const char *)in->p, in->n,
                           JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL, &error);
    if (!v) {
        return format_fail(out, "%s", error.text);
    }
    json_decref(v);
    bool is_in_string = false, is_escaped = false;
    for (size_t i = 0; i < in->n; i++) {
        uint8_t c = in->p[i];
        if (is_in_string || c > ' ') {
            buf_put_u8(out, c);
        }
        is_in_string ^= c == '"' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
    }
    return true;
}

const struct format format_json = {compile, decode, mem_free};
