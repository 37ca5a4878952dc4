// SPDX-License-Identifier: Apache-2.0
//
// The partitions that this broker leads or follows. Their logs are opened, configured, closed and
// deleted when the news of the cluster says so.
#pragma once

#include "broker/server/image.h"
#include "broker/server/replica.h"
#include "broker/server/topics.h"

// Tries again to open the logs for which there was no space. Now and then.
void kpartitions_reopen(struct kbroker *b);
// Whether the cluster has this broker among the in-sync replicas.
bool kpartition_is_in_sync(const struct kbroker *b, const struct kpartition *p);
// Begins what a partition needs to follow the latest decision.
void kpartition_update(struct kbroker *b, struct kpartition *p);
void kpartitions_on_metadata(struct kbroker *b, const struct kmetadata_delta *d);
// Looks at all replicas again, because the broker stops or a directory has changed.
void kpartitions_update(struct kbroker *b);
void kpartitions_free(struct kbroker *b); // when all logs are closed

// Finds a partition that can serve. NULL: there is none, and *error is for the client. epoch: the
// leader epoch that the client has sent, or -1.
struct kpartition *kpartition_find(struct kbroker *b, struct slice topic, int32_t index,
                                   int32_t epoch, int16_t *error);
// The same for a replica in any role. t may be NULL.
struct kpartition *kpartition_find_open(const struct ktopic *t, int32_t index, int16_t *error);
// What a task has seen of a log; `appended`: so many bytes are new in it.
void kpartition_saw(const struct kwork *w, size_t appended);
void kpartitions_saw(struct ktask *t); // the same for all logs of a task that appends nothing
// An event for the core of a partition. Its actions are carried out.
void kpartition_step(struct kbroker *b, struct kpartition *p, struct kpart_event ev);
// A step of the core, and no operation: w->done comes from this step or from a later one.
void kpartition_await_commit(struct kpartition *p, int64_t offset, struct kcommit_wait *w);
void kpartition_count(struct kpartition *p, int what, int64_t n);        // what: KTRAFFIC_*
void kpartitions_listen(struct kbroker *b, struct kreplica_listener *l); // before the first update
