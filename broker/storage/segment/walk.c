// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/segment/walk.h"

#include "base/crc32c.h"

enum {
    CHUNK = 256 * 1024,
    SHORT_CHUNK = 8 * 1024,
    SECTOR = 512,
    OLD_MAX = 128 * 1024 * 1024 // a larger message of format 0 or 1 is taken for damage
};

void plog_walk_init(struct plog_walk *w, struct plog_file *file, uint64_t at, uint64_t end,
                    bool is_short)
{
    *w = (struct plog_walk){
        .file = file, .at = at, .end = end, .chunk = is_short ? SHORT_CHUNK : CHUNK};
}

void plog_walk_fini(struct plog_walk *w)
{
    buf_fini(&w->window);
}

// The bytes from w->at on that the window holds.
static struct slice held(const struct plog_walk *w)
{
    if (w->at < w->window_at || w->at >= w->window_at + w->window.n) {
        return slice_of(w->window.p, 0);
    }
    return slice_skip(buf_slice(&w->window), (size_t)(w->at - w->window_at));
}

// Makes the window hold n bytes from w->at on, if the file has them.
static enum err fill(struct plog_walk *w, size_t n)
{
    if (held(w).n >= n) {
        return ERR_OK;
    }
    uint64_t left = w->end - w->at;
    size_t want = n > w->chunk ? n : w->chunk;
    want = want < left ? want : (size_t)left;
    buf_clear(&w->window);
    struct env *env = w->file->env;
    size_t got;
    enum err e =
        env->ops->file_read(env, w->file->fd, w->at, buf_reserve(&w->window, want), want, &got);
    w->window.n = e ? 0 : got;
    w->window_at = w->at;
    return e;
}

enum err plog_walk_peek(struct plog_walk *w, bool whole, struct kbatch *b)
{
    if (w->at >= w->end) {
        return ERR_NOTFOUND;
    }
    enum err e = fill(w, KBATCH_HEADER);
    e = e ? e : kbatch_peek(held(w), b);
    if (e) {
        return e;
    }
    if (b->bytes.n > w->end - w->at) {
        return ERR_CUT;
    }
    if (whole) {
        e = fill(w, b->bytes.n);
        struct slice bytes = held(w);
        e = e ? e : kbatch_next(&bytes, b);
    }
    kbatch_guess_time(b);
    return e;
}

enum err plog_walk_verify(struct plog_walk *w, const struct kbatch *b)
{
    if (b->magic < KBATCH_MAGIC || b->bytes.n <= CHUNK) {
        struct kbatch whole;
        enum err e = b->bytes.n > OLD_MAX ? ERR_CORRUPT : plog_walk_peek(w, true, &whole);
        return e || kbatch_crc_is_valid(&whole) ? e : ERR_CORRUPT;
    }
    return plog_walk_verify_sum(w, b);
}

enum err plog_walk_verify_sum(struct plog_walk *w, const struct kbatch *b)
{
    uint64_t at = w->at, end = at + b->bytes.n;
    uint32_t sum = 0;
    enum err e = ERR_OK;
    for (w->at += KBATCH_SUMMED_AT; w->at < end && !e;) {
        e = fill(w, 1);
        struct slice part = held(w);
        part.n = part.n < end - w->at ? part.n : (size_t)(end - w->at);
        e = e || part.n ? e : ERR_CUT;
        sum = crc32c(sum, part);
        w->at += part.n;
    }
    w->at = at;
    return e || sum == b->crc ? e : ERR_CORRUPT;
}

enum err plog_walk_find_zeros(struct plog_walk *w, size_t from, size_t to, bool *found)
{
    static const uint8_t zeros[SECTOR];
    uint64_t at = w->at, end = to < w->end - at ? at + to : w->end;
    enum err e = ERR_OK;
    *found = false;
    for (w->at += from; w->at < end && !e && !*found;) {
        size_t part = SECTOR - w->at % SECTOR;
        part = part < end - w->at ? part : (size_t)(end - w->at);
        e = fill(w, part);
        struct slice bytes = held(w);
        *found = bytes.n < part || slice_has_prefix(bytes, slice_of(zeros, part));
        w->at += part;
    }
    w->at = at;
    return e;
}
