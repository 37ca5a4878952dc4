// SPDX-License-Identifier: Apache-2.0
//
// For LD_PRELOAD: sets the wall clock of a program back by CLOCK_BEHIND_S seconds.
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *now)
{
    int result = (int)syscall(SYS_clock_gettime, clock, now);
    const char *behind = getenv("CLOCK_BEHIND_S");
    if (behind && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) {
        now->tv_sec -= strtol(behind, NULL, 10);
    }
    return result;
}
