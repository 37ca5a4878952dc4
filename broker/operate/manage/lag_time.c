// SPDX-License-Identifier: Apache-2.0
//
// A probe walks through one partition, from the offset of one group to that of the next. A round is
// one Fetch to each leader for hundreds of probes. Each asks for a few kilobytes, and for more if
// those have no record.
//
// Only read_committed tells which records are aborted, but it ends at the first open transaction.
// A second pass with read_uncommitted serves the probes that have come so far.
#include "broker/operate/manage/lag_time.h"

#include <stdlib.h>

#include "broker/operate/manage/fetched.h"
#include "broker/operate/manage/layout.h"
#include "broker/outbound/client/client.h"
#include "broker/outbound/client/job.h"

enum {
    FIRST_BYTES = 2 << 10,
    GROWTH = 4,
    // A probe of this size has a round for itself, so it gets a batch of any size.
    ROUND_BYTES = 2 << 20,
    ROUND_PLAIN_BYTES = 4 << 20,
    BATCH_PLAIN_BYTES = 16 << 20,
    LEADER_WAIT_MS = 1000
};

struct klag_probe {
    struct kmanage_position **v; // those without a result, by offset
    int32_t n;
    int32_t bytes;
    int64_t next;
};

// An offset of a group, until the job replaces it with the first record from there on.
struct mark {
    int64_t offset, timestamp;
};

// The job's copy of a probe.
struct walk {
    struct kfetched fetched;
    struct mark *marks;
    int32_t n, found;
    bool has_budget; // It has not stopped for lack of one.
};

struct reading {
    struct kjob job; // first
    struct walk *v;
    int32_t n;
    size_t budget;
};

static struct env *env_of(const struct kmanage_lag_time *op)
{
    return kclient_loop(op->task.client)->env;
}

// ---- a probe

static int64_t first_kept(const struct kmanage_position *p)
{
    return p->offset > p->start_offset ? p->offset : p->start_offset;
}

static struct kmanage_position *pop(struct klag_probe *p)
{
    p->n--;
    return *p->v++;
}

static void give_up(struct klag_probe *p, struct kfailure why)
{
    while (p->n > 0) {
        pop(p)->time_failure = why;
    }
}

static void take_record(struct klag_probe *p, const struct mark *r, int64_t now_ms)
{
    while (p->n > 0 && first_kept(*p->v) <= r->offset) {
        struct kmanage_position *x = pop(p);
        x->unread_offset = r->offset;
        if (r->timestamp < 0) {
            x->time_failure =
                (struct kfailure){KERR_INVALID_TIMESTAMP, "an unread record has no timestamp"};
        } else {
            x->lag_ms = r->timestamp < now_ms ? now_ms - r->timestamp : 0;
        }
    }
}

static void fail_probe(struct kmanage_lag_time *op, struct klag_probe *p, int16_t code,
                       struct slice message)
{
    struct slice topic = p->v[0]->topic;
    if (code == KERR_TOPIC_AUTHORIZATION_FAILED) {
        const char *text =
            arena_fmt(&op->task.mem, "no ACL allows Read on topic %.*s", SLICE_ARG(topic));
        give_up(p, (struct kfailure){code, text});
    } else {
        give_up(p, klayout_failure(&op->task, topic, p->v[0]->partition, code, message, op->call));
    }
}

// True: the probe needs another round in this pass.
static bool step(struct kmanage_lag_time *op, struct klag_probe *p,
                 const struct fetch_response_partition *in, const struct walk *w)
{
    int64_t end = p->v[0]->end_offset;
    int32_t n = p->n;
    op->work += in->records.n;
    if (in->error_code) {
        fail_probe(op, p, in->error_code, SLICE_NULL);
        return false;
    }
    for (int32_t i = 0; i < w->found; i++) {
        take_record(p, &w->marks[i], env_of(op)->wall.ms);
    }
    p->next = w->fetched.next;
    if (w->fetched.error) {
        fail_probe(op, p, KERR_CORRUPT_MESSAGE, SLICE_LIT("a batch is damaged or too large"));
        return false;
    }
    int64_t limit = op->is_committed ? in->last_stable_offset : in->high_watermark;
    if (p->bytes == ROUND_BYTES && in->records.n == 0 && p->next < limit) {
        fail_probe(op, p, KERR_OFFSET_NOT_AVAILABLE, SLICE_LIT("its leader sends no records"));
    }
    while (p->n > 0 && p->next >= end) {
        pop(p)->lag_ms = 0;
    }
    if (p->n == n && w->has_budget) {
        p->bytes = p->bytes < ROUND_BYTES / GROWTH ? p->bytes * GROWTH : ROUND_BYTES;
    }
    return p->n > 0 && p->next < limit;
}

