// SPDX-License-Identifier: Apache-2.0
//
// Makes the mirrors like the source's topics: creates new ones, adds partitions, copies settings,
// and stops those whose topic has gone.
//
// A name is reserved before its topic is created, so no producer ever writes to a mirror.
#include <stdlib.h>

#include "base/log_rate.h"
#include "broker/config/roles.h"
#include "broker/replication/link/job.h"

#define DELETED \
    "the source has deleted the topic, or no longer allows the link's user to Describe it"

enum {
    NEW_TOPICS_MAX = 200, // in one round
    COMPARED_MAX = 1000,  // mirrors whose settings are read in one round
    VERSION_IDS = 7,      // of CreateTopics
    LEFTOVER_MS = 5000    // for the creation of a topic whose name is reserved
};

// These say what the records mean and how long they are kept. The others belong to the cluster.
static const char *const copied[] = {"cleanup.policy",
                                     "compression.type",
                                     "delete.retention.ms",
                                     "max.compaction.lag.ms",
                                     "max.message.bytes",
                                     "message.timestamp.after.max.ms",
                                     "message.timestamp.before.max.ms",
                                     "message.timestamp.type",
                                     "min.cleanable.dirty.ratio",
                                     "min.compaction.lag.ms",
                                     "retention.bytes",
                                     "retention.ms",
                                     "segment.bytes",
                                     "segment.ms"};
enum { COPIED = sizeof(copied) / sizeof(*copied) };

struct topic {
    struct slice name; // first
    const struct metadata_response_topic *theirs;
    enum kmirror_state state;        // of its mirror when the round began
    struct kconfig settings;         // that have to be set
    bool is_new;                     // and nothing has refused it so far
    bool has_turn, is_troubled;      // in this round
    struct klink_write *reservation; // or NULL
};

struct topics {
    struct klink_job job; // first
    struct kcall *listing, *configs, *creation, *growth, *changes;
    struct topic *v; // sorted by name
    int32_t n;
    uint32_t round;
    struct klink_turns *turns;
};

static struct topic *find(const struct topics *x, struct slice name)
{
    return name.p ? bsearch(&name, x->v, (size_t)x->n, sizeof(*x->v), klinks_compare) : NULL;
}

// The status shows the troubles of the last round. So a topic that has one gets a turn in the next
// round too, and its trouble is shown for as long as it lasts.
static void note_troubled(struct topics *x, struct slice name)
{
    struct topic *p = find(x, name);
    if (p && !p->is_troubled && x->turns->troubled_n < KLINK_TROUBLES_MAX) {
        p->is_troubled = true;
        x->turns->troubled[x->turns->troubled_n++] = ktext_keep(name);
    }
}

void klink_forget_troubled(struct klink_turns *turns)
{
    while (turns->troubled_n) {
        ktext_drop(&turns->troubled[--turns->troubled_n]);
    }
}

static void refused(struct topics *x, const char *what, struct slice topic, int16_t error,
                    struct slice text)
{
    if (error) {
        note_troubled(x, topic);
        klink_trouble(&x->job, "this cluster does not %s %.*s: %.*s", what, SLICE_ARG(topic),
                      SLICE_ARG(text.n ? text : slice_str(kerr_name(error))));
    }
}

// ---- new mirrors

static void bind_id(struct topics *x, struct slice name, const uint8_t id[16])
{
    struct kmirror m = kmirror_stored(x->job.keeper->meta, name);
    if (m.state == KMIRROR_CREATING && slice_eq(m.link, x->job.name)) {
        m.state = KMIRROR_COPYING;
        memcpy(m.id.bytes, id, sizeof(m.id.bytes));
        klink_put_mirror(&x->job, name, &m)->is_needed = false;
    }
}

