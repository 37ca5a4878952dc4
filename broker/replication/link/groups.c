// SPDX-License-Identifier: Apache-2.0
//
// Copies the offsets of groups in the mirrors. An offset is never above the end of its mirror, and
// has no leader epoch, because those of the source mean nothing here.
//
// A group may have moved to this cluster. Its coordinator refuses the commit while it has members.
// At other times an offset moves back only if the source's offset of that partition has changed.
#include <stdlib.h>

#include "base/hash.h"
#include "base/mem.h"
#include "broker/replication/link/job.h"

enum {
    AT_ONCE = 16,
    VERSION_ALL_TOPICS = 2,
    VERSION_ONE_GROUP = 7,
    LEADERLESS_MS = 1000,
    MARK_MS = 3600000 // so long a mark outlasts a group that cannot be read
};

struct klink_mark {
    uint64_t key; // a hash of the group, the topic and the partition
    int64_t offset;
    struct mono seen;
};

struct position {
    struct slice topic;
    const struct offset_fetch_response_partition *theirs;
    int64_t ours; // -1: none
    uint64_t key;
};

struct group {
    struct ktask task; // first
    struct groups *of;
    struct slice name;
    struct kcall *call;
    struct position *v;
    int32_t n;
};

struct worker {
    struct ktask task; // first
    struct group group;
};

struct groups {
    struct klink_job job; // first
    struct kcalls *lists;
    bool is_last;
    struct slice *names;
    size_t n, next;
};

static bool rewinds(const struct groups *x)
{
    return x->job.source == x->job.task.client;
}

static bool follows(const struct groups *x, struct slice topic)
{
    enum kmirror_state state = klink_mirror(&x->job, topic).state;
    return state == (rewinds(x) ? KMIRROR_REWINDING : KMIRROR_COPYING);
}

// ---- marks

static int compare_marks(const void *x, const void *y)
{
    const struct klink_mark *a = x, *b = y;
    return (a->key > b->key) - (a->key < b->key);
}

static struct klink_marks *marks_of(const struct groups *x)
{
    return rewinds(x) ? NULL : kkeeper_marks(x->job.keeper, x->job.name);
}

static struct klink_mark *find_mark(const struct klink_marks *all, uint64_t key)
{
    return all && all->sorted_n ? bsearch(&(struct klink_mark){.key = key}, all->v, all->sorted_n,
                                          sizeof(*all->v), compare_marks)
                                : NULL;
}

static void put_mark(const struct groups *x, const struct position *p)
{
    struct klink_marks *all = marks_of(x);
    struct klink_mark *m = find_mark(all, p->key);
    if (all && !m) {
        mem_grow((void **)&all->v, &all->cap, all->n + 1, sizeof(*all->v));
        m = &all->v[all->n++];
    }
    if (m) {
        *m =
            (struct klink_mark){p->key, p->theirs->committed_offset, x->job.keeper->meta->env->now};
    }
}

static void sort_marks(struct ktask *t)
{
    const struct groups *x = (struct groups *)t;
    struct klink_marks *all = marks_of(x);
    size_t n = 0;
    if (!all || !all->n) {
        return;
    }
    if (all->n > all->sorted_n) {
        qsort(all->v, all->n, sizeof(*all->v), compare_marks);
    }
    for (size_t i = 0; i < all->n; i++) {
        if (mono_diff_ms(x->job.keeper->meta->env->now, all->v[i].seen) < MARK_MS) {
            all->v[n++] = all->v[i];
        }
    }
    all->n = all->sorted_n = n;
}

// ---- one group

static void refused(struct group *g, const char *where, int16_t error)
{
    if (error == KERR_UNKNOWN_MEMBER_ID || error == KERR_ILLEGAL_GENERATION ||
        error == KERR_REBALANCE_IN_PROGRESS) {
        klink_trouble(
            &g->of->job,
            "the offsets of the group %.*s are not copied while it has members in this cluster",
            SLICE_ARG(g->name));
        g->of->job.lacks_some |= rewinds(g->of); // the group would skip the new records
    } else if (error && error != KERR_GROUP_ID_NOT_FOUND) {
        ktask_fail(&g->task, error, "%s responds with %s", where, kerr_name(error));
    }
}

static void on_committed(struct ktask *t)
{
    struct group *g = (struct group *)t;
    const struct offset_commit_response *r = ktask_response(t, g->call);
    for (int32_t i = 0; r && i < r->topics_n; i++) {
        for (int32_t k = 0; k < r->topics[i].partitions_n; k++) {
            refused(g, "this cluster", r->topics[i].partitions[k].error_code);
        }
    }
    for (int32_t i = 0; i < g->n && !t->failure.code; i++) {
        put_mark(g->of, &g->v[i]);
    }
}

