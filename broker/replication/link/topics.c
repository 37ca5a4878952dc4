// SPDX-License-Identifier: Apache-2.0
//
// One round that makes the mirrors like the source's topics: it stops those whose topic has gone,
// adds partitions, copies settings, and creates new ones.
#include <stdlib.h>

#include "broker/replication/link/creation.h"
#include "broker/replication/link/upkeep.h"

enum {
    NEW_TOPICS_MAX = 200,        // in one round
    COMPARED_MAX = 1000,         // mirrors whose settings are read in one round
    VERSION_WITHOUT_CREATION = 4 // of Metadata
};

// An open mirror, or a topic that has to become one.
struct topic {
    struct slice name; // first; in this cluster
    const struct metadata_response_topic *theirs;
    struct kconfig shown; // the source's settings
    bool is_new;
    bool has_turn, is_shown, is_troubled; // in this round
};

struct topics {
    struct klink_job job; // first
    struct kcall *listing, *unlisted, *configs, *growth, *changes;
    struct klink_selection selection;
    struct topic *v; // sorted by name
    int32_t n;
    struct klink_newcomer *newcomers;
    int32_t newcomers_n;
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

static void forget_troubled(struct klink_turns *turns)
{
    while (turns->troubled_n) {
        ktext_drop(&turns->troubled[--turns->troubled_n]);
    }
}

void klink_turns_fini(struct klink_turns *turns)
{
    forget_troubled(turns);
    arena_fini(&turns->mem);
}

// ---- the start at the end

static bool is_early(const struct klink_turns *turns, struct slice name)
{
    return turns->early_n &&
           bsearch(&name, turns->early, turns->early_n, sizeof(name), klinks_compare);
}

// It is for the topics that the first round finds, because a later topic must lose nothing. When
// those have their mirrors, the link forgets the start.
static void track_early_topics(struct topics *x, const struct klink_conf *conf)
{
    struct klink_turns *turns = x->turns;
    int64_t given_ms = klink_end_given_ms(conf);
    if (turns->given_ms != given_ms) {
        arena_fini(&turns->mem);
        turns->given_ms = given_ms;
        turns->early = arena_alloc(&turns->mem, (size_t)x->n * sizeof(*turns->early));
        turns->early_n = 0;
        for (const struct topic *p = x->v; given_ms && p < x->v + x->n; p++) {
            if (p->is_new) {
                turns->early[turns->early_n++] = arena_copy(&turns->mem, p->name);
            }
        }
    }
    bool is_done = conf->start == KLINK_START_END;
    for (const struct topic *p = x->v; is_done && p < x->v + x->n; p++) {
        is_done = !p->is_new || !is_early(turns, p->name);
    }
    if (is_done) {
        struct kcluster_setting none = {.key = SLICE_LIT(KLINK_START)};
        struct kcluster_setting was = {none.key, kentity_value(conf->entity, KLINK_START)};
        klink_put_keys_if(&x->job, was, (struct kconfig){&none, 1})->is_needed = false;
    }
}

// ---- partitions and settings

static void on_created(struct ktask *t)
{
    struct topics *x = (struct topics *)t;
    for (int32_t i = 0; i < x->newcomers_n; i++) {
        if (x->newcomers[i].is_refused) {
            note_troubled(x, x->newcomers[i].name);
        }
    }
}

static void create_mirrors(struct topics *x)
{
    struct ktask *t = &x->job.task;
    struct klink_conf conf = klink_conf_of(&x->job);
    struct klink_rules rules = klink_rules_of(&conf, &t->mem);
    int32_t most = NEW_TOPICS_MAX + KLINK_TROUBLES_MAX;
    // The start may have been given during this round.
    if (!conf.entity || klink_end_given_ms(&conf) != x->turns->given_ms) {
        return;
    }
    x->newcomers = arena_alloc(&t->mem, (size_t)most * sizeof(*x->newcomers));
    for (const struct topic *p = x->v; p < x->v + x->n && x->newcomers_n < most; p++) {
        bool is_troubled = false;
        if (p->is_new && p->is_shown && !ktopics_get(&x->job.keeper->meta->topics, p->name)) {
            x->newcomers[x->newcomers_n++] = (struct klink_newcomer){
                .name = p->name,
                .theirs = p->theirs,
                .settings =
                    klink_lacking_settings(&x->job, rules, p->name, &p->shown, &is_troubled),
                .min_in_sync = kconfig_own(p->shown, SLICE_LIT(KLINK_MIN_IN_SYNC)),
                .tombstones_ms = klink_choose_tombstones_ms(&rules, &p->shown, &t->mem),
                .has_start = conf.start >= 0 || is_early(x->turns, p->name)};
        }
        if (is_troubled) {
            note_troubled(x, p->name);
        }
    }
    klink_create_mirrors(&x->job, x->newcomers, x->newcomers_n);
    ktask_then(t, on_created);
}

static void on_changed(struct ktask *t)
{
    struct topics *x = (struct topics *)t;
    const struct create_partitions_response *grown =
        x->growth ? ktask_response(t, x->growth) : NULL;
    const struct incremental_alter_configs_response *set =
        x->changes ? ktask_response(t, x->changes) : NULL;
    for (int32_t i = 0; grown && i < grown->results_n; i++) {
        const struct create_partitions_response_result *y = &grown->results[i];
        if (klink_is_refused(&x->job, "add partitions to", y->name, y->error_code,
                             y->error_message)) {
            note_troubled(x, y->name);
        }
    }
    for (int32_t i = 0; set && i < set->responses_n; i++) {
        const struct incremental_alter_configs_response_result *y = &set->responses[i];
        if (klink_is_refused(&x->job, "take the settings of", y->resource_name, y->error_code,
                             y->error_message)) {
            note_troubled(x, y->resource_name);
        }
    }
    if (!t->failure.code) {
        create_mirrors(x);
    }
}

static void compare_settings(struct topics *x, const struct topic *p, struct klink_rules rules,
                             struct incremental_alter_configs_request *q)
{
    struct ktask *t = &x->job.task;
    struct kmirror m = klink_mirror(&x->job, p->name);
    bool is_troubled = false;
    rules.is_own = m.is_own;
    klink_put_settings(t, p->name,
                       klink_lacking_settings(&x->job, rules, p->name, &p->shown, &is_troubled), q);
    if (is_troubled) {
        note_troubled(x, p->name);
    }
    int64_t ms = klink_choose_tombstones_ms(&rules, &p->shown, &t->mem);
    if (ms != m.tombstones_ms) {
        m.tombstones_ms = ms;
        klink_put_tombstones(&x->job, p->name, &m);
    }
}

static void change_mirrors(struct topics *x)
{
    struct ktask *t = &x->job.task;
    struct klink_conf conf = klink_conf_of(&x->job);
    struct klink_rules rules = klink_rules_of(&conf, &t->mem);
    struct create_partitions_request *grow = KTASK_NEW(t, create_partitions_request);
    struct incremental_alter_configs_request *set = KTASK_NEW(t, incremental_alter_configs_request);
    grow->topics = KTASK_ARRAY(t, create_partitions_request_topic, x->n);
    grow->timeout_ms = t->timeout_ms / 2;
    set->resources = KTASK_ARRAY(t, incremental_alter_configs_request_resource, x->n);
    for (const struct topic *p = x->v; p < x->v + x->n; p++) {
        const struct ktopic *own = ktopics_get(&x->job.keeper->meta->topics, p->name);
        bool grows = own && own->image->partitions_n < p->theirs->partitions_n;
        if ((!grows && !p->is_shown) || klink_mirror(&x->job, p->name).state != KMIRROR_COPYING) {
            continue;
        }
        if (grows) {
            grow->topics[grow->topics_n++] = (struct create_partitions_request_topic){
                .name = p->name, .count = p->theirs->partitions_n};
        }
        if (p->is_shown) {
            compare_settings(x, p, rules, set);
        }
    }
    x->growth =
        grow->topics_n ? ktask_send(t, kto_controller(), KAPI_create_partitions, grow) : NULL;
    x->changes = set->resources_n
                     ? ktask_send(t, kto_controller(), KAPI_incremental_alter_configs, set)
                     : NULL;
    ktask_then(t, on_changed);
}

static void take_configs(struct topics *x, const struct describe_configs_response_result *y)
{
    struct arena *mem = &x->job.task.mem;
    struct topic *p = find(x, klink_own_name(&x->selection.names, y->resource_name, mem));
    if (!p || !p->has_turn) {
        return;
    }
    p->is_shown = !y->error_code || y->error_code == KERR_UNSUPPORTED_VERSION;
    if (y->error_code == KERR_TOPIC_AUTHORIZATION_FAILED) {
        klink_trouble(
            &x->job,
            "no ACL at the source allows the link's user to DescribeConfigs of the topic %.*s",
            SLICE_ARG(y->resource_name));
    } else if (!p->is_shown) {
        klink_trouble(&x->job, "the source does not show the settings of %.*s: %s",
                      SLICE_ARG(y->resource_name), kerr_name(y->error_code));
    }
    if (!p->is_shown) {
        note_troubled(x, p->name);
    }
    struct kcluster_setting *v = arena_alloc(mem, (size_t)y->configs_n * sizeof(*v));
    for (int32_t i = 0; i < y->configs_n; i++) {
        v[i] = (struct kcluster_setting){y->configs[i].name, y->configs[i].value};
    }
    p->shown = (struct kconfig){v, y->configs_n};
}

// A source without DescribeConfigs counts as one that shows no setting.
static void on_configs(struct ktask *t)
{
    struct topics *x = (struct topics *)t;
    const struct describe_configs_response *r = x->configs->response;
    bool has_none = x->configs->failure.code == KERR_UNSUPPORTED_VERSION;
    if (r || has_none) {
        forget_troubled(x->turns);
    } else { // partitions and groups can follow all the same
        klink_trouble(&x->job, "%s", x->configs->failure.text);
    }
    for (int32_t i = 0; r && i < r->results_n; i++) {
        take_configs(x, &r->results[i]);
    }
    for (struct topic *p = x->v; has_none && p < x->v + x->n; p++) {
        p->is_shown = p->has_turn;
    }
    change_mirrors(x);
}

static void add_turn(struct topic *p, struct describe_configs_request *q)
{
    if (p && !p->has_turn) {
        p->has_turn = true;
        q->resources[q->resources_n++].resource_name = p->theirs->name;
    }
}

// The topics take turns, so a round has a bounded cost, and refused ones do not hold up the others.
static void add_turns(struct topics *x, bool of_new, size_t most,
                      struct describe_configs_request *q)
{
    int32_t *places = arena_alloc(&x->job.task.mem, (size_t)x->n * sizeof(*places));
    size_t n = 0;
    for (int32_t i = 0; i < x->n; i++) {
        if (x->v[i].is_new == of_new) {
            places[n++] = i;
        }
    }
    for (size_t i = 0; i < most && i < n; i++) {
        add_turn(&x->v[places[(x->round * most + i) % n]], q);
    }
}

static void ask_for_configs(struct topics *x)
{
    struct ktask *t = &x->job.task;
    struct describe_configs_request *q = KTASK_NEW(t, describe_configs_request);
    int32_t keys_n;
    struct slice *keys = klink_source_keys(&t->mem, &keys_n);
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
        q->resources[i].configuration_keys_n = keys_n;
    }
    if (q->resources_n) {
        x->configs = ktask_send(klink_at_source(&x->job, t), kto_any(), KAPI_describe_configs, q);
        ktask_then(t, on_configs);
    }
}

