// SPDX-License-Identifier: Apache-2.0
//
// The coordination service inside the broker's process: a complete standalone Reeve server with a
// loop and a thread of its own. Its znodes hold credentials and ACLs, so it has no port, and its
// folder is closed to other users. The broker's client reaches it through pairs of sockets.
#pragma once

#include "base/err.h"
#include "env.h"

struct embedded;
struct reeve;

// Starts the server with its data in `dir`. Logs the reason of a failure.
must_check enum err embedded_start(const char *dir, struct embedded **e);
// Directs a new client to the server. The client must be closed before embedded_stop().
void embedded_admit(struct embedded *e, struct reeve *zk);
// Stops the server cleanly and waits for its thread. *e may be NULL.
void embedded_stop(struct embedded **e);
