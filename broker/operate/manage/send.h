// SPDX-License-Identifier: Apache-2.0
//
// Sends one record, for the console. The result is {"partition": 2, "offset": 17}.
#pragma once

#include "broker/operate/manage/read.h"
#include "broker/operate/manage/write.h"

struct kmanage_send {
    struct ktask task;
    struct slice topic;
    struct kmanage_record record; // for example from kmanage_record_from_json()

    // Private.
    struct kwriter writer;
    struct ktask child;
    bool may_compress; // if the topic takes no batch of this size
};

void kmanage_send_begin(struct kmanage_send *op);
void kmanage_send_json(struct json *j, const struct kmanage_send *op);
void kmanage_send_fini(struct kmanage_send *op); // instead of ktask_fini()

// Sends the key, the value and the headers of a stored record again. Of `send`, the caller sets
// the topic and record.partition, and uses the task, the JSON and kmanage_send_fini().
struct kmanage_resend {
    struct kmanage_send send;
    struct slice topic;
    int32_t partition;
    int64_t offset;
    bool keeps_time;
    bool takes_uncommitted; // Without it, an aborted or pending record is refused.

    // Private.
    struct kreader reader;
    bool is_found;
};

void kmanage_resend_begin(struct kmanage_resend *op);
