// SPDX-License-Identifier: Apache-2.0
#include "broker/server/by_use.h"

#include "base/mem.h"
#include "broker/server/partitions.h"
#include "broker/server/server.h"

enum {
    COMING_MAX = 1000, // names that clients may have in the making at a time
    WAIT_MS = 1000,    // for the answer; a new topic takes some milliseconds
    GONE_MS = 5000     // after a deletion, for clients that look for its result
};

struct kcoming {
    struct kname name; // first
    uint64_t ask;      // 0: the cluster has the topic; its logs are being opened
    int32_t partitions;
    uint8_t text[];
};

void kby_use_init(struct kby_use *u, uint64_t seed)
{
    knames_init(&u->coming, seed);
    TAILQ_INIT(&u->waiting);
}

static void forget(struct kby_use *u, struct kcoming *c)
{
    knames_del(&u->coming, &c->name);
    mem_free(c);
}

void kby_use_fini(struct kby_use *u)
{
    must(TAILQ_EMPTY(&u->waiting));
    size_t i = 0;
    for (struct kname *x; (x = knames_next(&u->coming, &i)); i = 0) { // a deletion moves others
        forget(u, (struct kcoming *)x);
    }
    knames_fini(&u->coming);
}

static struct kcoming *find(const struct kby_use *u, struct slice name)
{
    return (struct kcoming *)knames_get(&u->coming, name);
}

static void set_all(struct kcluster_ask *ask, const struct kcluster_setting *of, int32_t n)
{
    struct kcluster_setting *s = arena_alloc(&ask->mem, (size_t)n * sizeof(*s));
    memcpy(s, of, (size_t)n * sizeof(*s));
    ask->topic.settings = s;
    ask->topic.settings_n = n;
}

static struct slice number(struct kcluster_ask *ask, int64_t n)
{
    return slice_str(arena_fmt(&ask->mem, "%lld", (long long)n));
}

// How many replicas a topic of coordinators gets. A single broker must work with the defaults, so
// without the key it may get fewer, but not fewer than other topics.
static int64_t internal_replicas(const struct kbroker *b, const char *key, int64_t wanted)
{
    int64_t least = b->set->replication_factor < wanted ? b->set->replication_factor : wanted;
    int64_t possible = kadmin_replicas(b, wanted);
    return ksettings_is_given(b->set, key) ? wanted : possible < least ? least : possible;
}

static int64_t replicas_of(const struct kbroker *b, struct slice name)
{
    const struct ksettings *set = b->set;
    if (slice_eq(name, SLICE_LIT(KGROUPS_TOPIC))) {
        return internal_replicas(b, "offsets.topic.replication.factor", set->offsets_replicas);
    }
    if (slice_eq(name, SLICE_LIT(KTXNS_TOPIC))) {
        return internal_replicas(b, "transaction.state.log.replication.factor", set->txn_replicas);
    }
    return set->replication_factor;
}

// The topics of coordinators are made as Kafka makes them, whoever names them first.
static int32_t fill(const struct kbroker *b, struct kcluster_ask *ask)
{
    const struct ksettings *set = b->set;
    int64_t n = set->partitions;
    if (slice_eq(ask->topic.name, SLICE_LIT(KGROUPS_TOPIC))) {
        set_all(ask,
                (struct kcluster_setting[]){
                    {SLICE_LIT("cleanup.policy"), SLICE_LIT("compact")},
                    {SLICE_LIT("compression.type"), SLICE_LIT("producer")},
                    {SLICE_LIT("segment.bytes"), number(ask, set->offsets_segment_bytes)}},
                3);
        n = set->offsets_partitions;
    } else if (slice_eq(ask->topic.name, SLICE_LIT(KTXNS_TOPIC))) {
        set_all(ask,
                (struct kcluster_setting[]){
                    {SLICE_LIT("cleanup.policy"), SLICE_LIT("compact")},
                    {SLICE_LIT("compression.type"), SLICE_LIT("uncompressed")},
                    {SLICE_LIT("min.insync.replicas"), number(ask, set->txn_min_insync)},
                    {SLICE_LIT("segment.bytes"), number(ask, set->txn_segment_bytes)},
                    {SLICE_LIT("unclean.leader.election.enable"), SLICE_LIT("false")}},
                5);
        n = set->txn_partitions;
    }
    n = n < KTOPIC_PARTITIONS_MAX ? n : KTOPIC_PARTITIONS_MAX;
    kadmin_assign(b, ask, (int32_t)n, (int32_t)replicas_of(b, ask->topic.name));
    return (int32_t)n;
}

bool kby_use_create(struct kbroker *b, struct slice name)
{
    if (find(&b->by_use, name) || b->by_use.coming.n == COMING_MAX) {
        return false; // the client asks again
    }
    if (kadmin_replicas(b, INT32_MAX) < replicas_of(b, name)) { // the client waits for more
        log_some(&b->env->log, LOG_WARN, LOG_MANY, 0,
                 "cannot create topic %.*s: its replication factor is %lld, and fewer brokers run",
                 SLICE_ARG(name), (long long)replicas_of(b, name));
        return false;
    }
    struct kcluster_ask *ask = kadmin_make_ask(b, KCLUSTER_CREATE, name);
    struct kcoming *c = mem_alloc(sizeof(*c) + name.n);
    c->partitions = fill(b, ask);
    memcpy(c->text, name.p, name.n);
    c->name.name = slice_of(c->text, name.n);
    c->ask = ask->id;
    knames_put(&b->by_use.coming, &c->name);
    b->cluster.ask(b->cluster.ctx, ask);
    return true;
}

void kby_use_on_answer(struct kbroker *b, const struct kcluster_news *n)
{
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
                 SLICE_ARG(c->name.name), SLICE_ARG(n->text));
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
    ktimers_set(&b->timers, &r->timer, mono_add_ms(b->env->now, WAIT_MS));
    return true;
}

static void answer(struct kbroker *b, struct krequest *r)
{
    TAILQ_REMOVE(&b->by_use.waiting, r, waits);
    ktimers_clear(&b->timers, &r->timer);
    kmetadata_answer(b, r);
}

void kby_use_check(struct kbroker *b)
{
    struct kby_use *u = &b->by_use;
    size_t i = 0;
    for (struct kcoming *c; (c = (struct kcoming *)knames_next(&u->coming, &i));) {
        const struct ktopic *t = ktopics_get(&b->topics, c->name.name);
        if (!c->ask && kpartitions_are_open(b, t, c->partitions)) {
            u->slow = false;
            forget(u, c);
            i = 0; // a deletion moves others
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
