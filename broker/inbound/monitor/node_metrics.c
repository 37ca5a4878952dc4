// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/monitor/node_metrics.h"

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
