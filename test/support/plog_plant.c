// SPDX-License-Identifier: Apache-2.0
#include "test/support/plog_plant.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "broker/storage/batch/codec.h"
#include "broker/storage/batch/plain.h"

struct record {
    int64_t offset;
    struct slice key, value;
};

static bool next_record(const char **text, struct record *r)
{
    char *p;
    r->offset = strtoll(*text, &p, 10);
    if (*p++ != ':') {
        return false;
    }
    r->key = slice_of(p, strcspn(p, "= "));
    p += r->key.n;
    r->value = *p == '=' ? slice_of(p + 1, strcspn(p + 1, " ")) : SLICE_NULL;
    *text = p + strcspn(p, " ");
    return true;
}

static void put_field(struct buf *out, struct slice field)
{
    const uint8_t *p = field.p;
    buf_put_i32(out, p ? (int32_t)field.n : -1);
    if (p) {
        buf_put(out, p, field.n);
    }
}

static void put_message(struct buf *out, int8_t format, uint8_t attributes, int64_t stored_offset,
                        const struct record *r)
{
    struct buf body = {0};
    buf_put_u8(&body, (uint8_t)format);
    buf_put_u8(&body, attributes);
    if (format) {
        buf_put_i64(&body, PPLANT_MS + r->offset);
    }
    put_field(&body, r->key);
    put_field(&body, r->value);
    buf_put_i64(out, stored_offset);
    buf_put_i32(out, (int32_t)body.n + 4);
    buf_put_i32(out, (int32_t)hash_crc32(HASH_CRC_INIT, buf_slice(&body)));
    buf_put_slice(out, buf_slice(&body));
    buf_fini(&body);
}

static void put_record(struct buf *out, int8_t format, int64_t first, const struct record *r)
{
    if (format < KBATCH_MAGIC) { // inside a compressed message, format 1 has relative offsets
        put_message(out, format, 0, format ? r->offset - first : r->offset, r);
        return;
    }
    krecord_encode(out, &(struct krecord){.timestamp_delta = r->offset - first,
                                          .offset_delta = (int32_t)(r->offset - first),
                                          .key = r->key,
                                          .value = r->value});
}

void pplant_records(struct buf *out, int8_t format, enum kbatch_codec codec, const char *records)
{
    bool alone = format < KBATCH_MAGIC && codec == KBATCH_PLAIN;
    int64_t first = alone ? 0 : strtoll(records, NULL, 10), last = first;
    int32_t count = 0;
    struct buf plain = {0}, packed = {0};
    for (struct record r; next_record(&records, &r); count++) {
        put_record(alone ? out : &plain, format, first, &r);
        last = r.offset;
    }
    plog_pack(codec, buf_slice(&plain), &packed);
    if (format == KBATCH_MAGIC) {
        struct kbatch header = {.base_offset = first,
                                .attributes = (int16_t)codec,
                                .last_delta = (int32_t)(last - first),
                                .base_timestamp = PPLANT_MS + first,
                                .max_timestamp = PPLANT_MS + last,
                                .producer_id = -1,
                                .producer_epoch = -1,
                                .base_sequence = -1,
                                .count = count};
        kbatch_encode(out, &header, buf_slice(&packed));
    } else if (!alone) {
        put_message(out, format, (uint8_t)codec, last,
                    &(struct record){last, SLICE_NULL, buf_slice(&packed)});
    }
    buf_fini(&plain);
    buf_fini(&packed);
}

const char *pplant_path(int64_t base, const char *suffix)
{
    static char path[128];
    snprintf(path, sizeof(path), PKIT_LOG "/%020" PRId64 "%s", base, suffix);
    return path;
}

void pplant_file(struct pkit *k, int64_t base, const char *suffix, struct slice content)
{
    fake_env_plant(k->f, pplant_path(base, suffix), content);
}

void pplant_segment(struct pkit *k, int64_t base, const char *suffix, const char *records)
{
    struct buf b = {0};
    const char *from = records;
    for (struct record r; next_record(&records, &r); from = records) {
        char one[128];
        snprintf(one, sizeof(one), "%.*s", (int)(records - from), from);
        pplant_records(&b, KBATCH_MAGIC, KBATCH_PLAIN, one);
    }
    pplant_file(k, base, suffix, buf_slice(&b));
    buf_fini(&b);
}

int64_t pplant_size(struct pkit *k, int64_t base, const char *suffix)
{
    struct slice content = fake_env_peek(k->f, pplant_path(base, suffix));
    return content.p ? (int64_t)content.n : -1;
}

// A batch that cannot be read shows as "offset:?".
static void put_text(struct slice batch, int64_t from, struct buf *out)
{
    struct kbatch b;
    must(kbatch_next(&batch, &b) == ERR_OK);
    if (b.magic != KBATCH_MAGIC || kbatch_codec(&b) || !kbatch_crc_is_valid(&b)) {
        buf_fmt(out, "%s%" PRId64 ":?", out->n ? " " : "", b.base_offset);
        return;
    }
    for (struct kin in = kin_of(b.records); kin_left(&in) && !(b.attributes & KBATCH_CONTROL);) {
        struct krecord r;
        krecord_next(&in, &r);
        must(!in.err);
        if (krecord_offset(&b, &r) >= from) {
            buf_fmt(out, "%s%" PRId64 ":%.*s%s%.*s", out->n ? " " : "", krecord_offset(&b, &r),
                    SLICE_ARG(r.key), r.value.p ? "=" : "", SLICE_ARG(r.value));
        }
    }
}

void pplant_assert_records(struct pkit *k, int64_t limit, const char *want)
{
    struct buf text = {0}, stored = {0}, plain = {0};
    struct plog_range r;
    for (int64_t at = plog_state(k->log).start;;) {
        must(plog_find(k->log, at, limit, 1, true, &r) == KERR_NONE);
        if (r.n == 0) {
            break;
        }
        size_t got;
        buf_clear(&stored);
        buf_clear(&plain);
        must(plog_range_read(&r, buf_reserve(&stored, r.n), &got) == ERR_OK);
        plog_range_free(&r);
        int64_t next = plog_to_plain(buf_slice(&stored), 1, &plain);
        put_text(buf_slice(&plain), at, &text);
        at = next;
    }
    if (!slice_eq_str(slice_of(text.n ? text.p : (const uint8_t *)"", text.n), want)) {
        fprintf(stderr, "the log has \"%.*s\", not \"%s\"\n", SLICE_ARG(buf_slice(&text)), want);
        abort();
    }
    buf_fini(&text);
    buf_fini(&stored);
    buf_fini(&plain);
}
