// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/scrub/excerpt.h"

enum { EXCERPT_BYTES = 1024 * 1024 };

uint64_t plog_digest(const struct kbatch *b)
{
    enum { OLD_SUM_AT = 12 };
    uint32_t sum = b->magic < KBATCH_MAGIC ? be32_get(b->bytes.p + OLD_SUM_AT) : b->crc;
    uint64_t place = (uint64_t)b->base_offset * 0x9e3779b97f4a7c15U + (uint32_t)b->leader_epoch;
    return kbatch_is_empty(b) ? 0 : place * ((uint64_t)sum << 1 | 1);
}

bool plog_shows_compaction(const struct kbatch *b, int64_t expected)
{
    return b->magic < KBATCH_MAGIC || b->base_offset != expected || b->count <= b->last_delta ||
           b->attributes & KBATCH_DELETE_HORIZON;
}

bool plog_may_be_compacted(const struct plog *log, int64_t offset)
{
    return log->conf.cleanup_compact || offset < log->entry->offsets[PLOG_FIRST_DIRTY];
}

// Finds the index entry before the offset.
static void find_entry(struct plog_excerpt *x, const struct plog_index *index)
{
    uint64_t at = 0;
    if (!plog_index_find(index, x->sieve.base, x->from, &at) && at > 0 &&
        !plog_index_find_behind(index, x->sieve.base, at - 1, &x->entry_last, &at)) {
        x->entry_at = at;
    }
}

// Begins at that entry, if the batch there confirms it.
static void seek(struct plog_excerpt *x)
{
    struct plog_sieve *s = &x->sieve;
    struct kbatch b;
    if (x->entry_at && x->entry_at < s->size && x->entry_last <= x->from &&
        !kbatch_peek(plog_sieve_view(s, x->entry_at, KBATCH_HEADER), &b) &&
        kbatch_last_offset(&b) == x->entry_last && b.base_offset >= s->base &&
        b.base_offset <= x->entry_last) {
        plog_sieve_seek(s, x->entry_at, b.base_offset);
    }
}

void plog_excerpt_begin(struct plog *log, struct plog_excerpt *x)
{
    int64_t limit = x->use == PLOG_EXCERPT_DIGEST ? log->high_watermark : log->end;
    x->to = x->to < limit ? x->to : limit;
    x->until = x->from;
    x->last_epoch = -1;
    x->resumes_at = x->from < plog_first_base(log) ? plog_first_base(log) : INT64_MAX;
    x->is_compacted = plog_may_be_compacted(log, x->from);
    if (x->from < plog_first_base(log) || x->from >= x->to) {
        return;
    }
    size_t i = plog_segment_of(log, x->from);
    plog_sieve_init(&x->sieve, log, i);
    const struct plog_hole *hole = plog_holes_find(&log->holes, x->sieve.base);
    x->is_known = hole && hole->from < x->sieve.end;
    if (x->sieve.err ||
        plog_segment_index(&log->segments[i], log->env, log->path, PLOG_KIND_INDEX, &x->index)) {
        x->index = (struct plog_index){0};
    } else if (!x->index.env) { // it is in the log's memory, which changes
        find_entry(x, &x->index);
        x->index = (struct plog_index){0};
    }
}

// The receiver may refuse a gap, so the batches before it are an excerpt of their own.
static bool stops_at_gap(struct plog_excerpt *x, int64_t gap_end)
{
    if (x->use != PLOG_EXCERPT_BATCHES || x->is_compacted || gap_end <= x->until) {
        return false;
    }
    x->resumes_at = gap_end < x->resumes_at ? gap_end : x->resumes_at;
    return x->batches.n > 0;
}

// Returns whether the excerpt goes on.
static bool take(struct plog_excerpt *x, size_t *bytes)
{
    struct plog_sieve *s = &x->sieve;
    struct kbatch b;
    struct plog_hole hole;
    enum plog_sifted found = plog_sieve_next(s, &b, &hole);
    if (found == PLOG_SIFTED_END) {
        x->is_thinned |= x->is_compacted && x->until < s->end;
        x->until = s->err || stops_at_gap(x, s->end) ? x->until : s->end;
        return false;
    }
    if (found == PLOG_SIFTED_NOTHING || s->next <= x->from) {
        return true;
    }
    if (found == PLOG_SIFTED_HOLE) {
        x->resumes_at = hole.from < hole.to && hole.to < x->resumes_at ? hole.to : x->resumes_at;
        return hole.from == hole.to;
    }
    if (b.magic == KBATCH_MAGIC && stops_at_gap(x, b.base_offset)) {
        return false;
    }
    x->is_thinned |= x->is_compacted && plog_shows_compaction(&b, x->until);
    if (s->next > x->to) {
        x->until = b.magic == KBATCH_MAGIC && b.base_offset > x->until ? b.base_offset : x->until;
        return false;
    }
    if (x->use == PLOG_EXCERPT_BATCHES) {
        buf_put_slice(&x->batches, b.bytes);
    }
    x->digest += plog_digest(&b);
    x->until = s->next;
    *bytes += b.bytes.n;
    return *bytes < EXCERPT_BYTES && x->until < x->to;
}

void plog_excerpt_read(struct plog_excerpt *x)
{
    struct plog_sieve *s = &x->sieve;
    if (!s->env) {
        return;
    }
    must(!s->memory.p);
    s->memory = x->memory;
    if (x->use == PLOG_EXCERPT_DIGEST) {
        plog_sieve_bypass_cache(s);
    }
    if (x->index.env) {
        find_entry(x, &x->index);
        plog_index_close(&x->index);
    }
    seek(x);
    for (size_t bytes = 0; take(x, &bytes);) {
    }
    x->until = x->until < x->to ? x->until : x->to;
    x->last_epoch = plog_epochs_at(&s->epochs, x->until - 1);
    x->is_damaged = s->flaw != NULL;
    x->memory = s->memory;
    s->memory = (struct buf){0};
    plog_sieve_fini(s);
}

void plog_excerpt_fini(struct plog_excerpt *x)
{
    buf_fini(&x->batches);
    buf_fini(&x->memory);
}
