// SPDX-License-Identifier: Apache-2.0
//
// What a backup holds of the cluster's metadata, and what a cluster lacks of a backup.
#pragma once

#include "broker/metadata/metadata.h"
#include "broker/metadata/saved.h"

// It points into the arena and into the metadata.
struct saved_cluster *kcontents_of(const struct kmetadata *meta, struct arena *mem);
// Changes a backup into what a client may see of it (KSAVED_READ).
void kcontents_show(const struct kmetadata *meta, struct saved_cluster *c, struct arena *mem);

struct kcontents_change {
    struct slice path; // of an entity
    struct kcluster_setting *settings;
    int32_t settings_n;
};

// What the cluster lacks, either of the ACLs or of the other entities. A key that it has keeps its
// value. What cannot be restored goes to to->losses. Returns the number of changes, behind which
// there is room for one more.
int32_t kcontents_find_missing(const struct kmetadata *meta, const struct saved_cluster *c,
                               bool of_acls, struct arena *mem, struct restore_cluster_response *to,
                               struct kcontents_change **changes);
