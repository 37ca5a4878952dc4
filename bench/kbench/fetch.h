// SPDX-License-Identifier: Apache-2.0
//
// struct fetch_session: what a connection of `kbench node` fetches, which is one topic. A zeroed
// struct has no partitions.
#pragma once

#include "topic.h"

enum { FETCH_VERSION = 11 };

struct fetch_session {
    const struct topic *topic;
    int64_t *offsets; // by partition; -1: it is not fetched
    // The last request.
    bool waits;
    int32_t correlation, epoch, bytes_max, partition_bytes_max;
    int64_t deadline_ns;
};

void fetch_begin(struct fetch_session *s, const struct topics *all, int32_t correlation,
                 struct kin *request);
bool fetch_has_records(const struct fetch_session *s);
void fetch_answer(struct fetch_session *s, struct outbox *out);
void fetch_fini(struct fetch_session *s);
