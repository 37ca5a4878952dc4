// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/net/memory.h"

#include "broker/inbound/net/net.h"

enum { CHECK_MS = 1000 };

void kmemory_init(struct knet *net)
{
    size_t limit = net->loop->budget.memory_limit = net->set->memory_limit;
    size_t requests = kbudget_share(limit, KLIMIT_REQUESTS_BYTES);
    if (requests < KLIMIT_REQUESTS_BYTES && !net->set->is_quorum) {
        log_info(&net->env->log,
                 "the control group allows %zu MB of memory, so requests and responses may hold "
                 "%zu MB each (%s)",
                 limit >> 20, requests >> 20, KLIMIT_NAME(FULL_MEMORY_MB));
    }
}

// ---- requests

void kmemory_hold(struct krequest *r, size_t bytes)
{
    r->held += bytes;
    r->conn->held += bytes;
    r->net->loop->budget.requests += bytes;
}

void kmemory_release(struct krequest *r)
{
    r->net->loop->budget.requests -= r->held;
    r->net->loop->budget.responses -= r->response_held;
    r->held = r->response_held = 0;
}

// ---- responses

void kmemory_admit_response(const struct krequest *r, size_t bytes)
{
    if (bytes > KBUDGET_SMALL &&
        r->net->loop->budget.responses > kbudget_responses_max(&r->net->loop->budget) &&
        !krequest_is_follower_fetch(r)) {
        kconn_refuse(r->conn, "there is no memory for the response to its request %s (%s)",
                     r->api->name, KLIMIT_NAME(RESPONSES_BYTES));
    }
}

void kmemory_hold_response(struct krequest *r)
{
    size_t in_memory = r->out.n, in_files = 0;
    for (int32_t i = 0; i < r->records.ranges_n; i++) {
        const struct plog_range *range = &r->records.ranges[i];
        *(range->file ? &in_files : &in_memory) += range->n;
    }
    kmemory_admit_response(r, in_memory);
    r->response_held = in_memory + (kconn_sends_files(r->conn) ? 0 : in_files);
    r->net->loop->budget.responses += r->response_held;
}

void kmemory_on_sent(struct kconn *c, size_t bytes)
{
    struct kunsent *u = &c->on_budget;
    size_t all = u->bytes + bytes < c->unsent ? u->bytes + bytes : c->unsent;
    u->since = u->bytes ? u->since : c->net->env->now;
    c->net->loop->budget.responses += all - u->bytes;
    u->bytes = all;
}

// ---- while memory is short

// Records that wait for the disk or for followers are not the client's fault.
static bool hoards_requests(const struct kconn *c)
{
    const struct krequest *r = TAILQ_FIRST(&c->queue);
    return c->held > KBUDGET_SMALL &&
           mono_diff_ms(c->net->env->now, r->received) >= KLIMIT_HOLD_MS &&
           !(r->head.key == KAPI_produce && r->state == KREQUEST_BEGUN);
}

static void close_if_hoarding(struct kconn *c)
{
    const struct kbudget *budget = &c->net->loop->budget;
    if (budget->requests_full && hoards_requests(c)) {
        kconn_refuse(c, "its large requests have waited long, and memory is short (%s)",
                     KLIMIT_NAME(REQUESTS_BYTES));
    } else if (kbudget_responses_are_short(budget) && c->on_budget.bytes > KBUDGET_SMALL &&
               mono_diff_ms(c->net->env->now, c->on_budget.since) >= KLIMIT_HOLD_MS) {
        kconn_refuse(c, "it does not read its responses, and memory is short (%s)",
                     KLIMIT_NAME(RESPONSES_BYTES));
    }
}

static void on_timer(void *net)
{
    knet_for_each_conn(net, close_if_hoarding);
}

void kmemory_check(struct knet *net)
{
    struct kbudget *budget = &net->loop->budget;
    bool full = budget->requests > kbudget_share(budget->memory_limit, KLIMIT_REQUESTS_BYTES);
    if (full != budget->requests_full) {
        budget->requests_full = full;
        kreceiver_serve_waiting(net);
        knet_for_each_conn(net, kconn_update_pause);
    }
    if ((full || kbudget_responses_are_short(budget)) && !net->memory_timer.place) {
        ktimer_init(&net->memory_timer, on_timer, net);
        kloop_after(net->loop, &net->memory_timer, CHECK_MS);
    }
}
