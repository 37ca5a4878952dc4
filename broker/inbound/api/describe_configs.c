// SPDX-License-Identifier: Apache-2.0
//
// DescribeConfigs: the settings of topics, groups and subscriptions, of this broker, and those
// stored for all brokers.
#include "broker/inbound/api/loggers.h"
#include "broker/inbound/net/net.h"
#include "broker/metadata/group_config.h"
#include "broker/metadata/subscription.h"

static int8_t wire_type(const struct ksetting *k)
{
    static const int8_t types[] = {
        [KSETTING_BOOL] = 1,    [KSETTING_TEXT] = 2,     [KSETTING_CHOICE] = 2,
        [KSETTING_VERSION] = 2, [KSETTING_INT] = 3,      [KSETTING_SHORT] = 4,
        [KSETTING_LONG] = 5,    [KSETTING_REAL] = 6,     [KSETTING_LIST] = 7,
        [KSETTING_CLEANUP] = 7, [KSETTING_REPLICAS] = 7, [KSETTING_CLASS] = 8,
        [KSETTING_SECRET] = 9};
    return k ? types[k->type] : 0;
}

static struct slice documentation(const struct ksetting *k, struct arena *mem)
{
    if (k && k->flags & KSETTING_REFUSED) {
        return slice_str(arena_fmt(mem, "not supported: %s", k->help));
    }
    if (k && k->flags & KSETTING_IGNORED) {
        return slice_str(arena_fmt(mem, "no effect: %s", k->help));
    }
    return slice_str(k ? k->help : NULL);
}

static void put_entry(struct krequest *r, const struct kconfig_entry *e,
                      struct describe_configs_response_result *to)
{
    const struct describe_configs_request *q = r->msg;
    bool of_broker = to->resource_type == KCONFIG_OF_BROKER;
    to->configs[to->configs_n++] = (struct describe_configs_response_config){
        .name = e->name.name,
        .value = e->value,
        .read_only = of_broker && !(e->row && e->row->flags & KSETTING_LIVE),
        .is_default = e->source == KCONFIG_DEFAULT,
        .config_source = e->source,
        .is_sensitive = e->is_sensitive,
        .synonyms = q->include_synonyms ? e->synonyms : NULL,
        .synonyms_n = q->include_synonyms ? e->synonyms_n : 0,
        .config_type = wire_type(e->row),
        .documentation = q->include_documentation ? documentation(e->row, &r->mem) : SLICE_NULL,
    };
}

// Puts a topic's or group's own value before the synonyms that it inherits.
static void add_own_synonym(struct krequest *r, struct kconfig_entry *e)
{
    const struct describe_configs_response_synonym *inherited = e->synonyms;
    e->synonyms = krequest_make(r, &kmsg_describe_configs_response_synonym, ++e->synonyms_n);
    e->synonyms[0] = (struct describe_configs_response_synonym){e->name.name, e->value, e->source};
    for (int32_t k = 1; k < e->synonyms_n; k++) {
        e->synonyms[k] = inherited[k - 1];
    }
}

// ---- topics

static void put_of_topic(const struct khandlers *h, struct krequest *r, const struct ktopic *t,
                         size_t i, struct describe_configs_response_result *to)
{
    struct kconfig own = {t->image->settings, t->image->settings_n};
    struct kconfig_entry e = kbroker_config_entries(h->meta)->of_topic[i];
    e.value = kconfig_value(h->meta, own, e.row, &r->mem, &e.source);
    if (e.source == KCONFIG_TOPIC) {
        add_own_synonym(r, &e);
    }
    if (ksettings_lists(h->meta->set, e.row) ||
        (e.source != KCONFIG_DEFAULT && ksettings_knows(h->meta->set, e.row))) {
        put_entry(r, &e, to);
    }
}

static void describe_topic(const struct khandlers *h, struct krequest *r,
                           const struct describe_configs_request_resource *q,
                           struct describe_configs_response_result *to)
{
    const struct ktopic *t = ktopics_get(&h->meta->topics, q->resource_name);
    if (!t) {
        bool valid = ktopic_name_is_valid(q->resource_name);
        to->error_code = valid ? KERR_UNKNOWN_TOPIC_OR_PARTITION : KERR_INVALID_TOPIC;
        to->error_message =
            valid ? SLICE_LIT("there is no such topic") : SLICE_LIT("this is no name of a topic");
        return;
    }
    must(ktopic_settings_n <= 64);
    uint64_t wanted = q->configuration_keys_n > 0 ? 0 : UINT64_MAX;
    for (int32_t i = 0; i < q->configuration_keys_n; i++) {
        const struct ksetting *k = ktopic_setting_find(q->configuration_keys[i]);
        wanted |= k ? UINT64_C(1) << (k - ktopic_settings) : 0;
    }
    int32_t n = wanted == UINT64_MAX ? (int32_t)ktopic_settings_n : __builtin_popcountll(wanted);
    to->configs = krequest_make(r, &kmsg_describe_configs_response_config, n);
    for (size_t i = 0; i < ktopic_settings_n; i++) {
        if (wanted >> i & 1) {
            put_of_topic(h, r, t, i, to);
        }
    }
}

