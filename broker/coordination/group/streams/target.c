// SPDX-License-Identifier: Apache-2.0
//
// The epoch of a streams group, and the targets of its members. While the topology cannot run, all
// targets are empty.
#include "broker/coordination/group/streams/streams.h"

// Kafka computes another hash. So a group gets one more epoch when it moves between the two.
void kstreams_refresh(struct kgroup *g, bool changed)
{
    struct kgroup_coord *c = g->coord;
    const struct kstreams_group *s = g->modern->streams;
    struct kgroup_config config = kgroup_config(c, g->id.name);
    struct streams_key_value settings[] = {
        {SLICE_LIT("num.standby.replicas"),
         slice_str(arena_fmt(&c->frame.mem, "%d", (int)config.standbys))},
        {SLICE_LIT("rack.aware.assignment.tags"), slice_str(config.rack_tags)}};
    struct streams_group_metadata_value *v =
        kstreams_unpack(c, &kmsg_streams_group_metadata_value, s->epoch_record);
    v->last_assignment_configs = settings;
    v->last_assignment_configs_n = *config.rack_tags ? 2 : 1;
    v->validated_topology_epoch = -1;
    if (s->topology) {
        ktopology_plan(s->topology);
        v->metadata_hash = s->topology->hash;
        v->validated_topology_epoch =
            s->topology->status == KSTREAMS_READY ? s->topology->value.epoch : -1;
    }
    if (changed ||
        !slice_eq(s->epoch_record, kstreams_pack(c, &kmsg_streams_group_metadata_value, v))) {
        v->epoch = kmodern_next_epoch(g);
        kmodern_put(g, KGROUP_STREAMS, KMODERN_EPOCH, SLICE_NULL, v);
    }
}

int64_t kstreams_delay_ms(const struct kgroup *g)
{
    int64_t ns = g->modern->streams->delayed_until.ns - g->coord->frame.now.ns;
    return ns > 0 ? (ns + 999999) / 1000000 : 0;
}

// ---- targets

// The input and the result of the assignor, for the members in their order.
struct problem {
    struct kgroup *g;
    struct ktopology *topology;
    struct kassign_subtopology *subtopologies;
    int32_t subtopologies_n, standbys;
    struct kassign_thread *threads;
    struct kmodern_partitions *targets;
};

static void *make(const struct problem *p, int32_t n, size_t size)
{
    return arena_zalloc(&p->g->coord->frame.mem, ((size_t)n + 1) * size);
}

// Numbers the tasks. Returns the limit that they would exceed with their standbys, or NULL.
static const char *describe_tasks(struct problem *p)
{
    size_t tasks = 0, copies = 0;
    p->subtopologies = make(p, p->subtopologies_n, sizeof(*p->subtopologies));
    for (int32_t i = 0; i < p->subtopologies_n; i++) {
        struct ksubtopology *s = &p->topology->subtopologies[i];
        p->subtopologies[i] = (struct kassign_subtopology){s->tasks, s->changelogs.n > 0};
        s->first_task = (int32_t)(tasks < INT32_MAX ? tasks : INT32_MAX);
        tasks += (size_t)s->tasks;
        copies += s->changelogs.n ? (size_t)s->tasks * (size_t)p->standbys : 0;
    }
    return kmemory_check_targets(p->g, tasks + copies);
}

static void add(const struct problem *p, struct kassign_tasks *to, const struct ksubtopology *s,
                int32_t partition)
{
    if (p->subtopologies_n && s && partition >= 0 && partition < s->tasks) {
        to->of[to->n++] = s->first_task + partition;
    }
}

