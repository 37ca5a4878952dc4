// SPDX-License-Identifier: Apache-2.0
#include <stdio.h>

#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/leaders.h"
#include "broker/metadata/policy.h"
#include "broker/metadata/rules.h"
#include "broker/outbound/changes/admin.h"

enum {
    FORWARD_MS = 10000, // for Kafka's controllers
    CREATE_VERSION = 5, // of CreateTopics, which all of them have
    BATCH_TOPICS = 100,
    BATCH_PARTITIONS = 2000, // They refuse a request for more than 10,000 as a whole.
    WAIT_MS = 1000,          // for the response; a new topic takes some milliseconds
    DELETED_MS = 5000        // after a deletion, for clients that check its result
};

struct creation {
    struct kname name; // first
    struct kadmin *admin;
    struct kchange change;
    bool is_created; // the cluster has the topic; its logs are being opened
    struct slice topic;
    int32_t replicas_here;
    struct slice principal, address; // of the client; null: the broker needs the topic
    uint8_t text[];                  // of the slices
};

static void forget(struct kauto_create *a, struct creation *c)
{
    a->replicas_here -= c->replicas_here;
    knames_del(&a->creations, &c->name);
    mem_free(c);
}

void kauto_create_fini(struct kauto_create *a)
{
    size_t i = 0;
    for (struct kname *x; (x = knames_next(&a->creations, &i));) {
        mem_free(x);
    }
    knames_fini(&a->creations);
}

static struct creation *find(const struct kauto_create *a, struct slice name)
{
    uint8_t memory[KTOPIC_NAME_MAX];
    if (!a->creations.n || name.n > sizeof(memory)) {
        return NULL;
    }
    return (struct creation *)knames_get(&a->creations, ktopic_name_fold(name, memory));
}

// As in Kafka, a key of this broker's own file comes before the cluster's value (KIP-1211).
static const struct ksettings *source_of(const struct kadmin *admin, const char *key)
{
    return ksettings_is_given(admin->set, key) ? admin->meta->config.file : admin->set;
}

static struct ktopic_shape shape_of(const struct kadmin *admin, struct slice name)
{
    struct ktopic_shape s = {source_of(admin, "num.partitions")->partitions,
                             source_of(admin, "default.replication.factor")->replication_factor};
    s = kinternal_topic_is(admin, name) ? kinternal_topic_shape(admin, name) : s;
    s.partitions = s.partitions < KLIMIT_TOPIC_PARTITIONS ? s.partitions : KLIMIT_TOPIC_PARTITIONS;
    return s;
}

// How many replicas of a new topic a broker gets on average.
static int64_t share_of(const struct kadmin *admin, struct ktopic_shape s)
{
    int64_t brokers = kplacement_count(admin).members;
    return (s.partitions * s.replicas + brokers - 1) / brokers;
}

// Logs the reason if the topic cannot be created at present. The client retries.
static bool is_possible(const struct kadmin *admin, struct slice name, struct ktopic_shape s)
{
    int64_t brokers = kplacement_count(admin).members, files = admin->loop->files.max;
    if (admin->auto_create.is_held && !kinternal_topic_is(admin, name)) {
        log_some(&admin->env->log, LOG_WARN, LOG_MANY, 0,
                 "topic %.*s is not created yet, because a restore from the bucket may need its "
                 "name",
                 SLICE_ARG(name));
        return false;
    }
    if (brokers < s.replicas) {
        log_some(&admin->env->log, LOG_WARN, LOG_MANY, 0,
                 "cannot create topic %.*s: its replication factor is %lld, and the cluster has "
                 "fewer brokers",
                 SLICE_ARG(name), (long long)s.replicas);
        return false;
    }
    int64_t share = share_of(admin, s);
    int64_t most = kinternal_topic_is(admin, name)
                       ? kopen_files_logs_max(files)
                       : kopen_files_partitions_max(files, admin->loop->files.connections);
    if (admin->meta->topics.replicas_here + admin->auto_create.replicas_here + share > most) {
        log_some(&admin->env->log, LOG_WARN, LOG_MANY, 0,
                 "cannot create topic %.*s: " KOPEN_FILES_TEXT, SLICE_ARG(name), (long long)files,
                 (long long)most);
        return false;
    }
    return true;
}

