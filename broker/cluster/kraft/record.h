// SPDX-License-Identifier: Apache-2.0
//
// One record of Kafka's metadata log, as a struct and as bytes. record.def has the types, and
// broker/wire/messages/metadata_records.def the fields.
//
// In this folder, a function that fails appends the reason to `why`: one or more sentences for the
// operator, without the last full stop. ERR_UNSUPPORTED means that a newer or much older Kafka has
// written the metadata, and ERR_CORRUPT that it is damaged or contradicts itself.
#pragma once

#include "broker/wire/batch.h"
#include "broker/wire/kmsg.h"

#define KRAFT_RELEASE_MAX "4.4" // the latest release of Kafka whose records are known

enum {
    KRAFT_CONTROL = 64,
    KRAFT_BATCH_BYTES_MAX = 64 * 1024 * 1024 // Kafka writes 8 MiB at most
};

enum kraft_type {
#define RECORD(NAME, number, ...) KRAFT_##NAME##_RECORD = (number),
#include "broker/cluster/kraft/record.def"
#undef RECORD
};

struct kraft_record {
    enum kraft_type type;
    int16_t version;
    union {
        char body; // where each of the others begins
#define RECORD(NAME, number, version_max, type, member, text) struct type member;
#include "broker/cluster/kraft/record.def"
#undef RECORD
    };
};

static inline bool kraft_is_control(enum kraft_type type)
{
    return (int)type >= KRAFT_CONTROL;
}

// A record of the type's highest version, whose fields have their defaults.
struct kraft_record kraft_record_of(enum kraft_type type);
const char *kraft_record_name(enum kraft_type type);
void kraft_record_fmt(struct buf *b, const struct kraft_record *r); // for tests; shows secrets

// The strings of *r point into `from`, and its arrays into the arena.
must_check enum err kraft_record_decode(const struct krecord *from, bool is_control,
                                        struct arena *a, struct buf *why, struct kraft_record *r);
// The same for all b->count records of a batch, whose checksum is checked.
must_check enum err kraft_batch_decode(const struct kbatch *b, struct arena *a, struct buf *why,
                                       struct kraft_record **records);
// The name of a field whose string is too long for a record, or NULL.
const char *kraft_record_find_long(const struct kraft_record *r);
// Appends the value of a record without such a field, in r->version.
void kraft_record_encode(struct buf *b, const struct kraft_record *r);
// Appends a batch of n > 0 records. Either all are control records, or none is.
void kraft_batch_encode(struct buf *b, int64_t offset, int32_t epoch, int64_t now_ms,
                        const struct kraft_record *records, size_t n);
