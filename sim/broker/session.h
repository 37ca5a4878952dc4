// SPDX-License-Identifier: Apache-2.0
//
// struct session: the driver of a broker's libreeve client. It uses the connections and the clock
// of the broker's host, so partitions and pauses hit the client together with the core.
//
// session.c defines reeve_new(), reeve_start() and reeve_close(), and the linker takes them instead
// of those for Linux. A call that blocks runs the world until its result is there.
#pragma once

#include "client/client.h"
#include "sim/host.h"

struct session {
    struct host *host;
    struct reeve *zk; // NULL: there is no client
    struct session_link {
        enum { SESSION_UNUSED, SESSION_DIALING, SESSION_OPEN } state;
        uint32_t conn;
    } links[ENGINE_LINKS_MAX];
    bool owns[CONNS_MAX];          // until ENV_CLOSED
    int64_t wake_ns;               // when the host gets a turn for the client's deadline
    int64_t loses_writes_until_ns; // until then each transaction ends its connection
    struct reeve_gate *gate;       // of the call that blocks; NULL: that is the close
    int64_t finished_ns;           // when that call got its result, or 0
    bool closed;
};

// The next call of reeve_new() is for this session.
void session_init(struct session *s, struct host *h);
bool session_on_event(struct session *s, const struct env_event *ev); // false: it is the core's
void session_run(struct session *s);
