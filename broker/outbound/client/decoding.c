// SPDX-License-Identifier: Apache-2.0
//
// A task can be finished at any time, so the job works on copies. A job without data lets the
// decoder rest.
#include "broker/outbound/client/decoding.h"

#include "broker/config/settings.h"
#include "broker/outbound/client/parts.h"
#include "broker/outbound/peer/pool.h"

enum { IDLE_MS = 60000 };

struct wait {
    struct ktask task;
    struct kdecoding *all;
    TAILQ_ENTRY(wait) link;
    const struct kdatum *v;
    struct kdecoded *results;
    size_t *n;
};

struct kdecoding {
    struct env_job job;
    struct kclient *client;
    struct kdecoder *decoder;
    struct ktimer timer;
    TAILQ_HEAD(, wait) waits;
    struct wait *served; // NULL: nobody waits for the job
    bool is_running;

    // Of the job.
    struct arena mem;
    struct kdatum *v;
    struct kdecoded *results;
    size_t n;
};

static void work(struct env_job *job)
{
    struct kdecoding *d = (struct kdecoding *)job;
    if (d->n) {
        d->n = kdecoder_run(d->decoder, d->v, d->n, &d->mem, d->results);
    } else {
        kdecoder_rest(d->decoder);
    }
}

static void begin_job(void *owner)
{
    struct kdecoding *d = owner;
    if (d->is_running || d->client->is_closing) {
        return;
    }
    d->served = TAILQ_FIRST(&d->waits);
    d->n = d->served ? *d->served->n : 0;
    d->v = arena_alloc(&d->mem, d->n * sizeof(*d->v));
    d->results = arena_zalloc(&d->mem, d->n * sizeof(*d->results));
    for (size_t i = 0; i < d->n; i++) {
        d->v[i] = d->served->v[i];
        d->v[i].bytes = arena_copy(&d->mem, d->v[i].bytes);
        d->v[i].header = arena_copy(&d->mem, d->v[i].header);
    }
    d->is_running = true;
    kdecoder_cancel(d->decoder, false);
    struct env *env = d->client->loop->env;
    if (env->ops->aside) {
        env->ops->aside(env, &d->job);
    } else {
        env->ops->job(env, ENV_LANE_BACKGROUND, &d->job);
    }
}

static const char *copy_text(struct arena *mem, const char *text)
{
    return text ? (const char *)arena_copy(mem, slice_of(text, strlen(text) + 1)).p : NULL;
}

bool kdecoding_on_job(struct kdecoding *d, const struct env_job *job)
{
    if (!d || job != &d->job) {
        return false;
    }
    struct wait *w = d->served;
    d->served = NULL;
    d->is_running = false;
    if (w) {
        struct arena *mem = &w->task.parent->mem;
        for (size_t i = 0; i < d->n; i++) {
            const struct kdecoded *x = &d->results[i];
            w->results[i] = (struct kdecoded){arena_copy(mem, x->json), copy_text(mem, x->error),
                                              x->format, copy_text(mem, x->schema)};
        }
        *w->n = d->n;
        ktask_fini(&w->task);
    }
    arena_fini(&d->mem);
    if (!TAILQ_EMPTY(&d->waits)) {
        begin_job(d);
    } else if (d->n) {
        kloop_after(d->client->loop, &d->timer, IDLE_MS);
    }
    return true;
}

static void discard(struct ktask *t)
{
    struct wait *w = (struct wait *)t;
    struct kdecoding *d = w->all;
    TAILQ_REMOVE(&d->waits, w, link);
    if (d->served == w) {
        d->served = NULL;
        kdecoder_cancel(d->decoder, true);
    }
}

static struct kdecoding *decoding_of(struct kclient *c)
{
    if (!c->decoding) {
        struct kdecoding *d = c->decoding = mem_alloc(sizeof(*d));
        *d = (struct kdecoding){.job = {.run = work, .owner = d},
                                .client = c,
                                .decoder = kdecoder_new(c->loop->env, c->peers->set)};
        TAILQ_INIT(&d->waits);
        ktimer_init(&d->timer, begin_job, d);
    }
    return c->decoding;
}

struct kdecoded *ktask_decode(struct ktask *t, const struct kdatum *v, size_t *n)
{
    struct kdecoded *results = arena_zalloc(&t->mem, *n * sizeof(*results));
    size_t raw = 0;
    while (raw < *n && v[raw].as == KDECODE_RAW) {
        raw++;
    }
    if (raw < *n && !t->client->is_closing) {
        struct wait *w = arena_alloc(&t->mem, sizeof(*w));
        *w = (struct wait){.all = decoding_of(t->client), .v = v, .results = results, .n = n};
        ktask_init_child(&w->task, t);
        w->task.discard = discard;
        ktask_hold(&w->task);
        TAILQ_INSERT_TAIL(&w->all->waits, w, link);
        begin_job(w->all);
    }
    return results;
}

bool kclient_has_registry(const struct kclient *c)
{
    return c->peers->set->registry != NULL;
}

bool kdecoding_is_idle(const struct kdecoding *d)
{
    return !d || !d->is_running;
}

void kdecoding_free(struct kdecoding **d)
{
    must(kdecoding_is_idle(*d));
    if (*d) {
        kloop_cancel((*d)->client->loop, &(*d)->timer);
        kdecoder_free(&(*d)->decoder);
        mem_free(*d);
        *d = NULL;
    }
}
