// SPDX-License-Identifier: Apache-2.0
//
// The entries of the share coordinator, their waiters, and the count of their memory.
#include "base/mem.h"
#include "broker/coordination/share_state/coord.h"

static size_t bytes_of(int32_t batches)
{
    return (size_t)batches * sizeof(struct share_state_batch);
}

struct kshare_entry *kshare_entry_find(const struct kshare_coord *c, struct slice name)
{
    return (struct kshare_entry *)knames_get(&c->entries, name);
}

struct kshare_entry *kshare_entry_add(struct kshare_coord *c, struct slice name,
                                      const struct share_state_key *key)
{
    struct kshare_part *part = &c->parts[kframe_partition(&c->frame, name)];
    struct kshare_entry *e = mem_alloc(sizeof(*e) + name.n);
    *e = (struct kshare_entry){
        .key = *key, .part = part, .needed_from = part->end, .snapshot_epoch = -1};
    e->name.name = slice_of(memcpy(e + 1, name.p, name.n), name.n);
    e->key.group_id.p = e->name.name.p;
    STAILQ_INIT(&e->waiters);
    STAILQ_INIT(&e->sent_waiters);
    knames_put(&c->entries, &e->name);
    TAILQ_INSERT_TAIL(&part->entries, e, link);
    part->entries_n++;
    c->stats.bytes += sizeof(*e) + name.n;
    return e;
}

void kshare_entry_drop(struct kshare_coord *c, struct kshare_entry *e)
{
    kshare_waiters_end(c, &e->sent_waiters, KERR_NOT_COORDINATOR);
    kshare_waiters_end(c, &e->waiters, KERR_NOT_COORDINATOR);
    kshare_entry_reset(c, e, NULL);
    if (e->is_changed) {
        TAILQ_REMOVE(&e->part->changed, e, changed_link);
    }
    if (e->is_sent) {
        TAILQ_REMOVE(&e->part->sent, e, sent_link);
    }
    TAILQ_REMOVE(&e->part->entries, e, link);
    e->part->entries_n--;
    knames_del(&c->entries, &e->name);
    c->stats.bytes -= sizeof(*e) + e->name.name.n;
    mem_free(e);
}

void kshare_entry_reset(struct kshare_coord *c, struct kshare_entry *e,
                        const struct kshare_state *state)
{
    static const struct kshare_state none = {.start_offset = -1, .complete_count = -1};
    const struct kshare_state *s = state ? state : &none;
    c->stats.states = c->stats.states - e->exists + (state != NULL);
    e->exists = state != NULL;
    e->state_epoch = s->state_epoch;
    e->leader_epoch = s->leader_epoch;
    e->fence = state && e->fence > s->leader_epoch ? e->fence : s->leader_epoch;
    e->start_offset = s->start_offset;
    e->complete_count = s->complete_count;
    struct kshare_batches empty = {0}, given = empty;
    if (s->batches_n) {
        given = kshare_batches_of(&c->frame.mem, s->batches, s->batches_n);
        given = kshare_batches_merge(&c->frame.mem, given, empty, s->start_offset);
    }
    kshare_entry_keep(c, &e->batches, given);
    kshare_entry_keep(c, &e->changes, empty);
}

struct kshare_state kshare_entry_state(const struct kshare_entry *e)
{
    return (struct kshare_state){.state_epoch = e->state_epoch,
                                 .leader_epoch = e->leader_epoch,
                                 .start_offset = e->start_offset,
                                 .complete_count = e->complete_count,
                                 .batches = e->batches.v,
                                 .batches_n = e->batches.n};
}

void kshare_entry_on_snapshot(struct kshare_coord *c, struct kshare_entry *e, int64_t offset)
{
    e->needed_from = offset;
    e->snapshot_at = c->frame.now;
    TAILQ_REMOVE(&e->part->entries, e, link);
    TAILQ_INSERT_TAIL(&e->part->entries, e, link);
}

void kshare_entry_keep(struct kshare_coord *c, struct kshare_batches *to,
                       struct kshare_batches from)
{
    if (to->n != from.n) {
        c->stats.bytes = c->stats.bytes - bytes_of(to->n) + bytes_of(from.n);
        mem_free(to->v);
        *to = (struct kshare_batches){from.n ? mem_alloc(bytes_of(from.n)) : NULL, from.n};
    }
    if (from.n) {
        memcpy(to->v, from.v, bytes_of(from.n));
    }
}

// ---- waiters

void kshare_entry_await(struct kshare_coord *c, struct kshare_entry *e,
                        const struct kcoord_request *r, struct kshare_state_result result)
{
    size_t bytes = bytes_of(result.state.batches_n);
    struct kshare_waiter *w = mem_zalloc(sizeof(*w) + bytes);
    w->request = r;
    w->result = result;
    if (bytes) {
        memcpy(w->batches, result.state.batches, bytes);
    }
    c->stats.bytes += bytes;
    STAILQ_INSERT_TAIL(&e->waiters, w, link);
}

void kshare_waiters_end(struct kshare_coord *c, struct kshare_waiters *all, int16_t error)
{
    for (struct kshare_waiter *w; (w = STAILQ_FIRST(all));) {
        STAILQ_REMOVE_HEAD(all, link);
        struct kshare_state_result *result = arena_zalloc(&c->frame.mem, sizeof(*result));
        size_t bytes = bytes_of(w->result.state.batches_n);
        result->error = error;
        if (!error) {
            *result = w->result;
            result->state.batches = memcpy(arena_alloc(&c->frame.mem, bytes), w->batches, bytes);
        }
        kframe_respond(&c->frame, w->request, result);
        c->stats.bytes -= bytes;
        mem_free(w);
    }
}
