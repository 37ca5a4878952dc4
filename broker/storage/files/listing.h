// SPDX-License-Identifier: Apache-2.0
//
// The files of a log's folder that belong to segments, by offset.
#pragma once

#include "broker/storage/files/names.h"

struct plog_listed {
    struct plog_name name;
    uint64_t size;
};

struct plog_listing {
    struct plog_listed *v;
    size_t n, cap;
};

must_check enum err plog_listing_read(struct plog_listing *l, struct env *env, const char *dir);
void plog_listing_fini(struct plog_listing *l);
must_check enum err plog_listed_remove(struct env *env, const char *dir,
                                       const struct plog_name *name);