// ---- groups

static struct kconfig_entry inherited_by_group(struct krequest *r, const struct kgroup_setting *k)
{
    const struct kmetadata *meta = r->handlers->meta;
    const struct kconfig_entry *of_broker = (struct kconfig_entry *)knames_get(
        &kbroker_config_entries(meta)->of_broker.by_key, slice_str(k->row.key));
    struct kconfig_entry e = {.name.name = slice_str(k->row.topic_key),
                              .row = &k->row,
                              .value = kgroup_config_default(meta, k, &r->mem),
                              .source = KCONFIG_DEFAULT};
    if (*k->row.key && of_broker) {
        e.source = of_broker->source;
        e.synonyms = of_broker->synonyms;
        e.synonyms_n = of_broker->synonyms_n;
    } else {
        add_own_synonym(r, &e);
    }
    return e;
}

static void describe_group(const struct khandlers *h, struct krequest *r,
                           const struct describe_configs_request_resource *q,
                           struct describe_configs_response_result *to)
{
    if (!q->resource_name.n) {
        to->error_code = KERR_INVALID_REQUEST;
        to->error_message = SLICE_LIT("the name of a group cannot be empty");
        return;
    }
    struct kconfig stored = kgroup_config_stored(h->meta, q->resource_name);
    to->configs =
        krequest_make(r, &kmsg_describe_configs_response_config, (int32_t)kgroup_settings_n);
    for (const struct kgroup_setting *k = kgroup_settings; k < kgroup_settings + kgroup_settings_n;
         k++) {
        struct slice own = kconfig_own(stored, slice_str(k->row.topic_key));
        if (!kdescribe_wants(q, k->row.topic_key) || (k->row.flags & KSETTING_UNLISTED && !own.p)) {
            continue;
        }
        struct kconfig_entry e = inherited_by_group(r, k);
        if (own.p) {
            e.value = ksetting_spell(&k->row, own, &r->mem);
            e.source = KCONFIG_GROUP;
            add_own_synonym(r, &e);
        }
        put_entry(r, &e, to);
    }
}

// ---- subscriptions to the metrics of clients

static void describe_subscription(const struct khandlers *h, struct krequest *r,
                                  const struct describe_configs_request_resource *q,
                                  struct describe_configs_response_result *to)
{
    if (!q->resource_name.n) {
        to->error_code = KERR_INVALID_REQUEST;
        to->error_message = SLICE_LIT("the name of a subscription cannot be empty");
        return;
    }
    struct kconfig stored = ksubscription_stored(h->meta, q->resource_name);
    to->configs = krequest_make(r, &kmsg_describe_configs_response_config, KSUBSCRIPTION_KEYS);
    for (size_t i = 0; i < KSUBSCRIPTION_KEYS; i++) {
        const struct ksetting *k = &ksubscription_settings[i];
        struct slice own = kconfig_own(stored, slice_str(k->key));
        struct kconfig_entry e = {.name.name = slice_str(k->key),
                                  .row = k,
                                  .value =
                                      own.p ? ksetting_spell(k, own, &r->mem) : slice_str(k->def),
                                  .source = own.p ? KCONFIG_CLIENT_METRICS : KCONFIG_DEFAULT};
        if (own.p) {
            add_own_synonym(r, &e);
        }
        if (kdescribe_wants(q, k->key)) {
            put_entry(r, &e, to);
        }
    }
}

// ---- brokers

// The entries that the request names, each once, sorted by key.
static struct kname **find_wanted(const struct kconfig_list *l,
                                  const struct describe_configs_request_resource *q,
                                  struct arena *mem, size_t *n)
{
    struct knames wanted;
    knames_init(&wanted, l->by_key.seed);
    for (int32_t i = 0; i < q->configuration_keys_n; i++) {
        const struct kname *x = knames_get(&l->by_key, q->configuration_keys[i]);
        if (x && !knames_get(&wanted, x->name)) {
            struct kconfig_entry *copy = arena_alloc(mem, sizeof(*copy));
            *copy = *(const struct kconfig_entry *)x;
            knames_put(&wanted, &copy->name);
        }
    }
    struct kname **sorted = knames_sorted(&wanted, mem);
    *n = wanted.n;
    knames_fini(&wanted);
    return sorted;
}

