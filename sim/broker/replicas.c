// SPDX-License-Identifier: Apache-2.0
//
// Compares the replicas with the truth, by the bytes in their files:
// - Each epoch of a partition has one leader, and the newest leader has all that is committed.
// - Below its high watermark a replica equals the truth. So replicas are equal there, and the
//   offset of a record never changes.
// - Each in-sync replica has all that is committed. So the high watermark never passes one of them,
//   and no acknowledged record is lost while one of them lives. The same holds for eligible ones.
// - A replica that has had committed records, and has lost nothing, does not count as incomplete.
#include <inttypes.h>

#include "base/crc32c.h"
#include "base/mem.h"
#include "broker/server/parts.h"
#include "broker/storage/log/dir.h"
#include "broker/storage/log/incomplete.h"
#include "broker/storage/log/log.h"
#include "sim/broker/pair.h"

bool truth_has_intact(const struct partition *p, unsigned among)
{
    for (int32_t id = 0; id < BROKERS_MAX; id++) {
        if (among & 1U << id && !p->replicas[id].crashed) {
            return true;
        }
    }
    return false;
}

// ---- files --------------------------------------------------------------------------------------

struct slice truth_file(const struct truth *truth, int32_t id, const struct plog *log,
                        size_t segment)
{
    char name[PLOG_NAME_MAX], path[PLOG_PATH_MAX];
    plog_name_fmt(name, log->segments[segment].base, PLOG_KIND_LOG, PLOG_STAGE_LIVE);
    plog_path(path, log->path, name, "");
    return crashdisk_peek(truth->cluster->brokers[id].host->disk, path);
}

uint32_t truth_sum_of_log(const struct truth *truth, const struct partition *p, int32_t id,
                          int64_t from)
{
    const struct plog *log = p->replicas[id].open->log.plog;
    uint32_t sum = 0;
    for (size_t i = 0; i < log->segments_n; i++) {
        struct slice bytes = log->segments[i].size ? truth_file(truth, id, log, i) : SLICE_NULL;
        struct kbatch b;
        for (struct slice rest = bytes; kbatch_next(&rest, &b) == ERR_OK && b.base_offset < from;) {
            bytes = rest;
        }
        sum = bytes.n ? crc32c(sum, bytes) : sum;
    }
    return sum;
}

// Passes over the offsets that a leader has deleted, and over those below `to` that a mirror's
// source had deleted.
static int64_t skip_deleted(const struct partition *p, int64_t at, int64_t to)
{
    at = at > p->start ? at : p->start;
    while (at < to && at < p->end && p->entries[at].base < 0) {
        at++;
    }
    return at;
}

// Compaction removes batches, and records from batches. What a leader has deleted, it cannot
// compare with a returning follower's log, and the follower deletes it next.
static bool is_as_committed(const struct partition *p, const struct replica *r,
                            const struct kbatch *b)
{
    const struct entry *e = &p->entries[b->base_offset];
    if (kbatch_last_offset(b) < p->start) {
        return true;
    }
    int64_t next = skip_deleted(p, r->checked, b->base_offset);
    return e->base == b->base_offset && e->leader_epoch == b->leader_epoch &&
           (e->producer_id == b->producer_id || b->count == 0) &&
           (p->topic->is_compacted || (e->crc == b->crc && b->base_offset <= next));
}

// The watermark of a log that was emptied is at its start, which may be inside a batch.
static bool is_below(const struct partition *p, const struct kbatch *b, int64_t to)
{
    return (to <= p->start ? kbatch_last_offset(b) : b->base_offset) < to;
}

static void compare_file(struct truth *truth, struct partition *p, int32_t id, struct slice file,
                         int64_t to)
{
    struct replica *r = &p->replicas[id];
    struct slice rest = slice_skip(file, r->at);
    struct kbatch b;
    while (kbatch_next(&rest, &b) == ERR_OK && is_below(p, &b, to)) {
        bool follows_gap =
            b.base_offset > p->end && mirrors_may_skip_to(truth->cluster, p, b.base_offset);
        if ((b.base_offset == p->end || follows_gap) && r->open->core.role == KPART_LEADER) {
            truth_commit(truth, p, &b);
        }
        if (b.base_offset >= p->end || !is_as_committed(p, r, &b) || !kbatch_crc_is_valid(&b)) {
            report_fail(&truth->w->report,
                        "%s on broker %d has a batch at %" PRId64
                        " (epoch %d) that was not committed there",
                        p->name, id, b.base_offset, b.leader_epoch);
            return;
        }
        r->checked = kbatch_last_offset(&b) < r->checked ? r->checked : kbatch_last_offset(&b) + 1;
        r->at = file.n - rest.n;
    }
}

