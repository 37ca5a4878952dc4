// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/remote/reaper.h"

#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/config/remote.h"
#include "broker/metadata/rules.h"
#include "broker/outbound/changes/change.h"
#include "broker/replication/remote/remote.h"
#include "broker/storage/log/remove.h"

enum {
    PAUSE_MS = 1500, // before each step; a cancelled upload ends within that time
    BUSY_MAX = 8,
    GRACE_MS = 30000, // at most; the objects outlive the folders, whatever the clocks' difference
    REVOKE_MS = 60000 // for so long after its deletion a topic may only seem to exist
};

struct kreaping {
    struct kname key; // first
    struct kremote *remote;
    struct ktier_partition of;
    bool must_record; // this broker has seen the deletion, and not yet recorded it
    bool is_recorded; // and not yet recorded as finished
    bool has_led;     // Kafka ignores the record, so the last leader does not rely on another
    bool is_busy, is_renewed; // the latter: it was recorded again since the step began
    bool is_purged;
    int64_t kept_until_ms; // -1: its topic cannot be undeleted
    int64_t confirmed_ms;  // this broker was still a member of the cluster after that time
    int64_t probed_ms;
    struct kchange probe;
    struct mono learned; // of its deletion, for the last time
    struct mono due;
    struct kfeed_write write;
    struct ktransfer transfer;
    TAILQ_ENTRY(kreaping) link;
    uint8_t key_bytes[KFEED_KEY], name[];
};

static void pause_removal(struct kreaping *x)
{
    x->due = mono_add_ms(x->remote->env->now, PAUSE_MS);
    TAILQ_INSERT_TAIL(&x->remote->reaper.idle, x, link);
}

// Queues a removal that is in no list, or frees it.
static void settle(struct kreaping *x)
{
    if (x->must_record || x->is_recorded) {
        pause_removal(x);
    } else {
        knames_del(&x->remote->reaper.table, &x->key);
        mem_free(x);
    }
}

static struct kreaping *find_removal(const struct kremote *r, const struct ktier_partition *of)
{
    uint8_t key[KFEED_KEY];
    kfeed_key_of(of, key);
    return (struct kreaping *)knames_get(&r->reaper.table, slice_of(key, KFEED_KEY));
}

static struct kreaping *removal_of(struct kremote *r, const struct ktier_partition *of)
{
    struct kreaping *x = find_removal(r, of);
    if (!x) {
        x = mem_zalloc(sizeof(*x) + of->topic.n);
        kfeed_key_of(of, x->key_bytes);
        x->key.name = slice_of(x->key_bytes, KFEED_KEY);
        x->remote = r;
        x->kept_until_ms = -1;
        x->of = *of;
        x->of.topic.p = memcpy(x->name, of->topic.p, of->topic.n);
        knames_put(&r->reaper.table, &x->key);
        pause_removal(x);
    }
    return x;
}

// ---- events

static void keep_until(struct kreaping *x, int64_t ms)
{
    x->kept_until_ms = ms > x->kept_until_ms ? ms : x->kept_until_ms;
}

static void on_deletion(struct kremote *r, const struct ktier_partition *of, bool has_led,
                        int64_t period_ms)
{
    struct kreaping *x = removal_of(r, of);
    if (period_ms) {
        keep_until(x, r->env->wall.ms + period_ms + (period_ms < GRACE_MS ? period_ms : GRACE_MS));
    }
    x->learned = r->env->now;
    x->must_record = true;
    x->has_led |= has_led;
    if (!x->is_busy) {
        TAILQ_REMOVE(&r->reaper.idle, x, link);
        TAILQ_INSERT_HEAD(&r->reaper.idle, x, link);
        x->due = r->env->now;
    }
}

static void on_partition_deleted(struct kremote *r, const struct ktopic *t, int32_t index,
                                 bool has_led)
{
    const struct ktopic_conf *c = &t->conf;
    const struct kcluster_partition *p = &t->image->partitions[index];
    struct ktier_partition of = {.topic = t->image->name, .index = index};
    memcpy(of.topic_id, t->image->id, KTIER_ID);
    bool may_have_objects = r->set->remote_backup_ms >= 0 || // its settings may just have changed
                            c->remote || c->remote_delete || (c->cleanup & KCLEANUP_COMPACT);
    bool has_id = !ktopic_id_is_null((const struct kmsg_uuid *)of.topic_id); // also if removed
    if (has_id && may_have_objects &&
        (kcluster_ids_have(p->replicas, p->replicas_n, r->meta->self.id) ||
         kfeed_leads(r, &of, false))) {
        on_deletion(r, &of, has_led, ktopic_trash_ms(r->meta, t));
    }
}

static void on_topic_deleted(struct kremote *r, const struct ktopic *t)
{
    for (int32_t i = 0; i < t->image->partitions_n; i++) {
        on_partition_deleted(r, t, i, t->image->partitions[i].leader == r->meta->self.id);
    }
}

