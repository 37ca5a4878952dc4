// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/replica/manager.h"

#include "base/mem.h"
#include "broker/metadata/rules.h"

static void update_topic(struct kreplicas *rm, struct ktopic *t)
{
    int32_t n = t->image->partitions_n;
    struct kreplica_listener *listener = rm->listeners;
    while (listener && !slice_eq_str(t->image->name, listener->topic)) {
        listener = listener->next;
    }
    if (n > t->replicas_n) {
        t->replicas = mem_realloc(t->replicas, (size_t)n * sizeof(*t->replicas));
    }
    for (; t->replicas_n < n; t->replicas_n++) {
        struct kreplica *p = t->replicas[t->replicas_n] = mem_alloc(sizeof(*p));
        *p = (struct kreplica){.rm = rm, .topic = t, .index = t->replicas_n, .listener = listener};
        p->is_initial = krules_of(rm->meta)->marks_initial_metadata &&
                        rm->directories.phase == KDIRECTORIES_LOADING;
        kpart_init(&p->core, rm->self, rm->set->replica_lag_ms);
        TAILQ_INIT(&p->slots);
    }
    kthrottle_mark_replicas(rm, t);
    for (int32_t i = 0; i < t->replicas_n; i++) {
        kreplica_configure(t->replicas[i]);
    }
    kreplicas_report_deleted(rm, t);
}

void kreplicas_update(struct kreplicas *rm)
{
    size_t at = 0;
    for (struct ktopic *t; (t = ktopics_next(&rm->meta->topics, &at));) {
        update_topic(rm, t);
    }
}

static void keep_logs(struct ktopic *t)
{
    for (int32_t i = 0; t && i < t->replicas_n; i++) {
        t->replicas[i]->keeps_log = true;
    }
}

void kreplicas_on_metadata(struct kreplicas *rm, const struct kmetadata_delta *d)
{
    rm->waits_are_due = true;
    if (d->removed_topic || (d->topic && d->topic->image->deleting)) {
        rm->conditions.offline_changed |= rm->conditions.offline_n > 0;
    }
    if (d->is_after_gap) {
        keep_logs(d->removed_topic);
        keep_logs(d->topic);
    }
    if (d->removed_topic) {
        kreplicas_abandon(d->removed_topic);
    }
    if (d->topic) {
        update_topic(rm, d->topic);
    }
    if (d->settings) {
        rm->directories.is_report_due = true;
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
    kunclaimed_init(rm);
    kfetchers_configure(rm);
    kto_controller_init(rm);
    kdirectories_init(rm);
}

void kreplicas_run(struct kreplicas *rm)
{
    if (rm->store->may_open_more) {
        rm->store->may_open_more = false;
        kreplicas_reopen(rm);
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
    kto_controller_run(rm);
}

void kreplicas_fini(struct kreplicas *rm)
{
    ksessions_fini(rm);
    kfetchers_fini(rm);
    kunclaimed_fini(rm);
    kto_controller_fini(rm);
    kdirectories_fini(rm);
    kpart_out_fini(&rm->part_out);
    size_t at = 0;
    for (struct ktopic *t; (t = ktopics_next(&rm->meta->topics, &at));) {
        for (int32_t i = 0; i < t->replicas_n; i++) {
            kreplica_free(t->replicas[i]);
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
    struct kreplica *p = kreplica_find_open(ktopics_get(&rm->meta->topics, topic), index, error);
    if (p) {
        *error = kpart_check_epoch(&p->core, epoch);
    }
    return *error ? NULL : p;
}

void kreplicas_listen(struct kreplicas *rm, struct kreplica_listener *l)
{
    l->next = rm->listeners;
    rm->listeners = l;
}

struct kreplica *kreplica_get(const struct kreplicas *rm, struct slice topic, int32_t index)
{
    const struct ktopic *t = ktopics_get(&rm->meta->topics, topic);
    bool exists = t && index >= 0 && index < t->replicas_n && index < t->image->partitions_n;
    return exists ? t->replicas[index] : NULL;
}
