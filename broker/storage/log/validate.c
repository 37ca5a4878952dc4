// SPDX-License-Identifier: Apache-2.0
//
// Kafka: UnifiedLog.analyzeAndValidateRecords, LogValidator. Three things are corrected here that
// Kafka stores as they come, because they mislead consumers or compaction: wrong offset deltas in
// an uncompressed batch, a delete horizon, and the greatest timestamp of a batch that claims to
// have the broker's time.
#include "broker/storage/log/validate.h"

#include "broker/limits.h"
#include "broker/storage/batch/codec.h"
#include "broker/storage/batch/old_format.h"
#include "broker/storage/batch/scan.h"
#include "broker/storage/log/log.h"

// Compressing costs much more than decompressing, and a client can cause it by wrong offsets.
enum { COMPRESS_WEIGHT = 16, MAGIC_AT = 16, OLD_ATTRIBUTES_AT = 17, ATTRIBUTES_AT = 22 };

struct plog_validator {
    struct plog_scan scan;
    struct plog_budget *budget, own;
};

// One batch on its way through the checks.
struct check {
    struct plog_validator *v;
    const struct plog_conf *conf;
    struct wall now;
    struct kbatch *b;
    struct plog_appended *result;
    int8_t codec;      // in which it is stored
    int64_t latest_ms; // of its records
    bool misnumbered;  // its offset deltas are not 0, 1, 2 ...
    size_t blamed_cap;
    int64_t spent; // of the budget; the batch's own size adds to the budget
    uint64_t cost, cost_max;
};

struct plog_validator *plog_validator_new(void)
{
    struct plog_validator *v = mem_zalloc(sizeof(*v));
    v->budget = &v->own;
    return v;
}

void plog_validator_free(struct plog_validator **v)
{
    plog_scan_fini(&(*v)->scan);
    mem_free(*v);
    *v = NULL;
}

void plog_validator_use(struct plog_validator *v, struct plog_budget *budget)
{
    v->budget = budget;
}

static void spend(struct check *c, uint64_t plain_bytes)
{
    c->spent += (int64_t)plain_bytes;
}

// A message of an old format may have overdrawn the budget.
static uint64_t allowance(const struct check *c)
{
    int64_t left = KLIMIT_REQUEST_PLAIN_BYTES - c->v->budget->plain_bytes - c->spent;
    return left > 0 ? (uint64_t)left : 0;
}

static bool exceeds(const struct check *c, int64_t bytes_max)
{
    return c->b->bytes.n > (size_t)bytes_max && !c->v->budget->takes_any_size;
}

static int16_t refuse_plain_size(const struct check *c)
{
    c->result->why = "the records are too large when they are decompressed";
    return KERR_MESSAGE_TOO_LARGE;
}

// ---- the header

static int16_t check_header(const struct check *c)
{
    const struct kbatch *b = c->b;
    if (b->base_offset != 0) {
        return KERR_INVALID_RECORD;
    }
    if (exceeds(c, c->conf->max_message_bytes)) {
        return KERR_MESSAGE_TOO_LARGE;
    }
    if (!kbatch_crc_is_valid(b)) {
        return KERR_CORRUPT_MESSAGE;
    }
    bool good = b->count > 0 && b->count - 1 == b->last_delta &&
                !(b->attributes & KBATCH_CONTROL) && kbatch_codec(b) <= KBATCH_ZSTD &&
                (b->producer_id < 0 || b->base_sequence >= 0 || c->conf->internal);
    return good ? KERR_NONE : KERR_INVALID_RECORD;
}

// ---- the records

static bool is_in_time_range(const struct check *c, int64_t ms)
{
    int64_t max =
        ms < c->now.ms ? c->conf->timestamp_before_max_ms : c->conf->timestamp_after_max_ms;
    uint64_t ahead = (uint64_t)ms - (uint64_t)c->now.ms;
    return max == INT64_MAX || (ms < c->now.ms ? -ahead : ahead) <= (uint64_t)max;
}

// Returns why the topic rejects a record with this time, or NULL.
static const char *check_timestamp(const struct check *c, int64_t ms)
{
    if (!c->conf->log_append_time && ms != -1) {
        return is_in_time_range(c, ms)
                   ? NULL
                   : "a record is older or newer than message.timestamp.*.max.ms allow";
    }
    return c->b->attributes & KBATCH_APPEND_TIME
               ? "a producer must not set the timestamp type LogAppendTime"
               : NULL;
}

