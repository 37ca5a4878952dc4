// SPDX-License-Identifier: Apache-2.0
#include "broker/main/secure.h"

#include "broker/outbound/os/listeners_tls.h"
#include "client_tls/cipher_tls.h"
#include "os/env_uv.h"

static const char *or_null(const char *text)
{
    return *text ? text : NULL;
}

// libreeve does not log warnings about its stores, so this function loads them once more.
static void warn_of_stores(struct env *env, const struct reeve_tls_options *o)
{
    char why[TLS_WHY];
    struct tls_settings s = {.key_store = o->key_file,
                             .key_password = o->key_password,
                             .trust_store = o->trust_file,
                             .trust_password = o->trust_password};
    struct tls_context *c = tls_context_new(&s, why);
    for (struct slice rest = slice_str(c ? c->warnings : ""); rest.n;) {
        struct slice line = ksetting_next_word(&rest, '\n');
        log_warn(&env->log, "%.*s", SLICE_ARG(line));
    }
    tls_context_free(&c);
}

enum err secure_zk_client(struct env *env, const struct ksettings *s, struct reeve *zk)
{
    struct reeve_tls_options o = {
        .trust_file = or_null(s->zk_trust_store),
        .trust_password = or_null(s->zk_trust_password),
        .key_file = or_null(s->zk_key_store),
        .key_password = or_null(s->zk_key_password),
        .any_host = !*s->zk_check_hosts,
    };
    struct cipher_tls_limits limits = {.protocols = s->zk_protocols, .ciphers = s->zk_ciphers};
    secure_default_trust(&o.trust_file, &o.trust_password);
    warn_of_stores(env, &o);
    if (cipher_tls_use(zk, &o, limits)) { // libreeve has logged which file is wrong
        log_error(&env->log, "zookeeper.ssl.*: cannot use TLS for the coordination service");
        return ERR_INVALID;
    }
    return ERR_OK;
}
