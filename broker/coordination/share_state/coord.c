// SPDX-License-Identifier: Apache-2.0
#include "broker/coordination/share_state/coord.h"

#include "base/mem.h"
#include "base/must.h"
#include "base/rng.h"

struct kshare_coord *kshare_coord_new(const struct kshare_coord_settings *s)
{
    struct kshare_coord *c = mem_zalloc(sizeof(*c));
    struct rng rng = {.state = s->seed};
    c->set = *s;
    knames_init(&c->entries, rng_next(&rng));
    kframe_init(&c->frame, "__share_group_state", "share partitions", rng_next(&rng));
    return c;
}

void kshare_coord_free(struct kshare_coord **cp)
{
    struct kshare_coord *c = *cp;
    for (int32_t i = 0; i < c->frame.parts_n; i++) {
        kshare_coord_unload(c, i);
    }
    knames_fini(&c->entries);
    kframe_fini(&c->frame, mem_free);
    mem_free(c->parts);
    mem_free(c);
    *cp = NULL;
}

struct kshare_coord_stats kshare_coord_stats(const struct kshare_coord *c)
{
    return c->stats;
}

// ---- steps

// An upkeep visits all entries of its partition, so a step has only one.
static void on_tick(struct kshare_coord *c)
{
    for (struct ktimer *t; (t = ktimers_due(&c->frame.timers, c->frame.now));) {
        if (t->kind == KSHARE_TIMER_UPKEEP) {
            kshare_coord_upkeep(c, t->owner);
            return;
        }
        kshare_coord_flush(c, t->owner);
    }
}

void kshare_coord_step(struct kshare_coord *c, const struct kcoord_event *ev,
                       struct kcoord_out *out)
{
    kframe_begin_step(&c->frame, ev->now, ev->wall);
    switch (ev->type) {
    case KCOORD_REQUEST:
        kshare_coord_on_request(c, ev->request);
        break;
    case KCOORD_TICK:
        on_tick(c);
        break;
    case KCOORD_WRITTEN:
        kshare_coord_on_written(c, ev);
        break;
    case KCOORD_LOAD:
        kshare_coord_begin_load(c, ev);
        break;
    case KCOORD_RECORDS:
        kframe_take_records(&c->frame, ev, kshare_coord_take);
        break;
    case KCOORD_LOADED:
        kshare_coord_end_load(c, ev->partition, ev->error);
        break;
    case KCOORD_UNLOAD:
        kshare_coord_unload(c, ev->partition);
        break;
    case KCOORD_TOPIC_GONE:
        kshare_coord_on_topic_gone(c, &ev->topic_id);
        break;
    default:
        break;
    }
    *out = kframe_end_step(&c->frame);
}

// ---- invariants

static size_t check_batches(struct kshare_batches list, int64_t start)
{
    for (int32_t i = 0; i < list.n; i++) {
        must(list.v[i].first_offset >= start);
        must(list.v[i].first_offset <= list.v[i].last_offset);
        must(!i || list.v[i - 1].last_offset < list.v[i].first_offset);
    }
    return (size_t)list.n * sizeof(*list.v);
}

static size_t check_waiters(const struct kshare_waiters *all, bool has_record)
{
    size_t bytes = 0;
    const struct kshare_waiter *w;
    STAILQ_FOREACH (w, all, link) {
        must(has_record);
        bytes += (size_t)w->result.state.batches_n * sizeof(*w->batches);
    }
    return bytes;
}

// Returns the memory of the entry.
static size_t check_entry(const struct kshare_coord *c, const struct kshare_entry *e)
{
    const struct kshare_part *part = e->part;
    const struct kshare_entry *next = TAILQ_NEXT(e, link);
    must(kshare_entry_find(c, e->name.name) == e);
    must(kframe_partition(&c->frame, e->name.name) == part->index);
    must(e->needed_from >= part->prunable);
    must(e->needed_from <= (next ? next->needed_from : part->end));
    must(e->exists || e->is_changed || e->is_sent);
    must(e->leader_epoch <= e->fence);
    must(!e->is_sent || part->write);
    must(!e->is_changed || part->write || part->flush.place);
    must(e->is_changed || (!e->needs_snapshot && !e->changes.n));
    return sizeof(*e) + e->name.name.n + check_batches(e->batches, e->start_offset) +
           check_batches(e->changes, e->start_offset) + check_waiters(&e->waiters, e->is_changed) +
           check_waiters(&e->sent_waiters, e->is_sent);
}

void kshare_coord_check(const struct kshare_coord *c)
{
    size_t entries = 0, states = 0, bytes = 0;
    for (int32_t i = 0; i < c->frame.parts_n; i++) {
        const struct kshare_part *part = &c->parts[i];
        const struct kshare_entry *e;
        size_t before = entries;
        TAILQ_FOREACH (e, &part->entries, link) {
            must(e->part == part);
            bytes += check_entry(c, e);
            states += e->exists;
            entries++;
        }
        must(part->entries_n == entries - before);
        must((kframe_state(&c->frame, i) == KFRAME_LOADED) == (part->upkeep.place != 0));
    }
    must(entries == c->entries.n);
    must(states == c->stats.states);
    must(bytes == c->stats.bytes);
}
