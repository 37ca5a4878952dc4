// SPDX-License-Identifier: Apache-2.0
//
// A complete server of an ensemble on a fake env. The test plays all other servers on the level of
// bytes. The server has number `sid` among the servers h1, h2, ... Quorum ports are 2000 + N,
// election ports 3000 + N, and its clients' port is 2181. Before a call returns, the server has
// done everything it can do at that time: jobs have run and closed connections are gone. Time
// passes only in nrig_pass().
//
// Peers with a higher sid connect to the server for elections, so tests should give
// the server a low one.
#pragma once

#include "node/node_parts.h"
#include "test/support/fake_env.h"
#include "wire/note.h"
#include "wire/qpacket.h"

enum { NRIG_QUORUM = 2000, NRIG_ELECTION = 3000, NRIG_CLIENTS = 2181, NRIG_TICK_MS = 200 };

struct nrig {
    struct fake_env *f;
    struct config cfg;
    struct node *n;
    bool hold_jobs; // jobs wait until nrig_go() is called with false
    struct arena arena;
    uint32_t votes[16]; // connections of the election port, by sid
    int64_t round;      // of the sent notifications; follows the server's
};

// lines: additional lines of zoo.cfg, or NULL. Servers 1 to `voters` vote, and the
// observers follow them.
struct nrig *nrig_new(int64_t sid, int voters, int observers, const char *lines);
// The same on an env that the test has prepared. The rig takes it over.
struct nrig *nrig_new_on(struct fake_env *f, int64_t sid, int voters, int observers,
                         const char *lines);
void nrig_free(struct nrig **r); // stops it and runs the jobs in flight
void nrig_go(struct nrig *r);    // runs everything that can be done now
void nrig_pass(struct nrig *r, int64_t ms);

// Connections. `port` is the server's if it listens, and the peer's if it dials.
uint32_t nrig_accept(struct nrig *r, uint16_t port);
uint32_t nrig_dialed(struct nrig *r, uint16_t port); // its dial has succeeded
void nrig_refuse(struct nrig *r, uint16_t port);     // it has failed
void nrig_put(struct nrig *r, uint32_t conn, struct slice bytes);
void nrig_hang_up(struct nrig *r, uint32_t conn);
bool nrig_open(const struct nrig *r, uint32_t conn);
void nrig_slow(struct nrig *r, uint32_t conn, bool slow); // false: all waiting data is sent
// data that was not read yet; valid until more is sent
struct slice nrig_sent(struct nrig *r, uint32_t conn);

// Elections.
// sends the initial message unless that was done
void nrig_vote_conn(struct nrig *r, int64_t sid);
// sets round and config if they are missing
void nrig_note(struct nrig *r, int64_t sid, struct note n);
bool nrig_next_note(struct nrig *r, int64_t sid, struct note *n);
// All servers with a higher sid, up to `voters`, vote for the leader.
void nrig_elect(struct nrig *r, int64_t leader);

// Packets.
bool nrig_next(struct nrig *r, uint32_t conn, struct qpacket *k);
void nrig_expect(struct nrig *r, uint32_t conn, enum qpacket_type type, struct qpacket *k);
void nrig_send(struct nrig *r, uint32_t conn, enum qpacket_type type, int64_t zxid,
               struct slice data);
void nrig_send_record(struct nrig *r, uint32_t conn, enum qpacket_type type, int64_t zxid,
                      const struct record_type *record, const void *rec, struct slice rest);
void nrig_info(struct nrig *r, uint32_t conn, enum qpacket_type type, int64_t sid);

// Complete sequences. A learner joins the server: up to UPTODATE if there is a quorum,
// otherwise up to its ACK.
uint32_t nrig_learner(struct nrig *r, int64_t sid, bool observer, int64_t zxid);
// The server is elected leader and `sid` joins it, so it serves.
uint32_t nrig_lead(struct nrig *r, int64_t sid);
// The server follows or observes this leader, with an empty history in epoch 1, and serves.
uint32_t nrig_follow(struct nrig *r, int64_t leader);

// A request of the server itself, by way of which it is the leader's; all that follows is done.
void nrig_ask(struct nrig *r, int32_t op, struct slice body);

// Clients.
uint32_t nrig_client(struct nrig *r, int32_t timeout_ms); // connected; the answer has not been read
