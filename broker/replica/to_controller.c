// SPDX-License-Identifier: Apache-2.0
#include "broker/replica/to_controller.h"

#include "base/mem.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/leaders.h"
#include "broker/metadata/metadata.h"
#include "broker/replica/manager.h"
#include "broker/replica/replica.h"

enum {
    ALTER_VERSION = 0, // names topics, as later ones do not, and every controller has it
    LEAVE_VERSION = 3,
    AGAIN_MS = 200
};

struct kcall {
    TAILQ_ENTRY(kcall) link;
    struct kcluster_ask *ask;
};

void kcalls_init(struct kmanager *rm)
{
    rm->calls.call.use = KPEERS_CALLS;
    rm->calls.call.owner = rm;
    rm->calls.asked = -1;
    TAILQ_INIT(&rm->calls.due);
    TAILQ_INIT(&rm->calls.sent);
    TAILQ_INIT(&rm->calls.barred);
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

void kcalls_fini(struct kmanager *rm)
{
    drop(&rm->calls.due);
    drop(&rm->calls.sent);
    drop(&rm->calls.barred);
    kloop_cancel(rm->loop, &rm->calls.again);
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
bool kcalls_alter(struct kmanager *rm, struct kcluster_ask *ask)
{
    struct kpartition *p = kcontrol_find(rm, ask->topic.name, ask->partition);
    int32_t version = ask->topic.partitions->version;
    bool is_first = version >= p->proposal.untried;
    bool barred = adds_outgoing(p, ask->topic.partitions);
    // A follower that has started again since it caught up may have lost its records.
    int32_t brokers_version = (int32_t)rm->meta->brokers->number;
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
    if (!barred && (!is_first || !kbrokers_have_kafka_controller(rm->meta))) {
        return false;
    }
    struct kcall_list *list = barred ? &rm->calls.barred : &rm->calls.due;
    struct kcall *c = mem_zalloc(sizeof(*c));
    c->ask = ask;
    TAILQ_INSERT_TAIL(list, c, link);
    return true;
}

void kcalls_leave(struct kmanager *rm)
{
    rm->calls.leaves = true;
}

bool kcalls_has_left(const struct kmanager *rm)
{
    return rm->calls.may_leave || (!rm->calls.leaves && !kleaders_include_self(rm->meta));
}

// ---- answers

static void refuse(struct kmanager *rm, struct kpartition *p)
{
    kisr_forget(p);
    kpartition_step(rm, p,
                    (struct kpart_event){.type = KPART_ANSWERED, .answered.epoch = p->core.epoch});
}

// Whether the partition still waits for the answer to the ask with this id.
static bool waits(const struct kpartition *p, uint64_t ask)
{
    return p && p->proposal.list && p->proposal.change.id == ask && p->core.role == KPART_LEADER &&
           p->core.proposes;
}

static void take_partition(struct kmanager *rm, struct slice topic,
                           const struct alter_partition_response_partition *from)
{
    struct kpartition *p = kcontrol_find(rm, topic, from->partition_index);
    if (p && !from->error_code) {
        kcontrol_rule(rm, p,
                      (struct kcluster_partition){.leader = from->leader_id,
                                                  .leader_epoch = from->leader_epoch,
                                                  .version = from->partition_epoch,
                                                  .isr = from->isr,
                                                  .isr_n = from->isr_n});
    } else if (p && from->error_code == KERR_OPERATION_NOT_ATTEMPTED &&
               waits(p, p->proposal.sent)) {
        p->proposal.untried = p->core.version;
        refuse(rm, p); // a replica in it does not run
    }
}

// Proposals that are still open go the other way: into the znodes.
static void give_back(struct kmanager *rm, struct kcall_list *all)
{
    for (struct kcall *c = TAILQ_FIRST(all), *next; c; c = next) {
        next = TAILQ_NEXT(c, link);
        struct kcluster_ask *ask = take(all, c);
        if (waits(kcontrol_find(rm, ask->topic.name, ask->partition), ask->id)) {
            kadmin_send(rm->admin, ask);
        } else {
            kcluster_ask_free(&ask);
        }
    }
}

static void refuse_barred(struct kmanager *rm)
{
    const struct kcall *c;
    TAILQ_FOREACH (c, &rm->calls.barred, link) {
        struct kpartition *p = kcontrol_find(rm, c->ask->topic.name, c->ask->partition);
        if (waits(p, c->ask->id)) {
            refuse(rm, p);
        }
    }
    drop(&rm->calls.barred);
}

static void on_altered(struct kpeers_call *c, const void *answer)
{
    struct kmanager *rm = c->owner;
    const struct alter_partition_response *a = answer;
    rm->calls.asked = -1;
    for (int32_t i = 0; a && i < a->topics_n; i++) {
        for (int32_t k = 0; k < a->topics[i].partitions_n; k++) {
            take_partition(rm, a->topics[i].topic_name, &a->topics[i].partitions[k]);
        }
    }
    give_back(rm, &rm->calls.sent);
}

static void on_left(struct kpeers_call *c, const void *answer)
{
    struct kmanager *rm = c->owner;
    const struct controlled_shutdown_response *a = answer;
    rm->calls.asked = -1;
    if (a && !a->error_code && !a->remaining_partitions_n) {
        rm->calls.leaves = false;
        rm->calls.may_leave = true;
    } else {
        kloop_after(rm->loop, &rm->calls.again, AGAIN_MS);
    }
}

// ---- requests

static void ask_alter(struct kmanager *rm)
{
    struct arena mem = {0};
    struct kcall *c;
    size_t n = 0;
    TAILQ_FOREACH (c, &rm->calls.due, link) {
        n++;
    }
    struct alter_partition_request_topic *t = arena_zalloc(&mem, n * sizeof(*t));
    struct alter_partition_request_partition *p = arena_zalloc(&mem, n * sizeof(*p));
    struct alter_partition_request q = {
        .broker_id = rm->self, .broker_epoch = kbrokers_epoch_of(rm->meta, rm->self), .topics = t};
    TAILQ_FOREACH (c, &rm->calls.due, link) {
        const struct kcluster_partition *is = c->ask->topic.partitions;
        struct kpartition *of = kcontrol_find(rm, c->ask->topic.name, c->ask->partition);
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
    TAILQ_CONCAT(&rm->calls.sent, &rm->calls.due, link);
    rm->calls.asked = rm->meta->controller;
    rm->calls.call.done = on_altered;
    kpeers_ask(rm->peers, rm->meta->controller, KAPI_alter_partition, ALTER_VERSION, &q,
               &rm->calls.call);
    arena_fini(&mem);
}

void kcalls_run(struct kmanager *rm)
{
    struct kcalls *c = &rm->calls;
    refuse_barred(rm);
    if (c->asked >= 0 && c->asked != rm->meta->controller) {
        kpeers_hang_up(rm->peers, c->asked, KPEERS_CALLS);
    }
    if (c->asked >= 0 || kloop_is_stopping(rm->loop) || (TAILQ_EMPTY(&c->due) && !c->leaves)) {
        return;
    }
    if (!kbrokers_have_kafka_controller(rm->meta)) {
        give_back(rm, &c->due);
        if (c->leaves) {
            c->leaves = false;
            kadmin_send(rm->admin, kcluster_ask_new(KCLUSTER_RESIGN, 0));
        }
    } else if (!TAILQ_EMPTY(&c->due)) {
        ask_alter(rm);
    } else if (!c->again.place) {
        struct controlled_shutdown_request q = {rm->self, kbrokers_epoch_of(rm->meta, rm->self)};
        c->asked = rm->meta->controller;
        c->call.done = on_left;
        kpeers_ask(rm->peers, c->asked, KAPI_controlled_shutdown, LEAVE_VERSION, &q, &c->call);
    }
}
