// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/folders/duplicates.h"

#include <stdio.h>

#include "broker/storage/files/topicid.h"
#include "broker/storage/folders/overlap.h"
#include "broker/storage/log/dir.h"
#include "broker/storage/log/folder.h"
#include "broker/storage/log/incomplete.h"
#include "broker/storage/log/remove.h"
#include "broker/storage/log/survey.h"

static const uint8_t no_id[16];

// ---- two folders with the name of the partition

struct folder {
    struct plog_dir *dir;
    struct plog_entry *entry;
    char path[PLOG_PATH_MAX];
    bool exists; // a checkpoint file may name a log that is gone
    bool is_copy;
    bool is_unwritten;
    uint8_t topic_id[16];
};

// A log that stands for a lost one does not count, because its marks say what the broker lacks.
static enum err check_unwritten(struct folder *f)
{
    struct plog_listing files = {0};
    enum err e = plog_listing_read(&files, f->dir->env, f->path);
    size_t at = 0;
    f->is_unwritten = !e;
    for (size_t i = 0; i < files.n; i++) {
        const struct plog_listed *x = &files.v[i];
        f->is_unwritten &= !x->name.offset && (x->name.kind != PLOG_KIND_LOG || !x->size);
    }
    for (const char *name; (name = plog_listing_next_other(&files, &at));) {
        f->is_unwritten &= !plog_is_aside(name) && strcmp(name, PLOG_BLANK_FILE) != 0;
    }
    plog_listing_fini(&files);
    return e;
}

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
    e = e && e != ERR_NOTFOUND ? e : check_unwritten(f);
    return e ? e : plog_topic_id_check(env, f->path, no_id, f->topic_id);
}

// The move had not reached its commit point. Its offsets in the checkpoints count for nothing.
static enum err withdraw(const struct folder *f)
{
    struct env *env = f->dir->env;
    char name[PLOG_NAME_MAX + 64], to[PLOG_PATH_MAX];
    snprintf(name, sizeof(name), "%s-%d.%016llx%016llx" PLOG_FUTURE, f->entry->topic,
             f->entry->partition, (unsigned long long)env->wall.ms, (unsigned long long)env->seed);
    plog_path(to, f->dir->path, name, "");
    enum err e = env->ops->rename(env, f->path, to);
    e = e ? e : env->ops->sync_dir(env, f->dir->path);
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
        } else if (a.is_unwritten || b.is_unwritten) {
            const struct folder *f = b.is_unwritten ? &b : &a;
            log_warn(&one->env->log,
                     "%s and %s are the same partition; %s is empty, and is removed", a.path,
                     b.path, f->path);
            e = plog_remove_empty_folder(f->dir, f->path);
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

// A move that resumes discards its copy. But the copy may be all that is left of some records: the
// original may be missing, may have lost its end, or may be a new log in the place of a lost one. A
// log that was truncated or compacted on purpose looks the same, and then the copy is kept without
// need. *why is NULL if the move may resume.
static enum err judge(struct plog_dir *const *dirs, size_t n, struct plog_dir *d,
                      const struct plog_future *f, const char **why)
{
    struct folder copy = {.dir = d};
    uint64_t copied = 0;
    plog_path(copy.path, d->path, f->name, PLOG_FUTURE);
    enum err e = plog_folder_add_bytes(d->env, copy.path, &copied);
    e = e || !copied ? e : plog_topic_id_check(d->env, copy.path, no_id, copy.topic_id);
    if (e) {
        *why = "it cannot be read";
        return ERR_OK;
    }
    *why = "its original is not in log.dirs";
    for (size_t i = 0; i < n && !e && *why; i++) {
        struct folder log = {.dir = dirs[i],
                             .entry =
                                 plog_dir_entry(dirs[i], slice_str(f->topic), f->partition, false)};
        e = log.entry ? look(&log) : ERR_OK;
        if (!e && log.exists && !are_of_two_topics(&log, &copy)) {
            *why = plog_contains_copy(d->env, log.path, copy.path)
                       ? NULL
                       : "it may have records that the log lacks";
        }
    }
    return e;
}

static enum err keep_orphans(struct plog_dir *const *dirs, size_t n, struct plog_dir *d)
{
    enum err e = ERR_OK;
    for (size_t k = d->futures_n; k-- > 0 && !e;) {
        const char *why;
        e = judge(dirs, n, d, &d->futures[k], &why);
        if (!e && why) {
            e = plog_folder_keep_copy(d, d->futures[k].name, why);
            e = e == ERR_NOSPACE ? ERR_OK : e; // it is left alone, and a full disk can still serve
            d->futures[k] = d->futures[--d->futures_n];
        }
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
        e = keep_orphans(dirs, n, dirs[i]);
    }
    return e;
}
