// SPDX-License-Identifier: Apache-2.0
//
// How many cores a process can keep busy, and how a thread shares them.
#pragma once

#include <stddef.h>
#include <stdint.h>

// Those on which it may run, or fewer if a control group limits its CPU time. At least one.
size_t cores_usable(void);
// The lowest limit of the process's control groups, rounded up to whole cores. SIZE_MAX: there is
// none. `root` is put before /proc and /sys.
size_t cores_of_groups(const char *root);
// Sets the time slice of the calling thread; 0 is the system's. A thread that wakes up preempts one
// with a longer slice, but its share of the CPU time stays the same. This has an effect from Linux
// 6.12 on.
void cores_set_slice(int64_t ns);
