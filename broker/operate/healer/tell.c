// SPDX-License-Identifier: Apache-2.0
//
// Tells the operator what self-healing does, would do, or cannot do. Each batch of moves is an
// event. Advice and waits are events when they change, and findings while they last.
#include "broker/base/text.h"
#include "broker/operate/healer/round.h"

enum { EXAMPLES_MAX = 4 };

const char *khealer_fmt_brokers(struct arena *mem, const struct kheal_cluster *c,
                                const int32_t *brokers, int32_t n)
{
    struct buf text = {0};
    for (int32_t k = 0; k < n; k++) {
        buf_fmt(&text, "%s%d", k ? "," : "", c->brokers[brokers[k]].id);
    }
    const char *copy = arena_fmt(mem, "%.*s", SLICE_ARG(buf_slice(&text)));
    buf_fini(&text);
    return copy;
}

// "orders-7 from 1,2,3 to 1,2,6"
static const char *fmt_move(struct khealer_round *r, const struct kheal_move *m)
{
    const struct kheal_partition *x = &r->cluster.partitions[m->partition];
    int32_t *from = arena_alloc(&r->mem, (size_t)x->replicas_n * sizeof(*from));
    for (int32_t k = 0; k < x->replicas_n; k++) {
        from[k] = x->replicas[k].broker;
    }
    return arena_fmt(&r->mem, "%.*s-%d from %s to %s", SLICE_ARG(r->places[m->partition].topic),
                     r->places[m->partition].partition,
                     khealer_fmt_brokers(&r->mem, &r->cluster, from, x->replicas_n),
                     khealer_fmt_brokers(&r->mem, &r->cluster, m->replicas, m->replicas_n));
}

static const char *fmt_examples(struct khealer_round *r)
{
    const char *text = "";
    for (int32_t i = 0; i < r->plan.moves_n && i < EXAMPLES_MAX; i++) {
        text = arena_fmt(&r->mem, "%s%s%s", text, i ? "; " : "", fmt_move(r, &r->plan.moves[i]));
    }
    return r->plan.moves_n > EXAMPLES_MAX ? arena_fmt(&r->mem, "%s; and others", text) : text;
}

// "the leaders of 12 partitions"
static const char *fmt_subject(struct khealer_round *r, int32_t n)
{
    bool of_leaders = r->plan.cause == KHEAL_SLOW_LEADER || r->plan.cause == KHEAL_TRAFFIC;
    return arena_fmt(&r->mem, "%s%d partition%s", of_leaders ? "the leadership of " : "", n,
                     n == 1 ? "" : "s");
}

static struct kevent event_about(struct khealer_round *r, enum kevent_kind kind, int32_t broker)
{
    struct kevent e = {.kind = kind};
    if (broker >= 0) {
        e.object_type = SLICE_LIT("broker");
        e.object = slice_str(arena_fmt(&r->mem, "%d", broker));
    }
    return e;
}

// Keeps the text, which may be NULL. Returns whether it is one that has not been told yet.
static bool is_news(struct slice *told, const char *text)
{
    bool is = text && !(told->p && slice_eq_str(*told, text));
    ktext_set(told, text ? slice_str(text) : SLICE_NULL);
    return is;
}

static void tell_end(struct khealer_round *r)
{
    struct khealer *h = r->healer;
    bool goes_on = r->plan.moves_n && h->reason.p && slice_eq_str(h->reason, r->plan.reason);
    if (h->reason.p && !goes_on && !r->plan.moving_n) {
        kevent_report(h->rm->loop, (struct kevent){.kind = KEVENT_healing_ended},
                      "the moves of self-healing have ended; the last were because %.*s",
                      SLICE_ARG(h->reason));
        ktext_drop(&h->reason);
    }
}

static void tell_moves(struct khealer_round *r)
{
    struct khealer *h = r->healer;
    const struct kheal_plan *plan = &r->plan;
    int32_t left = plan->needed_n - plan->moves_n;
    kevent_report(h->rm->loop, event_about(r, KEVENT_healing_began, plan->broker),
                  "self-healing moves %s%s, because %s: %s", fmt_subject(r, plan->moves_n),
                  left ? arena_fmt(&r->mem, ", and %d later", left) : "", plan->reason,
                  fmt_examples(r));
    for (int32_t i = EXAMPLES_MAX; i < plan->moves_n; i++) {
        log_info(&h->rm->env->log, "self-healing also moves %s", fmt_move(r, &plan->moves[i]));
    }
    ktext_set(&h->reason, slice_str(plan->reason));
}

