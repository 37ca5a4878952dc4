// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/group_view.h"

#include <inttypes.h>
#include <stdlib.h>

#include "broker/base/group_config.h"
#include "broker/operate/manage/assignment.h"

// ---- members

static void begin_members(struct ktask *t, struct kmanage_group *g, struct slice state,
                          struct slice protocol, struct slice assignor, int32_t n)
{
    g->state = state;
    g->protocol = protocol;
    g->assignor = assignor;
    g->members = KMANAGE_ARRAY(t, struct kmanage_member, n);
    g->members_n = n;
}

void kgroup_view_classic(struct ktask *t, struct kmanage_group *g,
                         const struct describe_groups_response_group *r)
{
    begin_members(t, g, r->group_state, r->protocol_type, r->protocol_data, r->members_n);
    for (int32_t i = 0; i < r->members_n; i++) {
        const struct describe_groups_response_member *m = &r->members[i];
        g->members[i] = (struct kmanage_member){.id = m->member_id,
                                                .instance_id = m->group_instance_id,
                                                .client_id = m->client_id,
                                                .host = m->client_host,
                                                .epoch = -1,
                                                .lag = -1};
        if (slice_eq_str(r->protocol_type, "consumer")) {
            g->members[i].assigned =
                kassignment_decode(&t->mem, m->member_assignment, &g->members[i].assigned_n);
        }
    }
    kmanage_sort(g->members, g->members_n, sizeof(*g->members));
}

// The two newer protocols have different structs with the same fields.
#define READ_MEMBER(t, to, from)                                                                \
    do {                                                                                        \
        int32_t n = (from)->assignment.topic_partitions_n;                                      \
        *(to) = (struct kmanage_member){.id = (from)->member_id,                                \
                                        .client_id = (from)->client_id,                         \
                                        .host = (from)->client_host,                            \
                                        .rack = (from)->rack_id,                                \
                                        .epoch = (from)->member_epoch,                          \
                                        .assigned_n = n,                                        \
                                        .lag = -1};                                             \
        (to)->assigned = KMANAGE_ARRAY(t, struct kmanage_assigned, n + 1);                      \
        for (int32_t k = 0; k < n; k++) {                                                       \
            (to)->assigned[k] =                                                                 \
                (struct kmanage_assigned){(from)->assignment.topic_partitions[k].topic_name,    \
                                          (from)->assignment.topic_partitions[k].partitions,    \
                                          (from)->assignment.topic_partitions[k].partitions_n}; \
        }                                                                                       \
    } while (0)

void kgroup_view_consumer(struct ktask *t, struct kmanage_group *g,
                          const struct consumer_group_describe_response_group *r)
{
    begin_members(t, g, r->group_state, SLICE_LIT("consumer"), r->assignor_name, r->members_n);
    for (int32_t i = 0; i < r->members_n; i++) {
        READ_MEMBER(t, &g->members[i], &r->members[i]);
        g->members[i].instance_id = r->members[i].instance_id;
    }
    kmanage_sort(g->members, g->members_n, sizeof(*g->members));
}

void kgroup_view_share(struct ktask *t, struct kmanage_group *g,
                       const struct share_group_describe_response_group *r)
{
    begin_members(t, g, r->group_state, SLICE_LIT("share"), r->assignor_name, r->members_n);
    for (int32_t i = 0; i < r->members_n; i++) {
        READ_MEMBER(t, &g->members[i], &r->members[i]);
    }
    kmanage_sort(g->members, g->members_n, sizeof(*g->members));
}

void kgroup_view_streams(struct ktask *t, struct kmanage_group *g,
                         const struct streams_group_describe_response_group *r)
{
    begin_members(t, g, r->group_state, SLICE_LIT("streams"), r->assignor_name, r->members_n);
    g->topology = r->topology ? kmanage_topology_of(t, r->topology) : NULL;
    for (int32_t i = 0; i < r->members_n; i++) {
        const struct streams_group_describe_response_member *m = &r->members[i];
        g->members[i] = (struct kmanage_member){.id = m->member_id,
                                                .instance_id = m->instance_id,
                                                .client_id = m->client_id,
                                                .host = m->client_host,
                                                .rack = m->rack_id,
                                                .epoch = m->member_epoch,
                                                .lag = -1,
                                                .streams = m};
    }
    kmanage_sort(g->members, g->members_n, sizeof(*g->members));
}

static const struct kmanage_subtopology *part_of(const struct kmanage_topology *x,
                                                 const struct streams_task_ids *tasks)
{
    static const struct kmanage_subtopology none;
    const struct kmanage_subtopology *p =
        kmanage_find(x->parts, x->parts_n, sizeof(*x->parts), tasks->subtopology_id);
    return p ? p : &none;
}

static int by_number(const void *a, const void *b)
{
    int32_t x = *(const int32_t *)a, y = *(const int32_t *)b;
    return (x > y) - (x < y);
}

