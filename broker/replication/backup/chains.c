// SPDX-License-Identifier: Apache-2.0
//
// The extents of a compacted log are read at different times. If an early extent still has a record
// whose tombstone a later one has already lost, a restore brings the record back. So compacted
// records are appended only while their tombstones must still be there, which is the rule for a
// consumer, too. An extent is replaced only by the same bytes. Any other change needs a new chain.
#include "broker/replication/backup/chains.h"

#include "broker/storage/files/epochs.h"

enum {
    MERGED_MAX = 8 << 20,   // bytes of small extents that are copied again as one
    MERGE_RATIO = 3,        // an extent joins those after it if they are so many times larger
    RENEWED_MAX = 16 << 20, // bytes of one want
    SPARE_BYTES = 64 << 10, // a chain is not copied anew for less waste than these two
    SPARE_EXTENTS = 64,
    EXTENT_BYTES_MIN = 1 << 20 // on average, beyond the spare ones
};

static bool is_compacted(const struct backup_fact *f)
{
    return f->tombstone_ms >= 0;
}

// NULL: the extent is empty, or this round has copied it.
static const struct backup_pack *pack_of(const struct kchains *pl, const struct backup_extent *e)
{
    const struct backup_point *last = pl->last;
    return e->size ? kpoint_pack(last->packs, (size_t)last->packs_n, e->round, e->nonce) : NULL;
}

static int flags_of(const struct kchains *pl, const struct backup_extent *e)
{
    const struct backup_pack *pack = pack_of(pl, e);
    return pack ? pl->pack_flags[pack - pl->last->packs] : 0;
}

static bool has_flag(const struct kchains *pl, const struct backup_chain *c, int flag)
{
    bool has = false;
    for (int32_t i = 0; i < c->extents_n && !has; i++) {
        has = flags_of(pl, &c->extents[i]) & flag;
    }
    return has;
}

static void begin_next(const struct kchains *pl, struct backup_partition *p)
{
    p->next = arena_alloc(pl->mem, sizeof(*p->next));
    *p->next = (struct backup_chain){.end = p->log.floor};
}

bool kchains_is_possible(const struct backup_fact *f)
{
    const struct backup_log *log = &f->log;
    struct backup_epoch last = {-1, -1};
    bool is = log->leader_epoch >= 0 && log->start >= 0 && log->start <= log->floor &&
              log->floor <= f->end && f->end <= INT64_MAX / 2 && f->bytes >= 0 &&
              f->bytes <= INT64_MAX / 4;
    for (int32_t i = 0; i < log->epochs_n && is; i++) {
        is = log->epochs[i].epoch > last.epoch && log->epochs[i].start > last.start;
        last = log->epochs[i];
    }
    return is && last.epoch <= log->leader_epoch;
}

// ---- which extents stay

// The offset below which the log has the history of the last point.
static int64_t common_end(const struct backup_partition *p, const struct backup_fact *f)
{
    int64_t end = p->saved.end, common = 0;
    if (p->log.leader_epoch == f->log.leader_epoch) {
        return end < f->end ? end : f->end;
    }
    struct plog_epochs epochs = {0};
    for (int32_t i = 0; i < f->log.epochs_n; i++) {
        plog_epochs_assign(&epochs, f->log.epochs[i].epoch, f->log.epochs[i].start);
    }
    for (int32_t i = p->log.epochs_n; i-- > 0; end = p->log.epochs[i].start) {
        struct plog_epoch in_log = plog_epochs_end(&epochs, p->log.epochs[i].epoch, f->end);
        if (in_log.epoch == p->log.epochs[i].epoch) {
            common = end < in_log.start ? end : in_log.start;
            break;
        }
    }
    plog_epochs_fini(&epochs);
    return common < f->end ? common : f->end;
}

// Leaves the extents that end above the floor and not above `end`, if they have the floor.
static void trim(struct backup_chain *c, int64_t floor, int64_t end)
{
    while (c->extents_n && c->extents[c->extents_n - 1].end > end) {
        c->extents_n--;
    }
    while (c->extents_n && c->extents[0].end <= floor) {
        c->extents++;
        c->extents_n--;
    }
    if (c->extents_n && c->extents[0].start <= floor) {
        c->end = c->extents[c->extents_n - 1].end;
    } else {
        *c = (struct backup_chain){.end = floor, .as_of_ms = c->as_of_ms};
    }
}

void kchains_skip(const struct kchains *pl, struct backup_partition *p, enum kpoint_gap gap)
{
    p->gap = (int8_t)gap;
    if (p->saved.as_of_ms < 0) {
        p->saved.as_of_ms = pl->last->time_ms ? pl->last->time_ms : pl->cut_ms;
    }
}

