// SPDX-License-Identifier: Apache-2.0
//
// The topics that the members of a consumer group have subscribed to. The coordinator treats
// classic members' metadata as opaque, except that it must know which offsets are still in use. All
// versions of a subscription begin with the fields of version 0. Kafka:
// GroupMetadata.computeSubscribedTopics
#include "broker/coordination/group/coord.h"
#include "broker/limits.h"

static void add(struct ksubscription *s, struct kgroup_coord *c, struct slice topic)
{
    if (topic.p && !kgroup_table_get(&s->topics, topic)) {
        struct kname *x = arena_zalloc(&c->frame.mem, sizeof(*x));
        x->name = topic;
        kgroup_table_put(c, &s->topics, x);
    }
}

static void add_all(struct ksubscription *s, struct kgroup_coord *c, struct kcatalog_list topics)
{
    for (int32_t i = 0; i < topics.n; i++) {
        add(s, c, topics.of[i]->name.name);
    }
}

// A name also counts if the catalog lacks its topic, which may have no id or be unknown so far.
static void take_modern(struct ksubscription *s, struct kgroup_coord *c, const struct kgroup *g)
{
    const struct kmodern_subscription *of;
    TAILQ_FOREACH (of, &g->modern->subscriptions, link) {
        add_all(s, c, of->names);
    }
    const struct kpattern *p;
    TAILQ_FOREACH (p, &g->modern->patterns, link) {
        add_all(s, c, p->topics);
        s->unknown = s->unknown || (!p->has_record && !p->failure);
    }
}

static void take_topology(struct ksubscription *s, struct kgroup_coord *c, const struct kgroup *g)
{
    const struct ktopology *t = kgroup_members(g) ? g->modern->streams->topology : NULL;
    for (int32_t i = 0; t && i < t->topics_n; i++) {
        if (t->topics[i].reader) {
            add(s, c, t->topics[i].name);
        }
    }
}

static bool take_topics(struct ksubscription *s, struct kgroup_coord *c, struct slice metadata)
{
    struct kin in = kin_of(metadata);
    kin_i16(&in); // version
    for (int32_t n = kin_i32(&in); n > 0 && !in.err; n--) {
        if (++s->names > KLIMIT_SUBSCRIBED_TOPICS) {
            return false;
        }
        struct slice topic = kin_str(&in);
        add(s, c, topic);
    }
    return !in.err;
}

void ksubscription_init(struct ksubscription *s, struct kgroup_coord *c, const struct kgroup *g)
{
    *s = (struct ksubscription){0};
    if (g->type == KGROUP_STREAMS) {
        take_topology(s, c, g);
    } else if (g->modern) {
        take_modern(s, c, g);
    }
    if (!g->members_n) {
        return;
    }
    s->unknown = !g->protocol.p || !slice_eq_str(g->protocol_type, "consumer");
    const struct kmember *m;
    TAILQ_FOREACH (m, &g->members, link) {
        s->unknown = s->unknown || !take_topics(s, c, kmember_metadata(m));
    }
}

bool ksubscription_has(const struct ksubscription *s, struct slice topic)
{
    return s->unknown || kgroup_table_get(&s->topics, topic);
}

void ksubscription_fini(struct ksubscription *s)
{
    knames_fini(&s->topics);
}
