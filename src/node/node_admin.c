// SPDX-License-Identifier: Apache-2.0
#include "node/node_admin.h"

#include <inttypes.h>

#include "base/mem.h"
#include "config/address.h"
#include "limits.h"
#include "node/node_parts.h"
#include "node/version.h"

enum {
    PART_BYTES = 256 * 1024, // of a file, read and sent at once
    DOWNLOADS_MAX = 4,
    BODY_ROOM = 4096, // of a request, besides the data of a node
    HISTORY_MS = 1000
};

// ---- what is shown ------------------------------------------------------------------------------

static void view(struct node *n, struct admin_view *v)
{
    struct disk_stats disk;
    disk_get_stats(n->storage.disk, &disk);
    *v = (struct admin_view){
        .now = n->env->now,
        .wall = n->env->wall,
        .version = REEVE_VERSION_LINE,
        .cfg = n->cfg,
        .serve = n->clients.serve,
        .tree = n->storage.tree,
        .facts = status_facts(n),
        .client_port = n->client_port.addr.port,
        .client_port_is_local = address_is_local(&n->client_port.addr),
        .snap_zxid = disk.last_snap_zxid,
        .snap_wall_ms = disk.last_snap_wall_ms > 0 ? disk.last_snap_wall_ms : -1,
        .config_text = n->admin.config_text.n ? buf_slice(&n->admin.config_text) : SLICE_NULL,
        .members = n->member ? n->membership.committed : NULL,
        .sid = n->member ? n->membership.sid : 0,
        .leader = n->member && n->role.serving ? n->role.leader_sid : MEMBERS_NOBODY,
        .serving = n->clients.mode != SERVE_OFF && n->state == NODE_RUNNING,
        .no_restore = node_restore_obstacle(n),
        .log_full = n->storage.log_full,
        .log_slow = n->writes_held,
        .lag_ms = n->admin.lag_zxid ? mono_diff_ms(n->env->now, n->admin.lag_since) : 0};
}

// ---- snapshots that clients ask for -------------------------------------------------------------

static void run_download(struct env_job *job)
{
    struct download *d = (struct download *)job;
    const struct env_ops *ops = job->env->ops;
    size_t got = 0;
    if (d->gone && d->fd >= 0) {
        ops->file_close(job->env, d->fd);
        d->fd = -1;
        return;
    }
    if (d->fd < 0) {
        d->err = ops->file_open(job->env, d->path, ENV_OPEN_READ, &d->fd);
        d->fd = d->err ? -1 : d->fd;
        d->err = d->err ? d->err : ops->file_size(job->env, d->fd, &d->size);
        return;
    }
    d->err = ops->file_read(job->env, d->fd, d->off, buf_reserve(&d->part, PART_BYTES), PART_BYTES,
                            &got);
    d->part.n = got;
    d->err = !d->err && got == 0 ? ERR_IO : d->err; // the file is shorter than it was
}

static void start_job(struct node *n, struct download *d)
{
    d->busy = true;
    d->job.run = run_download;
    n->env->ops->job(n->env, ENV_LANE_BACKGROUND, &d->job);
}

static void remove_download(struct node *n, struct download *d)
{
    struct download **at = &n->admin.downloads;
    while (*at != d) {
        at = &(*at)->next;
    }
    *at = d->next;
    buf_fini(&d->part);
    mem_free(d->path);
    mem_free(d);
}

// Ends a download whose job is not in flight.
static void end_download(struct node *n, struct download *d)
{
    d->gone = true;
    if (d->fd >= 0) {
        start_job(n, d);
    } else {
        remove_download(n, d);
    }
}

static void answer(struct node *n, uint32_t conn, const struct admin_reply *reply, uint64_t more)
{
    http_answer(n->admin.http, conn,
                &(struct http_answer){.status = reply->status,
                                      .type = reply->type,
                                      .extra = buf_slice(&reply->extra),
                                      .body = buf_slice(&reply->body),
                                      .more = more});
}

