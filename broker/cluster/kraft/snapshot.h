// SPDX-License-Identifier: Apache-2.0
//
// A snapshot of the metadata log: record batches with a header, the voters, the records that make
// an image, and a footer. Kafka: RecordsSnapshotWriter, MetadataImage.write.
#pragma once

#include "broker/cluster/kraft/image.h"

// Takes a snapshot in pieces of any size.
struct kraft_loader {
    enum err (*take)(void *ctx, const struct kraft_record *r, struct buf *why); // gets each record
    void *ctx;
    struct kraft_image *image; // NULL: the owner has set `take`, and zeroed the rest
    struct buf rest;           // the beginning of a batch
    int64_t records_n;
    bool has_begun, has_ended;
};

// The image must be new. It gets the end `id`. After an error it must not be used.
void kraft_loader_init(struct kraft_loader *l, struct kraft_image *m, struct kraft_position id);
must_check enum err kraft_loader_put(struct kraft_loader *l, struct slice piece, struct buf *why);
// ERR_CORRUPT: the pieces were not a whole snapshot.
must_check enum err kraft_loader_finish(struct kraft_loader *l, struct buf *why);
void kraft_loader_fini(struct kraft_loader *l);
// All of these for a snapshot that is in memory.
must_check enum err kraft_snapshot_decode(struct kraft_image *m, struct kraft_position id,
                                          struct slice bytes, struct buf *why);

// Appends the snapshot of an image, in the record versions of m->level, with the epoch of m->end
// and with m->timestamp_ms. Equal images give equal bytes. As in Kafka, a level that is too low for
// directories, ELR or controllers leaves them out. ERR_UNSUPPORTED: it is too low for the image's
// SCRAM credentials or tokens. Without a level all is written, but Kafka cannot start on it.
must_check enum err kraft_snapshot_encode(struct buf *b, const struct kraft_image *m,
                                          struct buf *why);

enum { KRAFT_SNAPSHOT_NAME_MAX = 48 };

// The file's name, OFFSET-EPOCH.checkpoint.
void kraft_snapshot_name(struct kraft_position id, char name[KRAFT_SNAPSHOT_NAME_MAX]);
