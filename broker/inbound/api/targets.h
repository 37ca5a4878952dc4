// SPDX-License-Identifier: Apache-2.0
//
// Elections and reassignments are targets for partitions, which the controller finds in ZooKeeper.
// Kafka's controller overlooks a target that is added to others, so clients are redirected to it.
#pragma once
#include "broker/inbound/api/handlers.h"
#include "broker/outbound/changes/change.h"

// Sends the change, and responds when the metadata shows all of its targets. `error` and `message`
// are the fields of the response for a failure of the whole request. `message` may be NULL.
void ktargets_serve(struct khandlers *h, struct krequest *r, struct kcluster_change *change,
                    const void *response, int16_t *error, struct slice *message,
                    int32_t timeout_ms);
