// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/os/listeners_tls.h"

#include <strings.h>

#include "broker/config/listeners.h"
#include "broker/config/roles.h"
#include "broker/config/tls.h"
#include "broker/outbound/os/java_options.h"
#include "os/env_uv.h"
#include "tls/names.h"
#include "tls/renewal.h"

enum { HANDSHAKE_STEP_MS = 10000 };

static const char *or_null(const char *text)
{
    return *text ? text : NULL;
}

void secure_default_trust(const char **file, const char **password)
{
    static char path[4096], secret[1024];
    static bool is_read; // the first call comes before any thread uses the texts
    if (!is_read) {
        is_read = true;
        java_option("javax.net.ssl.trustStore", path, sizeof(path));
        java_option("javax.net.ssl.trustStorePassword", secret, sizeof(secret));
    }
    if (!*file && path[0]) {
        *file = path;
        *password = or_null(secret);
    }
}

static struct tls_settings settings_of(const struct ktls *t)
{
    struct tls_settings s = {
        .protocols = or_null(t->protocols),
        .ciphers = or_null(t->ciphers),
        .client_auth = strcmp(t->client_auth, "required") == 0    ? TLS_AUTH_NEED
                       : strcmp(t->client_auth, "requested") == 0 ? TLS_AUTH_WANT
                                                                  : TLS_AUTH_NONE,
        .check_hosts = *t->check_hosts != 0,
        .system_issuers = true,
        .trust_key_entries = true,
    };
    struct env_stores stores = ktls_stores(t);
    env_uv_put_stores(&s, &stores);
    return s;
}

const char *secure_subject(const struct klistener *l, struct arena *mem)
{
    if (!l->tls.is_on || l->sasl.is_on) {
        return NULL;
    }
    char why[TLS_WHY]; // secure_listeners() logs it
    struct tls_settings settings = settings_of(&l->tls);
    struct tls_context *c = tls_context_new(&settings, why);
    const X509 *cert = c ? SSL_CTX_get0_certificate(c->ssl) : NULL;
    char *name = cert ? names_java(X509_get_subject_name(cert)) : NULL;
    const char *subject = name ? arena_fmt(mem, "%s", name) : NULL;
    tls_text_free(name);
    tls_context_free(&c);
    return subject;
}

static void warn_of_ciphers(struct env *env, const struct klistener *l)
{
    struct arena mem = {0};
    for (struct slice rest = slice_str(l->tls.ciphers); rest.n;) {
        const char *name = (const char *)arena_copy(&mem, ksetting_next_word(&rest, ',')).p;
        if (tls_lacks_cipher(name)) {
            log_warn(&env->log,
                     "ssl.cipher.suites: %s has no effect on %s: OpenSSL does not have it", name,
                     l->name);
        }
    }
    arena_fini(&mem);
}

// Kafka has no key for revocation checks. A Java property turns them on.
static bool is_revocation_check_on(void)
{
    char value[8];
    return java_option("com.sun.net.ssl.checkRevocation", value, sizeof(value)) &&
           strcasecmp(value, "true") == 0;
}

static enum err check_trust(struct env *env, const struct tls_settings *s, bool is_inter_broker)
{
    bool checks_clients = s->client_auth != TLS_AUTH_NONE;
    if ((checks_clients || is_inter_broker) && is_revocation_check_on()) {
        log_error(&env->log, "KAFKA_OPTS: com.sun.net.ssl.checkRevocation is not supported, so "
                             "revoked certificates would be accepted; remove it to start anyway");
        return ERR_UNSUPPORTED;
    }
    if (checks_clients && !s->trust_store) {
        log_error(&env->log, "ssl.client.auth needs ssl.truststore.location, or else every issuer "
                             "that this system trusts could admit clients");
        return ERR_INVALID;
    }
    return ERR_OK;
}

// Others dial a voter at its address in controller.quorum.voters.
static struct env_uv_peers peers_of(const struct ksettings *s)
{
    const struct klistener *l = &s->listeners[s->inter];
    bool logs_in_with_it = l->tls.asks_certificates && !l->sasl.is_on;
    if (s->is_client || (klisteners_are_outgoing(s) && !logs_in_with_it)) {
        return (struct env_uv_peers){0};
    }
    const struct kcontroller *voter = s->is_quorum ? kroles_voter(s, s->broker_id) : NULL;
    const char *host = voter ? voter->host : l->advertised_host;
    return (struct env_uv_peers){.dials = true,
                                 .is_dialed = !klisteners_are_outgoing(s),
                                 .host = host && *host ? host : NULL};
}

enum err secure_check_peers(const struct logger *log, const struct ksettings *s)
{
    if (s->inter >= s->listeners_n || !s->listeners[s->inter].tls.is_on || !peers_of(s).dials) {
        return ERR_OK;
    }
    char why[TLS_WHY];
    struct env_uv_peers p = peers_of(s);
    struct tls_settings settings = settings_of(&s->listeners[s->inter].tls);
    secure_default_trust(&settings.trust_store, &settings.trust_password);
    struct tls_context *c = tls_context_new(&settings, why);
    bool is_good = c && !renewal_find_flaws(c, p.is_dialed, p.host, 0, why);
    tls_context_free(&c);
    if (!is_good) {
        log_error(log, "listeners: %s cannot connect the nodes: %s", s->listeners[s->inter].name,
                  why);
    }
    return is_good ? ERR_OK : ERR_INVALID;
}

enum err secure_listeners(struct env *env, const struct ksettings *s)
{
    _Static_assert((int)KLISTENERS_MAX <= (int)ENV_NUMBERED_MAX, "a listener has no number");
    struct tls_settings settings[KLISTENERS_MAX];
    struct env_uv_keys keys[KLISTENERS_MAX];
    const char *trust = NULL, *password = NULL;
    secure_default_trust(&trust, &password);
    env_uv_trust_by_default(env, trust, password);
    bool any = false;
    for (size_t i = 0; i < s->listeners_n; i++) {
        const struct klistener *l = &s->listeners[i];
        warn_of_ciphers(env, l);
        keys[i] = (struct env_uv_keys){.reload = true, .answer_ms = HANDSHAKE_STEP_MS};
        if (l->tls.is_on) {
            settings[i] = settings_of(&l->tls);
            secure_default_trust(&settings[i].trust_store, &settings[i].trust_password);
            if (check_trust(env, &settings[i], i == s->inter)) {
                return ERR_UNSUPPORTED;
            }
            keys[i].settings = &settings[i];
            keys[i].peers = i == s->inter ? peers_of(s) : keys[i].peers;
            any = true;
        }
    }
    return any ? env_uv_secure_numbered(env, keys, s->listeners_n) : ERR_OK;
}
