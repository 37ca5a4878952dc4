// SPDX-License-Identifier: Apache-2.0
//
// CreateTopics, DeleteTopics, CreatePartitions.
#include "broker/server/admin.h"
#include "broker/server/server.h"
#include "broker/server/topic_config.h"

// CreateTopics tells the configuration, and DeleteTopics knows ids, from these versions on.
enum { VERSION_CONFIGS = 5, VERSION_DELETE_BY_ID = 6 };

// ---- CreateTopics

static bool check_name(struct kbroker *b, struct kadmin *a, struct kadmin_item *i)
{
    if (i->twin) {
        kadmin_refuse(a, i, KERR_INVALID_REQUEST, "the request names this topic twice");
        return false;
    }
    if (slice_eq_str(i->name, "__cluster_metadata")) {
        kadmin_refuse(a, i, KERR_INVALID_REQUEST, "Kafka keeps this name for itself");
        return false;
    }
    if (!ktopic_name_is_valid(i->name)) {
        kadmin_refuse(a, i, KERR_INVALID_TOPIC,
                      "the name of a topic has 1 to 249 letters, digits, '.', '_' and '-'");
        return false;
    }
    if (ktopics_get(&b->topics, i->name)) {
        kadmin_refuse(a, i, KERR_TOPIC_ALREADY_EXISTS, "Topic '%.*s' already exists.",
                      SLICE_ARG(i->name));
        return false;
    }
    return true;
}

static bool check_assignments(struct kbroker *b, struct kadmin *a, struct kadmin_item *i,
                              const struct create_topics_request_topic *q)
{
    if (q->assignments_n && (q->num_partitions != -1 || q->replication_factor != -1)) {
        kadmin_refuse(a, i, KERR_INVALID_REQUEST,
                      "a topic with an assignment has no numbers of partitions and replicas");
        return false;
    }
    bool *seen = arena_zalloc(&a->request->mem, ((size_t)q->assignments_n + 1) * sizeof(*seen));
    for (int32_t k = 0; k < q->assignments_n; k++) { // they may come in any order
        const struct create_topics_request_assignment *x = &q->assignments[k];
        if (x->partition_index < 0 || x->partition_index >= q->assignments_n ||
            seen[x->partition_index] || x->broker_ids_n != q->assignments[0].broker_ids_n ||
            !kadmin_are_replicas(b, x->broker_ids, x->broker_ids_n)) {
            kadmin_refuse(a, i, KERR_INVALID_REPLICA_ASSIGNMENT,
                          "partitions must be numbered from 0, and have the same number of "
                          "replicas, on different brokers that run");
            return false;
        }
        seen[x->partition_index] = true;
    }
    return true;
}

// How many partitions the topic gets; 0: refused.
static int32_t check_partitions(struct kbroker *b, struct kadmin *a, struct kadmin_item *i,
                                const struct create_topics_request_topic *q)
{
    int64_t n = q->assignments_n          ? q->assignments_n
                : q->num_partitions == -1 ? b->set->partitions
                                          : q->num_partitions;
    if (n < 1 || n > KTOPIC_PARTITIONS_MAX) {
        kadmin_refuse(a, i, KERR_INVALID_PARTITIONS, "a topic has 1 to %d partitions",
                      KTOPIC_PARTITIONS_MAX);
        return 0;
    }
    return (int32_t)n;
}

static bool check_replicas(struct kbroker *b, struct kadmin *a, struct kadmin_item *i, int32_t n)
{
    if (n < 1 || kadmin_replicas(b, n) < n) {
        kadmin_refuse(a, i, KERR_INVALID_REPLICATION_FACTOR,
                      "Replication factor: %d larger than available brokers: %d.", n,
                      b->brokers->brokers_n);
        return false;
    }
    return true;
}

