// SPDX-License-Identifier: Apache-2.0
//
// Kafka looks for the login modules of a listener and a mechanism in this order:
//   listener.name.NAME.MECHANISM.sasl.jaas.config
//   the section NAME.KafkaServer of the JAAS file, then its section KafkaServer
// Kafka ignores sasl.jaas.config without a mechanism. This broker uses it as the last resort.
#include "broker/config/jaas.h"

#include "base/slice_text.h"
#include "broker/config/iam.h"
#include "broker/config/listeners.h"
#include "broker/config/oauth.h"
#include "broker/limits.h"
#include "sasl/jaas.h"
#include "sasl/principal.h"

static const struct {
    const char *name, *key, *module; // module: the suffix of the login module's class
} mechanisms[] = {
    [KSASL_PLAIN] = {"PLAIN", "plain.sasl.jaas.config", ".PlainLoginModule"},
    [KSASL_SCRAM_SHA_256] = {"SCRAM-SHA-256", "scram-sha-256.sasl.jaas.config",
                             ".ScramLoginModule"},
    [KSASL_SCRAM_SHA_512] = {"SCRAM-SHA-512", "scram-sha-512.sasl.jaas.config",
                             ".ScramLoginModule"},
    [KSASL_GSSAPI] = {"GSSAPI", "gssapi.sasl.jaas.config", ".Krb5LoginModule"},
    [KSASL_OAUTHBEARER] = {"OAUTHBEARER", "oauthbearer.sasl.jaas.config",
                           ".OAuthBearerLoginModule"},
    [KSASL_MSK_IAM] = {"AWS_MSK_IAM", NULL, ".IAMLoginModule"},
};

static const char general_key[] = "sasl.jaas.config";

const char *ksasl_name(enum ksasl_mechanism m)
{
    return mechanisms[m].name;
}

enum ksasl_mechanism ksasl_find(struct slice name)
{
    enum ksasl_mechanism m = 0;
    while (m < KSASL_MECHANISMS && !slice_eq_str(name, mechanisms[m].name)) {
        m++;
    }
    return m;
}

struct slice ksasl_password(const struct ksasl *s, struct slice user)
{
    for (size_t i = s->users_n; i-- > 0;) { // the last entry wins
        if (slice_eq(s->users[i].name, user)) {
            return s->users[i].password;
        }
    }
    return SLICE_NULL;
}

// ---- login modules

static void read_plain_users(struct ksettings *s, struct ksasl *to, const struct jaas_module *m)
{
    static const struct slice prefix = SLICE_LIT("user_");
    struct ksasl_user *all = arena_alloc(&s->mem, (to->users_n + m->n + 1) * sizeof(*all));
    size_t n = 0;
    for (size_t i = 0; i < m->n; i++) {
        if (slice_has_prefix(m->options[i].key, prefix)) {
            all[n++] =
                (struct ksasl_user){arena_copy(&s->mem, slice_skip(m->options[i].key, prefix.n)),
                                    arena_copy(&s->mem, m->options[i].value)};
        }
    }
    // The password of an earlier module wins. Kafka: JaasContext.configEntryOption().
    memcpy(all + n, to->users ? to->users : all, to->users_n * sizeof(*all));
    to->users_n += n;
    to->users = all;
}

// NULL: the option is missing or empty.
static const char *option(struct ksettings *s, const struct jaas_module *m, const char *key)
{
    struct slice value = jaas_option(m, key);
    return value.n ? arena_fmt(&s->mem, "%.*s", SLICE_ARG(value)) : NULL;
}

// Reads the login modules of one mechanism. False: the section has no such module.
static bool read_section(struct ksettings *s, struct ksasl *to, enum ksasl_mechanism m,
                         const struct jaas_section *section)
{
    bool any = false;
    for (size_t i = 0; section && i < section->n; i++) {
        const struct jaas_module *module = &section->modules[i];
        if (!slice_ends_with(module->class, mechanisms[m].module)) {
            continue;
        }
        any = true;
        if (to->iam) {
            kiam_read_module(s, to->iam, module);
        } else if (m == KSASL_PLAIN) {
            read_plain_users(s, to, module);
        } else if (m == KSASL_GSSAPI) {
            to->kerberos = (struct ksasl_kerberos){.principal = option(s, module, "principal"),
                                                   .keytab = option(s, module, "keyTab"),
                                                   .service = option(s, module, "serviceName")};
        } else if (m == KSASL_OAUTHBEARER) {
            koauth_read_module(s, to->oauth, module);
        }
        if (m == to->own_mechanism) {
            to->own.name = arena_copy(&s->mem, jaas_option(module, "username"));
            to->own.password = arena_copy(&s->mem, jaas_option(module, "password"));
            to->own_is_token =
                ksetting_same_word(jaas_option(module, "tokenauth"), SLICE_LIT("true"));
        }
    }
    return any;
}

