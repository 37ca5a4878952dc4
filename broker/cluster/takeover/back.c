// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster/takeover/back.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hash.h"
#include "broker/cluster/kraft/dir.h"
#include "broker/cluster/kraft/snapshot.h"
#include "broker/cluster/takeover/guard.h"
#include "broker/storage/files/checkpoint.h"
#include "broker/storage/files/owner.h"
#include "disk/names.h"

#define COMMITTED_FILE "back"
#define PLACED_FILE    "back-placed"
// Kafka stops at an unknown folder in a log directory, but passes over those of its metadata log.
#define RETIRED_PREFIX PLOG_KRAFT_FOLDER ".reeve"

// For the small files that are written after the commit.
enum { SPARE_BYTES = 1 << 20 };

struct plan {
    const char *id, *cluster_id;
    int64_t offset;
};

static const char *join(struct kback *b, const char *dir, const char *name)
{
    return arena_fmt(&b->mem, "%s/%s", dir, name);
}

static const char *staged_path(struct kback *b, const char *id, const char *suffix)
{
    return arena_fmt(&b->mem, "%s/back-%s%s", b->set->quorum_dir, id, suffix);
}

static enum err log_failure(struct kback *b, const char *dir, enum err e)
{
    if (e) {
        log_error(&b->env->log, "%s: %s", dir,
                  e == ERR_BUSY ? "another process uses it; stop the node first" : err_text(e));
    }
    return e;
}

// ---- the phase

struct signs {
    bool has_files, is_committed, is_retired;
};

static void on_file(void *signs, const char *name, uint64_t size)
{
    (void)size;
    struct signs *s = signs;
    s->has_files = true;
    s->is_committed |= strcmp(name, COMMITTED_FILE) == 0 || strcmp(name, PLACED_FILE) == 0;
}

static void on_folder(void *signs, const char *name, uint64_t size)
{
    (void)size;
    ((struct signs *)signs)->is_retired |=
        slice_has_prefix(slice_str(name), SLICE_LIT(RETIRED_PREFIX));
}

// A killed command may have left its last step in the page cache only.
enum err kback_phase(struct kback *b, enum kback_phase *phase)
{
    struct env *env = b->env;
    const char *dir = b->set->metadata_dir;
    struct signs s = {0};
    enum err e = env->ops->list(env, b->set->quorum_dir, on_file, &s);
    e = e && e != ERR_NOTFOUND ? e : env->ops->list_dirs(env, dir, on_folder, &s);
    *phase = s.is_committed ? KBACK_COMMITTED
             : s.has_files  ? KBACK_OPEN
             : s.is_retired ? KBACK_DONE
                            : KBACK_NOTHING;
    e = e || *phase != KBACK_DONE ? e : env->ops->sync_dir(env, dir);
    return e == ERR_NOTFOUND ? ERR_OK : log_failure(b, dir, e);
}

enum err kback_check_start(struct env *env, const struct ksettings *s)
{
    struct signs signs = {0};
    (void)!env->ops->list(env, s->quorum_dir, on_file, &signs); // the start reports a failure
    if (signs.is_committed) {
        log_error(&env->log, "this node is on its way back to Kafka; run `reeve-broker move back` "
                             "again to finish that");
    }
    return signs.is_committed ? ERR_BUSY : ERR_OK;
}

enum err kback_open(struct kback *b, enum kback_phase phase)
{
    const struct ksettings *s = b->set;
    bool has_logs = s->is_broker && phase == KBACK_OPEN;
    enum err e = has_logs ? kback_logs_open(b) : ERR_OK;
    for (size_t i = 0; !e && ktakeover_dir(s, i); i++) {
        const char *dir = ktakeover_dir(s, i);
        bool is_locked = false;
        for (size_t k = 0; k < s->dirs_n && has_logs; k++) {
            is_locked |= strcmp(dir, s->dirs[k]) == 0;
        }
        if (!is_locked) {
            e = b->env->ops->make_dir(b->env, dir);
            e = log_failure(b, dir,
                            e ? e : b->env->ops->lock(b->env, join(b, dir, PLOG_LOCK_FILE)));
        }
    }
    return e;
}

// ---- identities

