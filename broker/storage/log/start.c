// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/log/start.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define MARK ".start-"

static const char *mark_name(char name[PLOG_NAME_MAX], int64_t base)
{
    snprintf(name, PLOG_NAME_MAX, MARK "%" PRId64, base);
    return name;
}

static enum err remove_mark(struct plog *log, int64_t base)
{
    char name[PLOG_NAME_MAX];
    return plog_small_remove(log->env, log->path, mark_name(name, base));
}

void plog_start_mark(struct plog *log)
{
    char name[PLOG_NAME_MAX];
    mark_name(name, plog_first_base(log));
    (void)!plog_small_write(log->env, log->path, name, SLICE_LIT(""));
    log->names_changed = true;
}

enum err plog_start_unmark(struct plog *log)
{
    return remove_mark(log, plog_first_base(log));
}

// ---- recovery

// Returns the highest base with a mark, or -1.
static int64_t find_mark(const struct plog_listing *files)
{
    int64_t marked = -1;
    size_t at = 0;
    for (const char *name; (name = plog_listing_next_other(files, &at));) {
        if (slice_has_prefix(slice_str(name), SLICE_LIT(MARK))) {
            int64_t base = strtoll(name + strlen(MARK), NULL, 10);
            marked = base > marked ? base : marked;
        }
    }
    return marked;
}

// Retention cuts the epochs at the log start offset, but their file is only sure to show that after
// a clean stop.
static bool epochs_show_start(const struct plog *log)
{
    return log->dir->was_clean && !log->entry->recovered && log->epochs.n && !log->epochs.dirty &&
           log->entry->offsets[PLOG_RECOVERY_POINT] >= plog_active(log)->base;
}

// Returns where the log began, or -1. Kafka and earlier releases delete segments and leave the mark
// as it is. They cut the epochs, or remove them all together with the last record.
static int64_t former_start(const struct plog *log, int64_t marked)
{
    bool is_marked = marked >= 0 && (log->epochs.n || log->segments[0].size);
    if (!is_marked && !epochs_show_start(log)) {
        return -1;
    }
    int64_t start = log->entry->offsets[PLOG_LOG_START];
    start = marked > start ? marked : start;
    return log->epochs.n && log->epochs.v[0].start > start ? log->epochs.v[0].start : start;
}

static enum err prepend_segment(struct plog *log, int64_t base)
{
    char name[PLOG_NAME_MAX];
    plog_name_fmt(name, base, PLOG_KIND_LOG, PLOG_STAGE_LIVE);
    enum err e = plog_small_write(log->env, log->path, name, SLICE_LIT(""));
    e = e ? e : log->env->ops->sync_dir(log->env, log->path);
    if (e) {
        return e;
    }
    struct plog_segment s = {.base = base, .first_ms = -1, .latest = {-1, -1}, .orphan = base};
    mem_grow((void **)&log->segments, &log->segments_cap, log->segments_n + 1, sizeof(s));
    memmove(log->segments + 1, log->segments, log->segments_n++ * sizeof(s));
    log->segments[0] = s;
    return ERR_OK;
}

enum err plog_start_recover(struct plog *log, const struct plog_listing *files)
{
    enum err e = ERR_OK;
    int64_t marked = find_mark(files);
    int64_t start = log->segments_n && !log->is_tiered && !log->has_tiered_file
                        ? former_start(log, marked)
                        : -1;
    if (start >= 0 && start < plog_first_base(log)) {
        e = prepend_segment(log, start);
    }
    if (e || (log->segments_n && marked == plog_first_base(log))) {
        return e;
    }
    if (marked >= 0) {
        e = remove_mark(log, marked);
        e = e ? e : log->env->ops->sync_dir(log->env, log->path);
    }
    if (!e && log->segments_n > 1) {
        plog_start_mark(log);
    }
    return e;
}
