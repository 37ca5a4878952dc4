// SPDX-License-Identifier: Apache-2.0
#include "broker/main/check.h"

#include <errno.h>
#include <libgen.h>
#include <netdb.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/auth/auth.h"
#include "broker/cluster/format/format.h"
#include "broker/cluster/takeover/back.h"
#include "broker/config/listeners.h"
#include "broker/main/check_access.h"
#include "broker/main/check_kraft.h"
#include "broker/main/embedded.h"
#include "broker/main/program.h"
#include "broker/main/service.h"
#include "broker/outbound/os/listeners_tls.h"
#include "broker/storage/files/owner.h"
#include "os/env_uv.h"
#include "reeve/reeve.h"

// ---- listeners

// Binds the address without listening. Returns 0 or an errno.
static int try_bind(const struct addrinfo *at)
{
    int fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1;
    if (fd < 0) {
        return errno;
    }
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    int error = bind(fd, at->ai_addr, at->ai_addrlen) && errno != EADDRINUSE ? errno : 0;
    close(fd);
    return error;
}

static enum err check_address(struct env *env, const struct klistener *l)
{
    const struct addrinfo hints = {.ai_flags = AI_PASSIVE, .ai_socktype = SOCK_STREAM};
    struct addrinfo *all;
    char port[8];
    snprintf(port, sizeof(port), "%u", l->port);
    int error = EADDRNOTAVAIL;
    if (getaddrinfo(*l->host ? l->host : NULL, port, &hints, &all) == 0) {
        const struct addrinfo *at = all;
        while (at->ai_family != AF_INET && at->ai_next) { // the broker prefers IPv4
            at = at->ai_next;
        }
        error = try_bind(at->ai_family == AF_INET ? at : all);
        freeaddrinfo(all);
    }
    if (error) {
        log_error(
            &env->log, "listeners: cannot listen on %s://%s:%u: %s", l->name, l->host, l->port,
            error == EACCES ? "the port needs privileges" : "this machine has no such address");
    }
    return error ? ERR_INVALID : ERR_OK;
}

static enum err check_keytab(struct env *env, const struct klistener *l)
{
    const struct ksasl_kerberos *k = &l->sasl.kerberos;
    struct buf realm = {0}, why = {0};
    struct env_gss *key;
    enum err e = env->ops->gss_open(env, k->principal, k->keytab, &key, &realm, &why);
    if (e) {
        log_error(&env->log, "listeners: %s cannot use Kerberos: %.*s", l->name,
                  SLICE_ARG(buf_slice(&why)));
    } else {
        env->ops->gss_close(env, key);
    }
    buf_fini(&realm);
    buf_fini(&why);
    return e;
}

// ---- directories

// Checks that the directory is writable, or can be created.
static enum err check_dir(struct env *env, const char *what, const char *path)
{
    struct arena mem = {0};
    char *at = arena_fmt(&mem, "%s", path);
    struct stat st;
    int error;
    while ((error = stat(at, &st) ? errno : 0) == ENOENT && strcmp(at, ".") != 0) {
        at = dirname(at);
    }
    if (!error) {
        error = !S_ISDIR(st.st_mode) ? ENOTDIR : access(at, W_OK | X_OK) ? errno : 0;
    }
    if (error) {
        log_error(&env->log, "%s: %s: %s", what, path, strerror(error));
    }
    arena_fini(&mem);
    return error ? ERR_INVALID : ERR_OK;
}

static bool is_same_dir(const char *a, const char *b)
{
    struct stat x, y;
    return strcmp(a, b) == 0 ||
           (!stat(a, &x) && !stat(b, &y) && x.st_dev == y.st_dev && x.st_ino == y.st_ino);
}

// *wanted holds the broker ID and cluster ID from the settings and the directories checked so far.
static enum err check_owner(struct env *env, const char *dir, struct plog_owner *wanted)
{
    struct plog_owner stored;
    enum err e = plog_owner_load(env, dir, &stored);
    if (e || stored.broker_id < 0) {
        return e;
    }
    wanted->broker_id = wanted->broker_id < 0 ? stored.broker_id : wanted->broker_id;
    if (!*wanted->cluster_id) {
        memcpy(wanted->cluster_id, stored.cluster_id, sizeof(stored.cluster_id));
    }
    return plog_owner_claim(env, dir, &stored,
                            wanted); // only compares the two owners
}