// Of a key that is given twice the last value counts.
static void put_setting(struct kcluster_setting *all, int32_t *n, struct slice key,
                        struct slice value)
{
    int32_t i = 0;
    while (i < *n && !slice_eq(all[i].key, key)) {
        i++;
    }
    all[i] = (struct kcluster_setting){key, value};
    *n += i == *n;
}

// The settings as text, checked, in the ask's memory.
static bool take_settings(struct kadmin *a, struct kadmin_item *i,
                          const struct create_topics_request_topic *q, struct kcluster_ask *ask)
{
    struct kcluster_setting *all =
        arena_alloc(&ask->mem, (size_t)(q->configs_n + 1) * sizeof(*all));
    ask->topic.settings = all;
    for (int32_t k = 0; k < q->configs_n; k++) {
        const struct create_topics_request_config *c = &q->configs[k];
        struct buf why = {0};
        bool good = c->value.p && kconfig_check(c->name, c->value, &why);
        if (good) {
            put_setting(all, &ask->topic.settings_n, arena_copy(&ask->mem, c->name),
                        arena_copy(&ask->mem, c->value));
        } else if (c->value.p) {
            kadmin_refuse(a, i, KERR_INVALID_CONFIG, "%.*s", SLICE_ARG(buf_slice(&why)));
        } else {
            kadmin_refuse(a, i, KERR_INVALID_CONFIG, "%.*s has no value", SLICE_ARG(c->name));
        }
        buf_fini(&why);
        if (!good) {
            return false;
        }
    }
    return true;
}

// What a client is told of the new topic, before it is there.
static void fill(const struct kbroker *b, struct krequest *r, const struct kcluster_topic *t,
                 int32_t partitions, int32_t replicas, struct create_topics_response_topic *to)
{
    struct kconfig own = {t->settings, t->settings_n};
    to->num_partitions = partitions;
    to->replication_factor = (int16_t)replicas;
    to->configs_n = (int32_t)ktopic_settings_n;
    to->configs = krequest_make(r, &kmsg_create_topics_response_config, to->configs_n);
    for (int32_t i = 0; i < to->configs_n; i++) {
        const struct ksetting *k = &ktopic_settings[i];
        to->configs[i].name = slice_str(k->topic_key);
        to->configs[i].value = kconfig_value(b, own, k, &r->mem, &to->configs[i].config_source);
    }
}

static void create(struct kbroker *b, struct kadmin *a, struct kadmin_item *i,
                   const struct create_topics_request_topic *q,
                   struct create_topics_response_topic *to, bool only_check)
{
    if (!check_name(b, a, i) || !check_assignments(b, a, i, q)) {
        return;
    }
    i->partitions = check_partitions(b, a, i, q);
    int32_t replicas = q->assignments_n              ? q->assignments[0].broker_ids_n
                       : q->replication_factor == -1 ? (int32_t)b->set->replication_factor
                                                     : q->replication_factor;
    if (!i->partitions || !check_replicas(b, a, i, replicas)) {
        return;
    }
    struct kcluster_ask *ask = kadmin_make_ask(b, KCLUSTER_CREATE, q->name);
    bool good = take_settings(a, i, q, ask);
    if (good && a->request->head.version >= VERSION_CONFIGS) {
        fill(b, a->request, &ask->topic, i->partitions, replicas, to);
    }
    if (!good || only_check) {
        i->done = true;
        kcluster_ask_free(&ask);
        return;
    }
    struct kcluster_partition *p = kadmin_assign(b, ask, i->partitions, replicas);
    for (int32_t k = 0; k < q->assignments_n; k++) {
        p[q->assignments[k].partition_index].replicas =
            kcluster_ids_copy(&ask->mem, q->assignments[k].broker_ids, replicas);
    }
    kadmin_ask(b, i, ask);
}

