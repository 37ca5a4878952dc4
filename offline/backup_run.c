// SPDX-License-Identifier: Apache-2.0
//
// `reeve backup`: one run adds what a server has written since the last one. The first run writes a
// snapshot. Later runs copy transactions, and write another snapshot when the copied log has become
// longer than the last one, so that a restore never has to read much more than the data.
//
//   the server's snapshot and log --> tree --> snapshot.<zxid>.gz --+
//   the server's log above the last run -----> log.<zxid> ----------+--> read back --> its list
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#include "disk/snapshot.h"
#include "offline/backup_check.h"
#include "offline/backup_log.h"
#include "offline/offline_text.h"
#include "offline/rebuild.h"
#include "offline/server_files.h"
#include "offline/snap_stream.h"

enum {
    ATTEMPTS = 3, // the server may purge a file while it is read
    LOG_BYTES_MIN = 1024 * 1024
};

struct run {
    const struct backup_request *q;
    struct offline_print p;
    struct server_files server;
    struct backup_set set;
    struct backup_run new;
    struct backup_log log;
    uint64_t nodes; // of the new snapshot
    char why[512];
};

static const struct rebuild_until everything = {INT64_MAX, INT64_MAX};

// ---- a snapshot ---------------------------------------------------------------------------------

// Loads the file that was written. Its checksums and its number of nodes must be right.
static enum err read_back(struct run *r, const char *name)
{
    char *path = disk_path(r->set.dir, name);
    struct offline_file file = {.path = path, .dir = r->set.dir};
    disk_name_parse(name, &file.name);
    struct snap_file f;
    enum err e = snap_file_load(&f, &r->p.o, &file);
    if (!e && (!f.whole || f.nodes != r->nodes)) {
        snprintf(r->why, sizeof(r->why), "%s cannot be read back: %s", path, f.why);
        e = ERR_CORRUPT;
    }
    snap_file_fini(&f);
    mem_free(path);
    return e;
}

static enum err write_snapshot(struct run *r, const struct rebuild *state)
{
    static const struct disk_config format = {.compression = DISK_GZIP};
    struct offline *o = &r->p.o;
    uint64_t bytes;
    r->nodes = state->snap.nodes;
    return snapshot_write_now(o->env, &format, r->set.dir, state->snap.tree, &bytes);
}

// `last`: the state to write, or INT64_MAX for the newest.
static enum err add_snapshot(struct run *r, const struct offline_files *snaps,
                             const struct offline_files *logs, int64_t last)
{
    struct rebuild state;
    enum err e = rebuild_run(&state, &r->p.o, snaps, logs, (struct rebuild_until){last, INT64_MAX});
    snprintf(r->why, sizeof(r->why), "%s", state.why);
    char name[DISK_NAME_MAX] = "";
    if (!e) {
        disk_name_snapshot(name, state.snap.zxid, DISK_GZIP);
        if (last == INT64_MAX) {
            r->new.last = state.snap.zxid;
            r->new.last_sum = state.last_sum;
        }
        if (state.differs) {
            offline_print_say(&r->p,
                              "the tree at zxid 0x%" PRIx64 " is not the one that the "
                              "server logged; compare the servers of the ensemble",
                              (uint64_t)state.snap.zxid);
        }
        e = write_snapshot(r, &state);
    }
    rebuild_fini(&state);
    e = e ? e : read_back(r, name);
    return e ? e : backup_set_add_file(&r->set, &r->p.o, &r->new, name);
}

// ---- one run ------------------------------------------------------------------------------------

static bool snapshot_is_due(const struct run *r)
{
    uint64_t log = r->new.log_bytes, snap = 0;
    for (size_t i = r->set.n; i > 0 && snap == 0; i--) {
        log += r->set.runs[i - 1].log_bytes;
        snap = r->set.runs[i - 1].snap_bytes;
    }
    return r->q->full || log > (snap > LOG_BYTES_MIN ? snap : LOG_BYTES_MIN);
}

static enum err add_log(struct run *r, const struct backup_run *before,
                        const struct offline_files *snaps, const struct offline_files *logs)
{
    enum err e = backup_log_copy(&r->log, &r->p.o, &r->set, before, snaps, logs);
    snprintf(r->why, sizeof(r->why), "%s", r->log.why);
    if (!e) {
        r->new.last = r->log.last;
        r->new.last_sum = r->log.last_sum;
    }
    return e || !r->log.count ? e : backup_set_add_file(&r->set, &r->p.o, &r->new, r->log.name);
}

