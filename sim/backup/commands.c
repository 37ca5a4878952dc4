// SPDX-License-Identifier: Apache-2.0
//
// The operator's commands. Each runs the real code of offline/ as a process of the machine, with a
// fault at any of its file calls, and then judges what the command has reported.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "sim/backup/site.h"

#define SPARE_DATA "/spare/data"

enum { DAY_MS = 86400000, CLOCK_SKEW_MS = 10000, OLD_FILES_MAX = 512 };

struct command {
    struct site *site;
    struct process process;
    struct offline_shell shell;
    char output[8192]; // in JSON
    bool is_probe;
    bool disturbed; // it has a fault or a busy server, so it may fail
    bool power;     // fails when the process dies, or else just after its end
};

// ---- processes ----------------------------------------------------------------------------------

static void say(void *ctx, const char *sentence)
{
    const struct command *c = ctx;
    if (!c->is_probe || c->site->report.trace) {
        report_line(&c->site->report, "%s: %s", c->is_probe ? "    probe" : "  reeve", sentence);
    }
}

static void begin(struct command *c, struct site *s)
{
    *c = (struct command){.site = s};
    process_begin(&c->process, &s->machine);
    c->shell = (struct offline_shell){.json = true, .say = say, .ctx = c};
    c->shell.out = fmemopen(c->output, sizeof(c->output) - 1, "w");
    must(c->shell.out);
}

// Most commands make few calls, and the last calls of a long one matter as much as the first.
static uint64_t some_call(struct site *s)
{
    return 1 + site_below(s, UINT64_C(32) << site_below(s, 4));
}

static void plan_faults(struct command *c, enum volume target)
{
    struct site *s = c->site;
    struct crashdisk *disk = s->machine.disks[target];
    c->power = site_mishap(s, MISHAP_POWER_CUT, 5);
    if (c->power || site_mishap(s, MISHAP_KILL, 5)) {
        c->process.dies_at = some_call(s);
        report_line(&s->report, "  it dies at call %" PRIu64, c->process.dies_at);
    }
    if (site_mishap(s, MISHAP_IO_ERROR, 4)) {
        c->process.fails_at = some_call(s);
        report_line(&s->report, "  call %" PRIu64 " fails", c->process.fails_at);
    }
    if (site_mishap(s, MISHAP_DISK_FULL, 6)) {
        crashdisk_set_capacity(disk, crashdisk_used(disk) + site_below(s, 1500));
        report_line(&s->report, "  the disk is nearly full");
        c->disturbed = true;
    }
}

// Returns whether the operator has seen it succeed.
static bool end(struct command *c, int exit_code)
{
    struct process *p = &c->process;
    fclose(c->shell.out);
    for (int v = 0; v < VOLUMES; v++) {
        crashdisk_set_capacity(c->site->machine.disks[v], UINT64_MAX);
    }
    c->disturbed |= process_is_dead(p) || (p->fails_at && p->calls >= p->fails_at);
    if (!c->is_probe) {
        report_line(&c->site->report, "  exit code %d after %" PRIu64 " calls", exit_code,
                    p->calls);
    }
    return exit_code == OFFLINE_OK && !process_is_dead(p);
}

// The value of a key like "zxid":"0x1f". -1: there is none.
static int64_t output_zxid(const struct command *c, const char *key)
{
    const char *at = strstr(c->output, key);
    return at ? strtoll(at + strlen(key) + strlen("\":\""), NULL, 16) : -1;
}

static const char *server_word(struct site *s)
{
    bool one_dir = strcmp(s->service.config.data_log_dir, SITE_DATA) == 0;
    return one_dir && site_below(s, 2) ? SITE_DATA : SITE_CONFIG;
}

// ---- restore ------------------------------------------------------------------------------------

const struct state *command_probe(struct site *s, struct restore_request q,
                                  const struct state *expected)
{
    struct command c;
    machine_erase(&s->machine, VOLUME_SPARE);
    machine_make_dir(&s->machine, SPARE_DATA);
    begin(&c, s);
    c.is_probe = true;
    q.from = SITE_FOLDER;
    q.server = SPARE_DATA;
    q.sh = c.shell;
    q.env = &c.process.env;
    s->figures->restores++;
    if (!end(&c, restore_run(&q))) {
        return NULL;
    }
    crashdisk_lose_unsynced(s->machine.disks[VOLUME_SPARE]);
    int64_t zxid = output_zxid(&c, "from");
    struct tree *tree = service_try_start(s, SPARE_DATA);
    const struct state *found = NULL;
    for (const struct state *at = s->states.newest; tree && at; at = at->older) {
        if (at->zxid == zxid && (!found || at == expected) && state_matches(at, tree)) {
            found = at;
        }
    }
    if (!found) {
        report_fail(&s->report,
                    "a restore of 0x%" PRIx64 " should give a state that the server once had",
                    (uint64_t)zxid);
    }
    if (tree) {
        tree_free(&tree);
    }
    return found;
}

