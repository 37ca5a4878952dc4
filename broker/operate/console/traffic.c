// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/console/traffic.h"

#include "broker/metadata/brokers.h"
#include "broker/operate/console/parts.h"

enum { ROUND_MS = 1000, CALL_MS = 5000, SAMPLES = 600 };
enum { INTERVAL_MIN_MS = 500 }; // A shorter one would magnify a single batch.

enum state { COUNTED, SILENT, NEW, UNABLE, REFUSED };

struct source {
    struct ktask task; // first
    LIST_ENTRY(source) link;
    struct ktraffic_history *of;
    int32_t id;
    struct kcall *call; // NULL: none is in flight
    int64_t epoch;      // of its registration when it was asked
    struct ktotals last;
    bool has_last;
    enum state state, sampled; // in this round, and in the last sample
};

struct sample {
    int64_t at_ms, rates[KTOTALS], produce_us, fetch_us, missing;
};

struct ktraffic_history {
    struct kconsole *console;
    struct ktimer timer;
    struct mono seen;
    int64_t since_ms;
    LIST_HEAD(, source) sources;
    bool is_open; // The round has no sample yet.
    int64_t round_ms;
    struct ktraffic_sum sum;
    int64_t n; // samples so far
    struct sample v[SAMPLES];
};

// ---- sums

// The numbers come from the network. The bound keeps sums and products in range.
static bool have_grown(const int64_t *was, const int64_t *now, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (was[i] < 0 || now[i] < was[i] || now[i] - was[i] > INT64_C(1) << 44) {
            return false;
        }
    }
    return true;
}

static void add_latency(struct klatency *sum, const struct klatency *was,
                        const struct klatency *now)
{
    for (size_t i = 0; i < KLATENCY_BUCKETS; i++) {
        sum->buckets[i] += now->buckets[i] - was->buckets[i];
        sum->n += now->buckets[i] - was->buckets[i];
    }
}

bool ktraffic_add(struct ktraffic_sum *sum, const struct ktotals *was, const struct ktotals *now)
{
    if (was->broker_epoch != now->broker_epoch || !have_grown(&was->clock_ms, &now->clock_ms, 1) ||
        !have_grown(was->counts, now->counts, KTOTALS) ||
        !have_grown(was->produce.buckets, now->produce.buckets, KLATENCY_BUCKETS) ||
        !have_grown(was->fetch.buckets, now->fetch.buckets, KLATENCY_BUCKETS) ||
        now->clock_ms == was->clock_ms) {
        return false;
    }
    int64_t ms = now->clock_ms - was->clock_ms;
    for (int k = 0; k < KTOTALS; k++) {
        sum->rates[k] += ((now->counts[k] - was->counts[k]) * 1000 + ms / 2) / ms;
    }
    add_latency(&sum->produce, &was->produce, &now->produce);
    add_latency(&sum->fetch, &was->fetch, &now->fetch);
    return true;
}

// ---- rounds

static void close_round(struct ktraffic_history *h)
{
    if (!h->is_open) {
        return;
    }
    struct sample *to = &h->v[h->n++ % SAMPLES];
    *to = (struct sample){.at_ms = h->round_ms,
                          .produce_us = klatency_quantile_us(&h->sum.produce, 990),
                          .fetch_us = klatency_quantile_us(&h->sum.fetch, 990)};
    memcpy(to->rates, h->sum.rates, sizeof(to->rates));
    for (struct source *s = LIST_FIRST(&h->sources); s; s = LIST_NEXT(s, link)) {
        s->sampled = s->state;
        to->missing += s->state != COUNTED;
    }
    h->is_open = false;
}

static void close_if_complete(struct ktraffic_history *h)
{
    for (const struct source *s = LIST_FIRST(&h->sources); s; s = LIST_NEXT(s, link)) {
        if (s->call) {
            return;
        }
    }
    close_round(h);
}

static void take(struct source *s, struct ktotals now)
{
    if (s->has_last && have_grown(&s->last.clock_ms, &now.clock_ms, 1) &&
        now.clock_ms - s->last.clock_ms < INTERVAL_MIN_MS) {
        return;
    }
    s->state = s->has_last && ktraffic_add(&s->of->sum, &s->last, &now) ? COUNTED : NEW;
    s->last = now;
    s->has_last = true;
}

static void take_response(struct source *s, const struct describe_log_dirs_response *r)
{
    const struct describe_log_dirs_response_totals *x = r->totals_n ? r->totals : NULL;
    if (!x || x->counts_n < KTOTALS || x->produce_buckets_n != KLATENCY_BUCKETS ||
        x->fetch_buckets_n != KLATENCY_BUCKETS) {
        s->state = r->error_code ? REFUSED : UNABLE;
        return;
    }
    struct ktotals now = {.broker_epoch = x->broker_epoch, .clock_ms = x->clock_ms};
    memcpy(now.counts, x->counts, sizeof(now.counts));
    memcpy(now.produce.buckets, x->produce_buckets, sizeof(now.produce.buckets));
    memcpy(now.fetch.buckets, x->fetch_buckets, sizeof(now.fetch.buckets));
    take(s, now);
}

static void on_response(struct ktask *t)
{
    struct source *s = (struct source *)t;
    if (s->call->response) {
        take_response(s, s->call->response);
    } else {
        s->has_last = false; // The mean of a long time is not the rate of this second.
    }
    s->call = NULL;
    ktask_fini(t);
    close_if_complete(s->of);
}

