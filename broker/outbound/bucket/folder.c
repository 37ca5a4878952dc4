// SPDX-License-Identifier: Apache-2.0
//
// A folder as a store, in the layout of Aiven's FileSystemStorage: an object is the file ROOT/NAME.
// Several brokers may share the folder, for example over NFS.
//
// An object is written in ROOT/.reeve-incoming, synced and renamed, so it is whole or absent. A
// writer with a condition holds a claim while it compares and renames. The claim is a file in the
// same folder, which it creates exclusively. What a crash leaves there is removed when it is old.
//
// The root is never created. If it is missing, a mount may have failed, and that must not look like
// an empty store.
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hex.h"
#include "broker/base/load_file.h"
#include "broker/outbound/bucket/backend.h"
#include "sasl/md5.h"

#define INCOMING ".reeve-incoming"

enum {
    PIECE_BYTES = 256 * 1024,
    COMPARED_BYTES_MAX = 64 * 1024 * 1024,
    CLAIM_LIFE_MS = 10 * 1000,
    LEFTOVER_LIFE_MS = 3600 * 1000, // since its last write
    MOVES_MAX = 8,
    PART_BYTES_MAX = 255 // of a path, in the usual file systems
};

struct folder {
    struct kbucket bucket; // its name is the root
    const char *incoming;
    _Atomic uint64_t serial; // for the names of incoming files; it begins at random
    _Atomic int64_t sweep_ms;
};

// One call.
struct access {
    struct kbucket_call *c;
    struct folder *f;
    struct env *env;
    const char *root;
    char *path; // of the object
    struct arena mem;
};

struct entry {
    const char *name;
    uint64_t size;
};

struct entries {
    struct entry *v;
    size_t n, cap;
    struct arena mem;
};

static void add_entry(void *entries, const char *name, uint64_t size)
{
    struct entries *all = entries;
    mem_grow((void **)&all->v, &all->cap, all->n + 1, sizeof(*all->v));
    all->v[all->n++] = (struct entry){arena_fmt(&all->mem, "%s", name), size};
}

static void entries_fini(struct entries *all)
{
    mem_free(all->v);
    arena_fini(&all->mem);
}

// ---- the beginning and the end of a call

// The last part of a prefix is only the beginning of a name.
static bool stays_below_root(const char *name, bool is_prefix)
{
    for (const char *part = name;; part += strcspn(part, "/") + 1) {
        size_t n = strcspn(part, "/");
        if (is_prefix && !part[n]) {
            return true;
        }
        if ((n <= 2 && strspn(part, ".") == n) ||
            (part == name && slice_eq_str(slice_of(part, n), INCOMING))) {
            return false;
        }
        if (!part[n]) {
            return true;
        }
    }
}

// A topic with its id can be too long for the name of a folder.
static bool has_long_part(const char *name)
{
    size_t n = 0;
    for (; *name && n <= PART_BYTES_MAX; name++) {
        n = *name == '/' ? 0 : n + 1;
    }
    return n > PART_BYTES_MAX;
}

// ERR_NOTFOUND: no object can have this name.
static enum err begin(struct access *a, struct kbucket_call *c, const char *name, bool is_prefix)
{
    struct kbucket *b = c->bucket;
    *a = (struct access){.c = c, .f = (struct folder *)b, .env = b->env, .root = b->name};
    a->path = arena_fmt(&a->mem, "%s/%s", a->root, name);
    c->requests++;
    return !stays_below_root(name, is_prefix) ? ERR_INVALID
           : has_long_part(name)              ? ERR_NOTFOUND
                                              : ERR_OK;
}

static enum err find_root(const struct access *a)
{
    uint64_t bytes;
    return a->env->ops->free_space(a->env, a->root, &bytes);
}

