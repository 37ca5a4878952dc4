// SPDX-License-Identifier: Apache-2.0
//
// The sections of /metrics with work for each topic or replica.
#include "broker/server/metrics_page.h"

enum { LATE_MS = 5 * 60 * 1000 }; // Kafka: ProducerStateManager.LATE_TRANSACTION_BUFFER_MS

// Kafka: the gauges of Partition, which are 0 on a follower.
struct standing {
    int32_t replicas, in_sync; // the first leaves out what a reassignment adds
    bool is_under_replicated, is_under_minimum, is_at_minimum;
};

static struct standing standing_of(const struct kreplica *of)
{
    const struct kcluster_topic *t = of->topic->image;
    struct standing s = {0};
    if (of->core.role != KPART_LEADER || of->index >= t->partitions_n) {
        return s;
    }
    for (int32_t i = 0; i < of->core.replicas_n; i++) {
        s.in_sync += of->core.replicas[i].in_sync;
    }
    s.replicas = t->partitions[of->index].replicas_n - t->partitions[of->index].adding_n;
    s.is_under_replicated = s.in_sync < s.replicas;
    s.is_under_minimum = s.in_sync < kpart_minimum(&of->core);
    s.is_at_minimum = s.in_sync == kpart_minimum(&of->core);
    return s;
}

// ---- the tally

static void tally_log(struct kmetrics_tally *n, const struct kreplica *of)
{
    const struct plog_state *log = &of->log.state;
    const struct kqueue *queue = of->log.queue;
    int64_t late_before_ms = of->rm->env->wall.ms - of->rm->set->txn_timeout_max_ms - LATE_MS;
    int64_t lag = of->core.leader_high_watermark - log->end;
    n->open++;
    n->producers += log->producers;
    n->late +=
        of->core.role == KPART_LEADER && log->open_txn_ms > 0 && log->open_txn_ms < late_before_ms;
    n->lag_max = of->core.role == KPART_FOLLOWER && lag > n->lag_max ? lag : n->lag_max;
    if (queue && queue->compacts) {
        n->to_compact += queue->needs_compaction;
        n->dirty_max = queue->dirty_ratio > n->dirty_max ? queue->dirty_ratio : n->dirty_max;
    }
}

static void tally(struct kmetrics_page *p, struct kreplica *of, size_t what)
{
    (void)what;
    struct kmetrics_tally *n = &p->at->replicas;
    const struct kcluster_topic *t = of->topic->image;
    struct standing s = standing_of(of);
    bool leads = of->core.role == KPART_LEADER;
    if (of->state == KREPLICA_OPEN) {
        tally_log(n, of);
    }
    n->broken += of->state == KREPLICA_OFFLINE;
    n->leads += leads;
    n->lacking += s.is_under_replicated;
    n->too_few += s.is_under_minimum;
    n->at_minimum += s.is_at_minimum;
    n->reassigning += leads && of->index < t->partitions_n &&
                      t->partitions[of->index].adding_n + t->partitions[of->index].removing_n > 0;
    n->damaged += kreplica_is_damaged(of) || of->suspicion.stuck.to > of->log.state.local_start;
    n->lost += of->suspicion.is_lost && of->suspicion.stuck.to > of->log.state.local_start;
    n->incomplete += kreplica_is_incomplete(of);
    struct kslot *x;
    TAILQ_FOREACH (x, &of->slots, replica_link) {
        kslot_count_fetches(x);
        p->cost += KMETRICS_SAMPLE_COST / 2;
    }
}

bool kmetrics_tally(struct kbroker *b, struct kmetrics_page *p, size_t what)
{
    (void)b;
    return kmetrics_visit(p, (struct kmetrics_visitor){.on_replica = tally}, what);
}

// ---- for each topic

#define TOPIC "kafka_server_brokertopicmetrics_"

static const char *const traffic_names[KTRAFFIC_N] = {
    [KTRAFFIC_MESSAGES_IN] = TOPIC "messagesin_total",
    [KTRAFFIC_BYTES_IN] = TOPIC "bytesin_total",
    [KTRAFFIC_BYTES_OUT] = TOPIC "bytesout_total",
    [KTRAFFIC_PRODUCES] = TOPIC "totalproducerequests_total",
    [KTRAFFIC_FAILED_PRODUCES] = TOPIC "failedproducerequests_total",
    [KTRAFFIC_FETCHES] = TOPIC "totalfetchrequests_total",
    [KTRAFFIC_FAILED_FETCHES] = TOPIC "failedfetchrequests_total",
    [KTRAFFIC_CONVERTED_IN] = TOPIC "producemessageconversions_total",
    [KTRAFFIC_CONVERTED_OUT] = TOPIC "fetchmessageconversions_total"};

// A counter must exist before it first grows, or a rate misses that step.
static void put_topic(struct kmetrics_page *p, const struct ktopic *t, size_t what)
{
    if (what <= KTRAFFIC_BYTES_OUT || t->replicas_n) {
        prom_put_label(&p->labels, "topic", t->image->name);
        kmetrics_put(p, traffic_names[what], (double)t->traffic[what]);
    }
}

bool kmetrics_put_traffic(struct kbroker *b, struct kmetrics_page *p, size_t what)
{
    if (kmetrics_section_begins(p)) {
        prom_counter(&p->prom, traffic_names[what], NULL, (double)b->replicas.traffic[what]);
    }
    return kmetrics_visit(p, (struct kmetrics_visitor){.on_topic = put_topic}, what);
}

// ---- for each partition

// The start offset is read first, so it is not above the end offset of a log that grows.
static const char *const partition_names[KMETRICS_PARTITION_NAMES] = {
    "kafka_log_log_size",
    "kafka_log_log_numlogsegments",
    "kafka_log_log_logstartoffset",
    "kafka_log_log_logendoffset",
    "kafka_cluster_partition_replicascount",
    "kafka_cluster_partition_insyncreplicascount",
    "kafka_cluster_partition_underreplicated",
    "kafka_cluster_partition_underminisr",
    "kafka_cluster_partition_atminisr",
    "kafka_cluster_partition_laststableoffsetlag"};

static void put_partition(struct kmetrics_page *p, struct kreplica *of, size_t what)
{
    if (of->state != KREPLICA_OPEN) {
        return;
    }
    const struct plog_state *log = &of->log.state;
    struct standing s = standing_of(of);
    int64_t unstable = kpart_limit(&of->core, false) - kpart_limit(&of->core, true);
    const int64_t values[KMETRICS_PARTITION_NAMES] = {
        log->bytes, log->segments,         log->start,         log->end,        s.replicas,
        s.in_sync,  s.is_under_replicated, s.is_under_minimum, s.is_at_minimum, unstable};
    prom_put_label(&p->labels, "topic", of->topic->image->name);
    buf_put_slice(&p->labels, SLICE_LIT("partition=\""));
    prom_put_number(&p->labels, of->index);
    buf_put_slice(&p->labels, SLICE_LIT("\","));
    kmetrics_put(p, partition_names[what], (double)values[what]);
}

bool kmetrics_put_partitions(struct kbroker *b, struct kmetrics_page *p, size_t what)
{
    if (!b->set->partition_metrics) {
        return true;
    }
    if (kmetrics_section_begins(p)) {
        (void)prom_family(&p->prom, partition_names[what], "gauge", NULL);
    }
    return kmetrics_visit(p, (struct kmetrics_visitor){.on_replica = put_partition}, what);
}
