// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster/takeover/takeover.h"

#include <inttypes.h>

#include "broker/cluster/kraft/dir.h"
#include "broker/cluster/kraft/entities.h"
#include "broker/cluster/takeover/guard.h"
#include "broker/cluster/takeover/obstacles.h"
#include "broker/storage/files/checkpoint.h"
#include "broker/storage/files/owner.h"
#include "broker/storage/log/plog.h"
#include "disk/names.h"

// Beside the import, for the transaction log and the small files.
enum { SPARE_BYTES = 2 << 20 };

bool ktakeover_is_due(const struct kformat *f)
{
    return f->is_of_kafka || f->has_kraft_log;
}

// Kafka holds the same locks while it runs, but see ktakeover_check_log().
static enum err lock_dirs(struct env *env, const struct ksettings *s)
{
    enum err e = ERR_OK;
    const char *dir;
    for (size_t i = 0; !e && (dir = ktakeover_dir(s, i)) && (i == 0 || s->is_broker); i++) {
        char path[PLOG_PATH_MAX];
        plog_path(path, dir, PLOG_LOCK_FILE, "");
        e = env->ops->make_dir(env, dir);
        e = e ? e : env->ops->lock(env, path);
        if (e) {
            log_error(&env->log, "%s: %s", dir,
                      e == ERR_BUSY ? "another process uses it; stop Kafka, and wait until its "
                                      "process has ended"
                                    : err_text(e));
        }
    }
    return e;
}

// The others do not wait for a lost controller, so it might import at the same time as one of them.
static enum err read_lost(struct ktakeover *t, struct env *env, const struct ksettings *s,
                          bool could_import)
{
    struct slice rest = slice_str(s->lost_nodes);
    t->lost = arena_alloc(&t->mem, (rest.n + 1) * sizeof(*t->lost));
    while (rest.n) {
        int64_t id;
        if (!plog_number(slice_trim(ksetting_next_word(&rest, ',')), &id) || id > INT32_MAX) {
            log_error(&env->log, "takeover.lost.nodes must be ids of nodes, separated by commas");
            return ERR_INVALID;
        }
        if (could_import && id == s->broker_id) {
            log_error(&env->log,
                      "takeover.lost.nodes names this controller. If the cluster was taken over "
                      "without it, empty its directories; if not, remove it from that key on all "
                      "controllers");
            return ERR_INVALID;
        }
        t->lost[t->lost_n++] = (int32_t)id;
    }
    return ERR_OK;
}

// ---- from the image

// At kraft.version 1 Kafka ignores controller.quorum.voters. A voter's first endpoint is that of
// its first controller listener.
static void take_voters(struct ktakeover *t, const struct kraft_image *m, struct kformat *f)
{
    const struct voters_record *r = &m->voters;
    f->voters = arena_alloc(&t->mem, ((size_t)r->voters_n + 1) * sizeof(*f->voters));
    for (int32_t i = 0; i < r->voters_n; i++) {
        const struct kraft_voter *v = &r->voters[i];
        struct slice host = v->endpoints_n ? v->endpoints[0].host : SLICE_LIT("");
        f->voters[f->voters_n++] =
            (struct kcontroller){v->id, arena_fmt(&t->mem, "%.*s", SLICE_ARG(host)),
                                 v->endpoints_n ? (uint16_t)v->endpoints[0].port : 0};
    }
    if (f->voters_n) {
        t->voters = f->voters;
        t->voters_n = f->voters_n;
    }
}

static void take_users(struct ktakeover *t, const struct kraft_image *m, struct kformat *f)
{
    f->users = arena_alloc(&t->mem, (m->tables[KRAFT_SCRAMS].n + 1) * sizeof(*f->users));
    const struct kraft_scram *scram;
    for (size_t i = 0; (scram = kraft_image_next(m, KRAFT_SCRAMS, &i));) {
        f->users[f->users_n++] = (struct kformat_user){
            arena_fmt(&t->mem, "%.*s", SLICE_ARG(scram->r.name)),
            kraft_scram_mechanism(scram->r.mechanism), kraft_scram_fmt(&scram->r, &t->mem)};
    }
}

static void take_brokers(struct ktakeover *t, const struct kraft_image *m)
{
    int32_t n;
    const int32_t *needed = kimport_brokers(m, &t->mem, &n);
    t->brokers = arena_alloc(&t->mem, ((size_t)n + 1) * sizeof(*t->brokers));
    for (int32_t i = 0; i < n; i++) {
        if (kraft_image_broker(m, needed[i])) {
            t->brokers[t->brokers_n++] = needed[i];
        }
    }
}

