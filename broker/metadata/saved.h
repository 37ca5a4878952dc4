// SPDX-License-Identifier: Apache-2.0
//
// The objects of a cluster's backup (docs/decisions/0049), and the steps of a restore. Brokers
// write and read the objects, and pass them on to `reeve kafka tier restore`.
//
// An object is a version (int16), the time of its content (int64), a flexible struct of
// wire/messages/tier.def, and the CRC-32C of all that.
#pragma once

#include "broker/wire/kmsg.h"

// The object KSAVED_CLUSTER is a saved_cluster. One with a number from 0 on is the saved_groups of
// that partition of __consumer_offsets.
enum { KSAVED_CLUSTER = -1 };
enum {
    KSAVED_BYTES_MAX = 60 << 20, // of an object, which has to fit into a response
    KSAVED_PARTITIONS_MAX = 1 << 20
};

// What a RestoreCluster request does. Each step may be repeated. Those with `is_done` are repeated
// until the response has it.
enum ksaved_step {
    KSAVED_LOOK, // returns `owner`
    KSAVED_LIST, // returns `generations`, the newest first
    // Returns the `object` of a `generation` as `content`. A saved_cluster has no values of
    // entities, and only those `defaults` that differ from this broker's.
    KSAVED_READ,
    // Claims the prefix if it is still `owner`'s, with `generation` as the source and with
    // `is_restoring`.
    KSAVED_TAKE,
    KSAVED_AWAIT,    // `is_done`: this broker may write under the prefix
    KSAVED_SETTINGS, // adds what the cluster lacks of the entities, except for ACLs; `is_done`
    // The same for ACLs. Without `is_restoring` it first notes in the claim that the restore has
    // ended, because the ACLs may deny the client its next request.
    KSAVED_ACLS,
    KSAVED_STEPS
};

void ksaved_encode(struct buf *to, int32_t object, int64_t time_ms, const void *content);
uint32_t ksaved_digest(struct slice bytes); // of an encoded object, without its time
// Returns the struct, which points into the bytes and the arena. NULL: the object is damaged, or
// has a later version.
void *ksaved_decode(struct slice bytes, int32_t object, struct arena *mem, int64_t *time_ms);

bool ksaved_is_acls(const struct saved_entity *e);
const struct saved_setting *ksaved_setting_find(const struct saved_setting *v, int32_t n,
                                                struct slice name); // NULL: none