// A compacted chain may lack a record because of a later one, so it cannot be cut.
int64_t kchains_observe(const struct kchains *pl, struct backup_partition *p,
                        const struct backup_fact *f)
{
    int64_t common = common_end(p, f), end = p->saved.end;
    bool diverges = common < end;
    if (p->next && (diverges || p->log.leader_epoch != f->log.leader_epoch ||
                    has_flag(pl, p->next, KCHAINS_LOST))) {
        p->next = NULL;
    }
    kchains_skip(pl, p, KPOINT_BEHIND);
    p->log = f->log;
    trim(&p->saved, f->log.floor, diverges && is_compacted(f) ? 0 : common);
    p->is_broken &= p->saved.extents_n > 0;
    if (p->next) {
        trim(p->next, f->log.floor, f->end);
    } else if (p->is_broken) {
        begin_next(pl, p);
    }
    common = common > f->log.start ? common : f->log.start;
    return common < end ? common : -1;
}

// ---- what is copied

struct wants {
    const struct backup_fact *of;
    struct backup_want *v;
    int32_t n;
};

static void add_want(struct wants *all, enum kchains_purpose purpose, int64_t from, int64_t to)
{
    const struct backup_fact *f = all->of;
    from = from > f->log.floor ? from : f->log.floor;
    if (from < to && all->n < KCHAINS_WANTS_MAX) {
        all->v[all->n++] = (struct backup_want){f->topic_id, f->partition, f->log.leader_epoch,
                                                from,        to,           (int8_t)purpose};
    }
}

// Returns the first of the extents that become one, or their number. So a slow partition has few
// extents, and each record is copied only a few times.
static int32_t find_merge(const struct backup_chain *c, const struct backup_fact *f)
{
    int32_t first = c->extents_n;
    int64_t after = 0;
    for (int32_t i = c->extents_n; i-- > 0; after += c->extents[i].size) {
        const struct backup_extent *e = &c->extents[i];
        if ((is_compacted(f) && e->start < f->active_base) || after + e->size > MERGED_MAX) {
            break;
        }
        if ((int64_t)e->size * MERGE_RATIO <= after && c->extents_n - i >= MERGE_RATIO) {
            first = i;
        }
    }
    return first;
}

// Its pack has to go, so that the bytes of deleted and of erased records leave the bucket.
static bool needs_renewal(const struct kchains *pl, const struct backup_extent *e,
                          const struct backup_fact *f)
{
    int flags = flags_of(pl, e);
    return flags & KCHAINS_LOST ||
           (flags & KCHAINS_OLD && (flags & KCHAINS_DIRTY || e->start < f->log.start));
}

static void want_renewals(const struct kchains *pl, const struct backup_extent *v, int32_t n,
                          struct wants *all)
{
    for (int32_t i = 0; i < n && all->n < KCHAINS_WANTS_MAX;) {
        int32_t first = i;
        for (int64_t bytes = 0;
             i < n && bytes < RENEWED_MAX && needs_renewal(pl, &v[i], all->of);) {
            bytes += v[i++].size;
        }
        if (i > first) {
            add_want(all, KCHAINS_RENEW, v[first].start, v[i - 1].end);
        } else {
            i++;
        }
    }
}

// A damaged log has less than its backup, so nothing is replaced by it.
int32_t kchains_want(const struct kchains *pl, const struct backup_partition *p,
                     const struct backup_fact *f, struct backup_want v[KCHAINS_WANTS_MAX])
{
    const struct backup_chain *c = &p->saved;
    struct wants all = {f, v, 0};
    if (!p->is_broken) {
        add_want(&all, KCHAINS_APPEND, c->end, f->end);
    }
    if (f->is_damaged) {
        return all.n;
    }
    if (p->next) {
        add_want(&all, p->is_broken ? KCHAINS_REPAIR : KCHAINS_ANEW, p->next->end, f->end);
        return all.n;
    }
    int32_t merged = c->end < f->end ? find_merge(c, f) : c->extents_n; // an idle one rests
    if (merged < c->extents_n) {
        add_want(&all, KCHAINS_MERGE, c->extents[merged].start, c->end);
    }
    want_renewals(pl, c->extents, merged, &all);
    return all.n;
}

// ---- what was copied

