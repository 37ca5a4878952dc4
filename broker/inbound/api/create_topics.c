// SPDX-License-Identifier: Apache-2.0
//
// CreateTopics. Each topic is checked and created by itself.
#include "broker/inbound/api/creation.h"
#include "broker/inbound/api/policy.h"
#include "broker/outbound/changes/change.h"

enum {
    VERSION_CONFIGS = 5, // the response describes the new topics
    VERSION_STRICT_QUOTA = 6
};

struct accepted {
    struct kname folded; // first; see ktopic_name_fold()
    struct slice name;
};

struct creation {
    struct create_topics_response *response;
    struct kcreation totals;
    struct knames accepted;
    struct create_topics_response_config *defaults; // NULL until the first topic needs them
    int32_t defaults_n;
};

// The topic with a colliding name that exists or that this request creates. Null: there is none.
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

static bool check_name(struct khandlers *h, struct kpending *op, struct kpending_item *i)
{
    bool is_valid = ktopic_name_is_valid(i->name);
    const struct ktopic *t = ktopics_get(&h->meta->topics, i->name);
    struct slice other = is_valid ? find_colliding(h, op->context, i->name) : SLICE_NULL;
    if (i->is_duplicate) {
        kpending_refuse(op, i, KERR_INVALID_REQUEST, "the request names this topic twice");
    } else if (slice_eq_str(i->name, "__cluster_metadata")) {
        kpending_refuse(op, i, KERR_INVALID_REQUEST,
                        "Creation of internal topic __cluster_metadata is prohibited.");
    } else if (!is_valid) {
        kpending_refuse(op, i, KERR_INVALID_TOPIC,
                        "the name of a topic has 1 to 249 letters, digits, '.', '_' and '-'");
    } else if (t) {
        kpending_refuse(op, i, KERR_TOPIC_ALREADY_EXISTS, "Topic '%.*s' %s.", SLICE_ARG(i->name),
                        t->image->deleting ? "is being deleted" : "already exists");
    } else if (other.p) {
        kpending_refuse(op, i, KERR_INVALID_TOPIC,
                        "the name collides with that of topic %.*s: '.' counts as '_'",
                        SLICE_ARG(other));
    }
    return !i->done;
}

static bool check_assignments(struct khandlers *h, struct kpending *op, struct kpending_item *i,
                              const struct create_topics_request_topic *q)
{
    if (q->assignments_n && (q->num_partitions != -1 || q->replication_factor != -1)) {
        kpending_refuse(op, i, KERR_INVALID_REQUEST,
                        "a topic with an assignment has no numbers of partitions and replicas");
        return false;
    }
    bool *seen = arena_zalloc(op->mem, ((size_t)q->assignments_n + 1) * sizeof(*seen));
    for (int32_t k = 0; k < q->assignments_n; k++) { // partitions may come in any order
        const struct create_topics_request_assignment *x = &q->assignments[k];
        if (x->partition_index < 0 || x->partition_index >= q->assignments_n ||
            seen[x->partition_index]) {
            kpending_refuse(op, i, KERR_INVALID_REPLICA_ASSIGNMENT,
                            "partitions should be a consecutive 0-based integer sequence");
            return false;
        }
        if (x->broker_ids_n != q->assignments[0].broker_ids_n ||
            !kplacement_can_begin(h->admin, x->broker_ids, x->broker_ids_n)) {
            kpending_refuse(op, i, KERR_INVALID_REPLICA_ASSIGNMENT,
                            "partitions must have the same number of replicas, on different "
                            "brokers that are registered, not cordoned, and not all down");
            return false;
        }
        seen[x->partition_index] = true;
    }
    return true;
}

// Returns the number of partitions, or 0 if the item is refused.
static int32_t check_partitions(struct khandlers *h, struct kpending *op, struct kpending_item *i,
                                const struct create_topics_request_topic *q)
{
    int64_t n = q->assignments_n          ? q->assignments_n
                : q->num_partitions == -1 ? h->set->partitions
                                          : q->num_partitions;
    if (n < 1) {
        kpending_refuse(op, i, KERR_INVALID_PARTITIONS, "a topic has 1 to %d partitions",
                        KLIMIT_TOPIC_PARTITIONS);
    } else if (n > KLIMIT_TOPIC_PARTITIONS) { // Kafka has the same limit for a request.
        kpending_refuse(op, i, KERR_POLICY_VIOLATION,
                        "Excessively large number of partitions per request.");
    }
    return i->done ? 0 : (int32_t)n;
}

