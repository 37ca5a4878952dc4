// SPDX-License-Identifier: Apache-2.0
#include "node/node_restore.h"

#include <inttypes.h>

#include "base/hash.h"
#include "disk/snapfile.h"
#include "limits.h"
#include "node/node_parts.h"
#include "wire/ops.h"
#include "zab/epoch.h"

// The counter of the zxid that a leader gives to the restored state: above all its proposals.
#define RESTORED_COUNTER 0xfffffff0

// ---- the end ------------------------------------------------------------------------------------

static void serve_again(struct node *n)
{
    n->role.serving = true;
    serve_hold_writes(n->clients.serve, n->writes_held);
    if (n->clients.mode == SERVE_OFF) {
        clients_set_mode(&n->clients, SERVE_FULL);
    }
}

static void finish(struct node *n, int64_t zxid, const char *error)
{
    struct restore *r = &n->restore;
    struct admin_reply reply = {0};
    r->state = RESTORE_NONE;
    buf_clear(&r->head);
    buf_clear(&r->seal);
    r->ended = false;
    admin_fmt_restore(zxid, error, &reply);
    if (!r->gone) {
        node_admin_answer(n, r->conn, &reply);
    }
    admin_reply_fini(&reply);
}

static void fail(struct node *n, const char *why)
{
    log_warn(&n->env->log,
             "the snapshot that a client of the admin server sends is not restored: %s", why);
    disk_snap_receive_abandon(n->storage.disk);
    finish(n, -1, n->member ? why : NULL);
}

static void succeed(struct node *n)
{
    log_info(&n->env->log,
             "restored the state that a client of the admin server has sent: %zu nodes",
             tree_node_count(n->storage.tree));
    finish(n, n->restore.zxid, NULL);
}

void node_restore_on_closed(struct node *n, uint32_t conn)
{
    n->restore.gone |= n->restore.conn == conn;
}

// ---- receiving ----------------------------------------------------------------------------------

// Apache's server keeps its old log beside a snapshot that it receives. As a later leader it could
// send that log to a voter that was away, which would then miss the restore (ZOOKEEPER-2846).
const char *node_restore_obstacle(const struct node *n)
{
    if (!n->member) {
        return NULL;
    }
    if (!role_leads(&n->role)) {
        return "this server does not lead: send the snapshot to the leader, which restores all "
               "members";
    }
    if (node_live_followers(n) + 1 < n->membership.committed->voters_n) {
        return "a voter is not synchronised: start it, or stop all members and use reeve restore";
    }
    return NULL;
}

bool node_restore_begin(struct node *n, uint32_t conn)
{
    struct restore *r = &n->restore;
    if (r->state != RESTORE_NONE) {
        return false;
    }
    r->state = RESTORE_RECEIVING;
    r->conn = conn;
    r->gone = false;
    r->adler = HASH_ADLER_INIT;
    r->zxid = n->member ? zxid_of_epoch(role_epoch(&n->role)) + RESTORED_COUNTER
                        : zxid_of_epoch(zxid_epoch(tree_zxid(n->storage.tree)) + 1);
    disk_snap_receive_begin(n->storage.disk, r->zxid);
    return true;
}

// Only the leader of its epoch may use a zxid, and only once.
static bool owns_zxid(const struct node *n)
{
    const struct role *role = &n->role;
    return role->leader && !role->over && role_epoch(role) == zxid_epoch(n->restore.zxid) &&
           leader_next_zxid(role->leader) <= n->restore.zxid;
}

static void stop_serving(struct node *n)
{
    n->role.serving = false;
    clients_set_mode(&n->clients, SERVE_OFF);
}

static void drain(struct node *n)
{
    n->restore.state = RESTORE_DRAINING;
    if (n->member) {
        stop_serving(n); // this also ignores the requests that learners forward
        disk_allow_snapshots(n->storage.disk, false);
    } else {
        serve_hold_writes(n->clients.serve, true);
    }
}

// Takes up to `want` bytes in total into *b. False: there are fewer so far.
static bool collect(struct buf *b, size_t want, struct slice *bytes)
{
    size_t n = want - b->n < bytes->n ? want - b->n : bytes->n;
    buf_put(b, bytes->p, n);
    *bytes = slice_skip(*bytes, n);
    return b->n == want;
}

// Returns what is wrong with the file, or NULL.
static const char *put(struct node *n, struct slice bytes)
{
    struct restore *r = &n->restore;
    size_t used = 0;
    if (r->head.n < SNAPFILE_HEADER_LEN) {
        if (!collect(&r->head, SNAPFILE_HEADER_LEN, &bytes)) {
            return NULL;
        }
        if (memcmp(r->head.p, "ZKSN", 4) != 0) {
            return "it is not an uncompressed snapshot";
        }
        r->adler = hash_adler32(r->adler, buf_slice(&r->head));
    }
    if (!r->ended) {
        enum disk_snap_receive e = disk_snap_receive_put(n->storage.disk, bytes, &used);
        if (e == DISK_SNAP_RECEIVE_BAD) {
            return "its content is malformed, or the disk has no space for it";
        }
        r->ended = e == DISK_SNAP_RECEIVE_DONE;
        r->adler = hash_adler32(r->adler, slice_head(bytes, used));
        bytes = slice_skip(bytes, used);
    }
    (void)collect(&r->seal, SNAPFILE_SEAL_LEN, &bytes);
    return NULL;
}

static bool is_sealed(const struct restore *r)
{
    struct buf want = {0};
    snapfile_put_seal(&want, r->adler);
    bool same = slice_eq(buf_slice(&want), buf_slice(&r->seal));
    buf_fini(&want);
    return same;
}

