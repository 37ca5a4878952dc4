// SPDX-License-Identifier: Apache-2.0
//
// struct pair: two clusters and a link between them (--linked). The first one is the world's usual
// cluster. The second one has three nodes with both roles, and a truth of its own. So all checks of
// a cluster hold for the mirrors, too.
//
// A run has two to five rounds. Each is a storm, and a calm that lasts until the round has reached
// its goal:
//
//   ROUND_COPY -> ROUND_END -> ROUND_REVERSE -> ROUND_END -> ROUND_REVERSE
//
//   pair.c      the rounds, and the operator
//   mirrors.c   the checks of the mirrors
//   keys.c      those of a compacted one
//   reversal.c  what a reversal does to the truth of the old source
#pragma once

#include "sim/broker/truth.h"
#include "sim/broker/user.h"

#define PAIR_GROUP "group" // the link copies only its offsets; those of others are no positions

enum { MIRRORED_TOPICS = SCRATCH + 1 }; // each cluster has a keyed topic of its own

enum pair_round {
    ROUND_COPY,   // the operator creates the link, and the mirrors catch up
    ROUND_END,    // she promotes them or fails over, and the target's users write to them
    ROUND_REVERSE // source and target change places, and the new mirrors catch up
};

struct mirror {
    int8_t state; // the newest enum kmirror_state that a broker has had
    int64_t since_ms;
    bool may_stay;    // the reversal may leave this topic out
    bool must_resume; // it has stopped, although the source has lost nothing
    bool has_stopped; // at any time
    struct parting {
        bool is;
        int64_t offset; // from here on the records are this cluster's own
    } partings[PARTITIONS_MAX];
};

// What the link has to do with one cluster.
struct site {
    struct mirror mirrors[MIRRORED_TOPICS];
    bool is_quiet;     // its users have been stopped
    unsigned refusing; // the brokers that take the steady topic for a mirror
    // Of PAIR_GROUP in the steady topic.
    struct position {
        int64_t highest; // that was sent to this cluster; a deposed coordinator may report it
        int64_t last;    // that it has committed
    } positions[PARTITIONS_MAX];
};

struct pair {
    struct cluster *second;
    struct cluster *source, *target;
    struct site sites[2];
    enum pair_round round;
    int rounds_left;
    bool compacts;    // the scratch topic
    bool promotes;    // otherwise the operator fails over, and the source's users go on
    bool has_asked;   // for the end of the mirrors
    bool is_answered; // the link is created or reversed

    // What the source had when it had recovered in the stage that began at that time.
    int64_t goals_ns;
    int64_t end_goals[MIRRORED_TOPICS][PARTITIONS_MAX], offset_goals[PARTITIONS_MAX];
};

extern const struct role linker_role;

// pair.c
void pair_init(struct pair *pair, struct cluster *first, struct cluster *second);
struct site *pair_site(const struct cluster *c);
bool pair_lets_work(const struct pair *pair, const struct user *u);
bool pair_explains_error(const struct cluster *c, int16_t error); // that ends an application
void pair_next_round(struct pair *pair);
bool pair_is_done(struct pair *pair, struct buf *why); // with this stage, if both clusters are
void pair_look(struct pair *pair);
void pair_strike(struct pair *pair, int64_t for_ns); // cuts the paths between the clusters
struct slice pair_client_of(const struct cluster *source, struct arena *mem); // of a link

// mirrors.c. The first two take a batch that either cluster commits.
void mirrors_on_offsets(struct cluster *c, const struct kbatch *b);
bool mirrors_may_skip_to(const struct cluster *c, const struct partition *p, int64_t offset);
bool mirrors_take_batch(struct cluster *c, struct partition *p, const struct kbatch *b); // a copy
void mirrors_on_start(const struct cluster *c, const struct partition *p); // it has moved
// The highest start that the partition may have had in the other cluster; 0: there is none.
int64_t mirrors_other_start(const struct cluster *c, const struct partition *p);
void mirrors_on_position(struct cluster *c, int32_t index, int64_t offset); // of PAIR_GROUP
void mirrors_on_metadata(struct broker *b);
bool mirrors_have(const struct cluster *c, const char *topic); // is a mirror
bool mirrors_exist(const struct cluster *c);                   // that have not ended
// Whether only a failover can end its first open transaction: it is a mirror that has stopped, or
// whose source has lost the marker.
bool mirrors_keep_open(const struct cluster *c, const struct partition *p);
bool mirrors_have_caught_up(struct pair *pair, struct buf *why);

// keys.c
void keys_check(const struct pair *pair, const struct partition *from, const struct partition *p);

// reversal.c
void reversal_begin(struct truth *truth, struct topic *t, const struct parting *at);
bool reversal_may_empty(const struct truth *truth, const struct partition *p); // at this time
void reversal_on_replica(struct truth *truth, struct partition *p, int32_t id);
void reversal_end(struct truth *truth, struct topic *t);
void reversal_before_audit(struct cluster *c);
// Whether the log may end with records that the reversal has cut from the truth.
bool reversal_is_ahead(struct partition *p, const struct plog *log);
