// SPDX-License-Identifier: Apache-2.0
//
// The rounds of a reader. seek.c finds its first positions.
//
// A round is one Fetch to each leader, without a session, and ends when all have answered. A
// leader without records holds the others up, so leaders only wait after an empty round, and
// briefly.
#include "broker/manage/read.h"

#include <inttypes.h>

#include "broker/client/client.h"
#include "broker/manage/fetched.h"
#include "broker/manage/seek.h"

enum {
    WAIT_MS = 200,
    PARTITION_BYTES = 1 << 20,
    LEADER_BYTES = 4 << 20,
    // A round begins no further batch after it has decompressed this much.
    ROUND_PLAIN_BYTES = 16 << 20,
    // All clients of a broker wait while its console decompresses a round and its last batch.
    SHARED_ROUND_PLAIN_BYTES = 4 << 20,
    SHARED_BATCH_PLAIN_BYTES = 16 << 20
};

// A partition of the present round.
struct source {
    struct kfetched fetched;
    struct kread_partition *partition;
};

static struct mono now_of(const struct ktask *t)
{
    return kclient_loop(t->client)->env->now;
}

bool kreader_is_at_end(const struct kreader *r)
{
    for (int32_t i = 0; i < r->n; i++) {
        if (r->v[i].next < r->v[i].end) {
            return false;
        }
    }
    return true;
}

// ---- merging

static bool is_before(const struct source *a, const struct source *b)
{
    int64_t x = a->fetched.record.timestamp, y = b->fetched.record.timestamp;
    return x != y ? x < y : a->partition < b->partition;
}

static void sift_down(struct source **heap, size_t n, size_t i)
{
    for (size_t child; (child = 2 * i + 1) < n; i = child) {
        child += child + 1 < n && is_before(heap[child + 1], heap[child]);
        if (!is_before(heap[child], heap[i])) {
            break;
        }
        struct source *parent = heap[i];
        heap[i] = heap[child];
        heap[child] = parent;
    }
}

static void merge(struct kreader *r, struct ktask *t, struct source *sources, size_t sources_n)
{
    struct source **heap = KMANAGE_ARRAY(t, struct source *, sources_n);
    const size_t granted = r->shares_loop ? SHARED_ROUND_PLAIN_BYTES : ROUND_PLAIN_BYTES;
    size_t n = 0, budget = granted;
    for (size_t i = 0; i < sources_n; i++) {
        sources[i].fetched.record.topic = r->topic;
        if (kfetched_peek(&sources[i].fetched, &budget)) {
            heap[n++] = &sources[i];
        }
    }
    for (size_t i = n / 2; i-- > 0;) {
        sift_down(heap, n, i);
    }
    while (n > 0) {
        struct kfetched *f = &heap[0]->fetched;
        kfetched_take(f);
        if (!r->on_record(r->owner, &f->record)) {
            break;
        }
        if (!kfetched_peek(f, &budget)) {
            heap[0] = heap[--n];
        }
        sift_down(heap, n, 0);
    }
    r->work += granted - budget;
}

// ---- a round

static void fail_unreadable(struct kreader *r, struct ktask *t, const struct kfetched *f)
{
    const char *why =
        f->error == ERR_CORRUPT ? "has a wrong checksum"
        : f->error == ERR_LIMIT
            ? arena_fmt(&t->mem, "is larger than %zu MB when it is decompressed%s",
                        f->plain_max >> 20, r->shares_loop ? "; try `reeve kafka consume`" : "")
            : "is malformed";
    ktask_fail(t, KERR_CORRUPT_MESSAGE,
               "the batch at offset %" PRId64 " in partition %d of topic %.*s %s", f->next,
               f->record.partition, SLICE_ARG(r->topic), why);
}

// A leader has reported an end, and sends nothing up to it. That is usual for a moment after an
// election, and lasts if the log was truncated.
static void check_progress(struct kreader *r, struct ktask *t, const struct kread_partition *p)
{
    r->stalled_ms = r->was_idle ? r->stalled_ms + r->wait_ms : 0;
    if (p->end != INT64_MAX && r->stalled_ms > t->timeout_ms) {
        ktask_fail(t, KERR_REQUEST_TIMED_OUT,
                   "partition %d of topic %.*s ended at offset %" PRId64
                   ", but its leader sends nothing from offset %" PRId64 " on",
                   p->index, SLICE_ARG(r->topic), p->end, p->next);
    }
}

