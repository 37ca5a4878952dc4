// SPDX-License-Identifier: Apache-2.0
//
// struct kframe: what the coordinators have in common. They keep their state
// in the partitions of an internal topic, serve the ids of the loaded partitions, hold responses
// back until their writes have ended, and collect the actions of a step.
#pragma once

#include <stdarg.h>

#include "broker/base/names.h"
#include "broker/base/timers.h"
#include "broker/coordination/frame/step.h"
#include "broker/wire/batch.h"

enum kframe_state { KFRAME_UNLOADED, KFRAME_LOADING, KFRAME_LOADED, KFRAME_FAILED };

enum { KFRAME_REFUSED_MAX = 16 };

// A partition, and what its last load has found.
struct kframe_part {
    enum kframe_state state;
    const char *failure;                  // why the log cannot be read, or NULL
    size_t strays;                        // records whose id belongs to another partition
    size_t explained;                     // the strays that the other hash puts into this partition
    char stray_id[64];                    // of the first stray
    size_t skipped;                       // records and batches that cannot be read
    int64_t skipped_at;                   // the offset of the first skipped record
    uint64_t refused[KFRAME_REFUSED_MAX]; // hashes of the ids that are not served
    size_t refused_n;
};

// The first member of a coordinator.
struct kframe {
    const char *topic;
    const char *content; // of the topic, for log lines: "groups"
    struct kframe_part *parts;
    int32_t parts_n, parts_used; // all partitions, and those that are not UNLOADED
    enum kcoord_hash hash;
    struct ktimers timers;
    struct knames writes; // struct kframe_write
    uint64_t last_id;     // of a WRITE or MARK
    // The rest belongs to the current step.
    bool other_hash; // a load has ended whose strays were all stored with the other hash
    struct mono now;
    struct wall wall;
    struct arena mem;
    struct kaction *actions;
    size_t actions_n, actions_cap;
};

// A request that waits for writes. Its response has an error for each item (group or partition).
struct kwaiter {
    const struct kcoord_request *request;
    void (*respond)(struct kframe *f, const struct kwaiter *t);
    int64_t producer_id; // the result of InitProducerId
    int16_t producer_epoch;
    uint64_t errand; // of a share group that waits instead of a request
    int32_t writes, items_n;
    int16_t errors[];
};

// A write in flight. It is the first member of the coordinator's own struct for a write.
struct kframe_write {
    struct kname name; // first: the bytes of the id
    uint64_t id;
    struct kwaiter *waiter; // may be NULL
    int32_t item, items_n;  // the waiter's items that depend on this write
    bool has_any_size;      // for the action
};

void kframe_init(struct kframe *f, const char *topic, const char *content, uint64_t seed);
// Waiting requests get no response. free_write() is called for each write in flight.
void kframe_fini(struct kframe *f, void (*free_write)(void *write));

// ---- steps and actions

// Drops the actions and the memory of the last step.
void kframe_begin_step(struct kframe *f, struct mono now, struct wall wall);
struct kcoord_out kframe_end_step(const struct kframe *f);
struct kaction *kframe_act(struct kframe *f, enum kaction_type type);
// Returns n structs of a response in the memory of this step, each field at its default.
void *kframe_make(struct kframe *f, const struct kmsg_struct *type, int32_t n);
void kframe_respond(struct kframe *f, const struct kcoord_request *request, const void *msg);
void kframe_set_timer(struct kframe *f, struct ktimer *t, int64_t ms);
void kframe_log(struct kframe *f, enum log_level level, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
void kframe_log_about(struct kframe *f, enum log_level level, uint64_t subject, const char *prefix,
                      const char *fmt, va_list ap);

// ---- writes (write.c)

// Replaces the content of b with the key or value of a record: a version, then the message.
void kframe_encode(struct buf *b, const struct kmsg_struct *type, int16_t version, const void *msg);
// Returns the empty batch of the write, which is valid until the next action.
struct buf *kframe_begin_write(struct kframe *f, struct kframe_write *w, int32_t partition);
void *kframe_find_write(const struct kframe *f, uint64_t id); // the write must be in flight
void *kframe_take_write(struct kframe *f, uint64_t id);       // also removes it from the table
// Passes the result of a write to its waiter, which responds after its last write.
void kframe_end_write(struct kframe *f, const struct kframe_write *w, int16_t error);

struct kwaiter *kwaiter_new(const struct kcoord_request *r, int32_t items_n,
                            void (*respond)(struct kframe *f, const struct kwaiter *t));
void kwaiter_add(struct kwaiter *t, struct kframe_write *w, int32_t item, int32_t items_n);
// Sets the error of those items that have none yet.
void kwaiter_fail(struct kwaiter *t, int32_t item, int32_t items_n, int16_t error);
// Responds and frees the waiter, unless one of its writes is in flight.
void kwaiter_end_if_done(struct kframe *f, struct kwaiter *t);

// ---- partitions

// Adopts the event's number of partitions and hash, unless a partition is in use: a change of
// either would move the ids. If it returns true, the caller creates its own partitions again.
bool kframe_resize(struct kframe *f, const struct kcoord_event *load);
int32_t kframe_partition(const struct kframe *f, struct slice id);
enum kframe_state kframe_state(const struct kframe *f, int32_t partition); // UNLOADED if unknown
// Returns the error that keeps this broker from serving an id, or 0.
int16_t kframe_status(const struct kframe *f, struct slice id);
// Returns false if the partition was added while others were loaded, so that no id maps to it.
bool kframe_begin_load(struct kframe *f, int32_t partition);
// Calls take() for each record of a RECORDS event. A record is skipped if it is damaged or if
// take() returns false.
void kframe_take_records(struct kframe *f, const struct kcoord_event *ev,
                         bool (*take)(void *coord, int32_t partition, const struct kbatch *b,
                                      const struct krecord *r));
// Decodes a key or value after its version into the memory of this step. Returns false on an error.
bool kframe_decode(struct kframe *f, struct kin *in, struct kmsg_form form, void *msg);
// Returns whether a loaded record's id belongs to the partition. If not, the end of the load warns.
bool kframe_belongs(struct kframe *f, int32_t partition, struct slice id);
// Counts a record that cannot be read (offset -1 if unknown). The end of the load logs an error,
// and the rest of the partition is served.
void kframe_skip(struct kframe *f, int32_t partition, int64_t offset);
// Takes one id of a loading partition out of service. Returns false if there are too many.
bool kframe_refuse(struct kframe *f, int32_t partition, struct slice id);
// `error` is that of the LOADED event. Returns whether the partition is served.
bool kframe_end_load(struct kframe *f, int32_t partition, int16_t error);
void kframe_unload(struct kframe *f, int32_t partition);
