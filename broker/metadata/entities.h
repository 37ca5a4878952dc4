// SPDX-License-Identifier: Apache-2.0
//
// Entities: the settings that the cluster stores for users, clients, addresses, brokers, groups and
// the resources of ACLs. They hold quotas, SCRAM credentials, dynamic configuration and ACLs.
#pragma once

#include "broker/base/names.h"
#include "broker/base/update.h"

#define KHEALING_ENTITY "healing/state" // See broker/operate/healer/stored.c.

struct kmetadata;
struct kmetadata_delta;

struct kentity {
    struct kname name; // first: its path below /config, such as users/U/clients/C
    struct kcluster_update *update;
    const struct kcluster_topic *image;
    const struct kacl *acls; // of a resource, whose path is like acls/prefixed/Topic/T
    int32_t acls_n;
};

struct kentities {
    struct knames table;
    size_t groups_n; // of the entities, so many are settings of groups
    size_t links_n;  // and so many are links or mirrors (links.h)
    size_t subscriptions_n;
    uint64_t subscriptions_version; // grows with each change of a subscription
};

void kentities_fini(struct kentities *es);
void kentity_free(struct kentity **e); // a removed entity, or NULL
// Takes an update of type ENTITY, and records the change in *d.
void kentities_apply(struct kmetadata *meta, struct kcluster_update *n, struct kmetadata_delta *d);

const struct kentity *kentities_get(const struct kentities *es, struct slice path); // NULL: none
// All entities, sorted by path, in memory of the arena. The list ends with NULL.
const struct kentity **kentities_sorted(const struct kentities *es, struct arena *a);
struct slice kentity_value(const struct kentity *e, const char *key); // null: none; e may be NULL

// Encodes a name as a part of a path, and back. The null name stands for the defaults.
struct slice kentity_encode(struct slice name, struct arena *a);
struct slice kentity_decode(struct slice part, struct arena *a);
// The path of a group or subscription. `folder` ends with a slash.
struct slice kentity_path_in(const char *folder, struct slice name, struct arena *a);
// The path of a user, a client, or a client of a user. NULL: the path has no such part.
struct slice kentity_path(const struct slice *user, const struct slice *client, struct arena *a);
