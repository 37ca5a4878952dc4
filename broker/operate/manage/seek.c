// SPDX-License-Identifier: Apache-2.0
//
// kreader_open() has these stages: the partitions, their first and last offsets, the offsets for
// times, and for KREAD_LAST the rounds of a search. The ends are asked for before the times, so a
// record that arrives in between is not skipped.
#include "broker/operate/manage/seek.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/slice_text.h"
#include "broker/operate/manage/newest.h"

enum { LATEST = -1, EARLIEST = -2 }; // as timestamps of ListOffsets

static int by_index(const void *index, const void *partition)
{
    int32_t a = *(const int32_t *)index, b = ((const struct kread_partition *)partition)->index;
    return (a > b) - (a < b);
}

struct kread_partition *kreader_find(const struct kreader *r, int32_t index)
{
    return bsearch(&index, r->v, (size_t)r->n, sizeof(*r->v), by_index);
}

static int64_t last_end(const struct kreader *r)
{
    return r->has_until_offset ? r->until_offset : INT64_MAX;
}

void kseek_add_partitions(struct kreader *r)
{
    int32_t n = r->only_n ? r->only_n : r->layout.partitions;
    if (n > r->n) {
        struct kread_partition *v = arena_alloc(r->mem, (size_t)n * sizeof(*v));
        for (int32_t i = 0; i < n; i++) {
            struct kread_partition fresh = {.index = r->only_n ? r->only[i] : i,
                                            .end = last_end(r)};
            v[i] = i < r->n ? r->v[i] : fresh;
        }
        r->v = v;
        r->n = n;
    }
}

static bool lacks_leader(int16_t code)
{
    return code == KERR_LEADER_NOT_AVAILABLE || code == KERR_NOT_LEADER_OR_FOLLOWER ||
           code == KERR_OFFSET_NOT_AVAILABLE || code == KERR_KAFKA_STORAGE_ERROR ||
           code == KERR_NETWORK_EXCEPTION || code == KERR_REQUEST_TIMED_OUT;
}

static void give_up(struct kread_partition *p, const char *why)
{
    *p = (struct kread_partition){.index = p->index, .given_up = why};
}

void kseek_fail(struct kreader *r, struct ktask *t, const struct kcall *call, int32_t partition,
                int16_t code)
{
    struct kfailure f = klayout_failure(t, r->topic, partition, code, SLICE_NULL, call);
    if (r->gives_up && lacks_leader(code)) {
        give_up(kreader_find(r, partition), arena_fmt(r->mem, "%s", f.text));
        return;
    }
    if (r->filter && r->n > 1 && lacks_leader(code)) {
        f.text = arena_fmt(&t->mem, "%s; the other partitions can be searched one by one", f.text);
    }
    kmanage_pass(t, &f);
}

static int64_t clamp(int64_t v, int64_t low, int64_t high)
{
    return v > high ? high : v < low ? low : v;
}

void kseek_look_beyond(struct kread_partition *p, int64_t offset)
{
    int64_t end = p->end_max - offset > KREAD_LOOKAHEAD ? offset + KREAD_LOOKAHEAD + 1 : p->end_max;
    p->end = end > p->end ? end : p->end;
}

// ---- ListOffsets

static struct kcall *list(struct kreader *r, struct ktask *t, int64_t timestamp)
{
    struct list_offsets_request *q = KTASK_NEW(t, list_offsets_request);
    q->replica_id = -1;
    q->isolation_level = r->is_committed;
    q->timeout_ms = t->timeout_ms;
    q->topics = KTASK_NEW(t, list_offsets_request_topic);
    q->topics_n = 1;
    q->topics->name = r->topic;
    q->topics->partitions = KTASK_ARRAY(t, list_offsets_request_partition, r->n);
    q->topics->partitions_n = r->n;
    for (int32_t i = 0; i < r->n; i++) {
        q->topics->partitions[i].partition_index = r->v[i].index;
        q->topics->partitions[i].timestamp = timestamp;
    }
    struct kcall *call = ktask_send_to_leaders(t, KAPI_list_offsets, q);
    call->version_min = 2;
    return call;
}

