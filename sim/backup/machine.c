// SPDX-License-Identifier: Apache-2.0
#include "sim/backup/machine.h"

#include <stdio.h>

#define MARK ".folder" // a hidden file in each folder, so that an empty one exists

enum { FDS_PER_VOLUME = 100 };

static const char *const volume_names[VOLUMES] = {"/srv", "/vault", "/spare", "/copy"};

// ---- paths --------------------------------------------------------------------------------------

struct path {
    char text[MACHINE_PATH_MAX];
};

static struct path join(const char *dir, const char *name)
{
    struct path p;
    must(snprintf(p.text, sizeof(p.text), "%s/%s", dir, name) < MACHINE_PATH_MAX);
    return p;
}

static struct path parent_of(const char *path)
{
    struct path p;
    snprintf(p.text, sizeof(p.text), "%.*s", (int)(strrchr(path, '/') - path), path);
    return p;
}

static enum volume volume_of(const char *path)
{
    enum volume v = 0;
    while (strncmp(path, volume_names[v], strlen(volume_names[v])) != 0) {
        v++;
        must(v < VOLUMES);
    }
    return v;
}

static struct crashdisk *disk_at(struct machine *m, const char *path)
{
    return m->disks[volume_of(path)];
}

static bool is_folder(struct machine *m, const char *path)
{
    return strrchr(path, '/') == path || !slice_is_null(machine_read(m, join(path, MARK).text));
}

// ---- the machine --------------------------------------------------------------------------------

void machine_init(struct machine *m, struct rng *rng, struct wall now)
{
    *m = (struct machine){.rng = rng, .wall = now};
    for (int v = 0; v < VOLUMES; v++) {
        m->disks[v] = crashdisk_new(rng, &m->wall);
    }
}

void machine_fini(struct machine *m)
{
    for (int v = 0; v < VOLUMES; v++) {
        crashdisk_free(&m->disks[v]);
    }
}

void machine_cut_power(struct machine *m)
{
    for (int v = 0; v < VOLUMES; v++) {
        crashdisk_down(m->disks[v], true);
        crashdisk_up(m->disks[v]);
    }
}

void machine_erase(struct machine *m, enum volume v)
{
    crashdisk_lose(m->disks[v], "/");
}

struct slice machine_read(struct machine *m, const char *path)
{
    return crashdisk_peek(disk_at(m, path), path);
}

// The folder is synced first, or a power cut could repeat an earlier change of the name.
void machine_write(struct machine *m, const char *path, struct slice content)
{
    must(crashdisk_sync_dir(disk_at(m, path), parent_of(path).text) == ERR_OK);
    crashdisk_place(disk_at(m, path), path, content);
}

void machine_remove(struct machine *m, const char *path)
{
    must(crashdisk_unlink(disk_at(m, path), path) == ERR_OK);
    must(crashdisk_sync_dir(disk_at(m, path), parent_of(path).text) == ERR_OK);
}

void machine_make_dir(struct machine *m, const char *path)
{
    if (!is_folder(m, path)) {
        machine_make_dir(m, parent_of(path).text);
        machine_write(m, join(path, MARK).text, SLICE_LIT(MARK));
    }
}

struct visit {
    struct machine *machine;
    const char *dir;
    void (*each)(void *ctx, const char *name, struct slice content);
    void *ctx;
};

static void visit_file(void *ctx, const char *name, uint64_t size)
{
    const struct visit *v = ctx;
    (void)size;
    if (strcmp(name, MARK) != 0) {
        v->each(v->ctx, name, machine_read(v->machine, join(v->dir, name).text));
    }
}

void machine_each(struct machine *m, const char *dir,
                  void (*each)(void *ctx, const char *name, struct slice content), void *ctx)
{
    crashdisk_each(disk_at(m, dir), dir, visit_file, &(struct visit){m, dir, each, ctx});
}

// ---- the calls of a process ---------------------------------------------------------------------

static struct process *of(struct env *e)
{
    return (struct process *)(void *)e;
}