// The snapshots and logs of the server, including those that restores have moved aside.
struct old_files {
    uint64_t hashes[OLD_FILES_MAX];
    size_t n;
};

static void note_file(void *ctx, const char *name, struct slice content)
{
    struct old_files *files = ctx;
    if (strncmp(name, "log.", 4) == 0 || strncmp(name, "snapshot.", 9) == 0) {
        must(files->n < OLD_FILES_MAX);
        files->hashes[files->n++] = hash_bytes(hash_bytes(0, slice_str(name)), content);
    }
}

static void note_files(struct site *s, struct old_files *files)
{
    const char *dirs[] = {s->service.config.data_dir, s->service.config.data_log_dir};
    files->n = 0;
    for (size_t i = 0; i < (strcmp(dirs[0], dirs[1]) ? 2 : 1); i++) {
        char dir[MACHINE_PATH_MAX];
        snprintf(dir, sizeof(dir), "%s/version-2", dirs[i]);
        machine_each(&s->machine, dir, note_file, files);
        for (int k = 2; k < 2 * SITE_STEPS; k++) {
            snprintf(dir, sizeof(dir), "%s/version-2%cold-%d", dirs[i], "./"[k % 2], k / 2);
            machine_each(&s->machine, dir, note_file, files);
        }
    }
}

static void expect_files(struct site *s, const struct old_files *before)
{
    struct old_files after;
    note_files(s, &after);
    for (size_t i = 0; i < before->n; i++) {
        size_t k = 0;
        while (k < after.n && after.hashes[k] != before->hashes[i]) {
            k++;
        }
        if (k == after.n) {
            report_fail(&s->report, "restore --replace should have kept every file of the server");
        }
    }
}

// Whenever it is cut off, the server must start with the old state or with the restored one.
void command_replace(struct site *s)
{
    struct service *v = &s->service;
    const struct run *run = &s->runs[s->runs_n ? site_below(s, s->runs_n) : 0];
    const struct moment *moment = &run->moments[site_below(s, RUN_MOMENTS_MAX)];
    if (!moment->by_zxid) {
        return;
    }
    service_start(s); // it finishes what a crash has left
    service_stop(s);
    must(crashdisk_sync_all(s->machine.disks[VOLUME_SERVER]) == ERR_OK);
    report_line(&s->report, "restore --replace --backup %" PRIu32 " --zxid 0x%" PRIx64, run->number,
                (uint64_t)moment->state->zxid);
    struct old_files before;
    note_files(s, &before);
    struct restore_request q = {.from = SITE_FOLDER,
                                .server = server_word(s),
                                .backup = run->number,
                                .zxid = moment->state->zxid,
                                .ms = INT64_MAX,
                                .replace = true};
    struct command c;
    begin(&c, s);
    plan_faults(&c, VOLUME_SERVER);
    q.sh = c.shell;
    q.env = &c.process.env;
    bool done = end(&c, restore_run(&q));
    if (c.power) {
        site_cut_power(s);
    }
    expect_files(s, &before);
    ledger_check(s, INT64_MIN, c.power);
    if (!done && !c.disturbed) {
        report_fail(&s->report, "the restore should have succeeded");
    }
    int64_t zxid = output_zxid(&c, "zxid");
    if (done && !c.disturbed && zxid <= v->state->zxid) {
        report_fail(&s->report, "the restored state should have a zxid above the server's");
    }
    v->state = done ? state_renumber(&s->states, moment->state, zxid) : v->state;
    v->restored = done ? NULL : moment->state;
    if (!done || site_below(s, 2)) {
        service_start(s);
    }
}

// ---- backup -------------------------------------------------------------------------------------

static void find_kept(void *ctx, const char *name, struct slice content)
{
    (void)content;
    *(bool *)ctx |= strncmp(name, "apache.", 7) == 0;
}

// A server that takes some of its files for Apache's purges only later ones. The hole that this
// leaves in its log may look like a fork.
static bool keeps_old_logs(struct site *s)
{
    bool found = false;
    machine_each(&s->machine, SITE_DATA "/version-2", find_kept, &found);
    return found;
}

