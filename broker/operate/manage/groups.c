// SPDX-License-Identifier: Apache-2.0
//
// The stages are: list, describe, count the partitions of the topics of streams groups, fetch the
// offsets, and ask the leaders for the ends of the logs.
// A listing tells the type and the coordinator of each group, so that one request serves many
// groups. A group that is named is described as each type in turn, until its coordinator knows it.
#include "broker/operate/manage/groups.h"

#include <stdlib.h>
#include <strings.h>

#include "broker/operate/manage/coordinators.h"
#include "broker/operate/manage/group_view.h"
#include "broker/operate/manage/lag_time.h"

enum {
    BATCH_GROUPS = 250,      // of one request; the longest names then stay below a broker's limit
    POSITIONS_MAX = 1000000, // of all groups together
    COORDINATOR_WAIT_MS = 3000,
};

// One request about groups of the same type and coordinator.
struct batch {
    struct kmanage_group **v;
    int32_t n;
    struct kcall *call;
    struct batch *next;
};

struct kmanage_groups_work {
    struct kcalls *listings;
    struct kcall *listing, *offsets_topic, *topology_topics;
    struct batch *batches;
    const struct batch **awaited; // for each group: the batch whose response should have it
    // The groups that the next round asks about, and those of the batches.
    struct kmanage_group **due;
    int32_t due_n;
    bool is_unbatched;       // a node has no OffsetFetch for several groups
    bool only_lists_streams; // a node does not describe them, as while their feature is off
    struct kmanage_position **positions;
    int32_t positions_n;
    struct kmanage_lookup *ends, *starts;
    struct kmanage_lag_time times;
};

static const char *const type_names[] = {"classic", "consumer", "share", "streams", NULL};

const char *kmanage_group_type_name(enum kmanage_group_type type)
{
    return type_names[type];
}

static enum kmanage_group_type type_of(struct slice name)
{
    enum kmanage_group_type type = KMANAGE_GROUP_CLASSIC; // an old node names no type
    while (name.n > 0 && type_names[type] &&
           (name.n != strlen(type_names[type]) ||
            strncasecmp((const char *)name.p, type_names[type], name.n) != 0)) {
        type++;
    }
    return type;
}

static void fail_group(struct kmanage_groups *op, struct kmanage_group *g, int16_t code,
                       struct slice message)
{
    g->failure = kmanage_failure(&op->task, code, message, "group", g->name);
}

static void fail_as_too_large(struct kmanage_groups *op, struct kmanage_group *g)
{
    fail_group(op, g, KERR_POLICY_VIOLATION,
               SLICE_LIT("more than a million partitions are not measured at once"));
}

// ---- batches

static int by_coordinator(const void *a, const void *b)
{
    const struct kmanage_group *x = *(void *const *)a, *y = *(void *const *)b;
    if (x->coordinator != y->coordinator) {
        return x->coordinator < y->coordinator ? -1 : 1;
    }
    return (x->type > y->type) - (x->type < y->type);
}

static void make_due(struct kmanage_groups *op, struct kmanage_group *g)
{
    op->work->due[op->work->due_n++] = g;
}

// Divides the groups that are due into batches, and has `send` make the request of each one.
static void send_due(struct kmanage_groups *op,
                     void (*send)(struct kmanage_groups *op, struct batch *b, struct kto to))
{
    struct kmanage_groups_work *w = op->work;
    int32_t most = op->names_n > 0 || w->is_unbatched ? 1 : BATCH_GROUPS;
    qsort(w->due, (size_t)w->due_n, sizeof(struct kmanage_group *), by_coordinator);
    w->batches = NULL;
    for (int32_t i = 0; i < w->due_n; i += w->batches->n) {
        struct batch *b = KMANAGE_ARRAY(&op->task, struct batch, 1);
        *b = (struct batch){.v = &w->due[i], .next = w->batches};
        w->batches = b;
        while (i + b->n < w->due_n && b->n < most && by_coordinator(b->v, &b->v[b->n]) == 0) {
            w->awaited[b->v[b->n++] - op->groups] = b;
        }
        send(op, b,
             op->names_n > 0 ? kto_coordinator(KTO_GROUP, b->v[0]->name)
                             : kto_node(b->v[0]->coordinator));
    }
    w->due = KMANAGE_ARRAY(&op->task, struct kmanage_group *, op->groups_n + 1);
    w->due_n = 0;
}

