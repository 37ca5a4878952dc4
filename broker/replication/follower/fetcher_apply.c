// SPDX-License-Identifier: Apache-2.0
//
// Applies a leader's responses to the logs of a follower: appends records, truncates what the
// leader lacks, and deletes what the leader has deleted. A partition is BUSY during each change. If
// its role ends meanwhile, the next role begins after the change.
#include "base/mem.h"
#include "broker/metadata/leaders.h"
#include "broker/metadata/rules.h"
#include "broker/replication/follower/claim.h"
#include "broker/replication/follower/fetcher.h"
#include "broker/replication/replica/manager.h"
#include "broker/storage/compact/compact.h"
#include "broker/storage/log/salvage.h"
#include "broker/wire/batch.h"

enum { SCRUB_MS = 50 }; // a follower waits so long for the scrubber, again and again

// A task that changes the log of one replica.
struct change {
    struct kstore_task task;
    struct kwork work;
    struct kpart_epoch_end diverging; // FIND_EPOCH: of the leader's log
    bool is_futile;                   // the same repair was made before
    bool is_ahead;                    // of a repair: the leader lacks committed records
};

static void on_changed(struct kstore_task *t);

static struct change *new_change(struct kreplica *p, enum kstore_task_op op)
{
    struct change *c = mem_zalloc(sizeof(*c));
    kfetcher_set_state(p, KFOLLOW_BUSY);
    c->work.log = &p->log;
    c->task = (struct kstore_task){.op = op, .work = &c->work, .work_n = 1, .done = on_changed};
    return c;
}

static void put_change(struct change *c)
{
    kstore_put(kreplica_of(&c->work)->rm->store, &c->task);
}

static void delete_below(struct kreplica *p, int64_t offset, int64_t leader_start)
{
    struct change *c =
        new_change(p, offset > p->core.log.end ? KSTORE_TRUNCATE : KSTORE_DELETE_RECORDS);
    c->work.removal = kreplica_removal(p, KREMOVAL_LEADER_START, offset);
    c->work.removal.bound = leader_start;
    put_change(c);
}

// The follower deletes what the leader has deleted, once that is below the high watermark.
static void follow_start(struct kreplica *p)
{
    int64_t start = p->follow.leader_start;
    if (p->condition.is_paused && start > p->core.high_watermark) {
        start = p->core.high_watermark;
    }
    if (start > p->core.log.start && start <= p->core.high_watermark) {
        delete_below(p, start, p->follow.leader_start);
    }
}

static void drop_open_txns(struct kstore *s, struct kstore_task *t)
{
    (void)s;
    enum err e = plog_compact_open_txns(t->work->log->plog, t->now);
    t->work->error = e == ERR_BUSY ? KERR_OPERATION_NOT_ATTEMPTED
                     : e           ? KERR_KAFKA_STORAGE_ERROR
                                   : KERR_NONE;
}

static void on_txns_dropped(struct kstore_task *t)
{
    struct kreplica *p = kreplica_of(t->work);
    p->follow.may_forget = p->follow.state == KFOLLOW_BUSY && !t->work->error;
    on_changed(t);
}

// The next batch forgets a transaction that is open here, but whose records the leader has not
// deleted. So its compaction has removed the marker, which it does only after all of those records.
// The follower removes them, too. It keeps all others, because it may be in the ISR. It cannot tell
// this from a marker that damage has taken, so the records are set aside.
static void catch_up_with_compaction(struct kreplica *p)
{
    log_some(&p->rm->env->log, LOG_WARN, LOG_MANY, 0,
             "%.*s-%d has missed the end of a transaction, which compaction or damage has removed "
             "at broker %d, and sets its records aside",
             SLICE_ARG(p->topic->image->name), p->index, p->core.leader);
    struct change *c = new_change(p, KSTORE_RUN);
    c->task.run = drop_open_txns;
    c->task.done = on_txns_dropped;
    c->task.excludes_syncs = true;
    put_change(c);
}

static void end_change(const struct kwork *w, size_t appended)
{
    struct kreplica *p = kreplica_of(w);
    kreplica_on_work(w, w->error ? 0 : appended);
    if (p->follow.state != KFOLLOW_BUSY) {
        return;
    }
    if (w->error == KERR_CONCURRENT_TRANSACTIONS) {
        catch_up_with_compaction(p);
        return;
    }
    if (w->error == KERR_POLICY_VIOLATION) { // there is no space for a copy
        kfetcher_delay(p, KFETCHER_PAUSE_MS);
        return;
    }
    p->suspicion.trusted_below = 0;
    if (w->error == KERR_CORRUPT_MESSAGE) {
        ksuspect_leader(p, p->core.log.end, true);
    }
    if (w->error) {
        log_some(&p->rm->env->log, LOG_WARN, LOG_ONE, 0,
                 "%.*s-%d cannot take what its leader has sent: %s",
                 SLICE_ARG(p->topic->image->name), p->index,
                 w->error == KERR_OPERATION_NOT_ATTEMPTED ? "a compaction is running or has failed"
                                                          : kerr_name(w->error));
        kfetcher_retry(p);
        return;
    }
    kfetcher_resume(p);
    follow_start(p);
}

