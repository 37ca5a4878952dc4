// SPDX-License-Identifier: Apache-2.0
//
// The stages, from the bottom of this file to its top:
//
//   JOIN -> load the newest point -> HOLD -> GROUPS -> CUT -> RELEASE -> plan -> COPY
//        -> finish the draft -> write it -> DONE
//
// A client can read a committed transaction at one broker, and commit its own at another. No
// message between brokers shows that order. So there has to be one moment at which no coordinator
// decides a commit, and all logs are cut while it lasts. The offsets are taken before the cut, so
// they are not ahead of any output.
//
// A broker that fails a step leaves the attempt, and what it has becomes a gap.
#include "broker/backup/round.h"

#include <stdio.h>

#include "base/mem.h"
#include "broker/backup/contents.h"
#include "broker/config/remote.h"
#include "broker/metadata/brokers.h"

enum {
    STEP_MS = 3000,
    RETRY_MS = 100, // for a connection; the next attempt follows soon anyway
    HOLD_MS = 500,  // at most; each retry doubles it
    DOUBLINGS_MAX = 3,
    COPY_MS_MIN = 4000, // also the limit while a broker stops
    RESPONSE_MS = 5000, // after a broker's own timeout
    OWNER_WAIT_MS = 10000,
    WATCH_MS = 250,
    POLL_MS = 10
};

static struct kremote *remote_of(const struct kround *r)
{
    return r->rounds->remote;
}

static int32_t hold_ms(const struct kround *r)
{
    return HOLD_MS << (r->rounds->retries < DOUBLINGS_MAX ? r->rounds->retries : DOUBLINGS_MAX);
}

// Most gaps end soon, as after a failover. So a point gets new ones only when the last point is
// about as old as it may be. Brokers that save nothing always leave gaps.
static bool awaits_fewer_gaps(const struct kround *r)
{
    const struct kdraft *d = &r->draft;
    int64_t lag_ms = kparticipant_lag_ms(r->rounds->participant);
    bool does =
        !r->rounds->retries || (!d->is_hurried && lag_ms < krounds_interval_ms(r->rounds) * 7 / 4);
    for (int32_t i = 0; i < d->brokers_n; i++) {
        does &= !d->brokers[i].saves_nothing;
    }
    return does;
}

static bool lacks_brokers(const struct kround *r)
{
    bool lacks = false;
    for (int32_t i = 0; i < r->draft.brokers_n; i++) {
        lacks |= r->draft.brokers[i].failure && !r->draft.brokers[i].saves_nothing;
    }
    return lacks;
}

// Other brokers may have taken over and written points, and only the bucket would show that.
static bool may_be_left_behind(const struct kround *r)
{
    return lacks_brokers(r) || remote_of(r)->loop->health.is_cut_off;
}

// ---- steps

static bool takes_part(const struct kdraft_broker *b, enum kround_step step)
{
    return step == KROUND_DONE ? b->responses[KROUND_JOIN] != NULL : b->failure == NULL;
}

static void fill_request(const struct kround *r, const struct kdraft_broker *b,
                         struct backup_round_request *q)
{
    const struct kdraft *d = &r->draft;
    const struct backup_round_response *copied = b->responses[KROUND_COPY];
    if (r->step == KROUND_COPY) {
        int64_t ms = krounds_interval_ms(r->rounds);
        q->limit_ms = (int32_t)(ms < COPY_MS_MIN || d->is_hurried ? COPY_MS_MIN : ms);
        q->round = d->name.round;
        q->wants = b->wants;
        q->wants_n = b->wants_n;
    } else if (r->step == KROUND_DONE && r->outcome == KROUND_SAVED) {
        q->is_saved = true;
        q->round = r->rounds->newest.round;
        q->trouble = b->failure                          ? slice_str(b->failure)
                     : copied && copied->error_message.n ? copied->error_message
                                                         : SLICE_LIT("");
        q->results = b->results;
        q->results_n = b->results_n;
        q->holds = d->holds;
        q->holds_n = d->holds_n;
    } else if (r->step == KROUND_DONE) {
        q->trouble = slice_str(r->outcome == KROUND_FAILED ? r->trouble : "");
    } else {
        q->limit_ms = hold_ms(r);
    }
}

