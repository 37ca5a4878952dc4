// SPDX-License-Identifier: Apache-2.0
//
// The files of a log's folder: those of segments by offset, and the names of the others.
#pragma once

#include "broker/storage/files/names.h"

struct plog_listed {
    struct plog_name name;
    uint64_t size;
};

struct plog_listing {
    struct plog_listed *v;
    size_t n, cap;
    struct buf others; // each name with its NUL
};

must_check enum err plog_listing_read(struct plog_listing *l, struct env *env, const char *dir);
// Returns the next of the other names, or NULL. *at begins with 0.
const char *plog_listing_next_other(const struct plog_listing *l, size_t *at);
bool plog_listing_has_other(const struct plog_listing *l, const char *name);
void plog_listing_fini(struct plog_listing *l);
must_check enum err plog_listed_remove(struct env *env, const char *dir,
                                       const struct plog_name *name);
