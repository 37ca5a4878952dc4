// SPDX-License-Identifier: Apache-2.0
#include "broker/backup/history.h"

#include <stdlib.h>

#include "broker/metadata/saved.h"
#include "broker/replication/backup/state.h"
#include "broker/storage/tier/manifest.h"

enum {
    GAPLESS_SEARCH_MAX = 240, // points, each of which is downloaded
    POINTS_MAX = 300000       // the newest; more do not fit into a response
};

bool khistory_wish_of(const struct restore_cluster_request *q, struct kchoice_wish *wish)
{
    *wish = (struct kchoice_wish){.has_name = q->point.n};
    if (wish->has_name) {
        return kpoint_name_parse(q->point, &wish->name);
    }
    wish->generation = q->generation;
    wish->until_ms = q->until_ms;
    wish->is_complete = !q->takes_incomplete;
    return true;
}

struct restore_point khistory_describe(const struct kpoint_name *name, struct arena *mem)
{
    return (struct restore_point){slice_str(kpoint_name_fmt(mem, "", name)), name->round,
                                  name->time_ms, name->generation};
}

static void add_dropped(const struct backup_point *p, struct arena *mem, struct restore_choice *to)
{
    to->dropped = kmsg_make(mem, &kmsg_restore_dropped_topic, p->topics_n);
    for (int32_t i = 0; i < p->topics_n; i++) {
        const struct backup_topic *t = &p->topics[i];
        if (t->last_round >= 0) {
            to->dropped[to->dropped_n++] =
                (struct restore_dropped_topic){arena_copy(mem, t->name), t->id, t->last_round};
        }
    }
}

// A point has no offsets in a topic that its cluster lacked. Returns the last point that has them,
// or -1.
static int64_t last_round_of(const struct kchoice *c, const struct backup_topic *gone)
{
    int64_t ms = INT64_MAX, round = -1;
    for (int32_t i = 0; i < gone->partitions_n; i++) {
        int64_t as_of_ms = gone->partitions[i].saved.as_of_ms;
        ms = as_of_ms >= 0 && as_of_ms < ms ? as_of_ms : ms;
    }
    for (size_t i = 0; i < c->listing.points_n && ms < INT64_MAX; i++) {
        const struct kpoint_name *name = &c->listing.points[i];
        round = name->round < c->point->round && name->time_ms <= ms ? name->round : round;
    }
    return round;
}

// After add_dropped(), which has made room for all topics.
static void add_gone(const struct kchoice *c, const struct kchoice_wish *wish, struct arena *mem,
                     struct restore_choice *to)
{
    for (int32_t i = 0; i < c->point->topics_n; i++) {
        const struct backup_topic *t = &c->point->topics[i];
        int64_t round = kchoice_is_gone(t) && kchoice_wants(wish, t) ? last_round_of(c, t) : -1;
        if (round >= 0) {
            to->dropped[to->dropped_n++] =
                (struct restore_dropped_topic){arena_copy(mem, t->name), t->id, round};
        }
    }
}

// ---- ids that a restored topic must not get

// A topic of the chosen point.
struct candidate {
    struct kmsg_uuid id; // first
    int32_t partitions;
    int64_t last_round; // of the last point that has its records, until that is read; -1: none
    bool is_spent;
};

struct candidates {
    struct candidate *v;
    size_t n;
};

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct kmsg_uuid));
}

static const struct saved_cluster *cluster_of(const struct backup_point *p, struct arena *mem)
{
    int64_t time_ms;
    const struct saved_cluster *c = ksaved_decode(p->cluster, KSAVED_CLUSTER, mem, &time_ms);
    return c ? c : kmsg_make(mem, &kmsg_saved_cluster, 1);
}

static struct candidates find_candidates(const struct kchoice *c, bool is_own, struct arena *mem)
{
    const struct saved_cluster *then = cluster_of(c->point, mem);
    struct candidates all = {arena_alloc(mem, ((size_t)then->topics_n + 1) * sizeof(*all.v)), 0};
    for (const struct saved_topic *t = then->topics; t < then->topics + then->topics_n; t++) {
        const struct backup_topic *now = kpoint_topic(c->newest, &t->id);
        // The deletion of a topic of this cluster may be under way, and would remove its objects.
        all.v[all.n++] = (struct candidate){t->id, t->partitions, now ? now->last_round : -1,
                                            .is_spent = is_own && now && !kchoice_is_gone(now)};
    }
    qsort(all.v, all.n, sizeof(*all.v), compare_ids);
    return all;
}