// Returns the group that an entry of a response is about. NULL: the entry is an error, which the
// group has got, or it was not requested.
static struct kmanage_group *take(struct kmanage_groups *op, const struct batch *b,
                                  struct slice name, int16_t code, struct slice message)
{
    struct kmanage_group *g = kmanage_find(op->groups, op->groups_n, sizeof(*g), name);
    if (!g || op->work->awaited[g - op->groups] != b) {
        return NULL;
    }
    op->work->awaited[g - op->groups] = NULL;
    if (code) {
        fail_group(op, g, code, message);
    }
    return code ? NULL : g;
}

// Gives a failure to the groups that the response has left out, or to all if there is none.
static void fail_the_rest(struct kmanage_groups *op, const struct batch *b, int16_t code)
{
    const struct kfailure *f = &b->call->failure;
    struct slice why = slice_str(f->code ? f->text : "the coordinator has left it out");
    if (f->code) {
        code = f->code;
    }
    for (int32_t i = 0; i < b->n; i++) {
        take(op, b, b->v[i]->name, code, why);
    }
}

// ---- lag

static void sum_up(struct ktask *t)
{
    struct kmanage_groups *op = (struct kmanage_groups *)t;
    op->time_bytes = op->work->times.work;
    for (int32_t i = 0; i < op->groups_n; i++) {
        kgroup_view_topics(t, &op->groups[i], op->topic);
    }
}

static void measure_times(struct kmanage_groups *op)
{
    struct kmanage_groups_work *w = op->work;
    w->times = (struct kmanage_lag_time){
        .v = w->positions, .work_max = op->time_bytes_max, .shares_loop = op->shares_loop};
    for (int32_t i = 0; i < w->positions_n; i++) {
        if (!op->topic.p || slice_eq(op->topic, w->positions[i]->topic)) {
            w->times.v[w->times.n++] = w->positions[i];
        }
    }
    ktask_init_child(&w->times.task, &op->task);
    kmanage_lag_time_begin(&w->times);
}

static void on_ends(struct ktask *t)
{
    struct kmanage_groups *op = (struct kmanage_groups *)t;
    const struct kmanage_groups_work *w = op->work;
    for (int32_t i = 0; i < w->positions_n; i++) {
        w->positions[i]->end_offset = w->ends ? kmanage_lookup_get(w->ends, i) : -1;
        w->positions[i]->start_offset = w->starts ? kmanage_lookup_get(w->starts, i) : -1;
    }
    if (!(op->details & KMANAGE_GROUP_LAG)) {
        return;
    }
    for (int32_t i = 0; i < op->groups_n; i++) {
        kgroup_view_lag(t, &op->groups[i]);
    }
    if (op->time_bytes_max > 0) {
        measure_times(op);
    }
    ktask_then(t, sum_up);
}

static void ask_leaders(struct kmanage_groups *op)
{
    struct ktask *t = &op->task;
    struct kmanage_groups_work *w = op->work;
    size_t n = 0;
    for (struct kmanage_group *g = op->groups; g < op->groups + op->groups_n; g++) {
        if (n + kgroup_view_count(g) > POSITIONS_MAX) {
            g->positions_n = 0;
            fail_as_too_large(op, g);
            continue;
        }
        kgroup_view_assigned(t, g);
        n += (size_t)g->positions_n;
    }
    w->positions = KMANAGE_ARRAY(t, struct kmanage_position *, n);
    for (int32_t i = 0; i < op->groups_n; i++) {
        for (int32_t k = 0; k < op->groups[i].positions_n; k++) {
            w->positions[w->positions_n++] = &op->groups[i].positions[k];
        }
    }
    if (op->details & KMANAGE_GROUP_LAG) {
        w->ends = kmanage_lookup_send(t, w->positions, w->positions_n, KMANAGE_LATEST);
    }
    if (op->details & KMANAGE_GROUP_STARTS || op->time_bytes_max > 0) {
        w->starts = kmanage_lookup_send(t, w->positions, w->positions_n, KMANAGE_EARLIEST);
    }
    ktask_then(t, on_ends);
}

// ---- offsets

