// SPDX-License-Identifier: Apache-2.0
#include "broker/coordination/share_fetch/partition.h"

#include "base/mem.h"
#include "broker/coordination/share_fetch/fetch.h"
#include "broker/coordination/share_fetch/letters.h"
#include "broker/metadata/group_config.h"
#include "broker/replication/replica/search.h"

enum {
    RETRY_MS = 200,  // after a failure of the coordinator or of a search
    EPOCHS_MAX = 256 // the last ones of the log, in a READ
};

static size_t bytes_of(size_t key_n)
{
    return sizeof(struct kshare_partition) + 3 * key_n; // an operation on the state copies the key
}

void kshare_partition_set_due(struct kshare_partition *p)
{
    if (!p->is_due) {
        p->is_due = true;
        TAILQ_INSERT_TAIL(&p->rt->due_partitions, p, due_link);
    }
}

static void clear_due(struct kshare_partition *p)
{
    if (p->is_due) {
        p->is_due = false;
        TAILQ_REMOVE(&p->rt->due_partitions, p, due_link);
    }
}

// ---- settings

// While the ranges of all partitions need too much memory, each has one batch in flight.
static struct kshare_conf conf_of(const struct kshare_partition *p)
{
    const struct kshares *rt = p->rt;
    const struct kgroup_config *c = &p->config;
    bool is_short = rt->tally.runs * sizeof(struct kshare_run) >
                    kbudget_share(rt->loop->budget.memory_limit, KLIMIT_SHARE_RANGES_BYTES);
    return (struct kshare_conf){.lock_ms = (int32_t)c->lock_ms,
                                .locks_max = is_short ? 1 : (int32_t)c->locks_max,
                                .deliveries_max = (int32_t)c->deliveries_max,
                                .may_renew = c->may_renew,
                                .has_dead_letters = *c->dead_letter_topic &&
                                                    rt->meta->features.levels[KFEATURE_SHARE] > 1};
}

void kshare_partition_configure(struct kshare_partition *p)
{
    const struct kmetadata *meta = p->rt->meta;
    if (p->config_version != meta->version) {
        bool read_committed = p->config.reads_committed;
        p->config = kgroup_config_of(meta, p->group);
        p->config_version = meta->version;
        if (read_committed != p->config.reads_committed) {
            klisting_drop(p);
            kshare_partition_set_due(p);
        }
    }
    p->core.conf = conf_of(p);
}

// ---- the end

// Ends the waits of the acknowledgements that are durable, or with an error of all.
static void confirm(struct kshare_partition *p, int16_t error)
{
    struct kshare_slot *x;
    while ((x = TAILQ_FIRST(&p->unconfirmed)) && (error || x->verdict.change <= p->core.durable)) {
        x->verdict.error = error;
        kshare_slot_set_unconfirmed(x, false);
    }
}

void kshare_partition_wake_all(struct kshare_partition *p, int16_t error)
{
    struct kshare_slot *x;
    TAILQ_FOREACH (x, &p->slots, partition_link) {
        x->error = x->is_fetched ? error : KERR_NONE;
        kshare_slot_set_ready(x, x->is_fetched);
        if (x->is_fetched && x->session->fetch) {
            kshare_fetch_set_due(x->session->fetch);
        }
    }
}

// Fetches get the error. Without one, they find out for themselves, or load the partition again.
static void drop(struct kshare_partition *p, int16_t error)
{
    struct kshares *rt = p->rt;
    confirm(p, KERR_NOT_LEADER_OR_FOLLOWER);
    kshare_partition_wake_all(p, error);
    for (struct kshare_slot *x = TAILQ_FIRST(&p->slots), *next; x; x = next) {
        next = TAILQ_NEXT(x, partition_link);
        kshare_slot_attach(x, NULL);
        kshare_slot_collect(x);
    }
    kshare_state_cancel(&p->op);
    if (p->search) {
        p->search->owner = NULL;
    }
    klisting_drop(p);
    kletters_drop(p);
    if (p->is_loaded) {
        kshare_fini(&p->core);
    }
    clear_due(p);
    kloop_cancel(rt->loop, &p->timer);
    LIST_REMOVE(&p->watch, link);
    knames_del(&rt->partitions, &p->key);
    rt->bytes -= bytes_of(p->key.name.n);
    mem_free(p);
}

