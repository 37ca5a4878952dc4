// SPDX-License-Identifier: Apache-2.0
//
// Plans what `reeve kafka topic undelete` writes to the metadata. It is a pure function of what the
// brokers have in their trash (docs/decisions/0057).
#pragma once

#include "broker/wire/kmsg.h"

struct kundeletion_answer {
    int32_t broker;
    const struct list_trash_response *has;
};

struct kundeletion {
    struct arena *mem;
    const struct kundeletion_answer *answers; // for the id of the topic
    int32_t answers_n;
    const int32_t *members; // of the cluster, also those that are down
    int32_t members_n;
    int32_t present_n;  // partitions that an interrupted run has brought back
    bool is_renamed;    // the topic gets another name
    bool has_strangers; // a broker runs, and keeps no deleted topics
    bool is_forced;

    const char *obstacle;          // why nothing is done, with the way out; NULL: there is none
    const struct trash_note *note; // of the last deletion; NULL: no broker has it
    struct adopt_folders_request request; // without the name and the id
    int64_t *ends;                        // for each partition of the request
    int32_t unsure_n;                     // partitions that may lack acknowledged records
    bool has_open_txn;
};

void kundeletion_plan(struct kundeletion *u);
// The groups that a broker has saved, or NULL if it has no note of the last deletion.
const struct trash_note *kundeletion_note_of(const struct kundeletion *u,
                                             const struct kundeletion_answer *a);
