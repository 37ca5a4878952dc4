// SPDX-License-Identifier: Apache-2.0
//
// After a reversal the old source gives up committed records, so its truth is not followed any
// more. Instead its files are compared with the target's truth when both clusters are at rest: each
// replica has the target's batches up to the target's end, and no others.
#include <inttypes.h>

#include "broker/metadata/links.h"
#include "broker/server/parts.h"
#include "broker/storage/log/log.h"
#include "sim/broker/pair.h"

void reversal_begin(struct pair *pair)
{
    pair->had_loss = pair->source->truth.lost;
    pair->source->truth.lost = pair->is_quiet = true;
}

static bool replica_is_copy(const struct cluster *c, const struct partition *p, int32_t id,
                            const struct partition *from, struct buf *why)
{
    const struct plog *log = p->replicas[id].open->log.plog;
    int64_t next = log->start > from->start ? log->start : from->start;
    for (size_t i = 0; i < log->segments_n; i++) {
        struct slice rest = log->segments[i].size ? truth_file(&c->truth, id, log, i) : SLICE_NULL;
        for (struct kbatch b; kbatch_next(&rest, &b) == ERR_OK;) {
            if (kbatch_last_offset(&b) < next) {
                continue;
            }
            if (b.base_offset > next || !mirrors_is_copy(from, &b) || !kbatch_crc_is_valid(&b)) {
                buf_fmt(why, "%s on broker %d of the old source is no copy at %" PRId64, p->name,
                        id, next);
                return false;
            }
            next = kbatch_last_offset(&b) + 1;
        }
    }
    if (next < from->end) {
        buf_fmt(why, "%s on broker %d of the old source ends at %" PRId64 ", and not at %" PRId64,
                p->name, id, next, from->end);
    }
    return !why->n;
}

static bool topic_is_copy(const struct cluster *c, const struct topic *t, const struct topic *from,
                          struct buf *why)
{
    for (int32_t i = 0; i < t->partitions_n; i++) {
        for (int32_t id = 0; id < c->brokers_n; id++) {
            if (t->partitions[i].replicas[id].open &&
                !replica_is_copy(c, &t->partitions[i], id, &from->partitions[i], why)) {
                return false;
            }
        }
    }
    return true;
}

// A topic that has grown since the end of its mirror is not reversed.
bool reversal_is_done(const struct pair *pair, struct buf *why)
{
    const struct cluster *c = pair->source;
    const struct kmetadata *meta = &c->brokers[0].run.broker->meta;
    bool has_loss = pair->had_loss || pair->target->truth.lost;
    for (int topic = 0; topic < TOPICS && !why->n; topic++) {
        const char *name = topic_names[topic];
        const struct topic *t = truth_topic(&c->truth, name);
        const struct topic *from = truth_topic(&pair->target->truth, name);
        struct kmirror m = kmirror_of(meta, ktopics_get(&meta->topics, slice_str(name)));
        if (t->partitions_n > from->partitions_n || (m.state == KMIRROR_STOPPED && has_loss)) {
            continue;
        }
        if (m.state != KMIRROR_COPYING) {
            buf_fmt(why, "after the reversal %s is %s %.*s", name, kmirror_state_name(m.state),
                    SLICE_ARG(m.why));
        } else if (c->stage >= STAGE_DRAIN && !has_loss && !c->truth.serves_holes) {
            (void)topic_is_copy(c, t, from, why);
        }
    }
    return !why->n;
}
