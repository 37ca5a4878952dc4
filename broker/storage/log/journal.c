// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/log/journal.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/crc32c.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/rng.h"
#include "broker/storage/log/dir.h"
#include "broker/storage/log/folder.h"
#include "broker/storage/log/replay.h"
#include "durable.h"

#define FIRST_FILE "reeve-journal"
#define MAGIC      "reeve-journal 2\n"

enum {
    MAGIC_BYTES = sizeof(MAGIC) - 1,
    FILE_HEAD = 4 + 8 + MAGIC_BYTES + 8,
    WRITE_HEAD = 32,
    ENTRY_HEAD = 42, // without the topic's name
    FILE_BYTES_MIN = 4 * ENV_BLOCK,
    CHUNK = 256 * 1024,  // of filling and reading
    CHUNKS_PER_SYNC = 8, // of filling through the page cache
    PADDING_SHARE = 64,  // of a file
    BLOCKS_KEPT = 1024 * 1024,
    FIRST_FORMAT_BYTES_MAX = 32 * 1024 * 1024
};

static void path_of(const struct plog_dir *d, int index, char path[PLOG_PATH_MAX])
{
    char suffix[16] = "";
    if (index) {
        snprintf(suffix, sizeof(suffix), ".%d", index);
    }
    plog_path(path, d->path, FIRST_FILE, suffix);
}

// The guard has an empty file for each file of the journal, so that a start notices a missing one.
struct witness {
    char guard[PLOG_PATH_MAX], name[16];
};

static struct witness witness_of(const struct plog_dir *d, int index)
{
    struct witness w;
    plog_path(w.guard, d->path, PLOG_JOURNAL_GUARD, "");
    snprintf(w.name, sizeof(w.name), "%d", index);
    return w;
}

// Each head begins with the checksum of its other bytes.
static void seal(uint8_t *head, size_t n)
{
    be32_put(head, crc32c(0, slice_of(head + 4, n - 4)));
}

static bool is_sealed(struct slice in, size_t n)
{
    return in.n >= n && be32_get(in.p) == crc32c(0, slice_of(in.p + 4, n - 4));
}

// ---- files

// A direct write needs aligned memory.
static uint8_t *reserve_blocks(struct buf *b, size_t n)
{
    buf_clear(b);
    uint8_t *p = buf_reserve(b, n + ENV_BLOCK);
    return p + (-(uintptr_t)p % ENV_BLOCK);
}

static enum err open_to_write(struct plog_dir *d, int index, unsigned flags, struct plog_file **f,
                              bool *is_direct)
{
    char path[PLOG_PATH_MAX];
    path_of(d, index, path);
    flags |= ENV_OPEN_WRITE;
    enum err e = plog_file_open(d->env, path, flags | ENV_OPEN_DIRECT | ENV_OPEN_BLOCKING, f);
    if (is_direct) {
        *is_direct = e != ERR_UNSUPPORTED;
    }
    return e == ERR_UNSUPPORTED ? plog_file_open(d->env, path, flags, f) : e;
}

static enum err remove_file(struct plog_dir *d, int index)
{
    char path[PLOG_PATH_MAX];
    path_of(d, index, path);
    enum err e = d->env->ops->unlink(d->env, path);
    return e == ERR_NOTFOUND ? ERR_OK : e;
}

static uint64_t free_bytes_of(const struct plog_dir *d)
{
    uint64_t bytes;
    return d->env->ops->free_space(d->env, d->path, &bytes) ? UINT64_MAX : bytes;
}

// One sync of the whole file would delay the journal's writes. Direct writes go one by one anyway.
static enum err fill(const struct plog_journal *j, const struct plog_file *f, const uint8_t *zeros,
                     bool is_direct)
{
    enum err e = ERR_OK;
    for (uint64_t at = ENV_BLOCK, chunks = 1; at < j->file_bytes && !e; at += CHUNK, chunks++) {
        size_t n = j->file_bytes - at < CHUNK ? (size_t)(j->file_bytes - at) : CHUNK;
        e = f->env->ops->file_write(f->env, f->fd, at, zeros, n);
        e = e || is_direct || chunks % CHUNKS_PER_SYNC ? e : f->env->ops->file_sync(f->env, f->fd);
    }
    return e;
}

