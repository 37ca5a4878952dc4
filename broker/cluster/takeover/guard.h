// SPDX-License-Identifier: Apache-2.0
//
// The guard keeps Kafka away from directories whose metadata have moved on. A node that was taken
// over looks like this:
//
//   meta.properties             in each directory: the same ids, and PLOG_GUARD as its version
//   reeve-quorum/               in metadata.log.dir, as on any node with process.roles
//   reeve-quorum/kraft-E-O/     the former __cluster_metadata-0, which nothing reads again; E and O
//                               are the epoch and the offset of the origin (origin.h)
//
// Kafka neither starts from nor formats a directory whose meta.properties it cannot read, and it
// logs the version that it has found. Without that file, `kafka-storage format --ignore-formatted`
// would make an empty controller of the node, and with version 0 Kafka would start.
//
// The calls block, log their failures, and can be repeated after a crash.
#pragma once

#include "broker/cluster/kraft/image.h"
#include "broker/config/settings.h"

// metadata.log.dir and log.dirs, each once and in this order. NULL: the end.
const char *ktakeover_dir(const struct ksettings *s, size_t i);

// Only the guard of metadata.log.dir stops Kafka, so it is set first and lifted last. Directories
// without a meta.properties are skipped.
must_check enum err ktakeover_guard(struct env *env, const struct ksettings *s);
must_check enum err ktakeover_unguard(struct env *env, const struct ksettings *s); // to version 1

// Moves __cluster_metadata-0, if there is one, into the quorum's directory, which must exist.
must_check enum err ktakeover_retire_log(struct env *env, const struct ksettings *s,
                                         struct kraft_position origin);
// A process may have ended between that move and its sync. This call does not log.
must_check enum err ktakeover_sync(struct env *env, const struct ksettings *s);
