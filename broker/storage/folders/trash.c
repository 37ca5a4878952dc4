// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/folders/trash.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/crc32c.h"
#include "base/mem.h"
#include "base/slice_text.h"
#include "broker/limits.h"
#include "broker/storage/log/folder.h"
#include "broker/storage/log/log.h"
#include "broker/storage/log/remove.h"
#include "broker/storage/log/survey.h"

enum { VERSION = 0, SUM_BYTES = 4 };
enum { ERASURES_MAX = 16 }; // of expired folders in one sweep, because logs wait to be opened
// A disk is short of space below a tenth of its size, or below this if that is less.
#define SPARE_BYTES_MAX (UINT64_C(2) << 30)

static const struct kmsg_form note_form = {&kmsg_trash_note, VERSION, true};
static const struct kremoval replaced = {.reason = KREMOVAL_TRASH_REPLACED};

// ---- the index

int plog_trash_compare(const void *key, const void *other_key)
{
    const struct plog_trash_key *a = key, *b = other_key;
    int order = memcmp(&a->topic_id, &b->topic_id, sizeof(a->topic_id));
    return order ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static size_t rank_of(const struct plog_trash *t, const struct plog_trash_key *key)
{
    size_t low = 0, high = t->n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (plog_trash_compare(&t->v[middle].key, key) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct plog_trashed *plog_trash_get(const struct plog_trash *t, struct plog_trash_key key)
{
    size_t i = rank_of(t, &key);
    bool has = i < t->n && plog_trash_compare(&t->v[i].key, &key) == 0 && !t->v[i].is_gone;
    return has ? &t->v[i] : NULL;
}

static void add(struct plog_trash *t, const struct plog_trashed *x)
{
    size_t i = rank_of(t, &x->key);
    mem_grow((void **)&t->v, &t->cap, t->n + 1, sizeof(*x));
    memmove(t->v + i + 1, t->v + i, (t->n++ - i) * sizeof(*x));
    t->v[i] = *x;
    t->v[i].topic = mem_strdup(x->topic);
    t->has_any = true;
}

static void forget_gone(struct plog_trash *t)
{
    size_t kept = 0;
    for (size_t i = 0; i < t->n; i++) {
        if (t->v[i].is_gone) {
            mem_free(t->v[i].topic);
        } else {
            t->v[kept++] = t->v[i];
        }
    }
    t->n = kept;
    t->has_any = kept > 0;
}

void plog_trash_name(const struct plog_trashed *x, char name[PLOG_NAME_MAX])
{
    const uint8_t *id = x->key.topic_id.bytes;
    snprintf(name, PLOG_NAME_MAX, "%.200s-%d.%016" PRIx64 "%016" PRIx64 PLOG_DELETE, x->topic,
             x->key.partition, be64_get(id), be64_get(id + 8));
}

static void path_of(const struct plog_trash *t, const struct plog_trashed *x,
                    char path[PLOG_PATH_MAX])
{
    char name[PLOG_NAME_MAX];
    plog_trash_name(x, name);
    plog_path(path, t->dirs[x->dir]->path, name, "");
}

// ---- notes

// The result points to `topic`.
static struct plog_trashed entry_of(const struct trash_note *note, size_t dir,
                                    char topic[PLOG_NAME_MAX])
{
    snprintf(topic, PLOG_NAME_MAX, "%.*s", SLICE_ARG(note->topic));
    return (struct plog_trashed){.key = {note->topic_id, note->partition},
                                 .topic = topic,
                                 .dir = dir,
                                 .deleted_ms = note->deleted_ms,
                                 .expires_ms = note->expires_ms,
                                 .created = note->created};
}

// The file is a version (int8), the struct, and the CRC-32C of both.
static enum err write_note(struct env *env, const char *folder, const struct trash_note *note)
{
    struct buf bytes = {0};
    buf_put_u8(&bytes, VERSION);
    bool fits = kmsg_try_encode(&bytes, note_form, note);
    buf_put_i32(&bytes, (int32_t)crc32c(0, buf_slice(&bytes)));
    enum err e = !fits || bytes.n > PLOG_SMALL_MAX / 2
                     ? ERR_LIMIT
                     : plog_small_replace(env, folder, PLOG_TRASH_NOTE, buf_slice(&bytes));
    buf_fini(&bytes);
    return e;
}

static bool decode_note(struct slice bytes, struct arena *mem, struct trash_note *note)
{
    if (bytes.n <= SUM_BYTES || bytes.p[0] != VERSION) {
        return false;
    }
    struct slice summed = slice_head(bytes, bytes.n - SUM_BYTES);
    if (crc32c(0, summed) != be32_get(bytes.p + summed.n)) {
        return false;
    }
    struct kin in = kin_of(arena_copy(mem, slice_skip(summed, 1)));
    kmsg_decode(&in, note_form, 4 * (size_t)PLOG_SMALL_MAX, mem, note);
    return !in.err && plog_topic_is_valid(note->topic) && note->partition >= 0 &&
           (note->partition == PLOG_TRASH_TOPIC || note->checkpoints_n == PLOG_CHECKPOINTS);
}

static enum err read_note(struct env *env, const char *folder, struct arena *mem,
                          struct trash_note *note)
{
    struct buf bytes = {0};
    enum err e = plog_small_load(env, folder, PLOG_TRASH_NOTE, &bytes);
    if (!e && !decode_note(buf_slice(&bytes), mem, note)) {
        e = ERR_CORRUPT;
    }
    buf_fini(&bytes);
    return e;
}

enum err plog_trash_read(const struct plog_trash *t, const struct plog_trashed *x,
                         struct arena *mem, struct trash_note *note)
{
    char path[PLOG_PATH_MAX];
    path_of(t, x, path);
    return read_note(t->dirs[x->dir]->env, path, mem, note);
}

// ---- at startup

static void collect(void *names, const char *name, uint64_t size)
{
    (void)size;
    if (plog_folder_is_deleted(name)) {
        buf_put(names, name, strlen(name) + 1);
    }
}

// A folder that a move has left can have the note of an earlier deletion, but has another name.
// Without its note, a folder is one of those that the next start erases.
static enum err load(struct plog_trash *t, size_t dir, const char *name)
{
    struct plog_dir *d = t->dirs[dir];
    char path[PLOG_PATH_MAX], topic[PLOG_NAME_MAX], expected[PLOG_NAME_MAX] = "";
    struct arena mem = {0};
    struct trash_note note;
    struct plog_trashed x = {0};
    plog_path(path, d->path, name, "");
    enum err e = read_note(d->env, path, &mem, &note);
    if (!e) {
        x = entry_of(&note, dir, topic);
        plog_trash_name(&x, expected);
    }
    arena_fini(&mem);
    if (e && e != ERR_CORRUPT) {
        return e;
    }
    if (strcmp(name, expected) != 0 || plog_trash_get(t, x.key)) {
        log_warn(&d->env->log, "%s has no valid note, and cannot be undeleted", path);
        return plog_small_remove(d->env, path, PLOG_TRASH_NOTE);
    }
    e = plog_folder_add_bytes(d->env, path, &x.bytes);
    add(t, &x);
    return e;
}

void plog_trash_init(struct plog_trash *t, struct plog_dir *const *dirs, size_t dirs_n)
{
    *t = (struct plog_trash){.dirs = dirs, .dirs_n = dirs_n};
    for (size_t i = 0; i < dirs_n; i++) {
        struct env *env = dirs[i]->env;
        struct buf names = {0};
        enum err first = env->ops->list_dirs(env, dirs[i]->path, collect, &names);
        const char *all = (const char *)names.p;
        for (size_t at = 0; at < names.n; at += strlen(all + at) + 1) {
            enum err e = load(t, i, all + at);
            first = first ? first : e;
        }
        if (first) {
            log_warn(&env->log, "%s: folders of deleted topics cannot be read: %s", dirs[i]->path,
                     err_text(first));
        }
        buf_fini(&names);
    }
}

void plog_trash_fini(struct plog_trash *t)
{
    for (size_t i = 0; i < t->n; i++) {
        mem_free(t->v[i].topic);
    }
    mem_free(t->v);
}

// ---- into the trash

static void set_times(struct plog_disposal d, struct trash_note *note)
{
    note->deleted_ms = d.now.ms;
    note->expires_ms = d.now.ms + d.period_ms;
}

// After a failure the folder still has its name.
static enum err move_in(struct plog_disposal d, struct trash_note *note, const char *from)
{
    struct env *env = d.trash->dirs[d.dir]->env;
    char to[PLOG_PATH_MAX], topic[PLOG_NAME_MAX];
    set_times(d, note);
    struct plog_trashed x = entry_of(note, d.dir, topic), *old = plog_trash_get(d.trash, x.key);
    path_of(d.trash, &x, to);
    enum err e = old ? plog_trash_erase(d.trash, old, replaced) : ERR_OK;
    e = e ? e : plog_folder_add_bytes(env, from, &x.bytes);
    e = e ? e : write_note(env, from, note);
    e = e ? e : env->ops->rename(env, from, to);
    if (!e) {
        add(d.trash, &x);
    }
    return e;
}

static enum err put(struct plog_disposal d, const struct plog_id *id,
                    const struct plog_entry *entry, const char *path, bool has_open_txn,
                    enum kremoval_reason reason)
{
    struct plog_dir *dir = d.trash->dirs[d.dir];
    int64_t checkpoints[PLOG_CHECKPOINTS];
    for (int kind = 0; kind < PLOG_CHECKPOINTS; kind++) {
        checkpoints[kind] = entry ? entry->offsets[kind] : -1;
    }
    struct trash_note note = {.topic = id->topic,
                              .partition = id->partition,
                              .checkpoints = checkpoints,
                              .checkpoints_n = PLOG_CHECKPOINTS,
                              .has_open_txn = has_open_txn};
    memcpy(&note.topic_id, id->topic_id, sizeof(note.topic_id));
    struct plog_trash_key key = {note.topic_id, id->partition};
    // A stray is older than the replica that the trash has.
    if (d.period_ms && (entry || !plog_trash_get(d.trash, key))) {
        enum err e = move_in(d, &note, path);
        if (!e) {
            return dir->env->ops->sync_dir(dir->env, dir->path);
        }
        log_warn(&dir->env->log, "%s cannot be kept for an undelete: %s", path, err_text(e));
    }
    struct kremoval r = {.reason = reason};
    memcpy(r.topic_id, id->topic_id, sizeof(r.topic_id));
    return plog_remove_folder(dir, path, id->topic_id, &r);
}

enum err plog_trash_put_folder(struct plog_disposal d, const struct plog_id *id,
                               const struct plog_entry *entry, const char *path,
                               enum kremoval_reason reason)
{
    return put(d, id, entry, path, false, reason);
}

enum err plog_trash_put_log(struct plog_disposal d, struct plog **log, const struct kremoval *r)
{
    struct plog_state state = plog_state(*log);
    if (!d.period_ms || state.failed ||
        memcmp(state.topic_id, r->topic_id, sizeof(r->topic_id)) != 0) {
        return plog_remove_log(log, r);
    }
    struct plog_dir *dir = (*log)->dir;
    struct plog_entry *entry = (*log)->entry;
    struct plog_id id = {.topic = slice_str(entry->topic), .partition = entry->partition};
    char path[PLOG_PATH_MAX];
    memcpy(id.topic_id, state.topic_id, sizeof(id.topic_id));
    plog_dir_path(dir, entry, path);
    if (plog_close(log, true)) { // the journal is about to forget the unsynced records
        d.period_ms = 0;
    }
    enum err e = put(d, &id, entry, path, state.open_txn >= 0, r->reason);
    if (!e) {
        plog_dir_forget(dir, entry);
    }
    return e;
}

enum err plog_trash_put_note(struct plog_disposal d, struct trash_note *note)
{
    char path[PLOG_PATH_MAX], topic[PLOG_NAME_MAX];
    note->partition = PLOG_TRASH_TOPIC;
    struct plog_trashed *old =
        plog_trash_get(d.trash, (struct plog_trash_key){note->topic_id, note->partition});
    if (old && old->created == note->created) {
        note->deleted_ms = old->deleted_ms;
        note->expires_ms = old->expires_ms;
        path_of(d.trash, old, path);
        return note->groups_n ? write_note(d.trash->dirs[old->dir]->env, path, note) : ERR_OK;
    }
    struct plog_dir *dir = d.trash->dirs[d.dir];
    set_times(d, note);
    struct plog_trashed x = entry_of(note, d.dir, topic);
    path_of(d.trash, &x, path);
    enum err e = old ? plog_trash_erase(d.trash, old, replaced) : ERR_OK;
    e = e ? e : dir->env->ops->make_dir(dir->env, path);
    if (e) {
        return e;
    }
    add(d.trash, &x); // also without a note, so that the folder expires
    e = write_note(dir->env, path, note);
    return e ? e : dir->env->ops->sync_dir(dir->env, dir->path);
}

// ---- out of it

// The checkpoints come first. Without them the log would serve the records below its start again.
enum err plog_trash_restore(const struct plog_trash *t, struct plog_trashed *x, struct slice topic)
{
    struct plog_dir *d = t->dirs[x->dir];
    char from[PLOG_PATH_MAX], to[PLOG_PATH_MAX];
    struct arena mem = {0};
    struct trash_note note;
    struct plog_entry *entry = plog_dir_entry(d, topic, x->key.partition, true);
    path_of(t, x, from);
    plog_dir_path(d, entry, to);
    enum err e = read_note(d->env, from, &mem, &note);
    e = e ? e : plog_dir_restore(d, entry, note.checkpoints);
    e = e ? e : d->env->ops->rename(d->env, from, to);
    arena_fini(&mem);
    if (e) {
        plog_dir_forget(d, entry);
        return e;
    }
    x->is_gone = true;
    plog_survey_watch(d, to);
    log_info(&d->env->log, "%s is undeleted, and is renamed to %s", from, to);
    e = d->env->ops->sync_dir(d->env, d->path);
    return e ? e : plog_small_remove(d->env, to, PLOG_TRASH_NOTE);
}

enum err plog_trash_erase(const struct plog_trash *t, struct plog_trashed *x, struct kremoval r)
{
    struct plog_dir *d = t->dirs[x->dir];
    char path[PLOG_PATH_MAX];
    path_of(t, x, path);
    x->is_gone = true;
    r.bound = x->expires_ms;
    memcpy(r.topic_id, &x->key.topic_id, sizeof(r.topic_id));
    enum err e = x->key.partition == PLOG_TRASH_TOPIC
                     ? plog_remove_empty_folder(d, path)
                     : plog_remove_folder(d, path, x->key.topic_id.bytes, &r);
    if (e && e != ERR_NOTFOUND) {
        log_warn(&d->env->log, "%s stays until the next start: %s", path, err_text(e));
        return e;
    }
    return ERR_OK;
}

// ---- sweeps

static bool may_erase(const struct plog_trashed *x, const struct plog_sweep *s)
{
    return !x->is_gone && x->held_until_ms <= s->now.ms &&
           !(s->wanted_n &&
             bsearch(&x->key, s->wanted, s->wanted_n, sizeof(*s->wanted), plog_trash_compare));
}

static bool is_short(const struct plog_dir *d)
{
    uint64_t spare, total;
    return !d->env->ops->free_space(d->env, d->path, &spare) && spare < SPARE_BYTES_MAX &&
           !d->env->ops->total_space(d->env, d->path, &total) && spare < total / 10;
}

// The note of a topic is small, and says what is missing. So a lack of space spares it.
static bool takes_space(const struct plog_trashed *x, size_t dir)
{
    return x->dir == dir && x->key.partition != PLOG_TRASH_TOPIC;
}

// Erases the oldest topic in a directory, or with SIZE_MAX in all. False: there is none.
static bool give_up_oldest(struct plog_trash *t, const struct plog_sweep *s, size_t dir)
{
    struct kremoval why = {.reason = KREMOVAL_TRASH_FULL, .is_full = true};
    const struct plog_trashed *oldest = NULL;
    for (const struct plog_trashed *x = t->v; x < t->v + t->n; x++) {
        if (may_erase(x, s) && (dir == SIZE_MAX || takes_space(x, dir)) &&
            (!oldest || x->deleted_ms < oldest->deleted_ms)) {
            oldest = x;
        }
    }
    for (struct plog_trashed *x = t->v; oldest && x < t->v + t->n; x++) {
        if (memcmp(&x->key.topic_id, &oldest->key.topic_id, sizeof(x->key.topic_id)) == 0 &&
            may_erase(x, s) && (dir == SIZE_MAX || takes_space(x, dir))) {
            (void)!plog_trash_erase(t, x, why);
        }
    }
    return oldest != NULL;
}

bool plog_trash_sweep(struct plog_trash *t, const struct plog_sweep *s)
{
    int erasures = 0;
    struct kremoval expired = {.reason = KREMOVAL_TRASH_EXPIRED, .now_ms = s->now.ms};
    for (size_t i = 0; s->knows_topics && i < t->n && erasures < ERASURES_MAX; i++) {
        if (t->v[i].expires_ms <= s->now.ms && may_erase(&t->v[i], s)) {
            (void)!plog_trash_erase(t, &t->v[i], expired);
            erasures++;
        }
    }
    forget_gone(t);
    if (erasures == ERASURES_MAX || !t->n) {
        return t->n > 0;
    }
    bool has_more =
        s->knows_topics && t->n > KLIMIT_TRASH_FOLDERS && give_up_oldest(t, s, SIZE_MAX);
    bool has_erased = erasures || has_more;
    for (size_t i = 0; i < t->dirs_n; i++) {
        if ((s->knows_topics || s->dirs_full[i]) && is_short(t->dirs[i]) &&
            give_up_oldest(t, s, i)) {
            has_erased = true;
            has_more |= is_short(t->dirs[i]);
        }
    }
    // A quota shows only in the flag. It falls some time after an erasure, so the next one waits.
    for (size_t i = 0; i < t->dirs_n && !has_erased; i++) {
        if (s->dirs_full[i]) {
            (void)give_up_oldest(t, s, i);
        }
    }
    forget_gone(t);
    return has_more;
}