// Without the last list, the files of the folder decide. If one of them is damaged too, the rest
// may not show that the server continues them, and a run rightly asks the operator.
static bool files_may_mislead(struct site *s)
{
    const struct run *last = ledger_newest(s);
    if (!last || last->files[RUN_LIST].now == last->files[RUN_LIST].written) {
        return false;
    }
    for (const struct run *run = s->runs; run <= last; run++) {
        for (size_t k = RUN_SNAPSHOT; k <= RUN_LOG; k++) {
            if (run->files[k].now != run->files[k].written) {
                return true;
            }
        }
    }
    return false;
}

// Whether the server goes on from all that the folder has, and any reader of both can see that.
static bool plainly_continues(struct site *s)
{
    const struct state *now = s->service.state;
    bool intact = ledger_is_intact(s);
    if (!intact && !state_has_no_rival(&s->states, now)) {
        return false; // without a list, even the files of a failed run count
    }
    const struct run *first = intact ? ledger_newest(s) : s->runs;
    for (const struct run *run = first; run && run < s->runs + s->runs_n; run++) {
        const struct state *then = run->moments[0].state;
        if (!then || (intact && then == now)) {
            continue;
        }
        // Without the tree of a run, only the times of the server's nodes can show it.
        bool comparable = intact || (!s->times_mislead && then->time_ms <= run->read_ms);
        if (!comparable || !state_follows(now, then) || !state_keeps_node(now, then)) {
            return false;
        }
    }
    return !keeps_old_logs(s) && !s->service.is_half_restored && !files_may_mislead(s);
}

// The epoch that a restore begins counts as the operator's confirmation, unless the first
// transaction after it is older than the run. A member's log may lack that transaction.
static bool was_restored_after(const struct service *v, const struct run *run)
{
    const struct state *s = v->state, *next = NULL;
    int64_t zxid = run->moments[0].state->zxid;
    while (s->zxid > zxid && (s->zxid & UINT32_MAX) != 0) {
        next = s;
        s = s->before;
    }
    return s->zxid > zxid &&
           (v->config.member || !next || next->time_ms >= run->read_ms - CLOCK_SKEW_MS);
}

// Whether the server has another history than the run, and any reader of both can see that. Only a
// member may drop transactions, and only the log shows a fork for certain.
static bool plainly_differs(const struct service *v, const struct run *run)
{
    const struct state *saved = run->moments[0].state;
    if (!saved || was_restored_after(v, run) || v->crashed || !state_keeps_node(saved, saved)) {
        return false;
    }
    bool has_all_logs = v->config.snap_retain == 0 && !v->config.member;
    return v->state->origin != saved->origin ||
           (has_all_logs && v->state->zxid >> 32 == saved->zxid >> 32 &&
            !state_follows(v->state, saved));
}

// Damage or an I/O error hides a part of the evidence. Then only a new service is certain to be
// noticed, in a folder that has nothing but nodes of one history, and by their true times.
static bool is_plainly_foreign(struct site *s, bool has_io_error)
{
    const struct run *last = ledger_newest(s);
    if (!last || (ledger_is_intact(s) && !has_io_error)) {
        return last && plainly_differs(&s->service, last);
    }
    for (const struct run *run = s->runs; run < s->runs + s->runs_n; run++) {
        const struct state *saved = run->moments[0].state;
        if (!saved || saved->origin == s->service.state->origin ||
            !plainly_differs(&s->service, run)) {
            return false;
        }
    }
    return !s->insisted && !s->times_mislead && ledger_newest_state(s);
}

static void let_server_work(void *ctx)
{
    struct command *c = ctx;
    c->disturbed = true;
    service_work(c->site);
}

// `first` is the state that the server had when the run began.
static void expect_newest(struct site *s, const struct state *first)
{
    const struct service *v = &s->service;
    const struct run *run = ledger_newest(s);
    const struct state *state = run ? state_at(v->state, run->moments[0].state->zxid) : NULL;
    const struct restore_request newest = {.zxid = INT64_MAX, .ms = INT64_MAX};
    if (!state || (!v->crashed && !state_follows(state, first)) ||
        command_probe(s, newest, state) != state) {
        report_fail(
            &s->report,
            "the backup has succeeded, so a restore should give the server's state 0x%" PRIx64,
            (uint64_t)first->zxid);
    }
}

