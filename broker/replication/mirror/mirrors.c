// SPDX-License-Identifier: Apache-2.0
#include "base/mem.h"
#include "broker/replication/mirror/parts.h"

// ---- sources

static void on_retry(void *source)
{
    struct ksource *s = source;
    for (struct kcopy *c; (c = TAILQ_FIRST(&s->delayed));) {
        kcopy_move(c, c->is_prepared ? &s->unplaced : &s->fresh);
    }
}

static void interrupt_lane(struct klane *l)
{
    for (struct kcopy *c; (c = TAILQ_FIRST(&l->requested)) || (c = TAILQ_FIRST(&l->due));) {
        kcopy_interrupt(c);
        kcopy_move(c, &l->source->unplaced);
    }
}

static void configure(struct ksource *s, const struct klink_conf *conf)
{
    struct klane *l;
    s->is_paused = conf->is_paused;
    s->rate.rate = (double)conf->rate;
    s->has_own_retention = conf->has_own_retention;
    LIST_FOREACH (l, &s->lanes, link) {
        if (s->is_paused) {
            interrupt_lane(l);
        }
    }
}

struct ksource *ksource_find(const struct kmirrors *all, struct slice name)
{
    struct ksource *s = LIST_FIRST(&all->sources);
    while (s && !slice_eq(s->name, name)) {
        s = LIST_NEXT(s, link);
    }
    return s;
}

const struct ktopic *ksource_topic(const struct ksource *s, struct slice name, struct arena *mem)
{
    struct slice own = klink_own_name(&s->names, name, mem);
    return own.p ? ktopics_get(&s->all->meta->topics, own) : NULL;
}

struct slice kcopy_source_name(const struct kcopy *c, struct arena *mem)
{
    return arena_copy(mem,
                      klink_source_name(&c->source->names, c->replica->topic->image->name, mem));
}

struct kcopy *kcopy_find(const struct ktopic *t, int32_t index, const struct kcopies *in)
{
    const struct kreplica *p = t && index >= 0 && index < t->replicas_n ? t->replicas[index] : NULL;
    return p && p->copy && p->copy->queue == in ? p->copy : NULL;
}

static struct ksource *new_source(struct kmirrors *all, const struct klink_conf *conf)
{
    struct ksource *s = mem_alloc(sizeof(*s));
    *s = (struct ksource){.all = all,
                          .name = ktext_keep(conf->name),
                          .client = ktext_keep(conf->client),
                          .cluster_id = ktext_keep(conf->cluster_id),
                          .names.prefix = ktext_keep(conf->prefix),
                          .names.source_prefix = ktext_keep(conf->source_prefix),
                          .rate.at = all->env->now};
    struct kcopies *queues[] = {&s->fresh, &s->confirmed, &s->unplaced, &s->asking,
                                &s->lost,  &s->seeking,   &s->delayed};
    for (size_t i = 0; i < sizeof(queues) / sizeof(struct kcopies *); i++) {
        TAILQ_INIT(queues[i]);
    }
    ktimer_init(&s->retry, on_retry, s);
    configure(s, conf);
    LIST_INSERT_HEAD(&all->sources, s, link);
    return s;
}

static void free_source(struct ksource *s)
{
    for (struct kcopy *c = LIST_FIRST(&s->copies), *next; c; c = next) {
        next = LIST_NEXT(c, of_source);
        kcopy_end(c);
    }
    klanes_run(s); // it frees empty ones
    kprepare_cancel(s);
    ktask_fini(&s->lookup);
    kforeign_release(&s->foreign);
    kloop_cancel(s->all->loop, &s->retry);
    kloop_cancel(s->all->loop, &s->throttle);
    ktext_drop(&s->name);
    ktext_drop(&s->client);
    ktext_drop(&s->cluster_id);
    ktext_drop(&s->names.prefix);
    ktext_drop(&s->names.source_prefix);
    LIST_REMOVE(s, link);
    mem_free(s);
}

