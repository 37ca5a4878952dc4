// SPDX-License-Identifier: Apache-2.0
//
// Each function reads one message of metrics.proto or common.proto, so the depth is fixed. As in
// every reader of protobuf, a field with an unknown number or an unexpected type is skipped.
#include "broker/inbound/telemetry/otlp.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"

// ---- protobuf

enum { VARINT = 0, FIXED64 = 1, BYTES = 2, FIXED32 = 5 };
#define TAG(number, type) ((number) << 3 | (type))

struct field {
    uint64_t tag;
    uint64_t number;    // the value of the numeric types
    struct slice bytes; // that of BYTES
};

static bool take_varint(struct slice *in, uint64_t *to)
{
    enum { BYTES_MAX = 10 };
    *to = 0;
    for (size_t i = 0; i < in->n && i < BYTES_MAX; i++) {
        *to |= (uint64_t)(in->p[i] & 0x7f) << 7 * i;
        if (in->p[i] < 0x80) {
            *in = slice_skip(*in, i + 1);
            return true;
        }
    }
    return false;
}

static bool take_bytes(struct slice *in, uint64_t n, struct slice *to)
{
    if (n > in->n) {
        return false;
    }
    *to = slice_head(*in, (size_t)n);
    *in = slice_skip(*in, (size_t)n);
    return true;
}

static bool take_fixed(struct slice *in, size_t n, uint64_t *to)
{
    struct slice bytes = {0};
    bool has = take_bytes(in, n, &bytes);
    for (*to = 0; bytes.n;) {
        *to = *to << 8 | bytes.p[--bytes.n];
    }
    return has;
}

static bool take_value(struct slice *in, struct field *f)
{
    switch (f->tag & 7) {
    case VARINT:
        return take_varint(in, &f->number);
    case FIXED64:
        return take_fixed(in, 8, &f->number);
    case BYTES:
        return take_varint(in, &f->number) && take_bytes(in, f->number, &f->bytes);
    case FIXED32:
        return take_fixed(in, 4, &f->number);
    default:
        return false;
    }
}

// False: the message has ended, or *is_bad has been set. That error is sticky.
static bool next_field(struct slice *in, struct field *f, bool *is_bad)
{
    if (!in->n || *is_bad) {
        return false;
    }
    *f = (struct field){0};
    *is_bad = !take_varint(in, &f->tag) || f->tag < TAG(1, 0) || !take_value(in, f);
    return !*is_bad;
}

static double as_double(uint64_t bits)
{
    double v;
    memcpy(&v, &bits, sizeof(v));
    return v;
}

// ---- attributes

enum { ANY_STRING = 1, ANY_BOOL, ANY_INT, ANY_DOUBLE };

// Returns the field of its AnyValue.
static struct field read_key_value(struct slice in, struct slice *key, bool *is_bad)
{
    enum { KEY = 1, VALUE };
    struct field value = {0};
    *key = SLICE_NULL;
    for (struct field f; next_field(&in, &f, is_bad);) {
        if (f.tag == TAG(KEY, BYTES)) {
            *key = f.bytes;
        }
        for (struct field g; f.tag == TAG(VALUE, BYTES) && next_field(&f.bytes, &g, is_bad);) {
            value = g;
        }
    }
    return value;
}

static void check_attributes(struct kotlp_attributes of, bool *is_bad)
{
    struct slice key;
    for (struct field f; next_field(&of.rest, &f, is_bad);) {
        if (f.tag == TAG(of.field, BYTES)) {
            read_key_value(f.bytes, &key, is_bad);
        }
    }
}

static struct slice text_of(struct field value, char text[KOTLP_NUMBER_TEXT])
{
    switch (value.tag) {
    case TAG(ANY_STRING, BYTES):
        return value.bytes;
    case TAG(ANY_BOOL, VARINT):
        return slice_str(value.number ? "true" : "false");
    case TAG(ANY_INT, VARINT):
        snprintf(text, KOTLP_NUMBER_TEXT, "%" PRId64, (int64_t)value.number);
        return slice_str(text);
    case TAG(ANY_DOUBLE, FIXED64):
        snprintf(text, KOTLP_NUMBER_TEXT, "%.15g", as_double(value.number));
        return slice_str(text);
    default:
        return SLICE_NULL;
    }
}

bool kotlp_next_attribute(struct kotlp_attributes *from, struct kotlp_attribute *to)
{
    bool is_bad = false;
    for (struct field f; next_field(&from->rest, &f, &is_bad);) {
        if (f.tag == TAG(from->field, BYTES)) {
            to->value = text_of(read_key_value(f.bytes, &to->key, &is_bad), to->text);
            return true;
        }
    }
    return false;
}

// ---- metrics

struct reader {
    struct kotlp_metrics *to;
    size_t points_max;
    bool is_bad;
};