// At kraft.version 0 only the file names the voters, and a shorter list would lower the majority.
static enum err check_voters(struct ktakeover *t, struct env *env,
                             const struct kraft_quorum_state *last)
{
    const char *ids = "";
    bool are_same = (size_t)last->voters_n == t->voters_n;
    for (int32_t i = 0; i < last->voters_n; i++) {
        ids = arena_fmt(&t->mem, "%s%s%d", ids, i ? "," : "", last->voters[i]);
        are_same = are_same && kcluster_ids_have(last->voters, last->voters_n, t->voters[i].id);
    }
    if (last->voters_n && !are_same) {
        log_error(&env->log,
                  "Kafka had the voters %s; set controller.quorum.voters as Kafka had it. If one "
                  "of them is lost, name it in takeover.lost.nodes",
                  ids);
    } else if (!t->voters_n) {
        log_error(&env->log, "Kafka's metadata log names no voters; set controller.quorum.voters "
                             "as Kafka had it");
    }
    return t->voters_n && (are_same || !last->voters_n) ? ERR_OK : ERR_INVALID;
}

enum err ktakeover_check_room(const struct ktakeover *t, struct env *env, const struct ksettings *s)
{
    uint64_t free_bytes, needed = t->import.snapshot.n + SPARE_BYTES;
    enum err e = env->ops->free_space(env, s->metadata_dir, &free_bytes);
    if (e) {
        log_error(&env->log, "%s: %s", s->metadata_dir, err_text(e));
    } else if (free_bytes < needed) {
        log_error(&env->log,
                  "the takeover needs %" PRIu64 " MB of free space in %s; nothing was changed",
                  needed / 1000000 + 1, s->metadata_dir);
        e = ERR_NOSPACE;
    }
    return e;
}

static enum err take_image(struct ktakeover *t, struct env *env, const struct ksettings *s,
                           struct kraft_image *m, const struct kraft_dir *dir, struct kformat *f)
{
    take_voters(t, m, f);
    enum err e = f->voters_n ? ERR_OK : check_voters(t, env, &dir->quorum);
    if (e) {
        return e;
    }
    int32_t *voters = arena_alloc(&t->mem, t->voters_n * sizeof(*voters));
    for (size_t i = 0; i < t->voters_n; i++) {
        voters[i] = t->voters[i].id;
    }
    kfolders_judge_init(&t->judge, m);
    if (kobstacles_find(&env->log, m, s, KWAY_STOPPED) ||
        kimport_make(env, m, &(struct kimport_cluster){f->cluster_id, voters, t->voters_n},
                     &t->import)) {
        log_error(&env->log, "the cluster is not taken over, and nothing was changed; start Kafka "
                             "on all nodes to remove the obstacles");
        return ERR_UNSUPPORTED;
    }
    kobstacles_warn(&env->log, m, s);
    take_users(t, m, f);
    take_brokers(t, m);
    t->topics_n = m->tables[KRAFT_TOPICS].n;
    t->partitions_n = m->partitions_n;
    return t->is_guarded ? ERR_OK : ktakeover_check_room(t, env, s);
}

// ---- the log

// A broker's copy only shows whether the controllers are behind, so it may be unreadable.
static enum err read_log(struct ktakeover *t, struct env *env, const struct ksettings *s,
                         struct kformat *f)
{
    char folder[PLOG_PATH_MAX];
    struct kraft_image image;
    struct kraft_dir dir;
    struct buf why = {0};
    plog_path(folder, s->metadata_dir, PLOG_KRAFT_FOLDER, "");
    kraft_image_init(&image, env->seed);
    image.tracks_changes = true;
    enum err e = s->is_controller ? kraft_dir_load(env, folder, &image, &why, &dir)
                                  : kraft_dir_inspect(env, folder, &why, &dir);
    if (e) {
        log_fmt(&env->log, s->is_controller ? LOG_ERROR : LOG_WARN, "%.*s",
                SLICE_ARG(buf_slice(&why)));
    } else {
        t->end = dir.end;
    }
    if (s->is_controller && (e == ERR_CORRUPT || e == ERR_IO)) {
        log_error(&env->log,
                  "if more than half of the voters have an intact log, move %s away on this node, "
                  "and start it again. Otherwise see \"A stopped KRaft cluster\" in the manual",
                  folder);
    }
    e = !s->is_controller ? ERR_OK : e ? e : take_image(t, env, s, &image, &dir, f);
    kraft_image_fini(&image);
    buf_fini(&why);
    return e;
}

