// SPDX-License-Identifier: Apache-2.0
//
// Share sessions. A session belongs to one member of a group, and has a slot for each partition
// that the member fetches or has records of. Requests name only changes. The session ends with the
// connection that has opened it, and its records are then released. Kafka: ShareSessionCache.
//
// A slot that is fetched is ready, or waits at its partition, or both. A fetch looks only at the
// ready slots, and a partition makes a waiting slot ready when it has records. So idle partitions
// cost nothing.
#pragma once

#include "broker/coordination/share_fetch/shares.h"

struct kshare_slot {
    struct kname key; // first: the bytes of `id`
    struct kshare_slot_id {
        struct kmsg_uuid topic;
        int32_t index;
    } id;
    struct kshare_session *session;
    struct kshare_partition *partition; // NULL: not attached
    bool is_fetched;                    // otherwise it only has records that are not acknowledged
    uint64_t first_op;                  // see kshare_partition_admit(); 0: it has not been called
    bool is_ready, is_waiting;
    bool awaits_read; // it waits, and is woken when the partition's read ends
    int16_t error;    // for the next response
    bool is_reported; // the next response has the partition

    // Of the request in flight.
    const struct share_fetch_request_partition *named; // NULL: the request does not name it
    struct kshare_verdict verdict;                     // of its acknowledgements
    bool is_unconfirmed;                               // they wait for a write
    struct kshare_acquired acquired;

    TAILQ_ENTRY(kshare_slot) session_link, ready_link, partition_link, waiting_link, confirm_link;
    SLIST_ENTRY(kshare_slot) report_link;
};
TAILQ_HEAD(kshare_slots, kshare_slot);

struct kshare_session {
    struct kname key; // first
    struct kshares *rt;
    struct slice group;
    uint64_t member;            // stands for the member id in the share partitions
    uint64_t connection;        // its serial
    int32_t epoch;              // of the next request
    struct kshare_fetch *fetch; // NULL: none is in flight
    struct knames table;
    struct kshare_slots slots, ready;
    LIST_ENTRY(kshare_session) link; // in kshares.by_connection
    uint8_t text[];
};

struct kshare_session *kshare_session_get(struct kshares *rt, struct slice group,
                                          struct slice member_id); // NULL: none
// Returns NULL if there are too many sessions.
struct kshare_session *kshare_session_new(struct kshares *rt, struct slice group,
                                          struct slice member_id);
void kshare_session_bind(struct kshare_session *s, uint64_t connection); // it ends with that one
void kshare_session_release(struct kshare_session *s); // all records of the member
void kshare_session_free(struct kshare_session *s);    // releases them, too

struct kshare_slot *kshare_slot_get(struct kshare_session *s, struct kshare_slot_id id);
// Returns NULL if the memory of all sessions is used up.
struct kshare_slot *kshare_slot_new(struct kshare_session *s, struct kshare_slot_id id);
// Frees the slot if it is neither fetched nor reported, and the member has none of its records.
void kshare_slot_collect(struct kshare_slot *x);
void kshare_slot_attach(struct kshare_slot *x, struct kshare_partition *p); // NULL detaches it
void kshare_slot_set_fetched(struct kshare_slot *x, bool is_fetched);
void kshare_slot_set_ready(struct kshare_slot *x, bool is_ready);
// A slot that waits for a read goes to the front, because it was its turn.
void kshare_slot_wait(struct kshare_slot *x, bool for_read);
void kshare_slot_end_wait(struct kshare_slot *x);
// The slot's acknowledgements wait until x->verdict.change is durable, or no longer.
void kshare_slot_set_unconfirmed(struct kshare_slot *x, bool is_unconfirmed);
