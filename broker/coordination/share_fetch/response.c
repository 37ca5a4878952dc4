// SPDX-License-Identifier: Apache-2.0
//
// The end of a share fetch. The response has the partitions that the request names, and those with
// records or an error.
#include <stdlib.h>

#include "broker/coordination/share_fetch/fetch.h"
#include "broker/metadata/group_config.h"

// ---- acquiring

// What the fetch may still take.
struct allowance {
    int32_t records;
    size_t room;
    bool may_exceed; // one batch may be larger than any limit, and the group must get past it
};

static struct allowance allowance_of(const struct kshare_fetch *f)
{
    bool is_short = f->copies_files && kbudget_responses_are_short(&f->rt->loop->budget);
    size_t room = is_short && f->room > KBUDGET_SMALL ? KBUDGET_SMALL : f->room;
    return (struct allowance){f->records_max, room, !is_short};
}

static void acquire(struct kshare_fetch *f, struct kshare_slot *x, struct allowance *left)
{
    struct kshare_partition *p = x->partition;
    const struct klisting *l = p->listing;
    struct kshare_supply supply = kshare_partition_supply(p);
    if (!supply.n) { // an earlier partition of this fetch has used up the memory for ranges
        return;
    }
    const struct kshare_batch *from = klisting_find(l, supply.first);
    must(from);
    struct kshare_acquisition q = {.member = f->session->member,
                                   .now = f->rt->env->now,
                                   .batches = from,
                                   .batches_n = l->batches_n - (int32_t)(from - l->batches),
                                   .max_records = left->records,
                                   .range_records = f->request->batch_size,
                                   .is_exact = f->request->share_acquire_mode == KSHARE_MODE_EXACT,
                                   .room = left->room,
                                   .may_exceed = left->may_exceed};
    uint64_t changes = p->core.changes;
    x->acquired = kshare_acquire(&p->core, &q, f->mem);
    if (x->acquired.records || p->core.changes != changes) {
        kshare_partition_set_due(p);
    }
    if (x->acquired.records) {
        left->records -= x->acquired.records;
        left->room -= x->acquired.n < left->room ? x->acquired.n : left->room;
        left->may_exceed = false;
        kshare_fetch_report(f, x);
        kshare_slot_end_wait(x);
        kshare_slot_set_ready(x, false); // this puts it last, so the others have the next turn
        kshare_slot_set_ready(x, true);
    }
}

// ---- the response

static int compare_slots(const void *left, const void *right)
{
    const struct kshare_slot *a = *(struct kshare_slot *const *)left;
    const struct kshare_slot *b = *(struct kshare_slot *const *)right;
    int order = memcmp(&a->id.topic, &b->id.topic, sizeof(a->id.topic));
    return order ? order : (a->id.index > b->id.index) - (a->id.index < b->id.index);
}

static struct share_fetch_response_partition partition_of(struct kshare_fetch *f,
                                                          struct kshare_slot *x)
{
    struct share_fetch_response_partition to = {
        .partition_index = x->id.index,
        .error_code = x->error,
        .acknowledge_error_code = x->verdict.error,
        .acknowledge_error_message = slice_str(x->verdict.why),
        .records = SLICE_LIT(""), // clients do not accept null
        .acquired_records = x->acquired.ranges,
        .acquired_records_n = x->acquired.ranges_n};
    if (x->acquired.records) {
        to.records = klisting_records(x->partition->listing, x->acquired.at, x->acquired.n,
                                      &f->files[f->files_n]);
        f->files_n += !to.records.p;
        kreplica_count(x->partition->replica, KTRAFFIC_BYTES_OUT, x->acquired.n);
    }
    return to;
}

static void put_topics(struct kshare_fetch *f, struct share_fetch_response *out)
{
    size_t n = 0;
    struct kshare_slot *x, **slots = arena_alloc(f->mem, (size_t)f->reported_n * sizeof(*slots));
    SLIST_FOREACH (x, &f->reported, report_link) {
        slots[n++] = x;
    }
    if (n > 1) {
        qsort(slots, n, sizeof(*slots), compare_slots);
    }
    struct share_fetch_response_partition *to = arena_alloc(f->mem, n * sizeof(*to));
    out->responses = arena_alloc(f->mem, n * sizeof(*out->responses));
    for (size_t i = 0; i < n; i++) {
        const struct kmsg_uuid *topic = &slots[i]->id.topic;
        to[i] = partition_of(f, slots[i]);
        if (!i || memcmp(topic, &slots[i - 1]->id.topic, sizeof(*topic)) != 0) {
            out->responses[out->responses_n++] =
                (struct share_fetch_response_topic){.topic_id = *topic, .partitions = &to[i]};
        }
        out->responses[out->responses_n - 1].partitions_n++;
    }
}

// Separates the operation from its session and its slots.
static void end(struct kshare_fetch *f)
{
    for (struct kshare_slot *x; (x = SLIST_FIRST(&f->reported));) {
        SLIST_REMOVE_HEAD(&f->reported, report_link);
        kshare_slot_set_unconfirmed(x, false);
        x->is_reported = false;
        x->error = KERR_NONE;
        x->named = NULL;
        x->verdict = (struct kshare_verdict){0};
        x->acquired = (struct kshare_acquired){0};
        kshare_slot_collect(x);
    }
    if (f->session) {
        f->session->fetch = NULL;
    }
    kshare_fetch_clear_due(f);
    kloop_cancel(f->rt->loop, &f->timer);
}

bool kshare_fetch_respond(struct kshare_fetch *f, struct kshare_slot *const *slots, int32_t n,
                          bool may_be_empty)
{
    const struct share_fetch_request *q = f->request;
    struct allowance left = allowance_of(f);
    for (int32_t i = 0; i < n && left.records > 0; i++) {
        acquire(f, slots[i], &left);
    }
    if (left.records == f->records_max && !may_be_empty) {
        return false;
    }
    int64_t lock_ms = n ? slots[0]->partition->config.lock_ms
                        : kgroup_config_of(f->rt->meta, q->group_id).lock_ms;
    struct share_fetch_response out = {.acquisition_lock_timeout_ms = (int32_t)lock_ms};
    f->files = arena_alloc(f->mem, ((size_t)n + 1) * sizeof(*f->files));
    put_topics(f, &out);
    end(f);
    if (q->share_session_epoch == KSHARE_EPOCH_CLOSES) {
        kshare_session_free(f->session);
    }
    f->done(f, &out);
    return true;
}

void kshare_fetch_abort(struct kshare_fetch *f, int16_t error)
{
    end(f);
    f->done(f, &(struct share_fetch_response){.error_code = error});
}
