// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster/format/prepare.h"

#include <inttypes.h>

#include "broker/cluster/format/snapshot.h"
#include "broker/storage/files/owner.h"
#include "broker/wire/kid.h"

struct preparing {
    struct env *env;
    const struct ksettings *set;
    struct kformat_order *order;
    const char **dirs; // those to format
    size_t dirs_n;
    size_t kept_n; // directories that stay as they are
};

// ---- which directories

static void on_file(void *found, const char *name, uint64_t size)
{
    (void)name, (void)size;
    *(bool *)found = true;
}

// A controller that has run without a format has nothing but the data of its quorum.
static enum err find_data(struct env *env, const char *dir, bool *has_data)
{
    char quorum[PLOG_PATH_MAX];
    struct plog_identity id;
    enum err e = plog_identity_load(env, dir, &id);
    if (e) {
        return e;
    }
    *has_data = id.is_formatted || id.is_used || id.has_kraft_log;
    plog_path(quorum, dir, PLOG_QUORUM_FOLDER, "/version-2");
    e = env->ops->list(env, quorum, on_file, has_data);
    return e == ERR_NOTFOUND ? ERR_OK : e;
}

static enum err consider(struct preparing *p, const char *dir, struct buf *report)
{
    bool has_data;
    enum err e = find_data(p->env, dir, &has_data);
    if (e) {
        return e;
    }
    if (!has_data) {
        p->dirs[p->dirs_n++] = dir;
    } else if (p->order->ignores_formatted) {
        buf_fmt(report, "%s is already formatted, and stays as it is.\n", dir);
        p->kept_n++;
    } else {
        log_error(&p->env->log,
                  "%s is already formatted. --ignore-formatted formats only the other directories",
                  dir);
        return ERR_EXISTS;
    }
    return ERR_OK;
}

static enum err choose_dirs(struct preparing *p, struct buf *report)
{
    const struct ksettings *s = p->set;
    enum err e = consider(p, s->metadata_dir, report);
    for (size_t i = 0; i < s->dirs_n && !e; i++) {
        e = strcmp(s->dirs[i], s->metadata_dir) ? consider(p, s->dirs[i], report) : ERR_OK;
    }
    return e;
}

static enum err choose_cluster_id(struct preparing *p, const char *found, struct arena *mem)
{
    const char **id = &p->order->format.cluster_id;
    if (*id && found && strcmp(*id, found) != 0) {
        log_error(&p->env->log, "the directories belong to cluster %s, not to %s", found, *id);
        return ERR_INVALID;
    }
    *id = *id ? *id : found;
    if (!*id && p->kept_n && p->dirs_n) {
        log_error(&p->env->log, "this node has run before; give the id of its cluster with -t");
        return ERR_INVALID;
    }
    if (!*id && p->dirs_n) {
        uint8_t bytes[16];
        char *text = arena_alloc(mem, KID_TEXT + 1);
        p->order->new_id(bytes);
        kid_fmt(bytes, text);
        *id = text;
    }
    return ERR_OK;
}

// ---- the files

// The file is new, so that it does not keep the rights of an earlier one.
static enum err write_private(struct env *env, const char *dir, const char *name,
                              struct slice bytes)
{
    char path[PLOG_PATH_MAX];
    plog_path(path, dir, name, "");
    unsigned flags = ENV_OPEN_WRITE | ENV_OPEN_CREATE | ENV_OPEN_EXCL | ENV_OPEN_PRIVATE;
    int fd;
    enum err e = plog_small_remove(env, dir, name);
    e = e ? e : env->ops->file_open(env, path, flags, &fd);
    if (e) {
        return e;
    }
    e = env->ops->file_write(env, fd, 0, bytes.p, bytes.n);
    e = e ? e : env->ops->file_sync(env, fd);
    env->ops->file_close(env, fd);
    return e ? e : env->ops->sync_dir(env, dir);
}

static enum err write_snapshot(const struct preparing *p, const char *dir)
{
    struct env *env = p->env;
    char folder[PLOG_PATH_MAX];
    struct buf bytes = {0};
    plog_path(folder, dir, PLOG_KRAFT_FOLDER, "");
    kformat_snapshot_encode(&bytes, &p->order->format, p->set->quorum->listeners[0].name);
    enum err e = plog_small_remove(env, dir, KRAFT_BOOTSTRAP_FILE); // of an interrupted format
    e = e ? e : env->ops->make_dir(env, folder);
    e = e ? e : write_private(env, folder, PLOG_KRAFT_FIRST_SNAPSHOT, buf_slice(&bytes));
    buf_fini(&bytes);
    return e ? e : env->ops->sync_dir(env, dir);
}

static enum err format_dir(const struct preparing *p, const char *dir)
{
    static const uint8_t zero[16];
    const struct kformat *f = &p->order->format;
    bool is_metadata = dir == p->set->metadata_dir;
    uint8_t id[16];
    char id_text[KID_TEXT + 1];
    memcpy(id, f->directory_id, sizeof(id));
    if (!is_metadata || memcmp(id, zero, sizeof(id)) == 0) {
        p->order->new_id(id);
    }
    kid_fmt(id, id_text);
    struct buf text = {0};
    buf_fmt(&text, "version=1\ncluster.id=%s\nnode.id=%" PRId64 "\ndirectory.id=%s\n",
            f->cluster_id, p->set->broker_id, id_text);
    enum err e = is_metadata ? write_snapshot(p, dir) : ERR_OK;
    e = e ? e : plog_small_replace(p->env, dir, PLOG_OWNER_FILE, buf_slice(&text));
    buf_fini(&text);
    return e;
}

static enum err lock_dir(const struct preparing *p, const char *dir)
{
    char lock[PLOG_PATH_MAX];
    plog_path(lock, dir, PLOG_LOCK_FILE, "");
    enum err e = p->env->ops->make_dir(p->env, dir);
    return e ? e : p->env->ops->lock(p->env, lock);
}

static enum err for_each_dir(const struct preparing *p,
                             enum err (*work)(const struct preparing *p, const char *dir))
{
    for (size_t i = 0; i < p->dirs_n; i++) {
        enum err e = work(p, p->dirs[i]);
        if (e) {
            log_error(&p->env->log, "cannot format %s: %s", p->dirs[i], err_text(e));
            return e;
        }
    }
    return ERR_OK;
}

enum err kformat_prepare(struct env *env, const struct ksettings *s, struct kformat_order *o,
                         struct arena *mem, struct buf *report)
{
    struct preparing p = {.env = env, .set = s, .order = o};
    p.dirs = arena_alloc(mem, (s->dirs_n + 1) * sizeof(*p.dirs));
    struct kformat found;
    enum err e = kformat_read(env, s, mem, &found);
    e = e ? e : choose_dirs(&p, report);
    e = e ? e : choose_cluster_id(&p, found.cluster_id, mem);
    e = e ? e : for_each_dir(&p, lock_dir);
    e = e ? e : for_each_dir(&p, format_dir);
    for (size_t i = 0; i < p.dirs_n && !e; i++) {
        buf_fmt(report, "Formatted %s for node %" PRId64 " of cluster %s.\n", p.dirs[i],
                s->broker_id, o->format.cluster_id);
    }
    return e;
}