// Answers with the snapshot's name and size. zxid -1: there is none.
static void answer_download(struct node *n, struct download *d, int64_t zxid)
{
    struct admin_reply reply = {0};
    bool stream = zxid >= 0 && d->stream;
    admin_fmt_snapshot(zxid, d->size, stream, &reply);
    answer(n, d->conn, &reply, stream ? d->size : 0);
    admin_reply_fini(&reply);
    d->answered = true;
}

static void ask_for_snapshot(struct node *n, uint32_t conn, const struct admin_reply *reply)
{
    size_t count = 0;
    for (const struct download *d = n->admin.downloads; d; d = d->next) {
        count++;
    }
    if (count >= DOWNLOADS_MAX) {
        http_refuse(n->admin.http, conn, 429, "other snapshots are being sent");
        return;
    }
    if (n->storage.no_log) {
        http_refuse(n->admin.http, conn, 409,
                    "this observer writes no snapshots (syncEnabled=false): ask another server");
        return;
    }
    struct disk_stats disk;
    disk_get_stats(n->storage.disk, &disk);
    struct download *d = mem_zalloc(sizeof(*d));
    d->conn = conn;
    d->stream = reply->stream;
    d->zxid = tree_zxid(n->storage.tree);
    d->errors = disk.snap_errors;
    d->fd = -1;
    d->next = n->admin.downloads;
    n->admin.downloads = d;
    disk_snapshot_soon(n->storage.disk);
}

void node_admin_on_snapshot(struct node *n, int64_t zxid)
{
    for (struct download *d = n->admin.downloads; d; d = d->next) {
        if (d->taken) {
            continue;
        }
        if (zxid < d->zxid) { // it had begun before
            disk_snapshot_soon(n->storage.disk);
            continue;
        }
        d->taken = true;
        d->zxid = zxid;
        d->path = disk_snapshot_path(n->storage.disk, zxid);
        start_job(n, d);
    }
}

// The file is open, or the next part of it is there.
static void on_part(struct node *n, struct download *d)
{
    if (d->err) {
        log_warn(&n->env->log, "a snapshot for a client of the admin server: %s: %s", d->path,
                 err_text(d->err));
    }
    if (!d->answered) {
        answer_download(n, d, d->err ? -1 : d->zxid);
    } else if (d->err) {
        http_break(n->admin.http, d->conn);
    } else {
        d->off += d->part.n;
        http_put(n->admin.http, d->conn, buf_slice(&d->part));
        buf_clear(&d->part);
    }
}

// Ends the downloads whose client is gone or has everything, and reads the next part of each file
// whose client has taken the previous one.
static void feed_downloads(struct node *n)
{
    struct disk_stats disk;
    struct http *h = n->admin.http;
    disk_get_stats(n->storage.disk, &disk);
    for (struct download *d = n->admin.downloads, *next; d; d = next) {
        next = d->next;
        d->gone |= !(d->answered ? http_sends(h, d->conn) : http_waits(h, d->conn));
        if (d->busy) {
            continue;
        }
        if (!d->gone && !d->taken && (disk.snap_errors > d->errors || !n->role.serving)) {
            answer_download(n, d, -1);
            d->gone = true;
        }
        if (d->gone) {
            end_download(n, d);
        } else if (d->answered && http_wants_more(h, d->conn)) {
            start_job(n, d);
        }
    }
}

// ---- requests -----------------------------------------------------------------------------------