// ---- the durable state

static void begin_op(struct kshare_partition *p, enum kshare_state_verb verb,
                     struct kshare_state state)
{
    p->op_begun++;
    state.leader_epoch = p->latest_epoch;
    state.state_epoch = p->state_epoch;
    struct kshare_state_request request = {verb, {p->group, p->id.topic, p->id.index}, state};
    kshare_state_begin(p->rt->coordinators, &p->op, &request);
}

// The epochs tell the coordinator whether the log has lost records that the state knows of.
static void begin_read(struct kshare_partition *p)
{
    const struct plog_epochs *all = &p->replica->epochs;
    struct share_log_epoch epochs[EPOCHS_MAX + 1];
    int32_t n = 0;
    for (size_t i = all->n > EPOCHS_MAX ? all->n - EPOCHS_MAX : 0; i < all->n; i++) {
        epochs[n++] = (struct share_log_epoch){all->v[i].epoch, all->v[i].start};
    }
    epochs[n++] = (struct share_log_epoch){INT32_MAX, p->replica->core.log.end};
    begin_op(p, KSHARE_STATE_READ, (struct kshare_state){.log_epochs = epochs, .log_epochs_n = n});
}

static void retry_later(struct kshare_partition *p)
{
    p->retry_at = mono_add_ms(p->rt->env->now, RETRY_MS);
}

static void load(struct kshare_partition *p, struct kshare_state state, bool is_new)
{
    const struct kpart *replica = &p->replica->core;
    kshare_init(&p->core, conf_of(p), &p->rt->tally, &state, is_new);
    p->is_loaded = true;
    if (p->core.start > replica->log.end) {
        log_some(&p->rt->env->log, LOG_WARN, LOG_MANY, p->key.hash,
                 "share group %.*s gets no records of %.*s-%d below its start offset %lld, but the "
                 "log ends at %lld: reset the group's offsets if the log has lost records",
                 SLICE_ARG(p->group), SLICE_ARG(p->replica->topic->image->name), p->id.index,
                 (long long)p->core.start, (long long)replica->log.end);
    }
}

static void on_found(struct ksearch *s)
{
    struct kshare_partition *p = s->owner;
    if (p && s->error) {
        retry_later(p);
    } else if (p) { // if all records are older, the group begins at the end
        int64_t offset = s->found.offset < 0 ? s->limit : s->found.offset;
        load(p, (struct kshare_state){.start_offset = offset}, true);
    }
    if (p) {
        p->search = NULL;
        kshare_partition_set_due(p);
    }
    mem_free(s);
}

// Kafka: SharePartition.startOffsetDuringInitialization
static void choose_start(struct kshare_partition *p)
{
    const struct kpart *replica = &p->replica->core;
    kshare_partition_configure(p);
    if (p->config.reset != KGROUP_RESET_BY_DURATION) {
        bool is_latest = p->config.reset == KGROUP_RESET_LATEST;
        int64_t offset = is_latest ? replica->high_watermark : replica->log.start;
        load(p, (struct kshare_state){.start_offset = offset}, true);
        return;
    }
    int64_t now = p->rt->env->wall.ms, age = p->config.reset_ms;
    p->search = mem_alloc(sizeof(*p->search));
    *p->search = (struct ksearch){.wanted = now > age ? now - age : 0,
                                  .limit = replica->high_watermark,
                                  .timeout_ms = p->rt->set->remote_offsets_timeout_ms,
                                  .done = on_found,
                                  .owner = p};
    ksearch_begin(p->replica, p->search);
}