static void finish_create(struct kbroker *b, struct kadmin *a)
{
    struct krequest *r = a->request;
    struct create_topics_response *to = a->answer;
    for (int32_t i = 0; i < a->items_n; i++) {
        const struct kadmin_item *item = &a->items[i];
        const struct ktopic *t = ktopics_get(&b->topics, item->name);
        if (item->error) {
            kmsg_init(&kmsg_create_topics_response_topic, &to->topics[i]);
            to->topics[i].configs = krequest_make(r, &kmsg_create_topics_response_config, 0);
        }
        to->topics[i].name = item->name;
        to->topics[i].error_code = item->error;
        to->topics[i].error_message = item->text;
        if (!item->error && t) {
            memcpy(to->topics[i].topic_id.bytes, t->is->id, sizeof(t->is->id));
        }
    }
    krequest_answer(b, r, to);
}

void kserve_create_topics(struct kbroker *b, struct krequest *r)
{
    const struct create_topics_request *q = r->msg;
    struct kadmin *a = kadmin_new(r, q->topics_n, finish_create);
    struct create_topics_response *to = krequest_make(r, &kmsg_create_topics_response, 1);
    to->topics_n = q->topics_n;
    to->topics = krequest_make(r, &kmsg_create_topics_response_topic, q->topics_n);
    a->answer = to;
    for (int32_t i = 0; i < q->topics_n; i++) {
        a->items[i].name = q->topics[i].name;
    }
    kadmin_find_twins(b, a);
    for (int32_t i = 0; i < q->topics_n; i++) {
        create(b, a, &a->items[i], &q->topics[i], &to->topics[i], q->validate_only);
    }
    kadmin_wait(b, a, q->timeout_ms);
}

// ---- DeleteTopics

static void finish_delete(struct kbroker *b, struct kadmin *a)
{
    struct krequest *r = a->request;
    const struct delete_topics_request *q = r->msg;
    struct delete_topics_response *to = krequest_make(r, &kmsg_delete_topics_response, 1);
    to->responses_n = a->items_n;
    to->responses = krequest_make(r, &kmsg_delete_topics_response_result, a->items_n);
    for (int32_t i = 0; i < a->items_n; i++) {
        if (r->head.version >= VERSION_DELETE_BY_ID) {
            to->responses[i].topic_id = q->topics[i].topic_id;
        }
        to->responses[i].name = a->items[i].name;
        to->responses[i].error_code = a->items[i].error;
        to->responses[i].error_message = a->items[i].text;
    }
    kby_use_on_delete(b);
    krequest_answer(b, r, to);
}

// A topic is named by its name or by its id.
static bool find_by_id(struct kbroker *b, struct kadmin *a, struct kadmin_item *i,
                       const struct delete_topics_request_topic *q)
{
    i->name = q->name;
    bool by_id = !ktopic_id_is_null(&q->topic_id);
    if (by_id == (q->name.p != NULL)) {
        kadmin_refuse(a, i, KERR_INVALID_REQUEST, "a topic needs either its name or its id here");
        return false;
    }
    const struct ktopic *t = by_id ? ktopics_get_id(&b->topics, &q->topic_id) : NULL;
    if (by_id && !t) {
        kadmin_refuse(a, i, KERR_UNKNOWN_TOPIC_ID, "there is no topic with this id");
        return false;
    }
    i->name = t ? arena_copy(&a->request->mem, t->is->name) : q->name;
    return true;
}

static void delete_topic(struct kbroker *b, struct kadmin *a, struct kadmin_item *i)
{
    if (!b->set->delete_topics) {
        kadmin_refuse(a, i, KERR_TOPIC_DELETION_DISABLED, "delete.topic.enable is false");
    } else if (!ktopics_get(&b->topics, i->name)) {
        kadmin_refuse(a, i, KERR_UNKNOWN_TOPIC_OR_PARTITION, "there is no such topic");
    } else {
        kadmin_ask(b, i, kadmin_make_ask(b, KCLUSTER_DELETE, i->name));
    }
}

