// SPDX-License-Identifier: Apache-2.0
#include "broker/replica/lifecycle.h"

#include "base/mem.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/leaders.h"
#include "broker/replica/manager.h"

struct log_task {
    struct ktask task; // first
    struct kwork work;
    uint8_t name[PLOG_TOPIC_MAX]; // a copy, because the topic may be freed while the lane runs
};

static void on_task(struct ktask *task);

void kreplica_free(struct kreplica *p)
{
    ktxn_guards_clear(&p->txn_guards);
    kpart_fini(&p->core);
    plog_epochs_fini(&p->epochs);
    mem_free(p);
}

static void set_state(struct kreplica *p, enum kreplica_state state)
{
    p->state = state;
    if (p->topic) {
        ktopic_set_state(p->rm->meta, p->topic, p->index, state);
    }
}

// ---- tasks for the log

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
static bool is_new(const struct kreplica *p)
{
    const struct kcluster_partition *is = kleaders_latest(p->topic, p->index);
    const struct kcluster_broker *self = kbrokers_find(p->rm->meta, p->rm->self);
    bool is_young = is->version == 0 && self && is->written > self->epoch;
    bool was_open = p->log.state.segments && !p->removed;
    return !was_open && (is_young || !kcluster_ids_have(is->isr, is->isr_n, p->rm->self));
}

static void begin_task(struct kreplica *p, enum ktask_op op, int32_t epoch)
{
    struct log_task *m = mem_zalloc(sizeof(*m));
    m->task = (struct ktask){.op = op, .work = &m->work, .work_n = 1, .done = on_task};
    m->work.log = &p->log;
    m->work.epoch = epoch;
    if (p->topic && op != KTASK_CLOSE) {
        struct slice name = p->topic->image->name;
        memcpy(m->name, name.p, name.n);
        m->work.open.id.topic = slice_of(m->name, name.n);
        m->work.open.id.partition = p->index;
        memcpy(m->work.open.id.topic_id, p->topic->image->id, sizeof(p->topic->image->id));
        m->work.open.is_new = op == KTASK_OPEN && is_new(p);
        m->work.open.is_relied_on = op == KTASK_OPEN && kcondition_is_relied_on(p);
        m->work.open.conf = conf_of(p->rm, &p->topic->conf);
        m->work.open.conf.internal = p->listener != NULL;
        m->work.open.flush_messages = p->topic->conf.flush_messages;
    }
    kstore_put(p->rm->store, &m->task);
}

// ---- changes of state

// What the cluster says of a replica that belongs here. NULL: none does.
static const struct kcluster_partition *decided(const struct kreplica *p)
{
    const struct kcluster_topic *t = p->topic ? p->topic->image : NULL;
    if (!t || t->deleting || kloop_is_closing(p->rm->loop) || p->index >= t->partitions_n) {
        return NULL;
    }
    const struct kcluster_partition *is = kleaders_in_force(p->topic, p->index);
    bool here = is && (is->leader == p->rm->self ||
                       kcluster_ids_have(is->replicas, is->replicas_n, p->rm->self) ||
                       kcluster_ids_have(is->isr, is->isr_n, p->rm->self));
    return here ? is : NULL;
}

bool kreplica_is_in_sync(const struct kreplica *p)
{
    const struct kcluster_partition *is = decided(p);
    return is && kcluster_ids_have(is->isr, is->isr_n, p->rm->self);
}

// The leader that the replica acts on; -1: none.
static int32_t leader_of(struct kreplica *p, const struct kcluster_partition *is, bool is_open)
{
    if (is && is_open) {
        kcondition_on_decision(p, is);
    }
    return !is ? -1 : is_open ? kcondition_leader(p, is) : is->leader;
}

// The log is open. epoch: that it has begun; -1: none.
static void enter(struct kreplica *p, int32_t epoch)
{
    const struct kcluster_partition *is = decided(p);
    bool leads = leader_of(p, is, true) == p->rm->self;
    if (leads && is->leader_epoch != epoch) { // decided meanwhile
        begin_task(p, KTASK_CONFIGURE, is->leader_epoch);
        return;
    }
    set_state(p, KREPLICA_OPEN);
    if (is) {
        kcondition_on_role(p, is);
        kreplica_assign(p, is);
    }
    if (leads && p->listener) {
        p->coordinates = true;
        p->listener->on_lead(p->listener, p);
    }
}

// Whether the log of a partition that is not open has to go.
static bool must_delete(const struct kreplica *p)
{
    return p->topic && !p->removed && !kloop_is_closing(p->rm->loop) &&
           (p->topic->image->deleting || kleaders_deletes(p->topic, p->index));
}

// The last in-sync replica serves as well as it can, also its followers, until one of them has
// caught up.
static bool must_go_offline(const struct kreplica *p, const struct kcluster_partition *is)
{
    return p->rm->store->dirs_failed[p->log.dir] && (is->isr_n != 1 || is->isr[0] != p->rm->self);
}

// Within an epoch, a flawed replica stops or resumes.
static bool changes_role(const struct kreplica *p, const struct kcluster_partition *is,
                         int32_t leader)
{
    return is->leader_epoch > p->core.epoch ||
           (is->leader_epoch == p->core.epoch && leader != p->core.leader);
}

