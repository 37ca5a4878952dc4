// SPDX-License-Identifier: Apache-2.0
//
// What a backup has of one partition: a state, and the pieces that it names. A piece is a run of
// record batches, byte for byte as in the log.
//
// Releases without restore points have written each state and each piece as an object, in the
// folder of ktier_backup_folder_name(). Those are only read. The entry of a point becomes a state
// in memory, whose pieces are parts of packs.
#pragma once

#include "broker/outbound/bucket/bucket.h"
#include "broker/storage/files/epochs.h"
#include "broker/wire/kmsg.h"

#define KBACKUP_STATE      "state"
#define KBACKUP_OFFSET_MAX (INT64_MAX / 2)

enum {
    KBACKUP_PIECES_MAX = 1 << 18,
    KBACKUP_EPOCHS_MAX = 1 << 18,
    KBACKUP_STATE_MAX = 16 << 20,  // bytes, which is enough for both
    KBACKUP_PIECE_MAX = INT32_MAX, // bytes; a piece has at least one batch, however large
    KBACKUP_NAME_MAX = 64          // of an object within its folder, with the NUL
};

struct kbackup_piece {
    int64_t start, end; // offsets; its first batch may begin below `start`
    uint64_t nonce;     // no name is used twice, so a late deletion cannot hit another piece
    int32_t epoch;      // of the leader that has written it
    uint32_t size, crc; // CRC-32C
    bool is_sparse;     // compaction has removed some of its offsets
    bool is_packed;     // it lies in the pack with this round and nonce, from `at` on
    int64_t round;
    uint32_t at;
};

// Each piece begins where the one before it ends.
struct kbackup_pieces {
    struct kbackup_piece *v;
    size_t n, cap;
};

struct kbackup_state {
    int32_t leader_epoch; // of its writer
    int64_t writes;       // of this object, so far
    int64_t time_ms;
    // The log's start and high watermark. Records before the first piece are in tiered segments.
    int64_t start, end;
    struct plog_epochs epochs;    // of those offsets
    struct kbackup_pieces pieces; // the last one ends at `end`
};

void kbackup_state_fini(struct kbackup_state *s);
void kbackup_state_encode(const struct kbackup_state *s, struct buf *to);
// After an error *s is zero. ERR_UNSUPPORTED: a later version. ERR_CORRUPT: anything else.
must_check enum err kbackup_state_decode(struct slice bytes, struct kbackup_state *s);
// Reads the object in a partition's folder, and blocks like the calls of the bucket. ERR_NOTFOUND:
// there is no state. ERR_MALFORMED: it is damaged, and c->why says so.
must_check enum err kbackup_state_get(struct kbucket_call *c, const char *folder,
                                      struct kbackup_state *s);
// *s must be zero. An extent without batches becomes a piece of size 0.
void kbackup_state_of_entry(const struct backup_partition *entry, int64_t point_ms,
                            struct kbackup_state *s);

void kbackup_pieces_add(struct kbackup_pieces *all, const struct kbackup_piece *p);
void kbackup_pieces_fini(struct kbackup_pieces *all);
// The piece of the list that has the same name, or NULL.
const struct kbackup_piece *kbackup_pieces_find(const struct kbackup_pieces *all,
                                                const struct kbackup_piece *p);

// The name of a piece within the folder of ktier_backup_folder_name().
void kbackup_piece_fmt(const struct kbackup_piece *p, char name[KBACKUP_NAME_MAX]);
// The reverse. It sets `start`, `epoch` and `nonce`. False: it is not the name of a piece.
bool kbackup_piece_parse(const char *name, struct kbackup_piece *p);
