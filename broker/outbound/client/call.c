// SPDX-License-Identifier: Apache-2.0
//
// A call runs as a child of its task:
//
//   attempt ─ the map has no node ─> on_lookup ─┐
//      │  ^──────────── a pause ────────────────┤
//      └─ an exchange ─> on_exchange ───────────┴─> the end
//
// A lookup is itself a call to any node. Kafka: KafkaAdminClient.Call and AdminApiDriver.
#include "base/mem.h"
#include "broker/outbound/client/parts.h"

enum {
    PAUSE_MIN_MS = 25,
    PAUSE_MAX_MS = 500,
    NODE_RETRY_MS = 1000,
    NEW_TOPIC_MS = 500,   // a broker may not know a topic that has just been created
    LOOKUP_MIN_MS = 1000, // of retries
    ATTEMPT_MIN_MS = 1000 // the timeout of a shorter attempt says less than the failure before it
};

struct route {
    struct ktask task; // first
    struct kcall *call;
    struct kpatience patience;
    struct kcall *lookup;
    struct find_coordinator_request find;
    struct kexchange exchange;
    struct buf why; // of the last failure
    int16_t code;
};

// ---- rules

void kcall_init(struct kcall *c, struct ktask *t, struct kto to, int16_t key, const void *request)
{
    const struct kapi *api = kapi_find(key);
    must(api);
    to.name = arena_copy(&t->mem, to.name.p ? to.name : SLICE_LIT(""));
    *c = (struct kcall){.version_min = api->first,
                        .version_max = api->last,
                        .timeout_ms = t->timeout_ms,
                        .retry_ms = to.kind == KTO_NODE ? NODE_RETRY_MS : INT32_MAX,
                        .is_repeatable = true,
                        .failure = KFAILURE_CANCELLED,
                        .node = -1,
                        .task = t,
                        .key = key,
                        .request = request,
                        .to = to,
                        .mem = &t->mem};
    switch (key) {
    case KAPI_metadata:
        c->version_min = 4; // older ones create the topics that they name
        break;
    case KAPI_describe_acls:
    case KAPI_create_acls:
    case KAPI_delete_acls:
        c->version_min = 1; // older ones take a prefix for a whole name
        c->is_repeatable = key != KAPI_delete_acls;
        break;
    case KAPI_offset_commit:
    case KAPI_offset_fetch:
        c->version_max = 9;
        break;
    case KAPI_fetch:
        c->version_max = 12;
        break;
    case KAPI_produce:
        c->version_max = 12;
        c->is_repeatable = false;
        break;
    case KAPI_create_topics:
    case KAPI_delete_topics:
    case KAPI_create_partitions:
    case KAPI_delete_groups:
    case KAPI_delete_share_group_offsets:
    case KAPI_write_txn_markers: // a second marker would end the producer's next transaction
    case KAPI_unregister_broker:
    case KAPI_adopt_folders:
    case KAPI_remove_aside:
    case KAPI_alter_link:
    case KAPI_alter_user_scram_credentials:
    case KAPI_create_delegation_token:
    case KAPI_expire_delegation_token:
    case KAPI_add_raft_voter:
    case KAPI_remove_raft_voter:
    case KAPI_transfer_quorum:
        c->is_repeatable = false;
        break;
    default:
        break;
    }
}

void kcall_copy_options(struct kcall *to, const struct kcall *from)
{
    to->version_min = from->version_min;
    to->version_max = from->version_max;
    to->timeout_ms = from->timeout_ms;
    to->retry_ms = from->retry_ms;
    to->is_repeatable = from->is_repeatable;
    to->adapt = from->adapt;
    to->owner = from->owner;
}

