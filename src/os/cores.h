// SPDX-License-Identifier: Apache-2.0
//
// How many cores a process can keep busy.
#pragma once

#include <stddef.h>

// Those on which it may run, or fewer if a control group limits its CPU time. At least one.
size_t cores_usable(void);
