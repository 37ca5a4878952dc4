// SPDX-License-Identifier: Apache-2.0
//
// The rules of a request are in its route, and the messages are walked by the tables of their
// fields. So no handler can forget a check.
#include "broker/net/authorize.h"

#include "base/hash.h"
#include "base/log_rate.h"
#include "broker/metadata/metadata.h"
#include "broker/net/net.h"

enum { VERSION_MANY_GROUPS = 8 }; // of OffsetFetch

struct kdenied {
    const struct kaccess_rule *rule;
    const struct kmsg_field *list; // of the request
    uint8_t *items;
    int32_t n;
    int16_t error;
    struct kdenied *next;
};

const char *krequest_user(const struct krequest *r)
{
    return r->conn && r->conn->login.user ? r->conn->login.user : "ANONYMOUS";
}

struct kprincipal krequest_principal(const struct krequest *r)
{
    return (struct kprincipal){krequest_user(r), r->conn ? r->conn->ip : "",
                               r->conn ? r->conn->serial : 0};
}

bool krequest_may(const struct krequest *r, enum kacl_resource type, struct slice name,
                  enum kacl_operation operation)
{
    struct knet *net = r->net;
    return kauthorize(net->auth, krequest_principal(r), type, name, operation);
}

int32_t krequest_operations(const struct krequest *r, enum kacl_resource type, struct slice name,
                            int32_t all)
{
    struct knet *net = r->net;
    for (int32_t op = 0; kauthorizer_is_on(net->auth) && op < KACL_OPERATIONS; op++) {
        if (all & 1 << op && !krequest_may(r, type, name, (enum kacl_operation)op)) {
            all &= ~(1 << op);
        }
    }
    return all;
}

// ---- fields of messages

// The name of a topic or group: the item itself, or its first text. With an id and no name it is
// the topic that has the id. Null: there is none.
static struct slice name_of(struct knet *net, const struct kmsg_field *list, const uint8_t *item)
{
    const struct slice *text = (const void *)item;
    if (list->kind == KMSG_STR) {
        return *text;
    }
    const struct kmsg_uuid *id = NULL;
    text = NULL;
    for (const struct kmsg_field *f = list->type->fields(); f->name; f++) {
        const void *at = item + f->at;
        text = !text && f->kind == KMSG_STR && !f->many ? at : text;
        id = f->kind == KMSG_UUID ? at : id;
    }
    if (text && text->n) {
        return *text;
    }
    const struct ktopic *t = id ? ktopics_get_id(&net->meta->topics, id) : NULL;
    return t ? t->image->name : SLICE_NULL;
}

// ---- errors for what was asked

static bool is_error(const char *name)
{
    return strcmp(name, "error_code") == 0 || strcmp(name, "partition_error_code") == 0;
}

// Whether the items of a list, or of a list in them, have error codes.
static bool bears_errors(const struct kmsg_struct *type)
{
    for (const struct kmsg_field *f = type->fields(); f->name; f++) {
        if (is_error(f->name) || (f->many && f->kind == KMSG_STRUCT && bears_errors(f->type))) {
            return true;
        }
    }
    return false;
}

static bool is_index(const char *name)
{
    return strncmp(name, "partition", 9) == 0 || strcmp(name, "index") == 0;
}

static void tell_items(struct krequest *r, const struct kmsg_field *from, const uint8_t *items,
                       int32_t n, const struct kmsg_field *to, uint8_t *told, int16_t error);

// Copies a text or number that says which item it is: the field with the same name, or the first
// one of its kind.
static void tell_key(const struct kmsg_field *from, const uint8_t *item,
                     const struct kmsg_field *to, uint8_t *at)
{
    size_t size = to->kind == KMSG_STR    ? sizeof(struct slice)
                  : to->kind == KMSG_UUID ? sizeof(struct kmsg_uuid)
                  : to->kind == KMSG_I8   ? 1
                                          : sizeof(int32_t);
    if (from->kind != KMSG_STRUCT) {
        if (from->kind == to->kind) {
            memcpy(at, item, size);
        }
        return;
    }
    const struct kmsg_field *f = kmsg_field(from->type, to->name);
    for (const struct kmsg_field *x = from->type->fields(); !f && x->name; x++) {
        bool fits = x->kind == to->kind && !x->many && (x->kind != KMSG_I32 || is_index(x->name));
        f = fits && x->kind != KMSG_I8 ? x : NULL;
    }
    if (f && f->kind == to->kind && !f->many) {
        memcpy(at, item + f->at, size);
    }
}

