// SPDX-License-Identifier: Apache-2.0
//
// Retention. Deletes whole segments, oldest first, and only below the high watermark.
// Kafka: UnifiedLog.deleteOldSegments.
#include "broker/log/log.h"

// From so many segments on it is faster to write the checkpoint file than to sync for each.
enum { MANY_SEGMENTS = 4 };

// Counts the segments beyond retention.ms or retention.bytes, or below the log start offset.
static enum err count_old(struct plog *log, struct wall now, size_t *n)
{
    const struct plog_conf *c = &log->conf;
    int64_t spare = (int64_t)(log->old_bytes + plog_active(log)->size) - c->retention_bytes;
    for (*n = 0; *n < log->segments_n; ++*n) {
        struct plog_segment *s = &log->segments[*n];
        int64_t end = plog_segment_end(log, *n);
        if (end > log->high_watermark || (*n + 1 == log->segments_n && s->size == 0)) {
            break;
        }
        bool old = *n + 1 < log->segments_n && end <= log->start;
        if (!old && c->cleanup_delete && c->retention_ms >= 0) {
            int64_t ms;
            enum err e = plog_segment_time(s, log->env, log->path, &ms);
            if (e) {
                return e;
            }
            old = now.ms - ms > c->retention_ms;
        }
        if (!old && c->cleanup_delete && c->retention_bytes >= 0) {
            old = spare >= (int64_t)s->size;
        }
        if (!old) {
            break;
        }
        spare -= (int64_t)s->size;
    }
    return ERR_OK;
}

enum err plog_apply_retention(struct plog *log, struct wall now)
{
    if (log->failed) {
        return ERR_IO;
    }
    log->producers.now_ms = now.ms;
    plog_producers_expire(&log->producers, log->conf.producer_expiration_ms);
    if (log->compaction) {
        return ERR_OK; // a deletion would abort the compaction
    }
    size_t n;
    enum err e = count_old(log, now, &n);
    if (e || n == 0) {
        return e;
    }
    if (n == log->segments_n) {
        e = plog_roll(log);
        if (e == ERR_NOSPACE) { // deleting the other segments may free space
            e = ERR_OK;
            n--;
        }
    }
    if (e) {
        return e;
    }
    // On a full disk the checkpoint cannot be written, and the segments are deleted one by one.
    int64_t start = log->segments[n].base > log->start ? log->segments[n].base : log->start;
    if (n >= MANY_SEGMENTS && plog_dir_set_start(log->dir, log->entry, start) == ERR_OK) {
        log->start = start;
    }
    e = plog_remove_segments(log, 0, n);
    log->start = log->start < plog_first_base(log) ? plog_first_base(log) : log->start;
    plog_publish(log);
    plog_epochs_cut(&log->epochs, log->start, log->end);
    return e;
}