static void ask_to_create(struct topics *x, bool only_validates, void (*next)(struct ktask *t))
{
    struct ktask *t = &x->job.task;
    int64_t replicas = klink_conf_of(&x->job).replicas;
    struct create_topics_request *q = KTASK_NEW(t, create_topics_request);
    int32_t most = NEW_TOPICS_MAX + KLINK_TROUBLES_MAX;
    q->topics = KTASK_ARRAY(t, create_topics_request_topic, most);
    q->timeout_ms = t->timeout_ms / 2;
    q->validate_only = only_validates;
    for (struct topic *p = x->v; p < x->v + x->n; p++) {
        p->is_new &= q->topics_n < most;
        if (!p->is_new) {
            continue;
        }
        struct create_topics_request_topic *to = &q->topics[q->topics_n++];
        to->name = p->name;
        to->num_partitions = p->theirs->partitions_n;
        to->replication_factor = (int16_t)(replicas ? replicas : -1);
        to->configs = KTASK_ARRAY(t, create_topics_request_config, p->settings.own_n);
        for (; to->configs_n < p->settings.own_n; to->configs_n++) {
            struct kcluster_setting s = p->settings.own[to->configs_n];
            to->configs[to->configs_n] = (struct create_topics_request_config){s.key, s.value};
        }
    }
    if (q->topics_n) {
        x->creation = ktask_send(t, kto_controller(), KAPI_create_topics, q);
        x->creation->version_min = VERSION_IDS;
        ktask_then(t, next);
    }
}

// After a timeout the topic may exist, and then the next round binds it.
static void on_created(struct ktask *t)
{
    struct topics *x = (struct topics *)t;
    const struct create_topics_response *r = ktask_response(t, x->creation);
    for (int32_t i = 0; r && i < r->topics_n; i++) {
        const struct create_topics_response_topic *y = &r->topics[i];
        refused(x, "create", y->name, y->error_code, y->error_message);
        if (!y->error_code) {
            bind_id(x, y->name, y->topic_id.bytes);
        }
    }
}

// A topic that is there before the reservation is complete may have a producer's records.
static void on_reserved(struct ktask *t)
{
    struct topics *x = (struct topics *)t;
    const struct kmetadata *meta = x->job.keeper->meta;
    for (struct topic *p = x->v; p < x->v + x->n; p++) {
        struct kmirror m = kmirror_stored(meta, p->name);
        bool is_reserved = m.state == KMIRROR_CREATING && slice_eq(m.link, x->job.name);
        bool exists = ktopics_get(&meta->topics, p->name);
        if (is_reserved && exists && p->reservation && !p->reservation->error) {
            m.state = KMIRROR_NONE;
            klink_put_mirror(&x->job, p->name, &m);
        }
        p->is_new &= is_reserved && !exists;
    }
    ask_to_create(x, false, on_created);
}

static void on_validated(struct ktask *t)
{
    struct topics *x = (struct topics *)t;
    const struct kmetadata *meta = x->job.keeper->meta;
    const struct create_topics_response *r = ktask_response(t, x->creation);
    for (int32_t i = 0; r && i < r->topics_n; i++) {
        const struct create_topics_response_topic *y = &r->topics[i];
        struct topic *p = find(x, y->name);
        struct kmirror m = kmirror_stored(meta, y->name);
        refused(x, "create", y->name, y->error_code, y->error_message);
        if (p && !y->error_code && !m.state) {
            m = (struct kmirror){
                .state = KMIRROR_CREATING, .link = x->job.name, .source_id = p->theirs->topic_id};
            p->reservation = klink_put_mirror(&x->job, y->name, &m);
            p->reservation->is_needed = false;
        } else if (p && y->error_code) {
            p->is_new = false;
        }
    }
    ktask_then(t, on_reserved);
}

// ---- partitions and settings

static void on_changed(struct ktask *t)
{
    struct topics *x = (struct topics *)t;
    const struct create_partitions_response *grown =
        x->growth ? ktask_response(t, x->growth) : NULL;
    const struct incremental_alter_configs_response *set =
        x->changes ? ktask_response(t, x->changes) : NULL;
    for (int32_t i = 0; grown && i < grown->results_n; i++) {
        const struct create_partitions_response_result *y = &grown->results[i];
        refused(x, "add partitions to", y->name, y->error_code, y->error_message);
    }
    for (int32_t i = 0; set && i < set->responses_n; i++) {
        const struct incremental_alter_configs_response_result *y = &set->responses[i];
        refused(x, "take the settings of", y->resource_name, y->error_code, y->error_message);
    }
    ask_to_create(x, true, on_validated);
}

static void put_settings(struct ktask *t, const struct topic *p,
                         struct incremental_alter_configs_request_resource *to)
{
    to->resource_type = KCONFIG_OF_TOPIC;
    to->resource_name = p->name;
    to->configs = KTASK_ARRAY(t, incremental_alter_configs_request_config, p->settings.own_n);
    for (; to->configs_n < p->settings.own_n; to->configs_n++) {
        struct kcluster_setting s = p->settings.own[to->configs_n];
        to->configs[to->configs_n] =
            (struct incremental_alter_configs_request_config){s.key, KCONFIG_SET, s.value};
    }
}