// Turns an error of env, or one of this file, into one of backend.h.
static enum err explain(const struct access *a, enum err e)
{
    switch (e) {
    case ERR_OK:
    case ERR_LIMIT:
    case ERR_CUT:
        return e;
    case ERR_NOTFOUND:
        return find_root(a) ? kbucket_fail(a->c, ERR_DENIED,
                                           "the folder of storage.root is missing; create or "
                                           "mount it")
                            : kbucket_fail(a->c, e, "there is no such object");
    case ERR_INVALID:
        return kbucket_fail(a->c, ERR_DENIED,
                            "the name is no path below the folder; check key.prefix");
    case ERR_UNSUPPORTED:
        return kbucket_fail(a->c, ERR_DENIED, "the topic's name is too long for a folder");
    case ERR_EXISTS:
        return kbucket_fail(a->c, e, "another writer has changed the object");
    case ERR_BUSY:
        return kbucket_fail(a->c, ERR_IO, "another writer is changing the object");
    case ERR_CLOSED:
        return kbucket_fail(a->c, ERR_IO, "the call was cancelled");
    case ERR_CORRUPT:
        return kbucket_fail(a->c, e, "the content does not match its checksum");
    case ERR_DENIED:
    case ERR_NOSPACE:
        return kbucket_fail(a->c, e, "%s", err_text(e));
    default:
        return kbucket_fail(a->c, ERR_IO, "%s", err_text(e));
    }
}

static enum err end(struct access *a, enum err e)
{
    e = explain(a, e);
    arena_fini(&a->mem);
    return e;
}

// Cuts the last name off a path. False: it is the root already.
static bool go_up(const struct access *a, char *path)
{
    if (strlen(path) <= strlen(a->root)) {
        return false;
    }
    *strrchr(path, '/') = '\0';
    return true;
}

static void fmt_etag(char etag[KBUCKET_ETAG_MAX], const uint8_t md5[KBUCKET_MD5])
{
    hex_encode(etag, slice_of(md5, KBUCKET_MD5));
    etag[MD5_HEX] = '\0';
}

// ---- reads

static enum err load(struct access *a, size_t max, struct buf *to, char etag[KBUCKET_ETAG_MAX])
{
    size_t before = to->n;
    enum err e = kload_file(a->env, a->path, max, to);
    if (!e) {
        uint8_t md5[KBUCKET_MD5];
        kbucket_md5(slice_skip(buf_slice(to), before), md5);
        fmt_etag(etag, md5);
    }
    return e;
}

static enum err get(struct kbucket_call *c, const char *name, size_t max, struct buf *to)
{
    struct access a;
    enum err e = begin(&a, c, name, false);
    return end(&a, e ? e : load(&a, max, to, c->etag));
}

static enum err get_range(struct kbucket_call *c, const char *name, uint64_t at, uint8_t *p,
                          size_t n)
{
    struct access a;
    int fd = -1;
    enum err e = begin(&a, c, name, false);
    e = e ? e : a.env->ops->file_open(a.env, a.path, ENV_OPEN_READ, &fd);
    if (!e) {
        size_t got = 0;
        e = a.env->ops->file_read(a.env, fd, at, p, n, &got);
        e = !e && got < n ? ERR_CUT : e;
        a.env->ops->file_close(a.env, fd);
    }
    return end(&a, e);
}

struct walk {
    kbucket_each *each;
    void *ctx;
    bool is_over;
};

// Visits what lies in `dir` and begins with `start`. A folder that has vanished is empty.
static enum err walk(struct access *a, struct walk *w, const char *dir, const char *start)
{
    struct env *env = a->env;
    struct entries all = {0};
    enum err e = a->c->is_cancelled ? ERR_CLOSED : env->ops->list(env, dir, add_entry, &all);
    size_t files_n = all.n;
    e = e ? e : env->ops->list_dirs(env, dir, add_entry, &all);
    for (size_t i = 0; i < all.n && !e && !w->is_over; i++) {
        const char *path = arena_fmt(&all.mem, "%s/%s", dir, all.v[i].name);
        const char *name = path + strlen(a->root) + 1;
        if (strncmp(all.v[i].name, start, strlen(start)) != 0 || strcmp(name, INCOMING) == 0 ||
            strlen(name) > KBUCKET_NAME_MAX) {
            continue;
        }
        if (i < files_n) {
            w->is_over = !w->each(w->ctx, name, all.v[i].size);
        } else {
            e = walk(a, w, path, "");
        }
    }
    entries_fini(&all);
    return e == ERR_NOTFOUND ? find_root(a) : e;
}

