// SPDX-License-Identifier: Apache-2.0
//
// What the share coordinator checks and does for each verb. Kafka: ShareCoordinatorShard.
//
// It is stricter than Kafka's in these ways, which keep records from being skipped, or from being
// delivered after their acceptance:
// - A READ or DELETE always waits for a record. A coordinator that has been replaced without
//   knowing it cannot commit one, so it never confirms what is outdated. So does a refusal
//   for lack of an initialization, which its successor may have.
// - An INITIALIZE with the present state epoch is a repetition, and does not reset the state.
// - A WRITE needs exactly the present state epoch. A higher one is from a deleted group.
// - A DELETE spares a state with a higher epoch, which belongs to a later group.
// - The READ of a new leader cuts the state where the log of the last one has been cut.
#include "broker/coordination/share_state/coord.h"
#include "broker/coordination/share_state/wire.h"
#include "broker/limits.h"

struct job {
    const struct kcoord_request *request;
    const struct kshare_state_request *q;
    struct slice name;
    struct kshare_entry *entry; // NULL: there is none
    bool may_be_outdated;       // the refusal is wrong if another coordinator has taken over
};

static struct kshare_state_result failure(int16_t error, const char *message)
{
    return (struct kshare_state_result){.error = error, .message = slice_str(message)};
}

// Returns the first reason to refuse the request, in Kafka's order.
static struct kshare_state_result check(struct job *j)
{
    const struct kshare_state *s = &j->q->state;
    const struct kshare_entry *e = j->entry && j->entry->exists ? j->entry : NULL;
    bool writes = j->q->verb == KSHARE_STATE_WRITE, resets = j->q->verb == KSHARE_STATE_INITIALIZE;
    bool of_leader = writes || j->q->verb == KSHARE_STATE_READ;
    bool deletes_older = j->q->verb == KSHARE_STATE_DELETE && s->state_epoch > 0;
    if (j->q->key.partition < 0) {
        return failure(KERR_INVALID_REQUEST, "the partition is negative");
    }
    if ((of_leader && s->leader_epoch < 0) || ((writes || resets) && s->state_epoch < 0)) {
        return failure(KERR_INVALID_REQUEST, "an epoch is negative");
    }
    if (of_leader && !e) {
        j->may_be_outdated = true;
        return failure(KERR_INVALID_REQUEST, "the share partition is not initialized");
    }
    if (of_leader && s->leader_epoch < e->fence) {
        return failure(KERR_FENCED_LEADER_EPOCH, "a later leader has the share partition");
    }
    if ((writes && s->state_epoch != e->state_epoch) ||
        ((resets || deletes_older) && e && s->state_epoch < e->state_epoch)) {
        j->may_be_outdated = s->state_epoch > e->state_epoch;
        return failure(KERR_FENCED_STATE_EPOCH, "the share partition has another state epoch");
    }
    if (j->request->refused) {
        return failure(*j->request->refused, "the topic or partition does not exist");
    }
    return (struct kshare_state_result){0};
}

static struct kshare_state_result lack_of_memory(struct kshare_coord *c)
{
    static const char text[] =
        "the states of share partitions have reached the " KLIMIT_NAME(SHARE_STATE_BYTES);
    kframe_log(&c->frame, LOG_WARN, "%s", text);
    return failure(KERR_COORDINATOR_NOT_AVAILABLE, text);
}

static struct kshare_state_result await(struct kshare_coord *c, const struct job *j,
                                        struct kshare_state_result result)
{
    kshare_entry_await(c, j->entry, j->request, result);
    kshare_coord_change(c, j->entry);
    c->stats.changes++;
    return (struct kshare_state_result){0};
}

// New entries get only half of the memory, so that the present ones can go on.
static struct kshare_state_result initialize(struct kshare_coord *c, struct job *j)
{
    if (!j->entry && c->stats.bytes > c->set.bytes_max / 2) {
        return lack_of_memory(c);
    }
    struct kshare_entry *e = j->entry =
        j->entry ? j->entry : kshare_entry_add(c, j->name, &j->q->key);
    const struct kshare_state *s = &j->q->state;
    if (!e->exists || e->state_epoch != s->state_epoch) {
        kshare_entry_reset(
            c, e,
            &(struct kshare_state){.state_epoch = s->state_epoch,
                                   .leader_epoch = -1,
                                   .start_offset = s->start_offset,
                                   .complete_count = s->start_offset == -1 ? -1 : 0});
        e->needs_snapshot = true;
        e->created_ms = c->frame.wall.ms;
    }
    return await(c, j, (struct kshare_state_result){0});
}

// Returns the offset from which the reader's log has none of the records that the state is about:
// the beginning of the next epoch. Without a loss, no offset of the state is beyond it.
static int64_t end_of_known(const struct kshare_entry *e, const struct kshare_state *q)
{
    // The request of the same leader may be late, and so its end of the log may be outdated.
    for (int32_t i = 0; q->leader_epoch > e->leader_epoch && i < q->log_epochs_n; i++) {
        const struct share_log_epoch *next = &q->log_epochs[i];
        if (e->leader_epoch < 0 ? next->epoch == INT32_MAX : next->epoch > e->leader_epoch) {
            return next->start_offset > 0 ? next->start_offset : 0;
        }
    }
    return INT64_MAX;
}

