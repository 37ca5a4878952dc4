// SPDX-License-Identifier: Apache-2.0
//
// The errands of share groups to the share coordinators. share.h has their steps.
#include "base/mem.h"
#include "broker/coordination/group/share/share.h"
#include "broker/limits.h"

enum { RETRY_MS = 1000 };

static enum kshare_state_verb verb_of(const struct kerrand *e)
{
    bool deletes = e->type == KERRAND_DELETE_TOPICS || e->type == KERRAND_DELETE_GROUP;
    return deletes ? KSHARE_STATE_DELETE : KSHARE_STATE_INITIALIZE;
}

struct kerrand *kerrand_new(struct kgroup *g, enum kerrand_type type)
{
    struct kshare_group *s = kshare_group_of(g);
    must(!s->errand);
    struct kerrand *e = s->errand = mem_alloc(sizeof(*e));
    *e = (struct kerrand){.id = ++g->coord->frame.last_id, .type = type, .group = g};
    e->by_id.name = slice_of(&e->id, sizeof(e->id));
    kgroup_table_put(g->coord, &g->coord->errands, &e->by_id);
    return e;
}

void kerrand_add(struct kerrand *e, const struct kcatalog_topic *t, int32_t index, int32_t item,
                 int64_t start_offset)
{
    mem_grow((void **)&e->partitions, &e->cap, e->n + 1, sizeof(*e->partitions));
    e->partitions[e->n++] = (struct kerrand_partition){t->id, index, item, start_offset};
}

// Frees the errand, and returns its hold on the client's waiter.
static struct kframe_write drop(struct kerrand *e)
{
    struct kframe_write client = e->client;
    e->group->modern->share->errand = NULL;
    knames_del(&e->group->coord->errands, &e->by_id);
    mem_free(e->partitions);
    mem_free(e);
    return client;
}

static void fail(struct kerrand *e, int16_t error)
{
    struct kframe *f = &e->group->coord->frame;
    e->group->modern->share->retry_at = mono_add_ms(f->now, RETRY_MS);
    struct kframe_write client = drop(e);
    kframe_end_write(f, &client, error);
}

void kerrand_cancel(struct kerrand *e)
{
    if (e->is_sent) {
        kframe_act(&e->group->coord->frame, KACTION_SHARE_STATE)->share.id = e->id;
    }
    fail(e, KERR_NOT_COORDINATOR);
}

static struct kerrand *find(const struct kgroup_coord *c, uint64_t id)
{
    return kgroup_table_get(&c->errands, slice_of(&id, sizeof(id)));
}

// ---- step 2

static void on_committed(struct kframe *f, const struct kwaiter *t)
{
    struct kerrand *e = find((struct kgroup_coord *)f, t->errand);
    if (e && t->errors[0]) {
        fail(e, t->errors[0]);
    } else if (e) {
        struct kshare_state_list *list = arena_alloc(&f->mem, sizeof(*list));
        *list = (struct kshare_state_list){
            verb_of(e), arena_alloc(&f->mem, e->n * sizeof(*list->items)), (int32_t)e->n};
        struct slice group_id = arena_copy(&f->mem, e->group->id.name);
        for (size_t i = 0; i < e->n; i++) {
            const struct kerrand_partition *p = &e->partitions[i];
            list->items[i] = (struct kshare_state_item){
                {group_id, p->topic, p->index},
                {.state = {.state_epoch = e->state_epoch, .start_offset = p->start_offset}}};
        }
        struct kaction *a = kframe_act(f, KACTION_SHARE_STATE);
        a->share.id = e->id;
        a->share.list = list;
        e->is_sent = true;
    }
}

