// SPDX-License-Identifier: Apache-2.0
//
// What the core asks of the cluster, carried out.
#pragma once

#include "broker/zk/source_internal.h"

// On the client's thread; a->owner is the struct kzk. Takes the ask.
void kzk_on_ask(void *ask);