static enum err check_log_dirs(struct env *env, const struct ksettings *s)
{
    struct plog_owner owner = {.broker_id = (int32_t)s->broker_id};
    enum err e = ERR_OK;
    for (size_t i = 0; i < s->dirs_n && e == ERR_OK; i++) {
        for (size_t k = 0; k < i; k++) {
            if (is_same_dir(s->dirs[i], s->dirs[k])) {
                log_error(&env->log, "log.dirs names %s twice", s->dirs[i]);
                return ERR_INVALID;
            }
        }
        e = check_dir(env, "log.dirs", s->dirs[i]);
        e = e || s->quorum ? e : check_owner(env, s->dirs[i], &owner); // or else kformat_read()
    }
    return e;
}

// ---- the coordination service

static void on_log(void *env, enum reeve_log_level level, const char *line)
{
    if (level <= REEVE_LOG_WARN) {
        log_warn(&((struct env *)env)->log, "%s", line);
    }
}

// Configures a client without connecting it.
static enum err check_service(struct env *env, const struct ksettings *s)
{
    struct arena mem = {0};
    const char *connect = s->zookeeper_connect;
    struct reeve_options options = {
        .servers = arena_fmt(&mem, "%.*s", (int)strcspn(connect, "/"), connect),
        .log = on_log,
        .log_ctx = env};
    struct reeve *zk;
    enum err e = !*options.servers || reeve_new(&zk, &options) ? ERR_INVALID : ERR_OK;
    if (e) {
        log_error(&env->log, "zookeeper.connect=%s: must be host:port,host:port/path", connect);
    } else {
        e = service_secure(&(struct kprogram){.env = env, .set = s}, zk);
        reeve_close(&zk);
    }
    arena_fini(&mem);
    return e;
}

static enum err check_listeners(struct env *env, const struct ksettings *s)
{
    enum err e = secure_listeners(env, s);
    e = e ? e : kauth_check_issuers(env, s);
    for (size_t i = 0; i < s->listeners_n && e == ERR_OK; i++) {
        const struct klistener *l = &s->listeners[i];
        e = l->sasl.kerberos.principal ? check_keytab(env, l) : ERR_OK;
        e = e || klisteners_are_outgoing(s) ? e : check_address(env, l);
    }
    return e;
}

// An env holds one group of TLS settings, so the controller listeners get their own.
static enum err check_quorum(struct env *env, const struct ksettings *s)
{
    struct env *own;
    enum err e = env_uv_new(LOG_WARN, &own);
    if (e) {
        return e;
    }
    own->log.write = env->log.write;
    e = check_listeners(own, s->quorum);
    env_uv_free(&own);
    e = e ? e : check_dir(env, "metadata.log.dir", s->quorum_dir);
    e = e ? e : embedded_check_quorum_dir(&env->log, s);
    struct arena mem = {0};
    struct kformat format;
    e = e ? e : kback_check_start(env, s);
    e = e ? e : kformat_read(env, s, &mem, &format);
    arena_fini(&mem);
    return e;
}

static enum err check_unsafe_keys(struct env *env, const struct ksettings *s)
{
    enum err e = ERR_OK;
    struct buf why = {0};
    for (size_t i = 0; ksettings_next_unsafe(s, &i, &why); buf_clear(&why)) {
        log_error(&env->log, "%.*s", SLICE_ARG(buf_slice(&why)));
        e = ERR_UNSUPPORTED;
    }
    buf_fini(&why);
    return e;
}

// Such a node gets only the warning of a start if other nodes would refuse its certificate.
static bool may_be_alone(const struct options *o)
{
    const struct ksettings *s = &o->settings;
    return o->mode == KMODE_EMBEDDED || (s->is_controller && s->voters_n + s->bootstrap_n <= 1);
}

enum err check_start(struct env *env, const struct options *o)
{
    const struct ksettings *s = &o->settings;
    enum err e = check_unsafe_keys(env, s);
    check_access(&env->log, s);
    e = e ? e : check_listeners(env, s);
    e = e || may_be_alone(o) ? e : secure_check_peers(&env->log, s);
    e = e || !s->is_broker ? e : check_log_dirs(env, s);
    if (o->mode == KMODE_EMBEDDED) {
        return e ? e : check_dir(env, "coordination service", o->coordination);
    }
    if (o->mode == KMODE_ZOOKEEPER) {
        return e ? e : check_service(env, s);
    }
    e = e ? e : check_quorum(env, s);
    e = e || may_be_alone(o) ? e : secure_check_peers(&env->log, s->quorum);
    e = e || o->mode != KMODE_MOVING ? e : check_service(env, s);
    enum err of_cluster = check_kraft(env, s, e == ERR_OK);
    return e ? e : of_cluster;
}

void check_log_to_stderr(void *ctx, enum log_level level, const char *line)
{
    (void)ctx;
    fprintf(stderr, "%s%s\n", level == LOG_ERROR ? "reeve-broker: " : "", line);
}
