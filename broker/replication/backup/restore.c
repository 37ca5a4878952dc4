// SPDX-License-Identifier: Apache-2.0
//
//   WAITS, until the prefix is this cluster's -> BUILDS -> CREATES, until the topic is shown
//
// No client sees a topic that is half restored. A failure deletes the logs that were built. Only
// a topic with many hundreds of partitions needs several transactions, and grows with each.
#include "broker/replication/backup/restore.h"

#include "broker/metadata/brokers.h"
#include "broker/metadata/saved.h"

enum {
    POLL_MS = 100,
    BUILDING_MAX = 128,    // partitions; the more wait for a lane, the more share a request
    CHANGE_BYTES = 600000, // of one transaction, well below jute.maxbuffer
    STATE_BYTES = 400,     // of a partition in it, without the two times that it names the topic
    STAGE_MS = 30000,      // for the prefix, and for the metadata
    RESULT_MS = 10 * 60000 // for which a result is kept that nobody takes
};

static struct mono after(const struct krestores *all, int64_t ms)
{
    return mono_add_ms(all->backups->env->now, ms);
}

static void end(struct krestore *r, int16_t error, const char *why)
{
    const struct logger *log = &r->all->backups->env->log;
    r->has_ended = true;
    r->error = error;
    r->why = why;
    r->deadline = after(r->all, RESULT_MS);
    kchange_cancel(r->all->admin, &r->change);
    if (error) {
        log_warn(log, "topic %.*s is not restored. %s", SLICE_ARG(r->target.of.topic), why);
    } else {
        log_info(log, "topic %.*s is restored from the bucket", SLICE_ARG(r->target.of.topic));
    }
    for (const struct kbackup_rebuild *p = r->partitions; !error && p < r->partitions + r->built_n;
         p++) {
        if (p->text.n) { // the command may not run any more
            log_warn(log, "%.*s-%d lacks records. %.*s", SLICE_ARG(r->target.of.topic), p->index,
                     SLICE_ARG(p->text));
        }
    }
}

static void fail(struct krestore *r, int16_t error, const char *why)
{
    end(r, error, why);
    for (int32_t i = 0; i < r->begun_n && !r->shown_n; i++) {
        kbackup_rebuild_discard(&r->partitions[i]);
    }
}

// ---- the topic

// This broker takes the place of the replica in its rack, if there is one.
static const int32_t *lead(const struct kmetadata *meta, const struct kcluster_partition *p,
                           struct arena *mem)
{
    const struct kcluster_broker *self = kbrokers_member(meta, meta->self.id);
    int32_t *ids = arena_alloc(mem, (size_t)p->replicas_n * sizeof(*ids)), at = 0;
    memcpy(ids, p->replicas, (size_t)p->replicas_n * sizeof(*ids));
    for (int32_t i = 0; i < p->replicas_n && ids[at] != meta->self.id; i++) {
        const struct kcluster_broker *b = kbrokers_member(meta, ids[i]);
        bool shares_rack = self && b && self->rack.p && slice_eq(b->rack, self->rack);
        at = ids[i] == meta->self.id || shares_rack ? i : at;
    }
    ids[at] = ids[0];
    ids[0] = meta->self.id;
    return ids;
}

// A change that has timed out may still take effect.
static void on_created(void *owner, const struct kcluster_update *result)
{
    struct krestore *r = owner;
    r->deadline = after(r->all, STAGE_MS);
    if (result->error && result->error != KERR_REQUEST_TIMED_OUT) {
        fail(r, result->error,
             arena_fmt(&r->target.mem, "The topic cannot be created: %.*s.",
                       SLICE_ARG(result->text)));
    }
}

static struct kcluster_change *copy_message(const struct krestore *r)
{
    const struct kcluster_topic *t = &r->message->topic;
    struct kcluster_change *c = kchange_message(r->all->admin, KCLUSTER_ADOPT, t->name);
    struct kcluster_setting *all = arena_alloc(&c->mem, ((size_t)t->settings_n + 1) * sizeof(*all));
    for (int32_t i = 0; i < t->settings_n; i++) {
        all[i] = (struct kcluster_setting){arena_copy(&c->mem, t->settings[i].key),
                                           arena_copy(&c->mem, t->settings[i].value)};
    }
    c->topic.settings = all;
    c->topic.settings_n = t->settings_n;
    memcpy(c->topic.id, t->id, sizeof(t->id));
    return c;
}