// A directory that was never formatted gets an id that is the same in each attempt.
static enum err load_identity(struct kback *b, const char *dir, const char *cluster_id,
                              struct plog_identity *id)
{
    static const uint8_t none[sizeof(id->directory_id)];
    enum err e = plog_identity_load(b->env, dir, id);
    if (!e && *id->owner.cluster_id && strcmp(id->owner.cluster_id, cluster_id) != 0) {
        log_error(&b->env->log, "%s belongs to cluster %s, not to %s", dir, id->owner.cluster_id,
                  cluster_id);
        e = ERR_INVALID;
    }
    if (!e && memcmp(id->directory_id, none, sizeof(none)) == 0) {
        struct kmsg_uuid made =
            kexport_id(arena_fmt(&b->mem, "%s %" PRId64 " %s", cluster_id, b->set->broker_id, dir));
        memcpy(id->directory_id, made.bytes, sizeof(made.bytes));
    }
    id->owner.broker_id = (int32_t)b->set->broker_id;
    snprintf(id->owner.cluster_id, sizeof(id->owner.cluster_id), "%s", cluster_id);
    return e;
}

enum err kback_directory_id(struct kback *b, const char *cluster_id, struct kmsg_uuid *to)
{
    struct plog_identity id;
    enum err e = load_identity(b, b->set->metadata_dir, cluster_id, &id);
    memcpy(to->bytes, id.directory_id, sizeof(to->bytes));
    return e;
}

// A cluster that has begun with reeve-broker gets its guard here.
static enum err format_guarded(struct kback *b, const char *cluster_id)
{
    enum err e = ERR_OK;
    for (size_t i = 0; !e && ktakeover_dir(b->set, i); i++) {
        const char *dir = ktakeover_dir(b->set, i);
        struct plog_identity id;
        e = load_identity(b, dir, cluster_id, &id);
        id.is_formatted = id.is_guarded = true;
        e = e ? e : log_failure(b, dir, plog_identity_store(b->env, dir, &id));
    }
    return e;
}

// ---- staging

// After the commit, a full disk would keep both programs from starting.
static enum err check_room(struct kback *b, struct kexport *x, size_t snapshot_bytes)
{
    enum err e = ERR_OK;
    for (size_t i = 0; !e && ktakeover_dir(b->set, i); i++) {
        const char *dir = ktakeover_dir(b->set, i);
        uint64_t free_bytes, needed = SPARE_BYTES + (i == 0 ? snapshot_bytes : 0);
        e = log_failure(b, dir, b->env->ops->free_space(b->env, dir, &free_bytes));
        if (!e && free_bytes < needed) {
            kexport_refuse(x, "the way back needs %" PRIu64 " MB of free space in %s",
                           needed / 1000000 + 1, dir);
            e = ERR_INVALID;
        }
    }
    return e;
}

static enum err store(struct kback *b, const struct kexport *x, const char *id,
                      struct slice snapshot)
{
    struct env *env = b->env;
    const char *dir = b->set->quorum_dir, *folder = staged_path(b, id, "");
    enum err e = ERR_OK;
    if (b->set->is_controller) {
        char name[KRAFT_SNAPSHOT_NAME_MAX];
        kraft_snapshot_name(x->image.end, name);
        e = env->ops->make_dir(env, folder);
        e = e ? e : plog_small_replace(env, folder, name, snapshot);
        if (e) { // the cluster may have to start again on this disk
            (void)!plog_small_remove(env, folder, arena_fmt(&b->mem, "%s.tmp", name));
        }
        e = e ? e : env->ops->sync_dir(env, dir);
    }
    const char *plan =
        arena_fmt(&b->mem, "%s\n%" PRId64 "\n%s\n", id, x->image.end.offset, x->cluster_id);
    e = e ? e
          : plog_small_replace(env, dir, arena_fmt(&b->mem, "back-%s.plan", id), slice_str(plan));
    return log_failure(b, dir, e);
}

enum err kback_stage(struct kback *b, struct kexport *x, char id[KROLL_ID_TEXT + 1])
{
    struct buf snapshot = {0};
    enum err e = kraft_snapshot_encode(&snapshot, &x->image, &x->why);
    if (e) {
        buf_fmt(&x->why, "%s\n", e == ERR_LIMIT ? "" : "; name a later release with --release");
        e = ERR_INVALID;
    }
    e = e ? e : check_room(b, x, b->set->is_controller ? snapshot.n : 0);
    e = e || !b->set->is_broker ? e : kback_logs_check(b, x);
    uint64_t seed = hash_bytes((uint64_t)x->image.end.offset, slice_str(x->cluster_id));
    snprintf(id, KROLL_ID_TEXT + 1, "%016" PRIx64, hash_bytes(seed, buf_slice(&snapshot)));
    e = e ? e : store(b, x, id, buf_slice(&snapshot));
    buf_fini(&snapshot);
    return e;
}

