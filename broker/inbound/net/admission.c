// SPDX-License-Identifier: Apache-2.0
//
// Kafka: ConnectionQuotas.
#include "broker/inbound/net/admission.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/inbound/net/net.h"

enum { THROTTLE_MAX_MS = 30000 }; // clients have given up by then

struct kaddress {
    struct kname name; // first
    char text[KADDRESS_TEXT];
    int64_t count;
    struct kaccount rate;
    struct mono unused_since;
    TAILQ_ENTRY(kaddress) unused_link;
};

struct koverride {
    struct slice host;
    char ip[KADDRESS_TEXT]; // empty: the host has not been found
    int64_t count_max;
};

void kaddress_fmt(const struct net_addr *a, char text[KADDRESS_TEXT])
{
    const uint8_t *ip = a->ip;
    if (a->family == 4) {
        snprintf(text, KADDRESS_TEXT, "%u.%u.%u.%u", ip[0], ip[1], ip[2], ip[3]);
        return;
    }
    size_t n = 0;
    for (size_t i = 0; i < 16; i += 2) {
        n += (size_t)snprintf(text + n, KADDRESS_TEXT - n, "%s%x", i ? ":" : "",
                              (unsigned)ip[i] << 8 | ip[i + 1]);
    }
}

// ---- addresses

// An address without connections is kept while its rate may still matter.
static void forget_unused(struct knet *net)
{
    struct kadmission *a = &net->admission;
    for (struct kaddress *x = TAILQ_FIRST(&a->unused), *next;
         x && mono_diff_ms(net->env->now, x->unused_since) >= kquotas_span_ms(net); x = next) {
        next = TAILQ_NEXT(x, unused_link);
        TAILQ_REMOVE(&a->unused, x, unused_link);
        knames_del(&a->addresses, &x->name);
        mem_free(x);
    }
}

static struct kaddress *use_address(struct kadmission *a, const char ip[KADDRESS_TEXT])
{
    struct kaddress *x = (struct kaddress *)knames_get(&a->addresses, slice_str(ip));
    if (!x) {
        x = mem_zalloc(sizeof(*x));
        memcpy(x->text, ip, KADDRESS_TEXT);
        x->name.name = slice_str(x->text);
        knames_put(&a->addresses, &x->name);
    } else if (x->count == 0) {
        TAILQ_REMOVE(&a->unused, x, unused_link);
    }
    x->count++;
    return x;
}

// Writes the longest run of zeros in an IPv6 address as "::", as people do (RFC 5952).
static const char *shortened(const char *ip, struct arena *mem)
{
    static const char zeros[] = ":0:0:0:0:0:0:0:0:";
    const char *framed = arena_fmt(mem, ":%s:", ip), *end = framed + strlen(framed) - 1;
    for (const char *run = zeros; strlen(run) >= strlen(":0:0:"); run += 2) {
        const char *at = strstr(framed, run), *behind = at ? at + strlen(run) : NULL;
        if (at) {
            return arena_fmt(mem, "%.*s::%.*s", at > framed ? (int)(at - framed - 1) : 0, ip,
                             behind < end ? (int)(end - behind) : 0, behind);
        }
    }
    return ip;
}

// Returns the quota connection_creation_rate of an address, or INT32_MAX if it has none.
static double rate_of(const struct knet *net, const char *ip)
{
    struct arena mem = {0};
    struct slice names[] = {slice_str(ip), slice_str(shortened(ip, &mem)), SLICE_NULL};
    struct slice value = SLICE_NULL;
    for (size_t i = 0; i < 3 && !value.p && net->meta->entities.table.n; i++) {
        const char *path = arena_fmt(&mem, "ips/%.*s", SLICE_ARG(kentity_encode(names[i], &mem)));
        value = kentity_value(kentities_get(&net->meta->entities, slice_str(path)),
                              "connection_creation_rate");
    }
    int64_t rate;
    bool is_set = value.p && ksetting_read_rate(value, &rate);
    arena_fini(&mem);
    return is_set ? (double)rate : INT32_MAX;
}

