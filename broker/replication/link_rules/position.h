// SPDX-License-Identifier: Apache-2.0
//
// What a link does with the offset of one group in one partition. Pure.
#pragma once

#include "broker/wire/copied_offsets.h"

// An offset that is missing or not known is -1.
struct klink_position {
    int64_t ours;
    enum korigin origin; // of `ours`
    int64_t theirs;      // at the source, read after `ours`
    int64_t earlier;     // at the source, in an earlier round
    int64_t safe;        // the later of those two whose output the mirrors have
    int64_t end, source_end;
};

enum klink_standing { KLINK_LEVEL, KLINK_BEHIND, KLINK_AHEAD };

// Both return the offset to commit, or -1.
int64_t klink_position_follow(const struct klink_position *p);
// After a cut at p->end. The link takes the offset over if it copies the group.
int64_t klink_position_rewind(const struct klink_position *p, bool is_wanted);
// How the group stands to the source's, if its offset here is `ours`.
enum klink_standing klink_position_standing(const struct klink_position *p, int64_t ours);
