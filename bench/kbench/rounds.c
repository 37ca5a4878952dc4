// SPDX-License-Identifier: Apache-2.0
#include "rounds.h"

#include <unistd.h>

#include "base/mem.h"
#include "fatal.h"
#include "report.h"
#include "request.h"

enum { RESPONSE_MEMORY_MAX = 16 << 20, RETRY_US = 10000 };

void rounds_init(struct rounds *r, const struct options *o)
{
    r->links = mem_zalloc((size_t)o->connections * sizeof(*r->links));
    r->waits = mem_zalloc((size_t)o->connections * sizeof(*r->waits));
    for (; r->links_n < o->connections; r->links_n++) {
        link_dial(&r->links[r->links_n], o->ports.v[0], o->tls);
    }
}

void rounds_fini(struct rounds *r)
{
    for (int i = 0; i < r->links_n; i++) {
        link_fini(&r->links[i]);
    }
    mem_free(r->links);
    mem_free(r->waits);
    arena_fini(&r->scratch);
    buf_fini(&r->out);
}

static void send_on(struct rounds *r, struct link *l, enum kapi_key key, int16_t version,
                    const void *request)
{
    buf_clear(&r->out);
    request_encode(&r->out, key, version, request);
    link_send(l, buf_slice(&r->out));
}

static void await_on(struct rounds *r, struct link *l, enum kapi_key key, int16_t version,
                     void *response)
{
    struct kin in = kin_of(link_await(l));
    kin_take(&in, 4 + 4 + 1); // length, correlation id, no tagged fields
    arena_reset(&r->scratch);
    kmsg_decode(&in, kapi_response_form(kapi_find(key), version), RESPONSE_MEMORY_MAX, &r->scratch,
                response);
    if (in.err) {
        fatal("a response to the request %d is malformed", key);
    }
}

void rounds_send(struct rounds *r, int member, const void *request)
{
    send_on(r, &r->links[member], r->key, r->version, request);
    r->waits[member] = true;
}

void rounds_await(struct rounds *r, int member, void *response)
{
    await_on(r, &r->links[member], r->key, r->version, response);
    r->waits[member] = false;
}

void rounds_call(struct rounds *r, enum kapi_key key, int16_t version, const void *request,
                 void *response)
{
    send_on(r, r->links, key, version, request);
    await_on(r, r->links, key, version, response);
}

bool rounds_is_accepted(struct rounds *r, int16_t error, const char *request)
{
    if (error == KERR_COORDINATOR_LOAD_IN_PROGRESS || error == KERR_NOT_COORDINATOR ||
        error == KERR_COORDINATOR_NOT_AVAILABLE) {
        r->was_refused = true;
        return false;
    }
    fatal_if_refused(error, request);
    return true;
}

void rounds_run(struct rounds *r, int first)
{
    for (int i = first; i < r->n; i++) {
        r->send(r, i);
    }
    for (bool waits = true; waits;) {
        waits = false;
        for (int i = first; i < r->n; i++) {
            if (r->waits[i]) {
                r->receive(r, i);
                waits |= r->waits[i];
            }
        }
    }
    if (r->was_refused) {
        r->was_refused = false;
        usleep(RETRY_US);
    }
}

void rounds_grow_to(struct rounds *r, int n)
{
    int64_t deadline_ns = report_now_ns() + (int64_t)LINK_PATIENCE_MS * 1000000;
    int first = r->n;
    r->n = n;
    for (rounds_run(r, first); !r->has_settled(r); rounds_run(r, 0)) {
        if (report_now_ns() > deadline_ns) {
            fatal("the group does not settle in %d s", LINK_PATIENCE_MS / 1000);
        }
    }
}
