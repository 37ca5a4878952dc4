// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/folders/overlap.h"

#include "broker/storage/files/listing.h"
#include "broker/storage/segment/walk.h"

// A folder, and one of its batches.
struct side {
    struct env *env;
    const char *path;
    struct plog_listing segments;
    size_t segment; // that has the batch
    uint64_t at;
    int64_t offset;
    struct buf batch; // empty: there is none
};

static enum err list_segments(struct side *s)
{
    struct plog_listing *l = &s->segments;
    enum err e = plog_listing_read(l, s->env, s->path);
    size_t kept = 0;
    for (size_t i = 0; i < l->n; i++) {
        if (l->v[i].name.kind == PLOG_KIND_LOG && l->v[i].name.stage == PLOG_STAGE_LIVE) {
            l->v[kept++] = l->v[i];
        }
    }
    l->n = kept;
    return e;
}

// A file may end within a batch, because a copy grows by any number of bytes.
static enum err search_segment(struct side *s, struct plog_walk *w, int64_t offset_max)
{
    struct kbatch b;
    enum err e;
    s->at = UINT64_MAX;
    while (!(e = plog_walk_peek(w, false, &b)) && b.base_offset <= offset_max) {
        s->at = w->at;
        plog_walk_skip(w, &b);
    }
    e = e == ERR_NOTFOUND || e == ERR_CUT ? ERR_OK : e;
    if (e || s->at == UINT64_MAX) {
        return e;
    }
    w->at = s->at;
    e = plog_walk_peek(w, true, &b);
    if (!e) {
        s->offset = b.base_offset;
        buf_put_slice(&s->batch, b.bytes);
    }
    return e;
}

// Finds the last batch that begins at or below this offset.
static enum err find_batch(struct side *s, int64_t offset_max)
{
    enum err e = list_segments(s);
    for (size_t i = s->segments.n; i-- > 0 && !e && !s->batch.n;) {
        const struct plog_listed *segment = &s->segments.v[i];
        if (segment->name.offset > offset_max) {
            continue;
        }
        char path[PLOG_PATH_MAX];
        struct plog_file *file = NULL;
        struct plog_walk w;
        plog_name_path(path, s->path, segment->name.offset, PLOG_KIND_LOG, PLOG_STAGE_LIVE);
        e = plog_file_open(s->env, path, ENV_OPEN_READ, &file);
        plog_walk_init(&w, file, 0, segment->size, false);
        e = e ? e : search_segment(s, &w, offset_max);
        s->segment = i;
        plog_walk_fini(&w);
        plog_file_drop(&file);
    }
    return e;
}

// The bytes before the batch, in the segments that begin at or above `start`.
static uint64_t bytes_before(const struct side *s, int64_t start)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i <= s->segment; i++) {
        if (s->segments.v[i].name.offset >= start) {
            bytes += i < s->segment ? s->segments.v[i].size : s->at;
        }
    }
    return bytes;
}

static bool contains(struct side *log, const struct side *copy)
{
    if (find_batch(log, copy->offset) ||
        !slice_eq(buf_slice(&log->batch), buf_slice(&copy->batch))) {
        return false;
    }
    int64_t start = log->segments.v[0].name.offset;
    return bytes_before(log, start) >= bytes_before(copy, start);
}

static void side_fini(struct side *s)
{
    plog_listing_fini(&s->segments);
    buf_fini(&s->batch);
}

bool plog_contains_copy(struct env *env, const char *log, const char *copy)
{
    struct side whole = {.env = env, .path = log}, part = {.env = env, .path = copy};
    bool result = !find_batch(&part, INT64_MAX) && (!part.batch.n || contains(&whole, &part));
    side_fini(&whole);
    side_fini(&part);
    return result;
}