static bool may_move_back(struct group *g, const struct position *p)
{
    const struct klink_mark *m = find_mark(marks_of(g->of), p->key);
    bool may = rewinds(g->of) || (m && m->offset != p->theirs->committed_offset);
    if (!may && g->of->is_last) {
        klink_trouble(&g->of->job, "the group %.*s keeps offsets that are ahead of the source's",
                      SLICE_ARG(g->name));
    }
    return may;
}

static void on_ends(struct ktask *t)
{
    struct group *g = (struct group *)t;
    const struct list_offsets_response *ends = g->call->response;
    struct offset_commit_request *q = KTASK_NEW(t, offset_commit_request);
    q->group_id = g->name;
    q->member_id = SLICE_LIT("");
    q->topics = KTASK_ARRAY(t, offset_commit_request_topic, g->n);
    for (int32_t i = 0; i < g->n; i++) {
        const struct position *p = &g->v[i];
        const struct list_offsets_response_partition *end = ends->topics[i].partitions;
        int64_t offset =
            p->theirs->committed_offset < end->offset ? p->theirs->committed_offset : end->offset;
        if (end->error_code) {
            klink_trouble(&g->of->job, "the offsets of groups in %.*s-%d are not copied: %s",
                          SLICE_ARG(p->topic), end->partition_index, kerr_name(end->error_code));
            g->of->job.lacks_some = true;
        } else if (follows(g->of, p->topic) &&
                   (offset > p->ours || (offset < p->ours && may_move_back(g, p)))) {
            struct offset_commit_request_partition *to =
                KTASK_NEW(t, offset_commit_request_partition);
            to->partition_index = p->theirs->partition_index;
            to->committed_offset = offset;
            to->committed_metadata = p->theirs->metadata;
            q->topics[q->topics_n] = (struct offset_commit_request_topic){
                .name = p->topic, .partitions = to, .partitions_n = 1};
            g->v[q->topics_n++] = *p;
        } else {
            put_mark(g->of, p);
        }
    }
    g->n = q->topics_n;
    if (g->n) {
        g->call = ktask_send(t, kto_coordinator(KTO_GROUP, g->name), KAPI_offset_commit, q);
        ktask_then(t, on_committed);
    }
}

static int compare_positions(const void *x, const void *y)
{
    const struct position *a = x, *b = y;
    int order = kname_compare(a->topic, b->topic);
    int32_t i = a->theirs->partition_index, k = b->theirs->partition_index;
    return order ? order : (i > k) - (i < k);
}

static void ask_for_ends(struct group *g)
{
    struct ktask *t = &g->task;
    struct list_offsets_request *q = KTASK_NEW(t, list_offsets_request);
    q->replica_id = -1;
    q->timeout_ms = t->timeout_ms;
    q->topics = KTASK_ARRAY(t, list_offsets_request_topic, g->n);
    for (const struct position *p = g->v, *end = g->v + g->n; p < end; p++) {
        if (p->ours != p->theirs->committed_offset || rewinds(g->of)) {
            struct list_offsets_request_partition *to =
                KTASK_NEW(t, list_offsets_request_partition);
            to->partition_index = p->theirs->partition_index;
            to->timestamp = PLOG_LATEST;
            q->topics[q->topics_n] = (struct list_offsets_request_topic){
                .name = p->topic, .partitions = to, .partitions_n = 1};
            g->v[q->topics_n++] = *p;
        } else {
            put_mark(g->of, p);
        }
    }
    g->n = q->topics_n;
    if (g->n) {
        g->call = ktask_send_to_leaders(t, KAPI_list_offsets, q);
        g->call->retry_ms = LEADERLESS_MS;
        ktask_then(t, on_ends);
    }
}

static void on_ours(struct ktask *t)
{
    struct group *g = (struct group *)t;
    const struct offset_fetch_response *r = ktask_response(t, g->call);
    if (!r || r->error_code) {
        refused(g, "this cluster", r ? r->error_code : KERR_NONE);
        return;
    }
    for (int32_t i = 0; i < r->topics_n; i++) {
        for (int32_t k = 0; k < r->topics[i].partitions_n; k++) {
            struct position key = {.topic = r->topics[i].name,
                                   .theirs = &r->topics[i].partitions[k]};
            struct position *p = bsearch(&key, g->v, (size_t)g->n, sizeof(key), compare_positions);
            if (p) {
                p->ours = key.theirs->committed_offset;
            }
        }
    }
    ask_for_ends(g);
}

static void ask_for_offsets(struct group *g, struct ktask *at, void (*next)(struct ktask *t))
{
    struct offset_fetch_request *q = KTASK_NEW(&g->task, offset_fetch_request);
    q->group_id = g->name;
    q->topics = NULL;
    g->call = ktask_send(at, kto_coordinator(KTO_GROUP, g->name), KAPI_offset_fetch, q);
    g->call->version_min = VERSION_ALL_TOPICS;
    g->call->version_max = VERSION_ONE_GROUP;
    ktask_then(&g->task, next);
}

