// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/topology.h"

const char *kmanage_topology_role_name(enum kmanage_topology_role role)
{
    static const char *const names[] = {"source", "repartition-source", "repartition-sink",
                                        "changelog"};
    return names[role];
}

static void add(struct kmanage_subtopology *p, struct slice name, enum kmanage_topology_role role)
{
    p->topics[p->topics_n++] = (struct kmanage_topology_topic){name, role, -1};
}

static struct kmanage_subtopology part_of(
    struct ktask *t, const struct streams_group_describe_response_subtopology *r)
{
    struct kmanage_subtopology p = {.id = r->subtopology_id,
                                    .tasks = -1,
                                    .sources_n =
                                        r->source_topics_n + r->repartition_source_topics_n};
    p.topics =
        KMANAGE_ARRAY(t, struct kmanage_topology_topic,
                      p.sources_n + r->repartition_sink_topics_n + r->state_changelog_topics_n);
    for (int32_t i = 0; i < r->source_topics_n; i++) {
        add(&p, r->source_topics[i], KMANAGE_TOPOLOGY_SOURCE);
    }
    for (int32_t i = 0; i < r->repartition_source_topics_n; i++) {
        add(&p, r->repartition_source_topics[i].name, KMANAGE_TOPOLOGY_REPARTITION_SOURCE);
    }
    for (int32_t i = 0; i < r->repartition_sink_topics_n; i++) {
        add(&p, r->repartition_sink_topics[i], KMANAGE_TOPOLOGY_REPARTITION_SINK);
    }
    for (int32_t i = 0; i < r->state_changelog_topics_n; i++) {
        add(&p, r->state_changelog_topics[i].name, KMANAGE_TOPOLOGY_CHANGELOG);
    }
    return p;
}

struct kmanage_topology *kmanage_topology_of(
    struct ktask *t, const struct streams_group_describe_response_topology *r)
{
    struct kmanage_topology *x = KMANAGE_ARRAY(t, struct kmanage_topology, 1);
    x->epoch = r->epoch;
    x->parts = KMANAGE_ARRAY(t, struct kmanage_subtopology, r->subtopologies_n + 1);
    for (; x->parts_n < r->subtopologies_n; x->parts_n++) {
        x->parts[x->parts_n] = part_of(t, &r->subtopologies[x->parts_n]);
    }
    kmanage_sort(x->parts, x->parts_n, sizeof(*x->parts));
    return x;
}

// A subtopology has as many tasks as its widest source has partitions.
static int32_t tasks_of(const struct kmanage_subtopology *p)
{
    int32_t most = -1;
    for (int32_t i = 0; i < p->sources_n; i++) {
        if (p->topics[i].partitions <= 0) {
            return -1;
        }
        most = p->topics[i].partitions > most ? p->topics[i].partitions : most;
    }
    return most;
}

void kmanage_topology_count(struct kmanage_topology *x, const struct kmanage_topology_topic *counts,
                            int32_t n)
{
    for (struct kmanage_subtopology *p = x->parts; p < x->parts + x->parts_n; p++) {
        for (int32_t i = 0; i < p->topics_n; i++) {
            const struct kmanage_topology_topic *found =
                kmanage_find(counts, n, sizeof(*counts), p->topics[i].name);
            p->topics[i].partitions = found ? found->partitions : -1;
        }
        p->tasks = tasks_of(p);
    }
}

// ---- the status

enum flaw { NO_SOURCE, CHANGELOG_DIFFERS, SOURCE_DIFFERS, SINK_DIFFERS, NO_INTERNAL, NO_FLAW };
_Static_assert((int)NO_FLAW == (int)KMANAGE_TOPOLOGY_STATUS_MAX,
               "the status has one flaw of each kind");

static enum flaw flaw_of(const struct kmanage_subtopology *p,
                         const struct kmanage_topology_topic *x)
{
    if (x->partitions == 0) {
        return x->role == KMANAGE_TOPOLOGY_SOURCE ? NO_SOURCE : NO_INTERNAL;
    }
    if (x->partitions < 0 || p->tasks < 0 || x->partitions == p->tasks) {
        return NO_FLAW;
    }
    return x->role == KMANAGE_TOPOLOGY_CHANGELOG          ? CHANGELOG_DIFFERS
           : x->role == KMANAGE_TOPOLOGY_REPARTITION_SINK ? SINK_DIFFERS
                                                          : SOURCE_DIFFERS;
}

// A response has neither the joins nor the counts that the application has chosen, so two of the
// sentences name a condition.
static const char *flaw_text(struct ktask *t, const struct kmanage_subtopology *p,
                             const struct kmanage_topology_topic *x, enum flaw flaw)
{
    if (flaw == NO_SOURCE || flaw == NO_INTERNAL) {
        return arena_fmt(&t->mem, "the %s topic %.*s does not exist",
                         flaw == NO_SOURCE ? "source" : "internal", SLICE_ARG(x->name));
    }
    return arena_fmt(&t->mem, "the subtopology %.*s has %d tasks, but %.*s has %d partition%s%s",
                     SLICE_ARG(p->id), p->tasks, SLICE_ARG(x->name), x->partitions,
                     x->partitions == 1 ? "" : "s",
                     flaw == SOURCE_DIFFERS ? "; a join needs equal numbers"
                     : flaw == SINK_DIFFERS
                         ? "; they must be equal unless the topology sets the number"
                         : "");
}

void kmanage_topology_explain(struct ktask *t, struct kmanage_topology *x)
{
    const char *first[NO_FLAW] = {0};
    for (const struct kmanage_subtopology *p = x->parts; p < x->parts + x->parts_n; p++) {
        for (int32_t i = 0; i < p->topics_n; i++) {
            enum flaw flaw = flaw_of(p, &p->topics[i]);
            if (flaw != NO_FLAW && !first[flaw]) {
                first[flaw] = flaw_text(t, p, &p->topics[i], flaw);
            }
        }
    }
    for (enum flaw flaw = 0; flaw < NO_FLAW; flaw++) {
        // Internal topics are created only when all sources exist.
        if (first[flaw] && !(flaw == NO_INTERNAL && first[NO_SOURCE])) {
            x->status[x->status_n++] = first[flaw];
        }
    }
}

bool kmanage_topology_has_state(const struct kmanage_topology *x)
{
    for (const struct kmanage_subtopology *p = x->parts; p < x->parts + x->parts_n; p++) {
        if (p->topics_n > 0 && p->topics[p->topics_n - 1].role == KMANAGE_TOPOLOGY_CHANGELOG) {
            return true;
        }
    }
    return false;
}

void kmanage_topology_json(struct json *j, const char *key, const struct kmanage_topology *x)
{
    json_begin_object(j, key);
    json_int(j, "epoch", x->epoch);
    json_begin_array(j, "subtopologies");
    for (const struct kmanage_subtopology *p = x->parts; p < x->parts + x->parts_n; p++) {
        json_begin_object(j, NULL);
        json_text(j, "id", p->id);
        json_int_or_null(j, "tasks", p->tasks);
        json_begin_array(j, "topics");
        for (int32_t i = 0; i < p->topics_n; i++) {
            json_begin_object(j, NULL);
            json_text(j, "topic", p->topics[i].name);
            json_text(j, "role", slice_str(kmanage_topology_role_name(p->topics[i].role)));
            json_int_or_null(j, "partitions", p->topics[i].partitions);
            json_object_end(j);
        }
        json_array_end(j);
        json_object_end(j);
    }
    json_array_end(j);
    json_object_end(j);
}
