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

struct write {
    struct kappend append; // first
    struct arena mem;
    struct buf batch;
    const struct kstate_user *user;
    uint64_t id;
};

static void on_written(struct kappend *a)
{
    struct write *w = (struct write *)a;
    w->user->on_written(a->owner, w->id, a->parts[0].error);
    buf_fini(&w->batch);
    arena_fini(&w->mem);
    mem_free(w);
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
        kloop_at(&b->loop, &s->round, b->env->now);
        return;
    }
    struct write *w = mem_zalloc(sizeof(*w));
    w->user = user;
    w->id = id;
    w->batch = *batch;
    *batch = (struct buf){0};
    int32_t ms = user->write_timeout_ms ? user->write_timeout_ms(b, id) : 0;
    kappend_init(b, &w->append, &w->mem, 1);
    kappend_add_batch(&w->append, p, buf_slice(&w->batch), false);
    w->append.timeout_ms = ms > b->set->commit_timeout_ms ? ms : b->set->commit_timeout_ms;
    w->append.done = on_written;
    w->append.owner = b;
    bool waits = kappend_begin(&w->append);
    must(waits);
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
    struct kcommit_wait wait;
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

static void begin_reading(struct kcommit_wait *w, int16_t error)
{
    struct kstate_load *l = (void *)((char *)w - offsetof(struct kstate_load, wait));
    struct kbroker *b = kpartition_of(&l->work)->b;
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
    l->wait.done = begin_reading;
    kpartition_await_commit(p, p->user->loads_committed ? p->core.log.end - 1 : -1, &l->wait);
}

void kstate_on_close(struct kbroker *b, struct kpartition *p)
{
    p->loading = NULL;
    p->user->on_unload(b, p->index);
}
