// SPDX-License-Identifier: Apache-2.0
//
// Whoever may alter the cluster writes this text, and names the host to which the broker presents
// its credentials. That person need not have access to the broker's machine. So the text must bring
// its credentials along, and reaches a file or URL only if the broker's KAFKA_OPTS allows that.
// Any other key is refused, because ignoring it could make a link less safe than it seems.
#include "broker/outbound/foreign/text.h"

#include "base/slice_text.h"
#include "broker/auth/sealed.h"
#include "broker/config/iam.h"
#include "broker/config/java_option.h"
#include "broker/config/oauth.h"
#include "broker/config/roles.h"

#define ALLOWED_URLS    "org.apache.kafka.sasl.oauthbearer.allowed.urls"
#define ALLOWED_KEYTABS "reeve.link.allowed.keytabs"
#define REVOCATION      "com.sun.net.ssl.checkRevocation"

static const char open_keys[] =
    "bootstrap.servers client.id default.api.timeout.ms security.protocol ssl.enabled.protocols "
    "ssl.cipher.suites ssl.endpoint.identification.algorithm ssl.keystore.type "
    "ssl.keystore.certificate.chain ssl.truststore.type ssl.truststore.certificates "
    "sasl.mechanism sasl.username sasl.kerberos.principal sasl.kerberos.keytab "
    "sasl.kerberos.service.name sasl.oauthbearer.token.endpoint.url sasl.oauthbearer.scope "
    "sasl.oauthbearer.sub.claim.name sasl.oauthbearer.client.credentials.client.id "
    "sasl.login.callback.handler.class sasl.client.callback.handler.class";
static const char secret_keys[] = "ssl.keystore.key ssl.key.password sasl.jaas.config "
                                  "sasl.password sasl.oauthbearer.client.credentials.client.secret";

static bool is_in(struct slice list, char separator, struct slice word)
{
    while (list.n && word.n) {
        if (slice_eq(ksetting_next_word(&list, separator), word)) {
            return true;
        }
    }
    return false;
}

// ---- keys

// The key of a broken line may be a part of a secret.
static const char *shown(const struct kgiven *g)
{
    const char *dot = strchr(g->key, '.');
    return dot && !g->key[strspn(g->key, "abcdefghijklmnopqrstuvwxyz.")] && *g->value ? g->key
                                                                                      : "this key";
}

static enum err check_keys(const struct ksettings *s, bool *has_secret, struct buf *why)
{
    for (size_t i = 0; i < s->given_n; i++) {
        const struct kgiven *g = s->given[i];
        bool is_secret = is_in(slice_str(secret_keys), ' ', g->name.name);
        *has_secret |= is_secret && *g->value;
        if (!is_secret && !is_in(slice_str(open_keys), ' ', g->name.name)) {
            buf_fmt(why,
                    "%s: a link does not take %s; `reeve kafka link` turns files and config "
                    "providers into what it takes",
                    g->where, shown(g));
            return ERR_INVALID;
        }
    }
    const struct kgiven *servers = ksettings_given(s, SLICE_LIT("bootstrap.servers"));
    if (!servers || !slice_trim(slice_str(servers->value)).n) {
        buf_fmt(why, "the link's settings lack bootstrap.servers");
        return ERR_INVALID;
    }
    return ERR_OK;
}

static enum err check_protocol(const struct ksettings *s, struct buf *why)
{
    const struct klistener *l = s->listeners;
    for (size_t i = 0; i < s->given_n; i++) {
        const struct kgiven *g = s->given[i];
        if (*g->value && ((!l->tls.is_on && slice_has_prefix(g->name.name, SLICE_LIT("ssl."))) ||
                          (!l->sasl.is_on && slice_has_prefix(g->name.name, SLICE_LIT("sasl."))))) {
            buf_fmt(why, "%s: %s would have no effect, because security.protocol is %s", g->where,
                    g->key, l->protocol);
            return ERR_INVALID;
        }
        if (!l->sasl.iam && slice_ends_with(g->name.name, ".handler.class")) {
            buf_fmt(why, "%s: a link does not take %s, except with Amazon's handlers", g->where,
                    g->key);
            return ERR_INVALID;
        }
    }
    return ERR_OK;
}

// ---- what KAFKA_OPTS allows

static struct slice option_of(const struct ksettings *file, const char *name)
{
    return kjava_option(file->variable ? file->variable("KAFKA_OPTS") : NULL, name);
}

static enum err check_revocation(const struct ksettings *file, struct buf *why)
{
    if (!ksetting_same_word(option_of(file, REVOCATION), SLICE_LIT("true"))) {
        return ERR_OK;
    }
    buf_fmt(why, "KAFKA_OPTS: " REVOCATION " is not supported, so a link would accept revoked "
                 "certificates");
    return ERR_UNSUPPORTED;
}

