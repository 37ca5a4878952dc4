// SPDX-License-Identifier: Apache-2.0
//
// What the share coordinator checks and does for each verb. Kafka: ShareCoordinatorShard.
//
// It is stricter than Kafka's in three ways, each of which keeps accepted records from being
// delivered again:
// - A READ or DELETE always waits for a record. A coordinator that has been replaced without
//   knowing it cannot commit one, so it never confirms what is outdated.
// - An INITIALIZE with the present state epoch is a repetition, and does not reset the state.
// - A WRITE needs exactly the present state epoch. A higher one is from a deleted group.
#include "broker/limits.h"
#include "broker/share_state/coord.h"
#include "broker/share_state/wire.h"

struct job {
    const struct kcoord_request *request;
    const struct kshare_state_request *q;
    struct slice name;
    struct kshare_entry *entry; // NULL: there is none
};

static struct kshare_state_result failure(int16_t error, const char *message)
{
    return (struct kshare_state_result){.error = error, .message = slice_str(message)};
}

// Returns the first reason to refuse the request, in Kafka's order.
static struct kshare_state_result check(const struct job *j)
{
    const struct kshare_state *s = &j->q->state;
    const struct kshare_entry *e = j->entry && j->entry->exists ? j->entry : NULL;
    bool writes = j->q->verb == KSHARE_STATE_WRITE, resets = j->q->verb == KSHARE_STATE_INITIALIZE;
    bool of_leader = writes || j->q->verb == KSHARE_STATE_READ;
    if (j->q->key.partition < 0) {
        return failure(KERR_INVALID_REQUEST, "the partition is negative");
    }
    if ((of_leader && s->leader_epoch < 0) || ((writes || resets) && s->state_epoch < 0)) {
        return failure(KERR_INVALID_REQUEST, "an epoch is negative");
    }
    if (of_leader && !e) {
        return failure(KERR_INVALID_REQUEST, "the share partition is not initialized");
    }
    if (of_leader && s->leader_epoch < e->fence) {
        return failure(KERR_FENCED_LEADER_EPOCH, "a later leader has the share partition");
    }
    if ((writes && s->state_epoch != e->state_epoch) ||
        (resets && e && s->state_epoch < e->state_epoch)) {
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
                                        const struct kshare_state *result)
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
                                   .start_offset = s->start_offset,
                                   .complete_count = s->start_offset == -1 ? -1 : 0});
        e->needs_snapshot = true;
        e->created_ms = c->frame.wall.ms;
    }
    return await(c, j, NULL);
}

static struct kshare_state_result read_state(struct kshare_coord *c, struct job *j)
{
    struct kshare_entry *e = j->entry;
    if (c->stats.bytes > c->set.bytes_max && !STAILQ_EMPTY(&e->waiters)) {
        return lack_of_memory(c); // each waiting READ has a copy
    }
    e->fence = e->leader_epoch = j->q->state.leader_epoch;
    struct kshare_state state = kshare_entry_state(e);
    return await(c, j, &state);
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
    return await(c, j, NULL);
}

static struct kshare_state_result delete_state(struct kshare_coord *c, struct job *j)
{
    j->entry = j->entry ? j->entry : kshare_entry_add(c, j->name, &j->q->key);
    kshare_entry_reset(c, j->entry, NULL);
    return await(c, j, NULL);
}

static struct kshare_state_result summarize(struct kshare_coord *c, struct job *j)
{
    (void)c;
    struct kshare_state_result result = {.state = {.start_offset = -1, .complete_count = -1}};
    if (j->entry) {
        result.state = kshare_entry_state(j->entry);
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
    result = result.error ? result : verbs[j.q->verb](c, &j);
    if (result.error || j.q->verb == KSHARE_STATE_SUMMARY) {
        void *copy = arena_alloc(&c->frame.mem, sizeof(result));
        kframe_respond(&c->frame, r, memcpy(copy, &result, sizeof(result)));
    }
}
