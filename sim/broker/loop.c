// SPDX-License-Identifier: Apache-2.0
#include "sim/broker/loop.h"

#include "sim/world.h"

#define FIRST_DIAL ((uint64_t)1 << 61) // above those of a broker, and below those of its session

static struct loop *of(struct env *e)
{
    return (struct loop *)e;
}

static enum err env_listen(struct env *e, const struct net_addr *at, enum env_security security,
                           int backlog, uint32_t *listener, struct net_addr *bound)
{
    enum err err = host_env_ops.listen(e, at, security, backlog, listener, bound);
    if (!err) {
        of(e)->listens[*listener] = true;
    }
    return err;
}

static void env_dial(struct env *e, uint64_t dial, const struct env_target *to, size_t n,
                     int32_t timeout_ms)
{
    host_env_ops.dial(e, FIRST_DIAL + dial, to, n, timeout_ms);
}

static void env_undial(struct env *e, uint64_t dial)
{
    host_env_ops.undial(e, FIRST_DIAL + dial);
}

static void env_cut(struct env *e, uint32_t conn)
{
    struct host *h = of(e)->second.host;
    host_env_ops.close(e, conn);
    if (!h->dropping) {
        net_cut(h->w, h->conns[conn].link);
    }
}

static int64_t env_delivered(struct env *e, uint32_t conn)
{
    (void)e, (void)conn;
    return 0;
}

static void env_timer(struct env *e, struct mono at)
{
    of(e)->has_timer = true;
    of(e)->timer_at = at;
}

static void env_job(struct env *e, enum env_lane lane, struct env_job *job)
{
    of(e)->jobs++;
    host_env_ops.job(e, lane, job);
}

static void env_post(struct env *e, struct env_job *message)
{
    of(e)->jobs++;
    host_env_ops.post(e, message);
}

void loop_init(struct loop *l, struct host *h)
{
    *l = (struct loop){.second = {h->env, h}, .ops = host_env_ops};
    l->second.env.ops = &l->ops;
    l->second.env.seed = rng_next(&h->w->rng);
    l->second.env.salt = rng_next(&h->w->rng);
    l->ops.listen = env_listen;
    l->ops.dial = env_dial;
    l->ops.undial = env_undial;
    l->ops.cut = env_cut;
    l->ops.delivered = env_delivered;
    l->ops.timer = env_timer;
    l->ops.job = env_job;
    l->ops.post = env_post;
}

// ---- events

struct env_event loop_event(struct loop *l, enum env_event_type type)
{
    struct env_event ev = host_event(l->second.host, type);
    l->second.env.now = ev.now;
    l->second.env.wall = ev.wall;
    return ev;
}

static bool is_own(const struct loop *l, const struct env_event *ev)
{
    switch (ev->type) {
    case ENV_ACCEPT:
        return l->listens[ev->accept.listener];
    case ENV_DIALED:
    case ENV_DIAL_FAILED:
        return ev->dialed.dial / FIRST_DIAL == 1;
    case ENV_DATA:
    case ENV_DRAINED:
    case ENV_CLOSED:
        return l->owns[ev->conn];
    case ENV_JOB_DONE:
        return ev->job->env == &l->second.env;
    default:
        return false;
    }
}

bool loop_takes(struct loop *l, const struct env_event *ev, struct env_event *own)
{
    if (!is_own(l, ev)) {
        return false;
    }
    struct env_event timed = loop_event(l, ev->type);
    *own = *ev;
    own->now = timed.now;
    own->wall = timed.wall;
    if (ev->type == ENV_DIALED || ev->type == ENV_DIAL_FAILED) {
        own->dialed.dial -= FIRST_DIAL;
    }
    if (ev->type == ENV_ACCEPT || ev->type == ENV_DIALED || ev->type == ENV_CLOSED) {
        l->owns[ev->conn] = ev->type != ENV_CLOSED;
    }
    l->jobs -= ev->type == ENV_JOB_DONE;
    return true;
}

bool loop_timer_fires(struct loop *l)
{
    struct mono now = loop_event(l, ENV_TIMER).now;
    bool fires = l->has_timer && l->timer_at.ns <= now.ns;
    l->has_timer &= !fires;
    return fires;
}

void loop_await_timer(struct loop *l)
{
    struct host *h = l->second.host;
    int64_t now_ns = h->w->now_ns, in_ns = l->timer_at.ns - h->env.now.ns + 1000;
    if (l->has_timer && (l->wake_ns <= now_ns || now_ns + in_ns + SIM_MS < l->wake_ns)) {
        l->wake_ns = now_ns + in_ns;
        host_wake(h, in_ns);
    }
}