// How many of the sorted numbers are below `bound`.
static int32_t count_below(const int32_t *v, int32_t n, int32_t bound)
{
    int32_t low = 0;
    while (low < n) {
        int32_t middle = low + (n - low) / 2;
        if (v[middle] < bound) {
            low = middle + 1;
        } else {
            n = middle;
        }
    }
    return low;
}

// A task reads its partition of each source that is wide enough to have it.
static void assign_sources(struct ktask *t, struct kmanage_member *m,
                           const struct kmanage_subtopology *p,
                           const struct streams_task_ids *tasks)
{
    int32_t n = tasks->partitions_n, *sorted = KMANAGE_ARRAY(t, int32_t, n + 1);
    for (int32_t i = 0; i < n; i++) {
        sorted[i] = tasks->partitions[i];
    }
    qsort(sorted, (size_t)n, sizeof(*sorted), by_number);
    for (int32_t i = 0; i < p->sources_n; i++) {
        const struct kmanage_topology_topic *x = &p->topics[i];
        int32_t read = x->partitions < 0 ? n : count_below(sorted, n, x->partitions);
        if (read > 0) {
            m->assigned[m->assigned_n++] = (struct kmanage_assigned){x->name, sorted, read};
        }
    }
}

bool kgroup_view_tasks(struct ktask *t, struct kmanage_group *g, int64_t *budget)
{
    for (struct kmanage_member *m = g->members; m < g->members + g->members_n; m++) {
        const struct streams_assignment *a = &m->streams->assignment;
        int64_t n = 0;
        for (int32_t i = 0; i < a->active_tasks_n; i++) {
            n += part_of(g->topology, &a->active_tasks[i])->sources_n;
        }
        if (n > *budget) {
            return false;
        }
        *budget -= n;
        m->assigned = KMANAGE_ARRAY(t, struct kmanage_assigned, n + 1);
        for (int32_t i = 0; i < a->active_tasks_n; i++) {
            assign_sources(t, m, part_of(g->topology, &a->active_tasks[i]), &a->active_tasks[i]);
        }
    }
    return true;
}

// ---- offsets

// Makes room for a position for each partition of a response.
#define BEGIN_POSITIONS(t, g, r)                                       \
    do {                                                               \
        size_t n = 0;                                                  \
        for (int32_t i = 0; i < (r)->topics_n; i++) {                  \
            n += (size_t)(r)->topics[i].partitions_n;                  \
        }                                                              \
        (g)->positions = KMANAGE_ARRAY(t, struct kmanage_position, n); \
    } while (0)

static struct kmanage_position *add(struct kmanage_group *g, struct slice topic, int32_t partition,
                                    int64_t offset)
{
    struct kmanage_position *p = &g->positions[g->positions_n++];
    *p = kmanage_position_of(topic, partition);
    p->offset = offset < 0 ? -1 : offset;
    return p;
}

void kgroup_view_offsets(struct ktask *t, struct kmanage_group *g,
                         const struct offset_fetch_response_group *r)
{
    BEGIN_POSITIONS(t, g, r);
    for (int32_t i = 0; i < r->topics_n; i++) {
        for (int32_t k = 0; k < r->topics[i].partitions_n; k++) {
            const struct offset_fetch_response_partition *x = &r->topics[i].partitions[k];
            struct kmanage_position *p =
                add(g, r->topics[i].name, x->partition_index, x->committed_offset);
            p->metadata = x->metadata;
            kmanage_position_check(t, p, x->error_code, SLICE_NULL);
        }
    }
}

void kgroup_view_share_offsets(struct ktask *t, struct kmanage_group *g,
                               const struct describe_share_group_offsets_response_group *r)
{
    BEGIN_POSITIONS(t, g, r);
    for (int32_t i = 0; i < r->topics_n; i++) {
        for (int32_t k = 0; k < r->topics[i].partitions_n; k++) {
            const struct describe_share_group_offsets_response_partition *x =
                &r->topics[i].partitions[k];
            struct kmanage_position *p = add(g, r->topics[i].topic_name, x->partition_index,
                                             x->error_code ? -1 : x->start_offset);
            // The coordinator's lag leaves out records behind the start that are done.
            p->lag = p->offset < 0 || x->lag < 0 ? -1 : x->lag;
            kmanage_position_check(t, p, x->error_code, x->error_message);
        }
    }
}

// ---- both together

// Of the entries for one partition, that of the coordinator comes first, then those of the members.
static int by_position_and_member(const void *a, const void *b)
{
    const struct kmanage_position *x = a, *y = b;
    int order = kmanage_position_compare(x, y);
    return order ? order : (x->member > y->member) - (x->member < y->member);
}

size_t kgroup_view_count(const struct kmanage_group *g)
{
    size_t n = (size_t)g->positions_n;
    for (int32_t i = 0; i < g->members_n; i++) {
        for (int32_t k = 0; k < g->members[i].assigned_n; k++) {
            n += (size_t)g->members[i].assigned[k].partitions_n;
        }
    }
    return n;
}

