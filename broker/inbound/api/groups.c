// SPDX-License-Identifier: Apache-2.0
//
// The requests that are only passed to the group coordinator (broker/coordination/group):
// JoinGroup, SyncGroup, Heartbeat, LeaveGroup, OffsetCommit, OffsetDelete, DescribeGroups,
// ListGroups, DeleteGroups, ShareGroupDescribe, AlterShareGroupOffsets and DeleteShareGroupOffsets.
#include "broker/inbound/api/groups.h"
#include "broker/coordination/runtime/coordinators.h"
#include "broker/inbound/api/audit_offsets.h"
#include "broker/metadata/links.h"

enum { VERSION_TOPIC_IDS = 10, VERSION_TXN_TOPIC_IDS = 6 };

static void cancel(struct krequest *r)
{
    kcoordinator_step(&r->handlers->coordinators->groups,
                      (struct kcoord_event){.type = KCOORD_GONE, .request = r->operation});
}

bool krequest_is_of_link(const struct krequest *r)
{
    return slice_eq_str(r->head.client, KCOPY_CLIENT_ID) &&
           krequest_may_cluster(r, KACL_CLUSTER_ACTION);
}

static void serve(struct khandlers *h, struct krequest *r, const int16_t *refused,
                  enum korigin origin, bool rewinds)
{
    struct kcoordinator_call *call = kcoordinator_call_of(r);
    call->request.refused = refused;
    call->request.origin = origin;
    call->request.rewinds = rewinds;
    r->operation = &call->request;
    r->cancel = cancel;
    kcoordinator_serve(&h->coordinators->groups, call);
}

void kgroup_request_serve(struct khandlers *h, struct krequest *r, const int16_t *refused)
{
    serve(h, r, refused, krequest_is_of_link(r) ? KORIGIN_LINK : KORIGIN_UNMARKED, false);
}

// The name is copied, because the topic may be deleted while the request waits.
struct slice kgroup_topic_name(struct krequest *r, const struct kmsg_uuid *id)
{
    const struct ktopic *t = ktopics_get_id(&r->handlers->meta->topics, id);
    return t ? arena_copy(&r->mem, t->image->name) : SLICE_LIT("");
}

// The errors for the partitions of a request, in its order.
struct refusals {
    struct buf errors;
    bool any;
};

static void check_partition(struct khandlers *h, struct refusals *f, struct slice topic,
                            int32_t index, int16_t error)
{
    bool exists = ktopic_with_partition(h, topic, index) != NULL;
    buf_put(&f->errors, &(int16_t){exists ? KERR_NONE : error}, sizeof(int16_t));
    f->any |= !exists;
}

// NULL: all partitions exist.
static const int16_t *keep_errors(struct krequest *r, struct refusals *f)
{
    void *all = f->any ? memcpy(arena_alloc(&r->mem, f->errors.n), f->errors.p, f->errors.n) : NULL;
    buf_fini(&f->errors);
    return all;
}

const int16_t *koffset_commit_refusals(struct krequest *r, const struct offset_commit_request *q)
{
    struct refusals f = {0};
    for (int32_t i = 0; i < q->topics_n; i++) {
        struct offset_commit_request_topic *t = &q->topics[i];
        bool by_id = r->head.version >= (r->head.key == KAPI_offset_commit ? VERSION_TOPIC_IDS
                                                                           : VERSION_TXN_TOPIC_IDS);
        t->name = by_id ? kgroup_topic_name(r, &t->topic_id) : t->name;
        int16_t error =
            by_id && !t->name.n ? KERR_UNKNOWN_TOPIC_ID : KERR_UNKNOWN_TOPIC_OR_PARTITION;
        for (int32_t k = 0; k < t->partitions_n; k++) {
            check_partition(r->handlers, &f, t->name, t->partitions[k].partition_index, error);
        }
    }
    return keep_errors(r, &f);
}

void kserve_offset_delete(struct khandlers *h, struct krequest *r)
{
    const struct offset_delete_request *q = r->msg;
    struct refusals f = {0};
    for (int32_t i = 0; i < q->topics_n; i++) {
        for (int32_t k = 0; k < q->topics[i].partitions_n; k++) {
            check_partition(h, &f, q->topics[i].name, q->topics[i].partitions[k].partition_index,
                            KERR_UNKNOWN_TOPIC_OR_PARTITION);
        }
    }
    kaudit_offset_delete(h, r);
    kgroup_request_serve(h, r, keep_errors(r, &f));
}

