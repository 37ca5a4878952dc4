// SPDX-License-Identifier: Apache-2.0
//
// Gives a running server or ensemble the state of a snapshot that a client of the admin server
// sends:
//
//   RECEIVING   the file arrives and goes to the disk, and clients are served as before
//   DRAINING    no more writes are accepted, and what was accepted becomes durable
//   INSTALLING  clients are disconnected, and the snapshot replaces the data in one durable step
//   ELECTING    only in an ensemble: the leader has resigned, and waits for the next epoch
//   LOGGING     only standalone: the first transaction of a later epoch becomes durable
//
// The new state begins with an epoch of its own, so clients that have seen later zxids of the old
// one come back. That epoch is also later than those of the snapshot's nodes, which may come from
// another service, so that zxids stay good fencing tokens. What was there before is kept in
// version-2/replaced. If anything fails, the server goes on with what it had.
//
// In an ensemble the leader does this, and the snapshot gets a zxid at the end of its epoch. To Zab
// it is that leader's last proposal, which only the leader has. With the highest zxid it wins the
// next election, and the others get the snapshot, because its log no longer reaches back to them.
// If they elect a leader without it, it gets their state instead. So all members are restored, or
// none. It keeps its followers until the snapshot is installed, so that they do not elect earlier.
#pragma once

#include "base/buf.h"
#include "env.h"

struct node;
struct disk_event;

struct restore {
    enum {
        RESTORE_NONE,
        RESTORE_RECEIVING,
        RESTORE_DRAINING,
        RESTORE_INSTALLING,
        RESTORE_ELECTING,
        RESTORE_LOGGING
    } state;
    int64_t zxid;    // of the restored state
    int64_t epoch;   // the latest one of its nodes; this server leads only later ones
    uint32_t conn;   // of the client that waits for the answer
    bool gone;       // that client has disconnected
    struct buf head; // the file's header, while it arrives
    struct buf seal; // what follows the snapshot's body, as far as it is needed
    uint32_t adler;  // of the file up to there
    bool ended;      // the body is complete
};

const char *node_restore_obstacle(const struct node *n); // why it is refused now; NULL: it is not
// A client wants to send a snapshot. False: another one does so.
bool node_restore_begin(struct node *n, uint32_t conn);
void node_restore_continue(struct node *n); // when bytes may have come, and once per turn
void node_restore_on_closed(struct node *n, uint32_t conn);
// True: the event was for this part alone.
bool node_restore_on_disk(struct node *n, const struct disk_event *ev);
void node_restore_fini(struct restore *r);
