// SPDX-License-Identifier: Apache-2.0
//
// ssl.principal.mapping.rules: maps the subject of a certificate to a user name. Commas
// separate the rules, and the first matching rule wins. Kafka: SslPrincipalMapper.
//
//   RULE:^CN=(.*?),OU=apps$/$1/L    a pattern for the whole subject, and its replacement;
//                                   a final L or U converts to lower or upper case
//   DEFAULT                         the subject itself
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"

struct kprincipal_rule;

// The rules live in the arena and point into the text. An empty text means DEFAULT.
must_check enum err kprincipal_rules_read(const char *text, struct arena *a,
                                          const struct kprincipal_rule **first, struct buf *why);
// Writes the name into `user`, which must be empty. False: no rule applies.
bool kprincipal_map(const struct kprincipal_rule *first, struct slice subject, struct buf *user);
