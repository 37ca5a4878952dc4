// SPDX-License-Identifier: Apache-2.0
//
// Regular expressions. A search takes time in proportion to the length of the pattern times that of
// the text. Kafka's and ZooKeeper's settings have Java's syntax, of which a pattern may contain:
//
//   x  \.  .  [a-z]  [^,]  \d \s \w \D \S \W   characters; classes list only ASCII
//   (...)  (?:...)  |  ^  $                    at most nine groups
//   * + ? {n} {n,} {n,m}                       reluctant with a ? behind them; what is repeated
//                                              must not match an empty text
//   (?i)                                       at the beginning: ASCII letters in either case
//
// Anything else is refused, so no pattern means something else than in Java.
//
// The second syntax is that of POSIX extended regular expressions, as glibc reads them in the C
// locale, without back references. It differs from Java's in these points:
//
//   - The longest match wins, a character is a byte, and a dot also matches the end of a line.
//   - A class may contain [:digit:] and the like, [.x.] and [=x=]. Its backslashes are literal.
//   - Any group and any repetition can be repeated, and {,m} means {0,m}.
//   - Groups after the ninth are allowed, but not reported. An unmatched ) is literal.
//   - \< and \> match at the edges of a word, \` and \' at the edges of the searched text.
#pragma once

#include "base/arena.h"

enum { REGEX_GROUPS = 10 }; // the first one is the whole match

enum regex_syntax { REGEX_JAVA, REGEX_POSIX };

struct regex {
    const struct regex_op *ops;
    size_t ops_n;
    size_t groups_n;
    bool any_case, is_posix;
};

// Offsets in the text. A group that took no part is empty.
struct regex_match {
    size_t at[2 * REGEX_GROUPS]; // begin and end of each group
};

// The pattern lives in the arena. False: it is malformed, or uses an unsupported construct.
bool regex_read(struct slice text, enum regex_syntax syntax, struct arena *a, struct regex *p);
bool regex_matches(const struct regex *p, struct slice text); // all of the text
// The first match that begins at the offset `from` or later.
bool regex_find(const struct regex *p, struct slice text, size_t from, struct regex_match *m);
struct slice regex_group(const struct regex_match *m, struct slice text, size_t group);
