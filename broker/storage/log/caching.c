// SPDX-License-Identifier: Apache-2.0
//
// Each failure leads to more doubt, which costs at most a needless report of a loss.
#include "broker/storage/log/caching.h"

#include "broker/storage/log/folder.h"
#include "broker/storage/log/log.h"
#include "durable.h"

static void drop(struct env *env, const char *folder, const char *file)
{
    if (!plog_small_remove(env, folder, file)) {
        (void)!env->ops->sync_dir(env, folder);
    }
}

// ---- a directory

struct survey {
    struct plog_dir *dir;
    bool marks_all, has_marked, has_cached_txns;
    enum err error;
};

// Kafka and release 0.4.0 remove the mark of the journal (mark.h) when they open a log.
static bool lacks_journal_mark(const struct plog_listing *files)
{
    bool has_records = false, has_mark = false;
    for (const struct plog_listed *f = files->v; f < files->v + files->n; f++) {
        has_records |= f->name.kind == PLOG_KIND_LOG && f->size;
        has_mark |= plog_is_mark(&f->name);
    }
    return has_records && !has_mark;
}

static void survey_log(void *ctx, struct slice topic, int32_t partition)
{
    struct survey *s = ctx;
    struct env *env = s->dir->env;
    char folder[PLOG_PATH_MAX];
    plog_dir_path(s->dir, plog_dir_entry(s->dir, topic, partition, false), folder);
    struct plog_listing files = {0};
    bool exists = false;
    if ((s->marks_all || !s->dir->was_clean) && !s->error) {
        s->error = plog_folder_read(env, folder, &files, &exists);
    }
    bool is_unmarked = exists && !s->error && !plog_listing_has_other(&files, PLOG_CACHED_FILE);
    if (is_unmarked && (s->marks_all || lacks_journal_mark(&files))) {
        s->error = plog_small_write(env, folder, PLOG_CACHED_FILE, SLICE_LIT(""));
        s->has_marked = true;
    }
    plog_listing_fini(&files);
    if (slice_eq_str(topic, "__transaction_state")) {
        s->has_cached_txns |= plog_small_find(env, folder, PLOG_CACHED_FILE) != ERR_NOTFOUND;
    }
}

bool plog_caching_on_start(struct plog_dir *d, bool is_doubted)
{
    bool was_syncing = !plog_small_find(d->env, d->path, PLOG_SYNCING_FILE);
    struct survey s = {.dir = d, .marks_all = is_doubted || (!d->was_clean && !was_syncing)};
    plog_dir_each(d, survey_log, &s);
    if ((s.has_marked || (s.marks_all && d->n)) && !s.error) {
        s.error = d->env->ops->sync_disk(d->env, d->path, NULL, 0);
    }
    if (s.error) {
        drop(d->env, d->path, PLOG_SYNCING_FILE);
    } else if (!was_syncing) {
        (void)!durable_create(d->env, d->path, PLOG_SYNCING_FILE, SLICE_NULL);
    }
    return !s.error && !s.has_cached_txns;
}

// The mark of the clean stop follows, with a sync of the directory.
void plog_caching_on_clean_stop(struct plog_dir *d)
{
    (void)!plog_small_remove(d->env, d->path, PLOG_SYNCING_FILE);
}

// ---- a log

bool plog_has_cached(const struct plog *log)
{
    return plog_small_find(log->env, log->path, PLOG_CACHED_FILE) != ERR_NOTFOUND;
}

// A killed process may have left the file unsynced, so it gets a byte when it is durable. If it
// cannot be made, the directory loses its file, which also works on a full disk.
void plog_begin_caching(struct plog *log)
{
    struct buf content = {0};
    bool is_durable =
        !plog_small_load(log->env, log->path, PLOG_CACHED_FILE, &content) && content.n;
    buf_fini(&content);
    if (is_durable) {
        return;
    }
    if (durable_create(log->env, log->path, PLOG_CACHED_FILE, SLICE_NULL)) {
        drop(log->env, log->dir->path, PLOG_SYNCING_FILE);
    } else {
        (void)!plog_small_write(log->env, log->path, PLOG_CACHED_FILE, SLICE_LIT("\n"));
    }
}

void plog_end_caching(struct plog *log)
{
    if (!plog_flush(log)) {
        drop(log->env, log->path, PLOG_CACHED_FILE);
    }
}
