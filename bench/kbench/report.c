// SPDX-License-Identifier: Apache-2.0
//
// The CPU times come from the clocks of the processes, which count nanoseconds. The ticks in /proc
// would be too coarse for a turn of half a second.
#include "report.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "fatal.h"

static int64_t read_ns(clockid_t clock)
{
    struct timespec t;
    fatal_if_negative(clock_gettime(clock, &t), "clock_gettime");
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

static int64_t servers_ns(const struct options *o)
{
    int64_t sum = 0;
    for (int i = 0; i < o->pids.n; i++) {
        clockid_t clock;
        if (clock_getcpuclockid(o->pids.v[i], &clock)) {
            fatal("there is no process %d", o->pids.v[i]);
        }
        sum += read_ns(clock);
    }
    return sum;
}

int64_t report_now_ns(void)
{
    return read_ns(CLOCK_MONOTONIC);
}

void report_begin(struct report *r, const struct options *o)
{
    puts("measuring");
    fflush(stdout);
    memset(r, 0, sizeof(*r));
    r->servers_begin_ns = servers_ns(o);
    r->load_begin_ns = read_ns(CLOCK_PROCESS_CPUTIME_ID);
    r->begin_ns = report_now_ns();
}

static void print_times(const char *name, const struct histogram *h)
{
    printf(", \"%s_p50_ms\": %.4f, \"%s_p99_ms\": %.4f, \"%s_max_ms\": %.4f", name,
           (double)histogram_quantile(h, 500) / 1e6, name, (double)histogram_quantile(h, 990) / 1e6,
           name, (double)histogram_quantile(h, 1000) / 1e6);
}

void report_end(const struct report *r, const struct options *o)
{
    double seconds = (double)(report_now_ns() - r->begin_ns) / 1e9;
    double servers_s = (double)(servers_ns(o) - r->servers_begin_ns) / 1e9;
    double load_s = (double)(read_ns(CLOCK_PROCESS_CPUTIME_ID) - r->load_begin_ns) / 1e9;
    printf("{\"seconds\": %.6f, \"servers_cpu_s\": %.6f, \"load_cpu_s\": %.6f", seconds, servers_s,
           load_s);
    printf(", \"requests\": %" PRId64 ", \"produced_bytes\": %" PRId64
           ", \"consumed_bytes\": %" PRId64,
           r->requests, r->produced_bytes, r->consumed_bytes);
    print_times("response", &r->response_ns);
    print_times("delivery", &r->delivery_ns);
    puts("}");
}
