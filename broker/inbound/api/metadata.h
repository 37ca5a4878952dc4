// SPDX-License-Identifier: Apache-2.0
//
// What Metadata and DescribeTopicPartitions share.
#pragma once

#include "broker/inbound/api/handlers.h"

// Fills *p, whose lists point into the topic or into the memory of the request.
void kdescribe_partition(struct krequest *r, const struct ktopic *t, int32_t index,
                         struct metadata_response_partition *p);
