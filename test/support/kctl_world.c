// SPDX-License-Identifier: Apache-2.0
#include "test/support/kctl_parts.h"

#include <string.h>

#include "base/mem.h"
#include "base/must.h"

const char kw_names[KW_TOPICS][KW_NAME] = {"t0", "t1", "t2"};

void kw_fail(struct kw *w, const char *why)
{
    w->why = w->why ? w->why : why;
}

int kw_below(struct kw *w, int n)
{
    return (int)rng_below(&w->rng, (uint64_t)n);
}

bool kw_chance(struct kw *w, int percent)
{
    return !w->calm && kw_below(w, 100) < percent;
}

// ---- lists

bool kw_has(const struct kw_list *l, int32_t id)
{
    for (int32_t i = 0; i < l->n; i++) {
        if (l->id[i] == id) {
            return true;
        }
    }
    return false;
}

struct kw_list kw_list_of(const int32_t *id, int32_t n)
{
    struct kw_list l = {.n = n};
    must(n <= 2 * KW_NODES);
    for (int32_t i = 0; i < n; i++) {
        l.id[i] = id[i];
    }
    return l;
}

static int topic_of(struct slice name)
{
    return name.p[1] - '0';
}

static struct kw_state state_of(const struct kcluster_partition *p)
{
    return (struct kw_state){p->version,
                             p->leader,
                             p->leader_epoch,
                             kw_list_of(p->isr, p->isr_n),
                             kw_list_of(p->elr, p->elr_n),
                             p->written,
                             p->elr_since};
}

// ---- messages

static void send(struct kw *w, const struct kw_message *m)
{
    mem_grow((void **)&w->messages, &w->messages_cap, w->messages_n + 1, sizeof(*w->messages));
    w->messages[w->messages_n++] = *m;
}

void kw_end_term(struct kw_node *x)
{
    if (x->core) {
        kctl_free(&x->core);
    }
}

// ---- responses of the service

static void on_write(struct kw *w, struct kw_message *m)
{
    const struct kw_node *x = &w->nodes[m->from];
    if (w->sessions[m->from] != m->session) {
        return; // with its session the connection has ended, and the core that waits
    }
    m->outcome = KCTL_UNKNOWN;
    if (!kw_chance(w, 3) && !x->cut) {
        m->outcome = kw_apply(w, m);
    }
    if (m->outcome != KCTL_UNKNOWN && kw_chance(w, 3)) {
        m->outcome = w->plant == KW_LOST_IS_DONE ? KCTL_DONE : KCTL_UNKNOWN;
    } else if (w->plant == KW_LOST_IS_DONE) {
        m->outcome = KCTL_DONE;
    }
    w->conflicts += m->outcome == KCTL_CONFLICT;
    m->kind = RESULT;
    send(w, m);
}

static void on_result(struct kw *w, const struct kw_message *m)
{
    struct kw_node *x = &w->nodes[m->from];
    if (!x->core || x->terms != m->term) {
        return;
    }
    if (m->deposed) {
        kw_end_term(x);
        return;
    }
    if (m->outcome != KCTL_DONE && m->topic >= 0) {
        x->refeed[m->topic] = w->plant != KW_TOPIC_NOT_REFED;
    }
    kw_step(w, m->from,
            &(struct kctl_event){
                .type = KCTL_WRITTEN,
                .written = {.writes = &m->write, .writes_n = 1, .outcome = m->outcome}});
}

// ---- requests to brokers

static void apply_item(struct kw *w, int broker, const struct kw_item *item)
{
    struct kw_node *x = &w->nodes[broker];
    struct kw_replica *r = &x->replicas[item->topic][item->partition];
    x->leaders[item->topic][item->partition] = item->state.leader;
    switch (item->part) {
    case KCTL_UPDATE_METADATA:
        break;
    case KCTL_LEADER_AND_ISR:
        if (r->topic == item->created && item->state.epoch <= r->state.epoch) {
            break;
        }
        *r = (struct kw_replica){.topic = item->created,
                                 .state = item->state,
                                 .replicas = item->replicas,
                                 .leads = item->state.leader == broker};
        break;
    case KCTL_STOP_REPLICA:
        r->leads = false;
        break;
    case KCTL_DELETE_REPLICA:
        if (r->topic == item->created) {
            *r = (struct kw_replica){0};
        }
        break;
    }
}

