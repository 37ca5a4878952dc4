// SPDX-License-Identifier: Apache-2.0
//
// Shared by the tests of the broker's log: a log directory with one log on the crash disk of a fake
// env, and batches to append.
#pragma once

#include "broker/storage/log/plog.h"
#include "test/support/fake_env.h"

#define PKIT_DIR "/kafka"
#define PKIT_LOG PKIT_DIR "/t-0"

struct pkit {
    struct fake_env *f;
    struct plog_conf conf;
    struct plog_dir *dir;
    struct plog *log; // topic t, partition 0
    struct wall now;
    int32_t leader_epoch; // of pkit_append()
};

void pkit_init(struct pkit *k, uint64_t seed); // small segments and index intervals; not yet open
void pkit_fini(struct pkit *k);
enum err pkit_open(struct pkit *k);
enum err pkit_close(struct pkit *k, bool clean);
void pkit_must_open(struct pkit *k);
void pkit_reopen(struct pkit *k, bool clean);
void pkit_reboot(struct pkit *k, bool power); // without closing anything

// A batch of n records with the values "<tag> 0", "<tag> 1" ... producer -1: none.
struct pkit_batch {
    const char *tag;
    int n;
    int64_t ms; // of the first record; each of the others is a millisecond later
    int64_t producer;
    int16_t epoch;
    int32_t sequence;
    int16_t attributes;
    const char *key; // of all records; NULL: none
    bool tombstone;  // they have no value
};

void pkit_make(struct buf *b, const struct pkit_batch *what);
struct plog_appended pkit_append(struct pkit *k, const struct pkit_batch *what);
int64_t pkit_put(struct pkit *k, const char *tag, int n); // returns the base offset; must succeed

// Appends a message of format 0 or 1 with the key "key".
void pkit_message(struct buf *b, int8_t format, int64_t offset, int8_t attributes, int64_t time_ms,
                  struct slice value);
// Appends n such messages as a log stores them, from this offset on. Their values are "m", and
// their times equal their offsets. With a codec they are inside of one message.
void pkit_messages(struct buf *b, int8_t format, int8_t codec, int64_t offset, int n);

// Prints "offset:value " or "offset:key=value " for each record from `offset` on and below `limit`,
// as a consumer reads them.
void pkit_text(struct pkit *k, int64_t offset, int64_t limit, struct buf *out);

// All steps of an append, and of a search, in one call.
void plog_append(struct plog *log, uint8_t *batch, size_t n, int32_t leader_epoch, struct wall now,
                 struct plog_appended *r);
int16_t plog_find(struct plog *log, int64_t offset, int64_t limit, size_t max_bytes,
                  bool first_whole, struct plog_range *r);
enum err pkit_retain(struct plog *log, struct wall now); // retention, and the deletion
