// SPDX-License-Identifier: Apache-2.0
//
// Applies the batches of the metadata log to an image. The records of a metadata transaction
// (KIP-868) are held back until its end, and dropped if it is aborted. Kafka: MetadataBatchLoader.
#pragma once

#include "broker/cluster/kraft/image.h"

// Applies the batches at the start of *in that end below `high_watermark`, and moves *in behind
// them. A batch that is cut off stays there, and what precedes m->end is skipped.
//
// After an error the image may have a part of a batch, and must not be used. Records and levels
// that are unknown (ERR_UNSUPPORTED) are found before anything of their batch is applied.
must_check enum err kraft_replay(struct kraft_image *m, struct slice *in, int64_t high_watermark,
                                 struct buf *why);
