// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/changes/pending.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/metadata/leaders.h"

enum { PART_ITEMS = 250 }; // begun at a time, while fewer changes than that are open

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
    struct place {
        struct kname name; // first
        struct kpending_item *item;
    };
    struct place *all = arena_alloc(a->mem, (size_t)(a->items_n + 1) * sizeof(*all));
    struct knames names;
    knames_init(&names, a->admin->env->seed);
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
    if (a->repeat && !item->is_entity && n->error == KERR_INVALID_UPDATE_VERSION) {
        item->is_outdated = true;
        a->outdated_n++;
        kadmin_recheck(a->admin);
        return;
    }
    item->error = n->error;
    item->text = arena_copy(a->mem, n->text);
    item->settings = n->number;
    item->done = n->error || a->needs_only_result;
    kadmin_recheck(a->admin);
    if (a->needs_only_result) {
        a->result = n;
        kdelayed_complete(&a->delayed);
    }
}

void kpending_send(struct kpending_item *i, struct kcluster_change *change)
{
    must(!i->change);
    i->change = arena_zalloc(i->of->mem, sizeof(*i->change));
    kchange_await(i->of->admin, i->change, change, on_result, i);
    kchange_send(i->of->admin, change);
}

// ---- waiting

static bool is_gone(const struct kpending_item *i, const struct ktopic *t)
{
    return !t || t->image->created != i->created;
}

// The update of the metadata may arrive after the result of a change.
static bool is_done(const struct kpending *a, const struct kpending_item *i)
{
    const struct kmetadata *meta = a->admin->meta;
    if (i->done || i->change || i->is_outdated) {
        return i->done;
    }
    if (a->is_shown) {
        return a->is_shown(a);
    }
    const struct ktopic *t = ktopics_get(&meta->topics, i->name);
    if (i->is_entity) {
        const struct kentity *e = kentities_get(&meta->entities, i->name);
        // A result without a version has followed the update.
        return !i->settings || (e && e->image->settings_version >= i->settings);
    }
    if (a->deletes || (a->repeat && is_gone(i, t))) {
        return is_gone(i, t);
    }
    return kleaders_are_ready(meta, t, i->partitions) && t->image->settings_version >= i->settings;
}

// A timeout does not stop the change, so the rest is begun then, even without results.
static bool may_begin_part(struct kpending *a)
{
    while (a->results_n < a->begun_n && !a->items[a->results_n].change) {
        a->results_n++;
    }
    return a->begun_n < a->items_n &&
           (a->begun_n - a->results_n < PART_ITEMS || a->admin->env->now.ns >= a->deadline.ns);
}

static void repeat_outdated(struct kpending *a)
{
    for (int32_t k = a->done_n; a->outdated_n && k < a->begun_n; k++) {
        struct kpending_item *i = &a->items[k];
        if (!i->is_outdated) {
            continue;
        }
        const struct ktopic *t = ktopics_get(&a->admin->meta->topics, i->name);
        i->is_outdated = !is_gone(i, t) && t->image->settings_version == i->settings;
        a->outdated_n -= !i->is_outdated;
        if (is_gone(i, t)) {
            kpending_refuse(a, i, KERR_UNKNOWN_TOPIC_OR_PARTITION, "it was deleted meanwhile");
        } else if (!i->is_outdated) {
            a->repeat(a, k);
        }
    }
}

static bool advance(void *owner)
{
    struct kpending *a = owner;
    for (int left = may_begin_part(a) ? PART_ITEMS : 0; left && a->begun_n < a->items_n; left--) {
        a->begin(a, a->begun_n++);
    }
    repeat_outdated(a);
    while (a->done_n < a->begun_n && is_done(a, &a->items[a->done_n])) {
        a->items[a->done_n++].done = true;
    }
    if (a->done_n < a->items_n) {
        kloop_at(a->admin->loop, &a->timer,
                 may_begin_part(a) ? mono_add_ms(a->admin->env->now, 1) : a->deadline);
    }
    return a->done_n == a->items_n;
}

static void on_timer(void *owner)
{
    struct kpending *a = owner;
    if (a->begun_n == a->items_n || advance(a)) {
        kdelayed_complete(&a->delayed);
    }
}

static void finish(void *owner)
{
    struct kpending *a = owner;
    kloop_cancel(a->admin->loop, &a->timer);
    for (int32_t i = a->done_n; i < a->items_n; i++) {
        struct kpending_item *item = &a->items[i];
        if (i >= a->begun_n || !is_done(a, item)) {
            item->error = KERR_REQUEST_TIMED_OUT;
            item->text = item->is_outdated
                             ? SLICE_LIT("others were changing the topic; try again")
                             : SLICE_LIT("not done in time; it goes on in the background");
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
    a->delayed = (struct kdelayed){.is_complete = advance, .done = finish, .owner = a};
    a->deadline = mono_add_ms(a->admin->env->now, timeout_ms > 0 ? timeout_ms : 0);
    a->begun_n = a->begin ? 0 : a->items_n;
    return kdelayed_begin(&a->admin->waits, &a->delayed, -1);
}

// ---- settings of entities

void kpending_alter_entity(struct kpending_item *i, struct slice path,
                           const struct kcluster_setting *changes, int32_t n)
{
    struct kadmin *admin = i->of->admin;
    const struct kentity *e = kentities_get(&admin->meta->entities, path);
    struct kcluster_change *change =
        kchange_message(admin, KCLUSTER_CONFIGURE_ENTITY, e ? e->image->name : path);
    struct kcluster_setting *all = arena_alloc(&change->mem, (size_t)(n + 1) * sizeof(*all));
    for (int32_t k = 0; k < n; k++) {
        struct slice value = changes[k].value;
        all[k] = (struct kcluster_setting){arena_copy(&change->mem, changes[k].key),
                                           value.p ? arena_copy(&change->mem, value) : SLICE_NULL};
    }
    change->topic.settings = all;
    change->topic.settings_n = n;
    i->name = path;
    i->is_entity = true;
    kpending_send(i, change);
}
