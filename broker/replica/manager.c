// SPDX-License-Identifier: Apache-2.0
#include "broker/replica/manager.h"

#include "base/mem.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/leaders.h"
#include "broker/metadata/metadata.h"
#include "broker/replica/replica.h"

static void free_partition(struct kreplica *p)
{
    ktxn_guards_clear(&p->txn_guards);
    kpart_fini(&p->core);
    plog_epochs_fini(&p->epochs);
    mem_free(p);
}

// A task about one partition, with what the lane needs of its topic.
struct move {
    struct ktask task;
    struct kwork work;
    uint8_t name[PLOG_TOPIC_MAX];
};

static void on_moved(struct ktask *t);

static void set_state(struct kreplica *p, enum kreplica_state state)
{
    p->state = state;
    if (p->topic) {
        ktopic_set_state(p->rm->meta, p->topic, p->index, state);
    }
}

static struct plog_conf conf_of(const struct kreplicas *rm, const struct ktopic_conf *c)
{
    struct plog_conf conf = plog_conf_default();
    conf.segment_bytes = c->segment_bytes;
    conf.segment_ms = c->segment_ms;
    conf.retention_bytes = c->retention_bytes;
    conf.retention_ms = c->retention_ms;
    conf.index_interval_bytes = c->index_interval_bytes;
    conf.max_message_bytes = c->max_message_bytes;
    conf.producer_expiration_ms = rm->set->producer_expiration_ms;
    conf.timestamp_before_max_ms = c->timestamp_before_max_ms == INT64_MAX
                                       ? c->timestamp_difference_max_ms
                                       : c->timestamp_before_max_ms;
    conf.timestamp_after_max_ms = c->timestamp_after_max_ms == INT64_MAX
                                      ? c->timestamp_difference_max_ms
                                      : c->timestamp_after_max_ms;
    conf.delete_retention_ms = c->delete_retention_ms;
    conf.min_compaction_lag_ms = c->min_compaction_lag_ms;
    conf.max_compaction_lag_ms = c->max_compaction_lag_ms;
    conf.min_cleanable_dirty_ratio = c->min_cleanable_ratio;
    conf.cleanup_delete = (c->cleanup & KCLEANUP_DELETE) != 0;
    conf.cleanup_compact = (c->cleanup & KCLEANUP_COMPACT) != 0;
    conf.log_append_time = c->timestamp_type == 1;
    conf.codec = (int8_t)(c->compression - 1); // "producer" is the first word
    return conf;
}

// Whether this broker cannot have records of the partition that anybody relies on.
static bool is_new(const struct kreplicas *rm, const struct kreplica *p)
{
    const struct kcluster_partition *is = kleaders_latest(p->topic, p->index);
    const struct kcluster_broker *self = kbrokers_find(rm->meta, rm->self);
    bool is_young = is->version == 0 && self && is->written > self->epoch;
    bool was_open = p->log.state.segments && !p->removed;
    return !was_open && (is_young || !kcluster_ids_have(is->isr, is->isr_n, rm->self));
}

static void begin(struct kreplicas *rm, struct kreplica *p, enum ktask_op op, int32_t epoch)
{
    struct move *m = mem_zalloc(sizeof(*m));
    m->task = (struct ktask){.op = op, .work = &m->work, .work_n = 1, .done = on_moved};
    m->work.log = &p->log;
    m->work.epoch = epoch;
    if (p->topic && op != KTASK_CLOSE) {
        struct slice name = p->topic->image->name;
        memcpy(m->name, name.p, name.n);
        m->work.open.id.topic = slice_of(m->name, name.n);
        m->work.open.id.partition = p->index;
        memcpy(m->work.open.id.topic_id, p->topic->image->id, sizeof(p->topic->image->id));
        m->work.open.is_new = op == KTASK_OPEN && is_new(rm, p);
        m->work.open.is_relied_on = op == KTASK_OPEN && kcondition_is_relied_on(rm, p);
        m->work.open.conf = conf_of(rm, &p->topic->conf);
        m->work.open.conf.internal = p->listener != NULL;
        m->work.open.flush_messages = p->topic->conf.flush_messages;
    }
    kstore_put(rm->store, &m->task);
}