static void answer_requests(struct node *n)
{
    struct http_request r;
    while (http_next(n->admin.http, &r)) {
        struct admin_view v;
        struct admin_reply reply = {0};
        view(n, &v);
        admin_serve(&n->admin.core, &v, &r, &reply);
        if (reply.then == ADMIN_MAINTAIN) {
            admin_fmt_maintain(node_maintain(n, reply.command), &reply);
        }
        if (reply.then == ADMIN_SNAPSHOT) {
            ask_for_snapshot(n, r.conn, &reply);
        } else if (reply.then == ADMIN_RESTORE) {
            if (!node_restore_begin(n, r.conn)) {
                http_refuse(n->admin.http, r.conn, 409, "another snapshot is being restored");
            }
        } else if (reply.then == ADMIN_TALK) {
            clients_talk(&n->clients, r.conn, &r.peer, buf_slice(&reply.body));
            node_run(n);
        } else {
            answer(n, r.conn, &reply, 0);
        }
        admin_reply_fini(&reply);
    }
}

bool node_admin_on_job(struct node *n, struct env_job *job)
{
    struct download *d = n->admin.downloads;
    while (d && &d->job != job) {
        d = d->next;
    }
    if (!d) {
        return false;
    }
    d->busy = false;
    if (!d->gone) {
        on_part(n, d);
    }
    feed_downloads(n);
    answer_requests(n);
    return true;
}

void node_admin_answer(struct node *n, uint32_t conn, const struct admin_reply *reply)
{
    answer(n, conn, reply, 0);
}

void node_admin_on_turn(struct node *n)
{
    node_restore_continue(n);
    uint32_t conn;
    struct buf heard;
    while (clients_take_talk(&n->clients, &conn, &heard)) {
        struct admin_reply reply = {0};
        admin_fmt_talk(buf_slice(&heard), &reply);
        answer(n, conn, &reply, 0);
        admin_reply_fini(&reply);
        buf_fini(&heard);
        answer_requests(n);
        node_run(n);
    }
}

void node_admin_on_env(struct node *n, const struct env_event *ev)
{
    if (ev->type == ENV_CLOSED) {
        clients_end_talk(&n->clients, ev->conn);
        node_restore_on_closed(n, ev->conn);
    }
    http_on_env(n->admin.http, ev);
    answer_requests(n);
    feed_downloads(n);
}

// Remembers the newest entry of the log, until it has committed.
static void look_at_lag(struct node *n)
{
    struct node_admin *a = &n->admin;
    const struct storage *s = &n->storage;
    if (a->lag_zxid && tree_zxid(s->tree) >= a->lag_zxid) {
        a->lag_zxid = 0;
    }
    if (!a->lag_zxid && s->open_first < s->open_n) {
        a->lag_zxid = s->open[s->open_n - 1].zxid;
        a->lag_since = n->env->now;
    }
}

static void add_history(struct node *n)
{
    struct disk_stats disk;
    struct serve *s = n->clients.serve;
    if (!n->admin.core.history || n->env->now.ns < n->admin.history_at.ns) {
        return;
    }
    n->admin.history_at = mono_add_ms(n->env->now, HISTORY_MS);
    disk_get_stats(n->storage.disk, &disk);
    admin_history_add(n->admin.core.history, n->env->wall.ms, serve_stats(s), disk.fsync,
                      (int64_t)serve_client_count(s), serve_outstanding(s));
    serve_fade_hot(s);
}

void node_admin_on_tick(struct node *n)
{
    if (n->admin.http) {
        look_at_lag(n);
        add_history(n);
        http_on_tick(n->admin.http);
        answer_requests(n); // the end of one answer may let the next request begin
        feed_downloads(n);
    }
}

bool node_admin_listens(const struct node *n, uint32_t listener)
{
    return n->admin.http && http_listens(n->admin.http, listener);
}

// ---- start and end ------------------------------------------------------------------------------

// Apache's server shows the file of a standalone server.
static void read_config_file(struct node *n)
{
    const struct env_ops *ops = n->env->ops;
    struct buf text = {0};
    int fd;
    size_t got = 0;
    if (n->member || !n->cfg->config_path ||
        ops->file_open(n->env, n->cfg->config_path, ENV_OPEN_READ, &fd)) {
        return;
    }
    if (ops->file_read(n->env, fd, 0, buf_reserve(&text, LIMIT_CONFIG_FILE), LIMIT_CONFIG_FILE,
                       &got) == ERR_OK) {
        config_fmt_file(slice_head(buf_slice(&text), got), &n->admin.config_text);
    }
    ops->file_close(n->env, fd);
    buf_fini(&text);
}

