// SPDX-License-Identifier: Apache-2.0
#include "daemon/secure.h"

#include "os/env_uv.h"

static enum tls_client_auth auth_of(const char *word)
{
    struct slice s = slice_str(word);
    return slice_eq_str(s, "none")   ? TLS_AUTH_NONE
           : slice_eq_str(s, "want") ? TLS_AUTH_WANT
                                     : TLS_AUTH_NEED;
}

// The settings of both kinds have the same names in struct config, but for their beginning.
#define SETTINGS(c, kind, name)                                                                   \
    {                                                                                             \
        .prefix = (name), .key_store = (c)->kind##_key_store,                                     \
        .key_password = (c)->kind##_key_password,                                                 \
        .key_password_file = (c)->kind##_key_password_file,                                       \
        .trust_store = (c)->kind##_trust_store, .trust_password = (c)->kind##_trust_password,     \
        .trust_password_file = (c)->kind##_trust_password_file, .protocol = (c)->kind##_protocol, \
        .protocols = (c)->kind##_protocols, .ciphers = (c)->kind##_ciphers,                       \
        .client_auth = auth_of((c)->kind##_client_auth), .crl = (c)->kind##_crl,                  \
    }

static enum err check(const struct env *env, const struct tls_settings *s, const char *why)
{
    if (!s->key_store) {
        log_error(&env->log,
                  "%s needs a certificate: set %skeyStore.location to a PEM file with the private "
                  "key and its certificate, or to a PKCS12 file",
                  why, s->prefix);
        return ERR_INVALID;
    }
    if (!s->trust_store && s->client_auth != TLS_AUTH_NONE) {
        log_warn(&env->log,
                 "%strustStore.location is not set: certificates of the issuers that this system "
                 "trusts are accepted",
                 s->prefix);
    }
    return ERR_OK;
}

enum err secure_connections(struct env *env, const struct config *c)
{
    struct tls_settings clients = SETTINGS(c, ssl, "ssl.");
    struct tls_settings servers = SETTINGS(c, quorum_ssl, "ssl.quorum.");
    bool for_clients = c->secure_port > 0 || c->client_unified;
    bool for_servers =
        (c->quorum_tls || c->quorum_unified) && (c->servers != NULL || c->dynamic_file != NULL);
    servers.check_hosts = c->quorum_ssl_check_hosts;
    struct tls_settings web = servers;
    bool for_web = c->admin_enable && (c->admin_https || c->admin_unified);
    web.client_auth = c->admin_client_auth ? TLS_AUTH_NEED : TLS_AUTH_NONE;
    if (!for_clients && !for_servers && !for_web) {
        return ERR_OK;
    }
    if ((for_clients &&
         check(env, &clients,
               c->secure_port > 0 ? "secureClientPort" : "client.portUnification")) ||
        (for_servers && check(env, &servers, c->quorum_tls ? "sslQuorum" : "portUnification"))) {
        return ERR_INVALID;
    }
    return env_uv_secure(env,
                         &(struct env_uv_keys){.settings = for_clients ? &clients : NULL,
                                               .record_per_frame = true,
                                               .reload = c->client_reload,
                                               .answer_ms = (int32_t)c->ssl_answer_ms},
                         &(struct env_uv_keys){.settings = for_servers ? &servers : NULL,
                                               .reload = c->quorum_reload,
                                               .answer_ms = (int32_t)c->quorum_ssl_answer_ms},
                         &(struct env_uv_keys){.settings = for_web ? &web : NULL,
                                               .reload = c->quorum_reload,
                                               .answer_ms = (int32_t)c->quorum_ssl_answer_ms});
}
