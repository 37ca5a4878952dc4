// SPDX-License-Identifier: Apache-2.0
//
// Sets of tasks, and the lists for each role in which messages and records have them.
#include <stdlib.h>

#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/coordination/group/streams/streams.h"

enum { AT_ROLE = 0, AT_NUMBER = 4, UNKNOWN = -1 };

struct kmodern_partition kstreams_task(enum kstreams_role role, int32_t number, int32_t partition)
{
    struct kmodern_partition task = {.index = partition};
    be32_put(task.topic.bytes + AT_NUMBER, (uint32_t)number);
    return kstreams_in_role(task, role);
}

enum kstreams_role kstreams_role_of(const struct kmodern_partition *task)
{
    return (enum kstreams_role)task->topic.bytes[AT_ROLE];
}

struct kmodern_partition kstreams_in_role(struct kmodern_partition task, enum kstreams_role role)
{
    task.topic.bytes[AT_ROLE] = (uint8_t)role;
    return task;
}

// ---- the numbers of subtopologies

static const struct kstreams_id *id_of(const struct kgroup *g, const struct kmodern_partition *task)
{
    return g->modern->streams->numbered[be32_get(task->topic.bytes + AT_NUMBER)];
}

const struct ksubtopology *kstreams_subtopology_of(const struct kgroup *g,
                                                   const struct kmodern_partition *task)
{
    return id_of(g, task)->is;
}

struct kstreams_id *kstreams_number(struct kgroup *g, struct slice id)
{
    struct kstreams_group *s = g->modern->streams;
    struct kstreams_id *x = kgroup_table_get(&s->ids, id);
    if (!x) {
        x = mem_alloc(sizeof(*x));
        *x = (struct kstreams_id){.id.name = ktext_keep(id), .number = (int32_t)s->ids.n};
        mem_grow((void **)&s->numbered, &s->numbered_cap, s->ids.n + 1,
                 sizeof(struct kstreams_id *));
        s->numbered[x->number] = x;
        kgroup_table_put(g->coord, &s->ids, &x->id);
        s->ids_bytes += sizeof(*x) + KMEMORY_OVERHEAD + id.n;
    }
    return x;
}

void kstreams_drop_numbers(struct kstreams_group *s)
{
    for (size_t i = 0; i < s->ids.n; i++) {
        ktext_drop(&s->numbered[i]->id.name);
        mem_free(s->numbered[i]);
    }
    mem_free((void *)s->numbered);
    knames_fini(&s->ids);
}

// ---- lists

// The tasks of one role. Only a current assignment has their epochs.
struct list {
    struct streams_held_task_ids *of;
    int32_t n;
};

static struct list with_epochs(struct kgroup_coord *c, const struct streams_task_ids *of, int32_t n)
{
    struct list to = {kframe_make(&c->frame, &kmsg_streams_held_task_ids, n), n};
    for (int32_t i = 0; i < n; i++) {
        to.of[i] = (struct streams_held_task_ids){.subtopology_id = of[i].subtopology_id,
                                                  .partitions = of[i].partitions,
                                                  .partitions_n = of[i].partitions_n};
    }
    return to;
}

static struct streams_task_ids *without_epochs(struct kgroup_coord *c, struct list from, int32_t *n)
{
    struct streams_task_ids *to = kframe_make(&c->frame, &kmsg_streams_task_ids, from.n);
    for (*n = 0; *n < from.n; ++*n) {
        const struct streams_held_task_ids *x = &from.of[*n];
        to[*n] = (struct streams_task_ids){x->subtopology_id, x->partitions, x->partitions_n};
    }
    return to;
}

// `epoch` is for tasks that come without one.
static struct kmodern_partitions decode(struct kgroup *g, const struct list lists[KSTREAMS_ROLES],
                                        int32_t epoch, bool is_record)
{
    int32_t total = 0;
    for (enum kstreams_role role = 0; role < KSTREAMS_ROLES; role++) {
        for (int32_t i = 0; i < lists[role].n; i++) {
            total += lists[role].of[i].partitions_n;
        }
    }
    struct kmodern_partitions s = kmodern_partitions_make(g->coord, total);
    for (enum kstreams_role role = 0; role < KSTREAMS_ROLES; role++) {
        for (int32_t i = 0; i < lists[role].n; i++) {
            const struct streams_held_task_ids *x = &lists[role].of[i];
            const struct kstreams_id *id =
                is_record ? kstreams_number(g, x->subtopology_id)
                          : kgroup_table_get(&g->modern->streams->ids, x->subtopology_id);
            bool has_epochs = x->assignment_epochs_n == x->partitions_n;
            for (int32_t k = 0; k < x->partitions_n; k++) {
                s.of[s.n] = kstreams_task(role, id ? id->number : UNKNOWN, x->partitions[k]);
                s.of[s.n++].epoch = has_epochs ? x->assignment_epochs[k] : epoch;
            }
        }
    }
    kmodern_partitions_sort(&s);
    return s;
}

static int compare_ids(const void *a, const void *b)
{
    const struct streams_held_task_ids *x = a, *y = b;
    return kname_compare(x->subtopology_id, y->subtopology_id);
}