// Java's consumer throws if a fetch reports an error of the coordinator. So a fetch just finds no
// records while the coordinator is away.
static void on_failure(struct kshare_partition *p, const struct kshare_state_result *result)
{
    int16_t error = result->error;
    if (error == KERR_FENCED_LEADER_EPOCH || error == KERR_FENCED_STATE_EPOCH) {
        drop(p, error == KERR_FENCED_STATE_EPOCH && p->is_loaded ? KERR_NONE
                                                                 : KERR_NOT_LEADER_OR_FOLLOWER);
        return;
    }
    if (!kloop_is_stopping(p->rt->loop)) {
        log_some(&p->rt->env->log, LOG_WARN, LOG_MANY, p->key.hash,
                 "cannot %s the state of share group %.*s for %.*s-%d: %s %.*s",
                 p->is_loaded ? "write" : "read", SLICE_ARG(p->group),
                 SLICE_ARG(p->replica->topic->image->name), p->id.index, kerr_name(error),
                 SLICE_ARG(result->message));
    }
    if (error == KERR_INVALID_REQUEST || error == KERR_UNKNOWN_TOPIC_OR_PARTITION) {
        // A state that was deleted since its load may be initialized again by now.
        bool is_outdated = error == KERR_INVALID_REQUEST && p->is_loaded;
        error = error == KERR_INVALID_REQUEST ? KERR_UNKNOWN_SERVER_ERROR : error;
        confirm(p, error);
        drop(p, is_outdated ? KERR_NONE : error);
        return;
    }
    if (p->is_loaded) {
        p->rt->failed_writes++;
        kshare_end_write(&p->core, false);
        confirm(p, KERR_COORDINATOR_NOT_AVAILABLE);
    }
    retry_later(p);
}

static void on_state(struct kshare_state_op *op, const struct kshare_state_result *result)
{
    struct kshare_partition *p = op->owner;
    kshare_partition_set_due(p);
    if (result->error) {
        on_failure(p, result);
        return;
    }
    p->op_done = p->op_begun;
    if (p->is_loaded) {
        kshare_end_write(&p->core, true);
        confirm(p, KERR_NONE);
        return;
    }
    p->state_epoch = result->state.state_epoch;
    if (result->state.start_offset < 0) {
        choose_start(p);
    } else {
        load(p, result->state, false);
    }
}

// ---- the work of a round

struct kshare_supply kshare_partition_supply(struct kshare_partition *p)
{
    if (!p->is_loaded) {
        return (struct kshare_supply){0};
    }
    kshare_partition_configure(p);
    int64_t limit = kshare_partition_limit(p);
    struct kshare_supply supply = kshare_supply(&p->core, limit);
    const struct klisting *l = p->listing;
    bool has_none = l && !l->batches_n && l->from == supply.first && l->work.read.limit == limit;
    return has_none ? (struct kshare_supply){0} : supply;
}

void kshare_partition_refresh(struct kshare_partition *p)
{
    clear_due(p);
    if (p->is_loaded) {
        kshare_partition_configure(p);
        kshare_on_log_start(&p->core, p->replica->core.log.start);
        kshare_expire(&p->core, p->rt->env->now);
    }
}

// Dead letters that fail are left to the next member, because the group may have been deleted.
static bool is_unused(const struct kshare_partition *p)
{
    return TAILQ_EMPTY(&p->slots) &&
           (!p->is_loaded || (kshare_is_durable(&p->core) && !p->letters));
}

static void set_timer(struct kshare_partition *p)
{
    struct mono now = p->rt->env->now, at = {p->is_loaded ? p->core.expiry.ns : INT64_MAX};
    at = p->retry_at.ns > now.ns && p->retry_at.ns < at.ns ? p->retry_at : at;
    at = p->letters_at.ns > now.ns && p->letters_at.ns < at.ns ? p->letters_at : at;
    if (at.ns == INT64_MAX) {
        kloop_cancel(p->rt->loop, &p->timer);
    } else {
        kloop_at(p->rt->loop, &p->timer, at);
    }
}

