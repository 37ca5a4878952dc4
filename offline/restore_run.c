// SPDX-License-Identifier: Apache-2.0
//
// `reeve restore`: rebuilds a state from backups and gives it to a stopped server as one snapshot.
//
// The snapshot gets the first zxid of a new epoch. So it is newer than everything that clients and
// other servers have seen, and clients connect again as after an election.
//
// It is written beside the old data first. Renames then put it in place, so a failure leaves the
// old data where it was, or complete under its new name.
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "disk/snapshot.h"
#include "offline/backup_set.h"
#include "offline/offline_text.h"
#include "offline/rebuild.h"
#include "offline/server_files.h"
#include "offline/snap_stream.h"
#include "tree/apply.h"

struct run {
    const struct restore_request *q;
    struct offline_print p;
    struct server_files server;
    struct rebuild state;
    int64_t moment; // the zxid that is restored
    int64_t epoch;  // the latest one that is known
    size_t old_n;   // snapshots and logs that the server has
    char *moved;    // where the old data is now; NULL: there was none
    char *prepared; // the folder with the new snapshot
};

static bool say(struct run *r, const char *text)
{
    offline_print_say(&r->p, "%s", text);
    return false;
}

static void see_epoch(struct run *r, int64_t zxid)
{
    r->epoch = zxid >> 32 > r->epoch ? zxid >> 32 : r->epoch;
}

// ---- what to restore ----------------------------------------------------------------------------

static bool rebuild(struct run *r, const struct offline_files *snaps,
                    const struct offline_files *logs)
{
    struct rebuild_until until = {r->q->zxid, r->q->ms};
    enum err e = rebuild_run(&r->state, &r->p.o, snaps, logs, until);
    if (e && strcmp(r->q->from, "-") == 0) {
        return say(r, "standard input is no complete snapshot with its zxid: the backup was cut "
                      "off or damaged");
    }
    if (e) {
        return say(r, r->state.why[0] ? r->state.why : err_text(e));
    }
    r->moment = r->state.snap.zxid;
    see_epoch(r, r->moment);
    if (r->q->zxid != INT64_MAX && r->moment != r->q->zxid) {
        offline_print_say(
            &r->p, "the backup has no transaction 0x%" PRIx64 "; the one before is 0x%" PRIx64,
            (uint64_t)r->q->zxid, (uint64_t)r->moment);
        return false;
    }
    if (r->state.differs) {
        return say(r, "the tree is not the one that the server had at this moment");
    }
    return true;
}

static bool load_set(struct run *r)
{
    struct backup_set set;
    struct offline_files snaps = {0}, logs = {0};
    enum err e = backup_set_read(&set, &r->p.o, r->q->from);
    for (size_t i = 0; i < set.n; i++) {
        see_epoch(r, set.runs[i].last);
    }
    if (!e && set.n) {
        struct rebuild_until until = {r->q->zxid, r->q->ms};
        e = backup_set_choose(&set, &r->p.o, until, &snaps, &logs);
    }
    if (e || !set.n) {
        say(r, set.why[0] ? set.why : e ? err_text(e) : "the folder has no complete backup");
    } else if (set.why[0]) {
        offline_print_say(&r->p, "%s; the restore does without it", set.why);
    }
    bool done = !e && set.n && rebuild(r, &snaps, &logs);
    offline_files_fini(&snaps);
    offline_files_fini(&logs);
    backup_set_fini(&set);
    return done;
}

static bool load_file(struct run *r, const char *path)
{
    struct offline_files snaps = {0}, none = {0};
    if (r->q->zxid != INT64_MAX || r->q->ms != INT64_MAX) {
        return say(r, "a single snapshot has one moment only; a folder of backups has several");
    }
    struct disk_file name;
    const char *slash = strrchr(path, '/');
    disk_name_parse(slash ? slash + 1 : path, &name);
    offline_files_put(&snaps, path, ".", &name);
    bool done = rebuild(r, &snaps, &none);
    offline_files_fini(&snaps);
    return done;
}

static bool load(struct run *r)
{
    struct stat st;
    if (strcmp(r->q->from, "-") == 0) {
        struct buf why = {0};
        int fd;
        char *path = snap_stream_keep(stdin, r->server.data_dir, &fd, &why);
        bool done = path ? load_file(r, path)
                         : (offline_print_say(&r->p, "%.*s", SLICE_ARG(buf_slice(&why))), false);
        if (fd >= 0) {
            close(fd);
        }
        mem_free(path);
        buf_fini(&why);
        return done;
    }
    if (stat(r->q->from, &st)) {
        offline_print_say(&r->p, "%s: %s", r->q->from, strerror(errno));
        return false;
    }
    return S_ISDIR(st.st_mode) ? load_set(r) : load_file(r, r->q->from);
}

