// SPDX-License-Identifier: Apache-2.0
#include "offline/backup_set.h"

#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>

#include "disk/file_window.h"

#define LIST_FORMAT "backup-%06" PRIu32 ".sha256"

static const char head_format[] =
    "# reeve backup 1: zxid 0x%" PRIx64 ", entry %08" PRIx32 ", read %" PRId64 "\n";

// ---- checksums ----------------------------------------------------------------------------------

static enum err sum_of(struct offline *o, const char *path, char sum[BACKUP_SUM_LEN + 1],
                       uint64_t *size)
{
    struct file_window w;
    enum err e = file_window_open(&w, o->env, path);
    if (e) {
        return e;
    }
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    must(ctx && EVP_DigestInit_ex(ctx, EVP_sha256(), NULL));
    *size = 0;
    for (bool end = false; !e && !end;) {
        e = file_window_more(&w, &end);
        struct slice s = file_window_slice(&w);
        must(EVP_DigestUpdate(ctx, s.p, s.n));
        *size += s.n;
        file_window_skip(&w, s.n);
    }
    uint8_t md[EVP_MAX_MD_SIZE];
    must(EVP_DigestFinal_ex(ctx, md, NULL));
    EVP_MD_CTX_free(ctx);
    file_window_close(&w);
    for (int i = 0; i < BACKUP_SUM_LEN / 2; i++) {
        snprintf(sum + 2 * i, 3, "%02x", md[i]);
    }
    return e;
}

static void note_file(struct backup_run *run, const char *name, uint64_t size)
{
    struct disk_file f;
    disk_name_parse(name, &f);
    bool is_log = f.kind == DISK_NAME_LOG;
    *(is_log ? &run->has_log : &run->has_snap) = true;
    *(is_log ? &run->log_bytes : &run->snap_bytes) = size;
}

enum err backup_set_add_file(struct backup_set *s, struct offline *o, struct backup_run *run,
                             const char *name)
{
    must(run->files_n < BACKUP_FILES_MAX);
    struct backup_file *f = &run->files[run->files_n++];
    snprintf(f->name, sizeof(f->name), "%s", name);
    char *path = disk_path(s->dir, name);
    uint64_t size;
    enum err e = sum_of(o, path, f->sum, &size);
    mem_free(path);
    note_file(run, name, size);
    return e;
}

static enum err check_file(struct backup_set *s, struct offline *o, const struct backup_file *f)
{
    char *path = disk_path(s->dir, f->name);
    char sum[BACKUP_SUM_LEN + 1];
    uint64_t size;
    enum err e = sum_of(o, path, sum, &size);
    if (e || strcmp(sum, f->sum) != 0) {
        snprintf(s->why, sizeof(s->why), "%s %s", path,
                 e == ERR_NOTFOUND ? "is missing"
                 : e               ? "cannot be read"
                                   : "does not have the content that was written");
        e = ERR_CORRUPT;
    }
    mem_free(path);
    return e;
}

enum err backup_set_check(struct backup_set *s, struct offline *o, const struct backup_run *run)
{
    enum err e = ERR_OK;
    for (size_t i = 0; !e && i < run->files_n; i++) {
        e = check_file(s, o, &run->files[i]);
    }
    return e;
}

// ---- lists --------------------------------------------------------------------------------------

static bool parse_file(struct backup_run *run, const char *line, const char *dir)
{
    char sum[BACKUP_SUM_LEN + 1], name[DISK_NAME_MAX];
    int used = 0;
    if (run->files_n == BACKUP_FILES_MAX ||
        sscanf(line, "%64[0-9a-f]  %47[a-z0-9.]%n", sum, name, &used) != 2 || line[used] != '\0' ||
        strlen(sum) != BACKUP_SUM_LEN) {
        return false;
    }
    struct disk_file parsed;
    disk_name_parse(name, &parsed);
    if (parsed.kind != DISK_NAME_LOG && parsed.kind != DISK_NAME_SNAPSHOT) {
        return false;
    }
    struct backup_file *f = &run->files[run->files_n++];
    memcpy(f->sum, sum, sizeof(sum));
    memcpy(f->name, name, sizeof(name));
    char path[4096];
    snprintf(path, sizeof(path), "%s/%s", dir, name);
    FILE *file = fopen(path, "re"); // a missing one is found when it is checked
    bool sized = file && fseek(file, 0, SEEK_END) == 0;
    note_file(run, name, sized ? (uint64_t)ftell(file) : 0);
    if (file) {
        fclose(file);
    }
    return true;
}

