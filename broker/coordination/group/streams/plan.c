// SPDX-License-Identifier: Apache-2.0
//
// The plan of a topology: the partitions of its internal topics, and its tasks. The numbers must be
// Kafka's, because either coordinator may have created the topics. Kafka: InternalTopicManager.
#include <stdarg.h>
#include <stdio.h>

#include "broker/coordination/group/streams/topology.h"

// Returns false, for `return fail(...)` in a step.
__attribute__((format(printf, 3, 4))) static bool fail(struct ktopology *t,
                                                       enum kstreams_status status, const char *fmt,
                                                       ...)
{
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(t->detail, sizeof(t->detail), fmt, ap);
    va_end(ap);
    t->status = status;
    return false;
}

static int32_t higher(int32_t a, int32_t b)
{
    return a > b ? a : b;
}

static int32_t partitions_of(const struct ktopology_topic *topic)
{
    return topic->is->partitions ? topic->is->partitions : topic->planned;
}

// ---- missing topics

static bool is_missing(const struct ktopology_topic *topic, enum kstreams_status status)
{
    bool is_needed = status == KSTREAMS_MISSING_SOURCES ? topic->is_source : topic->info != NULL;
    return is_needed && !topic->is->partitions;
}

static bool check_missing(struct ktopology *t, enum kstreams_status status, const char *before,
                          const char *after)
{
    enum { SHOWN = 3 };
    struct buf names = {0};
    int32_t n = 0;
    for (int32_t i = 0; i < t->topics_n; i++) {
        if (is_missing(&t->topics[i], status) && n++ < SHOWN) {
            buf_fmt(&names, "%s%.*s", n > 1 ? ", " : "", SLICE_ARG(t->topics[i].name));
        }
    }
    if (n > SHOWN) {
        buf_fmt(&names, " and %d additional topics", n - SHOWN);
    }
    if (n) {
        fail(t, status, "%s%.*s%s", before, SLICE_ARG(buf_slice(&names)), after);
    }
    buf_fini(&names);
    return !n;
}

struct create_topics_request ktopology_missing(const struct ktopology *t, struct arena *a)
{
    struct create_topics_request q = {0};
    if (t->status != KSTREAMS_MISSING_INTERNAL_TOPICS) {
        return q;
    }
    q.topics = kmsg_make(a, &kmsg_create_topics_request_topic, t->topics_n);
    for (const struct ktopology_topic *x = t->topics; x < t->topics + t->topics_n; x++) {
        if (!is_missing(x, t->status)) {
            continue;
        }
        struct create_topics_request_topic *to = &q.topics[q.topics_n++];
        to->name = arena_copy(a, x->name);
        to->num_partitions = x->planned;
        to->replication_factor =
            (int16_t)(x->info->replication_factor ? x->info->replication_factor : -1);
        to->configs = kmsg_make(a, &kmsg_create_topics_request_config, x->info->topic_configs_n);
        for (; to->configs_n < x->info->topic_configs_n; to->configs_n++) {
            const struct streams_key_value *from = &x->info->topic_configs[to->configs_n];
            to->configs[to->configs_n] = (struct create_topics_request_config){
                arena_copy(a, from->key), arena_copy(a, from->value)};
        }
    }
    return q;
}

// ---- repartition topics. Kafka: RepartitionTopics

// Returns whether a sink has got its partitions. Sets *waits if one needs another round.
static bool plan_sinks(const struct ksubtopology *s, bool *waits)
{
    bool is_open = false;
    for (int32_t i = 0; i < s->sinks.n; i++) {
        is_open = is_open || !s->sinks.of[i]->planned;
    }
    int32_t widest = 0;
    for (int32_t i = 0; is_open && i < s->inputs.n; i++) {
        const struct ktopology_topic *from = s->inputs.of[i];
        widest = higher(widest, i < s->is->source_topics_n ? from->is->partitions : from->planned);
    }
    for (int32_t i = 0; i < s->sinks.n; i++) {
        s->sinks.of[i]->planned = s->sinks.of[i]->planned ? s->sinks.of[i]->planned : widest;
    }
    *waits = *waits || (is_open && !widest);
    return widest > 0;
}

static bool plan_repartitions(struct ktopology *t)
{
    for (int32_t i = 0; i < t->topics_n; i++) {
        t->topics[i].planned = t->topics[i].fixed;
    }
    for (bool waits = true; waits;) {
        bool has_advanced = waits = false;
        for (int32_t i = 0; i < t->subtopologies_n; i++) {
            has_advanced |= plan_sinks(t->kafkas_order[i], &waits);
        }
        if (waits && !has_advanced) {
            return fail(t, KSTREAMS_INVALID,
                        "Failed to compute number of partitions for all repartition topics. There "
                        "may be loops in the topology that cannot be resolved.");
        }
    }
    for (const struct ktopology_topic *x = t->topics; x < t->topics + t->topics_n; x++) {
        if (x->is_repartition && !x->planned) {
            return fail(
                t, KSTREAMS_INVALID,
                "Failed to compute number of partitions for all repartition topics, because "
                "a repartition source topic is never used as a sink topic.");
        }
    }
    return true;
}

// ---- copartitioned topics. Kafka: CopartitionedTopicsEnforcer