// The result for r->v[i]. It is `none` if no record is that new, and after a failure.
static int64_t listed(struct kreader *r, struct ktask *t, const struct kcall *call, int32_t i,
                      int64_t none)
{
    const struct list_offsets_response *response = call->response;
    const struct list_offsets_response_partition *p = &response->topics->partitions[i];
    if (p->error_code && !t->failure.code) {
        kseek_fail(r, t, call, r->v[i].index, p->error_code);
    }
    return p->error_code || p->offset < 0 ? none : p->offset;
}

static void ask_bounds(struct kreader *r, struct ktask *t, void (*next)(struct ktask *t))
{
    r->calls[0] = list(r, t, EARLIEST);
    r->calls[1] = list(r, t, LATEST);
    ktask_then(t, next);
}

static bool take_bounds(struct kreader *r, struct ktask *t)
{
    for (int32_t i = 0; i < r->n; i++) {
        struct kread_partition *p = &r->v[i];
        p->start = listed(r, t, r->calls[0], i, 0);
        p->latest = clamp(listed(r, t, r->calls[1], i, 0), p->start, INT64_MAX);
    }
    return !t->failure.code;
}

// Moves to the nearest offset that the partition has.
static void jump(struct kreader *r, struct kread_partition *p)
{
    int64_t to = clamp(p->next, p->start, p->latest);
    if (to != p->next && r->on_jump) {
        r->on_jump(r->owner, p->index, p->next, to);
    }
    p->next = to;
}

static void on_recovered(struct ktask *t)
{
    struct kreader *r = t->owner;
    if (!take_bounds(r, t)) {
        return;
    }
    for (struct kread_partition *p = r->v; p < r->v + r->n; p++) {
        if (p->is_lost) {
            jump(r, p);
            p->end = r->follows || p->end < p->latest ? p->end : p->latest;
            p->end_max = clamp(p->end_max, 0, p->latest);
            p->is_lost = false;
        }
    }
    if (r->was_idle) { // a leader answers at once with this error
        ktask_after(t, r->wait_ms, NULL);
    }
}

void kseek_recover(struct kreader *r, struct ktask *t)
{
    ask_bounds(r, t, on_recovered);
}

// ---- positions as text: "0:15,1:20"

void kreader_fmt_position(struct buf *b, const struct kreader *r)
{
    for (int32_t i = 0; i < r->n; i++) {
        buf_fmt(b, "%s%d:%" PRId64, i ? "," : "", r->v[i].index, r->v[i].next);
    }
}

// Sets `next` of the partitions that the text names.
static bool read_position(struct kreader *r, struct ktask *t)
{
    for (struct slice text = r->from.position; text.n > 0;) {
        int64_t index = slice_number_or(slice_cut(&text, ':'), INT32_MAX, -1);
        int64_t offset = slice_number_or(slice_cut(&text, ','), INT64_MAX, -1);
        if (index < 0 || offset < 0) {
            ktask_fail(t, KERR_INVALID_REQUEST, "a position must be like 0:15,1:20");
            return false;
        }
        struct kread_partition *p = kreader_find(r, (int32_t)index);
        if (p) {
            p->next = offset;
        }
    }
    return true;
}

// ---- KREAD_LAST

// A second reader reads the windows, with the same partitions.
struct search {
    struct knewest newest;
    struct kreader *reader, windows;
    struct ktask round;
};

static bool on_candidate(void *owner, const struct kmanage_record *record)
{
    struct search *s = owner;
    int32_t i = (int32_t)(kreader_find(&s->windows, record->partition) - s->windows.v);
    knewest_put(&s->newest, i, record->offset, record->timestamp);
    return true;
}

// False: the search has ended.
static bool next_windows(struct search *s)
{
    for (int32_t i = 0; i < s->newest.n; i++) {
        s->newest.v[i].start = s->windows.v[i].start;
    }
    bool goes_on = knewest_step(&s->newest);
    for (int32_t i = 0; i < s->newest.n; i++) {
        s->windows.v[i].next = s->newest.v[i].from;
        s->windows.v[i].end = s->newest.v[i].to;
    }
    return goes_on && !(s->windows.work_max && s->windows.work > s->windows.work_max);
}

