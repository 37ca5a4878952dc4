// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/net/split.h"

#include "base/mem.h"
#include "broker/base/loop.h"
#include "broker/inbound/net/net.h"

struct ksplit *ksplit_new(struct krequest *r)
{
    const char *name = r->route->split_request_list;
    const struct kmsg_field *list = name ? kmsg_field(r->api->request, name) : NULL;
    if (!list || kmsg_array(r->msg, list)->n < 2) {
        return NULL;
    }
    struct ksplit *s = mem_alloc(sizeof(*s));
    *s = (struct ksplit){.request_list = list,
                         .response_list =
                             kmsg_field(r->api->response, r->route->split_response_list),
                         .rest = kmsg_array(r->msg, list)->v,
                         .rest_n = kmsg_array(r->msg, list)->n,
                         .mem = r->mem};
    r->mem = (struct arena){0};
    return s;
}

void ksplit_free(struct krequest *r)
{
    struct ksplit *s = r->split;
    if (s) {
        r->net->loop->budget.responses -= s->on_budget;
        buf_fini(&s->elements);
        arena_fini(&s->mem);
        mem_free(s);
        r->split = NULL;
    }
}

void ksplit_begin_part(struct krequest *r)
{
    struct ksplit *s = r->split;
    struct kmsg_array *list = kmsg_array(r->msg, s->request_list);
    arena_reset(&r->mem);
    list->v = s->rest;
    list->n = 1;
    s->rest += kmsg_element_size(s->request_list);
    s->rest_n--;
}

enum ksplit_result ksplit_end_part(struct krequest *r, void *response)
{
    struct ksplit *s = r->split;
    struct kmsg_array *list = kmsg_array(response, s->response_list);
    if (!kmsg_encode_elements(&s->elements, kapi_response_form(r->api, r->head.version), response,
                              KLIMIT_RESPONSE_BYTES, s->response_list)) {
        return KSPLIT_TOO_LARGE;
    }
    s->elements_n += list->n;
    r->net->loop->budget.responses += s->elements.n - s->on_budget;
    s->on_budget = s->elements.n;
    if (s->rest_n) {
        return KSPLIT_MORE;
    }
    list->v = NULL;
    list->n = s->elements_n;
    return KSPLIT_COMPLETE;
}
