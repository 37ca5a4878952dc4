// SPDX-License-Identifier: Apache-2.0
//
// struct quorum_run: a world whose nodes have process.roles, but run a simple writer instead of a
// broker. That is much cheaper than a cluster, so it can try many more foundings, losses and
// changes of voters. sim/broker/quorum_truth.h has most checks.
//
//   run.c        who is there, and the stages of a run
//   writer.c     the program of a node: the quorum's loop, and a client that appends to a list
//   files.c      a node's server.properties, and what the format has left in its directories
//   operator.c   the faults that only this world has
#pragma once

#include "sim/broker/quorum_loop.h"
#include "sim/broker/quorum_truth.h"
#include "sim/broker/session.h"

enum { SIM_NODES_MAX = 7 };

// How the nodes learn of the first voters.
enum layout {
    LAYOUT_VOTERS,     // controller.quorum.voters
    LAYOUT_BOOTSTRAP,  // they are the bootstrap servers, and nothing is formatted
    LAYOUT_INITIAL,    // --initial-controllers
    LAYOUT_STANDALONE, // one has --standalone, and the others join it
    LAYOUTS
};

struct sim_node {
    struct quorum_run *run;
    struct host *host;
    int32_t id;
    uint16_t port;
    bool is_controller;
    bool is_retired; // it is no voter, and stays down
    uint32_t moved;  // a bit for each controller whose address has changed since its file was made
    bool has_voted;  // since its last loss, and it has written its files since then
    bool is_removed; // after that, so it must not become a voter by itself
    bool is_formatted; // the rest of its disk, beside the quorum's directory
    bool is_used;      // the same: a broker has served from it
    struct ksettings settings;
    struct kcontroller first_voters[SIM_NODES_MAX];
    struct quorum_loop loop;

    struct session session;
    int64_t write_ns; // when it writes next
    uint64_t value;   // of the write in flight; 0: there is none
    uint32_t value_history;
    int64_t success_ns; // of its last write
    size_t checked;     // the entries of its tree that were compared since it began to serve
    int64_t checked_epoch;
};

struct quorum_run {
    struct world *w;
    enum layout layout;
    struct sim_node nodes[SIM_NODES_MAX]; // first voters, further controllers, brokers
    uint32_t first_n, controllers_n, nodes_n;
    bool auto_join;
    bool is_mixed;     // only some first voters are formatted, and no other node is
    bool are_combined; // the controllers' directories become used
    int64_t timeout_ms;
    int64_t phase_ns; // when it began
    int64_t look_ns;  // of the next regular look

    uint64_t *entries; // the committed list; 0: not seen yet
    size_t entries_n, entries_cap;
    uint64_t values;
    uint32_t history; // of the quorum_truth, to which the entries belong

    bool may_stay_down;    // more was lost than a quorum must survive
    struct kvoters wanted; // the operator asks each leader for these voters; none: she does not
    int64_t ask_ns;
    bool has_changed_voters;
    struct sim_node *leaving; // it is retired when it is no voter any more
    struct sim_node *watched; // it gets a fault when it has a part of the data again
    int64_t wipe_ns;          // when it loses its data before that; 0: it has
    bool interrupts;          // that fault is due
};

extern const struct scenario quorum_scenario;
extern const struct program writer_program;

// files.c
void sim_node_read_files(struct sim_node *n);

// operator.c
void operator_draw_faults(struct quorum_run *r);
void operator_strike(struct world *w, enum fault_kind k);
void operator_on_turn(struct sim_node *n);
void operator_look(struct quorum_run *r); // between turns, so it can take nodes down
