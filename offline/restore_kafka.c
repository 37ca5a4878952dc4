// SPDX-License-Identifier: Apache-2.0
#include "offline/restore_kafka.h"

#include <inttypes.h>
#include <stdlib.h>

#include "tree/apply.h"

enum {
    EPOCHS_SKIPPED_MIN = 10000,
    AGE_MAX_S = 10 * 366 * 24 * 3600, // if a clock is wrong
    PRODUCER_IDS_PER_EPOCH = 1000000
};

struct editing {
    struct tree *tree;
    int64_t zxid;
    int64_t skipped;  // epochs
    const char *root; // of a cluster that has had a path in zookeeper.connect; else empty
    struct arena mem;
};

bool restore_kafka_has_cluster(const struct tree *t)
{
    return tree_find(t, SLICE_LIT("/cluster/id"));
}

bool restore_kafka_is_of_controllers(const struct tree *t)
{
    return tree_find(t, SLICE_LIT("/cluster/founding_id"));
}

// ---- the tree

static uint32_t find(struct editing *e, const char *path)
{
    return tree_find(e->tree, slice_str(arena_fmt(&e->mem, "%s%s", e->root, path)));
}

static uint32_t first_child(const struct editing *e, uint32_t node)
{
    return node ? tree_first_child(e->tree, node) : 0;
}

static uint32_t child(const struct editing *e, uint32_t node, const char *name)
{
    uint32_t c = first_child(e, node);
    while (c && !slice_eq_str(tree_node_name(e->tree, c), name)) {
        c = tree_next_sibling(e->tree, c);
    }
    return c;
}

static const char *text_of(struct editing *e, uint32_t node)
{
    struct slice data = node ? tree_node_data(e->tree, node) : SLICE_NULL;
    return data.n ? arena_fmt(&e->mem, "%.*s", SLICE_ARG(data)) : "";
}

static struct slice path_of(struct editing *e, uint32_t node)
{
    struct buf b = {0};
    tree_path(e->tree, node, &b);
    struct slice path = arena_copy(&e->mem, buf_slice(&b));
    buf_fini(&b);
    return path;
}

static void apply(struct editing *e, int64_t session, struct txn_body body)
{
    struct txn txn = {.hdr = {.client_id = session, .zxid = e->zxid, .type = body.type},
                      .body = body};
    struct apply_out out = {0};
    apply_txn(e->tree, &txn, &e->mem, &out);
}

static void set_text(struct editing *e, uint32_t node, const char *text)
{
    struct node_stat stat;
    tree_node_stat(e->tree, node, &stat);
    int32_t version = (int32_t)((uint32_t)stat.version + 1);
    apply(e, 0,
          (struct txn_body){.type = OP_SET_DATA,
                            .set_data = {path_of(e, node), slice_str(text), version}});
}

// ---- the changes

static void end_sessions(struct editing *e)
{
    int64_t id;
    int32_t timeout_ms;
    for (size_t at = 0; session_next(tree_sessions(e->tree), &at, &id, &timeout_ms); at = 0) {
        apply(e, id, (struct txn_body){.type = OP_CLOSE_SESSION, .close_session.paths.n = -1});
    }
}

// Adds to the number that follows `key` in the znode's JSON. False: there is none.
static bool raise_number(struct editing *e, uint32_t node, const char *key, int64_t by,
                         int64_t most)
{
    const char *text = text_of(e, node), *at = strstr(text, key);
    if (!at) {
        return false;
    }
    char *end;
    at += strlen(key);
    at += strspn(at, ": \"");
    int64_t number = strtoll(at, &end, 10);
    if (end != at && number < most - by) {
        set_text(e, node,
                 arena_fmt(&e->mem, "%.*s%" PRId64 "%s", (int)(at - text), text, number + by, end));
    }
    return true;
}

static void raise_leader_epochs(struct editing *e)
{
    const struct tree *t = e->tree;
    for (uint32_t topic = first_child(e, find(e, "/brokers/topics")); topic;
         topic = tree_next_sibling(t, topic)) {
        for (uint32_t p = first_child(e, child(e, topic, "partitions")); p;
             p = tree_next_sibling(t, p)) {
            raise_number(e, child(e, p, "state"), "\"leader_epoch\"", e->skipped,
                         INT32_MAX / 4 * 3);
        }
    }
}

static void skip_producer_ids(struct editing *e)
{
    uint32_t block = find(e, "/latest_producer_id_block");
    int64_t skipped = e->skipped * PRODUCER_IDS_PER_EPOCH;
    if (block && !raise_number(e, block, "\"block_end\"", skipped, INT64_MAX)) {
        set_text(
            e, block,
            arena_fmt(&e->mem,
                      "{\"version\":1,\"broker\":0,\"block_start\":\"0\",\"block_end\":\"%" PRId64
                      "\"}",
                      skipped));
    }
}

static void delete_children(struct editing *e, const char *path)
{
    for (uint32_t node = first_child(e, find(e, path)), next; node; node = next) {
        next = tree_next_sibling(e->tree, node);
        if (!first_child(e, node)) {
            apply(e, 0, (struct txn_body){.type = OP_DELETE, .del = {path_of(e, node)}});
        }
    }
}

static struct editing begin(struct tree *t)
{
    struct editing e = {.tree = t, .root = ""};
    e.root = text_of(&e, find(&e, "/cluster/root"));
    return e;
}

// The age counts from the last start of a broker, which is in the backup and follows each restore.
int64_t restore_kafka_epoch(struct tree *t, int64_t now_ms)
{
    struct editing e = begin(t);
    struct node_stat stat = {.mtime = now_ms};
    uint32_t brokers = find(&e, "/brokers/ids");
    if (brokers) {
        tree_node_stat(t, brokers, &stat);
    }
    arena_fini(&e.mem);
    int64_t age_s = now_ms / 1000 - stat.mtime / 1000;
    return (tree_zxid(t) >> 32) + EPOCHS_SKIPPED_MIN +
           (age_s < 0           ? 0
            : age_s < AGE_MAX_S ? age_s
                                : AGE_MAX_S);
}

void restore_kafka_prepare(struct tree *t, int64_t zxid)
{
    struct editing e = begin(t);
    e.zxid = zxid;
    e.skipped = (zxid >> 32) - (tree_zxid(t) >> 32);
    end_sessions(&e);
    uint32_t generations = find(&e, "/admin/reeve_generations");
    if (generations) {
        int64_t era = strtoll(text_of(&e, generations), NULL, 10);
        era = era > 0 && era < INT32_MAX ? era : 0;
        set_text(&e, generations, arena_fmt(&e.mem, "%" PRId64, era + e.skipped));
    }
    raise_leader_epochs(&e);
    skip_producer_ids(&e);
    delete_children(&e, "/admin/delete_topics");
    delete_children(&e, "/admin/reeve_removals"); // a replica may have moved back since the backup
    arena_fini(&e.mem);
}
