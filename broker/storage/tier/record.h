// SPDX-License-Identifier: Apache-2.0
//
// The records of the topic __remote_log_metadata, which lists the segments in the bucket. Their
// values are Kafka's. What this broker adds is in a header of the record, which Kafka ignores.
// Kafka: RemoteLogMetadataSerde.
#pragma once

#include "base/arena.h"
#include "broker/storage/files/epochs.h"
#include "broker/wire/batch.h"

#define KTIER_TOPIC "__remote_log_metadata"

enum { KTIER_ID = 16, KTIER_TOPIC_MAX = 249 };

struct ktier_partition {
    struct slice topic;
    uint8_t topic_id[KTIER_ID];
    int32_t index;
};

enum ktier_record_type { KTIER_SEGMENT, KTIER_UPDATE, KTIER_REMOVAL };
// The states of a segment, and those of the removal of a deleted partition.
enum { KTIER_COPYING, KTIER_COPIED, KTIER_DELETING, KTIER_DELETED };
enum { KTIER_REMOVAL_MARKED, KTIER_REMOVAL_STARTED, KTIER_REMOVAL_FINISHED };
#define KTIER_UNDELETED INT64_MAX // as kept_until_ms, it revokes the earlier records of a removal

struct ktier_record {
    enum ktier_record_type type;
    struct ktier_partition of;
    int8_t state;
    int32_t broker;
    int64_t event_ms;

    // Not for KTIER_REMOVAL.
    uint8_t id[KTIER_ID];
    struct slice custom; // what the plug-in has stored; null: nothing

    // Only for KTIER_SEGMENT.
    int64_t start, last;             // its first and last offset
    int64_t max_ms;                  // its greatest timestamp
    int32_t size;                    // of the .log file
    const struct plog_epoch *epochs; // at least one; epochs and offsets ascend
    int32_t epochs_n;
    bool has_no_aborts; // false: it may have an index of aborted transactions

    // The header. Without it the numbers are -1.
    int32_t leader_epoch; // of the writer
    union {
        int64_t log_start;     // the ISR has deleted all records below; -1: not said
        int64_t kept_until_ms; // KTIER_REMOVAL: the topic may be undeleted until then
    };
    int64_t indexes_crc; // CRC-32C of the object .indexes; -1: not said
};

// Adds a record to a batch.
void ktier_record_put(struct kbatch_builder *m, const struct ktier_record *r);
// *r points into the record and the arena. ERR_UNSUPPORTED: a type or version that is not known.
// ERR_MALFORMED: it is no such record, or its offsets, epochs or size are impossible.
must_check enum err ktier_record_decode(const struct krecord *from, struct arena *mem,
                                        struct ktier_record *r);
// Which of the n partitions of the topic has the records of a partition.
// Kafka: RemoteLogMetadataTopicPartitioner.
int32_t ktier_record_partition(const struct ktier_partition *of, int32_t n);

// What ktier_record_decode() demands of the fields.
bool ktier_partition_is_possible(const struct ktier_partition *of);
bool ktier_record_is_possible(const struct ktier_record *r);
// Reads the tagged fields of a struct, and returns the bytes of one, or null.
struct slice ktier_tagged_field(struct kin *in, uint64_t tag);