static void tell_list(struct krequest *r, const struct kmsg_field *from, const uint8_t *item,
                      const struct kmsg_field *to, uint8_t *told, int16_t error)
{
    const struct kmsg_field *f = from->kind == KMSG_STRUCT ? from->type->fields() : NULL;
    while (f && f->name && !f->many) {
        f++;
    }
    // Other lists are no part of what was asked, except for the names of a quota.
    bool is_asked =
        to->kind == KMSG_STRUCT && (bears_errors(to->type) || strcmp(to->name, "entity") == 0);
    if (f && f->name && is_asked) {
        const struct kmsg_array *items = kmsg_array(item, f);
        struct kmsg_array *errors = kmsg_array(told, to);
        errors->v = krequest_make(r, to->type, items->n);
        errors->n = items->n;
        tell_items(r, f, items->v, items->n, to, errors->v, error);
    }
}

static void tell_item(struct krequest *r, const struct kmsg_field *from, const uint8_t *item,
                      const struct kmsg_field *to, uint8_t *told, int16_t error)
{
    static const int64_t none = -1;
    bool texts = false;
    for (const struct kmsg_field *f = to->type->fields(); f->name; f++) {
        uint8_t *at = told + f->at;
        if (is_error(f->name)) {
            memcpy(at, &error, sizeof(error));
        } else if (f->many) {
            tell_list(r, from, item, f, told, error);
        } else if (f->kind == KMSG_I64) {
            memcpy(at, &none, sizeof(none));
        } else if (f->kind == KMSG_RECORDS) {
            *(struct slice *)(void *)at = SLICE_LIT(""); // clients do not take null
        } else if (f->kind == KMSG_STR && strcmp(f->name, "error_message") != 0 &&
                   (!texts || strcmp(f->name, "entity_name") == 0)) {
            texts = true; // the others are about what is not told
            tell_key(from, item, f, at);
        } else if (f->kind == KMSG_UUID || f->kind == KMSG_I8 ||
                   (f->kind == KMSG_I32 && is_index(f->name))) {
            tell_key(from, item, f, at);
        }
    }
}

static void tell_items(struct krequest *r, const struct kmsg_field *from, const uint8_t *items,
                       int32_t n, const struct kmsg_field *to, uint8_t *told, int16_t error)
{
    for (int32_t i = 0; i < n; i++) {
        tell_item(r, from, items + (size_t)i * kmsg_element_size(from), to,
                  told + (size_t)i * kmsg_element_size(to), error);
    }
}

// Adds errors for the items to the list of the answer.
static void add_errors(struct krequest *r, const struct kdenied *d, void *answer)
{
    const struct kmsg_field *to =
        kmsg_field(kapi_response_form(r->api, r->head.version).type, d->rule->response_list);
    struct kmsg_array *list = kmsg_array(answer, to);
    size_t bytes = (size_t)list->n * to->type->size;
    uint8_t *all = krequest_make(r, to->type, list->n + d->n);
    memcpy(all, list->v ? list->v : all, bytes);
    tell_items(r, d->list, d->items, d->n, to, all + bytes, d->error);
    list->v = all;
    list->n += d->n;
}

// ---- requests

static void say(struct knet *net, const struct krequest *r, const struct kaccess_rule *rule,
                struct slice name)
{
    uint64_t subject =
        hash_bytes(hash_bytes((uint64_t)r->head.key, slice_str(krequest_user(r))), name);
    log_some(&net->env->log, LOG_INFO, LOG_MANY, subject,
             "User:%s is denied %s, which needs %s on %s %.*s", krequest_user(r), r->api->name,
             kacl_operation_name(rule->operation), kacl_resource_name(rule->resource),
             SLICE_ARG(name));
}

static int16_t error_of(int8_t resource)
{
    return resource == KACL_TOPIC              ? KERR_TOPIC_AUTHORIZATION_FAILED
           : resource == KACL_GROUP            ? KERR_GROUP_AUTHORIZATION_FAILED
           : resource == KACL_TRANSACTIONAL_ID ? KERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED
                                               : KERR_CLUSTER_AUTHORIZATION_FAILED;
}

static void refuse_all(struct krequest *r, const struct kaccess_rule *rule, int16_t error)
{
    struct kmsg_form form = kapi_response_form(r->api, r->head.version);
    void *answer = krequest_make(r, form.type, 1);
    const struct kmsg_field *code = kmsg_field(form.type, "error_code");
    bool has_code = code && kmsg_in_version(code, form.version);
    if (has_code) {
        memcpy((uint8_t *)answer + code->at, &error, sizeof(error));
    }
    for (const struct kaccess_rule *x = r->route->rules; !has_code && x->kind; x++) {
        if (x->kind == rule->kind && *x->response_list) {
            const struct kmsg_field *list =
                kmsg_field(kapi_request_form(r->api, r->head.version).type, x->request_list);
            const struct kmsg_array *items = kmsg_array(r->msg, list);
            struct kdenied d = {x, list, items->v, items->n, error, NULL};
            add_errors(r, &d, answer);
        }
    }
    krequest_respond(r, answer);
}