// A wrong timestamp decides the error of the batch, if there is one.
static void add_record_error(struct check *c, int32_t index, int16_t error, const char *why)
{
    struct plog_appended *r = c->result;
    if (r->error != KERR_INVALID_TIMESTAMP) {
        r->error = error;
        r->why = why;
    }
    bool may_blame = c->v->budget->record_errors + r->blamed_n < KLIMIT_BLAMED_RECORDS;
    if (may_blame && !c->conf->internal) { // internal writers need no details
        mem_grow((void **)&r->blamed, &c->blamed_cap, (size_t)r->blamed_n + 1, sizeof(*r->blamed));
        r->blamed[r->blamed_n++] = (struct plog_record_error){index, why};
    }
}

// Whether a record can exceed max.decompressed.message.bytes before it exceeds the fixed limits.
static bool limits_records(const struct check *c)
{
    return kbatch_codec(c->b) != KBATCH_PLAIN && (uint64_t)c->conf->record_plain_max < allowance(c);
}

static void check_record(struct check *c, int32_t index, const struct plog_scanned *r)
{
    int64_t ms = (int64_t)((uint64_t)c->b->base_timestamp + (uint64_t)r->timestamp_delta);
    c->latest_ms = ms > c->latest_ms ? ms : c->latest_ms;
    c->misnumbered |= r->offset_delta != index;
    const char *why = check_timestamp(c, ms);
    if (r->length > c->conf->record_plain_max && kbatch_codec(c->b) != KBATCH_PLAIN) {
        add_record_error(c, index, KERR_INVALID_RECORD,
                         "a record is larger than max.decompressed.message.bytes");
    } else if (c->conf->cleanup_compact && !r->has_key) {
        add_record_error(c, index, KERR_INVALID_RECORD,
                         "a compacted topic takes no record without a key");
    } else if (why) {
        add_record_error(c, index, KERR_INVALID_TIMESTAMP, why);
    }
}

// Whether check_record() would accept all of these. The times that it accepts are one range, and
// -1.
static bool accepts_all(const struct check *c, const struct plog_usual *u)
{
    int64_t base = c->b->base_timestamp;
    return (u->all_have_keys || !c->conf->cleanup_compact) && base >= 0 && base < INT64_MAX / 2 &&
           base + u->least_delta >= 0 && !check_timestamp(c, base + u->least_delta) &&
           !check_timestamp(c, base + u->most_delta);
}

static void check_each_record(struct check *c, struct plog_scan *s)
{
    struct plog_scanned r;
    bool hurries = !limits_records(c);
    for (int32_t i = 0; i < c->b->count; i++) {
        struct plog_usual u = hurries ? plog_scan_usual(s, i, c->b->count) : (struct plog_usual){0};
        hurries &= !u.n || accepts_all(c, &u);
        if (hurries && u.n) {
            int64_t ms = c->b->base_timestamp + u.most_delta;
            c->latest_ms = ms > c->latest_ms ? ms : c->latest_ms;
            plog_scan_pass(s, &u);
            i += u.n;
        }
        if (i == c->b->count || !plog_scan_next(s, &r)) {
            return;
        }
        check_record(c, i, &r);
    }
}

static int16_t check_records(struct check *c)
{
    struct plog_scan *s = &c->v->scan;
    uint64_t max = allowance(c);
    if (c->conf->cleanup_compact && max > KLIMIT_BATCH_PLAIN_BYTES) {
        max = KLIMIT_BATCH_PLAIN_BYTES; // compaction holds a whole batch in memory
    }
    plog_scan_begin(s, c->b, max < c->cost_max ? max : c->cost_max);
    check_each_record(c, s);
    enum err e = plog_scan_end(s);
    spend(c, s->seen);
    c->cost = e == ERR_LIMIT && c->cost_max < max ? UINT64_MAX : s->seen;
    if (!e) {
        return c->result->error;
    }
    mem_free(c->result->blamed);
    c->result->blamed = NULL;
    c->result->blamed_n = 0;
    c->result->why = NULL;
    return e == ERR_LIMIT ? refuse_plain_size(c) : KERR_INVALID_RECORD;
}

