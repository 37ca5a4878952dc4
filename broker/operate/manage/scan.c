// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/scan.h"

#include "base/give_way.h"

// The steps grow, so that a short page decodes few records in vain.
enum { STEP_MIN = 64, STEP_MAX = 2048, GIVE_WAY_RECORDS = 256, GIVE_WAY_BYTES = 1024 };

static bool needs_decoding(const struct kscan *s, const struct kmanage_record *r)
{
    return s->decoder && kmanage_decode_applies(s->decoder, s->key_as, s->value_as, r);
}

// Whether the filter looks at anything that may be decoded, in the record or else in its batch.
static bool may_match_decoded(const struct kscan *s, const struct kmanage_record *r,
                              struct slice batch)
{
    enum kfilter_place place = s->filter->place;
    if (!s->decoder || place == KFILTER_HEADERS) {
        return false;
    }
    enum kdecode_as key_as = place == KFILTER_VALUE ? KDECODE_RAW : s->key_as;
    enum kdecode_as value_as = place == KFILTER_KEY ? KDECODE_RAW : s->value_as;
    return batch.p ? kmanage_decode_may_apply_to_batch(key_as, value_as, r->topic, batch)
                   : kmanage_decode_applies(s->decoder, key_as, value_as, r);
}

static bool is_wanted(const struct kscan *s, struct kscan_source *source)
{
    struct kfetched *f = &source->fetched;
    const struct kmanage_record *r = &f->record;
    bool is_early = r->timestamp < s->until_ms || s->until_ms == INT64_MAX;
    source->last_early = is_early ? r->offset : source->last_early;
    if (!is_early || (r->timestamp >= 0 && r->timestamp < s->since_ms)) {
        return false;
    }
    if (!s->filter || may_match_decoded(s, r, SLICE_NULL)) {
        return true;
    }
    if (f->opened.p && !kfilter_may_match(s->filter, f->opened) &&
        !may_match_decoded(s, r, f->opened)) {
        source->last_early = kfetched_skip_batch(f);
        return false;
    }
    return kfilter_matches(s->filter, r);
}

// False: the source has no further wanted record.
static bool peek(struct kscan *s, struct kscan_source *source)
{
    struct kfetched *f = &source->fetched;
    for (; kfetched_peek(f, &s->budget); kfetched_take(f)) {
        if (++s->seen % GIVE_WAY_RECORDS == 0 || f->opened.n > GIVE_WAY_BYTES) {
            give_way();
        }
        if (is_wanted(s, source)) {
            return true;
        }
    }
    kfetched_fini(f);
    return false;
}

static bool is_before(const struct kscan_source *a, const struct kscan_source *b)
{
    const struct kmanage_record *x = &a->fetched.record, *y = &b->fetched.record;
    return x->timestamp != y->timestamp ? x->timestamp < y->timestamp : x->partition < y->partition;
}

static void sift_down(struct kscan_source **heap, size_t n, size_t i)
{
    for (size_t child; (child = 2 * i + 1) < n; i = child) {
        child += child + 1 < n && is_before(heap[child + 1], heap[child]);
        if (!is_before(heap[child], heap[i])) {
            break;
        }
        struct kscan_source *parent = heap[i];
        heap[i] = heap[child];
        heap[child] = parent;
    }
}

static void begin(struct kscan *s)
{
    s->step_max = STEP_MIN;
    s->heap = mem_alloc((s->sources_n + 1) * sizeof(struct kscan_source *));
    for (size_t i = 0; i < s->sources_n; i++) {
        s->sources[i].fetched.unpacker = &s->unpacker;
        if (peek(s, &s->sources[i])) {
            s->heap[s->heap_n++] = &s->sources[i];
        }
    }
    for (size_t i = s->heap_n / 2; i-- > 0;) {
        sift_down(s->heap, s->heap_n, i);
    }
}

// Returns the bytes of the record.
static size_t keep(struct kscan *s, const struct kmanage_record *r)
{
    struct kmanage_record *to = &s->records[s->n++];
    *to = *r;
    to->key = arena_copy(&s->mem, r->key);
    to->value = arena_copy(&s->mem, r->value);
    to->headers = arena_copy(&s->mem, r->headers);
    s->needs_decoding = s->needs_decoding || needs_decoding(s, r);
    return r->key.n + r->value.n + r->headers.n;
}

void kscan_step(struct kscan *s)
{
    if (!s->heap) {
        begin(s);
    }
    arena_reset(&s->mem);
    s->records = arena_alloc(&s->mem, (size_t)s->step_max * sizeof(*s->records));
    s->n = 0;
    s->needs_decoding = false;
    for (size_t bytes = 0; s->heap_n > 0 && s->n < s->step_max && bytes < KMANAGE_DECODE_BYTES;) {
        bytes += keep(s, &s->heap[0]->fetched.record);
        kfetched_take(&s->heap[0]->fetched);
        if (!peek(s, s->heap[0])) {
            s->heap[0] = s->heap[--s->heap_n];
        }
        sift_down(s->heap, s->heap_n, 0);
    }
    s->step_max = s->step_max < STEP_MAX ? 2 * s->step_max : STEP_MAX;
    s->is_at_end = s->heap_n == 0;
}

void kscan_fini(struct kscan *s)
{
    for (size_t i = 0; i < s->sources_n; i++) {
        kfetched_fini(&s->sources[i].fetched);
    }
    mem_free(s->heap);
    arena_fini(&s->mem);
    plog_unpacker_fini(&s->unpacker);
}