// Forgets all offsets from `end` on. The same record has the new leader epoch, so a failover cannot
// separate the two.
static void cut(struct kshare_coord *c, struct kshare_entry *e, int64_t end)
{
    int64_t last = e->batches.n ? e->batches.v[e->batches.n - 1].last_offset : -1;
    if (end == INT64_MAX || (e->start_offset <= end && last < end)) {
        return;
    }
    kframe_log(&c->frame, LOG_WARN,
               "share partition %.*s has start offset %lld, but its log lacks the records from "
               "%lld on: new records at those offsets will be delivered",
               SLICE_ARG(e->name.name), (long long)e->start_offset, (long long)end);
    struct kshare_batches kept = kshare_batches_below(&c->frame.mem, e->batches, end);
    kshare_entry_keep(c, &e->batches, kept);
    kshare_entry_keep(c, &e->changes, (struct kshare_batches){0});
    e->start_offset = e->start_offset < end ? e->start_offset : end;
    e->complete_count = kshare_batches_complete(kept);
    e->needs_snapshot = true;
}

static struct kshare_state_result read_state(struct kshare_coord *c, struct job *j)
{
    struct kshare_entry *e = j->entry;
    if (c->stats.bytes > c->set.bytes_max && !STAILQ_EMPTY(&e->waiters)) {
        return lack_of_memory(c); // each waiting READ has a copy
    }
    cut(c, e, end_of_known(e, &j->q->state));
    e->fence = e->leader_epoch = j->q->state.leader_epoch;
    return await(c, j, (struct kshare_state_result){.state = kshare_entry_state(e)});
}

static struct kshare_state_result write_state(struct kshare_coord *c, struct job *j)
{
    static const char too_many[] =
        "the state of the share partition exceeds the " KLIMIT_NAME(SHARE_STATE_BATCHES);
    struct kshare_entry *e = j->entry;
    const struct kshare_state *s = &j->q->state;
    struct arena *mem = &c->frame.mem;
    if (s->batches_n > KLIMIT_SHARE_STATE_BATCHES) {
        return failure(KERR_MESSAGE_TOO_LARGE, too_many);
    }
    int64_t start = s->start_offset > e->start_offset ? s->start_offset : e->start_offset;
    struct kshare_batches given = kshare_batches_of(mem, s->batches, s->batches_n);
    struct kshare_batches all = kshare_batches_merge(mem, e->batches, given, start);
    if (all.n > e->batches.n && all.n > KLIMIT_SHARE_STATE_BATCHES) {
        return failure(KERR_MESSAGE_TOO_LARGE, too_many);
    }
    if (all.n > e->batches.n && c->stats.bytes > c->set.bytes_max) {
        return lack_of_memory(c);
    }
    struct kshare_batches changes = kshare_batches_merge(mem, e->changes, given, start);
    e->needs_snapshot |= changes.n > all.n; // which bounds the changes
    kshare_entry_keep(c, &e->batches, all);
    kshare_entry_keep(c, &e->changes, e->needs_snapshot ? (struct kshare_batches){0} : changes);
    if (s->start_offset > e->start_offset ||
        (s->start_offset == e->start_offset && s->complete_count > e->complete_count)) {
        e->complete_count = s->complete_count;
    }
    e->start_offset = start;
    e->fence = e->leader_epoch = s->leader_epoch; // a leader keeps its state in its next epoch
    return await(c, j, (struct kshare_state_result){0});
}

static struct kshare_state_result delete_state(struct kshare_coord *c, struct job *j)
{
    j->entry = j->entry ? j->entry : kshare_entry_add(c, j->name, &j->q->key);
    kshare_entry_reset(c, j->entry, NULL);
    return await(c, j, (struct kshare_state_result){0});
}

// The record only repeats the present state, or its absence.
static struct kshare_state_result refuse_later(struct kshare_coord *c, struct job *j,
                                               struct kshare_state_result refusal)
{
    if (!j->entry) {
        j->entry = kshare_entry_add(c, j->name, &j->q->key);
        kshare_entry_reset(c, j->entry, NULL);
    }
    return await(c, j, refusal);
}

static struct kshare_state_result summarize(struct kshare_coord *c, struct job *j)
{
    (void)c;
    struct kshare_state_result result = {.state = {.start_offset = -1, .complete_count = -1}};
    if (j->entry) {
        result.state = kshare_entry_state(j->entry);
        result.state.leader_epoch =
            j->entry->leader_epoch < 0 ? 0 : j->entry->leader_epoch; // as Kafka
        result.state.batches = NULL;
        result.state.batches_n = 0;
    }
    return result;
}

void kshare_coord_on_request(struct kshare_coord *c, const struct kcoord_request *r)
{
    static struct kshare_state_result (*const verbs[KSHARE_STATE_VERBS])(
        struct kshare_coord *, struct job *) = {[KSHARE_STATE_INITIALIZE] = initialize,
                                                [KSHARE_STATE_READ] = read_state,
                                                [KSHARE_STATE_WRITE] = write_state,
                                                [KSHARE_STATE_DELETE] = delete_state,
                                                [KSHARE_STATE_SUMMARY] = summarize};
    struct job j = {.request = r, .q = r->msg};
    j.name = kshare_state_key_fmt(&c->frame.mem, &j.q->key);
    j.entry = kshare_entry_find(c, j.name);
    struct kshare_state_result result = {.error = kframe_status(&c->frame, j.name)};
    result = result.error ? result : check(&j);
    if (j.may_be_outdated) {
        result = refuse_later(c, &j, result);
    } else if (!result.error) {
        result = verbs[j.q->verb](c, &j);
    }
    if (result.error || j.q->verb == KSHARE_STATE_SUMMARY) {
        void *copy = arena_alloc(&c->frame.mem, sizeof(result));
        kframe_respond(&c->frame, r, memcpy(copy, &result, sizeof(result)));
    }
}