static enum err check_allowed(const struct ksettings *file, const char *option, const char *what,
                              const char *value, struct buf *why)
{
    if (is_in(option_of(file, option), ',', slice_str(value))) {
        return ERR_OK;
    }
    buf_fmt(why, "the link's %s must be listed in -D%s in the KAFKA_OPTS of each broker", what,
            option);
    return ERR_DENIED;
}

// Kafka 4 needs the file of a node's own token in the same list, so it may well be there.
static bool is_own_token(const struct ksettings *file, const char *path)
{
    for (const struct ksettings *s = file; s; s = s->quorum) {
        for (const struct klistener *l = s->listeners; l < s->listeners + s->listeners_n; l++) {
            const struct koauth_settings *o = l->sasl.oauth;
            if (o && ((o->token.path && strcmp(o->token.path, path) == 0) ||
                      (o->keys.bearer_path && strcmp(o->keys.bearer_path, path) == 0))) {
                return true;
            }
        }
    }
    return false;
}

static enum err check_oauth(const struct ksettings *file, const struct koauth_settings *o,
                            struct buf *why)
{
    if (*o->tls.key_store || *o->tls.trust_store) {
        buf_fmt(why, "the login module of a link takes its stores as PEM, and not as files");
        return ERR_INVALID;
    }
    if (o->token.path && is_own_token(file, o->token.path)) {
        buf_fmt(why, "a link cannot log in with the token of the broker itself");
        return ERR_DENIED;
    }
    return check_allowed(file, ALLOWED_URLS, o->token.key, o->token.url, why);
}

// The source names further hosts, so each login checks its own, too.
static enum err check_iam(struct kforeign_text *t, const struct ksettings *file, struct buf *why)
{
    struct kiam_settings *iam = t->set.listeners->sasl.iam;
    if (!*iam->key_id) {
        struct slice hosts = option_of(file, KIAM_ALLOWED_HOSTS);
        iam->allowed_hosts = arena_fmt(&t->set.mem, "%.*s", SLICE_ARG(hosts));
    }
    for (size_t i = 0; i < t->own.bootstrap_n; i++) {
        if (!kiam_allows(iam, t->own.bootstrap[i].host, why)) {
            return ERR_DENIED;
        }
    }
    t->set.variable = file->variable;
    t->set.read_file = file->read_file;
    return kiam_read_machine(&t->set, iam, t->own.bootstrap->host, why);
}

static enum err check_login(struct kforeign_text *t, const struct ksettings *file, struct buf *why)
{
    const struct ksasl *as = &t->set.listeners->sasl;
    if (as->iam) {
        return check_iam(t, file, why);
    }
    if (!as->is_on || as->own_mechanism != KSASL_GSSAPI) {
        return as->oauth ? check_oauth(file, as->oauth, why) : ERR_OK;
    }
    if (!*as->kerberos.principal || !*as->kerberos.keytab) {
        buf_fmt(why, "with sasl.mechanism=GSSAPI, a link needs a principal, and the path of its "
                     "keytab on the brokers");
        return ERR_INVALID;
    }
    return check_allowed(file, ALLOWED_KEYTABS, "keytab", as->kerberos.keytab, why);
}

// ---- storing

static enum err seal(struct kforeign_text *t, struct slice plain, const struct ksettings *file,
                     struct slice salt, struct buf *why)
{
    if (!*file->encoder_secret) {
        t->exposure = kroles_check_secret(file);
        t->stored = t->exposure ? SLICE_NULL : plain;
        return ERR_OK;
    }
    t->stored = ksealed_make(file->encoder_secret, plain, salt, &t->set.mem);
    if (!t->stored.p) {
        buf_fmt(why, "OpenSSL cannot encrypt the link's settings");
    }
    return t->stored.p ? ERR_OK : ERR_IO;
}

static struct slice unseal(struct slice text, const struct ksettings *file, struct arena *mem)
{
    struct slice plain = ksealed_open(file->encoder_secret, text, mem);
    return plain.p ? plain : ksealed_open(file->encoder_old_secret, text, mem);
}

enum err kforeign_text_read(struct kforeign_text *t, struct slice text,
                            const struct ksettings *file, struct slice salt, struct buf *why)
{
    struct ksettings *s = &t->set;
    t->stored = ksealed_is(text) ? unseal(text, file, &s->mem) : arena_copy(&s->mem, text);
    if (!t->stored.p && text.n) {
        buf_fmt(why, "this broker's password.encoder.secret cannot decrypt the link's settings; "
                     "all brokers need the same one");
        return ERR_INVALID;
    }
    struct buf warnings = {0}; // those that matter are errors here
    bool has_secret = false;
    enum err e = ksettings_parse(s, "the link's settings", t->stored, why);
    e = e ? e : check_keys(s, &has_secret, why);
    e = e ? e : kclient_settings_finish(s, &t->own, &warnings, why);
    e = e ? e : check_protocol(s, why);
    e = e || !s->listeners->tls.is_on ? e : check_revocation(file, why);
    e = e ? e : check_login(t, file, why);
    buf_fini(&warnings);
    return e || !has_secret ? e : seal(t, t->stored, file, salt, why);
}
