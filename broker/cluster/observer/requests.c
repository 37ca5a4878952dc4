// SPDX-License-Identifier: Apache-2.0
//
// The requests that carry the broker's epoch. One is in flight, and it is repeated until a leader
// answers. A repetition is harmless: a partition epoch admits one change, a lost block of producer
// ids is never used, and an assignment that is in force changes nothing.
#include "broker/cluster/observer/parts.h"

enum {
    ALTER_VERSION = 3,
    ALTER_MAX = 1000, // partitions in a request; the controller commits them in one batch
    TIMEOUT_MS = 10000
};

static void finish(struct kobserver *ob, struct kcluster_update *result)
{
    struct kerrand *e = TAILQ_FIRST(&ob->requests.sent);
    TAILQ_REMOVE(&ob->requests.sent, e, link);
    if (e->change->type == KCLUSTER_ALTER_ISR) {
        result->number = e->is_repeated;
    }
    kobserver_post(ob, result);
    kerrand_free(&e);
}

static void on_lost(struct kpeer *peer)
{
    struct kuplink *l = (struct kuplink *)peer;
    struct krequests *r = &l->ob->requests;
    struct kerrand *e;
    TAILQ_FOREACH (e, &r->sent, link) {
        e->is_repeated = true;
    }
    TAILQ_CONCAT(&r->sent, &r->queued, link);
    TAILQ_CONCAT(&r->queued, &r->sent, link);
}

static bool on_error(struct kobserver *ob, const char *request, int16_t error)
{
    struct krequests *r = &ob->requests;
    kobserver_complain(&r->link, request, error);
    if (kobserver_passes(error)) {
        on_lost(&r->link.peer);
        kpeer_pause(&r->link.peer, KOBSERVER_RETRY_MS);
    }
    while (!TAILQ_EMPTY(&r->sent)) {
        finish(ob, kobserver_result(TAILQ_FIRST(&r->sent)->change, error));
    }
    return true;
}

static const struct kcluster_change *take(struct krequests *r, struct kerrand *e)
{
    TAILQ_REMOVE(&r->queued, e, link);
    TAILQ_INSERT_TAIL(&r->sent, e, link);
    return e->change;
}

static struct kmsg_uuid uuid_of(const uint8_t bytes[16])
{
    struct kmsg_uuid id;
    memcpy(id.bytes, bytes, sizeof(id.bytes));
    return id;
}

static bool is_uuid(const struct kmsg_uuid *id, const uint8_t bytes[16])
{
    return memcmp(id->bytes, bytes, sizeof(id->bytes)) == 0;
}

// ---- AlterPartition

static struct alter_partition_request_partition proposal_of(const struct kcluster_change *c,
                                                            struct arena *mem)
{
    const struct kcluster_partition *state = c->topic.partitions;
    struct alter_partition_request_partition p = {
        .partition_index = c->partition,
        .leader_epoch = state->leader_epoch,
        .new_isr = kcluster_ids_copy(mem, state->isr, state->isr_n),
        .new_isr_n = state->isr_n,
        .new_isr_with_epochs = kmsg_make(mem, &kmsg_alter_partition_request_broker, state->isr_n),
        .new_isr_with_epochs_n = state->isr_n,
        .partition_epoch = state->version};
    for (int32_t i = 0; i < state->isr_n; i++) {
        p.new_isr_with_epochs[i] = (struct alter_partition_request_broker){
            state->isr[i], c->isr_epochs ? c->isr_epochs[i] : -1};
    }
    return p;
}

// The controller checks all partitions against the state before the request, so two proposals for
// one partition could both succeed.
static bool is_sent(const struct krequests *r, const struct kcluster_change *c)
{
    const struct kerrand *e;
    TAILQ_FOREACH (e, &r->sent, link) {
        if (e->change->partition == c->partition &&
            memcmp(e->change->topic.id, c->topic.id, sizeof(c->topic.id)) == 0) {
            return true;
        }
    }
    return false;
}

static void send_proposals(struct kobserver *ob, struct arena *mem)
{
    struct krequests *r = &ob->requests;
    struct alter_partition_request_partition *p = arena_alloc(mem, ALTER_MAX * sizeof(*p));
    struct alter_partition_request_topic *t = arena_zalloc(mem, ALTER_MAX * sizeof(*t));
    struct alter_partition_request q = {
        .broker_id = ob->id, .broker_epoch = ob->epoch, .topics = t};
    struct kerrand *e;
    for (size_t n = 0; n < ALTER_MAX && (e = TAILQ_FIRST(&r->queued)) &&
                       e->change->type == KCLUSTER_ALTER_ISR && !is_sent(r, e->change);
         n++) {
        const struct kcluster_change *c = take(r, e);
        p[n] = proposal_of(c, mem);
        if (!n || !is_uuid(&t[q.topics_n - 1].topic_id, c->topic.id)) {
            t[q.topics_n].topic_id = uuid_of(c->topic.id);
            t[q.topics_n++].partitions = &p[n];
        }
        t[q.topics_n - 1].partitions_n++;
    }
    kuplink_send(&r->link, KAPI_alter_partition, ALTER_VERSION, &q, TIMEOUT_MS);
}

static struct kcluster_update *result_of(const struct kcluster_change *c,
                                         const struct alter_partition_response_partition *p)
{
    struct kcluster_update *u = kobserver_result(c, p->error_code);
    if (!p->error_code) {
        struct kctl_item item = {.topic = c->topic.name,
                                 .partition = c->partition,
                                 .state = {.leader = p->leader_id,
                                           .leader_epoch = p->leader_epoch,
                                           .version = p->partition_epoch,
                                           .isr = p->isr,
                                           .isr_n = p->isr_n}};
        memcpy(item.topic_id, c->topic.id, sizeof(item.topic_id));
        u->items = kctl_items_copy(&u->mem, &item, 1);
        u->items_n = 1;
    }
    return u;
}

