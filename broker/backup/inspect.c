// SPDX-License-Identifier: Apache-2.0
#include "broker/backup/inspect.h"

#include <stdio.h>

#include "base/crc32c.h"
#include "broker/replication/remote/objects.h"

enum { BLOCK = 4 << 20, HELD_MAX = 128 << 20 }; // the latter for a batch or a compressed chunk

static enum err blame(struct kbucket_call *call, const char *name, const char *suffix,
                      const char *why)
{
    snprintf(call->why, sizeof(call->why), "%s%s cannot be used: %s", name, suffix, why);
    return ERR_CORRUPT;
}

// Takes the whole batches out of the buffer. Returns what is wrong with one, or NULL.
static const char *check_batches(struct buf *bytes, int64_t *next, int64_t last)
{
    struct slice rest = buf_slice(bytes);
    struct kbatch b;
    enum err e;
    while (!(e = kbatch_next(&rest, &b))) {
        if (!kbatch_crc_is_valid(&b)) {
            return "a batch has a wrong checksum";
        }
        if (b.base_offset < *next || kbatch_last_offset(&b) < b.base_offset ||
            kbatch_last_offset(&b) > last) {
            return "a batch has wrong offsets";
        }
        *next = kbatch_last_offset(&b) + 1;
    }
    buf_consume(bytes, bytes->n - rest.n);
    return e == ERR_CUT && bytes->n <= HELD_MAX ? NULL : "a batch is malformed";
}

static enum err read_log(struct kbucket_call *call, const char *name,
                         const struct ktier_manifest *m)
{
    uint64_t size = (uint64_t)m->segment.size, step = m->chunk_ends ? m->chunk_bytes : BLOCK;
    if (step > HELD_MAX && size > HELD_MAX) {
        return blame(call, name, KTIER_LOG, "its compressed chunks are too large");
    }
    struct buf bytes = {0};
    int64_t next = m->segment.start;
    const char *why = NULL;
    enum err e = ERR_OK;
    for (uint64_t at = 0; at < size && !e && !why; at += step) {
        size_t n = size - at < step ? size - at : step;
        e = kobjects_get_log(call, name, m, at, buf_reserve(&bytes, n), n);
        why = e ? NULL : check_batches(&bytes, &next, m->segment.last);
    }
    why = !why && bytes.n ? "it ends within a batch" : why;
    buf_fini(&bytes);
    return !e && why ? blame(call, name, KTIER_LOG, why) : e;
}

static enum err read_last_byte(struct kbucket_call *call, const char *name, uint64_t size)
{
    uint8_t byte;
    return size ? kbucket_get_range(call, name, size - 1, &byte, 1) : ERR_OK;
}

enum err kinspect_segment(struct kbucket_call *call, const char *prefix,
                          const struct ktier_record *segment, bool reads)
{
    struct arena mem = {0};
    struct buf indexes = {0};
    struct slice parts[KTIER_INDEX_KINDS];
    struct ktier_manifest m;
    const char *name = ktier_segment_name(&mem, prefix, segment);
    enum err e = kobjects_get_manifest(call, name, &mem, &m);
    if (!e && (m.segment.start != segment->start || m.segment.last != segment->last ||
               m.segment.size != segment->size)) {
        e = blame(call, name, KTIER_MANIFEST, "it differs from the list of segments");
    }
    e = e ? e : kobjects_get_indexes(call, name, &m, segment->indexes_crc, &indexes, parts);
    if (!e && reads) {
        e = read_log(call, name, &m);
    } else if (!e) {
        uint64_t size =
            m.chunk_ends && m.chunks_n ? m.chunk_ends[m.chunks_n - 1] : (uint64_t)segment->size;
        e = read_last_byte(call, arena_fmt(&mem, "%s" KTIER_LOG, name), size);
    }
    buf_fini(&indexes);
    arena_fini(&mem);
    return e;
}

enum err kinspect_piece(struct kbucket_call *call, const char *name,
                        const struct kbackup_piece *piece, bool reads)
{
    struct buf block = {0};
    enum err e = reads ? ERR_OK : read_last_byte(call, name, (uint64_t)piece->at + piece->size);
    uint32_t sum = 0;
    for (uint64_t at = 0; reads && at < piece->size && !e; at += BLOCK) {
        size_t n = piece->size - at < BLOCK ? piece->size - at : BLOCK;
        buf_clear(&block);
        uint8_t *p = buf_reserve(&block, n);
        e = kbucket_get_range(call, name, piece->at + at, p, n);
        sum = e ? sum : crc32c(sum, slice_of(p, n));
    }
    if (!e && reads && sum != piece->crc) {
        e = blame(call, name, "", "its checksum is wrong");
    }
    buf_fini(&block);
    return e;
}
