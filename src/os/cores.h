// SPDX-License-Identifier: Apache-2.0
//
// How many cores a process can keep busy.
#pragma once

#include <stddef.h>
#include <stdint.h>

// Those on which it may run, or fewer if a control group limits its CPU time. At least one.
size_t cores_usable(void);
// The lowest limit of the process's control groups, rounded up to whole cores. SIZE_MAX: there is
// none. `root` is put before /proc and /sys.
size_t cores_of_groups(const char *root);
