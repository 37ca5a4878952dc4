// SPDX-License-Identifier: Apache-2.0
#include "broker/main/embedded.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/mem.h"
#include "broker/base/log_levels.h"
#include "broker/cluster/format/adopt.h"
#include "broker/cluster/takeover/takeover.h"
#include "broker/cluster/zk/source.h"
#include "broker/outbound/os/listeners_tls.h"
#include "broker/storage/files/names.h"
#include "client/connector.h"
#include "config/config.h"
#include "disk/names.h"
#include "node/node.h"
#include "os/env_uv.h"

struct embedded {
    struct env *env;
    struct kobserver *observer; // only one of these three is set
    struct kquorum *quorum;
    struct node *node;
    struct kzk *visitor; // the source of metadata for the controller listener, or NULL
    struct config config;
    pthread_t thread;
    bool has_thread;
    _Atomic bool ended;  // the server's loop accepts no more messages
    struct env_job stop; // the message that stops the server
    struct env_ops ops;  // the usual operations, except that listen opens no port
    pthread_mutex_t mutex;
    pthread_cond_t has_news;
    _Atomic unsigned news; // enum embedded_news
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

struct kquorum_port *embedded_port(struct embedded *e)
{
    return kquorum_port(e->quorum);
}

struct kobserver *embedded_observer(struct embedded *e)
{
    return e->observer;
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
    if (accepted.conn && e->quorum) {
        kquorum_adopt(e->quorum, accepted.conn);
    } else if (accepted.conn) {
        node_step(e->node, &accepted);
    }
}

// Returns whether it is new.
static bool tell(struct embedded *e, enum embedded_news news)
{
    if (e->news & news) {
        return false;
    }
    pthread_mutex_lock(&e->mutex);
    e->news |= news;
    pthread_cond_broadcast(&e->has_news);
    pthread_mutex_unlock(&e->mutex);
    return true;
}

unsigned embedded_wait(struct embedded *e, unsigned news, int64_t most_ms)
{
    struct timespec at;
    clock_gettime(CLOCK_MONOTONIC, &at);
    int64_t ns = at.tv_nsec + (most_ms > 0 ? most_ms : 0) * 1000000;
    at = (struct timespec){at.tv_sec + ns / 1000000000, ns % 1000000000};
    pthread_mutex_lock(&e->mutex);
    for (int late = 0; !(e->news & news) && !late;) {
        late = most_ms < 0 ? pthread_cond_wait(&e->has_news, &e->mutex)
                           : pthread_cond_timedwait(&e->has_news, &e->mutex, &at);
    }
    pthread_mutex_unlock(&e->mutex);
    return e->news;
}

static void deliver(struct embedded *e, const struct env_event *ev)
{
    if (e->observer) {
        kobserver_step(e->observer, ev);
    } else if (e->quorum) {
        kquorum_step(e->quorum, ev);
    } else {
        node_step(e->node, ev);
    }
}

// The service ignores stop signals, because the broker needs it during its own shutdown. Only
// embedded_stop() stops it.
static void step(void *ctx, const struct env_event *ev)
{
    struct embedded *e = ctx;
    if (ev->type == ENV_JOB_DONE && ev->job == &e->stop) {
        deliver(e, &(struct env_event){.type = ENV_STOP, .now = ev->now, .wall = ev->wall});
    } else if (ev->type == ENV_JOB_DONE && ev->job->owner == e) {
        on_arrival(e, ev);
    } else if (ev->type == ENV_STOP) {
        tell(e, EMBEDDED_SIGNALLED);
    } else {
        deliver(e, ev);
    }
}

static void turn(void *ctx)
{
    struct embedded *e = ctx;
    if (e->observer) {
        kobserver_turn(e->observer);
        if (kobserver_finding(e->observer)) {
            tell(e, EMBEDDED_FOUND);
        }
        return;
    }
    if (!e->quorum) {
        node_turn(e->node);
        return;
    }
    kquorum_turn(e->quorum);
    if (kquorum_is_found(e->quorum)) {
        tell(e, EMBEDDED_FOUND);
    }
    if (kquorum_has_failed(e->quorum) && tell(e, EMBEDDED_FAILED) &&
        !(e->news & EMBEDDED_SIGNALLED)) {
        kill(getpid(), SIGTERM);
    }
}

static bool stopped(void *ctx)
{
    const struct embedded *e = ctx;
    bool failed;
    return e->observer ? kobserver_has_stopped(e->observer)
           : e->quorum ? kquorum_has_stopped(e->quorum)
                       : node_stopped(e->node, &failed);
}

static void *run(void *ctx)
{
    struct embedded *e = ctx;
    env_uv_run(e->env, &(struct env_uv_user){e, step, turn, stopped});
    e->ended = true;
    return NULL;
}

static enum err configure(struct embedded *of, const char *dir)
{
    struct config *c = &of->config;
    struct buf warnings = {0}, why = {0};
    config_init(c);
    enum err e = config_set(c, SLICE_LIT("dataDir"), slice_str(dir), &why);
    e = e ? e : config_set(c, SLICE_LIT("clientPort"), SLICE_LIT("0"), &why);
    e = e ? e : config_set(c, SLICE_LIT("admin.enableServer"), SLICE_LIT("false"), &why);
    e = e ? e : config_finish(c, &warnings, &why);
    if (why.n) {
        log_error(&of->env->log, "coordination service: %.*s", SLICE_ARG(buf_slice(&why)));
    }
    buf_fini(&warnings);
    buf_fini(&why);
    return e;
}

// Creates the directory and makes it private. An existing directory may have world-readable files.
static enum err make_private_dir(struct env *env, const char *what, const char *dir)
{
    enum err e = env->ops->make_dir(env, dir);
    struct stat st;
    if (e) {
        log_error(&env->log, "%s: cannot create %s: %s", what, dir, err_text(e));
    } else if (chmod(dir, S_IRWXU) && (stat(dir, &st) || (st.st_mode & S_IRWXO))) {
        log_error(&env->log,
                  "%s: %s is open to all users, and only its owner can change "
                  "that: chmod o= %s",
                  what, dir, dir);
        e = ERR_DENIED;
    }
    return e;
}

void embedded_share_log_levels(struct env *env)
{
    static struct klog_levels levels;
    klog_levels_attach(&levels, &env->log);
}

static enum err begin(struct embedded **to)
{
    struct embedded *e = *to = mem_zalloc(sizeof(*e));
    pthread_condattr_t monotonic;
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&e->has_news, &monotonic);
    pthread_condattr_destroy(&monotonic);
    pthread_mutex_init(&e->mutex, NULL);
    enum err err = env_uv_new(LOG_WARN, &e->env);
    if (err == ERR_OK) {
        embedded_share_log_levels(e->env);
    }
    return err;
}