void khealer_tell_stored(struct khealer_round *r, const struct kcluster_update *result)
{
    if (result->error) {
        is_news(&r->healer->obstacle,
                arena_fmt(&r->mem, "it cannot write /config/%s; if that has been edited, delete it",
                          KHEALING_ENTITY));
        return;
    }
    for (int32_t i = 0; i < r->cluster.brokers_n; i++) {
        const struct kheal_broker *b = &r->cluster.brokers[i];
        if (b->record.role == KHEAL_DRAINED && r->roles[i] != KHEAL_DRAINED) {
            kevent_report(r->healer->rm->loop, event_about(r, KEVENT_healing_spares, b->id),
                          "broker %d has been drained, so self-healing gives it no replicas until "
                          "somebody else does",
                          b->id);
        }
    }
}

void khealer_tell(struct khealer_round *r, bool has_sent)
{
    struct khealer *h = r->healer;
    const struct kheal_plan *plan = &r->plan;
    tell_end(r);
    if (has_sent) {
        tell_moves(r);
    }
    bool advises = plan->moves_n && !plan->wait && r->cluster.mode == KHEAL_ADVISE;
    if (is_news(&h->advice, advises ? plan->reason : NULL)) {
        kevent_report(h->rm->loop, event_about(r, KEVENT_healing_advised, plan->broker),
                      "with self.healing.mode=act, self-healing would move %s, because %s: %s",
                      fmt_subject(r, plan->needed_n), plan->reason, fmt_examples(r));
    }
    h->advised_n = plan->needed_n;
    bool waits = plan->wait && r->cluster.mode == KHEAL_ACT;
    if (is_news(&h->wait,
                waits ? arena_fmt(&r->mem, "%s, but %s", plan->reason, plan->wait) : NULL)) {
        kevent_report(h->rm->loop, event_about(r, KEVENT_healing_waits, plan->broker),
                      "self-healing waits: %.*s", SLICE_ARG(h->wait));
    }
    is_news(&h->obstacle, plan->obstacle);
}

void khealer_forget_told(struct khealer *h)
{
    ktext_drop(&h->advice);
    ktext_drop(&h->wait);
    ktext_drop(&h->obstacle);
    ktext_drop(&h->reason);
    for (size_t i = 0; i < h->members_n; i++) {
        h->members[i].is_slow = false;
    }
}

void khealer_find(const struct khealer *h, struct kfindings *to)
{
    for (const struct khealer_member *m = h->members; m < h->members + h->members_n; m++) {
        const struct kheal_load *load = &m->watch.load;
        if (!m->is_slow || m->watch.epoch < 0) {
            continue;
        }
        if (m->stays_out) {
            kfindings_add(to, "broker_slow", KFINDING_DEGRADED,
                          "broker %d has become slow again and again; check its disk and its "
                          "network, and restart it",
                          m->id);
        } else if (!load->fine_ms && load->delay_ms > 0) {
            kfindings_add(to, "broker_slow", KFINDING_DEGRADED,
                          "broker %d is slow: a write takes it %lld ms; check its disk and its "
                          "network",
                          m->id, (long long)load->delay_ms);
        } else {
            kfindings_add(
                to, "broker_slow", KFINDING_NOTICE,
                "broker %d was slow, and counts as well once it has been fast for a while", m->id);
        }
    }
    if (h->advice.p) {
        kfindings_add(to, "healing_advised", KFINDING_NOTICE,
                      "%.*s; with self.healing.mode=act on all brokers, %d partition%s would move",
                      SLICE_ARG(h->advice), h->advised_n, h->advised_n == 1 ? "" : "s");
    }
    if (h->obstacle.p) {
        kfindings_add(to, "healing_blocked", KFINDING_NOTICE, "self-healing is blocked: %.*s",
                      SLICE_ARG(h->obstacle));
    }
}
