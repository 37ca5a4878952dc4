// SPDX-License-Identifier: Apache-2.0
//
// Runs the decoder of a client for its tasks, one at a time, on a thread of its own.
#pragma once

#include "broker/outbound/client/task.h"
#include "broker/outbound/decode/decoder.h"

bool kclient_has_registry(const struct kclient *c);
// The next stage waits for the results. The data stay valid until then.
// *n becomes the number of results, as kdecoder_run() returns it.
struct kdecoded *ktask_decode(struct ktask *t, const struct kdatum *v, size_t *n);
