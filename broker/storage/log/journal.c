// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/log/journal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/crc32c.h"
#include "base/hash.h"
#include "broker/storage/files/listing.h"
#include "broker/storage/log/log.h"

#define JOURNAL_FILE "reeve-journal"

enum { VERSION = 1, FRAME_BYTES = 8, ZEROS = 64 * 1024 }; // the frame is a checksum and a length

struct entry {
    int64_t mark, base;
    uint64_t at; // in the segment
    int32_t partition;
    struct slice topic, bytes;
};

// ---- the file

void plog_journal_guard(struct plog_dir *d)
{
    d->guards_journal = true;
}

static enum err set_guard(struct plog_dir *d, bool exists)
{
    char path[PLOG_PATH_MAX];
    plog_path(path, d->path, PLOG_JOURNAL_GUARD, "");
    const struct env_ops *ops = d->env->ops;
    enum err e = !d->guards_journal ? ERR_OK
                 : exists           ? ops->make_dir(d->env, path)
                                    : ops->remove_dir(d->env, path);
    return e == ERR_NOTFOUND && !exists ? ERR_OK : e;
}

// A direct write needs aligned memory. `memory` has ENV_BLOCK bytes to spare.
static uint8_t *align(uint8_t *memory)
{
    return memory + (-(uintptr_t)memory % ENV_BLOCK);
}

static enum err open_journal(struct plog_dir *d)
{
    char path[PLOG_PATH_MAX];
    plog_path(path, d->path, JOURNAL_FILE, "");
    unsigned flags = ENV_OPEN_WRITE | ENV_OPEN_CREATE;
    enum err e =
        plog_file_open(d->env, path, flags | ENV_OPEN_DIRECT | ENV_OPEN_BLOCKING, &d->journal);
    return e == ERR_UNSUPPORTED ? plog_file_open(d->env, path, flags, &d->journal) : e;
}

enum err plog_journal_create(struct plog_dir *d, uint64_t bytes)
{
    const struct env_ops *ops = d->env->ops;
    must(bytes / 2 % ENV_BLOCK == 0);
    must(bytes <= PLOG_SMALL_MAX);
    uint64_t free_bytes;
    if (!ops->free_space(d->env, d->path, &free_bytes) && free_bytes < 2 * bytes) {
        return ERR_NOSPACE; // the records need that space more
    }
    enum err e = set_guard(d, true);
    e = e ? e : open_journal(d);
    uint8_t *zeros = mem_zalloc(ZEROS + ENV_BLOCK);
    for (uint64_t at = 0; at < bytes && !e; at += ZEROS) {
        e = ops->file_write(d->env, d->journal->fd, at, align(zeros),
                            bytes - at < ZEROS ? (size_t)(bytes - at) : ZEROS);
    }
    mem_free(zeros);
    e = e ? e : ops->file_sync(d->env, d->journal->fd);
    e = e ? e : ops->sync_dir(d->env, d->path);
    if (e) {
        (void)!plog_journal_remove(d);
    }
    return e;
}

// Writes whole blocks. The durable bytes of the first one are repeated, as the page cache would do.
enum err plog_journal_write(struct plog_dir *d, uint64_t at, struct slice entries)
{
    size_t repeated = at % ENV_BLOCK, end = repeated + entries.n;
    size_t n = (end + ENV_BLOCK - 1) / ENV_BLOCK * ENV_BLOCK;
    uint8_t *memory = mem_alloc(n + ENV_BLOCK), *blocks = align(memory);
    memcpy(blocks, d->journal_tail, repeated);
    memcpy(blocks + repeated, entries.p, entries.n);
    memset(blocks + end, 0, n - end);
    memcpy(d->journal_tail, blocks + end - end % ENV_BLOCK, end % ENV_BLOCK);
    enum err e = d->env->ops->file_write(d->env, d->journal->fd, at - repeated, blocks, n);
    mem_free(memory);
    return e ? e : d->env->ops->file_sync(d->env, d->journal->fd);
}

enum err plog_journal_remove(struct plog_dir *d)
{
    plog_file_drop(&d->journal);
    enum err e = plog_small_remove(d->env, d->path, JOURNAL_FILE);
    e = e ? e : set_guard(d, false);
    return e ? e : d->env->ops->sync_dir(d->env, d->path);
}

// ---- the mark

// Kafka and every release of this broker remove a file with such a name when they open the log. So
// the entries are void if a program without the journal has had the log meanwhile.
static struct plog_name name_of(int64_t mark)
{
    return (struct plog_name){mark, PLOG_KIND_INDEX, PLOG_STAGE_DELETED};
}

// A mark cannot be guessed, so no bytes that a client has sent pass for an entry.
static void make_mark(struct plog *log)
{
    uint64_t serial = ++log->dir->marks;
    uint64_t hash = hash_bytes(log->env->seed, slice_of(&serial, sizeof(serial)));
    struct plog_name name = name_of((int64_t)(hash % PLOG_OFFSET_MAX) + 1);
    char text[PLOG_NAME_MAX];
    plog_name_fmt(text, name.offset, name.kind, name.stage);
    if (plog_small_write(log->env, log->path, text, SLICE_LIT("")) == ERR_OK) {
        log->covered = (struct plog_covered){.mark = name.offset, .base = -1};
        log->names_changed = true;
    }
}

