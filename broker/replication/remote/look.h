// SPDX-License-Identifier: Apache-2.0
//
// struct klook: the requests with which a broker finds out whose the prefix is, and with which it
// answers for its cluster. They run in transfers of owner.c, which draws the conclusions.
#pragma once

#include "broker/replication/remote/claim.h"

enum klook_place {
    KLOOK_CLAIMED,
    KLOOK_ABANDONED, // it has no claim, but another cluster's sign of life or backup
    KLOOK_EMPTY      // it has at most the segments of Kafka, and this cluster's sign of life
};

struct klook {
    const char *prefix;
    struct kprefix_claim own;

    // For klook_read().
    bool may_claim;  // an empty place
    bool reads_mark; // of this cluster; it also does if the claim has changed
    bool has_proof;  // otherwise it reads the sign of life, and fails on a damaged mark
    // Its results. Those of an object that it has not read stay.
    enum klook_place place;
    struct kprefix_claim found;
    int64_t claimed_ms; // the written_ms of the last claim that it has tried to write
    enum err mark_err;  // ERR_OK, ERR_NOTFOUND or ERR_CORRUPT
    struct kprefix_mark mark;
    char mark_etag[KBUCKET_ETAG_MAX];
    int64_t sign_ms; // of the last sign of life, or of the claim; -1: it is damaged

    // For klook_write().
    bool puts_mark, puts_sign;
    struct kprefix_mark next_mark;
};

must_check enum err klook_read(struct klook *l, struct kbucket_call *call);
// The result is that of the mark. A sign of life that fails is left out.
must_check enum err klook_write(struct klook *l, struct kbucket_call *call);
