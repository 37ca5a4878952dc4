// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster/health/ring.h"

#include <string.h>

#include "base/mem.h"

enum {
    NEIGHBOURS = 2,
    ALARM_TICKS = 3, // of silence. The others then have the rest of the timeout for a response
    // A broker that reports this one has waited for a whole timeout on the same link.
    LINK_TICKS = KDETECTOR_TICKS - 2,
    // Each broker is asked in its turn, which finds a broken link that nobody uses.
    TURN_TICKS = KDETECTOR_TICKS / 2
};

// ---- members

static uint32_t distance_to(const struct kring *r, int32_t id)
{
    return (uint32_t)id - (uint32_t)r->self;
}

static size_t place_of(const struct kring *r, int32_t id)
{
    size_t low = 0, high = r->n;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (distance_to(r, r->members[middle]->detector.id) < distance_to(r, id)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct kring_member *kring_get(const struct kring *r, int32_t id)
{
    size_t i = place_of(r, id);
    return i < r->n && r->members[i]->detector.id == id ? r->members[i] : NULL;
}

void kring_put(struct kring *r, struct kring_member *m)
{
    must(!kring_get(r, m->detector.id));
    size_t i = place_of(r, m->detector.id);
    mem_grow((void **)&r->members, &r->cap, r->n + 1, sizeof(struct kring_member *));
    memmove(r->members + i + 1, r->members + i, (r->n - i) * sizeof(struct kring_member *));
    r->members[i] = m;
    r->n++;
}

void kring_del(struct kring *r, const struct kring_member *m)
{
    must(kring_get(r, m->detector.id) == m);
    size_t i = place_of(r, m->detector.id);
    r->n--;
    memmove(r->members + i, r->members + i + 1, (r->n - i) * sizeof(struct kring_member *));
}

void kring_fini(struct kring *r)
{
    mem_free(r->members);
}

// ---- ticks

// The alarm that the coming tick causes. It also counts brokers that were missed a little earlier.
static struct kalarm find_alarm(const struct kring *r, bool has_changed)
{
    struct kalarm late = {0};
    bool is_new = false;
    for (size_t i = 0; i < r->n; i++) {
        const struct kdetector *d = &r->members[i]->detector;
        is_new |= d->silent_ticks + 1 == ALARM_TICKS;
        if (d->silent_ticks + 1 >= ALARM_TICKS && d->silent_ticks < KDETECTOR_TICKS) {
            kalarm_add(&late, (struct kalarm){KALARM_ONE, d->id});
        }
    }
    return is_new ? late : (struct kalarm){.level = has_changed ? KALARM_SELF : KALARM_NONE};
}

// If several brokers are missed, any other one may have failed together with its watchers.
static void weigh_hearsay(struct kring_member *m, struct kalarm a)
{
    struct kdetector *d = &m->detector;
    if (m->misses_self && !d->status.is_busy) {
        kdetector_on_hearsay(d, LINK_TICKS);
    } else if (m->is_reported || (a.level == KALARM_ONE && a.missed == d->id) ||
               (a.level == KALARM_MANY && !d->status.is_busy)) {
        kdetector_on_hearsay(d, ALARM_TICKS);
    }
}

// A broker that is cut off from the metadata may not know who follows it in the ring. One that
// owes a response may have failed, and if it was busy, no alarm says so for a long time.
static bool watches_others(const struct kdetector *d)
{
    return d->status.raises_alarms && !d->status.is_cut_off && d->silent_ticks <= 0 &&
           !kdetector_sighting(d).evidence;
}

// A broker that cannot open connections still responds, but its own alarm reaches nobody.
static bool has_neighbour_changed(const struct kring *r)
{
    bool has_changed = false;
    for (size_t i = 0; i < r->n && i < NEIGHBOURS; i++) {
        struct kring_member *m = r->members[i];
        bool is_troubled = m->detector.status.is_cut_off || m->detector.status.is_unwell;
        has_changed |= is_troubled && !m->was_troubled;
        m->was_troubled = is_troubled;
    }
    return has_changed;
}

void kring_on_tick(struct kring *r, struct kring_tick t)
{
    struct kalarm own = find_alarm(r, has_neighbour_changed(r) || t.has_changed);
    r->ticks++;
    if (own.level || r->ticks > r->alarm_tick + 1) { // a heartbeat may wait for the one before it
        r->alarm = own;
        r->alarm_tick = r->ticks;
    }
    kalarm_add(&t.heard, own);
    size_t watchers = 0; // between this broker and the member
    for (size_t i = 0; i < r->n; i++) {
        struct kring_member *m = r->members[i];
        bool has_turn = r->ticks % (r->n * TURN_TICKS) == i * TURN_TICKS;
        m->is_asked = watchers < NEIGHBOURS || has_turn || t.heard.level || m->is_needed ||
                      m->is_reported || m->misses_self || !kdetector_may_rest(&m->detector);
        m->is_needed = false;
        if (m->is_asked) {
            watchers += watches_others(&m->detector);
            kdetector_tick(&m->detector, t.is_cut_off);
            weigh_hearsay(m, t.heard);
        } else {
            kdetector_rest(&m->detector);
        }
    }
}
