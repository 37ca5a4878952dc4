// SPDX-License-Identifier: Apache-2.0
//
// struct kfeed: reads and writes __remote_log_metadata as a client of the broker's own cluster. It
// keeps the list of segments of each partition that has a replica here. A write changes a list only
// when it is read back, so all brokers see the same changes in the same order.
// Kafka: TopicBasedRemoteLogMetadataManager.
#pragma once

#include "broker/base/findings.h"
#include "broker/base/names.h"
#include "broker/outbound/client/task.h"
#include "broker/replication/remote/wait.h"
#include "broker/storage/tier/list.h"

struct kremote;

enum { KFEED_KEY = KTIER_ID + 4 }; // a topic id and the index of a partition

// A partition whose list the feed keeps.
struct kfeed_log {
    struct kname key; // first
    // Set by the caller, who keeps the name of the topic valid.
    struct ktier_partition of;
    void (*on_change)(struct kfeed_log *l); // of the list, or of is_loaded; it only makes a note
    // Only for records that are no list (marks.h). `record` is NULL if the earlier ones are void.
    void (*on_record)(struct kfeed_log *l, const struct ktier_record *record, int64_t offset);
    void *owner;
    const struct plog_state *state; // this and `epochs` are those of the replica's log
    const struct plog_epochs *epochs;

    struct ktier_list list;
    // The list has all that was recorded before kfeed_add() or kfeed_refresh(). Until then it is
    // not empty, but unknown.
    bool is_loaded;
    struct kremote_waits waits; // woken like on_change, and when the broker stops

    uint8_t key_bytes[KFEED_KEY];
    struct kfeed_partition *at; // NULL: the topic does not exist yet
    int64_t next;               // the list has the records below; INT64_MAX: it awaits a rewind
    uint64_t wanted_round;      // of ListOffsets, which shows how far it has to be loaded
    LIST_ENTRY(kfeed_log) waiting_link; // while it has `at`, and is not loaded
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
    int64_t end; // the offset behind the records; 0: they are not written yet
    uint8_t key_bytes[KFEED_KEY];
    LIST_ENTRY(kfeed_write) link;
};

// A partition of __remote_log_metadata. It is read once for all its logs, and from its start again
// for those that are added later.
struct kfeed_partition {
    int32_t index, leader;
    int32_t logs_n;
    LIST_HEAD(, kfeed_log) waiting;
    bool needs_rewind;
    struct kfeed_reader *reader; // whose fetch has it
    int64_t next, top;           // where reading goes on, and the furthest it has been
    int32_t epoch;               // of the batch before `next`
    bool is_behind;              // it may have records from `next` on
    int64_t start, end;          // according to ListOffsets
    uint64_t round, wanted_round;
    bool is_lost; // `next` was out of range
};

struct kfeed {
    struct knames logs;
    struct kfeed_partition *partitions;
    int32_t partitions_n; // 0: the topic does not exist
    uint8_t topic_id[KTIER_ID];
    LIST_HEAD(, kfeed_reader) readers;
    LIST_HEAD(, kfeed_write) writes; // that wait to be read back
    struct ktask bounds;             // asks for the starts and the ends
    struct kcall *starts, *ends;
    bool is_asking;
    uint64_t rounds;
    int64_t unreadable;              // records that could not be decoded
    int32_t unloaded;                // lists
    struct mono loaded_until;        // when there was last none of those, or one was loaded
    char why[KFINDING_TEXT_MAX / 2]; // of the last failure
    bool is_due;
    struct ktimer timer;
};

void kfeed_init(struct kremote *r);
void kfeed_fini(struct kremote *r);
void kfeed_on_metadata(struct kremote *r);
void kfeed_run(struct kremote *r); // in each round
void kfeed_stop(struct kremote *r);
void kfeed_find(const struct kremote *r, struct kfindings *to);

void kfeed_add(struct kremote *r, struct kfeed_log *l);
void kfeed_refresh(struct kremote *r, struct kfeed_log *l); // a new leader needs the latest list
// Like kfeed_refresh(), but the list stays in use meanwhile.
void kfeed_catch_up(struct kremote *r, struct kfeed_log *l);
bool kfeed_has_caught_up(const struct kfeed_log *l);
void kfeed_remove(struct kremote *r, struct kfeed_log *l);
struct kfeed_log *kfeed_get(const struct kremote *r, const struct ktier_partition *of); // or NULL
void kfeed_key_of(const struct ktier_partition *of, uint8_t key[KFEED_KEY]);
// Whether this broker leads the partition of __remote_log_metadata that has the records of `of`,
// and with `has_read` also has read it to its end.
bool kfeed_leads(const struct kremote *r, const struct ktier_partition *of, bool has_read);

// The records must fit into one batch of 1 MB. Their `broker` and `event_ms` are set here. It needs
// r->client.
void kfeed_write_begin(struct kremote *r, struct kfeed_write *w, const struct ktier_record *records,
                       size_t n);
void kfeed_write_cancel(struct kfeed_write *w); // `done` is not called; also for one that has ended

// ---- between the files of the feed

void kfeed_set_due(struct kremote *r);
void kfeed_apply(struct kremote *r, struct kfeed_partition *at, struct slice batches);
void kfeed_on_progress(struct kremote *r, struct kfeed_partition *at);
void kfeed_reload(struct kremote *r, struct kfeed_partition *at); // it has lost records
void kfeed_rewind(struct kfeed_partition *at);
void kfeed_readers_run(struct kremote *r);
void kfeed_readers_fini(struct kremote *r);
void kfeed_writes_run(struct kremote *r);
void kfeed_writes_fail(struct kremote *r); // those that wait to be read back
