// SPDX-License-Identifier: Apache-2.0
//
// What the cluster stores of a delegation token, and the rules for its times. The struct is the
// record of Kafka's metadata log, whose principals are like "User:ann". The secret is not stored.
#pragma once

#include "broker/base/token_entity.h"
#include "broker/base/update.h"
#include "broker/wire/api.h"

bool ktoken_is_path(struct slice path); // of an entity
struct slice ktoken_path(struct slice id, struct arena *mem);
// False: the entity is malformed. The texts of *to are in `mem`.
must_check bool ktoken_read(const struct kcluster_topic *entity, struct arena *mem,
                            struct token_record *to);
void ktoken_write(const struct token_record *t, struct arena *mem,
                  struct kcluster_setting to[KTOKEN_SETTINGS]);

// The name in "User:NAME". Null: the principal has another type, or is no possible user.
struct slice ktoken_user(struct slice principal);
bool ktoken_may_renew(const struct token_record *t, struct slice principal); // and expire
bool ktoken_names(const struct token_record *t, struct slice principal);     // in any role

// The last moment at which the token is valid.
int64_t ktoken_end_ms(const struct token_record *t);
// The expiry after a renewal for a period that is not negative.
int64_t ktoken_expiry_after(const struct token_record *t, int64_t now_ms, int64_t period_ms);
// Sets the times of a new token.
void ktoken_issue(struct token_record *t, int64_t now_ms, int64_t lifetime_ms, int64_t period_ms);
