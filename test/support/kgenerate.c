// SPDX-License-Identifier: Apache-2.0
//
// It writes the bytes itself, because the broker's encoder would not write all that a client can.
#include "test/support/kgenerate.h"

#include <math.h>
#include <stdio.h>
#include <zlib.h>

#include "base/hash.h"
#include "base/must.h"
#include "broker/limits.h"
#include "broker/wire/batch.h"

#define COUNT(array) (sizeof(array) / sizeof(*(array)))

enum { FRAME_MAX = 40 << 20 }; // arrays end early beyond it
enum { BOMBS_MAX = 8 };        // in one request, so that the search does not crawl

// How the elements of a huge array differ.
enum variety { SAME, NUMBERED, RANDOM, VARIETIES };

// The fields of a StreamsGroupHeartbeat must agree, which random ones hardly ever do.
enum streams_beat { ANY_BEAT, JOINS, STAYS, STREAMS_BEATS };

struct maker {
    struct kgenerate *g;
    struct buf *b;
    struct kmsg_form form;
    uint32_t odd_one_in;                // so often a value is extreme; 0: never
    const struct kmsg_field *long_text; // all its values are long; NULL: none
    const struct kmsg_field *huge[2];   // arrays; NULL: none
    int32_t huge_n[2];
    enum variety variety;
    int32_t bombs;      // so far
    int32_t number;     // of the present element of a huge array; -1: outside, or not NUMBERED
    int32_t items_left; // for huge arrays
    enum streams_beat beat;
};

static size_t below(struct maker *m, size_t n)
{
    return (size_t)rng_below(&m->g->rng, n);
}

static bool is_odd(struct maker *m)
{
    return m->odd_one_in && below(m, m->odd_one_in) == 0;
}

// ---- what responses have told

enum { MEMBER_ID, GENERATION_ID, PRODUCER_ID, PRODUCER_EPOCH, SESSION_ID };

// Parts of the names of these fields.
static const char *const learnable[KGENERATE_LEARNED] = {
    "member_id", "generation_id", "producer_id", "producer_epoch", "session_id"};

static int learnable_index(const char *name)
{
    for (int i = 0; i < KGENERATE_LEARNED; i++) {
        if (strstr(name, learnable[i])) {
            return i;
        }
    }
    return -1;
}

void kgenerate_learn(struct kgenerate *g, struct kmsg_form form, const void *response)
{
    const struct kmsg_field *error = kmsg_field(form.type, "error_code");
    int16_t code = error ? *(const int16_t *)((uintptr_t)response + error->at) : KERR_NONE;
    if (code != KERR_NONE && code != KERR_MEMBER_ID_REQUIRED) {
        return;
    }
    for (const struct kmsg_field *f = form.type->fields(); f->name; f++) {
        const void *at = (const uint8_t *)response + f->at;
        int i = f->many ? -1 : learnable_index(f->name);
        if (i >= 0 && f->kind == KMSG_STR) {
            buf_clear(&g->learned[i].text);
            buf_put_slice(&g->learned[i].text, *(const struct slice *)at);
        } else if (i >= 0) {
            g->learned[i].number = f->kind == KMSG_I16   ? *(const int16_t *)at
                                   : f->kind == KMSG_I32 ? *(const int32_t *)at
                                                         : *(const int64_t *)at;
        }
    }
}

// ---- plausible values. The first row counts whose word is a part of "struct.field".

