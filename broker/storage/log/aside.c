// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/log/aside.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/crc32c.h"

enum { CHUNK = 1024 * 1024 };

// The first of <name><ending>, <name>.2<ending> and so on that does not exist.
static enum err choose_path(struct plog *log, const struct plog_name *n, const char *ending,
                            char path[PLOG_PATH_MAX])
{
    char name[PLOG_NAME_MAX], suffix[32];
    snprintf(suffix, sizeof(suffix), "%s", ending);
    plog_name_fmt(name, n->offset, n->kind, n->stage);
    for (unsigned i = 2;; i++) {
        plog_path(path, log->path, name, suffix);
        int fd;
        enum err e = log->env->ops->file_open(log->env, path, ENV_OPEN_READ, &fd);
        if (e) {
            return e == ERR_NOTFOUND ? ERR_OK : e;
        }
        log->env->ops->file_close(log->env, fd);
        snprintf(suffix, sizeof(suffix), ".%u%s", i, ending);
    }
}

enum err plog_aside_file(struct plog *log, const struct plog_name *n, const char *ending)
{
    char from[PLOG_PATH_MAX], to[PLOG_PATH_MAX];
    plog_name_path(from, log->path, n->offset, n->kind, n->stage);
    enum err e = choose_path(log, n, ending, to);
    if (!e && n->stage == PLOG_STAGE_LIVE) { // no later sync of the log covers it
        (void)!plog_name_sync(log->env, log->path, n->offset, n->kind);
    }
    e = e ? e : log->env->ops->rename(log->env, from, to);
    if (!e) {
        plog_survey_watch(log->dir, log->path);
        log_warn(&log->env->log, "%s is not served, and is kept as %s", from, to);
    }
    return e;
}

enum err plog_aside_segments(struct plog *log, size_t from)
{
    enum err e = ERR_OK;
    for (size_t i = log->segments_n; i-- > from && !e;) {
        struct plog_name n = {log->segments[i].base, PLOG_KIND_LOG, PLOG_STAGE_LIVE};
        e = log->segments[i].size ? plog_aside_file(log, &n, PLOG_ASIDE) : ERR_OK;
    }
    return e ? e : plog_remove_segments(log, from);
}

// ---- copies

enum err plog_aside_put(struct plog *log, struct plog_aside *a, struct slice bytes)
{
    struct env *env = log->env;
    enum err e = ERR_OK;
    if (!a->file) {
        char path[PLOG_PATH_MAX];
        e = choose_path(log, &(struct plog_name){.offset = a->base}, a->ending, path);
        e = e ? e : plog_file_open(env, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE, &a->file);
    }
    e = e ? e : env->ops->file_write(env, a->file->fd, a->size, bytes.p, bytes.n);
    a->size += bytes.n;
    return e;
}

enum err plog_aside_sync(struct plog *log, struct plog_aside *a)
{
    if (!a->file) {
        return ERR_OK;
    }
    enum err e = log->env->ops->file_sync(log->env, a->file->fd);
    if (e) {
        return e;
    }
    a->is_whole = true;
    plog_survey_watch(log->dir, log->path);
    return log->env->ops->sync_dir(log->env, log->path);
}

void plog_aside_close(struct plog_aside *a)
{
    if (a->file && !a->is_whole) { // a part of a copy only takes space
        (void)a->file->env->ops->unlink(a->file->env, a->file->path);
    }
    plog_file_drop(&a->file);
}

// ---- the end of a segment

static enum err read_chunk(const struct plog_file *f, uint64_t at, uint64_t size, struct buf *b)
{
    size_t n = size - at < CHUNK ? (size_t)(size - at) : CHUNK, got;
    buf_clear(b);
    enum err e = f->env->ops->file_read(f->env, f->fd, at, buf_reserve(b, n), n, &got);
    return e ? e : got < n ? ERR_IO : ERR_OK;
}

// A batch with a damaged length also seems to reach beyond the end of the file. It differs from a
// torn one in that the header of the next batch follows somewhere, or its checksum is right.
static bool has_header(struct slice in, int64_t base_offset)
{
    struct kbatch b;
    for (; in.n >= sizeof(int64_t); in = slice_skip(in, 1)) {
        if ((int64_t)be64_get(in.p) == base_offset && kbatch_peek(in, &b) == ERR_OK) {
            return true;
        }
    }
    return false;
}

static bool is_whole(struct slice in, const struct kbatch *b)
{
    return b->magic == KBATCH_MAGIC && crc32c(0, slice_skip(in, KBATCH_SUMMED_AT)) == b->crc;
}

static bool is_zeros(struct slice in)
{
    return in.n == 0 || (in.p[0] == 0 && memcmp(in.p, in.p + 1, in.n - 1) == 0);
}

enum err plog_tail_is_torn(const struct plog_file *f, uint64_t at, uint64_t size, bool *torn)
{
    struct buf chunk = {0};
    enum err e = read_chunk(f, at, size, &chunk);
    struct kbatch b;
    enum err header = e ? e : kbatch_peek(buf_slice(&chunk), &b);
    if (header == ERR_OK) {
        *torn = b.bytes.n > size - at && size - at <= CHUNK && !is_whole(buf_slice(&chunk), &b) &&
                !has_header(slice_skip(buf_slice(&chunk), 1), kbatch_last_offset(&b) + 1);
    } else if (header == ERR_CUT) {
        *torn = true;
    } else { // log.preallocate of Kafka leaves up to a segment of zeros
        while (!e && (*torn = is_zeros(buf_slice(&chunk))) && (at += chunk.n) < size) {
            e = read_chunk(f, at, size, &chunk);
        }
    }
    buf_fini(&chunk);
    return e;
}

enum err plog_aside_tail(struct plog *log, const struct plog_segment *s, uint64_t at,
                         const char *ending)
{
    struct plog_aside to = {.base = s->base, .ending = ending};
    struct buf chunk = {0};
    enum err e = ERR_OK;
    for (uint64_t next = at; next < s->size && !e; next += chunk.n) {
        e = read_chunk(s->file, next, s->size, &chunk);
        e = e ? e : plog_aside_put(log, &to, buf_slice(&chunk));
    }
    buf_fini(&chunk);
    e = e ? e : plog_aside_sync(log, &to);
    if (!e && to.file) {
        log_warn(&log->env->log,
                 "%s has %" PRIu64 " bytes from position %" PRIu64
                 " on that cannot be served; they are kept as %s",
                 s->file->path, to.size, at, to.file->path);
    }
    plog_aside_close(&to);
    return e;
}

enum err plog_cut_tail(struct plog_segment *s, uint64_t at)
{
    struct env *env = s->file->env;
    struct wall modified; // kept, because it is the age of records without timestamps
    enum err e = env->ops->file_time(env, s->file->fd, &modified);
    e = e ? e : env->ops->file_truncate(env, s->file->fd, at);
    if (!e) {
        (void)env->ops->file_set_time(env, s->file->fd, modified); // fails unless we own the file
    }
    s->size = at;
    return e ? e : env->ops->file_sync(env, s->file->fd);
}