// ---- which topics

// A reversal stores the link first, and then makes its topics mirrors.
static bool has_goal(struct topics *x, struct slice name)
{
    const char *key = arena_fmt(&x->job.task.mem, KLINK_GOAL "%.*s", SLICE_ARG(name));
    return kentity_value(klink_conf_of(&x->job).entity, key).p;
}

static void add_topic(struct topics *x, const struct metadata_response_topic *theirs)
{
    const struct kmetadata *meta = x->job.keeper->meta;
    struct slice name = klink_own_name(&x->selection.names, theirs->name, &x->job.task.mem);
    if (!name.p) {
        return;
    }
    const struct ktopic *own = ktopics_get(&meta->topics, name);
    enum kmirror_state state = klink_mirror(&x->job, name).state;
    if (state == KMIRROR_COPYING) {
        x->v[x->n++] = (struct topic){.name = name, .theirs = theirs};
    }
    if (state || !klink_wanted_topic(&x->selection, theirs, &x->job.task.mem).p) {
        return;
    }
    struct kmirror m = kmirror_stored(meta, name);
    if (m.state == KMIRROR_ENDED && slice_eq(m.link, x->job.name)) {
        return;
    }
    if (!own) {
        x->v[x->n++] = (struct topic){.name = name, .theirs = theirs, .is_new = true};
    } else if (!own->image->deleting && !has_goal(x, name)) {
        klink_trouble(&x->job,
                      "%.*s is not mirrored, because this cluster has a topic of that name",
                      SLICE_ARG(name));
    }
}

