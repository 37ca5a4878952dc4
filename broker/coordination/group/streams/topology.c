// SPDX-License-Identifier: Apache-2.0
//
// Keeps a topology, and resolves the names in it. A loaded record can have any content, so a
// topology that contradicts itself is kept too, with its fault.
#include "broker/coordination/group/streams/topology.h"

#include <stdlib.h>

#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/limits.h"

static void *make(struct ktopology *t, size_t n, size_t size)
{
    return arena_zalloc(&t->mem, (n + 1) * size);
}

static size_t count_names(const struct streams_topology *v)
{
    size_t n = 0;
    for (int32_t i = 0; i < v->subtopologies_n; i++) {
        const struct streams_subtopology *s = &v->subtopologies[i];
        n += (size_t)s->source_topics_n + (size_t)s->repartition_source_topics_n +
             (size_t)s->repartition_sink_topics_n + (size_t)s->state_changelog_topics_n;
    }
    return n;
}

const char *ktopology_check_size(const struct streams_topology *value)
{
    return value->subtopologies_n > KLIMIT_SUBTOPOLOGIES ? KLIMIT_NAME(SUBTOPOLOGIES)
           : count_names(value) > KLIMIT_TOPOLOGY_TOPICS ? KLIMIT_NAME(TOPOLOGY_TOPICS)
                                                         : NULL;
}

// ---- finding

static int compare_topic(const void *name, const void *topic)
{
    return kname_compare(*(const struct slice *)name,
                         ((const struct ktopology_topic *)topic)->name);
}

struct ktopology_topic *ktopology_find_topic(const struct ktopology *t, struct slice name)
{
    return bsearch(&name, t->topics, (size_t)t->topics_n, sizeof(*t->topics), compare_topic);
}

static int compare_ids(const void *a, const void *b)
{
    const struct ksubtopology *x = a, *y = b;
    return kname_compare(x->is->subtopology_id, y->is->subtopology_id);
}

const struct ksubtopology *ktopology_find(const struct ktopology *t, struct slice id)
{
    struct ksubtopology key = {.is = &(struct streams_subtopology){.subtopology_id = id}};
    return bsearch(&key, t->subtopologies, (size_t)t->subtopologies_n, sizeof(key), compare_ids);
}

bool ktopology_equals(const struct ktopology *t, const struct streams_topology *value)
{
    const struct kmsg_form form = {&kmsg_streams_subtopology, 0, true};
    bool same = value->epoch == t->value.epoch && value->subtopologies_n == t->subtopologies_n;
    bool *is_seen = mem_zalloc((size_t)t->subtopologies_n + 1);
    struct buf ours = {0}, theirs = {0};
    for (int32_t i = 0; same && i < value->subtopologies_n; i++) {
        const struct ksubtopology *s = ktopology_find(t, value->subtopologies[i].subtopology_id);
        same = s && !is_seen[s - t->subtopologies];
        if (same) {
            is_seen[s - t->subtopologies] = true;
            buf_clear(&ours);
            buf_clear(&theirs);
            kmsg_encode(&ours, form, s->is);
            kmsg_encode(&theirs, form, &value->subtopologies[i]);
            same = slice_eq(buf_slice(&ours), buf_slice(&theirs));
        }
    }
    buf_fini(&ours);
    buf_fini(&theirs);
    mem_free(is_seen);
    return same;
}

// ---- making

static void copy_value(struct ktopology *t, const struct streams_topology *value)
{
    const struct kmsg_form form = {&kmsg_streams_topology, 0, true};
    struct buf bytes = {0};
    kmsg_encode(&bytes, form, value);
    struct kin in = kin_of(arena_copy(&t->mem, buf_slice(&bytes)));
    kmsg_decode(&in, form, SIZE_MAX, &t->mem, &t->value);
    must(!in.err);
    buf_fini(&bytes);
}

static void hold_topics(struct ktopology *t)
{
    struct slice *names = mem_alloc((count_names(&t->value) + 1) * sizeof(*names));
    int32_t n = 0;
    for (int32_t i = 0; i < t->value.subtopologies_n; i++) {
        const struct streams_subtopology *s = &t->value.subtopologies[i];
        for (int32_t k = 0; k < s->source_topics_n; k++) {
            names[n++] = s->source_topics[k];
        }
        for (int32_t k = 0; k < s->repartition_source_topics_n; k++) {
            names[n++] = s->repartition_source_topics[k].name;
        }
        for (int32_t k = 0; k < s->repartition_sink_topics_n; k++) {
            names[n++] = s->repartition_sink_topics[k];
        }
        for (int32_t k = 0; k < s->state_changelog_topics_n; k++) {
            names[n++] = s->state_changelog_topics[k].name;
        }
    }
    t->held = kcatalog_list_new(t->catalog, names, n);
    mem_free(names);
    t->topics = make(t, (size_t)t->held.n, sizeof(*t->topics));
    for (; t->topics_n < t->held.n; t->topics_n++) {
        const struct kcatalog_topic *is = t->held.of[t->topics_n];
        t->topics[t->topics_n] = (struct ktopology_topic){.name = is->name.name, .is = is};
    }
}

static struct ktopology_topics make_list(struct ktopology *t, int32_t room)
{
    return (struct ktopology_topics){
        (struct ktopology_topic **)make(t, (size_t)room, sizeof(struct ktopology_topic *)), 0};
}

static struct ktopology_topic *add(struct ktopology *t, struct ktopology_topics *to,
                                   struct slice name)
{
    return to->of[to->n++] = ktopology_find_topic(t, name);
}

