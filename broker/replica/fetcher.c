// SPDX-License-Identifier: Apache-2.0
//
// Requests to the leaders. A follower's next fetch acknowledges what it has stored. So the next
// request waits until no log is being changed: it would be held by a leader without news, and the
// acknowledgement with it.
#include "broker/replica/fetcher.h"

#include "base/mem.h"
#include "broker/metadata/brokers.h"
#include "broker/replica/manager.h"

enum {
    FETCH_VERSION = 12,     // the first one that says where the logs part
    FETCH_VERSION_IDS = 15, // with topic ids, and with the follower's broker epoch
    OFFSETS_VERSION = 5,    // of ListOffsets; every leader has it that has this Fetch
    AGAIN_MIN_MS = 2,
    AGAIN_MAX_MS = 200
};

static bool answered(struct kpeer *p, int16_t key, const void *msg);
static void lost(struct kpeer *p);
static void on_timer(void *owner);

static struct kfetcher *find(struct kreplicas *rm, int32_t id)
{
    struct kfetcher *l;
    LIST_FOREACH (l, &rm->fetchers.leaders, link) {
        if (l->peer.id == id) {
            return l;
        }
    }
    l = mem_zalloc(sizeof(*l));
    l->peer = (struct kpeer){.id = id, .pending_key = -1, .on_response = answered, .on_lost = lost};
    l->rm = rm;
    l->again = l->silence = (struct ktimer){.fire = on_timer, .owner = l};
    for (int i = 0; i < KFOLLOW_STATES; i++) {
        TAILQ_INIT(&l->with[i]);
    }
    LIST_INSERT_HEAD(&rm->fetchers.leaders, l, link);
    return l;
}

void kfetchers_configure(struct kreplicas *rm)
{
    kthrottle_set(&rm->fetchers.sent, rm->env->now, rm->set->leader_rate);
    kthrottle_set(&rm->fetchers.fetched, rm->env->now, rm->set->follower_rate);
}

void kfetchers_fini(struct kreplicas *rm)
{
    for (struct kfetcher *l = LIST_FIRST(&rm->fetchers.leaders), *next; l; l = next) {
        next = LIST_NEXT(l, link);
        for (int i = 0; i < KFOLLOW_STATES; i++) {
            must(TAILQ_EMPTY(&l->with[i]));
        }
        kloop_cancel(rm->loop, &l->again);
        kloop_cancel(rm->loop, &l->silence);
        kpeer_fini(&l->peer);
        arena_fini(&l->mem);
        buf_fini(&l->answer);
        mem_free(l->forgotten);
        mem_free(l->append.work);
        mem_free(l);
    }
}

// ---- the states of a partition

static struct kmsg_uuid id_of(const struct ktopic *t)
{
    struct kmsg_uuid id;
    memcpy(id.bytes, t->image->id, sizeof(id.bytes));
    return id;
}

static void leave_session(struct kfetcher *l, struct kreplica *p)
{
    p->follow.in_session = false;
    if (!p->topic) {
        l->session_is_wrong = true;
        return;
    }
    int32_t *index = arena_alloc(&l->mem, sizeof(*index));
    *index = p->index;
    mem_grow((void **)&l->forgotten, &l->forgotten_cap, l->forgotten_n + 1, sizeof(*l->forgotten));
    l->forgotten[l->forgotten_n++] =
        (struct fetch_request_forgotten_topic){.topic = arena_copy(&l->mem, p->topic->image->name),
                                               .topic_id = id_of(p->topic),
                                               .partitions = index,
                                               .partitions_n = 1};
}

void kfetcher_move(struct kreplica *p, enum kfollow_state to)
{
    struct kfetcher *l = p->follow.fetcher;
    if (p->follow.state != KFOLLOW_NOT) {
        TAILQ_REMOVE(&l->with[p->follow.state], p, follow.link);
    }
    p->follow.state = to;
    if (to != KFOLLOW_NOT) {
        TAILQ_INSERT_TAIL(&l->with[to], p, follow.link);
    }
    if (p->follow.in_session && (to == KFOLLOW_NOT || to == KFOLLOW_LATE)) {
        leave_session(l, p);
    }
}

static bool has(const struct kfetcher *l, enum kfollow_state state)
{
    return !TAILQ_EMPTY(&l->with[state]);
}

static size_t count(const struct kfetcher *l, enum kfollow_state state)
{
    const struct kreplica *p;
    size_t n = 0;
    TAILQ_FOREACH (p, &l->with[state], follow.link) {
        n++;
    }
    return n;
}

