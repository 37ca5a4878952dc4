// SPDX-License-Identifier: Apache-2.0
#include "test/support/kpart_net.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

static void step(struct kpnet *n, int node, struct kpart_event ev);

// ---- the log of a node

static struct kpart_log log_of(const struct kpnet_node *x)
{
    return (struct kpart_log){.end = x->end, .open_txn = -1};
}

static int32_t last_epoch(const struct kpnet_node *x)
{
    return x->end ? x->log[x->end - 1].epoch : -1;
}

// As plog_epoch_end(). A leader's own epoch is known before it has records.
static struct kpart_epoch_end epoch_end(const struct kpnet_node *x, int32_t epoch)
{
    if (x->core.role == KPART_LEADER && epoch == x->core.epoch) {
        return (struct kpart_epoch_end){epoch, x->end};
    }
    for (int64_t i = x->end; i > 0; i--) {
        if (x->log[i - 1].epoch <= epoch) {
            return (struct kpart_epoch_end){x->log[i - 1].epoch, i};
        }
    }
    return (struct kpart_epoch_end){epoch, 0};
}

static void tell_log(struct kpnet *n, int node, int64_t bytes)
{
    step(n, node,
         (struct kpart_event){.type = KPART_LOGGED,
                              .logged = {.log = log_of(&n->nodes[node]), .bytes = bytes}});
}

// ---- messages

// Requests to the controller are repeated until it answers, so they are only late.
static bool may_be_lost(const struct kpnet_message *m)
{
    return m->kind == KPNET_ASK || m->kind == KPNET_ANSWER;
}

static struct kpnet_message take(struct kpnet *n, int at)
{
    struct kpnet_message m = n->messages[at];
    n->messages_n--;
    memmove(&n->messages[at], &n->messages[at + 1],
            (size_t)(n->messages_n - at) * sizeof(n->messages[0]));
    return m;
}

static void send(struct kpnet *n, struct kpnet_message m)
{
    int at = 0;
    while (n->messages_n == KPNET_MESSAGES && !may_be_lost(&n->messages[at])) {
        at++;
        assert_true(at < KPNET_MESSAGES);
    }
    if (n->messages_n == KPNET_MESSAGES) {
        take(n, at);
    }
    n->messages[n->messages_n++] = m;
}

// ---- actions

static void acknowledge(struct kpnet *n, const struct kpart_action *a)
{
    const struct kpnet_producer *w = (const struct kpnet_producer *)a->producer;
    if (a->error == 0) {
        n->acknowledged[w->waits.last_offset] = w->value;
        n->acks++;
        if (n->acknowledged_end <= w->waits.last_offset) {
            n->acknowledged_end = w->waits.last_offset + 1;
        }
    }
}

static void fetch(struct kpnet *n, int node)
{
    struct kpnet_node *x = &n->nodes[node];
    x->asks = ++n->questions;
    send(n, (struct kpnet_message){.kind = KPNET_ASK,
                                   .from = node,
                                   .to = x->core.leader,
                                   .life = x->life,
                                   .id = x->asks,
                                   .epoch = x->core.epoch,
                                   .offset = x->end,
                                   .last_epoch = last_epoch(x)});
}

static void propose(struct kpnet *n, int node)
{
    const struct kpnet_node *x = &n->nodes[node];
    struct kpnet_message m = {.kind = KPNET_PROPOSAL,
                              .from = node,
                              .to = -1,
                              .life = x->life,
                              .epoch = x->core.epoch,
                              .version = x->core.version};
    for (int i = 0; i < KPNET_NODES; i++) {
        m.isr[i] = x->core.replicas[i].proposed;
    }
    send(n, m);
}

static void step(struct kpnet *n, int node, struct kpart_event ev)
{
    struct kpnet_node *x = &n->nodes[node];
    struct kpart_out out = {0};
    int64_t cut = -1;
    ev.now = n->now;
    kpart_step(&x->core, &ev, &out);
    for (size_t i = 0; i < out.n; i++) {
        const struct kpart_action *a = &out.actions[i];
        switch (a->type) {
        case KPART_HIGH_WATERMARK:
            assert_int_equal(a->offset, x->core.high_watermark);
            x->checkpoint = rng_below(&n->rng, 2) ? a->offset : x->checkpoint;
            break;
        case KPART_ACKNOWLEDGED:
            acknowledge(n, a);
            break;
        case KPART_PROPOSE:
            propose(n, node);
            break;
        case KPART_FETCH:
            assert_int_equal(a->offset, x->end);
            fetch(n, node);
            break;
        case KPART_TRUNCATE:
            cut = a->offset;
            break;
        default: // APPEND, DIVERGES: seen by those who have given the event
            break;
        }
    }
    kpart_out_fini(&out);
    kpart_check(&x->core);
    if (cut >= 0) {
        x->end = cut;
        x->checkpoint = x->checkpoint < cut ? x->checkpoint : cut;
        tell_log(n, node, 0);
    }
}

// ---- replication