static void search_on(struct ktask *t)
{
    struct search *s = t->owner;
    if (!kmanage_pass(t, &s->round.failure)) {
        return;
    }
    ktask_fini(&s->round);
    if (!kreader_is_at_end(&s->windows) || next_windows(s)) {
        ktask_init_child(&s->round, t);
        kreader_poll(&s->windows, &s->round);
        ktask_then(t, search_on);
        return;
    }
    for (int32_t i = 0; i < s->newest.n; i++) {
        s->reader->v[i].next = s->newest.v[i].first;
    }
}

// Searches before `next` of each partition.
static void search(struct kreader *r, struct ktask *t)
{
    struct search *s = t->owner = KMANAGE_ARRAY(t, struct search, 1);
    s->reader = r;
    s->windows = *r;
    s->windows.follows = s->windows.awaits_outcomes = s->windows.yields = false;
    s->windows.gives_up = false;
    s->windows.filter = NULL;
    s->windows.key_as = s->windows.value_as = KDECODE_RAW;
    s->windows.on_record = on_candidate;
    s->windows.on_jump = NULL;
    s->windows.owner = s;
    s->windows.v = KMANAGE_ARRAY(t, struct kread_partition, r->n);
    s->newest = (struct knewest){.mem = &t->mem,
                                 .wanted = r->from.number,
                                 .v = KMANAGE_ARRAY(t, struct knewest_partition, r->n),
                                 .n = r->n};
    for (int32_t i = 0; i < r->n; i++) {
        s->windows.v[i] = r->v[i];
        s->windows.v[i].end = s->newest.v[i].end = r->v[i].next;
    }
    search_on(t);
}

// ---- opening

static void on_times(struct ktask *t)
{
    struct kreader *r = t->owner;
    bool is_last = r->from.kind == KREAD_LAST, has_position = r->from.position.n > 0;
    for (int32_t i = 0; i < r->n; i++) {
        struct kread_partition *p = &r->v[i];
        p->end = p->end_max = clamp(p->latest, 0, last_end(r));
        if (r->has_until && !r->has_until_offset) {
            p->end = 0;
            kseek_look_beyond(p, listed(r, t, r->calls[1], i, p->latest));
        }
        p->next = r->from.kind == KREAD_TIME     ? listed(r, t, r->calls[0], i, p->latest)
                  : r->from.kind == KREAD_OFFSET ? r->from.number
                  : is_last && !has_position     ? p->end
                                                 : p->start;
    }
    if (t->failure.code || !read_position(r, t)) {
        return;
    }
    for (struct kread_partition *p = r->v; p < r->v + r->n; p++) {
        if (p->given_up) {
            give_up(p, p->given_up); // The positions above mean nothing.
            continue;
        }
        // A new leader may report an end that is below a position which was read before.
        if (r->from.kind == KREAD_OFFSET || p->next < p->start) {
            jump(r, p);
        }
        if (r->has_until && r->from.kind == KREAD_OFFSET) {
            kseek_look_beyond(p, p->next);
        }
        // The page before the end of a topic that was deleted and created again is its last one.
        p->next = is_last && p->next > p->end ? p->end : p->next;
        p->end = r->follows ? last_end(r) : is_last && p->next < p->end ? p->next : p->end;
    }
    if (is_last) {
        search(r, t);
    }
}

static void on_bounds(struct ktask *t)
{
    struct kreader *r = t->owner;
    if (!take_bounds(r, t)) {
        return;
    }
    if (r->from.kind == KREAD_TIME) {
        r->calls[0] = list(r, t, clamp(r->from.number, 0, INT64_MAX));
    }
    if (r->has_until) {
        r->calls[1] = list(r, t, clamp(r->until_ms, 0, INT64_MAX));
    }
    ktask_then(t, on_times);
}

static void on_layout(struct ktask *t)
{
    struct kreader *r = t->owner;
    if (klayout_take(&r->layout, t, r->topic) &&
        klayout_check(&r->layout, t, r->topic, r->only_n ? r->only[r->only_n - 1] : 0)) {
        kseek_add_partitions(r);
        ask_bounds(r, t, on_bounds);
    }
}

void kreader_open(struct kreader *r, struct ktask *t)
{
    must(!r->follows || !r->has_until);
    must(r->from.kind != KREAD_LAST || (r->from.number >= 0 && r->from.number <= KREAD_LAST_MAX));
    t->owner = r;
    klayout_ask(&r->layout, t, r->topic);
    ktask_then(t, on_layout);
}
