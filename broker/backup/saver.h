// SPDX-License-Identifier: Apache-2.0
//
// struct ksaver: keeps this broker's objects of the cluster's backup (archive.h) up to date. The
// broker that speaks for the cluster has the metadata, and each group coordinator has its groups.
//
// A round takes the objects one after the other, and writes those that have changed. Two rounds
// begin within remote.log.backup.max.lag.ms. An object without a change is written at growing
// intervals, which replaces a late write of its former broker, and an object that was lost.
#pragma once

#include "broker/backup/positions.h"
#include "broker/replication/remote/remote.h"

struct ksaver {
    struct ktransfer transfer; // first
    struct kremote *remote;    // NULL: there is no store
    struct kcoordinators *coordinators;

    struct ksaver_object {
        bool is_ours;    // this broker writes it
        bool is_written; // `digest` is that of the object in the bucket
        uint32_t digest;
        uint64_t version;    // of the metadata at `checked`
        struct mono checked; // the bucket has the state of this time
        struct mono repeats;
        int64_t repeat_ms;
    } *objects; // the first is KSAVED_CLUSTER
    size_t objects_n, objects_cap;
    struct kmsg_uuid generation;
    struct mono began;         // the round
    int failures;              // rounds in a row
    bool has_failed;           // this round
    bool saw_restore;          // at its beginning; the next one then follows soon
    char why[KBUCKET_WHY_MAX]; // of the last failure
    struct ktimer timer;

    // Of the object that has its turn.
    int32_t object;
    int64_t pause_ms; // while the prefix is not known to be this cluster's
    struct mono taken;
    uint64_t version;
    struct buf bytes;
    struct kpositions positions;
    const char *prefix;
};

void ksaver_init(struct ksaver *s, struct kremote *remote, struct kcoordinators *coordinators);
void ksaver_fini(struct ksaver *s); // after the coordinators and the peers
// For how long an object of this broker may have been out of date. -1: it writes none.
int64_t ksaver_lag_ms(const struct ksaver *s);
void ksaver_find(const struct ksaver *s, struct kfindings *to);
