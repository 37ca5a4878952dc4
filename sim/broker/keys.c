// SPDX-License-Identifier: Apache-2.0
//
// A compacted mirror may lack batches and records. But each of its replicas must have the record
// that is the last one of its key at the source.
#include <inttypes.h>

#include "broker/replication/replica/replica.h"
#include "broker/storage/log/log.h"
#include "sim/broker/pair.h"

// The last offset of each key; -1: none.
static void read_keys(const struct cluster *c, const struct partition *p, int32_t id,
                      int64_t last[KEYS])
{
    const struct plog *log = p->replicas[id].open->log.plog;
    memset(last, -1, KEYS * sizeof(*last));
    for (size_t i = 0; i < log->segments_n; i++) {
        struct slice rest = log->segments[i].size ? truth_file(&c->truth, id, log, i) : SLICE_NULL;
        for (struct kbatch b; kbatch_next(&rest, &b) == ERR_OK;) {
            struct kin in = kin_of(b.records);
            for (int32_t n = b.attributes & KBATCH_CONTROL ? 0 : b.count; n > 0; n--) {
                struct krecord r;
                krecord_next(&in, &r);
                last[r.key.p[0]] = krecord_offset(&b, &r);
            }
        }
    }
}

// The source's leader may have stored a later record meanwhile, but no replica is ahead of it.
void keys_check(const struct pair *pair, const struct partition *from, const struct partition *p)
{
    int64_t theirs[KEYS], ours[KEYS];
    read_keys(pair->source, from, from->leader, theirs);
    for (int32_t id = 0; id < BROKERS_MAX; id++) {
        const struct kreplica *is = p->replicas[id].open;
        if (is) {
            read_keys(pair->target, p, id, ours);
        }
        for (int key = 0; is && key < KEYS; key++) {
            if (theirs[key] < is->core.high_watermark && theirs[key] > ours[key]) {
                report_fail(
                    &pair->target->w->report,
                    "the mirror %s on broker %d lacks the last record of a key, at %" PRId64,
                    p->name, id, theirs[key]);
            }
        }
    }
}