// A leader that has not answered may be replaced or started again, so it gets another timeout.
// A call gives up a little before its timeout, which must not earn the leader a third one.
static bool is_worth_retry(const struct kreader *r, const struct ktask *t, int16_t code)
{
    return (code == KERR_NETWORK_EXCEPTION || code == KERR_REQUEST_TIMED_OUT) &&
           (!r->is_failing || mono_diff_ms(now_of(t), r->failed) < t->timeout_ms / 4 * 3);
}

// Returns whether the partition has records to read.
static bool take_partition(struct kreader *r, struct ktask *t,
                           const struct fetch_response_partition *in, struct source *s)
{
    struct kread_partition *p = s->partition = kseek_find(r, in->partition_index);
    p->is_lost = in->error_code == KERR_OFFSET_OUT_OF_RANGE;
    if (in->error_code) {
        if (!p->is_lost && !is_worth_retry(r, t, in->error_code)) {
            kseek_fail(r, t, r->calls[0], p->index, in->error_code);
        }
        return false;
    }
    p->latest = r->is_committed ? in->last_stable_offset : in->high_watermark;
    r->work += in->records.n;
    kfetched_init(&s->fetched, in, p->next, p->end, r->is_committed);
    if (r->shares_loop) {
        s->fetched.plain_max = SHARED_BATCH_PLAIN_BYTES;
    }
    return true;
}

static void on_fetched(struct ktask *t)
{
    struct kreader *r = t->owner;
    const struct fetch_response *response = ktask_response(t, r->calls[0]);
    if (!response) {
        return;
    }
    const struct fetch_response_topic *topic = response->responses;
    struct source *sources = KMANAGE_ARRAY(t, struct source, topic->partitions_n);
    size_t n = 0;
    for (int32_t i = 0; i < topic->partitions_n; i++) {
        n += take_partition(r, t, &topic->partitions[i], &sources[n]);
    }
    merge(r, t, sources, n);
    r->was_idle = true;
    for (size_t i = 0; i < n; i++) {
        struct source *s = &sources[i];
        r->was_idle &= s->fetched.next == s->partition->next;
        s->partition->next = s->fetched.next;
        if (s->fetched.error) {
            fail_unreadable(r, t, &s->fetched);
        }
        kfetched_fini(&s->fetched);
    }
    r->failed = r->is_failing ? r->failed : now_of(t);
    r->is_failing = r->calls[0]->failure.code != KERR_NONE;
    if (r->is_failing) {
        ktask_after(t, r->was_idle ? WAIT_MS : 0, NULL);
        return;
    }
    check_progress(r, t, kseek_find(r, topic->partitions[0].partition_index));
    if (n < (size_t)topic->partitions_n && !t->failure.code) {
        kseek_recover(r, t);
    }
}

static void fetch(struct ktask *t)
{
    struct kreader *r = t->owner;
    struct fetch_request *q = KTASK_NEW(t, fetch_request);
    struct fetch_request_topic *topic = q->topics = KTASK_NEW(t, fetch_request_topic);
    q->topics_n = 1;
    q->max_wait_ms = r->wait_ms = r->was_idle ? WAIT_MS : 0;
    q->min_bytes = 1;
    q->max_bytes = LEADER_BYTES;
    q->isolation_level = r->is_committed;
    topic->topic = r->topic;
    topic->partitions = KTASK_ARRAY(t, fetch_request_partition, r->n);
    // A leader fills its response in the order of the request, so each partition is first in turn.
    for (uint32_t i = 0; i < (uint32_t)r->n; i++) {
        const struct kread_partition *p = &r->v[(r->turn + i) % (uint32_t)r->n];
        if (p->next < p->end) {
            struct fetch_request_partition *to = &topic->partitions[topic->partitions_n++];
            to->partition = p->index;
            to->fetch_offset = p->next;
            to->partition_max_bytes = PARTITION_BYTES;
        }
    }
    if (topic->partitions_n > 0) {
        r->turn = (uint32_t)(kseek_find(r, topic->partitions->partition) - r->v) + 1;
        r->calls[0] = ktask_send_to_leaders(t, KAPI_fetch, q);
        r->calls[0]->version_min = 4;
        r->calls[0]->timeout_ms += r->wait_ms;
        ktask_then(t, on_fetched);
    }
}

static void on_layout(struct ktask *t)
{
    struct kreader *r = t->owner;
    klayout_take(&r->layout, t, r->topic);
    if (!t->failure.code) {
        kseek_add_partitions(r);
        fetch(t);
    }
}

void kreader_poll(struct kreader *r, struct ktask *t)
{
    t->owner = r;
    if (r->follows && klayout_is_stale(&r->layout, t)) {
        klayout_ask(&r->layout, t, r->topic);
        ktask_then(t, on_layout);
    } else {
        fetch(t);
    }
}
