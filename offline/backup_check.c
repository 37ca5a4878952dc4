// SPDX-License-Identifier: Apache-2.0
#include "offline/backup_check.h"

#include <inttypes.h>

#include "offline/backup_set.h"
#include "offline/offline_text.h"
#include "offline/rebuild.h"

static void print_run(struct offline_print *p, const struct backup_run *run, bool good)
{
    struct buf *b = &p->out;
    if (p->sh->json) {
        buf_fmt(b, "{\"backup\":%" PRIu32 ",\"read\":\"", run->number);
        offline_time(b, run->read_ms);
        buf_fmt(b,
                "\",\"zxid\":\"0x%" PRIx64 "\",\"snapshot\":%s,\"bytes\":%" PRIu64
                ",\"whole\":%s}\n",
                (uint64_t)run->last, run->has_snap ? "true" : "false",
                run->log_bytes + run->snap_bytes, good ? "true" : "false");
        return;
    }
    buf_fmt(b, "%6" PRIu32 "  ", run->number);
    offline_time(b, run->read_ms);
    buf_fmt(b, "  0x%-16" PRIx64, (uint64_t)run->last);
    for (size_t i = 0; i < run->files_n; i++) {
        buf_fmt(b, "  %s", run->files[i].name);
    }
    buf_fmt(b, "%s\n", good ? "" : "  damaged");
}

static enum err check_runs(struct offline_print *p, struct backup_set *set)
{
    enum err worst = ERR_OK;
    if (!p->sh->json) {
        buf_fmt(&p->out, "BACKUP  READ                      UP TO ZXID          FILES\n");
    }
    for (size_t i = 0; i < set->n; i++) {
        enum err e = backup_set_check(set, &p->o, &set->runs[i]);
        print_run(p, &set->runs[i], !e);
        if (e) {
            offline_print_say(p, "%s", set->why);
            worst = e;
        }
    }
    return worst;
}

// Rebuilds the newest state, as a restore does.
static enum err check_state(struct offline_print *p, struct backup_set *set)
{
    const struct rebuild_until newest = {INT64_MAX, INT64_MAX};
    struct offline_files snaps = {0}, logs = {0};
    struct rebuild state = {0};
    enum err e = backup_set_choose(set, &p->o, newest, &snaps, &logs);
    e = e ? e : rebuild_run(&state, &p->o, &snaps, &logs, newest);
    if (e) {
        offline_print_say(p, "%s", state.why[0] ? state.why : set->why);
    } else if (!p->sh->json) {
        buf_fmt(&p->out, "the newest state has %" PRIu64 " nodes, zxid 0x%" PRIx64 "\n",
                state.snap.nodes, (uint64_t)state.snap.zxid);
    }
    rebuild_fini(&state);
    offline_files_fini(&snaps);
    offline_files_fini(&logs);
    return e;
}

enum err backup_check(struct offline_print *p, const char *dir)
{
    struct backup_set set;
    enum err e = backup_set_read(&set, &p->o, dir);
    if (e && !set.why[0]) {
        offline_print_fail(p, dir, e);
    } else if (e || set.n == 0) {
        offline_print_say(p, "%s%s", e ? set.why : dir, e ? "" : " has no complete backup");
        e = ERR_INVALID;
    }
    e = e ? e : check_runs(p, &set);
    e = e ? e : check_state(p, &set);
    backup_set_fini(&set);
    return e;
}
