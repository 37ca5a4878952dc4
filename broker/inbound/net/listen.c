// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/net/listen.h"

#include "broker/inbound/net/net.h"

enum err klistener_resolve(struct env *env, const struct klistener *l, struct net_addr *at)
{
    *at = (struct net_addr){.family = NET_ANY, .port = l->port};
    if (slice_eq_str(slice_str(l->host), "localhost")) {
        at->family = NET_LOCAL;
    } else if (*l->host) {
        return env->ops->resolve(env, slice_str(l->host), at);
    }
    return ERR_OK;
}

const char *klistener_why_not(enum err e)
{
    return e == ERR_BUSY       ? "another program has the port"
           : e == ERR_NOTFOUND ? "this machine has no such address"
           : e == ERR_DENIED   ? "the port needs privileges"
                               : err_text(e);
}

static enum err listen_at(struct env *env, const struct klistener *l, struct klistening *ports)
{
    struct net_addr at, bound;
    enum err e = klistener_resolve(env, l, &at);
    if (e == ERR_OK) {
        enum env_security security = l->tls.is_on ? env_numbered_tls(ports->n) : ENV_PLAIN;
        e = env->ops->listen(env, &at, security, 0, &ports->v[ports->n].listener, &bound);
    }
    if (e) {
        log_error(&env->log, "listeners: cannot listen on %s://%s:%u: %s", l->name, l->host,
                  l->port, klistener_why_not(e));
        return e;
    }
    ports->v[ports->n++].port = bound.port;
    return ERR_OK;
}

enum err knet_listen(struct knet *net, struct klistening *ports)
{
    enum err e = ERR_OK;
    for (size_t i = 0; i < net->set->listeners_n && e == ERR_OK; i++) {
        e = listen_at(net->env, &net->set->listeners[i], ports);
        if (e == ERR_OK && net->env->ops->gate_listener) {
            net->env->ops->gate_listener(net->env, ports->v[i].listener, kadmission_gate(net, i));
        }
    }
    return e;
}

void knet_hold_tls(struct knet *net, struct klistening *ports, bool is_held)
{
    ports->holds_tls = is_held;
    for (size_t i = 0; i < ports->n && net->env->ops->hold_listener; i++) {
        if (net->set->listeners[i].tls.is_on) {
            net->env->ops->hold_listener(net->env, ports->v[i].listener, is_held);
        }
    }
}

void knet_unlisten(struct knet *net, const struct klistening *ports)
{
    for (size_t i = 0; i < ports->n; i++) {
        net->env->ops->unlisten(net->env, ports->v[i].listener);
    }
}

void knet_on_accept(struct knet *net, const struct klistening *ports, const struct env_event *ev)
{
    uint32_t i = 0;
    while (ports->v[i].listener != ev->accept.listener) {
        i++;
        must(i < ports->n);
    }
    kconn_on_accept(net, ev, i);
}
