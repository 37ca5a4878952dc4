// SPDX-License-Identifier: Apache-2.0
#include <stdarg.h>
#include <stdio.h>

#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/replication/mirror/parts.h"

enum {
    RETRY_MIN_MS = 50,
    RETRY_MAX_MS = 2000,
    DOUBT_MS = 3000,     // a broker of the source with old metadata may seem to lack records
    DEPOSED_MS = 300000, // the same if its epoch is known to be old; a restored source stays so
    PAUSE_MIN_MS = 5000, // a shorter one is usual, and counts as none
    LAG_MIN_SYNCS = 120, // of link.sync.interval.ms; the same for a lag, as during the first copy
    TROUBLE_MAX = 600
};

// ---- life

static void on_replica(void *copy, bool has_stopped)
{
    if (has_stopped) {
        kcopy_end(copy);
    }
}

void kcopy_new(struct ksource *s, struct kreplica *p, const struct kmirror *m)
{
    struct kcopy *c = p->copy = mem_alloc(sizeof(*c));
    *c = (struct kcopy){.replica = p,
                        .source = s,
                        .users = 1,
                        .watch = {.on_event = on_replica, .owner = c},
                        .state = m->state,
                        .since_ms = m->since_ms,
                        .settled = -1,
                        .first_epoch = p->core.epoch,
                        .is_own = m->is_own,
                        .tombstones_ms = m->tombstones_ms,
                        .source_start = -1,
                        .source_end = -1,
                        .synced_ms = s->all->env->wall.ms};
    LIST_INSERT_HEAD(&p->watches, &c->watch, link);
    LIST_INSERT_HEAD(&s->copies, c, of_source);
    kstart_load(c);
    kcopy_move(c, &s->fresh);
}

bool kcopy_release(struct kcopy *c)
{
    bool goes_on = c->replica;
    if (--c->users == 0) {
        mem_free(c->trouble);
        mem_free(c);
    }
    return goes_on;
}

void kcopy_interrupt(struct kcopy *c)
{
    c->history.is_verified = false;
    if (c->lane) {
        c->heard_ms = kcopy_heard_ms(c);
        c->synced_ms = c->history.next == c->source_end ? c->heard_ms : c->synced_ms;
        c->lane->is_stale = true;
        c->lane = NULL;
    }
}

void kcopy_end(struct kcopy *c)
{
    kcopy_interrupt(c);
    kcut_cancel(c);
    kcopy_move(c, NULL);
    LIST_REMOVE(&c->watch, link);
    LIST_REMOVE(c, of_source);
    c->replica->copy = NULL;
    c->replica->is_surely_mirror = false;
    c->replica->hole_end = 0;
    c->replica = NULL;
    kcopy_release(c);
}

void kcopy_move(struct kcopy *c, struct kcopies *to)
{
    if (c->queue) {
        TAILQ_REMOVE(c->queue, c, in_queue);
    }
    c->queue = to;
    if (to) {
        TAILQ_INSERT_TAIL(to, c, in_queue);
    }
}

// A response leaves out the partitions that have nothing new.
int64_t kcopy_heard_ms(const struct kcopy *c)
{
    bool is_idle = c->lane && c->is_listed && c->history.next == c->source_end;
    return is_idle && c->lane->heard_ms > c->heard_ms ? c->lane->heard_ms : c->heard_ms;
}

// ---- failures

void kcopy_set_trouble(struct kcopy *c, const char *text)
{
    mem_free(c->trouble);
    c->trouble = text ? mem_strdup(text) : NULL;
}

void kcopy_retry(struct kcopy *c, const char *fmt, ...)
{
    struct ksource *s = c->source;
    struct mono now = s->all->env->now;
    char text[TROUBLE_MAX];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    kcopy_set_trouble(c, text);
    kcopy_interrupt(c);
    kcopy_move(c, &s->delayed);
    if (!s->retry.place) {
        bool is_new = mono_diff_ms(now, s->delayed_at) > 2 * (int64_t)RETRY_MAX_MS;
        s->retry_ms = is_new ? RETRY_MIN_MS : s->retry_ms + s->retry_ms / 2 + RETRY_MIN_MS;
        s->retry_ms = s->retry_ms < RETRY_MAX_MS ? s->retry_ms : RETRY_MAX_MS;
        s->delayed_at = now;
        kloop_after(s->all->loop, &s->retry, s->retry_ms);
    }
}

