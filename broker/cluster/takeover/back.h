// SPDX-License-Identifier: Apache-2.0
//
// The files of one node on the way back to Kafka (docs/decisions/0035).
//
//   kback_open -> kback_stage -> the cluster commits -> kback_commit -> kback_finish
//
// Until kback_commit, reeve-broker can start as before. From there on it refuses, and Kafka starts
// only when its metadata are in place. These files are in the quorum's directory:
//
//   back-ID/      on a controller, the future __cluster_metadata-0 with the snapshot ID
//   back-ID.plan  that id, the snapshot's offset and the cluster's id
//   back          the same file, once the cluster has committed this snapshot
//   back-placed   the same file, once only the guard is left to lift
//
// The last step renames the quorum's directory. The calls block, log their failures, and can be
// repeated after a crash.
#pragma once

#include "broker/cluster/takeover/export.h"
#include "env.h"

enum kback_phase {
    KBACK_NOTHING,   // the node has no data of reeve-broker's controllers
    KBACK_OPEN,      // the way back has not been committed here
    KBACK_COMMITTED, // kback_finish is due
    KBACK_DONE
};

struct kback {
    struct env *env;
    const struct ksettings *set;
    struct arena mem;
    bool is_clean; // after kback_open: the broker has stopped cleanly
};

must_check enum err kback_phase(struct kback *b, enum kback_phase *phase);
// For a start of reeve-broker. ERR_BUSY: the way back is committed and unfinished.
must_check enum err kback_check_start(struct env *env, const struct ksettings *s);

// Locks the directories. In KBACK_OPEN it also completes what a crash has left for the next start,
// and refuses folders that would stop Kafka.
must_check enum err kback_open(struct kback *b, enum kback_phase phase);
// The id that metadata.log.dir has or will get.
must_check enum err kback_directory_id(struct kback *b, const char *cluster_id,
                                       struct kmsg_uuid *id);
// Checks that this node has the replicas on which the image relies, and stores what kback_finish
// needs. A refusal is ERR_INVALID, and is in x->why. `id` identifies the snapshot.
must_check enum err kback_stage(struct kback *b, struct kexport *x, char id[KROLL_ID_TEXT + 1]);
// The cluster has committed this snapshot. ERR_NOTFOUND, without a log line: it is not staged here.
must_check enum err kback_commit(struct kback *b, const char *id);
must_check enum err kback_finish(struct kback *b, const char **id);

// ---- back_logs.c

must_check enum err kback_logs_open(struct kback *b);
must_check enum err kback_logs_check(struct kback *b, struct kexport *x);
// Removes this broker's own files, and gives the marks of a clean stop the broker's epoch.
must_check enum err kback_logs_release(struct kback *b, int64_t broker_epoch);
