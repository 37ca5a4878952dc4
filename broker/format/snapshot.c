// SPDX-License-Identifier: Apache-2.0
//
// Kafka: RecordsSnapshotWriter, VotersRecord.json, UserScramCredentialRecord.json,
// FeatureLevelRecord.json.
#include "broker/format/snapshot.h"

#include "base/base64.h"
#include "broker/auth/scram.h"
#include "broker/wire/batch.h"

enum control_type { NO_CONTROL, HEADER = 3, FOOTER = 4, VOTERS = 6 };
enum { FRAME_VERSION = 1, SCRAM_RECORD = 11, FEATURE_RECORD = 12 };

static const char *const mechanisms[] = {NULL, "SCRAM-SHA-256", "SCRAM-SHA-512"};

struct decoding {
    struct arena *mem;
    struct kformat *format;
    struct buf users; // of struct kformat_user
    bool has_ended;
};

// ---- the flexible encoding

static size_t get_count(struct kin *in)
{
    uint64_t n = kin_varuint(in, kin_left(in));
    if (n == 0) { // null
        kin_fail(in, ERR_MALFORMED);
    }
    return n ? (size_t)n - 1 : 0;
}

static struct slice get_bytes(struct kin *in)
{
    struct slice s = kin_bytes_of(in, (int64_t)get_count(in));
    return s.p ? s : SLICE_LIT("");
}

static const char *get_text(struct kin *in, struct arena *mem)
{
    struct slice s = get_bytes(in);
    if (memchr(s.p, '\0', s.n)) {
        kin_fail(in, ERR_MALFORMED);
    }
    return arena_fmt(mem, "%.*s", SLICE_ARG(s));
}

static const char *get_base64(struct kin *in, struct arena *mem)
{
    struct slice s = get_bytes(in);
    char *text = arena_zalloc(mem, base64_len(s.n) + 1);
    base64_encode(text, s);
    return text;
}

static void skip_tags(struct kin *in)
{
    for (uint64_t n = kin_varuint(in, UINT32_MAX); n && !in->err; n--) {
        kin_varuint(in, UINT32_MAX);
        kin_take(in, (size_t)kin_varuint(in, UINT32_MAX));
    }
}

// ---- records

// A voter's first endpoint is that of the first controller listener, which the nodes use.
static struct kcontroller get_voter(struct kin *in, struct arena *mem)
{
    struct kcontroller voter = {.id = kin_i32(in)};
    kin_take(in, 16); // the directory id
    for (size_t n = get_count(in); n && !in->err; n--) {
        get_bytes(in); // the listener's name
        const char *host = get_text(in, mem);
        uint16_t port = (uint16_t)kin_i16(in);
        skip_tags(in);
        if (!voter.host) {
            voter.host = host;
            voter.port = port;
        }
    }
    kin_i32(in); // the range of kraft.version
    skip_tags(in);
    skip_tags(in);
    if (voter.id < 0 || !voter.host) {
        kin_fail(in, ERR_MALFORMED);
    }
    return voter;
}

static void get_voters(struct decoding *d, struct kin *in)
{
    struct kformat *f = d->format;
    if (kin_i16(in) != 0) {
        kin_fail(in, ERR_UNSUPPORTED);
    }
    f->voters_n = get_count(in);
    f->voters = arena_zalloc(d->mem, (f->voters_n + 1) * sizeof(*f->voters));
    for (size_t i = 0; i < f->voters_n && !in->err; i++) {
        f->voters[i] = get_voter(in, d->mem);
    }
}

static void get_user(struct decoding *d, struct kin *in)
{
    if (kin_varuint(in, UINT32_MAX) != 0) {
        kin_fail(in, ERR_UNSUPPORTED);
    }
    struct kformat_user user = {.name = get_text(in, d->mem)};
    int8_t mechanism = kin_i8(in);
    if (mechanism != 1 && mechanism != 2) {
        kin_fail(in, ERR_UNSUPPORTED);
        return;
    }
    user.mechanism = mechanisms[mechanism];
    const char *salt = get_base64(in, d->mem);
    const char *stored_key = get_base64(in, d->mem);
    const char *server_key = get_base64(in, d->mem);
    user.credential = arena_fmt(d->mem, "salt=%s,stored_key=%s,server_key=%s,iterations=%d", salt,
                                stored_key, server_key, kin_i32(in));
    buf_put(&d->users, &user, sizeof(user));
}

// Kafka always writes metadata.version, and leaves out the features that are off.
static void get_feature(struct decoding *d, struct kin *in)
{
    if (kin_varuint(in, UINT32_MAX) != 0) {
        kin_fail(in, ERR_UNSUPPORTED);
    }
    enum kfeature f = kfeature_find(get_bytes(in));
    int16_t level = kin_i16(in);
    d->format->features.epoch = 1;
    if (f < KFEATURES && level > 0) {
        d->format->features.levels[f] = level;
    }
}

static void get_metadata(struct decoding *d, struct kin *in)
{
    uint64_t type = kin_varuint(in, UINT32_MAX);
    if (type == SCRAM_RECORD) {
        get_user(d, in);
    } else if (type == FEATURE_RECORD) {
        get_feature(d, in);
    }
}

static enum err take_record(struct decoding *d, const struct krecord *r, bool is_control)
{
    struct kin key = kin_of(r->key), value = kin_of(r->value);
    if (is_control) {
        kin_i16(&key); // its version
        int16_t type = kin_i16(&key);
        d->has_ended = type == FOOTER;
        if (type == VOTERS) {
            get_voters(d, &value);
        }
    } else if (kin_varuint(&value, UINT32_MAX) != FRAME_VERSION) {
        kin_fail(&value, ERR_UNSUPPORTED);
    } else {
        get_metadata(d, &value);
    }
    return key.err ? key.err : value.err;
}