static struct kpart_log log_of(const struct plog_state *is)
{
    return (struct kpart_log){.start = is->start, .end = is->end, .open_txn = is->open_txn};
}

// What the cluster says of a replica that belongs here. NULL: none does.
static const struct kcluster_partition *decided(const struct kreplicas *rm,
                                                const struct kreplica *p)
{
    const struct kcluster_topic *t = p->topic ? p->topic->image : NULL;
    if (!t || t->deleting || kloop_is_closing(rm->loop) || p->index >= t->partitions_n) {
        return NULL;
    }
    const struct kcluster_partition *is = kleaders_in_force(p->topic, p->index);
    bool here = is && (is->leader == rm->self ||
                       kcluster_ids_have(is->replicas, is->replicas_n, rm->self) ||
                       kcluster_ids_have(is->isr, is->isr_n, rm->self));
    return here ? is : NULL;
}

bool kreplica_is_in_sync(const struct kreplicas *rm, const struct kreplica *p)
{
    const struct kcluster_partition *is = decided(rm, p);
    return is && kcluster_ids_have(is->isr, is->isr_n, rm->self);
}

// ---- the core

static void act(struct kreplicas *rm, struct kreplica *p, const struct kpart_action *a)
{
    switch (a->type) {
    case KPART_HIGH_WATERMARK:
        kstore_on_high_watermark(rm->store, &p->log);
        break;
    case KPART_ACKNOWLEDGED:
        ((struct kcommit_wait *)a->producer)->done((struct kcommit_wait *)a->producer, a->error);
        break;
    case KPART_PROPOSE:
        kisr_propose(rm, p);
        break;
    case KPART_DIVERGES:
        p->diverging = a->epoch_end;
        break;
    case KPART_FETCH:
        kfetchers_fetch(rm, p);
        break;
    case KPART_APPEND:
        kfetchers_append(rm, p);
        break;
    case KPART_TRUNCATE:
        kfetchers_truncate(rm, p, a->offset);
        break;
    }
}

// -1: it does not lead, or this event cannot change the ISR.
static int32_t count_isr(const struct kpart *core, enum kpart_event_type type)
{
    if (core->role != KPART_LEADER || (type != KPART_ISR_RESULT && type != KPART_ASSIGNED)) {
        return -1;
    }
    int32_t n = 0;
    for (int32_t i = 0; i < core->replicas_n; i++) {
        n += core->replicas[i].in_sync;
    }
    return n;
}

void kreplica_step(struct kreplicas *rm, struct kreplica *p, struct kpart_event ev)
{
    const struct kpart *core = &p->core;
    struct kpart_log log = core->log;
    int64_t high_watermark = core->high_watermark;
    int32_t epoch = core->epoch, version = core->version;
    ev.now = rm->env->now;
    int32_t isr_n = count_isr(core, ev.type);
    kpart_step(&p->core, &ev, &rm->part_out);
    p->log.high_watermark = core->high_watermark;
    if (isr_n >= 0) {
        int32_t growth = count_isr(core, ev.type) - isr_n;
        rm->isr.shrinks += growth < 0 ? -growth : 0;
        rm->isr.expansions += growth > 0 ? growth : 0;
    }
    if (epoch != core->epoch) {
        kisr_forget(p);
    }
    if (epoch != core->epoch && core->role == KPART_LEADER && core->replicas_n > 1) {
        kfetches_on_epoch(rm);
    }
    if (epoch != core->epoch || version != core->version ||
        high_watermark != core->high_watermark || memcmp(&log, &core->log, sizeof(log)) != 0) {
        kfetches_on_change(rm, p);
    }
    for (size_t i = 0; i < rm->part_out.n; i++) {
        act(rm, p, &rm->part_out.actions[i]);
    }
}

void kreplica_await_commit(struct kreplica *p, int64_t offset, struct kcommit_wait *w)
{
    w->producer = (struct kpart_producer){.last_offset = offset};
    kreplica_step(p->rm, p, (struct kpart_event){.type = KPART_PRODUCED, .producer = &w->producer});
}

