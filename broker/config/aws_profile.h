// SPDX-License-Identifier: Apache-2.0
//
// Reads the files ~/.aws/config and ~/.aws/credentials. The functions accept any bytes.
#pragma once

#include "base/slice.h"

// Several files are read as one text, with this between them. The last value of a key counts.
#define KAWS_PROFILE_JOINT "\n[]\n"

// The value of a key in the section [NAME] or [profile NAME]. "s3.key" is the indented key below
// the line "s3 =". Null: it is missing.
struct slice kaws_profile_get(struct slice text, const char *name, const char *key);
bool kaws_profile_exists(struct slice text, const char *name);