static const struct jaas_section *find_section(struct ksettings *s, const char *listener,
                                               const struct jaas *j)
{
    char *name = arena_fmt(&s->mem, "%s.KafkaServer", listener);
    for (char *c = name; *c != '.'; c++) {
        *c = (char)(*c >= 'A' && *c <= 'Z' ? *c + 32 : *c);
    }
    const struct jaas_section *own = jaas_find(j, slice_str(name));
    return own ? own : jaas_find(j, SLICE_LIT("KafkaServer"));
}

// The messages of jaas_read_modules() show no values, so they cannot leak a password.
static enum err read_jaas_config(struct ksettings *s, struct klistener *l, enum ksasl_mechanism m,
                                 const struct kgiven *g, bool *any, struct buf *why)
{
    struct jaas j;
    const char *where = arena_fmt(&s->mem, "%s: %s", g->where, g->key);
    enum err e = jaas_read_modules(&j, where, slice_str(g->value), why);
    *any = e == ERR_OK && read_section(s, &l->sasl, m, &j.sections[0]);
    jaas_fini(&j);
    return e;
}

static enum err read_modules(struct ksettings *s, struct klistener *l, enum ksasl_mechanism m,
                             const struct jaas *file, bool *any, struct buf *why)
{
    struct kgiven *g = ksettings_own_of_listener(s, l->name, mechanisms[m].key);
    if (g && *g->value) {
        return read_jaas_config(s, l, m, g, any, why);
    }
    *any = read_section(s, &l->sasl, m, find_section(s, l->name, file));
    if (*any || g) {
        return ERR_OK;
    }
    g = ksettings_own_of_listener(s, l->name, general_key);
    g = g ? g : ksettings_given(s, slice_str(general_key));
    if (!g || !*g->value) {
        return ERR_OK;
    }
    g->is_used = true;
    return read_jaas_config(s, l, m, g, any, why);
}

// ---- mechanisms

static enum err read_mechanisms(struct ksettings *s, struct klistener *l, struct buf *why)
{
    struct slice rest = slice_str(ksettings_of_listener(s, l->name, "sasl.enabled.mechanisms"));
    while (rest.n) {
        struct slice name = ksetting_next_word(&rest, ',');
        enum ksasl_mechanism m = ksasl_find(name);
        if (m == KSASL_MECHANISMS) {
            buf_fmt(why,
                    "sasl.enabled.mechanisms: %s has %.*s, and this version has GSSAPI, "
                    "OAUTHBEARER, PLAIN, SCRAM-SHA-256 and SCRAM-SHA-512",
                    l->name, SLICE_ARG(name));
            return ERR_UNSUPPORTED;
        }
        l->sasl.mechanisms |= 1U << m;
    }
    if (!l->sasl.mechanisms) {
        buf_fmt(why, "sasl.enabled.mechanisms: %s has none", l->name);
        return ERR_INVALID;
    }
    return ERR_OK;
}

static enum err read_kerberos(struct ksettings *s, struct klistener *l, struct buf *why)
{
    static const char rules_key[] = "sasl.kerberos.principal.to.local.rules";
    struct ksasl_kerberos *k = &l->sasl.kerberos;
    const char *service = ksettings_of_listener(s, l->name, "sasl.kerberos.service.name");
    if (!k->principal) {
        buf_fmt(why,
                "listeners: %s has GSSAPI, and nothing names its principal and keyTab: set "
                "listener.name.%s.%s, with com.sun.security.auth.module.Krb5LoginModule, or "
                "change sasl.enabled.mechanisms",
                l->name, l->name, mechanisms[KSASL_GSSAPI].key);
        return ERR_INVALID;
    }
    if (*service && k->service && strcmp(service, k->service) != 0) {
        buf_fmt(why, "sasl.kerberos.service.name=%s: the login module of %s has serviceName=%s",
                service, l->name, k->service);
        return ERR_INVALID;
    }
    if (*service) {
        k->service = service;
    } else if (!k->service) {
        k->service = arena_fmt(&s->mem, "%.*s", (int)strcspn(k->principal, "/@"), k->principal);
    }
    struct principal_rules *rules;
    struct buf wrong = {0};
    k->rules = ksettings_of_listener(s, l->name, rules_key);
    enum err e = principal_rules_of_kafka(k->rules, &rules, &wrong);
    if (e) {
        buf_fmt(why, "%s %.*s", rules_key, SLICE_ARG(buf_slice(&wrong)));
    }
    principal_rules_free(&rules);
    buf_fini(&wrong);
    return e;
}

