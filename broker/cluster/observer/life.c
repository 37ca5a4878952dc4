// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster/observer/life.h"

#include "base/must.h"
#include "broker/wire/api.h"

enum {
    RETRY_MS = 250,  // the controller logs each registration that it refuses
    HURRIED_MS = 50, // between heartbeats while a start or a stop waits for the controller
};

static void move(struct klife *l, enum klife_state to)
{
    must(to == l->state + 1 || to == KLIFE_ENDED);
    l->state = to;
}

static void fail(struct klife *l, enum klife_failure why, struct klife_out *out)
{
    move(l, KLIFE_ENDED);
    out->failure = why;
}

static bool is_starting(const struct klife *l)
{
    return l->state >= KLIFE_READING && l->state <= KLIFE_LOADING;
}

static bool sends(const struct klife *l)
{
    return l->state >= KLIFE_REGISTERING && l->state < KLIFE_ENDED && !l->has_resigned &&
           !l->in_flight;
}

static void hurry(struct klife *l, struct mono now)
{
    l->due = now;
    l->has_news = true;
}

// ---- the log

static void judge_cluster(struct klife *l, const struct klife_event *ev, struct klife_out *out)
{
    l->deadline = mono_add_ms(ev->now, l->patience_ms); // a long log is no reason to give up
    if (!ev->view.is_current) {
        return;
    }
    // An epoch is an offset of the log. The end alone shows little, because an idle log grows.
    int64_t newest = ev->view.is_registered ? ev->view.epoch : ev->view.end - 1;
    if (l->has_logs && !ev->view.is_known) {
        fail(l, KLIFE_STRANGER, out);
    } else if (l->previous_epoch > newest) {
        fail(l, KLIFE_BEHIND, out);
    } else if (l->has_logs && ev->view.is_replaced) {
        fail(l, KLIFE_REPLACED, out);
    } else if (!ev->view.is_usable) {
        fail(l, KLIFE_UNUSABLE, out);
    } else {
        move(l, KLIFE_REGISTERING);
        hurry(l, ev->now);
    }
}

static void on_read(struct klife *l, const struct klife_event *ev, struct klife_out *out)
{
    const struct klife_view *v = &ev->view;
    if (l->state == KLIFE_READING) {
        judge_cluster(l, ev, out);
        return;
    }
    if (l->state < KLIFE_LOADING || !v->is_current || (l->state == KLIFE_LOADING && !v->is_own)) {
        return;
    }
    if (!v->is_own) {
        fail(l, KLIFE_OUSTED, out);
        return;
    }
    out->publishes = true;
    out->was_fenced = l->state == KLIFE_SERVING && v->is_fenced && !l->is_fenced && !l->resigns;
    l->is_fenced = v->is_fenced;
    if (l->state == KLIFE_LOADING) {
        move(l, KLIFE_RECOVERING);
        out->is_loaded = true;
    } else if (l->state == KLIFE_UNFENCING && !v->is_fenced) {
        move(l, KLIFE_SERVING);
        out->is_ready = true;
    } else if (out->was_fenced) {
        hurry(l, ev->now);
    }
}

// ---- requests

static void send(struct klife *l, struct klife_out *out)
{
    l->in_flight = true;
    l->has_news = false;
    out->registers = l->state == KLIFE_REGISTERING;
    out->beats = !out->registers;
    out->wants_fence = l->state < KLIFE_UNFENCING;
    out->wants_shutdown = l->resigns;
}

static void finish_resigning(struct klife *l, struct klife_out *out)
{
    l->has_resigned = out->may_stop = true; // a later heartbeat would delay the next registration
}

// The others pass: a former process still has its session, the leader changes, or an ACL is late.
static bool is_final(int16_t error)
{
    return error == KERR_UNSUPPORTED_VERSION || error == KERR_INCONSISTENT_CLUSTER_ID ||
           error == KERR_INVALID_REGISTRATION || error == KERR_BROKER_ID_NOT_REGISTERED;
}

static void on_registered(struct klife *l, const struct klife_event *ev, struct klife_out *out)
{
    l->error = ev->answer.error;
    if (!l->error) {
        move(l, KLIFE_LOADING);
        l->epoch = ev->answer.epoch;
        l->due = ev->now;
    } else if (is_final(l->error)) {
        fail(l, KLIFE_REFUSED, out);
    } else {
        l->due = mono_add_ms(ev->now, RETRY_MS);
    }
}

static void on_beaten(struct klife *l, const struct klife_event *ev, struct klife_out *out)
{
    int16_t error = ev->answer.error;
    if (error == KERR_STALE_BROKER_EPOCH || error == KERR_BROKER_ID_NOT_REGISTERED) {
        fail(l, KLIFE_OUSTED, out);
    } else if (!error && l->resigns && ev->answer.should_shut_down) {
        finish_resigning(l, out);
    } else {
        bool is_awaited = l->resigns || l->state == KLIFE_UNFENCING;
        int64_t ms = error ? RETRY_MS : l->has_news ? 0 : is_awaited ? HURRIED_MS : INT64_MAX;
        l->due = mono_add_ms(ev->now, ms < l->heartbeat_ms ? ms : l->heartbeat_ms);
    }
}

static void on_resign(struct klife *l, struct mono now, struct klife_out *out)
{
    l->resigns = true;
    if (l->state < KLIFE_UNFENCING || l->has_resigned) { // it is fenced, and leads nothing
        finish_resigning(l, out);
    } else {
        hurry(l, now);
    }
}

// ---- the interface

void klife_step(struct klife *l, const struct klife_event *ev, struct klife_out *out)
{
    *out = (struct klife_out){0};
    if (l->state == KLIFE_ENDED) {
        out->may_stop = ev->type == KLIFE_RESIGN;
        return;
    }
    switch (ev->type) {
    case KLIFE_JOIN:
        move(l, KLIFE_READING);
        l->previous_epoch = ev->join.previous_epoch;
        l->has_logs = ev->join.has_logs;
        l->deadline = mono_add_ms(ev->now, l->patience_ms);
        break;
    case KLIFE_READ:
        on_read(l, ev, out);
        break;
    case KLIFE_MAY_SEND:
        if (klife_wants_to_send(l, ev->now)) {
            send(l, out);
        }
        break;
    case KLIFE_ANSWER:
        must(l->in_flight);
        l->in_flight = false;
        (l->state == KLIFE_REGISTERING ? on_registered : on_beaten)(l, ev, out);
        break;
    case KLIFE_NEWS:
        hurry(l, ev->now);
        break;
    case KLIFE_RECOVERED:
        if (l->state == KLIFE_RECOVERING) {
            move(l, KLIFE_UNFENCING);
            hurry(l, ev->now);
        }
        break;
    case KLIFE_RESIGN:
        on_resign(l, ev->now, out);
        break;
    case KLIFE_TICK:
        if (is_starting(l) && ev->now.ns >= l->deadline.ns) {
            fail(l, KLIFE_TIMED_OUT, out);
        }
        break;
    case KLIFE_END:
        move(l, KLIFE_ENDED);
        break;
    }
}

bool klife_wants_to_send(const struct klife *l, struct mono now)
{
    return sends(l) && now.ns >= l->due.ns;
}

bool klife_next(const struct klife *l, struct mono now, struct mono *at)
{
    bool waits = sends(l) && l->due.ns > now.ns;
    *at = waits && (!is_starting(l) || l->due.ns < l->deadline.ns) ? l->due : l->deadline;
    return waits || is_starting(l);
}