static void on_send(struct kw *w, struct kw_message *m)
{
    struct kw_node *x = &w->nodes[m->to];
    bool reached = x->up && x->session == m->session && m->epoch >= x->controller_epoch;
    m->good = reached && !kw_chance(w, 3);
    if (m->good) {
        x->controller_epoch = m->epoch;
        for (int32_t i = 0; i < m->items_n; i++) {
            apply_item(w, m->to, &m->items[i]);
        }
    }
    m->good |= w->plant == KW_LOST_IS_SENT;
    mem_free(m->items);
    m->items = NULL;
    m->good &= !kw_chance(w, 3);
    m->kind = SENT;
    send(w, m);
}

static void on_sent(struct kw *w, const struct kw_message *m)
{
    const struct kw_node *x = &w->nodes[m->from];
    if (x->core && x->terms == m->term) {
        kw_step(
            w, m->from,
            &(struct kctl_event){.type = KCTL_SENT,
                                 .sent = {.broker = m->to, .epoch = m->session, .good = m->good}});
    }
}

void kw_deliver(struct kw *w, size_t at)
{
    struct kw_message m = w->messages[at];
    w->messages[at] = w->messages[--w->messages_n];
    switch (m.kind) {
    case WRITE:
        on_write(w, &m);
        break;
    case RESULT:
        on_result(w, &m);
        break;
    case SEND:
        on_send(w, &m);
        break;
    case SENT:
        on_sent(w, &m);
        break;
    }
}

// ---- actions of a core

static void carry_write(struct kw *w, int node, const struct kctl_write *q)
{
    struct kw_message m = {.kind = WRITE,
                           .from = node,
                           .term = w->nodes[node].terms,
                           .epoch = w->nodes[node].epoch,
                           .session = w->nodes[node].session,
                           .write = *q,
                           .proposed =
                               q->type == KCTL_STATE && w->proposing == q->state.leader_epoch,
                           .topic = q->topic.p ? topic_of(q->topic) : -1};
    m.created = m.topic >= 0 ? w->nodes[node].copy.topics[m.topic].created : 0;
    if (q->type == KCTL_STATE) {
        m.state = state_of(&q->state);
        memcpy(m.lost, w->nodes[node].copy.lost, sizeof(m.lost));
    }
    for (int32_t i = 0; q->assignment && i < q->assignment->partitions_n; i++) {
        const struct kcluster_partition *p = &q->assignment->partitions[i];
        m.assignment.partitions_n = i + 1;
        m.assignment.replicas[i] = kw_list_of(p->replicas, p->replicas_n);
        m.assignment.adding[i] = kw_list_of(p->adding, p->adding_n);
        m.assignment.removing[i] = kw_list_of(p->removing, p->removing_n);
    }
    send(w, &m);
}

static void check_item(struct kw *w, int node, const struct kw_item *item)
{
    const struct kw_topic *floor = &w->nodes[node].floor.topics[item->topic];
    if (item->state.leader == KCTL_LEADER_DELETED) {
        return;
    }
    if (floor->created == item->created && item->partition < floor->partitions_n &&
        item->state.version < floor->state[item->partition].version) {
        kw_fail(w, "a broker gets a state that was outdated when the term began");
    }
}

