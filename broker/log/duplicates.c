// SPDX-License-Identifier: Apache-2.0
#include "broker/log/duplicates.h"

#include <stdio.h>

#include "broker/log/dir.h"
#include "broker/log/folder.h"
#include "broker/log/topicid.h"

static const uint8_t no_id[16];

// ---- two folders with the name of the partition

struct folder {
    struct plog_dir *dir;
    struct plog_entry *entry;
    char path[PLOG_PATH_MAX];
    bool exists; // a checkpoint file may name a log that is gone
    bool is_copy;
    uint8_t topic_id[16];
};

static enum err look(struct folder *f)
{
    struct env *env = f->dir->env;
    struct buf content = {0};
    plog_dir_path(f->dir, f->entry, f->path);
    enum err e = plog_folder_probe(env, f->path, &f->exists);
    if (e || !f->exists) {
        return e;
    }
    e = plog_small_load(env, f->path, PLOG_COPY_MARK, &content);
    buf_fini(&content);
    f->is_copy = !e;
    return e && e != ERR_NOTFOUND ? e : plog_topic_id_check(env, f->path, no_id, f->topic_id);
}

static enum err rename_folder(struct plog_dir *d, const char *from, const char *to)
{
    enum err e = d->env->ops->rename(d->env, from, to);
    return e ? e : d->env->ops->sync_dir(d->env, d->path);
}

// The move had not reached its commit point. Its offsets in the checkpoints count for nothing.
static enum err withdraw(const struct folder *f)
{
    char name[PLOG_NAME_MAX + 64], to[PLOG_PATH_MAX];
    snprintf(name, sizeof(name), "%s-%d.%016llx%016llx" PLOG_FUTURE, f->entry->topic,
             f->entry->partition, (unsigned long long)f->dir->env->wall.ms,
             (unsigned long long)f->dir->env->seed);
    plog_path(to, f->dir->path, name, "");
    enum err e = rename_folder(f->dir, f->path, to);
    return e || plog_folder_note_future(f->dir, name) ? e : ERR_INVALID;
}

static bool are_of_two_topics(const struct folder *a, const struct folder *b)
{
    return memcmp(a->topic_id, b->topic_id, sizeof(no_id)) != 0 &&
           memcmp(a->topic_id, no_id, sizeof(no_id)) != 0 &&
           memcmp(b->topic_id, no_id, sizeof(no_id)) != 0;
}

static enum err compare(struct plog_dir *one, struct plog_dir *other)
{
    enum err e = ERR_OK;
    for (size_t i = 0; i < one->n && !e; i++) {
        struct plog_entry *x = one->entries[i];
        struct plog_entry *y = plog_dir_entry(other, slice_str(x->topic), x->partition, false);
        if (!y) {
            continue;
        }
        struct folder a = {.dir = one, .entry = x}, b = {.dir = other, .entry = y};
        e = look(&a);
        e = e ? e : look(&b);
        if (e || !a.exists || !b.exists || are_of_two_topics(&a, &b)) {
            continue;
        }
        if (a.is_copy != b.is_copy) {
            e = withdraw(a.is_copy ? &a : &b);
        } else {
            log_error(&one->env->log,
                      "%s and %s are the same partition; move the one that is out of date out of "
                      "log.dirs",
                      a.path, b.path);
            e = ERR_INVALID;
        }
    }
    return e;
}

// ---- the copies of moves

static enum err has_log(struct plog_dir *d, const struct plog_future *f, bool *has)
{
    char path[PLOG_PATH_MAX];
    const struct plog_entry *entry = plog_dir_entry(d, slice_str(f->topic), f->partition, false);
    if (!entry) {
        return ERR_OK;
    }
    plog_dir_path(d, entry, path);
    return plog_folder_probe(d->env, path, has);
}

// A copy without its original may be all that is left of the records. It must not be taken for a
// copy of the empty log that is created in the original's place.
static enum err set_orphans_aside(struct plog_dir *const *dirs, size_t n, struct plog_dir *d)
{
    enum err e = ERR_OK;
    for (size_t k = d->futures_n; k-- > 0 && !e;) {
        char from[PLOG_PATH_MAX], to[PLOG_PATH_MAX];
        bool has = false;
        for (size_t i = 0; i < n && !e && !has; i++) {
            e = has_log(dirs[i], &d->futures[k], &has);
        }
        if (e || has) {
            continue;
        }
        plog_path(from, d->path, d->futures[k].name, PLOG_FUTURE);
        plog_path(to, d->path, d->futures[k].name, PLOG_STRAY);
        log_warn(&d->env->log,
                 "%s is an unfinished copy of a partition that is not in log.dirs; it is moved to "
                 "%s, which can be deleted",
                 from, to);
        e = rename_folder(d, from, to);
        d->futures[k] = d->futures[--d->futures_n];
    }
    return e;
}

enum err plog_resolve_duplicates(struct plog_dir *const *dirs, size_t n)
{
    enum err e = ERR_OK;
    for (size_t i = 0; i < n && !e; i++) {
        for (size_t j = i + 1; j < n && !e; j++) {
            e = compare(dirs[i], dirs[j]);
        }
    }
    for (size_t i = 0; i < n && !e; i++) {
        e = set_orphans_aside(dirs, n, dirs[i]);
    }
    return e;
}
