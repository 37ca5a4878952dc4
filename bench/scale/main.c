// SPDX-License-Identifier: Apache-2.0
//
// kscale: runs a large Kafka cluster in one process, and prints what each event costs its nodes.
// docs/reference/broker/scale.md has the method.
//
// Machine 0 is the coordination service, machine N is broker N, and the last one is the operator,
// who writes znodes. The brokers above --real are stand-ins, which the operator registers.
#include <stdio.h>
#include <stdlib.h>

#include "bench/scale/machine.h"
#include "broker/cluster/zk/source_internal.h"
#include "broker/cluster/znodes/znodes.h"
#include "broker/server/parts.h"
#include "node/node.h"

enum { REPLICAS = 3, PORT = 9092, LOOK_MS = 50, PATIENCE_MS = 120 * 1000 };

struct run {
    struct world world;
    int32_t brokers, real, partitions, topic_size;
    int32_t created; // partitions so far
    int32_t dead;    // the broker that is down; 0: none
    struct config config;
    struct ksettings settings[MACHINES_MAX];
    struct reeve *zk; // the operator's
    struct arena mem;
    int64_t began_ns;
};

static void require(bool is_so, const char *trouble)
{
    if (!is_so) {
        fprintf(stderr, "kscale: %s\n", trouble);
        exit(1);
    }
}

// ---- nodes

static void start_service(struct run *r)
{
    struct machine *m = r->world.machines;
    struct buf why = {0};
    struct slice text =
        SLICE_LIT("clientPort=2181\ndataDir=/"
                  "data\ntickTime=2000\nadmin.enableServer=false\npreAllocSize=1024\n");
    config_init(&r->config);
    must(!config_parse(&r->config, "zoo.cfg", text, &why, &why));
    must(!config_finish(&r->config, &why, &why));
    buf_fini(&why);
    machine_boot(m);
    machine_enter(m);
    require(!node_new(&m->env, &r->config, &m->server), "the server does not start");
}

// Stand-ins do not fetch, and must stay in their ISRs all the same.
static void start_broker(struct run *r, int32_t id)
{
    struct machine *m = &r->world.machines[id];
    struct ksettings *set = &r->settings[id];
    struct buf text = {0}, why = {0};
    machine_boot(m);
    machine_enter(m);
    buf_fmt(&text,
            "broker.id=%d\nlisteners=PLAINTEXT://:%d\nzookeeper.connect=m0:2181\n"
            "log.dirs=/data\nmin.insync.replicas=2\n%s",
            id, PORT, r->real < r->brokers ? "replica.lag.time.max.ms=600000\n" : "");
    ksettings_init(set);
    must(!ksettings_parse(set, "server.properties", buf_slice(&text), &why));
    must(!ksettings_finish(set, &why, &why));
    m->broker = (struct kprogram){.env = &m->env,
                                  .set = set,
                                  .mode = kmode_of(set, false, true),
                                  .host_name = arena_fmt(&r->mem, "m%d", id)};
    require(!kprogram_open(&m->broker) && !kprogram_join(&m->broker), "a broker does not start");
    buf_fini(&text);
    buf_fini(&why);
}

static void on_written(void *ctx, const struct reeve_result *result)
{
    (void)ctx;
    require(!result->error, reeve_error_text(result->error));
}

static void submit(struct run *r, struct reeve_request q)
{
    must(!reeve_submit(r->zk, &q, on_written, NULL));
}

static const char *registration_of(struct run *r, int32_t id)
{
    return arena_fmt(&r->mem, "%s/%d", KZ_BROKER_IDS, id);
}

static void start_stand_in(struct run *r, int32_t id)
{
    struct buf json = {0};
    struct kcluster_endpoint at = {SLICE_LIT("PLAINTEXT"), slice_str(arena_fmt(&r->mem, "m%d", id)),
                                   PORT, SLICE_LIT("PLAINTEXT")};
    struct kcluster_broker b = {.id = id,
                                .is_reeve = true,
                                .reports = true,
                                .endpoints = &at,
                                .endpoints_n = 1,
                                .supported = kfeatures_supported};
    kznode_put_broker(&json, &b, 0);
    submit(r, reeve_request_create(registration_of(r, id), json.p, json.n, REEVE_PERSISTENT));
    buf_fini(&json);
    r->world.machines[id].is_stand_in = true;
}

// A start blocks, so the brokers that are ahead are held until the last one has started.
static void start_nodes(struct run *r)
{
    start_service(r);
    for (int32_t id = 1; id <= r->real; id++) {
        start_broker(r, id);
        r->world.machines[id].runs = false;
    }
    for (int32_t id = 1; id <= r->real; id++) {
        r->world.machines[id].runs = true;
    }
    machine_enter(NULL);
}

// ---- goals

