// SPDX-License-Identifier: Apache-2.0
#include "broker/server/state_topic.h"

#include "base/mem.h"
#include "broker/log/plain.h"
#include "broker/server/partitions.h"
#include "broker/server/server.h"

enum {
    LOAD_BYTES = 1024 * 1024, // read at a time, while a partition is loaded
};

const struct kstate_user *kstate_user_of(struct slice topic)
{
    return slice_eq_str(topic, kgroups_state.topic) ? &kgroups_state
           : slice_eq_str(topic, ktxns_state.topic) ? &ktxns_state
                                                    : NULL;
}

// ---- the hash

enum { HASH_AUTO, HASH_KAFKA, HASH_FORMER }; // coordinator.hash

// A topic keeps the hash of the program that has created it. So no record has to move, and the
// brokers of a cluster agree while they are upgraded one by one.
bool kstate_has_former_hash(const struct kbroker *b, const struct ktopic *t)
{
    return b->set->coordinator_hash == HASH_AUTO ? t->is->created_at_once
                                                 : b->set->coordinator_hash == HASH_FORMER;
}

void kstate_on_other_hash(struct kbroker *b, const struct kstate_user *user)
{
    if (b->set->coordinator_hash == HASH_AUTO && !b->loop.has_failed) {
        log_error(&b->env->log,
                  "%s was used by Apache Kafka and by an earlier reeve-broker, which store some "
                  "records in different partitions. Set coordinator.hash=former at all brokers if "
                  "that reeve-broker ran last, and else coordinator.hash=kafka; see "
                  "docs/broker/upgrade.md",
                  user->topic);
        b->loop.has_failed = true;
    }
}

// ---- writes

struct wait {
    struct kpart_producer is; // first
    void (*done)(struct kbroker *b, void *owner, int16_t error);
    void *owner;
};

// Until the in-sync replicas have the record at this offset.
static void wait_for(struct kbroker *b, struct kpartition *p, int64_t offset, struct wait *w)
{
    w->is = (struct kpart_producer){.kind = KWAIT_STATE, .last_offset = offset};
    kpartition_step(b, p, (struct kpart_event){.type = KPART_PRODUCED, .producer = &w->is});
}

struct write {
    struct ktask task;
    struct kwork work;
    struct buf batch;
    const struct kstate_user *user;
    uint64_t id;
    struct wait waits;
    struct ktimer timer;
};

static void end_write(struct kbroker *b, void *write, int16_t error)
{
    struct write *w = write;
    const struct kstate_user *user = w->user;
    uint64_t id = w->id;
    kloop_cancel(&b->loop, &w->timer);
    buf_fini(&w->batch);
    mem_free(w);
    user->on_written(b, id, error);
}

void kstate_on_acknowledged(struct kbroker *b, struct kpart_producer *p, int16_t error)
{
    struct wait *w = (struct wait *)p;
    w->done(b, w->owner, error);
}

// What a client was told of must not be lost with this broker, so its answer waits until the
// in-sync replicas have it.
static void on_written(struct ktask *t)
{
    struct kbroker *b = kpartition_of(t->work)->b;
    struct write *w = (struct write *)t;
    struct kpartition *p = kpartition_of(&w->work);
    kpartition_saw(&w->work, w->work.error ? 0 : w->batch.n);
    if (w->work.error) {
        end_write(b, w, w->work.error);
        return;
    }
    w->timer.kind = KTIMER_STATE;
    w->timer.owner = w;
    int32_t ms = w->user->write_timeout_ms ? w->user->write_timeout_ms(b, w->id) : 0;
    kloop_after(&b->loop, &w->timer,
                ms > b->set->commit_timeout_ms ? ms : b->set->commit_timeout_ms);
    w->waits = (struct wait){.done = end_write, .owner = w};
    wait_for(b, p, w->work.append.out.last_offset, &w->waits);
}

void kstate_on_timer(struct kbroker *b, void *write)
{
    struct write *w = write; // it may still be committed; the client tries again
    if (!w) {
        return; // kstates.round
    }
    kpart_forget_producer(&kpartition_of(&w->work)->core, &w->waits.is);
    end_write(b, w, KERR_REQUEST_TIMED_OUT);
}