// The controller has taken the leader away by now, so each replica acts as the last one.
void kreaper_on_stop(struct kremote *r, const struct ktopic *t, int32_t index)
{
    if (r->bucket) {
        on_partition_deleted(r, t, index, true);
    }
}

void kreaper_on_metadata(struct kremote *r, const struct kmetadata_delta *d)
{
    if (d->topic && d->topic->image->deleting) {
        on_topic_deleted(r, d->topic);
    }
    if (d->removed_topic && krules_of(r->meta)->deletes_at_once && r->meta->ready &&
        !d->is_after_gap) {
        on_topic_deleted(r, d->removed_topic);
    }
}

void kreaper_on_removals(struct kremote *r, const struct kcluster_update *n)
{
    for (int32_t k = 0; r->bucket && k < n->removals_n; k++) {
        const struct kcluster_removal *x = &n->removals[k];
        struct ktier_partition of = {.topic = x->topic};
        memcpy(of.topic_id, x->topic_id, KTIER_ID);
        int64_t period_ms = ktopic_trash_ms_of_removal(r->meta, x);
        for (int32_t i = 0; x->version < 0 && i < x->partitions_n; i++) {
            of.index = x->partitions[i];
            on_deletion(r, &of, false, period_ms);
        }
    }
}

void kreaper_on_record(struct kremote *r, const struct ktier_record *removal)
{
    struct kreaping *x = removal_of(r, &removal->of);
    bool is_revoked = removal->kept_until_ms == KTIER_UNDELETED;
    if (!is_revoked) {
        keep_until(x, removal->kept_until_ms);
    }
    x->learned = r->env->now;
    x->is_purged |= removal->state == KTIER_REMOVAL_STARTED;
    x->is_purged &= !is_revoked;
    x->is_recorded = removal->state != KTIER_REMOVAL_FINISHED && !is_revoked;
    x->is_renewed |= x->is_recorded;
    if (!x->is_busy && !x->must_record) {
        TAILQ_REMOVE(&r->reaper.idle, x, link);
        settle(x);
    }
}

static struct kreaping *next_of_topic(const struct kremote *r, const struct kmsg_uuid *id,
                                      size_t *at)
{
    struct kreaping *x;
    do {
        x = (struct kreaping *)knames_next(&r->reaper.table, at);
    } while (x && memcmp(x->of.topic_id, id, KTIER_ID) != 0);
    return x;
}

void kreaper_hold(struct kremote *r, const struct kmsg_uuid *topic_id, int64_t until_ms)
{
    size_t at = 0;
    for (struct kreaping *x; r->bucket && (x = next_of_topic(r, topic_id, &at));) {
        if (x->kept_until_ms > r->env->wall.ms) {
            keep_until(x, until_ms);
        }
    }
}

void kreaper_purge(struct kremote *r, struct slice topic, const struct kmsg_uuid *topic_id)
{
    size_t at = 0;
    for (struct kreaping *x; r->bucket && (x = next_of_topic(r, topic_id, &at));) {
        if (slice_eq(x->of.topic, topic) && x->kept_until_ms > r->env->wall.ms) {
            x->is_purged = x->must_record = true;
        }
    }
}

void kreaper_visit_deleted(const struct kremote *r,
                           void (*each)(void *ctx, const uint8_t topic_id[16]), void *ctx)
{
    size_t at = 0;
    for (const struct kreaping *x;
         r->bucket && (x = (struct kreaping *)knames_next(&r->reaper.table, &at));) {
        if (x->must_record || x->is_recorded) {
            each(ctx, x->of.topic_id);
        }
    }
}

// ---- the end of the controllers' removals

struct kreceipt {
    STAILQ_ENTRY(kreceipt) link;
    uint8_t topic_id[KTIER_ID];
    int32_t partitions_n; // those behind are recorded
    int32_t partitions[];
};

static void send_receipt(struct kremote *r, const uint8_t topic_id[KTIER_ID], int32_t version)
{
    struct kcluster_change *change = kcluster_change_new(KCLUSTER_REMOVED, 0);
    memcpy(change->topic.id, topic_id, KTIER_ID);
    change->topic.version = version;
    kchange_send(r->admin, change);
}

// Only the first one is looked at, so that a round costs nothing. No client waits for the others.
static void send_receipts(struct kremote *r)
{
    for (struct kreceipt *x; (x = STAILQ_FIRST(&r->reaper.receipts));) {
        struct ktier_partition of = {0};
        memcpy(of.topic_id, x->topic_id, KTIER_ID);
        for (; x->partitions_n; x->partitions_n--) {
            of.index = x->partitions[x->partitions_n - 1];
            const struct kreaping *open = find_removal(r, &of);
            if (open && open->must_record) {
                return;
            }
        }
        send_receipt(r, x->topic_id, -1);
        STAILQ_REMOVE_HEAD(&r->reaper.receipts, link);
        mem_free(x);
    }
}

