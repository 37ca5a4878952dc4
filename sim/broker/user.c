// SPDX-License-Identifier: Apache-2.0
#include "sim/broker/user.h"

#include <stdio.h>

#include "base/mem.h"
#include "sim/broker/pair.h"

enum { PATIENCE_MS = 4000, LONG_PATIENCE_MS = 12000, ANSWER_MEMORY_MAX = 1 << 20 };

const char *const topic_names[TOPICS] = {"steady", "scratch", "keyed"};

int topic_named(struct slice name)
{
    int topic = 0;
    while (topic < TOPICS && !slice_eq_str(name, topic_names[topic])) {
        topic++;
    }
    return topic;
}

bool cluster_compacts(const struct cluster *c, int topic)
{
    return topic == KEYED || (topic == SCRATCH && c->pair && c->pair->compacts);
}

struct slice user_group(const struct user *u)
{
    return slice_str(u->role == &member_role  ? PAIR_GROUP
                     : u->role == &owner_role ? "owners"
                     : u->number == 1         ? "b"
                                              : "a");
}

static bool is_writer(const struct user *u)
{
    return u->role == &plain_producer_role || u->role == &producer_role ||
           u->role == &transactor_role || u->role == &member_role;
}

bool user_works(const struct user *u)
{
    enum stage stage = u->cluster->stage;
    if (u->role == &linker_role) {
        return stage != STAGE_DRILL;
    }
    if (u->cluster->pair && !pair_lets_work(u->cluster->pair, u)) {
        return false;
    }
    if (stage == STAGE_DRILL || !u->cluster->has_storm) {
        return u->cluster->has_load && u->number == 0 &&
               (u->cluster->has_applications ? is_writer(u) : u->role == &plain_producer_role);
    }
    if (stage == STAGE_BEGIN && u->cluster->truth.registered + 1 != 1U << u->cluster->brokers_n) {
        return false; // the topics of coordinators would get fewer replicas
    }
    if (user_is_affected(u)) {
        return is_writer(u) && stage < STAGE_DRAIN;
    }
    if (stage == STAGE_AWAY) {
        return u->role != &admin_role;
    }
    return stage < STAGE_DRAIN || u->role->reads;
}

bool user_may_need_store(const struct user *u)
{
    return u->role != &admin_role && u->role != &plain_producer_role && u->role != &producer_role &&
           u->role != &transactor_role && !u->is_at_tail;
}

void user_succeed(struct user *u)
{
    u->success_ns = u->w->now_ns;
}

// ---- errors ----------------------------------------------------------------------------------

static void forget_brokers(struct user *u)
{
    memset(u->leaders, -1, sizeof(u->leaders));
    u->coordinators[OF_GROUP] = u->coordinators[OF_TRANSACTIONS] = u->controller = -1;
}

static void note_trouble(struct user *u, const char *what)
{
    snprintf(u->trouble, sizeof(u->trouble), "%s at broker %d: %s", kapi_find(u->key)->name,
             u->broker, what);
    report_line(&u->w->report, "%s: %s", u->name, u->trouble);
}

bool user_retries(struct user *u, int16_t error)
{
    if (error) {
        note_trouble(u, kerr_name(error));
    }
    if (error == KERR_UNKNOWN_SERVER_ERROR && tiers_explain_error(u)) {
        return true;
    }
    switch (error) {
    case KERR_UNKNOWN_TOPIC_OR_PARTITION:
    case KERR_UNKNOWN_TOPIC_ID:
    case KERR_LEADER_NOT_AVAILABLE:
    case KERR_NOT_LEADER_OR_FOLLOWER:
    case KERR_REQUEST_TIMED_OUT:
    case KERR_KAFKA_STORAGE_ERROR:
    case KERR_FENCED_LEADER_EPOCH:
    case KERR_UNKNOWN_LEADER_EPOCH:
    case KERR_COORDINATOR_NOT_AVAILABLE:
    case KERR_NOT_COORDINATOR:
    case KERR_NOT_CONTROLLER:
        forget_brokers(u);
        return true;
    case KERR_NOT_ENOUGH_REPLICAS:
    case KERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
    case KERR_COORDINATOR_LOAD_IN_PROGRESS:
    case KERR_CONCURRENT_TRANSACTIONS:
    case KERR_UNSTABLE_OFFSET_COMMIT:
    case KERR_OFFSET_NOT_AVAILABLE:
        return true;
    default:
        return false;
    }
}

void user_end(struct user *u, int16_t error)
{
    if (pair_explains_error(u->cluster, error) ||
        (user_is_affected(u) && excuse(u->w, EXCUSE_CLIENT_RESTART))) {
        u->restarts = true;
        return;
    }
    report_fail(&u->w->report, "%s gets a fatal error: %s at broker %d: %s", u->name,
                kapi_find(u->key)->name, u->broker, kerr_name(error));
}