// This broker leads or follows from now on. The log is open; a leader has begun the epoch in it.
static void assign(struct kreplicas *rm, struct kreplica *p, const struct kcluster_partition *is)
{
    int32_t *replicas =
        mem_alloc(((size_t)is->replicas_n + (size_t)is->isr_n + 1) * sizeof(*replicas));
    int32_t n = 0;
    for (int32_t i = 0; i < is->replicas_n; i++) {
        replicas[n++] = is->replicas[i];
    }
    for (int32_t i = 0; i < is->isr_n; i++) { // a reassignment may have been cancelled at its end
        if (!kcluster_ids_have(replicas, n, is->isr[i])) {
            replicas[n++] = is->isr[i];
        }
    }
    if (!kcluster_ids_have(replicas, n, rm->self)) { // it leads until the others are in sync
        replicas[n++] = rm->self;
    }
    kreplica_step(rm, p,
                  (struct kpart_event){.type = KPART_CONFIGURED,
                                       .min_insync = p->topic->conf.min_insync_replicas});
    kreplica_step(
        rm, p,
        (struct kpart_event){.type = KPART_ASSIGNED,
                             .assigned = {.leader = kcondition_leader(rm, p, is),
                                          .epoch = is->leader_epoch,
                                          .version = is->version,
                                          .replicas = replicas,
                                          .replicas_n = n,
                                          .isr = is->isr,
                                          .isr_n = is->isr_n,
                                          .log = log_of(&p->log.state),
                                          .high_watermark = p->log.state.high_watermark}});
    mem_free(replicas);
}

static void stop_core(struct kreplicas *rm, struct kreplica *p)
{
    kfetches_on_stop(rm, p);
    kreplica_step(rm, p, (struct kpart_event){.type = KPART_STOPPED});
    kfetchers_forget(p);
    ktxn_guards_clear(&p->txn_guards);
    plog_epochs_fini(&p->epochs);
    if (p->coordinates) {
        p->coordinates = false;
        p->listener->on_resign(p->listener, p);
    }
}

// ---- the life of a partition

// The leader that the replica acts on; -1: none.
static int32_t leader_of(struct kreplicas *rm, struct kreplica *p,
                         const struct kcluster_partition *is, bool is_open)
{
    if (is && is_open) {
        kcondition_on_decision(rm, p, is);
    }
    return !is ? -1 : is_open ? kcondition_leader(rm, p, is) : is->leader;
}

// The log is open. epoch: that it has begun; -1: none.
static void enter(struct kreplicas *rm, struct kreplica *p, int32_t epoch)
{
    const struct kcluster_partition *is = decided(rm, p);
    bool leads = leader_of(rm, p, is, true) == rm->self;
    if (leads && is->leader_epoch != epoch) { // decided meanwhile
        begin(rm, p, KTASK_CONFIGURE, is->leader_epoch);
        return;
    }
    set_state(p, KREPLICA_OPEN);
    if (is) {
        kcondition_on_role(rm, p, is);
        assign(rm, p, is);
    }
    if (leads && p->listener) {
        p->coordinates = true;
        p->listener->on_lead(p->listener, p);
    }
}

// Whether the log of a partition that is not open has to go.
static bool must_delete(const struct kreplicas *rm, const struct kreplica *p)
{
    return p->topic && !p->removed && !kloop_is_closing(rm->loop) &&
           (p->topic->image->deleting || kleaders_deletes(p->topic, p->index));
}

// The last in-sync replica serves as well as it can, also its followers, until one of them has
// caught up.
static bool must_go_offline(const struct kreplicas *rm, const struct kreplica *p,
                            const struct kcluster_partition *is)
{
    return rm->store->dirs_failed[p->log.dir] && (is->isr_n != 1 || is->isr[0] != rm->self);
}

// Within an epoch, a flawed replica stops or resumes.
static bool changes_role(const struct kreplica *p, const struct kcluster_partition *is,
                         int32_t leader)
{
    return is->leader_epoch > p->core.epoch ||
           (is->leader_epoch == p->core.epoch && leader != p->core.leader);
}

