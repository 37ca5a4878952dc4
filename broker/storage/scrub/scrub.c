// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/scrub/scrub.h"

#include "base/mem.h"
#include "broker/storage/batch/old_format.h"
#include "broker/storage/log/aside.h"
#include "broker/storage/log/losses.h"
#include "broker/storage/log/remove.h"
#include "broker/storage/log/txnindex.h"
#include "broker/storage/scrub/excerpt.h"

enum {
    WRITE_AT = 1024 * 1024,    // output is gathered up to here
    WRAPPED_MAX = 4 * WRITE_AT // damaged bytes that stay in the segment, for one hole
};

// ---- the verification

bool plog_scrub_begin(struct plog *log, int64_t offset, struct plog_scrub *s)
{
    *s = (struct plog_scrub){0};
    offset = offset > plog_local_start(log) ? offset : plog_local_start(log);
    if (offset >= log->end || log->failed) {
        return false;
    }
    size_t i = plog_segment_of(log, offset);
    struct plog_segment *g = &log->segments[i];
    g->ticket = g->ticket ? g->ticket : ++log->tickets;
    *s = (struct plog_scrub){.path = mem_strdup(log->path),
                             .ticket = g->ticket,
                             .start = log->start,
                             .high_watermark = log->high_watermark,
                             .index_interval_bytes = log->conf.index_interval_bytes,
                             .is_active = g == plog_active(log),
                             .is_compacted = plog_may_be_compacted(log, g->base),
                             .is_cleaned = g->base < log->entry->offsets[PLOG_FIRST_DIRTY]};
    plog_sieve_init(&s->sieve, log, i);
    s->err = s->sieve.err;
    return true;
}

static void load_indexes(struct plog_scrub *s)
{
    plog_indexes_fini(&s->indexes);
    s->err = plog_indexes_init(&s->indexes, s->sieve.env, s->path, s->sieve.base);
    // Without a snapshot, the transaction index cannot be checked.
    s->indexes.has_bad_snapshot |= !s->indexes.is_exact && s->indexes.aborts.n && !s->is_cleaned;
    s->indexes.is_exact &= !s->is_cleaned;
    s->has_begun = true;
}

// Compaction makes replicas differ, so they are compared only after its last trace.
static void note_verified(struct plog_scrub *s, const struct kbatch *b)
{
    int64_t expected = s->indexes.next;
    plog_indexes_note(&s->indexes, b, s->sieve.at - b->bytes.n);
    s->intact_bytes += (int64_t)b->bytes.n;
    if (s->is_compacted && plog_shows_compaction(b, expected)) {
        s->compared = (struct plog_hole){0};
        s->digest = 0;
    } else if (b->base_offset >= s->start && s->sieve.next <= s->high_watermark) {
        s->compared.from = s->compared.to ? s->compared.from : b->base_offset;
        s->compared.to = s->sieve.next;
        s->digest += plog_digest(b);
    }
}

// The files of an active segment's offset and time indexes are not in use.
static bool indexes_are_right(struct plog_scrub *s)
{
    return s->is_active ? plog_indexes_aborts_are_right(&s->indexes, true)
                        : plog_indexes_are_right(&s->indexes);
}

bool plog_scrub_verify(struct plog_scrub *s, size_t bytes, bool bypasses_cache)
{
    if (!s->has_begun && !s->err) {
        load_indexes(s);
        if (bypasses_cache) {
            plog_sieve_bypass_cache(&s->sieve);
        }
    }
    for (uint64_t stop = s->sieve.at + bytes; !s->err && s->sieve.at < stop;) {
        struct kbatch b;
        struct plog_hole hole;
        enum plog_sifted found = plog_sieve_next(&s->sieve, &b, &hole);
        if (found == PLOG_SIFTED_BATCH) {
            note_verified(s, &b);
        } else if (found == PLOG_SIFTED_HOLE) {
            plog_holes_add(&s->holes, hole.from, hole.to);
        } else if (found == PLOG_SIFTED_END) {
            if (!indexes_are_right(s)) {
                plog_sieve_note(&s->sieve, "an index is damaged");
            }
            return false;
        }
    }
    return !s->err;
}

