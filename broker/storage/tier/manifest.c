// SPDX-License-Identifier: Apache-2.0
//
// The plug-in refuses a manifest with a member that it does not know, so this broker adds none.
// Aiven: SegmentManifestV1, ChunkSizesBinaryCodec.
#include "broker/storage/tier/manifest.h"

#include <stdio.h>

#include <jansson.h>

#include "base/base64.h"
#include "base/json.h"
#include "base/slice_text.h"
#include "broker/storage/batch/codec.h"
#include "broker/wire/kid.h"

static const char *const index_names[KTIER_INDEX_KINDS] = {
    "offset", "timestamp", "producerSnapshot", "leaderEpoch", "transaction"};

static size_t count_chunks(const struct ktier_manifest *m)
{
    return ((size_t)m->segment.size + m->chunk_bytes - 1) / m->chunk_bytes;
}

// ---- writing

static uint32_t chunk_size(const struct ktier_manifest *m, size_t i)
{
    return (uint32_t)(m->chunk_ends[i] - (i ? m->chunk_ends[i - 1] : 0));
}

// The count; a base, a width, and each size but the last as its distance from the base; the last.
static void encode_sizes(struct buf *b, const struct ktier_manifest *m)
{
    size_t last = m->chunks_n - 1;
    uint32_t least = UINT32_MAX, most = 0;
    for (size_t i = 0; i < last; i++) {
        least = chunk_size(m, i) < least ? chunk_size(m, i) : least;
        most = chunk_size(m, i) > most ? chunk_size(m, i) : most;
    }
    buf_put_i32(b, (int32_t)m->chunks_n);
    if (last) {
        uint8_t width = (uint8_t)(4 - __builtin_clz((most - least) | 1) / 8), number[4];
        buf_put_i32(b, (int32_t)least);
        buf_put_u8(b, width);
        for (size_t i = 0; i < last; i++) {
            be32_put(number, chunk_size(m, i) - least);
            buf_put(b, number + 4 - width, width);
        }
    }
    buf_put_i32(b, (int32_t)chunk_size(m, last));
}

static void fmt_sizes(struct json *j, const struct ktier_manifest *m)
{
    must(m->chunks_n > 0);
    must(m->chunks_n == count_chunks(m));
    struct buf text = {0}, packed = {0};
    encode_sizes(&text, m);
    plog_pack(KBATCH_ZSTD, buf_slice(&text), &packed);
    buf_clear(&text);
    base64_put(&text, buf_slice(&packed));
    json_text(j, "transformedChunks", buf_slice(&text));
    buf_fini(&text);
    buf_fini(&packed);
}

static void fmt_chunks(struct json *j, const struct ktier_manifest *m)
{
    json_begin_object(j, "chunkIndex");
    json_text(j, "type", slice_str(m->chunk_ends ? "variable" : "fixed"));
    json_int(j, "originalChunkSize", m->chunk_bytes);
    json_int(j, "originalFileSize", m->segment.size);
    if (m->chunk_ends) {
        fmt_sizes(j, m);
    } else {
        int64_t size = m->segment.size;
        json_int(j, "transformedChunkSize", m->chunk_bytes);
        json_int(j, "finalTransformedChunkSize", size ? (size - 1) % m->chunk_bytes + 1 : 0);
    }
    json_object_end(j);
}

static void fmt_indexes(struct json *j, const struct ktier_manifest *m)
{
    json_begin_object(j, "segmentIndexes");
    for (int i = 0; i < KTIER_INDEX_KINDS; i++) {
        if (i == KTIER_ABORTS && !m->indexes[i].n) {
            json_put_null(j, index_names[i]);
            continue;
        }
        json_begin_object(j, index_names[i]);
        json_int(j, "position", m->indexes[i].at);
        json_int(j, "size", m->indexes[i].n);
        json_object_end(j);
    }
    json_object_end(j);
}

static void fmt_id(struct json *j, const char *key, const uint8_t id[KTIER_ID])
{
    char text[KID_TEXT + 1];
    kid_fmt(id, text);
    json_text(j, key, slice_str(text));
}