static bool parse_list(struct backup_run *run, FILE *f, const char *dir)
{
    char line[256];
    bool good = fgets(line, sizeof(line), f) && sscanf(line, head_format, (uint64_t *)&run->last,
                                                       &run->last_sum, &run->read_ms) == 3;
    while (good && fgets(line, sizeof(line), f)) {
        size_t n = strcspn(line, "\r\n");
        good = line[n] != '\0'; // a line without an end was cut off
        line[n] = '\0';
        good = good && parse_file(run, line, dir);
    }
    return good && run->files_n > 0;
}

static void on_file(void *ctx, const char *name, uint64_t size)
{
    struct backup_set *s = ctx;
    (void)size;
    struct backup_run run = {0};
    struct disk_file f;
    int used = 0;
    disk_name_parse(name, &f);
    s->has_data |= f.kind == DISK_NAME_LOG || f.kind == DISK_NAME_SNAPSHOT;
    if (sscanf(name, "backup-%" SCNu32 ".sha256%n", &run.number, &used) != 1 || used == 0 ||
        name[used] != '\0') {
        return;
    }
    char *path = disk_path(s->dir, name);
    FILE *file = fopen(path, "re");
    if (file && parse_list(&run, file, s->dir)) {
        mem_grow((void **)&s->runs, &s->cap, s->n + 1, sizeof(*s->runs));
        s->runs[s->n++] = run;
    } else {
        snprintf(s->why, sizeof(s->why), "%s is damaged", path);
    }
    if (file) {
        fclose(file);
    }
    mem_free(path);
}

static int by_number(const void *a, const void *b)
{
    const struct backup_run *x = a, *y = b;
    return x->number < y->number ? -1 : x->number > y->number;
}

enum err backup_set_read(struct backup_set *s, struct offline *o, const char *dir)
{
    *s = (struct backup_set){.dir = mem_strdup(dir)};
    enum err e = o->env->ops->list(o->env, dir, on_file, s);
    if (s->n) {
        qsort(s->runs, s->n, sizeof(*s->runs), by_number);
    }
    return e ? e : s->why[0] ? ERR_CORRUPT : ERR_OK;
}

void backup_set_fini(struct backup_set *s)
{
    mem_free(s->dir);
    mem_free(s->runs);
    *s = (struct backup_set){0};
}

// ---- changes ------------------------------------------------------------------------------------

enum err backup_set_commit(struct backup_set *s, struct offline *o, const struct backup_run *run)
{
    const struct env_ops *ops = o->env->ops;
    char name[BACKUP_PATH_MAX];
    snprintf(name, sizeof(name), LIST_FORMAT, run->number);
    char *path = disk_path(s->dir, name), *tmp = disk_path(s->dir, DISK_TMP "list");
    struct buf b = {0};
    buf_fmt(&b, head_format, (uint64_t)run->last, run->last_sum, run->read_ms);
    for (size_t i = 0; i < run->files_n; i++) {
        buf_fmt(&b, "%s  %s\n", run->files[i].sum, run->files[i].name);
    }
    int fd;
    enum err e =
        ops->file_open(o->env, tmp, ENV_OPEN_WRITE | ENV_OPEN_CREATE | ENV_OPEN_TRUNC, &fd);
    if (!e) {
        e = ops->file_write(o->env, fd, 0, b.p, b.n);
        e = e ? e : ops->file_sync(o->env, fd);
        ops->file_close(o->env, fd);
    }
    e = e ? e : ops->sync_dir(o->env, s->dir); // the run's own files
    e = e ? e : ops->rename(o->env, tmp, path);
    e = e ? e : ops->sync_dir(o->env, s->dir);
    buf_fini(&b);
    mem_free(tmp);
    mem_free(path);
    return e;
}