static enum err lay_out(struct plog_dir *d, int index, bool fills)
{
    const struct plog_journal *j = &d->journal;
    const struct env_ops *ops = d->env->ops;
    struct plog_file *f = NULL;
    struct buf memory = {0};
    bool is_direct;
    size_t chunk = fills ? CHUNK : ENV_BLOCK;
    uint8_t *p = memset(reserve_blocks(&memory, chunk), 0, chunk);
    enum err e = open_to_write(d, index, ENV_OPEN_CREATE | ENV_OPEN_TRUNC, &f, &is_direct);
    e = e ? e : ops->file_truncate(d->env, f->fd, index ? j->file_bytes : PLOG_JOURNAL_FILE_MAX);
    e = e || !fills ? e : fill(j, f, p, is_direct);
    be64_put(p + 4, j->id);
    memcpy(p + 12, MAGIC, MAGIC_BYTES);
    be64_put(p + 12 + MAGIC_BYTES, j->file_bytes);
    seal(p, FILE_HEAD);
    e = e ? e : ops->file_write(d->env, f->fd, 0, p, ENV_BLOCK);
    e = e ? e : ops->file_sync(d->env, f->fd);
    buf_fini(&memory);
    plog_file_drop(&f);
    return e ? e : ops->sync_dir(d->env, d->path);
}

enum err plog_journal_add_file(struct plog_dir *d, int index, bool fills)
{
    must(index < d->journal.files_max);
    if (free_bytes_of(d) / 4 < d->journal.file_bytes) {
        return ERR_NOSPACE; // the records need that space more
    }
    enum err e = lay_out(d, index, fills);
    if (e) {
        (void)!remove_file(d, index);
        return e;
    }
    struct witness w = witness_of(d, index);
    return plog_small_replace(d->env, w.guard, w.name, SLICE_LIT(""));
}

// A replay takes about the space that the lost pages had reserved, but a file system may need some
// more for itself. The bytes do not compress.
static void add_padding(struct plog_dir *d)
{
    struct buf bytes = {0};
    struct rng rng = {d->journal.id};
    while (bytes.n < d->journal.file_bytes / PADDING_SHARE) {
        buf_put_i64(&bytes, (int64_t)rng_next(&rng));
    }
    (void)!durable_create(d->env, d->path, PLOG_JOURNAL_PADDING, buf_slice(&bytes));
    buf_fini(&bytes);
}

struct plog_journal_size plog_journal_measure(const struct plog_dir *d, uint64_t file_bytes)
{
    uint64_t share = free_bytes_of(d) / 8;
    file_bytes = file_bytes < share ? file_bytes : share;
    file_bytes = file_bytes > FILE_BYTES_MIN ? file_bytes - file_bytes % ENV_BLOCK : FILE_BYTES_MIN;
    uint64_t files = share / file_bytes > 2 ? share / file_bytes : 2;
    return (struct plog_journal_size){
        file_bytes, files < PLOG_JOURNAL_FILES_MAX ? (int)files : PLOG_JOURNAL_FILES_MAX};
}

enum err plog_journal_create(struct plog_dir *d, uint64_t file_bytes)
{
    struct plog_journal *j = &d->journal;
    must(file_bytes <= PLOG_JOURNAL_FILE_MAX);
    enum err e = j->exists ? plog_journal_remove(d) : ERR_OK;
    if (e) {
        return e;
    }
    uint64_t serial = ++d->marks;
    struct plog_journal_size size = plog_journal_measure(d, file_bytes);
    *j = (struct plog_journal){.exists = true,
                               .id = hash_bytes(d->env->seed, slice_of(&serial, sizeof(serial))),
                               .file_bytes = size.file_bytes,
                               .files_max = size.files};
    e = d->env->ops->make_dir(d->env, witness_of(d, 0).guard);
    e = e ? e : plog_journal_add_file(d, 0, false);
    if (e) {
        (void)!plog_journal_remove(d);
    } else {
        add_padding(d);
    }
    return e;
}

