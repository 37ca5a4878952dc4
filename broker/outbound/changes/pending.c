// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/changes/pending.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/mem.h"
#include "broker/metadata/leaders.h"
#include "broker/outbound/changes/placement.h"

enum {
    PART_ITEMS = 250, // begun at a time, while fewer changes than that are open
    BROKERS_MS = 500  // the longest wait for `brokers_needed`
};

struct kpending_change {
    struct kchange wait;
    LIST_ENTRY(kpending_change) link;
    struct kadmin *admin;
    struct kpending_item *item; // NULL: its request has ended
    size_t bytes;
};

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

// ---- changes and their results

static void take_result(struct kpending_item *item, const struct kcluster_update *n)
{
    struct kpending *a = item->of;
    a->backlog_bytes -= item->change->bytes;
    item->change = NULL;
    if (a->repeat && !item->is_entity && n->error == KERR_INVALID_UPDATE_VERSION) {
        item->is_outdated = true;
        a->outdated_n++;
        return;
    }
    item->error = n->error;
    item->text = arena_copy(a->mem, kmsg_shorten(n->text));
    item->settings = n->number;
    item->done = n->error || a->needs_only_result;
    if (a->needs_only_result) {
        a->result = n;
        kdelayed_complete(&a->delayed);
    }
}

static void free_change(struct kpending_change *c)
{
    c->admin->backlog_bytes -= c->bytes;
    LIST_REMOVE(c, link);
    mem_free(c);
}

void kpending_free_backlog(struct kadmin *admin)
{
    while (!LIST_EMPTY(&admin->backlog)) {
        free_change(LIST_FIRST(&admin->backlog));
    }
}

static void on_result(void *owner, const struct kcluster_update *n)
{
    struct kpending_change *c = owner;
    kadmin_recheck(c->admin);
    if (c->item) {
        take_result(c->item, n);
    }
    free_change(c);
}

static bool backlog_has_room(const struct kpending *a)
{
    return !a->is_limited || a->admin->backlog_bytes - a->backlog_bytes < KLIMIT_BACKLOG_BYTES;
}

static size_t size_of(const struct kcluster_change *change)
{
    enum { STORED_TARGETS_BYTES = 1 << 20 }; // the source writes them again with the new ones
    return sizeof(*change) + arena_size(&change->mem) +
           (change->targets_n ? STORED_TARGETS_BYTES : 0);
}

void kpending_send(struct kpending_item *i, struct kcluster_change *change)
{
    must(!i->change);
    struct kpending *a = i->of;
    if (!backlog_has_room(a)) {
        // Not REQUEST_TIMED_OUT, which tells a client without a timeout that the change goes on.
        kpending_refuse(a, i, KERR_THROTTLING_QUOTA_EXCEEDED,
                        "too many earlier changes wait to be stored; try again");
        kcluster_change_free(&change);
        return;
    }
    struct kpending_change *c = i->change = mem_alloc(sizeof(*c));
    *c = (struct kpending_change){.admin = a->admin, .item = i, .bytes = size_of(change)};
    LIST_INSERT_HEAD(&a->admin->backlog, c, link);
    a->admin->backlog_bytes += c->bytes;
    a->backlog_bytes += c->bytes;
    kchange_await(a->admin, &c->wait, change, on_result, c);
    kchange_send(a->admin, change);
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

static bool awaits_brokers(const struct kpending *a)
{
    return !a->begun_n && a->brokers_needed && a->admin->env->now.ns < a->brokers_deadline.ns &&
           kplacement_count(a->admin).members < a->brokers_needed;
}

// A timeout does not stop the change, so the rest is begun then, even without results.
static bool may_begin_part(struct kpending *a)
{
    while (a->results_n < a->begun_n && !a->items[a->results_n].change) {
        a->results_n++;
    }
    bool has_room = a->begun_n - a->results_n < PART_ITEMS && backlog_has_room(a);
    return a->begun_n < a->items_n && (has_room || a->admin->env->now.ns >= a->deadline.ns);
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
    if (awaits_brokers(a)) {
        kloop_at(a->admin->loop, &a->timer, a->brokers_deadline);
        return false;
    }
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
            item->change->item = NULL;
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
    // Half of the time is left for the change.
    a->brokers_deadline =
        mono_add_ms(a->admin->env->now, timeout_ms / 2 < BROKERS_MS ? timeout_ms / 2 : BROKERS_MS);
    a->begun_n = a->begin ? 0 : a->items_n;
    return kdelayed_begin(&a->admin->waits, &a->delayed, -1);
}

// ---- settings of entities

void kpending_limit_entities(struct kpending *a)
{
    int32_t new_n = 0;
    for (const struct kpending_item *i = a->items; i < a->items + a->items_n; i++) {
        new_n += !i->done && !kentities_get(&a->admin->meta->entities, i->name);
    }
    for (int32_t k = 0; new_n > KLIMIT_NEW_ENTITIES && k < a->items_n; k++) {
        a->items[k].error = KERR_POLICY_VIOLATION;
        a->items[k].text =
            SLICE_LIT("the request adds too much at once (" KLIMIT_NAME(NEW_ENTITIES) ")");
        a->items[k].done = true;
    }
}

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