// Reads listener.name.NAME.PREFIXKEY. An invalid value stays unused, and so gets a warning.
static void read_number(struct ksettings *s, const struct klistener *l, struct slice prefix,
                        const char *key, int64_t *to)
{
    struct ksetting row = *ksetting_find(slice_str(key));
    struct kgiven *g =
        ksettings_own_of_listener(s, l->name, arena_fmt(&s->mem, "%.*s%s", SLICE_ARG(prefix), key));
    row.at = 0;
    if (g) {
        g->is_used = ksetting_read(&row, slice_str(g->value), to, NULL);
    }
}

// Kafka: SaslChannelBuilder.createConnectionsMaxReauthMsMap().
static void read_limits(struct ksettings *s, struct klistener *l)
{
    static const char reauth_key[] = "connections.max.reauth.ms";
    int64_t reauth_ms = s->reauth_ms, bytes = s->login_bytes_max;
    read_number(s, l, SLICE_LIT(""), reauth_key, &reauth_ms);
    read_number(s, l, SLICE_LIT(""), "sasl.server.max.receive.size", &bytes);
    l->sasl.login_bytes_max =
        bytes > 0 && bytes < KLIMIT_LOGIN_REQUEST_BYTES ? bytes : KLIMIT_LOGIN_REQUEST_BYTES;
    for (enum ksasl_mechanism m = 0; m < KSASL_MECHANISMS; m++) {
        struct slice prefix = slice_of(mechanisms[m].key, strlen(mechanisms[m].name) + 1);
        l->sasl.reauth_ms[m] = reauth_ms;
        if (l->sasl.mechanisms & 1U << m) {
            read_number(s, l, prefix, reauth_key, &l->sasl.reauth_ms[m]);
        }
    }
}

static const char *own_mechanism_of(const struct ksettings *s)
{
    return s->is_quorum ? s->sasl_controller : s->sasl_inter;
}

// Checks that this node can authenticate to the other brokers, or to the controllers.
static enum err check_own_login(const struct ksettings *s, const struct klistener *l,
                                struct buf *why)
{
    const struct ksasl *sasl = &l->sasl;
    const char *who =
        s->is_quorum ? "nodes connect to controllers" : "brokers connect to each other";
    if (sasl->own_mechanism == KSASL_MECHANISMS ||
        !(sasl->mechanisms & 1U << sasl->own_mechanism)) {
        buf_fmt(why, "sasl.mechanism.%s.protocol=%s: %s on %s, which does not have this mechanism",
                s->is_quorum ? "controller" : "inter.broker", own_mechanism_of(s), who, l->name);
        return ERR_INVALID;
    }
    bool has_password =
        sasl->own_mechanism != KSASL_GSSAPI && sasl->own_mechanism != KSASL_OAUTHBEARER;
    if (has_password && (!sasl->own.name.n || !sasl->own.password.n)) {
        buf_fmt(why,
                "listeners: %s on %s, so its login module for %s needs a username and a password",
                who, l->name, ksasl_name(sasl->own_mechanism));
        return ERR_INVALID;
    }
    return ERR_OK;
}

// A further controller listener may become the first one, and nodes that have made that change
// already log in there as its own user. That of a token is unknown without a request to the issuer.
static enum ksasl_mechanism future_mechanism(const struct ksettings *s, const struct klistener *l)
{
    unsigned usable = l->sasl.mechanisms & ~(1U << KSASL_OAUTHBEARER);
    enum ksasl_mechanism named = ksasl_find(slice_str(own_mechanism_of(s))), first = 0;
    while (first < KSASL_MECHANISMS && !(usable & 1U << first)) {
        first++;
    }
    return usable & 1U << named ? named : first;
}

