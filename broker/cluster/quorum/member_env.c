// SPDX-License-Identifier: Apache-2.0
//
// The member's connections, files and jobs are those of the quorum's env. Operations that are
// missing here are optional, or only for features that the member's settings leave off.
#include "broker/cluster/quorum/parts.h"

typedef void each_fn(void *ctx, const char *name, uint64_t size);

static struct env *outer(struct env *e)
{
    return ((struct kmember *)e)->q->env;
}

static size_t forward_send(struct env *e, uint32_t conn, struct buf *b)
{
    return outer(e)->ops->send(outer(e), conn, b);
}

static void forward_close(struct env *e, uint32_t conn)
{
    outer(e)->ops->close(outer(e), conn);
}

static void forward_cut(struct env *e, uint32_t conn)
{
    outer(e)->ops->cut(outer(e), conn);
}

static int64_t forward_delivered(struct env *e, uint32_t conn)
{
    return outer(e)->ops->delivered(outer(e), conn);
}

static void forward_watch(struct env *e, uint32_t conn, bool probes, int32_t ms)
{
    outer(e)->ops->watch(outer(e), conn, probes, ms);
}

static void forward_pause(struct env *e, uint32_t conn, bool paused)
{
    outer(e)->ops->pause(outer(e), conn, paused);
}

static void forward_job(struct env *e, enum env_lane lane, struct env_job *job)
{
    ((struct kmember *)e)->jobs++;
    outer(e)->ops->job(outer(e), lane, job);
}

static enum err forward_file_open(struct env *e, const char *path, unsigned flags, int *fd)
{
    return outer(e)->ops->file_open(outer(e), path, flags, fd);
}

static void forward_file_close(struct env *e, int fd)
{
    outer(e)->ops->file_close(outer(e), fd);
}

static enum err forward_file_size(struct env *e, int fd, uint64_t *size)
{
    return outer(e)->ops->file_size(outer(e), fd, size);
}

static enum err forward_file_time(struct env *e, int fd, struct wall *time)
{
    return outer(e)->ops->file_time(outer(e), fd, time);
}

static enum err forward_file_read(struct env *e, int fd, uint64_t at, void *p, size_t n,
                                  size_t *got)
{
    return outer(e)->ops->file_read(outer(e), fd, at, p, n, got);
}

static enum err forward_file_write(struct env *e, int fd, uint64_t at, const void *p, size_t n)
{
    return outer(e)->ops->file_write(outer(e), fd, at, p, n);
}

static enum err forward_file_sync(struct env *e, int fd)
{
    return outer(e)->ops->file_sync(outer(e), fd);
}

static enum err forward_file_truncate(struct env *e, int fd, uint64_t size)
{
    return outer(e)->ops->file_truncate(outer(e), fd, size);
}

static enum err forward_rename(struct env *e, const char *from, const char *to)
{
    return outer(e)->ops->rename(outer(e), from, to);
}

static enum err forward_unlink(struct env *e, const char *path)
{
    return outer(e)->ops->unlink(outer(e), path);
}

static enum err forward_make_dir(struct env *e, const char *path)
{
    return outer(e)->ops->make_dir(outer(e), path);
}

static enum err forward_sync_dir(struct env *e, const char *path)
{
    return outer(e)->ops->sync_dir(outer(e), path);
}

static enum err forward_list(struct env *e, const char *dir, each_fn *each, void *ctx)
{
    return outer(e)->ops->list(outer(e), dir, each, ctx);
}

static enum err forward_list_dirs(struct env *e, const char *dir, each_fn *each, void *ctx)
{
    return outer(e)->ops->list_dirs(outer(e), dir, each, ctx);
}

static enum err forward_remove_dir(struct env *e, const char *path)
{
    return outer(e)->ops->remove_dir(outer(e), path);
}

static enum err forward_lock(struct env *e, const char *path)
{
    return outer(e)->ops->lock(outer(e), path);
}

static enum err forward_free_space(struct env *e, const char *dir, uint64_t *bytes)
{
    return outer(e)->ops->free_space(outer(e), dir, bytes);
}

static enum err forward_total_space(struct env *e, const char *dir, uint64_t *bytes)
{
    return outer(e)->ops->total_space(outer(e), dir, bytes);
}

static void forward_fan_out(struct env *e, size_t n, void (*each)(void *ctx, size_t i), void *ctx)
{
    outer(e)->ops->fan_out(outer(e), n, each, ctx);
}

static struct mono forward_clock(struct env *e)
{
    return outer(e)->ops->clock(outer(e));
}

static void forward_sysinfo(struct env *e, struct env_sysinfo *info)
{
    outer(e)->ops->sysinfo(outer(e), info);
}

const struct env_ops kmember_forwarded_ops = {
    .send = forward_send,
    .close = forward_close,
    .cut = forward_cut,
    .delivered = forward_delivered,
    .watch = forward_watch,
    .pause = forward_pause,
    .job = forward_job,
    .fan_out = forward_fan_out,
    .file_open = forward_file_open,
    .file_close = forward_file_close,
    .file_size = forward_file_size,
    .file_time = forward_file_time,
    .file_read = forward_file_read,
    .file_write = forward_file_write,
    .file_sync = forward_file_sync,
    .file_truncate = forward_file_truncate,
    .rename = forward_rename,
    .unlink = forward_unlink,
    .make_dir = forward_make_dir,
    .sync_dir = forward_sync_dir,
    .list = forward_list,
    .list_dirs = forward_list_dirs,
    .remove_dir = forward_remove_dir,
    .lock = forward_lock,
    .free_space = forward_free_space,
    .total_space = forward_total_space,
    .clock = forward_clock,
    .sysinfo = forward_sysinfo,
};
