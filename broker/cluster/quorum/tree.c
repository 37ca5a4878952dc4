// SPDX-License-Identifier: Apache-2.0
//
// The first leader writes the cluster's id, the users and features of the format and a random
// founding id, in one transaction. No broker gets a session before that. The founding id tells
// apart clusters that were formatted with the same id, so that no broker takes an empty one for its
// own.
//
// The leader also makes voters of the controllers that ask for it, once they have caught up.
#include <stdio.h>

#include "base/rng.h"
#include "broker/cluster/quorum/parts.h"
#include "broker/cluster/takeover/origin.h"
#include "broker/cluster/znodes/znodes.h"
#include "tree/size.h"
#include "tree/tree.h"
#include "wire/jute.h"
#include "wire/ops.h"

enum { PROPOSE_AGAIN_MS = 200 };

static void put_create_request(struct buf *to, const char *path, struct slice data)
{
    struct acl open = {PERM_ALL, {SLICE_LIT("world"), SLICE_LIT("anyone")}};
    jute_put_record(to, &record_create_request,
                    &(struct create_request){slice_str(path), data, {&open, 1}, 0});
}

struct slice ktree_data(const struct kquorum *q, const char *path)
{
    const struct tree *t = node_tree(q->member.node);
    uint32_t node = tree_find(t, slice_str(path));
    struct slice data = node ? tree_node_data(t, node) : SLICE_NULL;
    return node && !data.p ? SLICE_LIT("") : data;
}

const char *ktree_root(const struct kquorum *q, struct arena *mem)
{
    struct slice root = ktree_data(q, KZ_ROOT);
    return root.n ? arena_fmt(mem, "%.*s", SLICE_ARG(root)) : "";
}

bool ktree_has_metadata(const struct kquorum *q)
{
    return q->member.node && ktree_data(q, KZ_CLUSTER_ID).p;
}

struct kfeatures ktree_features(const struct kquorum *q)
{
    struct kfeatures f = {0};
    struct arena mem = {0};
    if (q->member.node) {
        const char *path = arena_fmt(&mem, "%s%s", ktree_root(q, &mem), KZ_FEATURES);
        (void)kznode_get_features(ktree_data(q, path), &f);
    }
    arena_fini(&mem);
    return f;
}

void ktree_write(struct kquorum *q, const char *path, struct slice data)
{
    struct buf body = {0};
    bool exists = ktree_data(q, path).p != NULL;
    if (exists) {
        jute_put_record(&body, &record_set_data_request,
                        &(struct set_data_request){slice_str(path), data, -1});
    } else {
        put_create_request(&body, path, data);
    }
    node_submit(q->member.node, exists ? OP_SET_DATA : OP_CREATE, buf_slice(&body));
    buf_fini(&body);
}

void ktree_probe(struct kquorum *q)
{
    ktree_write(q, KZ_FOUNDING_ID, ktree_data(q, KZ_FOUNDING_ID));
}

// ---- the first transaction

static void put_create(const struct kquorum *q, struct buf *multi, const char *path,
                       struct slice data)
{
    if (!ktree_data(q, path).p) {
        jute_put_record(multi, &record_multi_header, &(struct multi_header){OP_CREATE, false, -1});
        put_create_request(multi, path, data);
    }
}

// A user has one znode for all mechanisms.
static void put_user(const struct kquorum *q, struct buf *multi, size_t first, struct arena *mem)
{
    const struct kformat *f = q->format;
    struct kcluster_setting *settings = arena_alloc(mem, f->users_n * sizeof(*settings));
    struct kcluster_topic entity = {.settings = settings};
    for (size_t i = 0; i < f->users_n; i++) {
        if (strcmp(f->users[i].name, f->users[first].name) != 0) {
            continue;
        }
        if (i < first) {
            return;
        }
        settings[entity.settings_n++] = (struct kcluster_setting){
            slice_str(f->users[i].mechanism), slice_str(f->users[i].credential)};
    }
    struct buf json = {0};
    struct slice name = kentity_encode(slice_str(f->users[first].name), mem);
    kznode_put_settings(&json, &entity);
    put_create(q, multi, arena_fmt(mem, "%s/%.*s", KZ_USERS, SLICE_ARG(name)), buf_slice(&json));
    buf_fini(&json);
}

// The first broker gives them a proper epoch.
static void put_features(const struct kquorum *q, struct buf *multi)
{
    struct kfeatures f = q->format->features;
    struct buf json = {0};
    kfeatures_limit(&f, &kfeatures_supported);
    kznode_put_features(&json, &f);
    put_create(q, multi, KZ_ADMIN, SLICE_NULL);
    put_create(q, multi, KZ_FEATURES, buf_slice(&json));
    buf_fini(&json);
}

static const char *random_id(struct rng *rng, struct arena *mem)
{
    uint64_t random[2] = {rng_next(rng), rng_next(rng)};
    uint8_t id[16];
    char *text = arena_alloc(mem, KID_TEXT + 1);
    memcpy(id, random, sizeof(id));
    id[0] &= 0x7f; // or the text could begin with '-', which tools take for an option
    kid_fmt(id, text);
    return text;
}

// Some voters may have been formatted, and others not. NULL: one that may have an id has not
// answered since this node has started.
static const char *choose_cluster_id(const struct kquorum *q, struct rng *rng, struct arena *mem)
{
    const char *id = q->cluster_id;
    size_t answers = 1;
    for (const struct knode *n = q->nodes.v; n < q->nodes.v + q->nodes.n && !*id; n++) {
        if (n->report.id != q->id && kvoters_have(&q->member.voters, n->report.id)) {
            answers += n->report.standing != KSTANDING_UNKNOWN;
            id = n->cluster_id;
        }
    }
    return *id ? id : answers == q->member.voters.n ? random_id(rng, mem) : NULL;
}