static void send_offset_fetch(struct kmanage_groups *op, struct batch *b, struct kto to)
{
    struct ktask *t = &op->task;
    if (b->v[0]->type == KMANAGE_GROUP_SHARE) {
        struct describe_share_group_offsets_request *q =
            KTASK_NEW(t, describe_share_group_offsets_request);
        q->groups = KTASK_ARRAY(t, describe_share_group_offsets_request_group, b->n);
        for (q->groups_n = 0; q->groups_n < b->n; q->groups_n++) {
            q->groups[q->groups_n].group_id = b->v[q->groups_n]->name;
            q->groups[q->groups_n].topics = NULL;
        }
        b->call = ktask_send(t, to, KAPI_describe_share_group_offsets, q);
        b->call->retry_ms = COORDINATOR_WAIT_MS;
        return;
    }
    struct offset_fetch_request *q = KTASK_NEW(t, offset_fetch_request);
    q->group_id = b->v[0]->name;
    q->topics = NULL;
    q->groups = KTASK_ARRAY(t, offset_fetch_request_group, b->n);
    for (q->groups_n = 0; q->groups_n < b->n; q->groups_n++) {
        q->groups[q->groups_n].group_id = b->v[q->groups_n]->name;
        q->groups[q->groups_n].topics = NULL;
    }
    b->call = ktask_send(t, to, KAPI_offset_fetch, q);
    b->call->version_min = b->n > 1 ? 8 : 2;
}

static void read_offsets(struct kmanage_groups *op, const struct batch *b)
{
    struct kmanage_group *g = NULL;
    if (b->call->key == KAPI_describe_share_group_offsets) {
        const struct describe_share_group_offsets_response *r = b->call->response;
        for (int32_t i = 0; i < r->groups_n; i++) {
            const struct describe_share_group_offsets_response_group *x = &r->groups[i];
            if ((g = take(op, b, x->group_id, x->error_code, x->error_message)) != NULL) {
                kgroup_view_share_offsets(&op->task, g, x);
            }
        }
        return;
    }
    const struct offset_fetch_response *r = b->call->response;
    if (b->call->version < 8 && take(op, b, b->v[0]->name, r->error_code, SLICE_NULL)) {
        struct offset_fetch_response_group one = {.topics = r->topics, .topics_n = r->topics_n};
        kgroup_view_offsets(&op->task, b->v[0], &one);
    }
    for (int32_t i = 0; i < r->groups_n; i++) {
        g = take(op, b, r->groups[i].group_id, r->groups[i].error_code, SLICE_NULL);
        if (g) {
            kgroup_view_offsets(&op->task, g, &r->groups[i]);
        }
    }
}

static void on_offsets(struct ktask *t)
{
    struct kmanage_groups *op = (struct kmanage_groups *)t;
    for (const struct batch *b = op->work->batches; b; b = b->next) {
        if (b->n > 1 && b->call->failure.code == KERR_UNSUPPORTED_VERSION) {
            for (int32_t i = 0; i < b->n; i++) {
                make_due(op, b->v[i]);
            }
            continue;
        }
        if (b->call->response) {
            read_offsets(op, b);
        }
        fail_the_rest(op, b, KERR_UNKNOWN_SERVER_ERROR);
    }
    if (op->work->due_n == 0) {
        ask_leaders(op);
        return;
    }
    op->work->is_unbatched = true;
    send_due(op, send_offset_fetch);
    ktask_then(t, on_offsets);
}

static void fetch_offsets(struct kmanage_groups *op)
{
    if (!(op->details & ~(unsigned)KMANAGE_GROUP_MEMBERS)) {
        return;
    }
    for (struct kmanage_group *g = op->groups; g < op->groups + op->groups_n; g++) {
        // A user who may not see all topics of the members still gets the offsets of the others.
        if (!g->failure.code || g->failure.code == KERR_TOPIC_AUTHORIZATION_FAILED) {
            make_due(op, g);
        }
    }
    send_due(op, send_offset_fetch);
    ktask_then(&op->task, on_offsets);
}

// ---- the topics of streams groups

