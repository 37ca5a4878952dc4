// SPDX-License-Identifier: Apache-2.0
//
// Sends one record, for the console. The result is {"partition": 2, "offset": 17}.
#pragma once

#include "broker/manage/write.h"

struct kmanage_send {
    struct ktask task;
    struct slice topic;
    struct kmanage_record record; // for example from kmanage_record_from_json()

    // Private.
    struct kwriter writer;
    struct ktask child;
};

void kmanage_send_begin(struct kmanage_send *op);
void kmanage_send_json(struct json *j, const struct kmanage_send *op);
void kmanage_send_fini(struct kmanage_send *op); // instead of ktask_fini()