// Kafka's controller stores its min.insync.replicas for all brokers. Ours tells it in that place.
static void put_minimum(const struct khandlers *h, struct krequest *r,
                        const struct describe_configs_request_resource *q,
                        struct describe_configs_response_result *to)
{
    static const char key[] = "min.insync.replicas";
    const struct kconfig_entries *all = kbroker_config_entries(h->meta);
    if (kdescribe_wants(q, key) && !knames_get(&all->of_cluster.by_key, slice_str(key))) {
        struct kconfig_entry e =
            *(struct kconfig_entry *)knames_get(&all->of_broker.by_key, slice_str(key));
        e.value = e.synonyms[e.source == KCONFIG_ONE_BROKER].value;
        e.source = KCONFIG_ALL_BROKERS;
        e.synonyms_n = 0;
        add_own_synonym(r, &e);
        put_entry(r, &e, to);
    }
}

static void describe_broker(const struct khandlers *h, struct krequest *r,
                            const struct describe_configs_request_resource *q,
                            struct describe_configs_response_result *to)
{
    if (!kbroker_config_path(h->meta, q->resource_name).p) {
        to->error_code = KERR_INVALID_REQUEST;
        to->error_message = SLICE_LIT("this is another broker");
        return;
    }
    const struct kconfig_entries *all = kbroker_config_entries(h->meta);
    const struct kconfig_list *l = q->resource_name.n ? &all->of_broker : &all->of_cluster;
    size_t n = l->by_key.n;
    struct kname **wanted =
        q->configuration_keys_n > 0 ? find_wanted(l, q, &r->mem, &n) : l->sorted;
    to->configs = krequest_make(r, &kmsg_describe_configs_response_config, (int32_t)n + 1);
    for (size_t i = 0; i < n; i++) {
        put_entry(r, (const struct kconfig_entry *)wanted[i], to);
    }
    if (!q->resource_name.n && h->net->set->is_quorum) {
        put_minimum(h, r, q, to);
    }
}

static bool is_too_long(const struct describe_configs_response_config *c)
{
    bool is = c->name.n > KLIMIT_STRING_BYTES || c->value.n > KLIMIT_STRING_BYTES;
    for (int32_t i = 0; i < c->synonyms_n; i++) {
        is |= c->synonyms[i].value.n > KLIMIT_STRING_BYTES;
    }
    return is;
}

// Kafka's tools and earlier releases can store a longer setting. It costs only its own resource.
static void check_lengths(struct krequest *r, struct describe_configs_response_result *to)
{
    for (int32_t i = 0; i < to->configs_n; i++) {
        if (is_too_long(&to->configs[i])) {
            to->error_code = KERR_INVALID_CONFIG;
            to->error_message = slice_str(arena_fmt(
                &r->mem,
                "%.*s has more than the %d bytes that the protocol allows; set or delete it",
                SLICE_ARG(kmsg_shorten(to->configs[i].name)), KLIMIT_STRING_BYTES));
            to->configs_n = 0;
        }
    }
}

void kserve_describe_configs(struct khandlers *h, struct krequest *r)
{
    const struct describe_configs_request *q = r->msg;
    struct describe_configs_response *out = krequest_make(r, &kmsg_describe_configs_response, 1);
    KLIST_MAKE(r, out->results, describe_configs_response_result, q->resources_n);
    for (int32_t i = 0; i < q->resources_n; i++) {
        const struct describe_configs_request_resource *from = &q->resources[i];
        struct describe_configs_response_result *to = &out->results[i];
        to->resource_type = from->resource_type;
        to->resource_name = from->resource_name;
        if (from->resource_type == KCONFIG_OF_TOPIC) {
            describe_topic(h, r, from, to);
        } else if (from->resource_type == KCONFIG_OF_GROUP) {
            describe_group(h, r, from, to);
        } else if (from->resource_type == KCONFIG_OF_BROKER) {
            describe_broker(h, r, from, to);
        } else if (from->resource_type == KCONFIG_OF_LOGGERS) {
            kloggers_describe(h, r, from, to);
        } else if (from->resource_type == KCONFIG_OF_CLIENT_METRICS) {
            describe_subscription(h, r, from, to);
        } else {
            to->error_code = KERR_INVALID_REQUEST;
            to->error_message =
                SLICE_LIT("only topics, groups, brokers, loggers and subscriptions have settings");
        }
        check_lengths(r, to);
    }
    krequest_respond(r, out);
}
