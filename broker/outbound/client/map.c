// SPDX-License-Identifier: Apache-2.0
//
// The map learns from every Metadata response that passes, and forgets what a call finds to be
// wrong. It only routes: each node authorizes the requests that it gets, so users can share it.
#include <stdlib.h>

#include "base/mem.h"
#include "broker/outbound/client/parts.h"

enum {
    NODES_MAX = 4096,
    HOST_MAX = 255,
    ENTRIES_MAX = 200000 // of one table; a fuller one is emptied
};

// A topic with the leaders of its partitions, or a key with its coordinator. -1: unknown.
struct entry {
    struct kname name;
    int32_t n;
    int32_t nodes[];
};

static void clear(struct knames *t)
{
    uint64_t seed = t->seed;
    size_t i = 0;
    for (struct kname *e; (e = knames_next(t, &i));) {
        mem_free(e);
    }
    knames_fini(t);
    knames_init(t, seed);
}

static void del(struct knames *t, struct slice name)
{
    struct kname *e = knames_get(t, name);
    if (e) {
        knames_del(t, e);
        mem_free(e);
    }
}

static struct entry *put(struct knames *t, struct slice name, int32_t n)
{
    del(t, name);
    size_t bytes = (size_t)n * sizeof(int32_t);
    struct entry *e = mem_alloc(sizeof(*e) + bytes + name.n);
    e->n = n;
    memset(e->nodes, 0xff, bytes);
    e->name.name = slice_of(memcpy(e->nodes + n, name.p, name.n), name.n);
    knames_put(t, &e->name);
    return e;
}

// The cell that holds the node of a leader or coordinator. NULL: there is none.
static int32_t *cell_of(const struct kmap *m, struct kto to)
{
    bool is_leader = to.kind == KTO_LEADER;
    const struct knames *t = is_leader ? &m->topics : &m->coordinators[to.number];
    struct entry *e = (struct entry *)knames_get(t, to.name);
    int32_t i = is_leader ? to.number : 0;
    return e && i >= 0 && i < e->n ? &e->nodes[i] : NULL;
}

// ---- nodes

// The index of the first node whose id is not smaller.
static size_t place_of(const struct kmap *m, int32_t id)
{
    size_t lo = 0, hi = m->nodes_n;
    while (lo < hi) {
        size_t mid = lo + (hi - lo) / 2;
        if (m->nodes[mid].id < id) {
            lo = mid + 1;
        } else {
            hi = mid;
        }
    }
    return lo;
}

// A station lasts while its `node` is set. Behind a proxy, several nodes may have the same one.
static void mark_stations(struct kmap *m, bool is_listed)
{
    for (size_t i = 0; i < m->nodes_n; i++) {
        m->nodes[i].station->node = is_listed ? m->nodes[i].id : -1;
    }
}

static bool put_node(struct kclient *c, int32_t id, struct slice host, int32_t port)
{
    struct kmap *m = &c->map;
    size_t i = place_of(m, id);
    bool is_new = i == m->nodes_n || m->nodes[i].id != id;
    if (id < 0 || !host.n || host.n > HOST_MAX || port <= 0 || port > UINT16_MAX ||
        (is_new && m->nodes_n == NODES_MAX)) {
        return false;
    }
    if (is_new) {
        mem_grow((void **)&m->nodes, &m->nodes_cap, m->nodes_n + 1, sizeof(*m->nodes));
        memmove(m->nodes + i + 1, m->nodes + i, (m->nodes_n++ - i) * sizeof(*m->nodes));
    }
    m->nodes[i] = (struct kmap_node){id, klinks_station(c, host, (uint16_t)port)};
    return true;
}

bool kmap_is_unreachable(const struct kclient *c)
{
    for (size_t i = 0; i < c->map.nodes_n; i++) {
        if (c->map.nodes[i].station->was_reached || !c->map.nodes[i].station->failure) {
            return false;
        }
    }
    return c->map.has_all_nodes && c->map.nodes_n > 0;
}

// ---- learning

static void learn_topic(struct kmap *m, const struct metadata_response_topic *t)
{
    if (t->error_code) {
        del(&m->topics, t->name);
        return;
    }
    struct entry *e = put(&m->topics, t->name, t->partitions_n);
    for (int32_t i = 0; i < t->partitions_n; i++) {
        int32_t index = t->partitions[i].partition_index;
        if (index >= 0 && index < e->n) {
            e->nodes[index] = t->partitions[i].leader_id;
        }
    }
}

