// SPDX-License-Identifier: Apache-2.0
//
// struct kremote: this broker's side of the bucket. It knows nothing of replicas.
// docs/decisions/0046 has the design.
#pragma once

#include "broker/metadata/metadata.h"
#include "broker/replication/remote/feed.h"
#include "broker/replication/remote/owner.h"
#include "broker/replication/remote/transfer.h"

struct kremote {
    struct env *env;
    struct kloop *loop;
    const struct ksettings *set;
    const struct kmetadata *meta;
    struct kauth *auth;
    struct kpeers *peers;
    struct kadmin *admin;
    struct kbucket *bucket; // NULL: there is no tiered storage, and the rest is unused
    struct kclient *client; // of this cluster, with this broker's login; NULL until it is ready
    struct ktransfers transfers;
    struct kfeed feed;
    struct kowner owner;
};

void kremote_init(struct kremote *r); // the caller has set all members up to `admin`
void kremote_fini(struct kremote *r);
void kremote_on_metadata(struct kremote *r, const struct kmetadata_delta *d);
void kremote_run(struct kremote *r); // in each round
void kremote_stop(struct kremote *r);
bool kremote_is_idle(const struct kremote *r);
