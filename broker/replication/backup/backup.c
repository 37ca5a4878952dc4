// SPDX-License-Identifier: Apache-2.0
//
// A round takes those of these steps that it needs, and each is one operation:
//
//   read the state, at first -> copy pieces -> read the state -> write it -> delete old pieces
//
// A deposed leader may not know that it is. So a leader writes only over the state that it has just
// read, and not over that of a later epoch. It deletes a piece only after it has read a state of
// its own without that piece. Each later state derives from that one, or has new pieces.
//
// After a failure the draft stays, and the next round goes on with it.
#include "broker/replication/backup/backup.h"

#include "broker/config/remote.h"
#include "broker/metadata/leaders.h"
#include "broker/replication/backup/call.h"
#include "broker/replication/backup/copy.h"
#include "broker/replication/replica/tier_view.h"
#include "broker/storage/log/remove.h"
#include "broker/storage/tier/manifest.h"

enum {
    RETRY_MS = 100,   // after the first failure; it doubles
    AUDIT_LAGS = 60,  // times remote.log.backup.max.lag.ms between two listings of a folder
    AUDIT_MS = 10000, // but at least this
    LAG_MAX_MS = 7 * 24 * 3600 * 1000 // a longer lag counts as this
};

static void proceed(struct kbackup *b);

// Half of the permitted lag passes between rounds, and the rest is for the round itself.
static int64_t pause_ms(const struct kbackup *b)
{
    int64_t lag_ms = b->all->set->remote_backup_ms;
    return (lag_ms < 0 ? 0 : lag_ms < LAG_MAX_MS ? lag_ms : LAG_MAX_MS) / 2;
}

static void plan_audit(struct kbackup *b)
{
    int64_t ms = pause_ms(b) * 2 * AUDIT_LAGS;
    b->next_audit = mono_add_ms(b->all->env->now, ms > AUDIT_MS ? ms : AUDIT_MS);
}

static bool has_come(const struct kbackup *b, struct mono at)
{
    return at.ns <= b->all->env->now.ns;
}

// ---- life

static void on_replica(void *owner, bool has_stopped)
{
    struct kbackup *b = owner;
    if (has_stopped || b->replica->core.role != KPART_LEADER) {
        kbackup_drop(b);
    } else if (!b->is_behind && b->replica->core.high_watermark > b->saved.state.end) {
        b->is_behind = true;
        b->behind_since = b->all->env->now;
    }
}

void kbackup_new(struct kbackups *all, struct kreplica *p)
{
    struct arena mem = {0};
    struct kbackup *b = mem_alloc(sizeof(*b));
    *b = (struct kbackup){.all = all,
                          .replica = p,
                          .watch = {.on_event = on_replica, .owner = b},
                          .folder = mem_strdup(ktier_backup_folder_name(
                              &mem, all->remote->conf->prefix, p->topic->image->id, p->index)),
                          .next_round = all->env->now,
                          .behind_since = all->env->now,
                          .is_behind = true};
    arena_fini(&mem);
    plan_audit(b);
    LIST_INSERT_HEAD(&p->watches, &b->watch, link);
    LIST_INSERT_HEAD(&all->all, b, link);
}

struct kbackup *kbackup_of(const struct kreplica *p)
{
    struct kreplica_watch *w = LIST_FIRST(&p->watches);
    while (w && w->on_event != on_replica) {
        w = LIST_NEXT(w, link);
    }
    return w ? w->owner : NULL;
}

static void set_activity(struct kbackup *b, enum kbackup_activity activity)
{
    if (b->activity == KBACKUP_WAITS) {
        TAILQ_REMOVE(&b->all->waiting, b, waiting_link);
    }
    if (activity == KBACKUP_WAITS) {
        TAILQ_INSERT_TAIL(&b->all->waiting, b, waiting_link);
    }
    b->all->slots_used += (activity == KBACKUP_WORKS) - (b->activity == KBACKUP_WORKS);
    b->activity = activity;
}

void kbackup_drop(struct kbackup *b)
{
    if (b->replica) {
        LIST_REMOVE(&b->watch, link);
        LIST_REMOVE(b, link);
        b->replica = NULL;
    }
    if (b->copy) {
        kbackup_copy_cancel(b->copy);
    } else if (b->call) {
        ktransfer_cancel(&b->call->transfer);
    } else {
        set_activity(b, KBACKUP_RESTS);
        kbackup_state_fini(&b->saved.state);
        kbackup_state_fini(&b->draft.state);
        mem_free(b->unused.v);
        mem_free(b->trouble);
        mem_free(b->folder);
        mem_free(b);
    }
}