// `err` is the result so far.
static enum err finish_start(enum err err, struct embedded **to)
{
    struct embedded *e = *to;
    if (err == ERR_OK) {
        env_uv_catch_signals(e->env);
        e->has_thread = pthread_create(&e->thread, NULL, run, e) == 0;
        err = e->has_thread ? ERR_OK : ERR_IO;
    }
    if (err) {
        embedded_stop(to);
    }
    return err;
}

enum err embedded_start(const char *dir, struct embedded **to)
{
    enum err err = begin(to);
    struct embedded *e = *to;
    err = err ? err : make_private_dir(e->env, "coordination service", dir);
    if (err == ERR_OK) {
        e->ops = *e->env->ops;
        e->ops.listen = listen_nowhere;
        e->ops.unlisten = unlisten_nowhere;
        e->env->ops = &e->ops;
        err = configure(e, dir);
    }
    return finish_start(err ? err : node_new(e->env, &e->config, &e->node), to);
}

// The lock also keeps a restore away from a controller that still waits for its cluster.
static enum err open_quorum_dir(struct env *env, const struct ksettings *s)
{
    const char *dir = s->quorum_dir;
    enum err e = make_private_dir(env, "metadata.log.dir", dir);
    if (e || !s->is_controller) {
        return e;
    }
    char *lock = disk_path(dir, DISK_LOCK);
    e = env->ops->lock(env, lock);
    mem_free(lock);
    if (e) {
        log_error(&env->log, "metadata.log.dir: %s: %s", dir,
                  e == ERR_BUSY ? "another process uses it" : err_text(e));
    }
    return e;
}

