// SPDX-License-Identifier: Apache-2.0
#include "broker/base/tracker.h"

#include "broker/base/loop.h"

enum {
    HOLD_MIN_MS = KTRACKER_LOOK_MS / 2, // so the next look of the timer ends a finding
    HOLD_MAX_MS = 15 * 60000,
    SOON_MS = 2 * HOLD_MAX_MS
};

static struct kevent event_of(enum kevent_kind kind, const char *finding)
{
    return (struct kevent){
        .kind = kind, .object_type = SLICE_LIT("finding"), .object = slice_str(finding)};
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
static void on_seen(struct ktracked *x, struct kloop *loop, const struct kfinding_kind *kind,
                    const struct kfindings_entry *f)
{
    static const char *const severities[] = {"notice", "degraded", "failing"};
    struct mono now = loop->env->now;
    x->severity = f->severity;
    if (x->is_open ? f->severity <= x->reported
                   : mono_diff_ms(now, x->changed) < kind->delay_s * 1000LL) {
        return;
    }
    if (!x->is_open) {
        begin(x, now);
    }
    x->reported = f->severity;
    struct kevent e = event_of(KEVENT_finding_began, kind->name);
    e.new_value = slice_str(severities[f->severity]);
    kevent_report(loop, e, "%s: %s", kind->name, f->text);
}

static void on_absent(struct ktracked *x, struct kloop *loop, const struct kfinding_kind *kind)
{
    if (x->is_open && mono_diff_ms(loop->env->now, x->changed) >= x->hold_ms) {
        x->is_open = false;
        x->ended = loop->env->now;
        kevent_report(loop, event_of(KEVENT_finding_ended, kind->name), "%s has ended after %lld s",
                      kind->name, (long long)mono_diff_ms(x->changed, x->began) / 1000);
    }
}

void ktracker_take(struct ktracker *t, struct kloop *loop, const struct kfindings *all)
{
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
            on_seen(x, loop, &kfinding_kinds[i], worst[i]);
        } else {
            on_absent(x, loop, &kfinding_kinds[i]);
        }
    }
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