// ---- changes of the metadata

// Nothing may be appended for a state that has ended, so this does not wait for the next round.
static void end_outdated(struct kmirrors *all, struct slice topic)
{
    const struct ktopic *t = ktopics_get(&all->meta->topics, topic);
    struct kmirror m = kmirror_of(all->meta, t);
    for (int32_t i = 0; t && i < t->replicas_n; i++) {
        struct kcopy *c = t->replicas[i] ? t->replicas[i]->copy : NULL;
        if (c && (c->state != m.state || c->since_ms != m.since_ms)) {
            kcopy_end(c);
        } else if (c) {
            c->tombstones_ms = m.tombstones_ms;
        }
    }
}

static void update_source(struct kmirrors *all, struct slice name)
{
    struct ksource *s = ksource_find(all, name);
    struct klink_conf conf = klink_conf_get(all->meta, name);
    if (s && slice_eq(s->client, conf.client) && slice_eq(s->cluster_id, conf.cluster_id) &&
        slice_eq(s->names.prefix, conf.prefix) &&
        slice_eq(s->names.source_prefix, conf.source_prefix)) {
        configure(s, &conf);
    } else if (s) {
        free_source(s);
    }
}

void kmirrors_on_metadata(struct kmirrors *all, const struct kmetadata_delta *d)
{
    const struct kentity *e = d->entity ? d->entity : d->removed_entity;
    struct slice path = e ? e->name.name : SLICE_NULL;
    if (slice_has_prefix(path, SLICE_LIT(KMIRRORS_FOLDER))) {
        end_outdated(all, slice_skip(path, strlen(KMIRRORS_FOLDER)));
    } else if (slice_has_prefix(path, SLICE_LIT(KLINKS_FOLDER))) {
        update_source(all, slice_skip(path, strlen(KLINKS_FOLDER)));
    }
    all->is_stale |= klinks_own_path(path);
}

// ---- rounds

// NULL: there is no such link.
static struct ksource *source_of(struct kmirrors *all, struct slice link)
{
    struct ksource *s = ksource_find(all, link);
    struct klink_conf conf = s ? (struct klink_conf){0} : klink_conf_get(all->meta, link);
    return conf.entity ? new_source(all, &conf) : s;
}

static void add_copies(struct kmirrors *all)
{
    const struct ktopic *topic = NULL;
    struct ksource *s = NULL;
    struct kmirror m = {0};
    struct kreplica *p;
    TAILQ_FOREACH (p, &all->replicas->all, link) {
        if (p->copy || p->state != KREPLICA_OPEN || p->core.role != KPART_LEADER) {
            continue;
        }
        if (p->topic != topic) {
            topic = p->topic;
            m = kmirror_of(all->meta, topic);
            bool has_work = m.state && m.state != KMIRROR_CREATING && m.state != KMIRROR_ENDED;
            s = has_work ? source_of(all, m.link) : NULL;
        }
        if (s) {
            kcopy_new(s, p, &m);
        }
    }
}

void kmirrors_run(struct kmirrors *all)
{
    bool stops = kloop_is_stopping(all->loop);
    if (!stops && all->meta->entities.links_n &&
        (all->is_stale || all->leads != all->replicas->leads)) {
        all->is_stale = false;
        all->leads = all->replicas->leads;
        add_copies(all);
    }
    for (struct ksource *s = LIST_FIRST(&all->sources), *next; s; s = next) {
        next = LIST_NEXT(s, link);
        if (stops) {
            free_source(s);
            continue;
        }
        klanes_run(s);
        kprepare_run(s);
        if (!s->is_paused) {
            klookups_run(s);
        }
    }
}

void kmirrors_fini(struct kmirrors *all)
{
    for (struct ksource *s = LIST_FIRST(&all->sources), *next; s; s = next) {
        next = LIST_NEXT(s, link);
        free_source(s);
    }
}
