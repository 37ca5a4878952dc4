// SPDX-License-Identifier: Apache-2.0
//
// The part of /metrics that is about tiered storage. Only a broker with a store has it.
#include "broker/backup/rounds.h"
#include "broker/inbound/api/remote_status.h"
#include "broker/replication/backup/view.h"
#include "broker/replication/replica/tier_view.h"
#include "broker/server/metrics_page.h"

// ---- for each topic

enum { REMOTE_BYTES, LAG_BYTES, LAG_SEGMENTS, UPLOAD_LAG, BACKUP_LAG, FAILING };

static const char *const names[KMETRICS_TIER_NAMES] = {
    [REMOTE_BYTES] = "kafka_server_brokertopicmetrics_remotelogsizebytes",
    [LAG_BYTES] = "kafka_server_brokertopicmetrics_remotecopylagbytes",
    [LAG_SEGMENTS] = "kafka_server_brokertopicmetrics_remotecopylagsegments",
    [UPLOAD_LAG] = "reeve_broker_upload_lag_seconds",
    [BACKUP_LAG] = "reeve_broker_backup_lag_seconds",
    [FAILING] = "reeve_broker_store_failing_partitions"};

// Only leaders have sizes, so that a sum over the brokers counts each partition once. -1: none.
static int64_t value_of(const struct kreplica *p, size_t what)
{
    struct ktier_view tier = kreplica_tier_view(p);
    struct kbackup_view backup = kbackup_view_of(p);
    bool is_known = p->core.role == KPART_LEADER && tier.is_tiered && tier.is_loaded;
    const int64_t values[KMETRICS_TIER_NAMES] = {
        [REMOTE_BYTES] = is_known ? tier.remote_bytes : -1,
        [LAG_BYTES] = is_known ? tier.lag_bytes : -1,
        [LAG_SEGMENTS] = is_known ? tier.lag_segments : -1,
        [UPLOAD_LAG] = is_known ? tier.lag_ms : -1,
        [BACKUP_LAG] = backup.is_kept ? backup.lag_ms : -1,
        [FAILING] = tier.is_tiered || backup.is_kept ? tier.trouble || backup.trouble : -1};
    return values[what];
}

static void add_replica(struct kmetrics_page *p, struct kreplica *of, size_t what)
{
    struct kmetrics_sum *all = &p->at->of_topic;
    int64_t n = value_of(of, what);
    all->sum += n > 0 ? n : 0;
    all->most = n > all->most ? n : all->most;
}

static void put_topic(struct kmetrics_page *p, const struct ktopic *t, size_t what)
{
    const struct kmetrics_sum *all = &p->at->of_topic;
    bool is_time = what == UPLOAD_LAG || what == BACKUP_LAG;
    if (all->most >= 0) {
        prom_put_label(&p->labels, "topic", t->image->name);
        kmetrics_put(p, names[what], is_time ? (double)all->most / 1000 : (double)all->sum);
    }
}

bool kmetrics_put_tiers(struct kbroker *b, struct kmetrics_page *p, size_t what)
{
    if (!b->set->remote) {
        return true;
    }
    if (kmetrics_section_begins(p)) {
        (void)prom_family(&p->prom, names[what], "gauge", NULL);
    }
    return kmetrics_visit(p, (struct kmetrics_visitor){add_replica, put_topic}, what);
}

// ---- for the broker

static void put_transfers(const struct ktransfers *all, struct prom *p)
{
    static const char *const labels[KTRANSFER_KINDS] = {[KTRANSFER_READ] = "kind=\"read\",",
                                                        [KTRANSFER_COPY] = "kind=\"copy\",",
                                                        [KTRANSFER_DELETE] = "kind=\"delete\",",
                                                        [KTRANSFER_OTHER] = "kind=\"other\","};
    static const char requests[] = "reeve_broker_store_requests_total";
    static const char failures[] = "reeve_broker_store_failures_total";
    (void)prom_family(p, requests, "counter", "requests to the store of tiered storage");
    for (int i = 0; i < KTRANSFER_KINDS; i++) {
        prom_value(p, requests, labels[i], (double)all->kinds[i].requests);
    }
    (void)prom_family(p, failures, "counter", "transfers that have failed");
    for (int i = 0; i < KTRANSFER_KINDS; i++) {
        prom_value(p, failures, labels[i], (double)all->kinds[i].errors);
    }
    prom_counter(p, "kafka_server_brokertopicmetrics_remotecopybytes_total", NULL,
                 (double)all->kinds[KTRANSFER_COPY].bytes_written);
    prom_counter(p, "kafka_server_brokertopicmetrics_remotefetchbytes_total", NULL,
                 (double)all->kinds[KTRANSFER_READ].bytes_read);
}

static void put_backup(const struct kbroker *b, struct prom *p)
{
    static const char name[] = "reeve_broker_metadata_backup_lag_seconds";
    if (b->set->remote_backup_ms < 0) {
        return;
    }
    prom_gauge(p, "reeve_broker_backup_max_lag_seconds", "remote.log.backup.max.lag.ms",
               (double)b->set->remote_backup_ms / 1000);
    int64_t ms = kparticipant_lag_ms(&b->participant);
    (void)prom_family(p, name, "gauge", "for how long the backup may have lacked a change");
    if (ms >= 0) {
        prom_value(p, name, NULL, (double)ms / 1000);
    }
}

void kmetrics_put_store(struct kbroker *b, struct kmetrics_page *page)
{
    struct prom *p = &page->prom;
    if (!b->set->remote) {
        return;
    }
    struct arena mem = {0};
    prom_gauge(p, "reeve_broker_store_troubled",
               "1 while `reeve kafka tier status` shows this broker's store as failing",
               kremote_status_trouble(&b->handlers, &mem).n > 0);
    arena_fini(&mem);
    put_transfers(&b->remote.transfers, p);
    put_backup(b, p);
}
