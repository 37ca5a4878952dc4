// SPDX-License-Identifier: Apache-2.0
//
// Writes the files of format.h. Each directory is formatted by one rename, of its meta.properties.
// metadata.log.dir comes first, so an interrupted format never leaves a node that has a cluster id
// but lacks its voters and users.
#pragma once

#include "broker/cluster/format/format.h"

struct kformat_order {
    // cluster_id NULL: that of the other directories, or a new one. directory_id zero: a new one.
    struct kformat format;
    bool ignores_formatted;         // formats the other directories, instead of refusing
    void (*new_id)(uint8_t id[16]); // a random one
};

// Appends a line for each directory to `report`, and sets o->format.cluster_id. That stays NULL if
// nothing was formatted and no directory has one. Logs why it refuses or fails.
must_check enum err kformat_prepare(struct env *env, const struct ksettings *s,
                                    struct kformat_order *o, struct arena *mem, struct buf *report);
