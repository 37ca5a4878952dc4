// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/segment/segment.h"

void plog_segment_fini(struct plog_segment *s)
{
    plog_segment_retire(s);
    plog_file_drop(&s->written);
}

void plog_segment_retire(struct plog_segment *s)
{
    s->modified.ms = 0;
    plog_file_drop(&s->file);
    buf_fini(&s->index);
    buf_fini(&s->times);
}

enum err plog_segment_open(struct plog_segment *s, struct env *env, const char *dir, bool create)
{
    if (!s->file && s->written) { // active again, after a truncation
        s->file = s->written;
        s->written = NULL;
    }
    if (s->file) {
        return ERR_OK;
    }
    char path[PLOG_PATH_MAX];
    plog_name_path(path, dir, s->base, PLOG_KIND_LOG, PLOG_STAGE_LIVE);
    return plog_file_open(env, path, ENV_OPEN_WRITE | (create ? ENV_OPEN_CREATE : 0), &s->file);
}

enum err plog_segment_file(const struct plog_segment *s, struct env *env, const char *dir,
                           struct plog_file **f)
{
    if (s->file) {
        *f = plog_file_ref(s->file);
        return ERR_OK;
    }
    char path[PLOG_PATH_MAX];
    plog_name_path(path, dir, s->base, PLOG_KIND_LOG, PLOG_STAGE_LIVE);
    return plog_file_open(env, path, ENV_OPEN_READ, f);
}

// Kafka: LogSegment.append and LogSegment.recover.
void plog_segment_note(struct plog_segment *s, const struct kbatch *b, uint64_t at,
                       int64_t interval_bytes)
{
    int64_t last = kbatch_last_offset(b);
    if (at == 0) {
        s->first_ms = b->max_timestamp;
    }
    if (b->max_timestamp > s->latest.ms) {
        s->latest = (struct plog_time){b->max_timestamp, last};
    }
    if (s->unindexed > (uint64_t)interval_bytes) {
        plog_index_put(&s->index, s->base, last, at);
        plog_index_put_time(&s->times, s->base, s->latest);
        s->unindexed = 0;
    }
    s->unindexed += b->bytes.n;
    s->size = at + b->bytes.n;
}

enum err plog_segment_write_indexes(struct plog_segment *s, struct env *env, const char *dir)
{
    plog_index_put_time(&s->times, s->base, s->latest);
    char name[PLOG_NAME_MAX];
    plog_name_fmt(name, s->base, PLOG_KIND_INDEX, PLOG_STAGE_LIVE);
    enum err e = plog_small_write(env, dir, name, buf_slice(&s->index));
    if (!e) {
        plog_name_fmt(name, s->base, PLOG_KIND_TIMEINDEX, PLOG_STAGE_LIVE);
        e = plog_small_write(env, dir, name, buf_slice(&s->times));
    }
    return e;
}

static enum err load(struct env *env, const char *dir, int64_t base, enum plog_kind kind,
                     struct buf *b)
{
    char name[PLOG_NAME_MAX];
    plog_name_fmt(name, base, kind, PLOG_STAGE_LIVE);
    buf_clear(b);
    enum err e = plog_small_load(env, dir, name, b);
    return e == ERR_NOTFOUND || e == ERR_LIMIT ? ERR_CORRUPT : e;
}

static enum err load_indexes(struct plog_segment *s, struct env *env, const char *dir)
{
    enum err e = load(env, dir, s->base, PLOG_KIND_INDEX, &s->index);
    e = e ? e : load(env, dir, s->base, PLOG_KIND_TIMEINDEX, &s->times);
    if (!e && !(plog_index_is_sound(buf_slice(&s->index), s->size) &&
                plog_timeindex_is_sound(buf_slice(&s->times)))) {
        e = ERR_CORRUPT;
    }
    return e;
}

// No checksum covers the base offset. A jump that no index could follow is taken for damage, unless
// the next segment confirms it or the batch is the first one.
bool plog_batch_follows(const struct kbatch *b, uint64_t at, int64_t next, int64_t limit)
{
    return b->base_offset >= next && b->base_offset < limit && b->last_delta >= 0 &&
           kbatch_last_offset(b) < limit &&
           (b->base_offset - next <= INT32_MAX || at == 0 || limit < PLOG_OFFSET_MAX);
}

static enum err walk_tail(const struct plog_segment *s, struct plog_file *f, uint64_t from,
                          int64_t limit, struct plog_tail *t)
{
    *t = (struct plog_tail){s->base, -1, {-1, -1}, s->size - from};
    struct plog_walk w;
    struct kbatch b;
    enum err e;
    plog_walk_init(&w, f, from, s->size, true);
    for (; !(e = plog_walk_peek(&w, false, &b)); plog_walk_skip(&w, &b)) {
        if (!plog_batch_follows(&b, w.at - from, t->next, limit)) {
            e = ERR_CORRUPT;
            break;
        }
        if (b.max_timestamp > t->latest.ms) {
            t->latest = (struct plog_time){b.max_timestamp, kbatch_last_offset(&b)};
        }
        t->next = kbatch_last_offset(&b) + 1;
        t->leader_epoch = b.leader_epoch;
    }
    plog_walk_fini(&w);
    return e == ERR_NOTFOUND ? ERR_OK : e;
}