// ---- corrections

// Makes *b the only batch in `bytes`.
static void adopt(struct kbatch *b, struct slice bytes)
{
    must(kbatch_next(&bytes, b) == ERR_OK);
}

static void renumber(struct slice records, int32_t count, struct buf *out)
{
    struct kin in = kin_of(records);
    for (int32_t i = 0; i < count; i++) {
        struct krecord r;
        krecord_next(&in, &r);
        r.offset_delta = i;
        krecord_encode(out, &r);
    }
}

// Encodes the batch anew, with consecutive offsets and in c->codec. It may lie in *remade already.
static int16_t remake(struct check *c, struct buf *remade)
{
    struct buf plain = {0}, numbered = {0}, packed = {0};
    struct slice records;
    c->cost += c->v->scan.seen * COMPRESS_WEIGHT;
    if (c->cost > c->cost_max) {
        return refuse_plain_size(c);
    }
    uint64_t cost = c->misnumbered ? c->v->scan.seen * COMPRESS_WEIGHT : 0;
    bool affordable = cost <= allowance(c);
    spend(c, cost);
    if (!affordable || plog_records_of(c->b, &plain, &records)) {
        buf_fini(&plain);
        return refuse_plain_size(c);
    }
    if (c->misnumbered) {
        renumber(records, c->b->count, &numbered);
        records = buf_slice(&numbered);
    }
    plog_pack((enum kbatch_codec)c->codec, records, &packed);
    c->b->attributes = (int16_t)((c->b->attributes & ~KBATCH_CODEC_MASK) | c->codec);
    buf_clear(remade);
    kbatch_encode(remade, c->b, buf_slice(&packed));
    adopt(c->b, buf_slice(remade));
    buf_fini(&plain);
    buf_fini(&numbered);
    buf_fini(&packed);
    return KERR_NONE;
}

static void correct_times(const struct check *c)
{
    struct kbatch *b = c->b;
    int16_t attributes = b->attributes & (int16_t)~(KBATCH_APPEND_TIME | KBATCH_DELETE_HORIZON);
    int64_t latest_ms = c->latest_ms;
    if (c->conf->log_append_time) {
        attributes |= KBATCH_APPEND_TIME;
        latest_ms = c->now.ms;
    }
    if (attributes != b->attributes || latest_ms != b->max_timestamp) {
        kbatch_stamp((uint8_t *)(uintptr_t)b->bytes.p, b->bytes.n, attributes, latest_ms);
        adopt(b, b->bytes);
    }
}

// ---- a batch

// Messages of formats 0 and 1 become one plain batch in *remade.
static int16_t take_messages(struct check *c, struct slice messages, struct buf *remade)
{
    if (exceeds(c, c->conf->max_message_bytes)) {
        return KERR_MESSAGE_TOO_LARGE;
    }
    if (allowance(c) <= messages.n * KLIMIT_PLAIN_RATIO) { // earlier batches have used up all
        return refuse_plain_size(c);
    }
    enum kbatch_codec codec;
    size_t unpacked;
    int16_t error = plog_from_old(messages, remade, &codec, &unpacked);
    spend(c, unpacked);
    c->codec = (int8_t)codec;
    if (!error) {
        adopt(c->b, buf_slice(remade));
    }
    return error == KERR_MESSAGE_TOO_LARGE ? refuse_plain_size(c) : error;
}

static int16_t take(struct check *c, struct slice bytes, struct buf *remade)
{
    struct slice rest = bytes;
    enum err e = kbatch_next(&rest, c->b);
    if (e) {
        return KERR_CORRUPT_MESSAGE;
    }
    if (c->b->magic < KBATCH_MAGIC) {
        return take_messages(c, bytes, remade);
    }
    c->codec = (int8_t)kbatch_codec(c->b);
    return rest.n ? KERR_INVALID_RECORD : check_header(c);
}

