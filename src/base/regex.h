// SPDX-License-Identifier: Apache-2.0
//
// Regular expressions as Java reads them. Kafka's settings use reluctant quantifiers, which POSIX
// does not have. This is what a pattern may contain:
//
//   x  \.  .  [a-z]  [^,]  \d \s \w \D \S \W   characters; classes list only ASCII
//   (...)  (?:...)  |  ^  $                    at most nine groups
//   * + ? {n} {n,} {n,m}                       reluctant with a ? behind them; what is repeated
//                                              must not match an empty text
//   (?i)                                       at the beginning: ASCII letters in either case
//
// Anything else is refused, so no pattern means something else than in Java. A search takes time in
// proportion to the length of the pattern times that of the text.
#pragma once

#include "base/arena.h"

enum { REGEX_GROUPS = 10 }; // the first one is the whole match

struct regex {
    const struct regex_op *ops;
    size_t ops_n;
    size_t groups_n;
    bool any_case;
};

// Offsets in the text. A group that took no part is empty.
struct regex_match {
    size_t at[2 * REGEX_GROUPS]; // begin and end of each group
};

// The pattern lives in the arena. False: it is malformed, or has something that is not offered.
bool regex_read(struct slice text, struct arena *a, struct regex *p);
bool regex_matches(const struct regex *p, struct slice text); // all of the text
// The first match that begins at the offset `from` or later.
bool regex_find(const struct regex *p, struct slice text, size_t from, struct regex_match *m);
