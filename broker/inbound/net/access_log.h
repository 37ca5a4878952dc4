// SPDX-License-Identifier: Apache-2.0
//
// The log of the authorizer's decisions. Denials are logged at a bounded rate. An allowed operation
// is logged each time if kafka.authorizer.logger has the level DEBUG. Otherwise Read and Write on
// the topics of audit.access.topics are logged, once a minute for each user and address.
#pragma once

#include "broker/inbound/net/request.h"

// A zeroed struct is valid.
struct kaccess_log {
    struct kaccess_seen *seen; // what was logged lately; NULL before the first line
};

void kaccess_log_fini(struct kaccess_log *log);
void kaccess_log_denied(struct krequest *r, int8_t type, struct slice name, int8_t operation);
bool kaccess_log_is_on(const struct knet *net); // for any allowed operations
void kaccess_log_allowed(struct krequest *r, int8_t type, struct slice name, int8_t operation);
