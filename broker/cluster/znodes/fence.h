// SPDX-License-Identifier: Apache-2.0
//
// While the metadata of a cluster move between an external service and the controllers, and after
// that, /cluster/id of the side that they leave is "moved:NODE:ID". NODE has run the move. Every
// broker takes that for another cluster and stays away, also one of Apache Kafka.
//
// A snapshot for an external service has a fence, too: "moved:NODE@ZXID:ID", with the zxid of the
// source's fence. So the file of a cancelled move is harmless if somebody restores it.
//
// A cluster that has gone back to Kafka in KRaft mode has "moved:kafka-SNAPSHOT:ID".
#pragma once

#include "base/slice.h"

#define KFENCE_PREFIX "moved:"
#define KFENCE_BACK   KFENCE_PREFIX "kafka-"

static inline bool kfence_is_up(struct slice id)
{
    return slice_has_prefix(id, SLICE_LIT(KFENCE_PREFIX));
}

// The id of the cluster, with a fence or without.
static inline struct slice kfence_cluster_id(struct slice id)
{
    if (!kfence_is_up(id)) {
        return id;
    }
    struct slice rest = slice_skip(id, strlen(KFENCE_PREFIX));
    const uint8_t *colon = memchr(rest.p, ':', rest.n);
    return slice_skip(rest, colon ? (size_t)(colon - rest.p) + 1 : 0);
}
