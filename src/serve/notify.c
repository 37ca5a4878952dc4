// SPDX-License-Identifier: Apache-2.0
//
// Sends notifications for triggered watches. Each one is encoded once, and every connection gets
// the same bytes after its earlier output (docs/protocol/client.md#notifications). Java:
// WatchManager.triggerWatch, NIOServerCnxn.process.
//
// Reading less from a client does not stop its notifications. So a client that does not read them
// is disconnected when more than LIMIT_CONN_UNSENT_CLOSE bytes wait, or when the budget of all
// connections is exhausted (budget.h).
#include <inttypes.h>

#include "serve/reply.h"
#include "wire/jute.h"
#include "wire/multi.h"
#include "wire/ops.h"

enum {
    STATE_SYNC_CONNECTED = 3,
    NOTICE_BYTES = 32,    // without the path
    FEW_BYTES = 16 * 1024 // a multi that cannot cause more notifications is not examined
};

static void encode(struct buf *b, int64_t zxid, int32_t type, struct slice path)
{
    b->n = 0;
    buf_put_i32(b, (int32_t)(28 + path.n));
    buf_put_i32(b, -1);
    buf_put_i64(b, zxid);
    buf_put_i32(b, 0);
    buf_put_i32(b, type);
    buf_put_i32(b, STATE_SYNC_CONNECTED);
    jute_put_bytes(b, path);
}

static void send(struct serve *s, struct conn *c)
{
    size_t n = s->notice.n;
    buf_put(core_conn_out(s, c), s->notice.p, n);
    n = c->xid64 ? reply_widen(&c->out, n, -1) : n;
    c->notices += n;
    s->out.notices += n;
    c->stats.sent++;
    s->stats.sent++;
    s->stats.watch_bytes += (int64_t)n;
    core_order_send(s, c);
    if (c->notices > LIMIT_CONN_UNSENT_CLOSE && c->out.n + c->unsent > LIMIT_CONN_UNSENT_CLOSE) {
        core_blame(s, c, LOG_WARN,
                   "closed, for it does not read its notifications, %zu bytes wait; it may come "
                   "back with its session",
                   c->out.n + c->unsent);
        core_cut(s, c);
    }
    budget_note(s, c);
}

void notify_one(struct serve *s, struct conn *c, int32_t type, struct slice path)
{
    if (c->state != CONN_CLOSING) {
        encode(&s->notice, -1, type, path);
        send(s, c);
    }
}

static struct summary *counter(struct serve *s, int32_t type)
{
    switch (type) {
    case 1:
        return &s->stats.watch_created;
    case 2:
        return &s->stats.watch_deleted;
    case 3:
        return &s->stats.watch_changed;
    default:
        return &s->stats.watch_children;
    }
}

static void fire(struct serve *s, int64_t zxid, const struct fired *f)
{
    size_t n = watch_trigger(s->watches, f->list, f->path, &s->hits, &s->hits_cap);
    uint64_t before = s->trigger++;
    if (n == 0) {
        return;
    }
    encode(&s->notice, zxid, f->type, f->path);
    const struct stored_acl *acl = acl_table_stored(tree_acls(s->tree), f->acl_id);
    for (size_t i = 0; i < n; i++) {
        if (i + 4 < n) {
            __builtin_prefetch(conn_get(&s->conns, s->hits[i + 4]));
        }
        struct conn *c = conn_get(&s->conns, s->hits[i]);
        must(c != NULL);
        bool again = f->unless_data && c->served == before;
        if (c->state == CONN_CLOSING || again) {
            continue;
        }
        c->served = s->trigger;
        if (access_allows(s->tree, &s->verdicts, (struct access){acl, PERM_READ, c->auth, c->id})) {
            send(s, c);
        }
    }
    summary_add(counter(s, f->type), (int64_t)n);
}

void notify_fire(struct serve *s, int64_t zxid, const struct apply_out *out)
{
    for (int32_t i = 0; i < out->fired_n; i++) {
        fire(s, zxid, &out->fired[i]);
    }
}

void notify_forget_verdicts(struct serve *s)
{
    verdicts_fini(&s->verdicts);
    s->verdicts = (struct verdicts){0};
}

size_t notify_estimate(const struct serve *s, struct slice multi)
{
    // The notifications for one watcher are at most about twice as large as the multi.
    if (2 * multi.n * watch_data_watchers(s->watches) <= FEW_BYTES) {
        return 0;
    }
    struct arena skipped = {0};
    struct jute_in in = jute_in(multi, s->cfg.bytes_max), part = in;
    size_t bytes = 0;
    for (int32_t op; bytes < NOTIFY_COSTLY_BYTES && multi_next(&in, &skipped, &op); part = in) {
        struct multi_header header;
        jute_get_record(&part, &record_multi_header, &header, NULL);
        struct slice path = jute_get_bytes(&part); // every operation begins with it
        if (op != OP_CHECK && op != OP_CHECK_NOT_EXISTS && !part.err && path.n) {
            bytes += watch_audience(s->watches, path) * (NOTICE_BYTES + path.n);
        }
    }
    arena_fini(&skipped);
    return bytes < NOTIFY_COSTLY_BYTES ? bytes : NOTIFY_COSTLY_BYTES;
}