static void on_changed(struct kstore_task *t)
{
    struct change *c = (struct change *)t;
    struct kreplica *p = kreplica_of(&c->work);
    if (t->op == KSTORE_FIND_EPOCH && p->follow.state == KFOLLOW_BUSY && !c->work.error) {
        struct plog_epoch_end ours = c->work.epoch_end.out;
        kreplica_step(p, (struct kpart_event){.type = KPART_RECEIVED,
                                              .received = {.epoch = p->core.epoch,
                                                           .diverging = c->diverging,
                                                           .ours = {ours.epoch, ours.end_offset}}});
    } else {
        end_change(&c->work, 0);
    }
    mem_free(c);
}

static int32_t epoch_of_last_record(const struct kreplica *p)
{
    return plog_epochs_at(&p->epochs, p->core.log.end - 1);
}

// Our controller marks the epoch of a leader for which it cannot vouch. Kafka's mark nothing, so
// with unclean elections any leader may lack records. In KRaft mode they also let the last leader
// return with less than it had. The partition is then without a leader for one epoch, which an
// ordinary change of the leader lacks.
static int32_t lossy_epoch(const struct kreplica *p)
{
    const struct kcontroller_rules *rules = krules_of(p->rm->meta);
    if ((!rules->marks_lossy_epochs && p->topic->conf.unclean_election) ||
        (rules->elects_last_leader && p->core.epoch - 1 > p->log.state.leader_epoch)) {
        return p->core.epoch;
    }
    return kleaders_latest(p->topic, p->index)->lossy_epoch;
}

void kfetchers_truncate(struct kreplica *p, int64_t offset)
{
    struct change *c = new_change(p, KSTORE_TRUNCATE);
    c->work.removal = kreplica_removal(p, KREMOVAL_DIVERGED, offset);
    c->work.removal.lossy = lossy_epoch(p);
    c->work.removal.is_full = p->condition.is_paused;
    put_change(c);
}

// ---- repairs

static void cut_damage(struct kstore *s, struct kstore_task *t)
{
    (void)s;
    struct change *c = (struct change *)t;
    enum err e = plog_salvage_damaged(c->work.log->plog, c->work.truncate);
    c->is_futile = e == ERR_EXISTS;
    c->work.error = e && !c->is_futile ? KERR_KAFKA_STORAGE_ERROR : KERR_NONE;
}

static void on_damage_cut(struct kstore_task *t)
{
    struct change *c = (struct change *)t;
    if (!c->work.error) {
        kcondition_on_salvaged(kreplica_of(&c->work), c->work.truncate,
                               !c->is_futile && !c->is_ahead);
    }
    on_changed(t);
}

static void repair(struct kreplica *p, int64_t leader_end)
{
    int64_t at = p->condition.damaged_at;
    if (kreplica_is_damaged(p) && p->suspicion.verdict == KSUSPICION_WAITS) {
        ksuspect(p, at);
        kfetcher_delay(p, SCRUB_MS);
        return;
    }
    if (!kreplica_is_damaged(p) ||
        (p->suspicion.verdict == KSUSPICION_FOLLOWS && p->log.state.damaged >= 0)) {
        kcondition_accept_damage(p);
        kfetcher_set_state(p, KFOLLOW_DUE);
        return;
    }
    log_some(&p->rm->env->log, LOG_WARN, LOG_MANY, 0,
             "%.*s-%d is damaged at offset %lld and fetches its records again from broker %d; the "
             "old files are *.log.damaged-%lld until that is done",
             SLICE_ARG(p->topic->image->name), p->index, (long long)at, p->core.leader,
             (long long)at);
    struct change *c = new_change(p, KSTORE_RUN);
    p->condition.salvaged_epoch = epoch_of_last_record(p);
    c->is_ahead = leader_end < p->core.high_watermark;
    c->task.run = cut_damage;
    c->task.done = on_damage_cut;
    c->work.truncate = at;
    put_change(c);
}

// The leader may be damaged, too. Then the files that the repair has set aside must be kept.
static void check_for_gap(struct kreplica *p, struct slice records)
{
    struct kbatch batch;
    int64_t next = p->core.log.end;
    while (records.n && kbatch_next(&records, &batch) == ERR_OK) {
        if (batch.base_offset > next) {
            log_warn(&p->rm->env->log,
                     "%.*s-%d: the leader has no record at offset %lld, because of compaction or "
                     "damage; the files *.log.damaged-%lld are kept until you delete them",
                     SLICE_ARG(p->topic->image->name), p->index, (long long)next,
                     (long long)p->condition.salvaged_at);
            p->condition.salvaged_at = -1;
            return;
        }
        next = kbatch_last_offset(&batch) + 1;
    }
}

