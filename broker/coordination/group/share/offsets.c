// SPDX-License-Identifier: Apache-2.0
//
// What an operator does to an empty share group: AlterShareGroupOffsets, DeleteShareGroupOffsets
// and DeleteGroups. Each is an errand (share.h). Item 0 of the first two's waiters is the error of
// the whole request.
#include "broker/coordination/group/share/share.h"

static const struct kcatalog_topic *topic_named(const struct kgroup_coord *c, struct slice name)
{
    const struct kcatalog_topic *t = kcatalog_get(&c->catalog, name);
    return t && t->partitions ? t : NULL;
}

static struct slice message_of(struct kgroup_coord *c, struct slice group_id, int16_t error)
{
    switch (error) {
    case KERR_GROUP_ID_NOT_FOUND:
        return kgroup_not_found(c, group_id, KGROUP_SHARE);
    case KERR_NON_EMPTY_GROUP:
        return SLICE_LIT("The group has members. Stop them first.");
    case KERR_UNSUPPORTED_VERSION:
        return SLICE_LIT("Share groups are off in this cluster. Raise the feature share.version.");
    case KERR_POLICY_VIOLATION:
        return SLICE_LIT("The group has too many partitions. The broker's log names the limit.");
    default:
        return error ? slice_str(kerr_name(error)) : SLICE_NULL;
    }
}

// The members of a group wait for the state of an undeleted topic, so they are no obstacle to it.
// A link may add partitions.
static int16_t check_idle(struct kgroup *g, const struct kwaiter *t)
{
    if (kgroup_members(g) && !t->request->restores && t->request->origin != KORIGIN_LINK) {
        return KERR_NON_EMPTY_GROUP;
    }
    if (g->modern && kshare_group_of(g)->errand) {
        return KERR_COORDINATOR_LOAD_IN_PROGRESS; // clients retry
    }
    return kwrites_may_begin(g->coord, g->part) ? KERR_NONE : KERR_COORDINATOR_NOT_AVAILABLE;
}

// Returns the share group if its offsets may change now, or else NULL and an error in the waiter.
static struct kgroup *find_idle(struct kgroup_coord *c, struct slice id, bool creates,
                                struct kwaiter *t)
{
    int16_t error = kshare_is_on(c) ? kgroup_status(c, id, false) : KERR_UNSUPPORTED_VERSION;
    struct kgroup *g = error ? NULL : kgroup_find(c, id);
    if (!error && (g ? g->type != KGROUP_SHARE : !creates)) {
        error = KERR_GROUP_ID_NOT_FOUND;
    }
    g = g || error ? g : kgroup_make(c, id);
    error = error ? error : check_idle(g, t);
    if (!error && !g->modern) {
        error = kmemory_admit_lasting(g, "a topic", sizeof(struct kmodern), KERR_POLICY_VIOLATION);
    }
    kwaiter_fail(t, 0, 1, error);
    return error ? NULL : g;
}

// ---- AlterShareGroupOffsets

enum korigin kshare_group_origin(const struct kgroup *g)
{
    const struct kmodern *s = g->modern;
    bool is_blank = !s || !s->share || !s->share->ids.n;
    bool is_copy = !kgroup_members(g) && (is_blank || s->topics_hash == KMODERN_COPIED);
    return is_copy ? KORIGIN_LINK : KORIGIN_HERE;
}

// Returns whether the link may replace the group's offsets. If not, it gets only new partitions.
static bool check_copies(struct kgroup *g, struct kwaiter *t)
{
    const struct alter_share_group_offsets_request *q = t->request->msg;
    bool has_members = kgroup_members(g);
    bool may = t->request->rewinds ? !has_members : kshare_group_origin(g) == KORIGIN_LINK;
    for (int32_t i = 0, item = 1; i < q->topics_n; i++) {
        const struct kcatalog_topic *topic = topic_named(g->coord, q->topics[i].topic_name);
        const struct kshare_topic *own = topic && !may ? kshare_topics_find(g, &topic->id) : NULL;
        for (int32_t k = 0; k < q->topics[i].partitions_n; k++, item++) {
            int32_t index = q->topics[i].partitions[k].partition_index;
            kwaiter_fail(t, item, 1,
                         t->request->refused ? t->request->refused[item - 1] : KERR_NONE);
            if (index >= 0 && kshare_topic_mark(own, index) == KSHARE_READY) {
                kwaiter_fail(t, item, 1, has_members ? KCOPY_HAS_MEMBERS : KCOPY_IS_OWN);
            }
        }
    }
    return may;
}

