// SPDX-License-Identifier: Apache-2.0
//
// The Reeve server of a controller. Its env has no real ports: it listens for a kind of channel,
// and it dials the host `node-7` by a call to that node's controller listener. So its membership
// stays the same when addresses change.
#include "broker/cluster/quorum/parts.h"
#include "broker/storage/files/checkpoint.h"
#include "wire/members.h"

static struct kmember *member_of(struct env *env)
{
    return (struct kmember *)env;
}

void kmember_step(struct kmember *m, const struct env_event *ev)
{
    bool failed;
    m->env.now = m->q->env->now;
    m->env.wall = m->q->env->wall;
    m->jobs -= ev->type == ENV_JOB_DONE;
    if (ev->type == ENV_JOB_DONE || !node_stopped(m->node, &failed)) {
        struct env_event timed = *ev;
        timed.now = m->env.now;
        timed.wall = m->env.wall;
        node_step(m->node, &timed);
    }
}

// ---- ports

static enum err listen_for(struct env *env, const struct net_addr *at, enum env_security security,
                           int backlog, uint32_t *listener, struct net_addr *bound)
{
    (void)security, (void)backlog;
    must(at->port > KCHANNEL_NONE && at->port < KCHANNELS);
    member_of(env)->listens[at->port] = true;
    *listener = at->port;
    *bound = *at;
    return ERR_OK;
}

static void unlisten(struct env *env, uint32_t listener)
{
    member_of(env)->listens[listener] = false;
}

bool kmember_offers(const struct kmember *m, enum kchannel channel)
{
    return m->listens[channel] && !m->has_ended &&
           (channel != KCHANNEL_SESSION || (m->view.has_lease && m->q->is_seeded));
}

void kmember_accept(struct kmember *m, enum kchannel channel, uint32_t conn, struct net_addr peer)
{
    if (!kmember_offers(m, channel)) { // it did when Hello was answered
        kquorum_set_owner(m->q, conn, KOWNER_NOBODY);
        m->q->env->ops->cut(m->q->env, conn);
        return;
    }
    kquorum_set_owner(m->q, conn, KOWNER_MEMBER);
    kmember_step(m, &(struct env_event){.type = ENV_ACCEPT,
                                        .conn = conn,
                                        .accept = {.listener = channel, .peer = peer}});
}

// ---- dials

static void on_called(struct kqcall *c, enum kqcall_result result, uint32_t conn,
                      const struct hello_status *status)
{
    (void)status;
    if (result == KQCALL_OPEN) {
        kquorum_set_owner(c->q, conn, KOWNER_MEMBER);
    }
    kmember_step(c->owner, &(struct env_event){
                               .type = result == KQCALL_OPEN ? ENV_DIALED : ENV_DIAL_FAILED,
                               .conn = conn,
                               .dialed = {.dial = c->tag,
                                          .why = result == KQCALL_REFUSED ? ERR_REFUSED : ERR_IO}});
}

static void dial(struct env *env, uint64_t id, const struct env_target *to, size_t n,
                 int32_t timeout_ms)
{
    static const struct slice prefix = SLICE_LIT("node-");
    struct kquorum *q = member_of(env)->q;
    int64_t node_id = -1, most_ms = 2 * q->set->quorum_timeout_ms;
    bool is_valid = n && slice_has_prefix(to->host, prefix) && to->port < KCHANNEL_SESSION &&
                    to->port && plog_number(slice_skip(to->host, prefix.n), &node_id) &&
                    node_id <= INT32_MAX;
    const struct knode *node = is_valid ? knodes_find(&q->nodes, (int32_t)node_id) : NULL;
    struct kqcall *c =
        kqcall_begin(q, node ? knode_target(node) : (struct env_target){0}, (int32_t)node_id,
                     node ? to->port : KCHANNEL_NONE, timeout_ms < most_ms ? timeout_ms : most_ms);
    c->done = on_called;
    c->owner = env;
    c->tag = id;
}

static void undial(struct env *env, uint64_t id)
{
    struct kqcall *c;
    LIST_FOREACH (c, &member_of(env)->q->calls, link) {
        if (c->done == on_called && c->tag == id) {
            kqcall_cancel(c);
        }
    }
}