// NumberDataPoint. `p` has what the points of its metric share.
static void read_point(struct reader *r, struct slice in, struct kotlp_point p)
{
    enum { AS_DOUBLE = 4, AS_INT = 6, ATTRIBUTES, FLAGS, FLAG_NO_VALUE = 1 };
    bool has_value = false, is_withdrawn = false;
    p.attributes = (struct kotlp_attributes){in, ATTRIBUTES};
    check_attributes(p.attributes, &r->is_bad);
    for (struct field f; next_field(&in, &f, &r->is_bad);) {
        if (f.tag == TAG(AS_DOUBLE, FIXED64) || f.tag == TAG(AS_INT, FIXED64)) {
            p.value = f.tag >> 3 == AS_INT ? (double)(int64_t)f.number : as_double(f.number);
            has_value = true;
        } else if (f.tag == TAG(FLAGS, VARINT)) {
            is_withdrawn = f.number & FLAG_NO_VALUE;
        }
    }
    struct kotlp_metrics *m = r->to;
    if (!has_value || is_withdrawn) {
        return;
    }
    if (m->points_n == r->points_max) {
        m->excess++;
        return;
    }
    mem_grow((void **)&m->points, &m->points_cap, m->points_n + 1, sizeof(*m->points));
    m->points[m->points_n++] = p;
}

// Gauge or Sum. The fields of a sum usually follow its points.
static void read_points(struct reader *r, struct slice in, struct slice name, bool is_sum)
{
    enum { POINTS = 1, TEMPORALITY, IS_MONOTONIC, TEMPORALITY_DELTA = 1 };
    struct kotlp_point p = {.name = name};
    struct field f;
    for (struct slice rest = in; is_sum && next_field(&rest, &f, &r->is_bad);) {
        if (f.tag == TAG(TEMPORALITY, VARINT)) {
            p.is_delta = f.number == TEMPORALITY_DELTA;
        } else if (f.tag == TAG(IS_MONOTONIC, VARINT)) {
            p.is_monotonic = f.number;
        }
    }
    while (next_field(&in, &f, &r->is_bad)) {
        if (f.tag == TAG(POINTS, BYTES)) {
            read_point(r, f.bytes, p);
        }
    }
}

static void read_metric(struct reader *r, struct slice in)
{
    enum { NAME = 1, GAUGE = 5, SUM = 7, HISTOGRAM = 9, EXPONENTIAL_HISTOGRAM, SUMMARY };
    struct slice name = {0};
    struct field data = {0};
    for (struct field f; next_field(&in, &f, &r->is_bad);) {
        switch (f.tag) {
        case TAG(NAME, BYTES):
            name = f.bytes;
            break;
        case TAG(GAUGE, BYTES):
        case TAG(SUM, BYTES):
        case TAG(HISTOGRAM, BYTES):
        case TAG(EXPONENTIAL_HISTOGRAM, BYTES):
        case TAG(SUMMARY, BYTES):
            data = f;
            break;
        default:
            break;
        }
    }
    if (data.tag >> 3 >= HISTOGRAM) {
        r->to->unsupported++;
    } else {
        read_points(r, data.bytes, name, data.tag >> 3 == SUM);
    }
}

static void read_resource_metrics(struct reader *r, struct slice in)
{
    enum { RESOURCE = 1, SCOPE_METRICS = 2, RESOURCE_ATTRIBUTES = 1, SCOPE_METRIC = 2 };
    for (struct field f; next_field(&in, &f, &r->is_bad);) {
        if (f.tag == TAG(RESOURCE, BYTES) && !r->to->resource.field) {
            r->to->resource = (struct kotlp_attributes){f.bytes, RESOURCE_ATTRIBUTES};
            check_attributes(r->to->resource, &r->is_bad);
        }
        for (struct field g;
             f.tag == TAG(SCOPE_METRICS, BYTES) && next_field(&f.bytes, &g, &r->is_bad);) {
            if (g.tag == TAG(SCOPE_METRIC, BYTES)) {
                read_metric(r, g.bytes);
            }
        }
    }
}

enum err kotlp_decode(struct slice bytes, size_t points_max, struct kotlp_metrics *to)
{
    enum { RESOURCE_METRICS = 1 };
    struct reader r = {.to = to, .points_max = points_max};
    *to = (struct kotlp_metrics){0};
    for (struct field f; next_field(&bytes, &f, &r.is_bad);) {
        if (f.tag == TAG(RESOURCE_METRICS, BYTES)) {
            read_resource_metrics(&r, f.bytes);
        }
    }
    if (r.is_bad) {
        kotlp_fini(to);
    }
    return r.is_bad ? ERR_MALFORMED : ERR_OK;
}

void kotlp_fini(struct kotlp_metrics *m)
{
    mem_free(m->points);
    *m = (struct kotlp_metrics){0};
}