// Every call begins here.
static enum err enter(struct env *e)
{
    struct process *p = of(e);
    p->calls++;
    if (process_is_dead(p)) {
        return ERR_CRASHED;
    }
    if (p->calls == p->waits_at) {
        p->wait(p->ctx);
    }
    return p->calls == p->fails_at ? ERR_IO : ERR_OK;
}

// As on Linux, a file in the place of a folder is another error than a missing folder.
static enum err enter_folder(struct env *e, const char *path)
{
    enum err err = enter(e);
    if (err || is_folder(of(e)->machine, path)) {
        return err;
    }
    return slice_is_null(machine_read(of(e)->machine, path)) ? ERR_NOTFOUND : ERR_IO;
}

static struct crashdisk *disk_of(struct env *e, int fd)
{
    return of(e)->machine->disks[fd / FDS_PER_VOLUME];
}

static enum err env_file_open(struct env *e, const char *path, unsigned flags, int *fd)
{
    enum err err = enter_folder(e, parent_of(path).text);
    err = err ? err : crashdisk_open(disk_at(of(e)->machine, path), path, flags, fd);
    if (!err) {
        *fd += (int)volume_of(path) * FDS_PER_VOLUME;
    }
    return err;
}

static void env_file_close(struct env *e, int fd)
{
    crashdisk_close(disk_of(e, fd), fd % FDS_PER_VOLUME);
}

static enum err env_file_size(struct env *e, int fd, uint64_t *size)
{
    enum err err = enter(e);
    return err ? err : crashdisk_size(disk_of(e, fd), fd % FDS_PER_VOLUME, size);
}

static enum err env_file_read(struct env *e, int fd, uint64_t off, void *p, size_t n, size_t *got)
{
    enum err err = enter(e);
    *got = 0;
    return err ? err : crashdisk_read(disk_of(e, fd), fd % FDS_PER_VOLUME, off, p, n, got);
}

// A write that fails, or during which the process dies, has done a part of its work.
static enum err env_file_write(struct env *e, int fd, uint64_t off, const void *p, size_t n)
{
    bool was_dead = process_is_dead(of(e));
    enum err err = enter(e);
    if (was_dead) {
        return err;
    }
    size_t part = err ? (size_t)rng_below(of(e)->machine->rng, n + 1) : n;
    enum err written = crashdisk_write(disk_of(e, fd), fd % FDS_PER_VOLUME, off, p, part);
    return err ? err : written;
}

static enum err env_file_sync(struct env *e, int fd)
{
    enum err err = enter(e);
    return err ? err : crashdisk_sync(disk_of(e, fd), fd % FDS_PER_VOLUME);
}

static enum err env_file_truncate(struct env *e, int fd, uint64_t size)
{
    enum err err = enter(e);
    return err ? err : crashdisk_truncate(disk_of(e, fd), fd % FDS_PER_VOLUME, size);
}

static enum err env_rename(struct env *e, const char *from, const char *to)
{
    enum err err = enter_folder(e, parent_of(to).text);
    must(volume_of(from) == volume_of(to));
    return err ? err : crashdisk_rename(disk_at(of(e)->machine, from), from, to);
}

static enum err env_unlink(struct env *e, const char *path)
{
    enum err err = enter(e);
    return err ? err : crashdisk_unlink(disk_at(of(e)->machine, path), path);
}

static enum err env_make_dir(struct env *e, const char *path)
{
    enum err err = enter(e);
    if (!err) {
        machine_make_dir(of(e)->machine, path);
    }
    return err;
}

static void count_file(void *ctx, const char *name, uint64_t size)
{
    (void)name;
    (void)size;
    ++*(size_t *)ctx;
}

static enum err env_remove_dir(struct env *e, const char *path)
{
    struct machine *m = of(e)->machine;
    size_t files = 0;
    enum err err = enter_folder(e, path);
    crashdisk_each(disk_at(m, path), path, count_file, &files);
    if (!err && files == 1) {
        machine_remove(m, join(path, MARK).text);
    }
    return err ? err : files == 1 ? ERR_OK : ERR_EXISTS;
}

