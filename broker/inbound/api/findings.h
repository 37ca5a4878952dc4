// SPDX-License-Identifier: Apache-2.0
//
// Asks the parts of the broker for their findings, which DescribeLogDirs carries in tagged fields.
// `reeve kafka status` sends that request to each broker anyway, it needs Describe on the cluster,
// and a broker that does not know the tags ignores them.
#pragma once

#include "broker/base/findings.h"
#include "broker/inbound/api/handlers.h"

void kfindings_of_disks(struct kstore *store, struct kfindings *to);      // in a job
void kfindings_of_links(const struct khandlers *h, struct kfindings *to); // link_findings.c
// Adds the findings that need no disk, and moves all into the response.
void kfindings_put(struct krequest *r, struct kfindings *all,
                   struct describe_log_dirs_response *out);