bool user_failed(struct user *u, int16_t error)
{
    if (error && !user_retries(u, error)) {
        user_end(u, error);
    }
    return error != KERR_NONE;
}

// ---- requests --------------------------------------------------------------------------------

void user_ask(struct user *u, int32_t broker, int16_t key, int16_t version, const void *request)
{
    if (broker < 0) {
        return;
    }
    must(!u->waiting || (u->broker == broker && u->key == key));
    if (!u->waiting && u->conns[broker] == CONNS_MAX) {
        const char *host = arena_fmt(&u->mem, "h%u", u->cluster->brokers[broker].host->index);
        host_dial(
            u->host, 0,
            &(struct env_target){.host = slice_str(host), .port = u->cluster->brokers[broker].port},
            1, 300);
    }
    u->broker = broker;
    u->key = key;
    u->version = version;
    u->waiting++;
    bool is_slow = key == KAPI_join_group || key == KAPI_sync_group || key == KAPI_alter_link;
    u->until_ns = u->w->now_ns + (is_slow ? LONG_PATIENCE_MS : PATIENCE_MS) * SIM_MS;
    u->w->fig.requests++;
    size_t at = u->out.n;
    buf_put_i32(&u->out, 0);
    kapi_put_header(&u->out,
                    &(struct kapi_header){key, version, u->correlation++, slice_str(u->name)});
    kmsg_encode(&u->out, kapi_request_form(kapi_find(key), version), request);
    be32_put(u->out.p + at, (uint32_t)(u->out.n - at - 4));
}

static int32_t any_broker(struct user *u)
{
    return (int32_t)world_below(u->w, (uint64_t)u->cluster->brokers_n);
}

static int32_t known(struct user *u, int32_t broker)
{
    if (broker < 0) {
        struct metadata_request_topic topics[TOPICS] = {{.name = slice_str(topic_names[STEADY])},
                                                        {.name = slice_str(topic_names[SCRATCH])},
                                                        {.name = slice_str(topic_names[KEYED])}};
        struct metadata_request q = {.topics = topics, .topics_n = TOPICS};
        user_ask(u, any_broker(u), KAPI_metadata, 9, &q);
    }
    return broker;
}

int32_t user_leader(struct user *u, int topic, int32_t partition)
{
    return known(u, u->leaders[topic][partition]);
}

int32_t user_controller(struct user *u)
{
    return known(u, u->controller);
}

int32_t user_coordinator(struct user *u, enum coordinator kind, struct slice key)
{
    if (u->coordinators[kind] < 0) {
        struct find_coordinator_request q = {.key = key, .key_type = (int8_t)kind};
        u->seeks = kind;
        user_ask(u, any_broker(u), KAPI_find_coordinator, 3, &q);
    }
    return u->coordinators[kind];
}

// ---- answers ---------------------------------------------------------------------------------

// As in Java's client, a leader is never replaced by an older one.
static void take_metadata(struct user *u, const struct metadata_response *a)
{
    u->controller = a->controller_id;
    for (int32_t i = 0; i < a->topics_n; i++) {
        int topic = topic_named(a->topics[i].name);
        for (int32_t k = 0; k < a->topics[i].partitions_n; k++) {
            const struct metadata_response_partition *p = &a->topics[i].partitions[k];
            if (topic == SCRATCH || p->leader_epoch >= u->epochs[topic][p->partition_index]) {
                u->leaders[topic][p->partition_index] = p->leader_id;
                u->epochs[topic][p->partition_index] = p->leader_epoch;
            }
        }
    }
}

// After the storm only progress matters, so fewer requests are enough.
static void rest(struct user *u)
{
    enum stage stage = u->cluster->stage;
    int64_t ms = stage > STAGE_STORM && stage != STAGE_DRILL ? 500 : u->role->rest_ms;
    u->until_ns = u->w->now_ns + faults_up_to(u->w, 2 * ms);
}

static void take_frame(struct user *u, struct slice frame)
{
    struct kmsg_form form = kapi_response_form(kapi_find(u->key), u->version);
    struct kin in = kin_of(frame);
    bool expected = u->waiting && kin_i32(&in) == u->correlation - u->waiting &&
                    (!form.flexible || kin_i8(&in) == 0);
    void *answer = arena_zalloc(&u->mem, form.type->size);
    kmsg_decode(&in, form, ANSWER_MEMORY_MAX, &u->mem, answer);
    if (!expected || in.err || kin_left(&in)) {
        report_fail(&u->w->report, "%s gets something else than its %s", u->name, form.type->name);
        return;
    }
    u->w->fig.replies++;
    if (--u->waiting == 0) {
        rest(u);
    }
    if (u->key == KAPI_metadata) {
        take_metadata(u, answer);
    } else if (u->key == KAPI_find_coordinator) {
        const struct find_coordinator_response *a = answer;
        u->coordinators[u->seeks] = user_failed(u, a->error_code) ? -1 : a->node_id;
    } else if (!u->restarts && (is_writer(u) || !user_is_affected(u))) {
        u->role->on_answer(u, u->key, answer);
    }
}

