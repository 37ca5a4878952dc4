// SPDX-License-Identifier: Apache-2.0
#include "broker/coordination/runtime/group_facts.h"

#include "broker/coordination/group/kgroup.h"

bool kgroup_facts_had_members(const struct kcoordinators *rt, struct slice group_id)
{
    return kgroup_had_members(rt->groups.core, group_id);
}

int64_t kgroup_facts_offset(const struct kcoordinators *rt, struct slice group_id,
                            struct slice topic, int32_t partition)
{
    return kgroup_committed(rt->groups.core, group_id, topic, partition);
}

struct create_topics_request kgroup_facts_missing_topics(const struct kcoordinators *rt,
                                                         struct slice group_id, struct arena *a)
{
    return kgroup_missing_topics(rt->groups.core, group_id, a);
}