// A stand-in that leads adds nobody to its ISR.
static bool is_healthy(const struct run *r, int32_t self, const struct kcluster_partition *p)
{
    int32_t n = REPLICAS - kcluster_ids_have(p->replicas, p->replicas_n, r->dead);
    bool is_stale = p->before_crash && kcluster_ids_have(p->isr, p->isr_n, self);
    return p->leader > 0 && !kcluster_ids_have(p->isr, p->isr_n, r->dead) && !is_stale &&
           (r->real < r->brokers || p->isr_n == n);
}

static bool is_settled(const struct run *r, const struct kprogram *program)
{
    const struct kbroker *b = program->broker;
    if (!b->meta.ready || b->meta.controller < 0 ||
        (program->kzk->controller && kctl_is_busy(program->kzk->controller))) {
        return false;
    }
    int32_t n = 0;
    size_t at = 0;
    for (const struct ktopic *t; (t = ktopics_next(&b->meta.topics, &at));) {
        for (int32_t i = 0; i < t->image->partitions_n; i++, n++) {
            if (!is_healthy(r, b->meta.self.id, &t->image->partitions[i]) ||
                t->partitions[i].state == KREPLICA_OPENING) {
                return false;
            }
        }
    }
    return n == r->created;
}

static void pass(struct run *r, int64_t ms)
{
    for (int64_t end = r->world.now_ns + ms * NS_PER_MS; r->world.now_ns < end;) {
        world_step(&r->world);
    }
}

static void settle(struct run *r)
{
    for (int32_t id = 1; id <= r->real; id++) {
        while (id != r->dead && !is_settled(r, &r->world.machines[id].broker)) {
            require(r->world.now_ns - r->began_ns < (int64_t)PATIENCE_MS * NS_PER_MS,
                    "the cluster does not become healthy");
            pass(r, LOOK_MS);
        }
    }
}

// The clock stands still, so no periodic work adds to the cost.
static void drain(struct run *r)
{
    while (world_round(&r->world)) {
    }
}

// ---- events

// The followers of a leader are spread over all other brokers, as Kafka does it.
static void create_topic(struct run *r, int32_t n)
{
    struct arena a = {0};
    struct buf json = {0};
    struct kcluster_partition *all = arena_alloc(&a, (size_t)n * sizeof(*all));
    struct kcluster_topic t = {.id = {1}, .partitions = all, .partitions_n = n};
    const char *path = arena_fmt(&a, "%s/topic-%d", KZ_TOPICS, r->created / r->topic_size);
    be32_put(t.id + 1, (uint32_t)r->created);
    for (int32_t i = 0; i < n; i++, r->created++) {
        int32_t *ids = arena_alloc(&a, REPLICAS * sizeof(*ids));
        for (int32_t k = 0; k < REPLICAS; k++) {
            int32_t shift = k ? 1 + (r->created / r->brokers + k) % (r->brokers - 1) : 0;
            ids[k] = 1 + (r->created + shift) % r->brokers;
        }
        all[i] = (struct kcluster_partition){.replicas = ids, .replicas_n = REPLICAS};
    }
    kznode_put_topic(&json, &t);
    submit(r, reeve_request_create(path, json.p, json.n, REEVE_PERSISTENT));
    buf_fini(&json);
    arena_fini(&a);
}

static void create(struct run *r)
{
    for (int32_t left; (left = r->partitions - r->created);) {
        create_topic(r, left < r->topic_size ? left : r->topic_size);
        drain(r);
    }
    settle(r);
}

static void idle(struct run *r)
{
    pass(r, 1000);
}

static void write_metrics(struct run *r)
{
    struct buf page = {0};
    for (int32_t id = 1; id <= r->real; id++) {
        struct machine *m = &r->world.machines[id];
        for (bool is_whole = false; !is_whole; buf_clear(&page)) {
            int64_t began_ns = machine_cpu_ns();
            is_whole = kmetrics_write_part(m->broker.broker, &(struct prom){.b = &page});
            machine_end_turn(m, began_ns);
            m->cost.sent_bytes += (int64_t)page.n;
        }
    }
    buf_fini(&page);
}

// The ISR gets another order, so that the leader has no reason for a second change.
static void change_isr(struct run *r)
{
    const struct kprogram *first = &r->world.machines[1].broker;
    struct kcluster_partition p =
        ktopics_get(&first->broker->meta.topics, SLICE_LIT("topic-0"))->image->partitions[0];
    const int32_t isr[REPLICAS] = {p.isr[0], p.isr[2], p.isr[1]};
    struct buf json = {0};
    p.isr = isr;
    kznode_put_state(&json, &p, 1);
    submit(r, reeve_request_set(arena_fmt(&r->mem, "%s/topic-0" KZ_STATE_OF, KZ_TOPICS, 0), json.p,
                                json.n, p.version));
    buf_fini(&json);
    drain(r);
}

static void fail_one(struct run *r)
{
    r->dead = r->brokers;
    machine_kill(&r->world.machines[r->dead]);
    if (r->dead > r->real) {
        submit(r, kzk_versioned(REEVE_OP_DELETE, registration_of(r, r->dead), -1));
    }
    settle(r);
}

