// SPDX-License-Identifier: Apache-2.0
//
// struct kmonitor: the HTTP listener of metrics.listener, with /metrics, /livez and /readyz. It
// runs on the loop that it reports on, so a loop that hangs gives no answer.
//
// The page of metrics is written in parts, with a pause after each. Requests that arrive meanwhile
// get the same page.
#pragma once

#include "base/prometheus.h"
#include "broker/base/loop.h"
#include "broker/config/settings.h"

struct kmonitor {
    // Set by the owner, who zeroes the rest.
    struct kloop *loop;
    // Appends the next part of the page. True: that was the last, and the next call begins anew.
    bool (*write_metrics)(void *owner, struct prom *to);
    const char *(*why_not_ready)(void *owner); // NULL: the node is ready
    void *owner;

    struct http *http; // NULL: nobody reads metrics
    struct ktimer timer, next_part;
    struct buf page;
    uint32_t *readers; // the connections that wait for the page
    size_t readers_n, readers_cap;
};

// Does nothing without metrics.listener. If the port is in use, it logs a warning, and the node
// runs without metrics.
void kmonitor_open(struct kmonitor *m, const struct ksettings *set);
bool kmonitor_on_event(struct kmonitor *m, const struct env_event *ev); // false: not for it
void kmonitor_close(struct kmonitor *m);
bool kmonitor_is_closed(const struct kmonitor *m);
void kmonitor_fini(struct kmonitor *m);
