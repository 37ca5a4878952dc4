// SPDX-License-Identifier: Apache-2.0
//
// struct klayout: what a reader or a writer knows of its topic, and how it renews that.
#pragma once

#include "broker/operate/manage/manage.h"

struct klayout {
    int32_t partitions;  // 0: they are not known yet
    struct kmsg_uuid id; // zero before Kafka 2.8
    struct mono asked;
    struct kcall *call; // private
};

void klayout_ask(struct klayout *l, struct ktask *t, struct slice topic);
// Call it in the next stage. Returns the topic, whose partitions have valid indexes. NULL: there is
// no answer. The first time that fails the task. Later only a topic that was created anew does,
// because the requests to the leaders tell whether other failures matter.
const struct metadata_response_topic *klayout_take(struct klayout *l, struct ktask *t,
                                                   struct slice topic);
bool klayout_is_stale(const struct klayout *l, const struct ktask *t);
// Fails the task if the topic lacks the partition.
bool klayout_check(const struct klayout *l, struct ktask *t, struct slice topic, int32_t partition);
// Explains the error code that a call of ktask_send_to_leaders() has for a partition.
struct kfailure klayout_failure(struct ktask *t, struct slice topic, int32_t partition,
                                int16_t code, struct slice message, const struct kcall *call);
