// SPDX-License-Identifier: Apache-2.0
//
// ssl.principal.mapping.rules: the user that the subject of a certificate stands for. Commas
// separate the rules, and the first one that applies counts. Kafka: SslPrincipalMapper.
//
//   RULE:^CN=(.*?),OU=apps$/$1/L    a pattern for the whole subject, and its replacement;
//                                   L or U behind it asks for lower or upper case
//   DEFAULT                         the subject itself
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"

struct ksubject_rule;

// The rules live in the arena and point into the text. No text counts as DEFAULT.
must_check enum err ksubject_rules_read(const char *text, struct arena *a,
                                        const struct ksubject_rule **first, struct buf *why);
// Gives the name to the empty `user`. False: no rule applies.
bool ksubject_user(const struct ksubject_rule *first, struct slice subject, struct buf *user);
