// SPDX-License-Identifier: Apache-2.0
//
// struct kchoice: finds the restore point that a restore, a refill or a check is to use. It blocks
// like the calls of the bucket.
//
// A copy of the bucket that was made during writes can have a point without all of its objects. So
// a restore takes the newest point that is complete.
#pragma once

#include "broker/replication/backup/point.h"

// The newest point that meets all conditions. A zeroed struct has none.
struct kchoice_wish {
    bool has_name; // then `name` is the only condition
    struct kpoint_name name;
    struct kmsg_uuid generation; // zero: any
    int64_t until_ms;            // the point is not later; 0: no limit
    int64_t round_limit;         // its round is lower; 0: no limit
    bool is_complete;            // unless no point is
    const struct slice *topics;  // names or ids; if there are any, only these must be complete
    int32_t topics_n;
};

struct kchoice {
    struct backup_point *point;  // NULL: there is none that can be read
    struct backup_point *newest; // of all that can be read; it may be the same
    struct kpoint_listing listing;
    int32_t skipped;            // newer points that meet the wish, but are damaged or incomplete
    int64_t flawed_round;       // of the first such point, which is `point` if none is complete
    char flaw[KBUCKET_WHY_MAX]; // a sentence about that point, without a full stop; "": none

    // Private.
    struct arena mem, newest_mem;
};

// The caller zeroes *c, and calls kchoice_fini() also after an error. With `lists_packs` or
// is_complete, the listing has the packs. ERR_NOTFOUND: the point with that name does not exist.
must_check enum err kchoice_make(struct kchoice *c, struct kbucket_call *call, const char *prefix,
                                 const struct kchoice_wish *wish, bool lists_packs);
void kchoice_fini(struct kchoice *c);

bool kchoice_wants(const struct kchoice_wish *wish, const struct backup_topic *t);
bool kchoice_is_gone(const struct backup_topic *t); // see KPOINT_GONE
// Whether the listing has the pack of an extent of that point, with its size.
bool kchoice_has_pack(const struct kchoice *c, const struct backup_point *p,
                      const struct backup_extent *e);