static void fmt_segment(struct json *j, const struct ktier_record *r)
{
    json_begin_object(j, "remoteLogSegmentMetadata");
    json_begin_object(j, "remoteLogSegmentId");
    json_begin_object(j, "topicIdPartition");
    fmt_id(j, "topicId", r->of.topic_id);
    json_begin_object(j, "topicPartition");
    json_text(j, "topic", r->of.topic);
    json_int(j, "partition", r->of.index);
    json_object_end(j);
    json_object_end(j);
    fmt_id(j, "id", r->id);
    json_object_end(j);
    json_int(j, "startOffset", r->start);
    json_int(j, "endOffset", r->last);
    json_int(j, "maxTimestampMs", r->max_ms);
    json_int(j, "brokerId", r->broker);
    json_int(j, "eventTimestampMs", r->event_ms);
    json_begin_object(j, "segmentLeaderEpochs");
    for (int32_t i = 0; i < r->epochs_n; i++) {
        char epoch[12];
        snprintf(epoch, sizeof(epoch), "%d", r->epochs[i].epoch);
        json_int(j, epoch, r->epochs[i].start);
    }
    json_object_end(j);
    json_bool(j, "txnIdxEmpty", r->has_no_aborts);
    json_object_end(j);
}

void ktier_manifest_fmt(struct buf *to, const struct ktier_manifest *m)
{
    must(m->chunk_bytes > 0);
    struct json j = {.b = to, .compact = true};
    json_begin_object(&j, NULL);
    json_text(&j, "version", SLICE_LIT("1"));
    fmt_chunks(&j, m);
    fmt_indexes(&j, m);
    json_bool(&j, "compression", m->chunk_ends != NULL);
    fmt_segment(&j, &m->segment);
    json_object_end(&j);
}

// ---- reading

// Clears *ok unless the member is a number within the bounds.
static int64_t get_number(const json_t *j, const char *key, int64_t min, int64_t max, bool *ok)
{
    const json_t *member = json_object_get(j, key);
    int64_t v = json_integer_value(member);
    if (!json_is_integer(member) || v < min || v > max) {
        *ok = false;
        return min;
    }
    return v;
}

static struct slice get_text(const json_t *j, const char *key)
{
    return slice_str(json_string_value(json_object_get(j, key)));
}

static bool get_segment(const json_t *j, struct arena *mem, struct ktier_record *r)
{
    const json_t *id = json_object_get(j, "remoteLogSegmentId");
    const json_t *of = json_object_get(id, "topicIdPartition");
    const json_t *named = json_object_get(of, "topicPartition");
    bool ok =
        kid_parse(get_text(id, "id"), r->id) && kid_parse(get_text(of, "topicId"), r->of.topic_id);
    r->of.topic = arena_copy(mem, get_text(named, "topic"));
    r->of.index = (int32_t)get_number(named, "partition", 0, INT32_MAX, &ok);
    r->start = get_number(j, "startOffset", 0, INT64_MAX, &ok);
    r->last = get_number(j, "endOffset", 0, INT64_MAX, &ok);
    r->max_ms = get_number(j, "maxTimestampMs", INT64_MIN, INT64_MAX, &ok);
    r->broker = (int32_t)get_number(j, "brokerId", INT32_MIN, INT32_MAX, &ok);
    r->event_ms = get_number(j, "eventTimestampMs", INT64_MIN, INT64_MAX, &ok);

    json_t *map = json_object_get(j, "segmentLeaderEpochs");
    struct plog_epoch *epochs = arena_zalloc(mem, json_object_size(map) * sizeof(*epochs));
    for (void *at = json_object_iter(map); at; at = json_object_iter_next(map, at)) {
        const char *key = json_object_iter_key(at);
        epochs[r->epochs_n].epoch = (int32_t)slice_number_or(slice_str(key), INT32_MAX, -1);
        epochs[r->epochs_n++].start = get_number(map, key, 0, INT64_MAX, &ok);
    }
    r->epochs = epochs;
    return ok && ktier_record_is_possible(r);
}

static bool get_indexes(const json_t *j, struct ktier_manifest *m)
{
    bool ok = true;
    for (int i = 0; i < KTIER_INDEX_KINDS; i++) {
        const json_t *part = json_object_get(j, index_names[i]);
        if (i != KTIER_ABORTS || !json_is_null(part)) {
            int64_t at = get_number(part, "position", 0, KTIER_INDEXES_MAX, &ok);
            m->indexes[i].at = (uint32_t)at;
            m->indexes[i].n = (uint32_t)get_number(part, "size", 0, KTIER_INDEXES_MAX - at, &ok);
        }
    }
    m->segment.has_no_aborts = !m->indexes[KTIER_ABORTS].n;
    return ok;
}

