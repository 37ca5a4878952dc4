// SPDX-License-Identifier: Apache-2.0
#include <stdio.h>

#include "base/mem.h"
#include "broker/cluster/quorum/parts.h"

enum { LOG_TICK_MS = 10000, SUSPICION_MAX_MS = 3600000 };

// The second rule of each is KRULE_END.
static const struct kaccess_rule open_rules[2] = {{KRULE_OPEN, 0, 0, "", ""}};
static const struct kaccess_rule describe_rules[2] = {
    {KRULE_CLUSTER, KACL_CLUSTER, KACL_DESCRIBE, "", ""}};
static const struct kaccess_rule alter_rules[2] = {
    {KRULE_CLUSTER, KACL_CLUSTER, KACL_ALTER, "", ""}};

static void serve_api_versions(struct khandlers *h, struct krequest *r)
{
    if (r->head.version >= 3) {
        h->meta->features = ktree_features((struct kquorum *)h);
    }
    kserve_api_versions(h, r);
}

// admin.c adds the other requests of the controller listener. Kafka: ControllerApis.
static const struct kroute routes[] = {
    {KAPI_sasl_handshake, 0, 1, kserve_sasl_handshake, .rules = open_rules},
    {KAPI_api_versions, 0, 5, serve_api_versions, .rules = open_rules},
    {KAPI_sasl_authenticate, 0, 2, kserve_sasl_authenticate, .rules = open_rules},
    {KAPI_describe_quorum, 0, 2, kserve_describe_quorum, .rules = describe_rules},
    {KAPI_describe_cluster, 0, 2, kserve_describe_cluster, .rules = alter_rules},
    {KAPI_unregister_broker, 0, 0, kserve_unregister_broker, .rules = alter_rules},
    {KAPI_add_raft_voter, 0, 1, kserve_add_raft_voter, .rules = alter_rules},
    {KAPI_remove_raft_voter, 0, 0, kserve_remove_raft_voter, .rules = alter_rules},
    {KAPI_unregister_controller, 0, 0, kserve_unregister_controller, .rules = alter_rules},
    {KAPI_transfer_quorum, 0, 0, kserve_transfer_quorum, .rules = alter_rules},
    {KAPI_hello, 0, 0, khello_serve, .rules = open_rules},
};

// ---- life

static void on_log_timer(void *quorum)
{
    struct kquorum *q = quorum;
    log_rate_tick(&q->log);
    kloop_after(&q->loop, &q->log_timer, LOG_TICK_MS);
}

static void make_parts(struct kquorum *q, const char *host_name)
{
    struct env_sysinfo info;
    q->env->ops->sysinfo(q->env, &info);
    q->loop =
        (struct kloop){.env = q->env, .files.max = info.max_fds > 0 ? info.max_fds : INT32_MAX};
    kquorum_events_init(q);
    ktimer_init(&q->log_timer, on_log_timer, q);
    kloop_after(&q->loop, &q->log_timer, LOG_TICK_MS);
    kmetadata_init(
        &q->meta, &q->loop, q->set->quorum,
        (struct kbroker_self){.id = q->id, .cluster_id = q->cluster_id, .host_name = host_name});
    q->meta.ready = q->meta.has_entities = true;
#define COMMON .env = q->env, .loop = &q->loop, .set = q->meta.set, .meta = &q->meta
    q->peers = (struct kpeers){COMMON, .auth = &q->auth};
    q->net = (struct knet){COMMON, .auth = &q->auth, .handlers = &q->handlers};
    q->handlers = (struct khandlers){COMMON, .auth = &q->auth, .net = &q->net, .quorum = &q->port};
    q->net.admission.own_files = &q->port.controller_files;
    q->net.admission.other_files = &q->port.broker_files;
    kquorum_admin_init(q, routes, sizeof(routes) / sizeof(*routes));
    knet_init(&q->net, q->admin.routes, q->admin.routes_n);
}

