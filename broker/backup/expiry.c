// SPDX-License-Identifier: Apache-2.0
//
// A point uses only packs of its own round, and packs that the point before it uses. So a pack is
// needed if it is younger than the oldest kept point, or if that point uses it. Two leaders that do
// not know of each other can write points of the same round, so all points of a round share their
// fate.
//
// A clock that jumps ahead makes retention delete records, and that is when the history is needed.
// After a start, such a jump looks like a pause between two points. So a pause counts only in part,
// until this process has itself seen the time pass.
#include "broker/backup/expiry.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/slice_text.h"
#include "broker/config/remote.h"
#include "broker/metadata/saved.h"
#include "broker/storage/log/removal.h"
#include "broker/wire/kid.h"

#define OLD_PARTITIONS ".reeve/partitions/"
#define OLD_CLUSTERS   ".reeve/cluster/"

enum {
    STEP_OBJECTS = 16, // are deleted after one look at the lease
    POLL_MS = 100,
    OWNER_WAIT_MS = 30000,
    FUTURE_MS = 3600000, // a later point has a wrong time, and must not keep all after it
    PAUSE_MS_MAX = INT32_MAX,
    PAUSE_SHARE = 8,       // a pause counts for one part in so many of the retention, at most
    OLD_NAMES_MAX = 100000 // the next run deletes the others
};

// What the listing has, and which of its packs the oldest kept points use.
struct look {
    struct kexpiry *x;
    struct kpoint_listing all;
    bool *is_used;
    int64_t oldest_round;
    const struct backup_point *oldest, *newest;
};

static void condemn(const struct look *l, const char *name, int64_t round, bool is_used)
{
    struct kexpiry *x = l->x;
    struct kremoval r = {
        .reason = KREMOVAL_POINT_EXPIRED, .offset = round, .bound = l->oldest_round};
    struct kremoval_facts f = {.led_epoch = -1, .end = 1, .is_in_use = is_used};
    if (kremoval_judge(&r, &f) == KREMOVAL_DELETE) {
        mem_grow((void **)&x->names, &x->names_cap, x->names_n + 1, sizeof(*x->names));
        x->names[x->names_n++] = arena_fmt(&x->mem, "%s", name);
    }
}

// ---- points and packs

// The time that has surely passed between a point and the next one, or the present.
static int64_t pause_after(const struct look *l, size_t i)
{
    const struct kpoint_name *v = l->all.points;
    int64_t ms = (i + 1 < l->all.points_n ? v[i + 1].time_ms : l->x->now_ms) - v[i].time_ms;
    int64_t most_ms = l->x->retention_ms / PAUSE_SHARE;
    most_ms = most_ms < PAUSE_MS_MAX ? most_ms : PAUSE_MS_MAX;
    return ms < 0 ? 0 : ms < most_ms ? ms : most_ms;
}

// `paused_ms` is the sum of the pauses since that time.
static bool is_due(const struct kexpiry *x, int64_t time_ms, int64_t paused_ms)
{
    return x->now_ms - time_ms >= x->retention_ms &&
           (paused_ms >= x->retention_ms || x->steady_ms >= x->retention_ms);
}

// The points of one round are kept together, so the holds need the lowest of their starts.
static void lower_starts(struct backup_point *p, const struct backup_point *rival)
{
    for (const struct backup_topic *t = p->topics; t < p->topics + p->topics_n; t++) {
        for (int32_t i = 0; i < t->partitions_n; i++) {
            const struct backup_partition *other = kpoint_partition(rival, &t->id, i);
            int64_t start = other ? other->log.start : 0;
            struct backup_log *log = &t->partitions[i].log;
            log->start = start < log->start ? start : log->start;
        }
    }
}

