// SPDX-License-Identifier: Apache-2.0
#include "cli/spelling.h"

#include <string.h>

bool spelling_is_among(const char *names, const char *name)
{
    size_t n = strlen(name);
    while (*names) {
        size_t len = strcspn(names, " ");
        if (len == n && memcmp(names, name, n) == 0) {
            return true;
        }
        names += len;
        names += strspn(names, " ");
    }
    return false;
}

static char lower(char c)
{
    return c >= 'A' && c <= 'Z' ? (char)(c - 'A' + 'a') : c;
}

// The number of letters to change, add, remove or swap. Upper and lower case are equal.
static size_t distance(const char *a, const char *b)
{
    enum { LONGEST = 64 };
    size_t n = strlen(b), rows[3][LONGEST + 1];
    if (n > LONGEST) {
        return LONGEST;
    }
    for (size_t j = 0; j <= n; j++) {
        rows[0][j] = j;
    }
    size_t i = 0;
    for (; a[i]; i++) {
        const size_t *above = rows[i % 3], *before = rows[(i + 2) % 3];
        size_t *row = rows[(i + 1) % 3];
        row[0] = i + 1;
        for (size_t j = 0; j < n; j++) {
            size_t change = above[j] + (lower(a[i]) != lower(b[j]));
            size_t less = (row[j] < above[j + 1] ? row[j] : above[j + 1]) + 1;
            row[j + 1] = change < less ? change : less;
            bool swapped =
                i > 0 && j > 0 && lower(a[i]) == lower(b[j - 1]) && lower(a[i - 1]) == lower(b[j]);
            if (swapped && before[j - 1] + 1 < row[j + 1]) {
                row[j + 1] = before[j - 1] + 1;
            }
        }
    }
    return rows[i % 3][n];
}

void spelling_offer(struct spelling *s, const char *name)
{
    size_t d = distance(s->typed, name), limit = strlen(s->typed) > 4 ? 3 : 2;
    if (d < (s->best ? s->distance : limit)) {
        s->best = name;
        s->distance = d;
    }
}