// Returns the segment, or NULL after an error.
static struct plog_segment *find_segment(struct plog *log, struct plog_scrub *s)
{
    struct plog_segment *g = &log->segments[plog_segment_of(log, s->sieve.base)];
    if (!s->err && (log->failed || g->ticket != s->ticket)) {
        s->err = ERR_NOTFOUND;
    }
    return s->err ? NULL : g;
}

static void note_holes(struct plog *log, const struct plog_scrub *s, const struct plog_holes *h)
{
    plog_holes_remove(&log->holes, s->sieve.base, s->sieve.end);
    for (size_t i = 0; i < h->n; i++) {
        plog_holes_add(&log->holes, h->v[i].from, h->v[i].to);
    }
}

// Earlier segments are verified first, so the range of the damage shrinks from its start.
static void note_whole(struct plog *log, const struct plog_scrub *s)
{
    int64_t start = plog_local_start(log), end = s->sieve.end;
    int64_t from = log->damaged_from > start ? log->damaged_from : start;
    plog_holes_remove(&log->holes, s->sieve.base, end);
    if (from >= s->sieve.base && from < end && from < log->damaged_to) {
        bool is_last = log->damaged_to <= end;
        log->damaged_from = is_last ? 0 : end;
        log->damaged_to = is_last ? 0 : log->damaged_to;
    }
}

// Only a closed segment can be swapped. It may have grown since its verification.
static enum err begin_repair(struct plog *log, struct plog_scrub *s, size_t i)
{
    if (log->compaction || log->is_repaired) {
        return ERR_BUSY;
    }
    enum err e = i + 1 == log->segments_n ? plog_roll(log) : ERR_OK;
    if (e) {
        return e;
    }
    struct plog_sieve old = s->sieve;
    plog_sieve_init(&s->sieve, log, i);
    if (!s->sieve.file && old.file && s->is_active) { // it was removed, and only this scrub has it
        s->sieve.file = plog_file_ref(old.file);
        s->sieve.size = old.size;
    }
    s->sieve.flaw = old.flaw;
    plog_sieve_fini(&old);
    e = s->sieve.err;
    if (!e && i > 0 && (plog_state(log).is_transactional || log->aborts.n)) {
        e = plog_require_snapshot(log, i);
    }
    s->repairs = log->is_repaired = !e;
    s->is_trial = s->holes.n > 0;
    s->has_begun = false;
    return e;
}

// A snapshot is made from an earlier one, while the log takes no appends.
static bool has_near_snapshot(const struct plog *log, size_t i)
{
    for (uint64_t bytes = 0; i-- > 0 && (bytes += log->segments[i].size) <= INT32_MAX;) {
        char path[PLOG_PATH_MAX];
        struct plog_file *f = NULL;
        plog_name_path(path, log->path, log->segments[i].base, PLOG_KIND_SNAPSHOT, PLOG_STAGE_LIVE);
        if (i == 0 || !plog_file_open(log->env, path, ENV_OPEN_READ, &f)) {
            plog_file_drop(&f);
            return true;
        }
    }
    return false;
}

static void renew_snapshot(struct plog *log, size_t i)
{
    if (i == 0 && plog_correct_first_snapshot(log)) {
        return;
    }
    struct plog_name name = {log->segments[i].base, PLOG_KIND_SNAPSHOT, PLOG_STAGE_LIVE};
    if (plog_next_damage(log, 0) >= 0 || !has_near_snapshot(log, i) ||
        plog_require_snapshot(log, i)) {
        (void)!plog_listed_remove(log->env, log->path, &name);
    }
}