static void on_topology_topics(struct ktask *t)
{
    struct kmanage_groups *op = (struct kmanage_groups *)t;
    const struct metadata_response *r = op->work->topology_topics->response;
    int32_t n = r ? r->topics_n : 0;
    struct kmanage_topology_topic *counts = KMANAGE_ARRAY(t, struct kmanage_topology_topic, n + 1);
    for (int32_t i = 0; i < n; i++) {
        const struct metadata_response_topic *x = &r->topics[i];
        bool is_known = !x->error_code || x->error_code == KERR_UNKNOWN_TOPIC_OR_PARTITION;
        counts[i] =
            (struct kmanage_topology_topic){x->name, .partitions = is_known ? x->partitions_n : -1};
    }
    kmanage_sort(counts, n, sizeof(*counts));
    int64_t budget = POSITIONS_MAX;
    for (struct kmanage_group *g = op->groups; g < op->groups + op->groups_n; g++) {
        if (!g->topology) {
            continue;
        }
        kmanage_topology_count(g->topology, counts, n);
        if (slice_eq_str(g->state, "NotReady")) {
            kmanage_topology_explain(t, g->topology);
        }
        if (!kgroup_view_tasks(t, g, &budget)) {
            fail_as_too_large(op, g);
        }
    }
    fetch_offsets(op);
}

// Returns the number of topics in all topologies. Their names go to `names` unless that is NULL.
static int32_t topology_topics(const struct kmanage_groups *op, struct slice *names)
{
    int32_t n = 0;
    for (const struct kmanage_group *g = op->groups; g < op->groups + op->groups_n; g++) {
        for (int32_t i = 0; g->topology && i < g->topology->parts_n; i++) {
            const struct kmanage_subtopology *p = &g->topology->parts[i];
            for (int32_t k = 0; names && k < p->topics_n; k++) {
                names[n + k] = p->topics[k].name;
            }
            n += p->topics_n;
        }
    }
    return n;
}

static void count_partitions(struct kmanage_groups *op)
{
    struct ktask *t = &op->task;
    int32_t n = topology_topics(op, NULL);
    if (n == 0) {
        fetch_offsets(op);
        return;
    }
    struct slice *names = KMANAGE_ARRAY(t, struct slice, n);
    topology_topics(op, names);
    n = kmanage_sort_unique(names, n, sizeof(*names));
    op->work->topology_topics = kmanage_ask_metadata(t, names, n);
    ktask_then(t, on_topology_topics);
}

// ---- members

static void send_describe(struct kmanage_groups *op, struct batch *b, struct kto to)
{
    struct ktask *t = &op->task;
    struct slice *names = KMANAGE_ARRAY(t, struct slice, b->n);
    for (int32_t i = 0; i < b->n; i++) {
        names[i] = b->v[i]->name;
    }
    if (b->v[0]->type == KMANAGE_GROUP_CLASSIC) {
        struct describe_groups_request *q = KTASK_NEW(t, describe_groups_request);
        *q = (struct describe_groups_request){.groups = names, .groups_n = b->n};
        b->call = ktask_send(t, to, KAPI_describe_groups, q);
    } else if (b->v[0]->type == KMANAGE_GROUP_CONSUMER) {
        struct consumer_group_describe_request *q = KTASK_NEW(t, consumer_group_describe_request);
        *q = (struct consumer_group_describe_request){.group_ids = names, .group_ids_n = b->n};
        b->call = ktask_send(t, to, KAPI_consumer_group_describe, q);
    } else if (b->v[0]->type == KMANAGE_GROUP_SHARE) {
        struct share_group_describe_request *q = KTASK_NEW(t, share_group_describe_request);
        *q = (struct share_group_describe_request){.group_ids = names, .group_ids_n = b->n};
        b->call = ktask_send(t, to, KAPI_share_group_describe, q);
    } else if (!op->work->only_lists_streams) {
        struct streams_group_describe_request *q = KTASK_NEW(t, streams_group_describe_request);
        *q = (struct streams_group_describe_request){.group_ids = names, .group_ids_n = b->n};
        b->call = ktask_send(t, to, KAPI_streams_group_describe, q);
    } else {
        struct list_groups_request *q = KTASK_NEW(t, list_groups_request);
        names[0] = SLICE_LIT("streams");
        *q = (struct list_groups_request){.types_filter = names, .types_filter_n = 1};
        b->call = ktask_send(t, to, KAPI_list_groups, q);
        b->call->version_min = 5;
    }
}

static void take_listed(struct kmanage_group *g, const struct list_groups_response_group *r)
{
    g->type = type_of(r->group_type);
    g->state = r->group_state.n > 0 ? r->group_state : SLICE_NULL;
    g->protocol = r->protocol_type;
    g->members_n = slice_eq_str(g->state, "Empty") ? 0 : -1;
}