static enum err list(struct kbucket_call *c, const char *prefix, kbucket_each *each, void *ctx)
{
    struct access a;
    struct walk w = {.each = each, .ctx = ctx};
    enum err e = begin(&a, c, prefix, true);
    char *slash = strrchr(a.path, '/');
    *slash = '\0';
    return end(&a, e == ERR_NOTFOUND ? find_root(&a) : e ? e : walk(&a, &w, a.path, slash + 1));
}

// ---- writes

// A time in the future counts, too, because the clock of a file server may be wrong.
static bool remove_if_old(const struct access *a, const char *path, int64_t life_ms)
{
    struct env *env = a->env;
    struct wall written;
    int fd;
    if (env->ops->file_open(env, path, ENV_OPEN_READ, &fd)) {
        return false;
    }
    enum err e = env->ops->file_time(env, fd, &written);
    env->ops->file_close(env, fd);
    return !e && llabs(kbucket_wall(a->c).ms - written.ms) >= life_ms &&
           !env->ops->unlink(env, path);
}

static void sweep_if_due(struct access *a)
{
    int64_t now_ms = kbucket_wall(a->c).ms, due_ms = a->f->sweep_ms;
    if (now_ms < due_ms ||
        !atomic_compare_exchange_strong(&a->f->sweep_ms, &due_ms, now_ms + LEFTOVER_LIFE_MS)) {
        return;
    }
    struct entries all = {0};
    enum err e = a->env->ops->list(a->env, a->f->incoming, add_entry, &all);
    for (size_t i = 0; i < all.n && !e; i++) {
        remove_if_old(a, arena_fmt(&all.mem, "%s/%s", a->f->incoming, all.v[i].name),
                      LEFTOVER_LIFE_MS);
    }
    entries_fini(&all);
}

static enum err fill(const struct access *a, int fd, const struct kbucket_body *body)
{
    size_t room = body->size < PIECE_BYTES ? (size_t)body->size : PIECE_BYTES;
    uint8_t *piece = mem_alloc(room + 1), md5[KBUCKET_MD5];
    struct md5 sum;
    md5_init(&sum);
    enum err e = ERR_OK;
    for (uint64_t at = 0; at < body->size && !e; at += room) {
        size_t n = body->size - at < room ? (size_t)(body->size - at) : room;
        if (a->c->is_cancelled) {
            e = ERR_CLOSED;
        } else if (kbucket_take(a->c, body, at, piece, n)) {
            e = ERR_IO;
        } else {
            md5_add(&sum, slice_of(piece, n));
            e = a->env->ops->file_write(a->env, fd, at, piece, n);
        }
    }
    mem_free(piece);
    md5_end(&sum, md5);
    if (!e && memcmp(md5, body->md5, sizeof(md5)) != 0) {
        return ERR_CORRUPT;
    }
    return e ? e : a->env->ops->file_sync(a->env, fd);
}

// The deletion of another object may remove the folder at any time while it is empty.
static enum err move_in(struct access *a, const char *from)
{
    char *dir = arena_fmt(&a->mem, "%s", a->path);
    go_up(a, dir);
    enum err e = ERR_NOTFOUND;
    for (int i = 0; i < MOVES_MAX && e == ERR_NOTFOUND && !find_root(a); i++) {
        e = a->env->ops->make_dir(a->env, dir);
        e = e ? e : a->env->ops->rename(a->env, from, a->path);
    }
    return e == ERR_NOTFOUND || e == ERR_EXISTS ? ERR_IO : e;
}

static enum err take_claim(const struct access *a, const char *claim)
{
    int fd;
    unsigned flags = ENV_OPEN_WRITE | ENV_OPEN_CREATE | ENV_OPEN_EXCL;
    enum err e = a->env->ops->file_open(a->env, claim, flags, &fd);
    if (e == ERR_EXISTS && remove_if_old(a, claim, CLAIM_LIFE_MS)) {
        e = a->env->ops->file_open(a->env, claim, flags, &fd);
    }
    if (!e) {
        a->env->ops->file_close(a->env, fd);
    }
    return e == ERR_EXISTS ? ERR_BUSY : e;
}

