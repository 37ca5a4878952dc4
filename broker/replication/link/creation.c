// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/link/creation.h"

#include <stdlib.h>

#include "base/log_rate.h"
#include "broker/outbound/changes/placement.h"
#include "broker/replication/link/survey.h"
#include "broker/replication/link/upkeep.h"

enum {
    VERSION_IDS = 7,       // of CreateTopics
    VERSION_ISOLATION = 2, // of ListOffsets
    READ_COMMITTED = 1,
    LEADERLESS_MS = 2000, // so long a partition without a leader may hold up the other topics
    SKEW_MS = 60000       // a record from further in the future does not tell when it was written
};

struct creation {
    struct klink_job job; // first
    struct klink_newcomer *v;
    int32_t n;
    struct kcall *call, *ends, *times;
    struct klink_partitions partitions; // of those with a start
    int64_t start_ms;
    bool starts_at_end; // as it was at start_ms
};

static struct klink_newcomer *find(const struct creation *x, struct slice name)
{
    return name.p ? bsearch(&name, x->v, (size_t)x->n, sizeof(*x->v), klinks_compare) : NULL;
}

// ---- replicas

// A partition that is being moved has more.
static int32_t count_replicas(const struct metadata_response_topic *t)
{
    int32_t least = 0;
    for (int32_t i = 0; i < t->partitions_n; i++) {
        int32_t n = t->partitions[i].replica_nodes_n;
        least = n && (!least || n < least) ? n : least;
    }
    return least;
}

static struct klink_copies choose_copies(const struct klink_job *j, struct klink_copies theirs)
{
    const struct ksettings *set = j->keeper->meta->set;
    struct klink_copies defaults = {(int32_t)set->replication_factor,
                                    (int32_t)set->topic.min_insync_replicas};
    return klink_choose_copies(theirs, defaults, kplacement_count(j->keeper->admin).open);
}

void klink_check_replicas(struct klink_job *j, const struct klink_conf *conf, struct slice name,
                          const struct metadata_response_topic *theirs)
{
    const struct ktopic *own = ktopics_get(&j->keeper->meta->topics, name);
    int32_t wanted = count_replicas(theirs);
    int32_t has = own && own->image->partitions_n
                      ? own->image->partitions->replicas_n
                      : choose_copies(j, (struct klink_copies){wanted, 1}).replicas;
    if (has < wanted && !conf->replicas) {
        klink_trouble(j, "topics with %d replicas at the source have only %d in this cluster",
                      wanted, has);
    }
}

// ---- the request

static void put_topic(struct creation *x, const struct klink_newcomer *p, bool logs,
                      struct create_topics_request_topic *to)
{
    const struct kmetadata *meta = x->job.keeper->meta;
    struct ktask *t = &x->job.task;
    struct slice key = SLICE_LIT(KLINK_MIN_IN_SYNC);
    struct klink_conf conf = klink_conf_of(&x->job);
    int64_t least;
    bool is_known =
        p->min_in_sync.n && ksetting_read_rate(p->min_in_sync, &least) && least <= INT16_MAX;
    struct klink_copies theirs = {count_replicas(p->theirs), is_known ? (int32_t)least : 1};
    struct klink_copies ours = choose_copies(&x->job, theirs);
    to->name = p->name;
    to->num_partitions = p->theirs->partitions_n;
    to->replication_factor = (int16_t)(conf.replicas ? conf.replicas : ours.replicas);
    to->configs = KTASK_ARRAY(t, create_topics_request_config, p->settings.own_n + 1);
    for (; to->configs_n < p->settings.own_n; to->configs_n++) {
        struct kcluster_setting s = p->settings.own[to->configs_n];
        to->configs[to->configs_n] = (struct create_topics_request_config){s.key, s.value};
    }
    if (conf.replicas || kentity_value(conf.entity, KLINK_SETTING KLINK_MIN_IN_SYNC).p) {
        return;
    }
    if (ours.min_in_sync > meta->set->topic.min_insync_replicas) {
        to->configs[to->configs_n++] = (struct create_topics_request_config){key, p->min_in_sync};
    }
    if (logs && (ours.replicas < theirs.replicas || ours.min_in_sync < theirs.min_in_sync)) {
        log_some(&meta->env->log, LOG_WARN, LOG_MANY, 0,
                 "the mirror %.*s gets %d replicas and min.insync.replicas=%d, but its source has "
                 "%d and %d",
                 SLICE_ARG(p->name), ours.replicas, ours.min_in_sync, theirs.replicas,
                 theirs.min_in_sync);
    }
}

