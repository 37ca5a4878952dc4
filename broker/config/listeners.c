// SPDX-License-Identifier: Apache-2.0
#include "broker/config/listeners.h"

#include "broker/config/roles.h"

static const struct {
    const char *name;
    bool tls, sasl;
} protocols[] = {{"PLAINTEXT", false, false},
                 {"SSL", true, false},
                 {"SASL_PLAINTEXT", false, true},
                 {"SASL_SSL", true, true}};
enum { PROTOCOLS = sizeof(protocols) / sizeof(*protocols) };

enum { NAME_BYTES_MAX = 255 };

struct endpoint {
    struct slice name, host; // host: without brackets
    uint16_t port;
};

// NAME://host:port, NAME://[::1]:port, NAME://:port
static bool read_endpoint(struct slice text, struct endpoint *e)
{
    return ksetting_read_address(text, &e->name, &e->host, &e->port) && e->name.n &&
           e->name.n <= NAME_BYTES_MAX;
}

struct klistener *klisteners_find(struct ksettings *s, struct slice name)
{
    for (size_t i = 0; i < s->listeners_n; i++) {
        if (ksetting_same_word(slice_str(s->listeners[i].name), name)) {
            return &s->listeners[i];
        }
    }
    return NULL;
}

struct klisteners_use klisteners_use(const struct ksettings *s)
{
    struct klisteners_use use = {0};
    for (; s; s = s->quorum) {
        for (size_t i = 0; i < s->listeners_n; i++) {
            use.tls |= s->listeners[i].tls.is_on;
            use.sasl |= s->listeners[i].sasl.is_on;
        }
    }
    return use;
}

bool klistener_has_login(const struct klistener *l)
{
    return l->sasl.is_on || l->tls.asks_certificates;
}

bool klisteners_are_outgoing(const struct ksettings *s)
{
    return s->is_client || (s->is_quorum && !s->is_controller);
}

const char *klisteners_prefix(const struct ksettings *s)
{
    return s->is_client ? "" : "listeners: ";
}

static bool is_controller_listener(const struct ksettings *s, struct slice name)
{
    struct slice rest = slice_str(s->controller_listeners);
    bool found = false;
    while (rest.n && !found) {
        found = ksetting_same_word(ksetting_next_word(&rest, ','), name);
    }
    return found;
}

// 4 or 6 for a single address of that version of IP, and 0 for a name or for all addresses.
static int ip_version(const char *host)
{
    return strchr(host, ':') ? 6 : *host && !host[strspn(host, "0123456789.")] ? 4 : 0;
}

static bool is_wildcard(struct slice host)
{
    return slice_eq_str(host, "0.0.0.0") || slice_eq_str(host, "::");
}

static enum err check_unique(const struct ksettings *s, const struct endpoint *e, const char *host,
                             struct buf *why)
{
    for (size_t i = 0; i < s->listeners_n; i++) {
        const struct klistener *l = &s->listeners[i];
        bool twice = ksetting_same_word(slice_str(l->name), e->name);
        bool is_dual_stack = ip_version(l->host) + ip_version(host) == 4 + 6;
        if (twice || (l->port == e->port && e->port && !is_dual_stack)) {
            buf_fmt(why, "listeners: %s and %.*s have the same %s", l->name, SLICE_ARG(e->name),
                    twice ? "name" : "port");
            return ERR_INVALID;
        }
    }
    if (s->listeners_n == KLISTENERS_MAX) {
        buf_fmt(why, "listeners: more than %d", KLISTENERS_MAX);
        return ERR_LIMIT;
    }
    return ERR_OK;
}

static bool names_secure_protocol(const char *list)
{
    bool found = false;
    for (struct slice rest = slice_str(list); rest.n;) {
        struct slice entry = ksetting_next_word(&rest, ',');
        struct slice name = ksetting_next_word(&entry, ':');
        for (size_t p = 1; p < PROTOCOLS; p++) {
            found |= ksetting_same_word(name, slice_str(protocols[p].name));
        }
    }
    return found;
}

// The security protocol of a listener, from the map. Null: the map does not name it.
// Kafka: effectiveListenerSecurityProtocolMap.
static struct slice protocol_of(const struct ksettings *s, struct slice name)
{
    struct slice rest = slice_str(s->protocols_text);
    while (rest.n) {
        struct slice pair = ksetting_next_word(&rest, ',');
        if (ksetting_same_word(ksetting_next_word(&pair, ':'), name)) {
            return pair;
        }
    }
    bool is_plain = is_controller_listener(s, name) &&
                    !ksettings_is_given(s, "listener.security.protocol.map") &&
                    !names_secure_protocol(s->listeners_text) &&
                    !names_secure_protocol(s->controller_listeners);
    return is_plain ? slice_str(protocols[0].name) : SLICE_NULL;
}

