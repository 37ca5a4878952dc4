// SPDX-License-Identifier: Apache-2.0
//
// Writes, reads and deletes the three objects of one segment (storage/tier/manifest.h). The calls
// block like those of the bucket, and have its errors. `name` is that of ktier_segment_name().
#pragma once

#include "broker/outbound/bucket/bucket.h"
#include "broker/storage/files/file.h"
#include "broker/storage/tier/manifest.h"

// A closed segment on the disk.
struct kobjects_source {
    struct ktier_record segment;
    struct plog_file *log; // its first segment.size bytes
    struct slice indexes[KTIER_INDEX_KINDS];
    uint32_t chunk_bytes; // rsm.config.chunk.size
    bool compresses;      // rsm.config.compression.enabled
    bool guesses;         // rsm.config.compression.heuristic.enabled
    bool keeps_damage;    // its batches are not checked

    int64_t indexes_crc; // out
    bool is_damaged;     // out: the error is about the file, not about the bucket
};

// Checks every batch and the aborted transactions as readers do, and then writes the objects, the
// manifest last. Beside a chunk that it compresses, it needs little memory for any size.
must_check enum err kobjects_put(struct kbucket_call *c, const char *name,
                                 struct kobjects_source *from);
// ERR_CORRUPT also for a manifest that cannot be used.
must_check enum err kobjects_get_manifest(struct kbucket_call *c, const char *name,
                                          struct arena *mem, struct ktier_manifest *m);
// Reads all of .indexes into the empty *bytes, to which `parts` then point. A `crc` other than -1
// is compared.
must_check enum err kobjects_get_indexes(struct kbucket_call *c, const char *name,
                                         const struct ktier_manifest *m, int64_t crc,
                                         struct buf *bytes, struct slice parts[KTIER_INDEX_KINDS]);
// Reads n bytes of the plain log. With compression, they must be exactly one chunk.
must_check enum err kobjects_get_log(struct kbucket_call *c, const char *name,
                                     const struct ktier_manifest *m, uint64_t at, uint8_t *p,
                                     size_t n);
// The manifest goes first, so that a restore finds no segment that lacks an object.
must_check enum err kobjects_delete(struct kbucket_call *c, const char *name);