// They have waited longer than those that are due already, and come first.
static void make_due(struct kfetcher *l, enum kfollow_state from)
{
    struct kreplica *p;
    TAILQ_FOREACH (p, &l->with[from], follow.link) {
        p->follow.state = KFOLLOW_DUE;
    }
    TAILQ_CONCAT(&l->with[from], &l->with[KFOLLOW_DUE], follow.link);
    TAILQ_CONCAT(&l->with[KFOLLOW_DUE], &l->with[from], follow.link);
}

struct kreplica *kfetcher_find(const struct kfetcher *l, const struct ktopic *t, int32_t index,
                               enum kfollow_state state)
{
    struct kreplica *p = t && index >= 0 && index < t->replicas_n ? t->replicas[index] : NULL;
    return p && p->follow.state == state && p->follow.fetcher == l ? p : NULL;
}

// In any other state the session has its position, or gets it when a change of the log has ended.
void kfetchers_fetch(struct kreplica *p)
{
    if (p->follow.state == KFOLLOW_NOT) {
        p->follow = (struct kfollow){.fetcher = find(p->rm, p->core.leader)};
        p->follow.fetcher->followed_since = p->rm->env->now;
        kfetcher_move(p, KFOLLOW_DUE);
    }
}

// ---- waiting

static void wake_within(struct kfetcher *l, int64_t ms)
{
    struct mono at = mono_add_ms(l->rm->env->now, ms);
    if (!l->again.place || at.ns < l->again.at.ns) {
        kloop_at(l->rm->loop, &l->again, at);
    }
}

// Right after an election an error means that the leader has not heard of it yet, and producers
// wait for the retry. The pauses grow with the time since then.
static void back_off(struct kfetcher *l)
{
    int64_t ms = AGAIN_MIN_MS + mono_diff_ms(l->rm->env->now, l->followed_since) / 2;
    wake_within(l, ms < AGAIN_MAX_MS ? ms : AGAIN_MAX_MS);
}

void kfetcher_retry(struct kreplica *p)
{
    kfetcher_move(p, KFOLLOW_LATE);
    back_off(p->follow.fetcher);
}

static void expect_answer(struct kfetcher *l, bool owes)
{
    int64_t ms = l->rm->set->replica_timeout_ms + l->rm->set->replica_wait_ms;
    l->owes = owes;
    if (owes) {
        kloop_after(l->rm->loop, &l->silence, ms);
    } else {
        kloop_cancel(l->rm->loop, &l->silence);
    }
}

static void on_timer(void *owner)
{
    struct kfetcher *l = owner;
    if (!l->again.place) {
        make_due(l, KFOLLOW_LATE);
    }
    if (l->owes && !l->silence.place) {
        l->owes = false;
        kpeer_close(l->rm->peers, &l->peer);
    }
}

// Postpones the throttled partitions that have to wait. Returns the most bytes for the answer.
static size_t throttle(struct kfetcher *l)
{
    struct kthrottle *rate = &l->rm->fetchers.fetched;
    size_t room = (size_t)l->rm->set->replica_answer_max;
    int64_t ms = kthrottle_wait_ms(rate, l->rm->env->now);
    bool any = false;
    for (int state = KFOLLOW_REQUESTED; rate->is_on && state >= KFOLLOW_DUE; state--) {
        if (state == KFOLLOW_REQUESTED && !l->has_throttled) {
            continue;
        }
        for (struct kreplica *p = TAILQ_FIRST(&l->with[state]), *next; p; p = next) {
            next = TAILQ_NEXT(p, follow.link);
            if (!p->throttles_follower || kreplica_is_in_sync(p)) {
                continue;
            }
            any = true;
            if (ms) {
                kfetcher_move(p, KFOLLOW_LATE);
                wake_within(l, ms);
            }
        }
    }
    l->has_throttled = any && !ms;
    return l->has_throttled ? kthrottle_room(rate, room) : room;
}

// ---- requests

// For those whose fetch was outside of the leader's log.
static void ask_offsets(struct kfetcher *l)
{
    struct arena mem = {0};
    size_t n = count(l, KFOLLOW_LOST);
    struct list_offsets_request_partition *to = arena_alloc(&mem, n * sizeof(*to));
    struct list_offsets_request q = {.replica_id = l->rm->self,
                                     .topics = arena_alloc(&mem, n * sizeof(*q.topics))};
    for (struct kreplica *p; (p = TAILQ_FIRST(&l->with[KFOLLOW_LOST])); to++) {
        *to = (struct list_offsets_request_partition){
            .partition_index = p->index,
            .current_leader_epoch = p->core.epoch,
            .timestamp = p->follow.lost == KLOST_END ? PLOG_LATEST : PLOG_EARLIEST};
        q.topics[q.topics_n++] = (struct list_offsets_request_topic){
            .name = p->topic->image->name, .partitions = to, .partitions_n = 1};
        kfetcher_move(p, KFOLLOW_SEEKING);
    }
    kpeer_request(l->rm->peers, &l->peer, KAPI_list_offsets, OFFSETS_VERSION, &q);
    expect_answer(l, true);
    arena_fini(&mem);
}