// A topic such as __consumer.offsets must not keep the coordinators from working.
static bool collides(const struct kadmin *admin, struct slice name)
{
    return !kinternal_topic_is(admin, name) && ktopics_get_colliding(&admin->meta->topics, name);
}

// The controller's own default counts for a key that this broker's file lacks (KIP-1211).
static int64_t if_given(const struct kadmin *admin, struct slice name, const char *key, int64_t n)
{
    return kinternal_topic_is(admin, name) || ksettings_is_given(admin->set, key) ? n : -1;
}

static bool obeys_policy(const struct kadmin *admin, struct slice name, struct ktopic_shape s,
                         struct kconfig own, bool logs)
{
    if (krules_of(admin->meta)->forwards_admin) {
        s.partitions = if_given(admin, name, "num.partitions", s.partitions);
        s.replicas = if_given(admin, name, "default.replication.factor", s.replicas);
    }
    struct buf why = {0};
    bool obeys = kpolicy_allows_topic(admin->meta, name, s.partitions, s.replicas, own, &why);
    if (!obeys && logs) {
        log_some(&admin->env->log, LOG_WARN, LOG_MANY, 0, "cannot create topic %.*s: %.*s",
                 SLICE_ARG(name), SLICE_ARG(buf_slice(&why)));
    }
    buf_fini(&why);
    return obeys;
}

int16_t kauto_create_error(const struct kadmin *admin, struct slice name)
{
    if (collides(admin, name)) {
        return KERR_INVALID_TOPIC;
    }
    return obeys_policy(admin, name, shape_of(admin, name), (struct kconfig){0}, false)
               ? KERR_LEADER_NOT_AVAILABLE
               : KERR_UNKNOWN_TOPIC_OR_PARTITION;
}

static void report(const struct creation *c, bool is_sure)
{
    struct slice who = c->principal.p ? c->principal : SLICE_LIT("a broker");
    kevent_report(c->admin->loop,
                  (struct kevent){.kind = KEVENT_topic_created,
                                  .principal = c->principal,
                                  .address = c->address,
                                  .object_type = SLICE_LIT("topic"),
                                  .object = c->topic},
                  "%s%.*s creates topic %.*s by using it", is_sure ? "" : KEVENT_TIMED_OUT,
                  SLICE_ARG(who), SLICE_ARG(c->topic));
}

static void end_creation(struct creation *c, int16_t error, struct slice text)
{
    struct kadmin *admin = c->admin;
    kadmin_recheck(admin);
    c->is_created = !error;
    if (!error || (error == KERR_REQUEST_TIMED_OUT && c->principal.p)) {
        report(c, !error);
    }
    if (error && error != KERR_TOPIC_ALREADY_EXISTS && !kloop_is_stopping(admin->loop)) {
        log_some(&admin->env->log, LOG_WARN, LOG_MANY, 0, "cannot create topic %.*s: %.*s",
                 SLICE_ARG(c->topic), SLICE_ARG(text.n ? text : slice_str(kerr_name(error))));
    }
    if (error) {
        forget(&admin->auto_create, c);
    }
}

static void on_result(void *owner, const struct kcluster_update *n)
{
    end_creation(owner, n->error, n->text);
}

// ---- under Kafka's controllers. Kafka: DefaultAutoTopicCreationManager

// A request takes a controller some ten milliseconds, however many topics it has. So the topics of
// one sender join the latest request until that is sent.
struct kcreation_batch {
    struct kadmin *admin;
    struct kforward forward;
    struct arena mem;
    struct create_topics_request request;
    int64_t partitions;
};

static void on_forwarded(void *owner)
{
    struct kcreation_batch *b = owner;
    struct kauto_create *a = &b->admin->auto_create;
    const struct create_topics_response *all = b->forward.response;
    for (int32_t i = 0; i < b->request.topics_n; i++) {
        struct slice name = b->request.topics[i].name;
        struct create_topics_response_topic result = {.error_code = all ? KERR_UNKNOWN_SERVER_ERROR
                                                                        : b->forward.error,
                                                      .error_message = slice_str(b->forward.why)};
        for (int32_t k = 0; all && k < all->topics_n; k++) {
            result = slice_eq(all->topics[k].name, name) ? all->topics[k] : result;
        }
        end_creation(find(a, name), result.error_code, result.error_message);
    }
    a->batch = a->batch == b ? NULL : a->batch;
    arena_fini(&b->mem);
    mem_free(b);
}