enum err plog_segment_tail(const struct plog_segment *s, struct env *env, const char *dir,
                           int64_t limit, struct plog_tail *t)
{
    enum { UNINDEXED_MAX = 4 * 1024 * 1024 }; // a larger segment without entries has lost them
    struct plog_index x;
    uint64_t from = 0;
    enum err e = plog_segment_index(s, env, dir, PLOG_KIND_INDEX, &x);
    e = e ? e : plog_index_last(&x, &from);
    plog_index_close(&x);
    if (!e && (from ? from >= s->size : s->size > UNINDEXED_MAX)) {
        e = ERR_CORRUPT;
    }
    struct plog_file *f = NULL;
    e = e ? e : plog_segment_file(s, env, dir, &f);
    e = e ? e : walk_tail(s, f, from, limit, t);
    plog_file_drop(&f);
    return e;
}

static enum err read_first(struct plog_segment *s, struct plog_file *f)
{
    struct plog_walk w;
    struct kbatch first;
    plog_walk_init(&w, f, 0, s->size, true);
    enum err e = plog_walk_peek(&w, false, &first);
    s->first_ms = e ? -1 : first.max_timestamp;
    plog_walk_fini(&w);
    return e;
}

enum err plog_segment_resume(struct plog_segment *s, struct env *env, const char *dir,
                             struct plog_tail *t)
{
    enum err e = load_indexes(s, env, dir);
    e = e ? e : plog_segment_tail(s, env, dir, PLOG_OFFSET_MAX, t);
    struct plog_index times = {.bytes = buf_slice(&s->times)};
    e = e ? e : plog_index_last_time(&times, s->base, &s->latest);
    if (e || s->size == 0) {
        s->latest_known = !e;
        return e ? e : s->times.n ? ERR_CORRUPT : ERR_OK;
    }
    if (t->latest.ms > s->latest.ms || s->latest.offset >= t->next) {
        return ERR_CORRUPT; // the time index has lost its end, or is that of other records
    }
    s->latest_known = true;
    s->unindexed = t->bytes;
    return read_first(s, s->file);
}

// ---- lookups

enum err plog_segment_index(const struct plog_segment *s, struct env *env, const char *dir,
                            enum plog_kind kind, struct plog_index *x)
{
    *x = (struct plog_index){0};
    if (s->file) {
        x->bytes = buf_slice(kind == PLOG_KIND_INDEX ? &s->index : &s->times);
        return ERR_OK;
    }
    char path[PLOG_PATH_MAX];
    plog_name_path(path, dir, s->base, kind, PLOG_STAGE_LIVE);
    enum err e = env->ops->file_open(env, path, ENV_OPEN_READ, &x->fd);
    if (e) {
        return e == ERR_NOTFOUND ? ERR_OK : e;
    }
    x->env = env;
    e = env->ops->file_size(env, x->fd, &x->size);
    if (e) {
        env->ops->file_close(env, x->fd);
        x->env = NULL;
    }
    return e;
}

void plog_index_close(struct plog_index *x)
{
    if (x->env) {
        x->env->ops->file_close(x->env, x->fd);
        x->env = NULL;
    }
}

// For a time index that is missing or empty, or that the batches contradict. If those are damaged,
// its last entry may be right all the same.
static enum err walk_latest(struct plog_segment *s, struct env *env, const char *dir,
                            struct plog_time indexed)
{
    struct plog_file *f;
    enum err e = plog_segment_file(s, env, dir, &f);
    if (e) {
        return e;
    }
    struct plog_walk w;
    struct kbatch b;
    plog_walk_init(&w, f, 0, s->size, false);
    s->latest = (struct plog_time){-1, -1};
    while (!(e = plog_walk_peek(&w, false, &b)) && !(e = plog_walk_verify(&w, &b))) {
        if (b.max_timestamp > s->latest.ms) {
            s->latest = (struct plog_time){b.max_timestamp, kbatch_last_offset(&b)};
        }
        plog_walk_skip(&w, &b);
    }
    plog_walk_fini(&w);
    plog_file_drop(&f);
    if (plog_walk_is_damage(e) && indexed.ms > s->latest.ms) {
        s->latest = indexed;
    }
    return e == ERR_NOTFOUND || plog_walk_is_damage(e) ? ERR_OK : e;
}

// Whether an entry of the time index names a batch with that time. Retention relies on it.
static enum err check_time(struct plog_segment *s, struct env *env, const char *dir,
                           struct plog_time t)
{
    struct plog_file *f;
    enum err e = plog_segment_file(s, env, dir, &f);
    if (e) {
        return e;
    }
    uint64_t at;
    struct kbatch b;
    e = plog_segment_find(s, f, dir, t.offset, &at, &b);
    plog_file_drop(&f);
    return e == ERR_NOTFOUND || (!e && b.max_timestamp != t.ms) ? ERR_CORRUPT : e;
}

