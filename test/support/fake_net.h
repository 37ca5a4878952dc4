// SPDX-License-Identifier: Apache-2.0
//
// The network of a fake env. It only records calls: listeners, dials and connections are rows that
// the test reads. The test decides the result of a dial, the data of a connection and its end, by
// giving events to the server. fake_net.c has a table of names.
#pragma once

#include "env.h"

enum { FAKE_CONNS = 64, FAKE_LISTENERS = 16, FAKE_DIALS = 32, FAKE_LOOKUPS = 8 };

// A part of a file that a slow peer has not read, and the bytes behind it.
struct fake_part {
    int fd;
    uint64_t at;
    size_t n;
    struct buf behind;
};

struct fake_conn {
    bool used;    // from the accept or dial until ENV_CLOSED
    bool closing; // closed by the server; ENV_CLOSED has not been delivered
    bool paused;
    bool slow;       // sent data stays unsent
    struct buf sent; // all data, in order
    size_t unsent;   // how much of it is unsent
    size_t read;     // how much of it the test has read
    uint8_t *room;   // memory that the server offers for the next bytes
    size_t room_n;
    struct fake_part *parts; // behind `sent`, oldest first
    size_t parts_n, parts_cap;
    bool probes;   // set by watch() of the env
    bool stranger; // its certificate belongs to no host
    int32_t unacked_ms;
};

struct fake_listener {
    bool open;
    struct net_addr at;
};

struct fake_dial {
    bool open; // without a result, and not cancelled
    uint64_t dial;
    char host[64]; // of its first target
    uint16_t port;
    size_t targets;
    enum env_security security;
};

struct fake_lookup {
    uint64_t id;
    char host[64];
};

struct fake_net {
    struct fake_conn conns[FAKE_CONNS];       // 0 is never used
    struct fake_lookup lookups[FAKE_LOOKUPS]; // without an answer, oldest first
    size_t lookups_n;
    bool hangs; // the resolver does not answer
    struct fake_listener listeners[FAKE_LISTENERS];
    struct fake_dial dials[FAKE_DIALS];
    size_t dialed;        // so far
    uint16_t taken_port;  // another program listens there; 0: none
    struct mono timer_at; // INT64_MAX: none
    uint16_t next_port;   // for listeners on port 0
};

void fake_net_init(struct fake_net *n, struct env_ops *ops);
void fake_net_fini(struct fake_net *n);
uint32_t fake_net_conn(struct fake_net *n);            // returns the number of a new connection
void fake_net_gone(struct fake_net *n, uint32_t conn); // before its ENV_CLOSED is delivered
// A slow peer reads up to n bytes of what is unsent. The parts of files are read now. Returns false
// if one was cut. Then the connection is at its end, and its ENV_CLOSED is to be delivered.
bool fake_net_drain(struct env *e, uint32_t conn, size_t n);
bool fake_net_listener(const struct fake_net *n, uint16_t port, uint32_t *listener);
struct fake_dial *fake_net_dial(struct fake_net *n, uint16_t port); // an open one; NULL: none
// Answers the oldest lookup. False: there is none, or the resolver hangs.
bool fake_net_looked_up(struct fake_net *n, struct env_event *ev);
size_t fake_net_conns(const struct fake_net *n);     // without closed ones
size_t fake_net_listeners(const struct fake_net *n); // only open ones
size_t fake_net_dials(const struct fake_net *n);     // only open ones
