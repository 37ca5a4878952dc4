// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/backup/point.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/crc32c.h"
#include "base/slice_text.h"
#include "broker/storage/batch/codec.h"
#include "broker/wire/kid.h"

#define MAGIC      "RVRP"
#define NUMBER_MAX (INT64_MAX / 2) // of offsets, rounds and times, so that sums cannot overflow

enum {
    VERSION = 1,
    HEAD_BYTES = 12,
    CRC_BYTES = 4,
    DIGITS = 19,
    BROKER_DIGITS = 10,
    OBJECTS_MAX = 1 << 24 // of a listing
};

static const struct kmsg_form form = {&kmsg_backup_point, 0, true};

// ---- looking things up

static int compare_numbers(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct kmsg_uuid));
}

struct backup_topic *kpoint_topic(const struct backup_point *p, const struct kmsg_uuid *id)
{
    return p->topics_n
               ? bsearch(id, p->topics, (size_t)p->topics_n, sizeof(*p->topics), compare_ids)
               : NULL;
}

struct backup_partition *kpoint_partition(const struct backup_point *p, const struct kmsg_uuid *id,
                                          int32_t index)
{
    const struct backup_topic *t = kpoint_topic(p, id);
    return t && index >= 0 && index < t->partitions_n ? &t->partitions[index] : NULL;
}

int kpoint_compare_packs(const void *a, const void *b)
{
    const struct backup_pack *x = a, *y = b;
    int order = compare_numbers(x->round, y->round);
    return order ? order : compare_numbers(x->nonce, y->nonce);
}

struct backup_pack *kpoint_pack(const struct backup_pack *v, size_t n, int64_t round, int64_t nonce)
{
    struct backup_pack key = {.round = round, .nonce = nonce};
    return n ? bsearch(&key, v, n, sizeof(key), kpoint_compare_packs) : NULL;
}

int64_t kpoint_chain_start(const struct backup_chain *c)
{
    return c->extents_n ? c->extents[0].start : c->end;
}

int64_t kpoint_chain_bytes(const struct backup_chain *c)
{
    int64_t bytes = 0;
    for (int32_t i = 0; i < c->extents_n; i++) {
        bytes += c->extents[i].size;
    }
    return bytes;
}

static void count_chain(const struct backup_chain *c, const struct backup_pack *packs, size_t n,
                        int64_t *used)
{
    for (int32_t i = 0; c && i < c->extents_n; i++) {
        const struct backup_extent *e = &c->extents[i];
        if (e->size) {
            const struct backup_pack *x = kpoint_pack(packs, n, e->round, e->nonce);
            must(x);
            used[x - packs] += e->size;
        }
    }
}

void kpoint_count_bytes(const struct backup_point *p, const struct backup_pack *packs, size_t n,
                        int64_t *used)
{
    for (int32_t i = 0; i < p->topics_n; i++) {
        for (int32_t k = 0; k < p->topics[i].partitions_n; k++) {
            count_chain(&p->topics[i].partitions[k].saved, packs, n, used);
            count_chain(p->topics[i].partitions[k].next, packs, n, used);
        }
    }
}

// ---- bytes

static bool is_number(int64_t n)
{
    return n >= 0 && n <= NUMBER_MAX;
}

static bool is_sound_chain(const struct backup_point *p, const struct backup_chain *c)
{
    int64_t at = kpoint_chain_start(c);
    bool is = is_number(at) && is_number(c->end) && (c->as_of_ms == -1 || is_number(c->as_of_ms));
    for (int32_t i = 0; i < c->extents_n && is; i++) {
        const struct backup_extent *e = &c->extents[i];
        const struct backup_pack *pack =
            kpoint_pack(p->packs, (size_t)p->packs_n, e->round, e->nonce);
        is = e->start == at && e->end > at && e->at >= 0 && e->size >= 0 &&
             (!e->size || (pack && (int64_t)e->at + e->size <= pack->size));
        at = e->end;
    }
    return is && at == c->end;
}

static bool is_sound_partition(const struct backup_point *p, const struct backup_partition *x)
{
    const struct backup_log *log = &x->log;
    struct backup_epoch last = {-1, -1};
    bool is = log->leader_epoch >= -1 && log->start >= 0 && log->start <= log->floor &&
              kpoint_chain_start(&x->saved) <= log->floor && log->floor <= x->saved.end &&
              x->gap >= 0 && x->gap < KPOINT_GAPS && is_sound_chain(p, &x->saved) &&
              (!x->next || is_sound_chain(p, x->next));
    for (int32_t i = 0; i < log->epochs_n && is; i++) {
        is = log->epochs[i].epoch > last.epoch && log->epochs[i].start > last.start;
        last = log->epochs[i];
    }
    return is && last.epoch <= log->leader_epoch && last.start <= x->saved.end;
}

