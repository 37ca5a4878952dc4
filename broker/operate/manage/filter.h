// SPDX-License-Identifier: Apache-2.0
//
// struct kfilter: what a search looks for in a record. It compares bytes, in linear time. The
// struct has no pointers, so a job can have a copy.
#pragma once

#include "broker/operate/manage/record_json.h"

enum { KFILTER_TEXT_MAX = 1024 };
enum kfilter_place { KFILTER_ALL, KFILTER_KEY, KFILTER_VALUE, KFILTER_HEADERS };

#define KFILTER_PLACES "all, key, value or headers"

struct kfilter {
    // The caller zeroes the struct, and sets these before the text.
    enum kfilter_place place; // A header matches by its name, by its value, or as NAME=VALUE.
    bool ignores_case;        // of the usual Latin, Greek and Cyrillic letters, in UTF-8
    bool is_exact;            // The text is the whole key, value or header.

    // Private.
    uint8_t text[KFILTER_TEXT_MAX];
    uint8_t loose[KFILTER_TEXT_MAX]; // the bits of each byte that depend on the case
    size_t n;
    size_t piece_at, piece_n; // a part of the text that each matching record has in one piece
    bool is_wide;             // it is UTF-8, and not only ASCII
};

bool kfilter_set_place(struct kfilter *f, struct slice name); // false: none of KFILTER_PLACES
bool kfilter_set_text(struct kfilter *f, struct slice text);  // false: it is empty or too long
// Whether any of these encoded records may match. That is much faster than to ask for each one.
bool kfilter_may_match(const struct kfilter *f, struct slice records);
bool kfilter_matches(const struct kfilter *f, const struct kmanage_record *r);
