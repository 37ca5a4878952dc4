// SPDX-License-Identifier: Apache-2.0
//
// The simulated world of zab_net_test.c: servers with a slow disk, packets in flight, memberships,
// everything that was ever delivered, and the bugs that can be planted.
#pragma once

#include "base/mem.h"
#include "base/rng.h"
#include "fle/fle.h"
#include "zab/leader.h"
#include "zab/learner.h"

enum { SIDS = 7, LOG = 1200, OPS = 256, FLIGHTS = 8192, TICK_MS = 200, READ_PART = 25, TRIES = 12 };

enum plant {
    PLANT_NONE,
    PLANT_ACK_BEFORE_LOGGED,
    PLANT_EPOCH_BEFORE_HISTORY,
    PLANT_COMMIT_WITHOUT_QUORUM,
    PLANT_FORGOTTEN_TRUNC,
    PLANT_DIFF_OVER_A_GAP,
    PLANT_ACCEPTED_EPOCH_NOT_SAVED,
    PLANT_SNAPSHOT_NOT_DURABLE,
    PLANT_COMMITS_WITHOUT_ENTRIES,
    PLANT_OLD_QUORUM,          // only the old members acknowledge a reconfiguration
    PLANT_COMMITS_AFTER_LEAVE, // a leader continues after a reconfiguration that names another one
    PLANT_COUNT
};

enum { CONFIGS = 96, NET_NOBODY = -1 };

struct config { // a membership; its version is the zxid of its reconfiguration
    struct members *m;
    struct buf text;
};

struct record {
    int64_t zxid, value; // negative: a reconfiguration to the config with that number
};

struct state { // a snapshot in flight or on disk
    struct record log[LOG];
    size_t n;
};

enum op_type { OP_ACCEPTED, OP_CURRENT, OP_SYNC, OP_TRUNC, OP_SNAP, OP_DISK, OP_READ };

struct op {
    enum op_type type;
    struct mono at;
    int64_t zxid, sid; // zxid may also be an epoch
    size_t end; // a read stops at what was committed when it began, like that of learner_feed.c
    uint64_t tag;
};

struct server {
    struct fle *fle; // NULL: the server is down
    struct leader *leader;
    struct learner *learner;
    struct history history;
    bool elected;
    enum note_state role;
    int64_t follows;

    struct record log[LOG]; // the whole history, whatever its form on disk
    size_t n, synced, applied;
    int64_t accepted, current; // durable
    int committed, seen;       // configs, durable
    int newleader;             // named by NEWLEADER
    int64_t named;             // the leader that a reconfiguration has named, to
                               // follow without an election
    int64_t named_zxid;
    bool handed_over;   // its role has named another leader
    int tries;          // attempts to reach its leader
    bool restart;       // the election must restart
    bool leaderless;    // the other end of its connection is gone
    struct state *snap; // received with SNAP, or NULL
    struct op ops[OPS];
    size_t ops_n;
    struct mono disk_free, up_at;
    int conn; // of a learner: the number of its connection; 0: none
    bool dropped;
    bool snap_volatile; // planted: a crash loses this snapshot
};

struct flight {
    bool used, is_note, is_end;
    int from, to, conn; // conn 0: it is a notification
    struct mono at;
    struct note note;
    struct zab_packet packet;
    struct state *snap;
    int config; // NEWLEADER
};

struct world {
    struct rng rng;
    struct mono now;
    struct config configs[CONFIGS];
    int configs_n;
    int n, voters;
    enum plant plant;
    const char *fault;
    struct server servers[SIDS];
    bool cut[SIDS][SIDS];
    struct flight flights[FLIGHTS];
    size_t flights_n;
    struct mono not_before[SIDS][SIDS];
    int conns;
    int64_t delay_max_ms, disk_max_ms;
    size_t keep;
    uint64_t propose_every;  // steps, on average
    uint64_t reconfig_every; // 0: never
    struct record truth[LOG];
    size_t truth_n;
    struct record proposed[LOG * 2];
    size_t proposed_n;
    int64_t values;
    int truncs, snaps, diffs, serves, reconfigs, activations, handovers;
};

// ---- zab_net.c: the servers ----

void net_fault(struct world *w, const char *what); // only the first one is kept
struct blob *net_blob(const struct record *r);
struct record net_record(int64_t zxid, const struct blob *txn);
void net_step(struct world *w, int s, struct role_event ev);
void net_elect(struct world *w, int s, struct fle_event ev);
void net_look(struct world *w, int s);
void net_land(struct flight *f);
void net_disconnect(struct world *w, int learner);
void net_crash(struct world *w, int s);
bool net_can_propose(const struct world *w, int s);
void net_propose_record(struct world *w, int s, int64_t value, const struct members *next);
void net_propose(struct world *w, int s);
void net_run(struct world *w, int64_t ms);

// ---- zab_net_config.c: their memberships ----

void net_first_config(struct world *w, int members); // the other servers are no members
void net_configs_fini(struct world *w);
int net_config_of_version(const struct world *w, int64_t version);
struct slice net_committed_text(const struct world *w, const struct server *v);
void net_tell_members(struct world *w, int s, bool restart); // for the election
void net_adopt(struct world *w, int s, int config);          // another server's membership is newer
void net_seen(struct world *w, int s, int config);
// Returns whether this ends the role.
bool net_activate(struct world *w, int s, int config, int64_t designated);
void net_next_role(struct world *w, int s);
// NULL: it has one already
const struct members *net_first_version(struct world *w, int s, int64_t epoch);
void net_reconfigure(struct world *w, int s); // proposes a random change
// Checks that a committed record is durable on quorums of all memberships that decide.
void net_check_commit(struct world *w, const struct server *v, const struct record *r);
