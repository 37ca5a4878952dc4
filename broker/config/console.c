// SPDX-License-Identifier: Apache-2.0
#include "broker/config/console.h"

#include "broker/config/listeners.h"

static bool has_logins(const struct klistener *l)
{
    return l->sasl.is_on || (l->tls.is_on && strcmp(l->tls.client_auth, "none") != 0);
}

static bool needs_certificate(const struct klistener *l)
{
    return l->tls.is_on &&
           (l->sasl.is_on ? strcmp(l->tls.client_auth, "required") == 0 : has_logins(l));
}

static bool has_only_kerberos(const struct klistener *l)
{
    return l->sasl.is_on && !(l->sasl.mechanisms & ~(1U << KSASL_GSSAPI));
}

// People are the clients' users rather than the brokers', and a password is easier than a
// certificate. 0: the listener has no logins.
static int rank(const struct ksettings *s, size_t i)
{
    const struct klistener *l = &s->listeners[i];
    return has_logins(l)
               ? 1 + !needs_certificate(l) + 2 * (i != s->inter) + 4 * !has_only_kerberos(l)
               : 0;
}

static enum err choose_logins(struct ksettings *s, struct buf *why)
{
    struct kconsole_settings *c = &s->console;
    size_t best = 0;
    for (size_t i = 1; i < s->listeners_n; i++) {
        best = rank(s, i) > rank(s, best) ? i : best;
    }
    c->broker_has_logins = has_logins(&s->listeners[best]);
    if (*s->console_logins) {
        const struct klistener *l = klisteners_find(s, slice_trim(slice_str(s->console_logins)));
        if (!l) {
            buf_fmt(why, "console.login.listener.name: listeners has no %s for clients",
                    s->console_logins);
            return ERR_INVALID;
        }
        best = (size_t)(l - s->listeners);
    }
    c->has_logins = has_logins(&s->listeners[best]);
    c->logins = c->tls = best;
    return ERR_OK;
}

static enum err choose_tls(struct ksettings *s, struct buf *why)
{
    struct kconsole_settings *c = &s->console;
    for (size_t i = 0; i < s->listeners_n && !s->listeners[c->tls].tls.is_on; i++) {
        c->tls = i;
    }
    if (!s->listeners[c->tls].tls.is_on) {
        buf_fmt(why, "console.listener: https takes its certificate from a listener with SSL or "
                     "SASL_SSL, and listeners has none");
        return ERR_INVALID;
    }
    return ERR_OK;
}

static const char *why_closed(struct ksettings *s)
{
    const struct klistener *l = &s->listeners[s->console.logins];
    if (has_only_kerberos(l)) {
        return arena_fmt(&s->mem,
                         "the listener %s has only Kerberos logins, which the console cannot "
                         "offer; add SCRAM or OAUTHBEARER to it, or to another listener",
                         l->name);
    }
    if (needs_certificate(l) && !s->console.is_https) {
        return arena_fmt(&s->mem,
                         "the clients of the listener %s log in with certificates, which needs "
                         "https in console.listener",
                         l->name);
    }
    return NULL;
}

static bool is_loopback(const char *host)
{
    return strcmp(host, "localhost") == 0 || strcmp(host, "::1") == 0 ||
           (strncmp(host, "127.", 4) == 0 && !host[strspn(host, "0123456789.")]);
}

static enum err check_network(const struct ksettings *s, struct buf *warnings, struct buf *why)
{
    const struct kconsole_settings *c = &s->console;
    if (!c->has_logins && !s->console_anonymous) {
        buf_fmt(why,
                "console.listener=%s lets the network read records and change the cluster without "
                "a login; listen on localhost, or set console.allow.anonymous=true",
                s->console_text);
        return ERR_INVALID;
    }
    if (c->has_logins && !c->is_https) {
        buf_fmt(warnings, "console.listener: passwords and tokens cross the network unencrypted; "
                          "use https, unless a proxy does\n");
    }
    return ERR_OK;
}

// By default the console deletes only for a user whose ACLs say so, or for one who needs no login
// for that anyway, on the broker's own machine. Further names are the sign of a proxy.
static enum kconsole_access choose_access(const struct ksettings *s)
{
    const struct kconsole_settings *c = &s->console;
    if (s->console_access) { // The first choice is auto.
        return (enum kconsole_access)(s->console_access - 1);
    }
    bool is_local = !c->broker_has_logins && is_loopback(c->host) && !*s->console_hosts;
    return (*s->authorizer ? c->has_logins : is_local) ? KCONSOLE_ALL : KCONSOLE_EDIT;
}

enum err kconsole_settings_read(struct ksettings *s, struct buf *warnings, struct buf *why)
{
    struct kconsole_settings *c = &s->console;
    struct slice text = slice_trim(slice_str(s->console_text)), scheme = SLICE_NULL, host;
    bool is_off = ksetting_same_word(text, SLICE_LIT("off")) ||
                  ksetting_same_word(text, SLICE_LIT("false")); // what YAML makes of `off`
    if (!s->is_broker || !text.n || is_off) {
        return ERR_OK;
    }
    bool is_address = ksetting_read_address(text, &scheme, &host, &c->port);
    c->is_https = is_address && ksetting_same_word(scheme, SLICE_LIT("https"));
    if (!c->is_https && !(is_address && ksetting_same_word(scheme, SLICE_LIT("http")))) {
        buf_fmt(why, "console.listener: %.*s: must be http://host:port, https://host:port or off",
                SLICE_ARG(text));
        return ERR_INVALID;
    }
    bool is_any = slice_eq_str(host, "0.0.0.0") || slice_eq_str(host, "::");
    c->host = arena_fmt(&s->mem, "%.*s", SLICE_ARG(slice_head(host, is_any ? 0 : host.n)));
    c->is_given = ksettings_is_given(s, "console.listener");
    enum err e = choose_logins(s, why);
    e = e || !c->is_https ? e : choose_tls(s, why);
    e = e || is_loopback(c->host) ? e : check_network(s, warnings, why);
    c->access = choose_access(s);
    c->closed = e ? NULL : why_closed(s);
    if (c->closed && c->is_given) {
        buf_fmt(warnings, "console.listener: nobody can log in: %s\n", c->closed);
    }
    return e;
}
