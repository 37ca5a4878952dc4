// SPDX-License-Identifier: Apache-2.0
//
// Gives the records of __remote_log_metadata to the lists. feed_read.c fetches them.
#include "broker/replication/remote/feed.h"

#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/metadata/leaders.h"
#include "broker/replication/remote/remote.h"
#include "broker/storage/batch/codec.h"

enum { LATE_MS = 15000 }; // after which lists that are not loaded are reported

// The timer causes a round, in case that kfeed_run() has already had its turn in this one.
void kfeed_set_due(struct kremote *r)
{
    if (!r->feed.is_due) {
        r->feed.is_due = true;
        kloop_after(r->loop, &r->feed.timer, 0);
    }
}

// ---- logs

void kfeed_key_of(const struct ktier_partition *of, uint8_t key[KFEED_KEY])
{
    memcpy(key, of->topic_id, KTIER_ID);
    be32_put(key + KTIER_ID, (uint32_t)of->index);
}

struct kfeed_log *kfeed_get(const struct kremote *r, const struct ktier_partition *of)
{
    uint8_t key[KFEED_KEY];
    kfeed_key_of(of, key);
    return (struct kfeed_log *)knames_get(&r->feed.logs, slice_of(key, sizeof(key)));
}

static struct kfeed_log *next_log(const struct kfeed *f, size_t *i)
{
    return (struct kfeed_log *)knames_next(&f->logs, i);
}

static struct kfeed_partition *partition_of(const struct kfeed *f, const struct ktier_partition *of)
{
    return f->partitions_n ? &f->partitions[ktier_record_partition(of, f->partitions_n)] : NULL;
}

static void notify(struct kfeed_log *l)
{
    kremote_wake_all(&l->waits);
    l->on_change(l);
}

static void set_loaded(struct kremote *r, struct kfeed_log *l, bool is_loaded)
{
    struct kfeed *f = &r->feed;
    if (is_loaded == l->is_loaded) {
        return;
    }
    if (!l->on_record) {
        f->loaded_until = is_loaded || !f->unloaded ? r->env->now : f->loaded_until;
        f->unloaded += is_loaded ? -1 : 1;
    }
    l->is_loaded = is_loaded;
    if (l->at && is_loaded) {
        LIST_REMOVE(l, waiting_link);
    } else if (l->at) {
        LIST_INSERT_HEAD(&l->at->waiting, l, waiting_link);
    }
}

void kfeed_catch_up(struct kremote *r, struct kfeed_log *l)
{
    if (l->at) {
        l->at->wanted_round = l->wanted_round = r->feed.rounds + 1;
        kfeed_set_due(r);
    }
}

bool kfeed_has_caught_up(const struct kfeed_log *l)
{
    return l->is_loaded && l->at->round >= l->wanted_round && l->at->next >= l->at->end;
}

void kfeed_refresh(struct kremote *r, struct kfeed_log *l)
{
    set_loaded(r, l, false);
    kfeed_catch_up(r, l);
}

// Takes a log out of its partition, and forgets its list.
static void detach(struct kremote *r, struct kfeed_log *l)
{
    set_loaded(r, l, true);
    if (l->at) {
        l->at->logs_n--;
        l->at = NULL;
    }
    ktier_list_fini(&l->list);
    if (l->on_record) {
        l->on_record(l, NULL, -1);
    }
}

static void attach(struct kremote *r, struct kfeed_log *l)
{
    l->next = INT64_MAX;
    l->at = partition_of(&r->feed, &l->of);
    if (l->at) {
        l->at->logs_n++;
        l->at->needs_rewind = true;
    }
    kfeed_refresh(r, l);
}

void kfeed_add(struct kremote *r, struct kfeed_log *l)
{
    kfeed_key_of(&l->of, l->key_bytes);
    l->key.name = slice_of(l->key_bytes, KFEED_KEY);
    l->is_loaded = true;
    LIST_INIT(&l->waits);
    ktier_list_init(&l->list);
    knames_put(&r->feed.logs, &l->key);
    attach(r, l);
}

