// SPDX-License-Identifier: Apache-2.0
//
// A store wants the size and the MD5 of each part before its first byte. So an upload goes through
// the file twice: the first pass checks the batches and sums the parts, and the second sends them.
// If the disk gives other bytes the second time, the store refuses them.
#include "broker/replication/remote/objects.h"

#include <stdio.h>

#include <zstd.h>

#include "base/crc32c.h"
#include "base/give_way.h"
#include "base/hash.h"
#include "broker/storage/batch/codec.h"
#include "broker/storage/tier/outline.h"

enum { PIECE_BYTES = 64 * 1024, OLD_SUM_AT = 12, OLD_SUMMED_AT = 16 };

static const char *object_name(char out[PLOG_PATH_MAX], const char *name, const char *suffix)
{
    snprintf(out, PLOG_PATH_MAX, "%.4000s%s", name, suffix);
    return out;
}

static enum err unusable(struct kbucket_call *c, const char *object, const char *why)
{
    snprintf(c->why, sizeof(c->why), "The object %.400s cannot be used: %s", object, why);
    return ERR_CORRUPT;
}

// ---- the check of a file, which takes it in pieces of any size

struct check {
    uint64_t at;            // where the present batch begins
    int64_t next, last;     // the offsets that it may have
    size_t seen, size;      // of its bytes; the size is 0 until its header is complete
    uint32_t sum, expected; // its checksums
    bool is_old;            // it has format 0 or 1
    uint8_t head[KBATCH_HEADER];
    const struct plog_epochs *epochs; // of the log; readers refuse a batch that contradicts them
};

static void sum_bytes(struct check *k, struct slice s)
{
    size_t from = k->is_old ? OLD_SUMMED_AT : KBATCH_SUMMED_AT;
    size_t skipped = k->seen < from ? from - k->seen : 0;
    if (skipped < s.n) {
        struct slice summed = slice_skip(s, skipped);
        k->sum = k->is_old ? hash_crc32(k->sum, summed) : crc32c(k->sum, summed);
    }
    k->seen += s.n;
}

// The first batch of a follower can begin below the segment.
static bool begin_batch(struct check *k, const struct kbatch *b)
{
    int64_t last = kbatch_last_offset(b);
    int32_t epoch = plog_epochs_at(k->epochs, last);
    if (b->base_offset < (k->at ? k->next : 0) || last < b->base_offset || last < k->next ||
        last > k->last || (epoch >= 0 && b->leader_epoch != epoch && b->leader_epoch != -1)) {
        return false;
    }
    struct slice earlier = slice_of(k->head, k->seen);
    k->next = last + 1;
    k->size = b->bytes.n;
    k->is_old = b->magic < KBATCH_MAGIC;
    k->expected = k->is_old ? be32_get(k->head + OLD_SUM_AT) : b->crc;
    k->sum = k->is_old ? HASH_CRC_INIT : 0;
    k->seen = 0;
    sum_bytes(k, earlier);
    return true;
}

static bool check_piece(struct check *k, struct slice s)
{
    while (s.n) {
        if (!k->size) {
            size_t n = s.n < KBATCH_HEADER - k->seen ? s.n : KBATCH_HEADER - k->seen;
            memcpy(k->head + k->seen, s.p, n);
            struct kbatch b;
            enum err e = kbatch_peek(slice_of(k->head, k->seen + n), &b);
            if (e == ERR_CUT) {
                k->seen += n;
                return true;
            }
            if (e || !begin_batch(k, &b)) {
                return false;
            }
        }
        size_t n = s.n < k->size - k->seen ? s.n : k->size - k->seen;
        sum_bytes(k, slice_head(s, n));
        s = slice_skip(s, n);
        if (k->seen == k->size) {
            if (k->sum != k->expected) {
                return false;
            }
            k->at += k->size;
            k->seen = k->size = 0;
        }
    }
    return true;
}

// ---- writing

struct upload {
    struct kbucket_call *call;
    struct kobjects_source *from;
    struct ktier_manifest manifest;
    uint64_t *chunk_ends; // NULL: no compression
    size_t chunk;         // the one in `packed`
    struct buf plain, packed;
    struct plog_epochs epochs;
    enum err read_error;
};

static enum err read_file(struct upload *u, uint64_t at, uint8_t *p, size_t n)
{
    const struct plog_file *f = u->from->log;
    size_t got = 0;
    enum err e = f->env->ops->file_read(f->env, f->fd, at, p, n, &got);
    u->read_error = e ? e : got < n ? ERR_CUT : ERR_OK;
    return u->read_error;
}

// Fills u->plain with piece i of the file, and with compression u->packed.
static enum err load_piece(struct upload *u, size_t i, size_t piece_bytes)
{
    size_t at = i * piece_bytes, left = (size_t)u->from->segment.size - at;
    size_t n = left < piece_bytes ? left : piece_bytes;
    buf_clear(&u->plain);
    enum err e = read_file(u, at, buf_reserve(&u->plain, n), n);
    if (!e && u->chunk_ends) {
        buf_clear(&u->packed);
        plog_pack(KBATCH_ZSTD, buf_slice(&u->plain), &u->packed);
        u->chunk = i;
    }
    return e;
}

