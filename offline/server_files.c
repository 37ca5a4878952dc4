// SPDX-License-Identifier: Apache-2.0
#include "offline/server_files.h"

#include <stdio.h>

#include "base/properties.h"
#include "disk/apache_files.h"
#include "limits.h"
#include "os/config_file.h"

#define VERSION_DIR "version-2"

static void trim(char *path)
{
    for (size_t n = strlen(path); n > 1 && path[n - 1] == '/'; n--) {
        path[n - 1] = '\0';
    }
}

// The operator may name version-2 itself. It may be a link, so ".." would lead elsewhere.
static char *data_dir_of(const char *word)
{
    char *path = mem_strdup(word);
    trim(path);
    char *slash = strrchr(path, '/');
    if (strcmp(slash ? slash + 1 : path, VERSION_DIR) == 0) {
        snprintf(slash ? slash + 1 : path, sizeof(VERSION_DIR), "%s", slash ? "" : ".");
    }
    return path;
}

// The system's files are read as streams, because the configuration may come from a pipe.
static bool read_text(struct offline_print *p, const char *path, struct buf *text)
{
    if (p->o.borrowed) {
        enum err e = offline_read(&p->o, path, LIMIT_CONFIG_FILE, text);
        if (e) {
            offline_print_fail(p, path, e);
        }
        return !e;
    }
    struct buf why = {0};
    if (os_read_config_file(path, text, &why) == ERR_OK && text->n > LIMIT_CONFIG_FILE) {
        buf_fmt(&why, "%s: it is too long", path);
    }
    bool done = why.n == 0;
    if (!done) {
        offline_print_say(p, "cannot read %.*s", SLICE_ARG(buf_slice(&why)));
    }
    buf_fini(&why);
    return done;
}

static void keep(char **to, const struct buf *value)
{
    mem_free(*to);
    *to = mem_alloc(value->n + 1);
    memcpy(*to, value->p, value->n);
    (*to)[value->n] = '\0';
}

// Reads dataDir and dataLogDir of a zoo.cfg.
static bool read_config(struct offline_print *p, const char *path, char **data, char **log)
{
    struct buf text = {0}, why = {0};
    enum err e = ERR_OK;
    bool done = read_text(p, path, &text);
    if (done && properties_check(buf_slice(&text), &why)) {
        offline_print_say(p, "%s %.*s", path, SLICE_ARG(buf_slice(&why)));
        done = false;
    }
    struct properties props;
    properties_init(&props, buf_slice(&text));
    while (done && properties_next(&props, &e)) {
        bool is_log = slice_eq_str(buf_slice(&props.key), "dataLogDir");
        if (props.value.n && (is_log || slice_eq_str(buf_slice(&props.key), "dataDir"))) {
            keep(is_log ? log : data, &props.value);
        }
    }
    if (done && !*data) {
        offline_print_say(p, "%s has no dataDir", path);
        done = false;
    }
    properties_fini(&props);
    buf_fini(&text);
    buf_fini(&why);
    return done;
}

bool server_files_find(struct server_files *f, struct offline_print *p, const char *word)
{
    char *data = NULL, *log = NULL;
    *f = (struct server_files){0};
    bool is_dir, found = offline_print_is_dir(p, word, &is_dir);
    if (found && !is_dir) {
        found = read_config(p, word, &data, &log);
    } else if (found) {
        data = data_dir_of(word);
    }
    if (found) {
        trim(data);
        trim(log ? log : data);
        f->snap_dir = disk_path(data, VERSION_DIR);
        f->log_dir = disk_path(log ? log : data, VERSION_DIR);
        f->one_dir = strcmp(f->snap_dir, f->log_dir) == 0;
        f->data_dir = data;
        data = NULL;
    }
    p->failed = p->failed || !found;
    mem_free(data);
    mem_free(log);
    return found;
}

void server_files_fini(struct server_files *f)
{
    mem_free(f->data_dir);
    mem_free(f->snap_dir);
    mem_free(f->log_dir);
    *f = (struct server_files){0};
}

static void on_folder(void *ctx, const char *name, uint64_t size)
{
    (void)size;
    *(bool *)ctx |= strcmp(name, VERSION_DIR) == 0;
}

enum err server_files_inside(struct offline *o, const char *dir, bool *found)
{
    *found = false;
    return o->env->ops->list_dirs(o->env, dir, on_folder, found);
}

static enum err list(struct offline *o, struct offline_files *files, const char *dir,
                     enum disk_name_kind kind)
{
    size_t found;
    enum err e = offline_add_dir(o, files, dir, kind, &found);
    offline_files_settle(files);
    return e == ERR_NOTFOUND ? ERR_OK : e;
}

static void on_decision(void *ctx, const char *name, uint64_t size)
{
    (void)size;
    struct disk_file f;
    disk_name_parse(name, &f);
    *(bool *)ctx |= f.kind == DISK_NAME_RECEIVED || f.kind == DISK_NAME_TRUNCATE;
}

enum err server_files_are_changing(const struct server_files *f, struct offline *o, bool *changing)
{
    *changing = false;
    enum err e = o->env->ops->list(o->env, f->snap_dir, on_decision, changing);
    e = e ? e : o->env->ops->list(o->env, f->log_dir, on_decision, changing);
    return e == ERR_NOTFOUND ? ERR_OK : e;
}

enum err server_files_hole(const struct server_files *f, struct offline *o, int64_t *zxid)
{
    enum { RETAINED_MIN = 3 }; // no purge leaves fewer snapshots
    struct disk_files all;
    struct apache_files kept;
    enum err e = disk_files_list(o->env, f->snap_dir, &all);
    apache_files_find(&all, &kept);
    size_t later = 0;
    for (size_t i = 0; kept.any && i < all.n; i++) {
        later += all.v[i].kind == DISK_NAME_SNAPSHOT && all.v[i].zxid > kept.zxid;
    }
    *zxid = later >= RETAINED_MIN ? kept.zxid : -1;
    disk_files_fini(&all);
    return e;
}

enum err server_files_list(const struct server_files *f, struct offline *o,
                           struct offline_files *snaps, struct offline_files *logs)
{
    enum err e = list(o, snaps, f->snap_dir, DISK_NAME_SNAPSHOT);
    return e ? e : list(o, logs, f->log_dir, DISK_NAME_LOG);
}
