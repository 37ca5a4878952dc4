// SPDX-License-Identifier: Apache-2.0
//
// A broker describes and checks only its own settings and loggers, so each of those gets a request
// of its own. Any broker serves the other resources, in batches.
#include "broker/operate/manage/configs.h"

#include <stdlib.h>

#include "base/slice_text.h"

enum { BATCH = 2000 };

// Kafka: DescribeConfigsResponse.ConfigSource
enum source { TOPIC = 1, BROKER, ALL_BROKERS, STATIC, DEFAULT, LOGGER, METRICS, GROUP, SOURCES };

static const char *const source_names[SOURCES] = {"unknown",     "topic",          "broker",
                                                  "all-brokers", "file",           "default",
                                                  "logger",      "client-metrics", "group"};

static const struct {
    enum kmanage_config_kind kind;
    enum source own;
} kinds[] = {{KMANAGE_CONFIG_TOPIC, TOPIC},
             {KMANAGE_CONFIG_BROKER, BROKER},
             {KMANAGE_CONFIG_LOGGER, LOGGER},
             {KMANAGE_CONFIG_CLIENT_METRICS, METRICS},
             {KMANAGE_CONFIG_GROUP, GROUP}};

static enum source own_source(enum kmanage_config_kind kind)
{
    size_t i = 0;
    while (kinds[i].kind != kind) {
        i++;
    }
    return kinds[i].own;
}

const char *kmanage_config_kind_name(enum kmanage_config_kind kind)
{
    return source_names[own_source(kind)];
}

bool kmanage_config_kind_find(struct slice name, enum kmanage_config_kind *kind)
{
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        if (slice_eq_str(name, source_names[kinds[i].own])) {
            *kind = kinds[i].kind;
            return true;
        }
    }
    return false;
}

static int32_t batch_of(enum kmanage_config_kind kind)
{
    return kind == KMANAGE_CONFIG_BROKER || kind == KMANAGE_CONFIG_LOGGER ? 1 : BATCH;
}

// Any broker refuses a name that is no id.
static struct kto server_of(enum kmanage_config_kind kind, struct slice name)
{
    int64_t id;
    bool is_node = batch_of(kind) == 1 && slice_number(name, INT32_MAX, &id);
    return is_node ? kto_node((int32_t)id) : kto_any();
}

// ---- describing ---------------------------------------------------------------------------------

static void take_settings(struct kmanage_configs *op, struct kmanage_config *c,
                          const struct describe_configs_response_result *r)
{
    bool is_default = op->kind == KMANAGE_CONFIG_BROKER && c->name.n == 0;
    int own = is_default ? ALL_BROKERS : (int)own_source(op->kind);
    c->settings = KMANAGE_ARRAY(&op->task, struct kmanage_setting, r->configs_n + 1);
    c->settings_n = 0;
    for (int32_t i = 0; i < r->configs_n; i++) {
        const struct describe_configs_response_config *s = &r->configs[i];
        int source = s->config_source > 0 && s->config_source < SOURCES ? s->config_source : 0;
        if (source == own || !op->only_own) {
            c->settings[c->settings_n++] = (struct kmanage_setting){
                .name = s->name,
                .value = s->value,
                .documentation = s->documentation.n ? s->documentation : SLICE_NULL,
                .source = source_names[source],
                .is_own = source == own,
                .is_read_only = s->read_only,
                .is_sensitive = s->is_sensitive};
        }
    }
    kmanage_sort(c->settings, c->settings_n, sizeof(*c->settings));
}

static void on_described(struct ktask *t)
{
    struct kmanage_configs *op = (struct kmanage_configs *)t;
    for (int32_t i = 0; i < op->resources_n; i++) {
        const struct kcall *call = op->calls[i / batch_of(op->kind)];
        op->resources[i].failure =
            call->response
                ? (struct kfailure){KERR_UNKNOWN_SERVER_ERROR, "the response leaves out a part"}
                : call->failure;
    }
    for (int32_t k = 0; k < op->calls_n; k++) {
        const struct describe_configs_response *r = op->calls[k]->response;
        for (int32_t i = 0; r && i < r->results_n; i++) {
            const struct describe_configs_response_result *x = &r->results[i];
            struct kmanage_config *c =
                kmanage_find(op->resources, op->resources_n, sizeof(*c), x->resource_name);
            if (c) {
                c->failure = kmanage_failure(t, x->error_code, x->error_message,
                                             kmanage_config_kind_name(op->kind), c->name);
                take_settings(op, c, x);
            }
        }
    }
}

static void ask(struct kmanage_configs *op, const struct kmanage_config *v, int32_t n)
{
    struct ktask *t = &op->task;
    struct describe_configs_request *q = KTASK_NEW(t, describe_configs_request);
    q->include_documentation = op->with_documentation;
    q->resources = KTASK_ARRAY(t, describe_configs_request_resource, n);
    q->resources_n = n;
    for (int32_t i = 0; i < n; i++) {
        q->resources[i] = (struct describe_configs_request_resource){(int8_t)op->kind, v[i].name,
                                                                     op->keys, op->keys_n};
    }
    struct kcall *c = ktask_send(t, server_of(op->kind, v->name), KAPI_describe_configs, q);
    c->version_min = 1; // for the sources
    op->calls[op->calls_n++] = c;
}

