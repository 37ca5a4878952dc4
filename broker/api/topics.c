// SPDX-License-Identifier: Apache-2.0
//
// CreateTopics, DeleteTopics, CreatePartitions.
#include "broker/admin/auto_create.h"
#include "broker/admin/pending.h"
#include "broker/api/handlers.h"
#include "broker/base/open_files.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/metadata.h"

enum {
    VERSION_CONFIGS = 5,           // CreateTopics tells the configuration
    VERSION_DELETION_DISABLED = 3, // DeleteTopics has that error code
    VERSION_DELETE_BY_ID = 6
};

// ---- room for new partitions

// What the items of one request have taken so far.
struct room {
    int64_t partitions;
    int64_t replicas_here; // with those that this broker had before
};

static bool take_partitions(struct kpending *a, struct kpending_item *i, struct room *room,
                            int32_t n)
{
    if (room->partitions + n > KLIMIT_REQUEST_NEW_PARTITIONS) {
        kpending_refuse(a, i, KERR_POLICY_VIOLATION, "one request may create at most %d partitions",
                        KLIMIT_REQUEST_NEW_PARTITIONS);
        return false;
    }
    room->partitions += n;
    return true;
}

static bool take_files(const struct khandlers *h, struct kpending *a, struct kpending_item *i,
                       struct room *room, int32_t n)
{
    int64_t most = kopen_files_partitions_max(h->loop->files.max, h->loop->files.connections);
    if (n && room->replicas_here + n > most) {
        kpending_refuse(a, i, KERR_POLICY_VIOLATION,
                        "broker %d would have %lld partitions; " KOPEN_FILES_TEXT, h->meta->self.id,
                        (long long)room->replicas_here + n, (long long)h->loop->files.max,
                        (long long)most);
        return false;
    }
    room->replicas_here += n;
    return true;
}

// Sends the ask unless the item is refused or only to be checked.
static void ask_if(bool wanted, struct kpending_item *i, struct kcluster_change *ask)
{
    if (wanted) {
        kpending_send(i, ask);
    } else {
        i->done = true;
        kcluster_change_free(&ask);
    }
}

// ---- CreateTopics

struct accepted {
    struct kname folded; // first
    struct slice name;
};

struct creation {
    struct create_topics_response *response;
    struct room room;
    struct knames accepted;
    struct create_topics_response_config *defaults; // NULL: they were not needed yet
};

// The other topic that exists or that this request creates. Null: none.
static struct slice find_colliding(const struct khandlers *h, const struct creation *c,
                                   struct slice name)
{
    uint8_t memory[KTOPIC_NAME_MAX];
    const struct ktopic *t = ktopics_get_colliding(&h->meta->topics, name);
    const struct accepted *other = (void *)knames_get(&c->accepted, ktopic_name_fold(name, memory));
    return t ? t->image->name : other ? other->name : SLICE_NULL;
}

static void note_accepted(struct creation *c, struct arena *mem, struct slice name)
{
    struct accepted *x = arena_alloc(mem, sizeof(*x));
    x->name = name;
    x->folded.name = ktopic_name_fold(name, arena_alloc(mem, name.n));
    knames_put(&c->accepted, &x->folded);
}

static bool check_name(struct khandlers *h, struct kpending *a, struct kpending_item *i)
{
    if (i->is_duplicate) {
        kpending_refuse(a, i, KERR_INVALID_REQUEST, "the request names this topic twice");
        return false;
    }
    if (slice_eq_str(i->name, "__cluster_metadata")) {
        kpending_refuse(a, i, KERR_INVALID_REQUEST, "Kafka keeps this name for itself");
        return false;
    }
    if (!ktopic_name_is_valid(i->name)) {
        kpending_refuse(a, i, KERR_INVALID_TOPIC,
                        "the name of a topic has 1 to 249 letters, digits, '.', '_' and '-'");
        return false;
    }
    const struct ktopic *t = ktopics_get(&h->meta->topics, i->name);
    if (t) {
        kpending_refuse(a, i, KERR_TOPIC_ALREADY_EXISTS, "Topic '%.*s' %s.", SLICE_ARG(i->name),
                        t->image->deleting ? "is being deleted" : "already exists");
        return false;
    }
    struct slice other = find_colliding(h, a->context, i->name);
    if (other.p) {
        kpending_refuse(a, i, KERR_INVALID_TOPIC,
                        "the name collides with that of topic %.*s: '.' counts as '_'",
                        SLICE_ARG(other));
        return false;
    }
    return true;
}

