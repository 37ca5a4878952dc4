// SPDX-License-Identifier: Apache-2.0
//
// A format needs the records and not their image: a feature at level 0 still says that levels were
// chosen, and metadata.version may be any.
#include "broker/cluster/format/snapshot.h"

#include "base/base64.h"
#include "broker/auth/scram.h"
#include "broker/cluster/kraft/entities.h"
#include "broker/cluster/kraft/snapshot.h"

// ---- decoding

struct decoding {
    struct arena *mem;
    struct kformat *format;
    struct buf users; // of struct kformat_user
};

// NULL: the text has a zero byte.
static const char *copy_text(struct slice s, struct arena *mem)
{
    return memchr(s.p, '\0', s.n) ? NULL : arena_fmt(mem, "%.*s", SLICE_ARG(s));
}

// A voter's first endpoint is that of the first controller listener, which the nodes use.
static enum err take_voters(struct decoding *d, const struct voters_record *r)
{
    struct kformat *f = d->format;
    f->voters_n = (size_t)r->voters_n;
    f->voters = arena_zalloc(d->mem, (f->voters_n + 1) * sizeof(*f->voters));
    for (size_t i = 0; i < f->voters_n; i++) {
        const struct kraft_voter *v = &r->voters[i];
        const char *host = v->endpoints_n ? copy_text(v->endpoints->host, d->mem) : NULL;
        if (v->id < 0 || !host) {
            return ERR_CORRUPT;
        }
        f->voters[i] =
            (struct kcontroller){.id = v->id, .host = host, .port = (uint16_t)v->endpoints->port};
    }
    return ERR_OK;
}

static enum err take_user(struct decoding *d, const struct scram_record *r)
{
    if (r->mechanism != 1 && r->mechanism != 2) {
        return ERR_UNSUPPORTED;
    }
    struct kformat_user user = {copy_text(r->name, d->mem), kraft_scram_mechanism(r->mechanism),
                                kraft_scram_fmt(r, d->mem)};
    buf_put(&d->users, &user, sizeof(user));
    return user.name ? ERR_OK : ERR_CORRUPT;
}

// Kafka always writes metadata.version, and leaves out the features that are off.
static void take_feature(struct kfeatures *features, const struct feature_record *r)
{
    enum kfeature f = kfeature_find(r->name);
    features->epoch = 1;
    if (f < KFEATURES && r->level > 0) {
        features->levels[f] = r->level;
    } else if (slice_eq_str(r->name, KRAFT_LEVEL_FEATURE) && kraft_level_name(r->level)) {
        features->metadata_version = r->level;
    }
}

static enum err take_record(void *ctx, const struct kraft_record *r, struct buf *why)
{
    (void)why;
    struct decoding *d = ctx;
    if (r->type == KRAFT_FEATURE_RECORD) {
        take_feature(&d->format->features, &r->feature);
    }
    return r->type == KRAFT_VOTERS_RECORD  ? take_voters(d, &r->voters)
           : r->type == KRAFT_SCRAM_RECORD ? take_user(d, &r->scram)
                                           : ERR_OK;
}

enum err kformat_snapshot_decode(struct slice bytes, struct arena *mem, struct kformat *f)
{
    struct decoding d = {.mem = mem, .format = f};
    struct kraft_loader loader = {.take = take_record, .ctx = &d};
    struct buf why = {0};
    enum err e = kraft_loader_put(&loader, bytes, &why);
    e = e ? e : kraft_loader_finish(&loader, &why);
    if (d.users.n) {
        f->users = memcpy(arena_alloc(mem, d.users.n), d.users.p, d.users.n);
        f->users_n = d.users.n / sizeof(*f->users);
    }
    kraft_loader_fini(&loader);
    buf_fini(&d.users);
    buf_fini(&why);
    return e;
}

// ---- encoding

static struct kraft_record voters_of(const struct kformat *f, const char *listener, struct arena *a)
{
    struct kraft_record r = kraft_record_of(KRAFT_VOTERS_RECORD);
    r.voters.voters_n = (int32_t)f->voters_n;
    r.voters.voters = kmsg_make(a, &kmsg_kraft_voter, r.voters.voters_n);
    for (size_t i = 0; i < f->voters_n; i++) {
        struct kraft_voter_endpoint *at = arena_alloc(a, sizeof(*at));
        *at = (struct kraft_voter_endpoint){slice_str(listener), slice_str(f->voters[i].host),
                                            (int16_t)f->voters[i].port};
        r.voters.voters[i] = (struct kraft_voter){
            .id = f->voters[i].id, .endpoints = at, .endpoints_n = 1, .kraft_version = {0, 1}};
    }
    return r;
}

static struct kraft_record user_of(const struct kformat_user *user, struct arena *a)
{
    bool is_256 = strcmp(user->mechanism, kraft_scram_mechanism(1)) == 0;
    struct scram_keys *keys = arena_zalloc(a, sizeof(*keys));
    bool is_valid =
        scram_keys_read(keys, is_256 ? SCRAM_SHA_256 : SCRAM_SHA_512, slice_str(user->credential));
    must(is_valid);
    struct slice salt = base64_bytes(keys->salt, a);
    must(salt.p);
    size_t key_n = is_256 ? 32 : 64;
    return (struct kraft_record){.type = KRAFT_SCRAM_RECORD,
                                 .scram = {slice_str(user->name), is_256 ? 1 : 2, salt,
                                           slice_of(keys->stored, key_n),
                                           slice_of(keys->server, key_n), keys->iterations}};
}

static void put(struct buf *b, int64_t *offset, struct kraft_record r)
{
    kraft_batch_encode(b, (*offset)++, 0, 0, &r, 1);
}

void kformat_snapshot_encode(struct buf *b, const struct kformat *f, const char *listener)
{
    struct arena a = {0};
    int64_t offset = 0;
    put(b, &offset, kraft_record_of(KRAFT_HEADER_RECORD));
    if (f->voters_n) {
        put(b, &offset, voters_of(f, listener, &a));
    }
    for (size_t i = 0; i < f->users_n; i++) {
        put(b, &offset, user_of(&f->users[i], &a));
    }
    for (enum kfeature i = 0; i < KFEATURES && f->features.epoch; i++) {
        struct feature_record level = {slice_str(kfeature_name(i)), f->features.levels[i]};
        put(b, &offset, (struct kraft_record){.type = KRAFT_FEATURE_RECORD, .feature = level});
    }
    put(b, &offset, kraft_record_of(KRAFT_FOOTER_RECORD));
    arena_fini(&a);
}
