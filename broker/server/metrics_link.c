// SPDX-License-Identifier: Apache-2.0
//
// The part of /metrics that is about links. Only a cluster with a link has it. No label names a
// topic, so the limit of links bounds the samples.
#include "base/hash.h"
#include "broker/replication/link_rules/review.h"
#include "broker/server/metrics_page.h"

enum { MIRROR_COST = 2 * KMETRICS_SAMPLE_COST }; // of reading its state from the metadata

enum { LAG_RECORDS, LAG_SECONDS, BYTES, SKIPPED, TROUBLES, PAUSED, ORPHANS, OFFSETS_LAG, FAMILIES };

static const struct {
    const char *name, *type, *help;
} families[FAMILIES] = {
    [LAG_RECORDS] = {"reeve_broker_link_lag_records", "gauge",
                     "offsets that the mirrors are known to lack"},
    [LAG_SECONDS] = {"reeve_broker_link_lag_seconds", "gauge",
                     "the age of the oldest record that a mirror may lack"},
    [BYTES] = {"reeve_broker_link_bytes_total", "counter", "bytes copied from the source"},
    [SKIPPED] = {"reeve_broker_link_skipped_offsets", "gauge",
                 "offsets that the source had deleted before they were copied"},
    [TROUBLES] = {"reeve_broker_link_troubles", "gauge",
                  "partitions and other parts of the link that are failing"},
    [PAUSED] = {"reeve_broker_link_paused", "gauge", "1 while the link is paused"},
    [ORPHANS] = {"reeve_broker_link_orphaned_mirrors", "gauge",
                 "stopped mirrors whose topic was deleted at the source, or is excluded"},
    [OFFSETS_LAG] = {"reeve_broker_link_offsets_lag_seconds", "gauge",
                     "how old the copied offsets of groups may be"}};

// ---- the tally

// Links are known by a hash of their name, because they may be deleted between two parts.
static struct kmetrics_link *tally_of(struct kmetrics_page *p, struct slice link)
{
    uint64_t key = hash_bytes(p->b->env->seed, link) | 1;
    for (struct kmetrics_link *l = p->at->links; l < p->at->links + KLIMIT_LINKS; l++) {
        if (!l->key || l->key == key) {
            l->key = key;
            return l;
        }
    }
    return &p->at->links[KLIMIT_LINKS];
}

static void tally_partition(struct kmetrics_page *p, struct kreplica *of, size_t what)
{
    (void)what;
    struct kmirror m = kmirror_of(&p->b->meta, of->copy ? of->topic : NULL);
    p->cost += MIRROR_COST;
    if (!m.state || of->topic->image->deleting) {
        return;
    }
    struct describe_links_partition is = kmirrors_describe_partition(of);
    struct kmetrics_link *n = tally_of(p, m.link);
    n->skipped += is.skipped;
    n->troubles += is.trouble.p && !klink_is_orphan(m.state, m.why);
    if (m.state == KMIRROR_COPYING) {
        n->lag += is.source_end > is.end ? is.source_end - is.end : 0;
        n->lag_ms = is.lag_ms > n->lag_ms ? is.lag_ms : n->lag_ms;
    }
}

static void tally_topic(struct kmetrics_page *p, const struct ktopic *t, size_t what)
{
    (void)what;
    struct kmirror m = kmirror_of(&p->b->meta, t);
    p->cost += MIRROR_COST;
    if (m.state && !t->image->deleting) {
        struct kmetrics_link *n = tally_of(p, m.link);
        n->mirrors[m.state]++;
        n->orphans += klink_is_orphan(m.state, m.why);
    }
}

bool kmetrics_tally_links(struct kbroker *b, struct kmetrics_page *p, size_t what)
{
    return !b->meta.entities.links_n ||
           kmetrics_visit(p, (struct kmetrics_visitor){tally_partition, tally_topic}, what);
}

// ---- the samples

static double value_of(const struct describe_links_link *l, const struct kmetrics_link *n,
                       size_t what)
{
    const double all[FAMILIES] = {[LAG_RECORDS] = (double)n->lag,
                                  [LAG_SECONDS] = (double)n->lag_ms / 1000,
                                  [BYTES] = (double)l->bytes,
                                  [SKIPPED] = (double)n->skipped,
                                  [TROUBLES] = (double)(n->troubles + l->troubles_n),
                                  [PAUSED] = l->is_paused,
                                  [ORPHANS] = (double)n->orphans,
                                  [OFFSETS_LAG] = (double)l->offsets_lag_ms / 1000};
    return all[what];
}

void kmetrics_put_links(struct kbroker *b, struct kmetrics_page *page)
{
    struct prom *p = &page->prom;
    static const char mirrors[] = "reeve_broker_link_mirrors";
    struct arena mem = {0};
    struct buf labels = {0};
    const struct describe_links_response *r = kkeeper_describe_links(&b->keeper, SLICE_NULL, &mem);
    for (size_t what = 0; r->links_n && what < FAMILIES; what++) {
        (void)prom_family(p, families[what].name, families[what].type, families[what].help);
        for (int32_t i = 0; i < r->links_n; i++) {
            if (what == OFFSETS_LAG && r->links[i].offsets_lag_ms < 0) {
                continue;
            }
            prom_put_label(&labels, "link", r->links[i].name);
            prom_sample(p, families[what].name, &labels,
                        value_of(&r->links[i], tally_of(page, r->links[i].name), what));
        }
    }
    if (r->links_n) {
        (void)prom_family(p, mirrors, "gauge", "the mirrors of the whole cluster");
    }
    for (int32_t i = 0; i < r->links_n; i++) {
        for (enum kmirror_state s = KMIRROR_CREATING; s < KMIRROR_STATES; s++) {
            prom_put_label(&labels, "link", r->links[i].name);
            prom_put_label(&labels, "state", slice_str(kmirror_state_name(s)));
            prom_sample(p, mirrors, &labels, tally_of(page, r->links[i].name)->mirrors[s]);
        }
    }
    buf_fini(&labels);
    arena_fini(&mem);
}
