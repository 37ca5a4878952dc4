// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/link/survey.h"

#include <stdlib.h>

#include "broker/replication/link/creation.h"
#include "broker/replication/link_rules/review.h"

// ---- partitions

void klink_partitions_init(struct klink_partitions *p, struct ktask *t, int32_t topics_max)
{
    p->own = (struct list_offsets_request){.replica_id = -1, .timeout_ms = t->timeout_ms};
    p->at_source = p->own;
    p->own.topics = KTASK_ARRAY(t, list_offsets_request_topic, topics_max);
    p->at_source.topics = KTASK_ARRAY(t, list_offsets_request_topic, topics_max);
}

void klink_partitions_add(struct klink_partitions *p, struct ktask *t, struct slice own,
                          struct slice at_source, int32_t partitions_n)
{
    p->own.topics[p->own.topics_n++] = (struct list_offsets_request_topic){
        .name = arena_copy(&t->mem, own), .partitions_n = partitions_n};
    p->at_source.topics[p->at_source.topics_n++] = (struct list_offsets_request_topic){
        .name = arena_copy(&t->mem, at_source), .partitions_n = partitions_n};
}

struct list_offsets_request *klink_partitions_at(const struct list_offsets_request *all,
                                                 struct ktask *t, int64_t timestamp)
{
    struct list_offsets_request *q = KTASK_NEW(t, list_offsets_request);
    *q = *all;
    q->topics = KTASK_ARRAY(t, list_offsets_request_topic, all->topics_n);
    for (int32_t i = 0; i < all->topics_n; i++) {
        struct list_offsets_request_topic *to = &q->topics[i];
        *to = all->topics[i];
        to->partitions = KTASK_ARRAY(t, list_offsets_request_partition, to->partitions_n);
        for (int32_t k = 0; k < to->partitions_n; k++) {
            to->partitions[k].partition_index = k;
            to->partitions[k].timestamp = timestamp;
        }
    }
    return q;
}

int64_t klink_offset_in(struct ktask *t, const struct kcall *c, int32_t topic, int32_t partition)
{
    const struct list_offsets_response_topic *y =
        &((const struct list_offsets_response *)c->response)->topics[topic];
    const struct list_offsets_response_partition *p = &y->partitions[partition];
    if (p->error_code) {
        ktask_fail(t, p->error_code, "the end of %.*s-%d is not known: %s", SLICE_ARG(y->name),
                   p->partition_index, kerr_name(p->error_code));
    }
    return p->error_code ? -1 : p->offset;
}

// ---- topics without a mirror

struct search {
    struct klink_job job; // first
    struct kcall *named;
};

static void on_named(struct ktask *t)
{
    struct search *x = (struct search *)t;
    const struct metadata_response *r = ktask_response(t, x->named);
    for (int32_t i = 0; r && i < r->topics_n; i++) {
        const struct metadata_response_topic *y = &r->topics[i];
        if (y->error_code == KERR_TOPIC_AUTHORIZATION_FAILED) {
            const char *text = arena_fmt(
                &t->mem, "no ACL at the source allows the link's user to Describe the topic %.*s",
                SLICE_ARG(y->name));
            klink_trouble(&x->job, "%s", text);
            klink_loss(&x->job, klink_loss_of(KLINK_LOSS_TOPIC, y->name), "%s", text);
        }
    }
}

// A topic that was promoted on its own, and deleted since, is not missed.
static void check_topic(struct search *x, const struct metadata_response_topic *theirs,
                        struct slice name)
{
    const struct kmetadata *meta = x->job.keeper->meta;
    struct kmirror m = kmirror_stored(meta, name);
    bool has_ended = m.state == KMIRROR_ENDED && slice_eq(m.link, x->job.name);
    if (has_ended && !ktopic_id_is_null(&m.source_id) && !ktopic_id_is_null(&theirs->topic_id) &&
        memcmp(&m.source_id, &theirs->topic_id, sizeof(m.source_id)) != 0) {
        klink_loss(&x->job, klink_loss_of(KLINK_LOSS_TOPIC, name),
                   "the source has made %.*s anew since its mirror has ended", SLICE_ARG(name));
    } else if (!has_ended && !klink_mirror(&x->job, name).state) {
        klink_loss(&x->job, klink_loss_of(KLINK_LOSS_TOPIC, name),
                   ktopics_get(&meta->topics, name)
                       ? "%.*s is not mirrored, because this cluster has a topic of that name"
                       : "the source's topic %.*s has no mirror yet",
                   SLICE_ARG(name));
    }
}

