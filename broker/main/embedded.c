// SPDX-License-Identifier: Apache-2.0
#include "broker/main/embedded.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "base/mem.h"
#include "client/connector.h"
#include "config/config.h"
#include "node/node.h"
#include "os/env_uv.h"

struct embedded {
    struct env *env;
    struct node *node;
    struct config config;
    pthread_t thread;
    bool has_thread;
    _Atomic bool ended;  // the server's loop accepts no more messages
    struct env_job stop; // the message that stops the server
    struct env_ops ops;  // the usual operations, except that listen opens no port
};

// The message that passes the server its end of a new connection.
struct arrival {
    struct env_job message; // first; its owner is the struct embedded
    int fd;
};

static const struct net_addr loopback = {.family = 4, .ip = {127, 0, 0, 1}};

static enum err listen_nowhere(struct env *env, const struct net_addr *at,
                               enum env_security security, int backlog, uint32_t *listener,
                               struct net_addr *bound)
{
    (void)env, (void)security, (void)backlog;
    *listener = 0;
    *bound = *at;
    return ERR_OK;
}

static void unlisten_nowhere(struct env *env, uint32_t listener)
{
    (void)env, (void)listener;
}

static int connect_inside(void *ctx)
{
    struct embedded *e = ctx;
    int ends[2];
    if (e->ended) {
        errno = ECONNREFUSED;
        return -1;
    }
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends)) {
        return -1;
    }
    struct arrival *a = mem_alloc(sizeof(*a));
    *a = (struct arrival){.message.owner = e, .fd = ends[1]};
    e->env->ops->post(e->env, &a->message);
    return ends[0];
}

void embedded_admit(struct embedded *e, struct reeve *zk)
{
    client_use_connector(zk, connect_inside, e);
}

static void on_arrival(struct embedded *e, const struct env_event *ev)
{
    struct arrival *a = (struct arrival *)ev->job;
    struct env_event accepted = {.type = ENV_ACCEPT,
                                 .now = ev->now,
                                 .wall = ev->wall,
                                 .conn = env_uv_adopt(e->env, a->fd),
                                 .accept = {.peer = loopback, .local = loopback}};
    mem_free(a);
    if (accepted.conn) {
        node_step(e->node, &accepted);
    }
}

// The server ignores stop signals, because the broker needs it during its own shutdown. Only
// embedded_stop() stops the server.
static void step(void *ctx, const struct env_event *ev)
{
    struct embedded *e = ctx;
    struct env_event stop = {.type = ENV_STOP, .now = ev->now, .wall = ev->wall};
    if (ev->type == ENV_JOB_DONE && ev->job == &e->stop) {
        node_step(e->node, &stop);
    } else if (ev->type == ENV_JOB_DONE && ev->job->owner == e) {
        on_arrival(e, ev);
    } else if (ev->type != ENV_STOP) {
        node_step(e->node, ev);
    }
}

static void turn(void *ctx)
{
    node_turn(((struct embedded *)ctx)->node);
}

static bool stopped(void *ctx)
{
    bool failed;
    return node_stopped(((struct embedded *)ctx)->node, &failed);
}

static void *run(void *ctx)
{
    struct embedded *e = ctx;
    env_uv_run(e->env, &(struct env_uv_user){e, step, turn, stopped});
    e->ended = true;
    return NULL;
}

static enum err configure(struct config *c, const char *dir, struct buf *why)
{
    struct buf warnings = {0};
    config_init(c);
    enum err e = config_set(c, SLICE_LIT("dataDir"), slice_str(dir), why);
    if (e == ERR_OK) {
        e = config_set(c, SLICE_LIT("clientPort"), SLICE_LIT("0"), why);
    }
    if (e == ERR_OK) {
        e = config_set(c, SLICE_LIT("admin.enableServer"), SLICE_LIT("false"), why);
    }
    if (e == ERR_OK) {
        e = config_finish(c, &warnings, why);
    }
    buf_fini(&warnings);
    return e;
}

// Creates the directory and makes it private. An existing directory may have world-readable files.
static enum err make_private_dir(struct env *env, const char *dir, struct buf *why)
{
    enum err e = env->ops->make_dir(env, dir);
    struct stat st;
    if (e) {
        buf_fmt(why, "cannot create %s: %s", dir, err_text(e));
    } else if (chmod(dir, S_IRWXU) && (stat(dir, &st) || (st.st_mode & S_IRWXO))) {
        buf_fmt(why, "%s is open to all users, and only its owner can change that: chmod o= %s",
                dir, dir);
        e = ERR_DENIED;
    }
    return e;
}

enum err embedded_start(const char *dir, struct embedded **to)
{
    struct embedded *e = mem_zalloc(sizeof(*e));
    struct buf why = {0};
    *to = e;
    enum err err = env_uv_new(LOG_WARN, &e->env);
    if (err == ERR_OK) {
        e->ops = *e->env->ops;
        e->ops.listen = listen_nowhere;
        e->ops.unlisten = unlisten_nowhere;
        e->env->ops = &e->ops;
        err = configure(&e->config, dir, &why);
    }
    if (err == ERR_OK) {
        err = make_private_dir(e->env, dir, &why);
    }
    if (why.n) {
        log_error(&e->env->log, "coordination service: %.*s", SLICE_ARG(buf_slice(&why)));
    }
    buf_fini(&why);
    if (err == ERR_OK) {
        err = node_new(e->env, &e->config, &e->node);
    }
    if (err == ERR_OK) {
        e->has_thread = pthread_create(&e->thread, NULL, run, e) == 0;
        err = e->has_thread ? ERR_OK : ERR_IO;
    }
    if (err) {
        embedded_stop(to);
    }
    return err;
}

void embedded_stop(struct embedded **ep)
{
    struct embedded *e = *ep;
    *ep = NULL;
    if (!e) {
        return;
    }
    if (e->has_thread && !e->ended) {
        e->env->ops->post(e->env, &e->stop);
    }
    if (e->has_thread) {
        pthread_join(e->thread, NULL);
    }
    if (e->node) {
        node_free(&e->node);
    }
    if (e->env) {
        env_uv_free(&e->env);
    }
    config_fini(&e->config);
    mem_free(e);
}