// The new state of the mirror ends this copy. Until then it comes here again.
void kcopy_stop(struct kcopy *c, const char *why)
{
    struct kmirrors *all = c->source->all;
    const struct kreplica *p = c->replica;
    struct slice topic = p->topic->image->name;
    struct kcluster_change *change =
        kchange_message(all->replicas->admin, KCLUSTER_CONFIGURE_ENTITY, topic);
    struct kmirror m = kmirror_of(all->meta, p->topic);
    m.state = KMIRROR_STOPPED;
    m.why = slice_str(arena_fmt(&change->mem, "partition %d: %s, at offset %lld or before",
                                p->index, why, (long long)c->history.next));
    log_some(&all->env->log, LOG_ERROR, LOG_MANY, 0,
             "the mirror %.*s stops, and keeps its records; %.*s", SLICE_ARG(topic),
             SLICE_ARG(m.why));
    kmirror_put(change, topic, &m, all->env->wall.ms);
    kchange_send(all->replicas->admin, change);
    kcopy_retry(c, "%s", why);
}

static void doubt(struct kcopy *c, const char *why)
{
    struct mono now = c->source->all->env->now;
    c->doubted = c->doubted.ns ? c->doubted : now;
    bool is_deposed = c->leader_epoch >= 0 && c->leader_epoch < c->highest_epoch;
    if (mono_diff_ms(now, c->doubted) >= (is_deposed ? DEPOSED_MS : DOUBT_MS)) {
        kcopy_stop(c, why);
    } else {
        kcopy_retry(c, "%s", is_deposed ? "the source names a leader of an earlier epoch" : why);
    }
}

#define TRUNCATED "the source was truncated, and lacks records that the mirror has"

// ---- responses

void kcopy_on_leader(struct kcopy *c, int32_t epoch)
{
    c->doubted = epoch == c->leader_epoch ? c->doubted : (struct mono){0};
    c->leader_epoch = epoch;
    c->highest_epoch = epoch > c->highest_epoch ? epoch : c->highest_epoch;
}

void kcopy_on_start(struct kcopy *c, int64_t source_start)
{
    struct khistory *h = &c->history;
    if (source_start <= c->refused) {
        doubt(c, TRUNCATED);
    } else {
        h->has_hole |= source_start > h->next;
        h->next = source_start;
        h->has_last = false; // there is nothing to compare it with
        kcopy_move(c, &c->source->unplaced);
    }
}

static void on_error(struct kcopy *c, int16_t error)
{
    if (error == KERR_OFFSET_OUT_OF_RANGE) {
        c->refused = khistory_fetch_offset(&c->history);
        c->last_epoch = -1; // the source may have forgotten it
        kcopy_interrupt(c);
        kcopy_move(c, &c->source->lost);
    } else if (error == KERR_TOPIC_AUTHORIZATION_FAILED) {
        kcopy_retry(c, "no ACL at the source allows the link's user to Read this topic");
    } else {
        kcopy_retry(c, "the source responds with %s", kerr_name(error));
    }
}

// After the source's delete.retention.ms, compaction may have removed tombstones and markers of
// records that the mirror has. A link that lags so much misses them like one that pauses.
static void guard_pause(struct kcopy *c, int64_t source_end)
{
    const struct kmirrors *all = c->source->all;
    const struct ktopic_conf *own = &c->replica->topic->conf;
    int64_t own_ms = own->cleanup & KCLEANUP_COMPACT ? own->delete_retention_ms : -1;
    int64_t kept_ms = c->tombstones_ms ? c->tombstones_ms : own_ms;
    int64_t pause_ms = all->env->wall.ms - c->heard_ms;
    int64_t lag_ms = all->env->wall.ms - (c->synced_ms > c->since_ms ? c->synced_ms : c->since_ms);
    bool has_paused = pause_ms > PAUSE_MIN_MS && pause_ms > kept_ms;
    bool lags = lag_ms > LAG_MIN_SYNCS * (int64_t)all->set->link_sync_ms && lag_ms > kept_ms;
    if (kept_ms >= 0 && c->history.has_last && (has_paused || lags)) {
        c->history.guarded_end = source_end;
    }
}

