// SPDX-License-Identifier: Apache-2.0
//
// DescribeConfigs: the settings of topics, and what server.properties says of this broker.
#include <stdio.h>

#include "broker/server/broker_config.h"
#include "broker/server/server.h"

enum { RESOURCE_TOPIC = 2, RESOURCE_BROKER = 4 };

static int8_t wire_type(enum ksetting_type type)
{
    switch (type) {
    case KSETTING_BOOL:
        return 1;
    case KSETTING_TEXT:
    case KSETTING_CHOICE:
    case KSETTING_VERSION:
        return 2;
    case KSETTING_SECRET:
        return 9;
    case KSETTING_INT:
        return 3;
    case KSETTING_LONG:
        return 5;
    case KSETTING_REAL:
        return 6;
    case KSETTING_CLEANUP:
    case KSETTING_REPLICAS:
        return 7;
    }
    return 0;
}

static bool is_asked(const struct describe_configs_request_resource *q, const char *key)
{
    bool asked = !q->configuration_keys || !q->configuration_keys_n;
    for (int32_t i = 0; i < q->configuration_keys_n; i++) {
        asked |= slice_eq_str(q->configuration_keys[i], key);
    }
    return asked;
}

static struct describe_configs_response_config *put_row(struct krequest *r, const char *key,
                                                        const struct ksetting *k,
                                                        struct slice value, int8_t source,
                                                        struct describe_configs_response_result *to)
{
    const struct describe_configs_request *q = r->msg;
    struct describe_configs_response_config *row = &to->configs[to->configs_n++];
    row->name = slice_str(key);
    row->is_sensitive = k->type == KSETTING_SECRET;
    row->value = row->is_sensitive ? SLICE_NULL : value;
    row->config_source = source;
    row->is_default = source == KCONFIG_DEFAULT;
    row->config_type = wire_type(k->type);
    row->documentation = q->include_documentation ? slice_str(k->help) : SLICE_NULL;
    return row;
}

// Where a value of this key can stand, the one in force first.
static void put_synonyms(const struct kbroker *b, struct krequest *r, const struct ksetting *k,
                         struct describe_configs_response_config *row)
{
    const struct describe_configs_request *q = r->msg;
    if (!q->include_synonyms) {
        return;
    }
    enum { SYNONYMS_MAX = 3 };
    struct describe_configs_response_synonym *to =
        krequest_make(r, &kmsg_describe_configs_response_synonym, SYNONYMS_MAX);
    row->synonyms = to;
    if (row->config_source == KCONFIG_TOPIC) {
        *to++ = (struct describe_configs_response_synonym){row->name, row->value, KCONFIG_TOPIC};
    }
    int8_t source;
    struct slice value = kconfig_broker_value(b, k, &r->mem, &source);
    if (*k->key && source != KCONFIG_DEFAULT) {
        *to++ = (struct describe_configs_response_synonym){slice_str(k->key), value, source};
    }
    // A key that can be given in several units has no default: none of them is set.
    if (*k->key && !ksetting_has_units(k)) {
        *to++ = (struct describe_configs_response_synonym){slice_str(k->key), slice_str(k->def),
                                                           KCONFIG_DEFAULT};
    }
    row->synonyms_n = (int32_t)(to - row->synonyms);
}

static void describe_topic(struct kbroker *b, struct krequest *r,
                           const struct describe_configs_request_resource *q,
                           struct describe_configs_response_result *to)
{
    const struct ktopic *t = ktopics_get(&b->topics, q->resource_name);
    if (!t) {
        bool valid = ktopic_name_is_valid(q->resource_name);
        to->error_code = valid ? KERR_UNKNOWN_TOPIC_OR_PARTITION : KERR_INVALID_TOPIC;
        to->error_message =
            valid ? SLICE_LIT("there is no such topic") : SLICE_LIT("this is no name of a topic");
        return;
    }
    to->configs =
        krequest_make(r, &kmsg_describe_configs_response_config, (int32_t)ktopic_settings_n);
    struct kconfig own = {t->is->settings, t->is->settings_n};
    for (size_t i = 0; i < ktopic_settings_n; i++) {
        const struct ksetting *k = &ktopic_settings[i];
        if (is_asked(q, k->topic_key)) {
            int8_t source;
            struct slice value = kconfig_value(b, own, k, &r->mem, &source);
            put_synonyms(b, r, k, put_row(r, k->topic_key, k, value, source, to));
        }
    }
}

