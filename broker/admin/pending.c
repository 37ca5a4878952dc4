// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/pending.h"

#include "broker/admin/admin.h"
#include "broker/metadata/leaders.h"
#include "broker/metadata/metadata.h"
#include <stdarg.h>
#include <stdio.h>

enum { PART_ITEMS = 250 }; // begun at a time, while fewer asks than that are open

struct kpending *kpending_new(struct kadmin *admin, struct arena *mem, int32_t items_n)
{
    struct kpending *a = arena_alloc(mem, sizeof(*a));
    *a = (struct kpending){.admin = admin, .mem = mem, .items_n = items_n};
    a->items = arena_alloc(mem, (size_t)(items_n + 1) * sizeof(*a->items));
    for (int32_t i = 0; i <= items_n; i++) {
        a->items[i] = (struct kpending_item){.of = a};
    }
    return a;
}

void kpending_find_duplicates(struct kpending *a)
{
    struct kadmin *admin = a->admin;
    struct place {
        struct kname name; // first
        struct kpending_item *item;
    };
    struct place *all = arena_alloc(a->mem, (size_t)(a->items_n + 1) * sizeof(*all));
    struct knames names;
    knames_init(&names, admin->env->seed);
    for (int32_t i = 0; i < a->items_n; i++) {
        struct place *other = (struct place *)knames_get(&names, a->items[i].name);
        if (other) {
            other->item->is_duplicate = a->items[i].is_duplicate = true;
            a->items[i].first = other->item;
            continue;
        }
        all[i] = (struct place){.name.name = a->items[i].name, .item = &a->items[i]};
        knames_put(&names, &all[i].name);
    }
    knames_fini(&names);
}

void kpending_refuse(struct kpending *a, struct kpending_item *i, int16_t error, const char *fmt,
                     ...)
{
    char text[400];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    i->error = error;
    i->text = arena_copy(a->mem, slice_str(text));
    i->done = true;
}

static void on_result(void *owner, const struct kcluster_update *n)
{
    struct kpending_item *item = owner;
    struct kpending *a = item->of;
    item->change = NULL;
    item->error = n->error;
    item->text = arena_copy(a->mem, n->text);
    item->settings = n->number;
    item->done = n->error || a->needs_only_result;
    a->admin->checked_version = 0;
    if (a->needs_only_result) {
        a->result = n;
        kdelayed_complete(&a->delayed);
    }
}

void kpending_send(struct kpending_item *i, struct kcluster_change *ask)
{
    struct kadmin *admin = i->of->admin;
    i->change = arena_zalloc(i->of->mem, sizeof(*i->change));
    kchange_await(admin, i->change, ask, on_result, i);
    kchange_send(admin, ask);
}

// ---- waiting

// What was answered may still have to arrive here.
static bool is_done(const struct kadmin *admin, const struct kpending *a,
                    const struct kpending_item *i)
{
    if (i->done || i->change) {
        return i->done;
    }
    if (a->is_shown) {
        return a->is_shown(a);
    }
    const struct ktopic *t = ktopics_get(&admin->meta->topics, i->name);
    if (i->is_entity) {
        const struct kentity *e = kentities_get(&admin->meta->entities, i->name);
        return e && e->image->settings_version >= i->settings;
    }
    if (a->deletes) {
        return !t || t->image->created != i->created;
    }
    return kleaders_are_ready(admin->meta, t, i->partitions) &&
           t->image->settings_version >= i->settings;
}

static bool is_late(const struct kadmin *admin, const struct kpending *a)
{
    return admin->env->now.ns >= a->deadline.ns;
}

// A timeout does not stop the change, so the rest is begun then, even without answers.
static bool may_begin_part(const struct kadmin *admin, struct kpending *a)
{
    while (a->answered_n < a->begun_n && !a->items[a->answered_n].change) {
        a->answered_n++;
    }
    return a->begun_n < a->items_n &&
           (a->begun_n - a->answered_n < PART_ITEMS || is_late(admin, a));
}

static bool go_on(void *owner)
{
    struct kpending *a = owner;
    struct kadmin *admin = a->admin;
    for (int left = may_begin_part(admin, a) ? PART_ITEMS : 0; left && a->begun_n < a->items_n;
         left--) {
        a->begin(a, a->begun_n++);
    }
    while (a->done_n < a->begun_n && is_done(admin, a, &a->items[a->done_n])) {
        a->items[a->done_n++].done = true;
    }
    if (a->done_n < a->items_n) {
        kloop_at(admin->loop, &a->timer,
                 may_begin_part(admin, a) ? mono_add_ms(admin->env->now, 1) : a->deadline);
    }
    return a->done_n == a->items_n;
}

static void on_timer(void *owner)
{
    struct kpending *a = owner;
    if (a->begun_n == a->items_n || go_on(a)) {
        kdelayed_complete(&a->delayed);
    }
}

static void finish(void *owner)
{
    struct kpending *a = owner;
    kloop_cancel(a->admin->loop, &a->timer);
    for (int32_t i = a->done_n; i < a->items_n; i++) {
        struct kpending_item *item = &a->items[i];
        if (i >= a->begun_n || !is_done(a->admin, a, item)) {
            item->error = KERR_REQUEST_TIMED_OUT;
            item->text = SLICE_LIT("not done in time; it goes on in the background");
        }
        if (item->change) {
            kchange_cancel(a->admin, item->change);
        }
    }
    a->finish(a);
}

bool kpending_begin(struct kpending *a, int32_t timeout_ms)
{
    must(!kloop_is_closing(a->admin->loop)); // no request begins then
    ktimer_init(&a->timer, on_timer, a);
    a->delayed = (struct kdelayed){.is_complete = go_on, .done = finish, .owner = a};
    a->deadline = mono_add_ms(a->admin->env->now, timeout_ms > 0 ? timeout_ms : 0);
    a->begun_n = a->begin ? 0 : a->items_n;
    return kdelayed_begin(&a->admin->waits, &a->delayed, -1);
}

// ---- settings of entities -----------------------------------------------------------------------

void kpending_alter_entity(struct kpending_item *i, struct slice path,
                           const struct kentity_change *changes, int32_t n)
{
    struct kadmin *admin = i->of->admin;
    const struct kentity *e = kentities_get(&admin->meta->entities, path);
    struct kcluster_change *ask =
        kchange_message(admin, KCLUSTER_CONFIGURE_ENTITY, e ? e->image->name : path);
    struct kcluster_setting *all = arena_alloc(&ask->mem, (size_t)(n + 1) * sizeof(*all));
    for (int32_t k = 0; k < n; k++) {
        struct slice value = changes[k].value;
        all[k] = (struct kcluster_setting){arena_copy(&ask->mem, changes[k].key),
                                           value.p ? arena_copy(&ask->mem, value) : SLICE_NULL};
    }
    ask->topic.settings = all;
    ask->topic.settings_n = n;
    i->name = path;
    i->is_entity = true;
    kpending_send(i, ask);
}