static void change_mirrors(struct topics *x)
{
    struct ktask *t = &x->job.task;
    struct create_partitions_request *grow = KTASK_NEW(t, create_partitions_request);
    struct incremental_alter_configs_request *set = KTASK_NEW(t, incremental_alter_configs_request);
    grow->topics = KTASK_ARRAY(t, create_partitions_request_topic, x->n);
    grow->timeout_ms = t->timeout_ms / 2;
    set->resources = KTASK_ARRAY(t, incremental_alter_configs_request_resource, x->n);
    for (const struct topic *p = x->v; p < x->v + x->n; p++) {
        const struct ktopic *own = ktopics_get(&x->job.keeper->meta->topics, p->name);
        bool grows = own && own->image->partitions_n < p->theirs->partitions_n;
        if ((!grows && !p->settings.own_n) ||
            klink_mirror(&x->job, p->name).state != KMIRROR_COPYING) {
            continue;
        }
        if (grows) {
            grow->topics[grow->topics_n++] = (struct create_partitions_request_topic){
                .name = p->name, .count = p->theirs->partitions_n};
        }
        if (p->settings.own_n) {
            put_settings(t, p, &set->resources[set->resources_n++]);
        }
    }
    x->growth =
        grow->topics_n ? ktask_send(t, kto_controller(), KAPI_create_partitions, grow) : NULL;
    x->changes = set->resources_n
                     ? ktask_send(t, kto_controller(), KAPI_incremental_alter_configs, set)
                     : NULL;
    ktask_then(t, on_changed);
}

static bool is_copied(struct slice key)
{
    for (size_t i = 0; i < COPIED; i++) {
        if (slice_eq_str(key, copied[i])) {
            return true;
        }
    }
    return false;
}

// Kafka 3 allows smaller segments, and their size is not worth a trouble.
static bool is_allowed(struct topics *x, struct slice topic, struct kcluster_setting s)
{
    const struct kmetadata *meta = x->job.keeper->meta;
    struct buf why = {0};
    int64_t bytes;
    bool is = kconfig_check(meta, s.key, s.value, &why);
    buf_fini(&why);
    if (!is) {
        note_troubled(x, topic);
        klink_trouble(&x->job,
                      "this cluster does not take %.*s=%.*s of %.*s; choose a value with `reeve "
                      "kafka link alter --set`",
                      SLICE_ARG(s.key), SLICE_ARG(s.value), SLICE_ARG(topic));
    }
    return is && !(slice_eq_str(s.key, "segment.bytes") && ksetting_read_rate(s.value, &bytes) &&
                   !kroles_allow_segment_bytes(meta->set, bytes));
}

// Only the policy is evaluated, because remote.storage.enable would turn compaction off.
static bool is_compacted(const struct kmetadata *meta, struct kconfig settings)
{
    struct kcluster_setting policy = {.key = SLICE_LIT("cleanup.policy")};
    policy.value = kconfig_own(settings, policy.key);
    struct kcluster_topic t = {.settings = &policy, .settings_n = policy.value.p != NULL};
    return ktopic_conf_of(meta, &t).cleanup & KCLEANUP_COMPACT;
}

// Compares the values in force, because the defaults of the clusters may differ.
static struct kconfig choose_settings(struct topics *x,
                                      const struct describe_configs_response_result *theirs,
                                      struct kconfig fixed)
{
    const struct kmetadata *meta = x->job.keeper->meta;
    const struct ktopic *own = ktopics_get(&meta->topics, theirs->resource_name);
    struct kconfig ours = {own ? own->image->settings : NULL, own ? own->image->settings_n : 0};
    struct arena *mem = &x->job.task.mem;
    struct kcluster_setting *v = arena_alloc(mem, (size_t)(COPIED + fixed.own_n) * sizeof(*v));
    struct kconfig wanted = {v, 0};
    for (int32_t i = 0; i < fixed.own_n + theirs->configs_n; i++) {
        const struct describe_configs_response_config *c =
            i < fixed.own_n ? NULL : &theirs->configs[i - fixed.own_n];
        struct kcluster_setting s = c ? (struct kcluster_setting){c->name, c->value} : fixed.own[i];
        if ((!c || is_copied(s.key)) && s.value.p && !kconfig_own(wanted, s.key).p &&
            is_allowed(x, theirs->resource_name, s)) {
            v[wanted.own_n++] = s;
        }
    }
    bool compacts = is_compacted(meta, wanted);
    int32_t n = 0;
    for (int32_t i = 0; i < wanted.own_n; i++) {
        const struct ksetting *k = ktopic_setting_find(v[i].key);
        int8_t source;
        bool applies = !compacts || !slice_eq_str(v[i].key, "remote.storage.enable");
        if (applies && !slice_eq(ksetting_spell(k, v[i].value, mem),
                                 kconfig_value(meta, ours, k, mem, &source))) {
            v[n++] = v[i];
        }
    }
    return (struct kconfig){v, n};
}

