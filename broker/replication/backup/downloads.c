// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/backup/downloads.h"

#include "broker/config/remote.h"
#include "broker/replication/backup/point.h"

enum {
    SLOTS_PER_LANE = 2,
    SKIPPED_MAX = 64 * 1024 // between two pieces; so many bytes cost less than a request
};

static void fill_lanes(void *downloads);

void kdownloads_init(struct kdownloads *all, struct kbackups *backups)
{
    *all = (struct kdownloads){.backups = backups};
    TAILQ_INIT(&all->waiting);
    ktimer_init(&all->timer, fill_lanes, all);
    for (int i = 0; i < KDOWNLOADS_LANES_MAX; i++) {
        all->lanes[i].all = all;
        TAILQ_INIT(&all->lanes[i].readers);
    }
}

void kdownloads_fini(struct kdownloads *all)
{
    must(TAILQ_EMPTY(&all->waiting));
    kloop_cancel(all->backups->loop, &all->timer);
    kdownloads_trim(all);
}

void kdownloads_trim(struct kdownloads *all)
{
    for (int i = 0; i < KDOWNLOADS_LANES_MAX; i++) {
        if (!all->lanes[i].users) {
            buf_fini(&all->lanes[i].bytes);
        }
    }
}

size_t kdownloads_lane_bytes(const struct kdownloads *all)
{
    return SLOTS_PER_LANE * (size_t)kbackups_slot_bytes(all->backups);
}

bool kdownloads_share(const struct kdownloads *all, const struct kbackup_piece *p)
{
    return p->is_packed && p->size <= kdownloads_lane_bytes(all);
}

static void wake(struct kdownloads *all)
{
    kloop_after(all->backups->loop, &all->timer, 0);
}

void kdownloads_enter(struct kdownloads *all, struct kdownload *d)
{
    must(!d->all);
    d->all = all;
    d->is_queued = true;
    TAILQ_INSERT_TAIL(&all->waiting, d, link);
    wake(all);
}

void kdownloads_leave(struct kdownload *d)
{
    struct kdownloads_lane *lane = d->lane;
    if (d->is_queued && lane) {
        TAILQ_REMOVE(&lane->readers, d, link);
        if (TAILQ_EMPTY(&lane->readers)) {
            ktransfer_cancel(&lane->transfer);
        }
    } else if (d->is_queued) {
        TAILQ_REMOVE(&d->all->waiting, d, link);
    }
    if (lane && !--lane->users && !TAILQ_EMPTY(&d->all->waiting)) {
        wake(d->all);
    }
    *d = (struct kdownload){0};
}

// ---- shared requests

static enum err read_range(struct ktransfer *t)
{
    struct kdownloads_lane *lane = (struct kdownloads_lane *)t;
    struct arena mem = {0};
    size_t n = lane->end - lane->at;
    const char *name = kpoint_pack_fmt(&mem, lane->all->backups->remote->conf->prefix, lane->round,
                                       (int64_t)lane->nonce);
    enum err e = kbucket_get_range(&t->call, name, lane->at, lane->bytes.p, n);
    arena_fini(&mem);
    return e;
}

static void on_read(struct ktransfer *t)
{
    struct kdownloads_lane *lane = (struct kdownloads_lane *)t;
    for (struct kdownload *d; (d = TAILQ_FIRST(&lane->readers));) {
        TAILQ_REMOVE(&lane->readers, d, link);
        d->is_queued = false;
        d->bytes = t->err ? SLICE_NULL
                          : slice_of(lane->bytes.p + (d->piece->at - lane->at), d->piece->size);
        d->done(d);
    }
    lane->users--;
    wake(lane->all);
}

static void join(struct kdownloads_lane *lane, struct kdownload *d)
{
    TAILQ_REMOVE(&lane->all->waiting, d, link);
    d->lane = lane;
    d->is_queued = d->piece;
    lane->users++;
    if (d->piece) {
        TAILQ_INSERT_TAIL(&lane->readers, d, link);
    }
}

// Widens the lane's range by a piece, if that is near and fits.
static bool widen(struct kdownloads_lane *lane, const struct kbackup_piece *p)
{
    uint64_t end = (uint64_t)p->at + p->size;
    uint64_t low = p->at < lane->at ? p->at : lane->at, high = end > lane->end ? end : lane->end;
    if (p->round != lane->round || p->nonce != lane->nonce || p->at > lane->end + SKIPPED_MAX ||
        end + SKIPPED_MAX < lane->at || high - low > kdownloads_lane_bytes(lane->all)) {
        return false;
    }
    lane->at = low;
    lane->end = high;
    return true;
}

static void begin_read(struct kdownloads_lane *lane, struct kdownload *first)
{
    struct kdownloads *all = lane->all;
    lane->round = first->piece->round;
    lane->nonce = first->piece->nonce;
    lane->at = first->piece->at;
    lane->end = lane->at + first->piece->size;
    join(lane, first);
    for (bool has_grown = true; has_grown;) {
        has_grown = false;
        for (struct kdownload *d = TAILQ_FIRST(&all->waiting), *next; d; d = next) {
            next = TAILQ_NEXT(d, link);
            if (d->piece && widen(lane, d->piece)) {
                join(lane, d);
                has_grown = true;
            }
        }
    }
    if (lane->bytes.n < lane->end - lane->at) {
        buf_clear(&lane->bytes);
        (void)buf_reserve(&lane->bytes, lane->end - lane->at);
    }
    lane->users++;
    lane->transfer =
        (struct ktransfer){.kind = KTRANSFER_OTHER, .run = read_range, .done = on_read};
    ktransfer_begin(&all->backups->remote->transfers, &lane->transfer);
}

// Refills keep the slots that they have.
static void fill_lanes(void *downloads)
{
    struct kdownloads *all = downloads;
    int64_t n = (kbackups_slots(all->backups) - all->backups->refills) / SLOTS_PER_LANE;
    for (int i = 0; i < KDOWNLOADS_LANES_MAX && (i < n || !i); i++) {
        struct kdownloads_lane *lane = &all->lanes[i];
        struct kdownload *d = TAILQ_FIRST(&all->waiting);
        if (lane->users || !d) {
            continue;
        }
        if (d->piece) {
            begin_read(lane, d);
            continue;
        }
        if (d->needs_memory) {
            buf_fini(&lane->bytes);
        }
        join(lane, d);
        d->done(d);
    }
}
