// SPDX-License-Identifier: Apache-2.0
#include "broker/server/succession.h"

#include "broker/server/parts.h"

enum {
    HOLD_MS = 250,
    EARLY_MS = 20 // a client may notice the death so much sooner than this broker
};

// Whether the broker leads a partition that another one can take over.
static bool has_successors(const struct kmetadata *meta, int32_t id)
{
    return kleaders_get(&meta->leaders, id).with_successor > 0;
}

static void end_hold(void *owner)
{
    struct kbroker *b = owner;
    kloop_cancel(&b->loop, &b->succession.hold);
    b->loop.health.awaits_leaders = false;
    knet_for_each_conn(&b->net, kconn_on_waited);
}

void ksuccession_begin(struct kbroker *b, int32_t of)
{
    struct ksuccession *s = &b->succession;
    if (!s->hold.place && !(s->is_pending && s->of == of) && has_successors(&b->meta, of)) {
        *s = (struct ksuccession){
            .is_pending = true, .of = of, .since = b->env->now, .version = b->meta.version};
        b->loop.health.awaits_leaders = true;
        ktimer_init(&s->hold, end_hold, b);
        kloop_after(&b->loop, &s->hold, HOLD_MS);
    }
}

void ksuccession_cancel(struct kbroker *b, int32_t of)
{
    if (b->succession.is_pending && b->succession.of == of) {
        b->succession.is_pending = false;
        end_hold(b);
    }
}

void ksuccession_run(struct kbroker *b)
{
    struct ksuccession *s = &b->succession;
    if (!s->is_pending || s->version == b->meta.version) {
        return;
    }
    s->version = b->meta.version;
    if (has_successors(&b->meta, s->of)) {
        return;
    }
    for (size_t i = 0; i < b->net.at_cap; i++) {
        struct kconn *c = b->net.at[i];
        if (c && c->last_metadata.ns && mono_diff_ms(s->since, c->last_metadata) < EARLY_MS) {
            kconn_close(c);
        }
    }
    ksuccession_cancel(b, s->of);
}