static const struct {
    const char *word;
    int64_t values[4];
} numbers[] = {
    {"session_timeout", {6000, 6000, 60000, 1800000}},
    {"timeout", {0, 1000, 30000, 30000}},
    {"max_bytes", {1, 1000, 1 << 20, 50 << 20}},
    {"replica_id", {-1, -1, -1, 8}},
    {"heartbeat_request.member_epoch", {0, 0, 2, -1}},
    {"leader_epoch", {-1, -1, -1, 1}},
    {"share_group_heartbeat_request.member_epoch", {0, 0, -1, -1}},
    {"share_session_epoch", {0, 0, 1, 1}},
    {"max_records", {1, 1, 500, 0}},
    {"acknowledge_types", {1, 2, 3, 4}},
    {"session_epoch", {-1, 0, 0, 1}},
    {"acks", {-1, -1, 1, 0}},
    {"num_partitions", {-1, 1, 3, KLIMIT_TOPIC_PARTITIONS}},
    {".count", {5, 100, 3000, KLIMIT_TOPIC_PARTITIONS}},
    {"replication_factor", {-1, 1, 1, 2}},
    {"timestamp", {-1, -2, -3, 1700000000000}},
    {"retention", {-1, -1, 1, 100000}},
    {"resource_type", {2, 2, 4, 1}},
    {"pattern_type", {3, 4, 1, 2}},
    {"permission", {3, 3, 2, 1}},
    {"config_operation", {0, 1, 2, 3}},
    {"operation", {1, 2, 3, 8}},
    {"mechanism", {1, 1, 2, 2}},
    {"iterations", {4096, 4096, 8192, 16384}},
    {"broker_id", {7, 7, 7, 8}},
    {"replicas", {7, 7, 8, 8}},
    {"", {0, 0, 1, 2}},
};

static const struct {
    const char *word;
    const char *values[6]; // NULL: fewer
} texts[] = {
    {"instance_id", {"i"}},
    {"share_group_heartbeat_request.group_id", {"s", "s", "h"}},
    {"share_group_offsets_request.group_id", {"s", "s", "h"}},
    {"share_group_offsets_request_group.group_id", {"s", "s", "h"}},
    {"share_group_describe_request.group_ids", {"s", "s", "h"}},
    {"streams_group_heartbeat_request.group_id", {"k", "l", "m", "h"}},
    {"streams_group_describe_request.group_ids", {"k", "l", "m", "h"}},
    {"group_id", {"g", "g", "h"}},
    {".groups", {"g", "g", "h", "s", "k"}},
    {"transactional_id", {"x", "x", "y"}},
    {"coordinator", {"g", "x"}},
    {"server_assignor", {"range", "uniform"}},
    {"regex", {"", "", ".*", "n.*1"}},
    {"protocol_type", {"consumer"}},
    {"protocol", {"range", "range", "sticky"}},
    {".mechanism", {"PLAIN", "SCRAM-SHA-256"}},
    {"principal", {"User:member", "User:*"}},
    {"host", {"*", "10.0.0.1"}},
    {"entity_type", {"user", "client-id", "ip"}},
    {"entity_name", {"member", "client", "10.0.0.1"}},
    {"_op.key",
     {"producer_byte_rate", "consumer_byte_rate", "request_percentage",
      "connection_creation_rate"}},
    {"scram", {"member", "guest"}},
    {"state", {"Stable", "Empty", "Ongoing"}},
    {".value", {"1", "100000", "compact", "9223372036854775807", "*", "gzip"}},
    {"config.name",
     {"retention.ms", "segment.bytes", "cleanup.policy", "compression.type",
      "leader.replication.throttled.replicas", "max.connections.per.ip"}},
    {"resource_name", {"t", "t", "compacted", "7", ""}},
    {".path", {"/kafka"}},
    {"", {"t", "t", "t", "compacted", "wide", "__consumer_offsets"}},
};

// What the name of a field says.
struct meaning {
    const struct kmsg_field *field;
    size_t number_row, text_row;
    int learnable; // -1: no
    bool is_name;  // it tells the elements of an array apart
};

static const struct meaning *meaning_of(const struct kmsg_struct *type, const struct kmsg_field *f)
{
    static struct meaning cache[1024];
    struct meaning *is = &cache[(uintptr_t)f / sizeof(*f) % COUNT(cache)];
    if (is->field != f) {
        char name[200];
        snprintf(name, sizeof(name), "%s.%s", type->name, f->name);
        *is = (struct meaning){.field = f, .learnable = learnable_index(f->name)};
        if (strcmp(name, "share_group_heartbeat_request.member_id") == 0) {
            is->learnable = -1; // the ids of other groups are too long for it
        }
        while (!strstr(name, numbers[is->number_row].word)) {
            is->number_row++;
        }
        while (!strstr(name, texts[is->text_row].word)) {
            is->text_row++;
        }
        is->is_name = !*texts[is->text_row].word || f->many || strstr(f->name, "name") ||
                      strstr(f->name, "_id");
    }
    return is;
}

