// SPDX-License-Identifier: Apache-2.0
//
// OffsetCommit. An offset takes effect when its record is durable; until then OffsetFetch returns
// the old one. Kafka: GroupCoordinator.handleCommitOffsets, GroupMetadataManager.storeOffsets.
#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/coordination/group/offsets/offsets.h"

const struct offset_commit_request_partition *kcommit_next(const struct kwaiter *t,
                                                           struct kcommit_cursor *at)
{
    const struct offset_commit_request *q = t->request->msg;
    do {
        at->item++;
        at->partition++;
        while (at->topic < 0 || at->partition == q->topics[at->topic].partitions_n) {
            if (++at->topic == q->topics_n) {
                return NULL;
            }
            at->partition = 0;
        }
    } while (t->errors[at->item]);
    return &q->topics[at->topic].partitions[at->partition];
}

static struct offset_commit_value value_of(const struct kwaiter *t, struct wall wall,
                                           const struct kmsg_uuid *topic_id,
                                           const struct offset_commit_request_partition *p)
{
    int64_t keep_ms = ((const struct offset_commit_request *)t->request->msg)->retention_time_ms;
    int64_t most_ms = INT64_MAX - wall.ms;
    return (struct offset_commit_value){
        .offset = p->committed_offset,
        .topic_id = topic_id ? *topic_id : (struct kmsg_uuid){{0}},
        .leader_epoch = p->committed_leader_epoch,
        .metadata = p->committed_metadata.p ? p->committed_metadata : SLICE_LIT(""),
        .commit_timestamp = p->commit_timestamp == -1 ? wall.ms : p->commit_timestamp,
        .expire_timestamp = keep_ms == -1 ? -1 : wall.ms + (keep_ms < most_ms ? keep_ms : most_ms)};
}

// The id keeps an offset from counting for a later topic of the name, if no coordinator has seen
// the deletion. A record with a retention time has no room for it.
static const struct kmsg_uuid *id_of(const struct kgroup_coord *c,
                                     const struct offset_commit_request *q, int32_t topic)
{
    if (!kcatalog_id_is_null(&q->topics[topic].topic_id)) {
        return &q->topics[topic].topic_id;
    }
    const struct kcatalog_topic *t = kcatalog_get(&c->catalog, q->topics[topic].name);
    return t && t->partitions && q->retention_time_ms == -1 ? &t->id : NULL;
}

static void store(struct kgroup_coord *c, struct kgroup *g, struct kwaiter *t)
{
    const struct offset_commit_request *q = t->request->msg;
    const struct kcoord_request *r = t->request;
    // While the feature is off, all records keep the versions that Kafka 3.9 writes.
    bool has_ids = c->set.view.features->levels[KFEATURE_GROUP] > 0;
    struct krecords s;
    krecords_begin(&s, g, r->in_txn ? r : NULL);
    const struct offset_commit_request_partition *p;
    for (struct kcommit_cursor at = {-1, -1, -1}; (p = kcommit_next(t, &at));) {
        struct offset_commit_value v =
            value_of(t, c->frame.wall, has_ids ? id_of(c, q, at.topic) : NULL, p);
        krecords_put_offset(&s, q->topics[at.topic].name, p->partition_index, &v, r->origin);
        struct koffset *o = koffset_make(c, g, q->topics[at.topic].name, p->partition_index);
        o->born = o->known || o->pending ? o->born : c->frame.last_id + 1;
        o->pending++;
    }
    struct kwrite *w = krecords_end(&s, KWRITE_COMMIT);
    w->has_topic_ids = has_ids;
    kwaiter_add(t, &w->base, 0, t->items_n);
}

void kcommit_on_written(struct kgroup_coord *c, const struct kwrite *w, bool ok)
{
    const struct offset_commit_request *q = w->base.waiter->request->msg;
    enum korigin origin = w->base.waiter->request->origin;
    const struct offset_commit_request_partition *p;
    for (struct kcommit_cursor at = {-1, -1, -1}; (p = kcommit_next(w->base.waiter, &at));) {
        struct koffset *o = koffset_find(c, w->group, q->topics[at.topic].name, p->partition_index);
        if (!o || o->born > w->base.id) {
            continue; // deleted meanwhile
        }
        struct offset_commit_value v =
            value_of(w->base.waiter, w->wall, w->has_topic_ids ? id_of(c, q, at.topic) : NULL, p);
        if (ok && w->base.waiter->request->in_txn) {
            // The offset stays pending until the transaction ends.
            krecords_encode_offset(&c->key, &c->value, w->group->id.name, koffset_topic(o),
                                   p->partition_index, &v, origin);
            ktxn_offset_add(w->group->part, w->base.waiter->request->producer_id, w->base.id,
                            buf_slice(&c->key), buf_slice(&c->value));
        } else {
            koffset_settle(o, ok ? &v : NULL, origin, w->base.id);
        }
    }
}