// The address under which controller.quorum.voters has this node is the one that others dial.
static void announce(struct kquorum *q)
{
    const struct klistener *l = &q->meta.set->listeners[0];
    const struct knode *self = knodes_get(&q->nodes, q->id);
    const char *host = *l->advertised_host ? l->advertised_host : q->meta.self.host_name;
    for (size_t i = 0; i < q->format->voters_n && !*l->advertised_host; i++) {
        const struct kcontroller *v = &q->format->voters[i];
        host = v->id == q->id && q->format->voters_n > 1 ? v->host : host;
    }
    struct hello_address a = {
        .node_id = q->id,
        .host = slice_str(self->pinned ? self->pinned->host : host),
        .port = self->pinned         ? self->pinned->port
                : l->advertised_port ? l->advertised_port
                                     : q->listening.v[0].port,
        .started_ms = q->env->wall.ms > self->started_ms ? q->env->wall.ms : self->started_ms + 1};
    memcpy(a.directory_id.bytes, q->format->directory_id, sizeof(a.directory_id.bytes));
    knodes_learn(&q->nodes, &a, true);
}

static enum err start_controller(struct kquorum *q)
{
    enum err e = knet_listen(&q->net, &q->listening);
    if (!e) {
        announce(q);
        kadmit_init(q);
    }
    if (!e && !q->set->is_broker) {
        kquorum_findings_init(q);
        kquorum_metrics_open(q);
    }
    return e || !q->files.has_membership ? e : kmember_start(q);
}

enum err kquorum_new(struct env *env, const struct kquorum_options *o, struct kquorum **to)
{
    struct kquorum *q = *to = mem_zalloc(sizeof(*q));
    q->env = env;
    q->set = o->set;
    q->format = o->format;
    q->open_dir = o->open_dir;
    q->admin.source = o->source;
    q->id = (int32_t)o->set->broker_id;
    q->port = (struct kquorum_port){.env = env, .leader = -1, .keys_fetched_ns = INT64_MAX};
    q->relay_cursor = env->seed % KNODES_MAX;
    q->log_rate.now = env->now;
    env->log.rate = &q->log_rate;
    q->log = env->log;
    q->log.level = q->log.level < LOG_INFO ? LOG_INFO : q->log.level;
    snprintf(q->cluster_id, sizeof(q->cluster_id), "%s",
             o->format->cluster_id ? o->format->cluster_id : "");
    knodes_get(&q->nodes, q->id); // so that it always has room
    make_parts(q, o->host_name);
    q->generations.machine = o->machine;
    enum err e = kauth_init(&q->auth, &q->loop, &q->meta);
    q->auth.source = (struct kauth_source){kadmit_credential, ktree_apply_acls, q};
    e = e ? e : kfiles_read(q);
    e = e || !o->takeover ? e : ktaking_init(q, o->takeover);
    ksearch_init(q);
    e = e || !q->set->is_controller ? e : start_controller(q);
    if (e) {
        kquorum_free(to);
    }
    return e;
}

void kquorum_set_subject(struct kquorum *q, size_t listener, const char *subject)
{
    q->subjects[listener] = arena_fmt(&q->mem, "%s", subject);
}

void kquorum_free(struct kquorum **qp)
{
    struct kquorum *q = *qp;
    *qp = NULL;
    kgenerations_fini(q);
    q->env->log.rate = NULL;
    kmonitor_fini(&q->metrics.monitor);
    kchannels_fini(q);
    kmember_fini(&q->member);
    knet_fini(&q->net);
    kquorum_events_fini(q);
    kauth_fini(&q->auth);
    kmetadata_fini(&q->meta);
    ktimers_fini(&q->loop.timers);
    buf_fini(&q->files.text);
    ktaking_fini(&q->taking);
    arena_fini(&q->mem);
    mem_free(q->search.seeds);
    mem_free(q->openings);
    mem_free(q->owners);
    mem_free(q);
}

