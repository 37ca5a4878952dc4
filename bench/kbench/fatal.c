// SPDX-License-Identifier: Apache-2.0
//
// The messages with which kbench ends.
#include "fatal.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/wire/api.h"

void fatal(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    fputs("kbench: ", stderr);
    vfprintf(stderr, format, args);
    fputc('\n', stderr);
    va_end(args);
    exit(1);
}

int fatal_if_negative(int result, const char *call)
{
    if (result < 0) {
        fatal("%s: %s", call, strerror(errno));
    }
    return result;
}

void fatal_if_refused(int16_t error_code, const char *request)
{
    if (error_code) {
        fatal("%s is refused with %s", request, kerr_name(error_code));
    }
}
