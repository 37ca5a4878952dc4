// SPDX-License-Identifier: Apache-2.0
//
// Reads the folder in which a stopped Kafka has left its metadata log. Nothing is written. The
// calls block, like the file calls of env.
//
// The log may end with records that the quorum has not committed. The newest log of a majority of
// the voters has all committed records, and its other records would be committed by its election.
#pragma once

#include "broker/cluster/kraft/image.h"
#include "env.h"

#define KRAFT_LOG_FOLDER     "__cluster_metadata-0"
#define KRAFT_BOOTSTRAP_FILE "bootstrap.checkpoint"

enum { KRAFT_VOTERS_MAX = 64 };

// The file quorum-state. If it is missing or damaged, the epoch is 0 and the ids are -1.
struct kraft_quorum_state {
    int32_t epoch; // the highest that the node has heard of; its log may end with a lower one
    int32_t leader_id, voted_id;
    int32_t voters[KRAFT_VOTERS_MAX]; // only at kraft.version 0
    int32_t voters_n;
};

struct kraft_dir {
    struct kraft_position end; // of the log and the snapshot together; offset 0: only formatted
    struct kraft_position snapshot; // the newest one; offset 0: none, or that of a format
    uint64_t torn_bytes;            // of a last write that was not completed, which is ignored
    struct kraft_quorum_state quorum;
};

// `folder` is the path of KRAFT_LOG_FOLDER, under whatever name. Reads only quorum-state and the
// last segment that has records. ERR_NOTFOUND: there is no such folder.
must_check enum err kraft_dir_inspect(struct env *env, const char *folder, struct buf *why,
                                      struct kraft_dir *dir);
// The same, and fills a new image from the newest snapshot and the log behind it. An open
// transaction has no effect. While the log has no metadata.version, the records of
// KRAFT_BOOTSTRAP_FILE beside the folder count, as in Kafka; without them m->level stays 0.
// A warning is logged if a damaged snapshot is replaced by an older one and the log. *why must be
// empty.
must_check enum err kraft_dir_load(struct env *env, const char *folder, struct kraft_image *m,
                                   struct buf *why, struct kraft_dir *dir);