// A partition that is added again begins at leader epoch 0, like the one that a later point has.
// Nothing would tell the records of the two apart.
static void note_growth(struct candidates all, const struct backup_point *later, struct arena *mem)
{
    const struct saved_cluster *c = cluster_of(later, mem);
    for (const struct saved_topic *t = c->topics; t < c->topics + c->topics_n; t++) {
        struct candidate *x = bsearch(&t->id, all.v, all.n, sizeof(*x), compare_ids);
        const struct backup_topic *kept = kpoint_topic(later, &t->id);
        if (x && (t->partitions > x->partitions || (kept && kept->partitions_n > x->partitions))) {
            x->is_spent = true;
        }
    }
}

static enum err read_growth(const struct karchive *a, const struct kchoice *c,
                            struct candidates all, int64_t round)
{
    struct arena mem = {0};
    enum err e = ERR_OK;
    for (size_t i = 0; i < c->listing.points_n && !e; i++) {
        struct backup_point *p;
        if (c->listing.points[i].round == round &&
            !(e = kpoint_get(a->call, a->prefix, &c->listing.points[i], &mem, &p))) {
            note_growth(all, p, &mem);
        }
        e = e == ERR_NOTFOUND || e == ERR_CORRUPT ? ERR_OK : e;
    }
    for (size_t i = 0; i < all.n; i++) {
        all.v[i].last_round = all.v[i].last_round == round ? -1 : all.v[i].last_round;
    }
    arena_fini(&mem);
    return e;
}

static enum err add_spent(const struct karchive *a, const struct kchoice *c, bool is_own,
                          struct restore_choice *to)
{
    struct arena mem = {0};
    struct candidates all = find_candidates(c, is_own, &mem);
    enum err e = ERR_OK;
    note_growth(all, c->newest, &mem);
    to->spent_ids = arena_alloc(a->mem, (all.n + 1) * sizeof(*to->spent_ids));
    for (const struct candidate *x = all.v; x < all.v + all.n && !e; x++) {
        if (!x->is_spent && x->last_round > c->point->round) {
            e = read_growth(a, c, all, x->last_round);
        }
        if (x->is_spent) {
            to->spent_ids[to->spent_ids_n++] = x->id;
        }
    }
    arena_fini(&mem);
    return e;
}

// ---- gaps

static enum err find_gapless(const struct karchive *a, const struct kchoice *c,
                             struct restore_choice *to)
{
    struct arena mem = {0};
    enum err e = ERR_OK;
    int left = GAPLESS_SEARCH_MAX;
    for (size_t i = c->listing.points_n; i-- > 0 && left && !e && !to->gapless.name.n;) {
        const struct kpoint_name *name = &c->listing.points[i];
        struct backup_point *p;
        if (name->round >= c->point->round) {
            continue;
        }
        left--;
        arena_reset(&mem);
        e = kpoint_get(a->call, a->prefix, name, &mem, &p);
        if (!e && !p->gap_count) {
            to->gapless = khistory_describe(name, a->mem);
        }
        e = e == ERR_NOTFOUND || e == ERR_CORRUPT ? ERR_OK : e;
    }
    arena_fini(&mem);
    return e;
}

static void add_gaps(const struct backup_point *p, struct arena *mem, struct restore_choice *to)
{
    to->gap_count = p->gap_count;
    to->gaps = arena_alloc(mem, ((size_t)p->gaps_n + 1) * sizeof(*to->gaps));
    for (int32_t i = 0; i < p->gaps_n; i++) {
        to->gaps[to->gaps_n++] = arena_copy(mem, p->gaps[i]);
    }
}

