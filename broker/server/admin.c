// SPDX-License-Identifier: Apache-2.0
#include "broker/server/admin.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/server/partitions.h"
#include "broker/server/server.h"

enum { PART_ITEMS = 250 }; // begun at a time, while fewer asks than that are open

struct kadmin *kadmin_new(struct krequest *r, int32_t items_n,
                          void (*finish)(struct kbroker *b, struct kadmin *a))
{
    struct kadmin *a = arena_zalloc(&r->mem, sizeof(*a));
    a->request = r;
    a->items = arena_zalloc(&r->mem, (size_t)(items_n + 1) * sizeof(*a->items));
    a->items_n = items_n;
    a->finish = finish;
    return a;
}

void kadmin_find_twins(struct kbroker *b, struct kadmin *a)
{
    struct place {
        struct kname name; // first
        struct kadmin_item *item;
    };
    struct place *all = arena_alloc(&a->request->mem, (size_t)(a->items_n + 1) * sizeof(*all));
    struct knames names;
    knames_init(&names, b->env->seed);
    for (int32_t i = 0; i < a->items_n; i++) {
        struct place *other = (struct place *)knames_get(&names, a->items[i].name);
        if (other) {
            other->item->twin = a->items[i].twin = true;
            a->items[i].first = other->item;
            continue;
        }
        all[i] = (struct place){.name.name = a->items[i].name, .item = &a->items[i]};
        knames_put(&names, &all[i].name);
    }
    knames_fini(&names);
}

void kadmin_refuse(struct kadmin *a, struct kadmin_item *i, int16_t error, const char *fmt, ...)
{
    char text[400];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    i->error = error;
    i->text = arena_copy(&a->request->mem, slice_str(text));
    i->done = true;
}

struct kcluster_ask *kadmin_make_ask(struct kbroker *b, enum kcluster_ask_type type,
                                     struct slice topic)
{
    struct kcluster_ask *ask = kcluster_ask_new(type, ++b->asks);
    ask->topic.name = arena_copy(&ask->mem, topic);
    return ask;
}

void kadmin_ask(struct kbroker *b, struct kadmin_item *i, struct kcluster_ask *ask)
{
    i->ask = ask->id;
    b->cluster.ask(b->cluster.ctx, ask);
}

// ---- waiting

// What was answered may still have to arrive here.
static bool is_done(const struct kbroker *b, const struct kadmin *a, const struct kadmin_item *i)
{
    if (i->done || i->ask) {
        return i->done;
    }
    if (a->is_shown) {
        return a->is_shown(b, a);
    }
    const struct ktopic *t = ktopics_get(&b->topics, i->name);
    if (i->is_entity) {
        const struct kentity *e = kentities_get(&b->entities, i->name);
        return e && e->is->settings_version >= i->settings;
    }
    if (a->request->head.key == KAPI_delete_topics) {
        return !t || t->is->created != i->created;
    }
    return kleaders_are_ready(b, t, i->partitions) && t->is->settings_version >= i->settings;
}

static void finish(struct kbroker *b, struct kadmin *a)
{
    TAILQ_REMOVE(&b->admins, a, link);
    kloop_cancel(&b->loop, &a->request->timer);
    a->finish(b, a);
}

static bool is_late(const struct kbroker *b, const struct kadmin *a)
{
    return b->env->now.ns >= a->deadline.ns;
}

// A timeout does not stop the change, so the rest is begun then, even without answers.
static bool may_begin_part(const struct kbroker *b, struct kadmin *a)
{
    while (a->answered_n < a->begun_n && !a->items[a->answered_n].ask) {
        a->answered_n++;
    }
    return a->begun_n < a->items_n && (a->begun_n - a->answered_n < PART_ITEMS || is_late(b, a));
}

static void go_on(struct kbroker *b, struct kadmin *a)
{
    for (int left = may_begin_part(b, a) ? PART_ITEMS : 0; left && a->begun_n < a->items_n;
         left--) {
        a->begin(b, a, a->begun_n++);
    }
    while (a->done_n < a->begun_n && is_done(b, a, &a->items[a->done_n])) {
        a->items[a->done_n++].done = true;
    }
    if (a->done_n == a->items_n) {
        finish(b, a);
    } else {
        kloop_at(&b->loop, &a->request->timer,
                 may_begin_part(b, a) ? mono_add_ms(b->env->now, 1) : a->deadline);
    }
}

void kadmins_check(struct kbroker *b)
{
    for (struct kadmin *a = TAILQ_FIRST(&b->admins), *next; a; a = next) {
        next = TAILQ_NEXT(a, link);
        go_on(b, a);
    }
}

void kadmin_wait(struct kbroker *b, struct kadmin *a, int32_t timeout_ms)
{
    a->request->timer.kind = KTIMER_ADMIN;
    a->request->timer.owner = a;
    a->deadline = mono_add_ms(b->env->now, timeout_ms > 0 ? timeout_ms : 0);
    a->begun_n = a->begin ? 0 : a->items_n;
    TAILQ_INSERT_TAIL(&b->admins, a, link);
    go_on(b, a);
}

static struct kadmin_item *find_ask(struct kadmin *a, uint64_t ask)
{
    for (int32_t i = a->answered_n; i < a->begun_n; i++) {
        if (a->items[i].ask == ask) {
            a->answered_n += i == a->answered_n; // as a rule, the answers come in order
            return &a->items[i];
        }
    }
    return NULL;
}

void kadmins_on_answer(struct kbroker *b, const struct kcluster_news *n)
{
    struct kadmin *a;
    TAILQ_FOREACH (a, &b->admins, link) {
        struct kadmin_item *item = find_ask(a, n->ask);
        if (!item) {
            continue;
        }
        item->ask = 0;
        item->error = n->error;
        item->text = arena_copy(&a->request->mem, n->text);
        item->settings = n->number;
        item->done = n->error != 0;
        b->topics_changed = true; // looks at it again
        if (a->needs_only_answer) {
            a->told = n;
            finish(b, a);
        }
        return;
    }
}

static void give_up(struct kbroker *b, struct kadmin *a)
{
    for (int32_t i = a->done_n; i < a->items_n; i++) {
        struct kadmin_item *item = &a->items[i];
        if (i >= a->begun_n || !is_done(b, a, item)) {
            item->error = KERR_REQUEST_TIMED_OUT;
            item->text = SLICE_LIT("not done in time; it goes on in the background");
        }
        item->done = true;
    }
    finish(b, a);
}

void kadmin_on_timer(struct kbroker *b, struct kadmin *a)
{
    if (a->begun_n < a->items_n) {
        go_on(b, a);
    } else {
        give_up(b, a);
    }
}

void kadmins_drop(struct kbroker *b)
{
    for (struct kadmin *a; (a = TAILQ_FIRST(&b->admins));) {
        give_up(b, a);
    }
}