void plog_scrub_report(struct plog *log, struct plog_scrub *s, struct wall now)
{
    struct plog_segment *g = find_segment(log, s);
    if (!g) {
        return;
    }
    g->verified = now;
    if (s->indexes.has_bad_snapshot) {
        renew_snapshot(log, (size_t)(g - log->segments));
    }
    if (!s->sieve.flaw) {
        note_whole(log, s);
        return;
    }
    note_holes(log, s, &s->holes);
    plog_holes_save(log);
    s->err = begin_repair(log, s, (size_t)(g - log->segments));
}

// ---- the copy

static void write_out(struct plog_scrub *s)
{
    struct slice out = buf_slice(&s->out);
    if (!s->err && out.n) {
        s->err = plog_file_write(s->file, s->copy.size - out.n, &out, 1);
    }
    buf_clear(&s->out);
}

static void put(struct plog_scrub *s, struct kbatch *b)
{
    if (s->copy.size + b->bytes.n > INT32_MAX) { // the hole has taken several segments
        s->err = ERR_LIMIT;
        return;
    }
    kbatch_guess_time(b);
    plog_indexes_note(&s->indexes, b, s->copy.size);
    plog_segment_note(&s->copy, b, s->copy.size, s->index_interval_bytes);
    s->copied_to = kbatch_last_offset(b) + 1;
    buf_put_slice(&s->out, b->bytes);
    if (s->out.n >= WRITE_AT) {
        write_out(s);
    }
}

static struct kbatch header_for(const struct plog_scrub *s, int64_t from, int64_t to)
{
    return (struct kbatch){.base_offset = from,
                           .leader_epoch = plog_epochs_at(&s->sieve.epochs, from),
                           .last_delta =
                               to - from > INT32_MAX ? INT32_MAX - 1 : (int32_t)(to - 1 - from),
                           .base_timestamp = -1,
                           .max_timestamp = -1,
                           .producer_id = -1,
                           .producer_epoch = -1,
                           .base_sequence = -1};
}

// A batch that claims records gets a wrong checksum.
static void put_made(struct plog_scrub *s, struct kbatch b, struct slice content)
{
    struct buf bytes = {0};
    kbatch_encode(&bytes, &b, content);
    if (b.count) {
        bytes.p[KBATCH_SUMMED_AT - 1] ^= UINT8_MAX;
    }
    must(kbatch_peek(buf_slice(&bytes), &b) == ERR_OK);
    put(s, &b);
    buf_fini(&bytes);
}

// As compaction leaves it.
static void put_empty(struct plog_scrub *s, int64_t from, int64_t to)
{
    put_made(s, header_for(s, from, to), SLICE_NULL);
}

static void set_hole_aside(struct plog_scrub *s)
{
    if (s->hole_at < s->sieve.at) {
        s->aside_at = s->aside_end ? s->aside_at : s->hole_at;
        s->aside_end = s->sieve.at;
    }
}

// Every program that reads this batch meets damage, as it did before. The batch has the damaged
// bytes, and a header that a walk can pass.
static void put_skipped(struct plog_scrub *s)
{
    if (s->skipped.from >= s->skipped.to) {
        return;
    }
    struct kbatch b = header_for(s, s->skipped.from, s->skipped.to);
    struct slice damaged = SLICE_NULL;
    if (s->sieve.at - s->hole_at > WRAPPED_MAX) {
        set_hole_aside(s);
    } else if (s->hole_at < s->sieve.at) {
        damaged = plog_sieve_view(&s->sieve, s->hole_at, (size_t)(s->sieve.at - s->hole_at));
    }
    b.count = b.last_delta + 1;
    s->indexes.is_exact = false;
    put_made(s, b, damaged);
    s->hole_at = s->sieve.at;
    s->skipped = (struct plog_hole){0};
}

