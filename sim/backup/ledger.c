// SPDX-License-Identifier: Apache-2.0
//
// What the folder of backups must hold. The ledger knows each run from its list, which it reads as
// sha256sum would, and it knows which files it has damaged itself. It uses no code of offline/ to
// decide what must be restorable. It only asks `restore` whether it is.
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "sim/backup/site.h"

enum { SUM_LEN = 64 };

static uint64_t hash_of(struct site *s, const char *path)
{
    struct slice content = machine_read(&s->machine, path);
    return slice_is_null(content) ? 0 : hash_bytes(0, content) | 1;
}

static bool is_intact(const struct run_file *f)
{
    return f->path[0] && f->now == f->written;
}

static bool is_listed(const struct run *run)
{
    return run->files[RUN_LIST].now != 0;
}

struct run *ledger_newest(struct site *s)
{
    for (size_t i = s->runs_n; i > 0; i--) {
        if (is_listed(&s->runs[i - 1])) {
            return &s->runs[i - 1];
        }
    }
    return NULL;
}

static bool log_is_usable(const struct run *run)
{
    return is_intact(&run->files[RUN_LIST]) && is_intact(&run->files[RUN_LOG]) && run->before &&
           ledger_leads_to(run->before);
}

bool ledger_leads_to(const struct run *run)
{
    return (is_intact(&run->files[RUN_LIST]) && is_intact(&run->files[RUN_SNAPSHOT])) ||
           log_is_usable(run);
}

const struct state *ledger_newest_state(const struct site *s)
{
    for (size_t i = s->runs_n; i > 0; i--) {
        if (s->runs[i - 1].moments[0].by_zxid) {
            return s->runs[i - 1].moments[0].state;
        }
    }
    return NULL;
}

bool ledger_is_intact(const struct site *s)
{
    for (const struct run *run = s->runs; run < s->runs + s->runs_n; run++) {
        for (size_t k = 0; k < RUN_FILES_MAX && (is_listed(run) || !run->expired); k++) {
            if (run->files[k].now != run->files[k].written) {
                return false;
            }
        }
    }
    return true;
}

// ---- new runs -----------------------------------------------------------------------------------

struct search {
    const struct site *site;
    uint32_t number; // of a list that the ledger does not know; 0: there is none
};

static void find_list(void *ctx, const char *name, struct slice content)
{
    struct search *search = ctx;
    const struct site *s = search->site;
    char *end = NULL;
    uint32_t number = strncmp(name, "backup-", 7) == 0 ? (uint32_t)strtoul(name + 7, &end, 10) : 0;
    bool known = !end || strcmp(end, ".sha256") != 0;
    for (const struct run *run = s->runs; run < s->runs + s->runs_n; run++) {
        bool has_returned = run->files[RUN_LIST].written == (hash_bytes(0, content) | 1);
        known |= run->number == number && (is_listed(run) || (run->expired && has_returned));
    }
    search->number = known ? search->number : number;
}

static void add_file(struct site *s, struct run *run, enum run_file_kind kind, const char *name)
{
    struct run_file *f = &run->files[kind];
    snprintf(f->path, sizeof(f->path), SITE_FOLDER "/%.*s", (int)strcspn(name, "\n"), name);
    f->written = f->now = hash_of(s, f->path);
    report_line(&s->report, "run %" PRIu32 " has %s", run->number, f->path);
    if (!f->now) {
        report_fail(&s->report, "%s is in a new list, so it should exist", f->path);
    }
}

// Returns the zxid with which the run ends, or -1.
static int64_t read_list(struct site *s, struct run *run)
{
    char text[1024];
    snprintf(text, sizeof(text), "backup-%06" PRIu32 ".sha256", run->number);
    add_file(s, run, RUN_LIST, text);
    struct slice list = machine_read(&s->machine, run->files[RUN_LIST].path);
    snprintf(text, sizeof(text), "%.*s", SLICE_ARG(list));
    for (const char *end = strchr(text, '\n'); end && end[1]; end = strchr(end + 1, '\n')) {
        if (strspn(end + 1, "0123456789abcdef") == SUM_LEN) {
            const char *name = end + 1 + SUM_LEN + 2, *log = strstr(name, "log.");
            add_file(s, run, log && log < strchr(name, '\n') ? RUN_LOG : RUN_SNAPSHOT, name);
        }
    }
    const char *zxid = strstr(text, "zxid 0x");
    return zxid ? strtoll(zxid + 7, NULL, 16) : -1;
}