static enum err add_files(struct run *r, const struct offline_files *snaps,
                          const struct offline_files *logs)
{
    const struct backup_run *before = r->set.n ? &r->set.runs[r->set.n - 1] : NULL;
    r->new =
        (struct backup_run){.number = before ? before->number + 1 : 1, .read_ms = r->q->now_ms};
    r->log = (struct backup_log){0};
    if (!before) {
        return add_snapshot(r, snaps, logs, INT64_MAX);
    }
    enum err e = add_log(r, before, snaps, logs);
    if (!e && r->log.behind) { // an empty or wrong server must not become the newest state
        snprintf(r->why, sizeof(r->why),
                 "%s is behind the backup, which ends with zxid 0x%" PRIx64
                 ": it has lost data, or "
                 "belongs to another service. Restore it, or name another folder for its backups",
                 r->server.data_dir, (uint64_t)before->last);
        return ERR_INVALID;
    }
    if (e == ERR_INVALID) {
        offline_print_say(&r->p, "%s: this backup begins anew with a snapshot", r->why);
        r->new.files_n = 0;
        return add_snapshot(r, snaps, logs, INT64_MAX);
    }
    if (!e && r->log.count && snapshot_is_due(r)) {
        e = add_snapshot(r, snaps, logs, r->new.last);
        e = e == ERR_INVALID ? ERR_OK : e; // the server has purged what is older; the next run
    }
    return e;
}

static enum err list_server(struct run *r, struct offline_files *snaps, struct offline_files *logs)
{
    enum err e = server_files_list(&r->server, &r->p.o, snaps, logs);
    if (!e && !snaps->n) {
        snprintf(r->why, sizeof(r->why), "%s has no snapshot", r->server.snap_dir);
        e = ERR_INVALID;
    }
    return e;
}

static enum err read_server(struct run *r)
{
    enum err e = ERR_NOTFOUND;
    for (int i = 0; i < ATTEMPTS && (e == ERR_NOTFOUND || e == ERR_CORRUPT); i++) {
        struct offline_files snaps = {0}, logs = {0};
        e = list_server(r, &snaps, &logs);
        e = e ? e : add_files(r, &snaps, &logs);
        offline_files_fini(&snaps);
        offline_files_fini(&logs);
    }
    return e;
}

static void tell(struct run *r)
{
    const struct backup_run *n = &r->new;
    struct buf *b = &r->p.out;
    if (r->q->sh.json) {
        buf_fmt(b,
                "{\"backup\":%" PRIu32 ",\"zxid\":\"0x%" PRIx64 "\",\"transactions\":%" PRIu64
                ",\"snapshot\":%s,\"bytes\":%" PRIu64 "}\n",
                n->number, (uint64_t)n->last, r->log.count, n->has_snap ? "true" : "false",
                n->log_bytes + n->snap_bytes);
    } else if (n->files_n == 0) {
        buf_fmt(b, "nothing new since zxid 0x%" PRIx64 "\n", (uint64_t)n->last);
    } else {
        buf_fmt(b, "backup %" PRIu32 " of %s, up to zxid 0x%" PRIx64 ":", n->number,
                r->server.data_dir, (uint64_t)n->last);
        if (n->has_log) {
            buf_fmt(b, " %" PRIu64 " transactions,", r->log.count);
        }
        if (n->has_snap) {
            buf_fmt(b, " a snapshot with %" PRIu64 " nodes,", r->nodes);
        }
        buf_fmt(b, " %" PRIu64 " bytes\n", n->log_bytes + n->snap_bytes);
    }
}

// ---- old runs -----------------------------------------------------------------------------------

// The newest snapshot before the time to keep is the first one that is still needed.
static enum err remove_old(struct run *r)
{
    size_t first = 0, removed = 0;
    for (size_t i = 0; r->q->keep_ms > 0 && i < r->set.n; i++) {
        bool old = r->set.runs[i].read_ms < r->q->now_ms - r->q->keep_ms;
        first = old && r->set.runs[i].has_snap ? i : first;
    }
    enum err e = ERR_OK;
    for (; !e && removed < first; removed++) {
        e = backup_set_remove(&r->set, &r->p.o, &r->set.runs[removed]);
    }
    if (removed && !r->q->sh.json) {
        buf_fmt(&r->p.out, "removed %zu older ones\n", removed);
    }
    return e;
}

