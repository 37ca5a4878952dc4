// SPDX-License-Identifier: Apache-2.0
//
// Images of a host's disk, as a volume snapshot makes them. The records and the metadata count as
// two volumes, also on a node with both roles. An empty buffer is the image of an empty volume.
#pragma once

#include "sim/host.h"

enum volume { VOLUME_RECORDS, VOLUME_METADATA };

void image_take(struct buf *image, const struct host *h, enum volume v);
void image_put(const struct buf *image, struct host *h, enum volume v); // while the host is down