static void read_classic(struct kmanage_groups *op, const struct batch *b)
{
    const struct describe_groups_response *r = b->call->response;
    for (int32_t i = 0; i < r->groups_n; i++) {
        const struct describe_groups_response_group *x = &r->groups[i];
        int16_t code = x->error_code;
        if (!code && slice_eq_str(x->group_state, "Dead")) { // before version 6
            code = KERR_GROUP_ID_NOT_FOUND;
        }
        struct kmanage_group *g = take(op, b, x->group_id, code, x->error_message);
        if (g) {
            kgroup_view_classic(&op->task, g, x);
        }
    }
}

static void read_members(struct kmanage_groups *op, const struct batch *b)
{
    struct kmanage_group *g = NULL;
    if (b->call->key == KAPI_describe_groups) {
        read_classic(op, b);
    } else if (b->call->key == KAPI_consumer_group_describe) {
        const struct consumer_group_describe_response *r = b->call->response;
        for (int32_t i = 0; i < r->groups_n; i++) {
            const struct consumer_group_describe_response_group *x = &r->groups[i];
            if ((g = take(op, b, x->group_id, x->error_code, x->error_message)) != NULL) {
                kgroup_view_consumer(&op->task, g, x);
            }
        }
    } else if (b->call->key == KAPI_share_group_describe) {
        const struct share_group_describe_response *r = b->call->response;
        for (int32_t i = 0; i < r->groups_n; i++) {
            const struct share_group_describe_response_group *x = &r->groups[i];
            if ((g = take(op, b, x->group_id, x->error_code, x->error_message)) != NULL) {
                kgroup_view_share(&op->task, g, x);
            }
        }
    } else if (b->call->key == KAPI_streams_group_describe) {
        const struct streams_group_describe_response *r = b->call->response;
        for (int32_t i = 0; i < r->groups_n; i++) {
            const struct streams_group_describe_response_group *x = &r->groups[i];
            if ((g = take(op, b, x->group_id, x->error_code, x->error_message)) != NULL) {
                kgroup_view_streams(&op->task, g, x);
            }
        }
    } else {
        const struct list_groups_response *r = b->call->response;
        for (int32_t i = 0; i < r->groups_n; i++) {
            if ((g = take(op, b, r->groups[i].group_id, KERR_NONE, SLICE_NULL)) != NULL) {
                take_listed(g, &r->groups[i]);
            }
        }
        fail_the_rest(op, b, r->error_code ? r->error_code : (int16_t)KERR_GROUP_ID_NOT_FOUND);
    }
}

// A listing has the state of a streams group that its coordinator does not describe. Returns
// whether the batch has such groups.
static bool fall_back_on_listing(struct kmanage_groups *op, const struct batch *b)
{
    if (b->call->key != KAPI_streams_group_describe ||
        b->v[0]->failure.code != KERR_UNSUPPORTED_VERSION) {
        return false;
    }
    op->work->only_lists_streams = true;
    for (int32_t i = 0; i < b->n; i++) {
        b->v[i]->failure = (struct kfailure){0};
        if (op->names_n > 0) {
            make_due(op, b->v[i]);
        }
    }
    return true;
}

// The type of a named group is a guess until the coordinator has confirmed it.
static void guess_again(struct kmanage_groups *op, struct kmanage_group *g, int32_t node)
{
    int16_t code = g->failure.code;
    bool is_other = code == KERR_GROUP_ID_NOT_FOUND ||
                    (code == KERR_UNSUPPORTED_VERSION && g->type != KMANAGE_GROUP_CLASSIC);
    g->coordinator = node >= 0 ? node : g->coordinator;
    if (is_other && g->type < KMANAGE_GROUP_STREAMS) {
        g->type++;
        g->failure = (struct kfailure){0};
        make_due(op, g);
    } else if (code && code != KERR_TOPIC_AUTHORIZATION_FAILED) {
        g->type = KMANAGE_GROUP_UNKNOWN;
        if (is_other) {
            fail_group(op, g, KERR_GROUP_ID_NOT_FOUND, SLICE_NULL);
        }
    }
}

static void on_members(struct ktask *t)
{
    struct kmanage_groups *op = (struct kmanage_groups *)t;
    for (const struct batch *b = op->work->batches; b; b = b->next) {
        if (b->call->response) {
            read_members(op, b);
        }
        fail_the_rest(op, b, KERR_UNKNOWN_SERVER_ERROR);
        if (!fall_back_on_listing(op, b) && op->names_n > 0) {
            guess_again(op, b->v[0], b->call->node);
        }
        // Without a response to FindCoordinator, it is the cluster that cannot be reached.
        if (op->names_n > 0 && b->v[0]->coordinator < 0 &&
            kmanage_is_unreachable(&b->call->failure) && op->groups_n == 1) {
            kmanage_pass(t, &b->call->failure);
            return;
        }
    }
    if (op->work->due_n == 0) {
        count_partitions(op);
        return;
    }
    send_due(op, send_describe);
    ktask_then(t, on_members);
}

