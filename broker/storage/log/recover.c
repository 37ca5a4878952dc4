// SPDX-License-Identifier: Apache-2.0
//
// Log recovery. After a clean stop the log ends at the recovery point, and the last segment is
// looked at from its last index entry on. In all other cases the segments from the recovery point
// on are walked: the batches below it were synced, and only their headers are read; of the others
// the checksums are compared. verify.c checks older segments.
//
// Damage above the recovery point after a crash is the work of a power cut. It ends the log, for
// nothing behind it was acknowledged as durable. Any other damage leaves later segments in the log,
// and is reported. Only the torn end of a single write is deleted; all else is kept aside.
#include <inttypes.h>

#include "broker/storage/files/listing.h"
#include "broker/storage/log/aside.h"
#include "broker/storage/log/incomplete.h"
#include "broker/storage/log/remove.h"
#include "broker/storage/log/start.h"
#include "broker/storage/log/swap.h"
#include "broker/storage/log/txnindex.h"
#include "broker/storage/log/verify.h"

// Kafka's compaction leaves gaps between segments, and so does a power cut. This broker's
// compaction does not. This file records that the segments above the recovery point of a compacted
// log were ended by this broker. It exists from the first roll until the log is closed cleanly.
#define ROLLED_FILE ".rolled"

enum { TXNINDEX_ENTRY = 34 };

static void reset_segment(struct plog_segment *s)
{
    buf_clear(&s->index);
    buf_clear(&s->times);
    s->first_ms = -1;
    s->latest = (struct plog_time){-1, -1};
    s->latest_known = true;
    s->times_damaged = false;
    s->unindexed = 0;
    s->ticket = 0;
}

enum err plog_rebuild(struct plog *log, struct plog_segment *s, int64_t check_from, uint64_t *good,
                      int64_t *next)
{
    struct plog_walk w;
    plog_walk_init(&w, s->file, 0, s->size, false);
    reset_segment(s);
    *next = s->base;
    int64_t limit = s == plog_active(log) ? PLOG_OFFSET_MAX : s[1].base;
    enum err e;
    struct kbatch b;
    while (!(e = plog_walk_peek(&w, false, &b))) {
        if (!plog_batch_follows(&b, w.at, *next, limit)) {
            e = ERR_CORRUPT;
            break;
        }
        if (kbatch_last_offset(&b) >= check_from) {
            e = plog_walk_peek(&w, true, &b);
            e = e || kbatch_crc_is_valid(&b) ? e : ERR_CORRUPT;
            if (e) {
                break;
            }
        }
        plog_segment_note(s, &b, w.at, log->conf.index_interval_bytes);
        if (b.leader_epoch > plog_epochs_latest(&log->epochs)) {
            plog_epochs_assign(&log->epochs, b.leader_epoch, b.base_offset);
        }
        *next = kbatch_last_offset(&b) + 1;
        plog_walk_skip(&w, &b);
    }
    *good = w.at;
    plog_walk_fini(&w);
    return e == ERR_NOTFOUND ? ERR_OK : e;
}

// ---- after a clean stop

// Resumes the last segment without a full check if it is as a clean stop has left it.
static enum err trust(struct plog *log, bool *trusted)
{
    struct plog_segment *s = plog_active(log);
    struct plog_tail t;
    enum err e = plog_segment_open(s, log->env, log->path, false);
    e = e ? e : plog_segment_resume(s, log->env, log->path, &t);
    *trusted = !e && t.next == log->entry->offsets[PLOG_RECOVERY_POINT] && !s->aborts_damaged &&
               t.leader_epoch <= plog_epochs_latest(&log->epochs);
    if (*trusted) {
        log->end = t.next;
    } else {
        plog_segment_retire(s);
    }
    return plog_walk_is_damage(e) ? ERR_OK : e;
}

// ---- after a crash

enum err plog_prepare_roll(struct plog *log)
{
    enum err e = ERR_OK;
    if (!log->is_checkpointed && plog_checkpointed(log, PLOG_RECOVERY_POINT) < 0) {
        e = plog_dir_checkpoint(log->dir);
    }
    log->is_checkpointed = !e;
    if (!e && log->segments_n == 1) {
        plog_start_mark(log);
    }
    if (!e && log->conf.cleanup_compact && !log->rolled) {
        e = plog_small_write(log->env, log->path, ROLLED_FILE, SLICE_LIT(""));
        e = e ? e : log->env->ops->sync_dir(log->env, log->path);
        log->rolled = !e;
    }
    return e;
}