void kstate_write(struct kbroker *b, const struct kstate_user *user, int32_t partition, uint64_t id,
                  struct buf *batch)
{
    struct kstates *s = &b->states;
    int16_t error;
    struct kpartition *p = kpartition_find(b, slice_str(user->topic), partition, -1, &error);
    if (!p || !kpart_has_enough(&p->core)) {
        error = p ? KERR_NOT_ENOUGH_REPLICAS : KERR_NOT_LEADER_OR_FOLLOWER;
        mem_grow((void **)&s->failed, &s->failed_cap, s->failed_n + 1, sizeof(*s->failed));
        s->failed[s->failed_n++] = (struct kstate_failure){user, id, error};
        s->round.kind = KTIMER_STATE;
        kloop_at(&b->loop, &s->round, b->env->now);
        return;
    }
    struct write *w = mem_zalloc(sizeof(*w));
    w->user = user;
    w->id = id;
    w->batch = *batch;
    *batch = (struct buf){0};
    w->work = (struct kwork){
        .log = &p->log, .epoch = p->core.epoch, .append = {.batch = w->batch.p, .n = w->batch.n}};
    w->task = (struct ktask){.op = KTASK_APPEND, .work = &w->work, .work_n = 1, .done = on_written};
    kstore_put(&b->store, &w->task);
}

void kstates_run(struct kbroker *b)
{
    struct kstates *s = &b->states;
    for (size_t i = 0; i < s->failed_n; i++) { // more may fail meanwhile
        struct kstate_failure f = s->failed[i];
        f.user->on_written(b, f.id, f.error);
    }
    s->failed_n = 0;
}

void kstates_fini(struct kbroker *b)
{
    mem_free(b->states.failed);
}

// ---- loading

struct kstate_load {
    struct ktask task;
    struct kwork work;
    int32_t partition;
    bool is_retry; // of the read that is under way
    struct wait waits;
};

static void read_next(struct kbroker *b, struct kstate_load *l, int64_t offset);

static void on_loaded(struct kbroker *b, struct kstate_load *l, int16_t error)
{
    struct kpartition *p = kpartition_of(&l->work);
    int32_t index = l->partition;
    p->loading = NULL;
    mem_free(l);
    p->user->on_loaded(b, index, error);
}

static void on_read(struct ktask *t)
{
    struct kbroker *b = kpartition_of(t->work)->b;
    struct kstate_load *l = (struct kstate_load *)t;
    struct buf data = t->data;
    t->data = (struct buf){0};
    // The first read that meets a damaged batch fails, and the next one passes it.
    l->is_retry = !l->is_retry && l->work.error == KERR_KAFKA_STORAGE_ERROR;
    if (l->is_retry && kpartition_of(&l->work)->loading == l) {
        l->work.error = KERR_NONE;
        kpartition_saw(&l->work, 0); // so that a whole replica takes over
    }
    if (kpartition_of(&l->work)->loading != l) { // it was closed meanwhile
        mem_free(l);
    } else if (l->is_retry) {
        read_next(b, l, l->work.read.offset);
    } else if (l->work.error) {
        on_loaded(b, l, l->work.error);
    } else if (data.n == 0 && l->work.read.limit < kpartition_of(&l->work)->core.log.end) {
        read_next(b, l, l->work.read.offset); // a marker was written meanwhile
    } else if (data.n == 0) {
        on_loaded(b, l, KERR_NONE);
    } else {
        struct buf plain = {0};
        int64_t next = plog_to_plain(buf_slice(&data), LOAD_BYTES, &plain);
        kpartition_of(&l->work)->user->on_records(b, l->partition, buf_slice(&plain));
        buf_fini(&plain);
        if (next > l->work.read.offset) {
            read_next(b, l, next);
        } else {
            on_loaded(b, l, KERR_CORRUPT_MESSAGE);
        }
    }
    buf_fini(&data);
}

static void read_next(struct kbroker *b, struct kstate_load *l, int64_t offset)
{
    struct kpartition *p = kpartition_of(&l->work);
    l->work = (struct kwork){
        .log = &p->log, .read = {.offset = offset, .limit = p->core.log.end, .max = LOAD_BYTES}};
    l->task = (struct ktask){.op = KTASK_READ,
                             .work = &l->work,
                             .work_n = 1,
                             .done = on_read,
                             .on_cold = kpartitions_saw,
                             .room = LOAD_BYTES};
    kstore_put(&b->store, &l->task);
}

static void begin_reading(struct kbroker *b, void *load, int16_t error)
{
    struct kstate_load *l = load;
    if (error == KERR_NOT_LEADER_OR_FOLLOWER) {
        kpartition_of(&l->work)->loading = NULL;
        mem_free(l);
    } else {
        read_next(b, l, kpartition_of(&l->work)->log.state.start);
    }
}

void kstate_on_open(struct kbroker *b, struct kpartition *p)
{
    struct kstate_load *l = mem_zalloc(sizeof(*l));
    l->partition = p->index;
    l->work.log = &p->log;
    p->loading = l;
    p->user->on_load(b, p);
    l->waits = (struct wait){.done = begin_reading, .owner = l};
    wait_for(b, p, p->user->loads_committed ? p->core.log.end - 1 : -1, &l->waits);
}

void kstate_on_close(struct kbroker *b, struct kpartition *p)
{
    p->loading = NULL;
    p->user->on_unload(b, p->index);
}