static void write_index(struct plog_scrub *s, enum plog_kind kind, const struct buf *content)
{
    char name[PLOG_NAME_MAX];
    plog_name_fmt(name, s->copy.base, kind, PLOG_STAGE_CLEANED);
    if (!s->err) {
        s->err = plog_small_write(s->sieve.env, s->path, name, buf_slice(content));
    }
    if (!s->err) {
        s->err = plog_small_sync(s->sieve.env, s->path, name);
    }
}

static void begin_copy(struct plog_scrub *s)
{
    s->copy = (struct plog_segment){.base = s->sieve.base, .first_ms = -1, .latest = {-1, -1}};
    s->copied_to = s->sieve.base;
    load_indexes(s);
    char path[PLOG_PATH_MAX];
    plog_name_path(path, s->path, s->copy.base, PLOG_KIND_LOG, PLOG_STAGE_CLEANED);
    if (!s->err) {
        s->err = plog_file_open(s->sieve.env, path,
                                ENV_OPEN_WRITE | ENV_OPEN_CREATE | ENV_OPEN_TRUNC, &s->file);
    }
}

// A start takes a gap at the end of a segment for a hole.
static void finish_copy(struct plog_scrub *s)
{
    struct env *env = s->sieve.env;
    s->is_done = true;
    if (s->left.n && !s->has_gained) {
        return;
    }
    if (s->copied_to < s->sieve.end && s->sieve.next == s->sieve.end) {
        put_empty(s, s->sieve.end - 1, s->sieve.end);
    }
    write_out(s);
    struct wall modified; // records without timestamps are as old as their file
    if (!s->err && s->sieve.file && !env->ops->file_time(env, s->sieve.file->fd, &modified)) {
        s->err = env->ops->file_set_time(env, s->file->fd, modified);
    }
    if (!s->err) {
        s->err = env->ops->file_sync(env, s->file->fd);
    }
    plog_index_put_time(&s->copy.times, s->copy.base, s->copy.latest);
    write_index(s, PLOG_KIND_INDEX, &s->copy.index);
    write_index(s, PLOG_KIND_TIMEINDEX, &s->copy.times);
    plog_indexes_put_aborts(&s->indexes, &s->out);
    s->has_aborts = s->out.n > 0;
    if (s->has_aborts) {
        write_index(s, PLOG_KIND_TXNINDEX, &s->out);
    }
    s->is_complete = !s->err;
}

// The copy will ask for all holes again.
static void end_trial(struct plog_scrub *s)
{
    s->is_trial = false;
    s->wanted = (struct plog_hole){0};
    s->left.n = 0;
}

static void try_next_hole(struct plog_scrub *s)
{
    while (s->wanted.from >= s->wanted.to && s->tried < s->holes.n) {
        s->wanted = s->holes.v[s->tried++];
        s->wanted.from = s->wanted.from > s->start ? s->wanted.from : s->start;
    }
    if (s->wanted.from >= s->wanted.to && s->left.n) {
        s->is_done = true;
    } else if (s->wanted.from >= s->wanted.to) {
        end_trial(s);
    }
}

void plog_scrub_copy(struct plog_scrub *s, size_t bytes)
{
    if (s->is_trial) {
        try_next_hole(s);
        return;
    }
    if (!s->has_begun) {
        begin_copy(s);
    }
    uint64_t stop = s->sieve.at + bytes;
    while (!s->err && !s->is_done && s->wanted.from >= s->wanted.to && s->sieve.at < stop) {
        struct kbatch b;
        put_skipped(s);
        s->hole_at = s->sieve.searches ? s->hole_at : s->sieve.at;
        enum plog_sifted found = plog_sieve_next(&s->sieve, &b, &s->wanted);
        if (found == PLOG_SIFTED_BATCH) {
            s->kept_bytes += (int64_t)b.bytes.n;
            put(s, &b);
        } else if (found == PLOG_SIFTED_HOLE && s->wanted.from < s->start) {
            s->wanted.from = s->start; // the records before it are deleted
            s->indexes.is_exact = false;
        } else if (found == PLOG_SIFTED_END) {
            finish_copy(s);
        }
    }
}

