// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/log/pass.h"

#include "broker/storage/batch/old_format.h"
#include "broker/storage/segment/segment.h"

void plog_pass_init(struct plog_pass *p, struct plog_file *file, uint64_t size, int64_t base,
                    int64_t limit)
{
    *p = (struct plog_pass){
        .next = base, .limit = limit, .checks_from = INT64_MAX, .known_end = -1, .next_epoch = -1};
    plog_walk_init(&p->walk, file, 0, size, false);
}

void plog_pass_fini(struct plog_pass *p)
{
    plog_walk_fini(&p->walk);
}

void plog_pass_skip(struct plog_pass *p, const struct kbatch *b)
{
    p->next = kbatch_last_offset(b) + 1;
    plog_walk_skip(&p->walk, b);
}

static enum err peek_header(struct plog_pass *p, struct kbatch *b)
{
    enum err e = plog_walk_peek(&p->walk, false, b);
    return e || plog_batch_follows(b, p->walk.at, p->next, p->limit) ? e : ERR_CORRUPT;
}

// after->bytes.n is 0 if no header follows.
static enum err peek_after(struct plog_pass *p, const struct kbatch *b, struct kbatch *after)
{
    p->walk.at += b->bytes.n;
    enum err e = plog_walk_peek(&p->walk, false, after);
    p->walk.at -= b->bytes.n;
    if (e) {
        *after = (struct kbatch){.base_offset = -1, .leader_epoch = -1};
    }
    return e == ERR_NOTFOUND || plog_walk_is_damage(e) ? ERR_OK : e;
}

// No checksum covers the base offset. It is wrong if the batch leaves a gap, and would fit only
// without that gap.
static bool is_misplaced(const struct plog_pass *p, const struct kbatch *b,
                         const struct kbatch *after)
{
    int64_t end_without_gap = p->next + b->last_delta + 1;
    if (b->base_offset == p->next || b->magic < KBATCH_MAGIC) {
        return false;
    }
    int64_t successor = after->bytes.n ? after->base_offset : p->known_end;
    return successor >= end_without_gap && successor <= kbatch_last_offset(b);
}

enum err plog_pass_peek(struct plog_pass *p, struct kbatch *b)
{
    struct kbatch after;
    enum err e = peek_header(p, b);
    bool is_checked = !e && kbatch_last_offset(b) >= p->checks_from;
    if (is_checked) {
        e = plog_walk_verify(&p->walk, b);
    }
    e = e ? e : peek_after(p, b, &after);
    if (e) {
        return e;
    }
    p->next_epoch = after.leader_epoch;
    if (after.base_offset == kbatch_last_offset(b) + 1) {
        return ERR_OK;
    }
    if (is_misplaced(p, b, &after)) {
        return ERR_CORRUPT;
    }
    return is_checked ? ERR_OK : plog_walk_verify(&p->walk, b);
}

// A value may hold bytes that look like a batch, so one that a search has found needs a successor.
static enum err try_at(struct plog_pass *p, uint64_t at, bool needs_successor, struct kbatch *b)
{
    struct kbatch after;
    p->walk.at = at;
    enum err e = peek_header(p, b);
    e = e ? e : peek_after(p, b, &after);
    if (e) {
        return e == ERR_NOTFOUND ? ERR_CUT : e;
    }
    bool has_successor =
        at + b->bytes.n == p->walk.end || after.base_offset > kbatch_last_offset(b);
    return has_successor || !needs_successor ? plog_walk_verify(&p->walk, b) : ERR_CORRUPT;
}

// The damaged batch's own length is tried first, but it counts only if that batch then has all
// offsets in between. A wrong length may end at a later batch.
static enum err try_by_length(struct plog_pass *p, struct kbatch *b)
{
    struct kbatch bad;
    enum err e = plog_walk_peek(&p->walk, false, &bad);
    if (e) {
        return e == ERR_NOTFOUND ? ERR_CUT : e;
    }
    e = try_at(p, p->walk.at + bad.bytes.n, false, b);
    return e || b->base_offset - p->next - 1 == bad.last_delta ? e : ERR_CORRUPT;
}

enum err plog_pass_resume(struct plog_pass *p, struct kbatch *b)
{
    uint64_t damaged_at = p->walk.at;
    enum err e = try_by_length(p, b);
    for (uint64_t at = damaged_at + 1; plog_walk_is_damage(e) && at < p->walk.end; at++) {
        e = try_at(p, at, true, b);
    }
    if (!e && b->magic < KBATCH_MAGIC) {
        e = plog_walk_peek(&p->walk, true, b);
    }
    if (e) {
        p->walk.at = damaged_at;
        return plog_walk_is_damage(e) ? ERR_NOTFOUND : e;
    }
    int64_t first = plog_first_offset(b);
    p->next = first > p->next ? first : p->next;
    return ERR_OK;
}