// The witnesses go first. Without its first file there is no journal, so a crash leaves only files
// that do not count.
enum err plog_journal_remove(struct plog_dir *d)
{
    const struct env_ops *ops = d->env->ops;
    plog_journal_fini(&d->journal);
    bool existed = d->journal.exists;
    enum err e = existed ? plog_folder_erase(d, witness_of(d, 0).guard) : ERR_OK;
    e = e == ERR_NOTFOUND ? ERR_OK : e;
    e = e || !existed ? e : ops->sync_dir(d->env, d->path);
    e = e || !existed ? e : remove_file(d, 0);
    e = e || !existed ? e : ops->sync_dir(d->env, d->path);
    for (int i = 1; i < PLOG_JOURNAL_FILES_MAX && !e; i++) {
        e = remove_file(d, i);
    }
    e = e ? e : plog_small_remove(d->env, d->path, PLOG_JOURNAL_PADDING);
    e = e || !existed ? e : ops->sync_dir(d->env, d->path);
    d->journal.exists = existed && e;
    return e;
}

void plog_journal_fini(struct plog_journal *j)
{
    plog_file_drop(&j->file);
    buf_fini(&j->blocks);
}

// ---- writes

uint64_t plog_journal_write_bytes(size_t entries)
{
    return (WRITE_HEAD + entries + ENV_BLOCK - 1) / ENV_BLOCK * ENV_BLOCK;
}

// Each write has blocks of its own, so a power cut cannot tear an earlier one.
enum err plog_journal_write(struct plog_dir *d, const struct plog_journal_place *place,
                            struct slice entries)
{
    struct plog_journal *j = &d->journal;
    size_t n = (size_t)plog_journal_write_bytes(entries.n);
    must(place->at + n <= j->file_bytes);
    enum err e = ERR_OK;
    if (!j->file || j->index != place->file) {
        plog_file_drop(&j->file);
        j->index = place->file;
        e = open_to_write(d, j->index, 0, &j->file, NULL);
    }
    uint8_t *p = reserve_blocks(&j->blocks, n);
    be64_put(p + 4, j->id);
    be64_put(p + 12, place->number);
    be64_put(p + 20, place->first_needed);
    be32_put(p + 28, (uint32_t)entries.n);
    seal(p, WRITE_HEAD);
    if (entries.n) {
        memcpy(p + WRITE_HEAD, entries.p, entries.n);
    }
    memset(p + WRITE_HEAD + entries.n, 0, n - WRITE_HEAD - entries.n);
    e = e ? e : d->env->ops->file_write(d->env, j->file->fd, place->at, p, n);
    if (j->blocks.cap > BLOCKS_KEPT && n < j->blocks.cap / 8) {
        buf_fini(&j->blocks);
    }
    return e ? e : d->env->ops->file_sync(d->env, j->file->fd);
}

// ---- entries

void plog_journal_encode(struct buf *to, const struct plog_journal_entry *x,
                         const struct slice *pieces, size_t n)
{
    size_t head = to->n, data = head + ENTRY_HEAD + x->topic.n;
    buf_reserve(to, 12);
    buf_put_i64(to, x->mark);
    buf_put_i64(to, x->base);
    buf_put_i64(to, (int64_t)x->at);
    buf_put_i32(to, x->partition);
    buf_put_u8(to, x->follows_unsynced);
    buf_put_u8(to, (uint8_t)x->topic.n);
    buf_put_slice(to, x->topic);
    for (size_t i = 0; i < n; i++) {
        buf_put_slice(to, pieces[i]);
    }
    be32_put(to->p + head + 4, crc32c(0, slice_skip(buf_slice(to), data)));
    be32_put(to->p + head + 8, (uint32_t)(to->n - data));
    seal(to->p + head, data - head);
}

