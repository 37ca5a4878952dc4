// SPDX-License-Identifier: Apache-2.0
#include "sim/backup/site.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "sim/backup/seeds.h"

#define DAY_MS   INT64_C(86400000)
#define START_MS INT64_C(1700000000000)

static const char *const mishap_names[MISHAPS] = {
    "kill",        "power-cut",  "io-error",  "disk-full",  "busy-server",
    "flipped-bit", "cut-file",   "lost-file", "clock-step", "empty-server",
    "old-copy",    "truncation", "log-gap",   "restore"};

uint64_t site_below(struct site *s, uint64_t n)
{
    return rng_below(&s->rng, n);
}

bool site_mishap(struct site *s, enum mishap kind, uint64_t n)
{
    bool happens = (s->mishaps >> kind & 1) && site_below(s, n) == 0;
    s->figures->mishaps[kind] += happens;
    return happens;
}

void site_pass_ms(struct site *s, int64_t ms)
{
    s->machine.wall.ms += ms;
    s->report.now_ns += ms * 1000000;
    s->figures->ms += ms;
}

void site_cut_power(struct site *s)
{
    report_line(&s->report, "the power fails");
    service_stop(s);
    machine_cut_power(&s->machine);
}

static void pass_time(struct site *s)
{
    site_pass_ms(s, 1 + (int64_t)site_below(s, site_below(s, 4) ? 60000 : 4 * DAY_MS));
    if (site_mishap(s, MISHAP_CLOCK_STEP, 12)) {
        int64_t ms = (int64_t)site_below(s, 20 * DAY_MS) - 10 * DAY_MS;
        report_line(&s->report, "the clock steps by %" PRId64 " ms", ms);
        s->machine.wall.ms += ms;
        s->times_mislead |= ms < 0;
    }
}

static void step(struct site *s)
{
    uint64_t choice = site_below(s, 20);
    pass_time(s);
    if (choice < 8) {
        service_step(s);
    } else if (choice < 16) {
        command_backup(s);
    } else if (choice < 18) {
        ledger_damage(s);
    } else if (choice < 19) {
        command_check(s);
    } else if (site_mishap(s, MISHAP_RESTORE, 1)) {
        command_replace(s);
    }
}

static bool run_seed(uint64_t seed, bool trace, struct site_figures *figures)
{
    struct site *s = mem_zalloc(sizeof(*s));
    s->rng = (struct rng){seed};
    s->report.trace = trace;
    s->figures = figures;
    s->mishaps = (uint32_t)rng_next(&s->rng);
    // A backup writes another snapshot by itself only after a megabyte of transactions.
    s->states.data_max = site_below(s, 32) ? 200 : 100000;
    machine_init(&s->machine, &s->rng, (struct wall){START_MS});
    service_init(s);
    service_start(s);
    uint64_t steps = 0;
    for (; steps < SITE_STEPS && !s->report.failed; steps++) {
        step(s);
    }
    bool good = !s->report.failed;
    if (!good) {
        report_print(&s->report, seed, steps);
    }
    figures->seeds++;
    service_stop(s);
    machine_fini(&s->machine);
    arena_fini(&s->states.arena);
    mem_free(s);
    return good;
}

static void print_figures(const struct site_figures *f)
{
    printf("%" PRIu64 " seeds, %.2f simulated hours: %" PRIu64 " backups, %" PRIu64
           " refusals, %" PRIu64 " expired runs, %" PRIu64 " restores\nfaults:",
           f->seeds, (double)f->ms / 3.6e6, f->backups, f->refusals, f->expired, f->restores);
    for (int k = 0; k < MISHAPS; k++) {
        printf(" %s %" PRIu64, mishap_names[k], f->mishaps[k]);
    }
    printf("\n");
}

bool site_run_seeds(uint64_t from, uint64_t to, bool trace)
{
    struct site_figures figures = {0};
    bool good = true;
    for (uint64_t seed = from; seed <= to; seed++) {
        if (from != to) {
            printf("seed %" PRIu64 "\n", seed); // printed first, so that an abort shows the seed
        }
        good &= run_seed(seed, trace, &figures);
    }
    print_figures(&figures);
    return good;
}