void kerrand_begin(struct kerrand *e, struct kwaiter *client, int32_t item)
{
    if (!e->n) {
        struct kgroup *g = e->group;
        bool deletes_group = e->type == KERRAND_DELETE_GROUP;
        drop(e);
        if (deletes_group) {
            kmodern_put_tombstones(g);
        }
        if (client) {
            kwrites_await(g, client, item);
        }
        return;
    }
    if (client) {
        kwaiter_add(client, &e->client, item, 1);
    }
    // Epoch 0 replaces no state. It only creates what is missing.
    e->state_epoch = e->type == KERRAND_REPAIR ? 0 : e->group->modern->epoch;
    struct kwaiter *t = kwaiter_new(NULL, 1, on_committed);
    t->errand = e->id;
    kwrites_await(e->group, t, 0);
    kwaiter_end_if_done(&e->group->coord->frame, t);
}

// ---- step 3

// Returns the end of the run of one topic's partitions that begins at `first`, and their error.
static size_t end_of_topic(const struct kerrand *e, const struct kshare_state_item *results,
                           size_t first, int16_t *error)
{
    const struct kmsg_uuid *id = &e->partitions[first].topic;
    size_t end = first;
    for (*error = 0; end < e->n && !memcmp(&e->partitions[end].topic, id, sizeof(*id)); end++) {
        *error = *error ? *error : results[end].is.error;
    }
    return end;
}

// A topic is initialized as a whole, because its later partitions begin at another offset.
static bool note_results(struct kerrand *e, const struct kshare_state_item *results)
{
    bool changed = false;
    for (size_t i = 0, end; i < e->n; i = end) {
        int16_t error;
        end = end_of_topic(e, results, i, &error);
        struct kshare_topic *t = kshare_topics_find(e->group, &e->partitions[i].topic);
        if (t && !error && verb_of(e) == KSHARE_STATE_DELETE) {
            changed = true;
            t->is_deleting = false;
        }
        for (size_t k = i; k < end; k++) {
            int32_t index = e->partitions[k].index;
            bool is_done = e->type == KERRAND_ALTER ? !results[k].is.error : !error;
            if (t && is_done && kshare_topic_mark(t, index) == KSHARE_INITIALIZING) {
                changed = true;
                t->marks[index] = KSHARE_READY;
            }
        }
    }
    return changed;
}

// Passes the errors on to the client, and returns the first one. A deleted group of this name may
// have left state with a later epoch. The next errand gets an epoch above it.
static int16_t note_errors(struct kerrand *e, const struct kshare_state_item *results)
{
    const struct kmodern *s = e->group->modern;
    int16_t first = KERR_NONE;
    int32_t epoch = s->epoch;
    for (size_t i = 0; i < e->n; i++) {
        int16_t error = results[i].is.error;
        if (error == KERR_FENCED_STATE_EPOCH) {
            int32_t found = results[i].is.state.state_epoch;
            epoch = found >= epoch && found < INT32_MAX - 1 ? found + 1 : epoch;
            error = KERR_COORDINATOR_LOAD_IN_PROGRESS;
        }
        bool is_retriable =
            error == KERR_COORDINATOR_NOT_AVAILABLE || error == KERR_COORDINATOR_LOAD_IN_PROGRESS;
        if (e->client.waiter) {
            kwaiter_fail(e->client.waiter, is_retriable ? e->client.item : e->partitions[i].item, 1,
                         error);
        }
        first = first ? first : error;
    }
    if (epoch != s->epoch) {
        kmodern_put_epoch(e->group, epoch, s->topics_hash);
    }
    return first;
}

static void finish(struct kerrand *e, const struct kshare_state_item *results)
{
    struct kgroup *g = e->group;
    struct kgroup_coord *c = g->coord;
    enum kerrand_type type = e->type;
    bool changed = note_results(e, results);
    int16_t error = note_errors(e, results);
    struct kframe_write client = drop(e);
    if (error) {
        g->modern->share->retry_at = mono_add_ms(c->frame.now, RETRY_MS);
        kgroup_log(c, g, LOG_WARN, "the state of its partitions cannot be changed: %s",
                   kerr_name(error));
    }
    if (type == KERRAND_DELETE_GROUP && !error) {
        kmodern_put_tombstones(g);
    } else if (changed) {
        kshare_topics_put(g);
        const struct kmodern *s = g->modern;
        if (s->members_n) { // An assignment that is still to come needs no further epoch.
            kmodern_refresh(g, s->epoch == s->assignment_epoch || s->epoch == s->refused_epoch);
        }
    }
    if (client.waiter) {
        kwrites_await(g, client.waiter, client.item);
    }
    kframe_end_write(&c->frame, &client, KERR_NONE);
}

