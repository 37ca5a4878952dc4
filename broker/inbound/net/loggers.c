// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/net/loggers.h"

#include "broker/inbound/net/authorize.h"
#include "broker/inbound/net/net.h"

const char *const klogger_names[KLOGGERS] = {"kafka.authorizer.logger", "kafka.request.logger",
                                             "root"};
const char *const klevel_names[KLEVELS] = {"", "FATAL", "ERROR", "WARN", "INFO", "DEBUG", "TRACE"};

void kloggers_fini(struct knet *net)
{
    kaudits_flush(net);
    kaccess_log_fini(&net->loggers.access);
}

enum klevel kloggers_get(const struct kloggers *all, enum klogger logger)
{
    enum klevel root = all->levels[KLOGGER_ROOT] ? all->levels[KLOGGER_ROOT] : KLEVEL_INFO;
    if (logger == KLOGGER_AUTHORIZER && root > KLEVEL_INFO) {
        root = KLEVEL_INFO; // as in Kafka's log4j2.yaml
    }
    return all->levels[logger] ? all->levels[logger] : root;
}

// A logger that writes every line.
static struct logger unfiltered(const struct env *env)
{
    return (struct logger){.write = env->log.write, .ctx = env->log.ctx, .level = LOG_DEBUG};
}

void kloggers_set(struct knet *net, enum klogger logger, enum klevel level)
{
    static const enum log_level own[KLEVELS] = {
        [KLEVEL_FATAL] = LOG_ERROR, [KLEVEL_ERROR] = LOG_ERROR, [KLEVEL_WARN] = LOG_WARN,
        [KLEVEL_INFO] = LOG_INFO,   [KLEVEL_DEBUG] = LOG_DEBUG, [KLEVEL_TRACE] = LOG_DEBUG};
    net->loggers.levels[logger] = level;
    level = kloggers_get(&net->loggers, logger);
    if (logger == KLOGGER_ROOT) {
        __atomic_store_n(&net->env->log.level, own[level], __ATOMIC_RELAXED); // other threads log
    }
}

void kloggers_on_done(const struct krequest *r)
{
    if (kloggers_get(&r->net->loggers, KLOGGER_REQUESTS) < KLEVEL_DEBUG || !r->conn) {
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
