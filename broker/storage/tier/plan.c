// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/tier/plan.h"

// A leader that was cut inside a segment in the bucket cannot copy the part before the cut again.
// So such parts count once a whole segment continues them.
int64_t ktier_copied_end(const struct ktier_replica *r)
{
    int64_t end = ktier_list_copied_end(r->list, r->epochs, r->local_start, r->high_watermark);
    for (int64_t at = end, cut; ktier_list_find(r->list, r->epochs, at, &cut);) {
        at = ktier_list_copied_end(r->list, r->epochs, cut, r->high_watermark);
        end = at > cut ? at : end;
    }
    return end;
}

// From the start on, the highest copy may be of a lost history.
int64_t ktier_last_copied(const struct ktier_replica *r)
{
    int64_t end = ktier_copied_end(r), highest = r->list->highest_end;
    return (end > r->start || end < highest ? end : highest) - 1;
}

bool ktier_is_current(const struct ktier_replica *r)
{
    return r->list->leader_epoch <= r->leader_epoch;
}

bool ktier_copy_is_due(const struct ktier_policy *policy, int64_t age_ms, int64_t bytes_behind)
{
    return (policy->lag_ms < 0 && policy->lag_bytes < 0) ||
           (policy->lag_ms >= 0 && age_ms >= policy->lag_ms) ||
           (policy->lag_bytes >= 0 && bytes_behind >= policy->lag_bytes);
}

// ---- the segments from the start to the local start

struct chain {
    const struct ktier_replica *of;
    size_t i;
    int64_t from, end; // what the last segment has added
};

static struct chain begin_chain(const struct ktier_replica *r)
{
    return (struct chain){.of = r, .i = ktier_list_seek(r->list, r->start), .end = r->start};
}

// The next segment that adds records, which may follow a hole. NULL: there is none.
static const struct ktier_segment *next_link(struct chain *c)
{
    const struct ktier_list *l = c->of->list;
    while (c->end < c->of->local_start && c->i < l->n && l->v[c->i].start < c->of->local_start) {
        const struct ktier_segment *s = &l->v[c->i++];
        int64_t from = s->start > c->end ? s->start : c->end;
        int64_t end = s->state == KTIER_COPIED ? ktier_segment_valid_end(s, c->of->epochs) : from;
        if (end > from) {
            c->from = from;
            c->end = end;
            return s;
        }
    }
    return NULL;
}

// A segment that shares records with another, or with the disk, counts as empty. So retention keeps
// rather more than its limit, and never less.
static int64_t own_bytes(const struct chain *c, const struct ktier_segment *s)
{
    return c->from == s->start && c->end == s->end && s->end <= c->of->local_start ? s->size : 0;
}

static bool is_too_old(const struct ktier_replica *r, const struct ktier_policy *policy,
                       const struct ktier_segment *s)
{
    int64_t ms = s->max_ms >= 0 ? s->max_ms : s->event_ms;
    return policy->retention_ms >= 0 && ms <= r->now_ms && ms < r->now_ms - policy->retention_ms;
}

int64_t ktier_expire(const struct ktier_replica *r, const struct ktier_policy *policy)
{
    int64_t kept = r->local_bytes, start = ktier_list_start(r->list, r->epochs);
    int64_t recorded = start < r->high_watermark ? start : r->high_watermark;
    bool may_be_large =
        policy->retention_bytes >= 0 && kept + r->list->bytes >= policy->retention_bytes;
    struct chain c = begin_chain(r);
    const struct ktier_segment *s;
    while (may_be_large && (s = next_link(&c))) {
        kept += own_bytes(&c, s);
    }
    for (c = begin_chain(r); (s = next_link(&c));) {
        kept -= own_bytes(&c, s);
        if (!is_too_old(r, policy, s) && !(may_be_large && kept >= policy->retention_bytes)) {
            break;
        }
        start = c.end > start ? c.end : start;
    }
    // The replica was away while tiering was turned off.
    bool is_emptied = !r->list->n && r->list->highest_end > 0;
    start = start < r->local_start && !is_emptied ? start : r->local_start;
    start = start > recorded || r->list->is_inferred ? start : recorded; // a crash has undone it
    return start > r->start ? start : r->start;
}

int64_t ktier_start_to_record(const struct ktier_replica *r, int64_t start)
{
    bool refutes = r->list->is_inferred && start >= r->local_start;
    return refutes || start >= ktier_list_start(r->list, r->epochs) ? start : -1;
}

