// SPDX-License-Identifier: Apache-2.0
//
// The origin of a cluster that was taken over: what the znodes keep of the KRaft log beside its
// metadata. A cluster without the first of these znodes was not taken over.
//
//   /cluster/kraft            the origin, as lines KEY=NUMBER: epoch, offset, and feature.NAME
//   /cluster/kraft/voters     the ids of Kafka's voters, with commas; until most have joined
//   /cluster/kraft/N          broker N had replicas or was not fenced. The znode has its epoch, if
//                             a clean stop with that can be trusted
#pragma once

#include "broker/cluster/kraft/image.h"
#include "broker/cluster/znodes/znodes.h"

struct ktakeover_level {
    struct slice name;
    int16_t level;
};

struct ktakeover_origin {
    struct kraft_position end;      // of the log that was imported
    struct ktakeover_level *levels; // all above 0, with metadata.version and kraft.version
    size_t levels_n;
};

void ktakeover_origin_encode(struct buf *b, const struct kraft_image *m);
// False: the text is malformed.
bool ktakeover_origin_decode(struct slice text, struct arena *a, struct ktakeover_origin *o);