// Adds the next partitions to the topic. Any broker can lead one that has never had a record.
static void create(struct krestore *r)
{
    struct kcluster_change *c = copy_message(r);
    size_t most = CHANGE_BYTES / (STATE_BYTES + 2 * c->topic.name.n);
    c->items = arena_alloc(&c->mem, most * sizeof(*c->items));
    for (; r->sent_n < r->partitions_n && (size_t)c->items_n < most; r->sent_n++) {
        const struct kcluster_partition *p = &r->message->topic.partitions[r->sent_n];
        const struct kbackup_rebuild *built = &r->partitions[r->sent_n];
        c->items[c->items_n++] = (struct kctl_item){
            .partition = r->sent_n,
            .state = {.leader_epoch = built->last_epoch,
                      .replicas = built->end
                                      ? lead(r->all->admin->meta, p, &c->mem)
                                      : kcluster_ids_copy(&c->mem, p->replicas, p->replicas_n),
                      .replicas_n = p->replicas_n}};
    }
    r->stage = KRESTORE_CREATES;
    kchange_await(r->all->admin, &r->change, c, on_created, r);
    kchange_send(r->all->admin, c);
}

static void on_shown(struct krestore *r, int32_t partitions_n)
{
    r->shown_n = partitions_n;
    if (r->shown_n >= r->partitions_n) {
        end(r, KERR_NONE, NULL);
    } else if (r->shown_n == r->sent_n) {
        create(r);
    }
}

void krestores_on_metadata(struct krestores *all, const struct kmetadata_delta *d)
{
    struct krestore *r;
    TAILQ_FOREACH (r, &all->all, link) {
        if (r->has_ended || !d->topic) {
            continue;
        }
        bool has_name = slice_eq(d->topic->image->name, r->target.of.topic);
        bool has_id = memcmp(d->topic->image->id, r->target.of.topic_id, KTIER_ID) == 0;
        if (has_name && has_id && r->stage == KRESTORE_CREATES) {
            on_shown(r, d->topic->image->partitions_n);
        } else if (has_name || has_id) {
            fail(r, KERR_TOPIC_ALREADY_EXISTS,
                 "A topic with this name or id was created during the restore.");
        }
    }
}

// ---- the partitions

static void on_built(struct kbackup_rebuild *p)
{
    struct krestore *r = p->owner;
    r->building_n--;
    r->all->building_n--;
    r->built_n += !p->error;
    if (p->error && !r->has_ended) {
        fail(r, p->error,
             arena_fmt(&r->target.mem, "Partition %d cannot be restored. %.*s", p->index,
                       SLICE_ARG(p->text)));
    }
}

static void build(struct krestore *r)
{
    while (r->begun_n < r->partitions_n && r->all->building_n < BUILDING_MAX) {
        struct kbackup_rebuild *p = &r->partitions[r->begun_n];
        *p = (struct kbackup_rebuild){
            .target = &r->target, .index = r->begun_n++, .done = on_built, .owner = r};
        r->building_n++;
        r->all->building_n++;
        kbackup_rebuild_begin(p);
    }
    if (r->built_n == r->partitions_n) {
        create(r);
    }
}

// A topic that is being created needs its logs, whatever happens to this broker.
static void proceed(struct krestore *r, bool is_late)
{
    struct kbackups *backups = r->all->backups;
    bool stops = backups->loop->phase != KPHASE_RUNNING;
    if (r->stage == KRESTORE_CREATES) {
        if (stops || (is_late && !r->change.is_open)) {
            end(r, KERR_REQUEST_TIMED_OUT, "It is not known whether the topic was created.");
        }
    } else if (stops) {
        fail(r, KERR_BROKER_NOT_AVAILABLE, "The broker stops.");
    } else if (r->stage == KRESTORE_BUILDS || r->is_read_only || kowner_permits(backups->remote)) {
        r->stage = KRESTORE_BUILDS;
        build(r);
    } else if (is_late) {
        fail(r, KERR_KAFKA_STORAGE_ERROR,
             "The bucket cannot be reached, or its prefix belongs to another cluster.");
    }
}