static void receive(struct node *n)
{
    struct restore *r = &n->restore;
    struct buf part = {0};
    enum http_body got = HTTP_BODY_PART;
    const char *why = NULL;
    while (got == HTTP_BODY_PART && !why &&
           disk_snap_receive_backlog(n->storage.disk) < LIMIT_SNAP_RECEIVE_BACKLOG) {
        got = r->gone ? HTTP_BODY_BAD : http_take_body(n->admin.http, r->conn, &part);
        why = got == HTTP_BODY_BAD ? "the client has disconnected" : put(n, buf_slice(&part));
        buf_clear(&part);
    }
    buf_fini(&part);
    if (!why && got == HTTP_BODY_END) {
        why = r->ended && is_sealed(r) ? node_restore_obstacle(n)
                                       : "it is incomplete, or its checksum is wrong";
    }
    if (why) {
        fail(n, why);
    } else if (got == HTTP_BODY_END) {
        drain(n);
    }
}

// ---- the change ---------------------------------------------------------------------------------

// The latest epoch in which a node has changed. Numbers that would use up the epochs are ignored.
static int64_t latest_epoch(const struct tree *t)
{
    int64_t latest = 0;
    uint32_t root = tree_find(t, SLICE_LIT("/"));
    for (uint32_t node = root, next; node; node = next) {
        struct node_stat stat;
        tree_node_stat(t, node, &stat);
        int64_t zxid = stat.mzxid > stat.pzxid ? stat.mzxid : stat.pzxid;
        if (zxid > zxid_of_epoch(latest) && zxid < zxid_of_epoch(EPOCH_FAR)) {
            latest = zxid_epoch(zxid);
        }
        next = tree_first_child(t, node);
        for (; !next && node != root; node = tree_parent(t, node)) {
            next = tree_next_sibling(t, node);
        }
    }
    return latest;
}

static void install(struct node *n)
{
    if (leader_in_flight(n->role.leader) > 0 || !disk_settled(n->storage.disk)) {
        return;
    }
    n->restore.state = RESTORE_INSTALLING;
    if (!n->member) {
        stop_serving(n);
    }
    storage_install(&n->storage);
}

void node_restore_continue(struct node *n)
{
    struct restore *r = &n->restore;
    bool undecided = r->state == RESTORE_RECEIVING || r->state == RESTORE_DRAINING;
    if (undecided && n->member && !owns_zxid(n)) {
        fail(n, "the epoch of this leader has ended");
    }
    if (r->state == RESTORE_RECEIVING) {
        receive(n);
    }
    if (r->state == RESTORE_DRAINING) {
        install(n);
    }
    if (r->state == RESTORE_ELECTING && n->role.serving) {
        succeed(n);
    }
    if (r->state == RESTORE_LOGGING &&
        (tree_zxid(n->storage.tree) > r->zxid || n->storage.log_full)) {
        r->zxid = tree_zxid(n->storage.tree);
        succeed(n);
    }
}

// A standalone server has no file for its epoch. So if it skips epochs, it logs a failed write,
// which changes nothing but the zxid.
static void restart_alone(struct node *n)
{
    struct restore *r = &n->restore;
    int64_t ahead = zxid_of_epoch(r->epoch + 1);
    role_restart_alone(&n->role, ahead > r->zxid ? ahead : r->zxid);
    serve_hold_writes(n->clients.serve, n->writes_held);
    node_step_role(n, &(struct role_event){.type = ROLE_IN_START});
    if (ahead > r->zxid) {
        r->state = RESTORE_LOGGING;
        work_put(&n->work,
                 (struct work){.type = WORK_REQUEST, .sid = n->clients.sid, .op = OP_ERROR});
    } else {
        succeed(n);
    }
}

// An installed snapshot goes on to the storage and the history, like one from a leader.
static bool on_disk_of_member(struct node *n, bool installed)
{
    struct restore *r = &n->restore;
    if (r->state == RESTORE_ELECTING) {
        const char *why = "the ensemble has elected another leader during the restore, and may "
                          "have its former data: send the snapshot again";
        log_warn(&n->env->log, "%s", why);
        finish(n, -1, why);
        return false;
    }
    if (r->state != RESTORE_RECEIVING) {
        n->role.failures = 0; // the pause after failed roles would let the others elect first
        role_resign(&n->role, installed ? "a snapshot is restored" : "a restore has failed");
    }
    if (installed) {
        r->state = RESTORE_ELECTING;
    } else {
        finish(n, -1, "the snapshot cannot be installed: the server's log has the reason");
    }
    return !installed;
}

bool node_restore_on_disk(struct node *n, const struct disk_event *ev)
{
    struct role_event ignored;
    if (n->restore.state == RESTORE_NONE ||
        (ev->type != DISK_INSTALLED && ev->type != DISK_CHANGE_FAILED)) {
        return false;
    }
    if (n->restore.state == RESTORE_INSTALLING && ev->type == DISK_INSTALLED) {
        n->restore.epoch = latest_epoch(ev->answer->tree);
    }
    if (n->member) {
        return on_disk_of_member(n, ev->type == DISK_INSTALLED);
    }
    if (ev->type == DISK_CHANGE_FAILED) {
        finish(n, -1, NULL); // the disk has logged the reason
        serve_again(n);
        return true;
    }
    (void)storage_on_disk(&n->storage, ev, &ignored); // exchanges the tree
    restart_alone(n);
    return true;
}

void node_restore_fini(struct restore *r)
{
    buf_fini(&r->head);
    buf_fini(&r->seal);
}
