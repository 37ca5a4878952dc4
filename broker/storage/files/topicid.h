// SPDX-License-Identifier: Apache-2.0
//
// partition.metadata: the id of the topic that a log belongs to. A topic that was deleted and made
// again has the same name and another id.
#pragma once

#include "env.h"

#define PLOG_TOPIC_ID_FILE "partition.metadata"

// Puts the log's topic id into `have`. Writes the file if there is none and `want` is not all zero.
// ERR_EXISTS: the file names another topic than `want`.
must_check enum err plog_topic_id_check(struct env *env, const char *dir, const uint8_t want[16],
                                        uint8_t have[16]);