// Reads the points of the round of points[last], which is the last one of it.
static enum err read_round(struct look *l, size_t last, struct arena *mem)
{
    const struct kpoint_listing *all = &l->all;
    enum err e = ERR_OK;
    l->oldest_round = all->points[last].round;
    for (size_t i = last + 1; i-- > 0 && all->points[i].round == l->oldest_round && !e;) {
        struct backup_point *p;
        e = kpoint_get(&l->x->transfer.call, l->x->prefix, &all->points[i], mem, &p);
        for (int32_t k = 0; !e && k < p->packs_n; k++) {
            const struct backup_pack *pack =
                kpoint_pack(all->packs, all->packs_n, p->packs[k].round, p->packs[k].nonce);
            l->is_used[pack ? (size_t)(pack - all->packs) : all->packs_n] = true;
        }
        if (!e && i < last) {
            lower_starts(p, l->oldest);
        }
        l->oldest = p;
    }
    return e;
}

// The oldest kept point is the one that was the newest a whole retention period ago. If it is
// damaged, an earlier one takes its place. Without one nothing is deleted, until the next is due.
static enum err find_oldest(struct look *l, struct arena *mem)
{
    const struct kpoint_name *v = l->all.points;
    size_t n = l->all.points_n, due = 0;
    int64_t paused_ms = 0;
    for (size_t i = 0; i < n; i++) {
        paused_ms += pause_after(l, i);
    }
    for (size_t i = 0; i < n; paused_ms -= pause_after(l, i++)) {
        if (is_due(l->x, v[i].time_ms, paused_ms)) {
            due = i;
        } else if (v[i].time_ms - l->x->now_ms < FUTURE_MS) {
            break;
        }
    }
    enum err e = ERR_NOTFOUND;
    for (size_t k = 0; k <= due && k < n && (e == ERR_NOTFOUND || e == ERR_CORRUPT); k++) {
        size_t i = due - k;
        while (i + 1 < n && v[i + 1].round == v[i].round) {
            i++;
        }
        arena_reset(mem);
        e = read_round(l, i, mem);
    }
    l->oldest = e ? NULL : l->oldest;
    return e == ERR_NOTFOUND || e == ERR_CORRUPT ? ERR_OK : e;
}

static bool has_gone_topic(const struct backup_point *p)
{
    bool has = false;
    for (int32_t i = 0; i < p->topics_n; i++) {
        has |= p->topics[i].partitions_n && p->topics[i].partitions[0].gap == KPOINT_GONE;
    }
    return has;
}

// The packs of the caller's point count as used, too, in case its object is missing.
static void condemn_all(struct look *l, const struct backup_point *oldest)
{
    const struct kpoint_listing *all = &l->all;
    struct kexpiry *x = l->x;
    struct arena mem = {0};
    bool is_over = !l->newest && oldest->round == all->points[all->points_n - 1].round &&
                   is_due(x, oldest->time_ms, 0) && !has_gone_topic(oldest);
    l->oldest_round = is_over ? INT64_MAX : l->oldest_round;
    for (size_t i = 0; i < all->points_n; i++, arena_reset(&mem)) {
        const struct kpoint_name *p = &all->points[i];
        condemn(l, kpoint_name_fmt(&mem, x->prefix, p), p->round, p->round == l->oldest_round);
    }
    x->points_n = x->names_n;
    for (size_t i = 0; i < all->packs_n; i++, arena_reset(&mem)) {
        const struct backup_pack *p = &all->packs[i];
        bool is_new = l->newest &&
                      kpoint_pack(l->newest->packs, (size_t)l->newest->packs_n, p->round, p->nonce);
        condemn(l, kpoint_pack_fmt(&mem, x->prefix, p->round, p->nonce), p->round,
                is_new || (l->is_used[i] && !is_over));
    }
    arena_fini(&mem);
}

// ---- what the rounds need to know

static void put_holds(struct kexpiry *x, const struct backup_point *oldest)
{
    struct kdraft_survey *s = &x->survey;
    s->oldest_round = oldest->round;
    s->holds = kmsg_make(&x->mem, &kmsg_backup_hold, oldest->topics_n);
    for (; s->holds_n < oldest->topics_n; s->holds_n++) {
        const struct backup_topic *t = &oldest->topics[s->holds_n];
        size_t size = (size_t)t->partitions_n * sizeof(int64_t);
        uint8_t *starts = arena_alloc(&x->mem, size + 1);
        for (int32_t i = 0; i < t->partitions_n; i++) {
            be64_put(starts + (size_t)i * sizeof(int64_t), (uint64_t)t->partitions[i].log.start);
        }
        s->holds[s->holds_n] = (struct backup_hold){t->id, slice_of(starts, size)};
    }
    s->is_known = true;
}

