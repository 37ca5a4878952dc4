// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/top.h"

#include <stdlib.h>

#include "broker/base/names.h"

enum { PERIOD_MIN_MS = 1000 }; // so that the first request of a broker's life makes no spike

struct ranked {
    struct traffic_row row;
    int64_t value;
};

bool kmanage_top_read_order(struct slice word, enum kmanage_top_order *order)
{
    static const char *const words[KMANAGE_TOP_ORDERS] = {"bytes", "in", "out", "records",
                                                          "requests"};
    for (*order = 0; *order < KMANAGE_TOP_ORDERS; ++*order) {
        if (slice_eq_str(word, words[*order])) {
            return true;
        }
    }
    return false;
}

// The bound keeps sums from overflowing, whatever a broker sends.
static int64_t rate_of(int64_t count, int32_t period_ms)
{
    double rate = (double)count * 1e6 / (period_ms > PERIOD_MIN_MS ? period_ms : PERIOD_MIN_MS);
    return rate < 0 ? 0 : rate > 1e14 ? INT64_C(100000000000000) : (int64_t)rate;
}

static struct traffic_row rates_of(struct traffic_row x, int32_t period_ms)
{
    x.bytes_in = rate_of(x.bytes_in, period_ms);
    x.records_in = rate_of(x.records_in, period_ms);
    x.bytes_out = rate_of(x.bytes_out, period_ms);
    x.requests = rate_of(x.requests, period_ms);
    return x;
}

static int by_names(const void *x, const void *y)
{
    const struct traffic_row *a = x, *b = y;
    int order = kname_compare(a->topic, b->topic);
    order = order ? order : kname_compare(a->user, b->user);
    return order ? order : kname_compare(a->client_id, b->client_id);
}

static int by_value(const void *x, const void *y)
{
    const struct ranked *a = x, *b = y;
    return a->value != b->value ? (a->value < b->value) - (a->value > b->value) : by_names(x, y);
}

static int64_t value_of(const struct traffic_row *x, enum kmanage_top_order order)
{
    const int64_t values[KMANAGE_TOP_ORDERS] = {x->bytes_in + x->bytes_out, x->bytes_in,
                                                x->bytes_out, x->records_in, x->requests};
    return values[order];
}

// Rounding leaves a rest of less than 1 for each row.
static int64_t rest_of(int64_t total, int64_t listed, size_t rows)
{
    return total - listed > (int64_t)rows ? total - listed : 0;
}

// `all` has the rows of all brokers, as struct ranked.
static struct kmanage_top_list list_of(struct kmanage_top *op, struct buf *all)
{
    struct ranked *v = (struct ranked *)(void *)all->p;
    size_t rows = all->n / sizeof(*v), n = 0;
    if (rows) {
        qsort(v, rows, sizeof(*v), by_names);
    }
    for (size_t i = 0; i < rows; i++) {
        if (n && ktraffic_row_is_same(&v[n - 1].row, &v[i].row)) {
            ktraffic_row_add(&v[n - 1].row, &v[i].row);
        } else {
            v[n++] = v[i];
        }
        v[n - 1].value = value_of(&v[n - 1].row, op->order);
    }
    if (n) {
        qsort(v, n, sizeof(*v), by_value);
    }
    struct kmanage_top_list l = {.n = n < (size_t)op->max ? (int32_t)n : op->max};
    struct traffic_row sum = {0};
    l.rows = KMANAGE_ARRAY(&op->task, struct traffic_row, l.n + 1);
    for (int32_t i = 0; i < l.n; i++) {
        l.rows[i] = v[i].row;
        ktraffic_row_add(&sum, &l.rows[i]);
    }
    l.others.bytes_in = rest_of(op->total.bytes_in, sum.bytes_in, rows);
    l.others.records_in = rest_of(op->total.records_in, sum.records_in, rows);
    l.others.bytes_out = rest_of(op->total.bytes_out, sum.bytes_out, rows);
    l.others.requests = rest_of(op->total.requests, sum.requests, rows);
    buf_fini(all);
    return l;
}

static void collect(struct buf *all, const struct traffic_row *v, int32_t n, int32_t period_ms)
{
    for (int32_t i = 0; i < n; i++) {
        buf_put(all, &(struct ranked){.row = rates_of(v[i], period_ms)}, sizeof(struct ranked));
    }
}

static void merge(struct ktask *t)
{
    struct kmanage_top *op = (struct kmanage_top *)t;
    if (!kmanage_pass(t, &op->census.task.failure)) {
        return;
    }
    struct buf topics = {0}, clients = {0};
    for (int32_t i = 0; i < op->census.responses_n; i++) {
        const struct describe_traffic_response *a = op->census.responses[i];
        struct traffic_row total = rates_of(a->total, a->period_ms);
        ktraffic_row_add(&op->total, &total);
        collect(&topics, a->topics, a->topics_n, a->period_ms);
        collect(&clients, a->clients, a->clients_n, a->period_ms);
    }
    op->topics = list_of(op, &topics);
    op->topics.others.requests = -1;
    op->clients = list_of(op, &clients);
}

void kmanage_top_begin(struct kmanage_top *op)
{
    op->census.key = KAPI_describe_traffic;
    op->census.request = &op->request;
    ktask_init_child(&op->census.task, &op->task);
    kmanage_census_begin(&op->census);
    ktask_then(&op->task, merge);
}

// ---- JSON

// It ends the object.
static void put_rates(struct json *j, const struct traffic_row *x)
{
    json_double(j, "bytes_in", (double)x->bytes_in / 1000);
    json_double(j, "records_in", (double)x->records_in / 1000);
    json_double(j, "bytes_out", (double)x->bytes_out / 1000);
    if (x->requests < 0) {
        json_put_null(j, "requests");
    } else {
        json_double(j, "requests", (double)x->requests / 1000);
    }
    json_object_end(j);
}

void kmanage_top_json(struct json *j, const struct kmanage_top *op)
{
    json_begin_object(j, NULL);
    json_begin_object(j, "total");
    put_rates(j, &op->total);
    json_begin_array(j, "topics");
    for (int32_t i = 0; i < op->topics.n; i++) {
        json_begin_object(j, NULL);
        json_text(j, "topic", op->topics.rows[i].topic);
        put_rates(j, &op->topics.rows[i]);
    }
    json_array_end(j);
    json_begin_object(j, "other_topics");
    put_rates(j, &op->topics.others);
    json_begin_array(j, "clients");
    for (int32_t i = 0; i < op->clients.n; i++) {
        json_begin_object(j, NULL);
        json_text(j, "user", op->clients.rows[i].user);
        json_text(j, "client_id", op->clients.rows[i].client_id);
        put_rates(j, &op->clients.rows[i]);
    }
    json_array_end(j);
    json_begin_object(j, "other_clients");
    put_rates(j, &op->clients.others);
    json_ints(j, "silent_brokers", op->census.silent, (size_t)op->census.silent_n);
    json_object_end(j);
}
