// SPDX-License-Identifier: Apache-2.0
//
// A consumer of old records, which only a cluster with --tiered has. It reads the partitions of the
// scratch topic from their starts, while retention and DeleteRecords move those. It must get the
// committed batches without a gap, and OFFSET_OUT_OF_RANGE only for deleted records. In between it
// searches the steady topic by time. It takes the leaders from the truth.
#include <inttypes.h>

#include "sim/broker/user.h"

enum { WAIT_MS = 100 };

struct historian {
    struct user user;
    const struct partition *reads; // NULL: a pass begins
    int64_t offset, goal;
    int64_t began_ns;  // the pass
    bool has_searched; // in this pass
    const struct partition *searches;
    int64_t wanted_ms;
};

static void search(struct historian *h)
{
    struct user *u = &h->user;
    const struct topic *t = truth_topic(&u->cluster->truth, topic_names[STEADY]);
    const struct partition *p = h->searches = &t->partitions[world_below(u->w, STEADY_PARTITIONS)];
    h->wanted_ms = p->end && world_chance(u->w, 3, 4)
                       ? p->entries[world_below(u->w, (uint64_t)p->end)].ms
                       : PLOG_EARLIEST;
    struct list_offsets_request_partition one = {p->index, p->epoch, h->wanted_ms, 1};
    struct list_offsets_request_topic topic = {slice_str(t->name), &one, 1};
    user_ask(u, p->leader, KAPI_list_offsets, 6,
             &(struct list_offsets_request){.replica_id = -1, .topics = &topic, .topics_n = 1});
}

static void fetch(struct historian *h)
{
    struct user *u = &h->user;
    const struct partition *p = h->reads;
    struct fetch_request_partition *one = kmsg_make(&u->mem, &kmsg_fetch_request_partition, 1);
    one->partition = p->index;
    one->current_leader_epoch = p->epoch;
    one->fetch_offset = h->offset;
    one->partition_max_bytes =
        u->cluster->stage == STAGE_STORM ? 256 << world_below(u->w, 8) : 1 << 20;
    struct fetch_request_topic topic = {.partitions = one, .partitions_n = 1};
    memcpy(&topic.topic_id, p->topic->id, sizeof(p->topic->id));
    struct fetch_request *q = kmsg_make(&u->mem, &kmsg_fetch_request, 1);
    q->max_wait_ms = WAIT_MS;
    q->min_bytes = 1;
    q->topics = &topic;
    q->topics_n = 1;
    user_ask(u, p->leader, KAPI_fetch, 13, q);
}

static void turn_to(struct historian *h, const struct partition *p)
{
    h->reads = p;
    h->offset = p->start - (p->start && world_chance(h->user.w, 1, 4));
    h->goal = p->end;
}

static void begin_round(struct user *u)
{
    struct historian *h = (struct historian *)u;
    const struct topic *t = truth_topic(&u->cluster->truth, topic_names[SCRATCH]);
    if (!truth_topic(&u->cluster->truth, topic_names[STEADY])) {
        return;
    }
    if (!h->has_searched || (u->cluster->stage == STAGE_STORM && world_chance(u->w, 1, 4))) {
        search(h);
        return;
    }
    if (t && !t->deleted && (!h->reads || h->reads->topic != t)) {
        turn_to(h, t->partitions);
    }
    while (t && !t->deleted && h->offset >= h->goal && h->reads->index + 1 < t->partitions_n) {
        turn_to(h, h->reads + 1);
    }
    if (t && !t->deleted && h->offset < h->goal) {
        fetch(h);
        return;
    }
    u->success_ns = h->began_ns; // so each stage needs a whole pass
    h->began_ns = u->w->now_ns;
    h->reads = NULL;
    h->has_searched = false;
}

static void take_search(struct historian *h, const struct list_offsets_response_partition *a)
{
    struct user *u = &h->user;
    const struct partition *p = h->searches;
    int64_t first = 0;
    while (h->wanted_ms != PLOG_EARLIEST && p->entries[first].ms < h->wanted_ms) {
        first++;
    }
    if (user_failed(u, a->error_code)) {
        return;
    }
    h->has_searched = true;
    if (a->offset != first) {
        report_fail(&u->w->report,
                    "the time %" PRId64 " is at %" PRId64 " of %s, and broker %d says %" PRId64,
                    h->wanted_ms, first, p->name, u->broker, a->offset);
    }
}

static void take_records(struct historian *h, const struct fetch_response_partition *a)
{
    struct user *u = &h->user;
    const struct partition *p = h->reads;
    if (a->error_code == KERR_OFFSET_OUT_OF_RANGE && h->offset < p->trimmed) {
        h->offset = p->trimmed;
        return;
    }
    if (user_failed(u, a->error_code)) {
        return;
    }
    struct slice rest = a->records;
    for (struct kbatch b; kbatch_next(&rest, &b) == ERR_OK;) {
        const struct entry *e = h->offset < p->end ? &p->entries[h->offset] : NULL;
        if (h->offset >= p->trimmed &&
            (!e || e->base != b.base_offset || e->crc != b.crc ||
             e->leader_epoch != b.leader_epoch || !kbatch_crc_is_valid(&b))) {
            report_fail(&u->w->report,
                        "%s gets a batch from broker %d that is not committed at %" PRId64 " of %s",
                        u->name, u->broker, h->offset, p->name);
            return;
        }
        h->offset = kbatch_last_offset(&b) + 1;
        u->until_ns = u->w->now_ns; // it does not rest
    }
}

static void on_answer(struct user *u, int16_t key, const void *answer)
{
    struct historian *h = (struct historian *)u;
    const struct fetch_response *a = answer;
    if (key == KAPI_list_offsets) {
        take_search(h, ((const struct list_offsets_response *)answer)->topics->partitions);
    } else if (!user_failed(u, a->error_code) && a->responses_n && !h->reads->topic->deleted) {
        take_records(h, a->responses->partitions);
    }
}

const struct role historian_role = {"historian", sizeof(struct historian), 150, true, begin_round,
                                    on_answer};
