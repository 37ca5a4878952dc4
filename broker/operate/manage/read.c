// SPDX-License-Identifier: Apache-2.0
//
// The rounds of a reader. seek.c finds its first positions.
//
// A round is one Fetch to each leader, without a session, and ends when all have answered. A
// leader without records holds the others up, so leaders only wait after an empty round, and
// briefly.
//
//   fetch -> on_fetched -> scan -> on_scanned -> (decode) -> deliver -> end_round
//                           ^-----------------------------------'
//
// To show all records with the outcomes of their transactions, a reader needs both isolation levels
// (fetched.h). It changes the level whenever a partition cannot go on with the present one.
#include "broker/operate/manage/read.h"

#include <inttypes.h>

#include "broker/operate/manage/scan.h"
#include "broker/operate/manage/seek.h"
#include "broker/outbound/client/client.h"
#include "broker/outbound/client/job.h"

enum {
    WAIT_MS = 200,
    PARTITION_BYTES = 1 << 20,
    LEADER_BYTES = 4 << 20,
    // A round begins no further batch after it has decompressed this much.
    ROUND_PLAIN_BYTES = 16 << 20,
    SHARED_ROUND_PLAIN_BYTES = 4 << 20,
    SHARED_BATCH_PLAIN_BYTES = 16 << 20,
    // A search keeps few of the batches that it decompresses, so it may take more of them.
    SEARCH_PLAIN_FACTOR = 4,
    // A broker's loop copies each response, and a search asks without a pause.
    SHARED_SEARCH_LEADER_BYTES = 512 << 10,
    SHARED_DECODING_MS = 1000, // A round can have a million records, and a browser waits for it.
    SEARCH_PARTITIONS = 32     // in a request; a response has room for the records of only a few
};

// It lies in the arena of the task, with all that the scan points to.
struct round {
    struct kjob job; // first
    struct kscan scan;
    struct kfilter filter;
    struct kmanage_decode decode;
    struct kreader *reader;
    struct mono began;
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

bool kreader_is_idle(const struct kreader *r)
{
    return r->was_idle && r->wait_ms > 0 && !r->is_failing;
}

int64_t kreader_left(const struct kreader *r)
{
    int64_t left = 0;
    for (int32_t i = 0; i < r->n; i++) {
        const struct kread_partition *p = &r->v[i];
        int64_t end = p->end < p->latest ? p->end : p->latest;
        kmanage_add(&left, end > p->next ? end - p->next : 0);
    }
    return left;
}

void kreader_record_json(struct json *j, const struct kreader *r,
                         const struct kmanage_record *record, size_t cut, size_t text_max)
{
    json_begin_object(j, NULL);
    kmanage_record_members(j, record, cut);
    kdecoded_json(j, "key_decoded", &r->key, text_max);
    kdecoded_json(j, "value_decoded", &r->value, text_max);
    json_object_end(j);
}

// ---- the end of a round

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
    if (!r->follows && r->stalled_ms > t->timeout_ms) {
        ktask_fail(t, KERR_REQUEST_TIMED_OUT,
                   "partition %d of topic %.*s ended at offset %" PRId64
                   ", but its leader sends nothing from offset %" PRId64 " on",
                   p->index, SLICE_ARG(r->topic), p->end, p->next);
    }
}

static size_t plain_budget(const struct kreader *r)
{
    size_t bytes = r->shares_loop ? SHARED_ROUND_PLAIN_BYTES : ROUND_PLAIN_BYTES;
    return r->filter ? SEARCH_PLAIN_FACTOR * bytes : bytes;
}

// Returns whether the partition needs the other isolation level.
static bool end_source(struct kreader *r, struct ktask *t, const struct kscan_source *s)
{
    const struct kfetched *f = &s->fetched;
    struct kread_partition *p = kreader_find(r, f->record.partition);
    if (r->has_until && r->from.kind != KREAD_LAST) {
        kseek_look_beyond(p, s->last_early);
    }
    if (p->next < f->next || p->next >= p->end) { // What comes behind is not asked for yet.
        return false;
    }
    if (f->error) {
        fail_unreadable(r, t, f);
    }
    bool is_blocked = kfetched_is_blocked(f);
    p->is_held |= f->is_held || (is_blocked && r->is_committed && r->awaits_outcomes);
    if (p->is_held && !r->follows) {
        p->end = p->end_max = p->next;
    }
    return f->needs_aborts || f->is_held || (is_blocked && !p->is_held);
}