static bool is_anything_left(const struct kwaiter *t)
{
    int32_t item = 1;
    while (item < t->items_n && t->errors[item]) {
        item++;
    }
    return item < t->items_n;
}

static void respond_to_alter(struct kframe *f, const struct kwaiter *t)
{
    struct kgroup_coord *c = (struct kgroup_coord *)f;
    const struct alter_share_group_offsets_request *q = t->request->msg;
    struct alter_share_group_offsets_response *a =
        kframe_make(f, &kmsg_alter_share_group_offsets_response, 1);
    const int16_t *error = t->errors;
    a->error_code = *error++;
    a->error_message = message_of(c, q->group_id, a->error_code);
    a->responses_n = a->error_code ? 0 : q->topics_n;
    a->responses = kframe_make(f, &kmsg_alter_share_group_offsets_response_topic, a->responses_n);
    for (int32_t i = 0; i < a->responses_n; i++) {
        const struct alter_share_group_offsets_request_topic *from = &q->topics[i];
        struct alter_share_group_offsets_response_topic *to = &a->responses[i];
        const struct kcatalog_topic *topic = topic_named(c, from->topic_name);
        to->topic_name = from->topic_name;
        to->topic_id = topic ? topic->id : to->topic_id;
        to->partitions_n = from->partitions_n;
        to->partitions =
            kframe_make(f, &kmsg_alter_share_group_offsets_response_partition, to->partitions_n);
        for (int32_t k = 0; k < to->partitions_n; k++, error++) {
            to->partitions[k] = (struct alter_share_group_offsets_response_partition){
                from->partitions[k].partition_index, *error, message_of(c, q->group_id, *error)};
        }
    }
    kframe_respond(f, t->request, a);
}

// A partition that is ready stays so, because it has either its old or its new state.
static void alter_topic(struct kerrand *e, struct kwaiter *t, int32_t item,
                        const struct alter_share_group_offsets_request_topic *from)
{
    const struct kcatalog_topic *topic = topic_named(e->group->coord, from->topic_name);
    struct kshare_topic *own =
        topic && from->partitions_n ? kshare_topics_add(e->group, topic) : NULL;
    for (int32_t i = 0; i < from->partitions_n; i++, item++) {
        int32_t index = from->partitions[i].partition_index;
        int64_t offset = from->partitions[i].start_offset;
        if (!topic || index < 0 || index >= topic->partitions) {
            kwaiter_fail(t, item, 1, KERR_UNKNOWN_TOPIC_OR_PARTITION);
        } else if (!own || offset < -1) {
            kwaiter_fail(t, item, 1, own ? KERR_INVALID_REQUEST : KERR_POLICY_VIOLATION);
        } else if (!t->errors[item]) {
            own->marks[index] = own->marks[index] ? own->marks[index] : KSHARE_INITIALIZING;
            kerrand_add(e, topic, index, item, offset);
        }
    }
}

// Unlike Kafka it takes a new epoch. So a partition's leader that still has the old state is
// fenced, and a late repetition changes nothing.
void kgroup_on_alter_share_offsets(struct kgroup_coord *c, const struct kcoord_request *r)
{
    const struct alter_share_group_offsets_request *q = r->msg;
    int32_t items_n = 1;
    for (int32_t i = 0; i < q->topics_n; i++) {
        items_n += q->topics[i].partitions_n;
    }
    struct kwaiter *t = kwaiter_new(r, items_n, respond_to_alter);
    struct kgroup *g = find_idle(c, q->group_id, true, t);
    bool is_copy = g && r->origin == KORIGIN_LINK && check_copies(g, t);
    if (g && is_anything_left(t)) {
        if (!g->modern) {
            kmodern_put(g, KGROUP_SHARE, KMODERN_EPOCH, SLICE_NULL,
                        &(struct share_group_metadata_value){.epoch = 1});
        }
        kmodern_on_members_left(g);
        if (is_copy) {
            kmodern_put_epoch(g, g->modern->epoch, KMODERN_COPIED);
        }
        struct kerrand *e = kerrand_new(g, KERRAND_ALTER);
        for (int32_t i = 0, item = 1; i < q->topics_n; item += q->topics[i++].partitions_n) {
            alter_topic(e, t, item, &q->topics[i]);
        }
        kshare_topics_put(g);
        kerrand_begin(e, t, 0);
    }
    kwaiter_end_if_done(&c->frame, t);
}

