// SPDX-License-Identifier: Apache-2.0
#include "broker/server/by_use.h"

#include "base/mem.h"
#include "broker/base/open_files.h"
#include "broker/server/partitions.h"
#include "broker/server/server.h"

enum {
    WAIT_MS = 1000, // for the answer; a new topic takes some milliseconds
    GONE_MS = 5000  // after a deletion, for clients that look for its result
};

struct kcoming {
    struct kname name; // first
    uint64_t ask;      // 0: the cluster has the topic; its logs are being opened
    struct slice topic;
    int32_t partitions, replicas_here;
    uint8_t text[]; // of `name`, and then of `topic`
};

void kby_use_init(struct kby_use *u, uint64_t seed)
{
    knames_init(&u->coming, seed);
    TAILQ_INIT(&u->waiting);
}

static void forget(struct kby_use *u, struct kcoming *c)
{
    u->replicas_coming -= c->replicas_here;
    knames_del(&u->coming, &c->name);
    mem_free(c);
}

void kby_use_fini(struct kby_use *u)
{
    must(TAILQ_EMPTY(&u->waiting));
    size_t i = 0;
    for (struct kname *x; (x = knames_next(&u->coming, &i));) {
        mem_free(x);
    }
    knames_fini(&u->coming);
}

static struct kcoming *find(const struct kby_use *u, struct slice name)
{
    uint8_t memory[KTOPIC_NAME_MAX];
    if (!u->coming.n || name.n > sizeof(memory)) {
        return NULL;
    }
    return (struct kcoming *)knames_get(&u->coming, ktopic_name_fold(name, memory));
}

static struct ktopic_shape shape_of(const struct kbroker *b, struct slice name)
{
    struct ktopic_shape s = {b->set->partitions, b->set->replication_factor};
    s = ktopic_name_is_internal(name) ? kinternal_topic_shape(b, name) : s;
    s.partitions = s.partitions < KLIMIT_TOPIC_PARTITIONS ? s.partitions : KLIMIT_TOPIC_PARTITIONS;
    return s;
}

// Logs the reason if the topic cannot be created at present. The client asks again.
static bool is_possible(const struct kbroker *b, struct slice name, struct ktopic_shape s)
{
    int64_t brokers = kadmin_replicas(b, INT32_MAX), files = b->loop.files.max;
    if (brokers < s.replicas) {
        log_some(&b->env->log, LOG_WARN, LOG_MANY, 0,
                 "cannot create topic %.*s: its replication factor is %lld, and fewer brokers run",
                 SLICE_ARG(name), (long long)s.replicas);
        return false;
    }
    int64_t share = (s.partitions * s.replicas + brokers - 1) / brokers;
    int64_t most = ktopic_name_is_internal(name)
                       ? kopen_files_logs_max(files)
                       : kopen_files_partitions_max(files, b->loop.files.connections);
    if (b->topics.replicas_here + b->by_use.replicas_coming + share > most) {
        log_some(&b->env->log, LOG_WARN, LOG_MANY, 0, "cannot create topic %.*s: " KOPEN_FILES_TEXT,
                 SLICE_ARG(name), (long long)files, (long long)most);
        return false;
    }
    return true;
}

// A topic such as __consumer.offsets must not keep the coordinators from working.
static bool collides(const struct kbroker *b, struct slice name)
{
    return !ktopic_name_is_internal(name) && ktopics_get_colliding(&b->topics, name);
}

int16_t kby_use_error(const struct kbroker *b, struct slice name)
{
    return collides(b, name) ? KERR_INVALID_TOPIC : KERR_LEADER_NOT_AVAILABLE;
}