static void end_round(struct round *x, struct ktask *t)
{
    struct kreader *r = t->owner = x->reader;
    const struct fetch_response *response = r->calls[0]->response;
    const struct fetch_response_topic *topic = response->responses;
    bool changes_level = false;
    for (size_t i = 0; i < x->scan.sources_n; i++) {
        changes_level |= end_source(r, t, &x->scan.sources[i]);
    }
    r->asks_committed ^= changes_level;
    r->work += plain_budget(r) - x->scan.budget;
    r->failed = r->is_failing ? r->failed : now_of(t);
    r->is_failing = r->calls[0]->failure.code != KERR_NONE;
    if (r->is_failing) {
        ktask_after(t, r->was_idle ? WAIT_MS : 0, NULL);
        return;
    }
    check_progress(r, t, kreader_find(r, topic->partitions[0].partition_index));
    if (x->scan.sources_n < (size_t)topic->partitions_n && !t->failure.code) {
        kseek_recover(r, t);
    }
}

// ---- the records of a round

static void scan(struct round *x, struct ktask *t);

// Moves each partition to its first record that is wanted and was not passed on.
static void advance(struct kreader *r, const struct kscan *s, int32_t passed)
{
    for (size_t i = 0; i < s->sources_n; i++) {
        const struct kfetched *f = &s->sources[i].fetched;
        struct kread_partition *p = kreader_find(r, f->record.partition);
        if (p->next != f->next) {
            p->next = f->next;
            p->is_held = r->was_idle = false;
        }
    }
    for (int32_t i = s->n; i-- > passed;) {
        kreader_find(r, s->records[i].partition)->next = s->records[i].offset;
    }
    r->was_idle &= s->n == 0;
}

// An exact search for a decoded string, such as a UUID, needs no quotes.
static struct slice unquoted(struct slice json)
{
    return json.n >= 2 && json.p[0] == '"' ? slice_of(json.p + 1, json.n - 2) : json;
}

static bool matches_decoded(const struct kreader *r, const struct kmanage_record *record)
{
    const struct kmanage_record text = {
        .key = unquoted(r->key.json), .value = unquoted(r->value.json), .headers = SLICE_LIT("")};
    return !r->filter || kfilter_matches(r->filter, &text) || kfilter_matches(r->filter, record);
}

static void deliver(struct ktask *t)
{
    struct round *x = t->owner;
    struct kreader *r = x->reader;
    const struct kscan *s = &x->scan;
    if (!kmanage_pass(t, &x->decode.task.failure)) {
        return;
    }
    bool goes_on = !r->is_paused;
    int32_t i = 0, n = s->needs_decoding ? (int32_t)(x->decode.results_n / 2) : s->n;
    for (; i < n && goes_on; i++) {
        if (s->needs_decoding) {
            r->key = x->decode.results[2 * (size_t)i];
            r->value = x->decode.results[2 * (size_t)i + 1];
            const char *error = r->value.error ? r->value.error : r->key.error;
            if (error && r->undecoded++ == 0) {
                r->decode_error = arena_fmt(r->mem, "%s", error);
            }
        }
        if (!s->needs_decoding || matches_decoded(r, &s->records[i])) {
            goes_on = r->on_record(r->owner, &s->records[i]) && !r->is_paused;
        }
    }
    r->key = r->value = (struct kdecoded){0};
    ktask_fini(&x->decode.task);
    advance(r, s, i);
    bool is_late = r->shares_loop && s->needs_decoding &&
                   mono_diff_ms(now_of(t), x->began) > SHARED_DECODING_MS;
    if (!goes_on || i < s->n || is_late || s->is_at_end) {
        end_round(x, t);
    } else if (r->yields) {
        r->has_yielded = true;
    } else {
        scan(x, t);
    }
}

static void on_scanned(struct ktask *t)
{
    struct round *x = t->owner;
    const struct kscan *s = &x->scan;
    if (s->needs_decoding) {
        x->decode = (struct kmanage_decode){
            .key_as = s->key_as, .value_as = s->value_as, .records = s->records, .n = s->n};
        ktask_init_child(&x->decode.task, t);
        kmanage_decode_begin(&x->decode);
    }
    ktask_then(t, deliver);
}

