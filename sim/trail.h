// SPDX-License-Identifier: Apache-2.0
//
// struct trail: compares one host with the committed history: what its server has applied while it
// served, and how far its log has been read. It uses only what is visible from outside: the tree's
// zxid and digest after each turn, and the log files on the simulated disk.
//
// It checks these properties, with their names in Zab.tla:
// - PrefixConsistency, TotalOrder, Agreement: a serving server has applied a prefix of the
//   history. Its tree has the digest of the history, and each applied record of its log is
//   identical to that of the history.
// - GlobalPrimaryOrder, LocalPrimaryOrder: the zxids of an epoch are consecutive and begin with 1.
// - PrimaryIntegrity: a server that begins to lead has all that earlier epochs have committed.
// - Each epoch has one leader.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct host;
struct world;

struct log_cursor {
    uint64_t file; // the number in its name; 0: none yet
    size_t off;    // in it
};

struct trail {
    bool serving, leading; // when last checked
    int64_t zxid;          // the last one applied while it served
    size_t at;             // the number of entries of the history that it has
    struct log_cursor log; // the records read so far
    int64_t since_ns;      // when it began to serve
};

void trail_follow(struct host *h); // after each turn and after a recovery
void trail_end(struct host *h);    // its process has ended
// The host has sent an answer with this zxid to a client. The history must have it.
void trail_claim(struct host *h, int64_t zxid);
// Whether the host's log has the whole history between these zxids.
bool trail_leads(struct host *h, int64_t from, int64_t to);
// The serving leader with the newest epoch; NULL: there is none.
struct host *trail_leader(const struct world *w);
