// SPDX-License-Identifier: Apache-2.0
//
// Deletes groups and offsets on request (DeleteGroups, OffsetDelete), with their topic, or when
// they expire. Each deletion writes a tombstone, so that compaction removes the old records.
#include <stdlib.h>

#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/coordination/group/coord.h"
#include "broker/limits.h"

void kgroup_drop(struct kgroup_coord *c, struct kgroup *g)
{
    kmodern_drop(g);
    kclassic_reset(g, KERR_NOT_COORDINATOR);
    for (struct kwrite *w; (w = TAILQ_FIRST(&g->writes));) {
        TAILQ_REMOVE(&g->writes, w, link);
        w->group = NULL;
    }
    koffset_drop_all(g);
    kmemory_count_group(g, false);
    TAILQ_REMOVE(&g->part->groups, g, link);
    knames_del(&c->groups, &g->id);
    if (g->touched) {
        c->touched[g->touched - 1] = NULL;
    }
    knames_fini(&g->offsets);
    ktext_drop(&g->id.name);
    ktext_drop(&g->record);
    buf_fini(&g->leftovers);
    mem_free(g);
}

// Drops the groups that a request has created in vain. A group that has had members or offsets
// stays until the next search for expired offsets.
void kgroup_drop_unused(struct kgroup_coord *c)
{
    for (size_t i = 0; i < c->touched_n; i++) {
        struct kgroup *g = c->touched[i];
        if (!g) {
            continue;
        }
        g->touched = 0;
        if (kframe_state(&c->frame, g->part->index) == KFRAME_LOADED && g->state == KGROUP_EMPTY &&
            !g->modern && !g->generation && !g->has_record && !g->pending_members.n &&
            !g->offsets.n && !g->had_offsets && !g->leftovers.n) {
            kgroup_drop(c, g);
        }
    }
    c->touched_n = 0;
}

// The tombstones of one group, in as many batches as they need.
struct deletion {
    struct kgroup_coord *c;
    struct kgroup *g;
    struct kwaiter *waiter; // may be NULL
    int32_t item, items_n;
    struct krecords records;
    bool open;
};

static void end(struct deletion *b)
{
    if (b->open) {
        struct kwrite *w = krecords_end(&b->records, KWRITE_TOMBSTONES);
        if (b->waiter) {
            kwaiter_add(b->waiter, &w->base, b->item, b->items_n);
        }
    }
    b->open = false;
}

static void begin(struct deletion *b)
{
    if (b->open && krecords_are_many(&b->records)) {
        end(b);
    }
    if (!b->open) {
        krecords_begin(&b->records, b->g, NULL);
        b->open = true;
    }
}

static void delete_offset(struct deletion *b, struct koffset *o)
{
    begin(b);
    krecords_put_offset(&b->records, koffset_topic(o), koffset_partition(o), NULL,
                        KORIGIN_UNMARKED);
    koffset_drop(b->c, b->g, o);
    b->g->had_offsets = true;
}

// Whether the group's tombstones are replayed records.
static bool ends_by_replay(const struct kgroup *g)
{
    return g->modern || g->leftovers.n;
}

static bool can_delete(const struct kgroup *g)
{
    return !ends_by_replay(g) || kwrites_may_begin(g->coord, g->part);
}

static void delete_group(struct deletion *b)
{
    if (ends_by_replay(b->g) || kwrites_are_queued(b->g->part)) {
        end(b); // the tombstones of offsets must not wait, or a later commit could overtake them
    }
    if (ends_by_replay(b->g)) {
        if (b->g->modern) {
            kmodern_put_tombstones(b->g);
        } else {
            kclassic_put_record(b->g, NULL);
        }
        if (b->waiter) {
            kwrites_await(b->g, b->waiter, b->item);
        }
    } else if (b->g->generation || b->g->has_record) {
        begin(b);
        krecords_put_group(&b->records, NULL);
    }
    end(b);
    kgroup_drop(b->c, b->g);
}

// A group without members and offsets ends only at a search for expired offsets, so a script can
// delete its offsets and then the group. A share group lives until it is deleted.
// Kafka: cleanupGroupMetadata
static void end_or_delete_group(struct deletion *b)
{
    const struct kgroup *g = b->g;
    bool may = g->modern ? !kgroup_ops(g)->delete_empty && !kgroup_members(g)
                         : g->state == KGROUP_EMPTY && !g->pending_members.n;
    if (may && !g->offsets.n && can_delete(g)) {
        delete_group(b);
    } else {
        end(b);
    }
}

// ---- DeleteGroups

static void respond_for_groups(struct kframe *f, const struct kwaiter *t)
{
    const struct delete_groups_request *q = t->request->msg;
    struct delete_groups_response *a = kframe_make(f, &kmsg_delete_groups_response, 1);
    a->results = kframe_make(f, &kmsg_delete_groups_response_result, q->groups_names_n);
    a->results_n = q->groups_names_n;
    for (int32_t i = 0; i < a->results_n; i++) {
        a->results[i].group_id = q->groups_names[i];
        a->results[i].error_code = t->errors[i];
    }
    kframe_respond(f, t->request, a);
}

