// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/net/net.h"

const int64_t klatency_ends_us[KLATENCY_BUCKETS - 1] = {
    100,    250,    500,    1000,    2500,    5000,    10000,    25000,   50000,
    100000, 250000, 500000, 1000000, 2500000, 5000000, 10000000, 30000000};

static struct krequest_metrics *metrics_of(const struct krequest *r)
{
    struct krequest_metrics **m = &r->net->metrics[r->route - r->net->routes];
    if (!*m) {
        *m = mem_zalloc(sizeof(**m));
    }
    return *m;
}

int64_t klatency_quantile_us(const struct klatency *l, int64_t per_mille)
{
    double rank = (double)l->n * (double)per_mille / 1000;
    int64_t from = 0;
    for (size_t i = 0; l->n && i < KLATENCY_BUCKETS - 1; from = klatency_ends_us[i++]) {
        double n = (double)l->buckets[i];
        if (n > 0 && rank <= n) {
            return from + (int64_t)((double)(klatency_ends_us[i] - from) * rank / n);
        }
        rank -= n;
    }
    return from;
}

static void add_latency(struct klatency *l, int64_t us)
{
    size_t i = 0;
    while (i < KLATENCY_BUCKETS - 1 && us > klatency_ends_us[i]) {
        i++;
    }
    l->buckets[i]++;
    l->n++;
    l->sum_us += us;
}

static void count_latency(struct klatency *l, const struct krequest *r, struct kconn *c)
{
    struct mono now = r->net->env->now;
    bool awaits_clients = r->head.key == KAPI_join_group || r->head.key == KAPI_sync_group;
    bool was_held = c->held_until.ns > r->received.ns && c->held_until.ns <= now.ns;
    int64_t ns = now.ns - (was_held ? c->held_until : r->received).ns - r->waited_ns;
    if (!awaits_clients) {
        add_latency(l, ns > 0 ? ns / 1000 : 0);
    }
    if (c->throttle.timer.place) {
        c->held_until = c->throttle.timer.at;
    } else if (awaits_clients || r->waited_ns) {
        c->held_until = now;
    }
}

void krequest_count_time(const struct krequest *r)
{
    struct krequest_metrics *m = metrics_of(r);
    histogram_add(&m->times, (r->net->env->now.ns - r->received.ns) / 1000);
    if (r->conn) {
        count_latency(&m->latency, r, r->conn);
    }
}

// Of an array of n structs.
static void count_errors(struct krequest_metrics *m, const struct kmsg_struct *type,
                         int16_t version, const uint8_t *items, int32_t n)
{
    for (const struct kmsg_field *f = type->fields(); f->name; f++) {
        bool is_list = f->kind == KMSG_STRUCT && f->many;
        if ((!is_list && f->kind != KMSG_I16) || !kmsg_in_version(f, version)) {
            continue;
        }
        for (const uint8_t *msg = items; msg < items + (size_t)n * type->size; msg += type->size) {
            int16_t error;
            memcpy(&error, msg + f->at, sizeof(error));
            if (is_list && kmsg_array(msg, f)->n) {
                count_errors(m, f->type, version, kmsg_array(msg, f)->v, kmsg_array(msg, f)->n);
            } else if (!is_list && error && strstr(f->name, "error_code")) {
                m->errors[error > 0 && error < KMETRICS_ERRORS ? error : 0]++;
            }
        }
    }
}

void krequest_count_errors(const struct krequest *r, const void *response)
{
    struct kmsg_form form = kapi_response_form(r->api, r->is_unsupported ? 0 : r->head.version);
    count_errors(metrics_of(r), form.type, form.version, response, 1);
}
