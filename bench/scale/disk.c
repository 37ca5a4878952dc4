// SPDX-License-Identifier: Apache-2.0
//
// The files of a machine, as a tree in memory. Nothing fails, and a sync does nothing. A file's
// descriptor is its number, and a removed file stays in memory.
#include "base/mem.h"
#include "bench/scale/machine.h"

struct file {
    struct kname name; // first
    struct file *parent;
    struct knames children;
    struct buf bytes;
    struct wall modified;
    bool is_folder;
    int fd;
};

struct disk {
    struct file root;
    struct file **files; // by descriptor
    size_t n, cap;
};

static struct disk *disk_of(struct env *e)
{
    struct machine *m = (struct machine *)e;
    if (!m->disk) {
        m->disk = mem_zalloc(sizeof(*m->disk));
        knames_init(&m->disk->root.children, 1);
    }
    return m->disk;
}

static struct file *add(struct env *e, struct file *parent, struct slice name)
{
    struct disk *d = disk_of(e);
    struct machine *former = machine_enter(NULL);
    struct file *f = mem_alloc(sizeof(*f));
    *f = (struct file){.name.name = slice_str(mem_text(name)),
                       .parent = parent,
                       .modified = e->wall,
                       .fd = (int)d->n};
    knames_init(&f->children, 1);
    knames_put(&parent->children, &f->name);
    parent->is_folder = true;
    mem_grow((void **)&d->files, &d->cap, d->n + 1, sizeof(*d->files));
    d->files[d->n++] = f;
    machine_enter(former);
    return f;
}

static struct file *find(struct env *e, const char *path, bool creates)
{
    struct file *f = &disk_of(e)->root;
    while (f && *(path += strspn(path, "/"))) {
        struct slice name = slice_of(path, strcspn(path, "/"));
        struct file *child = (struct file *)knames_get(&f->children, name);
        f = child || !creates ? child : add(e, f, name);
        path += name.n;
    }
    return f;
}

// ---- contents

static enum err resize(struct env *e, int fd, uint64_t size)
{
    struct buf *b = &disk_of(e)->files[fd]->bytes;
    if (size > b->n) {
        size_t more = (size_t)size - b->n;
        struct machine *former = machine_enter(NULL);
        memset(buf_reserve(b, more), 0, more);
        machine_enter(former);
    }
    b->n = (size_t)size;
    return ERR_OK;
}

static enum err open_file(struct env *e, const char *path, unsigned flags, int *fd)
{
    if (flags & ENV_OPEN_EXCL && find(e, path, false)) {
        return ERR_EXISTS;
    }
    const struct file *f = find(e, path, flags & ENV_OPEN_CREATE);
    if (!f) {
        return ERR_NOTFOUND;
    }
    *fd = f->fd;
    return flags & ENV_OPEN_TRUNC ? resize(e, *fd, 0) : ERR_OK;
}

static void close_file(struct env *e, int fd)
{
    (void)e, (void)fd;
}

static enum err get_size(struct env *e, int fd, uint64_t *size)
{
    *size = disk_of(e)->files[fd]->bytes.n;
    return ERR_OK;
}

static enum err get_time(struct env *e, int fd, struct wall *modified)
{
    *modified = disk_of(e)->files[fd]->modified;
    return ERR_OK;
}

static enum err read_at(struct env *e, int fd, uint64_t off, void *p, size_t n, size_t *got)
{
    const struct buf *b = &disk_of(e)->files[fd]->bytes;
    size_t left = off < b->n ? b->n - (size_t)off : 0;
    *got = n < left ? n : left;
    if (*got) {
        memcpy(p, b->p + off, *got);
    }
    return ERR_OK;
}

static enum err write_at(struct env *e, int fd, uint64_t off, const void *p, size_t n)
{
    struct buf *b = &disk_of(e)->files[fd]->bytes;
    if (n) {
        resize(e, fd, off + n > b->n ? off + n : b->n);
        memcpy(b->p + off, p, n);
    }
    return ERR_OK;
}

static enum err sync_file(struct env *e, int fd)
{
    (void)e, (void)fd;
    return ERR_OK;
}

// ---- names

static enum err remove_name(struct env *e, const char *path)
{
    struct file *f = find(e, path, false);
    if (!f || f->children.n) {
        return f ? ERR_EXISTS : ERR_NOTFOUND;
    }
    knames_del(&f->parent->children, &f->name);
    return ERR_OK;
}

static enum err move(struct env *e, const char *from, const char *to)
{
    struct file *f = find(e, from, false), *target = f ? find(e, to, true) : NULL;
    enum err err = f ? remove_name(e, to) : ERR_NOTFOUND;
    if (!err) {
        knames_del(&f->parent->children, &f->name);
        f->name = target->name;
        f->parent = target->parent;
        knames_put(&f->parent->children, &f->name);
    }
    return err;
}

static enum err make_dir(struct env *e, const char *path)
{
    find(e, path, true)->is_folder = true;
    return ERR_OK;
}

static enum err make_dirs(struct env *e, const char *parent, struct slice names)
{
    (void)names; // make_dir() follows for each one
    return make_dir(e, parent);
}

typedef void each_fn(void *ctx, const char *name, uint64_t size);

static enum err list(const struct file *dir, bool folders, each_fn *each, void *ctx)
{
    struct arena a = {0};
    struct kname **all = dir ? knames_sorted(&dir->children, &a) : NULL;
    for (size_t i = 0, n = dir ? dir->children.n : 0; i < n; i++) {
        const struct file *f = (const struct file *)all[i];
        if (f->is_folder == folders) {
            each(ctx, (const char *)f->name.name.p, f->bytes.n);
        }
    }
    arena_fini(&a);
    return dir ? ERR_OK : ERR_NOTFOUND;
}

static enum err list_files(struct env *e, const char *dir, each_fn *each, void *ctx)
{
    return list(find(e, dir, false), false, each, ctx);
}

static enum err list_dirs(struct env *e, const char *dir, each_fn *each, void *ctx)
{
    return list(find(e, dir, false), true, each, ctx);
}

static enum err succeed(struct env *e, const char *path)
{
    (void)e, (void)path;
    return ERR_OK;
}

static enum err sync_disk(struct env *e, const char *dir, const int *fds, size_t n)
{
    (void)fds, (void)n;
    return succeed(e, dir);
}

static enum err get_space(struct env *e, const char *dir, uint64_t *bytes)
{
    *bytes = UINT64_C(1) << 40;
    return succeed(e, dir);
}

void disk_put_ops(struct env_ops *ops)
{
    ops->file_open = open_file;
    ops->file_close = close_file;
    ops->file_size = get_size;
    ops->file_time = get_time;
    ops->file_read = read_at;
    ops->file_write = write_at;
    ops->file_sync = sync_file;
    ops->file_truncate = resize;
    ops->rename = move;
    ops->unlink = ops->remove_dir = remove_name;
    ops->make_dir = make_dir;
    ops->make_dirs = make_dirs;
    ops->sync_dir = ops->lock = succeed;
    ops->sync_disk = sync_disk;
    ops->list = list_files;
    ops->list_dirs = list_dirs;
    ops->free_space = ops->total_space = get_space;
}