bool kcall_has_moved(enum kto_kind kind, int16_t code)
{
    switch (code) {
    case KERR_NOT_CONTROLLER:
        return kind == KTO_CONTROLLER;
    case KERR_COORDINATOR_LOAD_IN_PROGRESS:
        return kind == KTO_COORDINATOR || kind == KTO_NODE;
    case KERR_NOT_COORDINATOR:
    case KERR_COORDINATOR_NOT_AVAILABLE:
        return kind == KTO_COORDINATOR;
    case KERR_UNKNOWN_TOPIC_OR_PARTITION:
    case KERR_LEADER_NOT_AVAILABLE:
    case KERR_NOT_LEADER_OR_FOLLOWER:
    case KERR_REPLICA_NOT_AVAILABLE:
    case KERR_KAFKA_STORAGE_ERROR:
    case KERR_UNKNOWN_LEADER_EPOCH:
    case KERR_OFFSET_NOT_AVAILABLE:
        return kind == KTO_LEADER;
    default:
        return false;
    }
}

// The first error code in a message, at any depth, that is worth a retry. 0: there is none.
static int16_t find_move(enum kto_kind kind, const struct kmsg_struct *type, const uint8_t *msg)
{
    int16_t code = 0;
    for (const struct kmsg_field *f = type->fields(); f->name && !code; f++) {
        if (f->kind == KMSG_I16 && !f->many) {
            memcpy(&code, msg + f->at, sizeof(code));
            code = kcall_has_moved(kind, code) && strcmp(f->name, "error_code") == 0 ? code : 0;
        } else if (f->kind == KMSG_STRUCT && f->many) {
            const struct kmsg_array *a = kmsg_array(msg, f);
            for (int32_t i = 0; i < a->n && !code; i++) {
                code = find_move(kind, f->type, (uint8_t *)a->v + (size_t)i * f->type->size);
            }
        }
    }
    return code;
}

static int64_t spent_ms(const struct kcall *c, const struct kpatience *p)
{
    return mono_diff_ms(c->task->client->loop->env->now, p->began);
}

int32_t kcall_left_ms(const struct kcall *c, const struct kpatience *p)
{
    int64_t left = c->timeout_ms - spent_ms(c, p);
    return left > 0 ? (int32_t)left : 0;
}

bool kcall_retry(const struct kcall *c, struct kpatience *p, int16_t code, struct ktask *t,
                 void (*stage)(struct ktask *t))
{
    int64_t pause = p->pause_ms ? 2 * p->pause_ms : PAUSE_MIN_MS;
    p->pause_ms = pause < PAUSE_MAX_MS ? pause : PAUSE_MAX_MS;
    int64_t at = spent_ms(c, p) + p->pause_ms;
    bool is_unknown = code == KERR_UNKNOWN_TOPIC_OR_PARTITION && p->pause_ms >= NEW_TOPIC_MS / 2;
    if (at > c->retry_ms || at + p->pause_ms >= c->timeout_ms || is_unknown) {
        return false;
    }
    ktask_after(t, p->pause_ms, stage);
    return true;
}

struct kcall *kcall_look_up(const struct kcall *c, const struct kpatience *p, struct ktask *t,
                            int16_t key, const void *request)
{
    struct kcall *lookup = ktask_send(t, kto_any(), key, request);
    lookup->timeout_ms = kcall_left_ms(c, p);
    lookup->retry_ms = c->retry_ms > LOOKUP_MIN_MS ? c->retry_ms : LOOKUP_MIN_MS;
    return lookup;
}

struct metadata_request *kcall_metadata(struct ktask *t, int32_t topics_n)
{
    struct metadata_request *q = KTASK_NEW(t, metadata_request);
    q->topics = KTASK_ARRAY(t, metadata_request_topic, topics_n);
    q->topics_n = topics_n;
    q->allow_auto_topic_creation = false;
    return q;
}

// ---- stages

static void attempt(struct ktask *t);

static void fail(struct route *r, int16_t code, struct slice why, bool may_retry)
{
    struct kcall *c = r->call;
    bool is_hasty =
        code == KERR_REQUEST_TIMED_OUT && r->code && c->is_repeatable &&
        mono_diff_ms(r->task.client->loop->env->now, r->task.not_before) < ATTEMPT_MIN_MS;
    if (!is_hasty) {
        r->code = code;
        buf_clear(&r->why);
        buf_put_slice(&r->why, why);
    }
    c->response = NULL;
    c->may_retry = may_retry;
    if (!may_retry || !kcall_retry(c, &r->patience, code, &r->task, attempt)) {
        c->failure =
            (struct kfailure){r->code, (const char *)arena_copy(c->mem, buf_slice(&r->why)).p};
    }
}

