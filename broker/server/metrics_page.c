// SPDX-License-Identifier: Apache-2.0
//
// The text of /metrics. docs/reference/broker/metrics.md lists the names.
#include "base/prometheus.h"
#include "broker/coordination/group/kgroup.h"
#include "broker/coordination/share_state/kshare_state.h"
#include "broker/coordination/txn/ktxn.h"
#include "broker/inbound/api/query.h"
#include "broker/inbound/monitor/node_metrics.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/rules.h"
#include "broker/server/parts.h"

// The work for one part of the page. A look at a partition costs 1, and one at a topic a sample.
enum { SAMPLE_COST = 16, PART_COST = 4096 * SAMPLE_COST };

struct page {
    struct prom prom;
    struct buf labels;
    struct kmetrics_cursor *at;
    int32_t cost; // of this part so far
};

static void put(struct page *p, const char *name, double v)
{
    prom_sample(&p->prom, name, &p->labels, v);
    p->cost += SAMPLE_COST;
}

// ---- sections with work for each topic or replica. False: the part is full.

static bool pause_at(struct page *p, const struct ktopic *t, int32_t partition)
{
    buf_clear(&p->at->topic);
    buf_put_slice(&p->at->topic, t->image->name);
    p->at->partition = partition;
    return false;
}

static size_t first_topic(const struct ktopics *all, const struct page *p)
{
    return p->at->topic.n ? ktopics_rank(all, buf_slice(&p->at->topic)) : 0;
}

static bool put_traffic(const struct kbroker *b, struct page *p, size_t what)
{
    static const char *const names[KTRAFFIC_N] = {
        "kafka_server_brokertopicmetrics_messagesin_total",
        "kafka_server_brokertopicmetrics_bytesin_total",
        "kafka_server_brokertopicmetrics_bytesout_total"};
    const struct ktopics *all = &b->meta.topics;
    if (!p->at->topic.n) {
        prom_counter(&p->prom, names[what], NULL, (double)b->replicas.traffic[what]);
    }
    for (size_t i = first_topic(all, p); i < all->table.n; i++) {
        const struct ktopic *t = all->by_name[i];
        if (p->cost >= PART_COST) {
            return pause_at(p, t, 0);
        }
        prom_put_label(&p->labels, "topic", t->image->name);
        put(p, names[what], (double)t->traffic[what]);
    }
    return true;
}

static bool put_tiers(const struct kbroker *b, struct page *p, size_t what)
{
    const struct ktopics *all = &b->meta.topics;
    if (!p->at->topic.n) {
        (void)prom_family(&p->prom, kmetrics_tier_names[what], "gauge", NULL);
    }
    for (size_t i = first_topic(all, p); i < all->table.n; i++) {
        const struct ktopic *t = all->by_name[i];
        if (p->cost >= PART_COST) {
            return pause_at(p, t, 0);
        }
        double value = kmetrics_tier_value(t, what);
        p->cost += SAMPLE_COST + t->replicas_n;
        if (value >= 0) {
            prom_put_label(&p->labels, "topic", t->image->name);
            put(p, kmetrics_tier_names[what], value);
        }
    }
    return true;
}

// The start offset is read first, so it is not above the end offset of a log that grows.
static const char *const log_names[] = {"kafka_log_log_size", "kafka_log_log_numlogsegments",
                                        "kafka_log_log_logstartoffset",
                                        "kafka_log_log_logendoffset"};

static void put_log(struct page *p, const struct kreplica *of, size_t what)
{
    if (of->state != KREPLICA_OPEN) {
        return;
    }
    const struct plog_state *is = &of->log.state;
    const int64_t values[] = {is->bytes, is->segments, is->start, is->end};
    prom_put_label(&p->labels, "topic", of->topic->image->name);
    buf_put_slice(&p->labels, SLICE_LIT("partition=\""));
    prom_put_number(&p->labels, of->index);
    buf_put_slice(&p->labels, SLICE_LIT("\","));
    put(p, log_names[what], (double)values[what]);
}

