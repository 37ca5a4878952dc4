// SPDX-License-Identifier: Apache-2.0
//
// Applies the records of topics and partitions. Kafka: TopicsDelta, PartitionRegistration.
//
// Kafka writes the partitions of a topic in the order of a hash table. So a topic has holes while
// its records are read, but none at the end of a batch, transaction or snapshot.
#include <inttypes.h>

#include "broker/cluster/kraft/entry.h"
#include "broker/metadata/topics.h"
#include "broker/wire/kid.h"

enum {
    NO_LEADER_CHANGE = -2,
    HOLES_MAX = 1 << 20 // bounds the memory that one record can take
};

static enum err refuse(struct buf *why, const struct kraft_topic *t, int32_t partition,
                       const char *fault)
{
    buf_fmt(why, "The partition %.*s-%" PRId32 " %s", SLICE_ARG(t->name), partition, fault);
    return ERR_CORRUPT;
}

enum err kraft_image_check_whole(const struct kraft_image *m, struct buf *why)
{
    size_t i = 0;
    for (const struct kraft_topic *t; m->holes && (t = kraft_image_next(m, KRAFT_TOPICS, &i));) {
        for (int32_t p = 0; p < t->partitions_n; p++) {
            if (!t->partitions[p]) {
                return refuse(why, t, p, "is missing");
            }
        }
    }
    return ERR_OK;
}

// ---- partitions

static bool are_ids(const int32_t *ids, int32_t n)
{
    for (int32_t i = 0; i < n; i++) {
        if (ids[i] < 0) {
            return false;
        }
    }
    return true;
}

static const char *find_fault(const struct partition_record *r)
{
    if (r->replicas_n == 0) {
        return "has no replicas";
    }
    if (r->directories_n && r->directories_n != r->replicas_n) {
        return "does not have one directory for each replica";
    }
    if (!are_ids(r->replicas, r->replicas_n) || !are_ids(r->isr, r->isr_n) || r->leader < -1) {
        return "names a broker with a negative id";
    }
    if (r->leader_epoch < -1 || r->leader_epoch == INT32_MAX || r->partition_epoch < -1 ||
        r->partition_epoch == INT32_MAX) {
        return "has an impossible epoch";
    }
    bool is_known = r->leader_recovery_state == 0 || r->leader_recovery_state == 1;
    return is_known ? NULL : "has an unknown recovery state";
}

static bool are_all_migrating(const struct kmsg_uuid *dirs, int32_t n)
{
    for (int32_t i = 0; i < n; i++) {
        if (memcmp(&dirs[i], &(struct kmsg_uuid){{0}}, sizeof(*dirs)) != 0) {
            return false;
        }
    }
    return true;
}

static void extend(struct kraft_image *m, struct kraft_topic *t, int32_t n)
{
    mem_grow((void **)&t->partitions, &t->partitions_cap, (size_t)n, sizeof(*t->partitions));
    for (; t->partitions_n < n; t->partitions_n++) {
        t->partitions[t->partitions_n] = NULL;
        m->holes++;
    }
}

// The record may point into the state that it replaces.
static enum err put_partition(struct kraft_image *m, struct kraft_topic *t,
                              struct partition_record r, int64_t offset, struct arena *a,
                              struct buf *why)
{
    int32_t id = r.partition_id;
    if (are_all_migrating(r.directories, r.directories_n) && r.replicas_n) {
        r.directories = arena_zalloc(a, (size_t)r.replicas_n * sizeof(*r.directories));
        r.directories_n = r.replicas_n;
    }
    bool is_near = id >= 0 && m->holes + id - t->partitions_n < HOLES_MAX;
    const char *fault = is_near ? find_fault(&r) : "has an impossible number";
    if (fault) {
        return refuse(why, t, id, fault);
    }
    r.isr = r.isr_n ? r.isr : NULL;
    r.adding = r.adding_n ? r.adding : NULL;
    r.removing = r.removing_n ? r.removing : NULL;
    r.elr = r.elr_n ? r.elr : NULL;
    r.last_known_elr = r.last_known_elr_n ? r.last_known_elr : NULL;
    struct kraft_partition *p = kraft_own(&kmsg_partition_record, &r, sizeof(*p));
    *p = (struct kraft_partition){r, offset, r.leader_epoch};
    extend(m, t, id + 1);
    if (!t->partitions[id]) {
        m->holes--;
        m->partitions_n++;
    }
    mem_free(t->partitions[id]);
    t->partitions[id] = p;
    if (id < t->published_n) {
        kindexes_put(&t->changed, id);
    }
    kraft_entry_touch(m, &t->entry, offset);
    return ERR_OK;
}

static void merge_ids(int32_t **ids, int32_t *n, int32_t *change, int32_t change_n)
{
    if (change) {
        *ids = change;
        *n = change_n;
    }
}

// An unclean election sets the recovery state, unless an earlier one has left it set.
static bool is_doubted(const struct partition_record *was, const struct partition_change_record *c)
{
    return c->leader >= 0 &&
           (was->leader < 0 || was->leader_recovery_state > 0 || c->leader_recovery_state > 0);
}

