// SPDX-License-Identifier: Apache-2.0
//
// What the coordinators of groups and of transactions ask their caller to do. Only the latter
// marks.
#pragma once

#include "base/buf.h"
#include "base/log.h"
#include "broker/wire/api.h"

enum kaction_type {
    KACTION_ANSWER, // answer: msg is the response's struct, for the request's key and version
    KACTION_WRITE,  // write: append the batch to that partition, with acks=all
    KACTION_MARK,   // mark: write markers until all have theirs, or `partition` is unloaded
    KACTION_SAY     // say: a line for the log
};

struct kaction {
    enum kaction_type type;
    union {
        struct {
            const void *request; // of the event
            const void *msg;
        } answer;
        struct {
            uint64_t id; // for WRITTEN
            int32_t partition;
            struct buf batch; // may be taken over by leaving an empty buf here
        } write;
        struct {
            uint64_t id; // for MARKED
            int32_t partition;
            int64_t producer_id;
            int16_t producer_epoch;
            bool commit;
            bool inherited; // the transaction began under another coordinator
            int32_t coordinator_epoch;
            const struct transaction_log_value_topic *topics; // that get a marker
            int32_t topics_n;
        } mark;
        struct {
            enum log_level level;
            uint64_t subject; // for log_some(): clients cause lines as often as they like
            const char *text;
        } say;
    };
};