void kserve_delete_topics(struct kbroker *b, struct krequest *r)
{
    const struct delete_topics_request *q = r->msg;
    bool by_id = r->head.version >= VERSION_DELETE_BY_ID;
    struct kadmin *a = kadmin_new(r, by_id ? q->topics_n : q->topic_names_n, finish_delete);
    for (int32_t i = 0; i < a->items_n; i++) {
        if (!by_id) {
            a->items[i].name = q->topic_names[i];
        }
        if (!by_id || find_by_id(b, a, &a->items[i], &q->topics[i])) {
            delete_topic(b, a, &a->items[i]);
        }
    }
    kadmin_wait(b, a, q->timeout_ms);
}

// ---- CreatePartitions

static void grow(struct kbroker *b, struct kadmin *a, struct kadmin_item *i,
                 const struct create_partitions_request_topic *q, bool only_check)
{
    i->partitions = q->count;
    const struct ktopic *t = ktopics_get(&b->topics, q->name);
    int32_t old = t ? t->is->partitions_n : 0;
    int32_t replicas = old ? t->is->partitions->replicas_n - t->is->partitions->removing_n : 1;
    if (i->twin) {
        kadmin_refuse(a, i, KERR_INVALID_REQUEST, "the request names this topic twice");
        return;
    }
    if (!t) {
        kadmin_refuse(a, i, KERR_UNKNOWN_TOPIC_OR_PARTITION, "there is no such topic");
        return;
    }
    if (q->count <= old || q->count > KTOPIC_PARTITIONS_MAX) {
        kadmin_refuse(a, i, KERR_INVALID_PARTITIONS,
                      "the topic has %d partitions; it can get more, up to %d", old,
                      KTOPIC_PARTITIONS_MAX);
        return;
    }
    bool good = !q->assignments || q->assignments_n == q->count - old;
    for (int32_t k = 0; good && k < q->assignments_n; k++) {
        good = q->assignments[k].broker_ids_n == replicas &&
               kadmin_are_replicas(b, q->assignments[k].broker_ids, replicas);
    }
    if (!good) {
        kadmin_refuse(a, i, KERR_INVALID_REPLICA_ASSIGNMENT,
                      "each of the %d new partitions needs a list of %d different brokers that run",
                      q->count - old, replicas);
        return;
    }
    if (!check_replicas(b, a, i, replicas) || only_check) {
        i->done = true;
        return;
    }
    struct kcluster_ask *ask = kadmin_make_ask(b, KCLUSTER_GROW, q->name);
    memcpy(ask->topic.id, t->is->id, sizeof(ask->topic.id));
    struct kcluster_partition *p = kadmin_assign(b, ask, q->count, replicas);
    for (int32_t k = 0; k < q->assignments_n; k++) {
        p[old + k].replicas = kcluster_ids_copy(&ask->mem, q->assignments[k].broker_ids, replicas);
    }
    kadmin_ask(b, i, ask);
}

static void finish_grow(struct kbroker *b, struct kadmin *a)
{
    struct krequest *r = a->request;
    struct create_partitions_response *to = krequest_make(r, &kmsg_create_partitions_response, 1);
    to->results_n = a->items_n;
    to->results = krequest_make(r, &kmsg_create_partitions_response_result, a->items_n);
    for (int32_t i = 0; i < a->items_n; i++) {
        to->results[i].name = a->items[i].name;
        to->results[i].error_code = a->items[i].error;
        to->results[i].error_message = a->items[i].text;
    }
    krequest_answer(b, r, to);
}

void kserve_create_partitions(struct kbroker *b, struct krequest *r)
{
    const struct create_partitions_request *q = r->msg;
    struct kadmin *a = kadmin_new(r, q->topics_n, finish_grow);
    for (int32_t i = 0; i < q->topics_n; i++) {
        a->items[i].name = q->topics[i].name;
    }
    kadmin_find_twins(b, a);
    for (int32_t i = 0; i < q->topics_n; i++) {
        grow(b, a, &a->items[i], &q->topics[i], q->validate_only);
    }
    kadmin_wait(b, a, q->timeout_ms);
}