static void put_due(struct kfetcher *l, struct fetch_request *q)
{
    size_t n = count(l, KFOLLOW_DUE);
    struct fetch_request_partition *to = arena_alloc(&l->mem, n * sizeof(*to));
    const struct ktopic *last = NULL;
    q->topics = arena_alloc(&l->mem, n * sizeof(*q->topics));
    for (struct kreplica *p; (p = TAILQ_FIRST(&l->with[KFOLLOW_DUE])); to++) {
        if (!last || p->topic != last) {
            last = p->topic;
            q->topics[q->topics_n++] = (struct fetch_request_topic){
                .topic = last->image->name, .topic_id = id_of(last), .partitions = to};
        }
        q->topics[q->topics_n - 1].partitions_n++;
        *to = (struct fetch_request_partition){.partition = p->index,
                                               .current_leader_epoch = p->core.epoch,
                                               .fetch_offset = p->core.log.end,
                                               .last_fetched_epoch = p->log.state.leader_epoch,
                                               .log_start_offset = p->core.log.start,
                                               .partition_max_bytes =
                                                   (int32_t)l->rm->set->replica_partition_max};
        p->follow.in_session = true;
        kfetcher_move(p, KFOLLOW_REQUESTED);
    }
}

// Those that have left the session, unless they are back.
static void put_forgotten(struct kfetcher *l, struct fetch_request *q)
{
    q->forgotten_topics_data = l->forgotten;
    for (size_t i = 0; l->session_epoch && i < l->forgotten_n; i++) {
        struct fetch_request_forgotten_topic x = l->forgotten[i];
        const struct ktopic *t = l->by_id ? ktopics_get_id(&l->rm->meta->topics, &x.topic_id)
                                          : ktopics_get(&l->rm->meta->topics, x.topic);
        if (!kfetcher_find(l, t, x.partitions[0], KFOLLOW_REQUESTED)) {
            q->forgotten_topics_data[q->forgotten_topics_data_n++] = x;
        }
    }
    l->forgotten_n = 0;
}

// The next request is a full one. It has the id of the old session, which ends that.
static void end_session(struct kfetcher *l)
{
    l->session_epoch = 0;
    l->session_is_wrong = false;
    make_due(l, KFOLLOW_REQUESTED);
}

static bool due_have_ids(const struct kfetcher *l)
{
    const struct kreplica *p;
    TAILQ_FOREACH (p, &l->with[KFOLLOW_DUE], follow.link) {
        if (!p->topic->has_id) {
            return false;
        }
    }
    return true;
}

// By its name, a follower that has missed a topic's deletion would acknowledge records of the next
// topic of that name, and put them into the old log. Kafka knows ids here only from 3.1 on.
static void choose_naming(struct kfetcher *l)
{
    if (l->session_is_wrong || (l->by_id && !due_have_ids(l))) {
        end_session(l);
    }
    if (!l->session_epoch) {
        const struct kcluster_broker *to = kbrokers_find(l->rm->meta, l->peer.id);
        l->by_id = (to ? to->ours : l->by_id) && due_have_ids(l);
    }
}

static void ask(struct kfetcher *l)
{
    choose_naming(l);
    size_t room = throttle(l);
    if (!has(l, KFOLLOW_DUE) && !has(l, KFOLLOW_REQUESTED)) {
        return;
    }
    int64_t wait_ms = l->rm->set->replica_wait_ms;
    if (has(l, KFOLLOW_LATE) && mono_diff_ms(l->again.at, l->rm->env->now) < wait_ms) {
        wait_ms = mono_diff_ms(l->again.at, l->rm->env->now) + 1;
    }
    const struct kcluster_broker *self = kbrokers_find(l->rm->meta, l->rm->self);
    struct fetch_request q = {.replica_id = l->rm->self,
                              .max_wait_ms = wait_ms > 0 ? (int32_t)wait_ms : 1,
                              .min_bytes = 1,
                              .max_bytes = (int32_t)room,
                              .session_id = l->session_id,
                              .session_epoch = l->session_epoch,
                              .rack_id = SLICE_LIT(""),
                              .replica_state = {-1, -1}};
    if (l->by_id) {
        q.replica_state.replica_id = l->rm->self;
        q.replica_state.replica_epoch = self ? self->epoch : 0;
    }
    put_due(l, &q);
    put_forgotten(l, &q);
    kpeer_request(l->rm->peers, &l->peer, KAPI_fetch, l->by_id ? FETCH_VERSION_IDS : FETCH_VERSION,
                  &q);
    expect_answer(l, true);
    arena_reset(&l->mem);
}

