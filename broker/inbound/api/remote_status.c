// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/api/remote_status.h"

#include "broker/backup/rounds.h"
#include "broker/config/remote.h"
#include "broker/replication/backup/view.h"
#include "broker/replication/remote/remote.h"
#include "broker/replication/replica/manager.h"
#include "broker/replication/replica/tier_view.h"

struct slice kremote_status_trouble(const struct khandlers *h, struct arena *mem)
{
    struct kfindings found = {.self = h->meta->self.id};
    struct slice text = SLICE_LIT("");
    kremote_find(h->replicas->remote, &found);
    krounds_find(h->rounds, &found);
    for (const struct kfindings_entry *f = found.v; f < found.v + found.n && !text.n; f++) {
        text = f->severity == KFINDING_NOTICE ? text : arena_copy(mem, slice_str(f->text));
    }
    arena_fini(&found.mem);
    return text;
}

// ---- DescribeLogDirs

static bool put_partition(struct krequest *r, const struct kreplica *p,
                          struct describe_log_dirs_response_tier *to)
{
    struct ktier_view tier = kreplica_tier_view(p);
    struct kbackup_view backup = kbackup_view_of(p);
    const char *trouble = tier.trouble ? tier.trouble : backup.trouble;
    bool is_known = tier.is_tiered && tier.is_loaded;
    *to = (struct describe_log_dirs_response_tier){
        .topic = p->topic->image->name,
        .partition_index = p->index,
        .is_loading = tier.is_tiered && !tier.is_loaded,
        .remote_bytes = is_known ? tier.remote_bytes : -1,
        .remote_segments = is_known ? tier.remote_segments : -1,
        .upload_lag_bytes = is_known ? tier.lag_bytes : -1,
        .upload_lag_ms = is_known ? tier.lag_ms : -1,
        .backup_bytes = backup.is_kept ? backup.bytes : -1,
        .backup_lag_ms = backup.is_kept ? backup.lag_ms : -1,
        .trouble = trouble ? arena_copy(&r->mem, slice_str(trouble)) : SLICE_LIT("")};
    return tier.is_tiered || backup.is_kept;
}

// Follows the partitions that the response has already, which bounds the work and the memory.
static void put_topic(struct krequest *r, const struct describe_log_dirs_response_topic *t,
                      struct describe_log_dirs_response *out)
{
    for (int32_t i = 0; i < t->partitions_n; i++) {
        const struct kreplica *p =
            kreplica_get(r->handlers->replicas, t->name, t->partitions[i].partition_index);
        if (p->core.role == KPART_LEADER && !t->partitions[i].is_future_key) {
            out->tiers_n += put_partition(r, p, &out->tiers[out->tiers_n]);
        }
    }
}

void kremote_status_put(struct krequest *r, struct describe_log_dirs_response *out)
{
    const struct khandlers *h = r->handlers;
    if (!h->set->remote) {
        return;
    }
    KLIST_MAKE(r, out->stores, describe_log_dirs_response_store, 1);
    *out->stores = (struct describe_log_dirs_response_store){
        .name = slice_str(kbucket_name(h->replicas->remote->bucket)),
        .prefix = slice_str(h->set->remote->prefix),
        .backup_lag_ms = kparticipant_lag_ms(h->rounds->participant),
        .trouble = kremote_status_trouble(h, &r->mem)};
    int32_t room = 0;
    for (int32_t dir = 0; dir < out->results_n; dir++) {
        room += KLIST_TOTAL(out->results[dir].topics, partitions);
    }
    out->tiers = krequest_make(r, &kmsg_describe_log_dirs_response_tier, room);
    for (int32_t dir = 0; dir < out->results_n; dir++) {
        for (int32_t i = 0; i < out->results[dir].topics_n; i++) {
            put_topic(r, &out->results[dir].topics[i], out);
        }
    }
}

// ---- findings

void kremote_status_find(const struct khandlers *h, struct kfindings *to)
{
    const struct kreplica *p, *first = NULL;
    int32_t n = 0;
    TAILQ_FOREACH (p, &h->replicas->all, link) {
        if (kreplica_tier_view(p).trouble && !n++) {
            first = p;
        }
    }
    if (first) {
        kfindings_add(to, "bucket_transfers_fail", KFINDING_DEGRADED,
                      "broker %d cannot copy or delete the segments of %d partition%s, and "
                      "retries; %.*s-%d: %s",
                      to->self, n, n == 1 ? "" : "s", SLICE_ARG(first->topic->image->name),
                      first->index, kreplica_tier_view(first).trouble);
    }
}