static int64_t number_for(struct maker *m, const struct meaning *is)
{
    const struct kmsg_field *f = is->field;
    static const int64_t odd[] = {
        -1,        -2,        0,         1,         INT8_MAX,      INT16_MAX,    INT16_MIN,
        INT32_MAX, INT32_MIN, INT64_MAX, INT64_MIN, INT32_MAX - 1, INT64_MAX - 1};
    if (is_odd(m)) {
        return odd[below(m, COUNT(odd))];
    }
    if (is->learnable >= 0) {
        return below(m, 4) ? m->g->learned[is->learnable].number : -1;
    }
    size_t i = is->number_row;
    bool is_index = !*numbers[i].word && f->kind == KMSG_I32;
    return is_index && m->number >= 0 ? m->number : numbers[i].values[below(m, 4)];
}

static void put_length(struct maker *m, int64_t n, bool is_short)
{
    if (m->form.flexible) {
        kout_varuint(m->b, (uint64_t)(n + 1));
    } else if (is_short) {
        kout_i16(m->b, (int16_t)n);
    } else {
        buf_put_i32(m->b, (int32_t)n);
    }
}

static void put_bytes(struct maker *m, struct slice s, bool is_short)
{
    put_length(m, (int64_t)s.n, is_short);
    buf_put_slice(m->b, s);
}

// It begins with `start`, and is filled up with one byte.
static void put_long(struct maker *m, const struct kmsg_field *f, const char *start)
{
    static const size_t lengths[] = {0, 249, 250, 900, 4096, 32700, 32767, 32767, 32768, 2 << 20};
    static const uint8_t fillers[] = {'a', 'a', 'a', ',', '%', '/', 0, 0xff};
    bool is_short = f->kind == KMSG_STR;
    size_t n = lengths[below(m, COUNT(lengths))], start_n = strlen(start);
    if (is_short && n > INT16_MAX && (!m->form.flexible || m->huge[0])) {
        n = INT16_MAX;
    }
    put_length(m, (int64_t)n, is_short);
    uint8_t *p = buf_reserve(m->b, n);
    memset(p, fillers[below(m, COUNT(fillers))], n);
    memcpy(p, start, start_n < n ? start_n : n);
}

static void put_text(struct maker *m, const struct meaning *is)
{
    const struct kmsg_field *f = is->field;
    size_t i = is->text_row, n = 1;
    while (n < COUNT(texts[i].values) && texts[i].values[n]) {
        n++;
    }
    char numbered[16];
    const char *text = texts[i].values[below(m, n)];
    if (m->number >= 0 && is->is_name) {
        snprintf(numbered, sizeof(numbered), "n%d", m->number);
        text = numbered;
    }
    if (f == m->long_text || is_odd(m)) {
        put_long(m, f, text);
    } else if (f->null_from >= 0 && m->form.version >= f->null_from && below(m, 2)) {
        put_length(m, -1, f->kind == KMSG_STR);
    } else if (is->learnable == MEMBER_ID) {
        put_bytes(m, below(m, 3) ? buf_slice(&m->g->learned[MEMBER_ID].text) : SLICE_LIT(""), true);
    } else {
        put_bytes(m, slice_str(text), f->kind == KMSG_STR);
    }
}

// ---- records

static void put_gzip(struct buf *to, struct slice plain)
{
    enum { GZIP_WINDOW = 15 + 16, MEMORY_LEVEL = 8 };
    z_stream z = {.next_in = (Bytef *)(uintptr_t)plain.p, .avail_in = (uInt)plain.n};
    must(deflateInit2(&z, 1, Z_DEFLATED, GZIP_WINDOW, MEMORY_LEVEL, Z_RLE) == Z_OK);
    z.avail_out = (uInt)deflateBound(&z, plain.n);
    z.next_out = buf_reserve(to, z.avail_out);
    must(deflate(&z, Z_FINISH) == Z_STREAM_END);
    to->n -= z.avail_out;
    deflateEnd(&z);
}

