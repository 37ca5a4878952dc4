// SPDX-License-Identifier: Apache-2.0
//
// The limits that reeve-decode puts on itself before it reads anything.
#pragma once

#include <stddef.h>

// Afterwards the process can only compute, and use its standard descriptors.
void confine(size_t memory_bytes);
void confine_cpu(int seconds); // from now on; then a signal ends the process
