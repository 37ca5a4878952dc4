// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/partition/pace.h"

#include <stdbool.h>

#define MS 1000000LL

enum {
    BURST_NS =
        5000,      // for each percent of the time: a fetch may always take so much beyond the base
    CREDIT_MS = 2, // a timer fires so late, and the next pause makes up for it
    PAUSE_MAX_MS = 500, // after a stall, which says nothing about the bandwidth
    MEMORY_MS = 2000,   // of `fetched` and `produced`
    GAIN = 2
};

static void adapt_room(struct kpace *p, const struct kpace_fetch *f, bool is_losing)
{
    int64_t took_ns = f->ended.ns - f->began.ns;
    if (!p->base_ns || took_ns < p->base_ns) {
        p->base_ns = took_ns > 0 ? took_ns : 1;
    } else if (p->room == KPACE_ROOM_MIN) { // the path itself has become slower
        p->base_ns += (took_ns - p->base_ns) / 8;
    }
    int64_t burst_ns = BURST_NS * f->percent;
    int64_t allowed_ns = p->base_ns / 2 > burst_ns ? p->base_ns / 2 : burst_ns;
    if (!is_losing && took_ns > p->base_ns + allowed_ns) {
        p->room -= p->room / 4;
    } else if (f->bytes >= p->room / 2) {
        p->room += p->room / 8;
    }
    p->room = p->room > f->room_max ? f->room_max : p->room;
    p->room = p->room < KPACE_ROOM_MIN ? KPACE_ROOM_MIN : p->room;
}

void kpace_on_fetch(struct kpace *p, const struct kpace_fetch *f)
{
    bool is_losing = p->fetched < p->produced * GAIN;
    adapt_room(p, f, is_losing);

    int64_t took_ns = f->ended.ns - f->began.ns;
    int64_t pause_ns = is_losing ? 0 : took_ns * (100 * f->sharers - f->percent) / f->percent;
    int64_t late_ns = f->began.ns - p->next.ns;
    pause_ns -= late_ns < 0 ? 0 : late_ns < CREDIT_MS * MS ? late_ns : CREDIT_MS * MS;
    pause_ns =
        pause_ns < PAUSE_MAX_MS * MS * f->sharers ? pause_ns : PAUSE_MAX_MS * MS * f->sharers;
    p->next = (struct mono){f->ended.ns + pause_ns};

    double kept = 1 - (double)(f->ended.ns - p->last.ns) / (double)(MEMORY_MS * MS);
    kept = kept > 0 ? kept : 0;
    p->fetched *= kept;
    p->produced *= kept;
    p->last = f->ended;
}