// A random state that only the run's log has, or NULL.
static const struct state *inside_log(struct site *s, const struct run *run)
{
    const struct state *chosen = NULL;
    const char *name = strstr(run->files[RUN_LOG].path, "log.");
    uint64_t n = 0;
    for (const struct state *at = run->moments[0].state->before;
         name && at && at->zxid >= strtoll(name + 4, NULL, 16); at = at->before) {
        chosen = site_below(s, ++n) == 0 ? at : chosen;
    }
    return chosen;
}

void ledger_add_run(struct site *s, int64_t read_ms)
{
    struct search search = {s, 0};
    machine_each(&s->machine, SITE_FOLDER, find_list, &search);
    if (!search.number) {
        return;
    }
    struct run run = {.number = search.number, .read_ms = read_ms, .before = ledger_newest(s)};
    const struct state *last = state_at(s->service.state, read_list(s, &run));
    if (!last) {
        report_fail(&s->report, "run %" PRIu32 " should end with a state of the server",
                    run.number);
        return;
    }
    run.moments[0] = (struct moment){last, .ms = read_ms};
    const struct state *inside = inside_log(s, &run);
    run.moments[1] = (struct moment){inside, .ms = inside ? inside->time_ms : 0};
    for (struct run *old = s->runs; old < s->runs + s->runs_n; old++) {
        if (old->number == run.number) { // its list was lost, so nobody knows of it
            *old = (struct run){.expired = true};
        }
    }
    s->runs[s->runs_n++] = run;
}

void ledger_confirm(struct site *s)
{
    for (size_t i = 0; i < s->runs_n; i++) {
        s->runs[i].durable = true;
    }
}

// ---- the invariant ------------------------------------------------------------------------------

// A later run may bring transactions from before the moment that its own run could not see yet.
static bool is_right_for(const struct state *found, const struct moment *m)
{
    return found == m->state ||
           (found && state_follows(found, m->state) && found->time_ms <= m->ms);
}

// Restores each moment of a run in two ways. *now gets the results.
static void probe_run(struct site *s, const struct run *run, struct moment now[RUN_MOMENTS_MAX])
{
    for (size_t k = 0; k < RUN_MOMENTS_MAX; k++) {
        const struct state *state = run->moments[k].state;
        now[k] = (struct moment){state, .ms = run->moments[k].ms};
        if (!state || !is_listed(run)) {
            continue;
        }
        struct restore_request q = {.backup = run->number, .zxid = state->zxid, .ms = INT64_MAX};
        now[k].by_zxid = command_probe(s, q, state) == state;
        if (!now[k].by_zxid && (k == 0 ? ledger_leads_to(run) : log_is_usable(run))) {
            report_fail(&s->report,
                        "0x%" PRIx64 " of run %" PRIu32
                        " should be restorable: its files are intact",
                        (uint64_t)state->zxid, run->number);
        }
        q = (struct restore_request){.zxid = INT64_MAX, .ms = now[k].ms};
        // What the server wrote during a run may count as lying in the gap after it.
        now[k].by_time = now[k].by_zxid && !s->times_mislead && state->time_ms <= run->read_ms &&
                         is_right_for(command_probe(s, q, state), &now[k]);
    }
}

// A moment is due to expire if its run is old, and an old run from there on can still be restored.
// No time after the limit then needs it.
static bool is_due(const struct site *s, const struct run *run, size_t moment, int64_t expiry_ms)
{
    for (const struct run *later = moment ? run : run + 1; later < s->runs + s->runs_n; later++) {
        if (run->read_ms < expiry_ms && later->read_ms < expiry_ms && later->moments[0].by_zxid) {
            return true;
        }
    }
    return false;
}

// Goes from the newest run to the oldest, because is_due() needs the results of later runs.
static void check_moments(struct site *s, int64_t expiry_ms, bool may_be_lost)
{
    for (size_t i = s->runs_n; i > 0 && !s->report.failed; i--) {
        struct run *run = &s->runs[i - 1];
        struct moment now[RUN_MOMENTS_MAX];
        probe_run(s, run, now);
        for (size_t k = 0; k < RUN_MOMENTS_MAX; k++) {
            const struct moment *m = &run->moments[k];
            bool by_time = m->by_time && !now[k].by_time && !s->times_mislead;
            bool lost = (m->by_zxid && !now[k].by_zxid) || by_time;
            if (lost && !may_be_lost && run->durable && !is_due(s, run, k, expiry_ms)) {
                report_fail(&s->report,
                            "0x%" PRIx64 " of run %" PRIu32 " could be restored by its %s before, "
                            "and was not due to expire",
                            (uint64_t)m->state->zxid, run->number,
                            now[k].by_zxid ? "time" : "zxid");
            }
            run->moments[k] = now[k];
        }
    }
}