// The next step of one partition, if there is one.
static void update(struct kreplica *p, bool configure)
{
    const struct kcluster_partition *is = decided(p);
    int32_t leader = leader_of(p, is, p->state == KREPLICA_OPEN);
    bool leads = leader == p->rm->self;
    int32_t epoch = leads ? is->leader_epoch : -1;
    if (p->state == KREPLICA_ELSEWHERE && must_delete(p)) {
        set_state(p, KREPLICA_CLOSING);
        begin_task(p, KTASK_DELETE, -1);
    } else if (p->state == KREPLICA_ELSEWHERE && is) {
        set_state(p, KREPLICA_OPENING);
        begin_task(p, KTASK_OPEN, epoch);
    } else if (p->state == KREPLICA_OPEN && !is) {
        set_state(p, KREPLICA_CLOSING);
        kreplica_stop(p);
        bool delete =
            p->topic && !kloop_is_closing(p->rm->loop) &&
            (kleaders_in_force(p->topic, p->index) || kleaders_deletes(p->topic, p->index));
        begin_task(p, delete ? KTASK_DELETE : KTASK_CLOSE, -1);
    } else if (p->state == KREPLICA_OPEN && must_go_offline(p, is)) {
        set_state(p, KREPLICA_CLOSING);
        kreplica_stop(p);
        begin_task(p, KTASK_CLOSE, -1);
    } else if (p->state == KREPLICA_OPEN && leads && p->core.role == KPART_LEADER) {
        kisr_on_decision(p, is);
        if (epoch > p->core.epoch || configure) {
            kreplica_assign(p, is);
            begin_task(p, KTASK_CONFIGURE, p->core.epoch);
        }
    } else if (p->state == KREPLICA_OPEN && changes_role(p, is, leader)) {
        // What is under way in the log ends before the role changes.
        set_state(p, KREPLICA_OPENING);
        kreplica_stop(p);
        begin_task(p, KTASK_CONFIGURE, epoch);
    } else if (p->state == KREPLICA_OPEN && configure) {
        begin_task(p, KTASK_CONFIGURE, -1);
    }
    kcondition_review(p);
}

void kreplica_update(struct kreplica *p)
{
    update(p, false);
}

void kreplica_configure(struct kreplica *p)
{
    p->log.flush_ms = p->topic->conf.flush_ms;
    update(p, true);
}

// A topic that is being deleted can be forgotten when none of its logs is left.
void kreplicas_report_deleted(struct kreplicas *rm, struct ktopic *t)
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

static void on_task(struct ktask *task)
{
    struct kreplica *p = kreplica_of(task->work);
    struct kreplicas *rm = p->rm;
    int16_t error = task->work->error;
    kreplica_on_work(task->work, 0);
    switch (task->op) {
    case KTASK_OPEN:
        if (p->state == KREPLICA_CLOSING) { // abandoned meanwhile
            break;
        }
        rm->conditions.offline_changed |= error || p->no_space;
        p->no_space = task->work->open.no_space;
        p->removed = false;
        if (error) {
            set_state(p, KREPLICA_OFFLINE);
        } else {
            kcondition_on_opened(p, task->work->open.is_incomplete);
            enter(p, task->work->open.is_incomplete ? -1 : task->work->epoch);
        }
        if (p->no_space) {
            kreplica_on_no_space(p);
        }
        break;
    case KTASK_CONFIGURE:
        if (p->state == KREPLICA_OPENING) {
            enter(p, task->work->epoch);
        }
        break;
    case KTASK_CLOSE:
    case KTASK_DELETE:
        p->removed = task->op == KTASK_DELETE;
        set_state(p, KREPLICA_ELSEWHERE);
        if (!p->removed && rm->store->dirs_failed[p->log.dir]) {
            set_state(p, KREPLICA_OFFLINE);
            rm->conditions.offline_changed = true;
        }
        break;
    default:
        break;
    }
    mem_free(task);
    rm->waits_are_due = true;
    update(p, false);
    if (p->topic) {
        kreplicas_report_deleted(rm, p->topic);
    } else if (p->state == KREPLICA_ELSEWHERE || p->state == KREPLICA_OFFLINE) {
        kreplica_free(p);
    }
}

// Tries again to open the logs for which there was no space.
void kreplicas_reopen(struct kreplicas *rm)
{
    size_t at = 0;
    for (const struct ktopic *t; (t = ktopics_next(&rm->meta->topics, &at));) {
        for (int32_t i = 0; i < t->replicas_n; i++) {
            struct kreplica *p = t->replicas[i];
            if (p->state == KREPLICA_OFFLINE && p->no_space) {
                set_state(p, KREPLICA_ELSEWHERE);
                update(p, false);
            }
        }
    }
}

void kreplicas_abandon(struct ktopic *t)
{
    for (int32_t i = 0; i < t->replicas_n; i++) {
        struct kreplica *p = t->replicas[i];
        p->topic = NULL;
        p->log.flush_ms = INT64_MAX;
        kcondition_review(p);
        if (p->state == KREPLICA_ELSEWHERE || p->state == KREPLICA_OFFLINE) {
            kreplica_free(p);
        } else if (p->state == KREPLICA_OPENING) {
            // Its log must be closed before the next topic of this name opens the same folder.
            set_state(p, KREPLICA_CLOSING);
            begin_task(p, KTASK_CLOSE, -1);
        } else {
            update(p, false);
        }
    }
    mem_free(t->replicas);
    t->replicas = NULL;
    t->replicas_n = 0;
}