static void on_configs(struct ktask *t)
{
    struct topics *x = (struct topics *)t;
    const struct kmetadata *meta = x->job.keeper->meta;
    const struct describe_configs_response *r = x->configs->response;
    struct klink_conf conf = klink_conf_of(&x->job);
    struct kconfig fixed = klink_conf_below(&conf, KLINK_SETTING, &t->mem);
    if (r) {
        klink_forget_troubled(x->turns);
    } else { // partitions and groups can follow all the same
        klink_trouble(&x->job, "%s", x->configs->failure.text);
    }
    for (int32_t i = 0; r && i < r->results_n; i++) {
        const struct describe_configs_response_result *y = &r->results[i];
        struct topic *p = find(x, y->resource_name);
        if (y->error_code) {
            note_troubled(x, y->resource_name);
        }
        if (p && y->error_code == KERR_TOPIC_AUTHORIZATION_FAILED) {
            klink_trouble(
                &x->job,
                "no ACL at the source allows the link's user to DescribeConfigs of the topic %.*s",
                SLICE_ARG(p->name));
        } else if (p && y->error_code) {
            klink_trouble(&x->job, "the source does not show the settings of %.*s: %s",
                          SLICE_ARG(p->name), kerr_name(y->error_code));
        } else if (p) {
            p->settings = choose_settings(x, y, fixed);
            p->is_new = !ktopics_get(&meta->topics, p->name);
        }
    }
    change_mirrors(x);
}

static void add_turn(struct topic *p, struct describe_configs_request *q)
{
    if (p && !p->has_turn && (!p->state || p->state == KMIRROR_COPYING)) {
        p->has_turn = true;
        q->resources[q->resources_n++].resource_name = p->name;
    }
}

// The topics take turns, so a round has a bounded cost, and refused ones do not hold up the others.
static void add_turns(struct topics *x, bool of_new, size_t most,
                      struct describe_configs_request *q)
{
    struct slice *names = arena_alloc(&x->job.task.mem, (size_t)x->n * sizeof(*names));
    size_t n = 0;
    for (const struct topic *p = x->v; p < x->v + x->n; p++) {
        if (of_new ? !p->state : p->state == KMIRROR_COPYING) {
            names[n++] = p->name;
        }
    }
    for (size_t i = 0; i < most && i < n; i++) {
        add_turn(find(x, names[(x->round * most + i) % n]), q);
    }
}

static void ask_for_configs(struct topics *x)
{
    struct ktask *t = &x->job.task;
    struct slice *keys = arena_alloc(&t->mem, COPIED * sizeof(*keys));
    struct describe_configs_request *q = KTASK_NEW(t, describe_configs_request);
    for (size_t i = 0; i < COPIED; i++) {
        keys[i] = slice_str(copied[i]);
    }
    q->resources = KTASK_ARRAY(t, describe_configs_request_resource,
                               KLINK_TROUBLES_MAX + NEW_TOPICS_MAX + COMPARED_MAX);
    for (int32_t i = 0; i < x->turns->troubled_n; i++) {
        add_turn(find(x, x->turns->troubled[i]), q);
    }
    add_turns(x, true, NEW_TOPICS_MAX, q);
    add_turns(x, false, COMPARED_MAX, q);
    for (int32_t i = 0; i < q->resources_n; i++) {
        q->resources[i].resource_type = KCONFIG_OF_TOPIC;
        q->resources[i].configuration_keys = keys;
        q->resources[i].configuration_keys_n = COPIED;
    }
    if (q->resources_n) {
        x->configs = ktask_send(klink_at_source(&x->job, t), kto_any(), KAPI_describe_configs, q);
        ktask_then(t, on_configs);
    }
}

// ---- which topics

