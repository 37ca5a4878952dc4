// SPDX-License-Identifier: Apache-2.0
//
// --check-store: tries with one small object all that tiered storage asks of its store.
#pragma once

#include "broker/config/settings.h"
#include "env.h"

// Logs what is wrong, and prints one line if nothing is.
must_check enum err check_store(struct env *env, const struct ksettings *s);