// ---- deletion

// It deletes all partitions, because an earlier deletion may have left any of them.
static void delete_topic(struct kerrand *e, struct kshare_topic *own, int32_t item)
{
    const struct kcatalog_topic *topic = kcatalog_get_id(&e->group->coord->catalog, &own->id);
    kshare_topic_begin_deletion(own);
    for (int32_t i = 0; topic && i < topic->partitions; i++) {
        kerrand_add(e, topic, i, item, -1);
    }
}

static void respond_to_delete(struct kframe *f, const struct kwaiter *t)
{
    struct kgroup_coord *c = (struct kgroup_coord *)f;
    const struct delete_share_group_offsets_request *q = t->request->msg;
    struct delete_share_group_offsets_response *a =
        kframe_make(f, &kmsg_delete_share_group_offsets_response, 1);
    a->error_code = t->errors[0];
    a->error_message = message_of(c, q->group_id, a->error_code);
    a->responses_n = a->error_code ? 0 : q->topics_n;
    a->responses = kframe_make(f, &kmsg_delete_share_group_offsets_response_topic, a->responses_n);
    for (int32_t i = 0; i < a->responses_n; i++) {
        struct delete_share_group_offsets_response_topic *to = &a->responses[i];
        const struct kcatalog_topic *topic = topic_named(c, q->topics[i].topic_name);
        to->topic_name = q->topics[i].topic_name;
        to->error_code = t->errors[1 + i];
        to->topic_id = topic && !to->error_code ? topic->id : to->topic_id;
        to->error_message = topic && to->error_code == KERR_UNKNOWN_TOPIC_OR_PARTITION
                                ? SLICE_LIT("The group has no offsets in this topic.")
                                : message_of(c, q->group_id, to->error_code);
    }
    kframe_respond(f, t->request, a);
}

static void delete_topics(struct kgroup *g, const struct delete_share_group_offsets_request *q,
                          struct kwaiter *t)
{
    struct kcatalog *catalog = &g->coord->catalog;
    struct kerrand *e = kerrand_new(g, KERRAND_DELETE_TOPICS);
    uint64_t seen = ++catalog->mark;
    for (int32_t i = 0; i < q->topics_n; i++) {
        struct kcatalog_topic *topic = kcatalog_get(catalog, q->topics[i].topic_name);
        struct kshare_topic *own =
            topic && topic->partitions ? kshare_topics_find(g, &topic->id) : NULL;
        if (!own || topic->mark == seen) {
            kwaiter_fail(t, 1 + i, 1, own ? KERR_INVALID_REQUEST : KERR_UNKNOWN_TOPIC_OR_PARTITION);
        } else {
            topic->mark = seen;
            delete_topic(e, own, 1 + i);
        }
    }
    if (e->n) {
        kshare_topics_put(g);
    }
    kerrand_begin(e, t, 0);
}

void kgroup_on_delete_share_offsets(struct kgroup_coord *c, const struct kcoord_request *r)
{
    const struct delete_share_group_offsets_request *q = r->msg;
    struct kwaiter *t = kwaiter_new(r, 1 + q->topics_n, respond_to_delete);
    struct kgroup *g = find_idle(c, q->group_id, false, t);
    if (g) {
        delete_topics(g, q, t);
    }
    kwaiter_end_if_done(&c->frame, t);
}

size_t kshare_group_delete(struct kgroup *g, struct kwaiter *t, int32_t item)
{
    int16_t error = check_idle(g, t);
    if (error) {
        kwaiter_fail(t, item, 1, error);
        return 0;
    }
    struct kerrand *e = kerrand_new(g, KERRAND_DELETE_GROUP);
    struct kshare_topic *own;
    TAILQ_FOREACH (own, &g->modern->share->topics, link) {
        delete_topic(e, own, item);
    }
    size_t n = e->n;
    if (n) {
        kshare_topics_put(g);
    }
    kerrand_begin(e, t, item);
    return n;
}