static enum err check_newest(const struct look *l)
{
    const struct kpoint_listing *all = &l->all;
    int64_t round = l->newest->round;
    struct arena mem = {0};
    struct backup_point *p;
    enum err e = l->oldest && l->oldest->round == round ? ERR_OK : ERR_NOTFOUND;
    for (size_t i = all->points_n; i-- > 0 && e == ERR_NOTFOUND;) {
        if (all->points[i].round == round) {
            e = kpoint_get(&l->x->transfer.call, l->x->prefix, &all->points[i], &mem, &p);
        }
    }
    arena_fini(&mem);
    l->x->missing_round = e == ERR_NOTFOUND || e == ERR_CORRUPT ? round : -1;
    return l->x->missing_round < 0 ? e : ERR_OK;
}

static void find_lost(const struct look *l)
{
    const struct backup_point *p = l->newest;
    struct kdraft_survey *s = &l->x->survey;
    s->lost = kmsg_make(&l->x->mem, &kmsg_backup_pack, p->packs_n);
    for (const struct backup_pack *x = p->packs; x < p->packs + p->packs_n; x++) {
        const struct backup_pack *is =
            kpoint_pack(l->all.packs, l->all.packs_n, x->round, x->nonce);
        if (!is || is->size != x->size) {
            s->lost[s->lost_n++] = *x;
        }
    }
}

// ---- the format of release 95b22068

struct old_look {
    const struct look *look;
    const struct saved_cluster *cluster; // NULL: all objects stay
    size_t skip;                         // the bytes of a name before its folder's id
    const struct saved_topic *last;
    bool has_kept;
};

// The objects of a topic that the cluster lacks stay, and with them the cluster's old backup.
static bool add_old_object(void *look, const char *name, uint64_t size)
{
    (void)size;
    struct old_look *o = look;
    const struct saved_cluster *c = o->cluster;
    struct slice rest = slice_skip(slice_str(name), o->skip);
    struct kmsg_uuid id = {0};
    bool is_covered = c && !o->skip;
    if (c && o->skip && kid_parse(slice_cut(&rest, '/'), id.bytes)) {
        for (int32_t i = 0; i < c->topics_n && (!o->last || memcmp(&o->last->id, &id, 16) != 0);) {
            o->last = &c->topics[i++];
        }
        is_covered = o->last && memcmp(&o->last->id, &id, 16) == 0 && !o->last->is_gone;
    }
    if (is_covered) {
        condemn(o->look, name, 0, false);
    }
    o->has_kept |= !is_covered || o->look->x->names_n >= OLD_NAMES_MAX;
    o->look->x->has_old_format = true;
    return c && o->look->x->names_n < OLD_NAMES_MAX;
}

// They go when all kept points have everything, so also no broker of that release is left.
static enum err find_old_format(const struct look *l, struct arena *mem)
{
    struct kexpiry *x = l->x;
    int64_t time_ms;
    bool is_replaced = l->oldest && l->newest && !l->oldest->gap_count && !l->newest->gap_count &&
                       is_due(x, l->oldest->time_ms, 0);
    if (!is_replaced) {
        x->has_old_format = true;
        return ERR_OK;
    }
    const char *folder = arena_fmt(mem, "%s" OLD_PARTITIONS, x->prefix);
    struct old_look o = {.look = l,
                         .cluster =
                             ksaved_decode(l->oldest->cluster, KSAVED_CLUSTER, mem, &time_ms),
                         .skip = strlen(folder)};
    enum err e = kbucket_list(&x->transfer.call, folder, add_old_object, &o);
    if (e || o.has_kept) {
        return e;
    }
    o.skip = 0;
    folder = arena_fmt(mem, "%s" OLD_CLUSTERS, x->prefix);
    return kbucket_list(&x->transfer.call, folder, add_old_object, &o);
}