static void resolve(struct ktopology *t, struct ksubtopology *s)
{
    const struct streams_subtopology *v = s->is;
    s->inputs = make_list(t, v->source_topics_n + v->repartition_source_topics_n);
    s->sinks = make_list(t, v->repartition_sink_topics_n);
    s->changelogs = make_list(t, v->state_changelog_topics_n);
    for (int32_t i = 0; i < v->source_topics_n; i++) {
        add(t, &s->inputs, v->source_topics[i])->is_source = true;
    }
    for (int32_t i = 0; i < v->repartition_source_topics_n; i++) {
        const struct streams_topic_info *info = &v->repartition_source_topics[i];
        struct ktopology_topic *topic = add(t, &s->inputs, info->name);
        topic->info = info;
        topic->is_repartition = true;
        topic->fixed = info->partitions ? info->partitions : topic->fixed;
    }
    for (int32_t i = 0; i < s->inputs.n; i++) {
        s->inputs.of[i]->reader = s;
    }
    for (int32_t i = 0; i < v->repartition_sink_topics_n; i++) {
        add(t, &s->sinks, v->repartition_sink_topics[i]);
    }
    for (int32_t i = 0; i < v->state_changelog_topics_n; i++) {
        add(t, &s->changelogs, v->state_changelog_topics[i].name)->info =
            &v->state_changelog_topics[i];
    }
}

// A repartition topic with several writers gets its partitions from the first one that Kafka finds
// in its HashMap. Any other order could reject the topics that Kafka has created.
static void order_as_kafka(struct ktopology *t)
{
    uint32_t buckets = 16, n = (uint32_t)t->subtopologies_n;
    while (n > buckets / 4 * 3) {
        buckets *= 2;
    }
    uint32_t *starts = mem_zalloc(((size_t)buckets + 1 + n) * sizeof(*starts));
    uint32_t *bucket = starts + buckets + 1;
    for (uint32_t i = 0; i < n; i++) {
        uint32_t hash = (uint32_t)ktext_hash(t->value.subtopologies[i].subtopology_id);
        bucket[i] = (hash ^ hash >> 16) % buckets;
        starts[bucket[i] + 1]++;
    }
    for (uint32_t i = 0; i < buckets; i++) {
        starts[i + 1] += starts[i];
    }
    uint32_t *places = bucket;
    for (uint32_t i = 0; i < n; i++) {
        places[i] = starts[bucket[i]]++;
    }
    t->kafkas_order = (struct ksubtopology **)make(t, n, sizeof(struct ksubtopology *));
    for (struct ksubtopology *s = t->subtopologies; s < t->subtopologies + n; s++) {
        t->kafkas_order[places[s->is - t->value.subtopologies]] = s;
    }
    mem_free(starts);
}

static bool are_below(const int16_t *indexes, int32_t n, int32_t end)
{
    bool all = true;
    for (int32_t i = 0; i < n; i++) {
        all = all && indexes[i] >= 0 && indexes[i] < end;
    }
    return all;
}

static const char *fault_of(const struct ktopology *t, const struct ksubtopology *s)
{
    const struct streams_subtopology *v = s->is;
    if (s > t->subtopologies && compare_ids(s - 1, s) == 0) {
        return "Two subtopologies have the same id.";
    }
    for (int32_t i = 0; i < v->copartition_groups_n; i++) {
        const struct streams_copartition_group *g = &v->copartition_groups[i];
        if (!are_below(g->source_topics, g->source_topics_n, v->source_topics_n) ||
            !are_below(g->repartition_source_topics, g->repartition_source_topics_n,
                       v->repartition_source_topics_n)) {
            return "A copartition group names a topic that its subtopology does not read.";
        }
    }
    for (int32_t i = 0; i < v->repartition_source_topics_n; i++) {
        if (v->repartition_source_topics[i].partitions < 0) {
            return "A repartition topic has a negative number of partitions.";
        }
    }
    return NULL;
}

struct ktopology *ktopology_new(struct kcatalog *catalog, const struct streams_topology *value)
{
    struct ktopology *t = mem_zalloc(sizeof(*t));
    t->catalog = catalog;
    copy_value(t, value);
    hold_topics(t);
    t->subtopologies = make(t, (size_t)value->subtopologies_n, sizeof(*t->subtopologies));
    for (; t->subtopologies_n < value->subtopologies_n; t->subtopologies_n++) {
        t->subtopologies[t->subtopologies_n].is = &t->value.subtopologies[t->subtopologies_n];
    }
    qsort(t->subtopologies, (size_t)t->subtopologies_n, sizeof(*t->subtopologies), compare_ids);
    order_as_kafka(t);
    t->fault = value->epoch < 0 ? "The topology epoch is negative." : NULL;
    for (int32_t i = 0; i < t->subtopologies_n; i++) {
        resolve(t, t->kafkas_order[i]);
        t->fault = t->fault ? t->fault : fault_of(t, t->kafkas_order[i]);
    }
    ktopology_plan(t);
    return t;
}

void ktopology_free(struct ktopology **t)
{
    if (*t) {
        kcatalog_list_free((*t)->catalog, &(*t)->held);
        arena_fini(&(*t)->mem);
        mem_free(*t);
        *t = NULL;
    }
}

size_t ktopology_bytes(const struct ktopology *t)
{
    size_t bytes = sizeof(*t) + arena_size(&t->mem);
    for (int32_t i = 0; i < t->topics_n; i++) {
        bytes += 2 * sizeof(struct kcatalog_topic) + t->topics[i].name.n;
    }
    return bytes;
}
