// SPDX-License-Identifier: Apache-2.0
//
// struct kreaper: deletes the objects of deleted topics.
//
// Brokers that see a deletion record it in __remote_log_metadata, so it survives them. The leader
// of that record's partition deletes the objects, and records that, too. A topic that is only
// missing in the metadata, as after a restore of the controllers, is left alone (leftovers.h).
//
// Our controllers keep the evidence of a deletion as a removal, until the broker has recorded it.
//
// The record says until when the topic may be undeleted, and the objects stay that long. An
// undelete revokes the record, and a purge records that the removal has started. In any case the
// objects stay while a restore point may have the topic (holds.h).
#pragma once

#include "broker/base/names.h"
#include "broker/metadata/metadata.h"
#include "broker/storage/tier/record.h"

struct kremote;

struct kreaper {
    struct knames table;
    TAILQ_HEAD(, kreaping) idle; // by the time of their next step
    int32_t busy;
    TAILQ_HEAD(, kreaping) sweeps;    // the busy ones that delete objects
    STAILQ_HEAD(, kreceipt) receipts; // in the order of kreaper_end_removal()
    struct ktimer timer;
};

void kreaper_init(struct kremote *r);
void kreaper_fini(struct kremote *r);
void kreaper_on_metadata(struct kremote *r, const struct kmetadata_delta *d);
void kreaper_on_removals(struct kremote *r, const struct kcluster_update *n); // KCLUSTER_REMOVALS
// The folders of a removal are gone. Tells the controllers, when its deletion is recorded, too. A
// broker without a bucket tells them at once.
void kreaper_end_removal(struct kremote *r, const struct kcluster_removal *removal);
// Kafka's controller in ZooKeeper mode has stopped a replica because its topic is deleted.
void kreaper_on_stop(struct kremote *r, const struct ktopic *t, int32_t index);
void kreaper_on_record(struct kremote *r, const struct ktier_record *removal);
// Keeps the objects of a deleted topic until this time, if that could still be undeleted.
void kreaper_hold(struct kremote *r, const struct kmsg_uuid *topic_id, int64_t until_ms);
void kreaper_purge(struct kremote *r, struct slice topic, const struct kmsg_uuid *topic_id);
// Visits the topics of whose deletion this broker has evidence, each at least once. One that was
// undeleted may be among them for a while.
void kreaper_visit_deleted(const struct kremote *r,
                           void (*each)(void *ctx, const uint8_t topic_id[16]), void *ctx);
void kreaper_run(struct kremote *r); // in each round