const struct ktier_segment *ktier_find_time(const struct ktier_replica *r, int64_t ms,
                                            int64_t *from, int64_t *end)
{
    struct chain c = begin_chain(r);
    *from = r->start;
    for (const struct ktier_segment *s; (s = next_link(&c)) && c.from == *from; *from = c.end) {
        if (s->max_ms >= ms) {
            *end = c.end;
            return s;
        }
    }
    return NULL;
}

int64_t ktier_max_time(const struct ktier_replica *r)
{
    struct chain c = begin_chain(r);
    int64_t ms = -1;
    for (const struct ktier_segment *s; (s = next_link(&c));) {
        ms = s->max_ms > ms ? s->max_ms : ms;
    }
    return ms;
}

int64_t ktier_first_kept(const struct ktier_replica *r)
{
    struct chain c = begin_chain(r);
    return next_link(&c) ? c.from : r->local_start;
}

int64_t ktier_find_hole(const struct ktier_replica *r)
{
    struct chain c = begin_chain(r);
    int64_t end = r->start;
    while (next_link(&c) && c.from == end) {
        end = c.end;
    }
    return end < r->local_start ? end : -1;
}

// ---- deletion

int64_t ktier_replaced_end(const struct ktier_replica *r, const struct ktier_waste *w,
                           const struct ktier_segment *s)
{
    int64_t needed = w->deleted_end < w->held_from ? w->deleted_end : w->held_from;
    return ktier_list_copied_end(r->list, r->epochs, s->start > needed ? s->start : needed,
                                 r->high_watermark);
}

// The record that ends a copy may be on its way, or lost in an unclean election. So such a segment
// goes only when others have its records. For one of a lost history they have only the offsets.
size_t ktier_find_waste(const struct ktier_replica *r, const struct ktier_waste *w,
                        const struct ktier_segment **found, size_t max)
{
    const struct ktier_list *l = r->list;
    int64_t unused_end = w->is_all || w->held_from < w->deleted_end ? w->held_from : w->deleted_end;
    size_t n = 0;
    for (const struct ktier_segment *s = l->v; s < l->v + l->n && n < max; s++) {
        if (!l->unready && s->start >= unused_end) {
            break;
        }
        if (w->kept && memcmp(s->id, w->kept, KTIER_ID) == 0) {
            continue;
        }
        if (s->state == KTIER_DELETING || s->end <= unused_end ||
            (s->state == KTIER_COPYING && ktier_segment_valid_end(s, r->epochs) == s->end &&
             ktier_replaced_end(r, w, s) >= s->end)) {
            found[n++] = s;
        }
    }
    return n;
}

// ---- followers

static bool may_be_base(const struct ktier_segment *s, int32_t leader_epoch)
{
    return s->state == KTIER_COPIED && s->epoch <= leader_epoch;
}

static bool is_cut(const struct ktier_segment *s, struct plog_epoch cut)
{
    return s->epoch >= 0 && s->epoch < cut.epoch && s->end > cut.start;
}

const struct ktier_segment *ktier_choose_base(const struct ktier_list *l, int64_t offset,
                                              int32_t leader_epoch, struct plog_epoch cut,
                                              bool is_last, size_t skipped)
{
    size_t first = ktier_list_seek(l, offset - 1), refused = 0;
    bool is_reached = false;
    for (size_t k = first; k < l->n; k++) {
        const struct ktier_segment *s = &l->v[is_last ? l->n - 1 - (k - first) : k];
        bool reaches = may_be_base(s, leader_epoch) && s->end >= offset;
        is_reached |= reaches;
        if (reaches && !is_cut(s, cut) && refused++ == skipped) {
            return s;
        }
    }
    for (size_t i = l->n; is_reached && i-- > 0;) {
        const struct ktier_segment *s = &l->v[i];
        if (may_be_base(s, leader_epoch) && s->end < offset && !is_cut(s, cut) &&
            refused++ == skipped) {
            return s;
        }
    }
    return NULL;
}

static bool is_base(const struct ktier_replica *r, const struct ktier_segment *s)
{
    return may_be_base(s, r->leader_epoch) && ktier_segment_valid_end(s, r->epochs) == s->end;
}

// It searches in the same order as a follower, which therefore finds the same segment.
bool ktier_lacks_base(const struct ktier_replica *r, int64_t offset)
{
    const struct ktier_list *l = r->list;
    for (size_t i = ktier_list_seek(l, r->local_start - 1); i < l->n; i++) {
        if (l->v[i].end >= r->local_start && is_base(r, &l->v[i])) {
            return false;
        }
    }
    size_t n = l->n;
    while (n && !is_base(r, &l->v[n - 1])) {
        n--;
    }
    int64_t end;
    return (!n || l->v[n - 1].end <= offset) && ktier_list_find(l, r->epochs, offset, &end);
}
