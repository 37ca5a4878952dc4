// SPDX-License-Identifier: Apache-2.0
#include "broker/backup/rounds.h"

#include <stdio.h>

#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/backup/round.h"
#include "broker/config/remote.h"
#include "broker/metadata/brokers.h"

enum {
    INTERVAL_MS_MIN = 50,
    LOOK_MS = 1000,     // at the settings and the owner
    GRACE_MS_MIN = 500, // that a broker leaves to the one before it
    RANKS_MAX = 4,
    RETRY_MS = 100,       // after the first failure; it doubles
    EXPIRY_ROUNDS = 10,   // between two listings, for each page that they have
    PAGE_OBJECTS = 1000,  // of a listing
    EXPIRIES_MIN = 4,     // in one retention period
    OFF_WAIT_MS = 600000, // after a start without backups, for other brokers that have them
    OWNER_WAIT_MS = 2000, // of a broker that stops before it knows the owner of the prefix
    JUMP_MS = 10000,      // a smaller change of the clock costs only so much of the history
    HOUR_MS = 3600000
};

static int64_t least(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t most(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

// Half of the permitted lag passes between two rounds, and the rest is for the round itself.
int64_t krounds_interval_ms(const struct krounds *all)
{
    return most(least(all->remote->set->remote_backup_ms / 2, KROUND_LIMIT_MS_MAX),
                INTERVAL_MS_MIN);
}

int64_t krounds_now_ms(const struct krounds *all)
{
    return most(all->remote->env->wall.ms + all->clock_offset_ms, 0);
}

static void look_soon(struct krounds *all)
{
    kloop_after(all->remote->loop, &all->timer, 0);
}

// ---- expiry

// Returns for how long the clock of the points has kept pace with the monotonic one.
static int64_t watch_clock(struct krounds *all)
{
    struct mono now = all->remote->env->now;
    int64_t since_ms = krounds_now_ms(all) - mono_diff_ms(now, all->steady_since);
    if (most(since_ms - all->steady_since_ms, all->steady_since_ms - since_ms) > JUMP_MS) {
        all->steady_since = now;
        since_ms = krounds_now_ms(all);
    }
    all->steady_since_ms = since_ms;
    return mono_diff_ms(now, all->steady_since);
}

static void on_expired(struct kexpiry *x)
{
    struct krounds *all = x->owner;
    all->has_expired = true;
    look_soon(all);
}

static void free_expiry(struct krounds *all)
{
    kexpiry_fini(all->expiry);
    arena_fini(&all->expiry->mem);
    mem_free(all->expiry);
    all->expiry = NULL;
    all->has_expired = false;
}

static void take_expiry(struct krounds *all)
{
    struct kexpiry *x = all->expiry;
    struct kremote *r = all->remote;
    int64_t pages = 1 + (int64_t)x->objects_n / PAGE_OBJECTS;
    int64_t ms = x->newest.n ? EXPIRY_ROUNDS * pages * krounds_interval_ms(all) : HOUR_MS;
    ms = least(least(ms, HOUR_MS), r->set->remote_backup_retention_ms / EXPIRIES_MIN);
    all->next_expiry = mono_add_ms(r->env->now, most(ms, LOOK_MS));
    snprintf(all->expiry_failure, sizeof(all->expiry_failure), "%s",
             x->has_failed ? x->transfer.call.why : "");
    if (x->survey.lost_n || x->missing_round >= 0) {
        kevent_report(r->loop, (struct kevent){.kind = KEVENT_backup_damaged},
                      "%d objects of the newest restore point are missing or damaged, and are "
                      "written again; check that no lifecycle rule deletes them",
                      x->survey.lost_n + (x->missing_round >= 0));
        all->newest.is_stored &= x->missing_round != all->newest.round;
        all->is_urgent = true;
    }
    all->is_urgent |= x->survey.is_known && !all->survey.is_known; // the brokers need the holds
    all->seeks_old_format = x->has_failed || x->has_old_format;
    if (x->survey.is_known || x->survey.lost_n) {
        struct arena old = all->survey_mem;
        all->survey = x->survey;
        all->survey_mem = x->mem;
        x->mem = old;
    }
    free_expiry(all);
}

static void begin_expiry(struct krounds *all)
{
    if (all->expiry || all->remote->env->now.ns < all->next_expiry.ns) {
        return;
    }
    struct kexpiry *x = all->expiry = mem_alloc(sizeof(*x));
    *x = (struct kexpiry){.remote = all->remote,
                          .now_ms = krounds_now_ms(all),
                          .steady_ms = watch_clock(all),
                          .seeks_old_format = all->seeks_old_format,
                          .done = on_expired,
                          .owner = all};
    x->newest = arena_copy(&x->mem, buf_slice(&all->newest.bytes));
    kexpiry_begin(x);
}

// The points of a cluster whose backup was turned off expire, too. Its brokers refuse rounds, so a
// broker that is the only one with that setting must notice them all the same.
static void expire_without_rounds(struct krounds *all)
{
    struct kremote *r = all->remote;
    int64_t quiet_ms = most(least(r->set->remote_backup_retention_ms, OFF_WAIT_MS), LOOK_MS);
    if (r->set->remote_backup_ms < 0 && r->owner.state == KOWNER_OURS &&
        !r->owner.claim.is_restoring && kowner_speaks(r) &&
        mono_diff_ms(r->env->now, all->participant->asked) >= quiet_ms) {
        begin_expiry(all);
    }
}

static bool note_point(void *has_points, const char *name, uint64_t size)
{
    (void)name;
    (void)size;
    *(bool *)has_points = true;
    return false;
}

static enum err search_points(struct ktransfer *t)
{
    struct krounds *all = t->owner;
    struct arena mem = {0};
    const char *folder = arena_fmt(&mem, "%s" KPOINT_POINTS, all->remote->conf->prefix);
    enum err e = kbucket_list(&t->call, folder, note_point, &all->has_points);
    arena_fini(&mem);
    return e;
}

static void on_searched(struct ktransfer *t)
{
    struct krounds *all = t->owner;
    all->is_searching = false;
    all->remote->holds.are_over |= !t->err && !all->has_points;
}

// An operator may turn the backup off to save its history after a mistake.
static void hold_without_rounds(struct krounds *all)
{
    struct kremote *r = all->remote;
    if (r->set->remote_backup_ms >= 0 || r->holds.are_over) {
        return;
    }
    if (mono_diff_ms(r->env->now, all->started) >= r->set->remote_backup_retention_ms) {
        r->holds.are_over = true;
    } else if (!all->is_searching && !all->has_points && r->owner.state == KOWNER_OURS) {
        all->is_searching = true;
        all->search = (struct ktransfer){
            .kind = KTRANSFER_OTHER, .run = search_points, .done = on_searched, .owner = all};
        ktransfer_begin(&r->transfers, &all->search);
    }
}

// ---- rounds

static void take_draft(struct krounds *all, const struct kdraft *d)
{
    const struct backup_point *p = &d->point;
    struct buf text = {0};
    for (int32_t i = 0; i < p->gaps_n && p->gap_count; i++) {
        buf_fmt(&text, "%s%.*s", i ? "; " : "", SLICE_ARG(p->gaps[i]));
    }
    snprintf(all->gaps, sizeof(all->gaps), "%.*s", (int)text.n, text.n ? (char *)text.p : "");
    buf_fini(&text);
    *all->gone = 0;
    if (d->gone_n) {
        snprintf(all->gone, sizeof(all->gone), "%d topic%s that the cluster lacks, such as %.*s",
                 d->gone_n, d->gone_n == 1 ? "" : "s", SLICE_ARG(d->gone));
    }
    if (d->cut) {
        kevent_report(all->remote->loop, (struct kevent){.kind = KEVENT_backup_diverged},
                      "%s; `reeve kafka tier restore --at` can bring them back until that point "
                      "expires",
                      d->cut);
    }
}

static void on_round(struct kround *round)
{
    struct krounds *all = round->rounds;
    struct kremote *r = all->remote;
    bool has_trouble = round->outcome == KROUND_FAILED || round->has_trouble;
    int64_t ms = least((int64_t)RETRY_MS << least(most(all->failures, all->retries), 16),
                       krounds_interval_ms(all) / (round->outcome == KROUND_HAS_GAPS ? 8 : 1));
    all->failures = has_trouble || round->outcome == KROUND_HAS_RIVAL ? all->failures + 1 : 0;
    all->retries = round->outcome == KROUND_SAVED ? 0 : all->retries;
    all->retries += round->outcome == KROUND_HAS_GAPS;
    all->is_urgent = round->outcome != KROUND_SAVED || has_trouble || round->has_more;
    ms = all->participant->wants_round ? RETRY_MS : ms;
    ms = ms / 2 + (int64_t)rng_below(&all->participant->rng, (uint64_t)ms / 2 + 1);
    all->not_before = mono_add_ms(r->env->now, all->is_urgent ? ms : 0);
    if (round->outcome == KROUND_SAVED) {
        take_draft(all, &round->draft);
    }
    if (round->outcome != KROUND_HAS_RIVAL && all->newest.is_loaded && all->newest.bytes.n &&
        r->loop->phase == KPHASE_RUNNING && !all->participant->wants_round) {
        begin_expiry(all);
    }
    kround_free(&all->round);
    look_soon(all);
}

static int64_t rank_of(const struct kmetadata *meta)
{
    int64_t rank = 1;
    for (int32_t i = 0; i < meta->brokers->brokers_n; i++) {
        int32_t id = meta->brokers->brokers[i].id;
        rank += id < meta->self.id && kbrokers_is_up(meta, id);
    }
    return rank;
}

static struct mono find_due(const struct krounds *all)
{
    const struct kparticipant *m = all->participant;
    const struct kmetadata *meta = all->remote->meta;
    int64_t interval_ms = krounds_interval_ms(all), rank = rank_of(meta);
    int32_t last = m->success.leader;
    if (m->wants_round || (all->is_urgent && last == meta->self.id)) {
        return all->not_before;
    }
    struct mono due = last < 0 ? m->saved : mono_add_ms(m->success.began, interval_ms);
    if (last != meta->self.id) {
        int64_t grace_ms = last < 0 ? GRACE_MS_MIN : most(interval_ms / 8, GRACE_MS_MIN);
        due = mono_add_ms(due.ns > m->success.ended.ns ? due : m->success.ended,
                          (least(rank, RANKS_MAX) - (last < 0)) * grace_ms + rank * RETRY_MS);
    }
    return due.ns > all->not_before.ns ? due : all->not_before;
}

static bool may_own_soon(const struct kremote *r)
{
    return r->bucket && r->set->remote_backup_ms >= 0 && !r->owner.failures &&
           (r->owner.state == KOWNER_UNKNOWN || r->owner.state == KOWNER_SETTLING);
}

static void on_timer(void *rounds)
{
    struct krounds *all = rounds;
    struct kremote *r = all->remote;
    if (kloop_is_stopping(r->loop) || all->round) {
        return;
    }
    if (all->has_expired) {
        take_expiry(all);
    }
    (void)watch_clock(all);
    bool backs_up = kparticipant_backs_up(all->participant) && r->meta->ready && r->client;
    if (!backs_up ||
        all->participant->leader != r->meta->self.id) { // another broker may write points
        all->newest.is_loaded = false;
        all->survey = (struct kdraft_survey){0};
        all->next_expiry = backs_up ? r->env->now : all->next_expiry;
        *all->gaps = *all->gone = 0;
    }
    if (!backs_up) {
        buf_fini(&all->unwritten);
    }
    int64_t ms = least(krounds_interval_ms(all), LOOK_MS);
    if (!backs_up && all->participant->wants_round) {
        ms = RETRY_MS / 4;
        all->participant->wants_round = may_own_soon(r) && r->env->now.ns < all->flush_ends.ns;
    } else if (!backs_up) {
        ms = r->set->remote_backup_ms < 0 ? LOOK_MS : ms;
        hold_without_rounds(all);
        expire_without_rounds(all);
    } else if (kparticipant_is_busy(all->participant)) {
        ms = all->participant->wants_round ? RETRY_MS / 4 : ms;
    } else if (find_due(all).ns <= r->env->now.ns) {
        all->round = kround_begin(all, on_round);
        return;
    } else {
        ms = least(mono_diff_ms(find_due(all), r->env->now) + 1, LOOK_MS);
    }
    kloop_after(r->loop, &all->timer, ms);
}

// ---- life

void krounds_init(struct krounds *all)
{
    all->remote = all->participant->replicas->remote;
    all->newest.round = -1;
    all->seeks_old_format = true;
    all->started = all->steady_since = all->remote->env->now;
    all->steady_since_ms = krounds_now_ms(all);
    ktimer_init(&all->timer, on_timer, all);
    if (all->remote->bucket) {
        look_soon(all);
    }
}

void krounds_fini(struct krounds *all)
{
    if (all->round) {
        kround_free(&all->round);
    }
    if (all->expiry) {
        free_expiry(all);
    }
    arena_fini(&all->survey_mem);
    buf_fini(&all->newest.bytes);
    buf_fini(&all->unwritten);
    buf_fini(&all->cluster);
}

bool krounds_flush(struct krounds *all, bool is_final)
{
    const struct kreplica *p;
    struct kremote *r = all->remote;
    bool leads = false, has_records = false;
    TAILQ_FOREACH (p, &all->participant->replicas->all, link) {
        bool is_saved = p->core.role == KPART_LEADER && kreplica_has_backup(p);
        leads |= is_saved || (p->core.role == KPART_LEADER && p->listener);
        has_records |= is_saved && p->core.high_watermark > 0;
    }
    bool is_alone = r->meta->ready && r->meta->brokers->brokers_n == 1;
    if (kparticipant_backs_up(all->participant) ? !leads && !is_alone
                                                : !has_records || !may_own_soon(r)) {
        return false;
    }
    all->flush_began = r->env->now;
    all->flush_ends = mono_add_ms(r->env->now, OWNER_WAIT_MS);
    kparticipant_want_round(all->participant, is_final);
    all->not_before = all->remote->env->now;
    look_soon(all);
    return true;
}

bool krounds_are_flushed(const struct krounds *all)
{
    return !all->participant->wants_round && !all->round;
}

void krounds_end_flush(struct krounds *all)
{
    const struct kparticipant *m = all->participant;
    if (m->success.leader < 0 || m->success.began.ns < all->flush_began.ns) {
        const char *why = all->remote->backup_trouble;
        log_warn(&all->remote->env->log,
                 "the broker stops without a last restore point, so the backup may lack its newest "
                 "records. %s",
                 *why ? why : "The brokers or the store were not ready in time");
    }
}

void krounds_find(const struct krounds *all, struct kfindings *to)
{
    kparticipant_find(all->participant, to);
    if (*all->gaps) {
        kfindings_add(to, "restore_point_has_gaps", KFINDING_NOTICE,
                      "the newest restore point has gaps: %s", all->gaps);
    }
    if (*all->gone) {
        kfindings_add(to, "backup_has_lost_topics", KFINDING_NOTICE,
                      "the backup keeps %s; restore such a topic with `reeve kafka tier restore "
                      "TOPIC`, and delete it if it is not needed",
                      all->gone);
    }
    if (*all->expiry_failure && all->participant->leader == to->self) {
        kfindings_add(to, "backup_expiry_fails", KFINDING_DEGRADED,
                      "expired restore points stay in the bucket; broker %d retries. %s", to->self,
                      all->expiry_failure);
    }
}