static const char *role_of(struct route *r)
{
    struct kto to = r->call->to;
    struct arena *mem = &r->task.mem;
    switch (to.kind) {
    case KTO_CONTROLLER:
        return "the controller";
    case KTO_COORDINATOR:
        return arena_fmt(mem, "the coordinator of the %s %.*s",
                         to.number == KTO_TRANSACTION ? "transactional id" : "group",
                         KCLIENT_SHOWN(to.name));
    case KTO_LEADER:
        return arena_fmt(mem, "the leader of partition %d of the topic %.*s", to.number,
                         KCLIENT_SHOWN(to.name));
    default:
        return arena_fmt(mem, "broker %d", to.number);
    }
}

static void fail_unavailable(struct route *r, int16_t code, bool may_retry)
{
    const char *why =
        arena_fmt(&r->task.mem, "%s is not available (%s)", role_of(r), kerr_name(code));
    fail(r, code, slice_str(why), may_retry);
}

static void on_exchange(struct ktask *t)
{
    struct route *r = (struct route *)t;
    struct kcall *c = r->call;
    struct kexchange *x = &r->exchange;
    bool is_routed = c->to.kind != KTO_ANY && c->to.kind != KTO_ADDRESS;
    if (!c->response) {
        bool is_open = x->was_sent && !c->is_repeatable;
        bool is_hopeless = is_routed && kmap_is_unreachable(t->client);
        if (is_open && !x->is_final) {
            buf_fmt(&x->why, "; the request may or may not have been carried out");
        }
        kmap_forget(t->client, c->to);
        fail(r, x->code, buf_slice(&x->why), !x->is_final && !is_open && !is_hopeless);
        return;
    }
    int16_t moved = is_routed ? find_move(c->to.kind, kapi_find(c->key)->response, c->response) : 0;
    if (moved) {
        kmap_forget(t->client, c->to);
        fail_unavailable(r, moved, true);
        return;
    }
    c->failure = (struct kfailure){0};
    if (c->key == KAPI_metadata && c->to.kind != KTO_ADDRESS) {
        kmap_learn(t->client, c->response);
    }
}

// A node that hangs must not use up the time of a question that any other node can answer.
static int64_t attempt_ms(const struct route *r)
{
    const struct kcall *c = r->call;
    int64_t left = kcall_left_ms(c, &r->patience);
    bool is_quick = c->key == KAPI_metadata || c->key == KAPI_find_coordinator ||
                    c->key == KAPI_describe_cluster;
    bool has_others = c->to.kind == KTO_ANY && !r->task.caller && r->task.client->map.nodes_n > 1;
    return is_quick && has_others && !r->code && c->retry_ms > left / 3 ? left / 3 : left;
}

static void exchange(struct route *r, struct kstation *with)
{
    arena_fini(&r->task.mem); // thousands of calls may wait
    klinks_begin(r->task.client, &r->exchange, with, attempt_ms(r));
    r->task.next = on_exchange;
}

static void take_coordinator(struct route *r, const struct find_coordinator_response *a)
{
    struct find_coordinator_response_coordinator k = {
        .node_id = a->node_id, .host = a->host, .port = a->port, .error_code = a->error_code};
    k = a->coordinators_n > 0 ? a->coordinators[0] : k;
    struct kto to = r->call->to;
    if (!k.error_code && kmap_learn_coordinator(r->task.client, to, k.node_id, k.host, k.port)) {
        exchange(r, kmap_find(r->task.client, to)->station);
    } else if (k.error_code == KERR_GROUP_AUTHORIZATION_FAILED ||
               k.error_code == KERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED) {
        const char *why = arena_fmt(&r->task.mem, "no ACL allows this user to describe the %s %.*s",
                                    to.number == KTO_TRANSACTION ? "transactional id" : "group",
                                    KCLIENT_SHOWN(to.name));
        fail(r, k.error_code, slice_str(why), false);
    } else {
        int16_t code = k.error_code ? k.error_code : KERR_COORDINATOR_NOT_AVAILABLE;
        fail_unavailable(r, code, kcall_has_moved(KTO_COORDINATOR, code));
    }
}