// A copy may take minutes, and the point does not wait for a broker that has frozen meanwhile.
static void watch_copies(void *round)
{
    struct kround *r = round;
    for (int32_t i = 1; i < r->draft.brokers_n; i++) {
        if (r->calls[i] && !r->copies[i].is_done &&
            !kbrokers_is_up(remote_of(r)->meta, r->draft.brokers[i].id)) {
            ktask_fail(&r->copies[i], KERR_BROKER_NOT_AVAILABLE, "it is down");
        }
    }
    kloop_after(remote_of(r)->loop, &r->watch, WATCH_MS);
}

static void send_step(struct kround *r, enum kround_step step, void (*next)(struct ktask *t))
{
    r->step = step;
    for (int32_t i = 0; i < r->draft.brokers_n; i++) {
        const struct kdraft_broker *b = &r->draft.brokers[i];
        r->calls[i] = NULL;
        if (takes_part(b, step)) {
            struct backup_round_request *q = KTASK_NEW(&r->task, backup_round_request);
            q->step = (int8_t)step;
            q->leader = remote_of(r)->meta->self.id;
            q->attempt = r->attempt;
            fill_request(r, b, q);
            struct ktask *t = &r->task;
            if (step == KROUND_COPY) {
                t = &r->copies[i];
                ktask_init_child(t, &r->task);
            }
            struct kcall *c = ktask_send(t, kto_node(b->id), KAPI_backup_round, q);
            c->is_repeatable = step == KROUND_JOIN;
            c->retry_ms = RETRY_MS;
            c->timeout_ms = step == KROUND_COPY     ? kpacker_timeout_ms(q->limit_ms) + RESPONSE_MS
                            : q->limit_ms > STEP_MS ? q->limit_ms
                                                    : STEP_MS;
            r->calls[i] = c;
        }
    }
    ktask_then(&r->task, next);
}

// Returns whether a broker has refused because of another attempt.
static bool take_responses(struct kround *r)
{
    bool has_rival = false;
    for (int32_t i = 0; i < r->draft.brokers_n; i++) {
        struct kdraft_broker *b = &r->draft.brokers[i];
        const struct kcall *c = r->calls[i];
        const struct backup_round_response *a = c ? c->response : NULL;
        if (a && !a->error_code) {
            b->responses[r->step] = a;
        } else if (a) {
            struct slice why =
                a->error_message.n ? a->error_message : slice_str(kerr_name(a->error_code));
            b->failure = arena_fmt(&r->task.mem, "%.*s", SLICE_ARG(why));
            b->saves_nothing = a->error_code == KERR_INVALID_CONFIG;
            has_rival |= a->error_code == KERR_CONCURRENT_TRANSACTIONS;
        } else if (c) {
            b->saves_nothing = c->failure.code == KERR_UNSUPPORTED_VERSION;
            b->failure =
                b->saves_nothing ? "it is Apache Kafka, or an earlier release" : c->failure.text;
        }
    }
    return has_rival;
}

// ---- the end

static void on_told(struct ktask *t)
{
    (void)t;
}

static void end(struct kround *r, enum kround_outcome outcome)
{
    r->outcome = outcome;
    send_step(r, KROUND_DONE, on_told);
}

// A broker that stops does not wait for a store that fails.
static void fail(struct kround *r, const char *why)
{
    r->trouble = arena_fmt(&r->task.mem, "%s", why);
    kparticipant_set_trouble(r->rounds->participant, slice_str(why));
    r->rounds->participant->wants_round = false;
    if (r->bytes.n) {
        r->rounds->unwritten = r->bytes;
        r->rounds->unwritten_name = r->name;
        r->bytes = (struct buf){0};
    }
    end(r, KROUND_FAILED);
}

static void on_transfer(struct ktransfer *t)
{
    ktask_release(t->owner);
}

