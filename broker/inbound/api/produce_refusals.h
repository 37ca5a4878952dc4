// SPDX-License-Identifier: Apache-2.0
//
// struct krefusals: the batches of idempotent producers that were refused recently. A producer has
// several batches in flight, and those behind a refused one must fail in the same way:
//
// - A log accepts any sequence from a producer that it does not know. If it stored the second
//   batch, the first could never follow, and librdkafka would report it as delivered.
// - If the log knows the producer, it reports OUT_OF_ORDER_SEQUENCE_NUMBER. librdkafka then takes a
//   new epoch and resends the unacknowledged batches of all partitions, which stores some twice.
//
// So a batch behind one with a retriable error gets that error, too. Behind a batch that is too
// large, which Java splits and sends again, it is out of order. Both happen once for each batch,
// because a producer may give up the first one. As in Kafka, a transactional batch is never stored
// ahead of one that was refused for any reason.
#pragma once

#include <sys/queue.h>

#include "base/mtime.h"
#include "broker/base/names.h"
#include "broker/wire/batch.h"

struct krefusals {
    struct knames table;
    TAILQ_HEAD(, krefusal) all; // oldest first
};

// A batch as its producer numbers it.
struct ksequence {
    struct slice topic; // its name or its id, as the request has it
    int32_t partition;
    int64_t producer_id; // -1: the batch has no sequence
    int16_t epoch;
    int32_t first, next; // of its first record, and of the next batch
    bool transactional;
};

struct ksequence ksequence_of(struct slice topic, int32_t partition, struct slice records);

void krefusals_init(struct krefusals *t, uint64_t seed);
void krefusals_fini(struct krefusals *t);
// A batch arrives. True: it may be stored only if the log has the batch before it.
bool krefusals_on_batch(struct krefusals *t, const struct ksequence *s, struct mono now);
// A batch has its result. Returns the error for the response.
int16_t krefusals_on_result(struct krefusals *t, const struct ksequence *s, int16_t error,
                            struct mono now);
