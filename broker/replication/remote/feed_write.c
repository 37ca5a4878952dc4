// SPDX-License-Identifier: Apache-2.0
//
// Appends records to __remote_log_metadata, and waits until the feed has read them back.
#include "broker/replication/remote/remote.h"

enum { PRODUCE_VERSION = 3, PRODUCE_MS = 10000 };

static struct kfeed_log *log_of(const struct kfeed_write *w)
{
    return (struct kfeed_log *)knames_get(&w->remote->feed.logs, slice_of(w->key_bytes, KFEED_KEY));
}

void kfeed_write_cancel(struct kfeed_write *w)
{
    if (w->end) {
        LIST_REMOVE(w, link);
        w->end = 0;
    }
    ktask_fini(&w->task);
}

// After a failure nobody decides anything before the list shows whether the records are there.
static void finish(struct kfeed_write *w)
{
    struct kfeed_log *l = log_of(w);
    if (w->error && l) {
        kfeed_refresh(w->remote, l);
    }
    kfeed_write_cancel(w);
    w->done(w);
}

void kfeed_writes_run(struct kremote *r)
{
    for (struct kfeed_write *w = LIST_FIRST(&r->feed.writes); w;) {
        const struct kfeed_log *l = log_of(w);
        if (w->error || !l || !l->at || l->at->top >= w->end) {
            finish(w);
            w = LIST_FIRST(&r->feed.writes); // `done` may have cancelled others
        } else {
            w = LIST_NEXT(w, link);
        }
    }
}

void kfeed_writes_fail(struct kremote *r)
{
    struct kfeed_write *w;
    LIST_FOREACH (w, &r->feed.writes, link) {
        w->error = KERR_NOT_LEADER_OR_FOLLOWER;
    }
    kfeed_set_due(r);
}

static void on_produced(struct ktask *t)
{
    struct kfeed_write *w = (struct kfeed_write *)t;
    if (t->failure.code) {
        w->error = t->failure.code;
        finish(w);
        return;
    }
    const struct produce_response *response = w->call->response;
    const struct produce_response_partition *result = response->responses[0].partition_responses;
    w->error = result->error_code;
    if (w->error || kloop_is_stopping(w->remote->loop)) {
        w->error = w->error ? w->error : KERR_NOT_LEADER_OR_FOLLOWER;
        finish(w);
        return;
    }
    w->end = result->base_offset + 1; // a batch is read as a whole
    LIST_INSERT_HEAD(&w->remote->feed.writes, w, link);
    kfeed_set_due(w->remote);
}

static struct slice encode(struct kfeed_write *w, const struct ktier_record *records, size_t n)
{
    const struct kremote *r = w->remote;
    struct buf bytes = {0};
    struct kbatch_builder batch;
    kbatch_begin(&batch, &bytes, 0, r->env->wall.ms);
    for (size_t i = 0; i < n; i++) {
        struct ktier_record record = records[i];
        record.broker = r->meta->self.id;
        record.event_ms = r->env->wall.ms;
        ktier_record_put(&batch, &record);
    }
    kbatch_end(&batch);
    struct slice copy = arena_copy(&w->task.mem, buf_slice(&bytes));
    buf_fini(&bytes);
    return copy;
}

void kfeed_write_begin(struct kremote *r, struct kfeed_write *w, const struct ktier_record *records,
                       size_t n)
{
    must(n > 0);
    w->remote = r;
    w->error = KERR_NONE;
    w->end = 0;
    kfeed_key_of(&records->of, w->key_bytes);
    ktask_init(&w->task, r->client, NULL);
    w->task.done = on_produced;
    if (!r->feed.partitions_n) {
        ktask_fail(&w->task, KERR_UNKNOWN_TOPIC_OR_PARTITION, KTIER_TOPIC " does not exist");
        return;
    }
    struct produce_request *q = KTASK_NEW(&w->task, produce_request);
    struct produce_request_topic *topic = KTASK_NEW(&w->task, produce_request_topic);
    struct produce_request_partition *p = KTASK_NEW(&w->task, produce_request_partition);
    *q = (struct produce_request){
        .acks = -1, .timeout_ms = PRODUCE_MS, .topic_data = topic, .topic_data_n = 1};
    *topic = (struct produce_request_topic){
        .name = SLICE_LIT(KTIER_TOPIC), .partition_data = p, .partition_data_n = 1};
    p->index = ktier_record_partition(&records->of, r->feed.partitions_n);
    p->records = encode(w, records, n);
    w->call = ktask_send_to_leaders(&w->task, KAPI_produce, q);
    w->call->version_min = PRODUCE_VERSION;
}
