// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/folders/unserved.h"

#include <stdio.h>

#include "broker/storage/files/listing.h"
#include "broker/storage/files/topicid.h"
#include "broker/storage/log/folder.h"
#include "broker/storage/log/incomplete.h"
#include "broker/storage/segment/walk.h"

// ---- the list

struct search {
    struct plog_dir *dir;
    struct arena *mem;
    struct plog_unserved *found;
};

static void on_folder(void *ctx, const char *name, uint64_t size)
{
    (void)size;
    struct search *s = ctx;
    struct plog_unserved f = {.next = s->found, .is_stray = plog_folder_is_stray(name)};
    char own[PLOG_NAME_MAX];
    size_t n = f.is_stray ? (size_t)(strrchr(name, '.') - name) : strlen(name);
    snprintf(own, sizeof(own), "%.*s", (int)n, name);
    if (strcmp(own, PLOG_KRAFT_FOLDER) == 0 ||
        !plog_folder_parse(own, &f.id.topic, &f.id.partition)) {
        return;
    }
    const struct plog_entry *entry =
        f.is_stray ? NULL : plog_dir_entry(s->dir, f.id.topic, f.id.partition, false);
    if (!entry || !(entry->is_open || entry->is_shunned)) {
        f.is_compacted = entry && entry->offsets[PLOG_FIRST_DIRTY] > 0;
        f.name = arena_fmt(s->mem, "%s", name);
        f.id.topic = slice_of(f.name, f.id.topic.n);
        f.bytes = -1;
        s->found = memcpy(arena_alloc(s->mem, sizeof(f)), &f, sizeof(f));
    }
}

static bool is_segment(const struct plog_name *n)
{
    return n->kind == PLOG_KIND_LOG && n->stage == PLOG_STAGE_LIVE;
}

static void on_file(void *ctx, const char *name, uint64_t size)
{
    struct plog_unserved *f = ctx;
    struct plog_name n;
    f->is_marked |= strcmp(name, PLOG_INCOMPLETE_FILE) == 0;
    if (plog_name_parse(name, &n) && is_segment(&n)) {
        f->bytes = (f->bytes < 0 ? 0 : f->bytes) + (int64_t)size;
    }
}

enum err plog_unserved_list(struct plog_dir *const *dirs, size_t dir, struct arena *mem,
                            struct plog_unserved **list)
{
    static const uint8_t any[16];
    struct env *env = dirs[dir]->env;
    struct search s = {.dir = dirs[dir], .mem = mem};
    enum err e = env->ops->list_dirs(env, s.dir->path, on_folder, &s);
    for (struct plog_unserved *f = s.found, *next; f && !e; f = next) {
        char path[PLOG_PATH_MAX];
        next = f->next;
        plog_path(path, s.dir->path, f->name, "");
        e = env->ops->list(env, path, on_file, f);
        e = e ? e : plog_topic_id_check(env, path, any, f->id.topic_id);
        if (!e && f->bytes >= 0) { // without a segment it is no log
            f->dir = dir;
            f->next = *list;
            *list = f;
        }
        e = e == ERR_NOTFOUND ? ERR_OK : e;
    }
    return e;
}

// ---- the end of a log

static uint64_t last_indexed(struct env *env, const char *folder, int64_t base)
{
    char name[PLOG_NAME_MAX];
    struct buf index = {0};
    plog_name_fmt(name, base, PLOG_KIND_INDEX, PLOG_STAGE_LIVE);
    bool has_entry = !plog_small_load(env, folder, name, &index) && index.n && index.n % 8 == 0;
    uint64_t at = has_entry ? be32_get(index.p + index.n - 4) : 0;
    buf_fini(&index);
    return at;
}