static void dial(struct kfetcher *l)
{
    const struct kcluster_broker *to = kbrokers_find(l->rm->meta, l->peer.id);
    if (to) {
        l->registration = to->epoch;
        kpeer_dial(l->rm->peers, &l->peer);
        expect_answer(l, true); // to the login, too
    }
}

// A damaged replica keeps its records until the leader has shown that it leads. A fetch would show
// that, too, but could bring the replica into the ISR.
static void divert_repairs(struct kfetcher *l)
{
    for (struct kreplica *p = TAILQ_FIRST(&l->with[KFOLLOW_DUE]), *next; p; p = next) {
        next = TAILQ_NEXT(p, follow.link);
        if (p->condition.repairs) {
            p->follow.lost = KLOST_END;
            kfetcher_move(p, KFOLLOW_LOST);
        }
    }
}

void kfetchers_run(struct kreplicas *rm)
{
    struct kfetcher *l;
    LIST_FOREACH (l, &rm->fetchers.leaders, link) {
        bool wants = has(l, KFOLLOW_DUE) || has(l, KFOLLOW_REQUESTED) || has(l, KFOLLOW_LOST);
        if (!wants || has(l, KFOLLOW_BUSY) || l->append.work_n || kloop_is_stopping(rm->loop)) {
            continue;
        }
        if (kpeer_is_free(&l->peer)) {
            divert_repairs(l);
        }
        if (!l->peer.conn && !l->peer.dial && !l->again.place) {
            dial(l);
        } else if (kpeer_is_free(&l->peer) && has(l, KFOLLOW_LOST)) {
            ask_offsets(l);
        } else if (kpeer_is_free(&l->peer)) {
            ask(l);
        }
    }
}

// ---- answers

static bool answered(struct kpeer *p, int16_t key, const void *msg)
{
    struct kfetcher *l = (struct kfetcher *)p;
    expect_answer(l, false);
    if (key == KAPI_list_offsets) {
        kfetcher_take_offsets(l, msg);
        return true;
    }
    const struct fetch_response *a = msg;
    if (a->error_code) { // the leader may have evicted the session
        bool was_incremental = l->session_epoch > 0;
        end_session(l);
        return was_incremental;
    }
    kfetcher_take_records(l, a);
    l->session_id = a->session_id;
    l->session_epoch = ksession_next_epoch(l->session_epoch);
    if (!a->session_id) {
        end_session(l);
    }
    return true;
}

// ---- connections

static void lost(struct kpeer *p)
{
    struct kfetcher *l = (struct kfetcher *)p;
    expect_answer(l, false);
    end_session(l);
    make_due(l, KFOLLOW_SEEKING);
    back_off(l);
}

// A machine that has lost its power does not close its connections.
void kfetchers_on_brokers(struct kreplicas *rm)
{
    struct kfetcher *l;
    LIST_FOREACH (l, &rm->fetchers.leaders, link) {
        const struct kcluster_broker *is = kbrokers_find(rm->meta, l->peer.id);
        if (is && is->epoch != l->registration) {
            kpeer_close(rm->peers, &l->peer);
        }
    }
}

bool kfetchers_on_event(struct kreplicas *rm, const struct env_event *ev)
{
    struct kfetcher *l;
    LIST_FOREACH (l, &rm->fetchers.leaders, link) {
        if (kpeer_on_event(rm->peers, &l->peer, ev)) {
            return true;
        }
    }
    return false;
}

void kfetchers_close(struct kreplicas *rm)
{
    struct kfetcher *l;
    LIST_FOREACH (l, &rm->fetchers.leaders, link) {
        kpeer_close(rm->peers, &l->peer);
    }
}

bool kfetchers_are_closed(const struct kreplicas *rm)
{
    const struct kfetcher *l;
    LIST_FOREACH (l, &rm->fetchers.leaders, link) {
        if (l->peer.conn) {
            return false;
        }
    }
    return true;
}
