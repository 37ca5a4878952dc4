// SPDX-License-Identifier: Apache-2.0
//
// The settings that the cluster has for users, clients, addresses and brokers: quotas, passwords,
// and the configuration of brokers that was changed at run time.
#pragma once

#include "broker/base/names.h"
#include "broker/base/update.h"

struct kmetadata;

struct kentity {
    struct kname name; // first: its path below /config, such as users/U/clients/C
    struct kcluster_update *update;
    const struct kcluster_topic *image;
    const struct kacl *acls; // of a resource, whose path is like acls/prefixed/Topic/T
    int32_t acls_n;
};

struct kentities {
    struct knames table;
};

void kentities_init(struct kentities *es, uint64_t seed);
void kentities_fini(struct kentities *es);
struct kentity *kentities_put(struct kmetadata *meta, struct kcluster_update *n); // takes n
struct kentity *kentities_remove(struct kentities *es, struct slice path);        // NULL: none
void kentity_free(struct kentity **e); // a removed one, or NULL
const struct kentity *kentities_get(const struct kentities *es, struct slice path); // NULL: none
// All of them, sorted by path, in memory of the arena. The last one is NULL.
const struct kentity **kentities_sorted(const struct kentities *es, struct arena *a);
struct slice kentity_value(const struct kentity *e, const char *key); // null: none, also of NULL

// A name as a part of a path, and back. A null name is that of the defaults.
struct slice kentity_encode(struct slice name, struct arena *a);
struct slice kentity_decode(struct slice part, struct arena *a);