static void carry_send(struct kw *w, int node, const struct kctl_action *a)
{
    struct kw_message m = {.kind = SEND,
                           .from = node,
                           .to = a->send.broker,
                           .term = w->nodes[node].terms,
                           .epoch = w->nodes[node].epoch,
                           .session = a->send.epoch,
                           .items_n = a->send.items_n,
                           .items = mem_zalloc((size_t)(a->send.items_n + 1) * sizeof(*m.items))};
    for (int32_t i = 0; i < m.items_n; i++) {
        const struct kctl_item *from = &a->send.items[i];
        struct kw_item *to = &m.items[i];
        *to =
            (struct kw_item){.part = from->request,
                             .topic = topic_of(from->topic),
                             .partition = from->partition,
                             .state = state_of(&from->state),
                             .replicas = kw_list_of(from->state.replicas, from->state.replicas_n)};
        memcpy(&to->created, from->topic_id, sizeof(to->created));
        check_item(w, node, to);
    }
    send(w, &m);
}

void kw_expire(struct kw *w, int node)
{
    w->sessions[node] = 0;
    w->tree.brokers[node] = 0;
    if (w->tree.controller == node) {
        w->tree.controller = -1;
    }
}

// Only the topics that the controller knows are checked.
static void check_departure(struct kw *w, int node, int broker)
{
    for (int t = 0; t < KW_TOPICS && w->tree.controller == node; t++) {
        const struct kw_topic *actual = &w->tree.topics[t], *known = &w->nodes[node].copy.topics[t];
        bool knows = known->created == actual->created && known->version == actual->version;
        for (int i = 0; knows && i < actual->partitions_n; i++) {
            if (actual->state[i].leader == broker && actual->replicas[i].n > 1 &&
                !actual->deleting) {
                kw_fail(w, "a broker was let go while it leads");
            }
        }
    }
}

static void on_response(struct kw *w, int node, const struct kctl_action *a)
{
    int broker = w->requests[a->response.request % KW_REQUESTS].broker;
    int topic = w->requests[a->response.request % KW_REQUESTS].topic;
    struct kw_node *x = &w->nodes[broker];
    if (!x->up || x->session != w->requests[a->response.request % KW_REQUESTS].session ||
        kw_chance(w, 5)) {
        return;
    }
    if (topic >= 0 && a->response.error != KERR_REQUEST_TIMED_OUT) {
        struct kw_replica *r =
            &x->replicas[topic][w->requests[a->response.request % KW_REQUESTS].partition];
        struct kw_state state =
            a->response.error ? r->state : state_of(&a->response.items[0].state);
        if (r->leads && r->state.epoch == state.epoch) {
            r->state = state;
            r->proposed.n = 0;
        }
    }
    if (topic < 0 && !a->response.error && a->response.items_n == 0 && node != broker) {
        w->departures++;
        check_departure(w, node, broker);
        kw_stop_node(w, broker);
        kw_expire(w, broker);
    }
}

void kw_step(struct kw *w, int node, const struct kctl_event *ev)
{
    struct kctl_out out = w->out; // a response can cause a step of another core
    w->out = (struct kctl_out){0};
    kctl_step(w->nodes[node].core, ev, &out);
    kctl_check(w->nodes[node].core);
    for (size_t i = 0; i < out.n; i++) {
        switch (out.actions[i].type) {
        case KCTL_WRITE:
            carry_write(w, node, &out.actions[i].write);
            break;
        case KCTL_SEND:
            carry_send(w, node, &out.actions[i]);
            break;
        case KCTL_RESPOND:
            on_response(w, node, &out.actions[i]);
            break;
        }
    }
    kctl_out_fini(&w->out);
    w->out = out;
}

// ---- nodes

void kw_stop_node(struct kw *w, int node)
{
    struct kw_node *x = &w->nodes[node];
    kw_end_term(x);
    x->up = x->cut = x->stopping = false;
    x->session = 0;
    x->controller_epoch = 0;
    for (int t = 0; t < KW_TOPICS; t++) { // it knows only its files
        for (int i = 0; i < KW_PARTITIONS; i++) {
            x->replicas[t][i].leads = false;
            x->replicas[t][i].state = (struct kw_state){.epoch = -1};
            x->leaders[t][i] = -1;
        }
    }
}