static void begin_transfer(struct kround *r, enum err (*run)(struct ktransfer *t),
                           void (*next)(struct ktask *t))
{
    r->transfer =
        (struct ktransfer){.kind = KTRANSFER_OTHER, .run = run, .done = on_transfer, .owner = r};
    ktask_hold(&r->task);
    ktask_then(&r->task, next);
    ktransfer_begin(&remote_of(r)->transfers, &r->transfer);
}

static bool has_failed(struct kround *r)
{
    if (r->transfer.err) {
        fail(r, r->transfer.call.why);
    }
    return r->transfer.err;
}

// ---- the point

static void keep_point(struct kround *r)
{
    struct knewest *n = &r->rounds->newest;
    buf_fini(&n->bytes);
    n->bytes = r->bytes;
    r->bytes = (struct buf){0};
    if (r->is_new) {
        *n = (struct knewest){true, n->bytes,  r->draft.name.round,
                              true, r->digest, r->draft.point.gap_count};
    }
    end(r, KROUND_SAVED);
}

static enum err write_point(struct ktransfer *t)
{
    struct kround *r = t->owner;
    return kbucket_put(&t->call, kpoint_name_fmt(&r->mem, r->prefix, &r->name),
                       buf_slice(&r->bytes));
}

static enum err load_newest(struct ktransfer *t);
static void on_loaded(struct ktask *t);

static void on_written(struct ktask *t)
{
    struct kround *r = (struct kround *)t;
    if (has_failed(r)) {
        return;
    }
    if (r->is_earlier) {
        buf_fini(&r->bytes);
        r->known_round = r->name.round;
        r->rounds->newest.is_loaded = false;
        begin_transfer(r, load_newest, on_loaded);
    } else {
        keep_point(r);
    }
}

static void write_when_permitted(struct ktask *t)
{
    struct kround *r = (struct kround *)t;
    struct kremote *remote = remote_of(r);
    if (kowner_permits(remote) && kparticipant_backs_up(r->rounds->participant)) {
        begin_transfer(r, write_point, on_written);
    } else if (kparticipant_backs_up(r->rounds->participant) && !kloop_is_stopping(remote->loop) &&
               mono_diff_ms(remote->env->now, r->waits_since) < OWNER_WAIT_MS) {
        ktask_after(t, POLL_MS, write_when_permitted);
    } else {
        fail(r, "It is not known whether the prefix is this cluster's");
    }
}

// A backlog is saved as far as it has come, because another attempt would get no further.
static void on_finished(struct ktask *t)
{
    struct kround *r = (struct kround *)t;
    const struct kdraft *d = &r->draft;
    if (has_failed(r)) {
        return;
    }
    bool was_long = mono_diff_ms(remote_of(r)->env->now, r->copies_since) >= COPY_MS_MIN;
    if (d->point.gap_count > d->plan.last->gap_count && !was_long && awaits_fewer_gaps(r)) {
        end(r, KROUND_HAS_GAPS);
    } else if (r->is_new) {
        r->name = d->name;
        write_when_permitted(t);
    } else {
        keep_point(r);
    }
}

// A point that would only add gaps is not written, so a cluster whose brokers stop one after the
// other ends with a consistent one.
static enum err finish_draft(struct ktransfer *t)
{
    struct kround *r = t->owner;
    const struct knewest *n = &r->rounds->newest;
    struct backup_point *p = &r->draft.point;
    kdraft_finish(&r->draft, r->now_ms);
    r->digest = kdraft_digest(p);
    r->is_new = !n->is_stored || r->digest != n->digest || p->gap_count < n->gap_count;
    p->round = r->is_new ? p->round : r->draft.plan.last->round;
    if (kpoint_encode(p, &r->bytes)) {
        snprintf(t->call.why, sizeof(t->call.why),
                 "The restore point would have more than %d bytes; turn tiering on for the largest "
                 "topics, or take them out of the backup",
                 KPOINT_BYTES_MAX);
        return ERR_LIMIT;
    }
    return ERR_OK;
}