// The next step of one partition, if there is one.
static void update(struct kreplicas *rm, struct kreplica *p, bool configure)
{
    const struct kcluster_partition *is = decided(rm, p);
    int32_t leader = leader_of(rm, p, is, p->state == KREPLICA_OPEN);
    bool leads = leader == rm->self;
    int32_t epoch = leads ? is->leader_epoch : -1;
    if (p->state == KREPLICA_ELSEWHERE && must_delete(rm, p)) {
        set_state(p, KREPLICA_CLOSING);
        begin(rm, p, KTASK_DELETE, -1);
    } else if (p->state == KREPLICA_ELSEWHERE && is) {
        set_state(p, KREPLICA_OPENING);
        begin(rm, p, KTASK_OPEN, epoch);
    } else if (p->state == KREPLICA_OPEN && !is) {
        set_state(p, KREPLICA_CLOSING);
        stop_core(rm, p);
        bool delete =
            p->topic && !kloop_is_closing(rm->loop) &&
            (kleaders_in_force(p->topic, p->index) || kleaders_deletes(p->topic, p->index));
        begin(rm, p, delete ? KTASK_DELETE : KTASK_CLOSE, -1);
    } else if (p->state == KREPLICA_OPEN && must_go_offline(rm, p, is)) {
        set_state(p, KREPLICA_CLOSING);
        stop_core(rm, p);
        begin(rm, p, KTASK_CLOSE, -1);
    } else if (p->state == KREPLICA_OPEN && leads && p->core.role == KPART_LEADER) {
        kisr_on_decision(rm, p, is);
        if (epoch > p->core.epoch || configure) {
            assign(rm, p, is);
            begin(rm, p, KTASK_CONFIGURE, p->core.epoch);
        }
    } else if (p->state == KREPLICA_OPEN && changes_role(p, is, leader)) {
        // What is under way in the log ends before the role changes.
        set_state(p, KREPLICA_OPENING);
        stop_core(rm, p);
        begin(rm, p, KTASK_CONFIGURE, epoch);
    } else if (p->state == KREPLICA_OPEN && configure) {
        begin(rm, p, KTASK_CONFIGURE, -1);
    }
    kcondition_review(rm, p);
}

void kreplica_update(struct kreplicas *rm, struct kreplica *p)
{
    update(rm, p, false);
}

// A topic that is being deleted can be forgotten when none of its logs is left.
static void check_deleted(struct kreplicas *rm, struct ktopic *t)
{
    for (int32_t i = 0; i < t->replicas_n; i++) {
        enum kreplica_state state = t->replicas[i]->state;
        if (state != KREPLICA_ELSEWHERE && state != KREPLICA_OFFLINE) {
            return;
        }
    }
    if (t->image->deleting && !t->forgotten) {
        t->forgotten = true;
        struct kcluster_change *a = kcluster_change_new(KCLUSTER_FORGET, 0);
        a->topic.name = arena_copy(&a->mem, t->image->name);
        kchange_send(rm->admin, a);
    }
}

static void note_no_space(struct kreplicas *rm, const struct kreplica *p)
{
    kspace_on_refused(rm->store, p->log.dir, p->topic ? p->topic->conf.max_message_bytes : 0);
}

static void on_moved(struct ktask *task)
{
    struct kreplicas *rm = kreplica_of(task->work)->rm;
    struct kreplica *p = kreplica_of(task->work);
    int16_t error = task->work->error;
    kreplica_on_work(task->work, 0);
    switch (task->op) {
    case KTASK_OPEN:
        if (p->state == KREPLICA_CLOSING) { // abandoned meanwhile
            break;
        }
        rm->from_controller.offline_changed |= error || p->no_space;
        p->no_space = task->work->open.no_space;
        p->removed = false;
        if (error) {
            set_state(p, KREPLICA_OFFLINE);
        } else {
            kcondition_on_opened(rm, p, task->work->open.is_incomplete);
            enter(rm, p, task->work->open.is_incomplete ? -1 : task->work->epoch);
        }
        if (p->no_space) {
            note_no_space(rm, p);
        }
        break;
    case KTASK_CONFIGURE:
        if (p->state == KREPLICA_OPENING) {
            enter(rm, p, task->work->epoch);
        }
        break;
    case KTASK_CLOSE:
    case KTASK_DELETE:
        p->removed = task->op == KTASK_DELETE;
        set_state(p, KREPLICA_ELSEWHERE);
        if (!p->removed && rm->store->dirs_failed[p->log.dir]) {
            set_state(p, KREPLICA_OFFLINE);
            rm->from_controller.offline_changed = true;
        }
        break;
    default:
        break;
    }
    mem_free(task);
    rm->waits_are_due = true;
    update(rm, p, false);
    if (p->topic) {
        check_deleted(rm, p->topic);
    } else if (p->state == KREPLICA_ELSEWHERE || p->state == KREPLICA_OFFLINE) {
        free_partition(p);
    }
}

