// SPDX-License-Identifier: Apache-2.0
//
// The share partitions of a share group, and their record. Kafka: ShareGroupStatePartitionMetadata.
#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/coordination/group/share/share.h"
#include "broker/limits.h"

enum {
    MARKS_MAX = 1 << 17, // The metadata of a topic have no room for so many partitions.
    // A broker learns of topics one by one. A loaded topic that it lacks for so long is deleted.
    UNKNOWN_TOPIC_MS = 5 * 60 * 1000,
    TOPIC_RECORD_BYTES = 24,
    EPOCH_BY_OFFSET_END = 1 << 30,
    FORMER_EPOCH_MAX = 3 << 29 // leaves room for the epochs of the new group
};

struct kshare_group *kshare_group_of(struct kgroup *g)
{
    struct kshare_group *s = g->modern->share;
    if (!s) {
        s = g->modern->share = mem_zalloc(sizeof(*s));
        TAILQ_INIT(&s->topics);
        s->since = g->coord->frame.now;
        s->repair_at = mono_add_ms(s->since, g->coord->set.share_repair_ms);
    }
    return s;
}

static void clear(struct kshare_group *s)
{
    for (struct kshare_topic *t; (t = TAILQ_FIRST(&s->topics));) {
        TAILQ_REMOVE(&s->topics, t, link);
        knames_del(&s->ids, &t->by_id);
        ktext_drop(&t->name);
        mem_free(t->marks);
        mem_free(t);
    }
    s->record_bytes = 0;
}

void kshare_group_drop(struct kgroup *g)
{
    struct kshare_group *s = g->modern->share;
    if (s) {
        if (s->errand) {
            kerrand_cancel(s->errand);
        }
        clear(s);
        knames_fini(&s->ids);
        mem_free(s);
        g->modern->share = NULL;
    }
}

// ---- the epochs of deleted groups

static int32_t *deleted_epoch(const struct kgroup *g)
{
    int32_t i = kcoord_partition(KCOORD_HASH_KAFKA, g->id.name, KGROUP_DELETED_EPOCHS);
    return &g->coord->deleted_epochs[i];
}

void kshare_group_on_deleted(const struct kgroup *g)
{
    int32_t *highest = deleted_epoch(g), epoch = g->modern->epoch;
    *highest = epoch > *highest && epoch <= FORMER_EPOCH_MAX ? epoch : *highest;
}

// Compaction may have removed a deleted group before the load. Each of its epochs took a record, so
// the end of the log is above them. When that number wraps, an epoch is still unlikely to repeat.
int32_t kshare_group_former_epoch(const struct kgroup *g)
{
    int32_t seen = *deleted_epoch(g), unseen = (int32_t)(g->part->load_end % EPOCH_BY_OFFSET_END);
    return seen > unseen ? seen : unseen;
}

// ---- questions

struct kshare_topic *kshare_topics_find(const struct kgroup *g, const struct kmsg_uuid *id)
{
    const struct kshare_group *s = g->modern->share;
    return s ? kgroup_table_get(&s->ids, slice_of(id, sizeof(*id))) : NULL;
}

enum kshare_mark kshare_topic_mark(const struct kshare_topic *t, int32_t index)
{
    return t && index < t->marks_n ? (enum kshare_mark)t->marks[index] : KSHARE_UNUSED;
}

int32_t kshare_topics_ready(const struct kgroup *g, const struct kcatalog_topic *of)
{
    const struct kshare_topic *t = kshare_topics_find(g, &of->id);
    int32_t n = 0;
    while (n < of->partitions && kshare_topic_mark(t, n) == KSHARE_READY) {
        n++;
    }
    return n;
}

// ---- changes

// A topic may be in two lists of the record.
static size_t growth(const struct kshare_topic *t, struct slice name, int32_t marks_n)
{
    int32_t has = t ? t->marks_n : 0;
    return (t ? 0 : 2 * (TOPIC_RECORD_BYTES + name.n)) +
           (marks_n > has ? (size_t)(marks_n - has) * sizeof(int32_t) : 0);
}

static struct kshare_topic *make(struct kgroup *g, struct kmsg_uuid id, struct slice name,
                                 int32_t marks_n)
{
    struct kshare_group *s = kshare_group_of(g);
    struct kshare_topic *t = kshare_topics_find(g, &id);
    s->record_bytes += growth(t, name, marks_n);
    if (!t) {
        t = mem_alloc(sizeof(*t));
        *t = (struct kshare_topic){.id = id, .name = ktext_keep(name)};
        t->by_id.name = slice_of(&t->id, sizeof(t->id));
        kgroup_table_put(g->coord, &s->ids, &t->by_id);
        TAILQ_INSERT_TAIL(&s->topics, t, link);
    }
    if (marks_n > t->marks_n) {
        t->marks = mem_realloc(t->marks, (size_t)marks_n);
        memset(t->marks + t->marks_n, KSHARE_UNUSED, (size_t)(marks_n - t->marks_n));
        t->marks_n = marks_n;
    }
    return t;
}

