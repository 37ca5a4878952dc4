// SPDX-License-Identifier: Apache-2.0
//
// Reads the responses of Amazon's services. All functions accept any bytes.
#pragma once

#include "base/arena.h"
#include "base/mtime.h"

// Moves *rest behind the next tag, whose opening is "<" or "</", and returns the text before it.
// Null: there is no such tag.
struct slice kaws_take_until(struct slice *rest, const char *opening, const char *name);
struct slice kaws_take_element(struct slice *rest, const char *name); // its raw text, or null
// The text of the first element with this name, with its entities decoded. Null: there is none.
struct slice kaws_element(struct slice xml, const char *name, struct arena *mem);
bool kaws_has_element(struct slice xml, const char *name); // whole, and perhaps with attributes
// Text from a server, cut and made fit for a line of the log.
const char *kaws_printable(struct slice text, struct arena *mem);

// Reads "2030-01-02T03:04:05", with any fraction of a second, and a zone.
bool kaws_time_parse(struct slice text, struct wall *t);