// ---- life

static void on_timer(void *member)
{
    kmember_step(member, &(struct env_event){.type = ENV_TIMER});
}

static void set_timer(struct env *env, struct mono at)
{
    struct kmember *m = member_of(env);
    kloop_at(&m->q->loop, &m->timer, at);
}

static void write_log(void *quorum, enum log_level level, const char *line)
{
    struct kquorum *q = quorum;
    if (level != LOG_WARN || !q->hides_warnings) {
        log_fmt(&q->env->log, level, "controller: %s", line);
    }
}

static void look(struct kmember *m)
{
    const struct members *all = node_members(m->node);
    m->view = node_view(m->node);
    m->voters = (struct kvoters){.version = all->version};
    for (size_t i = 0; i < all->voters_n; i++) {
        kvoters_add(&m->voters, (int32_t)all->voters[i]);
    }
}

enum err kmember_start(struct kquorum *q)
{
    struct kmember *m = &q->member;
    *m = (struct kmember){.env = *q->env, .ops = kmember_forwarded_ops, .q = q};
    m->env.ops = &m->ops;
    m->env.log = (struct logger){.write = write_log, .ctx = q, .level = q->env->log.level};
    m->ops.listen = listen_for;
    m->ops.unlisten = unlisten;
    m->ops.dial = dial;
    m->ops.undial = undial;
    m->ops.timer = set_timer;
    ktimer_init(&m->timer, on_timer, m);
    config_init(&m->config);
    enum err e = kfiles_configure(q, &m->config);
    e = e ? e : node_new(&m->env, &m->config, &m->node);
    if (e) {
        m->has_ended = true;
        kloop_cancel(&q->loop, &m->timer);
    } else {
        look(m);
    }
    return e;
}

void kmember_fini(struct kmember *m)
{
    if (m->q) {
        node_free(&m->node);
        config_fini(&m->config);
    }
}

static void log_voters(const struct kmember *m)
{
    struct buf ids = {0};
    for (size_t i = 0; i < m->voters.n; i++) {
        buf_fmt(&ids, "%s%d", i ? ", " : "", m->voters.ids[i]);
    }
    log_info(&m->q->log, "node %d leads the controllers in epoch %d; the voters are %.*s",
             (int)m->view.leader, (int)m->view.epoch, SLICE_ARG(buf_slice(&ids)));
    buf_fini(&ids);
}

// The others must notice at once that this member is gone.
static void end(struct kmember *m, bool failed)
{
    struct kquorum *q = m->q;
    q->has_failed |= failed;
    m->has_ended = true;
    m->view.serving = m->view.has_lease = m->view.leading = false;
    kloop_cancel(&q->loop, &m->timer);
    struct kqcall *c;
    LIST_FOREACH (c, &q->calls, link) {
        if (c->done == on_called) {
            kqcall_cancel(c);
        }
    }
    for (uint32_t conn = 0; conn < q->owners_cap; conn++) {
        if (q->owners[conn] == KOWNER_MEMBER) {
            q->owners[conn] = KOWNER_NOBODY;
            q->env->ops->cut(q->env, conn);
        }
    }
}

void kmember_turn(struct kmember *m)
{
    if (!m->node || m->has_ended) {
        return;
    }
    struct node_view view = m->view;
    struct kvoters voters = m->voters;
    bool failed;
    m->env.now = m->q->env->now;
    m->env.wall = m->q->env->wall;
    node_turn(m->node);
    look(m);
    if (node_stopped(m->node, &failed)) {
        end(m, failed);
    } else if (m->view.serving) {
        if (kvoters_have(&m->voters, m->q->id)) {
            m->was_voter = true;
            knodes_set_was_voter(&m->q->nodes, true);
        }
        if (!view.serving || view.epoch != m->view.epoch ||
            !kvoters_are_same(&voters, &m->voters)) {
            log_voters(m);
        }
    } else if (view.serving && !kloop_is_stopping(&m->q->loop)) {
        log_info(&m->q->log, "the controllers elect a leader");
    }
}
