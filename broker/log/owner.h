// SPDX-License-Identifier: Apache-2.0
//
// meta.properties: which broker of which cluster a log directory belongs to.
#pragma once

#include "broker/log/plog.h"

// The broker id is -1 if there is no such file. ERR_UNSUPPORTED: the file is of a cluster without
// ZooKeeper; ERR_CORRUPT: it names no broker.
must_check enum err plog_owner_load(struct env *env, const char *dir, struct plog_owner *o);
// Writes the file if `now` names no broker. ERR_INVALID: `now` is another broker or cluster.
must_check enum err plog_owner_claim(struct env *env, const char *dir, const struct plog_owner *now,
                                     const struct plog_owner *want);