static void on_copied(struct ktask *t)
{
    struct kround *r = (struct kround *)t;
    kloop_cancel(remote_of(r)->loop, &r->watch);
    (void)take_responses(r);
    for (int32_t i = 0; i < r->draft.brokers_n; i++) {
        struct kdraft_broker *b = &r->draft.brokers[i];
        b->failure = r->copies[i].failure.code ? r->copies[i].failure.text : b->failure;
        const struct backup_round_response *a = b->responses[KROUND_COPY];
        r->has_more |= a && a->has_more;
        r->has_trouble |= a ? a->error_message.n > 0 : b->wants_n > 0;
    }
    r->now_ms = krounds_now_ms(r->rounds);
    r->waits_since = remote_of(r)->env->now;
    begin_transfer(r, finish_draft, on_finished);
}

static void on_planned(struct ktask *t)
{
    struct kround *r = (struct kround *)t;
    if (has_failed(r)) {
        return;
    }
    if (r->draft.has_old_epoch && may_be_left_behind(r)) {
        fail(r, "The newest restore point has later leader epochs than this broker's metadata");
    } else if (r->draft.new_gaps > 0 && awaits_fewer_gaps(r)) {
        end(r, KROUND_HAS_GAPS);
    } else {
        r->copies_since = remote_of(r)->env->now;
        send_step(r, KROUND_COPY, on_copied);
        watch_copies(r);
    }
}

static enum err plan_draft(struct ktransfer *t)
{
    kdraft_plan(&((struct kround *)t->owner)->draft);
    return ERR_OK;
}

// ---- the cut

static struct kdraft_topic describe(struct kround *r, const struct ktopic *t)
{
    struct kdraft_topic to = {0};
    if (t) {
        to.name = arena_copy(&r->mem, t->image->name);
        to.leader_epochs = arena_alloc(&r->mem, ((size_t)t->image->partitions_n + 1) * 4);
        memcpy(to.id.bytes, t->image->id, sizeof(to.id.bytes));
        for (; to.partitions_n < t->image->partitions_n; to.partitions_n++) {
            to.leader_epochs[to.partitions_n] = t->image->partitions[to.partitions_n].leader_epoch;
        }
    }
    return to;
}

static void take_metadata(struct kround *r)
{
    struct krounds *all = r->rounds;
    const struct kmetadata *meta = remote_of(r)->meta;
    struct kdraft *d = &r->draft;
    if (!all->cluster.n || all->cluster_version != meta->version) {
        struct arena mem = {0};
        buf_clear(&all->cluster);
        ksaved_encode(&all->cluster, KSAVED_CLUSTER, 0, kcontents_of(meta, &mem));
        all->cluster_version = meta->version;
        arena_fini(&mem);
    }
    d->cluster = buf_slice(&all->cluster);
    d->groups = describe(r, ktopics_get(&meta->topics, SLICE_LIT(KGROUPS_TOPIC)));
    d->transactions = describe(r, ktopics_get(&meta->topics, SLICE_LIT(KTXNS_TOPIC)));
    d->topics = arena_alloc(&r->mem, (meta->topics.table.n + 1) * sizeof(*d->topics));
    for (size_t i = 0; i < meta->topics.table.n; i++) {
        const struct ktopic *t = meta->topics.by_name[i];
        if (!t->image->deleting && t->image->partitions_n && t->has_id &&
            kreplicas_back_up(&t->conf)) {
            d->topics[d->topics_n++] = describe(r, t);
        }
    }
}

// Whether another broker has newer metadata, and so should lead. One that is cut off from the
// controllers may lack any change.
static bool is_outdated(const struct kround *r)
{
    bool is_cut_off = remote_of(r)->loop->health.is_cut_off, is = false;
    int64_t position = kparticipant_position(r->rounds->participant);
    for (int32_t i = 1; i < r->draft.brokers_n; i++) {
        const struct backup_round_response *a = r->draft.brokers[i].responses[KROUND_JOIN];
        is |= a && (a->is_cut_off != is_cut_off ? is_cut_off : a->position > position);
    }
    return is;
}

