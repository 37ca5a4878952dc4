// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/remote/troubles.h"

#include <stdio.h>

#include "broker/replication/remote/remote.h"

enum { RETRY_MS = 10000 };

static struct ktrouble *loss_of(struct kremote *r)
{
    return &r->troubles[KTROUBLE_LOSS];
}

static void end(struct ktrouble *t)
{
    t->log = NULL;
    kremote_wait_cancel(&t->wait);
    kloop_cancel(t->remote->loop, &t->timer);
}

static bool lasts(const struct ktrouble *t)
{
    if (!t->log) {
        return false;
    }
    const struct plog_state *s = t->log->state;
    if (t == &t->remote->troubles[KTROUBLE_STALL]) {
        return s->end <= t->offset;
    }
    return s->start <= t->offset && t->offset < s->local_start;
}

// ---- repeating the read

// A failure is noted again on its usual way, perhaps as one of the other kind.
static void read_again(void *trouble)
{
    struct ktrouble *t = trouble;
    struct kremote *r = t->remote;
    if (!lasts(t) || kloop_is_stopping(r->loop)) {
        end(t);
        return;
    }
    kloop_after(r->loop, &t->timer, RETRY_MS);
    struct kremote_read q = {.log = t->log,
                             .epochs = t->log->epochs,
                             .local_start = t->log->state->local_start,
                             .offset = t->offset,
                             .max = 1};
    enum kremote_poll result = kremote_read_poll(r, &q, &t->wait);
    if (result == KREMOTE_LOCAL || (result == KREMOTE_READY && kremote_read_check(&q))) {
        end(t);
    }
}

static void on_woken(struct kremote_wait *wait)
{
    struct ktrouble *t = (struct ktrouble *)wait;
    kloop_after(t->remote->loop, &t->timer, 0);
}

// ---- events

void ktroubles_init(struct kremote *r)
{
    for (struct ktrouble *t = r->troubles; t < r->troubles + KTROUBLE_KINDS; t++) {
        *t = (struct ktrouble){.wait.wake = on_woken, .remote = r};
        ktimer_init(&t->timer, read_again, t);
    }
}

void ktroubles_fini(struct kremote *r)
{
    for (int kind = 0; kind < KTROUBLE_KINDS; kind++) {
        end(&r->troubles[kind]);
    }
}

void ktrouble_note(struct kremote *r, enum ktrouble_kind kind, struct kfeed_log *log,
                   int64_t offset, const char *why)
{
    struct ktrouble *t = &r->troubles[kind];
    if (!log) {
        return;
    }
    t->log = log;
    t->offset = offset > log->state->start ? offset : log->state->start;
    snprintf(t->why, sizeof(t->why), "%s", why);
    if (kind != KTROUBLE_STALL && !t->timer.place) {
        kloop_after(r->loop, &t->timer, RETRY_MS);
    }
}

void ktrouble_end(struct kremote *r, enum ktrouble_kind kind)
{
    end(&r->troubles[kind]);
}

void ktroubles_on_failure(struct kremote *r, const struct kfeed_log *log, int64_t offset)
{
    struct ktrouble *t = loss_of(r);
    if (t->log == log && offset > t->offset) {
        t->offset = offset;
    }
}

void ktroubles_on_progress(struct kremote *r, const uint8_t partition[KFEED_KEY], int64_t from,
                           int64_t to)
{
    struct ktrouble *t = loss_of(r);
    if (t->log && from <= t->offset && t->offset < to &&
        memcmp(t->log->key_bytes, partition, KFEED_KEY) == 0) {
        end(t);
    }
}

void ktroubles_on_removed(struct kremote *r, const struct kfeed_log *log)
{
    for (struct ktrouble *t = r->troubles; t < r->troubles + KTROUBLE_KINDS; t++) {
        if (t->log == log) {
            end(t);
        }
    }
}

void ktroubles_find(const struct kremote *r, struct kfindings *to)
{
    const struct ktrouble *all = r->troubles;
    if (lasts(&all[KTROUBLE_OUTAGE])) {
        kfindings_add(to, "bucket_unreadable", KFINDING_DEGRADED,
                      "consumers of old records wait for the store: %s", all[KTROUBLE_OUTAGE].why);
    }
    if (lasts(&all[KTROUBLE_STALL])) {
        kfindings_add(to, "bucket_unreadable", KFINDING_DEGRADED,
                      "%.400s; a follower may not catch up until you put the object back or delete "
                      "those records, and `reeve kafka tier verify` lists all damage",
                      all[KTROUBLE_STALL].why);
    }
    if (lasts(&all[KTROUBLE_LOSS])) {
        kfindings_add(to, "bucket_lacks_records", KFINDING_FAILING,
                      "%.400s; consumers stop there until you put the object back or delete those "
                      "records, and `reeve kafka tier verify` lists all damage",
                      all[KTROUBLE_LOSS].why);
    }
}