// Two logs with the same epoch at an offset have the same history up to there. Without compaction,
// a gap may be a hole that the other replica has copied from an earlier release.
static bool fits(const struct plog_scrub *s, struct slice batches, int64_t until,
                 int32_t last_epoch)
{
    if (until <= s->wanted.from || until > s->wanted.to ||
        last_epoch != plog_epochs_at(&s->sieve.epochs, until - 1)) {
        return false;
    }
    int64_t next = s->wanted.from, least = next == s->start ? s->copied_to : next;
    for (struct kbatch b; batches.n; least = next = kbatch_last_offset(&b) + 1) {
        if (kbatch_next(&batches, &b) || !kbatch_crc_is_valid(&b) || b.base_offset < least ||
            b.base_offset >= until || b.last_delta < 0 || kbatch_last_offset(&b) >= until ||
            (!s->is_compacted && plog_first_offset(&b) > next)) {
            return false;
        }
    }
    return s->is_compacted || next == until;
}

// Whether put_empty() has made the batch. An empty batch of compaction keeps its timestamp.
static bool is_given_up(const struct kbatch *b)
{
    return b->count == 0 && b->producer_id == -1 && b->max_timestamp == -1;
}

bool plog_scrub_offer(struct plog_scrub *s, struct slice batches, int64_t until, int32_t last_epoch)
{
    if (!fits(s, batches, until, last_epoch)) {
        return false;
    }
    if (s->is_trial && batches.n) {
        end_trial(s);
        return true;
    }
    // If the other replica has given offsets up, the damaged bytes may be their last copy.
    struct slice rest = batches;
    for (struct kbatch b; rest.n && !kbatch_next(&rest, &b);) {
        if (is_given_up(&b)) {
            set_hole_aside(s);
        }
    }
    if (batches.n) {
        put_skipped(s);
        s->has_gained = true;
    }
    for (struct kbatch b; batches.n && !s->err && !kbatch_next(&batches, &b);) {
        put(s, &b);
    }
    s->fetched += s->is_trial ? 0 : until - s->wanted.from;
    s->wanted.from = until;
    return true;
}

void plog_scrub_skip(struct plog_scrub *s, int64_t until)
{
    must(until > s->wanted.from);
    must(until <= s->wanted.to);
    plog_holes_add(&s->left, s->wanted.from, until);
    if (!s->is_trial) {
        s->skipped = (struct plog_hole){s->skipped.to ? s->skipped.from : s->wanted.from, until};
    }
    s->wanted.from = until;
}

// Each leader epoch gets a batch of its own, so that followers learn where it begins.
void plog_scrub_give_up(struct plog_scrub *s, int64_t until)
{
    must(until > s->wanted.from);
    must(until <= s->wanted.to);
    if (s->is_trial) {
        end_trial(s);
        return;
    }
    set_hole_aside(s);
    put_skipped(s);
    s->has_gained = true;
    s->lost = (struct plog_hole){s->given_up ? s->lost.from : s->wanted.from, until};
    s->given_up += until - s->wanted.from;
    while (s->wanted.from < until) {
        int64_t from = s->wanted.from, to = until - from > INT32_MAX ? from + INT32_MAX : until;
        const struct plog_epochs *epochs = &s->sieve.epochs;
        for (size_t i = 0; i < epochs->n; i++) {
            to = epochs->v[i].start > from && epochs->v[i].start < to ? epochs->v[i].start : to;
        }
        put_empty(s, from, to);
        s->wanted.from = to;
    }
}

// ---- the swap

