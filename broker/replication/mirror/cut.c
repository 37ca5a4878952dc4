// SPDX-License-Identifier: Apache-2.0
//
// The leader's part in the state REWINDING: it cuts its log to where the source parts from it.
//
// If that offset is only in the bucket, the log goes on there without a local record. It needs the
// producers' state at that offset: the snapshot of an earlier segment, and the batches after it.
// A replica may have been emptied on its way there, so one that ends earlier goes on there, too.
#include "base/mem.h"
#include "broker/replication/mirror/parts.h"
#include "broker/storage/producers/producers.h"

// What the log needs to go on at the cut.
struct kcut {
    struct plog_epochs epochs;
    struct buf producers; // a snapshot at the offset `at`, or empty if none is known
    int64_t at;
    int64_t offset;         // of the cut, which takes a batch as a whole
    struct klookup *lookup; // or NULL
};

void kcut_cancel(struct kcopy *c)
{
    if (c->cut) {
        klookup_cancel(&c->cut->lookup);
        plog_epochs_fini(&c->cut->epochs);
        buf_fini(&c->cut->producers);
        mem_free(c->cut);
        c->cut = NULL;
    }
}

static void announce(const struct kreplica *p, int64_t offset)
{
    log_warn(&p->rm->env->log,
             "%.*s-%d becomes a mirror, and moves the records from offset %lld on to files "
             "*.aside in its folder",
             SLICE_ARG(p->topic->image->name), p->index, (long long)offset);
}

static void set_prepared(struct kcopy *c)
{
    c->is_prepared = true;
    kcopy_set_trouble(c, NULL);
}

// ---- a cut in the bucket

static void await(struct kcopy *c, struct klookup *x, void (*done)(struct klookup *x))
{
    c->cut->lookup = x;
    x->done = done;
    x->owner = c;
}

// NULL: it has failed, and the copy begins again.
static struct kcopy *take_lookup(struct klookup *x)
{
    struct kcopy *c = x->owner;
    c->cut->lookup = NULL;
    if (x->transfer.err) {
        kcut_cancel(c);
        kcopy_retry(c, "the cut is in the bucket, which cannot be read: %s", x->transfer.call.why);
        return NULL;
    }
    return c;
}

static void finish(struct kcopy *c)
{
    struct kreplica *p = c->replica;
    struct kcut *x = c->cut;
    if (p->core.proposes) {
        kcut_cancel(c);
        kcopy_retry(c, "its ISR is changing");
        return;
    }
    if (p->core.log.end == x->offset) { // an earlier attempt has ended before the same batch
        kcut_cancel(c);
        set_prepared(c);
        return;
    }
    if (!x->producers.n) {
        plog_producers_encode(&(struct plog_producers){0}, &x->producers);
    }
    if (p->core.log.end > x->offset) {
        announce(p, x->offset);
    }
    kreplica_rewind_into_bucket(p, x->offset, &x->epochs, buf_slice(&x->producers));
}

static void on_producers(struct klookup *x);

// The transactions in a part that the bucket has lost may have ended there.
static void replay(struct kcopy *c)
{
    const struct kreplica *p = c->replica;
    const struct kfeed_log *log = &p->tier->log;
    struct kcut *x = c->cut;
    struct klookup *next = klookup_producers(p->rm->remote, &log->of, &log->list, &x->epochs,
                                             buf_slice(&x->producers), &x->at, x->offset);
    if (next) {
        await(c, next, on_producers);
        return;
    }
    if (x->at < x->offset) {
        buf_clear(&x->producers);
    }
    finish(c);
}

static void on_producers(struct klookup *x)
{
    struct kcopy *c = take_lookup(x);
    if (c) {
        buf_fini(&c->cut->producers);
        c->cut->producers = x->producers;
        x->producers = (struct buf){0};
        if (x->ends_early) {
            c->cut->at = c->cut->offset = x->end;
        }
        replay(c);
    }
}

static void find_base(struct kcopy *c)
{
    c->cut->at = c->replica->core.log.start;
    replay(c);
}

static void on_epochs(struct klookup *x)
{
    struct kcopy *c = take_lookup(x);
    if (c) {
        c->cut->epochs = x->epochs;
        x->epochs = (struct plog_epochs){0};
        find_base(c);
    }
}