enum err plog_segment_latest(struct plog_segment *s, struct env *env, const char *dir)
{
    if (s->latest_known) {
        return ERR_OK;
    }
    struct plog_index x;
    struct plog_time last = {-1, -1};
    enum err e = plog_segment_index(s, env, dir, PLOG_KIND_TIMEINDEX, &x);
    e = e ? e : plog_index_last_time(&x, s->base, &last);
    plog_index_close(&x);
    bool has_no_time = !e && last.ms < 0 && s->latest.ms < 0; // messages of format 0
    if (!e && !has_no_time) {
        e = last.ms <= 0 || last.ms < s->latest.ms ? ERR_CORRUPT : check_time(s, env, dir, last);
    }
    if (!e) {
        s->latest = last;
    } else if (plog_walk_is_damage(e)) {
        s->times_damaged = true;
        e = walk_latest(s, env, dir, last);
    }
    s->latest_known = !e;
    return e;
}

enum err plog_segment_time(struct plog_segment *s, struct env *env, const char *dir, int64_t *ms)
{
    enum err e = plog_segment_latest(s, env, dir);
    *ms = s->latest.ms;
    if (e || *ms >= 0) {
        return e;
    }
    if (s->file || !s->modified.ms) {
        struct plog_file *f = NULL;
        e = plog_segment_file(s, env, dir, &f);
        e = e ? e : env->ops->file_time(env, f->fd, &s->modified);
        plog_file_drop(&f);
    }
    *ms = s->modified.ms;
    return e;
}

enum err plog_segment_first_time(struct plog_segment *s, struct env *env, const char *dir,
                                 int64_t *ms)
{
    enum err e = ERR_OK;
    if (s->first_ms < 0 && s->size) {
        struct plog_file *f = NULL;
        e = plog_segment_file(s, env, dir, &f);
        e = e ? e : read_first(s, f);
        plog_file_drop(&f);
    }
    *ms = s->first_ms;
    return e || *ms >= 0 ? e : plog_segment_time(s, env, dir, ms);
}

// The index entry before an offset; damage in it costs a longer walk and nothing else.
static enum err indexed(struct plog_segment *s, struct env *env, const char *dir, int64_t offset,
                        uint64_t *at)
{
    struct plog_index x;
    enum err e = plog_segment_index(s, env, dir, PLOG_KIND_INDEX, &x);
    if (e) {
        return e;
    }
    e = plog_index_find(&x, s->base, offset, at);
    plog_index_close(&x);
    if (*at >= s->size) {
        *at = 0;
    }
    return e;
}

static enum err walk_to(struct plog_file *f, uint64_t size, uint64_t from, int64_t offset,
                        uint64_t *at, struct kbatch *b)
{
    struct plog_walk w;
    plog_walk_init(&w, f, from, size, true);
    enum err e;
    while (!(e = plog_walk_peek(&w, false, b)) && kbatch_last_offset(b) < offset) {
        plog_walk_skip(&w, b);
    }
    if (!e && from && w.at == from && b->magic == KBATCH_MAGIC && b->base_offset > offset) {
        e = ERR_CORRUPT; // the index may have led past the wanted batch
    }
    *at = w.at;
    plog_walk_fini(&w);
    return e;
}

enum err plog_segment_walk(struct plog_file *f, uint64_t size, uint64_t from, int64_t offset,
                           uint64_t *at, struct kbatch *b)
{
    enum err e = walk_to(f, size, from < size ? from : 0, offset, at, b);
    if (plog_walk_is_damage(e) && from) {
        e = walk_to(f, size, 0, offset, at, b); // the index is wrong
    }
    if (!e) {
        b->bytes.p = b->records.p = NULL; // they pointed into the walk's buffer
    }
    return e;
}

enum err plog_segment_find(struct plog_segment *s, struct plog_file *f, const char *dir,
                           int64_t offset, uint64_t *at, struct kbatch *b)
{
    uint64_t from;
    enum err e = indexed(s, f->env, dir, offset, &from);
    return e ? e : plog_segment_walk(f, s->size, from, offset, at, b);
}

enum err plog_segment_find_time(struct plog_segment *s, struct plog_file *f, const char *dir,
                                int64_t ms, uint64_t *at)
{
    *at = 0;
    if (s->times_damaged) {
        return ERR_OK;
    }
    struct plog_index x;
    enum err e = plog_segment_index(s, f->env, dir, PLOG_KIND_TIMEINDEX, &x);
    if (e) {
        return e;
    }
    struct plog_time t;
    e = plog_index_find_time(&x, s->base, ms, &t);
    plog_index_close(&x);
    // All batches up to t.offset, but for the one that ends there, are older than ms.
    struct kbatch b;
    e = e || t.ms < 0 ? e : plog_segment_find(s, f, dir, t.offset, at, &b);
    bool is_wrong = !e && t.ms >= 0 && b.max_timestamp != t.ms;
    if (is_wrong || e == ERR_NOTFOUND || plog_walk_is_damage(e)) {
        *at = 0;
        return ERR_OK;
    }
    return e;
}
