// SPDX-License-Identifier: Apache-2.0
//
// AlterConfigs and IncrementalAlterConfigs, of topics and brokers. The first replaces all settings,
// the second changes some. What is wrong is refused as a whole, one topic or broker at a time.
#include "broker/admin/change.h"
#include "broker/admin/pending.h"
#include "broker/api/handlers.h"
#include "broker/limits.h"
#include "broker/metadata/metadata.h"

enum { TIMEOUT_MS = 30000 }; // the requests have none of their own

// One topic of a request.
struct changes {
    struct slice name;
    int8_t type;
    struct kconfig_change *v;
    int32_t n;
    bool keep; // the settings that are not named stay
};

static bool names_twice(const struct khandlers *h, const struct changes *c)
{
    struct kname *names = mem_zalloc((size_t)(c->n + 1) * sizeof(*names));
    struct knames seen;
    knames_init(&seen, h->env->seed);
    int32_t i = 0;
    for (; i < c->n && !knames_get(&seen, c->v[i].key); i++) {
        names[i].name = c->v[i].key;
        knames_put(&seen, &names[i]);
    }
    knames_fini(&seen);
    mem_free(names);
    return i < c->n;
}

// The new value of a list.
static bool edit_list(struct khandlers *h, struct kpending *a, struct kpending_item *i,
                      const struct ktopic *t, struct kconfig_change *c)
{
    const struct ksetting *k = ktopic_setting_find(c->key);
    if (!k || !ksetting_is_list(k)) {
        kpending_refuse(a, i, KERR_INVALID_CONFIG, "%.*s is no list to append to or subtract from",
                        SLICE_ARG(c->key));
        return false;
    }
    int8_t source;
    struct kconfig own = {t->image->settings, t->image->settings_n};
    struct slice is = kconfig_value(h->meta, own, k, a->mem, &source);
    c->value = kconfig_edit_list(h->meta, is, c, a->mem);
    return true;
}

static bool check_change(struct khandlers *h, struct kpending *a, struct kpending_item *i,
                         const struct ktopic *t, struct kconfig_change *c)
{
    if (c->operation < KCONFIG_SET || c->operation > KCONFIG_SUBTRACT) {
        kpending_refuse(a, i, KERR_INVALID_REQUEST, "%.*s: there is no operation %d",
                        SLICE_ARG(c->key), c->operation);
        return false;
    }
    if (c->operation == KCONFIG_DELETE) {
        c->value = SLICE_NULL;
        return true;
    }
    if (!c->value.p) {
        kpending_refuse(a, i, KERR_INVALID_REQUEST, "%.*s has no value", SLICE_ARG(c->key));
        return false;
    }
    if (c->operation != KCONFIG_SET && !edit_list(h, a, i, t, c)) {
        return false;
    }
    struct buf why = {0};
    bool good = kconfig_check(c->key, c->value, &why);
    if (!good) {
        kpending_refuse(a, i, KERR_INVALID_CONFIG, "%.*s", SLICE_ARG(buf_slice(&why)));
    }
    buf_fini(&why);
    return good;
}

static bool check(struct khandlers *h, struct kpending *a, struct kpending_item *i,
                  const struct ktopic *t, const struct changes *c)
{
    if (!t) {
        kpending_refuse(a, i, KERR_UNKNOWN_TOPIC_OR_PARTITION, "there is no such topic");
        return false;
    }
    for (int32_t k = 0; k < c->n; k++) {
        if (!check_change(h, a, i, t, &c->v[k])) {
            return false;
        }
    }
    return true;
}

static void change_topic(struct khandlers *h, struct kpending *a, struct kpending_item *i,
                         const struct changes *c, bool only_check)
{
    const struct ktopic *t = ktopics_get(&h->meta->topics, c->name);
    if (!check(h, a, i, t, c)) {
        return;
    }
    struct arena mem = {0};
    struct buf why = {0};
    struct kconfig kept = {t->image->settings, c->keep ? t->image->settings_n : 0};
    struct kconfig after = kconfig_after(kept, c->v, c->n, &mem);
    if (!kconfig_check_all(h->meta, after, &t->conf, &why)) {
        kpending_refuse(a, i, KERR_INVALID_CONFIG, "%.*s", SLICE_ARG(buf_slice(&why)));
    } else if (only_check) {
        i->done = true;
    } else {
        struct kcluster_change *ask = kchange_message(h->admin, KCLUSTER_CONFIGURE, i->name);
        after = kconfig_after(after, NULL, 0, &ask->mem);
        ask->topic.settings = after.own;
        ask->topic.settings_n = after.own_n;
        kpending_send(i, ask);
    }
    buf_fini(&why);
    arena_fini(&mem);
}

