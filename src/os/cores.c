// SPDX-License-Identifier: Apache-2.0
#define _GNU_SOURCE // sched_getaffinity()
#include "os/cores.h"

#include <sched.h>
#include <unistd.h>

#include "os/cgroup.h"

size_t cores_usable(void)
{
    cpu_set_t set;
    long n =
        sched_getaffinity(0, sizeof(set), &set) ? sysconf(_SC_NPROCESSORS_ONLN) : CPU_COUNT(&set);
    size_t cores = n > 0 ? (size_t)n : 1, limit = cgroup_cores("");
    return limit < cores ? limit : cores;
}
