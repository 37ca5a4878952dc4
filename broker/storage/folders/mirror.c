// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/folders/mirror.h"

#include <stdlib.h>

#include "base/mem.h"
#include "broker/storage/files/epochs.h"

enum {
    PIECE_BYTES = 256 * 1024,
    FILE_COST = 128 * 1024, // opening and syncing a file counts as so many bytes
    REMOVAL_RATIO = 64,     // removing a file is about so much faster than copying it
    RESERVE_MAX = 1 << 30   // or 1% of the disk stays free for the logs that are there
};

struct plog_mirror_step {
    char *name;
    uint64_t at, size; // the copy has so many bytes, and shall have so many
    bool removes;
    int64_t base, end; // the offsets of a segment; -1: it is another file
};

// ---- the files of a folder

struct file {
    char *name;
    uint64_t size;
    bool is_parsed;
    struct plog_name parsed;
    uint64_t copied;
};

struct files {
    struct file *v;
    size_t n, cap;
};

static void add_file(void *ctx, const char *name, uint64_t size)
{
    struct files *all = ctx;
    mem_grow((void **)&all->v, &all->cap, all->n + 1, sizeof(*all->v));
    struct file *f = &all->v[all->n++];
    *f = (struct file){.name = mem_strdup(name), .size = size};
    f->is_parsed = plog_name_parse(name, &f->parsed);
}

// Kafka resumes a move with the files that it finds. So the copy is always a beginning of the log,
// and a segment gets its offset index last: Kafka checks a segment that has none.
static int compare(const void *x, const void *y)
{
    const struct file *a = x, *b = y;
    if (a->is_parsed != b->is_parsed) {
        return a->is_parsed - b->is_parsed;
    }
    if (a->is_parsed && a->parsed.offset != b->parsed.offset) {
        return a->parsed.offset < b->parsed.offset ? -1 : 1;
    }
    int last = a->is_parsed
                   ? (a->parsed.kind == PLOG_KIND_INDEX) - (b->parsed.kind == PLOG_KIND_INDEX)
                   : 0;
    return last ? last : strcmp(a->name, b->name);
}

static enum err list(struct env *env, const char *path, struct files *all)
{
    enum err e = path ? env->ops->list(env, path, add_file, all) : ERR_OK;
    if (all->n) {
        qsort(all->v, all->n, sizeof(*all->v), compare);
    }
    return e;
}

static void free_files(struct files *all)
{
    for (size_t i = 0; i < all->n; i++) {
        mem_free(all->v[i].name);
    }
    mem_free(all->v);
}

static bool is_segment(const struct file *f)
{
    return f->is_parsed && f->parsed.kind == PLOG_KIND_LOG && f->parsed.stage == PLOG_STAGE_LIVE;
}

// ---- the steps of a pass

// The indexes of the active segment and the latest snapshots are written in place.
static bool is_for_last_pass(const struct plog_outline *o, const struct file *f)
{
    return f->is_parsed && f->parsed.offset >= o->active_base &&
           !(f->parsed.offset == o->active_base && is_segment(f));
}

// The epochs in memory are newer than their file, so the caller writes those.
static bool is_wanted(const struct plog_outline *o, const struct file *f)
{
    if (!f->is_parsed) {
        return !slice_has_prefix(slice_str(f->name), SLICE_LIT(PLOG_EPOCHS_FILE));
    }
    return f->parsed.stage == PLOG_STAGE_LIVE && (o->is_last || !is_for_last_pass(o, f));
}

static void keep_wanted(const struct plog_outline *o, struct files *all)
{
    size_t kept = 0;
    for (struct file *f = all->v; f < all->v + all->n; f++) {
        if (!is_wanted(o, f)) {
            mem_free(f->name);
            continue;
        }
        f->size = is_segment(f) && f->parsed.offset == o->active_base ? o->active_size : f->size;
        f->copied = UINT64_MAX;
        all->v[kept++] = *f;
    }
    all->n = kept;
}

static void add_step(struct plog_mirror *m, const char *name, struct plog_mirror_step step)
{
    mem_grow((void **)&m->steps, &m->steps_cap, m->steps_n + 1, sizeof(*m->steps));
    step.name = mem_strdup(name);
    m->steps[m->steps_n++] = step;
}

// Files that were set aside may get the name of an earlier one, but only in a truncation.
static bool is_rewritten(const struct plog_outline *o, const struct file *f)
{
    return f->is_parsed ? f->parsed.offset >= o->rewritten : o->rewritten != INT64_MAX;
}

static void add_removals(struct plog_mirror *m, struct files *from, const struct files *to)
{
    for (size_t i = to->n; i-- > 0;) {
        const struct file *copy = &to->v[i];
        struct file *f = from->n ? bsearch(copy, from->v, from->n, sizeof(*f), compare) : NULL;
        if (f && copy->size <= f->size && !is_rewritten(&m->outline, f)) {
            f->copied = copy->size;
        } else if (!m->own || strcmp(copy->name, m->own) != 0) {
            add_step(m, copy->name, (struct plog_mirror_step){.size = copy->size, .removes = true});
        }
    }
}

static int64_t end_of(const struct plog_mirror *m, const struct files *all, const struct file *f)
{
    while (++f < all->v + all->n) {
        if (is_segment(f)) {
            return f->parsed.offset;
        }
    }
    return m->outline.end;
}

static void note_progress(struct plog_mirror *m, const struct plog_mirror_step *s)
{
    double share = s->at < s->size ? (double)s->at / (double)s->size : 1;
    m->end = s->base + (int64_t)(share * (double)(s->end - s->base));
}

