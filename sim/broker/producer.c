// SPDX-License-Identifier: Apache-2.0
//
// Two producers without transactions, each with up to five requests in flight. The plain one sends
// each batch once, with acks=1 or all. The idempotent one leaves its batches to a struct sender.
// It also sends batches with an epoch that it has left, and the leader must refuse those.
#include "broker/storage/batch/codec.h"
#include "sim/broker/pair.h"
#include "sim/broker/sender.h"

int32_t outgoing_records(size_t sent)
{
    return 1 + (int32_t)(sent % 3);
}

void outgoing_label(const struct cluster *c, size_t sent, uint8_t value[LEDGER_LABEL])
{
    be32_put(value, (uint32_t)sent);
    value[LEDGER_LABEL - 1] = c->ledger.site;
}

static void compress(struct buf *batch)
{
    struct buf packed = {0}, out = {0};
    struct kbatch b;
    must(kbatch_peek(buf_slice(batch), &b) == ERR_OK);
    plog_pack(KBATCH_SNAPPY, b.records, &packed);
    b.attributes |= KBATCH_SNAPPY;
    kbatch_encode(&out, &b, buf_slice(&packed));
    buf_fini(&packed);
    buf_fini(batch);
    *batch = out;
}

static struct slice encode(struct user *u, int topic, const struct outgoing *o, bool transactional)
{
    uint8_t value[600] = {0};
    struct buf batch = {0};
    struct kbatch_builder m;
    outgoing_label(u->cluster, o->sent, value);
    int64_t ms = u->cluster->truth.sent[o->sent].ms;
    bool is_large = o->sent % (u->w->opt.tiered ? 8 : 16) == 0;
    bool has_keys = cluster_compacts(u->cluster, topic);
    kbatch_begin(&m, &batch, transactional ? KBATCH_TRANSACTIONAL : 0, ms);
    for (int32_t i = 0; i < outgoing_records(o->sent); i++) {
        uint8_t key = (uint8_t)((o->sent + 37 * (size_t)i) % KEYS);
        value[LEDGER_LABEL] = (uint8_t)i; // a batch that is sent again may overlap its first copy
        bool is_tombstone = topic == KEYED && i == 2;
        kbatch_put(&m, has_keys ? slice_of(&key, 1) : SLICE_NULL,
                   is_tombstone ? SLICE_NULL
                                : slice_of(value, is_large ? sizeof(value) : LEDGER_LABEL + 1),
                   ms);
    }
    if (transactional || (o->producer_id >= 0 && u->w->opt.plant != PLANT_NO_SEQUENCE)) {
        kbatch_set_producer(&m, o->producer_id, o->producer_epoch, o->sequence);
    }
    kbatch_end(&m);
    if (u->cluster->compresses && o->sent % 3) {
        compress(&batch);
    }
    struct slice bytes = arena_copy(&u->mem, buf_slice(&batch));
    buf_fini(&batch);
    return bytes;
}

void user_produce(struct user *u, int32_t broker, const struct produce *p)
{
    struct produce_request_partition parts[STEADY_PARTITIONS];
    for (size_t i = 0; i < p->batches_n; i++) {
        parts[i] = (struct produce_request_partition){
            .index = p->batches[i].partition,
            .records = encode(u, p->topic, &p->batches[i], p->transactional_id.n)};
    }
    struct produce_request_topic t = {.name = slice_str(topic_names[p->topic]),
                                      .partition_data = parts,
                                      .partition_data_n = (int32_t)p->batches_n};
    struct produce_request q = {p->transactional_id, p->acks, BROKER_TIMEOUT_MS, &t, 1};
    if (u->w->opt.plant == PLANT_EARLY_ACK) {
        q.acks = 1;
    }
    user_ask(u, broker, KAPI_produce, p->adds ? 12 : 9, &q);
}

// ---- plain --------------------------------------------------------------------------------------

struct plain {
    struct user user;
    int topic;
    int16_t acks;
    size_t sent[IN_FLIGHT_MAX], answered; // in this round
    int64_t offset;                       // of the last batch that it has acknowledged
};

static void begin_plain(struct user *u)
{
    struct plain *p = (struct plain *)u;
    int topic = u->cluster->stage == STAGE_STORM && world_chance(u->w, 2, 3) ? SCRATCH : STEADY;
    topic = world_chance(u->w, 1, 5) ? KEYED : topic;
    struct outgoing o = {.partition = (int32_t)world_below(
                             u->w, topic == KEYED ? KEYED_PARTITIONS : STEADY_PARTITIONS),
                         .producer_id = -1};
    int32_t leader = user_leader(u, topic, o.partition);
    size_t n = world_chance(u->w, 1, 4) ? 1 + world_below(u->w, IN_FLIGHT_MAX) : 1;
    p->acks = world_chance(u->w, 1, 2) ? 1 : -1;
    p->topic = topic;
    p->answered = 0;
    p->offset = -1;
    for (size_t i = 0; i < n && leader >= 0; i++) {
        o.sent = p->sent[i] = truth_new_sent(&u->cluster->truth, 0, 0);
        user_produce(u, leader, &(struct produce){topic, p->acks, SLICE_NULL, &o, 1, false});
    }
}