// All users see the same sums, so the broker asks in its own name.
static void ask(struct source *s)
{
    struct kconsole *c = s->of->console;
    int64_t epoch = kbrokers_epoch_of(c->meta, s->id);
    if (s->state == UNABLE && s->epoch == epoch) {
        return;
    }
    s->state = SILENT;
    if (s->id == c->meta->self.id) {
        take(s, c->measure(c->owner));
    } else if (!s->call) {
        ktask_init(&s->task, c->client, NULL);
        s->task.done = on_response;
        s->task.timeout_ms = CALL_MS;
        struct describe_log_dirs_request *q = KTASK_NEW(&s->task, describe_log_dirs_request);
        q->topics = KTASK_NEW(&s->task, describe_log_dirs_request_topic); // none; null means all
        q->only_totals = true;
        s->epoch = epoch;
        s->call = ktask_send(&s->task, kto_node(s->id), KAPI_describe_log_dirs, q);
    }
}

static void add_source(struct ktraffic_history *h, int32_t id)
{
    for (const struct source *s = LIST_FIRST(&h->sources); s; s = LIST_NEXT(s, link)) {
        if (s->id == id) {
            return;
        }
    }
    struct source *s = mem_zalloc(sizeof(*s));
    s->of = h;
    s->id = id;
    LIST_INSERT_HEAD(&h->sources, s, link);
}

static void remove_source(struct source *s)
{
    LIST_REMOVE(s, link);
    ktask_fini(&s->task);
    mem_free(s);
}

// A broker that is down leads nothing, so the sums are complete without it. Only one sample lacks
// what it has done since its last reading.
static void on_down(struct source *s)
{
    if (s->has_last) {
        s->has_last = false;
        s->state = SILENT;
    } else {
        remove_source(s);
    }
}

static void begin_round(struct ktraffic_history *h)
{
    struct kconsole *c = h->console;
    const struct kmetadata *meta = c->meta;
    h->sum = (struct ktraffic_sum){0};
    h->round_ms = c->env->wall.ms;
    add_source(h, meta->self.id);
    for (int32_t i = 0; meta->brokers && i < meta->brokers->brokers_n; i++) {
        add_source(h, meta->brokers->brokers[i].id);
    }
    for (struct source *s = LIST_FIRST(&h->sources), *next; s; s = next) {
        next = LIST_NEXT(s, link);
        (s->id == meta->self.id || kbrokers_is_up(meta, s->id) ? ask : on_down)(s);
    }
    close_if_complete(h);
    kloop_after(c->loop, &h->timer, ROUND_MS);
}

static void on_timer(void *owner)
{
    struct ktraffic_history *h = owner;
    if (mono_diff_ms(h->console->env->now, h->seen) >= KHISTORY_UNSEEN_MS) {
        ktraffic_forget(h->console);
        return;
    }
    close_round(h);
    h->is_open = true;
    begin_round(h);
}

// ---- the history

void ktraffic_forget(struct kconsole *c)
{
    struct ktraffic_history *h = c->history.traffic;
    if (!h) {
        return;
    }
    for (struct source *s = LIST_FIRST(&h->sources), *next; s; s = next) {
        next = LIST_NEXT(s, link);
        remove_source(s);
    }
    kloop_cancel(c->loop, &h->timer);
    mem_free(h);
    c->history.traffic = NULL;
}

static struct ktraffic_history *history_of(struct kconsole *c)
{
    struct ktraffic_history *h = c->history.traffic;
    if (!h) {
        h = c->history.traffic = mem_zalloc(sizeof(*h));
        h->console = c;
        h->since_ms = c->env->wall.ms;
        ktimer_init(&h->timer, on_timer, h);
        begin_round(h); // It takes the first readings, and makes no sample.
    }
    h->seen = c->env->now;
    return h;
}

static void put_sample(struct json *j, const struct sample *s)
{
    json_begin_array(j, NULL);
    json_int(j, NULL, s->at_ms);
    for (int k = 0; k < KTOTALS; k++) {
        json_int(j, NULL, s->rates[k]);
    }
    json_int(j, NULL, s->produce_us);
    json_int(j, NULL, s->fetch_us);
    json_int(j, NULL, s->missing);
    json_array_end(j);
}

static void put_missing(struct json *j, const struct ktraffic_history *h)
{
    static const char *const words[] = {
        [SILENT] = "silent", [NEW] = "new", [UNABLE] = "unable", [REFUSED] = "refused"};
    json_begin_array(j, "missing");
    for (const struct source *s = LIST_FIRST(&h->sources); s; s = LIST_NEXT(s, link)) {
        if (s->sampled != COUNTED) {
            json_begin_object(j, NULL);
            json_int(j, "id", s->id);
            json_text(j, "why", slice_str(words[s->sampled]));
            json_object_end(j);
        }
    }
    json_array_end(j);
}

void kconsole_get_traffic(struct kweb_request *x)
{
    struct json *j = &x->json;
    int64_t after = kweb_number(x, "after", 0, 0, INT64_MAX);
    if (!kweb_authorize(x, KACL_DESCRIBE)) {
        return;
    }
    const struct ktraffic_history *h = history_of(x->console);
    int64_t first = h->n > SAMPLES ? h->n - SAMPLES : 0;
    json_begin_object(j, NULL);
    json_int(j, "node", x->console->meta->self.id);
    json_int(j, "since_ms", h->since_ms);
    json_int(j, "next", h->n);
    json_begin_array(j, "samples");
    for (int64_t i = after > first && after <= h->n ? after : first; i < h->n; i++) {
        put_sample(j, &h->v[i % SAMPLES]);
    }
    json_array_end(j);
    put_missing(j, h);
    json_object_end(j);
}
