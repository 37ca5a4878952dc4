// SPDX-License-Identifier: Apache-2.0
//
// The part of --check-config for a node that Kafka has used in KRaft mode. It reads the node's own
// copy of the metadata log, which brokers have as well, so it needs no connection and no login.
#pragma once

#include "broker/config/settings.h"
#include "env.h"

// Logs the obstacles, and the ways in which the node can be taken over. It fails if there is none.
// `is_file_good` is the result of the other checks. A node without such a log passes in silence.
must_check enum err check_kraft(struct env *env, const struct ksettings *s, bool is_file_good);