static bool visit_replicas(const struct kbroker *b, struct page *p,
                           void (*visit)(struct page *p, const struct kreplica *of, size_t what),
                           size_t what)
{
    const struct ktopics *all = &b->meta.topics;
    for (size_t i = first_topic(all, p); i < all->table.n; i++) {
        const struct ktopic *t = all->by_name[i];
        int32_t n = slice_eq(t->image->name, buf_slice(&p->at->topic)) ? p->at->partition : 0;
        for (p->cost += SAMPLE_COST; n < t->replicas_n; n++, p->cost++) {
            if (p->cost >= PART_COST) {
                return pause_at(p, t, n);
            }
            if (t->replicas[n]) {
                visit(p, t->replicas[n], what);
            }
        }
    }
    return true;
}

static bool put_logs(const struct kbroker *b, struct page *p, size_t what)
{
    if (!p->at->topic.n) {
        (void)prom_family(&p->prom, log_names[what], "gauge", NULL);
    }
    return visit_replicas(b, p, put_log, what);
}

// Kafka: Partition.isUnderReplicated(), which leaves out what a reassignment adds.
static bool is_under_replicated(const struct kcluster_topic *t, int32_t index)
{
    const struct kcluster_partition *p = index < t->partitions_n ? &t->partitions[index] : NULL;
    return p && p->isr_n < p->replicas_n - p->adding_n;
}

static void tally(struct page *p, const struct kreplica *of, size_t what)
{
    (void)what;
    struct kmetrics_tally *n = &p->at->replicas;
    bool leader = of->core.role == KPART_LEADER;
    n->open += of->state == KREPLICA_OPEN;
    n->broken += of->state == KREPLICA_OFFLINE;
    n->leads += leader;
    n->lacking += leader && is_under_replicated(of->topic->image, of->index);
    n->too_few += leader && !kpart_has_enough(&of->core);
    n->damaged += kreplica_is_damaged(of) || of->suspicion.stuck.to > of->log.state.local_start;
    n->lost += of->suspicion.is_lost && of->suspicion.stuck.to > of->log.state.local_start;
    n->incomplete += kreplica_is_incomplete(of);
    p->cost += SAMPLE_COST;
}

// ---- the other families

static size_t count_losses(const struct kstore *s)
{
    size_t n = 0;
    for (size_t i = 0; i < s->dirs_n; i++) {
        n += s->dirs[i]->losses.count;
    }
    return n;
}

static void put_replicas(const struct kbroker *b, struct page *p)
{
    const struct kmetrics_tally *n = &p->at->replicas;
    int64_t offline = 0;
    for (size_t i = 0; i < b->meta.leaders.n; i++) {
        const struct kleader *l = &b->meta.leaders.v[i];
        offline += kbrokers_find(&b->meta, l->id) ? 0 : l->lasting;
    }
    prom_gauge(&p->prom, "kafka_server_replicamanager_partitioncount", NULL, (double)n->open);
    prom_gauge(&p->prom, "kafka_server_replicamanager_leadercount", NULL, (double)n->leads);
    prom_gauge(&p->prom, "kafka_server_replicamanager_underreplicatedpartitions", NULL,
               (double)n->lacking);
    prom_gauge(&p->prom, "kafka_server_replicamanager_underminisrpartitioncount", NULL,
               (double)n->too_few);
    prom_gauge(&p->prom, "kafka_server_replicamanager_offlinereplicacount", NULL,
               (double)n->broken);
    prom_gauge(&p->prom, "kafka_controller_kafkacontroller_activecontrollercount", NULL,
               b->meta.controller == b->meta.self.id);
    prom_gauge(&p->prom, "reeve_broker_kafka_controls", "1 if the controller is Apache Kafka's",
               krules_of(&b->meta)->has_its_own_metrics);
    const _Atomic int64_t *unclean = b->admin.cluster.unclean_elections;
    prom_counter(&p->prom, "kafka_controller_controllerstats_uncleanleaderelections_total", NULL,
                 unclean ? (double)*unclean : 0);
    // Dashboards add this up over all brokers, so only the controller counts.
    prom_gauge(&p->prom, "kafka_controller_kafkacontroller_offlinepartitionscount", NULL,
               b->meta.controller == b->meta.self.id ? (double)offline : 0);
}

// Without the controllers the metadata keep the leaders that have died, so heartbeats count, too.
static void put_leaderless(const struct kbroker *b, struct page *p)
{
    if (!b->meta.ready) {
        return;
    }
    int64_t n = 0;
    for (size_t i = 0; i < b->meta.leaders.n; i++) {
        const struct kleader *l = &b->meta.leaders.v[i];
        n += kbrokers_find(&b->meta, l->id) && !kheartbeats_miss(b, l->id) ? 0 : l->lasting;
    }
    prom_gauge(&p->prom, "reeve_broker_leaderless_partitions",
               "partitions of the cluster that have no leader which this broker reaches",
               (double)n);
}