// ---- the command --------------------------------------------------------------------------------

// This file marks a folder until its first run is complete. Then what a failed first run has left
// is known not to be somebody's data.
#define BEGUN ".first-backup"

static enum err begin_set(struct run *r)
{
    struct env *env = r->p.o.env;
    bool begun, is_server = false;
    enum err e = disk_file_exists(env, r->q->to, BEGUN, &begun);
    e = e ? e : server_files_inside(&r->p.o, r->q->to, &is_server);
    if (!e && !begun && (r->set.has_data || is_server)) {
        snprintf(r->why, sizeof(r->why),
                 "%s has snapshots or logs, and no list of a complete backup: they may belong to a "
                 "server. Name another folder or empty it",
                 r->q->to);
        return ERR_EXISTS;
    }
    int fd;
    char *path = disk_path(r->q->to, BEGUN);
    e = e ? e : env->ops->file_open(env, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE, &fd);
    if (!e) {
        env->ops->file_close(env, fd);
    }
    mem_free(path);
    return e;
}

static enum err open_set(struct run *r)
{
    struct offline *o = &r->p.o;
    enum err e = o->env->ops->make_dir(o->env, r->q->to);
    if (!e) {
        char *lock = disk_path(r->q->to, DISK_LOCK);
        e = o->env->ops->lock(o->env, lock);
        mem_free(lock);
    }
    if (e && !o->said[0]) {
        snprintf(r->why, sizeof(r->why), "%s: %s", r->q->to, err_text(e));
    }
    if (e) {
        return e;
    }
    e = backup_set_read(&r->set, o, r->q->to);
    snprintf(r->why, sizeof(r->why), "%s", r->set.why);
    return e || r->set.n ? e : begin_set(r);
}

static enum err commit(struct run *r)
{
    struct env *env = r->p.o.env;
    char *begun = disk_path(r->q->to, BEGUN);
    enum err e = backup_set_commit(&r->set, &r->p.o, &r->new);
    e = e || r->new.number > 1 ? e : env->ops->unlink(env, begun);
    mem_free(begun);
    return e;
}

// Only the user that makes a backup may read it, because it has what access control lists protect.
static enum err to_folder(struct run *r)
{
    mode_t before = umask(077);
    enum err e = open_set(r);
    e = e ? e : read_server(r);
    if (!e && r->new.files_n) {
        e = commit(r);
    }
    if (!e) {
        tell(r);
        e = remove_old(r);
    }
    umask(before);
    return e;
}

// Writes the newest state to standard output, as a snapshot file that ends with its zxid.
static enum err to_pipe(struct run *r)
{
    struct offline_files snaps = {0}, logs = {0};
    struct rebuild state = {0};
    enum err e = list_server(r, &snaps, &logs);
    if (!e) {
        e = rebuild_run(&state, &r->p.o, &snaps, &logs, everything);
        snprintf(r->why, sizeof(r->why), "%s", state.why);
    }
    if (!e) {
        e = snap_stream_write(state.snap.tree, r->q->sh.out);
    }
    rebuild_fini(&state);
    offline_files_fini(&snaps);
    offline_files_fini(&logs);
    return e;
}

static void say_failure(struct run *r, enum err e)
{
    const char *said = r->p.o.said;
    offline_print_say(&r->p, "%s", r->why[0] ? r->why : said[0] ? said : err_text(e));
}

int backup_run(const struct backup_request *q)
{
    struct run r = {.q = q};
    if (!offline_print_open(&r.p, &q->sh, q->env)) {
        return OFFLINE_NO;
    }
    enum err e = ERR_IO;
    if (!q->server) {
        e = backup_check(&r.p, q->to);
    } else if (server_files_find(&r.server, &r.p, q->server)) {
        e = strcmp(q->to, "-") == 0 ? to_pipe(&r) : to_folder(&r);
        if (e) {
            say_failure(&r, e);
        }
    }
    offline_print_flush(&r.p);
    bool failed = e || r.p.failed;
    server_files_fini(&r.server);
    backup_set_fini(&r.set);
    offline_print_close(&r.p);
    return failed ? OFFLINE_NO : OFFLINE_OK;
}