static void serve_ask(struct kpnet *n, const struct kpnet_message *q)
{
    struct kpnet_node *x = &n->nodes[q->to];
    if (kpart_check_epoch(&x->core, q->epoch)) {
        return; // the follower asks again
    }
    struct kpart_epoch_end ours = epoch_end(x, q->last_epoch);
    struct kpart_event ev = {
        .type = KPART_FETCHED,
        .fetched = {
            .replica = q->from, .offset = q->offset, .last_epoch = q->last_epoch, .ours = ours}};
    bool parts = q->last_epoch >= 0 && (ours.epoch != q->last_epoch || ours.end < q->offset);
    step(n, q->to, ev);
    struct kpnet_message a = {.kind = KPNET_ANSWER,
                              .from = q->to,
                              .to = q->from,
                              .life = q->life,
                              .epoch = q->epoch,
                              .id = q->id,
                              .high_watermark = x->core.high_watermark,
                              .ends = parts ? ours : (struct kpart_epoch_end){-1, -1},
                              .has_record = !parts && q->offset < x->end};
    if (a.has_record) {
        a.record = x->log[q->offset];
    }
    send(n, a);
}

static void take_answer(struct kpnet *n, const struct kpnet_message *a)
{
    struct kpnet_node *x = &n->nodes[a->to];
    if (a->id != x->asks) {
        return;
    }
    x->asks = 0;
    step(n, a->to,
         (struct kpart_event){.type = KPART_RECEIVED,
                              .received = {.epoch = a->epoch,
                                           .high_watermark = a->high_watermark,
                                           .has_records = a->has_record,
                                           .diverging = a->ends,
                                           .ours = epoch_end(x, a->ends.epoch)}});
    if (a->has_record) {
        x->log[x->end++] = a->record;
        tell_log(n, a->to, 1);
    }
}

// Kafka: KafkaController.processAlterPartition
static void decide(struct kpnet *n, const struct kpnet_message *q)
{
    struct kpnet_message v = {.kind = KPNET_VERDICT, .from = -1, .to = q->from, .life = q->life};
    if (q->epoch != n->is.epoch || q->version != n->is.version) {
        return; // the leader hears of the newer state by its assignment
    }
    v.epoch = q->epoch;
    v.accepted = true;
    for (int i = 0; i < KPNET_NODES; i++) {
        v.accepted &= n->nodes[i].up || !q->isr[i] || n->is.isr[i];
    }
    if (v.accepted) {
        memcpy(n->is.isr, q->isr, sizeof(n->is.isr));
        v.version = ++n->is.version;
    }
    send(n, v);
}

void kpnet_deliver(struct kpnet *n, int at)
{
    struct kpnet_message m = take(n, at);
    if (m.to < 0) {
        decide(n, &m);
    } else if (n->nodes[m.to].up) {
        if (m.kind == KPNET_ASK) {
            serve_ask(n, &m);
        } else if (m.life != n->nodes[m.to].life) {
            return; // it has forgotten the question
        } else if (m.kind == KPNET_ANSWER) {
            take_answer(n, &m);
        } else {
            step(n, m.to,
                 (struct kpart_event){.type = KPART_ISR_RESULT,
                                      .isr_result = {.epoch = m.epoch,
                                                     .accepted = m.accepted,
                                                     .version = m.version}});
        }
    }
}

void kpnet_lose(struct kpnet *n, int at)
{
    if (may_be_lost(&n->messages[at])) {
        take(n, at);
    }
}

// ---- the controller

static void appoint(struct kpnet *n, int leader)
{
    n->elections += leader != n->is.leader;
    n->is.leader = leader;
    n->is.epoch++;
    n->is.version++;
    assert_true(n->is.epoch < KPNET_EPOCHS);
}

void kpnet_assign(struct kpnet *n, int node)
{
    static const int32_t all[KPNET_NODES] = {0, 1, 2};
    struct kpnet_node *x = &n->nodes[node];
    int32_t isr[KPNET_NODES], isr_n = 0;
    if (!x->up || x->told == n->is.epoch) {
        return;
    }
    if (x->told < 0 && n->is.leader == node) {
        appoint(n, node); // what it has led before its restart is over
    }
    for (int i = 0; i < KPNET_NODES; i++) {
        if (n->is.isr[i]) {
            isr[isr_n++] = i;
        }
    }
    x->told = n->is.epoch;
    x->asks = 0;
    step(n, node,
         (struct kpart_event){.type = KPART_ASSIGNED,
                              .assigned = {.leader = n->is.leader,
                                           .epoch = n->is.epoch,
                                           .version = n->is.version,
                                           .replicas = all,
                                           .replicas_n = KPNET_NODES,
                                           .isr = isr,
                                           .isr_n = isr_n,
                                           .log = log_of(x),
                                           .high_watermark = x->checkpoint}});
    if (x->core.role == KPART_LEADER) {
        assert_int_equal(n->leaders[x->core.epoch], 0);
        n->leaders[x->core.epoch] = node + 1;
    }
}

