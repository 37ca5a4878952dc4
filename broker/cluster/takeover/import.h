// SPDX-License-Identifier: Apache-2.0
//
// Turns the image of a KRaft log into the znodes that broker/cluster/zk reads, as a snapshot file
// of the controllers' tree. docs/decisions/0033 has the reasons for what is not a plain copy.
#pragma once

#include "broker/cluster/kraft/image.h"

struct kimport {
    struct buf snapshot;
    int64_t zxid; // of the snapshot; it depends only on the end of the log
};

// What the image does not say.
struct kimport_cluster {
    const char *id;
    const int32_t *voters;
    size_t voters_n;
};

// The image is published for that (broker/cluster/kraft/publish.h), and keeps its state.
// ERR_UNSUPPORTED: something has no form as a znode, and the log names each such thing.
must_check enum err kimport_make(const struct env *env, struct kraft_image *m,
                                 const struct kimport_cluster *cluster, struct kimport *to);
// The brokers that have replicas or are not fenced, ascending. A fenced broker without replicas is
// often one that has left without being unregistered.
const int32_t *kimport_brokers(const struct kraft_image *m, struct arena *mem, int32_t *n);
