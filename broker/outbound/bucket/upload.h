// SPDX-License-Identifier: Apache-2.0
//
// Writes to S3, as the members put and abort_uploads of struct kbucket_ops.
#pragma once

#include "broker/outbound/bucket/backend.h"

must_check enum err ks3_put(struct kbucket_call *c, const char *name,
                            const struct kbucket_body *body, const char *etag);
must_check enum err ks3_abort_uploads(struct kbucket_call *c, const char *prefix, int64_t age_ms,
                                      kbucket_is_own *is_own);