static void put_features(const struct kbroker *b, struct page *p)
{
    static const char name[] = "reeve_broker_feature_level";
    (void)prom_family(&p->prom, name, "gauge", "the level that is in force");
    for (enum kfeature f = 0; f < KFEATURES; f++) {
        prom_put_label(&p->labels, "feature", slice_str(kfeature_name(f)));
        put(p, name, b->meta.features.levels[f]);
    }
}

static void put_health(const struct kbroker *b, struct page *p)
{
    int64_t failed = 0;
    for (size_t i = 0; i < b->store.dirs_n; i++) {
        failed += b->store.dirs_failed[i];
    }
    prom_counter(&p->prom, "kafka_server_replicamanager_isrshrinks_total", NULL,
                 (double)b->replicas.isr.shrinks);
    prom_counter(&p->prom, "kafka_server_replicamanager_isrexpands_total", NULL,
                 (double)b->replicas.isr.expansions);
    prom_gauge(&p->prom, "kafka_log_logmanager_offlinelogdirectorycount", NULL, (double)failed);
    prom_gauge(&p->prom, "reeve_broker_full_log_directories", "directories without space",
               (double)b->store.space.full_n);
    prom_gauge(&p->prom, "reeve_broker_log_moves", "replicas that move to another directory",
               (double)b->store.moves.n);
    prom_counter(&p->prom, "reeve_broker_log_move_bytes_total", "bytes that such moves have copied",
                 (double)b->store.moves.copied);
    prom_counter(&p->prom, "reeve_broker_log_move_failures_total",
                 "such moves that have failed, and have left their replica where it was",
                 (double)b->store.moves.failures);
    prom_gauge(&p->prom, "reeve_broker_log_tasks",
               "appends, reads and other work on logs in progress", (double)b->store.tasks);
    prom_counter(&p->prom, "reeve_broker_log_stalls_total",
                 "appends and searches that have stalled", (double)b->store.overruns);
    prom_counter(&p->prom, "reeve_broker_scrub_bytes_total", "bytes of segments that were verified",
                 (double)b->scrubber.bytes);
    prom_counter(&p->prom, "reeve_broker_scrub_passes_total",
                 "passes of the scrubber over all logs that have ended",
                 (double)b->scrubber.passes);
    prom_counter(&p->prom, "reeve_broker_scrub_repairs_total",
                 "damaged segments that were repaired", (double)b->scrubber.repairs);
    prom_gauge(&p->prom, "reeve_broker_damaged_replicas", "logs with records that cannot be read",
               (double)p->at->replicas.damaged);
    prom_gauge(&p->prom, "reeve_broker_unrepairable_replicas",
               "logs with damaged records that no replica has intact",
               (double)p->at->replicas.lost);
    prom_gauge(&p->prom, "reeve_broker_unacknowledged_losses",
               "losses of acknowledged records that `reeve kafka loss list` shows",
               (double)count_losses(&b->store));
    (void)prom_family(&p->prom, "reeve_broker_aside_files", "gauge",
                      "files with records that were set aside");
    prom_value(&p->prom, "reeve_broker_aside_files", "records=\"committed\",",
               (double)b->metrics.aside.committed);
    prom_value(&p->prom, "reeve_broker_aside_files", "records=\"other\",",
               (double)b->metrics.aside.others);
    prom_gauge(&p->prom, "reeve_broker_incomplete_replicas",
               "logs that may have lost records, and wait for a leader",
               (double)p->at->replicas.incomplete);
}

static void put_suspicions(const struct kbroker *b, struct page *p)
{
    static const char name[] = "reeve_broker_suspicions_total";
    const int64_t *n = b->heartbeats.suspicions;
    const struct {
        const char *evidence;
        int64_t n;
    } all[] = {{"gone", n[KEVIDENCE_GONE]},
               {"silent", n[KEVIDENCE_SILENT] + n[KEVIDENCE_LONG_SILENT]},
               {"unwell", n[KEVIDENCE_UNWELL]},
               {"cut_off", b->heartbeats.deaf_brokers}};
    (void)prom_family(&p->prom, name, "counter", "failures of brokers that were found early");
    for (size_t i = 0; i < sizeof(all) / sizeof(*all); i++) {
        prom_put_label(&p->labels, "evidence", slice_str(all[i].evidence));
        put(p, name, (double)all[i].n);
    }
    int32_t suspects = 0;
    for (int32_t i = 0; b->meta.brokers && i < b->meta.brokers->brokers_n; i++) {
        suspects += b->meta.brokers->brokers[i].health.verdict != KEVIDENCE_NONE;
    }
    prom_gauge(&p->prom, "reeve_broker_suspects", "registered brokers that have failed", suspects);
}

