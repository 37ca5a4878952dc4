// SPDX-License-Identifier: Apache-2.0
//
// The assignor `range`. It ignores the last assignment, and its result is Kafka's.
#include "broker/coordination/assign/plan.h"

bool kassign_range(struct arena *a, const int32_t *partitions_of_topic, int32_t topics_n,
                   struct kassign_member *members, int32_t members_n)
{
    struct kplan p;
    if (!kplan_init(&p, partitions_of_topic, topics_n, members, members_n)) {
        return false;
    }
    for (int32_t t = 0; t < topics_n; t++) {
        int32_t next = p.first_of_topic[t], end = p.first_of_topic[t + 1], n = end - next;
        for (int32_t seat = 0; next < end; seat++) {
            const struct kplan_pool *pool = &p.pools[p.pool_of_topic[t]];
            for (int32_t k = n / pool->seats_n + (seat < n % pool->seats_n); k > 0; k--) {
                kplan_grant(&p, next++, pool->seats[seat].member);
            }
        }
    }
    kplan_finish(&p, a);
    return true;
}
