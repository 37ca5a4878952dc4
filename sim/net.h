// SPDX-License-Identifier: Apache-2.0
//
// struct net: connections between clients and hosts and between hosts, as byte streams. Bytes keep
// their order and arrive in chunks of any size after any delay. Buffers are bounded. A link can be
// frozen (nothing moves), cut (each end notices that at its own time, and bytes in flight are lost)
// or closed in order. Both ends work alike, whichever has dialed:
//
//   end[DIALER].out.bytes   -> (moves) -> end[ACCEPTOR].rx, read by the host
//   end[ACCEPTOR].out.bytes -> (moves) -> end[DIALER].rx (a client takes it at once)
//
// The path between two machines can be blocked in each direction, or slow. Bytes then wait, as
// with TCP's retransmissions, and move on when the path is good again.
#pragma once

#include "base/buf.h"
#include "base/err.h"
#include "base/slice.h"

enum { LINKS_MAX = 512, LINK_NONE = UINT32_MAX, NET_HOSTS_MAX = 30, NET_CLIENTS_MAX = 16 };
enum side { DIALER, ACCEPTOR };

struct stream {
    struct buf bytes;
    bool moving; // a SCHED_MOVE is scheduled
    bool fin;    // the sender has closed; the end follows the last byte
};

struct end {
    bool is_host;
    uint32_t who;  // client or host
    uint32_t conn; // the host's number for it; LINK_NONE: the host does not know it
    bool open;     // it may still send and receive
    bool closing;  // it has closed; the bytes in `out` are sent first
    bool paused;   // it does not read
    bool want_drained;
    bool eof;      // the other end's stream has ended after rx
    bool told;     // the host's inbox has a read event
    struct buf rx; // arrived at a host and not yet read by the server
    size_t rx_max; // the size of the socket buffers
    size_t out_max;
    struct stream out;  // the bytes it sends
    bool probes;        // it sends keepalive probes
    int64_t unacked_ns; // it gives up when no byte it sent has arrived for so long; 0: never
    int64_t waits_ns;   // since when the first byte of `out` has waited
    bool looks;         // a SCHED_UNACKED is scheduled
    bool streams;       // tamper_peer.c: a snapshot is being sent between packets
    bool live;          // tamper_peer.c: UPTODATE was sent
    int64_t left_out;   // tamper_peer.c: the zxid of a packet that was dropped
    struct buf held;    // tamper_peer.c: packets that are delayed
};

struct link {
    bool used;
    bool broken;      // cut
    bool forgotten;   // by a device on the way: nothing arrives any more, and neither end is told
    int64_t moved_ns; // when something last arrived
    uint64_t gen;
    uint16_t port; // the port that the acceptor listens on
    int64_t frozen_until_ns;
    struct end end[2];
};

struct path { // from one machine to another
    bool blocked;
    uint32_t bytes_per_s; // of each link on it; 0: no limit
    int64_t delay_ns;     // in addition to the usual one
};

struct net {
    struct link links[LINKS_MAX];
    int64_t delay_ns; // the mean, random per seed
    struct path paths[NET_HOSTS_MAX][NET_HOSTS_MAX];
    struct path client_paths[NET_CLIENTS_MAX][NET_HOSTS_MAX][2]; // by the side that sends
};

struct world;

void net_init(struct world *w);
void net_fini(struct world *w);

// A client asks for a connection. LINK_NONE: no link is free.
uint32_t net_connect(struct world *w, uint32_t client, uint32_t host, uint16_t port);
// Connects two hosts at once; the acceptor has agreed.
uint32_t net_join(struct world *w, uint32_t dialer, uint32_t acceptor, uint16_t port);

// A client's end.
void net_client_send(struct world *w, uint32_t link, struct slice bytes);
void net_client_close(struct world *w, uint32_t link); // in order; the client reads nothing more
void net_client_stall(struct world *w, uint32_t link, bool stalled);

// A host's end.
size_t net_send(struct world *w, uint32_t link, enum side s, struct slice bytes); // bytes beyond
                                                                                  // the buffer
void net_close(struct world *w, uint32_t link, enum side s);
void net_watch(struct world *w, uint32_t link, enum side s, bool probes, int32_t unacked_ms);
void net_pause(struct world *w, uint32_t link, enum side s, bool paused);
void net_read(struct world *w, uint32_t link, enum side s, struct buf *into); // a part of rx
// After ENV_CLOSED was delivered.
void net_forget(struct world *w, uint32_t link, enum side s);
// The process has ended. silent: the machine is down, too, so the peer is not told.
void net_died(struct world *w, uint32_t link, enum side s, bool silent);

// Faults.
bool net_is_pair(const struct link *l); // a socket pair inside a process, which has none
void net_cut(struct world *w, uint32_t link);
void net_reset(struct world *w, uint32_t link, enum side s); // the other end notices it late
void net_forget_idle(struct world *w); // like some firewalls; only between hosts
void net_freeze(struct world *w, uint32_t link, int64_t for_ns);
void net_block(struct world *w, uint32_t from, uint32_t to, bool blocked);
bool net_reaches(const struct world *w, uint32_t from, uint32_t to); // in both directions

// From the scheduler.
void net_on_open(struct world *w, uint32_t link);
void net_on_move(struct world *w, uint32_t link, enum side from);
void net_on_linger(struct world *w, uint32_t link, enum side s);
void net_on_unacked(struct world *w, uint32_t link, enum side s);
void net_on_gone(struct world *w, uint32_t link, enum side s);
void net_on_thaw(struct world *w, uint32_t link);