// Returns false if the head is damaged.
static bool decode(struct slice *rest, struct plog_journal_entry *x)
{
    if (rest->n < ENTRY_HEAD || !is_sealed(*rest, ENTRY_HEAD + (size_t)rest->p[ENTRY_HEAD - 1])) {
        return false;
    }
    struct kin in = kin_of(slice_skip(*rest, 4));
    x->crc = (uint32_t)kin_i32(&in);
    uint32_t n = (uint32_t)kin_i32(&in);
    x->mark = kin_i64(&in);
    x->base = kin_i64(&in);
    x->at = (uint64_t)kin_i64(&in);
    x->partition = kin_i32(&in);
    x->follows_unsynced = kin_i8(&in);
    x->topic = kin_bytes_of(&in, (uint8_t)kin_i8(&in));
    x->bytes = kin_bytes_of(&in, n);
    *rest = slice_of(in.p, kin_left(&in));
    return !in.err && plog_topic_is_valid(x->topic);
}

// ---- the format of 0.3.0 and 0.4.0: one file, with entries from the start of each of its halves

struct old_entries {
    struct plog_journal_entry *v;
    size_t n, cap;
};

static bool decode_old(struct slice frame, struct plog_journal_entry *x)
{
    struct kin in = kin_of(slice_skip(frame, 8));
    int8_t version = kin_i8(&in);
    *x = (struct plog_journal_entry){.mark = kin_i64(&in)};
    x->base = kin_i64(&in);
    x->at = (uint64_t)kin_i64(&in);
    x->partition = kin_i32(&in);
    x->topic = kin_bytes_of(&in, (uint8_t)kin_i8(&in));
    x->bytes = slice_of(in.p, kin_left(&in));
    x->crc = crc32c(0, x->bytes);
    return is_sealed(frame, frame.n) && !in.err && version == 1 && plog_topic_is_valid(x->topic);
}

// One damaged entry hides no later one, unless its length is what is damaged.
static void collect_old(struct old_entries *all, struct slice rest)
{
    for (int bad = 0; bad < 2 && rest.n >= 8 && be32_get(rest.p + 4) <= rest.n - 8;) {
        struct slice frame = slice_head(rest, 8 + (size_t)be32_get(rest.p + 4));
        mem_grow((void **)&all->v, &all->cap, all->n + 1, sizeof(*all->v));
        bad = decode_old(frame, &all->v[all->n]) ? 0 : bad + 1;
        all->n += !bad;
        rest = slice_skip(rest, frame.n);
    }
}

static int by_place(const void *a, const void *b)
{
    const struct plog_journal_entry *x = a, *y = b;
    return x->base != y->base ? (x->base > y->base) - (x->base < y->base)
                              : (x->at > y->at) - (x->at < y->at);
}

static enum err read_old(struct plog_journal_reader *r)
{
    struct buf file = {0};
    struct old_entries all = {0};
    enum err e = plog_small_load(r->dir->env, r->dir->path, FIRST_FILE, &file);
    if (file.n) {
        collect_old(&all, slice_head(buf_slice(&file), file.n / 2));
        collect_old(&all, slice_skip(buf_slice(&file), file.n / 2));
    }
    if (all.n) {
        qsort(all.v, all.n, sizeof(*all.v), by_place);
    }
    r->is_used[0] = true;
    for (size_t i = 0; i < all.n && !e; i++) {
        e = r->on_entry(r, &all.v[i], false);
    }
    mem_free(all.v);
    buf_fini(&file);
    return e;
}

// ---- reading

struct write {
    uint64_t number, first_needed;
    uint64_t at;
    size_t n; // bytes of its entries
};

struct reading {
    struct plog_journal_reader *reader;
    uint64_t id;
    bool has_id, is_shrunk;
    struct part {
        int index;
        uint64_t size;
        struct write first; // the first intact one; number 0: there is none
    } parts[PLOG_JOURNAL_FILES_MAX];

