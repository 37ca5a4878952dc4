// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/link/snapshot.h"

#include <stdlib.h>

#include "broker/metadata/links.h"
#include "broker/outbound/client/client.h"

enum {
    AT_ONCE = 32,
    BATCH_GROUPS = 500,
    OFFSETS_MAX = 5000000,
    HURRY_MS = 1000,
    VERSION_ALL_TOPICS = 2,
    VERSION_MANY_GROUPS = 8
};

// ---- lookups

static void *find(const void *key, void *v, size_t n, size_t size,
                  int (*compare)(const void *a, const void *b))
{
    return n ? bsearch(key, v, n, size, compare) : NULL;
}

static int compare_at_source(const void *name, const void *topic)
{
    return klinks_compare(name, &((const struct klink_extent *)topic)->at_source);
}

static int compare_offsets(const void *x, const void *y)
{
    const struct klink_offset *a = x, *b = y;
    int order = kname_compare(a->topic, b->topic);
    return order ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

struct klink_extent *klink_snapshot_topic(const struct klink_snapshot *s, struct slice own)
{
    return find(&own, s->topics, s->topics_n, sizeof(*s->topics), klinks_compare);
}

struct klink_group *klink_snapshot_group(const struct klink_snapshot *s, struct slice name)
{
    return find(&name, s->groups, s->groups_n, sizeof(*s->groups), klinks_compare);
}

struct klink_offset klink_group_offset(const struct klink_group *g, const struct klink_offset *in)
{
    const struct klink_offset *o = g ? find(in, g->v, g->n, sizeof(*in), compare_offsets) : NULL;
    return o ? *o : (struct klink_offset){.offset = -1};
}

// ---- visits

struct tour {
    struct klink_snapshot *of;
    size_t next;
    bool hurries;
    void (*begin)(struct klink_visit *v);
    void *owner;
};

struct visitor {
    struct ktask task; // first
    struct klink_visit visit;
    struct mono began;
};

// Thousands of groups may have a coordinator that is away, so only the first ones wait for long.
static void visit_next(struct ktask *t)
{
    struct visitor *w = (struct visitor *)t;
    struct klink_visit *v = &w->visit;
    struct tour *x = t->owner;
    struct mono now = kclient_loop(t->client)->env->now;
    x->hurries |= v->call && mono_diff_ms(now, w->began) > t->timeout_ms / 2;
    w->began = now;
    ktask_fini(&v->task);
    if (x->next < x->of->groups_n) {
        *v = (struct klink_visit){.group = &x->of->groups[x->next++], .owner = x->owner};
        ktask_init_child(&v->task, t);
        if (x->hurries) {
            v->task.timeout_ms = t->timeout_ms < HURRY_MS ? t->timeout_ms : HURRY_MS;
        }
        x->begin(v);
        ktask_then(t, visit_next);
    }
}

void klink_snapshot_visit(struct klink_snapshot *s, struct ktask *t,
                          void (*begin)(struct klink_visit *v), void *owner)
{
    struct tour *x = arena_alloc(&t->mem, sizeof(*x));
    *x = (struct tour){s, 0, false, begin, owner};
    for (size_t i = 0; i < AT_ONCE && i < s->groups_n; i++) {
        struct visitor *w = arena_zalloc(&t->mem, sizeof(*w));
        ktask_init_child(&w->task, t);
        w->task.owner = x;
        ktask_then(&w->task, visit_next);
    }
}

// ---- lists

struct kcalls *klink_list_groups(struct ktask *t)
{
    return ktask_send_to_all(t, KAPI_list_groups, KTASK_NEW(t, list_groups_request));
}

static int compare_groups(const void *x, const void *y)
{
    const struct klink_group *a = x, *b = y;
    int order = kname_compare(a->name, b->name);
    return order ? order : (a->node < b->node) - (a->node > b->node);
}

static void add_group(struct klink_snapshot *s, struct slice name, int32_t node, bool is_share)
{
    s->groups[s->groups_n++] =
        (struct klink_group){.name = arena_copy(s->mem, name), .node = node, .is_share = is_share};
}

void klink_snapshot_take_lists(struct klink_snapshot *s, const struct kcalls *lists,
                               const struct slice *more)
{
    const char *gap = lists->like.failure.code ? lists->like.failure.text : NULL;
    size_t most = 0, n = 0;
    while (more[most].p) {
        most++;
    }
    for (int32_t i = 0; i < lists->n; i++) {
        const struct list_groups_response *r = lists->v[i]->response;
        most += r ? (size_t)r->groups_n : 0;
        gap = !r ? lists->v[i]->failure.text : r->error_code ? kerr_name(r->error_code) : gap;
    }
    s->gap = gap ? arena_fmt(s->mem, "%s", gap) : s->gap;
    s->groups = arena_alloc(s->mem, (most + 1) * sizeof(*s->groups));
    for (; more->p; more++) {
        add_group(s, *more, -1, false);
    }
    for (int32_t i = 0; i < lists->n; i++) {
        const struct list_groups_response *r = lists->v[i]->response;
        for (int32_t k = 0; r && k < r->groups_n; k++) {
            add_group(s, r->groups[k].group_id, lists->v[i]->to.number,
                      slice_eq_str(r->groups[k].protocol_type, "share"));
        }
    }
    qsort(s->groups, s->groups_n, sizeof(*s->groups), compare_groups);
    for (size_t i = 0; i < s->groups_n; i++) {
        if (!n || kname_compare(s->groups[i].name, s->groups[n - 1].name)) {
            s->groups[n++] = s->groups[i];
        }
    }
    s->groups_n = n;
}

// ---- responses

static void fail_group(struct klink_snapshot *s, struct klink_group *g, int16_t code,
                       const char *text)
{
    g->failure = (struct kfailure){code, text ? arena_fmt(s->mem, "%s", text) : kerr_name(code)};
    g->is_read = true;
    g->n = 0;
}

// NULL: the snapshot leaves the topic out.
static const struct klink_extent *topic_named(const struct klink_snapshot *s, struct slice name)
{
    return s->is_of_source
               ? find(&name, s->topics, s->topics_n, sizeof(*s->topics), compare_at_source)
               : klink_snapshot_topic(s, name);
}

// Returns the group with room for its offsets, or NULL. One that has moved stays unread.
static struct klink_group *begin_group(struct klink_snapshot *s, struct slice name, int16_t error,
                                       size_t most)
{
    struct klink_group *g = klink_snapshot_group(s, name);
    if (!g || g->is_read || error == KERR_NOT_COORDINATOR ||
        error == KERR_COORDINATOR_NOT_AVAILABLE || error == KERR_COORDINATOR_LOAD_IN_PROGRESS) {
        return NULL;
    }
    g->is_read = true;
    if (error && error != KERR_GROUP_ID_NOT_FOUND) {
        fail_group(s, g, error, NULL);
    } else if (most > OFFSETS_MAX - s->offsets_n) {
        fail_group(s, g, KERR_POLICY_VIOLATION, "the groups have too many offsets");
    } else if (most) {
        s->offsets_n += most;
        g->v = arena_alloc(s->mem, most * sizeof(*g->v));
        return g;
    }
    return NULL;
}

static void add_offset(struct klink_snapshot *s, struct klink_group *g,
                       const struct klink_extent *topic, int16_t error, struct klink_offset o)
{
    if (error && !g->failure.code) {
        fail_group(s, g, error, NULL);
    } else if (!g->failure.code && o.offset >= 0 && o.partition >= 0 && o.partition < topic->n) {
        o.topic = topic->own;
        o.metadata = o.metadata.n ? arena_copy(s->mem, o.metadata) : SLICE_LIT("");
        g->v[g->n++] = o;
    }
}

static void take_commits(struct klink_snapshot *s, const struct offset_fetch_response_group *from)
{
    size_t most = 0;
    for (int32_t i = 0; i < from->topics_n; i++) {
        most += topic_named(s, from->topics[i].name) ? (size_t)from->topics[i].partitions_n : 0;
    }
    struct klink_group *g = begin_group(s, from->group_id, from->error_code, most);
    for (int32_t i = 0; g && i < from->topics_n; i++) {
        const struct klink_extent *topic = topic_named(s, from->topics[i].name);
        for (int32_t k = 0; topic && k < from->topics[i].partitions_n; k++) {
            const struct offset_fetch_response_partition *p = &from->topics[i].partitions[k];
            add_offset(s, g, topic, p->error_code,
                       (struct klink_offset){.partition = p->partition_index,
                                             .origin = korigin_of_epoch(p->committed_leader_epoch),
                                             .offset = p->committed_offset,
                                             .metadata = p->metadata});
        }
    }
    if (g) {
        qsort(g->v, g->n, sizeof(*g->v), compare_offsets);
    }
}

static void take_starts(struct klink_snapshot *s,
                        const struct describe_share_group_offsets_response_group *from)
{
    size_t most = 0;
    for (int32_t i = 0; i < from->topics_n; i++) {
        bool is_taken = topic_named(s, from->topics[i].topic_name);
        most += is_taken ? (size_t)from->topics[i].partitions_n : 0;
    }
    struct klink_group *g = begin_group(s, from->group_id, from->error_code, most);
    for (int32_t i = 0; g && i < from->topics_n; i++) {
        const struct klink_extent *topic = topic_named(s, from->topics[i].topic_name);
        for (int32_t k = 0; topic && k < from->topics[i].partitions_n; k++) {
            const struct describe_share_group_offsets_response_partition *p =
                &from->topics[i].partitions[k];
            add_offset(s, g, topic, p->error_code,
                       (struct klink_offset){.partition = p->partition_index,
                                             .origin = korigin_of_epoch(p->leader_epoch),
                                             .offset = p->start_offset});
        }
    }
    if (g) {
        qsort(g->v, g->n, sizeof(*g->v), compare_offsets);
    }
}

static void take_response(struct klink_snapshot *s, const struct kcall *c)
{
    const struct describe_share_group_offsets_response *shares = c->response;
    const struct offset_fetch_response *r = c->response;
    const struct offset_fetch_request *q = c->request;
    if (c->key != KAPI_offset_fetch) {
        for (int32_t i = 0; i < shares->groups_n; i++) {
            take_starts(s, &shares->groups[i]);
        }
    } else if (c->version >= VERSION_MANY_GROUPS) {
        for (int32_t i = 0; i < r->groups_n; i++) {
            take_commits(s, &r->groups[i]);
        }
    } else {
        for (int32_t i = 0; i < (c->series_n ? c->series_n : 1); i++) {
            take_commits(s, &(struct offset_fetch_response_group){q[i].group_id, r[i].topics,
                                                                  r[i].topics_n, r[i].error_code});
        }
    }
}

// ---- requests

static struct kcall *ask(struct ktask *t, struct kto to, struct klink_group *const *v, int32_t n)
{
    if (v[0]->is_share) {
        struct describe_share_group_offsets_request *q =
            KTASK_NEW(t, describe_share_group_offsets_request);
        q->groups = KTASK_ARRAY(t, describe_share_group_offsets_request_group, n);
        for (; q->groups_n < n; q->groups_n++) {
            q->groups[q->groups_n] = (struct describe_share_group_offsets_request_group){
                .group_id = v[q->groups_n]->name};
        }
        return ktask_send(t, to, KAPI_describe_share_group_offsets, q);
    }
    struct offset_fetch_request *q = KTASK_NEW(t, offset_fetch_request);
    *q = (struct offset_fetch_request){.group_id = v[0]->name,
                                       .groups = KTASK_ARRAY(t, offset_fetch_request_group, n)};
    for (; q->groups_n < n; q->groups_n++) {
        q->groups[q->groups_n] =
            (struct offset_fetch_request_group){.group_id = v[q->groups_n]->name};
    }
    struct kcall *c = ktask_send(t, to, KAPI_offset_fetch, q);
    c->version_min = n > 1 ? VERSION_MANY_GROUPS : VERSION_ALL_TOPICS;
    c->version_max = VERSION_MANY_GROUPS;
    return c;
}

// Groups of one type and broker.
struct batch {
    struct ktask task; // first; its owner is the snapshot
    struct klink_group **v;
    int32_t n;
    struct kcall *call;
};

static void on_batch(struct ktask *t)
{
    struct batch *b = (struct batch *)t;
    if (b->call->response) {
        take_response(t->owner, b->call);
    } else if (b->call->failure.code == KERR_UNSUPPORTED_VERSION &&
               b->call->version_min == VERSION_MANY_GROUPS) {
        struct offset_fetch_request *q = KTASK_ARRAY(t, offset_fetch_request, b->n);
        for (int32_t i = 0; i < b->n; i++) {
            q[i] = (struct offset_fetch_request){.group_id = b->v[i]->name};
        }
        b->call = ktask_send(t, b->call->to, KAPI_offset_fetch, q);
        b->call->series_n = b->n;
        b->call->version_min = VERSION_ALL_TOPICS;
        b->call->version_max = VERSION_MANY_GROUPS - 1;
        ktask_then(t, on_batch);
    }
}

static void on_single(struct ktask *t)
{
    struct klink_visit *v = (struct klink_visit *)t;
    if (!v->call->response) {
        fail_group(v->owner, v->group, v->call->failure.code, v->call->failure.text);
        return;
    }
    take_response(v->owner, v->call);
    if (!v->group->is_read) {
        fail_group(v->owner, v->group, KERR_UNKNOWN_SERVER_ERROR, "the response lacks the group");
    }
}

static void ask_singly(struct klink_visit *v)
{
    if (!v->group->is_read) {
        v->call = ask(&v->task, kto_coordinator(KTO_GROUP, v->group->name), &v->group, 1);
        // A group that no broker lists is most likely one that does not exist.
        if (v->group->node < 0 && !((struct klink_snapshot *)v->owner)->gap) {
            v->call->retry_ms = 0;
        }
        ktask_then(&v->task, on_single);
    }
}

static void after_batches(struct ktask *t)
{
    klink_snapshot_visit(t->owner, t, ask_singly, t->owner);
}

static int compare_places(const void *x, const void *y)
{
    const struct klink_group *a = *(struct klink_group *const *)x;
    const struct klink_group *b = *(struct klink_group *const *)y;
    return a->node != b->node           ? (a->node > b->node) - (a->node < b->node)
           : a->is_share != b->is_share ? a->is_share - b->is_share
                                        : (a > b) - (a < b);
}

void klink_snapshot_read(struct klink_snapshot *s, struct ktask *parent)
{
    struct ktask *t = arena_alloc(&parent->mem, sizeof(*t));
    ktask_init_child(t, parent);
    t->owner = s;
    s->taken = kclient_loop(t->client)->env->now;
    struct klink_group **v = arena_alloc(&t->mem, (s->groups_n + 1) * sizeof(struct klink_group *));
    size_t n = 0;
    for (struct klink_group *g = s->groups; g < s->groups + s->groups_n; g++) {
        v[n] = g;
        n += !g->is_read && g->node >= 0;
    }
    qsort((void *)v, n, sizeof(struct klink_group *), compare_places);
    for (size_t first = 0, i = 1; i <= n; i++) {
        if (i == n || i - first == BATCH_GROUPS || v[i]->node != v[first]->node ||
            v[i]->is_share != v[first]->is_share) {
            struct batch *b = arena_alloc(&t->mem, sizeof(*b));
            *b = (struct batch){.v = v + first, .n = (int32_t)(i - first)};
            ktask_init_child(&b->task, t);
            b->task.owner = s;
            b->task.done = ktask_fini; // frees the response
            b->call = ask(&b->task, kto_node(v[first]->node), b->v, b->n);
            ktask_then(&b->task, on_batch);
            first = i;
        }
    }
    ktask_then(t, after_batches);
}
