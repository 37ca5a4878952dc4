// SPDX-License-Identifier: Apache-2.0
//
// Finds the keys of server.properties that have no effect. The warnings show no values, because the
// value of an unknown key may be a password.
#pragma once

#include "broker/config/settings.h"

// Appends a line for each warning. Call it after all keys in use have been read.
void ksettings_warn(struct ksettings *s, struct buf *warnings);
