// SPDX-License-Identifier: Apache-2.0
//
// Checks the batches of a log that have to be decompressed or compressed, in a job that does not
// have the log. So the log is read and written meanwhile.
//
// What a batch costs shows only when it is decompressed. The log's last batches give an estimate,
// which chooses the kind of job. If the batch exceeds what that kind may cost, the check begins
// again in a job of the next kind. So ordinary batches do not wait behind the huge ones of other
// logs, and only two huge ones are in memory at a time. Compressed messages of old formats count as
// huge. The huge and the underestimated batches of one request are checked one after the other, so
// that it does not take all cores.
#include <stdatomic.h>

#include "base/mem.h"
#include "broker/storage/store/store.h"

enum {
    FIRST_RATIO = 4,
    SHORT_COST = 384 * 1024, // the estimates up to which a job is short, and not large
    COMPUTE_COST = 8 * 1024 * 1024,
    COST_WEIGHT = 2 // decompressing a byte takes about as long as writing two
};

struct kcheck {
    struct kstore_job job; // first
    enum env_work kind;
    struct kstore_task *line; // whose costly checks run one at a time; NULL: this one is not costly
    struct kcheck *next;      // in that line
    struct kqueue *queue;
    struct kworks works;
    struct wall now;
    uint64_t cost_max;    // of all works
    uint64_t cost, bytes; // of those that were checked
};

// ---- in the job

static struct plog_validator *take_validator(struct kchecks *all)
{
    for (size_t i = 0; i < KCHECKS_VALIDATORS; i++) {
        struct plog_validator *v = all->spare[i] ? atomic_exchange(&all->spare[i], NULL) : NULL;
        if (v) {
            return v;
        }
    }
    return plog_validator_new();
}

static void put_validator(struct kchecks *all, struct plog_validator *v)
{
    for (size_t i = 0; i < KCHECKS_VALIDATORS && v; i++) {
        v = all->spare[i] ? v : atomic_exchange(&all->spare[i], v);
    }
    if (v) {
        plog_validator_free(&v);
    }
}

static void run(struct env_job *job)
{
    struct kcheck *c = (struct kcheck *)job;
    struct kchecks *all = &c->queue->store->checks;
    struct plog_validator *v = take_validator(all);
    struct kwork *w;
    STAILQ_FOREACH (w, &c->works, link) {
        uint64_t cost_max = c->cost_max == UINT64_MAX ? UINT64_MAX : c->cost_max - c->cost;
        plog_validator_use(v, &w->task->budget);
        if (!plog_check_batch(w->log->plog, v, w->append.batch, w->append.n, c->now, cost_max,
                              &w->append.checked, &w->append.out)) {
            uint64_t least = c->cost ? 0 : cost_max > SHORT_COST ? cost_max : SHORT_COST + 1;
            w->append.least_cost = w->append.checked.cost > least ? w->append.checked.cost : least;
            break;
        }
        w->append.is_checked = true;
        c->cost += w->append.checked.cost;
        c->bytes += w->append.n;
    }
    if (c->cost > COMPUTE_COST) {
        plog_validator_free(&v); // it may have a huge window
    }
    put_validator(all, v);
}

// ---- on the loop

void kchecks_trim(struct kchecks *c)
{
    for (size_t i = 0; i < KCHECKS_VALIDATORS; i++) {
        struct plog_validator *v = atomic_exchange(&c->spare[i], NULL);
        if (v) {
            plog_validator_free(&v);
        }
    }
}

bool kcheck_is_needed(const struct kwork *w)
{
    return w->task->op == KSTORE_APPEND && !w->append.is_checked &&
           !plog_batch_is_plain(w->log->plog, slice_of(w->append.batch, w->append.n));
}

static void on_checked(struct kstore *s, struct kstore_job *job)
{
    struct kcheck *c = (struct kcheck *)job;
    struct kqueue *q = c->queue;
    if (c->next) {
        kstore_spawn(s, c->next->kind, &c->next->job);
    } else if (c->line) {
        c->line->last_costly = NULL;
    }
    STAILQ_CONCAT(&c->works, &q->ordered);
    STAILQ_CONCAT(&q->ordered, &c->works);
    q->checks = false;
    q->cost_ratio = c->bytes ? c->cost / c->bytes + 1 : q->cost_ratio;
    kqueue_set_due(q);
    mem_free(c);
}

static uint64_t estimate(const struct kqueue *q, const struct kwork *w)
{
    uint64_t cost = KWORK_WEIGHT + w->append.n * (q->cost_ratio ? q->cost_ratio : FIRST_RATIO);
    return cost > w->append.least_cost ? cost : w->append.least_cost;
}

// Other logs wait behind short jobs, so a wrong estimate must show early.
static uint64_t short_cost_max(uint64_t estimate)
{
    return estimate < SHORT_COST / 2 ? 4 * estimate : 2 * (uint64_t)SHORT_COST;
}

static void start(struct kcheck *c)
{
    const struct kwork *w = STAILQ_FIRST(&c->works);
    struct kcheck *before = NULL;
    if (c->kind == ENV_WORK_LARGE || w->append.least_cost) {
        c->line = w->task;
        before = c->line->last_costly;
        c->line->last_costly = c;
    }
    if (before) {
        before->next = c;
    } else {
        kstore_spawn(c->queue->store, c->kind, &c->job);
    }
}

void kcheck_begin(struct kqueue *q)
{
    struct kcheck *c = mem_alloc(sizeof(*c));
    *c = (struct kcheck){
        .job = {.job.run = run, .done = on_checked}, .queue = q, .now = q->store->env->wall};
    STAILQ_INIT(&c->works);
    uint64_t cost = 0;
    for (struct kwork *w; (w = STAILQ_FIRST(&q->ordered)) && kcheck_is_needed(w);) {
        if (cost && cost + estimate(q, w) > SHORT_COST) {
            break;
        }
        cost += estimate(q, w);
        STAILQ_REMOVE_HEAD(&q->ordered, link);
        STAILQ_INSERT_TAIL(&c->works, w, link);
    }
    enum env_work kind = cost <= SHORT_COST     ? ENV_WORK_SHORT
                         : cost <= COMPUTE_COST ? ENV_WORK_COMPUTE
                                                : ENV_WORK_LARGE;
    c->cost_max = kind == ENV_WORK_SHORT     ? short_cost_max(cost)
                  : kind == ENV_WORK_COMPUTE ? 2 * (uint64_t)COMPUTE_COST
                                             : UINT64_MAX;
    c->job.job.weight = (size_t)cost * COST_WEIGHT;
    q->checks = true;
    c->kind = kind;
    start(c);
}