// The brokers that it does not reach may go on without it.
static bool is_isolated(const struct kround *r)
{
    const struct kown_health *h = &remote_of(r)->loop->health;
    return lacks_brokers(r) && h->is_cut_off && !h->stays && !r->rounds->participant->wants_round;
}

static void on_released(struct ktask *t)
{
    struct kround *r = (struct kround *)t;
    (void)take_responses(r);
    if (is_outdated(r)) {
        end(r, KROUND_HAS_RIVAL);
        return;
    }
    if (is_isolated(r)) {
        fail(r, "This broker reaches neither the controllers nor all other brokers");
        return;
    }
    take_metadata(r);
    begin_transfer(r, plan_draft, on_planned);
}

static void on_held(struct ktask *t)
{
    struct kround *r = (struct kround *)t;
    (void)take_responses(r);
    if (r->step == KROUND_GROUPS) {
        r->draft.name.time_ms = krounds_now_ms(r->rounds);
    }
    send_step(r, r->step + 1, r->step == KROUND_CUT ? on_released : on_held);
}

// ---- the newest point

// A damaged point is passed over, but its round is not used again. A failure changes nothing,
// because the next round may build on the point that is loaded already.
static enum err load_newest(struct ktransfer *t)
{
    struct kround *r = t->owner;
    struct knewest *n = &r->rounds->newest;
    struct kpoint_listing all = {0};
    struct arena mem = {0};
    struct backup_point *p = NULL;
    enum err e = kpoint_list(&t->call, r->prefix, KPOINT_POINTS, &all);
    for (size_t i = all.points_n; i-- > 0 && !e && !p;) {
        arena_reset(&mem);
        e = kpoint_get(&t->call, r->prefix, &all.points[i], &mem, &p);
        e = e == ERR_CORRUPT || e == ERR_NOTFOUND ? ERR_OK : e;
    }
    if (!e) {
        buf_clear(&n->bytes);
        n->round = all.points_n ? all.points[all.points_n - 1].round : -1;
        n->round = n->round > r->known_round ? n->round : r->known_round;
        n->is_stored = p && p->round == n->round;
    }
    if (p) {
        e = kpoint_encode(p, &n->bytes);
        n->digest = kdraft_digest(p);
        n->gap_count = p->gap_count;
    }
    arena_fini(&mem);
    kpoint_listing_fini(&all);
    return e;
}

static void on_loaded(struct ktask *t)
{
    struct kround *r = (struct kround *)t;
    struct krounds *all = r->rounds;
    if (has_failed(r)) {
        return;
    }
    all->newest.is_loaded = true;
    r->is_earlier = all->unwritten.n && all->unwritten_name.round == all->newest.round + 1;
    if (r->is_earlier) {
        r->bytes = all->unwritten;
        r->name = all->unwritten_name;
        all->unwritten = (struct buf){0};
        r->waits_since = remote_of(r)->env->now;
        write_when_permitted(t);
        return;
    }
    buf_fini(&all->unwritten);
    r->draft.last = buf_slice(&all->newest.bytes);
    r->draft.name.round = all->newest.round + 1;
    send_step(r, KROUND_HOLD, on_held);
}

// Of two clocks the earlier one counts, because it keeps more.
static void compare_clocks(struct kround *r)
{
    const struct kdraft *d = &r->draft;
    must(d->brokers[0].responses[KROUND_JOIN]);
    int64_t own_ms = d->brokers[0].responses[KROUND_JOIN]->now_ms, offset_ms = 0;
    for (int32_t i = 0; i < d->brokers_n; i++) {
        const struct backup_round_response *a = d->brokers[i].responses[KROUND_JOIN];
        int32_t n = 0, earlier = 0, same = 0;
        for (int32_t k = 0; a && k < d->brokers_n; k++) {
            const struct backup_round_response *other = d->brokers[k].responses[KROUND_JOIN];
            n += other != NULL;
            earlier += other && other->now_ms < a->now_ms;
            same += other && other->now_ms == a->now_ms;
        }
        if (a && earlier <= (n - 1) / 2 && (n - 1) / 2 < earlier + same && a->now_ms >= 0 &&
            a->now_ms < INT64_MAX / 4) {
            offset_ms = a->now_ms - own_ms;
        }
    }
    bool is_wrong = offset_ms > STEP_MS || offset_ms < -STEP_MS; // beyond the responses' delays
    r->rounds->clock_offset_ms = is_wrong ? offset_ms : 0;
}