static struct kcreation_batch *batch_new(struct kadmin *admin, struct ksender by)
{
    struct kcreation_batch *b = mem_zalloc(sizeof(*b));
    b->admin = admin;
    b->request.topics = kmsg_make(&b->mem, &kmsg_create_topics_request_topic, BATCH_TOPICS);
    b->request.timeout_ms = FORWARD_MS;
    b->forward = (struct kforward){.key = KAPI_create_topics,
                                   .version = CREATE_VERSION,
                                   .request = &b->request,
                                   .sender = {arena_copy(&b->mem, by.user),
                                              arena_copy(&b->mem, by.client_id), by.address, NULL},
                                   .timeout_ms = FORWARD_MS,
                                   .mem = &b->mem,
                                   .done = on_forwarded,
                                   .owner = b};
    return b;
}

static bool may_join(const struct kcreation_batch *b, const struct ksender *by, int64_t partitions)
{
    const struct ksender *of = &b->forward.sender;
    return !b->forward.slot && b->request.topics_n < BATCH_TOPICS &&
           b->partitions + partitions <= BATCH_PARTITIONS && !of->user.p == !by->user.p &&
           slice_eq(of->user, by->user) && slice_eq(of->client_id, by->client_id) &&
           of->address.family == by->address.family &&
           memcmp(of->address.ip, by->address.ip, sizeof(of->address.ip)) == 0;
}

static void forward(struct kadmin *admin, const struct kcluster_topic *t, struct ktopic_shape s,
                    struct ksender by)
{
    struct kauto_create *a = &admin->auto_create;
    bool joins = a->batch && may_join(a->batch, &by, s.partitions);
    struct kcreation_batch *b = a->batch = joins ? a->batch : batch_new(admin, by);
    struct create_topics_request_topic *to = &b->request.topics[b->request.topics_n++];
    b->partitions += s.partitions;
    to->name = arena_copy(&b->mem, t->name);
    to->num_partitions = (int32_t)if_given(admin, t->name, "num.partitions", s.partitions);
    to->replication_factor =
        (int16_t)if_given(admin, t->name, "default.replication.factor", s.replicas);
    to->configs = kmsg_make(&b->mem, &kmsg_create_topics_request_config, t->settings_n);
    for (int32_t i = 0; i < t->settings_n; i++) {
        to->configs[to->configs_n++] = (struct create_topics_request_config){
            arena_copy(&b->mem, t->settings[i].key), arena_copy(&b->mem, t->settings[i].value)};
    }
    if (!joins && !kforward_begin(admin, &b->forward)) {
        on_forwarded(b);
    }
}

// ---- creation

static struct creation *creation_new(struct kadmin *admin, struct slice name, struct ksender by)
{
    size_t room = by.user.p ? sizeof("User:") + by.user.n + strlen(by.ip) : 0;
    struct creation *c = mem_zalloc(sizeof(*c) + 2 * name.n + room);
    c->admin = admin;
    c->name.name = ktopic_name_fold(name, c->text);
    c->topic = slice_of(memcpy(c->text + name.n, name.p, name.n), name.n);
    if (by.user.p) {
        char *text = (char *)c->text + 2 * name.n;
        snprintf(text, room, "%sUser:%.*s", by.ip, SLICE_ARG(by.user));
        c->address = slice_of(text, strlen(by.ip));
        c->principal = slice_str(text + c->address.n);
    }
    return c;
}

