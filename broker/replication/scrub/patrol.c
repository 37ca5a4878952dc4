// SPDX-License-Identifier: Apache-2.0
//
// The patrol goes through the replicas in the order of their names. At each tick it earns the share
// of all bytes that is due in that time, and each segment spends its size. So the work is spread
// over the whole interval. The place is stored at each tick. Model: TigerBeetle's grid scrubber.
#include <stdio.h>
#include <stdlib.h>

#include "broker/replication/replica/manager.h"
#include "broker/replication/scrub/scrubber.h"

#define PLACE_FILE "reeve-scrubbed"

enum {
    // After each part, which bounds the load on a core and on a disk. The short pause is for a pass
    // that has fallen behind, and for what consumers have read.
    PAUSE_MS = 200,
    SHORT_PAUSE_MS = 50,
    BEHIND_ONE_IN = 100,      // of the bytes are due when a pass has fallen behind
    SEGMENT_COST = 64 * 1024, // as bytes, beside its size
    TICKS = 10000,            // in an interval
    TICK_MIN_MS = 100,
    TICK_MAX_MS = 60000,
    READERS_MS = 2000 // between two looks at what consumers have read
};

static int64_t tick_ms(const struct kscrubber *all)
{
    int64_t ms = all->set->scrub_interval_ms / TICKS;
    return !all->set->scrub_interval_ms || ms > TICK_MAX_MS ? TICK_MAX_MS
           : ms < TICK_MIN_MS                               ? TICK_MIN_MS
                                                            : ms;
}

// ---- the place

// Without a valid file, the pass begins again.
static void load_place(struct kstore *s, struct kstore_task *t)
{
    struct kpatrol *x = &((struct kscrubber *)t->owner)->patrol;
    struct buf text = {0};
    if (!plog_small_load(s->env, x->dir, PLACE_FILE, &text)) {
        buf_put(&text, "", 1);
        char *line = (char *)text.p, *rest = strchr(line, ' ');
        if (rest && plog_topic_is_valid(slice_of(line, (size_t)(rest - line)))) {
            memcpy(x->stored.topic, line, (size_t)(rest - line));
            x->stored.partition = (int32_t)strtol(rest, &rest, 10);
            x->stored.offset = strtoll(rest, NULL, 10);
        }
    }
    buf_fini(&text);
}

static void store_place(struct kstore *s, struct kstore_task *t)
{
    const struct kpatrol *x = &((struct kscrubber *)t->owner)->patrol;
    struct buf text = {0};
    buf_fmt(&text, "%s %d %lld\n", x->stored.topic, x->stored.partition,
            (long long)x->stored.offset);
    (void)!plog_small_write(s->env, x->dir, PLACE_FILE, buf_slice(&text));
    buf_fini(&text);
}

static void on_file(struct kstore_task *t)
{
    struct kpatrol *x = &((struct kscrubber *)t->owner)->patrol;
    if (!x->is_loaded) {
        x->place = x->stored;
        x->place.offset = x->place.offset > 0 ? x->place.offset : 0;
    }
    x->is_loaded = true;
    x->uses_file = false;
}

static void use_file(struct kscrubber *all)
{
    struct kpatrol *x = &all->patrol;
    size_t dir = 0;
    while (dir + 1 < all->store->dirs_n && all->store->dirs_failed[dir]) {
        dir++;
    }
    x->dir = all->store->dirs[dir]->path;
    x->stored = x->place;
    x->has_moved = false;
    x->uses_file = true;
    x->file_task = (struct kstore_task){.op = KSTORE_RUN,
                                        .owner = all,
                                        .run = x->is_loaded ? store_place : load_place,
                                        .done = on_file};
    kstore_put(all->store, &x->file_task);
}

static int compare(const struct kreplica *p, struct slice topic, int32_t partition)
{
    struct slice name = p->topic->image->name;
    int order = memcmp(name.p, topic.p, name.n < topic.n ? name.n : topic.n);
    order = order ? order : (name.n > topic.n) - (name.n < topic.n);
    return order ? order : (p->index > partition) - (p->index < partition);
}

// Moves the place to the first replica with records from there on. NULL: the pass has ended.
static struct kreplica *find_place(struct kscrubber *all)
{
    struct kpatrol_place *place = &all->patrol.place;
    struct kreplica *p, *best = NULL;
    TAILQ_FOREACH (p, &all->replicas->all, link) {
        int order = compare(p, slice_str(place->topic), place->partition);
        if (order >= 0 && (order ? p->log.state.local_start : place->offset) < p->log.state.end &&
            kscrubber_may_check(p) &&
            (!best || compare(p, best->topic->image->name, best->index) < 0)) {
            best = p;
        }
    }
    if (!best) {
        all->passes += *place->topic != '\0';
        *place = (struct kpatrol_place){0};
    } else if (compare(best, slice_str(place->topic), place->partition)) {
        *place = (struct kpatrol_place){.partition = best->index};
        snprintf(place->topic, sizeof(place->topic), "%.*s", SLICE_ARG(best->topic->image->name));
    }
    return best;
}