static void crash_all(struct run *r)
{
    for (int32_t i = 0; i < r->world.n; i++) {
        if (r->world.machines[i].runs) {
            machine_kill(&r->world.machines[i]);
        }
    }
    r->dead = r->dead > r->real ? r->dead : 0;
    start_nodes(r);
    settle(r);
}

// ---- the report

enum role { SERVICE, CONTROLLER, BROKER, ROLES };

static void print_row(const struct run *r, const char *event, enum role role)
{
    static const char *const names[ROLES] = {"service", "controller", "broker"};
    struct cost sum = {0};
    double n = 0, heap = 0, conns = 0;
    for (const struct machine *m = r->world.machines; m <= r->world.machines + r->real; m++) {
        if (!m->runs || role != (m->server                   ? SERVICE
                                 : m->broker.kzk->controller ? CONTROLLER
                                                             : BROKER)) {
            continue;
        }
        n++;
        heap += (double)m->heap_bytes;
        sum.cpu_ns += m->cost.cpu_ns;
        sum.sends += m->cost.sends;
        sum.sent_bytes += m->cost.sent_bytes;
        sum.parsed += m->cost.parsed;
        sum.published += m->cost.published;
        sum.turn_max_ns += m->cost.turn_max_ns;
        for (size_t i = 0; i < m->sockets_n; i++) {
            conns += m->sockets[i].state == SOCKET_OPEN;
        }
    }
    if (n > 0) {
        printf("%-9s %-10s %10.3f %8.2f %8.0f %10.1f %6.0f %9.0f %8.1f %6.0f %8.2f\n", event,
               names[role], (double)sum.cpu_ns / n / 1e6, (double)sum.turn_max_ns / n / 1e6,
               (double)sum.sends / n, (double)sum.sent_bytes / n / 1e3, (double)sum.parsed / n,
               (double)sum.published / n, heap / n / 1e6, conns / n,
               (double)(r->world.now_ns - r->began_ns) / 1e9);
    }
}

static void measure(struct run *r, const char *event, void (*happen)(struct run *r))
{
    drain(r);
    for (int32_t i = 0; i < r->world.n; i++) {
        r->world.machines[i].cost = (struct cost){0};
    }
    r->began_ns = r->world.now_ns;
    happen(r);
    for (enum role role = 0; role < ROLES; role++) {
        print_row(r, event, role);
    }
    fflush(stdout);
}

static void start(struct run *r)
{
    struct machine *m = &r->world.machines[r->world.n - 1];
    start_nodes(r);
    settle(r);
    machine_boot(m);
    machine_enter(m);
    must(!reeve_new(&r->zk, &(struct reeve_options){.servers = "m0:2181"}));
    must(!reeve_start(r->zk));
    machine_enter(NULL);
    for (int32_t id = r->real + 1; id <= r->brokers; id++) {
        start_stand_in(r, id);
    }
    pass(r, LOOK_MS);
}

static bool read_options(struct run *r, char **args)
{
    for (; *args; args++) {
        int32_t *to = strcmp(*args, "--brokers") == 0      ? &r->brokers
                      : strcmp(*args, "--real") == 0       ? &r->real
                      : strcmp(*args, "--partitions") == 0 ? &r->partitions
                      : strcmp(*args, "--topic-size") == 0 ? &r->topic_size
                                                           : NULL;
        char *end = NULL;
        long n = to && args[1] ? strtol(*++args, &end, 10) : 0;
        if (n > 0 && n < INT32_MAX / 2 && !*end) {
            *to = (int32_t)n;
        } else if (!to && strcmp(*args, "--verbose") == 0) {
            r->world.is_verbose = true;
        } else {
            return false;
        }
    }
    r->real = r->real ? r->real : r->brokers;
    return r->brokers > REPLICAS && r->brokers <= MACHINES_MAX - 2 && r->real <= r->brokers &&
           r->topic_size <= KLIMIT_TOPIC_PARTITIONS;
}

int main(int argc, char **argv)
{
    (void)argc;
    static struct run r;
    r.brokers = 20;
    r.partitions = 2000;
    r.topic_size = 100;
    require(read_options(&r, argv + 1),
            "usage: kscale [--brokers 4..1000] [--real N] [--partitions N] "
            "[--topic-size 1..10000] [--verbose]");
    r.world.n = r.brokers + 2;
    r.world.now_ns = NS_PER_MS;
    for (int32_t i = 0; i < r.world.n; i++) {
        r.world.machines[i].world = &r.world;
    }
    printf("%-9s %-10s %10s %8s %8s %10s %6s %9s %8s %6s %8s\n", "event", "node", "cpu_ms",
           "turn_ms", "sends", "sent_KB", "parsed", "published", "heap_MB", "conns", "clock_s");
    measure(&r, "start", start);
    measure(&r, "create", create);
    pass(&r, 2000);
    measure(&r, "idle", idle);
    measure(&r, "metrics", write_metrics);
    measure(&r, "isr", change_isr);
    measure(&r, "failover", fail_one);
    measure(&r, "crash", crash_all);
    return 0;
}
