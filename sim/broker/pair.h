// SPDX-License-Identifier: Apache-2.0
//
// struct pair: two clusters and a link between them (--linked). The source is the world's usual
// cluster. The target has three nodes with both roles, and a truth of its own. So all checks of a
// cluster hold for the mirrors, too. A run has up to three
// rounds. Each is a storm, and a calm that lasts until the round has reached its goal.
//
//   pair.c      the rounds, and the operator
//   mirrors.c   the checks of the mirrors
//   reversal.c  those of the old source
#pragma once

#include "sim/broker/truth.h"
#include "sim/broker/user.h"

#define PAIR_GROUP "group" // the link copies only its offsets; those of others are no positions

enum pair_round {
    ROUND_COPY,   // the operator creates the link, and the mirrors catch up
    ROUND_END,    // she promotes them or fails over, and the target's users write to them
    ROUND_REVERSE // the old source becomes a mirror of the target
};

struct pair {
    struct cluster *source, *target;
    enum pair_round round, last_round;
    bool promotes;  // otherwise the operator fails over, and the source's users go on
    bool is_linked; // she has created the link
    bool is_reversed;
    bool had_loss;  // of the source, before that
    bool is_quiet;  // the source's users have been stopped
    bool has_asked; // for the end of the mirrors
    bool has_goals;

    struct mirror {
        int8_t state; // the newest enum kmirror_state that a broker has had
        int64_t since_ms;
        int64_t goals[PARTITIONS_MAX]; // the source's ends when it had recovered
        struct parting {
            bool is;
            int64_t offset; // from here on the records are the target's own
        } partings[PARTITIONS_MAX];
    } mirrors[TOPICS];

    // Of PAIR_GROUP in the steady topic, as each cluster has committed them.
    struct position {
        int64_t highest, last; // at the source
        int64_t goal, copied;
    } positions[PARTITIONS_MAX];
};

extern const struct role linker_role;

// pair.c
bool pair_lets_work(const struct pair *pair, const struct user *u);
void pair_next_round(struct pair *pair);
bool pair_is_done(struct pair *pair, struct buf *why); // with this stage, if both clusters are
void pair_look(struct pair *pair);
void pair_strike(struct pair *pair, int64_t for_ns); // cuts the paths between the clusters

// mirrors.c. The first two take a batch that either cluster commits.
void mirrors_on_offsets(struct cluster *c, const struct kbatch *b);
bool mirrors_take_batch(struct cluster *c, struct partition *p, const struct kbatch *b); // a copy
void mirrors_check_broker(struct broker *b);
bool mirrors_have_ended(const struct pair *pair);
bool mirrors_have_caught_up(struct pair *pair, struct buf *why);
bool mirrors_is_copy(const struct partition *from, const struct kbatch *b);

// reversal.c
void reversal_begin(struct pair *pair);
bool reversal_is_done(const struct pair *pair, struct buf *why);
