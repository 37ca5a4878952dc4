// SPDX-License-Identifier: Apache-2.0
//
// struct kremote_walk: reads the batches of a segment in the bucket one after the other, and checks
// them. It blocks like the calls of the bucket.
#pragma once

#include "broker/replication/remote/objects.h"
#include "broker/wire/batch.h"

struct kremote_walk {
    struct kbucket_call *call;
    const char *name;
    const struct ktier_manifest *manifest;
    struct buf bytes; // those from `at` on
    uint64_t at;
    size_t used, step;
};

// The arguments must outlive the walk. `position` is that of a batch in the plain log.
void kremote_walk_init(struct kremote_walk *w, struct kbucket_call *c, const char *name,
                       const struct ktier_manifest *m, uint64_t position);
void kremote_walk_fini(struct kremote_walk *w);
bool kremote_walk_has_more(const struct kremote_walk *w);
// The batch is valid until the next call. ERR_CORRUPT also if it is damaged.
must_check enum err kremote_walk_next(struct kremote_walk *w, struct kbatch *b);
