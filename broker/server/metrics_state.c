// SPDX-License-Identifier: Apache-2.0
//
// The section of /metrics about the state of this broker, its replicas and its cluster.
#include "broker/metadata/brokers.h"
#include "broker/metadata/rules.h"
#include "broker/server/metrics_page.h"

// An alert with `for` must see a single unclean election for several minutes.
enum { UNCLEAN_WINDOW_MS = 5 * 60 * 1000 };

// ---- replicas

#define REPLICAS "kafka_server_replicamanager_"

static void put_replicas(const struct kbroker *b, struct prom *p, const struct kmetrics_tally *n)
{
    static const char lag[] = "kafka_server_replicafetchermanager_maxlag";
    const struct kisr *isr = &b->replicas.isr;
    prom_gauge(p, REPLICAS "partitioncount", NULL, (double)(n->open + n->broken));
    prom_gauge(p, REPLICAS "leadercount", NULL, (double)n->leads);
    prom_gauge(p, REPLICAS "underreplicatedpartitions", NULL, (double)n->lacking);
    prom_gauge(p, REPLICAS "underminisrpartitioncount", NULL, (double)n->too_few);
    prom_gauge(p, REPLICAS "atminisrpartitioncount", NULL, (double)n->at_minimum);
    prom_gauge(p, REPLICAS "offlinereplicacount", NULL, (double)n->broken);
    prom_gauge(p, REPLICAS "reassigningpartitions", NULL, (double)n->reassigning);
    prom_gauge(p, REPLICAS "partitionswithlatetransactionscount", NULL, (double)n->late);
    prom_gauge(p, REPLICAS "produceridcount", NULL, (double)n->producers);
    prom_counter(p, REPLICAS "isrshrinks_total", NULL, (double)isr->own_shrinks);
    prom_counter(p, REPLICAS "isrexpands_total", NULL, (double)isr->own_expansions);
    prom_counter(p, "reeve_broker_isr_departures_total",
                 "replicas that have left an ISR, also by a decision of the controller",
                 (double)isr->shrinks);
    (void)prom_family(p, lag, "gauge", NULL);
    prom_value(p, lag, "clientId=\"Replica\",", (double)n->lag_max);
}

static void put_cleaner(const struct kbroker *b, struct prom *p, const struct kmetrics_tally *n)
{
    if (!b->set->cleaner) {
        return;
    }
    prom_gauge(p, "kafka_log_logcleanermanager_max_dirty_percent", NULL, (int)(100 * n->dirty_max));
    prom_gauge(p, "kafka_log_logcleanermanager_time_since_last_run_ms", NULL,
               (double)mono_diff_ms(b->env->now, b->store.cleaner.chose_at));
    prom_gauge(p, "reeve_broker_logs_to_compact", "logs that wait for the cleaner",
               (double)n->to_compact);
}

static size_t count_losses(const struct kstore *s)
{
    size_t n = 0;
    for (size_t i = 0; i < s->dirs_n; i++) {
        n += s->dirs[i]->losses.count;
    }
    return n;
}

