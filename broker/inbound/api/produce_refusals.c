// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/api/produce_refusals.h"

#include "base/hash.h"
#include "base/mem.h"
#include "broker/wire/api.h"

enum {
    KEEP_MS = 300000,    // the default delivery timeout of librdkafka; Java's is shorter
    REFUSALS_MAX = 65536 // beyond it, the oldest refusal is dropped
};

struct key {
    int64_t producer_id;
    uint64_t place; // a hash of topic and partition
};

// The earliest refused batch of one producer in one partition.
struct krefusal {
    struct kname name; // first
    TAILQ_ENTRY(krefusal) link;
    struct key key;
    struct mono since;
    int16_t epoch, error;
    int32_t sequence;
    int32_t unreported; // the first sequence that this refusal has not failed yet
};

struct ksequence ksequence_of(struct slice topic, int32_t partition, struct slice records)
{
    struct kbatch b;
    if (kbatch_peek(records, &b) || b.magic != KBATCH_MAGIC || b.producer_id < 0) {
        return (struct ksequence){.producer_id = -1};
    }
    int64_t next = (int64_t)b.base_sequence + b.last_delta + 1;
    return (struct ksequence){.topic = topic,
                              .partition = partition,
                              .producer_id = b.producer_id,
                              .epoch = b.producer_epoch,
                              .first = b.base_sequence,
                              .next = (int32_t)(next & INT32_MAX),
                              .transactional = b.attributes & KBATCH_TRANSACTIONAL};
}

// Sequence numbers wrap from 2^31 - 1 to 0.
static bool is_after(int32_t a, int32_t b)
{
    int64_t distance = ((int64_t)a - b) & INT32_MAX;
    return distance > 0 && distance <= INT32_MAX / 2;
}

static bool is_retriable(int16_t error)
{
    switch (error) {
    case KERR_UNKNOWN_TOPIC_OR_PARTITION:
    case KERR_UNKNOWN_TOPIC_ID:
    case KERR_CONCURRENT_TRANSACTIONS:
    case KERR_NOT_LEADER_OR_FOLLOWER:
    case KERR_REQUEST_TIMED_OUT:
    case KERR_NOT_ENOUGH_REPLICAS:
    case KERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
    case KERR_KAFKA_STORAGE_ERROR:
        return true;
    default:
        return false;
    }
}

// Whether a batch with this result blocks the later batches of its producer.
static bool holds_up(const struct ksequence *s, int16_t error)
{
    if (s->transactional) {
        return error && error != KERR_OUT_OF_ORDER_SEQUENCE_NUMBER;
    }
    bool is_split = error == KERR_MESSAGE_TOO_LARGE && is_after(s->next - 1, s->first); // by Java
    return is_retriable(error) || is_split;
}

// ---- the table

void krefusals_init(struct krefusals *t, uint64_t seed)
{
    knames_init(&t->table, seed);
    TAILQ_INIT(&t->all);
}

static void drop(struct krefusals *t, struct krefusal *x)
{
    knames_del(&t->table, &x->name);
    TAILQ_REMOVE(&t->all, x, link);
    mem_free(x);
}

void krefusals_fini(struct krefusals *t)
{
    while (!TAILQ_EMPTY(&t->all)) {
        drop(t, TAILQ_FIRST(&t->all));
    }
    knames_fini(&t->table);
}

static struct key key_of(const struct krefusals *t, const struct ksequence *s)
{
    return (struct key){s->producer_id,
                        hash_bytes(t->table.seed, s->topic) + (uint32_t)s->partition};
}

// NULL: there is none, or it is outdated.
static struct krefusal *find(struct krefusals *t, const struct ksequence *s, struct mono now)
{
    if (s->producer_id < 0 || TAILQ_EMPTY(&t->all)) {
        return NULL;
    }
    struct key key = key_of(t, s);
    struct krefusal *x = (struct krefusal *)knames_get(&t->table, slice_of(&key, sizeof(key)));
    if (x && (x->epoch < s->epoch || mono_diff_ms(now, x->since) > KEEP_MS)) {
        drop(t, x);
        return NULL;
    }
    return x;
}

static void add(struct krefusals *t, const struct ksequence *s, int16_t error, struct mono now)
{
    if (t->table.n == REFUSALS_MAX) {
        drop(t, TAILQ_FIRST(&t->all));
    }
    struct krefusal *x = mem_alloc(sizeof(*x));
    *x = (struct krefusal){.name.name = slice_of(&x->key, sizeof(x->key)),
                           .key = key_of(t, s),
                           .since = now,
                           .epoch = s->epoch,
                           .error = error,
                           .sequence = s->first,
                           .unreported = s->next};
    knames_put(&t->table, &x->name);
    TAILQ_INSERT_TAIL(&t->all, x, link);
}

// ---- batches

bool krefusals_on_batch(struct krefusals *t, const struct ksequence *s, struct mono now)
{
    struct krefusal *x = find(t, s, now);
    if (!x || x->epoch != s->epoch) {
        return false;
    }
    if (!is_after(s->first, x->sequence)) { // the producer retries
        drop(t, x);
        return false;
    }
    return s->transactional || !is_after(x->unreported, s->first);
}

// The result of a batch behind the refused one.
static int16_t take_later(struct krefusals *t, struct krefusal *x, const struct ksequence *s,
                          int16_t error)
{
    if (!error) {
        drop(t, x);
    } else if (error == KERR_OUT_OF_ORDER_SEQUENCE_NUMBER && !is_after(x->unreported, s->first)) {
        x->unreported = s->next;
        return is_retriable(x->error) ? x->error : error;
    }
    return error;
}

// Results need not come in the order of the batches, because some wait for the log or the ISR.
int16_t krefusals_on_result(struct krefusals *t, const struct ksequence *s, int16_t error,
                            struct mono now)
{
    struct krefusal *x = find(t, s, now);
    if (s->producer_id < 0 || (x && x->epoch != s->epoch)) {
        return error;
    }
    if (x && is_after(s->first, x->sequence)) {
        return take_later(t, x, s, error);
    }
    if (holds_up(s, error)) {
        if (x) {
            drop(t, x);
        }
        add(t, s, error, now);
    }
    return error;
}
