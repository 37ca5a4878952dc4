// SPDX-License-Identifier: Apache-2.0
//
// Two producers without transactions. The plain one sends each batch once, with acks=1 or all. The
// idempotent one has up to five batches in flight, and repeats them until they are acknowledged.
#include "sim/broker/user.h"

int32_t outgoing_records(size_t sent)
{
    return 1 + (int32_t)(sent % 3);
}

void user_produce(struct user *u, int32_t broker, const struct outgoing *o)
{
    enum plant plant = u->w->opt.plant;
    uint8_t value[600] = {0};
    struct buf batch = {0};
    struct kbatch_maker m;
    be32_put(value, (uint32_t)o->sent);
    kbatch_begin(&m, &batch, o->transactional_id.n ? KBATCH_TRANSACTIONAL : 0, CLOCK_EPOCH_MS);
    for (int32_t i = 0; i < outgoing_records(o->sent); i++) {
        kbatch_put(&m, SLICE_NULL, slice_of(value, o->sent % 16 ? 4 : sizeof(value)),
                   CLOCK_EPOCH_MS);
    }
    if (o->transactional_id.n || (o->producer_id >= 0 && plant != PLANT_NO_SEQUENCE)) {
        kbatch_set_producer(&m, o->producer_id, o->producer_epoch, o->sequence);
    }
    kbatch_end(&m);
    struct produce_request_partition p = {.index = o->partition, .records = buf_slice(&batch)};
    struct produce_request_topic t = {slice_str(topic_names[o->topic]), &p, 1};
    struct produce_request q = {o->transactional_id, o->acks, BROKER_TIMEOUT_MS, &t, 1};
    if (plant == PLANT_EARLY_ACK) {
        q.acks = 1;
    }
    user_ask(u, broker, KAPI_produce, 9, &q);
    buf_fini(&batch);
}

const struct produce_response_partition *produce_result(const void *answer)
{
    const struct produce_response *a = answer;
    must(a->responses_n == 1);
    must(a->responses[0].partition_responses_n == 1);
    return a->responses[0].partition_responses;
}

// As in Kafka, a deposed leader that has missed a producer's last batch refuses the next one.
int16_t produce_error(const struct user *u, const void *answer)
{
    const struct produce_response_partition *a = produce_result(answer);
    const struct topic *t = truth_topic(&u->cluster->truth, topic_names[STEADY]);
    bool deposed = a->error_code == KERR_OUT_OF_ORDER_SEQUENCE_NUMBER &&
                   !truth_leads(&t->partitions[a->index], u->broker);
    return deposed ? KERR_NOT_LEADER_OR_FOLLOWER : a->error_code;
}

// ---- plain -----------------------------------------------------------------------------------

struct plain {
    struct user user;
    struct outgoing last;
};

static void begin_plain(struct user *u)
{
    struct outgoing *o = &((struct plain *)u)->last;
    *o = (struct outgoing){.producer_id = -1};
    o->topic = u->cluster->stage == STAGE_STORM && world_chance(u->w, 2, 3) ? SCRATCH : STEADY;
    o->partition = (int32_t)world_below(u->w, STEADY_PARTITIONS);
    o->acks = world_chance(u->w, 1, 2) ? 1 : -1;
    o->sent = truth_new_sent(&u->cluster->truth, 0, 0);
    user_produce(u, user_leader(u, o->topic, o->partition), o);
}

static void on_plain_answer(struct user *u, int16_t key, const void *answer)
{
    const struct outgoing *o = &((struct plain *)u)->last;
    const struct produce_response_partition *a = produce_result(answer);
    (void)key;
    if (user_failed(u, a->error_code)) {
        return;
    }
    if (o->acks == -1 && !u->cluster->truth.lost) {
        truth_on_acknowledged(&u->cluster->truth, o->sent, a->base_offset);
    }
    user_succeed(u);
}

const struct role plain_producer_role = {"plain producer", sizeof(struct plain), 80, false,
                                         begin_plain,      on_plain_answer};

// ---- idempotent ------------------------------------------------------------------------------

struct window {
    size_t sent[IN_FLIGHT_MAX]; // not acknowledged, oldest first
    size_t n, newest;
    int32_t sequence; // of the oldest
};

struct producer {
    struct user user;
    bool has_id;
    struct outgoing next;
    struct window windows[STEADY_PARTITIONS];
    bool failed; // a batch of this round has, so the later ones are repeated, too
};

static void begin_round(struct user *u)
{
    struct producer *p = (struct producer *)u;
    p->next.partition = (int32_t)world_below(u->w, STEADY_PARTITIONS);
    int32_t leader = user_leader(u, STEADY, p->next.partition);
    if (!p->has_id) {
        struct init_producer_id_request q = {.producer_id = -1, .producer_epoch = -1};
        user_ask(u, leader, KAPI_init_producer_id, 4, &q);
        return;
    }
    // A partition accepts any sequence from an unknown producer, so the first batch goes alone.
    struct window *win = &p->windows[p->next.partition];
    size_t want =
        win->sequence && world_chance(u->w, 1, 3) ? 1 + world_below(u->w, IN_FLIGHT_MAX) : 1;
    while (win->n < want) {
        win->newest = truth_new_sent(&u->cluster->truth, 0, win->newest);
        win->sent[win->n++] = win->newest;
    }
    p->failed = false;
    p->next.sequence = win->sequence;
    for (size_t i = 0; i < win->n; i++) {
        p->next.sent = win->sent[i];
        user_produce(u, leader, &p->next);
        p->next.sequence += outgoing_records(win->sent[i]);
    }
}

static void on_answer(struct user *u, int16_t key, const void *answer)
{
    struct producer *p = (struct producer *)u;
    if (key == KAPI_init_producer_id) {
        const struct init_producer_id_response *a = answer;
        p->has_id = !user_failed(u, a->error_code);
        p->next = (struct outgoing){.topic = STEADY,
                                    .acks = -1,
                                    .producer_id = a->producer_id,
                                    .producer_epoch = a->producer_epoch};
        return;
    }
    struct window *win = &p->windows[p->next.partition];
    const struct produce_response_partition *a = produce_result(answer);
    p->failed = p->failed || user_failed(u, produce_error(u, answer));
    if (!p->failed) {
        truth_on_acknowledged(&u->cluster->truth, win->sent[0], a->base_offset);
        win->sequence += outgoing_records(win->sent[0]);
        memmove(win->sent, win->sent + 1, --win->n * sizeof(*win->sent));
        user_succeed(u);
    }
}

const struct role producer_role = {"producer", sizeof(struct producer), 100, false, begin_round,
                                   on_answer};