static enum err unlink_in(struct backup_set *s, struct offline *o, const char *name)
{
    char *path = disk_path(s->dir, name);
    enum err e = o->env->ops->unlink(o->env, path);
    mem_free(path);
    return e == ERR_NOTFOUND ? ERR_OK : e;
}

enum err backup_set_remove(struct backup_set *s, struct offline *o, const struct backup_run *run)
{
    char name[BACKUP_PATH_MAX];
    snprintf(name, sizeof(name), LIST_FORMAT, run->number);
    enum err e = unlink_in(s, o, name); // first, so that no list names a missing file
    for (size_t i = 0; !e && i < run->files_n; i++) {
        e = unlink_in(s, o, run->files[i].name);
    }
    return e;
}

// ---- what a restore needs -----------------------------------------------------------------------

// Adds the run's file of this kind to the list, if it has the right checksum.
static bool take_file(struct backup_set *s, struct offline *o, const struct backup_run *run,
                      enum disk_name_kind kind, struct offline_files *to)
{
    for (size_t i = 0; i < run->files_n; i++) {
        struct disk_file name;
        disk_name_parse(run->files[i].name, &name);
        if (name.kind == kind && check_file(s, o, &run->files[i]) == ERR_OK) {
            char *path = disk_path(s->dir, run->files[i].name);
            offline_files_put(to, path, s->dir, &name);
            mem_free(path);
            return true;
        }
    }
    return false;
}

// Returns the run with the newest good snapshot that is not after the moment, or NULL.
static const struct backup_run *take_snapshot(struct backup_set *s, struct offline *o,
                                              struct rebuild_until until, struct offline_files *to)
{
    for (size_t i = s->n; i > 0; i--) {
        const struct backup_run *run = &s->runs[i - 1];
        if (run->has_snap && run->read_ms <= until.ms && run->last <= until.zxid &&
            take_file(s, o, run, DISK_NAME_SNAPSHOT, to)) {
            return run;
        }
    }
    if (!s->why[0]) {
        snprintf(s->why, sizeof(s->why), "there is no snapshot from before that moment");
    }
    return NULL;
}

// Says why the history cannot be followed beyond a run.
static enum err ends_at(struct backup_set *s, const struct backup_run *run)
{
    if (!run[1].has_log && !s->why[0]) {
        snprintf(s->why, sizeof(s->why),
                 "the transactions between the backups %" PRIu32 " and %" PRIu32 " were not copied",
                 run->number, run[1].number);
    }
    size_t n = strlen(s->why);
    snprintf(s->why + n, sizeof(s->why) - n, "; --zxid 0x%" PRIx64 " restores the state before",
             (uint64_t)run->last);
    return ERR_CORRUPT;
}

enum err backup_set_choose(struct backup_set *s, struct offline *o, struct rebuild_until until,
                           struct offline_files *snaps, struct offline_files *logs)
{
    s->why[0] = '\0';
    const struct backup_run *run = take_snapshot(s, o, until, snaps);
    if (!run) {
        return ERR_CORRUPT;
    }
    // A later run may still have transactions from before the time, if the server was behind.
    for (; run + 1 < s->runs + s->n && run->last < until.zxid; run++) {
        if (!take_file(s, o, run + 1, DISK_NAME_LOG, logs)) {
            if (run->read_ms < until.ms) {
                return ends_at(s, run);
            }
            break;
        }
    }
    offline_files_settle(snaps);
    offline_files_settle(logs);
    return ERR_OK;
}