// Data from a restore or from another service lack at most the founding id.
static void seed(struct kquorum *q)
{
    struct rng rng = {.state = q->env->salt};
    struct arena mem = {0};
    struct buf multi = {0}, json = {0};
    const char *known = q->nodes.founding_id;
    if (!ktree_data(q, KZ_CLUSTER_ID).p) {
        if (*known) { // with that id, brokers would take the empty tree for their cluster's
            log_some(&q->log, LOG_ERROR, LOG_ONE, 0,
                     "the voters have no metadata, but know of an earlier cluster; see \"When "
                     "controllers have lost their data\" in the manual");
            return;
        }
        const char *id = choose_cluster_id(q, &rng, &mem);
        if (!id) {
            return;
        }
        kznode_put_cluster_id(&json, id);
        put_create(q, &multi, KZ_CLUSTER, SLICE_NULL);
        put_create(q, &multi, KZ_CLUSTER_ID, buf_slice(&json));
        put_create(q, &multi, KZ_CONFIG, SLICE_NULL);
        put_create(q, &multi, KZ_USERS, SLICE_NULL);
        for (size_t i = 0; i < q->format->users_n; i++) {
            put_user(q, &multi, i, &mem);
        }
        if (q->format->features.epoch) {
            put_features(q, &multi);
        }
    }
    put_create(q, &multi, KZ_FOUNDING_ID, slice_str(*known ? known : random_id(&rng, &mem)));
    if (ktree_data(q, KZ_KRAFT_VOTERS).p) { // or a copy of the tree would wait for them again
        jute_put_record(&multi, &record_multi_header, &(struct multi_header){OP_DELETE, false, -1});
        jute_put_record(&multi, &record_delete_request,
                        &(struct delete_request){slice_str(KZ_KRAFT_VOTERS), -1});
    }
    jute_put_record(&multi, &record_multi_header, &(struct multi_header){-1, true, -1});
    node_submit(q->member.node, OP_MULTI, buf_slice(&multi));
    buf_fini(&multi);
    buf_fini(&json);
    arena_fini(&mem);
}

static void read_ids(struct kquorum *q)
{
    struct arena mem = {0};
    struct slice id = kznode_get_cluster_id(ktree_data(q, KZ_CLUSTER_ID), &mem);
    if (*q->cluster_id && id.n && !slice_eq_str(id, q->cluster_id)) {
        log_error(&q->log, "%s has the metadata of cluster %.*s, but the directories belong to %s",
                  q->set->quorum_dir, SLICE_ARG(id), q->cluster_id);
        q->has_failed = true;
    } else if (ktree_data(q, KZ_FOUNDING_ID).p) {
        snprintf(q->cluster_id, sizeof(q->cluster_id), "%.*s", SLICE_ARG(id));
        knodes_set_founding_id(&q->nodes, ktree_data(q, KZ_FOUNDING_ID));
        q->is_seeded = q->is_found = true;
    }
    arena_fini(&mem);
}

// Only the tree counts. The founding id in q->nodes may be one that another node has told.
bool ktree_lacks_history(const struct kquorum *q, struct slice founding_id)
{
    if (!founding_id.n) {
        return false;
    }
    if (tree_is_vacated(node_tree(q->member.node)) || !ktree_data(q, KZ_CLUSTER_ID).p) {
        return true;
    }
    struct slice own = ktree_data(q, KZ_FOUNDING_ID);
    return own.p && !slice_eq(own, founding_id);
}

// ---- voters

enum zkerr ktree_change_voters(struct kquorum *q, const struct kvoters *to)
{
    struct buf lines = {0};
    kvoters_fmt(to, &lines);
    enum zkerr e = node_reconfigure(q->member.node, buf_slice(&lines));
    buf_fini(&lines);
    return e;
}

// One at a time: after a crash, the old voters cannot elect a leader if they need the votes of
// several new ones whose logs are longer.
static void add_voters(struct kquorum *q)
{
    struct kvoters voters = q->member.voters;
    for (size_t i = 0; i < node_learners(q->member.node); i++) {
        struct node_learner learner = node_learner(q->member.node, i);
        struct knode *n = knodes_find(&q->nodes, (int32_t)learner.sid);
        if (n && learner.is_live && n->wants_vote) {
            n->wants_vote = !kvoters_have(&voters, n->report.id); // or a removal would not last
            if (voters.n == q->member.voters.n) {
                kvoters_add(&voters, n->report.id);
            }
        }
    }
    if (voters.n > q->member.voters.n) {
        (void)ktree_change_voters(q, &voters); // the next turn tries again
    }
}

void ktree_run(struct kquorum *q)
{
    if (!q->is_seeded && !q->has_failed) {
        read_ids(q);
    }
    q->awaits_voters = !q->is_seeded && !q->has_failed && ktaking_awaits_voters(q);
    if (q->is_seeded) {
        kgenerations_run(q);
    }
    if (q->member.view.leading && q->is_seeded) {
        kprogress_update(q);
        ktree_store_files(q);
    }
    if (!q->member.view.leading || q->has_failed || q->env->now.ns < q->propose_at.ns) {
        return;
    }
    if (!q->is_seeded && !q->awaits_voters) {
        seed(q);
        q->propose_at = mono_add_ms(q->env->now, PROPOSE_AGAIN_MS);
    } else {
        add_voters(q);
    }
}
