// SPDX-License-Identifier: Apache-2.0
//
// The pieces of a compacted log are read at different times. If an early piece still has a record
// whose tombstone a later piece has already lost, a restore brings the record back. So pieces are
// replaced only from the front, and compacted records are appended only while their tombstones must
// still be there. That is the rule for a consumer, too.
#include "broker/replication/backup/draft.h"

enum {
    MERGED_MAX = 4 << 20,      // bytes of small pieces that are written again as one
    REWRITE_BYTES = 256 << 20, // of old pieces for one state, so that new records do not wait long
    SPARE_BYTES = 64 << 10,    // a backup is not rewritten for less waste than these two
    SPARE_PIECES = 64
};

static int64_t lower(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t higher(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

void kbackup_saved_set(struct kbackup_saved *saved, struct kbackup_state *s)
{
    kbackup_state_fini(&saved->state);
    *saved = (struct kbackup_saved){
        .state = *s, .sound_end = s->end, .empty_from = s->end, .rewrite.at = -1};
    for (size_t i = 0; i < s->pieces.n; i++) {
        saved->bytes += s->pieces.v[i].size;
    }
    *s = (struct kbackup_state){0};
}

void kbackup_saved_set_draft(struct kbackup_saved *saved, struct kbackup_draft *d)
{
    kbackup_saved_set(saved, &d->state);
    saved->empty_from = d->front;
    saved->rewrite = d->rewrite;
}

// A backup that has neither pieces nor tiered segments starts at its end.
static int64_t start_of(const struct kbackup_state *s, const struct kbackup_log *log)
{
    return !s->pieces.n && log->start == log->floor ? higher(s->end, log->start) : log->start;
}

// A damaged log has less than its backup.
static bool wants_rewrite(const struct kbackup_saved *saved, const struct kbackup_log *log)
{
    int64_t pieces_max = SPARE_PIECES + log->segments + log->bytes / (MERGED_MAX / 4);
    return !log->is_damaged &&
           (saved->rewrite.at >= 0 || saved->bytes > 2 * log->bytes + SPARE_BYTES ||
            (int64_t)saved->state.pieces.n > pieces_max);
}

bool kbackup_is_stale(const struct kbackup_saved *saved, const struct kbackup_log *log)
{
    const struct kbackup_state *s = &saved->state;
    const struct kbackup_piece *first = s->pieces.n ? s->pieces.v : NULL;
    bool has_front = first ? first->start <= log->floor && log->floor < first->end
                           : saved->empty_from <= log->floor;
    return !s->writes || s->leader_epoch != log->leader_epoch || s->start != start_of(s, log) ||
           s->end < log->high_watermark || saved->sound_end < s->end || !has_front ||
           wants_rewrite(saved, log);
}

// ---- which pieces stay

// The offset below which the log has the history of the state.
static int64_t common_end(const struct kbackup_state *s, const struct kbackup_log *log)
{
    int64_t end = s->end;
    if (s->leader_epoch == log->leader_epoch) {
        return lower(end, log->end);
    }
    for (size_t i = s->epochs.n; i-- > 0; end = s->epochs.v[i].start) {
        struct plog_epoch in_log = plog_epochs_end(log->epochs, s->epochs.v[i].epoch, log->end);
        if (in_log.epoch == s->epochs.v[i].epoch) {
            return lower(end, in_log.start);
        }
    }
    return 0;
}

// A piece joins the new records if it is no larger than all behind it. So a slow partition has few
// pieces, and each record is written again only a few times.
static int64_t merge_from(const struct kbackup_pieces *all, const struct kbackup_log *log)
{
    int64_t from = INT64_MAX, behind = 0;
    for (size_t i = all->n; i-- > 0; behind += all->v[i].size) {
        const struct kbackup_piece *p = &all->v[i];
        if (p->is_sparse || p->start < log->active_base || behind + p->size > MERGED_MAX) {
            break;
        }
        from = p->size <= behind ? p->start : from;
    }
    return from;
}

static void choose_rewrite(struct kbackup_draft *d, const struct kbackup_saved *saved)
{
    const struct kbackup_pieces *all = &saved->state.pieces;
    int64_t bytes = 0;
    d->redo_from = d->redo_to = higher(saved->rewrite.at, 0);
    for (size_t i = 0; i < all->n && bytes < REWRITE_BYTES; i++) {
        if (all->v[i].start >= d->redo_from) {
            d->redo_to = all->v[i].end;
            bytes += all->v[i].size;
        }
    }
    d->rewrite.began_ms = saved->rewrite.at < 0 ? d->state.time_ms : saved->rewrite.began_ms;
    d->rewrite.at = bytes && d->redo_to < d->kept_end ? d->redo_to : -1;
}

void kbackup_draft_begin(struct kbackup_draft *d, const struct kbackup_saved *saved,
                         const struct kbackup_log *log)
{
    int64_t common = common_end(&saved->state, log);
    *d = (struct kbackup_draft){.state.time_ms = log->now_ms,
                                .rewrite.at = -1,
                                .goal = higher(log->high_watermark, common),
                                .kept_end = lower(common, saved->sound_end)};
    if (d->goal > saved->state.end && !log->is_damaged) {
        d->kept_end = lower(d->kept_end, merge_from(&saved->state.pieces, log));
    }
    if (wants_rewrite(saved, log)) {
        choose_rewrite(d, saved);
    }
}

// ---- the pieces, from the front

static void start_over(struct kbackup_draft *d, int64_t floor)
{
    d->state.pieces.n = 0;
    d->front = d->at = floor;
    d->goal = higher(d->goal, floor);
    d->has_old = false;
}

// Takes the saved pieces that continue the draft. Returns where the next one begins, or the goal.
static int64_t take_old(struct kbackup_draft *d, const struct kbackup_pieces *all)
{
    for (; d->old < all->n && all->v[d->old].end <= d->kept_end; d->old++) {
        const struct kbackup_piece *p = &all->v[d->old];
        if (p->end <= d->at || (p->start >= d->redo_from && p->end <= d->redo_to)) {
            continue;
        }
        if (p->start > d->at) {
            return p->start;
        }
        if (d->state.pieces.n ? p->start == d->at : d->front == d->at) {
            kbackup_pieces_add(&d->state.pieces, p);
            d->at = p->end;
            d->has_old = true;
        }
    }
    return d->goal;
}

static void complete(struct kbackup_draft *d, const struct kbackup_saved *saved,
                     const struct kbackup_log *log)
{
    struct kbackup_state *s = &d->state;
    size_t below = 0;
    while (below < s->pieces.n && s->pieces.v[below].end <= log->floor) {
        below++;
    }
    if (below) {
        s->pieces.n -= below;
        memmove(s->pieces.v, s->pieces.v + below, s->pieces.n * sizeof(*s->pieces.v));
    }
    d->front = higher(d->front, log->floor);
    s->leader_epoch = log->leader_epoch;
    s->writes = saved->state.writes + 1;
    s->end = d->at;
    s->start = start_of(s, log);
    for (size_t i = 0; i < log->epochs->n; i++) {
        plog_epochs_assign(&s->epochs, log->epochs->v[i].epoch, log->epochs->v[i].start);
    }
    plog_epochs_cut(&s->epochs, s->start, s->end + 1);
}

bool kbackup_draft_next(struct kbackup_draft *d, const struct kbackup_saved *saved,
                        const struct kbackup_log *log, struct kbackup_want *want)
{
    if (log->floor > d->at) {
        start_over(d, log->floor);
    }
    int64_t to = take_old(d, &saved->state.pieces);
    // Compaction may have removed a record because of one that is behind the goal.
    if (d->at == d->goal && d->has_gaps && log->high_watermark > d->goal) {
        to = d->goal = log->high_watermark;
        d->state.time_ms = log->now_ms;
        d->has_gaps = false;
    }
    if (d->at == to) {
        complete(d, saved, log);
        return false;
    }
    *want = (struct kbackup_want){d->state.pieces.n ? d->at : d->front, d->at, to};
    return true;
}

static bool may_lack_tombstones(const struct kbackup_draft *d, const struct kbackup_saved *saved,
                                const struct kbackup_log *log)
{
    bool is_rewrite = d->at >= d->redo_from && d->at < d->redo_to;
    int64_t safe_ms = log->now_ms - log->tombstone_ms;
    bool is_recent = is_rewrite ? d->rewrite.began_ms > safe_ms
                                : d->at >= saved->state.end && saved->state.time_ms > safe_ms;
    return d->has_old && !is_recent && !log->is_damaged;
}

void kbackup_draft_add(struct kbackup_draft *d, const struct kbackup_saved *saved,
                       const struct kbackup_log *log, const struct kbackup_piece *p)
{
    struct kbackup_pieces *all = &d->state.pieces;
    must(p->end > d->at);
    must(p->end <= d->goal);
    bool has_gaps = p->is_sparse && log->tombstone_ms >= 0;
    d->has_gaps |= has_gaps;
    if (has_gaps && may_lack_tombstones(d, saved, log)) {
        d->kept_end = 0;
        d->rewrite.at = -1;
        start_over(d, log->floor);
        return;
    }
    if (p->size) {
        kbackup_pieces_add(all, p);
    } else if (all->n) {
        all->v[all->n - 1].end = p->end;
        all->v[all->n - 1].is_sparse = true;
    }
    d->at = p->end;
}
