// SPDX-License-Identifier: Apache-2.0
//
// The metadata and the groups' offsets of a backup. A restore point has them. Releases without
// points have written them into a folder for each generation, which is an owner of the prefix:
//
//   PREFIX.reeve/cluster/GENERATION/metadata     a saved_cluster (metadata/saved.h)
//   PREFIX.reeve/cluster/GENERATION/groups-N     a saved_groups
//
// The calls block like those of the bucket, and have its errors.
#pragma once

#include "broker/metadata/saved.h"
#include "broker/replication/backup/point.h"

struct karchive {
    struct kbucket_call *call;
    const char *prefix;
    struct kmsg_uuid generation;
    struct arena *mem;                // for the results
    const struct backup_point *point; // or NULL
    int64_t until_ms; // later objects do not replace older groups of the point; 0: no limit
};

// *content becomes the object's struct.
must_check enum err karchive_get(const struct karchive *a, int32_t object, void **content,
                                 int64_t *time_ms);
// Fills to->generations. It does not use a->generation.
must_check enum err karchive_list(const struct karchive *a, struct restore_cluster_response *to);