// ---- all restores

void krestores_init(struct krestores *all)
{
    TAILQ_INIT(&all->all);
    kdownloads_init(&all->downloads, all->backups);
    ktimer_init(&all->timer, NULL, all);
}

static void free_restore(struct krestore *r)
{
    must(!r->building_n);
    must(!r->target.tasks);
    TAILQ_REMOVE(&r->all->all, r, link);
    kchange_cancel(r->all->admin, &r->change);
    kcluster_change_free(&r->message);
    arena_fini(&r->target.mem);
    mem_free(r);
}

void krestores_fini(struct krestores *all)
{
    for (struct krestore *r = TAILQ_FIRST(&all->all), *next; r; r = next) {
        next = TAILQ_NEXT(r, link);
        free_restore(r);
    }
    kdownloads_fini(&all->downloads);
    kshelf_fini(all->backups);
}

void krestores_run(struct krestores *all)
{
    for (struct krestore *r = TAILQ_FIRST(&all->all), *next; r; r = next) {
        bool is_late = r->deadline.ns <= all->backups->env->now.ns;
        next = TAILQ_NEXT(r, link);
        if (!r->has_ended) {
            proceed(r, is_late);
        } else if (is_late && !r->is_taken) {
            krestore_take(r);
        }
        if (r->is_taken && !r->building_n && !r->target.tasks) {
            free_restore(r);
        }
    }
    if (!all->building_n) {
        kdownloads_trim(&all->downloads);
    }
    if (!TAILQ_EMPTY(&all->all) && !all->timer.place) {
        kloop_after(all->backups->loop, &all->timer, POLL_MS);
    }
}

struct krestore *krestores_get(const struct krestores *all, const struct restore_topic_request *q)
{
    size_t n = q->source_topic.n ? KSAVED_COPY_ID_BYTES : KTIER_ID;
    struct krestore *r = TAILQ_FIRST(&all->all);
    while (r && (r->is_taken || memcmp(r->target.of.topic_id, &q->topic_id, n) != 0)) {
        r = TAILQ_NEXT(r, link);
    }
    return r;
}

bool krestores_have_name(const struct krestores *all, struct slice topic)
{
    const struct krestore *r = TAILQ_FIRST(&all->all);
    while (r && (r->has_ended || !slice_eq(r->target.of.topic, topic))) {
        r = TAILQ_NEXT(r, link);
    }
    return r != NULL;
}

void krestores_add(struct krestores *all, struct kcluster_change *message,
                   const struct restore_topic_request *q, const struct kchoice_wish *wish)
{
    const struct kcluster_topic *t = &message->topic;
    struct ktopic_conf conf = ktopic_conf_of(all->admin->meta, t);
    struct krestore *r = mem_alloc(sizeof(*r));
    *r = (struct krestore){.target = {.backups = all->backups,
                                      .downloads = &all->downloads,
                                      .conf = kreplicas_log_conf(all->backups->replicas, &conf),
                                      .accepts_holes = q->accepts_holes,
                                      .wish = *wish,

                                      .until_ms = q->until_ms},
                           .partitions_n = t->partitions_n,
                           .all = all,
                           .is_read_only = q->is_read_only,
                           .message = message,
                           .deadline = after(all, STAGE_MS)};
    r->target.of.topic = arena_copy(&r->target.mem, t->name);
    memcpy(r->target.of.topic_id, t->id, KTIER_ID);
    r->partitions = arena_zalloc(&r->target.mem, (size_t)t->partitions_n * sizeof(*r->partitions));
    r->target.source.topic = arena_copy(&r->target.mem, q->source_topic);
    memcpy(r->target.source.topic_id, &q->source_id, KTIER_ID);
    TAILQ_INSERT_TAIL(&all->all, r, link);
    all->n++;
}

void krestore_take(struct krestore *r)
{
    must(r->has_ended);
    r->is_taken = true;
    r->all->n--;
}
