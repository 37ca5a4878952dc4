// SPDX-License-Identifier: Apache-2.0
//
// struct kpace: paces the fetches of replicas that are far behind, so that producers hardly notice
// a recovery (docs/decisions/0060). It needs no rate, because it goes by time:
//
// - A response is only so large that it takes little longer than the smallest one. So a write that
//   queues behind it waits briefly, whether the link, the disk or the processor is the limit.
// - A pause follows each fetch, so that the fetches take only a share of the time.
// - Neither applies while the replicas get less than twice what their producers write.
#pragma once

#include <stddef.h>

#include "base/mtime.h"

enum { KPACE_ROOM_MIN = 16 * 1024 };

struct kpace {
    size_t room;      // max_bytes of the next fetch
    int64_t base_ns;  // what a fetch of KPACE_ROOM_MIN takes; 0: unknown
    struct mono next; // the next fetch waits until then
    struct mono last; // the end of the last fetch
    double fetched;   // records in the last seconds
    double produced;  // records by which the leaders' high watermarks have risen meanwhile
};

#define KPACE_BEGIN ((struct kpace){.room = KPACE_ROOM_MIN})

// A fetch, from its request until its records are in the logs.
struct kpace_fetch {
    struct mono began, ended;
    size_t bytes, room_max;
    int64_t percent; // of the time, for all fetches of this broker's recoveries together
    int64_t sharers; // the leaders from which the broker recovers
};

void kpace_on_fetch(struct kpace *p, const struct kpace_fetch *f);