static bool is_sound(const struct backup_point *p)
{
    bool is = is_number(p->round) && is_number(p->time_ms) && p->broker >= 0 && p->gap_count >= 0;
    for (int32_t i = 0; i < p->packs_n && is; i++) {
        const struct backup_pack *x = &p->packs[i];
        is = is_number(x->round) && x->nonce >= 0 && is_number(x->written_ms) &&
             (!i || kpoint_compare_packs(x - 1, x) < 0);
    }
    for (int32_t i = 0; i < p->topics_n && is; i++) {
        const struct backup_topic *t = &p->topics[i];
        is = !i || compare_ids(t - 1, t) < 0;
        for (int32_t k = 0; k < t->partitions_n && is; k++) {
            is = is_sound_partition(p, &t->partitions[k]);
        }
    }
    return is;
}

enum err kpoint_encode(const struct backup_point *p, struct buf *to)
{
    must(is_sound(p));
    struct buf plain = {0};
    size_t at = to->n;
    if (!kmsg_try_encode(&plain, form, p) || plain.n > KPOINT_BYTES_MAX) {
        buf_fini(&plain);
        return ERR_LIMIT;
    }
    buf_put_slice(to, SLICE_LIT(MAGIC));
    buf_put_i32(to, VERSION);
    buf_put_i32(to, (int32_t)plain.n);
    plog_pack(KBATCH_ZSTD, buf_slice(&plain), to);
    buf_put_i32(to, (int32_t)crc32c(0, slice_skip(buf_slice(to), at)));
    buf_fini(&plain);
    return ERR_OK;
}

enum err kpoint_decode(struct slice bytes, struct arena *mem, struct backup_point **p)
{
    *p = NULL;
    if (bytes.n < HEAD_BYTES + CRC_BYTES || !slice_has_prefix(bytes, SLICE_LIT(MAGIC))) {
        return ERR_CORRUPT;
    }
    struct slice summed = slice_head(bytes, bytes.n - CRC_BYTES);
    uint32_t version = be32_get(bytes.p + 4), size = be32_get(bytes.p + 8);
    if (crc32c(0, summed) != be32_get(bytes.p + summed.n) || version < VERSION) {
        return ERR_CORRUPT;
    }
    if (version > VERSION) {
        return ERR_UNSUPPORTED;
    }
    struct buf plain = {0};
    bool is_whole =
        size <= KPOINT_BYTES_MAX &&
        !plog_unpack_within(NULL, KBATCH_ZSTD, slice_skip(summed, HEAD_BYTES), size, &plain) &&
        plain.n == size;
    struct kin in = kin_of(is_whole ? arena_copy(mem, buf_slice(&plain)) : SLICE_LIT(""));
    buf_fini(&plain);
    struct backup_point *point = kmsg_make(mem, form.type, 1);
    kmsg_decode(&in, form, 16 * (size_t)size + 1024, mem, point);
    if (in.err || kin_left(&in) || !is_sound(point)) {
        return ERR_CORRUPT;
    }
    *p = point;
    return ERR_OK;
}

// ---- names

struct kpoint_name kpoint_name_of(const struct backup_point *p)
{
    return (struct kpoint_name){p->round, p->time_ms, p->broker, p->generation};
}

const char *kpoint_name_fmt(struct arena *mem, const char *prefix, const struct kpoint_name *name)
{
    char id[KID_TEXT + 1];
    kid_fmt(name->generation.bytes, id);
    return arena_fmt(mem, "%s" KPOINT_POINTS "%0*" PRId64 "-%0*" PRId64 "-%0*d-%s", prefix, DIGITS,
                     name->round, DIGITS, name->time_ms, BROKER_DIGITS, name->broker, id);
}

const char *kpoint_pack_fmt(struct arena *mem, const char *prefix, int64_t round, int64_t nonce)
{
    return arena_fmt(mem, "%s" KPOINT_PACKS "%0*" PRId64 "-%0*" PRId64, prefix, DIGITS, round,
                     DIGITS, nonce);
}

// Returns -1 unless the text up to the next hyphen is a number with so many digits.
static int64_t cut_number(struct slice *text, size_t digits, int64_t max)
{
    struct slice number = slice_cut(text, '-');
    return number.n == digits ? slice_number_or(number, max, -1) : -1;
}

