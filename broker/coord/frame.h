// SPDX-License-Identifier: Apache-2.0
//
// struct kframe: what the coordinators of groups and of transactions have in common. Both keep
// their state in the partitions of an internal topic, speak for the ids of those that are loaded
// here, and collect the actions of a step. The owner zeroes it and sets the topic.
#pragma once

#include <stdarg.h>

#include "base/mtime.h"
#include "broker/coord/step.h"
#include "broker/wire/batch.h"

enum kframe_state {
    KFRAME_AWAY,
    KFRAME_LOADING,
    KFRAME_HERE,
    KFRAME_BROKEN // its log cannot be read
};

enum { KFRAME_REFUSED_MAX = 16 };

struct kframe_part {
    enum kframe_state state;
    size_t strays;      // records of this load whose id belongs to another partition
    size_t explained;   // those of them that the other hash puts here
    char stray_id[64];  // of the first one
    size_t skipped;     // records and batches of this load that cannot be read
    int64_t skipped_at; // the offset of the first one
    uint64_t refused[KFRAME_REFUSED_MAX]; // hashes of the ids that are not served
    size_t refused_n;
};

struct kframe {
    const char *topic;
    struct kframe_part *parts;
    int32_t parts_n, parts_used; // all; those that are not AWAY
    enum kcoord_hash hash;
    // Of this step.
    bool other_hash; // a load has ended whose strays were all stored with the other hash
    struct mono now;
    struct wall wall;
    struct arena mem;
    struct kaction *actions;
    size_t actions_n, actions_cap;
};

void kframe_fini(struct kframe *f);

// Drops the actions and the memory of the last step.
void kframe_begin_step(struct kframe *f, struct mono now, struct wall wall);
struct kcoord_out kframe_end_step(const struct kframe *f);
struct kaction *kframe_act(struct kframe *f, enum kaction_type type);
// Memory of this step for n structs of an answer, each field at its default.
void *kframe_make(struct kframe *f, const struct kmsg_struct *type, int32_t n);
void kframe_respond(struct kframe *f, const void *request, const void *msg);
// Returns the empty batch of the write, which is valid until the next action.
struct buf *kframe_write(struct kframe *f, uint64_t id, int32_t partition);
void kframe_log(struct kframe *f, enum log_level level, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
void kframe_log_about(struct kframe *f, enum log_level level, uint64_t subject, const char *prefix,
                      const char *fmt, va_list ap);

// Takes the topic's number of partitions and its hash, unless a partition is in use: a change of
// either moves the ids. True: the caller makes its own partitions anew.
bool kframe_resize(struct kframe *f, const struct kcoord_event *load);
int32_t kframe_partition(const struct kframe *f, struct slice id);
// False: the partition was added while others are led here, and no id is in it yet.
bool kframe_begin_load(struct kframe *f, int32_t partition);
void kframe_end_load(struct kframe *f, int32_t partition, bool good);
void kframe_unload(struct kframe *f, int32_t partition);
enum kframe_state kframe_state(const struct kframe *f, int32_t partition); // AWAY if it is unknown
// For the id of a record that is being loaded. One that belongs to another partition is counted,
// and the end of the load logs a warning.
bool kframe_belongs(struct kframe *f, int32_t partition, struct slice id);
// Counts what a load cannot read at this offset (-1: not known). The end of the load logs an error,
// and the rest of the partition is served.
void kframe_skip(struct kframe *f, int32_t partition, int64_t offset);
// Takes one id of a partition that is being loaded out of service. False: there are too many.
bool kframe_refuse(struct kframe *f, int32_t partition, struct slice id);
// Calls take() for each record of the batches, which were unpacked, and skips those that are
// damaged or that it refuses. False: the bytes are no batches.
bool kframe_each_record(struct kframe *f, int32_t partition, struct slice batches,
                        bool (*take)(void *ctx, const struct kbatch *b, const struct krecord *r),
                        void *ctx);
// Why this broker cannot speak for an id; 0: it can.
int16_t kframe_status(const struct kframe *f, struct slice id);
