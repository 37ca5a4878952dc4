// SPDX-License-Identifier: Apache-2.0
#include "broker/server/budget.h"

#include "broker/server/server.h"

enum { CHECK_MS = 1000 };

// ---- requests

void kbudget_hold(struct kbroker *b, struct krequest *r, size_t bytes)
{
    r->held += bytes;
    r->conn->held += bytes;
    b->loop.budget.requests += bytes;
}

void kbudget_release(struct kbroker *b, const struct krequest *r)
{
    b->loop.budget.requests -= r->held;
    b->loop.budget.responses -= r->response_held;
}

// ---- responses

void kbudget_admit_response(struct kbroker *b, const struct krequest *r, size_t bytes)
{
    if (bytes > KBUDGET_SMALL && b->loop.budget.responses > KLIMIT_RESPONSES_BYTES &&
        !krequest_is_follower_fetch(r)) {
        kconn_refuse(b, r->conn, "there is no memory for the response to its request %s (%s)",
                     r->api->name, KLIMIT_NAME(RESPONSES_BYTES));
    }
}

void kbudget_hold_response(struct kbroker *b, struct krequest *r)
{
    r->response_held = r->out.n;
    for (int32_t i = 0; i < r->files_n && !kconn_sends_files(b, r->conn); i++) {
        r->response_held += r->files[i].n;
    }
    b->loop.budget.responses += r->response_held;
}

void kbudget_on_sent(struct kbroker *b, struct kconn *c, size_t bytes)
{
    struct kunsent *u = &c->on_budget;
    size_t all = u->bytes + bytes < c->unsent ? u->bytes + bytes : c->unsent;
    u->since = u->bytes ? u->since : b->env->now;
    b->loop.budget.responses += all - u->bytes;
    u->bytes = all;
}

// ---- while memory is short

// Records that wait for the disk or for followers are not the client's fault.
static bool hoards_requests(const struct kbroker *b, const struct kconn *c)
{
    const struct krequest *r = TAILQ_FIRST(&c->queue);
    return c->held > KBUDGET_SMALL && mono_diff_ms(b->env->now, r->came) >= KLIMIT_HOLD_MS &&
           !(r->head.key == KAPI_produce && r->state == KREQUEST_BEGUN);
}

static bool hoards_responses(const struct kbroker *b, const struct kconn *c)
{
    return c->on_budget.bytes > KBUDGET_SMALL &&
           mono_diff_ms(b->env->now, c->on_budget.since) >= KLIMIT_HOLD_MS;
}

static void on_timer(void *owner)
{
    struct kbroker *b = owner;
    const struct kbudget *budget = &b->loop.budget;
    for (size_t i = 0; i < b->conns.at_cap; i++) {
        struct kconn *c = b->conns.at[i];
        if (c && budget->requests_full && hoards_requests(b, c)) {
            kconn_refuse(b, c, "its large requests have waited long, and memory is short (%s)",
                         KLIMIT_NAME(REQUESTS_BYTES));
        } else if (c && kbudget_responses_are_short(budget) && hoards_responses(b, c)) {
            kconn_refuse(b, c, "it does not read its responses, and memory is short (%s)",
                         KLIMIT_NAME(RESPONSES_BYTES));
        }
    }
}

void kbudget_check(struct kbroker *b)
{
    struct kbudget *budget = &b->loop.budget;
    bool full = budget->requests > KLIMIT_REQUESTS_BYTES;
    if (full != budget->requests_full) {
        budget->requests_full = full;
        kintake_serve_waiting(b);
        kconns_resume(b);
    }
    if ((full || kbudget_responses_are_short(budget)) && !b->conns.memory_timer.place) {
        ktimer_init(&b->conns.memory_timer, on_timer, b);
        kloop_after(&b->loop, &b->conns.memory_timer, CHECK_MS);
    }
}