// ---- offsets in mirrors

enum korigin koffset_commit_origin(const struct khandlers *h, const struct offset_commit_request *q)
{
    for (int32_t i = 0; i < q->topics_n && h->meta->entities.links_n; i++) {
        if (kmirror_writer(h->meta, ktopics_get(&h->meta->topics, q->topics[i].name)).p) {
            return KORIGIN_HERE;
        }
    }
    return KORIGIN_UNMARKED;
}

// A link's request may arrive after a promotion. Returns whether the topic is being cut back.
static bool check_mirror(struct khandlers *h, struct refusals *f, struct slice topic,
                         int32_t partitions_n)
{
    enum kmirror_state state = kmirror_of(h->meta, ktopics_get(&h->meta->topics, topic)).state;
    int16_t error = state && state != KMIRROR_ENDED ? KERR_NONE : KCOPY_NO_MIRROR;
    for (int32_t i = 0; i < partitions_n; i++) {
        buf_put(&f->errors, &error, sizeof(error));
        f->any |= error != KERR_NONE;
    }
    return state == KMIRROR_REWINDING;
}

void kserve_offset_commit(struct khandlers *h, struct krequest *r)
{
    const struct offset_commit_request *q = r->msg;
    const int16_t *refused = koffset_commit_refusals(r, q);
    kaudit_offset_commit(h, r);
    if (!krequest_is_of_link(r)) {
        serve(h, r, refused, koffset_commit_origin(h, q), false);
        return;
    }
    struct refusals f = {0};
    bool rewinds = true;
    for (int32_t i = 0; i < q->topics_n; i++) {
        rewinds &= check_mirror(h, &f, q->topics[i].name, q->topics[i].partitions_n);
    }
    for (size_t i = 0; refused && i < f.errors.n / sizeof(*refused); i++) {
        if (refused[i]) {
            memcpy(f.errors.p + i * sizeof(*refused), &refused[i], sizeof(*refused));
            f.any = true;
        }
    }
    serve(h, r, keep_errors(r, &f), KORIGIN_LINK, rewinds);
}

void kserve_alter_share_group_offsets(struct khandlers *h, struct krequest *r)
{
    const struct alter_share_group_offsets_request *q = r->msg;
    struct refusals f = {0};
    bool is_copy = krequest_is_of_link(r), rewinds = is_copy;
    for (int32_t i = 0; i < q->topics_n && is_copy; i++) {
        rewinds &= check_mirror(h, &f, q->topics[i].topic_name, q->topics[i].partitions_n);
    }
    serve(h, r, keep_errors(r, &f), is_copy ? KORIGIN_LINK : KORIGIN_UNMARKED, rewinds);
}

// ---- the other requests

void kfilter_list_groups(struct krequest *r, void *response)
{
    struct list_groups_response *out = response;
    bool sees_all = krequest_may_cluster(r, KACL_DESCRIBE);
    int32_t kept = 0;
    for (int32_t i = 0; i < out->groups_n; i++) {
        if (sees_all || krequest_may(r, KACL_GROUP, out->groups[i].group_id, KACL_DESCRIBE)) {
            out->groups[kept++] = out->groups[i];
        }
    }
    out->groups_n = kept;
}

void kfilter_describe_groups(struct krequest *r, void *response)
{
    struct describe_groups_response *out = response;
    for (int32_t i = 0; i < out->groups_n; i++) {
        struct describe_groups_response_group *g = &out->groups[i];
        if (g->authorized_operations > 0) {
            g->authorized_operations =
                krequest_operations(r, KACL_GROUP, g->group_id, g->authorized_operations);
        }
    }
}

#define SERVE(name)                                             \
    void kserve_##name(struct khandlers *h, struct krequest *r) \
    {                                                           \
        kgroup_request_serve(h, r, NULL);                       \
    }
SERVE(join_group)
SERVE(heartbeat)
SERVE(leave_group)
SERVE(sync_group)
SERVE(describe_groups)
SERVE(list_groups)
SERVE(delete_groups)
SERVE(share_group_describe)
SERVE(delete_share_group_offsets)
