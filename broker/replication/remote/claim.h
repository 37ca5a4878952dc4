// SPDX-License-Identifier: Apache-2.0
//
// struct kprefix_claim: the content of the object PREFIX.reeve/owner, which says whose the prefix
// is. The owner also writes it to PREFIX.reeve/alive from time to time, as a sign of life. It is
// text, so that an operator can read it. Earlier releases refuse a claim with further lines, so
// what tells a cluster from its copies is an object of its own: PREFIX.reeve/marks/GENERATION.
#pragma once

#include "broker/outbound/bucket/bucket.h"
#include "broker/storage/tier/record.h"

#define KPREFIX_CLAIM_OWNER ".reeve/owner"
#define KPREFIX_CLAIM_ALIVE ".reeve/alive"

enum { KPREFIX_CLAIM_CLUSTER_ID_MAX = 128, KPREFIX_CLAIM_LEASE_MS_MAX = 30000 };

struct kprefix_claim {
    char cluster_id[KPREFIX_CLAIM_CLUSTER_ID_MAX];
    uint8_t id[KTIER_ID]; // of the owner's __remote_log_metadata; it names the owner's generation
    int64_t written_ms;
    int64_t lease_ms;         // no broker of the owner relies on one look for longer
    int64_t wait_ms;          // a broker writes only if it still finds the claim after this time
    uint8_t source[KTIER_ID]; // the generation that the owner restores from; zero: none
    bool is_restoring;        // that restore has not ended
};

struct kprefix_mark {
    int64_t store, token; // see marks.h
    int64_t controllers;  // a hash of the addresses at which the writer finds them
    int64_t era;          // of the metadata (storage/files/stamp.h)
    int64_t broker;       // a hash of the writer's own addresses
};

bool kprefix_claim_same_owner(const struct kprefix_claim *a, const struct kprefix_claim *b);
void kprefix_claim_encode(struct buf *to, const struct kprefix_claim *c);
bool kprefix_claim_decode(struct slice text,
                          struct kprefix_claim *c); // false: damaged, or of a later version
void kprefix_mark_encode(struct buf *to, const struct kprefix_mark *m);
bool kprefix_mark_decode(struct slice text, struct kprefix_mark *m);

// These block like the calls of the bucket, and have its errors. `object` is one of the two names
// above. `etag` is as for kbucket_put_if(), or NULL for no condition.
must_check enum err kprefix_claim_get(struct kbucket_call *call, const char *prefix,
                                      const char *object, struct kprefix_claim *c);
must_check enum err kprefix_claim_put(struct kbucket_call *call, const char *prefix,
                                      const char *object, const struct kprefix_claim *c,
                                      const char *etag);
// The claim. If that is lost, it is the last sign of life, and call->etag is empty.
// ERR_NOTFOUND: there is neither, and *c is zero.
must_check enum err kprefix_claim_find(struct kbucket_call *call, const char *prefix,
                                       struct kprefix_claim *c, bool *is_lost);
must_check enum err kprefix_mark_get(struct kbucket_call *call, const char *prefix,
                                     const uint8_t generation[KTIER_ID], struct kprefix_mark *m);
must_check enum err kprefix_mark_put(struct kbucket_call *call, const char *prefix,
                                     const uint8_t generation[KTIER_ID],
                                     const struct kprefix_mark *m, const char *etag);