static void check_length(struct search *x, struct klink_selection s,
                         const struct metadata_response_topic *theirs)
{
    struct arena *mem = &x->job.task.mem;
    bool fits = klink_own_name(&s.names, theirs->name, mem).p;
    s.names.prefix = SLICE_LIT("");
    if (!fits && klink_wanted_topic(&s, theirs, mem).p) {
        const char *text =
            arena_fmt(mem, "%.*s is not mirrored, because its name is too long for the prefix",
                      SLICE_ARG(theirs->name));
        klink_trouble(&x->job, "%s", text);
        klink_loss(&x->job, klink_loss_of(KLINK_LOSS_TOPIC, theirs->name), "%s", text);
    }
}

struct klink_job *klink_find_unmirrored(struct klink_job *parent,
                                        const struct metadata_response *listed,
                                        const struct klink_conf *conf)
{
    struct search *x = klink_job_child(parent, sizeof(*x));
    struct ktask *t = &x->job.task;
    struct klink_selection s;
    struct slice *seen = arena_alloc(&t->mem, (size_t)(listed->topics_n + 1) * sizeof(*seen));
    size_t seen_n = 0, named_n = 0;
    klink_select(conf, &t->mem, &s);
    for (int32_t i = 0; i < listed->topics_n; i++) {
        struct slice name = klink_wanted_topic(&s, &listed->topics[i], &t->mem);
        if (name.p) {
            seen[seen_n++] = listed->topics[i].name;
            check_topic(x, &listed->topics[i], name);
        } else if (conf->prefix.n) {
            check_length(x, s, &listed->topics[i]);
        }
    }
    qsort(seen, seen_n, sizeof(*seen), klinks_compare);
    while (s.named_topics[named_n].p) {
        named_n++;
    }
    struct metadata_request *q = KTASK_NEW(t, metadata_request);
    q->topics = KTASK_ARRAY(t, metadata_request_topic, (int32_t)named_n);
    q->allow_auto_topic_creation = false;
    for (const struct slice *name = s.named_topics; name->p; name++) {
        if (ktopic_name_is_valid(*name) &&
            !bsearch(name, seen, seen_n, sizeof(*seen), klinks_compare)) {
            q->topics[q->topics_n++].name = *name;
        }
    }
    if (q->topics_n) {
        enum { VERSION_WITHOUT_CREATION = 4 };
        x->named = ktask_send(klink_at_source(&x->job, t), kto_any(), KAPI_metadata, q);
        x->named->version_min = VERSION_WITHOUT_CREATION;
        ktask_then(t, on_named);
    }
    return &x->job;
}

// ---- the starts of the mirrors

// Kafka Streams deletes the records of such a topic as soon as it has processed them.
static bool is_transient(struct slice name)
{
    const struct slice suffix = SLICE_LIT("-repartition");
    return name.n > suffix.n && slice_eq(slice_skip(name, name.n - suffix.n), suffix);
}

static void note_skips(struct klink_job *j, const struct ktopic *own)
{
    struct slice name = own->image->name;
    for (int32_t i = 0; i < own->image->partitions_n; i++) {
        struct kmirror_skip skip = kmirror_skip(j->keeper->meta, own, i);
        if (skip.count && is_transient(name)) {
            klink_trouble(j, "the source has deleted records of %.*s before they were copied",
                          SLICE_ARG(name));
        } else if (skip.count) {
            klink_loss(j, klink_loss_in(KLINK_LOSS_GAP, name, i, skip.count),
                       "the source has deleted %lld offsets of %.*s-%d before they were copied",
                       (long long)skip.count, SLICE_ARG(name), i);
        }
    }
}