static bool may_item(struct knet *net, const struct krequest *r, const struct kaccess_rule *rule,
                     const struct kmsg_field *list, const uint8_t *item, int16_t *error)
{
    enum { OF_TOPIC = 2 };  // resource_type
    enum { SAID_MAX = 10 }; // denied names of one request that are logged
    struct slice name = name_of(net, list, item);
    int8_t resource = rule->resource;
    if (rule->kind == KRULE_CONFIGS) {
        resource = (int8_t)item[kmsg_field(list->type, "resource_type")->at] == OF_TOPIC
                       ? KACL_TOPIC
                       : KACL_CLUSTER;
        name = resource == KACL_TOPIC ? name : KACL_CLUSTER_NAME;
    }
    if (!name.p ||
        krequest_may(r, (enum kacl_resource)resource, name, (enum kacl_operation)rule->operation)) {
        return true; // an unknown id names nothing that could be protected
    }
    *error = error_of(resource);
    if (!r->denied || r->denied->n < SAID_MAX) {
        struct kaccess_rule said = *rule;
        said.resource = resource;
        say(net, r, &said, name);
    }
    return false;
}

// room: for so many items, if it is new.
static struct kdenied *denied_of(struct krequest *r, const struct kaccess_rule *rule,
                                 const struct kmsg_field *list, int16_t error, int32_t room)
{
    struct kdenied *d = r->denied;
    while (d && (d->rule != rule || d->error != error)) {
        d = d->next;
    }
    if (!d) {
        d = arena_zalloc(&r->mem, sizeof(*d));
        *d = (struct kdenied){rule, list, NULL, 0, error, r->denied};
        d->items = arena_alloc(&r->mem, (size_t)room * kmsg_element_size(list));
        r->denied = d;
    }
    return d;
}

// Moves the items that are denied from the request to r->denied.
static void sift(struct knet *net, struct krequest *r, const struct kaccess_rule *rule)
{
    const struct kmsg_field *list =
        kmsg_field(kapi_request_form(r->api, r->head.version).type, rule->request_list);
    int32_t *n = &kmsg_array(r->msg, list)->n, kept = 0;
    uint8_t *items = kmsg_array(r->msg, list)->v;
    size_t size = kmsg_element_size(list);
    for (int32_t i = 0; i < *n; i++) {
        uint8_t *item = items + (size_t)i * size;
        int16_t error = 0;
        if (may_item(net, r, rule, list, item, &error)) {
            memmove(items + (size_t)kept++ * size, item, size);
            continue;
        }
        struct kdenied *d = denied_of(r, rule, list, error, *n - i);
        memcpy(d->items + (size_t)d->n++ * size, item, size);
    }
    *n = kept;
}

static bool is_from_broker(const struct krequest *r)
{
    return r->head.key == KAPI_add_partitions_to_txn && r->head.version >= 4;
}

static bool may_on_cluster(const struct krequest *r, enum kacl_operation op)
{
    return krequest_may(r, KACL_CLUSTER, KACL_CLUSTER_NAME, op);
}

// An operation on the cluster may stand for the one in the table.
static bool is_exempt(const struct krequest *r)
{
    switch (r->head.key) {
    case KAPI_create_topics:
        return may_on_cluster(r, KACL_CREATE);
    case KAPI_write_txn_markers: // an administrator aborts a transaction that hangs
        return may_on_cluster(r, KACL_ALTER);
    case KAPI_offset_for_leader_epoch:
        return may_on_cluster(r, KACL_CLUSTER_ACTION);
    case KAPI_list_offsets: // a follower whose offset is outside of the log
        return ((const struct list_offsets_request *)r->msg)->replica_id >= 0 &&
               may_on_cluster(r, KACL_CLUSTER_ACTION);
    default:
        return krequest_is_follower_fetch(r) && may_on_cluster(r, KACL_CLUSTER_ACTION);
    }
}