// A message in format 0, without a key.
static void put_old_message(struct buf *to, uint8_t codec, struct slice value)
{
    buf_put_i64(to, 0);
    buf_put_i32(to, (int32_t)value.n + 14);
    size_t crc_at = to->n;
    buf_put_i32(to, 0);
    kout_i16(to, codec);
    buf_put_i32(to, -1);
    buf_put_i32(to, (int32_t)value.n);
    buf_put_slice(to, value);
    be32_put(to->p + crc_at, hash_crc32(HASH_CRC_INIT, slice_skip(buf_slice(to), crc_at + 4)));
}

static void make_bomb(const struct kgenerate *g, bool is_old, struct buf *to)
{
    uint8_t *zeros = mem_zalloc(g->bomb_bytes);
    struct buf plain = {0}, packed = {0};
    if (is_old) {
        put_old_message(&plain, 0, slice_of(zeros, g->bomb_bytes));
        put_gzip(&packed, buf_slice(&plain));
        put_old_message(to, KBATCH_GZIP, buf_slice(&packed));
    } else {
        struct kbatch_builder maker;
        kbatch_begin(&maker, to, KBATCH_GZIP, g->now_ms);
        kbatch_put(&maker, SLICE_LIT("k"), slice_of(zeros, g->bomb_bytes), g->now_ms);
        put_gzip(&packed, slice_skip(buf_slice(to), KBATCH_HEADER));
        to->n = KBATCH_HEADER;
        buf_put_slice(to, buf_slice(&packed));
        kbatch_end(&maker);
    }
    buf_fini(&plain);
    buf_fini(&packed);
    mem_free(zeros);
}

static void put_records(struct maker *m, const struct kmsg_field *f)
{
    struct kgenerate *g = m->g;
    bool is_old = m->form.version < 3;
    if (f == m->long_text && m->bombs++ < BOMBS_MAX) {
        if (!g->bombs[is_old].n) {
            make_bomb(g, is_old, &g->bombs[is_old]);
        }
        put_bytes(m, buf_slice(&g->bombs[is_old]), false);
        return;
    }
    struct buf records = {0};
    if (is_old) {
        put_old_message(&records, 0, SLICE_LIT("v"));
    } else {
        struct kbatch_builder maker;
        size_t kind = below(m, 3); // plain, idempotent, transactional
        kbatch_begin(&maker, &records, kind == 2 ? KBATCH_TRANSACTIONAL : 0, g->now_ms);
        if (kind) {
            kbatch_set_producer(&maker,
                                g->learned[PRODUCER_ID].number + (m->number > 0 ? m->number : 0),
                                (int16_t)g->learned[PRODUCER_EPOCH].number, 0);
        }
        kbatch_put(&maker, SLICE_LIT("k"), SLICE_LIT("v"), g->now_ms);
        kbatch_end(&maker);
    }
    put_bytes(m, buf_slice(&records), false);
    buf_fini(&records);
}

// ---- messages

static void put_struct(struct maker *m, const struct kmsg_struct *type);

static void put_value(struct maker *m, const struct meaning *is)
{
    const struct kmsg_field *f = is->field;
    static const double reals[] = {1, 1e6, 1e6, 0, -1, 1e300, 1e-300, INFINITY, NAN};
    switch (f->kind) {
    case KMSG_BOOL:
        buf_put_u8(m->b, below(m, 3) == 0);
        break;
    case KMSG_I8:
        buf_put_u8(m->b, (uint8_t)number_for(m, is));
        break;
    case KMSG_I16:
        kout_i16(m->b, (int16_t)number_for(m, is));
        break;
    case KMSG_I32:
        buf_put_i32(m->b, (int32_t)number_for(m, is));
        break;
    case KMSG_I64:
        buf_put_i64(m->b, number_for(m, is));
        break;
    case KMSG_F64: {
        int64_t bits;
        memcpy(&bits, &reals[below(m, COUNT(reals))], sizeof(bits));
        buf_put_i64(m->b, bits);
        break;
    }
    case KMSG_UUID: { // the rig makes the id of a topic from its name
        static const struct kmsg_uuid ids[] = {{""}, {""}, {"t"}, {"t"}, {"wide"}, {"unknown"}};
        buf_put(m->b, &ids[below(m, COUNT(ids))], sizeof(*ids));
        break;
    }
    case KMSG_STR:
    case KMSG_BYTES:
        put_text(m, is);
        break;
    case KMSG_RECORDS:
        put_records(m, f);
        break;
    case KMSG_STRUCT:
        put_struct(m, f->type);
    }
}