// Calls `visit` for each partition that begins later than its source, and than it was asked to.
static void find_late_starts(struct klink_survey *x,
                             void (*visit)(struct klink_survey *x, int32_t topic, int32_t partition,
                                           int64_t from, int64_t to))
{
    struct ktask *t = &x->job.task;
    for (int32_t i = 0; i < x->partitions.own.topics_n; i++) {
        const struct list_offsets_request_topic *y = &x->partitions.own.topics[i];
        int32_t asked_n;
        const int64_t *asked =
            kmirror_read_offsets(klink_mirror(&x->job, y->name).starts, &t->mem, &asked_n);
        for (int32_t k = 0; k < y->partitions_n && !t->failure.code; k++) {
            int64_t from = klink_offset_in(t, x->source_starts, i, k);
            int64_t to = klink_offset_in(t, x->own_starts, i, k);
            from = k < asked_n && asked[k] > from ? asked[k] : from;
            if (from < to && !t->failure.code) {
                visit(x, i, k, from, to);
            }
        }
    }
}

// With the same retention, either site may be the first to delete a record that has expired.
// Returns the time before which records have, or -1.
static int64_t find_expiry(const struct klink_survey *x, struct slice name)
{
    const struct kmetadata *meta = x->job.keeper->meta;
    const struct ktopic *own = ktopics_get(&meta->topics, name);
    struct klink_conf conf = klink_conf_of(&x->job);
    bool follows = own && !conf.is_archive && !klink_mirror(&x->job, name).is_own &&
                   !kentity_value(conf.entity, KLINK_SETTING "retention.ms").p;
    return follows && own->conf.retention_ms >= 0 && own->conf.retention_ms < meta->env->wall.ms
               ? meta->env->wall.ms - own->conf.retention_ms
               : -1;
}

static void ask_for_expiry(struct klink_survey *x, int32_t topic, int32_t partition, int64_t from,
                           int64_t to)
{
    (void)from, (void)to;
    int64_t ms = find_expiry(x, x->partitions.own.topics[topic].name);
    x->kept->topics[topic].partitions[partition].timestamp = ms < 0 ? PLOG_EARLIEST : ms;
    x->has_late_starts = true;
}

static void note_late_start(struct klink_survey *x, int32_t topic, int32_t partition, int64_t from,
                            int64_t to)
{
    struct slice name = x->partitions.own.topics[topic].name;
    int64_t kept = klink_offset_in(&x->job.task, x->expired, topic, partition);
    from = kept > from ? kept : from;
    if (kept >= 0 && from < to) {
        klink_loss(&x->job, klink_loss_in(KLINK_LOSS_GAP, name, partition, to - from),
                   "%.*s-%d lacks the offsets %lld to %lld, which the source still has",
                   SLICE_ARG(name), partition, (long long)from, (long long)to - 1);
    }
}

static void on_expired(struct ktask *t)
{
    find_late_starts((struct klink_survey *)t, note_late_start);
}

static void on_starts(struct ktask *t)
{
    struct klink_survey *x = (struct klink_survey *)t;
    if (x->search && x->search->task.failure.code) {
        ktask_fail(t, x->search->task.failure.code, "%s", x->search->task.failure.text);
        return;
    }
    x->kept = klink_partitions_at(&x->partitions.at_source, t, PLOG_EARLIEST);
    find_late_starts(x, ask_for_expiry);
    if (x->has_late_starts && !t->failure.code) {
        x->expired = ktask_send_to_leaders(klink_at_source(&x->job, t), KAPI_list_offsets, x->kept);
        ktask_then(t, on_expired);
    }
}

// ---- the mirrors

static bool is_open(const struct klink_job *j, struct slice name)
{
    enum kmirror_state state = klink_mirror(j, name).state;
    return state && state != KMIRROR_ENDING && state != KMIRROR_ENDED && klink_concerns(j, name);
}

