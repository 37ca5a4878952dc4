// SPDX-License-Identifier: Apache-2.0
//
// Brokers that coordinate transactions, each with a ktxn_coord, over the same logs of
// __transaction_state. Requests and answers go through the codec, and a request's memory goes with
// its answer, so that the sanitizer finds who looks at it later.
#pragma once

#include "broker/coordination/txn/ktxn.h"

enum { KTXN_RIG_PARTS = 2, KTXN_RIG_BROKERS = 3 };

struct ktxn_ask {
    struct ktxn_ask *next;
    struct kcoord_request *request; // NULL: it is answered, or its broker has crashed
    struct arena asked, mem;
    int16_t key, version;
    int broker;
    const void *answer; // the response's struct; NULL: none
};

struct ktxn_rig_write {
    int broker;
    uint64_t id;
    int32_t partition;
    struct buf batch;
    bool lost; // another broker leads, and its log has no such batch
    bool appended;
};

struct ktxn_rig_mark {
    int broker;
    uint64_t id;
    int32_t partition; // of __transaction_state
    int64_t producer_id;
    int16_t producer_epoch;
    bool commit;
    int8_t version;
    int32_t coordinator_epoch;
    struct arena mem;
    const struct transaction_log_value_topic *topics;
    int32_t topics_n;
    uint64_t left; // free for the test
};

struct ktxn_rig {
    struct ktxn_coord *coords[KTXN_RIG_BROKERS];
    struct kcoord_out last[KTXN_RIG_BROKERS]; // of the last steps, for their deadlines
    struct ktxn_settings set;
    struct mono now;
    struct wall wall;
    struct buf logs[KTXN_RIG_PARTS];
    int64_t ends[KTXN_RIG_PARTS];
    int leaders[KTXN_RIG_PARTS];
    int32_t epochs[KTXN_RIG_PARTS];
    int64_t next_id; // of producers
    bool no_ids;
    int16_t level;    // of transaction.version
    bool hold_writes; // they wait for ktxn_rig_written()
    int16_t write_error;
    struct ktxn_rig_write *writes;
    size_t writes_n, writes_cap;
    struct ktxn_rig_mark *marks;
    size_t marks_n, marks_cap;
    struct ktxn_ask *asks;
    size_t says;
};

void ktxn_rig_open(struct ktxn_rig *r); // broker 0 leads everything
void ktxn_rig_close(struct ktxn_rig *r);
void ktxn_rig_step(struct ktxn_rig *r, int broker, struct kcoord_event ev);
void ktxn_rig_pass(struct ktxn_rig *r, int64_t ms); // with every TICK that is due on the way

// Write i ends. Its batch is in the log if there is no error, and also after a timeout.
void ktxn_rig_written(struct ktxn_rig *r, size_t i, int16_t error);
void ktxn_rig_drop_mark(struct ktxn_rig *r, size_t i);
void ktxn_rig_marked(struct ktxn_rig *r); // all partitions have the markers of the oldest MARK

// Appends a record as another coordinator would, and loads its partition again.
void ktxn_rig_put(struct ktxn_rig *r, const char *id, const struct transaction_log_value *v);
// Decodes the last record of the id's partition, and returns the version of its value.
int16_t ktxn_rig_last(struct ktxn_rig *r, const char *id, struct arena *mem,
                      struct transaction_log_value *v);

// Another broker leads from now on. Of the writes under way the first `kept` are in its log.
void ktxn_rig_lead(struct ktxn_rig *r, int32_t partition, int broker, size_t kept);
// A broker begins anew, without its memory. It leads what it led, in a new epoch.
void ktxn_rig_crash(struct ktxn_rig *r, int broker, size_t kept);

// id: whose coordinator is asked; NULL: broker 0. The result lives until the rig is closed, or
// until it is dropped.
struct ktxn_ask *ktxn_rig_ask(struct ktxn_rig *r, const char *id, int16_t key, int16_t version,
                              const void *msg);
void ktxn_rig_drop(struct ktxn_rig *r, struct ktxn_ask **a);
