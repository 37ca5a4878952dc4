// SPDX-License-Identifier: Apache-2.0
#include "broker/base/event_box.h"

#include <stdatomic.h>

#include "base/mem.h"

enum { EVENTS_MAX = 1000 };

struct kevent_copy {
    struct kevent_copy *link; // to the one before it, until take_all() turns the list round
    struct kevent event;
    uint8_t text[]; // of its slices
};

static struct kevent_copy *copy_of(struct kevent e)
{
    struct slice *all[] = {&e.principal, &e.address,   &e.object_type, &e.object,
                           &e.old_value, &e.new_value, &e.text};
    enum { SLICES = sizeof(all) / sizeof(*all) };
    size_t bytes = 0;
    for (size_t i = 0; i < SLICES; i++) {
        all[i]->n = all[i]->n < KEVENT_TEXT_MAX ? all[i]->n : KEVENT_TEXT_MAX;
        bytes += all[i]->n;
    }
    struct kevent_copy *x = mem_alloc(sizeof(*x) + bytes);
    for (size_t i = 0, at = 0; i < SLICES; at += all[i++]->n) {
        all[i]->p = all[i]->p ? memcpy(x->text + at, all[i]->p, all[i]->n) : NULL;
    }
    x->event = e;
    return x;
}

void kevent_box_put(void *box, const struct kevent *e)
{
    struct kevent_box *to = box;
    if (to->n >= EVENTS_MAX) {
        return;
    }
    to->n++;
    struct kevent_copy *x = copy_of(*e), *latest = to->latest;
    do {
        x->link = latest;
    } while (!atomic_compare_exchange_weak(&to->latest, &latest, x));
}

// Returns the oldest one.
static struct kevent_copy *take_all(struct kevent_box *box)
{
    struct kevent_copy *first = NULL;
    for (struct kevent_copy *x = atomic_exchange(&box->latest, NULL), *next; x; x = next) {
        next = x->link;
        x->link = first;
        first = x;
        box->n--;
    }
    return first;
}

void kevent_box_deliver(struct kevent_box *box, struct kloop *loop)
{
    for (struct kevent_copy *x = box->n ? take_all(box) : NULL, *next; x; x = next) {
        next = x->link;
        kevent_record(loop, &x->event);
        mem_free(x);
    }
}

void kevent_box_fini(struct kevent_box *box)
{
    for (struct kevent_copy *x = take_all(box), *next; x; x = next) {
        next = x->link;
        mem_free(x);
    }
}
