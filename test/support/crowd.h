// SPDX-License-Identifier: Apache-2.0
//
// Whole servers under the load of many clients: one standalone server, or a leader and a follower.
// The loop works like the real one. A round delivers one read from each connection and all finished
// jobs, and ends with a turn. What a socket does not accept stays in the server's memory. The disk
// accepts everything at once and keeps nothing.
//
// Each server also has a well-behaved client. It connects, reads and writes CROWD_OWN_PATH, one
// request at a time, for as long as the others are busy.
#pragma once

#include "test/support/node_rig.h"
#include "test/support/search.h"

#define CROWD_OWN_PATH  "/own"
#define CROWD_JAAS_PATH "/conf/jaas.conf" // has a user for DIGEST-MD5

enum {
    CROWD_CLIENTS = 52,
    CROWD_READS_FAST = 4 * 1024 * 1024 // bytes in a round: a whole socket buffer
};

// The other end of a server's connection.
struct crowd_end {
    struct crowd_server *server; // NULL: it is not connected
    uint32_t conn;
    struct buf script; // what it sends
    size_t script_at;
    size_t reads;           // bytes that it takes in a round
    struct crowd_end *peer; // if it is another server: that one's end of the same connection
    int64_t responses, errors;
    uint8_t tail[8]; // the last bytes that were sent to it

    // The server's side.
    size_t room, unsent;
    int64_t drained;    // bytes that were unsent for a while
    struct buf kept[2]; // the memory of the unsent bytes
    size_t frame_left;  // of the response that is being sent
    int64_t closed_ns;  // when the server closed the connection; 0: it has not
};

struct crowd_server {
    struct nrig *rig;
    struct search_heap heap;
    struct crowd_end *ends[FAKE_CONNS];
    struct crowd_end to_peers[FAKE_CONNS];
    struct crowd_end modest; // the well-behaved client
    int64_t modest_asked;    // its requests on this connection
    int64_t waited_ns;       // for the last of them
};

struct crowd_config {
    int servers;       // 1 or 2
    const char *lines; // for zoo.cfg
    int64_t memory;    // bytes that each server is told it may use
    // The clock by which the servers time their turns shows CPU time. Otherwise each look at it
    // takes the same time, so that the history does not depend on the machine.
    bool has_cpu_clock;
    bool answers_early; // as with socketThreads: see struct env_reader
};

struct crowd {
    struct crowd_config cfg;
    struct crowd_server servers[2];
    struct crowd_end clients[CROWD_CLIENTS];
    struct mono now;
    bool is_busy; // a client other than the well-behaved ones has sent or read in this round

    // The worst since the test has cleared them.
    int64_t pause_ns;  // CPU time of a round
    int64_t wait_ns;   // CPU time of its server until a well-behaved client had a response
    const char *wrong; // what else has happened to such a client, or NULL
};

struct crowd *crowd_new(const struct crowd_config *cfg); // one at a time
void crowd_free(struct crowd **c);
void crowd_connect(struct crowd *c, struct crowd_end *e, int server);
void crowd_hang_up(struct crowd_end *e); // the server notices it in its next round
// Runs the servers until nothing moves, but only for `ms` of CPU time, or without has_cpu_clock of
// the servers' time. Then it waits for the responses to the well-behaved clients.
void crowd_play(struct crowd *c, int64_t ms);
void crowd_pass(struct crowd *c, int64_t ms); // idle time
