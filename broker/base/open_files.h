// SPDX-License-Identifier: Apache-2.0
//
// How the limit of open files is shared. Each partition keeps one file open, and each connection is
// one. Neither may take what the other needs: a log that cannot open its next segment fails, and
// without connections nobody can delete a topic.
//
// A broker knows only its own limit. A topic that is created through another broker can exceed it,
// and then the logs above the limit stay offline.
#pragma once

#include <stddef.h>
#include <stdint.h>

// For printf(), with the limit and the number of partitions as long long.
#define KOPEN_FILES_TEXT \
    "the broker's limit of %lld open files (ulimit -n) leaves room for %lld partitions"

struct kopen_files {
    int64_t max; // ulimit -n
    size_t connections;
};

// How many logs a broker opens if it may have files_max open files.
int64_t kopen_files_logs_max(int64_t files_max);
// Up to how many partitions a broker creates for clients while it has `conns` connections. That is
// fewer than the logs, to leave room for the internal topics and for topics from other brokers.
int64_t kopen_files_partitions_max(int64_t files_max, size_t conns);
// How many connections a broker accepts while its partitions and its controller use so many files.
int64_t kopen_files_conns_max(int64_t files_max, int64_t used);
// The same for the connections of a controller that are not those of nodes.
int64_t kopen_files_strangers_max(int64_t files_max, int64_t used);