static void on_reviewed(struct ktask *t)
{
    struct topics *x = (struct topics *)t;
    const struct metadata_response *r = x->listing->response;
    struct klink_conf conf = klink_conf_of(&x->job);
    if (!conf.entity) {
        return;
    }
    klink_select(&conf, &t->mem, &x->selection);
    x->v = arena_alloc(&t->mem, (size_t)r->topics_n * sizeof(*x->v));
    for (int32_t i = 0; i < r->topics_n; i++) {
        add_topic(x, &r->topics[i]);
    }
    qsort(x->v, (size_t)x->n, sizeof(*x->v), klinks_compare);
    track_early_topics(x, &conf);
    ask_for_configs(x);
}

// Only a request by name tells a deleted topic from one that the link's user may not see.
static void on_unlisted(struct ktask *t)
{
    struct topics *x = (struct topics *)t;
    const struct metadata_request *q = x->unlisted->request;
    const struct metadata_response *r = x->unlisted->response;
    struct klink_listed named = r ? klink_sort_topics(r, &t->mem) : (struct klink_listed){0};
    bool is_answered = r || x->unlisted->failure.code == KERR_UNSUPPORTED_VERSION;
    for (int32_t i = 0; is_answered && i < q->topics_n; i++) {
        const struct metadata_response_topic *y =
            r ? klink_find_topic(named, q->topics[i].name) : NULL;
        bool is_gone = r && (!y || y->error_code == KERR_UNKNOWN_TOPIC_OR_PARTITION);
        if (!y || y->error_code) {
            klink_review_mirror(
                &x->job, &x->selection,
                klink_own_name(&x->selection.names, q->topics[i].name, &t->mem),
                (struct klink_sighting){.presence = is_gone ? KLINK_DELETED : KLINK_HIDDEN});
        }
    }
    ktask_then(t, on_reviewed);
}

