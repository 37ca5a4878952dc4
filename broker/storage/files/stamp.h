// SPDX-License-Identifier: Apache-2.0
//
// The stamp of a log directory says how far the metadata had come that its logs rely on. The
// metadata get each stamp first, so metadata with a lower one are an old copy
// (docs/decisions/0038). An empty file has the stamp in its name.
#pragma once

#include "env.h"

// The operator's order to go on with older metadata. It holds for one start.
#define PLOG_ACCEPT_FILE "accept-old-metadata"

struct plog_stamp {
    int64_t era;   // grows with each restore of the metadata
    int64_t count; // grows within an era; 0: there is no stamp
};

bool plog_stamp_is_before(struct plog_stamp a, struct plog_stamp b);
must_check enum err plog_stamp_get(struct env *env, const char *dir, struct plog_stamp *stamp);
// *stamp is the one that the directory has, and follows the file. It waits for the disk.
must_check enum err plog_stamp_put(struct env *env, const char *dir, struct plog_stamp to,
                                   struct plog_stamp *stamp);