// ---- the job that reads the batches of a round

static void run_reading(struct kjob *j)
{
    struct reading *x = (struct reading *)j;
    for (struct walk *w = x->v; w < x->v + x->n; w++) {
        struct kfetched *f = &w->fetched;
        while (w->found < w->n && kfetched_peek(f, &x->budget)) {
            while (w->found < w->n && w->marks[w->found].offset <= f->record.offset) {
                w->marks[w->found++] = (struct mark){f->record.offset, f->record.timestamp};
            }
            f->next = w->found < w->n ? w->marks[w->found].offset : f->next;
        }
        w->has_budget = x->budget > 0;
        kfetched_fini(f);
    }
}

static void fini_reading(struct kjob *j)
{
    struct reading *x = (struct reading *)j;
    for (int32_t i = 0; i < x->n; i++) {
        kfetched_fini(&x->v[i].fetched);
    }
}

static void begin_reading(struct ktask *t)
{
    const struct kmanage_lag_time *op = (struct kmanage_lag_time *)t->parent;
    const struct fetch_response *r = op->call->response;
    struct reading *x = t->owner = KMANAGE_ARRAY(t, struct reading, 1);
    *x = (struct reading){.job = {.run = run_reading, .fini = fini_reading},
                          .v = KMANAGE_ARRAY(t, struct walk, op->asked),
                          .n = op->asked,
                          .budget = ROUND_PLAIN_BYTES};
    for (int32_t i = 0; i < x->n; i++) {
        const struct klag_probe *p = &op->probes[op->first + i];
        const struct fetch_response_partition *in = r->responses[i].partitions;
        struct walk *w = &x->v[i];
        kfetched_init(&w->fetched, in, p->next, p->v[0]->end_offset, op->is_committed);
        w->fetched.plain_max = BATCH_PLAIN_BYTES;
        w->n = in->error_code ? 0 : p->n;
        w->marks = KMANAGE_ARRAY(t, struct mark, w->n);
        for (int32_t k = 0; k < w->n; k++) {
            w->marks[k].offset = first_kept(p->v[k]);
        }
    }
    kjob_init(&x->job, t);
    (op->shares_loop ? kjob_begin : run_reading)(&x->job);
}

// ---- rounds

static int by_lag(const void *a, const void *b)
{
    const struct kmanage_position *x = *((const struct klag_probe *)a)->v,
                                  *y = *((const struct klag_probe *)b)->v;
    return x->lag != y->lag ? (x->lag < y->lag ? 1 : -1) : kmanage_position_compare(x, y);
}

static void go_on(struct kmanage_lag_time *op);

static void on_round(struct ktask *t)
{
    struct kmanage_lag_time *op = (struct kmanage_lag_time *)t;
    const struct fetch_response *r = op->call->response;
    struct klag_probe *asked = &op->probes[op->first];
    const struct reading *x = op->round.owner;
    for (int32_t i = 0; i < op->asked; i++) {
        if (!step(op, &asked[i], r->responses[i].partitions, &x->v[i])) {
            struct klag_probe done = asked[i];
            asked[i] = op->probes[op->first];
            op->probes[op->first++] = done;
        }
    }
    op->work += ROUND_PLAIN_BYTES - x->budget;
    qsort(&op->probes[op->first], (size_t)(asked + op->asked - &op->probes[op->first]),
          sizeof(*asked), by_lag);
    ktask_fini(&op->round);
    go_on(op);
}

