// SPDX-License-Identifier: Apache-2.0
//
// The part of /metrics that is about links. Only a cluster with a link has it. No label names a
// topic, so the limit of links bounds the samples.
#include "broker/metadata/links.h"
#include "broker/server/metrics_page.h"

enum { LAG_RECORDS, LAG_SECONDS, BYTES, SKIPPED, TROUBLES, PAUSED, FAMILIES };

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
    [PAUSED] = {"reeve_broker_link_paused", "gauge", "1 while the link is paused"}};

struct figures {
    double v[FAMILIES];
    int32_t mirrors[KMIRROR_STATES];
};

static void add_partition(double *v, const struct describe_links_partition *p, bool is_copying)
{
    v[SKIPPED] += (double)p->skipped;
    v[TROUBLES] += p->trouble.p != NULL;
    if (is_copying) {
        double seconds = (double)p->lag_ms / 1000;
        v[LAG_RECORDS] += p->source_end > p->end ? (double)(p->source_end - p->end) : 0;
        v[LAG_SECONDS] = seconds > v[LAG_SECONDS] ? seconds : v[LAG_SECONDS];
    }
}

static struct figures figures_of(const struct describe_links_link *l)
{
    struct figures f = {
        .v = {[BYTES] = (double)l->bytes, [TROUBLES] = l->troubles_n, [PAUSED] = l->is_paused}};
    for (const struct describe_links_mirror *m = l->mirrors; m < l->mirrors + l->mirrors_n; m++) {
        f.mirrors[m->state]++;
        for (int32_t i = 0; i < m->partitions_n; i++) {
            add_partition(f.v, &m->partitions[i], m->state == KMIRROR_COPYING);
        }
    }
    return f;
}

void kmetrics_put_links(struct kbroker *b, struct kmetrics_page *page)
{
    struct prom *p = &page->prom;
    static const char mirrors[] = "reeve_broker_link_mirrors";
    struct arena mem = {0};
    struct buf labels = {0};
    const struct describe_links_response *r = kkeeper_describe(&b->keeper, SLICE_NULL, &mem);
    struct figures *all = arena_alloc(&mem, (size_t)r->links_n * sizeof(*all));
    for (int32_t i = 0; i < r->links_n; i++) {
        all[i] = figures_of(&r->links[i]);
    }
    for (size_t what = 0; r->links_n && what < FAMILIES; what++) {
        (void)prom_family(p, families[what].name, families[what].type, families[what].help);
        for (int32_t i = 0; i < r->links_n; i++) {
            prom_put_label(&labels, "link", r->links[i].name);
            prom_sample(p, families[what].name, &labels, all[i].v[what]);
        }
    }
    if (r->links_n) {
        (void)prom_family(p, mirrors, "gauge", "the mirrors of the whole cluster");
    }
    for (int32_t i = 0; i < r->links_n; i++) {
        for (enum kmirror_state s = KMIRROR_CREATING; s < KMIRROR_STATES; s++) {
            prom_put_label(&labels, "link", r->links[i].name);
            prom_put_label(&labels, "state", slice_str(kmirror_state_name(s)));
            prom_sample(p, mirrors, &labels, all[i].mirrors[s]);
        }
    }
    buf_fini(&labels);
    arena_fini(&mem);
}