static void review_mirrors(struct topics *x, struct klink_listed listed)
{
    struct ktask *t = &x->job.task;
    const struct kmetadata *meta = x->job.keeper->meta;
    struct metadata_request *q = KTASK_NEW(t, metadata_request);
    q->topics = KTASK_ARRAY(t, metadata_request_topic, (int32_t)meta->entities.links_n);
    q->allow_auto_topic_creation = false;
    for (const struct slice *name = klinks_list(meta, KMIRRORS_FOLDER, &t->mem); name->p; name++) {
        struct slice at_source = klink_source_name(&x->selection.names, *name, &t->mem);
        const struct metadata_response_topic *theirs = klink_find_topic(listed, at_source);
        if (theirs) {
            klink_review_mirror(
                &x->job, &x->selection, *name,
                (struct klink_sighting){.presence = KLINK_LISTED, .source_id = theirs->topic_id});
        } else if (at_source.p && slice_eq(kmirror_stored(meta, *name).link, x->job.name) &&
                   klink_mirror(&x->job, *name).state != KMIRROR_ENDED) {
            q->topics[q->topics_n++].name = at_source;
        }
    }
    if (q->topics_n) {
        x->unlisted = ktask_send(klink_at_source(&x->job, t), kto_any(), KAPI_metadata, q);
        x->unlisted->version_min = VERSION_WITHOUT_CREATION;
    }
    ktask_then(t, q->topics_n ? on_unlisted : on_reviewed);
}

static void on_listed(struct ktask *t)
{
    struct topics *x = (struct topics *)t;
    const struct metadata_response *r = klink_topics_of(&x->job, x->listing);
    struct klink_conf conf = klink_conf_of(&x->job);
    if (r && !r->topics_n && (!r->brokers_n || r->controller_id < 0)) {
        ktask_fail(t, KERR_BROKER_NOT_AVAILABLE, "the source does not know its topics yet");
    } else if (r && conf.entity) {
        klink_select(&conf, &t->mem, &x->selection);
        review_mirrors(x, klink_sort_topics(r, &t->mem));
    }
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
