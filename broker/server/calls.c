// SPDX-License-Identifier: Apache-2.0
#include "broker/server/calls.h"

#include "base/mem.h"
#include "broker/server/partitions.h"
#include "broker/server/server.h"

enum {
    ALTER_VERSION = 0, // names topics, as later ones do not, and every controller has it
    LEAVE_VERSION = 3,
    AGAIN_MS = 200
};

struct kcall {
    TAILQ_ENTRY(kcall) link;
    struct kcluster_ask *ask;
};

void kcalls_init(struct kbroker *b)
{
    b->calls.call.use = KPEERS_CALLS;
    b->calls.call.owner = b;
    b->calls.asked = -1;
    TAILQ_INIT(&b->calls.due);
    TAILQ_INIT(&b->calls.sent);
    TAILQ_INIT(&b->calls.barred);
}

// Takes the ask out of its list.
static struct kcluster_ask *take(struct kcall_list *from, struct kcall *c)
{
    struct kcluster_ask *ask = c->ask;
    TAILQ_REMOVE(from, c, link);
    mem_free(c);
    return ask;
}

static void drop(struct kcall_list *all)
{
    for (struct kcall *c; (c = TAILQ_FIRST(all));) {
        struct kcluster_ask *ask = take(all, c);
        kcluster_ask_free(&ask);
    }
}

void kcalls_fini(struct kbroker *b)
{
    drop(&b->calls.due);
    drop(&b->calls.sent);
    drop(&b->calls.barred);
    kloop_cancel(&b->loop, &b->calls.again);
}

// ---- the controller

// Whether a proposal adds a replica that deletes its log, or is about to. A reassignment ends in
// two writes, and between them the replicas that go still fetch.
static bool adds_outgoing(const struct kpartition *p, const struct kcluster_partition *wanted)
{
    const struct kcluster_partition *is = kleaders_latest(p->topic, p->index),
                                    *of = &p->topic->is->partitions[p->index];
    bool ends = true, adds = false;
    for (int32_t i = 0; i < of->replicas_n; i++) {
        ends &= kcluster_ids_have(is->isr, is->isr_n, of->replicas[i]) ||
                kcluster_ids_have(of->removing, of->removing_n, of->replicas[i]);
    }
    for (int32_t i = 0; i < wanted->isr_n; i++) {
        int32_t id = wanted->isr[i];
        adds |= !kcluster_ids_have(is->isr, is->isr_n, id) &&
                (ends || !kcluster_ids_have(of->replicas, of->replicas_n, id));
    }
    return adds;
}

static bool adds_replica(const struct kpartition *p)
{
    bool adds = false;
    for (int32_t i = 0; i < p->core.replicas_n; i++) {
        adds |= p->core.replicas[i].proposed && !p->core.replicas[i].in_sync;
    }
    return adds;
}

// An earlier attempt may still take effect, so a proposal cannot simply be withdrawn. Writing the
// present in-sync replicas again ends it, because either write gives the partition a new version.
static void keep_isr(const struct kpartition *p, struct kcluster_ask *ask)
{
    struct kcluster_partition *is = arena_alloc(&ask->mem, sizeof(*is));
    int32_t *isr = arena_alloc(&ask->mem, (size_t)p->core.replicas_n * sizeof(*isr));
    *is = *ask->topic.partitions;
    is->isr = isr;
    is->isr_n = 0;
    for (int32_t i = 0; i < p->core.replicas_n; i++) {
        if (p->core.replicas[i].in_sync) {
            isr[is->isr_n++] = p->core.replicas[i].id;
        }
    }
    ask->topic.partitions = is;
}

// A proposal is sent only once for each version of a partition, and is written into the znode after
// that. So a refusal by the controller means that no attempt has taken effect.
bool kcalls_alter(struct kbroker *b, struct kcluster_ask *ask)
{
    struct kpartition *p = kcontrol_find(b, ask->topic.name, ask->partition);
    int32_t version = ask->topic.partitions->version;
    bool is_first = version >= p->proposal.untried;
    bool barred = adds_outgoing(p, ask->topic.partitions);
    // A follower that has started again since it caught up may have lost its records.
    int32_t brokers_version = (int32_t)b->brokers->number;
    p->proposal.brokers_version = is_first ? brokers_version : p->proposal.brokers_version;
    ask->brokers_version = adds_replica(p) ? p->proposal.brokers_version : -1;
    bool is_outdated = ask->brokers_version >= 0 && ask->brokers_version != brokers_version;
    if ((barred || is_outdated) && !is_first) {
        keep_isr(p, ask);
        ask->brokers_version = -1;
        barred = false;
    }
    ask->topic.version = p->topic->is->version;
    p->proposal.untried = version + !barred;
    if (!barred && (!is_first || !kbrokers_have_kafka_controller(b))) {
        return false;
    }
    struct kcall_list *list = barred ? &b->calls.barred : &b->calls.due;
    struct kcall *c = mem_zalloc(sizeof(*c));
    c->ask = ask;
    TAILQ_INSERT_TAIL(list, c, link);
    return true;
}

void kcalls_leave(struct kbroker *b)
{
    b->calls.leaves = true;
}

bool kcalls_has_left(const struct kbroker *b)
{
    return b->calls.may_leave || (!b->calls.leaves && !kleaders_include_self(b));
}

// ---- answers

static void refuse(struct kbroker *b, struct kpartition *p)
{
    kisr_forget(p);
    kpartition_step(b, p,
                    (struct kpart_event){.type = KPART_ANSWERED, .answered.epoch = p->core.epoch});
}