// Like Kafka, it sorts the subtopologies by id, and gives epochs only to active tasks.
static struct list encode(const struct kgroup *g, struct kmodern_partitions s,
                          enum kstreams_role role)
{
    struct kframe *f = &g->coord->frame;
    int32_t *partitions = arena_alloc(&f->mem, (2 * (size_t)s.n + 1) * sizeof(int32_t));
    int32_t *epochs = partitions + s.n, ids_n = (int32_t)g->modern->streams->ids.n;
    struct list to = {kframe_make(f, &kmsg_streams_held_task_ids, s.n < ids_n ? s.n : ids_n), 0};
    const struct kstreams_id *last = NULL;
    for (int32_t i = 0; i < s.n; i++) {
        if (kstreams_role_of(&s.of[i]) != role) {
            continue;
        }
        if (id_of(g, &s.of[i]) != last) {
            last = id_of(g, &s.of[i]);
            to.of[to.n++] = (struct streams_held_task_ids){
                .subtopology_id = last->id.name,
                .partitions = partitions + i,
                .assignment_epochs = role == KSTREAMS_ACTIVE ? epochs + i : NULL};
        }
        partitions[i] = s.of[i].index;
        epochs[i] = s.of[i].epoch;
        to.of[to.n - 1].partitions_n++;
        to.of[to.n - 1].assignment_epochs_n += role == KSTREAMS_ACTIVE;
    }
    qsort(to.of, (size_t)to.n, sizeof(*to.of), compare_ids);
    return to;
}

// ---- assignments

static struct kmodern_partitions decode_assignment(struct kgroup *g,
                                                   const struct streams_assignment *v,
                                                   bool is_record)
{
    const struct list lists[] = {with_epochs(g->coord, v->active_tasks, v->active_tasks_n),
                                 with_epochs(g->coord, v->standby_tasks, v->standby_tasks_n),
                                 with_epochs(g->coord, v->warmup_tasks, v->warmup_tasks_n)};
    return decode(g, lists, 0, is_record);
}

struct kmodern_partitions kstreams_decode_owned(struct kgroup *g,
                                                const struct streams_assignment *v)
{
    return decode_assignment(g, v, false);
}

struct kmodern_partitions kstreams_decode(struct kgroup *g, const struct streams_assignment *v)
{
    return decode_assignment(g, v, true);
}

struct streams_assignment kstreams_encode(const struct kgroup *g, struct kmodern_partitions s)
{
    struct streams_assignment v;
    v.active_tasks = without_epochs(g->coord, encode(g, s, KSTREAMS_ACTIVE), &v.active_tasks_n);
    v.standby_tasks = without_epochs(g->coord, encode(g, s, KSTREAMS_STANDBY), &v.standby_tasks_n);
    v.warmup_tasks = without_epochs(g->coord, encode(g, s, KSTREAMS_WARMUP), &v.warmup_tasks_n);
    return v;
}

// The stored states begin at 1. One that a later release has added counts as a revocation.
struct kmodern_current kstreams_decode_current(
    struct kgroup *g, const struct streams_group_current_member_assignment_value *v)
{
    const struct list assigned[] = {{v->active_tasks, v->active_tasks_n},
                                    {v->standby_tasks, v->standby_tasks_n},
                                    {v->warmup_tasks, v->warmup_tasks_n}};
    const struct list revoking[] = {
        {v->active_tasks_pending_revocation, v->active_tasks_pending_revocation_n},
        {v->standby_tasks_pending_revocation, v->standby_tasks_pending_revocation_n},
        {v->warmup_tasks_pending_revocation, v->warmup_tasks_pending_revocation_n}};
    int32_t since = v->member_epoch > 0 ? v->member_epoch : 0;
    enum kmodern_member_state state = v->state == KMODERN_STABLE + 1       ? KMODERN_STABLE
                                      : v->state == KMODERN_UNRELEASED + 1 ? KMODERN_UNRELEASED
                                                                           : KMODERN_UNREVOKED;
    struct kmodern_current to = {v->member_epoch, v->previous_member_epoch, state,
                                 .assigned = decode(g, assigned, since, true)};
    to.revoking = decode(g, revoking, since, true);
    return to;
}

struct streams_group_current_member_assignment_value kstreams_encode_current(
    const struct kgroup *g, const struct kmodern_current *v)
{
    struct list x[2 * KSTREAMS_ROLES];
    for (enum kstreams_role role = 0; role < KSTREAMS_ROLES; role++) {
        x[role] = encode(g, v->assigned, role);
        x[KSTREAMS_ROLES + role] = encode(g, v->revoking, role);
    }
    return (struct streams_group_current_member_assignment_value){v->epoch,
                                                                  v->previous_epoch,
                                                                  (int8_t)(v->state + 1),
                                                                  x[0].of,
                                                                  x[0].n,
                                                                  x[1].of,
                                                                  x[1].n,
                                                                  x[2].of,
                                                                  x[2].n,
                                                                  x[3].of,
                                                                  x[3].n,
                                                                  x[4].of,
                                                                  x[4].n,
                                                                  x[5].of,
                                                                  x[5].n};
}
