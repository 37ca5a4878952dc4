// SPDX-License-Identifier: Apache-2.0
//
// Reads the part of JsonPath with which settings name and test the claims of a token.
// broker/auth/claims.h applies the results. What is accepted means the same as in Jayway's
// JsonPath, which Strimzi uses. Anything else is refused.
//
//   a path:   $.a.b   $['a.b'].c   ['a'].['b']   $.a[0]   $.a[*]   $.a.*.b
//   a test:   @.a   !@.a   (T)   !(T)   T && T   T || T   @.a =~ /pattern/i
//             X OPERATOR Y, with == != < <= > >= in nin contains subsetof anyof noneof
//
// X and Y are paths that begin with @ and have no *, 'texts', numbers, true, false, null, or lists.
#pragma once

#include "base/regex.h"

enum { KCLAIM_EACH = -1 };

struct kclaim_path {
    const char *name;               // of a member; NULL: `index` counts
    int64_t index;                  // in a list, or KCLAIM_EACH for all items or members
    const struct kclaim_path *next; // NULL: this is the last step
};

enum kclaim_operator {
    KCLAIM_EQUAL,
    KCLAIM_UNEQUAL,
    KCLAIM_AT_MOST,
    KCLAIM_AT_LEAST,
    KCLAIM_LESS,
    KCLAIM_MORE,
    KCLAIM_CONTAINS,
    KCLAIM_IN, // From here to KCLAIM_NONE_OF, the right side is a list.
    KCLAIM_NOT_IN,
    KCLAIM_SUBSET_OF,
    KCLAIM_ANY_OF,
    KCLAIM_NONE_OF,
    KCLAIM_MATCHES,
    KCLAIM_EXISTS,
    KCLAIM_NOT,
    KCLAIM_AND,
    KCLAIM_OR
};

struct kclaim_value {
    const struct kclaim_path *path; // NULL: `json` counts
    struct slice json;
};

struct kclaim_test {
    enum kclaim_operator kind;
    struct kclaim_value left, right;
    struct regex pattern;                     // of KCLAIM_MATCHES
    const struct kclaim_test *first, *second; // of KCLAIM_NOT, KCLAIM_AND and KCLAIM_OR
};

// The results live in the arena. NULL: the text is refused, and *at is the offset of the reason.
const struct kclaim_path *kclaim_path_read(struct slice text, struct arena *mem, size_t *at);
const struct kclaim_test *kclaim_test_read(struct slice text, struct arena *mem, size_t *at);
// The path of a claim at the top level, whose name may have any characters.
const struct kclaim_path *kclaim_path_of(struct slice name, struct arena *mem);
bool kclaim_path_has_each(const struct kclaim_path *p);
