// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/console/activity.h"

#include "broker/operate/console/parts.h"
#include "broker/operate/manage/events.h"
#include "broker/operate/manage/top.h"

enum { EVENTS = 200, EVENTS_MAX = 2000, ROWS = 20, ROWS_MAX = 1000 };

// Null if it is empty or not given.
static struct slice optional(struct kweb_request *x, const char *name)
{
    return kweb_text(x, name).n ? kweb_name(x, name) : SLICE_NULL;
}

static void put_events(struct ktask *t)
{
    const struct kmanage_events *op = kweb_result(t);
    if (op) {
        kmanage_events_json(kweb_json(t), op);
    }
}

void kconsole_get_events(struct kweb_request *x)
{
    struct kmanage_events *op = KMANAGE_ARRAY(&x->task, struct kmanage_events, 1);
    struct slice *kind = KMANAGE_ARRAY(&x->task, struct slice, 1);
    *kind = optional(x, "kind");
    op->filter = (struct list_events_request){
        .max_events = (int32_t)kweb_number(x, "max", EVENTS, 1, EVENTS_MAX),
        .until_ms = kweb_number(x, "until_ms", -1, 0, INT64_MAX),
        .kinds = kind,
        .kinds_n = kind->n > 0,
        .principal = kmanage_events_principal(&x->task.mem, optional(x, "principal")),
        .object_type = optional(x, "object_type"),
        .object = optional(x, "object"),
        .search = optional(x, "search")};
    op->census.backoffs = &x->console->backoffs;
    if (kweb_start(x, &op->task, put_events)) {
        kmanage_events_begin(op);
    }
}

static void put_top(struct ktask *t)
{
    const struct kmanage_top *op = kweb_result(t);
    if (op) {
        kmanage_top_json(kweb_json(t), op);
    }
}

void kconsole_get_top(struct kweb_request *x)
{
    struct kmanage_top *op = KMANAGE_ARRAY(&x->task, struct kmanage_top, 1);
    struct slice order = optional(x, "sort");
    op->request.topic = optional(x, "topic");
    op->max = (int32_t)kweb_number(x, "max", ROWS, 1, ROWS_MAX);
    if (order.p && !kmanage_top_read_order(order, &op->order)) {
        ktask_fail(&x->task, KERR_INVALID_REQUEST,
                   "sort must be bytes, in, out, records or requests");
    }
    op->census.backoffs = &x->console->backoffs;
    if (kweb_start(x, &op->task, put_top)) {
        kmanage_top_begin(op);
    }
}