// ---- the server's folders -----------------------------------------------------------------------

static void see_epoch_file(struct run *r, const char *name)
{
    char *path = disk_path(r->server.snap_dir, name);
    FILE *f = fopen(path, "re");
    int64_t epoch;
    if (f && fscanf(f, "%" SCNd64, &epoch) == 1 && epoch > r->epoch && epoch < INT32_MAX) {
        r->epoch = epoch;
    }
    if (f) {
        fclose(f);
    }
    mem_free(path);
}

// Whether there is a server that runs on a folder, or files that may not be replaced.
static bool look_at_server(struct run *r)
{
    struct offline_files snaps = {0}, logs = {0};
    enum err e = server_files_list(&r->server, &r->p.o, &snaps, &logs);
    r->old_n = snaps.n + logs.n;
    if (snaps.n) {
        see_epoch(r, snaps.v[snaps.n - 1].name.zxid);
    }
    if (logs.n) {
        see_epoch(r, logs.v[logs.n - 1].name.zxid);
    }
    see_epoch_file(r, "acceptedEpoch");
    offline_files_fini(&snaps);
    offline_files_fini(&logs);
    if (e) {
        return say(r, r->p.o.said[0] ? r->p.o.said : err_text(e));
    }
    if (r->old_n && !r->q->replace) {
        offline_print_say(&r->p,
                          "%s has data already (%zu snapshots and logs). --replace moves it "
                          "aside and keeps it",
                          r->server.data_dir, r->old_n);
        return false;
    }
    return true;
}

static bool is_free(struct run *r, const char *dir)
{
    struct stat st;
    if (stat(dir, &st)) {
        return true;
    }
    char *lock = disk_path(dir, DISK_LOCK);
    enum err e = r->p.o.env->ops->lock(r->p.o.env, lock);
    mem_free(lock);
    if (e) {
        offline_print_say(&r->p, "%s: %s; stop the server first", dir, err_text(e));
    }
    return !e;
}

// Renames a folder to the first free name of version-2.old-1, -2 and so on.
static bool move_aside(struct run *r, const char *dir)
{
    struct stat st;
    if (stat(dir, &st)) {
        return true;
    }
    struct buf to = {0};
    for (int i = 1; i == 1 || stat((char *)to.p, &st) == 0; i++) {
        buf_clear(&to);
        buf_fmt(&to, "%s.old-%d", dir, i);
        buf_put_u8(&to, 0);
    }
    enum err e = r->p.o.env->ops->rename(r->p.o.env, dir, (char *)to.p);
    if (e) {
        offline_print_say(&r->p, "%s cannot be renamed: %s", dir, err_text(e));
    } else {
        mem_free(r->moved);
        r->moved = mem_strdup((char *)to.p);
    }
    buf_fini(&to);
    return !e;
}

// ---- the new data -------------------------------------------------------------------------------

// A failed write changes nothing but the zxid.
static void begin_epoch(struct run *r)
{
    struct txn txn = {.hdr = {.zxid = (r->epoch + 1) << 32, .type = OP_ERROR},
                      .body = {.type = OP_ERROR}};
    struct arena mem = {0};
    struct apply_out out = {0};
    apply_txn(r->state.snap.tree, &txn, &mem, &out);
    arena_fini(&mem);
}

// The files belong to the owner of dataDir, also if root restores them.
static bool give(const struct run *r, const char *path)
{
    struct stat st;
    return geteuid() != 0 ||
           (stat(r->server.data_dir, &st) == 0 && chown(path, st.st_uid, st.st_gid) == 0);
}

// A killed restore may have left a snapshot with a later zxid, which a server would prefer.
static enum err make_empty(struct env *env, const char *dir)
{
    struct disk_files files = {0};
    enum err e = env->ops->make_dir(env, dir);
    e = e ? e : disk_files_list(env, dir, &files);
    for (size_t i = 0; !e && i < files.n; i++) {
        char *path = disk_path(dir, files.v[i].name);
        e = env->ops->unlink(env, path);
        mem_free(path);
    }
    disk_files_fini(&files);
    return e;
}

