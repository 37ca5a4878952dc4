// SPDX-License-Identifier: Apache-2.0
//
// Asks a source who leads the partitions, and where the logs begin that have refused an offset.
#include "broker/replication/mirror/parts.h"

enum {
    LEADERLESS_MS = 1000,  // so long a partition without a leader may hold up the others
    OTHERS_MS = 2000,      // the same for a further broker that does not respond
    OTHERS_MAX = 4,        // in one lookup
    VERSION_ONE_OFFSET = 1 // of ListOffsets
};

static void move_all(struct kcopies *from, struct kcopies *to)
{
    while (!TAILQ_EMPTY(from)) {
        kcopy_move(TAILQ_FIRST(from), to);
    }
}

static void retry_all(struct kcopies *all, const char *why)
{
    while (!TAILQ_EMPTY(all)) {
        kcopy_retry(TAILQ_FIRST(all), "%s", why);
    }
}

static int32_t count(const struct kcopies *all)
{
    int32_t n = 0;
    const struct kcopy *c;
    TAILQ_FOREACH (c, all, in_queue) {
        n++;
    }
    return n;
}

// ---- leaders

static bool is_other_topic(const struct ksource *s, const struct ktopic *own,
                           const struct metadata_response_topic *t)
{
    struct kmirror m = kmirror_of(s->all->meta, own);
    return !ktopic_id_is_null(&m.source_id) && !ktopic_id_is_null(&t->topic_id) &&
           memcmp(&m.source_id, &t->topic_id, sizeof(m.source_id)) != 0;
}

static void place(struct kcopy *c, const struct metadata_response_partition *x)
{
    if (x->leader_id < 0) {
        kcopy_retry(c, "the partition has no leader at the source");
    } else {
        kcopy_on_leader(c, x->leader_epoch);
        klane_add(c, x->leader_id);
    }
}

static void take_topic(struct ksource *s, const struct metadata_response_topic *t)
{
    const struct ktopic *own = ksource_topic(s, t->name, &s->lookup.mem);
    bool is_other = is_other_topic(s, own, t);
    for (int32_t i = 0; own && (t->error_code || is_other) && i < own->replicas_n; i++) {
        struct kcopy *c = kcopy_find(own, i, &s->asking);
        if (c && t->error_code == KERR_TOPIC_AUTHORIZATION_FAILED) {
            kcopy_retry(c, "no ACL at the source allows the link's user to Describe this topic");
        } else if (c && t->error_code) {
            kcopy_retry(c, "the source responds with %s", kerr_name(t->error_code));
        } else if (c) {
            kcopy_retry(c, "the source has another topic of this name");
        }
    }
    for (int32_t i = 0; i < t->partitions_n; i++) {
        const struct metadata_response_partition *x = &t->partitions[i];
        struct kcopy *c = kcopy_find(own, x->partition_index, &s->asking);
        if (c) {
            place(c, x);
        }
    }
}

static void take_later_leaders(struct ksource *s, const struct metadata_response *r)
{
    for (int32_t i = 0; r && slice_eq(r->cluster_id, s->cluster_id) && i < r->topics_n; i++) {
        const struct metadata_response_topic *t = &r->topics[i];
        const struct ktopic *own = ksource_topic(s, t->name, &s->lookup.mem);
        for (int32_t k = 0; k < t->partitions_n; k++) {
            const struct metadata_response_partition *x = &t->partitions[k];
            struct kcopy *c = kcopy_find(own, x->partition_index, &s->asking);
            if (c && c->doubted.ns && x->leader_epoch > c->leader_epoch &&
                !is_other_topic(s, own, t)) {
                place(c, x);
            }
        }
    }
}

static void take_leaders(struct ksource *s)
{
    const struct metadata_response *r = s->leaders->response;
    if (!r) {
        retry_all(&s->asking, s->leaders->failure.text);
    } else if (!slice_eq(r->cluster_id, s->cluster_id)) {
        retry_all(&s->asking, "the link's address leads to another cluster than at its creation");
    }
    for (int32_t i = 0; i < s->others_n; i++) {
        take_later_leaders(s, s->others[i]->response);
    }
    for (int32_t i = 0; r && i < r->topics_n; i++) {
        take_topic(s, &r->topics[i]);
    }
    retry_all(&s->asking, "the source has no such partition");
}

// A broker that is cut off from its cluster still names itself as a leader, and lacks the latest
// records. Only the other brokers can tell that from a truncation.
static void ask_others(struct ktask *t)
{
    struct ksource *s = t->owner;
    const struct metadata_response *r = s->leaders->response;
    s->others = arena_alloc(&t->mem, OTHERS_MAX * sizeof(struct kcall *));
    for (int32_t i = 0; r && i < r->brokers_n && s->others_n < OTHERS_MAX; i++) {
        int32_t node = r->brokers[s->others_asked++ % (uint32_t)r->brokers_n].node_id;
        if (node != s->leaders->node) {
            struct kcall *call = ktask_send(t, kto_node(node), KAPI_metadata, s->leaders->request);
            call->timeout_ms = OTHERS_MS;
            s->others[s->others_n++] = call;
        }
    }
}