// Aiven: SegmentCompressionChecker. The first batch speaks for the segment.
static bool is_worth_compressing(struct upload *u)
{
    const struct kobjects_source *from = u->from;
    if (!from->compresses || !from->segment.size || !from->guesses) {
        return from->compresses && from->segment.size;
    }
    uint8_t head[KBATCH_SUMMED_AT + 2];
    if (read_file(u, 0, head, sizeof(head))) {
        return false;
    }
    bool is_old = head[OLD_SUMMED_AT] < KBATCH_MAGIC;
    return !(head[is_old ? OLD_SUMMED_AT + 1 : KBATCH_SUMMED_AT + 1] & KBATCH_CODEC_MASK);
}

static void choose_chunks(struct upload *u, struct arena *mem)
{
    struct ktier_manifest *m = &u->manifest;
    uint32_t size = (uint32_t)m->segment.size, least = size / KTIER_CHUNKS_MAX + 1;
    m->chunk_bytes = u->from->chunk_bytes > least ? u->from->chunk_bytes : least;
    m->chunks_n = ((size_t)size + m->chunk_bytes - 1) / m->chunk_bytes;
    if (is_worth_compressing(u)) {
        m->chunk_ends = u->chunk_ends = arena_alloc(mem, m->chunks_n * sizeof(uint64_t));
    }
}

static enum err survey(struct upload *u, struct kbucket_sum *sum)
{
    const struct ktier_record *r = &u->from->segment;
    struct check k = {.next = r->start, .last = r->last, .epochs = &u->epochs};
    size_t piece_bytes = u->chunk_ends ? u->manifest.chunk_bytes : PIECE_BYTES;
    for (size_t i = 0; i * piece_bytes < (size_t)r->size; i++) {
        if (u->call->is_cancelled) {
            snprintf(u->call->why, sizeof(u->call->why), "The upload was cancelled");
            return ERR_IO;
        }
        enum err e = load_piece(u, i, piece_bytes);
        if (e) {
            return e;
        }
        if (!u->from->keeps_damage && !check_piece(&k, buf_slice(&u->plain))) {
            break;
        }
        kbucket_sum_add(sum, buf_slice(u->chunk_ends ? &u->packed : &u->plain));
        give_way();
        if (u->chunk_ends) {
            u->chunk_ends[i] = sum->size;
        }
    }
    if (!u->from->keeps_damage && k.at != (uint64_t)r->size) {
        snprintf(u->call->why, sizeof(u->call->why),
                 "The file %.400s has a damaged batch at byte %llu", u->from->log->path,
                 (unsigned long long)k.at);
        u->from->is_damaged = true;
        return ERR_CORRUPT;
    }
    return ERR_OK;
}

static enum err read_body(void *ctx, uint64_t at, uint8_t *p, size_t n)
{
    struct upload *u = ctx;
    if (!u->chunk_ends) {
        return read_file(u, at, p, n);
    }
    size_t i = u->chunk && at >= u->chunk_ends[u->chunk - 1] ? u->chunk : 0;
    while (n) {
        while (at >= u->chunk_ends[i]) {
            i++;
        }
        enum err e = i == u->chunk ? ERR_OK : load_piece(u, i, u->manifest.chunk_bytes);
        uint64_t begin = i ? u->chunk_ends[i - 1] : 0, left = u->chunk_ends[i] - at;
        if (e || u->packed.n != u->chunk_ends[i] - begin) {
            return u->read_error = e ? e : ERR_CORRUPT;
        }
        size_t part = n < left ? n : left;
        memcpy(p, u->packed.p + (at - begin), part);
        p += part;
        at += part;
        n -= part;
    }
    return ERR_OK;
}

static enum err put_log(struct upload *u, const char *object)
{
    struct kbucket_body body = {.read = read_body, .ctx = u};
    struct kbucket_sum sum;
    kbucket_sum_init(&sum, u->call, (uint64_t)u->from->segment.size);
    enum err e = survey(u, &sum);
    if (!e) {
        kbucket_sum_end(&sum, &body);
        e = kbucket_put_body(u->call, object, &body);
    }
    kbucket_sum_fini(&sum);
    if (e && u->read_error) {
        snprintf(u->call->why, sizeof(u->call->why), "The file %.400s cannot be read: %s",
                 u->from->log->path, err_text(u->read_error));
        u->from->is_damaged = true;
    }
    return e;
}

static enum err put_indexes(struct upload *u, const char *object)
{
    struct buf all = {0};
    for (int i = 0; i < KTIER_INDEX_KINDS; i++) {
        struct slice part = u->from->indexes[i];
        if (part.n > KTIER_INDEXES_MAX - all.n) {
            buf_fini(&all);
            return unusable(u->call, object, "the indexes are too large");
        }
        u->manifest.indexes[i].at = (uint32_t)all.n;
        u->manifest.indexes[i].n = (uint32_t)part.n;
        buf_put_slice(&all, part);
    }
    u->from->indexes_crc = crc32c(0, buf_slice(&all));
    enum err e = kbucket_put(u->call, object, buf_slice(&all));
    buf_fini(&all);
    return e;
}