// ---- the log

// If a topic needs no backup any more, its committed records count as deleted, so that its pieces
// are deleted. False: the list of its tiered segments is not loaded.
static bool look_at_log(const struct kbackup *b, struct kbackup_log *log)
{
    const struct kreplica *p = b->replica;
    const struct plog_state *s = &p->log.state;
    const struct ktopic_conf *conf = &p->topic->conf;
    struct ktier_view tier = conf->remote ? kreplica_tier_view(p) : (struct ktier_view){0};
    *log = (struct kbackup_log){
        .epochs = &p->epochs,
        .leader_epoch = p->core.epoch,
        .start = s->start,
        .high_watermark = p->core.high_watermark,
        .end = s->end,
        .floor = tier.copied_end > s->local_start ? tier.copied_end : s->local_start,
        .active_base = s->active_base,
        .bytes = s->bytes,
        .segments = s->segments,
        .tombstone_ms = conf->cleanup & KCLEANUP_COMPACT ? conf->delete_retention_ms : -1,
        .now_ms = b->all->env->wall.ms,
        .is_damaged = s->damaged >= 0};
    if (!kreplica_has_backup(p)) {
        log->floor = log->floor > log->high_watermark ? log->floor : log->high_watermark;
        log->start = log->floor;
    }
    return !conf->remote || tier.is_loaded;
}

// Returns why this log must not replace the state in the bucket, or NULL.
static const char *find_obstacle(const struct kbackup *b, const struct kbackup_log *log)
{
    if (b->saved.state.leader_epoch > log->leader_epoch ||
        plog_epochs_latest(log->epochs) > log->leader_epoch) {
        return "The backup or the log has a later leader epoch than this leader";
    }
    if (log->end == 0 && b->saved.state.end > 0) {
        return "The log is empty, but its backup has records, and so is left as it is";
    }
    return NULL;
}

// ---- the end of a round

static void rest(struct kbackup *b)
{
    b->is_confirmed = false;
    b->deletable = 0;
    set_activity(b, KBACKUP_RESTS);
}

static void retry(struct kbackup *b)
{
    int64_t ms = (int64_t)RETRY_MS << (b->failures < 10 ? b->failures++ : b->failures);
    b->next_round = mono_add_ms(b->all->env->now, ms < pause_ms(b) ? ms : pause_ms(b));
    rest(b);
}

static void fail(struct kbackup *b, const char *why)
{
    if (!b->trouble) {
        log_some(&b->all->env->log, LOG_WARN, LOG_MANY, 0, "%.*s-%d: the backup has failed. %s",
                 SLICE_ARG(b->replica->topic->image->name), b->replica->index, why);
    }
    mem_free(b->trouble);
    b->trouble = mem_strdup(why);
    retry(b);
}

static void succeed(struct kbackup *b)
{
    mem_free(b->trouble);
    b->trouble = NULL;
    b->failures = 0;
    rest(b);
}

// ---- pieces

static void add_unused(struct kbackup *b, const struct kbackup_piece *p)
{
    mem_grow((void **)&b->unused.v, &b->unused.cap, b->unused.n + 1, sizeof(*p));
    b->unused.v[b->unused.n++] = *p;
}

static void drop_draft(struct kbackup *b)
{
    kbackup_state_fini(&b->draft.state);
    b->progress = KBACKUP_NO_DRAFT;
}

static void on_copied(struct kbackup_copy *c)
{
    struct kbackup *b = c->owner;
    struct kbackup_log log;
    b->copy = NULL;
    if (!b->replica) {
        kbackup_drop(b);
    } else if (c->is_outrun) {
        retry(b);
    } else if (c->transfer.err) {
        fail(b, c->transfer.call.why); // an audit finds the object if it exists all the same
    } else {
        if (c->piece.size) {
            add_unused(b, &c->piece);
        }
        (void)look_at_log(b, &log);
        kbackup_draft_add(&b->draft, &b->saved, &log, &c->piece);
        if (c->piece.end < c->want.to) { // a long copy takes turns with other partitions
            set_activity(b, KBACKUP_WAITS);
        } else {
            proceed(b);
        }
    }
    mem_free(c);
}