static void update_topic(struct kreplicas *rm, struct ktopic *t)
{
    int32_t n = t->image->partitions_n;
    struct kreplica_listener *listener = rm->listeners;
    while (listener && !slice_eq_str(t->image->name, listener->topic)) {
        listener = listener->next;
    }
    if (n > t->replicas_n) {
        t->replicas = mem_realloc(t->replicas, (size_t)n * sizeof(*t->replicas));
        for (int32_t i = t->replicas_n; i < n; i++) {
            struct kreplica *p = mem_zalloc(sizeof(*p));
            *p = (struct kreplica){.rm = rm, .topic = t, .index = i, .listener = listener};
            kpart_init(&p->core, rm->self, rm->set->replica_lag_ms);
            TAILQ_INIT(&p->slots);
            t->replicas[i] = p;
        }
        t->replicas_n = n;
    }
    kthrottle_mark_replicas(rm, t);
    for (int32_t i = 0; i < t->replicas_n; i++) {
        t->replicas[i]->log.flush_ms = t->conf.flush_ms;
        update(rm, t->replicas[i], true);
    }
    check_deleted(rm, t);
}

// Tries again to open the logs for which there was no space.
static void reopen(struct kreplicas *rm)
{
    size_t at = 0;
    for (const struct ktopic *t; (t = ktopics_next(&rm->meta->topics, &at));) {
        for (int32_t i = 0; i < t->replicas_n; i++) {
            struct kreplica *p = t->replicas[i];
            if (p->state == KREPLICA_OFFLINE && p->no_space) {
                set_state(p, KREPLICA_ELSEWHERE);
                update(rm, p, false);
            }
        }
    }
}

static void abandon_topic(struct kreplicas *rm, struct ktopic *t)
{
    for (int32_t i = 0; i < t->replicas_n; i++) {
        struct kreplica *p = t->replicas[i];
        p->topic = NULL;
        p->log.flush_ms = INT64_MAX;
        kcondition_review(rm, p);
        if (p->state == KREPLICA_ELSEWHERE || p->state == KREPLICA_OFFLINE) {
            free_partition(p);
        } else if (p->state == KREPLICA_OPENING) {
            // Its log must be closed before the next topic of this name opens the same folder.
            set_state(p, KREPLICA_CLOSING);
            begin(rm, p, KTASK_CLOSE, -1);
        } else {
            update(rm, p, false);
        }
    }
    mem_free(t->replicas);
    t->replicas = NULL;
    t->replicas_n = 0;
}

void kreplicas_update(struct kreplicas *rm)
{
    size_t at = 0;
    for (struct ktopic *t; (t = ktopics_next(&rm->meta->topics, &at));) {
        update_topic(rm, t);
    }
}

void kreplicas_on_metadata(struct kreplicas *rm, const struct kmetadata_delta *d)
{
    rm->waits_are_due = true;
    if (d->removed_topic || (d->topic && d->topic->image->deleting)) {
        rm->from_controller.offline_changed |= rm->from_controller.offline_n > 0;
    }
    if (d->removed_topic) {
        abandon_topic(rm, d->removed_topic);
    }
    if (d->topic) {
        update_topic(rm, d->topic);
    }
    if (d->settings) {
        kfetchers_configure(rm);
        kreplicas_update(rm);
    }
    if (d->brokers) {
        kfetchers_on_brokers(rm);
        kisr_check(rm);
    }
    if (d->controller) {
        kfrom_controller_on_change(rm);
    }
}

void kreplicas_init(struct kreplicas *rm)
{
    rm->self = rm->meta->self.id;
    kpurgatory_init(&rm->waits, rm->loop);
    kfetches_init(rm);
    kisr_init(rm);
    kfetchers_configure(rm);
    kto_controller_init(rm);
}