// Lowers *ms to the time at which a partition with a gap was last whole. During an upgrade, a
// leader of an earlier release fills the gap with its own state.
static enum err note_gap(const struct karchive *a, const struct backup_topic *t, int32_t index,
                         int64_t *ms)
{
    const struct backup_partition *x = &t->partitions[index];
    bool has_gap = x->gap == KPOINT_OFFLINE || x->gap == KPOINT_BEHIND;
    if (!has_gap || x->saved.as_of_ms < 0 || x->saved.as_of_ms >= *ms) {
        return ERR_OK;
    }
    struct arena mem = {0};
    struct kbackup_state old = {0};
    enum err e = kbackup_state_get(
        a->call, ktier_backup_folder_name(&mem, a->prefix, t->id.bytes, index), &old);
    bool is_filled = !e && old.end >= x->saved.end && old.leader_epoch >= x->log.leader_epoch &&
                     (!a->until_ms || old.time_ms <= a->until_ms);
    *ms = is_filled ? *ms : x->saved.as_of_ms;
    kbackup_state_fini(&old);
    arena_fini(&mem);
    return e == ERR_NOTFOUND || e == ERR_MALFORMED || e == ERR_CORRUPT ? ERR_OK : e;
}

// The offsets of the point may stand for output that a partition with a gap lacks.
static enum err find_safe_offsets(const struct karchive *a, const struct kchoice *c,
                                  const struct kchoice_wish *wish,
                                  struct restore_cluster_response *to)
{
    const struct backup_point *p = c->point;
    const struct kpoint_name *best = NULL;
    int64_t ms = p->time_ms;
    enum err e = ERR_OK;
    for (int32_t i = 0; i < p->topics_n; i++) {
        const struct backup_topic *t = &p->topics[i];
        int32_t n = kchoice_wants(wish, t) ? t->partitions_n : 0;
        for (int32_t k = 0; k < n && !e; k++) {
            e = note_gap(a, t, k, &ms);
        }
    }
    for (size_t i = 0; i < c->listing.points_n && ms < p->time_ms; i++) {
        const struct kpoint_name *name = &c->listing.points[i];
        if (name->round < p->round && (!best || name->time_ms <= ms) &&
            memcmp(&name->generation, &p->generation, sizeof(p->generation)) == 0) {
            best = name;
        }
    }
    if (best) {
        to->points = kmsg_make(a->mem, &kmsg_restore_point, 1);
        to->points[to->points_n++] = khistory_describe(best, a->mem);
    }
    return e;
}

// ---- the responses

enum err khistory_choose(const struct karchive *a, const struct restore_cluster_request *q,
                         const struct kmsg_uuid *own, struct restore_cluster_response *response)
{
    struct restore_choice *to = &response->choice;
    struct kchoice_wish wish;
    struct kchoice c = {0};
    (void)khistory_wish_of(q, &wish);
    wish.round_limit = q->round >= 0 && q->round < INT64_MAX ? q->round + 1 : 0;
    wish.topics = q->topics;
    wish.topics_n = q->topics_n;
    enum err e = kchoice_make(&c, a->call, a->prefix, &wish, false);
    to->skipped = c.skipped;
    to->flawed_round = c.flawed_round;
    to->flaw = arena_copy(a->mem, slice_str(c.flaw));
    if (!e && c.point && c.newest) {
        e = add_spent(a, &c, memcmp(&c.newest->generation, own, sizeof(*own)) == 0, to);
    }
    if (!e && c.point) {
        struct kpoint_name name = kpoint_name_of(c.point);
        to->point = khistory_describe(&name, a->mem);
        add_dropped(c.point, a->mem, to);
        add_gone(&c, &wish, a->mem, to);
        add_gaps(c.point, a->mem, to);
        e = to->gap_count ? find_gapless(a, &c, to) : ERR_OK;
        e = e ? e : find_safe_offsets(a, &c, &wish, response);
    }
    kchoice_fini(&c);
    return e;
}

enum err khistory_list(const struct karchive *a, struct restore_cluster_response *to)
{
    struct kchoice c = {0};
    enum err e = kchoice_make(&c, a->call, a->prefix, &(struct kchoice_wish){0}, false);
    size_t n = c.listing.points_n, first = n > POINTS_MAX ? n - POINTS_MAX : 0;
    to->points = kmsg_make(a->mem, &kmsg_restore_point, (int32_t)(n - first));
    for (size_t i = first; i < n && !e; i++) {
        to->points[to->points_n++] = khistory_describe(&c.listing.points[i], a->mem);
    }
    if (!e && c.newest) {
        add_dropped(c.newest, a->mem, &to->choice);
    }
    kchoice_fini(&c);
    return e;
}