void kreaper_end_removal(struct kremote *r, const struct kcluster_removal *removal)
{
    if (!r->bucket || removal->version >= 0) {
        send_receipt(r, removal->topic_id, removal->version);
        return;
    }
    size_t bytes = (size_t)removal->partitions_n * sizeof(*removal->partitions);
    struct kreceipt *x = mem_alloc(sizeof(*x) + bytes);
    x->partitions_n = removal->partitions_n;
    memcpy(x->topic_id, removal->topic_id, KTIER_ID);
    memcpy(x->partitions, removal->partitions, bytes);
    STAILQ_INSERT_TAIL(&r->reaper.receipts, x, link);
    send_receipts(r);
}

// ---- steps

static void end_step(struct kreaping *x)
{
    x->is_busy = false;
    x->remote->reaper.busy--;
    settle(x);
}

static void on_marked(struct kfeed_write *w)
{
    struct kreaping *x = w->owner;
    x->must_record = w->error != KERR_NONE;
    x->is_recorded |= x->has_led && !w->error;
    struct kremote *r = x->remote;
    end_step(x);
    if (!kloop_is_stopping(r->loop)) {
        send_receipts(r);
    }
}

static void on_finished(struct kfeed_write *w)
{
    struct kreaping *x = w->owner;
    x->is_recorded &= w->error || x->is_renewed;
    end_step(x);
}

static void record(struct kreaping *x, int8_t state, int64_t kept_until_ms,
                   void (*done)(struct kfeed_write *w))
{
    struct ktier_record removal = {.type = KTIER_REMOVAL,
                                   .of = x->of,
                                   .state = state,
                                   .leader_epoch = -1,
                                   .kept_until_ms = kept_until_ms,
                                   .indexes_crc = -1};
    x->write = (struct kfeed_write){.done = done, .owner = x};
    kfeed_write_begin(x->remote, &x->write, &removal, 1);
}

struct sweep {
    struct kbucket_call *call;
    enum err err;
};

static bool delete_object(void *ctx, const char *name, uint64_t size)
{
    (void)size;
    struct sweep *s = ctx;
    s->err = kbucket_delete(s->call, name);
    return !s->err;
}

static enum err delete_objects(struct ktransfer *t)
{
    const struct kreaping *x = t->owner;
    const char *prefix = x->remote->conf->prefix;
    struct arena mem = {0};
    const char *folders[] = {ktier_backup_folder_name(&mem, prefix, x->of.topic_id, x->of.index),
                             ktier_folder_name(&mem, prefix, &x->of)};
    struct sweep s = {.call = &t->call};
    for (size_t i = 0; i < 2 && !s.err; i++) {
        enum err e = kbucket_list(&t->call, folders[i], delete_object, &s);
        s.err = s.err ? s.err : e;
    }
    arena_fini(&mem);
    return s.err;
}

static void on_deleted(struct ktransfer *t)
{
    struct kreaping *x = t->owner;
    TAILQ_REMOVE(&x->remote->reaper.sweeps, x, link);
    if (t->err && !t->call.is_cancelled) {
        log_some(&x->remote->env->log, LOG_WARN, LOG_ONE, 0,
                 "the objects of the deleted partition %.*s-%d stay for now: %s",
                 SLICE_ARG(x->of.topic), x->of.index, t->call.why);
    }
    if (t->err || x->is_renewed || !x->is_recorded) {
        end_step(x);
    } else {
        record(x, KTIER_REMOVAL_FINISHED, -1, on_finished);
    }
}

static bool knows_topics(const struct kremote *r)
{
    return r->meta->ready && !r->loop->health.is_cut_off;
}

// A topic with this id may have been undeleted, or restored from the bucket.
static bool has_topic(const struct kremote *r, const struct kreaping *x)
{
    const struct ktopic *t =
        ktopics_get_id(&r->meta->topics, (const struct kmsg_uuid *)x->of.topic_id);
    return t && !t->image->deleting;
}

static bool is_in_use(const struct kremote *r, const struct kreaping *x)
{
    return has_topic(r, x) || kholds_have_topic(r, x->of.topic_id, x->learned);
}

static bool may_sweep(struct kremote *r, const struct kreaping *x)
{
    return knows_topics(r) && !is_in_use(r, x) &&
           (x->is_purged || x->kept_until_ms <= r->env->wall.ms) && kowner_permits(r);
}

// Otherwise the record would delete the objects if restored metadata lacked the topic.
static bool must_revoke(const struct kremote *r, const struct kreaping *x)
{
    return knows_topics(r) && has_topic(r, x) && mono_diff_ms(r->env->now, x->learned) >= REVOKE_MS;
}