static enum err take_batch(struct decoding *d, struct slice *rest)
{
    struct kbatch b;
    if (d->has_ended || kbatch_next(rest, &b) || b.magic != KBATCH_MAGIC ||
        !kbatch_crc_is_valid(&b)) {
        return ERR_CORRUPT;
    }
    enum err e = kbatch_codec(&b) == KBATCH_PLAIN ? ERR_OK : ERR_UNSUPPORTED;
    struct kin in = kin_of(b.records);
    for (int32_t i = 0; i < b.count && !e; i++) {
        struct krecord r;
        krecord_next(&in, &r);
        e = in.err ? in.err : take_record(d, &r, b.attributes & KBATCH_CONTROL);
    }
    return e;
}

enum err kformat_snapshot_decode(struct slice bytes, struct arena *mem, struct kformat *f)
{
    struct decoding d = {.mem = mem, .format = f};
    enum err e = ERR_OK;
    while (!e && (bytes.n || !d.has_ended)) {
        e = take_batch(&d, &bytes);
    }
    if (d.users.n) {
        f->users = memcpy(arena_alloc(mem, d.users.n), d.users.p, d.users.n);
        f->users_n = d.users.n / sizeof(*f->users);
    }
    buf_fini(&d.users);
    return e && e != ERR_UNSUPPORTED ? ERR_CORRUPT : e;
}

// ---- encoding

static void put_bytes(struct buf *b, struct slice s)
{
    kout_varuint(b, s.n + 1);
    buf_put_slice(b, s);
}

static void put_zeros(struct buf *b, size_t n)
{
    memset(buf_reserve(b, n), 0, n);
}

static void put_voters(struct buf *b, const struct kformat *f, const char *listener)
{
    kout_i16(b, 0); // the version
    kout_varuint(b, f->voters_n + 1);
    for (size_t i = 0; i < f->voters_n; i++) {
        buf_put_i32(b, f->voters[i].id);
        put_zeros(b, 16);       // the directory id
        kout_varuint(b, 1 + 1); // one endpoint
        put_bytes(b, slice_str(listener));
        put_bytes(b, slice_str(f->voters[i].host));
        kout_i16(b, (int16_t)f->voters[i].port);
        put_zeros(b, 1);   // no tags
        buf_put_i32(b, 1); // kraft.version from 0 to 1
        put_zeros(b, 2);   // no tags
    }
    put_zeros(b, 1);
}

static void put_user(struct buf *b, const struct kformat_user *user)
{
    uint8_t mechanism = strcmp(user->mechanism, mechanisms[1]) == 0 ? 1 : 2;
    size_t key_n = mechanism == 1 ? 32 : 64;
    struct scram_keys keys;
    struct buf salt = {0};
    bool is_valid = scram_keys_read(&keys, mechanism == 1 ? SCRAM_SHA_256 : SCRAM_SHA_512,
                                    slice_str(user->credential));
    buf_grow(&salt, keys.salt.n + 3);
    is_valid = is_valid && base64_decode(salt.p, &salt.n, keys.salt);
    must(is_valid);
    buf_put(b, (const uint8_t[]){FRAME_VERSION, SCRAM_RECORD, 0}, 3);
    put_bytes(b, slice_str(user->name));
    buf_put_u8(b, mechanism);
    put_bytes(b, buf_slice(&salt));
    put_bytes(b, slice_of(keys.stored, key_n));
    put_bytes(b, slice_of(keys.server, key_n));
    buf_put_i32(b, keys.iterations);
    put_zeros(b, 1);
    buf_fini(&salt);
}

static void put_feature(struct buf *b, enum kfeature f, int16_t level)
{
    buf_put(b, (const uint8_t[]){FRAME_VERSION, FEATURE_RECORD, 0}, 3);
    put_bytes(b, slice_str(kfeature_name(f)));
    kout_i16(b, level);
    put_zeros(b, 1);
}

// Appends a batch with one record, and empties *value.
static void put_batch(struct buf *b, int64_t *offset, enum control_type type, struct buf *value)
{
    const uint8_t key[4] = {0, 0, 0, (uint8_t)type};
    struct kbatch_builder m;
    kbatch_begin(&m, b, type ? KBATCH_CONTROL : 0, 0);
    kbatch_put(&m, type ? slice_of(key, sizeof(key)) : SLICE_NULL, buf_slice(value), 0);
    kbatch_end(&m);
    kbatch_assign_offset(b->p + m.at, (*offset)++, 0);
    buf_clear(value);
}

void kformat_snapshot_encode(struct buf *b, const struct kformat *f, const char *listener)
{
    struct buf value = {0};
    int64_t offset = 0;
    put_zeros(&value, 2 + 8 + 1); // version, timestamp, tags
    put_batch(b, &offset, HEADER, &value);
    if (f->voters_n) {
        put_voters(&value, f, listener);
        put_batch(b, &offset, VOTERS, &value);
    }
    for (size_t i = 0; i < f->users_n; i++) {
        put_user(&value, &f->users[i]);
        put_batch(b, &offset, NO_CONTROL, &value);
    }
    for (enum kfeature i = 0; i < KFEATURES && f->features.epoch; i++) {
        put_feature(&value, i, f->features.levels[i]);
        put_batch(b, &offset, NO_CONTROL, &value);
    }
    put_zeros(&value, 2 + 1);
    put_batch(b, &offset, FOOTER, &value);
    buf_fini(&value);
}