static void run_scan(struct kjob *j)
{
    kscan_step(&((struct round *)j)->scan);
}

static void fini_scan(struct kjob *j)
{
    kscan_fini(&((struct round *)j)->scan);
}

static void scan(struct round *x, struct ktask *t)
{
    if (x->reader->shares_loop) {
        kjob_begin(&x->job);
    } else {
        kscan_step(&x->scan);
    }
    ktask_then(t, on_scanned);
}

void kreader_resume(struct kreader *r, struct ktask *t)
{
    must(r->has_yielded);
    r->has_yielded = false;
    scan(t->owner, t);
}

// ---- fetching

static bool asks_committed(const struct kreader *r)
{
    return r->is_committed || r->asks_committed;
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
                           const struct fetch_response_partition *in, struct kfetched *f)
{
    struct kread_partition *p = kreader_find(r, in->partition_index);
    p->is_lost = in->error_code == KERR_OFFSET_OUT_OF_RANGE;
    if (in->error_code) {
        if (!p->is_lost && !is_worth_retry(r, t, in->error_code)) {
            kseek_fail(r, t, r->calls[0], p->index, in->error_code);
        }
        return false;
    }
    p->latest = r->is_committed ? in->last_stable_offset : in->high_watermark;
    r->work += in->records.n;
    kfetched_init(f, in, p->next, p->end, asks_committed(r));
    f->marks_outcomes = !r->is_committed;
    f->awaits_outcomes = r->awaits_outcomes;
    if (r->shares_loop) {
        f->plain_max = SHARED_BATCH_PLAIN_BYTES;
    }
    return true;
}

static struct round *begin_round(struct kreader *r, struct ktask *t, int32_t partitions)
{
    struct round *x = t->owner = KMANAGE_ARRAY(t, struct round, 1);
    bool decodes = kmanage_decode_may_apply(t->client, r->key_as, r->value_as, r->topic);
    x->reader = r;
    x->began = now_of(t);
    x->scan = (struct kscan){.sources = KMANAGE_ARRAY(t, struct kscan_source, partitions),
                             .budget = plain_budget(r),
                             .since_ms = r->since_ms,
                             .until_ms = r->has_until ? r->until_ms : INT64_MAX,
                             .decoder = decodes ? t->client : NULL,
                             .key_as = r->key_as,
                             .value_as = r->value_as};
    if (r->filter) {
        x->filter = *r->filter;
        x->scan.filter = &x->filter;
    }
    x->job = (struct kjob){.run = run_scan, .fini = fini_scan};
    kjob_init(&x->job, t);
    r->was_idle = true;
    return x;
}

static void on_fetched(struct ktask *t)
{
    struct kreader *r = t->owner;
    const struct fetch_response *response = ktask_response(t, r->calls[0]);
    if (!response) {
        return;
    }
    const struct fetch_response_topic *topic = response->responses;
    struct round *x = begin_round(r, t, topic->partitions_n);
    struct slice name = arena_copy(&t->mem, r->topic);
    for (int32_t i = 0; i < topic->partitions_n; i++) {
        struct kfetched *f = &x->scan.sources[x->scan.sources_n].fetched;
        x->scan.sources_n += take_partition(r, t, &topic->partitions[i], f);
        f->record.topic = name;
    }
    if (!t->failure.code) {
        scan(x, t);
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
    q->max_bytes = r->filter && r->shares_loop ? SHARED_SEARCH_LEADER_BYTES : LEADER_BYTES;
    q->isolation_level = asks_committed(r);
    topic->topic = r->topic;
    int32_t max = r->filter && !r->follows ? SEARCH_PARTITIONS : r->n;
    topic->partitions = KTASK_ARRAY(t, fetch_request_partition, max);
    // A leader fills its response in the order of the request, so each partition is first in turn.
    for (uint32_t i = 0; i < (uint32_t)r->n && topic->partitions_n < max; i++) {
        const struct kread_partition *p = &r->v[(r->turn + i) % (uint32_t)r->n];
        if (p->next < p->end) {
            struct fetch_request_partition *to = &topic->partitions[topic->partitions_n++];
            to->partition = p->index;
            to->fetch_offset = p->next;
            to->partition_max_bytes = PARTITION_BYTES;
        }
    }
    if (topic->partitions_n > 0) {
        r->turn = (uint32_t)(kreader_find(r, topic->partitions->partition) - r->v) + 1;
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