static bool pass(struct knet *net, struct krequest *r, const struct kaccess_rule *rule)
{
    struct slice name = KACL_CLUSTER_NAME;
    if (rule->kind == KRULE_OPEN || is_exempt(r)) {
        return true;
    }
    if (krequest_is_follower_fetch(r)) {
        say(net, r, rule, name);
        refuse_all(r, rule, KERR_CLUSTER_AUTHORIZATION_FAILED);
        return false;
    }
    if (is_from_broker(r)) {
        // Clients use the versions before.
        if (!krequest_may(r, KACL_CLUSTER, name, KACL_CLUSTER_ACTION)) {
            say(net, r, rule, name);
            refuse_all(r, rule, KERR_CLUSTER_AUTHORIZATION_FAILED);
            return false;
        }
        return true;
    }
    if (rule->kind == KRULE_EACH || rule->kind == KRULE_CONFIGS) {
        sift(net, r, rule);
        if (r->denied && r->head.key == KAPI_add_partitions_to_txn) { // adds all or none
            refuse_all(r, rule, KERR_OPERATION_NOT_ATTEMPTED);
            return false;
        }
        return true;
    }
    if (rule->kind == KRULE_GROUP || rule->kind == KRULE_TXN) {
        const struct kmsg_struct *type = kapi_request_form(r->api, r->head.version).type;
        const struct kmsg_field *f =
            kmsg_field(type, rule->kind == KRULE_GROUP ? "group_id" : "transactional_id");
        f = f ? f : kmsg_field(type, "v3_and_below_transactional_id");
        name = *(const struct slice *)(const void *)((const uint8_t *)r->msg + f->at);
        if (rule->kind == KRULE_TXN && !name.p) {
            return true; // there is no transaction
        }
    }
    if (krequest_may(r, (enum kacl_resource)rule->resource, name,
                     (enum kacl_operation)rule->operation)) {
        return true;
    }
    say(net, r, rule, name);
    refuse_all(r, rule, error_of(rule->resource));
    return false;
}

// OffsetFetch without a list of topics asks for all offsets. A group that the client may not
// describe gets an empty list instead, and kauthorize_response() adds its error.
static void narrow_offset_fetch(struct krequest *r)
{
    struct offset_fetch_request *q = r->msg;
    if (r->head.version < VERSION_MANY_GROUPS && !q->topics &&
        !krequest_may(r, KACL_GROUP, q->group_id, KACL_DESCRIBE)) {
        q->topics = krequest_make(r, &kmsg_offset_fetch_request_topic, 0);
    }
    for (int32_t i = 0; i < q->groups_n; i++) {
        struct offset_fetch_request_group *g = &q->groups[i];
        if (!g->topics && !krequest_may(r, KACL_GROUP, g->group_id, KACL_DESCRIBE)) {
            g->topics = krequest_make(r, &kmsg_offset_fetch_request_group_topic, 0);
        }
    }
}

bool kauthorize_request(struct knet *net, struct krequest *r)
{
    if (r->too_new || kauthorizer_allows_all(net->auth, krequest_principal(r))) {
        return true;
    }
    if (r->head.key == KAPI_offset_fetch) {
        narrow_offset_fetch(r);
    }
    for (const struct kaccess_rule *rule = r->route->rules; rule->kind; rule++) {
        if (!pass(net, r, rule)) {
            return false;
        }
    }
    return true;
}

// ---- answers that hold more than was asked for by name

static void filter_groups(struct krequest *r, struct list_groups_response *a)
{
    int32_t kept = 0;
    for (int32_t i = 0; i < a->groups_n; i++) {
        if (krequest_may(r, KACL_GROUP, a->groups[i].group_id, KACL_DESCRIBE)) {
            a->groups[kept++] = a->groups[i];
        }
    }
    a->groups_n = kept;
}

static void filter_transactions(struct krequest *r, struct list_transactions_response *a)
{
    int32_t kept = 0;
    for (int32_t i = 0; i < a->transaction_states_n; i++) {
        if (krequest_may(r, KACL_TRANSACTIONAL_ID, a->transaction_states[i].transactional_id,
                         KACL_DESCRIBE)) {
            a->transaction_states[kept++] = a->transaction_states[i];
        }
    }
    a->transaction_states_n = kept;
}

// Offsets of topics that the client may not see are left out if it has asked for all. Those that it
// has named get an error. Before version 2 that is also the only place for the error of the group.
static void filter_offsets(struct krequest *r, struct offset_fetch_response *a)
{
    const struct offset_fetch_request *q = r->msg;
    bool may = krequest_may(r, KACL_GROUP, q->group_id, KACL_DESCRIBE);
    int16_t error = error_of(may ? KACL_TOPIC : KACL_GROUP);
    int32_t kept = 0;
    if (!may && r->head.version >= 2) {
        *a = (struct offset_fetch_response){.error_code = error};
    }
    for (int32_t i = 0; i < a->topics_n; i++) {
        struct offset_fetch_response_topic t = a->topics[i];
        bool sees = may && krequest_may(r, KACL_TOPIC, t.name, KACL_DESCRIBE);
        for (int32_t k = 0; !sees && k < t.partitions_n; k++) {
            t.partitions[k] = (struct offset_fetch_response_partition){
                t.partitions[k].partition_index, -1, -1, SLICE_LIT(""), error};
        }
        if (sees || q->topics) {
            a->topics[kept++] = t;
        }
    }
    a->topics_n = kept;
}

