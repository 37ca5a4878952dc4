// SPDX-License-Identifier: Apache-2.0
//
// Tells the operator for whom the partitions without a leader wait, and how to end the wait. That
// follows from the metadata, so it needs no controller and holds for each kind of one.
#pragma once

#include "broker/base/findings.h"

struct kreplicas;

void kleaderless_find(const struct kreplicas *rm, struct kfindings *to);
