// SPDX-License-Identifier: Apache-2.0
//
// Fences a controller that has had a successor (docs/decisions/0055).
//
//   the member serves -> its file has the next generation -> Hello tells it -> the leader stores it
//
// So a directory is replaced only when another one has fetched the metadata from a working quorum.
// Each controller refuses a node whose generation its own tree shows to be outdated.
#include <inttypes.h>
#include <stdio.h>

#include "base/slice_text.h"
#include "broker/base/generation.h"
#include "broker/cluster/quorum/parts.h"
#include "broker/cluster/znodes/layout.h"
#include "broker/storage/files/file.h"
#include "broker/storage/files/names.h"
#include "disk/names.h"

#define GENERATION_FILE "generation"

enum { PROPOSE_AGAIN_MS = 200, TELL_AGAIN_MS = 2000, PATH_BYTES = 64 };

static int64_t number_of(struct slice text)
{
    return slice_number_or(slice_trim(text), INT64_MAX / 2, 0);
}

static const char *path_of(int32_t id, char path[PATH_BYTES])
{
    snprintf(path, PATH_BYTES, "%s%d", KZ_CONTROLLER_GENERATION, id);
    return path;
}

static int64_t stored_for(const struct kquorum *q, int32_t id)
{
    char path[PATH_BYTES];
    return q->member.node ? number_of(ktree_data(q, path_of(id, path))) : 0;
}

// ---- the file

// A node has one order for both roles. Its broker removes it, if it has one.
static const char *order_dir(const struct ksettings *s, size_t i)
{
    return s->is_broker ? s->dirs[i] : s->metadata_dir;
}

static enum err find_file(const struct kquorum *q, const char *name, bool *exists)
{
    enum err e = ERR_OK;
    for (size_t i = 0; i < (q->set->is_broker ? q->set->dirs_n : 1) && !e && !*exists; i++) {
        e = disk_file_exists(q->env, order_dir(q->set, i), name, exists);
    }
    return e == ERR_NOTFOUND ? ERR_OK : e;
}

// The node's broker may have met the successor before its controller has.
static enum err heed_broker(const struct kquorum *q, int64_t *found)
{
    char name[PATH_BYTES];
    bool is_ousted = false;
    snprintf(name, sizeof(name), PLOG_GENERATION_PREFIX "%d", KGENERATION_OUSTED);
    enum err e = find_file(q, name, &is_ousted);
    *found = is_ousted ? KGENERATION_OUSTED : *found;
    return e;
}

static enum err remove_file(struct env *env, const char *dir, const char *name)
{
    enum err e = plog_small_remove(env, dir, name);
    return e ? e : env->ops->sync_dir(env, dir);
}

enum err kgenerations_read(struct kquorum *q)
{
    const char *dir = q->set->quorum_dir;
    struct buf text = {0};
    bool has_order = false;
    enum err e = plog_small_load(q->env, dir, GENERATION_FILE, &text);
    int64_t found = e ? 0 : number_of(buf_slice(&text));
    buf_fini(&text);
    e = e && e != ERR_NOTFOUND ? e : find_file(q, KGENERATION_ACCEPT_FILE, &has_order);
    if (!e && found) {
        e = heed_broker(q, &found);
    }
    if (!e && found && (has_order || !q->files.has_membership || q->files.data_zxid < 0)) {
        found = 0;
        e = remove_file(q->env, dir, GENERATION_FILE);
    }
    if (!e && has_order && !q->set->is_broker) {
        e = remove_file(q->env, q->set->metadata_dir, KGENERATION_ACCEPT_FILE);
    }
    if (e) {
        log_error(&q->log, "%s/" GENERATION_FILE ": %s", dir, err_text(e));
    }
    q->generations.own = found;
    return e;
}

enum err kgenerations_write(struct env *env, const char *dir, int64_t generation)
{
    struct buf text = {0};
    buf_fmt(&text, "%" PRId64 "\n", generation);
    enum err e = plog_small_replace(env, dir, GENERATION_FILE, buf_slice(&text));
    buf_fini(&text);
    return e;
}

void kgenerations_fini(struct kquorum *q)
{
    if (q->generations.is_ousted) {
        (void)!kgenerations_write(q->env, q->set->quorum_dir, KGENERATION_OUSTED);
    }
}

// ---- verdicts

