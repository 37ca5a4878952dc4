// SPDX-License-Identifier: Apache-2.0
//
// Fetches __remote_log_metadata, with one request for each broker that leads a part of it. A fetch
// waits long for records, and is given up if a partition must be added to it.
//
// A list is loaded when it has reached an end that ListOffsets has named. A fetch cannot show that,
// because the high watermark of a new leader may still be too low.
#include <stdio.h>

#include "base/mem.h"
#include "broker/replication/remote/remote.h"

enum {
    FETCH_VERSION = 12,  // the first with the diverging epoch
    OFFSETS_VERSION = 5, // the first with OFFSET_NOT_AVAILABLE
    LONG_MS = 10000,
    SHORT_MS = 50,  // of the fetches after one that was given up
    BUSY_MS = 2000, // for so long
    CALL_MS = 5000,
    PAUSE_MS = 100, // after a failure
    FETCH_BYTES = 2 << 20,
    PARTITION_BYTES = 512 << 10
};

struct kfeed_reader {
    struct ktask task; // first
    struct kremote *remote;
    int32_t node;
    struct kcall *call; // NULL: it is idle
    bool is_long;
    struct mono busy_until, not_before;
    LIST_ENTRY(kfeed_reader) link;
};

static void note_failure(struct kremote *r, const char *why)
{
    snprintf(r->feed.why, sizeof(r->feed.why), "%s", why);
}

static void run_at(struct kremote *r, struct mono at)
{
    if (!r->feed.timer.place || at.ns < r->feed.timer.at.ns) {
        kloop_at(r->loop, &r->feed.timer, at);
    }
}

// ---- starts and ends

static void take_bounds(struct kremote *r, struct kfeed_partition *at, int64_t start, int64_t end)
{
    at->round = r->feed.rounds;
    at->start = start;
    at->end = end;
    if (at->is_lost && at->next > end) {
        kfeed_reload(r, at);
    } else if (at->is_lost && at->next < start) {
        at->next = start;
        at->epoch = -1;
    }
    at->is_lost &= at->round < at->wanted_round;
    kfeed_on_progress(r, at);
}

static void end_pause(struct ktask *t)
{
    (void)t;
}

static void on_bounds(struct ktask *t)
{
    struct kremote *r = t->owner;
    const struct list_offsets_response *starts = r->feed.starts->response;
    const struct list_offsets_response *ends = r->feed.ends->response;
    for (int32_t i = 0; i < ends->topics[0].partitions_n; i++) {
        const struct list_offsets_response_partition *start = &starts->topics[0].partitions[i];
        const struct list_offsets_response_partition *end = &ends->topics[0].partitions[i];
        if (start->error_code || end->error_code) {
            note_failure(r, kerr_name(end->error_code ? end->error_code : start->error_code));
            ktask_after(t, PAUSE_MS, end_pause);
        } else {
            take_bounds(r, &r->feed.partitions[end->partition_index], start->offset, end->offset);
        }
    }
}

static void on_asked(struct ktask *t)
{
    struct kremote *r = t->owner;
    ktask_fini(t);
    r->feed.is_asking = false;
    kfeed_set_due(r);
}

static bool lacks_bounds(const struct kfeed_partition *at)
{
    return at->round < at->wanted_round && at->leader >= 0;
}

static struct kcall *ask_for(struct kfeed *f, int64_t timestamp)
{
    struct list_offsets_request *q = KTASK_NEW(&f->bounds, list_offsets_request);
    struct list_offsets_request_topic *to = KTASK_NEW(&f->bounds, list_offsets_request_topic);
    *q = (struct list_offsets_request){
        .replica_id = -1, .topics = to, .topics_n = 1, .timeout_ms = CALL_MS};
    to->name = SLICE_LIT(KTIER_TOPIC);
    to->partitions = KTASK_ARRAY(&f->bounds, list_offsets_request_partition, f->partitions_n);
    for (int32_t i = 0; i < f->partitions_n; i++) {
        if (lacks_bounds(&f->partitions[i])) {
            to->partitions[to->partitions_n].partition_index = i;
            to->partitions[to->partitions_n++].timestamp = timestamp;
        }
    }
    struct kcall *call = ktask_send_to_leaders(&f->bounds, KAPI_list_offsets, q);
    call->version_min = OFFSETS_VERSION;
    call->timeout_ms = CALL_MS;
    call->retry_ms = PAUSE_MS;
    return call;
}

