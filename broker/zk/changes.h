// SPDX-License-Identifier: Apache-2.0
//
// What the core asks of the cluster, carried out.
#pragma once

#include "broker/zk/source_internal.h"

// Runs on the client's thread, and takes ownership of the change.
void kzk_on_change(void *change);
