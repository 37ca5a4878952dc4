// SPDX-License-Identifier: Apache-2.0
//
// ListConfigResources: the names for which DescribeConfigs has settings. Version 0 lists only
// subscriptions to the metrics of clients.
#include "broker/inbound/api/handlers.h"
#include "broker/metadata/group_config.h"
#include "broker/metadata/subscription.h"

// Each type is one bit.
enum {
    ALL_TYPES = KCONFIG_OF_TOPIC | KCONFIG_OF_BROKER | KCONFIG_OF_LOGGERS |
                KCONFIG_OF_CLIENT_METRICS | KCONFIG_OF_GROUP
};

// Returns -1 if the request has an unknown type.
static int wanted_types(const struct krequest *r)
{
    const struct list_config_resources_request *q = r->msg;
    int wanted = 0;
    for (int32_t i = 0; i < q->resource_types_n; i++) {
        int type = (uint8_t)q->resource_types[i];
        wanted |= type & ALL_TYPES && !(type & (type - 1)) ? type : -1;
    }
    return r->head.version == 0 ? KCONFIG_OF_CLIENT_METRICS : wanted ? wanted : ALL_TYPES;
}

static void add(struct list_config_resources_response *out, int8_t type, struct slice name)
{
    out->config_resources[out->config_resources_n++] =
        (struct list_config_resources_response_config_resource){name, type};
}

static void add_entities(const struct kmetadata *meta, int8_t type, struct slice folder,
                         struct arena *mem, struct list_config_resources_response *out)
{
    size_t at = 0;
    for (struct kname *x; (x = knames_next(&meta->entities.table, &at));) {
        if (slice_has_prefix(x->name, folder) && ((struct kentity *)x)->image->settings_n) {
            struct slice name = kentity_decode(slice_skip(x->name, folder.n), mem);
            if (name.p) {
                add(out, type, name);
            }
        }
    }
}

static void add_all(struct krequest *r, int wanted, struct list_config_resources_response *out)
{
    const struct kmetadata *meta = r->handlers->meta;
    size_t at = 0, topics_n = wanted & KCONFIG_OF_TOPIC ? meta->topics.table.n : 0;
    size_t most = topics_n + meta->entities.table.n + 2 * (size_t)meta->brokers->brokers_n;
    out->config_resources =
        krequest_make(r, &kmsg_list_config_resources_response_config_resource, (int32_t)most);
    if (wanted & KCONFIG_OF_GROUP) {
        add_entities(meta, KCONFIG_OF_GROUP, SLICE_LIT(KGROUP_CONFIG_FOLDER), &r->mem, out);
    }
    if (wanted & KCONFIG_OF_CLIENT_METRICS) {
        add_entities(meta, KCONFIG_OF_CLIENT_METRICS, SLICE_LIT(KSUBSCRIPTION_FOLDER), &r->mem,
                     out);
    }
    for (int32_t i = 0; i < meta->brokers->brokers_n; i++) {
        struct slice id = slice_str(arena_fmt(&r->mem, "%d", meta->brokers->brokers[i].id));
        if (wanted & KCONFIG_OF_LOGGERS) {
            add(out, KCONFIG_OF_LOGGERS, id);
        }
        if (wanted & KCONFIG_OF_BROKER) {
            add(out, KCONFIG_OF_BROKER, id);
        }
    }
    for (size_t i = 0; i < topics_n; i++) {
        add(out, KCONFIG_OF_TOPIC, ktopics_next(&meta->topics, &at)->image->name);
    }
}

void kserve_list_config_resources(struct khandlers *h, struct krequest *r)
{
    (void)h;
    struct list_config_resources_response *out =
        krequest_make(r, &kmsg_list_config_resources_response, 1);
    int wanted = wanted_types(r);
    if (wanted < 0) {
        out->error_code = KERR_UNSUPPORTED_VERSION;
    } else {
        add_all(r, wanted, out);
    }
    krequest_respond(r, out);
}
