// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/monitor/meter.h"

struct kmeter kmeter_at(struct mono now)
{
    return (struct kmeter){.older.at = now, .newer.at = now};
}

double kmeter_rate(struct kmeter *m, struct mono now, int64_t count, int64_t window_ms)
{
    if (mono_diff_ms(now, m->newer.at) >= window_ms) {
        m->older = m->newer;
        m->newer = (struct kmeter_reading){now, count};
    }
    int64_t ns = now.ns - m->older.at.ns;
    return ns > 0 ? (double)(count - m->older.count) * 1e9 / (double)ns : 0;
}