enum err plog_forget_rolls(struct plog *log)
{
    return log->rolled ? plog_small_remove(log->env, log->path, ROLLED_FILE) : ERR_OK;
}

// Whether a power cut can have taken the records from this offset on. Without a recovery point the
// folder was moved here or the checkpoint file is lost, and nothing is known.
static bool was_unsynced(const struct plog *log, int64_t offset)
{
    int64_t recovery = log->entry->offsets[PLOG_RECOVERY_POINT];
    return !log->dir->was_clean && recovery >= 0 && offset >= recovery;
}

// Ends the last segment, and so the log, at position `good`.
static enum err end_log(struct plog *log, uint64_t good)
{
    struct plog_segment *s = plog_active(log);
    if (good == s->size) {
        return ERR_OK;
    }
    bool torn = false, unsynced = was_unsynced(log, log->end);
    enum err e = plog_remove_bytes(log, s, good, log->end, &torn);
    if (e) {
        return e;
    }
    if (!torn && !unsynced) {
        plog_note_damage(log, log->end, log->end + 1);
    }
    if (!torn) {
        plog_note_lost_tail(log, log->end + 1);
    }
    log_warn(&log->env->log, "%s: a batch is %s at offset %" PRId64 ": the log ends there",
             log->path, torn ? "cut" : "damaged", log->end);
    return ERR_OK;
}

// Returns the offset after the last batch that can be read in the segments after segment i.
static int64_t find_later_end(struct plog *log, size_t i)
{
    int64_t end = 0;
    for (size_t k = log->segments_n - 1; k > i && !end; k--) {
        const struct plog_segment *s = &log->segments[k];
        struct plog_file *f;
        if (plog_segment_file(s, log->env, log->path, &f)) {
            continue;
        }
        struct plog_walk w;
        struct kbatch b;
        plog_walk_init(&w, f, 0, s->size, false);
        for (; !plog_walk_peek(&w, true, &b) && kbatch_crc_is_valid(&b); plog_walk_skip(&w, &b)) {
            if (!plog_batch_follows(&b, w.at, end ? end : s->base, PLOG_OFFSET_MAX)) {
                break;
            }
            end = kbatch_last_offset(&b) + 1;
        }
        plog_walk_fini(&w);
        plog_file_drop(&f);
    }
    return end;
}

static enum err check_segment(struct plog *log, size_t i, int64_t recovery)
{
    struct plog_segment *s = &log->segments[i];
    uint64_t size = s->size, good;
    enum err e = plog_segment_open(s, log->env, log->path, false);
    e = e ? e : plog_rebuild(log, s, recovery, &good, &log->end);
    if (e && !plog_walk_is_damage(e)) {
        return e;
    }
    s->size = size;
    if (s == plog_active(log)) {
        return end_log(log, good);
    }
    if (plog_gap_is_explained(log, i, log->end) || !was_unsynced(log, s[1].base - 1)) {
        return plog_keep_rebuilt(log, i, good, log->end);
    }
    // Kafka may have compacted the segment just before its crash. And after a truncation, the
    // records that were not synced may have followed a gap.
    bool may_be_compacted = good == size && log->conf.cleanup_compact;
    if (!was_unsynced(log, log->end) || (may_be_compacted && !log->rolled)) {
        if (may_be_compacted) {
            plog_report_hole(log, i, log->end); // plog_keep_rebuilt() reports any other
        }
        return plog_keep_rebuilt(log, i, good, log->end);
    }
    log_warn(&log->env->log,
             "%s: records that were not synced are lost from offset %" PRId64
             " on: the log ends there",
             log->path, log->end);
    struct kremoval r = plog_removal(log, KREMOVAL_AFTER_GAP, s[1].base);
    plog_note_lost_tail(log, plog_active(log)->base);
    plog_note_lost_tail(log, find_later_end(log, i));
    e = plog_remove(log, &r);
    return e ? e : end_log(log, good);
}

// ---- after any stop

static void note_file(struct plog_segment *s, const struct plog_listed *f)
{
    s->found |= 1u << f->name.kind;
    s->aborts_damaged |= f->name.kind == PLOG_KIND_TXNINDEX && f->size % TXNINDEX_ENTRY != 0;
}

