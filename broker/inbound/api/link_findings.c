// SPDX-License-Identifier: Apache-2.0
//
// The findings about links. A link has at most one of each kind, which names the first case. The
// source's words come last, so that they cannot push the way out beyond the bound of a text.
#include "broker/inbound/api/findings.h"
#include "broker/metadata/links.h"
#include "broker/replication/link/keeper.h"
#include "broker/replication/link_rules/review.h"

// A trouble lasts when its partition is behind by the shorter of these times.
enum { LASTING_MS = 30000, LASTING_SYNCS = 6 };

struct cases {
    int32_t n;
    const struct describe_links_mirror *mirror; // of the first
    const struct describe_links_partition *partition;
};

static void count(struct cases *c, bool is_one, const struct describe_links_mirror *m,
                  const struct describe_links_partition *p)
{
    if (is_one && !c->n++) {
        c->mirror = m;
        c->partition = p;
    }
}

static const char *others(const struct cases *c, struct arena *mem)
{
    return c->n > 1 ? arena_fmt(mem, " and %d more", c->n - 1) : "";
}

static void find_in(const struct describe_links_link *l, int64_t lasting_ms, struct kfindings *to)
{
    struct cases stopped = {0}, orphaned = {0}, skipping = {0}, failing = {0};
    for (const struct describe_links_mirror *m = l->mirrors; m < l->mirrors + l->mirrors_n; m++) {
        bool is_orphan = klink_is_orphan((enum kmirror_state)m->state, m->why);
        bool has_work = !is_orphan && (!l->is_paused || m->state != KMIRROR_COPYING);
        count(is_orphan ? &orphaned : &stopped, m->state == KMIRROR_STOPPED, m, NULL);
        for (int32_t i = 0; i < m->partitions_n; i++) {
            const struct describe_links_partition *p = &m->partitions[i];
            count(&skipping, p->skipped > 0, m, p);
            count(&failing, has_work && p->trouble.p && p->lag_ms >= lasting_ms, m, p);
        }
    }
    if (stopped.n) {
        kfindings_add(to, "mirror_stopped", KFINDING_DEGRADED,
                      "the link %.*s has stopped copying %.*s%s, and `reeve kafka link status` "
                      "names the ways out: %.*s",
                      SLICE_ARG(l->name), SLICE_ARG(stopped.mirror->topic),
                      others(&stopped, &to->mem), SLICE_ARG(stopped.mirror->why));
    }
    if (orphaned.n) {
        kfindings_add(to, "mirror_orphaned", KFINDING_NOTICE,
                      "the link %.*s keeps %.*s%s until you delete it or fail it over: %.*s",
                      SLICE_ARG(l->name), SLICE_ARG(orphaned.mirror->topic),
                      others(&orphaned, &to->mem), SLICE_ARG(orphaned.mirror->why));
    }
    if (failing.n) {
        kfindings_add(to, "link_fails", KFINDING_DEGRADED,
                      "broker %d cannot mirror %.*s-%d%s for the link %.*s, and retries: %.*s",
                      to->self, SLICE_ARG(failing.mirror->topic), failing.partition->index,
                      others(&failing, &to->mem), SLICE_ARG(l->name),
                      SLICE_ARG(failing.partition->trouble));
    }
    if (skipping.n) {
        kfindings_add(to, "mirror_skipped", KFINDING_NOTICE,
                      "the source of the link %.*s has deleted records of %.*s-%d%s before they "
                      "were copied; raise the retention there or the link's rate, and run `reeve "
                      "kafka link acknowledge`",
                      SLICE_ARG(l->name), SLICE_ARG(skipping.mirror->topic),
                      skipping.partition->index, others(&skipping, &to->mem));
    }
    if (l->troubles_n) {
        kfindings_add(to, "link_incomplete", KFINDING_NOTICE,
                      "the link %.*s leaves something out, see `reeve kafka link status`: %.*s",
                      SLICE_ARG(l->name), SLICE_ARG(l->troubles[0]));
    }
}

// Kafka takes a mirror for an ordinary topic, and nothing keeps it from joining through ZooKeeper.
static void find_kafka(const struct kmetadata *meta, const struct describe_links_link *l,
                       struct kfindings *to)
{
    struct cases open = {0};
    for (const struct describe_links_mirror *m = l->mirrors; m < l->mirrors + l->mirrors_n; m++) {
        count(&open, m->state != KMIRROR_ENDED, m, NULL);
    }
    for (int32_t i = 0; open.n && i < meta->brokers->brokers_n; i++) {
        if (!meta->brokers->brokers[i].is_reeve) {
            kfindings_add(to, "mirror_beside_kafka", KFINDING_DEGRADED,
                          "broker %d is Apache Kafka, which would let producers write to %.*s%s of "
                          "the link %.*s; start reeve-broker there, and end the mirrors first",
                          meta->brokers->brokers[i].id, SLICE_ARG(open.mirror->topic),
                          others(&open, &to->mem), SLICE_ARG(l->name));
            return;
        }
    }
}

void kfindings_of_links(const struct khandlers *h, struct kfindings *to)
{
    struct arena mem = {0};
    int64_t syncs_ms = LASTING_SYNCS * (int64_t)h->set->link_sync_ms;
    const struct describe_links_response *r = kkeeper_describe(h->keeper, SLICE_NULL, &mem);
    for (int32_t i = 0; i < r->links_n; i++) {
        find_in(&r->links[i], syncs_ms < LASTING_MS ? syncs_ms : LASTING_MS, to);
        find_kafka(h->meta, &r->links[i], to);
    }
    arena_fini(&mem);
}