// ---- records

static void on_partition_appended(struct kstore_task *t, struct kwork *w)
{
    (void)t;
    end_change(w, w->follow.batches.n);
}

static void on_appended(struct kstore_task *t)
{
    t->work_n = 0;
}

void kfetchers_append(struct kreplica *p)
{
    struct kfetcher *f = p->follow.fetcher;
    struct kstore_task *t = &f->append;
    mem_grow((void **)&t->work, &f->append_cap, (size_t)t->work_n + 1, sizeof(*t->work));
    // Without compaction, only damage takes a marker. The leader then has kept the records.
    bool is_compacted = p->topic->conf.cleanup & KCLEANUP_COMPACT;
    struct plog_origin from = {p->follow.leader_start, p->follow.may_forget || !is_compacted};
    p->follow.may_forget = false;
    t->work[t->work_n++] = (struct kwork){.log = &p->log, .follow = {f->records, from}};
    kfetcher_set_state(p, KFOLLOW_BUSY);
    if (p->condition.salvaged_at >= 0) {
        check_for_gap(p, f->records);
    }
    if (p->throttles_follower) {
        kthrottle_add(&p->rm->throttles.fetched, p->rm->env->now, f->records.n);
    }
}

// A leader sends from its file. If it is deposed meanwhile and rewrites the file, the response can
// begin with its own records and continue with those of its successor.
static bool has_later_epoch(struct slice records, int32_t epoch)
{
    struct kbatch batch;
    while (records.n && kbatch_next(&records, &batch) == ERR_OK) {
        if (batch.leader_epoch > epoch) {
            return true;
        }
    }
    return false;
}

static void receive(struct kreplica *p, const struct fetch_response_partition *from)
{
    bool has_new_start = from->log_start_offset > p->follow.leader_start;
    kcondition_on_fetched(p);
    p->follow.fetcher->records = from->records;
    p->follow.leader_start = from->log_start_offset;
    kreplica_step(p, (struct kpart_event){.type = KPART_RECEIVED,
                                          .received = {.epoch = p->core.epoch,
                                                       .high_watermark = from->high_watermark,
                                                       .has_records = from->records.n > 0,
                                                       .diverging = {-1, -1}}});
    if (!from->records.n) {
        follow_start(p);
    }
    // Its own retention may have got there first. The leader deletes objects only when it is told.
    if (has_new_start && p->tier && p->follow.state == KFOLLOW_REQUESTED) {
        kfetcher_resume(p);
    }
}

// The records that the leader has deleted must not return with this replica.
static void claim(struct kreplica *p, const struct fetch_response_partition *from)
{
    if (from->log_start_offset > p->core.log.start) {
        receive(p, from);
    } else {
        kclaim_check(p, from->diverging_epoch.end_offset);
    }
}

// The core needs the end of that epoch in the local log to find where the logs diverge.
static void diverge(struct kreplica *p, const struct fetch_response_partition *from)
{
    struct change *c = new_change(p, KSTORE_FIND_EPOCH);
    c->work.epoch_end.wanted = from->diverging_epoch.epoch;
    c->diverging =
        (struct kpart_epoch_end){from->diverging_epoch.epoch, from->diverging_epoch.end_offset};
    put_change(c);
}

// The response to a fetch from beyond any end: see KFETCHER_PAUSE_MS.
static void take_paused(struct kreplica *p, const struct fetch_response_partition *from)
{
    kfetcher_delay(p, KFETCHER_PAUSE_MS);
    if (from->error_code || from->diverging_epoch.epoch < 0 || from->records.n) {
        return;
    }
    if (from->diverging_epoch.epoch == p->log.state.leader_epoch &&
        from->diverging_epoch.end_offset >= p->core.log.end) {
        receive(p, from);
    } else {
        diverge(p, from);
    }
}

// A leader has no epochs below its log start offset, so it does not see that a log diverges there.
// Its first batch may begin below that offset, and then only fits into an empty log.
static bool overlaps_deleted(const struct kreplica *p, const struct fetch_response_partition *from)
{
    struct kbatch first;
    return from->log_start_offset == p->core.log.end && p->core.log.start < p->core.log.end &&
           kbatch_peek(from->records, &first) == ERR_OK && first.base_offset < p->core.log.end;
}

static bool would_wait(const struct kreplica *p)
{
    return kstore_is_held(&p->log) ||
           (p->topic->conf.flush_messages != INT64_MAX && kstore_deletes(&p->log));
}

