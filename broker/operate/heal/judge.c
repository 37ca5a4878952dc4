// SPDX-License-Identifier: Apache-2.0
//
// Decides which brokers are gone, slow, new or drained.
//
//   UNKNOWN --> FILLING <--> SERVING <--> DRAINED          a gone broker that has lost replicas:
//                  ^            |                                  VACATED --> FILLING
//                  '--- SLOW <--'
//
// A disk may be slow only under load, and then looks well after its replicas have left. So each
// further strike keeps the broker out for longer, and the last one until it is restarted.
#include <stdlib.h>
#include <string.h>

#include "broker/operate/heal/planner.h"

enum {
    OUTAGES_OF_GONE = 4, // a broker that keeps failing is as good as gone
    SLOW_RATIO = 5,      // to the delay of the brokers that write about as much
    SLOW_ROUNDS = 3,
    AVERAGED_ROUNDS = 4,
    BROKERS_PER_SLOW = 5, // if more are slow, the load is too high, and would only move
    STRIKES_MAX = 3,
    STRIKE_FACTOR = 4,
    FORGIVEN_DELAYS = 96 // of good service, after which the strikes are forgotten: a day
};

// ---- presence

struct kheal_watch kheal_watch_new(int64_t epoch, int64_t now_ms)
{
    return (struct kheal_watch){
        .epoch = epoch, .changed_at = now_ms, .load = {.delay_ms = -1, .added_at = -1}};
}

void kheal_watch_presence(struct kheal_watch *w, const struct kheal_conf *conf, int64_t epoch,
                          int64_t now_ms)
{
    if (epoch == w->epoch) {
        return;
    }
    if (w->epoch >= 0) {
        bool begins = !w->outages || now_ms - w->changed_at >= kheal_calm_ms(conf);
        w->trouble_at = begins ? now_ms : w->trouble_at;
        w->outages = begins ? 1 : w->outages + 1;
    }
    w->epoch = epoch;
    w->changed_at = now_ms;
}

static bool is_gone(const struct kheal_cluster *c, const struct kheal_watch *w)
{
    int64_t steady_ms = c->now_ms - w->changed_at;
    bool keeps_failing =
        w->outages >= OUTAGES_OF_GONE && c->now_ms - w->trouble_at >= c->conf.delay_ms;
    return w->epoch < 0 ? steady_ms >= c->conf.delay_ms || keeps_failing
                        : steady_ms < kheal_calm_ms(&c->conf) && keeps_failing;
}

void kheal_take_brokers(struct kheal_planner *p)
{
    const struct kheal_cluster *c = p->c;
    p->has_racks = true;
    for (int32_t b = 0; b < c->brokers_n; b++) {
        const struct kheal_broker *x = &c->brokers[b];
        int32_t rack = x->rack ? 0 : -1;
        while (x->rack && !(c->brokers[rack].rack && !strcmp(c->brokers[rack].rack, x->rack))) {
            rack++;
        }
        p->brokers[b] = (struct kheal_standing){
            .is_up = x->watch.epoch >= 0, .is_gone = is_gone(c, &x->watch), .rack = rack};
        p->has_racks &= x->rack || !p->brokers[b].is_up;
    }
    for (const struct kheal_partition *x = c->partitions; x < c->partitions + c->partitions_n;
         x++) {
        for (const struct kheal_replica *r = x->replicas; r < x->replicas + x->replicas_n; r++) {
            struct kheal_standing *s = &p->brokers[r->broker];
            s->replicas++;
            s->has_offline |= r->is_offline;
            s->growth += r->is_added && x->bytes > 0 ? x->bytes : 0;
            if (r->is_added) {
                c->brokers[r->broker].watch.load.added_at = c->now_ms;
            }
        }
    }
}

// ---- slowness

// A slow leader sees all its followers lag, so most of a follower's leaders have to agree, and one
// alone is not believed. Returns the lower median of their reports, or -1.
static int64_t lag_of(const int64_t *sorted, int32_t n)
{
    return n > 1 ? sorted[(n - 1) / 2] : -1;
}

static int by_value(const void *x, const void *y)
{
    int64_t a = *(const int64_t *)x, b = *(const int64_t *)y;
    return (a > b) - (a < b);
}

