// SPDX-License-Identifier: Apache-2.0
//
// Chooses the places of a link, which are the only resources that get its ACLs. Pure.
//
// Of topics, these are the mirrors. Groups and transactional ids are places if the source has them
// or names them in an ACL, unless this cluster has its own of that name. Applications generate such
// names, so a prefix is a place, too, as long as this cluster has nothing of its own below it.
#pragma once

#include "broker/replication/link_rules/rights.h"
#include "broker/replication/link_rules/selection.h"

enum krights_mode {
    KRIGHTS_PLACE_FOLLOWS,
    // After a mirror has ended, the source is about to be given up. Any group or transactional id
    // may serve that topic, so they lose no ACL.
    KRIGHTS_PLACE_GAINS,
    KRIGHTS_PLACE_FROZEN, // a mirror that has ended
    KRIGHTS_PLACE_FOREIGN // this cluster has its own of that name, or cannot store the name
};

struct krights_place {
    struct kacl_target target; // first; with its name at the source
    enum krights_mode mode;
};

struct krights_places {
    struct krights_place *v;
    size_t n, cap;
};

struct krights_names {
    struct slice *v; // sorted
    size_t n, cap;
    bool is_partial; // a broker has not responded
};

// The groups, or the transactional ids.
struct krights_ids {
    struct krights_names at_source, here;
};

struct krights_survey {
    const struct klink_conf *conf;
    const struct klink_selection *selection;
    const struct krights_book *book;
    struct krights source; // its ACLs, sorted
    struct krights_places mirrors;
    bool has_ended;    // one of them
    bool has_goals;    // a reversal may have taken over topics that are no mirrors yet
    bool has_switched; // applications may have run here, also in a drill
    struct krights_ids groups, transactions;
    // Of the groups that both clusters have: those that are known to read only mirrors here.
    struct krights_names followers;
};

// Returns the places, sorted. `doubtful` gets the groups that would be places as followers.
struct krights_places krights_scope(const struct krights_survey *s, struct arena *mem,
                                    struct krights_names *doubtful);
void krights_add_place(struct krights_places *to, struct krights_place p, struct arena *mem);
void krights_add_name(struct krights_names *to, struct slice name, struct arena *mem);
void krights_sort_names(struct krights_names *all); // and removes repetitions
