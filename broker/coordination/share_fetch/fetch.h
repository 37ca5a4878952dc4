// SPDX-License-Identifier: Apache-2.0
//
// struct kshare_fetch: an operation that serves one ShareFetch or ShareAcknowledge request.
//
//   begin.c     updates the session, and applies the acknowledgements
//               the operation waits until they are durable
//   fetch.c     finds the partitions with records, and waits if there are too few
//   response.c  acquires records and responds, in one step
//
// So no record is locked while its response waits, and the operation can end at any time.
#pragma once

#include "broker/coordination/share_fetch/partition.h"

enum { KSHARE_EPOCH_OPENS = 0, KSHARE_EPOCH_CLOSES = -1 };
enum kshare_mode { KSHARE_MODE_BATCHES, KSHARE_MODE_EXACT }; // share.acquire.mode
enum { KSHARE_MEMBER_ID_MAX = 36 };
enum { KSHARE_FETCH_PARTITIONS = 128 }; // with records in one response
// In one response, before rounding. Their acknowledgements must fit into one request, even if each
// record has a range of its own.
enum { KSHARE_FETCH_RECORDS = KLIMIT_REQUEST_ITEMS / 5 };

struct kshare_fetch {
    // Set by the caller, who zeroes the rest.
    const struct share_fetch_request *request; // with a group id and a valid member id
    bool only_acknowledges;                    // the session does not get its partitions
    struct arena *mem;                         // it must last until `done` returns
    uint64_t connection;                       // its serial
    int64_t quota_bytes;                       // the most bytes that the client's quota allows
    bool copies_files;                         // the connection cannot send from files
    bool (*may_read)(void *owner, struct slice topic);
    // The response is valid during the call. It has a gap for each of `files`, which `done` takes.
    void (*done)(struct kshare_fetch *f, struct share_fetch_response *response);
    void *owner;

    struct plog_range *files; // in `mem`
    int32_t files_n;
    struct kshares *rt;
    struct kshare_session *session; // NULL: there are too many, so it waits and tries once more
    SLIST_HEAD(, kshare_slot) reported;
    int32_t reported_n;
    int32_t unconfirmed; // slots whose acknowledgements are not yet durable
    size_t room;         // the most bytes of records; 0: the request wants none
    int32_t records_max;
    bool must_respond; // it does not wait for records
    bool has_looked;   // for records. It is cleared once, at the deadline
    bool awaits_state; // of a partition. It then waits for records even if min_bytes is 0
    bool is_late;      // the deadline has passed
    struct mono first_look, deadline;
    struct ktimer timer;
    bool awaits_records; // since `wait_began`
    struct mono wait_began;
    int64_t waited_ns; // in all such waits
    bool is_due;
    TAILQ_ENTRY(kshare_fetch) due_link;
};

// Returns the error of the whole request, or NONE if the operation has begun.
int16_t kshare_fetch_begin(struct kshares *rt, struct kshare_fetch *f);
// Calls `done` at once, with an error of the whole request. The acknowledgements stay in effect.
void kshare_fetch_abort(struct kshare_fetch *f, int16_t error);

// ---- for this folder

void kshare_fetch_set_due(struct kshare_fetch *f);
void kshare_fetch_clear_due(struct kshare_fetch *f);
void kshare_fetch_report(struct kshare_fetch *f, struct kshare_slot *x); // in the response
// Returns the replica of a slot, or NULL and the error if the member cannot read it here.
struct kreplica *kshare_fetch_find(const struct kshare_fetch *f, const struct kshare_slot *x,
                                   int16_t *error);
void kshare_fetch_examine(struct kshare_fetch *f); // responds, or goes on waiting
// Tries again to open the session, because another one may have ended during the wait.
bool kshare_fetch_open_late(struct kshare_fetch *f);

// Acquires records from these slots, whose partitions have them listed, and calls `done`. If it
// gets none and `may_be_empty` is false, it returns false instead.
bool kshare_fetch_respond(struct kshare_fetch *f, struct kshare_slot *const *slots, int32_t n,
                          bool may_be_empty);