static void put_huge(struct maker *m, const struct meaning *is, int32_t n)
{
    struct buf *outer = m->b, all = {0};
    int32_t number = m->number, made = 0, items_of_one = 0;
    size_t bytes_of_one = 0;
    m->b = &all;
    for (; made < n && m->items_left > items_of_one && outer->n + all.n < FRAME_MAX; made++) {
        if (made && m->variety == SAME) {
            uint8_t *to = buf_reserve(&all, bytes_of_one);
            memcpy(to, all.p, bytes_of_one);
            m->items_left -= items_of_one;
            continue;
        }
        int32_t before = m->items_left--;
        m->number = m->variety == NUMBERED ? made : -1;
        put_value(m, is);
        bytes_of_one = all.n;
        items_of_one = before - m->items_left;
    }
    m->b = outer;
    m->number = number;
    put_length(m, made, false);
    buf_put_slice(outer, buf_slice(&all));
    buf_fini(&all);
}

static bool holds(const struct kmsg_field *f, const struct kmsg_field *inner)
{
    for (const struct kmsg_field *x = f->type ? f->type->fields() : NULL; x && x->name; x++) {
        if (x == inner || holds(x, inner)) {
            return true;
        }
    }
    return false;
}

// Returns false if the field may have any value.
static bool put_agreeing(struct maker *m, const struct kmsg_field *f)
{
    bool joins = m->beat == JOINS;
    if (strcmp(f->name, "member_id") == 0) {
        put_bytes(m, slice_of(&"abc"[below(m, 3)], 1), true);
    } else if (strcmp(f->name, "member_epoch") == 0) {
        buf_put_i32(m->b, joins ? 0 : (int32_t)below(m, 6) - 1);
    } else if (strcmp(f->name, "topology") == 0) {
        buf_put_u8(m->b, joins ? 1 : 0xff);
        if (joins) {
            put_struct(m, f->type);
        }
    } else if (strcmp(f->name, "partitions") == 0 && !f->many) {
        buf_put_i32(m->b, 0);
    } else if (strstr(f->name, "_tasks") || strstr(f->name, "regex") ||
               (strstr(f->name, "partition_") && f->many && f != m->huge[0] && below(m, 4))) {
        put_length(m, 0, false);
    } else if (strstr(f->name, "name") && f != m->long_text && m->number < 0) {
        put_bytes(m, below(m, 2) ? SLICE_LIT("t") : SLICE_LIT("changelog"), true);
    } else {
        return false;
    }
    return true;
}

static void put_field(struct maker *m, const struct kmsg_struct *type, const struct kmsg_field *f)
{
    if (m->beat && put_agreeing(m, f)) {
        return;
    }
    const struct meaning own = *meaning_of(type, f), *is = &own; // the cache may change below
    if (f->maybe) {
        bool is_there = below(m, 2);
        buf_put_u8(m->b, is_there ? 1 : 0xff);
        if (is_there) {
            put_value(m, is);
        }
    } else if (!f->many) {
        put_value(m, is);
    } else if (f == m->huge[0] || f == m->huge[1]) {
        put_huge(m, is, m->huge_n[f != m->huge[0]]);
    } else if (f->null_from >= 0 && m->form.version >= f->null_from && below(m, 3) == 0) {
        put_length(m, -1, false);
    } else {
        static const int32_t counts[] = {1, 1, 1, 1, 1, 0, 2, 3};
        int32_t n = holds(f, m->huge[0]) ? 1 : counts[below(m, COUNT(counts))];
        m->items_left -= n;
        put_length(m, n, false);
        while (n--) {
            put_value(m, is);
        }
    }
}

