// SPDX-License-Identifier: Apache-2.0
#include "test/support/ktopology_text.h"

#include <stdlib.h>

#include "base/slice_text.h"

enum { ROOM = 64 }; // of each list

static int32_t number_of(struct slice text, struct arena *a)
{
    return (int32_t)strtol(arena_fmt(a, "%.*s", SLICE_ARG(text)), NULL, 10);
}

static void copartition(struct streams_subtopology *s, struct arena *a)
{
    int16_t *indexes = arena_alloc(a, ROOM * sizeof(*indexes));
    for (int i = 0; i < ROOM; i++) {
        indexes[i] = (int16_t)i;
    }
    s->copartition_groups[s->copartition_groups_n++] = (struct streams_copartition_group){
        indexes, s->source_topics_n, indexes, 0, indexes, s->repartition_source_topics_n};
}

static void read_subtopology(struct slice words, struct streams_subtopology *s, struct arena *a)
{
    s->source_topics = arena_alloc(a, ROOM * sizeof(struct slice));
    s->repartition_sink_topics = arena_alloc(a, ROOM * sizeof(struct slice));
    s->repartition_source_topics = kmsg_make(a, &kmsg_streams_topic_info, ROOM);
    s->state_changelog_topics = kmsg_make(a, &kmsg_streams_topic_info, ROOM);
    s->copartition_groups = kmsg_make(a, &kmsg_streams_copartition_group, 1);
    while (words.n) {
        struct slice word = slice_cut(&words, ' '), rest = slice_skip(word, 1);
        if (word.p[0] == '>') {
            s->repartition_sink_topics[s->repartition_sink_topics_n++] = rest;
        } else if (word.p[0] == '<' || word.p[0] == '+') {
            struct streams_topic_info *to =
                word.p[0] == '<' ? &s->repartition_source_topics[s->repartition_source_topics_n++]
                                 : &s->state_changelog_topics[s->state_changelog_topics_n++];
            to->name = slice_cut(&rest, ':');
            to->partitions = number_of(rest, a);
        } else if (word.p[0] == '=') {
            copartition(s, a);
        } else {
            s->source_topics[s->source_topics_n++] = word;
        }
    }
}

struct streams_topology *ktopology_of_text(const char *text, struct arena *a)
{
    struct streams_topology *t = kmsg_make(a, &kmsg_streams_topology, 1);
    t->subtopologies = kmsg_make(a, &kmsg_streams_subtopology, ROOM);
    for (struct slice rest = arena_copy(a, slice_str(text)); rest.n; t->subtopologies_n++) {
        struct streams_subtopology *s = &t->subtopologies[t->subtopologies_n];
        s->subtopology_id = slice_str(arena_fmt(a, "%d", t->subtopologies_n));
        read_subtopology(slice_trim(slice_cut(&rest, ';')), s, a);
    }
    return t;
}

// ---- tasks

static void add_task(struct streams_task_ids *list, int32_t *n, struct slice word, struct arena *a)
{
    struct slice id = slice_cut(&word, '_');
    if (!*n || !slice_eq(list[*n - 1].subtopology_id, id)) {
        list[(*n)++] = (struct streams_task_ids){id, arena_alloc(a, ROOM * sizeof(int32_t)), 0};
    }
    list[*n - 1].partitions[list[*n - 1].partitions_n++] = number_of(word, a);
}

struct streams_assignment kassignment_of_text(const char *text, struct arena *a)
{
    struct streams_assignment v = {.active_tasks = kmsg_make(a, &kmsg_streams_task_ids, ROOM),
                                   .standby_tasks = kmsg_make(a, &kmsg_streams_task_ids, ROOM),
                                   .warmup_tasks = kmsg_make(a, &kmsg_streams_task_ids, 0)};
    for (struct slice rest = arena_copy(a, slice_str(text)); rest.n;) {
        struct slice word = slice_cut(&rest, ' ');
        if (word.p[0] == 's') {
            add_task(v.standby_tasks, &v.standby_tasks_n, slice_skip(word, 1), a);
        } else {
            add_task(v.active_tasks, &v.active_tasks_n, word, a);
        }
    }
    return v;
}

static const char *append(const char *text, const char *role, const struct streams_task_ids *list,
                          int32_t n, struct arena *a)
{
    for (int32_t i = 0; i < n; i++) {
        for (int32_t k = 0; k < list[i].partitions_n; k++) {
            text = arena_fmt(a, "%s%s%s%.*s_%d", text, *text ? " " : "", role,
                             SLICE_ARG(list[i].subtopology_id), list[i].partitions[k]);
        }
    }
    return text;
}

const char *kassignment_text(const struct streams_assignment *v, struct arena *a)
{
    const char *text = append("", "", v->active_tasks, v->active_tasks_n, a);
    text = append(text, "s", v->standby_tasks, v->standby_tasks_n, a);
    return append(text, "w", v->warmup_tasks, v->warmup_tasks_n, a);
}

struct streams_assignment kassignment_of_response(const struct streams_group_heartbeat_response *v)
{
    return (struct streams_assignment){v->active_tasks,    v->active_tasks_n, v->standby_tasks,
                                       v->standby_tasks_n, v->warmup_tasks,   v->warmup_tasks_n};
}

void kassignment_report(struct streams_assignment v, struct streams_group_heartbeat_request *to)
{
    to->active_tasks = v.active_tasks;
    to->active_tasks_n = v.active_tasks_n;
    to->standby_tasks = v.standby_tasks;
    to->standby_tasks_n = v.standby_tasks_n;
    to->warmup_tasks = v.warmup_tasks;
    to->warmup_tasks_n = v.warmup_tasks_n;
}