static bool create(struct kadmin *admin, struct slice name, const struct kcluster_setting *settings,
                   int32_t settings_n, struct ksender by)
{
    struct kauto_create *a = &admin->auto_create;
    struct ktopic_shape s = shape_of(admin, name);
    if (a->creations.n == KLIMIT_AUTO_CREATIONS || find(a, name) || collides(admin, name) ||
        !obeys_policy(admin, name, s, (struct kconfig){settings, settings_n}, true) ||
        !is_possible(admin, name, s)) {
        return false; // the client retries
    }
    struct kcluster_change *change = kchange_message(admin, KCLUSTER_CREATE, name);
    if (kinternal_topic_is(admin, name)) {
        kinternal_topic_configure(admin, change);
    } else if (settings_n) {
        size_t size = (size_t)settings_n * sizeof(*settings);
        change->topic.settings = memcpy(arena_alloc(&change->mem, size), settings, size);
        change->topic.settings_n = settings_n;
    }
    struct creation *c = creation_new(admin, name, by);
    knames_put(&a->creations, &c->name);
    if (krules_of(admin->meta)->forwards_admin) {
        a->replicas_here += c->replicas_here = (int32_t)share_of(admin, s);
        forward(admin, &change->topic, s, by);
        kcluster_change_free(&change);
        return true;
    }
    int32_t n = (int32_t)s.partitions;
    a->replicas_here += c->replicas_here = kbrokers_count_own(
        admin->meta, kplacement_assign(admin, change, n, (int32_t)s.replicas), n);
    kchange_await(admin, &c->change, change, on_result, c);
    kchange_send(admin, change);
    return true;
}

bool kauto_create_topic(struct kadmin *admin, struct slice name)
{
    return create(admin, name, NULL, 0, (struct ksender){0});
}

bool kauto_create_topic_for(struct kadmin *admin, struct slice name, struct ksender client)
{
    return create(admin, name, NULL, 0, client);
}

bool kauto_create_topic_with(struct kadmin *admin, struct slice name,
                             const struct kcluster_setting *settings, int32_t settings_n)
{
    return create(admin, name, settings, settings_n, (struct ksender){0});
}

// ---- requests that wait

void kauto_create_on_delete(struct kadmin *admin)
{
    admin->auto_create.deleted_until = mono_add_ms(admin->env->now, DELETED_MS);
}

struct wait {
    struct kdelayed delayed;
    struct kadmin *admin;
    const struct metadata_request *request;
    void (*done)(void *owner);
    void *owner;
};

static bool are_created(void *owner)
{
    const struct wait *w = owner;
    for (int32_t i = 0; i < w->request->topics_n; i++) {
        if (find(&w->admin->auto_create, w->request->topics[i].name)) {
            return false;
        }
    }
    return true;
}

static void end_wait(void *owner)
{
    const struct wait *w = owner;
    struct kauto_create *a = &w->admin->auto_create;
    for (int32_t i = 0; i < w->request->topics_n; i++) {
        struct creation *c = find(a, w->request->topics[i].name);
        a->is_slow |= c != NULL;
        if (c && c->is_created) { // it was created, and somebody has deleted it at once
            forget(a, c);
        }
    }
    w->done(w->owner);
}

bool kauto_create_wait(struct kadmin *admin, const struct metadata_request *q, bool is_first,
                       struct arena *mem, void (*done)(void *owner), void *owner)
{
    bool checks_deletion = is_first && admin->env->now.ns < admin->auto_create.deleted_until.ns;
    if (admin->auto_create.is_slow || checks_deletion) {
        return false;
    }
    struct wait *w = arena_alloc(mem, sizeof(*w));
    *w = (struct wait){
        {.is_complete = are_created, .done = end_wait, .owner = w}, admin, q, done, owner};
    return kdelayed_begin(&admin->waits, &w->delayed, WAIT_MS);
}

void kauto_create_check(struct kadmin *admin)
{
    struct kauto_create *a = &admin->auto_create;
    size_t i = 0;
    for (struct creation *c; (c = (struct creation *)knames_next(&a->creations, &i));) {
        const struct ktopic *t = ktopics_get(&admin->meta->topics, c->topic);
        if (t) { // ktopics counts these replicas from now on
            a->replicas_here -= c->replicas_here;
            c->replicas_here = 0;
        }
        if (c->is_created && t && kleaders_are_ready(admin->meta, t, t->image->partitions_n)) {
            a->is_slow = false;
            forget(a, c);
            i--; // a later entry may have moved into its slot
        }
    }
}
