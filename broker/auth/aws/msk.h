// SPDX-License-Identifier: Apache-2.0
//
// What a client shows to Amazon MSK as its login: a signature of the action kafka-cluster:Connect,
// which is valid for 15 minutes. Java: AWS4SignedPayloadGenerator of aws-msk-iam-auth.
#pragma once

#include "broker/auth/aws/sign.h"

// The first message of the mechanism AWS_MSK_IAM. Only the broker at `host` accepts it.
void kmsk_put_message(struct buf *to, const struct kaws_keys *k, struct slice host,
                      const char *region, struct wall now);
// A token for OAUTHBEARER. Each cluster of the region accepts it.
void kmsk_put_token(struct buf *to, const struct kaws_keys *k, const char *region, struct wall now);
