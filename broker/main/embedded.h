// SPDX-License-Identifier: Apache-2.0
//
// The coordination service inside the broker's process, with a loop and a thread of its own. It is
// either a standalone Reeve server without a port (--embedded), or the node's part of the quorum
// (process.roles). Its znodes hold credentials and ACLs, so its folder is closed to other users.
// The broker's client reaches it through pairs of sockets.
//
// The observer of Kafka's controllers takes its place, and runs in the same way.
#pragma once

#include "broker/cluster/observer/observer.h"
#include "broker/cluster/quorum/quorum.h"

struct embedded;
struct reeve;

// Gives an env the log levels of this process, which the service has, too.
void embedded_share_log_levels(struct env *env);

// Starts a standalone server with its data in `dir`. All log the reason of a failure.
must_check enum err embedded_start(const char *dir, struct embedded **e);
must_check enum err embedded_start_quorum(const struct kquorum_options *o, struct embedded **e);
must_check enum err embedded_start_observer(const struct kobserver_options *o, struct embedded **e);
extern const struct kquorum_source embedded_source; // for the options of embedded_start_quorum()
struct kobserver *embedded_observer(struct embedded *e);
struct kquorum_port *embedded_port(struct embedded *e); // of a quorum
// Directs a new client to the service. The client must be closed before embedded_stop().
void embedded_admit(struct embedded *e, struct reeve *zk);

enum embedded_news {
    EMBEDDED_FOUND = 1,     // see kquorum_is_found() and kobserver_finding()
    EMBEDDED_SIGNALLED = 2, // the process has been asked to stop
    EMBEDDED_FAILED = 4     // a failed quorum also sends SIGTERM to the process
};

// Waits for one of the bits of `news`, and returns all that are set. A negative time is no limit.
unsigned embedded_wait(struct embedded *e, unsigned news, int64_t most_ms);
// Stops the service cleanly and waits for its thread. *e may be NULL.
void embedded_stop(struct embedded **e);

// Refuses a controller that has metadata in another directory of log.dirs, and logs the way out.
must_check enum err embedded_check_quorum_dir(const struct logger *log, const struct ksettings *s);
