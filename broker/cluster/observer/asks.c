// SPDX-License-Identifier: Apache-2.0
//
// KCLUSTER_ASK. One request is in flight, so the controller sees them in order. As in Kafka, a
// request whose response is lost is sent again, and may then find its own effect.
//
// A response does not tell the offset of its records. But they are committed before it is sent, so
// they lie below the high watermark that the next Fetch reports.
#include "broker/cluster/observer/parts.h"

static void move(struct kerrand *e, struct kerrands *to)
{
    if (e->list) {
        TAILQ_REMOVE(e->list, e, link);
    }
    e->list = to;
    if (to) {
        TAILQ_INSERT_TAIL(to, e, link);
    }
}

static void move_all(struct kerrands *from, struct kerrands *to)
{
    while (!TAILQ_EMPTY(from)) {
        move(TAILQ_FIRST(from), to);
    }
}

static void finish(struct kerrand *e)
{
    move(e, NULL);
    kloop_cancel(&e->ob->loop, &e->deadline);
    kobserver_post(e->ob,
                   e->result ? e->result : kobserver_result(e->change, KERR_REQUEST_TIMED_OUT));
    kerrand_free(&e);
}

static void on_deadline(void *errand)
{
    struct kerrand *e = errand;
    struct kasks *a = &e->ob->asks;
    bool is_in_flight = e->list == &a->sent;
    finish(e);
    if (is_in_flight) {
        kpeer_lose(&a->link.peer);
    }
}

void kasks_take(struct kobserver *ob, struct kerrand *e)
{
    e->ob = ob;
    move(e, &ob->asks.queued);
    ktimer_init(&e->deadline, on_deadline, e);
    kloop_after(&ob->loop, &e->deadline, e->change->ask.timeout_ms);
}

static void on_lost(struct kpeer *peer)
{
    struct kuplink *l = (struct kuplink *)peer;
    struct kasks *a = &l->ob->asks;
    move_all(&a->queued, &a->sent);
    move_all(&a->sent, &a->queued);
    move_all(&a->measured, &a->answered);
}

static bool retry(struct kuplink *l)
{
    on_lost(&l->peer);
    kpeer_pause(&l->peer, KOBSERVER_RETRY_MS);
    return true;
}

static bool on_end(struct kpeer *peer, int16_t key, const void *response)
{
    must(key == KAPI_fetch);
    struct kuplink *l = (struct kuplink *)peer;
    int64_t end = kmeta_fetcher_end_of(response);
    struct kasks *a = &l->ob->asks;
    if (end < 0) {
        return retry(l);
    }
    for (struct kerrand *e; (e = TAILQ_FIRST(&a->measured));) {
        e->awaited = end;
        move(e, &a->waiting);
    }
    return true;
}

// A request other than an Envelope may have its errors anywhere, and they are the caller's matter.
static bool on_bytes(struct kpeer *peer, struct slice frame)
{
    struct kuplink *l = (struct kuplink *)peer;
    struct kasks *a = &l->ob->asks;
    struct kerrand *e = TAILQ_FIRST(&a->sent);
    struct kmsg_form form =
        kapi_response_form(kapi_find(e->change->ask.key), e->change->ask.version);
    if (form.flexible && (!frame.n || frame.p[0])) { // the header has no tagged fields
        return false;
    }
    struct slice body = slice_skip(frame, form.flexible);
    if (e->change->ask.key == KAPI_envelope) {
        struct arena mem = {0};
        struct envelope_response envelope;
        struct kin in = kin_of(body);
        kmsg_decode(&in, form, 0, &mem, &envelope);
        arena_fini(&mem);
        if (in.err || envelope.error_code == KERR_NOT_CONTROLLER) {
            return !in.err && retry(l);
        }
    }
    e->result = kobserver_result(e->change, KERR_NONE);
    e->result->response = arena_copy(&e->result->mem, body);
    if (e->change->ask.awaits_metadata) {
        move(e, &a->answered);
    } else {
        finish(e);
    }
    return true;
}

void kasks_run(struct kobserver *ob)
{
    struct kasks *a = &ob->asks;
    struct kerrand *e;
    while ((e = TAILQ_FIRST(&a->waiting)) && e->awaited <= ob->membership.shown) {
        finish(e);
    }
    kuplink_leave_other(&a->link, &ob->scout.leader);
    e = TAILQ_FIRST(&a->queued);
    if ((!e && TAILQ_EMPTY(&a->answered)) || !kuplink_reach(&a->link, &ob->scout.leader)) {
        return;
    }
    if (!TAILQ_EMPTY(&a->answered)) {
        move_all(&a->answered, &a->measured);
        kmeta_fetcher_ask_end(ob, &a->link);
    } else {
        const struct kcluster_change *c = e->change;
        move(e, &a->sent);
        struct buf frame = {0};
        kpeer_encode_header(&a->link.peer, &frame, c->ask.key, c->ask.version);
        buf_put_slice(&frame, c->ask.request);
        kpeer_expect(&a->link.peer, c->ask.timeout_ms);
        kpeer_send(&a->link.peer, &frame);
    }
}

void kasks_init(struct kobserver *ob)
{
    struct kasks *a = &ob->asks;
    kuplink_init(&a->link, ob);
    a->link.peer.on_response = on_end;
    a->link.peer.on_frame = on_bytes;
    a->link.peer.on_lost = on_lost;
    TAILQ_INIT(&a->queued);
    TAILQ_INIT(&a->sent);
    TAILQ_INIT(&a->answered);
    TAILQ_INIT(&a->measured);
    TAILQ_INIT(&a->waiting);
}

void kasks_fini(struct kobserver *ob)
{
    struct kasks *a = &ob->asks;
    struct kerrands *lists[] = {&a->queued, &a->sent, &a->answered, &a->measured, &a->waiting};
    for (size_t i = 0; i < sizeof(lists) / sizeof(*lists); i++) {
        while (!TAILQ_EMPTY(lists[i])) {
            finish(TAILQ_FIRST(lists[i]));
        }
    }
    kpeer_fini(&a->link.peer);
}