void kshare_partition_continue(struct kshare_partition *p)
{
    struct kshares *rt = p->rt;
    bool is_stopping = kloop_is_stopping(rt->loop);
    if (p->is_loaded && !is_stopping) {
        kletters_continue(p);
    }
    if (is_unused(p) || (is_stopping && TAILQ_EMPTY(&p->slots))) {
        drop(p, KERR_NONE);
        return;
    }
    bool may_begin = !p->op.call && !p->search && p->retry_at.ns <= rt->env->now.ns;
    if (may_begin && !p->is_loaded) {
        begin_read(p);
    } else if (may_begin && (!kshare_is_durable(&p->core) || p->op_wanted > p->op_done)) {
        arena_reset(&rt->scratch);
        begin_op(p, KSHARE_STATE_WRITE, kshare_begin_write(&p->core, &rt->scratch));
    }
    set_timer(p);
}

// ---- the beginning

static void on_timer(void *owner)
{
    kshare_partition_set_due(owner);
}

// The locks outlast a new epoch of this leader, unless another broker may have led in between.
static void on_replica(void *owner, bool has_stopped)
{
    struct kshare_partition *p = owner;
    const struct kpart *replica = &p->replica->core;
    if (has_stopped || replica->role != KPART_LEADER || replica->epoch - p->latest_epoch > 1) {
        drop(p, KERR_NONE);
        return;
    }
    p->latest_epoch = replica->epoch;
    kshare_partition_set_due(p);
}

// The key is valid until the scratch memory is used again.
static struct slice key_of(const struct kshare_slot *x)
{
    struct kshares *rt = x->session->rt;
    struct slice group = x->session->group;
    arena_reset(&rt->scratch);
    uint8_t *key = arena_alloc(&rt->scratch, sizeof(x->id) + group.n);
    memcpy(key, &x->id, sizeof(x->id));
    memcpy(key + sizeof(x->id), group.p, group.n);
    return slice_of(key, sizeof(x->id) + group.n);
}

struct kshare_partition *kshare_partition_get(const struct kshare_slot *x)
{
    return (struct kshare_partition *)knames_get(&x->session->rt->partitions, key_of(x));
}

static struct kshare_partition *new_partition(const struct kshare_slot *x, struct kreplica *replica)
{
    struct kshares *rt = x->session->rt;
    struct slice key = key_of(x);
    struct kshare_partition *p = mem_alloc(sizeof(*p) + key.n);
    *p = (struct kshare_partition){.rt = rt,
                                   .id = x->id,
                                   .replica = replica,
                                   .watch = {.on_event = on_replica, .owner = p},
                                   .latest_epoch = replica->core.epoch,
                                   .op = {.done = on_state, .owner = p},
                                   .retry_at = rt->env->now,
                                   .letters_at = rt->env->now};
    p->key.name = slice_of(memcpy(p->text, key.p, key.n), key.n);
    p->group = slice_skip(p->key.name, sizeof(x->id));
    TAILQ_INIT(&p->slots);
    TAILQ_INIT(&p->waiting);
    TAILQ_INIT(&p->unconfirmed);
    ktimer_init(&p->timer, on_timer, p);
    LIST_INSERT_HEAD(&replica->watches, &p->watch, link);
    knames_put(&rt->partitions, &p->key);
    rt->bytes += bytes_of(key.n);
    kshare_partition_configure(p);
    kshare_partition_set_due(p);
    return p;
}

bool kshare_partition_admit(struct kshare_slot *x)
{
    struct kshare_partition *p = x->partition;
    if (!x->first_op) {
        x->first_op = p->op_wanted = p->op_begun + 1;
        kshare_partition_set_due(p);
    }
    return p->op_done >= x->first_op;
}

int16_t kshare_partition_join(struct kshare_slot *x, struct kreplica *replica)
{
    struct kshares *rt = x->session->rt;
    struct kshare_partition *p = kshare_partition_get(x);
    if (!p && !kshares_have_room(rt, bytes_of(sizeof(x->id) + x->session->group.n))) {
        log_some(&rt->env->log, LOG_WARN, LOG_ONE, 0,
                 "share groups read too many partitions (" KLIMIT_NAME(SHARE_SESSIONS_BYTES) ")");
        return KERR_UNKNOWN_SERVER_ERROR;
    }
    kshare_slot_attach(x, p ? p : new_partition(x, replica));
    return KERR_NONE;
}