// A member has the state of the tasks that it runs, and of those whose offsets it has reported.
static struct kassign_thread describe_member(const struct problem *p,
                                             const struct kmodern_member *m)
{
    const struct streams_task_offsets *reported = kstreams_unpack(
        p->g->coord, &kmsg_streams_task_offsets, m->streams ? m->streams->offsets : SLICE_NULL);
    struct kassign_thread to = {
        .id = m->id.name,
        .process = m->streams ? m->streams->process : SLICE_LIT(""),
        .active.of = make(p, m->target.n, sizeof(int32_t)),
        .standby.of = make(p, m->target.n, sizeof(int32_t)),
        .stored.of = make(p, m->current.assigned.n + reported->of_n, sizeof(int32_t))};
    for (int32_t i = 0; i < m->target.n; i++) {
        const struct kmodern_partition *task = &m->target.of[i];
        add(p, kstreams_role_of(task) == KSTREAMS_ACTIVE ? &to.active : &to.standby,
            kstreams_subtopology_of(p->g, task), task->index);
    }
    for (int32_t i = 0; i < m->current.assigned.n; i++) {
        const struct kmodern_partition *task = &m->current.assigned.of[i];
        add(p, &to.stored, kstreams_subtopology_of(p->g, task), task->index);
    }
    for (int32_t i = 0; i < reported->of_n; i++) {
        add(p, &to.stored, ktopology_find(p->topology, reported->of[i].subtopology_id),
            reported->of[i].partition);
    }
    return to;
}

static const struct ksubtopology *subtopology_with(const struct problem *p, int32_t task)
{
    const struct ksubtopology *first = p->topology->subtopologies;
    for (int32_t n = p->subtopologies_n; n > 1; n -= n / 2) {
        first += first[n / 2].first_task <= task ? n / 2 : 0;
    }
    return first;
}

// Appends the tasks. Returns about their bytes in a current assignment, which can name a
// subtopology twice while the member gives up tasks.
static size_t take_result(const struct problem *p, struct kassign_tasks from,
                          enum kstreams_role role, struct kmodern_partitions *to)
{
    enum { SUBTOPOLOGY_BYTES = 16, TASK_BYTES = 8 };
    const struct ksubtopology *last = NULL;
    size_t bytes = (size_t)from.n * TASK_BYTES;
    for (int32_t i = 0; i < from.n; i++) {
        const struct ksubtopology *s = subtopology_with(p, from.of[i]);
        to->of[to->n++] = kstreams_task(role, s->number, from.of[i] - s->first_task);
        bytes += s != last ? 2 * (SUBTOPOLOGY_BYTES + s->is->subtopology_id.n) : 0;
        last = s;
    }
    return bytes;
}

// Returns the limit that the result exceeds, or NULL.
static const char *solve(struct problem *p)
{
    const struct kmodern *s = p->g->modern;
    p->threads = make(p, s->members_n, sizeof(*p->threads));
    p->targets = make(p, s->members_n, sizeof(*p->targets));
    int32_t n = 0;
    const struct kmodern_member *m;
    TAILQ_FOREACH (m, &s->members, link) {
        p->threads[n++] = describe_member(p, m);
    }
    kassign_sticky(&p->g->coord->frame.mem, p->subtopologies, p->subtopologies_n, p->standbys,
                   p->threads, n);
    size_t room = kwrites_record_max(p->g);
    for (int32_t i = 0; i < n; i++) {
        const struct kassign_thread *from = &p->threads[i];
        p->targets[i] =
            kmodern_partitions_make(p->g->coord, from->next_active.n + from->next_standby.n);
        size_t bytes =
            from->id.n + take_result(p, from->next_active, KSTREAMS_ACTIVE, &p->targets[i]);
        if (bytes + take_result(p, from->next_standby, KSTREAMS_STANDBY, &p->targets[i]) > room) {
            return "max.message.bytes of __consumer_offsets";
        }
        kmodern_partitions_sort(&p->targets[i]);
    }
    return NULL;
}

void kstreams_assign(struct kgroup *g)
{
    if (kstreams_delay_ms(g) || !kmodern_assignment_is_due(g)) {
        return;
    }
    struct ktopology *t = g->modern->streams->topology;
    int64_t standbys = kgroup_config(g->coord, g->id.name).standbys, others = kgroup_members(g) - 1;
    struct problem p = {.g = g,
                        .topology = t,
                        .subtopologies_n = t->status == KSTREAMS_READY ? t->subtopologies_n : 0,
                        .standbys = (int32_t)(standbys < others ? standbys : others)};
    const char *limit = describe_tasks(&p);
    limit = limit ? limit : solve(&p);
    if (limit) {
        kmodern_refuse_assignment(g, limit);
        return;
    }
    int32_t i = 0, changed = 0;
    struct kmodern_member *m;
    TAILQ_FOREACH (m, &g->modern->members, link) {
        changed += kmodern_update_target(m, p.targets[i++]);
    }
    kmodern_end_assignment(g, changed);
}
