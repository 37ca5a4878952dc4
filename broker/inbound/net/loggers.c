// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/net/loggers.h"

#include "broker/inbound/net/authorize.h"
#include "broker/inbound/net/net.h"

void kloggers_init(struct knet *net)
{
    if (!net->env->log.levels) {
        klog_levels_attach(&net->loggers.own, &net->env->log);
    }
    net->loggers.levels = net->env->log.levels;
}

void kloggers_fini(struct knet *net)
{
    kaudits_flush(net);
    kaccess_log_fini(&net->loggers.access);
    if (net->loggers.levels == &net->loggers.own) {
        net->env->log.level_of = NULL;
        net->env->log.levels = NULL;
    }
}

struct kconfig kloggers_list(const struct knet *net, struct arena *a)
{
    struct kcluster_setting *v = arena_alloc(a, sizeof(*v) * KLOGGERS * KLOGGER_NAMES);
    int32_t n = 0;
    for (enum klogger k = 0; k < KLOGGERS; k++) {
        struct slice level = slice_str(klevel_names[klog_levels_get(net->loggers.levels, k)]);
        for (size_t i = 0; i < KLOGGER_NAMES && klogger_name(k, i); i++) {
            v[n++] = (struct kcluster_setting){slice_str(klogger_name(k, i)), level};
        }
    }
    return (struct kconfig){v, n};
}

// A logger that writes every line.
static struct logger unfiltered(const struct env *env)
{
    return (struct logger){.write = env->log.write, .ctx = env->log.ctx, .level = LOG_DEBUG};
}

void kloggers_on_done(const struct krequest *r)
{
    if (klog_levels_get(r->net->loggers.levels, KLOGGER_REQUESTS) < KLEVEL_DEBUG || !r->conn) {
        return;
    }
    struct logger log = unfiltered(r->net->env);
    struct slice client = r->head.client.p ? r->head.client : SLICE_LIT("");
    log_debug(&log, "request %s v%d #%d of %s at %s, client id %.*s: %zu bytes in, %u out, %.3f ms",
              r->api->name, r->head.version, r->head.correlation, krequest_user(r),
              krequest_principal(r).host, SLICE_ARG(client), r->frame.n,
              r->out.n ? be32_get(r->out.p) : 0,
              (double)(r->net->env->now.ns - r->received.ns) / 1e6);
}
