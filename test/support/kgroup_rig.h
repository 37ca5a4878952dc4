// SPDX-License-Identifier: Apache-2.0
//
// A coordinator of groups with a log in memory and clients that speak through the codec: a request
// and its answer are encoded and decoded in their version, and a request's memory goes with its
// answer, so that the sanitizer finds who looks at it later.
#pragma once

#include "broker/coordination/group/kgroup.h"

enum { KGROUP_RIG_PARTS = 3 };

struct kask {
    struct kask *next;
    struct kcoord_request *request; // NULL: it is answered
    struct arena asked, mem;
    int16_t key, version;
    struct mono at;
    const void *answer; // the response's struct; NULL: none yet
};

struct kgroup_rig_write {
    uint64_t id;
    int32_t partition;
    struct buf batch;
    bool appended; // it is in the log, but not committed yet
};

struct kgroup_settings kgroup_settings_default(void); // Kafka's defaults, seed 0

struct kgroup_rig {
    struct kgroup_coord *c;
    struct kcoord_out last; // of the last step, for its deadline
    struct kgroup_settings set;
    struct mono now;
    struct wall wall;
    int32_t parts; // of __consumer_offsets, KGROUP_RIG_PARTS at most
    struct buf logs[KGROUP_RIG_PARTS];
    int64_t ends[KGROUP_RIG_PARTS];
    bool loaded[KGROUP_RIG_PARTS];
    bool hold_writes; // they wait for kgroup_rig_written()
    int16_t write_error;
    struct kgroup_rig_write *writes;
    size_t writes_n, writes_cap;
    bool in_txn; // requests are, of this producer
    int64_t producer_id;
    struct kask *asks;
    size_t says, asks_open;
    // What the coordinator sees of its broker.
    struct kfeatures features;
    struct kgroup_config config; // of every group
    size_t batch_max;
    const char *hidden; // topics whose names begin with this may not be described, unless NULL
    bool must_reload[KGROUP_RIG_PARTS];
    size_t reloads;
    void (*on_share_state)(struct kgroup_rig *r, const struct kaction *a); // for share groups
    char said[1024];                                                       // the last line
};

// With Kafka's defaults, if set is NULL, and all partitions loaded.
void kgroup_rig_open(struct kgroup_rig *r, const struct kgroup_settings *set);
void kgroup_rig_close(struct kgroup_rig *r);
// Writes that came before are in the log then, even if they have not ended.
void kgroup_rig_load(struct kgroup_rig *r, int32_t partition);
void kgroup_rig_unload(struct kgroup_rig *r, int32_t partition);
void kgroup_rig_reload(struct kgroup_rig *r); // all partitions, as after a restart
// The oldest write ends. Its batch is in the log, unless there is an error; and even then it may
// be, if the partition was loaded meanwhile.
void kgroup_rig_written(struct kgroup_rig *r, int16_t error);
void kgroup_rig_append(struct kgroup_rig *r); // the oldest write is in the log, however it ends
// Creates or grows a topic, or deletes it if it has no partitions. `id` is the id's first byte.
void kgroup_rig_topic(struct kgroup_rig *r, const char *name, uint8_t id, int32_t partitions);
void kgroup_rig_pass(struct kgroup_rig *r, int64_t ms); // with every TICK that is due on the way
void kgroup_rig_step(struct kgroup_rig *r, struct kcoord_event ev);

// msg: the request's struct. The result lives until the rig is closed, or until it is dropped.
struct kask *kgroup_rig_ask(struct kgroup_rig *r, int16_t key, int16_t version, const void *msg,
                            const int16_t *refused);
void kgroup_rig_drop(struct kgroup_rig *r, struct kask **a); // it is answered
void kgroup_rig_gone(struct kgroup_rig *r, struct kask *a);  // its client has gone