void kmanage_configs_begin(struct kmanage_configs *op)
{
    struct ktask *t = &op->task;
    op->resources = KMANAGE_ARRAY(t, struct kmanage_config, op->names_n + 1);
    op->calls = KMANAGE_ARRAY(t, struct kcall *, op->names_n + 1);
    for (int32_t i = 0; i < op->names_n; i++) {
        op->resources[i].name = op->names[i];
    }
    op->resources_n = kmanage_sort_unique(op->resources, op->names_n, sizeof(*op->resources));
    for (int32_t i = 0, most = batch_of(op->kind); i < op->resources_n; i += most) {
        ask(op, op->resources + i, op->resources_n - i < most ? op->resources_n - i : most);
    }
    ktask_then(t, on_described);
}

int64_t kmanage_config_number(const struct kmanage_config *c, const char *key, int64_t otherwise)
{
    const struct kmanage_setting *s =
        c ? kmanage_find(c->settings, c->settings_n, sizeof(*s), slice_str(key)) : NULL;
    return s ? slice_number_or(s->value, INT64_MAX, otherwise) : otherwise;
}

void kmanage_settings_json(struct json *j, const char *key, const struct kmanage_config *c)
{
    json_begin_array(j, key);
    for (int32_t i = 0; c && i < c->settings_n; i++) {
        const struct kmanage_setting *s = &c->settings[i];
        json_begin_object(j, NULL);
        json_text(j, "name", s->name);
        json_text_or_null(j, "value", s->value);
        json_text(j, "source", slice_str(s->source));
        json_bool(j, "own", s->is_own);
        json_bool(j, "read_only", s->is_read_only);
        json_bool(j, "sensitive", s->is_sensitive);
        json_text_or_null(j, "documentation", s->documentation);
        json_object_end(j);
    }
    json_array_end(j);
}

void kmanage_configs_json(struct json *j, const struct kmanage_configs *op)
{
    json_begin_object(j, NULL);
    json_text(j, "kind", slice_str(kmanage_config_kind_name(op->kind)));
    json_begin_array(j, "resources");
    for (int32_t i = 0; i < op->resources_n; i++) {
        json_begin_object(j, NULL);
        json_text(j, "name", op->resources[i].name);
        kmanage_failure_json(j, "error", &op->resources[i].failure);
        kmanage_settings_json(j, "settings", &op->resources[i]);
        json_object_end(j);
    }
    json_array_end(j);
    json_object_end(j);
}

// ---- altering -----------------------------------------------------------------------------------

static void on_altered(struct ktask *t)
{
    struct kmanage_alter_configs *op = (struct kmanage_alter_configs *)t;
    for (int32_t i = 0; i < op->outcomes.n; i++) {
        const struct kcall *call = op->calls[i / batch_of(op->kind)];
        op->outcomes.v[i].failure = call->response ? op->outcomes.v[i].failure : call->failure;
    }
    for (int32_t k = 0; k < op->calls_n; k++) {
        const struct incremental_alter_configs_response *r = op->calls[k]->response;
        for (int32_t i = 0; r && i < r->responses_n; i++) {
            const struct incremental_alter_configs_response_result *x = &r->responses[i];
            kmanage_outcome_set(t, &op->outcomes, x->error_code, x->error_message,
                                kmanage_config_kind_name(op->kind), x->resource_name);
        }
    }
}

static void alter(struct kmanage_alter_configs *op, const struct kmanage_outcome *v, int32_t n,
                  struct incremental_alter_configs_request_config *edits)
{
    struct ktask *t = &op->task;
    struct incremental_alter_configs_request *q = KTASK_NEW(t, incremental_alter_configs_request);
    q->validate_only = op->is_dry_run;
    q->resources = KTASK_ARRAY(t, incremental_alter_configs_request_resource, n);
    q->resources_n = n;
    for (int32_t i = 0; i < n; i++) {
        q->resources[i] = (struct incremental_alter_configs_request_resource){
            (int8_t)op->kind, v[i].name, edits, op->edits_n};
    }
    op->calls[op->calls_n++] =
        ktask_send(t, server_of(op->kind, v->name), KAPI_incremental_alter_configs, q);
}

void kmanage_alter_configs_begin(struct kmanage_alter_configs *op)
{
    struct ktask *t = &op->task;
    struct kmanage_outcomes *o = &op->outcomes;
    struct incremental_alter_configs_request_config *edits =
        KTASK_ARRAY(t, incremental_alter_configs_request_config, op->edits_n + 1);
    for (int32_t i = 0; i < op->edits_n; i++) {
        const struct kmanage_edit *e = &op->edits[i];
        edits[i] = (struct incremental_alter_configs_request_config){
            e->name, (int8_t)e->kind, e->kind == KMANAGE_UNSET ? SLICE_NULL : e->value};
    }
    kmanage_outcomes_init(t, o, op->names, op->names_n);
    op->calls = KMANAGE_ARRAY(t, struct kcall *, o->n + 1);
    for (int32_t i = 0, most = batch_of(op->kind); i < o->n; i += most) {
        alter(op, o->v + i, o->n - i < most ? o->n - i : most, edits);
    }
    ktask_then(t, on_altered);
}