static void begin_copy(struct kbackup *b, struct kbackup_want want)
{
    b->is_confirmed = false;
    b->copy = mem_alloc(sizeof(*b->copy));
    *b->copy = (struct kbackup_copy){.remote = b->all->remote,
                                     .store = b->all->replicas->store,
                                     .folder = b->folder,
                                     .want = want,
                                     .piece = {.start = want.start,
                                               .epoch = b->replica->core.epoch,
                                               .nonce = rng_next(&b->all->rng)},
                                     .done = on_copied,
                                     .owner = b};
    kbackup_copy_begin(b->copy, &b->replica->log);
}

// ---- the state

static bool is_same(const struct kbackup_state *a, const struct kbackup_state *b)
{
    return a->leader_epoch == b->leader_epoch && a->writes == b->writes && a->time_ms == b->time_ms;
}

static void on_written(struct kbackup *b)
{
    const struct kbackup_pieces *old = &b->saved.state.pieces, *new = &b->draft.state.pieces;
    size_t n = b->deletable;
    for (size_t i = n; i < b->unused.n; i++) {
        if (!kbackup_pieces_find(new, &b->unused.v[i])) {
            b->unused.v[n++] = b->unused.v[i];
        }
    }
    b->unused.n = n;
    for (size_t i = 0; i < old->n; i++) {
        if (!kbackup_pieces_find(new, &old->v[i])) {
            add_unused(b, &old->v[i]);
        }
    }
    kbackup_saved_set_draft(&b->saved, &b->draft);
    b->progress = KBACKUP_NO_DRAFT;
    b->is_behind = b->replica->core.high_watermark > b->saved.state.end;
    b->behind_since = b->drafted;
    b->next_round = mono_add_ms(b->drafted, b->saved.rewrite.at < 0 ? pause_ms(b) : 0);
}

// Moves the unused pieces to the front that neither the saved state nor the draft has.
static void find_deletable(struct kbackup *b)
{
    b->deletable = 0;
    for (size_t i = 0; i < b->unused.n; i++) {
        struct kbackup_piece p = b->unused.v[i];
        if (!kbackup_pieces_find(&b->saved.state.pieces, &p) &&
            !kbackup_pieces_find(&b->draft.state.pieces, &p)) {
            b->unused.v[i] = b->unused.v[b->deletable];
            b->unused.v[b->deletable++] = p;
        }
    }
}

// Another writer may have deleted pieces, so its state is compared with the folder at once.
static void adopt(struct kbackup *b, struct kbackup_call *c)
{
    if (c->is_damaged) {
        log_some(&b->all->env->log, LOG_WARN, LOG_MANY, 0,
                 "the object %s" KBACKUP_STATE " is damaged, so that backup begins anew",
                 b->folder);
    }
    b->next_audit = b->is_loaded || c->is_damaged ? b->all->env->now : b->next_audit;
    b->is_loaded = true;
    b->unused.n = 0;
    drop_draft(b);
    kbackup_saved_set(&b->saved, &c->found);
}

static void on_read(struct kbackup *b, struct kbackup_call *c)
{
    if (b->progress == KBACKUP_WRITES && is_same(&c->found, &b->draft.state)) {
        on_written(b); // only the response was lost
    } else if (!b->is_loaded || !is_same(&c->found, &b->saved.state)) {
        adopt(b, c);
    }
    if (c->audits) {
        b->saved.sound_end = c->sound_end;
        plan_audit(b);
    }
    for (size_t i = 0; i < c->strays_n; i++) {
        add_unused(b, &c->strays[i]);
    }
    b->deletable = 0;
    if (b->saved.state.writes && b->saved.state.leader_epoch == b->replica->core.epoch) {
        find_deletable(b);
    }
    b->is_confirmed = true;
    memcpy(b->etag, c->etag, sizeof(b->etag));
}

static void on_call(struct ktransfer *t)
{
    struct kbackup_call *c = (struct kbackup_call *)t;
    struct kbackup *b = t->owner;
    b->call = NULL;
    if (!b->replica) {
        kbackup_drop(b);
    } else if (t->err == ERR_EXISTS && !b->failures) { // the next reading shows who has written
        retry(b);
    } else if (t->err) {
        fail(b, t->call.why);
    } else {
        if (t->run == kbackup_call_read) {
            on_read(b, c);
        } else if (t->run == kbackup_call_write) {
            on_written(b);
        } else {
            b->unused.v[--b->deletable] = b->unused.v[--b->unused.n];
        }
        b->may_draft &= t->run == kbackup_call_read;
        proceed(b);
    }
    kbackup_call_free(&c);
}