static void change(struct khandlers *h, struct kpending *a, struct kpending_item *i,
                   const struct changes *c, bool only_check)
{
    if (i->is_duplicate) {
        kpending_refuse(a, i, KERR_INVALID_REQUEST, "the request names it twice");
    } else if (c->n > KLIMIT_CHANGES) {
        kpending_refuse(a, i, KERR_INVALID_REQUEST, "the request names more than %d keys",
                        KLIMIT_CHANGES);
    } else if (names_twice(h, c)) {
        kpending_refuse(a, i, KERR_INVALID_REQUEST, "the request names a key twice");
    } else if (c->type == KCONFIG_OF_TOPIC) {
        change_topic(h, a, i, c, only_check);
    } else if (c->type != KCONFIG_OF_BROKER) {
        kpending_refuse(a, i, KERR_INVALID_REQUEST, "only topics and brokers can be configured");
    } else if (!i->name.p) {
        kpending_refuse(a, i, KERR_INVALID_REQUEST, "this is another broker");
    } else {
        kbroker_config_alter(h, a, i, c->v, c->n, c->keep, only_check);
    }
}

static void change_all(struct khandlers *h, struct kpending *a, const struct changes *all,
                       bool only_check)
{
    for (int32_t i = 0; i < a->items_n; i++) {
        a->items[i].name = all[i].type == KCONFIG_OF_BROKER
                               ? kbroker_config_path(h->meta, all[i].name)
                               : all[i].name;
    }
    kpending_find_duplicates(a);
    for (int32_t i = 0; i < a->items_n; i++) {
        change(h, a, &a->items[i], &all[i], only_check);
    }
    kpending_serve(a, TIMEOUT_MS);
}

// ---- AlterConfigs

static void finish_alter(struct kpending *a)
{
    struct krequest *r = a->owner;
    const struct alter_configs_request *q = r->msg;
    struct alter_configs_response *to = krequest_make(r, &kmsg_alter_configs_response, 1);
    to->responses_n = a->items_n;
    to->responses = krequest_make(r, &kmsg_alter_configs_response_result, a->items_n);
    for (int32_t i = 0; i < a->items_n; i++) {
        to->responses[i].error_code = a->items[i].error;
        to->responses[i].error_message = a->items[i].text;
        to->responses[i].resource_type = q->resources[i].resource_type;
        to->responses[i].resource_name = q->resources[i].resource_name;
    }
    krequest_respond(r, to);
}

void kserve_alter_configs(struct khandlers *h, struct krequest *r)
{
    const struct alter_configs_request *q = r->msg;
    struct kpending *a = kpending_of(r, q->resources_n, finish_alter);
    struct changes *all = arena_alloc(&r->mem, (size_t)(q->resources_n + 1) * sizeof(*all));
    for (int32_t i = 0; i < q->resources_n; i++) {
        const struct alter_configs_request_resource *from = &q->resources[i];
        struct kconfig_change *v = arena_alloc(&r->mem, (size_t)(from->configs_n + 1) * sizeof(*v));
        for (int32_t c = 0; c < from->configs_n; c++) {
            v[c] =
                (struct kconfig_change){from->configs[c].name, from->configs[c].value, KCONFIG_SET};
        }
        all[i] = (struct changes){from->resource_name, from->resource_type, v, from->configs_n,
                                  .keep = false};
    }
    change_all(h, a, all, q->validate_only);
}

// ---- IncrementalAlterConfigs

static void finish_incremental(struct kpending *a)
{
    struct krequest *r = a->owner;
    const struct incremental_alter_configs_request *q = r->msg;
    struct incremental_alter_configs_response *to =
        krequest_make(r, &kmsg_incremental_alter_configs_response, 1);
    to->responses_n = a->items_n;
    to->responses = krequest_make(r, &kmsg_incremental_alter_configs_response_result, a->items_n);
    for (int32_t i = 0; i < a->items_n; i++) {
        to->responses[i].error_code = a->items[i].error;
        to->responses[i].error_message = a->items[i].text;
        to->responses[i].resource_type = q->resources[i].resource_type;
        to->responses[i].resource_name = q->resources[i].resource_name;
    }
    krequest_respond(r, to);
}

void kserve_incremental_alter_configs(struct khandlers *h, struct krequest *r)
{
    const struct incremental_alter_configs_request *q = r->msg;
    struct kpending *a = kpending_of(r, q->resources_n, finish_incremental);
    struct changes *all = arena_alloc(&r->mem, (size_t)(q->resources_n + 1) * sizeof(*all));
    for (int32_t i = 0; i < q->resources_n; i++) {
        const struct incremental_alter_configs_request_resource *from = &q->resources[i];
        struct kconfig_change *v = arena_alloc(&r->mem, (size_t)(from->configs_n + 1) * sizeof(*v));
        for (int32_t c = 0; c < from->configs_n; c++) {
            v[c] = (struct kconfig_change){from->configs[c].name, from->configs[c].value,
                                           from->configs[c].config_operation};
        }
        all[i] = (struct changes){from->resource_name, from->resource_type, v, from->configs_n,
                                  .keep = true};
    }
    change_all(h, a, all, q->validate_only);
}
