// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/folders/aside_files.h"

#include <stdio.h>

#include "broker/storage/log/folder.h"
#include "broker/storage/log/remove.h"
#include "broker/storage/log/survey.h"

static bool parse_folder(const char *name, struct plog_aside_place *place)
{
    char own[PLOG_NAME_MAX];
    place->is_stray = plog_folder_is_stray(name);
    size_t n = place->is_stray ? (size_t)(strrchr(name, '.') - name) : strlen(name);
    snprintf(own, sizeof(own), "%.*s", (int)n, name);
    if (strcmp(own, PLOG_KRAFT_FOLDER) == 0 ||
        !plog_folder_parse(own, &place->topic, &place->partition)) {
        return false;
    }
    place->topic = slice_of(name, place->topic.n);
    return true;
}

bool plog_aside_parse(struct slice path, struct plog_aside_place *place)
{
    const uint8_t *slash = path.n ? memchr(path.p, '/', path.n) : NULL;
    if (!slash || memchr(path.p, '\0', path.n)) {
        return false;
    }
    struct slice head = slice_head(path, (size_t)(slash - path.p));
    struct slice tail = slice_skip(path, head.n + 1);
    char folder[PLOG_NAME_MAX], file[PLOG_NAME_MAX];
    snprintf(folder, sizeof(folder), "%.*s", SLICE_ARG(head));
    snprintf(file, sizeof(file), "%.*s", SLICE_ARG(tail));
    if (head.n >= PLOG_NAME_MAX || tail.n >= PLOG_NAME_MAX || strchr(file, '/') ||
        !plog_is_aside(file) || !parse_folder(folder, place)) {
        return false;
    }
    place->topic = slice_head(path, place->topic.n);
    return true;
}

// ---- the list

struct search {
    plog_aside_fn *each;
    void *ctx;
    char folder[PLOG_PATH_MAX];
    struct plog_aside_place place;
    bool has_ended;
};

static void collect(void *names, const char *name, uint64_t size)
{
    (void)size;
    buf_put(names, name, strlen(name) + 1);
}

static void on_file(void *search, const char *name, uint64_t size)
{
    struct search *s = search;
    if (!s->has_ended && plog_is_aside(name)) {
        char path[PLOG_PATH_MAX];
        plog_path(path, s->folder, name, "");
        s->has_ended = !s->each(s->ctx, path, &s->place, size);
    }
}

enum err plog_aside_each(const struct plog_dir *d, plog_aside_fn *each, void *ctx)
{
    struct search s = {.each = each, .ctx = ctx};
    struct buf names = {0};
    enum err first = d->env->ops->list_dirs(d->env, d->path, collect, &names);
    const char *all = (const char *)names.p;
    for (size_t at = 0; at < names.n && !s.has_ended; at += strlen(all + at) + 1) {
        if (parse_folder(all + at, &s.place)) {
            plog_path(s.folder, d->path, all + at, "");
            enum err e = d->env->ops->list(d->env, s.folder, on_file, &s);
            first = first || e == ERR_NOTFOUND ? first : e;
        }
    }
    buf_fini(&names);
    return first;
}

// ---- one file

static void read_blocks(struct env *env, int fd, uint64_t at, uint8_t *to, size_t n)
{
    for (size_t done = 0, piece, got; done < n; done += piece) {
        piece = ENV_BLOCK - (at + done) % ENV_BLOCK;
        piece = piece < n - done ? piece : n - done;
        if (env->ops->file_read(env, fd, at + done, to + done, piece, &got) || got < piece) {
            memset(to + done, 0, piece);
        }
    }
}

enum err plog_aside_read(struct env *env, const char *path, uint64_t at, uint8_t *to, size_t n,
                         size_t *got)
{
    int fd;
    uint64_t size = 0;
    *got = 0;
    enum err e = env->ops->file_open(env, path, ENV_OPEN_READ, &fd);
    if (e) {
        return e;
    }
    e = env->ops->file_size(env, fd, &size);
    if (!e && at < size) {
        n = size - at < n ? (size_t)(size - at) : n;
        if (env->ops->file_read(env, fd, at, to, n, got)) {
            read_blocks(env, fd, at, to, n);
            *got = n;
        }
    }
    env->ops->file_close(env, fd);
    return e;
}

enum err plog_aside_remove(struct plog_dir *d, const char *path)
{
    struct env *env = d->env;
    char folder[PLOG_PATH_MAX];
    snprintf(folder, sizeof(folder), "%.*s", (int)(strrchr(path, '/') - path), path);
    enum err e = plog_remove_aside(d, path);
    e = e ? e : env->ops->sync_dir(env, folder);
    if (!e && plog_folder_is_stray(strrchr(folder, '/') + 1)) {
        (void)env->ops->remove_dir(env, folder); // it fails unless the folder is empty
    }
    return e;
}
