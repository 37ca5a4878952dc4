// SPDX-License-Identifier: Apache-2.0
//
// Lets a follower go on behind a segment in the bucket, with the leader epochs and the producers
// that were copied with it. Its next fetch names the last of those epochs. So if the segment is of
// a lost history, the leader reports a divergence, and the follower tries the next one. If it
// ends up behind an earlier segment, the leader sends the rest: see ktier_lacks_base().
// Kafka: TierStateMachine.
#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/metadata/links.h"
#include "broker/replication/follower/fetcher.h"
#include "broker/replication/replica/lifecycle.h"
#include "broker/replication/replica/manager.h"

enum {
    LOOKUP_MS = 20, // between fetches, so that none waits long when the lookup ends
    FAILURE_MS = 1000
};

struct rebase {
    struct kstore_task task; // first
    struct kwork work;
    int64_t end;
    struct plog_epochs epochs;
    struct buf producers;
    enum err err;
};

static void run_rebase(struct kstore *s, struct kstore_task *t)
{
    (void)s;
    struct rebase *x = (struct rebase *)t;
    x->err = plog_continue_at(x->work.log->plog, &x->work.removal, x->end, &x->epochs,
                              buf_slice(&x->producers));
    x->work.error = x->err && x->err != ERR_CORRUPT ? KERR_KAFKA_STORAGE_ERROR : KERR_NONE;
}

static void on_rebased(struct kstore_task *t)
{
    struct rebase *x = (struct rebase *)t;
    struct kreplica *p = kreplica_of(&x->work);
    plog_epochs_fini(&p->epochs); // they are copied anew
    kreplica_on_work(&x->work, 0);
    if (p->follow.state == KFOLLOW_BUSY && x->err) {
        log_some(&p->rm->env->log, LOG_WARN, LOG_MANY, 0,
                 "%.*s-%d cannot go on at offset %lld behind its segments in the bucket: %s",
                 SLICE_ARG(p->topic->image->name), p->index, (long long)x->end, err_text(x->err));
        kfetcher_delay(p, FAILURE_MS);
    } else if (p->follow.state == KFOLLOW_BUSY) {
        log_some(&p->rm->env->log, LOG_INFO, LOG_MANY, 0,
                 "%.*s-%d goes on at offset %lld; the earlier records are in the bucket",
                 SLICE_ARG(p->topic->image->name), p->index, (long long)x->end);
        kfetcher_resume(p);
    }
    plog_epochs_fini(&x->epochs);
    buf_fini(&x->producers);
    mem_free(x);
}

void kfetcher_rebase(struct kreplica *p, struct klookup *base, int64_t start, int64_t end)
{
    struct rebase *x = mem_alloc(sizeof(*x));
    *x = (struct rebase){
        .task = {.op = KSTORE_RUN,
                 .work = &x->work,
                 .work_n = 1,
                 .run = run_rebase,
                 .done = on_rebased,
                 .excludes_syncs = true},
        .work = {.log = &p->log, .removal = kreplica_removal(p, KREMOVAL_REBASED, start)},
        .end = end,
        .epochs = base->epochs,
        .producers = base->producers};
    x->work.removal.bound = end;
    base->epochs = (struct plog_epochs){0};
    base->producers = (struct buf){0};
    kfetcher_set_state(p, KFOLLOW_BUSY);
    kstore_put(p->rm->store, &x->task);
}

static void on_lookup(struct klookup *base)
{
    struct kreplica *p = base->owner;
    enum err e = base->transfer.err;
    p->tier->base = NULL;
    p->tier->not_before = mono_add_ms(p->rm->env->now, e ? FAILURE_MS : 0);
    if (e && kremote_error_of(e) == KERR_KAFKA_STORAGE_ERROR) {
        return; // nothing is wrong with this segment
    }
    p->tier->based_at = base->segment.last + 1;
    if (!e && p->follow.state != KFOLLOW_BUSY && p->follow.state != KFOLLOW_NONE) {
        kfetcher_on_base(p, base);
    }
}

// A reversal may have cut thousands of segments, and each attempt costs two reads and a fetch. But
// the follower needs them as long as its leader has not made the cut.
static struct plog_epoch reversal_of(const struct kreplica *p, int64_t local_start)
{
    struct kmissed_cut_at cut = kreplica_cuts(p).reversal;
    bool is_ahead =
        local_start > cut.offset && kmirror_of(p->rm->meta, p->topic).state == KMIRROR_REWINDING;
    return (struct plog_epoch){is_ahead ? 0 : cut.epoch, cut.offset};
}

static const struct ktier_segment *choose(struct kreplica *p, int64_t local_start)
{
    struct kreplica_tier *t = p->tier;
    if (t->based_at) { // or else the same segment is tried again
        t->bases_skipped = p->core.log.end < t->based_at ? t->bases_skipped + 1 : 0;
    }
    t->based_at = 0;
    if (!t->bases_skipped) { // a search keeps its order, although an attempt may empty the log
        t->seeks_last = p->rm->set->remote_follows_last && p->core.log.start == p->core.log.end;
    }
    const struct ktier_segment *s =
        ktier_choose_base(&t->log.list, local_start, p->core.epoch, reversal_of(p, local_start),
                          t->seeks_last, t->bases_skipped);
    t->bases_skipped = s ? t->bases_skipped : 0;
    return s;
}

void kfetcher_lack_bucket(struct kreplica *p)
{
    log_some(&p->rm->env->log, LOG_ERROR, LOG_MANY, 0,
             "%.*s-%d cannot follow its leader, which has records in a bucket: give this broker "
             "the same remote.log.storage.system.enable and rsm.config.*",
             SLICE_ARG(p->topic->image->name), p->index);
    kfetcher_delay(p, FAILURE_MS);
}

void kfetcher_look_up(struct kreplica *p, int64_t local_start)
{
    struct kreplica_tier *t = p->tier;
    const struct ktier_segment *s = choose(p, local_start);
    if (!s) {
        kfetcher_retry(p);
        return;
    }
    t->base = klookup_state(p->rm->remote, &t->log.of, s);
    t->base->done = on_lookup;
    t->base->owner = p;
    kfetcher_delay(p, LOOKUP_MS);
}
