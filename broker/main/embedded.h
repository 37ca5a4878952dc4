// SPDX-License-Identifier: Apache-2.0
//
// The coordination service inside of the broker's process: a whole standalone Reeve server with a
// loop and a thread of its own. Its znodes hold credentials and ACLs, so it has no port, and its
// folder is closed to other users. The broker's client reaches it through pairs of sockets.
#pragma once

#include "base/err.h"
#include "env.h"

struct embedded;
struct reeve;

// Serves when it returns. dir: its data. On failure a line has been logged.
must_check enum err embedded_start(const char *dir, struct embedded **e);
// Lets a new client connect to it. The client must be closed before embedded_stop().
void embedded_admit(struct embedded *e, struct reeve *zk);
// Stops it cleanly and waits for that. NULL is fine.
void embedded_stop(struct embedded **e);
