// SPDX-License-Identifier: Apache-2.0
//
// DescribeLogDirs reports the size of each partition in each directory of log.dirs.
// AlterReplicaLogDirs refuses to move a partition to another directory.
#include "broker/api/handlers.h"
#include "broker/replica/replica.h"

enum { VERSION_SPACE = 4 }; // DescribeLogDirs has the total and usable bytes

// Lists a topic's partitions in one directory: all, or those of `wanted`. False: there are none.
static bool put_topic(struct krequest *r, size_t dir, const struct ktopic *t,
                      const struct describe_log_dirs_request_topic *wanted,
                      struct describe_log_dirs_response_topic *to)
{
    int32_t n = wanted ? wanted->partitions_n : t->replicas_n;
    to->name = t->image->name;
    to->partitions_n = 0;
    to->partitions = krequest_make(r, &kmsg_describe_log_dirs_response_partition, n);
    for (int32_t i = 0; i < n; i++) {
        int32_t at = wanted ? wanted->partitions[i] : i;
        const struct kreplica *p = at >= 0 && at < t->replicas_n ? t->replicas[at] : NULL;
        if (p && p->state == KREPLICA_OPEN && p->log.dir == dir) {
            to->partitions[to->partitions_n++] = (struct describe_log_dirs_response_partition){
                .partition_index = at, .partition_size = p->log.state.bytes};
        }
    }
    return to->partitions_n > 0;
}

// `space` has an element for each directory. It is NULL for versions without those fields.
static void describe(struct khandlers *h, struct krequest *r, const struct plog_space *space)
{
    const struct describe_log_dirs_request *q = r->msg;
    struct ktopic **all = q->topics ? NULL : ktopics_sorted(&h->meta->topics, &r->mem);
    size_t n = q->topics ? (size_t)q->topics_n : h->meta->topics.table.n;
    struct describe_log_dirs_response *out = krequest_make(r, &kmsg_describe_log_dirs_response, 1);
    KLIST_MAKE(r, out->results, describe_log_dirs_response_result, (int32_t)h->set->dirs_n);
    for (size_t dir = 0; dir < h->set->dirs_n; dir++) {
        struct describe_log_dirs_response_result *to = &out->results[dir];
        to->log_dir = slice_str(h->set->dirs[dir]);
        if (h->store->dirs_failed[dir]) {
            to->error_code = KERR_KAFKA_STORAGE_ERROR;
            continue;
        }
        if (space) {
            to->total_bytes = space[dir].total;
            to->usable_bytes = space[dir].usable;
        }
        to->topics = krequest_make(r, &kmsg_describe_log_dirs_response_topic, (int32_t)n);
        for (size_t i = 0; i < n; i++) {
            const struct describe_log_dirs_request_topic *wanted = q->topics ? &q->topics[i] : NULL;
            const struct ktopic *t = wanted ? ktopics_get(&h->meta->topics, wanted->topic) : all[i];
            to->topics_n += t && put_topic(r, dir, t, wanted, &to->topics[to->topics_n]);
        }
    }
    krequest_respond(r, out);
}

struct measurement {
    struct ktask task; // first
    struct plog_space space[];
};

static void measure(struct kstore *s, struct ktask *t) // in a job
{
    for (size_t i = 0; i < s->dirs_n; i++) {
        if (!s->dirs_failed[i]) {
            ((struct measurement *)t)->space[i] = plog_dir_space(s->dirs[i]);
        }
    }
}

static void on_measured(struct ktask *t)
{
    struct khandlers *h = krequest_of(t->owner)->handlers;
    describe(h, t->owner, ((struct measurement *)t)->space);
}

void kserve_describe_log_dirs(struct khandlers *h, struct krequest *r)
{
    if (r->head.version < VERSION_SPACE) {
        describe(h, r, NULL);
        return;
    }
    struct measurement *m = arena_alloc(&r->mem, sizeof(*m) + h->store->dirs_n * sizeof(*m->space));
    m->task = (struct ktask){.op = KTASK_RUN, .owner = r, .run = measure, .done = on_measured};
    kstore_put(h->store, &m->task);
}

static int16_t check_move(const struct khandlers *h, struct slice dir, struct slice topic,
                          int32_t partition)
{
    size_t i = 0;
    while (i < h->set->dirs_n && !slice_eq_str(dir, h->set->dirs[i])) {
        i++;
    }
    if (i == h->set->dirs_n) {
        return KERR_LOG_DIR_NOT_FOUND;
    }
    const struct ktopic *t = ktopics_get(&h->meta->topics, topic);
    if (!t || partition < 0 || partition >= t->replicas_n) {
        return KERR_UNKNOWN_TOPIC_OR_PARTITION;
    }
    const struct kreplica *p = t->replicas[partition];
    return p->state != KREPLICA_OPEN ? KERR_REPLICA_NOT_AVAILABLE
           : p->log.dir == i         ? KERR_NONE
                                     : KERR_INVALID_REQUEST;
}

void kserve_alter_replica_log_dirs(struct khandlers *h, struct krequest *r)
{
    const struct alter_replica_log_dirs_request *q = r->msg;
    struct alter_replica_log_dirs_response *out =
        krequest_make(r, &kmsg_alter_replica_log_dirs_response, 1);
    bool may = krequest_may_cluster(r, KACL_ALTER);
    int32_t n = KLIST_TOTAL(q->dirs, topics);
    out->results = krequest_make(r, &kmsg_alter_replica_log_dirs_response_result, n);
    for (int32_t i = 0; i < q->dirs_n; i++) {
        for (int32_t k = 0; k < q->dirs[i].topics_n; k++) {
            const struct alter_replica_log_dirs_request_dir_topic *from = &q->dirs[i].topics[k];
            struct alter_replica_log_dirs_response_result *to = &out->results[out->results_n++];
            to->topic_name = from->name;
            KLIST_MAKE(r, to->partitions, alter_replica_log_dirs_response_result_partition,
                       from->partitions_n);
            for (int32_t p = 0; p < from->partitions_n; p++) {
                to->partitions[p].partition_index = from->partitions[p];
                to->partitions[p].error_code =
                    may ? check_move(h, q->dirs[i].path, from->name, from->partitions[p])
                        : KERR_CLUSTER_AUTHORIZATION_FAILED;
            }
        }
    }
    krequest_respond(r, out);
}