static void fetch(struct kmanage_lag_time *op)
{
    struct ktask *t = &op->round;
    ktask_init_child(t, &op->task);
    const struct klag_probe *v = &op->probes[op->first];
    struct fetch_request *q = KTASK_NEW(t, fetch_request);
    int32_t n = 0;
    for (q->max_bytes = 0; op->first + n < op->probes_n && q->max_bytes + v[n].bytes <= ROUND_BYTES;
         n++) {
        q->max_bytes += v[n].bytes;
    }
    q->isolation_level = op->is_committed;
    q->topics_n = op->asked = n;
    q->topics = KTASK_ARRAY(t, fetch_request_topic, n);
    for (int32_t i = 0; i < n; i++) {
        struct fetch_request_partition *to = KTASK_NEW(t, fetch_request_partition);
        to->partition = v[i].v[0]->partition;
        to->fetch_offset = v[i].next;
        to->partition_max_bytes = v[i].bytes;
        q->topics[i].topic = v[i].v[0]->topic;
        q->topics[i].partitions = to;
        q->topics[i].partitions_n = 1;
    }
    op->call = ktask_send_to_leaders(t, KAPI_fetch, q);
    op->call->version_min = 4;
    op->call->timeout_ms = kmanage_optional_ms(t);
    op->call->retry_ms = LEADER_WAIT_MS;
    ktask_then(t, begin_reading);
    ktask_then(&op->task, on_round);
}

static void begin_second_pass(struct kmanage_lag_time *op)
{
    int32_t n = 0;
    for (int32_t i = 0; i < op->probes_n; i++) {
        if (op->probes[i].n > 0) {
            op->probes[n++] = op->probes[i];
        }
    }
    op->probes_n = n;
    op->first = 0;
    op->is_committed = false;
}

static void go_on(struct kmanage_lag_time *op)
{
    if (op->first == op->probes_n && op->is_committed) {
        begin_second_pass(op);
    }
    struct kfailure why;
    if (op->first == op->probes_n) {
        why = (struct kfailure){KERR_OFFSET_NOT_AVAILABLE, "a new leader is catching up"};
    } else if (op->work >= op->work_max) {
        why = (struct kfailure){KERR_POLICY_VIOLATION,
                                arena_fmt(&op->task.mem,
                                          "only the largest lags were measured, within %zu MB",
                                          op->work_max >> 20)};
    } else if (mono_diff_ms(op->deadline, env_of(op)->now) <= 0) {
        why = (struct kfailure){KERR_REQUEST_TIMED_OUT,
                                "only the largest lags were measured before the timeout"};
    } else {
        fetch(op);
        return;
    }
    for (int32_t i = 0; i < op->probes_n; i++) {
        give_up(&op->probes[i], why);
    }
}

static int by_offset(const void *a, const void *b)
{
    const struct kmanage_position *x = *(void *const *)a, *y = *(void *const *)b;
    int order = kmanage_position_compare(x, y);
    return order ? order : (x->offset > y->offset) - (x->offset < y->offset);
}

void kmanage_lag_time_begin(struct kmanage_lag_time *op)
{
    int32_t n = 0;
    for (int32_t i = 0; i < op->n; i++) {
        struct kmanage_position *p = op->v[i];
        if (p->lag < 0 || p->end_offset < 0) {
            p->time_failure = p->failure;
        } else if (p->lag == 0 || first_kept(p) >= p->end_offset) {
            p->lag_ms = 0;
        } else {
            op->v[n++] = p;
        }
    }
    if (n == 0) {
        return;
    }
    qsort(op->v, (size_t)n, sizeof(struct kmanage_position *), by_offset);
    op->probes = KMANAGE_ARRAY(&op->task, struct klag_probe, n);
    for (int32_t i = 0; i < n; i++) {
        if (i == 0 || kmanage_position_compare(op->v[i], op->v[i - 1]) != 0) {
            op->probes[op->probes_n++] = (struct klag_probe){
                .v = &op->v[i], .bytes = FIRST_BYTES, .next = first_kept(op->v[i])};
        }
        op->probes[op->probes_n - 1].n++;
    }
    qsort(op->probes, (size_t)op->probes_n, sizeof(*op->probes), by_lag);
    op->is_committed = true;
    op->deadline = mono_add_ms(env_of(op)->now, op->task.timeout_ms);
    go_on(op);
}