// reeve-broker keeps no copy of the log under Kafka's controllers, and the way back leaves none.
// But the broker epoch of a clean stop is an offset that Kafka has committed.
static void note_clean_stop(struct ktakeover *t, struct env *env, const struct ksettings *s)
{
    for (size_t i = 0; i < s->dirs_n; i++) {
        int64_t offset;
        if (!plog_read_clean_epoch(env, s->dirs[i], &offset) && offset > t->committed) {
            t->committed = offset;
        }
    }
}

enum err ktakeover_init(struct ktakeover *t, struct env *env, const struct ksettings *s,
                        struct kformat *f)
{
    *t = (struct ktakeover){.voters = s->voters, .voters_n = s->voters_n};
    struct plog_identity id;
    enum err e = read_lost(t, env, s, s->is_controller && f->has_kraft_log);
    e = e ? e : lock_dirs(env, s);
    e = e ? e : plog_identity_load(env, s->metadata_dir, &id);
    if (!e && f->has_kraft_log && id.owner.broker_id < 0) {
        log_error(&env->log, "%s has Kafka's metadata log, but no " PLOG_OWNER_FILE,
                  s->metadata_dir);
        e = ERR_CORRUPT;
    }
    if (!e && s->is_controller && !f->has_kraft_log) {
        log_warn(&env->log,
                 "Kafka has used log.dirs, but %s has no metadata log. Check metadata.log.dir and "
                 "its volume; without the log this node can only join other controllers",
                 s->metadata_dir);
    }
    t->is_guarded = !e && id.is_guarded;
    e = e || !f->has_kraft_log ? e : read_log(t, env, s, f);
    if (!e && s->is_broker) {
        note_clean_stop(t, env, s);
        e = kfolders_read(env, s, &t->folders);
    }
    return !e && t->is_guarded ? ktakeover_guard(env, s) : e;
}

enum err ktakeover_check_log(const struct ktakeover *t, struct env *env, const struct ksettings *s)
{
    char folder[PLOG_PATH_MAX];
    struct kraft_dir dir;
    struct buf why = {0};
    plog_path(folder, s->metadata_dir, PLOG_KRAFT_FOLDER, "");
    enum err e = t->end.offset ? kraft_dir_inspect(env, folder, &why, &dir) : ERR_OK;
    if (e) {
        log_error(&env->log, "%.*s", SLICE_ARG(buf_slice(&why)));
    } else if (t->end.offset && kraft_position_compare(dir.end, t->end)) {
        log_error(&env->log,
                  "Kafka has written to %s after this node had read it. Make sure that Kafka has "
                  "ended and is not restarted, and start this node again",
                  folder);
        e = ERR_BUSY;
    }
    buf_fini(&why);
    return e;
}

void ktakeover_shrink(struct ktakeover *t)
{
    buf_fini(&t->import.snapshot);
    buf_fini(&t->folders);
    kfolders_judge_fini(&t->judge);
    t->judge = (struct kfolders_judge){0};
}

void ktakeover_fini(struct ktakeover *t)
{
    ktakeover_shrink(t);
    arena_fini(&t->mem);
}

// ---- the snapshot

// A server takes a folder without a lock file for one that Apache's server has left.
enum err ktakeover_write_snapshot(const struct ktakeover *t, struct env *env,
                                  const struct ksettings *s)
{
    char dir[PLOG_PATH_MAX], name[DISK_NAME_MAX];
    disk_name_snapshot(name, t->import.zxid, DISK_PLAIN);
    plog_path(dir, s->quorum_dir, "version-2", "");
    enum err e = env->ops->make_dir(env, dir);
    e = e ? e : plog_small_replace(env, dir, DISK_LOCK, SLICE_LIT(""));
    e = e ? e : plog_small_replace(env, dir, name, buf_slice(&t->import.snapshot));
    return e ? e : env->ops->sync_dir(env, s->quorum_dir);
}

enum err ktakeover_remove_snapshot(const struct ktakeover *t, struct env *env,
                                   const struct ksettings *s)
{
    char dir[PLOG_PATH_MAX], name[DISK_NAME_MAX];
    disk_name_snapshot(name, t->import.zxid, DISK_PLAIN);
    plog_path(dir, s->quorum_dir, "version-2", "");
    enum err e = plog_small_remove(env, dir, name);
    e = e ? e : env->ops->sync_dir(env, dir);
    return e == ERR_NOTFOUND ? ERR_OK : e;
}