// No scrubber repairs the bucket, and the replicas delete their segments after the upload.
static enum err check_indexes(struct upload *u)
{
    struct kobjects_source *from = u->from;
    struct ktier_outline outline;
    if (plog_epochs_parse(&u->epochs, from->indexes[KTIER_EPOCHS])) {
        u->epochs.n = 0;
    }
    enum err e = ktier_outline_init(&outline, &from->segment, from->indexes, from->log->env->seed);
    ktier_outline_fini(&outline);
    if (!e || from->keeps_damage) {
        return ERR_OK;
    }
    snprintf(u->call->why, sizeof(u->call->why),
             "The file %.400s has a damaged index of aborted transactions", from->log->path);
    from->is_damaged = true;
    return e;
}

enum err kobjects_put(struct kbucket_call *c, const char *name, struct kobjects_source *from)
{
    must(from->segment.size >= 0);
    must(from->segment.last < INT64_MAX);
    char object[PLOG_PATH_MAX];
    struct arena mem = {0};
    struct buf text = {0};
    struct upload u = {.call = c, .from = from, .manifest.segment = from->segment};
    from->is_damaged = false;
    choose_chunks(&u, &mem);
    enum err e = check_indexes(&u);
    e = e ? e : put_log(&u, object_name(object, name, KTIER_LOG));
    plog_epochs_fini(&u.epochs);
    buf_fini(&u.plain);
    buf_fini(&u.packed);
    if (!e) {
        e = put_indexes(&u, object_name(object, name, KTIER_INDEXES));
    }
    if (!e) {
        ktier_manifest_fmt(&text, &u.manifest);
        e = kbucket_put(c, object_name(object, name, KTIER_MANIFEST), buf_slice(&text));
    }
    buf_fini(&text);
    arena_fini(&mem);
    return e;
}

// ---- reading and deleting

enum err kobjects_get_manifest(struct kbucket_call *c, const char *name, struct arena *mem,
                               struct ktier_manifest *m)
{
    char object[PLOG_PATH_MAX];
    struct buf text = {0};
    const char *why;
    enum err e =
        kbucket_get(c, object_name(object, name, KTIER_MANIFEST), KTIER_MANIFEST_MAX, &text);
    if (!e && ktier_manifest_parse(buf_slice(&text), mem, m, &why)) {
        e = unusable(c, object, why);
    }
    buf_fini(&text);
    return e;
}

enum err kobjects_get_indexes(struct kbucket_call *c, const char *name,
                              const struct ktier_manifest *m, int64_t crc, struct buf *bytes,
                              struct slice parts[KTIER_INDEX_KINDS])
{
    must(!bytes->n);
    char object[PLOG_PATH_MAX];
    size_t size = 0;
    for (int i = 0; i < KTIER_INDEX_KINDS; i++) {
        size_t end = (size_t)m->indexes[i].at + m->indexes[i].n;
        size = end > size ? end : size;
    }
    enum err e = kbucket_get(c, object_name(object, name, KTIER_INDEXES), size, bytes);
    if (e) {
        return e;
    }
    if (bytes->n != size) {
        return unusable(c, object, "it is shorter than its manifest says");
    }
    if (crc != -1 && crc != crc32c(0, buf_slice(bytes))) {
        return unusable(c, object, "its checksum is wrong");
    }
    for (int i = 0; i < KTIER_INDEX_KINDS; i++) {
        parts[i] = slice_head(slice_skip(buf_slice(bytes), m->indexes[i].at), m->indexes[i].n);
    }
    return ERR_OK;
}

enum err kobjects_get_log(struct kbucket_call *c, const char *name, const struct ktier_manifest *m,
                          uint64_t at, uint8_t *p, size_t n)
{
    char object[PLOG_PATH_MAX];
    object_name(object, name, KTIER_LOG);
    if (!m->chunk_ends) {
        return kbucket_get_range(c, object, at, p, n);
    }
    size_t i = at / m->chunk_bytes;
    must(at % m->chunk_bytes == 0);
    must(i < m->chunks_n);
    uint64_t begin = i ? m->chunk_ends[i - 1] : 0;
    size_t size = m->chunk_ends[i] - begin;
    struct buf packed = {0};
    enum err e = kbucket_get_range(c, object, begin, buf_reserve(&packed, size), size);
    if (!e && ZSTD_decompress(p, n, packed.p, size) != n) {
        e = unusable(c, object, "a chunk cannot be decompressed");
    }
    buf_fini(&packed);
    return e;
}

enum err kobjects_delete(struct kbucket_call *c, const char *name)
{
    static const char *const suffixes[] = {KTIER_MANIFEST, KTIER_INDEXES, KTIER_LOG};
    char object[PLOG_PATH_MAX];
    enum err e = ERR_OK;
    for (size_t i = 0; i < sizeof(suffixes) / sizeof(*suffixes) && !e; i++) {
        e = kbucket_delete(c, object_name(object, name, suffixes[i]));
    }
    return e;
}
