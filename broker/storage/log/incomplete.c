// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/log/incomplete.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/storage/files/checkpoint.h"
#include "broker/storage/files/names.h"
#include "broker/storage/files/topicid.h"
#include "broker/storage/log/folder.h"
#include "broker/storage/log/log.h"
#include "durable.h"

// ---- the mark

// The content of a mark whose only cause is a restore of the metadata. Any other one is empty.
static const struct slice restored = SLICE_LIT("restored\n");

static enum err mark(struct env *env, const char *folder, const char *file)
{
    return durable_create(env, folder, file, SLICE_NULL);
}

bool plog_may_be_lost(struct plog_dir *const *dirs, size_t n, const struct plog_id *id)
{
    bool may = false;
    for (size_t i = 0; i < n; i++) {
        const struct plog_entry *e = plog_dir_entry(dirs[i], id->topic, id->partition, false);
        may |= dirs[i]->is_doubted || (e && plog_entry_had_records(e));
    }
    return may;
}

bool plog_has_moved(struct plog_dir *from, struct plog_dir *to, const struct plog_id *id)
{
    const struct plog_entry *entry = plog_dir_entry(to, id->topic, id->partition, false);
    if (!entry || entry->is_shunned || !plog_dir_entry(from, id->topic, id->partition, false)) {
        return false;
    }
    char folder[PLOG_PATH_MAX];
    uint8_t any[16] = {0}, found[16];
    bool exists = false;
    plog_dir_path(to, entry, folder);
    return !plog_folder_probe(to->env, folder, &exists) && exists &&
           !plog_topic_id_check(to->env, folder, any, found) &&
           memcmp(found, id->topic_id, sizeof(found)) == 0;
}

enum err plog_mark_missing(struct plog_dir *d, const struct plog_id *id, bool is_incomplete,
                           bool is_blank)
{
    if (!is_incomplete && !is_blank) {
        return ERR_OK;
    }
    char folder[PLOG_PATH_MAX];
    struct plog_entry *entry = plog_dir_entry(d, id->topic, id->partition, true);
    plog_dir_path(d, entry, folder);
    enum err e = is_blank ? plog_begin_doubt(d) : ERR_OK; // another directory may have had the log
    e = e ? e : plog_dir_renew(d, entry);
    e = e ? e : d->env->ops->make_dir(d->env, folder);
    e = e || !is_incomplete ? e : mark(d->env, folder, PLOG_INCOMPLETE_FILE);
    return e || !is_blank ? e : mark(d->env, folder, PLOG_BLANK_FILE);
}

// With any other file it is a log, although a power cut may have taken its empty segment.
enum err plog_finish_marks(struct env *env, const char *folder, const struct plog_listing *files)
{
    struct slice first = slice_of(PLOG_INCOMPLETE_FILE, sizeof(PLOG_INCOMPLETE_FILE));
    bool has_only_first = !files->n && slice_eq(buf_slice(&files->others), first);
    return has_only_first ? mark(env, folder, PLOG_BLANK_FILE) : ERR_OK;
}

enum err plog_begin_doubt(struct plog_dir *d)
{
    d->is_doubted = true;
    if (d->has_doubted_file) {
        return ERR_OK;
    }
    enum err e = mark(d->env, d->path, PLOG_DOUBTED_FILE);
    if (!e) { // not earlier, because other threads rely on it
        d->has_doubted_file = true;
    }
    return e;
}

void plog_end_doubt(struct plog_dir *d)
{
    if (d->has_doubted_file && !plog_small_remove(d->env, d->path, PLOG_DOUBTED_FILE)) {
        d->has_doubted_file = false;
        (void)!d->env->ops->sync_dir(d->env, d->path);
    }
}

// A mark with another cause stays as it is.
static enum err mark_restored(struct env *env, const char *folder)
{
    enum err e = plog_small_find(env, folder, PLOG_INCOMPLETE_FILE);
    if (!e) { // a killed process may have left it unsynced
        e = plog_small_sync(env, folder, PLOG_INCOMPLETE_FILE);
        return e ? e : env->ops->sync_dir(env, folder);
    }
    if (e == ERR_NOTFOUND) {
        e = durable_create(env, folder, PLOG_INCOMPLETE_FILE, restored);
    }
    return e ? mark(env, folder, PLOG_INCOMPLETE_FILE) : ERR_OK; // an empty file may still fit
}

