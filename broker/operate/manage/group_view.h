// SPDX-License-Identifier: Apache-2.0
//
// Turns what coordinators say about one group into a struct kmanage_group, and computes its lag.
// Only groups.c uses this. Nothing here sends a request; the task gives the memory.
#pragma once

#include "broker/operate/manage/groups.h"

// These set the state and the members.
void kgroup_view_classic(struct ktask *t, struct kmanage_group *g,
                         const struct describe_groups_response_group *r);
void kgroup_view_consumer(struct ktask *t, struct kmanage_group *g,
                          const struct consumer_group_describe_response_group *r);
void kgroup_view_share(struct ktask *t, struct kmanage_group *g,
                       const struct share_group_describe_response_group *r);
void kgroup_view_streams(struct ktask *t, struct kmanage_group *g,
                         const struct streams_group_describe_response_group *r);
// Gives the members of a streams group the partitions of their active tasks, once the topology has
// its counts. Each topic of a member uses up one of *budget. False: the budget is too small.
bool kgroup_view_tasks(struct ktask *t, struct kmanage_group *g, int64_t *budget);

// These set the positions.
void kgroup_view_offsets(struct ktask *t, struct kmanage_group *g,
                         const struct offset_fetch_response_group *r);
void kgroup_view_share_offsets(struct ktask *t, struct kmanage_group *g,
                               const struct describe_share_group_offsets_response_group *r);

size_t kgroup_view_count(const struct kmanage_group *g); // its positions and assigned partitions
// Adds the partitions of the members to the positions, and sorts those.
void kgroup_view_assigned(struct ktask *t, struct kmanage_group *g);
// Computes the lag of the positions, the members and the group from the end offsets.
void kgroup_view_lag(struct ktask *t, struct kmanage_group *g);
// Then sums up each topic. If `only` is not null, the group's figures become those of that topic.
void kgroup_view_topics(struct ktask *t, struct kmanage_group *g, struct slice only);
