// SPDX-License-Identifier: Apache-2.0
//
// struct kremote: this broker's side of the bucket. It knows nothing of replicas.
// docs/decisions/0046 has the design.
#pragma once

#include "broker/metadata/metadata.h"
#include "broker/replication/remote/abandoned.h"
#include "broker/replication/remote/cache.h"
#include "broker/replication/remote/feed.h"
#include "broker/replication/remote/holds.h"
#include "broker/replication/remote/leftovers.h"
#include "broker/replication/remote/owner.h"
#include "broker/replication/remote/read.h"
#include "broker/replication/remote/reaper.h"
#include "broker/replication/remote/transfer.h"
#include "broker/replication/remote/troubles.h"

struct plog_closed;

struct kremote {
    struct env *env;
    struct kloop *loop;
    const struct ksettings *set;
    const struct kmetadata *meta;
    struct kauth *auth;
    struct kpeers *peers;
    struct kstore *store;
    struct kadmin *admin;
    const struct kremote_settings *conf; // set->remote; threads may read it
    struct kbucket *bucket;              // NULL: there is no tiered storage, and the rest is unused
    // Of this cluster, with this broker's login. It is there before any list is loaded, and before
    // kowner_permits() is true.
    struct kclient *client;
    struct ktransfers transfers;
    struct kfeed feed;
    struct kowner owner;
    struct kreaper reaper;
    struct kholds holds;
    char backup_trouble[KBUCKET_WHY_MAX]; // why the last round has failed here; "": it has not
    struct kleftovers leftovers;
    struct kabandoned abandoned;
    struct kcache cache;
    struct kplaces places;
    struct ktrouble troubles[KTROUBLE_KINDS];
    struct ktimer creation; // of __remote_log_metadata
    uint64_t ids_made;
};

void kremote_init(struct kremote *r); // the caller has set all members up to `admin`
void kremote_fini(struct kremote *r);
void kremote_on_metadata(struct kremote *r, const struct kmetadata_delta *d);
bool kremote_on_job(struct kremote *r, struct env_job *job); // false: it is another's
void kremote_run(struct kremote *r);                         // in each round
void kremote_stop(struct kremote *r);
bool kremote_is_closed(const struct kremote *r); // its connections
bool kremote_is_idle(const struct kremote *r);
void kremote_find(const struct kremote *r, struct kfindings *to);

// ---- for the operations

void kremote_make_id(struct kremote *r, uint8_t id[KTIER_ID]);
void kremote_close(struct kremote *r, struct plog_closed *c); // plog_closed_fini() on the loop
// A record of type KTIER_SEGMENT that points only into the arena.
struct ktier_record kremote_record_of(const struct ktier_partition *of,
                                      const struct ktier_segment *s, struct arena *mem);
// In a transfer: reads the manifest and the indexes, and compares them with the segment's record.
must_check enum err kremote_get_indexes(struct kbucket_call *c, const char *name,
                                        const struct ktier_record *segment, struct arena *mem,
                                        struct ktier_manifest *m, struct buf *bytes,
                                        struct slice parts[KTIER_INDEX_KINDS]);
// A transfer that reads this segment has ended. A failure is logged and reported, unless the
// segment may have been deleted. Then the error becomes one after which clients retry.
void kremote_on_read(struct kremote *r, struct ktransfer *t, const struct ktier_record *segment,
                     bool is_for_follower);
// The record at this offset is missing or damaged.
void kremote_on_loss(struct kremote *r, const struct ktier_partition *of, int64_t offset,
                     const char *fmt, ...) __attribute__((format(printf, 4, 5)));
void kremote_on_hole(struct kremote *r, const struct ktier_partition *of, int64_t offset);
// What a client is told. All clients retry after KAFKA_STORAGE_ERROR, which stands for an outage.
int16_t kremote_error_of(enum err e);