// Without damage, --keep leaves no old run before an old snapshot.
static void expect_removal(struct site *s, int64_t expiry_ms)
{
    const struct run *oldest = NULL;
    for (const struct run *run = s->runs; run < s->runs + s->runs_n; run++) {
        if (!run->files[RUN_LIST].now) {
            continue;
        }
        if (run->read_ms >= expiry_ms) {
            return;
        }
        if (oldest && run->files[RUN_SNAPSHOT].now) {
            report_fail(&s->report, "--keep should have removed run %" PRIu32, oldest->number);
        }
        oldest = oldest ? oldest : run;
    }
}

void command_backup(struct site *s)
{
    struct service *v = &s->service;
    struct backup_request q = {.server = server_word(s), .to = SITE_FOLDER};
    q.now_ms = s->machine.wall.ms;
    q.full = site_below(s, 4) == 0;
    q.keep_ms = site_below(s, 3) ? 0 : (1 + (int64_t)site_below(s, 6)) * DAY_MS;
    q.new_history = s->refused && site_below(s, 3) == 0;
    int64_t expiry_ms = q.keep_ms ? q.now_ms - q.keep_ms : INT64_MIN;
    report_line(&s->report, "backup%s%s --keep %" PRId64 ", of 0x%" PRIx64, q.full ? " --full" : "",
                q.new_history ? " --new-history" : "", q.keep_ms / DAY_MS,
                (uint64_t)v->state->zxid);
    const struct state *first = v->state;
    bool has_lost_lists = s->runs_n > 0 && !ledger_newest(s);
    bool must_succeed = !v->crashed && !has_lost_lists && (q.new_history || plainly_continues(s));
    size_t runs_before = s->runs_n;
    struct command c;
    begin(&c, s);
    plan_faults(&c, VOLUME_VAULT);
    bool must_refuse = !q.new_history && is_plainly_foreign(s, c.process.fails_at != 0);
    s->insisted |= q.new_history;
    if (v->disk && site_mishap(s, MISHAP_BUSY_SERVER, 3)) {
        c.process.waits_at = some_call(s);
        c.process.wait = let_server_work;
        c.process.ctx = &c;
    }
    q.sh = c.shell;
    q.env = &c.process.env;
    bool done = end(&c, backup_run(&q));
    ledger_add_run(s, q.now_ms);
    ledger_check(s, expiry_ms, false);
    if (done) {
        ledger_confirm(s);
    }
    if (done && !c.disturbed && ledger_is_intact(s)) {
        expect_removal(s, expiry_ms);
    }
    if (c.power) {
        site_cut_power(s);
        ledger_check(s, INT64_MIN, true);
    }
    s->refused = c.disturbed ? s->refused && !done : !done;
    s->figures->backups++;
    s->figures->refusals += !done && !c.disturbed;
    if (must_refuse && (done || s->runs_n > runs_before)) {
        report_fail(&s->report, "the server has another history, so the backup should be refused");
    } else if (done) {
        expect_newest(s, first);
    } else if (must_succeed && !c.disturbed) {
        report_fail(&s->report, "the backup should have succeeded");
    } else if (has_lost_lists && !ledger_newest(s)) {
        report_line(&s->report, "the operator empties the folder, which has no list");
        machine_erase(&s->machine, VOLUME_VAULT);
        s->runs_n = s->runs_checked = 0;
    }
}

void command_check(struct site *s)
{
    struct command c;
    report_line(&s->report, "backup --check");
    begin(&c, s);
    plan_faults(&c, VOLUME_VAULT);
    const struct backup_request q = {.to = SITE_FOLDER, .env = &c.process.env, .sh = c.shell};
    bool done = end(&c, backup_run(&q));
    ledger_check(s, INT64_MIN, false);
    // An interrupted --keep may leave runs at the beginning whose snapshot is gone.
    bool has_snapshot = false, all_usable = ledger_newest(s) && ledger_is_intact(s);
    for (const struct run *run = s->runs; run < s->runs + s->runs_n; run++) {
        if (!run->files[RUN_LIST].now) {
            continue;
        }
        has_snapshot |= run->files[RUN_SNAPSHOT].path[0] != '\0';
        all_usable &= run->moments[0].by_zxid;
        if (done && has_snapshot && !run->moments[0].by_zxid) {
            report_fail(&s->report, "--check should have found that run %" PRIu32 " is unusable",
                        run->number);
        }
    }
    if (!done && !c.disturbed && all_usable) {
        report_fail(&s->report, "--check should have found no damage");
    }
}
