// SPDX-License-Identifier: Apache-2.0
//
// Direct writes of a simulated host. A write is a job of the log lane that writes and syncs, so a
// crash finds it not begun, torn at any sector, or durable. The crash disk checks its alignment.
#include "sim/host.h"
#include "sim/world.h"

// It changes between the starts of a host, so that each way continues the files of the other.
bool host_has_direct(const struct host *h)
{
    return (h->w->opt.seed / 2 + h->index + h->boots / 2) % 3 != 0;
}

static void run_write(struct env_job *job)
{
    struct env_write *x = (struct env_write *)job;
    struct host *h = (struct host *)(void *)job->env;
    size_t n = x->n;
    if (world_chance(h->w, 1, 50)) {
        n = (size_t)world_below(h->w, n / ENV_BLOCK) * ENV_BLOCK;
        report_line(&h->w->report, "host %u: a direct write ends after %zu bytes", h->index, n);
    }
    x->err = crashdisk_write(h->disk, x->fd, x->at, x->p, n);
    if (x->err == ERR_NOSPACE || (!x->err && n < x->n)) {
        x->err = ERR_CUT;
    } else if (!x->err) {
        x->err = crashdisk_sync(h->disk, x->fd);
    }
}

bool host_write_direct(struct env *e, struct env_write *w)
{
    const struct host *h = (struct host *)(void *)e;
    if (h->lanes[ENV_LANE_LOG].n > 0) {
        return false;
    }
    w->job.run = run_write;
    e->ops->job(e, ENV_LANE_LOG, &w->job);
    return true;
}