static int64_t end_of(struct partition *p, const struct plog *log)
{
    return reversal_is_ahead(p, log) ? p->cut.offset : log->end;
}

// Checks an open replica below the offset `to`. What a leader has beyond the truth is added to it.
static void compare(struct truth *truth, struct partition *p, int32_t id, int64_t to)
{
    struct replica *r = &p->replicas[id];
    const struct plog *log = r->open->log.plog;
    if (!log) {
        return;
    }
    r->end = end_of(p, log);
    r->hole = log->end > r->hole && plog_next_damage(log, 0) >= 0 ? r->hole : 0; // it is repaired
    if (truth->w->opt.tiered && plog_first_base(log) >= r->hole) { // the store has that segment
        r->hole = 0;
    }
    if (r->hole) {
        return;
    }
    if (log->failed && r->open->core.role != KPART_LEADER) { // perhaps within a truncation
        return;
    }
    if (r->cuts != log->cuts || log->end < r->checked || r->dir != log->dir) {
        r->dir = log->dir;
        r->cuts = log->cuts;
        r->checked = r->segment = -1;
    }
    if (r->old_bytes != log->old_bytes) { // compaction may have replaced the file
        r->old_bytes = log->old_bytes;
        r->segment = -1;
    }
    int64_t start = log->start;
    if (truth->w->opt.tiered && !p->topic->is_compacted) {
        gaps_check_log(truth->cluster, p, id, log);
        start = plog_first_base(log) > start ? plog_first_base(log) : start;
    }
    r->checked = r->checked < start ? start : r->checked;
    to = to < r->end ? to : r->end;
    for (size_t i = 0; r->checked < to && i < log->segments_n; i++) {
        if (plog_segment_end(log, i) <= r->checked) {
            continue;
        }
        r->at = r->segment == log->segments[i].base ? r->at : 0;
        r->segment = log->segments[i].base;
        compare_file(truth, p, id, truth_file(truth, id, log, i), to);
    }
    bool trimmed =
        log->start > 0 && !p->topic->internal && strcmp(p->topic->name, topic_names[SCRATCH]) != 0;
    if (trimmed || (skip_deleted(p, r->checked, to) < to && !p->topic->is_compacted)) {
        report_fail(&truth->w->report, "the files of %s on broker %d lack records below %" PRId64,
                    p->name, id, to);
    }
}

// ---- replicas -----------------------------------------------------------------------------------

void truth_check_in_sync(struct truth *truth, struct partition *p)
{
    for (int32_t id = 0; id < BROKERS_MAX && !p->topic->deleted && !p->lost; id++) {
        struct replica *r = &p->replicas[id];
        if (!((p->in_sync | p->eligible) & 1U << id) || r->damaged || r->hole) {
            continue;
        }
        if (r->open) {
            compare(truth, p, id, p->end);
        }
        if (r->end < p->end && reversal_may_empty(truth, p)) {
            continue; // see reversal_on_replica()
        }
        if (r->end < p->end) {
            report_fail(&truth->w->report,
                        "%s is committed below %" PRId64 ", but ends at %" PRId64
                        " on broker %d, which is %s",
                        p->name, p->end, r->end, id,
                        p->in_sync & 1U << id ? "in sync" : "eligible");
        }
        r->intact_to = p->end;
    }
}

bool truth_leads(const struct partition *p, int32_t id)
{
    const struct kreplica *is = p->replicas[id].open;
    return p->leader == id && is && is->core.epoch == p->epoch;
}

// A log that is long enough may end with uncommitted records of an earlier epoch instead.
int64_t truth_committed_end(const struct partition *p, const struct replica *r, int64_t end)
{
    int64_t at = p->end;
    while (at > p->start && r->last_epoch >= 0 && p->entries[at - 1].leader_epoch > r->last_epoch) {
        at--;
    }
    return end < p->end ? end : at;
}

static void check_leader(struct truth *truth, struct partition *p, int32_t id,
                         const struct kpart *core)
{
    for (; p->leaders_n <= (size_t)core->epoch; p->leaders_n++) {
        mem_grow((void **)&p->leaders, &p->leaders_cap, p->leaders_n + 1, sizeof(*p->leaders));
        p->leaders[p->leaders_n] = -1;
    }
    int32_t *leader = &p->leaders[core->epoch];
    if (*leader >= 0 && *leader != id) {
        report_fail(&truth->w->report, "brokers %d and %d lead %s in epoch %d", *leader, id,
                    p->name, core->epoch);
    }
    *leader = id;
    const struct replica *r = &p->replicas[id];
    bool is_ahead = reversal_is_ahead(p, r->open->log.plog);
    int64_t start = is_ahead && core->log.start > r->end ? r->end : core->log.start;
    if (start > p->start) {
        p->start = start;
        mirrors_on_start(truth->cluster, p);
    }
    if (core->epoch < p->epoch || p->topic->deleted) {
        return;
    }
    if (is_ahead && !p->cut.is_pending && !p->lost) {
        report_fail(&truth->w->report, "broker %d leads the mirror %s with records that were cut",
                    id, p->name);
    }
    int64_t end = truth_committed_end(p, r, core->log.end);
    if (r->hole &&
        !kcondition_withholds(&truth->cluster->brokers[id].run.broker->replicas, r->open)) {
        p->serves_holes = true;
        truth_on_loss(truth, p, r->hole - 1);
    } else if (!p->lost && end < p->end) {
        truth_on_loss(truth, p, end);
    }
    p->replaced = r->crashed ? 0 : p->replaced; // it has won a comparison, which ends the ELR
}