static void ask_to_create(struct creation *x, bool only_validates, void (*next)(struct ktask *t))
{
    struct ktask *t = &x->job.task;
    struct create_topics_request *q = KTASK_NEW(t, create_topics_request);
    q->topics = KTASK_ARRAY(t, create_topics_request_topic, x->n);
    q->timeout_ms = t->timeout_ms / 2;
    q->validate_only = only_validates;
    for (const struct klink_newcomer *p = x->v; p < x->v + x->n; p++) {
        if (!p->is_refused && !p->is_dropped) {
            put_topic(x, p, !only_validates, &q->topics[q->topics_n++]);
        }
    }
    if (q->topics_n) {
        x->call = ktask_send(t, kto_controller(), KAPI_create_topics, q);
        x->call->version_min = VERSION_IDS;
        ktask_then(t, next);
    }
}

// Returns the response, or NULL.
static const struct create_topics_response *note_refusals(struct creation *x)
{
    const struct create_topics_response *r = ktask_response(&x->job.task, x->call);
    for (int32_t i = 0; r && i < r->topics_n; i++) {
        const struct create_topics_response_topic *y = &r->topics[i];
        struct klink_newcomer *p = find(x, y->name);
        if (p && klink_is_refused(&x->job, "create", y->name, y->error_code, y->error_message)) {
            p->is_refused = true;
        }
    }
    return r;
}

// ---- reserving and creating

static bool is_reserved(const struct creation *x, const struct kmirror *m)
{
    return m->state == KMIRROR_CREATING && slice_eq(m->link, x->job.name);
}

// After a timeout the topic may exist, and then the next round binds it.
static void on_created(struct ktask *t)
{
    struct creation *x = (struct creation *)t;
    const struct create_topics_response *r = note_refusals(x);
    for (int32_t i = 0; r && i < r->topics_n; i++) {
        struct kmirror m = kmirror_stored(x->job.keeper->meta, r->topics[i].name);
        if (!r->topics[i].error_code && is_reserved(x, &m)) {
            m.state = KMIRROR_COPYING;
            m.id = r->topics[i].topic_id;
            klink_put_mirror(&x->job, r->topics[i].name, &m)->is_needed = false;
        }
    }
}

// A topic that is there before the reservation is complete may have a producer's records.
static void on_reserved(struct ktask *t)
{
    struct creation *x = (struct creation *)t;
    const struct kmetadata *meta = x->job.keeper->meta;
    for (struct klink_newcomer *p = x->v; p < x->v + x->n; p++) {
        struct kmirror m = kmirror_stored(meta, p->name);
        bool exists = ktopics_get(&meta->topics, p->name);
        p->is_dropped = !is_reserved(x, &m) || exists;
        if (is_reserved(x, &m) && exists && p->reservation && !p->reservation->error) {
            m.state = KMIRROR_NONE;
            klink_put_mirror(&x->job, p->name, &m);
        }
    }
    ask_to_create(x, false, on_created);
}

// What another link remembers of a deleted topic gives way.
static void reserve(struct creation *x)
{
    const struct kmetadata *meta = x->job.keeper->meta;
    for (struct klink_newcomer *p = x->v; p < x->v + x->n; p++) {
        struct kmirror m = kmirror_stored(meta, p->name);
        bool is_free = !m.state || (m.state == KMIRROR_ENDED && !slice_eq(m.link, x->job.name) &&
                                    !ktopics_get(&meta->topics, p->name));
        if (!p->is_refused && is_free) {
            m = (struct kmirror){.state = KMIRROR_CREATING,
                                 .since_ms = m.since_ms,
                                 .link = x->job.name,
                                 .source_id = p->theirs->topic_id,
                                 .starts = p->starts,
                                 .tombstones_ms = p->tombstones_ms,
                                 .stamp = m.stamp};
            p->reservation = klink_put_mirror(&x->job, p->name, &m);
            p->reservation->is_needed = false;
        }
    }
    ktask_then(&x->job.task, on_reserved);
}

