// SPDX-License-Identifier: Apache-2.0
//
// kbench has nothing to save or to clean up, so each failure ends it.
#pragma once

#include <stdint.h>

// Prints one line on stderr and exits with status 1.
_Noreturn void fatal(const char *format, ...) __attribute__((format(printf, 1, 2)));
// Ends the program if a system call has failed. Otherwise returns its result.
int fatal_if_negative(int result, const char *call);
// Ends the program if a response has an error code.
void fatal_if_refused(int16_t error_code, const char *request);
