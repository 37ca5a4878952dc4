// SPDX-License-Identifier: Apache-2.0
#include "broker/main/service.h"

#include <stdlib.h>

#include "broker/main/embedded.h"
#include "broker/main/options.h"
#include "broker/main/secure.h"
#include "broker/main/sides.h"
#include "broker/outbound/os/java_options.h"
#include "reeve/kerberos.h"
#include "sasl/login.h"

static enum err use_module(const struct jaas_module *m, struct reeve *zk, struct buf *why)
{
    struct arena a = {0};
    struct slice user = jaas_option(m, "username"), password = jaas_option(m, "password");
    bool good = user.n && password.p &&
                !reeve_use_sasl(zk, arena_fmt(&a, "%.*s", SLICE_ARG(user)),
                                arena_fmt(&a, "%.*s", SLICE_ARG(password)));
    if (!good) {
        buf_fmt(why, "the section Client of the JAAS file needs a username and a password");
    }
    arena_fini(&a);
    return good ? ERR_OK : ERR_INVALID;
}

static enum err use_kerberos(const struct login *l, struct reeve *zk, struct buf *why)
{
    char service[256], server[512];
    struct reeve_kerberos_options o = {
        .principal = l->principal, .keytab = login_keytab(l), .ticket_cache = l->ticket_cache};
    if (java_option("zookeeper.sasl.client.username", service, sizeof(service))) {
        o.service = service;
    }
    if (java_option("zookeeper.server.principal", server, sizeof(server))) {
        o.server_principal = server;
    }
    if (reeve_use_kerberos(zk, &o)) { // libreeve has logged what is missing
        buf_fmt(why, "the section Client of the JAAS file has no usable keytab or ticket");
        return ERR_INVALID;
    }
    return ERR_OK;
}

// A module of any class may have a username and a password, even one that login_read() refuses.
static enum err use_section(const struct jaas *file, const struct jaas_section *client,
                            struct reeve *zk, struct buf *why)
{
    struct login l;
    bool kerberos = login_read(&l, file, "Client", why) == ERR_OK && l.kerberos;
    buf_clear(why);
    enum err e = kerberos ? use_kerberos(&l, zk, why) : use_module(&client->modules[0], zk, why);
    login_fini(&l);
    return e;
}

// Returns whether the client has a login. An unusable login in the JAAS file causes a warning.
static bool use_login(const struct kprogram *p, struct reeve *zk)
{
    const char *flags = getenv("KAFKA_OPTS");
    if (!p->set->jaas_text.n || (flags && strstr(flags, "-Dzookeeper.sasl.client=false"))) {
        return false;
    }
    struct jaas file = {0};
    struct buf why = {0};
    enum err e = jaas_read(&file, p->set->jaas_file, p->set->jaas_text, &why);
    const struct jaas_section *client = e ? NULL : jaas_find(&file, SLICE_LIT("Client"));
    bool has = client && client->n && use_section(&file, client, zk, &why) == ERR_OK;
    if (why.n) {
        log_warn(&p->env->log, "no login at the coordination service: %.*s",
                 SLICE_ARG(buf_slice(&why)));
    }
    jaas_fini(&file);
    buf_fini(&why);
    return has;
}

static enum err secure_outside(const struct kprogram *p, struct reeve *zk)
{
    bool is_authenticated = use_login(p, zk) || (p->set->zk_tls && *p->set->zk_key_store);
    if (p->set->zk_set_acl && !is_authenticated) {
        log_error(&p->env->log, "zookeeper.set.acl=true needs a login in the section Client of the "
                                "JAAS file, or TLS with zookeeper.ssl.keystore.location");
        return ERR_INVALID;
    }
    return p->set->zk_tls ? secure_zk_client(p->env, p->set, zk) : ERR_OK;
}

enum err service_secure(void *program, struct reeve *zk)
{
    const struct kprogram *p = program;
    if (p->mode == KMODE_QUORUM || p->mode == KMODE_EMBEDDED) {
        embedded_admit(p->embedded, zk);
        return ERR_OK;
    }
    enum err e = secure_outside(p, zk);
    return e || p->mode != KMODE_MOVING ? e : sides_admit(p->sides, zk);
}

enum err service_connect(const struct kprogram *p, enum service_side side, struct reeve **zk)
{
    struct arena mem = {0};
    const char *connect = p->set->zookeeper_connect;
    struct reeve_options o = {.servers =
                                  arena_fmt(&mem, "%.*s", (int)strcspn(connect, "/"), connect),
                              .session_timeout_ms = (int32_t)p->set->session_ms};
    enum err e = !*o.servers || reeve_new(zk, &o) ? ERR_INVALID : ERR_OK;
    arena_fini(&mem);
    if (e) {
        log_error(&p->env->log, "zookeeper.connect=%s: must be host:port,host:port/path", connect);
    } else if (side == SERVICE_INSIDE) {
        embedded_admit(p->embedded, *zk);
    } else {
        e = secure_outside(p, *zk);
    }
    if (!e && reeve_start(*zk)) {
        log_error(&p->env->log, "cannot start a thread");
        e = ERR_IO;
    }
    return e;
}