// Builds the list of segments from the folder, and removes indexes whose segment is gone.
static enum err find_segments(struct plog *log, const struct plog_listing *l)
{
    enum err e = ERR_OK;
    for (size_t i = 0; i < l->n && !e; i++) {
        const struct plog_name *n = &l->v[i].name;
        if (n->kind == PLOG_KIND_LOG) {
            struct plog_segment s = {.base = n->offset,
                                     .size = l->v[i].size,
                                     .first_ms = -1,
                                     .latest = {-1, -1},
                                     .orphan = -1};
            mem_grow((void **)&log->segments, &log->segments_cap, log->segments_n + 1, sizeof(s));
            log->segments[log->segments_n++] = s;
        } else if (n->kind == PLOG_KIND_SNAPSHOT) {
            continue;
        } else if (log->segments_n && plog_active(log)->base == n->offset) {
            note_file(plog_active(log), &l->v[i]);
        } else {
            e = plog_listed_remove(log->env, log->path, n);
            if (log->segments_n) {
                plog_active(log)->orphan = n->offset;
            }
        }
    }
    for (size_t i = 0; i + 1 < log->segments_n; i++) {
        log->old_bytes += log->segments[i].size;
    }
    return e;
}

static enum err load_epochs(struct plog *log)
{
    struct buf text = {0};
    enum err e = plog_small_load(log->env, log->path, PLOG_EPOCHS_FILE, &text);
    // Kafka creates the file empty.
    if (!e && text.n && plog_epochs_parse(&log->epochs, buf_slice(&text))) {
        log_warn(&log->env->log,
                 "%s/" PLOG_EPOCHS_FILE " is damaged: what it holds is taken from "
                 "the records where they have it",
                 log->path);
    }
    buf_fini(&text);
    return e == ERR_NOTFOUND ? ERR_OK : e;
}

// The first segment that is not known to be complete and synced, or else the last one.
static size_t first_unsynced(const struct plog *log, int64_t recovery)
{
    // After a crash, one that ends at the recovery point may have got its indexes after that.
    int64_t sure_below = log->dir->was_clean ? recovery + 1 : recovery;
    size_t i = log->segments_n - 1;
    while (i > 0 && log->segments[i].base >= sure_below) {
        i--;
    }
    return i;
}

// Finds the end of the log. *rebuilt: the base of the first segment that was walked for that.
static enum err check_all(struct plog *log, const struct plog_listing *files, int64_t recovery,
                          int64_t *rebuilt)
{
    size_t first = first_unsynced(log, recovery);
    if (!log->dir->was_clean) { // what came later is in the batches
        int64_t on_disk = log->is_tiered ? plog_first_base(log) : 0;
        plog_epochs_cut(&log->epochs, 0, recovery > on_disk ? recovery : on_disk);
    }
    bool trusted = false;
    enum err e = plog_verify(log, first);
    if (!e && log->dir->was_clean && first + 1 == log->segments_n) {
        e = trust(log, &trusted);
    }
    log->clean_end = trusted ? log->end : -1;
    *rebuilt = trusted ? INT64_MAX : log->segments[first].base;
    log->rolled = !trusted && plog_listing_has_other(files, ROLLED_FILE);
    for (size_t i = first; i < log->segments_n && !e && !trusted; i++) {
        e = check_segment(log, i, recovery);
    }
    return e;
}

// Whether the log ends below what was synced. While it is being reset, the recovery point may be as
// high as the new log start offset.
static bool has_lost_its_end(const struct plog *log, int64_t recovery)
{
    return recovery > log->end && recovery > log->entry->offsets[PLOG_LOG_START];
}

// Once the recovery point is lowered, the loss of synced records would look like a power cut.
static void note_end(struct plog *log, int64_t recovery)
{
    bool lost = has_lost_its_end(log, recovery);
    log->was_unsynced = !lost && was_unsynced(log, log->end);
    if (lost && log->entry->offsets[PLOG_HIGH_WATERMARK] > log->end) {
        plog_mark(log);
    }
}

// Without a checkpoint, the start of a tiered log had better be too low: objects below it are
// deleted. Kafka leaves no file that marks such a log, but its epochs also reach back to the start.
static int64_t start_of(const struct plog *log)
{
    int64_t saved = log->entry->offsets[PLOG_LOG_START], base = plog_first_base(log);
    if (log->is_tiered && saved >= 0) {
        return saved;
    }
    if (log->is_tiered && log->epochs.n && log->epochs.v[0].start < base) {
        return log->epochs.v[0].start;
    }
    if (log->is_tiered && log->has_tiered_file) {
        return 0;
    }
    return saved > base ? saved : base;
}

