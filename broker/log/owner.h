// SPDX-License-Identifier: Apache-2.0
//
// meta.properties: which broker of which cluster a log directory belongs to. The broker writes
// version 0. Version 1 comes from a format, and stays as it is.
//
// A directory of version 1 that Kafka has served from is refused, because the metadata of its
// partitions is in a KRaft log, which this broker does not read. That log may be in another
// directory, so partitions without a generation file (incomplete.h) are a sign of it, too.
#pragma once

#include "broker/log/names.h"
#include "broker/log/plog.h"

#define PLOG_LOCK_FILE            ".lock"
#define PLOG_OWNER_FILE           "meta.properties"
#define PLOG_KRAFT_FIRST_SNAPSHOT "00000000000000000000-0000000000.checkpoint"

struct plog_identity {
    struct plog_owner owner;  // the broker id is -1 if there is no meta.properties
    bool is_formatted;        // version 1
    uint8_t directory_id[16]; // zero: none
    bool is_used;             // a broker has claimed the directory, or it has partitions
};

// Changes nothing, and logs every failure. The directory may be missing. ERR_UNSUPPORTED: it has a
// KRaft history or an unknown version; ERR_CORRUPT: the file names no broker.
must_check enum err plog_identity_load(struct env *env, const char *dir, struct plog_identity *id);
must_check enum err plog_owner_load(struct env *env, const char *dir, struct plog_owner *o);
// Writes the file if `now` names no broker. ERR_INVALID: `now` is another broker or cluster.
must_check enum err plog_owner_claim(struct env *env, const char *dir, const struct plog_owner *now,
                                     const struct plog_owner *want);