// Whether the partition still waits for the answer to the ask with this id.
static bool waits(const struct kpartition *p, uint64_t ask)
{
    return p && p->proposal.list && p->proposal.change.id == ask && p->core.role == KPART_LEADER &&
           p->core.proposes;
}

static void take_partition(struct kbroker *b, struct slice topic,
                           const struct alter_partition_response_partition *from)
{
    struct kpartition *p = kcontrol_find(b, topic, from->partition_index);
    if (p && !from->error_code) {
        kcontrol_rule(b, p,
                      (struct kcluster_partition){.leader = from->leader_id,
                                                  .leader_epoch = from->leader_epoch,
                                                  .version = from->partition_epoch,
                                                  .isr = from->isr,
                                                  .isr_n = from->isr_n});
    } else if (p && from->error_code == KERR_OPERATION_NOT_ATTEMPTED &&
               waits(p, p->proposal.sent)) {
        p->proposal.untried = p->core.version;
        refuse(b, p); // a replica in it does not run
    }
}

// Proposals that are still open go the other way: into the znodes.
static void give_back(struct kbroker *b, struct kcall_list *all)
{
    for (struct kcall *c = TAILQ_FIRST(all), *next; c; c = next) {
        next = TAILQ_NEXT(c, link);
        struct kcluster_ask *ask = take(all, c);
        if (waits(kcontrol_find(b, ask->topic.name, ask->partition), ask->id)) {
            kadmin_send(b, ask);
        } else {
            kcluster_ask_free(&ask);
        }
    }
}

static void refuse_barred(struct kbroker *b)
{
    const struct kcall *c;
    TAILQ_FOREACH (c, &b->calls.barred, link) {
        struct kpartition *p = kcontrol_find(b, c->ask->topic.name, c->ask->partition);
        if (waits(p, c->ask->id)) {
            refuse(b, p);
        }
    }
    drop(&b->calls.barred);
}

static void on_altered(struct kpeers_call *c, const void *answer)
{
    struct kbroker *b = c->owner;
    const struct alter_partition_response *a = answer;
    b->calls.asked = -1;
    for (int32_t i = 0; a && i < a->topics_n; i++) {
        for (int32_t k = 0; k < a->topics[i].partitions_n; k++) {
            take_partition(b, a->topics[i].topic_name, &a->topics[i].partitions[k]);
        }
    }
    give_back(b, &b->calls.sent);
}

static void on_left(struct kpeers_call *c, const void *answer)
{
    struct kbroker *b = c->owner;
    const struct controlled_shutdown_response *a = answer;
    b->calls.asked = -1;
    if (a && !a->error_code && !a->remaining_partitions_n) {
        b->calls.leaves = false;
        b->calls.may_leave = true;
    } else {
        kloop_after(&b->loop, &b->calls.again, AGAIN_MS);
    }
}

// ---- requests

static void ask_alter(struct kbroker *b)
{
    struct arena mem = {0};
    struct kcall *c;
    size_t n = 0;
    TAILQ_FOREACH (c, &b->calls.due, link) {
        n++;
    }
    struct alter_partition_request_topic *t = arena_zalloc(&mem, n * sizeof(*t));
    struct alter_partition_request_partition *p = arena_zalloc(&mem, n * sizeof(*p));
    struct alter_partition_request q = {
        .broker_id = b->self.id, .broker_epoch = kbrokers_epoch_of(b, b->self.id), .topics = t};
    TAILQ_FOREACH (c, &b->calls.due, link) {
        const struct kcluster_partition *is = c->ask->topic.partitions;
        struct kpartition *of = kcontrol_find(b, c->ask->topic.name, c->ask->partition);
        if (!waits(of, c->ask->id)) {
            continue;
        }
        of->proposal.sent = c->ask->id;
        struct alter_partition_request_partition *to = &p[q.topics_n];
        *to = (struct alter_partition_request_partition){
            .partition_index = c->ask->partition,
            .leader_epoch = is->leader_epoch,
            .new_isr = kcluster_ids_copy(&mem, is->isr, is->isr_n),
            .new_isr_n = is->isr_n,
            .partition_epoch = is->version};
        t[q.topics_n++] = (struct alter_partition_request_topic){
            .topic_name = c->ask->topic.name, .partitions = to, .partitions_n = 1};
    }
    TAILQ_CONCAT(&b->calls.sent, &b->calls.due, link);
    b->calls.asked = b->controller;
    b->calls.call.done = on_altered;
    kpeers_ask(b, b->controller, KAPI_alter_partition, ALTER_VERSION, &q, &b->calls.call);
    arena_fini(&mem);
}

void kcalls_run(struct kbroker *b)
{
    struct kcalls *c = &b->calls;
    refuse_barred(b);
    if (c->asked >= 0 && c->asked != b->controller) {
        kpeers_hang_up(b, c->asked, KPEERS_CALLS);
    }
    if (c->asked >= 0 || kloop_is_stopping(&b->loop) || (TAILQ_EMPTY(&c->due) && !c->leaves)) {
        return;
    }
    if (!kbrokers_have_kafka_controller(b)) {
        give_back(b, &c->due);
        if (c->leaves) {
            c->leaves = false;
            kadmin_send(b, kcluster_ask_new(KCLUSTER_RESIGN, 0));
        }
    } else if (!TAILQ_EMPTY(&c->due)) {
        ask_alter(b);
    } else if (!c->again.place) {
        struct controlled_shutdown_request q = {b->self.id, kbrokers_epoch_of(b, b->self.id)};
        c->asked = b->controller;
        c->call.done = on_left;
        kpeers_ask(b, c->asked, KAPI_controlled_shutdown, LEAVE_VERSION, &q, &c->call);
    }
}
