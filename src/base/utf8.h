// SPDX-License-Identifier: Apache-2.0
//
// Characters in UTF-8 (RFC 3629).
#pragma once

#include "base/slice.h"

// Decodes one UTF-8 character at the start of s. Returns its length; 0: it is invalid.
static inline size_t utf8_decode(struct slice s, unsigned *c)
{
    static const struct {
        uint8_t mask, first;
        unsigned least;
    } forms[] = {{0x80, 0x00, 0}, {0xe0, 0xc0, 0x80}, {0xf0, 0xe0, 0x800}, {0xf8, 0xf0, 0x10000}};
    for (size_t n = 1; n <= 4 && n <= s.n; n++) {
        if ((s.p[0] & forms[n - 1].mask) != forms[n - 1].first) {
            continue;
        }
        *c = s.p[0] & (uint8_t)~forms[n - 1].mask;
        for (size_t i = 1; i < n; i++) {
            if ((s.p[i] & 0xc0) != 0x80) {
                return 0;
            }
            *c = *c << 6 | (s.p[i] & 0x3f);
        }
        return *c >= forms[n - 1].least && *c < 0x110000 ? n : 0;
    }
    return 0;
}

// Whether a character can control a terminal, begin a line, or change the direction of the text.
static inline bool utf8_is_control(unsigned c)
{
    return c < 0x20 || (c >= 0x7f && c <= 0x9f) || c == 0x61c || c == 0x200e || c == 0x200f ||
           (c >= 0x2028 && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069);
}
