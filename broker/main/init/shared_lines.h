// SPDX-License-Identifier: Apache-2.0
//
// struct shared_lines: what the operator has changed in the files of the existing nodes. The file
// of a further broker takes that over, so that it does not fall back to defaults.
#pragma once

#include "base/arena.h"
#include "base/buf.h"

struct shared_lines {
    struct arena mem;
    struct shared_line *v; // one for each key
    size_t n, cap;
    int files_n;
};

// `written` is what init would write for that node. False: the file cannot be parsed.
bool shared_lines_add(struct shared_lines *s, struct slice file, struct slice written);
void shared_lines_fini(struct shared_lines *s);

// What becomes of a key that has been changed in some file.
enum shared_fate {
    SHARED_TAKEN,
    SHARED_LEFT,    // it describes a node or its machine, so only the operator knows its value
    SHARED_CONFLICT // the files differ in it
};

// Appends those keys with commas. `has_machine`: the new node has a machine of its own, and runs
// from the places of the package.
void shared_lines_fmt_keys(const struct shared_lines *s, bool has_machine, enum shared_fate fate,
                           struct buf *keys);
// Appends `written` with the changes that are taken.
void shared_lines_apply(const struct shared_lines *s, bool has_machine, struct slice written,
                        struct buf *text);

// The last value of a key in a file, in `mem`. Null: it has none.
struct slice shared_lines_value(struct slice file, const char *key, struct arena *mem);
