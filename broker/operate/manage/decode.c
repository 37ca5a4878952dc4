// SPDX-License-Identifier: Apache-2.0
#define _GNU_SOURCE // memmem
#include "broker/operate/manage/decode.h"

#include "broker/operate/manage/manage.h"
#include "broker/outbound/client/decoding.h"

static struct slice last_header(const struct kmanage_record *r, const char *key)
{
    struct kin in = kin_of(r->headers);
    struct slice value = SLICE_NULL;
    for (int32_t i = 0; i < r->headers_n && !in.err; i++) {
        struct kmanage_header h = kmanage_header_get(&in);
        value = slice_eq_str(h.key, key) ? h.value : value;
    }
    return value;
}

static struct kdatum datum_of(const struct kclient *c, const struct kmanage_record *r, bool is_key,
                              enum kdecode_as as)
{
    static const struct kdatum raw = {.as = KDECODE_RAW};
    struct kdatum x = {.as = as, .is_key = is_key, .bytes = is_key ? r->key : r->value};
    if (!x.bytes.p || as == KDECODE_RAW) {
        return raw;
    }
    x.type = kinternal_type_of(r->topic, r->key);
    bool guesses = as == KDECODE_AUTO && !x.type;
    if (guesses && !kclient_has_registry(c)) {
        return raw;
    }
    x.as = guesses ? KDECODE_REGISTRY : as;
    x.header = last_header(r, is_key ? "__key_schema_id" : "__value_schema_id");
    return guesses && !kdatum_names_schema(&x) ? raw : x;
}

bool kmanage_decode_may_apply(const struct kclient *c, enum kdecode_as key_as,
                              enum kdecode_as value_as, struct slice topic)
{
    enum kdecode_as as = key_as > value_as ? key_as : value_as;
    return as == KDECODE_AUTO ? kclient_has_registry(c) || kinternal_type_of(topic, SLICE_NULL)
                              : as != KDECODE_RAW;
}

static bool has_prefix(enum kdecode_as as, struct slice bytes)
{
    return as == KDECODE_AUTO && bytes.n && !bytes.p[0] &&
           kdatum_names_schema(&(struct kdatum){.bytes = bytes});
}

// It reads much less of a record than krecord_next(), because a search asks it for all batches.
bool kmanage_decode_may_apply_to_batch(enum kdecode_as key_as, enum kdecode_as value_as,
                                       struct slice topic, struct slice records)
{
    const struct slice name = SLICE_LIT("_schema_id");
    bool may =
        key_as > KDECODE_AUTO || value_as > KDECODE_AUTO || kinternal_type_of(topic, SLICE_NULL);
    for (struct kin in = kin_of(records); !may && kin_left(&in);) {
        struct slice record = kin_bytes_of(&in, kin_varint(&in));
        if (!record.n) {
            return true;
        }
        struct kin body = kin_of(slice_skip(record, 1));
        kin_varlong(&body); // the time
        kin_varint(&body);  // the offset
        may = has_prefix(key_as, kin_bytes_of(&body, kin_varint(&body))) ||
              has_prefix(value_as, kin_bytes_of(&body, kin_varint(&body))) ||
              (kin_left(&body) > name.n && memmem(body.p, kin_left(&body), name.p, name.n));
    }
    return may;
}

bool kmanage_decode_applies(const struct kclient *c, enum kdecode_as key_as,
                            enum kdecode_as value_as, const struct kmanage_record *r)
{
    return datum_of(c, r, true, key_as).as != KDECODE_RAW ||
           datum_of(c, r, false, value_as).as != KDECODE_RAW;
}

void kmanage_decode_begin(struct kmanage_decode *op)
{
    struct ktask *t = &op->task;
    size_t n = (size_t)op->n;
    struct kdatum *v = KMANAGE_ARRAY(t, struct kdatum, 2 * n);
    for (size_t i = 0; i < n; i++) {
        v[2 * i] = datum_of(t->client, &op->records[i], true, op->key_as);
        v[2 * i + 1] = datum_of(t->client, &op->records[i], false, op->value_as);
    }
    op->results_n = 2 * n;
    op->results = ktask_decode(t, v, &op->results_n);
}