// ---- settings

static void set_ip(struct knet *net, struct koverride *o, enum err e, const struct net_addr *at)
{
    if (e) {
        log_warn(&net->env->log, "max.connections.per.ip.overrides: cannot find the host %.*s",
                 SLICE_ARG(o->host));
    } else {
        kaddress_fmt(at, o->ip);
    }
}

// Returns whether the overrides have changed. The caller must then resolve their hosts.
static bool read_limits(struct knet *net)
{
    struct kadmission *a = &net->admission;
    struct slice overrides = slice_str(net->set->connections_per_ip_overrides);
    a->rate.rate = (double)net->set->connection_rate_max;
    for (size_t i = 0; i < net->set->listeners_n; i++) {
        a->listeners[i].rate.rate = (double)net->set->listeners[i].connection_rate_max;
    }
    if (slice_eq(overrides, buf_slice(&a->overrides_text))) {
        return false;
    }
    buf_clear(&a->overrides_text);
    buf_put_slice(&a->overrides_text, overrides);
    a->first_lookup += a->overrides_n;
    a->overrides_n = 0;
    struct koverride o = {0};
    for (struct slice rest = buf_slice(&a->overrides_text); rest.n;) {
        if (ksetting_next_override(&rest, &o.host, &o.count_max)) {
            mem_grow((void **)&a->overrides, &a->overrides_cap, a->overrides_n + 1, sizeof(o));
            a->overrides[a->overrides_n++] = o;
        }
    }
    return true;
}

void kadmission_init(struct knet *net)
{
    struct kadmission *a = &net->admission;
    knames_init(&a->addresses, net->env->seed);
    TAILQ_INIT(&a->unused);
    read_limits(net);
    for (size_t i = 0; i < a->overrides_n; i++) {
        struct net_addr at = {0};
        set_ip(net, &a->overrides[i], net->env->ops->resolve(net->env, a->overrides[i].host, &at),
               &at);
    }
}

void kadmission_fini(struct kadmission *a)
{
    size_t i = 0;
    for (struct kname *x; (x = knames_next(&a->addresses, &i));) {
        mem_free(x);
    }
    knames_fini(&a->addresses);
    buf_fini(&a->overrides_text);
    mem_free(a->overrides);
}

static bool is_protected(const struct knet *net, size_t listener)
{
    return !net->set->is_quorum && net->set->listeners_n > 1 && listener == net->set->inter;
}

void kadmission_tell_files(struct knet *net)
{
    struct kadmission *a = &net->admission;
    if (a->own_files) {
        *a->own_files = a->count + net->meta->topics.replicas_here;
    }
}

// A limit on the connections of all listeners, with the setting that causes it.
struct total {
    int64_t max;
    const char *key;
    int64_t value;
};

static struct total total_of_setting(const struct knet *net)
{
    return (struct total){net->set->connections_max, "max.connections", net->set->connections_max};
}

static struct total lowest_total(const struct knet *net)
{
    const struct kadmission *a = &net->admission;
    int64_t files = net->loop->files.max;
    int64_t used = net->meta->topics.replicas_here + (a->other_files ? *a->other_files : 0);
    struct total share = {net->set->is_quorum ? kopen_files_strangers_max(files, used)
                                              : kopen_files_conns_max(files, used),
                          "the connections' share of the limit of open files, ulimit -n", files};
    return share.max <= net->set->connections_max ? share : total_of_setting(net);
}

static int compare_last_read(const void *x, const void *y)
{
    const struct kconn *c = *(struct kconn *const *)x, *d = *(struct kconn *const *)y;
    if (c->last_read.ns != d->last_read.ns) {
        return c->last_read.ns < d->last_read.ns ? -1 : 1;
    }
    return (c->serial > d->serial) - (c->serial < d->serial);
}