// Kafka: GroupCoordinator.handleDeleteGroups
void kgroup_on_delete_groups(struct kgroup_coord *c, const struct kcoord_request *r)
{
    const struct delete_groups_request *q = r->msg;
    struct kwaiter *t = kwaiter_new(r, q->groups_names_n, respond_for_groups);
    size_t deleted = 0;
    for (int32_t i = 0; i < q->groups_names_n; i++) {
        int16_t error = kgroup_status(c, q->groups_names[i], true);
        struct kgroup *g = error ? NULL : kgroup_find(c, q->groups_names[i]);
        if (!g) {
            kwaiter_fail(t, i, 1, error ? error : KERR_GROUP_ID_NOT_FOUND);
        } else if (g->state != KGROUP_EMPTY || kgroup_members(g)) {
            kwaiter_fail(t, i, 1, KERR_NON_EMPTY_GROUP);
        } else if (!can_delete(g)) {
            kwaiter_fail(t, i, 1, KERR_COORDINATOR_NOT_AVAILABLE);
        } else if (deleted >= KLIMIT_DELETED_OFFSETS) {
            kwaiter_fail(t, i, 1, KERR_COORDINATOR_LOAD_IN_PROGRESS); // clients retry these
        } else if (kgroup_ops(g)->delete_empty) {
            deleted += 1 + kgroup_ops(g)->delete_empty(g, t, i);
        } else {
            struct deletion b = {.c = c, .g = g, .waiter = t, .item = i, .items_n = 1};
            deleted += 1 + g->offsets.n;
            for (struct koffset **o = koffset_sorted(c, g); *o; o++) {
                delete_offset(&b, *o);
            }
            delete_group(&b);
        }
    }
    kwaiter_end_if_done(&c->frame, t);
}

// ---- OffsetDelete

static int16_t check_delete(const struct kgroup_coord *c, const struct offset_delete_request *q,
                            struct kgroup **g)
{
    int16_t error = kgroup_status(c, q->group_id, false);
    *g = error ? NULL : kgroup_find(c, q->group_id);
    if (!*g || !kgroup_ops(*g)->check_commit) {
        return error ? error : KERR_GROUP_ID_NOT_FOUND;
    }
    bool may = (*g)->state == KGROUP_EMPTY || slice_eq_str((*g)->protocol_type, "consumer");
    return may ? KERR_NONE : KERR_NON_EMPTY_GROUP;
}

static void respond_for_offsets(struct kframe *f, const struct kwaiter *t)
{
    const struct offset_delete_request *q = t->request->msg;
    struct offset_delete_response *a = kframe_make(f, &kmsg_offset_delete_response, 1);
    a->topics = kframe_make(f, &kmsg_offset_delete_response_topic, q->topics_n);
    a->topics_n = q->topics_n;
    const int16_t *error = t->errors;
    for (int32_t i = 0; i < q->topics_n; i++) {
        const struct offset_delete_request_topic *from = &q->topics[i];
        struct offset_delete_response_topic *to = &a->topics[i];
        to->name = from->name;
        to->partitions_n = from->partitions_n;
        to->partitions = kframe_make(f, &kmsg_offset_delete_response_partition, from->partitions_n);
        for (int32_t k = 0; k < from->partitions_n; k++) {
            to->partitions[k].partition_index = from->partitions[k].partition_index;
            to->partitions[k].error_code = *error++;
        }
    }
    kframe_respond(f, t->request, a);
}

// Kafka: GroupCoordinator.handleDeleteOffsets
void kgroup_on_offset_delete(struct kgroup_coord *c, const struct kcoord_request *r)
{
    const struct offset_delete_request *q = r->msg;
    struct kgroup *g;
    int16_t error = check_delete(c, q, &g);
    if (error) {
        kgroup_refuse(c, r, error);
        return;
    }
    int32_t n = 0;
    for (int32_t i = 0; i < q->topics_n; i++) {
        n += q->topics[i].partitions_n;
    }
    struct kwaiter *t = kwaiter_new(r, n, respond_for_offsets);
    struct deletion b = {.c = c, .g = g, .waiter = t, .items_n = t->items_n};
    struct ksubscription s;
    ksubscription_init(&s, c, g);
    n = 0;
    for (int32_t i = 0; i < q->topics_n; i++) {
        const struct offset_delete_request_topic *topic = &q->topics[i];
        bool in_use = ksubscription_has(&s, topic->name);
        for (int32_t k = 0; k < topic->partitions_n; k++, n++) {
            int16_t refused = r->refused ? r->refused[n] : KERR_NONE;
            kwaiter_fail(t, n, 1, refused ? refused : in_use ? KERR_GROUP_SUBSCRIBED_TO_TOPIC : 0);
            struct koffset *o = t->errors[n] ? NULL
                                             : koffset_find(c, g, topic->name,
                                                            topic->partitions[k].partition_index);
            if (o) {
                delete_offset(&b, o);
            }
        }
    }
    ksubscription_fini(&s);
    end(&b);
    kwaiter_end_if_done(&c->frame, t);
}

