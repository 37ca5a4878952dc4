// SPDX-License-Identifier: Apache-2.0
#include "broker/log/salvage.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "broker/log/log.h"

enum { COPY_BYTES = 1 << 20, SUFFIX_MAX = 32 };

static void format_path(char path[PLOG_PATH_MAX], const struct plog *log, int64_t base,
                        const char *suffix)
{
    char name[PLOG_NAME_MAX];
    plog_name_fmt(name, base, PLOG_KIND_LOG, PLOG_STAGE_LIVE);
    plog_path(path, log->path, name, suffix);
}

// Copies the bytes [from, to) of a file into a new one, which is removed again on failure.
static enum err copy(const struct plog_file *source, uint64_t from, uint64_t to, const char *path)
{
    struct env *env = source->env;
    struct plog_file *target;
    enum err e =
        plog_file_open(env, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE | ENV_OPEN_TRUNC, &target);
    if (e) {
        return e;
    }
    uint8_t *bytes = mem_alloc(COPY_BYTES);
    for (uint64_t at = from; at < to && !e; at += COPY_BYTES) {
        size_t n = to - at < COPY_BYTES ? (size_t)(to - at) : COPY_BYTES;
        e = env->ops->file_read(env, source->fd, at, bytes, n, &n);
        e = e || !n ? e : env->ops->file_write(env, target->fd, at - from, bytes, n);
    }
    mem_free(bytes);
    e = e ? e : env->ops->file_sync(env, target->fd);
    plog_file_drop(&target);
    if (e) {
        (void)!env->ops->unlink(env, path);
    }
    return e;
}

// Copies a segment from the batch that holds `offset` on, or from damage that comes before it.
static enum err copy_tail(struct plog *log, const struct plog_segment *s, int64_t offset,
                          const char *suffix)
{
    struct plog_file *file;
    enum err e = plog_segment_file(s, log->env, log->path, &file);
    if (e) {
        return e;
    }
    struct plog_walk w;
    struct kbatch batch;
    plog_walk_init(&w, file, 0, s->size, false);
    while (!plog_walk_look(&w, false, &batch) && kbatch_last_offset(&batch) < offset) {
        plog_walk_skip(&w, &batch);
    }
    if (w.at < s->size) {
        char path[PLOG_PATH_MAX];
        format_path(path, log, offset, suffix);
        e = copy(file, w.at, s->size, path);
    }
    plog_walk_fini(&w);
    plog_file_drop(&file);
    return e;
}

// Renames the segments from `first` on, the last one first, so that a crash leaves no gap.
static enum err rename_segments(struct plog *log, size_t first, const char *suffix)
{
    enum err e = log->env->ops->sync_dir(log->env, log->path);
    for (size_t i = log->segments_n; i > first && !e; i--) {
        char from[PLOG_PATH_MAX], to[PLOG_PATH_MAX];
        if (log->segments[i - 1].size == 0) {
            continue;
        }
        format_path(from, log, log->segments[i - 1].base, "");
        format_path(to, log, log->segments[i - 1].base, suffix);
        e = log->env->ops->rename(log->env, from, to);
        e = e && e != ERR_NOTFOUND ? e : log->env->ops->sync_dir(log->env, log->path);
    }
    return e;
}

// The first segment whose base is not below the offset.
static size_t first_from(const struct plog *log, int64_t offset)
{
    size_t first = log->segments_n;
    while (first > 0 && log->segments[first - 1].base >= offset) {
        first--;
    }
    return first;
}

// Segments from `first` on are renamed whole, and the log then ends at `offset`.
static enum err salvage(struct plog *log, size_t first, int64_t offset, const char *suffix)
{
    // Whatever needs space comes before the first change.
    enum err e = log->failed ? ERR_IO : plog_dir_lower(log->dir, log->entry, offset);
    if (!e && first == 0) {
        e = plog_dir_set_start(log->dir, log->entry, offset);
    } else if (!e && plog_segment_end(log, first - 1) > offset) {
        e = copy_tail(log, &log->segments[first - 1], offset, suffix);
    }
    if (e) {
        return e;
    }
    e = rename_segments(log, first, suffix);
    e = e ? e : first == 0 ? plog_reset(log, offset) : plog_truncate(log, offset);
    return e ? plog_fail(log, e, "a truncation") : ERR_OK;
}

enum err plog_salvage_from(struct plog *log, int64_t offset, struct wall now)
{
    char suffix[SUFFIX_MAX];
    snprintf(suffix, sizeof(suffix), ".removed-%" PRId64, now.ms);
    return offset < log->end ? salvage(log, first_from(log, offset), offset, suffix)
                             : plog_truncate(log, offset);
}

// ---- damage

// The files that were set aside for one damage.
struct salvaged {
    char suffix[SUFFIX_MAX];
    struct buf names; // each with its NUL
};

static void collect(void *ctx, const char *name, uint64_t size)
{
    (void)size;
    struct salvaged *files = ctx;
    const char *dot = strrchr(name, '.');
    if (dot && strcmp(dot, files->suffix) == 0) {
        buf_put(&files->names, name, strlen(name) + 1);
    }
}

static enum err find_salvaged(struct plog *log, int64_t damaged, struct salvaged *files)
{
    *files = (struct salvaged){0};
    snprintf(files->suffix, sizeof(files->suffix), ".damaged-%" PRId64, damaged);
    return log->env->ops->list(log->env, log->path, collect, files);
}

enum err plog_salvage_damaged(struct plog *log, int64_t damaged)
{
    struct salvaged files;
    enum err e = find_salvaged(log, damaged, &files);
    e = e || !files.names.n ? e : ERR_EXISTS;
    buf_fini(&files.names);
    if (e) {
        return e;
    }
    size_t next = first_from(log, damaged + 1);
    if (next <= 1 || log->segments[next - 1].base <= log->start) {
        return salvage(log, 0, log->start, files.suffix);
    }
    return salvage(log, next - 1, log->segments[next - 1].base, files.suffix);
}

enum err plog_salvage_drop(struct plog *log, int64_t damaged)
{
    struct salvaged files;
    enum err e = find_salvaged(log, damaged, &files);
    const char *names = (const char *)files.names.p;
    for (size_t at = 0; at < files.names.n && !e; at += strlen(names + at) + 1) {
        e = plog_small_remove(log->env, log->path, names + at);
    }
    buf_fini(&files.names);
    return e ? e : log->env->ops->sync_dir(log->env, log->path);
}
