// SPDX-License-Identifier: Apache-2.0
//
// `kbench group`: the members of one group with the consumer protocol, each on its own connection.
// The last few join one at a time, and each such join counts as a request. It ends when the group
// has settled: all members have the same epoch, and own all partitions in even shares.
#include <unistd.h>

#include "commands.h"
#include "fatal.h"
#include "report.h"
#include "rounds.h"

enum { VERSION = 1, JOINS_MAX = 10, TOPICS_MAX = 100, LEAVE_EPOCH = -1 };
enum { REBALANCE_TIMEOUT_MS = 300000 };

struct member {
    struct slice id;
    int32_t epoch;
    bool acknowledges; // its next heartbeat lists what it owns
    struct arena mem;  // of `owned`
    struct consumer_group_heartbeat_request_topic_partition *owned;
    int32_t owned_n, partitions_n;
};

struct group {
    struct rounds rounds; // first
    const struct options *o;
    struct arena mem;
    struct slice id, topics[TOPICS_MAX];
    struct kmsg_uuid topic_ids[TOPICS_MAX]; // in the order in which they were first assigned
    int32_t topics_n, topic_ids_n;
    bool *is_owned; // by the index in topic_ids, and the partition
    struct member *members;
};

static bool *partitions_of(struct group *g, const struct kmsg_uuid *topic_id)
{
    int32_t i = 0;
    while (i < g->topic_ids_n && memcmp(&g->topic_ids[i], topic_id, sizeof(*topic_id)) != 0) {
        i++;
    }
    if (i == g->topics_n) {
        fatal("an assignment has a topic that is not subscribed");
    }
    g->topic_ids[i] = *topic_id;
    g->topic_ids_n += i == g->topic_ids_n;
    return &g->is_owned[(ptrdiff_t)i * g->o->partitions];
}

static void set_owned(struct group *g, struct member *m, bool to)
{
    for (int32_t i = 0; i < m->owned_n; i++) {
        bool *is_owned = partitions_of(g, &m->owned[i].topic_id);
        for (int32_t k = 0; k < m->owned[i].partitions_n; k++) {
            int32_t p = m->owned[i].partitions[k];
            if (p < 0 || p >= g->o->partitions || is_owned[p] == to) {
                fatal("partition %d does not exist, or has two owners", p);
            }
            is_owned[p] = to;
            m->partitions_n += to ? 1 : -1;
        }
    }
}

static void take(struct group *g, struct member *m,
                 const struct consumer_group_heartbeat_response_assignment *a)
{
    set_owned(g, m, false);
    arena_reset(&m->mem);
    m->owned_n = a->topic_partitions_n;
    m->owned = arena_zalloc(&m->mem, ((size_t)m->owned_n + 1) * sizeof(*m->owned));
    for (int32_t i = 0; i < m->owned_n; i++) {
        const struct consumer_group_heartbeat_response_topic_partition *t = &a->topic_partitions[i];
        struct slice numbers = slice_of(t->partitions, (size_t)t->partitions_n * sizeof(int32_t));
        m->owned[i].topic_id = t->topic_id;
        m->owned[i].partitions = memcpy(arena_alloc(&m->mem, numbers.n), numbers.p, numbers.n);
        m->owned[i].partitions_n = t->partitions_n;
    }
    set_owned(g, m, true);
    m->acknowledges = true;
}

static void send_heartbeat(struct rounds *r, int i)
{
    static struct consumer_group_heartbeat_request_topic_partition none;
    struct group *g = (struct group *)r;
    struct member *m = &g->members[i];
    struct consumer_group_heartbeat_request q = {.group_id = g->id,
                                                 .member_id = m->id,
                                                 .member_epoch = m->epoch,
                                                 .rebalance_timeout_ms = -1};
    if (m->epoch == 0) {
        q.rebalance_timeout_ms = REBALANCE_TIMEOUT_MS;
        q.subscribed_topic_names = g->topics;
        q.subscribed_topic_names_n = g->topics_n;
        q.topic_partitions = &none;
    } else if (m->acknowledges) {
        q.topic_partitions = m->owned;
        q.topic_partitions_n = m->owned_n;
    }
    rounds_send(r, i, &q);
    m->acknowledges = false;
}

static void receive(struct rounds *r, int i)
{
    struct group *g = (struct group *)r;
    struct member *m = &g->members[i];
    struct consumer_group_heartbeat_response a;
    rounds_await(r, i, &a);
    if (!rounds_is_accepted(r, a.error_code, "ConsumerGroupHeartbeat")) {
        m->acknowledges = true;
        return;
    }
    m->epoch = a.member_epoch;
    if (a.assignment && m->epoch > 0) {
        take(g, m, a.assignment);
        send_heartbeat(r, i);
    }
}

static bool has_settled(struct rounds *r)
{
    const struct group *g = (struct group *)r;
    int all = g->topics_n * g->o->partitions, least = all / r->n;
    for (const struct member *m = g->members; m < g->members + r->n; m++) {
        if (m->epoch != g->members->epoch || m->partitions_n < least ||
            m->partitions_n > least + 1) {
            return false;
        }
        all -= m->partitions_n;
    }
    return all == 0;
}

static void init(struct group *g, const struct options *o)
{
    *g = (struct group){
        .rounds = {KAPI_consumer_group_heartbeat, VERSION, send_heartbeat, receive, has_settled},
        .o = o};
    g->id = slice_str(arena_fmt(&g->mem, "kbench-%d", (int)getpid()));
    for (const char *at = o->topic; *at; at += *at == ',') {
        if (g->topics_n == TOPICS_MAX) {
            fatal("--topic may name %d topics", TOPICS_MAX);
        }
        g->topics[g->topics_n++] = slice_of(at, strcspn(at, ","));
        at += strcspn(at, ",");
    }
    if (o->connections < 2 || o->connections > g->topics_n * o->partitions) {
        fatal("a group needs two members, and a partition for each member");
    }
    g->is_owned = arena_zalloc(&g->mem, (size_t)g->topics_n * (size_t)o->partitions);
    g->members = arena_zalloc(&g->mem, (size_t)o->connections * sizeof(*g->members));
    for (int i = 0; i < o->connections; i++) {
        g->members[i].id = slice_str(arena_fmt(&g->mem, "member-%015d", i));
    }
    rounds_init(&g->rounds, o);
}

void group_run(const struct options *o)
{
    static struct report report;
    static struct group g;
    struct rounds *r = &g.rounds;
    init(&g, o);
    rounds_grow_to(r, o->connections > JOINS_MAX ? o->connections - JOINS_MAX : 1);
    report_begin(&report, o);
    for (; r->n < o->connections; report.requests++) {
        rounds_grow_to(r, r->n + 1);
    }
    report_end(&report, o);
    for (int i = 0; i < r->n; i++) {
        g.members[i].epoch = LEAVE_EPOCH;
    }
    rounds_run(r, 0);
    for (int i = 0; i < r->n; i++) {
        arena_fini(&g.members[i].mem);
    }
    rounds_fini(r);
    arena_fini(&g.mem);
}
