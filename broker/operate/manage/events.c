// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/events.h"

#include <inttypes.h>
#include <stdlib.h>

#include "broker/outbound/client/client.h"

// The newest comes first.
static int compare(const void *x, const void *y)
{
    const struct timeline_event *const *a = x, *const *b = y;
    return ktimeline_compare(*b, *a);
}

static void merge(struct ktask *t)
{
    struct kmanage_events *op = (struct kmanage_events *)t;
    if (!kmanage_pass(t, &op->census.task.failure)) {
        return;
    }
    size_t total = 0;
    for (int32_t i = 0; i < op->census.responses_n; i++) {
        total += (size_t)((const struct list_events_response *)op->census.responses[i])->events_n;
    }
    const struct timeline_event **v = KMANAGE_ARRAY(t, const struct timeline_event *, total + 1);
    size_t n = 0;
    for (int32_t i = 0; i < op->census.responses_n; i++) {
        const struct list_events_response *a = op->census.responses[i];
        for (int32_t k = 0; k < a->events_n; k++) {
            v[n++] = &a->events[k];
        }
        op->has_more |= a->has_more;
    }
    qsort((void *)v, total, sizeof(*v), compare);
    n = 0;
    for (size_t i = 0; i < total; i++) {
        if (n == 0 || ktimeline_compare(v[n - 1], v[i]) != 0) {
            v[n++] = v[i];
        }
    }
    op->has_more |= n > (size_t)op->filter.max_events;
    n = ktimeline_cut(v, n, (size_t)op->filter.max_events, kclient_loop(t->client)->env->wall);
    op->events = KMANAGE_ARRAY(t, const struct timeline_event *, n + 1);
    while (n) {
        op->events[op->events_n++] = v[--n];
    }
}

void kmanage_events_begin(struct kmanage_events *op)
{
    must(op->filter.max_events >= 0);
    op->census.key = KAPI_list_events;
    op->census.request = &op->filter;
    ktask_init_child(&op->census.task, &op->task);
    kmanage_census_begin(&op->census);
    ktask_then(&op->task, merge);
}

struct slice kmanage_events_principal(struct arena *mem, struct slice name)
{
    return !name.n || memchr(name.p, ':', name.n)
               ? name
               : slice_str(arena_fmt(mem, "User:%.*s", SLICE_ARG(name)));
}

void kmanage_event_json(struct json *j, const struct timeline_event *e)
{
    json_begin_object(j, NULL);
    json_int(j, "time_ms", e->time_ms);
    json_int(j, "broker", e->broker_id);
    json_text(j, "category", e->category);
    json_text(j, "kind", e->kind);
    json_text_or_null(j, "principal", e->principal);
    json_text_or_null(j, "address", e->address);
    json_text_or_null(j, "object_type", e->object_type);
    json_text_or_null(j, "object", e->object);
    json_text_or_null(j, "old", e->old_value);
    json_text_or_null(j, "new", e->new_value);
    json_text(j, "text", e->text);
    json_fmt(j, "id", "%016" PRIx64 "-%" PRId64, (uint64_t)e->process, e->sequence);
    json_object_end(j);
}

void kmanage_events_json(struct json *j, const struct kmanage_events *op)
{
    json_begin_object(j, NULL);
    json_begin_array(j, "events");
    for (int32_t i = 0; i < op->events_n; i++) {
        kmanage_event_json(j, op->events[i]);
    }
    json_array_end(j);
    json_bool(j, "more", op->has_more);
    json_ints(j, "silent_brokers", op->census.silent, (size_t)op->census.silent_n);
    json_object_end(j);
}