static void stop(struct kquorum *q)
{
    if (kloop_is_stopping(&q->loop)) {
        return;
    }
    q->loop.phase = KPHASE_DISCONNECTING;
    knet_unlisten(&q->net, &q->listening);
    knet_close_all(&q->net);
    kauth_stop(&q->auth);
    kmonitor_close(&q->metrics.monitor);
    krelays_close(q);
    kloop_cancel(&q->loop, &q->search.timer);
    struct kqcall *c;
    LIST_FOREACH (c, &q->calls, link) {
        kqcall_cancel(c);
    }
    if (q->member.node) {
        kmember_step(&q->member, &(struct env_event){.type = ENV_STOP});
    }
}

// ---- what others see

bool kquorum_has_stopped(const struct kquorum *q)
{
    return kloop_is_stopping(&q->loop) && q->loop.files.connections == 0 && LIST_EMPTY(&q->calls) &&
           LIST_EMPTY(&q->relays) && !q->handlers.queries && !q->files.runs &&
           kauth_is_idle(&q->auth) && (!q->member.node || q->member.has_ended) && !q->member.jobs &&
           kmonitor_is_closed(&q->metrics.monitor) && q->admin.state == KQADMIN_CLOSED;
}

bool kquorum_is_found(const struct kquorum *q)
{
    return q->is_found;
}

bool kquorum_has_failed(const struct kquorum *q)
{
    return q->has_failed;
}

const struct node *kquorum_node(const struct kquorum *q)
{
    return q->member.has_ended ? NULL : q->member.node;
}

struct kquorum_port *kquorum_port(struct kquorum *q)
{
    return &q->port;
}

int32_t kquorum_leader(const struct kquorum *q)
{
    if (!q->set->is_controller) {
        return q->port.leader;
    }
    return kmember_offers(&q->member, KCHANNEL_SESSION) ? (int32_t)q->member.view.leader : -1;
}

// The brokers' verdicts need the controllers, so these must be faster.
int64_t kquorum_suspicion_ms(const struct kquorum *q)
{
    int64_t brokers_ms = q->set->suspicion_ms, fetch_ms = q->set->quorum_timeout_ms;
    int64_t ms = (brokers_ms > fetch_ms ? brokers_ms : fetch_ms) / 2;
    return !brokers_ms ? 0 : ms < SUSPICION_MAX_MS ? ms : SUSPICION_MAX_MS;
}

enum kstanding kquorum_standing(const struct kquorum *q)
{
    const struct kmember *m = &q->member;
    if (!q->set->is_controller) {
        return KSTANDING_BROKER;
    }
    if (m->node) {
        bool has_history = m->view.accepted_epoch > 0 || m->voters.version > 0 || m->view.is_blank;
        return has_history ? KSTANDING_MEMBER : KSTANDING_FOUNDER;
    }
    if (q->taking.takeover) {
        return q->taking.is_guarded ? KSTANDING_GUARDED : KSTANDING_KAFKA;
    }
    if (q->files.data_zxid >= 0) {
        return KSTANDING_HOLDER;
    }
    bool has_belonged = q->format->is_used || *q->nodes.founding_id || *q->set->zookeeper_connect;
    return has_belonged ? KSTANDING_LOST : KSTANDING_EMPTY;
}

// ---- events

void kquorum_set_owner(struct kquorum *q, uint32_t conn, enum kconn_owner owner)
{
    size_t before = q->owners_cap;
    mem_grow((void **)&q->owners, &q->owners_cap, (size_t)conn + 1, sizeof(*q->owners));
    memset(q->owners + before, KOWNER_NOBODY, q->owners_cap - before);
    q->owners[conn] = (uint8_t)owner;
}

static void on_conn(struct kquorum *q, const struct env_event *ev)
{
    must(ev->conn < q->owners_cap);
    enum kconn_owner owner = (enum kconn_owner)q->owners[ev->conn];
    if (ev->type == ENV_CLOSED) {
        q->owners[ev->conn] = KOWNER_NOBODY;
        kchannels_on_closed(q, ev->conn);
    }
    if (owner == KOWNER_MEMBER) {
        kmember_step(&q->member, ev);
    } else if (owner == KOWNER_RELAY) {
        krelays_on_event(q, ev);
    } else if (owner == KOWNER_CALL) {
        kpeers_on_event(&q->peers, ev);
    } else if (owner == KOWNER_LISTENER) {
        knet_on_conn(&q->net, ev);
    }
}