void kfeed_remove(struct kremote *r, struct kfeed_log *l)
{
    ktroubles_on_removed(r, l);
    kremote_wake_all(&l->waits);
    detach(r, l);
    knames_del(&r->feed.logs, &l->key);
    kfeed_set_due(r);
}

// ---- records

static void apply_record(struct kremote *r, struct kfeed_partition *at, const struct krecord *from,
                         int64_t offset, struct arena *mem)
{
    struct ktier_record record;
    if (ktier_record_decode(from, mem, &record)) {
        if (from->value.p && offset >= at->top) {
            r->feed.unreadable++;
            log_some(&r->env->log, LOG_WARN, LOG_ONE, 0,
                     KTIER_TOPIC "-%d has an unknown or damaged record at offset %lld", at->index,
                     (long long)offset);
        }
        return;
    }
    struct kfeed_log *l = kfeed_get(r, &record.of);
    if (l && l->at == at && offset >= l->next) {
        l->next = offset + 1;
        if (l->on_record) {
            l->on_record(l, &record, offset);
        } else {
            ktier_list_apply(&l->list, &record);
        }
        notify(l);
    }
    if (record.type == KTIER_REMOVAL && !(l && l->on_record) && at->leader == r->meta->self.id) {
        kreaper_on_record(r, &record);
    }
}

// It stops at a damaged batch. To go on would make a list that lacks a segment.
void kfeed_apply(struct kremote *r, struct kfeed_partition *at, struct slice batches)
{
    struct arena mem = {0};
    struct buf plain = {0};
    struct kbatch b;
    struct slice records;
    while (!kbatch_next(&batches, &b) && kbatch_crc_is_valid(&b) &&
           !plog_records_of(&b, &plain, &records)) {
        struct kin in = kin_of(records);
        for (int32_t i = 0; i < b.count && !(b.attributes & KBATCH_CONTROL); i++) {
            struct krecord record;
            krecord_next(&in, &record);
            if (in.err) {
                break;
            }
            apply_record(r, at, &record, krecord_offset(&b, &record), &mem);
        }
        at->next = kbatch_last_offset(&b) + 1;
        at->epoch = b.leader_epoch;
        at->top = at->next > at->top ? at->next : at->top;
        arena_reset(&mem);
    }
    buf_fini(&plain);
    arena_fini(&mem);
}

void kfeed_on_progress(struct kremote *r, struct kfeed_partition *at)
{
    for (struct kfeed_log *l = LIST_FIRST(&at->waiting), *next; l && at->next >= at->end;
         l = next) {
        next = LIST_NEXT(l, waiting_link);
        if (l->next != INT64_MAX && at->round >= l->wanted_round) {
            set_loaded(r, l, true);
            notify(l);
        }
    }
    kfeed_set_due(r);
}

void kfeed_rewind(struct kfeed_partition *at)
{
    struct kfeed_log *l;
    LIST_FOREACH (l, &at->waiting, waiting_link) {
        l->next = l->next == INT64_MAX ? 0 : l->next;
    }
    at->needs_rewind = false;
    at->is_behind = true;
    at->next = at->start;
    at->epoch = -1;
}

void kfeed_reload(struct kremote *r, struct kfeed_partition *at)
{
    log_error(&r->env->log,
              KTIER_TOPIC "-%d has lost records; `reeve kafka tier verify` shows whether segments "
                          "are missing now",
              at->index);
    size_t i = 0;
    for (struct kfeed_log *l; (l = next_log(&r->feed, &i));) {
        if (l->at == at) {
            detach(r, l);
            attach(r, l);
        }
    }
    at->top = 0;
    kfeed_rewind(at);
    kfeed_writes_fail(r);
}

// ---- the topic