static bool is_anything_left(const struct kwaiter *t)
{
    return kcommit_next(t, &(struct kcommit_cursor){-1, -1, -1}) != NULL;
}

static int32_t count_partitions(const struct offset_commit_request *q)
{
    int32_t n = 0;
    for (int32_t i = 0; i < q->topics_n; i++) {
        n += q->topics[i].partitions_n;
    }
    return n;
}

static void fail_long_metadata(const struct kgroup_coord *c, struct kwaiter *t)
{
    const struct offset_commit_request_partition *p;
    for (struct kcommit_cursor at = {-1, -1, -1}; (p = kcommit_next(t, &at));) {
        if (ktext_length(p->committed_metadata) > (size_t)c->set.metadata_max) {
            kwaiter_fail(t, at.item, 1, KERR_OFFSET_METADATA_TOO_LARGE);
        }
    }
}

// A commit that only moves known offsets needs no memory, and always passes.
static int16_t check_memory(struct kgroup_coord *c, const struct kgroup *g, const struct kwaiter *t)
{
    const struct offset_commit_request *q = t->request->msg;
    const struct offset_commit_request_partition *p;
    size_t growth = 0, all = 0;
    for (struct kcommit_cursor at = {-1, -1, -1}; (p = kcommit_next(t, &at));) {
        struct slice topic = q->topics[at.topic].name, metadata = p->committed_metadata;
        const struct koffset *o = koffset_find(c, g, topic, p->partition_index);
        size_t bytes = kmemory_offset_size(g, topic, metadata);
        growth += !o ? bytes : metadata.n > o->metadata.n ? metadata.n - o->metadata.n : 0;
        all += bytes;
    }
    return kmemory_admit_offsets(g, growth, t->request->in_txn ? all : 0);
}

static void respond(struct kframe *f, const struct kwaiter *t)
{
    const struct offset_commit_request *q = t->request->msg;
    struct offset_commit_response *a = kframe_make(f, &kmsg_offset_commit_response, 1);
    a->topics = kframe_make(f, &kmsg_offset_commit_response_topic, q->topics_n);
    a->topics_n = q->topics_n;
    const int16_t *error = t->errors;
    for (int32_t i = 0; i < q->topics_n; i++) {
        const struct offset_commit_request_topic *from = &q->topics[i];
        struct offset_commit_response_topic *to = &a->topics[i];
        to->name = from->name;
        to->topic_id = from->topic_id;
        to->partitions_n = from->partitions_n;
        to->partitions = kframe_make(f, &kmsg_offset_commit_response_partition, from->partitions_n);
        for (int32_t k = 0; k < from->partitions_n; k++) {
            to->partitions[k].partition_index = from->partitions[k].partition_index;
            to->partitions[k].error_code = *error++;
        }
    }
    kframe_respond(f, t->request, a);
}

void kcommit_serve(struct kgroup_coord *c, const struct kcoord_request *r,
                   void (*check)(const struct kgroup *g, struct kwaiter *t))
{
    const struct offset_commit_request *q = r->msg;
    struct kwaiter *t = kwaiter_new(r, count_partitions(q), respond);
    for (int32_t i = 0; r->refused && i < t->items_n; i++) {
        t->errors[i] = r->refused[i];
    }
    if (is_anything_left(t)) {
        int16_t error = kgroup_status(c, q->group_id, true);
        struct kgroup *g = error ? NULL : kgroup_find(c, q->group_id);
        if (!error && !g && q->generation_id_or_member_epoch >= 0) {
            int first = r->in_txn ? KCOMMIT_WITH_TOPIC_IDS : KCOMMIT_WITH_MEMBER_EPOCH;
            error = r->version >= first ? KERR_GROUP_ID_NOT_FOUND : KERR_ILLEGAL_GENERATION;
        }
        if (!error) {
            g = g ? g : kgroup_make(c, q->group_id);
            const struct kgroup_ops *ops = kgroup_ops(g);
            if (!ops->check_commit) {
                error = KERR_GROUP_ID_NOT_FOUND;
            } else if (check) {
                check(g, t);
            } else {
                error = ops->check_commit(g, t);
            }
        }
        if (error) {
            kwaiter_fail(t, 0, t->items_n, error);
        }
        fail_long_metadata(c, t);
        if (!error) {
            kwaiter_fail(t, 0, t->items_n, check_memory(c, g, t));
        }
        if (is_anything_left(t)) {
            store(c, g, t);
        }
    }
    kwaiter_end_if_done(&c->frame, t);
}
