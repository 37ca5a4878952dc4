// SPDX-License-Identifier: Apache-2.0
//
// A leader writes its changes of the ISR itself, as in Kafka before inter.broker.protocol.version
// 2.7, and the controller sees them in its cache. Each write checks three more versions:
//
//   the topic        a member of the new ISR may have deleted its log
//   /brokers/ids     an added member may have lost its records
//   /brokers/topics  another topic may have taken the name and the same versions
//
// A broker that returns joins thousands of ISRs. So the changes that arrive while a transaction is
// in flight share the next one. If that is refused, each is submitted alone, with the same checks.
#include "base/mem.h"
#include "broker/cluster/zk/source_internal.h"
#include "broker/cluster/znodes/znodes.h"
#include "broker/wire/api.h"

enum { CHECKS = 3, PARTS = CHECKS + 1 };
enum { WRITES_MAX = 200 }; // with the longest names they stay well below jute.maxbuffer

struct write { // in the memory of its change
    struct kcluster_change *change;
    struct reeve_request parts[PARTS];
};

struct kzk_isr_batch {
    struct kzk *k;
    struct write *writes[WRITES_MAX];
    size_t n;
};

// Whether the cached topic of this name has the same id.
static bool is_current(const struct kzk *k, const struct kcluster_topic *topic, struct arena *a)
{
    struct kzk_topic *t = (struct kzk_topic *)knames_get(&k->topics, topic->name);
    return t && (t->parsed.partitions || kzk_parse_topic(k, t, a)) &&
           memcmp(t->parsed.topic.id, topic->id, sizeof(topic->id)) == 0;
}

static struct write *make_write(const struct kzk *k, struct kcluster_change *c)
{
    struct buf json = {0};
    struct slice old;
    const struct kcluster_partition *state = c->topic.partitions;
    const char *topic = kzk_path(k, &c->mem, "%s/%.*s", KZ_TOPICS, SLICE_ARG(c->topic.name));
    const char *path = arena_fmt(&c->mem, "%s" KZ_STATE_OF, topic, c->partition);
    (void)kzk_node(k, KZK_BROKERS, path, &c->mem, &old, NULL);
    kznode_put_state(&json, state, kznode_get_controller_epoch(old));
    struct slice data = arena_copy(&c->mem, buf_slice(&json));
    buf_fini(&json);
    int32_t version = c->brokers_version < 0 ? REEVE_ANY_VERSION : c->brokers_version;
    struct write *w = arena_alloc(&c->mem, sizeof(*w));
    *w = (struct write){
        .change = c,
        .parts = {kzk_versioned(REEVE_OP_CHECK, topic, c->topic.version),
                  kzk_versioned(REEVE_OP_CHECK, kzk_path(k, &c->mem, KZ_BROKER_IDS), version),
                  kzk_versioned(REEVE_OP_CHECK, kzk_path(k, &c->mem, KZ_TOPICS), k->topics_version),
                  reeve_request_set(path, data.p, data.n, state->version)}};
    return w;
}

// `r` is NULL if the batch could not be submitted.
static void end_batch(struct kzk_isr_batch *b, const struct reeve_result *r)
{
    bool is_split = r && r->error && r->parts_n && b->n > 1 && !b->k->left;
    for (size_t i = 0; i < b->n; i++) {
        if (is_split) {
            kzk_submit_change(b->writes[i]->change, kzk_multi(b->writes[i]->parts, PARTS));
        } else {
            kzk_finish_change(b->writes[i]->change, r);
        }
    }
    mem_free(b);
}

static struct kzk_isr_batch *take_next(struct kzk *k)
{
    struct kzk_isr_batch *b = k->isr_batch;
    k->isr_batch = NULL;
    return b;
}

static void submit(struct kzk_isr_batch *b);

// Without a response, the changes that wait fail, too. The next session may be with other metadata.
static void on_result(void *batch, const struct reeve_result *r)
{
    struct kzk *k = ((struct kzk_isr_batch *)batch)->k;
    struct kzk_isr_batch *next = take_next(k);
    k->isr_in_flight--;
    end_batch(batch, r);
    if (next && (k->left || (r->error && !r->parts_n))) {
        end_batch(next, k->left ? NULL : r);
    } else if (next) {
        submit(next);
    }
}

static bool is_same_check(const struct reeve_request *a, const struct reeve_request *b)
{
    return a->version == b->version && strcmp(a->path, b->path) == 0;
}

static void submit(struct kzk_isr_batch *b)
{
    struct reeve_request *parts = mem_alloc(b->n * PARTS * sizeof(*parts));
    size_t n = 0;
    for (size_t i = 0; i < b->n; i++) {
        for (size_t x = 0; x < PARTS; x++) {
            const struct reeve_request *q = &b->writes[i]->parts[x];
            if (i == 0 || x >= CHECKS || !is_same_check(q, &b->writes[i - 1]->parts[x])) {
                parts[n++] = *q;
            }
        }
    }
    struct reeve_request all = kzk_multi(parts, n);
    if (reeve_submit(b->k->zk, &all, on_result, b)) {
        end_batch(b, NULL);
    } else {
        b->k->isr_in_flight++;
    }
    mem_free(parts);
}

void kzk_alter_isr(struct kzk *k, struct kcluster_change *change)
{
    if (!is_current(k, &change->topic, &change->mem)) {
        kzk_complete(k, change, KERR_UNKNOWN_TOPIC_OR_PARTITION, NULL, 0);
        return;
    }
    if (!k->isr_batch) {
        k->isr_batch = mem_zalloc(sizeof(*k->isr_batch));
        k->isr_batch->k = k;
    }
    k->isr_batch->writes[k->isr_batch->n++] = make_write(k, change);
    if (!k->isr_in_flight || k->isr_batch->n == WRITES_MAX) {
        submit(take_next(k));
    }
}