static void take_metadata(struct route *r, const struct metadata_response *a)
{
    struct kto to = r->call->to;
    const struct kmap_node *node = kmap_find(r->task.client, to);
    if (node) {
        exchange(r, node->station);
    } else if (to.kind == KTO_LEADER) {
        int16_t code = a->topics_n > 0 ? a->topics[0].error_code : 0;
        struct kmap_miss miss = kmap_miss_of(r->task.client, to, code);
        fail(r, miss.code, slice_str(kmap_miss_text(miss, to, &r->task.mem)),
             kcall_has_moved(KTO_LEADER, miss.code));
    } else if (to.kind == KTO_CONTROLLER) {
        fail(r, KERR_NOT_CONTROLLER, SLICE_LIT("the cluster has no controller"), true);
    } else {
        const char *why =
            arena_fmt(&r->task.mem, "broker %d is down, or not in the cluster", to.number);
        fail(r, KERR_BROKER_NOT_AVAILABLE, slice_str(why), true);
    }
}

static void on_lookup(struct ktask *t)
{
    struct route *r = (struct route *)t;
    const struct kcall *l = r->lookup;
    if (!l->response) {
        fail(r, l->failure.code, slice_str(l->failure.text), false);
    } else if (l->key == KAPI_metadata) {
        take_metadata(r, l->response);
    } else {
        take_coordinator(r, l->response);
    }
}

static void look_up(struct route *r)
{
    struct ktask *t = &r->task;
    struct kto *to = &r->call->to;
    if (to->kind == KTO_COORDINATOR) {
        static const int16_t first_version[] = {[KTO_TRANSACTION] = 1, [KTO_SHARE] = 6};
        r->find = (struct find_coordinator_request){.key = to->name,
                                                    .key_type = (int8_t)to->number,
                                                    .coordinator_keys = &to->name,
                                                    .coordinator_keys_n = 1};
        r->lookup = kcall_look_up(r->call, &r->patience, t, KAPI_find_coordinator, &r->find);
        r->lookup->version_min = first_version[to->number];
    } else {
        struct metadata_request *q = kcall_metadata(t, to->kind == KTO_LEADER);
        if (q->topics_n) {
            q->topics[0].name = to->name;
        }
        r->lookup = kcall_look_up(r->call, &r->patience, t, KAPI_metadata, q);
    }
    t->next = on_lookup;
}

static void attempt(struct ktask *t)
{
    struct route *r = (struct route *)t;
    struct kto to = r->call->to;
    arena_fini(&t->mem);
    if (to.kind == KTO_ANY) {
        exchange(r, t->caller ? t->client->home : NULL);
    } else if (to.kind == KTO_ADDRESS) {
        exchange(r, klinks_station(t->client, to.name, (uint16_t)to.number));
    } else {
        const struct kmap_node *node = kmap_find(t->client, to);
        if (node && !(t->client->map.is_doubted && node->station->failure)) {
            exchange(r, node->station);
        } else {
            look_up(r);
        }
    }
}

// The clock of a program without a running loop stands still, so the time counts from here.
static void begin(struct ktask *t)
{
    ((struct route *)t)->patience.began = t->client->loop->env->now;
    attempt(t);
}

static void discard(struct ktask *t)
{
    struct route *r = (struct route *)t;
    klinks_cancel(&r->exchange);
    buf_fini(&r->exchange.why);
    buf_fini(&r->why);
    mem_free(r);
}

struct kcall *ktask_send(struct ktask *t, struct kto to, int16_t key, const void *request)
{
    struct route *r = mem_zalloc(sizeof(*r));
    r->call = arena_alloc(&t->mem, sizeof(*r->call));
    kcall_init(r->call, t, to, key, request);
    r->exchange = (struct kexchange){.call = r->call, .waiter = &r->task};
    ktask_init_child(&r->task, t);
    r->task.discard = discard;
    ktask_then(&r->task, begin);
    return r->call;
}
