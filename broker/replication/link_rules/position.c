// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/link_rules/position.h"

// The smaller of the two that are known.
static int64_t at_most(int64_t offset, int64_t limit)
{
    return limit >= 0 && limit < offset ? limit : offset;
}

// An offset without a mark may be a copy of an earlier release, or that of a group which has moved
// here. It counts as a copy if the source has had the same one. A move back skips no input, so it
// need not be safe.
int64_t klink_position_follow(const struct klink_position *p)
{
    if (p->ours >= 0 && p->origin == KORIGIN_HERE) {
        return -1;
    }
    if (p->theirs < p->ours) {
        bool is_copy = p->origin == KORIGIN_LINK || p->earlier == p->ours;
        return is_copy ? at_most(p->theirs, p->end) : -1;
    }
    if (p->theirs == p->ours) {
        return p->origin == KORIGIN_UNMARKED ? p->ours : -1;
    }
    int64_t next = p->end < 0 ? -1 : at_most(at_most(p->safe, p->theirs), p->end);
    return next > p->ours ? next : -1;
}

int64_t klink_position_rewind(const struct klink_position *p, bool is_wanted)
{
    if (p->end < 0 || p->ours > p->end) {
        return p->end;
    }
    bool is_taken_over = is_wanted && p->origin != KORIGIN_LINK && p->origin != KORIGIN_UNTOLD;
    return is_taken_over ? p->ours : -1;
}

// A group may have committed an offset beyond the end of the source.
enum klink_standing klink_position_standing(const struct klink_position *p, int64_t ours)
{
    return ours < at_most(p->theirs, p->source_end) ? KLINK_BEHIND
           : ours > p->theirs                       ? KLINK_AHEAD
                                                    : KLINK_LEVEL;
}
