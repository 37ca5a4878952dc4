// SPDX-License-Identifier: Apache-2.0
#include "sim/backup/state.h"

enum { FIRST_SESSION = 0x100, SESSION_TIMEOUT_MS = 30000, NO_NODE = -101 };

static const char *const paths[STATE_NODES] = {"/a", "/b", "/c", "/d", "/e", "/f", "/g", "/h"};
static struct acl acls[] = {{PERM_ALL, {SLICE_LIT("world"), SLICE_LIT("anyone")}},
                            {PERM_READ, {SLICE_LIT("world"), SLICE_LIT("anyone")}}};

static struct state *add(struct states *all, const struct state *before, int64_t zxid)
{
    struct state *s = arena_alloc(&all->arena, sizeof(*s));
    *s = before ? *before : (struct state){.origin = s};
    s->before = before;
    s->older = all->newest;
    s->zxid = zxid;
    all->newest = s;
    return s;
}

const struct state *state_begin(struct states *all)
{
    return add(all, NULL, 0);
}

const struct state *state_renumber(struct states *all, const struct state *s, int64_t zxid)
{
    return add(all, s, zxid);
}

// ---- transactions -------------------------------------------------------------------------------

static struct slice random_data(struct states *all, struct rng *rng)
{
    size_t n = 1 + (size_t)rng_below(rng, all->data_max);
    return slice_of(memset(arena_alloc(&all->arena, n), 'a' + (int)rng_below(rng, 26), n), n);
}

static struct txn_body change_node(struct states *all, struct state *s, struct rng *rng)
{
    size_t i = (size_t)rng_below(rng, STATE_NODES);
    struct state_node *n = &s->nodes[i];
    struct slice path = slice_str(paths[i]);
    if (!n->exists) {
        *n = (struct state_node){.exists = true, .data = random_data(all, rng)};
        n->czxid = n->mzxid = s->pzxid = s->zxid;
        n->ctime = n->mtime = s->time_ms;
        return (struct txn_body){OP_CREATE,
                                 .create = {path, n->data, {acls, 1}, false, ++s->creations}};
    }
    switch (rng_below(rng, 6)) {
    case 0:
        n->exists = false;
        s->pzxid = s->zxid;
        return (struct txn_body){OP_DELETE, .del = {path}};
    case 1:
        n->read_only = !n->read_only;
        return (struct txn_body){OP_SET_ACL,
                                 .set_acl = {path, {&acls[n->read_only], 1}, ++n->aversion}};
    default:
        n->data = random_data(all, rng);
        n->mzxid = s->zxid;
        n->mtime = s->time_ms;
        return (struct txn_body){OP_SET_DATA, .set_data = {path, n->data, ++n->version}};
    }
}

static struct txn_body change_session(struct state *s, size_t i)
{
    s->sessions[i] = !s->sessions[i];
    return s->sessions[i]
               ? (struct txn_body){OP_CREATE_SESSION, .create_session = {SESSION_TIMEOUT_MS}}
               : (struct txn_body){.type = OP_CLOSE_SESSION};
}

const struct state *state_next(struct states *all, const struct state *s, struct rng *rng,
                               int64_t zxid, int64_t time_ms, struct txn *txn)
{
    struct state *next = add(all, s, zxid);
    next->time_ms = time_ms;
    size_t session = (size_t)rng_below(rng, STATE_SESSIONS);
    uint64_t kind = rng_below(rng, 10);
    *txn = (struct txn){.body = kind == 0   ? (struct txn_body){OP_ERROR, .error = {NO_NODE}}
                                : kind == 1 ? change_session(next, session)
                                            : change_node(all, next, rng)};
    txn->hdr =
        (struct txn_header){FIRST_SESSION + (int64_t)session, 1, zxid, time_ms, txn->body.type};
    return next;
}

// ---- questions ----------------------------------------------------------------------------------

const struct state *state_at(const struct state *s, int64_t zxid)
{
    while (s && s->zxid != zxid) {
        s = s->before;
    }
    return s;
}

bool state_follows(const struct state *s, const struct state *earlier)
{
    return state_at(s, earlier->zxid) == earlier;
}

bool state_has_no_rival(const struct states *all, const struct state *s)
{
    const struct state *at = all->newest;
    while (at && at == s) {
        at = at->older;
        s = s->before;
    }
    return !at;
}

bool state_keeps_node(const struct state *s, const struct state *earlier)
{
    for (size_t i = 0; i < STATE_NODES; i++) {
        const struct state_node *now = &s->nodes[i], *then = &earlier->nodes[i];
        if (now->exists && then->exists && now->czxid == then->czxid && now->ctime == then->ctime) {
            return true;
        }
    }
    return false;
}

static bool node_matches(const struct state_node *n, const struct tree *t, uint32_t node)
{
    if (!node || !n->exists) {
        return !node && !n->exists;
    }
    struct node_stat st;
    tree_node_stat(t, node, &st);
    int32_t id = tree_node_acl(t, node);
    bool read_only = id != ACL_ID_OPEN && acl_table_list(tree_acls(t), id)->v[0].perms == PERM_READ;
    struct slice data = tree_node_data(t, node);
    return data.p && slice_eq(data, n->data) && read_only == n->read_only && st.czxid == n->czxid &&
           st.mzxid == n->mzxid && st.ctime == n->ctime && st.mtime == n->mtime &&
           st.version == n->version && st.aversion == n->aversion;
}

bool state_matches(const struct state *s, const struct tree *t)
{
    struct node_stat root;
    tree_node_stat(t, tree_find(t, SLICE_LIT("/")), &root);
    bool same = root.pzxid == s->pzxid;
    int32_t children = 1; // /zookeeper
    for (size_t i = 0; i < STATE_NODES; i++) {
        same = same && node_matches(&s->nodes[i], t, tree_find(t, slice_str(paths[i])));
        children += s->nodes[i].exists;
    }
    for (int i = 0; i < STATE_SESSIONS; i++) {
        int32_t timeout_ms;
        same = same && s->sessions[i] ==
                           session_get(tree_sessions_const(t), FIRST_SESSION + i, &timeout_ms);
    }
    return same && root.num_children == children;
}