static void on_plain_answer(struct user *u, int16_t key, const void *answer)
{
    struct plain *p = (struct plain *)u;
    const struct produce_response_partition *a =
        ((const struct produce_response *)answer)->responses->partition_responses;
    size_t sent = p->sent[p->answered++];
    (void)key;
    if (user_failed(u, a->error_code)) {
        return;
    }
    const char *topic = topic_names[p->topic];
    truth_on_acknowledged(
        &u->cluster->truth,
        (struct ledger_batch){topic, a->index, a->base_offset, sent, .is_promised = p->acks == -1});
    if (p->acks == -1 && truth_follows(&u->cluster->truth, topic, a->index)) {
        // The scratch topic may have been deleted and created again in between.
        if (p->topic != SCRATCH && a->base_offset < p->offset) {
            report_fail(&u->w->report, "batch %zu has overtaken one of its connection", sent);
        }
        p->offset = a->base_offset;
    }
    user_succeed(u);
}

const struct role plain_producer_role = {"plain producer", sizeof(struct plain), 80, false,
                                         begin_plain,      on_plain_answer};

// ---- idempotent ---------------------------------------------------------------------------------

struct producer {
    struct user user;
    struct sender sender;
    bool is_zombie; // the batch of this round has a fenced epoch
};

// Returns whether it has used the round. The reversal of a link may forget a producer.
static bool send_as_zombie(struct user *u, const struct sender *s)
{
    int32_t partition = (int32_t)world_below(u->w, STEADY_PARTITIONS);
    int16_t stored = s->windows[partition].stored_epoch;
    if (!stored || u->cluster->pair || user_is_affected(u) || !world_chance(u->w, 1, 4)) {
        return false;
    }
    struct outgoing o = {.partition = partition,
                         .sent = truth_new_sent(&u->cluster->truth, 0, 0),
                         .producer_id = s->producer_id,
                         .producer_epoch = (int16_t)(stored - 1)};
    user_produce(u, user_leader(u, STEADY, partition),
                 &(struct produce){STEADY, -1, SLICE_NULL, &o, 1, false});
    return true;
}

static void on_zombie_answer(struct user *u, const struct produce_response *a)
{
    int16_t error = a->responses->partition_responses->error_code;
    (void)user_retries(u, error);
    if (!error && !user_is_affected(u)) {
        report_fail(&u->w->report, "a fenced epoch has stored a batch of %s", u->name);
    }
}

// A log accepts any sequence from a producer that it does not know, so new producers matter.
static void begin_round(struct user *u)
{
    struct producer *p = (struct producer *)u;
    struct sender *s = &p->sender;
    if (!s->user || (!sender_partitions(s) && world_chance(u->w, 1, 10))) {
        sender_init(s, u, SLICE_NULL);
    }
    if (s->producer_id < 0) {
        struct init_producer_id_request q = {.producer_id = -1, .producer_epoch = -1};
        int32_t partition = (int32_t)world_below(u->w, STEADY_PARTITIONS);
        user_ask(u, user_leader(u, STEADY, partition), KAPI_init_producer_id, 4, &q);
        return;
    }
    if (!sender_partitions(s) && world_chance(u->w, 1, 20)) {
        s->epoch++; // a client may take a new epoch at any time
    }
    p->is_zombie = send_as_zombie(u, s);
    if (p->is_zombie) {
        return;
    }
    sender_expire(s);
    for (uint64_t n = world_below(u->w, world_chance(u->w, 1, 5) ? 12 : 2); n > 0; n--) {
        sender_add(s, (int32_t)world_below(u->w, STEADY_PARTITIONS), 0);
    }
    sender_send(s);
}

static void on_answer(struct user *u, int16_t key, const void *answer)
{
    struct sender *s = &((struct producer *)u)->sender;
    if (key == KAPI_init_producer_id) {
        const struct init_producer_id_response *a = answer;
        if (!user_failed(u, a->error_code)) {
            sender_set_producer(s, a->producer_id, a->producer_epoch);
        }
        return;
    }
    if (((struct producer *)u)->is_zombie) {
        on_zombie_answer(u, answer);
        return;
    }
    unsigned before = sender_partitions(s);
    int16_t error = sender_on_response(s, answer);
    if (error) {
        user_end(u, error);
    } else if (sender_partitions(s) != before) {
        user_succeed(u);
    }
}

const struct role producer_role = {"producer", sizeof(struct producer), 100, false, begin_round,
                                   on_answer};