static int16_t validate(struct check *c, struct slice bytes, struct buf *remade)
{
    const struct plog_conf *conf = c->conf;
    c->latest_ms = -1;
    c->spent = -(int64_t)bytes.n * KLIMIT_PLAIN_RATIO;
    int16_t error = take(c, bytes, remade);
    error = error ? error : check_records(c);
    c->codec = conf->codec < 0 ? c->codec : conf->codec;
    if (!error && (c->misnumbered || c->codec != (int8_t)kbatch_codec(c->b))) {
        error = remake(c, remade);
    }
    if (c->cost > c->cost_max) {
        return KERR_MESSAGE_TOO_LARGE;
    }
    c->v->budget->plain_bytes += c->spent;
    if (error) {
        c->v->budget->record_errors += c->result->blamed_n;
        return error;
    }
    if (exceeds(c, conf->max_message_bytes)) {
        return KERR_MESSAGE_TOO_LARGE;
    }
    if (exceeds(c, conf->segment_bytes)) {
        return KERR_RECORD_LIST_TOO_LARGE;
    }
    correct_times(c);
    return KERR_NONE;
}

int16_t plog_validate(struct plog_validator *v, const struct plog_conf *conf, uint8_t *bytes,
                      size_t n, struct wall now, struct kbatch *b, struct buf *remade,
                      struct plog_appended *r)
{
    struct check c = {
        .v = v, .conf = conf, .now = now, .b = b, .result = r, .cost_max = UINT64_MAX};
    return validate(&c, slice_of(bytes, n), remade);
}

// Compaction leaves gaps between the offsets of a batch, and the records of an empty one may be
// missing even if it names a codec.
int16_t plog_validate_foreign(struct plog_validator *v, const struct kbatch *b)
{
    if (!kbatch_crc_is_valid(b)) {
        return KERR_CORRUPT_MESSAGE;
    }
    if (b->magic < KBATCH_MAGIC || (kbatch_is_empty(b) && !b->records.n)) {
        return KERR_NONE;
    }
    struct plog_scan *s = &v->scan;
    struct plog_scanned r;
    plog_scan_begin(s, b, KLIMIT_REQUEST_PLAIN_BYTES + (uint64_t)b->bytes.n * KLIMIT_PLAIN_RATIO);
    for (int32_t i = 0; i < b->count; i++) {
        struct plog_usual u = plog_scan_usual(s, i, b->count);
        plog_scan_pass(s, &u);
        i += u.n;
        if (i == b->count || !plog_scan_next(s, &r)) {
            break;
        }
    }
    enum err e = plog_scan_end(s);
    return e == ERR_LIMIT ? KERR_MESSAGE_TOO_LARGE : e ? KERR_INVALID_RECORD : KERR_NONE;
}

// ---- apart from the append

static bool is_old_format(struct slice batch)
{
    return batch.n > MAGIC_AT && batch.p[MAGIC_AT] < KBATCH_MAGIC;
}

static bool has_packed_message(struct slice messages)
{
    struct kbatch m;
    while (messages.n && kbatch_next(&messages, &m) == ERR_OK && m.magic < KBATCH_MAGIC) {
        if (m.bytes.p[OLD_ATTRIBUTES_AT] & KBATCH_CODEC_MASK) {
            return true;
        }
    }
    return false;
}

bool plog_batch_is_plain(const struct plog *log, struct slice batch)
{
    bool is_compressed = batch.n > ATTRIBUTES_AT && (batch.p[ATTRIBUTES_AT] & KBATCH_CODEC_MASK);
    return !is_compressed && !is_old_format(batch) && log->conf.codec <= KBATCH_PLAIN;
}

bool plog_check_batch(const struct plog *log, struct plog_validator *v, uint8_t *batch, size_t n,
                      struct wall now, uint64_t cost_max, struct plog_checked *out,
                      struct plog_appended *r)
{
    struct kbatch b;
    struct check c = {
        .v = v, .conf = &log->conf, .now = now, .b = &b, .result = r, .cost_max = cost_max};
    *r = PLOG_NOT_APPENDED;
    *out = (struct plog_checked){0};
    if (cost_max < UINT64_MAX && has_packed_message(slice_of(batch, n))) {
        out->cost = KLIMIT_BATCH_PLAIN_BYTES; // it is unpacked as a whole
        return false;
    }
    int16_t error = validate(&c, slice_of(batch, n), &out->remade);
    if (c.cost > cost_max) {
        mem_free(r->blamed);
        *r = PLOG_NOT_APPENDED;
        return false;
    }
    r->error = error;
    out->cost = c.cost;
    if (error) {
        buf_fini(&out->remade);
    } else {
        out->batch = b.bytes;
    }
    return true;
}