static bool find_metadata(const char *dir, struct stat *st)
{
    char *path = disk_path(dir, PLOG_QUORUM_FOLDER "/version-2");
    bool exists = stat(path, st) == 0;
    mem_free(path);
    return exists;
}

enum err embedded_check_quorum_dir(const struct logger *log, const struct ksettings *s)
{
    struct stat own, other; // two paths can name one folder
    bool has_own = find_metadata(s->metadata_dir, &own);
    for (size_t i = 0; i < s->dirs_n && s->is_controller; i++) {
        const char *dir = s->dirs[i];
        if (!find_metadata(dir, &other) ||
            (has_own && own.st_dev == other.st_dev && own.st_ino == other.st_ino)) {
            continue;
        }
        if (has_own) {
            log_error(log,
                      "both %s and %s/" PLOG_QUORUM_FOLDER
                      " have metadata. Set metadata.log.dir to "
                      "the directory whose folder has the newest files in version-2, and move the "
                      "other folder out of its directory",
                      s->quorum_dir, dir);
        } else {
            log_error(log,
                      "the metadata of this node are in %s/" PLOG_QUORUM_FOLDER ", but "
                      "metadata.log.dir, by default the first of log.dirs, is %s. Set "
                      "metadata.log.dir=%s, or move that folder",
                      dir, s->metadata_dir, dir);
        }
        return ERR_INVALID;
    }
    return ERR_OK;
}

static enum err prepare_quorum_dir(struct env *env, const struct kquorum_options *o)
{
    if (o->takeover) {
        return o->takeover->is_guarded ? open_quorum_dir(env, o->set) : ERR_OK;
    }
    if (o->format->is_of_kafka) {
        log_error(&env->log, "the directories are those of a Kafka cluster in KRaft mode");
        return ERR_UNSUPPORTED;
    }
    enum err e = embedded_check_quorum_dir(&env->log, o->set);
    e = e ? e : open_quorum_dir(env, o->set);
    return e ? e : kformat_adopt(env, o->set, o->format);
}

static enum err admit_visitor(void *embedded, struct reeve *zk)
{
    embedded_admit(embedded, zk);
    return ERR_OK;
}

static enum err open_source(void *embedded, const char *root, struct kcluster_port *port)
{
    struct embedded *e = embedded;
    enum err err = kzk_visit(e->env, root, admit_visitor, e, &e->visitor);
    *port = kzk_port(e->visitor);
    return err;
}

static void close_source(void *embedded)
{
    kzk_free(&((struct embedded *)embedded)->visitor);
}

const struct kquorum_source embedded_source = {open_source, close_source, NULL};

enum err embedded_start_quorum(const struct kquorum_options *o, struct embedded **to)
{
    enum err err = begin(to);
    struct embedded *e = *to;
    err = err || !o->set->quorum_dir ? err : prepare_quorum_dir(e->env, o);
    err = err ? err : secure_listeners(e->env, o->set->quorum);
    struct kquorum_options all = *o;
    all.open_dir = open_quorum_dir;
    all.source.ctx = e;
    err = err ? err : kquorum_new(e->env, &all, &e->quorum);
    struct arena mem = {0};
    for (size_t i = 0; !err && i < o->set->quorum->listeners_n; i++) {
        const char *subject = secure_subject(&o->set->quorum->listeners[i], &mem);
        if (subject) {
            kquorum_set_subject(e->quorum, i, subject);
        }
    }
    arena_fini(&mem);
    return finish_start(err, to);
}

enum err embedded_start_observer(const struct kobserver_options *o, struct embedded **to)
{
    enum err err = begin(to);
    struct embedded *e = *to;
    err = err ? err : secure_listeners(e->env, o->set->quorum);
    return finish_start(err ? err : kobserver_new(e->env, o, &e->observer), to);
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
    if (e->observer) {
        kobserver_free(&e->observer);
    }
    if (e->quorum) {
        kquorum_free(&e->quorum);
    }
    if (e->node) {
        node_free(&e->node);
    }
    if (e->env) {
        env_uv_free(&e->env);
    }
    config_fini(&e->config);
    pthread_cond_destroy(&e->has_news);
    pthread_mutex_destroy(&e->mutex);
    mem_free(e);
}