static void set_state(struct topics *x, struct slice name, struct kmirror m,
                      enum kmirror_state state, const char *why)
{
    if (why) {
        log_some(&x->job.keeper->meta->env->log, LOG_ERROR, LOG_MANY, 0,
                 "the mirror %.*s stops, and keeps its records; %s", SLICE_ARG(name), why);
    }
    m.state = state;
    m.why = slice_str(why);
    klink_put_mirror(&x->job, name, &m)->is_needed = false;
}

// A broker of the source that has just started may list too few topics. So a mirror goes on if its
// topic returns with the same id.
static void review(struct topics *x, struct slice name)
{
    const struct kmetadata *meta = x->job.keeper->meta;
    const struct ktopic *own = ktopics_get(&meta->topics, name);
    struct topic *p = find(x, name);
    struct kmirror m = kmirror_stored(meta, name);
    if (!slice_eq(m.link, x->job.name)) {
        return;
    }
    bool applies = own && kmirror_applies(&m, own->image);
    if (p && applies && !own->image->deleting) {
        p->state = m.state;
    }
    bool has_ids =
        p && !ktopic_id_is_null(&m.source_id) && !ktopic_id_is_null(&p->theirs->topic_id);
    bool is_same = has_ids && memcmp(&m.source_id, &p->theirs->topic_id, sizeof(m.source_id)) == 0;
    bool was_missing = m.state == KMIRROR_STOPPED && slice_eq_str(m.why, DELETED);
    if (!applies) {
        if (llabs(meta->env->wall.ms - m.since_ms) >= LEFTOVER_MS) {
            klink_remove_leftover(&x->job, name, m);
        }
    } else if (m.state == KMIRROR_CREATING) {
        bind_id(x, name, own->image->id);
    } else if (m.state == KMIRROR_COPYING && !p) {
        set_state(x, name, m, KMIRROR_STOPPED, DELETED);
    } else if ((m.state == KMIRROR_COPYING || was_missing) && has_ids && !is_same) {
        set_state(x, name, m, KMIRROR_STOPPED,
                  "the source has deleted the topic, and has made another one of this name");
    } else if (was_missing && is_same) {
        set_state(x, name, m, KMIRROR_COPYING, NULL);
    }
}

// What remains are the mirrors, and the topics that have to become ones.
static void keep_wanted(struct topics *x, const struct klink_selection *selection)
{
    const struct topic *end = x->v + x->n;
    x->n = 0;
    for (const struct topic *p = x->v; p < end; p++) {
        if (!p->state && !klink_wanted_topic(selection, p->theirs, &x->job.task.mem).p) {
            continue;
        }
        const struct ktopic *own = ktopics_get(&x->job.keeper->meta->topics, p->name);
        if (p->state || !own) {
            x->v[x->n++] = *p;
        } else if (!own->image->deleting) {
            klink_trouble(&x->job,
                          "%.*s is not mirrored, because this cluster has a topic of that name",
                          SLICE_ARG(p->name));
        }
    }
}

static void on_listed(struct ktask *t)
{
    struct topics *x = (struct topics *)t;
    const struct kmetadata *meta = x->job.keeper->meta;
    const struct metadata_response *r = klink_topics_of(&x->job, x->listing);
    struct klink_conf conf = klink_conf_of(&x->job);
    struct klink_selection selection;
    if (!r || !conf.entity) {
        return;
    }
    klink_select(&conf, &t->mem, &selection);
    x->v = arena_alloc(&t->mem, (size_t)r->topics_n * sizeof(*x->v));
    for (const struct metadata_response_topic *y = r->topics; y < r->topics + r->topics_n; y++) {
        if (y->name.p) {
            x->v[x->n++] = (struct topic){.name = y->name, .theirs = y};
        }
    }
    qsort(x->v, (size_t)x->n, sizeof(*x->v), klinks_compare);
    for (const struct slice *name = klinks_list(meta, KMIRRORS_FOLDER, &t->mem); name->p; name++) {
        review(x, *name);
    }
    keep_wanted(x, &selection);
    ask_for_configs(x);
}

struct klink_job *klink_copy_topics(struct klink_job *parent, struct klink_turns *turns)
{
    struct topics *x = klink_job_child(parent, sizeof(*x));
    x->round = turns->round++;
    x->turns = turns;
    x->listing = klink_list_topics(&x->job, false);
    ktask_then(&x->job.task, on_listed);
    return &x->job;
}