void kmap_learn(struct kclient *c, const struct metadata_response *r)
{
    struct kmap *m = &c->map;
    kidentity_learn(c, r->cluster_id);
    if (r->brokers_n > 0) { // a broker that is starting may know none
        mark_stations(m, false);
        m->nodes_n = 0;
        for (int32_t i = 0; i < r->brokers_n && i < NODES_MAX; i++) {
            put_node(c, r->brokers[i].node_id, r->brokers[i].host, r->brokers[i].port);
        }
        mark_stations(m, true);
        m->controller = r->controller_id;
        m->is_doubted = false;
        m->has_all_nodes = true;
    }
    if (m->topics.n > ENTRIES_MAX) {
        clear(&m->topics);
    }
    for (int32_t i = 0; i < r->topics_n; i++) {
        if (r->topics[i].name.n) {
            learn_topic(m, &r->topics[i]);
        }
    }
}

bool kmap_learn_coordinator(struct kclient *c, struct kto to, int32_t id, struct slice host,
                            int32_t port)
{
    struct knames *t = &c->map.coordinators[to.number];
    mark_stations(&c->map, false);
    bool ok = put_node(c, id, host, port);
    mark_stations(&c->map, true);
    if (t->n > ENTRIES_MAX) {
        clear(t);
    }
    put(t, to.name, 1)->nodes[0] = ok ? id : -1;
    return ok;
}

// ---- use

const struct kmap_node *kmap_find(const struct kclient *c, struct kto to)
{
    const struct kmap *m = &c->map;
    int32_t id = to.kind == KTO_NODE ? to.number : m->controller;
    if (to.kind == KTO_LEADER || to.kind == KTO_COORDINATOR) {
        const int32_t *cell = cell_of(m, to);
        id = cell ? *cell : -1;
    }
    size_t i = place_of(m, id);
    return i < m->nodes_n && m->nodes[i].id == id ? &m->nodes[i] : NULL;
}

void kmap_forget(struct kclient *c, struct kto to)
{
    int32_t *cell =
        to.kind == KTO_LEADER || to.kind == KTO_COORDINATOR ? cell_of(&c->map, to) : NULL;
    if (cell) {
        *cell = -1;
    } else if (to.kind == KTO_CONTROLLER) {
        c->map.controller = -1;
    } else if (to.kind == KTO_NODE) {
        c->map.is_doubted = true;
    }
}

struct kmap_miss kmap_miss_of(const struct kclient *c, struct kto to, int16_t topic_code)
{
    if (topic_code) {
        return (struct kmap_miss){topic_code, KMISS_TOPIC};
    }
    bool is_unknown = knames_get(&c->map.topics, to.name) && !cell_of(&c->map, to);
    return (struct kmap_miss){
        is_unknown ? KERR_UNKNOWN_TOPIC_OR_PARTITION : KERR_LEADER_NOT_AVAILABLE, KMISS_PARTITION};
}

const char *kmap_miss_text(struct kmap_miss m, struct kto to, struct arena *mem)
{
    const char *topic = arena_fmt(mem, "the topic %.*s", KCLIENT_SHOWN(to.name));
    bool is_unknown = m.code == KERR_UNKNOWN_TOPIC_OR_PARTITION;
    if (m.of == KMISS_LEADER) {
        return arena_fmt(mem, "the leader of partition %d of %s is not available (%s)", to.number,
                         topic, kerr_name(m.code));
    }
    if (m.of == KMISS_PARTITION) {
        return is_unknown ? arena_fmt(mem, "%s has no partition %d", topic, to.number)
                          : arena_fmt(mem, "partition %d of %s has no leader", to.number, topic);
    }
    if (m.code == KERR_TOPIC_AUTHORIZATION_FAILED) {
        return arena_fmt(mem, "no ACL allows this user to describe %s", topic);
    }
    return is_unknown ? arena_fmt(mem, "%s does not exist", topic)
                      : arena_fmt(mem, "%s: %s", topic, kerr_name(m.code));
}

// ---- life

void kmap_init(struct kclient *c)
{
    c->map.controller = -1;
    knames_init(&c->map.topics, c->loop->env->seed);
    for (size_t i = 0; i <= KTO_SHARE; i++) {
        knames_init(&c->map.coordinators[i], c->loop->env->seed);
    }
}

void kmap_fini(struct kclient *c)
{
    clear(&c->map.topics);
    knames_fini(&c->map.topics);
    for (size_t i = 0; i <= KTO_SHARE; i++) {
        clear(&c->map.coordinators[i]);
        knames_fini(&c->map.coordinators[i]);
    }
    mem_free(c->map.nodes);
}
