// SPDX-License-Identifier: Apache-2.0
//
// The events that other brokers send, or that the timeline's file has. Whatever is kept must be
// listed in order.
//
// Input: a series of a byte with a length, and so many bytes of an encoded event.
#include "broker/replication/timeline/entries.h"

#include "base/must.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kentries all;
    kentries_init(&all);
    for (struct slice rest = {data, size}; rest.n && rest.p[0] < rest.n;
         rest = slice_skip(rest, 1 + (size_t)rest.p[0])) {
        struct kentry *e = kentry_decode(slice_of(rest.p + 1, rest.p[0]));
        if (e) {
            kentries_put(&all, e, (struct wall){0});
        }
    }
    struct arena mem = {0};
    struct list_events_request q = {.max_events = INT32_MAX, .until_ms = -1};
    struct list_events_response every = {0}, found = {0};
    kentries_list(&all, &q, (struct wall){0}, &mem, &every);
    must((uint64_t)every.events_n == all.arrivals);
    for (int32_t i = 1; i < every.events_n; i++) {
        must(ktimeline_compare(&every.events[i - 1], &every.events[i]) >= 0);
    }
    if (every.events_n) {
        q.search = every.events->text;
        kentries_list(&all, &q, (struct wall){0}, &mem, &found);
        must(found.events_n > 0);
    }
    arena_fini(&mem);
    kentries_fini(&all);
    return 0;
}
