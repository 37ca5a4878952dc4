// SPDX-License-Identifier: Apache-2.0
//
// What a broker says about tiered storage. The shell and the console ask for it with a tagged field
// of DescribeLogDirs, whose own fields count only the disks, as in Kafka.
#pragma once

#include "broker/base/findings.h"
#include "broker/inbound/api/handlers.h"

// Adds the store, and those of the requested partitions that this broker leads and has there.
void kremote_status_put(struct krequest *r, struct describe_log_dirs_response *out);
void kremote_status_find(const struct khandlers *h, struct kfindings *to);
// The first trouble with the store that is not one partition's own, as a copy in `mem`, or empty.
struct slice kremote_status_trouble(const struct khandlers *h, struct arena *mem);