static bool check_assignments(struct khandlers *h, struct kpending *a, struct kpending_item *i,
                              const struct create_topics_request_topic *q)
{
    if (q->assignments_n && (q->num_partitions != -1 || q->replication_factor != -1)) {
        kpending_refuse(a, i, KERR_INVALID_REQUEST,
                        "a topic with an assignment has no numbers of partitions and replicas");
        return false;
    }
    bool *seen = arena_zalloc(a->mem, ((size_t)q->assignments_n + 1) * sizeof(*seen));
    for (int32_t k = 0; k < q->assignments_n; k++) { // they may come in any order
        const struct create_topics_request_assignment *x = &q->assignments[k];
        if (x->partition_index < 0 || x->partition_index >= q->assignments_n ||
            seen[x->partition_index] || x->broker_ids_n != q->assignments[0].broker_ids_n ||
            !kplacement_is_valid(h->admin, x->broker_ids, x->broker_ids_n)) {
            kpending_refuse(a, i, KERR_INVALID_REPLICA_ASSIGNMENT,
                            "partitions must be numbered from 0, and have the same number of "
                            "replicas, on different brokers that run");
            return false;
        }
        seen[x->partition_index] = true;
    }
    return true;
}

// How many partitions the topic gets; 0: refused.
static int32_t check_partitions(struct khandlers *h, struct kpending *a, struct kpending_item *i,
                                const struct create_topics_request_topic *q)
{
    int64_t n = q->assignments_n          ? q->assignments_n
                : q->num_partitions == -1 ? h->set->partitions
                                          : q->num_partitions;
    if (n < 1 || n > KLIMIT_TOPIC_PARTITIONS) {
        kpending_refuse(a, i, KERR_INVALID_PARTITIONS, "a topic has 1 to %d partitions",
                        KLIMIT_TOPIC_PARTITIONS);
        return 0;
    }
    return (int32_t)n;
}

static bool check_replicas(struct khandlers *h, struct kpending *a, struct kpending_item *i,
                           int32_t n)
{
    if (n < 1) {
        kpending_refuse(a, i, KERR_INVALID_REPLICATION_FACTOR,
                        "a partition has at least 1 replica");
        return false;
    }
    if (kplacement_replicas(h->admin, n) < n) {
        kpending_refuse(a, i, KERR_INVALID_REPLICATION_FACTOR,
                        "Replication factor: %d larger than available brokers: %d.", n,
                        h->meta->brokers->brokers_n);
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
static bool take_settings(struct kpending *a, struct kpending_item *i,
                          const struct create_topics_request_topic *q, struct kcluster_change *ask)
{
    if (q->configs_n > KLIMIT_CHANGES) {
        kpending_refuse(a, i, KERR_INVALID_CONFIG, "more than %d settings", KLIMIT_CHANGES);
        return false;
    }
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
            kpending_refuse(a, i, KERR_INVALID_CONFIG, "%.*s", SLICE_ARG(buf_slice(&why)));
        } else {
            kpending_refuse(a, i, KERR_INVALID_CONFIG, "%.*s has no value", SLICE_ARG(c->name));
        }
        buf_fini(&why);
        if (!good) {
            return false;
        }
    }
    return true;
}

static bool check_settings(const struct khandlers *h, struct kpending *a, struct kpending_item *i,
                           const struct kcluster_topic *t)
{
    struct buf why = {0};
    bool good =
        kconfig_check_all(h->meta, (struct kconfig){t->settings, t->settings_n}, NULL, &why);
    if (!good) {
        kpending_refuse(a, i, KERR_INVALID_CONFIG, "%.*s", SLICE_ARG(buf_slice(&why)));
    }
    buf_fini(&why);
    return good;
}

static struct create_topics_response_config *describe_defaults(const struct khandlers *h,
                                                               struct krequest *r)
{
    struct create_topics_response_config *all =
        krequest_make(r, &kmsg_create_topics_response_config, (int32_t)ktopic_settings_n);
    for (size_t i = 0; i < ktopic_settings_n; i++) {
        const struct ksetting *k = &ktopic_settings[i];
        all[i].name = slice_str(k->topic_key);
        all[i].value = kconfig_broker_value(h->meta, k, &r->mem, &all[i].config_source);
    }
    return all;
}