// Replaces the extents from `first` on and below `last`.
static void splice(const struct kchains *pl, struct backup_chain *c, int32_t first, int32_t last,
                   const struct backup_copy *copy)
{
    int32_t n = c->extents_n - (last - first) + copy->extents_n;
    struct backup_extent *v = arena_alloc(pl->mem, (size_t)n * sizeof(*v));
    for (int32_t i = 0; i < n; i++) {
        int32_t k = i - first;
        v[i] = k < 0                 ? c->extents[i]
               : k < copy->extents_n ? copy->extents[k]
                                     : c->extents[last + k - copy->extents_n];
    }
    c->extents = v;
    c->extents_n = n;
    c->end = v[n - 1].end;
}

// When the chain last had the whole log, or when its oldest extent was read if that is later.
static int64_t known_until(const struct kchains *pl, const struct backup_chain *c)
{
    int64_t oldest_ms = pl->cut_ms;
    for (int32_t i = 0; i < c->extents_n; i++) {
        const struct backup_pack *pack = pack_of(pl, &c->extents[i]);
        oldest_ms = pack && pack->written_ms < oldest_ms ? pack->written_ms : oldest_ms;
    }
    return oldest_ms > c->as_of_ms ? oldest_ms : c->as_of_ms;
}

// False: the chain may have a record whose tombstone the copy lacks.
static bool append(const struct kchains *pl, struct backup_chain *c, const struct backup_fact *f,
                   const struct backup_copy *copy)
{
    bool is_late = is_compacted(f) && !f->is_damaged && c->extents_n &&
                   pl->now_ms - known_until(pl, c) >= f->tombstone_ms;
    for (int32_t i = 0; i < copy->extents_n && is_late; i++) {
        if (copy->extents[i].is_sparse) {
            return false;
        }
    }
    splice(pl, c, c->extents_n, c->extents_n, copy);
    return true;
}

static void replace(const struct kchains *pl, struct backup_partition *p,
                    const struct backup_fact *f, const struct backup_want *w,
                    const struct backup_copy *copy)
{
    struct backup_chain *c = &p->saved;
    struct backup_chain new = {.extents = copy->extents, .extents_n = copy->extents_n};
    int32_t first = 0, last;
    int64_t bytes = 0;
    while (c->extents[first].end <= w->from) {
        first++;
    }
    for (last = first; last < c->extents_n && c->extents[last].start < w->to; last++) {
        bytes += c->extents[last].size;
    }
    if (copy->extents[copy->extents_n - 1].end < w->to) {
        return;
    }
    if (!is_compacted(f) || kpoint_chain_bytes(&new) == bytes) {
        splice(pl, c, first, last, copy);
    } else if (!p->next) {
        begin_next(pl, p);
    }
}

void kchains_take(const struct kchains *pl, struct backup_partition *p, const struct backup_fact *f,
                  const struct backup_want *w, const struct backup_copy *copy)
{
    if (!copy->extents_n) {
        return;
    }
    must(copy->extents[0].start == w->from);
    if (w->purpose == KCHAINS_MERGE || w->purpose == KCHAINS_RENEW) {
        replace(pl, p, f, w, copy);
    } else if (w->purpose != KCHAINS_APPEND) {
        if (!append(pl, p->next, f, copy)) {
            begin_next(pl, p);
        }
    } else if (!append(pl, &p->saved, f, copy)) {
        p->is_broken = true;
        if (!p->next) {
            begin_next(pl, p);
        }
    }
}

// If the sizes differ, compaction has removed records that the chain still has.
static bool needs_next(const struct kchains *pl, const struct backup_chain *c,
                       const struct backup_fact *f)
{
    int64_t bytes = kpoint_chain_bytes(c);
    return is_compacted(f) && !f->is_damaged &&
           ((bytes != f->bytes && has_flag(pl, c, KCHAINS_OLD)) ||
            bytes > 2 * f->bytes + SPARE_BYTES ||
            c->extents_n > SPARE_EXTENTS + bytes / EXTENT_BYTES_MIN);
}

void kchains_finish(const struct kchains *pl, struct backup_partition *p,
                    const struct backup_fact *f)
{
    bool is_replaced = p->next && p->next->end == f->end && !f->is_damaged;
    if (is_replaced) {
        p->saved = *p->next;
        p->next = NULL;
        p->is_broken = false;
    }
    if (!p->is_broken && p->saved.end == f->end) {
        p->saved.as_of_ms = -1;
        p->gap = has_flag(pl, &p->saved, KCHAINS_LOST) ? KPOINT_BEHIND : KPOINT_WHOLE;
        if (!p->next && !is_replaced && needs_next(pl, &p->saved, f)) {
            begin_next(pl, p);
        }
    }
    while (p->log.epochs_n && p->log.epochs[p->log.epochs_n - 1].start > p->saved.end) {
        p->log.epochs_n--;
    }
}
