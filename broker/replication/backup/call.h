// SPDX-License-Identifier: Apache-2.0
//
// struct kbackup_call: a transfer that reads or writes the state of a backup, or deletes a piece.
// The caller chooses one of the three functions as its `run`.
#pragma once

#include "broker/replication/backup/state.h"
#include "broker/replication/remote/transfer.h"
#include "broker/storage/files/file.h"

struct kbackup_call {
    struct ktransfer transfer; // first
    const char *folder;
    char etag[KBUCKET_ETAG_MAX]; // reading sets it, and writing requires it

    // For reading.
    bool audits;                // it also compares the state with a listing of the folder
    int32_t leader_epoch;       // of the caller, to whom the pieces of later leaders are no strays
    struct kbackup_state found; // zero if there is none, or it is damaged
    bool is_damaged;
    int64_t sound_end;            // where the first piece begins that the listing lacks
    struct kbackup_piece *strays; // pieces that the state does not name
    size_t strays_n, strays_cap;

    const struct kbackup_state *state; // to be written
    struct kbackup_piece piece;        // to be deleted
};

must_check enum err kbackup_call_read(struct ktransfer *t);
must_check enum err kbackup_call_write(struct ktransfer *t);
must_check enum err kbackup_call_delete(struct ktransfer *t);
void kbackup_call_free(struct kbackup_call **c);

// The blocking call behind the first. ERR_NOTFOUND: there is no state. ERR_MALFORMED: it is
// damaged, and c->why says so.
must_check enum err kbackup_get_state(struct kbucket_call *c, const char *folder,
                                      struct kbackup_state *s);