static void note_progress(struct kcopy *c, const struct fetch_response_partition *from,
                          bool has_records)
{
    const struct khistory *h = &c->history;
    int64_t now_ms = c->source->all->env->wall.ms;
    bool is_synced = h->next >= from->high_watermark;
    c->source_start = from->log_start_offset <= from->high_watermark ? from->log_start_offset : -1;
    c->source_end = from->high_watermark;
    c->is_listed = true;
    c->heard_ms = has_records || is_synced ? now_ms : c->heard_ms;
    if (is_synced) {
        c->synced_ms = now_ms;
    } else if (has_records && h->last.max_timestamp > c->synced_ms) {
        c->synced_ms = h->last.max_timestamp < now_ms ? h->last.max_timestamp : now_ms;
    }
}

struct slice kcopy_on_fetched(struct kcopy *c, const struct fetch_response_partition *from,
                              struct buf *filler)
{
    struct khistory *h = &c->history;
    struct slice fresh = SLICE_NULL;
    if (from->error_code) {
        on_error(c, from->error_code);
        return fresh;
    }
    if (from->diverging_epoch.epoch >= 0) {
        doubt(c, TRUNCATED);
        return fresh;
    }
    if ((from->records.n || h->has_hole) && !kpart_has_enough(&c->replica->core)) {
        kcopy_retry(c, "it has fewer replicas in sync than min.insync.replicas");
        return fresh;
    }
    c->heard_ms = kcopy_heard_ms(c);
    c->synced_ms = h->next == c->source_end ? c->heard_ms : c->synced_ms;
    guard_pause(c, from->high_watermark);
    c->stored.heard_ms = c->heard_ms;
    c->stored.synced_ms = c->synced_ms;
    const struct khistory was = *h;
    int64_t asked = khistory_fetch_offset(h);
    enum khistory_verdict verdict = khistory_leaps(h, from->records, from->high_watermark)
                                        ? KHISTORY_DAMAGED
                                        : khistory_take(h, from->records, &fresh);
    if (verdict == KHISTORY_DAMAGED) {
        kcopy_retry(c, "the source has sent a damaged batch at offset %lld or later",
                    (long long)asked);
    } else if (verdict == KHISTORY_DIVERGES) {
        doubt(c, "the source was truncated, and has other records than the mirror");
    } else if (verdict == KHISTORY_THINNED) {
        kcopy_stop(
            c, "the link has paused or lagged for longer than delete.retention.ms, and the source "
               "may have compacted tombstones away");
    } else {
        bool is_behind = from->high_watermark < h->next;
        c->last_epoch = fresh.n ? h->last.leader_epoch : c->last_epoch;
        c->doubted = is_behind ? c->doubted : (struct mono){0};
        kcopy_set_trouble(c, is_behind ? "the source's high watermark is below the mirror's end"
                                       : NULL);
        note_progress(c, from, fresh.n > 0);
        kstart_follow(c);
        fresh = was.has_hole ? kstart_pass_hole(c, &was, fresh, filler) : fresh;
        if (c->lane && khistory_fetch_offset(h) != asked) {
            kcopy_move(c, &c->lane->due);
        }
    }
    return fresh;
}

static const char *refusal_of(int16_t error)
{
    switch (error) {
    case KERR_CORRUPT_MESSAGE:
        return "the source has sent a batch with a wrong checksum";
    case KERR_INVALID_RECORD:
        return "the source has sent a batch whose records cannot be decoded";
    case KERR_MESSAGE_TOO_LARGE:
        return "the source has sent a batch that is too large when it is decompressed";
    case KERR_CONCURRENT_TRANSACTIONS:
        return KCOPY_AWAITS_REPLICAS; // its start follows the source's only up to what is committed
    case KERR_KAFKA_STORAGE_ERROR:
        return "its disk has no space, or has failed";
    default:
        return "its log does not take the records";
    }
}

void kcopy_on_refused(struct kcopy *c, int16_t error)
{
    c->is_prepared = false;
    c->replica->hole_end = 0;
    c->history.next = c->replica->core.log.end;
    if (error == KERR_CONCURRENT_TRANSACTIONS && !kcopy_follows_start(c)) {
        kcopy_stop(c, "the source has deleted what follows an open transaction");
    } else {
        kcopy_retry(c, "%s", refusal_of(error));
    }
    c->heard_ms = c->stored.heard_ms;
    c->synced_ms = c->stored.synced_ms;
}