// The same from version 8 on, for one of the groups.
static void filter_group(struct krequest *r, bool names_topics,
                         struct offset_fetch_response_group *g)
{
    int32_t kept = 0;
    if (!krequest_may(r, KACL_GROUP, g->group_id, KACL_DESCRIBE)) {
        g->error_code = KERR_GROUP_AUTHORIZATION_FAILED;
        g->topics_n = 0;
    }
    for (int32_t i = 0; i < g->topics_n; i++) {
        struct offset_fetch_response_group_topic t = g->topics[i];
        bool sees = krequest_may(r, KACL_TOPIC, t.name, KACL_DESCRIBE);
        for (int32_t k = 0; !sees && k < t.partitions_n; k++) {
            t.partitions[k] = (struct offset_fetch_response_group_topic_partition){
                t.partitions[k].partition_index, -1, -1, SLICE_LIT(""),
                KERR_TOPIC_AUTHORIZATION_FAILED};
        }
        if (sees || names_topics) {
            g->topics[kept++] = t;
        }
    }
    g->topics_n = kept;
}

static void filter_groups_offsets(struct krequest *r, struct offset_fetch_response *a)
{
    const struct offset_fetch_request *q = r->msg;
    for (int32_t i = 0; i < a->groups_n; i++) {
        bool is_same = i < q->groups_n && slice_eq(q->groups[i].group_id, a->groups[i].group_id);
        filter_group(r, is_same && q->groups[i].topics, &a->groups[i]);
    }
}

static void filter_transaction_topics(struct krequest *r, struct describe_transactions_response *a)
{
    for (int32_t i = 0; i < a->transaction_states_n; i++) {
        struct describe_transactions_response_state *s = &a->transaction_states[i];
        int32_t kept = 0;
        for (int32_t k = 0; k < s->topics_n; k++) {
            if (krequest_may(r, KACL_TOPIC, s->topics[k].topic, KACL_DESCRIBE)) {
                s->topics[kept++] = s->topics[k];
            }
        }
        s->topics_n = kept;
    }
}

static void filter_new_topics(struct krequest *r, struct create_topics_response *a)
{
    for (int32_t i = 0; i < a->topics_n; i++) {
        struct create_topics_response_topic *t = &a->topics[i];
        if (!t->error_code && !krequest_may(r, KACL_TOPIC, t->name, KACL_DESCRIBE_CONFIGS)) {
            t->topic_config_error_code = KERR_TOPIC_AUTHORIZATION_FAILED;
            t->num_partitions = -1;
            t->replication_factor = -1;
            t->configs_n = 0;
        }
    }
}

static void filter_group_operations(struct krequest *r, struct describe_groups_response *a)
{
    for (int32_t i = 0; i < a->groups_n; i++) {
        struct describe_groups_response_group *g = &a->groups[i];
        if (g->authorized_operations > 0) {
            g->authorized_operations =
                krequest_operations(r, KACL_GROUP, g->group_id, g->authorized_operations);
        }
    }
}

void kauthorize_response(struct knet *net, struct krequest *r, void *answer)
{
    for (const struct kdenied *d = r->denied; d; d = d->next) {
        add_errors(r, d, answer);
    }
    r->denied = NULL;
    if (kauthorizer_allows_all(net->auth, krequest_principal(r))) {
        return;
    }
    switch (r->head.key) {
    case KAPI_list_groups:
        if (!may_on_cluster(r, KACL_DESCRIBE)) {
            filter_groups(r, answer);
        }
        break;
    case KAPI_describe_groups:
        filter_group_operations(r, answer);
        break;
    case KAPI_offset_fetch:
        (r->head.version < VERSION_MANY_GROUPS ? filter_offsets : filter_groups_offsets)(r, answer);
        break;
    case KAPI_list_transactions:
        filter_transactions(r, answer);
        break;
    case KAPI_describe_transactions:
        filter_transaction_topics(r, answer);
        break;
    case KAPI_create_topics:
        filter_new_topics(r, answer);
        break;
    default:
        break;
    }
}
