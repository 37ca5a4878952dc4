// SPDX-License-Identifier: Apache-2.0
//
// Adds partitions to a topic, and replaces its settings. The cache of a broker that has stood still
// is out of date, and another topic may have taken the name and the same versions. So a change
// reads the topic's znode first. Our controller raises the version of KZ_DELETIONS with each
// deletion, so that version is read before the topic, and checked with the write.
#include "broker/cluster/zk/source_internal.h"
#include "broker/cluster/znodes/znodes.h"
#include "broker/wire/api.h"

// Later tries rely on the read alone, as Kafka does. Otherwise a stream of deletions of other
// topics would starve the change.
enum { CHECKED_TRIES = 3 };

struct rewrite { // in the memory of its change
    struct kzk *k;
    struct kcluster_change *change;
    struct reeve_request parts[2]; // the check, if there is one, and the write
    size_t parts_n;
    int64_t tries;
};

static void begin(struct rewrite *x);

static const char *path_below(const struct rewrite *x, const char *parent)
{
    return kzk_path(x->k, &x->change->mem, "%s/%.*s", parent, SLICE_ARG(x->change->topic.name));
}

static void submit(struct rewrite *x, struct reeve_request q, reeve_done_fn *done)
{
    if (x->k->left || reeve_submit(x->k->zk, &q, done, x)) {
        kzk_finish_change(x->change, NULL);
    }
}

static void on_written(void *rewrite, const struct reeve_result *r)
{
    struct rewrite *x = rewrite;
    const struct reeve_result *write = r->parts_n ? &r->parts[r->parts_n - 1] : r;
    if (r->error != REEVE_BAD_VERSION && r->error != REEVE_NODE_EXISTS &&
        r->error != REEVE_NO_NODE) {
        kzk_finish_change(x->change, r->error ? r : write);
    } else if (x->change->type == KCLUSTER_CONFIGURE && write->error == r->error) {
        kzk_complete(x->k, x->change, KERR_INVALID_UPDATE_VERSION, NULL, 0);
    } else {
        begin(x);
    }
}

// Creates the znode if the version is negative. Frees `text`.
static void store(struct rewrite *x, const char *path, struct buf *text, int32_t version)
{
    x->parts[x->parts_n++] = version < 0
                                 ? kzk_create(x->k, path, text->p, text->n, REEVE_PERSISTENT)
                                 : reeve_request_set(path, text->p, text->n, version);
    submit(x, kzk_multi(x->parts, x->parts_n), on_written);
    buf_fini(text);
}

// Existing partitions keep their replicas, whatever the change has for them.
static void grow(struct rewrite *x, const struct reeve_result *topic)
{
    struct kcluster_change *c = x->change;
    struct kcluster_topic old = {0}, all = c->topic;
    struct arena a = {0};
    (void)kznode_get_topic(slice_of(topic->data, topic->data_len), &a, &old);
    // The request was validated against older metadata. A topic must never lose partitions.
    if (old.partitions_n >= all.partitions_n || memcmp(old.id, all.id, sizeof(old.id)) != 0) {
        kzk_complete(x->k, c, KERR_INVALID_PARTITIONS, "the topic has changed meanwhile", 0);
    } else {
        struct kcluster_partition *p = arena_alloc(&a, (size_t)all.partitions_n * sizeof(*p));
        for (int32_t i = 0; i < all.partitions_n; i++) {
            p[i] = i < old.partitions_n ? old.partitions[i] : all.partitions[i];
        }
        all.partitions = p;
        struct buf text = {0};
        kznode_put_topic(&text, &all);
        store(x, path_below(x, KZ_TOPICS), &text, topic->stat.version);
    }
    arena_fini(&a);
}

static void on_topic(void *rewrite, const struct reeve_result *r)
{
    struct rewrite *x = rewrite;
    struct kcluster_change *c = x->change;
    if (r->error) {
        kzk_finish_change(c, r);
    } else if (c->type == KCLUSTER_GROW) {
        grow(x, r);
    } else if (r->stat.czxid != c->topic.created) {
        kzk_complete(x->k, c, KERR_UNKNOWN_TOPIC_OR_PARTITION, "the topic was deleted meanwhile",
                     0);
    } else {
        struct buf text = {0};
        kznode_put_settings(&text, &c->topic);
        store(x, path_below(x, KZ_TOPIC_CONFIGS), &text, c->topic.settings_version - 1);
    }
}

static void on_deletions(void *rewrite, const struct reeve_result *r)
{
    struct rewrite *x = rewrite;
    if (r->error && r->error != REEVE_NO_NODE) {
        kzk_finish_change(x->change, r);
        return;
    }
    const char *path = kzk_path(x->k, &x->change->mem, KZ_DELETIONS);
    x->parts[0] = kzk_versioned(REEVE_OP_CHECK, path, r->stat.version);
    x->parts_n = !r->error && x->tries++ < CHECKED_TRIES;
    submit(x, reeve_request_of(REEVE_OP_GET, path_below(x, KZ_TOPICS)), on_topic);
}

static void begin(struct rewrite *x)
{
    const char *path = kzk_path(x->k, &x->change->mem, KZ_DELETIONS);
    submit(x, reeve_request_of(REEVE_OP_GET, path), on_deletions);
}

void kzk_rewrite_topic(struct kzk *k, struct kcluster_change *c)
{
    struct rewrite *x = arena_alloc(&c->mem, sizeof(*x));
    *x = (struct rewrite){.k = k, .change = c};
    begin(x);
}