// Closes the least recently used connections until the limit holds again.
static void close_excess(struct knet *net)
{
    // A broker's clients are not closed for a handshake, or for the files of new partitions.
    const struct kadmission *a = &net->admission;
    struct total limit = net->set->is_quorum ? lowest_total(net) : total_of_setting(net);
    int64_t excess = a->count - (net->set->is_quorum ? 0 : a->handshakes) - limit.max;
    if (excess <= 0 || !net->loop->files.connections) {
        return;
    }
    struct kconn **all = mem_alloc(net->loop->files.connections * sizeof(struct kconn *));
    size_t n = 0;
    for (size_t i = 0; i < net->at_cap; i++) {
        struct kconn *c = net->at[i];
        if (!c || !c->address) {
            continue;
        }
        if (c->closing) {
            excess--;
        } else if (!is_protected(net, c->listener)) {
            all[n++] = c;
        }
    }
    qsort((void *)all, n, sizeof(struct kconn *), compare_last_read);
    for (size_t i = 0; i < n && (int64_t)i < excess; i++) {
        kconn_refuse(all[i], "it is the least recently used one above %s=%lld", limit.key,
                     (long long)limit.value);
    }
    mem_free((void *)all);
}

void kadmission_configure(struct knet *net)
{
    struct kadmission *a = &net->admission;
    bool has_new_hosts = read_limits(net);
    for (size_t i = 0; has_new_hosts && i < a->overrides_n; i++) {
        net->env->ops->look_up(net->env, a->first_lookup + i, a->overrides[i].host);
    }
    close_excess(net);
}

void kadmission_on_looked_up(struct knet *net, const struct env_event *ev)
{
    struct kadmission *a = &net->admission;
    // Otherwise the setting has changed again, or another part has asked.
    if (ev->looked_up.id >= a->first_lookup &&
        ev->looked_up.id < a->first_lookup + a->overrides_n) {
        set_ip(net, &a->overrides[ev->looked_up.id - a->first_lookup], ev->looked_up.why,
               &ev->looked_up.addr);
    }
}

// ---- connections

static struct kaddress *count(struct knet *net, size_t listener, const char ip[KADDRESS_TEXT])
{
    struct kadmission *a = &net->admission;
    forget_unused(net);
    a->listeners[listener].count++;
    a->count++;
    kadmission_tell_files(net);
    return use_address(a, ip);
}

static void uncount(struct knet *net, size_t listener, struct kaddress *from)
{
    struct kadmission *a = &net->admission;
    a->listeners[listener].count--;
    a->count--;
    kadmission_tell_files(net);
    if (--from->count == 0) {
        from->unused_since = net->env->now;
        TAILQ_INSERT_TAIL(&a->unused, from, unused_link);
    }
}

static bool refuse(struct knet *net, size_t listener, const char *ip, const char *key, double value)
{
    log_some(&net->env->log, LOG_WARN, LOG_ONE, hash_bytes(0, slice_str(key)),
             "closed a new connection of %s on listener %s: it would exceed %s=%.0f", ip,
             net->set->listeners[listener].name, key, value);
    return false;
}

static bool check_counts(struct knet *net, size_t listener, const struct kaddress *from)
{
    const struct kadmission *a = &net->admission;
    const char *key = "max.connections.per.ip";
    int64_t max = net->set->connections_per_ip_max;
    for (size_t i = 0; i < a->overrides_n; i++) {
        if (strcmp(a->overrides[i].ip, from->text) == 0) {
            key = "its entry of max.connections.per.ip.overrides";
            max = a->overrides[i].count_max;
        }
    }
    if (from->count > max) {
        return refuse(net, listener, from->text, key, (double)max);
    }
    max = net->set->listeners[listener].connections_max;
    if (a->listeners[listener].count > max) {
        return refuse(net, listener, from->text, "the listener's max.connections", (double)max);
    }
    struct total limit = lowest_total(net);
    int64_t staying = net->set->is_quorum ? a->handshakes : a->count; // the rest can be displaced
    return staying <= limit.max || is_protected(net, listener) ||
           refuse(net, listener, from->text, limit.key, (double)limit.value);
}