static void add_mirror(struct klink_survey *x, struct slice name,
                       const struct metadata_response_topic *theirs)
{
    struct ktask *t = &x->job.task;
    const struct ktopic *own = ktopics_get(&x->job.keeper->meta->topics, name);
    struct kmirror m = klink_mirror(&x->job, name);
    int32_t n = own->image->partitions_n;
    bool is_same = theirs && (ktopic_id_is_null(&m.source_id) ||
                              memcmp(&m.source_id, &theirs->topic_id, sizeof(m.source_id)) == 0);
    if (klink_is_orphan(m.state, m.why)) {
        const char *text = arena_fmt(&t->mem, "%.*s becomes writable as it is: %.*s",
                                     SLICE_ARG(name), SLICE_ARG(m.why));
        klink_trouble(&x->job, "%s", text);
        if (theirs) {
            klink_loss(&x->job, klink_loss_of(KLINK_LOSS_TOPIC, name), "%s", text);
        }
        return;
    }
    if (!theirs) {
        x->obstacle = "the source lacks the topic of a mirror; see `reeve kafka link status`";
    } else if (!is_same || n < theirs->partitions_n) {
        x->obstacle = arena_fmt(&t->mem, "%.*s has another id or other partitions at the source",
                                SLICE_ARG(name));
        klink_loss(&x->job, klink_loss_of(KLINK_LOSS_TOPIC, name), "%s", x->obstacle);
    }
    if (is_same) {
        struct klink_conf conf = klink_conf_of(&x->job);
        klink_check_replicas(&x->job, &conf, name, theirs);
        // An earlier release has let users add partitions to a mirror.
        klink_partitions_add(&x->partitions, t, name, theirs->name,
                             n < theirs->partitions_n ? n : theirs->partitions_n);
    }
}

static void on_listed(struct ktask *t)
{
    struct klink_survey *x = (struct klink_survey *)t;
    const struct kmetadata *meta = x->job.keeper->meta;
    const struct metadata_response *r = klink_topics_of(&x->job, x->listing);
    struct klink_conf conf = klink_conf_of(&x->job);
    if (!r) {
        return;
    }
    struct klink_listed listed = klink_sort_topics(r, &t->mem);
    x->search = x->job.root->only_n ? NULL : klink_find_unmirrored(&x->job, r, &conf);
    klink_partitions_init(&x->partitions, t, r->topics_n);
    for (const struct slice *name = klinks_list(meta, KMIRRORS_FOLDER, &t->mem); name->p; name++) {
        if (is_open(&x->job, *name)) {
            add_mirror(x, *name,
                       klink_find_topic(listed, klink_source_name(&conf, *name, &t->mem)));
        }
    }
    x->own_starts = ktask_send_to_leaders(
        t, KAPI_list_offsets, klink_partitions_at(&x->partitions.own, t, PLOG_EARLIEST));
    x->source_starts =
        ktask_send_to_leaders(klink_at_source(&x->job, t), KAPI_list_offsets,
                              klink_partitions_at(&x->partitions.at_source, t, PLOG_EARLIEST));
    ktask_then(t, on_starts);
}

struct klink_survey *klink_survey(struct klink_job *parent, int32_t timeout_ms)
{
    const struct kmetadata *meta = parent->keeper->meta;
    struct klink_survey *x = klink_job_child(parent, sizeof(*x));
    struct ktask *t = &x->job.task;
    t->timeout_ms = timeout_ms;
    t->done = NULL; // its parent reports a failure
    for (const struct slice *name = klinks_list(meta, KMIRRORS_FOLDER, &t->mem); name->p; name++) {
        if (is_open(&x->job, *name)) {
            note_skips(&x->job, ktopics_get(&meta->topics, *name));
        }
    }
    if (x->job.source) {
        x->listing = klink_list_topics(&x->job, false);
        ktask_then(t, on_listed);
    } else {
        ktask_fail(t, KERR_INVALID_CONFIG, "the link's client cannot be set up");
    }
    return x;
}