// The leader epoch rises whenever the record names a leader, even the same one.
static enum err change_partition(struct kraft_image *m, struct kraft_topic *t,
                                 const struct partition_change_record *c, int64_t offset,
                                 struct arena *a, struct buf *why)
{
    int32_t id = c->partition_id;
    if (id < 0 || id >= t->partitions_n || !t->partitions[id]) {
        return refuse(why, t, id, "is changed, but does not exist");
    }
    struct partition_record r = t->partitions[id]->r;
    int32_t doubted = is_doubted(&r, c) ? r.leader_epoch + 1 : t->partitions[id]->doubted_epoch;
    merge_ids(&r.replicas, &r.replicas_n, c->replicas, c->replicas_n);
    merge_ids(&r.isr, &r.isr_n, c->isr, c->isr_n);
    merge_ids(&r.adding, &r.adding_n, c->adding, c->adding_n);
    merge_ids(&r.removing, &r.removing_n, c->removing, c->removing_n);
    merge_ids(&r.elr, &r.elr_n, c->elr, c->elr_n);
    merge_ids(&r.last_known_elr, &r.last_known_elr_n, c->last_known_elr, c->last_known_elr_n);
    if (c->directories) {
        r.directories = c->directories;
        r.directories_n = c->directories_n;
    }
    if (c->leader != NO_LEADER_CHANGE) {
        r.leader = c->leader;
        r.leader_epoch++;
    }
    if (c->leader_recovery_state != -1) {
        r.leader_recovery_state = c->leader_recovery_state;
    }
    r.partition_epoch++;
    enum err e = put_partition(m, t, r, offset, a, why);
    if (!e) {
        t->partitions[id]->doubted_epoch = doubted;
    }
    return e;
}

static enum err clear_elr(struct kraft_image *m, struct kraft_topic *t, int64_t offset,
                          struct arena *a, struct buf *why)
{
    int32_t none[1];
    struct partition_change_record c =
        kraft_record_of(KRAFT_PARTITION_CHANGE_RECORD).partition_change;
    c.elr = c.last_known_elr = none;
    enum err e = ERR_OK;
    for (c.partition_id = 0; c.partition_id < t->partitions_n && !e; c.partition_id++) {
        const struct kraft_partition *p = t->partitions[c.partition_id];
        if (p && (p->r.elr_n || p->r.last_known_elr_n)) {
            e = change_partition(m, t, &c, offset, a, why);
        }
    }
    return e;
}

static enum err clear_elrs(struct kraft_image *m, struct slice name, int64_t offset,
                           struct arena *a, struct buf *why)
{
    struct kraft_topic *t = kraft_entry_get(m, KRAFT_TOPICS, name);
    if (t) {
        return clear_elr(m, t, offset, a, why);
    }
    if (name.n) {
        buf_fmt(why, "The ELR of a topic that does not exist is cleared");
        return ERR_CORRUPT;
    }
    enum err e = ERR_OK;
    size_t i = 0;
    for (struct kname *x; !e && (x = knames_next(&m->tables[KRAFT_TOPICS], &i));) {
        e = clear_elr(m, (struct kraft_topic *)x, offset, a, why);
    }
    return e;
}

// ---- topics

// The name becomes a part of paths.
static enum err add_topic(struct kraft_image *m, const struct topic_record *r, int64_t offset,
                          struct buf *why)
{
    if (!ktopic_name_is_valid(r->name)) {
        buf_fmt(why, "A topic has a name that Kafka does not allow");
        return ERR_CORRUPT;
    }
    if (kraft_image_topic(m, r->name) || kraft_topic_get(m, r->topic_id)) {
        buf_fmt(why, "The name or the id of the new topic %.*s is in use", SLICE_ARG(r->name));
        return ERR_CORRUPT;
    }
    struct kraft_topic *t = kraft_entry_put(m, KRAFT_TOPICS, r->name, offset);
    t->name = t->entry.key.name;
    t->id = r->topic_id;
    t->by_id.name = kraft_uuid_key(&t->id);
    knames_put(&m->topic_ids, &t->by_id);
    return ERR_OK;
}

static void remove_topic(struct kraft_image *m, struct kraft_topic *t, int64_t offset,
                         struct arena *a)
{
    for (int32_t i = 0; i < t->partitions_n; i++) {
        m->partitions_n -= t->partitions[i] != NULL;
        m->holes -= t->partitions[i] == NULL;
    }
    knames_del(&m->topic_ids, &t->by_id);
    kraft_entry_del(m, KRAFT_RESOURCES, kraft_resource_key(a, KRAFT_OF_TOPIC, t->name), offset);
    kraft_entry_del(m, KRAFT_TOPICS, t->name, offset);
}

enum err kraft_topics_apply(struct kraft_image *m, const struct kraft_record *r, int64_t offset,
                            struct arena *a, struct buf *why)
{
    if (r->type == KRAFT_TOPIC_RECORD) {
        return add_topic(m, &r->topic, offset, why);
    }
    if (r->type == KRAFT_CLEAR_ELR_RECORD) {
        return clear_elrs(m, r->clear_elr.topic_name, offset, a, why);
    }
    struct kmsg_uuid id = r->type == KRAFT_PARTITION_RECORD      ? r->partition.topic_id
                          : r->type == KRAFT_REMOVE_TOPIC_RECORD ? r->remove_topic.id
                                                                 : r->partition_change.topic_id;
    struct kraft_topic *t = kraft_topic_get(m, id);
    if (!t) {
        char text[KID_TEXT + 1];
        kid_fmt(id.bytes, text);
        buf_fmt(why, "A %s names the unknown topic id %s", kraft_record_name(r->type), text);
        return ERR_CORRUPT;
    }
    if (r->type == KRAFT_REMOVE_TOPIC_RECORD) {
        remove_topic(m, t, offset, a);
        return ERR_OK;
    }
    return r->type == KRAFT_PARTITION_RECORD
               ? put_partition(m, t, r->partition, offset, a, why)
               : change_partition(m, t, &r->partition_change, offset, a, why);
}
