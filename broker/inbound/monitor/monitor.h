// SPDX-License-Identifier: Apache-2.0
//
// struct kmonitor: the HTTP listener of metrics.listener, with /metrics, /livez and /readyz. It
// runs on the loop that it reports on, so a loop that hangs gives no answer.
//
// A page of metrics begins with a job, which measures what the loop must not wait for. The page is
// then written in parts, with a pause after each, and is sent in the same parts. Requests that
// arrive before it is complete get the same page.
//
//   IDLE -> MEASURING -> WRITING -> IDLE
//
// If the job is late, the page has the results of the job before.
#pragma once

#include "base/prometheus.h"
#include "broker/base/loop.h"
#include "broker/config/settings.h"

struct kmonitor_page {
    struct buf *parts;
    size_t n, cap;
    uint64_t bytes;
    struct kmonitor_page *next; // in `unused`
    size_t users;               // its readers, and the monitor until the page is complete
};

struct kmonitor_reader {
    uint32_t conn;
    struct kmonitor_page *page;
    size_t next; // the part that it is sent next
};

struct kmonitor {
    // Set by the owner, who zeroes the rest.
    struct kloop *loop;
    // Appends the next part of the page. True: that was the last, and the next call begins anew.
    bool (*write_metrics)(void *owner, struct prom *to);
    const char *(*why_not_ready)(void *owner); // NULL: the node is ready
    // Optional. The first runs in the job, and the second on the loop after it.
    void (*measure)(void *owner, struct env *env);
    void (*on_measured)(void *owner);
    void *owner;

    struct http *http; // NULL: nobody reads metrics
    struct ktimer timer, next_part, next_send, next_free;
    enum { KMONITOR_IDLE, KMONITOR_MEASURING, KMONITOR_WRITING } state;
    struct kmonitor_page *page;      // NULL in the state IDLE
    struct kmonitor_page *unused;    // these are freed in parts, too
    struct kmonitor_reader *readers; // oldest first
    size_t readers_n, readers_cap;
    struct env_job job;
    bool has_job;                     // it is in flight
    struct env_usage usage, measured; // the latter belongs to the job
    bool has_usage;
};

// Does nothing without metrics.listener. If the port is in use, it logs a warning, and the node
// runs without metrics.
void kmonitor_open(struct kmonitor *m, const struct ksettings *set);
bool kmonitor_on_event(struct kmonitor *m, const struct env_event *ev); // false: not for it
void kmonitor_close(struct kmonitor *m);
bool kmonitor_is_closed(const struct kmonitor *m);
void kmonitor_fini(struct kmonitor *m);