// Returns for each broker how long it delays a write, or -1 if this round has no evidence. The
// watches keep the latest evidence, because a light load does not reach all brokers in each round.
static int64_t *measure_delays(const struct kheal_planner *p)
{
    const struct kheal_cluster *c = p->c;
    size_t n = (size_t)c->brokers_n;
    int64_t *delays = arena_alloc(p->mem, n * sizeof(*delays));
    int64_t *lags = arena_alloc(p->mem, n * n * sizeof(*lags));
    int32_t *lags_n = arena_zalloc(p->mem, n * sizeof(*lags_n));
    for (const struct kheal_broker *x = c->brokers; x < c->brokers + n; x++) {
        for (const struct kheal_lag *l = x->lags; l < x->lags + x->lags_n; l++) {
            if (lags_n[l->follower] < c->brokers_n) {
                lags[(size_t)l->follower * n + (size_t)lags_n[l->follower]++] = l->ms;
            }
        }
    }
    for (size_t b = 0; b < n; b++) {
        const struct kheal_broker *x = &c->brokers[b];
        qsort(&lags[b * n], (size_t)lags_n[b], sizeof(*lags), by_value);
        int64_t lag = lag_of(&lags[b * n], lags_n[b]);
        int64_t own = x->report == KHEAL_REPORTED ? x->write_ms : c->conf.interval_ms;
        // A lag is only a sample, so it cannot speak for a broker.
        lag = lag >= c->conf.slow_ms ? lag : -1;
        delays[b] = x->report == KHEAL_UNREPORTED ? -1 : own > lag ? own : lag;
        struct kheal_load *load = &c->brokers[b].watch.load;
        load->delay_ms = delays[b] < 0 ? load->delay_ms : delays[b];
        load->written_bytes += (x->written_bytes - load->written_bytes) / AVERAGED_ROUNDS;
    }
    return delays;
}

// A broker that writes much more than the others is busy, and so would be its successor.
static bool is_outlier(const struct kheal_planner *p, int32_t b)
{
    const struct kheal_load *own = &p->c->brokers[b].watch.load;
    int32_t peers = 0, faster = 0;
    for (int32_t k = 0; k < p->c->brokers_n; k++) {
        const struct kheal_load *other = &p->c->brokers[k].watch.load;
        if (k != b && p->brokers[k].is_up && other->delay_ms >= 0 &&
            other->written_bytes >= own->written_bytes / 2) {
            peers++;
            faster += other->delay_ms * SLOW_RATIO <= own->delay_ms;
        }
    }
    return faster * 2 > peers;
}

static void weigh(const struct kheal_planner *p, int32_t b, int64_t passed_ms)
{
    const struct kheal_conf *conf = &p->c->conf;
    struct kheal_load *w = &p->c->brokers[b].watch.load;
    bool is_marked = p->c->brokers[b].record.role == KHEAL_SLOW;
    bool is_slow = conf->slow_ms && w->delay_ms >= conf->slow_ms && (is_marked || is_outlier(p, b));
    int64_t most = SLOW_ROUNDS * conf->interval_ms;
    int64_t suspicion = w->suspicion_ms + (is_slow ? passed_ms : -passed_ms);
    w->suspicion_ms = suspicion < 0 ? 0 : suspicion > most ? most : suspicion;
    w->slow_ms += is_slow && is_marked ? passed_ms : 0;
    w->fine_ms = is_slow ? 0 : w->fine_ms + passed_ms;
}

bool kheal_needs_restart(const struct kheal_record *r)
{
    return r->strikes >= STRIKES_MAX;
}

static bool has_recovered(const struct kheal_cluster *c, const struct kheal_broker *x)
{
    int64_t hold_ms = c->conf.delay_ms * (x->record.strikes > 1 ? STRIKE_FACTOR : 1);
    return !c->conf.slow_ms ||
           (!kheal_needs_restart(&x->record) && x->watch.load.fine_ms >= hold_ms);
}

static void judge_slowness(struct kheal_planner *p, int64_t passed_ms)
{
    struct kheal_cluster *c = p->c;
    const int64_t *delays = measure_delays(p);
    int32_t up = 0, slow = 0;
    for (int32_t b = 0; b < c->brokers_n; b++) {
        up += p->brokers[b].is_up;
        slow += p->brokers[b].is_up && c->brokers[b].record.role == KHEAL_SLOW;
    }
    for (int32_t b = 0; b < c->brokers_n; b++) {
        struct kheal_broker *x = &c->brokers[b];
        if (delays[b] < 0) {
            continue;
        }
        bool is_marked = x->record.role == KHEAL_SLOW;
        weigh(p, b, passed_ms);
        bool is_forgiven =
            !is_marked && x->watch.load.fine_ms / FORGIVEN_DELAYS >= c->conf.delay_ms;
        if (x->record.strikes && (is_forgiven || x->record.process != x->process)) {
            x->record.strikes = 0;
            x->record.process = 0;
        }
        if (is_marked && has_recovered(c, x)) {
            x->record.role = KHEAL_FILLING;
            x->record.position = INT64_MAX;
        } else if (!is_marked && x->watch.load.suspicion_ms >= SLOW_ROUNDS * c->conf.interval_ms &&
                   (!slow || (slow + 1) * BROKERS_PER_SLOW <= up)) {
            x->record = (struct kheal_record){
                .role = KHEAL_SLOW, .strikes = x->record.strikes + 1, .process = x->process};
            x->watch.load.slow_ms = 0;
            slow++;
        }
    }
}