static void add_assigned(struct ktask *t, struct kmanage_group *g)
{
    const struct kmanage_position *committed = g->positions;
    g->positions = KMANAGE_ARRAY(t, struct kmanage_position, kgroup_view_count(g));
    for (int32_t i = 0; i < g->positions_n; i++) {
        g->positions[i] = committed[i];
    }
    for (int32_t i = 0; i < g->members_n; i++) {
        for (int32_t k = 0; k < g->members[i].assigned_n; k++) {
            const struct kmanage_assigned *a = &g->members[i].assigned[k];
            for (int32_t j = 0; j < a->partitions_n; j++) {
                add(g, a->topic, a->partitions[j], -1)->member = i;
            }
        }
    }
}

void kgroup_view_assigned(struct ktask *t, struct kmanage_group *g)
{
    if (g->members_n > 0) {
        add_assigned(t, g);
    }
    if (g->positions_n > 1) {
        qsort(g->positions, (size_t)g->positions_n, sizeof(*g->positions), by_position_and_member);
    }
    int32_t n = 0;
    for (int32_t i = 0; i < g->positions_n; i++) {
        struct kmanage_position p = g->positions[i];
        p.member = g->type == KMANAGE_GROUP_SHARE ? -1 : p.member;
        if (n > 0 && kmanage_position_compare(&g->positions[n - 1], &p) == 0) {
            int32_t *member = &g->positions[n - 1].member;
            *member = *member < 0 ? p.member : *member;
        } else if (p.partition >= 0) {
            g->positions[n++] = p;
        }
    }
    g->positions_n = n;
}

// The end is read after the offset. So an offset beyond it is no race: the log was cut or created
// again, and a lag of 0 would hide that.
static void measure(struct ktask *t, struct kmanage_position *p)
{
    if (p->lag >= 0 || p->offset < 0 || p->end_offset < 0) {
        return;
    }
    if (p->offset <= p->end_offset) {
        p->lag = p->end_offset - p->offset;
    } else if (!p->failure.code) {
        p->failure = (struct kfailure){KERR_OFFSET_OUT_OF_RANGE,
                                       arena_fmt(&t->mem,
                                                 "the offset %" PRId64
                                                 " is beyond the end of %.*s-%d; reset the group",
                                                 p->offset, SLICE_ARG(p->topic), p->partition)};
    }
}

void kgroup_view_lag(struct ktask *t, struct kmanage_group *g)
{
    g->is_lag_partial = g->failure.code != KERR_NONE;
    for (int32_t i = 0; i < g->positions_n; i++) {
        struct kmanage_position *p = &g->positions[i];
        measure(t, p);
        if (p->lag < 0) {
            g->is_lag_partial |= p->failure.code != KERR_NONE;
            continue;
        }
        kmanage_add(&g->lag, p->lag);
        if (p->member >= 0) {
            kmanage_add(&g->members[p->member].lag, p->lag);
        }
    }
}

static bool begins_topic(const struct kmanage_group *g, int32_t i)
{
    return i == 0 || !slice_eq(g->positions[i].topic, g->positions[i - 1].topic);
}

static void add_time(int64_t *ms, struct kfailure *why, const struct kmanage_position *p)
{
    *ms = p->lag_ms > *ms ? p->lag_ms : *ms;
    *why = why->code ? *why : p->time_failure;
}

void kgroup_view_topics(struct ktask *t, struct kmanage_group *g, struct slice only)
{
    int32_t n = 0;
    for (int32_t i = 0; i < g->positions_n; i++) {
        n += begins_topic(g, i);
    }
    g->topics = KMANAGE_ARRAY(t, struct kmanage_topic_lag, n);
    g->time_failure = g->failure;
    for (int32_t i = 0; i < g->positions_n; i++) {
        const struct kmanage_position *p = &g->positions[i];
        if (begins_topic(g, i)) {
            g->topics[g->topics_n++] = (struct kmanage_topic_lag){
                p->topic, 0, -1, -1, g->failure.code != KERR_NONE, g->failure};
        }
        struct kmanage_topic_lag *sum = &g->topics[g->topics_n - 1];
        sum->partitions++;
        kmanage_add(&sum->lag, p->lag);
        sum->is_partial |= p->lag < 0 && p->failure.code;
        add_time(&sum->lag_ms, &sum->time_failure, p);
        add_time(&g->lag_ms, &g->time_failure, p); // no time is measured outside of `only`
    }
    if (only.p) {
        const struct kmanage_topic_lag *sum = kmanage_group_topic(g, only);
        g->lag = sum ? sum->lag : -1;
        g->is_lag_partial = sum ? sum->is_partial : g->failure.code != KERR_NONE;
    }
}

const struct kmanage_topic_lag *kmanage_group_topic(const struct kmanage_group *g,
                                                    struct slice topic)
{
    return kmanage_find(g->topics, g->topics_n, sizeof(*g->topics), topic);
}
