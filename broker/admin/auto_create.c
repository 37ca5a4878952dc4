// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/auto_create.h"

#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/admin/admin.h"
#include "broker/admin/pending.h"
#include "broker/base/open_files.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/leaders.h"
#include "broker/metadata/metadata.h"

enum {
    WAIT_MS = 1000, // for the answer; a new topic takes some milliseconds
    GONE_MS = 5000  // after a deletion, for clients that look for its result
};

struct kcoming {
    struct kname name; // first
    struct kadmin *admin;
    struct kchange change; // not open: the cluster has the topic; its logs are being opened
    struct slice topic;
    int32_t partitions, replicas_here;
    uint8_t text[]; // of `name`, and then of `topic`
};

void kauto_create_init(struct kauto_create *u, uint64_t seed)
{
    knames_init(&u->coming, seed);
}

static void forget(struct kauto_create *u, struct kcoming *c)
{
    u->replicas_coming -= c->replicas_here;
    knames_del(&u->coming, &c->name);
    mem_free(c);
}

void kauto_create_fini(struct kauto_create *u)
{
    size_t i = 0;
    for (struct kname *x; (x = knames_next(&u->coming, &i));) {
        mem_free(x);
    }
    knames_fini(&u->coming);
}

static struct kcoming *find(const struct kauto_create *u, struct slice name)
{
    uint8_t memory[KTOPIC_NAME_MAX];
    if (!u->coming.n || name.n > sizeof(memory)) {
        return NULL;
    }
    return (struct kcoming *)knames_get(&u->coming, ktopic_name_fold(name, memory));
}

static struct ktopic_shape shape_of(const struct kadmin *admin, struct slice name)
{
    struct ktopic_shape s = {admin->set->partitions, admin->set->replication_factor};
    s = ktopic_name_is_internal(name) ? kinternal_topic_shape(admin, name) : s;
    s.partitions = s.partitions < KLIMIT_TOPIC_PARTITIONS ? s.partitions : KLIMIT_TOPIC_PARTITIONS;
    return s;
}

// Logs the reason if the topic cannot be created at present. The client asks again.
static bool is_possible(const struct kadmin *admin, struct slice name, struct ktopic_shape s)
{
    int64_t brokers = kplacement_replicas(admin, INT32_MAX), files = admin->loop->files.max;
    if (brokers < s.replicas) {
        log_some(&admin->env->log, LOG_WARN, LOG_MANY, 0,
                 "cannot create topic %.*s: its replication factor is %lld, and fewer brokers run",
                 SLICE_ARG(name), (long long)s.replicas);
        return false;
    }
    int64_t share = (s.partitions * s.replicas + brokers - 1) / brokers;
    int64_t most = ktopic_name_is_internal(name)
                       ? kopen_files_logs_max(files)
                       : kopen_files_partitions_max(files, admin->loop->files.connections);
    if (admin->meta->topics.replicas_here + admin->auto_create.replicas_coming + share > most) {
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
    return !ktopic_name_is_internal(name) && ktopics_get_colliding(&admin->meta->topics, name);
}

int16_t kauto_create_error(const struct kadmin *admin, struct slice name)
{
    return collides(admin, name) ? KERR_INVALID_TOPIC : KERR_LEADER_NOT_AVAILABLE;
}

static void on_result(void *owner, const struct kcluster_update *n)
{
    struct kcoming *c = owner;
    struct kadmin *admin = c->admin;
    admin->checked_version = 0;
    if (n->error && n->error != KERR_TOPIC_ALREADY_EXISTS) {
        log_some(&admin->env->log, LOG_WARN, LOG_MANY, 0, "cannot create topic %.*s: %.*s",
                 SLICE_ARG(c->topic), SLICE_ARG(n->text));
    }
    if (n->error) {
        forget(&admin->auto_create, c);
    }
}

bool kauto_create_topic(struct kadmin *admin, struct slice name)
{
    struct kauto_create *u = &admin->auto_create;
    if (u->coming.n == KLIMIT_AUTO_CREATIONS || find(u, name)) {
        return false; // the client asks again
    }
    struct ktopic_shape s = shape_of(admin, name);
    if (collides(admin, name) || !is_possible(admin, name, s)) {
        return false;
    }
    struct kcluster_change *ask = kchange_message(admin, KCLUSTER_CREATE, name);
    if (ktopic_name_is_internal(name)) {
        kinternal_topic_configure(admin, ask);
    }
    struct kcoming *c = mem_zalloc(sizeof(*c) + 2 * name.n);
    c->admin = admin;
    kchange_await(admin, &c->change, ask, on_result, c);
    c->partitions = (int32_t)s.partitions;
    c->replicas_here = kbrokers_count_own(
        admin->meta, kplacement_assign(admin, ask, c->partitions, (int32_t)s.replicas),
        c->partitions);
    c->name.name = ktopic_name_fold(name, c->text);
    c->topic = slice_of(memcpy(c->text + name.n, name.p, name.n), name.n);
    u->replicas_coming += c->replicas_here;
    knames_put(&u->coming, &c->name);
    kchange_send(admin, ask);
    return true;
}

// ---- requests that wait

static bool names_coming(const struct kadmin *admin, const struct metadata_request *q)
{
    for (int32_t i = 0; i < q->topics_n; i++) {
        if (find(&admin->auto_create, q->topics[i].name)) {
            return true;
        }
    }
    return false;
}

void kauto_create_on_delete(struct kadmin *admin)
{
    admin->auto_create.gone_until = mono_add_ms(admin->env->now, GONE_MS);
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
    return !names_coming(w->admin, w->request);
}

static void end_wait(void *owner)
{
    const struct wait *w = owner;
    struct kauto_create *u = &w->admin->auto_create;
    for (int32_t i = 0; i < w->request->topics_n; i++) {
        struct kcoming *c = find(u, w->request->topics[i].name);
        u->slow |= c != NULL;
        if (c && !c->change.is_open) { // it was created, and somebody has deleted it at once
            forget(u, c);
        }
    }
    w->done(w->owner);
}

bool kauto_create_wait(struct kadmin *admin, const struct metadata_request *q, bool made,
                       struct arena *mem, void (*done)(void *owner), void *owner)
{
    bool looks = made && admin->env->now.ns < admin->auto_create.gone_until.ns;
    if (admin->auto_create.slow || looks) {
        return false;
    }
    struct wait *w = arena_alloc(mem, sizeof(*w));
    *w = (struct wait){
        {.is_complete = are_created, .done = end_wait, .owner = w}, admin, q, done, owner};
    return kdelayed_begin(&admin->waits, &w->delayed, WAIT_MS);
}

void kauto_create_check(struct kadmin *admin)
{
    struct kauto_create *u = &admin->auto_create;
    kinternal_topics_check(admin);
    size_t i = 0;
    for (struct kcoming *c; (c = (struct kcoming *)knames_next(&u->coming, &i));) {
        const struct ktopic *t = ktopics_get(&admin->meta->topics, c->topic);
        if (t) { // the topics count them from now on
            u->replicas_coming -= c->replicas_here;
            c->replicas_here = 0;
        }
        if (!c->change.is_open && kleaders_are_ready(admin->meta, t, c->partitions)) {
            u->slow = false;
            forget(u, c);
            i--; // a later one may have moved into its slot
        }
    }
}
