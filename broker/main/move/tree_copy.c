// SPDX-License-Identifier: Apache-2.0
#include "broker/main/move/tree_copy.h"

#include "broker/cluster/znodes/znodes.h"
#include "offline/snap_stream.h"
#include "tree/load.h"

// The source can elect leaders until the brokers have left it, and a server refuses a client that
// has seen a higher zxid.
enum { EPOCHS_SKIPPED = 1000 };

enum acl_id { OPEN = -1, READABLE = 1, SECRET = 2 };

// While requests are pending, only the client's thread uses it.
struct copying {
    struct tree_copy *order;
    struct tree *tree;
    struct buf id; // the data of /cluster/id
    size_t pending;
    struct reeve_gate *done;
    bool has_failed;
};

// ---- the tree

static enum acl_id acl_of(const struct copying *c, struct slice below_root)
{
    static const enum acl_id ids[] = {
        [KZNODE_OPEN] = OPEN, [KZNODE_READABLE] = READABLE, [KZNODE_SECRET] = SECRET};
    return c->order->owners_n ? ids[kznode_kind_of(below_root)->access] : OPEN;
}

static void load_acls(struct copying *c, struct arena *mem)
{
    size_t n = c->order->owners_n;
    struct acl *v = arena_alloc(mem, (n + 1) * sizeof(*v));
    for (size_t i = 0; i < n; i++) {
        const struct reeve_acl *owner = &c->order->owners[i];
        v[i] = (struct acl){PERM_ALL, {slice_str(owner->scheme), slice_str(owner->id)}};
    }
    v[n] = (struct acl){PERM_READ, {SLICE_LIT("world"), SLICE_LIT("anyone")}};
    if (n) {
        must(tree_load_acl(c->tree, READABLE, &(struct acl_vec){v, (int32_t)n + 1}) == ERR_OK);
        must(tree_load_acl(c->tree, SECRET, &(struct acl_vec){v, (int32_t)n}) == ERR_OK);
    }
}

static void load(struct copying *c, struct slice path, const struct data_node *node)
{
    if (tree_load_node(c->tree, path, node) && !c->has_failed) {
        log_error(c->order->log, "%.*s cannot be copied", SLICE_ARG(path));
        c->has_failed = true;
    }
}

static void load_new(struct copying *c, struct slice path, struct slice data, enum acl_id acl)
{
    load(c, path, &(struct data_node){.data = data, .acl = acl});
}

// The ancestors of the cluster's znodes. The controllers look for the cluster's id at the top, and
// their brokers for the root.
static void load_frame(struct copying *c)
{
    static const char *const standard[] = {"", "/zookeeper", "/zookeeper/quota"};
    const char *root = c->order->root;
    for (size_t i = 0; i < sizeof(standard) / sizeof(*standard); i++) {
        load_new(c, slice_str(standard[i]), SLICE_LIT(""), OPEN);
    }
    for (size_t n = 1; *root && n <= strlen(root); n++) {
        if (root[n] == '/' || !root[n]) {
            load_new(c, slice_of(root, n), SLICE_NULL, acl_of(c, SLICE_LIT("")));
        }
    }
    if (*root && c->order->is_for_controllers) {
        if (!kznode_below(root, KZ_CLUSTER) && strcmp(root, KZ_CLUSTER) != 0) {
            load_new(c, slice_str(KZ_CLUSTER), SLICE_NULL, OPEN);
        }
        load_new(c, slice_str(KZ_CLUSTER_ID), buf_slice(&c->id), OPEN);
        load_new(c, slice_str(KZ_ROOT), slice_str(root), OPEN);
    }
}

static void load_result(struct copying *c, const struct reeve_result *r, struct slice below_root)
{
    const struct reeve_stat *s = &r->stat;
    // Clients see the changes of the children, and a server stores their creations.
    struct data_node node = {.data = slice_of(r->data, r->data_len),
                             .acl = acl_of(c, below_root),
                             .czxid = s->czxid,
                             .mzxid = s->mzxid,
                             .pzxid = s->pzxid,
                             .ctime = s->ctime_ms,
                             .mtime = s->mtime_ms,
                             .version = s->version,
                             .cversion = (int32_t)(((int64_t)s->cversion + s->num_children) / 2),
                             .aversion = s->aversion,
                             .ephemeral_owner = s->ephemeral_owner};
    if (slice_eq_str(below_root, KZ_CLUSTER_ID)) {
        node.data = buf_slice(&c->id);
        node.mzxid = c->order->zxid;
        node.version++;
    }
    if (s->ephemeral_owner) {
        tree_load_session(c->tree, s->ephemeral_owner, c->order->session_ms);
    }
    load(c, slice_str(r->path), &node);
    c->order->nodes++;
}

