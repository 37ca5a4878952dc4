// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/scrub/sieve.h"

#include "base/crc32c.h"
#include "base/give_way.h"
#include "broker/storage/batch/old_format.h"

enum {
    CHUNK = 512 * 1024,
    READ_MAX = 192 * 1024,       // of one system call, during which the core is not given up
    LARGE = 16 * CHUNK,          // a damaged length must not claim more memory than this
    OLD_MAX = 128 * 1024 * 1024, // the same for a message of format 0 or 1
    FAILED_READS_MAX = 256       // each may take seconds, so later ones cost a whole chunk
};

void plog_sieve_note(struct plog_sieve *s, const char *flaw)
{
    s->flaw = s->flaw ? s->flaw : flaw;
}

// A file that the log has open stays readable when somebody removes it.
static void open_file(struct plog_sieve *s, const struct plog *log, const struct plog_segment *g)
{
    char path[PLOG_PATH_MAX];
    plog_name_path(path, log->path, g->base, PLOG_KIND_LOG, PLOG_STAGE_LIVE);
    uint64_t size = 0;
    enum err e = plog_file_open(s->env, path, ENV_OPEN_READ, &s->file);
    if (e == ERR_NOTFOUND || e == ERR_IO) {
        plog_sieve_note(s, "its file is missing");
        struct plog_file *held = g->file ? g->file : g->written;
        s->file = held ? plog_file_ref(held) : NULL;
        e = ERR_OK;
    }
    if (!e && s->file) {
        e = s->env->ops->file_size(s->env, s->file->fd, &size);
    }
    s->err = e;
    if (!e && size < s->size) {
        plog_sieve_note(s, "its file is cut");
        s->size = size;
        s->lacks_end = true;
    }
}

void plog_sieve_init(struct plog_sieve *s, const struct plog *log, size_t i)
{
    const struct plog_segment *g = &log->segments[i];
    int64_t end = plog_segment_end(log, i);
    const struct plog_hole *last = plog_holes_find(&log->holes, end - 1);
    *s = (struct plog_sieve){.env = log->env,
                             .base = g->base,
                             .end = end,
                             .size = g->size,
                             .lacks_end = last && last->from < end};
    plog_sieve_seek(s, 0, g->base);
    plog_copy_epochs(log, &s->epochs);
    s->keeps_epochs = log->is_ahead;
    open_file(s, log, g);
}

void plog_sieve_fini(struct plog_sieve *s)
{
    plog_file_drop(&s->file);
    plog_file_drop(&s->direct);
    plog_epochs_fini(&s->epochs);
    buf_fini(&s->memory);
}

void plog_sieve_bypass_cache(struct plog_sieve *s)
{
    const unsigned flags = ENV_OPEN_READ | ENV_OPEN_DIRECT | ENV_OPEN_BLOCKING;
    if (s->file && !s->flaw && plog_file_open(s->env, s->file->path, flags, &s->direct)) {
        s->direct = NULL;
    }
}

void plog_sieve_seek(struct plog_sieve *s, uint64_t at, int64_t offset)
{
    s->at = at;
    s->next = offset;
    s->epoch = -1;
    s->searches = false;
}

// ---- reading

static bool read_all(struct plog_sieve *s, const struct plog_file *f, uint64_t at, uint8_t *p,
                     size_t n)
{
    for (size_t done = 0, got = 0; done < n; done += got) {
        size_t part = n - done < READ_MAX ? n - done : READ_MAX;
        give_way();
        if (s->env->ops->file_read(s->env, f->fd, at + done, p + done, part, &got) || got != part) {
            return false;
        }
    }
    return true;
}

static void read_blocks(struct plog_sieve *s, uint64_t at, uint8_t *p, size_t n)
{
    plog_sieve_note(s, "its file cannot be read");
    for (size_t done = 0; done < n; done += ENV_BLOCK) {
        size_t part = n - done < ENV_BLOCK ? n - done : ENV_BLOCK;
        bool tries = s->failed_reads < FAILED_READS_MAX;
        if (!tries || !read_all(s, s->file, at + done, p + done, part)) {
            s->failed_reads += tries;
            memset(p + done, 0, part);
        }
    }
}

// The window begins at a multiple of ENV_BLOCK, in the file and in memory.
static void fill(struct plog_sieve *s, uint64_t at, size_t n)
{
    uint64_t from = at - at % ENV_BLOCK, to = at + (n > CHUNK ? n : CHUNK) + ENV_BLOCK - 1;
    to -= to % ENV_BLOCK;
    size_t size = (size_t)((to < s->size ? to : s->size) - from);
    buf_clear(&s->memory);
    uint8_t *p = buf_reserve(&s->memory, size + ENV_BLOCK);
    p += (ENV_BLOCK - (uintptr_t)p % ENV_BLOCK) % ENV_BLOCK;
    size_t direct = s->direct ? size - size % ENV_BLOCK : 0;
    if (!read_all(s, s->direct, from, p, direct)) {
        plog_file_drop(&s->direct);
        direct = 0;
    }
    if (!read_all(s, s->file, from + direct, p + direct, size - direct)) {
        read_blocks(s, from + direct, p + direct, size - direct);
    }
    s->window = slice_of(p, size);
    s->window_at = from;
}

struct slice plog_sieve_view(struct plog_sieve *s, uint64_t at, size_t n)
{
    must(at < s->size);
    n = n < s->size - at ? n : (size_t)(s->size - at);
    if (at < s->window_at || at + n > s->window_at + s->window.n) {
        fill(s, at, n);
    }
    return slice_of(s->window.p + (at - s->window_at), n);
}

// ---- judging one batch

