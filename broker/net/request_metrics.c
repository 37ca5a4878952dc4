// SPDX-License-Identifier: Apache-2.0
#include "broker/net/net.h"

static struct krequest_metrics *metrics_of(const struct krequest *r)
{
    struct krequest_metrics **m = &r->net->metrics[r->route - r->net->routes];
    if (!*m) {
        *m = mem_zalloc(sizeof(**m));
    }
    return *m;
}

void krequest_count_time(const struct krequest *r)
{
    if (r->net->metrics) {
        histogram_add(&metrics_of(r)->times, (r->net->env->now.ns - r->received.ns) / 1000);
    }
}

static void count_errors(struct krequest_metrics *m, const struct kmsg_struct *type,
                         int16_t version, const uint8_t *msg)
{
    for (const struct kmsg_field *f = type->fields(); f->name; f++) {
        if (version < f->from || version > f->to) {
            continue;
        }
        if (f->kind == KMSG_I16 && strstr(f->name, "error_code")) {
            int16_t error;
            memcpy(&error, msg + f->at, sizeof(error));
            m->errors[error > 0 && error < KMETRICS_ERRORS ? error : 0] += error != KERR_NONE;
        } else if (f->kind == KMSG_STRUCT && f->many) {
            const uint8_t *items;
            int32_t n;
            memcpy(&items, msg + f->at, sizeof(items));
            memcpy(&n, msg + f->at + sizeof(items), sizeof(n));
            for (int32_t i = 0; i < n; i++) {
                count_errors(m, f->type, version, items + (size_t)i * f->type->size);
            }
        }
    }
}

void krequest_count_errors(const struct krequest *r, const void *response)
{
    if (r->net->metrics) {
        struct kmsg_form form = kapi_response_form(r->api, r->is_unsupported ? 0 : r->head.version);
        count_errors(metrics_of(r), form.type, form.version, response);
    }
}
