// SPDX-License-Identifier: Apache-2.0
//
// Java: Sender, TransactionManager. librdkafka: rd_kafka_handle_Produce_error, rdkafka_txnmgr.c.
#include "sim/broker/sender.h"

void sender_init(struct sender *s, struct user *u, struct slice transactional_id)
{
    *s = (struct sender){.user = u, .transactional_id = transactional_id, .producer_id = -1};
    s->client = world_chance(u->w, 1, 2) ? JAVA : LIBRDKAFKA;
    s->delivery_timeout_ms = world_chance(u->w, 1, 2) ? 120000 : 8000;
    report_line(&u->w->report, "%s: acts as %s", u->name,
                s->client == JAVA ? "Java" : "librdkafka");
}

void sender_set_producer(struct sender *s, int64_t producer_id, int16_t epoch)
{
    s->producer_id = producer_id;
    s->epoch = epoch;
    s->must_bump = false;
    for (int32_t i = 0; i < STEADY_PARTITIONS; i++) {
        s->windows[i] = (struct window){.epoch = epoch};
    }
}

void sender_add(struct sender *s, int32_t partition, size_t txn)
{
    struct window *win = &s->windows[partition];
    if (win->n == IN_FLIGHT_MAX || win->unresolved || (win->n && win->epoch != s->epoch)) {
        return;
    }
    if (win->epoch != s->epoch) {
        win->epoch = s->epoch;
        win->next_sequence = 0;
    }
    win->newest = truth_new_sent(&s->user->cluster->truth, txn, win->newest);
    win->batches[win->n++] =
        (struct pending){.sent = win->newest,
                         .sequence = win->next_sequence,
                         .expires_ns = s->user->w->now_ns + s->delivery_timeout_ms * SIM_MS};
    win->next_sequence += outgoing_records(win->newest);
}

unsigned sender_partitions(const struct sender *s)
{
    unsigned bits = 0;
    for (int32_t i = 0; i < STEADY_PARTITIONS; i++) {
        bits |= s->windows[i].n ? 1U << i : 0;
    }
    return bits;
}

static void drop_oldest(struct window *win)
{
    do {
        memmove(win->batches, win->batches + 1, --win->n * sizeof(*win->batches));
    } while (win->n && win->batches[0].acknowledged);
}

// ---- new epochs ------------------------------------------------------------------------------

static void renumber(const struct sender *s, struct window *win)
{
    win->epoch = s->epoch;
    win->next_sequence = 0;
    win->unresolved = win->has_gap = false;
    for (size_t i = 0; i < win->n; i++) {
        win->batches[i].sequence = win->next_sequence;
        win->next_sequence += outgoing_records(win->batches[i].sent);
    }
}

// Kafka, too, may store a batch twice if a delivery timeout causes a new epoch. So these batches
// count as new ones. After any other cause they keep their identity, and a second copy is a fault.
static void allow_duplicates(const struct sender *s, struct window *win)
{
    win->newest = 0;
    for (size_t i = 0; i < win->n; i++) {
        win->newest = truth_new_sent(&s->user->cluster->truth, 0, win->newest);
        win->batches[i].sent = win->newest;
        win->batches[i].acknowledged = false;
    }
}

static void bump(struct sender *s, bool expired)
{
    s->epoch++;
    s->must_bump = false;
    report_line(&s->user->w->report, "%s: bumps its epoch to %d", s->user->name, s->epoch);
    for (int32_t i = 0; i < STEADY_PARTITIONS; i++) {
        struct window *win = &s->windows[i];
        if (s->client == JAVA && !win->has_gap) {
            continue;
        }
        if (expired || win->has_gap) {
            allow_duplicates(s, win);
        }
        renumber(s, win);
    }
}

static bool expire_window(const struct sender *s, struct window *win)
{
    struct user *u = s->user;
    bool any = false;
    while (win->n && win->batches[0].expires_ns <= u->w->now_ns) {
        report_line(&u->w->report, "%s: batch %zu expires", u->name, win->batches[0].sent);
        drop_oldest(win);
        any = true;
    }
    if (any && win->n) {
        u->cluster->truth.sent[win->batches[0].sent].behind = 0;
    }
    return any;
}

void sender_expire(struct sender *s)
{
    bool expired = false;
    for (int32_t i = 0; i < STEADY_PARTITIONS; i++) {
        struct window *win = &s->windows[i];
        if (expire_window(s, win)) {
            expired = true;
            win->unresolved = s->client == JAVA;
            win->has_gap |= win->unresolved && !win->n;
            s->must_bump |= s->client == LIBRDKAFKA || s->transactional_id.n;
        }
        s->must_bump |= win->has_gap;
    }
    if (s->must_bump && !s->transactional_id.n) {
        bump(s, expired);
    }
}

// ---- requests --------------------------------------------------------------------------------

// Whether the batch at `at` may follow those before it in this round.
static bool may_send(const struct sender *s, const struct window *win, size_t at)
{
    return at < win->n && (s->client == LIBRDKAFKA || at == 0 || !win->batches[at].tried);
}