// ---- checks

static void go_on(struct kscrubber *all);

// The active segment ends a replica's turn, although it grows.
static void on_checked(struct kscrub_check *c)
{
    struct kpatrol *x = &c->all->patrol;
    x->runs = false;
    if (c->subject == KSCRUB_OFFSET) {
        x->credit -= (double)c->scrub.sieve.at + SEGMENT_COST;
        x->place.offset = c->has_segment && !c->scrub.is_active ? c->scrub.sieve.end : INT64_MAX;
        x->has_moved = true;
    }
    go_on(c->all);
}

static void begin_check(struct kscrubber *all, struct kreplica *p, enum kscrub_subject subject,
                        int64_t offset)
{
    struct kpatrol *x = &all->patrol;
    bool hurries = subject == KSCRUB_READ || x->credit > x->total / BEHIND_ONE_IN;
    x->runs = true;
    x->has_served_reader = subject == KSCRUB_READ;
    x->check = (struct kscrub_check){.all = all,
                                     .replica = p,
                                     .offset = offset,
                                     .subject = subject,
                                     .pause_ms = hurries ? SHORT_PAUSE_MS : PAUSE_MS,
                                     .compares = subject == KSCRUB_OFFSET,
                                     .done = on_checked};
    kscrub_check_begin(&x->check);
}

static struct kreplica *take_read(struct kreplicas *rm)
{
    struct kreplica *p = rm->has_reads ? TAILQ_FIRST(&rm->all) : NULL;
    while (p && !(p->suspicion.was_read && kscrubber_may_check(p))) {
        p = TAILQ_NEXT(p, link);
    }
    rm->has_reads = p != NULL;
    if (p) {
        p->suspicion.was_read = false;
    }
    return p;
}

// The pass and the consumers take turns.
static void go_on(struct kscrubber *all)
{
    struct kpatrol *x = &all->patrol;
    if (x->runs || !all->set->scrub_interval_ms || kloop_is_stopping(all->loop)) {
        return;
    }
    bool may_pass = x->is_loaded && x->credit > 0;
    struct kreplica *p = may_pass && x->has_served_reader ? NULL : take_read(all->replicas);
    if (p) {
        begin_check(all, p, KSCRUB_READ, p->suspicion.read_base);
    } else if (may_pass && (p = find_place(all))) {
        begin_check(all, p, KSCRUB_OFFSET, x->place.offset);
    } else if (may_pass) {
        x->credit = 0;
    }
    x->has_served_reader &= p != NULL;
}

// The pass is planned for nine tenths of the interval, because logs grow and brokers restart.
static void earn(struct kscrubber *all, int64_t ms)
{
    double total = 0;
    const struct kreplica *p;
    TAILQ_FOREACH (p, &all->replicas->all, link) {
        if (!kreplica_is_closed(p) && p->log.state.bytes) {
            total += (double)p->log.state.bytes + (double)p->log.state.segments * SEGMENT_COST;
        }
    }
    struct kpatrol *x = &all->patrol;
    x->total = total;
    x->credit += total * (double)ms / (0.9 * (double)all->set->scrub_interval_ms);
    x->credit = x->credit < total ? x->credit : total;
}

static void on_tick(void *owner)
{
    struct kscrubber *all = owner;
    struct kpatrol *x = &all->patrol;
    kloop_after(all->loop, &x->timer, tick_ms(all));
    if (!all->set->scrub_interval_ms || kloop_is_stopping(all->loop) || !all->meta->ready) {
        return;
    }
    if (!x->uses_file && (!x->is_loaded || x->has_moved)) {
        use_file(all);
    }
    earn(all, tick_ms(all));
    go_on(all);
}

static void on_read(void *owner)
{
    go_on(owner);
}

void kpatrol_run(struct kscrubber *all)
{
    struct kpatrol *x = &all->patrol;
    if (x->check.timer.place && kloop_is_stopping(all->loop)) { // a stop waits for no timer
        kloop_cancel(all->loop, &x->check.timer);
        x->check.timer.fire(&x->check);
    }
    if (all->replicas->has_reads && !x->runs && !x->readers_timer.place &&
        all->set->scrub_interval_ms) {
        kloop_after(all->loop, &x->readers_timer, READERS_MS);
    }
}

void kpatrol_init(struct kscrubber *all)
{
    ktimer_init(&all->patrol.timer, on_tick, all);
    ktimer_init(&all->patrol.readers_timer, on_read, all);
    kloop_after(all->loop, &all->patrol.timer, tick_ms(all));
}