// ERR_NOTFOUND: no batch begins at this place.
static enum err walk_to_end(struct plog_file *file, uint64_t at, uint64_t size,
                            struct plog_unserved *f)
{
    struct plog_walk w;
    struct kbatch b;
    enum err e, result = ERR_NOTFOUND;
    plog_walk_init(&w, file, at < size ? at : 0, size, false);
    while (!(e = plog_walk_peek(&w, false, &b)) && b.base_offset >= 0 &&
           b.base_offset < PLOG_OFFSET_MAX) {
        f->end = b.base_offset + b.last_delta + 1;
        f->last_epoch = b.leader_epoch;
        result = ERR_OK;
        plog_walk_skip(&w, &b);
    }
    plog_walk_fini(&w);
    return !e || e == ERR_NOTFOUND || plog_walk_is_damage(e) ? result : e;
}

static enum err read_segment(struct env *env, const char *folder, const struct plog_listed *segment,
                             struct plog_unserved *f)
{
    char path[PLOG_PATH_MAX];
    struct plog_file *file;
    int64_t base = segment->name.offset;
    f->end = base;
    plog_name_path(path, folder, base, PLOG_KIND_LOG, PLOG_STAGE_LIVE);
    enum err e = plog_file_open(env, path, ENV_OPEN_READ, &file);
    if (!e) {
        e = walk_to_end(file, last_indexed(env, folder, base), segment->size, f);
        e = e == ERR_NOTFOUND ? walk_to_end(file, 0, segment->size, f) : e;
        plog_file_drop(&file);
    }
    return e;
}

enum err plog_unserved_find_end(const struct plog_dir *d, struct plog_unserved *f)
{
    char folder[PLOG_PATH_MAX];
    struct plog_listing files = {0};
    f->last_epoch = -1;
    plog_path(folder, d->path, f->name, "");
    enum err e = plog_listing_read(&files, d->env, folder);
    e = e ? e : ERR_NOTFOUND;
    for (size_t i = files.n; i-- > 0 && e == ERR_NOTFOUND;) {
        e = is_segment(&files.v[i].name) ? read_segment(d->env, folder, &files.v[i], f) : e;
    }
    plog_listing_fini(&files);
    return e == ERR_NOTFOUND ? ERR_OK : e;
}

// ---- changes

enum err plog_unserved_rename(struct plog_dir *const *dirs, size_t dirs_n,
                              const struct plog_unserved *f, struct slice topic)
{
    if (!f->is_stray && slice_eq(f->id.topic, topic)) {
        return ERR_OK;
    }
    char name[PLOG_NAME_MAX + 16], from[PLOG_PATH_MAX], to[PLOG_PATH_MAX];
    snprintf(name, sizeof(name), "%.*s-%d", SLICE_ARG(topic), f->id.partition);
    for (size_t i = 0; i < dirs_n; i++) {
        bool exists;
        plog_path(to, dirs[i]->path, name, "");
        enum err e = plog_folder_probe(dirs[i]->env, to, &exists);
        if (e || exists) {
            return e ? e : ERR_EXISTS;
        }
    }
    struct plog_dir *d = dirs[f->dir];
    plog_path(from, d->path, f->name, "");
    plog_path(to, d->path, name, "");
    enum err e = plog_dir_renew(d, plog_dir_entry(d, topic, f->id.partition, true));
    e = e ? e : d->env->ops->rename(d->env, from, to);
    struct plog_entry *old =
        e || f->is_stray ? NULL : plog_dir_entry(d, f->id.topic, f->id.partition, false);
    if (old) {
        plog_dir_forget(d, old);
    }
    return e ? e : d->env->ops->sync_dir(d->env, d->path);
}

enum err plog_unserved_unmark(const struct plog_dir *d, const struct plog_unserved *f)
{
    char folder[PLOG_PATH_MAX];
    plog_path(folder, d->path, f->name, "");
    enum err e = plog_small_remove(d->env, folder, PLOG_INCOMPLETE_FILE);
    return e ? e : d->env->ops->sync_dir(d->env, folder);
}
