// SPDX-License-Identifier: Apache-2.0
//
// The sections of /metrics about groups, transactions and share partitions.
#include "broker/coordination/group/kgroup.h"
#include "broker/coordination/share_state/kshare_state.h"
#include "broker/coordination/txn/ktxn.h"
#include "broker/server/metrics_page.h"

static void put_transactions(const struct kbroker *b, struct kmetrics_page *p)
{
    struct ktxn_stats s = ktxn_stats(b->coordinators.txns.core);
    prom_gauge(&p->prom, "reeve_broker_transactional_ids", "that this broker coordinates",
               (double)s.ids);
    prom_gauge(&p->prom, "reeve_broker_transactional_id_bytes",
               "their memory; see the limit TRANSACTIONS_BYTES", (double)s.bytes);
    prom_counter(&p->prom, "reeve_broker_transactions_total", "transactions that have ended",
                 (double)(s.ended[0] + s.ended[1]));
    prom_counter(&p->prom, "reeve_broker_transactions_v2_total", "those of version 2",
                 (double)s.ended[1]);
}

static void put_groups(const struct kbroker *b, struct kmetrics_page *p)
{
    static const char all[] = "kafka_server_group_coordinator_metrics_group_count";
    static const char states[] = "kafka_server_group_coordinator_metrics_consumer_group_count";
    static const char streams[] = "kafka_server_group_coordinator_metrics_streams_group_count";
    struct kgroup_stats s = kgroup_stats(b->coordinators.groups.core);
    const struct {
        const char *metric, *label;
        size_t n;
    } of[] = {{all, "protocol=\"classic\",", s.classic},
              {all, "protocol=\"consumer\",", s.consumer.all},
              {all, "protocol=\"share\",", s.share},
              {all, "protocol=\"streams\",", s.streams.all},
              {states, "state=\"empty\",", s.consumer.empty},
              {states, "state=\"assigning\",", s.consumer.assigning},
              {states, "state=\"reconciling\",", s.consumer.reconciling},
              {states, "state=\"stable\",", s.consumer.stable},
              {streams, "state=\"empty\",", s.streams.empty},
              {streams, "state=\"not_ready\",", s.streams.not_ready},
              {streams, "state=\"assigning\",", s.streams.assigning},
              {streams, "state=\"reconciling\",", s.streams.reconciling},
              {streams, "state=\"stable\",", s.streams.stable}};
    for (size_t i = 0; i < sizeof(of) / sizeof(of[0]); i++) {
        if (!i || of[i].metric != of[i - 1].metric) {
            (void)prom_family(&p->prom, of[i].metric, "gauge", NULL);
        }
        buf_fmt(&p->labels, "%s", of[i].label);
        kmetrics_put(p, of[i].metric, (double)of[i].n);
    }
    prom_counter(&p->prom, "reeve_broker_group_assignments_total",
                 "assignments of consumer groups, share groups and streams groups",
                 (double)s.assignments);
    prom_counter(&p->prom, "reeve_broker_group_reloads_total",
                 "partitions of __consumer_offsets that were loaded again after a failed write",
                 (double)s.reloads);
    prom_gauge(&p->prom, "reeve_broker_group_members_bytes",
               "memory of the members of groups; see the limit MEMBERS_BYTES",
               (double)s.members_bytes);
}

static void put_share_state(const struct kbroker *b, struct kmetrics_page *p)
{
    struct kshare_coord_stats s = kshare_coord_stats(b->coordinators.shares.core);
    prom_gauge(&p->prom, "reeve_broker_share_states",
               "share partitions whose durable state this broker coordinates", (double)s.states);
    prom_gauge(&p->prom, "reeve_broker_share_state_bytes",
               "their memory; see the limit SHARE_STATE_BYTES", (double)s.bytes);
    prom_counter(&p->prom, "reeve_broker_share_state_changes_total", "changes of these states",
                 (double)s.changes);
    prom_counter(&p->prom, "reeve_broker_share_state_records_total",
                 "records that it has written to __share_group_state", (double)s.records);
    prom_counter(&p->prom, "reeve_broker_share_state_failed_writes_total",
                 "failed writes to that topic, which delay acknowledgements",
                 (double)s.failed_writes);
}

static void put_shares(const struct kshares *rt, struct kmetrics_page *p)
{
    static const char acks[] = "kafka_server_sharegroupmetrics_recordacknowledgements_total";
    const struct kshare_tally *n = &rt->tally;
    const struct {
        const char *type;
        int64_t n;
    } of[] = {{"Accept", n->accepted}, {"Release", n->released}, {"Reject", n->rejected}};
    prom_gauge(&p->prom, "kafka_server_sharesessioncache_sharesessionscount", NULL,
               (double)rt->sessions.n);
    (void)prom_family(&p->prom, acks, "counter", NULL);
    for (size_t i = 0; i < sizeof(of) / sizeof(of[0]); i++) {
        buf_fmt(&p->labels, "ackType=\"%s\",", of[i].type);
        kmetrics_put(p, acks, (double)of[i].n);
    }
    prom_gauge(&p->prom, "reeve_broker_share_partitions", "share partitions that are loaded here",
               (double)rt->partitions.n);
    prom_counter(&p->prom, "reeve_broker_share_deliveries_total",
                 "records that members of share groups have acquired", (double)n->delivered);
    prom_counter(&p->prom, "reeve_broker_share_lock_timeouts_total",
                 "records whose lock has ended without an acknowledgement", (double)n->expired);
    prom_counter(&p->prom, "reeve_broker_share_exhausted_total",
                 "records that have reached the delivery limit", (double)n->exhausted);
    prom_counter(&p->prom, "reeve_broker_share_write_failures_total",
                 "writes to the share coordinator that have failed", (double)rt->failed_writes);
    prom_counter(&p->prom, "reeve_broker_share_dead_letters_total",
                 "dead letters that were written", (double)n->dead_letters);
    prom_counter(&p->prom, "reeve_broker_share_dead_letter_failures_total",
                 "attempts to write dead letters that have failed", (double)rt->failed_letters);
}

void kmetrics_put_coordinators(struct kbroker *b, struct kmetrics_page *p)
{
    put_transactions(b, p);
    put_groups(b, p);
    put_share_state(b, p);
    put_shares(&b->shares, p);
}

void kmetrics_put_lag(struct kbroker *b, struct kmetrics_page *p)
{
    static const char name[] = "reeve_broker_group_lag";
    const struct klag_rows *rows = klag_result(&b->lag);
    if (!rows) {
        return;
    }
    (void)prom_family(&p->prom, name, "gauge", "records of a topic that a group has yet to read");
    for (size_t i = 0; i < rows->n; i++) {
        prom_put_label(&p->labels, "group", rows->v[i].group);
        prom_put_label(&p->labels, "topic", rows->v[i].topic);
        kmetrics_put(p, name, (double)rows->v[i].lag);
    }
    prom_gauge(&p->prom, "reeve_broker_group_lags_omitted",
               "pairs of a group and a topic whose lag is unknown, or not shown",
               (double)rows->omitted);
}