    // Some bytes of one file.
    const struct part *part;
    struct plog_file *file;
    struct buf window;
    uint64_t window_at;
    enum err err; // the first one stays, and all later reads find nothing
};

static void open_part(struct reading *g, const struct part *p)
{
    char path[PLOG_PATH_MAX];
    path_of(g->reader->dir, p->index, path);
    plog_file_drop(&g->file);
    buf_clear(&g->window);
    g->part = p;
    g->err = g->err ? g->err : plog_file_open(g->reader->dir->env, path, ENV_OPEN_READ, &g->file);
}

// Returns fewer bytes at the end of the file.
static struct slice bytes_at(struct reading *g, uint64_t at, size_t n)
{
    struct buf *w = &g->window;
    if (!g->err && (at < g->window_at || at + n > g->window_at + w->n)) {
        size_t most = n > CHUNK ? n : CHUNK, got = 0;
        buf_clear(w);
        uint8_t *p = buf_reserve(w, most);
        g->err = g->file->env->ops->file_read(g->file->env, g->file->fd, at, p, most, &got);
        g->window_at = at;
        w->n = got;
    }
    struct slice all = g->err ? SLICE_LIT("") : slice_skip(buf_slice(w), at - g->window_at);
    return all.n > n ? slice_head(all, n) : all;
}

// Finds the next write from this position on that has at least this number. Behind the newest write
// of a file lie the remains of older ones.
static bool find_write(struct reading *g, uint64_t at, uint64_t number, struct write *w)
{
    for (; at < g->part->size && !g->err; at += ENV_BLOCK) {
        struct slice head = bytes_at(g, at, WRITE_HEAD);
        if (is_sealed(head, WRITE_HEAD) && be64_get(head.p + 4) == g->id &&
            be64_get(head.p + 12) >= number && be32_get(head.p + 28) < g->part->size) {
            *w = (struct write){be64_get(head.p + 12), be64_get(head.p + 20), at,
                                be32_get(head.p + 28)};
            return true;
        }
    }
    return false;
}

static uint64_t end_of(const struct write *w)
{
    return w->at + plog_journal_write_bytes(w->n);
}

// The first two blocks of a file have the id, and never any bytes of a client at their start.
static void find_id(struct reading *g, struct part *first)
{
    struct slice head = bytes_at(g, 0, FILE_HEAD);
    g->has_id = is_sealed(head, FILE_HEAD) && memcmp(head.p + 12, MAGIC, MAGIC_BYTES) == 0;
    if (g->has_id) {
        uint64_t used = be64_get(head.p + 12 + MAGIC_BYTES);
        first->size = used < first->size ? used : first->size;
    } else {
        head = bytes_at(g, ENV_BLOCK, WRITE_HEAD);
        g->has_id = is_sealed(head, WRITE_HEAD);
    }
    g->id = g->has_id ? be64_get(head.p + 4) : 0;
}

// Returns ERR_NOTFOUND, or the error that keeps it from knowing whether the file has existed.
static enum err note_missing(struct plog_journal_reader *r, int index)
{
    struct witness w = witness_of(r->dir, index);
    enum err e = plog_small_find(r->dir->env, w.guard, w.name);
    r->is_damaged |= !e;
    return e ? e : ERR_NOTFOUND;
}

static void find_parts(struct reading *g)
{
    for (int i = 0; i < PLOG_JOURNAL_FILES_MAX && !g->err; i++) {
        struct part *p = &g->parts[i];
        p->index = i;
        open_part(g, p);
        g->err = g->err == ERR_NOTFOUND ? note_missing(g->reader, i) : g->err;
        if (g->err == ERR_NOTFOUND && i > 0) {
            g->err = ERR_OK;
            continue;
        }
        g->err =
            g->err ? g->err : g->file->env->ops->file_size(g->file->env, g->file->fd, &p->size);
        if (i == 0) {
            find_id(g, p);
        }
        g->reader->bytes += p->size;
        g->is_shrunk |= p->size == ENV_BLOCK;
        if (g->has_id) {
            find_write(g, ENV_BLOCK, 1, &p->first);
        }
    }
}