// A list may disappear, and a power cut may bring a removed one back. While it is there, its files
// stay as they are, except that the name of a missing one may be used again.
static bool check_files(struct site *s, struct run *run, int64_t expiry_ms, bool power_was_cut)
{
    struct run_file *list = &run->files[RUN_LIST];
    bool was_listed = is_listed(run), has_time = is_intact(list), changed = false;
    bool listed = list->path[0] && hash_of(s, list->path);
    for (struct run_file *f = list; f < list + RUN_FILES_MAX && (listed || was_listed); f++) {
        uint64_t hash = f->path[0] ? hash_of(s, f->path) : 0;
        changed |= hash != f->now;
        if (listed && f->now && hash != f->now) {
            report_fail(&s->report, "%s should not have %s: run %" PRIu32 " lists it", f->path,
                        hash ? "changed" : "been removed", run->number);
        }
        f->now = listed || f == list ? hash : f->now;
    }
    if (was_listed && !listed) {
        bool expires = has_time ? run->read_ms < expiry_ms : expiry_ms != INT64_MIN;
        if (!expires && !(power_was_cut && !run->durable)) {
            report_fail(&s->report, "run %" PRIu32 " should have stayed", run->number);
        }
        report_line(&s->report, "run %" PRIu32 " is gone", run->number);
        run->expired = true;
        s->figures->expired++;
    }
    return changed;
}

void ledger_check(struct site *s, int64_t expiry_ms, bool power_was_cut)
{
    bool changed = s->runs_n > s->runs_checked;
    for (size_t i = 0; i < s->runs_n; i++) {
        changed |= check_files(s, &s->runs[i], expiry_ms, power_was_cut);
    }
    s->runs_checked = s->runs_n;
    if (changed) {
        check_moments(s, expiry_ms, false);
    }
}

// ---- damage -------------------------------------------------------------------------------------

// The first line of a list has no checksum, so its numbers must not become other valid numbers.
static void flip_bit(struct site *s, struct buf *b, size_t at, bool is_list)
{
    uint8_t flipped = b->p[at] ^ (uint8_t)(1 << site_below(s, 8));
    bool in_head = is_list && !memchr(b->p, '\n', at);
    b->p[at] = in_head && isxdigit(flipped) ? b->p[at] ^ 0x80 : flipped;
}

static bool damage_file(struct site *s, const char *path, bool is_list)
{
    struct buf b = {0};
    buf_put_slice(&b, machine_read(&s->machine, path));
    size_t at = b.n ? (size_t)site_below(s, b.n) : 0;
    bool done = true;
    if (site_mishap(s, MISHAP_LOST_FILE, 3)) {
        report_line(&s->report, "%s is lost", path);
        machine_remove(&s->machine, path);
    } else if (b.n && site_mishap(s, MISHAP_CUT_FILE, 2)) {
        at = site_below(s, 4) ? at : 0;
        report_line(&s->report, "%s is cut to %zu of %zu bytes", path, at, b.n);
        machine_write(&s->machine, path, slice_head(buf_slice(&b), at));
    } else if (b.n && site_mishap(s, MISHAP_FLIPPED_BIT, 1)) {
        flip_bit(s, &b, at, is_list);
        report_line(&s->report, "byte %zu of %s becomes 0x%02x", at, path, b.p[at]);
        machine_write(&s->machine, path, buf_slice(&b));
    } else {
        done = false;
    }
    buf_fini(&b);
    return done;
}

void ledger_damage(struct site *s)
{
    if (s->runs_n == 0) {
        return;
    }
    size_t recent = s->runs_n < 3 || site_below(s, 2) ? s->runs_n : 3;
    struct run *run = &s->runs[s->runs_n - 1 - site_below(s, recent)];
    struct run_file *f = &run->files[site_below(s, RUN_FILES_MAX)];
    if (!is_listed(run) || !f->now || !damage_file(s, f->path, f == &run->files[RUN_LIST])) {
        return;
    }
    for (run = s->runs; run < s->runs + s->runs_n; run++) { // a later run may list the same file
        for (struct run_file *same = run->files; same < run->files + RUN_FILES_MAX; same++) {
            same->now = strcmp(same->path, f->path) == 0 ? hash_of(s, f->path) : same->now;
        }
    }
    check_moments(s, INT64_MIN, true);
}
