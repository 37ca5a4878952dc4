// SPDX-License-Identifier: Apache-2.0
//
// struct krestores: the topics that this broker restores from the bucket. It builds the logs of all
// partitions, and then creates the topic with itself as the leader.
#pragma once

#include "broker/outbound/changes/admin.h"
#include "broker/replication/backup/rebuild.h"

enum { KRESTORES_MAX = 64 };

struct krestore {
    struct kbackup_target target;
    struct kbackup_rebuild *partitions;
    int32_t partitions_n, built_n;
    bool has_ended;
    int16_t error;
    const char *why; // sentences

    // Private.
    struct krestores *all;
    enum { KRESTORE_WAITS, KRESTORE_BUILDS, KRESTORE_CREATES } stage;
    int32_t begun_n, building_n;
    struct kcluster_change *message; // with all partitions
    int32_t sent_n, shown_n;         // partitions, while it creates the topic
    struct kchange change;
    struct mono deadline; // of its stage, or for somebody to take its result
    bool is_taken, is_read_only;
    TAILQ_ENTRY(krestore) link;
};

struct krestores {
    struct kbackups *backups;
    struct kadmin *admin;

    TAILQ_HEAD(, krestore) all;
    int32_t n;          // whose results nobody has taken
    int64_t building_n; // partitions
    struct kdownloads downloads;
    struct ktimer timer;
};

void krestores_init(struct krestores *all); // the caller has set all members up to `admin`
void krestores_fini(struct krestores *all); // when the store and the transfers are idle
void krestores_run(struct krestores *all);  // in each round
// Before the replicas get the same change, because they may open a log of the same name.
void krestores_on_metadata(struct krestores *all, const struct kmetadata_delta *d);

// The restore that a request repeats, or NULL.
struct krestore *krestores_get(const struct krestores *all, const struct restore_topic_request *q);
// Takes a message of type KCLUSTER_ADOPT, whose topic has its name, id, valid settings and
// partitions with their replicas. Neither a topic nor a restore may have that name or id.
void krestores_add(struct krestores *all, struct kcluster_change *message,
                   const struct restore_topic_request *q, const struct kchoice_wish *wish);
bool krestores_have_name(const struct krestores *all, struct slice topic);
void krestore_take(struct krestore *r); // it has ended, and is forgotten after this round
