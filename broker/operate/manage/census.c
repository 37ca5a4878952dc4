// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/census.h"

#include <stdlib.h>

#include "broker/outbound/client/client.h"

enum { PAUSE_MIN_MS = 500, PAUSE_MAX_MS = 30000 };

// That of the broker, or else a free one. NULL: there is neither.
static struct kmanage_backoff *backoff_of(const struct kmanage_census *op, int32_t broker)
{
    struct kmanage_backoffs *all = op->backoffs;
    struct kmanage_backoff *spare = NULL;
    for (size_t i = 0; all && i < sizeof(all->v) / sizeof(*all->v); i++) {
        if (!all->v[i].pause_ms) {
            spare = &all->v[i];
        } else if (all->v[i].broker == broker) {
            return &all->v[i];
        }
    }
    return spare;
}

static void note_result(struct kmanage_census *op, const struct kcall *c)
{
    struct kmanage_backoff *b = backoff_of(op, c->to.number);
    if (b && c->response) {
        *b = (struct kmanage_backoff){0};
    } else if (b) {
        int32_t ms = b->pause_ms ? 2 * b->pause_ms : PAUSE_MIN_MS;
        ms = ms < PAUSE_MAX_MS ? ms : PAUSE_MAX_MS;
        *b = (struct kmanage_backoff){c->to.number, ms,
                                      mono_add_ms(kclient_loop(op->task.client)->env->now, ms)};
    }
}

static int by_id(const void *a, const void *b)
{
    int32_t x = *(const int32_t *)a, y = *(const int32_t *)b;
    return (x > y) - (x < y);
}

static void on_responses(struct ktask *t)
{
    struct kmanage_census *op = (struct kmanage_census *)t;
    const struct metadata_response *m = op->metadata->response;
    const struct describe_cluster_response *all = op->members->response;
    op->responses = KMANAGE_ARRAY(t, const void *, m->brokers_n + 1);
    op->silent = KMANAGE_ARRAY(t, int32_t, m->brokers_n + (all ? all->brokers_n : 0) + 1);
    for (int32_t i = 0; i < m->brokers_n; i++) {
        const struct kcall *c = op->calls[i];
        if (c) {
            note_result(op, c);
        }
        if (!c || !c->response) {
            op->silent[op->silent_n++] = m->brokers[i].node_id;
        } else if (kmanage_check(t, *(const int16_t *)c->response, SLICE_NULL, "this request",
                                 SLICE_NULL)) {
            op->responses[op->responses_n++] = c->response;
        }
    }
    for (int32_t i = 0; all && i < all->brokers_n; i++) {
        bool is_listed = false;
        for (int32_t k = 0; k < m->brokers_n; k++) {
            is_listed |= m->brokers[k].node_id == all->brokers[i].broker_id;
        }
        if (!is_listed) {
            op->silent[op->silent_n++] = all->brokers[i].broker_id;
        }
    }
    qsort(op->silent, (size_t)op->silent_n, sizeof(*op->silent), by_id);
    if (!op->responses_n) {
        ktask_fail(
            t, KERR_UNSUPPORTED_VERSION,
            "no broker answers; Apache Kafka and earlier releases do not serve this request");
    }
}

static void on_brokers(struct ktask *t)
{
    struct kmanage_census *op = (struct kmanage_census *)t;
    const struct metadata_response *m = ktask_response(t, op->metadata);
    if (!m) {
        return;
    }
    op->calls = KMANAGE_ARRAY(t, struct kcall *, m->brokers_n + 1);
    for (int32_t i = 0; i < m->brokers_n; i++) {
        const struct kmanage_backoff *b = backoff_of(op, m->brokers[i].node_id);
        if (!b || b->until.ns <= kclient_loop(t->client)->env->now.ns) {
            op->calls[i] = ktask_send(t, kto_node(m->brokers[i].node_id), op->key, op->request);
            op->calls[i]->timeout_ms = kmanage_optional_ms(t);
            op->calls[i]->retry_ms = 0;
        }
    }
    struct describe_cluster_request *q = KTASK_NEW(t, describe_cluster_request);
    q->include_fenced_brokers = true;
    op->members = ktask_send(t, kto_any(), KAPI_describe_cluster, q);
    op->members->timeout_ms = kmanage_optional_ms(t);
    ktask_then(t, on_responses);
}

void kmanage_census_begin(struct kmanage_census *op)
{
    op->metadata = kmanage_ask_metadata(&op->task, NULL, 0);
    ktask_then(&op->task, on_brokers);
}
