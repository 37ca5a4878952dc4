// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/scrub/ask.h"

#include "broker/replication/replica/manager.h"

enum { ANSWER_MS = 4000 }; // so that consumers need not wait long for a broker that hangs

// ---- asking

static const void *make(struct arena *mem, struct kpeers_call *const *calls, int32_t n)
{
    (void)mem;
    must(n == 1); // all have the same subject
    return &((struct kscrub_ask *)calls[0])->request;
}

static const struct kpeers_shared read_replica = {
    .use = KPEERS_SCRUB, .key = KAPI_read_replica, .make = make};

static void on_response(struct kpeers_call *call, const void *response)
{
    struct kscrub_ask *a = (struct kscrub_ask *)call;
    const struct read_replica_response *r = response;
    kloop_cancel(a->rm->loop, &a->timer);
    buf_clear(&a->batches);
    a->is_answered = r && !r->error_code;
    if (a->is_answered) {
        buf_put_slice(&a->batches, r->batches);
        a->response = *r;
        a->response.batches = buf_slice(&a->batches);
    }
    a->done(a);
}

static void on_timeout(void *owner)
{
    struct kscrub_ask *a = owner;
    kpeers_disconnect(a->rm->peers, a->broker, KPEERS_SCRUB);
}

void kscrub_ask_begin(struct kscrub_ask *a, const struct kreplica *p, int32_t broker,
                      struct read_replica_request q)
{
    const struct kcluster_topic *t = p->topic->image;
    memcpy(a->topic, t->name.p, t->name.n);
    memcpy(&q.topic_id, t->id, sizeof(t->id));
    q.topic = slice_of(a->topic, t->name.n);
    q.partition = p->index;
    a->request = q;
    a->rm = p->rm;
    a->broker = broker;
    a->call = (struct kpeers_call){.done = on_response};
    ktimer_init(&a->timer, on_timeout, a);
    kloop_after(a->rm->loop, &a->timer, ANSWER_MS);
    kpeers_share(a->rm->peers, broker, &read_replica, &a->call);
}

// ---- answering

enum { SPARE_MAX = 2 * 1024 * 1024 };

struct kreplica *kscrub_find(struct kreplicas *rm, struct slice topic, int32_t partition,
                             int16_t *error)
{
    struct kreplica *p = kreplica_get(rm, topic, partition);
    bool is_open = p && kstore_is_open(&p->log);
    *error = is_open                             ? KERR_NONE
             : p && p->state == KREPLICA_OFFLINE ? KERR_KAFKA_STORAGE_ERROR
                                                 : KERR_REPLICA_NOT_AVAILABLE;
    return is_open ? p : NULL;
}

static void begin_excerpt(struct kstore *s, struct kstore_task *t)
{
    (void)s;
    plog_excerpt_begin(t->work->log->plog, &((struct kscrub_answer *)t->owner)->excerpt);
}

static void read_excerpt(struct env_job *job)
{
    plog_excerpt_read(&((struct kscrub_answer *)job)->excerpt);
}

static void on_read(struct kstore *s, struct kstore_job *job)
{
    (void)s;
    struct kscrub_answer *a = (struct kscrub_answer *)job;
    struct plog_excerpt x = a->excerpt;
    struct kreplica *p = kreplica_get(a->rm, a->request->topic, a->request->partition);
    // The holes of a replica that waits for a repair are known.
    if (p && (x.is_damaged || a->request->suspects) && !x.is_known) {
        ksuspect(p, x.from);
    }
    a->response = (struct read_replica_response){
        .error_code = x.sieve.err ? KERR_KAFKA_STORAGE_ERROR : KERR_NONE,
        .until = x.until,
        .last_epoch = x.last_epoch,
        .resumes_at = x.resumes_at,
        .digest = (int64_t)x.digest,
        .is_compacted = x.is_thinned,
        .is_damaged = x.is_damaged,
        .batches = x.batches.n ? buf_slice(&x.batches) : SLICE_LIT("")};
    if (!a->spare->p && x.memory.cap <= SPARE_MAX) {
        *a->spare = x.memory;
        x.memory = (struct buf){0};
    }
    a->done(a);
    plog_excerpt_fini(&x);
}

static void on_begun(struct kstore_task *t)
{
    struct kscrub_answer *a = t->owner;
    a->job = (struct kstore_job){.job.run = read_excerpt, .done = on_read};
    kstore_spawn(a->rm->store, ENV_WORK_READ, &a->job);
}

int16_t kscrub_answer_begin(struct kreplicas *rm, struct kscrub_answer *a)
{
    const struct read_replica_request *q = a->request;
    int16_t error;
    struct kreplica *p = kscrub_find(rm, q->topic, q->partition, &error);
    if (!p) {
        return error;
    }
    if (memcmp(&q->topic_id, p->topic->image->id, sizeof(q->topic_id)) != 0) {
        return KERR_INCONSISTENT_TOPIC_ID;
    }
    if (q->use < 0 || q->use >= PLOG_EXCERPT_USES || q->from < 0) {
        return KERR_INVALID_REQUEST;
    }
    a->rm = rm;
    a->excerpt = (struct plog_excerpt){
        .from = q->from, .to = q->to, .use = (enum plog_excerpt_use)q->use, .memory = *a->spare};
    *a->spare = (struct buf){0};
    a->work = (struct kwork){.log = &p->log};
    a->task = (struct kstore_task){.op = KSTORE_RUN,
                                   .work = &a->work,
                                   .work_n = 1,
                                   .owner = a,
                                   .run = begin_excerpt,
                                   .is_short = true,
                                   .done = on_begun};
    kstore_put(rm->store, &a->task);
    return KERR_NONE;
}
