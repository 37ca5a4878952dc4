// SPDX-License-Identifier: Apache-2.0
#include "broker/base/tracker.h"

#include "broker/base/loop.h"

enum {
    HOLD_MIN_MS = KTRACKER_LOOK_MS / 2, // so the next look of the timer ends a finding
    HOLD_MAX_MS = 15 * 60000,
    SOON_MS = 2 * HOLD_MAX_MS
};

struct look {
    struct kloop *loop;
    const struct logger *log;
    struct arena mem;
};

static void report(const struct look *l, struct kevent e, const char *finding)
{
    e.object_type = SLICE_LIT("finding");
    e.object = slice_str(finding);
    kevent_log(l->log, &e);
    kevent_record(l->loop, &e);
}

static void begin(struct ktracked *x, struct mono now)
{
    bool flaps = x->hold_ms && mono_diff_ms(now, x->ended) < SOON_MS;
    x->hold_ms = flaps ? 2 * x->hold_ms : HOLD_MIN_MS;
    x->hold_ms = x->hold_ms < HOLD_MAX_MS ? x->hold_ms : HOLD_MAX_MS;
    x->is_open = true;
    x->began = x->changed;
}

// A finding that gets worse is reported again.
static void on_seen(struct ktracked *x, struct look *l, const struct kfinding_kind *kind,
                    const struct kfindings_entry *f)
{
    static const char *const severities[] = {"notice", "degraded", "failing"};
    struct mono now = l->loop->env->now;
    x->severity = f->severity;
    if (x->is_open ? f->severity <= x->reported
                   : mono_diff_ms(now, x->changed) < kind->delay_s * 1000LL) {
        return;
    }
    if (!x->is_open) {
        begin(x, now);
    }
    x->reported = f->severity;
    report(l,
           (struct kevent){.kind = KEVENT_finding_began,
                           .new_value = slice_str(severities[f->severity]),
                           .text = slice_str(arena_fmt(&l->mem, "%s: %s", kind->name, f->text))},
           kind->name);
}

static void on_absent(struct ktracked *x, struct look *l, const struct kfinding_kind *kind)
{
    struct mono now = l->loop->env->now;
    if (x->is_open && mono_diff_ms(now, x->changed) >= x->hold_ms) {
        x->is_open = false;
        x->ended = now;
        const char *text = arena_fmt(&l->mem, "%s has ended after %lld s", kind->name,
                                     (long long)mono_diff_ms(x->changed, x->began) / 1000);
        report(l, (struct kevent){.kind = KEVENT_finding_ended, .text = slice_str(text)},
               kind->name);
    }
}

void ktracker_take(struct ktracker *t, struct kloop *loop, const struct logger *log,
                   const struct kfindings *all)
{
    struct look l = {.loop = loop, .log = log};
    const struct kfindings_entry *worst[KFINDING_KINDS_MAX] = {0};
    for (const struct kfindings_entry *f = all->v; f < all->v + all->n; f++) {
        size_t i = kfinding_kind_of(f->kind);
        worst[i] = !worst[i] || f->severity > worst[i]->severity ? f : worst[i];
    }
    for (size_t i = 0; i < kfinding_kinds_n; i++) {
        struct ktracked *x = &t->kinds[i];
        if (x->is_seen != (worst[i] != NULL)) {
            x->is_seen = !x->is_seen;
            x->changed = loop->env->now;
        }
        if (worst[i]) {
            on_seen(x, &l, &kfinding_kinds[i], worst[i]);
        } else {
            on_absent(x, &l, &kfinding_kinds[i]);
        }
    }
    arena_fini(&l.mem);
}

bool ktracker_shows(const struct ktracker *t, const char *kind)
{
    size_t i = kfinding_kind_of(kind);
    enum kfinding_showing showing = kfinding_kinds[i].showing;
    return showing == KFINDING_AT_ONCE || (showing == KFINDING_LASTING && t->kinds[i].is_open);
}

// The severity is the value and no label, so each kind has one series, whatever happens.
void ktracker_put_metrics(const struct ktracker *t, struct prom *p)
{
    static const char name[] = "reeve_broker_finding";
    struct buf labels = {0};
    (void)prom_family(p, name, "gauge", "0: none, 1: a notice, 2: degraded, 3: failing");
    for (size_t i = 0; i < kfinding_kinds_n; i++) {
        const struct ktracked *x = &t->kinds[i];
        prom_put_label(&labels, "kind", slice_str(kfinding_kinds[i].name));
        prom_sample(p, name, &labels, x->is_open && x->is_seen ? x->severity + 1 : 0);
    }
    buf_fini(&labels);
}