enum err plog_journal_unmark(struct plog *log)
{
    struct plog_name name = name_of(log->covered.mark);
    enum err e = name.offset ? plog_listed_remove(log->env, log->path, &name) : ERR_OK;
    if (!e) {
        log->covered.mark = 0;
    }
    return e;
}

enum err plog_journal_leave(struct plog *log)
{
    if (!log->covered.mark) {
        return ERR_OK;
    }
    enum err e = ERR_OK;
    for (const struct plog_segment *s = log->segments; s <= plog_active(log) && !e; s++) {
        const struct plog_file *f = s == plog_active(log) ? s->file : s->written;
        e = f ? log->env->ops->file_sync(log->env, f->fd) : ERR_OK;
    }
    e = e ? e : plog_journal_unmark(log);
    e = e ? e : log->env->ops->sync_dir(log->env, log->path);
    return e ? plog_fail(log, e, "a sync") : ERR_OK;
}

// ---- entries

void plog_journal_on_synced(struct plog *log, struct plog_covered synced)
{
    const struct plog_covered *c = &log->covered;
    if (synced.mark == c->mark &&
        (synced.base > c->base || (synced.base == c->base && synced.size > c->size))) {
        log->covered = synced;
        log->journal_entry = NULL;
    }
}

void plog_journal_retract(struct plog *log)
{
    log->covered.base = -1;
}

static void begin_entry(const struct plog *log, struct buf *entry)
{
    buf_put_i64(entry, 0); // the frame
    buf_put_u8(entry, VERSION);
    buf_put_i64(entry, log->covered.mark);
    buf_put_i64(entry, log->covered.base);
    buf_put_i64(entry, (int64_t)log->covered.size);
    buf_put_i32(entry, log->entry->partition);
    buf_put_u8(entry, (uint8_t)strlen(log->entry->topic));
    buf_put_slice(entry, slice_str(log->entry->topic));
}

void plog_journal_collect(struct plog *log, size_t max, struct buf *entry)
{
    const struct plog_covered *c = &log->covered;
    log->journal_entry = NULL;
    if (entry && c->mark && !log->failed && c->size == plog_active(log)->size) {
        buf_clear(entry);
        log->journal_entry = entry;
        log->journal_entry_max = max;
    }
}

void plog_journal_on_written(struct plog *log, const struct slice *pieces, size_t n)
{
    struct buf *entry = log->journal_entry;
    if (entry && !entry->n) {
        begin_entry(log, entry);
    }
    for (size_t i = 0; entry && i < n; i++) {
        if (entry->n + pieces[i].n > log->journal_entry_max) {
            log->journal_entry = NULL;
            return;
        }
        buf_put_slice(entry, pieces[i]);
    }
}

static bool read_entry(const struct plog *log, struct buf *entry)
{
    const struct plog_segment *s = plog_active(log);
    uint64_t at = log->covered.size;
    size_t n = (size_t)(s->size - at), got;
    buf_clear(entry);
    begin_entry(log, entry);
    return !log->env->ops->file_read(log->env, s->file->fd, at, buf_reserve(entry, n), n, &got) &&
           got == n;
}

bool plog_journal_copy(struct plog *log, size_t max, struct buf *entry)
{
    const struct plog_segment *s = plog_active(log);
    struct plog_covered *c = &log->covered;
    bool is_collected = log->journal_entry == entry;
    log->journal_entry = NULL;
    if (!c->mark && !log->failed) {
        make_mark(log);
    }
    if (!c->mark || log->failed || c->base != s->base || s->size - c->size > max) {
        return false;
    }
    if (s->size == c->size) {
        buf_clear(entry);
        return true;
    }
    if (!is_collected && !read_entry(log, entry)) {
        return false;
    }
    be32_put(entry->p + 4, (uint32_t)(entry->n - FRAME_BYTES));
    be32_put(entry->p, crc32c(0, slice_skip(buf_slice(entry), 4)));
    c->size = s->size;
    return true;
}

// Returns false if no further entry follows.
static bool decode(struct slice *rest, struct entry *x)
{
    size_t n = rest->n >= FRAME_BYTES ? be32_get(rest->p + 4) : 0;
    if (n == 0 || n > rest->n - FRAME_BYTES ||
        be32_get(rest->p) != crc32c(0, slice_of(rest->p + 4, n + 4))) {
        return false;
    }
    struct kin in = kin_of(slice_of(rest->p + FRAME_BYTES, n));
    *rest = slice_skip(*rest, FRAME_BYTES + n);
    int8_t version = kin_i8(&in);
    x->mark = kin_i64(&in);
    x->base = kin_i64(&in);
    x->at = (uint64_t)kin_i64(&in);
    x->partition = kin_i32(&in);
    x->topic = kin_bytes_of(&in, (uint8_t)kin_i8(&in));
    x->bytes = slice_of(in.p, kin_left(&in));
    // Behind the newest entry lie the remains of older ones, and so any bytes of a client.
    return !in.err && version == VERSION && plog_topic_is_valid(x->topic);
}