// A process that has not taken its generation yet may run on an old copy, which is allowed.
static bool is_replaced(int64_t generation, bool has_advanced, int64_t stored)
{
    return has_advanced ? generation < stored
                        : kgeneration_judge(generation, stored) == KGENERATION_REPLACED;
}

int64_t kgenerations_find_successor(const struct kquorum *q, const struct hello_status *s)
{
    if (!s->generation || !s->founding_id.n ||
        !slice_eq_str(s->founding_id, q->nodes.founding_id)) {
        return 0;
    }
    int64_t stored = stored_for(q, s->node_id);
    return is_replaced(s->generation, s->has_advanced, stored) ? stored : 0;
}

const char *kgenerations_explain(const struct hello_status *s, struct arena *mem)
{
    return arena_fmt(
        mem, "node %d has been replaced; see \"When the old machine returns\" in the manual",
        s->node_id);
}

static bool follows(const struct kquorum *q, int32_t id)
{
    bool does = false;
    for (size_t i = 0; q->member.view.leading && i < node_learners(q->member.node); i++) {
        struct node_learner l = node_learner(q->member.node, i);
        does |= l.is_live && l.sid == id;
    }
    return does;
}

bool kgenerations_is_taken(const struct kquorum *q, const struct hello_status *s)
{
    return !s->has_advanced && follows(q, s->node_id) && stored_for(q, s->node_id);
}

void kgenerations_on_stored(struct kquorum *q, int64_t stored)
{
    struct kgenerations *g = &q->generations;
    if (q->has_failed || !is_replaced(g->own, g->has_advanced, stored)) {
        return;
    }
    log_error(&q->log,
              "node %d has been replaced: another controller has run with its id since this one. "
              "Nothing was deleted. To use this node's data all the same, stop the other one and "
              "run `touch %s/" KGENERATION_ACCEPT_FILE
              "`; see \"When the old machine returns\" in the manual",
              q->id, order_dir(q->set, 0));
    g->is_ousted = g->has_advanced;
    q->has_failed = true;
}

// ---- the way into the metadata

void kgenerations_on_hello(struct kquorum *q, const struct hello_status *s)
{
    struct knode *n = knodes_find(&q->nodes, s->node_id);
    if (n) {
        n->generation = s->has_advanced && s->generation < INT64_MAX / 2 ? s->generation : 0;
    }
}

// What a node has told that does not follow may be from a process that has a successor.
static void store(struct kquorum *q)
{
    struct kgenerations *g = &q->generations;
    knodes_get(&q->nodes, q->id)->generation = g->has_advanced ? g->own : 0;
    for (const struct knode *n = q->nodes.v; n < q->nodes.v + q->nodes.n; n++) {
        int32_t id = n->report.id;
        if (n->generation && n->generation > stored_for(q, id) && (id == q->id || follows(q, id))) {
            char path[PATH_BYTES], text[24];
            snprintf(text, sizeof(text), "%" PRId64, n->generation);
            ktree_write(q, path_of(id, path), slice_str(text));
            kloop_after(&q->loop, &g->pause, PROPOSE_AGAIN_MS);
        }
    }
}

static void on_told(struct kqcall *c, enum kqcall_result result, uint32_t conn,
                    const struct hello_status *status)
{
    (void)c, (void)result, (void)conn, (void)status; // only the tree shows the result
}

static void tell_leader(struct kquorum *q)
{
    const struct knode *leader = knodes_find(&q->nodes, (int32_t)q->member.view.leader);
    if (leader) {
        kqcall_begin(q, knode_target(leader), leader->report.id, KCHANNEL_NONE, TELL_AGAIN_MS)
            ->done = on_told;
        kloop_after(&q->loop, &q->generations.pause, TELL_AGAIN_MS);
    }
}

void kgenerations_run(struct kquorum *q)
{
    struct kgenerations *g = &q->generations;
    int64_t stored = stored_for(q, q->id);
    kgenerations_on_stored(q, stored);
    if (q->has_failed || g->pause.place) {
        return;
    }
    // No random step: that of an earlier process could still be on its way, and must not be higher.
    if (!g->next) {
        uint32_t place = kgeneration_place(g->machine, &q->set->quorum_dir, 1);
        g->next = kgeneration_next(g->own, stored, place, 0);
    }
    if (q->member.view.leading) {
        store(q);
    } else if (g->has_advanced && g->own > stored) {
        tell_leader(q);
    }
}