// If a key is given twice, its last value counts.
static void put_setting(struct kcluster_setting *all, int32_t *n, struct slice key,
                        struct slice value)
{
    int32_t i = 0;
    while (i < *n && kname_compare(all[i].key, key) != 0) {
        i++;
    }
    all[i] = (struct kcluster_setting){key, value};
    *n += i == *n;
}

// Checks the topic's settings, and copies them into the change.
static bool take_settings(const struct khandlers *h, struct kpending *op, struct kpending_item *i,
                          const struct create_topics_request_topic *q,
                          struct kcluster_change *change)
{
    if (q->configs_n > KLIMIT_CHANGES) {
        kpending_refuse(op, i, KERR_INVALID_CONFIG, "more than %d settings", KLIMIT_CHANGES);
        return false;
    }
    struct kcluster_setting *all =
        arena_alloc(&change->mem, (size_t)(q->configs_n + 1) * sizeof(*all));
    change->topic.settings = all;
    struct buf why = {0};
    bool good = true;
    for (int32_t k = 0; good && k < q->configs_n; k++) {
        const struct create_topics_request_config *c = &q->configs[k];
        good = c->value.p && kconfig_check(h->meta, c->name, c->value, &why);
        if (good) {
            buf_clear(&why);
            put_setting(all, &change->topic.settings_n, arena_copy(&change->mem, c->name),
                        arena_copy(&change->mem, c->value));
        } else if (!c->value.p) {
            buf_fmt(&why, "Null value not supported for topic configs: %.*s", SLICE_ARG(c->name));
        }
    }
    if (!good || !kconfig_check_all(h->meta, q->name,
                                    (struct kconfig){all, change->topic.settings_n}, &why)) {
        kpending_refuse(op, i, KERR_INVALID_CONFIG, "%.*s", SLICE_ARG(buf_slice(&why)));
    }
    buf_fini(&why);
    return !i->done;
}

static void describe_defaults(const struct khandlers *h, struct krequest *r, struct creation *c)
{
    c->defaults = krequest_make(r, &kmsg_create_topics_response_config, (int32_t)ktopic_settings_n);
    for (const struct ksetting *k = ktopic_settings; k < ktopic_settings + ktopic_settings_n; k++) {
        if (ksettings_lists(h->meta->set, k)) {
            struct create_topics_response_config *x = &c->defaults[c->defaults_n++];
            x->name = slice_str(k->topic_key);
            x->value = kconfig_broker_value(h->meta, k, &r->mem, &x->config_source);
        }
    }
}

// Describes the new topic in the response. The topic does not exist yet.
static void describe(const struct khandlers *h, struct kpending *op, const struct kcluster_topic *t,
                     struct create_topics_response_topic *to)
{
    struct creation *c = op->context;
    struct arena *mem = op->mem;
    if (!c->defaults) {
        describe_defaults(h, op->owner, c);
    }
    to->num_partitions = t->partitions_n;
    to->replication_factor = (int16_t)t->partitions[0].replicas_n;
    to->configs_n = c->defaults_n;
    to->configs = c->defaults;
    if (t->settings_n) {
        size_t size = (size_t)c->defaults_n * sizeof(*to->configs);
        to->configs = memcpy(arena_alloc(mem, size + sizeof(*to->configs)), c->defaults, size);
    }
    struct kconfig own = {t->settings, t->settings_n};
    struct slice unlisted = SLICE_LIT("internal.segment.bytes");
    if (kconfig_own(own, unlisted).p) {
        to->configs[to->configs_n++] = (struct create_topics_response_config){.name = unlisted};
    }
    for (int32_t i = 0; i < to->configs_n; i++) {
        struct create_topics_response_config *x = &to->configs[i];
        if (kconfig_own(own, x->name).p) {
            x->value =
                kconfig_value(h->meta, own, ktopic_setting_find(x->name), mem, &x->config_source);
        }
    }
}