bool kpoint_name_parse(struct slice text, struct kpoint_name *name)
{
    if (!slice_has_prefix(text, SLICE_LIT(KPOINT_POINTS))) {
        return false;
    }
    text = slice_skip(text, strlen(KPOINT_POINTS));
    *name = (struct kpoint_name){.round = cut_number(&text, DIGITS, NUMBER_MAX)};
    name->time_ms = cut_number(&text, DIGITS, NUMBER_MAX);
    name->broker = (int32_t)cut_number(&text, BROKER_DIGITS, INT32_MAX);
    return name->round >= 0 && name->time_ms >= 0 && name->broker >= 0 &&
           kid_parse(text, name->generation.bytes);
}

bool kpoint_pack_parse(struct slice text, struct backup_pack *pack)
{
    if (!slice_has_prefix(text, SLICE_LIT(KPOINT_PACKS)) ||
        text.n != strlen(KPOINT_PACKS) + 2 * (size_t)DIGITS + 1) {
        return false;
    }
    text = slice_skip(text, strlen(KPOINT_PACKS));
    pack->round = cut_number(&text, DIGITS, NUMBER_MAX);
    pack->nonce = cut_number(&text, DIGITS, INT64_MAX);
    return pack->round >= 0 && pack->nonce >= 0;
}

// ---- in the bucket

struct lister {
    struct slice prefix;
    struct kpoint_listing *to;
};

static bool add_object(void *lister, const char *name, uint64_t size)
{
    const struct lister *l = lister;
    struct kpoint_listing *to = l->to;
    struct slice text = slice_str(name);
    struct kpoint_name point;
    struct backup_pack pack = {.size = (int64_t)size};
    text = slice_has_prefix(text, l->prefix) ? slice_skip(text, l->prefix.n) : SLICE_LIT("");
    if (kpoint_name_parse(text, &point)) {
        mem_grow((void **)&to->points, &to->points_cap, to->points_n + 1, sizeof(point));
        to->points[to->points_n++] = point;
    } else if (kpoint_pack_parse(text, &pack)) {
        mem_grow((void **)&to->packs, &to->packs_cap, to->packs_n + 1, sizeof(pack));
        to->packs[to->packs_n++] = pack;
    }
    return to->points_n + to->packs_n < OBJECTS_MAX;
}

static int compare_names(const void *a, const void *b)
{
    const struct kpoint_name *x = a, *y = b;
    int order = compare_numbers(x->round, y->round);
    order = order ? order : compare_numbers(x->time_ms, y->time_ms);
    return order ? order : compare_numbers(x->broker, y->broker);
}

enum err kpoint_list(struct kbucket_call *c, const char *prefix, const char *folder,
                     struct kpoint_listing *to)
{
    static const char *const folders[] = {KPOINT_POINTS, KPOINT_PACKS};
    struct arena mem = {0};
    struct lister l = {slice_str(prefix), to};
    enum err e = ERR_OK;
    to->points_n = to->packs_n = 0;
    for (size_t i = 0; i < 2 && !e; i++) {
        if (slice_has_prefix(slice_str(folders[i]), slice_str(folder))) {
            e = kbucket_list(c, arena_fmt(&mem, "%s%s", prefix, folders[i]), add_object, &l);
        }
    }
    arena_fini(&mem);
    if (!e && to->points_n + to->packs_n >= OBJECTS_MAX) {
        snprintf(c->why, sizeof(c->why), "The backup has more than %d objects", OBJECTS_MAX - 1);
        e = ERR_LIMIT;
    }
    if (to->points_n) {
        qsort(to->points, to->points_n, sizeof(*to->points), compare_names);
    }
    if (to->packs_n) {
        qsort(to->packs, to->packs_n, sizeof(*to->packs), kpoint_compare_packs);
    }
    return e;
}

void kpoint_listing_fini(struct kpoint_listing *l)
{
    mem_free(l->points);
    mem_free(l->packs);
    *l = (struct kpoint_listing){0};
}

enum err kpoint_get(struct kbucket_call *c, const char *prefix, const struct kpoint_name *name,
                    struct arena *mem, struct backup_point **p)
{
    const char *object = kpoint_name_fmt(mem, prefix, name);
    struct buf bytes = {0};
    *p = NULL;
    enum err e = kbucket_get(c, object, KPOINT_BYTES_MAX, &bytes);
    if (!e) {
        e = kpoint_decode(buf_slice(&bytes), mem, p);
        e = !e && (*p)->round != name->round ? ERR_CORRUPT : e;
        snprintf(c->why, sizeof(c->why), "The restore point %.400s %s", object,
                 e == ERR_UNSUPPORTED ? "was written by a later release" : "is damaged");
    }
    *p = e ? NULL : *p;
    buf_fini(&bytes);
    return e;
}