// A broker that is killed before it has removed the mark does not know that it was in sync.
static bool has_blank_mark(const struct broker *b, const struct plog *log)
{
    char path[PLOG_PATH_MAX];
    plog_path(path, log->path, PLOG_BLANK_FILE, "");
    return crashdisk_peek(b->host->disk, path).p;
}

// A former leader that was paused may commit records which a follower has fetched and lost since.
// Only then does it show that the follower has not caught up. Whoever leads must still have them.
static void on_late_commit(struct partition *p, int32_t epoch)
{
    for (int32_t id = 0; id < BROKERS_MAX; id++) {
        struct replica *r = &p->replicas[id];
        if (epoch < r->kept_since && r->end < p->end) {
            r->crashed = r->damaged = true;
        }
    }
}

static void check_replica(struct truth *truth, struct partition *p, int32_t id,
                          const struct kreplica *is)
{
    struct replica *r = &p->replicas[id];
    int64_t committed = p->end, end = r->end;
    r->open = is;
    reversal_on_replica(truth, p, id);
    r->end = end_of(p, is->log.plog);
    r->last_epoch = plog_epochs_at(&is->log.plog->epochs, r->end - 1);
    if (is->core.role == KPART_LEADER) {
        check_leader(truth, p, id, &is->core);
    }
    // A broker assumes the worst if an I/O error hides the log's mark, or if the end of a cached
    // log is damaged and no checkpoint says how far it was synced. A checkpoint may also still name
    // records that an earlier crash has lost, if a reversal has made them needless.
    int64_t watermark = plog_checkpointed(is->log.plog, PLOG_HIGH_WATERMARK);
    r->lost_watermark = r->damaged || r->lost_watermark == watermark ? watermark : 0;
    bool may_doubt =
        truth->cluster->brokers[id].host->may_fail || r->lost_watermark > r->end ||
        (truth->cluster->caches && plog_checkpointed(is->log.plog, PLOG_RECOVERY_POINT) < 0);
    may_doubt |= !r->intact_to && !r->damaged; // it may have stopped before it made the log
    r->is_doubted = kreplica_is_incomplete(is) && (r->is_doubted || may_doubt);
    if (kreplica_is_incomplete(is) && r->intact_to && !r->damaged && !r->hole && !p->lost &&
        !p->topic->deleted && !r->is_doubted) {
        report_fail(&truth->w->report,
                    "%s counts as incomplete on broker %d, which has lost nothing", p->name, id);
    }
    // The truth has no elections of a deleted topic. It cannot follow a damaged leader there, and
    // so cannot judge what the followers copy from that leader.
    p->lost |= p->topic->deleted && r->damaged && is->core.role == KPART_LEADER;
    if (p->lost || (p->topic->deleted && r->damaged) || kreplica_is_incomplete(is)) {
        return;
    }
    compare(truth, p, id, is->core.high_watermark);
    // In the same epoch the leader may still count on what the replica had before.
    // The controller doubts it until a state has been written that is younger than its process.
    r->crashed &=
        r->checked < p->end || is->core.epoch <= r->crash_epoch || p->written < truth->born[id];
    r->damaged &= r->crashed;
    // Outside of the ISR and the ELR, its log is what it seems.
    r->is_incomplete &= r->damaged && (p->in_sync | p->eligible) & 1U << id;
    r->is_blank = r->is_blank && (r->is_incomplete || !(p->in_sync & 1U << id) ||
                                  has_blank_mark(&truth->cluster->brokers[id], is->log.plog));
    p->replaced = p->end > committed ? 0 : p->replaced;
    if (p->end > committed && is->core.epoch < p->epoch) {
        on_late_commit(p, is->core.epoch);
    }
    if (p->end > committed || r->end < end) {
        truth_check_in_sync(truth, p);
    }
}

static void on_closed(struct replica *r)
{
    r->open = NULL;
    r->checked = r->segment = -1;
}