// ---- after a crash

struct entries {
    struct entry *v;
    size_t n, cap;
};

// A damaged entry costs only its own log the later records, unless its length is what is damaged.
static bool decode_next(struct slice *rest, struct entry *x)
{
    struct slice from = *rest;
    if (decode(rest, x)) {
        return true;
    }
    size_t n = from.n >= FRAME_BYTES ? be32_get(from.p + 4) : 0;
    if (n == 0 || n > from.n - FRAME_BYTES) {
        return false;
    }
    *rest = slice_skip(from, FRAME_BYTES + n);
    return decode(rest, x);
}

static void collect(struct entries *all, struct slice rest)
{
    for (struct entry x; decode_next(&rest, &x);) {
        mem_grow((void **)&all->v, &all->cap, all->n + 1, sizeof(*all->v));
        all->v[all->n++] = x;
    }
}

static int by_place(const void *a, const void *b)
{
    const struct entry *x = a, *y = b;
    return x->mark != y->mark   ? (x->mark > y->mark) - (x->mark < y->mark)
           : x->base != y->base ? (x->base > y->base) - (x->base < y->base)
                                : (x->at > y->at) - (x->at < y->at);
}

// Opens the segment of an entry. ERR_NOTFOUND: the entry is void, or the segment was removed.
static enum err open_segment(const struct plog_dir *d, const struct entry *x, struct plog_file **f)
{
    char name[PLOG_NAME_MAX + 16], folder[PLOG_PATH_MAX], path[PLOG_PATH_MAX];
    snprintf(name, sizeof(name), "%.*s-%" PRId32, SLICE_ARG(x->topic), x->partition);
    plog_path(folder, d->path, name, "");
    struct plog_name mark = name_of(x->mark);
    plog_name_path(path, folder, mark.offset, mark.kind, mark.stage);
    enum err e = plog_file_open(d->env, path, ENV_OPEN_READ, f);
    plog_file_drop(f);
    plog_name_path(path, folder, x->base, PLOG_KIND_LOG, PLOG_STAGE_LIVE);
    return e ? e : plog_file_open(d->env, path, ENV_OPEN_WRITE, f);
}

// Writes the entries of one segment, which are in order.
static enum err restore(const struct plog_dir *d, const struct entry *x, const struct entry *end)
{
    const struct env_ops *ops = d->env->ops;
    struct plog_file *f = NULL;
    uint64_t size = 0;
    enum err e = open_segment(d, x, &f);
    if (e) {
        return e == ERR_NOTFOUND ? ERR_OK : e;
    }
    e = ops->file_size(d->env, f->fd, &size);
    for (; x < end && x->at <= size && !e; x++) {
        e = ops->file_write(d->env, f->fd, x->at, x->bytes.p, x->bytes.n);
        size = x->at + x->bytes.n > size ? x->at + x->bytes.n : size;
    }
    if (!e && x < end) {
        log_error(&d->env->log,
                  "%s has lost synced bytes, so the journal's records behind them are lost, too",
                  f->path);
    }
    e = e ? e : ops->file_sync(d->env, f->fd);
    plog_file_drop(&f);
    return e;
}

static enum err restore_all(const struct plog_dir *d, struct slice file)
{
    struct entries all = {0};
    collect(&all, slice_head(file, file.n / 2));
    collect(&all, slice_skip(file, file.n / 2));
    if (all.n) {
        qsort(all.v, all.n, sizeof(*all.v), by_place);
    }
    enum err e = ERR_OK;
    for (size_t i = 0, k = 0; i < all.n && !e; i = k) {
        while (k < all.n && all.v[k].mark == all.v[i].mark && all.v[k].base == all.v[i].base) {
            k++;
        }
        e = restore(d, &all.v[i], &all.v[k]);
    }
    if (!e) {
        log_info(&d->env->log, "%s/" JOURNAL_FILE ": %zu entries are applied to their logs",
                 d->path, all.n);
    }
    mem_free(all.v);
    return e;
}

enum err plog_journal_replay(struct plog_dir *d)
{
    struct buf file = {0};
    enum err e = plog_small_load(d->env, d->path, JOURNAL_FILE, &file);
    if (e == ERR_NOTFOUND) {
        return ERR_OK;
    }
    e = e || !file.n ? e : restore_all(d, buf_slice(&file));
    buf_fini(&file);
    if (e) {
        log_error(&d->env->log,
                  "%s/" JOURNAL_FILE " has acknowledged records, which cannot be written to their "
                  "logs: %s",
                  d->path, err_text(e));
    }
    return e ? e : plog_journal_remove(d);
}