// Restores the log start offset and the high watermark from the checkpoints, within the log.
static enum err restore_offsets(struct plog *log, int64_t recovery)
{
    const _Atomic int64_t *offsets = log->entry->offsets;
    bool lost = has_lost_its_end(log, recovery);
    enum err e = ERR_OK;
    log->start = plog_first_base(log);
    if (offsets[PLOG_LOG_START] > log->end) { // the log ends below its start offset
        struct kremoval r = plog_removal(log, KREMOVAL_BELOW_START, offsets[PLOG_LOG_START]);
        r.bound = recovery;
        e = plog_remove(log, &r);
    } else {
        log->start = start_of(log);
        // After a crash the file of epochs may be outdated, and an empty log has no batch that
        // corrects it. A leader would take an old epoch for a sign that the log diverges.
        bool is_empty = log->start == log->end && plog_first_base(log) == log->end;
        plog_epochs_cut(&log->epochs, log->start, is_empty && !log->dir->was_clean ? 0 : log->end);
        plog_set_high_watermark(log, offsets[PLOG_HIGH_WATERMARK]);
    }
    if (lost) {
        log_error(&log->env->log,
                  "%s: offsets %" PRId64 " to %" PRId64 " are missing at the end of the log",
                  log->path, log->end, recovery - 1);
        plog_note_damage(log, log->end, recovery);
        plog_note_lost_tail(log, recovery);
    }
    plog_note_lost_tail(log, offsets[PLOG_HIGH_WATERMARK]);
    return e;
}

// A gap that was kept above the recovery point would look like the work of a power cut after the
// next crash. So the recovery point moves behind it at once.
static enum err settle_gaps(struct plog *log, int64_t rebuilt)
{
    bool has_unreported_gaps = log->conf.cleanup_compact && !was_unsynced(log, INT64_MAX);
    if (rebuilt >= plog_active(log)->base || !(log->damaged_to || has_unreported_gaps)) {
        return ERR_OK;
    }
    _Atomic int64_t *recovery = &log->entry->offsets[PLOG_RECOVERY_POINT];
    enum err e = plog_flush(log);
    if (!e && *recovery >= 0) {
        *recovery = log->recovery_point;
        e = plog_dir_checkpoint(log->dir);
    }
    return e == ERR_NOSPACE ? ERR_OK : e;
}

enum err plog_recover(struct plog *log, struct plog_listing *files, struct wall now)
{
    log->names_changed = true;
    plog_recover_tiers(log, files);
    plog_find_unclean_copies(log, files);
    enum err e = plog_finish_swaps(log, files);
    e = e ? e : find_segments(log, files);
    e = e || !plog_listing_has_other(files, PLOG_EPOCHS_FILE) ? e : load_epochs(log);
    log->lost_tail.epoch = plog_epochs_latest(&log->epochs);
    e = e ? e : plog_start_recover(log, files);
    if (e) {
        return e;
    }
    const _Atomic int64_t *offsets = log->entry->offsets;
    int64_t recovery = offsets[PLOG_RECOVERY_POINT] > 0 ? offsets[PLOG_RECOVERY_POINT] : 0;
    if (log->segments_n == 0) {
        log->end = offsets[PLOG_LOG_START] > 0 ? offsets[PLOG_LOG_START] : 0;
        note_end(log, recovery);
        e = plog_lower_recovery(log->dir, log->entry, 0);
        e = e ? e : plog_add_segment(log, log->end);
    }
    int64_t rebuilt = INT64_MAX;
    e = e ? e : check_all(log, files, recovery, &rebuilt);
    if (!e) {
        note_end(log, recovery);
    }
    // The checkpoints must not cover records that were lost.
    if (!e && offsets[PLOG_FIRST_DIRTY] > log->end) {
        e = plog_lower_first_dirty(log->dir, log->entry, -1);
    }
    e = e ? e : plog_lower_recovery(log->dir, log->entry, log->end);
    log->recovery_point = recovery < log->end ? recovery : log->end;
    e = e ? e : restore_offsets(log, recovery);
    if (!e) {
        plog_save_lost_tail(log, plog_listing_has_other(files, PLOG_LOST_TAIL_FILE));
    }
    // In any other log, the steps above may have changed snapshots and transaction indexes.
    bool is_bare = files->n == 0 || (files->n == 1 && files->v[0].name.kind == PLOG_KIND_LOG);
    e = e ? e : plog_load_producers(log, is_bare ? files : NULL, rebuilt, now);
    return e ? e : settle_gaps(log, rebuilt);
}
