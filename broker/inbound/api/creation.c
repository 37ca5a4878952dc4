// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/api/creation.h"
#include "broker/base/open_files.h"
#include "broker/inbound/net/quota.h"
#include "broker/metadata/brokers.h"

// A broker can count on itself, but a controller listener cannot.
static bool is_without_brokers(const struct kmetadata *meta)
{
    return meta->self.id < 0 && !meta->brokers->brokers_n;
}

bool kcreation_check_replicas(struct kpending_item *i, int32_t n)
{
    const struct khandlers *h = krequest_of(i->of->owner)->handlers;
    struct kplacement_counts brokers = kplacement_count(h->admin);
    if (n < 1) {
        kpending_refuse(i->of, i, KERR_INVALID_REPLICATION_FACTOR,
                        "a partition has at least 1 replica");
    } else if (brokers.members < n) {
        kpending_refuse(i->of, i, KERR_INVALID_REPLICATION_FACTOR,
                        "Replication factor: %d larger than available brokers: %d.", n,
                        brokers.members);
    } else if (brokers.open < n) {
        kpending_refuse(i->of, i, KERR_INVALID_REPLICATION_FACTOR,
                        "only %d brokers take new replicas; the others are cordoned", brokers.open);
    } else if ((!brokers.up && brokers.open < brokers.members) || is_without_brokers(h->meta)) {
        kpending_refuse(i->of, i, KERR_INVALID_REPLICATION_FACTOR,
                        "all brokers are down or cordoned");
    }
    return !i->done;
}

bool kcreation_add_partitions(struct kcreation *c, struct kpending_item *i, int32_t n)
{
    if (c->partitions + n > KLIMIT_REQUEST_NEW_PARTITIONS) {
        kpending_refuse(i->of, i, KERR_POLICY_VIOLATION,
                        "one request may create at most %d partitions",
                        KLIMIT_REQUEST_NEW_PARTITIONS);
        return false;
    }
    c->partitions += n;
    return true;
}

bool kcreation_add_replicas(struct kcreation *c, struct kpending_item *i,
                            const struct kcluster_partition *added, int32_t added_n)
{
    const struct khandlers *h = krequest_of(i->of->owner)->handlers;
    int32_t n = kbrokers_count_own(h->meta, added, added_n);
    int64_t most = kopen_files_partitions_max(h->loop->files.max, h->loop->files.connections);
    if (n && c->replicas_here + n > most) {
        kpending_refuse(i->of, i, KERR_POLICY_VIOLATION,
                        "broker %d would have %lld partitions; " KOPEN_FILES_TEXT, h->meta->self.id,
                        (long long)c->replicas_here + n, (long long)h->loop->files.max,
                        (long long)most);
        return false;
    }
    c->replicas_here += n;
    return true;
}

// Kafka: ControllerMutationQuotaManager
bool kcreation_charge(struct kpending_item *i, int32_t n, int16_t strict_from)
{
    struct krequest *r = krequest_of(i->of->owner);
    bool is_strict = r->head.version >= strict_from;
    bool is_refused = (is_strict || !r->conn) && !kquotas_may_mutate(r);
    if (is_refused) {
        kpending_refuse(i->of, i, KERR_THROTTLING_QUOTA_EXCEEDED,
                        "the quota controller_mutation_rate is exceeded");
    } else {
        kquotas_on_mutations(r, n);
    }
    r->exceeds_mutations |= is_refused || !is_strict;
    return !is_refused;
}

void kcreation_send(struct kpending_item *i, struct kcluster_change *change, bool wanted)
{
    if (wanted) {
        kpending_send(i, change);
    } else {
        i->done = true;
        kcluster_change_free(&change);
    }
}