// What a client is told of the new topic, before it is there.
static void describe(const struct khandlers *h, struct kpending *a, const struct kcluster_topic *t,
                     struct create_topics_response_topic *to)
{
    struct creation *c = a->context;
    struct arena *mem = a->mem;
    c->defaults = c->defaults ? c->defaults : describe_defaults(h, a->owner);
    to->num_partitions = t->partitions_n;
    to->replication_factor = (int16_t)t->partitions[0].replicas_n;
    to->configs_n = (int32_t)ktopic_settings_n;
    to->configs = c->defaults;
    if (t->settings_n) {
        size_t size = ktopic_settings_n * sizeof(*to->configs);
        to->configs = memcpy(arena_alloc(mem, size), c->defaults, size);
    }
    struct kconfig own = {t->settings, t->settings_n};
    for (int32_t i = 0; i < to->configs_n; i++) {
        struct create_topics_response_config *x = &to->configs[i];
        if (kconfig_own(own, x->name).p) {
            x->value = kconfig_value(h->meta, own, &ktopic_settings[i], mem, &x->config_source);
        }
    }
}

// Chooses the replicas. False: refused.
static bool place(struct khandlers *h, struct kpending *a, struct kpending_item *i,
                  const struct create_topics_request_topic *q, int32_t replicas,
                  struct kcluster_change *ask)
{
    struct creation *c = a->context;
    if (c->accepted.n == KLIMIT_REQUEST_NEW_TOPICS) {
        kpending_refuse(a, i, KERR_POLICY_VIOLATION, "one request may create at most %d topics",
                        KLIMIT_REQUEST_NEW_TOPICS);
        return false;
    }
    if (!take_partitions(a, i, &c->room, i->partitions)) {
        return false;
    }
    struct kcluster_partition *p = kplacement_assign(h->admin, ask, i->partitions, replicas);
    for (int32_t k = 0; k < q->assignments_n; k++) {
        p[q->assignments[k].partition_index].replicas =
            kcluster_ids_copy(&ask->mem, q->assignments[k].broker_ids, replicas);
    }
    return take_files(h, a, i, &c->room, kbrokers_count_own(h->meta, p, i->partitions));
}

static void create(struct kpending *a, int32_t index)
{
    struct khandlers *h = krequest_of(a->owner)->handlers;
    const struct create_topics_request *all = krequest_of(a->owner)->msg;
    const struct create_topics_request_topic *q = &all->topics[index];
    struct kpending_item *i = &a->items[index];
    struct creation *c = a->context;
    if (!check_name(h, a, i) || !check_assignments(h, a, i, q)) {
        return;
    }
    i->partitions = check_partitions(h, a, i, q);
    int32_t replicas = q->assignments_n              ? q->assignments[0].broker_ids_n
                       : q->replication_factor == -1 ? (int32_t)h->set->replication_factor
                                                     : q->replication_factor;
    if (!i->partitions || !check_replicas(h, a, i, replicas)) {
        return;
    }
    struct kcluster_change *ask = kchange_message(h->admin, KCLUSTER_CREATE, q->name);
    bool good = take_settings(a, i, q, ask) && check_settings(h, a, i, &ask->topic) &&
                place(h, a, i, q, replicas, ask);
    if (good) {
        note_accepted(c, a->mem, i->name);
    }
    if (good && krequest_of(a->owner)->head.version >= VERSION_CONFIGS) {
        describe(h, a, &ask->topic, &c->response->topics[index]);
    }
    ask_if(good && !all->validate_only, i, ask);
}

static void finish_create(struct kpending *a)
{
    struct khandlers *h = krequest_of(a->owner)->handlers;
    struct krequest *r = a->owner;
    struct creation *c = a->context;
    struct create_topics_response *to = c->response;
    knames_fini(&c->accepted);
    for (int32_t i = 0; i < a->items_n; i++) {
        const struct kpending_item *item = &a->items[i];
        const struct ktopic *t = ktopics_get(&h->meta->topics, item->name);
        if (item->error) {
            kmsg_init(&kmsg_create_topics_response_topic, &to->topics[i]);
            to->topics[i].configs = krequest_make(r, &kmsg_create_topics_response_config, 0);
        }
        to->topics[i].name = item->name;
        to->topics[i].error_code = item->error;
        to->topics[i].error_message = item->text;
        if (!item->error && t) {
            memcpy(to->topics[i].topic_id.bytes, t->image->id, sizeof(t->image->id));
        }
    }
    krequest_respond(r, to);
}

enum kaccess kprecheck_create_topics(struct krequest *r)
{
    return krequest_may_cluster(r, KACL_CREATE) ? KACCESS_GRANTED : KACCESS_BY_RULES;
}

