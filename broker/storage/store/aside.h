// SPDX-License-Identifier: Apache-2.0
//
// Tells the operator of the files that logs have set aside, for as long as they exist.
#pragma once

#include "broker/base/findings.h"

struct kstore;

void kaside_find(struct kstore *s, struct kfindings *to); // in a job