static enum err add_endpoint(struct ksettings *s, const struct endpoint *e, struct buf *why)
{
    struct slice protocol = protocol_of(s, e->name);
    if (!protocol.p) {
        buf_fmt(why, "%s: listener.security.protocol.map does not name %.*s",
                s->is_quorum ? "controller.listener.names" : "listeners", SLICE_ARG(e->name));
        return ERR_INVALID;
    }
    size_t p = 0;
    while (p < PROTOCOLS && !ksetting_same_word(protocol, slice_str(protocols[p].name))) {
        p++;
    }
    if (p == PROTOCOLS) {
        buf_fmt(why,
                "listener.security.protocol.map: %.*s has %.*s; there are PLAINTEXT, SSL, "
                "SASL_PLAINTEXT and SASL_SSL",
                SLICE_ARG(e->name), SLICE_ARG(protocol));
        return ERR_INVALID;
    }
    const char *host = is_wildcard(e->host) ? "" : arena_fmt(&s->mem, "%.*s", SLICE_ARG(e->host));
    enum err err = check_unique(s, e, host, why);
    if (err) {
        return err;
    }
    char *name = arena_fmt(&s->mem, "%.*s", SLICE_ARG(e->name));
    for (char *c = name; *c; c++) {
        *c = (char)(*c >= 'a' && *c <= 'z' ? *c - 32 : *c);
    }
    s->listeners[s->listeners_n++] = (struct klistener){.name = name,
                                                        .host = host,
                                                        .advertised_host = host,
                                                        .port = e->port,
                                                        .connections_max = INT32_MAX,
                                                        .connection_rate_max = INT32_MAX,
                                                        .protocol = protocols[p].name,
                                                        .tls.is_on = protocols[p].tls,
                                                        .sasl.is_on = protocols[p].sasl};
    return ERR_OK;
}

static enum err add_listener(struct ksettings *s, struct slice text, struct buf *warnings,
                             struct buf *why)
{
    struct endpoint e;
    if (!read_endpoint(text, &e)) {
        buf_fmt(why, "listeners: %.*s: must be NAME://host:port", SLICE_ARG(text));
        return ERR_INVALID;
    }
    bool is_of_controller = is_controller_listener(s, e.name);
    if (is_of_controller && !s->quorum) {
        buf_fmt(warnings,
                "listeners: %.*s is not opened, because controller.listener.names names it\n",
                SLICE_ARG(text));
        return ERR_OK;
    }
    if (is_of_controller ? !s->is_controller : !s->is_broker) {
        buf_fmt(why, "listeners: %.*s is %sin controller.listener.names, so it needs the role %s",
                SLICE_ARG(e.name), is_of_controller ? "" : "not ",
                is_of_controller ? "controller" : "broker");
        return ERR_INVALID;
    }
    return add_endpoint(s, &e, why);
}

// An advertised port of 0 stands for the port that the listener has bound.
static enum err add_advertised(struct ksettings *s, struct slice text, struct buf *warnings,
                               struct buf *why)
{
    struct endpoint e;
    if (!read_endpoint(text, &e)) {
        buf_fmt(why, "advertised.listeners: %.*s: must be NAME://host:port", SLICE_ARG(text));
        return ERR_INVALID;
    }
    if (is_controller_listener(s, e.name) ? !s->is_controller : !s->is_broker) {
        return ERR_OK;
    }
    if (is_wildcard(e.host)) {
        buf_fmt(why, "advertised.listeners: nobody can connect to %.*s; name this machine",
                SLICE_ARG(e.host));
        return ERR_INVALID;
    }
    struct klistener *l = klisteners_find(s, e.name);
    if (!l) {
        buf_fmt(why, "advertised.listeners: listeners has no %.*s", SLICE_ARG(e.name));
        return ERR_INVALID;
    }
    if (l->advertised_port) {
        buf_fmt(warnings, "advertised.listeners names %s twice; only %.*s counts\n", l->name,
                SLICE_ARG(text));
    }
    l->advertised_host = arena_fmt(&s->mem, "%.*s", SLICE_ARG(e.host));
    l->advertised_port = e.port;
    return ERR_OK;
}

// Without inter.broker.listener.name Kafka needs a listener that is named after the protocol. This
// broker also accepts any other listener with that protocol.
static bool find_inter_broker(struct ksettings *s)
{
    struct slice name = slice_str(s->inter_name), protocol = slice_str(s->inter_protocol);
    for (size_t i = 0; i < s->listeners_n; i++) {
        if (ksetting_same_word(slice_str(s->listeners[i].name), name.n ? name : protocol)) {
            s->inter = i;
            return true;
        }
    }
    for (size_t i = 0; i < s->listeners_n && !name.n; i++) {
        if (ksetting_same_word(slice_str(s->listeners[i].protocol), protocol)) {
            s->inter = i;
            return true;
        }
    }
    return false;
}

static enum err choose_inter_broker(struct ksettings *s, struct buf *why)
{
    if (!find_inter_broker(s)) {
        if (*s->inter_name) {
            buf_fmt(why, "inter.broker.listener.name: listeners has no %s", s->inter_name);
        } else {
            buf_fmt(why,
                    "listeners: none has the protocol %s, with which brokers connect to each "
                    "other; set inter.broker.listener.name=%s",
                    s->inter_protocol, s->listeners[0].name);
        }
        return ERR_INVALID;
    }
    const struct klistener *l = &s->listeners[s->inter];
    if (ksettings_is_given(s, "security.inter.broker.protocol") &&
        !ksetting_same_word(slice_str(l->protocol), slice_str(s->inter_protocol))) {
        buf_fmt(why,
                "security.inter.broker.protocol=%s, but the listener %s between brokers has %s",
                s->inter_protocol, l->name, l->protocol);
        return ERR_INVALID;
    }
    return ERR_OK;
}