// Chooses the replicas. Returns false if the item is refused.
static bool place(struct khandlers *h, struct kpending *op, struct kpending_item *i,
                  const struct create_topics_request_topic *q, int32_t replicas,
                  struct kcluster_change *change)
{
    struct creation *c = op->context;
    if (c->accepted.n == KLIMIT_REQUEST_NEW_TOPICS) {
        kpending_refuse(op, i, KERR_POLICY_VIOLATION, "one request may create at most %d topics",
                        KLIMIT_REQUEST_NEW_TOPICS);
        return false;
    }
    if (!kcreation_add_partitions(&c->totals, i, i->partitions)) {
        return false;
    }
    struct kcluster_partition *p = kplacement_assign(h->admin, change, i->partitions, replicas);
    for (int32_t k = 0; k < q->assignments_n; k++) {
        p[q->assignments[k].partition_index].replicas =
            kcluster_ids_copy(&change->mem, q->assignments[k].broker_ids, replicas);
    }
    return kcreation_add_replicas(&c->totals, i, p, i->partitions);
}

static int32_t replicas_of(const struct khandlers *h, const struct create_topics_request_topic *q)
{
    return q->assignments_n              ? q->assignments[0].broker_ids_n
           : q->replication_factor == -1 ? (int32_t)h->set->replication_factor
                                         : q->replication_factor;
}

static void create(struct kpending *op, int32_t index)
{
    struct krequest *r = op->owner;
    struct khandlers *h = r->handlers;
    const struct create_topics_request *all = r->msg;
    const struct create_topics_request_topic *q = &all->topics[index];
    struct kpending_item *i = &op->items[index];
    struct creation *c = op->context;
    if (!check_name(h, op, i) || !check_assignments(h, op, i, q)) {
        return;
    }
    i->partitions = check_partitions(h, op, i, q);
    int32_t replicas = replicas_of(h, q);
    if (!i->partitions || !kcreation_check_replicas(i, replicas)) {
        return;
    }
    struct kcluster_change *change = kchange_message(h->admin, KCLUSTER_CREATE, q->name);
    bool good =
        take_settings(h, op, i, q, change) &&
        kpolicy_admits_topic(i, replicas,
                             (struct kconfig){change->topic.settings, change->topic.settings_n}) &&
        place(h, op, i, q, replicas, change) &&
        (all->validate_only || kcreation_charge(i, i->partitions, VERSION_STRICT_QUOTA));
    if (good) {
        note_accepted(c, op->mem, i->name);
    }
    if (good && r->head.version >= VERSION_CONFIGS) {
        describe(h, op, &change->topic, &c->response->topics[index]);
    }
    kcreation_send(i, change, good && !all->validate_only);
}

static void finish(struct kpending *op)
{
    struct krequest *r = op->owner;
    struct creation *c = op->context;
    struct create_topics_response *to = c->response;
    knames_fini(&c->accepted);
    for (int32_t i = 0; i < op->items_n; i++) {
        const struct kpending_item *item = &op->items[i];
        const struct ktopic *t = ktopics_get(&r->handlers->meta->topics, item->name);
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
    struct kpending *op = kpending_of(r, q->topics_n, finish);
    struct create_topics_response *to = krequest_make(r, &kmsg_create_topics_response, 1);
    KLIST_MAKE(r, to->topics, create_topics_response_topic, q->topics_n);
    struct creation *c = arena_alloc(&r->mem, sizeof(*c));
    *c = (struct creation){.response = to, .totals.replicas_here = h->meta->topics.replicas_here};
    knames_init(&c->accepted, h->env->seed);
    op->context = c;
    op->begin = create;
    op->is_limited = true;
    for (int32_t i = 0; i < q->topics_n; i++) {
        int32_t replicas = replicas_of(h, &q->topics[i]);
        op->items[i].name = q->topics[i].name;
        op->brokers_needed = replicas > op->brokers_needed ? replicas : op->brokers_needed;
    }
    kpending_find_duplicates(op);
    kpending_serve(op, q->timeout_ms);
}

void kfilter_create_topics(struct krequest *r, void *response)
{
    struct create_topics_response *out = response;
    for (int32_t i = 0; i < out->topics_n; i++) {
        struct create_topics_response_topic *t = &out->topics[i];
        if (!t->error_code && !krequest_may(r, KACL_TOPIC, t->name, KACL_DESCRIBE_CONFIGS)) {
            t->topic_config_error_code = KERR_TOPIC_AUTHORIZATION_FAILED;
            t->num_partitions = -1;
            t->replication_factor = -1;
            t->configs_n = 0;
        }
    }
}
