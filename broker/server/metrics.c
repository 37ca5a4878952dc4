// SPDX-License-Identifier: Apache-2.0
#include "broker/server/metrics.h"

#include "broker/server/parts.h"
#include "broker/storage/log/survey.h"

enum { START_CHECK_MS = 1000 };

// ---- counting

void kmetrics_on_session(struct kbroker *b, enum kcluster_session state)
{
    struct kmetrics *m = &b->metrics;
    m->connects += state == KCLUSTER_CONNECTED && (m->disconnected || !m->connects);
    m->disconnects += !m->disconnected && state != KCLUSTER_CONNECTED;
    m->expirations += state == KCLUSTER_EXPIRED;
    m->disconnected = state != KCLUSTER_CONNECTED;
}

// ---- the listener

static bool write_metrics(void *broker, struct prom *to)
{
    return kmetrics_write_part(broker, to);
}

static const char *why_not_ready(void *broker)
{
    return kmetrics_why_not_ready(broker);
}

static void measure(void *broker, struct env *env)
{
    (void)env;
    struct kbroker *b = broker;
    struct plog_survey found = {0};
    for (size_t i = 0; i < b->store.dirs_n; i++) {
        if (!b->store.dirs_failed[i]) {
            plog_survey_add(b->store.dirs[i], &found);
        }
    }
    b->metrics.measured = (struct kmetrics_aside){found.committed.files, found.others.files};
}

static void on_measured(void *broker)
{
    struct kbroker *b = broker;
    b->metrics.aside = b->metrics.measured;
}

// The start must end even if nobody asks /readyz, or a later fault would count as a part of it.
static void on_start_timer(void *broker)
{
    struct kbroker *b = broker;
    (void)kmetrics_why_not_ready(b);
    if (!b->metrics.has_started) {
        kloop_after(&b->loop, &b->metrics.start_timer, START_CHECK_MS);
    }
}

void kmetrics_open(struct kbroker *b)
{
    struct kmetrics *m = &b->metrics;
    m->monitor = (struct kmonitor){.loop = &b->loop,
                                   .write_metrics = write_metrics,
                                   .why_not_ready = why_not_ready,
                                   .measure = measure,
                                   .on_measured = on_measured,
                                   .owner = b};
    kmonitor_open(&m->monitor, b->set);
    if (m->monitor.http) {
        ktimer_init(&m->start_timer, on_start_timer, b);
        kloop_after(&b->loop, &m->start_timer, START_CHECK_MS);
        m->busy = m->unclean = kmeter_at(b->env->now);
        m->quorum = knode_meters_at(b->env->now);
        b->store.space.measures = b->net.has_reader = b->telemetry.has_reader = true;
        klag_start(&b->lag, &b->coordinators);
    }
}

bool kmetrics_on_event(struct kbroker *b, const struct env_event *ev)
{
    return kmonitor_on_event(&b->metrics.monitor, ev);
}

void kmetrics_close(struct kbroker *b)
{
    kmonitor_close(&b->metrics.monitor);
}

bool kmetrics_are_closed(const struct kbroker *b)
{
    return kmonitor_is_closed(&b->metrics.monitor);
}

void kmetrics_fini(struct kbroker *b)
{
    buf_fini(&b->metrics.cursor.topic);
    kmonitor_fini(&b->metrics.monitor);
}
