// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/tier/span.h"

enum { OFFSET_BYTES = 8 };

static bool has(const struct ktier_span *s, uint64_t at, uint64_t n)
{
    return at >= s->at && at + n <= s->at + s->n;
}

// So many bytes, or fewer at the end of the segment.
static size_t up_to(const struct ktier_span *s, uint64_t at, uint64_t n)
{
    return (size_t)(n < s->size - at ? n : s->size - at);
}

struct slice ktier_span_piece(const struct ktier_span *s, uint64_t at, size_t n)
{
    uint64_t skipped = at - s->at;
    const struct slice *piece = s->pieces;
    for (; skipped >= piece->n; piece++) {
        skipped -= piece->n;
    }
    struct slice rest = slice_skip(*piece, (size_t)skipped);
    return rest.n < n ? rest : slice_head(rest, n);
}

void ktier_span_copy(const struct ktier_span *s, uint64_t at, uint8_t *to, size_t n)
{
    for (size_t done = 0; done < n;) {
        struct slice piece = ktier_span_piece(s, at + done, n - done);
        memcpy(to + done, piece.p, piece.n);
        done += piece.n;
    }
}

// Batches of Kafka's old formats have the epoch -1, and a log may not know its first epochs.
static bool has_right_epoch(const struct ktier_span *s, const struct kbatch *b)
{
    size_t n = kbatch_last_offset(b) < s->valid_end ? s->epochs_n : 0;
    while (n && s->epochs[n - 1].start > kbatch_last_offset(b)) {
        n--;
    }
    return n ? b->leader_epoch == s->epochs[n - 1].epoch || b->leader_epoch == -1
             : b->leader_epoch <= s->epoch;
}

// Reads the header at the cursor. Only the length of b->bytes is valid afterwards. ERR_CUT: the
// span lacks it.
static enum err peek(const struct ktier_span *s, const struct ktier_cursor *c, struct kbatch *b)
{
    uint8_t header[KBATCH_HEADER];
    size_t n = up_to(s, c->at, sizeof(header));
    if (!has(s, c->at, n)) {
        return ERR_CUT;
    }
    ktier_span_copy(s, c->at, header, n);
    if (kbatch_peek(slice_of(header, n), b)) {
        return ERR_MALFORMED;
    }
    b->bytes.p = b->records.p = NULL;
    bool fits = b->bytes.n <= s->size - c->at && b->base_offset >= c->next &&
                b->base_offset < s->end && b->last_delta >= 0 && kbatch_last_offset(b) < s->end &&
                has_right_epoch(s, b);
    return fits ? ERR_OK : ERR_MALFORMED;
}

// The batch and the offset of the next one.
static size_t extent_of(const struct ktier_span *s, uint64_t at, const struct kbatch *b)
{
    return up_to(s, at, b->bytes.n + OFFSET_BYTES);
}

// A batch is copied for that only if it lies in several pieces.
static bool is_sound(const struct ktier_span *s, uint64_t at, const struct kbatch *b)
{
    size_t n = extent_of(s, at, b);
    struct slice bytes = ktier_span_piece(s, at, n);
    struct buf copy = {0};
    if (bytes.n < n) {
        ktier_span_copy(s, at, buf_reserve(&copy, n), n);
        bytes = buf_slice(&copy);
    }
    struct kbatch whole;
    bool is_last = n == b->bytes.n;
    bool result = kbatch_peek(bytes, &whole) == ERR_OK && kbatch_crc_is_valid(&whole) &&
                  (is_last || (n == b->bytes.n + OFFSET_BYTES &&
                               (int64_t)be64_get(bytes.p + b->bytes.n) > kbatch_last_offset(b)));
    buf_fini(&copy);
    return result;
}

static void pass(struct ktier_cursor *c, const struct kbatch *b, bool is_checked)
{
    *c = (struct ktier_cursor){.at = c->at + b->bytes.n,
                               .next = kbatch_last_offset(b) + 1,
                               .mark = kbatch_last_offset(b) < c->mark ? c->mark : -1,
                               .unchecked = is_checked ? 0 : b->bytes.n};
}

// A gap or damage follows a batch of which only the header was seen. That header may be the cause,
// and then no later download would find a batch at the cursor.
static void step_back(struct ktier_cursor *c)
{
    *c = (struct ktier_cursor){.at = c->at - c->unchecked, .mark = -1, .checks = true};
}

enum ktier_seek ktier_span_seek(const struct ktier_span *s, const struct ktier_wish *wish,
                                struct ktier_cursor *c, size_t *need)
{
    for (;;) {
        struct kbatch b = {.base_offset = s->end};
        enum err e = c->at < s->size ? peek(s, c, &b) : ERR_OK;
        if (e == ERR_CUT) {
            *need = up_to(s, c->at, KBATCH_HEADER);
            return KTIER_NEEDS;
        }
        if (c->mark >= 0 && (e || kbatch_last_offset(&b) > c->mark)) {
            return KTIER_MISPLACED;
        }
        if (c->unchecked && (e || (b.base_offset > c->next && b.base_offset > wish->offset))) {
            step_back(c);
            continue;
        }
        if (e) {
            return KTIER_DAMAGED;
        }
        if (c->at == s->size) {
            return KTIER_ENDED;
        }
        bool is_below = kbatch_last_offset(&b) < wish->offset;
        if (is_below && !c->checks) {
            pass(c, &b, false);
            continue;
        }
        *need = extent_of(s, c->at, &b);
        if (!has(s, c->at, *need)) {
            return KTIER_NEEDS;
        }
        bool is_beyond = b.base_offset >= wish->limit;
        bool ends_log = kbatch_last_offset(&b) + 1 == wish->log_end && !wish->skips_markers;
        if (!is_below && !is_beyond && (wish->keeps_empty || ends_log || !kbatch_is_empty(&b)) &&
            !(wish->skips_markers && (b.attributes & KBATCH_CONTROL))) {
            return KTIER_FOUND;
        }
        if (!is_sound(s, c->at, &b)) {
            return KTIER_DAMAGED;
        }
        if (is_beyond) {
            return KTIER_ENDED;
        }
        pass(c, &b, true);
    }
}

bool ktier_span_check(const struct ktier_span *s, const struct ktier_wish *wish,
                      struct ktier_cursor *c, size_t max, bool first_whole)
{
    uint64_t from = c->at;
    struct kbatch b;
    while (c->at < s->size && peek(s, c, &b) == ERR_OK && b.base_offset < wish->limit &&
           (wish->keeps_empty || c->at == from || !kbatch_is_empty(&b)) &&
           has(s, c->at, extent_of(s, c->at, &b))) {
        bool is_first = c->at == from;
        if (c->at - from + b.bytes.n > max && !(is_first && first_whole)) {
            break;
        }
        if (!is_sound(s, c->at, &b)) {
            return !is_first;
        }
        pass(c, &b, true);
    }
    return true;
}
