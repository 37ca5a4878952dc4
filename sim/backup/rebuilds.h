// SPDX-License-Identifier: Apache-2.0
//
// An ensemble whose operator rebuilds members: empty, with `reeve restore`, or around a survivor
// with `reeve recover`. It is the scenario of ensemble.c, with a longer first phase:
//
//   storm -> all serve -> the rebuild -> a write succeeds -> the outsiders return, storm
//         -> the others serve -> the outsiders restart, and are wiped -> calm ...
//
// If she rebuilds a minority, the history goes on. If she rebuilds a majority, the model goes back
// to the state that she has chosen, and the members that keep their old disks are outsiders. All
// checks of an ensemble apply to the new history, so none of its acknowledged writes may be lost.
// Besides, an outsider never serves, has the same tree after each start, and joins after a wipe.
#pragma once

#include "sim/world.h"

extern const struct scenario rebuild_scenario;

// rebuild_disks.c: the operator's work on the disk of a host that is down.
void rebuild_wipe(struct host *h);
// Copies any snapshot of a committed state out of the ensemble. Returns its zxid; -1: none.
int64_t rebuild_take_backup(struct world *w, struct buf *bytes);
void rebuild_restore(struct host *h, int64_t zxid, struct slice bytes);
int64_t rebuild_recover(struct host *h); // returns the last zxid that the host had