static void give_up(struct user *u, const char *why)
{
    note_trouble(u, why);
    if (u->conns[u->broker] != CONNS_MAX) {
        u->host->env.ops->close(&u->host->env, u->conns[u->broker]);
        u->conns[u->broker] = CONNS_MAX;
    }
    u->in_doubt |= u->has_sent && u->key != KAPI_metadata && u->key != KAPI_find_coordinator;
    u->waiting = 0;
    buf_clear(&u->in);
    buf_clear(&u->out);
    forget_brokers(u);
    rest(u);
}

// ---- the program -----------------------------------------------------------------------------

static void on_closed(struct user *u, uint32_t conn)
{
    for (int32_t i = 0; i < BROKERS_MAX; i++) {
        if (u->conns[i] == conn) {
            u->conns[i] = CONNS_MAX;
            if (u->waiting && i == u->broker) {
                give_up(u, "the connection has ended");
            }
        }
    }
}

static void step(struct host *h, const struct env_event *ev)
{
    struct user *u = h->process;
    if (ev->type == ENV_DIALED) {
        u->conns[u->broker] = ev->conn;
    } else if (ev->type == ENV_DIAL_FAILED) {
        give_up(u, "no connection");
    } else if (ev->type == ENV_CLOSED) {
        on_closed(u, ev->conn);
    } else if (ev->type == ENV_DATA) {
        buf_put_slice(&u->in, ev->data);
        while (u->in.n >= 4 && u->in.n - 4 >= be32_get(u->in.p)) {
            size_t n = be32_get(u->in.p);
            take_frame(u, slice_of(u->in.p + 4, n));
            buf_consume(&u->in, n + 4);
        }
    }
}

// The requests of a round leave together or with pauses, in which the broker's state may change.
static void send_requests(struct user *u)
{
    while (u->out.n && u->send_ns <= u->w->now_ns) {
        struct buf frame = {0};
        buf_put(&frame, u->out.p, 4 + be32_get(u->out.p));
        buf_consume(&u->out, frame.n);
        u->host->env.ops->send(&u->host->env, u->conns[u->broker], &frame);
        buf_fini(&frame);
        u->has_sent = true;
        if (u->out.n && world_chance(u->w, 1, 2)) {
            u->send_ns = u->w->now_ns + faults_up_to(u->w, world_chance(u->w, 1, 2) ? 2 : 300);
        }
    }
}

static void turn(struct host *h)
{
    struct user *u = h->process;
    if (u->until_ns <= u->w->now_ns && u->waiting) {
        give_up(u, "no answer");
    } else if (u->until_ns <= u->w->now_ns && user_works(u)) {
        if (u->restarts) {
            memset(u + 1, 0, u->role->size - sizeof(*u));
            u->restarts = false;
        }
        arena_reset(&u->mem);
        u->began_ns = u->w->now_ns;
        u->has_sent = false;
        u->send_ns = 0;
        rest(u);
        u->role->begin_round(u);
    } else if (u->until_ns <= u->w->now_ns) {
        u->until_ns = u->w->now_ns + SIM_S;
    }
    int64_t next_ns = u->until_ns;
    if (u->out.n && u->conns[u->broker] != CONNS_MAX) {
        send_requests(u);
        next_ns = u->out.n && u->send_ns < next_ns ? u->send_ns : next_ns;
    }
    h->env.ops->timer(&h->env, (struct mono){h->env.now.ns + next_ns - u->w->now_ns});
}

static enum err start(struct host *h)
{
    h->process = h->cluster->users[h->index - h->cluster->users[0]->host->index];
    return ERR_OK;
}

struct user *user_new(struct cluster *c, const struct role *role)
{
    static const struct program program = {.start = start, .step = step, .turn = turn};
    struct user *u = mem_zalloc(role->size);
    *u =
        (struct user){.role = role, .cluster = c, .w = c->w, .host = cluster_add_host(c, &program)};
    for (size_t i = 0; i < c->users_n; i++) {
        u->number += c->users[i]->role == role;
    }
    snprintf(u->name, sizeof(u->name), "%s %d", role->name, u->number);
    for (int32_t i = 0; i < BROKERS_MAX; i++) {
        u->conns[i] = CONNS_MAX;
    }
    forget_brokers(u);
    return u;
}

void user_free(struct user **u)
{
    arena_fini(&(*u)->mem);
    buf_fini(&(*u)->in);
    buf_fini(&(*u)->out);
    mem_free(*u);
    *u = NULL;
}