// Fills one request, and advances `next`, which has a position in each window.
static size_t fill(struct sender *s, int32_t leader, size_t next[STEADY_PARTITIONS],
                   struct outgoing *to)
{
    struct user *u = s->user;
    int32_t first = (int32_t)world_below(u->w, STEADY_PARTITIONS);
    size_t n = 0;
    for (int32_t k = 0; k < STEADY_PARTITIONS; k++) {
        int32_t i = (first + k) % STEADY_PARTITIONS;
        struct window *win = &s->windows[i];
        if (u->leaders[STEADY][i] != leader || !may_send(s, win, next[i]) ||
            (n && (s->client == LIBRDKAFKA || world_chance(u->w, 1, 3)))) {
            continue;
        }
        struct pending *p = &win->batches[next[i]++];
        p->tried = true;
        to[n++] = (struct outgoing){.partition = i,
                                    .sent = p->sent,
                                    .producer_id = s->producer_id,
                                    .producer_epoch = win->epoch,
                                    .sequence = p->sequence};
    }
    return n;
}

void sender_send(struct sender *s)
{
    struct user *u = s->user;
    unsigned waiting = sender_partitions(s);
    int32_t partition = (int32_t)world_below(u->w, STEADY_PARTITIONS);
    while (waiting && !(waiting & 1U << partition)) {
        partition = (partition + 1) % STEADY_PARTITIONS;
    }
    int32_t leader = waiting ? user_leader(u, STEADY, partition) : -1;
    size_t next[STEADY_PARTITIONS] = {0};
    size_t most = 1 + world_below(u->w, IN_FLIGHT_MAX);
    memset(s->requests, 0, sizeof(s->requests));
    s->answered = 0;
    for (size_t i = 0; i < most && leader >= 0; i++) {
        struct outgoing batches[STEADY_PARTITIONS];
        size_t n = fill(s, leader, next, batches);
        if (!n) {
            break;
        }
        for (size_t k = 0; k < n; k++) {
            s->requests[i][batches[k].partition] = batches[k].sent;
        }
        user_produce(
            u, leader,
            &(struct produce){STEADY, -1, s->transactional_id, batches, n, s->has_version_2});
    }
}

// ---- responses -------------------------------------------------------------------------------

static bool librdkafka_retries(int16_t key, int16_t error)
{
    switch (error) {
    case KERR_NOT_COORDINATOR:
    case KERR_COORDINATOR_NOT_AVAILABLE:
    case KERR_COORDINATOR_LOAD_IN_PROGRESS:
        return true;
    case KERR_CONCURRENT_TRANSACTIONS:
        return key != KAPI_produce;
    case KERR_UNKNOWN_TOPIC_OR_PARTITION:
        return key != KAPI_end_txn;
    case KERR_REQUEST_TIMED_OUT:
        return key != KAPI_end_txn && key != KAPI_add_partitions_to_txn;
    case KERR_LEADER_NOT_AVAILABLE:
    case KERR_NOT_LEADER_OR_FOLLOWER:
    case KERR_KAFKA_STORAGE_ERROR:
    case KERR_NOT_ENOUGH_REPLICAS:
    case KERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
        return key == KAPI_produce;
    default:
        return false;
    }
}

bool sender_retries(struct sender *s, int16_t error)
{
    return user_retries(s->user, error) &&
           (s->client == JAVA || librdkafka_retries(s->user->key, error));
}

static void acknowledge(struct sender *s, struct window *win, size_t at, int64_t offset)
{
    truth_on_acknowledged(&s->user->cluster->truth,
                          (struct ledger_batch){topic_names[STEADY], (int32_t)(win - s->windows),
                                                offset, win->batches[at].sent,
                                                .is_promised = true});
    for (size_t i = s->client == LIBRDKAFKA ? 0 : at; i <= at; i++) {
        win->batches[i].acknowledged = true;
    }
    win->stored_epoch = win->epoch;
    win->unresolved = false;
    if (win->batches[0].acknowledged) {
        drop_oldest(win);
    }
}

// As in Kafka, a deposed leader that has missed a producer's last batch refuses the next one.
static int16_t error_of(const struct user *u, const struct produce_response_partition *a)
{
    const struct topic *t = truth_topic(&u->cluster->truth, topic_names[STEADY]);
    bool deposed =
        a->error_code == KERR_OUT_OF_ORDER_SEQUENCE_NUMBER && u->cluster->stage != STAGE_DRILL &&
        !truth_leads(&t->partitions[a->index], u->broker) && excuse(u->w, EXCUSE_DEPOSED);
    return deposed ? KERR_NOT_LEADER_OR_FOLLOWER : a->error_code;
}

static int16_t take_result(struct sender *s, const struct produce_response_partition *a)
{
    struct window *win = &s->windows[a->index];
    size_t at = 0;
    while (win->batches[at].sent != s->requests[s->answered][a->index]) {
        must(++at < win->n);
    }
    int16_t error = error_of(s->user, a);
    if (!error) {
        acknowledge(s, win, at, a->base_offset);
        return KERR_NONE;
    }
    if (sender_retries(s, error)) {
        return KERR_NONE;
    }
    if (error != KERR_OUT_OF_ORDER_SEQUENCE_NUMBER || (at == 0 && !win->unresolved)) {
        return error;
    }
    win->has_gap |= at == 0;
    s->must_bump |= s->client == LIBRDKAFKA;
    return KERR_NONE;
}

int16_t sender_on_response(struct sender *s, const struct produce_response *response)
{
    must(response->responses_n == 1);
    const struct produce_response_topic *t = response->responses;
    int16_t error = KERR_NONE;
    for (int32_t i = 0; i < t->partition_responses_n; i++) {
        int16_t one = take_result(s, &t->partition_responses[i]);
        error = error ? error : one;
    }
    s->answered++;
    return error;
}