static void add_copies(struct plog_mirror *m, const struct files *from)
{
    for (const struct file *f = from->v; f < from->v + from->n; f++) {
        bool exists = f->copied != UINT64_MAX;
        struct plog_mirror_step s = {.at = exists ? f->copied : 0, .size = f->size, .base = -1};
        if (is_segment(f)) {
            s.base = f->parsed.offset;
            s.end = end_of(m, from, f);
            m->bytes += s.at;
        }
        if (is_segment(f) && exists) {
            note_progress(m, &s);
        }
        if (f->copied != f->size) {
            m->left += s.size - s.at;
            m->left_to_last += is_for_last_pass(&m->outline, f) ? s.size - s.at : 0;
            add_step(m, f->name, s);
        }
    }
}

void plog_mirror_fini(struct plog_mirror *m)
{
    for (size_t i = 0; i < m->steps_n; i++) {
        mem_free(m->steps[i].name);
    }
    mem_free(m->steps);
    *m =
        (struct plog_mirror){.env = m->env, .from = m->from, .to = m->to, .own = m->own, .end = -1};
}

enum err plog_mirror_begin(struct plog_mirror *m, struct plog_outline outline)
{
    struct files from = {0}, to = {0};
    plog_mirror_fini(m);
    m->outline = outline;
    enum err e = list(m->env, m->from, &from);
    m->is_unreadable = e != ERR_OK;
    e = e ? e : list(m->env, m->to, &to);
    if (!e) {
        keep_wanted(&outline, &from);
        add_removals(m, &from, &to);
        add_copies(m, &from);
    }
    free_files(&from);
    free_files(&to);
    return e;
}

// ---- copying

static enum err check_space(const struct plog_mirror *m)
{
    uint64_t total, usable;
    if (m->env->ops->total_space(m->env, m->to, &total) ||
        m->env->ops->free_space(m->env, m->to, &usable)) {
        return ERR_OK;
    }
    uint64_t reserve = total / 100 < RESERVE_MAX ? total / 100 : RESERVE_MAX;
    return usable < m->left + reserve ? ERR_NOSPACE : ERR_OK;
}

static enum err copy_bytes(struct plog_mirror *m, struct plog_mirror_step *s,
                           const struct plog_file *from, const struct plog_file *to, uint64_t until)
{
    const struct env_ops *ops = m->env->ops;
    size_t room = until - s->at < PIECE_BYTES ? (size_t)(until - s->at) : PIECE_BYTES;
    uint8_t *piece = mem_alloc(room + 1);
    enum err e = ERR_OK;
    while (s->at < until && !e) {
        size_t n = until - s->at < room ? (size_t)(until - s->at) : room, got;
        e = ops->file_read(m->env, from->fd, s->at, piece, n, &got);
        m->is_unreadable = e != ERR_OK;
        e = e ? e : got < n ? ERR_CUT : ops->file_write(m->env, to->fd, s->at, piece, n);
        s->at += e ? 0 : n;
        m->left -= e ? 0 : n;
        m->bytes += e || s->base < 0 ? 0 : n;
    }
    mem_free(piece);
    return e;
}

// Retention of a segment without timestamps goes by the time of its file.
static enum err copy_time(const struct plog_file *from, const struct plog_file *to)
{
    struct wall modified;
    enum err e = from->env->ops->file_time(from->env, from->fd, &modified);
    return e ? e : to->env->ops->file_set_time(to->env, to->fd, modified);
}

static enum err open_in(struct env *env, const char *folder, const char *name, unsigned flags,
                        struct plog_file **f)
{
    char path[PLOG_PATH_MAX];
    plog_path(path, folder, name, "");
    return plog_file_open(env, path, flags, f);
}

// The log may have removed or truncated the file. The next pass then knows.
static enum err copy(struct plog_mirror *m, struct plog_mirror_step *s, uint64_t bytes)
{
    struct plog_file *from = NULL, *to = NULL;
    enum err e = open_in(m->env, m->from, s->name, ENV_OPEN_READ, &from);
    bool is_gone = e == ERR_NOTFOUND;
    m->is_unreadable = e == ERR_IO;
    e = e ? e : open_in(m->env, m->to, s->name, ENV_OPEN_WRITE | ENV_OPEN_CREATE, &to);
    e = e ? e : copy_bytes(m, s, from, to, s->size - s->at < bytes ? s->size : s->at + bytes);
    if ((is_gone || e == ERR_CUT) && !m->outline.is_last) {
        m->left -= s->size - s->at;
        s->at = s->size;
        e = ERR_OK;
    } else if (!e && s->base >= 0) {
        e = copy_time(from, to);
        note_progress(m, s);
    }
    e = e || !to ? e : m->env->ops->file_sync(m->env, to->fd);
    plog_file_drop(&from);
    plog_file_drop(&to);
    return e;
}

enum err plog_mirror_run(struct plog_mirror *m, uint64_t bytes)
{
    enum err e = ERR_OK;
    bool has_space = false;
    for (uint64_t cost = 0; cost < bytes && !e && !plog_mirror_is_done(m);) {
        struct plog_mirror_step *s = &m->steps[m->next];
        uint64_t left = m->left;
        if (s->removes) {
            e = plog_small_remove(m->env, m->to, s->name);
            cost += s->size / REMOVAL_RATIO;
        } else {
            e = has_space ? ERR_OK : check_space(m);
            has_space = true;
            e = e ? e : copy(m, s, bytes - cost);
        }
        cost += FILE_COST + (left - m->left);
        m->next += !e && (s->removes || s->at == s->size);
    }
    return e ? e : m->env->ops->sync_dir(m->env, m->to);
}