static void on_probed(void *reaping, const struct kcluster_update *result)
{
    struct kreaping *x = reaping;
    if (!result->error) {
        x->confirmed_ms = x->probed_ms;
    }
    end_step(x);
}

// A broker that was frozen sees the period end before it learns that it has missed an undelete. As
// a member it gets all earlier metadata, and the pause after this step is the time for that.
static void begin_probe(struct kremote *r, struct kreaping *x)
{
    struct kcluster_change *change = kchange_message(r->admin, KCLUSTER_PROBE, SLICE_LIT(""));
    x->probed_ms = r->env->wall.ms;
    kchange_await(r->admin, &x->probe, change, on_probed, x);
    kchange_send(r->admin, change);
}

// The time until which the topic could be undeleted.
static int64_t end_of_period(const struct kremote *r, const struct kreaping *x)
{
    return x->is_purged || !krules_of(r->meta)->undeletes ? -1 : x->kept_until_ms;
}

static bool is_admitted(const struct kremote *r, const struct kreaping *x)
{
    struct kremoval removal = {.reason = KREMOVAL_OBJECTS_DELETED,
                               .now_ms = x->confirmed_ms,
                               .bound = end_of_period(r, x)};
    struct kremoval_facts objects = {
        .led_epoch = -1, .end = INT64_MAX, .is_in_use = is_in_use(r, x)};
    memcpy(removal.topic_id, x->key_bytes, KTIER_ID); // as the deletion was recorded
    memcpy(objects.topic_id, x->of.topic_id, KTIER_ID);
    return kremoval_admit_objects(&r->env->log, x->of.topic, x->of.index, &removal, &objects);
}

static void step(struct kremote *r, struct kreaping *x)
{
    TAILQ_REMOVE(&r->reaper.idle, x, link);
    x->is_busy = true;
    x->is_renewed = false;
    r->reaper.busy++;
    x->is_recorded &= x->has_led || kfeed_leads(r, &x->of, false);
    bool is_in_charge = x->is_recorded && (x->has_led || kfeed_leads(r, &x->of, true));
    if (x->must_record) {
        record(x, x->is_purged ? KTIER_REMOVAL_STARTED : KTIER_REMOVAL_MARKED, x->kept_until_ms,
               on_marked);
    } else if (is_in_charge && must_revoke(r, x)) {
        record(x, KTIER_REMOVAL_MARKED, KTIER_UNDELETED, on_finished);
    } else if (is_in_charge && x->confirmed_ms < end_of_period(r, x) && may_sweep(r, x)) {
        begin_probe(r, x);
    } else if (is_in_charge && may_sweep(r, x) && is_admitted(r, x)) {
        x->transfer = (struct ktransfer){
            .kind = KTRANSFER_DELETE, .run = delete_objects, .done = on_deleted, .owner = x};
        TAILQ_INSERT_TAIL(&r->reaper.sweeps, x, link);
        ktransfer_begin(&r->transfers, &x->transfer);
    } else {
        end_step(x);
    }
}

// A large partition takes much longer than a lease, and the prefix may get another owner meanwhile.
static void check_sweeps(struct kremote *r)
{
    struct kreaping *x;
    TAILQ_FOREACH (x, &r->reaper.sweeps, link) {
        if (!may_sweep(r, x)) {
            ktransfer_cancel(&x->transfer);
        }
    }
}

void kreaper_run(struct kremote *r)
{
    struct kreaper *all = &r->reaper;
    check_sweeps(r);
    for (struct kreaping *x;
         (x = TAILQ_FIRST(&all->idle)) && all->busy < BUSY_MAX && !kloop_is_stopping(r->loop);) {
        if (x->due.ns > r->env->now.ns) {
            kloop_at(r->loop, &all->timer, x->due);
            return;
        }
        step(r, x);
    }
}

// ---- life

void kreaper_init(struct kremote *r)
{
    r->reaper = (struct kreaper){0};
    knames_init(&r->reaper.table, r->env->seed);
    TAILQ_INIT(&r->reaper.idle);
    TAILQ_INIT(&r->reaper.sweeps);
    STAILQ_INIT(&r->reaper.receipts);
}

void kreaper_fini(struct kremote *r)
{
    size_t i = 0;
    for (struct kreaping *x; (x = (struct kreaping *)knames_next(&r->reaper.table, &i));) {
        kfeed_write_cancel(&x->write);
        mem_free(x);
    }
    for (struct kreceipt *x; (x = STAILQ_FIRST(&r->reaper.receipts));) {
        STAILQ_REMOVE_HEAD(&r->reaper.receipts, link);
        mem_free(x);
    }
    knames_fini(&r->reaper.table);
    kloop_cancel(r->loop, &r->reaper.timer);
}
