// SPDX-License-Identifier: Apache-2.0
//
// The gap between the start of a log and its first local segment, and the checks of tiers.h for it.
#include <inttypes.h>

#include "broker/server/parts.h"
#include "broker/storage/log/log.h"
#include "sim/broker/pair.h"

static void check_gap(struct cluster *c, const struct partition *p, int32_t id)
{
    const struct replica *r = &p->replicas[id];
    int64_t end = copies_end(&c->tiers, p, p->trimmed);
    bool may_lack = c->truth.has_dropped && strcmp(p->topic->name, topic_names[SCRATCH]) == 0;
    if (end < r->local_start && !p->topic->deleted && !may_lack) {
        report_fail(&c->w->report,
                    "%s starts at %" PRId64 ", and on the disk of broker %d at %" PRId64
                    ", but the store has no recorded and whole copy of offset %" PRId64,
                    p->name, p->trimmed, id, r->local_start, end);
    }
}

void gaps_check_all(struct cluster *c, const struct partition *p)
{
    for (int32_t id = 0; id < BROKERS_MAX; id++) {
        if (p->assigned & 1U << id && !p->replicas[id].damaged) {
            check_gap(c, p, id);
        }
    }
}

static void check_epochs(struct cluster *c, const struct partition *p, int32_t id,
                         const struct plog *log)
{
    for (int64_t at = p->trimmed; at < plog_first_base(log) && at < p->end; at++) {
        if (p->entries[at].base >= 0 &&
            plog_epochs_at(&log->epochs, at) != p->entries[at].leader_epoch) {
            report_fail(&c->w->report, "offset %" PRId64 " of %s has epoch %d, but %d on broker %d",
                        at, p->name, p->entries[at].leader_epoch, plog_epochs_at(&log->epochs, at),
                        id);
            return;
        }
    }
}

static void check_transactions(struct cluster *c, const struct partition *p, int32_t id,
                               const struct plog *log)
{
    int64_t local_start = plog_first_base(log);
    if (!log->end || log->end > p->end ||
        plog_epochs_at(&log->epochs, log->end - 1) != p->entries[log->end - 1].leader_epoch) {
        return; // its last records are not the committed ones
    }
    for (int64_t at = p->trimmed; at < local_start; at++) {
        const struct entry *e = &p->entries[at];
        const struct plog_producer *x = plog_producers_find(&log->producers, e->producer_id);
        bool is_open = e->fate == FATE_OPEN || e->marker >= log->end;
        if (e->sent && is_open != (x && x->txn_start >= 0 && x->txn_start <= at)) {
            report_fail(&c->w->report,
                        "the transaction at %" PRId64 " of %s is %s at %" PRId64
                        ", but not on broker %d",
                        at, p->name, is_open ? "open" : "over", log->end, id);
            return;
        }
    }
}

// ---- the start of a log

int64_t gaps_latest_wall_ms(struct cluster *c)
{
    struct tiers *t = &c->tiers;
    for (int32_t id = 0; id < c->brokers_n; id++) {
        int64_t ms = c->brokers[id].host->clock.wall_offset_ms;
        t->clock_ahead_ms = ms > t->clock_ahead_ms ? ms : t->clock_ahead_ms;
    }
    return CLOCK_EPOCH_MS + c->w->now_ns / SIM_MS + t->clock_ahead_ms;
}

// Retention by size also counts what is not committed, so those segments count in full.
static int64_t bytes_from(const struct partition *p, const struct plog *log, int64_t from)
{
    int64_t bytes = 0;
    for (int64_t at = from; at < p->end; at++) {
        bytes += p->entries[at].base == at ? p->entries[at].size : 0;
    }
    for (size_t i = 0; i < log->segments_n; i++) {
        bytes += plog_segment_end(log, i) > p->end ? (int64_t)log->segments[i].size : 0;
    }
    return bytes;
}

static void check_start(struct cluster *c, struct partition *p, int32_t id, const struct plog *log)
{
    const struct tiers *t = &c->tiers;
    int64_t now_ms = gaps_latest_wall_ms(c);
    bool is_scratch = strcmp(p->topic->name, topic_names[SCRATCH]) == 0;
    for (; p->trimmed < log->start && is_scratch; p->trimmed++) {
        int64_t at = p->trimmed;
        bool is_due = at >= p->end || // and so it is no loss
                      (p->index == 0 && at < c->truth.asked_start) || c->truth.has_dropped ||
                      at < mirrors_other_start(c, p) ||
                      (t->retention_ms >= 0 && p->entries[at].ms + t->retention_ms <= now_ms) ||
                      (t->retention_bytes >= 0 && bytes_from(p, log, at + 1) >= t->retention_bytes);
        if (!is_due && !p->topic->deleted) {
            report_fail(&c->w->report,
                        "%s starts at %" PRId64 " on broker %d, but offset %" PRId64
                        " has not expired, and nobody has asked to delete it",
                        p->name, log->start, id, at);
            return;
        }
    }
}

void gaps_check_log(struct cluster *c, struct partition *p, int32_t id, const struct plog *log)
{
    struct replica *r = &p->replicas[id];
    if (!tiers_follow_truth(c, p)) {
        return;
    }
    check_start(c, p, id, log);
    if (r->checked < 0 || r->local_start != plog_first_base(log)) {
        r->local_start = plog_first_base(log);
        check_gap(c, p, id);
        if (!p->topic->deleted && !c->w->report.failed) {
            check_epochs(c, p, id, log);
            check_transactions(c, p, id, log);
        }
    }
}

// ---- at rest

static bool replica_is_at_rest(const struct cluster *c, const struct partition *p, int32_t id,
                               struct buf *why)
{
    const struct ktopic *topic =
        ktopics_get(&c->brokers[id].run.broker->meta.topics, slice_str(p->topic->name));
    const struct plog *log = p->replicas[id].open->log.plog;
    int64_t copied = copies_end(&c->tiers, p, log->start);
    int64_t kept_bytes = (int64_t)(log->old_bytes + plog_active(log)->size - log->segments[0].size);
    bool copies = topic->conf.remote && !topic->conf.remote_copy_off;
    // An open transaction delays the copies, and health.c judges that.
    // As without tiers, a crash may undo a DeleteRecords within the segments on the disk.
    if (log->start < p->recorded_start && log->start < plog_first_base(log)) {
        buf_fmt(why, "the deleted records of %s below %" PRId64 " are back on broker %d", p->name,
                p->recorded_start, id);
    } else if (copies && id == p->leader && copied < plog_active(log)->base &&
               p->stable >= plog_active(log)->base) {
        buf_fmt(why, "%s is not copied from %" PRId64 " on", p->name, copied);
    } else if (copies && log->segments_n > 1 && log->segments[1].base <= copied &&
               kept_bytes > topic->conf.local_retention_bytes) {
        buf_fmt(why, "broker %d keeps the copied segment %" PRId64 " of %s", id,
                log->segments[0].base, p->name);
    }
    return why->n == 0;
}

bool gaps_are_at_rest(const struct cluster *c, struct buf *why)
{
    for (const struct topic *t = c->truth.topics; t; t = t->older) {
        for (int32_t i = 0; t->exists && !t->is_compacted && i < t->partitions_n; i++) {
            for (int32_t id = 0; id < BROKERS_MAX; id++) {
                if (t->partitions[i].replicas[id].open &&
                    tiers_follow_truth(c, &t->partitions[i]) &&
                    !replica_is_at_rest(c, &t->partitions[i], id, why)) {
                    return false;
                }
            }
        }
    }
    return true;
}
