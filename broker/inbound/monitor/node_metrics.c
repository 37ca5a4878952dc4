// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/monitor/node_metrics.h"

#include <math.h>

#include "broker/inbound/net/net.h"

void knode_put_process(struct prom *p, const struct env_usage *u)
{
    const struct {
        void (*put)(struct prom *p, const char *name, const char *help, double v);
        const char *name;
        double value;
    } all[] = {
        {prom_counter, "process_cpu_seconds_total", (double)u->cpu_ms / 1000},
        {prom_gauge, "process_start_time_seconds", (double)u->started.ms / 1000},
        {prom_gauge, "process_open_fds", (double)u->open_fds},
        {prom_gauge, "process_max_fds", (double)u->max_fds},
        {prom_gauge, "process_resident_memory_bytes", (double)u->mem_rss},
        {prom_gauge, "process_virtual_memory_bytes", (double)u->mem_virtual},
        {prom_gauge, "kafka_server_kafkaserver_linux_disk_read_bytes", (double)u->disk_read_bytes},
        {prom_gauge, "kafka_server_kafkaserver_linux_disk_write_bytes",
         (double)u->disk_write_bytes}};
    for (size_t i = 0; i < sizeof(all) / sizeof(*all); i++) {
        if (all[i].value >= 0) {
            all[i].put(p, all[i].name, NULL, all[i].value);
        }
    }
}

void knode_put_disks(struct prom *p, const struct kdisk *disks, size_t n)
{
    static const char *const names[] = {"reeve_broker_disk_free_bytes",
                                        "reeve_broker_disk_size_bytes"};
    struct buf labels = {0};
    for (size_t k = 0; k < 2; k++) {
        (void)prom_family(p, names[k], "gauge", "of the file system of a directory");
        for (const struct kdisk *d = disks; d < disks + n; d++) {
            if (d->space.total > 0) {
                prom_put_label(&labels, "dir", slice_str(d->dir));
                prom_sample(p, names[k], &labels, (double)(k ? d->space.total : d->space.usable));
            }
        }
    }
    buf_fini(&labels);
}

void knode_put_quorum(struct prom *p, const struct kquorum_port *q, bool is_cut_off)
{
    int32_t live_voters = q->live_voters;
    prom_gauge(p, "reeve_broker_quorum_leader", "the node that leads the controllers; -1: none",
               is_cut_off ? -1 : q->leader);
    prom_gauge(p, "reeve_broker_quorum_epoch", "grows with each new leader", q->epoch);
    prom_gauge(p, "reeve_broker_quorum_voters", "voters, whether they run or not", q->voters);
    prom_gauge(p, "reeve_broker_quorum_has_vote",
               "1 if this node is a voter that leads, or follows the leader", q->has_vote);
    prom_gauge(p, "reeve_broker_quorum_excluded",
               "1 if this node stays out, because the quorum has another history", q->is_excluded);
    if (live_voters) {
        prom_gauge(p, "reeve_broker_quorum_live_voters",
                   "the leader, and the voters that have caught up with it", live_voters);
    }
}

// ---- the quorum, as Kafka reports it. Kafka: KafkaRaftMetrics.

#define RAFT    "kafka_server_raftmetrics_"
#define CHANNEL "kafka_server_raftchannelmetrics_"

struct knode_meters knode_meters_at(struct mono now)
{
    struct kmeter m = kmeter_at(now);
    return (struct knode_meters){m, m, m, m};
}

static const char *label_of_state(const struct kquorum_port *q, int32_t leader)
{
    return !q->log.is_voter   ? "current_state=\"observer\","
           : q->live_voters   ? "current_state=\"leader\","
           : leader >= 0      ? "current_state=\"follower\","
           : q->log.vote >= 0 ? "current_state=\"candidate\","
                              : "current_state=\"unattached\",";
}

void knode_put_raft(struct prom *p, const struct kquorum_port *q, int32_t leader,
                    struct knode_meters *m, struct mono now)
{
    const struct kquorum_log *log = &q->log;
    (void)prom_family(p, RAFT "current_state", "gauge", NULL);
    prom_value(p, RAFT "current_state", label_of_state(q, leader), 1);
    prom_gauge(p, RAFT "current_leader", NULL, leader);
    prom_gauge(p, RAFT "current_epoch", NULL, q->epoch);
    prom_gauge(p, RAFT "current_vote", NULL, log->exists ? log->vote : -1);
    if (!log->exists) {
        return;
    }
    double commits = kmeter_rate(&m->commits, now, log->commits, KMETER_WINDOW_MS);
    double commit_us = kmeter_rate(&m->commit_us, now, log->commit_us, KMETER_WINDOW_MS);
    prom_gauge(p, RAFT "high_watermark", NULL, (double)log->committed);
    prom_gauge(p, RAFT "log_end_offset", NULL, (double)log->end);
    prom_gauge(p, RAFT "append_records_rate", NULL,
               kmeter_rate(&m->appended, now, log->appended, KMETER_WINDOW_MS));
    prom_gauge(p, RAFT "fetch_records_rate", NULL,
               kmeter_rate(&m->fetched, now, log->fetched, KMETER_WINDOW_MS));
    prom_gauge(p, RAFT "commit_latency_avg", NULL,
               commits > 0 ? commit_us / commits / 1000 : (double)NAN);
    prom_counter(p, CHANNEL "incoming_byte_total", NULL, (double)log->bytes_in);
    prom_counter(p, CHANNEL "outgoing_byte_total", NULL, (double)log->bytes_out);
    prom_counter(p, CHANNEL "request_total", NULL, (double)log->packets_out);
    prom_counter(p, CHANNEL "response_total", NULL, (double)log->packets_in);
}

// ---- clients

void knode_put_connections(struct prom *p, const struct knet *net)
{
    static const char name[] = "kafka_server_socket_server_metrics_connection_count";
    struct buf labels = {0};
    (void)prom_family(p, name, "gauge", NULL);
    for (size_t i = 0; i < net->set->listeners_n; i++) {
        prom_put_label(&labels, "listener", slice_str(net->set->listeners[i].name));
        prom_sample(p, name, &labels, (double)net->admission.listeners[i].count);
    }
    buf_fini(&labels);
}

void knode_put_logins(struct prom *p, struct kauth_counts n, struct mono now)
{
    struct mono fetched = {n.keys_fetched_ns};
    int64_t age_ms = fetched.ns < now.ns ? mono_diff_ms(now, fetched) : 0;
    prom_counter(p, "reeve_broker_failed_logins_total", "SASL logins that were refused",
                 (double)n.failed_logins);
    prom_counter(p, "reeve_broker_oauth_fetch_failures_total",
                 "failed attempts to get keys or a token from an issuer", (double)n.failed_fetches);
    prom_gauge(p, "reeve_broker_oauth_keys_age_seconds",
               "since the oldest keys for tokens were fetched", (double)age_ms / 1000);
}