static void on_joined(struct ktask *t)
{
    struct kround *r = (struct kround *)t;
    if (take_responses(r)) {
        end(r, KROUND_HAS_RIVAL);
        return;
    }
    for (int32_t i = 0; i < r->draft.brokers_n; i++) {
        const struct kdraft_broker *b = &r->draft.brokers[i];
        const struct backup_round_response *a = b->responses[KROUND_JOIN];
        if (!a && b->id == r->draft.name.broker) {
            fail(r, arena_fmt(&t->mem, "Broker %d does not reach itself: %s", b->id, b->failure));
            return;
        }
        if (a && a->round > r->known_round && a->round < INT64_MAX / 4) {
            r->known_round = a->round;
        }
        r->draft.is_hurried |= a && a->is_stopping;
    }
    compare_clocks(r);
    if (r->rounds->newest.is_loaded && r->known_round <= r->rounds->newest.round &&
        !may_be_left_behind(r)) {
        on_loaded(t);
    } else {
        begin_transfer(r, load_newest, on_loaded);
    }
}

// ---- life

static void on_done(struct ktask *t)
{
    struct kround *r = (struct kround *)t;
    r->done(r);
}

struct kround *kround_begin(struct krounds *all, void (*done)(struct kround *r))
{
    struct kremote *remote = all->remote;
    const struct kmetadata *meta = remote->meta;
    struct kround *r = mem_alloc(sizeof(*r));
    *r = (struct kround){.rounds = all,
                         .draft = {.mem = &r->mem,
                                   .name.broker = meta->self.id,
                                   .survey = &all->survey,
                                   .retention_ms = remote->set->remote_backup_retention_ms},
                         .done = done,
                         .attempt = (int64_t)(rng_next(&all->participant->rng) & INT64_MAX),
                         .known_round = -1,
                         .prefix = remote->conf->prefix};
    struct kdraft *d = &r->draft;
    memcpy(d->name.generation.bytes, remote->owner.claim.id, KTIER_ID);
    size_t room = (size_t)meta->brokers->brokers_n + 1;
    d->brokers = arena_zalloc(&r->mem, room * sizeof(*d->brokers));
    r->calls = arena_zalloc(&r->mem, room * sizeof(struct kcall *));
    r->copies = arena_zalloc(&r->mem, room * sizeof(*r->copies));
    ktimer_init(&r->watch, watch_copies, r);
    d->brokers[d->brokers_n++].id = meta->self.id;
    for (int32_t i = 0; i < meta->brokers->brokers_n; i++) {
        const struct kcluster_broker *b = &meta->brokers->brokers[i];
        if (b->id != meta->self.id && kbrokers_is_up(meta, b->id)) {
            // Kafka would log a stack trace for each request.
            d->brokers[d->brokers_n++] =
                (struct kdraft_broker){.id = b->id,
                                       .saves_nothing = !b->is_reeve,
                                       .failure = b->is_reeve ? NULL : "it is Apache Kafka"};
        }
    }
    ktask_init(&r->task, remote->client, NULL);
    r->task.done = on_done;
    send_step(r, KROUND_JOIN, on_joined);
    return r;
}

void kround_free(struct kround **r)
{
    kloop_cancel(remote_of(*r)->loop, &(*r)->watch);
    ktask_fini(&(*r)->task);
    arena_fini(&(*r)->mem);
    buf_fini(&(*r)->bytes);
    mem_free(*r);
    *r = NULL;
}