void kreplicas_run(struct kreplicas *rm)
{
    if (rm->store->may_open_more) {
        rm->store->may_open_more = false;
        reopen(rm);
    }
    if (rm->store->dirs_changed) {
        rm->store->dirs_changed = false;
        kreplicas_update(rm);
    }
    kfetches_run(rm);
    if (rm->waits_are_due) {
        rm->waits_are_due = false;
        kpurgatory_check(&rm->waits);
    }
}

void kreplicas_end_round(struct kreplicas *rm)
{
    kfetchers_run(rm);
    kspace_run(rm->store, rm->meta->brokers && rm->meta->brokers->brokers_n > 1);
    kconditions_run(rm);
    kreplicas_report_offline(rm);
    kto_controller_run(rm);
}

void kreplicas_fini(struct kreplicas *rm)
{
    kfetchers_fini(rm);
    kto_controller_fini(rm);
    kpart_out_fini(&rm->part_out);
    size_t at = 0;
    for (struct ktopic *t; (t = ktopics_next(&rm->meta->topics, &at));) {
        for (int32_t i = 0; i < t->replicas_n; i++) {
            must(!t->replicas[i]->log.plog);
            free_partition(t->replicas[i]);
        }
        mem_free(t->replicas);
        t->replicas = NULL;
    }
}

struct kreplica *kreplica_find_open(const struct ktopic *t, int32_t index, int16_t *error)
{
    if (!t || index < 0 || index >= t->image->partitions_n) {
        *error = KERR_UNKNOWN_TOPIC_OR_PARTITION;
        return NULL;
    }
    enum kreplica_state state = t->partitions[index].state;
    *error = state == KREPLICA_OPEN      ? KERR_NONE
             : state == KREPLICA_OFFLINE ? KERR_KAFKA_STORAGE_ERROR
                                         : KERR_NOT_LEADER_OR_FOLLOWER;
    return *error ? NULL : t->replicas[index];
}

struct kreplica *kreplica_find(struct kreplicas *rm, struct slice topic, int32_t index,
                               int32_t epoch, int16_t *error)
{
    const struct ktopic *t = ktopics_get(&rm->meta->topics, topic);
    struct kreplica *p = kreplica_find_open(t, index, error);
    if (p) {
        *error = kpart_check_epoch(&p->core, epoch);
    }
    return *error ? NULL : p;
}

void kreplica_count(struct kreplica *p, int what, int64_t n)
{
    struct kreplicas *rm = p->rm;
    rm->traffic[what] += n;
    if (p->topic) {
        p->topic->traffic[what] += n;
    }
}

void kreplica_on_work(const struct kwork *w, size_t appended)
{
    struct kreplica *p = kreplica_of(w);
    struct kreplicas *rm = p->rm;
    if (w->state.segments) { // else the log was not open
        if (appended && p->topic && p->core.role == KPART_LEADER) {
            kreplica_count(p, KTRAFFIC_MESSAGES_IN, w->state.end - p->log.state.end);
            kreplica_count(p, KTRAFFIC_BYTES_IN, (int64_t)appended);
        }
        p->log.state = w->state;
        kcondition_on_log(rm, p);
        if (w->error == KERR_KAFKA_STORAGE_ERROR && !w->state.failed) {
            note_no_space(rm, p);
        }
        kreplica_step(
            rm, p,
            (struct kpart_event){.type = KPART_LOGGED,
                                 .logged = {.log = log_of(&w->state), .bytes = (int64_t)appended}});
        if (p->log.state.leader_epoch != plog_epochs_latest(&p->epochs) && !rm->store->runs &&
            p->log.plog) {
            plog_copy_epochs(p->log.plog, &p->epochs);
        }
    }
}

void kreplicas_on_task(struct ktask *t)
{
    for (int32_t i = 0; i < t->work_n; i++) {
        kreplica_on_work(&t->work[i], 0);
    }
}

void kreplicas_listen(struct kreplicas *rm, struct kreplica_listener *l)
{
    l->next = rm->listeners;
    rm->listeners = l;
}
