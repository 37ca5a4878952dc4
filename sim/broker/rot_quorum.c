// SPDX-License-Identifier: Apache-2.0
//
// A part of the drill `rot`: a byte of a controller's files rots while it is down. The controller
// must then serve the same tree as the others (quorum_truth.h), or else name its damaged folder.
// The operator moves that away, and the controller fetches the metadata again.
#include <stdio.h>

#include "broker/storage/files/names.h"
#include "sim/broker/operator.h"
#include "sim/broker/quorum_truth.h"

enum { START_S = 20 };

struct choice {
    struct world *w;
    uint64_t files_n;
    char path[PLOG_PATH_MAX];
};

static void choose_file(void *ctx, const char *path, struct slice content)
{
    struct choice *c = ctx;
    if (content.n && strstr(path, PLOG_QUORUM_FOLDER) && world_chance(c->w, 1, ++c->files_n)) {
        snprintf(c->path, sizeof(c->path), "%s", path);
    }
}

// A log is preallocated, so most of it is zeros.
static void flip_bit(struct host *h, const char *path)
{
    struct slice all = crashdisk_peek(h->disk, path);
    size_t used = all.n;
    while (used > 1 && !all.p[used - 1]) {
        used--;
    }
    size_t at = world_below(h->w, used);
    uint8_t byte = all.p[at] ^ (uint8_t)(1U << world_below(h->w, 8));
    report_line(&h->w->report, "host %u: %s has 0x%02x at %zu of %zu, for 0x%02x", h->index, path,
                byte, at, used, all.p[at]);
    crashdisk_poke(h->disk, path, at, byte, 1);
}

static bool serves_soon(struct operator_state *o, struct host *h)
{
    const struct quorum_truth_node *n = &h->quorum_truth->nodes[h->index];
    h->boot++; // cancels a boot that is scheduled
    host_boot(h);
    for (int s = 0; s < START_S && host_runs(h) && !n->serves; s++) {
        operator_pause(o, SIM_S);
    }
    return host_runs(h) && n->serves;
}

void operator_rot_controller(struct operator_state *o, struct host *h)
{
    if (!h->quorum_truth || !(o->voters & 1U << h->index) ||
        !quorum_truth_allows_loss(h->quorum_truth, h)) {
        return;
    }
    struct choice c = {.w = o->w};
    operator_stop(o, 1U << h->index);
    crashdisk_walk(h->disk, choose_file, &c);
    flip_bit(h, c.path);
    h->may_fail = true;
    if (!serves_soon(o, h)) {
        if (!strstr(h->errors, PLOG_QUORUM_FOLDER)) {
            report_fail(&o->w->report, "host %u does not say that %s is damaged: %s", h->index,
                        c.path, h->errors);
        }
        host_down(h, false);
        crashdisk_up(h->disk);
        strstr(c.path, PLOG_QUORUM_FOLDER)[strlen(PLOG_QUORUM_FOLDER)] = '\0';
        crashdisk_lose(h->disk, c.path);
        quorum_truth_on_loss(h->quorum_truth, h);
    }
    h->may_fail = false;
    operator_await_all(o);
}
