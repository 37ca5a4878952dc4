// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/lag.h"

#include <stdlib.h>

#include "broker/base/names.h"

// An election takes less. A partition that stays without a leader must not hold up the others.
enum { LEADER_WAIT_MS = 1000 };
// Any member can assign itself a million partitions that do not exist. So only the first failures
// of a lookup get a sentence of their own.
enum { SENTENCES_MAX = 1000 };

struct kmanage_lookup {
    struct kmanage_position **v;
    struct place {
        int32_t topic, partition; // indexes into the request and the response
    } *places;
    struct kcall *call;
    int32_t sentences;
};

struct kmanage_position kmanage_position_of(struct slice topic, int32_t partition)
{
    return (struct kmanage_position){.topic = topic,
                                     .partition = partition,
                                     .member = -1,
                                     .offset = -1,
                                     .start_offset = -1,
                                     .end_offset = -1,
                                     .lag = -1,
                                     .lag_ms = -1,
                                     .unread_offset = -1};
}

int kmanage_position_compare(const void *a, const void *b)
{
    const struct kmanage_position *x = a, *y = b;
    int order = kname_compare(x->topic, y->topic);
    return order ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

void kmanage_position_check(struct ktask *t, struct kmanage_position *p, int16_t code,
                            struct slice message)
{
    if (code && !p->failure.code) {
        const char *name = arena_fmt(&t->mem, "%.*s-%d", SLICE_ARG(p->topic), p->partition);
        p->failure = kmanage_failure(t, code, message, "partition", slice_str(name));
    }
}

static int by_position(const void *a, const void *b)
{
    return kmanage_position_compare(*(void *const *)a, *(void *const *)b);
}

// Gives each position its place, and returns the number of topics.
static int32_t place_all(struct kmanage_lookup *l, int32_t n)
{
    struct place at = {-1, 0};
    for (int32_t i = 0; i < n; i++) {
        if (i == 0 || !slice_eq(l->v[i]->topic, l->v[i - 1]->topic)) {
            at = (struct place){at.topic + 1, 0};
        } else if (l->v[i]->partition != l->v[i - 1]->partition) {
            at.partition++;
        }
        l->places[i] = at;
    }
    return at.topic + 1;
}

struct kmanage_lookup *kmanage_lookup_send(struct ktask *t, struct kmanage_position **v, int32_t n,
                                           int64_t time_ms)
{
    if (n == 0) {
        return NULL;
    }
    qsort(v, (size_t)n, sizeof(struct kmanage_position *), by_position);
    struct kmanage_lookup *l = KMANAGE_ARRAY(t, struct kmanage_lookup, 1);
    l->v = v;
    l->places = KMANAGE_ARRAY(t, struct place, n);
    struct list_offsets_request *q = KTASK_NEW(t, list_offsets_request);
    q->replica_id = -1;
    q->timeout_ms = t->timeout_ms;
    q->topics_n = place_all(l, n);
    q->topics = KTASK_ARRAY(t, list_offsets_request_topic, q->topics_n);
    // Backwards, because the last position of a topic tells how many partitions it has.
    for (int32_t i = n - 1; i >= 0; i--) {
        struct list_offsets_request_topic *topic = &q->topics[l->places[i].topic];
        if (topic->partitions_n == 0) {
            topic->name = v[i]->topic;
            topic->partitions_n = l->places[i].partition + 1;
            topic->partitions = KTASK_ARRAY(t, list_offsets_request_partition, topic->partitions_n);
        }
        topic->partitions[l->places[i].partition].partition_index = v[i]->partition;
        topic->partitions[l->places[i].partition].timestamp = time_ms;
    }
    l->call = ktask_send_to_leaders(t, KAPI_list_offsets, q);
    l->call->version_min = 1;
    l->call->retry_ms = LEADER_WAIT_MS;
    return l;
}

int64_t kmanage_lookup_get(struct kmanage_lookup *l, int32_t i)
{
    const struct list_offsets_response *r = l->call->response;
    const struct list_offsets_response_partition *p =
        &r->topics[l->places[i].topic].partitions[l->places[i].partition];
    if (p->error_code && !l->v[i]->failure.code && l->sentences++ >= SENTENCES_MAX) {
        l->v[i]->failure = (struct kfailure){p->error_code, "no leader has given an offset"};
    }
    kmanage_position_check(l->call->task, l->v[i], p->error_code,
                           SLICE_LIT("its leader has given no offset"));
    return p->error_code || p->offset < 0 ? -1 : p->offset;
}
