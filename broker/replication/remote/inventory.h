// SPDX-License-Identifier: Apache-2.0
//
// struct kinventory: the folders that topics have below a prefix of the bucket.
#pragma once

#include "broker/base/names.h"
#include "broker/outbound/bucket/bucket.h"
#include "broker/wire/kmsg.h"

// The segments or the backups of one topic.
struct kinventory_folder {
    struct kname key; // first
    const char *path; // with the prefix and a final slash
    struct kmsg_uuid topic_id;
    int64_t bytes;
};

struct kinventory {
    struct kinventory_folder **v; // sorted by path
    size_t n;                     // 0 after an error
    int64_t objects;              // that were listed, also before an error

    // Private.
    const char *prefix;
    struct knames table;
    struct arena mem;
};

// The path of the folder that has this object. It is empty for an object of no topic.
struct slice kinventory_folder_of(const char *prefix, const char *name, struct kmsg_uuid *topic_id);

void kinventory_init(struct kinventory *x, const char *prefix, uint64_t seed); // keeps the pointer
void kinventory_fini(struct kinventory *x);
// In a transfer, once: lists every object below the prefix.
must_check enum err kinventory_take(struct kinventory *x, struct kbucket_call *c);
