// SPDX-License-Identifier: Apache-2.0
#include "broker/server/admin.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/server/partitions.h"
#include "broker/server/server.h"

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
            continue;
        }
        all[i] = (struct place){.name.name = a->items[i].name, .item = &a->items[i]};
        knames_put(&names, &all[i].name);
    }
    knames_fini(&names);
}

void kadmin_refuse(struct kadmin *a, struct kadmin_item *i, int16_t error, const char *fmt, ...)
{
    char text[300];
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
        return !t;
    }
    return kpartitions_are_open(b, t, i->partitions) && t->is->settings_version >= i->settings;
}

static void finish(struct kbroker *b, struct kadmin *a)
{
    TAILQ_REMOVE(&b->admins, a, link);
    ktimers_clear(&b->timers, &a->request->timer);
    a->finish(b, a);
}

static bool check(struct kbroker *b, struct kadmin *a)
{
    bool all = true;
    for (int32_t i = 0; i < a->items_n; i++) {
        a->items[i].done = is_done(b, a, &a->items[i]);
        all &= a->items[i].done;
    }
    if (all) {
        finish(b, a);
    }
    return all;
}

void kadmins_check(struct kbroker *b)
{
    for (struct kadmin *a = TAILQ_FIRST(&b->admins), *next; a; a = next) {
        next = TAILQ_NEXT(a, link);
        check(b, a);
    }
}

void kadmin_wait(struct kbroker *b, struct kadmin *a, int32_t timeout_ms)
{
    struct krequest *r = a->request;
    TAILQ_INSERT_TAIL(&b->admins, a, link);
    if (!check(b, a)) {
        r->timer.kind = KTIMER_ADMIN;
        r->timer.owner = a;
        ktimers_set(&b->timers, &r->timer,
                    mono_add_ms(b->env->now, timeout_ms > 0 ? timeout_ms : 0));
    }
}

void kadmins_on_answer(struct kbroker *b, const struct kcluster_news *n)
{
    struct kadmin *a;
    TAILQ_FOREACH (a, &b->admins, link) {
        for (int32_t i = 0; i < a->items_n; i++) {
            struct kadmin_item *item = &a->items[i];
            if (item->ask != n->ask) {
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
}

static void give_up(struct kbroker *b, struct kadmin *a)
{
    for (int32_t i = 0; i < a->items_n; i++) {
        if (!a->items[i].done) {
            kadmin_refuse(a, &a->items[i], KERR_REQUEST_TIMED_OUT,
                          "not done in time; it goes on in the background");
        }
    }
    finish(b, a);
}

void kadmin_on_timer(struct kbroker *b, struct kadmin *a)
{
    give_up(b, a);
}

void kadmins_drop(struct kbroker *b)
{
    for (struct kadmin *a; (a = TAILQ_FIRST(&b->admins));) {
        give_up(b, a);
    }
}