// ---- after the commit

static enum err move(struct kback *b, const char *from, const char *to, const char *dir)
{
    enum err e = b->env->ops->rename(b->env, from, to);
    return e ? e : b->env->ops->sync_dir(b->env, dir);
}

enum err kback_commit(struct kback *b, const char *id)
{
    const char *dir = b->set->quorum_dir;
    enum err e = move(b, staged_path(b, id, ".plan"), join(b, dir, COMMITTED_FILE), dir);
    return e == ERR_NOTFOUND ? e : log_failure(b, dir, e);
}

static enum err read_plan(struct kback *b, struct plan *p, bool *is_placed)
{
    const char *dir = b->set->quorum_dir;
    struct buf bytes = {0};
    enum err e = b->env->ops->sync_dir(b->env, dir);
    e = e ? e : disk_file_exists(b->env, dir, PLACED_FILE, is_placed);
    e = e ? e : plog_small_load(b->env, dir, *is_placed ? PLACED_FILE : COMMITTED_FILE, &bytes);
    struct slice text = buf_slice(&bytes), id = ksetting_next_word(&text, '\n');
    bool is_number = plog_number(ksetting_next_word(&text, '\n'), &p->offset);
    struct slice cluster_id = ksetting_next_word(&text, '\n');
    p->id = arena_fmt(&b->mem, "%.*s", SLICE_ARG(id));
    p->cluster_id = arena_fmt(&b->mem, "%.*s", SLICE_ARG(cluster_id));
    buf_fini(&bytes);
    return log_failure(b, dir, e ? e : is_number && cluster_id.n ? ERR_OK : ERR_CORRUPT);
}

// A broker keeps no metadata log, and fetches the snapshot from the controllers. On a controller,
// the staged folder is gone once it is in place.
static enum err replace_log(struct kback *b, const struct plan *p)
{
    struct env *env = b->env;
    const struct ksettings *s = b->set;
    const char *staged = staged_path(b, p->id, "");
    struct signs signs = {0};
    enum err e = env->ops->list(env, staged, on_file, &signs);
    e = e == ERR_NOTFOUND ? ERR_OK : log_failure(b, staged, e);
    if (!e && (signs.has_files || !s->is_controller)) {
        e = ktakeover_retire_log(env, s, (struct kraft_position){p->offset, 0});
    }
    if (e) {
        return e;
    }
    if (signs.has_files) {
        e = env->ops->rename(env, staged, join(b, s->metadata_dir, PLOG_KRAFT_FOLDER));
    }
    e = e ? e : plog_small_remove(env, s->metadata_dir, KRAFT_BOOTSTRAP_FILE); // it may be too new
    e = e ? e : env->ops->sync_dir(env, s->metadata_dir);
    return log_failure(b, s->metadata_dir, e ? e : env->ops->sync_dir(env, s->quorum_dir));
}

static enum err place(struct kback *b, const struct plan *p)
{
    const char *dir = b->set->quorum_dir;
    enum err e = format_guarded(b, p->cluster_id);
    e = e ? e : replace_log(b, p);
    e = e || !b->set->is_broker ? e : kback_logs_release(b, p->offset - 1);
    return e ? e
             : log_failure(b, dir,
                           move(b, join(b, dir, COMMITTED_FILE), join(b, dir, PLACED_FILE), dir));
}

enum err kback_finish(struct kback *b, const char **id)
{
    const struct ksettings *s = b->set;
    struct plan p;
    bool is_placed = false;
    enum err e = read_plan(b, &p, &is_placed);
    e = e || is_placed ? e : place(b, &p);
    e = e ? e : ktakeover_unguard(b->env, s);
    if (!e) {
        const char *to = arena_fmt(&b->mem, "%s/" RETIRED_PREFIX "%" PRId64 PLOG_STRAY,
                                   s->metadata_dir, p.offset);
        e = log_failure(b, s->quorum_dir, move(b, s->quorum_dir, to, s->metadata_dir));
    }
    *id = p.id;
    return e;
}