bool kheal_may_lose_replicas(const struct kheal_planner *p, int32_t broker)
{
    const struct kheal_broker *x = &p->c->brokers[broker];
    return x->record.role == KHEAL_SLOW && p->brokers[broker].is_up && !x->watch.load.fine_ms &&
           x->watch.load.slow_ms >= p->c->conf.delay_ms;
}

// ---- roles

// A broker that was there before all topics has had its share of them. Without any records, a
// broker with replicas is taken for an old one, because a restart renews its epoch.
static bool is_new(const struct kheal_planner *p, int32_t b, bool has_records)
{
    bool has_older_topic = false;
    for (int32_t i = 0; i < p->c->partitions_n && !has_older_topic; i++) {
        has_older_topic = p->c->partitions[i].created < p->c->brokers[b].watch.epoch;
    }
    return has_older_topic && (has_records || !p->brokers[b].replicas);
}

static enum kheal_role next_role(const struct kheal_planner *p, int32_t b, bool has_records)
{
    const struct kheal_broker *x = &p->c->brokers[b];
    const struct kheal_standing *s = &p->brokers[b];
    if ((x->watch.has_lost_replicas || s->is_spurned) && !s->replicas) {
        return KHEAL_DRAINED;
    }
    switch (x->record.role) {
    case KHEAL_UNKNOWN:
        if (!s->is_up) {
            return s->replicas && !has_records ? KHEAL_SERVING : KHEAL_UNKNOWN;
        }
        return is_new(p, b, has_records) ? KHEAL_FILLING : KHEAL_SERVING;
    case KHEAL_FILLING:
        return x->watch.has_lost_replicas ? KHEAL_SERVING : KHEAL_FILLING;
    case KHEAL_VACATED:
        return s->is_up && !s->is_gone && x->watch.epoch != x->record.position ? KHEAL_FILLING
                                                                               : KHEAL_VACATED;
    case KHEAL_DRAINED:
        return s->replicas ? KHEAL_SERVING : KHEAL_DRAINED;
    default:
        return x->record.role;
    }
}

static void judge_roles(struct kheal_planner *p)
{
    struct kheal_cluster *c = p->c;
    bool has_records = false;
    for (int32_t b = 0; b < c->brokers_n; b++) {
        has_records |= c->brokers[b].record.role != KHEAL_UNKNOWN;
    }
    bool is_user_done = c->now_ms - c->memory.reassigned_at >= kheal_calm_ms(&c->conf);
    for (int32_t b = 0; b < c->brokers_n; b++) {
        struct kheal_broker *x = &c->brokers[b];
        enum kheal_role role = next_role(p, b, has_records);
        if (role != x->record.role) {
            x->record.role = role;
            x->record.position = role == KHEAL_FILLING ? x->watch.epoch : 0;
        }
        x->watch.has_lost_replicas &= !is_user_done;
    }
}

void kheal_judge(struct kheal_planner *p)
{
    struct kheal_cluster *c = p->c;
    // One late round must not outweigh several punctual ones.
    int64_t passed_ms = c->memory.judged_at < 0 ? 0 : c->now_ms - c->memory.judged_at;
    passed_ms = passed_ms < c->conf.interval_ms ? passed_ms : c->conf.interval_ms;
    c->memory.judged_at = c->now_ms;
    for (int32_t b = 0; b < c->brokers_n; b++) {
        struct kheal_load *w = &c->brokers[b].watch.load;
        struct kheal_standing *s = &p->brokers[b];
        if (c->brokers[b].report == KHEAL_REPORTED) {
            w->offline_ms = s->has_offline ? w->offline_ms + passed_ms : 0;
        }
        s->has_lost_disk = s->has_offline && w->offline_ms >= c->conf.delay_ms;
    }
    judge_roles(p);
    judge_slowness(p, passed_ms);
}