static void put_session(const struct kmetrics *m, struct page *p)
{
    prom_gauge(&p->prom, "reeve_broker_coordination_connected",
               "1 while the broker is connected to the coordination service", !m->disconnected);
    prom_counter(&p->prom, "kafka_server_sessionexpirelistener_zookeeperdisconnects_total", NULL,
                 (double)m->disconnects);
    prom_counter(&p->prom, "kafka_server_sessionexpirelistener_zookeeperexpires_total", NULL,
                 (double)m->expirations);
}

static void put_disks(const struct kbroker *b, struct page *p, struct arena *mem)
{
    struct kdisk *disks = arena_alloc(mem, b->store.dirs_n * sizeof(*disks));
    for (size_t i = 0; i < b->store.dirs_n; i++) {
        disks[i] = (struct kdisk){b->set->dirs[i], b->store.space.dirs[i].space};
    }
    knode_put_disks(&p->prom, disks, b->store.dirs_n);
}

static void put_lag(const struct klag_rows *rows, struct page *p)
{
    static const char name[] = "reeve_broker_group_lag";
    if (!rows) {
        return;
    }
    (void)prom_family(&p->prom, name, "gauge", "records of a topic that a group has yet to read");
    for (size_t i = 0; i < rows->n; i++) {
        prom_put_label(&p->labels, "group", rows->v[i].group);
        prom_put_label(&p->labels, "topic", rows->v[i].topic);
        put(p, name, (double)rows->v[i].lag);
    }
    prom_gauge(&p->prom, "reeve_broker_group_lags_omitted",
               "pairs of a group and a topic whose lag is unknown, or not shown",
               (double)rows->omitted);
}

static void put_transactions(const struct kbroker *b, struct page *p)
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

static void put_groups(const struct kbroker *b, struct page *p)
{
    static const char all[] = "kafka_server_group_coordinator_metrics_group_count";
    static const char states[] = "kafka_server_group_coordinator_metrics_consumer_group_count";
    struct kgroup_stats s = kgroup_stats(b->coordinators.groups.core);
    const struct {
        const char *metric, *label;
        size_t n;
    } of[] = {{all, "protocol=\"classic\",", s.classic},
              {all, "protocol=\"consumer\",", s.consumer},
              {all, "protocol=\"share\",", s.share},
              {states, "state=\"empty\",", s.empty},
              {states, "state=\"assigning\",", s.assigning},
              {states, "state=\"reconciling\",", s.reconciling},
              {states, "state=\"stable\",", s.stable}};
    for (size_t i = 0; i < sizeof(of) / sizeof(of[0]); i++) {
        if (!i || of[i].metric != of[i - 1].metric) {
            (void)prom_family(&p->prom, of[i].metric, "gauge", NULL);
        }
        buf_fmt(&p->labels, "%s", of[i].label);
        put(p, of[i].metric, (double)of[i].n);
    }
    prom_counter(&p->prom, "reeve_broker_group_assignments_total",
                 "assignments of consumer groups and share groups", (double)s.assignments);
    prom_counter(&p->prom, "reeve_broker_group_reloads_total",
                 "partitions of __consumer_offsets that were loaded again after a failed write",
                 (double)s.reloads);
    prom_gauge(&p->prom, "reeve_broker_group_members_bytes",
               "memory of the members of groups; see the limit MEMBERS_BYTES",
               (double)s.members_bytes);
}

static void put_share_state(const struct kbroker *b, struct page *p)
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

static void put_shares(const struct kshares *rt, struct page *p)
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
        put(p, acks, (double)of[i].n);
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