static void ask_for_bounds(struct kremote *r)
{
    struct kfeed *f = &r->feed;
    ktask_init(&f->bounds, r->client, NULL);
    f->bounds.done = on_asked;
    f->bounds.owner = r;
    f->is_asking = true;
    f->rounds++;
    f->starts = ask_for(f, PLOG_EARLIEST);
    f->ends = ask_for(f, PLOG_LATEST);
    ktask_then(&f->bounds, on_bounds);
}

// ---- responses

static void end_fetch(struct kfeed_reader *x)
{
    struct kfeed *f = &x->remote->feed;
    for (struct kfeed_partition *at = f->partitions; at < f->partitions + f->partitions_n; at++) {
        at->reader = at->reader == x ? NULL : at->reader;
    }
    x->call = NULL;
    ktask_fini(&x->task);
}

// Returns false after a failure.
static bool take_partition(struct kremote *r, struct kfeed_partition *at,
                           const struct fetch_response_partition *from)
{
    int64_t before = at->next;
    if (from->error_code == KERR_OFFSET_OUT_OF_RANGE) {
        at->is_lost = true;
        at->wanted_round = r->feed.rounds + 1;
        at->epoch = -1;
    }
    if (from->error_code) {
        note_failure(r, kerr_name(from->error_code));
        return false;
    }
    if (from->diverging_epoch.epoch >= 0) {
        kfeed_reload(r, at);
        return true;
    }
    kfeed_apply(r, at, from->records);
    at->is_behind = at->next < from->high_watermark;
    kfeed_on_progress(r, at);
    struct kbatch first;
    struct slice records = from->records;
    if (at->next == before && records.n && kbatch_next(&records, &first) != ERR_CUT) {
        note_failure(r, "it has a damaged batch");
        return false;
    }
    return true;
}

static void on_fetched(struct ktask *t)
{
    struct kfeed_reader *x = (struct kfeed_reader *)t;
    struct kremote *r = x->remote;
    const struct fetch_response *all = x->call->response;
    bool is_good = all && !all->error_code && all->responses_n == 1;
    if (!is_good) {
        note_failure(r, all ? kerr_name(all->error_code) : x->call->failure.text);
    }
    for (int32_t i = 0, n = is_good ? all->responses[0].partitions_n : 0; i < n; i++) {
        const struct fetch_response_partition *from = &all->responses[0].partitions[i];
        int32_t k = from->partition_index;
        if (k >= 0 && k < r->feed.partitions_n && r->feed.partitions[k].reader == x) {
            is_good &= take_partition(r, &r->feed.partitions[k], from);
        }
    }
    x->not_before = mono_add_ms(r->env->now, is_good ? 0 : PAUSE_MS);
    end_fetch(x);
    kfeed_set_due(r);
}

// ---- requests

// The leader also reads it for the deleted partitions (reaper.h).
static bool is_wanted(const struct kremote *r, const struct kfeed_partition *at)
{
    return at->leader >= 0 && !at->is_lost && (at->logs_n || at->leader == r->meta->self.id);
}

// A pass ends before the next begins, so logs that are added all the time do not hold up others.
static bool may_rewind(const struct kfeed_partition *at)
{
    return at->needs_rewind && (!at->is_behind || at->next <= at->start);
}

