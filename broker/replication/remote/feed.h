// SPDX-License-Identifier: Apache-2.0
//
// struct kfeed: reads and writes __remote_log_metadata as a client of the broker's own cluster. It
// keeps the list of segments of each partition that has a replica here. A write changes a list only
// when it is read back, so all brokers see the same changes in the same order.
// Kafka: TopicBasedRemoteLogMetadataManager.
#pragma once

#include "broker/base/names.h"
#include "broker/outbound/client/task.h"
#include "broker/storage/tier/list.h"

struct kremote;

// A partition whose list the feed keeps.
struct kfeed_log {
    struct kname key; // first
    // Set by the caller, who keeps the name of the topic valid.
    struct ktier_partition of;
    void (*on_change)(struct kfeed_log *l); // of the list, or of is_loaded
    void *owner;

    struct ktier_list list;
    // The list has all that was recorded before kfeed_add() or kfeed_refresh(). Until then it is
    // not empty, but unknown.
    bool is_loaded;

    uint8_t key_bytes[KTIER_ID + 4];
    struct kfeed_partition *at; // NULL: the topic does not exist yet
    int64_t next;               // the list has the records below this offset of the topic
    uint64_t wanted_round;      // a fetch with this number shows how far it has to be loaded
    bool has_changed;
    LIST_ENTRY(kfeed_log) link, waiting_link;
};

// An operation that appends records about one partition, all or none.
struct kfeed_write {
    struct ktask task; // first
    void (*done)(struct kfeed_write *w);
    void *owner;
    // After an error the records may still be appended. After a success, the list of that partition
    // has them, if the feed keeps one.
    int16_t error;

    struct kremote *remote;
    struct kcall *call;
    struct kfeed_partition *at;
    int64_t end; // the offset behind the records
    uint8_t key_bytes[KTIER_ID + 4];
    LIST_ENTRY(kfeed_write) link;
};

struct kfeed {
    struct knames logs;
    LIST_HEAD(, kfeed_log) homeless; // until the topic exists
    struct kfeed_partition *partitions;
    int32_t partitions_n;
    uint8_t topic_id[KTIER_ID];
    LIST_HEAD(, kfeed_reader) readers;
    LIST_HEAD(, kfeed_write) writes;
    uint64_t rounds;
    int64_t unreadable; // records that could not be decoded
    bool is_due;
    struct ktimer timer;
};

void kfeed_init(struct kremote *r);
void kfeed_fini(struct kremote *r);
void kfeed_run(struct kremote *r); // in each round

void kfeed_add(struct kremote *r, struct kfeed_log *l);
void kfeed_refresh(struct kremote *r, struct kfeed_log *l); // a new leader needs the latest list
void kfeed_remove(struct kremote *r, struct kfeed_log *l);

// The records must fit into one batch of 1 MB. Their `broker` and `event_ms` are set here.
void kfeed_write_begin(struct kremote *r, struct kfeed_write *w, const struct ktier_record *records,
                       size_t n);
void kfeed_write_cancel(struct kfeed_write *w); // `done` is not called