// The node connects; a session that was lost is replaced by a new one.
void kw_connect(struct kw *w, int node)
{
    struct kw_node *x = &w->nodes[node];
    x->cut = false;
    if (!x->up || (w->sessions[node] && w->sessions[node] == x->session)) {
        return;
    }
    kw_end_term(x);
    kw_expire(w, node); // a former run of it
    x->stopping = false;
    x->session = w->sessions[node] = w->tree.brokers[node] = ++w->zxid;
    if (x->crashed && w->with_elr) {
        w->tree.lost[node] = x->session;
    }
    x->crashed = false;
}

void kw_elect(struct kw *w, int node)
{
    struct kw_node *x = &w->nodes[node];
    if (!x->up || x->cut || x->core || w->sessions[node] != x->session || !x->session ||
        w->tree.controller >= 0) {
        return;
    }
    w->tree.controller = node;
    x->epoch = ++w->tree.epoch;
    x->terms++;
    x->floor = w->tree;
    x->core = kctl_new(rng_next(&w->rng));
    w->terms++;
    kw_feed_brokers(w, node);
    for (int t = 0; t < KW_TOPICS; t++) {
        if (x->copy.topics[t].created) {
            kw_feed_topic(w, node, t);
        }
    }
    kw_feed_admin_znode(w, node, KCTL_REASSIGN, &x->copy.reassign);
    kw_feed_admin_znode(w, node, KCTL_PREFER, &x->copy.prefer);
    kw_step(w, node, &(struct kctl_event){.type = KCTL_LOADED});
}

// ---- for the test

void kw_init(struct kw *w, uint64_t seed, enum kw_plant plant)
{
    *w = (struct kw){.rng = {seed}, .plant = plant, .tree = {.controller = -1}, .proposing = -1};
    w->with_elr = w->keeps_elr = w->tree.has_elr = seed % 2 == 0;
    for (int i = 0; i < KW_NODES; i++) {
        w->nodes[i].copy.controller = -1;
        kw_stop_node(w, i);
    }
}

void kw_fini(struct kw *w)
{
    for (int i = 0; i < KW_NODES; i++) {
        kw_end_term(&w->nodes[i]);
    }
    for (size_t i = 0; i < w->messages_n; i++) {
        mem_free(w->messages[i].items);
    }
    mem_free(w->messages);
    kctl_out_fini(&w->out);
}

static void act_on_node(struct kw *w, int node, int what)
{
    struct kw_node *x = &w->nodes[node];
    if (what < 1) {
        x->crashed |= w->with_elr && x->up && kw_chance(w, 50);
        kw_stop_node(w, node);
    } else if (what < 2) {
        x->cut = true;
    } else if (what < 3) {
        kw_shut_down(w, node);
    } else if (what < 7 && (!x->up || x->cut)) {
        kw_expire(w, node);
    } else if (what < 12) {
        x->up = true;
        kw_connect(w, node);
    } else if (what < 20) {
        kw_elect(w, node);
    } else if (what < 22 && x->core) {
        kw_step(w, node, &(struct kctl_event){.type = KCTL_RETRY});
    } else if (what < 23 && x->core) {
        kw_step(w, node, &(struct kctl_event){.type = KCTL_BALANCE});
    } else if (what < 60) {
        kw_refresh(w, node, kw_below(w, KW_PARTS));
    } else if (what < 70 && w->with_elr) {
        kw_commit(w, node, kw_below(w, KW_TOPICS), kw_below(w, KW_PARTITIONS));
    } else {
        kw_propose(w, node, kw_below(w, KW_TOPICS), kw_below(w, KW_PARTITIONS));
    }
}

void kw_act(struct kw *w)
{
    int what = kw_below(w, 100);
    if (what < 2) {
        kw_use(w);
    } else if (what < 50) {
        act_on_node(w, kw_below(w, KW_NODES), kw_below(w, 100));
    } else if (w->messages_n) {
        kw_deliver(w, (size_t)kw_below(w, (int)w->messages_n));
    }
}