// Another address than this machine's own may be a name, which is looked up now.
static enum err find_address(struct node *n, const char *text, struct net_addr *at)
{
    struct slice host = slice_trim(slice_str(text));
    return address_parse(host, at) ? ERR_OK : n->env->ops->resolve(n->env, host, at);
}

static enum env_security admin_security(const struct config *c)
{
    return c->admin_https ? ENV_WEB_TLS : c->admin_unified ? ENV_WEB_EITHER : ENV_PLAIN;
}

static void listen_at(struct node *n, const char *address, int64_t port, int service,
                      enum env_security security, const char *what, const char *settings)
{
    struct net_addr at = {.family = NET_LOCAL, .port = (uint16_t)port}, bound;
    struct buf text = {0};
    enum err e = address ? find_address(n, address, &at) : ERR_OK;
    e = e ? e : http_listen(n->admin.http, &at, security, service, &bound);
    address_fmt(e ? &at : &bound, &text);
    if (e) {
        log_warn(&n->env->log, "%s does not run: %.*s: %s; to use it, change %s", what,
                 SLICE_ARG(buf_slice(&text)), err_text(e), settings);
    } else {
        log_info(&n->env->log, "%s: %.*s", what, SLICE_ARG(buf_slice(&text)));
    }
    buf_fini(&text);
}

static void open_metrics(struct node *n)
{
    const struct config *c = n->cfg;
    bool unified = c->metrics_port > 0 && c->metrics_port == c->metrics_https_port;
    if (c->metrics_port >= 0 && !unified) {
        listen_at(n, c->metrics_address, c->metrics_port, ADMIN_METRICS, ENV_PLAIN,
                  "the port for metrics", "metricsProvider.httpPort or metricsProvider.httpHost");
    }
    if (c->metrics_https_port >= 0) {
        listen_at(n, c->metrics_address, c->metrics_https_port, ADMIN_METRICS,
                  unified ? ENV_METRICS_EITHER : ENV_METRICS_TLS,
                  unified ? "the port for metrics with and without TLS"
                          : "the port for metrics with TLS",
                  "metricsProvider.httpsPort or metricsProvider.httpHost");
    }
}

void node_admin_open(struct node *n)
{
    const struct config *c = n->cfg;
    bool metrics = config_has_metrics_port(c);
    if (!c->admin_enable && !metrics) {
        return;
    }
    n->admin.http = http_new(n->env, c->admin_idle_ms, (size_t)c->frame_max + BODY_ROOM);
    if (c->admin_enable) {
        n->admin.core.history = mem_zalloc(sizeof(*n->admin.core.history));
        read_config_file(n);
        listen_at(n, c->admin_address, c->admin_port, ADMIN_SERVICE, admin_security(c),
                  "the admin server", "admin.serverPort or admin.serverAddress");
        if (c->admin_snapshot || c->admin_restore) {
            log_info(&n->env->log,
                     "whoever reaches the admin server and has all permissions on / can fetch or "
                     "replace all data; see admin.snapshot.enabled and admin.restore.enabled");
        }
    }
    if (metrics) {
        open_metrics(n);
    }
}

void node_admin_close(struct node *n)
{
    if (n->admin.http) {
        http_close(n->admin.http);
        feed_downloads(n);
    }
}

bool node_admin_idle(const struct node *n)
{
    return n->admin.downloads == NULL;
}

void node_admin_fini(struct node *n)
{
    http_free(&n->admin.http);
    buf_fini(&n->admin.config_text);
    mem_free(n->admin.core.history);
}