struct kshare_topic *kshare_topics_add(struct kgroup *g, const struct kcatalog_topic *of)
{
    size_t more = growth(kshare_topics_find(g, &of->id), of->name.name, of->partitions);
    if (of->partitions > MARKS_MAX ||
        (more && kshare_group_of(g)->record_bytes + more > kwrites_record_max(g))) {
        kgroup_log(g->coord, g, LOG_WARN,
                   "it cannot use topic %.*s, because the list of its partitions would exceed "
                   "max.message.bytes of __consumer_offsets",
                   SLICE_ARG(of->name.name));
        return NULL;
    }
    if (more && kmemory_admit_lasting(g, "a topic", more, KERR_POLICY_VIOLATION)) {
        return NULL;
    }
    struct kshare_topic *t = make(g, of->id, of->name.name, of->partitions);
    t->is_deleting = false;
    return t;
}

void kshare_topic_begin_deletion(struct kshare_topic *t)
{
    t->marks_n = 0;
    t->is_deleting = true;
}

// ---- the record

static void replay_list(struct kgroup *g, const struct share_group_topic *list, int32_t n,
                        enum kshare_mark mark)
{
    for (const struct share_group_topic *from = list; n--; from++) {
        int32_t marks_n = 0;
        for (int32_t i = 0; i < from->partitions_n; i++) {
            int32_t index = from->partitions[i];
            marks_n = index >= marks_n && index < MARKS_MAX ? index + 1 : marks_n;
        }
        // Only a record that no coordinator has written can ask for so much memory.
        marks_n = g->modern->share->record_bytes > KLIMIT_GROUP_OFFSETS_BYTES ? 0 : marks_n;
        struct kshare_topic *t = make(g, from->topic_id, from->topic_name, marks_n);
        for (int32_t i = 0; i < from->partitions_n; i++) {
            if (from->partitions[i] >= 0 && from->partitions[i] < marks_n) {
                t->marks[from->partitions[i]] = (uint8_t)mark;
            }
        }
    }
}

// While Kafka alters an offset, it lists the partition as both initializing and initialized.
void kshare_topics_replay(struct kgroup *g,
                          const struct share_group_state_partition_metadata_value *v)
{
    clear(kshare_group_of(g));
    for (int32_t i = 0; v && i < v->deleting_topics_n; i++) {
        make(g, v->deleting_topics[i].topic_id, v->deleting_topics[i].topic_name, 0)->is_deleting =
            true;
    }
    if (v) {
        replay_list(g, v->initializing_topics, v->initializing_topics_n, KSHARE_INITIALIZING);
        replay_list(g, v->initialized_topics, v->initialized_topics_n, KSHARE_READY);
    }
    kmemory_count_group(g, true);
}

// Returns whether the topic has partitions with this mark.
static bool list(struct arena *mem, const struct kshare_topic *t, enum kshare_mark mark,
                 struct share_group_topic *to)
{
    *to = (struct share_group_topic){t->id, t->name,
                                     arena_alloc(mem, (size_t)t->marks_n * sizeof(int32_t)), 0};
    for (int32_t i = 0; i < t->marks_n; i++) {
        if (t->marks[i] == mark) {
            to->partitions[to->partitions_n++] = i;
        }
    }
    return to->partitions_n > 0;
}

// The share coordinators delete the state of a deleted topic by themselves.
void kshare_topics_put(struct kgroup *g)
{
    struct kframe *f = &g->coord->frame;
    const struct kshare_group *s = kshare_group_of(g);
    bool knows_all = mono_diff_ms(f->now, s->since) > UNKNOWN_TOPIC_MS;
    int32_t n = (int32_t)s->ids.n;
    struct share_group_state_partition_metadata_value v = {
        .initializing_topics = kframe_make(f, &kmsg_share_group_topic, n),
        .initialized_topics = kframe_make(f, &kmsg_share_group_topic, n),
        .deleting_topics = kframe_make(f, &kmsg_share_group_deleting_topic, n)};
    const struct kshare_topic *t;
    TAILQ_FOREACH (t, &s->topics, link) {
        if (knows_all && !kcatalog_get_id(&g->coord->catalog, &t->id)) {
            continue;
        }
        v.initializing_topics_n +=
            list(&f->mem, t, KSHARE_INITIALIZING, &v.initializing_topics[v.initializing_topics_n]);
        v.initialized_topics_n +=
            list(&f->mem, t, KSHARE_READY, &v.initialized_topics[v.initialized_topics_n]);
        if (t->is_deleting) {
            v.deleting_topics[v.deleting_topics_n++] =
                (struct share_group_deleting_topic){t->id, t->name};
        }
    }
    kmodern_put(g, KGROUP_SHARE, KMODERN_TOPICS, SLICE_NULL, &v);
}