struct copartition {
    const struct ksubtopology *of;
    const struct streams_copartition_group *group;
    int32_t n;
};

static struct ktopology_topic *member_of(const struct copartition *c, int32_t i)
{
    const struct streams_copartition_group *g = c->group;
    return c->of->inputs
        .of[i < g->source_topics_n ? g->source_topics[i]
                                   : c->of->is->source_topics_n +
                                         g->repartition_source_topics[i - g->source_topics_n]];
}

// The partitions on which all fixed repartition topics of the topology agree, or 0.
static int32_t commonly_fixed(const struct ktopology *t)
{
    int32_t n = 0;
    for (const struct ktopology_topic *x = t->topics; x < t->topics + t->topics_n; x++) {
        if (x->fixed && n && n != partitions_of(x)) {
            return 0;
        }
        n = x->fixed ? partitions_of(x) : n;
    }
    return n;
}

// A source decides, else a fixed repartition topic, else the widest one. Kafka also lets the fixed
// topics of other groups decide, and fails if those differ. Here they count only if they agree.
static bool copartition(struct ktopology *t, const struct copartition *c, int32_t common)
{
    const struct ktopology_topic *source = NULL, *fixed = NULL;
    int32_t widest = 0;
    for (int32_t i = 0; i < c->n; i++) {
        const struct ktopology_topic *x = member_of(c, i);
        if (!x->is_repartition && source && partitions_of(source) != partitions_of(x)) {
            return fail(
                t, KSTREAMS_WRONG_PARTITIONS,
                "Following topics do not have the same number of partitions: [{%.*s=%d, %.*s=%d}]",
                SLICE_ARG(source->name), partitions_of(source), SLICE_ARG(x->name),
                partitions_of(x));
        }
        source = source || x->is_repartition ? source : x;
        fixed = x->fixed ? x : fixed;
        widest = higher(widest, partitions_of(x));
    }
    int32_t n = source   ? partitions_of(source)
                : fixed  ? partitions_of(fixed)
                : common ? common
                         : widest;
    for (int32_t i = 0; i < c->n; i++) {
        struct ktopology_topic *x = member_of(c, i);
        if (x->fixed && partitions_of(x) != n) {
            return fail(
                t, KSTREAMS_WRONG_PARTITIONS,
                "Number of partitions [%d] of repartition topic [%.*s] doesn't match number "
                "of partitions [%d] of the source topic.",
                partitions_of(x), SLICE_ARG(x->name), n);
        }
        x->planned = x->is_repartition && !x->fixed ? n : x->planned;
    }
    return true;
}

static bool plan_copartitions(struct ktopology *t)
{
    int32_t common = commonly_fixed(t);
    for (int32_t i = 0; i < t->subtopologies_n; i++) {
        const struct ksubtopology *s = t->kafkas_order[i];
        for (int32_t k = 0; k < s->is->copartition_groups_n; k++) {
            const struct streams_copartition_group *g = &s->is->copartition_groups[k];
            struct copartition c = {s, g, g->source_topics_n + g->repartition_source_topics_n};
            if (!copartition(t, &c, common)) {
                return false;
            }
        }
    }
    return true;
}

// ---- tasks

static bool plan_tasks(struct ktopology *t)
{
    for (int32_t i = 0; i < t->subtopologies_n; i++) {
        struct ksubtopology *s = t->kafkas_order[i];
        s->tasks = 0;
        for (int32_t k = 0; k < s->inputs.n; k++) {
            s->tasks = higher(s->tasks, partitions_of(s->inputs.of[k]));
        }
        if (!s->tasks) {
            return fail(t, KSTREAMS_INVALID, "No source topics found for subtopology %.*s",
                        SLICE_ARG(s->is->subtopology_id));
        }
        for (int32_t k = 0; k < s->changelogs.n; k++) {
            s->changelogs.of[k]->planned = s->tasks;
        }
    }
    return true;
}

static bool check_existing(struct ktopology *t)
{
    for (const struct ktopology_topic *x = t->topics; x < t->topics + t->topics_n; x++) {
        if (x->info && partitions_of(x) != x->planned) {
            return fail(
                t, KSTREAMS_WRONG_PARTITIONS,
                "Existing topic %.*s has different number of partitions: expected %d, found %d",
                SLICE_ARG(x->name), x->planned, partitions_of(x));
        }
    }
    return true;
}

void ktopology_plan(struct ktopology *t)
{
    if (t->seen == t->catalog->changes) {
        return;
    }
    uint64_t hash = 0;
    for (int32_t i = 0; i < t->topics_n; i++) {
        hash += t->topics[i].is->partitions ? t->topics[i].is->hash : 0;
    }
    bool is_current = t->seen && t->hash == (int64_t)hash;
    t->seen = t->catalog->changes;
    t->hash = (int64_t)hash;
    if (t->fault) {
        fail(t, KSTREAMS_INVALID, "%s", t->fault);
    } else if (!is_current &&
               check_missing(t, KSTREAMS_MISSING_SOURCES, "Source topics ", " are missing.") &&
               plan_repartitions(t) && plan_copartitions(t) && plan_tasks(t) && check_existing(t) &&
               check_missing(t, KSTREAMS_MISSING_INTERNAL_TOPICS,
                             "Internal topics are missing: ", "")) {
        t->status = KSTREAMS_READY;
    }
}