static enum err move_in_if(struct access *a, const char *from, const char *name, const char *etag)
{
    uint8_t md5[KBUCKET_MD5];
    char id[KBUCKET_ETAG_MAX], present[KBUCKET_ETAG_MAX] = "";
    kbucket_md5(slice_str(name), md5);
    fmt_etag(id, md5);
    const char *claim = arena_fmt(&a->mem, "%s/%s.claim", a->f->incoming, id);
    enum err e = take_claim(a, claim);
    if (e) {
        return e;
    }
    struct buf content = {0};
    e = load(a, COMPARED_BYTES_MAX, &content, present);
    buf_fini(&content);
    if (!e || e == ERR_NOTFOUND) {
        e = strcmp(present, etag) == 0 ? move_in(a, from) : ERR_EXISTS;
    }
    (void)a->env->ops->unlink(a->env, claim); // otherwise it expires
    return e == ERR_LIMIT ? ERR_EXISTS : e;
}

// Another writer may have made one of the folders, and not have synced it yet.
static enum err sync_folders(struct access *a)
{
    enum err e = ERR_OK;
    while (!e && go_up(a, a->path)) {
        e = a->env->ops->sync_dir(a->env, a->path);
    }
    return e;
}

static enum err store(struct access *a, const char *name, const struct kbucket_body *body,
                      const char *etag)
{
    struct env *env = a->env;
    const char *fresh = arena_fmt(&a->mem, "%s/%016llx", a->f->incoming,
                                  (unsigned long long)atomic_fetch_add(&a->f->serial, 1));
    int fd = -1;
    enum err e = env->ops->make_dir(env, a->f->incoming);
    e = e ? e
          : env->ops->file_open(env, fresh, ENV_OPEN_WRITE | ENV_OPEN_CREATE | ENV_OPEN_EXCL, &fd);
    if (e) {
        return e == ERR_EXISTS ? ERR_BUSY : e;
    }
    e = fill(a, fd, body);
    env->ops->file_close(env, fd);
    if (!e) {
        e = etag ? move_in_if(a, fresh, name, etag) : move_in(a, fresh);
    }
    if (e) {
        (void)env->ops->unlink(env, fresh); // otherwise a sweep removes it
    }
    return e ? e : sync_folders(a);
}

static enum err put(struct kbucket_call *c, const char *name, const struct kbucket_body *body,
                    const char *etag)
{
    struct access a;
    enum err e = begin(&a, c, name, false);
    e = e == ERR_NOTFOUND ? ERR_UNSUPPORTED : e ? e : find_root(&a);
    if (!e) {
        sweep_if_due(&a);
        e = store(&a, name, body, etag);
        e = e == ERR_NOTFOUND ? ERR_IO : e;
    }
    if (!e) {
        fmt_etag(c->etag, body->md5);
    }
    return end(&a, e);
}

// The sync also follows if the file is missing, because an earlier call may have failed before it.
static enum err del(struct kbucket_call *c, const char *name)
{
    struct access a;
    enum err e = begin(&a, c, name, false);
    if (e) {
        return end(&a, e);
    }
    e = a.env->ops->unlink(a.env, a.path);
    if (!e || e == ERR_NOTFOUND) {
        go_up(&a, a.path);
        e = a.env->ops->sync_dir(a.env, a.path);
    }
    while (!e && strcmp(a.path, a.root) != 0 && !a.env->ops->remove_dir(a.env, a.path)) {
        go_up(&a, a.path);
    }
    return end(&a, e);
}

struct kbucket *kbucket_folder_new(struct env *env, const struct kremote_settings *set)
{
    static const struct kbucket_ops ops = {put, get, get_range, del, list, NULL, NULL};
    struct folder *f = mem_zalloc(sizeof(*f));
    struct slice root = slice_str(set->root);
    while (root.n > 1 && root.p[root.n - 1] == '/') {
        root.n--;
    }
    f->bucket = (struct kbucket){.ops = &ops, .env = env, .part_bytes = UINT64_MAX};
    f->bucket.name = arena_fmt(&f->bucket.mem, "%.*s", SLICE_ARG(root));
    f->incoming = arena_fmt(&f->bucket.mem, "%s/" INCOMING, f->bucket.name);
    f->serial = env->salt;
    return &f->bucket;
}
