// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/timeline/file.h"

#include "base/crc32c.h"
#include "base/mem.h"
#include "broker/storage/log/dir.h"

#define TEMPORARY_FILE KTIMELINE_FILE ".tmp" // of plog_small_replace()

enum {
    HEAD_BYTES = 8,
    SYNC_MS = 1000,
    RETRY_MS = 10000,
    LOADS_MAX = 3,           // then a file that cannot be read is given up
    GROWTH_BYTES = 256 << 10 // so that a small file is not replaced all the time
};

// ---- in a job

static void parse(struct slice rest, uint32_t seed, struct kentry_list *to)
{
    while (rest.n > HEAD_BYTES) {
        struct slice body = {rest.p + HEAD_BYTES, be32_get(rest.p)};
        bool is_whole = body.n <= KENTRY_BYTES_MAX && body.n <= rest.n - HEAD_BYTES &&
                        crc32c(seed, body) == be32_get(rest.p + 4);
        struct kentry *e = is_whole ? kentry_decode(body) : NULL;
        if (e) {
            TAILQ_INSERT_TAIL(to, e, link);
        }
        rest = slice_skip(rest, e ? HEAD_BYTES + body.n : 1);
    }
}

// Each directory may have a file, from a time when those before it were full or had failed.
static void load(struct env_job *job)
{
    struct ktimeline_file *f = (struct ktimeline_file *)job;
    struct buf content = {0};
    f->err = ERR_OK;
    for (size_t i = 0; i < f->store->dirs_n; i++) {
        enum err e = f->store->dirs_failed[i] ? ERR_NOTFOUND
                                              : plog_small_load(job->env, f->store->dirs[i]->path,
                                                                KTIMELINE_FILE, &content);
        f->err = e && e != ERR_NOTFOUND ? e : f->err;
        parse(buf_slice(&content), f->seed, &f->loaded);
        buf_clear(&content);
    }
    buf_fini(&content);
}

static enum err append(struct env *env, const char *dir, const struct ktimeline_file *f)
{
    char path[PLOG_PATH_MAX];
    int fd;
    plog_path(path, dir, KTIMELINE_FILE, "");
    enum err e = env->ops->file_open(env, path, ENV_OPEN_WRITE, &fd);
    if (e) {
        return e;
    }
    if (f->records.n) {
        e = env->ops->file_write(env, fd, f->size, f->records.p, f->records.n);
    }
    if (!e && f->syncs) {
        e = env->ops->file_sync(env, fd);
    }
    env->ops->file_close(env, fd);
    return e;
}

static void save(struct env_job *job)
{
    struct ktimeline_file *f = (struct ktimeline_file *)job;
    const char *dir = f->store->dirs[f->dir]->path;
    for (size_t at = 0; at < f->records.n; at += HEAD_BYTES + be32_get(f->records.p + at)) {
        uint8_t *head = f->records.p + at;
        be32_put(head + 4, crc32c(f->seed, slice_of(head + HEAD_BYTES, be32_get(head))));
    }
    f->err = f->size ? append(job->env, dir, f)
                     : plog_small_replace(job->env, dir, KTIMELINE_FILE, buf_slice(&f->records));
    if (f->err) {
        (void)!plog_small_remove(job->env, dir, TEMPORARY_FILE);
    }
}

// ---- on the loop

static void begin(struct ktimeline_file *f, void (*run)(struct env_job *job),
                  void (*done)(struct kstore *s, struct kstore_job *j))
{
    f->runs = true;
    f->job = (struct kstore_job){.job.run = run, .done = done};
    kstore_spawn(f->store, ENV_WORK_WAIT, &f->job);
}

static void note_failure(struct ktimeline_file *f, const char *verb)
{
    log_some(&f->store->env->log, LOG_WARN, LOG_ONE, 0,
             "log.dirs: cannot %s the timeline's file " KTIMELINE_FILE
             ": %s; the events stay in memory",
             verb, err_text(f->err));
    kloop_after(f->store->loop, &f->retry_pause, RETRY_MS);
}

static void on_loaded(struct kstore *s, struct kstore_job *j)
{
    struct ktimeline_file *f = (struct ktimeline_file *)j;
    bool has_unwritten = f->entries->arrivals > f->written;
    kentries_put_all(f->entries, &f->loaded, s->env->wall);
    f->written = has_unwritten ? 0 : f->entries->arrivals;
    f->runs = false;
    f->is_loaded = !f->err || ++f->failed_loads == LOADS_MAX;
    if (f->err) {
        note_failure(f, "read");
    }
}

static void on_saved(struct kstore *s, struct kstore_job *j)
{
    struct ktimeline_file *f = (struct ktimeline_file *)j;
    f->runs = false;
    f->is_unsynced = f->size && !f->syncs;
    f->replaced_size = f->size ? f->replaced_size : f->records.n;
    f->size += f->records.n;
    buf_fini(&f->records);
    if (f->err) {
        f->written = f->size = 0;
        note_failure(f, "write");
    } else if (f->syncs) {
        kloop_after(s->loop, &f->sync_pause, SYNC_MS);
    }
}

// False: no directory can take the file.
static bool choose_dir(struct ktimeline_file *f)
{
    for (size_t i = 0; i < f->store->dirs_n; i++) {
        if (!f->store->dirs_failed[i] && !f->store->dirs_full[i]) {
            f->size = i == f->dir ? f->size : 0;
            f->dir = i;
            return true;
        }
    }
    return false;
}

static void begin_save(struct ktimeline_file *f)
{
    if (f->size > 2 * f->replaced_size + GROWTH_BYTES) {
        f->size = 0;
    }
    size_t room = 0; // for a replacement, so that the buffer is not copied while it grows
    for (size_t i = 0; i < KEVENT_CATEGORIES && !f->size; i++) {
        room += f->entries->shelves[i].bytes;
    }
    buf_grow(&f->records, room);
    const struct kentry *e =
        f->size ? kentries_after(f->entries, f->written) : TAILQ_FIRST(&f->entries->arrived);
    for (; e; e = TAILQ_NEXT(e, link)) {
        buf_put_i32(&f->records, (int32_t)e->n);
        buf_put_i32(&f->records, 0); // the job computes the checksum
        buf_put(&f->records, e->bytes, e->n);
    }
    f->written = f->entries->arrivals;
    begin(f, save, on_saved);
}

void ktimeline_file_run(struct ktimeline_file *f)
{
    if (f->runs || f->retry_pause.place) {
        return;
    }
    if (!f->is_loaded) {
        begin(f, load, on_loaded);
        return;
    }
    f->syncs = !f->sync_pause.place || kloop_is_closing(f->store->loop);
    if ((f->written < f->entries->arrivals || (f->is_unsynced && f->syncs)) && choose_dir(f)) {
        begin_save(f);
    }
}

void ktimeline_file_init(struct ktimeline_file *f, struct kstore *store, struct kentries *entries,
                         const char *cluster_id)
{
    *f = (struct ktimeline_file){
        .store = store, .entries = entries, .seed = crc32c(0, slice_str(cluster_id))};
    TAILQ_INIT(&f->loaded);
}

void ktimeline_file_fini(struct ktimeline_file *f)
{
    must(!f->runs);
    kloop_cancel(f->store->loop, &f->sync_pause);
    kloop_cancel(f->store->loop, &f->retry_pause);
}
