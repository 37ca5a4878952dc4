// SPDX-License-Identifier: Apache-2.0
//
// What a link to another cluster and the group coordinators of its own cluster add to Kafka's
// requests, so that the link replaces only the offsets that it has copied. The coordinator of an
// earlier release takes these requests as ordinary ones.
#pragma once

#include <stdbool.h>
#include <stdint.h>

// A link's requests have this client id, and a user who has ClusterAction.
#define KCOPY_CLIENT_ID "reeve-link"

// Who has committed an offset.
enum korigin {        // stored
    KORIGIN_UNMARKED, // anybody, but not in a mirror, or with an earlier release
    KORIGIN_LINK,
    KORIGIN_HERE,  // another client, in a mirror
    KORIGIN_UNTOLD // the coordinator does not say; it is never stored
};

// For a link, OffsetFetch and DescribeShareGroupOffsets have the origin in place of a leader epoch.
static inline int32_t korigin_as_epoch(enum korigin origin)
{
    return -2 - (int32_t)origin;
}

static inline enum korigin korigin_of_epoch(int32_t epoch)
{
    bool is_told =
        epoch <= korigin_as_epoch(KORIGIN_UNMARKED) && epoch >= korigin_as_epoch(KORIGIN_HERE);
    return is_told ? (enum korigin)(-2 - epoch) : KORIGIN_UNTOLD;
}

// The generation of a link's OffsetCommit that must move no offset back.
enum { KCOPY_ONLY_FORWARD = -2 };

// Why a coordinator refuses a link's offset. An earlier link only warns of the first two.
#define KCOPY_HAS_MEMBERS KERR_UNKNOWN_MEMBER_ID
#define KCOPY_IS_OWN      KERR_ILLEGAL_GENERATION
#define KCOPY_IS_AHEAD    KERR_DUPLICATE_RESOURCE
#define KCOPY_NO_MIRROR   KERR_INVALID_TOPIC