// Of the tagged fields, one at most is there.
static void put_struct(struct maker *m, const struct kmsg_struct *type)
{
    const struct kmsg_field *tagged = NULL;
    for (const struct kmsg_field *f = type->fields(); f->name; f++) {
        if (kmsg_in_version(f, m->form.version) && f->tag < 0) {
            put_field(m, type, f);
        } else if (kmsg_in_version(f, m->form.version) && below(m, 3) == 0) {
            tagged = f;
        }
    }
    if (m->form.flexible) {
        buf_put_u8(m->b, tagged != NULL);
    }
    if (m->form.flexible && tagged) {
        struct buf *outer = m->b, value = {0};
        m->b = &value;
        put_field(m, type, tagged);
        m->b = outer;
        kout_varuint(outer, (uint64_t)tagged->tag);
        kout_varuint(outer, value.n);
        buf_put_slice(outer, buf_slice(&value));
        buf_fini(&value);
    }
}

// Picks one of the arrays, or one of the texts and records, at any depth. *seen counts them.
static void pick(struct maker *m, const struct kmsg_struct *type, bool array, size_t *seen,
                 const struct kmsg_field **picked)
{
    for (const struct kmsg_field *f = type->fields(); f->name; f++) {
        bool is_text = f->kind == KMSG_STR || f->kind == KMSG_BYTES || f->kind == KMSG_RECORDS;
        if (!kmsg_in_version(f, m->form.version)) {
            continue;
        }
        if ((array ? f->many : is_text) && below(m, ++*seen) == 0) {
            *picked = f;
        }
        if (f->kind == KMSG_STRUCT) {
            pick(m, f->type, array, seen, picked);
        }
    }
}

static void choose_shape(struct maker *m)
{
    static const char *const varieties[VARIETIES] = {"same", "numbered", "random"};
    struct buf *shape = &m->g->shape;
    int32_t max = m->g->items_max;
    buf_clear(shape);
    m->items_left = max;
    m->odd_one_in = below(m, 3) ? 0 : 6;
    m->variety = (enum variety)below(m, VARIETIES);
    if (below(m, 3) == 0) {
        pick(m, m->form.type, false, &(size_t){0}, &m->long_text);
    }
    for (size_t i = 0; i < 2 && below(m, 3) == 0; i++) {
        const int32_t sizes[] = {50, 450, KLIMIT_CHANGES, max / 20, max / 2, max};
        pick(m, m->form.type, true, &(size_t){0}, &m->huge[i]);
        m->huge_n[i] = sizes[below(m, COUNT(sizes))];
        if (m->huge[i]) {
            m->odd_one_in *= m->variety == SAME ? 1 : 1000;
            buf_fmt(shape, ", %d %s %s", m->huge_n[i], varieties[m->variety], m->huge[i]->name);
        }
    }
    if (m->long_text) {
        buf_fmt(shape, ", long %s", m->long_text->name);
    }
    buf_fmt(shape, "%s", m->odd_one_in ? ", odd values" : "");
}

void kgenerate_request(struct kgenerate *g, const struct kapi *api, int16_t version,
                       struct buf *frame)
{
    static uint8_t long_client[INT16_MAX];
    struct maker m = {.g = g, .b = frame, .form = kapi_request_form(api, version), .number = -1};
    choose_shape(&m);
    if (api->key == KAPI_streams_group_heartbeat) {
        m.beat = (enum streams_beat)below(&m, STREAMS_BEATS);
    }
    size_t at = frame->n;
    memset(long_client, (int)below(&m, 256), sizeof(long_client));
    struct slice clients[] = {SLICE_NULL, slice_of(long_client, sizeof(long_client))};
    buf_put_i32(frame, 0);
    kapi_put_header(
        frame, &(struct kapi_header){api->key, version, 1,
                                     is_odd(&m) ? clients[below(&m, 2)] : SLICE_LIT("client")});
    put_struct(&m, m.form.type);
    be32_put(frame->p + at, (uint32_t)(frame->n - at - 4));
}

void kgenerate_fini(struct kgenerate *g)
{
    for (size_t i = 0; i < KGENERATE_LEARNED; i++) {
        buf_fini(&g->learned[i].text);
    }
    for (size_t i = 0; i < KGENERATE_BOMBS; i++) {
        buf_fini(&g->bombs[i]);
    }
    buf_fini(&g->shape);
}