static bool prepare(struct run *r)
{
    static const struct disk_config format = {.compression = DISK_PLAIN};
    struct env *env = r->p.o.env;
    uint64_t bytes, nodes = r->state.snap.nodes;
    int64_t zxid = (r->epoch + 1) << 32;
    struct offline_file file = {.dir = r->prepared};
    begin_epoch(r);
    enum err e = make_empty(env, r->prepared);
    e = e ? e : snapshot_write_now(env, &format, r->prepared, r->state.snap.tree, &bytes);
    // A server takes a folder without this file for one that Apache's server has left.
    char *lock = disk_path(r->prepared, DISK_LOCK);
    e = e ? e : env->ops->lock(env, lock);
    rebuild_fini(&r->state);
    char name[DISK_NAME_MAX];
    disk_name_snapshot(name, zxid, DISK_PLAIN);
    disk_name_parse(name, &file.name);
    file.path = disk_path(r->prepared, name);
    struct snap_file f = {0};
    e = e ? e : snap_file_load(&f, &r->p.o, &file);
    bool good = !e && f.whole && f.nodes == nodes && give(r, file.path) && give(r, lock) &&
                give(r, r->prepared);
    if (!good) {
        offline_print_say(&r->p, "%s cannot be written: %s", file.path,
                          r->p.o.said[0] ? r->p.o.said
                          : e            ? err_text(e)
                                         : f.why);
    }
    snap_file_fini(&f);
    mem_free(lock);
    mem_free(file.path);
    return good;
}

static bool put_in_place(struct run *r)
{
    struct env *env = r->p.o.env;
    bool done = (r->server.one_dir || move_aside(r, r->server.log_dir)) &&
                move_aside(r, r->server.snap_dir);
    enum err e = done ? env->ops->rename(env, r->prepared, r->server.snap_dir) : ERR_OK;
    e = e ? e : env->ops->sync_dir(env, r->server.data_dir);
    if (e) {
        offline_print_say(&r->p, "%s cannot be renamed to %s: %s", r->prepared, r->server.snap_dir,
                          err_text(e));
    }
    return done && !e;
}

// ---- the command --------------------------------------------------------------------------------

static void tell(struct run *r, uint64_t nodes, int64_t last_ms)
{
    struct buf *b = &r->p.out;
    int64_t zxid = (r->epoch + 1) << 32;
    if (r->q->sh.json) {
        buf_fmt(b,
                "{\"restored\":%s,\"nodes\":%" PRIu64 ",\"from\":\"0x%" PRIx64
                "\",\"zxid\":\"0x%" PRIx64 "\",\"old\":",
                r->q->look_only ? "false" : "true", nodes, (uint64_t)r->moment, (uint64_t)zxid);
        offline_json(b, r->moved ? slice_str(r->moved) : SLICE_NULL);
        buf_fmt(b, "}\n");
        return;
    }
    buf_fmt(b, "%s %" PRIu64 " nodes, the state at zxid 0x%" PRIx64,
            r->q->look_only ? "would restore" : "restored", nodes, (uint64_t)r->moment);
    if (last_ms) {
        buf_fmt(b, ", ");
        offline_time(b, last_ms);
    }
    buf_fmt(b, "\n%s %s begins with zxid 0x%" PRIx64 "\n", r->server.data_dir,
            r->q->look_only ? "would get it; it" : "has it; it", (uint64_t)zxid);
    if (r->moved) {
        buf_fmt(b, "what was there is in %s\n", r->moved);
    }
}

int restore_run(const struct restore_request *q)
{
    struct run r = {.q = q};
    if (!offline_print_open(&r.p, &q->sh, q->env)) {
        return OFFLINE_NO;
    }
    bool done = server_files_find(&r.server, &r.p, q->server) && look_at_server(&r) && load(&r);
    uint64_t nodes = r.state.snap.nodes;
    int64_t last_ms = r.state.last_ms;
    if (done && !q->look_only) {
        mode_t before = umask(027); // the snapshot has what access control lists protect
        r.prepared = disk_path(r.server.data_dir, "version-2.new");
        done = is_free(&r, r.server.snap_dir) &&
               (r.server.one_dir || is_free(&r, r.server.log_dir)) && prepare(&r) &&
               put_in_place(&r);
        umask(before);
    }
    if (done) {
        tell(&r, nodes, last_ms);
        offline_print_flush(&r.p);
    }
    rebuild_fini(&r.state);
    server_files_fini(&r.server);
    mem_free(r.prepared);
    mem_free(r.moved);
    offline_print_close(&r.p);
    return done && !r.p.failed ? OFFLINE_OK : OFFLINE_NO;
}