static void take_topic(struct group *g, const struct offset_fetch_response_topic *from)
{
    const struct kmetadata *meta = g->of->job.keeper->meta;
    const struct ktopic *own = ktopics_get(&meta->topics, from->name);
    uint64_t key = hash_bytes(hash_bytes(meta->env->seed, g->name), from->name);
    for (int32_t k = 0; k < from->partitions_n; k++) {
        const struct offset_fetch_response_partition *p = &from->partitions[k];
        if (!p->error_code && p->committed_offset >= 0 && p->partition_index >= 0 &&
            p->partition_index < own->image->partitions_n) {
            g->v[g->n++] = (struct position){from->name, p, -1, key + (uint64_t)p->partition_index};
        }
    }
}

static void on_theirs(struct ktask *t)
{
    struct group *g = (struct group *)t;
    const struct offset_fetch_response *r = ktask_response(t, g->call);
    if (!r || r->error_code) {
        refused(g, "the source", r ? r->error_code : KERR_NONE);
        return;
    }
    size_t most = 0;
    for (int32_t i = 0; i < r->topics_n; i++) {
        most += (size_t)r->topics[i].partitions_n;
    }
    g->v = arena_alloc(&t->mem, most * sizeof(*g->v));
    for (int32_t i = 0; i < r->topics_n; i++) {
        if (follows(g->of, r->topics[i].name)) {
            take_topic(g, &r->topics[i]);
        }
    }
    qsort(g->v, (size_t)g->n, sizeof(*g->v), compare_positions);
    if (g->n) {
        ask_for_offsets(g, t, on_ours);
    }
}

// ---- all groups

static void take_next(struct ktask *t)
{
    struct group *g = &((struct worker *)t)->group;
    struct groups *x = t->owner;
    if (g->task.failure.code) {
        klink_trouble(&x->job, "the offsets of the group %.*s are not copied: %s",
                      SLICE_ARG(g->name), g->task.failure.text);
        x->job.lacks_some = true;
    }
    ktask_fini(&g->task);
    if (x->next < x->n) {
        *g = (struct group){.of = x, .name = x->names[x->next++]};
        ktask_init_child(&g->task, t);
        ask_for_offsets(g, klink_at_source(&x->job, &g->task), on_theirs);
        ktask_then(t, take_next);
    }
}

static void on_listed(struct ktask *t)
{
    struct groups *x = (struct groups *)t;
    struct klink_selection selection;
    size_t most = 0;
    if (x->lists->like.failure.code) {
        ktask_response(t, &x->lists->like);
        return;
    }
    for (int32_t i = 0; i < x->lists->n; i++) {
        const struct kcall *c = x->lists->v[i];
        const struct list_groups_response *r = c->response;
        most += r ? (size_t)r->groups_n : 0;
        if (!r || r->error_code) {
            klink_trouble(&x->job, "some groups of the source are not known: %s",
                          r ? kerr_name(r->error_code) : c->failure.text);
            x->job.lacks_some = true;
        }
    }
    x->names = arena_alloc(&t->mem, most * sizeof(*x->names));
    struct klink_conf conf = klink_conf_of(&x->job);
    klink_select(&conf, &t->mem, &selection);
    for (int32_t i = 0; i < x->lists->n; i++) {
        const struct list_groups_response *r = x->lists->v[i]->response;
        for (int32_t k = 0; r && k < r->groups_n; k++) {
            if (!slice_eq_str(r->groups[k].protocol_type, "share") &&
                (rewinds(x) || klink_wants_group(&selection, r->groups[k].group_id))) {
                x->names[x->n++] = r->groups[k].group_id;
            }
        }
    }
    for (size_t i = 0; i < AT_ONCE && i < x->n; i++) {
        struct worker *w = arena_zalloc(&t->mem, sizeof(*w));
        ktask_init_child(&w->task, t);
        w->task.owner = x;
        ktask_then(&w->task, take_next);
    }
    ktask_then(t, sort_marks);
}

struct klink_job *klink_copy_groups(struct klink_job *parent, enum klink_groups_task task)
{
    struct groups *x = klink_job_child(parent, sizeof(*x));
    struct ktask *t = &x->job.task;
    x->is_last = task == KLINK_GROUPS_LAST;
    if (task != KLINK_GROUPS_PREVIEW && (rewinds(x) || klink_conf_of(&x->job).groups.n)) {
        x->lists = ktask_send_to_all(klink_at_source(&x->job, t), KAPI_list_groups,
                                     KTASK_NEW(t, list_groups_request));
        ktask_then(t, on_listed);
    }
    return &x->job;
}