void truth_check_broker(struct truth *truth, int32_t id, const struct kbroker *b)
{
    for (struct topic *t = truth->topics; t; t = t->older) {
        const struct ktopic *has = ktopics_get(&b->meta.topics, slice_str(t->name));
        int32_t n = has && truth_topic_of(truth, has->image) == t ? has->replicas_n : 0;
        for (int32_t i = 0; i < t->partitions_n; i++) {
            const struct kreplica *is = i < n ? has->replicas[i] : NULL;
            if (is && is->state == KREPLICA_OPEN && is->log.plog) {
                check_replica(truth, &t->partitions[i], id, is);
            } else {
                on_closed(&t->partitions[i].replicas[id]);
            }
        }
    }
}

// ---- crashes ------------------------------------------------------------------------------------

void truth_on_exit(struct truth *truth, int32_t id)
{
    for (struct topic *t = truth->topics; t; t = t->older) {
        for (int32_t i = 0; i < t->partitions_n; i++) {
            on_closed(&t->partitions[i].replicas[id]);
        }
    }
}

// If the logs of its ISR and of min.insync.replicas are lost, a partition has to wait for the
// operator, who comes only in a drill.
static bool would_wait(const struct truth *truth, const struct partition *p, int32_t id)
{
    unsigned blank = 1U << id;
    for (int32_t other = 0; other < BROKERS_MAX; other++) {
        blank |= p->replicas[other].is_blank ? 1U << other : 0;
    }
    // Without a leader, its last report may still make it the whole ISR.
    return (p->leader < 0 || !(p->in_sync & ~blank)) &&
           __builtin_popcount(blank & p->assigned) >= truth->cluster->ledger.min_insync;
}

// A lost log is no copy even of an empty partition.
static bool has_other_copy(const struct partition *p, int32_t id)
{
    for (int32_t other = 0; other < BROKERS_MAX; other++) {
        const struct replica *r = &p->replicas[other];
        if (other != id && p->assigned & 1U << other && r->intact_to == p->end &&
            (p->end || !r->is_blank)) {
            return true;
        }
    }
    return false;
}

// Kafka's controllers compare no logs, so they keep the promise only for a replica that they have
// dropped. They elect the last leader when nobody is in sync or eligible.
static bool may_be_elected_blindly(const struct truth *truth, const struct partition *p, int32_t id)
{
    return truth->w->kafka && !ledger_may_lose(&truth->cluster->ledger, p->topic->name) &&
           p->assigned & 1U << id && (!p->in_sync || (p->in_sync | p->eligible) & 1U << id);
}

bool truth_allows_loss(struct truth *truth, int32_t id, bool at_once, bool may_empty)
{
    unsigned live = 0;
    for (int32_t other = 0; other < BROKERS_MAX; other++) {
        const struct broker *b = &truth->cluster->brokers[other];
        live |= b->started && b->run.broker->meta.ready ? truth->registered & 1U << other : 0;
    }
    for (const struct topic *t = truth->topics; t; t = t->older) {
        for (int32_t i = 0; i < t->partitions_n && !t->deleted; i++) {
            const struct partition *p = &t->partitions[i];
            bool is_spare =
                at_once ? truth_has_intact(p, p->in_sync & live) : has_other_copy(p, id);
            bool is_needed = p->in_sync & 1U << id || !truth_has_intact(p, p->in_sync);
            bool waits = may_empty && p->assigned & 1U << id && would_wait(truth, p, id);
            if ((is_needed && !is_spare) || waits || may_be_elected_blindly(truth, p, id)) {
                report_line(&truth->w->report, "broker %d keeps its data for %s", id, p->name);
                return false;
            }
        }
    }
    return true;
}

static void note_crash(struct partition *p, int32_t id)
{
    p->replicas[id].crashed = true;
    p->replicas[id].crash_epoch = (p->in_sync | p->eligible) & 1U << id ? p->epoch : -1;
}

void truth_on_damage(struct partition *p, int32_t id, bool is_incomplete)
{
    struct replica *r = &p->replicas[id];
    note_crash(p, id);
    r->damaged = true;
    r->kept_since = p->epoch + 1;
    r->is_incomplete |= is_incomplete;
    r->is_blank |= is_incomplete;
    r->intact_to = r->end = 0;
}

void truth_on_crash(struct truth *truth, int32_t id, bool loses_cache)
{
    for (struct topic *t = truth->topics; t; t = t->older) {
        for (int32_t i = 0; i < t->partitions_n; i++) {
            note_crash(&t->partitions[i], id);
            if (loses_cache && !t->internal) {
                truth_on_damage(&t->partitions[i], id, false);
            }
        }
    }
}