static enum err read_listener(struct ksettings *s, struct klistener *l, const struct jaas *file,
                              struct buf *warnings, struct buf *why)
{
    bool is_inter = l == &s->listeners[s->inter], is_outgoing = klisteners_are_outgoing(s);
    l->sasl.own_mechanism =
        is_inter ? ksasl_find(slice_str(own_mechanism_of(s))) : KSASL_MECHANISMS;
    enum err e = ERR_OK;
    if (is_outgoing) {
        ksettings_own_of_listener(s, l->name, "sasl.enabled.mechanisms"); // for the controllers
        l->sasl.mechanisms = 1U << l->sasl.own_mechanism;
    } else {
        e = read_mechanisms(s, l, why);
    }
    if (s->is_quorum && !is_inter) {
        l->sasl.own_mechanism = future_mechanism(s, l);
    }
    read_limits(s, l);
    l->sasl.oauth = l->sasl.mechanisms & 1U << KSASL_OAUTHBEARER ? koauth_settings_new(s) : NULL;
    for (enum ksasl_mechanism m = 0; m < KSASL_MECHANISMS && e == ERR_OK; m++) {
        bool any = true;
        if (l->sasl.mechanisms & 1U << m) {
            e = read_modules(s, l, m, file, &any, why);
        }
        if (e == ERR_OK && !any && m == KSASL_PLAIN && !is_outgoing) {
            buf_fmt(why,
                    "listeners: nothing names the users of %s: set listener.name.%s.%s, with "
                    "org.apache.kafka.common.security.plain.PlainLoginModule",
                    l->name, l->name, mechanisms[m].key);
            e = ERR_INVALID;
        }
    }
    if (e == ERR_OK && l->sasl.mechanisms & 1U << KSASL_GSSAPI) {
        e = read_kerberos(s, l, why);
    }
    if (e == ERR_OK && l->sasl.oauth) {
        e = koauth_read(s, l, l->sasl.oauth, warnings, why);
    }
    return e == ERR_OK && is_inter ? check_own_login(s, l, why) : e;
}

static enum err read_listeners(struct ksettings *s, const struct jaas *file, struct buf *warnings,
                               struct buf *why)
{
    enum err e = ERR_OK;
    for (size_t i = 0; i < s->listeners_n && e == ERR_OK; i++) {
        if (s->listeners[i].sasl.is_on) {
            e = read_listener(s, &s->listeners[i], file, warnings, why);
        }
    }
    return e;
}

enum err kjaas_read(struct ksettings *s, struct buf *warnings, struct buf *why)
{
    struct jaas file = {0};
    enum err e = ERR_OK;
    struct kgiven *general = ksettings_given(s, slice_str(general_key));
    if (general) {
        general->is_used = !*general->value; // until a listener uses the key
    }
    bool any = klisteners_use(s).sasl;
    if (any && s->jaas_text.n) {
        e = jaas_read(&file, s->jaas_file, s->jaas_text, why);
    }
    e = e ? e : read_listeners(s, &file, warnings, why);
    e = e || !s->quorum ? e : read_listeners(s->quorum, &file, warnings, why);
    if (general && !general->is_used) {
        buf_fmt(warnings, "%s: %s has no effect: %s\n", general->where, general_key,
                any ? "the JAAS file and the keys of the mechanisms come first"
                    : "no listener has SASL");
        general->is_used = true;
    }
    jaas_fini(&file);
    return e;
}

enum err kjaas_read_client(struct ksettings *s, struct buf *why)
{
    struct klistener *l = &s->listeners[0];
    enum ksasl_mechanism m = l->sasl.own_mechanism;
    const struct kgiven *g = ksettings_given(s, slice_str(general_key));
    const char *where = g && *g->value ? g->where : s->jaas_file;
    bool any = false;
    enum err e = ERR_OK;
    if (g && *g->value) {
        e = read_jaas_config(s, l, m, g, &any, why);
    } else if (where) {
        struct jaas file;
        e = jaas_read(&file, s->jaas_file, s->jaas_text, why);
        any = !e && read_section(s, &l->sasl, m, jaas_find(&file, SLICE_LIT("KafkaClient")));
        jaas_fini(&file);
    }
    if (e == ERR_OK && where && !any) {
        buf_fmt(why, "%s: sasl.mechanism is %s, so %s needs the login module %s", where,
                mechanisms[m].name, g && *g->value ? general_key : "the section KafkaClient",
                mechanisms[m].module + 1);
        return ERR_INVALID;
    }
    return e;
}