// ---- connection limits

static const char count_key[] = "max.connections", rate_key[] = "max.connection.creation.rate";

bool klistener_has_limit(const struct ksetting *k)
{
    return strcmp(k->key, count_key) == 0 || strcmp(k->key, rate_key) == 0;
}

bool klistener_set_limit(struct klistener *l, const struct ksetting *k, struct slice value)
{
    struct ksetting of_listener = *k;
    of_listener.at = strcmp(k->key, count_key) == 0
                         ? offsetof(struct klistener, connections_max)
                         : offsetof(struct klistener, connection_rate_max);
    return ksetting_read(&of_listener, value, l, NULL);
}

static enum err read_limit(struct ksettings *s, struct klistener *l, const char *key,
                           struct buf *why)
{
    const struct ksetting *k = ksetting_find(slice_str(key));
    const struct kgiven *g = ksettings_own_of_listener(s, l->name, key);
    if (g && !klistener_set_limit(l, k, slice_str(g->value))) {
        return ksettings_refuse_value(g, k, why);
    }
    return ERR_OK;
}

// ---- the controller listeners

// The address in controller.quorum.voters counts, unless advertised.listeners has another.
static void advertise_as_voter(const struct ksettings *s, struct klistener *first)
{
    const struct kcontroller *self = kroles_voter(s, s->broker_id);
    if (self && !first->advertised_port && !is_wildcard(slice_str(self->host))) {
        first->advertised_host = self->host;
        first->advertised_port = self->port;
    }
}

// Moves them from s->listeners to s->quorum.
static enum err move_to_quorum(struct ksettings *s, struct buf *why)
{
    struct ksettings *q = s->quorum;
    struct slice rest = slice_str(s->controller_listeners);
    if (!s->is_controller) {
        return add_endpoint(q, &(struct endpoint){ksetting_next_word(&rest, ','), SLICE_LIT(""), 0},
                            why);
    }
    while (rest.n) {
        struct slice name = ksetting_next_word(&rest, ',');
        struct klistener *l = klisteners_find(s, name);
        if (l) {
            q->listeners[q->listeners_n++] = *l;
            s->listeners_n--;
            memmove(l, l + 1, (size_t)(s->listeners + s->listeners_n - l) * sizeof(*l));
            s->listeners[s->listeners_n] = (struct klistener){0};
        } else if (!klisteners_find(q, name)) {
            buf_fmt(why, "controller.listener.names: listeners has no %.*s", SLICE_ARG(name));
            return ERR_INVALID;
        }
    }
    advertise_as_voter(s, &q->listeners[0]);
    return ERR_OK;
}

// ---- all listeners

static enum err read_metrics(struct ksettings *s, struct buf *why)
{
    struct endpoint e;
    struct slice text = slice_str(s->metrics_text);
    if (!text.n) {
        return ERR_OK;
    }
    if (!read_endpoint(text, &e) || !ksetting_same_word(e.name, SLICE_LIT("http"))) {
        buf_fmt(why, "metrics.listener: %.*s: must be http://host:port", SLICE_ARG(text));
        return ERR_INVALID;
    }
    s->metrics = (struct klistener){
        .name = "http", .host = arena_fmt(&s->mem, "%.*s", SLICE_ARG(e.host)), .port = e.port};
    return ERR_OK;
}

// Calls `add` for each entry of a list, and stops at the first error.
static enum err read_list(struct ksettings *s, const char *list,
                          enum err (*add)(struct ksettings *, struct slice, struct buf *,
                                          struct buf *),
                          struct buf *warnings, struct buf *why)
{
    enum err e = ERR_OK;
    for (struct slice rest = slice_str(list); rest.n && e == ERR_OK;) {
        struct slice entry = ksetting_next_word(&rest, ',');
        e = entry.n ? add(s, entry, warnings, why) : ERR_OK;
    }
    return e;
}

enum err klisteners_read(struct ksettings *s, struct buf *warnings, struct buf *why)
{
    enum err e = read_metrics(s, why);
    e = e ? e : read_list(s, s->listeners_text, add_listener, warnings, why);
    e = e ? e : read_list(s, s->advertised_text, add_advertised, warnings, why);
    for (size_t i = 0; i < s->listeners_n && e == ERR_OK; i++) {
        e = read_limit(s, &s->listeners[i], count_key, why);
        e = e ? e : read_limit(s, &s->listeners[i], rate_key, why);
    }
    e = e || !s->quorum ? e : move_to_quorum(s, why);
    if (e || !s->is_broker) {
        return e;
    }
    if (!s->listeners_n) {
        buf_fmt(why, "listeners names none%s",
                *s->controller_listeners ? " but those of controller.listener.names" : "");
        return ERR_INVALID;
    }
    return choose_inter_broker(s, why);
}