void kquorum_step(struct kquorum *q, const struct env_event *ev)
{
    q->log_rate.now = ev->now;
    if (kmonitor_on_event(&q->metrics.monitor, ev)) {
        kquorum_set_owner(q, ev->conn, KOWNER_NOBODY);
        return;
    }
    switch (ev->type) {
    case ENV_ACCEPT:
        kquorum_set_owner(q, ev->conn, KOWNER_LISTENER);
        knet_on_accept(&q->net, &q->listening, ev);
        break;
    case ENV_DIALED:
        kquorum_set_owner(q, ev->conn, KOWNER_CALL);
        kpeers_on_event(&q->peers, ev);
        break;
    case ENV_DIAL_FAILED:
        kpeers_on_event(&q->peers, ev);
        break;
    case ENV_DATA:
    case ENV_DRAINED:
    case ENV_CLOSED:
        on_conn(q, ev);
        break;
    case ENV_TIMER:
        kloop_fire_timers(&q->loop);
        break;
    case ENV_JOB_DONE:
        if (ev->job == &q->files.job) {
            kfiles_on_job(q);
        } else if (kquery_of(ev->job)) {
            kinquiries_take(q, kquery_of(ev->job));
        } else if (!kauth_on_job(&q->auth, ev->job) && !kquorum_admin_on_job(q, ev->job)) {
            kmember_step(&q->member, ev);
        }
        break;
    case ENV_LOOKED_UP:
        kadmission_on_looked_up(&q->net, ev);
        break;
    case ENV_STOP:
        stop(q);
        break;
    }
}

static int32_t count_live_voters(const struct kquorum *q)
{
    const struct kmember *m = &q->member;
    if (!kquorum_node(q) || !m->view.serving || !m->view.leading) {
        return 0;
    }
    int32_t n = kvoters_have(&m->voters, q->id);
    for (size_t i = 0; i < node_learners(m->node); i++) {
        struct node_learner l = node_learner(m->node, i);
        n += l.is_live && l.sid <= INT32_MAX && kvoters_have(&m->voters, (int32_t)l.sid);
    }
    return n;
}

static void publish(struct kquorum *q)
{
    const struct kmember *m = &q->member;
    q->port.leader = kquorum_leader(q);
    q->port.epoch = (int32_t)m->view.epoch;
    q->port.voters = (int32_t)m->voters.n;
    q->port.live_voters = count_live_voters(q);
    q->port.is_unreachable = m->view.serving && node_is_unreachable(m->node);
    q->port.is_excluded = m->view.is_excluded;
    q->port.has_vote = m->view.serving && kvoters_have(&m->voters, q->id);
}

static void publish_logins(struct kquorum *q)
{
    struct kauth_counts n = kauth_count(&q->auth);
    q->port.failed_logins = n.failed_logins;
    q->port.failed_fetches = n.failed_fetches;
    q->port.keys_fetched_ns = n.keys_fetched_ns;
}

void kquorum_turn(struct kquorum *q)
{
    knet_run(&q->net);
    khello_open_channels(q);
    kmember_turn(&q->member);
    if (!kloop_is_stopping(&q->loop)) {
        if (q->member.view.serving) {
            ktree_run(q);
        }
        ksearch_run(q);
        kfiles_run(q);
    }
    kinquiries_run(q);
    krelays_run(q);
    kmember_turn(&q->member); // for what the other parts have given it
    kchannels_run(q);
    kqcalls_run(q);
    kquorum_admin_run(q);
    if (q->set->is_controller) {
        publish(q);
        kquorum_metrics_publish(q);
    }
    publish_logins(q);
    struct mono at;
    if (ktimers_next(&q->loop.timers, &at)) {
        q->env->ops->timer(q->env, at);
    }
}