// Of the segments with the last offset before the cut, those of a history that an earlier cut has
// ended have lower epochs. NULL: the log has local records, or the bucket does not continue it.
static const struct ktier_segment *find_continuation(const struct kcopy *c)
{
    const struct kreplica *p = c->replica;
    const struct ktier_segment *last = NULL;
    if (!p->tier || p->log.state.local_start < p->core.log.end || p->core.log.end >= c->settled) {
        return NULL;
    }
    const struct ktier_list *l = &p->tier->log.list;
    int32_t epoch = plog_epochs_at(&p->epochs, p->core.log.end - 1);
    for (size_t i = ktier_list_seek(l, c->settled - 1); i < l->n && l->v[i].start < c->settled;
         i++) {
        if (l->v[i].state == KTIER_COPIED && l->v[i].end >= c->settled && l->v[i].epoch >= epoch &&
            l->v[i].epoch < p->core.epoch) {
            last = &l->v[i];
            epoch = last->epoch;
        }
    }
    return last;
}

static void cut_in_bucket(struct kcopy *c, const struct ktier_segment *continuation)
{
    const struct kreplica *p = c->replica;
    c->cut = mem_zalloc(sizeof(*c->cut));
    c->cut->offset = c->settled;
    kcopy_set_trouble(c, "it reads the records before the cut from the bucket");
    if (continuation) {
        await(c, klookup_state(p->rm->remote, &p->tier->log.of, continuation), on_epochs);
        return;
    }
    for (size_t i = 0; i < p->epochs.n; i++) {
        plog_epochs_assign(&c->cut->epochs, p->epochs.v[i].epoch, p->epochs.v[i].start);
    }
    find_base(c);
}

// ---- any cut

// It fails if the partition has changed meanwhile.
static void raise_epoch(struct kreplica *p)
{
    struct kcluster_change *change =
        kchange_message(p->rm->admin, KCLUSTER_ALTER_ISR, p->topic->image->name);
    kisr_put_state(p, false, change);
    struct kcluster_partition *state = arena_alloc(&change->mem, sizeof(*state));
    *state = *change->topic.partitions;
    state->leader_epoch++;
    change->topic.partitions = state;
    change->topic.version = p->topic->image->version;
    change->brokers_version = -1;
    kchange_send(p->rm->admin, change);
}

// Followers find the cut by their epochs, so the records that replace the old ones need a later
// epoch. A follower that knows this epoch also knows that the cut is on purpose.
//
// A compacted log may have dropped earlier records for those that are cut, on any replica. So it is
// kept only if it ends at the cut: a shorter one may be the rest or a copy of such a log.
void kcut_run(struct kcopy *c)
{
    struct kreplica *p = c->replica;
    int64_t start = p->core.log.start, end = p->core.log.end, cut = c->settled;
    int64_t local_start = p->log.state.local_start;
    bool empties = (p->topic->conf.cleanup & KCLEANUP_COMPACT) && start < end;
    bool is_remote = !empties && start < cut && cut < local_start;
    bool needs_list = is_remote || (p->tier && local_start == end && end < cut);
    const struct ktier_segment *continuation = find_continuation(c);
    if (needs_list && !(p->tier && p->tier->log.is_loaded)) {
        kcopy_retry(c, "it waits for the list of its segments in the bucket");
    } else if (end == cut || (end < cut && !empties && !continuation)) {
        set_prepared(c);
    } else if (end > cut && end > c->limit) {
        kcopy_retry(c,
                    "it cuts nothing, because records up to offset %lld have arrived since the "
                    "check; repeat %s`reeve kafka link restore`, which counts them",
                    (long long)end - 1, c->is_own ? "`reeve kafka link reverse` or " : "");
    } else if (p->core.proposes) {
        kcopy_retry(c, "its ISR is changing");
    } else if (p->core.epoch == c->first_epoch) {
        raise_epoch(p);
        kcopy_retry(c, "it waits for a new leader epoch");
    } else if (is_remote || continuation) {
        cut_in_bucket(c, continuation);
    } else {
        announce(p, empties && start < cut ? start : cut);
        kreplica_rewind(p, empties && start < cut ? start : cut);
    }
}