static void put_load(const struct kbroker *b, struct page *p)
{
    struct env_times t = b->env->ops->times ? b->env->ops->times(b->env) : (struct env_times){0};
    prom_counter(&p->prom, "reeve_broker_cpu_seconds_total", "CPU time of the process",
                 (double)t.cpu_ns / 1e9);
    prom_counter(&p->prom, "reeve_broker_loop_cpu_seconds_total",
                 "the part of it for which the event loop is held", (double)t.loop_cpu_ns / 1e9);
    prom_counter(&p->prom, "reeve_broker_loop_busy_seconds_total",
                 "time for which the event loop is held", (double)t.loop_held_ns / 1e9);
    prom_counter(&p->prom, "reeve_broker_fetch_cache_hits_total",
                 "reads of a partition from the cache of the newest batches",
                 (double)b->store.tails.hits);
    prom_counter(&p->prom, "reeve_broker_fetch_cache_misses_total",
                 "reads of a partition from its files", (double)b->store.tails.misses);
}

static void put_logins(const struct kbroker *b, struct page *p)
{
    const struct kquorum_port *q = b->handlers.quorum;
    struct kauth_counts n = kauth_count(&b->auth);
    if (q) {
        int64_t ns = q->keys_fetched_ns;
        n.failed_logins += q->failed_logins;
        n.failed_fetches += q->failed_fetches;
        n.keys_fetched_ns = ns < n.keys_fetched_ns ? ns : n.keys_fetched_ns;
    }
    knode_put_logins(&p->prom, n, b->env->now);
}

// ---- the page

static void put_state(struct kbroker *b, struct page *p)
{
    struct arena mem = {0};
    put_replicas(b, p);
    put_leaderless(b, p);
    put_health(b, p);
    put_disks(b, p, &mem);
    prom_gauge(&p->prom, "reeve_broker_ready", "1 if /readyz answers 200",
               !kmetrics_why_not_ready(b));
    put_features(b, p);
    put_suspicions(b, p);
    arena_fini(&mem);
}

static void put_activity(struct kbroker *b, struct page *p)
{
    kmetrics_put_requests(&b->net, &p->prom);
    put_load(b, p);
    put_logins(b, p);
    put_session(&b->metrics, p);
    if (b->handlers.quorum) {
        // A node that is only a broker learns of a lost leader by the loss of its connection.
        knode_put_quorum(&p->prom, b->handlers.quorum,
                         !b->set->is_controller && b->metrics.disconnected);
    } else if (b->meta.versions) {
        const struct kcluster_update *u = b->meta.versions;
        struct kquorum_port of_kafka = {
            .leader = u->party.id, .epoch = (int32_t)u->party.epoch, .voters = (int32_t)u->number};
        knode_put_quorum(&p->prom, &of_kafka, b->metrics.disconnected);
    }
    put_transactions(b, p);
    put_groups(b, p);
    put_lag(klag_result(&b->lag), p);
    put_share_state(b, p);
    put_shares(&b->shares, p);
    kmetrics_put_store(b, &p->prom);
    kmetrics_put_links(b, &p->prom);
}

enum {
    TALLY,
    STATE,
    TRAFFIC,
    ACTIVITY = TRAFFIC + KTRAFFIC_N,
    LOGS,
    TIERS = LOGS + sizeof(log_names) / sizeof(*log_names),
    CONNECTIONS = TIERS + KMETRICS_TIER_NAMES,
    SECTIONS
};

static bool put_section(struct kbroker *b, struct page *p, size_t section)
{
    switch (section) {
    case TALLY:
        return visit_replicas(b, p, tally, 0);
    case STATE:
        put_state(b, p);
        return true;
    case ACTIVITY:
        put_activity(b, p);
        return true;
    case CONNECTIONS:
        prom_gauge(&p->prom, "reeve_broker_connections", "open connections of clients",
                   (double)b->loop.files.connections);
        return true;
    default:
        return section < ACTIVITY ? put_traffic(b, p, section - TRAFFIC)
               : section < TIERS  ? put_logs(b, p, section - LOGS)
                                  : !b->set->remote || put_tiers(b, p, section - TIERS);
    }
}

bool kmetrics_write_part(struct kbroker *b, struct prom *to)
{
    struct kmetrics_cursor *at = &b->metrics.cursor;
    struct page p = {.prom = *to, .at = at};
    if (at->section == SECTIONS) {
        *at = (struct kmetrics_cursor){.topic = at->topic};
    }
    while (at->section < SECTIONS && put_section(b, &p, at->section)) {
        at->section++;
        buf_clear(&at->topic);
    }
    buf_fini(&p.labels);
    return at->section == SECTIONS;
}