static int by_first_write(const void *a, const void *b)
{
    const struct part *x = a, *y = b;
    return (x->first.number > y->first.number) - (x->first.number < y->first.number);
}

static void read_entries(struct reading *g, const struct write *w, bool is_last)
{
    struct plog_journal_reader *r = g->reader;
    struct slice rest = bytes_at(g, w->at + WRITE_HEAD, w->n);
    bool is_whole = rest.n == w->n, may_be_torn = false;
    for (struct plog_journal_entry x; rest.n && !g->err;) {
        if (!decode(&rest, &x)) {
            is_whole = false;
            break;
        }
        may_be_torn = may_be_torn || (is_last && crc32c(0, x.bytes) != x.crc);
        g->err = r->on_entry(r, &x, may_be_torn);
    }
    r->is_damaged |= !is_whole && !is_last;
}

// One write runs at a time, so only the last one can be torn. Any other flaw is damage.
static void read_writes(struct reading *g)
{
    struct part *end = g->parts + PLOG_JOURNAL_FILES_MAX, *p = end - 1;
    qsort(g->parts, PLOG_JOURNAL_FILES_MAX, sizeof(*g->parts), by_first_write);
    struct write last = p->first;
    if (!last.number) {
        return;
    }
    open_part(g, p);
    for (struct write w = last; find_write(g, end_of(&w), w.number, &w);) {
        last.number = w.number;
        last.first_needed = w.first_needed;
    }
    while (p > g->parts && p[-1].first.number && p->first.number > last.first_needed) {
        p--;
    }
    for (const struct part *used = p; used < end; used++) {
        g->reader->is_used[used->index] = true;
    }
    bool lacks_applied = g->is_shrunk && p->first.number > last.first_needed;
    uint64_t expected = lacks_applied ? p->first.number : last.first_needed;
    for (; p < end && !g->err; g->reader->is_used[p++->index] = false) {
        struct write w = p->first;
        open_part(g, p);
        do {
            if (w.number >= expected) {
                g->reader->is_damaged |= w.number > expected;
                expected = w.number + 1;
                read_entries(g, &w, w.number == last.number);
            }
        } while (w.number < last.number && find_write(g, end_of(&w), w.number + 1, &w));
    }
}

enum err plog_journal_read(struct plog_journal_reader *r)
{
    struct reading g = {.reader = r};
    find_parts(&g);
    if (!g.err && g.has_id) {
        read_writes(&g);
    } else if (!g.err && g.parts[0].size <= FIRST_FORMAT_BYTES_MAX) {
        g.err = read_old(r);
    } else if (!g.err) { // zeros, if its creation was interrupted
        open_part(&g, &g.parts[0]);
        struct slice start = bytes_at(&g, 0, (size_t)2 * ENV_BLOCK);
        r->is_damaged |= start.n && (start.p[0] || memcmp(start.p, start.p + 1, start.n - 1) != 0);
    }
    plog_file_drop(&g.file);
    buf_fini(&g.window);
    return g.err;
}

// A file that has only its head tells a later start that the oldest writes are not lost.
bool plog_journal_shrink(struct plog_journal_reader *r)
{
    struct env *env = r->dir->env;
    bool has_any = false;
    for (int i = 0; i < PLOG_JOURNAL_FILES_MAX; i++) {
        struct plog_file *f = NULL;
        uint64_t size = 0;
        enum err e = r->is_used[i] ? ERR_BUSY : open_to_write(r->dir, i, 0, &f, NULL);
        e = e ? e : env->ops->file_size(env, f->fd, &size);
        has_any |= !e && size > ENV_BLOCK && !env->ops->file_truncate(env, f->fd, ENV_BLOCK) &&
                   !env->ops->file_sync(env, f->fd);
        plog_file_drop(&f);
    }
    return has_any;
}
