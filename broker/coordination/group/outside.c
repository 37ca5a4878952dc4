// SPDX-License-Identifier: Apache-2.0
//
// The commits that come from outside a group, and need no membership: those for an undeleted topic,
// and those of a link. Neither replaces what the group has committed itself.
#include "broker/coordination/group/coord.h"

static const struct koffset *offset_at(const struct kgroup *g, const struct kwaiter *t,
                                       struct kcommit_cursor at)
{
    const struct offset_commit_request *q = t->request->msg;
    const struct offset_commit_request_topic *topic = &q->topics[at.topic];
    const struct koffset *o =
        koffset_find(g->coord, g, topic->name, topic->partitions[at.partition].partition_index);
    return o && koffset_is_of(o, &topic->topic_id) ? o : NULL;
}

static void check_restoration(const struct kgroup *g, struct kwaiter *t)
{
    for (struct kcommit_cursor at = {-1, -1, -1}; kcommit_next(t, &at);) {
        kwaiter_fail(t, at.item, 1, offset_at(g, t, at) ? KERR_DUPLICATE_RESOURCE : KERR_NONE);
    }
}

// A commit that is not durable yet may be anybody's, so the link retries.
static int16_t check_copy(const struct kcoord_request *r, const struct koffset *o, int64_t offset,
                          bool is_in_use)
{
    const struct offset_commit_request *q = r->msg;
    if (o->known && is_in_use && offset != o->offset) {
        return KCOPY_HAS_MEMBERS;
    }
    if (o->origin == KORIGIN_HERE && !r->rewinds) {
        return KCOPY_IS_OWN;
    }
    if (o->pending) {
        bool is_in_txn = TAILQ_EMPTY(&o->group->writes);
        return is_in_txn ? KCOPY_HAS_MEMBERS : KERR_COORDINATOR_LOAD_IN_PROGRESS;
    }
    bool is_late = q->generation_id_or_member_epoch == KCOPY_ONLY_FORWARD && offset < o->offset;
    return is_late ? KCOPY_IS_AHEAD : KERR_NONE;
}

static void check_copies(const struct kgroup *g, struct kwaiter *t)
{
    const struct offset_commit_request_partition *p;
    struct ksubscription used;
    ksubscription_init(&used, g->coord, g);
    for (struct kcommit_cursor at = {-1, -1, -1}; (p = kcommit_next(t, &at));) {
        const struct koffset *o = offset_at(g, t, at);
        if (o && !koffset_is_of_former_topic(g->coord, o)) {
            bool is_in_use = ksubscription_has(&used, koffset_topic(o));
            kwaiter_fail(t, at.item, 1, check_copy(t->request, o, p->committed_offset, is_in_use));
        }
    }
    ksubscription_fini(&used);
}

void kgroup_on_offset_commit(struct kgroup_coord *c, const struct kcoord_request *r)
{
    kcommit_serve(c, r,
                  r->restores                 ? check_restoration
                  : r->origin == KORIGIN_LINK ? check_copies
                                              : NULL);
}
