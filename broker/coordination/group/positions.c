// SPDX-License-Identifier: Apache-2.0
//
// Lists where groups read, for the metrics of their lag.
#include "broker/coordination/group/share.h"

static void visit_offsets(const struct kgroup *g, kgroup_position_fn *visit, void *ctx)
{
    size_t at = 0;
    for (const struct koffset *o;
         g->offsets.n && (o = (struct koffset *)knames_next(&g->offsets, &at));) {
        if (o->known && o->offset >= 0) {
            visit(ctx, &(struct kgroup_position){.group = g->id.name,
                                                 .topic = koffset_topic(o),
                                                 .partition = koffset_partition(o),
                                                 .offset = o->offset});
        }
    }
}

static void visit_shares(const struct kgroup *g, kgroup_position_fn *visit, void *ctx)
{
    const struct kshare_topic *t;
    TAILQ_FOREACH (t, &g->modern->share->topics, link) {
        bool exists = !t->is_deleting && kcatalog_get_id(&g->coord->catalog, &t->id);
        for (int32_t i = 0; exists && i < t->marks_n; i++) {
            if (t->marks[i] == KSHARE_READY) {
                visit(ctx, &(struct kgroup_position){.group = g->id.name,
                                                     .topic = t->name,
                                                     .partition = i,
                                                     .shared_topic = &t->id});
            }
        }
    }
}

bool kgroup_visit_positions(const struct kgroup_coord *c, int32_t partition,
                            kgroup_position_fn *visit, void *ctx)
{
    if (partition >= c->frame.parts_n) {
        return false;
    }
    if (c->frame.parts[partition].state != KFRAME_LOADED) {
        return true;
    }
    const struct kgroup *g;
    TAILQ_FOREACH (g, &c->parts[partition].groups, link) {
        if (kgroup_type(g) != KGROUP_SHARE) {
            visit_offsets(g, visit, ctx);
        } else if (g->modern->share) {
            visit_shares(g, visit, ctx);
        }
    }
    return true;
}