static void ask_for_leaders(struct ksource *s)
{
    struct ktask *t = &s->lookup;
    move_all(&s->unplaced, &s->asking);
    struct metadata_request *q = KTASK_NEW(t, metadata_request);
    q->allow_auto_topic_creation = false;
    q->topics = KTASK_ARRAY(t, metadata_request_topic, count(&s->asking));
    struct knames seen;
    knames_init(&seen, s->all->env->seed);
    const struct kcopy *c;
    TAILQ_FOREACH (c, &s->asking, in_queue) {
        struct slice name = kcopy_source_name(c, &t->mem);
        if (name.p && !knames_get(&seen, name)) {
            struct kname *x = arena_zalloc(&t->mem, sizeof(*x));
            q->topics[q->topics_n++].name = x->name = name;
            knames_put(&seen, x);
        }
        if (c->doubted.ns) {
            ktask_then(t, ask_others);
        }
    }
    knames_fini(&seen);
    s->leaders = ktask_send(t, kto_any(), KAPI_metadata, q);
}

// ---- first offsets

static void take_starts(struct ksource *s)
{
    const struct list_offsets_response *r = s->starts->response;
    for (int32_t i = 0; r && i < r->topics_n; i++) {
        const struct ktopic *own = ksource_topic(s, r->topics[i].name, &s->lookup.mem);
        for (int32_t k = 0; k < r->topics[i].partitions_n; k++) {
            const struct list_offsets_response_partition *x = &r->topics[i].partitions[k];
            struct kcopy *c = kcopy_find(own, x->partition_index, &s->seeking);
            if (c && !x->error_code && x->offset >= 0 && x->offset <= PLOG_OFFSET_MAX) {
                kcopy_on_start(c, x->offset);
            }
        }
    }
    retry_all(&s->seeking, "the source does not tell where its log begins");
}

static void ask_for_starts(struct ksource *s)
{
    struct ktask *t = &s->lookup;
    move_all(&s->lost, &s->seeking);
    int32_t n = count(&s->seeking);
    struct list_offsets_request *q = KTASK_NEW(t, list_offsets_request);
    struct list_offsets_request_partition *to = KTASK_ARRAY(t, list_offsets_request_partition, n);
    q->replica_id = -1;
    q->timeout_ms = t->timeout_ms;
    q->topics = KTASK_ARRAY(t, list_offsets_request_topic, n);
    const struct kcopy *c;
    TAILQ_FOREACH (c, &s->seeking, in_queue) {
        struct slice name = kcopy_source_name(c, &t->mem);
        if (!q->topics_n || !slice_eq(q->topics[q->topics_n - 1].name, name)) {
            q->topics[q->topics_n].name = name;
            q->topics[q->topics_n++].partitions = to;
        }
        q->topics[q->topics_n - 1].partitions_n++;
        to->partition_index = c->replica->index;
        to->current_leader_epoch = c->leader_epoch;
        to++->timestamp = PLOG_EARLIEST;
    }
    s->starts = ktask_send_to_leaders(t, KAPI_list_offsets, q);
    s->starts->version_min = VERSION_ONE_OFFSET;
    s->starts->retry_ms = LEADERLESS_MS;
}

// ---- both

static void on_done(struct ktask *t)
{
    struct ksource *s = t->owner;
    if (s->leaders) {
        take_leaders(s);
    }
    if (s->starts) {
        take_starts(s);
    }
    s->leaders = s->starts = NULL;
    s->others_n = 0;
    ktask_fini(t);
}

static void on_opened(struct kforeign *f)
{
    struct ksource *s = f->owner;
    if (!f->client) {
        retry_all(&s->unplaced, f->why);
        kforeign_release(&s->foreign);
    }
}

void klookups_run(struct ksource *s)
{
    if (s->lookup.client || (TAILQ_EMPTY(&s->unplaced) && TAILQ_EMPTY(&s->lost))) {
        return;
    }
    s->foreign = s->foreign ? s->foreign : kforeign_open(s->all->foreigns, s->client, on_opened, s);
    s->foreign->link = s->name;
    if (!s->foreign->client) {
        return;
    }
    ktask_init(&s->lookup, s->foreign->client, NULL);
    s->lookup.done = on_done;
    s->lookup.owner = s;
    if (!TAILQ_EMPTY(&s->unplaced)) {
        ask_for_leaders(s);
    }
    if (!TAILQ_EMPTY(&s->lost)) {
        ask_for_starts(s);
    }
}
