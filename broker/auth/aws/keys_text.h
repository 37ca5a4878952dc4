// SPDX-License-Identifier: Apache-2.0
//
// Reads credentials from the four formats in which they come. All functions accept any bytes.
#pragma once

#include "base/err.h"
#include "broker/auth/aws/sign.h"

// False: the text has no usable keys.
bool kaws_keys_from_properties(struct slice text, struct kaws_keys *k); // Aiven's credentials.file
bool kaws_keys_from_json(struct slice text, struct kaws_keys *k); // of containers and instances
bool kaws_keys_from_sts(struct slice xml, struct kaws_keys *k);

// Reads the section [NAME] or [profile NAME]. ERR_NOTFOUND: it is missing, or says nothing about
// credentials. ERR_UNSUPPORTED: it names a role, a program or a login. ERR_MALFORMED.
must_check enum err kaws_keys_from_profile(struct slice text, const char *name,
                                           struct kaws_keys *k);