struct marking {
    struct plog_dir *dir;
    enum err error;
};

static void mark_one(void *ctx, struct slice topic, int32_t partition)
{
    struct marking *m = ctx;
    char folder[PLOG_PATH_MAX];
    bool exists = false;
    plog_dir_path(m->dir, plog_dir_entry(m->dir, topic, partition, false), folder);
    m->error = m->error ? m->error : plog_folder_probe(m->dir->env, folder, &exists);
    if (!m->error && exists) {
        m->error = m->dir->is_restored ? mark_restored(m->dir->env, folder)
                                       : mark(m->dir->env, folder, PLOG_INCOMPLETE_FILE);
    }
}

enum err plog_mark_all(struct plog_dir *d)
{
    struct marking m = {.dir = d, .error = plog_begin_doubt(d)};
    plog_dir_each(d, mark_one, &m);
    return m.error;
}

// On failure, only this run of the broker knows.
void plog_mark(struct plog *log)
{
    (void)!mark(log->env, log->path, PLOG_INCOMPLETE_FILE);
}

bool plog_is_marked_by_restore(const struct plog *log)
{
    struct buf content = {0};
    bool is = !plog_small_load(log->env, log->path, PLOG_INCOMPLETE_FILE, &content) &&
              slice_eq(buf_slice(&content), restored);
    buf_fini(&content);
    return is;
}

bool plog_is_incomplete(struct plog *log, bool is_relied_on)
{
    if (plog_state(log).damaged == log->end) {
        plog_forget_damage(log, log->end); // there is no hole to repair
    }
    if (!is_relied_on) {
        plog_unmark(log);
    }
    return log->is_incomplete;
}

// A mark that stays by mistake costs only a comparison of the replicas after the next start.
void plog_unmark(struct plog *log)
{
    if (log->is_incomplete && !plog_small_remove(log->env, log->path, PLOG_INCOMPLETE_FILE)) {
        (void)!log->env->ops->sync_dir(log->env, log->path);
    }
    log->is_incomplete = false;
}

// A mark that cannot be read counts, too.
bool plog_is_blank(const struct plog *log)
{
    return plog_small_find(log->env, log->path, PLOG_BLANK_FILE) != ERR_NOTFOUND;
}

void plog_unmark_blank(struct plog *log)
{
    (void)!plog_small_remove(log->env, log->path, PLOG_BLANK_FILE);
}

// ---- generations

static void note_generation(void *ctx, const char *name, uint64_t size)
{
    (void)size;
    int64_t *latest = ctx, generation;
    struct slice text = slice_str(name), prefix = SLICE_LIT(PLOG_GENERATION_PREFIX);
    if (slice_has_prefix(text, prefix) && plog_number(slice_skip(text, prefix.n), &generation) &&
        generation > *latest && generation < INT64_MAX / 2) {
        *latest = generation;
    }
}

enum err plog_dir_generation(const struct plog_dir *d, int64_t *generation)
{
    *generation = 0;
    return d->env->ops->list(d->env, d->path, note_generation, generation);
}

static void generation_path(const struct plog_dir *d, int64_t generation, char path[PLOG_PATH_MAX])
{
    char number[24];
    snprintf(number, sizeof(number), "%" PRId64, generation);
    plog_path(path, d->path, PLOG_GENERATION_PREFIX, number);
}

enum err plog_dir_set_generation(struct plog_dir *d, int64_t generation)
{
    char from[PLOG_PATH_MAX], to[PLOG_PATH_MAX];
    int64_t old;
    enum err e = plog_dir_generation(d, &old);
    generation_path(d, old, from);
    generation_path(d, generation, to);
    if (!e && !old) {
        e = mark(d->env, d->path, PLOG_GENERATION_PREFIX "0");
    }
    e = e ? e : d->env->ops->rename(d->env, from, to);
    return e ? e : d->env->ops->sync_dir(d->env, d->path);
}