static int elect(struct kpnet *n)
{
    for (int i = 0; i < KPNET_NODES; i++) {
        if (n->nodes[i].up && n->is.isr[i]) {
            return i;
        }
    }
    for (int i = 0; n->unclean && i < KPNET_NODES; i++) {
        if (n->nodes[i].up) {
            memset(n->is.isr, 0, sizeof(n->is.isr));
            n->is.isr[i] = true;
            n->unclean_elections++;
            // What it lacks is lost.
            for (int64_t k = 0; k < n->acknowledged_end; k++) {
                const struct kpnet_node *x = &n->nodes[i];
                if (k >= x->end || x->log[k].value != n->acknowledged[k]) {
                    n->acknowledged[k] = 0;
                }
            }
            return i;
        }
    }
    return -1;
}

void kpnet_move_leader(struct kpnet *n)
{
    int to = (int)rng_below(&n->rng, KPNET_NODES);
    if (to != n->is.leader && n->is.isr[to] && n->nodes[to].up) {
        appoint(n, to);
    }
}

void kpnet_control(struct kpnet *n)
{
    int leader = n->is.leader >= 0 && n->nodes[n->is.leader].up ? n->is.leader : elect(n);
    bool changed = leader != n->is.leader;
    for (int i = 0; leader >= 0 && i < KPNET_NODES; i++) {
        if (n->is.isr[i] && !n->nodes[i].up) {
            n->is.isr[i] = false;
            changed = true;
        }
    }
    if (changed) {
        appoint(n, leader);
    }
    for (int i = 0; i < KPNET_NODES && n->is.leader >= 0; i++) {
        if (!n->nodes[i].up && n->nodes[n->is.leader].up) {
            step(n, n->is.leader, (struct kpart_event){.type = KPART_GONE, .broker = i});
        }
    }
}

// ---- nodes

void kpnet_crash(struct kpnet *n, int node)
{
    struct kpnet_node *x = &n->nodes[node];
    if (x->up) {
        // The answers of a crash reach nobody.
        step(n, node, (struct kpart_event){.type = KPART_STOPPED});
        kpart_fini(&x->core);
        x->up = false;
    }
}

void kpnet_start(struct kpnet *n, int node)
{
    struct kpnet_node *x = &n->nodes[node];
    if (!x->up) {
        x->up = true;
        x->life++;
        x->told = -1;
        kpart_init(&x->core, node, KPNET_LAG_MS);
        step(n, node, (struct kpart_event){.type = KPART_CONFIGURED, .min_insync = n->min_insync});
    }
}

void kpnet_produce(struct kpnet *n, int node)
{
    struct kpnet_node *x = &n->nodes[node];
    if (!x->up || x->core.role != KPART_LEADER || !kpart_has_enough(&x->core) ||
        x->end == KPNET_RECORDS) {
        return;
    }
    struct kpnet_producer *w = &x->producers[x->end];
    kpart_forget_producer(&x->core, &w->waits);
    *w = (struct kpnet_producer){.waits.last_offset = x->end, .value = ++n->values};
    x->log[x->end++] = (struct kpnet_record){x->core.epoch, w->value};
    tell_log(n, node, 1);
    step(n, node, (struct kpart_event){.type = KPART_PRODUCED, .producer = &w->waits});
}

void kpnet_tick(struct kpnet *n, int64_t ms)
{
    n->now = mono_add_ms(n->now, ms);
    for (int i = 0; i < KPNET_NODES; i++) {
        if (n->nodes[i].up) {
            step(n, i, (struct kpart_event){.type = KPART_TICK});
            if (n->nodes[i].asks) { // a fetch without an answer is repeated
                fetch(n, i);
            }
        }
    }
}

// ---- invariants

static void check_equal(const struct kpnet *n, int a, int b)
{
    const struct kpnet_node *x = &n->nodes[a], *y = &n->nodes[b];
    int64_t to = x->core.high_watermark < y->core.high_watermark ? x->core.high_watermark
                                                                 : y->core.high_watermark;
    if (x->up && y->up && x->told >= 0 && y->told >= 0) {
        assert_memory_equal(x->log, y->log, (size_t)to * sizeof(x->log[0]));
    }
}

void kpnet_check(const struct kpnet *n)
{
    for (int i = 0; i < KPNET_NODES; i++) {
        const struct kpnet_node *x = &n->nodes[i];
        for (int64_t k = 0; n->is.isr[i] && k < n->acknowledged_end; k++) {
            if (n->acknowledged[k]) {
                assert_true(k < x->end);
                assert_int_equal(x->log[k].value, n->acknowledged[k]);
            }
        }
        if (!n->unclean) {
            check_equal(n, i, (i + 1) % KPNET_NODES);
        }
    }
}

void kpnet_init(struct kpnet *n, uint64_t seed, int64_t min_insync, bool unclean)
{
    *n = (struct kpnet){.rng = {seed}, .min_insync = min_insync, .unclean = unclean};
    n->is.leader = -1;
    for (int i = 0; i < KPNET_NODES; i++) {
        n->is.isr[i] = true;
        kpnet_start(n, i);
    }
    kpnet_control(n);
}

void kpnet_fini(struct kpnet *n)
{
    for (int i = 0; i < KPNET_NODES; i++) {
        kpnet_crash(n, i);
    }
}
