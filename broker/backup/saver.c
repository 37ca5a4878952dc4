// SPDX-License-Identifier: Apache-2.0
#include "broker/backup/saver.h"

#include <stdio.h>

#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/backup/archive.h"
#include "broker/backup/contents.h"
#include "broker/config/remote.h"
#include "broker/coordination/group/kgroup.h"
#include "broker/coordination/runtime/coordinators.h"

enum {
    ROUND_MS_MIN = 50,
    LOOK_MS = 1000, // between two looks at the settings and at which objects are this broker's
    STEP_MS = 1,    // between two objects, so that requests are served
    REPEAT_MS_FIRST = 10000,
    REPEAT_MS_MAX = 3600000,
    FAILURES_TO_TELL = 4,
    NO_ROUND = INT32_MAX // in place of the object that has its turn
};

static int64_t least(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t round_ms(const struct ksaver *s)
{
    int64_t ms = least(s->remote->set->remote_backup_ms / 2, REPEAT_MS_MAX);
    return ms < ROUND_MS_MIN ? ROUND_MS_MIN : ms;
}

static struct ksaver_object *current(struct ksaver *s)
{
    return &s->objects[s->object - KSAVED_CLUSTER];
}

// ---- one object

static void next(struct ksaver *s)
{
    buf_fini(&s->bytes);
    s->object++;
    s->pause_ms = 0;
    kloop_after(s->remote->loop, &s->timer, STEP_MS);
}

static void succeed(struct ksaver *s)
{
    current(s)->checked = s->taken;
    current(s)->version = s->version;
    next(s);
}

static void fail(struct ksaver *s, const char *why)
{
    snprintf(s->why, sizeof(s->why), "%s", why);
    s->has_failed = true;
    next(s);
}

static enum err put(struct ktransfer *t)
{
    struct ksaver *s = (struct ksaver *)t;
    struct arena mem = {0};
    enum err e = karchive_put(&(struct karchive){&t->call, s->prefix, s->generation, .mem = &mem},
                              s->object, buf_slice(&s->bytes));
    arena_fini(&mem);
    return e;
}

static void on_put(struct ktransfer *t)
{
    struct ksaver *s = (struct ksaver *)t;
    struct ksaver_object *o = current(s);
    o->is_written = !t->err; // a write that has failed may have taken effect
    if (t->err) {
        fail(s, t->call.why);
        return;
    }
    o->digest = ksaved_digest(buf_slice(&s->bytes));
    if (o->repeats.ns <= s->taken.ns) {
        o->repeat_ms = o->repeat_ms ? least(2 * o->repeat_ms, REPEAT_MS_MAX) : REPEAT_MS_FIRST;
        o->repeats = mono_add_ms(s->taken, o->repeat_ms);
    }
    succeed(s);
}

// A broker that is cut off may have been replaced, and must not write its old state again.
static bool needs_write_anyway(const struct ksaver *s, const struct ksaver_object *o)
{
    const struct kloop *loop = s->remote->loop;
    return !o->is_written || (o->repeats.ns <= loop->env->now.ns && !loop->health.is_cut_off);
}

static void save(struct ksaver *s, const void *content)
{
    struct kremote *r = s->remote;
    const struct ksaver_object *o = current(s);
    ksaved_encode(&s->bytes, s->object, r->env->wall.ms, content);
    if (!needs_write_anyway(s, o) && o->digest == ksaved_digest(buf_slice(&s->bytes))) {
        succeed(s);
    } else if (!kowner_permits(r)) { // the object keeps its turn
        buf_fini(&s->bytes);
        s->pause_ms = least(2 * s->pause_ms + STEP_MS, LOOK_MS);
        kloop_after(r->loop, &s->timer, s->pause_ms);
    } else {
        s->transfer = (struct ktransfer){.kind = KTRANSFER_OTHER, .run = put, .done = on_put};
        ktransfer_begin(&r->transfers, &s->transfer);
    }
}

static void on_positions(struct kpositions *op)
{
    struct ksaver *s = op->owner;
    if (!kloop_is_stopping(s->remote->loop) && op->error) {
        fail(s, "a share coordinator does not tell the offsets of a share group");
    } else if (!kloop_is_stopping(s->remote->loop)) {
        save(s, &op->result);
    }
    kpositions_fini(op);
}

static void take_turn(struct ksaver *s)
{
    const struct kmetadata *meta = s->remote->meta;
    s->taken = s->remote->env->now;
    s->version = meta->version;
    if (s->object != KSAVED_CLUSTER) {
        s->positions = (struct kpositions){.done = on_positions, .owner = s};
        if (!kpositions_begin(&s->positions, s->coordinators, s->object)) {
            on_positions(&s->positions);
        }
    } else if (current(s)->version == meta->version && !needs_write_anyway(s, current(s))) {
        succeed(s);
    } else {
        struct arena mem = {0};
        save(s, kcontents_of(meta, &mem));
        arena_fini(&mem);
    }
}

// ---- rounds

// Finds out which objects this broker writes. Returns whether one of them is not in the bucket yet.
static bool follow_roles(struct ksaver *s)
{
    struct kremote *r = s->remote;
    struct kprefix_claim own;
    bool saves = kowner_own_claim(r, &own) && r->set->remote_backup_ms >= 0 &&
                 r->owner.state != KOWNER_ANOTHERS;
    if (memcmp(own.id, s->generation.bytes, KTIER_ID) != 0) {
        memcpy(s->generation.bytes, own.id, KTIER_ID);
        s->objects_n = 0;
    }
    const struct ktopic *groups = ktopics_get(&r->meta->topics, SLICE_LIT(KGROUPS_TOPIC));
    size_t n = saves ? 1 + (size_t)(groups ? groups->image->partitions_n : 0) : 0;
    mem_grow((void **)&s->objects, &s->objects_cap, n, sizeof(*s->objects));
    bool has_new = false;
    for (size_t i = 0; i < n; i++) {
        struct ksaver_object *o = &s->objects[i];
        bool is_ours =
            i ? kgroup_is_loaded(s->coordinators->groups.core, (int32_t)i - 1) : kowner_speaks(r);
        if (i >= s->objects_n || o->is_ours != is_ours) {
            struct mono oldest = mono_add_ms(r->env->now, -2 * round_ms(s)); // its last broker's
            *o = (struct ksaver_object){.is_ours = is_ours, .checked = oldest};
        }
        has_new |= is_ours && !o->is_written;
    }
    s->objects_n = n;
    return has_new;
}

static void end_round(struct ksaver *s)
{
    s->failures = s->has_failed ? s->failures + (s->failures < FAILURES_TO_TELL) : 0;
    if (s->failures >= FAILURES_TO_TELL) {
        log_some(&s->remote->env->log, LOG_WARN, LOG_ONE, 0,
                 "the backup of the cluster's metadata and groups falls behind: %s", s->why);
    }
    s->has_failed = false;
    s->object = NO_ROUND;
}

static void on_timer(void *saver)
{
    struct ksaver *s = saver;
    struct kremote *r = s->remote;
    if (kloop_is_stopping(r->loop)) {
        return;
    }
    bool is_urgent = follow_roles(s) || s->failures || s->saw_restore;
    if (s->object == NO_ROUND) {
        int64_t pause_ms = is_urgent ? least(round_ms(s), LOOK_MS) : round_ms(s);
        int64_t left_ms = pause_ms - mono_diff_ms(r->env->now, s->began);
        if (left_ms > 0) {
            kloop_after(r->loop, &s->timer, least(left_ms, LOOK_MS));
            return;
        }
        s->began = r->env->now;
        s->saw_restore = r->owner.claim.is_restoring && kowner_speaks(r);
        s->object = KSAVED_CLUSTER;
    }
    int32_t end = (int32_t)s->objects_n + KSAVED_CLUSTER;
    while (s->object < end && !current(s)->is_ours) {
        s->object++;
    }
    if (s->object < end) {
        take_turn(s);
    } else {
        end_round(s);
        kloop_after(r->loop, &s->timer, r->set->remote_backup_ms < 0 ? LOOK_MS : STEP_MS);
    }
}

// ---- life

void ksaver_init(struct ksaver *s, struct kremote *remote, struct kcoordinators *coordinators)
{
    *s = (struct ksaver){0};
    if (remote->bucket) {
        *s = (struct ksaver){.remote = remote,
                             .coordinators = coordinators,
                             .began = remote->env->now,
                             .object = NO_ROUND,
                             .prefix = remote->conf->prefix};
        ktimer_init(&s->timer, on_timer, s);
        kloop_after(remote->loop, &s->timer, ROUND_MS_MIN);
    }
}

void ksaver_fini(struct ksaver *s)
{
    kpositions_fini(&s->positions);
    buf_fini(&s->bytes);
    mem_free(s->objects);
}

int64_t ksaver_lag_ms(const struct ksaver *s)
{
    int64_t most = -1;
    for (size_t i = 0; i < s->objects_n; i++) {
        int64_t ms = mono_diff_ms(s->remote->env->now, s->objects[i].checked);
        most = s->objects[i].is_ours && ms > most ? ms : most;
    }
    return most;
}

void ksaver_find(const struct ksaver *s, struct kfindings *to)
{
    if (s->failures >= FAILURES_TO_TELL) {
        kfindings_add(to, "cluster_backup_fails", KFINDING_DEGRADED,
                      "the backup of the cluster's metadata and groups falls behind: %s", s->why);
    }
}
