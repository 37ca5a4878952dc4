// SPDX-License-Identifier: Apache-2.0
//
// struct kbackups: what the restores and the refills of this broker share. A timer visits all
// replicas for them. broker/backup makes the backup itself.
#pragma once

#include "broker/replication/backup/extend.h"
#include "broker/replication/remote/remote.h"
#include "broker/replication/replica/manager.h"

struct kbackups {
    struct env *env;
    struct kloop *loop;
    const struct ksettings *set;
    const struct kmetadata *meta;
    struct kreplicas *replicas;
    struct kremote *remote;
    LIST_HEAD(, kshelf_book) books; // see shelf.h

    int64_t slots_used, refills;
    struct ktimer timer;
    struct kextender extender;
};

void kbackups_init(struct kbackups *all); // the caller has set all members up to `remote`
void kbackups_fini(struct kbackups *all); // when the store and the transfers are idle
// A refill or a restore needs a slot for each partition that it works on, and may use about so much
// memory in it.
int64_t kbackups_slots(const struct kbackups *all);
int64_t kbackups_slot_bytes(const struct kbackups *all);
void kbackups_visit_soon(struct kbackups *all);
void kbackups_find(const struct kreplicas *rm, struct kfindings *to);
