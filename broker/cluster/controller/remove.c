// SPDX-License-Identifier: Apache-2.0
//
// Deletes topics. The brokers that run delete their logs first, and then the znodes are deleted. A
// member that is down gets a removal instead, which it carries out when it returns. So does one
// from which a replica moves away. docs/decisions/0036 says when a deletion still has to wait.
//
// With tiered storage, each broker with a replica gets a removal. It keeps that until it has
// recorded the deletion in the list of segments, so no crash leaves the topic's objects in the
// bucket.
#include "base/mem.h"
#include "broker/cluster/controller/state.h"

static struct klist *list_members(const struct kctl_event *ev, bool only_cleaning)
{
    int32_t *ids = mem_alloc(((size_t)ev->members.n + 1) * sizeof(*ids)), n = 0;
    for (int32_t i = 0; i < ev->members.n; i++) {
        ids[n] = ev->members.all[i].id;
        n += !only_cleaning || ev->members.all[i].cleans_up;
    }
    struct klist *l = klist_new(ids, n);
    mem_free(ids);
    return l;
}

void kctl_on_members(struct kctl *c, const struct kctl_event *ev)
{
    klist_free(&c->members);
    klist_free(&c->cleaning);
    c->members = list_members(ev, false);
    c->cleaning = list_members(ev, true);
    struct kctl_topic *t;
    TAILQ_FOREACH (t, &c->deleting, deletion_link) {
        kctl_mark(c, t);
    }
}

// Without an id, a broker cannot tell the topic's folders from those of a later one of its name.
static bool has_id(const struct kctl_topic *t)
{
    static const uint8_t none[sizeof(t->id)];
    return memcmp(t->id, none, sizeof(none)) != 0;
}

static bool has_deleted(const struct kctl *c, const struct kctl_topic *t,
                        const struct kctl_partition *p, int32_t id)
{
    const struct kctl_broker *b = kctl_find_broker(c, id);
    return b && b->acked >= t->changed && !klist_has(p->offline, id);
}

static bool may_skip(const struct kctl *c, const struct kctl_topic *t, int32_t id)
{
    const struct kctl_broker *b = kctl_find_broker(c, id);
    if (!c->members || !has_id(t)) {
        return false;
    }
    return klist_has(c->cleaning, id) ? !b || b->is_suspect || b->is_deaf
                                      : !b && !klist_has(c->members, id);
}

// Whether the write takes partition `i` from a broker that may still have its folder or its
// objects.
static bool leaves_work(const struct kctl *c, const struct kctl_write *w, bool has_bucket,
                        int32_t i, int32_t id)
{
    const struct kctl_partition *p = &w->owner->partitions[i];
    const struct kcluster_partition *next = w->assignment ? &w->assignment->partitions[i] : NULL;
    return klist_has(p->replicas, id) &&
           !(next ? kcluster_ids_have(next->replicas, next->replicas_n, id)
                  : !has_bucket && has_deleted(c, w->owner, p, id));
}

void kctl_add_removals(const struct kctl *c, struct kctl_write *w, struct arena *mem)
{
    const struct kctl_topic *t = w->owner;
    int32_t brokers_n = has_id(t) ? klist_n(c->cleaning) : 0;
    struct kcluster_removal *all = arena_alloc(mem, ((size_t)brokers_n + 1) * sizeof(*all));
    int32_t *found = arena_alloc(mem, ((size_t)t->partitions_n + 1) * sizeof(*found));
    bool has_bucket = kctl_find_topic(c, SLICE_LIT("__remote_log_metadata")) != NULL;
    w->removals = all;
    for (int32_t k = 0; k < brokers_n; k++) {
        struct kcluster_removal r = {.broker = c->cleaning->id[k],
                                     .topic = t->name.name,
                                     .version = w->assignment ? w->version + 1 : -1};
        for (int32_t i = 0; i < t->partitions_n; i++) {
            found[r.partitions_n] = i;
            r.partitions_n += leaves_work(c, w, has_bucket, i, r.broker);
        }
        if (r.partitions_n) {
            memcpy(r.topic_id, t->id, sizeof(r.topic_id));
            r.partitions = kcluster_ids_copy(mem, found, r.partitions_n);
            all[w->removals_n++] = r;
        }
    }
}

void kctl_reconcile_deletion(struct kctl *c, struct kctl_topic *t, struct kctl_out *out)
{
    bool done = t->write == KCTL_NOTHING && t->writes == 0, skips = false;
    for (int32_t i = 0; done && i < t->partitions_n; i++) {
        const struct kctl_partition *p = &t->partitions[i];
        for (int32_t k = 0; done && k < klist_n(p->replicas); k++) {
            if (!has_deleted(c, t, p, p->replicas->id[k])) {
                done = skips = may_skip(c, t, p->replicas->id[k]);
            }
        }
    }
    if (done) {
        t->write = KCTL_REMOVING;
        struct kctl_write *w = kctl_write(c, t, KCTL_REMOVE, out);
        w->version = t->version; // a newer version may have replicas that still have their logs
        w->skips_brokers = skips;
        kctl_add_removals(c, w, &out->mem);
    }
}

static bool is_acked_by_all(const struct kctl *c, const struct kctl_topic *t)
{
    for (int32_t i = 0; i < c->brokers_n; i++) {
        if (c->brokers[i].acked < t->changed) {
            return false;
        }
    }
    return t->writes == 0;
}

// Brokers acknowledge the topics in the order of this list, so the loop can stop at the first one
// that is still needed.
void kctl_sweep(struct kctl *c)
{
    for (struct kctl_topic *t; (t = TAILQ_FIRST(&c->deleted)) && is_acked_by_all(c, t);) {
        kctl_free_topic(c, t);
    }
}