bool kby_use_create(struct kbroker *b, struct slice name)
{
    struct kby_use *u = &b->by_use;
    if (u->coming.n == KLIMIT_AUTO_CREATIONS || find(u, name)) {
        return false; // the client asks again
    }
    struct ktopic_shape s = shape_of(b, name);
    if (collides(b, name) || !is_possible(b, name, s)) {
        return false;
    }
    struct kcluster_ask *ask = kadmin_make_ask(b, KCLUSTER_CREATE, name);
    if (ktopic_name_is_internal(name)) {
        kinternal_topic_configure(b, ask);
    }
    struct kcoming *c = mem_alloc(sizeof(*c) + 2 * name.n);
    c->ask = ask->id;
    c->partitions = (int32_t)s.partitions;
    c->replicas_here = kbrokers_count_own(
        b, kadmin_assign(b, ask, c->partitions, (int32_t)s.replicas), c->partitions);
    c->name.name = ktopic_name_fold(name, c->text);
    c->topic = slice_of(memcpy(c->text + name.n, name.p, name.n), name.n);
    u->replicas_coming += c->replicas_here;
    knames_put(&u->coming, &c->name);
    b->cluster.ask(b->cluster.ctx, ask);
    return true;
}

void kby_use_on_answer(struct kbroker *b, const struct kcluster_news *n)
{
    kinternal_topics_on_answer(&b->by_use.internal, n);
    size_t i = 0;
    struct kcoming *c;
    while ((c = (struct kcoming *)knames_next(&b->by_use.coming, &i)) && c->ask != n->ask) {
    }
    if (!c) {
        return;
    }
    b->topics_changed = true;
    c->ask = 0;
    if (n->error && n->error != KERR_TOPIC_ALREADY_EXISTS) {
        log_some(&b->env->log, LOG_WARN, LOG_MANY, 0, "cannot create topic %.*s: %.*s",
                 SLICE_ARG(c->topic), SLICE_ARG(n->text));
    }
    if (n->error) {
        forget(&b->by_use, c);
    }
}

// ---- requests that wait

static bool names_coming(const struct kbroker *b, const struct krequest *r)
{
    const struct metadata_request *q = r->msg;
    for (int32_t i = 0; i < q->topics_n; i++) {
        if (find(&b->by_use, q->topics[i].name)) {
            return true;
        }
    }
    return false;
}

void kby_use_on_delete(struct kbroker *b)
{
    b->by_use.gone_until = mono_add_ms(b->env->now, GONE_MS);
}

bool kby_use_wait(struct kbroker *b, struct krequest *r, bool made)
{
    bool looks = made && b->env->now.ns < b->by_use.gone_until.ns;
    if (b->by_use.slow || looks || !names_coming(b, r)) {
        return false;
    }
    TAILQ_INSERT_TAIL(&b->by_use.waiting, r, waits);
    r->timer.kind = KTIMER_BY_USE;
    r->timer.owner = r;
    kloop_after(&b->loop, &r->timer, WAIT_MS);
    return true;
}

static void answer(struct kbroker *b, struct krequest *r)
{
    TAILQ_REMOVE(&b->by_use.waiting, r, waits);
    kloop_cancel(&b->loop, &r->timer);
    kmetadata_answer(b, r);
}

void kby_use_check(struct kbroker *b)
{
    struct kby_use *u = &b->by_use;
    kinternal_topics_check(b);
    size_t i = 0;
    for (struct kcoming *c; (c = (struct kcoming *)knames_next(&u->coming, &i));) {
        const struct ktopic *t = ktopics_get(&b->topics, c->topic);
        if (t) { // the topics count them from now on
            u->replicas_coming -= c->replicas_here;
            c->replicas_here = 0;
        }
        if (!c->ask && kleaders_are_ready(b, t, c->partitions)) {
            u->slow = false;
            forget(u, c);
            i--; // a later one may have moved into its slot
        }
    }
    for (struct krequest *r = TAILQ_FIRST(&u->waiting), *next; r; r = next) {
        next = TAILQ_NEXT(r, waits);
        if (!names_coming(b, r)) {
            answer(b, r);
        }
    }
}

void kby_use_on_timer(struct kbroker *b, struct krequest *r)
{
    const struct metadata_request *q = r->msg;
    b->by_use.slow = true;
    for (int32_t i = 0; i < q->topics_n; i++) {
        struct kcoming *c = find(&b->by_use, q->topics[i].name);
        if (c && !c->ask) { // the cluster has made it, and somebody has deleted it at once
            forget(&b->by_use, c);
        }
    }
    answer(b, r);
}

void kby_use_drop(struct kbroker *b)
{
    while (!TAILQ_EMPTY(&b->by_use.waiting)) {
        answer(b, TAILQ_FIRST(&b->by_use.waiting));
    }
}
