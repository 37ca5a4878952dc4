// SPDX-License-Identifier: Apache-2.0
//
// --check-config: checks whether the broker could start with these settings on this machine. The
// check changes no file and connects to no server. It accepts ports and directories that are in
// use, because it runs while the broker that is to be replaced is still serving.
#pragma once

#include "broker/main/options.h"
#include "env.h"

// Logs the reason of a failure.
must_check enum err check_start(struct env *env, const struct options *o);
// Writes log lines as the messages of a command, without a time.
void check_log_to_stderr(void *ctx, enum log_level level, const char *line);
