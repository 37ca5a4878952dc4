// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/mirror/parts.h"

// A lane that has had no response for so long may be missing records.
enum { SILENCE_MS = 2000 };

static int64_t lag_ms_of(const struct kcopy *c)
{
    int64_t now_ms = c->source->all->env->wall.ms;
    bool is_synced = c->history.next == c->source_end;
    int64_t synced_ms = is_synced ? kcopy_heard_ms(c) : c->synced_ms ? c->synced_ms : c->since_ms;
    return (is_synced && now_ms - synced_ms < SILENCE_MS) || now_ms < synced_ms
               ? 0
               : now_ms - synced_ms;
}

// Whether every replica that can be elected has the leader's log, and no more: a follower's fetch
// counts only if its log does not diverge. It may have more copies from an earlier leader, or have
// emptied its log for that one.
static bool is_followed(const struct kpart *core)
{
    bool is = kpart_has_enough(core);
    for (const struct kpart_replica *r = core->replicas; r < core->replicas + core->replicas_n;
         r++) {
        is &= r->id == core->self || !(r->in_sync || r->proposed) || r->end >= core->log.end;
    }
    return is;
}

static void put_settled(const struct kcopy *c, struct describe_links_partition *to)
{
    const struct kpart *core = &c->replica->core;
    to->settled = -1;
    if (c->state == KMIRROR_REWINDING && c->is_prepared && is_followed(core)) {
        to->settled = core->log.end;
    } else if (c->state == KMIRROR_ENDING && is_followed(core)) {
        to->settled = c->settled;
        to->settled_epoch = c->settled == core->log.end ? core->epoch : 0;
    }
}

static int64_t count_skipped(const struct kcopy *c)
{
    const struct kreplica *p = c->replica;
    int64_t known = c->skip.count ? kmirror_acknowledged(p->rm->meta, p->topic, p->index) : 0;
    return known < c->skip.count ? c->skip.count - known : 0;
}

struct describe_links_partition kmirrors_describe_partition(const struct kreplica *p)
{
    const struct kcopy *c = p->copy;
    struct describe_links_partition to = {.index = p->index,
                                          .end = p->core.high_watermark,
                                          .source_end = c->source_end,
                                          .lag_ms = lag_ms_of(c),
                                          .skipped = count_skipped(c),
                                          .trouble = slice_str(c->trouble)};
    put_settled(c, &to);
    return to;
}

static void put_mirror(const struct ktopic *t, const struct kmirror *m, struct arena *mem,
                       struct describe_links_mirror *to)
{
    *to = (struct describe_links_mirror){.topic = t->image->name,
                                         .source_topic_id = m->source_id,
                                         .state = (int8_t)m->state,
                                         .since_ms = m->since_ms,
                                         .why = m->why,
                                         .is_own = m->is_own,
                                         .partition_count = t->image->partitions_n};
    to->ends = kmirror_ends(m, mem, &to->ends_n);
    to->partitions = arena_alloc(mem, (size_t)t->replicas_n * sizeof(*to->partitions));
    for (int32_t i = 0; i < t->replicas_n; i++) {
        const struct kreplica *p = t->replicas[i];
        if (p && p->copy) {
            struct describe_links_partition *one = &to->partitions[to->partitions_n++];
            *one = kmirrors_describe_partition(p);
            one->trouble = arena_copy(mem, one->trouble);
        }
    }
}

static void put_link(const struct kmirrors *all, const struct klink_conf *c, struct arena *mem,
                     struct describe_links_link *to)
{
    const struct ksource *s = ksource_find(all, c->name);
    struct kconfig settings = klink_conf_below(c, KLINK_SETTING, mem);
    *to =
        (struct describe_links_link){.name = c->name,
                                     .from = c->from,
                                     .source_cluster_id = c->cluster_id,
                                     .topics = c->topics,
                                     .groups = c->groups,
                                     .excluded_topics = c->excluded_topics,
                                     .excluded_groups = c->excluded_groups,
                                     .prefix = c->prefix,
                                     .source_prefix = c->source_prefix,
                                     .start = c->start,
                                     .is_archive = c->is_archive,
                                     .offsets_lag_ms = -1,
                                     .copies_acls = c->copies_acls,
                                     .is_paused = c->is_paused,
                                     .rate = c->rate,
                                     .replicas = (int16_t)c->replicas,
                                     .settings = kmsg_make(mem, &kmsg_link_setting, settings.own_n),
                                     .settings_n = settings.own_n,
                                     .bytes = s ? s->bytes : 0};
    for (int32_t i = 0; i < settings.own_n; i++) {
        to->settings[i] = (struct link_setting){settings.own[i].key, settings.own[i].value};
    }
}

// One pass serves all links.
void kmirrors_add_mirrors(const struct kmirrors *all, struct arena *mem,
                          struct describe_links_response *r)
{
    if (!r->links_n) {
        return;
    }
    for (struct describe_links_link *to = r->links; to < r->links + r->links_n; to++) {
        to->mirrors = arena_alloc(mem, all->meta->entities.links_n * sizeof(*to->mirrors));
    }
    for (const struct slice *name = klinks_list(all->meta, KMIRRORS_FOLDER, mem); name->p; name++) {
        const struct ktopic *t = ktopics_get(&all->meta->topics, *name);
        struct kmirror m = kmirror_of(all->meta, t);
        for (struct describe_links_link *to = r->links; m.state && to < r->links + r->links_n;
             to++) {
            if (slice_eq(m.link, to->name) && !t->image->deleting) {
                put_mirror(t, &m, mem, &to->mirrors[to->mirrors_n++]);
            }
        }
    }
}

struct describe_links_response *kmirrors_describe(const struct kmirrors *all, struct slice link,
                                                  struct arena *mem)
{
    struct describe_links_response *r = kmsg_make(mem, &kmsg_describe_links_response, 1);
    r->has_goals = true;
    r->links = arena_alloc(mem, all->meta->entities.links_n * sizeof(*r->links));
    for (const struct slice *name = klinks_list(all->meta, KLINKS_FOLDER, mem); name->p; name++) {
        struct klink_conf c = klink_conf_get(all->meta, *name);
        if (c.entity && (!link.p || slice_eq(link, *name))) {
            put_link(all, &c, mem, &r->links[r->links_n++]);
        }
    }
    return r;
}
