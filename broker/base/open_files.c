// SPDX-License-Identifier: Apache-2.0
#include "broker/base/open_files.h"

#include "broker/limits.h"

// The files that are left beside a reserve, which is never more than half of them.
static int64_t without(int64_t files_max, int64_t reserve)
{
    return files_max - (reserve < files_max / 2 ? reserve : files_max / 2);
}

// For listeners, other brokers, ended segments that wait for a sync, and files that are being read.
static int64_t own_files(int64_t files_max)
{
    return KLIMIT_OWN_FILES + files_max / 128;
}

int64_t kopen_files_logs_max(int64_t files_max)
{
    return without(files_max, own_files(files_max) + KLIMIT_CONNS_MIN);
}

int64_t kopen_files_partitions_max(int64_t files_max, size_t conns)
{
    int64_t most = without(files_max, 2 * (KLIMIT_OWN_FILES + KLIMIT_CONNS_MIN) + files_max / 16);
    int64_t left = without(files_max, own_files(files_max)) - (int64_t)conns;
    return conns > KLIMIT_CONNS_MIN && left < most ? left : most;
}

int64_t kopen_files_conns_max(int64_t files_max, int64_t used)
{
    int64_t left = files_max - own_files(files_max) - used;
    return left > KLIMIT_CONNS_MIN ? left : KLIMIT_CONNS_MIN;
}

// The share is small, so that a flood at the controller leaves room for clients and partitions.
int64_t kopen_files_strangers_max(int64_t files_max, int64_t used)
{
    int64_t left = kopen_files_conns_max(files_max, used), share = KLIMIT_CONNS_MIN + files_max / 8;
    return left < share ? left : share;
}
