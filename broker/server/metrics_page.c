// SPDX-License-Identifier: Apache-2.0
#include "broker/server/metrics_page.h"

void kmetrics_put(struct kmetrics_page *p, const char *name, double v)
{
    prom_sample(&p->prom, name, &p->labels, v);
    p->cost += KMETRICS_SAMPLE_COST;
}

static bool pause_at(struct kmetrics_page *p, const struct ktopic *t, int32_t partition)
{
    buf_clear(&p->at->topic);
    buf_put_slice(&p->at->topic, t->image->name);
    p->at->partition = partition;
    return false;
}

bool kmetrics_visit(struct kmetrics_page *p, struct kmetrics_visitor v, size_t what)
{
    const struct ktopics *all = &p->b->meta.topics;
    struct slice paused = buf_slice(&p->at->topic);
    for (size_t i = paused.n ? ktopics_rank(all, paused) : 0; i < all->table.n; i++) {
        const struct ktopic *t = all->by_name[i];
        int32_t n = slice_eq(t->image->name, paused) ? p->at->partition : 0;
        if (!n) {
            p->at->of_topic = (struct kmetrics_sum){.most = -1};
        }
        for (; v.on_replica && n < t->replicas_n && p->cost < KMETRICS_PART_COST; n++) {
            p->cost += t->replicas[n] ? KMETRICS_SAMPLE_COST : 1;
            if (t->replicas[n]) {
                v.on_replica(p, t->replicas[n], what);
            }
        }
        if (p->cost >= KMETRICS_PART_COST) {
            return pause_at(p, t, n);
        }
        p->cost += KMETRICS_SAMPLE_COST;
        if (v.on_topic) {
            v.on_topic(p, t, what);
        }
    }
    return true;
}

// A tally comes before the sections that show its results.
static const struct section {
    kmetrics_section *put;
    kmetrics_long_section *put_family;
    size_t families;
} sections[] = {{.put_family = kmetrics_tally, .families = 1},
                {.put = kmetrics_put_state},
                {.put_family = kmetrics_put_traffic, .families = KTRAFFIC_N},
                {.put = kmetrics_put_requests},
                {.put = kmetrics_put_coordinators},
                {.put = kmetrics_put_lag},
                {.put = kmetrics_put_store},
                {.put_family = kmetrics_tally_links, .families = 1},
                {.put = kmetrics_put_links},
                {.put_family = kmetrics_put_partitions, .families = KMETRICS_PARTITION_NAMES},
                {.put_family = kmetrics_put_tiers, .families = KMETRICS_TIER_NAMES},
                {.put = kmetrics_put_load},
                {.put = kmetrics_put_telemetry},
                {.put_family = kmetrics_put_clients, .families = 1}};
enum { SECTIONS = sizeof(sections) / sizeof(*sections) };

// False: the part is full.
static bool put_section(struct kbroker *b, struct kmetrics_page *p, const struct section *s)
{
    struct kmetrics_cursor *at = p->at;
    if (s->put) {
        size_t before = p->prom.b->n;
        s->put(b, p);
        p->cost += (int64_t)(p->prom.b->n - before) / KMETRICS_BYTES_PER_COST;
    }
    for (; at->family < s->families; at->family++) {
        if (!s->put_family(b, p, at->family)) {
            return false;
        }
        buf_clear(&at->topic);
    }
    at->family = 0;
    return true;
}

bool kmetrics_write_part(struct kbroker *b, struct prom *to)
{
    struct kmetrics_cursor *at = &b->metrics.cursor;
    struct kmetrics_page p = {.b = b, .prom = *to, .at = at};
    if (at->section == SECTIONS) {
        *at = (struct kmetrics_cursor){.topic = at->topic};
    }
    while (at->section < SECTIONS && p.cost < KMETRICS_PART_COST &&
           put_section(b, &p, &sections[at->section])) {
        at->section++;
    }
    buf_fini(&p.labels);
    return at->section == SECTIONS;
}