// The response has the order of the request.
static bool on_altered(struct kobserver *ob, const struct alter_partition_response *a)
{
    if (a->error_code) {
        return on_error(ob, "AlterPartition", a->error_code);
    }
    for (int32_t i = 0; i < a->topics_n; i++) {
        for (int32_t k = 0; k < a->topics[i].partitions_n; k++) {
            const struct alter_partition_response_partition *p = &a->topics[i].partitions[k];
            const struct kerrand *e = TAILQ_FIRST(&ob->requests.sent);
            if (!e || e->change->partition != p->partition_index ||
                !is_uuid(&a->topics[i].topic_id, e->change->topic.id)) {
                return false;
            }
            finish(ob, result_of(e->change, p));
        }
    }
    return TAILQ_EMPTY(&ob->requests.sent);
}

// ---- AllocateProducerIds

static bool on_allocated(struct kobserver *ob, const struct allocate_producer_ids_response *a)
{
    if (a->error_code) {
        return on_error(ob, "AllocateProducerIds", a->error_code);
    }
    if (a->producer_id_len < KCLUSTER_PRODUCER_BLOCK || a->producer_id_start < 0 ||
        a->producer_id_start > INT64_MAX - a->producer_id_len) {
        return false;
    }
    struct kcluster_update *u = kobserver_result(TAILQ_FIRST(&ob->requests.sent)->change, 0);
    u->number = a->producer_id_start;
    finish(ob, u);
    return true;
}

// ---- AssignReplicasToDirs

static void send_assignments(struct kobserver *ob, const struct kcluster_change *c,
                             struct arena *mem)
{
    size_t n = (size_t)c->targets_n + 1;
    struct assign_replicas_to_dirs_request_directory *d = arena_zalloc(mem, n * sizeof(*d));
    struct assign_replicas_to_dirs_request_topic *t = arena_alloc(mem, n * sizeof(*t));
    struct assign_replicas_to_dirs_request_partition *p = arena_alloc(mem, n * sizeof(*p));
    struct assign_replicas_to_dirs_request q = {ob->id, ob->epoch, d, 0};
    for (int32_t i = 0; i < c->targets_n; i++) {
        const struct kcluster_target *x = &c->targets[i];
        p[i].partition_index = x->partition;
        t[i] = (struct assign_replicas_to_dirs_request_topic){uuid_of(x->topic_id), &p[i], 1};
        if (!i || !is_uuid(&d[q.directories_n - 1].id, x->dir.id)) {
            d[q.directories_n].id = uuid_of(x->dir.id);
            d[q.directories_n++].topics = &t[i];
        }
        d[q.directories_n - 1].topics_n++;
    }
    kuplink_send(&ob->requests.link, KAPI_assign_replicas_to_dirs, 0, &q, TIMEOUT_MS);
}

static bool on_assigned(struct kobserver *ob, const struct assign_replicas_to_dirs_response *a)
{
    if (a->error_code) {
        return on_error(ob, "AssignReplicasToDirs", a->error_code);
    }
    int16_t error = KERR_NONE;
    for (int32_t i = 0; i < a->directories_n; i++) {
        for (int32_t k = 0; k < a->directories[i].topics_n; k++) {
            const struct assign_replicas_to_dirs_response_topic *t = &a->directories[i].topics[k];
            for (int32_t x = 0; x < t->partitions_n && !error; x++) {
                error = t->partitions[x].error_code;
            }
        }
    }
    finish(ob, kobserver_result(TAILQ_FIRST(&ob->requests.sent)->change, error));
    return true;
}

// ---- life

static bool on_response(struct kpeer *peer, int16_t key, const void *response)
{
    struct kuplink *l = (struct kuplink *)peer;
    return key == KAPI_alter_partition         ? on_altered(l->ob, response)
           : key == KAPI_allocate_producer_ids ? on_allocated(l->ob, response)
                                               : on_assigned(l->ob, response);
}

void krequests_run(struct kobserver *ob)
{
    struct krequests *r = &ob->requests;
    kuplink_leave_other(&r->link, &ob->scout.leader);
    if (TAILQ_EMPTY(&r->queued) || ob->epoch < 0 || !kuplink_reach(&r->link, &ob->scout.leader)) {
        return;
    }
    struct arena mem = {0};
    struct kerrand *e = TAILQ_FIRST(&r->queued);
    if (e->change->type == KCLUSTER_ALTER_ISR) {
        send_proposals(ob, &mem);
    } else if (take(r, e)->type == KCLUSTER_ASSIGN_DIRS) {
        send_assignments(ob, e->change, &mem);
    } else {
        kuplink_send(&r->link, KAPI_allocate_producer_ids, 0,
                     &(struct allocate_producer_ids_request){ob->id, ob->epoch}, TIMEOUT_MS);
    }
    arena_fini(&mem);
}

void krequests_init(struct kobserver *ob)
{
    struct krequests *r = &ob->requests;
    kuplink_init(&r->link, ob);
    r->link.peer.on_response = on_response;
    r->link.peer.on_lost = on_lost;
    TAILQ_INIT(&r->queued);
    TAILQ_INIT(&r->sent);
}

void krequests_fini(struct kobserver *ob)
{
    struct krequests *r = &ob->requests;
    TAILQ_CONCAT(&r->queued, &r->sent, link);
    for (struct kerrand *e; (e = TAILQ_FIRST(&r->queued));) {
        TAILQ_REMOVE(&r->queued, e, link);
        kerrand_free(&e);
    }
    kpeer_fini(&r->link.peer);
}