static void put_health(const struct kbroker *b, struct kmetrics_page *p)
{
    int64_t failed = 0;
    for (size_t i = 0; i < b->store.dirs_n; i++) {
        failed += b->store.dirs_failed[i];
    }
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

static void put_disks(const struct kbroker *b, struct kmetrics_page *p)
{
    struct kdisk *disks = mem_alloc((b->store.dirs_n + 1) * sizeof(*disks));
    for (size_t i = 0; i < b->store.dirs_n; i++) {
        disks[i] = (struct kdisk){b->set->dirs[i], b->store.space.dirs[i].space};
    }
    knode_put_disks(&p->prom, disks, b->store.dirs_n);
    mem_free(disks);
}

// ---- the cluster

#define CONTROLLER "kafka_controller_kafkacontroller_"
#define UNCLEAN    "kafka_controller_controllerstats_uncleanleaderelections"

// Dashboards add these up over all brokers, so only the active controller counts.
static void put_controller(struct kbroker *b, struct prom *p)
{
    const struct kmetadata *meta = &b->meta;
    const _Atomic int64_t *counter = b->admin.cluster.unclean_elections;
    bool is_active = meta->controller == meta->self.id;
    const struct kcluster_update *members = is_active ? meta->brokers : NULL;
    int64_t all = 0, offline = 0, unpreferred = 0, unclean = counter ? *counter : 0;
    for (size_t i = 0; is_active && i < meta->leaders.n; i++) {
        const struct kleader *l = &meta->leaders.v[i];
        all += l->partitions;
        offline += kbrokers_find(meta, l->id) ? 0 : l->lasting;
        unpreferred += l->unpreferred;
    }
    prom_gauge(p, CONTROLLER "activecontrollercount", NULL, is_active);
    prom_gauge(p, CONTROLLER "offlinepartitionscount", NULL, (double)offline);
    prom_gauge(p, CONTROLLER "preferredreplicaimbalancecount", NULL, (double)unpreferred);
    prom_gauge(p, CONTROLLER "globalpartitioncount", NULL, (double)all);
    prom_gauge(p, CONTROLLER "globaltopiccount", NULL,
               is_active ? (double)meta->topics.table.n : 0);
    prom_gauge(p, CONTROLLER "activebrokercount", NULL, members ? members->brokers_n : 0);
    prom_gauge(p, CONTROLLER "fencedbrokercount", NULL, members ? members->fenced_n : 0);
    prom_counter(p, UNCLEAN "_total", NULL, (double)unclean);
    prom_gauge(p, UNCLEAN "persec", NULL,
               kmeter_rate(&b->metrics.unclean, b->env->now, unclean, UNCLEAN_WINDOW_MS));
    prom_gauge(p, "reeve_broker_kafka_controls", "1 if the controller is Apache Kafka's",
               krules_of(meta)->has_its_own_metrics);
}

// Without the controllers the metadata keep the leaders that have died, so heartbeats count, too.
static void put_leaderless(const struct kbroker *b, struct kmetrics_page *p)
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

static void put_features(const struct kbroker *b, struct kmetrics_page *p)
{
    static const char name[] = "reeve_broker_feature_level";
    (void)prom_family(&p->prom, name, "gauge", "the level that is in force");
    for (enum kfeature f = 0; f < KFEATURES; f++) {
        prom_put_label(&p->labels, "feature", slice_str(kfeature_name(f)));
        kmetrics_put(p, name, b->meta.features.levels[f]);
    }
}

static void put_suspicions(const struct kbroker *b, struct kmetrics_page *p)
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
        kmetrics_put(p, name, (double)all[i].n);
    }
    int32_t suspects = 0;
    for (int32_t i = 0; b->meta.brokers && i < b->meta.brokers->brokers_n; i++) {
        suspects += b->meta.brokers->brokers[i].health.verdict != KEVIDENCE_NONE;
    }
    prom_gauge(&p->prom, "reeve_broker_suspects", "registered brokers that have failed", suspects);
}

static void put_session(const struct kmetrics *m, struct kmetrics_page *p)
{
    prom_gauge(&p->prom, "reeve_broker_coordination_connected",
               "1 while the broker is connected to the coordination service", !m->disconnected);
    prom_counter(&p->prom, "kafka_server_sessionexpirelistener_zookeepersyncconnects_total", NULL,
                 (double)m->connects);
    prom_counter(&p->prom, "kafka_server_sessionexpirelistener_zookeeperdisconnects_total", NULL,
                 (double)m->disconnects);
    prom_counter(&p->prom, "kafka_server_sessionexpirelistener_zookeeperexpires_total", NULL,
                 (double)m->expirations);
}

static void put_quorum(struct kbroker *b, struct prom *p, const struct kquorum_port *q,
                       bool is_cut_off)
{
    knode_put_quorum(p, q, is_cut_off);
    knode_put_raft(p, q, is_cut_off ? -1 : q->leader, &b->metrics.quorum, b->env->now);
}

static void put_controllers(struct kbroker *b, struct prom *p)
{
    if (b->handlers.quorum) {
        // A node that is only a broker learns of a lost leader by the loss of its connection.
        put_quorum(b, p, b->handlers.quorum, !b->set->is_controller && b->metrics.disconnected);
    } else if (b->meta.versions) {
        const struct kcluster_update *u = b->meta.versions;
        struct kquorum_port of_kafka = {
            .leader = u->party.id, .epoch = (int32_t)u->party.epoch, .voters = (int32_t)u->number};
        put_quorum(b, p, &of_kafka, b->metrics.disconnected);
    }
}

// ---- this broker

// Kafka: BrokerState.
static int state_of(const struct kbroker *b)
{
    enum { STARTING = 1, RECOVERY = 2, RUNNING = 3, HANDING_OVER = 6, SHUTTING_DOWN = 7 };
    if (b->loop.phase != KPHASE_RUNNING) {
        return b->loop.phase == KPHASE_RESIGNING ? HANDING_OVER : SHUTTING_DOWN;
    }
    return b->meta.ready ? RUNNING : b->replicas.is_loaded ? RECOVERY : STARTING;
}

void kmetrics_put_state(struct kbroker *b, struct kmetrics_page *p)
{
    prom_gauge(&p->prom, "kafka_server_kafkaserver_brokerstate", NULL, state_of(b));
    prom_gauge(&p->prom, "reeve_broker_ready", "1 if /readyz answers 200",
               !kmetrics_why_not_ready(b));
    put_replicas(b, &p->prom, &p->at->replicas);
    put_cleaner(b, &p->prom, &p->at->replicas);
    put_health(b, p);
    put_disks(b, p);
    put_controller(b, &p->prom);
    put_leaderless(b, p);
    put_features(b, p);
    put_suspicions(b, p);
    put_session(&b->metrics, p);
    put_controllers(b, &p->prom);
}