// ---- starts

int64_t klink_end_given_ms(const struct klink_conf *conf)
{
    struct slice text = kentity_value(conf->entity, KLINK_START);
    int64_t ms;
    ksetting_next_word(&text, ' ');
    return text.n && ksetting_read_rate(text, &ms) ? ms : 0;
}

// The mirror may be made long after the command. Records that were written since are wanted.
static void take_starts(struct creation *x, int32_t topic)
{
    const struct list_offsets_response *ends = x->ends->response, *times = x->times->response;
    struct klink_newcomer *p = find(x, x->partitions.own.topics[topic].name);
    int32_t n = p->theirs->partitions_n;
    int64_t *starts = arena_alloc(&x->job.task.mem, (size_t)n * sizeof(*starts));
    for (int32_t i = 0; i < n; i++) {
        const struct list_offsets_response_partition *end = &ends->topics[topic].partitions[i];
        const struct list_offsets_response_partition *at = &times->topics[topic].partitions[i];
        int error = end->error_code ? end->error_code : x->starts_at_end ? 0 : at->error_code;
        if (error || end->offset < 0) {
            klink_trouble(&x->job,
                          "the source does not tell where the mirror of %.*s-%d starts: %s",
                          SLICE_ARG(p->theirs->name), i, kerr_name((int16_t)error));
            p->is_refused = true;
            return;
        }
        bool is_found =
            !at->error_code && at->offset >= 0 && at->offset < end->offset &&
            (!x->starts_at_end || at->timestamp <= x->job.keeper->meta->env->wall.ms + SKEW_MS);
        starts[i] = is_found ? at->offset : end->offset;
    }
    p->starts = kmirror_fmt_ends(starts, n, &x->job.task.mem);
}

static void on_times(struct ktask *t)
{
    struct creation *x = (struct creation *)t;
    for (int32_t i = 0; i < x->partitions.own.topics_n; i++) {
        take_starts(x, i);
    }
    reserve(x);
}

static struct kcall *ask_for_offsets(struct creation *x, int64_t timestamp)
{
    struct ktask *t = &x->job.task;
    struct list_offsets_request *q = klink_partitions_at(&x->partitions.at_source, t, timestamp);
    q->isolation_level = READ_COMMITTED;
    struct kcall *c = ktask_send_to_leaders(klink_at_source(&x->job, t), KAPI_list_offsets, q);
    c->version_min = VERSION_ISOLATION;
    c->retry_ms = LEADERLESS_MS;
    return c;
}

// The ends come first, or a record that is written between the two requests could be skipped.
static void on_ends(struct ktask *t)
{
    struct creation *x = (struct creation *)t;
    x->times = ask_for_offsets(x, x->start_ms);
    ktask_then(t, on_times);
}

static void on_validated(struct ktask *t)
{
    struct creation *x = (struct creation *)t;
    if (!note_refusals(x)) {
        return;
    }
    klink_partitions_init(&x->partitions, t, x->n);
    for (const struct klink_newcomer *p = x->v; p < x->v + x->n; p++) {
        if (p->has_start && !p->is_refused) {
            klink_partitions_add(&x->partitions, t, p->name, p->theirs->name,
                                 p->theirs->partitions_n);
        }
    }
    if (x->partitions.own.topics_n) {
        x->ends = ask_for_offsets(x, KLINK_START_END);
        ktask_then(t, on_ends);
    } else {
        reserve(x);
    }
}

void klink_create_mirrors(struct klink_job *parent, struct klink_newcomer *v, int32_t n)
{
    struct creation *x = klink_job_child(parent, sizeof(*x));
    struct klink_conf conf = klink_conf_of(parent);
    x->v = v;
    x->n = n;
    x->starts_at_end = conf.start == KLINK_START_END;
    x->start_ms = x->starts_at_end ? klink_end_given_ms(&conf) : conf.start;
    ask_to_create(x, true, on_validated);
}
