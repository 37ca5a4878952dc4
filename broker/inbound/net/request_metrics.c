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

static void count_latency(struct klatency *l, struct krequest *r, struct kconn *c)
{
    struct mono now = r->net->env->now;
    bool awaits_clients = r->head.key == KAPI_join_group || r->head.key == KAPI_sync_group;
    bool was_held = c->held_until.ns > r->received.ns && c->held_until.ns <= now.ns;
    r->times.queued = was_held ? c->held_until : r->received;
    int64_t ns = now.ns - r->times.queued.ns - r->waited_ns;
    if (!awaits_clients) {
        add_latency(l, ns > 0 ? ns / 1000 : 0);
    }
    if (c->throttle.timer.place) {
        c->held_until = c->throttle.timer.at;
    } else if (awaits_clients || r->waited_ns) {
        c->held_until = now;
    }
}

void krequest_count_time(struct krequest *r)
{
    struct krequest_metrics *m = metrics_of(r);
    r->times.completed = r->net->env->now;
    summary_add(&m->times.all, (r->times.completed.ns - r->received.ns) / 1000);
    if (r->conn) {
        count_latency(&m->latency, r, r->conn);
    }
}

// ---- the last minutes

static int64_t period_of(struct mono now)
{
    return now.ns / ((int64_t)KRECENT_PERIOD_MS * 1000000);
}

static void add_recent(struct krecent *t, int64_t period, int64_t ns)
{
    if (!t->periods) {
        t->periods = mem_zalloc(2 * sizeof(*t->periods));
        t->period = period;
    }
    for (int64_t i = period; i > t->period && i > period - 2; i--) {
        memset(&t->periods[i & 1], 0, sizeof(*t->periods));
    }
    t->period = period;
    histogram_add(&t->periods[period & 1], ns > 0 ? ns / 1000 : 0);
}

void krecent_add_to(const struct krecent *t, struct mono now, struct histogram *sum)
{
    for (int64_t i = t->period; t->periods && i > period_of(now) - 2; i--) {
        histogram_merge(sum, &t->periods[i & 1]);
    }
}

// Kafka does not read a request before the one in front of it has its response. So what a request
// has waited behind a fetch or for a quota does not count.
void krequest_count_sent(const struct krequest *r)
{
    struct knet *net = r->net;
    if (!net->has_reader) {
        return;
    }
    int64_t now = net->env->now.ns, period = period_of(net->env->now);
    int64_t queued = r->times.queued.ns, completed = r->times.completed.ns;
    if (r->head.key != KAPI_produce && r->head.key != KAPI_fetch) {
        add_recent(&metrics_of(r)->times.recent, period, now - queued);
        return;
    }
    struct kstages *to = &net->stages[r->head.key == KAPI_produce               ? KSTAGED_PRODUCE
                                      : r->msg && krequest_is_follower_fetch(r) ? KSTAGED_FOLLOWER
                                                                                : KSTAGED_CONSUMER];
    int64_t begun = r->times.begun.ns ? r->times.begun.ns : completed; // or it was denied
    const int64_t ns[KSTAGES] = {[KSTAGE_QUEUE] = begun - queued,
                                 [KSTAGE_LOCAL] = completed - begun - r->times.remote_ns,
                                 [KSTAGE_REMOTE] = r->times.remote_ns,
                                 [KSTAGE_RESPONSE_QUEUE] = now - completed,
                                 [KSTAGE_TOTAL] = now - queued};
    to->n++;
    for (size_t i = 0; i < KSTAGES; i++) {
        add_recent(&to->of[i], period, ns[i]);
    }
}

void krequest_metrics_fini(struct knet *net)
{
    for (size_t i = 0; i < net->routes_n; i++) {
        if (net->metrics[i]) {
            mem_free(net->metrics[i]->times.recent.periods);
            mem_free(net->metrics[i]);
        }
    }
    mem_free(net->metrics);
    for (size_t kind = 0; kind < KSTAGED_KINDS; kind++) {
        for (size_t i = 0; i < KSTAGES; i++) {
            mem_free(net->stages[kind].of[i].periods);
        }
    }
}

// ---- errors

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
