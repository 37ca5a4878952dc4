// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/api/loggers.h"

#include "broker/inbound/net/net.h"

static bool is_this_broker(const struct khandlers *h, struct slice name)
{
    return name.n && kbroker_config_path(h->meta, name).p;
}

// KLEVEL_UNSET: there is no such level.
static enum klevel find_level(struct slice name)
{
    enum klevel level = KLEVELS - 1;
    while (level && !slice_eq_str(name, klevel_names[level])) {
        level--;
    }
    return level;
}

void kloggers_describe(const struct khandlers *h, struct krequest *r,
                       const struct describe_configs_request_resource *q,
                       struct describe_configs_response_result *to)
{
    if (!is_this_broker(h, q->resource_name)) {
        to->error_code = KERR_INVALID_REQUEST;
        to->error_message = SLICE_LIT("this is not the id of this broker");
        return;
    }
    struct kconfig all = kloggers_list(h->net, &r->mem);
    to->configs = krequest_make(r, &kmsg_describe_configs_response_config, all.own_n);
    for (const struct kcluster_setting *x = all.own; x < all.own + all.own_n; x++) {
        if (kdescribe_wants(q, (const char *)x->key.p)) {
            to->configs[to->configs_n++] =
                (struct describe_configs_response_config){.name = x->key,
                                                          .value = x->value,
                                                          .config_source = KCONFIG_LOGGER,
                                                          .documentation = SLICE_LIT("")};
        }
    }
}

static void check_operation(struct kpending_item *i, const struct kconfig_change *c)
{
    if (c->operation == KCONFIG_SET ? !c->value.p : c->operation != KCONFIG_DELETE) {
        kpending_refuse(i->of, i, KERR_INVALID_REQUEST, "a log level can only be set or deleted");
    }
}

// The closest logger above one of Kafka's classes.
static enum klogger ancestor_of(struct slice name)
{
    enum klogger found = KLOGGERS;
    while (name.n && found == KLOGGERS) {
        found = name.p[--name.n] == '.' ? klogger_find(name) : KLOGGERS;
    }
    return found == KLOGGERS ? KLOGGER_ROOT : found;
}

static void check(struct kpending_item *i, const struct kconfig_change *c)
{
    enum klogger logger = klogger_find(c->key);
    bool sets = c->operation == KCONFIG_SET;
    if (logger == KLOGGERS) {
        kpending_refuse(i->of, i, KERR_INVALID_CONFIG,
                        "Logger %.*s does not exist! The closest logger above it is %s",
                        SLICE_ARG(kmsg_shorten(c->key)), klogger_name(ancestor_of(c->key), 0));
    } else if (sets && !find_level(c->value)) {
        kpending_refuse(i->of, i, KERR_INVALID_CONFIG,
                        "a log level is FATAL, ERROR, WARN, INFO, DEBUG or TRACE");
    } else if (!sets && logger == KLOGGER_ROOT) {
        kpending_refuse(i->of, i, KERR_INVALID_REQUEST, "the level of root cannot be deleted");
    }
}

void kloggers_alter(struct khandlers *h, struct kpending_item *i, const struct kconfig_change *v,
                    int32_t n, bool validate_only)
{
    if (!is_this_broker(h, i->name)) {
        kpending_refuse(i->of, i, KERR_INVALID_REQUEST, "this is not the id of this broker");
    }
    for (int32_t k = 0; k < n && !i->done; k++) {
        check_operation(i, &v[k]);
    }
    for (int32_t k = 0; k < n && !i->done; k++) {
        check(i, &v[k]);
    }
    for (int32_t k = 0; k < n && !i->done && !validate_only; k++) {
        h->net->loggers.levels->own[klogger_find(v[k].key)] =
            v[k].operation == KCONFIG_SET ? find_level(v[k].value) : KLEVEL_UNSET;
    }
    i->done = true;
}
