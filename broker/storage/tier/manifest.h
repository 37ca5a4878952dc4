// SPDX-License-Identifier: Apache-2.0
//
// The layout of a segment in the bucket, which is that of Aiven's plug-in for Kafka. A segment is
// three objects, whose names are PREFIX TOPIC-TOPICID/PARTITION/OFFSET-SEGMENTID and a suffix.
#pragma once

#include "broker/storage/tier/record.h"

#define KTIER_LOG      ".log"
#define KTIER_INDEXES  ".indexes"
#define KTIER_MANIFEST ".rsm-manifest"

// Beyond these bounds a manifest counts as damaged.
enum {
    KTIER_CHUNKS_MAX = 1 << 20,   // with compression
    KTIER_MANIFEST_MAX = 8 << 20, // bytes; enough for so many chunks
    KTIER_INDEXES_MAX = 256 << 20 // bytes of the object .indexes
};

// The parts of the object .indexes, in their order.
enum ktier_index {
    KTIER_OFFSETS,
    KTIER_TIMES,
    KTIER_PRODUCERS,
    KTIER_EPOCHS,
    KTIER_ABORTS,
    KTIER_INDEX_KINDS
};

struct ktier_manifest {
    struct ktier_record segment; // of type KTIER_SEGMENT, with the size of the plain log
    struct {
        uint32_t at, n; // n is 0 for one that is missing
    } indexes[KTIER_INDEX_KINDS];
    uint32_t chunk_bytes; // of the plain log in each chunk but the last
    // With compression, where each chunk ends in the object .log. Otherwise NULL.
    const uint64_t *chunk_ends;
    size_t chunks_n;
};

void ktier_manifest_fmt(struct buf *to, const struct ktier_manifest *m);
// *m points only into the arena. After an error *why is a static text. ERR_UNSUPPORTED: the segment
// is encrypted, or has a later version. ERR_MALFORMED: anything else.
must_check enum err ktier_manifest_parse(struct slice text, struct arena *mem,
                                         struct ktier_manifest *m, const char **why);

// The name of the folder of a partition, with its last slash.
const char *ktier_folder_name(struct arena *mem, const char *prefix,
                              const struct ktier_partition *of);
// The same for the partition's backup, which Aiven's plug-in does not have.
const char *ktier_backup_folder_name(struct arena *mem, const char *prefix,
                                     const uint8_t topic_id[KTIER_ID], int32_t partition);
// The name of a segment's objects without their suffix. It needs `of`, `id`, `start` and `custom`,
// in which the plug-in may have recorded another prefix or name.
const char *ktier_segment_name(struct arena *mem, const char *prefix, const struct ktier_record *r);
// The reverse, for a name without the prefix. It sets `of`, `id` and `start`, and *suffix. False:
// the object belongs to no segment.
bool ktier_name_parse(struct slice name, struct ktier_record *r, struct slice *suffix);