static enum err env_sync_dir(struct env *e, const char *path)
{
    enum err err = enter_folder(e, path);
    return err ? err : crashdisk_sync_dir(disk_at(of(e)->machine, path), path);
}

struct listing {
    void (*each)(void *ctx, const char *name, uint64_t size);
    void *ctx;
};

static void hide_mark(void *ctx, const char *name, uint64_t size)
{
    const struct listing *l = ctx;
    if (strcmp(name, MARK) != 0) {
        l->each(l->ctx, name, size);
    }
}

static enum err env_list(struct env *e, const char *dir,
                         void (*each)(void *ctx, const char *name, uint64_t size), void *ctx)
{
    struct listing l = {each, ctx};
    enum err err = enter_folder(e, dir);
    return err ? err : crashdisk_list(disk_at(of(e)->machine, dir), dir, hide_mark, &l);
}

static enum err env_list_dirs(struct env *e, const char *dir,
                              void (*each)(void *ctx, const char *name, uint64_t size), void *ctx)
{
    enum err err = enter_folder(e, dir);
    return err ? err : crashdisk_list_dirs(disk_at(of(e)->machine, dir), dir, each, ctx);
}

// The locks are never contested: the operator stops the server before a restore.
static enum err env_lock(struct env *e, const char *path)
{
    int fd;
    enum err err = env_file_open(e, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE, &fd);
    if (!err) {
        env_file_close(e, fd);
    }
    return err;
}

static enum err env_free_space(struct env *e, const char *dir, uint64_t *bytes)
{
    enum err err = enter_folder(e, dir);
    return err ? err : crashdisk_free_space(disk_at(of(e)->machine, dir), bytes);
}

static void env_job(struct env *e, enum env_lane lane, struct env_job *job)
{
    struct process *p = of(e);
    (void)lane;
    must(p->jobs_n < PROCESS_JOBS_MAX);
    job->env = e;
    p->jobs[p->jobs_n++] = job;
}

static void env_fan_out(struct env *e, size_t n, void (*each)(void *ctx, size_t i), void *ctx)
{
    (void)e;
    for (size_t i = 0; i < n; i++) {
        each(ctx, i);
    }
}

static struct mono env_clock(struct env *e)
{
    return e->now;
}

static const struct env_ops process_ops = {
    .job = env_job,
    .fan_out = env_fan_out,
    .file_open = env_file_open,
    .file_close = env_file_close,
    .file_size = env_file_size,
    .file_read = env_file_read,
    .file_write = env_file_write,
    .file_sync = env_file_sync,
    .file_truncate = env_file_truncate,
    .rename = env_rename,
    .unlink = env_unlink,
    .make_dir = env_make_dir,
    .remove_dir = env_remove_dir,
    .sync_dir = env_sync_dir,
    .list = env_list,
    .list_dirs = env_list_dirs,
    .lock = env_lock,
    .free_space = env_free_space,
    .clock = env_clock,
};

// ---- processes ----------------------------------------------------------------------------------

static void drop_line(void *ctx, enum log_level level, const char *line)
{
    (void)ctx;
    (void)level;
    (void)line;
}

void process_begin(struct process *p, struct machine *m)
{
    *p = (struct process){.machine = m};
    p->env = (struct env){.ops = &process_ops,
                          .log = {.write = drop_line, .level = LOG_ERROR},
                          .seed = rng_next(m->rng),
                          .wall = m->wall};
}

bool process_is_dead(const struct process *p)
{
    return p->dies_at && p->calls >= p->dies_at;
}

struct env_job *process_run_job(struct process *p)
{
    if (p->jobs_n == 0) {
        return NULL;
    }
    struct env_job *job = p->jobs[0];
    p->jobs_n--;
    for (size_t i = 0; i < p->jobs_n; i++) {
        p->jobs[i] = p->jobs[i + 1];
    }
    job->run(job);
    return job;
}
