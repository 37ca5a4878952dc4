// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/files/file.h"

#include <stdio.h>

#include "base/mem.h"

enum err plog_file_open(struct env *env, const char *path, unsigned flags, struct plog_file **f)
{
    int fd;
    enum err e = env->ops->file_open(env, path, flags, &fd);
    if (e) {
        return e;
    }
    size_t n = strlen(path) + 1;
    *f = mem_alloc(sizeof(**f) + n);
    **f = (struct plog_file){env, fd, 1};
    memcpy((*f)->path, path, n);
    return ERR_OK;
}

struct plog_file *plog_file_ref(struct plog_file *f)
{
    __atomic_add_fetch(&f->refs, 1, __ATOMIC_RELAXED);
    return f;
}

void plog_file_drop(struct plog_file **fp)
{
    struct plog_file *f = *fp;
    *fp = NULL;
    if (f && __atomic_sub_fetch(&f->refs, 1, __ATOMIC_ACQ_REL) == 0) {
        f->env->ops->file_close(f->env, f->fd);
        mem_free(f);
    }
}

bool plog_file_try_drop(struct plog_file **fp)
{
    struct plog_file *f = *fp;
    int refs = __atomic_load_n(&f->refs, __ATOMIC_RELAXED);
    while (refs > 1) {
        if (__atomic_compare_exchange_n(&f->refs, &refs, refs - 1, false, __ATOMIC_RELEASE,
                                        __ATOMIC_RELAXED)) {
            *fp = NULL;
            return true;
        }
    }
    return false;
}

enum err plog_file_write(const struct plog_file *f, uint64_t at, const struct slice *pieces,
                         size_t n)
{
    const struct env_ops *ops = f->env->ops;
    if (n > 1 && ops->file_write_pieces) {
        return ops->file_write_pieces(f->env, f->fd, at, pieces, n);
    }
    enum err e = ERR_OK;
    for (size_t i = 0; i < n && !e; at += pieces[i++].n) {
        e = ops->file_write(f->env, f->fd, at, pieces[i].p, pieces[i].n);
    }
    return e;
}

void plog_path(char out[PLOG_PATH_MAX], const char *dir, const char *name, const char *suffix)
{
    int n = snprintf(out, PLOG_PATH_MAX, "%s/%s%s", dir, name, suffix);
    must(n > 0 && n < PLOG_PATH_MAX);
}

enum err plog_small_load(struct env *env, const char *dir, const char *name, struct buf *b)
{
    char path[PLOG_PATH_MAX];
    plog_path(path, dir, name, "");
    int fd;
    enum err e = env->ops->file_open(env, path, ENV_OPEN_READ, &fd);
    if (e) {
        return e;
    }
    uint64_t size;
    e = env->ops->file_size(env, fd, &size);
    if (!e && size > PLOG_SMALL_MAX) {
        e = ERR_LIMIT;
    }
    if (!e && size) {
        size_t had = b->n, got;
        e = env->ops->file_read(env, fd, 0, buf_reserve(b, (size_t)size), (size_t)size, &got);
        b->n = had + (e ? 0 : got);
    }
    env->ops->file_close(env, fd);
    return e;
}

enum err plog_small_find(struct env *env, const char *dir, const char *name)
{
    char path[PLOG_PATH_MAX];
    plog_path(path, dir, name, "");
    int fd;
    enum err e = env->ops->file_open(env, path, ENV_OPEN_READ, &fd);
    if (!e) {
        env->ops->file_close(env, fd);
    }
    return e;
}

static enum err write_file(struct env *env, const char *path, struct slice content, bool sync)
{
    int fd;
    enum err e =
        env->ops->file_open(env, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE | ENV_OPEN_TRUNC, &fd);
    if (e) {
        return e;
    }
    if (content.n) {
        e = env->ops->file_write(env, fd, 0, content.p, content.n);
    }
    if (!e && sync) {
        e = env->ops->file_sync(env, fd);
    }
    env->ops->file_close(env, fd);
    return e;
}

enum err plog_small_replace(struct env *env, const char *dir, const char *name,
                            struct slice content)
{
    char tmp[PLOG_PATH_MAX], path[PLOG_PATH_MAX];
    plog_path(tmp, dir, name, ".tmp");
    plog_path(path, dir, name, "");
    enum err e = write_file(env, tmp, content, true);
    if (!e) {
        e = env->ops->rename(env, tmp, path);
    }
    return e ? e : env->ops->sync_dir(env, dir);
}

enum err plog_small_write(struct env *env, const char *dir, const char *name, struct slice content)
{
    char path[PLOG_PATH_MAX];
    plog_path(path, dir, name, "");
    return write_file(env, path, content, false);
}

enum err plog_small_sync(struct env *env, const char *dir, const char *name)
{
    char path[PLOG_PATH_MAX];
    plog_path(path, dir, name, "");
    int fd;
    enum err e = env->ops->file_open(env, path, ENV_OPEN_WRITE, &fd);
    if (e) {
        return e == ERR_NOTFOUND ? ERR_OK : e;
    }
    e = env->ops->file_sync(env, fd);
    env->ops->file_close(env, fd);
    return e;
}

enum err plog_small_remove(struct env *env, const char *dir, const char *name)
{
    char path[PLOG_PATH_MAX];
    plog_path(path, dir, name, "");
    enum err e = env->ops->unlink(env, path);
    return e == ERR_NOTFOUND ? ERR_OK : e;
}
