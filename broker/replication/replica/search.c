// SPDX-License-Identifier: Apache-2.0
//
// A search takes the segments in the bucket in their order, and then the disk. For the greatest
// timestamp it asks the disk first, and then the bucket if that has one which is not lower.
#include "broker/replication/replica/search.h"

#include "broker/replication/replica/manager.h"

static void step(struct kreplica_pause *pause);

static void finish(struct ksearch *s, int16_t error)
{
    s->error = error;
    if (error || (s->wanted >= 0 && s->found.offset >= s->limit)) {
        s->found = (struct plog_timestamp_offset){-1, -1, -1};
    }
    klookup_cancel(&s->lookup);
    kreplica_pause_fini(&s->pause);
    s->done(s);
}

// ---- the disk

static void on_disk(struct kstore_task *t)
{
    struct ksearch *s = t->owner;
    s->is_on_disk = false;
    s->has_result = true;
    s->found = s->work.time.out;
    if (s->work.error) {
        finish(s, s->work.error);
    } else {
        step(&s->pause);
    }
}

static void search_disk(struct ksearch *s, struct kreplica *p)
{
    s->is_on_disk = true;
    s->work = (struct kwork){.log = &p->log, .time = {.wanted = s->wanted, .limit = s->limit}};
    s->task = (struct kstore_task){.op = KSTORE_FIND_TIME,
                                   .work = &s->work,
                                   .work_n = 1,
                                   .owner = s,
                                   .on_work = kreplica_on_search,
                                   .done = on_disk};
    kstore_put(p->rm->store, &s->task);
}

// ---- the bucket

static void on_lookup(struct klookup *x)
{
    struct ksearch *s = x->owner;
    s->lookup = NULL;
    s->from = x->end;
    if (x->transfer.err) {
        finish(s, kremote_error_of(x->transfer.err));
    } else if (x->found.offset >= 0 && x->found.offset < x->end) {
        s->found = x->found.offset < s->limit || s->wanted >= 0 ? x->found : s->found;
        finish(s, KERR_NONE);
    } else {
        step(&s->pause);
    }
}

// Returns false if the bucket has nothing more to search.
static bool search_bucket(struct ksearch *s, struct kreplica *p)
{
    struct ktier_replica r = kreplica_tier_state(p);
    int64_t deleted_end = ktier_list_start(r.list, r.epochs); // a crash may set the start back
    deleted_end = deleted_end < r.local_start ? deleted_end : r.local_start;
    r.start = deleted_end > r.start ? deleted_end : r.start;
    r.start = s->from > r.start ? s->from : r.start;
    if (s->wanted == PLOG_MAX_TIMESTAMP) {
        s->ms = ktier_max_time(&r);
        if (s->ms < 0 || s->ms < s->found.timestamp_ms) {
            return false;
        }
    }
    int64_t end;
    const struct ktier_segment *segment = ktier_find_time(&r, s->ms, &s->from, &end);
    if (segment) {
        s->has_result &= s->wanted == PLOG_MAX_TIMESTAMP;
        s->lookup = klookup_time(p->rm->remote, &p->tier->log.of, segment, s->ms, s->from, end);
        s->lookup->done = on_lookup;
        s->lookup->owner = s;
    } else if (s->from < r.local_start && ktier_list_has_deleted(r.list, r.epochs, s->from)) {
        finish(s, kremote_error_of(ERR_IO)); // by a later leader
    } else if (s->from < r.local_start) {
        kremote_on_hole(p->rm->remote, &p->tier->log.of, s->from);
        finish(s, kremote_error_of(ERR_NOTFOUND));
    }
    return segment || s->from < r.local_start;
}

// ---- steps

static void find_bound(struct ksearch *s, const struct kreplica *p)
{
    struct ktier_view view = kreplica_tier_view(p);
    const struct plog_state *log = &p->log.state;
    int64_t offset = -1;
    if (s->wanted == KSEARCH_LOCAL_START) {
        offset = log->local_start;
    } else if (s->wanted == KSEARCH_LAST_COPIED && view.is_loaded && p->topic->conf.remote) {
        struct ktier_replica r = kreplica_tier_state(p);
        offset = ktier_last_copied(&r);
    } else if (s->wanted == KSEARCH_FIRST_UNCOPIED && p->topic->conf.remote &&
               log->start < log->end) {
        offset = view.copied_end;
    }
    int32_t epoch = offset < log->start ? -1 : plog_epochs_at(&p->epochs, offset);
    s->found = (struct plog_timestamp_offset){offset, -1, epoch};
    finish(s, KERR_NONE);
}

static bool needs_list(const struct ksearch *s, const struct kreplica *p)
{
    const struct plog_state *log = &p->log.state;
    if (s->wanted < PLOG_MAX_TIMESTAMP) {
        return p->tier && s->wanted != KSEARCH_LOCAL_START;
    }
    bool is_time = s->wanted >= 0 || (s->wanted == PLOG_MAX_TIMESTAMP && s->has_result);
    return is_time && log->start < log->local_start && s->from < log->local_start;
}

// Segments may leave the disk while it is searched. So the bucket comes again after that.
static void step(struct kreplica_pause *pause)
{
    struct ksearch *s = (struct ksearch *)pause;
    struct kreplica *p = pause->replica;
    if (s->is_on_disk) {
        return;
    }
    if (!p || kloop_is_stopping(pause->rm->loop)) {
        finish(s, KERR_NOT_LEADER_OR_FOLLOWER);
        return;
    }
    bool uses_bucket = s->lookup || needs_list(s, p);
    if (uses_bucket && (!p->tier || p->rm->env->now.ns >= s->deadline.ns)) {
        finish(s, p->tier ? KERR_REQUEST_TIMED_OUT : KERR_KAFKA_STORAGE_ERROR);
        return;
    }
    kloop_at(pause->rm->loop, &pause->timer, s->deadline);
    if (uses_bucket && !s->lookup && !p->tier->log.is_loaded) {
        kremote_wait_begin(&p->tier->log.waits, &pause->wait);
    } else if (s->wanted < PLOG_MAX_TIMESTAMP) {
        find_bound(s, p);
    } else if (s->lookup || (uses_bucket && search_bucket(s, p))) {
        return;
    } else if (s->has_result) {
        finish(s, KERR_NONE);
    } else {
        search_disk(s, p);
    }
}

void ksearch_begin(struct kreplica *p, struct ksearch *s)
{
    s->ms = s->wanted;
    s->deadline = mono_add_ms(p->rm->env->now, s->timeout_ms);
    kreplica_pause_init(&s->pause, p, step);
    kreplica_pause_for(&s->pause, 0);
}
