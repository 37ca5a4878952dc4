// SPDX-License-Identifier: Apache-2.0
//
// An administrator resets offsets with the same request that a consumer sends all the time if it
// assigns its partitions itself. A commit without a member counts as a reset if it moves an offset
// back, if a tool sends it, or if it is a connection's first one for a group that has had members.
#include "broker/inbound/api/audit_offsets.h"

#include "broker/coordination/runtime/group_facts.h"
#include "broker/inbound/net/audit.h"
#include "broker/inbound/net/conn.h"

enum { VERSION_TOPIC_IDS = 10 };

static int64_t committed(struct khandlers *h, struct slice group, struct slice topic, int32_t index)
{
    return ktopic_with_partition(h, topic, index)
               ? kgroup_facts_offset(h->coordinators, group, topic, index)
               : -1;
}

static const char *text_of(struct krequest *r, struct slice topic, int32_t index, int64_t offset)
{
    return offset < 0
               ? KAUDIT_FMT(r, "%s-%d unset", kaudit_text(r, topic), index)
               : KAUDIT_FMT(r, "%s-%d=%lld", kaudit_text(r, topic), index, (long long)offset);
}

static bool moves_back(struct khandlers *h, const struct offset_commit_request *q)
{
    for (int32_t i = 0; i < q->topics_n; i++) {
        const struct offset_commit_request_topic *t = &q->topics[i];
        for (int32_t k = 0; k < t->partitions_n; k++) {
            int64_t was = committed(h, q->group_id, t->name, t->partitions[k].partition_index);
            if (was >= 0 && t->partitions[k].committed_offset < was) {
                return true;
            }
        }
    }
    return false;
}

static void note_commits(struct khandlers *h, struct krequest *r, struct slice group,
                         const struct offset_commit_request_topic *t)
{
    struct slice key = r->head.version >= VERSION_TOPIC_IDS
                           ? slice_of(t->topic_id.bytes, sizeof(t->topic_id.bytes))
                           : t->name;
    for (int32_t i = 0; i < t->partitions_n; i++) {
        int32_t index = t->partitions[i].partition_index;
        int64_t was = committed(h, group, t->name, index), is = t->partitions[i].committed_offset;
        if (was != is && ktopic_with_partition(h, t->name, index)) {
            kaudit_item(r, key, index, text_of(r, t->name, index, was),
                        text_of(r, t->name, index, is));
        }
    }
}

void kaudit_offset_commit(struct khandlers *h, struct krequest *r)
{
    const struct offset_commit_request *q = r->msg;
    if (q->member_id.n) {
        return;
    }
    bool is_first = r->envelope || !r->conn->has_committed, is_back = moves_back(h, q);
    r->conn->has_committed = true;
    if (!is_back && !kaudit_is_of_tool(r) &&
        !(is_first && kgroup_facts_had_members(h->coordinators, q->group_id))) {
        return;
    }
    kaudit_change(r, KEVENT_offsets_changed, "group", q->group_id, "sets the offsets of group %s",
                  kaudit_text(r, q->group_id));
    // MirrorMaker copies offsets with an admin client.
    if (!is_back && !is_first && !slice_eq_str(r->head.client, "reeve")) {
        kaudit_mark_routine(r);
    }
    for (int32_t i = 0; i < q->topics_n; i++) {
        note_commits(h, r, q->group_id, &q->topics[i]);
    }
}

void kaudit_offset_delete(struct khandlers *h, struct krequest *r)
{
    const struct offset_delete_request *q = r->msg;
    kaudit_change(r, KEVENT_offsets_deleted, "group", q->group_id, "deletes offsets of group %s",
                  kaudit_text(r, q->group_id));
    for (int32_t i = 0; i < q->topics_n; i++) {
        const struct offset_delete_request_topic *t = &q->topics[i];
        for (int32_t k = 0; k < t->partitions_n; k++) {
            int32_t index = t->partitions[k].partition_index;
            int64_t was = committed(h, q->group_id, t->name, index);
            if (was >= 0) {
                kaudit_item(r, t->name, index, text_of(r, t->name, index, was), NULL);
            }
        }
    }
}
