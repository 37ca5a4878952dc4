// SPDX-License-Identifier: Apache-2.0
//
// What the files for the offsets of groups share, lowest first:
//
//   position.c       the decision for one offset
//   snapshot.c       reads the offsets of a site
//   groups.c         this header: the ends of partitions, and commits
//   groups_rights.c  whether the source hides groups from the link's user
//   groups_rewind.c  the own groups in topics that are cut back
//   groups_follow.c  the source's groups in the mirrors
#pragma once

#include "broker/replication/link/job.h"
#include "broker/replication/link_rules/position.h"

// ---- groups.c

// Sets the topics to the concerned mirrors in one of two states.
void klink_choose_mirrors(struct klink_snapshot *s, const struct klink_job *j,
                          enum kmirror_state one, enum kmirror_state other);
// klink_snapshot_take_lists() for this cluster.
void klink_take_own_lists(struct klink_snapshot *s, const struct klink_job *j,
                          const struct kcalls *lists, const struct slice *more);
// At the source it asks for all ends, and here for those that may be below the source's.
struct kcall *klink_ask_for_ends(const struct klink_snapshot *s, struct ktask *t, bool at_source);
void klink_take_ends(struct klink_snapshot *s, const struct kcall *c, bool at_source);

struct klink_move {
    struct klink_position position;
    struct klink_offset to; // the offset -1: it stays
    int16_t error;
};

struct klink_moves {
    struct klink_move *v; // sorted as the offsets of a group
    size_t n;
    struct kfailure failure; // the first that is no KCOPY_ refusal
    void (*done)(struct klink_visit *v, const struct klink_moves *all);
};

// Room for a move of each offset of the group. klink_moves_commit() calls `done` later or at once.
struct klink_moves *klink_moves_new(struct klink_visit *v,
                                    void (*done)(struct klink_visit *v,
                                                 const struct klink_moves *all));
void klink_moves_commit(struct klink_visit *v);

// ---- groups_rights.c

// Whether the pattern consists of the plain names in `named`.
bool klink_names_all_groups(struct slice pattern, const struct slice *named);
// Notes it if the link's user may not Describe the groups of the pattern that have no plain name.
void klink_check_group_rights(struct klink_job *parent, const struct slice *named, bool sees_some);

// ---- groups_rewind.c

struct klink_job *klink_rewind_groups(struct klink_job *parent, bool is_preview);
