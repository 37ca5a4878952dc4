// SPDX-License-Identifier: Apache-2.0
//
// Changes of delegation tokens, and the removal of those that have expired. Any broker may change a
// token. A change depends on the expiry that the broker has seen, so a renewal cannot bring back a
// token that was just ended, and a sweep cannot remove one that was just renewed.
#pragma once

#include "broker/metadata/token.h"

struct kadmin;

// The messages fail with KERR_INVALID_UPDATE_VERSION if the stored token is not as expected.
struct kcluster_change *ktoken_creation(struct kadmin *admin, const struct token_record *t);
// `t` is in the metadata.
struct kcluster_change *ktoken_renewal(struct kadmin *admin, const struct token_record *t,
                                       int64_t expiry_ms);
struct kcluster_change *ktoken_removal(struct kadmin *admin, const struct token_record *t);

// The active controller's broker sweeps every delegation.token.expiry.check.interval.ms.
void ktoken_sweeps_init(struct kadmin *admin);
// Makes this broker sweep soon, whether it is the controller or not.
void ktoken_sweeps_hasten(struct kadmin *admin);
