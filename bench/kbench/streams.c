// SPDX-License-Identifier: Apache-2.0
//
// `kbench streams`: the members of one streams group, each in a process of its own. The topology
// reads the topic, and has one state store with the changelog TOPIC-changelog, so each partition is
// a task. The group has settled when each task is active at one member, all members have the same
// epoch, and the coordinator lists the group as stable.
//
// With --joins, the last members join one at a time, and each such join counts as a request.
// Otherwise the start of all members together is the only request.
#include <unistd.h>

#include "commands.h"
#include "fatal.h"
#include "report.h"
#include "rounds.h"

enum { VERSION = 0, LIST_VERSION = 4, LEAVE_EPOCH = -1, REBALANCE_TIMEOUT_MS = 300000 };

struct member {
    struct slice id;
    int32_t epoch;
    bool acknowledges; // its next heartbeat lists its tasks
    struct arena mem;  // of the tasks
    struct streams_task_ids active, standby, warmup;
};

struct group {
    struct rounds rounds; // first
    const struct options *o;
    struct arena mem;
    struct slice id, source;
    struct streams_topic_info changelog;
    struct streams_subtopology subtopology;
    struct streams_topology topology;
    bool *is_active; // by the partition
    int32_t active_n;
    struct member *members;
};

static void set_active(struct group *g, const struct member *m, bool to)
{
    for (int32_t i = 0; i < m->active.partitions_n; i++) {
        int32_t p = m->active.partitions[i];
        if (p < 0 || p >= g->o->partitions || g->is_active[p] == to) {
            fatal("task %d does not exist, or has two owners", p);
        }
        g->is_active[p] = to;
        g->active_n += to ? 1 : -1;
    }
}

static struct streams_task_ids copy(struct group *g, struct member *m,
                                    const struct streams_task_ids *v, int32_t n)
{
    struct streams_task_ids ids = {.subtopology_id = g->subtopology.subtopology_id};
    if (n > 1) {
        fatal("an assignment has several subtopologies");
    }
    if (n == 1 && v->partitions_n > 0) {
        size_t bytes = (size_t)v->partitions_n * sizeof(int32_t);
        ids.partitions = memcpy(arena_alloc(&m->mem, bytes), v->partitions, bytes);
        ids.partitions_n = v->partitions_n;
    }
    return ids;
}

static void send_heartbeat(struct rounds *r, int i)
{
    static struct streams_key_value no_tags;
    struct group *g = (struct group *)r;
    struct member *m = &g->members[i];
    struct streams_group_heartbeat_request q = {.group_id = g->id,
                                                .member_id = m->id,
                                                .member_epoch = m->epoch,
                                                .rebalance_timeout_ms = -1};
    if (m->epoch == 0) {
        q.rebalance_timeout_ms = REBALANCE_TIMEOUT_MS;
        q.topology = &g->topology;
        q.process_id = m->id;
        q.client_tags = &no_tags;
    }
    if (m->epoch == 0 || m->acknowledges) {
        q.active_tasks = &m->active;
        q.active_tasks_n = m->active.partitions_n > 0;
        q.standby_tasks = &m->standby;
        q.standby_tasks_n = m->standby.partitions_n > 0;
        q.warmup_tasks = &m->warmup;
        q.warmup_tasks_n = m->warmup.partitions_n > 0;
    }
    rounds_send(r, i, &q);
    m->acknowledges = false;
}

static void receive(struct rounds *r, int i)
{
    struct group *g = (struct group *)r;
    struct member *m = &g->members[i];
    struct streams_group_heartbeat_response a;
    rounds_await(r, i, &a);
    m->acknowledges = !rounds_is_accepted(r, a.error_code, "StreamsGroupHeartbeat");
    if (m->acknowledges) {
        return;
    }
    m->epoch = a.member_epoch;
    if (a.active_tasks && m->epoch > 0) {
        set_active(g, m, false);
        arena_reset(&m->mem);
        m->active = copy(g, m, a.active_tasks, a.active_tasks_n);
        m->standby = copy(g, m, a.standby_tasks, a.standby_tasks_n);
        m->warmup = copy(g, m, a.warmup_tasks, a.warmup_tasks_n);
        set_active(g, m, true);
        m->acknowledges = true;
        send_heartbeat(r, i);
    }
}

static bool has_settled(struct rounds *r)
{
    const struct group *g = (struct group *)r;
    for (int i = 0; i < r->n; i++) {
        if (g->members[i].epoch != g->members->epoch) {
            return false;
        }
    }
    if (g->active_n != g->o->partitions) {
        return false;
    }
    struct slice stable = SLICE_LIT("Stable");
    struct list_groups_request q = {.states_filter = &stable, .states_filter_n = 1};
    struct list_groups_response a;
    rounds_call(r, KAPI_list_groups, LIST_VERSION, &q, &a);
    for (int32_t i = 0; i < a.groups_n; i++) {
        if (slice_eq(a.groups[i].group_id, g->id)) {
            return true;
        }
    }
    return false;
}

static void init(struct group *g, const struct options *o)
{
    *g = (struct group){
        .rounds = {KAPI_streams_group_heartbeat, VERSION, send_heartbeat, receive, has_settled},
        .o = o,
        .source = slice_str(o->topic)};
    if (o->joins >= o->connections) {
        fatal("--joins must be less than --connections");
    }
    g->id = slice_str(arena_fmt(&g->mem, "kbench-%d", (int)getpid()));
    g->changelog.name = slice_str(arena_fmt(&g->mem, "%s-changelog", o->topic));
    g->subtopology = (struct streams_subtopology){.subtopology_id = SLICE_LIT("0"),
                                                  .source_topics = &g->source,
                                                  .source_topics_n = 1,
                                                  .state_changelog_topics = &g->changelog,
                                                  .state_changelog_topics_n = 1};
    g->topology = (struct streams_topology){.subtopologies = &g->subtopology, .subtopologies_n = 1};
    g->is_active = arena_zalloc(&g->mem, (size_t)o->partitions);
    g->members = arena_zalloc(&g->mem, (size_t)o->connections * sizeof(*g->members));
    for (int i = 0; i < o->connections; i++) {
        g->members[i].id = slice_str(arena_fmt(&g->mem, "member-%015d", i));
    }
    rounds_init(&g->rounds, o);
}

void streams_run(const struct options *o)
{
    static struct report report;
    static struct group g;
    struct rounds *r = &g.rounds;
    init(&g, o);
    if (o->joins > 0) {
        rounds_grow_to(r, o->connections - o->joins);
    }
    report_begin(&report, o);
    for (; r->n < o->connections; report.requests++) {
        rounds_grow_to(r, o->joins > 0 ? r->n + 1 : o->connections);
    }
    report_end(&report, o);
    for (int i = 0; i < r->n; i++) {
        g.members[i].epoch = LEAVE_EPOCH;
    }
    rounds_run(r, 0);
    for (int i = 0; i < r->n; i++) {
        arena_fini(&g.members[i].mem);
    }
    rounds_fini(r);
    arena_fini(&g.mem);
}