static void begin_call(struct kbackup *b, enum err (*run)(struct ktransfer *t), bool audits)
{
    struct kbackup_call *c = b->call = mem_alloc(sizeof(*c));
    *c = (struct kbackup_call){
        .transfer = {.kind = KTRANSFER_OTHER, .run = run, .done = on_call, .owner = b},
        .folder = b->folder,
        .audits = audits,
        .leader_epoch = b->replica->core.epoch,
        .state = &b->draft.state};
    if (run == kbackup_call_delete) {
        c->piece = b->unused.v[b->deletable - 1];
    }
    memcpy(c->etag, b->etag, sizeof(c->etag));
    ktransfer_begin(&b->all->remote->transfers, &c->transfer);
}

static void delete_piece(struct kbackup *b)
{
    const struct kreplica *p = b->replica;
    const struct kbackup_piece *piece = &b->unused.v[b->deletable - 1];
    struct kremoval r = kreplica_removal(p, KREMOVAL_PIECE_UNUSED, 0);
    struct kremoval_facts f = {.led_epoch = kleaders_latest(p->topic, p->index)->leader_epoch,
                               .start = piece->start,
                               .end = piece->end};
    r.epoch = b->saved.state.leader_epoch;
    if (kremoval_admit_objects(&b->all->env->log, p->topic->image->name, p->index, &r, &f)) {
        begin_call(b, kbackup_call_delete, false);
    } else {
        retry(b);
    }
}

// ---- rounds

// Returns whether it has begun an operation, or ended the round.
static bool continue_draft(struct kbackup *b, const struct kbackup_log *log)
{
    struct kbackup_want want;
    if (b->progress == KBACKUP_NO_DRAFT && b->may_draft && kbackup_is_stale(&b->saved, log)) {
        kbackup_draft_begin(&b->draft, &b->saved, log);
        b->progress = KBACKUP_COPIES;
        b->drafted = b->all->env->now;
    }
    if (b->progress != KBACKUP_COPIES) {
        return false;
    }
    if (kbackup_draft_next(&b->draft, &b->saved, log, &want)) {
        begin_copy(b, want);
        return true;
    }
    const struct kbackup_state *s = &b->draft.state;
    if (s->pieces.n > KBACKUP_PIECES_MAX || s->epochs.n > KBACKUP_EPOCHS_MAX) {
        drop_draft(b);
        fail(b, "The log is too large for a backup, or has too many leader epochs");
        return true;
    }
    b->progress = KBACKUP_WRITES;
    return false;
}

static void proceed(struct kbackup *b)
{
    struct kbackup_log log;
    bool audits = b->progress == KBACKUP_NO_DRAFT && b->may_draft && has_come(b, b->next_audit);
    if (!look_at_log(b, &log) || !kowner_permits(b->all->remote)) {
        retry(b); // others report these two
        return;
    }
    const char *obstacle = find_obstacle(b, &log);
    if (!b->is_loaded || audits || (obstacle && !b->is_confirmed)) {
        begin_call(b, kbackup_call_read, audits);
    } else if (obstacle) {
        fail(b, obstacle);
    } else if (continue_draft(b, &log)) {
        return;
    } else if (!b->is_confirmed && (b->progress == KBACKUP_WRITES || b->unused.n)) {
        begin_call(b, kbackup_call_read, false);
    } else if (b->progress == KBACKUP_WRITES) {
        begin_call(b, kbackup_call_write, false);
    } else if (b->deletable) {
        delete_piece(b);
    } else {
        b->is_behind &= log.high_watermark > b->saved.state.end;
        succeed(b);
    }
}

void kbackup_work(struct kbackup *b)
{
    set_activity(b, KBACKUP_WORKS);
    proceed(b);
}

void kbackup_tick(struct kbackup *b)
{
    if (b->activity != KBACKUP_RESTS || !has_come(b, b->next_round)) {
        return;
    }
    bool is_empty = b->is_loaded && !b->progress && !b->saved.state.pieces.n && !b->unused.n;
    if (is_empty && !kreplica_has_backup(b->replica)) {
        kbackup_drop(b);
        return;
    }
    b->next_round = mono_add_ms(b->all->env->now, pause_ms(b));
    b->may_draft = true;
    set_activity(b, KBACKUP_WAITS);
}
