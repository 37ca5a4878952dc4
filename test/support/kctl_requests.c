// SPDX-License-Identifier: Apache-2.0
//
// The requests of leaders and users to the cluster.
#include "test/support/kctl_parts.h"

// ---- what leaders do

static struct kw_list change_isr(struct kw *w, int topic, int i, const struct kw_replica *r)
{
    struct kw_list isr = r->state.isr;
    for (int32_t k = 0; k < r->replicas.n; k++) {
        int32_t id = r->replicas.id[k];
        const struct kw_replica *other = &w->nodes[id].replicas[topic][i];
        bool follows = w->nodes[id].up && w->tree.brokers[id] && !w->nodes[id].stopping &&
                       other->topic == r->topic && other->state.epoch == r->state.epoch;
        if (!kw_has(&isr, id) && follows) {
            isr.id[isr.n++] = id;
            return isr;
        }
    }
    if (isr.n > 1 && kw_chance(w, 50)) {
        isr.n--;
        isr.id[0] = kw_has(&isr, r->state.leader) ? isr.id[0] : r->state.leader;
    }
    return isr;
}

static uint64_t add_request(struct kw *w, int broker, int topic, int i)
{
    uint64_t id = ++w->requests_n;
    w->requests[id % KW_REQUESTS].broker = broker;
    w->requests[id % KW_REQUESTS].topic = topic;
    w->requests[id % KW_REQUESTS].partition = i;
    w->requests[id % KW_REQUESTS].session = w->nodes[broker].session;
    return id;
}

// Leaders need not have the controller's minimum.
static int32_t minimum_of(int broker)
{
    return broker ? KW_MIN_INSYNC : 1;
}

// As broker/replication/replica/isr.c does it.
static void change_elr(const struct kw *w, int broker, const struct kw_replica *r,
                       struct kw_state *to)
{
    const struct kw_state *from = &r->state;
    to->elr.n = 0;
    to->elr_since = from->elr.n ? from->elr_since : from->written;
    for (int32_t id = 0; id < KW_NODES && w->nodes[broker].copy.has_elr; id++) {
        if (to->isr.n < minimum_of(broker) && !kw_has(&to->isr, id) &&
            (kw_has(&from->isr, id) || kw_has(&from->elr, id))) {
            to->elr.id[to->elr.n++] = id;
        }
    }
}

// A leader commits a record if the ISR that it knows follows it, however old that knowledge is.
void kw_commit(struct kw *w, int broker, int topic, int i)
{
    const struct kw_replica *r = &w->nodes[broker].replicas[topic][i];
    const struct kw_topic *t = &w->tree.topics[topic];
    bool commits = r->leads && r->topic == t->created && r->state.isr.n >= minimum_of(broker) &&
                   (!r->state.elr.n || w->plant == KW_ELR_IGNORED);
    for (int32_t k = 0; k < r->state.isr.n; k++) {
        commits &= w->nodes[r->state.isr.id[k]].replicas[topic][i].state.epoch == r->state.epoch;
    }
    for (int32_t k = 0; commits && !t->unclean && k < t->state[i].elr.n; k++) {
        int32_t id = t->state[i].elr.id[k];
        if (!kw_has(&r->state.isr, id) && !kw_has(&r->proposed, id)) {
            kw_fail(w, "a record is committed that an eligible replica lacks");
        }
    }
}

// As in Kafka, some leaders send AlterPartition, and the others write the znode.
void kw_propose(struct kw *w, int broker, int topic, int i)
{
    struct kw_node *x = &w->nodes[broker];
    struct kw_replica *r = &x->replicas[topic][i];
    struct kw_topic *t = &w->tree.topics[topic];
    if (!x->up || !r->leads || r->topic != t->created || i >= t->partitions_n) {
        return;
    }
    struct kw_list isr = r->proposed.n ? r->proposed : change_isr(w, topic, i, r);
    if (isr.n == r->state.isr.n) {
        return;
    }
    int controller = w->tree.controller;
    if (broker % 2 && controller >= 0 && w->nodes[controller].core) {
        r->proposed = isr;
        struct kctl_event ev = {.type = KCTL_ALTER_ISR};
        ev.alter.request = add_request(w, broker, topic, i);
        ev.alter.broker = broker;
        ev.alter.epoch = x->session;
        ev.alter.topic = slice_of(kw_names[topic], KW_NAME - 1);
        ev.alter.partition = i;
        ev.alter.leader_epoch = r->state.epoch;
        ev.alter.version = r->state.version;
        ev.alter.isr = isr.id;
        ev.alter.isr_n = isr.n;
        w->proposing = r->state.epoch;
        kw_step(w, controller, &ev);
        w->proposing = -1;
    } else if (broker % 2 == 0 && !x->cut && w->sessions[broker] &&
               t->state[i].version == r->state.version) {
        struct kw_state to = r->state;
        to.isr = isr;
        to.version++;
        to.written = ++w->zxid;
        change_elr(w, broker, r, &to);
        kw_check_state(w, t, topic, i, &to, true);
        t->state[i] = r->state = to;
    }
}

void kw_shut_down(struct kw *w, int broker)
{
    int controller = w->tree.controller;
    struct kw_node *x = &w->nodes[broker];
    if (x->up && x->session && controller >= 0 && controller != broker &&
        w->nodes[controller].core) {
        x->stopping = true;
        kw_step(w, controller,
                &(struct kctl_event){.type = KCTL_SHUTDOWN,
                                     .shutdown = {.request = add_request(w, broker, -1, 0),
                                                  .broker = broker,
                                                  .epoch = x->session}});
    }
}

// ---- what users do

static struct kw_list draw(struct kw *w)
{
    struct kw_list l = {0};
    int n = 1 + kw_below(w, 3);
    while (l.n < n) {
        int32_t id = kw_below(w, KW_NODES);
        if (!kw_has(&l, id)) {
            l.id[l.n++] = id;
        }
    }
    return l;
}

void kw_use(struct kw *w)
{
    if (kw_below(w, 20) == 0) {
        w->tree.controller = -1; // by hand
        return;
    }
    if (w->with_elr && kw_below(w, w->tree.has_elr ? 30 : 4) == 0) {
        w->tree.has_elr = !w->tree.has_elr;
        w->keeps_elr = false;
        return;
    }
    int topic = kw_below(w, KW_TOPICS);
    struct kw_topic *t = &w->tree.topics[topic];
    int i = t->created ? kw_below(w, t->partitions_n) : 0;
    if (!t->created) {
        t->created = ++w->zxid;
        t->unclean = topic == 0;
        t->partitions_n = 0;
    } else if (kw_below(w, 6) == 0) {
        t->deleting = true;
        return;
    } else if (!w->tree.reassign.at && kw_below(w, 2)) {
        w->tree.reassign = (struct kw_admin_znode){
            .at = ++w->zxid, .topic = topic, .partition = i, .replicas = draw(w)};
        return;
    } else if (!w->tree.prefer.at && kw_below(w, 2)) {
        w->tree.prefer = (struct kw_admin_znode){.at = ++w->zxid, .topic = topic, .partition = i};
        return;
    }
    if (t->partitions_n < KW_PARTITIONS) { // a new topic, or more partitions
        t->version += t->partitions_n > 0;
        t->replicas[t->partitions_n] = draw(w);
        t->state[t->partitions_n++] = (struct kw_state){.version = -1, .leader = -1, .epoch = -1};
    }
}
