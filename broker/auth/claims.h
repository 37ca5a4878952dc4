// SPDX-License-Identifier: Apache-2.0
//
// Applies the paths and tests of broker/config/claim_query.h to the claims of a token.
#pragma once

#include "broker/config/claim_query.h"

struct json_t;

// The path must have no *. NULL: the claim is missing.
const struct json_t *kclaims_find(const struct json_t *claims, const struct kclaim_path *path);
// A text, a whole number or a truth value as text. Null: the claim is anything else, or NULL.
struct slice kclaims_text(const struct json_t *claim, struct arena *mem);
bool kclaims_is_name(struct slice text); // it is not empty, and has no control characters

// Collects the groups in the form of struct kacl_case. A claim that is one text lists them with the
// delimiter, unless that is "". Returns why the token must be refused, or NULL. No group is ever
// dropped instead, because an ACL may deny it.
const char *kclaims_groups(const struct json_t *claims, const struct kclaim_path *path,
                           const char *delimiter, struct arena *mem, struct slice *groups);

bool kclaims_pass(const struct json_t *claims, const struct kclaim_test *test);