static void replace_topic(struct kremote *r, const struct ktopic *t)
{
    struct kfeed *f = &r->feed;
    size_t i = 0;
    kfeed_readers_fini(r);
    kfeed_writes_fail(r);
    for (struct kfeed_log *l; (l = next_log(f, &i));) {
        detach(r, l);
    }
    mem_free(f->partitions);
    f->partitions_n = t ? t->image->partitions_n : 0;
    f->partitions = t ? mem_alloc((size_t)f->partitions_n * sizeof(*f->partitions)) : NULL;
    for (int32_t k = 0; k < f->partitions_n; k++) {
        f->partitions[k] =
            (struct kfeed_partition){.index = k, .leader = -1, .epoch = -1, .is_behind = true};
        memcpy(f->topic_id, t->image->id, KTIER_ID);
    }
    i = 0;
    for (struct kfeed_log *l; (l = next_log(f, &i));) {
        attach(r, l);
    }
}

void kfeed_on_metadata(struct kremote *r)
{
    struct kfeed *f = &r->feed;
    const struct ktopic *t = ktopics_get(&r->meta->topics, SLICE_LIT(KTIER_TOPIC));
    t = t && r->client && !t->image->deleting && t->image->partitions_n ? t : NULL;
    if (f->partitions_n != (t ? t->image->partitions_n : 0) ||
        (t && memcmp(f->topic_id, t->image->id, KTIER_ID) != 0)) {
        replace_topic(r, t);
    }
    for (int32_t i = 0; t && i < f->partitions_n; i++) {
        int32_t leader = kleaders_latest(t, i)->leader;
        if (leader != f->partitions[i].leader) {
            f->partitions[i].leader = leader;
            f->partitions[i].is_behind = true;
            f->partitions[i].needs_rewind |= leader == r->meta->self.id; // for the removals
            kfeed_set_due(r);
        }
    }
}

bool kfeed_leads(const struct kremote *r, const struct ktier_partition *of, bool has_read)
{
    const struct kfeed_partition *at = partition_of(&r->feed, of);
    return at && at->leader == r->meta->self.id &&
           !(has_read && (at->is_behind || at->needs_rewind));
}

// ---- life

static void on_timer(void *owner)
{
    ((struct kfeed *)owner)->is_due = true;
}

void kfeed_init(struct kremote *r)
{
    r->feed = (struct kfeed){0};
    knames_init(&r->feed.logs, r->env->seed);
    ktimer_init(&r->feed.timer, on_timer, &r->feed);
}

void kfeed_run(struct kremote *r)
{
    if (r->feed.is_due) {
        r->feed.is_due = false;
        kloop_cancel(r->loop, &r->feed.timer);
        kfeed_writes_run(r);
        kfeed_readers_run(r);
    }
}

void kfeed_stop(struct kremote *r)
{
    size_t i = 0;
    for (struct kfeed_log *l; (l = next_log(&r->feed, &i));) {
        kremote_wake_all(&l->waits);
    }
    kfeed_readers_fini(r);
    kfeed_writes_fail(r);
}

void kfeed_fini(struct kremote *r)
{
    must(!r->feed.logs.n);
    kfeed_readers_fini(r);
    kloop_cancel(r->loop, &r->feed.timer);
    knames_fini(&r->feed.logs);
    mem_free(r->feed.partitions);
}

void kfeed_find(const struct kremote *r, struct kfindings *to)
{
    const struct kfeed *f = &r->feed;
    if (f->unloaded && mono_diff_ms(r->env->now, f->loaded_until) > LATE_MS) {
        kfindings_add(to, "remote_segments_unknown", KFINDING_DEGRADED,
                      "%d tiered replicas on broker %d neither upload nor delete until " KTIER_TOPIC
                      " can be read: %s",
                      f->unloaded, to->self,
                      !f->partitions_n ? "it does not exist, and needs as many brokers as its "
                                         "replication factor"
                      : f->why[0]      ? f->why
                                       : "a partition of it has no leader");
    }
}