// Most records of a damaged batch can still be read by hand. The loss is durable before the swap
// removes its evidence.
static enum err keep_damaged(struct plog *log, struct plog_scrub *s, struct wall now)
{
    struct plog_aside aside = {.base = s->sieve.base, .ending = PLOG_ASIDE};
    enum err e = ERR_OK;
    for (uint64_t at = s->aside_at; at < s->aside_end && !e; at += WRITE_AT) {
        size_t n = s->aside_end - at < WRITE_AT ? (size_t)(s->aside_end - at) : WRITE_AT;
        e = plog_aside_put(log, &aside, plog_sieve_view(&s->sieve, at, n));
    }
    if (!e) {
        e = plog_aside_sync(log, &aside);
    }
    plog_aside_close(&aside);
    if (!e && s->given_up) {
        int32_t epoch = plog_epochs_latest(&log->epochs);
        plog_note_loss(log, (struct plog_loss){.cause = PLOG_LOSS_GIVEN_UP,
                                               .leader_epoch = epoch,
                                               .from = s->lost.from,
                                               .to = s->lost.to,
                                               .ms = now.ms});
    }
    return e;
}

// The start has read the producers' state across the hole. A crash in here repeats this work,
// because the recovery point is lowered first.
static enum err reload_producers(struct plog *log, int64_t base, struct wall now)
{
    enum err e = plog_lower_recovery(log->dir, log->entry, base);
    if (e) {
        return e;
    }
    log->recovery_point = base < log->recovery_point ? base : log->recovery_point;
    plog_publish(log);
    e = plog_load_producers(log, NULL, base, now);
    return e ? e : plog_flush(log);
}

static enum err swap_in(struct plog *log, struct plog_scrub *s, const struct plog_swap *swap,
                        struct wall now)
{
    bool was_damaged = log->damaged_from < swap->end && log->damaged_to > swap->base;
    bool was_replayed = swap->end > log->replayed_from && swap->base < log->replayed_to &&
                        (was_damaged || s->fetched);
    enum err e = s->given_up || s->aside_end ? keep_damaged(log, s, now) : ERR_OK;
    // The other replica may have compacted less. Its old values must go before their tombstones do.
    if (!e && s->fetched && log->conf.cleanup_compact) {
        e = plog_lower_first_dirty(log->dir, log->entry, swap->base);
    }
    struct kremoval r = plog_removal(log, KREMOVAL_REPAIRED, s->sieve.end);
    r.bound = s->kept_bytes;
    e = e ? e : plog_remove_damaged(log, swap, &r, s->intact_bytes);
    if (e) {
        return e == ERR_INVALID ? ERR_NOTFOUND : e; // the segment has changed since it was verified
    }
    if (s->has_aborts) {
        plog_txnindex_mark(log, swap->end - 1);
    }
    if (s->left.n) {
        note_holes(log, s, &s->left);
        return ERR_OK;
    }
    note_whole(log, s);
    e = was_replayed ? reload_producers(log, swap->base, now) : ERR_OK;
    return e ? plog_fail(log, e, "a repair") : ERR_OK;
}

bool plog_scrub_end(struct plog *log, struct plog_scrub *s, struct wall now)
{
    struct plog_swap swap = {s->sieve.base, s->sieve.end, s->copy.size, s->copy.latest};
    if (s->is_complete && find_segment(log, s)) {
        s->err = swap_in(log, s, &swap, now);
    }
    bool is_replaced = s->is_complete && !s->err;
    if (s->repairs && !is_replaced && !log->failed) {
        (void)!plog_swap_forget(log, &swap); // or else the next start removes the files
    }
    log->is_repaired &= !s->repairs;
    if (!log->failed) {
        plog_holes_save(log);
    }
    plog_sieve_fini(&s->sieve);
    plog_indexes_fini(&s->indexes);
    plog_segment_fini(&s->copy);
    plog_file_drop(&s->file);
    buf_fini(&s->out);
    mem_free(s->holes.v);
    mem_free(s->left.v);
    mem_free(s->path);
    return is_replaced;
}