// What was changed at run time for all brokers.
static void describe_all_brokers(struct kbroker *b, struct krequest *r,
                                 const struct describe_configs_request_resource *q,
                                 struct describe_configs_response_result *to)
{
    const struct kentity *e =
        kentities_get(&b->entities, kbroker_config_path(b, SLICE_NULL, &r->mem));
    int32_t n = e ? e->is->settings_n : 0;
    to->configs = krequest_make(r, &kmsg_describe_configs_response_config, n);
    for (int32_t i = 0; i < n; i++) {
        const char *key = arena_fmt(&r->mem, "%.*s", SLICE_ARG(e->is->settings[i].key));
        const struct ksetting unknown = {.type = KSETTING_TEXT, .help = ""};
        const struct ksetting *k = ktopic_setting_of_broker(slice_str(key));
        if (is_asked(q, key)) {
            struct slice value = arena_copy(&r->mem, e->is->settings[i].value);
            put_row(r, key, k ? k : &unknown, value, KCONFIG_ALL_BROKERS, to);
        }
    }
}

static void describe_broker(struct kbroker *b, struct krequest *r,
                            const struct describe_configs_request_resource *q,
                            struct describe_configs_response_result *to)
{
    char own[16];
    snprintf(own, sizeof(own), "%d", b->self.id);
    if (q->resource_name.n && !slice_eq_str(q->resource_name, own)) {
        to->error_code = KERR_INVALID_REQUEST;
        to->error_message = SLICE_LIT("this is another broker");
        return;
    }
    if (!q->resource_name.n) {
        describe_all_brokers(b, r, q, to);
        return;
    }
    to->configs = krequest_make(r, &kmsg_describe_configs_response_config, (int32_t)ksettings_n);
    struct buf value = {0};
    for (size_t i = 0; i < ksettings_n; i++) {
        const struct ksetting *k = &ksettings_rows[i];
        if (!k->def || !*k->key || !is_asked(q, k->key) ||
            ktopic_setting_of_broker(slice_str(k->key))) {
            continue;
        }
        buf_clear(&value);
        ksettings_fmt(b->set, k, &value);
        int8_t source = ksettings_is_given(b->set, k->key) ? KCONFIG_BROKER : KCONFIG_DEFAULT;
        bool can_change = strcmp(k->key, KCONFIG_BACKOFF) == 0;
        if (can_change) {
            buf_clear(&value);
            buf_fmt(&value, "%lld", (long long)kbroker_config_backoff_ms(b, &source));
        }
        put_row(r, k->key, k, arena_copy(&r->mem, buf_slice(&value)), source, to)->read_only =
            !can_change;
    }
    buf_fini(&value);
    for (size_t i = 0; i < ktopic_settings_n; i++) {
        const struct ksetting *k = &ktopic_settings[i];
        if (*k->key && is_asked(q, k->key)) {
            int8_t source;
            struct slice now = kconfig_broker_value(b, k, &r->mem, &source);
            put_synonyms(b, r, k, put_row(r, k->key, k, now, source, to));
        }
    }
}

void kserve_describe_configs(struct kbroker *b, struct krequest *r)
{
    const struct describe_configs_request *q = r->msg;
    struct describe_configs_response *a = krequest_make(r, &kmsg_describe_configs_response, 1);
    a->results_n = q->resources_n;
    a->results = krequest_make(r, &kmsg_describe_configs_response_result, q->resources_n);
    for (int32_t i = 0; i < q->resources_n; i++) {
        const struct describe_configs_request_resource *from = &q->resources[i];
        struct describe_configs_response_result *to = &a->results[i];
        to->resource_type = from->resource_type;
        to->resource_name = from->resource_name;
        if (from->resource_type == RESOURCE_TOPIC) {
            describe_topic(b, r, from, to);
        } else if (from->resource_type == RESOURCE_BROKER) {
            describe_broker(b, r, from, to);
        } else {
            to->error_code = KERR_INVALID_REQUEST;
            to->error_message = slice_str("only topics and brokers can be described");
        }
    }
    krequest_answer(b, r, a);
}