void kserve_create_topics(struct khandlers *h, struct krequest *r)
{
    const struct create_topics_request *q = r->msg;
    struct kpending *a = kpending_of(r, q->topics_n, finish_create);
    struct create_topics_response *to = krequest_make(r, &kmsg_create_topics_response, 1);
    to->topics_n = q->topics_n;
    to->topics = krequest_make(r, &kmsg_create_topics_response_topic, q->topics_n);
    struct creation *c = arena_alloc(&r->mem, sizeof(*c));
    *c = (struct creation){.response = to, .room.replicas_here = h->meta->topics.replicas_here};
    knames_init(&c->accepted, h->env->seed);
    a->context = c;
    a->begin = create;
    for (int32_t i = 0; i < q->topics_n; i++) {
        a->items[i].name = q->topics[i].name;
    }
    kpending_find_duplicates(a);
    kpending_serve(a, q->timeout_ms);
}

void kfilter_create_topics(struct krequest *r, void *response)
{
    struct create_topics_response *a = response;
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

// ---- DeleteTopics

static void finish_delete(struct kpending *a)
{
    struct khandlers *h = krequest_of(a->owner)->handlers;
    struct krequest *r = a->owner;
    const struct delete_topics_request *q = r->msg;
    struct delete_topics_response *to = krequest_make(r, &kmsg_delete_topics_response, 1);
    to->responses_n = a->items_n;
    to->responses = krequest_make(r, &kmsg_delete_topics_response_result, a->items_n);
    for (int32_t i = 0; i < a->items_n; i++) {
        if (r->head.version >= VERSION_DELETE_BY_ID) {
            to->responses[i].topic_id = q->topics[i].topic_id;
        }
        const struct kpending_item *item = &a->items[i];
        item = item->first && !item->error ? item->first : item;
        to->responses[i].name = item->name;
        to->responses[i].error_code = item->error;
        to->responses[i].error_message = item->text;
    }
    kauto_create_on_delete(h->admin);
    krequest_respond(r, to);
}

// A topic is named by its name or by its id. NULL: there is none, or the item is refused.
static const struct ktopic *find_topic(const struct khandlers *h, struct kpending *a, int32_t index)
{
    const struct delete_topics_request *q = krequest_of(a->owner)->msg;
    struct kpending_item *i = &a->items[index];
    bool has_ids = krequest_of(a->owner)->head.version >= VERSION_DELETE_BY_ID;
    bool by_id = has_ids && !ktopic_id_is_null(&q->topics[index].topic_id);
    i->name = has_ids ? q->topics[index].name : q->topic_names[index];
    if (by_id == (i->name.p != NULL)) {
        kpending_refuse(a, i, KERR_INVALID_REQUEST, "a topic needs either its name or its id here");
        return NULL;
    }
    if (!by_id) {
        return ktopics_get(&h->meta->topics, i->name);
    }
    const struct ktopic *t = ktopics_get_id(&h->meta->topics, &q->topics[index].topic_id);
    if (t) {
        i->name = arena_copy(a->mem, t->image->name);
    } else {
        kpending_refuse(a, i, KERR_UNKNOWN_TOPIC_ID, "there is no topic with this id");
    }
    return t;
}

// Only the topic that had the name when the request came is deleted.
static void delete_topic(struct kpending *a, int32_t index)
{
    struct khandlers *h = krequest_of(a->owner)->handlers;
    struct kpending_item *i = &a->items[index];
    const struct ktopic *t = ktopics_get(&h->meta->topics, i->name);
    if (i->done || i->first) { // a repeated name gets the result of the first
        i->done = true;
    } else if (!h->set->delete_topics) {
        bool knows = krequest_of(a->owner)->head.version >= VERSION_DELETION_DISABLED;
        kpending_refuse(a, i, knows ? KERR_TOPIC_DELETION_DISABLED : KERR_INVALID_REQUEST,
                        "delete.topic.enable is false");
    } else if (!t || t->image->created != i->created) {
        kpending_refuse(a, i, KERR_UNKNOWN_TOPIC_OR_PARTITION, "there is no such topic");
    } else {
        kpending_send(i, kchange_message(h->admin, KCLUSTER_DELETE, i->name));
    }
}

void kserve_delete_topics(struct khandlers *h, struct krequest *r)
{
    const struct delete_topics_request *q = r->msg;
    bool has_ids = r->head.version >= VERSION_DELETE_BY_ID;
    struct kpending *a = kpending_of(r, has_ids ? q->topics_n : q->topic_names_n, finish_delete);
    a->begin = delete_topic;
    a->deletes = true;
    for (int32_t i = 0; i < a->items_n; i++) {
        const struct ktopic *t = find_topic(h, a, i);
        a->items[i].created = t ? t->image->created : -1;
    }
    kpending_find_duplicates(a);
    kpending_serve(a, q->timeout_ms);
}

// ---- CreatePartitions

// Returns the topic. NULL: refused.
static const struct kcluster_topic *check_growth(const struct khandlers *h, struct kpending *a,
                                                 struct kpending_item *i)
{
    const struct ktopic *t = ktopics_get(&h->meta->topics, i->name);
    if (i->is_duplicate) {
        kpending_refuse(a, i, KERR_INVALID_REQUEST, "the request names this topic twice");
    } else if (!t) {
        kpending_refuse(a, i, KERR_UNKNOWN_TOPIC_OR_PARTITION, "there is no such topic");
    } else if (t->image->deleting) {
        kpending_refuse(a, i, KERR_INVALID_TOPIC, "the topic is being deleted");
    } else if (i->partitions <= t->image->partitions_n || i->partitions > KLIMIT_TOPIC_PARTITIONS) {
        kpending_refuse(a, i, KERR_INVALID_PARTITIONS,
                        "the topic has %d partitions; it can get more, up to %d",
                        t->image->partitions_n, KLIMIT_TOPIC_PARTITIONS);
    }
    return t && !i->done ? t->image : NULL;
}

static bool check_new_assignments(const struct khandlers *h, struct kpending *a,
                                  struct kpending_item *i,
                                  const struct create_partitions_request_topic *q, int32_t more,
                                  int32_t replicas)
{
    bool good = !q->assignments || q->assignments_n == more;
    for (int32_t k = 0; good && k < q->assignments_n; k++) {
        good = q->assignments[k].broker_ids_n == replicas &&
               kplacement_is_valid(h->admin, q->assignments[k].broker_ids, replicas);
    }
    if (!good) {
        kpending_refuse(
            a, i, KERR_INVALID_REPLICA_ASSIGNMENT,
            "each of the %d new partitions needs a list of %d different brokers that run", more,
            replicas);
    }
    return good;
}

static void grow(struct kpending *a, int32_t index)
{
    struct khandlers *h = krequest_of(a->owner)->handlers;
    const struct create_partitions_request *all = krequest_of(a->owner)->msg;
    const struct create_partitions_request_topic *q = &all->topics[index];
    struct kpending_item *i = &a->items[index];
    i->partitions = q->count;
    const struct kcluster_topic *t = check_growth(h, a, i);
    if (!t) {
        return;
    }
    int32_t old = t->partitions_n, more = q->count - old;
    int32_t replicas = old ? t->partitions->replicas_n - t->partitions->removing_n : 1;
    if (!check_new_assignments(h, a, i, q, more, replicas) || !check_replicas(h, a, i, replicas) ||
        !take_partitions(a, i, a->context, more)) {
        return;
    }
    struct kcluster_change *ask = kchange_message(h->admin, KCLUSTER_GROW, q->name);
    memcpy(ask->topic.id, t->id, sizeof(ask->topic.id));
    struct kcluster_partition *p = kplacement_assign(h->admin, ask, q->count, replicas) + old;
    for (int32_t k = 0; k < q->assignments_n; k++) {
        p[k].replicas = kcluster_ids_copy(&ask->mem, q->assignments[k].broker_ids, replicas);
    }
    bool good = take_files(h, a, i, a->context, kbrokers_count_own(h->meta, p, more));
    ask_if(good && !all->validate_only, i, ask);
}

static void finish_grow(struct kpending *a)
{
    struct krequest *r = a->owner;
    struct create_partitions_response *to = krequest_make(r, &kmsg_create_partitions_response, 1);
    to->results_n = a->items_n;
    to->results = krequest_make(r, &kmsg_create_partitions_response_result, a->items_n);
    for (int32_t i = 0; i < a->items_n; i++) {
        to->results[i].name = a->items[i].name;
        to->results[i].error_code = a->items[i].error;
        to->results[i].error_message = a->items[i].text;
    }
    krequest_respond(r, to);
}

void kserve_create_partitions(struct khandlers *h, struct krequest *r)
{
    const struct create_partitions_request *q = r->msg;
    struct kpending *a = kpending_of(r, q->topics_n, finish_grow);
    struct room *room = arena_alloc(&r->mem, sizeof(*room));
    *room = (struct room){.replicas_here = h->meta->topics.replicas_here};
    a->context = room;
    a->begin = grow;
    for (int32_t i = 0; i < q->topics_n; i++) {
        a->items[i].name = q->topics[i].name;
    }
    kpending_find_duplicates(a);
    kpending_serve(a, q->timeout_ms);
}