static void fetch(struct kfeed_reader *x)
{
    struct kremote *r = x->remote;
    struct kfeed *f = &r->feed;
    ktask_init(&x->task, r->client, NULL);
    x->task.done = on_fetched;
    struct fetch_request *q = KTASK_NEW(&x->task, fetch_request);
    struct fetch_request_topic *to = q->topics = KTASK_NEW(&x->task, fetch_request_topic);
    to->topic = SLICE_LIT(KTIER_TOPIC);
    to->partitions = KTASK_ARRAY(&x->task, fetch_request_partition, f->partitions_n);
    bool is_behind = false;
    for (struct kfeed_partition *at = f->partitions; at < f->partitions + f->partitions_n; at++) {
        if (at->leader != x->node || at->reader || !is_wanted(r, at)) {
            continue;
        }
        if (may_rewind(at)) {
            kfeed_rewind(at);
        }
        at->reader = x;
        is_behind |= at->is_behind;
        struct fetch_request_partition *p = &to->partitions[to->partitions_n++];
        p->partition = at->index;
        p->fetch_offset = at->next;
        p->last_fetched_epoch = at->epoch;
        p->partition_max_bytes = PARTITION_BYTES;
    }
    x->is_long = !is_behind && r->env->now.ns >= x->busy_until.ns;
    q->topics_n = 1;
    q->max_wait_ms = is_behind ? 0 : x->is_long ? LONG_MS : SHORT_MS;
    q->min_bytes = 1;
    q->max_bytes = FETCH_BYTES;
    q->rack_id = SLICE_LIT("");
    x->call = ktask_send(&x->task, kto_node(x->node), KAPI_fetch, q);
    x->call->version_min = FETCH_VERSION;
    x->call->timeout_ms = q->max_wait_ms + CALL_MS;
    x->call->retry_ms = 0;
}

static struct kfeed_reader *reader_of(struct kremote *r, int32_t node)
{
    struct kfeed_reader *x;
    LIST_FOREACH (x, &r->feed.readers, link) {
        if (x->node == node) {
            return x;
        }
    }
    x = mem_alloc(sizeof(*x));
    *x = (struct kfeed_reader){
        .remote = r, .node = node, .busy_until = r->env->now, .not_before = r->env->now};
    LIST_INSERT_HEAD(&r->feed.readers, x, link);
    return x;
}

// Ends the fetches that are in the way of a partition.
static void make_way(struct kremote *r, struct kfeed_partition *at)
{
    if (at->reader && at->reader->node != at->leader) {
        end_fetch(at->reader);
    }
    if (!is_wanted(r, at) || (at->reader && !may_rewind(at))) {
        return;
    }
    struct kfeed_reader *x = reader_of(r, at->leader);
    if (x->call && x->is_long) {
        x->busy_until = mono_add_ms(r->env->now, BUSY_MS);
        end_fetch(x);
    }
}

void kfeed_readers_run(struct kremote *r)
{
    struct kfeed *f = &r->feed;
    if (kloop_is_stopping(r->loop)) {
        return;
    }
    for (int32_t i = 0; i < f->partitions_n; i++) {
        make_way(r, &f->partitions[i]);
    }
    for (int32_t i = 0; i < f->partitions_n; i++) {
        struct kfeed_partition *at = &f->partitions[i];
        struct kfeed_reader *x = !at->reader && is_wanted(r, at) ? reader_of(r, at->leader) : NULL;
        if (x && !x->call && x->not_before.ns > r->env->now.ns) {
            run_at(r, x->not_before);
        } else if (x && !x->call) {
            fetch(x);
        }
        if (!f->is_asking && lacks_bounds(at)) {
            ask_for_bounds(r);
        }
    }
}

void kfeed_readers_fini(struct kremote *r)
{
    for (struct kfeed_reader *x = LIST_FIRST(&r->feed.readers), *next; x; x = next) {
        next = LIST_NEXT(x, link);
        end_fetch(x);
        mem_free(x);
    }
    LIST_INIT(&r->feed.readers);
    ktask_fini(&r->feed.bounds);
    r->feed.is_asking = false;
}
