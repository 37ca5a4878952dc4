// SPDX-License-Identifier: Apache-2.0
//
// What the files of `tier restore` share:
//
//   tier_restore.c   chooses the backup, takes the prefix over, and reports
//   tier_topics.c    has brokers rebuild the topics
//   tier_offsets.c   commits the offsets of groups
//
// No step overwrites what the cluster has, so a run that fails can be repeated.
#pragma once

#include "broker/metadata/saved.h"
#include "broker/operate/manage/topics.h"
#include "cli/kafka/kshell.h"

enum { KRESTORE_POLL_MS = 100 };

enum krestore_state { KRESTORE_WAITING, KRESTORE_RESTORED, KRESTORE_PRESENT, KRESTORE_FAILED };

struct krestore_topic {
    const struct saved_topic *saved;
    enum krestore_state state;
    int64_t *ends;              // of its partitions; -1: unknown. NULL unless the topic exists
    int64_t records, backup_ms; // if it is restored: its offsets, and its oldest backup or -1
};

struct krestore_sentences {
    const char **v;
    size_t n, cap;
};

struct krestore {
    struct kshell *k;
    struct kmanage_topics present; // before the restore
    struct kmsg_uuid generation;
    const struct saved_cluster *saved;
    int64_t saved_ms;
    struct krestore_topic *topics; // those to restore
    int32_t topics_n;
    bool is_repeated;     // an earlier run has not ended, and may have printed no report
    int32_t replicas_max; // the brokers have refused a higher replication factor

    int64_t settings, acls, groups, offsets, lowered; // how many this run has restored
    // What is lost for good, and what another run may restore.
    struct krestore_sentences losses, failures;
};

void krestore_add(struct krestore *r, struct krestore_sentences *to, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
// Gets an object of the generation. *content is NULL if it is missing or damaged, and *why says so.
int krestore_read(struct krestore *r, int32_t object, void **content, int64_t *time_ms,
                  const char **why);

// These return an exit code, which is CLI_OK also if they have added failures.
int krestore_topics(struct krestore *r);
int krestore_offsets(struct krestore *r);