static void finish_repair(struct kerrand *e, const struct kshare_state_item *results)
{
    struct kshare_group *s = e->group->modern->share;
    size_t lost = 0;
    for (size_t i = 0; i < e->n; i++) {
        lost += !results[i].is.error;
    }
    if (lost && !s->has_warned) {
        s->has_warned = true;
        kgroup_log(e->group->coord, e->group, LOG_WARN,
                   "__share_group_state had lost the state of %zu of its partitions; they have "
                   "begun again where share.auto.offset.reset says",
                   lost);
    }
    drop(e);
}

void kerrand_on_results(struct kgroup_coord *c, const struct kcoord_event *ev)
{
    struct kerrand *e = find(c, ev->errand);
    must(e);
    must(e->n == (size_t)ev->list->n);
    if (e->type == KERRAND_REPAIR) {
        finish_repair(e, ev->list->items);
    } else if (kwrites_may_begin(c, e->group->part)) {
        finish(e, ev->list->items);
    } else {
        fail(e, KERR_COORDINATOR_NOT_AVAILABLE);
    }
}

// ---- errands for members

// A topic that is new to the group begins where share.auto.offset.reset says. Partitions that are
// added later begin at their start, so that no record is skipped. Returns whether a mark is new.
static bool add_missing(struct kerrand *e, const struct kcatalog_topic *of, struct kshare_topic *t)
{
    int64_t start_offset = memchr(t->marks, KSHARE_READY, (size_t)t->marks_n) ? 0 : -1;
    bool changed = false;
    for (int32_t i = 0; i < of->partitions; i++) {
        if (t->marks[i] != KSHARE_READY) {
            changed |= t->marks[i] == KSHARE_UNUSED;
            t->marks[i] = KSHARE_INITIALIZING;
            kerrand_add(e, of, i, 0, start_offset);
        }
    }
    return changed;
}

static void initialize(struct kgroup *g, struct kcatalog_list topics)
{
    struct kerrand *e = kerrand_new(g, KERRAND_INITIALIZE);
    bool changed = false;
    for (int32_t i = 0; i < topics.n && e->n < KLIMIT_TOPIC_PARTITIONS; i++) {
        if (kshare_topics_ready(g, topics.of[i]) < topics.of[i]->partitions) {
            struct kshare_topic *t = kshare_topics_add(g, topics.of[i]);
            if (!t) {
                break;
            }
            changed |= add_missing(e, topics.of[i], t);
        }
    }
    if (changed) {
        kshare_topics_put(g);
    }
    if (!e->n) {
        g->modern->share->checked_epoch = g->modern->epoch;
    }
    kerrand_begin(e, NULL, 0);
}

// An unclean election in __share_group_state can take state that the list calls ready. Without a
// repair nobody could consume those partitions.
static void repair(struct kgroup *g, struct kcatalog_list topics)
{
    struct kerrand *e = kerrand_new(g, KERRAND_REPAIR);
    for (int32_t i = 0; i < topics.n; i++) {
        for (int32_t k = 0, n = kshare_topics_ready(g, topics.of[i]); k < n; k++) {
            kerrand_add(e, topics.of[i], k, 0, -1);
        }
    }
    kerrand_begin(e, NULL, 0);
}

void kerrand_begin_if_due(struct kgroup *g)
{
    struct kshare_group *s = kshare_group_of(g);
    struct mono now = g->coord->frame.now;
    if (s->errand || now.ns < s->retry_at.ns) {
        return;
    }
    bool needs_repair = now.ns >= s->repair_at.ns;
    if (s->checked_epoch != g->modern->epoch || needs_repair) {
        initialize(g, kmodern_topics(g));
    }
    if (needs_repair && !s->errand) {
        s->repair_at = mono_add_ms(now, g->coord->set.share_repair_ms);
        repair(g, kmodern_topics(g));
    }
}