// ---- steps

static enum err survey(struct ktransfer *t)
{
    struct kexpiry *x = (struct kexpiry *)t;
    struct arena mem = {0}, newest_mem = {0};
    struct look l = {.x = x};
    struct backup_point *newest = NULL;
    must(!x->newest.n || kpoint_decode(x->newest, &newest_mem, &newest) == ERR_OK);
    l.newest = newest;
    enum err e = kpoint_list(&t->call, x->prefix, KPOINT_FOLDER, &l.all);
    x->objects_n = l.all.points_n + l.all.packs_n;
    l.is_used = mem_zalloc(l.all.packs_n + 1);
    e = e ? e : find_oldest(&l, &mem);
    if (!e && newest) {
        e = check_newest(&l);
        find_lost(&l);
    }
    if (!e && l.oldest) {
        condemn_all(&l, l.oldest);
        put_holds(x, l.oldest);
    }
    if (!e && x->seeks_old_format) {
        e = find_old_format(&l, &mem);
    }
    mem_free(l.is_used);
    kpoint_listing_fini(&l.all);
    arena_fini(&newest_mem);
    arena_fini(&mem);
    return e;
}

static enum err delete_some(struct ktransfer *t)
{
    struct kexpiry *x = (struct kexpiry *)t;
    enum err e = ERR_OK;
    for (int i = 0; i < STEP_OBJECTS && x->deleted_n < x->names_n && !e; i++) {
        e = kbucket_delete(&t->call, x->names[x->deleted_n]);
        x->deleted_n += !e;
    }
    return e;
}

static void on_transfer(struct ktransfer *t);

static void proceed(void *expiry)
{
    struct kexpiry *x = expiry;
    struct kremote *r = x->remote;
    bool has_more = !x->transfer.err && x->deleted_n < x->names_n && !kloop_is_stopping(r->loop);
    if (has_more && kowner_permits(r)) {
        x->transfer =
            (struct ktransfer){.kind = KTRANSFER_OTHER, .run = delete_some, .done = on_transfer};
        ktransfer_begin(&r->transfers, &x->transfer);
        return;
    }
    if (has_more && mono_diff_ms(r->env->now, x->waits_since) < OWNER_WAIT_MS) {
        kloop_after(r->loop, &x->pause, POLL_MS);
        return;
    }
    if (has_more) {
        snprintf(x->transfer.call.why, sizeof(x->transfer.call.why),
                 "It is not known whether the prefix is this cluster's");
    }
    if (x->deleted_n) {
        log_info(&r->env->log, "the bucket's backup deletes %zu objects (%s): %s", x->deleted_n,
                 kremoval_name(KREMOVAL_POINT_EXPIRED), kremoval_why(KREMOVAL_POINT_EXPIRED));
    }
    x->has_failed = x->transfer.err || x->deleted_n < x->names_n;
    x->survey.is_known &= x->deleted_n >= x->points_n; // else an expired point needs more
    x->done(x);
}

static void on_transfer(struct ktransfer *t)
{
    struct kexpiry *x = (struct kexpiry *)t;
    x->waits_since = x->remote->env->now;
    proceed(x);
}

void kexpiry_begin(struct kexpiry *x)
{
    struct kremote *r = x->remote;
    x->prefix = r->conf->prefix;
    x->retention_ms = r->set->remote_backup_retention_ms;
    x->missing_round = -1;
    ktimer_init(&x->pause, proceed, x);
    x->transfer = (struct ktransfer){.kind = KTRANSFER_OTHER, .run = survey, .done = on_transfer};
    ktransfer_begin(&r->transfers, &x->transfer);
}

void kexpiry_fini(struct kexpiry *x)
{
    kloop_cancel(x->remote->loop, &x->pause);
    mem_free(x->names);
}