static bool decode_sizes(struct slice bytes, struct arena *mem, struct ktier_manifest *m)
{
    struct kin in = kin_of(bytes);
    size_t n = (uint32_t)kin_i32(&in);
    uint64_t base = n > 1 ? (uint32_t)kin_i32(&in) : 0, end = 0;
    size_t width = n > 1 ? (uint8_t)kin_i8(&in) : 1;
    if (!n || n != m->chunks_n || width < 1 || width > 4 || kin_left(&in) != (n - 1) * width + 4) {
        return false;
    }
    // No chunk grows by more than this, so a reader's memory depends on chunk_bytes alone.
    uint64_t most = (uint64_t)m->chunk_bytes + m->chunk_bytes / 128 + 1024;
    uint64_t *ends = arena_alloc(mem, n * sizeof(*ends));
    for (size_t i = 0; i < n; i++) {
        uint64_t size = 0;
        for (size_t k = i + 1 < n ? width : 4; k; k--) {
            size = size << 8 | (uint8_t)kin_i8(&in);
        }
        size += i + 1 < n ? base : 0;
        if (!size || size > most) {
            return false;
        }
        ends[i] = end += size;
    }
    m->chunk_ends = ends;
    return true;
}

static bool get_sizes(struct slice text, struct arena *mem, struct ktier_manifest *m)
{
    struct slice packed = text.p ? base64_bytes(text, mem) : SLICE_NULL;
    struct buf bytes = {0};
    bool ok = packed.p && m->chunks_n <= KTIER_CHUNKS_MAX &&
              !plog_unpack_within(NULL, KBATCH_ZSTD, packed, 4 * m->chunks_n + 9, &bytes) &&
              decode_sizes(buf_slice(&bytes), mem, m);
    buf_fini(&bytes);
    return ok;
}

static bool get_chunks(const json_t *j, const json_t *compression, struct arena *mem,
                       struct ktier_manifest *m)
{
    bool ok = json_is_boolean(compression);
    m->chunk_bytes = (uint32_t)get_number(j, "originalChunkSize", 1, INT32_MAX, &ok);
    m->segment.size = (int32_t)get_number(j, "originalFileSize", 0, INT32_MAX, &ok);
    m->chunks_n = count_chunks(m);
    if (json_is_true(compression)) {
        return ok && slice_eq_str(get_text(j, "type"), "variable") &&
               get_sizes(get_text(j, "transformedChunks"), mem, m);
    }
    (void)get_number(j, "transformedChunkSize", m->chunk_bytes, m->chunk_bytes, &ok);
    return ok && slice_eq_str(get_text(j, "type"), "fixed");
}

static enum err get_manifest(const json_t *j, struct arena *mem, struct ktier_manifest *m,
                             const char **why)
{
    struct slice version = get_text(j, "version");
    const json_t *encryption = json_object_get(j, "encryption");
    if (!version.p) {
        *why = "it is not JSON with a version";
    } else if (!slice_eq_str(version, "1")) {
        *why = "it has an unknown version";
        return ERR_UNSUPPORTED;
    } else if (encryption && !json_is_null(encryption)) {
        *why = "the segment is encrypted";
        return ERR_UNSUPPORTED;
    } else if (!get_chunks(json_object_get(j, "chunkIndex"), json_object_get(j, "compression"), mem,
                           m)) {
        *why = "its chunkIndex is invalid";
    } else if (!get_indexes(json_object_get(j, "segmentIndexes"), m)) {
        *why = "its segmentIndexes are invalid";
    } else if (!get_segment(json_object_get(j, "remoteLogSegmentMetadata"), mem, &m->segment)) {
        *why = "its remoteLogSegmentMetadata are invalid";
    } else {
        return ERR_OK;
    }
    return ERR_MALFORMED;
}

enum err ktier_manifest_parse(struct slice text, struct arena *mem, struct ktier_manifest *m,
                              const char **why)
{
    *m = (struct ktier_manifest){
        .segment = {.type = KTIER_SEGMENT, .leader_epoch = -1, .log_start = -1, .indexes_crc = -1}};
    json_t *j = text.n ? json_loadb((const char *)text.p, text.n, 0, NULL) : NULL;
    enum err e = get_manifest(j, mem, m, why);
    json_decref(j);
    return e;
}
