// SPDX-License-Identifier: Apache-2.0
//
// AlterConfigs and IncrementalAlterConfigs, for topics, groups, brokers and subscriptions. The
// first replaces all settings, and the second changes some. One invalid setting refuses all changes
// of its resource.
//
// Kafka's controllers check the values of all settings but those of brokers. So under them this
// broker checks only these, sets its loggers, and forwards the rest. Kafka: ConfigAdminManager.
#include "base/mem.h"
#include "broker/auth/certificates.h"
#include "broker/config/remote.h"
#include "broker/inbound/api/forwarded.h"
#include "broker/inbound/api/loggers.h"
#include "broker/inbound/api/policy.h"
#include "broker/inbound/net/net.h"
#include "broker/metadata/group_config.h"
#include "broker/metadata/rules.h"
#include "broker/metadata/stored_settings.h"
#include "broker/metadata/subscription.h"
#include "broker/metadata/tier_rules.h"
#include "broker/outbound/changes/change.h"
#include "broker/replication/link/upkeep.h"
#include "broker/wire/copied_offsets.h"

// The changes for one resource.
struct changes {
    struct slice name;
    int8_t type;
    struct kconfig_change *v;
    int32_t n;
    bool keep; // settings that the request does not name keep their values
    bool is_forwarded;
    struct krenewal certificates; // of a broker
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

// Gives a deletion a null value. `is_list`: the key's value can be appended to.
static bool check_operation(struct kpending *op, struct kpending_item *i, struct kconfig_change *c,
                            bool is_list)
{
    if (c->operation < KCONFIG_SET || c->operation > KCONFIG_SUBTRACT) {
        kpending_refuse(op, i, KERR_INVALID_REQUEST, "%.*s: there is no operation %d",
                        SLICE_ARG(c->key), c->operation);
    } else if (c->operation == KCONFIG_DELETE) {
        c->value = SLICE_NULL;
    } else if (!c->value.p) {
        kpending_refuse(op, i, KERR_INVALID_REQUEST, "Null value not supported for : %.*s",
                        SLICE_ARG(c->key));
    } else if (c->operation != KCONFIG_SET && !is_list) {
        kpending_refuse(op, i, KERR_INVALID_CONFIG,
                        "Can't %s to key %.*s because its type is not LIST.",
                        c->operation == KCONFIG_APPEND ? "APPEND" : "SUBTRACT", SLICE_ARG(c->key));
    }
    return !i->error;
}

// A list that was appended to may not fit into a response any more.
static bool check_length(const struct kconfig_change *c, struct buf *why)
{
    if (c->value.n > KLIMIT_STRING_BYTES) {
        buf_fmt(why, "%.*s would be too long (" KLIMIT_NAME(STRING_BYTES) ")", SLICE_ARG(c->key));
    }
    return c->value.n <= KLIMIT_STRING_BYTES;
}

// ---- topics

static bool check_change(struct khandlers *h, struct kpending *op, struct kpending_item *i,
                         const struct ktopic *t, struct kconfig_change *c)
{
    const struct ksetting *k = ktopic_setting_find(c->key);
    if (!check_operation(op, i, c, k && ksetting_is_list(k)) || !c->value.p) {
        return !i->error;
    }
    if (c->operation != KCONFIG_SET) {
        int8_t source;
        struct kconfig own = {t->image->settings, t->image->settings_n};
        struct slice current = kconfig_value(h->meta, own, k, op->mem, &source);
        c->value = kconfig_edit_list(h->meta, current, c, op->mem);
    }
    struct buf why = {0};
    bool good = check_length(c, &why) && kconfig_check(h->meta, c->key, c->value, &why);
    if (!good) {
        kpending_refuse(op, i, KERR_INVALID_CONFIG, "%.*s", SLICE_ARG(buf_slice(&why)));
    }
    buf_fini(&why);
    return good;
}

static void change_topic(struct khandlers *h, struct kpending *op, struct kpending_item *i,
                         const struct changes *c, bool validate_only)
{
    const struct ktopic *t = ktopics_get(&h->meta->topics, c->name);
    if (!c->name.n) {
        kpending_refuse(op, i, KERR_INVALID_REQUEST,
                        "the defaults of topics are settings of the brokers");
        return;
    }
    if (!t) {
        kpending_refuse(op, i, KERR_UNKNOWN_TOPIC_OR_PARTITION, "The topic '%.*s' does not exist.",
                        SLICE_ARG(c->name));
        return;
    }
    struct kconfig_change *v = arena_alloc(op->mem, (size_t)(c->n + 1) * sizeof(*v));
    for (int32_t k = 0; k < c->n; k++) {
        v[k] = c->v[k]; // which a repetition needs as it is
        if (!check_change(h, op, i, t, &v[k])) {
            return;
        }
    }
    struct arena mem = {0};
    struct buf why = {0};
    struct kconfig kept = {t->image->settings, c->keep ? t->image->settings_n : 0};
    struct kconfig after = kconfig_after(kept, v, c->n, &mem);
    bool is_of_link = slice_eq_str(krequest_of(op->owner)->head.client, KCOPY_CLIENT_ID);
    const char *undone = is_of_link ? NULL : klink_find_overwritten(h->meta, t, after, &mem);
    if (undone) {
        kpending_refuse(op, i, KERR_POLICY_VIOLATION,
                        "the topic is a mirror, and the link %.*s would undo this change of %s; "
                        "use `reeve kafka link alter --set`",
                        SLICE_ARG(kmirror_writer(h->meta, t)), undone);
    } else if (!kconfig_check_all(h->meta, c->name, after, &why)) {
        kpending_refuse(op, i, KERR_INVALID_CONFIG, "%.*s", SLICE_ARG(buf_slice(&why)));
    } else if (!kpolicy_admits_changes(i, c->v, c->n, c->keep) || validate_only) {
        i->done = true;
    } else {
        struct kcluster_change *change = kchange_message(h->admin, KCLUSTER_CONFIGURE, i->name);
        after = kconfig_after(after, NULL, 0, &change->mem);
        change->topic.settings = after.own;
        change->topic.settings_n = after.own_n;
        i->settings = change->topic.settings_version = t->image->settings_version;
        i->created = change->topic.created = t->image->created;
        kpending_send(i, change);
    }
    buf_fini(&why);
    arena_fini(&mem);
}

static void repeat(struct kpending *op, int32_t index)
{
    const struct changes *all = op->context;
    change_topic(krequest_of(op->owner)->handlers, op, &op->items[index], &all[index], false);
}

// ---- brokers
//
// A change is refused if this broker cannot apply the key or if Kafka would refuse the value. A key
// that is harmless to ignore is stored, because Kafka brokers in the cluster may use it.

// A controller listener takes the settings of any node, also of one that is down.
static bool is_at_controller(const struct khandlers *h)
{
    return h->net->set->is_quorum;
}

// Null: this node does not take the settings of that name.
static struct slice path_of(const struct khandlers *h, struct slice name, struct arena *mem)
{
    int64_t id;
    if (is_at_controller(h) && name.n && ksetting_read_rate(name, &id) && id <= INT32_MAX) {
        return slice_str(arena_fmt(mem, "brokers/%d", (int)id));
    }
    return kbroker_config_path(h->meta, name);
}

// Replaces the value of a change by the value that results from its operation.
static bool resolve(const struct khandlers *h, struct kconfig stored, struct kconfig_change *c,
                    struct arena *mem, struct buf *why)
{
    const struct ksetting *k = ksetting_find(c->key);
    bool edits = c->operation == KCONFIG_APPEND || c->operation == KCONFIG_SUBTRACT;
    if (c->operation == KCONFIG_DELETE) {
        c->value = SLICE_NULL;
        return true;
    }
    if (!c->value.p || (c->operation != KCONFIG_SET && !(edits && k && ksetting_is_list(k)))) {
        buf_fmt(why, "%.*s needs a value, and no other operation", SLICE_ARG(c->key));
        return false;
    }
    if (edits) {
        const struct kconfig_entry *e =
            (struct kconfig_entry *)knames_get(&h->meta->config.entries.of_broker.by_key, c->key);
        struct slice current = kconfig_own(stored, c->key);
        c->value = kconfig_edit_list(h->meta, current.p || !e ? current : e->value, c, mem);
    }
    return check_length(c, why);
}

// Tools write back all stored settings, so an unchanged value is not checked.
static bool check_keys(const struct khandlers *h, struct kconfig stored,
                       struct kconfig_change *changes, int32_t n, struct arena *mem,
                       struct buf *why)
{
    for (struct kconfig_change *c = changes; c < changes + n; c++) {
        buf_clear(why);
        if (!resolve(h, stored, c, mem, why)) {
            return false;
        }
        const struct ksettings *file = h->meta->config.file;
        struct kcluster_setting x = {c->key, c->value};
        struct slice before = kconfig_own(stored, c->key);
        if (x.value.p && !slice_eq(x.value, before) &&
            !(is_at_controller(h) ? kstored_check_for_other(file, x, before, why)
                                  : kstored_check(file, x, why))) {
            return false;
        }
    }
    buf_clear(why);
    return true;
}

static bool check_whole(const struct khandlers *h, struct slice path, struct kconfig result,
                        struct buf *why)
{
    struct kconfig before[] = {kbroker_config_stored(h->meta, SLICE_LIT(KBROKER_CONFIG_OF_ALL)),
                               kbroker_config_stored(h->meta, slice_str(h->meta->config.own_path))};
    struct kconfig after[] = {before[0], before[1]};
    bool is_for_one = !slice_eq_str(path, KBROKER_CONFIG_OF_ALL);
    after[is_for_one] = result;
    if (is_for_one && is_at_controller(h)) {
        return kconfig_check_size(result, why); // the rules depend on the file of that node
    }
    return kconfig_check_size(result, why) &&
           kstored_check_rules(h->meta->config.file, before, after, why);
}

static void send_entity_changes(struct kpending *op, struct kpending_item *i,
                                struct kconfig dropped, const struct kconfig_change *changes,
                                int32_t n)
{
    int32_t all_n = 0;
    struct kcluster_setting *all =
        arena_alloc(op->mem, (size_t)(dropped.own_n + n + 1) * sizeof(*all));
    for (int32_t k = 0; k < n; k++) {
        all[all_n++] = (struct kcluster_setting){changes[k].key, changes[k].value};
    }
    for (int32_t k = 0; k < dropped.own_n; k++) {
        if (!kconfig_is_changed(changes, n, dropped.own[k].key)) {
            all[all_n++] = (struct kcluster_setting){dropped.own[k].key, SLICE_NULL};
        }
    }
    kpending_alter_entity(i, i->name, all, all_n);
}

static void change_broker(struct khandlers *h, struct kpending *op, struct kpending_item *i,
                          const struct changes *c, bool validate_only)
{
    struct arena *mem = op->mem;
    struct kconfig stored = kbroker_config_stored(h->meta, i->name), none = {0};
    struct buf why = {0};
    if (!check_keys(h, stored, c->v, c->n, mem, &why) ||
        !check_whole(h, i->name, kconfig_after(c->keep ? stored : none, c->v, c->n, mem), &why)) {
        kpending_refuse(op, i, is_at_controller(h) ? KERR_INVALID_CONFIG : KERR_INVALID_REQUEST,
                        "%.*s", SLICE_ARG(buf_slice(&why)));
    } else if (validate_only) {
        i->done = true;
    } else {
        send_entity_changes(op, i, c->keep ? none : stored, c->v, c->n);
    }
    buf_fini(&why);
}

// ---- groups and subscriptions

static bool check_name(struct kpending *op, struct kpending_item *i, struct slice name,
                       const char *of)
{
    if (!name.n) {
        kpending_refuse(op, i, KERR_INVALID_REQUEST, "the name of a %s cannot be empty", of);
    } else if (name.n > KLIMIT_STORED_NAME_BYTES) {
        kpending_refuse(op, i, KERR_INVALID_REQUEST,
                        "the name is too long (" KLIMIT_NAME(STORED_NAME_BYTES) ")");
    }
    return !i->error;
}

// Each change in flight may add a group.
static bool has_room_for_group(const struct khandlers *h)
{
    return h->meta->entities.groups_n + h->admin->changes.n < KLIMIT_CONFIGURED_GROUPS;
}

static void change_group(struct khandlers *h, struct kpending *op, struct kpending_item *i,
                         const struct changes *c, bool validate_only)
{
    if (!check_name(op, i, c->name, "group")) {
        return;
    }
    for (int32_t k = 0; k < c->n; k++) {
        if (!check_operation(op, i, &c->v[k], false)) {
            return;
        }
    }
    struct arena mem = {0};
    struct buf why = {0};
    struct kconfig stored = kgroup_config_stored(h->meta, c->name), none = {0};
    struct kconfig after = kconfig_after(c->keep ? stored : none, c->v, c->n, &mem);
    bool fits = stored.own_n || has_room_for_group(h);
    if (!kgroup_config_check(h->meta, after, &why)) {
        kpending_refuse(op, i, KERR_INVALID_CONFIG, "%.*s", SLICE_ARG(buf_slice(&why)));
    } else if (!fits && after.own_n) {
        kpending_refuse(op, i, KERR_POLICY_VIOLATION,
                        "too many groups have settings; delete those of former groups "
                        "(" KLIMIT_NAME(CONFIGURED_GROUPS) ")");
    } else if (validate_only || !fits) {
        i->done = true;
    } else {
        send_entity_changes(op, i, c->keep ? none : stored, c->v, c->n);
    }
    buf_fini(&why);
    arena_fini(&mem);
}

static bool resolve_for_subscription(struct khandlers *h, struct kpending *op,
                                     struct kpending_item *i, struct kconfig stored,
                                     struct kconfig_change *c)
{
    const struct ksetting *k = ksubscription_setting_find(c->key);
    if (check_operation(op, i, c, k && ksetting_is_list(k)) && c->value.p &&
        c->operation != KCONFIG_SET) {
        c->value = kconfig_edit_list(h->meta, kconfig_own(stored, c->key), c, op->mem);
    }
    struct buf why = {0};
    if (!i->error && !check_length(c, &why)) {
        kpending_refuse(op, i, KERR_INVALID_CONFIG, "%.*s", SLICE_ARG(buf_slice(&why)));
    }
    buf_fini(&why);
    return !i->error;
}

static void change_subscription(struct khandlers *h, struct kpending *op, struct kpending_item *i,
                                const struct changes *c, bool validate_only)
{
    if (!check_name(op, i, c->name, "subscription")) {
        return;
    }
    struct kconfig stored = ksubscription_stored(h->meta, c->name), none = {0};
    for (int32_t k = 0; k < c->n; k++) {
        if (!resolve_for_subscription(h, op, i, stored, &c->v[k])) {
            return;
        }
    }
    struct arena mem = {0};
    struct buf why = {0};
    struct ksubscription read;
    struct kconfig after = kconfig_after(c->keep ? stored : none, c->v, c->n, &mem);
    int16_t error = ksubscription_read(after, &mem, &read, &why);
    bool fits = stored.own_n ||
                h->meta->entities.subscriptions_n + h->admin->changes.n < KLIMIT_SUBSCRIPTIONS;
    if (error) {
        kpending_refuse(op, i, error, "%.*s", SLICE_ARG(buf_slice(&why)));
    } else if (!fits && after.own_n) {
        kpending_refuse(op, i, KERR_POLICY_VIOLATION,
                        "there are too many subscriptions (" KLIMIT_NAME(SUBSCRIPTIONS) ")");
    } else if (validate_only || !fits) {
        i->done = true;
    } else {
        send_entity_changes(op, i, c->keep ? none : stored, c->v, c->n);
    }
    buf_fini(&why);
    arena_fini(&mem);
}

// ---- the requests

// Kafka's controller relies on this check. It takes a null value for a deletion, and throws an
// exception if it is to append one.
static void leave_to_controller(struct kpending *op, struct kpending_item *i, struct changes *c)
{
    for (int32_t k = 0; k < c->n; k++) {
        if (!check_operation(op, i, &c->v[k], true)) {
            return;
        }
    }
    const struct kmetadata *meta = krequest_of(op->owner)->handlers->meta;
    const struct ktopic *t =
        c->type == KCONFIG_OF_TOPIC ? ktopics_get(&meta->topics, c->name) : NULL;
    struct buf why = {0};
    if (t && kremote_settings_is_list(meta->set, c->name)) { // Kafka does not protect it.
        struct kconfig own = {t->image->settings, t->image->settings_n}, none = {0};
        struct kconfig after = kconfig_after(c->keep ? own : none, c->v, c->n, op->mem);
        if (!ktier_rules_check_own(meta->set, c->name, own, after, &why)) {
            kpending_refuse(op, i, KERR_INVALID_CONFIG, "%.*s", SLICE_ARG(buf_slice(&why)));
        }
    }
    buf_fini(&why);
    c->is_forwarded = !i->error && (c->type != KCONFIG_OF_TOPIC ||
                                    kpolicy_admits_changes(i, c->v, c->n, c->keep));
    i->done = true;
}

static void change_resource(struct khandlers *h, struct kpending *op, struct kpending_item *i,
                            struct changes *c, bool validate_only)
{
    bool forwards = krules_of(h->meta)->forwards_admin;
    if (i->is_duplicate) {
        kpending_refuse(op, i, KERR_INVALID_REQUEST, "the request names it twice");
    } else if (c->n > KLIMIT_CHANGES) {
        kpending_refuse(op, i, KERR_INVALID_REQUEST, "the request names more than %d keys",
                        KLIMIT_CHANGES);
    } else if (names_twice(h, c)) {
        kpending_refuse(op, i, KERR_INVALID_REQUEST, "Error due to duplicate config keys");
    } else if (forwards && (c->type == KCONFIG_OF_TOPIC || c->type == KCONFIG_OF_GROUP ||
                            c->type == KCONFIG_OF_CLIENT_METRICS)) {
        leave_to_controller(op, i, c);
    } else if (c->type == KCONFIG_OF_TOPIC) {
        change_topic(h, op, i, c, validate_only);
    } else if (c->type == KCONFIG_OF_GROUP) {
        change_group(h, op, i, c, validate_only);
    } else if (c->type == KCONFIG_OF_CLIENT_METRICS) {
        change_subscription(h, op, i, c, validate_only);
    } else if (c->type == KCONFIG_OF_LOGGERS && is_at_controller(h) &&
               !krequest_may_cluster(op->owner, KACL_CLUSTER_ACTION)) {
        kpending_refuse(op, i, KERR_CLUSTER_AUTHORIZATION_FAILED,
                        "the log level of a controller needs ClusterAction");
    } else if (c->type == KCONFIG_OF_LOGGERS && c->keep) {
        kloggers_alter(h, i, c->v, c->n, validate_only);
    } else if (c->type != KCONFIG_OF_BROKER) {
        kpending_refuse(op, i, KERR_INVALID_REQUEST,
                        "only topics, groups, brokers and subscriptions can be configured");
    } else if (!i->name.p) {
        kpending_refuse(op, i, KERR_INVALID_REQUEST, "%s",
                        is_at_controller(h) ? "this is no id of a node" : "this is another broker");
    } else if (c->certificates.refusal) {
        kpending_refuse(op, i, KERR_INVALID_REQUEST, "%s", c->certificates.refusal);
    } else {
        change_broker(h, op, i, c, validate_only || forwards);
        c->is_forwarded = forwards && !i->error;
    }
}

// The responses of the two requests have the same fields, so one struct serves both.
#define SAME_SIZE(s) (sizeof(struct s) == sizeof(struct incremental_##s))
_Static_assert(SAME_SIZE(alter_configs_response) && SAME_SIZE(alter_configs_response_result),
               "the responses differ");

// Adds the results of the resources that were not forwarded.
static void add_results(void *owner, void *response)
{
    const struct kpending *op = owner;
    const struct changes *all = op->context;
    struct alter_configs_response *to = response;
    const struct alter_configs_response_result *present = to->responses;
    to->responses = krequest_make(op->owner, &kmsg_alter_configs_response_result,
                                  to->responses_n + op->items_n);
    for (int32_t i = 0; i < to->responses_n; i++) {
        to->responses[i] = present[i];
    }
    for (int32_t i = 0; i < op->items_n; i++) {
        if (!all[i].is_forwarded) {
            to->responses[to->responses_n++] = (struct alter_configs_response_result){
                op->items[i].error, op->items[i].text, all[i].type, all[i].name};
        }
    }
}

// Leaves only the resources to forward in the request. False: there is none.
static bool keep_forwarded(struct krequest *r, const struct changes *all)
{
    const struct kmsg_field *f = kmsg_field(r->api->request, "resources");
    struct kmsg_array *list = kmsg_array(r->msg, f);
    uint8_t *items = list->v;
    size_t kept = 0, size = f->type->size;
    for (size_t i = 0; i < (size_t)list->n; i++) {
        if (all[i].is_forwarded) {
            memmove(items + kept++ * size, items + i * size, size);
        }
    }
    list->n = kept ? (int32_t)kept : list->n;
    return kept > 0;
}

static void respond(void *pending)
{
    struct kpending *op = pending;
    if (keep_forwarded(op->owner, op->context)) {
        krequest_forward(op->owner, add_results, op);
        return;
    }
    struct alter_configs_response to = {0};
    add_results(op, &to);
    krequest_respond(op->owner, &to);
}

// A client that connects after the response meets the new certificates.
static void finish(struct kpending *op)
{
    struct changes *all = op->context;
    for (int32_t i = 0; i < op->items_n; i++) {
        struct krenewal *renewal = &all[i].certificates;
        if (renewal->done) {
            renewal->done = respond;
            renewal->owner = op;
            if (kcertificates_await(krequest_of(op->owner)->handlers->auth, renewal)) {
                return;
            }
        }
    }
    respond(op);
}

struct alteration {
    struct krequest *request;
    struct changes *all;
    int32_t n;
    bool validate_only;
};

static struct slice item_name(const struct khandlers *h, const struct changes *c, struct arena *mem)
{
    switch (c->type) {
    case KCONFIG_OF_BROKER:
        return path_of(h, c->name, mem);
    case KCONFIG_OF_GROUP:
        return kgroup_config_path(c->name, mem);
    case KCONFIG_OF_CLIENT_METRICS:
        return ksubscription_path(c->name, mem);
    default:
        return c->name;
    }
}

static void change_resources(void *alteration)
{
    const struct alteration *a = alteration;
    struct krequest *r = a->request;
    struct khandlers *h = r->handlers;
    struct changes *all = a->all;
    struct kpending *op = kpending_of(r, a->n, finish);
    op->context = all;
    op->repeat = repeat;
    for (int32_t i = 0; i < op->items_n; i++) {
        op->items[i].name = item_name(h, &all[i], &r->mem);
    }
    kpending_find_duplicates(op);
    for (int32_t i = 0; i < op->items_n; i++) {
        change_resource(h, op, &op->items[i], &all[i], a->validate_only);
    }
    kpending_serve(op, KPENDING_TIMEOUT_MS);
}

// Checks the certificates of the first resource with this name. A second one is refused anyway.
// Returns whether it waits.
static bool check_certificates(struct khandlers *h, struct alteration *a, struct slice path)
{
    for (struct changes *c = a->all; c < a->all + a->n; c++) {
        if (c->type == KCONFIG_OF_BROKER && slice_eq(kbroker_config_path(h->meta, c->name), path)) {
            c->certificates = (struct krenewal){
                c->v, c->n, c->keep, a->validate_only, &a->request->mem, change_resources, a, NULL};
            return c->n <= KLIMIT_CHANGES && kcertificates_check(h->auth, &c->certificates, path);
        }
    }
    return false;
}

static void serve(struct khandlers *h, struct krequest *r, struct changes *all, int32_t n,
                  bool validate_only)
{
    struct alteration *a = arena_alloc(&r->mem, sizeof(*a));
    *a = (struct alteration){r, all, n, validate_only};
    if (is_at_controller(h)) {
        change_resources(a);
        return;
    }
    bool waits = check_certificates(h, a, SLICE_LIT(KBROKER_CONFIG_OF_ALL));
    must(!waits); // Stores cannot be set for all brokers.
    if (!check_certificates(h, a, slice_str(h->meta->config.own_path))) {
        change_resources(a);
    }
}

void kserve_alter_configs(struct khandlers *h, struct krequest *r)
{
    const struct alter_configs_request *q = r->msg;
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
    serve(h, r, all, q->resources_n, q->validate_only);
}

void kserve_incremental_alter_configs(struct khandlers *h, struct krequest *r)
{
    const struct incremental_alter_configs_request *q = r->msg;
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
    serve(h, r, all, q->resources_n, q->validate_only);
}