// ---- the walk: a znode's children are asked for when it has been loaded

static void fail(struct copying *c, const char *path, enum reeve_error e)
{
    if (!c->has_failed) {
        log_error(c->order->log, "cannot read %s: %s", path, reeve_error_text(e));
    }
    c->has_failed = true;
}

static void ask(struct copying *c, enum reeve_op op, const char *path, reeve_done_fn *done)
{
    struct reeve_request q = reeve_request_of(op, path);
    enum reeve_error e = reeve_submit(c->order->zk, &q, done, c);
    if (e) {
        fail(c, path, e);
    } else {
        c->pending++;
    }
}

// A znode may be missing, or may have gone with its session.
static bool is_usable(struct copying *c, const struct reeve_result *r)
{
    if (r->error && r->error != REEVE_NO_NODE) {
        fail(c, r->path, r->error);
    }
    return !r->error && !c->has_failed;
}

static void end_request(struct copying *c)
{
    if (--c->pending == 0) {
        reeve_gate_open(c->done);
    }
}

static void on_data(void *copying, const struct reeve_result *r);

static void on_children(void *copying, const struct reeve_result *r)
{
    struct copying *c = copying;
    struct arena mem = {0};
    for (size_t i = 0; is_usable(c, r) && i < r->children_n; i++) {
        ask(c, REEVE_OP_GET, arena_fmt(&mem, "%s/%s", r->path, r->children[i]), on_data);
        arena_reset(&mem);
    }
    arena_fini(&mem);
    end_request(c);
}

static void on_data(void *copying, const struct reeve_result *r)
{
    struct copying *c = copying;
    struct slice below_root = slice_str(r->path + strlen(c->order->root));
    if (is_usable(c, r) && kznode_kind_of(below_root)->is_moved) {
        load_result(c, r, below_root);
        if (r->stat.num_children) {
            ask(c, REEVE_OP_CHILDREN, r->path, on_children);
        }
    }
    end_request(c);
}

static bool is_top(const struct kznode_kind *z)
{
    return z->is_moved && !strchr(z->path + 1, '/');
}

static void begin(void *copying)
{
    struct copying *c = copying;
    struct arena mem = {0};
    c->pending = 1;
    for (const struct kznode_kind *z = kznode_kinds; z->path; z++) {
        if (is_top(z)) {
            ask(c, REEVE_OP_GET, arena_fmt(&mem, "%s%s", c->order->root, z->path), on_data);
        }
    }
    if (c->order->other_top) {
        ask(c, REEVE_OP_GET, arena_fmt(&mem, "/%s", c->order->other_top), on_data);
    }
    arena_fini(&mem);
    end_request(c);
}

bool tree_copy_has_top(const char *root, const char *name)
{
    if (*root) {
        return slice_eq_str(slice_of(root + 1, strcspn(root + 1, "/")), name);
    }
    for (const struct kznode_kind *z = kznode_kinds; z->path; z++) {
        if (is_top(z) && strcmp(z->path + 1, name) == 0) {
            return true;
        }
    }
    return false;
}

enum err tree_copy_read(struct tree_copy *order, struct tree **tree)
{
    struct tree_config config = {.extended_types = false, .digest_enabled = true, .seed = 1};
    struct copying c = {.order = order, .tree = tree_new(&config, order->log)};
    struct arena mem = {0};
    struct reeve_session session;
    reeve_get_session(order->zk, &session);
    order->zxid = ((session.zxid >> 32) + EPOCHS_SKIPPED) << 32;
    kznode_put_cluster_id(&c.id, order->cluster_id);
    tree_load_begin(c.tree);
    load_acls(&c, &mem);
    load_frame(&c);
    enum reeve_error re = reeve_gate_new(order->zk, &c.done);
    re = re ? re : reeve_post(order->zk, begin, &c);
    re = re ? re : reeve_gate_wait(c.done);
    if (re) {
        fail(&c, "the metadata", re);
    }
    reeve_gate_free(&c.done);
    buf_fini(&c.id);
    arena_fini(&mem);
    enum err e = c.has_failed ? ERR_IO : tree_load_end(c.tree, order->zxid);
    if (e) {
        tree_free(&c.tree);
    }
    *tree = c.tree;
    return e;
}

enum err tree_copy_write(struct tree_copy *order, FILE *to)
{
    struct tree *tree;
    enum err e = tree_copy_read(order, &tree);
    if (!e) {
        e = snap_stream_write(tree, to);
        tree_free(&tree);
    }
    return e;
}
