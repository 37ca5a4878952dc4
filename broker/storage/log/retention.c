// SPDX-License-Identifier: Apache-2.0
//
// Retention. Deletes whole segments, oldest first, and only below the high watermark.
// Kafka: UnifiedLog.deleteOldSegments.
#include "broker/storage/log/expired.h"
#include "broker/storage/log/log.h"

// Counts the segments beyond retention.ms or retention.bytes, or below the log start offset.
static enum err count_old(struct plog *log, struct wall now, bool is_full, size_t *n)
{
    const struct plog_conf *c = &log->conf;
    int64_t spare = (int64_t)(log->old_bytes + plog_active(log)->size) - c->retention_bytes;
    for (*n = 0; *n < log->segments_n; ++*n) {
        struct plog_segment *s = &log->segments[*n];
        int64_t end = plog_segment_end(log, *n);
        if (end > log->high_watermark || (*n + 1 == log->segments_n && s->size == 0)) {
            break;
        }
        bool old = (is_full || *n + 1 < log->segments_n) && end <= log->start;
        if (!old && c->cleanup_delete && c->retention_ms >= 0) {
            // An empty file that stands for lost segments is younger than their records were.
            bool goes_with_next = s->size == 0 && s[1].size > 0;
            int64_t ms;
            enum err e = plog_segment_time(s + goes_with_next, log->env, log->path, &ms);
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

void plog_expire_producers(struct plog *log, struct wall now)
{
    log->producers.now_ms = now.ms;
    plog_producers_expire(&log->producers, log->conf.producer_expiration_ms);
}

static enum err remove_oldest(struct plog *log, size_t n)
{
    enum err e = plog_expire_segments(log, n);
    return e ? e : plog_expired_finish(log);
}

// A roll writes the indexes and the producers, for which a full disk has no space. A segment that
// is deleted at once needs no indexes, and the producers fit afterwards. Recovery rebuilds both if
// a crash comes before the deletion.
static enum err remove_all_without_roll(struct plog *log)
{
    size_t n = log->segments_n;
    enum err e = plog_add_segment(log, log->end);
    if (e) { // deleting the other segments may free an inode
        return e == ERR_NOSPACE ? remove_oldest(log, n - 1) : e;
    }
    log->unindexed_aborts.n = 0;
    e = remove_oldest(log, n);
    return e ? plog_fail(log, e, "a deletion") : plog_write_snapshot(log, log->end);
}

static enum err apply(struct plog *log, struct wall now, bool is_full)
{
    if (log->failed) {
        return ERR_IO;
    }
    plog_expire_producers(log, now);
    if (log->compaction) {
        return ERR_OK; // a deletion would abort the compaction
    }
    if (log->expired.n) {
        return ERR_OK;
    }
    if (log->start < plog_first_base(log)) {
        return ERR_OK; // the oldest records are in the bucket, and the leader expires those
    }
    size_t n;
    enum err e = plog_forget_tiers(log);
    e = e ? e : count_old(log, now, is_full, &n);
    if (e || n == 0) {
        return e;
    }
    e = n == log->segments_n ? plog_roll(log) : ERR_OK;
    return e == ERR_NOSPACE ? remove_all_without_roll(log) : e ? e : plog_expire_segments(log, n);
}

enum err plog_apply_retention(struct plog *log, struct wall now)
{
    return apply(log, now, false);
}

enum err plog_make_room(struct plog *log, struct wall now)
{
    return apply(log, now, true);
}
