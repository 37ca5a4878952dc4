// SPDX-License-Identifier: Apache-2.0
//
// The snapshot that a format writes: record batches with a header, the first voters, metadata
// records and a footer. Of the metadata only SCRAM credentials and feature levels matter here.
#pragma once

#include "broker/cluster/format/format.h"
#include "broker/cluster/kraft/dir.h"

// Sets the voters, the users and the features of *f, each if the snapshot has any. ERR_CORRUPT,
// ERR_UNSUPPORTED.
must_check enum err kformat_snapshot_decode(struct slice bytes, struct arena *mem,
                                            struct kformat *f);
// The voters get the endpoint name `listener`. The snapshot has no metadata.version and no
// directory ids, so Kafka cannot start from it.
void kformat_snapshot_encode(struct buf *b, const struct kformat *f, const char *listener);