static bool large_sum_is_valid(struct plog_sieve *s, uint64_t at, const struct kbatch *b)
{
    if (b->magic < KBATCH_MAGIC) {
        return b->bytes.n <= OLD_MAX;
    }
    uint32_t sum = 0;
    for (size_t done = KBATCH_SUMMED_AT; done < b->bytes.n; done += CHUNK) {
        size_t left = b->bytes.n - done;
        sum = crc32c(sum, plog_sieve_view(s, at + done, left < CHUNK ? left : CHUNK));
    }
    return sum == b->crc;
}

// Whether an intact batch is at this position. *after is the next header; its length is 0 if there
// is none.
static bool is_intact(struct plog_sieve *s, uint64_t at, struct kbatch *b, struct kbatch *after)
{
    if (at >= s->size || kbatch_peek(plog_sieve_view(s, at, KBATCH_HEADER), b) ||
        b->bytes.n > s->size - at || b->base_offset < s->next || b->base_offset >= s->end ||
        b->last_delta < 0 || kbatch_last_offset(b) >= s->end ||
        (b->bytes.n > LARGE && !large_sum_is_valid(s, at, b))) {
        return false;
    }
    struct slice in = plog_sieve_view(s, at, b->bytes.n + KBATCH_HEADER);
    if (kbatch_next(&in, b) || !kbatch_crc_is_valid(b)) {
        return false;
    }
    if (kbatch_peek(in, after)) {
        *after = (struct kbatch){0};
    }
    // The batch overlaps the next one, and would fit into the gap before it.
    return !after->bytes.n || after->base_offset > kbatch_last_offset(b) ||
           after->base_offset <= s->next + b->last_delta;
}

static void correct_epoch(struct plog_sieve *s, struct kbatch *b, const struct kbatch *after)
{
    int32_t listed = plog_epochs_at(&s->epochs, b->base_offset), epoch = b->leader_epoch;
    bool next_agrees = after->bytes.n && after->leader_epoch >= 0 &&
                       after->leader_epoch == plog_epochs_at(&s->epochs, after->base_offset);
    bool stands_alone = (s->epoch >= 0 || !s->at) && (next_agrees || !after->bytes.n);
    bool is_odd = epoch < s->epoch || epoch > plog_epochs_latest(&s->epochs) || stands_alone ||
                  (next_agrees && after->leader_epoch < epoch);
    if (b->magic == KBATCH_MAGIC && listed >= 0 && epoch != listed && epoch != -1 && is_odd &&
        !s->keeps_epochs) {
        plog_sieve_note(s, "a batch has a wrong leader epoch");
        kbatch_assign_offset((uint8_t *)(uintptr_t)b->bytes.p, b->base_offset, listed);
        b->leader_epoch = listed;
    }
    s->epoch = b->leader_epoch == listed ? listed : -1;
}

// ---- after damage

// A value may hold bytes that look like a batch. So the damaged batch's own length is tried first,
// and a batch that only a search has found needs a successor.
static bool skip_by_length(struct plog_sieve *s, struct kbatch *b)
{
    struct kbatch bad, after;
    if (kbatch_peek(plog_sieve_view(s, s->at, KBATCH_HEADER), &bad) ||
        (s->at + bad.bytes.n != s->size && !is_intact(s, s->at + bad.bytes.n, b, &after))) {
        return false;
    }
    s->at += bad.bytes.n;
    return true;
}

// One field of the next header may be damaged, too.
static bool has_successor(struct plog_sieve *s, const struct kbatch *b, const struct kbatch *after)
{
    uint64_t at = s->at + b->bytes.n;
    if (at == s->size || after->magic == KBATCH_MAGIC ||
        (after->bytes.n && after->base_offset > kbatch_last_offset(b))) {
        return true;
    }
    struct slice base = plog_sieve_view(s, at, sizeof(int64_t));
    return base.n == sizeof(int64_t) && (int64_t)be64_get(base.p) == kbatch_last_offset(b) + 1;
}

static bool search(struct plog_sieve *s, struct kbatch *b)
{
    struct kbatch after;
    for (uint64_t stop = s->at + CHUNK; s->at < stop;) {
        if (++s->at == s->size) {
            return true;
        }
        if (is_intact(s, s->at, b, &after) && has_successor(s, b, &after)) {
            return true;
        }
    }
    return false;
}

static enum plog_sifted end_hole(struct plog_sieve *s, int64_t to, struct plog_hole *hole)
{
    *hole = (struct plog_hole){s->next, to > s->next ? to : s->next};
    s->next = hole->to;
    s->searches = false;
    return PLOG_SIFTED_HOLE;
}

enum plog_sifted plog_sieve_next(struct plog_sieve *s, struct kbatch *b, struct plog_hole *hole)
{
    if (s->err || (s->at == s->size && (!s->lacks_end || s->next == s->end))) {
        return PLOG_SIFTED_END;
    }
    if (s->at == s->size) {
        plog_sieve_note(s, "its last batches are missing");
        return end_hole(s, s->end, hole);
    }
    struct kbatch after;
    give_way();
    if (!s->searches && is_intact(s, s->at, b, &after)) {
        correct_epoch(s, b, &after);
        kbatch_guess_time(b);
        s->at += b->bytes.n;
        s->next = kbatch_last_offset(b) + 1;
        return PLOG_SIFTED_BATCH;
    }
    plog_sieve_note(s, "a batch is damaged");
    if ((!s->searches && skip_by_length(s, b)) || search(s, b)) {
        return end_hole(s, s->at == s->size ? s->end : plog_first_offset(b), hole);
    }
    s->searches = true;
    return PLOG_SIFTED_NOTHING;
}
