// SPDX-License-Identifier: Apache-2.0
//
// Completes the states ENDING and REWINDING of the mirrors whose partitions have all done their
// part. It needs no source.
#include <stdlib.h>

#include "broker/metadata/leaders.h"
#include "broker/replication/link/job.h"

enum { ANSWER_MS = 2000 }; // a broker that hangs loses its partitions

struct mirror {
    struct slice topic; // first
    int64_t since_ms;
    struct kmirror_cut *cuts; // as the leaders report them; the offset is -1 until then
    int32_t n, reported;
    int64_t epochs;   // see sum_epochs()
    bool is_outdated; // another broker knows more partitions, or a later leader
};

struct settling {
    struct klink_job job; // first
    struct kcalls *calls;
    struct mirror *v; // sorted by name
    size_t n;
    struct klink_job *groups; // or NULL
};

// A broker that has stood still may learn of the mirror's state before it learns of its successor,
// which has copied further. So a report counts only if it is that of the present leader.
static void take_partition(const struct settling *x, struct mirror *m, int32_t broker,
                           const struct describe_links_partition *p)
{
    const struct ktopic *t = ktopics_get(&x->job.keeper->meta->topics, m->topic);
    if (!t || p->settled < 0 || p->index < 0 || p->index >= m->n ||
        p->index >= t->image->partitions_n) {
        return;
    }
    const struct kcluster_partition *known = kleaders_latest(t, p->index);
    bool has_other_epoch = p->settled_epoch > 0 && p->settled_epoch != known->leader_epoch;
    m->is_outdated |= p->settled_epoch > known->leader_epoch;
    if (broker == known->leader && !has_other_epoch && m->cuts[p->index].offset < 0) {
        m->cuts[p->index] = (struct kmirror_cut){p->settled, p->settled_epoch};
        m->reported++;
    }
}

static void take_link(struct settling *x, int32_t broker, const struct describe_links_link *from)
{
    for (const struct describe_links_mirror *y = from->mirrors; y < from->mirrors + from->mirrors_n;
         y++) {
        struct mirror *m = bsearch(&y->topic, x->v, x->n, sizeof(*m), klinks_compare);
        if (m && y->partition_count > m->n) {
            m->is_outdated = true;
        }
        for (int32_t i = 0; m && m->since_ms == y->since_ms && i < y->partitions_n; i++) {
            take_partition(x, m, broker, &y->partitions[i]);
        }
    }
}

// While this stays the same, no partition gets a new leader epoch.
static int64_t sum_epochs(const struct ktopic *t)
{
    int64_t sum = 0;
    for (int32_t i = 0; i < t->image->partitions_n; i++) {
        sum += kleaders_latest(t, i)->leader_epoch;
    }
    return sum;
}

// Returns the mirror as it is stored, or none if it is not complete or has changed meanwhile. The
// epochs must still be those in which the leaders have reported their ends.
static struct kmirror complete(const struct settling *x, const struct mirror *m)
{
    const struct ktopic *t = ktopics_get(&x->job.keeper->meta->topics, m->topic);
    struct kmirror stored = klink_mirror(&x->job, m->topic);
    bool is = stored.state && stored.since_ms == m->since_ms && !m->is_outdated &&
              m->reported == t->image->partitions_n && sum_epochs(t) == m->epochs;
    return is ? stored : (struct kmirror){0};
}

// The replicas outside of the ISR may still have the old records, and cut their logs when they
// return.
static void begin_copying(struct settling *x, const struct mirror *from, struct kmirror m)
{
    const struct ktopic *t = ktopics_get(&x->job.keeper->meta->topics, from->topic);
    struct buf cuts = {0};
    for (int32_t i = 0; i < from->n; i++) {
        kmirror_fmt_cut(
            &cuts, (struct kmirror_cut){from->cuts[i].offset, kleaders_latest(t, i)->leader_epoch});
    }
    m.state = KMIRROR_COPYING;
    m.cuts = buf_slice(&cuts);
    klink_put_mirror(&x->job, from->topic, &m);
    buf_fini(&cuts);
}

// Those replicas may also have copies that were never committed.
static void end_mirror(struct settling *x, const struct mirror *from, struct kmirror m)
{
    struct arena *mem = &x->job.task.mem;
    int64_t *ends = arena_alloc(mem, (size_t)from->n * sizeof(*ends));
    struct buf cuts = {0};
    for (int32_t i = 0; i < from->n; i++) {
        ends[i] = from->cuts[i].offset;
        kmirror_fmt_cut(&cuts, from->cuts[i]);
    }
    m.state = KMIRROR_ENDED;
    m.ends = kmirror_fmt_ends(ends, from->n, mem);
    m.end_cuts = buf_slice(&cuts);
    klink_put_mirror(&x->job, from->topic, &m);
    buf_fini(&cuts);
}

static void on_groups(struct ktask *t)
{
    struct settling *x = (struct settling *)t;
    for (size_t i = 0; i < x->n && !x->groups->task.failure.code && !x->groups->lacks_some; i++) {
        struct kmirror m = complete(x, &x->v[i]);
        if (m.state == KMIRROR_REWINDING) {
            begin_copying(x, &x->v[i], m);
        }
    }
}

static void on_described(struct ktask *t)
{
    struct settling *x = (struct settling *)t;
    for (int32_t i = 0; i < x->calls->n; i++) {
        const struct describe_links_response *r = x->calls->v[i]->response;
        if (r && r->error_code) {
            klink_trouble(
                &x->job,
                "broker %d refuses DescribeLinks with %s; the brokers' user must be a super user",
                x->calls->v[i]->node, kerr_name(r->error_code));
        } else if (r && r->links_n) {
            take_link(x, x->calls->v[i]->node, r->links);
        }
    }
    for (size_t i = 0; i < x->n; i++) {
        struct kmirror m = complete(x, &x->v[i]);
        if (m.state == KMIRROR_ENDING) {
            end_mirror(x, &x->v[i], m);
        } else if (m.state == KMIRROR_REWINDING && !x->groups) {
            x->groups = klink_copy_groups(&x->job, KLINK_GROUPS_REWIND);
            ktask_then(t, on_groups);
        }
    }
}

bool klink_settle(struct klink_job *parent)
{
    const struct kmetadata *meta = parent->keeper->meta;
    struct settling *x = klink_job_child(parent, sizeof(*x));
    struct ktask *t = &x->job.task;
    x->job.source = t->client;
    x->v = arena_alloc(&t->mem, meta->entities.links_n * sizeof(*x->v));
    for (const struct slice *name = klinks_list(meta, KMIRRORS_FOLDER, &t->mem); name->p; name++) {
        struct kmirror m = klink_mirror(&x->job, *name);
        if (m.state == KMIRROR_ENDING || m.state == KMIRROR_REWINDING) {
            const struct ktopic *own = ktopics_get(&meta->topics, *name);
            int32_t n = own->image->partitions_n;
            size_t size = (size_t)n * sizeof(struct kmirror_cut);
            x->v[x->n++] = (struct mirror){
                *name,           m.since_ms, memset(arena_alloc(&t->mem, size), -1, size), n, 0,
                sum_epochs(own), false};
        }
    }
    if (x->n) {
        struct describe_links_request *q = KTASK_NEW(t, describe_links_request);
        q->name = x->job.name;
        x->calls = ktask_send_to_all(t, KAPI_describe_links, q);
        x->calls->like.timeout_ms = ANSWER_MS;
        ktask_then(t, on_described);
    }
    return x->n > 0;
}
