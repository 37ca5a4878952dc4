// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/api/loggers.h"

#include "broker/inbound/net/net.h"

static bool is_this_broker(const struct khandlers *h, struct slice name)
{
    return name.n && kbroker_config_path(h->meta, name).p;
}

// Returns n if the list does not have the word.
static int find(const char *const *list, int n, struct slice word)
{
    int i = 0;
    while (i < n && !(word.n && slice_eq_str(word, list[i]))) {
        i++;
    }
    return i;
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
    unsigned wanted = q->configuration_keys_n > 0 ? 0 : ~0U;
    for (int32_t i = 0; i < q->configuration_keys_n; i++) {
        wanted |= 1U << find(klogger_names, KLOGGERS, q->configuration_keys[i]);
    }
    to->configs = krequest_make(r, &kmsg_describe_configs_response_config, KLOGGERS);
    for (enum klogger k = 0; k < KLOGGERS; k++) {
        if (wanted >> k & 1) {
            to->configs[to->configs_n++] = (struct describe_configs_response_config){
                .name = slice_str(klogger_names[k]),
                .value = slice_str(klevel_names[kloggers_get(&h->net->loggers, k)]),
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

static void check(struct kpending_item *i, const struct kconfig_change *c)
{
    int logger = find(klogger_names, KLOGGERS, c->key);
    bool sets = c->operation == KCONFIG_SET;
    if (logger == KLOGGERS) {
        kpending_refuse(i->of, i, KERR_INVALID_CONFIG,
                        "the loggers of this broker are %s, %s and %s", klogger_names[KLOGGER_ROOT],
                        klogger_names[KLOGGER_REQUESTS], klogger_names[KLOGGER_AUTHORIZER]);
    } else if (sets && find(klevel_names, KLEVELS, c->value) == KLEVELS) {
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
        int level = v[k].operation == KCONFIG_SET ? find(klevel_names, KLEVELS, v[k].value) : 0;
        kloggers_set(h->net, (enum klogger)find(klogger_names, KLOGGERS, v[k].key),
                     (enum klevel)level);
    }
    i->done = true;
}