// Sorts the groups, and keeps one of each name: two nodes may list a group that has just moved.
static void describe(struct kmanage_groups *op)
{
    struct kmanage_groups_work *w = op->work;
    int32_t n = op->groups_n = kmanage_sort_unique(op->groups, op->groups_n, sizeof(*op->groups));
    w->awaited = KMANAGE_ARRAY(&op->task, const struct batch *, n);
    w->due = KMANAGE_ARRAY(&op->task, struct kmanage_group *, n + 1);
    for (struct kmanage_group *g = op->groups; g < op->groups + n; g++) {
        if (op->names_n > 0 ||
            (op->details & KMANAGE_GROUP_MEMBERS && g->type != KMANAGE_GROUP_UNKNOWN)) {
            make_due(op, g);
        }
    }
    send_due(op, send_describe);
    ktask_then(&op->task, on_members);
}

static struct kmanage_group *add_group(struct kmanage_groups *op, struct slice name, int32_t node)
{
    struct kmanage_group *g = &op->groups[op->groups_n++];
    *g = (struct kmanage_group){
        .name = name, .coordinator = node, .members_n = -1, .lag = -1, .lag_ms = -1};
    return g;
}

// ---- the listing

static void take_listing(struct kmanage_groups *op, const struct kcall *c)
{
    const struct list_groups_response *r = c->response;
    for (int32_t i = 0; r && i < r->groups_n; i++) {
        take_listed(add_group(op, r->groups[i].group_id, c->to.number), &r->groups[i]);
    }
    struct kfailure f = c->failure;
    if (r) {
        f = kmanage_failure(&op->task, r->error_code, SLICE_NULL, "its list", SLICE_NULL);
    }
    if (f.code && !op->gap.code) {
        op->gap = (struct kfailure){f.code, arena_fmt(&op->task.mem,
                                                      "the groups of broker %d may be missing: %s",
                                                      c->to.number, f.text)};
    }
}

static void on_listings(struct ktask *t)
{
    struct kmanage_groups *op = (struct kmanage_groups *)t;
    struct kmanage_groups_work *w = op->work;
    if (w->listings ? !kmanage_pass(t, kmanage_coordinators_silence(w->listings))
                    : !ktask_response(t, w->listing)) {
        return;
    }
    struct kcall *const *calls = w->listings ? w->listings->v : &w->listing;
    int32_t calls_n = w->listings ? w->listings->n : 1;
    size_t n = 0;
    for (int32_t i = 0; i < calls_n; i++) {
        const struct list_groups_response *r = calls[i]->response;
        n += r ? (size_t)r->groups_n : 0;
    }
    op->groups = KMANAGE_ARRAY(t, struct kmanage_group, n + 1);
    for (int32_t i = 0; i < calls_n; i++) {
        take_listing(op, calls[i]);
    }
    if (w->offsets_topic && !op->gap.code) {
        op->gap = kmanage_coordinators_gap(w->offsets_topic, "groups");
    }
    describe(op);
}

static void list(struct kmanage_groups *op)
{
    struct ktask *t = &op->task;
    const struct list_groups_request *q = KTASK_NEW(t, list_groups_request);
    ktask_then(t, on_listings);
    if (op->has_node) {
        op->work->listing = ktask_send(t, kto_node(op->node), KAPI_list_groups, q);
        return;
    }
    op->work->listings = ktask_send_to_all(t, KAPI_list_groups, q);
    op->work->offsets_topic = kmanage_ask_metadata(t, &SLICE_LIT("__consumer_offsets"), 1);
}

void kmanage_groups_begin(struct kmanage_groups *op)
{
    op->work = KMANAGE_ARRAY(&op->task, struct kmanage_groups_work, 1);
    if (op->names_n == 0) {
        list(op);
        return;
    }
    op->groups = KMANAGE_ARRAY(&op->task, struct kmanage_group, op->names_n);
    for (int32_t i = 0; i < op->names_n; i++) {
        add_group(op, op->names[i], -1);
    }
    describe(op);
}
