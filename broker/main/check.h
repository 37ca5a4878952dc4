// SPDX-License-Identifier: Apache-2.0
//
// --check-config: tries what a start does with the settings on this machine. It changes no file and
// connects to no server, and it accepts ports and folders that are in use, because it runs while
// the broker that is to be replaced still serves.
#pragma once

#include "broker/main/options.h"
#include "env.h"

// A failure has been logged.
must_check enum err check_start(struct env *env, const struct options *o);