// ---- topics and time

static int compare_groups(const void *a, const void *b)
{
    const struct koffset *x = *(struct koffset *const *)a, *y = *(struct koffset *const *)b;
    return x->group == y->group ? kname_compare(x->key.name, y->key.name)
                                : kname_compare(x->group->id.name, y->group->id.name);
}

void kdelete_topic(struct kgroup_coord *c, struct slice topic, const struct kmsg_uuid *id)
{
    const struct ktopic_offsets *t = kgroup_table_get(&c->topics, topic);
    struct koffset **all = NULL;
    size_t n = 0, cap = 0;
    for (struct koffset *o = t ? LIST_FIRST(&t->all) : NULL; o; o = LIST_NEXT(o, topic_link)) {
        if (kframe_state(&c->frame, o->group->part->index) == KFRAME_LOADED &&
            koffset_is_of(o, id)) {
            mem_grow((void **)&all, &cap, n + 1, sizeof(struct koffset *));
            all[n++] = o;
        }
    }
    if (n) {
        qsort((void *)all, n, sizeof(struct koffset *), compare_groups);
    }
    for (size_t i = 0; i < n;) {
        struct deletion b = {.c = c, .g = all[i]->group};
        while (i < n && all[i]->group == b.g) {
            delete_offset(&b, all[i++]);
        }
        end(&b);
    }
    mem_free((void *)all);
}

// Returns since when an offset is unused: since the group became empty, or since the commit if no
// member subscribes to its topic. Returns -1 if it is in use. Kafka: removeExpiredOffsets
static int64_t unused_since(const struct kgroup *g, const struct koffset *o)
{
    if (g->modern && g->modern->has_expired_members) {
        return -1; // assigned_ms is set at the end of this step
    }
    if (g->modern) {
        // Kafka counts from the commit, so a short stop of all members can cost an idle offset.
        int64_t empty_ms = kgroup_members(g) ? 0 : g->modern->assigned_ms;
        return empty_ms > o->commit_ms ? empty_ms : o->commit_ms;
    }
    if (g->protocol_type.p && g->state == KGROUP_EMPTY) {
        return g->since_ms == -1 ? o->commit_ms : g->since_ms;
    }
    bool may = !g->protocol_type.p ||
               (g->state == KGROUP_STABLE && slice_eq_str(g->protocol_type, "consumer"));
    return may ? o->commit_ms : -1;
}

static bool is_expired(const struct kgroup_coord *c, const struct kgroup *g,
                       const struct koffset *o)
{
    int64_t since = unused_since(g, o);
    if (o->pending || since == -1) {
        return false;
    }
    return o->expire_ms == -1 ? since <= c->frame.wall.ms - c->set.retention_ms
                              : c->frame.wall.ms >= o->expire_ms;
}

static void remove_expired(struct deletion *b)
{
    struct kgroup_coord *c = b->c;
    size_t at = 0, n = 0;
    struct koffset **found = NULL;
    for (struct koffset *o; b->g->offsets.n && (o = (void *)knames_next(&b->g->offsets, &at));) {
        if (is_expired(c, b->g, o)) {
            found = found ? found
                          : arena_alloc(&c->frame.mem, b->g->offsets.n * sizeof(struct koffset *));
            found[n++] = o;
        }
    }
    if (!n) {
        return;
    }
    struct ksubscription s;
    ksubscription_init(&s, c, b->g);
    size_t removed = 0;
    for (size_t i = 0; i < n; i++) {
        if (!ksubscription_has(&s, koffset_topic(found[i]))) {
            delete_offset(b, found[i]);
            removed++;
        }
    }
    ksubscription_fini(&s);
    if (removed) {
        kgroup_log(c, b->g, LOG_INFO, "%zu offsets have expired", removed);
    }
}

// Searches one partition at a time, so that each is searched once in retention_check_ms.
void kdelete_expired(struct kgroup_coord *c)
{
    if (!c->frame.parts_used) {
        return;
    }
    kmodern_downgrade_if_off(c, c->expiry_next);
    bool is_here = kframe_state(&c->frame, c->expiry_next) == KFRAME_LOADED;
    for (struct kgroup *g = is_here ? TAILQ_FIRST(&c->parts[c->expiry_next].groups) : NULL, *next;
         g; g = next) {
        next = TAILQ_NEXT(g, link);
        struct deletion b = {.c = c, .g = g};
        remove_expired(&b);
        end_or_delete_group(&b);
    }
    c->expiry_next = (c->expiry_next + 1) % c->frame.parts_n;
    int64_t ms = c->set.retention_check_ms / c->frame.parts_n;
    kframe_set_timer(&c->frame, &c->expiry, ms > 0 ? ms : 1);
}
