// SPDX-License-Identifier: Apache-2.0
#include "offline/backup_history.h"

#include "offline/backup_state.h"
#include "offline/lineage.h"

// No more transactions are uncommitted at a time with the default of globalOutstandingLimit.
enum { DROPPED_MAX = 1000 };

enum err backup_history_passes(struct backup_set *set, const struct offline_files *snaps,
                               const struct offline_files *logs, bool *passes)
{
    struct rebuild_until last = {backup_set_last(set, set->n)->last, INT64_MAX};
    struct backup_state backup;
    struct rebuild server = {0};
    enum err e = backup_state_load(&backup, set, set->n, REBUILD_ALL);
    uint64_t digest = e ? 0 : tree_digest(backup.rebuilt.snap.tree);
    rebuild_fini(&backup.rebuilt);
    e = e ? e : rebuild_run(&server, set->o, snaps, logs, last);
    *passes = !e && server.snap.zxid == last.zxid && tree_digest(server.snap.tree) == digest;
    rebuild_fini(&server);
    return e == ERR_CORRUPT || e == ERR_INVALID ? ERR_OK : e;
}

// Compares the server with the newest whole state of the first n runs. *exact: that is the state of
// the last of them. Otherwise a lack of nodes in it proves nothing.
static enum err compare(struct backup_set *set, size_t n, const struct snap_file *server,
                        struct lineage *l, bool *exact)
{
    struct backup_state st;
    enum err e = backup_state_load(&st, set, n, REBUILD_ALL);
    *exact = !e && st.runs_n == n;
    if (e == ERR_CORRUPT && st.runs_n) {
        e = backup_state_load(&st, set, st.runs_n, REBUILD_ALL);
    }
    *l = e ? (struct lineage){0} : lineage_compare(&st.rebuilt.snap, server);
    rebuild_fini(&st.rebuilt);
    return e == ERR_CORRUPT ? ERR_OK : e;
}

// Returns the zxid of the server's first restored snapshot after `last`, or 0.
static int64_t restored_after(const struct offline_files *snaps, int64_t last)
{
    for (size_t i = 0; i < snaps->n; i++) {
        int64_t zxid = snaps->v[i].name.zxid;
        if (zxid > last && history_is_restored(zxid)) {
            return zxid;
        }
    }
    return 0;
}

// Whether the server lacks no more than what may have been uncommitted during the last run.
static enum err lacks_only_tail(struct backup_set *set, const struct backup_run *last,
                                const struct snap_file *server, const struct backup_log *log,
                                bool *only)
{
    size_t n = (size_t)(last - set->runs);
    *only = false;
    if (n == 0 || last[-1].damaged || log->differs || server->zxid >> 32 == last->last >> 32) {
        return ERR_OK;
    }
    int64_t kept = log->leaves_at >= 0 ? log->leaves_at : last[-1].last;
    if (kept < last[-1].last || kept >= last->last || last->last - kept > DROPPED_MAX) {
        return ERR_OK;
    }
    struct lineage l;
    bool exact;
    enum err e = compare(set, n, server, &l, &exact);
    *only = !e && exact && !l.contradicts;
    return e;
}

// Without its list, the state of the last run is the one that all files of the folder lead to.
static enum err judge_by_files(struct backup_set *set, const struct snap_file *server,
                               enum backup_history *verdict)
{
    struct offline_files snaps = {0}, logs = {0};
    struct rebuild state = {0};
    size_t found;
    enum err e = offline_add_dir(set->o, &snaps, set->dir, DISK_NAME_SNAPSHOT, &found);
    e = e ? e : offline_add_dir(set->o, &logs, set->dir, DISK_NAME_LOG, &found);
    e = e ? e : rebuild_run(&state, set->o, &snaps, &logs, REBUILD_ALL);
    e = e == ERR_INVALID || e == ERR_CORRUPT ? ERR_OK : e; // the tree before the damage will do
    *verdict = BACKUP_GAP;
    if (server->zxid < set->zxid_max || server->zxid < state.snap.zxid) {
        *verdict = BACKUP_BEHIND;
    } else if (!e && state.snap.tree) {
        struct lineage l = lineage_compare(&state.snap, server);
        *verdict = !l.shares && !l.was_empty ? BACKUP_FOREIGN
                   : l.contradicts           ? BACKUP_FORKED
                                             : BACKUP_GAP;
    }
    rebuild_fini(&state);
    offline_files_fini(&snaps);
    offline_files_fini(&logs);
    return e;
}

static enum err judge_by_lists(struct backup_set *set, const struct snap_file *server,
                               const struct offline_files *snaps, const char *log_dir,
                               const struct backup_log *log, enum backup_history *verdict)
{
    const struct backup_run *last = backup_set_last(set, set->n);
    if (server->zxid < last->last) {
        *verdict = BACKUP_BEHIND;
        return ERR_OK;
    }
    struct lineage l;
    bool exact, dropped = false;
    enum err e = compare(set, (size_t)(last - set->runs) + 1, server, &l, &exact);
    bool forked = l.contradicts || log->differs || log->leaves_at >= 0;
    int64_t restored = restored_after(snaps, last->last);
    bool related = l.shares || (log->proven && !log->why[0]) ||
                   (!forked && (exact ? l.was_empty : last->last == 0));
    // The age of the nodes has to do if the backup is damaged, or if a leader has given the very
    // server that was backed up a restored state, which may be older than all backups.
    if (!related &&
        (!exact || (restored && (log->proven || backup_log_was_replaced(set->o, last, log_dir))))) {
        related = lineage_reaches_back(server, last->last, last->read_ms);
    }
    if (!e && related && forked && !restored) {
        e = lacks_only_tail(set, last, server, log, &dropped);
    }
    *verdict = !related   ? BACKUP_FOREIGN
               : !forked  ? BACKUP_GAP
               : restored ? BACKUP_RESTORED
               : dropped  ? BACKUP_DROPPED
                          : BACKUP_FORKED;
    return e;
}

enum err backup_history_judge(struct backup_set *set, const struct snap_file *server,
                              const struct offline_files *snaps, const char *log_dir,
                              const struct backup_log *log, enum backup_history *verdict)
{
    *verdict = BACKUP_GAP;
    enum err e = set->runs[set->n - 1].damaged ? judge_by_files(set, server, verdict) : ERR_OK;
    if (e || *verdict != BACKUP_GAP || !backup_set_last(set, set->n)) {
        return e;
    }
    return judge_by_lists(set, server, snaps, log_dir, log, verdict);
}