static void take_partition(struct kreplica *p, const struct fetch_response_partition *from)
{
    if (from->error_code == KERR_OFFSET_OUT_OF_RANGE && from->log_start_offset > p->core.log.end) {
        delete_below(p, from->log_start_offset, from->log_start_offset);
    } else if (from->error_code == KERR_OFFSET_OUT_OF_RANGE) {
        p->follow.seek = KSEEK_END;
        kfetcher_set_state(p, KFOLLOW_OUT_OF_RANGE);
    } else if (from->error_code == KERR_OFFSET_MOVED_TO_TIERED_STORAGE) {
        p->follow.seek = KSEEK_LOCAL_START;
        p->follow.leader_start = from->log_start_offset;
        kfetcher_set_state(p, KFOLLOW_OUT_OF_RANGE);
    } else if (from->error_code) {
        kfetcher_retry(p); // until both brokers know the latest leader and epoch
    } else if (has_later_epoch(from->records, p->core.epoch)) {
        ksuspect_leader(p, p->core.log.end, true);
        kfetcher_retry(p);
    } else if (kclaim_is_possible(p, from)) {
        claim(p, from);
    } else if (from->diverging_epoch.epoch >= 0) {
        // The offsets of this response are not used, and Kafka repeats them only in a new session.
        p->follow.fetcher->session_is_stale |= !kfetcher_follows_reeve(p->follow.fetcher);
        diverge(p, from);
    } else if (from->records.n && would_wait(p)) {
        kfetcher_delay(p, KREPLICA_HELD_MS); // the other partitions must not wait for it
    } else if (ksuspect_records(p, from->records)) {
        kfetcher_delay(p, SCRUB_MS);
    } else if (overlaps_deleted(p, from)) {
        struct fetch_response_partition offsets = *from;
        offsets.records = SLICE_NULL;
        receive(p, &offsets);
    } else {
        receive(p, from);
    }
}

void kfetcher_take_records(struct kfetcher *f, const struct fetch_response *response)
{
    must(f->append.work_n == 0);
    for (int32_t i = 0; i < response->responses_n; i++) {
        const struct fetch_response_topic *from = &response->responses[i];
        const struct ktopic *t = f->by_id ? ktopics_get_id(&f->rm->meta->topics, &from->topic_id)
                                          : ktopics_get(&f->rm->meta->topics, from->topic);
        for (int32_t k = 0; k < from->partitions_n; k++) {
            struct kreplica *p =
                kfetcher_find(f, t, from->partitions[k].partition_index, KFOLLOW_REQUESTED);
            if (p && p->condition.is_paused) {
                take_paused(p, &from->partitions[k]);
            } else if (p) {
                take_partition(p, &from->partitions[k]);
            }
        }
    }
    if (f->append.work_n) {
        kpeer_keep_response(&f->peer, &f->response);
        f->append.op = KSTORE_FOLLOW;
        f->append.on_work = on_partition_appended;
        f->append.done = on_appended;
        kstore_put(f->rm->store, &f->append);
    }
}

// ---- a fetch outside of the leader's log

// Kafka: AbstractFetcherThread.fetchOffsetAndTruncate
static void take_offset(struct kreplica *p, const struct list_offsets_response_partition *from)
{
    bool has_changed = p->follow.seek == KSEEK_START && from->offset <= p->core.log.end;
    if (from->error_code || from->offset < 0 || has_changed) {
        kfetcher_retry(p);
    } else if (p->follow.seek == KSEEK_LOCAL_START) {
        kfetcher_skip_to(p, from->offset);
    } else if (krepair_holds_fetches(p->condition.repair)) {
        repair(p, from->offset);
    } else if (p->follow.seek == KSEEK_CLAIM) {
        kclaim_on_end(p, from->offset);
    } else if (p->follow.seek == KSEEK_END && from->offset >= p->core.log.end) {
        p->follow.seek = KSEEK_START;
        kfetcher_set_state(p, KFOLLOW_OUT_OF_RANGE);
    } else if (p->follow.seek == KSEEK_START) {
        delete_below(p, from->offset, from->offset);
    } else {
        kfetchers_truncate(p, from->offset);
    }
}

void kfetcher_take_offsets(struct kfetcher *f, const struct list_offsets_response *response)
{
    struct kreplica *p;
    for (int32_t i = 0; i < response->topics_n; i++) {
        const struct list_offsets_response_topic *from = &response->topics[i];
        const struct ktopic *t = ktopics_get(&f->rm->meta->topics, from->name);
        for (int32_t k = 0; k < from->partitions_n; k++) {
            p = kfetcher_find(f, t, from->partitions[k].partition_index, KFOLLOW_SEEKING);
            if (p) {
                take_offset(p, &from->partitions[k]);
            }
        }
    }
    while ((p = TAILQ_FIRST(&f->partitions[KFOLLOW_SEEKING]))) { // missing in the response
        kfetcher_retry(p);
    }
}
