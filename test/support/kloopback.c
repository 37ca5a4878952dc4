// SPDX-License-Identifier: Apache-2.0
#include "test/support/kloopback.h"

enum { PORT = 9092, STEP_MS = 500 };

static bool carry(struct kloopback *l)
{
    struct krig *r = l->rig;
    uint32_t out = krig_dialed(r, PORT);
    if (out) {
        l->other_end[out] = krig_connect(r);
        l->other_end[l->other_end[out]] = out;
    }
    bool is_busy = out != 0;
    for (uint32_t from = 1; from < FAKE_CONNS; from++) {
        struct fake_conn *c = &r->f->net.conns[from];
        uint32_t to = l->other_end[from];
        if (to && (c->closing || krig_is_closed(r, to))) {
            l->other_end[from] = l->other_end[to] = 0;
            krig_vanish(r, from);
            krig_vanish(r, to);
        } else if (to && c->read < c->sent.n && !r->f->net.conns[to].paused) {
            krig_bytes(r, to, slice_skip(buf_slice(&c->sent), c->read));
            c->read = c->sent.n;
            is_busy = true;
        }
    }
    krig_turn(r);
    return is_busy;
}

void kloopback_pass_ms(struct kloopback *l, int64_t ms)
{
    for (; ms > 0; ms -= STEP_MS) {
        krig_pass_ms(l->rig, STEP_MS);
        while (carry(l)) {
        }
    }
}