// How long a rate, which may be NULL, would throttle one more connection.
static int32_t throttle_ms(const struct knet *net, const struct kaccount *rate)
{
    if (!rate) {
        return 0;
    }
    struct kaccount then = *rate;
    kaccount_owe(&then, net->env->now, 1);
    return kaccount_wait_ms(&then, net->env->now, kquotas_span_ms(net), THROTTLE_MAX_MS);
}

static bool check_arrival(struct knet *net, size_t listener, struct kaddress *from)
{
    if (!check_counts(net, listener, from)) {
        return false;
    }
    from->rate.rate = rate_of(net, from->text);
    if (throttle_ms(net, &from->rate)) {
        return refuse(net, listener, from->text, "the quota connection_creation_rate",
                      from->rate.rate);
    }
    kaccount_owe(&from->rate, net->env->now, 1);
    return true;
}

static bool check_rates(struct knet *net, struct kconn *c)
{
    struct kadmission *a = &net->admission;
    struct mono now = net->env->now;
    struct kaccount *listener = &a->listeners[c->listener].rate;
    struct kaccount *broker = is_protected(net, c->listener) ? NULL : &a->rate;
    const struct kaccount *slower =
        throttle_ms(net, broker) > throttle_ms(net, listener) ? broker : listener;
    int32_t ms = throttle_ms(net, slower);
    if (ms == THROTTLE_MAX_MS) {
        return refuse(net, c->listener, c->ip, "max.connection.creation.rate", slower->rate);
    }
    kaccount_owe(listener, now, 1);
    kaccount_owe(broker, now, 1);
    if (ms) {
        log_some(&net->env->log, LOG_INFO, LOG_ONE, 0,
                 "new connections wait because of max.connection.creation.rate=%.0f", slower->rate);
        kquotas_hold(c, ms);
    }
    return true;
}

bool kadmission_admit(struct knet *net, struct kconn *c)
{
    c->address = count(net, c->listener, c->ip);
    bool has_passed_gate = net->admission.listeners[c->listener].is_gated;
    if (!(has_passed_gate || check_arrival(net, c->listener, c->address)) || !check_rates(net, c)) {
        return false;
    }
    close_excess(net);
    return true;
}

void kadmission_on_closed(struct kconn *c)
{
    if (c->address) {
        uncount(c->net, c->listener, c->address);
        c->address = NULL;
    }
}

void kadmission_exempt(struct kconn *c)
{
    struct kadmission *a = &c->net->admission;
    if (c->address) {
        kaccount_owe(&a->rate, c->net->env->now, -1);
        kaccount_owe(&a->listeners[c->listener].rate, c->net->env->now, -1);
        kaccount_owe(&c->address->rate, c->net->env->now, -1);
        kadmission_on_closed(c);
    }
}

// ---- TLS handshakes

static void leave(void *entrance, const struct net_addr *peer)
{
    struct kentrance *e = entrance;
    struct kadmission *a = &e->net->admission;
    char ip[KADDRESS_TEXT];
    kaddress_fmt(peer, ip);
    a->handshakes--;
    uncount(e->net, (size_t)(e - a->listeners),
            (struct kaddress *)knames_get(&a->addresses, slice_str(ip)));
}

static bool enter(void *entrance, const struct net_addr *peer)
{
    struct kentrance *e = entrance;
    struct kadmission *a = &e->net->admission;
    size_t listener = (size_t)(e - a->listeners);
    char ip[KADDRESS_TEXT] = "";
    kaddress_fmt(peer, ip);
    a->handshakes++;
    bool is_admitted = check_arrival(e->net, listener, count(e->net, listener, ip));
    if (!is_admitted) {
        leave(e, peer);
    }
    return is_admitted;
}

struct env_gate kadmission_gate(struct knet *net, size_t listener)
{
    struct kentrance *e = &net->admission.listeners[listener];
    e->net = net;
    e->is_gated = net->set->listeners[listener].tls.is_on;
    return (struct env_gate){e, enter, leave};
}
